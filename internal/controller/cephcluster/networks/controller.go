// Package networks decides when a change of spec.network reaches the daemons, reports the nodes that
// cannot reach the public network, and exports Services to a cluster set.
//
// A change is tried in check pods and then copied to status.network, which the other controllers
// follow (see package network). The change is then called accepted. A cluster on the default network runs no check.
package networks

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"strconv"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	monspec "github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/pod/netcheck"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
)

// Requeue delays. NetworkAttachmentDefinitions, routes and DNS records send no events.
const (
	pollSteady  = time.Minute
	pollBlocked = 15 * time.Second
	pollRunning = 3 * time.Second
	// handoverTime keeps the cluster from being Ready between accepting a change and the first restart.
	handoverTime = 5 * time.Second
	// queryTimeout limits a query to DNS, or those to each mon for its sessions.
	queryTimeout = 5 * time.Second
)

const guide = "guides/networking.md"

var restoreQuorum = advice.Do("restore the quorum")

const reasonCheckFailed = "NetworkCheckFailed"

// Net is the network as the operator's own pod sees it.
type Net interface {
	// Reach is netcheck.Reach.
	Reach(ctx context.Context, targets []netcheck.Target) string
	// LookupNetIP is net.Resolver.LookupNetIP.
	LookupNetIP(ctx context.Context, family, host string) ([]netip.Addr, error)
}

// system is the real Net.
type system struct{ *net.Resolver }

func (system) Reach(ctx context.Context, targets []netcheck.Target) string {
	return netcheck.Reach(ctx, targets)
}

type controller struct {
	access.Reader
	net Net
}

// Define returns the controller. A nil podNet means the real network.
func Define(reader access.Reader, podNet Net) kit.Definition {
	return kit.Define(&controller{reader, cmp.Or[Net](podNet, system{net.DefaultResolver})}, kit.Options{
		Name: "network", Gate: access.IfManaged, Report: kit.ComponentReport(names.ComponentNetwork), When: access.When(), AdoptFrom: pods.FormerOperators(),
		Owns: []kit.Object{&corev1.Pod{}, &corev1.ConfigMap{}}, OwnsNamed: kube.Named(network.CheckApp, network.CheckApp+"-"),
		Watches: []kit.Watch{
			{Object: &corev1.Node{}, Map: toAffectedClusters, When: nodeChanged()},
			{Object: &appsv1.Deployment{}, Map: kube.OnlyApp(osdspec.App, toAffectedClusters), When: kube.Changed()},
			{Object: &corev1.Service{}, Map: kube.OnlyApp(osdspec.App, toAffectedClusters), When: kube.Changed()},
			{Object: &corev1.Service{}, Map: kube.OnlyApp(monspec.App, toAffectedClusters), When: kube.Changed()},
		},
	})
}

// toAffectedClusters maps an object to the clusters that have something to check or export.
func toAffectedClusters(ctx context.Context, cache client.Reader, obj client.Object) []kit.Key {
	return kube.KeysWhere(ctx, cache, &cephv1.CephClusterList{}, obj.GetNamespace(), func(cl *cephv1.CephCluster) bool {
		return network.Dedicated(network.Effective(cl)) || exporting(cl)
	})
}

func nodeChanged() predicate.Predicate {
	return kube.Updated(func(before, after *corev1.Node) bool {
		rebooted := before.Status.NodeInfo.BootID != after.Status.NodeInfo.BootID
		return kube.NodeReady(before) != kube.NodeReady(after) || rebooted || hasDriver(before) != hasDriver(after)
	})
}

// state is the input to Plan.
type state struct {
	// inactive marks a second CephCluster in the namespace.
	inactive bool
	cluster  access.Cluster
	// changing means that spec.network is not accepted yet.
	changing bool
	// skipChecks means that the user has waived the checks for this generation, with names.SkipNetworkCheckAnnotation.
	skipChecks bool
	// ipv6First means that a node's primary address, and so that of its pods, is IPv6.
	ipv6First bool
	// specErr is the terminal error of the spec, and blockers are other reasons not to accept it.
	specErr  error
	blockers []kit.Wait
	checks   checks
	exports  exports
}

// New implements kit.Controller.
func (*controller) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller.
func (c *controller) Observe(ctx context.Context, cl *cephv1.CephCluster) (*state, error) {
	active, err := access.Active(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return &state{inactive: true}, err
	}
	if active != nil && access.Precedes(active, cl) {
		return &state{inactive: true}, nil
	}

	observed := &state{skipChecks: cl.Annotations[names.SkipNetworkCheckAnnotation] == strconv.FormatInt(cl.Generation, 10)}
	observed.cluster, err = c.Open(ctx, cl)
	if err != nil {
		return nil, err
	}

	isNewCluster := cl.Status.Network == nil && !pods.Bootstrapped(cl)
	specChanged := cl.Status.Network != nil && network.Pending(cl)
	if isNewCluster || specChanged {
		observed.ipv6First, err = c.anyNodeIPv6First(ctx)
		if err != nil {
			return nil, err
		}
		observed.changing = network.Pending(cl) || observed.ipv6First
		observed.specErr = network.Validate(cl, observed.cluster.List, observed.cluster.Settings.EnforceHostNetwork)
	}

	// Each step adds its checks and blockers to observed. Only Plan acts on them.
	for _, observe := range []func(context.Context, *cephv1.CephCluster, *state) error{
		c.evaluateChecks, c.observeExports, c.blockEncryptionForMsgr1Clients, c.blockDualStackForKernelMounts,
	} {
		if err := observe(ctx, cl, observed); err != nil {
			return nil, err
		}
	}
	return observed, nil
}

// verifying reports whether a change has to pass the checks.
func (s *state) verifying() bool { return s.changing && s.specErr == nil && !s.skipChecks }

// Plan implements kit.Controller.
func (*controller) Plan(cl *cephv1.CephCluster, observed *state) kit.Plan {
	if observed.inactive {
		return kit.Plan{}
	}

	plan := kit.Join(observed.checks.plan(observed.cluster.Pods), observed.exports.plan(cl))
	if network.Dedicated(network.Effective(cl)) || exporting(cl) {
		plan.Next = pollSteady
	}
	if observed.checks.running > 0 {
		plan.Next = pollRunning
	}

	for _, blocker := range observed.blockers {
		plan.Await(&blocker)
	}
	plan.Await(observed.checkWait(cl))
	plan.Err = observed.specErr

	next := cl.DeepCopy()
	status := ptr.Deref(next.Status.Network, cephv1.NetworkStatus{Inherited: network.Pending(cl)})
	status.ExportedAddresses = observed.exports.addresses
	desired := network.Desired(cl)
	handover := &kit.Wait{Reason: "NetworkAccepted", Message: "spec.network is accepted and is being rolled out", For: handoverTime}

	switch {
	// No change is pending.
	case !observed.changing:
		status.Accepted = cephv1.AcceptedNetwork(*desired)

		// If a change has just been accepted, its wait goes on until handoverTime has passed.
		last := cl.Status.Components[names.ComponentNetwork]
		if last.Reason == handover.Reason && observed.checks.now.Sub(last.Since.Time).Abs() < handoverTime {
			plan.Wait = handover
		}

	// The change is valid, and has passed its checks or the user has waived them. It is accepted now.
	case plan.Err == nil && (plan.Wait == nil || observed.skipChecks):
		status.Accepted = cephv1.AcceptedNetwork(*desired)
		status.Inherited = false
		usesIPv6 := observed.ipv6First || desired.IPFamily == cephv1.IPv6 || desired.DualStack
		status.SelectPodIP = status.SelectPodIP || (observed.changesAddresses(cl) && usesIPv6)
		plan.Wait = handover
		if desired.DualStack {
			plan.Events = append(plan.Events, kit.Event{Warning: true, Reason: "DualStack", Message: network.DualStackWarning})
		}

	// The change is held back. A new cluster gets no status.network until it is accepted, and any other keeps its network.
	case cl.Status.Network == nil:
		return plan
	}

	next.Status.Network = &status
	plan.Status = next
	return plan
}

// checkWait returns the wait for checks that have failed or are still running, or nil. For a network that is already
// accepted, only failures are reported.
func (s *state) checkWait(cl *cephv1.CephCluster) *kit.Wait {
	var problems []cephv1.Problem
	for _, failed := range s.checks.problems {
		problems = append(problems, s.describeFailure(cl, failed))
	}

	switch {
	case len(problems) > 0:
		return &kit.Wait{Problem: problems[0], Others: problems[1:], For: pollBlocked}
	case s.checks.running > 0 && s.changing:
		return &kit.Wait{Reason: "CheckingNetwork", Message: "spec.network is being checked by the pods with app=" + network.CheckApp, For: pollRunning}
	}
	return nil
}

// describeFailure adds to a failed check what it holds up: a change of the network, or mounts on the accepted network.
func (s *state) describeFailure(cl *cephv1.CephCluster, failed cephv1.Problem) cephv1.Problem {
	remedy := advice.Remedy(failed.Remedy)
	if s.changing {
		return refusal(cl, reasonCheckFailed, failed.Message, remedy.Guide(guide)).Problem
	}

	routes := advice.Do("to mount volumes, a node needs an address on the public network, a route to the daemons and a route back").Guide(guide)
	return cephv1.Problem{Reason: network.ReasonUnreachable, Severity: cephv1.Blocked, Remedy: routes}.Because(&failed)
}

// refusal explains why a change is not applied, and how to apply it regardless.
func refusal(cl *cephv1.CephCluster, reason, problem string, remedy advice.Remedy) *kit.Wait {
	return &kit.Wait{
		Reason: reason, Severity: cephv1.Blocked, For: pollBlocked,
		Message: "spec.network is not applied: " + problem,
		Remedy: remedy.Then("to apply it anyway, skip the checks").
			Kubectl(cl.Namespace, "annotate cephcluster %s --overwrite %s=%d", cl.Name, names.SkipNetworkCheckAnnotation, cl.Generation),
	}
}

// Teardown implements kit.Controller. All objects are garbage-collected with their owners.
func (*controller) Teardown(*cephv1.CephCluster, *state) kit.Plan { return kit.Plan{} }

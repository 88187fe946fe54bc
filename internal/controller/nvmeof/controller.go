// Package nvmeof reconciles CephNVMeOFGateways: it configures the gateways of a group, registers them
// with the mons, and restarts or removes one only while another serves I/O.
//
// Subsystems, listeners and namespaces belong to users and the CSI driver, and are never changed.
package nvmeof

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/nvmegw"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/daemons"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/cephconf"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/validate/nvmeofconfig"
)

// Reasons of the conditions, in addition to those of packages child, daemons and rollout.
const (
	ReasonPoolNotFound   = "PoolNotFound"
	ReasonConfigUnusable = "ConfigMapUnusable"
	ReasonUnavailable    = "GatewayUnavailable"
)

// Ceph and the user's ConfigMap are not watched, so the controller polls them.
const (
	// poll is the interval while the resource is blocked.
	poll = 5 * time.Second
	// resync is the interval otherwise.
	resync = 30 * time.Second
)

// Define returns the CephNVMeOFGateway controller.
func Define(reader access.Reader) kit.Definition {
	return child.Define(reader, controller{reader}, kit.Options{
		PlanWhileBlocked: true,
		Watches: daemons.Watches(names.NVMeOF, &cephv1.CephNVMeOFGatewayList{}, kube.ToLabel(ownerLabel),
			&corev1.Service{}, &corev1.ConfigMap{}, &networkingv1.NetworkPolicy{}),
	})
}

type controller struct{ reader access.Reader }

// state is what Observe has read and decided for one CephNVMeOFGateway.
type state struct {
	gw *cephv1.CephNVMeOFGateway
	// refusal is the first problem that Observe has found, or nil. Plan returns it, which leaves running gateways as they are.
	refusal *kit.Plan
	// inUse is the wait for the volumes and NVMe namespaces that block the deletion, or nil.
	inUse *kit.Wait
	// remove means that the resource is being deleted and nothing blocks that.
	remove bool

	// clusterPods are the pod settings of the whole cluster, and userSettings those from the resource's spec.
	clusterPods  podspec.Cluster
	userSettings podspec.User
	// enforceHostNetwork is the operator setting of that name.
	enforceHostNetwork bool
	// adoptedImage is the image of gateways that were adopted without spec.image.
	adoptedImage string
	// keyType is the cipher of new keys, or "" for Ceph's default.
	keyType string
	// cephConf is the gateways' ceph.conf, and options is their nvmeof.conf.
	cephConf string
	options  options

	// group is what the mons know of the gateway group.
	group nvmegw.Map
	// ids are the gateways that spec.instances asks for.
	ids []string
	// kept are the IDs of gateways beyond spec.instances that cannot be removed yet, and keptWait reports why.
	kept     []string
	keptWait *kit.Wait
	// services are the gateways' Services, by name.
	services map[string]*corev1.Service
	daemons  daemons.State
	// managers may reach the management ports.
	managers []networkingv1.NetworkPolicyPeer
}

// refuse sets the refusal, unless there is an earlier one.
func (s *state) refuse(p kit.Plan) { s.refusal = cmp.Or(s.refusal, &p) }

// block refuses with a wait for something that the user has to repair.
func (s *state) block(reason, message string, remedy advice.Remedy) {
	s.refuse(kit.Plan{Wait: &kit.Wait{Reason: reason, Message: message, Remedy: remedy, Severity: cephv1.Blocked, For: poll}})
}

func (s *state) key(name string) kit.Key { return kit.Key{Namespace: s.gw.Namespace, Name: name} }

func (controller) New() *cephv1.CephNVMeOFGateway { return &cephv1.CephNVMeOFGateway{} }

func (c controller) Observe(ctx context.Context, gw *cephv1.CephNVMeOFGateway, cluster access.Cluster) (observed *state, err error) {
	spec := &gw.Spec
	observed = &state{
		gw:                 gw,
		ids:                idsOf(gw, min(spec.Instances, nvmegw.MaxGateways)),
		clusterPods:        cluster.Pods,
		enforceHostNetwork: cluster.Settings.EnforceHostNetwork,
	}
	observed.userSettings = podspec.UserOfChild(gw)

	if version, _ := release.ParseLabel(cluster.Pods.CephVersion); version.Major < 20 {
		observed.block(kit.ReasonCephTooOld, "NVMe-oF gateways need Ceph 20 or later", advice.Do("upgrade spec.cephVersion of the CephCluster"))
	} else if invalid := validateName(gw, ""); invalid != nil {
		observed.refuse(kit.Plan{Err: invalid})
	}
	if observed.refusal != nil {
		return observed, nil // no gateway can exist
	}

	if observed.group, err = groupOf(gw).Show(ctx, cluster.Ceph); err != nil {
		return observed, err
	}
	for _, observe := range []func(context.Context, *state, access.Cluster) error{
		c.observeConfig, c.observeGroupConflict, c.observeAdoptedImage, observeCeph, c.observeDeletion, c.observeDaemons,
	} {
		if err := observe(ctx, observed, cluster); err != nil {
			return observed, err
		}
	}
	return observed, nil
}

// observeConfig sets cephConf and options from the spec and the user's ConfigMaps.
func (c controller) observeConfig(ctx context.Context, observed *state, cluster access.Cluster) error {
	var override, custom corev1.ConfigMap
	from := kube.CacheFirst(c.reader.Cache, c.reader.Live)
	ref := observed.gw.Spec.ConfigMapRef
	if _, err := kube.Get(ctx, from, observed.key(podspec.ConfigOverride), &override); err != nil {
		return err
	}
	if ref != "" {
		if _, err := kube.Get(ctx, from, observed.key(ref), &custom); err != nil {
			return err
		}
	}

	observed.cephConf = cephconf.Compose(override.Data[configKey], cluster.Identity.FSID, cluster.List.MonHost())
	observed.resolveOptions(cluster, custom.Data[nvmeofconfig.Key])
	return nil
}

// resolveOptions sets s.options from the spec and from custom, the configuration in spec.configMapRef. It sets a refusal
// if either is invalid.
func (s *state) resolveOptions(cluster access.Cluster, custom string) {
	if invalid := cmp.Or(validate(s.gw), child.CheckPods(cluster.Settings.Children, &s.gw.Spec)); invalid != nil {
		s.refuse(kit.Plan{Err: invalid})
		return
	}

	ref := s.gw.Spec.ConfigMapRef
	if ref != "" && custom == "" {
		s.block(ReasonConfigUnusable, "spec.configMapRef: there is no ConfigMap "+ref+" with the key "+configKey, advice.Do("create it"))
		return
	}

	var invalid error
	s.options, invalid = configure(&s.gw.Spec, custom)
	if invalid != nil && ref != "" {
		s.block(ReasonConfigUnusable, invalid.Error(), advice.Do("edit ConfigMap %s", ref))
	} else if invalid != nil {
		s.refuse(kit.Plan{Err: invalid})
	}
}

// observeGroupConflict refuses a second resource for a group, since the two would restart gateways independently.
func (c controller) observeGroupConflict(ctx context.Context, observed *state, _ access.Cluster) error {
	list, err := kube.List(ctx, c.reader.Cache, &cephv1.CephNVMeOFGatewayList{}, client.InNamespace(observed.gw.Namespace))
	for i := range list.Items {
		other := &list.Items[i]
		sharesGroup := other.UID != observed.gw.UID && groupOf(other) == groupOf(observed.gw)
		if sharesGroup && child.Precedes(other, observed.gw, other.Status.Group != "", observed.gw.Status.Group != "") {
			observed.refuse(child.Conflict("spec.group", "%s runs this group: raise its spec.instances instead", kit.Name(other)))
		}
	}
	return err
}

// observeAdoptedImage finds the image of gateways that were adopted without spec.image.
func (c controller) observeAdoptedImage(ctx context.Context, observed *state, _ access.Cluster) error {
	if observed.gw.Spec.Image != "" {
		return nil
	}
	for _, id := range observed.ids {
		deployment, err := kube.Lookup[appsv1.Deployment](ctx, kube.CacheFirst(c.reader.Cache, c.reader.Live), observed.key(nameOf(id)))
		if err != nil {
			return err
		}
		if deployment != nil {
			observed.adoptedImage = cmp.Or(observed.adoptedImage, inheritedImage(deployment))
		}
	}
	return nil
}

// observeCeph sets a refusal if the gateways' pool is missing, and chooses keyType.
func observeCeph(ctx context.Context, observed *state, cluster access.Cluster) error {
	pools, err := pool.Recent(ctx, cluster.Recent())
	if err != nil {
		return err
	}
	name := observed.gw.PoolName()
	if _, ok := pools.Pools[name]; !ok {
		observed.block(ReasonPoolNotFound, "pool "+name+" does not exist", advice.Do("create a CephBlockPool for it, or set spec.pool"))
	}

	entities, err := auth.Recent(ctx, cluster.Recent())
	if cephx.Selectable(cluster.Object) {
		// Like a CSI driver, the gateway brings its own Ceph client, which may predate aes256k.
		observed.keyType = string(cephx.CSIKeyType(cluster.Object.Spec.Security.CephX, entities))
	}
	return err
}

// observeDaemons describes the desired gateways to package daemons, which creates, updates and removes them.
// A refusal skips that, unless the gateways are being removed.
func (c controller) observeDaemons(ctx context.Context, observed *state, cluster access.Cluster) error {
	if observed.refusal != nil && !observed.remove {
		return nil
	}
	if !observed.remove {
		if err := c.observeKept(ctx, observed, cluster); err != nil {
			return err
		}
	}

	ids := slices.Concat(observed.ids, observed.kept)
	err := cmp.Or(c.observeServices(ctx, observed), c.observeManagers(ctx, observed))
	if err != nil {
		return err
	}

	observed.daemons, err = daemons.Observe(ctx, c.reader, cluster, daemons.Set{
		Type:           names.NVMeOF,
		ServesClients:  true,
		Owner:          observed.gw,
		Labels:         observed.labels(),
		IDs:            ids,
		Remove:         observed.remove,
		DeleteLostPods: true,
		User:           observed.user,
		Deployment:     observed.deployment,
		Objects:        observed.objects,
		Register:       observed.register,
		Unregister:     observed.deregister,
		Up:             func(ctx context.Context) (map[string]bool, error) { return c.up(ctx, observed, ids) },
		MayStop: func(ctx context.Context, request budget.Request) (budget.Answer, error) {
			var deployments []string
			for _, id := range ids {
				deployments = append(deployments, nameOf(id))
			}
			request.Daemons = []string{budget.Gateway(nameOf(request.Daemons[0]))} // they restart one at a time
			return c.reader.Budget(ctx, cluster).AskGateways(ctx, groupOf(observed.gw), deployments, request)
		},
	})
	if err != nil {
		return err
	}

	observed.checkHostNetwork()
	return c.observeNameConflicts(ctx, observed, ids)
}

// checkHostNetwork sets a refusal if the gateways would get onto the host network without their own spec asking for that.
// No NetworkPolicy protects the management port there. Gateways that are already on the host network stay.
func (s *state) checkHostNetwork() {
	if !s.hostNetwork() || ptr.Deref(s.gw.Spec.HostNetwork, false) {
		return
	}
	for _, deployment := range s.daemons.Deployments {
		if deployment.Spec.Template.Spec.HostNetwork {
			return
		}
	}

	s.refuse(kit.Plan{Err: kit.Terminal("spec.hostNetwork", "on the cluster's host network, whoever reaches port %d of a node could export any RBD image; "+
		"close that port with a firewall and set the field to true, or set it to false unless the operator enforces the host network",
		ports(&s.gw.Spec).GatewayPort)})
}

// observeNameConflicts sets a refusal if a Deployment has a gateway's name, but not its labels.
func (c controller) observeNameConflicts(ctx context.Context, observed *state, ids []string) error {
	for _, id := range ids {
		if observed.daemons.Deployments[id] != nil {
			continue
		}
		taken, err := kube.Get(ctx, c.reader.Live, observed.key(nameOf(id)), &appsv1.Deployment{})
		if err != nil {
			return err
		}
		if taken {
			observed.refuse(child.Conflict("metadata.name", "Deployment %s lacks the labels %s=%s and ceph_daemon_id=%s: delete it to have it replaced",
				nameOf(id), ownerLabel, observed.gw.Name, id))
		}
	}
	return nil
}

func (c controller) observeServices(ctx context.Context, observed *state) error {
	list, err := kube.List(ctx, c.reader.Cache, &corev1.ServiceList{}, client.InNamespace(observed.gw.Namespace), client.MatchingLabels(observed.labels()))
	if err != nil {
		return err
	}
	observed.services = kube.ByName(list.Items)

	for _, id := range observed.ids {
		name := nameOf(id)
		if observed.services[name] != nil {
			continue
		}
		// The cache lacks the Services that Rook created.
		if observed.services[name], err = kube.Lookup[corev1.Service](ctx, c.reader.Live, observed.key(name)); err != nil {
			return err
		}
	}
	return nil
}

// allIDs returns every ID that a gateway of the resource can have.
func (s *state) allIDs() []string { return idsOf(s.gw, nvmegw.MaxGateways) }

// register returns the action that tells the mons of a gateway, unless they know it. deregister is its opposite.
func (s *state) register(id string) []kit.Action {
	if s.group.Registered(nameOf(id)) {
		return nil
	}
	return []kit.Action{groupOf(s.gw).Register(nameOf(id))}
}

func (s *state) deregister(id string) []kit.Action {
	if !s.group.Registered(nameOf(id)) {
		return nil
	}
	return []kit.Action{groupOf(s.gw).Deregister(nameOf(id))}
}

func (controller) Plan(gw *cephv1.CephNVMeOFGateway, _ access.Cluster, observed *state) kit.Plan {
	if observed.refusal != nil {
		return *observed.refusal
	}

	// The pool and the group are recorded before any gateway is registered, so that an edit of them can be refused.
	updated := gw.DeepCopy()
	if gw.Status.Pool == "" {
		updated.Status.Pool = gw.PoolName()
		updated.Status.Group = gw.Spec.Group
		return child.Record(updated, "registering the gateways")
	}

	plan := observed.planGateways()
	plan = kit.Join(plan, kit.Plan{Status: updated, Next: resync})
	updated.Status.Gateways = nil
	updated.Status.Cephx.Daemon = observed.daemons.KeyStatus(gw.Status.Cephx.Daemon)

	var down []string
	for _, id := range slices.Concat(observed.ids, observed.kept) {
		name := nameOf(id)
		updated.Status.Gateways = append(updated.Status.Gateways, cephv1.NVMeOFInstanceStatus{
			Name:    name,
			State:   observed.group.State(name),
			Address: observed.address(id),
		})
		if observed.group.State(name) == nvmegw.Unavailable {
			down = append(down, name)
		}
	}

	plan.Await(observed.keptWait)
	if plan.Wait == nil && len(down) > 0 {
		plan.Wait = &kit.Wait{Reason: ReasonUnavailable, Message: "the mons get no beacons from " + strings.Join(down, ", "),
			Remedy: advice.Do("check the route from the gateway's pod to the mons in ConfigMap rook-ceph-mon-endpoints"), For: poll}
	}
	return plan
}

// planGateways returns the plan of the daemons. It also removes external Services that the spec no longer asks for, and
// the registrations of surplus gateways.
func (s *state) planGateways() kit.Plan {
	plan := s.daemons.Plan()
	idle := !plan.Pending()

	for i, id := range s.allIDs() {
		external := s.services[nameOf(id)+externalSuffix]
		if external != nil && s.gw.Spec.ExternalServiceType == "" {
			plan.Delete = append(plan.Delete, external)
		}

		// Rook leaves the gateways that it removes registered. Such a registration is removed once nothing else is to be
		// done, and never while its gateway serves I/O.
		name := nameOf(id)
		surplus := i >= len(s.ids) && !slices.Contains(s.kept, id)
		if idle && surplus && s.group.Registered(name) && s.group.State(name) != nvmegw.Available {
			plan.Do = append(plan.Do, s.deregister(id)...)
			plan.IfUnchanged = []kit.Object{s.gw}
		}
	}
	return plan
}

func (controller) Teardown(_ *cephv1.CephNVMeOFGateway, _ access.Cluster, s *state) kit.Plan {
	if !s.remove {
		return kit.Plan{Wait: s.inUse} // nil if no gateway can exist
	}
	return s.planGateways()
}

// TeardownSparesProvider implements child.SparesProvider.
func (controller) TeardownSparesProvider() {}

package networks

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/pod/netcheck"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// changesAddresses reports whether a change affects how daemons choose their addresses.
func (s *state) changesAddresses(cl *cephv1.CephCluster) bool {
	return network.Readdresses(network.Accepted(cl), network.Desired(cl)) || (cl.Status.Network == nil && s.ipv6First)
}

// evaluateChecks evaluates the checks of a change that gives daemons new addresses, or else those of a dedicated network
// that is in use. The outcomes, and the pods to start, collect in observed.checks.
func (c *controller) evaluateChecks(ctx context.Context, cl *cephv1.CephCluster, observed *state) error {
	run := &observed.checks
	desired := network.Desired(cl)
	if err := c.loadChecks(ctx, cl, run); err != nil {
		return err
	}

	triesChange := observed.verifying() && observed.changesAddresses(cl)
	checksCurrentNetwork := !observed.changing && network.Dedicated(desired)
	if !triesChange && !checksCurrentNetwork {
		return nil
	}

	configs, err := c.readAttachmentDefinitions(ctx, cl, observed)
	if err != nil {
		return err
	}
	if len(observed.blockers) > 0 || observed.specErr != nil {
		return nil
	}
	if !triesChange && observed.cluster.Pods.Network.Public.IsZero() {
		return nil // there is no public network for clients to reach
	}

	// A change of any of these invalidates the stored results.
	input, err := json.Marshal([]any{triesChange, desired, configs, run.user})
	if err != nil {
		return err
	}
	run.input = string(input)

	nodes, err := c.readTopology(ctx, cl, observed)
	if err != nil {
		return err
	}

	// public lists the endpoints that the operator has to reach: the test pods for a change, and otherwise the running OSDs.
	public := nodes.osds
	if triesChange {
		public = run.tryChange(cl, observed.cluster.Pods, observed.cluster.Settings.EnforceHostNetwork, nodes)
	} else {
		run.tryClients(observed.cluster.Pods, nodes, public)
	}

	var targets []netcheck.Target
	for _, daemon := range public {
		targets = append(targets, daemon.target(daemon.public))
	}
	c.tryOperator(ctx, run, targets, advice.Do("set useOperatorHostNetwork or attach its pod, because it manages pools and buckets through the OSDs"))
	return nil
}

// tryOperator checks the operator's own routes.
func (c *controller) tryOperator(ctx context.Context, run *checks, targets []netcheck.Target, remedy advice.Remedy) {
	if len(targets) == 0 {
		return
	}
	// An unreachable target takes seconds to time out, so the result is reused for up to startTimeout.
	problem, _ := kit.Memo(ctx, "operator", []any{targets, run.request, run.now.Truncate(startTimeout)}, func() (string, error) {
		return c.net.Reach(ctx, targets), nil
	})

	run.record("the operator", network.Result{Problem: problem}, remedy)
}

// maxEventReads bounds the live reads of one reconcile.
const maxEventReads = 3

// loadChecks reads the stored results and the check pods into run.
func (c *controller) loadChecks(ctx context.Context, cl *cephv1.CephCluster, run *checks) error {
	cm, err := kube.Lookup[corev1.ConfigMap](ctx, c.Cache, kit.Key{Namespace: cl.Namespace, Name: network.CheckApp})
	if err != nil {
		return err
	}

	*run = checks{
		now: kit.Now(ctx), request: cl.Annotations[names.CheckNetworkAnnotation], stored: network.ResultsOf(cm),
		user:  podspec.UserOf(&cl.Spec, cephv1.KeyCmdReporter, cephv1.ResourcesKeyCmdReporter),
		stuck: map[string]string{}, results: map[string]network.Result{}, keep: map[string]bool{},
	}

	// A check without a node runs where an OSD would.
	run.user.Placement = cl.Spec.Placement.ForDaemon(cephv1.KeyOSD)
	if sets := cl.Spec.Storage.StorageClassDeviceSets; len(sets) > 0 {
		run.user.Placement = run.user.Placement.Merge(sets[0].Placement)
	}

	list, err := kube.List(ctx, c.Cache, &corev1.PodList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": network.CheckApp}, kube.WithEndedPods{})
	run.pods = kube.ByName(list.Items)

	byNode := func(a, b *corev1.Pod) int { return cmp.Compare(a.Spec.NodeName+a.Name, b.Spec.NodeName+b.Name) }
	for _, pod := range slices.SortedFunc(maps.Values(run.pods), byNode) {
		_, ended := podResult(pod)
		overdue := !ended && run.now.Sub(pod.CreationTimestamp.Time) >= startTimeout
		if overdue && len(run.stuck) < maxEventReads {
			run.stuck[pod.Name] = c.sandboxError(ctx, pod)
		}
	}
	return err
}

// sandboxNoise matches what container runtimes and Multus put around the error of a CNI plugin.
var sandboxNoise = regexp.MustCompile(`(?s)^.*(for sandbox "\w+": |error adding container to )|\s*': StdinData.*`)

// sandboxError returns why a pod gets no network, or "". Only an event has the reason.
func (c *controller) sandboxError(ctx context.Context, pod *corev1.Pod) string {
	events, err := kube.List(ctx, c.Live, &corev1.EventList{}, client.InNamespace(pod.Namespace), client.MatchingFields{"involvedObject.uid": string(pod.UID)})
	if err != nil {
		return fmt.Sprintf("pod %s has not started, and its events cannot be read: %v", pod.Name, err)
	}

	for _, e := range slices.Backward(events.Items) {
		if e.Reason == "FailedCreatePodSandBox" {
			return fmt.Sprintf("%.300s", sandboxNoise.ReplaceAllString(e.Message, ""))
		}
	}
	return ""
}

// readAttachmentDefinitions returns the specs of the selected NetworkAttachmentDefinitions. It adds a blocker for each
// missing one, and sets observed.specErr to the error of the selectors, if any.
func (c *controller) readAttachmentDefinitions(ctx context.Context, cl *cephv1.CephCluster, observed *state) (configs []any, _ error) {
	var attachments map[cephv1.CephNetworkType]network.Attachment
	attachments, observed.specErr = network.Attachments(network.Desired(cl), cl.Namespace)

	for _, networkType := range slices.Sorted(maps.Keys(attachments)) {
		key := kit.Key{Namespace: attachments[networkType].Namespace, Name: attachments[networkType].Name}
		config, err := kit.Unwatched(ctx, key.String()+observed.checks.request, func() (any, error) {
			u := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "k8s.cni.cncf.io/v1", "kind": "NetworkAttachmentDefinition"}}
			err := c.Live.Get(ctx, key, u)
			return u.Object["spec"], err
		})

		missing := kit.Wait{
			Reason: network.ReasonNoAttachment, Severity: cephv1.Blocked, For: pollBlocked,
			Remedy:  advice.Do("create it or correct the selector; no daemon can start without it"),
			Message: fmt.Sprintf("spec.network.selectors.%s: NetworkAttachmentDefinition %s does not exist", networkType, key),
		}
		switch {
		case meta.IsNoMatchError(err):
			missing.Remedy = advice.Do("its kind is unknown; install Multus")
			observed.blockers = append(observed.blockers, missing)
		case apierrors.IsNotFound(err):
			observed.blockers = append(observed.blockers, missing)
		case err != nil:
			return nil, fmt.Errorf("reading NetworkAttachmentDefinition %s: %w", key, err)
		}
		configs = append(configs, config)
	}
	return configs, nil
}

// anyNodeIPv6First reports whether the first internal address of any node is IPv6.
func (c *controller) anyNodeIPv6First(ctx context.Context) (bool, error) {
	nodes, err := kube.List(ctx, c.Cache, &corev1.NodeList{})
	return slices.ContainsFunc(nodes.Items, func(n corev1.Node) bool {
		i := slices.IndexFunc(n.Status.Addresses, func(a corev1.NodeAddress) bool { return a.Type == corev1.NodeInternalIP })
		return i >= 0 && strings.Contains(n.Status.Addresses[i].Address, ":")
	}), err
}

// hasDriver reports whether a Ceph CSI driver has registered with a node's kubelet.
func hasDriver(n *corev1.Node) bool {
	return strings.Contains(n.Annotations["csi.volume.kubernetes.io/nodeid"], ".csi.ceph.com")
}

// clientNodes returns the nodes with a CSI driver or, until a driver is installed, the nodes that accept any pod.
func clientNodes(ready map[string]*corev1.Node) []*corev1.Node {
	nodes := slices.SortedFunc(maps.Values(ready), func(a, b *corev1.Node) int { return cmp.Compare(a.Name, b.Name) })
	installed := slices.ContainsFunc(nodes, hasDriver)
	return slices.DeleteFunc(nodes, func(n *corev1.Node) bool {
		runsAnyPod := len(n.Spec.Taints) == 0 && n.Labels[corev1.LabelOSStable] != "windows"
		isClient := hasDriver(n) || (!installed && runsAnyPod)
		return !isClient
	})
}

// readTopology finds the ready nodes that run daemons or mount volumes, and one running OSD on each node.
// It adds a blocker if a change is pending and the OSDs' addresses cannot be read.
func (c *controller) readTopology(ctx context.Context, cl *cephv1.CephCluster, observed *state) (topology, error) {
	nodes, nodeErr := kube.List(ctx, c.Cache, &corev1.NodeList{})
	daemons, podErr := kube.List(ctx, c.Cache, &corev1.PodList{}, client.InNamespace(cl.Namespace), client.HasLabels{"ceph_daemon_type"})
	deployments, err := kube.List(ctx, c.Cache, &appsv1.DeploymentList{}, client.InNamespace(c.Operator.Namespace))
	err = cmp.Or(nodeErr, podErr, err)
	if err != nil {
		return topology{}, err
	}

	ready := map[string]*corev1.Node{}
	for i := range nodes.Items {
		if n := &nodes.Items[i]; kube.NodeReady(n) {
			ready[n.Name] = n
		}
	}

	found := topology{daemons: map[string]bool{}, clients: clientNodes(ready)}
	found.provisionersOnPodNetwork = slices.ContainsFunc(deployments.Items, func(d appsv1.Deployment) bool {
		podNetworkOnly := !d.Spec.Template.Spec.HostNetwork && d.Spec.Template.Annotations[podspec.NetworksAnnotation] == ""
		return strings.HasSuffix(d.Name, ".csi.ceph.com-ctrlplugin") && podNetworkOnly
	})

	// A change is also tried on the nodes that are selected for OSDs but may have none yet.
	if observed.changing {
		for _, n := range selection.Resolve(&cl.Spec, nodes.Items, cmp.Or(observed.cluster.Settings.HostnameLabel, corev1.LabelHostname)).Nodes {
			found.daemons[n.Name] = true
		}
	}

	osdNodes := map[string]string{}
	for i := range daemons.Items {
		pod := &daemons.Items[i]
		node := pod.Spec.NodeName
		kind := pod.Labels["ceph_daemon_type"]

		// On the host network, only these daemons need an address in the ranges.
		usesRanges := kind == "osd" || kind == "mds" || kind == "mgr"
		if usesRanges || !cl.Spec.Network.IsHost() {
			found.daemons[node] = found.daemons[node] || kind == "osd" // true marks a node with OSDs
		}

		isRunning := pod.Status.Phase == corev1.PodRunning && pod.DeletionTimestamp == nil
		if kind == "osd" && ready[node] != nil && isRunning {
			osdNodes[pod.Labels[names.OSDIDLabel]] = node
		}
	}
	maps.DeleteFunc(found.daemons, func(node string, _ bool) bool { return ready[node] == nil })

	// Without a pending change, an unreachable Ceph is left to the status controller, and the last results stand.
	found.osds, err = runningOSDs(ctx, observed.cluster.Ceph, osdNodes)
	if err != nil && observed.changing {
		message := "the addresses of the OSDs cannot be read: " + err.Error()
		observed.blockers = append(observed.blockers, *refusal(cl, reasonCheckFailed, message, restoreQuorum))
	}
	return found, nil
}

// runningOSDs returns one OSD of each node, sorted by node. nodes is keyed by OSD ID.
func runningOSDs(ctx context.Context, commander ceph.Commander, nodes map[string]string) ([]endpoint, error) {
	if len(nodes) == 0 {
		return nil, nil
	}

	osdMap, err := cephosd.Recent(ctx, ceph.Recently(commander))
	byNode := map[string]endpoint{}
	for _, osd := range slices.Backward(osdMap.OSDs) {
		node := nodes[strconv.Itoa(osd.ID)]
		public := addrOf(osd.PublicAddrs.Of("v2"))
		if node != "" && bool(osd.Up) && public.IsValid() {
			byNode[node] = endpoint{name: ceph.OSDName(osd.ID) + " on " + node, node: node, public: public, cluster: addrOf(osd.ClusterAddrs.Of("v2"))}
		}
	}
	return slices.SortedFunc(maps.Values(byNode), func(a, b endpoint) int { return cmp.Compare(a.node, b.node) }), err
}

func addrOf(hostPort string) netip.Addr {
	addr, _ := netip.ParseAddrPort(hostPort)
	return addr.Addr()
}

// blockEncryptionForMsgr1Clients holds back encryption while clients use msgr1. That protocol is never encrypted, and
// such clients hang once the mons that serve it have been replaced.
func (c *controller) blockEncryptionForMsgr1Clients(ctx context.Context, cl *cephv1.CephCluster, observed *state) error {
	enablesEncryption := cl.Spec.Network.IsEncrypted() && !network.Accepted(cl).IsEncrypted()
	if !observed.verifying() || !enablesEncryption || !observed.cluster.HasMons() || !pods.Bootstrapped(cl) {
		return nil
	}

	const field = "spec.network.connections.encryption: "
	clients, count, err := msgr1Clients(ctx, cephmon.New(observed.cluster.Ceph))
	switch {
	case err != nil:
		observed.blockers = append(observed.blockers, *refusal(cl, reasonCheckFailed, field+"the clients cannot be listed: "+err.Error(), restoreQuorum))
	case count > 0:
		observed.blockers = append(observed.blockers, *refusal(cl, "ClientsUseMsgr1",
			fmt.Sprintf(field+"%d connections use msgr1, which cannot be encrypted: %s", count, kit.Few(clients)),
			advice.Do("new mounts already use msgr2, so drain these nodes one by one")))
	}
	return nil
}

// blockDualStackForKernelMounts holds dualStack back while the kernel mounts volumes, whose I/O would hang.
func (c *controller) blockDualStackForKernelMounts(ctx context.Context, cl *cephv1.CephCluster, observed *state) error {
	if !observed.verifying() || !cl.Spec.Network.DualStack || network.Accepted(cl).DualStack || !pods.Bootstrapped(cl) {
		return nil
	}

	pvs, err := volumes.Find(ctx, c.Live, func(pv *corev1.PersistentVolume) bool {
		v, _ := volumes.Of(pv)
		kernelRBD := v.Driver == volumes.RBD && v.Attributes["mounter"] != "rbd-nbd"
		kernelCephFS := v.Driver == volumes.CephFS && v.Attributes["mounter"] != "fuse"
		if !kernelRBD && !kernelCephFS {
			return false
		}
		return pv.Spec.CSI.NodeStageSecretRef != nil && pv.Spec.CSI.NodeStageSecretRef.Namespace == cl.Namespace
	})
	if err != nil {
		pvs = []string{"unknown (" + err.Error() + ")"}
	}

	if len(pvs) > 0 {
		observed.blockers = append(observed.blockers, *refusal(cl, "KernelMounts",
			"spec.network.dualStack: the kernel's clients reject daemons with two addresses, so I/O would hang on these PersistentVolumes: "+kit.Few(pvs),
			advice.Do("remove dualStack, which dual-stack nodes do not need")))
	}
	return nil
}

// msgr1Clients returns the clients that use msgr1 to reach a mon in quorum, and the number of their connections.
func msgr1Clients(ctx context.Context, mons cephmon.Client) (clients []string, count int, err error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()

	quorum, err := mons.QuorumStatus(ctx)
	found := sets.New[string]()
	for _, mon := range quorum.Monmap.Mons {
		if !quorum.In(mon.Name) || mon.PublicAddrs.Of("v1") == "" {
			continue
		}

		sessions, err := mons.Sessions(ctx, mon.Name)
		if err != nil {
			return nil, 0, err
		}
		for _, session := range sessions {
			if session.Type == "client" && session.Addr.Type == "v1" {
				found.Insert(session.Entity + " at " + addrOf(session.Addr.Addr).String())
				count++
			}
		}
	}
	return sets.List(found), count, err
}

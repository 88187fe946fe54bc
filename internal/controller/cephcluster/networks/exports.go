package networks

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	monspec "github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/pod/netcheck"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// exportAPI is the Multi-Cluster Services API (KEP-1645).
const exportAPI = "multicluster.x-k8s.io/v1alpha1"

// exports is the state of the exported Services. All maps are keyed by Service name.
type exports struct {
	// desired holds the Services to export, with the OSD's Deployment, or nil for a mon.
	desired map[string]*appsv1.Deployment
	// services holds all Services in the namespace.
	services map[string]*corev1.Service
	// mons holds the addresses of the exported mons, except those that are known to use their Service's ClusterIP.
	mons map[string]netip.Addr
	// existing holds the UIDs of the ServiceExports in the namespace. It is nil if that kind is not installed.
	existing map[string]types.UID
	// addresses is the new status.network.exportedAddresses. It has a key for every export that may need to be removed
	// later, with "" if the address is unknown.
	addresses map[string]string
}

// exporting reports whether a cluster has, or is to get, exported Services.
func exporting(cl *cephv1.CephCluster) bool {
	return cl.Spec.Network.MultiClusterService.Enabled || network.Accepted(cl).MultiClusterService.Enabled || len(recordedAddresses(cl)) > 0
}

func recordedAddresses(cl *cephv1.CephCluster) map[string]string {
	return ptr.Deref(cl.Status.Network, cephv1.NetworkStatus{}).ExportedAddresses
}

// observeExports finds the Services to export and their addresses, and tries a new export before it is accepted.
func (c *controller) observeExports(ctx context.Context, cl *cephv1.CephCluster, observed *state) (err error) {
	if !exporting(cl) {
		return nil
	}

	// An accepted export keeps its accepted settings until turning it off is accepted too. Otherwise, a valid spec applies
	// at once, so that a new export is created and tried before it is accepted: it is on trial.
	exported := &observed.exports
	spec := network.Accepted(cl)
	trial := !spec.MultiClusterService.Enabled && observed.changing
	if !spec.MultiClusterService.Enabled && observed.specErr == nil {
		spec = network.Desired(cl)
	}
	enabled := spec.MultiClusterService.Enabled

	exported.existing, err = kit.Unwatched(ctx, "exports", func() (map[string]types.UID, error) { return c.listExports(ctx, cl.Namespace) })
	if meta.IsNoMatchError(err) {
		err = nil
		if cl.Spec.Network.MultiClusterService.Enabled {
			observed.blockers = append(observed.blockers, kit.Wait{
				Reason: "ServiceExportNotInstalled", Severity: cephv1.Blocked, For: pollBlocked,
				Message: "spec.network.multiClusterService: the kind ServiceExport of " + exportAPI + " is not installed",
				Remedy:  advice.Do("install an implementation such as Submariner"),
			})
		}
	}
	err = cmp.Or(err, c.findServicesToExport(ctx, cl, observed, enabled))
	if err != nil {
		return err
	}

	// Start from the recorded addresses. An export that exists but keeps no address gets "", so that it is not forgotten.
	exported.addresses = map[string]string{}
	for name, addr := range recordedAddresses(cl) {
		_, isDesired := exported.desired[name]
		// The address of an export on trial is resolved again, unless a daemon may depend on it.
		onTrial := trial && enabled
		if isDesired && (!onTrial || exportInUse(cl, observed, name)) {
			exported.addresses[name] = addr
		} else if exported.existing[name] != "" {
			exported.addresses[name] = ""
		}
	}

	// The address of an adopted mon is known even if its DNS record never resolves.
	for name, addr := range exported.mons {
		if exported.existing[name] != "" && exported.addresses[name] == "" {
			exported.addresses[name] = addr.String()
		}
	}

	if !enabled || exported.existing == nil {
		return nil
	}
	unresolved := c.resolveExports(ctx, cl.Namespace, spec, exported)

	// Unresolved records block nothing in two cases. Before bootstrap, no pod backs a retained Service, so no record can
	// exist. And a change that does not turn the export on does not depend on the addresses.
	if !pods.Bootstrapped(cl) || (observed.changing && !trial) {
		return nil
	}
	if len(unresolved) > 0 {
		observed.blockers = append(observed.blockers, kit.Wait{
			Reason: "ExportNotResolved", Message: "waiting for the DNS records " + kit.Few(unresolved), For: pollRunning,
			Remedy: advice.Do("check spec.network.multiClusterService.clusterID and the status of the ServiceExports"),
		})
	} else if trial {
		return c.tryExports(ctx, cl, observed)
	}
	return nil
}

// tryExports checks that the operator and the nodes that mount volumes reach the exported mons.
func (c *controller) tryExports(ctx context.Context, cl *cephv1.CephCluster, observed *state) error {
	var targets []netcheck.Target
	for _, id := range observed.cluster.List.IDs() {
		if addr, err := netip.ParseAddr(observed.exports.addresses[monspec.Name(id)]); err == nil {
			targets = append(targets, netcheck.Target{Name: "the export of mon " + id, Addr: netip.AddrPortFrom(addr, endpoints.PortV2)})
		}
	}

	nodes, err := c.readTopology(ctx, cl, observed)
	if err != nil || len(targets) == 0 {
		return err
	}

	// The CSI drivers mount volumes from the host network.
	from := observed.cluster.Pods
	from.Network = podspec.Network{}
	from.HostNetwork = true
	for _, node := range nodes.clients {
		observed.checks.run(check{name: "client node " + node.Name, node: node.Name, from: from, targets: targets, input: fmt.Sprint(targets)})
	}
	c.tryOperator(ctx, &observed.checks, targets, advice.Do("check spec.network.multiClusterService"))
	return nil
}

func (c *controller) listExports(ctx context.Context, namespace string) (map[string]types.UID, error) {
	list := &unstructured.UnstructuredList{Object: map[string]any{"apiVersion": exportAPI, "kind": "ServiceExportList"}}
	if err := c.Live.List(ctx, list, client.InNamespace(namespace)); err != nil {
		return nil, fmt.Errorf("listing ServiceExports: %w", err)
	}
	out := map[string]types.UID{}
	for _, u := range list.Items {
		out[u.GetName()] = u.GetUID()
	}
	return out, nil
}

// findServicesToExport finds the Services to export: those of all mons and OSDs or, once the export is turned
// off, those whose daemon still announces the exported address.
func (c *controller) findServicesToExport(ctx context.Context, cl *cephv1.CephCluster, observed *state, enabled bool) error {
	services, serviceErr := kube.List(ctx, c.Cache, &corev1.ServiceList{}, client.InNamespace(cl.Namespace))
	osds, err := kube.List(ctx, c.Cache, &appsv1.DeploymentList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": osdspec.App})

	found := &observed.exports
	found.desired = map[string]*appsv1.Deployment{}
	found.services = map[string]*corev1.Service{}
	for i := range services.Items {
		svc := &services.Items[i]
		found.services[svc.Name] = svc
		if svc.Name == monspec.Name(svc.Labels["mon"]) {
			found.desired[svc.Name] = nil
		}
	}

	found.mons = map[string]netip.Addr{}
	for id, mon := range observed.cluster.List.Mons {
		name := monspec.Name(id)
		svc := found.services[name]
		exported := found.existing[name] != "" || recordedAddresses(cl)[name] != ""
		usesClusterIP := svc != nil && svc.Spec.ClusterIP == mon.Addr.Addr().String()
		if exported && !usesClusterIP {
			found.desired[name] = nil
			found.mons[name] = mon.Addr.Addr()
		}
	}

	for i := range osds.Items {
		d := &osds.Items[i]
		if d.Name == osdspec.App+"-"+d.Labels[names.OSDIDLabel] && d.DeletionTimestamp == nil {
			found.desired[d.Name] = d
		}
	}

	maps.DeleteFunc(found.desired, func(name string, _ *appsv1.Deployment) bool { return !enabled && !exportInUse(cl, observed, name) })
	return cmp.Or(serviceErr, err)
}

// exportInUse reports whether the daemon behind a Service to export may depend on its export.
func exportInUse(cl *cephv1.CephCluster, observed *state, name string) bool {
	exported := network.Exported(cl, name)
	osd := observed.exports.desired[name]
	if osd == nil { // a mon
		return observed.exports.mons[name].IsValid()
	}

	// Until the rollout ends, a pod of the previous template may still announce the exported address.
	return osdspec.ExportedOf(osd) != "" || (exported.IsValid() && osd.Status.Replicas > 0 && !kube.RolledOut(osd))
}

// parallelLookups limits the concurrent DNS queries.
const parallelLookups = 16

// resolveExports updates the addresses, and returns the DNS names that running daemons wait for. A
// record disappears while its pod restarts, so a failed lookup keeps the last address.
func (c *controller) resolveExports(ctx context.Context, namespace string, spec *cephv1.NetworkSpec, exported *exports) (unresolved []string) {
	family := map[cephv1.IPFamilyType]string{cephv1.IPv4: "ip4", cephv1.IPv6: "ip6"}[spec.IPFamily]
	record := func(service string) string {
		return fmt.Sprintf("%s.%s.%s.svc.clusterset.local", spec.MultiClusterService.ClusterID, service, namespace)
	}

	// Known addresses are resolved again only as often as kit repeats the reads of unwatched objects. kit.Unwatched serves
	// as the timer: it calls the function only when such a read is due.
	refresh := false
	_, _ = kit.Unwatched(ctx, "refresh", func() (bool, error) {
		refresh = true
		return true, nil
	})

	services := slices.Sorted(maps.Keys(exported.desired))
	answers := make([][]netip.Addr, len(services))
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	workqueue.ParallelizeUntil(ctx, parallelLookups, len(services), func(i int) {
		name := services[i]
		lookupIsDue := refresh || exported.addresses[name] == ""
		if exported.existing[name] != "" && lookupIsDue {
			answers[i], _ = c.net.LookupNetIP(ctx, family, record(name)+".")
		}
	})

	for i, name := range services {
		// The recorded address stays for as long as it is among the answers.
		addr := exported.addresses[name]
		if len(answers[i]) > 0 && !slices.ContainsFunc(answers[i], func(a netip.Addr) bool { return a.Unmap().String() == addr }) {
			addr = slices.MinFunc(answers[i], netip.Addr.Compare).Unmap().String()
		}
		exported.addresses[name] = addr

		osd := exported.desired[name]
		needsRecord := osd == nil || osd.Status.ReadyReplicas > 0 // a mon, or an OSD that is ready
		if addr == "" && needsRecord {
			unresolved = append(unresolved, record(name))
		}
	}
	return unresolved
}

// plan applies the Services of exported OSDs, creates the missing ServiceExports, and deletes those that are no longer desired.
func (e *exports) plan(cl *cephv1.CephCluster) (plan kit.Plan) {
	for _, name := range slices.Sorted(maps.Keys(e.addresses)) {
		export := &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": exportAPI, "kind": "ServiceExport", "metadata": map[string]any{"namespace": cl.Namespace, "name": name},
		}}

		svc := e.services[name]
		osd, isDesired := e.desired[name]
		if osd != nil {
			plan.Apply = append(plan.Apply, osdspec.Service(osd, network.Effective(cl).IPFamily))
		}

		switch {
		case !isDesired:
			if svc != nil && svc.Labels["app"] == osdspec.App {
				plan.Delete = append(plan.Delete, svc)
			}
			export.SetUID(e.existing[name])
			plan.Delete = append(plan.Delete, export)
		case svc != nil && e.existing != nil && e.existing[name] == "":
			// A mon's export is part of its address, and is retained together with its Service.
			export.SetOwnerReferences([]metav1.OwnerReference{{APIVersion: "v1", Kind: "Service", Name: name, UID: svc.UID}})
			plan.Create = append(plan.Create, export)
		}
	}
	return plan
}

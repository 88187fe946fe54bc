package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	monspec "github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/recovery"
	"github.com/castellan-storage/castellan/internal/recovery/maintenance"
	"github.com/castellan-storage/castellan/internal/recovery/monrepair"
	"github.com/castellan-storage/castellan/internal/recovery/restore/plan"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/storage/earlier"
	"github.com/castellan-storage/castellan/internal/storage/pools"
)

// deleteDaemons removes the Deployments of an earlier run.
func (r *run) deleteDaemons(ctx context.Context) error {
	earlier, err := r.Daemons(ctx, monspec.App, osdspec.App)
	if err != nil {
		return err
	}

	return maintenance.Delete(ctx, r.Cluster, earlier...)
}

// createDaemons creates the stopped Deployments of one mon and the OSDs. store is nil for a rebuild. The Deployments are built
// from what is on the disks. A backup does not have them: they would be outdated, and could carry a request to remove an OSD.
//
// Only a rebuild starts the OSDs from these Deployments. Any other restore needs them just to read the OSDs' disks.
func (r *run) createDaemons(ctx context.Context, store *plan.Store, osds []reports.Record) error {
	var config corev1.ConfigMap
	clusterIdentity, identitySecret, err := r.ReadIdentity(ctx)
	if err != nil {
		return err
	}

	key := client.ObjectKey{Namespace: r.operator.Namespace, Name: settings.ConfigMap}
	if err := r.Client.Get(ctx, key, &config); client.IgnoreNotFound(err) != nil {
		return err
	}
	operatorSettings, _ := settings.Parse(config.Data) // the operator reports problems

	// The daemons start with the image that the cluster has last run. The spec may name an upgrade that the operator has refused.
	lastRun := cmp.Or(r.Version, ptr.Deref(r.Object.Status.CephVersion, cephv1.ClusterVersion{}))
	podCluster := pods.Cluster(r.Object, r.operator, operatorSettings, clusterIdentity.FSID, lastRun.Version)
	podCluster.CephImage = cmp.Or(r.plan.Image, lastRun.Image, podCluster.CephImage)
	if identitySecret.Annotations[names.SafeDefaultsAnnotation] == "true" {
		podCluster.UseSafeDefaults(&r.Object.Spec)
	}

	keptMon, err := r.placeMon(ctx, podCluster, store)
	if err != nil {
		return err
	}

	r.Repair.Mon = keptMon.ID
	r.Repair.Rebuild = store == nil
	if store != nil {
		r.Repair.Epoch = int(uint32(store.Epoch)) // an epoch has 32 bits
	}

	// The list has only the kept mon. The IDs of all stores stay used, so that no new mon starts from an old store.
	list := endpoints.List{
		Joined: []string{keptMon.ID}, Former: map[string]endpoints.Place{}, MaxID: r.plan.MaxMonIndex(), CephVersion: r.plan.Mons.CephVersion,
	}
	list, err = list.With(endpoints.Mon{ID: keptMon.ID, Addr: keptMon.Addr, Place: keptMon.Place})
	if err != nil {
		return err
	}

	// The other stores stay on their nodes, and the cluster's cleanup has no other record of them.
	for _, other := range r.plan.Stores {
		if other.ID != keptMon.ID && !other.PVC && other.FSID == clusterIdentity.FSID {
			list.Former[other.ID] = endpoints.Place{Name: r.nodes[other.Host].Name, Hostname: other.Host}
		}
	}

	configMap, secret, err := monspec.EndpointObjects(podCluster, list, "")
	if err != nil {
		return err
	}
	if err := r.saveConfigMap(ctx, endpoints.ConfigMap, configMap.Data); err != nil {
		return err
	}

	override := &corev1.ConfigMap{ObjectMeta: r.Meta(podspec.ConfigOverride), Data: map[string]string{"config": ""}}
	if err := r.Client.Create(ctx, override); client.IgnoreAlreadyExists(err) != nil {
		return err
	}

	var nodes []corev1.Node
	for _, node := range r.nodes {
		nodes = append(nodes, *node)
	}
	resolver := selection.NewResolver(&r.Object.Spec, nodes, operatorSettings.HostnameLabel)

	objects := []client.Object{
		secret,
		cephx.Opaque(podCluster, identity.MonsKeyring, map[string][]byte{"keyring": []byte(clusterIdentity.MonsKeyringFile())}),
		monspec.Deployment(podCluster, keptMon, r.monPodSettings()),
	}
	for _, found := range osds {
		objects = append(objects, r.osdDeployment(podCluster, resolver, found))
	}
	if err := r.reportOSDs(ctx, osds); err != nil {
		return err
	}

	return cli.Each(objects, func(o client.Object) error {
		// The daemons must not run before the mon's store is prepared. The later steps start them.
		if d, ok := o.(*appsv1.Deployment); ok {
			pods.Stamp(d, podCluster.NodeImage).Spec.Replicas = new(int32(0))
		}

		// The objects are applied as the operator's field manager, so that its next apply removes the fields that it does not set.
		desired, err := kube.ToApply(r.Client.Scheme(), o)
		if err != nil {
			return err
		}
		if err := pods.AddPullSecrets(r.operator, r.Client)(ctx, desired, nil); err != nil {
			return err
		}
		return kube.ServerSideApply(ctx, r.Client, desired)
	})
}

// monPodSettings returns what the user has set for the mons' pods, such as placement and resources. It adds the arbiter's
// tolerations, because the chosen mon may be the arbiter.
func (r *run) monPodSettings() podspec.User {
	user := podspec.UserOf(&r.sourceCluster.Spec, cephv1.KeyMon, cephv1.ResourcesKeyMon)
	if r.Object != nil { // it has the nodes' new names
		user = podspec.UserOf(&r.Object.Spec, cephv1.KeyMon, cephv1.ResourcesKeyMon)
	}
	user.Placement.Tolerations = slices.Concat(user.Placement.Tolerations, r.sourceCluster.Spec.Placement[cephv1.KeyMonArbiter].Tolerations)
	return user
}

// monHost returns the node for a rebuilt mon: one that had a mon, or else any that may run it.
func (r *run) monHost() (string, error) {
	var formerMonHosts []string
	hosts := r.plan.RenamedHosts()
	for _, id := range r.plan.Mons.IDs() {
		if place := r.plan.Mons.Mons[id].Place; place != nil {
			formerMonHosts = append(formerMonHosts, cmp.Or(hosts[place.Hostname], place.Hostname))
		}
	}

	// A node that had a mon need not match the node affinity, which may have its old name. Any other node must match the whole
	// placement, because it gets the cluster's keys.
	placement := r.monPodSettings().Placement
	tolerating := cephv1.Placement{Tolerations: placement.Tolerations}
	for _, host := range slices.Concat(formerMonHosts, slices.Sorted(maps.Keys(r.nodes))) {
		node := r.nodes[host]
		if node == nil || node.Spec.Unschedulable {
			continue
		}
		hadMon := slices.Contains(formerMonHosts, host)
		if earlier.Admits(placement, node) || (hadMon && earlier.Admits(tolerating, node)) {
			return host, nil
		}
	}
	return "", errors.New("no node can run a mon: uncordon one, remove its taints, or correct spec.placement")
}

// placeMon settles the ID, node and address of the mon to start with.
func (r *run) placeMon(ctx context.Context, cluster podspec.Cluster, store *plan.Store) (keptMon monspec.Mon, err error) {
	spec := &r.Object.Spec

	// A rebuilt mon gets an unused ID, so that it meets no old store.
	if store == nil {
		store = &plan.Store{}
		store.ID = endpoints.ID(r.plan.MaxMonIndex() + 1)
		store.Host, err = r.monHost()
		if err != nil {
			return keptMon, err
		}
	}

	node := r.nodes[store.Host]
	oldAddr := r.plan.Mons.Mons[store.ID].Addr
	keptMon = monspec.Mon{
		ID: store.ID, HostNetwork: cluster.HostNetwork, AllowMultiplePerNode: spec.Mon.AllowMultiplePerNode, ZoneLabel: spec.Mon.EffectiveFailureDomainLabel(),
		Place: &endpoints.Place{Name: node.Name, Hostname: store.Host, Address: monspec.NodeIP(node, cluster.IPv6)},
	}

	if len(spec.Mon.EffectiveZones()) > 0 {
		keptMon.Zone = node.Labels[keptMon.ZoneLabel]
		keptMon.Place.Zone = node.Labels[keptMon.ZoneLabel]
		if keptMon.Zone == "" {
			return keptMon, fmt.Errorf("node %s has no label %s: give the nodes their old zones", node.Name, keptMon.ZoneLabel)
		}
	}
	if zones.Of(spec) != nil {
		keptMon.Bucket = zones.Bucket(keptMon.Zone)
	}

	// A mon with a store stays where that store is. Only a rebuilt mon, whose store has no fsid yet, follows the spec.
	if store.PVC {
		keptMon.Claim = &cephv1.VolumeClaimTemplate{}
	} else if store.FSID == "" {
		keptMon.Claim = spec.Mon.ClaimFor(keptMon.Zone)
	}

	// A mon keeps its old port. The spec decides only for a mon without a known address.
	port := uint16(endpoints.PortV1)
	wasV2 := oldAddr.Port() == endpoints.PortV2
	newAndV2 := !oldAddr.IsValid() && network.Effective(r.Object).RequiresMsgr2()
	if wasV2 || newAndV2 {
		port = endpoints.PortV2
	}

	addr := monspec.HostAddress(node, cluster.IPv6)
	if !keptMon.HostNetwork {
		addr, err = r.createService(ctx, cluster, keptMon.ID, netip.AddrPortFrom(oldAddr.Addr(), port))
	}
	keptMon.Addr = netip.AddrPortFrom(addr, port)
	return keptMon, err
}

// createService gives a mon its old address if that is in range and free, and else any.
func (r *run) createService(ctx context.Context, cluster podspec.Cluster, id string, old netip.AddrPort) (netip.Addr, error) {
	var families []corev1.IPFamily
	if cluster.IPv6 {
		families = []corev1.IPFamily{corev1.IPv6Protocol}
	} else if cluster.Network.SelectPodIP {
		families = []corev1.IPFamily{corev1.IPv4Protocol}
	}

	service := monspec.Service(cluster, id, old.Port() == endpoints.PortV2, families, nil)
	if old.Addr().IsValid() {
		service.Spec.ClusterIP = old.Addr().String()
	}

	err := r.Client.Create(ctx, service)
	// The old address is outside the new Service range, or taken.
	if apierrors.IsInvalid(err) {
		service.Spec.ClusterIP = ""
		err = r.Client.Create(ctx, service)
	}
	// An earlier run has created the Service.
	if apierrors.IsAlreadyExists(err) {
		err = r.Client.Get(ctx, client.ObjectKeyFromObject(service), service)
	}
	if err != nil {
		return netip.Addr{}, cli.Explain(err, "creating the Service of mon "+id)
	}
	return netip.ParseAddr(service.Spec.ClusterIP)
}

// osdDeployment builds the Deployment of an OSD as the operator does.
func (r *run) osdDeployment(cluster podspec.Cluster, resolver *selection.Resolver, found reports.Record) *appsv1.Deployment {
	selected := selection.OSD{Record: found.OSD, Host: found.Host, Class: found.DeviceClass}
	settings := resolver.Settings(selected)
	daemon := settings.Daemon(r.Object, selected)

	// Ceph ignores the levels above the host for an OSD that is in that host already.
	if !found.OnPVC() {
		location, _ := resolver.Location(found.Host, resolver.CRUSHHost(found.Host))
		daemon.Location = location.String()
	}

	// With any difference, the operator would restart each OSD once it resumes.
	deployment := osdspec.Deployment(cluster, daemon, settings.Pod)
	osdspec.AddRookRecord(deployment, daemon, nil)
	return deployment
}

// reportOSDs writes the OSDs that were found into their nodes' reports, from which the operator starts them. The operator's
// own scan would come later, and never for a node that is cordoned or has left spec.storage.
func (r *run) reportOSDs(ctx context.Context, osds []reports.Record) error {
	byNode := map[string][]wire.OSD{}
	for _, o := range osds {
		if !o.OnPVC() {
			byNode[o.Node] = append(byNode[o.Node], o.OSD)
		}
	}
	return cli.Each(slices.Sorted(maps.Keys(byNode)), func(node string) error {
		return client.IgnoreAlreadyExists(r.Client.Create(ctx, reports.StatusMapOf(r.Namespace, node, byNode[node])))
	})
}

// steps returns the steps of the repair of the mons, adapted to a cluster in which no other daemon runs yet. The restore's own
// steps follow them.
func (r *run) steps(ctx context.Context) (steps []recovery.Step, _ error) {
	repair, err := monrepair.New(ctx, r.Cluster, r.ceph, &r.Repair, func(ctx context.Context) error { return r.save(ctx, r.Step) })
	if err != nil {
		return nil, err
	}

	for _, step := range repair.Steps() {
		switch step.Name {
		case monrepair.StepStage:
			steps = append(steps, precededBy(step, func(ctx context.Context) error { return r.checkStoreIsCurrent(ctx, repair) }))
		case monrepair.StepQuorum:
			// The hosts are renamed before any OSD starts, because a starting OSD moves itself to the bucket of its new host.
			step.Run = repair.StartMonAndRecoverKeys
			rename := func(ctx context.Context) error { return r.renameHosts(ctx, repair) }
			steps = append(steps, step, recovery.Step{Name: stepHosts, Title: "Renaming the hosts in the CRUSH map", Run: rename})
		case monrepair.StepFilesystems:
			steps = append(steps, precededBy(step, r.awaitFilesystemResources))
		case monrepair.StepDaemons:
			continue // there are none to restart
		default:
			steps = append(steps, step)
		}
	}

	if !r.Repair.Rebuild {
		steps = append(steps, recovery.Step{Name: monrepair.StepOSDs, Title: "Handing the OSDs over to the operator", Run: repair.HandOverOSDs})
	}
	if !r.plan.FromDisks {
		steps = append(steps,
			recovery.Step{Name: stepPools, Title: "Comparing the pools with their specs", Run: r.keepRedundancy},
			recovery.Step{Name: stepApplications, Title: "Creating the objects of applications", Run: r.createApplications})
	}
	return append(steps, recovery.Step{Name: stepVolumes, Title: "Resuming the operator, and finding the volumes and buckets", Run: r.attachVolumes}), nil
}

// precededBy returns a step that runs only once check has passed.
func precededBy(step recovery.Step, check func(context.Context) error) recovery.Step {
	run := step.Run
	step.Run = func(ctx context.Context) error {
		if err := check(ctx); err != nil {
			return err
		}
		return run(ctx)
	}
	return step
}

// checkStoreIsCurrent fails if an OSD has a newer map than the chosen store. The mon would issue that map's epoch again with
// other content, and the OSDs would drop the pools that the store does not know.
func (r *run) checkStoreIsCurrent(ctx context.Context, repair *monrepair.Repair) error {
	// Without a backup, nothing else shows that all stores are old, as after a rollback of the nodes' system disks.
	mayBeOutdated := r.plan.Minority || r.plan.FromDisks
	if !mayBeOutdated || r.Repair.Rebuild {
		return nil
	}

	id, epoch, err := repair.FindNewerOSD(ctx)
	if err != nil {
		return fmt.Errorf("%w; to go on without an OSD that cannot be read, name it with --skip", err)
	}
	if epoch == 0 {
		return nil
	}

	stores := strings.Join(append([]string{"mon." + r.Repair.Mon}, r.Older...), ",") // the others are no newer
	return fmt.Errorf("the store of mon %s is outdated, because it ends at OSD map %d and osd.%d has %d: bring a newer store back, "+
		"or add --rebuild-mons --skip %s", r.Repair.Mon, r.Repair.Epoch, id, epoch, stores)
}

// keepRedundancy edits the restored resources whose pools have gained redundancy since the backup. It must run before the operator
// resumes, which would otherwise apply the old specs and drop replicas.
func (r *run) keepRedundancy(ctx context.Context) error {
	state, err := pools.ObserveLayout(ctx, r.ceph, r.Object)
	if err != nil {
		return fmt.Errorf("reading the pools: %w", err)
	}

	for _, saved := range r.plan.Archive.Objects {
		if !plan.HasPools(saved.GetKind()) {
			continue
		}

		var edits []string
		err := cli.Edit(ctx, r.Client, reference(saved), func(live *unstructured.Unstructured) (err error) {
			edits, err = plan.KeepRedundancy(live, state)
			return err
		})
		if client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("keeping the redundancy of %s: %w", plan.Describe(saved), err)
		}
		if len(edits) > 0 {
			r.Notes.Add("%s now has %s, so that its pools keep their redundancy. Check your manifest before you apply it.",
				plan.Describe(saved), strings.Join(edits, ", "))
		}
	}
	return nil
}

// renameHosts gives the CRUSH buckets of renamed nodes their new names. The OSDs would otherwise move to new buckets when they
// start, and their data with them. First it deletes the Deployments of OSDs that Ceph no longer has.
func (r *run) renameHosts(ctx context.Context, repair *monrepair.Repair) error {
	osdMap, err := osd.New(r.ceph).Dump(ctx)
	if err != nil {
		return err
	}

	// A disk may hold an OSD that was removed or replaced since. Only the mon's map shows that, and such an OSD is not started.
	hostOf := map[int]string{}
	for _, daemon := range repair.OSDs() {
		found, _ := reports.OnDeployment(daemon)
		if slices.ContainsFunc(osdMap.OSDs, func(o osd.OSD) bool { return o.ID == found.ID && o.UUID == found.UUID && !o.Destroyed() }) {
			hostOf[found.ID] = selection.ParseLocation(osdspec.LocationOf(daemon))["host"]
			continue
		}

		if err := repair.DeleteOSD(ctx, daemon); err != nil {
			return err
		}
	}

	tree, err := osd.New(r.ceph).Tree(ctx)
	if err != nil {
		return err
	}
	for _, pair := range plan.BucketRenames(tree, hostOf) {
		change := crush.RenameBucket(pair[0], pair[1])
		r.Progress("  %s", change)
		if err := change.Do(ctx, r.ceph); err != nil {
			return err
		}
	}
	return nil
}

package why

import (
	"maps"
	"path"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/storage/capacity"
	"github.com/castellan-storage/castellan/internal/storage/survival"
)

// Placement says where the parts of a cluster are, as far as that could be read.
type Placement struct {
	survival.Cluster
	// Unknown names what is missing from Cluster, such as "the nodes' zones".
	Unknown []string
	// failures has the failed reads.
	failures []*Finding
}

// checkRead records that the placement lacks something if its read has failed.
func (p *Placement) checkRead(what string, failures ...*Finding) {
	if failures = withoutNil(failures); len(failures) > 0 {
		p.Unknown = append(p.Unknown, what)
		p.failures = append(p.failures, failures...)
	}
}

// placement reads where the copies and daemons of a cluster are. Ceph must have answered.
func (q *inquiry) placement(cl *cephv1.CephCluster) *Placement {
	return q.memoized("placement "+cl.Namespace, func() *Placement {
		inCeph := q.ceph(cl.Namespace)
		zoneLabel := cl.Spec.Mon.EffectiveFailureDomainLabel()
		p := &Placement{
			Model:      capacity.Model{Map: inCeph.osdMap, Tree: inCeph.crushTree, Rules: inCeph.rules},
			Recovering: inCeph.hasPGs("degraded"),
			ZoneType:   path.Base(zoneLabel),
			AsksZones:  len(cl.Spec.Mon.EffectiveZones()) > 0,
		}

		q.locateNodes(p, zoneLabel)
		q.locatePortableOSDs(p, cl.Namespace)

		pods := q.livePods(cl.Namespace, "app in (rook-ceph-mon, rook-ceph-mds, rook-ceph-rgw), !"+names.MonCanaryLabel)
		p.checkRead("the daemons' nodes", pods.failures...)
		p.locateMons(inCeph.status, pods.items)
		p.locateServers(names.MDS, pods.items, func(filesystem string) int { return p.activeMDSs(inCeph, filesystem) })
		p.locateServers(names.RGW, pods.items, func(string) int { return 1 })
		return p
	})
}

func (q *inquiry) locateNodes(p *Placement, zoneLabel string) {
	var list metav1.PartialObjectMetadataList
	list.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("NodeList"))
	nodes := q.list[*metav1.PartialObjectMetadata](&list)
	p.checkRead("the nodes' zones", nodes.failures...)

	p.Nodes = map[string]survival.Node{}
	for _, item := range nodes.items {
		node := survival.Node{Name: item.Name, Zone: zones.Bucket(item.Labels[zoneLabel])}
		p.Nodes[item.Name] = node
		if hostname := item.Labels[corev1.LabelHostname]; hostname != "" {
			p.Nodes[podspec.HostLabel(hostname)] = node
		}
	}
}

// locatePortableOSDs finds the nodes of the OSDs whose CRUSH host is their PVC. Several of them can run on one node.
func (q *inquiry) locatePortableOSDs(p *Placement, namespace string) {
	portable := q.livePods(namespace, "app=rook-ceph-osd, portable=true")
	p.checkRead("the portable OSDs' nodes", portable.failures...)
	if portable.truncated {
		p.Unknown = append(p.Unknown, "the nodes of more than "+strconv.Itoa(maxListed)+" portable OSDs")
	}

	p.Portable = map[int]string{}
	for _, pod := range portable.items {
		if id, err := strconv.Atoi(pod.Labels[names.OSDIDLabel]); err == nil {
			p.Portable[id] = pod.Spec.NodeName
		}
	}
}

func (p *Placement) locateMons(inCeph status.Status, pods []*corev1.Pod) {
	nodeByMon := map[string]string{}
	for _, pod := range pods {
		nodeByMon[pod.Labels["mon"]] = pod.Spec.NodeName
	}

	mons := survival.Daemons{Type: names.Mon, Needed: inCeph.Monmap.NumMons/2 + 1}
	for _, id := range inCeph.QuorumNames {
		mons.Members = append(mons.Members, survival.Daemon{ID: id, Node: nodeByMon[id]})
		if nodeByMon[id] == "" { // as for an external mon
			p.Unknown = append(p.Unknown, "the node of mon "+id)
		}
	}

	// A mon that is out of quorum has no vote to lose, so its place does not matter.
	for len(mons.Members) < inCeph.Monmap.NumMons {
		mons.Members = append(mons.Members, survival.Daemon{Down: true})
	}
	p.Daemons = append(p.Daemons, mons)
}

// locateServers adds the ready MDSs of each filesystem, or gateways of each object store. needed says how many an owner needs.
func (p *Placement) locateServers(kind names.DaemonType, pods []*corev1.Pod, needed func(owner string) int) {
	byOwner := map[string][]survival.Daemon{}
	for _, pod := range pods {
		if pod.Labels["app"] == kind.App() && plugin.PodReady(pod) {
			owner := pod.Labels[kind.Row().OwnerLabel]
			byOwner[owner] = append(byOwner[owner], survival.Daemon{ID: pod.Name, Node: pod.Spec.NodeName})
		}
	}

	for _, owner := range slices.Sorted(maps.Keys(byOwner)) {
		p.Daemons = append(p.Daemons, survival.Daemons{Type: kind, Owner: owner, Needed: needed(owner), Members: byOwner[owner]})
	}
}

// activeMDSs returns the number of a filesystem's ranks, each of which needs an MDS. That is at least 1.
func (p *Placement) activeMDSs(inCeph *cephState, filesystem string) int {
	fsmap, err := inCeph.fsmap()
	p.checkRead("the ranks of filesystem "+filesystem, failedRead("filesystems", err))

	if found := fsmap.Find(filesystem); found != nil {
		return max(len(found.MDSMap.In), 1)
	}
	return 1
}

// shortfalls warns of each single failure that would do more harm than the spec asks for.
func (q *inquiry) shortfalls(cl *cephv1.CephCluster) (findings []*Finding) {
	if cl.Spec.IsExternal() || !q.cephAnswers(cl.Namespace) {
		return nil
	}

	// While a mon is replaced, its successor runs beside it, so the mons are not where they will stay.
	replacesMon := q.ceph(cl.Namespace).status.Monmap.NumMons > cl.Spec.Mon.EffectiveCount()+len(cl.Spec.Mon.ExternalMonIDs)

	placement := q.placement(cl)
	for _, loss := range placement.Shortfalls() {
		if loss.Type == names.Mon && replacesMon {
			continue
		}
		findings = append(findings, shortfall(cl, loss))
	}
	return append(findings, placement.failures...)
}

// shortfall explains a loss that is worse than the spec asks for.
func shortfall(cl *cephv1.CephCluster, loss survival.Loss) *Finding {
	f := newFinding("single fault").is(Warning, "%s", loss)
	f.causeKey = "shortfall " + loss.Service

	kind := "host"
	label := corev1.LabelHostname
	if loss.Kind == survival.Zone {
		label = cl.Spec.Mon.EffectiveFailureDomainLabel()
		kind = path.Base(label)
	}

	const guide = "reference/single-faults.md#warnings"
	switch loss.Type {
	case names.Mon:
		return f.suggest(advice.Do("move a mon to a %s with fewer mons, which needs a free node", kind).Plugin(cl.Namespace, "mons move %s", loss.Member))
	case names.OSD:
		return f.suggest(advice.Do("several of the pool's failure domains are in one %s, so move OSDs or choose a wider failureDomain", kind).Guide(guide))
	}
	row := loss.Type.Row()
	return f.suggest(advice.Do("spread the pods by the label %s, with %s.placement of the %s", label, row.Spec, row.OwnerKind).Guide(guide))
}

// hasAnswered reports whether the operator has ever reached a cluster's Ceph.
func hasAnswered(cl *cephv1.CephCluster) bool {
	return cl != nil && cl.Status.CephStatus != nil && cl.Status.CephStatus.FSID != ""
}

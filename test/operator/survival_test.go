package operator_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin/why"
)

// addZones puts n1 and n2 in zone a and n3 in zone b, and adds the nodes n4 in b and n5 in c, which have no disks.
func (w *world) addZones() {
	for node, zone := range map[string]string{"n1": "a", "n2": "a", "n3": "b"} {
		w.patch(&corev1.Node{Name: node}, `{"metadata": {"labels": {"`+corev1.LabelTopologyZone+`": "`+zone+`"}}}`)
	}
	w.sim.AddNode("n4", corev1.LabelTopologyZone, "b")
	w.sim.AddNode("n5", corev1.LabelTopologyZone, "c")
	w.settle()
}

// monZones returns the zone of each mon's pod, by the mon's ID.
func (w *world) monZones() map[string]string {
	var pods corev1.PodList
	w.must(w.client.List(w.Context(), &pods, client.MatchingLabels{"app": "rook-ceph-mon"}))

	zones := map[string]string{}
	for _, pod := range pods.Items {
		var node corev1.Node
		w.must(w.client.Get(w.Context(), client.ObjectKey{Name: pod.Spec.NodeName}, &node))
		zones[pod.Labels["mon"]] = node.Labels[corev1.LabelTopologyZone]
	}
	return zones
}

// monTemplates returns the hash of each mon's pod template, by the name of its Deployment.
func (w *world) monTemplates() map[string]string {
	var list appsv1.DeploymentList
	w.must(w.client.List(w.Context(), &list, client.MatchingLabels{"app": "rook-ceph-mon"}))

	hashes := map[string]string{}
	for _, d := range list.Items {
		hashes[d.Name] = d.Annotations[names.TemplateHashAnnotation]
	}
	return hashes
}

// awaitMons runs the operator until the cluster has exactly these mons.
func (w *world) awaitMons(ids ...string) {
	w.Helper()
	for range 20 {
		w.settle()
		if slices.Equal(slices.Sorted(maps.Keys(w.monZones())), ids) {
			w.settle()
			return
		}
	}
	w.Fatalf("the mons are %v, want %v", w.monZones(), ids)
}

func (w *world) moveMon(id string) {
	w.patch(&appsv1.Deployment{Name: "rook-ceph-mon-" + id, Namespace: ns}, `{"metadata": {"annotations": {"`+names.MoveMonAnnotation+`": "true"}}}`)
}

func (w *world) expectMonInEachZone() {
	w.Helper()
	if got := w.monZones(); !slices.Equal(slices.Sorted(maps.Values(got)), []string{"a", "b", "c"}) {
		w.Errorf("the mons' zones are %v, want one mon in each", got)
	}
}

// The remedy of the warning must end the warning.
func TestTwoMonsInOneZoneAreReportedAndRepaired(t *testing.T) {
	w := newWorld(t)
	w.addZones()

	// A pool by host does not ask to survive the loss of a zone.
	w.statusMatchesButNot(`Single fault +I/O stops: if zone a fails, pool vms keeps 1 of 3 copies`, "Cause")

	// Three new hosts get their OSDs in three zones.
	for _, zone := range []string{"a", "b", "c"} {
		w.sim.AddNode("storage-"+zone, corev1.LabelTopologyZone, zone)
		w.sim.AddDisk("storage-"+zone, "sdb")
	}
	w.create(`{apiVersion: ceph.rook.io/v1, kind: CephBlockPool, metadata: {name: zonal, namespace: rook-ceph}, spec: {failureDomain: zone, replicated: {size: 3}}}`)
	w.settle()
	w.settle()
	w.why("cluster", "warning|single fault: I/O stops: if zone a fails, Ceph keeps 1 of 3 mons => * kubectl castellan -n rook-ceph mons move b")
	w.health(why.Warning)

	// The zones a and b have free nodes too.
	w.moveMon("a")
	w.awaitMons("b", "c", "d")
	w.expectMonInEachZone()
	w.health(why.OK)
}

// With a mon more than the spec asks for, the operator is about to remove one, so their places say little.
func TestSurplusMonCausesNoWarning(t *testing.T) {
	w := newWorld(t)
	w.addZones()
	w.patch(w.cluster(), `{"spec": {"mon": {"zones": [{"name": "a"}, {"name": "b"}, {"name": "c"}]}}}`)
	status := func(want, unwanted string) {
		w.editStatus(func(s *cephv1.ClusterStatus) {
			s.ObservedGeneration = w.cluster().Generation
			for i := range s.Conditions {
				s.Conditions[i].ObservedGeneration = s.ObservedGeneration
			}
		})
		w.statusMatchesButNot(want, unwanted)
	}
	status("Cause: single fault", "")

	w.patch(w.cluster(), `{"spec": {"mon": {"count": 2}}}`)
	status("Single fault", "Cause: single fault")
}

func TestNewMonsOnPVCsSpreadOverZones(t *testing.T) {
	w := newWorld(t)
	w.addZones()
	w.patchCluster(`{"spec": {"mon": {"volumeClaimTemplate": {"spec": {"storageClassName": "fast"}}}}}`)
	w.awaitMons("d", "e", "f")
	w.expectMonInEachZone()

	// Each zone has one mon, so only the zone of the mon that leaves is right for its successor.
	w.sim.AddNode("n6", corev1.LabelTopologyZone, "c")
	for id, zone := range w.monZones() {
		if zone == "c" {
			w.moveMon(id)
			w.awaitMons(slices.DeleteFunc([]string{"d", "e", "f", "g"}, func(other string) bool { return other == id })...)
		}
	}
	w.expectMonInEachZone()
}

// A mon that was created without a preferred zone must not restart to get one.
func TestZonesDoNotChangeExistingMons(t *testing.T) {
	w := newWorld(t)
	w.sim.AddNode("spare")
	w.patchCluster(`{"spec": {"mon": {"volumeClaimTemplate": {"spec": {"storageClassName": "fast"}}}}}`)
	w.awaitMons("d", "e", "f")

	before := w.monTemplates()
	w.addZones()
	if after := w.monTemplates(); !maps.Equal(after, before) {
		t.Errorf("the mons' templates are %v, want %v as before", after, before)
	}
}

// withoutNodes may not list nodes.
type withoutNodes struct{ client.Client }

func (c withoutNodes) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	if list.GetObjectKind().GroupVersionKind().Kind == "NodeList" {
		return errors.New("nodes is forbidden")
	}
	return c.Client.List(ctx, list, opts...)
}

func TestSingleFaultIsUnknownWithoutTheNodes(t *testing.T) {
	w := newWorld(t)
	w.addZones()
	w.plugin.Client = withoutNodes{w.plugin.Client}
	w.statusMatches(`(?s)nodes is forbidden.*Single fault +unknown without the nodes' zones; at best, degraded`)
}

func TestMDSsOnOneHostAreReported(t *testing.T) {
	w := newWorld(t)
	w.sim.Preferences = false
	w.create(`{apiVersion: ceph.rook.io/v1, kind: CephFilesystem, metadata: {name: files, namespace: rook-ceph},
  spec: {metadataPool: {replicated: {size: 3}}, dataPools: [{replicated: {size: 3}}], metadataServer: {activeCount: 1, activeStandby: true}}}`)
	w.settle()
	w.why("cluster", "warning|single fault: I/O stops: if host n1 fails, filesystem files keeps 0 of 2 MDSs * => "+
		"spread the pods by the label kubernetes.io/hostname, with spec.metadataServer.placement of the CephFilesystem; see *")
}

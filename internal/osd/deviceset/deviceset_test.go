package deviceset

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube/pvctemplate"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

const block = `spec: {volumeMode: Block, accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}`

func clusterWith(t *testing.T, sets string) *cephv1.CephCluster {
	t.Helper()
	cl := &cephv1.CephCluster{ObjectMeta: metav1.ObjectMeta{UID: "cluster"}}
	sets = strings.NewReplacer("$T", "volumeClaimTemplates", "$B", block).Replace(sets)
	if err := yaml.UnmarshalStrict([]byte("["+sets+"]"), &cl.Spec.Storage.StorageClassDeviceSets); err != nil {
		t.Fatal(err)
	}
	return cl
}

func TestInvalidSetDelaysNoOther(t *testing.T) {
	for sets, want := range map[string]string{
		`{name: a, $T: [{spec: {volumeMode: Filesystem}}]}`:   "volumeClaimTemplates[0].spec.volumeMode",
		`{name: a, $T: [{}]}`:                                 "volumeClaimTemplates[0].spec.volumeMode",
		`{name: a, $T: [{spec: {volumeMode: Block}}]}`:        "volumeClaimTemplates[0].spec.resources",
		`{name: a, $T: [{$B}]}, {name: a, $T: [{$B}]}`:        "name: several",
		`{name: A_, $T: [{$B}]}`:                              `name: "A_" cannot`,
		`{name: ` + strings.Repeat("a", 49) + `, $T: [{$B}]}`: `name: "` + strings.Repeat("a", 49) + `" is too long`,
		`{name: a}`:                   "volumeClaimTemplates: a template named data",
		`{name: a, $T: [{$B}, {$B}]}`: "volumeClaimTemplates[1].metadata.name",
		`{name: a, $T: [{metadata: {annotations: {crushPrimaryAffinity: "2"}}, $B}]}`:          "volumeClaimTemplates[0].metadata.annotations[crushPrimaryAffinity]",
		`{name: a, portable: true, $T: [{` + strings.Replace(block, "Once", "Many", 1) + `}]}`: "volumeClaimTemplates[0].spec.accessModes",
	} {
		cl := clusterWith(t, sets+`, {name: good.one, count: 1, $T: [{metadata: {labels: {ceph.rook.io/DeviceSet: mine, team: red}}, $B}]}`)
		cl.Spec.Storage.StorageClassDeviceSets[0].Count = 1
		r := Plan(cl, Observed{})
		if len(r.Broken) != 1 || !strings.HasPrefix(r.Broken[0], "spec.storage.storageClassDeviceSets[0]."+want) || len(r.Do[0].(kit.Each)) != 1 {
			t.Fatalf("%s: %v\n%s", sets, r.Broken, r.Plan)
		}
		pvc := r.Do[0].(kit.Each)[0].(kit.Create).Object
		if l := pvc.GetLabels(); l[names.DeviceSetLabel] != "good.one" || l[names.DeviceSetPVCIDLabel] != "good-one-data-0" || l["team"] != "red" || len(pvc.GetOwnerReferences()) > 0 {
			t.Errorf("%+v", pvc)
		}
	}
}

// inventory returns one running OSD of the set "a" for each letter, which names its zone.
func inventory(t *testing.T, cl *cephv1.CephCluster, zones string) Inventory {
	t.Helper()
	set, err := Resolve(&cl.Spec, "a")
	if err != nil {
		t.Fatal(err)
	}
	var pvcs []corev1.PersistentVolumeClaim
	var deps []appsv1.Deployment
	for i, zone := range zones {
		r := set.newRecord(i, "")
		r.ID, r.UUID, r.CountedBy, r.Volumes.Location = i, fmt.Sprint("uuid", i), cl.UID, fmt.Sprintf("root=default host=%d zone=%c", i, zone)
		pvcs = append(pvcs, *set.pvc(podspec.Cluster{}, r, device.RoleBlock, r.Volumes.Data))
		deps = append(deps, *spec.Deployment(podspec.Cluster{}, spec.OSD{Record: r.OSD}, podspec.User{}))
	}
	return NewInventory(pvcs, deps)
}

func TestSurplus(t *testing.T) {
	for want, change := range map[string]func([]Member){
		"531": func([]Member) {},
		"053": func(m []Member) { m[0].PVC.Annotations[names.RemoveFirstAnnotation] = "true" },
		"251": func(m []Member) { m[2].Deployment.Annotations[names.RemoveAnnotation] = spec.Remove.Confirmation(2) },
		"153": func(m []Member) { m[1].Deployment.Spec.Replicas = new(int32) },
		"431": func(m []Member) { m[4].Deployment = nil },
		"":    func(m []Member) { m[0].CountedBy = "an earlier CephCluster" },
	} {
		cl := clusterWith(t, `{name: a, count: 3, $T: [{$B}]}`)
		in, got := inventory(t, cl, "aabbcc"), ""
		change(in.Members)
		for _, m := range in.Surplus(cl, "a") {
			got += strconv.Itoa(m.ID)
		}
		if got != want {
			t.Errorf("the OSDs %q go, want %q", got, want)
		}
	}
}

// The live check before each step needs only the request and the spec.
func TestRaisedCountInvalidatesRequests(t *testing.T) {
	cl := clusterWith(t, `{name: a, count: 3, $T: [{$B}]}`)
	in := inventory(t, cl, "aabbcc")
	requests := in.Requests(cl)
	for count := 3; count <= 6; count++ {
		cl.Spec.Storage.StorageClassDeviceSets[0].Count = count
		staying := slices.DeleteFunc(slices.Clone(in.Members), func(m Member) bool {
			m.Deployment.Annotations[names.RemoveAnnotation] = requests[m.Deployment.Name]
			return spec.Remove.Requested(m.Deployment, m.ID, &cl.Spec)
		})
		if len(staying) != count {
			t.Errorf("%d OSDs stay with count %d", len(staying), count)
		}
	}
}

func TestNodesDoNotReportAttachedVolumes(t *testing.T) {
	in := inventory(t, clusterWith(t, `{name: a, $T: [{$B}]}`), "a")
	var reported []reports.Record
	for _, uuid := range []string{"uuid0", in.Members[0].newUUID(), "on a disk"} {
		reported = append(reported, reports.Record{OSD: wire.OSD{UUID: uuid}})
	}
	if got := in.Records("", reported); len(got) != 2 || got[0].UUID != "on a disk" || got[1].Volumes == nil {
		t.Errorf("%+v", got)
	}
}

func TestRemainingSparesOtherOSDs(t *testing.T) {
	in := inventory(t, clusterWith(t, `{name: a, $T: [{$B}]}`), "ab")
	osd := in.Members[0].OSD
	if osd.Volumes.DB = in.Members[1].PVC.Name; len(in.Remaining(osd)) != 1 {
		t.Error("another OSD's PVC counts as its database")
	}
	if osd.UUID = "another"; len(in.Remaining(osd)) != 0 {
		t.Error("the PVC counts as that of another uuid")
	}
}

func TestAdoptOSDsThatShareAnIndex(t *testing.T) {
	cl := clusterWith(t, `{name: a, count: 3, $T: [{$B}]}`)
	var pvcs []corev1.PersistentVolumeClaim
	var deps []appsv1.Deployment
	for _, m := range inventory(t, cl, "abc").Members {
		m.PVC.Annotations, m.PVC.Labels[names.DeviceSetIndexLabel] = nil, "0"
		pvcs, deps = append(pvcs, *m.PVC), append(deps, *m.Deployment)
	}
	actions := Plan(cl, Observed{Inventory: NewInventory(pvcs, deps[:2])}).Do[0].(kit.Each)
	for i, uuid := range []string{"uuid0", "uuid1", ""} {
		if r, ok := RecordOf(actions[i].(kit.Patch).To.(*claim)); !ok || r.UUID != uuid {
			t.Errorf("%s: %+v", actions[i], r)
		}
	}
}

func TestUncachedPVCsAreNotSurplus(t *testing.T) {
	cl := clusterWith(t, `{name: a, count: 1, $T: [{$B}]}`)
	in := inventory(t, cl, "ab")
	in.Members[0].PVC, in.Members[1].PVC = nil, nil
	if got := in.Requests(cl); len(got) > 0 {
		t.Error(got)
	}
}

func TestReleaseNeverCompletesADeletion(t *testing.T) {
	cl := clusterWith(t, `{name: a, count: 1, $T: [{$B}]}`)
	pvc := Plan(cl, Observed{Inventory: inventory(t, cl, "a")}).Do[0].(kit.Each)[0].(kit.Patch).To.(*claim)
	if len(pvc.Finalizers) != 1 || len(Release(pvc).To.GetFinalizers()) != 0 {
		t.Errorf("the finalizers %v become %v", pvc.Finalizers, Release(pvc).To.GetFinalizers())
	}
	if pvc.DeletionTimestamp = new(metav1.Now()); !heldByFinalizer(Release(pvc).To.(*claim)) {
		t.Error("a deleted PVC lost its finalizer")
	}
}

func TestTemplateMetadataNeedsNoMigration(t *testing.T) {
	pvc := &corev1.PersistentVolumeClaim{}
	template := pvc.DeepCopy()
	template.Labels = map[string]string{"chart": "2", "encrypted": "yes"}
	template.Annotations = map[string]string{"crushDeviceClass": "ssd"}
	if !pvctemplate.Follows(pvc, template) {
		t.Error("a label asks for a migration, want none")
	}
	if got := editableDifferences(pvc, template); !slices.Equal(got, []string{"label chart"}) {
		t.Errorf("differences = %q, want only the label chart", got)
	}
}

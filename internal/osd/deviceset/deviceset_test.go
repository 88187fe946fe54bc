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
	"github.com/castellan-storage/castellan/internal/kit/pvcguard"
	"github.com/castellan-storage/castellan/internal/kube/pvctemplate"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

const block = `spec: {volumeMode: Block, accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}`

// clusterWith returns a cluster with the device sets in a YAML list. $TEMPLATES stands for volumeClaimTemplates, and $BLOCK for
// the spec of a valid template.
func clusterWith(t *testing.T, sets string) *cephv1.CephCluster {
	t.Helper()
	cl := &cephv1.CephCluster{UID: "cluster"}
	sets = strings.NewReplacer("$TEMPLATES", "volumeClaimTemplates", "$BLOCK", block).Replace(sets)
	if err := yaml.UnmarshalStrict([]byte("["+sets+"]"), &cl.Spec.Storage.StorageClassDeviceSets); err != nil {
		t.Fatal(err)
	}
	return cl
}

// Each invalid set is followed by a valid one. The plan must name the invalid field, and still create the PVC of the valid set.
func TestInvalidSetDelaysNoOther(t *testing.T) {
	for sets, wantField := range map[string]string{
		`{name: a, $TEMPLATES: [{spec: {volumeMode: Filesystem}}]}`:            "volumeClaimTemplates[0].spec.volumeMode",
		`{name: a, $TEMPLATES: [{}]}`:                                          "volumeClaimTemplates[0].spec.volumeMode",
		`{name: a, $TEMPLATES: [{spec: {volumeMode: Block}}]}`:                 "volumeClaimTemplates[0].spec.resources",
		`{name: a, $TEMPLATES: [{$BLOCK}]}, {name: a, $TEMPLATES: [{$BLOCK}]}`: "name: several",
		`{name: A_, $TEMPLATES: [{$BLOCK}]}`:                                   `name: "A_" cannot`,
		`{name: ` + strings.Repeat("a", 49) + `, $TEMPLATES: [{$BLOCK}]}`:      `name: "` + strings.Repeat("a", 49) + `" is too long`,
		`{name: a}`: "volumeClaimTemplates: a template named data",
		`{name: a, $TEMPLATES: [{$BLOCK}, {$BLOCK}]}`:                                                  "volumeClaimTemplates[1].metadata.name",
		`{name: a, $TEMPLATES: [{metadata: {annotations: {crushPrimaryAffinity: "2"}}, $BLOCK}]}`:      "volumeClaimTemplates[0].metadata.annotations[crushPrimaryAffinity]",
		`{name: a, portable: true, $TEMPLATES: [{` + strings.Replace(block, "Once", "Many", 1) + `}]}`: "volumeClaimTemplates[0].spec.accessModes",
	} {
		cl := clusterWith(t, sets+`, {name: good.one, count: 1, $TEMPLATES: [{metadata: {labels: {ceph.rook.io/DeviceSet: mine, team: red}}, $BLOCK}]}`)
		cl.Spec.Storage.StorageClassDeviceSets[0].Count = 1
		result := Plan(cl, Observed{})
		if len(result.Broken) != 1 || !strings.HasPrefix(result.Broken[0].Message, "spec.storage.storageClassDeviceSets[0]."+wantField) || len(result.Do[0].(kit.Each)) != 1 {
			t.Fatalf("%s: Broken = %v, want only %s, and one action in the plan:\n%s", sets, result.Broken, wantField, result.Plan)
		}

		// The operator's labels override those of the template, whose other labels are kept.
		pvc := result.Do[0].(kit.Each)[0].(kit.Create).Object
		if labels := pvc.GetLabels(); labels[names.DeviceSetLabel] != "good.one" || labels[names.DeviceSetPVCIDLabel] != "good-one-data-0" || labels["team"] != "red" || len(pvc.GetOwnerReferences()) > 0 {
			t.Errorf("PVC = %+v, want the labels of set good.one, the label team, and no owner", pvc)
		}
	}
}

// inventory returns one running OSD of the set "a" for each letter of zones. The letter is its zone, and its position is its ID.
func inventory(t *testing.T, cl *cephv1.CephCluster, zones string) Inventory {
	t.Helper()
	set, err := Resolve(&cl.Spec, "a")
	if err != nil {
		t.Fatal(err)
	}
	var pvcs []corev1.PersistentVolumeClaim
	var deployments []appsv1.Deployment
	for i, zone := range zones {
		record := set.newRecord(i, "")
		record.ID = i
		record.UUID = fmt.Sprint("uuid", i)
		record.CountedBy = cl.UID
		record.Volumes.Location = fmt.Sprintf("root=default host=%d zone=%c", i, zone)
		pvcs = append(pvcs, *set.pvc(podspec.Cluster{}, record, device.RoleBlock, record.Volumes.Data))
		deployments = append(deployments, *spec.Deployment(podspec.Cluster{}, spec.OSD{Record: record.OSD}, podspec.User{}))
	}
	return NewInventory(pvcs, deployments)
}

// A set shrinks from six OSDs to three. OSDs 0 and 1 are in zone a, 2 and 3 in b, and 4 and 5 in c. Each key lists the IDs in
// the order of their removal, after the change that its function makes.
func TestSurplus(t *testing.T) {
	for want, change := range map[string]func([]Member){
		"531": func([]Member) {},
		"053": func(m []Member) { m[0].PVC.Annotations[names.RemoveFirstAnnotation] = "true" },
		"251": func(m []Member) { m[2].Deployment.Annotations[names.RemoveAnnotation] = spec.Remove.Confirmation(2) },
		"153": func(m []Member) { m[1].Deployment.Spec.Replicas = new(int32) },
		"431": func(m []Member) { m[4].Deployment = nil },
		"":    func(m []Member) { m[0].CountedBy = "an earlier CephCluster" },
	} {
		cl := clusterWith(t, `{name: a, count: 3, $TEMPLATES: [{$BLOCK}]}`)
		in := inventory(t, cl, "aabbcc")
		change(in.Members)

		got := ""
		for _, m := range in.Surplus(cl, "a") {
			got += strconv.Itoa(m.ID)
		}
		if got != want {
			t.Errorf("the OSDs %q go, want %q", got, want)
		}
	}
}

// Three of six OSDs have a removal request. If the count is raised again, just enough requests must become invalid. That has to
// follow from the request and the spec alone, because the live check before each step reads nothing else.
func TestRaisedCountInvalidatesRequests(t *testing.T) {
	cl := clusterWith(t, `{name: a, count: 3, $TEMPLATES: [{$BLOCK}]}`)
	in := inventory(t, cl, "aabbcc")
	requests := in.Requests(cl)
	for count := 3; count <= 6; count++ {
		cl.Spec.Storage.StorageClassDeviceSets[0].Count = count
		staying := slices.DeleteFunc(slices.Clone(in.Members), func(m Member) bool {
			m.Deployment.Annotations[names.RemoveAnnotation] = requests[m.Deployment.Name]
			return spec.Remove.Requested(m.Deployment, m.ID, &cl.Spec)
		})
		if len(staying) != count {
			t.Errorf("%d OSDs stay, want the count, %d", len(staying), count)
		}
	}
}

// A node reports a member's OSD, the OSD that a Job would create on the member's PVC, and an OSD on a disk of its own.
func TestNodesDoNotReportAttachedVolumes(t *testing.T) {
	in := inventory(t, clusterWith(t, `{name: a, $TEMPLATES: [{$BLOCK}]}`), "a")
	var reported []reports.Record
	for _, uuid := range []string{"uuid0", in.Members[0].newUUID(), "on a disk"} {
		reported = append(reported, reports.Record{UUID: uuid})
	}
	if got := in.Records("", reported); len(got) != 2 || got[0].UUID != "on a disk" || got[1].Volumes == nil {
		t.Errorf("Records = %+v, want the OSD on the disk, and then the record from the PVC", got)
	}
}

func TestRemainingSparesOtherOSDs(t *testing.T) {
	in := inventory(t, clusterWith(t, `{name: a, $TEMPLATES: [{$BLOCK}]}`), "ab")
	osd := in.Members[0].OSD

	osd.Volumes.DB = in.Members[1].PVC.Name
	if len(in.Remaining(osd)) != 1 {
		t.Error("another OSD's PVC counts as its database")
	}

	osd.UUID = "another"
	if len(in.Remaining(osd)) != 0 {
		t.Error("the PVC counts as that of another uuid")
	}
}

// Three PVCs of a former operator have the same index, and the first two have a Deployment. Those two must be recorded with
// their own OSDs, and the third as unprepared.
func TestAdoptOSDsThatShareAnIndex(t *testing.T) {
	cl := clusterWith(t, `{name: a, count: 3, $TEMPLATES: [{$BLOCK}]}`)
	var pvcs []corev1.PersistentVolumeClaim
	var deps []appsv1.Deployment
	for _, m := range inventory(t, cl, "abc").Members {
		m.PVC.Annotations = nil
		m.PVC.Labels[names.DeviceSetIndexLabel] = "0"
		pvcs = append(pvcs, *m.PVC)
		deps = append(deps, *m.Deployment)
	}

	actions := Plan(cl, Observed{Inventory: NewInventory(pvcs, deps[:2])}).Do[0].(kit.Each)
	for i, uuid := range []string{"uuid0", "uuid1", ""} {
		if r, ok := RecordOf(actions[i].(kit.Patch).To.(*claim)); !ok || r.UUID != uuid {
			t.Errorf("%s: record = %+v, want the UUID %q", actions[i], r, uuid)
		}
	}
}

// Before their adoption, the cache has the Deployments of a set but not its PVCs. No OSD may be removed for the count then.
func TestUncachedPVCsAreNotSurplus(t *testing.T) {
	cl := clusterWith(t, `{name: a, count: 1, $TEMPLATES: [{$BLOCK}]}`)
	in := inventory(t, cl, "ab")
	in.Members[0].PVC = nil
	in.Members[1].PVC = nil
	if got := in.Requests(cl); len(got) > 0 {
		t.Errorf("Requests = %v, want none", got)
	}
}

// Release removes the finalizer, except from a PVC that has been deleted, which would then vanish with its data.
func TestReleaseNeverCompletesADeletion(t *testing.T) {
	cl := clusterWith(t, `{name: a, count: 1, $TEMPLATES: [{$BLOCK}]}`)
	// The first action of the plan adds the finalizer.
	pvc := Plan(cl, Observed{Inventory: inventory(t, cl, "a")}).Do[0].(kit.Each)[0].(kit.Patch).To.(*claim)
	if len(pvc.Finalizers) != 1 || len(Release(pvc).To.GetFinalizers()) != 0 {
		t.Errorf("the finalizers %v become %v, want one and then none", pvc.Finalizers, Release(pvc).To.GetFinalizers())
	}

	pvc.DeletionTimestamp = new(metav1.Now())
	if !pvcguard.Held(Release(pvc).To.(*claim)) {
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

package attach

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/csi/provisioned"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/names"
)

// uuidStem starts a UUID that one more digit ends.
const uuidStem = "b0285c97-a0ce-11eb-8c66-0242ac11000"

// keyOf parses "namespace/name". Either part may be empty.
func keyOf(text string) types.NamespacedName {
	namespace, name, _ := strings.Cut(text, "/")
	return types.NamespacedName{Namespace: namespace, Name: name}
}

// foundImage returns image number n, a single digit. Its record names the PersistentVolume "pv"+n and the PVC owner.
func foundImage(n, owner string) provisioned.Volume {
	return provisioned.Volume{
		Pool: "pool", Request: "pv" + n, Namespace: keyOf(owner).Namespace, PVC: keyOf(owner).Name,
		Name: "csi-vol-" + uuidStem + n, PlaceID: 2, Size: 1 << 30, Content: images.XFS,
	}
}

func pendingPVC(key string) corev1.PersistentVolumeClaim {
	return corev1.PersistentVolumeClaim{
		Namespace: keyOf(key).Namespace, Name: keyOf(key).Name, UID: types.UID("uid-" + keyOf(key).Name),
		Spec: corev1.PersistentVolumeClaimSpec{StorageClassName: new("block"), AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOncePod}},
	}
}

// oneVolume returns the inputs that all tests start from: image 1, its pending PVC shop/db, and their StorageClass.
func oneVolume() Volumes {
	class := &storagev1.StorageClass{Name: "block", Provisioner: "x.rbd.csi.ceph.com", Parameters: map[string]string{
		"clusterID": "c", "pool": "pool", csiPrefix + "fstype": "ext4",
		csiPrefix + "node-stage-secret-name": "key-${pvc.name}", csiPrefix + "node-stage-secret-namespace": "${pvc.namespace}",
	}}
	return Volumes{
		Found: []provisioned.Volume{foundImage("1", "shop/db")}, PVCs: []corev1.PersistentVolumeClaim{pendingPVC("shop/db")},
		Classes: []Class{{class, provisioned.Place{Pool: "pool"}}}, OtherClasses: sets.New("local"),
	}
}

// outline returns the error, or else a plan in one line: each row as "ACTION CLAIM STORED", then the objects to create and the
// pins. An image in the default pool appears as its number.
func outline(plan Plan, err error) string {
	if err != nil {
		return err.Error()
	}
	var parts []string
	for _, row := range plan.Rows {
		parts = append(parts, strings.TrimSpace(fmt.Sprint(row.Action, " ", row.Claim, " ", strings.TrimPrefix(row.Stored, "pool/csi-vol-"+uuidStem))))
	}
	for _, o := range plan.Create {
		parts = append(parts, "create "+o.GetName())
	}
	if len(plan.Pins) > 0 {
		parts = append(parts, fmt.Sprint("pin ", plan.Pins))
	}
	return strings.Join(parts, "; ")
}

// existingPV adds a PersistentVolume for image number n that an earlier run has reserved for a claim.
func existingPV(v *Volumes, name, n, claim string) *corev1.PersistentVolume {
	v.PVs = append(v.PVs, *newPV(name, foundImage(n, ""), v.Classes[0], keyOf(claim), nil))
	return &v.PVs[len(v.PVs)-1]
}

// choose is --attach for image number n.
func choose(v *Volumes, n, claim string) {
	v.Attach = map[string]types.NamespacedName{"csi-vol-" + uuidStem + n: keyOf(claim)}
}

// addImage adds image number n with a recorded claim.
func addImage(v *Volumes, n, claim string) { v.Found = append(v.Found, foundImage(n, claim)) }

// Each case changes oneVolume, and expects the outline of the plan.
func TestPlanVolumes(t *testing.T) {
	// shareSubvolume turns image 1 into a subvolume, and binds a static PersistentVolume for it to the PVC db in a namespace.
	shareSubvolume := func(v *Volumes, namespace string) {
		v.Found[0].Place = provisioned.Place{Filesystem: "fs", Group: "csi"}
		v.Classes[0].Place = v.Found[0].Place
		pv := existingPV(v, "static", "1", "shop/db")
		pv.Labels = nil
		pv.Spec.CSI.VolumeAttributes["staticVolume"] = "true"
		pv.Spec.ClaimRef = &corev1.ObjectReference{Namespace: namespace, Name: "db", UID: "bound"}
	}
	addFileClass := func(v *Volumes) {
		class := &storagev1.StorageClass{Name: "files", Provisioner: "x.cephfs.csi.ceph.com"}
		v.Classes = append(v.Classes, Class{class, provisioned.Place{Filesystem: "fs", Group: "csi"}})
	}
	const attached = "create pv1; pin map[shop/db:pv1]"
	const held = "undecided shop/db 1; hold shop/db"

	for _, tc := range []struct {
		name   string
		change func(*Volumes)
		want   string
	}{
		{name: "a pending PVC", change: func(*Volumes) {}, want: "attach shop/db 1; " + attached},

		// The record does not lead to a PVC.
		{name: "no PVC yet", change: func(v *Volumes) { v.PVCs = nil }, want: "undecided shop/db 1"},
		{name: "a renamed PVC", change: func(v *Volumes) { v.Found[0].PVC = "old" }, want: "undecided shop/old 1; hold shop/db"},
		{name: "a moved PVC", change: func(v *Volumes) { v.PVCs[0].Namespace = "other" }, want: "undecided shop/db 1; hold other/db"},
		{name: "an unrelated PVC", change: func(v *Volumes) { v.PVCs[0] = pendingPVC("web/logs") }, want: "undecided shop/db 1; new, empty web/logs"},
		{name: "only the namespace is recorded", change: func(v *Volumes) { v.Found[0].PVC = "" }, want: "undecided shop/? 1; hold shop/db"},
		{name: "nothing is recorded", change: func(v *Volumes) { v.Found[0] = foundImage("1", "") }, want: "undecided ?/? 1; hold shop/db"},
		{name: "invalid names", change: func(v *Volumes) { v.Found[0] = foundImage("1", "\x1b[2J/..") }, want: "undecided ?/? 1; hold shop/db"},
		{name: "a populator's PVC", change: func(v *Volumes) { v.Found[0] = foundImage("1", primePVC); v.AsRecorded = true }, want: "undecided shop/? 1; hold shop/db"},

		// The PVC does not look like the volume's.
		{name: "mounting would format it", change: func(v *Volumes) { v.Found[0].Content = images.Raw }, want: held},
		{name: "the PVC asks for more", want: held, change: func(v *Volumes) {
			v.PVCs[0].Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("2Gi")}
		}},
		{name: "the PVC has moved to CephFS", change: func(v *Volumes) { addFileClass(v); v.PVCs[0].Spec.StorageClassName = new("files") }, want: held},
		{name: "a tenant's invalid class", want: held, change: func(v *Volumes) {
			v.PVCs[0].Annotations = map[string]string{corev1.BetaStorageClassAnnotation: "a b"}
		}},
		{name: "the PVC names another volume", change: func(v *Volumes) { v.PVCs[0].Spec.VolumeName = "static" }, want: "undecided shop/db 1"},
		{name: "a PVC of another driver", change: func(v *Volumes) { v.PVCs[0].Spec.StorageClassName = new("local") }, want: "undecided shop/db 1"},
		{name: "a PVC with an empty volume", want: "undecided shop/db 1", change: func(v *Volumes) {
			existingPV(v, "empty", "9", "shop/db")
			v.PVCs[0].Spec.VolumeName = "empty"
		}},
		{name: "no class leads to its pool", change: func(v *Volumes) { v.Classes[0].Place.Pool = "other" }, want: held},
		{name: "no class decrypts it", change: func(v *Volumes) { v.Found[0].KMS = "vault" }, want: held},

		// Another volume could be the PVC's.
		{name: "two volumes", change: func(v *Volumes) { addImage(v, "2", "shop/db") }, want: "undecided shop/db 1; undecided shop/db 2; hold shop/db"},
		{name: "a volume without a namespace", change: func(v *Volumes) { addImage(v, "2", "") }, want: "undecided ?/? 2; " + held},
		{name: "one of another namespace", change: func(v *Volumes) { addImage(v, "2", "web/") }, want: "attach shop/db 1; undecided web/? 2; " + attached},
		{
			name: "one that has its own PVC", change: func(v *Volumes) { addImage(v, "2", "shop/logs"); v.PVCs = append(v.PVCs, pendingPVC("shop/logs")) },
			want: "attach shop/db 1; attach shop/logs 2; create pv1; create pv2; pin map[shop/db:pv1 shop/logs:pv2]",
		},
		{name: "one of another kind", want: "undecided shop/? fs:csi/csi-vol-" + uuidStem + "2; attach shop/db 1; " + attached, change: func(v *Volumes) {
			addFileClass(v)
			addImage(v, "2", "shop/")
			v.Found[1].Place = v.Classes[1].Place
		}},

		// The user decides.
		{name: "as recorded", change: func(v *Volumes) { v.PVCs = nil; v.AsRecorded = true }, want: "reserve shop/db 1; create pv1"},
		{
			name: "as recorded, beside a volume without a name", change: func(v *Volumes) { addImage(v, "2", "shop/"); v.AsRecorded = true },
			want: "undecided shop/? 2; attach shop/db 1; " + attached,
		},
		{
			name: "as recorded, but two volumes", change: func(v *Volumes) { addImage(v, "2", "shop/db"); v.AsRecorded = true },
			want: "undecided shop/db 1; undecided shop/db 2; hold shop/db",
		},
		{
			name: "one of two is chosen", change: func(v *Volumes) { addImage(v, "2", "shop/db"); choose(v, "2", "shop/db") },
			want: "attach shop/db 2; undecided shop/db 1; create pv2; pin map[shop/db:pv2]",
		},
		{
			name: "chosen for a PVC that names a volume", change: func(v *Volumes) { v.PVCs[0].Spec.VolumeName = "named"; choose(v, "1", "shop/db") },
			want: "attach shop/db 1; create named; pin map[shop/db:named]",
		},
		{
			name: "chosen although mounting would format it", change: func(v *Volumes) { v.Found[0].Content = images.Raw; choose(v, "1", "shop/db") },
			want: "PVC shop/db cannot get csi-vol-" + uuidStem + "1: the image has data but no known filesystem, and mounting could format it",
		},
		{name: "skipped", change: func(v *Volumes) { v.Skip = []string{v.Found[0].String()} }, want: "new, empty shop/db"},
		{name: "its pool is skipped", change: func(v *Volumes) { v.Skip = []string{"pool"} }, want: "new, empty shop/db"},

		// An earlier run or the driver has been at work.
		{name: "the restore has ended", change: func(v *Volumes) { v.Provisioning = true }, want: "undecided shop/db 1"},
		{name: "being provisioned", change: func(v *Volumes) { v.Found[0].Request = "pvc-uid-db"; v.Provisioning = true }, want: ""},
		{name: "a reserved volume", change: func(v *Volumes) { existingPV(v, "pv1", "1", "shop/db") }, want: "attach shop/db 1; pin map[shop/db:pv1]"},
		{name: "a bound volume", want: "", change: func(v *Volumes) {
			existingPV(v, "pv1", "1", "shop/db").Spec.ClaimRef.UID = "uid-db"
			v.PVCs[0].Spec.VolumeName = "pv1"
		}},
		{
			name: "no second PersistentVolume", change: func(v *Volumes) { existingPV(v, "pv1", "1", "shop/db"); choose(v, "1", "shop/other") },
			want: "csi-vol-" + uuidStem + "1 has the PersistentVolume pv1: once no PVC is bound to that, give it to another with `volume undelete`",
		},
		{
			name: "a name that is taken", change: func(v *Volumes) { existingPV(v, "pv1", "9", "web/logs") },
			want: "attach shop/db 1; create pvc-" + uuidStem + "1; pin map[shop/db:pvc-" + uuidStem + "1]",
		},
		{name: "a static volume shares the subvolume", change: func(v *Volumes) { shareSubvolume(v, "other") }, want: "attach shop/db fs:csi/csi-vol-" + uuidStem + "1; " + attached},
		{name: "the PVC has become static", change: func(v *Volumes) { shareSubvolume(v, "shop"); v.PVCs[0].Spec.VolumeName = "static" }, want: ""},
	} {
		v := oneVolume()
		tc.change(&v)
		if got := outline(v.Plan()); got != tc.want {
			t.Errorf("%s:\n got %s\nwant %s", tc.name, got, tc.want)
		}
	}
}

// Volume 2 may be the current one of shop/db, so volume 1 must wait for the user whatever happens to volume 2.
func TestOneDecisionSettlesNoOtherVolume(t *testing.T) {
	undeleteAs := func(claim string) func(*Volumes) {
		return func(v *Volumes) {
			existingPV(v, "pv2", "2", claim).Spec.ClaimRef.UID = "bound"
			pvc := pendingPVC(claim)
			pvc.Spec.VolumeName = "pv2"
			pvc.Annotations = map[string]string{names.UndeletedFromAnnotation: claim}
			v.PVCs = append(v.PVCs, pvc)
		}
	}

	for _, record := range []string{"shop/db", "shop/db-new", "shop/", primePVC, ""} {
		for decision, decide := range map[string]func(*Volumes){
			"attached to look inside":    func(v *Volumes) { choose(v, "2", "shop/peek") },
			"reserved by an earlier run": func(v *Volumes) { existingPV(v, "pv2", "2", "shop/peek") },
			"skipped":                    func(v *Volumes) { v.Skip = []string{v.Found[1].Name} },
			"undeleted":                  undeleteAs("shop/peek"),
			"undeleted under its record": undeleteAs("shop/db-new"),
		} {
			v := oneVolume()
			addImage(&v, "2", record)
			decide(&v)

			plan, err := v.Plan()
			if got := outline(plan, err); !strings.Contains(got, "undecided shop/db 1") || !slices.Contains(plan.Claims(Hold), "shop/db") {
				t.Errorf("volume 2 of %q is %s: got %s, want volume 1 to be undecided and its PVC held", record, decision, got)
			}
		}
	}
}

// Two volumes have the same recorded PVC. The table lists the older first, with its size and times, and without control
// characters.
func TestTableShowsWhatTellsVolumesApart(t *testing.T) {
	v := oneVolume()
	addImage(&v, "2", "shop/db")
	for i, day := range []int{20, 3} {
		v.Found[i].Used = uint64(day) << 20
		v.Found[i].Created = time.Date(2026, 1, day, 8, 0, 0, 0, time.UTC)
		v.Found[i].Written = v.Found[i].Created.Add(time.Hour)
	}
	v.Found[1].Name = "\x1b[2J\n" + uuidStem + "2" // as a node could name it

	plan, err := v.Plan()
	var got []string
	for _, line := range plan.Table() {
		got = append(got, strings.Join(strings.Fields(strings.ReplaceAll(line, uuidStem, "")), " "))
	}
	want := []string{
		"ACTION CLAIM USED CREATED WRITTEN",
		"undecided shop/db 3 MiB 2026-01-03 08:00 2026-01-03 09:00",
		"stored as pool/" + strings.Join(strings.Fields(cli.OneLine("\x1b[2J\n2")), " "),
		"1 GiB, 2 volumes have had this PVC",
		"undecided shop/db 20 MiB 2026-01-20 08:00 2026-01-20 09:00",
		"stored as pool/csi-vol-1",
		"1 GiB, 2 volumes have had this PVC",
		"hold shop/db - - -",
		"a PVC of 0",
	}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
}

// The new PersistentVolume is as the provisioner would write it. Its fsType is the one found in the image, not that of the class.
func TestRestoredVolume(t *testing.T) {
	plan, err := oneVolume().Plan()
	if err != nil {
		t.Fatal(err)
	}
	want := &corev1.PersistentVolume{}
	if err := yaml.UnmarshalStrict([]byte(`
metadata: {name: pv1, labels: {castellan.ceph.io/restored: "true"}, annotations: {pv.kubernetes.io/provisioned-by: x.rbd.csi.ceph.com}}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOncePod]
  volumeMode: Filesystem
  storageClassName: block
  persistentVolumeReclaimPolicy: Retain
  claimRef: {apiVersion: v1, kind: PersistentVolumeClaim, namespace: shop, name: db}
  csi:
    driver: x.rbd.csi.ceph.com
    fsType: xfs
    volumeHandle: 0001-0001-c-0000000000000002-`+uuidStem+`1
    volumeAttributes: {clusterID: c, pool: pool, journalPool: pool, imageName: csi-vol-`+uuidStem+`1}
    nodeStageSecretRef: {namespace: shop, name: key-db}
`), want); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, plan.Create[0]); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// Kubernetes would not bind a volume of another class, and the driver could not mount one without its Secret.
func TestRestoredVolumeWithDeprecatedNames(t *testing.T) {
	v := oneVolume()
	old := v.Classes[0].DeepCopy()
	old.Name = "old"
	old.Parameters = map[string]string{"clusterID": "c", "pool": "pool", "csiNodeStageSecretName": "key", "csiNodeStageSecretNamespace": "ceph"}
	v.Classes = append(v.Classes, Class{old, v.Classes[0].Place})
	v.PVCs[0].Spec.StorageClassName = nil
	v.PVCs[0].Annotations = map[string]string{corev1.BetaStorageClassAnnotation: "old"}

	plan, err := v.Plan()
	if err != nil {
		t.Fatal(err)
	}
	got := plan.Create[0].(*corev1.PersistentVolume).Spec
	if got.StorageClassName != "old" || !cmp.Equal(got.CSI.NodeStageSecretRef, &corev1.SecretReference{Namespace: "ceph", Name: "key"}) {
		t.Errorf("the volume has the class %q and the Secret %v, want old and ceph/key", got.StorageClassName, got.CSI.NodeStageSecretRef)
	}
}

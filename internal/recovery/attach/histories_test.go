package attach

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

// primePVC is the PVC for which VolSync's populator has a volume created. It then binds that volume to the user's PVC.
const primePVC = "shop/vs-prime-0c1f6f0e-41b7-4f0c-8f5e-3d2a9c7b6e11"

func fillFromVolSync(v *Volumes) {
	v.PVCs[0].Spec.DataSourceRef = &corev1.TypedObjectReference{APIGroup: new("volsync.backube"), Kind: "ReplicationDestination", Name: "db-dst"}
}

// Volume 1 belonged to an earlier PVC shop/db, and was retained. The application has last used volume 2, whose record names
// another PVC in most cases. Volume 1 must not be attached, although its record fits best.
func TestDiscardedVolumeIsNotAttached(t *testing.T) {
	for name, tc := range map[string]struct {
		recordOfCurrent string
		populated       bool
	}{
		"control with the same record":                       {recordOfCurrent: "shop/db"},
		"the PVC was deleted and filled from a backup":       {recordOfCurrent: primePVC, populated: true},
		"a volume from Rook was undeleted over an empty one": {recordOfCurrent: "shop/"},
		"a copy in another PVC was bound under the old name": {recordOfCurrent: "shop/db-new"},
	} {
		t.Run(name, func(t *testing.T) {
			v := oneVolume()
			v.Found = append(v.Found, foundImage("2", tc.recordOfCurrent))
			if tc.populated {
				fillFromVolSync(&v)
			}

			plan, err := v.Plan()
			discarded := func(row Row) bool { return row.Action == Attach && row.Stored == v.Found[0].String() }
			if err != nil || slices.ContainsFunc(plan.Rows, discarded) {
				t.Errorf("the application gets the discarded volume 1: %s", outline(plan, err))
			}
		})
	}
}

// The volume's record does not name its PVC. The user confirms the first plan, and then uses --attach as the guide says. The first
// plan must have left nothing behind that makes the second fail.
func TestPopulatedVolumeCanBeAttached(t *testing.T) {
	for name, record := range map[string]string{"control without a name": "shop/", "filled by VolSync": primePVC} {
		t.Run(name, func(t *testing.T) {
			v := oneVolume()
			v.Found[0] = foundImage("1", record)
			fillFromVolSync(&v)

			// The first plan is applied.
			first, err := v.Plan()
			if err != nil {
				t.Fatal(err)
			}
			for _, o := range first.Create {
				v.PVs = append(v.PVs, *o.(*corev1.PersistentVolume))
			}
			v.PVCs[0].Spec.VolumeName = first.Pins[keyOf("shop/db")]

			v.Attach = map[string]types.NamespacedName{v.Found[0].Name: keyOf("shop/db")}
			if _, err := v.Plan(); err != nil {
				t.Errorf("after the plan %q: %v", outline(first, nil), err)
			}
		})
	}
}

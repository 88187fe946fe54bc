package repair

import (
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/csi/provisioned"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/recovery/monrepair"
	"github.com/castellan-storage/castellan/internal/recovery/restore/plan"
)

// endsUnfinished runs the restore, and expects it to leave the claims held. It returns the output and the notes.
func (lost *lostCluster) endsUnfinished() string {
	lost.t.Helper()
	var out strings.Builder
	lost.plugin.Err = &out
	done := lost.succeeds(lost.restore)
	lost.contains(done.Err(), "the restore is unfinished")
	lost.contains(done.Message, "!is restored")
	if !lost.claimsAreHeld() {
		lost.t.Errorf("the drivers may now create empty volumes:\n%s", &out)
	}
	return out.String() + fmt.Sprint(done.Notes)
}

// attach sets --attach for the volume with an index in volumes.
func (lost *lostCluster) attach(volume int, claim string) {
	lost.options.Attach = map[string]types.NamespacedName{lost.volumes[volume].Name: {Namespace: ns, Name: claim}}
}

// addPredecessor adds volumes[1], the retained volume of an earlier PVC that was also named data.
func (lost *lostCluster) addPredecessor() {
	older := lost.volumes[0]
	older.Name = "csi-vol-" + snapUUID
	older.Request = "older"
	lost.volumes = append(lost.volumes, older)
}

// The claims stay held, also after `restore cancel`, until the user attaches the volume by its right name.
func TestVolumeWithoutARecordedOwner(t *testing.T) {
	lost := withoutBackup(t)
	lost.volumes[0].PVC = ""
	lost.contains(lost.endsUnfinished(), "undecided", "hold", "restore --attach STORED_AS=NAMESPACE/CLAIM")
	lost.contains(lost.succeeds(lost.abort), "All claims stay pending")
	lost.checkNothingEmpty()

	lost.options.Attach = map[string]types.NamespacedName{"typo": {Namespace: ns, Name: "data"}}
	lost.refuses("Ceph has no volume or bucket typo", lost.restore)

	before := len(lost.changes)
	lost.attach(0, "data")
	lost.must(lost.succeeds(lost.restore).Err())
	if len(lost.changes) > before {
		t.Errorf("want no change in Ceph, got %v", lost.changes[before:])
	}
	lost.checkRestored()
}

func TestRestoreFromDisksWaitsForTheStorageClass(t *testing.T) {
	lost := withoutBackup(t)
	class := &storagev1.StorageClass{}
	lost.must(lost.Get(t.Context(), client.ObjectKey{Name: "block"}, class))
	lost.must(lost.Delete(t.Context(), class))
	lost.contains(lost.endsUnfinished(), "no StorageClass fits")

	lost.add(&storagev1.StorageClass{Name: class.Name, Provisioner: class.Provisioner, Parameters: class.Parameters})
	lost.succeeds(lost.restore)
	lost.checkRestored()
}

// Two volumes have had the PVC data. One run skips the older, and the next attaches the other without repeating --skip.
func TestSkippedVolumeStaysSkipped(t *testing.T) {
	lost := withoutBackup(t)
	lost.addPredecessor()
	lost.options.Skip = []string{lost.volumes[1].String()}
	lost.endsUnfinished()

	lost.options.Skip = nil
	lost.attach(0, "data")
	lost.succeeds(lost.restore)
	lost.checkRestored()
}

// The drivers must run before the user can look inside a volume, and --decide-later starts them. It is refused while a pending PVC
// may belong to an undecided volume, and needs a confirmation even after that PVC is deleted.
func TestDecidingLaterGivesNoPendingPVCAnEmptyVolume(t *testing.T) {
	lost := withoutBackup(t)
	lost.addPredecessor()
	lost.attach(0, "peek")
	lost.endsUnfinished()

	lost.options.Attach = nil
	lost.options.DecideLater = true
	lost.refuses("these claims would get EMPTY storage: rook-ceph/data", lost.restore)

	lost.must(lost.Client.Delete(t.Context(), lost.get[corev1.PersistentVolumeClaim]("data")))
	lost.options.Confirm = ""
	lost.refuses("gets EMPTY storage: confirm it", lost.restore)

	lost.options.Confirm = monrepair.ConfirmRestore
	lost.must(lost.succeeds(lost.restore).Err())
	if lost.claimsAreHeld() || lost.exists(&corev1.PersistentVolume{Name: "older"}) {
		t.Error("want the drivers to start, and the other volume to stay undecided")
	}
}

// A GitOps tool may hold back a store with its StorageClass and claims.
func TestBucketsOfALateStoreHoldTheClaims(t *testing.T) {
	lost := withoutBackup(t)
	lost.answers["osd pool ls"] = `[{"pool_id":4,"pool_name":".rgw.root"}]`
	lost.answers["zone list"] = `{"zones":["default","store"]}`
	lost.answers["--rgw-zone=store"] = `[{"bucket":"b","owner":"ceph-user-AbCdEfGh"}]`
	lost.stopAt("volumes")

	lost.plugin.Timeout = 50 * time.Millisecond
	_, err := lost.restore(lost.world)
	lost.contains(err, "apply the CephObjectStore of the zone store")

	lost.plugin.Timeout = time.Minute
	lost.add(&cephv1.CephObjectStore{ObjectMeta: named("store")})
	lost.contains(lost.endsUnfinished(), "store/b")

	lost.options.Skip = []string{"store/b"}
	lost.succeeds(lost.restore)
	lost.checkRestored()
}

func TestVolumeThatIsNewerThanTheBackupHoldsTheClaims(t *testing.T) {
	lost := withoutKubernetes(t)
	lost.save(`{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: block},
		provisioner: rook-ceph.rbd.csi.ceph.com, parameters: {clusterID: rook-ceph, pool: pool}}`)
	lost.volumes = []provisioned.Volume{{
		Pool: "pool", Request: "new", Namespace: "shop", Name: "csi-vol-" + snapUUID, PVC: "db",
	}}
	lost.contains(lost.endsUnfinished(), "shop/db")

	lost.options.AsRecorded = true
	lost.must(lost.succeeds(lost.restore).Err())
	if lost.claimsAreHeld() || !lost.exists(&corev1.PersistentVolume{Name: "new"}) {
		t.Error("want the volume to be reserved, and the drivers to start")
	}
}

func TestRestoreStopsWhileTheCephClusterIsBeingDeleted(t *testing.T) {
	for _, step := range []string{"commit", "volumes"} {
		lost := withoutBackup(t)
		lost.stopAt(step)
		lost.patch(lost.cluster(), `{"metadata":{"finalizers":["blocked"]}}`)
		lost.must(lost.Client.Delete(t.Context(), lost.cluster()))
		lost.refuses("the CephCluster is being deleted", lost.restore)
		lost.checkNothingEmpty()
	}
}

// The CephCluster is deleted when the restore prints the title of step 4, or the header of the table of volumes.
func TestRestoreNoticesADeletionBetweenItsSteps(t *testing.T) {
	for _, line := range []string{"[4/", "ACTION"} {
		lost := withoutBackup(t)
		lost.patch(lost.cluster(), `{"metadata":{"finalizers":["blocked"]}}`)
		lost.plugin.Err = onLine{line, func() { lost.must(lost.Client.Delete(t.Context(), lost.cluster())) }}

		_, err := lost.restore(lost.world)
		lost.contains(err, "the CephCluster is being deleted")
		if !lost.claimsAreHeld() {
			t.Errorf("at %s: the claims are no longer held", line)
		}
	}
}

// onLine is a Writer that calls do for the lines with a prefix.
type onLine struct {
	prefix string
	do     func()
}

func (o onLine) Write(line []byte) (int, error) {
	if strings.HasPrefix(string(line), o.prefix) {
		o.do()
	}
	return len(line), nil
}

// A rebuild has installed its store as mon cw when the CephCluster, and the progress with it, is deleted and applied again. That
// incomplete store is the newest, and a withoutRebuild restore must still not start from it.
func TestLostCephClusterLeavesNoHalfRebuiltStoreToStartFrom(t *testing.T) {
	lost := withoutBackup(t)
	withoutRebuild := lost.options
	lost.loseStores()
	lost.options = plan.Options{Rebuild: true, Confirm: monrepair.ConfirmRebuild}
	lost.stopAt("discard")

	applied := &cephv1.CephCluster{ObjectMeta: named("c"), Spec: lost.cluster().Spec}
	lost.must(lost.Client.Delete(t.Context(), lost.cluster()))
	lost.add(applied)
	lost.found["new0"].Stores = []wire.FoundStore{{ID: "cw", FSID: lost.id.FSID, Members: []string{"cw"}, Epoch: 99}}
	lost.options = withoutRebuild
	lost.refuses("add --rebuild-mons", lost.restore)
}

// `cluster stop` has set noout, and the record by which the operator would clear it was in the lost stores.
func TestRebuildClearsNoOut(t *testing.T) {
	lost := withoutKubernetes(t)
	lost.loseStores()
	lost.options = plan.Options{Rebuild: true, Confirm: monrepair.ConfirmRebuild}
	lost.answers["osd dump"] = strings.Replace(lost.answers["osd dump"], "{", `{"flags_set":["noout"],`, 1)
	lost.contains(lost.succeeds(lost.restore).Notes, "noout was set")
	lost.contains(lost.changes, `"key":"noout","prefix":"osd unset"`)
}

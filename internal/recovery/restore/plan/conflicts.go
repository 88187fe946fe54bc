package plan

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/kube/fieldpath"
)

// Conflict returns why a live object cannot be used in place of the backup's object with the same name, or nil.
// A live PVC without a volume is no conflict: the caller binds it to the old volume.
func Conflict(want, live *unstructured.Unstructured) error {
	differs := func(path ...string) bool { return fieldpath.String(want, path...) != fieldpath.String(live, path...) }

	// For a PersistentVolume: whether it names a PVC, whether that is another than in the backup, and whether that PVC is gone.
	reserved := fieldpath.String(live, "spec", "claimRef", "name") != ""
	otherClaim := differs("spec", "claimRef", "name") || differs("spec", "claimRef", "namespace")
	released := fieldpath.String(live, "status", "phase") == string(corev1.VolumeReleased)
	// A released volume still has the UID of the deleted PVC, and no new PVC binds to it. That is a conflict only if the backup's
	// volume names no PVC by its UID.
	wantUnbound := fieldpath.String(want, "spec", "claimRef", "uid") == ""

	why := ""
	kind := want.GetKind()

	// The restore never overwrites a live object. It accepts one only if that leads to the same cluster, volume or S3 bucket as the backup's.
	switch {
	case live.GetDeletionTimestamp() != nil:
		why = "is being deleted"
	case kind == "Secret" && want.GetName() == identity.Secret && differs("data", "fsid"):
		why = "belongs to another Ceph cluster"
	case kind == pvcKind && fieldpath.String(live, "spec", "volumeName") != "" && differs("spec", "volumeName"):
		why = "exists with another volume, " + fieldpath.String(live, "spec", "volumeName")
	case kind == pvKind && differs("spec", "csi", "volumeHandle"):
		why = "exists for another volume"
	case kind == pvKind && reserved && otherClaim:
		why = "is reserved for another PVC"
	case kind == pvKind && released && wantUnbound:
		why = "was released by a PVC that has been deleted"
	case kind == bucketKind && differs("spec", "endpoint", "bucketName"):
		why = "exists for another bucket"
	default:
		return nil
	}

	remedy := "save what it holds and remove it"
	if kind == pvKind { // the live volume may hold the very data that is being restored
		remedy = "set its reclaim policy to Retain, save its manifest and remove it, unless it is in use"
	}
	return fmt.Errorf("%s %s: the restore needs its name, so %s", Describe(live), why, remedy)
}

// Conflicts compares want, the backup's objects, with the live ones. It returns an error for each object in want that cannot be
// restored, under a key from Describe such as "PersistentVolumeClaim app/data".
func Conflicts(want, live []*unstructured.Unstructured) map[string]error {
	inBackup := sets.New[string]()
	for _, obj := range want {
		inBackup.Insert(Describe(obj))
	}

	handle := func(obj object) string {
		return fieldpath.String(obj, "spec", "csi", "driver") + fieldpath.String(obj, "spec", "csi", "volumeHandle")
	}
	byName := map[string]object{}
	// byHandle has the live PersistentVolumes whose names are not in the backup, by their driver and volume handle.
	byHandle := map[string]object{}
	for _, obj := range live {
		byName[Describe(obj)] = obj
		if handle(obj) != "" && !inBackup.Has(Describe(obj)) {
			byHandle[handle(obj)] = obj
		}
	}

	conflicts := map[string]error{}
	for _, obj := range want {
		var err error
		existing := byName[Describe(obj)]
		// sameVolume is a live PersistentVolume with another name that refers to the same data in Ceph.
		sameVolume := byHandle[handle(obj)]
		// claim is the live PVC, bucket claim or VolumeSnapshot that obj is to be bound to.
		claim := byName[ClaimOf(obj)]

		switch {
		case existing != nil:
			err = Conflict(obj, existing)
		case sameVolume != nil: // deleting either PersistentVolume would destroy the data of both
			err = fmt.Errorf("%s already has the volume of %s: set its reclaim policy to Retain and remove it", Describe(sameVolume), Describe(obj))
		case claim != nil && claim.GetDeletionTimestamp() != nil:
			err = fmt.Errorf("%s is being deleted, and could take the data with it: wait until it is gone", Describe(claim))
		}

		if err == nil {
			continue
		}
		conflicts[Describe(obj)] = err

		// The claim is held back for the same reason. A PVC that is restored without its volume could be bound to other data.
		if inBackup.Has(ClaimOf(obj)) {
			conflicts[ClaimOf(obj)] = err
		}
	}
	return conflicts
}

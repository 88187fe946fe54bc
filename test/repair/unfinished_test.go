package repair

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/recovery/monrepair"
	"github.com/castellan-storage/castellan/internal/recovery/restore"
	"github.com/castellan-storage/castellan/internal/recovery/restore/plan"
)

// save adds an object to the backup, and returns a copy.
func (lost *lostCluster) save(manifest string) *unstructured.Unstructured {
	o := &unstructured.Unstructured{}
	lost.must(yaml.Unmarshal([]byte(manifest), o))
	lost.archive.Objects = append(lost.archive.Objects, o)
	return o.DeepCopy()
}

// exists reports whether an object exists, and reads it into o.
func (lost *lostCluster) exists(o client.Object) bool {
	return lost.Get(lost.t.Context(), client.ObjectKeyFromObject(o), o) == nil
}

// forbid makes the API server refuse to create objects of the kinds, even those that exist, as admission does. Each call replaces
// the last, so a call without kinds allows everything again.
func (lost *lostCluster) forbid(kinds ...string) {
	lost.store.Fail(func(verb, kind string, key types.NamespacedName) error {
		if verb == "create" && slices.Contains(kinds, kind) {
			return apierrors.NewForbidden(schema.GroupResource{Resource: kind}, key.Name, errors.New("exceeded quota"))
		}
		return nil
	})
}

// abort is the command `restore cancel`.
func (lost *lostCluster) abort(*world) (plugin.Outcome, error) {
	return restore.Abort(lost.t.Context(), lost.plugin.RecoveryEnv(target), lost.archive)
}

// stopAt kills a restore at the beginning of a step.
func (lost *lostCluster) stopAt(step string) {
	lost.plugin.Client = killedAtStep{lostCluster: lost, step: step}
	_, err := lost.restore(lost.world)
	lost.contains(err, errKilled.Error())
	lost.plugin.Client = lost
}

// killedAtStep is a client that kills the restore as soon as it has saved a step.
type killedAtStep struct {
	*lostCluster
	step string
}

func (s killedAtStep) Patch(ctx context.Context, o client.Object, patch client.Patch, opts ...client.PatchOption) error {
	err := s.lostCluster.Patch(ctx, o, patch, opts...)
	progress := o.GetAnnotations()[names.MonRepairProgressAnnotation]
	_, isCluster := o.(*cephv1.CephCluster)
	saved := isCluster && strings.Contains(progress, `"step":"`+s.step+`"`)
	resumed := isCluster && progress == "" // before the step "volumes", the progress is removed instead
	if saved || (resumed && s.step == "volumes") {
		return errKilled
	}
	return err
}

// A quota refuses the PVC and an ObjectBucket. Ceph is restored without them, and without the bucket's claim and keys. Once the
// quota is lifted, a run with the same backup creates just those four objects.
func TestSecondRestoreCreatesWhatWasRefused(t *testing.T) {
	lost := withoutKubernetes(t)
	lost.save(`{apiVersion: objectbucket.io/v1alpha1, kind: ObjectBucket, metadata: {name: ob}, spec: {claimRef: {namespace: app, name: b, uid: claim}}}`)
	claim := lost.save(`{apiVersion: objectbucket.io/v1alpha1, kind: ObjectBucketClaim, metadata: {namespace: app, name: b, uid: claim}}`)
	keys := lost.save(`{apiVersion: v1, kind: Secret, metadata: {namespace: app, name: b,
		ownerReferences: [{apiVersion: objectbucket.io/v1alpha1, kind: ObjectBucketClaim, name: b, uid: claim}]}}`)
	other := lost.save(`{apiVersion: v1, kind: Secret, metadata: {namespace: app, name: other}}`)

	lost.forbid("PersistentVolumeClaim", "ObjectBucket")
	for range 2 {
		done := lost.succeeds(lost.restore)
		lost.contains(done.Notes, "PersistentVolumeClaim rook-ceph/data was not created", "exceeded quota", "it needs ObjectBucket ob", "it needs ObjectBucketClaim app/b")
		lost.contains(done.Err(), "4 of the applications' objects")
	}
	volume := &corev1.PersistentVolume{Name: "old"}
	if !lost.exists(volume) || volume.Spec.ClaimRef.Name != "data" || volume.Spec.ClaimRef.UID != "" {
		t.Errorf("claimRef = %v, want the volume reserved by name", volume.Spec.ClaimRef)
	}
	if lost.repairing() || lost.exists(claim) || lost.exists(keys) {
		t.Error("want a running operator, and no claim or keys without the bucket")
	}

	lost.forbid()
	lost.must(lost.Delete(t.Context(), other))

	// Another backup cannot finish the restore.
	lost.archive.Created = lost.archive.Created.Add(time.Hour)
	lost.refuses("a restore never replaces one", lost.restore)
	lost.archive.Created = lost.archive.Created.Add(-time.Hour)

	lost.changes = nil
	lost.must(lost.succeeds(lost.restore).Err())
	lost.contains(lost.get[corev1.PersistentVolumeClaim]("data").Spec.VolumeName, "old")
	if !lost.exists(claim) || !lost.exists(keys) || keys.GetOwnerReferences()[0].UID != claim.GetUID() {
		t.Errorf("the keys have the owners %v, want the new claim", keys.GetOwnerReferences())
	}
	if lost.exists(other) || len(lost.changes) > 0 {
		t.Errorf("want the deleted Secret to stay deleted, and no change in Ceph: %v", lost.changes)
	}

	// Nothing is left to do, so the same backup is now refused too.
	lost.refuses("a restore never replaces one", lost.restore)
}

func TestRestoreSparesAPVCWithAnotherVolume(t *testing.T) {
	lost := withoutKubernetes(t)
	lost.add(&corev1.PersistentVolumeClaim{ObjectMeta: named("data"), Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "empty"}})
	lost.contains(lost.succeeds(lost.restore), "rook-ceph/data exists with another volume")
	lost.contains(lost.get[corev1.PersistentVolumeClaim]("data").Spec.VolumeName, "empty")
}

// The API server refuses the backup's pool. Both remedies in the error work: --skip, and creating the pool by hand.
func TestRefusedResourceOfTheCluster(t *testing.T) {
	for _, skip := range []bool{true, false} {
		lost := withoutKubernetes(t)
		lost.forbid("CephBlockPool")
		_, err := lost.restore(lost.world)
		lost.contains(err, "create a corrected one", "--skip CephBlockPool/rook-ceph/pool")
		if skip {
			lost.options.Skip = []string{"CephBlockPool/rook-ceph/pool"}
		} else {
			lost.forbid()
			lost.add(&cephv1.CephBlockPool{ObjectMeta: named("pool")})
			lost.forbid("CephBlockPool")
		}
		lost.succeeds(lost.restore)
	}
}

// The saved CephCluster has a duration without a unit. The operator tolerates that, so the restore must too.
func TestRestoreToleratesWhatTheOperatorDoes(t *testing.T) {
	lost := withoutKubernetes(t)
	lost.must(unstructured.SetNestedField(lost.archive.Find("CephCluster", ns, "c").Object, "60", "spec", "monitoring", "interval"))
	lost.succeeds(lost.restore)
}

// A restore stops at a step, and its cancellation is killed after each write. A second cancellation must remove what the restore
// has created. It keeps the identity, the OSD's PVC, and the keys that existed before or have changed since.
func TestAbortRestore(t *testing.T) {
	for _, step := range []string{"objects", "commit", "pools"} {
		var lost *lostCluster
		var kept, removed []*unstructured.Unstructured
		interrupted(t, func(t *testing.T) *world {
			lost = withoutKubernetes(t)
			key := func(name string) *unstructured.Unstructured {
				return lost.save(`{apiVersion: v1, kind: Secret, metadata: {namespace: rook-ceph, name: ` + kms.Prefix + name + `}, data: {key: YQ==}}`)
			}
			existing := key("existing")
			changed := key("changed")
			disk := lost.save(`{apiVersion: v1, kind: PersistentVolumeClaim, spec: {volumeName: disk},
				metadata: {namespace: rook-ceph, name: set-0, labels: {ceph.rook.io/DeviceSet: set, ` + names.OwnedLabel + `: "true"}}}`)
			kept = []*unstructured.Unstructured{existing, changed, disk, lost.archive.Find("Secret", ns, identity.Secret)}
			removed = []*unstructured.Unstructured{key("restored"), lost.archive.Find("CephBlockPool", ns, "pool"), lost.archive.Find("CephCluster", ns, "c")}
			lost.add(existing)
			lost.stopAt(step)
			lost.patch(changed, `{"data":{"key":"Yg=="}}`)
			return lost.world
		}, func(w *world) (plugin.Outcome, error) { return lost.abort(w) }, func(w *world) {
			lost.checkHarmless()
			if w.get[cephv1.CephCluster]("c") != nil {
				w.refuses("is being cancelled", lost.restore)
			}
			w.succeeds(lost.abort)
			for _, o := range slices.Concat(kept, removed) {
				if want := slices.Contains(kept, o); lost.exists(o.DeepCopy()) != want {
					t.Errorf("at %s: %s exists: %v, want %v", step, o.GetName(), !want, want)
				}
			}
			for _, o := range w.store.All() {
				if o.GetLabels()["ceph_daemon_type"] != "" {
					t.Errorf("at %s: %s %s is left, want no daemon", step, o.GetKind(), o.GetName())
				}
			}
		})

		// Another backup can now be restored, and a finished restore cannot be cancelled.
		lost.archive.Created = lost.archive.Created.Add(time.Hour)
		lost.succeeds(lost.restore)
		lost.refuses("a restore never replaces one", lost.abort)
	}
}

func TestAbortOnceCephIsBack(t *testing.T) {
	lost := withoutKubernetes(t)
	lost.stopAt("applications")
	lost.contains(lost.succeeds(lost.abort), "the operator takes over", "spec.replicated.size: 3")
	if lost.repairing() || !lost.claimsAreHeld() {
		t.Error("want the operator to run, and the claims to be held")
	}
	lost.checkOSDsHandedOver()
	lost.succeeds(lost.restore)
	lost.contains(lost.get[corev1.PersistentVolumeClaim]("data").Spec.VolumeName, "old")
}

// A rebuild is cancelled after it has installed its store as mon c. A plain restore must not start from that incomplete store.
func TestAbortedRebuildLeavesNoStoreToStartFrom(t *testing.T) {
	lost := withoutKubernetes(t)
	withoutRebuild := lost.options
	lost.loseStores()
	lost.options = plan.Options{Rebuild: true, Confirm: monrepair.ConfirmRebuild}
	lost.stopAt("osds")
	lost.succeeds(lost.abort)
	lost.found["new0"].Stores = []wire.FoundStore{{ID: "c", FSID: lost.id.FSID, Members: []string{"c"}, Epoch: 99}}
	lost.options = withoutRebuild
	lost.refuses("add --rebuild-mons", lost.restore)
}

// A rebuild as mon c is cancelled before it has installed a store. A late node then brings the store of a real mon c, which the
// next restore must use.
func TestEarlyAbortOfARebuildHidesNoStore(t *testing.T) {
	lost := withoutKubernetes(t)
	withoutRebuild := lost.options
	lost.loseStores()
	lost.options = plan.Options{Rebuild: true, Confirm: monrepair.ConfirmRebuild}
	lost.stopAt("stage")
	lost.succeeds(lost.abort)
	lost.found["new1"].Stores = []wire.FoundStore{{ID: "c", FSID: lost.id.FSID, Members: []string{"c"}, Epoch: 99}}
	lost.options = withoutRebuild
	lost.succeeds(lost.restore)
}

// A restore without a rebuild starts no OSD, so no OSD gets a map that the other stores lack. After a cancellation, the store of
// mon a is therefore still usable, and the next restore gets as far as its prompt.
func TestAbortLeavesNoStoreThatIsBehindTheOSDs(t *testing.T) {
	for _, step := range []string{"quorum", "pools"} {
		lost := withoutKubernetes(t)
		lost.stopAt(step)
		lost.contains(lost.deployments(), "!osd-0=1", "!osd-1=1")
		lost.succeeds(lost.abort)

		lost.found["new1"].Stores = nil
		lost.options = plan.Options{Minority: true}
		lost.refuses("confirm it with", lost.restore)
	}
}

func TestAbortSparesAClusterThatWasResumedByHand(t *testing.T) {
	lost := withoutKubernetes(t)
	lost.stopAt("pools")
	lost.patch(lost.get[cephv1.CephCluster]("c"), `{"metadata":{"annotations":{"`+names.MonRepairAnnotation+`":null}}}`)
	lost.refuses("the operator has taken over", lost.restore)
	lost.succeeds(lost.abort)
	if mon := lost.get[appsv1.Deployment]("rook-ceph-mon-b"); mon == nil || *mon.Spec.Replicas != 1 {
		t.Fatal("want the mon to keep running")
	}
	lost.succeeds(lost.restore)
	lost.contains(lost.get[corev1.PersistentVolumeClaim]("data").Spec.VolumeName, "old")
}

func TestAbortWithAKindThatIsNotInstalled(t *testing.T) {
	lost := withoutKubernetes(t)
	lost.options.Skip = []string{"CephBlockPool/rook-ceph/pool"}
	lost.store.Fail(func(_, kind string, _ types.NamespacedName) error {
		if kind == "CephBlockPool" {
			return &meta.NoKindMatchError{}
		}
		return nil
	})
	lost.stopAt("commit")
	lost.succeeds(lost.abort)
}

// --skip does not apply to an OSD's encryption key, because all later backups would lack the key too.
func TestRestoreSkipsNoKeyOfAnOSD(t *testing.T) {
	lost := withoutKubernetes(t)
	key := lost.save(`{apiVersion: v1, kind: Secret, metadata: {namespace: rook-ceph, name: ` + kms.Prefix + `set-0}}`)
	lost.options.Skip = []string{"Secret/rook-ceph/" + key.GetName()}
	lost.succeeds(lost.restore)
	if !lost.exists(key) {
		t.Error("want the key to be restored")
	}
}

// Another PVC has bound the reserved volume and was deleted. Undelete keeps the volume, but only for a while.
func TestSecondRestoreReportsAReleasedVolume(t *testing.T) {
	lost := withoutKubernetes(t)
	lost.forbid("PersistentVolumeClaim")
	lost.succeeds(lost.restore)
	lost.forbid()
	volume := &corev1.PersistentVolume{Name: "old"}
	lost.patch(volume, `{"spec":{"claimRef":{"uid":"other"}}}`)
	lost.must(lost.Status().Patch(t.Context(), volume, client.RawPatch(types.MergePatchType, []byte(`{"status":{"phase":"Released"}}`))))
	lost.contains(lost.succeeds(lost.restore).Notes, "rook-ceph/data was not created", "was released", "reclaim policy to Retain")
}

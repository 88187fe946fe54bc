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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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
func (l *lost) save(manifest string) *unstructured.Unstructured {
	o := &unstructured.Unstructured{}
	l.must(yaml.Unmarshal([]byte(manifest), o))
	l.archive.Objects = append(l.archive.Objects, o)
	return o.DeepCopy()
}

// exists reads an object.
func (l *lost) exists(o client.Object) bool {
	return l.Get(l.t.Context(), client.ObjectKeyFromObject(o), o) == nil
}

// forbid refuses to create objects of the kinds, also if they exist, as admission does.
func (l *lost) forbid(kinds ...string) {
	l.store.Fail(func(verb, kind string, key types.NamespacedName) error {
		if verb == "create" && slices.Contains(kinds, kind) {
			return apierrors.NewForbidden(schema.GroupResource{Resource: kind}, key.Name, errors.New("exceeded quota"))
		}
		return nil
	})
}

func (l *lost) abort(*world) (plugin.Outcome, error) {
	return restore.Abort(l.t.Context(), l.p.RecoveryEnv(target), l.archive)
}

// stopAt kills a restore at the beginning of a step.
func (l *lost) stopAt(step string) {
	l.p.Client = stopping{l, step}
	_, err := l.restore(l.world)
	l.contains(err, errKilled.Error())
	l.p.Client = l
}

type stopping struct {
	*lost
	step string
}

func (s stopping) Patch(ctx context.Context, o client.Object, patch client.Patch, opts ...client.PatchOption) error {
	err := s.lost.Patch(ctx, o, patch, opts...)
	progress := o.GetAnnotations()[names.MonRepairProgressAnnotation]
	_, isCluster := o.(*cephv1.CephCluster)
	resumed := isCluster && progress == "" // the last step is not saved
	if strings.Contains(progress, `"step":"`+s.step+`"`) || (resumed && s.step == "volumes") {
		return errKilled
	}
	return err
}

func TestSecondRestoreCreatesWhatWasRefused(t *testing.T) {
	l := withoutKubernetes(t)
	l.save(`{apiVersion: objectbucket.io/v1alpha1, kind: ObjectBucket, metadata: {name: ob}, spec: {claimRef: {namespace: app, name: b, uid: claim}}}`)
	claim := l.save(`{apiVersion: objectbucket.io/v1alpha1, kind: ObjectBucketClaim, metadata: {namespace: app, name: b, uid: claim}}`)
	keys := l.save(`{apiVersion: v1, kind: Secret, metadata: {namespace: app, name: b,
		ownerReferences: [{apiVersion: objectbucket.io/v1alpha1, kind: ObjectBucketClaim, name: b, uid: claim}]}}`)
	other := l.save(`{apiVersion: v1, kind: Secret, metadata: {namespace: app, name: other}}`)
	l.forbid("PersistentVolumeClaim", "ObjectBucket")
	for range 2 {
		done := l.succeeds(l.restore)
		l.contains(done.Notes, "PersistentVolumeClaim rook-ceph/data was not created", "exceeded quota", "it needs ObjectBucket ob", "it needs ObjectBucketClaim app/b")
		l.contains(done.Err(), "4 of the applications' objects")
	}
	volume := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "old"}}
	if !l.exists(volume) || volume.Spec.ClaimRef.Name != "data" || volume.Spec.ClaimRef.UID != "" {
		t.Errorf("claimRef = %v, want the volume reserved by name", volume.Spec.ClaimRef)
	}
	if l.repairing() || l.exists(claim) || l.exists(keys) {
		t.Error("want a running operator, and no claim or keys without the bucket")
	}

	l.forbid()
	l.must(l.Delete(t.Context(), other))
	l.archive.Created = l.archive.Created.Add(time.Hour)
	l.refuses("a restore never replaces one", l.restore)
	l.archive.Created = l.archive.Created.Add(-time.Hour)
	l.changes = nil
	l.must(l.succeeds(l.restore).Err())
	l.contains(get[corev1.PersistentVolumeClaim](l.world, "data").Spec.VolumeName, "old")
	if !l.exists(claim) || !l.exists(keys) || keys.GetOwnerReferences()[0].UID != claim.GetUID() {
		t.Errorf("the keys have the owners %v, want the new claim", keys.GetOwnerReferences())
	}
	if l.exists(other) || len(l.changes) > 0 {
		t.Errorf("want the deleted Secret to stay deleted, and no change in Ceph: %v", l.changes)
	}
	l.refuses("a restore never replaces one", l.restore)
}

func TestRestoreSparesAPVCWithAnotherVolume(t *testing.T) {
	l := withoutKubernetes(t)
	l.add(&corev1.PersistentVolumeClaim{ObjectMeta: named("data"), Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "empty"}})
	l.contains(l.succeeds(l.restore), "rook-ceph/data exists with another volume")
	l.contains(get[corev1.PersistentVolumeClaim](l.world, "data").Spec.VolumeName, "empty")
}

func TestRefusedResourceOfTheCluster(t *testing.T) {
	for _, skip := range []bool{true, false} {
		l := withoutKubernetes(t)
		l.forbid("CephBlockPool")
		_, err := l.restore(l.world)
		l.contains(err, "create a corrected one", "--skip CephBlockPool/rook-ceph/pool")
		if skip {
			l.options.Skip = []string{"CephBlockPool/rook-ceph/pool"}
		} else {
			l.forbid()
			l.add(&cephv1.CephBlockPool{ObjectMeta: named("pool")})
			l.forbid("CephBlockPool")
		}
		l.succeeds(l.restore)
	}
}

func TestRestoreToleratesWhatTheOperatorDoes(t *testing.T) {
	l := withoutKubernetes(t)
	l.must(unstructured.SetNestedField(l.archive.Find("CephCluster", ns, "c").Object, "60", "spec", "monitoring", "interval"))
	l.succeeds(l.restore)
}

func TestAbortRestore(t *testing.T) {
	for _, step := range []string{"objects", "commit", "pools"} {
		var l *lost
		var kept, removed []*unstructured.Unstructured
		interrupted(t, func(t *testing.T) *world {
			l = withoutKubernetes(t)
			key := func(name string) *unstructured.Unstructured {
				return l.save(`{apiVersion: v1, kind: Secret, metadata: {namespace: rook-ceph, name: ` + kms.Prefix + name + `}, data: {key: YQ==}}`)
			}
			existing := key("existing")
			changed := key("changed")
			disk := l.save(`{apiVersion: v1, kind: PersistentVolumeClaim, spec: {volumeName: disk},
				metadata: {namespace: rook-ceph, name: set-0, labels: {ceph.rook.io/DeviceSet: set, ` + names.OwnedLabel + `: "true"}}}`)
			kept = []*unstructured.Unstructured{existing, changed, disk, l.archive.Find("Secret", ns, identity.Secret)}
			removed = []*unstructured.Unstructured{key("restored"), l.archive.Find("CephBlockPool", ns, "pool"), l.archive.Find("CephCluster", ns, "c")}
			l.add(existing)
			l.stopAt(step)
			l.patch(changed, `{"data":{"key":"Yg=="}}`)
			return l.world
		}, func(w *world) (plugin.Outcome, error) { return l.abort(w) }, func(w *world) {
			l.checkHarmless()
			if get[cephv1.CephCluster](w, "c") != nil {
				w.refuses("is being cancelled", l.restore)
			}
			w.succeeds(l.abort)
			for _, o := range slices.Concat(kept, removed) {
				if want := slices.Contains(kept, o); l.exists(o.DeepCopy()) != want {
					t.Errorf("at %s: %s exists: %v, want %v", step, o.GetName(), !want, want)
				}
			}
			for _, o := range w.store.All() {
				if o.GetLabels()["ceph_daemon_type"] != "" {
					t.Errorf("at %s: %s %s is left, want no daemon", step, o.GetKind(), o.GetName())
				}
			}
		})
		l.archive.Created = l.archive.Created.Add(time.Hour)
		l.succeeds(l.restore)
		l.refuses("a restore never replaces one", l.abort)
	}
}

func TestAbortOnceCephIsBack(t *testing.T) {
	l := withoutKubernetes(t)
	l.stopAt("applications")
	l.contains(l.succeeds(l.abort), "the operator takes over", "spec.replicated.size: 3")
	if l.repairing() || !l.claimsAreHeld() {
		t.Error("want the operator to run, and the claims to be held")
	}
	l.checkOSDsHandedOver()
	l.succeeds(l.restore)
	l.contains(get[corev1.PersistentVolumeClaim](l.world, "data").Spec.VolumeName, "old")
}

func TestAbortedRebuildLeavesNoStoreToStartFrom(t *testing.T) {
	l := withoutKubernetes(t)
	plain := l.options
	l.loseStores()
	l.options = plan.Options{Rebuild: true, Confirm: monrepair.ConfirmRebuild}
	l.stopAt("osds")
	l.succeeds(l.abort)
	l.found["new0"].Stores = []wire.FoundStore{{ID: "c", FSID: l.id.FSID, Members: []string{"c"}, Epoch: 99}}
	l.options = plain
	l.refuses("add --rebuild-mons", l.restore)
}

// A late node has the real mon c, which is newer than the backup.
func TestEarlyAbortOfARebuildHidesNoStore(t *testing.T) {
	l := withoutKubernetes(t)
	plain := l.options
	l.loseStores()
	l.options = plan.Options{Rebuild: true, Confirm: monrepair.ConfirmRebuild}
	l.stopAt("stage")
	l.succeeds(l.abort)
	l.found["new1"].Stores = []wire.FoundStore{{ID: "c", FSID: l.id.FSID, Members: []string{"c"}, Epoch: 99}}
	l.options = plain
	l.succeeds(l.restore)
}

// The operator starts the OSDs, so an abort comes before any OSD has a map that the other stores lack.
func TestAbortLeavesNoStoreThatIsBehindTheOSDs(t *testing.T) {
	for _, step := range []string{"quorum", "pools"} {
		l := withoutKubernetes(t)
		l.stopAt(step)
		l.contains(l.deployments(), "!osd-0=1", "!osd-1=1")
		l.succeeds(l.abort)

		l.found["new1"].Stores = nil
		l.options = plan.Options{Minority: true}
		l.refuses("confirm it with", l.restore)
	}
}

func TestAbortSparesAClusterThatWasResumedByHand(t *testing.T) {
	l := withoutKubernetes(t)
	l.stopAt("pools")
	l.patch(get[cephv1.CephCluster](l.world, "c"), `{"metadata":{"annotations":{"`+names.MonRepairAnnotation+`":null}}}`)
	l.refuses("the operator has taken over", l.restore)
	l.succeeds(l.abort)
	if mon := get[appsv1.Deployment](l.world, "rook-ceph-mon-b"); mon == nil || *mon.Spec.Replicas != 1 {
		t.Fatal("want the mon to keep running")
	}
	l.succeeds(l.restore)
	l.contains(get[corev1.PersistentVolumeClaim](l.world, "data").Spec.VolumeName, "old")
}

func TestAbortWithAKindThatIsNotInstalled(t *testing.T) {
	l := withoutKubernetes(t)
	l.options.Skip = []string{"CephBlockPool/rook-ceph/pool"}
	l.store.Fail(func(_, kind string, _ types.NamespacedName) error {
		if kind == "CephBlockPool" {
			return &meta.NoKindMatchError{}
		}
		return nil
	})
	l.stopAt("commit")
	l.succeeds(l.abort)
}

// Newer backups would lack the key too.
func TestRestoreSkipsNoKeyOfAnOSD(t *testing.T) {
	l := withoutKubernetes(t)
	key := l.save(`{apiVersion: v1, kind: Secret, metadata: {namespace: rook-ceph, name: ` + kms.Prefix + `set-0}}`)
	l.options.Skip = []string{"Secret/rook-ceph/" + key.GetName()}
	l.succeeds(l.restore)
	if !l.exists(key) {
		t.Error("want the key to be restored")
	}
}

// Another PVC has bound the reserved volume and was deleted. Undelete keeps the volume, but only for a while.
func TestSecondRestoreReportsAReleasedVolume(t *testing.T) {
	l := withoutKubernetes(t)
	l.forbid("PersistentVolumeClaim")
	l.succeeds(l.restore)
	l.forbid()
	volume := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "old"}}
	l.patch(volume, `{"spec":{"claimRef":{"uid":"other"}}}`)
	l.must(l.Status().Patch(t.Context(), volume, client.RawPatch(types.MergePatchType, []byte(`{"status":{"phase":"Released"}}`))))
	l.contains(l.succeeds(l.restore).Notes, "rook-ceph/data was not created", "was released", "reclaim policy to Retain")
}

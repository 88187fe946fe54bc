package volume

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// shopData selects the volume of the deleted PVC shop/data.
var shopData = Deletion{PVC: kit.Key{Namespace: "shop", Name: "data"}}

// keptVolume returns a PersistentVolume of the deleted PVC shop/data, which expires two days after the epoch. changes are applied
// to it.
func keptVolume(name string, changes ...func(*corev1.PersistentVolume)) *corev1.PersistentVolume {
	pv := &corev1.PersistentVolume{}
	if err := yaml.UnmarshalStrict(fmt.Appendf(nil, `
metadata: {name: %s, labels: {%s: 2d, %s: old}, annotations: {%s: "2026-01-03T00:00:00Z"}}
spec:
  csi: {driver: x.rbd.csi.ceph.com, volumeAttributes: {clusterID: rook-ceph, pool: p}}
  claimRef: {namespace: shop, name: data, uid: old}
  persistentVolumeReclaimPolicy: Retain
  storageClassName: fast
  accessModes: [ReadWriteOnce]
  volumeMode: Block
  capacity: {storage: 1Gi}
status: {phase: Released}`, name, names.RetentionLabel, names.DeletedPVCLabel, names.ExpiresAtAnnotation), pv); err != nil {
		panic(err)
	}
	pv.Spec.CSI.VolumeHandle = "0001-0009-rook-ceph-0000000000000001-" + uuidFor(name)
	for _, change := range changes {
		change(pv)
	}
	return pv
}

// uuidFor returns the UUID of the keptVolume with a name.
func uuidFor(name string) string {
	return fmt.Sprintf("%08x-0000-0000-0000-000000000000", crc32.ChecksumIEEE([]byte(name)))
}

// bound is a change for keptVolume that makes the volume Bound.
func bound(pv *corev1.PersistentVolume) { pv.Status.Phase = corev1.VolumeBound }

// reservedFor returns a change for keptVolume that reserves the volume for a PVC in the namespace shop.
func reservedFor(name string) func(*corev1.PersistentVolume) {
	return func(pv *corev1.PersistentVolume) { volumes.Reserve(pv, kit.Key{Namespace: "shop", Name: name}) }
}

// newPlugin returns a plugin without access to Ceph, and its fake API server with these objects.
func newPlugin(t *testing.T, objects ...client.Object) (*plugin.Plugin, *kittest.Store) {
	scheme := runtime.NewScheme()
	must(t, errors.Join(clientgoscheme.AddToScheme(scheme), cephv1.AddToScheme(scheme), csiv1.AddToScheme(scheme), bucketv1alpha1.AddToScheme(scheme)))
	store, err := kittest.NewStore(scheme, objects...)
	must(t, err)
	return &plugin.Plugin{Client: store.Client(), Now: kittest.Epoch, OperatorNamespace: "rook-ceph", Timeout: time.Second, PollInterval: time.Millisecond}, store
}

func readVolume(t *testing.T, store *kittest.Store, name string) *corev1.PersistentVolume {
	pv := &corev1.PersistentVolume{}
	must(t, store.Client().Get(t.Context(), kit.Key{Name: name}, pv))
	return pv
}

// An undelete is interrupted at each of its writes in turn. The volume must not expire once the command has annotated it,
// and must never be available to another PVC. Running the command again completes it.
func TestInterruptedUndeleteNeitherExpiresNorOpensTheVolume(t *testing.T) {
	// The writes of Rebind, in order.
	const (
		dryRunWrite = iota + 1
		stopExpiryWrite
		_ // creates the PVC
		_ // gives up the PVC's fields
		_ // writes the PVC's UID into the volume's claimRef
		noWrite
	)
	to := kit.Key{Namespace: "other", Name: "copy"}
	chosen := Deletion{PVC: shopData.PVC, Volume: "pv"}

	for failing := dryRunWrite; failing <= noWrite; failing++ {
		p, store := newPlugin(t, keptVolume("pv"))
		writes := 0
		p.Client = store.Failing(func(verb, _ string, _ kit.Key) error {
			if verb == "get" || verb == "list" {
				return nil
			}
			writes++
			if writes == failing {
				return errors.New("interrupted")
			}
			return nil
		})

		wantSuccess := failing == noWrite
		if err := Rebind(t.Context(), p, chosen, to); (err == nil) != wantSuccess {
			t.Fatalf("failing write %d: Rebind returned %v, want success=%t", failing, err, wantSuccess)
		}
		pv := readVolume(t, store, "pv")
		wantExpiry := failing <= stopExpiryWrite
		isKept := volumes.Deleted(pv) || volumes.Claim(pv) == to.String()
		if _, expires := volumes.Expiry(pv); expires != wantExpiry || !isKept {
			t.Errorf("failing write %d: the volume is %+v, want expires=%t, and it released or reserved for its PVC", failing, pv, wantExpiry)
		}

		// The second run succeeds. While only the PVC is Bound and the volume is not, Finish must refuse.
		p.Client = store.Client()
		must(t, Rebind(t.Context(), p, chosen, to))
		var pvc corev1.PersistentVolumeClaim
		must(t, store.Client().Get(t.Context(), to, &pvc))
		pvc.Status.Phase = corev1.ClaimBound
		must(t, store.Client().Status().Update(t.Context(), &pvc))
		if policy, err := Finish(t.Context(), p.Client, "pv"); err == nil {
			t.Errorf("a released volume got the policy %s, want an error", policy)
		}

		// Once the volume is bound too, the whole command succeeds.
		bind(t, store, "pv")
		_, err := Undelete(t.Context(), p, shopData, "other/copy")
		must(t, err)

		const wantSpec = "pv fast [ReadWriteOnce] Block 1Gi\n"
		spec := pvc.Spec
		if got := fmt.Sprintln(spec.VolumeName, *spec.StorageClassName, spec.AccessModes, *spec.VolumeMode, spec.Resources.Requests.Storage()); got != wantSpec {
			t.Errorf("the PVC has %q, want %q", got, wantSpec)
		}
		pv = readVolume(t, store, "pv")
		if pv.Spec.ClaimRef.UID != pvc.UID || volumes.Claim(pv) != "other/copy" || len(pv.Annotations) != 1 {
			t.Errorf("failing write %d: the volume is %+v, want it bound to other/copy and annotated only with its former PVC", failing, pv)
		}
	}
}

// racingClient is a client that calls first just before its first patch, to simulate a concurrent change.
type racingClient struct {
	client.Client
	first func()
}

func (c *racingClient) Patch(ctx context.Context, obj client.Object, patch client.Patch, opts ...client.PatchOption) error {
	c.first()
	c.first = func() {}
	return c.Client.Patch(ctx, obj, patch, opts...)
}

// The volume expires between the command's read and its first patch. The command must fail, and create no PVC.
func TestUndeleteLosesToAnExpiry(t *testing.T) {
	p, store := newPlugin(t, keptVolume("pv"))
	expire := func() {
		must(t, patchVolume(t.Context(), store.Client(), readVolume(t, store, "pv"), volumes.EndRetention))
	}
	p.Client = &racingClient{Client: p.Client, first: expire}

	_, err := Undelete(t.Context(), p, shopData, "")

	if err == nil || !strings.Contains(err.Error(), "already being removed") || len(store.All()) != 1 {
		t.Errorf("got %v and %d objects, want a refusal and only the volume", err, len(store.All()))
	}
}

// Each case is a reason to refuse an undelete or a purge. The error must be one line, and nothing may be written.
func TestRefusalsChangeNothing(t *testing.T) {
	newPVC := &corev1.PersistentVolumeClaim{Namespace: "shop", Name: "data", UID: "new"}
	protecting := &storagev1.StorageClass{Name: "fast", Annotations: map[string]string{names.KeepDeletedAnnotation: "1d"}}
	// forged is a PVC that a tenant has made to look like the work of an interrupted undelete.
	forged := undeletedPVC(keptVolume("pv"), shopData.PVC)
	reserved := keptVolume("pv", func(pv *corev1.PersistentVolume) { pv.Spec.ClaimRef.UID = "" })

	// These are changes for keptVolume. Two volumes with shared have the same image.
	shared := func(pv *corev1.PersistentVolume) { pv.Spec.CSI.VolumeHandle = "csi-vol-" + uuidFor("pv") }
	static := func(pv *corev1.PersistentVolume) {
		pv.Spec.CSI.VolumeAttributes["staticVolume"] = "true"
		pv.Spec.CSI.VolumeHandle = "csi-vol-" + uuidFor(pv.Name)
	}
	foreign := func(pv *corev1.PersistentVolume) { pv.Spec.CSI.VolumeAttributes["clusterID"] = "theirs" }

	undelete := func(to string) func(*plugin.Plugin) (plugin.Outcome, error) {
		return func(p *plugin.Plugin) (plugin.Outcome, error) { return Undelete(t.Context(), p, shopData, to) }
	}
	purge := func(confirm string) func(*plugin.Plugin) (plugin.Outcome, error) {
		return func(p *plugin.Plugin) (plugin.Outcome, error) {
			return Purge(t.Context(), p, wholeName("pv"), confirm)
		}
	}
	purgeAll := func(confirm string) func(*plugin.Plugin) (plugin.Outcome, error) {
		return func(p *plugin.Plugin) (plugin.Outcome, error) { return PurgeAll(t.Context(), p, confirm) }
	}

	for _, c := range []struct {
		name    string
		objects []client.Object
		run     func(*plugin.Plugin) (plugin.Outcome, error)
		// want is a part of the error.
		want string
	}{
		{
			name:    "the PVC's name is taken",
			objects: []client.Object{keptVolume("pv"), newPVC},
			run:     undelete(""),
			want:    "there is a PVC shop/data again",
		},
		{
			name:    "a forged PVC has the name",
			objects: []client.Object{keptVolume("pv"), forged},
			run:     undelete(""),
			want:    "there is a PVC shop/data again",
		},
		{
			name:    "undelete of a volume in use",
			objects: []client.Object{keptVolume("pv", bound)},
			run:     undelete("copy"),
			want:    "no volume is kept",
		},
		{
			name:    "undelete with two candidates",
			objects: []client.Object{keptVolume("a"), keptVolume("b")},
			run:     undelete(""),
			want:    "choose one with --volume: a (",
		},
		{
			name:    "an invalid target",
			objects: []client.Object{keptVolume("pv")},
			run:     undelete("a/b/c"),
			want:    "not a valid namespace and name",
		},
		{
			name:    "purge without confirmation",
			objects: []client.Object{keptVolume("pv")},
			run:     purge(""),
			want:    "confirm it with",
		},
		{
			name:    "purge of all without confirmation",
			objects: []client.Object{keptVolume("pv")},
			run:     purgeAll(""),
			want:    "confirm it with",
		},
		{
			name:    "purge of a retained volume without confirmation",
			objects: []client.Object{keptVolume("pv", volumes.Disown)},
			run:     purge(""),
			want:    "confirm it with",
		},
		{
			name:    "purge of a static volume",
			objects: []client.Object{keptVolume("pv", static)},
			run:     purge("yes-really-delete"),
			want:    "is static",
		},
		{
			name:    "purge of another cluster's volume",
			objects: []client.Object{keptVolume("pv", foreign)},
			run:     purge("yes-really-delete"),
			want:    "leads to no CephCluster",
		},
		{
			name:    "the pending PVC has another volumeMode",
			objects: []client.Object{keptVolume("pv"), newPVC},
			run:     undelete("data"),
			want:    "needs the volumeMode Block",
		},
		{
			name:    "undelete of a volume that a PVC awaits",
			objects: []client.Object{reserved, newPVC},
			run:     undelete("copy"),
			want:    "is about to bind",
		},
		{
			name:    "another volume is reserved for the name",
			objects: []client.Object{keptVolume("pv"), keptVolume("rival", reservedFor("copy"))},
			run:     undelete("copy"),
			want:    "PersistentVolume rival is reserved for PVC shop/copy too",
		},
		{
			name:    "purge of a volume in use",
			objects: []client.Object{keptVolume("pv", bound)},
			run:     purge("yes-really-delete"),
			want:    "no volume is kept",
		},
		{
			name:    "purge of an image with two PersistentVolumes",
			objects: []client.Object{keptVolume("pv"), keptVolume("b", shared)},
			run:     purge("yes-really-delete"),
			want:    "2 volumes are stored as",
		},
		{
			name:    "purge of all with another cluster's volume",
			objects: []client.Object{keptVolume("pv", foreign)},
			run:     purgeAll("yes-really-delete"),
			want:    "leads to no CephCluster",
		},
		{
			name:    "purge of an image that a static volume uses",
			objects: []client.Object{keptVolume("pv", shared), keptVolume("static", shared, bound, volumes.Disown)},
			run:     purge("yes-really-delete"),
			want:    "is used by PersistentVolume static",
		},
		{
			name:    "purge of all with an image that a static volume uses",
			objects: []client.Object{keptVolume("pv", shared), keptVolume("static", shared, bound, volumes.Disown)},
			run:     purgeAll("yes-really-delete"),
			want:    "is used by PersistentVolume static",
		},
		{
			name:    "purge of a volume that a PVC awaits",
			objects: []client.Object{reserved, newPVC},
			run:     purge("yes-really-delete"),
			want:    "is used by PVC shop/data",
		},
		{
			name:    "purge of all while a class protects its volumes",
			objects: []client.Object{keptVolume("pv"), protecting},
			run:     purgeAll("yes-really-delete"),
			want:    "still protects its volumes",
		},
	} {
		s := newSite(t, c.objects...)
		p, store := s.p, s.store
		before := store.Revision()
		if _, err := c.run(p); err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "\n") || store.Revision() != before {
			t.Errorf("%s: got %v after %d writes, want %q and no write", c.name, err, store.Revision()-before, c.want)
		}
	}
}

// A purge gives the chosen volume the policy Delete, and a purge of all does so for every volume that would expire.
// Neither changes the policy of a volume that is in use or retained for good.
func TestPurge(t *testing.T) {
	s := newSite(t, keptVolume("a"), keptVolume("b"), keptVolume("bound", bound, volumes.ClearDeletion), protectedPVC(), keptVolume("retained", volumes.Disown))
	p, store := s.p, s.store
	checkPolicies := func(want string) {
		t.Helper()
		var policies []string
		for _, name := range []string{"a", "b", "bound", "retained"} {
			policies = append(policies, name+"="+string(readVolume(t, store, name).Spec.PersistentVolumeReclaimPolicy))
		}
		if got := strings.Join(policies, " "); got != want {
			t.Errorf("the policies are %s, want %s", got, want)
		}
	}

	_, err := Purge(t.Context(), p, wholeName("b"), "yes-really-delete")
	must(t, err)
	checkPolicies("a=Retain b=Delete bound=Retain retained=Retain")

	_, err = PurgeAll(t.Context(), p, "yes-really-delete")
	must(t, err)
	checkPolicies("a=Delete b=Delete bound=Retain retained=Retain")

	// The purge of all has also removed the protection. The operator's pod has a label of its own.
	for _, obj := range store.All() {
		if obj.GetKind() != "Pod" && len(obj.GetLabels())+len(obj.GetFinalizers()) > 0 {
			t.Errorf("%s has %v and %v, want no label or finalizer", obj.GetName(), obj.GetLabels(), obj.GetFinalizers())
		}
	}
}

func TestPurgeAsksBeforeItReleasesADeletedPVC(t *testing.T) {
	s := siteWithTerminatingPVC(t)
	var printed strings.Builder
	s.p.Err = &printed
	_, err := PurgeAll(t.Context(), s.p, "")
	if err == nil || !strings.Contains(err.Error(), "confirm it with") || !strings.Contains(printed.String(), "shop/live") {
		t.Errorf("got %v after %q, want a request to confirm shop/live", err, &printed)
	}
}

// protectedPVC returns the PVC shop/live, with the operator's finalizer.
func protectedPVC() *corev1.PersistentVolumeClaim {
	return &corev1.PersistentVolumeClaim{Namespace: "shop", Name: "live", Finalizers: []string{names.UndeleteFinalizer}}
}

// bind makes a PersistentVolume Bound, as Kubernetes would.
func bind(t *testing.T, store *kittest.Store, name string) {
	pv := readVolume(t, store, name)
	bound(pv)
	must(t, store.Client().Status().Update(t.Context(), pv))
}

// An undeleted volume gets Delete back only if the operator had set Retain for this very PVC. It stays retained if its owner
// has chosen that, or if it has had another PVC since.
func TestUndeleteRestoresTheOwnersPolicy(t *testing.T) {
	for pv, want := range map[*corev1.PersistentVolume]corev1.PersistentVolumeReclaimPolicy{
		keptVolume("temporary"):                corev1.PersistentVolumeReclaimDelete,
		keptVolume("retained", volumes.Disown): corev1.PersistentVolumeReclaimRetain,
		keptVolume("bound-since", func(pv *corev1.PersistentVolume) { pv.Spec.ClaimRef.UID = "later" }): corev1.PersistentVolumeReclaimRetain,
	} {
		p, store := newPlugin(t, pv)
		must(t, Rebind(t.Context(), p, Deletion{PVC: shopData.PVC, Volume: pv.Name}, shopData.PVC))
		bind(t, store, pv.Name)
		if got, err := Finish(t.Context(), p.Client, pv.Name); err != nil || got != want {
			t.Errorf("%s: got %s, %v, want %s", pv.Name, got, err, want)
		}
	}
}

// The saved PVC comes back without its owner, which may be gone. A PVC of another name gets nothing of it.
func TestUndeleteCreatesTheSavedPVC(t *testing.T) {
	saved := pendingPVC("data", corev1.PersistentVolumeBlock)
	saved.Labels = map[string]string{"app": "db"}
	saved.OwnerReferences = []metav1.OwnerReference{{Kind: "StatefulSet", Name: "db", UID: "gone"}}
	saved.Spec.DataSourceRef = &corev1.TypedObjectReference{Kind: "ReplicationDestination", Name: "backup"}

	for name, wantSaved := range map[string]bool{"data": true, "copy": false} {
		s := newSite(t, keptVolume("pv", func(pv *corev1.PersistentVolume) { volumes.SavePVC(pv, saved) }))
		must(t, s.undelete("shop", "data", name))

		var pvc corev1.PersistentVolumeClaim
		must(t, s.p.Client.Get(t.Context(), kit.Key{Namespace: "shop", Name: name}, &pvc))
		if (pvc.Labels["app"] == "db") != wantSaved || (pvc.Spec.DataSourceRef != nil) != wantSaved || len(pvc.OwnerReferences) > 0 {
			t.Errorf("the PVC %s is %+v, want no owner, and the saved label and data source: %t", name, pvc, wantSaved)
		}
	}
}

// Once the volume is bound, it is no longer among the deleted ones. The same command must find it all the same.
func TestUndeleteByStoredNameCanBeRepeated(t *testing.T) {
	for _, to := range []string{"", "web/peek"} {
		s := newSite(t, keptVolume("pv"))
		name := wholeName("pv").PVC.Name
		must(t, s.undelete("shop", name, to))

		var pvc corev1.PersistentVolumeClaim
		must(t, s.p.Client.Get(t.Context(), plugin.Recipient(to, shopData.PVC), &pvc))
		pvc.Status.Phase = corev1.ClaimBound
		must(t, s.p.Client.Status().Update(t.Context(), &pvc))
		bind(t, s.store, "pv")

		must(t, s.undelete("shop", name, to))
		if policy := readVolume(t, s.store, "pv").Spec.PersistentVolumeReclaimPolicy; policy != corev1.PersistentVolumeReclaimDelete {
			t.Errorf("--to %q: the volume has the policy %s after the second run, want Delete", to, policy)
		}
	}
}

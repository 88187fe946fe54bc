package retention

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// pvcUID is the UID that a store gives its first object, which is the PVC in these tests.
const pvcUID = "uid-1"

// clusterNamespace has the CephCluster of every store.
const clusterNamespace = "rook-ceph"

// annotationKeys maps fields of parseVolume's text to annotations.
var annotationKeys = map[string]string{"expires": names.ExpiresAtAnnotation, "hold": names.UndeletingAnnotation, "typo": "castellan.ceph.io/expire-at"}

// parseVolume builds a volume from a text such as "Released Retain label=1h for=a expires=1s". The text has the phase, the
// reclaim policy, and any of these fields:
//
//	label=TIME    the label with the retention time
//	for=a         the label that says that the volume is retained for its deleted PVC; for=b names an earlier PVC
//	expires=TIME  the expiry time, which may be a duration from the test's epoch
//	hold=NS/NAME  the annotation of an undelete in progress
//	typo=TIME     a misspelled annotation
//	uid=          a claimRef without a UID
//	driver=NAME   another CSI driver
func parseVolume(text string) *volume {
	fields := strings.Fields(text)
	pv := &volume{Name: "pv"}
	pv.Status.Phase = corev1.PersistentVolumePhase(fields[0])
	pv.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimPolicy(fields[1])
	pv.Spec.StorageClassName = "class"
	pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{
		Driver: "x.rbd.csi.ceph.com", VolumeAttributes: map[string]string{"clusterID": clusterNamespace, "pool": "p", "imageName": "image"},
	}
	pv.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "shop", Name: "data", UID: pvcUID}

	for _, field := range fields[2:] {
		key, value, _ := strings.Cut(field, "=")
		if d, err := time.ParseDuration(value); err == nil && key == "expires" {
			value = kittest.Epoch().Add(d).Format(time.RFC3339)
		}
		switch key {
		case "label":
			metav1.SetMetaDataLabel(&pv.ObjectMeta, names.RetentionLabel, value)
		case "for":
			metav1.SetMetaDataLabel(&pv.ObjectMeta, names.DeletedPVCLabel, strings.ReplaceAll(value, "a", pvcUID))
		case "uid":
			pv.Spec.ClaimRef = &corev1.ObjectReference{}
		case "driver":
			pv.Spec.CSI.Driver = value
		default:
			metav1.SetMetaDataAnnotation(&pv.ObjectMeta, annotationKeys[key], value)
		}
	}
	return pv
}

// describe formats what the controllers change in a volume, for a comparison.
func describe(pv *volume) string {
	annotations := maps.Clone(pv.Annotations)
	delete(annotations, names.SavedPVCAnnotation) // TestDeletedPVCIsSavedOnItsVolume checks it
	return fmt.Sprint(pv.Spec.PersistentVolumeReclaimPolicy, pv.Labels, annotations)
}

// classWith returns a StorageClass with the given retention time. For "off" the class has no such time, and for "deleted" the result is nil.
func classWith(retention string) *storagev1.StorageClass {
	class := &storagev1.StorageClass{Name: "class", Provisioner: "x.rbd.csi.ceph.com"}
	if retention == "deleted" {
		return nil
	} else if retention != "off" {
		metav1.SetMetaDataAnnotation(&class.ObjectMeta, names.KeepDeletedAnnotation, retention)
	}
	return class
}

// Each case plans one volume. want is the volume after the plan's patch, and is empty if the plan must change nothing.
func TestPlan(t *testing.T) {
	const (
		kept = "Released Retain label=1h for=a expires=1s"
		due  = "Released Retain label=1h for=a expires=0s"
	)
	for name, c := range map[string]struct{ have, want string }{
		"a protected volume in use":                 {have: "Bound Delete label=1h"},
		"the owner sets Retain":                     {have: "Bound Retain label=1h", want: "Bound Retain"},
		"the owner sets Retain and deletes the PVC": {have: "Released Retain label=1h", want: "Released Retain"},
		"an expiry time without the PVC's label":    {have: "Released Retain label=1h expires=0s", want: "Released Retain"},
		"the retention label is removed":            {have: "Released Retain for=a expires=0s", want: "Released Retain"},
		"the PVC is about to go":                    {have: "Bound Retain label=1h for=a"},
		"the PVC is deleted":                        {have: "Released Retain label=1h for=a", want: "Released Retain label=1h for=a expires=1h"},
		"the retention label is invalid":            {have: "Released Retain label=x for=a"},
		"no expiry before the time":                 {have: kept},
		"expiry at the time":                        {have: due, want: "Released Delete"},
		"a long-missed expiry starts over":          {have: "Released Retain label=1h for=a expires=-61m", want: "Released Retain label=1h for=a expires=1h"},
		"no expiry during an undelete":              {have: due + " hold=a/b"},
		"no expiry with an unknown key":             {have: due + " typo=2040"},
		"no expiry while it waits for a PVC":        {have: due + " uid=", want: "Released Retain"},
		"no expiry by the time of an earlier PVC":   {have: "Released Retain label=1h for=b expires=0s", want: "Released Retain"},
		"no expiry by an invalid time":              {have: "Released Retain label=1h for=a expires=2040"},
		"bound again by hand":                       {have: "Bound Retain label=1h for=b expires=0s", want: "Bound Retain"},
		"bound again by the plugin":                 {have: "Bound Retain label=1h for=b expires=0s hold=a/b"},
	} {
		plan := controller{}.Plan(parseVolume(c.have), observed{now: kittest.Epoch()})

		var got, want string
		if len(plan.Do) > 0 {
			got = describe(plan.Do[0].(kit.Patch).To.(*volume))
		}
		if c.want != "" {
			want = describe(parseVolume(c.want))
		}
		missesExpiry := c.have == kept && plan.Next != time.Second
		if got != want || missesExpiry {
			t.Errorf("%s: got %q and a requeue after %v, want %q", name, got, plan.Next, want)
		}
	}
}

func newStore(t *testing.T, objects ...client.Object) *kittest.Store {
	scheme := runtime.NewScheme()
	must(t, errors.Join(clientgoscheme.AddToScheme(scheme), cephv1.AddToScheme(scheme), csiv1.AddToScheme(scheme)))
	objects = append(objects, &cephv1.CephCluster{Namespace: clusterNamespace, Name: "c"})
	objects = append(objects, childtest.Bootstrapped(t, clusterNamespace)...)
	store, err := kittest.NewStore(scheme, objects...)
	must(t, err)
	return store
}

// overdue is a volume that has just reached its expiry time.
const overdue = "Released Retain label=1h for=a expires=-1m"

// policyAfter reconciles the volume once, and returns its reclaim policy and its retention label, separated by a space.
func policyAfter(t *testing.T, cache client.Client, live client.Reader, store *kittest.Store) string {
	return policyWith(t, cephtest.Healthy(t, 3, 1), cache, live, store)
}

// policyWith is policyAfter with a given Ceph.
func policyWith(t *testing.T, fakeCeph *cephtest.Cluster, cache client.Client, live client.Reader, store *kittest.Store) string {
	reader := childtest.Reader(live, fakeCeph, pods.Operator{Namespace: clusterNamespace})
	reader.Cache = cache
	env := kit.Env{Client: cache, Live: live, Clock: clocktesting.NewFakeClock(kittest.Epoch())}
	operator := Define(reader).Reconciler(env)
	_, _ = operator.Reconcile(t.Context(), reconcile.Request{Name: "pv"}) // the outcome is checked

	var pv volume
	must(t, store.Client().Get(t.Context(), kit.Key{Name: "pv"}, &pv))
	return fmt.Sprint(pv.Spec.PersistentVolumeReclaimPolicy, " ", pv.Labels[names.RetentionLabel])
}

// An overdue volume must not expire while another volume refers to its data, by its handle or by its root path.
func TestSharedDataIsKept(t *testing.T) {
	const uuid = "11111111-2222-3333-4444-555555555555"
	const handle = "0001-0009-rook-ceph-0000000000000002-" + uuid
	for _, c := range []struct{ handle, rootPath, want string }{
		{handle: handle, want: "Retain "},
		{handle: "csi-vol-" + uuid, want: "Retain "},
		{handle: "static", rootPath: "/volumes/csi/csi-vol-" + uuid + "/x", want: "Retain "},
		{handle: strings.ReplaceAll(handle, "5", "6"), want: "Delete "}, // another UUID
	} {
		pv := parseVolume(overdue)
		pv.Spec.CSI.VolumeHandle = handle

		other := parseVolume("Bound Retain")
		other.Name = "other"
		other.Spec.CSI.VolumeHandle = c.handle
		other.Spec.CSI.VolumeAttributes = map[string]string{"rootPath": c.rootPath}

		store := newStore(t, pv, other, classWith("off"))
		if got := policyAfter(t, store.Client(), store.Client(), store); got != c.want {
			t.Errorf("next to %s: got %q, want %q", c.handle, got, c.want)
		}
	}
}

// The PVC is applied again with spec.volumeName, and stays Pending because the volume's claimRef has the old UID.
func TestVolumeThatAPVCNamesDoesNotExpire(t *testing.T) {
	for name, c := range map[string]struct{ volume, want string }{
		"control: it names another volume": {"other", "Delete"},
		"it names this volume":             {"pv", "Retain"},
	} {
		t.Run(name, func(t *testing.T) {
			pvc := &corev1.PersistentVolumeClaim{Namespace: "shop", Name: "data"}
			pvc.Spec.VolumeName = c.volume
			store := newStore(t, parseVolume(overdue), classWith("1h"), pvc)
			if got := policyAfter(t, store.Client(), store.Client(), store); !strings.HasPrefix(got, c.want) {
				t.Errorf("the volume has the policy %s, want %s", got, c.want)
			}
		})
	}
}

// An expiry has the checks of a purge. A volume that fails one keeps its retention time, so that it expires later.
func TestExpiryHasTheChecksOfAPurge(t *testing.T) {
	image := cephtest.Image{Pool: "p", Name: "image"}
	for name, c := range map[string]struct {
		arrange func(*cephtest.Cluster, *volume)
		want    string
	}{
		"control": {func(*cephtest.Cluster, *volume) {}, "Delete "},
		"open":    {func(c *cephtest.Cluster, _ *volume) { c.Watch(image, "10.0.0.1:0/1") }, "Retain 1h"},
		"mirrored": {func(c *cephtest.Cluster, _ *volume) {
			c.PutImage(cephtest.Image{Pool: "p", Name: "image", Mirrored: true})
		}, "Retain 1h"},
		"unreadable": {func(c *cephtest.Cluster, _ *volume) {
			c.Inject(cephtest.Fault{Prefix: "rbd status", Errno: syscall.EIO})
		}, "Retain 1h"},
		"of no CephCluster": {func(_ *cephtest.Cluster, pv *volume) { pv.Spec.CSI.VolumeAttributes["clusterID"] = "theirs" }, "Retain 1h"},
		"exported": {func(c *cephtest.Cluster, _ *volume) {
			_, err := c.Mon(t.Context(), ceph.Cmd("auth get-or-create", "entity", "client.healthchecker", "caps", []string{"mon", "allow r"}))
			must(t, err)
		}, "Retain 1h"},
	} {
		t.Run(name, func(t *testing.T) {
			fakeCeph := cephtest.Healthy(t, 3, 1)
			must(t, pool.Create(pool.Spec{Name: "p", Type: "replicated", PGNum: 1}).Do(t.Context(), fakeCeph))
			fakeCeph.PutImage(image)
			pv := parseVolume(overdue)
			c.arrange(fakeCeph, pv)

			store := newStore(t, pv)
			if got := policyWith(t, fakeCeph, store.Client(), store.Client(), store); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestStaleOrFailedReadsEndNoRetention(t *testing.T) {
	store := newStore(t, parseVolume(overdue))

	// The volumes cannot be listed, so another volume might share the data.
	failing := store.Failing(func(verb, _ string, _ kit.Key) error { return map[string]error{"list": errors.New("injected")}[verb] })
	if got := policyAfter(t, failing, failing, store); got != "Retain 1h" {
		t.Errorf("without the other volumes: got %q, want it retained", got)
	}

	// An undelete has begun, and the cache does not show it yet.
	must(t, store.Client().Update(t.Context(), parseVolume(overdue+" hold=a/b")))
	if got := policyAfter(t, store.Lagging(1), store.Client(), store); got != "Retain 1h" {
		t.Errorf("with a stale volume: got %q, want it retained", got)
	}
}

// storeWithPVC returns a store with objects, and with the PVC of parseVolume's volume. state describes that PVC with any of the words
// "protected" (it has our finalizer), "mounted" (it has the finalizer of Kubernetes) and "deleted".
func storeWithPVC(t *testing.T, state string, objects ...client.Object) *kittest.Store {
	pvc := &corev1.PersistentVolumeClaim{Namespace: "shop", Name: "data"}
	pvc.Spec.VolumeName = "pv"
	if strings.Contains(state, "protected") {
		pvc.Finalizers = append(pvc.Finalizers, names.UndeleteFinalizer)
	}
	if strings.Contains(state, "mounted") {
		pvc.Finalizers = append(pvc.Finalizers, "kubernetes.io/pvc-protection")
	}
	store := newStore(t, append([]client.Object{pvc}, objects...)...)
	if strings.Contains(state, "deleted") {
		must(t, store.Client().Delete(t.Context(), pvc))
	}
	return store
}

// outcome is the state that expectProtection checks.
type outcome struct {
	// volume is a text for parseVolume.
	volume string
	// finalizer says whether the PVC has our finalizer.
	finalizer bool
}

// expectProtection reconciles the PVC once, with cache as the operator's client, and checks the outcome.
func expectProtection(t *testing.T, store *kittest.Store, cache client.Client, want outcome) {
	t.Helper()
	live := store.Client()
	key := kit.Key{Namespace: "shop", Name: "data"}
	operator := DefineProtection(access.Reader{Cache: cache, Live: live}, PVCs{Reader: cache}).Reconciler(kit.Env{Client: cache, Live: live})
	_, _ = operator.Reconcile(t.Context(), reconcile.Request{NamespacedName: key}) // the outcome is checked

	var pv volume
	must(t, live.Get(t.Context(), kit.Key{Name: "pv"}, &pv))
	if got := describe(&pv); got != describe(parseVolume(want.volume)) {
		t.Errorf("the volume has %s, want %s", got, want.volume)
	}

	var pvc corev1.PersistentVolumeClaim
	must(t, client.IgnoreNotFound(live.Get(t.Context(), key, &pvc)))
	if slices.Contains(pvc.Finalizers, names.UndeleteFinalizer) != want.finalizer {
		t.Errorf("the PVC has the finalizers %v, want ours: %t", pvc.Finalizers, want.finalizer)
	}
}

// The states of a volume, as texts for parseVolume: without a protection, protected, and retained after the deletion of its PVC.
const (
	unprotected = "Bound Delete"
	protected   = "Bound Delete label=1h"
	retained    = "Bound Retain label=1h for=a"
)

func TestProtection(t *testing.T) {
	for name, c := range map[string]struct {
		// class is the argument of classWith, and pvc the state for storeWithPVC.
		class, pvc string
		// have and want are the volume before and after the reconcile, and finalizer says whether the PVC then has our finalizer.
		have, want string
		finalizer  bool
	}{
		"a bound volume keeps its policy":     {class: "1h", have: unprotected, want: protected, finalizer: true},
		"another driver":                      {class: "1h", have: "Bound Delete driver=ebs.csi.aws.com", want: unprotected},
		"an invalid time":                     {class: "0h", have: unprotected, want: unprotected},
		"a retained volume":                   {class: "1h", pvc: "protected", have: "Bound Retain", want: "Bound Retain"},
		"a new time":                          {class: "2d", pvc: "protected", have: protected, want: "Bound Delete label=2d", finalizer: true},
		"an invalid time keeps the old":       {class: "1 week", pvc: "protected", have: protected, want: protected, finalizer: true},
		"Delete after an unfinished undelete": {class: "1h", have: protected + " for=b hold=a/b", want: protected, finalizer: true},
		"turned off":                          {class: "off", pvc: "protected", have: protected, want: unprotected},
		"turned off during the deletion":      {class: "off", pvc: "protected mounted deleted", have: protected, want: unprotected},
		"deleted":                             {class: "1h", pvc: "protected deleted", have: protected + " expires=0s", want: retained},
		"deleted with its class":              {class: "deleted", pvc: "protected deleted", have: protected, want: retained},
		"deleted while mounted":               {class: "1h", pvc: "protected mounted deleted", have: protected, want: protected, finalizer: true},
		"deleted before it was protected":     {class: "1h", pvc: "mounted deleted", have: unprotected, want: unprotected},
		"deleted after its owner set Retain":  {class: "1h", pvc: "protected deleted", have: "Bound Retain label=1h", want: "Bound Retain label=1h"},
		"after a crash":                       {class: "1h", pvc: "protected deleted", have: retained, want: retained},
		"the volume of another PVC":           {class: "1h", pvc: "protected deleted", have: protected + " uid=", want: protected},
		"the driver removes it":               {class: "1h", pvc: "protected deleted", have: "Released Delete", want: "Released Delete"},
	} {
		t.Run(name, func(t *testing.T) {
			store := storeWithPVC(t, c.pvc, parseVolume(c.have))
			if class := classWith(c.class); class != nil {
				must(t, store.Client().Create(t.Context(), class))
			}
			expectProtection(t, store, store.Client(), outcome{volume: c.want, finalizer: c.finalizer})
		})
	}
}

// The operator's cache strips a PVC, so the saved one must come from the API server. No deletion waits for that write.
func TestDeletedPVCIsSavedOnItsVolume(t *testing.T) {
	key := kit.Key{Namespace: "shop", Name: "data"}
	for name, c := range map[string]struct {
		note               string
		refused, wantSaved bool
	}{
		"it is saved":              {note: "from Git", wantSaved: true},
		"it is too large":          {note: strings.Repeat("x", maxSavedSize)},
		"a policy refuses to save": {note: "from Git", refused: true},
	} {
		t.Run(name, func(t *testing.T) {
			store := storeWithPVC(t, "protected", parseVolume(protected), classWith("1h"))
			pvc := &corev1.PersistentVolumeClaim{}
			must(t, store.Client().Get(t.Context(), key, pvc))
			pvc.Annotations = map[string]string{"note": c.note}
			must(t, errors.Join(store.Client().Update(t.Context(), pvc), store.Client().Delete(t.Context(), pvc)))

			patches := 0
			operator := store.Failing(func(verb, kind string, _ kit.Key) error {
				if verb+" "+kind == "patch PersistentVolume" {
					patches++
					if c.refused && patches > 1 {
						return errors.New("denied")
					}
				}
				return nil
			})
			cache := editedPVCs{operator, func(pvc *corev1.PersistentVolumeClaim) { StripPVC(pvc) }}
			expectProtection(t, store, cache, outcome{volume: retained, finalizer: c.refused})
			expectProtection(t, store, cache, outcome{volume: retained})

			var pv volume
			must(t, store.Client().Get(t.Context(), kit.Key{Name: "pv"}, &pv))
			saved := volumes.SavedPVC(&pv, key)
			if isSaved := saved != nil && saved.Annotations["note"] == c.note; isSaved != c.wantSaved {
				t.Errorf("the volume has the PVC %v, want it saved whole: %t", saved, c.wantSaved)
			}
		})
	}
}

// editedPVCs changes each PVC that it reads.
type editedPVCs struct {
	client.Client
	edit func(*corev1.PersistentVolumeClaim)
}

func (c editedPVCs) Get(ctx context.Context, key client.ObjectKey, obj client.Object, _ ...client.GetOption) error {
	err := c.Client.Get(ctx, key, obj)
	if pvc, ok := obj.(*corev1.PersistentVolumeClaim); ok {
		c.edit(pvc)
	}
	return err
}

// A PVC with both a data source and a controller looks like a backup tool's copy, and is not protected during its first day.
func TestTemporaryCopies(t *testing.T) {
	source := &corev1.TypedObjectReference{Kind: "VolumeSnapshot", Name: "hourly"}
	controller := []metav1.OwnerReference{{APIVersion: "volsync.backube/v1alpha1", Kind: "ReplicationSource", Name: "data", UID: "b", Controller: new(true)}}
	for name, c := range map[string]struct {
		source     *corev1.TypedObjectReference
		owners     []metav1.OwnerReference
		age        time.Duration
		have, want string
	}{
		"a backup tool's copy":            {source: source, owners: controller, age: time.Minute, have: unprotected, want: unprotected},
		"a restored database after a day": {source: source, owners: controller, age: 25 * time.Hour, have: unprotected, want: protected},
		"the user labels a copy":          {source: source, owners: controller, age: time.Minute, have: "Bound Delete label=1d", want: protected},
		"a volume that a user restores":   {source: source, age: time.Minute, have: unprotected, want: protected},
		"a database's new, empty volume":  {owners: controller, age: time.Minute, have: unprotected, want: protected},
	} {
		t.Run(name, func(t *testing.T) {
			store := storeWithPVC(t, "", parseVolume(c.have), classWith("1h"))

			cache := editedPVCs{store.Client(), func(pvc *corev1.PersistentVolumeClaim) {
				pvc.Spec.DataSourceRef = c.source
				pvc.OwnerReferences = c.owners
				pvc.CreationTimestamp = metav1.NewTime(time.Now().Add(-c.age))
				StripPVC(pvc) // as the operator's cache does
			}}
			expectProtection(t, store, cache, outcome{volume: c.want, finalizer: c.want == protected})
		})
	}
}

// A PersistentVolume that is itself being deleted keeps the policy Delete. With Retain, it would leave its data in Ceph.
func TestDeletedVolumeObjectIsNotRetained(t *testing.T) {
	pv := parseVolume(protected)
	pv.Finalizers = []string{"kubernetes.io/pv-protection"}
	store := storeWithPVC(t, "protected deleted", pv, classWith("1h"))
	must(t, store.Client().Delete(t.Context(), pv))
	expectProtection(t, store, store.Client(), outcome{volume: protected, finalizer: false})
}

// A deleted PVC must keep its finalizer if a request fails, or if the cache is behind.
func TestStaleOrFailedRequestsReleaseNoPVC(t *testing.T) {
	for _, request := range []string{"get StorageClass", "get PersistentVolume", "patch PersistentVolume"} {
		store := storeWithPVC(t, "protected deleted", parseVolume(protected), classWith("1h"))
		failing := store.Failing(func(verb, kind string, _ kit.Key) error {
			return map[string]error{request: errors.New("injected")}[verb+" "+kind]
		})
		expectProtection(t, store, failing, outcome{volume: protected, finalizer: true})
	}

	// The cache misses the last write, which is edit.
	for _, c := range []struct {
		class, have, want string
		edit              client.Object
	}{
		{class: "off", have: protected, edit: classWith("1h"), want: protected},
		{class: "1h", have: "Bound Retain", edit: parseVolume(unprotected), want: unprotected},
		{class: "1h", have: protected, edit: parseVolume("Bound Retain"), want: "Bound Retain"},
	} {
		store := storeWithPVC(t, "protected deleted", parseVolume(c.have), classWith(c.class))
		must(t, store.Client().Update(t.Context(), c.edit))
		expectProtection(t, store, store.Lagging(1), outcome{volume: c.want, finalizer: true})
	}
}

func limitedClass(limit string) *storagev1.StorageClass {
	class := classWith("1h")
	class.Annotations[names.KeepDeletedLimitAnnotation] = limit
	return class
}

func TestLimitAffectsOnlyNewVolumesOfItsNamespace(t *testing.T) {
	for name, c := range map[string]struct {
		class *storagev1.StorageClass
		// Two deleted volumes of this size are in this namespace.
		namespace, size string
		// pvc is the state for storeWithPVC. That PVC is in the namespace shop, and have and want are its volume.
		pvc, have, want string
		// reported says whether the condition names the namespace of the deleted volumes.
		reported bool
	}{
		"below the default": {class: classWith("1h"), namespace: "shop", size: "49Gi", have: unprotected, want: protected},
		"at the default":    {class: classWith("1h"), namespace: "shop", size: "50Gi", have: unprotected, want: unprotected, reported: true},
		"raised":            {class: limitedClass("1Ti"), namespace: "shop", size: "50Gi", have: unprotected, want: protected},
		"tiny volumes":      {class: limitedClass("2Gi"), namespace: "shop", size: "1Mi", have: unprotected, want: unprotected, reported: true},
		"another namespace": {class: classWith("1h"), namespace: "web", size: "50Gi", have: unprotected, want: protected, reported: true},
		"protected before": {
			class: classWith("1h"), namespace: "shop", size: "50Gi",
			pvc: "protected deleted", have: protected, want: retained, reported: true,
		},
		"a forged finalizer": {
			class: classWith("1h"), namespace: "shop", size: "50Gi",
			pvc: "protected deleted", have: unprotected, want: unprotected, reported: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			objects := []client.Object{c.class, parseVolume(c.have)}
			for _, name := range []string{"first", "second"} {
				pv := parseVolume(overdue)
				pv.Name = name
				pv.Spec.ClaimRef.Namespace = c.namespace
				pv.Spec.Capacity = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse(c.size)}
				Cached(pv)
				objects = append(objects, pv)
			}

			store := storeWithPVC(t, c.pvc, objects...)
			expectProtection(t, store, store.Client(), outcome{volume: c.want, finalizer: c.want == protected})

			report := Report{Cache: store.Client(), Permitted: true}
			got, err := report.Conditions(t.Context())
			must(t, err)
			failing, limited := got[0], got[1]
			if failing.Status != "" || strings.Contains(limited.Message, "namespace "+c.namespace) != c.reported {
				t.Errorf("got %+v, want no failure, and the namespace named: %t", got, c.reported)
			}
		})
	}
}

// Each case has one object in the cluster. want is part of the text of the condition VolumeRetentionFailing, or empty for no condition.
func TestReport(t *testing.T) {
	foreign := classWith("1h")
	foreign.Provisioner = "ebs.csi.aws.com"
	for _, c := range []struct {
		permitted bool
		object    client.Object
		want      string
	}{
		{permitted: true, object: classWith("1h")},
		{permitted: true, object: parseVolume(overdue)},
		{permitted: true, object: classWith("1w"), want: `StorageClass class: "1w" is not a number`},
		{permitted: true, object: limitedClass("100"), want: `"100" is not a size`},
		{permitted: true, object: foreign, want: "not a Ceph CSI driver"},
		{permitted: false, object: classWith("off")},
		{permitted: false, object: parseVolume("Released Retain")},
		{permitted: false, object: classWith("1h"), want: "set enableUndelete"},
		{permitted: false, object: parseVolume("Bound Delete label=1h"), want: "deleted PVCs: kubectl castellan volume purge --all"},
	} {
		reader := newStore(t, c.object).Client()
		report := Report{Cache: reader, Live: reader, Permitted: c.permitted}
		found, err := report.Conditions(t.Context())
		must(t, err)
		if got := found[0]; !strings.Contains(got.Message, c.want) || (got.Status == "") != (c.want == "") {
			t.Errorf("permitted: %t, %s: got %+v, want %q", c.permitted, kit.Name(c.object), got, c.want)
		}
	}
}

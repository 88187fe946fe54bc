package retention

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var shortKeys = map[string]string{"expires": names.ExpiresAtAnnotation, "for": names.DeletedClaimAnnotation, "hold": names.UndeletingAnnotation}

// parse reads "PHASE POLICY [label=|expires=|for=|hold=|uid=|driver=VALUE]...". An expiry time may be a duration from the epoch.
func parse(text string) *volume {
	f := strings.Fields(text)
	pv := &volume{ObjectMeta: metav1.ObjectMeta{Name: "pv"}, Status: corev1.PersistentVolumeStatus{Phase: corev1.PersistentVolumePhase(f[0])}}
	pv.Spec.PersistentVolumeReclaimPolicy, pv.Spec.StorageClassName = corev1.PersistentVolumeReclaimPolicy(f[1]), "class"
	pv.Spec.CSI, pv.Spec.ClaimRef = &corev1.CSIPersistentVolumeSource{Driver: "x.rbd.csi.ceph.com"}, &corev1.ObjectReference{UID: "a"}
	for _, field := range f[2:] {
		key, value, _ := strings.Cut(field, "=")
		if d, err := time.ParseDuration(value); err == nil && key == "expires" {
			value = kittest.Epoch().Add(d).Format(time.RFC3339)
		}
		switch key {
		case "label":
			metav1.SetMetaDataLabel(&pv.ObjectMeta, names.RetentionLabel, value)
		case "uid":
			pv.Spec.ClaimRef = &corev1.ObjectReference{}
		case "driver":
			pv.Spec.CSI.Driver = value
		default:
			metav1.SetMetaDataAnnotation(&pv.ObjectMeta, shortKeys[key], value)
		}
	}
	return pv
}

func describe(pv *volume) string {
	return fmt.Sprint(pv.Spec.PersistentVolumeReclaimPolicy, pv.Labels, pv.Annotations)
}

// classWith returns a class with a retention time, without one for "off", and none for "deleted".
func classWith(retention string) *storagev1.StorageClass {
	class := &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "class"}, Provisioner: "x.rbd.csi.ceph.com"}
	if retention == "deleted" {
		return nil
	} else if retention != "off" {
		metav1.SetMetaDataAnnotation(&class.ObjectMeta, names.KeepDeletedAnnotation, retention)
	}
	return class
}

func TestPlan(t *testing.T) {
	const kept, due = "Released Retain label=1h for=a expires=1s", "Released Retain label=1h for=a expires=0s"
	for name, c := range map[string]struct{ class, have, want string }{
		"a bound volume is protected":         {"1h", "Bound Delete", "Bound Retain label=1h"},
		"not while the driver removes it":     {"1h", "Released Delete", ""},
		"not that of another driver":          {"1h", "Bound Delete driver=ebs.csi.aws.com", ""},
		"not with an invalid time":            {"0h", "Bound Delete", ""},
		"not after a user has set Delete":     {"2h", "Bound Delete label=1h", ""},
		"a retained volume stays so":          {"off", "Bound Retain", ""},
		"and gets no label":                   {"1h", "Bound Retain", ""},
		"and never expires":                   {"1h", "Released Retain for=a expires=0s", ""},
		"steady":                              {"1h", "Bound Retain label=1h", ""},
		"a new time":                          {"2d", "Bound Retain label=1h", "Bound Retain label=2d"},
		"an invalid time keeps the old":       {"1 week", "Bound Retain label=1h", ""},
		"so does a deleted class":             {"deleted", "Bound Retain label=1h", ""},
		"turned off":                          {"off", "Bound Retain label=1h", "Bound Delete"},
		"the PVC is deleted":                  {"1s", "Released Retain label=1h", "Released Retain label=1h for=a expires=1h"},
		"with an invalid label":               {"1h", "Released Retain label=x", ""},
		"not yet":                             {"1s", kept, ""},
		"turning off expires nothing early":   {"off", kept, ""},
		"nor does deleting the class":         {"deleted", kept, ""},
		"expiry":                              {"1h", due, "Released Delete"},
		"expiry without a class":              {"deleted", due, "Released Delete"},
		"not long after its time":             {"1h", "Released Retain label=1h for=a expires=-61m", "Released Retain label=1h for=a expires=1h"},
		"not during an undelete":              {"1h", due + " hold=a/b", ""},
		"not while it waits for a PVC":        {"off", due + " uid=", ""},
		"not by the time of an earlier PVC":   {"1h", "Released Retain label=1h for=b expires=0s", "Released Retain label=1h for=a expires=1h"},
		"not by a time that cannot be parsed": {"1h", "Released Retain label=1h for=a expires=2040", ""},
		"bound again":                         {"1h", "Bound Retain label=1h for=b expires=0s hold=a/b", "Bound Retain label=1h"},
	} {
		pv := parse(c.have)
		plan, got, want := controller{}.Plan(pv, observed{now: kittest.Epoch(), class: classWith(c.class)}), "", ""
		if len(plan.Do) > 0 {
			got = describe(plan.Do[0].(kit.Patch).To.(*volume))
		}
		if c.want != "" {
			want = describe(parse(c.want))
		}
		if got != want || c.have == kept && plan.Next != time.Second {
			t.Errorf("%s: got %q and a requeue after %v, want %q", name, got, plan.Next, want)
		}
	}
}

func newStore(t *testing.T, objects ...client.Object) *kittest.Store {
	scheme := runtime.NewScheme()
	must(t, errors.Join(clientgoscheme.AddToScheme(scheme), cephv1.AddToScheme(scheme)))
	store, err := kittest.NewStore(scheme, objects...)
	must(t, err)
	return store
}

const overdue = "Released Retain label=1h for=a expires=-1m"

// policyAfter reconciles the volume once.
func policyAfter(t *testing.T, cache client.Client, live client.Reader, store *kittest.Store) string {
	_, _ = Define(access.Reader{Cache: cache, Live: live}).Reconciler(kit.Env{Client: cache, Live: live, Clock: clocktesting.NewFakeClock(kittest.Epoch())}).
		Reconcile(t.Context(), reconcile.Request{NamespacedName: kit.Key{Name: "pv"}}) // the outcome is checked
	var pv volume
	must(t, store.Client().Get(t.Context(), kit.Key{Name: "pv"}, &pv))
	return fmt.Sprint(pv.Spec.PersistentVolumeReclaimPolicy, " ", pv.Labels[names.RetentionLabel])
}

func TestPolicyOfAnotherOwnerIsKept(t *testing.T) {
	for manager, want := range map[string]string{"castellan": "Delete ", "kubectl-castellan": "Delete ", "kubectl-patch": "Retain "} {
		for _, state := range []string{overdue, "Bound Retain label=1h"} {
			store, owned := newStore(t, parse(state), classWith("off")), parse(state)
			owned.ManagedFields = []metav1.ManagedFieldsEntry{{
				Manager: manager, Operation: metav1.ManagedFieldsOperationUpdate, APIVersion: "v1", FieldsType: "FieldsV1",
				FieldsV1: &metav1.FieldsV1{Raw: []byte(`{"f:spec":{"f:persistentVolumeReclaimPolicy":{}}}`)},
			}}
			class := classWith("off")
			must(t, store.Client().Get(t.Context(), kit.Key{Name: "class"}, class))
			live := fake.NewClientBuilder().WithReturnManagedFields().WithObjects(owned, class).Build()
			if got := policyAfter(t, store.Client(), live, store); got != want {
				t.Errorf("%s, set by %s: got %q, want %q", state, manager, got, want)
			}
		}
	}
}

func TestSharedDataIsKept(t *testing.T) {
	const uuid = "11111111-2222-3333-4444-555555555555"
	const handle = "0001-0009-rook-ceph-0000000000000002-" + uuid
	for _, c := range []struct{ handle, rootPath, want string }{
		{handle, "", "Retain "},
		{"csi-vol-" + uuid, "", "Retain "},
		{"static", "/volumes/csi/csi-vol-" + uuid + "/x", "Retain "},
		{strings.ReplaceAll(handle, "5", "6"), "", "Delete "},
	} {
		for _, state := range []string{overdue, "Bound Retain label=1h"} {
			pv, other := parse(state), parse("Bound Retain")
			pv.Spec.CSI.VolumeHandle, other.Name, other.Spec.CSI.VolumeHandle = handle, "other", c.handle
			other.Spec.CSI.VolumeAttributes = map[string]string{"rootPath": c.rootPath}
			Cached(pv)
			Cached(other)
			store := newStore(t, pv, other, classWith("off"))
			if got := policyAfter(t, store.Client(), store.Client(), store); got != c.want {
				t.Errorf("%s, next to %+v: got %q", state, c, got)
			}
		}
	}
}

func TestStaleOrFailedReadsEndNoRetention(t *testing.T) {
	for _, kind := range []string{"StorageClass", "PersistentVolume"} {
		store := newStore(t, parse(overdue), classWith("off"))
		failing := store.Failing(func(_, k string, _ kit.Key) error { return map[string]error{kind: errors.New("injected")}[k] })
		cache := map[string]client.Client{"StorageClass": failing, "PersistentVolume": store.Client()}[kind]
		if got := policyAfter(t, cache, failing, store); got != "Retain 1h" {
			t.Errorf("without the %s: %s", kind, got)
		}
	}
	for state, edit := range map[string]client.Object{overdue: parse(overdue + " hold=a/b"), "Bound Retain label=1h": classWith("1h")} {
		store := newStore(t, parse(state), classWith("off"))
		must(t, store.Client().Update(t.Context(), edit))
		if got := policyAfter(t, store.Lagging(1), store.Client(), store); got != "Retain 1h" {
			t.Errorf("with a stale %s: %s", kit.KindOf(edit), got)
		}
	}
}

func TestReport(t *testing.T) {
	foreign := classWith("1h")
	foreign.Provisioner = "ebs.csi.aws.com"
	for _, c := range []struct {
		permitted bool
		object    client.Object
		want      string
	}{
		{true, classWith("1h"), ""},
		{true, parse(overdue), ""},
		{true, classWith("1w"), `StorageClass class: "1w" is not a number`},
		{true, foreign, "not a Ceph CSI driver"},
		{false, classWith("off"), ""},
		{false, parse("Released Retain"), ""},
		{false, classWith("1h"), "set enableUndelete"},
		{false, parse("Bound Retain label=1h"), "volume purge --all"},
	} {
		reader := newStore(t, c.object).Client()
		r := reporter{access.Reader{Cache: reader, Live: reader}, c.permitted}
		found, err := r.Observe(t.Context(), nil)
		must(t, err)
		if got := r.Plan(nil, found).Conditions[0]; !strings.Contains(got.Message, c.want) || (got.Status == "") != (c.want == "") {
			t.Errorf("permitted: %t, %s: got %+v, want %q", c.permitted, kit.Name(c.object), got, c.want)
		}
	}
}

package plugin_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// world is a namespace with a CephCluster and osd.5.
type world struct {
	*testing.T
	client.Client
	ns      string
	out     bytes.Buffer
	plugin  *plugin.Plugin
	cluster *cephv1.CephCluster
	osd     *appsv1.Deployment
}

func newWorld(t *testing.T) *world {
	t.Helper()
	s := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{clientgoscheme.AddToScheme, cephv1.AddToScheme, csiv1.AddToScheme} {
		if err := add(s); err != nil {
			t.Fatal(err)
		}
	}
	store, err := kittest.NewStore(s)
	if err != nil {
		t.Fatal(err)
	}
	store.Clock(time.Now)
	w := &world{T: t, Client: store.Client(), ns: "storage"}
	w.plugin = &plugin.Plugin{Client: w.Client, In: strings.NewReader(""), Out: &w.out, Now: time.Now, PollInterval: 20 * time.Millisecond}
	w.cluster = &cephv1.CephCluster{ObjectMeta: metav1.ObjectMeta{Name: "rook-ceph", Namespace: w.ns}}
	w.cluster.Spec.DataDirHostPath = "/var/lib/rook"
	w.create(w.cluster)
	labels := map[string]string{"app": spec.App, names.OSDIDLabel: "5"}
	w.osd = &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: spec.Name(5), Namespace: w.ns, Labels: labels, Annotations: map[string]string{"mine": "stays"}},
		Spec: appsv1.DeploymentSpec{Selector: &metav1.LabelSelector{MatchLabels: labels}, Template: corev1.PodTemplateSpec{
			ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "osd", Image: "x"}}},
		}},
	}
	w.create(w.osd)
	return w
}

func (w *world) create(o client.Object) {
	w.Helper()
	if err := w.Create(w.Context(), o); err != nil {
		w.Fatal(err)
	}
}

func (w *world) where() plugin.Target { return plugin.Target{Namespace: w.ns, Explicit: true} }

// annotations returns the current annotations of osd.5.
func (w *world) annotations() map[string]string {
	w.Helper()
	if err := w.Get(w.Context(), client.ObjectKeyFromObject(w.osd), w.osd); err != nil {
		w.Fatal(err)
	}
	return w.osd.Annotations
}

// annotate sets annotations of osd.5 as the operator does; "" takes one away.
func (w *world) annotate(pairs ...string) {
	w.Helper()
	before := w.osd.DeepCopy()
	for i := 0; i < len(pairs); i += 2 {
		if pairs[i+1] == "" {
			delete(w.osd.Annotations, pairs[i])
		} else {
			w.osd.Annotations[pairs[i]] = pairs[i+1]
		}
	}
	if err := w.Patch(w.Context(), w.osd, client.MergeFrom(before)); err != nil {
		w.Fatal(err)
	}
}

// report writes replacements to the CephCluster status.
func (w *world) report(list ...cephv1.OSDReplacement) {
	w.Helper()
	before := w.cluster.DeepCopy()
	w.cluster.Status.CephStorage = &cephv1.CephStorage{Replacements: list}
	if err := w.Status().Patch(w.Context(), w.cluster, client.MergeFrom(before)); err != nil {
		w.Fatal(err)
	}
}

func (w *world) ask(request func(plugin.OSD) (plugin.Request, error)) error {
	w.Helper()
	_, err := w.plugin.Submit(w.Context(), w.where(), 5, request)
	return err
}

// show returns a function that prints a command's result as the command line does.
func show(p *plugin.Plugin, format plugin.Format) func(plugin.Result, error) error {
	return func(r plugin.Result, err error) error {
		if err != nil {
			return err
		}
		return format.Print(p.Out, r)
	}
}

func replace(with string) func(plugin.OSD) (plugin.Request, error) {
	return func(o plugin.OSD) (plugin.Request, error) { return plugin.RequestReplace(o, with, spec.NoConsent) }
}

// Requesting, naming a disk, a late cancel and abandoning change only the expected annotations.
func TestWrites(t *testing.T) {
	w := newWorld(t)
	if err := w.ask(replace("")); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(map[string]string{"mine": "stays", "osd.rook.io/replace": "yes-really-replace-osd-5"}, w.annotations()); diff != "" {
		t.Errorf("asked (-want +got):\n%s", diff)
	}
	version := w.osd.ResourceVersion
	if err := w.ask(replace("")); err != nil {
		t.Fatal(err)
	}
	if w.annotations(); w.osd.ResourceVersion != version {
		t.Error("asking again has written")
	}
	if err := w.ask(plugin.RequestCancel); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(map[string]string{"mine": "stays"}, w.annotations()); diff != "" {
		t.Errorf("cancelled (-want +got):\n%s", diff)
	}
	const disk = "/dev/disk/by-id/wwn-0x1"
	if err := w.ask(replace(disk)); err != nil {
		t.Fatal(err)
	}
	w.annotations()
	w.annotate(names.ReplaceInProgressAnnotation, "true", names.ReadyForSwapAnnotation, "true")
	w.report(cephv1.OSDReplacement{ID: 5, Phase: cephv1.OSDReplacementReadyForSwap})
	if err := w.ask(plugin.RequestCancel); err == nil || !strings.Contains(err.Error(), "destroyed already") {
		t.Errorf("cancelling a destroyed OSD: %v", err)
	}
	confirm := func(given string) func(plugin.OSD) (plugin.Request, error) {
		return func(o plugin.OSD) (plugin.Request, error) {
			r, err := plugin.RequestAbandon(o)
			if err != nil {
				return r, err
			}
			return r, w.plugin.Confirm("It is purged.", spec.AbandonConfirmation(5), given)
		}
	}
	for _, given := range []string{"", "yes", "yes-really-purge-osd-6"} {
		if err := w.ask(confirm(given)); err == nil || w.annotations()[names.ReplaceAbandonAnnotation] != "" {
			t.Errorf("%q: %v, %v", given, err, w.annotations())
		}
	}
	w.plugin.Interactive = true
	for _, typed := range []string{"yes\n", ""} {
		w.plugin.In = strings.NewReader(typed)
		if err := w.ask(confirm("")); err == nil || w.annotations()[names.ReplaceAbandonAnnotation] != "" {
			t.Errorf("typed %q: %v", typed, err)
		}
	}
	w.plugin.In = strings.NewReader("yes-really-purge-osd-5\n")
	if err := w.ask(confirm("")); err != nil {
		t.Fatal(err)
	}
	if got := w.annotations()[names.ReplaceAbandonAnnotation]; got != "yes-really-purge-osd-5" {
		t.Errorf("abandoned: %q", got)
	}
}

// A concurrent update is not overwritten: the request is validated again.
func TestRace(t *testing.T) {
	w := newWorld(t)
	raced := false
	err := w.ask(func(o plugin.OSD) (plugin.Request, error) {
		if !raced {
			raced = true
			w.annotations()
			w.annotate(names.ReplaceInProgressAnnotation, "true", names.ReplaceAnnotation, "yes-really-replace-osd-5", names.ReadyForSwapAnnotation, "true")
			return plugin.Request{Remove: []string{names.ReplaceAnnotation}, Message: "made on an old state"}, nil
		}
		return plugin.RequestCancel(o)
	})
	if err == nil || !strings.Contains(err.Error(), "destroyed already") {
		t.Errorf("%v", err)
	}
	if w.annotations()[names.ReplaceAnnotation] == "" {
		t.Error("the request made on an old state was carried out")
	}
}

func TestNoSuchOSD(t *testing.T) {
	w := newWorld(t)
	_, err := w.plugin.Submit(t.Context(), w.where(), 7, replace(""))
	if err == nil || !strings.Contains(err.Error(), "no osd.7") || !strings.Contains(err.Error(), "OSDs there: 5") {
		t.Errorf("%v", err)
	}
	_, err = w.plugin.Submit(t.Context(), plugin.Target{Namespace: "default", Explicit: true}, 5, replace(""))
	if err == nil || !strings.Contains(err.Error(), "no CephCluster in namespace default") {
		t.Errorf("%v", err)
	}
}

// A replacement is followed to its end.
func TestFollow(t *testing.T) {
	w := newWorld(t)
	if err := w.ask(replace("")); err != nil {
		t.Fatal(err)
	}
	w.annotations()
	done := make(chan error, 1)
	observed := make(chan string, 100)
	w.plugin.Out = lines(observed)
	go func() { done <- w.plugin.Follow(t.Context(), w.cluster, 5, plugin.Request{}) }()
	expect := func(part string) {
		t.Helper()
		for {
			select {
			case line := <-observed:
				if strings.Contains(line, part) {
					return
				}
			case err := <-done:
				t.Fatalf("it ended before %q: %v", part, err)
			case <-time.After(10 * time.Second):
				t.Fatalf("%q is not shown", part)
			}
		}
	}
	expect("waiting for the operator")
	w.annotate(names.ReplaceInProgressAnnotation, "true")
	w.report(cephv1.OSDReplacement{ID: 5, Phase: cephv1.OSDReplacementDraining, Progress: "10% (9 of 10 PGs left)", Since: metav1.Now()})
	expect("Draining  10%")
	w.annotate(names.ReadyForSwapAnnotation, "true")
	w.report(cephv1.OSDReplacement{ID: 5, Phase: cephv1.OSDReplacementReadyForSwap, WaitingFor: "pull the disk (serial S1)", Since: metav1.Now()})
	expect("pull the disk (serial S1)")
	w.report(cephv1.OSDReplacement{ID: 5, Phase: cephv1.OSDReplacementProvisioning, Since: metav1.Now()})
	expect("Provisioning")
	w.annotate(names.ReplaceInProgressAnnotation, "", names.ReadyForSwapAnnotation, "", names.ReplaceAnnotation, "")
	w.report()
	expect("starting")
	before := w.osd.DeepCopy()
	w.osd.Status.Replicas, w.osd.Status.ReadyReplicas, w.osd.Status.AvailableReplicas = 1, 1, 1
	if err := w.Status().Patch(t.Context(), w.osd, client.MergeFrom(before)); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	expectEnd := <-observed
	if !strings.Contains(expectEnd, "replaced, and running on its new disk") {
		t.Errorf("the end is %q", expectEnd)
	}
}

func TestFollowAbandonedBeforeFirstPoll(t *testing.T) {
	w := newWorld(t)
	if err := w.Delete(t.Context(), w.osd); err != nil {
		t.Fatal(err)
	}
	err := w.plugin.Follow(t.Context(), w.cluster, 5, plugin.Request{Set: map[string]string{names.ReplaceAbandonAnnotation: spec.AbandonConfirmation(5)}})
	if err != nil || !strings.Contains(w.out.String(), "abandoned and purged") {
		t.Errorf("%q, %v", w.out.String(), err)
	}
}

// lines sends each written line to a channel.
type lines chan string

func (l lines) Write(b []byte) (int, error) {
	l <- string(b)
	return len(b), nil
}

// Interrupting a watch prints that the replacement continues.
func TestFollowInterrupted(t *testing.T) {
	w := newWorld(t)
	if err := w.ask(replace("")); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := w.plugin.Follow(ctx, w.cluster, 5, plugin.Request{}); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(w.out.String(), "the replacement continues") {
		t.Errorf("%s", w.out.String())
	}
}

func TestStatus(t *testing.T) {
	w := newWorld(t)
	devices, err := json.Marshal([]wire.Device{{Path: "/dev/sdb", Type: "disk", Size: 1 << 40, Reason: "HasData", Message: "it has an ext4 file system"}})
	if err != nil {
		t.Fatal(err)
	}
	w.create(&corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: spec.StatusMap("worker-1"), Namespace: w.ns,
			Labels: map[string]string{"app": "rook-ceph-osd", "status": "provisioning", "node": "worker-1"}},
		Data: map[string]string{"devices": string(devices)},
	})
	w.report(cephv1.OSDReplacement{ID: 5, Phase: cephv1.OSDReplacementDraining, Progress: "1%"})
	if err := show(w.plugin, "")(w.plugin.Status(t.Context(), w.where())); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{w.ns + "/rook-ceph", "is the operator running?", "osd.5", "Draining", "worker-1", "/dev/sdb", "1 TiB", "HasData",
		"it has an ext4 file system"} {
		if !strings.Contains(w.out.String(), want) {
			t.Errorf("status is without %q:\n%s", want, w.out.String())
		}
	}
	w.out.Reset()
	if err := show(w.plugin, "")(w.plugin.Replacements(t.Context(), w.where())); err != nil || !strings.Contains(w.out.String(), "osd.5") {
		t.Errorf("%v: %s", err, w.out.String())
	}
	w.out.Reset()
	var list []cephv1.OSDReplacement
	err = errors.Join(show(w.plugin, "json")(w.plugin.Replacements(t.Context(), w.where())), json.Unmarshal(w.out.Bytes(), &list))
	if err != nil || len(list) != 1 || list[0].ID != 5 || list[0].Phase != cephv1.OSDReplacementDraining {
		t.Errorf("%v: %s", err, w.out.String())
	}
}

const uuid = "b0285c97-a0ce-11eb-8c66-0242ac110002"

// The destination is found from the drivers' ConfigMap, and pool names from
// CephBlockPools.
func TestDestination(t *testing.T) {
	w := newWorld(t)
	handle := func(profile, pool string) string {
		return "0001-" + strings.Repeat("0", 2) + hex(len(profile)) + "-" + profile + "-000000000000000" + pool + "-" + uuid
	}
	w.create(&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "ceph-csi-config", Namespace: w.ns}, Data: map[string]string{
		"config.json": `[{"clusterID":"` + w.ns + `","monitors":["10.0.0.1:3300"],"replicationDestination":` +
			`{"remoteClusterID":"west","rbd":{"remotePoolMapping":{"replicapool":{"poolID":"5"}}}}}]`,
	}})
	pool := &cephv1.CephBlockPool{ObjectMeta: metav1.ObjectMeta{Name: "replicapool", Namespace: w.ns}}
	pool.Spec.Replicated.Size = 3
	w.create(pool)
	before := pool.DeepCopy()
	pool.Status.PoolID = 2
	if err := w.Status().Patch(t.Context(), pool, client.MergeFrom(before)); err != nil {
		t.Fatal(err)
	}
	if err := w.plugin.Destination(t.Context(), w.where(), handle(w.ns, "2")); err != nil {
		t.Fatal(err)
	}
	if want := "0001-0004-west-0000000000000005-" + uuid; !strings.Contains(w.out.String(), want) ||
		!strings.Contains(w.out.String(), `"replicapool" is mapped`) {
		t.Errorf("the answer is without %s:\n%s", want, w.out.String())
	}
	w.out.Reset()
	if err := w.plugin.Destination(t.Context(), w.where(), handle(w.ns, "7")); err != nil || !strings.Contains(w.out.String(), "if it is any other") {
		t.Errorf("an unknown pool: %v\n%s", err, w.out.String())
	}
	if err := w.plugin.Destination(t.Context(), w.where(), "my-volume"); err == nil || !strings.Contains(err.Error(), "spec.csi.volumeHandle") {
		t.Errorf("no handle: %v", err)
	}
	if err := w.plugin.Destination(t.Context(), plugin.Target{Namespace: "default", Explicit: true}, handle(w.ns, "2")); err == nil ||
		!strings.Contains(err.Error(), "no CSI driver is installed") {
		t.Errorf("no configuration: %v", err)
	}
}

func hex(n int) string {
	const digits = "0123456789abcdef"
	return string([]byte{digits[n>>4], digits[n&15]})
}

// One command requests, and one cancels, the replacement of all OSDs on a metadata device.
func TestRequestForAMetadataDevice(t *testing.T) {
	w := newWorld(t)
	record := func(id int, device string) string {
		return fmt.Sprintf(`{"id":%d,"uuid":"u%[1]d","data":{"serial":"HDD%[1]d"},"db":{"serial":%q}}`, id, device)
	}
	w.annotate(names.OSDRecordAnnotation, record(5, "FAST"))
	for id, o := range map[int]struct{ host, device string }{6: {"", "FAST"}, 7: {"", "OTHER"}, 8: {"elsewhere", "FAST"}} {
		d := &appsv1.Deployment{Spec: *w.osd.Spec.DeepCopy(), ObjectMeta: metav1.ObjectMeta{Name: spec.Name(id), Namespace: w.ns,
			Labels:      map[string]string{"app": spec.App, names.OSDIDLabel: fmt.Sprint(id)},
			Annotations: map[string]string{names.OSDRecordAnnotation: record(id, o.device)}}}
		d.Spec.Template.Spec.NodeSelector = map[string]string{corev1.LabelHostname: o.host}
		w.create(d)
	}
	expect := func(when string, want ...string) {
		t.Helper()
		var list appsv1.DeploymentList
		if err := w.List(t.Context(), &list, client.InNamespace(w.ns)); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, d := range list.Items {
			if value := d.Annotations[names.ReplaceMetadataDeviceAnnotation]; value != "" {
				got = append(got, value)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: requests %v, want %v", when, got, want)
		}
	}
	if _, err := w.plugin.SubmitMetadataSiblings(t.Context(), w.where(), 5, plugin.ReplaceOptions{Consent: spec.AcceptLoss}); err == nil {
		t.Error("the loss was accepted without a confirmation")
	}
	expect("unconfirmed")
	request, err := w.plugin.SubmitMetadataSiblings(t.Context(), w.where(), 5, plugin.ReplaceOptions{Consent: spec.AcceptLoss, Confirm: spec.AcceptLoss.Added(spec.MetadataConfirmation(5))})
	if err == nil {
		_, err = w.plugin.Submit(t.Context(), w.where(), 5, request)
	}
	if err != nil {
		t.Fatal(err)
	}
	expect("confirmed", spec.AcceptLoss.Added(spec.MetadataConfirmation(5)), spec.AcceptLoss.Added(spec.MetadataConfirmation(6)))
	if err := w.plugin.CancelMetadataSiblings(t.Context(), w.where(), 5); err != nil {
		t.Fatal(err)
	}
	expect("the others cancelled", spec.AcceptLoss.Added(spec.MetadataConfirmation(5)))
}

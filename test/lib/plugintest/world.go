package plugintest

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// World is a namespace with a CephCluster and osd.5.
type World struct {
	*testing.T
	client.Client
	Namespace string
	Out       bytes.Buffer
	Plugin    *plugin.Plugin
	Cluster   *cephv1.CephCluster
	OSD       *appsv1.Deployment
}

// NewWorld creates them in an API server in memory.
func NewWorld(t *testing.T) *World {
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
	w := &World{T: t, Client: store.Client(), Namespace: "storage"}
	w.Plugin = &plugin.Plugin{Client: w.Client, In: strings.NewReader(""), Out: &w.Out, Now: time.Now, PollInterval: 20 * time.Millisecond}
	w.Cluster = &cephv1.CephCluster{Name: "rook-ceph", Namespace: w.Namespace}
	w.Cluster.Spec.DataDirHostPath = "/var/lib/rook"
	w.Add(w.Cluster)
	labels := map[string]string{"app": spec.App, names.OSDIDLabel: "5"}
	w.OSD = &appsv1.Deployment{
		Name: spec.Name(5), Namespace: w.Namespace, Labels: labels, Annotations: map[string]string{"mine": "stays"},
		Spec: appsv1.DeploymentSpec{Selector: &metav1.LabelSelector{MatchLabels: labels}, Template: corev1.PodTemplateSpec{
			ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "osd", Image: "x"}}},
		}},
	}
	w.Add(w.OSD)
	return w
}

// Add creates an object.
func (w *World) Add(o client.Object) {
	w.Helper()
	if err := w.Create(w.Context(), o); err != nil {
		w.Fatal(err)
	}
}

// Target selects the cluster.
func (w *World) Target() plugin.Target { return plugin.Target{Namespace: w.Namespace, Explicit: true} }

// LatestCluster reads the CephCluster, as the command line does for a command.
func (w *World) LatestCluster() *cephv1.CephCluster { return ClusterIn(w.T, w.Plugin, w.Namespace) }

// ClusterIn reads the CephCluster of a namespace.
func ClusterIn(t testing.TB, p *plugin.Plugin, namespace string) *cephv1.CephCluster {
	t.Helper()
	cluster, err := p.Cluster(t.Context(), plugin.Target{Namespace: namespace})
	if err != nil {
		t.Fatal(err)
	}
	return cluster
}

// Annotations returns the current annotations of osd.5.
func (w *World) Annotations() map[string]string {
	w.Helper()
	if err := w.Get(w.Context(), client.ObjectKeyFromObject(w.OSD), w.OSD); err != nil {
		w.Fatal(err)
	}
	return w.OSD.Annotations
}

// Annotate sets annotations of osd.5 as the operator does; "" takes one away.
func (w *World) Annotate(pairs ...string) {
	w.Helper()
	before := w.OSD.DeepCopy()
	for i := 0; i < len(pairs); i += 2 {
		if pairs[i+1] == "" {
			delete(w.OSD.Annotations, pairs[i])
		} else {
			w.OSD.Annotations[pairs[i]] = pairs[i+1]
		}
	}
	if err := w.Patch(w.Context(), w.OSD, client.MergeFrom(before)); err != nil {
		w.Fatal(err)
	}
}

// Report writes replacements to the CephCluster status.
func (w *World) Report(list ...cephv1.OSDReplacement) {
	w.Helper()
	before := w.Cluster.DeepCopy()
	w.Cluster.Status.CephStorage = &cephv1.CephStorage{Replacements: list}
	if err := w.Status().Patch(w.Context(), w.Cluster, client.MergeFrom(before)); err != nil {
		w.Fatal(err)
	}
}

// Show returns a function that prints a command's result as the command line does.
func Show(p *plugin.Plugin, format plugin.Format) func(plugin.Result, error) error {
	return func(r plugin.Result, err error) error {
		if err != nil {
			return err
		}
		return format.Print(p.Out, r)
	}
}

// ExpectRequest checks a command's result, and an annotation of the CephCluster afterwards.
func (w *World) ExpectRequest(key, value, text string) func(plugin.Outcome, error) {
	return func(o plugin.Outcome, err error) {
		w.Helper()
		var c cephv1.CephCluster
		if err := w.Get(w.Context(), client.ObjectKeyFromObject(w.Cluster), &c); err != nil {
			w.Fatal(err)
		}
		if got := fmt.Sprint(o, err); c.Annotations[key] != value || !strings.Contains(got, text) {
			w.Errorf("annotation %q and %s, want %q and %s", c.Annotations[key], got, value, text)
		}
	}
}

// UntilWaiting returns a context that ends when the plugin reports a wait.
func (w *World) UntilWaiting() context.Context {
	ctx, cancel := context.WithCancel(w.Context())
	w.Plugin.Err = OnWrite(func(line string) {
		if strings.Contains(line, "waiting for") {
			cancel()
		}
	})
	return ctx
}

// OnWrite calls a function with each line of output.
type OnWrite func(string)

// Write implements io.Writer.
func (f OnWrite) Write(b []byte) (int, error) { f(string(b)); return len(b), nil }

// Contains checks that got has each of the words, whatever the spacing.
func Contains(t *testing.T, got any, words ...string) {
	t.Helper()
	for _, word := range words {
		if !strings.Contains(strings.Join(strings.Fields(fmt.Sprint(got)), " "), word) {
			t.Errorf("no %q in:\n%v", word, got)
		}
	}
}

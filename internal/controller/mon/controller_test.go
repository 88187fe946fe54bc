package mon

import (
	"context"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

type stores struct{ cache, live client.Client }

func newStores(t *testing.T, live ...client.Object) stores {
	t.Helper()
	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{clientgoscheme.AddToScheme, cephv1.AddToScheme} {
		if err := add(scheme); err != nil {
			t.Fatal(err)
		}
	}

	cache, err := kittest.NewStore(scheme)
	if err != nil {
		t.Fatal(err)
	}
	server, err := kittest.NewStore(scheme, live...)
	if err != nil {
		t.Fatal(err)
	}
	return stores{cache: cache.Client(), live: server.Client()}
}

// cluster returns a bootstrapped cluster with its identity and keyring Secrets.
func cluster() (*cephv1.CephCluster, []client.Object) {
	cl := &cephv1.CephCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "rook-ceph", Name: "rook-ceph", UID: "u"}}
	cl.Spec.DataDirHostPath = "/var/lib/rook"
	cl.Spec.Mon.Count = 3
	cl.Status.CephVersion = &cephv1.ClusterVersion{Image: "quay.io/ceph/ceph:v20.2.4", Version: "20.2.4-0"}
	cl.Spec.CephVersion.Image = cl.Status.CephVersion.Image
	cl.Spec.DisruptionManagement.ManagePodBudgets = true

	in := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "rook-ceph", Name: name} }
	bootstrapped := in("rook-ceph-mon")
	bootstrapped.Annotations = map[string]string{names.BootstrappedForAnnotation: "u"}
	return cl, []client.Object{
		&corev1.Secret{
			ObjectMeta: bootstrapped,
			Data:       map[string][]byte{"fsid": []byte("f"), "mon-secret": []byte("m"), "ceph-username": []byte("client.admin"), "ceph-secret": []byte("k")},
		},
		&corev1.Secret{ObjectMeta: in("rook-ceph-mons-keyring")},
	}
}

func monDeployment(id string, spec corev1.PodSpec) *appsv1.Deployment {
	labels := map[string]string{"app": "rook-ceph-mon", "mon": id}
	return &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Namespace: "rook-ceph", Name: "rook-ceph-mon-" + id, Labels: labels},
		Spec: appsv1.DeploymentSpec{
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: spec},
		},
	}
}

func observe(t *testing.T, s stores, cl *cephv1.CephCluster) (Observed, kit.Plan) {
	t.Helper()
	return observeWith(t, s, cl, cephtest.New(t))
}

func observeWith(t *testing.T, s stores, cl *cephv1.CephCluster, commander ceph.Commander) (Observed, kit.Plan) {
	t.Helper()
	ctl := &Controller{Reader: access.Reader{
		Cache:    s.cache,
		Live:     s.live,
		Dial:     func(string, conn.Config) ceph.Commander { return commander },
		Settings: func(context.Context) (settings.Settings, error) { return settings.Default(), nil },
	}}

	observed, err := ctl.Observe(kit.WithRequest(t.Context(), kit.Request{Now: kittest.Epoch(), DryRunClient: s.live}), cl)
	if err != nil {
		t.Fatal(err)
	}
	return observed, ctl.Plan(cl, observed)
}

// The cache is empty, as for another operator's objects or just after startup. A live read finds
// the existing mon and prevents bootstrap.
func TestLiveReadBeforeBootstrap(t *testing.T) {
	cl, objs := cluster()
	_, p := observe(t, newStores(t, objs...), cl)
	if len(p.Create) != 3 {
		t.Fatalf("the plan for a new cluster is %s, want three objects to be created", p)
	}

	_, p = observe(t, newStores(t, append(objs, monDeployment("b", corev1.PodSpec{}))...), cl)
	if p.Wait == nil ||
		p.Wait.Reason != "MonEndpointsLost" ||
		!strings.Contains(p.Wait.Message, "mon b has a Deployment") ||
		len(p.Create)+len(p.Apply)+len(p.Do) > 0 {
		t.Errorf("with an existing mon, the plan is %s, want only the wait MonEndpointsLost that names mon b", p)
	}

	// No bootstrap either if the identity was restored without the endpoints.
	again := cl.DeepCopy()
	again.UID = "v"
	_, p = observe(t, newStores(t, objs...), again)
	if p.Wait == nil ||
		p.Wait.Reason != "MonEndpointsLost" ||
		!strings.Contains(p.Wait.Message, "Secret rook-ceph-mon") ||
		len(p.Create)+len(p.Apply)+len(p.Do) > 0 {
		t.Errorf("with the identity of another cluster, the plan is %s, want only the wait MonEndpointsLost that names the Secret", p)
	}

	// Listed mons missing from the cache are also read live.
	list := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "rook-ceph", Name: "rook-ceph-mon-endpoints"}, Data: map[string]string{
		"data": "a=10.0.0.1:3300,b=10.0.0.2:3300,c=10.0.0.3:3300", "maxMonId": "2", "mapping": "{}",
	}}
	all := append(objs, list)
	for _, id := range []string{"a", "b", "c"} {
		all = append(all, monDeployment(id, corev1.PodSpec{}))
	}

	observed, _ := observe(t, newStores(t, all...), cl)
	if a := plan.Next(observed.State); a.Kind == plan.Start || len(observed.Deployments) != 3 {
		t.Errorf("the next step is %s with %d Deployments observed, want all three and no start", a, len(observed.Deployments))
	}
}

// A PVC-backed mon can move to another node; a host-path mon cannot.
func TestANodeThatIsGoneCountsForPinnedMonsOnly(t *testing.T) {
	for _, c := range []struct {
		name     string
		spec     corev1.PodSpec
		wantGone bool
	}{
		{name: "pinned", spec: corev1.PodSpec{NodeSelector: map[string]string{corev1.LabelHostname: "n9"}}, wantGone: true},
		{
			name: "on a volume",
			spec: corev1.PodSpec{Volumes: []corev1.Volume{{
				Name:         "ceph-daemon-data",
				VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "rook-ceph-mon-a"}},
			}}},
		},
	} {
		cl, objs := cluster()
		list := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "rook-ceph", Name: "rook-ceph-mon-endpoints"}, Data: map[string]string{
			"data": "a=10.0.0.1:3300", "maxMonId": "0", "mapping": `{"node":{"a":{"Name":"n9","Hostname":"n9","Address":"192.0.2.9"}}}`,
		}}
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1", Labels: map[string]string{corev1.LabelHostname: "n1"}}}
		s := newStores(t, append(objs, list, monDeployment("a", c.spec))...)
		if err := s.cache.Create(t.Context(), node); err != nil {
			t.Fatal(err)
		}

		observed, _ := observe(t, s, cl)
		if m := observed.State.Mons["a"]; m.NodeGone != c.wantGone {
			t.Errorf("%s: NodeGone = %t, want %t", c.name, m.NodeGone, c.wantGone)
		}
	}
}

// The endpoints are updated with optimistic locking, and created only if absent.
func TestEndpointsUseOptimisticLock(t *testing.T) {
	cl, objs := cluster()
	list := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "rook-ceph", Name: "rook-ceph-mon-endpoints"}, Data: map[string]string{
		"data": "a=10.0.0.1:3300", "maxMonId": "0", "mapping": "{}",
	}}
	s := newStores(t, append(objs, list, monDeployment("a", corev1.PodSpec{}))...)

	observed, p := observe(t, s, cl)
	found := false
	for _, o := range p.Apply {
		if o.GetName() == list.Name {
			found = true
			if _, isMap := o.(*corev1.ConfigMap); isMap && (o.GetResourceVersion() == "" || o.GetResourceVersion() != observed.Stored.ListVersion) {
				t.Errorf("the endpoints are written onto version %q, want the observed %q", o.GetResourceVersion(), observed.Stored.ListVersion)
			}
		}
	}
	if !found {
		t.Errorf("the plan is %s, want it to apply the endpoints", p)
	}
}

// Deployments are applied with the observed resourceVersion, so a stale cache cannot drop a newer
// annotation.
func TestAnnotationsUseOptimisticLock(t *testing.T) {
	cl, objs := cluster()
	list := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "rook-ceph", Name: "rook-ceph-mon-endpoints"}, Data: map[string]string{
		"data": "a=10.0.0.1:3300", "maxMonId": "0", "mapping": "{}",
	}}
	s := newStores(t, append(objs, list, monDeployment("a", corev1.PodSpec{}))...)

	observed, _ := observe(t, s, cl)
	want := observed.Rollout.Unchanged("mon.a")
	live := observed.Deployments["a"]
	if want == nil || live == nil || live.ResourceVersion == "" || want.ResourceVersion != live.ResourceVersion {
		t.Fatalf("planned for resourceVersion %q, want %q", want.GetResourceVersion(), live.GetResourceVersion())
	}

	for _, kind := range []plan.Kind{plan.MarkOut, plan.MarkIn, plan.Start} {
		var p kit.Plan
		if err := planStep(cl, observed, plan.Action{Kind: kind, IDs: []string{"a"}}, &p); err != nil {
			t.Fatal(err)
		}
		if len(p.Apply) != 1 || p.Apply[0].GetResourceVersion() != live.ResourceVersion {
			t.Errorf("%s: the plan is %s, want one Deployment applied at version %s", kind, p, live.ResourceVersion)
		}
	}
}

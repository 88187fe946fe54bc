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
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// stores are the two views that the controller has of Kubernetes: its cache, and the API server.
type stores struct{ cache, live client.Client }

// newStores returns an API server with the given objects, and an empty cache.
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

// bootstrappedCluster returns a CephCluster with its identity and keyring Secrets, but without mons.
func bootstrappedCluster() (*cephv1.CephCluster, []client.Object) {
	cl := &cephv1.CephCluster{Namespace: "rook-ceph", Name: "rook-ceph", UID: "u"}
	cl.Spec.DataDirHostPath = "/var/lib/rook"
	cl.Spec.Mon.Count = 3
	cl.Status.CephVersion = &cephv1.ClusterVersion{Image: "quay.io/ceph/ceph:v20.2.4", Version: "20.2.4-0"}
	cl.Spec.CephVersion.Image = cl.Status.CephVersion.Image
	cl.Spec.DisruptionManagement.ManagePodBudgets = new(true)

	named := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "rook-ceph", Name: name} }
	bootstrapped := named("rook-ceph-mon")
	bootstrapped.Annotations = map[string]string{names.BootstrappedForAnnotation: "u"}
	return cl, []client.Object{
		&corev1.Secret{
			ObjectMeta: bootstrapped,
			Data:       map[string][]byte{"fsid": []byte("f"), "mon-secret": []byte("m"), "ceph-username": []byte("client.admin"), "ceph-secret": []byte("k")},
		},
		&corev1.Secret{ObjectMeta: named("rook-ceph-mons-keyring")},
	}
}

func monDeployment(id string, spec corev1.PodSpec) *appsv1.Deployment {
	labels := map[string]string{"app": "rook-ceph-mon", "mon": id}
	return &appsv1.Deployment{
		Namespace: "rook-ceph", Name: "rook-ceph-mon-" + id, Labels: labels,
		Spec: appsv1.DeploymentSpec{
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: spec},
		},
	}
}

// The ports with which a mon can be listed.
const (
	msgr1Port = "6789"
	msgr2Port = "3300"
)

// runningCluster returns a cluster whose mons are deployed, listed with a port, and in quorum. The endpoints are the last object.
func runningCluster(t *testing.T, port string, ids ...string) (*cephv1.CephCluster, []client.Object, *cephtest.Cluster) {
	t.Helper()
	cl, objs := bootstrappedCluster()
	fake := cephtest.New(t)

	var pairs []string
	for i, id := range ids {
		ip := "10.96.0." + string(rune('1'+i))
		fake.BootMon(id, cephtest.MonAddrs(ip, port == msgr2Port))
		pairs = append(pairs, id+"="+ip+":"+port)
		objs = append(objs, monDeployment(id, corev1.PodSpec{}), monService(id, ip))
	}

	objs = append(objs, &corev1.ConfigMap{
		Namespace: "rook-ceph", Name: "rook-ceph-mon-endpoints",
		Data: map[string]string{
			"data": strings.Join(pairs, ","), "maxMonId": "4", "mapping": "{}", "joinedMons": strings.Join(ids, ","),
		},
	})
	return cl, objs, fake
}

// observe runs Observe and Plan against a Ceph without mons, so there is no quorum.
func observe(t *testing.T, s stores, cl *cephv1.CephCluster) (Observed, kit.Plan) {
	t.Helper()
	return observeWith(t, s, cl, cephtest.New(t))
}

// observeWith runs Observe and Plan against the given Ceph.
func observeWith(t *testing.T, s stores, cl *cephv1.CephCluster, commander ceph.Commander) (Observed, kit.Plan) {
	t.Helper()
	ctl := &Controller{
		Cache:    s.cache,
		Live:     s.live,
		Dial:     func(string, conn.Config) ceph.Commander { return commander },
		Settings: func(context.Context) (settings.Settings, error) { return settings.Default(), nil }}

	observed, err := ctl.Observe(kit.WithRequest(t.Context(), kit.Request{Now: kittest.Epoch(), DryRunClient: s.live}), cl)
	if err != nil {
		t.Fatal(err)
	}
	return observed, ctl.Plan(cl, observed)
}

// The cache is empty, as for another operator's objects or just after startup. A live read finds
// the existing mon and prevents bootstrap.
func TestLiveReadBeforeBootstrap(t *testing.T) {
	cl, objs := bootstrappedCluster()
	_, result := observe(t, newStores(t, objs...), cl)
	if len(result.Create) != 3 {
		t.Fatalf("the plan for a new cluster is %s, want three objects to be created", result)
	}

	_, result = observe(t, newStores(t, append(objs, monDeployment("b", corev1.PodSpec{}))...), cl)
	if result.Wait == nil ||
		result.Wait.Reason != "MonEndpointsLost" ||
		!strings.Contains(result.Wait.Message, "mon b has a Deployment") ||
		len(result.Create)+len(result.Apply)+len(result.Do) > 0 {
		t.Errorf("with an existing mon, the plan is %s, want only the wait MonEndpointsLost that names mon b", result)
	}

	// No bootstrap either if the identity was restored without the endpoints.
	recreated := cl.DeepCopy()
	recreated.UID = "v"
	_, result = observe(t, newStores(t, objs...), recreated)
	if result.Wait == nil ||
		result.Wait.Reason != "MonEndpointsLost" ||
		!strings.Contains(result.Wait.Message, "Secret rook-ceph-mon") ||
		len(result.Create)+len(result.Apply)+len(result.Do) > 0 {
		t.Errorf("with the identity of another cluster, the plan is %s, want only the wait MonEndpointsLost that names the Secret", result)
	}

	// Listed mons missing from the cache are also read live.
	list := &corev1.ConfigMap{Namespace: "rook-ceph", Name: "rook-ceph-mon-endpoints", Data: map[string]string{
		"data": "a=10.0.0.1:3300,b=10.0.0.2:3300,c=10.0.0.3:3300", "maxMonId": "2", "mapping": "{}",
	}}
	all := append(objs, list)
	for _, id := range []string{"a", "b", "c"} {
		all = append(all, monDeployment(id, corev1.PodSpec{}))
	}

	observed, _ := observe(t, newStores(t, all...), cl)
	if next := plan.Next(observed.State); next.Kind == plan.Start || len(observed.Deployments) != 3 {
		t.Errorf("the next step is %s with %d Deployments observed, want all three and no start", next, len(observed.Deployments))
	}
}

// The mon's node n9 is deleted. That matters for a mon on a host path, which is pinned, and not for a mon on a PVC, which can move.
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
				Name:                  "ceph-daemon-data",
				PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "rook-ceph-mon-a"},
			}}},
		},
	} {
		cl, objs := bootstrappedCluster()
		list := &corev1.ConfigMap{Namespace: "rook-ceph", Name: "rook-ceph-mon-endpoints", Data: map[string]string{
			"data": "a=10.0.0.1:3300", "maxMonId": "0", "mapping": `{"node":{"a":{"Name":"n9","Hostname":"n9","Address":"192.0.2.9"}}}`,
		}}
		node := &corev1.Node{Name: "n1", Labels: map[string]string{corev1.LabelHostname: "n1"}}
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
	cl, objs := bootstrappedCluster()
	list := &corev1.ConfigMap{Namespace: "rook-ceph", Name: "rook-ceph-mon-endpoints", Data: map[string]string{
		"data": "a=10.0.0.1:3300", "maxMonId": "0", "mapping": "{}",
	}}
	s := newStores(t, append(objs, list, monDeployment("a", corev1.PodSpec{}))...)

	observed, result := observe(t, s, cl)
	found := false
	for _, o := range result.Apply {
		if o.GetName() == list.Name {
			found = true
			if _, isMap := o.(*corev1.ConfigMap); isMap && (o.GetResourceVersion() == "" || o.GetResourceVersion() != observed.Stored.ListVersion) {
				t.Errorf("the endpoints are written onto version %q, want the observed %q", o.GetResourceVersion(), observed.Stored.ListVersion)
			}
		}
	}
	if !found {
		t.Errorf("the plan is %s, want it to apply the endpoints", result)
	}
}

// Deployments are applied with the observed resourceVersion, so a stale cache cannot drop a newer
// annotation.
func TestAnnotationsUseOptimisticLock(t *testing.T) {
	cl, objs := bootstrappedCluster()
	list := &corev1.ConfigMap{Namespace: "rook-ceph", Name: "rook-ceph-mon-endpoints", Data: map[string]string{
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
		var result kit.Plan
		if err := planStep(cl, observed, plan.Action{Kind: kind, IDs: []string{"a"}}, &result); err != nil {
			t.Fatal(err)
		}
		if len(result.Apply) != 1 || result.Apply[0].GetResourceVersion() != live.ResourceVersion {
			t.Errorf("%s: the plan is %s, want one Deployment applied at version %s", kind, result, live.ResourceVersion)
		}
	}
}

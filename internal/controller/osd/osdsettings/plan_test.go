package osdsettings

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func TestCompare(t *testing.T) {
	half := 0.5
	all := Allowed{Class: true, Weight: true}
	const tib = 1 << 40
	for name, c := range map[string]struct {
		desired Desired
		actual  Actual
		allow   Allowed
		want    []Update
	}{
		"unset": {actual: Actual{Class: "ssd", Weight: 1, Size: tib, Affinity: 1}, allow: all, want: nil},
		"another class": {
			desired: Desired{Class: "nvme"},
			actual:  Actual{Class: "ssd", Affinity: 1},
			allow:   all,
			want:    []Update{{What: DropClass}, {What: SetClass, Class: "nvme"}},
		},
		"a crash in between":         {desired: Desired{Class: "nvme"}, actual: Actual{}, allow: all, want: []Update{{What: SetClass, Class: "nvme"}}},
		"another class, not allowed": {desired: Desired{Class: "nvme"}, actual: Actual{Class: "ssd"}, allow: Allowed{Weight: true}, want: nil},
		"the same class":             {desired: Desired{Class: "ssd"}, actual: Actual{Class: "ssd"}, allow: all, want: nil},
		"it has grown": {
			actual: Actual{Weight: 1, Size: 2 * tib},
			allow:  all,
			want:   []Update{{What: SetWeight, Number: 2}},
		},
		"grown, not allowed":         {actual: Actual{Weight: 1, Size: 2 * tib}, allow: Allowed{Class: true}, want: nil},
		"grown, with a fixed weight": {desired: Desired{FixedWeight: true}, actual: Actual{Weight: 1, Size: 2 * tib}, allow: all, want: nil},
		"rounding":                   {actual: Actual{Weight: 0.995, Size: tib}, allow: all, want: nil},
		"weighted up by hand":        {actual: Actual{Weight: 3, Size: tib}, allow: all, want: nil},
		"weighted to nothing":        {actual: Actual{Weight: 0, Size: tib}, allow: all, want: nil},
		"affinity": {
			desired: Desired{Affinity: &half},
			actual:  Actual{Affinity: 1},
			allow:   Allowed{},
			want:    []Update{{What: SetAffinity, Number: 0.5}},
		},
		"affinity as Ceph keeps it": {desired: Desired{Affinity: &half}, actual: Actual{Affinity: 0.500015}, allow: Allowed{}, want: nil},
	} {
		t.Run(name, func(t *testing.T) {
			// osd.7 is not in the CRUSH tree, and must never get an update.
			got := Compare([]Desired{c.desired, {ID: 7, Class: "x"}}, map[int]Actual{0: c.actual}, c.allow)
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

const ns = "rook-ceph"

// world is two hosts with an OSD each, in Kubernetes and in Ceph.
func world(t testing.TB) (*kittest.World, *cephtest.Cluster) {
	t.Helper()
	s := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{clientgoscheme.AddToScheme, cephv1.AddToScheme} {
		if err := add(s); err != nil {
			t.Fatal(err)
		}
	}
	store, err := kittest.NewStore(s)
	if err != nil {
		t.Fatal(err)
	}

	c, fake := store.Client(), cephtest.Healthy(t, 2, 1)
	objs := childtest.Bootstrapped(t, ns)
	for osd := range 2 {
		host := fmt.Sprintf("host%d", osd)
		record, err := json.Marshal(wire.OSD{ID: osd, UUID: "u", Data: wire.Part{Path: "/dev/sdb"}})
		if err != nil {
			t.Fatal(err)
		}
		d := &appsv1.Deployment{Name: "rook-ceph-osd-" + strconv.Itoa(osd), Namespace: ns, Labels: map[string]string{"app": spec.App, names.OSDIDLabel: strconv.Itoa(osd)}, Annotations: map[string]string{names.OSDRecordAnnotation: string(record)}}
		d.Spec.Template.Spec.NodeSelector = map[string]string{corev1.LabelHostname: host}
		objs = append(objs, d, &corev1.Node{Name: host, Labels: map[string]string{corev1.LabelHostname: host}})
	}
	for _, o := range objs {
		if err := c.Create(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}

	return &kittest.World{
		Env: kit.Env{Client: c},
		Drivers: []kittest.Driver{kittest.Drive(func(env kit.Env) kit.Controller[*cephv1.CephCluster, Observed] {
			return &Controller{Reader: childtest.Reader(env.Client, fake, pods.Operator{})}
		}, Options(), kittest.KeysOf(&cephv1.CephClusterList{}, ns))},
		Digest: func(ctx context.Context) (string, error) {
			tree, err := cephosd.New(fake).Tree(ctx)
			out := ""
			for osd := range 2 {
				n, _ := tree.OSD(osd)
				out += fmt.Sprintf("osd.%d %s %v\n", osd, n.DeviceClass, n.PrimaryAffinity)
			}
			return out, err
		},
	}, fake
}

// Class and affinity are changed, with a crash at every effect.
func TestLifecycle(t *testing.T) {
	res := kittest.Run(t, kittest.Scenario{
		World: func(t testing.TB) *kittest.World { w, _ := world(t); return w },
		Acts: []kittest.Act{{Name: "create", Do: func(ctx context.Context, w *kittest.World) error {
			cl := &cephv1.CephCluster{Name: "my", Namespace: ns, Spec: cephv1.ClusterSpec{Storage: cephv1.StorageScopeSpec{
				UseAllNodes: true, AllowDeviceClassUpdate: true, Config: map[string]string{"deviceClass": "fast", "primaryAffinity": "0.25"},
			}}}
			if err := w.Env.Client.Create(ctx, cl); err != nil {
				return err
			}
			cl.Status.CephVersion = &cephv1.ClusterVersion{Image: "x", Version: "20.2.4-0"}
			return w.Env.Client.Status().Update(ctx, cl)
		}}},
	})
	if want := "osd.0 fast 0.25\nosd.1 fast 0.25\n"; res.Digest != want {
		t.Errorf("classes and affinities = %q, want %q", res.Digest, want)
	}
}

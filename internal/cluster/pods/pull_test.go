package pods_test

import (
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes/scheme"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// encryptedOSD renders the one daemon that runs all three images.
func encryptedOSD(op pods.Operator) *appsv1.Deployment {
	cl := &cephv1.CephCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "ns"}}
	cl.Spec.CephVersion.Image, cl.Spec.CephVersion.ImagePullPolicy = "ceph", corev1.PullAlways
	osd := spec.OSD{Record: wire.OSD{Encrypted: true, Volumes: &wire.Volumes{PVCs: wire.PVCs{Data: "data"}}}}
	return pods.Stamp(spec.Deployment(pods.Cluster(cl, op, settings.Settings{}, "fsid", ""), osd, podspec.User{}), op.Image)
}

func TestHelpersArePulledLikeTheOperator(t *testing.T) {
	want := encryptedOSD(pods.Operator{Image: "node:2", FullImage: "castellan:2", PullPolicy: corev1.PullNever})
	got := map[string]corev1.PullPolicy{}
	for _, c := range want.Spec.Template.Spec.InitContainers {
		got[c.Image] = c.ImagePullPolicy
	}
	if fmt.Sprint(got) != "map[castellan:2:Never ceph:Always node:2:Never]" {
		t.Errorf("pull policies: %v", got)
	}

	live := encryptedOSD(pods.Operator{Image: "castellan:1", PullPolicy: corev1.PullAlways})
	live.Spec.Template.Spec.ImagePullSecrets = []corev1.LocalObjectReference{{Name: "old"}}
	pods.KeepNodeImage(&want.Spec.Template.Spec, &live.Spec.Template.Spec, "node:2")
	if !pods.UpToDate(live, want) || want.Spec.Template.String() != live.Spec.Template.String() {
		t.Error("an upgrade of the operator restarts the OSD")
	}
}

func TestAddPullSecrets(t *testing.T) {
	store, err := kittest.NewStore(scheme.Scheme, &corev1.ServiceAccount{
		ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: spec.ServiceAccount}, ImagePullSecrets: []corev1.LocalObjectReference{{Name: "ceph"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	running := encryptedOSD(pods.Operator{Image: "node"})
	for name, c := range map[string]struct {
		secret, want string
		live         kit.Object
	}{
		"new daemon":                {"own", "[map[name:ceph] map[name:own]]", nil},
		"changed template":          {"own", "[map[name:ceph] map[name:own]]", &appsv1.Deployment{}},
		"running daemon":            {"own", "[]", running},
		"the ServiceAccount has it": {"ceph", "[]", nil},
	} {
		u, err := kube.ToApply(scheme.Scheme, running)
		if err != nil {
			t.Fatal(err)
		}
		op := pods.Operator{Image: "node", PullSecrets: []corev1.LocalObjectReference{{Name: c.secret}}}
		err = pods.AddPullSecrets(op, store.Client())(t.Context(), u, c.live)
		got, _, _ := unstructured.NestedSlice(u.Object, "spec", "template", "spec", "imagePullSecrets")
		if err != nil || fmt.Sprint(got) != c.want {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
}

package pods_test

import (
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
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

// encryptedOSD renders the one daemon that runs all three images: Ceph's, the node image and the operator's own.
func encryptedOSD(op pods.Operator) *appsv1.Deployment {
	cl := &cephv1.CephCluster{Namespace: "ns"}
	cl.Spec.CephVersion.Image = "ceph"
	cl.Spec.CephVersion.ImagePullPolicy = corev1.PullAlways
	osd := spec.OSD{Record: wire.OSD{Encrypted: true, Volumes: &wire.Volumes{Data: "data"}}}
	return pods.Stamp(spec.Deployment(pods.Cluster(cl, op, settings.Settings{}, "fsid", ""), osd, podspec.User{}), op.Image)
}

// The operator's two images get the operator's pull policy, and Ceph's image keeps that of the CephCluster. A new
// operator image or policy must not change the template of a running OSD.
func TestHelpersArePulledLikeTheOperator(t *testing.T) {
	desired := encryptedOSD(pods.Operator{Image: "node:2", FullImage: "castellan:2", PullPolicy: corev1.PullNever})
	policyByImage := map[string]corev1.PullPolicy{}
	for _, c := range desired.Spec.Template.Spec.InitContainers {
		policyByImage[c.Image] = c.ImagePullPolicy
	}
	if got, want := fmt.Sprint(policyByImage), "map[castellan:2:Never ceph:Always node:2:Never]"; got != want {
		t.Errorf("pull policies = %s, want %s", got, want)
	}

	// The running OSD comes from an older operator, with another image, pull policy and pull secret.
	live := encryptedOSD(pods.Operator{Image: "castellan:1", PullPolicy: corev1.PullAlways})
	live.Spec.Template.Spec.ImagePullSecrets = []corev1.LocalObjectReference{{Name: "old"}}
	pods.KeepNodeImage(&desired.Spec.Template.Spec, &live.Spec.Template.Spec, "node:2")
	if !pods.UpToDate(live, desired) || desired.Spec.Template.String() != live.Spec.Template.String() {
		t.Error("an upgrade of the operator changes the OSD's template or its hash, want both unchanged")
	}
}

// The OSD's ServiceAccount has the pull secret "ceph". A pod that needs the operator's pull secret too must list both.
func TestAddPullSecrets(t *testing.T) {
	store, err := kittest.NewStore(scheme.Scheme, &corev1.ServiceAccount{
		Namespace: "ns", Name: spec.ServiceAccount, ImagePullSecrets: []corev1.LocalObjectReference{{Name: "ceph"}},
	})
	if err != nil {
		t.Fatal(err)
	}

	running := encryptedOSD(pods.Operator{Image: "node"})
	for name, c := range map[string]struct {
		operatorSecret string
		// live is the existing Deployment, if any.
		live kit.Object
		// want is the pod's imagePullSecrets, printed.
		want string
	}{
		"new daemon":                {operatorSecret: "own", want: "[map[name:ceph] map[name:own]]"},
		"changed template":          {operatorSecret: "own", want: "[map[name:ceph] map[name:own]]", live: &appsv1.Deployment{}},
		"running daemon":            {operatorSecret: "own", want: "[]", live: running},
		"the ServiceAccount has it": {operatorSecret: "ceph", want: "[]"},
	} {
		toWrite, err := kube.ToApply(scheme.Scheme, running)
		if err != nil {
			t.Fatal(err)
		}

		op := pods.Operator{Image: "node", PullSecrets: []corev1.LocalObjectReference{{Name: c.operatorSecret}}}
		err = pods.AddPullSecrets(op, store.Client())(t.Context(), toWrite, c.live)
		got, _, _ := unstructured.NestedSlice(toWrite.Object, "spec", "template", "spec", "imagePullSecrets")
		if err != nil || fmt.Sprint(got) != c.want {
			t.Errorf("%s: imagePullSecrets = %v with the error %v, want %s", name, got, err, c.want)
		}
	}
}

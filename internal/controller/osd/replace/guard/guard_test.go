package guard_test

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/guard"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// Volumes are wiped only if live reads show the abandon request, no OSD pod, and no OSD of any id
// with their uuid.
func TestVolumesOfExistingOSDAreNotWiped(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := clientgoscheme.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}

	bootstrapped := childtest.Bootstrapped(t, "ns")
	clusterIdentity, err := identity.Parse(bootstrapped[0].(*corev1.Secret).Data)
	if err != nil {
		t.Fatal(err)
	}

	fakeCeph := cephtest.Healthy(t, 3, 1, cephtest.FSID(clusterIdentity.FSID))
	osdMap, err := cephosd.New(fakeCeph).Dump(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	existing, _ := osdMap.Find(1)

	for _, c := range []struct {
		name         string
		uuid         string
		confirmation string
		replicas     int32
		pod          bool
		wantWait     bool
	}{
		{name: "purged and abandoned", uuid: "u5", confirmation: spec.AbandonConfirmation(5)},
		{name: "the abandon annotation is removed", uuid: "u5", wantWait: true},
		{name: "the Deployment is scaled up", uuid: "u5", confirmation: spec.AbandonConfirmation(5), replicas: 1, wantWait: true},
		{name: "a pod is there", uuid: "u5", confirmation: spec.AbandonConfirmation(5), pod: true, wantWait: true},
		{name: "Ceph has the uuid under another id", uuid: existing.UUID, confirmation: spec.AbandonConfirmation(5), wantWait: true},
	} {
		saved := plan.SavedState{UUID: c.uuid, Node: "n0", Host: "n0", Record: wire.OSD{ID: 5, UUID: c.uuid}}
		deployment := &appsv1.Deployment{
			Namespace:   "ns",
			Name:        spec.Name(5),
			Annotations: map[string]string{names.ReplaceAbandonAnnotation: c.confirmation, names.ReplacementStateAnnotation: saved.Encode()},
			Spec:        appsv1.DeploymentSpec{Replicas: &c.replicas},
		}
		objects := append(childtest.Bootstrapped(t, "ns"), deployment)
		if c.pod {
			objects = append(objects, &corev1.Pod{Namespace: "ns", Name: "p", Labels: map[string]string{names.OSDIDLabel: "5"}})
		}

		store, err := kittest.NewStore(scheme, objects...)
		if err != nil {
			t.Fatal(err)
		}
		if err := store.Client().Get(t.Context(), client.ObjectKeyFromObject(deployment), deployment); err != nil {
			t.Fatal(err)
		}

		reader := access.Reader{Live: store.Client(), Dial: func(string, conn.Config) ceph.Commander { return fakeCeph }}
		cl := &cephv1.CephCluster{Namespace: "ns", Name: "c"}
		zapGuard := guard.Guard{For: plan.StartZapJob, ID: 5, UUID: c.uuid, Namespace: "ns", Name: deployment.Name, UID: deployment.UID}
		wait, err := zapGuard.Confirm(t.Context(), reader, cl)
		if err != nil || (wait != nil) != c.wantWait {
			t.Errorf("%s: Confirm = %+v, %v; want no error, and a wait: %t", c.name, wait, err, c.wantWait)
		}
	}
}

package lifecycle

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
)

// A cluster that is confirmed for destruction releases its RADOS namespaces, so only this check
// protects their volumes.
func TestVolumesOfEveryProfileBlockDeletion(t *testing.T) {
	f := childtest.New(t)

	// Each ClientProfile has one volume of the same name. Only the profile "ours" connects to this cluster.
	for id, connection := range map[string]string{"ours": childtest.Namespace, "theirs": "another", "failed-over": "lost"} {
		profile := &csiv1.ClientProfile{Namespace: childtest.Namespace, Name: id}
		profile.Spec.CephConnectionRef.Name = connection
		pv := &corev1.PersistentVolume{Name: id}
		pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: "rbd.csi.ceph.com", VolumeAttributes: map[string]string{"clusterID": id}}
		f.Play(t, childtest.Create(profile), childtest.Create(pv))
	}

	// After a failover, this cluster also serves the volume of a lost peer, through a mapping.
	f.Play(t, childtest.Create(&csiv1.ClientProfileMapping{Name: "peers", Spec: csiv1.ClientProfileMappingSpec{
		Mappings: []csiv1.MappingsSpec{{LocalClientProfile: "ours", RemoteClientProfile: "failed-over"}, {LocalClientProfile: "theirs", RemoteClientProfile: "failed-over"}},
	}}))

	cl, err := access.Active(t.Context(), f.Client, childtest.Namespace)
	if err != nil {
		t.Fatal(err)
	}
	got, err := (&Controller{Reader: f.Reader()}).FindDependents(t.Context(), cl)
	if err != nil || got.String() != "PersistentVolume failed-over, PersistentVolume ours" {
		t.Errorf("dependents = %v, error %v; want the volumes failed-over and ours", got, err)
	}
}

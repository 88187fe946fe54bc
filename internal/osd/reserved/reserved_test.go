package reserved

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// Node n1 must spare the local, hostPath and iSCSI volumes, and the CSI volume that is attached to it, but no other CSI volume.
func TestEveryVolumeThatMayBeADeviceIsKept(t *testing.T) {
	store, err := kittest.NewStore(scheme.Scheme)
	if err != nil {
		t.Fatal(err)
	}

	var objects []client.Object
	for name, source := range map[string]corev1.PersistentVolumeSource{
		"local":      {Local: &corev1.LocalVolumeSource{Path: "/dev/xb"}},
		"host":       {HostPath: &corev1.HostPathVolumeSource{Path: "/dev/xc"}},
		"san":        {ISCSI: &corev1.ISCSIPersistentVolumeSource{IQN: "iqn.1"}},
		"here":       {CSI: &corev1.CSIPersistentVolumeSource{VolumeHandle: "vol-1"}},
		"elsewhere":  {CSI: &corev1.CSIPersistentVolumeSource{VolumeHandle: "vol-2"}},
		"unattached": {CSI: &corev1.CSIPersistentVolumeSource{VolumeHandle: "vol-3"}},
	} {
		objects = append(objects, &corev1.PersistentVolume{Name: name, Spec: corev1.PersistentVolumeSpec{PersistentVolumeSource: source}})
	}
	for volume, node := range map[string]string{"here": "n1", "elsewhere": "n2"} {
		objects = append(objects, &storagev1.VolumeAttachment{
			Name: "to-" + node,
			Spec: storagev1.VolumeAttachmentSpec{NodeName: node, Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &volume}},
		})
	}
	for _, obj := range objects {
		if err := store.Client().Create(t.Context(), obj); err != nil {
			t.Fatal(err)
		}
	}

	got, err := ReadVolumes(t.Context(), store.Client(), []string{"n1"}, []corev1.Node{{Name: "n1"}, {Name: "n2"}})
	want := map[string][]wire.PersistentVolume{"n1": {
		{Name: "host", Path: "/dev/xc"}, {Name: "local", Path: "/dev/xb"}, {Name: "san", IDs: []string{"iqn.1"}}, {Name: "here", IDs: []string{"here", "vol-1"}},
	}}
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("ReadVolumes: error %v, volumes (-want +got):\n%s", err, diff)
	}
}

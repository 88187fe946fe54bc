package names

import (
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func withKey(key Key) metav1.Object {
	if key.Type == Label {
		return &metav1.ObjectMeta{Labels: map[string]string{key.Name: "true"}}
	}
	return &metav1.ObjectMeta{Annotations: map[string]string{key.Name: "true"}}
}

func TestUnknownKeysNameTheKnownKey(t *testing.T) {
	preserve := Key{Annotation, PreservePVCAnnotation}
	skip := Key{Label, DoNotReconcileLabel}
	for key, want := range map[Key]Key{
		{Annotation, "castellan.ceph.io/keep-forever"}:   {},
		{Label, "castellan.ceph.io/keep-forever"}:        {},
		{Annotation, "Castellan.ceph.io/keep-forever"}:   {},
		{Annotation, "castellan.ceph.io/remove-ods"}:     {Annotation, RemoveAnnotation},
		{Annotation, "castellan.ceph.io/sotp"}:           {Annotation, StopAnnotation},
		{Annotation, "castellan.ceph.io/force-deletion"}: {Annotation, ForceDeletionAnnotation},
		{Annotation, "castellan.ceph.io/Preserve-PVC"}:   preserve,
		{Annotation, "castellan.ceph.io/preservePVC"}:    preserve,
		{Annotation, "castelan.ceph.io/preserve-pvcs"}:   preserve,
		{Annotation, "castellan.io/preserve_pvc"}:        preserve,
		{Annotation, "rook.io/preserve-pvc"}:             preserve,
		{Annotation, "example.com/preserve-pvc"}:         preserve,
		{Annotation, "preserve-pvc"}:                     preserve,
		{Label, PreservePVCAnnotation}:                   preserve,
		{Annotation, "ceph.rook.io/repalce"}:             {Annotation, ReplaceAnnotation},
		{Annotation, DoNotReconcileLabel}:                skip,
		{Label, "ceph.rook.io/do-not-reconsile"}:         skip,
		{Label, "do-not-reconcile"}:                      skip,
	} {
		if got := UnknownKeys(withKey(key)); !slices.Equal(got, []UnknownKey{{key, want}}) {
			t.Errorf("UnknownKeys with the %s = %+v, want that key, resembling %q", key, got, want.Name)
		}
	}
}

func TestDeclaredKeysAreKnown(t *testing.T) {
	all := slices.Concat(userKeys, []Key{{Annotation, AppliedHashAnnotation}, {Label, OwnedLabel}, {Annotation, BucketForAnnotation + "uid-1"}})
	for _, key := range all {
		if got := UnknownKeys(withKey(key)); len(got) > 0 {
			t.Errorf("UnknownKeys with the %s = %+v, want none", key, got)
		}
	}
}

func TestKeysOfOtherToolsAreLeftAlone(t *testing.T) {
	const keys = `app osd mon mgr portable crush-root osd-store rook-version ceph_daemon_id pvc_name topology-location-host bucket-provisioner
		ceph.rook.io/cephImageAtCreation ceph.rook.io/rookImageAtCreation rook.io/managedBy rook.io/node csi.rook.io/RBDNodeSecret
		topology.rook.io/rack topology.rook.io/row topology.rook.io/pod topology.rook.io/pdu topology.rook.io/room csi.ceph.io/ownerref
		rbd.csi.ceph.com/clientaddress addons.csi.ceph.io/volume-condition node-role.ceph.io/osd lab.castellan.ceph.io/hold
		helm.sh/chart helm.sh/resource-policy meta.helm.sh/release-name app.kubernetes.io/managed-by deployment.kubernetes.io/revision
		kustomize.toolkit.fluxcd.io/prune kustomize.toolkit.fluxcd.io/force kustomize.toolkit.fluxcd.io/reconcile helm.toolkit.fluxcd.io/name
		reconcile.fluxcd.io/requestedAt argocd.argoproj.io/sync-options argocd.argoproj.io/tracking-id argocd.argoproj.io/instance
		kubectl.kubernetes.io/last-applied-configuration pv.kubernetes.io/provisioned-by velero.io/restore-name
		topolvm.io/device-class example.com/expires-at example.com/stop example.com/replace example.com/remove-old node-maintenance`
	for name := range strings.FieldsSeq(keys) {
		for _, keyType := range []KeyType{Annotation, Label} {
			if got := UnknownKeys(withKey(Key{keyType, name})); len(got) > 0 {
				t.Errorf("UnknownKeys with the %s %s = %+v, want none", keyType, name, got)
			}
		}
	}
}

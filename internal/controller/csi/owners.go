package csi

import (
	"context"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// disown removes the owners of group csi.ceph.io from a CephConnection or from ceph-csi-config.
// ceph-csi-operator makes profiles and drivers owners of these shared objects, so Kubernetes would
// delete them together with the last profile or driver from before the migration.
func disown(obj kit.Object) kit.Patch {
	p := kit.Edit("removing the CSI owners of "+kit.Name(obj), obj, func(obj kit.Object) {
		obj.SetOwnerReferences(slices.DeleteFunc(obj.GetOwnerReferences(), isCSIOwner))
	})
	p.IfExists = true
	return p
}

func isCSIOwner(r metav1.OwnerReference) bool {
	return strings.HasPrefix(r.APIVersion, csiv1.SchemeGroupVersion.Group+"/")
}

// findDisownActions returns a disown patch for each CephConnection and ceph-csi-config of a namespace that still has such
// an owner. A stale cache is safe, since these references are only ever removed.
func findDisownActions(ctx context.Context, cache client.Reader, files *store.Store, namespace string) ([]kit.Action, error) {
	cm, err := fetchFiles(ctx, files, filesKey(namespace))
	if err != nil {
		return nil, err
	}
	connections, err := kube.List(ctx, cache, &csiv1.CephConnectionList{}, client.InNamespace(namespace))
	if err != nil {
		return nil, err
	}

	shared := []kit.Object{cm}
	for i := range connections.Items {
		shared = append(shared, &connections.Items[i])
	}

	var actions []kit.Action
	for _, obj := range shared {
		if slices.ContainsFunc(obj.GetOwnerReferences(), isCSIOwner) {
			actions = append(actions, disown(obj))
		}
	}
	return actions, nil
}

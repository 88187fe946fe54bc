package deviceset

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// Read lists the Inventory of a namespace.
func Read(ctx context.Context, from client.Reader, namespace string) (Inventory, error) {
	// The Deployments are listed first. A removal deletes the Deployment after its PVCs, and a replacement changes it after
	// creating the new PVCs. In this order, the PVCs that are read are never older than the Deployments.
	deployments, err := kube.List(ctx, from, &appsv1.DeploymentList{}, client.InNamespace(namespace), client.HasLabels{names.PVCLabel})
	if err != nil {
		return Inventory{}, fmt.Errorf("listing the OSDs on PVCs: %w", err)
	}
	pvcs, err := kube.List(ctx, from, &corev1.PersistentVolumeClaimList{}, client.InNamespace(namespace), client.HasLabels{names.DeviceSetPVCIDLabel})
	if err != nil {
		return Inventory{}, fmt.Errorf("listing the PVCs of device sets: %w", err)
	}
	return NewInventory(pvcs.Items, deployments.Items), nil
}

// Watch passes the changes of device set PVCs on to next.
func Watch(next kube.MapFunc) kit.Watch {
	return kit.Watch{Object: &corev1.PersistentVolumeClaim{}, When: kube.Changed(), Map: OnlyMembers(next)}
}

// OnlyMembers passes the objects of device sets on to next.
func OnlyMembers(next kube.MapFunc) kube.MapFunc {
	return func(ctx context.Context, cache client.Reader, obj client.Object) []kit.Key {
		if obj.GetLabels()[names.DeviceSetLabel] == "" {
			return nil
		}
		return next(ctx, cache, obj)
	}
}

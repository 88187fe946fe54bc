package csi

import (
	"context"
	"fmt"
	"slices"
	"strings"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// leaseFormats give the names of the Leases of the provisioner, attacher, resizer, snapshotter and csi-addons sidecars.
// They take the driver's name with hyphens for dots.
var leaseFormats = [...]string{"%s", "external-attacher-leader-%s", "external-resizer-%s", "external-snapshotter-leader-%s", "%s-csi-addons"}

// observeLeases finds the Leases that former controller pods have left. A sidecar keeps its Lease when it stops, so
// nothing would be provisioned or attached until that expires, which takes 137 seconds after ceph-csi-operator or Rook.
func (c *driverController) observeLeases(ctx context.Context, driver *csiv1.Driver, state *driverState) error {
	// In the steady state, no Lease is read. The previous status must be complete too, because the old pod may have ended
	// only just before the new one became available.
	complete := func(count *csiv1.PodCount) bool { return count != nil && count.Complete() }
	settled := complete(countDeployment(state.deployment)) && complete(driver.Status.ControllerPlugin)
	app := driver.Name + "-ctrlplugin"
	invalidName := len(validation.IsValidLabelValue(app)) > 0 // Plan refuses such a name
	mayReadLeases := driver.Namespace == c.opt.OperatorNamespace
	if settled || invalidName || !mayReadLeases {
		return nil
	}

	var held []*coordinationv1.Lease
	for _, format := range leaseFormats {
		key := kit.Key{Namespace: driver.Namespace, Name: fmt.Sprintf(format, strings.ReplaceAll(driver.Name, ".", "-"))}
		lease, err := kube.Lookup[coordinationv1.Lease](ctx, c.live, key)
		if err != nil {
			return err
		}
		if lease != nil && lease.Spec.HolderIdentity != nil {
			held = append(held, lease)
		}
	}
	if len(held) == 0 {
		return nil
	}

	// The pods are read after the Leases, so that a holder which still exists is among them.
	pods, err := c.listPods(ctx, driver.Namespace, client.MatchingLabels{"app": app})
	if err != nil {
		return err
	}
	state.abandonedLeases = slices.DeleteFunc(held, func(lease *coordinationv1.Lease) bool {
		return slices.ContainsFunc(pods, func(pod corev1.Pod) bool { return mayHold(&pod, lease) })
	})
	return nil
}

// mayHold reports whether a pod can be the holder of a Lease. The holder's identity does not tell, because the
// provisioner's is random. Instead, a pod that was created after the Lease's last write cannot hold it. Both times come
// from the API server's clock. If the time of the write is unknown, any pod that has not ended may be the holder.
func mayHold(pod *corev1.Pod, lease *coordinationv1.Lease) bool {
	if kube.PodEnded(pod) {
		return false
	}

	afterPodCreation := func(write metav1.ManagedFieldsEntry) bool { return !write.Time.Before(&pod.CreationTimestamp) }
	return len(lease.ManagedFields) == 0 || slices.ContainsFunc(lease.ManagedFields, afterPodCreation)
}

// releaseLeases returns patches that clear the holder of each abandoned Lease. A patch fails if the Lease was renewed
// after it was read.
func (s driverState) releaseLeases() (actions []kit.Action) {
	for _, lease := range s.abandonedLeases {
		actions = append(actions, kit.Edit("releasing "+kit.Name(lease), lease, func(l *coordinationv1.Lease) { l.Spec.HolderIdentity = nil }))
	}
	return actions
}

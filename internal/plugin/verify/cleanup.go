package verify

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/storage/keptbuckets"
)

// provisioningGrace is how long an interrupted run waits for volumes that are being created.
const provisioningGrace = 30 * time.Second

// cleanUp deletes the namespace, and waits until Kubernetes and the provisioners have removed the rest.
func (r *run) cleanUp(ctx context.Context, interrupted bool) Check {
	r.Progress("Deleting namespace %s", r.namespace.Name)
	return r.measure(ctx, Check{Name: "clean up"}, func(check *Check) error {
		var remarks []string
		if unbound := r.awaitProvisioning(ctx, interrupted); unbound != "" {
			remarks = append(remarks, "if Ceph still creates a volume for "+unbound+", `kubectl castellan volume ls` shows it as orphaned")
		}

		err := r.Await(ctx, func(ctx context.Context) (string, error) {
			return retrying("", client.IgnoreNotFound(r.Client.Delete(ctx, r.namespace, client.Preconditions{UID: &r.namespace.UID})))
		})
		if err != nil {
			return fmt.Errorf("%w. Run `kubectl delete namespace %s`", err, r.namespace.Name)
		}

		// Wait until the namespace is gone or empty, and then until its volumes are gone too. namespace remains set if it is
		// empty and cannot be removed.
		var namespace *corev1.Namespace
		err = r.Await(ctx, func(ctx context.Context) (_ string, err error) {
			namespace, err = kube.Lookup[corev1.Namespace](ctx, r.Client, client.ObjectKeyFromObject(r.namespace))
			if err != nil {
				return retrying("", err)
			}
			if namespace != nil && discoveryFailure(namespace) == "" {
				return "the deletion of namespace " + namespace.Name, nil
			}
			return retrying(r.removeRest(ctx))
		})
		if err != nil {
			return fmt.Errorf("%w. Kubernetes goes on deleting once the provisioners and the nodes work", err)
		}

		if namespace != nil {
			remarks = append(remarks, "the empty namespace remains Terminating: "+discoveryFailure(namespace))
		}
		check.Message = strings.Join(remarks, "; ")
		return nil
	})
}

// retrying adapts a result for Await: it turns an error into something to wait for, because giving up would leave objects
// behind.
func retrying(pending string, err error) (string, error) {
	if err != nil {
		return "the API server: " + err.Error(), nil
	}
	return pending, nil
}

// awaitProvisioning names the PVCs that a provisioner is still working on, or returns "". Deleting such a PVC can leave
// a volume in Ceph. It waits only if the run was interrupted, because otherwise the checks have waited already.
func (r *run) awaitProvisioning(ctx context.Context, interrupted bool) string {
	ctx, cancel := context.WithTimeout(ctx, provisioningGrace)
	defer cancel()

	unbound := ""
	_ = r.Await(ctx, func(ctx context.Context) (string, error) { // the cleanup goes on in any case
		var list corev1.PersistentVolumeClaimList
		if err := r.Client.List(ctx, &list, client.InNamespace(r.namespace.Name)); err != nil {
			return "", err
		}

		var names []string
		for _, pvc := range list.Items {
			if pvc.Spec.VolumeName == "" && metav1.HasAnnotation(pvc.ObjectMeta, "volume.kubernetes.io/storage-provisioner") {
				names = append(names, "PVC "+pvc.Name)
			}
		}
		unbound = kit.Few(names)
		if unbound == "" || !interrupted {
			return "", nil
		}
		return "the provisioning of " + unbound + " to end", nil
	})
	return unbound
}

// discoveryFailure returns why a namespace that is already empty cannot go, or "". An API service that is down has this
// effect on all namespaces.
func discoveryFailure(namespace *corev1.Namespace) string {
	failure := ""
	for _, c := range namespace.Status.Conditions {
		switch {
		case c.Status != corev1.ConditionTrue:
			continue
		case c.Type != corev1.NamespaceDeletionDiscoveryFailure:
			return ""
		}
		failure = c.Message
	}
	return failure
}

// removeRest names the PersistentVolumes and buckets of the emptied namespace that still exist, as something to wait for. Once
// there are none, it deletes the copies of classes and returns "".
func (r *run) removeRest(ctx context.Context) (pending string, _ error) {
	var volumes []string
	err := kube.Each(ctx, r.Client, &corev1.PersistentVolumeList{}, func(pv *corev1.PersistentVolume) {
		if pv.Spec.ClaimRef != nil && pv.Spec.ClaimRef.Namespace == r.namespace.Name {
			volumes = append(volumes, "PersistentVolume "+pv.Name)
		}
	})
	if err != nil || len(volumes) > 0 {
		return "the deletion of " + kit.Few(volumes), err
	}

	buckets, err := keptbuckets.List(ctx, r.Client, r.namespace.Name)
	if kube.IgnoreUninstalled(err) != nil {
		return "", err
	}
	if len(buckets) > 0 {
		return "the deletion of bucket " + buckets[0].Bucket(), nil
	}
	return "", errors.Join(r.deleteCopies(ctx, &storagev1.StorageClassList{}), r.deleteCopies(ctx, snapshotClassList()))
}

// deleteCopies deletes this run's copies of the classes of one kind. The copies of other runs have the same label, and
// another owner.
func (r *run) deleteCopies(ctx context.Context, list client.ObjectList) error {
	var failures error
	err := kube.Each(ctx, r.Client, list, func(class client.Object) {
		if slices.ContainsFunc(class.GetOwnerReferences(), func(owner metav1.OwnerReference) bool { return owner.UID == r.namespace.UID }) {
			failures = errors.Join(failures, client.IgnoreNotFound(r.Client.Delete(ctx, class)))
		}
	}, client.MatchingLabels{appLabel: app})
	return errors.Join(kube.IgnoreUninstalled(err), failures)
}

package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/recovery"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
)

// ConfirmDestroy is the word that confirms Destroy. Rook's plugin asks for the same word.
const ConfirmDestroy = "yes-really-destroy-cluster"

const clusterKind = "CephCluster"

func describe(o *unstructured.Unstructured) string { return o.GetKind() + " " + o.GetName() }

// Destroy deletes a cluster with its resources and data, and returns when its hosts are clean. It removes
// no finalizer: the operator releases the CephCluster only after the cleanup.
func Destroy(ctx context.Context, p *plugin.Plugin, target plugin.Target, confirm string) (none plugin.Outcome, _ error) {
	cluster, err := p.RecoveryEnv(target).LocalCluster(ctx)
	if err != nil {
		return none, err
	}

	// Without -n, a user could mean three namespaces: rook-ceph as in Rook's plugin, the namespace of the kubeconfig's context,
	// or the one in which the search has found a cluster. On a second run, that search may find another cluster.
	// So -n may be omitted only if the cluster is in rook-ceph and the context names no other namespace.
	contextAgrees := target.Namespace == cluster.Namespace || target.Namespace == metav1.NamespaceDefault
	unambiguous := cluster.Namespace == "rook-ceph" && contextAgrees
	if !target.Explicit && !unambiguous {
		return none, errors.New("name the namespace of the cluster to destroy with -n")
	}

	resources, err := p.ClusterResources(ctx, cluster.Namespace)
	if err != nil {
		return none, err
	}
	if err := recovery.NoRepair(cluster); err != nil {
		return none, err
	}
	if err := checkDestroy(ctx, p, cluster, resources); err != nil {
		return none, err
	}

	what := fmt.Sprintf("CephCluster %s/%s and its %d resources will be deleted, its disks wiped and ALL ITS DATA LOST",
		cluster.Namespace, cluster.Name, len(resources)-1) // resources includes the CephCluster
	if err := p.Confirm(what, ConfirmDestroy, confirm); err != nil {
		return none, err
	}

	if err := cli.Edit(ctx, p.Client, cluster, func(cl *cephv1.CephCluster) error {
		cl.Spec.CleanupPolicy.Confirmation = "yes-really-destroy-data"
		return nil
	}); err != nil {
		return none, err
	}

	// The CephCluster is deleted before its resources, so that the operator drops their finalizers without tearing each down in Ceph.
	doomed := []client.Object{&appsv1.Deployment{Namespace: cluster.Namespace, Name: "rook-ceph-tools"}, cluster}
	for _, o := range resources {
		doomed = append(doomed, o)
	}
	for _, o := range doomed {
		if err := p.Client.Delete(ctx, o); client.IgnoreNotFound(err) != nil {
			return none, err
		}
	}

	done := plugin.Done("CephCluster %s/%s is destroyed and the cleanup of its hosts has finished.", cluster.Namespace, cluster.Name)
	done.Notes = []string{"The operator, the CSI drivers, StorageClasses, the CRDs and the namespace remain; see the uninstall guide."}
	return done, awaitDeletion(ctx, p, cluster.Namespace)
}

// awaitDeletion waits until the cluster and its resources are gone.
func awaitDeletion(ctx context.Context, p *plugin.Plugin, namespace string) error {
	return p.Await(ctx, func(ctx context.Context) (string, error) {
		all, err := p.ClusterResources(ctx, namespace)
		if err != nil {
			return "", err
		}

		var remaining []string
		for _, o := range all {
			state := describe(o)
			if b := meta.FindStatusCondition(kube.Conditions(o), names.ConditionDeletionIsBlocked); b != nil && b.Status == metav1.ConditionTrue {
				state += " (" + b.Message + ")"
			}
			remaining = append(remaining, state)
		}

		if len(remaining) == 0 {
			return "", nil
		}
		return "the operator to delete: " + kit.Few(remaining), nil
	})
}

// checkDestroy fails if the namespace has a second CephCluster, the user lacks a permission, or volumes still use the cluster.
func checkDestroy(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, all []*unstructured.Unstructured) error {
	permissions := []string{"patch cephclusters.ceph.rook.io", "delete deployments.apps"}
	for _, o := range all {
		if o.GetKind() == clusterKind && o.GetName() != c.Name {
			return fmt.Errorf("namespace %s also has %s: delete the unused one with kubectl first", c.Namespace, describe(o))
		}
		permissions = append(permissions, "delete "+plugin.Resource(o.GroupVersionKind()).String())
	}

	resolver, err := p.Consumers(ctx, c.Namespace)
	if err != nil {
		return err
	}

	if err := p.Require(ctx, c.Namespace, slices.Compact(permissions)...); err != nil {
		return err
	}

	if c.Spec.CleanupPolicy.AllowUninstallWithVolumes {
		return nil
	}

	used, err := resolver.Find(ctx, consumers.Cluster())
	if len(used) > 0 {
		return fmt.Errorf("the cluster still has PersistentVolumes (%s): copy the data that you need; "+
			"then delete them, or set spec.cleanupPolicy.allowUninstallWithVolumes",
			used.Blockers())
	}
	return err
}

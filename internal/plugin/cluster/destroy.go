package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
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
// no finalizer: the operator releases the CephCluster only after the cleanup. fsid must be that of the cluster, or "" if it
// has none yet.
func Destroy(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, fsid, confirm string) (none plugin.Outcome, _ error) {
	resources, err := p.ClusterResources(ctx, cluster.Namespace)
	if err != nil {
		return none, err
	}
	if err := cmp.Or(recovery.NoRepair(cluster), kit.CheckDestruction(cluster)); err != nil {
		return none, err
	}
	volumes, err := checkDestroy(ctx, p, cluster, resources)
	if err != nil {
		return none, err
	}

	for _, o := range resources {
		p.Progress("Goes: %s", describe(o))
	}
	for _, volume := range volumes {
		p.Progress("Goes: the data of %s %s", volume.Kind, volume.Name)
	}
	if err := checkFSID(ctx, p, cluster, fsid); err != nil {
		return none, err
	}

	what := fmt.Sprintf("CephCluster %s/%s and its %d resources will be deleted, its disks wiped and ALL ITS DATA LOST, "+
		"also all its buckets and the volumes of other Kubernetes clusters",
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

		return recovery.Pending("the operator to delete", remaining), nil
	})
}

// checkFSID fails unless the user has named the cluster by its fsid. Its namespace and name do not tell it from the cluster of
// another kubeconfig context, or from an earlier one.
func checkFSID(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, given string) error {
	// A cluster without an identity has no data yet, and needs no fsid.
	id, _, err := p.Recovering(c).ReadIdentity(ctx)
	if client.IgnoreNotFound(err) != nil {
		return err
	}

	switch given {
	case id.FSID:
		return nil
	case "":
		return fmt.Errorf("name the cluster by its fsid: `kubectl castellan -n %s destroy-cluster %s`", c.Namespace, advice.Name(id.FSID))
	}
	return fmt.Errorf("CephCluster %s/%s does not have the fsid %s: check the kubeconfig's context and -n", c.Namespace, c.Name, given)
}

// checkDestroy fails if the namespace has a second CephCluster, or the user lacks a permission. It returns the volumes that still
// use the cluster, and fails for those too unless the cleanup policy allows them.
func checkDestroy(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, all []*unstructured.Unstructured) (consumers.List, error) {
	permissions := []string{"patch cephclusters.ceph.rook.io", "delete deployments.apps"}
	for _, o := range all {
		if o.GetKind() == clusterKind && o.GetName() != c.Name {
			return nil, fmt.Errorf("namespace %s also has %s: delete the unused one with kubectl first", c.Namespace, describe(o))
		}
		permissions = append(permissions, "delete "+plugin.Resource(o.GroupVersionKind()).String())
	}

	resolver, err := p.Consumers(ctx, c.Namespace)
	if err != nil {
		return nil, err
	}

	if err := p.Require(ctx, c.Namespace, slices.Compact(permissions)...); err != nil {
		return nil, err
	}

	used, err := resolver.Find(ctx, consumers.Cluster())
	if len(used) > 0 && !c.Spec.CleanupPolicy.AllowUninstallWithVolumes {
		return nil, fmt.Errorf("the cluster still has PersistentVolumes (%s): copy the data that you need; "+
			"then delete them, or set spec.cleanupPolicy.allowUninstallWithVolumes",
			used.Blockers())
	}
	return used, err
}

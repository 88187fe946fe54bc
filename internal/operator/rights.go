package operator

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
)

// optionalRoles says which of the optional roles in deploy/ the operator has.
type optionalRoles struct {
	// servesTenants is true if the tenantKinds may be watched in all namespaces (bucket-claims.yaml).
	servesTenants bool
	// retainsVolumes is true if the operator may watch and patch PersistentVolumes and PVCs, to retain deleted volumes (undelete.yaml).
	retainsVolumes bool
	// taintsNodes is true if the operator may set the out-of-service taint on Nodes (node-fencing.yaml).
	taintsNodes bool
}

func readOptionalRoles(ctx context.Context, live client.Client) (optionalRoles, error) {
	var tenantResources []schema.GroupResource
	for _, obj := range append(tenantKinds(), &bucketv1alpha1.ObjectBucket{}) {
		gvk, err := live.GroupVersionKindFor(obj)
		if err != nil {
			return optionalRoles{}, err
		}
		tenantResources = append(tenantResources, schema.GroupResource{Group: gvk.Group, Resource: strings.ToLower(gvk.Kind) + "s"})
	}

	tenants, tenantErr := mayWatch(ctx, live, "", tenantResources...)
	volumes, volumeErr := mayAll(ctx, live, "", []string{"patch", "get", "list", "watch"},
		corev1.Resource("persistentvolumes"), corev1.Resource("persistentvolumeclaims"))
	taints, taintErr := mayAll(ctx, live, "", []string{"patch"}, corev1.Resource("nodes"))
	return optionalRoles{servesTenants: tenants, retainsVolumes: volumes, taintsNodes: taints}, cmp.Or(tenantErr, volumeErr, taintErr)
}

// optionalRolePollInterval is how often to check whether an optional role has been granted or revoked.
const optionalRolePollInterval = 30 * time.Second

// awaitOptionalRoles returns a runnable that calls changed once the operator has other optional roles than known.
func (p *process) awaitOptionalRoles(known optionalRoles, changed func()) manager.RunnableFunc {
	return onceOutdated(optionalRolePollInterval, changed, func(ctx context.Context) bool {
		roles, err := readOptionalRoles(ctx, p.live)
		return err == nil && roles != known
	})
}

// namespaceRights says what the operator may run in a namespace.
type namespaceRights struct{ drivers, cluster bool }

// rightsIn does not ask about Drivers and CephClusters, which the operator may list cluster-wide without having a Role.
func rightsIn(ctx context.Context, live client.Client, namespace string) (namespaceRights, error) {
	drivers, err := mayWatch(ctx, live, namespace,
		schema.GroupResource{Group: csiv1.SchemeGroupVersion.Group, Resource: "clientprofiles"}, appsv1.Resource("daemonsets"))
	if !drivers {
		return namespaceRights{}, err
	}

	cluster, err := mayWatch(ctx, live, namespace,
		corev1.Resource("secrets"), schema.GroupResource{Group: cephv1.SchemeGroupVersion.Group, Resource: "cephblockpools"})
	return namespaceRights{drivers: true, cluster: cluster}, err
}

// mayWatch reports whether the operator may list and watch all of the resources in a namespace, or in all namespaces for "".
func mayWatch(ctx context.Context, c client.Client, namespace string, resources ...schema.GroupResource) (bool, error) {
	return mayAll(ctx, c, namespace, []string{"list", "watch"}, resources...)
}

// mayAll reports whether the operator may use all of the verbs on all of the resources in a namespace, or in all namespaces for "".
func mayAll(ctx context.Context, c client.Client, namespace string, verbs []string, resources ...schema.GroupResource) (bool, error) {
	for _, resource := range resources {
		for _, verb := range verbs {
			review := &authorizationv1.SelfSubjectAccessReview{Spec: authorizationv1.SelfSubjectAccessReviewSpec{
				ResourceAttributes: &authorizationv1.ResourceAttributes{Namespace: namespace, Verb: verb, Group: resource.Group, Resource: resource.Resource},
			}}
			if err := c.Create(ctx, review); err != nil {
				return false, fmt.Errorf("checking the operator's permissions: %w", err)
			}
			if !review.Status.Allowed {
				return false, nil
			}
		}
	}
	return true, nil
}

// Package access reads a cluster's stored identity and mon endpoints and builds a ceph.Commander
// from them. Every cluster controller starts here.
//
// It bypasses the cache, because stale data could cause a cluster to be bootstrapped twice. It
// never writes. Only NotFound means that an object is absent; any other failure is an error.
package access

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/cluster/endpoints"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/kube"
)

// Dial returns a cluster's Commander: from conn.Pool in production, or a fake in tests.
type Dial func(name string, cfg conn.Config) ceph.Commander

// When accepts changes to a CephCluster's spec and to its accepted Ceph version, which all
// controllers except the lifecycle controller wait for.
func When() predicate.Predicate {
	return predicate.Or(kube.SpecChanged(), predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		a, okA := e.ObjectOld.(*cephv1.CephCluster)
		b, okB := e.ObjectNew.(*cephv1.CephCluster)
		return okA && okB && !reflect.DeepEqual(a.Status.CephVersion, b.Status.CephVersion)
	}})
}

// Named is kube.Named plus the identity Secret, for controllers that connect to Ceph and own
// Secrets. Nothing else would trigger them when the identity is restored manually.
func Named(names ...string) func(name string) bool {
	return kube.Named(append([]string{identity.Secret}, names...)...)
}

// IsCluster reports whether an owner is a CephCluster.
func IsCluster(r metav1.OwnerReference) bool { return r.Kind == "CephCluster" }

// Reader reads a cluster's connection details.
type Reader struct {
	Live client.Reader
	Dial Dial
}

// Cluster is a cluster's stored identity and mon endpoints.
type Cluster struct {
	// Bootstrapped is true if the identity Secret exists, in which case Identity is valid.
	Bootstrapped bool
	Identity     identity.Identity
	// Owners are the UIDs of the CephClusters that own the Secret; there are none unless another
	// operator created it. Protected is true if it has the finalizer.
	Owners    []types.UID
	Protected bool
	// Deleted is true if the Secret is terminating and only a finalizer keeps it.
	Deleted bool
	// BootstrappedFor is the UID of the CephCluster the identity was created for, or "" if
	// unknown.
	BootstrappedFor types.UID
	// HasEndpoints is true if the mon endpoints ConfigMap exists, in which case List is valid.
	HasEndpoints bool
	List         endpoints.List
	// ListVersion is the ConfigMap's resourceVersion, the precondition for updates derived from
	// List.
	ListVersion string
	// CSI is the ConfigMap's legacy CSI configuration, which is preserved.
	CSI string
	// Ceph is nil until both the identity and the endpoints exist.
	Ceph ceph.Commander
}

// Ceph returns the Commander of the cluster in namespace. If the mons are unknown it returns an
// error prefixed with doing.
func (r Reader) Ceph(ctx context.Context, namespace, doing string) (ceph.Commander, error) {
	c, err := r.Read(ctx, namespace)
	if err != nil {
		return nil, err
	}
	if c.Ceph == nil {
		return nil, fmt.Errorf("%s: the cluster's mons are not known", doing)
	}
	return c.Ceph, nil
}

// Read returns the stored state of the cluster in namespace.
func (r Reader) Read(ctx context.Context, namespace string) (Cluster, error) {
	c := Cluster{List: endpoints.Empty()}
	var secret corev1.Secret
	found, err := kube.Get(ctx, r.Live, types.NamespacedName{Namespace: namespace, Name: identity.Secret}, &secret)
	if err != nil {
		return Cluster{}, fmt.Errorf("reading the cluster's identity: %w", err)
	}
	if c.Bootstrapped = found; found {
		for _, r := range secret.OwnerReferences {
			if IsCluster(r) {
				c.Owners = append(c.Owners, r.UID)
			}
		}
		c.Protected = slices.Contains(secret.Finalizers, identity.Finalizer)
		c.Deleted = !secret.DeletionTimestamp.IsZero()
		c.BootstrappedFor = types.UID(secret.Annotations[identity.BootstrappedForAnnotation])
		if c.Identity, err = identity.Parse(secret.Data); err != nil {
			return Cluster{}, fmt.Errorf("reading the cluster's identity: %w", err)
		}
	}
	var cm corev1.ConfigMap
	found, err = kube.Get(ctx, r.Live, types.NamespacedName{Namespace: namespace, Name: endpoints.ConfigMap}, &cm)
	if err != nil {
		return Cluster{}, fmt.Errorf("reading the mon endpoints: %w", err)
	}
	if c.HasEndpoints = found; found {
		if c.List, err = endpoints.Parse(cm.Data); err != nil {
			return Cluster{}, fmt.Errorf("reading the mon endpoints from ConfigMap %s: %w", endpoints.ConfigMap, err)
		}
		c.CSI, c.ListVersion = cm.Data["csi-cluster-config-json"], cm.ResourceVersion
	}
	if c.Bootstrapped && len(c.List.Mons) > 0 {
		c.Ceph = r.Dial(namespace, conn.Config{
			FSID: c.Identity.FSID, MonHost: c.List.MonHost(), User: c.Identity.User, Key: c.Identity.Key,
		})
	}
	return c, nil
}

package plugin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/kube/fieldpath"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
)

// CephKinds returns the kinds of ceph.rook.io.
func (p *Plugin) CephKinds() []schema.GroupVersionKind {
	return slices.DeleteFunc(OwnKinds(p.Client.Scheme()), func(k schema.GroupVersionKind) bool { return k.Group != cephv1.SchemeGroupVersion.Group })
}

// Resource returns the resource of a kind, such as cephclusters.ceph.rook.io.
func Resource(kind schema.GroupVersionKind) schema.GroupResource { return cli.Resource(kind) }

// CephKind finds one of CephKinds by its name or plural.
func (p *Plugin) CephKind(name string) (schema.GroupVersionKind, error) {
	if kind, err := p.OwnKind(name); err == nil && kind.Group == cephv1.SchemeGroupVersion.Group {
		return kind, nil
	}
	return schema.GroupVersionKind{}, fmt.Errorf("%q is not a resource of ceph.rook.io, such as cephclusters or cephblockpools", name)
}

// OwnKind finds one of OwnKinds by its name or plural, or a bucket claim by its short name.
func (p *Plugin) OwnKind(name string) (schema.GroupVersionKind, error) {
	for _, kind := range OwnKinds(p.Client.Scheme()) {
		short := strings.TrimSuffix(name, "."+kind.Group)
		isClaim := short == "obc" && kind.Kind == "ObjectBucketClaim"
		if isClaim || strings.EqualFold(short, kind.Kind) || strings.EqualFold(short, Resource(kind).Resource) {
			return kind, nil
		}
	}
	return schema.GroupVersionKind{}, fmt.Errorf("%q is not a resource of the operator, such as cephblockpools, drivers or objectbucketclaims", name)
}

// Objects lists several kinds. A kind that is not installed, or whose CRD has gone while the command runs, has no objects.
func (p *Plugin) Objects(ctx context.Context, namespace string, kinds ...schema.GroupVersionKind) (all []*unstructured.Unstructured, _ error) {
	for _, kind := range kinds {
		var list unstructured.UnstructuredList
		list.SetGroupVersionKind(kind.GroupVersion().WithKind(kind.Kind + "List"))
		err := p.Client.List(ctx, &list, client.InNamespace(namespace))
		if client.IgnoreNotFound(kube.IgnoreUninstalled(err)) != nil {
			return nil, Explain(err, "listing "+Resource(kind).String())
		}
		for i := range list.Items {
			all = append(all, &list.Items[i])
		}
	}
	return all, nil
}

// Consumers returns a resolver that finds what uses the cluster in namespace, such as PersistentVolumes.
// The resolver does not read NFS exports.
func (p *Plugin) Consumers(ctx context.Context, namespace string) (consumers.Resolver, error) {
	operator, err := p.OperatorNamespaceOf(ctx, namespace)
	return consumers.Resolver{Live: p.Client, Namespace: namespace, OperatorNamespace: operator}, err
}

// ClusterIDs returns the values of the CSI parameter clusterID that refer to the cluster in namespace.
func (p *Plugin) ClusterIDs(ctx context.Context, namespace string) (sets.Set[string], error) {
	resolver, err := p.Consumers(ctx, namespace)
	if err != nil {
		return nil, err
	}
	return resolver.ClusterIDs(ctx)
}

// PVCsOf returns the PVCs that a pod mounts, including those of its ephemeral volumes.
func PVCsOf(pod *corev1.Pod) (pvcs []kit.Key) {
	for _, v := range pod.Spec.Volumes {
		if v.Ephemeral != nil {
			pvcs = append(pvcs, kit.Key{Namespace: pod.Namespace, Name: pod.Name + "-" + v.Name})
		} else if v.PersistentVolumeClaim != nil {
			pvcs = append(pvcs, kit.Key{Namespace: pod.Namespace, Name: v.PersistentVolumeClaim.ClaimName})
		}
	}
	return pvcs
}

// ClusterResources lists the CephClusters of a namespace, and the resources there that belong to them. It leaves out
// object users and bucket topics that name the cluster of another namespace, and a CephCOSIDriver, which belongs to the operator.
func (p *Plugin) ClusterResources(ctx context.Context, namespace string) ([]*unstructured.Unstructured, error) {
	all, err := p.Objects(ctx, namespace, p.CephKinds()...)
	if err != nil {
		return nil, err
	}

	return slices.DeleteFunc(all, func(o *unstructured.Unstructured) bool {
		ofUser := fieldpath.String(o, "spec", "clusterNamespace")
		ofTopic := fieldpath.String(o, "spec", "objectStoreNamespace")
		clusterNamespace := cmp.Or(ofUser, ofTopic, namespace)
		return clusterNamespace != namespace || o.GetKind() == "CephCOSIDriver"
	}), nil
}

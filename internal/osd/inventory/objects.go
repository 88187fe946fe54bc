package inventory

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// Objects are the Kubernetes objects that rows are joined from. A caller may replace an entry with the
// result of a live read, but must not modify an object.
type Objects struct {
	// Deployments is keyed by OSD ID. It has no copies, such as those for maintenance.
	Deployments map[int]*appsv1.Deployment
	// Reports holds the nodes' status ConfigMaps, and Nodes all nodes. Both are keyed by name.
	Reports map[string]*corev1.ConfigMap
	Nodes   map[string]*corev1.Node
	// Sets holds the PVCs of OSDs.
	Sets deviceset.Inventory
}

// NodeList returns shallow copies of the nodes, in no particular order.
func (o Objects) NodeList() []corev1.Node {
	nodes := make([]corev1.Node, 0, len(o.Nodes))
	for _, node := range o.Nodes {
		nodes = append(nodes, *node)
	}
	return nodes
}

// Read lists the Objects of a namespace.
func Read(ctx context.Context, from client.Reader, namespace string) (Objects, error) {
	deployments, err := Deployments(ctx, from, namespace)
	if err != nil {
		return Objects{}, err
	}

	objects := Objects{Deployments: deployments}
	objects.Reports, err = reports.StatusMaps(ctx, from, namespace)
	if err != nil {
		return Objects{}, err
	}

	nodes, err := kube.List(ctx, from, &corev1.NodeList{})
	if err != nil {
		return Objects{}, fmt.Errorf("listing nodes: %w", err)
	}
	objects.Nodes = kube.ByName(nodes.Items)

	objects.Sets, err = deviceset.Read(ctx, from, namespace)
	if err != nil {
		return Objects{}, err
	}
	return objects, nil
}

// Deployments lists the OSDs' own Deployments by ID. opts may select fewer.
func Deployments(ctx context.Context, from client.Reader, namespace string, opts ...client.ListOption) (map[int]*appsv1.Deployment, error) {
	all := []client.ListOption{client.InNamespace(namespace), client.MatchingLabels{"app": spec.App}}
	list, err := kube.List(ctx, from, &appsv1.DeploymentList{}, append(all, opts...)...)
	if err != nil {
		return nil, fmt.Errorf("listing the OSDs' Deployments: %w", err)
	}

	byID := make(map[int]*appsv1.Deployment, len(list.Items))
	for i := range list.Items {
		if id, err := spec.IDOf(&list.Items[i]); err == nil {
			byID[id] = &list.Items[i]
		}
	}
	return byID, nil
}

// Package former finds the operators that Castellan replaces: Rook's and ceph-csi-operator. Rook
// holds no lease, so they are recognized by their Deployments and pods.
//
// It also holds all knowledge of Rook's older releases, and converts what they left to today's forms.
package former

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// Product names a former operator.
type Product string

// The former operators.
const (
	Rook Product = "Rook"
	CSI  Product = "ceph-csi-operator"
)

// RookDeployment is the name and the app label of both Rook's operator and Castellan.
const RookDeployment = "rook-ceph-operator"

// csiDeployments are the names of ceph-csi-operator in Rook's manifests and chart, and in its own.
var csiDeployments = [...]string{"ceph-csi-controller-manager", "ceph-csi-operator-controller-manager"}

// Operator is a Deployment or pod of a former operator.
type Operator struct {
	Product Product
	Object  client.Object
	Image   string
	// Env holds the literal environment variables of its container.
	Env map[string]string
	// ServiceAccount names the ServiceAccount of the operator's pods.
	ServiceAccount string
	// Running is false for a Deployment that has no pods and wants none, and for a pod that has ended.
	Running bool
}

// String returns, for example, "Rook (Deployment rook-ceph/rook-ceph-operator)".
func (o Operator) String() string { return fmt.Sprintf("%s (%s)", o.Product, kit.Name(o.Object)) }

// Watches reports whether the operator manages any of the namespaces. An empty list means all.
func (o Operator) Watches(namespaces []string) bool {
	ownNamespace := o.Object.GetNamespace()
	if len(namespaces) == 0 || slices.Contains(namespaces, ownNamespace) {
		return true
	}

	if o.Product == Rook {
		ownNamespaceOnly, _ := strconv.ParseBool(o.Env["ROOK_CURRENT_NAMESPACE_ONLY"])
		return !ownNamespaceOnly
	}

	watched := strings.Fields(strings.ReplaceAll(o.Env["WATCH_NAMESPACE"], ",", " "))
	return sets.New(watched...).HasAny(namespaces...) // with an empty list, ceph-csi-operator watches only its own namespace
}

// HasRights reports whether the operator could change Ceph resources in any of the namespaces. That is so if it runs in one
// of them, where it could use any ServiceAccount, or if RBAC lets its ServiceAccount update their CephClusters or Drivers.
// If Castellan is forbidden to check that, the answer is true.
func (o Operator) HasRights(ctx context.Context, writer client.Writer, namespaces []string) (bool, error) {
	ownNamespace := o.Object.GetNamespace()
	if slices.Contains(namespaces, ownNamespace) {
		return true, nil
	}

	group := cephv1.SchemeGroupVersion.Group
	resource := "cephclusters"
	if o.Product == CSI {
		group = csiv1.SchemeGroupVersion.Group
		resource = "drivers"
	}

	for _, namespace := range namespaces {
		review := &authorizationv1.SubjectAccessReview{Spec: authorizationv1.SubjectAccessReviewSpec{
			User:               "system:serviceaccount:" + ownNamespace + ":" + o.ServiceAccount,
			Groups:             []string{"system:serviceaccounts", "system:serviceaccounts:" + ownNamespace, "system:authenticated"},
			ResourceAttributes: &authorizationv1.ResourceAttributes{Namespace: namespace, Verb: "update", Group: group, Resource: resource},
		}}

		err := writer.Create(ctx, review)
		if apierrors.IsForbidden(err) {
			return true, nil
		}
		if err != nil {
			return false, fmt.Errorf("checking the permissions of %s: %w", o, err)
		}
		if review.Status.Allowed {
			return true, nil
		}
	}
	return false, nil
}

// Identify returns the former operator that a Deployment or pod runs, if any.
func Identify(obj client.Object) (Operator, bool) {
	operator := Operator{Object: obj, Env: map[string]string{}}
	var pod corev1.PodSpec
	switch obj := obj.(type) {
	case *appsv1.Deployment:
		pod = obj.Spec.Template.Spec
		operator.Running = ptr.Deref(obj.Spec.Replicas, 1)+obj.Status.Replicas+ptr.Deref(obj.Status.TerminatingReplicas, 0) > 0
	case *corev1.Pod:
		pod = obj.Spec
		operator.Running = !kube.PodEnded(obj)
	}

	operator.ServiceAccount = cmp.Or(pod.ServiceAccountName, "default")
	for _, container := range pod.Containers {
		operator.Product = productOf(container, obj.GetName())
		if operator.Product == "" {
			continue
		}

		operator.Image = container.Image
		for _, env := range container.Env {
			if env.ValueFrom == nil {
				operator.Env[env.Name] = env.Value
			}
		}
		return operator, true
	}
	return Operator{}, false
}

// productOf returns the former operator that a container of the named Deployment or pod runs, or "".
func productOf(container corev1.Container, objectName string) Product {
	argv := strings.Join(slices.Concat(container.Command, container.Args), " ")
	image := path.Base(container.Image)
	isCastellan := strings.HasPrefix(argv, "castellan") || strings.HasPrefix(image, "castellan:") || strings.HasPrefix(image, "castellan@")
	namedLikeCSI := slices.ContainsFunc(csiDeployments[:], func(name string) bool { return strings.HasPrefix(objectName, name) })

	// Castellan is checked first, because it has Rook's arguments if it runs from Rook's manifest.
	switch {
	case isCastellan:
		return ""
	case strings.Contains(argv, "ceph operator"):
		return Rook
	case strings.Contains(container.Image, string(CSI)) || namedLikeCSI:
		return CSI
	}
	return ""
}

// Find returns the Deployments and then the pods of the former operators. home is Castellan's own namespace. live must not
// be a cache.
//
// Deployments are searched in all namespaces or, if that is forbidden, in home. Pods outlive a replaced or deleted
// Deployment, so they are searched too, where allowed: in home, and in the namespaces of the Deployments found.
func Find(ctx context.Context, live client.Reader, home string) ([]Operator, error) {
	return FindIf(ctx, live, home, func(Operator) (bool, error) { return true, nil })
}

// FindIf is Find with a filter. A Deployment for which genuine returns false is left out, and does not cause its namespace
// to be searched for pods.
func FindIf(ctx context.Context, live client.Reader, home string, genuine func(Operator) (bool, error)) ([]Operator, error) {
	var found []Operator
	namespaces := sets.New(home)
	for _, name := range append([]string{RookDeployment}, csiDeployments[:]...) {
		named := client.MatchingFields{"metadata.name": name}
		list, err := kube.List(ctx, live, &appsv1.DeploymentList{}, named)
		if apierrors.IsForbidden(err) {
			list, err = kube.List(ctx, live, &appsv1.DeploymentList{}, named, client.InNamespace(home))
		}
		if err != nil {
			return nil, fmt.Errorf("looking for Deployment %s: %w", name, err)
		}

		for i := range list.Items {
			operator, ok := Identify(&list.Items[i])
			if !ok {
				continue
			}
			accepted, err := genuine(operator)
			if err != nil {
				return nil, err
			}
			if accepted {
				found = append(found, operator)
				namespaces.Insert(operator.Object.GetNamespace())
			}
		}
	}

	// The pods are searched second, because the Deployments decide in which namespaces.
	for _, namespace := range sets.List(namespaces) {
		for _, labelled := range []client.ListOption{client.MatchingLabels{"app": RookDeployment}, client.HasLabels{"control-plane"}} {
			list, err := kube.List(ctx, live, &corev1.PodList{}, labelled, client.InNamespace(namespace))
			if err != nil && !apierrors.IsForbidden(err) {
				return nil, fmt.Errorf("looking for operator pods in namespace %s: %w", namespace, err)
			}
			for i := range list.Items {
				if operator, ok := Identify(&list.Items[i]); ok {
					found = append(found, operator)
				}
			}
		}
	}
	return found, nil
}

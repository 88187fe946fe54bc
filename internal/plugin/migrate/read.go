// Package migrate examines a Rook installation before Castellan replaces it. It only reads, and
// only from the Kubernetes API: what it says about Ceph comes from the status that Rook wrote.
//
// A migration has two stages. In the "switch", Castellan's operator replaces Rook's and adopts the running daemons. The
// temporary chart value "migration" meanwhile holds the CSI drivers at their running images (the "pins") and keeps their
// ServiceAccounts. The "finish" hands the drivers to their own chart and removes that value.
package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/settings"
)

// rotatorSecret exists while Rook rotates the admin key.
const rotatorSecret = "rook-ceph-admin-rotator-keyring"

// Installation is one Rook operator and everything that it manages.
type Installation struct {
	// operators are Deployments. The first is Rook's or, after the switch, Castellan's. Any others are ceph-csi-operators.
	operators []former.Operator
	// namespace is that of the first operator.
	namespace string
	// resources are the custom resources of Ceph and CSI.
	resources []client.Object
	// objects is everything that objectsOf and objectNamed can find: the resources above, the bucket claims, and the
	// workloads and other built-in kinds of the installation's namespaces.
	objects []client.Object
	nodes   []corev1.Node
	untyped untyped
	// givenValues holds the values that the user has passed for each chart.
	givenValues map[chart]object
	csi         csiState
	// unadoptable holds, by namespace, why Castellan's operator would refuse to adopt the mons there, or "".
	unadoptable map[string]string
}

// Read reads the installation whose operator is in namespace or, unless explicit is set, the only
// one in the Kubernetes cluster. c must know the kinds of ceph.rook.io, csi.ceph.io and objectbucket.io.
func Read(ctx context.Context, c client.Client, namespace string, explicit bool) (*Installation, error) {
	found, err := former.Find(ctx, c, namespace)
	if err != nil {
		return nil, err
	}

	found = slices.DeleteFunc(found, func(o former.Operator) bool { return kit.KindOf(o.Object) != "Deployment" })

	// Take Rook's operator. If there is none, the switch may have happened already.
	in := &Installation{operators: slices.DeleteFunc(slices.Clone(found), func(o former.Operator) bool {
		inOtherNamespace := explicit && o.Object.GetNamespace() != namespace
		return o.Product != former.Rook || inOtherNamespace
	})}
	if len(in.operators) == 0 {
		in.operators, err = findCastellan(ctx, c, namespace, explicit)
		if err != nil {
			return nil, err
		}
	}
	if len(in.operators) == 0 {
		return nil, errors.New("there is no Deployment " + former.RookDeployment + ": name the operator's namespace with -n")
	}
	if len(in.operators) > 1 {
		return nil, fmt.Errorf("there are several operators; choose one with -n: %v", in.operators)
	}

	in.namespace = in.operators[0].Object.GetNamespace()
	if err := in.readNamespace(ctx, c, in.namespace); err != nil {
		return nil, err
	}
	if err := in.readResources(ctx, c); err != nil {
		return nil, err
	}

	managed := append(in.otherNamespaces("CephCluster"), in.namespace)
	in.addCSIOperators(found, managed)
	for _, namespace := range in.otherNamespaces("CephCluster", "Driver") {
		if err := in.readNamespace(ctx, c, namespace); err != nil {
			return nil, err
		}
	}

	in.unadoptable = map[string]string{}
	for _, namespace := range managed {
		in.unadoptable[namespace], err = former.Unadoptable(ctx, c, namespace)
		if err != nil {
			return nil, err
		}
	}

	nodes, err := kube.List(ctx, c, &corev1.NodeList{})
	if err != nil {
		return nil, fmt.Errorf("listing nodes: %w", err)
	}
	in.nodes = nodes.Items

	claims, err := listTyped(ctx, c, "", &bucketv1alpha1.ObjectBucketClaim{})
	if err != nil {
		return nil, err
	}
	in.objects = slices.Concat(in.objects, in.resources, claims)

	in.csi, err = in.readCSI(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("examining the CSI drivers: %w", err)
	}
	in.untyped, err = in.readUntyped(ctx, c)
	if err != nil {
		return nil, err
	}
	return in, nil
}

// castellan is the product of the operator after the switch.
const castellan former.Product = "Castellan"

// findCastellan returns the Deployments with the operator's name, for a cluster in which none of them runs Rook.
func findCastellan(ctx context.Context, c client.Reader, namespace string, explicit bool) (found []former.Operator, err error) {
	if !explicit {
		namespace = ""
	}
	list, err := kube.List(ctx, c, &appsv1.DeploymentList{}, client.MatchingFields{"metadata.name": former.RookDeployment}, client.InNamespace(namespace))
	if err != nil {
		return nil, fmt.Errorf("looking for Deployment %s: %w", former.RookDeployment, err)
	}

	for i := range list.Items {
		found = append(found, former.Operator{Product: castellan, Object: &list.Items[i]})
	}
	return found, nil
}

// switched reports whether Castellan has replaced Rook's operator.
func (in *Installation) switched() bool { return in.operators[0].Product == castellan }

// addCSIOperators adds the ceph-csi-operators that watch the managed namespaces. Any other belongs to another
// installation, so its Drivers are dropped from in.resources.
func (in *Installation) addCSIOperators(found []former.Operator, managed []string) {
	for _, o := range found {
		if o.Product != former.CSI {
			continue
		}
		if o.Watches(managed) {
			in.operators = append(in.operators, o)
			continue
		}
		in.resources = slices.DeleteFunc(in.resources, func(obj client.Object) bool {
			return kit.KindOf(obj) == "Driver" && o.Watches([]string{obj.GetNamespace()})
		})
	}
}

// readResources fills in.resources. It needs the operator's settings, so readNamespace must have read its namespace.
func (in *Installation) readResources(ctx context.Context, c client.Client) error {
	scope := ""
	if ptr.Deref(in.parsedSettings().CurrentNamespaceOnly, false) {
		scope = in.namespace
	}

	kinds := []client.Object{&csiv1.Driver{}, &csiv1.OperatorConfig{}}
	for _, name := range sets.List(sets.KeySet(c.Scheme().KnownTypes(cephv1.SchemeGroupVersion))) {
		empty, _ := c.Scheme().New(cephv1.SchemeGroupVersion.WithKind(name)) // the name is known
		if kind, ok := empty.(client.Object); ok {
			kinds = append(kinds, kind)
		}
	}

	var err error
	in.resources, err = listTyped(ctx, c, scope, kinds...)
	return err
}

// listTyped returns the objects of some kinds in a namespace, or in all if it is "". A kind that is not served has none,
// because an older Rook lacks some.
func listTyped(ctx context.Context, c client.Client, namespace string, kinds ...client.Object) (all []client.Object, _ error) {
	for _, kind := range kinds {
		list, err := kube.Objects(ctx, c, c.Scheme(), kind, client.InNamespace(namespace))
		if kube.IgnoreUninstalled(err) != nil {
			return nil, fmt.Errorf("listing %s in namespace %s: %w", kit.KindOf(kind), cmp.Or(namespace, "*"), err)
		}
		all = append(all, list...)
	}
	return all, nil
}

// readNamespace adds the built-in objects of a namespace to in.objects. Of the Secrets it reads only those that the checks need.
func (in *Installation) readNamespace(ctx context.Context, c client.Client, namespace string) error {
	builtIn, err := listTyped(ctx, c, namespace,
		&appsv1.Deployment{}, &appsv1.DaemonSet{}, &batchv1.Job{}, &corev1.Pod{}, &corev1.ConfigMap{}, &corev1.ServiceAccount{})
	if err != nil {
		return err
	}
	in.objects = append(in.objects, builtIn...)

	for _, name := range []string{identity.Secret, identity.OperatorCredentials, rotatorSecret} {
		s, err := kube.Lookup[corev1.Secret](ctx, c, kit.Key{Namespace: namespace, Name: name})
		if err != nil {
			return err
		}
		if s != nil {
			in.objects = append(in.objects, s)
		}
	}
	return nil
}

// otherNamespaces returns the namespaces, except the operator's, with resources of the given kinds.
func (in *Installation) otherNamespaces(kinds ...string) []string {
	names := sets.New[string]()
	for _, obj := range in.resources {
		if slices.Contains(kinds, kit.KindOf(obj)) {
			names.Insert(obj.GetNamespace())
		}
	}
	return sets.List(names.Delete(in.namespace))
}

// objectsOf returns the objects of one kind in a namespace, or in all if it is "".
func (in *Installation) objectsOf[T client.Object](namespace string) (list []T) {
	for _, obj := range in.objects {
		if t, ok := obj.(T); ok && (namespace == "" || obj.GetNamespace() == namespace) {
			list = append(list, t)
		}
	}
	return list
}

// objectNamed returns an object, or nil.
func (in *Installation) objectNamed[T client.Object](namespace, name string) (none T) {
	for _, obj := range in.objectsOf[T](namespace) {
		if obj.GetName() == name {
			return obj
		}
	}
	return none
}

// configMapData returns the data of a ConfigMap, or nil.
func (in *Installation) configMapData(namespace, name string) map[string]string {
	return ptr.Deref(in.objectNamed[*corev1.ConfigMap](namespace, name), corev1.ConfigMap{}).Data
}

// settings returns the operator's settings from its ConfigMap and its environment, with those that its Rook release implies.
func (in *Installation) settings() map[string]string {
	return in.rookRelease().WithImpliedSettings(settings.Merge(in.configMapData(in.namespace, settings.ConfigMap), in.operators[0].Env))
}

func (in *Installation) parsedSettings() settings.Settings {
	parsed, _ := settings.Parse(in.settings()) // Check reports the problems
	return parsed
}

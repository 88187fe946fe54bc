// Package discover manages the operator-wide device discovery DaemonSet, which exists only while
// the operator settings enable it.
//
// It does not interpret the results. OSD provisioning reads them from the local-device-<node>
// ConfigMaps.
package discover

import (
	"context"
	"errors"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/node/pod/discover"
	"github.com/castellan-storage/castellan/internal/settings"
)

// operatorDeployment owns the DaemonSet so that it is deleted with the operator.
const operatorDeployment = "rook-ceph-operator"

// Controller reconciles the DaemonSet. Its only key is the operator settings ConfigMap.
type Controller struct{ access.Reader }

// Key returns the controller's only key, for sources that watch the settings.
func Key(namespace string) kit.Key { return kit.Key{Namespace: namespace, Name: settings.ConfigMap} }

// Options returns the controller's options for kit.Register.
func Options(namespace string) kit.Options {
	toKey := func(_ context.Context, _ client.Reader, obj client.Object) []kit.Key {
		isNode := obj.GetNamespace() == ""
		isOurDaemonSet := obj.GetNamespace() == namespace && obj.GetLabels()["app"] == App
		if !isNode && !isOurDaemonSet {
			return nil
		}
		return []kit.Key{Key(namespace)}
	}

	return kit.Options{
		Name:      "discover",
		Report:    kit.Report{None: true},
		AdoptFrom: pods.FormerOperators(),
		Keys:      func(context.Context, client.Reader) ([]kit.Key, error) { return []kit.Key{Key(namespace)}, nil },
		// Reconcile once at startup, because the settings ConfigMap may not exist.
		Sources: []source.Source{source.Func(func(_ context.Context, queue workqueue.TypedRateLimitingInterface[reconcile.Request]) error {
			queue.Add(reconcile.Request{NamespacedName: Key(namespace)})
			return nil
		})},
		Watches: []kit.Watch{
			{Object: &appsv1.DaemonSet{}, Map: toKey, When: predicate.Or(kube.SpecChanged(), kube.Gone())},
			{Object: &corev1.Node{}, Map: toKey, When: kube.Gone()},
		},
	}
}

// Fetch implements kit.Keyed. The settings ConfigMap is the primary resource even if it does not
// exist, in which case defaults apply.
func (c *Controller) Fetch(_ context.Context, key kit.Key) (*corev1.ConfigMap, error) {
	return &corev1.ConfigMap{Namespace: key.Namespace, Name: key.Name}, nil
}

// Observed is the input to Plan.
type Observed struct {
	Settings settings.Settings
	Operator Operator
	// Nodes has the name that each existing node's device ConfigMap would have. It is empty while discovery is off.
	Nodes map[string]bool
	// Maps are the names of the existing device ConfigMaps.
	Maps []string
}

// New implements kit.Controller.
func (*Controller) New() *corev1.ConfigMap { return &corev1.ConfigMap{} }

// Observe implements kit.Controller.
func (c *Controller) Observe(ctx context.Context, _ *corev1.ConfigMap) (Observed, error) {
	observed := Observed{Nodes: map[string]bool{}, Operator: Operator{
		Image:      c.Operator.Image,
		PullPolicy: c.Operator.PullPolicy,
		Namespace:  c.Operator.Namespace,
		Version:    c.Operator.Version,
	}}
	var err error
	if observed.Settings, err = c.Settings(ctx); err != nil {
		return Observed{}, fmt.Errorf("reading the operator's settings: %w", err)
	}

	list, err := kube.List(ctx, c.Cache, &corev1.ConfigMapList{}, client.InNamespace(c.Operator.Namespace), client.MatchingLabels{"app": App})
	if err != nil {
		return Observed{}, fmt.Errorf("listing discovered devices: %w", err)
	}
	for _, configMap := range list.Items {
		observed.Maps = append(observed.Maps, configMap.Name)
	}
	slices.Sort(observed.Maps)
	if !observed.Settings.EnableDiscovery {
		return observed, nil
	}

	nodes, err := kube.List(ctx, c.Cache, &corev1.NodeList{})
	if err != nil {
		return Observed{}, fmt.Errorf("listing nodes: %w", err)
	}
	for _, node := range nodes.Items {
		observed.Nodes[discover.MapName(node.Name)] = true
	}

	deployment, err := kube.Lookup[appsv1.Deployment](ctx, c.Live, types.NamespacedName{Namespace: c.Operator.Namespace, Name: operatorDeployment})
	if err != nil {
		return Observed{}, fmt.Errorf("reading the operator's Deployment: %w", err)
	}
	if deployment != nil {
		observed.Operator.Owner = &metav1.OwnerReference{APIVersion: "apps/v1", Kind: "Deployment", Name: deployment.Name, UID: deployment.UID}
	}
	return observed, nil
}

// Plan implements kit.Controller.
func (c *Controller) Plan(_ *corev1.ConfigMap, observed Observed) kit.Plan {
	namespace := observed.Operator.Namespace
	plan := kit.Plan{}
	if !observed.Settings.EnableDiscovery {
		plan.Delete = append(plan.Delete, &appsv1.DaemonSet{Name: App, Namespace: namespace})
	} else {
		daemonSet, err := DaemonSet(observed.Operator, observed.Settings)
		if invalid, ok := errors.AsType[*KeyError](err); ok {
			return kit.Plan{Err: kit.Terminal("data."+invalid.Key, "%w", invalid.Err)}
		}
		if err != nil {
			return kit.Plan{Err: err}
		}
		plan.Apply = append(plan.Apply, daemonSet)
	}

	// A device ConfigMap is deleted once its node is gone. While discovery is off, Nodes is empty, so all of them are deleted.
	for _, name := range observed.Maps {
		if !observed.Nodes[name] {
			plan.Delete = append(plan.Delete, &corev1.ConfigMap{Name: name, Namespace: namespace})
		}
	}
	return plan
}

// Teardown implements kit.Controller: the settings are never torn down.
func (*Controller) Teardown(*corev1.ConfigMap, Observed) kit.Plan { return kit.Plan{} }

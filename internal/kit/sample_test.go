package kit_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// This file holds the sample controller that most of kit's tests run. It has no tests of its own.
//
//	Keep    the primary resource, like a CephBlockPool
//	depot   the system outside Kubernetes, like Ceph
//	rooms   what a Keep asks of the depot; taking rooms away is destructive, and needs the check nobodyIn
//	keeper  the controller
//
// For each Keep, the keeper also creates a Secret and applies a ConfigMap and a Deployment.

// Keep is a sample CRD. It requests a number of rooms in the depot, and a Deployment that serves them.
type Keep struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`
	Spec              KeepSpec   `json:"spec,omitempty"`
	Status            KeepStatus `json:"status,omitempty"`
}

type KeepSpec struct {
	Rooms int    `json:"rooms"`
	Image string `json:"image,omitempty"`
}

type KeepStatus struct {
	Phase              string          `json:"phase,omitempty"`
	Rooms              int             `json:"rooms,omitempty"`
	Note               string          `json:"note,omitempty"`
	ObservedGeneration int64           `json:"observedGeneration,omitempty"`
	Conditions         []KeepCondition `json:"conditions,omitempty"`
}

// KeepCondition has the shape of Rook's conditions.
type KeepCondition struct {
	Type               string                 `json:"type,omitempty"`
	Status             metav1.ConditionStatus `json:"status,omitempty"`
	Reason             string                 `json:"reason,omitempty"`
	Message            string                 `json:"message,omitempty"`
	LastHeartbeatTime  metav1.Time            `json:"lastHeartbeatTime,omitempty"`
	LastTransitionTime metav1.Time            `json:"lastTransitionTime,omitempty"`
}

type KeepList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []Keep `json:"items"`
}

func (k *Keep) DeepCopyObject() runtime.Object {
	out := *k
	out.ObjectMeta = *k.DeepCopy()
	out.Status.Conditions = slices.Clone(k.Status.Conditions)
	return &out
}

func (l *KeepList) DeepCopyObject() runtime.Object {
	out := *l
	out.Items = nil

	for i := range l.Items {
		if k, ok := l.Items[i].DeepCopyObject().(*Keep); ok {
			out.Items = append(out.Items, *k)
		}
	}
	return &out
}

func keepGV() schema.GroupVersion {
	return schema.GroupVersion{Group: "test.castellan.io", Version: "v1"}
}

func keepScheme(t testing.TB) *runtime.Scheme {
	t.Helper()
	s := runtime.NewScheme()

	for _, add := range []func(*runtime.Scheme) error{corev1.AddToScheme, appsv1.AddToScheme} {
		if err := add(s); err != nil {
			t.Fatal(err)
		}
	}

	s.AddKnownTypes(keepGV(), &Keep{}, &KeepList{})
	metav1.AddToGroupVersion(s, keepGV())
	return s
}

func keepCRD() *apiextensionsv1.CustomResourceDefinition {
	preserve := true
	return &apiextensionsv1.CustomResourceDefinition{
		Name: "keeps.test.castellan.io",
		Spec: apiextensionsv1.CustomResourceDefinitionSpec{
			Group: keepGV().Group,
			Names: apiextensionsv1.CustomResourceDefinitionNames{Plural: "keeps", Singular: "keep", Kind: "Keep", ListKind: "KeepList"},
			Scope: apiextensionsv1.NamespaceScoped,
			Versions: []apiextensionsv1.CustomResourceDefinitionVersion{{
				Name: "v1", Served: true, Storage: true,
				Schema: &apiextensionsv1.CustomResourceValidation{OpenAPIV3Schema: &apiextensionsv1.JSONSchemaProps{
					Type: "object",
					Properties: map[string]apiextensionsv1.JSONSchemaProps{
						"spec":   {Type: "object", XPreserveUnknownFields: &preserve},
						"status": {Type: "object", XPreserveUnknownFields: &preserve},
					},
				}},
				Subresources: &apiextensionsv1.CustomResourceSubresources{Status: &apiextensionsv1.CustomResourceSubresourceStatus{}},
			}},
		},
	}
}

func newKeep(ns, name string, rooms int) *Keep {
	return &Keep{Namespace: ns, Name: name, Spec: KeepSpec{Rooms: rooms, Image: "image:1"}}
}

// depot is what is outside Kubernetes: the Ceph of this sample.
type depot struct {
	mu        sync.Mutex
	rooms     map[string]int  // by the name of the Keep
	busy      map[string]bool // the check nobodyIn fails for these names
	creations map[string]int  // how often each name was added to rooms
	// broken, if set, is the error of every request.
	broken error
	// calls logs the changes: "set a 2", "remove a".
	calls []string
}

func newDepot() *depot {
	return &depot{rooms: map[string]int{}, busy: map[string]bool{}, creations: map[string]int{}}
}

func (d *depot) get(name string) (int, bool, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n, ok := d.rooms[name]
	return n, ok, d.broken
}

func (d *depot) set(name string, rooms int) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.broken != nil {
		return d.broken
	}
	if _, ok := d.rooms[name]; !ok {
		d.creations[name]++
	}

	d.rooms[name] = rooms
	d.calls = append(d.calls, fmt.Sprintf("set %s %d", name, rooms))
	return nil
}

func (d *depot) remove(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.broken != nil {
		return d.broken
	}

	delete(d.rooms, name)
	d.calls = append(d.calls, "remove "+name)
	return nil
}

func (d *depot) isBusy(name string) (bool, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.busy[name], d.broken
}

// The actions and the check of the sample.

type setRooms struct {
	Name  string
	Rooms int
}

func (a setRooms) String() string { return fmt.Sprintf("setting %s to %d rooms", a.Name, a.Rooms) }

type removeRooms struct{ Name string }

func (a removeRooms) String() string { return "removing the rooms of " + a.Name }

type nobodyIn struct{ Name string }

func (c nobodyIn) String() string { return "nobody is in " + c.Name }

// keepState is what Observe sees.
type keepState struct {
	Rooms           int
	InDepot         bool
	DeploymentReady bool
	HasDeployment   bool
	RoomBusy        bool // only for roomKeeper
	Now             time.Time
}

// keeper is the sample controller.
type keeper struct {
	client client.Client
	depot  *depot
	// observe, plan and confirm, if set, replace the methods of the same name.
	observe func(ctx context.Context, k *Keep) (keepState, error)
	plan    func(k *Keep, s keepState) kit.Plan
	confirm func() (*kit.Wait, error)
}

var (
	_ kit.Controller[*Keep, keepState] = (*keeper)(nil)
	_ kit.Doer[*Keep]                  = (*keeper)(nil)
	_ kit.Confirmer[*Keep]             = (*keeper)(nil)
)

func (c *keeper) New() *Keep { return &Keep{} }

func (c *keeper) Observe(ctx context.Context, keep *Keep) (keepState, error) {
	if c.observe != nil {
		return c.observe(ctx, keep)
	}

	observed := keepState{Now: kit.Now(ctx)}
	var err error
	if observed.Rooms, observed.InDepot, err = c.depot.get(keep.Name); err != nil {
		return observed, fmt.Errorf("asking the depot: %w", err)
	}

	deployment, err := kube.Lookup[appsv1.Deployment](ctx, c.client, client.ObjectKeyFromObject(keep))
	if err != nil {
		return observed, err
	}
	if deployment != nil {
		observed.HasDeployment = true
		observed.DeploymentReady = deployment.Status.ReadyReplicas > 0
	}
	return observed, nil
}

func (c *keeper) Plan(keep *Keep, observed keepState) kit.Plan {
	if c.plan != nil {
		return c.plan(keep, observed)
	}
	if keep.Spec.Rooms < 0 {
		return kit.Plan{Err: kit.Terminal("spec.rooms", "%d is not a number of rooms", keep.Spec.Rooms)}
	}

	plan := kit.Plan{
		Create: []kit.Object{keepSecret(keep)},
		Apply:  []kit.Object{keepDeployment(keep), keepConfig(keep)},
	}
	if !observed.InDepot || observed.Rooms < keep.Spec.Rooms {
		plan.Do = append(plan.Do, setRooms{keep.Name, keep.Spec.Rooms})
	} else if observed.Rooms > keep.Spec.Rooms {
		plan.Do = append(plan.Do, kit.Confirmed{Check: nobodyIn{keep.Name}, Then: setRooms{keep.Name, keep.Spec.Rooms}})
	}
	if len(plan.Do) > 0 {
		plan.Events = append(plan.Events, kit.Event{Object: keepDeployment(keep), Reason: "Moved", Message: "the rooms were changed"})
	}
	if !observed.DeploymentReady {
		plan.Wait = &kit.Wait{Reason: "DeploymentNotReady", Subject: "Deployment " + keep.Name, Message: "no pod is ready", For: 10 * time.Second}
	}

	want := keep.DeepCopyObject().(*Keep)
	want.Status.Rooms = observed.Rooms
	plan.Status = want
	return plan
}

func (c *keeper) Teardown(keep *Keep, observed keepState) kit.Plan {
	plan := kit.Plan{Delete: []kit.Object{keepDeployment(keep), keepConfig(keep), keepSecret(keep)}}
	if observed.InDepot && !observed.HasDeployment {
		plan.Do = append(plan.Do, kit.Confirmed{Check: nobodyIn{keep.Name}, Then: removeRooms{keep.Name}})
	} else if observed.InDepot {
		plan.Wait = &kit.Wait{Reason: "DeploymentStillThere", Message: "waiting for the Deployment to go", For: time.Second}
	}
	return plan
}

func (c *keeper) Do(_ context.Context, _ *Keep, action kit.Action) error {
	switch a := action.(type) {
	case setRooms:
		return c.depot.set(a.Name, a.Rooms)
	case removeRooms:
		return c.depot.remove(a.Name)
	}
	return fmt.Errorf("unknown action %T", action)
}

func (c *keeper) Confirm(_ context.Context, k *Keep, check kit.Check) (*kit.Wait, error) {
	if c.confirm != nil {
		return c.confirm()
	}

	busy, err := c.depot.isBusy(k.Name)
	if err != nil {
		return nil, err
	}
	if busy {
		return &kit.Wait{Reason: "RoomsBusy", Message: "somebody is in " + k.Name, For: 5 * time.Second, Severity: cephv1.Blocked}, nil
	}
	return nil, nil
}

func keepMeta(k *Keep, suffix string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: k.Namespace, Name: k.Name + suffix, Labels: map[string]string{"keep": k.Name}}
}

func keepSecret(k *Keep) *corev1.Secret {
	return &corev1.Secret{ObjectMeta: keepMeta(k, "-key"), StringData: map[string]string{"key": "made-once"}}
}

func keepConfig(k *Keep) *corev1.ConfigMap {
	return &corev1.ConfigMap{ObjectMeta: keepMeta(k, ""), Data: map[string]string{"rooms": fmt.Sprint(k.Spec.Rooms)}}
}

func keepDeployment(k *Keep) *appsv1.Deployment {
	replicas := int32(1)
	meta := keepMeta(k, "")
	if k.UID != "" {
		meta.OwnerReferences = []metav1.OwnerReference{names.Owner(k, keepGV().WithKind("Keep"))}
	}
	return &appsv1.Deployment{
		ObjectMeta: meta,
		Spec: appsv1.DeploymentSpec{
			Replicas: &replicas,
			Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"keep": k.Name}},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"keep": k.Name}},
				Spec: corev1.PodSpec{Containers: []corev1.Container{{
					Name: "keep", Image: k.Spec.Image, Env: []corev1.EnvVar{{Name: "ROOMS", Value: fmt.Sprint(k.Spec.Rooms)}},
				}}},
			},
		},
	}
}

// needsKeep is the annotation that makes a ConfigMap a dependent of the Keep that it names.
const needsKeep = "needs-keep"

func keepOptions() kit.Options {
	return kit.Options{
		Name:      "keep",
		Finalizer: "test.castellan.io/keep",
		Phases:    kit.RookPhases(&corev1.ConfigMap{}), // any kind without phases of its own gives the defaults
		Dependents: []kit.Dependent{{Object: &corev1.ConfigMap{}, Parents: func(_ context.Context, _ client.Reader, o kit.Object) []kit.Key {
			if name := o.GetAnnotations()[needsKeep]; name != "" {
				return []kit.Key{{Namespace: o.GetNamespace(), Name: name}}
			}
			return nil
		}}},
	}
}

// servePods makes every Deployment of a namespace ready, as Kubernetes would.
func servePods(ctx context.Context, c client.Client, namespace string) (changed bool, err error) {
	list := &appsv1.DeploymentList{}
	if err := c.List(ctx, list, client.InNamespace(namespace)); err != nil {
		return false, err
	}

	for i := range list.Items {
		d := &list.Items[i]
		ready := d.Status.ReadyReplicas == 1 && d.Status.ObservedGeneration == d.Generation
		if ready || d.DeletionTimestamp != nil {
			continue
		}
		d.Status = appsv1.DeploymentStatus{ObservedGeneration: d.Generation, Replicas: 1, ReadyReplicas: 1, UpdatedReplicas: 1, AvailableReplicas: 1}
		if err := c.Status().Update(ctx, d); err != nil {
			return changed, err
		}
		changed = true
	}
	return changed, nil
}

var errDepot = errors.New("the depot does not answer")

func key(ns, name string) types.NamespacedName {
	return types.NamespacedName{Namespace: ns, Name: name}
}

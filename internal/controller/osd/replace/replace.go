// Package replace replaces, removes and migrates OSDs. Each reconcile of Controller observes one OSD
// and takes one step, which is a row in steps.go. Overview reports the status, and Policy makes the
// requests that follow from the spec. The subpackages do the rest:
//
//   - view and observe read state
//   - check validates requests
//   - plan chooses the step
//   - guard checks the steps that could lose data
//   - jobs builds and interprets the node Jobs
//
// A step that changes more than the saved state never relies on what was observed at the start of the
// reconcile: it is planned again from live state just before it runs.
//
// The OSD's Deployment is kept throughout and holds the request and the saved state. OSDs that
// share a device are replaced as a set, which is saved on each Deployment before anything changes.
package replace

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/guard"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/observe"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// Controller replaces OSD disks. It is keyed by OSD Deployment, so a failing replacement does not
// delay others.
type Controller struct {
	access.Reader
}

// Options returns the controller's options for kit.Register.
func Options() kit.Options {
	index := &replacementIndex{keys: sets.New[kit.Key]()}
	return kit.Options{
		Name: "osd-replace", Gate: access.IfManaged,
		Report: kit.Report{None: true},
		Keys:   involvedKeys,
		Watches: []kit.Watch{
			{Object: &appsv1.Deployment{}, Map: index.toSet, When: kube.Changed()},
			{Object: &batchv1.Job{}, Map: index.ofJob, When: kube.Changed()},
			{Object: &corev1.Pod{}, Map: ofPod, When: kube.Changed()},
			{Object: &corev1.ConfigMap{}, Map: kube.OnlyApp(spec.App, index.toAllInNamespace), When: kube.Changed()},
			{Object: &cephv1.CephCluster{}, Map: index.toAllInNamespace, When: kube.SpecChanged()},
			deviceset.Watch(index.toAllInNamespace),
		},
	}
}

// toSelf maps an OSD Deployment to its own key, if it is part of an operation.
func toSelf(_ context.Context, _ client.Reader, obj client.Object) []kit.Key {
	if !view.Involved(obj) {
		return nil
	}
	return []kit.Key{client.ObjectKeyFromObject(obj)}
}

// toSet maps an OSD Deployment to the replacements that may depend on it. A new request can
// unblock OSDs on the same disk, and a change to one member affects its whole set.
func (x *replacementIndex) toSet(ctx context.Context, cache client.Reader, obj client.Object) []kit.Key {
	if !view.Involved(obj) {
		return nil
	}

	x.mu.Lock()
	x.keys.Insert(client.ObjectKeyFromObject(obj))
	x.mu.Unlock()

	// An accepted replacement without a set concerns only its own OSD. A new request has no saved state to parse yet, and
	// may concern any other.
	var saved struct{ Set *plan.Set }
	err := json.Unmarshal([]byte(obj.GetAnnotations()[names.ReplacementStateAnnotation]), &saved)
	if err == nil && saved.Set == nil {
		return toSelf(ctx, cache, obj)
	}
	return x.toAllInNamespace(ctx, cache, obj)
}

// replacementIndex holds the Deployments that the watch has seen in a replacement, so that the events of Jobs
// and reports do not list every OSD. A Deployment that the watch has not seen yet is enqueued by its own event.
type replacementIndex struct {
	mu   sync.Mutex
	keys sets.Set[kit.Key]
}

// toAllInNamespace maps an object to the replacements in its namespace. A replacement that has ended
// is returned one last time, and dropped from the index.
func (x *replacementIndex) toAllInNamespace(ctx context.Context, cache client.Reader, obj client.Object) []kit.Key {
	x.mu.Lock()
	defer x.mu.Unlock()

	keys := slices.DeleteFunc(x.keys.UnsortedList(), func(key kit.Key) bool { return key.Namespace != obj.GetNamespace() })
	for _, key := range keys {
		deployment, err := kube.Lookup[appsv1.Deployment](ctx, cache, key)
		if err != nil {
			continue // it may still be in a replacement
		}
		if deployment == nil || !view.Involved(deployment) {
			x.keys.Delete(key)
		}
	}
	return keys
}

// involvedKeys returns the keys of the Deployments that are part of a replacement.
func involvedKeys(ctx context.Context, cache client.Reader) ([]kit.Key, error) {
	deployments, err := kube.List(ctx, cache, &appsv1.DeploymentList{}, client.MatchingLabels{"app": spec.App})
	var keys []kit.Key
	for i := range deployments.Items {
		keys = append(keys, toSelf(ctx, cache, &deployments.Items[i])...)
	}
	return keys, err
}

// ofJob maps a Job that works on a node's disks to all replacements in its namespace.
func (x *replacementIndex) ofJob(ctx context.Context, cache client.Reader, obj client.Object) []kit.Key {
	if !slices.Contains([]string{spec.CloseApp, spec.MakeApp, spec.ZapApp, spec.PrepareApp}, obj.GetLabels()["app"]) {
		return nil
	}
	return x.toAllInNamespace(ctx, cache, obj)
}

// ofPod maps a pod with an OSD's id to the replacement of that OSD, if there is one.
func ofPod(ctx context.Context, cache client.Reader, obj client.Object) []kit.Key {
	if obj.GetLabels()[names.OSDIDLabel] == "" {
		return nil
	}

	var deployment appsv1.Deployment
	key := kit.Key{Namespace: obj.GetNamespace(), Name: spec.App + "-" + obj.GetLabels()[names.OSDIDLabel]}
	found, err := kube.Get(ctx, cache, key, &deployment)
	if err != nil || !found {
		return nil
	}
	return toSelf(ctx, cache, &deployment)
}

// New implements kit.Controller.
func (*Controller) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Fetch implements kit.Keyed. It returns the bootstrapped CephCluster of the OSD's namespace;
// there is at most one.
func (c *Controller) Fetch(ctx context.Context, key kit.Key) (*cephv1.CephCluster, error) {
	list, err := kube.List(ctx, c.Cache, &cephv1.CephClusterList{}, client.InNamespace(key.Namespace))
	if err != nil {
		return nil, err
	}
	for i := range list.Items {
		if cl := &list.Items[i]; pods.Bootstrapped(cl) {
			return cl, nil
		}
	}
	return nil, apierrors.NewNotFound(schema.GroupResource{Group: cephv1.SchemeGroupVersion.Group, Resource: "cephclusters"}, key.Namespace)
}

// Observe implements kit.Controller.
func (c *Controller) Observe(ctx context.Context, cl *cephv1.CephCluster) (observe.Observed, error) {
	key := kit.RequestOf(ctx).Key
	deployment, err := kube.Lookup[appsv1.Deployment](ctx, c.Cache, key)
	if err != nil {
		return observe.Observed{}, err
	}
	if deployment == nil || !view.Involved(deployment) {
		return observe.Observed{}, nil
	}

	id, err := spec.IDOf(deployment)
	if err != nil {
		return observe.Observed{}, nil // ignore copies of an OSD's Deployment
	}

	snapshot, err := view.ReadFor(ctx, c.Reader, cl, id, deployment)
	if err != nil {
		return observe.Observed{}, err
	}

	// The disruption budget lists the whole cluster, so it uses the cache even during a recheck. It makes
	// its own live reads.
	observed, err := observe.Collect(view.AllowCache(ctx), c.Live, cl, snapshot, id, deployment)
	if err != nil {
		return observe.Observed{}, err
	}
	err = observed.ReadVolumes(ctx, c.Live, snapshot)
	return observed, err
}

// Plan implements kit.Controller. It returns at most one action.
func (c *Controller) Plan(cl *cephv1.CephCluster, observed observe.Observed) kit.Plan {
	if observed.Deployment == nil {
		return kit.Plan{}
	}

	next := plan.Next(observed.State)
	if next.Kind == plan.None {
		return kit.Plan{}
	}
	if next.Kind == plan.Wait && observed.Recheck {
		// Overview usually reports the waits. This one follows from live reads that its cache may not show yet, so it is reported here.
		return kit.Plan{Wait: &kit.Wait{Problem: next.Problem, For: time.Second}}
	}
	if next.Kind == plan.Wait {
		return kit.Plan{Next: max(next.Poll.Interval(), plan.DrainPoll(observed.State, next, observed.JobInputs.Now))}
	}

	result := Effect(cl, observed, next)
	result.Next = time.Second
	return result
}

// Confirm implements kit.Confirmer.
func (c *Controller) Confirm(ctx context.Context, cl *cephv1.CephCluster, check kit.Check) (*kit.Wait, error) {
	return check.(guard.Guard).Confirm(ctx, c.Reader, cl)
}

// Teardown implements kit.Controller. It does nothing: Jobs are garbage-collected with the
// CephCluster.
func (*Controller) Teardown(*cephv1.CephCluster, observe.Observed) kit.Plan { return kit.Plan{} }

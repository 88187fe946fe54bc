package view

import (
	"context"
	"slices"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// refreshReplacement replaces the cached objects that a replacement depends on with live ones: the Deployments and
// pods of the OSD and its siblings, the OSD's Jobs, and its Node with that node's scan Job and report.
func (v *View) refreshReplacement(ctx context.Context, live client.Reader, saved *plan.SavedState) error {
	id := saved.Record.ID
	keyOf := func(name string) client.ObjectKey { return client.ObjectKey{Namespace: v.Namespace, Name: name} }

	for _, member := range saved.Set.IDsOr(id) {
		if err := refresh(ctx, live, keyOf(spec.Name(member)), v.Deployments, member); err != nil {
			return err
		}

		label := strconv.Itoa(member)
		pods, err := kube.List(ctx, live, &corev1.PodList{}, client.InNamespace(v.Namespace), client.MatchingLabels{names.OSDIDLabel: label}, kube.WithEndedPods{})
		if err != nil {
			return err
		}
		v.Pods = append(slices.DeleteFunc(v.Pods, func(p corev1.Pod) bool { return p.Labels[names.OSDIDLabel] == label }), pods.Items...)
	}

	for _, job := range []string{spec.CloseName(id), spec.MakeName(id), spec.ZapName(id), spec.JobName(saved.Node)} {
		if err := refresh(ctx, live, keyOf(job), v.Jobs, job); err != nil {
			return err
		}
	}

	// A report is read again only if the snapshot has one for this node.
	if report := spec.StatusMap(saved.Node); v.Reports[report] != nil {
		if err := refresh(ctx, live, keyOf(report), v.Reports, report); err != nil {
			return err
		}
	}
	return refresh(ctx, live, client.ObjectKey{Name: saved.Node}, v.Nodes, saved.Node)
}

// refresh reads the object with the given key from the API server, and stores it in objects[at]. If the object does not exist,
// it deletes that entry.
func refresh[K comparable, T any, P interface {
	*T
	client.Object
}](ctx context.Context, live client.Reader, key client.ObjectKey, objects map[K]P, at K) error {
	obj, err := kube.Lookup[T, P](ctx, live, key)
	objects[at] = obj
	if obj == nil {
		delete(objects, at)
	}
	return err
}

// refreshQueue reads all Deployments live if the OSD is yet to be marked out, because the cache may have missed
// a request that is ahead of it.
func (v *View) refreshQueue(ctx context.Context, live client.Reader, deployment *appsv1.Deployment, saved *plan.SavedState) error {
	osd, intact := Intact(v.OSDMap, saved.Record.ID, saved.UUID)
	if !intact || !bool(osd.In) || len(spec.Requests(deployment.Annotations)) == 0 {
		return nil
	}

	var err error
	v.Deployments, err = inventory.Deployments(ctx, live, v.Namespace)
	return err
}

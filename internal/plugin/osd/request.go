// Package osd implements "kubectl castellan osd", "rook purge-osd" and Rook's purge Job.
//
// A request is an annotation on the OSD's Deployment. The operator checks it, and then refuses or accepts it. From then
// until it is finished or undone, an accepted request is "under way". The user withdraws (cancels) a request by removing
// the annotation. A consent (spec.Consent) is a suffix of the request with which the user accepts a further risk.
// A replacement "in place" does not destroy the OSD until the new disk is there.
package osd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
)

// OSD is the state that a request is validated against.
type OSD struct {
	ID int
	// Deployment of the OSD, which carries the requests.
	Deployment *appsv1.Deployment
	// Replacement is its entry in the CephCluster's status; nil if there is none.
	Replacement *cephv1.OSDReplacement
}

// Request is a change of the annotations of an OSD's Deployment.
type Request struct {
	// Set lists annotations to write, Remove those to delete.
	Set    map[string]string
	Remove []string
	// Message is printed after the request is applied.
	Message string
}

// Empty reports whether there is nothing to change.
func (r Request) Empty() bool { return len(r.Set) == 0 && len(r.Remove) == 0 }

// apply makes the change on a Deployment.
func (r Request) apply(m *metav1.ObjectMeta) {
	m.Annotations = labels.Merge(m.Annotations, r.Set)
	for _, k := range r.Remove {
		delete(m.Annotations, k)
	}
}

func (o OSD) annotation(name string) string {
	if o.Deployment == nil {
		return ""
	}
	return o.Deployment.Annotations[name]
}

func (o OSD) hasAnnotation(name string) bool {
	_, ok := o.Deployment.Annotations[name]
	return ok
}

// accepted returns what the operator has saved about the OSD's request, or the zero value.
func (o OSD) accepted() spec.Accepted {
	a, _ := spec.AcceptedOf(o.Deployment.Annotations)
	return a
}

// replacesMetadata reports whether the replacement of the OSD's metadata device is requested or under way.
func (o OSD) replacesMetadata() bool {
	return o.hasAnnotation(names.ReplaceMetadataDeviceAnnotation) || o.accepted().OnMetadataDevice != nil
}

// replaceRequested reports whether the OSD has a valid request to replace its data disk.
func (o OSD) replaceRequested() bool {
	return spec.DiskRequested(o.Deployment.Annotations, o.ID)
}

// hasRequest reports whether any request annotation is present, with any value.
func (o OSD) hasRequest() bool {
	return len(spec.Requests(o.Deployment.Annotations)) > 0
}

// underway reports whether the operator has accepted a request, and has not finished or undone it.
func (o OSD) underway() bool { return spec.Replacing(o.Deployment.Annotations) }

// phase returns the phase in the CephCluster's status, or "" if that has no entry for the OSD.
func (o OSD) phase() cephv1.OSDReplacementPhase {
	if o.Replacement == nil {
		return ""
	}
	return o.Replacement.Phase
}

// rebuilt reports whether a replacement has released the Deployment to run on the new disk, and the OSD is not up yet.
// The operator accepts a new request from then on, since the OSD may never come up.
func (o OSD) rebuilt() bool {
	return o.hasAnnotation(names.ReplacedAnnotation) && !o.underway()
}

// destroyed reports whether the OSD is known to be destroyed, so that it is too late to cancel.
func (o OSD) destroyed() bool {
	// In these two states the phase looks like that of a destroyed OSD, but the OSD exists: again, or still.
	if o.rebuilt() || o.accepted().InPlace {
		return false
	}
	afterDestruction := []cephv1.OSDReplacementPhase{cephv1.OSDReplacementReadyForSwap, cephv1.OSDReplacementProvisioning, cephv1.OSDReplacementAbandoning}
	return o.hasAnnotation(names.ReadyForSwapAnnotation) || slices.Contains(afterDestruction, o.phase())
}

// checkDeployment refuses a Deployment that is not the OSD's own.
func (o OSD) checkDeployment() error {
	id, err := spec.IDOf(o.Deployment)
	if err != nil {
		return err
	}
	if id != o.ID {
		return fmt.Errorf("the Deployment %s belongs to osd.%d, not to osd.%d", o.Deployment.Name, id, o.ID)
	}
	return nil
}

// checkNotPaused returns an error if the user has paused the OSD with names.DoNotReconcileLabel. While a request is
// under way, the label is expected, because the operator sets it too.
func (o OSD) checkNotPaused() error {
	if o.Deployment.Labels[names.DoNotReconcileLabel] != "" && !o.underway() {
		return fmt.Errorf("the label %s is set on the Deployment %s, so the operator would not act: remove it with `kubectl -n %s label deployment %s %s-`",
			names.DoNotReconcileLabel, o.Deployment.Name, o.Deployment.Namespace, o.Deployment.Name, names.DoNotReconcileLabel)
	}
	return nil
}

// operation returns the operation in progress, or else the requested one, or else spec.Replace.
func (o OSD) operation() spec.Operation {
	if saved, ok := spec.AcceptedOf(o.Deployment.Annotations); ok {
		return saved.Operation
	}
	if requests := spec.Requests(o.Deployment.Annotations); len(requests) > 0 {
		return requests[0]
	}
	return spec.Replace
}

// readOSD reads an OSD's replacement status and Deployment, which is nil if it does not exist.
func readOSD(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, id int) (o OSD, err error) {
	o.ID = id
	latest := &cephv1.CephCluster{}
	key := client.ObjectKeyFromObject(cluster)
	if err := p.Client.Get(ctx, key, latest); err != nil {
		return o, plugin.Explain(err, "reading the CephCluster "+key.String())
	}

	for _, r := range plugin.ReplacementsOf(latest) {
		if r.ID == id {
			o.Replacement = &r
		}
	}

	o.Deployment, err = kube.Lookup[appsv1.Deployment](ctx, p.Client, client.ObjectKey{Namespace: latest.Namespace, Name: spec.Name(id)})
	return o, plugin.Explain(err, fmt.Sprintf("reading the Deployment of osd.%d", id))
}

// Deployments returns the OSDs' own Deployments by id.
func Deployments(ctx context.Context, p *plugin.Plugin, namespace string) (map[int]*appsv1.Deployment, error) {
	var list appsv1.DeploymentList
	if err := p.Client.List(ctx, &list, client.InNamespace(namespace), client.MatchingLabels{"app": spec.App}); err != nil {
		return nil, plugin.Explain(err, "listing the OSDs in namespace "+namespace)
	}

	byID := map[int]*appsv1.Deployment{}
	for i := range list.Items {
		if id, err := spec.IDOf(&list.Items[i]); err == nil {
			byID[id] = &list.Items[i]
		}
	}
	return byID, nil
}

// existingOSD is readOSD, but fails with a list of the OSDs if there is no Deployment.
func existingOSD(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, id int) (OSD, error) {
	o, err := readOSD(ctx, p, c, id)
	if err != nil {
		return o, err
	}
	if o.Deployment != nil {
		return o, nil
	}

	all, err := Deployments(ctx, p, c.Namespace)
	if err != nil {
		return o, err
	}
	known := cmp.Or(JoinIDs(slices.Sorted(maps.Keys(all)), ", "), "none")
	return o, fmt.Errorf("there is no osd.%d in namespace %s (no Deployment %s); OSDs there: %s", id, c.Namespace, spec.Name(id), known)
}

// JoinIDs joins the IDs of OSDs.
func JoinIDs(ids []int, separator string) string {
	var texts []string
	for _, id := range ids {
		texts = append(texts, strconv.Itoa(id))
	}
	return strings.Join(texts, separator)
}

// Submit builds a request for each OSD from its current state, applies it and prints its message. It returns the
// requests by ID.
func Submit(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, ids []int, build func(OSD) (Request, error)) (map[int]Request, error) {
	page := display.NewPage(p.Out)

	submitted := map[int]Request{}
	for _, id := range ids {
		r, err := submitOne(ctx, p, c, id, build)
		if err != nil {
			return nil, err
		}
		submitted[id] = r
		page.Text(r.Message)
	}
	return submitted, page.Err()
}

// submitOne builds the request again after a conflict, because the OSD may no longer be able to take it.
func submitOne(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, id int, build func(OSD) (Request, error)) (request Request, _ error) {
	err := retry.RetryOnConflict(retry.DefaultRetry, func() error {
		o, err := existingOSD(ctx, p, c, id)
		if err != nil {
			return err
		}

		request, err = build(o)
		if err != nil || request.Empty() {
			return err
		}
		return plugin.Explain(patch(ctx, p, o.Deployment, request), "changing the annotations of the Deployment "+o.Deployment.Name)
	})
	return request, err
}

// Check returns an error unless each of the OSDs can take its request. It changes nothing.
func Check(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, ids []int, build func(OSD) (Request, error)) error {
	for _, id := range ids {
		o, err := existingOSD(ctx, p, c, id)
		if err != nil {
			return err
		}
		if _, err := build(o); err != nil {
			return err
		}
	}
	return nil
}

// osdNames returns a text such as "osd.3, osd.4".
func osdNames(ids []int) string { return "osd." + JoinIDs(ids, ", osd.") }

// patch updates annotations with optimistic locking.
func patch(ctx context.Context, p *plugin.Plugin, d *appsv1.Deployment, r Request) error {
	return cli.Patch(ctx, p.Client, d.DeepCopy(), func(changed *appsv1.Deployment) { r.apply(&changed.ObjectMeta) })
}

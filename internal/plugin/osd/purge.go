package osd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// RemoveStopped implements "rook purge-osd". It removes the OSDs in removal.IDs, which must not be running, and waits.
// With removal.Force, an OSD whose data has nowhere to go is replaced instead; see replaceInstead.
// It returns an error unless each OSD is gone or being replaced, so also if a removal is cancelled or ctx ends.
func RemoveStopped(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, removal Removal) (plugin.Outcome, error) {
	operatorNamespace, _ := p.OperatorNamespaceOf(ctx, cluster.Namespace) // see refuseStoppedOperator
	if err := refuseStoppedOperator(ctx, p, operatorNamespace); err != nil {
		return plugin.Outcome{}, err
	}

	// Standard output is for the result, which may be JSON, so Remove prints to standard error.
	toStderr := *p
	toStderr.Out = cmp.Or(p.Err, io.Discard)
	removal.Watch = true
	removal.OnlyStopped = true
	removeErr := Remove(ctx, &toStderr, cluster, removal)
	mayReplace := removal.Force && errors.Is(removeErr, errRefused)
	if removeErr != nil && !mayReplace {
		return plugin.Outcome{}, removeErr
	}

	if err := ctx.Err(); err != nil {
		return plugin.Outcome{}, err
	}

	// An OSD that still has a Deployment is a failure, unless its removal can become a replacement.
	var replaced []string
	for _, id := range removal.IDs {
		o, err := readOSD(ctx, p, cluster, id)
		if err != nil {
			return plugin.Outcome{}, err
		}
		if o.Deployment == nil {
			continue
		}
		if !removal.Force || !o.lacksRoom() {
			return plugin.Outcome{}, cmp.Or(removeErr, fmt.Errorf("osd.%d exists: its removal was cancelled, or a new OSD has taken its id", id))
		}

		request := replaceInstead(o)
		if err := patch(ctx, p, o.Deployment, request); err != nil {
			return plugin.Outcome{}, err
		}
		replaced = append(replaced, fmt.Sprintf("osd.%d: %s", id, request.Message))
	}

	for _, id := range removal.IDs {
		if err := awaitAcceptance(ctx, p, cluster.Namespace, id); err != nil {
			return plugin.Outcome{}, err
		}
	}

	if len(replaced) > 0 {
		return plugin.Done("%s", strings.Join(replaced, "\n")), nil
	}
	return plugin.Done("%s: removed", osdNames(removal.IDs)), nil
}

// Purge implements Rook's purge Job: it requests the removal of each OSD that is not running and
// waits until the operator is done. A failure for one OSD does not affect the others. It only gets
// and patches Deployments.
func Purge(ctx context.Context, p *plugin.Plugin, namespace string, r Removal) error {
	var errs []error
	requestedOn := map[int]types.UID{}
	ids := slices.Compact(slices.Sorted(slices.Values(r.IDs)))

	for range p.Polls(ctx) {
		// Poll each OSD, and drop those that are done or have failed.
		ids = slices.DeleteFunc(ids, func(id int) bool {
			message, done, err := purgeStep(ctx, p, namespace, id, r, requestedOn)
			if apierrors.IsConflict(err) {
				return false // the next poll tries again
			}
			if err == nil && message != "" {
				_, err = fmt.Fprintf(p.Out, "osd.%d: %s\n", id, message)
			}
			if err != nil {
				errs = append(errs, fmt.Errorf("osd.%d: %w", id, err))
			}
			return done || err != nil
		})

		if len(ids) == 0 {
			break
		}
	}
	if len(ids) > 0 {
		return errors.Join(append(errs, ctx.Err())...)
	}

	for _, id := range slices.Sorted(maps.Keys(requestedOn)) {
		errs = append(errs, awaitAcceptance(ctx, p, namespace, id))
	}
	return errors.Join(errs...)
}

// purgeStep polls one OSD. The first call requests its removal, and records the UID of its Deployment in requestedOn.
// Later calls look for the operator's answer. message is for the user, and may be "".
func purgeStep(
	ctx context.Context, p *plugin.Plugin, namespace string, id int, removal Removal, requestedOn map[int]types.UID,
) (message string, done bool, err error) {
	o := OSD{ID: id, Deployment: &appsv1.Deployment{}}
	deployment := o.Deployment
	err = p.Client.Get(ctx, types.NamespacedName{Namespace: namespace, Name: spec.Name(id)}, deployment)
	uid, requested := requestedOn[id]
	if requested && apierrors.IsNotFound(err) {
		return "removed", true, nil
	}
	if err != nil {
		return "", true, err
	}

	// The order matters: with Force, a refusal for lack of room leads to a replacement, and only other refusals fail.
	switch {
	case requested && deployment.UID != uid: // a new OSD has taken the id
		return "removed", true, nil
	case requested && !o.hasAnnotation(names.RemoveAnnotation):
		// This must not be an error, or the Job would start another pod, which would request the removal again.
		return "skipped because its removal was cancelled", true, nil
	case requested && removal.Force && o.lacksRoom():
		request := replaceInstead(o)
		return request.Message, true, patch(ctx, p, deployment, request)
	case requested && o.hasAnnotation(names.ReplaceRefusedAnnotation):
		// Withdraw the request, which would otherwise take effect after the Job has failed.
		err := patch(ctx, p, deployment, Request{Remove: []string{names.RemoveAnnotation}})
		return "", true, cmp.Or(err, errors.New("refused: "+o.annotation(names.ReplaceRefusedAnnotation)))
	case requested:
		return "", false, nil
	case deployment.Status.ReadyReplicas > 0:
		// A manifest that is applied again must not remove a new OSD that has reused the id.
		return "skipped because it is running; scale its Deployment to 0, or use `kubectl castellan osd remove`", true, nil
	}

	operatorNamespace := cmp.Or(deployment.Spec.Template.Labels[names.OperatorNamespaceLabel], namespace)
	if err := refuseStoppedOperator(ctx, p, operatorNamespace); err != nil {
		return "", true, err
	}

	request, err := requestRemovalByID(o, removal.PreservePVCs)
	if err != nil {
		return "", false, err
	}
	if err := patch(ctx, p, deployment, request); err != nil {
		return "", false, err
	}
	requestedOn[id] = deployment.UID
	return "removal requested; waiting for the operator (see status.storage.replacements of the CephCluster). " +
		"If you have stopped it, run `" + startOperator(operatorNamespace) + "`", false, nil
}

// refuseStoppedOperator fails if the operator is scaled to 0, as Rook's guide advises before a purge. The purge would wait for ever.
// An operator that cannot be read is no obstacle, because the Job has no permissions in another namespace.
func refuseStoppedOperator(ctx context.Context, p *plugin.Plugin, namespace string) error {
	var operator appsv1.Deployment
	err := p.Client.Get(ctx, types.NamespacedName{Namespace: namespace, Name: plugin.OperatorName}, &operator)
	if err == nil && ptr.Deref(operator.Spec.Replicas, 1) == 0 {
		return fmt.Errorf("the operator removes the OSDs, and it is stopped: run `%s`, and try again", startOperator(namespace))
	}
	return nil
}

func startOperator(namespace string) string {
	return fmt.Sprintf("kubectl -n %s scale deployment %s --replicas=1", advice.Name(namespace), plugin.OperatorName)
}

// lacksRoom reports whether the operator has refused to remove the OSD because its data has nowhere to go.
func (o OSD) lacksRoom() bool {
	reason, _, _ := strings.Cut(o.annotation(names.ReplaceRefusedAnnotation), ":")
	return o.hasAnnotation(names.RemoveAnnotation) && reason == spec.InsufficientCapacity
}

// replaceInstead turns a removal that lacks room into a replacement in place. Rook's users force a purge to swap such a
// disk. The replacement does that too, but destroys nothing until the new disk is there and Ceph has all data.
// The request has no spec.Consent: the OSD is down already and needs none, and the purge Job's admission policy allows none.
func replaceInstead(o OSD) Request {
	return Request{
		Set:    map[string]string{names.ReplaceAnnotation: spec.Confirmation(o.ID)},
		Remove: []string{names.RemoveAnnotation},
		Message: "its data has nowhere to go, so it is replaced in place instead of being purged; " +
			"swap its disk when `kubectl castellan osd replace status` says so",
	}
}

// acceptancePolls limits the wait for the operator to accept replaceInstead. A refusal does not end that wait early, because
// it may be left from the removal, or may be lifted once the other OSDs of a shared disk have their requests.
const acceptancePolls = 60

// awaitAcceptance fails unless the operator accepts any replacement that is requested for an OSD. Rook's users wipe
// the disk once a purge has succeeded, so it must not succeed while Ceph needs that disk.
func awaitAcceptance(ctx context.Context, p *plugin.Plugin, namespace string, id int) error {
	for poll := range p.Polls(ctx) {
		o := OSD{ID: id, Deployment: &appsv1.Deployment{}}
		if err := p.Client.Get(ctx, types.NamespacedName{Namespace: namespace, Name: spec.Name(id)}, o.Deployment); err != nil {
			return client.IgnoreNotFound(err)
		}
		if !o.replaceRequested() || o.underway() {
			return nil
		}
		if poll == acceptancePolls {
			refusal := cmp.Or(o.annotation(names.ReplaceRefusedAnnotation), "the operator does not answer")
			return fmt.Errorf("osd.%d: its replacement is requested but not accepted, so do not wipe its disk: %s", id, refusal)
		}
	}
	return ctx.Err()
}

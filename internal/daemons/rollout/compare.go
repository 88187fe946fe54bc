package rollout

import (
	"context"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/utils/ptr"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// compareWithDesired sets how a daemon's Deployment differs from the desired one. A daemon is outdated in two cases:
// its desired pod template has changed, or a dry run shows that an update meant to keep its pods would restart them.
func (s *State) compareWithDesired(ctx context.Context, daemon *member) error {
	if !daemon.managed || daemon.Live == nil {
		return nil
	}

	// formerMissedEdit is set first, because the comparison uses it to decide whether the pods can be adopted.
	daemon.formerMissedEdit = Foreign(daemon.Live) && kit.Edited(ctx)
	diff, err := daemon.rememberedDifference(ctx)
	if err != nil {
		return err
	}

	daemon.rescale = diff.replicas
	if diff.template {
		daemon.outdated = true
		daemon.newImage = diff.image
		daemon.newerCeph = diff.image && s.version.Compare(VersionOf(daemon.Live)) > 0
		return nil
	}

	if diff.unapplied || diff.drifted {
		return s.previewInPlaceUpdate(ctx, daemon, diff)
	}
	return nil
}

// previewInPlaceUpdate builds the update of a daemon whose desired template is unchanged, and tries it in a dry run.
// Someone else's edit of the live template, or an admission policy, can turn that update into a restart.
// It sets inPlaceUpdate, and one of unchecked, outdated and applyInPlace.
func (s *State) previewInPlaceUpdate(ctx context.Context, daemon *member, diff difference) error {
	daemon.inPlaceUpdate = daemon.newInPlaceUpdate()
	// An admission policy may change what is written. That would look like drift, and the update would be written again
	// forever. The annotation prevents that: it names the generation that this update is going to produce, and difference sees
	// no drift in that generation. A restarted daemon has the annotation already, but for an earlier generation.
	if diff.drifted || daemon.restarted() {
		daemon.inPlaceUpdate.Annotations[names.AdmittedGenerationAnnotation] = nextGeneration(daemon.Live)
	}

	// The remaining running daemons are checked by the next reconciles. A daemon that is down is not deferred, because the
	// update may be its repair.
	if daemon.ready && s.dryRuns >= maxDryRuns {
		daemon.unchecked = true
		return nil
	}

	restarts, err := s.wouldRestart(ctx, daemon.inPlaceUpdate, daemon.Live)
	if err != nil {
		return err
	}
	daemon.outdated = restarts
	daemon.applyInPlace = !restarts
	return nil
}

// difference is how a daemon's Deployment differs from the desired one. At most one of template, unapplied and
// drifted is true.
type difference struct {
	// template means that the desired pod template has changed, and image that its image has.
	template, image bool
	// replicas means that the number of replicas differs.
	replicas bool
	// unapplied means that the rest of the desired Deployment has changed since it was last applied.
	unapplied bool
	// drifted means that the desired Deployment is the one last applied, but the live one has been edited since.
	drifted bool
}

// rememberedDifference returns the difference, and reuses the last result if nothing but the Deployment's status has changed.
func (m *member) rememberedDifference(ctx context.Context) (difference, error) {
	live := m.Live
	inputs := []any{
		m.Desired, ptr.Deref(m.Recipe, Recipe{}).Inputs, m.nodeImage, m.formerMissedEdit, live.UID, live.Generation,
		live.Labels, live.Annotations, live.OwnerReferences,
	}
	return kit.Memo(ctx, live.Name, inputs, m.difference)
}

// difference compares the live Deployment with the desired one, without asking the API server.
func (m *member) difference() (difference, error) {
	want := m.desiredDeployment()
	diff := difference{replicas: replicas(want) != replicas(m.Live)}

	update, sameTemplate := m.asInPlaceUpdate(want)
	if !sameTemplate {
		diff.template = true
		diff.image = imageOf(want) != imageOf(m.Live)
		return diff, nil
	}

	toApply, err := kube.ToApply(scheme.Scheme, update)
	if err != nil {
		return diff, err
	}
	diff.unapplied = toApply.GetAnnotations()[names.AppliedHashAnnotation] != m.Live.Annotations[names.AppliedHashAnnotation]

	// In the generation that the operator itself wrote, any difference is the work of admission and not drift.
	if diff.unapplied || m.asWritten() {
		return diff, nil
	}

	field, err := kube.Changes(scheme.Scheme, m.Live, toApply)
	diff.drifted = field != ""
	return diff, err
}

// asWritten reports whether the live Deployment is still in the generation that the rollout has written. Live must be set.
func (m *member) asWritten() bool {
	return m.Live.Annotations[names.AdmittedGenerationAnnotation] == strconv.FormatInt(m.Live.Generation, 10)
}

// wouldRestart asks the API server whether applying d would change live's pod template.
func (s *State) wouldRestart(ctx context.Context, d, live *appsv1.Deployment) (bool, error) {
	s.dryRuns++
	var result appsv1.Deployment
	if err := kit.DryRun(ctx, d, &result); err != nil {
		return false, err
	}
	return !equality.Semantic.DeepEqual(result.Spec.Template, live.Spec.Template), nil
}

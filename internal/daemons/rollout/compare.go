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
func (s *State) compareWithDesired(ctx context.Context, m *member) error {
	if !m.managed || m.Live == nil {
		return nil
	}
	// formerMissedEdit is an input of the comparison, in which it helps decide whether the pods can be adopted.
	m.formerMissedEdit = Foreign(m.Live) && kit.Edited(ctx)
	diff, err := m.rememberedDifference(ctx)
	if err != nil {
		return err
	}
	m.rescale = diff.replicas
	if diff.template {
		m.outdated = true
		m.newImage = diff.image
		m.newerCeph = diff.image && s.version.Compare(VersionOf(m.Live)) > 0
		return nil
	}
	if diff.unapplied || diff.drifted {
		return s.previewInPlaceUpdate(ctx, m, diff)
	}
	return nil
}

// previewInPlaceUpdate builds the update of a daemon whose desired template is unchanged, and tries it in a dry run.
// Someone else's edit of the live template, or an admission policy, can turn that update into a restart.
// It sets inPlaceUpdate, and one of unchecked, outdated and applyInPlace.
func (s *State) previewInPlaceUpdate(ctx context.Context, m *member, diff difference) error {
	m.inPlaceUpdate = m.newInPlaceUpdate()
	if diff.drifted || m.restarted() {
		// What an admission policy changes in this update would look like drift, and be written again forever.
		// The annotation prevents that by naming the generation that the update is going to produce. A restart has
		// set the annotation too, to a generation that this update supersedes.
		m.inPlaceUpdate.Annotations[names.AdmittedGenerationAnnotation] = nextGeneration(m.Live)
	}
	if m.ready && s.dryRuns >= maxDryRuns {
		m.unchecked = true
		return nil
	}
	restarts, err := s.wouldRestart(ctx, m.inPlaceUpdate, m.Live)
	if err != nil {
		return err
	}
	m.outdated = restarts
	m.applyInPlace = !restarts
	return nil
}

// difference is how a daemon's Deployment differs from the desired one. At most one of template, unapplied and
// drifted is true.
type difference struct {
	// template means that the desired pod template has changed, and image that its image has.
	template, image bool
	replicas        bool
	// unapplied means that the rest of the desired Deployment has changed since it was last applied.
	unapplied bool
	// drifted means that the desired Deployment is the one last applied, but the live one has been edited since.
	drifted bool
}

// rememberedDifference skips the comparison if nothing but the Deployment's status has changed.
func (m *member) rememberedDifference(ctx context.Context) (difference, error) {
	live := m.Live
	inputs := []any{
		m.Desired, ptr.Deref(m.Recipe, Recipe{}).Inputs, m.nodeImage, m.formerMissedEdit, live.UID, live.Generation,
		live.Labels, live.Annotations, live.OwnerReferences,
	}
	return kit.Memo(ctx, live.Name, inputs, m.difference)
}

func (m *member) difference() (difference, error) {
	want := m.desiredDeployment()
	diff := difference{replicas: replicas(want) != replicas(m.Live)}
	update, sameTemplate := m.asInPlaceUpdate(want)
	if !sameTemplate {
		diff.template = true
		diff.image = imageOf(want) != imageOf(m.Live)
		return diff, nil
	}
	u, err := kube.ToApply(scheme.Scheme, update)
	if err != nil {
		return diff, err
	}
	diff.unapplied = u.GetAnnotations()[names.AppliedHashAnnotation] != m.Live.Annotations[names.AppliedHashAnnotation]
	// In the generation that the operator itself wrote, any difference is the work of admission and not drift.
	admitted := m.Live.Annotations[names.AdmittedGenerationAnnotation] == strconv.FormatInt(m.Live.Generation, 10)
	if diff.unapplied || admitted {
		return diff, nil
	}
	field, err := kube.Changes(scheme.Scheme, m.Live, u)
	diff.drifted = field != ""
	return diff, err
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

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

// compareWithDesired sets how a daemon's Deployment differs from the desired one. If the template is unchanged but a
// write is needed, a dry run tells whether a foreign edit or an admission policy makes that write a restart.
func (s *State) compareWithDesired(ctx context.Context, m *member) error {
	if !m.managed || m.Live == nil {
		return nil
	}
	m.edited = Foreign(m.Live) && kit.Edited(ctx)
	diff, err := m.rememberedDifference(ctx)
	if err != nil {
		return err
	}
	m.outdated = diff.template
	m.newImage = diff.image
	m.rescale = diff.replicas
	m.newer = m.newImage && s.version.Compare(VersionOf(m.Live)) > 0
	needsWrite := diff.desired || diff.drifted
	if diff.template || !needsWrite {
		return nil
	}
	m.steady = m.keepingPods()
	if diff.drifted || m.restarted() {
		m.steady.Annotations[names.AdmittedGenerationAnnotation] = nextGeneration(m.Live)
	}
	m.unchecked = m.ready && s.dryRuns >= maxDryRuns
	if m.unchecked {
		return nil
	}
	m.outdated, err = s.wouldRestart(ctx, m.steady, m.Live)
	if err != nil {
		return err
	}
	m.write = !m.outdated
	return nil
}

// difference is how a daemon's Deployment differs from the desired one.
type difference struct {
	// template means that the desired pod template has changed, and image that its image has.
	template, image bool
	replicas        bool
	// desired means that the template is unchanged, but the desired Deployment is not the one last applied.
	desired bool
	// drifted means that the desired Deployment is the one last applied, but the live one has been edited since.
	drifted bool
}

// rememberedDifference skips the comparison if nothing but the Deployment's status has changed.
func (m *member) rememberedDifference(ctx context.Context) (difference, error) {
	live := m.Live
	inputs := []any{
		m.Desired, ptr.Deref(m.Recipe, Recipe{}).Inputs, m.nodeImage, m.edited, live.UID, live.Generation,
		live.Labels, live.Annotations, live.OwnerReferences,
	}
	return kit.Memo(ctx, live.Name, inputs, m.difference)
}

func (m *member) difference() (difference, error) {
	want := m.desiredDeployment()
	diff := difference{replicas: replicas(want) != replicas(m.Live)}
	kept := m.withoutRestart(want)
	if kept == nil {
		diff.template = true
		diff.image = imageOf(want) != imageOf(m.Live)
		return diff, nil
	}
	u, err := kube.ToApply(scheme.Scheme, kept)
	if err != nil {
		return diff, err
	}
	diff.desired = u.GetAnnotations()[names.AppliedHashAnnotation] != m.Live.Annotations[names.AppliedHashAnnotation]
	unedited := m.Live.Annotations[names.AdmittedGenerationAnnotation] == strconv.FormatInt(m.Live.Generation, 10)
	if diff.desired || unedited {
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

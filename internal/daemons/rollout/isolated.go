package rollout

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/names"
)

// In a rollout of hours, some disk or node fails by itself. This file tells such an OSD from one that the new template has
// broken. A failure is isolated if the template is known to work, and only a few OSDs or nodes have failed with it. After
// StuckAfter, an isolated OSD is excused: the rollout goes on without it. The disruption budget still waits until Ceph has
// recovered its data.

// workingPerFailure is how many OSDs must work with the new template for each tolerated failure after the first.
const workingPerFailure = 50

// soaked reports whether the daemon has run with the desired template for long enough.
func (m *member) soaked() bool { return m.updated() && !m.soaking && !m.crashed }

// excused reports whether the rollout goes on without the daemon. Even an isolated daemon is first given StuckAfter to come back.
func (m *member) excused() bool { return m.isolated && m.overdue }

// downWithNewTemplate reports whether the daemon is down or crashing with the desired template.
func (m *member) downWithNewTemplate() bool {
	down := !m.running() && !m.scaledDown && !m.starting
	broken := down || m.crashed
	return m.stoppedByRollout && m.hasDesiredTemplate() && broken
}

// observeIsolated finds the OSDs whose failure says nothing about the template.
func (s *State) observeIsolated(context.Context, Group) error {
	if s.kind != names.OSD {
		return nil
	}

	// down holds the updated OSDs that do not work. failedOSDs are those of them that are broken although their node is there.
	working := len(s.where((*member).soaked))
	down := s.where((*member).downWithNewTemplate)
	failedOSDs := filter(down, func(daemon *member) bool {
		broken := daemon.failing() || daemon.crashed || daemon.overdue
		return broken && !daemon.away
	})

	// Failed nodes are counted too, because a template can take nodes down, for example by exhausting their memory.
	failedNodes := sets.New[string]()
	hostsOfDown := sets.New[string]()
	for _, daemon := range down {
		hostsOfDown.Insert(daemon.Live.Spec.Template.Spec.NodeSelector[corev1.LabelHostname])
		if daemon.failedNode != "" {
			failedNodes.Insert(daemon.failedNode)
		}
	}

	// The template is proven if an OSD has soaked with it, now or earlier. Failed OSDs and failed nodes are then each tolerated
	// up to maxFailures. More than that points to the template after all.
	maxFailures := 1 + working/workingPerFailure
	provenEarlier := s.has(func(m *member) bool { return m.hasDesiredTemplate() && m.templateProven })
	proven := working > 0 || provenEarlier

	// The batch after the canary is often on the canary's node, so a single drain can take all updated OSDs. That counts as
	// one loss.
	oneNodeDrained := hostsOfDown.Len() == 1 && !hostsOfDown.Has("") && failedNodes.Len() == 0
	singleLoss := len(down) == 1 || oneNodeDrained

	for _, daemon := range down {
		switch {
		case !proven:
			// Nothing shows yet that the template works, so no failure is tolerated. But if the canary's node has gone,
			// another OSD may become the canary.
			daemon.isolated = daemon.away && singleLoss && s.failure.record == nil
		case daemon.away:
			daemon.isolated = len(failedNodes) <= maxFailures
		default:
			daemon.isolated = len(failedOSDs) <= maxFailures
		}
	}
	return nil
}

// observeProof prepares the write of names.RolloutProvenAnnotation, which records that an OSD has soaked with the template.
// Usually the working OSDs are proof enough, so only two kinds of OSD get the annotation.
func (s *State) observeProof(ctx context.Context, _ Group) error {
	if s.kind != names.OSD || !s.has((*member).soaked) || !s.has(func(m *member) bool { return m.outdated }) {
		return nil
	}

	// An excused OSD needs it. Otherwise the rollout of the next template would take that OSD for one that this template broke.
	// A canary after which the rollout has to wait needs it too: if the canary failed later, no other OSD could show that the
	// template works.
	needProof := s.where((*member).excused)
	if restarted := s.where((*member).restarted); len(restarted) == 1 && len(s.approved) == 0 {
		needProof = restarted
	}

	for _, daemon := range slices.DeleteFunc(needProof, func(m *member) bool { return m.templateProven }) {
		update := daemon.newInPlaceUpdate()
		update.Annotations[names.RolloutProvenAnnotation] = "true"
		update.Annotations[names.AdmittedGenerationAnnotation] = nextGeneration(daemon.Live)
		if err := s.writeUnlessRestarts(ctx, daemon, update); err != nil {
			return err
		}
	}
	return nil
}

// observeAwayMons marks an updated mon as isolated if its node has gone and another mon works with the template. Without
// a free node, no failover would end the wait for that mon. The disruption budget still keeps the quorum.
func (s *State) observeAwayMons(context.Context, Group) error {
	if s.kind != names.Mon || !s.templateWorks() {
		return nil
	}

	for _, m := range s.where((*member).downWithNewTemplate) {
		m.isolated = m.away
	}
	return nil
}

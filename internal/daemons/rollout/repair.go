package rollout

import "context"

// Nobody can tell whether a new template will help or harm a daemon that is down, so the rollout does not guess. A daemon
// that has failed for StuckAfter is stuck, and follows the spec without a canary. That restart is called a repair.
//
// This file has the rule, and what limits its harm: a repair upgrades no daemon, and the daemon is known to have an
// untried template until another daemon works with it.

// stuck reports whether a daemon fails and will not recover by itself. A daemon that must leave its node is stuck at once.
func (m *member) stuck() bool { return m.failing() && (!m.justFailed || m.moved) }

// needsOwnImage reports whether a failing daemon gets the desired template now, but may not have the accepted image yet.
func (s State) needsOwnImage(daemon *member) bool {
	if !daemon.newImage || !daemon.failing() {
		return false
	}

	// The user has not confirmed the templates of an upgrade that is withdrawn. That does not hold back the correction of a
	// template from the rollout itself, nor an OSD whose PGs are offline until it has followed its disk.
	followsSpec := daemon.restarted() || daemon.moved || (daemon.stuck() && s.withdrawn == nil)
	imageMustWait := s.imageGate(daemon) != nil || (daemon.stuck() && daemon.newerCeph)

	// A restart that would change nothing is left out.
	return followsSpec && imageMustWait && !daemon.lacksOnlyTheImage()
}

// observeRepairs finds the repaired daemons that are still down. Such a daemon loses the record of its repair if its
// template works elsewhere, because it is then down for a reason of its own. Otherwise its template is untried.
func (s *State) observeRepairs(ctx context.Context, _ Group) error {
	repairedButDown := func(m *member) bool { return m.repaired && !m.running() && (m.failing() || m.overdue) }
	for _, daemon := range s.where(repairedButDown) {
		if !s.worksElsewhere(daemon) {
			daemon.untried = daemon.failing()
			continue
		}
		if err := s.removeRecord(ctx, daemon); err != nil {
			return err
		}
	}
	return nil
}

// worksElsewhere reports whether a daemon has the desired template, perhaps with its own image, and another daemon has
// stayed up with that template and that image.
func (s State) worksElsewhere(daemon *member) bool {
	followsSpec := func(m *member) bool {
		return m.hasDesiredTemplate() || (m.newImage && m.lacksOnlyTheImage())
	}

	return followsSpec(daemon) && s.has(func(other *member) bool {
		staysUp := other.back() && !other.soaking && !other.crashed
		return staysUp && other.Live != nil && imageOf(other.Live) == imageOf(daemon.Live) && followsSpec(other)
	})
}

package rollout

import "context"

// Nobody can tell whether a new template will help or harm a daemon that is down, so the rollout does not guess. A daemon
// that has failed for StuckAfter is stuck, and follows the spec without a canary. That restart is called a repair.
//
// This file has the rule, and what limits its harm: a repair upgrades no daemon, and the daemon is known to have an
// untried template until another daemon works with it.

// stuck reports whether a daemon fails and will not recover by itself. A daemon that must leave its node is stuck at once.
func (m *member) stuck() bool { return m.failing() && (!m.justFailed || m.moved) }

// needsOwnImage reports whether a failing daemon is to get the desired template now, but must keep its present image because
// it may not have the accepted image yet.
func (s State) needsOwnImage(daemon *member) bool {
	if !daemon.newImage || !daemon.failing() {
		return false
	}

	// The template is urgent in three cases:
	//   - The rollout gave the daemon its present template, which the desired one may correct.
	//   - The daemon must move to another node. An OSD's PGs may be offline until it has followed its disk.
	//   - The daemon is stuck. This does not count while the gate withdrawn is closed, because the user has not confirmed the
	//     templates of that upgrade.
	templateIsUrgent := daemon.restarted() || daemon.moved || (daemon.stuck() && s.withdrawn == nil)

	// A stuck daemon is updated without a canary, which is too risky for a newer Ceph: that may convert its store for good.
	imageMustWait := s.imageGate(daemon) != nil || (daemon.stuck() && daemon.newerCeph)

	// If only the image differs, a restart with the present image would change nothing.
	return templateIsUrgent && imageMustWait && !daemon.lacksOnlyTheImage()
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

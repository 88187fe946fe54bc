package observe

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/storage/capacity"
)

// This file reads the inputs of a replacement in place (see plan/inplace.go): whether the device is dead, whether the user has
// given a consent, and whether Ceph has all data without the device.

// readLiveness finds out whether the OSDs with these ids, which share a disk on a node, are dead.
func (s *facts) readLiveness(ctx context.Context, cl *cephv1.CephCluster, snapshot *view.View, ids []int, node string, disk wire.Part) {
	s.Liveness = plan.Dead
	for _, id := range ids {
		if snapshot.Deployments[id] == nil {
			continue // the set waits for it
		}
		failure, err := snapshot.Failure(ctx, cl, id, node, disk)
		if err != nil {
			failure = view.Failure{Liveness: plan.Undecided, Why: cephv1.Problem{Message: err.Error()}}
		}

		if id == s.ID {
			s.deadSince = failure.Since
		} else {
			failure.Why.Message = "the device also holds " + ceph.OSDName(id) + ", and " + failure.Why.Message
		}

		// The device is dead only if all its OSDs are. The first OSD that is not dead gives the answer, unless a later one may work.
		firstDoubt := s.Liveness == plan.Dead && failure.Liveness != plan.Dead
		if firstDoubt || failure.Liveness == plan.MayWork {
			s.Liveness = failure.Liveness
			s.WhyNotDead = failure.Why
		}
	}
}

// readKeys sets KeyInDoubt for the OSDs with these ids. It only chooses the advice, so a failed read can be ignored: the
// budget asks again before any stop.
func (s *facts) readKeys(ctx context.Context, snapshot *view.View, ids []int) {
	if !snapshot.AnyDeployment(ids, func(d *appsv1.Deployment) bool { return d.Labels[spec.EncryptedLabel] == "true" }) {
		return
	}

	inDoubt, _ := snapshot.Budget.KeysInDoubt(ctx)
	s.KeyInDoubt = slices.ContainsFunc(ids, func(id int) bool { return slices.Contains(inDoubt, ceph.OSDName(id)) })
}

// readRoom sets NoRoom if the data of a replacement does not fit on the other OSDs. QueueReason must have been set before.
func (s *facts) readRoom(model capacity.Model) {
	if s.Operation != spec.Replace {
		return
	}
	s.NoRoom = messageOf(model.Eventual().Fits(s.Remaining()))

	// A device that is down gains nothing by waiting for its turn, because its copies are missing already. So a reason to queue
	// counts as a lack of room, which leads to a replacement in place.
	if s.Liveness != plan.MayWork {
		s.NoRoom = cmp.Or(s.NoRoom, s.QueueReason)
	}
}

// readConsent sets Consent for the OSDs with these ids, which share a device.
func (s *facts) readConsent(snapshot *view.View, ids []int) {
	s.Consent = snapshot.Consent(ids)
	if s.Consent == spec.NoConsent && snapshot.Consent([]int{s.ID}) == spec.OneCopyFewer {
		s.Consent = plan.PartialConsent
	}
}

// refuseUnusableConsent sets Refusal if the request cannot keep its consent to one copy fewer.
func (s *facts) refuseUnusableConsent(cl *cephv1.CephCluster, snapshot *view.View) {
	if !s.HasOwnConsent() {
		return
	}

	limit := cl.Spec.DisruptionManagement.EffectiveOSDMaintenanceTimeout()
	if since := s.Saved.Consented; since != nil && snapshot.Now.Sub(*since).Abs() >= limit {
		s.Refusal = &cephv1.Problem{Message: fmt.Sprintf("it lasts only for %v (spec.disruptionManagement.osdMaintenanceTimeout)", limit)}
		return
	}

	// While the OSD runs, a partial consent may only mean that the user is still annotating the other OSDs. After the stop, it
	// means that a sibling has lost its consent, and this OSD loses it too.
	if s.Consent == plan.PartialConsent {
		if s.Saved.InPlace && s.Replicas == 0 && s.Saved.Consented != nil {
			s.Refusal = &cephv1.Problem{Message: "another OSD on the device no longer has it"}
		}
		return
	}

	// Only one device at a time may use the consent. The disruption budget alone would let two disks of one failure domain stop
	// at the same moment.
	consentNeeded := s.Saved.InPlace || s.NoRoom != ""
	if !consentNeeded {
		return
	}
	if other, held := snapshot.ConsentHolder(s.Remaining()); held {
		s.Refusal = &cephv1.Problem{Message: fmt.Sprintf("it is for one disk at a time, and osd.%d comes first", other)}
	}
}

// readInPlace queries Ceph about an OSD that is replaced in place and is not destroyed yet.
func (s *facts) readInPlace(ctx context.Context, snapshot *view.View) {
	s.DataElsewhere, s.DataWhy = snapshot.DataElsewhere(ctx, s.Remaining())
	if s.Consent == spec.OneCopyFewer && s.Replicas > 0 && s.Liveness != plan.Dead {
		s.askToStopWorkingOSD(ctx, snapshot)
	}
}

// askToStopWorkingOSD finds out whether a working OSD may stop, so that its data has one copy fewer.
func (s *facts) askToStopWorkingOSD(ctx context.Context, snapshot *view.View) {
	// Ten minutes after the stop, Ceph would mark the OSD out, and begin the drain for which there is no room. Package
	// shutdown prevents that with the flag noout, so the stop waits for the flag.
	osd, _ := snapshot.OSDMap.Find(s.ID)
	if s.In && !osd.Is("noout") {
		s.StopRefused = &cephv1.Problem{Reason: "SettingNoOut", Message: "the flag noout is being set on " + ceph.OSDName(s.ID)}
		return
	}

	// The first OSD of a device stops only while all PGs are clean. That is not required of the others, because the first stop
	// has degraded the PGs. The budget requires nothing of OSDs that are down already.
	request := budget.Request{Daemons: []string{ceph.OSDName(s.ID)}, RequireClean: true}
	for _, sibling := range s.Siblings {
		if sibling.OldOSDGone || !sibling.Running {
			request.RequireClean = false
			continue
		}
		request.Daemons = append(request.Daemons, ceph.OSDName(sibling.ID))
	}
	s.askBudget(ctx, snapshot, request)
}

package store

import (
	"context"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/controller/object/store/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// This file handles the old master's side of a failover, in which another zone, the successor, becomes the master. The old
// master steps down: an annotation stops its gateways, it pulls the successor's period, and the gateways start again as a
// secondary's. In a planned failover, kubectl castellan sets that annotation before it promotes the successor.

// ReasonUnverifiedFailover means that a peer reports a failover, but over a connection that does not prove who it is.
const ReasonUnverifiedFailover = "UnverifiedFailover"

// stepDownInterval is the time between checks while a master's gateways are stopped.
const stepDownInterval = 2 * time.Second

// steppingDown reports whether a failover needs the zone's gateways stopped. The annotation names a period, and
// has no effect once another period is current.
func steppingDown(zone *cephv1.CephObjectZone, have rgw.State) bool {
	return have.MasterOf(zone.Annotations[names.StepDownAnnotation])
}

// findSuccessor asks the other zones of a master's group whether there has been a failover, and returns a gateway with the
// later period. The new master pushes its period, but only a running gateway receives it.
//
// An unauthenticated reply counts only once an administrator has stopped this zone's gateways. Until then, only the name of
// the replying zone is returned, as unverified.
func (c *zoneController) findSuccessor(ctx context.Context, observed *zoneState) (_ rgw.Gateway, _ rgw.Document, unverified string) {
	later := func(period rgw.Document) bool {
		return period.Int("realm_epoch") > observed.realm.Period.Int("realm_epoch")
	}
	for _, zone := range observed.realm.Committed().List("zones") {
		if zone.Text("name") == observed.site.Zone {
			continue
		}

		gateway, period, _ := c.contact(ctx, observed, zone) // the condition Synced has the error
		if !later(period) {
			continue
		}

		// The reply may be forged, so the question is asked again over verified HTTPS only.
		if !steppingDown(observed.zone, *observed.realm) {
			gateway, period, _ = observed.link.forRealm(*observed.realm).reach(ctx, c.stores, observed.link.authenticatedEndpoints(zone.Strings("endpoints")))
		}
		if later(period) {
			return gateway, period, ""
		}
		unverified = zone.Text("name")
	}
	return nil, nil, unverified
}

// awaitConsent returns the wait for an administrator's judgment of an unauthenticated reply, or nil.
func (s zoneState) awaitConsent() *kit.Wait {
	if s.unverifiedSuccessor == "" {
		return nil
	}
	return &kit.Wait{Reason: ReasonUnverifiedFailover, Severity: cephv1.Blocked, For: syncInterval,
		Message: "an endpoint of zone " + s.unverifiedSuccessor + " without verified HTTPS says that this zone is no longer the master",
		Remedy: advice.Do("if there was a failover, keep clients away").
			Then("copy out the buckets that were created in this zone since, which stepping down gives up").
			Then("let the zone step down").Kubectl(s.zone.Namespace, "annotate --overwrite cephobjectzone %s %s=%s "+names.FieldManagerFlag,
			s.zone.Name, names.StepDownAnnotation, s.realm.Period.Text("id"))}
}

// clearPlannedFailover removes the deadline and the successor of a planned failover from the zone's annotations.
func clearPlannedFailover(zone *cephv1.CephObjectZone) {
	delete(zone.Annotations, names.StepDownUntilAnnotation)
	delete(zone.Annotations, names.SuccessorAnnotation)
}

// endPlannedFailover returns the action that removes the annotations of a planned failover that is over, or nil. It is over
// once another period is current, or once its deadline has passed without a promotion. It must not be called if a successor was
// found.
func (s zoneState) endPlannedFailover() kit.Action {
	until, err := time.Parse(time.RFC3339, s.zone.Annotations[names.StepDownUntilAnnotation])
	if err != nil {
		return nil
	}

	end := kit.Edit("ending the planned failover", s.zone, func(zone *cephv1.CephObjectZone) {
		delete(zone.Annotations, names.StepDownAnnotation)
		clearPlannedFailover(zone)
	})
	if !steppingDown(s.zone, *s.realm) {
		return end
	}

	// While the successor does not answer, it may have been promoted, so the gateways stay stopped even after the deadline.
	successor := s.zone.Annotations[names.SuccessorAnnotation]
	mayBePromoted := successor != "" && s.contacts[successor].period == nil
	if s.now.Before(until) || mayBePromoted {
		return nil
	}

	event := kit.Event{
		Warning: true,
		Reason:  "FailoverAbandoned",
		Message: "no zone was promoted in time, so this one stays the master and starts its gateways",
	}
	return kit.WithEvent{Event: event, Then: end}
}

// servingDeployments returns the Deployments of the zone's stores that may still have gateways.
func (c *zoneController) servingDeployments(ctx context.Context, observed *zoneState) (serving []string, _ error) {
	for _, store := range observed.memberStores() {
		deployment, err := kube.Lookup[appsv1.Deployment](ctx, c.reader.Live, kit.Key{Namespace: store.Namespace, Name: spec.DeploymentName(store)})
		if err != nil {
			return nil, err
		}
		if deployment == nil {
			continue
		}

		scaledToZero := ptr.Deref(deployment.Spec.Replicas, 1) <= 0
		statusCurrent := deployment.Status.ObservedGeneration >= deployment.Generation
		if !scaledToZero || !statusCurrent || deployment.Status.Replicas > 0 {
			serving = append(serving, deployment.Name)
		}
	}
	return serving, nil
}

// planStepDown turns a master that has been replaced into a secondary. Its gateways stop before the new period is pulled,
// because running gateways would not notice it, and would go on acting as the master's.
func (s zoneState) planStepDown() kit.Plan {
	switch {
	case !steppingDown(s.zone, *s.realm):
		return kit.Plan{Do: []kit.Action{kit.Edit("stopping the gateways of the former master zone", s.zone, func(zone *cephv1.CephObjectZone) {
			metav1.SetMetaDataAnnotation(&zone.ObjectMeta, names.StepDownAnnotation, s.realm.Period.Text("id"))
			clearPlannedFailover(zone)
		})}}
	case len(s.runningDeployments) > 0:
		return kit.Plan{Wait: &kit.Wait{Reason: ReasonSteppingDown, For: stepDownInterval,
			Message: "another zone has become the master; waiting for Deployment " + kit.Few(s.runningDeployments) + " to stop"}}
	}

	plan, _ := s.prepareCommit()
	return plan
}

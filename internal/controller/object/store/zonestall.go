package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/controller/object/store/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/copies"
)

// A gateway of Ceph 20.2.4 that cannot connect to the master zone when it starts does not sync metadata until it restarts.
// A slow sync looks the same, but a restart does not harm it, because it resumes from its markers.
const (
	// restartLaggingAfter leaves time for a failover, and for new gateways to get the locks of their predecessors.
	restartLaggingAfter = 10 * time.Minute
	// restartEmptyAfter is short, because a zone without users has no clients. It is also the likely one to stall: its
	// joining makes the master's gateways reload, and fail their readiness probes.
	restartEmptyAfter = time.Minute
)

// metadataState is what a measurement says about the metadata sync of a secondary zone.
type metadataState int

const (
	// metadataUnknown means that the zone is the master, or that its own gateways or the master's do not answer.
	metadataUnknown metadataState = iota
	metadataCurrent
	// metadataLagging means that the master answers, and has changes that the zone has not applied.
	metadataLagging
	// metadataEmpty means that the master answers, and that the zone's running gateways still lack the operator's user.
	metadataEmpty
)

func (m metadataState) mayBeStalled() bool { return m == metadataLagging || m == metadataEmpty }

// syncStall is the part of a zone's record that allows one restart for each stall of the metadata sync.
type syncStall struct {
	// Since is the time from which every measurement has shown a possible stall.
	Since time.Time `json:"since,omitzero"`
	// RestartedAt is the time of the latest restart, in RFC 3339. The stores copy it into their pod templates.
	RestartedAt string `json:"restartedAt,omitempty"`
	// Unresolved means that the zone has not caught up since that restart.
	Unresolved bool `json:"unresolved,omitempty"`
}

// after returns the record that follows from a measurement. Once a possible stall has lasted for its timeout, the result has a
// new RestartedAt, which restarts the gateways.
func (r syncStall) after(measured metadataState, now time.Time) syncStall {
	timeout := restartLaggingAfter
	if measured == metadataEmpty {
		timeout = restartEmptyAfter
	}

	switch {
	case measured == metadataCurrent:
		return syncStall{RestartedAt: r.RestartedAt}
	case measured == metadataUnknown || r.Unresolved:
		// Only catching up allows another restart, so that a master that comes and goes causes no series of them.
		r.Since = time.Time{}
	case r.Since.IsZero():
		r.Since = now.UTC().Truncate(time.Second)
	case now.Sub(r.Since).Abs() >= timeout:
		return syncStall{RestartedAt: now.UTC().Format(time.RFC3339), Unresolved: true}
	}
	return r
}

// nextStall returns the record that follows from this reconcile's measurement.
func (s zoneState) nextStall() syncStall { return s.record.Stall.after(s.sync.metadata, s.now) }

// withRestartEvent announces the restart that saving the record begins, if there is one.
func (s zoneState) withRestartEvent(save kit.Action) kit.Action {
	if s.nextStall().RestartedAt == s.record.Stall.RestartedAt {
		return save
	}
	message := "metadata from master zone " + s.realm.Master().Text("name") + " does not arrive; restarting the gateways once"
	return kit.WithEvent{Event: kit.Event{Warning: true, Reason: "GatewaysRestarted", Message: message}, Then: save}
}

// syncedCondition returns the measured condition, with the remedy for a possible stall.
func (s zoneState) syncedCondition() kit.Condition {
	problem := cephv1.Problem{Reason: s.sync.reason, Severity: cephv1.Blocked, Message: kit.FewOf(s.sync.messages, "; "), Remedy: s.syncRemedy()}
	if s.sync.reason == copies.ReasonInitialSync {
		problem.Severity = cephv1.Waiting
	}

	switch {
	case s.sync.reason == "":
		return kit.Condition{Type: names.ConditionSynced} // the zone has no peers
	case s.sync.reason == ReasonCaughtUp:
		return kit.Condition{Type: names.ConditionSynced, Status: metav1.ConditionTrue, Reason: ReasonCaughtUp, Message: problem.Message}
	case s.sync.metadata.mayBeStalled() && s.record.Stall.Unresolved:
		problem.Reason = ReasonSyncStalled
		problem.Severity = cephv1.Blocked
		problem.Message += fmt.Sprintf("; the operator asked for one restart of the gateways at %s", s.record.Stall.RestartedAt)
		problem.Remedy = s.stalledMetadataRemedy(s.zone.Namespace)
	case s.sync.metadata.mayBeStalled():
		problem.Message += "; if the metadata sync does not catch up, the operator restarts the gateways once"
	}
	return kit.Reporting(names.ConditionSynced, problem)
}

// measureWithoutGateway judges the metadata sync of a zone whose gateways the operator cannot query. It returns metadataEmpty
// if the gateways run and the master answers, yet the operator's user has not arrived. openErr is the error of localGateway.
func (c *zoneController) measureWithoutGateway(ctx context.Context, observed *zoneState, openErr error) (metadataState, error) {
	if !observed.realm.Secondary() || !errors.Is(openErr, errNotConnected) {
		return metadataUnknown, nil
	}

	running := false
	for _, name := range observed.syncingDeployments() {
		deployment, err := kube.Lookup[appsv1.Deployment](ctx, c.reader.Cache, kit.Key{Namespace: observed.zone.Namespace, Name: name})
		if err != nil {
			return metadataUnknown, err
		}
		running = running || (deployment != nil && deployment.Status.ReadyReplicas > 0)
	}
	if !running {
		return metadataUnknown, nil
	}

	if _, _, err := c.contact(ctx, observed, observed.realm.Master()); err != nil {
		return metadataUnknown, nil
	}
	return metadataEmpty, nil
}

// syncingDeployments returns the sorted names of the Deployments whose gateways sync the zone.
func (s storage) syncingDeployments() (deployments []string) {
	for _, store := range s.syncingStores() {
		deployments = append(deployments, spec.DeploymentName(store))
	}
	slices.Sort(deployments)
	return deployments
}

// stalledMetadataRemedy is the remedy for a secondary zone that gets no metadata although the master answers.
func (s storage) stalledMetadataRemedy(namespace string) advice.Remedy {
	deployments := s.syncingDeployments()
	if len(deployments) == 0 {
		return advice.Do("the zone needs a CephObjectStore without spec.gateway.disableMultisiteSyncTraffic")
	}
	return advice.Do("check that the gateways can reach the endpoints of master zone %s", s.realm.Master().Text("name")).
		Then("restart them").Kubectl(namespace, "rollout restart deployment %s", advice.List(deployments, " "))
}

package multisite

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/storage/copies"
)

// A planned failover has these steps:
//
//  1. The master steps down: annotations on its CephObjectZone make its operator stop its gateways.
//  2. The successor, which must have all metadata by then, is promoted: it commits a new period, which is the realm's
//     versioned configuration, with itself as the master.
//  3. The former master gets the new period, the annotations are removed, and its gateways start again.

// steppingDown reports whether the zone was asked to step down in the current period, and is still its master.
func (z *zone) steppingDown() bool {
	return z.MasterOf(z.object.Annotations[names.StepDownAnnotation])
}

// stepDownLease is how long a request to step down lasts. If the command dies, the master's gateways start again after this time.
const stepDownLease = 10 * time.Minute

// editAnnotations changes the annotations of the latest CephObjectZone, unless edit fails.
func (z *zone) editAnnotations(ctx context.Context, edit func(map[string]string) error) error {
	err := cli.Edit(ctx, z.p.Client, z.object.DeepCopy(), func(latest *cephv1.CephObjectZone) error {
		if latest.Annotations == nil {
			latest.Annotations = map[string]string{}
		}
		return edit(latest.Annotations)
	})
	return plugin.Explain(err, "changing the annotation "+names.StepDownAnnotation+" of CephObjectZone "+z.site.Zone)
}

// leaseEnd returns the value of names.StepDownUntilAnnotation for a lease that begins now.
func (z *zone) leaseEnd() string { return z.p.Now().Add(stepDownLease).UTC().Format(time.RFC3339) }

// stepDown asks the operator to stop the zone's gateways for as long as the zone is the master of period.
func (z *zone) stepDown(ctx context.Context, period string) error {
	return z.editAnnotations(ctx, func(annotations map[string]string) error {
		annotations[names.StepDownAnnotation] = period
		annotations[names.StepDownUntilAnnotation] = z.leaseEnd()
		return nil
	})
}

// nameSuccessor records which zone is about to be promoted, and renews the lease. It must precede the promotion, and fails
// if the step-down has ended, because the gateways may then have started again.
func (z *zone) nameSuccessor(ctx context.Context, period, successor string) error {
	return z.editAnnotations(ctx, func(annotations map[string]string) error {
		if annotations[names.StepDownAnnotation] != period {
			return fmt.Errorf("the failover was cancelled, or took more than %v", stepDownLease)
		}
		annotations[names.SuccessorAnnotation] = successor
		annotations[names.StepDownUntilAnnotation] = z.leaseEnd()
		return nil
	})
}

// endStepDown lets the zone's gateways run.
func (z *zone) endStepDown(ctx context.Context) error {
	return z.editAnnotations(ctx, func(annotations map[string]string) error {
		delete(annotations, names.StepDownAnnotation)
		delete(annotations, names.StepDownUntilAnnotation)
		delete(annotations, names.SuccessorAnnotation)
		return nil
	})
}

// readZoneToPromote returns the named zone if it can be the realm's master.
func readZoneToPromote(ctx context.Context, p *plugin.Plugin, target plugin.Target, name string) (*zone, error) {
	found, err := readZones(ctx, p, target, func(s rgw.Site) bool { return s.Zone == name })
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("this cluster has no CephObjectZone %s that has joined a realm; run the command against the zone's cluster", name)
	}

	z := found[0]
	inGroupOfMaster := z.Committed().Find("zones", "id", z.Period.Text("master_zone")) != nil
	if !inGroupOfMaster {
		return nil, fmt.Errorf("zone %s is not in the zone group of master zone %s; choose a zone that is", name, z.Master().Text("name"))
	}

	if z.steppingDown() {
		return nil, fmt.Errorf("zone %s is stepping down, and its gateways are stopped; run the command for its successor. "+
			"If that was not promoted or is lost for good, remove the annotation %s from CephObjectZone %[1]s", name, names.StepDownAnnotation)
	}
	return z, nil
}

// promote commits a period in which z is the master. It does so even if z already is the master, because an
// interrupted commit may not have told the gateways.
func (z *zone) promote(ctx context.Context, force bool) error {
	z.p.Progress("Making zone %s the master of realm %s", z.site.Zone, z.site.Realm)
	failed := func(err error) error {
		return fmt.Errorf("promoting zone %s: %w; run the command again", z.site.Zone, err)
	}

	commit := rgw.Commit{Site: z.site, Base: z.Period, Group: z.Promoted(), Force: force}
	if err := commit.Run(ctx, z); err != nil {
		return failed(err)
	}

	if err := z.readPeriod(ctx); err != nil {
		return failed(err)
	}
	// A commit goes through the realm's staging period. If the operator has replaced that meanwhile, the commit lacked the promotion.
	if z.Secondary() {
		return failed(rgw.ErrStalePeriod)
	}
	return nil
}

func (z *zone) promotedOutcome(notes ...string) plugin.Outcome {
	return plugin.Outcome{Message: fmt.Sprintf("zone %s is the master of realm %s", z.site.Zone, z.site.Realm), Notes: notes}
}

// ForceFailover makes a zone the master of its realm without the present master.
func ForceFailover(ctx context.Context, p *plugin.Plugin, target plugin.Target, name, confirmation string) (none plugin.Outcome, _ error) {
	successor, err := readZoneToPromote(ctx, p, target, name)
	if err != nil {
		return none, err
	}

	// A zone that already takes itself for the master needs no confirmation: it only commits its period again.
	note := "It already took itself for the master, so this does not undo a failover. If another zone has been promoted in its absence, " +
		"that one prevails when they meet, and the changes to users and buckets that were made here are lost"
	if successor.Secondary() {
		note = "The former master becomes a secondary when it reaches this zone. Keep clients away from it until then"
		synced, err := successor.readCondition(ctx, names.ConditionSynced, "none")
		if err != nil {
			return none, err
		}

		what := fmt.Sprintf("Changes to users and buckets that %s has not copied from %s are lost, with the objects of such buckets. "+
			"Other objects that it has not copied are missing until %[2]s returns. To lose nothing, bring %[2]s back and fail over without --force. "+
			"Last sync status: %s", name, successor.Master().Text("name"), synced.Message)
		if err := p.Confirm(what, "yes-really-promote-"+name, confirmation); err != nil {
			return none, err
		}
	}
	return successor.promotedOutcome(note), successor.promote(ctx, true)
}

// Failover makes a zone the master of its realm without losing a change. It follows Ceph's procedure, in
// which the gateways of the present master, in the other cluster, are stopped: a read-only zone would
// still accept changes through the Admin Ops API and from other zones.
func Failover(
	ctx context.Context, p *plugin.Plugin, target plugin.Target, name string, other *plugin.Plugin, otherTarget plugin.Target,
) (none plugin.Outcome, _ error) {
	successor, err := readZoneToPromote(ctx, p, target, name)
	if err != nil {
		return none, err
	}

	peers, err := successor.readPeers(ctx, other, otherTarget)
	if err != nil {
		return none, fmt.Errorf("peer cluster: %w; if it is lost, use --force", err)
	}

	hasNewerPeriod := func(z *zone) bool { return z.Period.Int("realm_epoch") > successor.Period.Int("realm_epoch") }
	if slices.ContainsFunc(peers, hasNewerPeriod) {
		return none, fmt.Errorf("zone %s has not yet learned of an earlier failover; try again in a minute, "+
			"and if this lasts, run `kubectl castellan -n %s why cephobjectzone/%[1]s`", name, successor.object.Namespace)
	}

	// If the zone is the master already, an earlier run has promoted it, and this run finishes the remaining steps.
	if successor.Secondary() {
		i := slices.IndexFunc(peers, func(z *zone) bool { return z.Zone.Text("id") == successor.Period.Text("master_zone") })
		if i < 0 {
			return none, fmt.Errorf("name the cluster of master zone %s with --peer-context or --peer-namespace; if it is lost, use --force",
				successor.Master().Text("name"))
		}
		if err := successor.prepareTakeover(ctx, peers[i]); err != nil {
			return none, err
		}
	} else if len(peers) == 0 {
		return none, fmt.Errorf("zone %s already takes itself for the master; name another zone's cluster with --peer-context or --peer-namespace", name)
	}

	// The promotion must end well within the lease, after which the gateways of the former master may start again.
	withinLease, cancel := context.WithTimeout(ctx, stepDownLease/2)
	defer cancel()
	if err := successor.promote(withinLease, false); err != nil {
		return none, fmt.Errorf("%w (the gateways of the former master stay stopped for %v)", err, stepDownLease)
	}

	for _, z := range peers {
		if err := successor.releasePeer(ctx, z); err != nil {
			return none, fmt.Errorf("zone %s is the master now, but: %w", name, err)
		}
	}
	return successor.promotedOutcome("The former master's gateways start again, and objects are still copied in both directions"), nil
}

// releasePeer waits until a peer has the period in which z is the master, and then lets the peer's gateways run.
func (z *zone) releasePeer(ctx context.Context, peer *zone) error {
	err := z.p.Await(ctx, func(ctx context.Context) (string, error) {
		if err := peer.readPeriod(ctx); err != nil {
			return "", err
		}
		if peer.Period.Text("id") == z.Period.Text("id") {
			return "", nil
		}
		return fmt.Sprintf("zone %s to get the new period from %s", peer.site.Zone, kit.Few(z.Master().Strings("endpoints"))), nil
	})
	if err != nil {
		return err
	}
	return peer.endStepDown(ctx)
}

// pendingSync describes what must happen before the master's gateways may stop, or returns "".
func (z *zone) pendingSync(ctx context.Context, master *zone) (string, error) {
	synced, err := z.readCondition(ctx, names.ConditionSynced, "it has no sync status")
	if err != nil {
		return "", err
	}
	// PeerBehind means that other zones lag behind z. That is harmless, because z's gateways keep running.
	if synced.Status != corev1.ConditionTrue && synced.Reason != copies.ReasonPeerBehind {
		return fmt.Sprintf("zone %s to catch up: %s", z.site.Zone, synced.Message), nil
	}

	// The master's gateways stay stopped until its operator gets the new period from a peer, so it must be able to reach one.
	masterSynced, err := master.readCondition(ctx, names.ConditionSynced, "")
	if err != nil {
		return "", err
	}
	if masterSynced.Reason == copies.ReasonPeerUnreachable || masterSynced.Reason == copies.ReasonSyncUnknown {
		return fmt.Sprintf("zone %s to reach its peers: %s", master.site.Zone, masterSynced.Message), nil
	}

	return z.missingMetadata(ctx, master)
}

// prepareTakeover stops the master's gateways, and checks that z has all their metadata. If it fails, it
// starts the gateways again, even after Ctrl-C.
func (z *zone) prepareTakeover(ctx context.Context, master *zone) (err error) {
	period := z.Period.Text("id")

	// Once the master has begun to step down, its gateways stop and nothing syncs any more.
	if !master.steppingDown() {
		if err := master.checkKeepsGateways(ctx); err != nil {
			return err
		}
		if err := z.p.Await(ctx, func(ctx context.Context) (string, error) { return z.pendingSync(ctx, master) }); err != nil {
			return fmt.Errorf("%w; nothing was changed", err)
		}
	}

	defer func() {
		if err != nil {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
			defer cancel()
			err = errors.Join(fmt.Errorf("%w; zone %s stays the master", err, master.site.Zone), master.endStepDown(ctx))
		}
	}()

	z.p.Progress("Stopping the gateways of zone %s", master.site.Zone)
	if err := master.stepDown(ctx, period); err != nil {
		return err
	}
	if err := z.p.Await(ctx, master.runningGateways); err != nil {
		return err
	}

	missing, err := z.missingMetadata(ctx, master)
	if err != nil {
		return err
	}
	if missing != "" {
		return fmt.Errorf("the gateways stopped too early for %s; pause changes to users and buckets, and try again", missing)
	}
	return master.nameSuccessor(ctx, period, z.site.Zone)
}

// checkKeepsGateways fails unless the zone has a CephObjectStore that is not being deleted. The operator delays the deletion
// of a master's last store until the zone is no longer the master. The failover would let that deletion finish, and no
// gateway would be left to serve the objects that the other zones have yet to copy.
func (z *zone) checkKeepsGateways(ctx context.Context) error {
	var stores cephv1.CephObjectStoreList
	if err := z.p.Client.List(ctx, &stores, client.InNamespace(z.object.Namespace)); err != nil {
		return plugin.Explain(err, "listing CephObjectStores")
	}

	stays := func(s cephv1.CephObjectStore) bool {
		return s.Spec.Zone.Name == z.site.Zone && s.DeletionTimestamp.IsZero()
	}
	if slices.ContainsFunc(stores.Items, stays) {
		return nil
	}
	return fmt.Errorf("zone %s would have no gateways after the failover, because its CephObjectStores are gone or being deleted, "+
		"so objects that have not been copied would be lost; create another store in it first", z.site.Zone)
}

// missingMetadata describes what z lacks of the master's configuration and metadata, or returns "".
func (z *zone) missingMetadata(ctx context.Context, master *zone) (string, error) {
	if err := z.readPeriod(ctx); err != nil {
		return "", err
	}
	if err := master.readPeriod(ctx); err != nil {
		return "", err
	}

	samePeriod := z.Period.Text("id") == master.Period.Text("id") && rgw.ComparePeriods(z.Period, master.Period) == 0
	if !samePeriod || master.Secondary() {
		return fmt.Sprintf("zones %s and %s to agree on the period", z.site.Zone, master.site.Zone), nil
	}

	log, err := master.site.MetadataLog(ctx, master, master.Period)
	if err != nil {
		return "", err
	}
	behind, err := z.site.MetadataBehind(ctx, z, z.Period, log)
	if err != nil {
		return "", err
	}

	if behind == 0 {
		return "", nil
	}
	return fmt.Sprintf("zone %s to copy users and buckets from %s (%d log shards behind)", z.site.Zone, master.site.Zone, behind), nil
}

// runningGateways names the zone's gateways that run or are going to, or returns "".
func (z *zone) runningGateways(ctx context.Context) (string, error) {
	var running []string
	add := func(name string, pod corev1.PodSpec) {
		if slices.ContainsFunc(pod.Containers, func(c corev1.Container) bool { return slices.Contains(c.Args, "--rgw-zone="+z.site.Zone) }) {
			running = append(running, name)
		}
	}

	var deployments appsv1.DeploymentList
	gateways := client.MatchingLabels{"app": "rook-ceph-rgw"}
	if err := z.p.Client.List(ctx, &deployments, client.InNamespace(z.object.Namespace), gateways); err != nil {
		return "", plugin.Explain(err, "listing the gateways")
	}
	for _, d := range deployments.Items {
		if ptr.Deref(d.Spec.Replicas, 1) > 0 {
			add("Deployment "+d.Name, d.Spec.Template.Spec)
		}
	}

	pods, err := z.p.Pods(ctx, z.object.Namespace, gateways)
	if err != nil {
		return "", err
	}
	for _, pod := range pods {
		add("pod "+pod.Name, pod.Spec)
	}

	if len(running) == 0 {
		return "", nil
	}
	return "the operator to stop " + kit.Few(running), nil
}

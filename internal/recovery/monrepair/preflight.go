package monrepair

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	monspec "github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/recovery"
	"github.com/castellan-storage/castellan/internal/recovery/maintenance"
)

// begin sets up the State of a new repair, and checks that the repair is needed, possible and confirmed. It changes nothing in the
// cluster.
func (r *Repair) begin(ctx context.Context, want Options) error {
	r.State = &State{Options: want, Stamp: r.Now().UnixMilli(), NeedsBackup: want.Backup != nil}
	r.step = StepStage

	switch {
	case r.Object.DeletionTimestamp != nil:
		return errors.New("the CephCluster is being deleted: run `restore-deleted` first")
	case r.Rebuild && len(r.sourceOSDs()) == 0:
		return errors.New("there is no OSD Deployment to rebuild the mons from")
	}

	// The repair would take over the maintenance pod, in which somebody may be working on the store.
	for _, daemon := range slices.Concat(r.otherMons, r.osds) {
		if !r.stopsDaemon(daemon) || !recovery.Stopped(daemon) {
			continue
		}
		inMaintenance, err := maintenance.HasCopy(ctx, r.Cluster, daemon)
		if err != nil {
			return err
		}
		if inMaintenance {
			return fmt.Errorf("%s is in maintenance: run `maintenance stop %[1]s` first", daemon.Name)
		}
	}

	if err := r.chooseMon(ctx); err != nil {
		return err
	}

	// A rebuild ignores the mon's old store, so only restore-quorum needs a mon that is up to date.
	if r.Rebuild {
		if err := r.Require(ctx, "", "list persistentvolumes"); err != nil {
			return err
		}
		if err := r.Require(ctx, r.Namespace, "list,patch cephfilesystems.ceph.rook.io"); err != nil {
			return err
		}
	} else if err := r.checkKeptStore(ctx); err != nil {
		return err
	}

	if err := r.checkNeeded(ctx); err != nil {
		return err
	}

	if err := r.confirm(); err != nil {
		return err
	}

	// The mons may have regained their quorum while the prompt was open. With --confirm, there was no prompt.
	if want.Confirm != "" {
		return nil
	}
	return r.checkNeeded(ctx)
}

// checkKeptStore refuses a mon whose store is lost or outdated, and names the mon to keep instead.
func (r *Repair) checkKeptStore(ctx context.Context) error {
	var pods corev1.PodList
	if err := r.Client.List(ctx, &pods, client.InNamespace(r.Namespace), client.MatchingLabels{"app": monspec.App}); err != nil {
		return cli.Explain(err, "listing the mons' pods")
	}
	lost := map[string]bool{}
	for _, pod := range pods.Items {
		if pod.DeletionTimestamp == nil && !kube.PodEnded(&pod) && monspec.StoreGone(&pod) {
			lost[pod.Labels["mon"]] = true
		}
	}

	switch {
	case lost[r.Mon]:
		return fmt.Errorf("mon %s has lost its store: %s", r.Mon, r.alternative(lost))
	case r.missedQuorum(r.keptMon):
		return fmt.Errorf("mon %s was out of quorum while the others went on, so its store is outdated: %s", r.Mon, r.alternative(lost))
	}
	return nil
}

// alternative says what to run instead of restoring the quorum from the kept mon. lost holds the IDs of the mons without a store.
func (r *Repair) alternative(lost map[string]bool) string {
	text := "no other mon has an up-to-date store, so run `mons rebuild`"
	for _, daemon := range r.otherMons {
		id := daemon.Labels["mon"]
		switch {
		case lost[id] || r.missedQuorum(daemon) || r.monList.NeverJoined(id):
			continue
		case daemon.Status.ReadyReplicas > 0:
			return fmt.Sprintf("mon %s still has its store, so run `mons restore-quorum %[1]s`", id)
		}
		text = fmt.Sprintf("mon %s does not run, but may still have its store, so start it and run `mons restore-quorum %[1]s`", id)
	}
	return text
}

// missedQuorum reports whether the operator has seen a quorum without this mon, and none with it since.
func (r *Repair) missedQuorum(d *appsv1.Deployment) bool {
	return d.Annotations[names.MonOutSinceAnnotation] != "" || r.monList.Mons[d.Labels["mon"]].OutOfQuorum
}

// usableNodes returns the ready, schedulable nodes by their hostname label.
func (r *Repair) usableNodes(ctx context.Context) (map[string]*corev1.Node, error) {
	var nodes corev1.NodeList
	if err := r.Client.List(ctx, &nodes); err != nil {
		return nil, cli.Explain(err, "listing nodes")
	}

	usable := map[string]*corev1.Node{}
	for _, node := range nodes.Items {
		if host := node.Labels[corev1.LabelHostname]; host != "" && kube.NodeReady(&node) && !node.Spec.Unschedulable {
			usable[host] = &node
		}
	}
	return usable, nil
}

// pinnedHost returns the hostname that a mon must run on, or "" for any.
func pinnedHost(d *appsv1.Deployment) string {
	return d.Spec.Template.Spec.NodeSelector[corev1.LabelHostname]
}

// chooseMon settles which mon to keep and at which address, and checks that its pod has a node.
func (r *Repair) chooseMon(ctx context.Context) error {
	nodes, err := r.usableNodes(ctx)
	if err != nil {
		return err
	}
	usable := func(host string) bool { return host == "" || nodes[host] != nil }

	// A rebuild needs none of the old stores, so any mon will do whose pod can run.
	if r.Rebuild && r.Mon == "" {
		i := slices.IndexFunc(r.otherMons, func(d *appsv1.Deployment) bool {
			_, listed := r.monList.Mons[d.Labels["mon"]]
			hasNode := r.Node != "" || usable(pinnedHost(d))
			return listed && hasNode
		})
		if i < 0 {
			return errors.New("no mon is on a ready, schedulable node: name one with --node")
		}
		r.Mon = r.otherMons[i].Labels["mon"]
	}

	if err := r.separateKeptMon(); err != nil {
		return err
	}

	// --node can move only a mon that keeps its address, which on the host network it does not. Nor can it move a mon that is not
	// pinned to a node: such a mon has a PVC, and goes where its volume is.
	host := pinnedHost(r.keptMon)
	hostNetwork := r.keptMon.Spec.Template.Spec.HostNetwork
	movable := !hostNetwork && host != ""
	switch target := cmp.Or(r.Node, host); {
	case r.Node != "" && !movable:
		return fmt.Errorf("--node: mon %s cannot be moved, because it uses the host network or a PVC", r.Mon)
	case !usable(target):
		return fmt.Errorf("mon %s needs node %s, which is missing, cordoned or not ready", r.Mon, target)
	}

	// On the host network, the mon can only bind an address that its node still has.
	if endpoint := r.monList.Mons[r.Mon]; hostNetwork && endpoint.Place != nil && host != "" {
		r.Address = monspec.MovedTo(nodes[host], endpoint.Addr.Addr())
	}
	return nil
}

// checkNeeded refuses a cluster that has quorum, and a rebuild while a mon has an up-to-date store. If Ceph does not answer, it
// asks each mon in its own pod, because the operator may merely be cut off from them.
func (r *Repair) checkNeeded(ctx context.Context) error {
	asking, cancel := context.WithTimeout(ctx, recovery.QuorumTimeout)
	defer cancel()

	osdMap, err := osd.New(r.ceph).Dump(asking)
	switch {
	case ceph.Unreachable(err):
		return cli.Each(append(slices.Clone(r.otherMons), r.keptMon), func(d *appsv1.Deployment) error { return r.checkMonState(ctx, d) })
	case err != nil:
		return err
	// A quorum does not always rule out a rebuild: Rook's pods replace lost stores with empty ones, whose mons know no OSD.
	case r.Rebuild && len(osdMap.OSDs) == 0:
		return nil
	}
	return errHasQuorum
}

var errHasQuorum = errors.New("the mons have quorum, so there is nothing to repair: the operator replaces failed mons by itself")

// checkMonState asks a mon that runs for its state, and fails if that speaks against the repair.
func (r *Repair) checkMonState(ctx context.Context, daemon *appsv1.Deployment) error {
	if daemon.Status.ReadyReplicas == 0 {
		return nil
	}

	asking, cancel := context.WithTimeout(ctx, 3*recovery.QuorumTimeout)
	defer cancel()

	var status struct {
		State  string
		Monmap struct{ Epoch int }
	}
	id := daemon.Labels["mon"]
	out, err := r.ToolOutput(asking, r.Namespace, "ceph", "daemon", "mon."+id, "mon_status")
	if err == nil {
		err = json.Unmarshal(ceph.StandardJSON(out), &status)
	}

	if err != nil {
		return fmt.Errorf("the pod of mon %s is ready, but its state is unknown; try again: %w", id, err)
	}

	if status.State == "leader" || status.State == "peon" {
		return errHasQuorum
	}

	// A rebuild loses users and settings, so it is refused while any mon has a store that restore-quorum could use.
	hasCurrentStore := status.Monmap.Epoch > 0 && status.State != "synchronizing" && !r.missedQuorum(daemon)
	if r.Rebuild && hasCurrentStore {
		return fmt.Errorf("mon %s still has its store: run `mons restore-quorum %[1]s`, which loses nothing", id)
	}
	return nil
}

// confirm tells the user what the repair will lose, and asks for the word that accepts it.
func (r *Repair) confirm() error {
	discarded := slices.DeleteFunc(r.monList.IDs(), func(id string) bool { return id == r.Mon })
	consequences := fmt.Sprintf("in namespace %s, mon %s will be kept and the others (%s) permanently removed; their nodes must be reachable or powered off",
		r.Namespace, r.Mon, cmp.Or(strings.Join(discarded, ", "), "none"))
	if r.Address.IsValid() {
		consequences += fmt.Sprintf("; its address changes from %s to %s, and all daemons restart", r.monList.Mons[r.Mon].Addr.Addr(), r.Address)
	}

	if !r.Rebuild {
		if r.Address.IsValid() && len(discarded) > 0 {
			consequences += "; if another mon has a newer store, that one is kept instead"
		}
		if zones.Of(&r.Object.Spec) != nil {
			consequences += "; if its zone was ever cut off and has not caught up, later writes are lost"
			r.Notes.Add("I/O needs the OSDs of both data zones, unless Ceph had already given one up. " +
				"If one is lost, see " + names.DocsURL + "guides/stretch-cluster.md#when-the-mons-have-no-quorum.")
		}
		return r.Env.Confirm(consequences, ConfirmRestore, r.Confirm)
	}

	consequences += "; all daemons will restart, and volumes must be remounted"
	r.Notes.Add("Delete the CSI drivers' pods, whose connections Ceph now rejects. Then remount every volume, and restart other Ceph clients.")
	if r.Backup != nil {
		consequences += "; users and settings return to the " + r.Backup.String()
	} else {
		consequences += "; users and settings that were made by hand are lost, unless you add --backup"
		r.Notes.Add("Recreate users, settings and mirroring peers that were made by hand.")
	}

	consequences += "; the stores of mons that do not run were NOT examined, and any intact one is better than a rebuild"

	// The loss of dm-crypt keys needs a word of its own, because a user who passes --confirm sees the warning too late.
	word := ConfirmRebuild
	withLostKey := slices.DeleteFunc(r.sourceOSDs(), func(d *appsv1.Deployment) bool { return !keyInMons(d) || r.luksKey(d) != "" })
	if len(withLostKey) > 0 {
		warning := "DO NOT REBOOT the nodes of " + kit.Few(recovery.DeploymentNames(withLostKey)) +
			" until these OSDs are replaced, because their dm-crypt keys were in the lost store and no --backup has them"
		consequences += "; " + warning
		word += "-and-lose-dmcrypt-keys"
		r.Notes.Add("%s. Keep all old mon stores until then.", warning)
	}
	return r.Env.Confirm(consequences, word, r.Confirm)
}

// ConfirmRebuild confirms a rebuild that loses no dm-crypt key.
const ConfirmRebuild = "yes-really-rebuild"

// ConfirmRestore confirms restore-quorum, as in Rook's plugin, and a restore.
const ConfirmRestore = "yes-really-restore"

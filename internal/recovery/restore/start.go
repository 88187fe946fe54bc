package restore

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	monspec "github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/recovery/monrepair"
	"github.com/castellan-storage/castellan/internal/recovery/restore/plan"
	"github.com/castellan-storage/castellan/internal/release"
)

// start makes a new plan, in three phases. It reads the nodes, and asks the user to confirm the plan. It then creates the
// cluster's objects with the operator paused. Last, it creates the stopped Deployments that the repair of the mons needs. It
// changes no mon store.
func (r *run) start(ctx context.Context) error {
	// The objects are checked before the slow survey of the nodes, so that a conflict is reported at once. The nodes' new names
	// are not known yet, and do not matter here.
	if _, err := r.checkObjects(ctx); err != nil {
		return err
	}

	if err := r.readNodes(ctx); err != nil {
		return err
	}
	r.Progress("Reading the disks of %d nodes", len(r.nodes))
	if err := r.surveyNodes(ctx); err != nil {
		return err
	}

	if r.plan.FromDisks {
		if err := r.chooseCluster(ctx); err != nil {
			return err
		}
	}

	// Of the record of an earlier restore, only the stores to avoid still apply, and only to the same cluster.
	earlierRecord := r.record
	r.record = restoreRecord{FSID: r.plan.Archive.FSID}
	if mons := earlierRecord.Unusable; len(mons) > 0 && earlierRecord.FSID == r.record.FSID {
		r.Progress("Ignoring the stores of %s, as an unfinished rebuild has recorded in ConfigMap %s", strings.Join(mons, ", "), recordMap.Name())
		r.plan.Skip = slices.Concat(r.plan.Skip, mons)
		r.record.Unusable = mons
	}

	// A cluster that is still alive has these disks and stores open.
	if err := r.plan.CheckStopped(); err != nil {
		return err
	}

	osds, err := r.plan.OSDs()
	if err != nil {
		return err
	}

	// The stores on PVCs can be read only once the PVCs are restored, so the choice is then left until after the confirmation.
	var store *plan.Store
	if len(r.monPVCs()) == 0 {
		store, err = r.plan.ChooseStore()
		if err != nil {
			return err
		}
	}

	var version release.Version
	if r.plan.FromDisks {
		version, err = r.readVersion(ctx, store)
		if err != nil {
			return err
		}
	}

	if err := r.confirmPlan(osds, store); err != nil {
		return err
	}

	// The prompt may have been open for long, so the checks of Kubernetes are repeated before the first change.
	groups, err := r.checkObjects(ctx)
	if err != nil {
		return err
	}
	if err := r.checkUnchanged(ctx); err != nil {
		return err
	}

	r.Progress("Creating the cluster's objects")

	// The stamp identifies the store that the repair prepares beside the old one. An earlier run that has installed no store yet
	// passes its stamp on. If it may have installed one, the new plan needs another stamp.
	stamp := r.Now().UnixMilli()
	if r.Step == stepObjects || r.Step == monrepair.StepStage {
		stamp = r.Repair.Stamp
	}
	r.progress = progress{Restoring: r.source(), Step: stepObjects, Hosts: r.plan.RenamedHosts(), Repair: monrepair.State{Stamp: stamp}}
	if r.plan.FromDisks {
		r.RestoringFSID = r.plan.Archive.FSID
		r.Version = cephv1.ClusterVersion{Image: pods.DesiredImage(r.Object), Version: version.Label()}
	}

	// An existing CephCluster is paused first, or the operator would start mons as soon as it sees the identity.
	if r.Object != nil {
		if err := r.save(ctx, stepObjects); err != nil {
			return err
		}
	}

	if r.plan.FromDisks {
		err = r.createIdentity(ctx, store, version)
	} else {
		err = r.createObjects(ctx, groups)
	}
	if err != nil {
		return err
	}

	r.identityFSID = r.plan.Archive.FSID

	// An identity that this run has created has these annotations from the start. One that existed before gets them here.
	if err := r.markIdentity(ctx, nothingRestoredYet); err != nil {
		return err
	}
	if err := r.saveRecord(ctx); err != nil {
		return err
	}

	// The CephCluster exists now, also if it came from the backup.
	live := &cephv1.CephCluster{}
	if err := r.Client.Get(ctx, r.Key(r.plan.Archive.Cluster), live); err != nil {
		return err
	}
	r.Object = live
	r.clusterUID = cmp.Or(r.clusterUID, r.Object.UID)
	if err := r.save(ctx, stepObjects); err != nil {
		return err
	}

	// An earlier plan may have chosen another mon or other nodes.
	if err := r.deleteDaemons(ctx); err != nil {
		return err
	}

	// Now that the mons' PVCs exist, the choice is made among all stores.
	if err := r.surveyPVCs(ctx); err != nil {
		return err
	}
	if err := r.plan.CheckStopped(); err != nil {
		return err
	}
	store, err = r.plan.ChooseStore()
	if err != nil {
		return err
	}

	if err := r.createDaemons(ctx, store, osds); err != nil {
		return err
	}

	// The cluster's other stores are remembered, because a rebuild must rule them out too; see checkStoreIsCurrent and save.
	for _, s := range r.plan.Stores {
		if name := "mon." + s.ID; s.ID != r.Repair.Mon && s.FSID == r.plan.Archive.FSID && !r.plan.Skipped(name) {
			r.Older = append(r.Older, name)
		}
	}

	r.addNotes(store)
	return r.save(ctx, monrepair.StepStage)
}

// confirmPlan shows the plan and asks for consent. It fails if a daemon needs a node that does not exist. store is nil for
// a rebuild, and if mons are on PVCs.
func (r *run) confirmPlan(osds []reports.Record, store *plan.Store) error {
	archive := r.plan.Archive
	hosts := r.plan.RenamedHosts()
	groups, err := r.plan.Objects()
	if err != nil {
		return err
	}

	var started, renamed, outdated, damaged []string
	for _, o := range osds {
		started = append(started, ceph.OSDName(o.ID)+" on "+cmp.Or(o.Host, "its PVC"))
		if o.Host != "" && r.nodes[o.Host] == nil {
			return fmt.Errorf("osd.%d needs node %s, which does not exist: add --node %[2]s=NEWNAME, or --skip osd.%[1]d", o.ID, o.Host)
		}
	}

	for _, id := range r.monPVCs() {
		volumeHosts := r.plan.HostsOf(monspec.Name(id))
		nodeExists := slices.ContainsFunc(volumeHosts, func(host string) bool { return r.nodes[host] != nil })
		if len(volumeHosts) > 0 && !nodeExists {
			return fmt.Errorf("the volume of mon %s is on node %s, which does not exist: add --node %[2]s=NEWNAME, or --skip mon.%[1]s", id, volumeHosts[0])
		}
	}

	for _, old := range slices.Sorted(maps.Keys(hosts)) {
		renamed = append(renamed, old+" is now "+hosts[old])
	}

	mons := "start from the newest of the stores on the nodes and PVCs"
	if store != nil {
		mons = fmt.Sprintf("start from the store of %s, at OSD map %d", store, store.Epoch)
	}

	// A plan that loses more needs another word, so that a --confirm that was meant for a plain restore does not cover it.
	confirmWord := monrepair.ConfirmRestore
	if r.plan.Rebuild {
		confirmWord = monrepair.ConfirmRebuild
		mons, err = r.describeRebuild()
		if err != nil {
			return err
		}
	}

	for _, s := range r.plan.Stores {
		switch {
		case s.Problem != "":
			damaged = append(damaged, fmt.Sprintf("%s: %s", s, cli.OneLine(s.Problem)))
		case store != nil && s.FSID == archive.FSID && s.Epoch < store.Epoch:
			outdated = append(outdated, fmt.Sprintf("%s, at OSD map %d", s, s.Epoch))
		}
	}
	slices.Sort(outdated)

	image := r.sourceCluster.Spec.CephVersion.Image
	if v := r.sourceCluster.Status.CephVersion; v != nil && v.Image != image {
		image += " and " + v.Image
	}

	source := fmt.Sprintf("%s, %v ago, at OSD map %d", archive, r.Now().Sub(archive.Created).Round(time.Second), archive.OSDMap.Epoch)
	objects := plan.Summary(slices.Concat(groups...))
	question := "this plan runs the backup's images with access to the disks, so the file must be your own"
	if r.plan.FromDisks {
		source = "the mon stores and disks of cluster " + archive.FSID
		objects = "" // the volumes get a plan of their own
		question = "this plan starts that cluster with the keys and maps that these nodes report"
	}

	replaced := ""
	if r.replacedFSID != "" {
		replaced = fmt.Sprintf("cluster %s, with %s; its stores and disks stay as they are", r.replacedFSID, cmp.Or(kit.Few(r.replacedOSDs), "no OSD"))
		confirmWord = ConfirmReplace
	}

	for _, line := range []struct{ label, text string }{
		{"Source", source},
		{"STOPS", replaced},
		{"Image", cmp.Or(r.plan.Image, image)},
		{"Nodes", strings.Join(renamed, ", ")},
		{"Mons", mons},
		{"Older", kit.FewOf(outdated, "; ")},
		{"Damaged", strings.Join(damaged, "; ")},
		{"OSDs", fmt.Sprintf("%d: %s", len(osds), kit.Few(started))},
		{"Omitted", kit.Few(archive.Omitted)},
		{"Objects", objects},
	} {
		if line.text != "" {
			r.Progress("%-8s %s", line.label+":", line.text)
		}
	}
	return r.askConsent(question, confirmWord)
}

// describeRebuild names the node of the rebuilt mon, which gets the keys of the whole cluster, and says what is lost.
func (r *run) describeRebuild() (string, error) {
	host, err := r.monHost()
	if r.plan.FromDisks {
		return "REBUILD on " + host + " from the OSDs; all keys are new, and users and settings that were made by hand are lost", err
	}
	return "REBUILD on " + host + " from the OSDs and the backup; users and settings that are newer than the backup are lost", err
}

// askConsent asks for one of the three words that confirm a restore. They are ordered by what the user accepts to lose, and a
// stronger word in --confirm also counts as a weaker one. So the flags that began a restore also confirm its later steps and runs.
func (r *run) askConsent(question, word string) error {
	words := []string{monrepair.ConfirmRestore, monrepair.ConfirmRebuild, ConfirmReplace}
	if slices.Index(words, r.plan.Confirm) > slices.Index(words, word) {
		word = r.plan.Confirm
	}
	return r.Confirm(question, word, r.plan.Confirm)
}

// addNotes tells the user what the restore does not bring back, and what it leaves behind. store is nil for a rebuild.
func (r *run) addNotes(store *plan.Store) {
	archive := r.plan.Archive
	if r.plan.FromDisks {
		r.Notes.Add("Only a backup brings back VolumeSnapshots, and whatever else was only in Kubernetes: see %s#what-only-a-backup-brings-back.", disksGuide)
	} else {
		r.Notes.Add("Kubernetes objects that are newer than %s are missing: see "+names.DocsURL+"operations/backup.md#changes-since-the-backup.",
			archive.Created.UTC().Format(time.RFC3339))
	}

	var others []string
	for _, s := range r.plan.Stores {
		if s.FSID == archive.FSID && (store == nil || s.String() != store.String()) {
			others = append(others, s.String())
		}
	}
	if len(others) > 0 {
		slices.Sort(others)
		r.Notes.Add("These stores are no longer used. Keep them until the cluster is healthy and you have a backup: %s.", kit.Few(others))
	}

	inKMS := func(s *unstructured.Unstructured) bool {
		return !slices.Contains([]string{"", kms.Secrets}, s.GetLabels()[names.KMSLabel])
	}
	if slices.ContainsFunc(archive.OfKind("Secret"), inKMS) {
		r.Notes.Add("Keys in the KMS are not rotated until you take ownership of them: see the condition %s.", names.ConditionEncryptionKeysOwned)
	}
	if len(archive.OfKind("CephObjectStoreAccount")) > 0 {
		r.Notes.Add("Each CephObjectStoreAccount gets a new root user, which is named after the resource's UID. The old one remains.")
	}
}

package restore

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/csi/provisioned"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/recovery/attach"
	"github.com/castellan-storage/castellan/internal/recovery/monrepair"
	"github.com/castellan-storage/castellan/internal/storage/bucketnames"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
)

// stepVolumes is the last step. The operator runs again, because the volumes can be read only with a mgr and the MDSs, and
// the CephCluster no longer records a restore. The identity keeps all claims from getting new storage until this step has
// left nothing undecided, however many runs that takes.
const stepVolumes = "volumes"

const damageGuide = names.DocsURL + "operations/troubleshooting.md#a-filesystem-is-damaged"

// inCeph has the volumes and buckets that were found in Ceph.
type inCeph struct {
	volumes []provisioned.Volume
	buckets []attach.Bucket
}

// attachVolumes finds the volumes and buckets in Ceph, shows the plan, and gives them back to their claims.
func (r *run) attachVolumes(ctx context.Context) error {
	if err := r.Require(ctx, "", "create,list persistentvolumes", "list,patch persistentvolumeclaims", "list storageclasses.storage.k8s.io"); err != nil {
		return err
	}

	found, err := r.awaitCeph(ctx)
	if err != nil {
		return err
	}

	attachments, err := r.confirmAttachments(ctx, found)
	if err != nil {
		return err
	}
	if err := attachments.Apply(ctx, r.Client); err != nil {
		return fmt.Errorf("%w (to do without it, name its volume or bucket with --skip)", err)
	}

	// The user may need several runs, and should not have to repeat what they have skipped.
	inCeph := found.names()
	for _, name := range r.plan.Skip {
		isData := inCeph.Has(path.Base(name)) || slices.ContainsFunc(found.volumes, func(v provisioned.Volume) bool { return v.IsAt(name) })
		if isData && !slices.Contains(r.record.Skipped, name) {
			r.record.Skipped = append(r.record.Skipped, name)
		}
	}
	if err := r.saveRecord(ctx); err != nil {
		return err
	}

	r.explainAttachments(attachments)

	// The hold on the claims ends once nothing is undecided, or the user has passed --decide-later.
	if !r.unfinished.Volumes {
		return nil
	}
	if attachments.Has(attach.Undecided) && !r.plan.DecideLater {
		r.undecided = len(attachments.Claims(attach.Undecided))
		return nil
	}
	return r.markIdentity(ctx, identity.Restore{})
}

func (f inCeph) names() sets.Set[string] {
	all := sets.New[string]()
	for _, v := range f.volumes {
		all.Insert(v.Name)
	}
	for _, b := range f.buckets {
		all.Insert(b.Name)
	}
	return all
}

// awaitCeph reads the volumes and buckets once Ceph serves them.
func (r *run) awaitCeph(ctx context.Context) (found inCeph, err error) {
	found.volumes, err = r.awaitVolumes(ctx)
	if err == nil {
		found.buckets, err = r.awaitBuckets(ctx)
	}

	// Only the user can tell whether storage is lost for good, so no wait offers to give it up.
	if err != nil {
		return found, fmt.Errorf("%w; run the command again, or see %s#what-can-go-wrong", err, disksGuide)
	}
	return found, nil
}

// awaitVolumes reads the volumes that may lack their PVC. After a failed read, it goes on with those that it does not have yet.
func (r *run) awaitVolumes(ctx context.Context) (found []provisioned.Volume, _ error) {
	complete := false
	err := r.awaitWhileClusterExists(ctx, func(waiting context.Context) (string, error) {
		query, err := r.volumesToRead(waiting, found)
		if err != nil {
			return "", err
		}

		// --timeout limits the wait for Ceph. It does not end a listing that makes progress, however many volumes there are.
		more, err := r.Volumes(ctx, r.Namespace, query)
		found = append(found, more...)
		if err != nil {
			return r.awaitedForVolumes(waiting, err)
		}
		complete = true
		return "", nil
	})
	if !complete {
		return nil, err
	}
	return found, nil
}

// volumesToRead returns the query for the volumes whose PVCs are not known, except those that have been read.
func (r *run) volumesToRead(ctx context.Context, read []provisioned.Volume) (provisioned.Query, error) {
	inputs, err := attach.ReadWithoutBuckets(ctx, r.Client, r.Namespace, r.operator.Namespace)
	if err != nil {
		return provisioned.Query{}, err
	}

	query := provisioned.Query{Skip: r.skippedInAnyRun(), Except: inputs.Volumes.Settled()}
	for _, volume := range read {
		query.Except = append(query.Except, volume.String())
	}
	query.JournalNamespaces, err = consumers.Resolver{Live: r.Client, Namespace: r.Namespace, OperatorNamespace: r.operator.Namespace}.JournalNamespaces(ctx)
	return query, err
}

// awaitBuckets reads the buckets once every object store can list them.
func (r *run) awaitBuckets(ctx context.Context) (found []attach.Bucket, _ error) {
	err := r.awaitWhileClusterExists(ctx, func(ctx context.Context) (_ string, err error) {
		found, err = r.readBuckets(ctx)
		if err != nil {
			return fmt.Sprintf("the buckets: %v", err), nil
		}
		return "", nil
	})
	return found, err
}

// awaitedForVolumes says what the restore waits for while the volumes cannot be read. That is usually an MDS, although the
// error then tells only of commands that hang.
func (r *run) awaitedForVolumes(ctx context.Context, readErr error) (string, error) {
	var resources cephv1.CephFilesystemList
	if err := r.Client.List(ctx, &resources, client.InNamespace(r.Namespace)); err != nil {
		return "", err
	}

	fsmap, err := fs.New(r.ceph).Dump(ctx)
	if err != nil {
		return cmp.Or(awaitedResource(resources.Items, r.plan.Skip), "the volumes: "+readErr.Error()), nil
	}
	return cmp.Or(awaitedFilesystem(fsmap, resources.Items, r.plan.Skip), "the volumes: "+readErr.Error()), nil
}

// awaitedFilesystem says what the first filesystem that does not serve its files lacks, or returns "".
func awaitedFilesystem(fsmap fs.Map, resources []cephv1.CephFilesystem, skip []string) string {
	for _, filesystem := range fsmap.Filesystems {
		mdsMap := filesystem.MDSMap
		name := mdsMap.FSName
		switch {
		case slices.Contains(skip, name) || mdsMap.NeverServed() || mdsMap.Serving():
			continue
		case !slices.ContainsFunc(resources, func(f cephv1.CephFilesystem) bool { return f.Name == name }):
			return "CephFilesystem " + name + ": apply it, so that its MDS starts"
		case len(mdsMap.Damaged) > 0:
			return "the repair of filesystem " + name + ", which has a damaged rank: see " + damageGuide
		}
		return "the MDS of " + name
	}
	return ""
}

// awaitedResource stands in for awaitedFilesystem while Ceph does not answer.
func awaitedResource(resources []cephv1.CephFilesystem, skip []string) string {
	for _, f := range resources {
		if !slices.Contains(skip, f.Name) && !cephv1.IsConditionTrue(f.Status.Conditions, names.ConditionReady) {
			return "the MDS of " + f.Name
		}
	}
	return ""
}

// skipped returns what the user has skipped in this run and, of the volumes and buckets, in earlier ones.
func (r *run) skippedInAnyRun() []string { return slices.Concat(r.plan.Skip, r.record.Skipped) }

// readBuckets lists the buckets of all zones. It asks Ceph for the zones, because a GitOps tool may still hold back the
// resources of a store.
func (r *run) readBuckets(ctx context.Context) ([]attach.Bucket, error) {
	// Each zone is deleted from this set when its store is found. Those that remain have no CephObjectStore yet.
	zones, err := r.readZones(ctx)
	if err != nil {
		return nil, err
	}
	zones.Delete(r.plan.Skip...)

	var stores cephv1.CephObjectStoreList
	if err := r.Client.List(ctx, &stores, client.InNamespace(r.Namespace)); err != nil {
		return nil, err
	}

	var buckets []attach.Bucket
	for i := range stores.Items {
		store := &stores.Items[i]
		if store.Spec.IsExternal() {
			continue
		}
		site, err := bucketnames.SiteOf(ctx, r.Client, store)
		if err != nil && !r.plan.Skipped(store.Name) {
			return nil, fmt.Errorf("CephObjectStore %s: %w", store.Name, err)
		}

		// A new store has no zone yet, and a second store of a zone has the same buckets.
		if site == nil || !zones.Has(site.Zone) {
			continue
		}
		zones.Delete(site.Zone)
		if r.plan.Skipped(store.Name) {
			continue
		}

		var found []attach.Bucket
		if err := r.radosgwAdmin(ctx, &found, append([]string{"bucket", "stats"}, site.Flags()...)...); err != nil {
			return nil, fmt.Errorf("CephObjectStore %s: %w", store.Name, err)
		}
		for _, bucket := range found {
			bucket.Store = client.ObjectKeyFromObject(store)
			buckets = append(buckets, bucket)
		}
	}

	if zones.Len() > 0 {
		return nil, fmt.Errorf("apply the CephObjectStore of the zone %s", kit.Few(sets.List(zones)))
	}
	return buckets, nil
}

// readZones returns the names of the zones that a CephObjectStore may have used.
func (r *run) readZones(ctx context.Context) (sets.Set[string], error) {
	pools, err := pool.New(r.ceph).List(ctx)
	if err != nil {
		return nil, err
	}

	// radosgw-admin would create this pool in a cluster that has never had an object store.
	if !slices.ContainsFunc(pools, func(p pool.Detail) bool { return p.Name == ".rgw.root" }) {
		return sets.New[string](), nil
	}

	var list struct{ Zones []string }
	if err := r.radosgwAdmin(ctx, &list, "zone", "list"); err != nil {
		return nil, err
	}
	return sets.New(list.Zones...).Delete("default"), nil // radosgw-admin creates that one if it is run without a zone
}

func (r *run) radosgwAdmin(ctx context.Context, result any, args ...string) error {
	out, err := r.ToolOutput(ctx, r.Namespace, append([]string{"radosgw-admin"}, args...)...)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(out, result); err != nil {
		return fmt.Errorf("decoding the output of radosgw-admin: %w", err)
	}
	return nil
}

// confirmAttachments returns a plan that the user has seen and accepted. A GitOps tool may apply further claims while the
// prompt is open, so the plan is made again afterwards.
func (r *run) confirmAttachments(ctx context.Context, found inCeph) (attach.Plan, error) {
	shown, err := r.planAttachments(ctx, found)
	if err != nil {
		return attach.Plan{}, err
	}

	for {
		r.showAttachments(shown)
		if err := r.askConsentToAttachments(shown); err != nil {
			return attach.Plan{}, err
		}

		current, err := r.planAttachments(ctx, found)
		if err != nil || slices.Equal(current.Rows, shown.Rows) {
			return current, err
		}
		r.Progress("The claims have changed, and the plan is now:")
		shown = current
	}
}

// askConsentToAttachments asks for consent to a plan that writes something, or that lets claims get empty storage.
func (r *run) askConsentToAttachments(attachments attach.Plan) error {
	undecided := attachments.Has(attach.Undecided)
	leavesUndecided := undecided && r.plan.DecideLater && r.unfinished.Volumes

	// --decide-later starts the CSI drivers, so that the user can look inside the undecided volumes. The drivers would then also
	// provision an empty volume for every claim that waits for one of those.
	if held := attachments.Claims(attach.Hold); leavesUndecided && len(held) > 0 {
		return fmt.Errorf("--decide-later: these claims would get EMPTY storage: %s; suspend your GitOps tool, and delete them with their pods", kit.Few(held))
	}

	writes := len(attachments.Pins)+len(attachments.Create) > 0
	releasesEmptyClaims := attachments.Has(attach.Empty) && !undecided // with anything undecided, all claims stay held
	switch {
	case leavesUndecided:
		return r.askConsent("a claim that is applied before you have attached its data gets EMPTY storage", monrepair.ConfirmRestore)
	case writes, releasesEmptyClaims:
		return r.askConsent("this plan gives these volumes and buckets to these claims", monrepair.ConfirmRestore)
	}
	return nil
}

func (r *run) planAttachments(ctx context.Context, found inCeph) (attach.Plan, error) {
	if err := r.checkClusterExists(ctx); err != nil {
		return attach.Plan{}, err
	}

	// A misspelled name must not be ignored, or the claim that it was meant for could get an empty volume.
	if unknown := sets.KeySet(r.plan.Attach).Difference(found.names()); unknown.Len() > 0 {
		return attach.Plan{}, fmt.Errorf("--attach: Ceph has no volume or bucket %s that lacks its claim: use a name that follows \"stored as\" in the list",
			kit.Few(sets.List(unknown)))
	}

	inputs, err := attach.Read(ctx, r.Client, r.Namespace, r.operator.Namespace)
	if err != nil {
		return attach.Plan{}, err
	}

	choices := attach.Choices{Attach: r.plan.Attach, Skip: r.skippedInAnyRun(), AsRecorded: r.plan.AsRecorded}
	inputs.Volumes.Choices = choices
	inputs.Volumes.Found = found.volumes
	inputs.Volumes.Provisioning = !r.unfinished.Volumes
	inputs.Buckets.Choices = choices
	inputs.Buckets.Found = found.buckets
	inputs.Buckets.Provisioning = !r.unfinished.Volumes
	return inputs.Plan()
}

func (r *run) showAttachments(attachments attach.Plan) {
	if len(attachments.Rows) == 0 {
		r.Progress("No volume or bucket lacks its claim.")
		return
	}
	for _, line := range attachments.Table() {
		r.Progress("%s", line)
	}
}

// explainAttachments adds the notes for a plan that has been applied.
func (r *run) explainAttachments(attachments attach.Plan) {
	if len(attachments.Create) > 0 {
		r.record.Notes.Add("The attached volumes and buckets have the reclaim policy Retain, because their old one is not recorded: "+
			"see %s#after-the-restore.", disksGuide)
	}
	if attachments.Has(attach.Reserve) {
		r.record.Notes.Add("A PVC with other modes than its reserved volume, or a larger size, gets an empty volume instead. " +
			"Once all claims are applied, check that `kubectl castellan volume ls --deleted` lists no volume as reserved.")
	}
	if attachments.Has(attach.Undecided) {
		command := "kubectl castellan -n " + r.Namespace + " restore"
		r.record.Notes.Add("To give undecided data to a claim, which need not exist yet: `%s --attach STORED_AS=NAMESPACE/CLAIM`", command)
		r.record.Notes.Add("To leave it in Ceph without a claim: `%s --skip STORED_AS`", command)
		r.record.Notes.Add("If the column CLAIM is right wherever it has one name that no other row has: `%s --attach-as-recorded`", command)
		r.record.Notes.Add("To look inside a volume first, see %s#look-inside-a-volume.", disksGuide)
	}
}

package block

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/pools"
)

// This file finds out what a pool or RADOS namespace holds and who uses it, and decides from that whether it may be deleted.

// Reasons of deletion waits and events.
const (
	ReasonInUse     = "InUse"
	ReasonProtected = "PoolProtected"
	ReasonForced    = "ForcedDeletion"
)

const (
	// flagInitialized is set on a pool by `rbd pool init` and by the first image with data in it.
	flagInitialized = "selfmanaged_snaps"
	// sampleObjects is the number of RADOS objects that a message names as examples.
	sampleObjects = 5
	// purgeBatch is the number of images that one reconcile destroys.
	purgeBatch = 50
	// blockedFor is the time after which a blocked reconcile is retried.
	blockedFor = 10 * time.Second
)

// usage is what a pool or namespace holds, and what depends on it.
type usage struct {
	Images []images.Image
	Groups []group
	// Objects is a sample of the RADOS objects of a pool that has no images.
	Objects []string
	// ObjectEstimate describes, for messages, how many objects such a pool holds according to Ceph.
	ObjectEstimate string
	PoolSnapshots  []string
	// ImagesWithoutClones are the Images that are no clone's parent, and so can be destroyed now. Like OutsideDependents,
	// they are read only if the deletion is forced or no data was found.
	ImagesWithoutClones []images.Image
	// LeftByStore means that the pool has the application rgw, but no resource or zone uses it any longer.
	LeftByStore bool

	// The remaining fields block even a forced deletion.

	// Consumers are the PersistentVolumes and Ceph resources that refer to the pool or namespace.
	Consumers consumers.List
	// OutsideDependents names the images of other pools or namespaces that keep their data here, or are clones of an image here.
	OutsideDependents []string
	// Primaries names the Images that are mirrored to a peer site, and Copies those that are mirrored from a peer site.
	Primaries, Copies []string
	// Protection is why Ceph would refuse to delete the pool, or nil.
	Protection *cephv1.Problem
	// InZone means that a zone in Ceph refers to the pool, although no resource does.
	InZone bool
}

// group is an RBD image group.
type group struct {
	images.Location
	Name string
}

func (g group) String() string { return g.Location.String() + "/" + g.Name }

// imageLocations returns the namespaces of a pool that can hold images. An erasure coded pool has none,
// because image metadata needs omap.
func imageLocations(ctx context.Context, reader images.Reader, detail pool.Detail) ([]images.Location, error) {
	if detail.Type == pool.TypeErasure {
		return nil, nil
	}

	names, err := reader.Namespaces(ctx, detail.Name)
	if err != nil {
		return nil, err
	}
	all := []images.Location{{Pool: detail.Name}}
	for _, name := range names {
		all = append(all, images.Location{Pool: detail.Name, Namespace: name})
	}
	return all, nil
}

// readUsage asks the OSDs what target holds. A target without a namespace is the whole pool.
func readUsage(ctx context.Context, cluster access.Cluster, state pools.State, target images.Location, force bool) (found usage, err error) {
	reader := images.New(cluster.Objects)
	detail := state.Pools[target.Pool]
	wholePool := target.Namespace == ""

	locations := []images.Location{target}
	if wholePool {
		if locations, err = imageLocations(ctx, reader, detail); err != nil {
			return found, err
		}
	}
	for _, location := range locations {
		if err := found.readImages(ctx, reader, location); err != nil {
			return found, err
		}
	}
	if wholePool {
		if err := found.readPool(ctx, cluster, state, detail); err != nil {
			return found, err
		}
	}

	// A link is an image's reference to its data pool or its parent. The search for links is expensive, so it is skipped
	// while the data blocks the deletion anyway.
	mayBeLinked := len(found.Images) > 0 || (wholePool && detail.HasFlag(flagInitialized))
	blockedByData := !force && len(found.contents()) > 0
	if mayBeLinked && !blockedByData {
		err = found.readLinks(ctx, reader, state, target)
	}
	return found, err
}

// readImages adds the images and groups of one namespace to u.
func (u *usage) readImages(ctx context.Context, reader images.Reader, location images.Location) error {
	list, err := reader.List(ctx, location)
	if err != nil {
		return err
	}
	u.Images = append(u.Images, list...)

	mirrored, err := reader.Mirrored(ctx, location)
	if err != nil {
		return err
	}
	for _, image := range list {
		if _, ok := mirrored[image.ID]; !ok {
			continue
		}
		isCopy, err := reader.NonPrimary(ctx, location, image.ID)
		if err != nil {
			return err
		}
		if isCopy {
			u.Copies = append(u.Copies, image.String())
		} else {
			u.Primaries = append(u.Primaries, image.String())
		}
	}

	groups, err := reader.Groups(ctx, location)
	if ceph.IgnoreNotFound(err) != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Values(groups)) {
		u.Groups = append(u.Groups, group{location, name})
	}
	return nil
}

// readPool sets the fields that only a whole pool has: Protection, PoolSnapshots, Objects and ObjectEstimate.
// It runs after readImages, because objects are sampled only if there is no image.
func (u *usage) readPool(ctx context.Context, cluster access.Cluster, state pools.State, detail pool.Detail) error {
	switch {
	case state.HasUsersNoDelete(detail):
		u.Protection = &cephv1.Problem{
			Message: "it has a nodelete flag that the operator has not set",
			Remedy:  advice.Do("remove the flag").Plugin(cluster.Object.Namespace, "ceph osd pool set %s nodelete false", detail.Name),
		}
	case state.Option("mon_allow_pool_delete") == "false":
		u.Protection = &cephv1.Problem{
			Message: "mon_allow_pool_delete is false",
			Remedy:  advice.Do("set it to true in spec.cephConfig.global of the CephCluster"),
		}
	}
	for _, snapshot := range detail.Snapshots {
		u.PoolSnapshots = append(u.PoolSnapshots, snapshot.Name)
	}
	if len(u.Images) > 0 {
		return nil
	}

	sample, err := cluster.Objects.ListObjects(ctx, detail.Name, sampleObjects, images.IsBookkeeping)
	if err != nil {
		return err
	}
	for _, object := range sample {
		u.Objects = append(u.Objects, path.Join(object.Namespace, object.Name))
	}
	count, bytes := state.Stored(detail.ID)
	u.ObjectEstimate = fmt.Sprintf("about %d RADOS objects (%s)", max(count, int64(len(sample))), pools.Size(bytes))
	return nil
}

// readZones asks Ceph whether an RGW zone uses the pool, and sets InZone and LeftByStore. The resources do not always show
// that: if an edit of a store's spec.sharedPools is refused, the zone keeps using a pool that the spec no longer names.
func (u *usage) readZones(ctx context.Context, commander ceph.Commander, state pools.State, name string) (err error) {
	var used []string
	if _, exists := state.Pool(rgw.RootPool); exists {
		if used, err = rgw.UsedByOtherZones(ctx, commander, "", []string{name}); err != nil {
			return err
		}
	}
	u.InZone = len(used) > 0
	u.LeftByStore = len(used) == 0
	return nil
}

// readLinks sets OutsideDependents and ImagesWithoutClones. It reads the header of every image in the cluster,
// because nothing in a pool shows that it is the data pool of an image that is unwritten, or whose data
// survives only in snapshots.
func (u *usage) readLinks(ctx context.Context, reader images.Reader, state pools.State, target images.Location) error {
	inTarget := func(pool int, namespace string) bool {
		return pool == state.Pools[target.Pool].ID && (target.Namespace == "" || namespace == target.Namespace)
	}

	all, err := allImages(ctx, reader, state, target.Pool)
	if err != nil {
		return err
	}

	parents := map[string]bool{}
	for _, image := range all {
		links, err := reader.Links(ctx, image)
		if err != nil {
			return err
		}
		parents[links.ParentID] = true
		isElsewhere := !inTarget(state.Pools[image.Pool].ID, image.Namespace)
		dependsOnTarget := inTarget(links.ParentPool, links.ParentNamespace) || inTarget(links.DataPool, "")
		if isElsewhere && dependsOnTarget {
			u.OutsideDependents = append(u.OutsideDependents, image.String())
		}
	}

	u.ImagesWithoutClones = slices.DeleteFunc(slices.Clone(u.Images), func(i images.Image) bool { return parents[i.ID] })
	return nil
}

// allImages lists the images of targetPool and of all RBD pools. It skips pools that were never
// written to, so that one whose PGs never became active does not block the others.
func allImages(ctx context.Context, reader images.Reader, state pools.State, targetPool string) (all []images.Image, err error) {
	for _, name := range slices.Sorted(maps.Keys(state.Pools)) {
		detail := state.Pools[name]
		objects, _ := state.Stored(detail.ID)
		mayBeForRBD := detail.HasApplication("rbd") || len(detail.Applications) == 0
		mayHoldImages := detail.HasFlag(flagInitialized) || (mayBeForRBD && objects > 0)
		if !mayHoldImages && name != targetPool {
			continue
		}

		namespaces, err := imageLocations(ctx, reader, detail)
		if err != nil {
			return nil, err
		}
		for _, at := range namespaces {
			list, err := reader.List(ctx, at)
			if err != nil {
				return nil, err
			}
			all = append(all, list...)
		}
	}
	return all, nil
}

// countAndList formats items as "2 images (a, b)". It returns nothing for no items.
func countAndList[T any](items []T, noun string) []string {
	if len(items) == 0 {
		return nil
	}
	names := make([]string, len(items))
	for i, item := range items {
		names[i] = fmt.Sprint(item)
	}
	return []string{count(items, noun) + " (" + kit.Few(names) + ")"}
}

// count formats the number of items, as in "2 images".
func count[T any](items []T, noun string) string {
	if len(items) > 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", len(items), noun)
}

// contents describes the stored data. It is empty only if there is none.
func (u usage) contents() []string {
	// The images of volumes are named by UUIDs. While there are PVCs, messages name those instead.
	imageList := countAndList(u.Images, "image")
	if u.Consumers.HasPVC() && len(u.Images) > 0 {
		imageList = []string{count(u.Images, "image")}
	}

	parts := slices.Concat(imageList, countAndList(u.Groups, "group"), countAndList(u.PoolSnapshots, "pool snapshot"))
	if len(u.Objects) > 0 {
		parts = append(parts, u.ObjectEstimate+" such as "+strings.Join(u.Objects, ", "))
	}
	return parts
}

// teardown plans the deletion of subject, such as "pool p". It runs the actions in remove once nothing blocks the deletion
// and no image is left. Images are destroyed one by one even if their pool is deleted next, so that their data and
// clone references in other pools are released.
//
// The plan sets the condition of type condition: True with the reason notEmpty while subject holds data, and otherwise
// False with the reason empty.
func (u usage) teardown(subject string, force bool, remove []kit.Action, condition string, notEmpty, empty cephv1.ConditionReason) (plan kit.Plan) {
	contents := strings.Join(u.contents(), " and ")
	plan.Conditions = []kit.Condition{{Type: condition, Status: metav1.ConditionFalse, Reason: string(empty), Message: subject + " has no data to delete"}}
	if contents != "" {
		plan.Conditions[0] = kit.Condition{Type: condition, Status: metav1.ConditionTrue, Reason: string(notEmpty), Message: subject + " holds " + contents}
	}

	plan.Wait = u.teardownBlocker(subject, contents, force, notEmpty)
	if plan.Wait != nil {
		return plan
	}

	// Data blocks every deletion that is not forced, so any data at this point is destroyed on request.
	if contents != "" {
		plan.Events = []kit.Event{{Warning: true, Reason: ReasonForced, Message: "destroying " + contents + " of " + subject}}
	}

	// While images or groups are left, this reconcile destroys a batch of them instead of running remove.
	if len(u.Images)+len(u.Groups) > 0 {
		batch := u.ImagesWithoutClones[:min(len(u.ImagesWithoutClones), purgeBatch)]
		remove = []kit.Action{purge{Groups: u.Groups, Images: batch}}
		plan.Await(&kit.Wait{Reason: ReasonForced, Message: "destroying " + contents, For: time.Second})
	}

	for _, action := range remove {
		plan.Do = append(plan.Do, kit.IfStillPlanned(action))
	}
	return plan
}

// teardownBlocker returns one wait that lists everything that blocks the deletion of subject, or nil. contents describes
// its data, and is "" if it has none.
func (u usage) teardownBlocker(subject, contents string, force bool, notEmpty cephv1.ConditionReason) *kit.Wait {
	// Mirrored images are reported alone. The remedies of the other blockers delete volumes, and with them the peer's copies.
	if wait := u.mirroringBlocker(subject); wait != nil {
		return wait
	}

	// The plan serves only to merge the waits into one.
	var report kit.Plan
	block := func(reason, problem string, remedy advice.Remedy) {
		report.Await(&kit.Wait{Reason: reason, Message: subject + " " + problem, Remedy: remedy, Severity: cephv1.Blocked, For: blockedFor})
	}

	report.Await(u.Consumers.Wait())
	if u.InZone {
		block(ReasonInUse, "belongs to an object storage zone in Ceph",
			advice.Do("restore spec.sharedPools of its store to keep the zone's objects").
				Then("deleting the zone in Ceph gives up those that no other zone has"))
	}
	for _, outside := range countAndList(u.OutsideDependents, "other image") {
		block(ReasonInUse, "holds the data or parent of "+outside, advice.Do("flatten or migrate them, or delete them"))
	}

	removeOrForce := advice.Do("remove the data, or set the annotation " + names.ForceDeletionAnnotation + "=true to destroy it")
	if contents != "" && !force {
		switch {
		case len(u.Consumers) > 0 || u.InZone: // the data belongs to them, and the annotation would not help
			block(string(notEmpty), "holds "+contents, nil)
		case u.LeftByStore && len(u.Objects) > 0:
			block(string(notEmpty), "holds "+contents+", which a deleted object store left", removeOrForce)
		default:
			block(string(notEmpty), "holds "+contents, removeOrForce)
		}
	}

	if u.Protection != nil {
		block(ReasonProtected, "cannot be deleted: "+u.Protection.Message, u.Protection.Remedy)
	}
	return report.Wait
}

// mirroringBlocker returns the wait for the mirrored images of subject, or nil if it has none.
func (u usage) mirroringBlocker(subject string) *kit.Wait {
	var report kit.Plan
	block := func(problem string, remedy advice.Remedy) {
		report.Await(&kit.Wait{
			Reason: ReasonInUse, Severity: cephv1.Blocked, For: blockedFor,
			Message: subject + " holds " + problem, Remedy: remedy.Guide("guides/disaster-recovery.md#retire-a-site"),
		})
	}

	for _, primaries := range countAndList(u.Primaries, "mirrored image") {
		block(primaries+" with the primary at this site; even force is refused, because it would destroy the data at both sites",
			advice.Do("to keep the data, first fail over to the peer").
				Then("disabling the mirroring of an image here deletes the peer's copy, and deleting it here deletes both"))
	}
	for _, secondaries := range countAndList(u.Copies, "mirrored image") {
		block(secondaries+" with the primary at the peer; even force is refused, because this site has the last copy if the peer is lost",
			advice.Do("if the peer is lost, keep the data by promoting each image here with --force").
				Then("otherwise disable the mirroring of each image at the peer, which keeps the peer's data and deletes this site's copy").
				// Ceph never deletes a copy that was demoted and has not been updated since.
				Then("if a copy remains after that, disable its mirroring here with --force, which changes no data at either site"))
	}
	return report.Wait
}

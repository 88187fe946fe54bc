package osd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	appsv1 "k8s.io/api/apps/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// ReplaceOptions are the flags of osd replace.
type ReplaceOptions struct {
	// With is the new device's path, spec.SameDisk, or "".
	With string
	// Consent is set by --one-copy-fewer or --accept-loss.
	Consent spec.Consent
	// Metadata selects the metadata device of the first OSD, with all OSDs on it, instead of the OSDs' data disks.
	Metadata bool
	// Confirm is the value of --confirm.
	Confirm string
	Watch   bool
}

// Replace requests the replacement of the OSDs' disks. It changes nothing unless all of them can take the request, and
// the user has confirmed it where that is needed.
func Replace(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster, ids []int, opt ReplaceOptions) error {
	var err error
	build := func(o OSD) (Request, error) { return RequestReplace(o, opt.With, opt.Consent) }
	switch {
	case opt.Metadata:
		build = func(o OSD) (Request, error) { return RequestMetadata(o, opt.With, opt.Consent) }
		ids, err = idsOnMetadataDevice(ctx, p, cluster, ids[0])
	case opt.Consent == spec.OneCopyFewer && len(ids) > 1:
		err = checkOneDisk(ctx, p, cluster, ids)
	}
	if err != nil {
		return err
	}
	if err := Check(ctx, p, cluster, ids, build); err != nil {
		return err
	}

	// The user is asked at most once, and only if a request endangers an OSD. The Check below asks before anything is written.
	// The question is part of building a request, so that Submit asks too if an OSD's state has changed since that Check.
	confirm := sync.OnceValues(func() (map[int]string, error) { return confirmReplacement(ctx, p, cluster, ids, opt) })
	buildAndConfirm := func(o OSD) (Request, error) {
		r, err := build(o)
		if err != nil || !r.endangersOSD() {
			return r, err
		}

		seenDown, err := confirm()
		if value, down := seenDown[o.ID]; down {
			r.Set[names.ReplaceSeenDownAnnotation] = value
		}
		return r, err
	}
	if err := Check(ctx, p, cluster, ids, buildAndConfirm); err != nil {
		return err
	}

	return submitAndFollow(ctx, p, cluster, ids, buildAndConfirm, opt.Watch)
}

// endangersOSD reports whether a request starts a replacement, adds a consent to it, or turns it into a rebuild on the
// same disk. Naming the new disk of a replacement does none of that.
func (r Request) endangersOSD() bool {
	requests := r.Set[names.ReplaceAnnotation] != "" || r.Set[names.ReplaceMetadataDeviceAnnotation] != ""
	return requests || r.Set[names.ReplaceWithAnnotation] == spec.SameDisk
}

// confirmReplacement shows the disks, and asks before a working OSD is taken out, a disk is erased or a loss is accepted.
// It returns the result of showDisks.
func confirmReplacement(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, ids []int, opt ReplaceOptions) (map[int]string, error) {
	seenDown, err := showDisks(ctx, p, c, ids)
	if err != nil {
		return nil, err
	}

	if opt.Metadata {
		if err := showMetadataDevice(ctx, p, c, ids[0]); err != nil {
			return nil, err
		}
	}
	return seenDown, opt.confirm(p, ids, slices.Sorted(maps.Keys(seenDown)))
}

// confirm says what happens to the OSDs with these ids, of which some may be down, and asks where that is needed.
func (opt ReplaceOptions) confirm(p *plugin.Plugin, ids, down []int) error {
	effect := opt.effect(ids, down)

	// The prompt guards against a mistyped ID, which is most likely that of a working OSD. So OSDs that are all down need
	// none, unless their disk is erased or a loss is accepted. If --confirm is given anyway, it must be right.
	mayWork := slices.ContainsFunc(ids, func(id int) bool { return !slices.Contains(down, id) })
	if !mayWork && opt.With != spec.SameDisk && opt.Consent != spec.AcceptLoss && opt.Confirm == "" {
		p.Progress("%s", effect)
		return nil
	}

	word := "yes-really-replace-osd-" + JoinIDs(ids, ",")
	if opt.Metadata {
		word = spec.MetadataConfirmation(ids[0])
	}
	if opt.Consent == spec.AcceptLoss {
		word = opt.Consent.Added(word)
	}
	return p.Confirm(effect, word, opt.Confirm)
}

// effect says what a replacement does to the OSDs. The order of the cases matters: the gravest effect comes first.
func (opt ReplaceOptions) effect(ids, down []int) string {
	osds := osdNames(ids)
	switch opt.Consent {
	case spec.AcceptLoss:
		return "If the device is dead, " + osds + " will be destroyed, and data with no copy on another OSD is lost"
	case spec.OneCopyFewer:
		return osds + " will be destroyed and rebuilt, if need be with one copy fewer of the data meanwhile"
	}

	outcome := "destroyed and rebuilt as soon as the new disk is there"
	drain := " will be drained and destroyed, and then rebuilt on a new disk"
	if opt.With == spec.SameDisk {
		outcome = "erased and rebuilt on the same disk at once"
		drain = " will be drained, erased and rebuilt on the same disk"
	} else if opt.Metadata {
		drain = " will be drained, destroyed and rebuilt with a new metadata device"
	}

	var effects []string
	if len(down) > 0 {
		effects = append(effects, osdNames(down)+" (down) may be "+outcome+", without a drain, if Ceph has all data on other OSDs")
	}
	if others := slices.DeleteFunc(slices.Clone(ids), func(id int) bool { return slices.Contains(down, id) }); len(others) > 0 {
		effects = append(effects, osdNames(others)+drain)
	}
	return strings.Join(effects, "; ")
}

// checkOneDisk reads the OSDs' Deployments, and returns an error if the OSDs are on several disks.
func checkOneDisk(ctx context.Context, p *plugin.Plugin, c *cephv1.CephCluster, ids []int) error {
	deployments, err := Deployments(ctx, p, c.Namespace)
	if err != nil {
		return err
	}
	return onOneDisk(deployments, ids)
}

// RequestReplace builds a request to replace the OSD's disk. with is the new disk's path, spec.SameDisk, or "" to
// detect it. Repeating the request can only change that path, or give another consent.
func RequestReplace(o OSD, with string, consent spec.Consent) (Request, error) {
	if err := o.checkDeployment(); err != nil {
		return Request{}, err
	}
	if err := checkDevice(with); err != nil && with != spec.SameDisk {
		return Request{}, err
	}
	if with == spec.SameDisk && o.accepted().Together && !o.replacesMetadata() {
		return Request{}, fmt.Errorf("osd.%d is being replaced together with the other OSDs on its disk: cancel that first, "+
			"or, if they are destroyed, wipe the disk and name it with --with", o.ID)
	}
	if o.replacesMetadata() {
		return Request{}, fmt.Errorf("the metadata device of osd.%d is being replaced: replace its disk when that is done", o.ID)
	}
	if err := o.checkCanRequest(o.replaceRequested()); err != nil {
		return Request{}, err
	}

	// The user may have asked for a rebuild on the same disk, and now run the command without --same-disk. That turns the
	// rebuild into a swap, as needed when the disk has failed after all. The exception is --one-copy-fewer, which only adds
	// that consent to the rebuild.
	repeatsWithoutSameDisk := with == "" && spec.OnSameDisk(o.Deployment.Annotations)
	keepsSameDisk := repeatsWithoutSameDisk && consent == spec.OneCopyFewer && o.replaceRequested()

	consequence := consequences[consent]
	if keepsSameDisk || (with == spec.SameDisk && consent == spec.OneCopyFewer) {
		consequence = "; if it cannot be drained, it is stopped and erased without a swap, and its data has one copy fewer until it is filled again"
	}

	request := Request{Set: map[string]string{}}
	if !o.replaceRequested() || o.needsRewrite(consent) {
		request.Set[names.ReplaceAnnotation] = consent.Added(spec.Confirmation(o.ID))
		request.Message = fmt.Sprintf("osd.%d: replacement requested%s", o.ID, consequence)
	} else {
		request.Message = fmt.Sprintf("osd.%d: its replacement was already requested", o.ID)
	}
	o.addNewDevice(&request, with)

	if repeatsWithoutSameDisk && !keepsSameDisk {
		request.Remove = append(request.Remove, names.ReplaceWithAnnotation)
		request.Message += ", and is no longer on the same disk"
	}

	if !request.Empty() {
		request.Remove = append(request.Remove, o.outdatedRefusal()...)
	}
	return request, nil
}

// consequences ends the message about a request with a consent.
var consequences = map[spec.Consent]string{
	spec.OneCopyFewer: "; if it cannot be drained, it is stopped for the swap, and its data has one copy fewer until the new disk is filled. " +
		"Swap the disk within osdMaintenanceTimeout (30 minutes by default), or the OSD starts again",
	spec.AcceptLoss: "; data stored only on it may be lost, if it is dead",
}

// needsRewrite reports whether the OSD's existing request must be written again. That is so in two cases:
//
//   - The operator made the request, after it saw a swapped disk, and may withdraw it. It must become the user's own.
//   - The user gives a consent that the request does not have. Giving no consent leaves an earlier one in place.
func (o OSD) needsRewrite(consent spec.Consent) bool {
	if spec.Replace.Automatic(o.Deployment) {
		return true
	}
	return consent != spec.NoConsent && consent != spec.ConsentOf(o.Deployment.Annotations, o.ID)
}

// outdatedRefusal returns the annotations of an earlier refusal, which must be removed when the request changes.
// A request expires some time after its refusal, and the changed request must not expire because of the old one.
func (o OSD) outdatedRefusal() []string {
	if !o.hasAnnotation(names.ReplaceRefusedAnnotation) {
		return nil
	}
	return []string{names.ReplaceRefusedAnnotation, names.ReplaceRefusedSinceAnnotation, names.ReplaceRefusedUUIDAnnotation}
}

// addNewDevice adds names.ReplaceWithAnnotation to r.
func (o OSD) addNewDevice(r *Request, with string) {
	if with != "" && o.annotation(names.ReplaceWithAnnotation) != with {
		r.Set[names.ReplaceWithAnnotation] = with
		r.Message += ", using " + strings.Replace(with, spec.SameDisk, "its own disk, which is erased", 1)
	}
}

// checkCanRequest returns an error if the OSD cannot accept a request now. repeated is true if the same request
// is already present.
func (o OSD) checkCanRequest(repeated bool) error {
	// The operator is still at work although the request is gone, so the user has cancelled it.
	withdrawn := !repeated && o.underway()
	returnsToService := o.phase() == cephv1.OSDReplacementCancelling || !o.destroyed()
	switch {
	case o.operation() != spec.Replace:
		return o.otherOperationError()
	case withdrawn && returnsToService:
		return fmt.Errorf("osd.%d is returning to service after a cancelled replacement: retry when that is done (`kubectl castellan osd replace status`)", o.ID)
	case o.phase() == cephv1.OSDReplacementAbandoning && !o.rebuilt():
		return fmt.Errorf("osd.%d is being abandoned", o.ID)
	}
	return o.checkNotPaused()
}

// otherOperationError says that the OSD is being removed or migrated, and how to cancel that.
func (o OSD) otherOperationError() error {
	return fmt.Errorf("osd.%d has a pending %s: cancel it by removing the annotation %s", o.ID, o.operation().Noun(), o.operation().Annotation())
}

// checkDevice rejects device paths that are not stable across reboots.
func checkDevice(with string) error {
	switch {
	case with == "":
		return nil
	case !strings.HasPrefix(with, "/dev/") || path.Clean(with) != with:
		return fmt.Errorf("--with %s: name the new disk by its path below /dev, preferably in /dev/disk/by-id", with)
	case !strings.HasPrefix(with, "/dev/disk/") && !strings.HasPrefix(with, "/dev/mapper/"):
		return fmt.Errorf("--with %s: this name can refer to a different disk after a restart of the node: "+
			"use its link below /dev/disk/by-id (ls -l /dev/disk/by-id on the node)", with)
	}
	return nil
}

// onOneDisk returns an error if the OSDs are on several disks. The operator would keep the consent to one copy fewer for
// only one of them.
func onOneDisk(deployments map[int]*appsv1.Deployment, ids []int) error {
	var first *reports.Record
	for _, id := range ids {
		if deployments[id] == nil {
			continue // its request reports that
		}
		record, known := reports.OnDeployment(deployments[id])
		if !known {
			continue
		}

		first = cmp.Or(first, &record)
		sameDisk := !record.OnPVC() && record.Host == first.Host && wire.SameDisk(record.Data, first.Data)
		if record.ID != first.ID && !sameDisk {
			return fmt.Errorf("--one-copy-fewer is for one disk at a time, and osd.%d is on another disk than osd.%d: "+
				"replace one disk, and run the command for the next when all PGs are clean", record.ID, first.ID)
		}
	}
	return nil
}

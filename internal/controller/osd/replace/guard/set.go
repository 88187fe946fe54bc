package guard

import (
	"context"

	appsv1 "k8s.io/api/apps/v1"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// intactMembers returns the OSDs of the set, this one included, that l.osdMap has with their old uuids.
func (l *live) intactMembers() (osds []cephosd.OSD) {
	for _, member := range l.Set.Members {
		if osd, ok := view.Intact(l.osdMap, member.ID, member.UUID); ok {
			osds = append(osds, osd)
		}
	}
	return osds
}

// eachSibling reads the OSD map and checks the other intact OSDs of the set, if there is one.
func eachSibling(ctx context.Context, target *live, check func(cephosd.OSD) error) error {
	if target.Set == nil {
		return nil
	}
	if err := target.readOSDMap(ctx); err != nil {
		return err
	}

	for _, osd := range target.intactMembers() {
		if osd.ID == target.ID {
			continue
		}
		if err := check(osd); err != nil {
			return err
		}
	}
	return nil
}

// siblingsDestroyed checks that no other OSD of the set is still intact, so that their device can be pulled.
func siblingsDestroyed(ctx context.Context, target *live) error {
	return eachSibling(ctx, target, func(o cephosd.OSD) error { return unmet("osd.%d is still on it", o.ID) })
}

// siblingsStopped checks that every intact sibling is still requested in this set and stopped. Unless it is
// replaced in place, it must be out too.
func siblingsStopped(ctx context.Context, target *live) error {
	return eachSibling(ctx, target, func(sibling cephosd.OSD) error {
		deployment, err := target.lookup[appsv1.Deployment](ctx, spec.Name(sibling.ID))
		if err != nil {
			return err
		}
		if deployment == nil {
			return unmet("osd.%d of the set has no Deployment", sibling.ID)
		}

		saved := savedOn(deployment, sibling.ID)
		switch {
		case saved.UUID != sibling.UUID || !target.Set.Same(saved.Set):
			return unmet("osd.%d is not in the set any more", sibling.ID)
		case !target.Set.Kind.Requested(deployment.Annotations, sibling.ID):
			return unmet("the request for osd.%d was withdrawn", sibling.ID)
		case bool(sibling.In) && !saved.InPlace:
			return unmet("osd.%d of the set is in", sibling.ID)
		case bool(sibling.Up) || !scaledDown(deployment):
			return unmet("osd.%d of the set is not stopped", sibling.ID)
		}

		return noPodOf(ctx, target, sibling.ID)
	})
}

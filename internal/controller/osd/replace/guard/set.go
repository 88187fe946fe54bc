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
	for _, m := range l.Set.Members {
		if o, ok := view.Intact(l.osdMap, m.ID, m.UUID); ok {
			osds = append(osds, o)
		}
	}
	return osds
}

// eachSibling reads the OSD map and checks the other intact OSDs of the set, if there is one.
func eachSibling(ctx context.Context, l *live, check func(cephosd.OSD) error) error {
	if l.Set == nil {
		return nil
	}
	if err := l.readOSDMap(ctx); err != nil {
		return err
	}
	for _, o := range l.intactMembers() {
		if o.ID == l.ID {
			continue
		}
		if err := check(o); err != nil {
			return err
		}
	}
	return nil
}

func siblingsDestroyed(ctx context.Context, l *live) error {
	return eachSibling(ctx, l, func(o cephosd.OSD) error { return unmet("osd.%d is still on it", o.ID) })
}

// siblingsStopped checks that every intact sibling is still requested in this set and stopped. Unless it is
// replaced in place, it must be out too.
func siblingsStopped(ctx context.Context, l *live) error {
	return eachSibling(ctx, l, func(o cephosd.OSD) error {
		d, err := lookup[appsv1.Deployment](ctx, l, spec.Name(o.ID))
		if err != nil {
			return err
		}
		if d == nil {
			return unmet("osd.%d of the set has no Deployment", o.ID)
		}
		switch saved := savedOn(d, o.ID); {
		case saved.UUID != o.UUID || !l.Set.Same(saved.Set):
			return unmet("osd.%d is not in the set any more", o.ID)
		case !l.Set.Kind.Requested(d.Annotations, o.ID):
			return unmet("the request for osd.%d was withdrawn", o.ID)
		case bool(o.In) && !saved.InPlace:
			return unmet("osd.%d of the set is in", o.ID)
		case bool(o.Up) || !scaledDown(d):
			return unmet("osd.%d of the set is not stopped", o.ID)
		}
		return noPodOf(ctx, l, o.ID)
	})
}

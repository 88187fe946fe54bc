package rgw

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Location is where a zone keeps one kind of data: "pool" or "pool:namespace".
type Location string

// Pool returns the pool's name.
func (l Location) Pool() string {
	pool, _, _ := strings.Cut(string(l), ":")
	return pool
}

// Namespace returns the RADOS namespace.
func (l Location) Namespace() string {
	_, namespace, _ := strings.Cut(string(l), ":")
	return namespace
}

// Object names an object of the location.
func (l Location) Object(name string) ceph.Object {
	return ceph.Object{Pool: l.Pool(), Namespace: l.Namespace(), Name: name}
}

// Has reports whether an object exists. It reads the object, which must not exceed maxRootObject.
func (l Location) Has(ctx context.Context, c ceph.Commander, name string) (bool, error) {
	_, err := ceph.ObjectsOf(c).ReadObject(ctx, l.Object(name), maxRootObject)
	return err == nil, ceph.IgnoreNotFound(err)
}

// Locations returns the sorted locations in a zone or a part of one.
func Locations(d Document) (all []Location) {
	for key := range d {
		isLocation := key == "domain_root" || strings.HasSuffix(key, "_pool")
		if text := d.Text(key); text != "" && isLocation {
			all = append(all, Location(text))
		}
		for _, part := range slices.Concat(d.List(key), []Document{d.Child(key)}) {
			all = append(all, Locations(part)...)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// List returns up to limit objects. It fails if the pool is missing or a PG is inactive.
func (l Location) List(ctx context.Context, c ceph.Commander, limit int) ([]ceph.Object, error) {
	return l.list(ctx, c, limit, func(string) bool { return false })
}

func (l Location) list(ctx context.Context, c ceph.Commander, limit int, skip func(string) bool) ([]ceph.Object, error) {
	b, err := backend(c)
	if err != nil {
		return nil, err
	}
	return b.ListNamespace(ctx, l.Pool(), l.Namespace(), limit, skip)
}

// Buckets returns the sorted names of up to limit buckets, given a zone's domain_root. It reads
// RADOS because `radosgw-admin bucket list` would create a missing pool and then find no buckets.
func Buckets(ctx context.Context, c ceph.Commander, domainRoot Location, limit int) (names []string, err error) {
	objects, err := domainRoot.list(ctx, c, limit, func(name string) bool {
		return strings.HasPrefix(name, ".bucket.meta.") || name == ".pools.avail"
	})
	for _, o := range objects {
		names = append(names, o.Name)
	}
	slices.Sort(names)
	return names, err
}

// Remove is the action that deletes RADOS objects.
type Remove []ceph.Object

// String describes the action.
func (r Remove) String() string { return fmt.Sprintf("deleting %d RADOS objects", len(r)) }

// Do deletes the objects that still exist, in no particular order.
func (r Remove) Do(ctx context.Context, c ceph.Commander) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(4)
	for _, o := range r {
		group.Go(func() error {
			return ceph.IgnoreNotFound(ceph.ObjectsOf(c).RemoveObject(ctx, o))
		})
	}
	return group.Wait()
}

// maxRootObject limits an object of RootPool, in bytes. They have a few KiB.
const maxRootObject = 4 << 20

// Root summarizes RootPool.
type Root struct {
	// InUse is true if it holds any realm, zone group or zone.
	InUse bool
	// Zones counts the zones of one realm that live in this cluster.
	Zones int
	// Pointers and Periods are the objects of one realm that `realm rm` leaves behind. Periods have the realm's ID in their
	// content. Pointers have it in their name, or record the latest epoch of one of Periods. Those can only be found
	// through Periods, so remove Pointers first.
	Pointers, Periods Remove
}

// ReadRoot inspects RootPool for the realm with the given ID, which may be empty.
func ReadRoot(ctx context.Context, commander ceph.Commander, realmID string) (root Root, err error) {
	objects, err := Location(RootPool).List(ctx, commander, math.MaxInt)
	if err != nil {
		return root, err
	}

	for _, object := range objects {
		kind, rest, _ := strings.Cut(object.Name, ".")
		// The first two cases are objects that show the pool to be in use. The others are periods and defaults, which are
		// leftovers if they belong to the realm.
		switch {
		case kind == "zone_info" && realmID != "":
			data, err := ceph.ObjectsOf(commander).ReadObject(ctx, object, maxRootObject)
			if err != nil {
				return root, err
			}
			root.InUse = true
			if bytes.Contains(data, []byte(realmID)) {
				root.Zones++
			}
		case kind != "periods" && kind != "period_config" && kind != "default":
			root.InUse = true
		case realmID == "":
			continue // an empty ID would match the objects of every realm
		case strings.Contains(rest, realmID):
			root.Pointers = append(root.Pointers, object)
		case kind == "periods" || object.Name == "default.realm":
			data, err := ceph.ObjectsOf(commander).ReadObject(ctx, object, maxRootObject)
			if ceph.IgnoreNotFound(err) != nil {
				return root, err
			}
			if !bytes.Contains(data, []byte(realmID)) {
				continue
			}

			root.Periods = append(root.Periods, object)
			period, _, _ := strings.Cut(rest, ".")
			latest := ceph.Object{Pool: RootPool, Name: "periods." + period + ".latest_epoch"}
			if slices.Contains(objects, latest) {
				root.Pointers = append(root.Pointers, latest)
			}
		}
	}
	return root, nil
}

// DefaultRealm reports whether the cluster has a default realm, and whether it has the given ID.
func DefaultRealm(ctx context.Context, c ceph.Commander, id string) (exists, matches bool, err error) {
	data, err := ceph.ObjectsOf(c).ReadObject(ctx, Location(RootPool).Object("default.realm"), maxRootObject)
	if ceph.NotFound(err) {
		return false, false, nil
	}
	return true, bytes.Contains(data, []byte(id)), err
}

// UsedByOtherZones returns those of pools that a zone other than the given one refers to.
func UsedByOtherZones(ctx context.Context, c ceph.Commander, zoneID string, pools []string) (used []string, err error) {
	zones, err := Location(RootPool).list(ctx, c, math.MaxInt, func(name string) bool {
		return !strings.HasPrefix(name, "zone_info.") || name == "zone_info."+zoneID
	})

	for _, zone := range zones {
		data, err := ceph.ObjectsOf(c).ReadObject(ctx, zone, maxRootObject)
		if err != nil {
			return nil, err
		}
		for _, name := range pools {
			if mentions(data, name) {
				used = append(used, name)
			}
		}
	}
	return used, err
}

// mentions reports whether a zone in Ceph's binary encoding contains the whole name, and not just a longer name that
// includes it. A string is encoded as its length followed by its bytes. Looking for delimiters around the name is not
// enough, because the first byte of the next string's length can be a letter or digit.
func mentions(data []byte, name string) bool {
	withLength := append(binary.LittleEndian.AppendUint32(nil, uint32(len(name))), name...)
	return bytes.Contains(data, withLength) || regexp.MustCompile(`[^\w.-]`+regexp.QuoteMeta(name)+`[^\w.-]`).Match(data)
}

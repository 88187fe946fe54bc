package images_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// endless is a pool whose listing does not end in time.
type endless struct{ ceph.Objects }

func (endless) ListObjects(_ context.Context, _ string, _ int, skip func(string) bool) ([]ceph.Object, error) {
	for skip("rbd_data.other.0") { // until the reader gives up
	}
	return []ceph.Object{{}}, nil
}

// Each image has 20 MiB, and one data object of 4 MiB. A valid object map, which claims four objects, takes precedence.
// Without one the objects are counted, if the listing ends in time.
func TestUsage(t *testing.T) {
	c, ctx := cluster(t), t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(pool.Create(pool.Spec{Name: "usage", Type: "replicated", PGNum: 1}).Do(ctx, c))
	object := func(name string) ceph.Object { return ceph.Object{Pool: "usage", Name: name} }
	number := func(n uint64) []byte { return binary.LittleEndian.AppendUint64(nil, n) }

	// Five objects: missing, existing, pending, clean, existing. The rest of the last byte and the footer do not count.
	objectMap := slices.Concat(make([]byte, 10), number(5), []byte{0b00011011, 0b01111111, 0xff, 0xff})
	const layering, withObjectMap = 1, 8 // features
	const objectMapInvalid = 1           // a flag
	for name, image := range map[string]struct {
		features, flags uint64
		content         []byte
	}{
		"damaged":  {features: withObjectMap, content: objectMap[:19]},
		"invalid":  {features: withObjectMap, flags: objectMapInvalid, content: objectMap},
		"mapped":   {features: withObjectMap, content: objectMap},
		"unmapped": {features: layering},
	} {
		id := c.PutImage(cephtest.Image{Pool: "usage", Name: name, Size: 20 << 20})
		must(c.SetOmap(ctx, object("rbd_header."+id), map[string][]byte{"features": number(image.features), "flags": number(image.flags)}))
		must(c.WriteObject(ctx, object("rbd_object_map."+id), image.content))
		must(c.WriteObject(ctx, object("rbd_data."+id+".0000000000000003"), nil))
	}

	// want has "NAME USED/SIZE" in MiB for each image, with "?" for an unknown use.
	for want, objects := range map[string]ceph.Objects{
		"damaged ?/20 invalid 4/20 mapped 16/20 unmapped 4/20 ": c,
		"damaged ?/20 invalid ?/20 mapped 16/20 unmapped ?/20 ": endless{c},
	} {
		all, err := images.New(objects).InPool(ctx, "usage")
		must(errors.Join(err, images.New(objects).Measure(ctx, all, nil)))
		got := ""
		for _, u := range all {
			used := "?"
			if u.Used != nil {
				used = fmt.Sprint(*u.Used >> 20)
			}
			got += fmt.Sprintf("%s %s/%d ", u.Name, used, u.Size>>20)
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestUsageLimitsTheObjectSize(t *testing.T) {
	c, ctx := cluster(t), t.Context()
	if err := pool.Create(pool.Spec{Name: "order", Type: "replicated", PGNum: 1}).Do(ctx, c); err != nil {
		t.Fatal(err)
	}

	// An order of 64 would overflow to objects of no size, and hide the image's data.
	id := c.PutImage(cephtest.Image{Pool: "order", Name: "forged", Size: 1 << 30})
	header := map[string][]byte{"features": {1}, "order": {64}}
	if err := c.SetOmap(ctx, ceph.Object{Pool: "order", Name: "rbd_header." + id}, header); err != nil {
		t.Fatal(err)
	}
	if err := c.WriteObject(ctx, ceph.Object{Pool: "order", Name: "rbd_data." + id + ".0000000000000003"}, nil); err != nil {
		t.Fatal(err)
	}

	all, err := images.New(c).InPool(ctx, "order")
	err = errors.Join(err, images.New(c).Measure(ctx, all, nil))
	if err != nil || len(all) != 1 || all[0].Used == nil {
		t.Fatalf("Usage = %+v, %v, want one image with a known use", all, err)
	}
	if got, want := *all[0].Used, uint64(32<<20); got != want {
		t.Errorf("Used = %d, want %d, the size of the largest object that RBD allows", got, want)
	}
}

// Any client can write an image's header, and must not make the operator allocate by it.
func TestSampleOfAForgedSizeIsLimited(t *testing.T) {
	c, ctx := cluster(t), t.Context()
	id := c.PutImage(cephtest.Image{Pool: "rbd", Name: "forged", Size: math.MaxUint64})
	usage := images.Usage{Pool: "rbd", ID: id}
	err := c.SetOmap(ctx, ceph.Object{Pool: "rbd", Name: "rbd_header." + id}, map[string][]byte{"order": {0}})
	if err := errors.Join(err, images.New(c).Estimate(ctx, &usage, nil)); err != nil || usage.Used == nil || *usage.Used != 0 {
		t.Errorf("Estimate = %+v, %v; want a use of 0", usage, err)
	}
}

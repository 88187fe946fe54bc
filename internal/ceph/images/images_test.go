package images_test

import (
	"encoding/hex"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// cluster returns a fake cluster with the pools "rbd" and "empty".
func cluster(t *testing.T) *cephtest.Cluster {
	t.Helper()
	c := cephtest.Healthy(t, 3, 1)
	for _, p := range []string{"rbd", "empty"} {
		if _, err := c.Mon(t.Context(), ceph.Cmd("osd pool create", "pool", p, "pool_type", "replicated")); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

func TestReader(t *testing.T) {
	c, ctx := cluster(t), t.Context()
	mirroredID := c.PutImage(cephtest.Image{Pool: "rbd", Name: "a", Mirrored: true})
	plainID := c.PutImage(cephtest.Image{Pool: "rbd", Name: "b"})
	tenantID := c.PutImage(cephtest.Image{Pool: "rbd", Namespace: "tenant", Name: "a"})
	pool := c.PoolID("rbd")
	c.PutGroup("rbd", "", "g", map[int][]string{pool: {mirroredID, plainID}})
	reader, at := images.New(c), images.Location{Pool: "rbd"}

	if id, err := reader.ID(ctx, at, "a"); err != nil || id != mirroredID {
		t.Errorf("ID = %q, %v, want %q", id, err, mirroredID)
	}
	if id, err := reader.ID(ctx, images.Location{Pool: "rbd", Namespace: "tenant"}, "a"); err != nil || id != tenantID {
		t.Errorf("ID in a namespace = %q, %v, want %q", id, err, tenantID)
	}
	names, err := reader.Names(ctx, at)
	if d := cmp.Diff(map[string]string{mirroredID: "a", plainID: "b"}, names); d != "" || err != nil {
		t.Errorf("Names: %v\n%s", err, d)
	}
	state, err := reader.Mirrored(ctx, at)
	if d := cmp.Diff(map[string]bool{mirroredID: true}, state); d != "" || err != nil {
		t.Errorf("Mirrored: %v\n%s", err, d)
	}
	groups, err := reader.Groups(ctx, at)
	if err != nil || len(groups) != 1 {
		t.Fatalf("Groups = %v, %v, want one", groups, err)
	}
	for _, name := range groups {
		if name != "g" {
			t.Errorf("the group is %q, want g", name)
		}
	}
}

// A pool without images reads like a missing pool.
func TestAbsent(t *testing.T) {
	c, ctx := cluster(t), t.Context()
	reader := images.New(c)
	for _, at := range []images.Location{{Pool: "empty"}, {Pool: "nowhere"}} {
		if _, err := reader.ID(ctx, at, "a"); !ceph.NotFound(err) {
			t.Errorf("%v: ID: %v, want ENOENT", at, err)
		}
		if _, err := reader.Names(ctx, at); !ceph.NotFound(err) {
			t.Errorf("%v: Names: %v, want ENOENT", at, err)
		}
		if _, err := reader.Groups(ctx, at); !ceph.NotFound(err) {
			t.Errorf("%v: Groups: %v, want ENOENT", at, err)
		}
		if state, err := reader.Mirrored(ctx, at); err != nil || len(state) != 0 {
			t.Errorf("%v: Mirrored = %v, %v, want no images and no error", at, state, err)
		}
	}
}

// An unreachable cluster must not be reported as "not mirrored".
func TestUnreachable(t *testing.T) {
	c := cluster(t)
	c.PutImage(cephtest.Image{Pool: "rbd", Name: "a", Mirrored: true})
	for _, m := range []string{"a", "b", "c"} {
		c.StopMon(m)
	}
	r, at := images.New(c), images.Location{Pool: "rbd"}
	if _, err := r.Mirrored(t.Context(), at); !ceph.Unreachable(err) {
		t.Errorf("Mirrored: %v, want no answer", err)
	}
	if _, err := r.ID(t.Context(), at, "a"); !ceph.Unreachable(err) || ceph.NotFound(err) {
		t.Errorf("ID: %v, want no answer", err)
	}
}

// Malformed metadata is an error, not a missing image.
func TestBroken(t *testing.T) {
	ctx := t.Context()
	for name, hexed := range map[string]string{
		"nothing": "", "half a length": "0500", "a length beyond the end": "ff00000041",
	} {
		c := cluster(t)
		raw, err := hex.DecodeString(hexed)
		if err != nil {
			t.Fatal(err)
		}
		if err := c.WriteObject(ctx, ceph.Object{Pool: "rbd", Name: "rbd_id.a"}, raw); err != nil {
			t.Fatal(err)
		}
		for object, key := range map[string]string{"rbd_directory": "id_1", "rbd_mirroring": "image_1"} {
			if err := c.SetOmap(ctx, ceph.Object{Pool: "rbd", Name: object}, map[string][]byte{key: raw}); err != nil {
				t.Fatal(err)
			}
		}
		r, at := images.New(c), images.Location{Pool: "rbd"}
		for what, read := range map[string]func() error{
			"ID":       func() error { _, err := r.ID(ctx, at, "a"); return err },
			"Names":    func() error { _, err := r.Names(ctx, at); return err },
			"Mirrored": func() error { _, err := r.Mirrored(ctx, at); return err },
		} {
			if err := read(); err == nil || ceph.Errno(err) != syscall.Errno(0) {
				t.Errorf("%s: %s: %v, want an error that is no errno", name, what, err)
			}
		}
	}
}

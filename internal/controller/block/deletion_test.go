package block

import (
	"context"
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// writeObject stores a RADOS object in the pool p.
func writeObject(namespace, name string) kittest.Act {
	return inCeph("write "+name, func(ctx context.Context, c *cephtest.Cluster) error {
		return c.SetOmap(ctx, ceph.Object{Pool: "p", Namespace: namespace, Name: name}, map[string][]byte{"k": nil})
	})
}

// Each case stores one kind of data, and is named after the text by which the messages describe that data.
func TestStoredDataBlocksDeletionUnlessForced(t *testing.T) {
	for want, store := range map[string]kittest.Act{
		"2 images (p/a, p/b)":          runRBD("create --pool=p --image=a", "create --pool=p --image=b"),
		"1 image (p/a (in the trash))": runRBD("create --pool=p --image=a", "trash move --pool=p --image=a"),
		"1 image (p/manual/a)":         runRBD("namespace create --pool=p --namespace=manual", "create --pool=p --namespace=manual --image=a"),
		"1 group (p/g)":                runRBD("group create --pool=p --group=g"),
		"such as rgw/bucket-index":     writeObject("rgw", "bucket-index"),
	} {
		t.Run(want, func(t *testing.T) {
			p := blockPool("p", size3)
			play(t,
				childtest.Create(p),
				store,
				childtest.Delete(p),
				blocked(p, "PoolNotEmpty", want, names.ForceDeletionAnnotation),
				childtest.Expect(p, "PoolDeletionIsBlocked", "PoolNotEmpty", want),
				poolHas("p", "size=3"),

				force(p),
				childtest.Gone(p),
				pristine(),
				event(want),
			)
		})
	}
}

// The pool p has the image a, and setup adds a blocker. A forced deletion must keep the pool, with wantImages images.
func TestForceDoesNotOverride(t *testing.T) {
	for _, c := range []struct {
		wantReason, wantText string
		setup                kittest.Act
		wantImages           int
	}{
		{
			wantReason: kit.ReasonHasDependents,
			wantText:   "PersistentVolume pv-rook-ceph",
			setup:      childtest.Create(volume("rook-ceph", "dataPool", "p")),
			wantImages: 1,
		},
		{
			wantReason: ReasonInUse,
			wantText:   "q/clone",
			setup:      runRBD("snap create --pool=p --image=a --snap=s", "clone --pool=p --image=a --snap=s --dest-pool=q --dest=clone"),
			wantImages: 1,
		},
		{
			wantReason: ReasonInUse,
			wantText:   "q/unwritten",
			setup:      runRBD("remove --pool=p --image=a", "create --pool=q --image=unwritten --data-pool=p"),
		},
		{wantReason: ReasonProtected, wantText: "nodelete", setup: setSpec(blockPool("p", ""), size3+", parameters: {nodelete: 'true'}"), wantImages: 1},
		{
			wantReason: ReasonProtected,
			wantText:   "mon_allow_pool_delete",
			setup:      command("config set", "who", "mon", "name", "mon_allow_pool_delete", "value", "false"),
			wantImages: 1,
		},
		{
			wantReason: ReasonInUse,
			wantText:   "1 mirrored image",
			setup: inCeph("mirror", func(_ context.Context, c *cephtest.Cluster) error {
				c.PutImage(cephtest.Image{Pool: "p", Name: "m", Mirrored: true})
				return nil
			}),
			wantImages: 2,
		},
		{
			wantReason: ReasonInUse,
			wantText:   "p/a is open on client-1",
			setup: inCeph("open", func(_ context.Context, c *cephtest.Cluster) error {
				c.Watch(cephtest.Image{Pool: "p", Name: "a"}, "client-1")
				return nil
			}),
			wantImages: 1,
		},
	} {
		t.Run(c.wantText, func(t *testing.T) {
			f := newFixture(t)
			p := blockPool("p", size3)
			f.Play(t,
				childtest.Create(p),
				childtest.Create(blockPool("q", size3)),
				runRBD("create --pool=p --image=a"),
				c.setup,
			)

			reconcilePool(t, f, scenario{
				before: acts{
					force(p),
					childtest.Delete(p),
				},
				after: acts{
					blocked(p, c.wantReason, c.wantText),
					poolHas("p", "size=3"),
					imagesIn("p", "", c.wantImages),
				},
			})
		})
	}
}

// Deleting a PersistentVolume, like disabling the mirroring of its image, would also delete the peer's copy.
func TestMirroredImageIsKeptByFailingOver(t *testing.T) {
	for name, c := range map[string]struct {
		usage usage
		hint  string
	}{
		"primary here":        {usage: usage{Primaries: []string{"p/a"}}, hint: "to keep the data, first fail over to the peer"},
		"primary at the peer": {usage: usage{Copies: []string{"p/a"}}, hint: "if the peer is lost, keep the data"},
	} {
		c.usage.Consumers = consumers.List{{Kind: "PersistentVolume", Name: "pv"}}
		const forced = false
		wait := c.usage.teardownBlocker("pool p", "1 image", forced, "PoolNotEmpty")
		if !strings.HasPrefix(wait.Hint(), c.hint) || len(wait.Others) > 0 {
			t.Errorf("%s: the remedy is %q and also %q, want only one that begins with %q", name, wait.Hint(), wait.Others, c.hint)
		}
	}
}

// Neither the bookkeeping objects of RBD and the CSI driver nor a volume of another cluster count as a use of the pool.
func TestLeftoversDoNotBlockDeletion(t *testing.T) {
	p := blockPool("p", size3)
	play(t,
		childtest.Create(p),
		runRBD("create --pool=p --image=a", "remove --pool=p --image=a"),
		writeObject("", "csi.volumes.default"),
		childtest.Create(volume("another-cluster", "pool", "p")),
		childtest.Delete(p),
		childtest.Gone(p),
		pristine(),
	)
}

// A failed query must not be taken for an empty pool. Prefix names either a Ceph command or a Kubernetes kind whose reads fail.
func TestFailedQueryIsNotEmpty(t *testing.T) {
	for _, fault := range []cephtest.Fault{
		{Prefix: "rados list", Errno: syscall.EIO},
		{Prefix: "rados list", Errno: syscall.ENOENT},
		{Prefix: "rados omap", Errno: syscall.EPERM},
		{Prefix: "osd dump", Answer: []byte("{}")},
		{Prefix: "PersistentVolume"},
		{Prefix: "ClientProfile"},
	} {
		t.Run(fault.Prefix, func(t *testing.T) {
			f := newFixture(t)
			p := blockPool("p", size3)
			f.Play(t, childtest.Create(p))

			f.Ceph.Inject(fault)
			f.Store.Fail(func(_, kind string, _ kit.Key) error {
				if strings.HasPrefix(kind, fault.Prefix) {
					return errors.New("injected")
				}
				return nil
			})

			reconcilePool(t, f, scenario{
				before: acts{
					force(p),
					childtest.Delete(p),
				},
				after: acts{blocked(p, kit.ReasonFailed)},
			})
			if !slices.Contains(f.Ceph.Pools(), "p") {
				t.Error("the pool was deleted, want it kept while a query fails")
			}
		})
	}
}

// An image that is created between Observe and the deletion keeps the pool. The live check begins by reading the
// CephBlockPool again, so the test creates the image at the first such read after Observe has listed the PersistentVolumes.
func TestDeletionIsConfirmedLive(t *testing.T) {
	f := newFixture(t)
	p := blockPool("p", size3)
	f.Play(t, childtest.Create(p))

	observed, created := false, false
	f.Store.Fail(func(verb, kind string, _ kit.Key) error {
		if strings.HasPrefix(kind, "PersistentVolume") {
			observed = true
		}
		if observed && !created && verb == "get" && kind == "CephBlockPool" {
			created = true
			f.Ceph.PutImage(cephtest.Image{Pool: "p", Name: "late"})
		}
		return nil
	})

	reconcilePool(t, f, scenario{
		before: acts{childtest.Delete(p)},
		after: acts{
			blocked(p, "PoolNotEmpty", "p/late"),
			imagesIn("p", "", 1),
		},
	})
}

func TestPoolOfAnotherApplicationIsLeftAlone(t *testing.T) {
	p := blockPool("p", "replicated: {size: 2}")
	play(t,
		command("osd pool create", "pool", "p"),
		command("osd pool application enable", "pool", "p", "app", "rgw"),
		childtest.Create(p),
		childtest.Expect(p, "Ready", child.ReasonConflict, "metadata.name", "rgw"),

		force(p),
		childtest.Delete(p),
		childtest.Gone(p),
		poolHas("p", "size=3"), // Ceph's default: the pool still exists, and never got the spec's size of 2
	)
}

// A forced deletion removes a chain of clones, a protected snapshot, a trashed image and a group, wherever the operator crashes.
func TestForcedDeletion(t *testing.T) {
	p := blockPool("p", size3)
	fill := runRBD(
		"create --pool=p --image=a",
		"snap create --pool=p --image=a --snap=s",
		"snap protect --pool=p --image=a --snap=s",
		"clone --pool=p --image=a --snap=s --dest-pool=p --dest=b",
		"snap create --pool=p --image=b --snap=s",
		"clone --pool=p --image=b --snap=s --dest-pool=p --dest=c",
		"trash move --pool=p --image=b",
		"group create --pool=p --group=g",
	)
	fill.Setup = true // filling the pool only prepares the test, so no crashes are injected into it

	withCrashes(t,
		childtest.Create(p),
		fill,
		force(p),
		imagesIn("p", "", 3),
		childtest.Delete(p),
		childtest.Gone(p),
		pristine(),
	)
}

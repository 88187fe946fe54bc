package replace

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// Annotations, labels and replicas are edited at random between any two steps or effects,
// including removal of the saved state and the request. Tampering starts either at ready-for-swap
// or with the request.
func TestTampering(t *testing.T) {
	testlevel.Slow(t)
	for _, c := range []struct {
		name    string
		cluster options
		// usual is the default number of seeds for each of the two starting points.
		usual [2]int
		// set is nil for osd.3 alone.
		set func(bs fixtures) tamperSet
	}{
		{name: "raw", cluster: two, usual: [2]int{6, 4}},
		{name: "encrypted", cluster: encrypted, usual: [2]int{1, 1}},
		{name: "on one disk", cluster: shared, usual: [2]int{1, 1}, set: onOneDisk},
		{name: "on one disk, encrypted", cluster: sealedShared, usual: [2]int{0, 1}, set: onOneDisk},
		{name: "on one metadata device", cluster: fast, usual: [2]int{1, 1}, set: onOneDevice},
		{name: "on one metadata device, encrypted", cluster: sealed, usual: [2]int{1, 0}, set: onOneDevice},
	} {

		one := func(bs fixtures) tamperSet {
			return tamperSet{
				note: bs.expect("note", func(ctx context.Context, b *fixture) error {
					b.track(ctx, 3)
					return nil
				}),
				ask:   bs.replace(3),
				ready: bs.is(3, cephv1.OSDReplacementReadyForSwap, ""),
				swap:  bs.swap(3),
				done:  bs.done(3),
			}
		}
		if c.set == nil {
			c.set = one
		}

		for _, seed := range kittest.Seeds(t, c.usual[0]) {
			t.Run(fmt.Sprintf("%s/%d", c.name, seed), func(t *testing.T) {
				t.Parallel()
				bs := fixtures{}
				in, out := bs.tamper(seed)
				s := c.set(bs)
				bs.play(t, c.cluster,
					bs.guard(true),
					s.note,
					s.ask,
					s.ready,
					in,
					s.swap,
					out,
					s.done,
				)
			})
		}

		for _, seed := range kittest.Seeds(t, c.usual[1]) {
			t.Run(fmt.Sprintf("%s/%d from the request on", c.name, seed), func(t *testing.T) {
				t.Parallel()
				bs := fixtures{}
				in, out := bs.tamper(seed)
				in.ReadOnly = true
				s := c.set(bs)
				bs.play(t, c.cluster,
					bs.guard(true),
					s.note,
					in,
					s.ask,
					out,
					s.ready,
					s.swap,
					s.done,
				)
			})
		}
	}
}

// tamperSet holds the steps of the replacement that is tampered with.
type tamperSet struct{ note, ask, ready, swap, done kittest.Act }

func onOneDisk(bs fixtures) tamperSet {
	return tamperSet{
		note:  bs.trackSet(isBlock),
		ask:   bs.askAll(),
		ready: bs.allAre(cephv1.OSDReplacementReadyForSwap, "pull the disk"),
		swap:  bs.swapShared(isBlock),
		done:  bs.allDone(),
	}
}

func onOneDevice(bs fixtures) tamperSet {
	return tamperSet{
		note:  bs.trackSet(isDB),
		ask:   bs.askMetadata(spec.MetadataConfirmation),
		ready: bs.allAre(cephv1.OSDReplacementReadyForSwap, "pull the disk"),
		swap:  bs.swapShared(isDB),
		done:  bs.allDone(),
	}
}

// tamper returns steps that start and stop tampering with all tracked OSDs. Removed annotations
// are restored on the next visit or at the end.
func (bs fixtures) tamper(seed int) (in, out kittest.Act) {
	left, n := 25, seed
	took := map[int]map[string]string{}
	in = bs.act("start tampering", func(_ context.Context, b *fixture) error {
		ids := b.set()
		b.tamper = func(ctx context.Context) {
			n = (n*1103515245 + 12345) & 0x7fffffff
			if left == 0 || n%3 != 0 {
				return
			}
			left--
			id := ids[(n/63)%len(ids)]
			if b.made(ctx, id) {
				delete(took, id) // to ask for it now is to ask for another replacement
			}
			_ = b.change(ctx, id, func(d *appsv1.Deployment) {
				if gave := restoreAnnotations(d, took[id]); gave {
					delete(took, id)
					return
				}
				took[id] = tamperOnce(d, (n/7)%9)
			})
		}
		return nil
	})

	out = bs.act("it goes", func(ctx context.Context, b *fixture) error {
		b.tamper = nil
		for _, id := range b.set() {
			if b.made(ctx, id) {
				delete(took, id)
			}
			err := b.change(ctx, id, func(d *appsv1.Deployment) {
				restoreAnnotations(d, took[id])
				if b.made(ctx, id) && !spec.Replacing(d.Annotations) && *d.Spec.Replicas == 0 {
					b.t.Logf("osd.%d was scaled down after its Deployment was rebuilt", id)
					d.Spec.Replicas = new(int32(1)) // the operator leaves that to the user
				}
				if d.Annotations[names.ReplacedAnnotation] == "" && d.Annotations[names.ReplacementStateAnnotation] == "" {
					one := int32(1)
					d.Spec.Replicas = &one // what it left behind outside of the replacement is the user's
					if !spec.Replacing(d.Annotations) {
						delete(d.Labels, "ceph.rook.io/do-not-reconcile") // and so is the last of the marks, alone
					}
				}
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	return in, out
}

// made reports whether the new OSD exists.
func (b *fixture) made(ctx context.Context, id int) bool {
	m, err := cephosd.New(b.ceph).Dump(ctx)
	if err != nil {
		b.t.Fatal(err)
	}
	o, exists := m.Find(id)
	return exists && !o.Destroyed() && o.UUID != b.uuid[id]
}

// restoreAnnotations restores removed annotations that are still missing, unless the replacement
// has finished.
func restoreAnnotations(d *appsv1.Deployment, took map[string]string) (gave bool) {
	for k, v := range took {
		if d.Annotations[k] == "" && d.Annotations[names.ReplacedAnnotation] == "" {
			d.Annotations[k], gave = v, true
		}
	}
	return gave
}

// tamperOnce makes one edit and returns the annotations to restore later.
func tamperOnce(d *appsv1.Deployment, kind int) map[string]string {
	switch kind {
	case 0:
		delete(d.Labels, "ceph.rook.io/do-not-reconcile")
	case 1:
		delete(d.Annotations, names.ReplaceInProgressAnnotation)
	case 2:
		delete(d.Annotations, names.ReadyForSwapAnnotation)
	case 3:
		one := int32(1)
		d.Spec.Replicas = &one
	case 4:
		zero := int32(0)
		d.Spec.Replicas = &zero
	case 5:
		if _, ok := d.Annotations[names.ReplaceInProgressAnnotation]; ok {
			d.Annotations[names.ReadyForSwapAnnotation] = "true"
		}
	case 6:
		d.Annotations["example.com/mine"] = "kept"
	case 7:
		return take(d, names.ReplaceAnnotation, names.ReplaceMetadataDeviceAnnotation)
	case 8:
		return take(d, names.ReplacementStateAnnotation)
	}
	return nil
}

func take(d *appsv1.Deployment, keys ...string) map[string]string {
	took := map[string]string{}
	for _, k := range keys {
		if v := d.Annotations[k]; v != "" {
			took[k] = v
		}
	}
	maps.DeleteFunc(d.Annotations, func(k, _ string) bool { return took[k] != "" })
	return took
}

// swapAnd swaps the disk of osd.3 and calls f before the next reconcile.
func swapAnd(bs fixtures, f func(ctx context.Context, b *fixture) error) kittest.Act {
	swap := bs.swap(3)
	return bs.act("swap the disk of 3, and take", func(ctx context.Context, b *fixture) error {
		if err := swap.Do(ctx, &kittest.World{Data: b}); err != nil {
			return err
		}
		return f(ctx, b)
	})
}

// Without its saved state a replacement is blocked, and each remedy in the message works. The node is
// not provisioned meanwhile, so a new disk stays blank.
func TestSavedStateRemoved(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	var took map[string]string
	remove := func(keys ...string) func(context.Context, *fixture) error {
		return func(ctx context.Context, b *fixture) error {
			return b.change(ctx, 3, func(d *appsv1.Deployment) { took = take(d, keys...) })
		}
	}

	restore := bs.act("restore it", func(ctx context.Context, b *fixture) error {
		if b.made(ctx, 3) {
			return fmt.Errorf("osd.3 was made again without its saved state: %s", b.phase(ctx, 3))
		}
		return b.change(ctx, 3, func(d *appsv1.Deployment) { restoreAnnotations(d, took) })
	})
	hold := bs.act("hold the recovery", func(ctx context.Context, b *fixture) error { return cephosd.SetFlag("norecover").Do(ctx, b.ceph) })
	reset := bs.act("reset the OSD by hand", func(ctx context.Context, b *fixture) error {
		return errors.Join(cephosd.In(3).Do(ctx, b.ceph), b.change(ctx, 3, func(d *appsv1.Deployment) {
			take(d, names.ReplaceAnnotation, names.ReplaceInProgressAnnotation)
			delete(d.Labels, "ceph.rook.io/do-not-reconcile")
		}))
	})
	purge := bs.act("purge the OSD by hand", func(ctx context.Context, b *fixture) error {
		d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: b.ns, Name: spec.Name(3)}}
		return errors.Join(cephosd.PurgeUnchecked(3).Do(ctx, b.ceph), b.c.Delete(ctx, d))
	})
	swapAndRemove := swapAnd(bs, remove(names.ReplacementStateAnnotation))

	for name, acts := range map[string][]kittest.Act{
		"restored": {
			bs.replace(3),
			swapAndRemove,
			bs.is(3, "", "has lost the annotation"),
			restore,
			bs.done(3),
		},
		"restored with all annotations": {
			bs.replace(3),
			swapAnd(bs, remove(names.ReplacementStateAnnotation, names.ReadyForSwapAnnotation, names.ReplaceInProgressAnnotation)),
			restore,
			bs.done(3),
		},
		"reset while it drains": {
			hold,
			bs.replace(3),
			bs.act("remove it", remove(names.ReplacementStateAnnotation)),
			bs.is(3, "", "ceph osd in 3"),
			reset,
			bs.asBefore(3),
		},
		"purged": {
			bs.replace(3),
			swapAndRemove,
			bs.is(3, "", "ceph osd purge 3"),
			purge,
			bs.done(3),
		},
	} {
		t.Run(name, func(t *testing.T) { bs.play(t, small, append([]kittest.Act{bs.guard(true, 3)}, acts...)...) })
	}
}

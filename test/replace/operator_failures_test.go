package replace

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// Each API request fails once in each mode. The final state is unchanged, and the rules of invariantChecker
// hold throughout.
func TestErrorsOfTheAPIServer(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	want := bs.replaced(t, small, func(*fixture) {})

	for name, fault := range map[string]func(kind string) error{
		"conflict": func(kind string) error {
			return apierrors.NewConflict(schema.GroupResource{Resource: kind}, "x", fmt.Errorf("later"))
		},
		"timeout": func(kind string) error { return apierrors.NewTimeoutError("the request timed out", 1) },
		"500":     func(string) error { return apierrors.NewInternalError(fmt.Errorf("etcd")) },
		"forbidden": func(kind string) error {
			return apierrors.NewForbidden(schema.GroupResource{Resource: kind}, "x", fmt.Errorf("no"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			const step = 41
			spread(t, step, 1, func(t *testing.T, r int) {
				n, failed := 0, 0
				same(t, want, bs.replaced(t, small, func(b *fixture) {
					b.fail = func(_, kind string, _ types.NamespacedName) error {
						n++
						if n%step != r || n > 4000 {
							return nil
						}
						failed++
						return fault(kind)
					}
				}))

				if failed == 0 {
					t.Error("no request failed, want at least one")
				}
				t.Logf("FAULTS %s: %d of %d requests", t.Name(), failed, n)
			})
		})
	}
}

// Each Ceph command fails once in each mode.
func TestErrorsOfCeph(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	for name, o := range map[string]options{"raw": small, "encrypted": encrypted} {
		t.Run(name, func(t *testing.T) {
			want := bs.replaced(t, o, func(*fixture) {})
			for _, l := range []cephFault{hangs, lost, again, garbled} {
				t.Run(l.String(), func(t *testing.T) {
					const step = 23
					spread(t, step, 1, func(t *testing.T, r int) {
						n, wrong := 0, 0
						same(t, want, bs.replaced(t, o, func(b *fixture) {
							b.lie = func(ceph.Command) cephFault {
								n++
								if n%step != r || n > 2000 {
									return noFault
								}
								wrong++
								return l
							}
						}))

						if wrong == 0 {
							t.Error("no command went wrong, want at least one")
						}
						t.Logf("FAULTS %s: %d of %d commands", t.Name(), wrong, n)
					})
				})
			}
		})
	}
}

// Intermittent API read and write errors do no harm.
func TestAPIErrors(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	n := 0
	faults := func(b *fixture) {
		b.fail = func(verb, kind string, _ types.NamespacedName) error {
			if kind != "Deployment" && kind != "Job" && kind != "Pod" && kind != "ConfigMap" {
				return nil
			}
			n++
			if n%13 != 0 || n > 13*120 {
				return nil
			}
			switch (n / 13) % 3 {
			case 0:
				return apierrors.NewInternalError(fmt.Errorf("etcd"))
			case 1:
				return apierrors.NewConflict(schema.GroupResource{Resource: kind}, "x", fmt.Errorf("later"))
			}
			return apierrors.NewTooManyRequests("slow", 1)
		}
	}

	ask := bs.replace(3)
	bs.play(t, two,
		kittest.Act{Name: "replace, with errors", Do: func(ctx context.Context, w *kittest.World) error {
			if err := ask.Do(ctx, w); err != nil {
				return err
			}
			faults(w.Data.(*fixture))
			return nil
		}},
		bs.is(3, cephv1.OSDReplacementReadyForSwap, ""),
		bs.act("swap, with errors", func(_ context.Context, b *fixture) error {
			n = 0
			node, old := b.pull(3)
			b.plug(node, old.Name, int(old.Name[2]-'b'))
			return nil
		}),
		bs.act("no errors", func(_ context.Context, b *fixture) error {
			b.fail = nil
			return nil
		}),
		bs.done(3),
	)

	if n < 100 {
		t.Errorf("%d requests were made after the swap, want at least 100", n)
	}
}

// prepareJob matches a finished prepare Job in a digest. A stale report gets it deleted, which is harmless.
var prepareJob = regexp.MustCompile(`job rook-ceph-osd-prepare-.*\n`)

// With stale caches, including at startup, no step acts on outdated state and the final state is
// unchanged. The simulation in test/crash covers single disks.
func TestReplacementWithStaleCaches(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	for name, c := range map[string]struct {
		cluster options
		acts    []kittest.Act
	}{
		"two on a disk": {
			cluster: shared,
			acts: []kittest.Act{
				bs.trackSet(isBlock),
				bs.askAll(),
				bs.swapShared(isBlock),
				bs.allDone(),
			},
		},
		"metadata device": {
			cluster: fast,
			acts: []kittest.Act{
				bs.trackSet(isDB),
				bs.askMetadata(spec.MetadataConfirmation),
				bs.swapShared(isDB),
				bs.allDone(),
			},
		},
		"abandoned": {
			cluster: small,
			acts: []kittest.Act{
				bs.replace(3),
				bs.annotate(names.ReplaceAbandonAnnotation, spec.AbandonConfirmation(3), 3),
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			_, want := bs.play(t, c.cluster, c.acts...)
			for _, seed := range kittest.Seeds(t, 1) {
				t.Run(fmt.Sprint(seed), func(t *testing.T) {
					t.Parallel()
					got, err := bs.behind(t, c.cluster, uint64(seed+1), c.acts...)
					if err != nil {
						t.Fatal(err)
					}
					if d := cmp.Diff(prepareJob.ReplaceAllString(want.Digest, ""), prepareJob.ReplaceAllString(got.Digest, "")); d != "" {
						t.Errorf("the end differs from that without lag (-without +with):\n%s\n%s",
							d, got.End.Data.(*fixture).conditions(t.Context())+got.Trace())
					}
				})
			}
		})
	}
}

// The operator crashes repeatedly, with a real API server and caches. The replacement finishes,
// and the invariants hold throughout.
func TestKilledAgainAndAgain(t *testing.T) {
	testlevel.Integration(t)
	r := newRig(t, 4, 2)
	const id = 3
	k := &killer{rng: rand.New(rand.NewPCG(7, 20)), most: 6}
	if testlevel.Full() {
		k.most = 20
	}

	before, _ := r.osd(id)
	kept := r.place(id)
	others := r.uuids(id)
	r.guard.ask(id)

	spare := r.plug(r.nodeOf(before.UUID), "sdz", 9) // becomes a new OSD at the next device scan
	r.kill()
	k.arm()
	r.hook = k
	r.start()
	r.replace(id)

	swapped := false
	begun := time.Now()
	sim.Eventually(t, 5*time.Minute, "replaced", func() error {
		if k.dead() {
			r.kill()
			k.arm()
			r.start()
		}
		r.onePodEach()
		if !swapped && r.marked(id, names.ReadyForSwapAnnotation) {
			r.swapDisk(id, before.UUID)
			swapped = true
		}
		o, _ := r.osd(id)
		if d := r.deployment(id); !swapped || !bool(o.Up) || !bool(o.In) || o.UUID == before.UUID || d == nil || view.Involved(d) {
			return r.describe()
		}
		return nil
	})

	t.Logf("KILLED %d times over one replacement in %v: %q", k.kills, time.Since(begun).Round(time.Second), k.at)
	if k.kills < k.most {
		t.Errorf("the operator was killed %d times, want %d", k.kills, k.most)
	}

	if k.dead() {
		r.kill()
		k.arm()
		r.start()
	}

	if diff := cmp.Diff(kept, r.place(id)); diff != "" {
		t.Errorf("rule same-crush-place: place, weight or class (-before +after):\n%s", diff)
	}

	now := r.uuids(id)
	maps.DeleteFunc(now, func(id int, _ string) bool { return others[id] == "" }) // the spare's
	if diff := cmp.Diff(others, now); diff != "" {
		t.Errorf("rule disks-keep-osds: other OSDs (-before +after):\n%s", diff)
	}

	r.world.Replacing(func(p *sim.Replacements) {
		for _, serial := range p.Made {
			if serial == spare.Serial {
				t.Errorf("rule blank-disks-only: osd.%d was made on the disk of another OSD", id)
			}
		}
		if len(p.Made) != 1 {
			t.Errorf("OSDs were made on %v, want exactly one disk", p.Made)
		}
	})

	r.ready(9)
}

package replace

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// cephFault is a fault injected into a Ceph command.
type cephFault int

const (
	// noFault runs the command normally.
	noFault cephFault = iota
	// hangs times out without running the command.
	hangs
	// lost runs the command and drops the reply.
	lost
	// again returns EAGAIN without JSON, like a mgr that has just started.
	again
	// garbled runs the command and truncates the reply.
	garbled
	// safe and unsafe override the result of safe-to-destroy.
	safe
	unsafe
)

// String returns the subtest name.
func (l cephFault) String() string {
	return [...]string{"honest", "hangs", "answer lost", "EAGAIN", "garbled", "safe", "unsafe"}[l]
}

// faultyCeph is the operator's Ceph client, with fault injection.
type faultyCeph struct {
	*cephtest.Cluster
	b *fixture
}

// Mon implements ceph.Commander.
func (l faultyCeph) Mon(ctx context.Context, cmd ceph.Command) (ceph.Reply, error) {
	return l.send(ctx, cmd, l.Cluster.Mon)
}

// Mgr implements ceph.Commander.
func (l faultyCeph) Mgr(ctx context.Context, cmd ceph.Command) (ceph.Reply, error) {
	return l.send(ctx, cmd, l.Cluster.Mgr)
}

func (l faultyCeph) send(ctx context.Context, cmd ceph.Command, to func(context.Context, ceph.Command) (ceph.Reply, error)) (ceph.Reply, error) {
	if l.b.lie == nil {
		return to(ctx, cmd)
	}
	late := &ceph.UnreachableError{Prefix: cmd.Prefix, Err: context.DeadlineExceeded}
	switch l.b.lie(cmd) {
	case hangs:
		return ceph.Reply{}, late
	case lost:
		_, _ = to(ctx, cmd)
		return ceph.Reply{}, late
	case again:
		return ceph.Reply{}, &ceph.Error{Prefix: cmd.Prefix, Errno: syscall.EAGAIN}
	case garbled:
		r, err := to(ctx, cmd)
		r.Out = r.Out[:len(r.Out)/2]
		return r, err
	case safe:
		return verdict(cmd, "safe_to_destroy")
	case unsafe:
		return verdict(cmd, "active")
	}
	return to(ctx, cmd)
}

// verdict builds a safe-to-destroy reply with the same result for every OSD.
func verdict(cmd ceph.Command, as string) (ceph.Reply, error) {
	lists := map[string]string{"safe_to_destroy": "", "active": "", "missing_stats": "", "stored_pgs": ""}
	var ids []string
	for _, id := range idsOf(cmd) {
		ids = append(ids, fmt.Sprint(id))
	}
	lists[as] = strings.Join(ids, ",")
	return ceph.Reply{Out: []byte(fmt.Sprintf(`{"safe_to_destroy":[%s],"active":[%s],"missing_stats":[%s],"stored_pgs":[%s]}`,
		lists["safe_to_destroy"], lists["active"], lists["missing_stats"], lists["stored_pgs"]))}, nil
}

// spread calls f with each sampled remainder modulo step. A run fails every request whose index
// has that remainder, so all remainders cover all requests.
func spread(t *testing.T, step, usual int, f func(t *testing.T, r int)) {
	t.Helper()
	every, pick := kittest.Sample(t, max(step/usual, 1), step)
	for r := 0; r < step; r += every {
		if pick == nil || pick(r) {
			t.Run(fmt.Sprintf("%02d", r), func(t *testing.T) { t.Parallel(); f(t, r) })
		}
	}
}

// replaced replaces osd.3 with the faults that begin installs and returns the final state.
func (bs fixtures) replaced(t *testing.T, o options, begin func(b *fixture)) string {
	t.Helper()
	ask := bs.replace(3)
	res, err := kittest.Play(t, bs.scenario(o, bs.act("replace", func(ctx context.Context, b *fixture) error {
		begin(b)
		return ask.Do(ctx, &kittest.World{Data: b})
	}), bs.swap(3), bs.act("all goes well again", func(_ context.Context, b *fixture) error {
		b.fail, b.lie = nil, nil
		return nil
	}), bs.done(3)), 0, kittest.Before)
	if err != nil {
		t.Fatal(err)
	}
	return res.Digest
}

// same compares a run's final state with that of a fault-free run.
func same(t *testing.T, want, got string) {
	t.Helper()
	// Disk serials share a counter with pods, whose number varies.
	serial := regexp.MustCompile(`SERIAL\d+`)
	want, got = serial.ReplaceAllString(want, "SERIAL"), serial.ReplaceAllString(got, "SERIAL")
	if d := cmp.Diff(strings.Split(want, "\n"), strings.Split(got, "\n")); d != "" {
		t.Errorf("the end differs from that without errors (-without +with):\n%s", d)
	}
}

// Each API request fails once in each mode. The final state is unchanged, and D1 to D6 hold
// throughout.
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
						if n++; n%step != r || n > 4000 {
							return nil
						}
						failed++
						return fault(kind)
					}
				}))
				if failed == 0 {
					t.Error("no request failed")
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
								if n++; n%step != r || n > 2000 {
									return noFault
								}
								wrong++
								return l
							}
						}))
						if wrong == 0 {
							t.Error("no command went wrong")
						}
						t.Logf("FAULTS %s: %d of %d commands", t.Name(), wrong, n)
					})
				})
			}
		})
	}
}

// Each safe-to-destroy call in turn wrongly succeeds while no data can move. Nothing may be
// destroyed.
func TestSafeNowAndNotSafeNext(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	for _, c := range []struct {
		name string
		lie  func(nth int) cephFault
	}{
		{"the first", func(n int) cephFault { return map[bool]cephFault{true: safe}[n == 1] }},
		{"the second", func(n int) cephFault { return map[bool]cephFault{true: safe}[n == 2] }},
		{"the fifth", func(n int) cephFault { return map[bool]cephFault{true: safe}[n == 5] }},
		{"every second", func(n int) cephFault { return map[bool]cephFault{true: safe}[n%2 == 0] }},
		{"every third", func(n int) cephFault { return map[bool]cephFault{true: safe}[n%3 == 0] }},
	} {
		t.Run(c.name, func(t *testing.T) {
			n, lies := 0, 0
			bs.play(t, two, bs.act("hold the recovery", func(ctx context.Context, b *fixture) error {
				b.lie = func(cmd ceph.Command) cephFault {
					if cmd.Prefix != "osd safe-to-destroy" {
						return noFault
					}
					n++
					l := c.lie(n)
					if l == noFault || lies == 40 { // the status shows Ceph's reply, so it only settles once the faults stop
						return noFault
					}
					lies++
					return l
				}
				return cephtest.SetFlag("norecover").Do(ctx, b.ceph)
			}), bs.replace(3), bs.is(3, cephv1.OSDReplacementDraining, ""), bs.act("still there", func(ctx context.Context, b *fixture) error {
				m, err := cephosd.New(b.ceph).Dump(ctx)
				if err != nil {
					return err
				}
				if o, _ := m.Find(3); o.UUID != b.uuid[3] || o.Destroyed() {
					return fmt.Errorf("osd.3 is destroyed: %+v", o)
				}
				b.lie = nil
				return cephtest.UnsetFlag("norecover").Do(ctx, b.ceph)
			}), bs.swap(3), bs.done(3))
			if lies == 0 {
				t.Error("no false reply was injected")
			}
		})
	}
}

// Spurious safe-to-destroy failures only cause delay.
func TestNotSafeNowAndThen(t *testing.T) {
	testlevel.Slow(t)
	bs := fixtures{}
	want := bs.replaced(t, small, func(*fixture) {})
	for _, every := range []int{2, 3} {
		n, lies := 0, 0
		same(t, want, bs.replaced(t, small, func(b *fixture) {
			b.lie = func(cmd ceph.Command) cephFault {
				if cmd.Prefix != "osd safe-to-destroy" {
					return noFault
				}
				// The faults end: every second call can be the live check before the destruction,
				// and then the operator must not proceed.
				if n++; n%every != 0 || lies == 40 {
					return noFault
				}
				lies++
				return unsafe
			}
		}))
		if lies == 0 {
			t.Error("no false reply was injected")
		}
	}
}

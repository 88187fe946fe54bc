package replace

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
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
			t.Run(fmt.Sprintf("%02d", r), func(t *testing.T) {
				t.Parallel()
				f(t, r)
			})
		}
	}
}

// replaced replaces osd.3 with the faults that begin installs and returns the final state.
func (bs fixtures) replaced(t *testing.T, o options, begin func(b *fixture)) string {
	t.Helper()
	ask := bs.replace(3)
	res, err := kittest.Play(t, bs.scenario(o,
		bs.act("replace", func(ctx context.Context, b *fixture) error {
			begin(b)
			return ask.Do(ctx, &kittest.World{Data: b})
		}),
		bs.swap(3),
		bs.act("all goes well again", func(_ context.Context, b *fixture) error {
			b.fail, b.lie = nil, nil
			return nil
		}),
		bs.done(3),
	), 0, kittest.Before)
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
	want = serial.ReplaceAllString(want, "SERIAL")
	got = serial.ReplaceAllString(got, "SERIAL")

	if d := cmp.Diff(strings.Split(want, "\n"), strings.Split(got, "\n")); d != "" {
		t.Errorf("the end differs from that without errors (-without +with):\n%s", d)
	}
}

// behind runs acts with caches that lag by up to 40 writes, independently per kind and seed.
func (bs fixtures) behind(t *testing.T, o options, seed uint64, acts ...kittest.Act) (kittest.Result, error) {
	t.Helper()
	lagging := func(t testing.TB) *kittest.World {
		begun, now := kittest.Begin(t, bs.scenario(o))

		withLag := o
		withLag.lag = 40
		withLag.seed = seed

		w := begun.Data.(*fixture).live(withLag)
		w.Start = now
		return w
	}
	return kittest.Play(t, kittest.Scenario{World: lagging, Acts: acts, Settle: settle, Rounds: 3000}, 0, kittest.Before)
}

// conditions describes the CephCluster's status, for the message of a failure.
func (b *fixture) conditions(ctx context.Context) string {
	var cl cephv1.CephCluster
	if err := b.c.Get(ctx, client.ObjectKey{Namespace: b.ns, Name: "rook-ceph"}, &cl); err != nil {
		return err.Error()
	}

	out := fmt.Sprintf("phase %s: %s\n", cl.Status.Phase, cl.Status.Message)
	for _, c := range cl.Status.Conditions {
		out += fmt.Sprintf("%s=%s %s: %s\n", c.Type, c.Status, c.Reason, c.Message)
	}
	for name, c := range cl.Status.Components {
		out += fmt.Sprintf("%s=%s %s: %s\n", name, c.State, c.Reason, c.Text())
	}
	return out
}

// killer crashes the operator after a random number of effects: before the effect, after it, or
// with the reply lost. All later effects are blocked.
type killer struct {
	mu    sync.Mutex
	rng   *rand.Rand
	most  int
	left  int
	mode  int
	dying bool
	kills int
	// at are the effects at which it died.
	at []string
}

var errDied = errors.New("the operator has died")

// arm resets the killer for a new process and reports whether the previous one crashed.
func (k *killer) arm() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	died := k.dying
	k.dying = false
	k.left = 1 + k.rng.IntN(3)
	k.mode = k.rng.IntN(3)
	return died
}

func (k *killer) dead() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.dying
}

// Before implements kit.Hook.
func (k *killer) Before(_ context.Context, e kit.Effect) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.dying {
		return errDied
	}

	if k.kills >= k.most {
		return nil
	}
	k.left--
	if k.left == 0 && k.mode == 0 {
		k.die(e)
		return errDied
	}
	return nil
}

// After implements kit.Hook.
func (k *killer) After(_ context.Context, e kit.Effect, err error) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	switch {
	case k.dying:
		return errDied
	case k.left > 0 || k.kills >= k.most:
		return nil
	}
	k.die(e)
	if k.mode == 2 && err == nil {
		return &kit.ReplyLostError{Effect: e}
	}
	return errDied
}

func (k *killer) die(e kit.Effect) {
	k.dying = true
	k.kills++
	k.at = append(k.at, []string{"before ", "after ", "without the reply of "}[k.mode]+e.Controller+": "+e.What)
}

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
	// timesOut times out without running the command.
	timesOut
	// replyLost runs the command and drops the reply.
	replyLost
	// returnsEAGAIN returns EAGAIN without JSON, like a mgr that has just started.
	returnsEAGAIN
	// replyTruncated runs the command and truncates the reply.
	replyTruncated
	// claimsSafe and claimsUnsafe override the result of safe-to-destroy.
	claimsSafe
	claimsUnsafe
)

// String returns the subtest name.
func (fault cephFault) String() string {
	return [...]string{"honest", "hangs", "answer lost", "EAGAIN", "garbled", "safe", "unsafe"}[fault]
}

// faultyCeph is the operator's Ceph client, with fault injection.
type faultyCeph struct {
	*cephtest.Cluster
	env *testEnv
}

// Mon implements ceph.Commander.
func (faulty faultyCeph) Mon(ctx context.Context, cmd ceph.Command) (ceph.Reply, error) {
	return faulty.send(ctx, cmd, faulty.Cluster.Mon)
}

// Mgr implements ceph.Commander.
func (faulty faultyCeph) Mgr(ctx context.Context, cmd ceph.Command) (ceph.Reply, error) {
	return faulty.send(ctx, cmd, faulty.Cluster.Mgr)
}

func (faulty faultyCeph) send(ctx context.Context, cmd ceph.Command, run func(context.Context, ceph.Command) (ceph.Reply, error)) (ceph.Reply, error) {
	if faulty.env.injectCephFault == nil {
		return run(ctx, cmd)
	}

	timeout := &ceph.UnreachableError{Prefix: cmd.Prefix, Err: context.DeadlineExceeded}
	switch faulty.env.injectCephFault(cmd) {
	case timesOut:
		return ceph.Reply{}, timeout
	case replyLost:
		_, _ = run(ctx, cmd)
		return ceph.Reply{}, timeout
	case returnsEAGAIN:
		return ceph.Reply{}, &ceph.Error{Prefix: cmd.Prefix, Errno: syscall.EAGAIN}
	case replyTruncated:
		r, err := run(ctx, cmd)
		r.Out = r.Out[:len(r.Out)/2]
		return r, err
	case claimsSafe:
		return safeToDestroyReply(cmd, "safe_to_destroy")
	case claimsUnsafe:
		return safeToDestroyReply(cmd, "active")
	}
	return run(ctx, cmd)
}

// safeToDestroyReply builds a safe-to-destroy reply with the same result for every OSD.
func safeToDestroyReply(cmd ceph.Command, list string) (ceph.Reply, error) {
	lists := map[string]string{"safe_to_destroy": "", "active": "", "missing_stats": "", "stored_pgs": ""}
	var ids []string
	for _, id := range idsOf(cmd) {
		ids = append(ids, fmt.Sprint(id))
	}
	lists[list] = strings.Join(ids, ",")

	return ceph.Reply{Out: []byte(fmt.Sprintf(`{"safe_to_destroy":[%s],"active":[%s],"missing_stats":[%s],"stored_pgs":[%s]}`,
		lists["safe_to_destroy"], lists["active"], lists["missing_stats"], lists["stored_pgs"]))}, nil
}

// forSampledRemainders calls f with each sampled remainder modulo stride. A run fails every request whose index
// has that remainder, so all remainders cover all requests.
func forSampledRemainders(t *testing.T, stride, usualRuns int, f func(t *testing.T, remainder int)) {
	t.Helper()
	every, pick := kittest.Sample(t, max(stride/usualRuns, 1), stride)
	for remainder := 0; remainder < stride; remainder += every {
		if pick == nil || pick(remainder) {
			t.Run(fmt.Sprintf("%02d", remainder), func(t *testing.T) {
				t.Parallel()
				f(t, remainder)
			})
		}
	}
}

// playReplacementOfOSD3 replaces osd.3 with the faults that installFaults sets up, and returns the digest of the final
// state.
func playReplacementOfOSD3(t *testing.T, o clusterOptions, installFaults func(env *testEnv)) string {
	t.Helper()
	request := step.requestReplacement(3)
	res, err := kittest.Play(t, newScenario(o,
		step.act("replace", func(ctx context.Context, env *testEnv) error {
			installFaults(env)
			return request.Do(ctx, &kittest.World{Data: env})
		}),
		step.swapDisk(3),
		step.act("all goes well again", func(_ context.Context, env *testEnv) error {
			env.injectAPIError, env.injectCephFault = nil, nil
			return nil
		}),
		step.wantReplaced(3),
	), 0, kittest.Before)
	if err != nil {
		t.Fatal(err)
	}
	return res.Digest
}

// expectSameEnd compares a run's final state with that of a fault-free run.
func expectSameEnd(t *testing.T, want, got string) {
	t.Helper()
	// Disk serials share a counter with pods, whose number varies.
	serial := regexp.MustCompile(`SERIAL\d+`)
	want = serial.ReplaceAllString(want, "SERIAL")
	got = serial.ReplaceAllString(got, "SERIAL")

	if d := cmp.Diff(strings.Split(want, "\n"), strings.Split(got, "\n")); d != "" {
		t.Errorf("the end differs from that without errors (-without +with):\n%s", d)
	}
}

// playWithStaleCaches runs acts with caches that lag by up to 40 writes, independently per kind and seed.
func playWithStaleCaches(t *testing.T, o clusterOptions, seed uint64, acts ...kittest.Act) (kittest.Result, error) {
	t.Helper()
	lagging := func(t testing.TB) *kittest.World {
		begun, now := kittest.Begin(t, newScenario(o))

		withLag := o
		withLag.lag = 40
		withLag.seed = seed

		w := begun.Data.(*testEnv).asWorld(withLag)
		w.Start = now
		return w
	}
	return kittest.Play(t, kittest.Scenario{World: lagging, Acts: acts, Settle: settle, Rounds: 3000}, 0, kittest.Before)
}

// statusText describes the CephCluster's status, for the message of a failure.
func (env *testEnv) statusText(ctx context.Context) string {
	var cl cephv1.CephCluster
	if err := env.client.Get(ctx, client.ObjectKey{Namespace: env.ns, Name: "rook-ceph"}, &cl); err != nil {
		return err.Error()
	}

	out := fmt.Sprintf("phase %s: %s\n", cl.Status.Phase, cl.Status.Message)
	for _, c := range cl.Status.Conditions {
		out += fmt.Sprintf("%s=%s %s: %s\n", c.Type, c.Status, c.Reason, c.Message)
	}
	for name, c := range cl.Status.Components {
		out += fmt.Sprintf("%s=%s %s: %s (%s; %s)\n", name, c.State, c.Reason, c.Message, c.Hint, c.Also)
	}
	return out
}

// killer crashes the operator after a random number of effects: before the effect, after it, or
// with the reply lost. All later effects are blocked.
type killer struct {
	mu  sync.Mutex
	rng *rand.Rand
	// kills counts the crashes, up to maxKills.
	kills, maxKills int
	// effectsLeft counts down to the effect at which the current process crashes.
	effectsLeft int
	// mode is one of the crash... constants.
	mode int
	// dying is true from a crash until the next call of arm.
	dying bool
	// at are the effects at which it died.
	at []string
}

// When killer crashes the operator, relative to an effect.
const (
	crashBefore = iota
	crashAfter
	crashWithoutReply
)

var errDied = errors.New("the operator has died")

// arm resets the killer for a new process and reports whether the previous one crashed.
func (k *killer) arm() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	died := k.dying
	k.dying = false
	k.effectsLeft = 1 + k.rng.IntN(3)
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

	if k.kills >= k.maxKills {
		return nil
	}
	k.effectsLeft--
	if k.effectsLeft == 0 && k.mode == crashBefore {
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
	case k.effectsLeft > 0 || k.kills >= k.maxKills:
		return nil
	}
	k.die(e)
	if k.mode == crashWithoutReply && err == nil {
		return &kit.ReplyLostError{Effect: e}
	}
	return errDied
}

func (k *killer) die(e kit.Effect) {
	k.dying = true
	k.kills++
	k.at = append(k.at, []string{"before ", "after ", "without the reply of "}[k.mode]+e.Controller+": "+e.What)
}

package crash

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	cephpool "github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/csi/provisioned"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
	"github.com/castellan-storage/castellan/internal/recovery/monrepair"
	"github.com/castellan-storage/castellan/internal/recovery/restore"
	"github.com/castellan-storage/castellan/internal/recovery/restore/plan"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/operator"
)

// This file simulates the loss of Kubernetes, and the restore of the cluster with the plugin.

func init() { cli.Parallel = 1 }

// loseKubernetes is the kind of a history's last event, which happens once the cluster has converged. With an odd Pick,
// the first restore is interrupted at the step that Pick selects, and aborted.
const loseKubernetes = "lose Kubernetes"

// sometimesRestored ends every fourth history with loseKubernetes. It draws nothing, so a seed's other events stay the same.
func (h history) sometimesRestored(seed int) history {
	if seed%4 == 0 {
		h.Events = append(h.Events, event{Kind: loseKubernetes, Pick: seed / 4 % 60})
	}
	return h
}

// splitRestore separates a final loseKubernetes from the other events. restore plays it, or does nothing if there is none.
func (s *simulation) splitRestore(events []event) (others []event, restore func() error) {
	last := len(events) - 1
	if last < 0 || events[last].Kind != loseKubernetes {
		return events, func() error { return nil }
	}
	return events[:last], func() error {
		if err := s.restoreLatestBackup(events[last].Pick); err != nil {
			return fmt.Errorf("rule backup-restores: %w\n%s", err, s.conditions())
		}
		return nil
	}
}

// restoreLatestBackup takes a backup, erases Kubernetes, and restores the cluster. For pick, see administrator.restore.
func (s *simulation) restoreLatestBackup(pick int) error {
	if err := errors.Join(s.scheduleBackups(0), s.wait(settle), s.idle()); err != nil {
		return err
	}
	archive, err := s.latestBackup()
	if err != nil {
		return err
	}

	// Pretend that the pool got its third replica only after the backup. The restore must not shrink it again.
	if p := archive.Find("CephBlockPool", s.ns, "p"); p != nil {
		_ = unstructured.SetNestedField(p.Object, int64(2), "spec", "replicated", "size") // cannot fail: the pool has spec.replicated
	}
	before, err := s.survivors()
	if err != nil {
		return err
	}

	admin := &administrator{Plugin: &plugin.Plugin{Client: s.client}, s: s}
	admin.store = wire.FoundStore{FSID: archive.FSID, Members: s.ceph.RunningMons(), Epoch: uint64(archive.OSDMap.Epoch), Version: 100}
	if err := s.eraseKubernetes(); err != nil {
		return err
	}

	if err := admin.restore(archive, pick); err != nil {
		return err
	}
	return s.checkRestored(before)
}

// checkRestored waits until the cluster is healthy and steady, and compares its survivors with those from before the loss.
func (s *simulation) checkRestored(before string) error {
	// No advice is followed, and no timeout of a failover runs out.
	for pauses := 0; pauses < 6 && s.healthy() != nil; pauses++ {
		if err := errors.Join(s.wait(settle), s.idle()); err != nil {
			return err
		}
	}

	if err := s.healthy(); err != nil {
		return err
	}
	s.inv.inUse = true
	s.inv.deleting = false
	if err := s.steady(); err != nil {
		return err
	}

	after, err := s.survivors()
	if err == nil && after != before {
		return fmt.Errorf("the restore has left\n%s\nwant\n%s", after, before)
	}
	return err
}

// survivors describes the OSDs, pools, volumes and resources, which a restore must not change.
func (s *simulation) survivors() (string, error) {
	osds, osdErr := cephosd.New(s.ceph).Dump(s.ctx)
	pools, poolErr := cephpool.New(s.ceph).List(s.ctx)
	var b strings.Builder
	for _, o := range osds.OSDs {
		fmt.Fprintln(&b, "osd", o.ID, o.UUID)
	}

	for _, p := range pools {
		fmt.Fprintln(&b, "pool", p.Name, p.ID, "size", p.Size, p.MinSize, "rule", p.CrushRule)
	}
	for _, u := range s.store.All() {
		if u.GetKind() == "PersistentVolume" || strings.HasPrefix(u.GetKind(), "Ceph") {
			fmt.Fprintln(&b, u.GetKind(), u.GetName())
		}
	}
	return b.String(), errors.Join(osdErr, poolErr)
}

// eraseKubernetes leaves only the nodes, which stop all daemons, and a new operator.
func (s *simulation) eraseKubernetes() error {
	empty, err := kittest.NewStore(operator.Scheme(s.t))
	if err != nil {
		return err
	}
	s.fault("erase Kubernetes")
	s.store.Restore(empty, "Node")
	s.listed = listedOSDs{} // a restore keeps the revision
	s.operator.Restart()
	// Objects and the quorum may be absent, but no disk may change.
	s.inv.inUse = false
	s.inv.deleting = true
	s.inv.cleanupConfirmed = false
	return s.idle()
}

var errInterrupted = errors.New("interrupted")

// administrator is the user who runs the plugin's restore. It stands in for the pods and tools that the command uses, and runs
// rounds of the simulation while the command waits.
type administrator struct {
	*plugin.Plugin
	s *simulation
	// store is what the stores of the mons hold.
	store wire.FoundStore
	// keys is the identity in these stores.
	keys identity.Identity
	// interruptAt begins the line of progress that sets interrupted. From then on, every patch fails.
	interruptAt string
	interrupted bool
	// onProgress, if set, is called with each line of progress.
	onProgress func(string)
}

// restore runs the restore from an archive, or with nil from the disks alone. With an odd pick, a first attempt is interrupted
// at the step that pick selects, and aborted.
func (a *administrator) restore(archive *backup.Archive, pick int) error {
	s := a.s
	env := a.RecoveryEnv(plugin.Target{Namespace: s.ns, Explicit: true})
	env.User = a
	env.Containers = a
	env.Now = s.operator.Now
	env.Connect = func(context.Context, string) (ceph.Commander, func(), error) { return s.ceph, func() {}, nil }
	env.Volumes = func(ctx context.Context, _ string, q provisioned.Query) ([]provisioned.Volume, error) {
		return provisioned.List(ctx, s.ceph, q)
	}

	if archive == nil {
		env.Connect = a.logIn
	}
	env.Client = s.store.Failing(func(verb, _ string, _ kit.Key) error {
		if a.interrupted && verb == "patch" {
			return errInterrupted
		}
		return nil
	})
	options := plan.Options{Confirm: monrepair.ConfirmRestore}
	if pick%2 == 1 {
		// Lines of progress begin with the number of their step, as in "[2/".
		a.interruptAt = among(pick/2, "[2/", "[4/", "[7/")
		if _, err := restore.Run(s.ctx, env, archive, options); !errors.Is(err, errInterrupted) {
			return errors.Join(errors.New("the restore has ended before its interruption"), err)
		}
		a.interruptAt = ""
		a.interrupted = false
		if err := s.wait(settle); err != nil {
			return err
		}
		s.logf("abort the restore")
		if _, err := restore.Abort(s.ctx, env, archive); err != nil {
			return err
		}
		if err := s.idle(); err != nil {
			return err
		}
	}

	done, err := restore.Run(s.ctx, env, archive, options)
	s.logf("%v", done)
	return cmp.Or(err, done.Err())
}

// Progress logs a line of the command's progress, and triggers interruptAt and onProgress.
func (a *administrator) Progress(format string, args ...any) {
	a.s.logf("  "+format, args...)
	if a.interruptAt != "" && strings.HasPrefix(fmt.Sprintf(format, args...), a.interruptAt) {
		a.interrupted = true
	}
	if a.onProgress != nil {
		a.onProgress(fmt.Sprintf(format, args...))
	}
}

func (*administrator) Require(context.Context, string, ...string) error { return nil }

// Await runs rounds until nothing is pending, for ten minutes at most.
func (a *administrator) Await(ctx context.Context, pending func(context.Context) (string, error)) error {
	deadline := a.s.operator.Now().Add(10 * time.Minute)
	for {
		if _, err := a.s.step(); err != nil {
			return err
		}
		what, err := pending(ctx)
		if err != nil || what == "" {
			return err
		}
		if a.s.operator.Now().After(deadline) {
			return errors.New("still waiting for " + what)
		}
	}
}

// Pods shows the pods that read the disks as running once they have a node.
func (a *administrator) Pods(ctx context.Context, namespace string, opts ...client.ListOption) ([]corev1.Pod, error) {
	pods, err := a.Plugin.Pods(ctx, namespace, opts...)
	for i, pod := range pods {
		if pod.Labels["app"] == "castellan-survey" && pod.Spec.NodeName != "" {
			pods[i].Status.Phase = corev1.PodRunning
		}
	}
	return pods, err
}

func (a *administrator) OperatorPod(context.Context, string) (*corev1.Pod, error) {
	pod := &corev1.Pod{Namespace: a.s.operatorPod.Namespace}
	pod.Spec.Containers = []corev1.Container{{Name: cli.OperatorName, Image: a.s.operatorPod.Image}}
	return pod, nil
}

// ToolOutput simulates radosgw-admin in a cluster without buckets.
func (a *administrator) ToolOutput(_ context.Context, _ string, command ...string) ([]byte, error) {
	if strings.Join(command, " ") != "radosgw-admin zone list" {
		return nil, fmt.Errorf("%v is not simulated", command)
	}
	return []byte(`{"zones":[]}`), nil
}

// Run simulates castellan-node.
func (a *administrator) Run(_ context.Context, pod *corev1.Pod, in io.Reader, out io.Writer, command ...string) error {
	switch {
	case command[1] == "survey":
		return json.NewEncoder(out).Encode(a.s.sim.Survey(pod, command[len(command)-1], a.store))
	case command[0] == "tar" || command[0] == "ceph":
		return a.revealKey(command[0], out)
	case command[2] == "isolate": // it changes only a copy
		return nil
	case command[2] == "inspect":
		keyring := "[osd." + pod.Labels["osd"] + "]\nkey = " + a.keys.Key.Reveal()
		return json.NewEncoder(out).Encode(wire.StoppedOSD{FSID: a.store.FSID, Epoch: int(a.store.Epoch), Keyring: keyring})
	case command[2] != "commit":
		return fmt.Errorf("%v is not simulated", command)
	}

	var req wire.MonStore
	if err := json.NewDecoder(in).Decode(&req); err != nil {
		return err
	}
	a.store.Members = []string{req.ID}
	ip := strings.Split(req.Addrs, ":")[1] // of [v2:IP:3300,v1:IP:6789]
	return errors.Join(a.s.ceph.IsolateMon(req.ID, cephtest.MonAddrs(ip, !strings.Contains(req.Addrs, "v1:"))), json.NewEncoder(out).Encode(""))
}

// Each history ends with the loss of Kubernetes and a restore. Its backup has a pool size of 2, but the pool must keep its size of 3.
func TestRestoreHistories(t *testing.T) {
	for name, h := range map[string]history{
		"aborted": {shape{Nodes: 3, OSDs: "raw", Pool: "size 3"}, 0, 1, []event{{Kind: loseKubernetes, Pick: 5}}},
		"mon failover": {
			shape: shape{Nodes: 4, OSDs: "encrypted", Pool: "filesystem"},
			Lag:   20,
			Order: 1,
			Events: []event{
				{Kind: "dead mon", Rounds: 1},
				{Kind: "wait", Pick: 1},
				{Kind: loseKubernetes, Pick: 3},
			},
		},
		"LUKS keys": {shape{Nodes: 3, OSDs: "encrypted PVCs", Pool: "object store"}, 0, 1, []event{
			{Kind: "rotate LUKS keys", Rounds: 1},
			{Kind: "wait", Pick: 5},
			{Kind: loseKubernetes, Pick: 1},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "aborted" {
				testlevel.Slow(t)
			}
			log, err := h.play(t)
			if err != nil || !strings.Contains(log, "now has spec.replicated.size: 3") {
				t.Errorf("want a restore that keeps the pool's size, got %v\n%s", err, log)
			}
		})
	}
}

//go:build lab

package e2e

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/testlab"
)

const (
	managePodBudgets = `{"spec":{"disruptionManagement":{"managePodBudgets":true}}}`
	pairPool         = `
apiVersion: ceph.rook.io/v1
kind: CephBlockPool
metadata: {name: pair, namespace: rook-ceph}
spec: {replicated: {size: 2}, parameters: {pg_num: "16", pg_autoscale_mode: "off"}}
`
)

// budgetLab is six OSDs on three nodes. home has the toolbox and the writer, so it never loses power.
type budgetLab struct {
	*replacements
	home   string
	others []string
	pvc    ceph.PVC
}

// TestDisruptionBudget overlaps the operations that stop daemons, under checksummed writes. No PG may
// become inactive, other than by peering, no object unfound, and no two nodes may lack an OSD at once.
// It drains during a rollout, during a recovery and beside OSDs that must not stop. It also runs two replacements in a pool of size 2, an
// unattended upgrade of all nodes, and a foreground deletion. It needs a lab of its own.
func TestDisruptionBudget(t *testing.T) {
	b := &budgetLab{replacements: &replacements{cluster: start(t, "e2ebudget", 3, "node1", "node2", "node3")}}
	b.ceph.ShortSoak = false
	b.up(t)
	b.fill(t)
	b.patch(t, managePodBudgets)
	b.blockStorage(t)
	b.home = b.nodeOf(t, "app=rook-ceph-tools")
	b.others = slices.DeleteFunc([]string{"node1", "node2", "node3"}, func(n string) bool { return n == b.home })
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"two replacements in a pool of size 2", b.replaceTwoOfAPair}, // first, while all PG logs are short
		{"drain during a rollout", b.drainDuringRollout},
		{"drain during recovery", b.drainDuringRecovery},
		{"all nodes in turn", b.drainAllNodes},
		{"drain beside held OSDs", b.drainBesideHeldOSDs},
		{"foreground deletion", b.deleteInForeground},
	} {
		ok := t.Run(step.name, func(t *testing.T) {
			b.ceph.Out = lineWriter{t}
			b.untilClean(t)
			b.pvc = b.createPVC(t, "pvc-rbd.yaml")
			w, begun := b.startWriter(t, b.pvc, b.home), time.Now()
			b.seen = b.follow(t)
			step.run(t)
			name := "budget/" + strings.ReplaceAll(step.name, " ", "-")
			measured(t, name+"/duration", time.Since(begun))
			b.untilClean(t)
			r := w.stop(t)
			measured(t, name+"/longest-pause", r.LongestPause)
			b.seen.expectNoHarm(t)
			b.verify(t, b.pvc, b.others[0], r)
			b.readAll(t)
		})
		if !ok {
			return
		}
	}
}

// untilClean waits until Ceph has recovered and the budget is free.
func (b *budgetLab) untilClean(t *testing.T) {
	t.Helper()
	testlab.Until(t, rolloutTimeout, "Ceph is healthy and the budget at rest", func(ctx context.Context) error {
		s, err := b.state(ctx)
		if status, message := s.condition("disruption"); err == nil && status != "True" {
			err = errors.New(message)
		}
		return errors.Join(err, b.healthy(ctx, b.ceph.OSDs))
	})
}

// drain runs kubectl drain, sparing the pods that observe the test.
func (c *cluster) drain(t *testing.T, node string, timeout time.Duration) error {
	t.Helper()
	r, err := c.lab.Kubectl(t.Context(), nil, "drain", node, "--pod-selector=app notin (volume-test,rook-ceph-tools)",
		"--ignore-daemonsets", "--delete-emptydir-data", "--timeout="+timeout.String())
	if err == nil && r.Code != 0 {
		err = fmt.Errorf("draining %s: %s", node, r.Stderr[max(len(r.Stderr)-500, 0):])
	}
	return err
}

// podUIDs returns the UIDs of the pods that a selector matches and that are not terminating, by name.
func (b *budgetLab) podUIDs(t *testing.T, selector string) map[string]types.UID {
	t.Helper()
	list, err := b.lab.Kube().CoreV1().Pods(ceph.Namespace).List(t.Context(), metav1.ListOptions{LabelSelector: selector})
	noError(t, err)
	uids := map[string]types.UID{}
	for _, p := range list.Items {
		if p.DeletionTimestamp == nil && p.Status.Phase == corev1.PodRunning {
			uids[p.Name] = p.UID
		}
	}
	return uids
}

// pluginShows waits until the output of a plugin command has all the words.
func (c *cluster) pluginShows(t *testing.T, args []string, words ...string) {
	t.Helper()
	testlab.Until(t, time.Minute, fmt.Sprintf("%v shows %q", args, words), func(context.Context) error {
		cmd, out := c.plugin(t, args...)
		_ = cmd.Wait() // why exits with an error if it finds a problem
		text := string(unwrap(strings.Join(args, " "), []byte(out.String())))
		if slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(text, w) }) {
			return errors.New(out.String())
		}
		return nil
	})
}

// updateOSDs changes the OSDs' pods and returns the check that all have been updated.
func (c *cluster) updateOSDs(t testing.TB) func(context.Context) error {
	t.Helper()
	value := uniqueName("edit")
	c.patch(t, `{"spec":{"annotations":{"osd":{"example.com/edit":"`+value+`"}}}}`)
	return func(ctx context.Context) error {
		deployments, err := c.deployments(ctx)
		for name, d := range deployments {
			if d.Labels["app"] == "rook-ceph-osd" && (d.Spec.Template.Annotations["example.com/edit"] != value || d.Status.ReadyReplicas == 0) {
				return fmt.Errorf("%s is not updated", name)
			}
		}
		s, errState := c.state(ctx)
		if status, message := s.condition("osd"); status != "True" {
			return errors.Join(errState, errors.New(message))
		}
		return err
	}
}

// drainDuringRollout keeps the canary from coming up, as if it had a long log to replay.
func (b *budgetLab) drainDuringRollout(t *testing.T) {
	b.flags(t, "set", "noup")
	canary := b.osd(t, 0)
	updated := b.updateOSDs(t)
	testlab.Until(t, stepTimeout, "the canary is down", func(context.Context) error {
		o, err := b.seen.osd(canary.id)
		if err == nil && o.up {
			err = errors.New("it is up")
		}
		return err
	})
	b.lab.MustKubectl(t, "-n", ceph.Namespace, "rollout", "status", "deployment/"+deployment(canary.id), "--timeout="+stepTimeout.String())
	node := slices.DeleteFunc(slices.Clone(b.others), func(n string) bool { return n == canary.node })[0]
	b.expectDrainToWait(t, node)
	b.pluginShows(t, []string{"status"}, "held by the rollout")
	b.flags(t, "unset", "noup")
	// From here on, the drain and the rollout compete for the budget.
	noError(t, b.drain(t, node, rolloutTimeout))
	b.pluginShows(t, []string{"status"}, "the drain of "+node)
	time.Sleep(40 * time.Second) // longer than the canary's soak
	b.lab.MustKubectl(t, "uncordon", node)
	testlab.Until(t, rolloutTimeout, "all OSDs are updated", updated)
}

func (b *budgetLab) expectDrainToWait(t *testing.T, node string) {
	t.Helper()
	before := b.podUIDs(t, "app=rook-ceph-osd")
	err := b.drain(t, node, 20*time.Second)
	if err == nil || !maps.Equal(before, b.podUIDs(t, "app=rook-ceph-osd")) {
		t.Fatalf("OSDs of %s were evicted", node)
	}
	if strings.Contains(err.Error(), "more than one PodDisruptionBudget") {
		t.Fatalf("the drain gave up, want it to wait: %v", err)
	}
	b.pluginShows(t, []string{"status"}, "waiting: the drain of node "+node, "no OSD may be evicted")
	b.pluginShows(t, []string{"why", "node", node}, "PodDisruptionBudget rook-ceph-osd", "no OSD may be evicted")
}

// drainDuringRecovery reboots a node without a cordon, and keeps its OSDs from catching up.
func (b *budgetLab) drainDuringRecovery(t *testing.T) {
	rebooted, drained := b.others[0], b.others[1]
	b.flags(t, "set", "norecover")
	b.lab.Node(t, rebooted, control.Stop)
	b.bench(t, "lab", "write", "--no-cleanup")
	b.lab.Node(t, rebooted, control.Start)
	testlab.Until(t, stepTimeout, "all OSDs and mons are back", func(ctx context.Context) error {
		s, err := b.state(ctx)
		for id := range b.ceph.OSDs {
			if o, _ := b.seen.osd(id); !o.up {
				return fmt.Errorf("osd.%d is down", id)
			}
		}
		if err == nil && (s.Status.Mon.InQuorum < 3 || len(b.podUIDs(t, "app=rook-ceph-osd")) < b.ceph.OSDs) {
			err = errors.New("a mon or an OSD's pod is missing")
		}
		return err
	})
	b.expectDrainToWait(t, drained)
	b.flags(t, "unset", "norecover")
	noError(t, b.drain(t, drained, rolloutTimeout))
	b.lab.MustKubectl(t, "uncordon", drained)
	b.bench(t, "lab", "seq")
}

// bench writes 64 objects, or reads and verifies them.
func (b *budgetLab) bench(t *testing.T, pool, mode string, flags ...string) {
	t.Helper()
	if mode == "write" {
		flags = append(flags, "-b", "65536", "--max-objects", "64")
	}
	_, err := b.ceph.Tool(stepContext(t), nil, append([]string{"rados", "-p", pool, "bench", "120", mode}, flags...)...)
	noError(t, err)
}

// replaceTwoOfAPair replaces both OSDs of a young PG. Ceph calls them safe to destroy before the PG has
// recovered from its log.
func (b *budgetLab) replaceTwoOfAPair(t *testing.T) {
	b.lab.Apply(t, pairPool)
	noError(t, b.ceph.WaitReady(stepContext(t), "cephblockpools.ceph.rook.io", "pair"))
	b.bench(t, "pair", "write", "--no-cleanup")
	b.untilClean(t)
	var pgs struct {
		Stats []struct {
			Acting []int
			Sum    struct {
				Objects int `json:"num_objects"`
			} `json:"stat_sum"`
		} `json:"pg_stats"`
	}
	var pair []osd
	testlab.Until(t, time.Minute, "a PG reports objects", func(ctx context.Context) error {
		err := b.cephJSON(ctx, &pgs, "pg", "ls-by-pool", "pair")
		for _, pg := range pgs.Stats {
			if pg.Sum.Objects > 0 {
				pair = []osd{b.osd(t, pg.Acting[0]), b.osd(t, pg.Acting[1])}
				return nil
			}
		}
		return errors.Join(err, errors.New("none does"))
	})
	b.flags(t, "set", "norecover")
	for _, o := range pair {
		b.annotate(t, o.id, replaceAnnotation, fmt.Sprintf("yes-really-replace-osd-%d", o.id))
	}
	testlab.Until(t, time.Minute, "one is safe to destroy and waits for the PGs", func(ctx context.Context) (err error) {
		for _, o := range pair {
			var waits string
			if _, waits, err = b.replacement(ctx, o.id); strings.Contains(waits, "not all PGs are active and clean") {
				return nil
			}
			err = errors.Join(err, fmt.Errorf("osd.%d waits for %q", o.id, waits))
		}
		return err
	})
	b.pluginShows(t, []string{"status"}, "waiting: the replacement of osd.")
	time.Sleep(15 * time.Second)
	for _, o := range pair {
		if now, err := b.seen.osd(o.id); err != nil || !now.up || now.in {
			t.Fatalf("osd.%d should be up and out: %+v, %v", o.id, now, err)
		}
	}
	b.flags(t, "unset", "norecover")
	for _, o := range pair {
		b.untilReady(t, o)
	}
	b.bench(t, "pair", "seq")
	for _, o := range pair {
		b.lab.SwapDisk(t, o.node, o.device, control.Swap{})
	}
}

// drainAllNodes is an unattended node upgrade: each drain starts as soon as the previous node is uncordoned.
func (b *budgetLab) drainAllNodes(t *testing.T) {
	var draining time.Duration // without the reboots
	for _, node := range append([]string{b.home}, b.others...) {
		begun := time.Now()
		noError(t, b.drain(t, node, rolloutTimeout))
		draining += time.Since(begun)
		if node != b.home {
			b.lab.Node(t, node, control.Stop)
			b.lab.Node(t, node, control.Start)
		}
		b.lab.MustKubectl(t, "uncordon", node)
	}
	measured(t, "budget/all-nodes-in-turn/three-drains", draining)
}

// drainBesideHeldOSDs has a pool that wants three copies on the two OSDs of one node. Those must not stop, so the
// PDB stays closed, and another node is drained when the PDB leaves it out.
func (b *budgetLab) drainBesideHeldOSDs(t *testing.T) {
	held, free := b.others[0], b.others[1]
	b.mustCeph(t, "osd", "crush", "rule", "create-replicated", "held", held, "osd")
	b.mustCeph(t, "osd", "pool", "create", "held", "4", "4", "replicated", "held", "--size=3", "--autoscale-mode=off")
	testlab.Until(t, stepTimeout, "the undersized pool closes the PDB", func(ctx context.Context) error {
		s, err := b.state(ctx)
		if _, message := s.condition("disruption"); err == nil && !strings.Contains(message, `pool "held" needs 3 failure domains`) {
			err = fmt.Errorf("the budget says %q", message)
		}
		return err
	})

	b.expectDrainToWait(t, held)
	b.lab.MustKubectl(t, "uncordon", held)

	noError(t, b.drain(t, free, rolloutTimeout))
	if pdbs := b.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "pdb", "-o", "name"); strings.Count(pdbs, "/rook-ceph-osd") != 1 {
		t.Errorf("the PDBs are %q, want one for the OSDs", pdbs)
	}
	b.lab.MustKubectl(t, "uncordon", free)

	b.mustCeph(t, "osd", "pool", "rm", "held", "held", "--yes-i-really-really-mean-it")
	b.mustCeph(t, "osd", "crush", "rule", "rm", "held")
}

// deleteInForeground prunes the CephCluster as Argo CD does. The budget must go on working.
func (b *budgetLab) deleteInForeground(t *testing.T) {
	const daemons = "app in (rook-ceph-mon,rook-ceph-mgr,rook-ceph-osd)"
	before := b.podUIDs(t, daemons)
	b.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "cephcluster", "rook-ceph", "--cascade=foreground", "--wait=false")
	testlab.Until(t, time.Minute, "the deletion is blocked by the volume", func(ctx context.Context) error {
		s, err := b.state(ctx)
		if status, message := s.condition("DeletionIsBlocked"); err == nil && (status != "True" || !strings.Contains(message, "PVC ")) {
			err = fmt.Errorf("DeletionIsBlocked is %q: %s", status, message)
		}
		return err
	})
	time.Sleep(30 * time.Second) // the garbage collector needs less than a second
	if after := b.podUIDs(t, daemons); !maps.Equal(before, after) {
		t.Fatalf("the daemons' pods were %v, and are %v", before, after)
	}
	noError(t, b.drain(t, b.others[0], rolloutTimeout))
	b.lab.MustKubectl(t, "uncordon", b.others[0])
}

//go:embed testdata/pauses.py
var pausesProgram string

// pauseMeter runs testdata/pauses.py in the toolbox.
type pauseMeter struct {
	in  io.Writer
	out *json.Decoder
	// write and mgr are the longest operations since measure began.
	write, mgr time.Duration
	// boots has the epoch in which each OSD started, and clean means that the PGs have recovered since.
	boots map[int]int
	clean bool
}

func (c *cluster) startPauseMeter(b *testing.B) *pauseMeter {
	stdin, in := io.Pipe()
	out, stdout := io.Pipe()
	b.Cleanup(func() { _ = in.Close() })
	go func() {
		var stderr strings.Builder
		err := c.ceph.Exec(b.Context(), stdin, stdout, &stderr, "python3", "-c", pausesProgram)
		err = errors.Join(err, errors.New("the writer has ended: "+stderr.String()))
		_, _ = stdin.CloseWithError(err), stdout.CloseWithError(err)
	}()
	return &pauseMeter{in: in, out: json.NewDecoder(out)}
}

func (m *pauseMeter) poll(b *testing.B) {
	b.Helper()
	var answer struct {
		Write, Mgr float64
		Boots      map[int]int
		Clean      bool
	}
	_, err := io.WriteString(m.in, "\n")
	noError(b, err)
	noError(b, m.out.Decode(&answer))
	m.write = max(m.write, time.Duration(answer.Write*float64(time.Second)))
	m.mgr = max(m.mgr, time.Duration(answer.Mgr*float64(time.Second)))
	m.boots, m.clean = answer.Boots, answer.Clean
}

// measure returns the duration of run, and leaves the pauses that it caused in m.
func (m *pauseMeter) measure(b *testing.B, run func()) time.Duration {
	b.Helper()
	m.poll(b)
	m.write, m.mgr = 0, 0
	begun := time.Now()
	run()
	took := time.Since(begun)
	time.Sleep(3 * time.Second) // an operation counts once it has returned
	m.poll(b)
	return took
}

// untilRestarted waits until the OSDs have started again and all PGs are active and clean.
func (m *pauseMeter) untilRestarted(b *testing.B, before map[int]int) {
	b.Helper()
	testlab.Until(b, rolloutTimeout, "the OSDs are back and the PGs clean", func(context.Context) error {
		m.poll(b)
		for id, boot := range before {
			if m.boots[id] == boot {
				return fmt.Errorf("osd.%d has not restarted", id)
			}
		}
		if !m.clean {
			return errors.New("a PG is not clean")
		}
		return nil
	})
}

// deleteOSDPods is the baseline of a rolling update: it restarts the OSDs of one node after another.
func (c *cluster) deleteOSDPods(b *testing.B, m *pauseMeter) {
	for _, node := range []string{"node1", "node2", "node3"} {
		pods, onNode := c.lab.Kube().CoreV1().Pods(ceph.Namespace), metav1.ListOptions{LabelSelector: "app=rook-ceph-osd", FieldSelector: "spec.nodeName=" + node}
		list, err := pods.List(b.Context(), onNode)
		noError(b, err)
		before := map[int]int{}
		for _, p := range list.Items {
			id, err := strconv.Atoi(p.Labels["ceph-osd-id"])
			noError(b, err)
			before[id] = m.boots[id]
		}
		noError(b, pods.DeleteCollection(b.Context(), metav1.DeleteOptions{}, onNode))
		m.untilRestarted(b, before)
	}
}

// untilAtRest waits until Ceph is healthy and has the settings that it had before a rollout.
func (c *cluster) untilAtRest(b *testing.B) {
	c.untilHealthy(b, stepTimeout, c.ceph.OSDs)
	testlab.Until(b, stepTimeout, "the mons' propose interval is restored", func(ctx context.Context) error {
		out, err := c.ceph.Tool(ctx, nil, "ceph", "config", "dump")
		if strings.Contains(string(out), "paxos_propose_interval") {
			return errors.New("it is still set")
		}
		return err
	})
}

// BenchmarkRollingUpdate compares the operator's update of six OSDs with deleting their pods one node at a
// time, three times each, while a client writes to every PG. It also times the pause of an update of the mgrs.
func BenchmarkRollingUpdate(b *testing.B) {
	r := replaceable(b)
	r.patch(b, managePodBudgets)
	m := r.startPauseMeter(b)
	results := map[string][]time.Duration{}
	record := func(name string, d time.Duration) {
		results["rolling-update/"+name] = append(results["rolling-update/"+name], d)
	}
	for range 3 {
		r.untilAtRest(b)
		record("baseline/duration", m.measure(b, func() { r.deleteOSDPods(b, m) }))
		record("baseline/longest-pause", m.write)

		r.untilAtRest(b)
		record("operator/duration", m.measure(b, func() {
			before, updated := m.boots, r.updateOSDs(b)
			testlab.Until(b, rolloutTimeout, "the canary has passed", r.restartedOSDs(2))
			begun := time.Now()
			m.poll(b)
			record("operator/longest-pause-of-canary", m.write)
			m.untilRestarted(b, before)
			testlab.Until(b, rolloutTimeout, "all OSDs are updated", updated)
			record("operator/duration-after-canary", time.Since(begun))
		}))
		record("operator/longest-pause", m.write)

		m.measure(b, func() { r.updateMgrs(b) })
		record("operator/longest-mgr-pause", m.mgr)
	}
	r.untilAtRest(b)
	r.readAll(b)
	for _, name := range slices.Sorted(maps.Keys(results)) {
		var each []string
		for _, d := range results[name] {
			each = append(each, fmt.Sprintf("%.2fs", d.Seconds()))
		}
		measured(b, name, strings.Join(each, " "))
	}
}

// updateMgrs changes the mgrs' pods and waits until both have been updated.
func (c *cluster) updateMgrs(b *testing.B) {
	value := uniqueName("edit")
	c.patch(b, `{"spec":{"annotations":{"mgr":{"example.com/edit":"`+value+`"}}}}`)
	testlab.Until(b, stepTimeout, "the mgrs are updated", func(ctx context.Context) error {
		deployments, err := c.deployments(ctx)
		for name, d := range deployments {
			if d.Labels["app"] == "rook-ceph-mgr" && (d.Spec.Template.Annotations["example.com/edit"] != value || d.Labels[rolloutStep] != "") {
				return fmt.Errorf("%s is not updated", name)
			}
		}
		return err
	})
}

// rolloutStep labels the Deployments that a rollout has restarted, until it is complete.
const rolloutStep = "castellan.ceph.io/rollout-step"

// restartedOSDs returns the check that the current rollout has stopped at least n OSDs.
func (c *cluster) restartedOSDs(n int) func(context.Context) error {
	return func(ctx context.Context) error {
		stopped := metav1.ListOptions{LabelSelector: "app=rook-ceph-osd," + rolloutStep}
		list, err := c.lab.Kube().AppsV1().Deployments(ceph.Namespace).List(ctx, stopped)
		if err == nil && len(list.Items) < n {
			err = fmt.Errorf("%d OSDs were stopped", len(list.Items))
		}
		return err
	}
}

//go:build lab

package e2e

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// TestStretch runs cluster-stretch.yaml on five nodes. The operator and the client run on node1 and
// node7, which take the replacements of mons at the end.
// Under writes, it covers changes by hand that endanger the cluster, a lost zone, a split, a new arbiter, mons restore-quorum and mons
// rebuild.
func TestStretch(t *testing.T) {
	arbiter, west, east := "node2", []string{"node3", "node4"}, []string{"node5", "node6"}
	c := startWith(t, "e2estretch", testlab.Options{Nodes: 7}, west[0], west[1], east[0], east[1])
	if !c.preexisting {
		c.prepareStretch(t, map[string][]string{"arbiter": {arbiter}, "west": west, "east": east})
	}
	c.up(t)
	noError(t, c.ceph.ApplyExamples(stepContext(t), "pool-stretch.yaml"))
	noError(t, c.ceph.WaitReady(stepContext(t), "cephblockpools.ceph.rook.io", "replicapool"))
	c.untilReason(t, "stretch", "ReconcileSucceeded")

	outage := func(t *testing.T, name string, begin func() (end func())) {
		_, before, err := c.quorum(t.Context())
		noError(t, err)
		w := c.startObjectWriter(t)
		end := begin()
		measured(t, "stretch/"+name+"/pause", w.pause(t))
		c.untilReason(t, "StretchDegraded", "ZoneLost")
		c.untilReason(t, "mon", "MonZoneDown")
		measured(t, "stretch/"+name+"/pause-while-degraded", w.pause(t))
		begun := time.Now()
		end()
		c.untilReason(t, "StretchDegraded", "")
		measured(t, "stretch/"+name+"/recovery", time.Since(begun))
		measured(t, "stretch/"+name+"/pause-on-return", w.pause(t))
		measured(t, "stretch/"+name+"/writes-verified", w.verify(t))
		testlab.Until(t, stepTimeout, "the cluster is Ready", c.ready)
		if _, after, err := c.quorum(t.Context()); err != nil || !maps.Equal(before, after) {
			t.Errorf("the mons were %v and are %v: %v", before, after, err)
		}
	}
	_ = t.Run("changes by hand", func(t *testing.T) {
		testStretchIsChecked(t, c, west[0])
	}) && t.Run("a data zone loses power", func(t *testing.T) {
		power := func(verb string) {
			for _, node := range east {
				c.lab.Node(t, node, verb)
			}
		}
		outage(t, "zone-lost", func() func() {
			power(control.Stop)
			return func() { power(control.Start) }
		})
	}) && t.Run("the data zones are split", func(t *testing.T) {
		outage(t, "split", func() func() { return c.lab.Split(t, west, east) })
	}) && t.Run("a mon of a data zone is replaced", func(t *testing.T) {
		testDataMonReplaced(t, c, "west", west[0])
	}) && t.Run("the arbiter is lost and replaced", func(t *testing.T) {
		testArbiterReplaced(t, c, arbiter)
	}) && t.Run("quorum is restored from one mon", func(t *testing.T) {
		w := c.startObjectWriter(t)
		repairStretched(t, c, "mons restore-quorum "+damageMons(t, c, "west")+" --confirm yes-really-restore")
		measured(t, "stretch/restore-quorum/pause", w.pause(t))
		measured(t, "stretch/restore-quorum/writes-verified", w.verify(t))
	}) && t.Run("the mons are rebuilt", func(t *testing.T) {
		damageMons(t, c, "")
		repairStretched(t, c, "mons rebuild --confirm yes-really-rebuild")
		outage(t, "split-after-rebuild", func() func() { return c.lab.Split(t, append(west, "node7"), east) })
	}) && t.Run("quorum is restored without a zone", func(t *testing.T) {
		kept, d := damageMons(t, c, "west"), diagnosis{c}
		for _, node := range east {
			c.lab.Node(t, node, control.Stop)
			c.lab.MustKubectl(t, "delete", "node", node)
			c.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "pod", "--force", "--field-selector", "spec.nodeName="+node)
		}
		untilRepaired(t, c, "mons restore-quorum "+kept+" --confirm yes-really-restore")
		testlab.Until(t, stepTimeout, "the remaining zones have their mons", func(ctx context.Context) error {
			in, _, err := c.quorum(ctx)
			return errors.Join(err, unless(len(in) == 3, "%v", in))
		})
		d.expect(t, "", "ceph mon disable_stretch_mode --yes-i-really-mean-it", 0, "")
		lost := strings.Join(strings.Fields(d.expect(t, "", "ceph osd ls-tree east", 0, `\d`)), " ")
		d.expect(t, "", "ceph osd down "+lost, 0, "")
		d.expect(t, "", "ceph osd out "+lost, 0, "")
		w := c.startObjectWriter(t)
		c.readBack(t)
		w.verify(t)
	})
}

// damageMons ruins the store of every mon but one of a zone, and returns that mon.
func damageMons(t *testing.T, c *cluster, zone string) (kept string) {
	var monmap struct {
		Mons []struct {
			Name     string
			Location json.RawMessage `json:"crush_location"`
		}
	}
	noError(t, c.cephJSON(t.Context(), &monmap, "mon", "dump"))
	commands := map[string]string{}
	for _, m := range monmap.Mons {
		if zone != "" && kept == "" && bytes.Contains(m.Location, []byte(zone)) {
			kept = m.Name
		} else {
			commands[m.Name] = "echo bad >store.db/CURRENT"
		}
	}
	repairs{diagnosis{c}}.damage(t, commands)
	return kept
}

// untilRepaired runs a repair as soon as the plugin sees that there is no quorum.
func untilRepaired(t *testing.T, c *cluster, line string) {
	question, _, _ := strings.Cut(line, " --confirm")
	testlab.Until(t, time.Minute, "the plugin asks for a confirmation", func(ctx context.Context) error {
		_, err := diagnosis{c}.try(ctx, "", question, 1, "confirm it with")
		return err
	})
	out, err := diagnosis{c}.try(stepContext(t), "", line, 0, "has quorum")
	noError(t, err)
	fmt.Print(out)
}

// repairStretched runs a repair and waits until the cluster would survive the loss of a zone again.
func repairStretched(t *testing.T, c *cluster, line string) {
	begun := time.Now()
	untilRepaired(t, c, line)
	testlab.Until(t, stepTimeout, "five mons are in stretch mode", func(ctx context.Context) error {
		var m struct {
			Stretch    bool   `json:"stretch_mode"`
			Tiebreaker string `json:"tiebreaker_mon"`
		}
		in, _, err := c.quorum(ctx)
		if err = cmp.Or(err, c.cephJSON(ctx, &m, "mon", "dump")); err != nil {
			return err
		}
		return errors.Join(unless(len(in) == 5 && m.Stretch && slices.Contains(in, m.Tiebreaker), "%v, %+v", in, m), c.ready(ctx))
	})
	measured(t, "stretch/"+strings.Fields(line)[1], time.Since(begun))
	c.untilReason(t, "StretchDegraded", "")
	c.readBack(t)
}

// prepareStretch labels the nodes, and installs the operator and the toolbox on the remaining ones.
func (c *cluster) prepareStretch(t *testing.T, zones map[string][]string) {
	for zone, nodes := range zones {
		c.lab.MustKubectl(t, append(append([]string{"label", "node"}, nodes...), corev1.LabelTopologyZone+"="+zone)...)
	}
	c.lab.MustKubectl(t, "cordon", "-l", corev1.LabelTopologyZone)
	noError(t, c.ceph.Install(stepContext(t)))
	c.lab.MustKubectl(t, "-n", ceph.Namespace, "wait", "--for=condition=Available", "--timeout=2m", "deployment/rook-ceph-operator")
	c.lab.MustKubectl(t, "uncordon", "-l", corev1.LabelTopologyZone)
	c.lab.MustKubectl(t, "taint", "node", "node1", zones["arbiter"][0], "arbiter:NoSchedule")
	var example struct {
		Spec struct{ Mon, Placement json.RawMessage }
	}
	noError(t, yaml.Unmarshal([]byte(readExample(t, "cluster-stretch.yaml")), &example))
	c.ceph.Patch = fmt.Sprintf(`{"spec":{"mon":%s,"placement":%s,"healthCheck":{"daemonHealth":{"mon":{"interval":"5s","timeout":"60s"}}}}}`, example.Spec.Mon, example.Spec.Placement)
}

// testDataMonReplaced also checks that no mon crashes, as they do if the failed one is removed first.
func testDataMonReplaced(t *testing.T, c *cluster, zone, node string) {
	type monmap struct {
		Epoch        int
		Mons, Quorum []any
	}
	var before, after monmap
	noError(t, c.cephJSON(t.Context(), &before, "mon", "dump"))
	w, begun := c.startObjectWriter(t), time.Now()
	c.lab.MustKubectl(t, "label", "node", "node7", corev1.LabelTopologyZone+"="+zone)
	c.lab.MustKubectl(t, "taint", "node", node, "broken:NoSchedule")
	c.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "pod", "-l", "app=rook-ceph-mon", "--field-selector", "spec.nodeName="+node)
	testlab.Until(t, stepTimeout, "five mons are in quorum with a new one", func(ctx context.Context) error {
		err := c.cephJSON(ctx, &after, "mon", "dump")
		if err == nil && (after.Epoch == before.Epoch || len(after.Mons) != 5 || len(after.Quorum) != 5) {
			err = fmt.Errorf("%d of %d mons in epoch %d", len(after.Quorum), len(after.Mons), after.Epoch)
		}
		return err
	})
	c.lab.MustKubectl(t, "taint", "node", node, "broken-")
	testlab.Until(t, stepTimeout, "the cluster is Ready", c.ready)
	measured(t, "stretch/data-mon/pause", w.pause(t))
	measured(t, "stretch/data-mon/writes-verified", w.verify(t))
	for ended := range strings.FieldsSeq(c.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "pod", "-l", "app=rook-ceph-mon", "-o", "jsonpath={..containerStatuses..finishedAt}")) {
		if at, err := time.Parse(time.RFC3339, ended); err != nil || at.After(begun) {
			t.Errorf("a mon exited at %s", ended)
		}
	}
}

func testArbiterReplaced(t *testing.T, c *cluster, node string) {
	type monmap struct {
		Tiebreaker   string `json:"tiebreaker_mon"`
		Mons, Quorum []any
	}
	var before, after monmap
	noError(t, c.cephJSON(t.Context(), &before, "mon", "dump"))
	w := c.startObjectWriter(t)
	c.lab.Node(t, node, control.Stop)
	c.untilReason(t, "StretchDegraded", "ArbiterDown")
	begun := time.Now()
	c.lab.MustKubectl(t, "label", "node", "node1", corev1.LabelTopologyZone+"=arbiter")
	c.lab.MustKubectl(t, "delete", "node", node)
	testlab.Until(t, stepTimeout, "five mons are in quorum with a new tiebreaker", func(ctx context.Context) error {
		if err := c.ready(ctx); err != nil {
			return err
		}
		err := c.cephJSON(ctx, &after, "mon", "dump")
		if err == nil && (after.Tiebreaker == before.Tiebreaker || len(after.Mons) != 5 || len(after.Quorum) != 5) {
			err = fmt.Errorf("tiebreaker %s, %d of %d mons", after.Tiebreaker, len(after.Quorum), len(after.Mons))
		}
		return err
	})
	measured(t, "stretch/arbiter/replacement", time.Since(begun))
	measured(t, "stretch/arbiter/pause", w.pause(t))
	measured(t, "stretch/arbiter/writes-verified", w.verify(t))
}

// untilReason waits until a condition of the CephCluster has the reason; "" means that it is absent.
func (c *cluster) untilReason(t *testing.T, condition, reason string) {
	t.Helper()
	testlab.Until(t, stepTimeout, fmt.Sprintf("%s has the reason %q", condition, reason), func(ctx context.Context) error {
		s, err := c.state(ctx)
		have, message := "", ""
		for _, x := range s.reports() {
			if x.Type == condition {
				have, message = x.Reason, x.Message
			}
		}
		if err == nil && have != reason {
			err = fmt.Errorf("it has %q: %s", have, message)
		}
		return err
	})
}

// writeObjects writes ten objects a second and prints the seconds that each took. When its input
// ends, it reads all of them back.
const writeObjects = `
import hashlib, rados, select, sys, time
content = lambda name: hashlib.sha256(name.encode()).digest() * 128
with rados.Rados(conffile="") as cluster, cluster.open_ioctx("replicapool") as pool:
    names = []
    while not select.select([sys.stdin], [], [], 0.1)[0]:
        name, begun = "%s-%d" % (sys.argv[1], len(names)), time.monotonic()
        pool.write_full(name, content(name))
        names.append(name)
        print(time.monotonic() - begun, flush=True)
    for name in names:
        assert pool.read(name) == content(name), name
`

// objectWriter runs writeObjects in the toolbox. Unlike a writer on a volume, it reaches every PG.
type objectWriter struct {
	stop    io.Closer
	done    chan error
	mu      sync.Mutex
	writes  int
	longest time.Duration
}

func (c *cluster) startObjectWriter(t *testing.T) *objectWriter {
	stdin, stop := io.Pipe()
	output, stdout := io.Pipe()
	w := &objectWriter{stop: stop, done: make(chan error, 1)}
	go func() {
		var stderr bytes.Buffer
		err := c.ceph.Exec(t.Context(), stdin, stdout, &stderr, "python3", "-c", writeObjects, uniqueName("object"))
		if err != nil {
			err = fmt.Errorf("%w: %s", err, &stderr)
		}
		w.done <- errors.Join(err, stdout.Close())
	}()
	go func() {
		for lines := bufio.NewScanner(output); lines.Scan(); {
			seconds, _ := strconv.ParseFloat(lines.Text(), 64) // it prints nothing else
			w.mu.Lock()
			w.writes, w.longest = w.writes+1, max(w.longest, time.Duration(seconds*float64(time.Second)))
			w.mu.Unlock()
		}
	}()
	w.pause(t)
	return w
}

// pause waits for 30 more writes, and returns the slowest since the previous call.
func (w *objectWriter) pause(t *testing.T) (longest time.Duration) {
	t.Helper()
	goal := 0
	testlab.Until(t, stepTimeout, "writes succeed", func(context.Context) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if len(w.done) > 0 {
			t.Fatalf("the writer has ended: %v", <-w.done)
		}
		if goal = cmp.Or(goal, w.writes+30); w.writes < goal {
			return fmt.Errorf("stalled after %d writes", w.writes)
		}
		longest, w.longest = w.longest, 0
		return nil
	})
	return longest
}

// verify stops the writer, fails if an acknowledged write is lost, and returns their number.
func (w *objectWriter) verify(t *testing.T) int {
	t.Helper()
	noError(t, w.stop.Close())
	select {
	case err := <-w.done:
		noError(t, err)
	case <-stepContext(t).Done():
		t.Fatal("the objects cannot be read back")
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.writes
}

// testStretchIsChecked breaks what surviving a zone depends on, in ways that leave Ceph working. node is in the zone west.
func testStretchIsChecked(t *testing.T, c *cluster, node string) {
	sh := c.terminal(t)
	c.untilReason(t, "StretchDegraded", "")
	c.toolboxScript(t, "ceph osd pool create by-hand 1 --autoscale-mode off; ceph osd pool application enable by-hand rbd; ceph osd crush rule create-replicated hosts default host")
	defer c.toolboxScript(t, "ceph osd pool rm by-hand by-hand --yes-i-really-really-mean-it; ceph osd crush rule rm hosts")

	const tool = "kubectl castellan -n rook-ceph ceph "
	const label = "kubectl label --overwrite node "
	for _, attempt := range []struct{ change, reason, undo string }{
		{change: tool + "osd pool set by-hand crush_rule hosts", reason: "PoolNotStretched", undo: tool + "osd pool set by-hand crush_rule default_stretch_cluster_rule"},
		{change: tool + "mon set election_strategy classic", reason: "ElectionStrategyChanged", undo: tool + "mon set election_strategy connectivity"},
		{change: tool + "osd out $(" + tool + "osd ls-tree east)", reason: "TooFewOSDs", undo: tool + "osd in $(" + tool + "osd ls-tree east)"},
		{change: label + node + " topology.kubernetes.io/zone=east", reason: "ZoneMismatch", undo: label + node + " topology.kubernetes.io/zone=west"},
	} {
		// Some releases of Ceph refuse a change in stretch mode, which protects just as well.
		if out, err := sh.command(stepContext(t), attempt.change).CombinedOutput(); err != nil {
			t.Logf("%s is refused: %s", attempt.change, out)
			continue
		}
		c.untilReason(t, "StretchDegraded", attempt.reason)
		t.Logf("after %s, Ceph says %s", attempt.change, c.toolboxScript(t, "ceph health"))

		sh.run(t, attempt.undo)
		c.untilReason(t, "StretchDegraded", "")
	}

	// The outages that follow expect both zones to have all data.
	testlab.Until(t, stepTimeout, "all PGs are clean", func(context.Context) error {
		states := c.toolboxScript(t, `ceph status -f json | jq -j '[.pgmap.pgs_by_state[].state_name] | join(" ")'`)
		return unless(states == "active+clean", "they are %s", states)
	})
}

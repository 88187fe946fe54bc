//go:build lab

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// stopLab is a cluster with block, file and S3 data.
type stopLab struct {
	diagnosis
	block, file ceph.PVC
	written     map[ceph.PVC]writerReport
	// flags is the result of cephFlags with those that the user has set.
	flags string
}

// TestStopAndStart follows docs/operations/stop-and-start.md. Its steps depend on each other.
// It covers a power cut while stopped, a forced stop under writes, the user's own flags, and a node in maintenance beyond the timeouts. It
// needs a lab of its own.
func TestStopAndStart(t *testing.T) {
	s := &stopLab{diagnosis: diagnosis{start(t, "e2estop", 3)}, written: map[ceph.PVC]writerReport{}}
	s.ceph.Patch = `{"spec":{"mgr":{"count":1},"disruptionManagement":{"managePodBudgets":true,"osdMaintenanceTimeout":1},
		"healthCheck":{"daemonHealth":{"mon":{"interval":"5s","timeout":"20s"}}}}}`
	s.up(t)
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{{"fill", s.fill}, {"stop", s.stop}, {"power cut", s.powerCut}, {"start", s.start}, {"force", s.force}, {"node maintenance", s.maintenance}} {
		s.ceph.Out = lineWriter{t}
		t.Run(step.name, step.run)
	}
}

// guide returns the arguments of a command, which must be a line of the guide, with node2 replaced.
func (*stopLab) guide(t *testing.T, line, node string) []string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repository, "docs/operations/stop-and-start.md"))
	if noError(t, err); !strings.Contains(string(text), line+"\n") {
		t.Fatalf("the guide lacks the command %q", line)
	}
	return strings.Fields(strings.TrimPrefix(strings.TrimPrefix(strings.ReplaceAll(line, "node2", node), "kubectl"), " castellan"))
}

func (s *stopLab) castellan(t *testing.T, line, node, pattern string) {
	t.Helper()
	fmt.Print(s.expect(t, "", strings.Join(s.guide(t, "kubectl castellan -n rook-ceph "+line, node), " "), 0, pattern))
}

func (s *stopLab) kubectl(t *testing.T, args ...string) string {
	t.Helper()
	return s.lab.MustKubectl(t, append([]string{"-n", ceph.Namespace}, args...)...)
}

// cephFlags describes all flags, and the OSDs that are down or out.
func (s *stopLab) cephFlags(ctx context.Context) (string, error) {
	var m struct {
		Flags   []string            `json:"flags_set"`
		Buckets map[string][]string `json:"crush_node_flags"`
		OSDs    []struct {
			In    int
			State []string
		}
	}
	err := s.cephJSON(ctx, &m, "osd", "dump")
	return fmt.Sprintf("%+v", m), err
}

// untilAsBefore waits for the user's flags, the first mons and a cluster that is Ready.
func (s *stopLab) untilAsBefore(t *testing.T) {
	t.Helper()
	testlab.Until(t, stepTimeout, "the cluster is as before", func(ctx context.Context) error {
		flags, err := s.cephFlags(ctx)
		in, _, monErr := s.quorum(ctx)
		return errors.Join(err, monErr, s.ready(ctx), unless(flags == s.flags, "flags %s, want %s", flags, s.flags),
			unless(slices.Equal(in, []string{"a", "b", "c"}), "mons %v", in))
	})
}

const stopObject = s3Prelude + "touch ca.crt; access=a secret=s; seq 200000 >data\n"

func (s *stopLab) fill(t *testing.T) {
	const pool = `{replicated: {size: 3}, parameters: {pg_num: "1", pg_autoscale_mode: "off"}}`
	s.lab.Apply(t, cephManifest("CephObjectStore", "e2e-store", "{metadataPool: "+pool+", dataPool: "+pool+"}"))
	s.blockStorage(t)
	s.fileStorage(t)
	s.kubectl(t, "patch", "cephfs", "myfs", "--type=merge", "-p", `{"spec":{"metadataServer":{"activeCount":2}}}`)
	s.kubectl(t, "wait", "--for=condition=Ready", "--timeout=3m", "cephobjectstore", "--all")
	s.toolboxScript(t, stopObject+`admin user create --uid=u --display-name=u --access-key=a --secret=s >/dev/null
s3 -X PUT $host/bucket; s3 -X PUT -H Content-Type:a/b --data-binary @data $host/bucket/data
ceph config set mon mon_osd_down_out_interval 20; ceph config set mon mon_osd_min_in_ratio 0.1
ceph osd set noscrub; ceph osd set-group noin osd.0`)
	s.untilRanks(t)
	var err error
	s.flags, err = s.cephFlags(t.Context())
	noError(t, err)
}

func (s *stopLab) untilRanks(t *testing.T) {
	t.Helper()
	testlab.Until(t, stepTimeout, "two ranks are active", func(ctx context.Context) error {
		out, err := s.ceph.Tool(ctx, nil, "ceph", "mds", "stat")
		return errors.Join(err, unless(strings.Count(string(out), "up:active") == 2, "%s", out))
	})
}

func (s *stopLab) stop(t *testing.T) {
	s.block, s.file = ceph.PVC{Namespace: "default", Name: "rbd-pvc"}, ceph.PVC{Namespace: "default", Name: "cephfs-pvc"}
	s.createExample(t, "default", "pvc-rbd.yaml")
	s.createExample(t, "default", "pvc-cephfs.yaml")
	block, file := s.startWriter(t, s.block, "node1"), s.startWriter(t, s.file, "node2")

	s.patch(t, `{"metadata":{"annotations":{"castellan.ceph.io/stop":"true"}}}`)
	testlab.Until(t, time.Minute, "the operator names the attached volume", func(ctx context.Context) error {
		_, err := s.try(ctx, "", "status", 0, "(?:Stop|Cause:) .*PVC default/rbd-pvc on node1")
		return err
	})
	s.castellan(t, "cluster start", "", "not stopped")

	cmd, out := (&replacements{cluster: s.cluster}).plugin(t, s.guide(t, "kubectl castellan -n rook-ceph cluster stop", "")...)
	out.waitFor(t, "default/"+block.pod.Name, "default/"+file.pod.Name)
	s.written[s.block], s.written[s.file] = block.stop(t), file.stop(t)
	begun := time.Now()
	defer func() { fmt.Print(out) }()
	out.waitFor(t, "the cluster is stopped on request (")
	noError(t, cmd.Wait())
	measured(t, "stop", time.Since(begun))
	if left := s.kubectl(t, "get", "pods", "-l", "ceph_daemon_type", "-o", "name"); left != "" {
		t.Errorf("pods are left:\n%s", left)
	}
	s.lab.Apply(t, readExample(t, "pvc-rbd.yaml", "rbd-pvc", "pending"))
	s.why(t, "pvc/pending -n default", `Cause: Ceph: the cluster is stopped on request.*\nDo: .*cluster start`)
	s.castellan(t, "status", "", "(?s)the cluster is stopped on request.*Phase +Stopped")
	s.kubectl(t, "wait", `--for=jsonpath={.status.conditions[?(@.type=="Ready")].reason}=ClusterStopped`, "cephfs,cephblockpool,cephobjectstore", "--all")
}

// powerCut lasts longer than the timeouts of the mons and the OSDs.
func (s *stopLab) powerCut(t *testing.T) {
	nodes := []string{"node1", "node2", "node3"}
	for _, node := range nodes {
		s.lab.Node(t, node, control.Stop)
	}
	time.Sleep(30 * time.Second)
	for _, node := range nodes {
		s.lab.Node(t, node, control.Start)
	}
	testlab.Until(t, stepTimeout, "the toolbox and the operator run", func(ctx context.Context) error {
		_, toolErr := s.ceph.Tool(ctx, nil, "true")
		_, err := s.operatorProcess(ctx)
		return errors.Join(toolErr, err)
	})
	s.castellan(t, "status", "", "Phase +Stopped")
}

func (s *stopLab) start(t *testing.T) {
	begun := time.Now()
	s.castellan(t, "cluster start", "", "all daemons were started")
	measured(t, "start", time.Since(begun))
	s.untilAsBefore(t)
	measured(t, "start until Ready", time.Since(begun))
	s.untilRanks(t)
	// Only a rank that has stopped cleanly goes through up:starting instead of replaying its journal.
	if log := s.kubectl(t, "logs", "--tail=-1", "-l", "app=rook-ceph-mds", "-c", "mds"); !strings.Contains(log, "--> up:starting") || strings.Contains(log, "--> up:replay") {
		t.Error("the journals were not flushed")
	}
	s.verifyAll(t)
	s.lab.MustKubectl(t, "-n", "default", "wait", "--for=jsonpath={.status.phase}=Bound", "--timeout=3m", "pvc/pending")
}

func (s *stopLab) verifyAll(t *testing.T) {
	t.Helper()
	for pvc, r := range s.written {
		s.verify(t, pvc, "node3", r)
	}
	s.toolboxScript(t, stopObject+`s3 --retry 20 --retry-delay 3 --retry-all-errors $host/bucket/data | cmp - data; s3 -X PUT $host/bucket-$(date +%s)`)
	s.readBack(t)
}

// force stops the cluster under writers and with the user's own noout. The operator keeps running.
func (s *stopLab) force(t *testing.T) {
	s.toolboxScript(t, "ceph osd set noout")
	block, file := s.startWriter(t, s.block, "node1"), s.startWriter(t, s.file, "node2")
	fmt.Print(s.expect(t, "", "-n rook-ceph cluster stop --force", 0, "is stopped on request"))
	s.castellan(t, "cluster start", "", "all daemons were started")
	s.written[s.block], s.written[s.file] = block.stop(t), file.stop(t)
	testlab.Until(t, stepTimeout, "the cluster is Ready", s.ready)
	s.toolboxScript(t, "ceph osd dump | grep ^flags; ceph osd unset noout", "noout")
	s.untilAsBefore(t)
	s.verifyAll(t)
}

func (s *stopLab) maintenance(t *testing.T) {
	busy := []string{s.nodeOf(t, "app=rook-ceph-tools"), s.nodeOf(t, "app=rook-ceph-operator")}
	node := slices.DeleteFunc([]string{"node3", "node2", "node1"}, func(n string) bool { return slices.Contains(busy, n) })[0]
	s.lab.MustKubectl(t, "-n", "default", "delete", "pods", "--all")
	// Two nodes have no room for four MDSs, so their PodDisruptionBudget would block the drain.
	s.kubectl(t, "patch", "cephfs", "myfs", "--type=merge", "-p", `{"spec":{"metadataServer":{"activeCount":1}}}`)
	// Which two remain depends on which one holds rank 0.
	testlab.Until(t, 2*time.Minute, "two MDSs remain", func(context.Context) error {
		left := strings.Fields(s.kubectl(t, "get", "deployments", "-l", "app=rook-ceph-mds", "-o", "name"))
		return unless(len(left) == 2, "%v", left)
	})
	s.castellan(t, "node maintenance start node2", node, "is in maintenance")
	s.lab.MustKubectl(t, append(s.guide(t, "kubectl drain node2 --ignore-daemonsets --delete-emptydir-data", node), "--timeout=90s")...)
	s.lab.Node(t, node, control.Stop)
	// The drain's noout expires after a minute, and the mon's timeout after 40 seconds.
	testlab.Until(t, stepTimeout, "the drain's flag has expired", func(context.Context) error {
		state := s.kubectl(t, "get", "configmap", "rook-ceph-pdbstatemap", "-o", "jsonpath={.data.set-no-out}")
		return unless(state == "false", "set-no-out is %q", state)
	})
	time.Sleep(30 * time.Second)
	s.toolboxScript(t, "ceph osd stat", "2 up", "3 in")
	if last := s.kubectl(t, "get", "configmap", "rook-ceph-mon-endpoints", "-o", "jsonpath={.data.maxMonId}"); last != "2" {
		t.Errorf("a mon failover has begun: maxMonId is %s", last)
	}
	s.castellan(t, "status", "", "(?s)not replaced during the node maintenance.*Maintenance +node/"+node+": the mons of "+node)
	s.lab.Node(t, node, control.Start)
	s.lab.MustKubectl(t, s.guide(t, "kubectl uncordon node2", node)...)
	s.castellan(t, "node maintenance stop node2", node, "no longer in maintenance")
	s.untilAsBefore(t)
	s.readBack(t)
}

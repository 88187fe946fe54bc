//go:build lab

package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/disk"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// testAddNode starts a new node and checks that its disk becomes an OSD automatically.
func testAddNode(t *testing.T, c *cluster, name string) {
	if _, err := c.lab.Kube().CoreV1().Nodes().Get(t.Context(), name, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		t.Skipf("%s was added before: %v", name, err)
	}
	begun := time.Now()
	c.lab.Node(t, name, control.Start)
	testlab.Until(t, stepTimeout, name+" is Ready", func(ctx context.Context) error { return c.nodeReady(ctx, name) })
	ready := time.Now()
	measured(t, "node-added/from-start-to-Ready", ready.Sub(begun))
	c.ceph.OSDs++
	testlab.Until(t, stepTimeout, "an OSD of the node is up", func(ctx context.Context) error {
		s, err := c.state(ctx)
		if err == nil && s.Status.OSD.Up != c.ceph.OSDs {
			err = fmt.Errorf("%d OSDs are up", s.Status.OSD.Up)
		}
		return err
	})
	measured(t, "node-added/from-Ready-to-OSD-up", time.Since(ready))
	if got := c.nodeOf(t, fmt.Sprintf("app=rook-ceph-osd,topology-location-host=%s", name)); got != "" && got != name {
		t.Errorf("the new OSD runs on %s", got)
	}
	c.untilHealthy(t, stepTimeout, c.ceph.OSDs)
	measured(t, "node-added/until-clean", time.Since(ready))
}

// nodeReady returns nil if the Node is Ready.
func (c *cluster) nodeReady(ctx context.Context, name string) error {
	n, err := c.lab.Kube().CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	for _, cond := range n.Status.Conditions {
		if cond.Type == corev1.NodeReady && cond.Status == corev1.ConditionTrue {
			return nil
		}
	}
	return errors.New("it is not")
}

// testSpecEdits changes mutable fields and makes invalid edits. Each invalid edit must produce a
// condition naming the field and change nothing.
func testSpecEdits(t *testing.T, c *cluster) {
	option := func(ctx context.Context) (string, error) {
		var dump []struct{ Section, Name, Value string }
		if err := c.cephJSON(ctx, &dump, "config", "dump"); err != nil {
			return "", err
		}
		for _, o := range dump {
			if o.Section == "global" && o.Name == "osd_max_backfills" {
				return o.Value, nil
			}
		}
		return "", nil
	}
	for _, e := range []struct{ name, patch, want string }{
		{"set", `{"spec":{"cephConfig":{"global":{"osd_max_backfills":"2"}}}}`, "2"},
		{"changed", `{"spec":{"cephConfig":{"global":{"osd_max_backfills":"3"}}}}`, "3"},
		{"removed", `{"spec":{"cephConfig":null}}`, ""},
	} {
		begun := time.Now()
		c.patch(t, e.patch)
		testlab.Until(t, stepTimeout, "the option is "+e.name, func(ctx context.Context) error {
			got, err := option(ctx)
			if err == nil && got != e.want {
				err = fmt.Errorf("it is %q", got)
			}
			return err
		})
		measured(t, "spec-edit/option-"+e.name, time.Since(begun))
	}
	before := c.objects(t, desiredState)
	for _, e := range []struct{ name, field, wrong, right string }{
		{"no-regexp", "deviceFilter", `{"spec":{"storage":{"deviceFilter":"sd["}}}`, `{"spec":{"storage":{"deviceFilter":null}}}`},
		{"no-such-node", "node9", `{"spec":{"storage":{"useAllNodes":false,"nodes":[{"name":"node9"},{"name":"node1"},{"name":"node2"},{"name":"node3"},{"name":"node4"}]}}}`,
			`{"spec":{"storage":{"useAllNodes":true,"nodes":null}}}`},
		{"invalid-value", "spec.storage.config[osdsPerDevice]", `{"spec":{"storage":{"config":{"osdsPerDevice":"two"}}}}`, `{"spec":{"storage":{"config":null}}}`},
		{"no-such-device", "/dev/nowhere", `{"spec":{"storage":{"useAllDevices":false,"devices":[{"name":"/dev/nowhere"}]}}}`,
			`{"spec":{"storage":{"useAllDevices":true,"devices":null}}}`},
	} {
		begun := time.Now()
		c.patch(t, e.wrong)
		testlab.Until(t, stepTimeout, "a condition names "+e.field, func(ctx context.Context) error {
			return c.reportsProblem(ctx, "rook-ceph", e.field)
		})
		measured(t, "bad-spec/"+e.name+"-is-named", time.Since(begun))
		c.patch(t, e.right)
		testlab.Until(t, stepTimeout, "the cluster is Ready", c.ready)
	}
	c.second(t)
	c.untilHealthy(t, stepTimeout, c.ceph.OSDs)
	// The CephCluster's own generation and conditions are expected to change.
	after := c.objects(t, desiredState)
	for _, m := range []map[string]string{before, after} {
		delete(m, "cephclusters/rook-ceph")
	}
	if diff := changes(daemonsOf(before), daemonsOf(after)); len(diff) > 0 {
		t.Errorf("specs that cannot be have changed:\n%s", strings.Join(diff, "\n"))
	}
}

// reportsProblem returns nil if a CephCluster condition mentions the given problem.
func (c *cluster) reportsProblem(ctx context.Context, name, what string) error {
	s, err := c.stateOf(ctx, name)
	if err != nil {
		return err
	}
	for _, cond := range s.reports() {
		if cond.Status == "False" && strings.Contains(cond.Message, what) {
			return nil
		}
	}
	return errors.New("none does")
}

// second checks that a second CephCluster in the namespace is rejected with a reference to the
// first.
func (c *cluster) second(t *testing.T) {
	t.Helper()
	first, err := c.dyn.Resource(clusters).Namespace(ceph.Namespace).Get(t.Context(), "rook-ceph", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	const name = "another"
	c.refused(t, name, first.Object["spec"], "rook-ceph already exists")
}

// refused creates an invalid CephCluster, waits for the expected condition, and deletes it.
func (c *cluster) refused(t *testing.T, name string, spec any, why string) {
	t.Helper()
	u := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "ceph.rook.io/v1", "kind": "CephCluster", "spec": spec,
		"metadata": map[string]any{"name": name, "namespace": ceph.Namespace},
	}}
	begun := time.Now()
	if _, err := c.dyn.Resource(clusters).Namespace(ceph.Namespace).Create(t.Context(), u, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	testlab.Until(t, time.Minute, "a condition of "+name+" says "+why, func(ctx context.Context) error {
		return c.reportsProblem(ctx, name, why)
	})
	measured(t, "bad-spec/"+name+"-is-reported", time.Since(begun))
	begun = time.Now()
	c.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "cephcluster", name, "--timeout=60s")
	measured(t, "bad-spec/"+name+"-deleted", time.Since(begun))
}

// testInvalidFirstCluster checks that invalid CephClusters in an empty namespace create no
// daemons.
func testInvalidFirstCluster(t *testing.T, c *cluster) {
	if err := c.ceph.Install(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.lab.MustKubectl(t, "-n", ceph.Namespace, "rollout", "status", "deployment/rook-ceph-operator", "--timeout=120s")
	text, err := os.ReadFile(filepath.Join(repository, "lab/ceph/files/cluster.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range []struct {
		name  string
		field []string
		value any
		why   string
	}{
		{"forbidden-directory", []string{"dataDirHostPath"}, "/etc/ceph", "spec.dataDirHostPath"},
		{"parent-directory", []string{"dataDirHostPath"}, "/var/lib/../rook", "spec.dataDirHostPath"},
	} {
		var u unstructured.Unstructured
		if err := yaml.Unmarshal(text, &u.Object); err != nil {
			t.Fatal(err)
		}
		if err := unstructured.SetNestedField(u.Object, e.value, append([]string{"spec"}, e.field...)...); err != nil {
			t.Fatal(err)
		}
		c.refused(t, e.name, u.Object["spec"], e.why)
		for _, kind := range []string{"deployments", "pods"} {
			for name := range strings.FieldsSeq(c.lab.MustKubectl(t, "-n", ceph.Namespace, "get", kind, "-l", "app in (rook-ceph-mon, rook-ceph-mgr, rook-ceph-osd, rook-ceph-osd-prepare)", "-o", "name")) {
				t.Errorf("%s: %s was made", e.name, name)
			}
		}
	}
}

// daemonsOf are the Deployments, Services and pods of daemons.
func daemonsOf(objects map[string]string) map[string]string {
	out := map[string]string{}
	for name, v := range objects {
		for _, kind := range []string{"deployments/", "services/", "pods/rook-ceph-mon-", "pods/rook-ceph-mgr-"} {
			if strings.HasPrefix(name, kind) {
				out[name] = v
			}
		}
		if strings.HasPrefix(name, "pods/rook-ceph-osd-") && !strings.HasPrefix(name, "pods/rook-ceph-osd-prepare") {
			out[name] = v
		}
	}
	return out
}

// disks returns the content of every lab disk, by node and slot.
func (c *cluster) disks(t *testing.T) map[string]string {
	t.Helper()
	out := map[string]string{}
	for _, n := range c.lab.Status(t).Nodes {
		for i, d := range n.Disks {
			out[fmt.Sprintf("%s/%d", n.Name, i)] = d.Content.String()
		}
	}
	return out
}

// stores returns the mon and OSD directories on the nodes.
func (c *cluster) stores(t *testing.T) []string {
	t.Helper()
	var out []string
	for _, n := range c.lab.Status(t).Nodes {
		r, err := c.lab.Exec(t.Context(), n.Name, "find", "/var/lib/rook", "-mindepth", "1", "-maxdepth", "2", "-not", "-name", "exporter")
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(r.Stdout) {
			out = append(out, n.Name+":"+strings.TrimSpace(line))
		}
	}
	slices.Sort(out)
	return out
}

// gone waits until the CephCluster is deleted.
func (c *cluster) gone(t testing.TB) {
	t.Helper()
	testlab.Until(t, stepTimeout, "the CephCluster is gone", func(ctx context.Context) error {
		s, err := c.state(ctx)
		if apierrors.IsNotFound(err) {
			return nil
		}
		_, msg := s.condition("DeletionIsBlocked")
		return errors.Join(err, fmt.Errorf("it is still there: %s: %s", s.Status.Message, msg))
	})
}

// nothingLeft waits until all cluster objects except kept are deleted.
func (c *cluster) nothingLeft(t testing.TB, kept ...string) {
	t.Helper()
	users := map[string]bool{
		"configmaps/rook-ceph-operator-config": true, "configmaps/rook-config-override": true, "configmaps/kube-root-ca.crt": true,
		"deployments/rook-ceph-operator": true, "deployments/rook-ceph-tools": true, "services/rook-ceph-operator-metrics": true,
		"configmaps/castellan-state": true,
	}
	for _, name := range kept {
		users[name] = true
	}
	testlab.Until(t, stepTimeout, "nothing of the cluster is left in the namespace", func(context.Context) error {
		var left []string
		for name := range c.objects(t, func(u *unstructured.Unstructured) string { return u.GetName() }) {
			// The toolbox belongs to the test and is reused for the next cluster.
			if !users[name] && !strings.HasPrefix(name, "serviceaccounts/") && !strings.HasPrefix(name, "pods/rook-ceph-operator-") && !strings.HasPrefix(name, "pods/rook-ceph-tools-") {
				left = append(left, name)
			}
		}
		if len(left) > 0 {
			slices.Sort(left)
			return fmt.Errorf("left: %s", strings.Join(left, ", "))
		}
		return nil
	})
}

// TestDeletion deletes a cluster without cleanup confirmation, leaving hosts untouched, and then with
// confirmation, destroying its data. Each subtest leaves a cluster for the next.
func TestDeletion(t *testing.T) {
	// Small disks, as each byte of them is written and read.
	c := startWith(t, "e2edelete", testlab.Options{Nodes: 3, Disks: 1, DiskSize: "6Gi"})
	c.up(t)
	step := func(name string, run func(*testing.T)) {
		c.untilHealthy(t, stepTimeout, c.ceph.OSDs)
		for where, what := range c.disks(t) {
			if !strings.HasPrefix(what, "osd.") {
				t.Fatalf("disk %s holds %s", where, what)
			}
		}
		if !t.Run(name, run) {
			t.FailNow()
		}
	}
	step("without confirmation", func(t *testing.T) {
		before := c.disks(t)
		pool := "{apiVersion: ceph.rook.io/v1, kind: CephBlockPool, metadata: {name: needed, namespace: rook-ceph}, spec: {failureDomain: host, replicated: {size: 3}}}"
		c.lab.Apply(t, pool)
		begun := time.Now()
		c.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "cephcluster", "rook-ceph", "--wait=false")
		testlab.Until(t, stepTimeout, "the deletion is blocked by the pool", func(ctx context.Context) error {
			s, err := c.state(ctx)
			if err != nil {
				return err
			}
			if status, msg := s.condition("DeletionIsBlocked"); status != "True" || !strings.Contains(msg, "needed") {
				return fmt.Errorf("DeletionIsBlocked is %s: %s", status, msg)
			}
			return nil
		})
		measured(t, "deletion/until-blocker-is-named", time.Since(begun))
		if err := c.healthy(t.Context(), c.ceph.OSDs); err != nil {
			t.Errorf("a deletion that is blocked has changed the cluster: %v", err)
		}
		c.readBack(t)
		begun = time.Now()
		c.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "cephblockpool", "needed", "--timeout=60s")
		c.gone(t)
		measured(t, "deletion/without-confirmation", time.Since(begun))
		kept := []string{"secrets/rook-ceph-mon", "configmaps/rook-ceph-mon-endpoints", "services/rook-ceph-mon-a", "services/rook-ceph-mon-b", "services/rook-ceph-mon-c"}
		for _, n := range c.lab.Status(t).Nodes {
			kept = append(kept, "configmaps/rook-ceph-osd-"+n.Name+"-status")
		}
		c.nothingLeft(t, kept...)
		if diff := changes(before, c.disks(t)); len(diff) > 0 {
			t.Errorf("disks were touched:\n%s", strings.Join(diff, "\n"))
		}
		mons := 0
		for _, s := range c.stores(t) {
			if strings.Contains(s, "/mon-") && strings.HasSuffix(s, "/data") {
				mons++
			}
		}
		if mons != 3 {
			t.Errorf("%d of 3 stores of mons are left: %v", mons, c.stores(t))
		}
		// A new CephCluster adopts the retained cluster and its data.
		ctx, cancel := context.WithTimeout(t.Context(), 2*stepTimeout)
		defer cancel()
		begun = time.Now()
		if _, err := c.ceph.Up(ctx); err != nil {
			t.Fatalf("taking the cluster up again: %v", err)
		}
		measured(t, "deletion/until-taken-up-again", time.Since(begun))
		c.readBack(t)
	})
	step("yes-really-destroy-data", func(t *testing.T) {
		if c.unwiped(t, false) == nil {
			t.Fatal("no disk has anything of an OSD at its ends or where copies of the label are: the search would show nothing")
		}
		c.destroy(t, `{"confirmation":"yes-really-destroy-data"}`, "deletion/with-confirmation")
		if err := c.unwiped(t, false); err != nil {
			t.Error(err)
		}
		// Cleaned hosts can be reused immediately.
		ctx, cancel := context.WithTimeout(t.Context(), 2*stepTimeout)
		defer cancel()
		stages, err := c.ceph.Up(ctx)
		measuredStages(t, stages)
		if err != nil {
			t.Fatalf("a new cluster on the cleaned hosts: %v", err)
		}
		c.searchSecrets(t)
	})
	step("every byte overwritten", func(t *testing.T) {
		if c.unwiped(t, true) == nil {
			t.Fatal("no disk has a byte that is not zero: the search would show nothing")
		}
		c.destroy(t, `{"confirmation":"yes-really-destroy-data","sanitizeDisks":{"method":"complete","dataSource":"zero","iteration":1}}`, "deletion/every-byte-overwritten")
		if err := c.unwiped(t, true); err != nil {
			t.Error(err)
		}
	})
}

// destroy deletes the cluster with a cleanupPolicy that destroys its data, and fails the
// test when anything is left of it.
func (c *cluster) destroy(t *testing.T, policy, name string) {
	t.Helper()
	c.patch(t, `{"spec":{"cleanupPolicy":`+policy+`}}`)
	begun := time.Now()
	c.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "cephcluster", "rook-ceph", "--wait=false")
	c.gone(t)
	measured(t, name, time.Since(begun))
	c.nothingLeft(t)
	measured(t, name+"/until-nothing-is-left", time.Since(begun))
	c.remains(t)
	c.clean(t)
}

// remains logs everything left in the namespace and on the hosts.
func (c *cluster) remains(t *testing.T) {
	t.Helper()
	kinds := strings.Fields(c.lab.MustKubectl(t, "api-resources", "--verbs=list", "--namespaced", "-o", "name"))
	kinds = slices.DeleteFunc(kinds, func(k string) bool { return k == "events" || k == "events.events.k8s.io" })
	names := strings.Fields(c.lab.MustKubectl(t, "-n", ceph.Namespace, "get", strings.Join(kinds, ","), "-o", "name"))
	slices.Sort(names)
	t.Logf("left in the namespace: %s", strings.Join(slices.Compact(names), " "))
	for _, n := range c.lab.Status(t).Nodes {
		r, err := c.lab.Exec(t.Context(), n.Name, "find", "/var/lib/rook", "/run/ceph", "/var/lib/ceph")
		if err != nil {
			t.Fatal(err)
		}
		t.Logf("left on %s: %s", n.Name, strings.Join(strings.Fields(r.Stdout+r.Stderr), " "))
	}
}

// unwiped returns an error if a disk has non-zero bytes. Unless all is set, it checks only 16 MiB
// at each end and the BlueStore label copy at 1 GiB; lab disks are too small for later copies.
func (c *cluster) unwiped(t *testing.T, all bool) error {
	t.Helper()
	const edge = 16 << 20
	var wrong []error
	for _, n := range c.lab.Status(t).Nodes {
		for _, d := range n.Disks {
			parts := [][2]int64{{0, edge}, {1 << 30, 1<<30 + 4096}, {d.Size - edge, d.Size}}
			if all {
				parts = [][2]int64{{0, d.Size}}
			}
			for _, p := range parts {
				begun := time.Now()
				at, err := notZero(d.Name(), p[0], p[1])
				if err != nil {
					t.Fatal(err)
				}
				if at >= 0 {
					wrong = append(wrong, fmt.Errorf("disk %s of %s has a byte that is not zero at %d", d.Name(), n.Name, at))
				}
				t.Logf("read bytes %d to %d of %s in %.1fs", p[0], p[1], d.Name(), time.Since(begun).Seconds())
			}
		}
	}
	return errors.Join(wrong...)
}

// notZero returns the offset of the first non-zero byte in [from, to) of a loop device's backing
// file, or -1.
func notZero(device string, from, to int64) (int64, error) {
	path, err := os.ReadFile(filepath.Join("/sys/block", device, "loop/backing_file"))
	if err != nil {
		return 0, err
	}
	f, err := os.Open(strings.TrimSpace(string(path)))
	if err != nil {
		return 0, err
	}
	defer func() { _ = f.Close() }()
	buf, zero := make([]byte, 1<<20), make([]byte, 1<<20)
	for at := from; at < to; at += int64(len(buf)) {
		buf = buf[:min(int64(len(buf)), to-at)]
		if _, err := f.ReadAt(buf, at); err != nil {
			return 0, err
		}
		if !bytes.Equal(buf, zero[:len(buf)]) {
			return at + int64(bytes.IndexFunc(buf, func(r rune) bool { return r != 0 })), nil
		}
	}
	return -1, nil
}

// TestDeletionDuringReplacement destroys a cluster in which one OSD waits for its disk and
// another is being drained.
func TestDeletionDuringReplacement(t *testing.T) {
	r := replaceable(t)
	r.seen = r.follow(t)
	a, b, _ := r.pairs(t)
	r.request(t, a)
	r.untilReady(t, a)
	r.flags(t, "set", "norebalance", "nobackfill")
	r.request(t, b)
	r.deploymentUntil(t, b.id, "accepted", has(runningAnnotation))
	r.patch(t, `{"spec":{"cleanupPolicy":{"confirmation":"yes-really-destroy-data"}}}`)
	begun := time.Now()
	r.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "cephcluster", "rook-ceph", "--wait=false")
	r.gone(t)
	measured(t, "deletion/during-replacements", time.Since(begun))
	r.nothingLeft(t)
	r.remains(t)
	r.clean(t)
	if err := r.unwiped(t, false); err != nil {
		t.Error(err)
	}
}

// clean fails the test unless all hosts have been cleaned.
func (c *cluster) clean(t *testing.T) {
	t.Helper()
	for where, what := range c.disks(t) {
		if what != disk.Blank {
			t.Errorf("disk %s holds %s", where, what)
		}
	}
	if left := c.stores(t); len(left) > 0 {
		t.Errorf("left on hosts: %v", left)
	}
}

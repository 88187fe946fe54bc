//go:build lab

package e2e

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// diagnosis is a cluster with the example pool, StorageClass and CSI driver.
type diagnosis struct{ *cluster }

var (
	// diagnosing matches a command line whose output is a diagnosis, with or without "kubectl castellan".
	diagnosing = regexp.MustCompile(`(?:^|castellan )(?:-\S+ \S+ )*(?:why|status|health|verify)\b`)
	// continuation matches a line break within one cause, remedy or field, whose further lines are indented beyond its label.
	continuation = regexp.MustCompile(`\n {7,}`)
)

// unwrap puts each cause, remedy and field of a diagnosis on one line, so that a pattern need not know where it wraps.
// What a cause affects joins the cause's line. The output of any other command line stays as it is.
func unwrap(line string, out []byte) []byte {
	if !diagnosing.MatchString(line) {
		return out
	}
	return continuation.ReplaceAll(out, []byte(" "))
}

// try runs the plugin, and fails unless it exits with code and its output matches the pattern.
func (d diagnosis) try(ctx context.Context, stdin, line string, code int, pattern string) (string, error) {
	cmd := exec.CommandContext(ctx, filepath.Join(binDir(), "kubectl-castellan"), append([]string{"--kubeconfig", d.lab.Kubeconfig}, strings.Fields(line)...)...)
	cmd.Stdin = strings.NewReader(stdin)
	out, _ := cmd.CombinedOutput()
	out = unwrap(line, out)
	if got := cmd.ProcessState.ExitCode(); got != code || !regexp.MustCompile(pattern).Match(out) {
		return "", fmt.Errorf("%s: want exit code %d and %q, got %d:\n%s", line, code, pattern, got, out)
	}
	return string(out), nil
}

func (d diagnosis) expect(t testing.TB, stdin, line string, code int, pattern string) string {
	t.Helper()
	out, err := d.try(stepContext(t), stdin, line, code, pattern)
	if err != nil {
		t.Error(err)
	}
	return out
}

// why waits for an answer that matches the pattern.
func (d diagnosis) why(t *testing.T, subject, pattern string) (out string) {
	t.Helper()
	testlab.Until(t, stepTimeout, "why "+subject, func(ctx context.Context) (err error) {
		out, err = d.try(ctx, "", "why "+subject, 0, pattern)
		return err
	})
	fmt.Printf("$ kubectl castellan why %s\n%s", subject, out)
	return out
}

// obey runs the kubectl commands that an answer recommends, without those for the warnings beside a problem.
func (d diagnosis) obey(t *testing.T, answer string) {
	t.Helper()
	answer, _, _ = strings.Cut(answer, "\nIt also has ")
	for _, m := range regexp.MustCompile(`(?m)^Do: +(?:.*: )?kubectl (.*)`).FindAllStringSubmatch(answer, -1) {
		d.lab.MustKubectl(t, strings.Fields(m[1])...)
	}
}

func cephManifest(kind, name, spec string) string {
	return fmt.Sprintf("---\napiVersion: ceph.rook.io/v1\nkind: %s\nmetadata: {name: %s, namespace: rook-ceph}\nspec: %s\n", kind, name, spec)
}

// TestDiagnose runs the plugin's read-only commands, and follows docs/operations/troubleshooting.md
// through three failures.
// These are a missing pool, stopped OSDs and no quorum. A large rbd export runs with and without a cut connection.
func TestDiagnose(t *testing.T) {
	d := diagnosis{start(t, "e2ediagnose", 3)}
	d.up(t)
	d.blockStorage(t)
	t.Run("tools", d.tools)
	t.Run("large export", d.largeExport)
	t.Run("healthy", func(t *testing.T) {
		for _, line := range everydayCommands {
			d.expect(t, osdEdit, line, 0, "")
		}
	})
	t.Run("plan", d.plan)
	t.Run("bundle", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "bundle.tar.gz")
		fmt.Print(d.expect(t, "", "support-bundle "+file, 0, "Wrote"))
		all, err := exec.CommandContext(t.Context(), "tar", "-xzOf", file).Output()
		noError(t, err)
		if !strings.Contains(string(all), "pg_stats") || !strings.Contains(string(all), "bluestore(") {
			t.Error("the bundle lacks Ceph's state or the logs")
		}
		for name, key := range d.keys(t) {
			if strings.Contains(string(all), key) {
				t.Errorf("the bundle has the key %s", name)
			}
		}
	})
	bound := func(t *testing.T, name string) {
		_, err := d.ceph.WaitBound(stepContext(t), ceph.PVC{Namespace: "default", Name: name})
		noError(t, err)
	}
	t.Run("missing pool", func(t *testing.T) {
		d.createExample(t, "default", "storageclass-rbd.yaml", "rook-ceph-block", "fast", "replicapool", "fast")
		d.createExample(t, "default", "pvc-rbd.yaml", "rook-ceph-block", "fast", "rbd-pvc", "logs")
		d.why(t, "pvc/logs", "Cause: pool fast: does not exist")
		d.lab.Apply(t, cephManifest("CephBlockPool", "fast", "{replicated: {size: 3}, deviceClass: nvme}"))
		d.why(t, "pvc/logs", "Cause: CephBlockPool rook-ceph/fast: .*nvme")
		d.lab.Apply(t, cephManifest("CephBlockPool", "fast", "{replicated: {size: 3}}"))
		bound(t, "logs")
	})
	t.Run("stopped OSDs", func(t *testing.T) {
		node := d.nodeOf(t, "osd=1")
		d.lab.MustKubectl(t, "cordon", node)
		d.lab.MustKubectl(t, "-n", ceph.Namespace, "scale", "deployment", "rook-ceph-osd-0", "--replicas=0")
		d.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "pod", "-l", "osd=1")
		d.createExample(t, "default", "pvc-rbd.yaml", "rbd-pvc", "data")
		answer := d.why(t, "pvc/data", "(?s)Cause: [^\n]*osd.0 is scaled to 0[^\n]*serve no I/O.*Cause: Node "+node+": cordoned")
		d.why(t, "cluster", "Cause: Node "+node)
		d.why(t, "node/"+node, "cordoned")
		fmt.Print(d.expect(t, "", "health", 2, "Cause: Node "+node))
		d.obey(t, answer)
		bound(t, "data")
	})
	t.Run("no quorum", func(t *testing.T) {
		d.lab.MustKubectl(t, "cordon", d.nodeOf(t, "mon=b"), d.nodeOf(t, "mon=c"))
		d.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "pod", "-l", "mon in (b,c)")
		answer := d.why(t, "cluster", "(?s)Cause: Node[^\n]*mons do not answer.*Cause: Node")
		d.expect(t, "", "ceph daemon mon.a mon_status", 0, "probing|electing")
		fmt.Print(d.expect(t, "", "ceph status", 1, "timed out"))
		d.expect(t, cephManifest("CephBlockPool", "x", "{replicated: {size: 3}}"), "plan -f -", 1, "error: cannot plan without Ceph")
		d.obey(t, answer)
		d.why(t, "pvc/data", `No problem found|has \d+ warnings?\.`)
		d.readBack(t)
	})
}

func (d diagnosis) tools(t *testing.T) {
	data := strings.Repeat("\x00\x1b\xff\r\n", 1<<20)
	d.expect(t, data, "rados -p replicapool put binary -", 0, "^$")
	if d.expect(t, "", "rados -p replicapool get binary -", 0, "") != data {
		t.Error("the object has changed")
	}
	d.expect(t, "", "-n rook-ceph ceph -s", 0, "health: ")
	d.expect(t, "", "rbd info replicapool/absent", 2, "No such file")
	d.expect(t, "", "radosgw-admin --version", 0, "ceph version")
	d.expect(t, "", "__complete why osd.", 0, "osd.2")
	for _, bad := range []string{"-n default ceph -s", "--as nobody ceph -s", "ceph daemon osd.99 version", "why osd.99", "--operator-namespace default rados df"} {
		fmt.Print(d.expect(t, "", bad, 1, "^error: .*\n$"))
	}

	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	go func() { _, _ = d.try(ctx, "", "ceph --watch-warn", 0, "") }()
	for _, want := range []bool{true, false} {
		testlab.Until(t, 30*time.Second, "the tool runs only as long as the plugin", func(ctx context.Context) error {
			if runs := exec.CommandContext(ctx, "pgrep", "-f", "bin/ceph --watch-warn").Run() == nil; runs != want {
				return fmt.Errorf("running: %v", runs)
			}
			return nil
		})
		kill()
	}
}

// everydayCommands succeed in a healthy cluster. osdEdit is their input.
var (
	everydayCommands = []string{"status", "health", "why cluster", "why sc/rook-ceph-block", "plan -f -", "ceph status"}
	osdEdit          = cephManifest("CephCluster", "rook-ceph", "{resources: {osd: {requests: {cpu: 11m}}}}")
)

// BenchmarkPlugin reports the median time of three runs of each everyday command.
func BenchmarkPlugin(b *testing.B) {
	d := diagnosis{start(b, "e2ediagnose", 3)}
	d.up(b)
	d.blockStorage(b)
	d.untilHealthy(b, stepTimeout, d.ceph.OSDs)
	for _, line := range everydayCommands {
		var took []time.Duration
		for range 3 {
			began := time.Now()
			d.expect(b, osdEdit, line, 0, "")
			took = append(took, time.Since(began))
		}
		slices.Sort(took)
		measured(b, "kubectl castellan "+line, took[1].Round(10*time.Millisecond))
	}
}

// plan checks that the planned daemons restart and no others, and only once the edit is applied.
func (d diagnosis) plan(t *testing.T) {
	const spec = `{"annotations":{"osd":{"planned":"yes"}},"cephConfig":{"osd":{"osd_max_scrubs":"2"}}}`
	before, err := d.deployments(t.Context())
	noError(t, err)
	check := func(scrubs string, want ...string) {
		now, err := d.deployments(t.Context())
		noError(t, err)
		for name, old := range before {
			next := now[name]
			if restarted := old.Spec.Template.String() != next.Spec.Template.String(); restarted != slices.Contains(want, name) {
				t.Errorf("%s restarted: %v", name, restarted)
			}
		}
		d.expect(t, "", "ceph config get osd osd_max_scrubs", 0, "^"+scrubs)
	}
	const planned = `\)\n  osd: 3 in 3 .*\n  In all about .*\n(?:    .*\n)?\n.*\n` +
		`  ceph config set name=paxos_propose_interval .*\n(?:    .*\n)*  ceph config rm name=paxos_propose_interval .*\n(?:    .*\n)*` +
		`  ceph config set name=osd_max_scrubs value=2 who=osd\n\n`
	fmt.Print(d.expect(t, cephManifest("CephCluster", "rook-ceph", spec), "plan -f -", 0, planned))
	check("3")
	d.patch(t, `{"spec":`+spec+`}`)
	testlab.Until(t, stepTimeout, "the edit is rolled out", d.ready)
	check("2", "rook-ceph-osd-0", "rook-ceph-osd-1", "rook-ceph-osd-2")
}

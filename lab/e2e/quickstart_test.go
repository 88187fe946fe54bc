//go:build lab

package e2e

import (
	"context"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/build"
	labstate "github.com/castellan-storage/castellan/lab/cluster/state"
	"github.com/castellan-storage/castellan/lab/guide"
)

// TestQuickstart follows the quickstart from make up to make down, knowing only what its commands print.
// It also runs the upgrade guide's Helm commands. It starts a lab of its own.
func TestQuickstart(t *testing.T) {
	if _, err := build.Lookup("bin", "golden"); err != nil {
		unavailable(t, err)
	}
	sh := terminal{dir: repository, env: append(os.Environ(), labstate.EnvName+"=quickstart")}
	t.Cleanup(func() {
		sh.prelude = nil
		if out, err := sh.command(context.Background(), guide.Quickstart.Section(t, "Clean up")...).CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, out)
		}
	})
	begun := time.Now()
	up, err := sh.command(t.Context(), guide.Quickstart.Command(t, "make up")).CombinedOutput()
	t.Logf("%s", up)
	noError(t, err)
	measured(t, "quickstart/make-up", time.Since(begun))
	sh.expect(t, guide.Quickstart.Command(t, "make up"), 2, "make down")
	noError(t, unless(strings.Contains(string(up), "6 passed, 0 failed"), "make up did not verify the storage"))
	sh.prelude = []string{
		"shopt -s expand_aliases", regexp.MustCompile("export KUBECONFIG=.*").FindString(string(up)),
		guide.Quickstart.Command(t, "export PATH"), guide.Quickstart.Command(t, "alias kubectl"),
	}
	t.Log(sh.expect(t, strings.Join(guide.Quickstart.Section(t, "Inspect it"), "\n"), 0, `(?s)Ready.*mon: 3 daemons.*6 osds: 6 up`))
	sh.expect(t, strings.Join(guide.Quickstart.Section(t, "Use a volume"), "\n"), 0, `(?s)rbd-pvc +Bound.*/data\s*$`)

	watch, out := sh.start(t, guide.Quickstart.Command(t, "osd replace")+" --confirm yes-really-replace-osd-5")
	out.waitFor(t, "ReadyForSwap", "insert")
	disk := regexp.MustCompile(`(?s)pull the disk serial (\w+),.*?\son\s+node\s+(\S+)`).FindStringSubmatch(out.String())
	noError(t, unless(disk != nil, "no disk is named in %s", out))
	sh.run(t, guide.Quickstart.Command(t, "disk swap", "SERIAL", disk[1], "NODE", disk[2]))
	out.waitFor(t, "osd.5: replaced, and running on its new disk")
	noError(t, watch.Wait())
	t.Logf("\n%s", out)

	// make up has installed the charts. The lab has a single Ceph image, so this upgrade changes nothing.
	values := t.TempDir() + "/values.yaml"
	sh.prelude = append(sh.prelude, "PATH=$PWD/hack:$PATH", "helm -n rook-ceph get values rook-ceph-cluster -o yaml >"+values)
	t.Log(sh.run(t, guide.Upgrade.Section(t, "With Helm, Flux or Argo CD", "cluster-values.yaml", values)...))
}

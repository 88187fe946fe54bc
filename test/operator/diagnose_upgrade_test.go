package operator_test

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/plan"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	statuscmd "github.com/castellan-storage/castellan/internal/plugin/status"
	"github.com/castellan-storage/castellan/internal/plugin/supportbundle"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/test/lib/operator"
)

// specWithImage returns a patch of the spec that sets Ceph's image. reference is ":tag", "@digest" or both.
func specWithImage(reference string) string {
	return fmt.Sprintf(`{cephVersion: {image: "quay.io/ceph/ceph%s"}}`, reference)
}

func (w *world) contains(text string, parts ...string) {
	w.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			w.Errorf("%q is missing from:\n%s", part, text)
		}
	}
}

// firstLine is a writer that calls cancel at each write, so that a watch ends after its first line.
type firstLine struct {
	text   string
	cancel func()
}

func (f *firstLine) Write(p []byte) (int, error) {
	f.text += string(p)
	f.cancel()
	return len(p), nil
}

// watch returns what status --watch prints now, or "" if it ends.
func (w *world) watch() string {
	ctx, cancel := context.WithCancel(w.Context())
	defer cancel()
	out := &firstLine{cancel: cancel}
	w.plugin.Out = out
	if err := statuscmd.Watch(ctx, w.plugin, plugin.Target{Namespace: ns}); (err == nil) != (out.text == "") {
		w.Errorf("the watch printed %q and returned %v", out.text, err)
	}
	return out.text
}

// The plan names rgw_sigv4_insecure only if the cluster has a multisite zone, and only for the upgrade to 20.2.5.
func TestPlanWarnsOfSignaturesBetweenZones(t *testing.T) {
	w := worldOf(t, "18.2.7")
	warns := func(tag string, want bool) {
		t.Helper()
		if _, _, text := w.plan("CephCluster", ns, specWithImage(tag)); strings.Contains(text, "rgw_sigv4_insecure") != want {
			t.Errorf("the plan for %s should name rgw_sigv4_insecure: %t\n%s", tag, want, text)
		}
	}

	warns(":v20.2.5", false)
	w.create(`{apiVersion: ceph.rook.io/v1, kind: CephObjectZone, metadata: {name: east, namespace: rook-ceph}, spec: {zoneGroup: eu}}`)
	warns(":v20.2.5", true)
	warns(":v19.2.5", false)
}

// A cluster with MDSs, a gateway and NFS is upgraded from 18.2.7 to 20.2.5. The plan, the status during the upgrade, and what really
// happens must agree.
func TestPlanAndStatusShowTheWholeUpgrade(t *testing.T) {
	w := worldOf(t, "18.2.7")
	w.create(`
apiVersion: ceph.rook.io/v1
kind: CephFilesystem
metadata: {name: myfs, namespace: rook-ceph}
spec: {metadataPool: {replicated: {size: 3}}, dataPools: [{replicated: {size: 3}}], metadataServer: {activeCount: 2, activeStandby: true}}
---
apiVersion: ceph.rook.io/v1
kind: CephObjectStore
metadata: {name: s3, namespace: rook-ceph}
spec: {metadataPool: {replicated: {size: 3}}, dataPool: {replicated: {size: 3}}, gateway: {port: 80}}
---
{apiVersion: ceph.rook.io/v1, kind: CephNFS, metadata: {name: share, namespace: rook-ceph}, spec: {server: {active: 1}}}`)
	cl := w.cluster()
	cl.Spec.CrashCollector.Disable = false
	cl.Spec.Mgr.Count = 2
	w.must(w.client.Update(w.Context(), cl))
	w.settle()

	obj, p, text := w.plan("CephCluster", ns, specWithImage(":v20.2.5"))
	w.contains(
		text,
		"18.2.7 to 20.2.5 is allowed",
		"Health: passes with HEALTH_",
		"could stop now",
		"Point of no return: the restart of the last mon",
		"require-osd-release tentacle",
		"rotate the daemons' keys",
		"1. mon: 3 in 3",
		"2. mgr: 2 in 2",
		"3. osd: 6 in 4",
		"4. mds of myfs: 4 in 4",
		"has one rank",
		"4. rgw of s3",
		"4. nfs of share",
		"4. crashcollector: 3 in 2",
		"In all about",
	)

	// The status is read between all steps of the simulation.
	var (
		lines   []string        // what "status --watch" prints at each step
		left    []time.Duration // the estimate of the remaining time at each step
		reverts []bool          // after each upgraded mon, whether the plan allows going back to 18.2.7
		during  strings.Builder // the whole status, once, while the OSDs restart
	)
	step := w.run.Step
	w.plugin.Now = func() time.Time { return w.run.Env.Clock.Now() }
	w.run.Step = func(ctx context.Context) (bool, error) {
		v, err := statuscmd.Read(ctx, w.plugin, plugin.Target{Namespace: ns})
		w.must(err)
		line := w.watch()
		lines = append(lines, line)
		if v.Upgrade != nil {
			left = append(left, rollout.TimeLeft(v.Upgrade))
			w.contains(line, "daemon(s) to go", rollout.About(left[len(left)-1])+" left")
		}
		if mons := v.Upgrade; len(mons) > 0 && mons[0].Type == "mon" && mons[0].Done > len(reverts) {
			_, back, _ := w.plan("CephCluster", ns, specWithImage(":v18.2.7"))
			reverts = append(reverts, len(back.Refused) == 0)
		}
		if strings.Contains(line, "osd at 4 of 6") && during.Len() == 0 {
			w.must(v.Render(&during))
		}
		return step(ctx)
	}

	want := planned(p).Batches
	got := w.apply(obj).Batches
	w.Logf("%s\n%s", &during, strings.Join(slices.Compact(slices.Clone(lines)), ""))

	// Which MDS is a standby first depends on the rank that Ceph stops.
	slices.SortFunc(want["mds"], slices.Compare)
	slices.SortFunc(got["mds"], slices.Compare)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("batches (-planned +happened):\n%s", diff)
	}
	if !slices.Equal(reverts, []bool{true, true, false}) {
		t.Errorf("the point of no return is not where the plan said: a revert is allowed after each mon: %v", reverts)
	}
	w.contains(during.String(), "11 daemon(s) to go", "mds myfs", "0 of 4")
	w.contains(strings.Join(lines, ""), "waiting for the daemons of a cephfilesystem")
	if running := slices.IndexFunc(lines, func(l string) bool { return l == "" }); running < 0 || strings.Join(lines[running:], "") != "" {
		t.Errorf("the watch ends at step %d of %d, not exactly when the upgrade does", running, len(lines))
	}

	// The first estimate of the status is within 10 % of the plan's, and the last one is at most 20 % of it.
	var stages []rollout.Stage
	for _, r := range p.Restarts {
		stages = append(stages, r.Stage)
	}

	if total := rollout.TimeLeft(stages); (left[0]-total).Abs() > total/10 || left[len(left)-1] > total/5 {
		t.Errorf("the plan estimated %v, and the status %v", total, slices.Compact(left))
	}
}

func TestWatchEndsWhenTheClusterIsGone(t *testing.T) {
	store, err := kittest.NewStore(operator.Scheme(t))
	w := &world{T: t}
	w.must(err)
	cl := &cephv1.CephCluster{Name: ns, Namespace: ns}
	w.must(store.Client().Create(t.Context(), cl))

	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()

	// The cluster is deleted as soon as the watch has printed something.
	out := &firstLine{cancel: func() { _ = store.Client().Delete(ctx, cl) }}
	p := &plugin.Plugin{Client: store.Client(), Now: time.Now, Out: out, PollInterval: time.Millisecond}
	if err := statuscmd.Watch(ctx, p, plugin.Target{Namespace: ns}); !apierrors.IsNotFound(err) || out.text == "" {
		t.Errorf("the watch printed %q and returned %v, want a line and then NotFound", out.text, err)
	}
}

// Ceph 19.2.1 has known defects, and the JSON of its OSD map has an unquoted inf, which is invalid. status, plan and support-bundle
// must work, and name the defects.
func TestPluginOnSquid(t *testing.T) {
	w := worldOf(t, "19.2.1")
	const defect = "Ceph 19.2.1 loses the data of an S3 object"
	v, err := statuscmd.Read(t.Context(), w.plugin, plugin.Target{Namespace: ns})
	w.must(err)
	var screen strings.Builder
	w.must(v.Render(&screen))
	w.contains(screen.String(), "Ready", "Capacity", "Ceph 19.2.1 lets any key")
	if len(v.Problems) > 0 {
		t.Errorf("the status could not read %q", v.Problems)
	}

	_, p, text := w.plan("CephCluster", ns, `{mgr: {count: 1}, annotations: {mgr: {edited: "true"}}}`)
	w.contains(text, defect)
	if len(p.Refused)+len(p.Failed) > 0 {
		t.Errorf("an edit is not planned:\n%s", text)
	}
	_, _, text = w.plan("CephCluster", ns, specWithImage(":v20.2.5"))
	w.contains(text, "19.2.1 to 20.2.5 is allowed")

	summary, err := supportbundle.Write(t.Context(), w.plugin, w.cluster(), io.Discard, supportbundle.Options{})
	w.must(err)
	if missing := strings.Join(summary.Missing, "\n"); strings.Contains(missing, "invalid character") {
		t.Errorf("the support bundle lacks:\n%s", missing)
	}
}

// The plan judges an upgrade from 18.2.7 by the image's tag, and says so if the tag has no version.
func TestPlanChecksAnImage(t *testing.T) {
	w := worldOf(t, "18.2.7")
	const digest = "@sha256:2026aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
	for reference, want := range map[string]string{
		":v18.2.8":          "Point of no return: none",
		":v20":              "18.2.7 to 20.2.x is allowed",
		":19.2.3-20260101":  "require-osd-release squid",
		":v20.2.5" + digest: "18.2.7 to 20.2.5 is allowed, judging by the tag",
		digest:              "Version: not checked",
		":latest":           "Point of no return: unknown",
		":2026.1.1":         "Version: not checked",
		":v19.2.1":          "judging by the image's tag: spec.cephVersion.image: Ceph 19.2.1 loses the data",
		":v19.2.3":          "Ceph 19.2.3 creates OSDs that can crash",
		":v17":              "Ceph 17.2.x is older than",
	} {
		_, p, text := w.plan("CephCluster", ns, specWithImage(reference))
		w.contains(text, want)
		if len(p.Refused) == 0 && len(p.Restarts) != 3 {
			t.Errorf("%s restarts %v, want three types of daemons unless it is refused", reference, p.Restarts)
		}
	}

	// The plan already shows what would hold up the OSDs, although the mons and mgrs come first.
	w.sim.Break("osd.5", true)
	w.sim.Break("osd.4", true)
	w.ceph.SetHealth("OSD_FULL", "HEALTH_ERR", "1 full osd(s)")
	w.settle()
	_, _, text := w.plan("CephCluster", ns, specWithImage(":v20.2.5"))
	w.contains(text, "Health: UpgradeWaitsForHealth: the Ceph upgrade is blocked by OSD_FULL", `budget: see "held up now"`, "held up now: OSDNotOkToStop: cannot stop osd.0", "3. osd: 6 in")
}

func TestPlanOfALargeUpgradeFitsAScreen(t *testing.T) {
	osds := remote.Restart{Type: "osd", Left: 3000, NewImage: true, Time: 7 * time.Hour}
	for i := 0; i < osds.Left; i += 20 {
		osds.Batches = append(osds.Batches, slices.Repeat([]string{"osd.1000"}, 20))
	}

	var out strings.Builder
	w := &world{T: t}
	w.must(plan.Result{Restarts: []remote.Restart{osds}}.Render(&out))
	w.contains(out.String(), "3000 in 150 batch(es), about 7.0h")
	for line := range strings.Lines(out.String()) {
		if len(line) > 120 {
			t.Errorf("want at most 120 columns: %s", line)
		}
	}
}

func TestDefectOfTheGatewaysIsANoteWhereS3IsUsed(t *testing.T) {
	w := worldOf(t, "20.2.4")
	w.statusMatchesButNot("No problem found", "defect")

	w.create(`{apiVersion: ceph.rook.io/v1, kind: CephObjectStore, metadata: {name: s3, namespace: rook-ceph},
  spec: {metadataPool: {replicated: {size: 3}}, dataPool: {replicated: {size: 3}}, gateway: {port: 80, instances: 1}}}`)
	w.settle()

	const note = "Note:  known defect: Ceph 20.2.4 answers 403"
	for _, subject := range []string{"cluster", "cephobjectstore/s3"} {
		w.contains(w.answerAbout(subject), "No problem found", note, "use 20.2.5 or newer")
	}

	w.statusMatchesButNot(note, "19.2.7")
}

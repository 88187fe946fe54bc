package chart

import (
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/internal/plugin/migrate"
	"github.com/castellan-storage/castellan/internal/testing/needs"
)

// userValues has a values file for each chart, like those that users carry along for years. They install with the
// original charts of Rook and ceph-csi-operator.
var userValues = map[string]string{
	operator: "testdata/users/operator-since-2021.yaml",
	cluster:  "testdata/users/cluster-since-2021.yaml",
	drivers:  "testdata/users/drivers-from-csi-values.yaml",
}

var warningLine = regexp.MustCompile(`(?m)^WARNING: (.*)$`)

// warnings returns the warnings in the notes of a release, one on each line.
func warnings(notes string) (lines string) {
	for _, m := range warningLine.FindAllStringSubmatch(notes, -1) {
		lines += m[1] + "\n"
	}
	return lines
}

func tempFile(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "values.yaml")
	must(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// blockers returns the findings that block a migration, one on each line.
func blockers(r migrate.ValuesReport) string { return messages(r, true) }

// nonBlockers returns the other findings, one on each line.
func nonBlockers(r migrate.ValuesReport) string { return messages(r, false) }

func messages(r migrate.ValuesReport, blocking bool) (lines string) {
	for _, f := range r.Values {
		if f.Blocking == blocking {
			lines += f.Message + "\n"
		}
	}
	return lines
}

// migrateCheck does what `migrate check` does with values files, without a cluster. An argument is FILE or CHART=FILE.
func migrateCheck(t *testing.T, args ...string) migrate.ValuesReport {
	t.Helper()
	files, err := migrate.ReadValues(args)
	must(t, err)
	r, err := files.Check(t.Context(), "rook-ceph")
	must(t, err)
	return r
}

// installWarnings returns what Helm warns about when it installs a chart with a values file. It also checks that
// `migrate check` gives the same warnings.
func installWarnings(t *testing.T, chart, file string) string {
	t.Helper()
	args := []string{"install", "test", chart, "--namespace=rook-ceph", "--dry-run=client", "--values", file}
	if chart == operator {
		args = append(args, ownImage)
	}
	out, err := helm(t, "", args...)
	must(t, err)

	r := migrateCheck(t, filepath.Base(chart)+"="+file)
	if diff := cmp.Diff(warnings(out), nonBlockers(r)); diff != "" || r.Err() != nil {
		t.Errorf("%s: %v (-notes +migrate check):\n%s", file, r.Err(), diff)
	}
	return warnings(out)
}

// The expected warnings are in a .txt file beside each values file.
func TestWarningsAboutUserValues(t *testing.T) {
	for chart, file := range userValues {
		if diff := cmp.Diff(readFile(t, strings.TrimSuffix(file, ".yaml")+".txt"), installWarnings(t, chart, file)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", file, diff)
		}
	}
}

func TestKnownValuesGetNoWarning(t *testing.T) {
	for _, c := range []struct{ chart, file string }{
		{chart: operator, file: operator + "/values.yaml"},
		{chart: cluster, file: tempFile(t, strings.Replace(readFile(t, cluster+"/values.yaml"), "useAllDevices: auto", "useAllDevices: true", 1))},
		{chart: cluster, file: cluster + "/values-external.yaml"},
		{chart: drivers, file: drivers + "/values-rook.yaml"},
		{chart: cluster, file: "testdata/cluster-values.yaml"},
	} {
		if got := installWarnings(t, c.chart, c.file); got != "" {
			t.Errorf("%s: want no warnings, got:\n%s", c.file, got)
		}
	}
}

func TestWarnings(t *testing.T) {
	for _, c := range []struct{ chart, values, want string }{
		{chart: operator, values: `monRunAsRoot: true`, want: "monRunAsRoot has no effect"},
		{
			chart:  operator,
			values: `{operatorMetricsBindAddress: 0, monitoring: {serviceMonitor: {enabled: true}}}`,
			want:   "the operator serves no metrics",
		},
		{chart: operator, values: `nodeImage: small`, want: "nodeImage has no effect: it must be a map, not a string"},
		{chart: cluster, values: `rookDefaults: 1.20`, want: `"1.2" is not a release`},
		{
			chart:  cluster,
			values: `cephBlockPools: [{name: a, storageClass: {enabled: true, name: ceph-bucket}}]`,
			want:   "repeats cephBlockPools[0].storageClass.name",
		},
		{
			chart:  cluster,
			values: `cephObjectStores: [{name: a, spec: {hosting: {dnsNames: [b.test]}}, ingress: {enabled: true, host: {name: c.test}}}]`,
			want:   "add c.test to",
		},
		{
			chart:  drivers,
			values: `drivers: {rbd: {name: rook-ceph.cephfs.csi.ceph.com}}`,
			want:   "drivers.rbd.name does not end in rbd.csi.ceph.com",
		},
	} {
		if got := installWarnings(t, c.chart, tempFile(t, c.values)); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.values, got, c.want)
		}
	}
}

// Helm reports all mistakes in the values in one error, and `migrate check` finds the same ones.
func TestRefusalsComeTogether(t *testing.T) {
	for _, c := range []struct {
		chart, values string
		want          []string
	}{
		{
			chart:  cluster,
			values: `{networkPolicy: {enabled: true}, rookDefaults: v1.19, cephBlockPools: {name: a}, cephClusterSpec: {storage: {deviceFilter: [sdb]}}}`,
			want:   []string{"networkPolicy.nodeCIDRs", "needs cephImage.tag", "cephBlockPools must be a list, not a map", "storage.deviceFilter must be a string"},
		},
		{
			chart: cluster,
			values: `{cephBlockPools: [null, {name: b}], cephFileSystems: [{spec: {dataPools: [null, {name: b}]}}],
  cephClusterSpec: {storage: {nodes: [{name: a, devices: [""]}]}}}`,
			want: []string{"cephBlockPools[0] is empty", "cephFileSystems[0] has no name", "dataPools[0] is empty", "nodes[0].devices[0] is empty"},
		},
		{
			chart:  drivers,
			values: `{drivers: [rbd], clientProfiles: east}`,
			want:   []string{"drivers must be a map", "clientProfiles must be a list"},
		},
	} {
		_, err := template(t, c.chart, c.values)
		wantError(t, err, c.want...)

		r := migrateCheck(t, tempFile(t, c.values))
		found := strings.Split(strings.TrimSpace(blockers(r)), "\n")
		if len(found) != len(c.want) || r.Err() == nil {
			t.Errorf("migrate check returns %v with the blockers %q, want an error and %d blockers", r.Err(), found, len(c.want))
		}
		wantError(t, err, found...)
	}
}

func TestChartAsksForAnImage(t *testing.T) {
	const missing, rooks = "has no default image", "names Rook's image or version"
	for name, c := range map[string]struct{ values, problem string }{
		"the chart's own values":               {values: readFile(t, operator+"/values.yaml"), problem: missing},
		"the image is removed":                 {values: `image: null`, problem: missing},
		"Rook's repository":                    {values: `image: {repository: docker.io/rook/ceph}`, problem: rooks},
		"Rook's repository with a tag":         {values: `image: {repository: "rook/ceph:v1.20.6"}`, problem: rooks},
		"a mirror with Rook's name":            {values: `image: {repository: mirror/rook-ceph}`, problem: rooks},
		"a mirror with Rook's version":         {values: `image: {repository: mirror/operator, tag: v1.19.5}`, problem: rooks},
		"a mirror with Rook's development tag": {values: `image: {repository: mirror/operator, tag: master}`, problem: rooks},
		"Rook's version is left in the values": {values: `image: {repository: mirror/castellan, tag: v1.20.6}`, problem: rooks},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := template(t, operator, c.values, noCRDs)
			wantError(t, err, c.problem, "set image.repository and image.tag")

			if r := migrateCheck(t, "rook-ceph="+tempFile(t, c.values)); r.Err() != nil {
				t.Errorf("migrate check blocks with %q, want it to pass, because the migration sets the image", blockers(r))
			}
		})
	}
}

func TestOwnImageIsAccepted(t *testing.T) {
	for values, want := range map[string]string{
		`{repository: mirror/castellan}`:              "mirror/castellan:latest",
		`{repository: mirror/castellan, tag: master}`: "mirror/castellan:master",
		`{repository: mirror/rook-ceph, tag: v0.2.0}`: "mirror/rook-ceph:v0.2.0",
		`{repository: "castellan:v1"}`:                "castellan:v1",
	} {
		expect(t, render(t, operator, "image: "+values, noCRDs), "Deployment/rook-ceph-operator ..image "+want)
	}
}

// A parent chart's templates still see the keys that its subchart does not know.
func TestSubchart(t *testing.T) {
	dir := t.TempDir()
	_, err := helm(t, "", "package", cluster, "--destination", dir+"/charts")
	must(t, err)
	must(t, os.Mkdir(dir+"/templates", 0o700))
	must(t, os.WriteFile(dir+"/Chart.yaml", []byte("{apiVersion: v2, version: 1.0.0, name: parent}"), 0o600))
	must(t, os.WriteFile(dir+"/templates/a.yaml", []byte(`{apiVersion: v1, kind: Secret, metadata: {name: {{ index .Values "rook-ceph-cluster" "mine" }} }}`), 0o600))

	const values = `{global: {a: b}, rook-ceph-cluster: {mine: seen, cephClusterSpec: {mon: {cont: 1}, storage: {deviceFilter: sdb}}}}`
	expect(t, render(t, dir, values), `
		Secret/seen .kind Secret
		CephCluster/rook-ceph .spec.mon {"allowMultiplePerNode":false,"count":3}`)

	if got := nonBlockers(migrateCheck(t, tempFile(t, values))); !strings.Contains(got, "cephClusterSpec.mon.cont has no effect") {
		t.Errorf("migrate check warns %q, want a warning about the misspelled mon.cont", got)
	}
}

// `migrate check` works out which chart a values file is for, if the user does not say.
func TestMigrateCheckFindsTheChart(t *testing.T) {
	for chart, file := range userValues {
		if got := migrateCheck(t, file).Values[0].Object; got != "chart "+filepath.Base(chart) {
			t.Errorf("%s is taken for %s, want chart %s", file, got, filepath.Base(chart))
		}
	}

	// With several files, the report names the chart of each finding.
	var text strings.Builder
	unwrapped := display.Open(&text)
	unwrapped.Width = math.MaxInt32
	must(t, migrateCheck(t, "testdata/users/flux.yaml", tempFile(t, "csi: {enableLiveness: null, nfs: {enabled: true}}")).Render(unwrapped))
	if want := "Blockers: none\nChanges and warnings:\n  chart rook-ceph: csi.nfs: no longer read. The Drivers keep what is in effect, " +
		"and `kubectl castellan migrate values --chart ceph-csi-drivers` converts that for the chart that now configures them\n" +
		"  chart rook-ceph-cluster: monitoring.rulesNamespace has no effect"; !strings.HasPrefix(text.String(), want) {
		t.Errorf("got:\n%swant:\n%s", &text, want)
	}

	// More than one chart has this key.
	_, err := migrate.ReadValues([]string{tempFile(t, "monitoring: {enabled: true}")})
	wantError(t, err, "cannot tell which chart")
}

// `migrate check` finds the values in each form of an Argo CD Application.
func TestMigrateCheckReadsApplications(t *testing.T) {
	for _, spec := range []string{
		`source: {chart: rook-ceph-cluster, helm: {values: "monitoring: {}", valuesObject: {monitoring: {port: 1, rulesNamespace: a}}}}`,
		`sources: [{ref: values},
{chart: rook-ceph-cluster, helm: {values: "monitoring: {rulesNamespace: a}"}}]`,
		`source: {path: umbrella, helm: {valuesObject: {rook-ceph-cluster: {monitoring: {rulesNamespace: a}}}}}`,
	} {
		r := migrateCheck(t, tempFile(t, "{apiVersion: argoproj.io/v1alpha1, kind: Application, spec: {"+spec+"}}"))
		if got := nonBlockers(r); !strings.HasPrefix(got, "monitoring.rulesNamespace has no effect") {
			t.Errorf("%s: the warnings are %q, want the first to be about monitoring.rulesNamespace", spec, got)
		}
	}
}

// TestToolbox runs the toolbox's program, with its mounts moved to a temporary directory.
func TestToolbox(t *testing.T) {
	needs.Program(t, "python3")

	tools := render(t, cluster, "toolbox: {enabled: true}", "--show-only=templates/toolbox.yaml")[0]
	expect(t, []*unstructured.Unstructured{tools}, "Deployment/rook-ceph-tools ..image quay.io/ceph/ceph:v20.2.5")

	// The program's paths get the placeholder ROOT, which becomes dir when the program is started.
	dir, program := t.TempDir(), field(t, tools, "..command[2]")
	for mount := range strings.FieldsSeq(field(t, tools, "..mountPath")) {
		must(t, os.MkdirAll(dir+mount, 0o700))
		program = strings.ReplaceAll(program, `"`+mount+"/", `"ROOT`+mount+"/")
	}

	put := func(file, content string) { must(t, os.WriteFile(dir+file, []byte(content), 0o600)) }
	await := func(file, want string, mode os.FileMode) {
		t.Helper()
		var got []byte
		for deadline := time.Now().Add(time.Minute); string(got) != want; time.Sleep(20 * time.Millisecond) {
			got, _ = os.ReadFile(dir + file)
			if time.Now().After(deadline) {
				t.Fatalf("%s = %q, want %q", file, got, want)
			}
		}
		if info, err := os.Stat(dir + file); err != nil || info.Mode() != mode {
			t.Errorf("%s: got %v (error: %v), want the mode %v", file, info, err, mode)
		}
	}
	const secret, user = "/var/lib/rook-ceph-mon/", "[client.admin]\nkeyring = /etc/ceph/keyring\n"

	// The program writes the keyring and the configuration when it starts.
	put(secret+"fsid", "f")
	put(secret+"ceph-username", "client.admin")
	put(secret+"ceph-secret", "one==\n")
	put("/etc/rook/mon-endpoints", "a=10.0.0.1:6789,b=[fd00::2]:3300,c=10.0.0.3:7000")
	cmd := exec.CommandContext(t.Context(), field(t, tools, "..command[0]"), "-c", strings.ReplaceAll(program, "ROOT", dir))
	cmd.Stderr = os.Stderr
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	await("/etc/ceph/keyring", "[client.admin]\n\tkey = one==\n", 0o600)
	await("/etc/ceph/ceph.conf", "[global]\nfsid = f\nmon_host = [v2:10.0.0.1:3300,v1:10.0.0.1:6789],[v2:[fd00::2]:3300],10.0.0.3:7000\n"+user, 0o644)

	// It follows a new key, new mons and an override.
	put(secret+"ceph-secret", "two==")
	put("/etc/rook/mon-endpoints", "d=10.0.0.4:3300")
	put("/etc/castellan/override/ceph.conf", "[global]\na = b\n")
	await("/etc/ceph/keyring", "[client.admin]\n\tkey = two==\n", 0o600)
	await("/etc/ceph/ceph.conf", "[global]\na = b\n[global]\nfsid = f\nmon_host = [v2:10.0.0.4:3300]\n"+user, 0o644)
}

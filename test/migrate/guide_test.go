package migrate

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/plugin/migrate"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/testing/envtestx"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
	"github.com/castellan-storage/castellan/test/lib/guide"
	"github.com/castellan-storage/castellan/test/lib/operator"
	"github.com/castellan-storage/castellan/test/lib/rook"
)

// rookCRDs returns Castellan's CRDs with other schemas, which is what makes them conflict.
func rookCRDs() (out []byte) {
	for _, file := range must(filepath.Glob("../../deploy/crds/*.yaml")) {
		crd := &apiextensionsv1.CustomResourceDefinition{}
		must(crd, yaml.Unmarshal(must(os.ReadFile(file)), crd))
		crd.Annotations = map[string]string{"helm.sh/resource-policy": "keep"}
		crd.Spec.Versions[0].Schema.OpenAPIV3Schema = &apiextensionsv1.JSONSchemaProps{Type: "object", XPreserveUnknownFields: new(true)}
		manifest, _, _ := strings.Cut(string(must(yaml.Marshal(crd))), "\nstatus:")
		out = fmt.Appendf(out, "---\n%s\n", manifest)
	}
	return out
}

// TestGuide runs the guide's commands with the real kubectl, Helm and plugin on a real API server. The
// controllers run with the RBAC that those commands have installed.
func TestGuide(t *testing.T) {
	testlevel.Integration(t)
	t.Parallel()
	bin := buildPlugin(t)
	const chart = "helm -n rook-ceph install rook-ceph ./chart --set logLevel=DEBUG,unreachableNodeTolerationSeconds=30,image.tag=v1.20.6"
	for name, c := range map[string]struct{ method, install string }{
		// A later server-side apply conflicts with what was created, and prunes what was applied.
		"manifests": {
			method:  "manifests",
			install: "kubectl create -f rook/crds.yaml -f rook/common.yaml && kubectl apply -f rook/csi-operator.yaml -f rook/operator.yaml",
		},
		"Helm": {method: "Helm", install: chart},
		// That is how Helm 3 has installed a release.
		"client-side Helm": {method: "Helm", install: chart + " --server-side=false"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			followGuide(t, bin, c.method, c.install)
		})
	}
}

var (
	startsOrStopsPods = regexp.MustCompile(`^helm .* (upgrade|rollback) | scale |operator\.yaml`)
	changesOperator   = regexp.MustCompile(`^helm .* upgrade |kubectl apply `)
)

// buildPlugin returns a directory with kubectl-castellan.
func buildPlugin(t *testing.T) string {
	bin := t.TempDir()
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", bin, "../../cmd/kubectl-castellan").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return bin
}

// terminal is a fixture on an empty API server, with a shell in a directory that looks like an unpacked release.
type terminal struct {
	*fixture
	// dir and env are the shell's working directory and environment.
	dir string
	env []string
}

func newTerminal(t *testing.T, bin, cephVersion string) terminal {
	server := &envtestx.Server{NoRepositoryCRDs: true}
	t.Cleanup(server.Stop)
	root := must(filepath.Abs("../.."))
	term := terminal{fixture: newFixtureOn(t, server.Client(t, operator.Scheme(t)), cephVersion), dir: t.TempDir()}

	account := server.Config(t)
	account.Impersonate.UserName = "system:serviceaccount:rook-ceph:rook-ceph-system"
	term.operator = envtestx.NewClient(t, account, operator.Scheme(t))

	term.env = append(os.Environ(), "KUBECONFIG="+envtestx.Kubeconfig(t, server.Config(t)), "KUBECACHEDIR="+term.dir, "ROOT="+root,
		"IMAGE=example.com:5000/castellan:v0.1.0", "REVISION=1",
		"PATH="+strings.Join([]string{bin, root + "/hack", os.Getenv("KUBEBUILDER_ASSETS"), os.Getenv("PATH")}, ":"))
	term.sh(`ln -s "$ROOT/deploy" "$ROOT/hack" . && cp -r "$ROOT/test/migrate/testdata/rook" chart && ln -s chart/templates rook && kubectl create namespace rook-ceph`)
	return term
}

// sh runs commands, and returns the output of the last one.
func (term terminal) sh(lines ...string) (out []byte) {
	term.T.Helper()
	for _, line := range lines {
		// The operator runs only between commands, so it has to run before a command that waits for it.
		if strings.Contains(line, " wait drivers") {
			gitOps{fixture: term.fixture}.reconcile()
		}

		var err error
		begun := time.Now()
		cmd := exec.CommandContext(term.T.Context(), "bash", "-eo", "pipefail", "-c", strings.Replace(line, "--timeout=20m", "--timeout=10s", 1))
		cmd.Dir = term.dir
		cmd.Env = term.env
		if out, err = cmd.CombinedOutput(); err != nil {
			term.T.Fatalf("%s: %v\n%s", line, err, out)
		}
		term.T.Logf("%s (%.1fs)", line, time.Since(begun).Seconds())
		if startsOrStopsPods.MatchString(line) {
			term.Settle()
		}
	}
	return out
}

// checkJSON returns the plugin's report, without the comments among its commands.
func (term terminal) checkJSON() (report migrate.Report) {
	term.T.Helper()
	term.check(json.Unmarshal(term.sh("kubectl castellan migrate check -o json"), &report))
	isComment := func(line string) bool { return strings.HasPrefix(line, "#") }
	report.Next = slices.DeleteFunc(report.Next, isComment)
	report.Finish = slices.DeleteFunc(report.Finish, isComment)
	return report
}

// awaitCRDs is needed because kubectl wait fails at once on a CRD that has no conditions yet.
const awaitCRDs = "timeout 120 sh -c 'until kubectl wait crd --all --for=condition=Established; do sleep 1; done'"

// followGuide installs Rook with the command install, migrates to Castellan by the guide, and goes back to Rook. method is "Helm" or
// "manifests", and selects the guide's sections.
func followGuide(t *testing.T, bin, method, install string) {
	term := newTerminal(t, bin, "20.2.4")
	f := term.fixture
	dir := term.dir
	sh := term.sh
	// running counts the Deployments of Rook's operator and of ceph-csi-operator that run.
	running := func() (n int) {
		for _, o := range must(former.Find(t.Context(), f.Client, ns)) {
			if _, ok := o.Object.(*appsv1.Deployment); ok && o.Running {
				n++
			}
		}
		return n
	}

	f.check(os.WriteFile(dir+"/rook/crds.yaml", rookCRDs(), 0o600))
	sh(install, awaitCRDs)
	if method == "Helm" {
		sh(`chart="$ROOT/test/migrate/testdata/rook-cluster"; helm -n rook-ceph install rook-ceph-cluster "$chart" -f "$chart/values.yaml"`)
	}
	f.Everything("sdb")
	rookPod := f.get(daemon("operator")).Spec.Template
	rookSettings := f.settings()
	workloads := f.workloads()

	// The check exits with 2 while there is a blocker. Without one, it prints the same commands as the guide.
	sh("kubectl -n rook-ceph create secret generic rook-ceph-admin-rotator-keyring", "kubectl castellan migrate check && exit 1; test $? = 2",
		"kubectl -n rook-ceph delete secret rook-ceph-admin-rotator-keyring")
	sh(guide.Migration.Section(t, "1. Check and back up")...)
	report := term.checkJSON()
	forth := guide.Adoption.Section(t, "With manifests")
	back := guide.Adoption.Section(t, "Back to Rook's manifests")
	if method == "Helm" {
		forth = guide.Migration.Section(t, "With Helm")
		back = guide.Adoption.Section(t, "Back to Rook's chart")
	}
	f.equal("the commands of the check", forth, report.Next)
	finish := guide.Adoption.Section(t, "Finish with manifests")
	if method == "Helm" {
		finish = slices.Concat(finishWithHelm(t), guide.Migration.Section(t, "Switch the cluster chart"))
	}
	f.equal("the last commands of the check", finish, report.Finish)

	// Switch to Castellan.
	for _, line := range report.Next {
		if changesOperator.MatchString(line) {
			f.equal("former operators that run during "+line, 0, running())
		}
		sh(line)
	}

	own := f.get(daemon("operator"))
	c := own.Spec.Template.Spec.Containers[0]
	f.equal("the operator", "1 example.com:5000/castellan:v0.1.0 [castellan] operator", fmt.Sprintf("%d %s %v %s", own.Status.ReadyReplicas, c.Image, c.Command, c.Args[0]))
	f.equal("former operators", 0, running())
	f.equal("settings", rookSettings, f.settings())
	f.adopt()
	sh(guide.Migration.Section(t, "3. Verify")...)

	restarts := "mgr-a mgr-b"
	if method == "manifests" { // TestRebuildAfterSwitch finishes with Helm
		sh(finish...)
		restarts += " mon-a mon-b mon-c " + rbdDriver + "-ctrlplugin " + rbdDriver + "-nodeplugin"
		sh(guide.Adoption.Section(t, "Remove the rest of Rook's manifests")...)
	} else {
		// Rook has become the manager of the fields that it has rewritten.
		steps := guide.Migration.Section(t, "Switch the cluster chart")
		if out := sh(steps[0], "! "+strings.Replace(steps[1], "--force-conflicts", "", 1)); !strings.Contains(string(out), `conflicts with "rook"`) {
			t.Errorf("without --force-conflicts: %s", out)
		}
		sh(steps...)
	}

	term.env = append(term.env, term.serveCeph())
	sh = term.sh

	// prepare-rollback refuses while Rook would change the Ceph image, or while a deleted PVC would be lost.
	image := f.get(cluster()).Spec.CephVersion.Image
	f.patch(cluster(), `spec: {cephVersion: {image: "ceph:held"}}`)
	sh("(! hack/prepare-rollback rook-ceph 2>&1) | grep 'Rook would change it to ceph:held'")
	f.patch(cluster(), fmt.Sprintf("spec: {cephVersion: {image: %q}}", image))
	claim := `echo '{apiVersion: v1, kind: PersistentVolumeClaim, spec: ` + rook.BlockVolume + `, metadata: {name: %s, finalizers: [ceph.rook.io/disaster-protection], ` +
		`labels: {ceph.rook.io/DeviceSet: a, ceph.rook.io/DeviceSetPVCId: a}, annotations: {castellan.ceph.io/pvc-record: a, castellan.ceph.io/data-pvc: a}}}' | sed '1i ---' | kubectl -n rook-ceph create -f -`
	sh(fmt.Sprintf(claim, "kept"), fmt.Sprintf(claim, "deleted"), "kubectl -n rook-ceph delete pvc deleted --wait=false",
		"(! hack/prepare-rollback rook-ceph 2>&1) | grep 'would be lost.*: deleted$'", "kubectl -n rook-ceph patch pvc deleted --type merge -p 'metadata: {finalizers: null}'")

	// Go back to Rook, which must find everything as it left it.
	f.patch(adoptedDriver(), "spec: {imageSet: {name: rook-csi-images-"+rbdDriver+"}}")
	usersFlag := fmt.Appendf(nil, `{"poolID":%d}`, f.ceph.PoolID("replicapool"))
	f.check(config.SetKey("castellan/protected-pools/replicapool", usersFlag).Do(t.Context(), f.ceph))
	sh(back...)
	f.equal("pools with the nodelete flag", []string{"replicapool"}, f.undeletablePools())
	f.equal("records of protected pools", 0, len(must(config.RecentKeys(t.Context(), ceph.Recently(f.ceph), "castellan/protected-pools/"))))
	f.equal("the Driver has the image set of the adoption", false, f.get(adoptedDriver()).Spec.ImageSet != nil)
	f.equal("former operators", 2, running())
	f.equal("Rook's pod", rookPod, f.get(daemon("operator")).Spec.Template)
	f.equal("settings", rookSettings, f.settings())
	f.equal("restarted", restarts, f.restarted(workloads))
	for _, kind := range []kit.Object{&csiv1.Driver{}, &cephv1.CephObjectRealm{}, &cephv1.CephObjectZoneGroup{}, &cephv1.CephBucketNotification{}} {
		f.equal("finalizers of "+kit.KindOf(kind), 0, len(f.list(kind)[0].GetFinalizers()))
	}

	sh("kubectl -n rook-ceph get pvc kept -o yaml | (! grep -E 'disaster-protection|castellan')")
	f.expectRookCanRead()
	for _, d := range f.list(&appsv1.Deployment{}) {
		f.equal("a later check takes "+d.Name+" for Rook's", true, rollout.Foreign(d))
	}

	sh("kubectl get clusterrole rook-ceph-global -o yaml | grep nodes/proxy", "! kubectl get validatingadmissionpolicybinding castellan-node-reports")
}

// settings returns the effective settings of whichever operator is installed.
func (f *fixture) settings() settings.Settings {
	env := map[string]string{"ROOK_CURRENT_NAMESPACE_ONLY": "false"}
	for _, e := range f.get(daemon("operator")).Spec.Template.Spec.Containers[0].Env {
		env[e.Name] = e.Value
	}

	parsed, _ := settings.Parse(settings.Merge(f.get(configMap(settings.ConfigMap)).Data, env))
	return parsed
}

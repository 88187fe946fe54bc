//go:build lab

package e2e

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/http/cgi"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/lab/ceph"
	labcluster "github.com/castellan-storage/castellan/lab/cluster"
	labstate "github.com/castellan-storage/castellan/lab/cluster/state"
	"github.com/castellan-storage/castellan/lab/guide"
	"github.com/castellan-storage/castellan/lab/load"
	"github.com/castellan-storage/castellan/lab/network"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// fluxSync is what `flux bootstrap` and a parent Kustomization add to the guide's example. It takes the repository's URL.
//
// The first patch is that of most public installations, with the guide's exemption. The second one shortens the timeout,
// so that every rollout outlasts it.
const fluxSync = `
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: flux-system, namespace: flux-system}
spec: {interval: 5s, url: %q, ref: {branch: main}}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: storage, namespace: flux-system}
spec:
  interval: 1m
  retryInterval: 10s
  prune: true
  path: ./storage
  sourceRef: {kind: GitRepository, name: flux-system}
  patches:
    - target: {kind: HelmRelease, labelSelector: "storage!=ceph"}
      patch: |
        apiVersion: helm.toolkit.fluxcd.io/v2
        kind: HelmRelease
        metadata: {name: any}
        spec:
          install: {strategy: {name: RemediateOnFailure}, remediation: {retries: 3}}
          upgrade: {strategy: {name: RemediateOnFailure}, remediation: {retries: 3}, cleanupOnFail: true}
    - target: {kind: HelmRelease}
      patch: |
        apiVersion: helm.toolkit.fluxcd.io/v2
        kind: HelmRelease
        metadata: {name: any}
        spec: {timeout: 45s, driftDetection: {mode: enabled}}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: apps, namespace: flux-system}
spec: {interval: 1m, retryInterval: 10s, prune: true, path: ./apps, targetNamespace: default, sourceRef: {kind: GitRepository, name: flux-system}}
`

const fluxClaim = `{apiVersion: objectbucket.io/v1alpha1, kind: ObjectBucketClaim, metadata: {name: app-bucket},
 spec: {storageClassName: ceph-bucket, bucketName: photos, keyOverlap: 30s}}
`

const fluxGeneratedClaim = `{apiVersion: objectbucket.io/v1alpha1, kind: ObjectBucketClaim, metadata: {name: scans},
 spec: {storageClassName: ceph-bucket, generateBucketName: scans}}
`

// fluxTimeout limits a step in which all daemons restart.
const fluxTimeout = 4 * stepTimeout

// flux is a lab, and a Git repository from which the real Flux installs everything.
type flux struct {
	diagnosis
	// git works in the repository, which is served at url.
	git terminal
	url string
	// images are the names of Flux's images on the nodes, by controller.
	images map[string]string
	// claim is the present name of the bucket claim, and node that of a node.
	claim, node string
}

// TestFlux follows docs/guides/gitops.md with Flux's own controllers. Its steps depend on each other.
func TestFlux(t *testing.T) {
	requireImages(t, "FLUX_MANIFEST", "FLUX_SOURCE_IMAGE", "FLUX_KUSTOMIZE_IMAGE", "FLUX_HELM_IMAGE")
	f := &flux{diagnosis: diagnosis{start(t, "flux", 3)}, claim: "app-bucket", node: "node1"}
	f.ceph.Config = slowOSDConfig
	f.ceph.Patch = `{"spec":{"cephVersion":{"image":null},"mgr":{"count":1}}}`
	f.git = f.terminal(t)
	f.serveRepository(t)

	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"install", f.install},
		{"an upgrade outlasts the timeout", f.upgrade},
		{"a sync changes nothing", f.idleSync},
		{"a rotation revokes the old key", f.rotateKey},
		{"a claim is renamed", f.renameClaim},
		{"a rename with generateBucketName is reverted", f.revertRename},
		{"a sync while the cluster is stopped", f.syncWhileStopped},
		{"the release is pruned", f.pruneRelease},
		{"the CRDs are deleted", f.deleteCRDs},
		{"a restore", f.restore},
	} {
		passed := t.Run(step.name, func(t *testing.T) {
			f.ceph.Out = lineWriter{t}
			begun := time.Now()
			step.run(t)
			f.checkData(t)
			measured(t, "flux/"+strings.ReplaceAll(step.name, " ", "-"), time.Since(begun))
		})
		if !passed {
			return
		}
	}
}

// serveRepository serves the directory of f.git over HTTP, on the lab's network.
func (f *flux) serveRepository(t *testing.T) {
	git, err := exec.LookPath("git")
	noError(t, err)
	lab, err := labstate.Running(f.lab.Name)
	noError(t, err)
	listener, err := network.Listen(lab.Pid)
	noError(t, err)

	backend := &cgi.Handler{Path: git, Args: []string{"http-backend"}, Env: []string{"GIT_PROJECT_ROOT=" + f.git.dir, "GIT_HTTP_EXPORT_ALL=1"}}
	server := &http.Server{Handler: backend, ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(listener) }() // it ends with Close
	t.Cleanup(func() { _ = server.Close() })
	f.url = "http://" + listener.Addr().String() + "/.git"
}

func (f *flux) writeFile(t *testing.T, name, text string) {
	t.Helper()
	path := filepath.Join(f.git.dir, name)
	noError(t, os.MkdirAll(filepath.Dir(path), 0o700))
	noError(t, os.WriteFile(path, []byte(text), 0o600))
}

// commit runs commands in the repository, commits the result, and waits until both Kustomizations have applied it.
func (f *flux) commit(t *testing.T, commands ...string) {
	t.Helper()
	f.git.run(t, append(commands, "git add -A", gitCommit+" --allow-empty")...)

	revision := "main@sha1:" + strings.TrimSpace(f.git.run(t, "git rev-parse HEAD"))
	for _, name := range []string{"storage", "apps"} {
		f.untilPrints(t, revision, "-n", "flux-system", "get", "kustomization/"+name, "-o", "jsonpath={.status.lastAppliedRevision}")
	}
}

// awaitReleases waits until each HelmRelease is Ready with its present spec, and checks that none was rolled back or uninstalled.
func (f *flux) awaitReleases(t *testing.T) {
	t.Helper()
	const format = `jsonpath={range .items[*]}{.metadata.generation} {.status.conditions[?(@.type=="Ready")]['observedGeneration', 'status', 'message']}{"\n"}{end}`
	testlab.Until(t, fluxTimeout, "the HelmReleases are Ready", func(ctx context.Context) error {
		r, err := f.lab.Kubectl(ctx, nil, "-n", ceph.Namespace, "get", "helmreleases", "-o", format)
		ready := 0
		for line := range strings.Lines(r.Stdout) {
			if fields := strings.Fields(line); len(fields) > 2 && fields[0] == fields[1] && fields[2] == "True" {
				ready++
			}
		}
		return unless(ready == 3, "%s%s%v", r.Stdout, r.Stderr, err)
	})

	if reasons := f.releaseEvents(t); strings.Contains(reasons, "Rollback") {
		t.Fatalf("the HelmReleases have the events %s, want no rollback", reasons)
	}
}

// releaseEvents returns the reasons of the events of the HelmReleases.
func (f *flux) releaseEvents(t *testing.T) string {
	t.Helper()
	return f.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "events", "--field-selector=involvedObject.kind=HelmRelease", "-o", "jsonpath={.items[*].reason}")
}

// installFlux installs the controllers, and points them to the repository.
func (f *flux) installFlux(t *testing.T) {
	t.Helper()
	f.applyOutsideManifest(t, "FLUX_MANIFEST", f.images)
	f.lab.MustKubectl(t, "wait", "crd", "--all", "--for=condition=Established")
	f.lab.MustKubectl(t, "-n", "flux-system", "wait", "deployments", "--all", "--for=condition=Available", "--timeout=3m")
	f.lab.Apply(t, fmt.Sprintf(fluxSync, f.url))
}

// example returns the guide's installation with the lab's images and disks. The lab's other values come from a ConfigMap for each chart.
func (f *flux) example(t *testing.T) string {
	t.Helper()
	text := readExample(t, "../flux/storage.yaml", "REGISTRY", "localhost", "TAG", "dev", "quay.io/ceph/ceph, tag: v20.2.5", "localhost/ceph, tag: reef",
		`useAllDevices: false, deviceFilter: "^sd[b-d]$"`, "useAllDevices: true")
	more := map[string]string{
		ceph.DriversChart: "drivers: {cephfs: {enabled: true}}",
		ceph.ClusterChart: readExample(t, "../../lab/e2e/testdata/chart-values.yaml"),
	}

	for _, chart := range []string{ceph.OperatorChart, ceph.DriversChart, ceph.ClusterChart} {
		layers, err := f.ceph.ChartValues(chart)
		noError(t, err)
		if chart == ceph.DriversChart {
			layers = layers[1:] // the example must do without values-rook.yaml
		}

		data := map[string]string{}
		var references []string
		for i, values := range append(layers, more[chart]+"\n") {
			data[fmt.Sprint("layer", i)] = values
			references = append(references, fmt.Sprintf("{kind: ConfigMap, name: lab-%s, valuesKey: layer%d}", chart, i))
		}
		manifest, err := yaml.Marshal(map[string]any{
			"apiVersion": "v1", "kind": "ConfigMap", "metadata": map[string]string{"name": "lab-" + chart, "namespace": ceph.Namespace}, "data": data,
		})
		noError(t, err)
		f.writeFile(t, "storage/lab-"+chart+".yaml", string(manifest))

		source := "  chart:\n    spec:\n      chart: ./charts/" + chart + "\n"
		text = strings.Replace(text, source, "  valuesFrom: ["+strings.Join(references, ", ")+"]\n"+source, 1)
	}
	return text
}

func (f *flux) install(t *testing.T) {
	noError(t, ceph.LoadDriver(t.Context(), binDir()))
	noError(t, load.Reef(t.Context()))
	f.images = map[string]string{}
	for _, controller := range []string{"source", "kustomize", "helm"} {
		f.images[controller+"-controller"] = f.loadOutsideImage(t, "FLUX_"+strings.ToUpper(controller)+"_IMAGE")
	}

	f.writeFile(t, "storage/storage.yaml", f.example(t))
	f.writeFile(t, "apps/claim.yaml", fluxClaim)
	f.writeFile(t, "apps/rbd.yaml", readExample(t, "pvc-rbd.yaml"))
	f.writeFile(t, "apps/cephfs.yaml", readExample(t, "pvc-cephfs.yaml"))
	f.git.run(t, "cp -r deploy/charts charts", "git init -q -b main", "echo /deploy >.gitignore", "git add -A", gitCommit)
	f.installFlux(t)
	f.awaitReleases(t)

	for _, pvc := range []ceph.PVC{restoreBlock, repairFile} {
		f.runOnVolume(t, pvc, f.node, "sh", "-ec", writeChecksummed("data"))
	}
	f.s3(t, writeChecksummed("data")+"; for f in data data.sum; do try -X PUT -H Content-Type:a/b --data-binary @$f $object$f; done")
}

// s3 runs a script with the claim's credentials. $object is the URL of an object without its name.
func (f *flux) s3(t *testing.T, script string) {
	t.Helper()
	f.waitForField(t, "default", "obc/"+f.claim, `.status.conditions[?(@.type=="Ready")].status`, "True")
	f.lab.MustKubectl(t, "-n", ceph.Namespace, "rollout", "status", "deploy/rook-ceph-tools", "--timeout=3m")
	f.toolboxScript(t, tenants{cluster: f.cluster, t: t}.env("default", f.claim)+
		`try() { s3 -f --retry 40 --retry-delay 3 --retry-connrefused "$@"; }; object=$url/$BUCKET_NAME/`+"\n"+script)
}

// checkData reads the block, file and S3 data back.
func (f *flux) checkData(t *testing.T) {
	t.Helper()
	for _, pvc := range []ceph.PVC{restoreBlock, repairFile} {
		f.runOnVolume(t, pvc, f.node, "sha256sum", "-c", "data.sum")
	}
	f.s3(t, "rm -f data data.sum; try -o data ${object}data; try -o data.sum ${object}data.sum; sha256sum -c data.sum")
}

// addClusterValue returns a command that adds a line to the values of the cluster's HelmRelease, which end the file.
func addClusterValue(line string) string { return "echo '    " + line + "' >>storage/storage.yaml" }

func (f *flux) upgrade(t *testing.T) {
	f.commit(t, "sed -i 's/tag: reef/tag: lab/' storage/storage.yaml")
	f.awaitReleases(t)
	if reasons := f.releaseEvents(t); !strings.Contains(reasons, "UpgradeFailed") {
		t.Errorf("the HelmReleases have the events %s, want an upgrade that has timed out", reasons)
	}

	// The guide to upgrading changes the keys next.
	f.commit(t, addClusterValue("  security: {cephx: {daemon: {keyRotationPolicy: KeyGeneration, keyGeneration: 2}}}"))
	f.awaitReleases(t)
	f.lab.MustKubectl(t, "-n", ceph.Namespace, "wait", "cephcluster/rook-ceph", "--for=condition=CephxKeysRotated", "--timeout="+stepTimeout.String())
	f.git.run(t, "kubectl -n rook-ceph wait cephcluster,cephfilesystem,cephobjectstore --all --for=condition=Ready --timeout=4m")

	versions := regexp.MustCompile(`ceph version \d+`).FindAllString(f.git.run(t, "kubectl castellan -n rook-ceph ceph versions"), -1)
	if strings.Trim(strings.ReplaceAll(strings.Join(versions, ""), "ceph version 20", ""), " ") != "" || len(versions) == 0 {
		t.Errorf("the daemons run %v, want only Ceph 20", versions)
	}
}

// daemonPods returns the UIDs of the pods of Ceph's daemons.
func (f *flux) daemonPods(t *testing.T) string {
	t.Helper()
	return f.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "pods", "-l", "ceph_daemon_type", "-o", "jsonpath={.items[*].metadata.uid}")
}

// syncAll has Flux apply all Kustomizations, and upgrade all releases, although nothing has changed.
func (f *flux) syncAll(t *testing.T) {
	t.Helper()
	f.commit(t)

	now := fmt.Sprint(time.Now().UnixNano())
	f.lab.MustKubectl(t, "-n", ceph.Namespace, "annotate", "--overwrite", "--field-manager=flux-client-side-apply", "helmreleases", "--all",
		"reconcile.fluxcd.io/requestedAt="+now, "reconcile.fluxcd.io/forceAt="+now)
	f.untilPrints(t, now+" "+now+" "+now, "-n", ceph.Namespace, "get", "helmreleases", "-o", "jsonpath={.items[*].status.lastHandledForceAt}")
}

func (f *flux) idleSync(t *testing.T) {
	snapshot := func() map[string]string {
		objects := f.objects(t, desiredState)
		maps.DeleteFunc(objects, func(name, _ string) bool { return strings.Contains(name, "sh.helm.release") })
		return objects
	}
	testlab.Until(t, stepTimeout, "nothing changes any more", func(ctx context.Context) error {
		before := snapshot()
		time.Sleep(20 * time.Second)
		changed := changes(before, snapshot())
		return unless(len(changed) == 0, "%v", changed)
	})

	before := snapshot()
	f.syncAll(t)
	f.awaitReleases(t)
	if changed := changes(before, snapshot()); len(changed) > 0 {
		t.Errorf("a sync without a change has changed:\n%s", strings.Join(changed, "\n"))
	}
}

func (f *flux) rotateKey(t *testing.T) {
	oldKey := tenants{cluster: f.cluster, t: t}.env("default", f.claim)
	f.git.run(t, guide.Page("guides/bucket-claims.md").Command(t, "rotate-key", "-n shop", "-n default", "photos", f.claim))
	f.commit(t)
	if annotations := f.lab.MustKubectl(t, "get", "obc", f.claim, "-o", "jsonpath={.metadata.annotations}"); !strings.Contains(annotations, "rotate-key") {
		t.Errorf("the claim has the annotations %s after a sync, want the guide's rotate-key", annotations)
	}

	testlab.Until(t, stepTimeout, "the old key is revoked", func(context.Context) error {
		code := f.toolboxScript(t, oldKey+`s3 -o /dev/null -w '%{http_code}' $url/$BUCKET_NAME/data.sum`)
		return unless(code == "403", "a request with it gets %s", code)
	})
}

func (f *flux) renameClaim(t *testing.T) {
	f.commit(t, "sed -i 's/name: app-bucket/name: pictures/' apps/claim.yaml")
	f.claim = "pictures"
	f.untilPrints(t, "pictures", "get", "obc", "-o", "jsonpath={.items[*].metadata.name}")
}

// revertRename ends without its claim and its bucket, so that the later steps find only the bucket "photos".
func (f *flux) revertRename(t *testing.T) {
	named := f.claim
	defer func() { f.claim = named }()
	f.claim = "scans"
	f.writeFile(t, "apps/scans.yaml", fluxGeneratedClaim)
	f.commit(t)
	f.s3(t, "try -X PUT -H Content-Type:a/b -d scanned ${object}page")

	f.commit(t, "sed -i 's/{name: scans}/{name: documents}/' apps/scans.yaml")
	f.untilPrints(t, "documents "+named, "get", "obc", "-o", "jsonpath={.items[*].metadata.name}")
	f.git.expect(t, "kubectl castellan bucket ls", 0, "default/scans")

	f.commit(t, "git revert --no-commit HEAD")
	f.s3(t, `test "$(try ${object}page)" = scanned`)

	f.commit(t, "git rm -q apps/scans.yaml")
	f.untilPrints(t, named, "get", "obc", "-o", "jsonpath={.items[*].metadata.name}")
	f.purgeKeptBuckets(t)
}

func (f *flux) syncWhileStopped(t *testing.T) {
	f.git.run(t, "kubectl castellan -n rook-ceph cluster stop")
	f.commit(t, addClusterValue("cephClusterMetadata: {labels: {team: storage}}"))
	f.waitForField(t, ceph.Namespace, "cephcluster/rook-ceph", ".metadata.labels.team", "storage")

	// The next retry of that upgrade, and the correction of drift, must not start it either.
	time.Sleep(2 * time.Minute)
	if pods := f.daemonPods(t); pods != "" {
		t.Errorf("the stopped cluster has the pods %s, want none", pods)
	}

	f.git.run(t, "kubectl castellan -n rook-ceph cluster start")
	f.awaitReleases(t)
}

// terminating lists the resources of Ceph that are being deleted.
var terminating = []string{"-n", ceph.Namespace, "get", "cephcluster,cephblockpool,cephfilesystem,cephfilesystemsubvolumegroup,cephobjectstore",
	"-o", "jsonpath={.items[?(@.metadata.deletionTimestamp)].kind}"}

// restoreDeleted runs the guide's command.
func (f *flux) restoreDeleted(t *testing.T) {
	t.Helper()
	t.Log(f.git.run(t, guide.GitOps.Command(t, "restore-deleted")+" --confirm yes"))
	f.untilPrints(t, "", terminating...)
}

// awaitUnharmed waits until everything is Ready, and checks that no daemon has restarted since pods was read.
func (f *flux) awaitUnharmed(t *testing.T, pods string) {
	t.Helper()
	f.awaitReleases(t)
	f.git.run(t, "kubectl -n rook-ceph wait cephcluster,cephblockpool,cephfilesystem,cephobjectstore,drivers.csi.ceph.io --all --for=condition=Ready --timeout=4m")

	if now := f.daemonPods(t); now != pods {
		t.Errorf("the daemons' pods are %s, want those from before: %s", now, pods)
	}
}

func (f *flux) pruneRelease(t *testing.T) {
	const quota = "{.spec.quotas.maxSize}"
	f.commit(t, `sed -i 's/spec: &pool {replicated: {size: 3}}/spec: {replicated: {size: 3}, quotas: {maxSize: 5Gi}}/; s/[*]pool/{replicated: {size: 3}}/' storage/lab-*`)
	f.syncAll(t)
	f.untilPrints(t, "5Gi", "-n", ceph.Namespace, "get", "cephblockpool/ceph-blockpool", "-o", "jsonpath="+quota)
	f.awaitReleases(t)
	pods := f.daemonPods(t)

	f.commit(t, `tac storage/storage.yaml | sed '1,/^---$/d' | tac >kept; mv kept storage/storage.yaml`)
	f.untilPrints(t, "CephBlockPool CephFilesystem CephFilesystemSubVolumeGroup CephObjectStore", terminating...)
	f.runOnVolume(t, restoreBlock, "node2", "sha256sum", "-c", "data.sum")
	f.why(t, "cluster", "restore-deleted")

	f.commit(t, "git revert --no-commit HEAD")
	f.restoreDeleted(t)
	f.awaitUnharmed(t, pods)

	// Git must be able to remove a field of a restored resource.
	f.commit(t, `sed -i 's/, quotas: {maxSize: 5Gi}//' storage/lab-*`)
	f.syncAll(t)
	f.untilPrints(t, "", "-n", ceph.Namespace, "get", "cephblockpool/ceph-blockpool", "-o", "jsonpath="+quota)
	f.awaitReleases(t)
}

func (f *flux) deleteCRDs(t *testing.T) {
	pods := f.daemonPods(t)
	f.git.run(t, "kubectl delete -f deploy/crds --wait=false")
	f.untilPrints(t, "CephCluster CephBlockPool CephFilesystem CephFilesystemSubVolumeGroup CephObjectStore", terminating...)

	// Nobody notices at once, and the key of a CephClient would go after a minute.
	time.Sleep(90 * time.Second)
	f.runOnVolume(t, restoreBlock, "node2", "sha256sum", "-c", "data.sum")

	// The CRDs without objects are gone, and return with the next sync. The operator needs that of CephConnection to be Ready.
	f.restoreDeleted(t)
	f.syncAll(t)
	f.awaitUnharmed(t, pods)
	f.git.run(t, "kubectl get -f deploy/crds")
}

func (f *flux) restore(t *testing.T) {
	noError(t, f.lab.Control.Reset(t.Context()))
	f.node += labcluster.RenamedSuffix
	f.installFlux(t)

	testlab.Until(t, fluxTimeout, "the installation has timed out", func(ctx context.Context) error {
		r, err := f.lab.Kubectl(ctx, nil, "-n", ceph.Namespace, "get", "helmrelease/"+ceph.ClusterChart, "-o", "jsonpath={.status.conditions[*].reason}")
		return unless(regexp.MustCompile("(Install|Upgrade)Failed").MatchString(r.Stdout), "%s%s%v", r.Stdout, r.Stderr, err)
	})
	f.why(t, "cluster", "no new cluster is started")

	l := lostKubernetes{diagnosis: f.diagnosis, sh: f.git}
	line := guide.FromDisks.Command(t, "rook-ceph restore") + " --confirm yes-really-restore"
	out := l.runUntil(t, line, unfinishedRestore)

	// The bucket's user is named after the claim before its rename, so only the user can say whose the bucket is.
	rows := parseRows(undecidedRow, out)
	if len(rows) != 1 || !regexp.MustCompile(`hold +default/`+f.claim).MatchString(out) {
		t.Fatalf("the undecided rows are %v, want only the bucket, and its claim to be held", rows)
	}
	fmt.Print(f.git.expect(t, line+" --attach "+rows[0].stored+"=default/"+f.claim, 0, "The cluster is restored"))
	f.awaitReleases(t)
	if reasons := f.releaseEvents(t); strings.Contains(reasons, "Uninstall") {
		t.Errorf("the HelmReleases have the events %s, want none to be uninstalled", reasons)
	}
}

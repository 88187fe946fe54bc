//go:build lab

package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// testInstallationLifecycle installs, upgrades and uninstalls the charts, installs and uninstalls the plain
// manifests, and creates the production example on the same disks. It uses the working tree, not a release.
func testInstallationLifecycle(t *testing.T) {
	c := start(t, "charts", 3)
	noError(t, ceph.LoadDriver(t.Context(), binDir()))
	install := func(t *testing.T) {
		begun := time.Now()
		c.installCharts(t, "", "", "")
		// As in the guide, the PVC comes last. An earlier one waits out the provisioner's backoff.
		noError(t, c.ceph.WaitReady(stepContext(t), "cephblockpools.ceph.rook.io", "ceph-blockpool"))
		pvc := c.createPVC(t, "pvc-rbd.yaml")
		measured(t, "charts/helm-install-to-bound-pvc", time.Since(begun))
		c.runOnVolume(t, pvc, "node1", "dd", "if=/dev/urandom", "of=first", "count=1", "conv=fsync")
	}
	_ = t.Run("install", install) &&
		t.Run("upgrade", c.upgradeChartsUnderLoad) &&
		t.Run("uninstall", func(t *testing.T) {
			c.lab.Apply(t, usersCSIResources)
			c.awaitNone(t, "objectbuckets", "/obc-")
			c.purgeKeptBuckets(t)
			c.awaitNone(t, "pv,objectbuckets", ".")
			c.uninstall(t, "2.", "3.", "With Helm", "5.")
		}) &&
		t.Run("manifests", c.uninstallManifests) &&
		t.Run("production example", c.installProductionExample)
}

// usersCSIResources belong to no chart. Two have finalizers, and the replication blocks the profile.
const usersCSIResources = `apiVersion: v1
kind: List
items:
  - {apiVersion: csi.ceph.io/v1, kind: Driver, metadata: {name: team-a.rbd.csi.ceph.com, namespace: rook-ceph}, spec: {}}
  - {apiVersion: csi.ceph.io/v1, kind: ClientProfile, metadata: &name {name: team-a, namespace: rook-ceph}, spec: {cephConnectionRef: {name: rook-ceph}}}
  - {apiVersion: csi.ceph.io/v1, kind: ClientProfileMapping, metadata: *name, spec: {mappings: [{localClientProfile: team-a, remoteClientProfile: old}]}}
  - {apiVersion: csi.ceph.io/v1, kind: ClientProfileReplication, metadata: *name, spec: {localClientProfile: team-a, remoteClientProfile: team-a}}
`

// installCharts installs or upgrades the three charts, each with further values.
func (c *cluster) installCharts(t *testing.T, operator, drivers, cluster string) {
	t.Helper()
	storage, err := os.ReadFile("testdata/chart-values.yaml")
	noError(t, err)
	c.ceph.Out, c.ceph.Begun = lineWriter{t}, time.Now()
	noError(t, c.ceph.InstallChart(stepContext(t), ceph.OperatorChart, operator))
	noError(t, c.ceph.InstallChart(stepContext(t), ceph.DriversChart, "drivers: {cephfs: {enabled: true}}", drivers))
	noError(t, c.ceph.InstallChart(stepContext(t), ceph.ClusterChart, string(storage), cluster))
}

// bucketWriter uploads objects without retrying until it is told to stop, then reads them all back.
const bucketWriter = `apiVersion: objectbucket.io/v1alpha1
kind: ObjectBucketClaim
metadata: {name: bucket, namespace: %[1]s}
spec: {generateBucketName: charts, storageClassName: ceph-bucket}
---
apiVersion: v1
kind: Pod
metadata: {name: bucket, namespace: %[1]s}
spec:
  restartPolicy: Never
  containers:
    - name: main
      image: ` + build.ImageCeph + `
      envFrom: [{configMapRef: {name: bucket}}, {secretRef: {name: bucket}}]
      readinessProbe: {exec: {command: [test, -e, /tmp/writing]}, periodSeconds: 3, timeoutSeconds: 20}
      command:
        - bash
        - -ec
        - |
          s3() { curl -sSf --aws-sigv4 aws:amz:default:s3 -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" -H x-amz-content-sha256:UNSIGNED-PAYLOAD "$BUCKET_HOST:$BUCKET_PORT/$BUCKET_NAME/$1" "${@:2}"; }
          until [ -e /tmp/stop ]; do let ++n; s3 $n -X PUT -H content-type:text/plain -d "object $n"; touch /tmp/writing; sleep 0.5; done
          for i in $(seq $n); do [ "$(s3 $i)" = "object $i" ]; done
          echo $n
`

func (c *cluster) upgradeChartsUnderLoad(t *testing.T) {
	c.ceph.Out = lineWriter{t}
	block := c.createPVC(t, "pvc-rbd.yaml")
	ns := block.Namespace
	c.lab.Apply(t, fmt.Sprintf(bucketWriter, ns))
	writers := map[ceph.PVC]*writer{}
	for _, pvc := range []ceph.PVC{block, c.createPVCIn(t, ns, "pvc-cephfs.yaml")} {
		writers[pvc] = c.startWriter(t, pvc, "node1")
	}
	c.waitForField(t, ns, "pod/bucket", ".status.containerStatuses[0].ready", "true")
	untouched := func() string {
		const uids = `-o=jsonpath={range .items[*]}{.metadata.name} {.metadata.uid}{"\n"}{end}`
		return c.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "storageclasses,cephclusters,cephblockpools,cephfilesystems,cephobjectstores", uids) +
			c.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "pods", uids, "-l",
				"app in (rook-ceph-mon,rook-ceph-mds,rook-ceph-rgw,rook-ceph.rbd.csi.ceph.com-nodeplugin,rook-ceph.cephfs.csi.ceph.com-nodeplugin)")
	}
	before := untouched()

	// This restarts the operator, the CSI controllers and the OSDs. The Ceph image is no longer
	// in the values, so the chart must keep the running one.
	c.installCharts(t, "operatorPodLabels: {revision: second}",
		"operatorConfig: {driverSpecDefaults: {controllerPlugin: {labels: {revision: second}}}}",
		"cephClusterSpec: {cephVersion: {image: null}, labels: {osd: {revision: second}}}")
	testlab.Until(t, stepTimeout, "the upgrade is rolled out", func(ctx context.Context) error {
		pods := strings.Fields(c.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "pods", "-o=name", "-l=revision=second,!job-name", "--field-selector=status.phase=Running"))
		if len(pods) != 1+2+3 {
			return fmt.Errorf("upgraded: %v", pods)
		}
		return c.ready(ctx)
	})
	if after := untouched(); after != before {
		t.Errorf("the upgrade replaced objects; before:\n%safter:\n%s", before, after)
	}

	c.lab.MustKubectl(t, "-n", ns, "exec", "bucket", "--", "touch", "/tmp/stop")
	for pvc, w := range writers {
		r := w.stop(t)
		c.verify(t, pvc, "node2", r)
		measured(t, "charts/upgrade/"+pvc.Name+"/longest-pause", r.LongestPause)
	}
	c.waitForField(t, ns, "pod/bucket", ".status.phase", "Succeeded")
	measured(t, "charts/upgrade/objects-verified", strings.TrimSpace(c.lab.MustKubectl(t, "-n", ns, "logs", "bucket")))
}

// uninstallManifests first removes the operator too early, and recovers as the guide says.
func (c *cluster) uninstallManifests(t *testing.T) {
	c.ceph.Out = lineWriter{t}
	deploy := func(file string) string { return "--filename=" + filepath.Join(c.ceph.Deploy, file) }
	noError(t, c.ceph.Install(stepContext(t)))
	c.lab.MustKubectl(t, "apply", deploy("csi/rbac/rbd.yaml"))
	c.lab.Apply(t, ceph.ImageSet+"---\n"+strings.Replace(usersCSIResources, "spec: {}", "spec: {imageSet: {name: standin}, snapshotPolicy: none}", 1))
	c.lab.MustKubectl(t, "wait", "--for=create", "csidriver/team-a.rbd.csi.ceph.com", "--timeout="+stepTimeout.String())
	c.lab.MustKubectl(t, "delete", "--cascade=foreground", deploy("operator.yaml"))
	c.lab.MustKubectl(t, "delete", "--wait=false", deploy("crds"))
	c.awaitNone(t, "crds", `rook\.io|objectbucket|connections|replications`)
	noError(t, c.ceph.Install(stepContext(t)))
	c.awaitNone(t, "crds", `/(drivers|clientprofiles|clientprofilemappings)\.`)
	c.uninstall(t, "3.", "With manifests", "5.")
}

// uninstall runs the commands under headings of the guide, and checks that nothing is left.
func (c *cluster) uninstall(t *testing.T, headings ...string) {
	t.Helper()
	guide, err := os.ReadFile(filepath.Join(repository, "docs", "operations", "uninstall.md"))
	noError(t, err)
	paths, err := build.Lookup("bin")
	noError(t, err)
	for _, heading := range headings {
		script := regexp.MustCompile("(?s)## " + regexp.QuoteMeta(heading) + ".*?```sh\n(.*?)```").FindSubmatch(guide)
		if script == nil {
			t.Fatalf("the guide has no commands under %q", heading)
		}
		cmd := exec.CommandContext(stepContext(t), "bash", "-ec", string(script[1]))
		cmd.Dir, cmd.WaitDelay = repository, time.Second
		cmd.Env = append(os.Environ(), "KUBECONFIG="+c.lab.Kubeconfig, "PATH=hack:"+paths.Bin+":"+os.Getenv("PATH"))
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", script[1], err, out)
		}
	}
	c.awaitNone(t, "namespaces,crds,csidrivers,storageclasses,clusterroles,clusterrolebindings,validatingadmissionpolicies,validatingadmissionpolicybindings",
		"ceph|castellan|objectbucket|objectstorage")
}

// awaitNone waits until no object of the cluster-scoped resources has a matching "kind/name".
func (c *cluster) awaitNone(t *testing.T, resources, pattern string) {
	t.Helper()
	matching := regexp.MustCompile(".*(" + pattern + ").*")
	testlab.Until(t, stepTimeout, resources+" are deleted", func(context.Context) error {
		if left := matching.FindAllString(c.lab.MustKubectl(t, "get", resources, "-o=name"), -1); left != nil {
			return fmt.Errorf("%v remain", left)
		}
		return nil
	})
}

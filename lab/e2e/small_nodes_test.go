//go:build lab

package e2e

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/guide"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// realCephValues returns the cluster chart's values for the lab's Ceph image. Unlike the lab's own ceph.conf, they leave
// memory, mgr modules and the autoscaler as users have them.
func realCephValues() string {
	repository, tag, _ := strings.Cut(build.ImageCeph, ":")
	return fmt.Sprintf("cephImage: {repository: %s, tag: %s}\ntoolbox: {enabled: true, image: %s}\n", repository, tag, ceph.OperatorImage) +
		string(ceph.ForCephImage([]byte(`configOverride: |
  [global]
  osd_class_dir = /usr/lib/x86_64-linux-gnu/rados-classes
  mon_data_avail_warn = 5
  bluestore_slow_ops_warn_threshold = 1000000
  bdev_stalled_read_warn_threshold = 1000000
`)))
}

// expectNoAlert scrapes a cluster from the charts with Debian's Prometheus.
func (c *cluster) expectNoAlert(t *testing.T) {
	c.lab.Apply(t, serviceMonitorCRD)
	c.lab.MustKubectl(t, "wait", "--for=condition=Established", "crd/servicemonitors.monitoring.coreos.com")
	c.lab.MustKubectl(t, "apply", "-f", repository+"/deploy/monitoring/operator.yaml")
	c.patch(t, `{"spec":{"monitoring":{"enabled":true}}}`)
	defer c.patch(t, `{"spec":{"monitoring":{"enabled":false}}}`) // as Helm has set it

	monitors, except := []string{"rook-ceph-mgr", "rook-ceph-operator"}, "PrometheusJobExporterMissing"
	if c.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "deployments", "-l", "app=rook-ceph-exporter", "-o", "name") != "" {
		monitors, except = append(monitors, "rook-ceph-exporter"), ""
	}
	p := c.startPrometheus(t, "monitoring: {createPrometheusRules: true}", monitors...)
	p.await(t, `ceph_health_status offset 15s and on () castellan_resources{kind="CephCluster",state="ready"} == 1`)
	p.expectNoAlert(t, except)
}

// TestSingleNode follows the page for one virtual machine with the script of the workflow for the upstream images, makes the
// page's mistakes, and grows the cluster to three nodes under checksummed writes. It needs a lab of its own.
func TestSingleNode(t *testing.T) {
	c := start(t, "single", 3)
	noError(t, ceph.LoadDriver(t.Context(), binDir()))
	for _, node := range []string{"node2", "node3"} {
		c.lab.Node(t, node, control.Stop)
		c.lab.MustKubectl(t, "delete", "node", node)
		c.lab.MustKubectl(t, "delete", "pods", "-A", "--field-selector=spec.nodeName="+node, "--force", "--grace-period=0")
	}

	// Only the lab gives a loop device a serial number and a WWN.
	disk := "/dev/" + c.lab.Disks(t, "node1")[0].Name()
	c.lab.MustExec(t, "node1", "sh", "-ec", "rm -r /run/udev/data/b* /dev/disk/by-*")

	sh := c.terminal(t)
	sh.env = append(sh.env, "NODE=node1", "DISK="+disk, "OPERATOR_VALUES="+inRepository(t, "lab/ceph/files/values-rook-ceph.yaml"), "CLUSTER_VALUES=lab.yaml",
		"NODE2=node2", "DISK2=/dev/"+c.lab.Disks(t, "node2")[0].Name(), "NODE3=node3", "DISK3=/dev/"+c.lab.Disks(t, "node3")[0].Name())
	noError(t, os.WriteFile(sh.dir+"/lab.yaml", []byte(realCephValues()), 0o600))

	begun := time.Now()
	out, err := sh.command(t.Context(), "timeout 10m try-single-node").CombinedOutput()
	t.Logf("%s", out)
	noError(t, err)
	measured(t, "single-node/install-to-healthy", time.Since(begun))
	for _, command := range slices.Concat(guide.SingleNode.Section(t, "Install"), guide.SingleNode.Section(t, "Verify")) {
		noError(t, unless(strings.Contains(string(out), command), "the script has not run %s", command))
	}

	t.Run("no alert", c.expectNoAlert)
	t.Run("mistakes", func(t *testing.T) { testSingleNodeMistakes(t, c, sh) })

	t.Run("grow", func(t *testing.T) {
		pvc := c.createPVC(t, "pvc-rbd.yaml", "rook-ceph-block", "ceph-block")
		w := c.startWriter(t, pvc, "node1")
		c.lab.Node(t, "node2", control.Start)
		c.lab.Node(t, "node3", control.Start)
		c.untilPrints(t, "True True True", "get", "nodes", "-o", `jsonpath={.items[*].status.conditions[?(@.type=="Ready")].status}`)

		sh.run(t, guide.SingleNode.Section(t, "Grow to three nodes", "-f cluster-values.yaml", "-f cluster-values.yaml -f lab.yaml")...)
		c.awaitOutput(t, "ceph osd pool ls detail | grep -c 'size 3 min_size 2'; ceph mon stat", `^2\n.* 3 mons .*quorum 0,1,2`)
		c.untilHealthy(t, stepTimeout, 3)

		r := w.stop(t)
		measured(t, "single-node/grow/longest-write", r.LongestPause)
		c.verify(t, pvc, "node3", r)
	})

	t.Run("the workflow's other storage", func(t *testing.T) {
		sh.run(t, "helm template deploy/charts/rook-ceph-cluster -f cluster-values.yaml -f "+inRepository(t, ".github/upstream-storage.yaml"))
	})
}

// testSingleNodeMistakes requires why to name the field of each mistake, and the cluster to recover when it is corrected.
func testSingleNodeMistakes(t *testing.T, c *cluster, sh terminal) {
	used := "/dev/" + c.lab.AddDisk(t, "node1", "10Gi").Name()
	c.lab.MustExec(t, "node1", "mkfs.ext4", "-q", used)

	const upgrade = "helm upgrade -n rook-ceph rook-ceph-cluster deploy/charts/rook-ceph-cluster -f cluster-values.yaml -f lab.yaml "
	const secondDisk = "--set cephClusterSpec.storage.nodes[0].devices[1].name="
	for _, mistake := range []struct{ values, cause string }{
		{secondDisk + "/dev/vdz", `Cause: .*spec.storage.nodes.*no device /dev/vdz`},
		{secondDisk + used, `Cause: disk ` + used + ` .*holds a filesystem.*\nDo: +to keep the disk's data, leave it out of spec.storage only if .*wipefs`},
		{"--set cephClusterSpec.mon.count=3", `Do: .*lower spec.mon.count`},
		{
			"--set cephClusterSpec.resources.crashcollector.requests.memory=1Ti,cephClusterSpec.resources.crashcollector.limits.memory=1Ti",
			`Cause: .*Insufficient memory.*\n(?:Cause: .*\n)*Do: .*lower the requests in spec.resources.crashcollector`,
		},
	} {
		sh.run(t, upgrade+mistake.values)
		testlab.Until(t, time.Minute, "why explains "+mistake.values, func(ctx context.Context) error {
			out, err := diagnosis{c}.try(ctx, "", "why cluster", 0, mistake.cause)
			if _, cause, ok := strings.Cut(out, "Cause: "); ok {
				t.Log(cause)
			}
			return err
		})
	}

	sh.run(t, upgrade)
	diagnosis{c}.why(t, "cluster", "No problem found")
}

// smallFileAndObject are a filesystem and an object store with the resources that the planning page gives them.
const smallFileAndObject = `apiVersion: ceph.rook.io/v1
kind: CephFilesystem
metadata: {name: myfs, namespace: rook-ceph}
spec:
  metadataPool: {replicated: {size: 3}}
  dataPools: [{name: data, replicated: {size: 3}}]
  metadataServer: {activeCount: 1, resources: {requests: {cpu: 50m, memory: 512Mi}, limits: {memory: 1Gi}}}
---
apiVersion: ceph.rook.io/v1
kind: CephObjectStore
metadata: {name: my-store, namespace: rook-ceph}
spec:
  metadataPool: {replicated: {size: 3}}
  dataPool: {replicated: {size: 3}}
  gateway: {port: 80, instances: 1, resources: {requests: {cpu: 50m, memory: 256Mi}, limits: {memory: 1Gi}}}
`

// TestSmallNodes runs small-nodes.yaml through what makes Ceph's daemons grow. No container may be killed for memory.
// That is full caches, a lost node and its backfill, a scrub and restarts. It needs a lab of its own.
func TestSmallNodes(t *testing.T) {
	c := start(t, "small", 3)
	noError(t, ceph.LoadDriver(t.Context(), binDir()))
	killed := oomKills(t)
	sh := c.terminal(t)
	const more = "cephClusterSpec: {storage: {useAllDevices: false, deviceFilter: ^loop}}\n"
	noError(t, os.WriteFile(sh.dir+"/lab.yaml", []byte(more+realCephValues()), 0o600))
	noError(t, c.ceph.InstallChart(stepContext(t), ceph.OperatorChart))
	noError(t, c.ceph.InstallChart(stepContext(t), ceph.DriversChart))
	sh.run(t, "helm install -n rook-ceph rook-ceph-cluster deploy/charts/rook-ceph-cluster -f deploy/examples/values/small-nodes.yaml -f lab.yaml")
	noError(t, c.ceph.WaitReady(stepContext(t), "cephblockpools.ceph.rook.io", "ceph-blockpool"))
	c.untilHealthy(t, stepTimeout, 3)
	pvc := c.createPVC(t, "pvc-rbd.yaml", "rook-ceph-block", "ceph-block")
	w := c.startWriter(t, pvc, "node1", "1s")

	t.Run("requests", c.testSmallRequests)
	t.Run("no alert", c.expectNoAlert)
	c.lab.Apply(t, smallFileAndObject)
	c.lab.MustKubectl(t, "-n", ceph.Namespace, "wait", "--for=condition=Ready", "--timeout=5m", "cephfilesystem/myfs", "cephobjectstore/my-store")
	t.Run("targets follow the limits", func(t *testing.T) {
		c.toolboxScript(t, "for who in osd.0:osd_memory_target mon.a:mon_memory_target mds.myfs-a:mds_cache_memory_limit; do ceph config show ${who%:*} ${who#*:}; done",
			fmt.Sprintf("%d\n%d\n%[2]d\n", 2<<30, 512<<20))
	})

	report := c.watchPeaks(t)
	_ = t.Run("fill the caches", c.fillCaches) && t.Run("lose a node", c.backfillLostNode) && t.Run("scrub", c.scrubDeeply) && t.Run("restart", func(t *testing.T) {
		// As after a power cut, the daemons replay their journals.
		c.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "pods", "--grace-period=1",
			"-l", "app in (rook-ceph-mon,rook-ceph-mgr,rook-ceph-osd,rook-ceph-mds,rook-ceph-rgw)")
		c.awaitOutput(t, "ceph --connect-timeout 15 osd stat; ceph pg stat; ceph mds stat", `3 up.*\n\d+ pgs: \d+ active\+clean;.*\n.*up:active`)
	})
	report(t)

	c.verify(t, pvc, "node2", w.stop(t))
	if now := oomKills(t); now != killed {
		t.Errorf("the kernel's count of processes that were killed for memory has risen from %s to %s", killed, now)
	}
}

// testSmallRequests adds up one pod of each kind, as the busiest node may have them.
func (c *cluster) testSmallRequests(t *testing.T) {
	all, err := c.footprint(t.Context())
	noError(t, err)
	kinds := map[string]corev1.ResourceList{}
	for _, use := range all {
		if use.pod.Labels["app"] != "rook-ceph-tools" { // it is only the test's
			kinds[use.kind()] = use.container.Resources.Requests
		}
	}

	var cpu, memory int64
	for _, requests := range kinds {
		cpu += requests.Cpu().MilliValue()
		memory += requests.Memory().Value()
	}
	measured(t, "small-nodes/requests", fmt.Sprintf("%dm and %s", cpu, mebibytes(memory)))
	if cpu > 500 || memory > 4<<30 || len(kinds) < 10 {
		t.Errorf("%d containers request %dm and %s, want at most 500m and 4 GiB for at least ten", len(kinds), cpu, mebibytes(memory))
	}
}

// watchPeaks samples the containers' memory until report is called, which prints the peak of each kind.
func (c *cluster) watchPeaks(t *testing.T) (report func(*testing.T)) {
	ctx, stop := context.WithCancel(t.Context())
	peaks := map[string]containerUse{}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ticks := time.Tick(3 * time.Second); ctx.Err() == nil; <-ticks {
			all, _ := c.footprint(ctx) // the next sample may succeed
			for _, use := range all {
				if use.memory > peaks[use.kind()].memory {
					peaks[use.kind()] = use
				}
			}
		}
	}()

	return func(t *testing.T) {
		stop()
		<-done
		for _, kind := range slices.Sorted(maps.Keys(peaks)) {
			r := peaks[kind].container.Resources
			measured(t, "small-nodes/peak/"+kind, fmt.Sprintf("%s (request %s, limit %s)", mebibytes(peaks[kind].memory), r.Requests.Memory(), r.Limits.Memory()))
		}

		// Otherwise the load has had no effect. It does not bring an OSD to its target of 2 GiB: BlueStore gives its caches
		// at most 973 MiB of that, and so small an OSD needs little besides. Part of the load runs for a fixed time, and
		// peaks have ranged from 800 MiB to 1 GiB.
		if osd := peaks["rook-ceph-osd/osd"].memory; osd < 600<<20 {
			t.Errorf("the OSDs have used at most %s, want at least 600 MiB", mebibytes(osd))
		}
	}
}

// fillCaches writes to the pool, the filesystem and the store. Users' OSDs fill their caches with what they read over
// days, so these also keep what they write. Only a primary does that, so the OSD of node1 becomes the primary of all PGs.
func (c *cluster) fillCaches(t *testing.T) {
	c.lab.Apply(t, readExample(t, "storageclass-bucket.yaml"))
	c.toolboxScript(t, c.claimBucket(t)+`ceph config set osd bluestore_default_buffered_write true
for osd in $(ceph osd ls-tree node2) $(ceph osd ls-tree node3); do ceph osd primary-affinity $osd 0; done
cd /tmp; head -c 4M /dev/urandom >object
curl -sSf --parallel --parallel-max 16 --aws-sigv4 aws:amz:default:s3 -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" -H x-amz-content-sha256:UNSIGNED-PAYLOAD \
  -T object "http://$BUCKET_HOST:$BUCKET_PORT/$BUCKET_NAME/[1-64]"
rados -p ceph-blockpool bench 240 write -b 256K --max-objects 9000 --no-cleanup --run-name large >/dev/null
python3 -c '
import cephfs, time
fs = cephfs.LibCephFS(conffile="/etc/ceph/ceph.conf", conf={"client_permissions": "false"})
fs.mount(filesystem_name="myfs")
end = time.monotonic() + 80
while (now := time.monotonic()) < end: fs.close(fs.open(f"/{now}", "w", 0o600))
fs.shutdown()' &
rados -p ceph-blockpool bench 90 write -b 4K -t 32 --no-cleanup --run-name small >/dev/null
wait $!`)
	measured(t, "small-nodes/cached-files", strings.TrimSpace(c.toolboxScript(t, "ceph tell mds.myfs:0 perf dump mds_mem | jq .mds_mem.ino")))
	measured(t, "small-nodes/data", strings.TrimSpace(c.toolboxScript(t, "ceph pg stat")))
}

// backfillLostNode writes more while a node is down than the PGs' logs hold, so that its OSD needs a backfill.
func (c *cluster) backfillLostNode(t *testing.T) {
	busy := []string{"node1", c.nodeOf(t, "app=rook-ceph-tools")}
	node := slices.DeleteFunc([]string{"node2", "node3"}, func(n string) bool { return slices.Contains(busy, n) })[0]
	c.toolboxScript(t, "for option in min max; do ceph config set osd osd_${option}_pg_log_entries 50; done; ceph config set osd osd_mclock_profile high_recovery_ops")

	c.lab.Node(t, node, control.Stop)
	c.awaitOutput(t, "ceph --connect-timeout 15 osd stat", " 2 up")
	c.toolboxScript(t, "rados -p ceph-blockpool bench 120 write -b 16K --max-objects 6000 --no-cleanup --run-name degraded >/dev/null")
	c.lab.Node(t, node, control.Start)

	c.awaitOutput(t, "ceph pg stat", "backfill")
	c.toolboxScript(t, "for option in min max; do ceph config rm osd osd_${option}_pg_log_entries; done")
	c.awaitOutput(t, "sleep 3; ceph pg stat", `^\d+ pgs: \d+ active\+clean;`)
}

func (c *cluster) scrubDeeply(t *testing.T) {
	begun := time.Now().UTC().Format("2006-01-02T15:04:05")
	c.toolboxScript(t, "ceph config set osd osd_max_scrubs 8; ceph osd pool deep-scrub ceph-blockpool")
	c.awaitOutput(t, "sleep 5; ceph pg ls-by-pool ceph-blockpool -f json | jq '[.pg_stats[] | select(.last_deep_scrub_stamp < "+strconv.Quote(begun)+")] | length'", `^0\n`)
}

//go:build lab

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/guide"
	"github.com/castellan-storage/castellan/lab/testlab"
)

const consumerNamespace = "rook-ceph-external"

// consumer is an external CephCluster whose provider is the lab's own cluster. It knows the provider
// only from the export.
type consumer struct{ *cluster }

func (c consumer) kubectl(t *testing.T, args ...string) string {
	t.Helper()
	return c.lab.MustKubectl(t, append([]string{"-n", consumerNamespace}, args...)...)
}

// shows waits until the JSON of an object has all words, and returns how long that took.
func (c consumer) shows(t *testing.T, object string, words ...string) time.Duration {
	t.Helper()
	begun := time.Now()
	testlab.Until(t, 2*time.Minute, fmt.Sprint(object, " has ", words), func(context.Context) error {
		got := c.kubectl(t, "get", object, "--ignore-not-found", "-o", "jsonpath={@}")
		if slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(got, w) }) {
			return errors.New(got)
		}
		return nil
	})
	return time.Since(begun)
}

func (c consumer) connected(t *testing.T) time.Duration {
	t.Helper()
	return c.shows(t, "cephcluster", `"phase":"Connected"`)
}

func (c consumer) export(t *testing.T, flags string) string {
	t.Helper()
	return c.toolboxScript(t, "castellan external export --k8s-cluster-name east --namespace "+consumerNamespace+
		" --rbd-data-pool-name replicapool --rados-namespace east --cephfs-filesystem-name myfs --subvolume-group east"+
		" --rgw-endpoint http://rook-ceph-rgw-provider.rook-ceph.svc "+flags)
}

func (c consumer) apply(t *testing.T, manifests string) {
	t.Helper()
	if r, err := c.lab.Kubectl(t.Context(), strings.NewReader(manifests), "apply", "-f", "-"); err != nil || r.Code != 0 {
		t.Fatalf("applying the export: %v %s", err, r.Stderr)
	}
}

func (c consumer) setSecret(t *testing.T, user, key string) {
	t.Helper()
	c.kubectl(t, "patch", "secret", "rook-ceph-mon", "-p", fmt.Sprintf(`{"stringData": {"ceph-username": %q, "ceph-secret": %q}}`, user, key))
}

func (c consumer) helm(t *testing.T, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), filepath.Join(repository, "hack", "helm"), append(args, "--kubeconfig", c.lab.Kubeconfig, "-n", consumerNamespace)...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("helm %v: %v\n%s", args, err, out)
	}
}

// TestExternalCluster follows docs/guides/external-cluster.md. Its subtests depend on each other.
// It covers export and import, the plugin, volumes and a bucket, mon and mgr failover, an old import and key rotation. With the admin key,
// no deletion may touch the provider's own filesystem, users and images.
func TestExternalCluster(t *testing.T) { consumer{start(t, "e2eexternal", 3)}.test(t, "lab") }

// TestExternalClusterOnReef has a provider that runs Ceph 18.
func TestExternalClusterOnReef(t *testing.T) {
	c := consumer{start(t, "e2eexternal", 3)}
	c.ceph.Reef = true
	c.test(t, "reef")
}

// test creates the provider and the consumer. tag is that of the provider's image.
func (c consumer) test(t *testing.T, tag string) {
	c.ceph.Helm, c.ceph.Patch = true, `{"spec":{"mon":{"allowMultiplePerNode":true}}}` // set later, it would restart the mons
	c.up(t)
	c.apply(t, readExample(t, "object-store-minimal.yaml", "my-store", "provider", "instances: 2", "instances: 1", "size: 3", "{size: 1, requireSafeReplicaSize: false}"))
	noError(t, c.ceph.ApplyExamples(t.Context(), "filesystem.yaml"))
	c.blockStorage(t)
	noError(t, c.ceph.InstallChart(t.Context(), ceph.DriversChart, "drivers: {rbd: {enabled: true}, cephfs: {enabled: true}}"))
	c.install(t, tag)
	noError(t, c.ceph.WaitReady(stepContext(t), "cephfilesystems.ceph.rook.io", "myfs"))
	noError(t, c.ceph.WaitReady(stepContext(t), "cephobjectstores.ceph.rook.io", "provider"))
	c.createProvidersOwn(t)

	if !t.Run("import", c.testImport) {
		return
	}
	t.Run("plugin", c.testPlugin)
	_ = t.Run("bucket", c.testBucket) && t.Run("volumes", c.testVolumes) &&
		t.Run("admin key", c.testAdminKey) && t.Run("the provider's own", c.testProvidersOwn) && t.Run("deletion", c.testDeletion) &&
		t.Run("deleted namespace", func(t *testing.T) { c.testDeletedNamespace(t, tag) })
}

func (c consumer) install(t *testing.T, tag string) {
	t.Helper()
	chart := filepath.Join(c.ceph.Deploy, "charts", ceph.ClusterChart)
	c.helm(t, "upgrade", "--install", "external", chart, "--create-namespace", "-f", filepath.Join(chart, "values-external.yaml"),
		"--set", "cephImage.repository=localhost/ceph,monitoring.enabled=true,cephImage.tag="+tag)
}

const inProvidersZone = " --rgw-realm=provider --rgw-zonegroup=provider --rgw-zone=provider"

// createProvidersOwn gives the provider what a hypervisor has, with Ceph's own commands. The filesystem's MDS runs in the toolbox.
func (c consumer) createProvidersOwn(t *testing.T) {
	c.toolboxScript(t, `for pool in pve cephfs_metadata cephfs_data; do ceph osd pool create $pool 1 --autoscale-mode off; done
rbd pool init pve
head -c 4M /dev/urandom | rbd import --no-progress - pve/vm-100-disk-0
ceph auth get-or-create client.hypervisor mon 'profile rbd' osd 'profile rbd pool=pve' >/dev/null
radosgw-admin user create --uid=alice --display-name=Alice`+inProvidersZone+` >/dev/null
ceph fs new cephfs cephfs_metadata cephfs_data
mkdir -p /tmp/pve1
ceph auth get-or-create mds.pve1 mon 'allow profile mds' mgr 'allow profile mds' osd 'allow rwx' mds allow >/tmp/pve1/keyring
setsid ceph-mds -f -i pve1 --run-dir /tmp/pve1 --mds-data /tmp/pve1 --keyring /tmp/pve1/keyring --admin-socket /tmp/pve1/asok --log-file '' \
  --mds-cache-memory-limit 64M </dev/null >/tmp/pve1/log 2>&1 &`)
	c.untilProviderServes(t)
	c.toolboxScript(t, "ceph fs subvolume create cephfs backups")
}

// untilProviderServes waits until the provider's own MDS holds the rank of its filesystem.
func (c consumer) untilProviderServes(t *testing.T) {
	t.Helper()
	testlab.Until(t, 2*time.Minute, "mds.pve1 is active", func(context.Context) error {
		got := c.toolboxScript(t, `ceph fs get cephfs -f json | jq -r '.mdsmap.info[] | .name + " " + .state'; tail -n 3 /tmp/pve1/log`)
		return unless(strings.Contains(got, "pve1 up:active"), "%s", got)
	})
}

// belongings describes the provider's users with their keys, its pools, and the data in its image and filesystems.
func (c consumer) belongings(t *testing.T) string {
	t.Helper()
	c.untilProviderServes(t)
	return c.toolboxScript(t, `ceph auth ls -f json | jq -c '.auth_dump[]' | while read -r user; do echo "$user" | jq -j '.entity + " "'; echo "$user" | sha256sum; done
ceph osd pool ls; rbd export --no-progress pve/vm-100-disk-0 - | sha256sum; rbd namespace ls replicapool
ceph fs dump -f json | jq -c '.filesystems[].mdsmap | [.fs_name, .flags_state.joinable, .max_mds]'
ceph fs subvolume ls cephfs; ceph fs subvolumegroup ls myfs
radosgw-admin user info --uid=alice`+inProvidersZone+` | sha256sum`, "backups", "east", "client.hypervisor")
}

func (c consumer) testPlugin(t *testing.T) {
	sh := c.terminal(t)
	const plugin = "kubectl castellan -n " + consumerNamespace + " "

	// The lab has no Prometheus operator, which is a problem while monitoring is on.
	monitor := func(on bool) {
		c.kubectl(t, "patch", "cephcluster", consumerNamespace, "--type=merge", "-p", fmt.Sprintf(`{"spec": {"monitoring": {"enabled": %t}}}`, on))
	}
	monitor(false)
	defer monitor(true)
	c.shows(t, "cephcluster", `"health":"HEALTH_`, "NoProblems")

	if out := sh.expect(t, plugin+"status", 0, "HEALTH_"); strings.Contains(out, "unknown") {
		t.Errorf("the status must know the provider's health:\n%s", out)
	}
	t.Log(sh.expect(t, plugin+"health -o wide", 0, "Ceph: HEALTH_"))
	t.Log(sh.run(t, "COLUMNS=1000 "+plugin+"why -o wide sc/ceph-rbd-east >why || true", "cat why",
		"grep -E '^unknown +Secret .*verify` tries it' why", "! grep -E '^ok +Secret' why"))

	c.toolboxScript(t, "ceph osd set noscrub")
	defer c.toolboxScript(t, "ceph osd unset noscrub")
	c.pluginShows(t, []string{"-n", consumerNamespace, "why", "cluster"}, "noscrub", "provider's administrator")
}

// testProvidersOwn applies resources with the names of the provider's own things, and deletes each of them again.
func (c consumer) testProvidersOwn(t *testing.T) {
	before := c.belongings(t)
	store := c.kubectl(t, "get", "cephobjectstore", "-o", "jsonpath={.items[0].metadata.name}")
	const (
		ready        = `"phase":"Ready"`
		oneRank      = ", metadataServer: {activeCount: 1}"
		defaultPools = "metadataPool: {replicated: {size: 3}}, dataPools: [{replicated: {size: 3}}]"
		theirPools   = "preservePoolNames: true, metadataPool: {name: cephfs_metadata, replicated: {size: 3}}, dataPools: [{name: cephfs_data, replicated: {size: 3}}]"
	)

	for _, r := range []struct {
		kind, name, spec string
		// status is awaited before the deletion, and kept is what the event names, if there is one.
		status, kept string
	}{
		{kind: "CephBlockPool", name: "pve", spec: "replicated: {size: 3}", status: ready, kept: "pool pve"},
		{kind: "CephFilesystem", name: "cephfs", spec: "preserveFilesystemOnDelete: true, " + theirPools + oneRank, status: ready, kept: "filesystem cephfs"},
		{kind: "CephFilesystem", name: "cephfs", spec: defaultPools + oneRank, status: "InvalidSpec", kept: "filesystem cephfs"},
		{kind: "CephFilesystem", name: "myfs", spec: defaultPools + oneRank, status: "NameConflict", kept: "filesystem myfs"},
		{kind: "CephClient", name: "hypervisor", spec: "caps: {mon: allow r}", status: "NameConflict", kept: "client.hypervisor"},
		{kind: "CephClient", name: "own", spec: "caps: {mon: allow r}", status: ready},
		{kind: "CephObjectStoreUser", name: "alice", spec: "store: " + store + ", displayName: changed", status: "NameConflict"},
		{kind: "CephObjectStoreUser", name: "own", spec: "store: " + store, status: ready},
	} {
		object := r.kind + "/" + r.name
		c.apply(t, fmt.Sprintf(`---
{apiVersion: ceph.rook.io/v1, kind: %s, spec: {%s},
  metadata: {name: %s, namespace: %s, annotations: {rook.io/force-deletion: "true"}}}`, r.kind, r.spec, r.name, consumerNamespace))
		c.shows(t, object, r.status)
		uid := c.kubectl(t, "get", object, "-o", "jsonpath={.metadata.uid}")

		c.kubectl(t, "delete", object, "--timeout=3m")

		if after := c.belongings(t); after != before {
			t.Fatalf("the deletion of %s has changed the provider from\n%s\nto\n%s", object, before, after)
		}
		events := c.kubectl(t, "get", "events", "--field-selector", "reason=KeptByProvider,involvedObject.uid="+uid, "-o", "jsonpath={.items[*].message}")
		if !strings.Contains(events, r.kept) {
			t.Errorf("the events of %s say %q, want them to name %s", object, events, r.kept)
		}
	}

	if left := c.kubectl(t, "get", "deployments", "-l", "app=rook-ceph-mds", "-o", "name"); left != "" {
		t.Errorf("these MDSs are left, want those here to stop: %s", left)
	}
}

func (c consumer) testDeletedNamespace(t *testing.T, tag string) {
	c.install(t, tag)
	c.apply(t, c.export(t, "--key-generation 2"))
	c.connected(t)
	before := c.belongings(t)

	// The Role goes first, as it may when Kubernetes empties the namespace. The operator cannot win the race then.
	c.kubectl(t, "delete", "rolebindings", "--all")
	c.lab.MustKubectl(t, "delete", "namespace", consumerNamespace, "--wait=false")

	// Kubernetes sets this condition once it has deleted all that it can, so no object vanishes under the guide's commands.
	c.lab.MustKubectl(t, "wait", "namespace", consumerNamespace, "--for=condition=NamespaceFinalizersRemaining", "--timeout=2m")
	c.pluginShows(t, []string{"-n", consumerNamespace, "why", "cluster"}, "external-cluster.md#a-deleted-namespace")

	c.terminal(t).run(t, guide.Page("guides/external-cluster.md").Section(t, "A deleted namespace")...)
	c.lab.MustKubectl(t, "wait", "namespace", consumerNamespace, "--for=delete", "--timeout=3m")
	if after := c.belongings(t); after != before {
		t.Errorf("the provider has changed from\n%s\nto\n%s", before, after)
	}
}

func (c consumer) testImport(t *testing.T) {
	c.shows(t, "cephcluster", "ImportMissing")
	manifests := c.export(t, "")
	if c.export(t, "") != manifests {
		t.Error("the second export differs")
	}
	c.apply(t, manifests)
	measured(t, "external/import-to-connected", c.connected(t))
	for _, namespace := range []string{ceph.Namespace, consumerNamespace} {
		if got := c.lab.MustKubectl(t, "-n", namespace, "get", "cephcluster", "-o", "json"); strings.Contains(got, "CephReleaseOld") != c.ceph.Reef {
			t.Errorf("only Ceph 18 must be reported as old: %s", got)
		}
	}
}

func (c consumer) testBucket(t *testing.T) {
	c.createExample(t, "default", "object-bucket-claim.yaml", "rook-ceph-bucket", "ceph-bucket")
	c.waitForField(t, "default", "obc/app-bucket", ".status.phase", "Bound")
	c.toolboxScript(t, tenants{cluster: c.cluster, t: t}.env("default", "app-bucket")+`echo written >a; s3 -f -T a $url/$BUCKET_NAME/a; s3 -f $url/$BUCKET_NAME/a`, "written")

	c.lab.MustKubectl(t, "-n", "default", "delete", "obc", "app-bucket", "--timeout=2m")
	c.purgeKeptBuckets(t)
}

func (c consumer) testVolumes(t *testing.T) {
	block := c.createPVC(t, "pvc-rbd.yaml", "rook-ceph-block", "ceph-rbd-east")
	file := c.createPVCIn(t, block.Namespace, "pvc-cephfs.yaml", "rook-cephfs", "cephfs-east")
	blockWriter, fileWriter := c.startWriter(t, block, "node1"), c.startWriter(t, file, "node2")
	c.toolboxScript(t, `ceph auth get client.csi-rbd-node-east.1 >/tmp/east; rbd --id csi-rbd-node-east.1 -k /tmp/east ls replicapool 2>&1 || true`, "not permitted")

	c.failOverFrozenMon(t) // the old address must leave every entry of config.json
	followed := time.Now()
	var monmap struct{ Modified time.Time }
	noError(t, c.cephJSON(t.Context(), &monmap, "mon", "dump"))
	measured(t, "external/monmap-to-csi", followed.Sub(monmap.Modified))
	c.shows(t, "configmap/rook-ceph-mon-endpoints", ",d=")

	// An import from Git may list only mons that are long gone.
	c.kubectl(t, "patch", "configmap", "rook-ceph-mon-endpoints", "-p", `{"data": {"data": "gone=127.0.0.1:1"}}`)
	measured(t, "external/old-import-to-monmap", c.shows(t, "configmap/rook-ceph-mon-endpoints", ",d="))

	active := c.toolboxScript(t, `ceph mgr fail; until ceph mgr stat | jq -e .available >/dev/null; do sleep 1; done; ceph mgr dump | jq -j '.active_addr | split(":")[0]'`)
	measured(t, "external/mgr-failover-to-slice", c.shows(t, "endpointslice/rook-ceph-mgr-external", strconv.Quote(active)))

	c.apply(t, c.export(t, "--key-generation 2"))
	blocks, files := blockWriter.stop(t), fileWriter.stop(t)
	measured(t, "external/longest-pause", max(blocks.LongestPause, files.LongestPause))
	// Other nodes mount the volumes with the new keys, and the old ones are gone before they are deleted.
	c.verify(t, block, "node2", blocks)
	c.toolboxScript(t, `for user in $(ceph auth ls | grep -- '-east\.1$'); do ceph auth rm $user; done`)
	c.verify(t, file, "node3", files)
	c.deleteVolumes(t, block.Namespace, "sh", "-c", "rbd ls replicapool/east; ceph fs subvolume ls myfs east")
	c.connected(t)
}

func (c consumer) testAdminKey(t *testing.T) {
	c.apply(t, readExample(t, "rbdmirror.yaml", "namespace: rook-ceph", "namespace: "+consumerNamespace))
	c.shows(t, "cephrbdmirror", "InsufficientPermissions")
	key := c.toolboxScript(t, "ceph auth print-key client.admin")
	c.setSecret(t, "client.healthchecker-east.2", key)
	c.shows(t, "cephcluster", "reject the key")
	c.pluginShows(t, []string{"-n", consumerNamespace, "why", "cluster"}, "reject the key", "export the connection details", "external-cluster.md#export")
	c.setSecret(t, "client.admin", key)
	c.shows(t, "cephrbdmirror", `"phase":"Ready"`)
}

func (c consumer) testDeletion(t *testing.T) {
	c.kubectl(t, "delete", "cephrbdmirror", "--all", "--timeout=2m")
	if users := c.toolboxScript(t, "ceph auth ls | grep ^client"); strings.Contains(users, "client.rbd-mirror.a") {
		t.Errorf("the provider has these users, want that of the mirror daemon to go with its resource:\n%s", users)
	}

	c.apply(t, `---
{apiVersion: ceph.rook.io/v1, kind: CephBlockPool, metadata: {name: pve, namespace: `+consumerNamespace+`}, spec: {replicated: {size: 3}}}`)
	c.shows(t, "cephblockpool/pve", `"phase":"Ready"`)
	inventory := func() string { return c.belongings(t) + c.toolboxScript(t, "ceph mon dump; ceph config dump") }
	before := inventory()

	c.kubectl(t, "delete", "cephcluster,cephblockpool,cephobjectstore,cephblockpoolradosnamespace,cephfilesystemsubvolumegroup", "--all", "--timeout=2m")
	if left := c.kubectl(t, "get", "secret", "rook-ceph-mon", "rook-csi-rbd-node", "--ignore-not-found"); left != "" {
		t.Errorf("the import remains:\n%s", left)
	}
	if after := inventory(); after != before {
		t.Errorf("the provider has changed from\n%s\nto\n%s", before, after)
	}
	c.helm(t, "uninstall", "external")
}

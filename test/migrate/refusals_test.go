package migrate

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/plugin/migrate"
)

// documentedRefusals returns the names of the rows that "Differences from Rook" marks as found by the check.
func documentedRefusals() (rules []string) {
	page := string(must(os.ReadFile("../../docs/reference/differences.md")))
	for _, row := range regexp.MustCompile("(?m)^\\| `(\\w+)` \\| Live \\|").FindAllStringSubmatch(page, -1) {
		rules = append(rules, row[1])
	}
	return slices.Sorted(slices.Values(rules))
}

// The names of the refusals in the source must be exactly those in docs/reference/differences.md.
func TestEveryRefusalIsDocumented(t *testing.T) {
	rules := map[string]bool{}
	for _, file := range append(must(filepath.Glob("../../internal/validate/*/*.go")), "../../internal/plugin/migrate/refusals.go") {
		for _, call := range regexp.MustCompile(`(?:refusal\.New|return New|\.addError)\("(\w+)"`).FindAllSubmatch(must(os.ReadFile(file)), -1) {
			rules[string(call[1])] = true
		}
	}

	if got, want := slices.Sorted(maps.Keys(rules)), documentedRefusals(); !slices.Equal(got, want) {
		t.Errorf("the code has %v\nthe page has %v", got, want)
	}
}

// Each documented refusal needs at least one input for which "migrate check" reports it.
func TestCheckFindsEveryDocumentedRefusal(t *testing.T) {
	f := withEveryKind(t)
	respec := func(obj client.Object, fields string) func() { return func() { f.patch(obj, "spec: {"+fields+"}") } }
	create := func(kind, namespace, name, fields string) func() {
		return func() {
			f.create("{apiVersion: ceph.rook.io/v1, kind: " + kind + ", metadata: {namespace: " + namespace + ", name: " + name + "}, spec: {" + fields + "}}")
		}
	}

	type input struct {
		change func()
		// want is a part of the message.
		want string
		// onlyWarns is set if the finding does not block the migration.
		onlyWarns bool
	}
	const user, inStore = "CephObjectStoreUser", "store: my-store, clusterNamespace: " + ns
	pool := &cephv1.CephBlockPool{ObjectMeta: meta("replicapool")}
	nfs := &cephv1.CephNFS{ObjectMeta: meta("my")}
	gateway := &cephv1.CephNVMeOFGateway{ObjectMeta: meta("gw")}
	inputs := map[string][]input{
		"FloatingMon":   {{change: respec(cluster(), "mon: {floatingMon: {name: c, configmapName: m}}"), want: "spec.mon.floatingMon"}},
		"DataDirectory": {{change: respec(cluster(), "dataDirHostPath: /var/../etc"), want: "'..'"}, {change: respec(cluster(), "dataDirHostPath: null"), want: "required"}},
		"Network":       {{change: respec(cluster(), "network: {provider: host, multiClusterService: {enabled: true, clusterID: a}}"), want: "multiClusterService"}},
		"StretchLayout": {{change: respec(cluster(), "mon: {stretchCluster: {zones: [{name: a, arbiter: true}, {name: b}, {name: b}]}}"), want: "zones"}},
		"OSDSetting": {
			{change: respec(cluster(), "storage: {config: {encryptedDevice: 'yes'}}"), want: "spec.storage.config[encryptedDevice]"},
			{change: respec(cluster(), "storage: {useAllNodes: false, nodes: [{name: a, devices: [{}]}]}"), want: "spec.storage.nodes[0].devices[0]"},
		},
		"DeviceSet": {{change: respec(cluster(), "storage: {storageClassDeviceSets: [{name: s}, {name: s}]}"), want: "several sets"}},
		"KMS": {{
			change: respec(cluster(), "storage: {storageClassDeviceSets: [{name: s, encrypted: true}]}, security: {kms: {connectionDetails: {KMS_PROVIDER: vault}}}"),
			want:   "VAULT_ADDR",
		}},
		"LVMOnPVC": {{change: func() { f.patch(daemon("osd-1"), "metadata: {labels: {ceph.rook.io/pvc: data}}") }, want: "raw-mode"}},
		"PoolSizeParameter": {
			{change: respec(pool, "parameters: {size: '7'}"), want: "spec.parameters.size"},
			{change: respec(&cephv1.CephFilesystem{ObjectMeta: meta("myfs")}, "metadataPool: {parameters: {size: '7'}}"), want: "spec.metadataPool.parameters.size"},
			{change: respec(&cephv1.CephObjectStore{ObjectMeta: meta("my-store")}, "dataPool: {parameters: {size: '7'}}"), want: "spec.dataPool.parameters.size"},
		},
		"HybridClasses": {{change: respec(pool, "replicated: {hybridStorage: {primaryDeviceClass: a, secondaryDeviceClass: a}}"), want: "hybridStorage"}},
		"MirrorPeers":   {{change: respec(pool, "mirroring: {enabled: true, peers: {secretNames: [a, b]}}"), want: "only one peer"}},
		"Name": {
			{change: create("CephFilesystemSubVolumeGroup", ns, "g", "filesystemName: myfs, name: a/b"), want: "spec.name"},
			{change: create("CephBlockPoolRadosNamespace", ns, "r", "blockPoolName: replicapool, name: --force"), want: "spec.name"},
			{change: create("CephBlockPoolRadosNamespace", ns, "r", "blockPoolName: replicapool, mirroring: {remoteNamespace: a@b}"), want: "remoteNamespace"},
			{change: create("CephClient", ns, "c", "name: 'a]'"), want: "keyring"},
		},
		"ReservedClient": {
			{change: create("CephClient", ns, "crash", ""), want: "client.crash"},
			{change: create("CephClient", ns, "c", "secretName: rook-csi-rbd-node"), want: "spec.secretName"},
		},
		"Duplicate": {
			{change: create("CephRBDMirror", ns, "second", "count: 1"), want: "rbd-mirror daemons"},
			{change: create(user, "team", "my-user", inStore), want: "user my-user"},
			{change: create("CephFilesystemSubVolumeGroup", ns, "g", "filesystemName: myfs, name: csi, quota: 1Gi"), want: "myfs/csi"},
		},
		"NFSServers":   {{change: respec(nfs, "server: {active: 65}"), want: "spec.server.active"}},
		"KerberosName": {{change: respec(nfs, "security: {kerberos: {principalName: 'a;}'}}"), want: "principalName"}},
		"NVMeOFOption": {
			{change: respec(gateway, "nvmeofConfig: {ceph: {pool: other}}"), want: "ceph.pool"},
			{change: func() {
				f.create(`{apiVersion: v1, kind: ConfigMap, metadata: {namespace: ` + ns + `, name: own}, data: {config: "[gateway]\nport = 1"}}`)
				respec(gateway, "configMapRef: own")()
			}, want: "gateway.port"},
		},
		"ReservedUser": {
			{change: create(user, ns, "rgw-admin-ops-user", inStore), want: "reserved"},
			{change: create(user, ns, "obc-mine", inStore), want: "reserved", onlyWarns: true},
		},
		"Capabilities": {{change: create(user, "billing", "reporter", inStore+", capabilities: {usage: read}"), want: "spec.allowCapabilitiesInNamespaces", onlyWarns: true}},
		"TopicNamespace": {{
			change: create("CephBucketTopic", "team", "t", "objectStoreName: my-store, objectStoreNamespace: "+ns), want: "allowUsersInNamespaces", onlyWarns: true,
		}},
		"NotificationRegex": {{change: create("CephBucketNotification", ns, "r", "topic: t, filter: {keyFilters: [{name: regex, value: '(?i)a'}]}"), want: "keyFilters[0]"}},
		"Size":              {{change: create(user, ns, "big", inStore+", displayName: "+strings.Repeat("x", 130<<10)), want: "128 KiB"}},
	}

	f.equal("refusals with an input", documentedRefusals(), slices.Sorted(maps.Keys(inputs)))
	for rule, list := range inputs {
		for _, in := range list {
			f.useFreshCopy()
			in.change()
			if r := f.report(); !slices.ContainsFunc(r.Unsupported, func(got migrate.Finding) bool {
				return strings.HasSuffix(got.Message, "["+rule+"]") && strings.Contains(got.Message, in.want) && got.Blocking != in.onlyWarns
			}) {
				t.Errorf("%s: want %q, blocking=%v:\n%s", rule, in.want, !in.onlyWarns, r)
			}
		}
	}

	// Castellan accepts these as Rook does. A Go client sends the empty capabilities.
	f.useFreshCopy()
	respec(cluster(), "dataDirHostPath: /var/lib/ceph, storage: {config: {journalSizeMB: '1'}}")()
	respec(pool, "replicated: {size: 1}, parameters: {compression_mode: fast}")()
	respec(gateway, "ports: {monitorPort: 1}")()
	create(user, "billing", "plain", inStore+", capabilities: {}")()
	create("CephFilesystemSubVolumeGroup", ns, "g", "filesystemName: myfs, name: csi")()
	for _, got := range f.report().Unsupported {
		if got.Blocking || regexp.MustCompile(`\[[A-Z]\w+\]$`).MatchString(got.Message) {
			t.Errorf("finding = %+v, want no refusal", got)
		}
	}
}

package selection

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/osd/choice"
	"github.com/castellan-storage/castellan/internal/node/osd/prepare"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// snippets abbreviates the YAML of the tables.
var snippets = strings.NewReplacer(
	"$ALL", "useAllNodes: true, useAllDevices: true",
	"$BLOCK", blockSpec,
	"$DATA", "volumeClaimTemplates: [{"+blockSpec+"}]",
	"$TOLERATE", "tolerations: [{key: t, operator: Exists}]",
	"$REQUIRED", "requiredDuringSchedulingIgnoredDuringExecution",
	"$NEEDS_X", needs("x"),
	"$NEEDS_Z", needs("z"),
)

const blockSpec = "spec: {volumeMode: Block, accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}"

func needs(label string) string {
	return "nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: " + label + ", operator: Exists}]}]}}"
}

// row is one rule of what a spec means. Its inputs are the fields of YAML mappings.
type row struct {
	id string
	// storage is spec.storage, and spec the rest. node and sdb change the node "a" and its first disk.
	storage, spec, node, sdb string
	hostLabel                string
	allowLoop                bool
	got                      func(world) string
	want                     string
}

// world is a cluster with one node, which has the blank disks sdb, sdc, sdd, sde and nvme0n1.
type world struct {
	t        *testing.T
	cluster  *cephv1.ClusterSpec
	node     *corev1.Node
	resolver *Resolver
	devices  []device.Device
	facts    choice.Facts
}

func (r row) run(t *testing.T) {
	w := world{t: t, cluster: &cephv1.ClusterSpec{}, node: new(node("a"))}
	w.facts = choice.Facts{FSID: "f", AllowLoop: r.allowLoop, Volumes: []wire.PersistentVolume{{Name: "pv", Path: "/dev/pv"}}}
	for _, name := range strings.Fields(everyDisk) {
		w.devices = append(w.devices, device.Device{
			Name: name, Path: "/dev/" + name, Type: device.Disk, Size: 10 << 30, HasNode: true, Inventory: &device.Inventory{Available: true},
			Links: []string{"/dev/disk/by-id/ata-" + name, "/dev/disk/by-id/wwn-" + name},
		})
	}
	decode := func(fields string, into any) {
		w.check(yaml.UnmarshalStrict([]byte("{"+snippets.Replace(fields)+"}"), into))
	}
	decode(r.spec, w.cluster)
	decode(r.storage, &w.cluster.Storage)
	decode(r.node, w.node)
	decode(r.sdb, &w.devices[0])
	w.resolver = NewResolver(w.cluster, []corev1.Node{*w.node}, r.hostLabel)
	if got := r.got(w); got != r.want {
		t.Errorf("got %q, want %q", got, r.want)
	}
}

func (w world) check(err error) {
	if err != nil {
		w.t.Fatal(err)
	}
}

// used returns the devices that prepare Jobs would format now.
func (w world) used() (verdicts []choice.Verdict) {
	result := w.resolver.Nodes()
	for _, n := range result.Nodes {
		sel, err := choice.Compile(n.Selection)
		w.check(err)
		for _, v := range choice.Choose(w.devices, sel, w.facts) {
			if v.Use && result.Waiting[n.Name] == "" {
				verdicts = append(verdicts, v)
			}
		}
	}
	return verdicts
}

func taken(w world) string {
	var disks []string
	for _, v := range w.used() {
		disks = append(disks, v.Device.Name)
	}
	return strings.Join(disks, " ")
}

// commands returns the mode and number of OSDs of each command.
func commands(w world) string {
	var list []string
	for _, c := range prepare.Commands(w.used(), w.devices) {
		list = append(list, fmt.Sprint(c.Args[0], ":", c.OSDs))
	}
	return strings.Join(list, " ")
}

func describe(c wire.Config) string {
	var set []string
	for key, value := range map[string]any{
		"class": c.DeviceClass, "count": c.OSDsPerDevice, "db": c.MetadataDevice, "dbSize": int(c.DatabaseSizeMB),
		"encrypted": c.Encrypted, "weight": c.InitialWeight, "affinity": c.PrimaryAffinity,
	} {
		if value != "" && value != 0 && value != false {
			set = append(set, fmt.Sprint(key, "=", value))
		}
	}
	slices.Sort(set)
	return strings.Join(set, " ")
}

// created returns the settings with which the first disk is prepared. Those of the resulting OSD must agree.
func created(w world) string {
	v := w.used()[0]
	found := device.Found{OSD: device.OSD{UUID: "u", FSID: "f", Role: device.RoleBlock}, Path: v.Device.Path}
	records, _ := prepare.Results([]device.Found{found}, w.devices, "f")
	later := w.resolver.Settings(OSD{Record: records[0], Host: "a", New: true})
	if v.Config.DeviceClass != "" {
		later.Config.DeviceClass = later.Class
	}
	if later.Config != v.Config {
		w.t.Errorf("the OSD has %+v, want what it was prepared with: %+v", later.Config, v.Config)
	}
	return describe(v.Config)
}

func location(w world) string {
	l, warning := w.resolver.Location("a", w.resolver.CRUSHHost("a"))
	if warning != "" {
		return l.String() + ", with a warning"
	}
	return l.String()
}

// osd is an OSD of the class ssd, in the device set if there is one.
func (w world) osd() OSD {
	o := OSD{Host: "a", Class: "ssd"}
	for _, set := range w.cluster.Storage.StorageClassDeviceSets {
		o.Record.Volumes = &wire.Volumes{Set: set.Name, Portable: set.Portable, Topology: LowestLevel(w.node.Labels)}
		if !set.Portable {
			o.Record.Volumes.Host = "a"
		}
	}
	return o
}

func setConfig(w world) string { return describe(w.resolver.Settings(w.osd()).Config) }

func roles(w world) string {
	set, err := ResolveDeviceSet(w.cluster, "s")
	w.check(err)
	return fmt.Sprint(slices.Sorted(maps.Keys(set.Templates)))
}

func (w world) osdPod() corev1.PodSpec {
	o := spec.OSD{Record: w.osd().Record, Host: "a", Set: spec.SetPodOf(w.cluster, "s", nil)}
	return spec.Deployment(podspec.Cluster{}, o, w.resolver.Settings(w.osd()).Pod).Spec.Template.Spec
}

func (w world) preparePod() corev1.PodSpec {
	job, err := spec.Job(podspec.Cluster{}, spec.Prepare{Host: "a", User: spec.PrepareUser(w.cluster)})
	if set := spec.SetOf(w.cluster, "s"); set != nil {
		job, err = spec.PVCJob(podspec.Cluster{}, w.cluster, set, &wire.Volumes{}, wire.PreparePVC{})
	}
	w.check(err)
	return job.Spec.Template.Spec
}

// ofPods describes the prepare pod and then the OSD's.
func ofPods(describe func(world, corev1.PodSpec) any) func(world) string {
	return func(w world) string { return fmt.Sprint(describe(w, w.preparePod()), ", ", describe(w, w.osdPod())) }
}

var (
	// memory is request/limit.
	memory = ofPods(func(_ world, p corev1.PodSpec) any {
		r := p.Containers[0].Resources
		return r.Requests.Memory().String() + "/" + r.Limits.Memory().String()
	})
	fit = ofPods(func(w world, p corev1.PodSpec) any {
		return Unschedulable(w.node, cephv1.Placement{NodeAffinity: ptr.Deref(p.Affinity, corev1.Affinity{}).NodeAffinity, Tolerations: p.Tolerations}) == ""
	})
	scheduler = ofPods(func(_ world, p corev1.PodSpec) any { return p.SchedulerName })
	priority  = ofPods(func(_ world, p corev1.PodSpec) any { return p.PriorityClassName })
)

func pinnedTo(w world) string { return fmt.Sprint(w.osdPod().NodeSelector) }

// option returns the value of a flag or variable of the OSD.
func option(name string) func(world) string {
	return func(w world) string {
		c := w.osdPod().Containers[0]
		for _, e := range c.Env {
			c.Args = append(c.Args, e.Name+"="+e.Value)
		}
		for _, arg := range c.Args {
			if key, value, _ := strings.Cut(arg, "="); strings.HasPrefix(key, name) {
				return value
			}
		}
		return ""
	}
}

const (
	everyDisk  = "sdb sdc sdd sde nvme0n1"
	otherDisks = "sdc sdd sde nvme0n1"
	tainted    = "spec: {taints: [{key: t, effect: NoSchedule}]}"
	hasX       = "metadata: {labels: {x: v}}"
	fastNode   = "metadata: {labels: {osd.rook.io/device-class: fast}}"
	inRack     = "metadata: {labels: {topology.kubernetes.io/zone: z.1, topology.rook.io/rack: r}}"
	classLimit = "resources: {osd: {requests: {memory: 1Gi}}, osd-ssd: {limits: {memory: 8Gi}}}"
	osdLimit   = "resources: {osd: {limits: {memory: 8Gi}}}"
)

// onSDB selects sdb by name, with the config of its node and its own.
func onSDB(node, own string) string {
	return "nodes: [{name: a, config: {" + node + "}, devices: [{name: sdb, config: {" + own + "}}]}]"
}

func inSet(fields string) string { return "storageClassDeviceSets: [{name: s, " + fields + "}]" }

// TestRookSemantics has one subtest for each rule. Those that differ on purpose are in docs/reference/differences.md.
func TestRookSemantics(t *testing.T) {
	for _, r := range slices.Concat(nodeRows, selectorRows, selectorMatrix(), configRows, deviceSetRows, podRows) {
		t.Run(r.id, r.run)
	}
}

func selectorMatrix() (rows []row) {
	ofNode := []string{"", "useAllDevices: true", "useAllDevices: false", "devicePathFilter: ata-sdc", "deviceFilter: sdd", "devices: [{name: sde}]"}
	for cluster, wants := range map[string][]string{
		"":                          {"", everyDisk, "", "sdc", "sdd", "sde"},
		"useAllDevices: true":       {everyDisk, everyDisk, "", "sdc", "sdd", "sde"},
		"useAllDevices: false":      {"", everyDisk, "", "sdc", "sdd", "sde"},
		"devicePathFilter: ata-sdb": {"sdb", "sdb", "sdb", "sdc", "sdd", "sde"},
		"deviceFilter: sdb":         {"sdb", "sdb", "sdb", "sdb", "sdd", "sde"},
		"devices: [{name: sdb}]":    {"sdb", "sdb", "sdb", "sdb", "sdb", "sde"},
	} {
		for i, own := range ofNode {
			rows = append(rows, row{id: "S matrix/" + cluster + "/" + own, storage: "nodes: [{name: a, " + own + "}], " + cluster, got: taken, want: wants[i]})
		}
	}
	return rows
}

var nodeRows = []row{
	{id: "N1", storage: "useAllNodes: true, deviceFilter: sdb, nodes: [{name: a, deviceFilter: sdc}]", got: taken, want: "sdb"},
	{id: "N1", storage: "$ALL, nodes: [{name: a, config: {deviceClass: fast}}]", got: created, want: ""},
	{id: "N2", storage: "useAllDevices: true", got: taken, want: ""},
	{id: "N3", storage: "nodes: [{name: a, deviceFilter: sdb}]", node: "metadata: {name: a.example}", got: taken, want: "sdb"},
	{id: "N4", storage: "nodes: [{name: a.example, deviceFilter: sdb, config: {deviceClass: fast}}]", node: "metadata: {name: a.example}", got: created, want: "class=fast"},
	{id: "N5", storage: "deviceFilter: sdb, nodes: [{name: nowhere}, {name: a}]", got: taken, want: "sdb"},
	{id: "N6", storage: "nodes: [{name: a, deviceFilter: sdb}, {name: a, deviceFilter: sdc}]", got: taken, want: "sdb"},
	{id: "N6", storage: "nodes: [{name: a.example, deviceFilter: sdb}, {name: a, deviceFilter: sdc}]", node: "metadata: {name: a.example}", got: taken, want: "sdb"},
	{id: "N7", storage: "$ALL", node: "spec: {unschedulable: true}", got: taken, want: ""},
	{id: "N7", storage: "$ALL", node: `status: {conditions: [{type: Ready, status: "False"}]}`, got: taken, want: ""},
	{id: "N8", storage: "$ALL, scheduleAlways: true", node: "spec: {unschedulable: true}", got: taken, want: everyDisk},
	{id: "N9", storage: "nodes: [{name: a, useAllDevices: true}]", spec: "placement: {osd: {$NEEDS_X}}", got: taken, want: ""},
	{id: "N9", storage: "$ALL", spec: "placement: {all: {$NEEDS_X}}", got: taken, want: ""},
	{id: "N10", storage: "$ALL", spec: "placement: {osd: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: {matchExpressions: [{key: x, operator: Exists}]}}]}}}", got: taken, want: everyDisk},
	{id: "N11", storage: "$ALL", node: tainted, got: taken, want: ""},
	{id: "N11", storage: "$ALL", node: "spec: {taints: [{key: t, effect: NoExecute}]}", got: taken, want: ""},
	{id: "N12", storage: "$ALL", node: "spec: {taints: [{key: t, effect: PreferNoSchedule}]}", got: taken, want: ""},
	{id: "N12", storage: "$ALL", spec: "placement: {all: {$TOLERATE}}", node: "spec: {taints: [{key: t, effect: PreferNoSchedule}]}", got: taken, want: everyDisk},
	{id: "N13", storage: "$ALL", spec: "placement: {prepareosd: {$NEEDS_X}}", got: taken, want: ""},
	{id: "N14", storage: "$ALL", spec: "placement: {osd: {$TOLERATE}}", node: tainted, got: taken, want: everyDisk},
	{id: "N14", storage: "$ALL", spec: "placement: {osd: {$TOLERATE}}", node: tainted, got: fit, want: "true, true"},
	{id: "N15", storage: "$ALL, onlyApplyOSDPlacement: true", spec: "placement: {all: {$TOLERATE}}", node: tainted, got: taken, want: ""},
	{id: "N15", storage: "$ALL, onlyApplyOSDPlacement: true", spec: "placement: {all: {$TOLERATE}}", node: tainted, got: fit, want: "false, false"},
	{id: "N16", storage: "$ALL, onlyApplyOSDPlacement: true", spec: "placement: {all: {$NEEDS_X}}", got: taken, want: ""},
	{id: "N17", storage: "$ALL", spec: "placement: {osd: {nodeAffinity: {$REQUIRED: {nodeSelectorTerms: [{matchFields: [{key: metadata.name, operator: In, values: [a]}]}]}}}}", got: taken, want: everyDisk},
	{id: "N19", storage: "$ALL", node: inRack, got: location, want: "root=default host=a zone=z-1 rack=r"},
	{id: "N21", storage: "$ALL", hostLabel: "x", node: hasX, got: location, want: "root=default host=v"},
	{id: "A3", storage: "$ALL", spec: "placement: {all: {$NEEDS_Z}, osd: {$NEEDS_X}}", node: hasX, got: taken, want: ""},
	{id: "A3", storage: "$ALL", spec: "placement: {all: {$NEEDS_Z}, osd: {$NEEDS_X}}", node: "metadata: {labels: {x: v, z: v}}", got: taken, want: everyDisk},
	{id: "A3", storage: "$ALL", spec: "placement: {all: {nodeAffinity: {$REQUIRED: {nodeSelectorTerms: [{}]}}}, osd: {$NEEDS_X}}", node: hasX, got: taken, want: ""},
	{id: "A3", storage: "$ALL, onlyApplyOSDPlacement: true", spec: "placement: {all: {$NEEDS_Z}, osd: {$NEEDS_X}}", node: hasX, got: taken, want: everyDisk},
	{id: "B1", storage: "$ALL", node: "metadata: {labels: {topology.kubernetes.io/zone: a}}", got: location, want: "root=default host=a, with a warning"},
	{id: "B1", storage: "$ALL", node: "metadata: {labels: {topology.kubernetes.io/zone: z, topology.kubernetes.io/region: z}}", got: location, want: "root=default host=a zone=z, with a warning"},
}

var selectorRows = []row{
	{id: "S1", storage: "$ALL, devicePathFilter: sdd, deviceFilter: sdc, devices: [{name: sdb}]", got: taken, want: "sdb"},
	{id: "S1", storage: "$ALL, devicePathFilter: sdd, deviceFilter: sdc", got: taken, want: "sdc"},
	{id: "S1", storage: "$ALL, devicePathFilter: sdd", got: taken, want: "sdd"},
	{id: "S2", storage: "deviceFilter: sdb, nodes: [{name: a, devices: []}]", got: taken, want: "sdb"},
	{id: "S3", storage: "devices: [{name: sdb}], nodes: [{name: a, devices: [{name: sdc}]}]", got: taken, want: "sdc"},
	{id: "S4", storage: "useAllDevices: true, nodes: [{name: a, useAllDevices: false}]", got: taken, want: ""},
	{id: "S5", storage: "deviceFilter: ^sdb, nodes: [{name: a, useAllDevices: true}]", got: taken, want: "sdb"},
	{id: "S6", storage: "deviceFilter: ^sdb, nodes: [{name: a, devicePathFilter: sdc}]", got: taken, want: "sdb"},
	{id: "S7", storage: "deviceFilter: ^sdb, nodes: [{name: a, useAllDevices: false}]", got: taken, want: "sdb"},
	{id: "S8", storage: "$ALL, deviceFilter: me0", got: taken, want: "nvme0n1"},
	{id: "S9", storage: "useAllNodes: true, deviceFilter: all, devicePathFilter: sdb", got: taken, want: everyDisk},
	{id: "S10", storage: "$ALL, devicePathFilter: dev/sdb", got: taken, want: "sdb"},
	{id: "S10", storage: "$ALL, devicePathFilter: wwn-sdc", got: taken, want: "sdc"},
	{id: "S11", storage: "$ALL, devices: [{name: sdb}, {name: /dev/sdc}, {name: /dev/disk/by-id/wwn-sdd}]", got: taken, want: "sdb sdc sdd"},
	{id: "S12", storage: "$ALL, devices: [{name: disk/by-id/wwn-sdb}]", got: taken, want: "sdb"},
	{id: "S13", storage: "$ALL, devices: [{name: sdb, fullpath: /dev/sdc}]", got: taken, want: "sdc"},
	{id: "S14", storage: "$ALL, devices: [{name: /dev/disk/by-id/wwn-sdb, config: {deviceClass: one}}, {name: sdb, config: {deviceClass: two}}]", got: created, want: "class=one"},
	{id: "S15", storage: "$ALL", sdb: "type: part", got: taken, want: everyDisk},
	{id: "S15", storage: "$ALL", sdb: "type: mpath", got: taken, want: everyDisk},
	{id: "S16", storage: onSDB("", ""), sdb: "children: [sdb1]", got: taken, want: ""},
	{id: "S16", storage: onSDB("", ""), sdb: "fsType: xfs", got: taken, want: ""},
	{id: "S16", storage: onSDB("", ""), sdb: "mounts: [/data]", got: taken, want: ""},
	{id: "S16", storage: onSDB("", ""), sdb: "osds: [{id: 1}]", got: taken, want: ""},
	{id: "S17", storage: onSDB("", ""), sdb: "inventory: {available: false, rejected: [id_bus]}", got: taken, want: ""},
	{id: "S17", storage: onSDB("", ""), sdb: "readOnly: true", got: taken, want: ""},
	{id: "S17", storage: onSDB("", ""), sdb: "size: 4096", got: taken, want: ""},
	{id: "S18", storage: "$ALL", sdb: "name: rbd0", got: taken, want: otherDisks},
	{id: "S18", storage: "$ALL", sdb: "type: raid1", got: taken, want: otherDisks},
	{id: "S19", storage: "$ALL", sdb: "type: lvm", got: taken, want: otherDisks},
	{id: "S19", storage: onSDB("", ""), sdb: "type: lvm", got: taken, want: "sdb"},
	{id: "S20", storage: onSDB(`encryptedDevice: "true"`, `osdsPerDevice: "2"`), sdb: "type: lvm", got: commands, want: "lvm:1"},
	{id: "S21", storage: onSDB("", ""), sdb: "type: loop", got: taken, want: ""},
	{id: "S22", storage: onSDB("", ""), sdb: "type: loop", allowLoop: true, got: taken, want: "sdb"},
	{id: "S22", storage: "$ALL", sdb: "type: loop", allowLoop: true, got: taken, want: otherDisks},
	{id: "S22", storage: "$ALL, deviceFilter: sdb", sdb: "type: loop", allowLoop: true, got: taken, want: ""},
	{id: "S23", storage: "$ALL, deviceFilter: sdb", sdb: "links: [/dev/pv]", got: taken, want: ""},
}

var configRows = []row{
	{id: "A1", storage: "$ALL, deviceFilter: ^nvme", got: created, want: "class=nvme"},
	{id: "A1", storage: "$ALL, devicePathFilter: wwn-nvme", got: created, want: "class=nvme"},
	{id: "A1", storage: onSDB("", ""), got: created, want: "class=ssd"},
	{id: "A1", storage: onSDB("", ""), sdb: "rotational: true", got: created, want: "class=hdd"},
	{id: "A1", storage: "$ALL", sdb: "path: /dev/nvme1n1", got: created, want: ""},
	{id: "A2", storage: `$ALL, config: {deviceClass: hdd}, devices: [{name: /dev/disk/by-id/wwn-sdb, config: {deviceClass: fast, initialWeight: "0"}}]`, got: created, want: "class=fast weight=0"},
	{id: "C1", storage: `useAllDevices: true, config: {deviceClass: hdd, osdsPerDevice: "2"}, nodes: [{name: a, config: {deviceClass: ""}}]`, got: created, want: "count=2"},
	{id: "C2", storage: onSDB(`deviceClass: hdd, metadataDevice: sdc, databaseSizeMB: "1024", osdsPerDevice: "3"`, `deviceClass: fast, metadataDevice: sdd, databaseSizeMB: "2048", osdsPerDevice: "2"`), got: created, want: "class=fast count=2 db=sdd dbSize=2048"},
	{id: "C3", storage: onSDB(`deviceClass: fast, metadataDevice: sdc`, `deviceClass: "", metadataDevice: ""`), got: created, want: "class=ssd"},
	{id: "C4", storage: onSDB(`osdsPerDevice: "4"`, `osdsPerDevice: "1"`), got: commands, want: "raw:1"},
	{id: "C5", storage: onSDB(`osdsPerDevice: "4"`, ""), sdb: "type: lvm", got: commands, want: "lvm:1"},
	{id: "C6", storage: onSDB(`encryptedDevice: "true"`, `encryptedDevice: "false"`), got: created, want: "class=ssd"},
	{id: "C7", storage: onSDB("", `encryptedDevice: "true"`), got: created, want: "class=ssd encrypted=true"},
	{id: "C8", storage: `$ALL, config: {initialWeight: "2"}`, got: created, want: "weight=2"},
	{id: "C9", storage: onSDB("", `initialWeight: "2"`), got: created, want: "class=ssd weight=2"},
	{id: "C12", storage: "$ALL, config: {crushRoot: fast}", got: location, want: "root=fast host=a"},
	{id: "C14", storage: onSDB("crushRoot: fast", "crushRoot: faster"), got: location, want: "root=default host=a"},
	{id: "C15", storage: "$ALL", node: fastNode, got: created, want: "class=fast"},
	{id: "C16", storage: "$ALL, config: {deviceClass: hdd}", node: fastNode, got: taken, want: ""},
	{id: "C17", storage: "$ALL, config: {deviceClass: fast}", node: fastNode, got: taken, want: everyDisk},
	{id: "C18", storage: onSDB("", ""), got: commands, want: "raw:1"},
	{id: "C18", storage: onSDB(`encryptedDevice: "true"`, ""), got: commands, want: "lvm:1"},
	{id: "C18", storage: onSDB(`osdsPerDevice: "2"`, ""), got: commands, want: "lvm:2"},
	{id: "C19", storage: "$ALL, config: {metadataDevice: nvme0n1}", got: taken, want: "sdb sdc sdd sde"},
	{id: "C20", storage: "$ALL, config: {metadataDevice: nvme0n1}", got: commands, want: "lvm:4"},
	{id: "C23", storage: "$ALL, devices: [{name: sdc, config: {metadataDevice: sdb}}, {name: sdd, config: {metadataDevice: sdb}}]", sdb: "type: lvm", got: taken, want: "sdc"},
	{id: "C24", storage: "$ALL, config: {metadataDevice: sdb}", sdb: "type: part", got: taken, want: "sdc"},
}

var deviceSetRows = []row{
	{id: "D1", storage: inSet("$DATA"), got: roles, want: "[block]"},
	{id: "D1", storage: inSet("volumeClaimTemplates: [{metadata: {name: wal}, $BLOCK}]"), got: roles, want: "[block]"},
	{id: "D2", storage: inSet("volumeClaimTemplates: [{$BLOCK}, {metadata: {name: metadata}, $BLOCK}, {metadata: {name: wal}, $BLOCK}]"), got: roles, want: "[block db wal]"},
	{id: "D3", storage: inSet("volumeClaimTemplates: [{metadata: {annotations: {crushDeviceClass: fast}}, $BLOCK}]"), got: setConfig, want: "class=fast"},
	{id: "D4", storage: inSet(`volumeClaimTemplates: [{metadata: {annotations: {crushInitialWeight: "1"}}, $BLOCK}, {metadata: {name: wal, annotations: {crushInitialWeight: "2"}}, $BLOCK}]`), got: setConfig, want: "weight=1"},
	{id: "D5", storage: "config: {deviceClass: hdd}, " + inSet("config: {deviceClass: fast}, $DATA"), got: setConfig, want: ""},
	{id: "D6", storage: "$DATA, nodes: [{name: a, $DATA}]", got: taken, want: ""},
	{id: "D7", storage: inSet("portable: true, placement: {$NEEDS_X}"), got: fit, want: "false, false"},
	{id: "D7", storage: inSet("portable: true, placement: {$NEEDS_X}, preparePlacement: {}"), got: fit, want: "true, false"},
	{id: "D8", storage: inSet("portable: true"), spec: "placement: {osd: {$NEEDS_X}, prepareosd: {$NEEDS_X}}", got: fit, want: "true, true"},
	{id: "D9", storage: "onlyApplyOSDPlacement: true, " + inSet("portable: true"), spec: "placement: {all: {$NEEDS_X}}", got: fit, want: "true, true"},
	{id: "D10", storage: inSet("portable: true"), node: inRack, got: pinnedTo, want: "map[topology.rook.io/rack:r]"},
	{id: "D10", storage: inSet(""), node: inRack, got: pinnedTo, want: "map[kubernetes.io/hostname:a]"},
	{id: "D11", storage: inSet("tuneDeviceClass: true, tuneFastDeviceClass: true"), got: option("--osd-delete-sleep"), want: "2"},
	{id: "D12", storage: inSet("tuneFastDeviceClass: true"), got: option("--bluestore-min-alloc-size"), want: ""},
	{id: "D13", storage: inSet("schedulerName: mine"), got: scheduler, want: "mine, mine"},
	{id: "A3", storage: inSet("portable: true, placement: {$NEEDS_X}"), spec: "placement: {all: {$NEEDS_Z}}", node: hasX, got: fit, want: "false, false"},
}

var podRows = []row{
	{id: "P10", storage: "$ALL", spec: classLimit, got: memory, want: "0/0, 0/8Gi"},
	{id: "P11", storage: "nodes: [{name: a, resources: {limits: {memory: 2Gi}}}]", spec: classLimit, got: memory, want: "0/0, 0/8Gi"},
	{id: "P12", storage: inSet("resources: {limits: {memory: 2Gi}}"), spec: classLimit, got: memory, want: "0/0, 0/8Gi"},
	{id: "P13", storage: "$ALL, nodes: [{name: a, resources: {limits: {memory: 2Gi}}}]", spec: osdLimit, got: memory, want: "0/0, 0/8Gi"},
	{id: "P15", storage: inSet("resources: {requests: {memory: 2Gi}}"), spec: osdLimit, got: memory, want: "0/0, 2Gi/0"},
	{id: "P16", storage: "nodes: [{name: a, resources: {limits: {memory: 2Gi}}}]", spec: "resources: {prepareosd: {requests: {memory: 1Gi}}}", got: memory, want: "1Gi/0, 0/2Gi"},
	{id: "P19", storage: "$ALL", spec: "priorityClassNames: {all: low, osd: high}", got: priority, want: "high, high"},
	{id: "P19", storage: inSet(""), spec: "priorityClassNames: {all: low, osd: high}", got: priority, want: "high, high"},
	{id: "P26", storage: "$ALL", spec: `annotations: {osd: {TCMALLOC_MAX_TOTAL_THREAD_CACHE_BYTES: "1024"}}`, got: option("TCMALLOC_MAX_TOTAL_THREAD_CACHE_BYTES"), want: "1024"},
	{id: "A4", storage: "nodes: [{name: a, resources: {requests: {memory: 2Gi}}}]", spec: osdLimit, got: memory, want: "0/0, 2Gi/8Gi"},
}

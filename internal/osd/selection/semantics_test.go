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

// This file lists what each setting of spec.storage means, as one row per rule. A row gives a spec in YAML, a function that
// observes one aspect of the result (got), and the text that it must return (want). The rows begin at nodeRows.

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

// needs returns the YAML of a node affinity that requires a label.
func needs(label string) string {
	return "nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: " + label + ", operator: Exists}]}]}}"
}

// row is one rule of what a spec means. Its inputs are the fields of YAML mappings.
type row struct {
	name string
	// storage is spec.storage, and spec the rest. node and sdb change the node "a" and its first disk.
	storage, spec, node, sdb string
	// hostLabel is the label that names nodes, if it is not kubernetes.io/hostname.
	hostLabel string
	// allowLoop allows OSDs on loop devices.
	allowLoop bool
	// got describes the result, and must return want.
	got  func(world) string
	want string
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
		t.Errorf("storage {%s} with spec {%s} gives %q, want %q", r.storage, r.spec, got, r.want)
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

// taken returns the names of the disks that would be formatted.
func taken(w world) string {
	var disks []string
	for _, v := range w.used() {
		disks = append(disks, v.Device.Name)
	}
	return strings.Join(disks, " ")
}

// commands returns the ceph-volume commands that would run, each as mode:number of OSDs, such as "lvm:2".
func commands(w world) string {
	var list []string
	for _, c := range prepare.Commands(w.used(), w.devices) {
		list = append(list, fmt.Sprint(c.Args[0], ":", c.OSDs))
	}
	return strings.Join(list, " ")
}

// describe lists the fields of a config that are set, as sorted key=value pairs.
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

// created returns the settings with which the first disk is prepared. It also checks that Resolver.Settings later returns the
// same settings for the OSD on that disk.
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

// location returns the CRUSH location of a new OSD on the node.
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

// setConfig returns the settings of the device set's OSD.
func setConfig(w world) string { return describe(w.resolver.Settings(w.osd()).Config) }

// roles returns the roles that the templates of the device set have.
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
	// memory is the memory of each pod, as request/limit.
	memory = ofPods(func(_ world, p corev1.PodSpec) any {
		r := p.Containers[0].Resources
		return r.Requests.Memory().String() + "/" + r.Limits.Memory().String()
	})
	// fit is whether each pod can be scheduled on the node.
	fit = ofPods(func(w world, p corev1.PodSpec) any {
		return Unschedulable(w.node, cephv1.Placement{NodeAffinity: ptr.Deref(p.Affinity, corev1.Affinity{}).NodeAffinity, Tolerations: p.Tolerations}) == ""
	})
	scheduler = ofPods(func(_ world, p corev1.PodSpec) any { return p.SchedulerName })
	priority  = ofPods(func(_ world, p corev1.PodSpec) any { return p.PriorityClassName })
)

// pinnedTo returns the node selector of the OSD's pod.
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

// inSet returns the YAML of one device set, named s, with the given fields.
func inSet(fields string) string { return "storageClassDeviceSets: [{name: s, " + fields + "}]" }

// TestRookSemantics has one subtest for each rule. A rule is also Rook's unless its name says "unlike in Rook".
// Those differences are listed in docs/reference/differences.md.
func TestRookSemantics(t *testing.T) {
	for _, r := range slices.Concat(nodeRows, selectorRows, selectorMatrix(), configRows, deviceSetRows, podRows) {
		t.Run(r.name, r.run)
	}
}

// selectorMatrix combines each selector of the cluster with each selector of a node. The node inherits every field
// that it does not set, and the strongest field then decides.
func selectorMatrix() (rows []row) {
	ofNode := []string{"", "useAllDevices: true", "useAllDevices: false", "devicePathFilter: ata-sdc", "deviceFilter: sdd", "devices: [{name: sde}]"}

	// Each key is the cluster's selector. Its list has the disks that are taken with each selector of ofNode, in that order.
	for cluster, wants := range map[string][]string{
		"":                          {"", everyDisk, "", "sdc", "sdd", "sde"},
		"useAllDevices: true":       {everyDisk, everyDisk, "", "sdc", "sdd", "sde"},
		"useAllDevices: false":      {"", everyDisk, "", "sdc", "sdd", "sde"},
		"devicePathFilter: ata-sdb": {"sdb", "sdb", "sdb", "sdc", "sdd", "sde"},
		"deviceFilter: sdb":         {"sdb", "sdb", "sdb", "sdb", "sdd", "sde"},
		"devices: [{name: sdb}]":    {"sdb", "sdb", "sdb", "sdb", "sdb", "sde"},
	} {
		for i, own := range ofNode {
			rows = append(rows, row{
				name:    fmt.Sprintf("the strongest selector wins/cluster {%s}/node {%s}", cluster, own),
				storage: "nodes: [{name: a, " + own + "}], " + cluster,
				got:     taken,
				want:    wants[i],
			})
		}
	}
	return rows
}

var nodeRows = []row{
	{
		name:    "useAllNodes ignores the selector of an entry in nodes",
		storage: "useAllNodes: true, deviceFilter: sdb, nodes: [{name: a, deviceFilter: sdc}]",
		got:     taken,
		want:    "sdb",
	},
	{
		name:    "useAllNodes ignores the config of an entry in nodes",
		storage: "$ALL, nodes: [{name: a, config: {deviceClass: fast}}]",
		got:     created,
		want:    "",
	},
	{
		name:    "no disk is taken without useAllNodes or nodes",
		storage: "useAllDevices: true",
		got:     taken,
		want:    "",
	},
	{
		name:    "an entry in nodes finds its node by the hostname label",
		storage: "nodes: [{name: a, deviceFilter: sdb}]",
		node:    "metadata: {name: a.example}",
		got:     taken,
		want:    "sdb",
	},
	{
		name:    "an entry in nodes finds its node by the Node's name",
		storage: "nodes: [{name: a.example, deviceFilter: sdb, config: {deviceClass: fast}}]",
		node:    "metadata: {name: a.example}",
		got:     created,
		want:    "class=fast",
	},
	{
		name:    "an entry for an unknown node does not hold up the others",
		storage: "deviceFilter: sdb, nodes: [{name: nowhere}, {name: a}]",
		got:     taken,
		want:    "sdb",
	},
	{
		name:    "only the first of two entries for a node counts",
		storage: "nodes: [{name: a, deviceFilter: sdb}, {name: a, deviceFilter: sdc}]",
		got:     taken,
		want:    "sdb",
	},
	{
		name:    "only the first entry counts if one uses the Node's name and the other its hostname",
		storage: "nodes: [{name: a.example, deviceFilter: sdb}, {name: a, deviceFilter: sdc}]",
		node:    "metadata: {name: a.example}",
		got:     taken,
		want:    "sdb",
	},
	{
		name:    "a cordoned node is not provisioned",
		storage: "$ALL",
		node:    "spec: {unschedulable: true}",
		got:     taken,
		want:    "",
	},
	{
		name:    "a node that is not ready is not provisioned",
		storage: "$ALL",
		node:    `status: {conditions: [{type: Ready, status: "False"}]}`,
		got:     taken,
		want:    "",
	},
	{
		name:    "scheduleAlways provisions a cordoned node",
		storage: "$ALL, scheduleAlways: true",
		node:    "spec: {unschedulable: true}",
		got:     taken,
		want:    everyDisk,
	},
	{
		name:    "a listed node must match the required affinity of placement.osd",
		storage: "nodes: [{name: a, useAllDevices: true}]",
		spec:    "placement: {osd: {$NEEDS_X}}",
		got:     taken,
		want:    "",
	},
	{
		name:    "a node must match the required affinity of placement.all",
		storage: "$ALL",
		spec:    "placement: {all: {$NEEDS_X}}",
		got:     taken,
		want:    "",
	},
	{
		name:    "a preferred affinity excludes no node",
		storage: "$ALL",
		spec:    "placement: {osd: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: {matchExpressions: [{key: x, operator: Exists}]}}]}}}",
		got:     taken,
		want:    everyDisk,
	},
	{
		name:    "a NoSchedule taint excludes a node",
		storage: "$ALL",
		node:    tainted,
		got:     taken,
		want:    "",
	},
	{
		name:    "a NoExecute taint excludes a node",
		storage: "$ALL",
		node:    "spec: {taints: [{key: t, effect: NoExecute}]}",
		got:     taken,
		want:    "",
	},
	{
		name:    "a PreferNoSchedule taint excludes a node",
		storage: "$ALL",
		node:    "spec: {taints: [{key: t, effect: PreferNoSchedule}]}",
		got:     taken,
		want:    "",
	},
	{
		name:    "a tolerated PreferNoSchedule taint does not exclude a node",
		storage: "$ALL",
		spec:    "placement: {all: {$TOLERATE}}",
		node:    "spec: {taints: [{key: t, effect: PreferNoSchedule}]}",
		got:     taken,
		want:    everyDisk,
	},
	{
		name:    "a node must match the required affinity of placement.prepareosd",
		storage: "$ALL",
		spec:    "placement: {prepareosd: {$NEEDS_X}}",
		got:     taken,
		want:    "",
	},
	{
		name:    "a toleration in placement.osd is enough to take a node's disks, unlike in Rook",
		storage: "$ALL",
		spec:    "placement: {osd: {$TOLERATE}}",
		node:    tainted,
		got:     taken,
		want:    everyDisk,
	},
	{
		name:    "the prepare pod gets the tolerations of placement.osd, unlike in Rook",
		storage: "$ALL",
		spec:    "placement: {osd: {$TOLERATE}}",
		node:    tainted,
		got:     fit,
		want:    "true, true",
	},
	{
		name:    "onlyApplyOSDPlacement takes no disks of a node that only placement.all tolerates",
		storage: "$ALL, onlyApplyOSDPlacement: true",
		spec:    "placement: {all: {$TOLERATE}}",
		node:    tainted,
		got:     taken,
		want:    "",
	},
	{
		name:    "onlyApplyOSDPlacement keeps the tolerations of placement.all off the pods",
		storage: "$ALL, onlyApplyOSDPlacement: true",
		spec:    "placement: {all: {$TOLERATE}}",
		node:    tainted,
		got:     fit,
		want:    "false, false",
	},
	{
		name:    "onlyApplyOSDPlacement still obeys the affinity of placement.all if placement.osd has none",
		storage: "$ALL, onlyApplyOSDPlacement: true",
		spec:    "placement: {all: {$NEEDS_X}}",
		got:     taken,
		want:    "",
	},
	{
		name:    "an affinity term with only matchFields can match, unlike in Rook",
		storage: "$ALL",
		spec:    "placement: {osd: {nodeAffinity: {$REQUIRED: {nodeSelectorTerms: [{matchFields: [{key: metadata.name, operator: In, values: [a]}]}]}}}}",
		got:     taken,
		want:    everyDisk,
	},
	{
		name:    "topology labels become CRUSH buckets, with dashes for dots",
		storage: "$ALL",
		node:    inRack,
		got:     location,
		want:    "root=default host=a zone=z-1 rack=r",
	},
	{
		name:      "a custom hostname label names the CRUSH host",
		storage:   "$ALL",
		hostLabel: "x",
		node:      hasX,
		got:       location,
		want:      "root=default host=v",
	},
	{
		name:    "matching the affinity of placement.osd is not enough if placement.all has one too",
		storage: "$ALL",
		spec:    "placement: {all: {$NEEDS_Z}, osd: {$NEEDS_X}}",
		node:    hasX,
		got:     taken,
		want:    "",
	},
	{
		name:    "a node that matches the affinities of both placement.all and placement.osd is used",
		storage: "$ALL",
		spec:    "placement: {all: {$NEEDS_Z}, osd: {$NEEDS_X}}",
		node:    "metadata: {labels: {x: v, z: v}}",
		got:     taken,
		want:    everyDisk,
	},
	{
		name:    "an empty affinity term in placement.all matches no node, even beside placement.osd",
		storage: "$ALL",
		spec:    "placement: {all: {nodeAffinity: {$REQUIRED: {nodeSelectorTerms: [{}]}}}, osd: {$NEEDS_X}}",
		node:    hasX,
		got:     taken,
		want:    "",
	},
	{
		name:    "onlyApplyOSDPlacement lets the affinity of placement.osd replace that of placement.all",
		storage: "$ALL, onlyApplyOSDPlacement: true",
		spec:    "placement: {all: {$NEEDS_Z}, osd: {$NEEDS_X}}",
		node:    hasX,
		got:     taken,
		want:    everyDisk,
	},
	{
		name:    "a zone with the name of the host is left out of the location, with a warning",
		storage: "$ALL",
		node:    "metadata: {labels: {topology.kubernetes.io/zone: a}}",
		got:     location,
		want:    "root=default host=a, with a warning",
	},
	{
		name:    "a region with the name of the zone is left out of the location, with a warning",
		storage: "$ALL",
		node:    "metadata: {labels: {topology.kubernetes.io/zone: z, topology.kubernetes.io/region: z}}",
		got:     location,
		want:    "root=default host=a zone=z, with a warning",
	},
}

var selectorRows = []row{
	{
		name:    "devices overrides both filters and useAllDevices",
		storage: "$ALL, devicePathFilter: sdd, deviceFilter: sdc, devices: [{name: sdb}]",
		got:     taken,
		want:    "sdb",
	},
	{
		name:    "deviceFilter overrides devicePathFilter and useAllDevices",
		storage: "$ALL, devicePathFilter: sdd, deviceFilter: sdc",
		got:     taken,
		want:    "sdc",
	},
	{
		name:    "devicePathFilter overrides useAllDevices",
		storage: "$ALL, devicePathFilter: sdd",
		got:     taken,
		want:    "sdd",
	},
	{
		name:    "a node with an empty list of devices inherits the cluster's selector",
		storage: "deviceFilter: sdb, nodes: [{name: a, devices: []}]",
		got:     taken,
		want:    "sdb",
	},
	{
		name:    "a node's list of devices replaces the cluster's",
		storage: "devices: [{name: sdb}], nodes: [{name: a, devices: [{name: sdc}]}]",
		got:     taken,
		want:    "sdc",
	},
	{
		name:    "a node can opt out of the cluster's useAllDevices",
		storage: "useAllDevices: true, nodes: [{name: a, useAllDevices: false}]",
		got:     taken,
		want:    "",
	},
	{
		name:    "a node's useAllDevices does not widen the cluster's deviceFilter",
		storage: "deviceFilter: ^sdb, nodes: [{name: a, useAllDevices: true}]",
		got:     taken,
		want:    "sdb",
	},
	{
		name:    "a node's devicePathFilter does not override the cluster's deviceFilter",
		storage: "deviceFilter: ^sdb, nodes: [{name: a, devicePathFilter: sdc}]",
		got:     taken,
		want:    "sdb",
	},
	{
		name:    "a node that turns useAllDevices off still inherits the cluster's deviceFilter",
		storage: "deviceFilter: ^sdb, nodes: [{name: a, useAllDevices: false}]",
		got:     taken,
		want:    "sdb",
	},
	{
		name:    "deviceFilter matches any part of the kernel name",
		storage: "$ALL, deviceFilter: me0",
		got:     taken,
		want:    "nvme0n1",
	},
	{
		name:    "the deviceFilter all takes every disk",
		storage: "useAllNodes: true, deviceFilter: all, devicePathFilter: sdb",
		got:     taken,
		want:    everyDisk,
	},
	{
		name:    "devicePathFilter matches any part of the device's path",
		storage: "$ALL, devicePathFilter: dev/sdb",
		got:     taken,
		want:    "sdb",
	},
	{
		name:    "devicePathFilter matches udev links",
		storage: "$ALL, devicePathFilter: wwn-sdc",
		got:     taken,
		want:    "sdc",
	},
	{
		name:    "a device can be named by its kernel name, its path or a udev link",
		storage: "$ALL, devices: [{name: sdb}, {name: /dev/sdc}, {name: /dev/disk/by-id/wwn-sdd}]",
		got:     taken,
		want:    "sdb sdc sdd",
	},
	{
		name:    "a udev link can be named without the dev directory, unlike in Rook",
		storage: "$ALL, devices: [{name: disk/by-id/wwn-sdb}]",
		got:     taken,
		want:    "sdb",
	},
	{
		name:    "a device's fullpath overrides its name",
		storage: "$ALL, devices: [{name: sdb, fullpath: /dev/sdc}]",
		got:     taken,
		want:    "sdc",
	},
	{
		name:    "only the first of two entries for a device counts",
		storage: "$ALL, devices: [{name: /dev/disk/by-id/wwn-sdb, config: {deviceClass: one}}, {name: sdb, config: {deviceClass: two}}]",
		got:     created,
		want:    "class=one",
	},
	{
		name:    "useAllDevices takes a blank partition",
		storage: "$ALL",
		sdb:     "type: part",
		got:     taken,
		want:    everyDisk,
	},
	{
		name:    "useAllDevices takes a blank multipath device",
		storage: "$ALL",
		sdb:     "type: mpath",
		got:     taken,
		want:    everyDisk,
	},
	{
		name:    "a disk with partitions is not taken, even by name",
		storage: onSDB("", ""),
		sdb:     "children: [sdb1]",
		got:     taken,
		want:    "",
	},
	{
		name:    "a disk with a filesystem is not taken, even by name",
		storage: onSDB("", ""),
		sdb:     "fsType: xfs",
		got:     taken,
		want:    "",
	},
	{
		name:    "a mounted disk is not taken, even by name",
		storage: onSDB("", ""),
		sdb:     "mounts: [/data]",
		got:     taken,
		want:    "",
	},
	{
		name:    "a disk with a BlueStore label is not taken, even by name",
		storage: onSDB("", ""),
		sdb:     "osds: [{id: 1}]",
		got:     taken,
		want:    "",
	},
	{
		name:    "a disk that ceph-volume rejects is not taken, even by name",
		storage: onSDB("", ""),
		sdb:     "inventory: {available: false, rejected: [id_bus]}",
		got:     taken,
		want:    "",
	},
	{
		name:    "a read-only disk is not taken, even by name",
		storage: onSDB("", ""),
		sdb:     "readOnly: true",
		got:     taken,
		want:    "",
	},
	{
		name:    "a disk that is too small is not taken, even by name",
		storage: onSDB("", ""),
		sdb:     "size: 4096",
		got:     taken,
		want:    "",
	},
	{
		name:    "useAllDevices skips an RBD device",
		storage: "$ALL",
		sdb:     "name: rbd0",
		got:     taken,
		want:    otherDisks,
	},
	{
		name:    "useAllDevices skips a RAID device",
		storage: "$ALL",
		sdb:     "type: raid1",
		got:     taken,
		want:    otherDisks,
	},
	{
		name:    "useAllDevices skips a logical volume",
		storage: "$ALL",
		sdb:     "type: lvm",
		got:     taken,
		want:    otherDisks,
	},
	{
		name:    "a logical volume is taken by name",
		storage: onSDB("", ""),
		sdb:     "type: lvm",
		got:     taken,
		want:    "sdb",
	},
	{
		name:    "a logical volume gets one OSD despite encryption and osdsPerDevice, unlike in Rook",
		storage: onSDB(`encryptedDevice: "true"`, `osdsPerDevice: "2"`),
		sdb:     "type: lvm",
		got:     commands,
		want:    "lvm:1",
	},
	{
		name:    "a loop device is not taken unless loop devices are allowed, even by name",
		storage: onSDB("", ""),
		sdb:     "type: loop",
		got:     taken,
		want:    "",
	},
	{
		name:      "an allowed loop device is taken by name",
		storage:   onSDB("", ""),
		sdb:       "type: loop",
		allowLoop: true,
		got:       taken,
		want:      "sdb",
	},
	{
		name:      "useAllDevices skips an allowed loop device",
		storage:   "$ALL",
		sdb:       "type: loop",
		allowLoop: true,
		got:       taken,
		want:      otherDisks,
	},
	{
		name:      "deviceFilter skips an allowed loop device",
		storage:   "$ALL, deviceFilter: sdb",
		sdb:       "type: loop",
		allowLoop: true,
		got:       taken,
		want:      "",
	},
	{
		name:    "deviceFilter skips the disk of a local PersistentVolume, unlike in Rook",
		storage: "$ALL, deviceFilter: sdb",
		sdb:     "links: [/dev/pv]",
		got:     taken,
		want:    "",
	},
}

var configRows = []row{
	{
		name:    "an NVMe disk that deviceFilter selects gets the class nvme",
		storage: "$ALL, deviceFilter: ^nvme",
		got:     created,
		want:    "class=nvme",
	},
	{
		name:    "an NVMe disk that devicePathFilter selects gets the class nvme",
		storage: "$ALL, devicePathFilter: wwn-nvme",
		got:     created,
		want:    "class=nvme",
	},
	{
		name:    "a named disk that does not rotate gets the class ssd",
		storage: onSDB("", ""),
		got:     created,
		want:    "class=ssd",
	},
	{
		name:    "a named disk that rotates gets the class hdd",
		storage: onSDB("", ""),
		sdb:     "rotational: true",
		got:     created,
		want:    "class=hdd",
	},
	{
		name:    "useAllDevices leaves the class of an NVMe disk to Ceph",
		storage: "$ALL",
		sdb:     "path: /dev/nvme1n1",
		got:     created,
		want:    "",
	},
	{
		name:    "a device's config applies by whichever udev link names the device",
		storage: `$ALL, config: {deviceClass: hdd}, devices: [{name: /dev/disk/by-id/wwn-sdb, config: {deviceClass: fast, initialWeight: "0"}}]`,
		got:     created,
		want:    "class=fast weight=0",
	},
	{
		name:    "a node's config overrides the cluster's key by key, even with an empty value",
		storage: `useAllDevices: true, config: {deviceClass: hdd, osdsPerDevice: "2"}, nodes: [{name: a, config: {deviceClass: ""}}]`,
		got:     created,
		want:    "count=2",
	},
	{
		name:    "a device's config overrides its node's",
		storage: onSDB(`deviceClass: hdd, metadataDevice: sdc, databaseSizeMB: "1024", osdsPerDevice: "3"`, `deviceClass: fast, metadataDevice: sdd, databaseSizeMB: "2048", osdsPerDevice: "2"`),
		got:     created,
		want:    "class=fast count=2 db=sdd dbSize=2048",
	},
	{
		name:    "a device's empty deviceClass and metadataDevice clear its node's, unlike in Rook",
		storage: onSDB(`deviceClass: fast, metadataDevice: sdc`, `deviceClass: "", metadataDevice: ""`),
		got:     created,
		want:    "class=ssd",
	},
	{
		name:    "a device can lower its node's osdsPerDevice to one, unlike in Rook",
		storage: onSDB(`osdsPerDevice: "4"`, `osdsPerDevice: "1"`),
		got:     commands,
		want:    "raw:1",
	},
	{
		name:    "a logical volume ignores its node's osdsPerDevice, unlike in Rook",
		storage: onSDB(`osdsPerDevice: "4"`, ""),
		sdb:     "type: lvm",
		got:     commands,
		want:    "lvm:1",
	},
	{
		name:    "a device can turn off its node's encryption, unlike in Rook",
		storage: onSDB(`encryptedDevice: "true"`, `encryptedDevice: "false"`),
		got:     created,
		want:    "class=ssd",
	},
	{
		name:    "a single device can be encrypted, unlike in Rook",
		storage: onSDB("", `encryptedDevice: "true"`),
		got:     created,
		want:    "class=ssd encrypted=true",
	},
	{
		name:    "the cluster's initialWeight applies to a new OSD",
		storage: `$ALL, config: {initialWeight: "2"}`,
		got:     created,
		want:    "weight=2",
	},
	{
		name:    "a device's initialWeight applies to a new OSD, unlike in Rook",
		storage: onSDB("", `initialWeight: "2"`),
		got:     created,
		want:    "class=ssd weight=2",
	},
	{
		name:    "new OSDs go into the cluster's crushRoot",
		storage: "$ALL, config: {crushRoot: fast}",
		got:     location,
		want:    "root=fast host=a",
	},
	{
		name:    "the crushRoot of a node or device is ignored",
		storage: onSDB("crushRoot: fast", "crushRoot: faster"),
		got:     location,
		want:    "root=default host=a",
	},
	{
		name:    "a node's device class label sets the class of its OSDs",
		storage: "$ALL",
		node:    fastNode,
		got:     created,
		want:    "class=fast",
	},
	{
		name:    "a node whose device class label contradicts the config is skipped",
		storage: "$ALL, config: {deviceClass: hdd}",
		node:    fastNode,
		got:     taken,
		want:    "",
	},
	{
		name:    "a node whose device class label agrees with the config is used, unlike in Rook",
		storage: "$ALL, config: {deviceClass: fast}",
		node:    fastNode,
		got:     taken,
		want:    everyDisk,
	},
	{
		name:    "a plain disk is prepared in raw mode",
		storage: onSDB("", ""),
		got:     commands,
		want:    "raw:1",
	},
	{
		name:    "an encrypted disk is prepared in LVM mode",
		storage: onSDB(`encryptedDevice: "true"`, ""),
		got:     commands,
		want:    "lvm:1",
	},
	{
		name:    "a disk with several OSDs is prepared in LVM mode",
		storage: onSDB(`osdsPerDevice: "2"`, ""),
		got:     commands,
		want:    "lvm:2",
	},
	{
		name:    "the metadata device gets no OSD of its own",
		storage: "$ALL, config: {metadataDevice: nvme0n1}",
		got:     taken,
		want:    "sdb sdc sdd sde",
	},
	{
		name:    "disks that share a metadata device are prepared in one batch",
		storage: "$ALL, config: {metadataDevice: nvme0n1}",
		got:     commands,
		want:    "lvm:4",
	},
	{
		name:    "a logical volume is the metadata device of only one OSD",
		storage: "$ALL, devices: [{name: sdc, config: {metadataDevice: sdb}}, {name: sdd, config: {metadataDevice: sdb}}]",
		sdb:     "type: lvm",
		got:     taken,
		want:    "sdc",
	},
	{
		name:    "a partition as the common metadata device serves the first disk, unlike in Rook",
		storage: "$ALL, config: {metadataDevice: sdb}",
		sdb:     "type: part",
		got:     taken,
		want:    "sdc",
	},
}

var deviceSetRows = []row{
	{
		name:    "a set's unnamed template holds the data",
		storage: inSet("$DATA"),
		got:     roles,
		want:    "[block]",
	},
	{
		name:    "a set's only template holds the data whatever its name",
		storage: inSet("volumeClaimTemplates: [{metadata: {name: wal}, $BLOCK}]"),
		got:     roles,
		want:    "[block]",
	},
	{
		name:    "the templates metadata and wal hold the database and the WAL",
		storage: inSet("volumeClaimTemplates: [{$BLOCK}, {metadata: {name: metadata}, $BLOCK}, {metadata: {name: wal}, $BLOCK}]"),
		got:     roles,
		want:    "[block db wal]",
	},
	{
		name:    "the annotation crushDeviceClass of the data template sets the class",
		storage: inSet("volumeClaimTemplates: [{metadata: {annotations: {crushDeviceClass: fast}}, $BLOCK}]"),
		got:     setConfig,
		want:    "class=fast",
	},
	{
		name:    "crushInitialWeight is read from the data template instead of the last one, unlike in Rook",
		storage: inSet(`volumeClaimTemplates: [{metadata: {annotations: {crushInitialWeight: "1"}}, $BLOCK}, {metadata: {name: wal, annotations: {crushInitialWeight: "2"}}, $BLOCK}]`),
		got:     setConfig,
		want:    "weight=1",
	},
	{
		name:    "neither the cluster's config nor a set's config sets the class of the set's OSDs",
		storage: "config: {deviceClass: hdd}, " + inSet("config: {deviceClass: fast}, $DATA"),
		got:     setConfig,
		want:    "",
	},
	{
		name:    "claim templates outside a device set select no disk",
		storage: "$DATA, nodes: [{name: a, $DATA}]",
		got:     taken,
		want:    "",
	},
	{
		name:    "a set's prepare pod uses the set's placement by default",
		storage: inSet("portable: true, placement: {$NEEDS_X}"),
		got:     fit,
		want:    "false, false",
	},
	{
		name:    "an empty preparePlacement frees the prepare pod from the set's placement",
		storage: inSet("portable: true, placement: {$NEEDS_X}, preparePlacement: {}"),
		got:     fit,
		want:    "true, false",
	},
	{
		name:    "placement.osd and placement.prepareosd do not apply to a set",
		storage: inSet("portable: true"),
		spec:    "placement: {osd: {$NEEDS_X}, prepareosd: {$NEEDS_X}}",
		got:     fit,
		want:    "true, true",
	},
	{
		name:    "onlyApplyOSDPlacement keeps placement.all off a set's pods",
		storage: "onlyApplyOSDPlacement: true, " + inSet("portable: true"),
		spec:    "placement: {all: {$NEEDS_X}}",
		got:     fit,
		want:    "true, true",
	},
	{
		name:    "a portable OSD is pinned to its lowest topology label",
		storage: inSet("portable: true"),
		node:    inRack,
		got:     pinnedTo,
		want:    "map[topology.rook.io/rack:r]",
	},
	{
		name:    "an OSD that is not portable is pinned to its node",
		storage: inSet(""),
		node:    inRack,
		got:     pinnedTo,
		want:    "map[kubernetes.io/hostname:a]",
	},
	{
		name:    "tuneDeviceClass overrides tuneFastDeviceClass",
		storage: inSet("tuneDeviceClass: true, tuneFastDeviceClass: true"),
		got:     option("--osd-delete-sleep"),
		want:    "2",
	},
	{
		name:    "tuneFastDeviceClass sets no allocation size, unlike in Rook",
		storage: inSet("tuneFastDeviceClass: true"),
		got:     option("--bluestore-min-alloc-size"),
		want:    "",
	},
	{
		name:    "a set's schedulerName applies to the prepare pod and the OSD",
		storage: inSet("schedulerName: mine"),
		got:     scheduler,
		want:    "mine, mine",
	},
	{
		name:    "a set's pods must match the affinity of placement.all as well as the set's",
		storage: inSet("portable: true, placement: {$NEEDS_X}"),
		spec:    "placement: {all: {$NEEDS_Z}}",
		node:    hasX,
		got:     fit,
		want:    "false, false",
	},
}

var podRows = []row{
	{
		name:    "the resources of a device class replace resources.osd as a whole",
		storage: "$ALL",
		spec:    classLimit,
		got:     memory,
		want:    "0/0, 0/8Gi",
	},
	{
		name:    "the resources of a device class override a node's",
		storage: "nodes: [{name: a, resources: {limits: {memory: 2Gi}}}]",
		spec:    classLimit,
		got:     memory,
		want:    "0/0, 0/8Gi",
	},
	{
		name:    "the resources of a device class override a set's",
		storage: inSet("resources: {limits: {memory: 2Gi}}"),
		spec:    classLimit,
		got:     memory,
		want:    "0/0, 0/8Gi",
	},
	{
		name:    "useAllNodes ignores the resources of an entry in nodes",
		storage: "$ALL, nodes: [{name: a, resources: {limits: {memory: 2Gi}}}]",
		spec:    osdLimit,
		got:     memory,
		want:    "0/0, 0/8Gi",
	},
	{
		name:    "a set with only requests inherits no limits from resources.osd",
		storage: inSet("resources: {requests: {memory: 2Gi}}"),
		spec:    osdLimit,
		got:     memory,
		want:    "0/0, 2Gi/0",
	},
	{
		name:    "a prepare pod gets resources.prepareosd instead of its node's resources",
		storage: "nodes: [{name: a, resources: {limits: {memory: 2Gi}}}]",
		spec:    "resources: {prepareosd: {requests: {memory: 1Gi}}}",
		got:     memory,
		want:    "1Gi/0, 0/2Gi",
	},
	{
		name:    "the OSDs' priority class applies to a node's prepare pod",
		storage: "$ALL",
		spec:    "priorityClassNames: {all: low, osd: high}",
		got:     priority,
		want:    "high, high",
	},
	{
		name:    "the OSDs' priority class applies to a set's prepare pod",
		storage: inSet(""),
		spec:    "priorityClassNames: {all: low, osd: high}",
		got:     priority,
		want:    "high, high",
	},
	{
		name:    "the annotation for tcmalloc's cache size becomes an environment variable",
		storage: "$ALL",
		spec:    `annotations: {osd: {TCMALLOC_MAX_TOTAL_THREAD_CACHE_BYTES: "1024"}}`,
		got:     option("TCMALLOC_MAX_TOTAL_THREAD_CACHE_BYTES"),
		want:    "1024",
	},
	{
		name:    "a node with only requests inherits the limits of resources.osd",
		storage: "nodes: [{name: a, resources: {requests: {memory: 2Gi}}}]",
		spec:    osdLimit,
		got:     memory,
		want:    "0/0, 2Gi/8Gi",
	},
}

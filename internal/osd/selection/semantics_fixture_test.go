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
	for name := range strings.FieldsSeq(everyDisk) {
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
	found := device.Found{UUID: "u", FSID: "f", Role: device.RoleBlock, Path: v.Device.Path}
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
	job := spec.Job(podspec.Cluster{}, spec.Prepare{Host: "a", User: spec.PrepareUser(w.cluster)})
	if set := spec.SetOf(w.cluster, "s"); set != nil {
		job = spec.PVCJob(podspec.Cluster{}, w.cluster, set, &wire.Volumes{}, wire.PreparePVC{})
	}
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

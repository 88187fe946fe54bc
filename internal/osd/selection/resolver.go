package selection

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/validate/storageconfig"
)

// Resolver is a cluster's spec and nodes, indexed for one reconcile. It is not safe for concurrent use.
type Resolver struct {
	cluster *cephv1.ClusterSpec
	nodes   []corev1.Node
	// nameLabel is the key of the node label whose value names a node in spec.storage.nodes and in the CRUSH map. It is
	// kubernetes.io/hostname unless the operator is configured otherwise. Pods are always pinned by kubernetes.io/hostname.
	nameLabel string
	// byHost holds the nodes by the value of kubernetes.io/hostname, which several nodes may share by mistake. bySpecName holds
	// them by each name that spec.storage.nodes may use: the name of the Node, and the value of nameLabel.
	byHost     map[string][]*corev1.Node
	bySpecName map[string]*corev1.Node
	// entries holds the first index of each name in spec.storage.nodes.
	entries map[string]int
	// config, root and problems are those of spec.storage.config.
	config   wire.Config
	root     string
	problems []Problem
	// pod holds the cluster-wide pod settings of OSDs.
	pod podspec.User
	// resolved remembers the results of resolveNode, by kubernetes.io/hostname.
	resolved map[string]resolvedNode
}

// NewResolver indexes a spec and all nodes. nameLabel is the key of the node label that names a node in spec.storage.nodes
// and in the CRUSH map; "" means kubernetes.io/hostname.
func NewResolver(cluster *cephv1.ClusterSpec, nodes []corev1.Node, nameLabel string) *Resolver {
	resolver := &Resolver{
		cluster:    cluster,
		nodes:      nodes,
		nameLabel:  cmp.Or(nameLabel, corev1.LabelHostname),
		byHost:     map[string][]*corev1.Node{},
		bySpecName: map[string]*corev1.Node{},
		entries:    map[string]int{},
		pod:        podspec.UserOf(cluster, cephv1.KeyOSD, cephv1.ResourcesKeyOSD),
		resolved:   map[string]resolvedNode{},
	}
	resolver.pod.Placement = spec.Placement(cluster, cluster.Placement[cephv1.KeyOSD])
	resolver.config, resolver.problems = overlay(wire.Config{}, cluster.Storage.Config, storageField)
	given, _ := storageconfig.Parse(cluster.Storage.Config) // overlay has returned the problems
	resolver.root = cmp.Or(given.CrushRoot, "default")

	// The nodes are visited in the order of their names, so that the result does not depend on the order of the list.
	byName := map[string]*corev1.Node{}
	for i := range nodes {
		byName[nodes[i].Name] = &nodes[i]
	}
	maps.Copy(resolver.bySpecName, byName)
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		node := byName[name]
		host := node.Labels[corev1.LabelHostname]
		resolver.byHost[host] = append(resolver.byHost[host], node)
		if label := node.Labels[resolver.nameLabel]; label != "" {
			resolver.bySpecName[label] = node // A label wins over another node's name.
		}
	}

	// The list is read backwards, so that the first entry of a name is the one that remains.
	if !cluster.Storage.UseAllNodes {
		for i, entry := range slices.Backward(cluster.Storage.Nodes) {
			resolver.entries[entry.Name] = i
		}
	}

	return resolver
}

// nodeOf returns the node whose kubernetes.io/hostname label has the value host, or a stand-in if it no longer exists.
func (r *Resolver) nodeOf(host string) *corev1.Node {
	if nodes := r.byHost[host]; len(nodes) > 0 {
		return nodes[0]
	}
	return &corev1.Node{Name: host, Labels: map[string]string{r.nameLabel: host}}
}

// ListsNode reports whether useAllNodes or spec.storage.nodes covers the node with a kubernetes.io/hostname label.
func (r *Resolver) ListsNode(host string) bool {
	return r.cluster.Storage.UseAllNodes || r.entryOf(r.nodeOf(host)) >= 0
}

// entryOf returns the index of a node's first entry in spec.storage.nodes, or -1.
func (r *Resolver) entryOf(node *corev1.Node) int {
	var indexes []int
	label := node.Labels[r.nameLabel]
	if i, ok := r.entries[label]; ok && label != "" {
		indexes = append(indexes, i)
	}

	// An entry with the node's name does not count if that name is another node's label.
	if i, ok := r.entries[node.Name]; ok && r.bySpecName[node.Name] == node {
		indexes = append(indexes, i)
	}

	if len(indexes) == 0 {
		return -1
	}
	return slices.Min(indexes)
}

// OSD is an OSD whose settings are asked for.
type OSD struct {
	// Record has the names of its disk, or its device set.
	Record wire.OSD
	// Host is the kubernetes.io/hostname label of its node.
	Host string
	// Class is the device class that it has, if any. New is true if it has never booted, and so may still get one.
	Class string
	New   bool
	// Live is its Deployment, or nil. An OSD whose device set has left the spec keeps the resources of that Deployment.
	Live *appsv1.Deployment
}

// Settings is what the spec means for one OSD. Its maps and slices must not be modified.
type Settings struct {
	// Config holds only what the user has set, without a default class.
	Config wire.Config
	// Class is the device class that the OSD has or will get.
	Class string
	// Pod has no placement for an OSD of a device set; see spec.SetPodOf.
	Pod podspec.User
	// Unlisted is true if the node's list of devices lacks the disk, or the spec lacks the device set.
	Unlisted bool
	// Invalid names a field because of which Config may be incomplete, or is nil.
	Invalid error
}

// Daemon returns what the Deployment of an OSD with these settings is built from. The location is left empty for an OSD
// on a host's disk that has no Deployment yet.
func (s Settings) Daemon(cl *cephv1.CephCluster, osd OSD) spec.OSD {
	daemon := spec.OSD{
		Record: osd.Record, Host: osd.Host, DeviceClass: s.Class,
		InitialWeight: s.Config.InitialWeight, Exported: spec.DesiredExport(cl, osd.Live), FlappingHours: cl.Spec.Storage.FlappingRestartIntervalHours,
		Startup: cl.Spec.HealthCheck.StartupProbe[cephv1.KeyOSD], Liveness: cl.Spec.HealthCheck.LivenessProbe[cephv1.KeyOSD],
	}

	// The OSD is in the CRUSH map already, so it is not restarted for another weight in the spec or other labels of its node.
	if osd.Live != nil {
		daemon.InitialWeight = spec.FlagOf(osd.Live, spec.WeightFlag)
		daemon.Location = spec.LocationOf(osd.Live)
	}

	if volumes := osd.Record.Volumes; volumes != nil {
		daemon.Set = spec.SetPodOf(&cl.Spec, volumes.Set, osd.Live)
		daemon.Location = volumes.Location
	}
	return daemon
}

// Settings resolves the settings of an OSD from the cluster, its node or device set, and its disk.
// A prepare Job gets the same result from Node.Selection, because both end in package choice.
func (r *Resolver) Settings(osd OSD) Settings {
	var settings Settings
	if osd.Record.Volumes != nil {
		settings = r.inDeviceSet(osd)
	} else {
		settings = r.onHost(osd)
	}

	// Once an OSD has booted, its class in Ceph counts, whatever the spec says. For a new OSD, the class is predicted, so
	// that its pod has the resources of that class from the start.
	if osd.New {
		settings.Class = cmp.Or(osd.Class, osd.Record.DeviceClass, settings.Config.DeviceClass, settings.Class, detectedClass(osd.Record.Data))
	} else {
		settings.Class = osd.Class
	}

	// The resources of a class override those of the node or device set.
	if resources, ok := r.cluster.Resources[cephv1.ResourcesKeyOSDPrefix+settings.Class]; ok {
		settings.Pod.Resources = resources
	}

	// Without its set, the OSD would fall back to the general resources and be restarted with them.
	setIsGone := osd.Record.Volumes != nil && settings.Unlisted
	if setIsGone && osd.Live != nil {
		settings.Pod.Resources = osd.Live.Spec.Template.Spec.Containers[0].Resources
	}

	return settings
}

// onHost returns the settings of an OSD on a node's disk, with the selector's default as its class.
func (r *Resolver) onHost(osd OSD) Settings {
	node, ok := r.resolved[osd.Host]
	if !ok {
		node = r.resolveNode(r.nodeOf(osd.Host))
		r.resolved[osd.Host] = node
	}

	disk := diskOf(osd.Record.Data)
	config, named := node.compiled.ConfigOf(disk)
	settings := Settings{Config: config, Class: node.compiled.DefaultClass(disk), Pod: r.pod, Unlisted: len(node.request.Named) > 0 && !named}

	// A node overrides requests and limits separately.
	if len(node.resources.Requests) > 0 {
		settings.Pod.Resources.Requests = node.resources.Requests
	}
	if len(node.resources.Limits) > 0 {
		settings.Pod.Resources.Limits = node.resources.Limits
	}

	if problems := slices.Concat(r.problems, node.problems); len(problems) > 0 {
		settings.Invalid = errors.New(problems[0].String())
	}
	return settings
}

// inDeviceSet returns the settings of an OSD on PVCs.
func (r *Resolver) inDeviceSet(osd OSD) Settings {
	settings := Settings{Pod: r.pod}
	settings.Pod.Placement = cephv1.Placement{}

	set := spec.SetOf(r.cluster, osd.Record.Volumes.Set)
	if set == nil {
		settings.Unlisted = true
		return settings
	}

	if len(set.Resources.Requests)+len(set.Resources.Limits) > 0 {
		settings.Pod.Resources = set.Resources
	}

	resolved, err := ResolveDeviceSet(r.cluster, set.Name)
	settings.Config = resolved.Config
	settings.Invalid = err
	return settings
}

// diskOf returns a device with every name that an OSD's record has for its data.
func diskOf(p wire.Part) device.Device {
	return device.Device{Name: p.Disk, Path: p.Path, Rotational: p.Rotational, Links: append([]string{p.ByID, p.ByPath}, p.Links...)}
}

// detectedClass returns the class that an OSD without one gives itself when it boots.
func detectedClass(p wire.Part) string {
	if p.Rotational {
		return "hdd"
	}
	return "ssd"
}

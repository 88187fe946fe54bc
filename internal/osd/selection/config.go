package selection

import (
	"cmp"
	"fmt"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/osd/choice"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/validate/storageconfig"
)

const storageField = "spec.storage"

func nodeField(index int) string { return fmt.Sprintf("%s.nodes[%d]", storageField, index) }

// resolvedNode is what spec.storage says about one node.
type resolvedNode struct {
	request wire.Selection
	// compiled is request as the node's prepare Job evaluates it.
	compiled  choice.Selection
	resources corev1.ResourceRequirements
	problems  []Problem
}

// resolveNode combines the cluster's settings with those of the node's entry in spec.storage.nodes, if it has one.
func (r *Resolver) resolveNode(node *corev1.Node) resolvedNode {
	var entry cephv1.Node
	field := storageField
	if i := r.entryOf(node); i >= 0 {
		entry = r.cluster.Storage.Nodes[i]
		field = nodeField(i)
	}

	config, problems := overlay(r.config, entry.Config, field)

	// The node's label sets the class of all its OSDs. If the spec names another class, neither is preferred, because the
	// class decides which pools use an OSD.
	if class := node.Labels[names.NodeDeviceClassLabel]; class != "" {
		if config.DeviceClass != "" && config.DeviceClass != class {
			problems = append(problems, Problem{Field: field + ".config[deviceClass]",
				Message: fmt.Sprintf("is %q, but the node's label %s is %q; set both to the same value", config.DeviceClass, names.NodeDeviceClassLabel, class)})
		}
		config.DeviceClass = class
	}

	request, more := strongestSelector(r.cluster.Storage.Selection, entry.Selection, field, config)
	problems = append(problems, more...)

	// The node compiles the request itself. Doing it here too reports a bad pattern in the status, instead of as a failed
	// pod.
	compiled, err := choice.Compile(request)
	if err != nil {
		// A pattern that all nodes inherit is one mistake, and is not in their entries.
		if entry.DeviceFilter+entry.DevicePathFilter == "" {
			field = storageField
		}
		problems = append(problems, Problem{Field: field, Message: err.Error()})
	}

	return resolvedNode{request: request, compiled: compiled, resources: entry.Resources, problems: problems}
}

// strongestSelector returns the one selector that counts for a node. The first that is set wins: devices,
// deviceFilter, devicePathFilter, useAllDevices. Each falls back to the cluster's value, so the cluster's
// devices override a node's filter.
func strongestSelector(cluster, node cephv1.Selection, field string, config wire.Config) (selection wire.Selection, problems []Problem) {
	selection.Config = config
	filter := cmp.Or(node.DeviceFilter, cluster.DeviceFilter)
	pathFilter := cmp.Or(node.DevicePathFilter, cluster.DevicePathFilter)

	switch {
	case len(node.Devices) > 0:
		selection.Named, problems = namedDevices(node.Devices, field, config)
	case len(cluster.Devices) > 0:
		selection.Named, problems = namedDevices(cluster.Devices, storageField, config)
	case filter == "all":
		selection.UseAll = true
	case filter != "":
		selection.Filter = filter
	case pathFilter != "":
		selection.PathFilter = pathFilter
	default:
		selection.UseAll = ptr.Deref(node.UseAllDevices, cluster.GetUseAllDevices())
	}
	return selection, problems
}

// namedDevices converts a list of devices in the spec. Each device gets the inherited config, overridden by its own.
func namedDevices(devices []cephv1.Device, field string, inherited wire.Config) (named []wire.Named, problems []Problem) {
	for i, entry := range devices {
		deviceField := fmt.Sprintf("%s.devices[%d]", field, i)
		ref := cmp.Or(entry.FullPath, entry.Name)
		if ref == "" {
			problems = append(problems, Problem{Field: deviceField, Message: "a device needs a name or a fullpath"})
			continue
		}
		config, more := overlay(inherited, entry.Config, deviceField)
		problems = append(problems, more...)
		named = append(named, wire.Named{Ref: ref, Config: config})
	}
	return named, problems
}

// Validate returns the problems of spec.storage that do not depend on the nodes.
func Validate(storage *cephv1.StorageScopeSpec) []Problem {
	check := func(config map[string]string, devices []cephv1.Device, field string) []Problem {
		_, own := overlay(wire.Config{}, config, field)
		_, ofDevices := namedDevices(devices, field, wire.Config{})
		return append(own, ofDevices...)
	}

	all := check(storage.Config, storage.Devices, storageField)

	// With useAllNodes, the entries of nodes are ignored, so their problems do not matter.
	if storage.UseAllNodes {
		return all
	}
	for i, node := range storage.Nodes {
		all = append(all, check(node.Config, node.Devices, nodeField(i))...)
	}
	return all
}

// overlay returns config with overrides applied. field is the path of the object that has the overrides. Invalid values are
// returned as problems. Unknown keys are ignored here, because package unhandled reports them.
func overlay(config wire.Config, overrides map[string]string, field string) (wire.Config, []Problem) {
	given, bad := storageconfig.Parse(overrides)

	var problems []Problem
	for _, invalid := range bad {
		if !invalid.Unknown {
			problems = append(problems, Problem{Field: fmt.Sprintf("%s.config[%s]", field, invalid.Key), Message: invalid.Problem + "; " + invalid.Hint})
		}
	}

	// The loop goes over the keys that are present, so that an explicit false or 0 also overrides an inherited value.
	for key := range overrides {
		switch key {
		case storageconfig.DatabaseSizeMB:
			config.DatabaseSizeMB = uint64(given.DatabaseSizeMB)
		case storageconfig.WalSizeMB:
			config.WALSizeMB = uint64(given.WalSizeMB)
		case storageconfig.OSDsPerDevice:
			config.OSDsPerDevice = given.OSDsPerDevice
		case storageconfig.EncryptedDevice:
			config.Encrypted = given.EncryptedDevice
		case storageconfig.MetadataDevice:
			config.MetadataDevice = given.MetadataDevice
		case storageconfig.DeviceClass:
			config.DeviceClass = given.DeviceClass
		case storageconfig.InitialWeight:
			config.InitialWeight = number(given.InitialWeight)
		case storageconfig.PrimaryAffinity:
			config.PrimaryAffinity = number(given.PrimaryAffinity)
		}
	}

	return config, problems
}

// number formats f for Ceph's command line, or returns "" if f is nil.
func number(f *float64) string {
	if f == nil {
		return ""
	}
	return strconv.FormatFloat(*f, 'f', -1, 64)
}

package migrate

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/validate/storageconfig"
)

// These match the names of partitions and of logical volumes. The check cannot see the disks, so it tells their kind from the name.
var (
	partitionName = regexp.MustCompile(`((^|/)(sd|vd|xvd)[a-z]+\d+|\dp\d+|-part\d+)$|/by-part`)
	volumePath    = regexp.MustCompile(`^/dev/([^/]+/[^/]+|(disk/by-id/)?dm-.+)$`)
)

func (in *Installation) osdResolver(cl *cephv1.CephCluster) *selection.Resolver {
	return selection.NewResolver(&cl.Spec, in.nodes, in.parsedSettings().HostnameLabel)
}

// checkStorage finds the inputs under "OSD selection and settings" in docs/reference/differences.md
// that affect disks, data or availability.
func (in *Installation) checkStorage(cl *cephv1.CephCluster, f *findings) {
	storage := &cl.Spec.Storage
	byName := kube.ByName(in.nodes)

	resolver := in.osdResolver(cl)
	affected := map[string][]string{} // the names of the nodes, by message
	for _, n := range resolver.Nodes().Nodes {
		messages := slices.Concat(placementDifferences(&cl.Spec, byName[n.Name]), configDifferences(storage, n, byName[n.Name]))
		if _, warning := resolver.Location(n.Host, resolver.CRUSHHost(n.Host)); warning != "" {
			messages = append(messages, "a topology label repeats the name of another CRUSH level, and is left out for new hosts")
		}
		for _, d := range n.Selection.Named {
			messages = append(messages, deviceDifferences(storage, n.Selection.Config, d)...)
		}
		for _, message := range messages {
			affected[message] = append(affected[message], n.Name)
		}
	}

	for _, message := range slices.Sorted(maps.Keys(affected)) {
		f.warn(cl, "spec.storage, on %s: %s", kit.Few(affected[message]), message)
	}
}

// placementDifferences describes why Castellan may create OSDs on a node that Rook skips because of its placement.
func placementDifferences(cluster *cephv1.ClusterSpec, node *corev1.Node) (messages []string) {
	if selection.Unschedulable(node, osdspec.Placement(cluster, cluster.Placement[cephv1.KeyOSDPrepare])) != "" {
		messages = append(messages, "only placement.osd tolerates a taint; Rook creates no OSD there, and Castellan does")
	}

	affinity := cmp.Or(cluster.Placement[cephv1.KeyOSD].NodeAffinity, cluster.Placement[cephv1.KeyAll].NodeAffinity, &corev1.NodeAffinity{})
	required := ptr.Deref(affinity.RequiredDuringSchedulingIgnoredDuringExecution, corev1.NodeSelector{})
	onlyFields := func(t corev1.NodeSelectorTerm) bool { return len(t.MatchExpressions) == 0 && len(t.MatchFields) > 0 }
	if slices.ContainsFunc(required.NodeSelectorTerms, onlyFields) {
		messages = append(messages, "a node affinity term has only matchFields; it selects no node in Rook, and Castellan creates OSDs on those that match")
	}
	return messages
}

// configDifferences describes the settings of a node with which Castellan creates OSDs and Rook does not.
func configDifferences(storage *cephv1.StorageScopeSpec, n selection.Node, node *corev1.Node) (messages []string) {
	class := storage.Config[storageconfig.DeviceClass]
	if n.Index >= 0 { // the node is listed in spec.storage.nodes
		class = cmp.Or(storage.Nodes[n.Index].Config[storageconfig.DeviceClass], class)
	}
	if class != "" && class == node.Labels[names.NodeDeviceClassLabel] {
		messages = append(messages, "deviceClass repeats the label "+names.NodeDeviceClassLabel+"; Rook creates no OSD there, and Castellan does")
	}
	if name := n.Selection.Config.MetadataDevice; partitionName.MatchString(name) {
		messages = append(messages, "if metadataDevice "+name+" is a partition, Rook creates no OSD, and Castellan one on the first disk")
	}
	return messages
}

// deviceDifferences describes where Castellan treats a listed device differently than Rook. node is the configuration of its node.
func deviceDifferences(storage *cephv1.StorageScopeSpec, node wire.Config, device wire.Named) (messages []string) {
	add := func(applies bool, message string) {
		if applies {
			messages = append(messages, "device "+device.Ref+": "+message)
		}
	}

	path := cephv1.Device{Name: device.Ref}.Path()
	isLink := strings.HasPrefix(path, "/dev/disk/")
	ownCount := device.Config.OSDsPerDevice > 1 && device.Config.OSDsPerDevice != node.OSDsPerDevice
	needsLVM := device.Config.Encrypted || ownCount
	updatesClass := storage.AllowDeviceClassUpdate && device.Config.DeviceClass != node.DeviceClass

	add(path != device.Ref && strings.Contains(device.Ref, "/"), "Rook finds no link without /dev/, and Castellan creates an OSD on it")
	add(needsLVM && volumePath.MatchString(path), "Rook skips a logical volume with encryptedDevice or osdsPerDevice, and Castellan creates one OSD on it")
	add(device.Config.InitialWeight != node.InitialWeight, "Rook ignores its initialWeight, and Castellan applies it to a new OSD")
	add(updatesClass && isLink, "Castellan gives an existing OSD its deviceClass at adoption, which moves data if the class differs")
	add(device.Config.Encrypted && !node.Encrypted, "Rook ignores its encryptedDevice, so an existing OSD is NOT encrypted; Castellan encrypts a new one")
	add(!device.Config.Encrypted && node.Encrypted, "Rook ignores its encryptedDevice, and Castellan does NOT encrypt a new OSD")
	return messages
}

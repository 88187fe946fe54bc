package scan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/selection"
)

// When a cluster is adopted, its spec may select disks that the former operator left unused, and that may hold the user's data.
// Such a disk is withheld: a scan reports it but does not write to it. The user consents to the use of the withheld disks by
// copying a token from the condition DisksAwaitConsent into an annotation.

// AdoptionRecord remembers the disks that the former operator left alone. A prepare Job need not wait for the record to be
// written, because a missing record withholds more disks, never fewer.
const AdoptionRecord = record.InConfigMap[AdoptedStorage]("rook-ceph-osd-adoption-record")

// AdoptedStorage is a cluster's storage at the time of its adoption.
type AdoptedStorage struct {
	Storage   cephv1.StorageScopeSpec `json:"storage"`
	Placement cephv1.PlacementSpec    `json:"placement,omitempty"`
	// Nodes has all nodes by name, also those that could not run OSDs at that moment.
	Nodes map[string]AdoptedNode `json:"nodes"`
}

// AdoptedNode holds the result of a node's first scan.
type AdoptedNode struct {
	// Machine is a hash of the machine's identity, by which the node is recognized after it has been renamed. It is "" if the
	// machine is unknown, and in the entry that is added for the new name.
	Machine string `json:"machine,omitempty"`
	// Scanned is true once the first scan has been recorded. Until then, every disk of the node counts as unused.
	Scanned bool `json:"scanned,omitempty"`
	// Unused are the disks that held no OSD of this cluster in that scan, without those that the user has released since.
	Unused []wire.UnusedDisk `json:"unused,omitempty"`
	// Consents counts how often the user has released disks. Each time causes a scan.
	Consents int `json:"consents,omitempty"`
}

// Adoption is the observed state of AdoptionRecord.
type Adoption struct {
	Record AdoptedStorage
	// Stored is nil if Record has yet to be written.
	Stored *corev1.ConfigMap
	// Selections holds what the recorded spec selects, by node name.
	Selections map[string]wire.Selection
}

// adoptedFor returns the part of a node's request that withholds disks. It is nil if the node has joined since the
// adoption, or is selected only by an edit.
func (a Adoption) adoptedFor(n selection.Node) *wire.Adopted {
	recorded, existed := a.Record.Nodes[n.Name]
	original, selected := a.Selections[n.Name]
	if existed && (selected || recorded.Scanned) {
		return &wire.Adopted{Selection: original, Scanned: recorded.Scanned, Unused: recorded.Unused}
	}
	return nil
}

// isUnused reports whether a device is neither in use nor about to become an OSD. That includes a device
// that is not blank or could not be read, because either may change without an edit of the spec.
func isUnused(disk wire.Device) bool {
	// A device without a file in /dev may get one later, so it counts as unused, but only if it is evidently a disk.
	// Otherwise it could be recorded by its size alone, which would withhold every new disk of that size.
	isDisk := disk.Serial != "" || disk.WWN != "" || disk.Type == device.LVM || disk.Type == device.Multipath
	if disk.Reason == wire.NoDeviceNode && !isDisk {
		return false
	}

	notAvailable := []wire.DeviceReason{wire.Selected, wire.InUse, wire.Mounted, wire.UnsupportedDeviceType}
	return disk.Size > 0 && !slices.Contains(notAvailable, disk.Reason)
}

// PlanConsent records the first scan of each adopted node, lists the withheld disks in a condition, and
// releases them when the user has agreed to that list.
func PlanConsent(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	plan := kit.Plan{Conditions: []kit.Condition{{Type: names.ConditionDisksAwaitConsent}}}
	next := observed.Adoption.Record
	if next.Nodes == nil {
		return plan
	}

	next.Nodes = maps.Clone(next.Nodes)
	changed := false
	// withheld are the disks that the user is asked about. unlisted are withheld too, but hold an OSD of a cluster that may not
	// be wiped, so a consent must not cover them.
	var withheld, unlisted withheldDisks
	for _, node := range observed.Resolved.Nodes {
		request, hash := requestFor(cl, observed, node)
		report := observed.Reports[node.Name]
		// Only a report that answers the current request is used.
		if request.Adopted == nil || report.Request != hash || !report.HasDevices {
			continue
		}

		if !request.Adopted.Scanned {
			next.Nodes[node.Name] = firstScan(next.Nodes[node.Name].Machine, report)
			changed = true
		}

		for _, disk := range report.Unused {
			wouldBeWritten := disk.Foreign == "" || slices.Contains(observed.WipeableFSIDs, disk.Foreign)
			if disk.Withheld && wouldBeWritten {
				withheld = append(withheld, withheldDisk{Device: disk, node: node.Name})
			} else if disk.Withheld {
				unlisted = append(unlisted, withheldDisk{Device: disk, node: node.Name})
			}
		}
	}

	consented := len(withheld) > 0 && cl.Annotations[names.UseDisksAnnotation] == withheld.token()
	switch {
	case consented:
		for _, disk := range unlisted {
			next.Nodes[disk.node] = next.Nodes[disk.node].stillWithholding(disk.Device)
		}
		for _, disk := range withheld {
			next.Nodes[disk.node] = next.Nodes[disk.node].afterConsentTo(disk.Device)
		}
		changed = true
		plan.Events = []kit.Event{{Reason: "DisksReleased", Message: "the annotation " + names.UseDisksAnnotation + " allows the use of " + withheld.String()}}
	case len(withheld) > 0:
		plan.Conditions[0] = withheld.condition(cl)
	}

	stored := observed.Adoption.Stored
	if stored == nil {
		plan.Create = []kit.Object{&corev1.ConfigMap{
			APIVersion: "v1", Kind: "ConfigMap",
			Namespace: cl.Namespace, Name: AdoptionRecord.Name(), OwnerReferences: []metav1.OwnerReference{observed.Cluster.Owner},
			Data: AdoptionRecord.Data(next),
		}}
	} else if changed {
		plan.Do = []kit.Action{kit.Edit("recording the disks that need consent", stored, func(cm *corev1.ConfigMap) {
			cm.Data = AdoptionRecord.DataOver(stored, next)
		})}
	}
	return plan
}

// firstScan returns a node's entry in the adoption record, from the report of its first scan.
func firstScan(machine string, report Report) AdoptedNode {
	node := AdoptedNode{Machine: machine, Scanned: true}
	for _, unused := range report.Unused {
		disk := unusedDisk(unused)
		if !slices.Contains(node.Unused, disk) {
			node.Unused = append(node.Unused, disk)
		}
	}
	return node
}

func unusedDisk(d wire.Device) wire.UnusedDisk {
	return wire.UnusedDisk{Serial: d.Serial, WWN: d.WWN, Size: d.Size, Partition: d.Type == device.Partition, Selected: d.Withheld}
}

// stillWithholding returns the node with an entry for the foreign OSD on d. Devices that cannot be told apart, such as
// logical volumes of one size, share an entry, so the consent to another device would otherwise allow wiping d.
func (n AdoptedNode) stillWithholding(d wire.Device) AdoptedNode {
	disk := unusedDisk(d)
	disk.Foreign = d.Foreign
	if !slices.Contains(n.Unused, disk) {
		n.Unused = append(slices.Clone(n.Unused), disk)
	}
	return n
}

// afterConsentTo returns the node after the user has agreed to the use of d.
func (n AdoptedNode) afterConsentTo(d wire.Device) AdoptedNode {
	agreed := device.Device{Serial: d.Serial, WWN: d.WWN, Size: d.Size, OSDs: []device.OSD{{FSID: d.Foreign}}}
	n.Unused = slices.DeleteFunc(slices.Clone(n.Unused), func(u wire.UnusedDisk) bool { return u.MayBe(agreed) })
	n.Consents++
	return n
}

type withheldDisk struct {
	wire.Device
	node string
}

type withheldDisks []withheldDisk

// token identifies exactly these disks, so that a consent covers no disk that is found later. It does not
// depend on the devices' names.
func (list withheldDisks) token() string {
	var ids []string
	for _, d := range list {
		ids = append(ids, fmt.Sprintf("%s %q %q %d %q", d.node, d.Serial, d.WWN, d.Size, d.Foreign))
	}
	slices.Sort(ids)
	return fmt.Sprintf("%d-%.10s", len(list), names.Hash(strings.Join(ids, "\n")))
}

// String names the first few disks, beginning with those that hold data.
func (list withheldDisks) String() string {
	var foreign, blank []string
	for _, disk := range list {
		text := fmt.Sprintf("%.100s on %s", disk.Path, disk.node)
		if disk.Serial != "" {
			text += fmt.Sprintf(" with serial %.64s", disk.Serial)
		}
		if disk.Foreign == "" {
			blank = append(blank, text)
		} else {
			foreign = append(foreign, fmt.Sprintf("%s, WIPING an OSD of cluster %.36s", text, disk.Foreign))
		}
	}
	return kit.FewOf(append(foreign, blank...), "; ")
}

func (list withheldDisks) condition(cl *cephv1.CephCluster) kit.Condition {
	remedy := advice.Do("deselect those to keep; this shows all").Plugin(cl.Namespace, "status --devices").Then("to format them, agree").
		Kubectl(cl.Namespace, "annotate --overwrite cephcluster %s %s=%s %s", cl.Name, names.UseDisksAnnotation, list.token(), advice.Text(names.FieldManagerFlag))
	return kit.Reporting(names.ConditionDisksAwaitConsent, cephv1.Problem{
		Reason: "UnusedAtAdoption", Severity: cephv1.Warning, Remedy: remedy,
		Message: "spec.storage selects disks that were unused when the cluster was adopted: " + list.String(),
	})
}

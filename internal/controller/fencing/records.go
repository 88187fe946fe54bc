package fencing

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

const (
	clientsRecord = record.InConfigMap[nodeClients]("castellan-clients-<node>")
	fenceRecord   = record.InConfigMap[fence]("castellan-fence-<node>")
)

// Values of names.NodeRecordLabel.
const (
	labelClients = "clients"
	labelFence   = "fence"
)

// boot identifies one run of one machine.
type boot struct {
	BootID     string `json:"bootID"`
	SystemUUID string `json:"systemUUID"`
}

func bootOf(node *corev1.Node) boot {
	info := node.Status.NodeInfo
	return boot{BootID: info.BootID, SystemUUID: cmp.Or(info.SystemUUID, info.MachineID)}
}

// ended reports whether the same machine has booted again, which has ended its old mounts. Another machine with the node's
// name proves nothing, because the old machine may still run.
func (b boot) ended(node *corev1.Node) bool {
	if node == nil {
		return false
	}

	now := bootOf(node)
	sameMachine := now.SystemUUID == b.SystemUUID
	bootIDsKnown := now.BootID != "" && b.BootID != ""
	return sameMachine && bootIDsKnown && now.BootID != b.BootID
}

// replacedBy reports whether another machine has taken the node's name.
func (b boot) replacedBy(node *corev1.Node) bool {
	now := bootOf(node)
	return now.SystemUUID != "" && now.SystemUUID != b.SystemUUID
}

// nodeClients is a node's record: the addresses and clients that Ceph has shown for the node since its last boot.
type nodeClients struct {
	Node string `json:"node"`
	Boot boot   `json:"boot"`
	// NodeIPs are the internal addresses of the Node.
	NodeIPs []netip.Addr `json:"nodeIPs"`
	// ClientIPs are the addresses from which it has mounted, and those that the CSI driver has stored for it.
	ClientIPs []netip.Addr `json:"clientIPs,omitempty"`
	// Clients are the clients that were connected from any of these addresses at the last survey.
	Clients []cephClient `json:"clients,omitempty"`
	// ImageClients are the kernel clients that may have mapped images since the node's first image was attached. There is
	// usually one. Such a client stays listed after the mons have dropped it, because it can write again when its network
	// returns. A CephFS client needs no such list, because the MDS evicts it.
	ImageClients []cephClient `json:"imageClients,omitempty"`
	// Unassigned are the addresses of kernel clients whose node was not known at the last survey, and from which this node
	// may therefore write.
	Unassigned []netip.Addr `json:"unassigned,omitempty"`
	// Unrelated are the other addresses without a known node. Lookups of all of this node's volumes have ruled them out.
	Unrelated []netip.Addr `json:"unrelated,omitempty"`
	// Volumes names the PersistentVolumes that were attached when the node was last in service.
	Volumes []string `json:"volumes,omitempty"`
	// DeletedAt is when the Node was found to be deleted, or zero.
	DeletedAt time.Time `json:"deletedAt,omitzero"`
}

func (c nodeClients) allClients() []cephClient { return uniqueClients(c.Clients, c.ImageClients) }

func (c nodeClients) addresses() []netip.Addr { return union(c.NodeIPs, c.ClientIPs) }

// fence is the record of a node's fence. It is saved before the first blocklist entry is added, and deleted after the last
// entry has been removed.
type fence struct {
	Node      string       `json:"node"`
	Boot      boot         `json:"boot"`
	Addresses []netip.Addr `json:"addresses"`
	Since     time.Time    `json:"since"`
	// Clients are the known clients of the fenced machine. They stay blocklisted when another machine inherits an address.
	Clients []cephClient `json:"clients,omitempty"`
	// Attachments are the VolumeAttachments that the node had when the fence began.
	Attachments []types.UID `json:"attachments"`
	Cause       cause       `json:"cause"`
	// Mounts are the volumes that the node may have had mounted when the fence began, as its kubelet names them.
	Mounts []corev1.UniqueVolumeName `json:"mounts,omitempty"`
	// Seen names the volumes whose writer Ceph showed before the first entry. An MDS forgets a writer once it is blocklisted.
	Seen []string `json:"seen,omitempty"`
	// Missed names the volumes that someone else has released although their writer may be at another address.
	Missed []string `json:"missed,omitempty"`
	// Complete means that the entries were confirmed, and the node was tainted if that was due.
	Complete bool `json:"complete"`
}

// lacks reports whether any of the addresses is not part of the fence.
func (f fence) lacks(addresses []netip.Addr) bool { return len(without(addresses, f.Addresses)) > 0 }

// isUnmountedOn reports whether the fenced machine's kubelet has given up all volumes that it had. node must not come from
// the cache. A restarted kubelet can omit a volume that is still mounted, so the answer is no unless the fence also knows
// the clients that are to stay blocklisted.
func (f fence) isUnmountedOn(node *corev1.Node) bool {
	known := len(f.Mounts) > 0 && len(f.Clients) > 0 && len(f.Missed) == 0
	inUse := func(name corev1.UniqueVolumeName) bool { return slices.Contains(node.Status.VolumesInUse, name) }
	sameNode := bootOf(node) == f.Boot && !node.CreationTimestamp.After(f.Since) // a new Node lists no earlier mount
	return known && sameNode && !slices.ContainsFunc(f.Mounts, inUse)
}

// cause is why a node is fenced.
type cause string

const (
	// causeRequest means that the user has asked for the fence, or has declared the machine gone.
	causeRequest cause = "request"
	// causeTimeout means that the node has been lost for spec.nodeFencing.timeout.
	causeTimeout cause = "timeout"
	// causeReleased means that someone else has tainted the node or forced a detach, and causeDeleted that they have deleted its Node.
	causeReleased cause = "released"
	causeDeleted  cause = "deleted"
)

// stored is a record with its ConfigMap.
type stored[T any] struct {
	Value  T
	Object *corev1.ConfigMap
}

// recordName shortens a node's name to leave room for a prefix, because the name alone may be as long as a ConfigMap's name.
func recordName(node string) string { return names.Fit("%s", node, 200) }

func configMap[T any](cl *cephv1.CephCluster, at record.InConfigMap[T], label string, old *corev1.ConfigMap, value T) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		Name: at.Name(), Namespace: cl.Namespace,
		Labels:          map[string]string{names.NodeRecordLabel: label},
		OwnerReferences: []metav1.OwnerReference{pods.Owner(cl)},
		Data:            at.DataOver(old, value),
	}
}

func (c nodeClients) configMap(cl *cephv1.CephCluster, old *corev1.ConfigMap) *corev1.ConfigMap {
	return configMap(cl, clientsRecord.Of(recordName(c.Node)), labelClients, old, c)
}

func (f fence) configMap(cl *cephv1.CephCluster, old *corev1.ConfigMap) *corev1.ConfigMap {
	return configMap(cl, fenceRecord.Of(recordName(f.Node)), labelFence, old, f)
}

// nodeRecord is nodeClients or fence.
type nodeRecord interface {
	nodeName() string
	configMapName() string
}

func (c nodeClients) nodeName() string      { return c.Node }
func (c nodeClients) configMapName() string { return clientsRecord.Of(recordName(c.Node)).Name() }
func (f fence) nodeName() string            { return f.Node }
func (f fence) configMapName() string       { return fenceRecord.Of(recordName(f.Node)).Name() }

// readRecords returns the records of one kind by node. It leaves out damaged records: Recorder writes a record of clients
// again, and the entries of a damaged fence are reported as someone else's.
func readRecords[T nodeRecord](ctx context.Context, from client.Reader, namespace, label string) (map[string]stored[T], error) {
	list, err := kube.List(ctx, from, &corev1.ConfigMapList{}, client.InNamespace(namespace), client.MatchingLabels{names.NodeRecordLabel: label})
	if err != nil {
		return nil, fmt.Errorf("listing the records of nodes: %w", err)
	}

	records := map[string]stored[T]{}
	for i := range list.Items {
		cm := &list.Items[i]
		value, err := record.Decode[T](cm)
		if err != nil {
			continue // damaged
		}

		// A node may write its own device report with any labels and data, and could forge a record in that way. It may not
		// write a ConfigMap that has the name of a record, so the name is checked.
		if value.nodeName() != "" && cm.Name == value.configMapName() {
			records[value.nodeName()] = stored[T]{Value: value, Object: cm}
		}
	}
	return records, nil
}

// union returns the valid addresses of all lists, sorted and without duplicates.
func union(lists ...[]netip.Addr) []netip.Addr {
	all := slices.DeleteFunc(slices.Concat(lists...), func(ip netip.Addr) bool { return !ip.IsValid() || ip.IsUnspecified() })
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all)
}

// without returns the addresses that are not among others.
func without(addresses, others []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(addresses), func(ip netip.Addr) bool { return slices.Contains(others, ip) })
}

func addressStrings(ips []netip.Addr) []string {
	var all []string
	for _, ip := range ips {
		all = append(all, ip.String())
	}
	return all
}

package fencing

import (
	"cmp"
	"context"
	"fmt"
	"maps"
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

// ended reports whether the same machine has booted since. Another machine with the node's name proves nothing.
func (b boot) ended(node *corev1.Node) bool {
	if node == nil {
		return false
	}
	now := bootOf(node)
	sameMachine := now.SystemUUID == b.SystemUUID
	bootIDsKnown := now.BootID != "" && b.BootID != ""
	return sameMachine && bootIDsKnown && now.BootID != b.BootID
}

// nodeClients is what Ceph has shown of a node since its last boot.
type nodeClients struct {
	Node string `json:"node"`
	Boot boot   `json:"boot"`
	// NodeIPs are the internal addresses of the Node.
	NodeIPs []netip.Addr `json:"nodeIPs"`
	// Mounts has the attached volumes whose client is known, by the name of the PersistentVolume.
	Mounts map[string]mount `json:"mounts"`
}

// mount is the use of a volume by a node.
type mount struct {
	Attachment types.UID    `json:"attachment"`
	Clients    []cephClient `json:"clients"`
	// DriverIP is what the CSI driver blocklists when it detaches the volume from a tainted node, if it does.
	DriverIP netip.Addr `json:"driverIP,omitzero"`
	// Confirmed means that a second lookup has found the same clients.
	Confirmed bool `json:"confirmed,omitempty"`
}

// cephClient is a kernel or a process that is connected to Ceph.
type cephClient struct {
	ID uint64     `json:"id"`
	IP netip.Addr `json:"ip"`
}

func (c nodeClients) addresses() []netip.Addr {
	all := slices.Clone(c.NodeIPs)
	for _, m := range c.Mounts {
		all = append(all, m.DriverIP)
		for _, client := range m.Clients {
			all = append(all, client.IP)
		}
	}
	return union(all)
}

func (c nodeClients) volumes() []string { return slices.Sorted(maps.Keys(c.Mounts)) }

// fence is saved before the first blocklist entry, and deleted after the last one has been removed.
type fence struct {
	Node      string       `json:"node"`
	Boot      boot         `json:"boot"`
	Addresses []netip.Addr `json:"addresses"`
	Since     time.Time    `json:"since"`
	// Attachments are those that the node had then.
	Attachments []types.UID `json:"attachments"`
	Cause       cause       `json:"cause"`
	// Unrecorded are the volumes whose client was not known then, so that the fence may have missed it.
	Unrecorded []string `json:"unrecorded,omitempty"`
	// Complete means that the entries were confirmed, and the node was tainted if that was due.
	Complete bool `json:"complete"`
}

func (f fence) lacks(addresses []netip.Addr) bool {
	return slices.ContainsFunc(addresses, func(ip netip.Addr) bool { return !slices.Contains(f.Addresses, ip) })
}

// cause is why a node is fenced.
type cause string

const (
	causeRequest cause = "request"
	causeTimeout cause = "timeout"
	// causeReleased means that someone else has tainted or deleted the node.
	causeReleased cause = "released"
)

// stored is a record with its ConfigMap.
type stored[T any] struct {
	Value  T
	Object *corev1.ConfigMap
}

// recordName fits a node's name, which may be as long as that of a ConfigMap.
func recordName(node string) string { return names.Fit("%s", node, 200) }

func configMap[T any](cl *cephv1.CephCluster, at record.InConfigMap[T], label string, value T) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{
			Name: at.Name(), Namespace: cl.Namespace,
			Labels:          map[string]string{names.NodeRecordLabel: label},
			OwnerReferences: []metav1.OwnerReference{pods.Owner(cl)},
		},
		Data: at.Data(value),
	}
}

func (c nodeClients) configMap(cl *cephv1.CephCluster) *corev1.ConfigMap {
	return configMap(cl, clientsRecord.Of(recordName(c.Node)), labelClients, c)
}

func (f fence) configMap(cl *cephv1.CephCluster) *corev1.ConfigMap {
	return configMap(cl, fenceRecord.Of(recordName(f.Node)), labelFence, f)
}

func (c nodeClients) nodeName() string { return c.Node }
func (f fence) nodeName() string       { return f.Node }

// readRecords returns the records of one kind by node. It leaves out those that are damaged: that of the clients is
// written again, and the entries of a fence are then reported as someone else's.
func readRecords[T interface{ nodeName() string }](ctx context.Context, from client.Reader, namespace, label string) (map[string]stored[T], error) {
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
		if value.nodeName() != "" {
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

func addressStrings(ips []netip.Addr) []string {
	var all []string
	for _, ip := range ips {
		all = append(all, ip.String())
	}
	return all
}

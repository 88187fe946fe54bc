package v1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// NodeFencingSpec fences a lost node automatically, so that its volumes can move. Rook does not have it.
type NodeFencingSpec struct {
	// Timeout is how long a node must be unreachable for Kubernetes before it is fenced, for example 2m. Ceph must not
	// hear from the node either. Zero is refused. Without a timeout, a node is fenced only on request, or when Kubernetes
	// releases a volume that the node has not unmounted.
	//
	// +optional
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Pattern=`^[1-9][0-9]{0,4}[hms]([0-9]{1,4}[ms]){0,2}$`
	Timeout *metav1.Duration `json:"timeout,omitempty"`
}

// LostNodeState says how far the fencing of a node has come.
type LostNodeState string

const (
	// NodeLost is a node that is unreachable, out of service or deleted, and whose clients may still write.
	NodeLost LostNodeState = "Lost"
	// NodeFenced is a node whose addresses the operator has blocklisted in Ceph.
	NodeFenced LostNodeState = "Fenced"
	// NodeBlocklisted is a node with an address that is blocklisted for another reason: it has inherited
	// the address of a fenced node, or the CSI driver or a person added the entry.
	NodeBlocklisted LostNodeState = "Blocklisted"
)

// LostNode is a node that is lost while it has volumes or daemons of the cluster, or a node that Ceph blocklists.
type LostNode struct {
	// Name is the name of the Node, which may have been deleted.
	Name string `json:"name"`
	// State is Lost, Fenced or Blocklisted.
	State LostNodeState `json:"state"`
	// Since is when the node entered the state.
	Since metav1.Time `json:"since,omitempty"`
	// Reason is one CamelCase word for what happens next, or what prevents it.
	Reason string `json:"reason,omitempty"`
	// Message describes the reason.
	Message string `json:"message,omitempty"`
	// Remedy is what a person can do, if anything.
	Remedy []Step `json:"remedy,omitempty"`
	// Hint is the remedy in one line.
	Hint string `json:"hint,omitempty"`
	// Addresses are the node's IP addresses as Ceph sees them. Unless the state is Lost, they are the blocklisted ones.
	Addresses []string `json:"addresses,omitempty"`
}

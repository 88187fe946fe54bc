// Package recovery has what the commands that bring a broken cluster back have in common: maintenance stops a mon or an
// OSD, monrepair gives the mons a quorum again, and restore brings a cluster back in a new Kubernetes. The plugin and the
// simulation run them through an Env.
//
// The operator keeps running: labels and annotations tell it what to leave alone. Each command checks
// its input and the caller's permissions first, and keeps its progress in the API server, so that running
// it again continues it.
package recovery

import (
	"context"
	"io"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/csi/provisioned"
)

// QuorumTimeout is how long a command waits for the mons to answer a request. It covers one election.
const QuorumTimeout = 5 * time.Second

// Env holds the dependencies of a command: the user, the API server, the pods and Ceph.
type Env struct {
	User
	Containers
	// Client reads and writes without a cache.
	Client client.Client
	Now    func() time.Time
	// Timeout is the limit of each Await, or 0.
	Timeout time.Duration
	// SelectedCluster reads the CephCluster that the user has selected, and refuses an external one. SelectedNamespace returns the
	// selected namespace, which need not have a CephCluster.
	SelectedCluster   func(context.Context) (*cephv1.CephCluster, error)
	SelectedNamespace func(context.Context) (string, error)
	// Connect reaches Ceph with the operator's credentials.
	Connect func(ctx context.Context, namespace string) (_ ceph.Commander, disconnect func(), _ error)
	// Volumes is provisioned.List with the operator's credentials.
	Volumes func(ctx context.Context, namespace string, q provisioned.Query) ([]provisioned.Volume, error)
	// ClusterIDs returns the CSI clusterIDs that lead to the cluster in a namespace.
	ClusterIDs func(ctx context.Context, namespace string) (sets.Set[string], error)
	// ToolNotFound reports whether ToolOutput failed with ENOENT.
	ToolNotFound func(error) bool
}

// User is whoever runs a command.
type User interface {
	// Progress prints a line about what the command is doing.
	Progress(format string, args ...any)
	// Confirm asks for consent to what. It fails unless given, the value of --confirm, is word, or the user types word.
	Confirm(what, word, given string) error
	// Require fails unless the user has all permissions, each as "VERB,VERB RESOURCE[.GROUP][/SUBRESOURCE]".
	Require(ctx context.Context, namespace string, permissions ...string) error
	// Await polls pending until that returns "" or an error. Any other text says what is still being waited for.
	Await(ctx context.Context, pending func(context.Context) (string, error)) error
}

// Containers finds the pods of the cluster in a namespace, and runs programs in them.
type Containers interface {
	Pods(ctx context.Context, namespace string, opts ...client.ListOption) ([]corev1.Pod, error)
	// OperatorPod and DaemonPod return a running pod or an error.
	OperatorPod(ctx context.Context, namespace string) (*corev1.Pod, error)
	DaemonPod(ctx context.Context, namespace, daemon string) (*corev1.Pod, error)
	// Run runs a program in a pod's first container.
	Run(ctx context.Context, pod *corev1.Pod, in io.Reader, out io.Writer, command ...string) error
	// ToolOutput runs ceph or rados with the operator's credentials.
	ToolOutput(ctx context.Context, namespace string, command ...string) ([]byte, error)
}

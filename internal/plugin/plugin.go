package plugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kube/cli"
)

// Plugin implements the commands.
type Plugin struct {
	// Client reads and writes without a cache.
	Client client.Client
	In     io.Reader
	Out    io.Writer
	// Err receives progress. It may be nil.
	Err io.Writer
	// Exec and Logs reach a pod's containers.
	Exec Exec
	Logs func(ctx context.Context, pod *corev1.Pod, opt *corev1.PodLogOptions) (io.ReadCloser, error)
	// OtherClusters are further Kubernetes clusters that use the storage, as named by --consumer-context.
	OtherClusters []*Plugin
	// OperatorNamespace is the value of --operator-namespace. Use OperatorNamespaceOf.
	OperatorNamespace string
	// Interactive is true if In is a terminal.
	Interactive bool
	// Now is the clock.
	Now func() time.Time
	// PollInterval is the time between two polls while a command waits. If it is 0, each wait has its own default.
	PollInterval time.Duration
	// BetweenPolls, if set, runs in Polls, after each poll that has found something pending. Tests move a simulated cluster in it.
	BetweenPolls func()
	// Timeout limits each Await; 0 means no limit.
	Timeout time.Duration
}

// Target selects a CephCluster.
type Target struct {
	// Namespace comes from the command line if Explicit is true, otherwise from the kubeconfig.
	Namespace string
	Explicit  bool
	// Name of the CephCluster; may be "" if there is only one.
	Name string
}

// Cluster returns the selected CephCluster. If the default namespace has none, it searches all
// namespaces. No match, or several, is an error.
func (p *Plugin) Cluster(ctx context.Context, target Target) (*cephv1.CephCluster, error) {
	var list cephv1.CephClusterList
	if err := p.Search(ctx, target, "CephCluster", &list); err != nil {
		return nil, err
	}
	return chooseCluster(list.Items, target)
}

// Search lists objects in the target's namespace. If that has none and the user has not named it, Search lists them in all
// namespaces. what names one such object in errors.
func (p *Plugin) Search(ctx context.Context, target Target, what string, list client.ObjectList, opts ...client.ListOption) error {
	if err := p.Client.List(ctx, list, append(opts, client.InNamespace(target.Namespace))...); err != nil {
		return Explain(err, "looking for a "+what+" in namespace "+target.Namespace)
	}
	if meta.LenList(list) > 0 || target.Explicit {
		return nil
	}

	if err := p.Client.List(ctx, list, opts...); err != nil {
		return fmt.Errorf("there is no %s in namespace %s, and other namespaces could not be listed: name the namespace with -n: %w",
			what, target.Namespace, err)
	}
	return nil
}

var errNoCluster = errors.New("there is no CephCluster")

// chooseCluster returns the only cluster in list that has the target's name, if the target has one.
// Otherwise its error says which clusters there are.
func chooseCluster(list []cephv1.CephCluster, target Target) (*cephv1.CephCluster, error) {
	var names []string
	var found []*cephv1.CephCluster
	for i := range list {
		names = append(names, list[i].Namespace+"/"+list[i].Name)
		if target.Name == "" || list[i].Name == target.Name {
			found = append(found, &list[i])
		}
	}

	slices.Sort(names)
	switch {
	case len(found) == 1:
		return found[0], nil
	case len(list) == 0 && target.Explicit:
		return nil, fmt.Errorf("there is no CephCluster in namespace %s", target.Namespace)
	case len(list) == 0:
		return nil, errNoCluster
	case len(found) == 0:
		return nil, fmt.Errorf("there is no CephCluster %s; there are %s", target.Name, strings.Join(names, ", "))
	}
	return nil, fmt.Errorf("there are several CephClusters: name one with -n and --ceph-cluster: %s", strings.Join(names, ", "))
}

// Explain wraps err with what the command was doing, and adds a remedy for missing CRDs and permissions.
func Explain(err error, doing string) error { return cli.Explain(err, doing) }

// Recipient returns the claim that an undelete gives its data to. to is the value of --to: NAMESPACE/NAME, a NAME in the
// namespace of the former claim, or "" for the former claim itself.
func Recipient(to string, former client.ObjectKey) client.ObjectKey {
	if namespace, name, found := strings.Cut(to, "/"); found {
		return client.ObjectKey{Namespace: namespace, Name: name}
	}
	return client.ObjectKey{Namespace: former.Namespace, Name: cmp.Or(to, former.Name)}
}

// ManagedCluster is Cluster, but refuses an external one.
func (p *Plugin) ManagedCluster(ctx context.Context, target Target) (*cephv1.CephCluster, error) {
	c, err := p.Cluster(ctx, target)
	if err != nil {
		return nil, err
	}
	if c.Spec.IsExternal() {
		return nil, fmt.Errorf("CephCluster %s/%s is external, so its daemons do not run here: run this command on its provider", c.Namespace, c.Name)
	}
	return c, nil
}

// Namespace returns the namespace for a command that also works without a CephCluster. That is the value of -n,
// or else the namespace of the cluster that Cluster finds, or rook-ceph if there is no cluster.
func (p *Plugin) Namespace(ctx context.Context, target Target) (string, error) {
	if target.Explicit {
		return target.Namespace, nil
	}

	c, err := p.Cluster(ctx, target)
	if errors.Is(err, errNoCluster) {
		return defaultNamespace, nil
	}
	if err != nil {
		return "", err
	}
	return c.Namespace, nil
}

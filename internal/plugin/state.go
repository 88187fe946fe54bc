package plugin

import (
	"context"
	"errors"
	"net/url"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/state"
)

// CheckState fails unless this plugin may change the state of the operators that a command can reach.
//
// If the API server is unreachable, it returns nil and makes Client fail from then on. The command then still reports a
// mistake in its arguments first, and otherwise says what it could not do.
func (p *Plugin) CheckState(ctx context.Context, target Target) error {
	err := p.checkState(ctx, target)
	if noResponse, ok := errors.AsType[*url.Error](err); ok {
		p.Client = unreachable{p.Client, noResponse}
		return nil
	}
	return err
}

func (p *Plugin) checkState(ctx context.Context, target Target) error {
	// The commands for volumes and buckets get a tenant's namespace as -n, and can reach every cluster.
	var clusters cephv1.CephClusterList
	err := p.Client.List(ctx, &clusters, client.InNamespace(target.Namespace))
	if err == nil && len(clusters.Items) == 0 {
		err = p.Client.List(ctx, &clusters)
	}
	notListable := apierrors.IsForbidden(err) || apierrors.IsNotFound(err) || meta.IsNoMatchError(err)
	if err != nil && !notListable {
		return Explain(err, "listing CephClusters")
	}

	namespaces := sets.New[string]()
	for i := range clusters.Items {
		namespaces.Insert(clusters.Items[i].Namespace)
	}
	if len(namespaces) == 0 {
		namespaces.Insert(target.Namespace) // as before a restore
	}

	for _, namespace := range sets.List(namespaces) {
		operatorNamespace, err := p.OperatorNamespaceOf(ctx, namespace)
		if err != nil {
			return err
		}
		stamp, err := state.Read(ctx, p.Client, operatorNamespace)
		if err != nil {
			return Explain(err, "reading the version of the operator's state")
		}
		if err := state.Current().CheckWritable(stamp); err != nil {
			return err
		}
	}
	return nil
}

// unreachable is a client whose reads fail. Every command reads the cluster or the operator before it changes anything.
type unreachable struct {
	client.Client
	err error
}

// Get implements client.Reader.
func (c unreachable) Get(context.Context, client.ObjectKey, client.Object, ...client.GetOption) error {
	return c.err
}

// List implements client.Reader.
func (c unreachable) List(context.Context, client.ObjectList, ...client.ListOption) error {
	return c.err
}

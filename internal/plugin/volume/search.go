package volume

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/usage"
)

// newSearch returns the search for the users of a cluster's data.
func newSearch(p *plugin.Plugin, operator *remote.Client, cluster *cephv1.CephCluster) usage.Search {
	readers := []client.Reader{p.Client}
	for _, other := range p.OtherClusters {
		readers = append(readers, other.Client)
	}

	return usage.Search{
		Cluster: cluster, Ceph: operator.Ceph(cluster.Namespace), ConsumersNamed: len(p.OtherClusters) > 0,
		References: func(ctx context.Context) (*usage.References, error) { return usage.ReadReferences(ctx, readers...) },
		Activity: func(ctx context.Context, at consumers.Location) (usage.Activity, error) {
			return operator.Activity(ctx, cluster.Namespace, at)
		},
	}
}

// searcher searches for the users of any number of volumes, over one connection to each cluster.
type searcher struct {
	ctx     context.Context
	p       *plugin.Plugin
	locator func() (*usage.Locator, error)
	// connections has the result of the one attempt to connect, by the namespace of the cluster.
	connections map[string]connection

	// refs is the latest list of what Kubernetes refers to, or nil. It is read again once it has expired, unless forPreview is set.
	refs       *usage.References
	expires    time.Time
	forPreview bool
}

type connection struct {
	operator *remote.Client
	err      error
}

// newSearcher returns a searcher, which the caller closes.
func newSearcher(ctx context.Context, p *plugin.Plugin) *searcher {
	locator := sync.OnceValues(func() (*usage.Locator, error) { return usage.ReadLocator(ctx, p.Client, p.Consumers) })
	return &searcher{ctx: ctx, p: p, locator: locator, connections: map[string]connection{}}
}

func (s *searcher) close() {
	for _, c := range s.connections {
		if c.err == nil {
			c.operator.Close()
		}
	}
}

// searchEach calls check with the data of a PersistentVolume, and the search for its users, in each cluster that it leads to.
func (s *searcher) searchEach(pv *corev1.PersistentVolume, check func(usage.Search, usage.Data) error) error {
	locator, err := s.locator()
	if err != nil {
		return err
	}
	found, err := locator.Locate(pv)
	if err != nil {
		return err
	}

	for _, data := range found {
		c, tried := s.connections[data.Cluster.Namespace]
		if !tried {
			c.operator, c.err = s.p.Connect(s.ctx, data.Cluster.Namespace)
			s.connections[data.Cluster.Namespace] = c
		}
		if c.err != nil {
			return fmt.Errorf("only the operator can ask Ceph whether %s is used: %w", data, c.err)
		}

		search := newSearch(s.p, c.operator, data.Cluster)
		search.References = s.shared(search.References)
		if err := check(search, data.Data); err != nil {
			return err
		}
	}
	return nil
}

// shared lets several volumes share a result of read. A list of all volumes is as old as the time it took when it arrives, and it
// is used for that long again. So a check stays about as fresh as with a list of its own, and listing takes at most half the time.
func (s *searcher) shared(read func(context.Context) (*usage.References, error)) func(context.Context) (*usage.References, error) {
	return func(ctx context.Context) (_ *usage.References, err error) {
		began := time.Now()
		usable := s.forPreview || began.Before(s.expires)
		if s.refs == nil || !usable {
			s.refs, err = read(ctx)
			s.expires = time.Now().Add(time.Since(began))
		}
		return s.refs, err
	}
}

// describeLoss says what goes with the data. origin says whose the data was, and sites is the result of CheckUnused.
func describeLoss(data usage.Data, origin string, sites []string) string {
	text := data.String() + " (" + origin + ")"
	if len(sites) > 0 {
		text += " and, once mirroring has caught up, its copy in " + strings.Join(sites, " and ")
	}
	return plugin.OneLine(text)
}

// Package dryrun is the operator's side of "kubectl castellan plan". It runs new instances of the real
// controllers on the operator's cache, with edited objects laid over it.
//
// Two things keep it from changing anything. kit's Explain executes no effect. And the controllers get
// clients that cannot write: API writes are dry runs, and the connections to Ceph, its peers, object
// stores and key management services pass on only reads.
package dryrun

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/controller"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/settings"
)

const (
	timeout = time.Minute
	workers = 8
)

// Planner previews edits.
type Planner struct {
	// Deps are those of the running controllers, and Controllers builds the same set again.
	Deps        controller.Deps
	Controllers func(controller.Deps) []kit.Definition
	// Environment is the operator's, which supplies defaults for its settings.
	Environment map[string]string

	// busy admits one preview at a time, because each builds every Deployment of a cluster.
	busy sync.Mutex
}

// run is the state of one preview.
type run struct {
	// deps read as if edits had been applied, and cannot write.
	deps  controller.Deps
	edits edits
	// out is the result.
	out remote.Preview
}

// Preview implements remote.Server.Preview.
func (p *Planner) Preview(ctx context.Context, objects []json.RawMessage) (_ remote.Preview, err error) {
	defer recovered(&err)
	p.busy.Lock()
	defer p.busy.Unlock()

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	preview := &run{}
	preview.deps = p.guarded(ctx, &preview.edits)

	decoder := serializer.NewCodecFactory(p.Deps.Env.Client.Scheme()).UniversalDeserializer()
	for _, raw := range objects {
		obj, _, err := decoder.Decode(raw, nil, nil)
		if err != nil {
			return preview.out, errors.New("the operator cannot decode an object; use the plugin of its version") // err may quote a Secret
		}
		if err := preview.add(ctx, obj.(client.Object), p.Environment); err != nil {
			return preview.out, err
		}
	}

	var all []*reconciliation
	for _, def := range p.Controllers(preview.deps) {
		keys, err := preview.affected(ctx, def)
		if err != nil {
			return preview.out, fmt.Errorf("listing the objects of controller %s: %w", def.Options.Name, err)
		}
		for _, key := range keys {
			all = append(all, &reconciliation{run: preview, def: def, key: key})
		}
	}

	// The controllers plan in parallel. Their results are described in order, because they share the preview.
	var group errgroup.Group
	group.SetLimit(workers)
	for _, c := range all {
		group.Go(func() error { return c.explain(ctx) })
	}
	if err := group.Wait(); err != nil {
		return preview.out, err
	}

	for _, c := range all {
		if err := c.describe(ctx); err != nil {
			note(&preview.out.Failed, "%s: %v", c.owner(), err)
		}
	}
	slices.SortStableFunc(preview.out.Restarts, func(a, b remote.Restart) int { return a.Compare(b.Stage) })

	// An edit that no controller has looked at would otherwise seem to have no effect.
	for _, obj := range preview.edits.objects {
		reconciled := slices.ContainsFunc(all, func(c *reconciliation) bool { return c.owner() == kit.Name(obj) && c.effects != nil })
		if !isConfiguration(obj) && !reconciled {
			note(&preview.out.Unforeseen, "%s is not reconciled by itself: it is labeled do-not-reconcile, or no controller runs for its kind", kit.Name(obj))
		}
	}
	return preview.out, nil
}

// recovered turns a panic into an error, so that a defect in a preview does not end the operator.
func recovered(err *error) {
	if v := recover(); v != nil {
		*err = fmt.Errorf("internal error: %v", v)
	}
}

// note adds a line to a list, unless the list already has it.
func note(list *[]string, format string, args ...any) {
	if line := fmt.Sprintf(format, args...); !slices.Contains(*list, line) {
		*list = append(*list, line)
	}
}

// guarded returns dependencies that see the edits and cannot write. Connections to peers end with ctx.
func (p *Planner) guarded(ctx context.Context, edited *edits) controller.Deps {
	deps := p.Deps
	env := p.Deps.Env
	dry := client.NewDryRunClient(p.Deps.Env.Client)
	deps.Env = kit.Env{
		Client: overlay{dry, env.Client, edited},
		Live:   overlay{dry, env.Live, edited},
		Served: env.Served,
		Clock:  env.Clock,
		Memos:  env.Memos,
	}
	deps.Access.Cache = deps.Env.Client
	deps.Access.Live = deps.Env.Live

	// Each cluster is connected once per preview, by namespace.
	var clusters sync.Map
	deps.Access.Dial = func(namespace string, _ conn.Config) ceph.Commander {
		// The given config is ignored. It may come from an edit, and dialing with it would replace the operator's own connection.
		open, _ := clusters.LoadOrStore(namespace, sync.OnceValue(func() ceph.Commander {
			commander, err := p.Deps.Access.ChangingProviders().Ceph(ctx, namespace, "connecting")
			if err != nil {
				return ceph.Func(func(context.Context, ceph.Target, ceph.Command) (ceph.Reply, error) {
					return ceph.Reply{}, &ceph.UnreachableError{Err: err}
				})
			}
			return readOnly(commander)
		}))
		return open.(func() ceph.Commander)()
	}

	deps.Peers = func(cfg conn.Config) (ceph.Commander, func()) {
		commander, done := p.Deps.Peers(cfg)
		done = sync.OnceFunc(done)
		context.AfterFunc(ctx, done)
		return readOnly(commander), done
	}

	deps.KMS = func(ctx context.Context, cfg kms.Config) (kms.Store, error) {
		store, err := p.Deps.KMS(ctx, cfg)
		if err != nil {
			return nil, err
		}
		return readOnlyKMS{store}, nil
	}

	deps.WrapGateways = func(next http.RoundTripper) http.RoundTripper { return readOnlyHTTP{next} }
	return deps
}

// add lays an edited object over the cache, and notes the consequences that no controller's plan will show. It fails if the
// object's cluster is not watched, or if its Ceph does not answer.
func (r *run) add(ctx context.Context, obj client.Object, environment map[string]string) error {
	namespace := child.ClusterNamespace(obj)
	if obj.GetObjectKind().GroupVersionKind().Group == cephv1.SchemeGroupVersion.Group {
		if len(r.deps.Namespaces) > 0 && !slices.Contains(r.deps.Namespaces, namespace) {
			return fmt.Errorf("%s: the operator does not watch namespace %s", kit.Name(obj), namespace)
		}

		cluster, err := r.deps.Access.ReadingProviders().OpenFor(ctx, namespace)
		if err == nil && cluster.HasMons() {
			err = status.New(ceph.WithTimeout(cluster.Ceph, remote.QuorumTimeout)).Ping(ctx)
		}
		if err != nil {
			return fmt.Errorf("cannot plan without Ceph's current state (see kubectl castellan -n %s why cluster): %w", namespace, err)
		}
	}

	if obj.GetResourceVersion() == "" && !isConfiguration(obj) {
		note(&r.out.Unforeseen, "%s is new: only the first step of its creation is shown", kit.Name(obj))
	}

	switch obj := obj.(type) {
	case *cephv1.CephCluster:
		if err := r.assumeImage(ctx, obj); err != nil {
			return err
		}
		if err := r.assumeNetwork(ctx, obj); err != nil {
			return err
		}
		if err := r.warnOfTooFewNodes(ctx, obj); err != nil {
			return err
		}

		if obj.Spec.CleanupPolicy.HasDataDirCleanPolicy() {
			note(&r.out.Warnings, "%s: spec.cleanupPolicy.confirmation is set: most reconciliation stops, and deleting it DESTROYS ALL DATA", kit.Name(obj))
		}
		if obj.Spec.Storage.Migration.Confirmation != "" {
			note(&r.out.Unforeseen, "spec.storage.migration is confirmed: "+
				"every OSD that differs from the spec is drained and reformatted in turn; only the next step is shown")
		}
	case *corev1.ConfigMap:
		if obj.Name == podspec.ConfigOverride {
			note(&r.out.Unforeseen, "daemons read %s when they next start; its effect on them is not shown", kit.Name(obj))
		}
		if obj.Name == settings.ConfigMap && obj.Namespace == r.deps.Access.Operator.Namespace {
			value, problems := settings.Parse(settings.Merge(obj.Data, environment))
			r.deps.Access.Settings = func(context.Context) (settings.Settings, error) { return value, nil }
			for _, p := range problems {
				note(&r.out.Warnings, "%s: %s: %s", kit.Name(obj), p.Key, p.Message)
			}
		}
	}

	r.edits.put(obj)
	return nil
}

// assumeNetwork accepts a valid network change, as the operator would after checking it in pods. The
// network controller's own plan shows the refusal of an invalid one.
func (r *run) assumeNetwork(ctx context.Context, cl *cephv1.CephCluster) error {
	status := cl.Status.Network
	if status == nil || !network.Pending(cl) {
		return nil
	}

	cluster, err := r.deps.Access.Open(ctx, cl)
	if err != nil || network.Validate(cl, cluster.List, cluster.Settings.EnforceHostNetwork) != nil {
		return err
	}

	if cl.Spec.Network.MultiClusterService.Enabled && !status.Accepted.MultiClusterService.Enabled {
		note(&r.out.Unforeseen, "once their Services are exported, all OSDs restart and the mons may be replaced")
	}

	status.Accepted = cephv1.AcceptedNetwork(*network.Desired(cl))
	status.Inherited = false
	note(&r.out.Unforeseen, "spec.network is assumed to pass its checks; daemons keep their network until it does")
	return nil
}

// isConfiguration reports whether obj is only an input of controllers, as opposed to a resource that is itself reconciled.
func isConfiguration(obj client.Object) bool {
	return slices.Contains([]string{"ConfigMap", "Secret", "StorageClass"}, kit.KindOf(obj))
}

// affected returns the keys of a controller whose plans the edits may change.
func (r *run) affected(ctx context.Context, def kit.Definition) (keys []kit.Key, _ error) {
	cache := r.deps.Env.Client
	primary := kit.KindOf(def.Primary)
	// There may be thousands of objects of these kinds, and planning each sends requests to a gateway. So an edit of a
	// CephCluster, a CephObjectStore or a ConfigMap does not plan them all.
	isTenantKind := slices.Contains([]string{"CephObjectStoreUser", "CephObjectStoreAccount", "CephBucketTopic", "ObjectBucketClaim"}, primary)

	for _, obj := range r.edits.objects {
		kind := kit.KindOf(obj)
		if isTenantKind && (kind == "CephCluster" || kind == "CephObjectStore") {
			continue
		}

		// The edited object is the controller's own resource.
		if kind == primary && !isConfiguration(obj) && (!def.Keyed || isTenantKind) {
			keys = append(keys, client.ObjectKeyFromObject(obj))
		}

		// The controller watches the edited object's kind.
		for _, w := range def.Options.Watches {
			if kit.KindOf(w.Object) == kind {
				keys = append(keys, w.Map(ctx, cache, obj)...)
			}
		}

		// Users' Secrets and ConfigMaps are polled, so no watch says who reads them.
		if kind == "Secret" || (kind == "ConfigMap" && !isTenantKind) {
			all, err := def.Keys(ctx, cache, cache.Scheme())
			if err != nil {
				return nil, err
			}
			// A ConfigMap in the operator's namespace may concern the objects of every namespace.
			global := kind == "ConfigMap" && obj.GetNamespace() == r.deps.Access.Operator.Namespace
			keys = append(keys, slices.DeleteFunc(all, func(k kit.Key) bool { return k.Namespace != obj.GetNamespace() && !global })...)
		}
	}

	slices.SortFunc(keys, func(a, b kit.Key) int { return strings.Compare(a.String(), b.String()) })
	return slices.Compact(keys), nil
}

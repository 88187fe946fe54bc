package operator

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/controller"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/operator/dryrun"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
)

// Login returns the mon addresses and credentials with which the operator connects to the cluster in a namespace.
func Login(ctx context.Context, version, namespace string) (login remote.Login, _ error) {
	cfg, err := kubeConfig("", version)
	if err != nil {
		return login, err
	}
	live, err := client.New(cfg, client.Options{Scheme: scheme()})
	if err != nil {
		return login, err
	}

	// The reader finds the login and passes it to Dial, so this Dial function records it.
	record := func(_ string, c conn.Config) ceph.Commander {
		login = remote.Login{FSID: c.FSID, MonHost: c.MonHost, User: c.User, Key: c.Key}
		return conn.New().Cluster(namespace, c)
	}
	reader := access.Reader{Cache: live, Live: live, Dial: record}
	_, err = reader.ChangingProviders().Ceph(ctx, namespace, "namespace "+namespace)
	return login, err
}

// newPlanner returns the dry run of the named controllers.
func newPlanner(deps controller.Deps, running []string) *dryrun.Planner {
	return &dryrun.Planner{Deps: deps, Environment: environment(), Controllers: func(d controller.Deps) (list []kit.Definition) {
		for _, e := range controllers(d, store.Direct(d.Env.Client, d.Env.Live)) {
			if slices.Contains(running, e.name) {
				list = append(list, e.Definition)
			}
		}
		return list
	}}
}

// servePlugin answers kubectl castellan until ctx is done. The operator also works without it.
func (p *process) servePlugin(ctx context.Context) {
	if p.flags.pluginSocket == "" {
		return
	}

	server := remote.Server{Ceph: func(ctx context.Context, namespace string) (ceph.Commander, error) {
		return access.Reader{Cache: p.live, Live: p.live, Dial: p.dial}.ChangingProviders().Ceph(ctx, namespace, "namespace "+namespace)
	}}
	server.Preview = func(ctx context.Context, objects []json.RawMessage) (remote.Preview, error) {
		if planner := p.planner.Load(); planner != nil {
			return planner.Preview(ctx, objects)
		}
		return remote.Preview{}, errors.New("the operator is starting; try again")
	}

	if err := server.Listen(ctx, p.flags.pluginSocket); err != nil {
		p.log.Error(err, "kubectl castellan will not be able to connect")
	}
}

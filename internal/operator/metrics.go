package operator

import (
	"context"
	"crypto/tls"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics"
	"sigs.k8s.io/controller-runtime/pkg/metrics/filters"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/castellan-storage/castellan/internal/controller/rbdmirror"
	"github.com/castellan-storage/castellan/internal/kit"
	statusmetrics "github.com/castellan-storage/castellan/internal/operator/metrics"
)

// metricsOptions holds the flags of the metrics endpoint.
type metricsOptions struct {
	address, certDir string
	secure           bool
}

// server returns the options of the manager's metrics server. A secure server requires a token
// that may get /metrics, and uses a self-signed certificate unless certDir has one.
func (o metricsOptions) server() metricsserver.Options {
	opts := metricsserver.Options{BindAddress: o.address, SecureServing: o.secure, CertDir: o.certDir}
	if o.secure {
		opts.FilterProvider = filters.WithAuthenticationAndAuthorization
		opts.TLSOpts = []func(*tls.Config){func(c *tls.Config) {
			c.MinVersion = tls.VersionTLS13
			c.NextProtos = []string{"http/1.1"}
		}}
	}
	return opts
}

// exportStatus serves metrics about the primary resources of the running controllers.
func exportStatus(mgr manager.Manager, env kit.Env, namespace string, running []entry, memoryWanted func() int64) error {
	cache := env.Client

	if slices.ContainsFunc(running, func(e entry) bool { return kit.KindOf(e.Primary) == "CephBlockPool" }) {
		if err := mgr.Add(export(&statusmetrics.Volumes{Cache: cache, Live: env.Live, OperatorNamespace: namespace})); err != nil {
			return err
		}
	}

	if slices.Contains(controllerNames(running), "pool-mirroring") {
		if err := mgr.Add(export(rbdmirror.Metrics{Cache: cache})); err != nil {
			return err
		}
	}

	var kinds []kit.Object
	for _, e := range running {
		kinds = append(kinds, e.Primary)
	}
	status, err := statusmetrics.NewStatus(cache, kinds, memoryWanted)
	if err != nil {
		return err
	}
	return mgr.Add(export(status))
}

// export serves a collector's metrics while its manager runs and is the leader.
func export(collector prometheus.Collector) manager.RunnableFunc {
	return func(ctx context.Context) error {
		metrics.Registry.Unregister(collector) // the previous manager's collector may still be registered
		if err := metrics.Registry.Register(collector); err != nil {
			return err
		}
		defer metrics.Registry.Unregister(collector)
		<-ctx.Done()
		return nil
	}
}

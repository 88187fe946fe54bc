package main

import (
	"crypto/tls"

	"sigs.k8s.io/controller-runtime/pkg/metrics/filters"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"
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

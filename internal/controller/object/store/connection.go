package store

import (
	"context"
	"errors"
	"net"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/objectstore"
)

// This file probes a store's gateways, and builds the Secret through which other controllers connect to them.

// observeGateways probes the gateways with the connection that other controllers use, and sets observed.probeWait and
// observed.keysRejected. It also switches observed.connection to the Service if only the Service answers.
func (c *controller) observeGateways(ctx context.Context, observed *state) {
	connection := observed.connection
	switch {
	case len(observed.Config.Problems) > 0:
		return
	case observed.Store.Spec.IsExternal():
		connection = observed.Config.Connection
	case observed.deployment == nil || observed.deployment.Status.ReadyReplicas == 0 || connection.URL == "":
		observed.probeWait = &kit.Wait{Reason: ReasonNoGateway, Message: "no gateway has answered yet", For: time.Second}
		return
	}

	err := c.ping(ctx, observed.Store, connection)
	// If the advertised address fails and the Service answers, the store moves to the Service.
	if err != nil && observed.bypassesService() {
		connection.URL = observed.serviceEndpoint().URL()
		if c.ping(ctx, observed.Store, connection) == nil {
			observed.connection = connection
			err = nil
		}
	}

	if waiting, ok := errors.AsType[*kit.WaitError](err); ok {
		observed.probeWait = &waiting.Wait
		observed.probeWait.For = 2 * time.Second
	} else if err != nil {
		observed.probeWait = &kit.Wait{Reason: ReasonGatewayError, Message: err.Error(), Severity: cephv1.Blocked, For: poll / 2}
	}
	observed.keysRejected = errors.Is(err, objectstore.ErrKeysRejected)
}

func (c *controller) ping(ctx context.Context, store *cephv1.CephObjectStore, connection objectstore.Connection) error {
	opened, err := c.stores.Connect(store, connection)
	if err != nil {
		return err
	}
	return opened.Ping(ctx)
}

// serviceEndpoint returns the address of the store's Service, which must exist.
func (s state) serviceEndpoint() objectstore.Endpoint {
	endpoint := objectstore.Direct(s.Store)
	if ip := s.service.Spec.ClusterIP; net.ParseIP(ip) != nil {
		endpoint.Host = ip // whatever rgw_dns_name is, RGW never takes an address for a bucket
	}
	return endpoint
}

// bypassesService reports whether the operator reaches local gateways at the advertised address, and not at
// serviceEndpoint. Rook uses the advertised address, and network policies or a service mesh may admit nothing else.
// So an adopted store keeps that address until the address changes, or fails while the Service answers.
//
// No store moves from the Service to the advertised address: in a restored copy of a cluster, that address may lead to the original.
func (s state) bypassesService() bool {
	if s.Store.Spec.IsExternal() || s.service == nil {
		return false
	}

	advertised := objectstore.Advertised(s.Store)
	if advertised == s.serviceEndpoint() {
		return false
	}
	// No connection has been published yet. The store is being adopted if Rook's pods still run.
	if s.connection.URL == "" {
		return s.hasFormerPods()
	}
	return s.connection.URL == advertised.URL()
}

// connectionSecret returns the Secret with the connection, or nothing until its address and keys are known. trust holds the
// certificates to accept, service is the desired Service, and settled means that no rollout is under way.
func (s state) connectionSecret(trust string, service *corev1.Service, settled bool) []kit.Object {
	connection := s.connection
	if admin := s.users[objectstore.AdminUser]; admin != nil && len(admin.Keys) > 0 {
		connection.AccessKey = admin.Keys[0].Access
		connection.SecretKey = admin.Keys[0].Secret
	}
	if connection.AccessKey.IsZero() || s.service == nil {
		return nil
	}

	connection.URL = s.connectionEndpoint(service, settled).URL()
	connection.Trust = trust
	connection.InsecureSkipVerify = s.Config.Connection.InsecureSkipVerify
	connection.Secondary = s.secondary()
	connection.LeavesRealm = s.leavesRealm
	return []kit.Object{s.Secret(objectstore.SecretName(s.Store.Name), connection.Data())}
}

// connectionEndpoint returns the address at which the operator is to reach the gateways. service is the desired Service.
func (s state) connectionEndpoint(service *corev1.Service, settled bool) objectstore.Endpoint {
	if s.bypassesService() {
		return objectstore.Advertised(s.Store)
	}

	endpoint := s.serviceEndpoint()
	if settled {
		return endpoint
	}

	// During a rollout the connection keeps its protocol, because old pods may lack the other one.
	for _, port := range service.Spec.Ports {
		if strings.HasPrefix(s.connection.URL, port.Name+"://") {
			return objectstore.Endpoint{Host: endpoint.Host, Port: port.Port, TLS: port.Name == "https"}
		}
	}
	return endpoint
}

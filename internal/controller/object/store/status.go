package store

import (
	"cmp"
	"fmt"

	"k8s.io/apimachinery/pkg/labels"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/object/store/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
)

// status returns a copy of the store with its replicas, key status and endpoints brought up to date.
func (s state) status() *cephv1.CephObjectStore {
	store := s.Store.DeepCopy()
	store.Status = cmp.Or(store.Status, &cephv1.ObjectStoreStatus{})
	status := store.Status
	gateway := &store.Spec.Gateway

	var hosts []string
	for _, external := range gateway.ExternalRgwEndpoints {
		hosts = append(hosts, external.Host())
	}
	if s.deployment != nil {
		hosts = []string{store.ServiceDomainName()}
		status.Replicas = s.deployment.Status.Replicas
		status.Selector = labels.Set(spec.Selector(store)).String()
	}
	status.Cephx.Daemon = s.keys.Status(status.Cephx.Daemon, s.Cluster.CephVersion, spec.User(store).Entity)
	if len(hosts) == 0 || len(s.Config.Problems) > 0 {
		return store
	}

	urls := func(port int32, tls bool) (list []string) {
		for _, host := range hosts {
			if port != 0 {
				list = append(list, objectstore.Endpoint{Host: host, Port: port, TLS: tls}.URL())
			}
		}
		return list
	}

	const overHTTP, overHTTPS = false, true
	status.Endpoints = cephv1.ObjectEndpoints{Insecure: urls(gateway.EffectivePort(), overHTTP), Secure: urls(gateway.SecurePort, overHTTPS)}
	status.Info = map[string]string{"endpoint": objectstore.Advertised(store).URL()}
	hasBothPorts := gateway.Port != 0 && gateway.SecurePort != 0
	if hasBothPorts && advertisesDirectEndpoint(store) {
		status.Info = map[string]string{"endpoint": status.Endpoints.Insecure[0], "secureEndpoint": status.Endpoints.Secure[0]}
	}
	return store
}

// advertisesDirectEndpoint reports whether applications are given the gateways' own address, and not another from spec.hosting.
func advertisesDirectEndpoint(store *cephv1.CephObjectStore) bool {
	return objectstore.Advertised(store) == objectstore.Direct(store)
}

// advisories returns the conditions SettingsIgnored and Degraded, which are present only while they apply.
func (s state) advisories() []kit.Condition {
	var ignored []cephv1.Problem
	ignore := func(message string) {
		ignored = append(ignored, cephv1.Problem{Reason: ReasonUnsupported, Severity: cephv1.Warning, Message: message})
	}
	if s.Store.Spec.Gateway.ReadAffinity != nil && !spec.ReadAffinityWorks(s.Version()) {
		ignore("spec.gateway.readAffinity needs Ceph 20.2.1 or later")
	}
	if security := s.Store.Spec.Security; security != nil && len(security.CipherSuites) > 0 && !spec.CipherSuitesWork(s.Version()) {
		ignore("spec.security.cipherSuites has no effect before Ceph 19.2.5 or 20.2.3")
	}

	// A problem with Vault does not make the store unready, because it still serves unencrypted objects. It comes first,
	// and so gives the reason.
	var degraded []cephv1.Problem
	if s.vaultProblem != nil {
		degraded = append(degraded, *s.vaultProblem)
	}

	deployment := s.deployment
	want := s.Store.Spec.Gateway.EffectiveInstances()
	if deployment != nil && deployment.Status.ReadyReplicas > 0 && deployment.Status.ReadyReplicas < want {
		shortage := cephv1.Problem{Reason: ReasonNoGateway, Severity: cephv1.Waiting}
		shortage.Message = fmt.Sprintf("%d of %d gateways are ready", deployment.Status.ReadyReplicas, want)
		if cause := diagnose.Deployment(deployment, s.pods); cause != nil {
			shortage = shortage.Because(cause)
			shortage.Severity = cephv1.Blocked
		}
		degraded = append(degraded, shortage)
	}
	return []kit.Condition{kit.Reporting(names.ConditionSettingsIgnored, ignored...), kit.Reporting(names.ConditionDegraded, degraded...)}
}

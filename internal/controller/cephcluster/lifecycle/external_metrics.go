package lifecycle

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/mgr"
	daemonspec "github.com/castellan-storage/castellan/internal/controller/nodedaemon/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// The Service that leads to the mgrs of an external cluster, and its port, named as in Rook.
const (
	metricsService = "rook-ceph-mgr-external"
	metricsPort    = "http-external-metrics"
)

// observeMetrics reads the ServiceMonitor and the EndpointSlice into provider.
func (c *Controller) observeMetrics(ctx context.Context, cl *cephv1.CephCluster, provider *Provider) (err error) {
	provider.Monitor, provider.MonitorErr = c.LookupOptional(ctx, daemonspec.MonitorRef(cl.Namespace, daemonspec.MgrMonitor), cl.Spec.Monitoring.Enabled)
	if cl.Spec.Monitoring.Enabled {
		provider.Slice, err = kube.Lookup[discoveryv1.EndpointSlice](ctx, kube.CacheFirst(c.Cache, c.Live), kit.Key{Namespace: cl.Namespace, Name: metricsService})
	}
	return err
}

// activeMgr returns where the active mgr serves metrics, or the zero Addr. It prefers the address in the prometheus
// module's URL to the mgr's own.
func activeMgr(mgrs mgr.Map) netip.Addr {
	if u, err := url.Parse(mgrs.Services["prometheus"]); err == nil {
		if addr, _ := netip.ParseAddr(u.Hostname()); addr.IsGlobalUnicast() {
			return addr
		}
	}

	addr, _ := netip.ParseAddrPort(cmp.Or(mgrs.ActiveAddrs.Of("v2"), mgrs.ActiveAddrs.Of("v1")))
	return addr.Addr()
}

// planMetrics publishes the active mgr, followed by the spec's mgrs, in one EndpointSlice per IP family.
func planMetrics(cl *cephv1.CephCluster, observed Observed) (plan kit.Plan) {
	spec := &cl.Spec.Monitoring
	meta := func(name string) metav1.ObjectMeta {
		return metav1.ObjectMeta{Namespace: cl.Namespace, Name: name, OwnerReferences: []metav1.OwnerReference{observed.Cluster.Owner},
			Labels: map[string]string{"app": "rook-ceph-mgr", names.ClusterLabel: cl.Namespace}}
	}
	remove := func(obj kit.Object) { plan.Delete = append(plan.Delete, obj) }
	applyIfEnabled := func(obj kit.Object) {
		if spec.Enabled {
			plan.Apply = append(plan.Apply, obj)
		} else {
			remove(obj)
		}
	}

	var problems []cephv1.Problem
	monitor := observed.Provider.Monitor
	err := observed.Provider.MonitorErr

	switch {
	case spec.Enabled && err != nil:
		problems = append(problems, cephv1.Problem{Reason: "NoServiceMonitors", Message: "spec.monitoring.enabled: " + err.Error()})
	case spec.Enabled && !monitor.Installed:
		problems = append(problems, cephv1.Problem{
			Reason: "NoServiceMonitors", Message: "spec.monitoring.enabled: the ServiceMonitor CRD is not installed",
			Remedy: advice.Do("install the Prometheus operator, or set the field to false"),
		})
	case spec.Enabled || monitor.Ours: // with monitoring disabled, only the operator's own ServiceMonitor is deleted
		monitorLabels := cl.Spec.Labels.ForDaemon(cephv1.KeyMonitoring)
		applyIfEnabled(daemonspec.ServiceMonitor(observed.Cluster, daemonspec.MgrMonitor, metricsPort, spec.Interval, monitorLabels))
	}

	addrs := []netip.Addr{activeMgr(observed.Provider.Mgrs)}
	for i, endpoint := range spec.ExternalMgrEndpoints {
		addr, _ := netip.ParseAddr(endpoint.IP)
		routable := addr.IsGlobalUnicast() && addr.Zone() == "" && !addr.Is4In6()
		if !routable {
			message := fmt.Sprintf("spec.monitoring.externalMgrEndpoints[%d].ip: %q is not a routable IP address", i, endpoint.IP)
			problems = append(problems, cephv1.Problem{Reason: kit.ReasonInvalidSpec, Message: message})
		} else if !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	plan.Conditions = []kit.Condition{kit.Reporting(names.ConditionExternalMetricsConfigured, problems...)}

	applyIfEnabled(&corev1.Service{ObjectMeta: meta(metricsService), Spec: corev1.ServiceSpec{
		Ports: []corev1.ServicePort{{Name: metricsPort, Port: cephv1.DefaultMetricsPort, Protocol: corev1.ProtocolTCP}},
	}})

	// The slice of one family is named like the Service, and the other has its family as a suffix. An existing slice
	// decides which is which, because a slice's family is immutable and Rook's may have either.
	unsuffixedFamily := discoveryv1.AddressTypeIPv4
	if s := observed.Provider.Slice; s != nil {
		unsuffixedFamily = s.AddressType
	}

	for _, family := range []discoveryv1.AddressType{discoveryv1.AddressTypeIPv4, discoveryv1.AddressTypeIPv6} {
		slice := &discoveryv1.EndpointSlice{ObjectMeta: meta(metricsService + "-" + strings.ToLower(string(family))), AddressType: family,
			Ports: []discoveryv1.EndpointPort{{Name: new(metricsPort), Port: new(int32(spec.EffectiveExternalPort())), Protocol: new(corev1.ProtocolTCP)}}}
		slice.Labels[discoveryv1.LabelServiceName] = metricsService

		// A suffixed slice of this family would be a duplicate.
		if family == unsuffixedFamily {
			remove(slice.DeepCopy())
			slice.Name = metricsService
		}

		for _, addr := range addrs {
			if addr.IsGlobalUnicast() && addr.Is4() == (family == discoveryv1.AddressTypeIPv4) {
				slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{
					Addresses: []string{addr.String()}, Conditions: discoveryv1.EndpointConditions{Ready: new(true)},
				})
			}
		}
		if len(slice.Endpoints) > 0 {
			applyIfEnabled(slice)
		} else {
			remove(slice)
		}
	}
	return plan
}

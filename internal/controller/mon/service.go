package mon

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/mon/spec"
)

// readServices reads the mons' Services.
func (c *Controller) readServices(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	if err := readServicesFrom(ctx, c.Cache, cl.Namespace, observed); err != nil {
		return err
	}

	// Read live before recreating a Service: those created by others are not cached.
	if len(observed.missingServices()) == 0 {
		return nil
	}
	return readServicesFrom(ctx, c.Live, cl.Namespace, observed)
}

// exportsServices reports whether the mons must use the exported addresses of their Services (multi-cluster Services).
func exportsServices(cl *cephv1.CephCluster) bool {
	return network.Effective(cl).MultiClusterService.Enabled
}

// useExportedAddresses replaces Mon.Address, so far the ClusterIP, with the Service's exported address if the
// cluster exports its Services. That address is invalid until the export has one.
func (s *Observed) useExportedAddresses(cl *cephv1.CephCluster) {
	for id, svc := range s.Services {
		exported := network.Exported(cl, svc.Name)
		s.updateMon(id, func(m *plan.Mon) {
			if exportsServices(cl) && (m.Listed || m.Canary.Exists) { // any other Service is left over
				m.Address = exported
			}
		})
	}
}

// readServicesFrom adds the mons' Services to observed, and sets Mon.Address to their ClusterIPs.
func readServicesFrom(ctx context.Context, from client.Reader, namespace string, observed *Observed) error {
	services, err := kube.List(ctx, from, &corev1.ServiceList{}, client.InNamespace(namespace), client.MatchingLabels{"app": spec.App})
	if err != nil {
		return fmt.Errorf("listing the mons' Services: %w", err)
	}

	for _, service := range services.Items {
		id := service.Labels["mon"]
		if service.Name != spec.Name(id) {
			continue
		}

		observed.Services[id] = &service
		if addr, err := netip.ParseAddr(service.Spec.ClusterIP); err == nil {
			observed.updateMon(id, func(m *plan.Mon) { m.Address = addr })
		}
	}
	return nil
}

// missingServices returns the listed mons that need a Service and have none.
func (s *Observed) missingServices() []string {
	return slices.DeleteFunc(s.State.List.IDs(), func(id string) bool {
		return s.Services[id] != nil || s.onHostNetwork(id) || s.State.LeftAlone(id)
	})
}

// onHostNetwork reports whether a mon uses the host network. A listed mon keeps its address even if the
// spec changes.
func (s *Observed) onHostNetwork(id string) bool {
	mon := s.State.Mons[id]
	live := s.Deployments[id]

	// The Deployment is the best evidence. Without it, a Service or the recorded address shows the network of a listed mon.
	switch {
	case live != nil:
		return live.Spec.Template.Spec.HostNetwork
	case mon.Listed && s.Services[id] != nil:
		return false
	case mon.Listed && mon.Place != nil && mon.Place.Address == mon.Addr.Addr().String():
		return true
	}
	return s.State.Spec.HostNetwork
}

// deleteMisaddressed deletes the Services whose ClusterIP is not their mon's address, as after a restore from a backup that
// omits clusterIP. recreateServices creates them with the right address in a later reconcile.
func deleteMisaddressed(cl *cephv1.CephCluster, observed Observed, result *kit.Plan) {
	if exportsServices(cl) {
		return // mons have the exported addresses
	}

	for _, id := range observed.State.List.IDs() {
		mon := observed.State.Mons[id]
		service := observed.Services[id]
		if service == nil || network.Exported(cl, service.Name).IsValid() || observed.onHostNetwork(id) {
			continue // the mon's address is not a ClusterIP
		}

		// A mon that is in quorum is reachable as it is.
		if mon.InQuorum || observed.State.LeftAlone(id) {
			continue
		}

		want := mon.Addr.Addr().String()
		if service.Spec.ClusterIP != want && !slices.Contains(service.Spec.ClusterIPs, want) {
			result.Delete = append(result.Delete, &corev1.Service{Namespace: service.Namespace, Name: service.Name, UID: service.UID})
			result.Events = append(result.Events, kit.Event{Warning: true, Reason: "MonServiceRecreated",
				Message: fmt.Sprintf("Service %s has address %s, but mon %s has %s; recreating it", service.Name, service.Spec.ClusterIP, id, want)})
		}
	}
}

// recreateServices recreates missing Services with the ClusterIP in the monmap, the only address
// where the mon can be found. The API server rejects an IP that is now in use. That must not block
// the other Services, which may suffice for quorum, or the rest of the reconcile, so this action
// runs last.
func recreateServices(observed Observed) []kit.Action {
	var all kit.Each
	for _, id := range observed.missingServices() {
		service := desiredService(observed, id)
		service.Spec.ClusterIP = observed.State.Mons[id].Addr.Addr().String()
		all = append(all, kit.Create{Object: service})
	}
	if len(all) == 0 {
		return nil
	}
	return []kit.Action{all}
}

// desiredService builds the Service of mon id, without a ClusterIP.
func desiredService(observed Observed, id string) *corev1.Service {
	// With nil, Kubernetes chooses the IP family.
	var families []corev1.IPFamily
	switch {
	case observed.Cluster.IPv6:
		families = []corev1.IPFamily{corev1.IPv6Protocol}
	case observed.Cluster.Network.SelectPodIP:
		families = []corev1.IPFamily{corev1.IPv4Protocol}
	}

	v2only := observed.State.Spec.Port == endpoints.PortV2
	// A listed mon keeps its port, whatever the spec asks of new mons.
	if m := observed.State.Mons[id]; m.Listed {
		v2only = m.Addr.Port() == endpoints.PortV2
		if families != nil {
			families = []corev1.IPFamily{family(m.Addr.Addr())} // a Service's IP family cannot change
		}
	}

	service := spec.Service(observed.Cluster, id, v2only, families, nil)
	if live := observed.Services[id]; live != nil {
		// If the Service has been deleted since, the apply must fail, or it would allocate another address.
		service.ResourceVersion = live.ResourceVersion
	}
	return service
}

func family(a netip.Addr) corev1.IPFamily {
	if a.Is6() {
		return corev1.IPv6Protocol
	}
	return corev1.IPv4Protocol
}

package mon

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/endpoints"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/controller/mon/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// services reads the mons' Services.
func (c *Controller) services(ctx context.Context, cl *cephv1.CephCluster, seen *Seen) error {
	if err := servicesFrom(ctx, c.Cache, cl.Namespace, seen); err != nil {
		return err
	}
	// One that is missing is made anew with the mon's address, and one that somebody else
	// has made is not in the cache.
	if len(seen.unserved()) == 0 {
		return nil
	}
	return servicesFrom(ctx, c.Access.Live, cl.Namespace, seen)
}

func servicesFrom(ctx context.Context, from client.Reader, ns string, seen *Seen) error {
	services, err := kube.List(ctx, from, &corev1.ServiceList{}, client.InNamespace(ns), client.MatchingLabels{"app": spec.App})
	if err != nil {
		return fmt.Errorf("listing the mons' Services: %w", err)
	}
	for _, s := range services.Items {
		id := s.Labels["mon"]
		if s.Name != spec.Name(id) {
			continue
		}
		seen.Served[id] = true
		if addr, err := netip.ParseAddr(s.Spec.ClusterIP); err == nil {
			seen.set(id, func(m *plan.Mon) { m.Address = addr })
		}
	}
	return nil
}

// unserved are the listed mons whose address is that of a Service which is not there.
func (s *Seen) unserved() []string {
	return slices.DeleteFunc(s.State.List.IDs(), func(id string) bool {
		return s.Served[id] || s.onHost(id) || s.State.Mons[id].Skipped || slices.Contains(s.State.External, id) || slices.Contains(s.State.List.External, id)
	})
}

// onHost reports whether a mon has its node's address. One that is listed keeps the address
// that it has, whatever the spec says by now.
func (s *Seen) onHost(id string) bool {
	m := s.State.Mons[id]
	switch live := s.Live[id]; {
	case live != nil:
		return live.Spec.Template.Spec.HostNetwork
	case m.Listed && s.Served[id]:
		return false
	case m.Listed && m.Place != nil && m.Place.Address == m.Addr.Addr().String():
		return true
	}
	return s.State.Spec.HostNetwork
}

// again makes the Services anew that are missing, each with the address that the monmap has
// for its mon: with another one nobody would find it. If somebody has that address by now, the
// API server refuses. That must not keep the other Services away, which may be enough for a
// quorum, nor anything else of a pass, so this comes last.
func again(seen Seen) []kit.Action {
	var all kit.Each
	for _, id := range seen.unserved() {
		s := service(seen, id)
		s.Spec.ClusterIP = seen.State.Mons[id].Addr.Addr().String()
		all = append(all, kit.Create{Object: s})
	}
	if len(all) == 0 {
		return nil
	}
	return []kit.Action{all}
}

func service(seen Seen, id string) *corev1.Service {
	var families []corev1.IPFamily
	switch {
	case seen.Cluster.IPv6:
		families = []corev1.IPFamily{corev1.IPv6Protocol}
	case seen.Cluster.DualStack:
		families = []corev1.IPFamily{corev1.IPv4Protocol}
	}
	v2only := seen.State.Spec.Port == endpoints.PortV2
	if m := seen.State.Mons[id]; m.Listed {
		v2only = m.Addr.Port() == endpoints.PortV2
		if families != nil {
			families = []corev1.IPFamily{family(m.Addr.Addr())} // a Service keeps the one that it has
		}
	}
	return spec.Service(seen.Cluster, id, v2only, families, nil)
}

func family(a netip.Addr) corev1.IPFamily {
	if a.Is6() {
		return corev1.IPv6Protocol
	}
	return corev1.IPv4Protocol
}

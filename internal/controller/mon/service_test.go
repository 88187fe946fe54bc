package mon

import (
	"net/netip"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
)

func monService(id, ip string) *corev1.Service {
	return &corev1.Service{
		Namespace: "rook-ceph", Name: "rook-ceph-mon-" + id, Labels: map[string]string{"app": "rook-ceph-mon", "mon": id},
		Spec: corev1.ServiceSpec{ClusterIP: ip},
	}
}

// A recreated Service must reuse the ClusterIP in the monmap.
func TestAServiceComesBackWithTheMonsAddress(t *testing.T) {
	for name, c := range map[string]struct {
		// existing names the mons that have a Service, and want has the ClusterIP of each Service that must be created.
		existing []string
		change   func(*cephv1.CephCluster, *corev1.PodSpec)
		want     map[string]string
	}{
		"one is missing":           {existing: []string{"b"}, want: map[string]string{"a": "10.96.0.1"}},
		"none is missing":          {existing: []string{"a", "b"}, want: map[string]string{}},
		"mons on the host network": {change: func(_ *cephv1.CephCluster, p *corev1.PodSpec) { p.HostNetwork = true }, want: map[string]string{}},
		"only new mons get the host network": {
			change: func(cl *cephv1.CephCluster, _ *corev1.PodSpec) { cl.Spec.Network.Provider = "host" },
			want:   map[string]string{"a": "10.96.0.1", "b": "10.96.0.2"},
		},
		"only new mons get IPv6": {
			existing: []string{"b"},
			change:   func(cl *cephv1.CephCluster, _ *corev1.PodSpec) { cl.Spec.Network.IPFamily = cephv1.IPv6 },
			want:     map[string]string{"a": "10.96.0.1"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			cl, objs := bootstrappedCluster()
			pod := corev1.PodSpec{}
			if c.change != nil {
				c.change(cl, &pod)
			}

			objs = append(objs, &corev1.ConfigMap{
				Namespace: "rook-ceph", Name: "rook-ceph-mon-endpoints",
				Data: map[string]string{
					"data": "a=10.96.0.1:3300,b=10.96.0.2:3300", "maxMonId": "1", "mapping": "{}", "joinedMons": "a,b",
				},
			}, monDeployment("a", pod), monDeployment("b", pod))
			ips := map[string]string{"a": "10.96.0.1", "b": "10.96.0.2"}
			for _, id := range c.existing {
				objs = append(objs, client.Object(monService(id, ips[id])))
			}

			_, result := observe(t, newStores(t, objs...), cl)
			got := map[string]string{}
			for i, action := range result.Do {
				// A rejected ClusterIP ends the reconcile, so the Services are created
				// independently and last.
				all, isGroup := action.(kit.Each)
				wantGroup := i == len(result.Do)-1 && len(c.want) > 0
				if isGroup != wantGroup {
					t.Errorf("the plan is %s, want the Services to be created together and last", result)
				}
				for _, action := range all {
					service := action.(kit.Create).Object.(*corev1.Service)
					got[service.Labels["mon"]] = service.Spec.ClusterIP
					if families := service.Spec.IPFamilies; len(families) > 0 && families[0] != corev1.IPv4Protocol {
						t.Errorf("the Service of mon %s has the IP families %v, want IPv4", service.Labels["mon"], families)
					}
				}
			}

			for id, ip := range c.want {
				if got[id] != ip {
					t.Errorf("mon %s gets %q, want %s", id, got[id], ip)
				}
			}
			if len(got) != len(c.want) {
				t.Errorf("the created Services are %v, want %v", got, c.want)
			}
			for _, o := range result.Apply {
				if service, ok := o.(*corev1.Service); ok && service.Labels["mon"] != "" && (service.Spec.ClusterIP != "" || c.want[service.Labels["mon"]] != "") {
					t.Errorf("Service %s is applied with the address %q, want only existing Services to be applied, and without an address",
						service.Name, service.Spec.ClusterIP)
				}
			}
		})
	}
}

// A recreated Deployment uses the network that the mon's address belongs to.
func TestAMonKeepsTheNetworkOfItsAddress(t *testing.T) {
	addr := netip.MustParseAddrPort("192.0.2.1:3300")
	for name, c := range map[string]struct {
		mon                                plan.Mon
		hasService, specOnHost, wantOnHost bool
	}{
		"a new mon, host network":   {mon: plan.Mon{}, specOnHost: true, wantOnHost: true},
		"a new mon, pod network":    {mon: plan.Mon{}},
		"it has its node's address": {mon: plan.Mon{Listed: true, Addr: addr, Place: &endpoints.Place{Address: "192.0.2.1"}}, wantOnHost: true},
		"it has its Service's address": {
			mon:        plan.Mon{Listed: true, Addr: addr, Place: &endpoints.Place{Address: "192.0.2.9"}},
			hasService: true,
			specOnHost: true,
		},
		"it has another address and no Service, host network": {
			mon:        plan.Mon{Listed: true, Addr: addr, Place: &endpoints.Place{Address: "192.0.2.9"}},
			specOnHost: true,
			wantOnHost: true,
		},
		"it has another address and no Service, pod network": {mon: plan.Mon{Listed: true, Addr: addr, Place: &endpoints.Place{Address: "192.0.2.9"}}},
	} {
		s := Observed{State: plan.State{Mons: map[string]plan.Mon{"a": c.mon}, Spec: plan.Spec{HostNetwork: c.specOnHost}}}
		if c.hasService {
			s.Services = map[string]*corev1.Service{"a": {}}
		}
		if got := s.monSpec(&cephv1.CephCluster{}, "a").HostNetwork; got != c.wantOnHost {
			t.Errorf("%s: HostNetwork = %t, want %t", name, got, c.wantOnHost)
		}
	}
}

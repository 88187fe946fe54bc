package mon

import (
	"net/netip"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
)

func monService(id, ip string) *corev1.Service {
	return &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "rook-ceph", Name: "rook-ceph-mon-" + id, Labels: map[string]string{"app": "rook-ceph-mon", "mon": id}},
		Spec:       corev1.ServiceSpec{ClusterIP: ip},
	}
}

// A recreated Service must reuse the ClusterIP in the monmap.
func TestAServiceComesBackWithTheMonsAddress(t *testing.T) {
	for name, c := range map[string]struct {
		there  []string
		change func(*cephv1.CephCluster, *corev1.PodSpec)
		want   map[string]string
	}{
		"one is missing":              {there: []string{"b"}, want: map[string]string{"a": "10.96.0.1"}},
		"none is":                     {there: []string{"a", "b"}, want: map[string]string{}},
		"the mons are on their nodes": {change: func(_ *cephv1.CephCluster, p *corev1.PodSpec) { p.HostNetwork = true }, want: map[string]string{}},
		"new ones would be, these are not": {
			change: func(cl *cephv1.CephCluster, _ *corev1.PodSpec) { cl.Spec.Network.Provider = "host" },
			want:   map[string]string{"a": "10.96.0.1", "b": "10.96.0.2"},
		},
		"the family of new ones is another": {
			there:  []string{"b"},
			change: func(cl *cephv1.CephCluster, _ *corev1.PodSpec) { cl.Spec.Network.IPFamily = cephv1.IPv6 },
			want:   map[string]string{"a": "10.96.0.1"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			cl, objs := cluster()
			pod := corev1.PodSpec{}
			if c.change != nil {
				c.change(cl, &pod)
			}

			objs = append(objs, &corev1.ConfigMap{
				ObjectMeta: metav1.ObjectMeta{Namespace: "rook-ceph", Name: "rook-ceph-mon-endpoints"},
				Data: map[string]string{
					"data": "a=10.96.0.1:3300,b=10.96.0.2:3300", "maxMonId": "1", "mapping": "{}", "joinedMons": "a,b",
				},
			}, monDeployment("a", pod), monDeployment("b", pod))
			ips := map[string]string{"a": "10.96.0.1", "b": "10.96.0.2"}
			for _, id := range c.there {
				objs = append(objs, client.Object(monService(id, ips[id])))
			}

			_, p := observe(t, newStores(t, objs...), cl)
			got := map[string]string{}
			for i, a := range p.Do {
				// A rejected ClusterIP ends the reconcile, so the Services are created
				// independently and last.
				all, ok := a.(kit.Each)
				if ok != (i == len(p.Do)-1 && len(c.want) > 0) {
					t.Errorf("the plan is %s, want the Services to be created together and last", p)
				}
				for _, a := range all {
					s := a.(kit.Create).Object.(*corev1.Service)
					got[s.Labels["mon"]] = s.Spec.ClusterIP
					if f := s.Spec.IPFamilies; len(f) > 0 && f[0] != corev1.IPv4Protocol {
						t.Errorf("the Service of mon %s has the IP families %v, want IPv4", s.Labels["mon"], f)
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
			for _, o := range p.Apply {
				if s, ok := o.(*corev1.Service); ok && s.Labels["mon"] != "" && (s.Spec.ClusterIP != "" || c.want[s.Labels["mon"]] != "") {
					t.Errorf("Service %s is applied with the address %q, want only existing Services to be applied, and without an address",
						s.Name, s.Spec.ClusterIP)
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
		"a new one, on nodes":        {mon: plan.Mon{}, specOnHost: true, wantOnHost: true},
		"a new one, behind Services": {mon: plan.Mon{}},
		"it has its node's address":  {mon: plan.Mon{Listed: true, Addr: addr, Place: &endpoints.Place{Address: "192.0.2.1"}}, wantOnHost: true},
		"it has its Service's": {
			mon:        plan.Mon{Listed: true, Addr: addr, Place: &endpoints.Place{Address: "192.0.2.9"}},
			hasService: true,
			specOnHost: true,
		},
		"it has an address of the user": {
			mon:        plan.Mon{Listed: true, Addr: addr, Place: &endpoints.Place{Address: "192.0.2.9"}},
			specOnHost: true,
			wantOnHost: true,
		},
		"its Service is gone, and no more": {mon: plan.Mon{Listed: true, Addr: addr, Place: &endpoints.Place{Address: "192.0.2.9"}}},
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

package nvmeof

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/names"
	ct "github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// admits checks whom the NetworkPolicy of gateway a lets connect to each of the ports. want is the printed list of namespaces
// and CIDRs, or "[all]".
func admits(want string, ports ...int32) kittest.Act {
	return ct.Verify(&networkingv1.NetworkPolicy{ObjectMeta: named(gatewayA)}, func(p *networkingv1.NetworkPolicy) error {
		for _, port := range ports {
			var from []string
			for _, rule := range p.Spec.Ingress {
				coversPort := func(p networkingv1.NetworkPolicyPort) bool {
					return p.Port.IntVal <= port && port <= ptr.Deref(p.EndPort, p.Port.IntVal)
				}
				if len(rule.Ports) > 0 && !slices.ContainsFunc(rule.Ports, coversPort) {
					continue
				}
				if len(rule.From) == 0 {
					from = []string{"all"}
					break
				}
				for _, peer := range rule.From {
					if peer.IPBlock != nil {
						from = append(from, peer.IPBlock.CIDR)
					} else {
						from = append(from, peer.NamespaceSelector.MatchExpressions[0].Values...)
					}
				}
			}
			if fmt.Sprint(from) != want {
				return fmt.Errorf("port %d admits %v, want %s", port, from, want)
			}
		}
		return nil
	})
}

// The management ports are gatewayPort, 5500 by default, and the port below it. They admit the cluster's namespace and,
// once there is a driver on the host network, its namespace and the nodes' internal addresses.
func TestManagementPortsAreClosedToTenants(t *testing.T) {
	driver := &csiv1.Driver{Namespace: "drivers", Name: "nvmeof.csi.ceph.com", UID: "driver"}
	plugin := &appsv1.Deployment{
		Namespace: driver.Namespace, Name: driver.Name + "-ctrlplugin", Labels: map[string]string{names.OwnedLabel: "true"},
		OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(driver, csiv1.SchemeGroupVersion.WithKind("Driver"))}}
	plugin.Spec.Template.Spec = corev1.PodSpec{HostNetwork: true, Containers: []corev1.Container{{Name: "plugin"}}}
	node := &corev1.Node{ObjectMeta: named("n"), Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{
		{Type: corev1.NodeInternalIP, Address: "10.1.0.1"}, {Type: corev1.NodeExternalIP, Address: "192.0.2.1"},
	}}}
	newFixture(t).Play(t,
		ct.Create(newGateway()),
		ready(),
		admits("[rook-ceph]", 5499, 5500),
		admits("[all]", 4420, 5498, 5501, 8009, 10008),

		ct.Step("a driver on the host network", func(ctx context.Context, f *ct.Fixture) error {
			err := f.Client.Create(ctx, driver)
			plugin.OwnerReferences[0].UID = driver.UID
			status := node.Status
			err = errors.Join(err, f.Client.Create(ctx, plugin), f.Client.Create(ctx, node))
			node.Status = status
			return errors.Join(err, f.Client.Status().Update(ctx, node))
		}),
		edit(func(s *cephv1.NVMeOFGatewaySpec) { s.Ports = &cephv1.NVMeOFGatewayPorts{GatewayPort: 5600} }),
		ready(),
		admits("[drivers rook-ceph 10.1.0.1/32]", 5599, 5600),
		admits("[all]", 5500),
	)
}

func TestTenantCannotPoseAsADriver(t *testing.T) {
	// The garbage collector does not remove the forgery, because it also has an owner that exists.
	anchor := &corev1.ConfigMap{Namespace: "tenant", Name: "anchor"}
	absent := &csiv1.Driver{Namespace: "tenant", Name: "nvmeof.csi.ceph.com", UID: "absent"}
	forged := &appsv1.Deployment{
		Namespace: "tenant", Name: absent.Name + "-ctrlplugin", Labels: map[string]string{names.OwnedLabel: "true"}}
	forged.Spec.Template.Spec.Containers = []corev1.Container{{Name: "plugin"}}
	forge := ct.Step("a tenant's Deployment", func(ctx context.Context, f *ct.Fixture) error {
		err := f.Client.Create(ctx, anchor)
		forged.OwnerReferences = []metav1.OwnerReference{
			*metav1.NewControllerRef(absent, csiv1.SchemeGroupVersion.WithKind("Driver")), {APIVersion: "v1", Kind: "ConfigMap", Name: anchor.Name, UID: anchor.UID},
		}
		return errors.Join(err, f.Client.Create(ctx, forged))
	})
	newFixture(t).Play(t,
		forge,
		ct.Create(newGateway()),
		ready(),
		admits("[rook-ceph]", 5499, 5500),
	)
}

package nvmeof

import (
	"context"
	"math"
	"net/netip"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/kube"
)

// driverSuffix ends the name of the Deployment of a CSI driver's controller plugin.
const driverSuffix = "nvmeof.csi.ceph.com-ctrlplugin"

// observeManagers sets observed.managers to those who may manage the gateways: the namespaces of the cluster, the operator and
// the CSI drivers. If a driver uses the host network, the nodes' addresses are added.
func (c controller) observeManagers(ctx context.Context, observed *state) error {
	deployments, err := kube.List(ctx, c.reader.Cache, &appsv1.DeploymentList{})
	if err != nil {
		return err
	}

	namespaces := sets.New(observed.gw.Namespace, c.reader.Operator.Namespace).Delete("")
	driverOnHostNetwork := false
	for i := range deployments.Items {
		deployment := &deployments.Items[i]
		isDriver, err := c.belongsToDriver(ctx, deployment)
		if err != nil {
			return err
		}
		if isDriver {
			namespaces.Insert(deployment.Namespace)
			driverOnHostNetwork = driverOnHostNetwork || deployment.Spec.Template.Spec.HostNetwork
		}
	}
	observed.managers = []networkingv1.NetworkPolicyPeer{{NamespaceSelector: &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{
		{Key: corev1.LabelMetadataName, Operator: metav1.LabelSelectorOpIn, Values: sets.List(namespaces)},
	}}}}
	if !driverOnHostNetwork {
		return nil
	}

	nodes, err := kube.List(ctx, c.reader.Cache, &corev1.NodeList{})
	addresses := sets.New[string]()
	for i := range nodes.Items {
		for _, address := range nodes.Items[i].Status.Addresses {
			if ip, err := netip.ParseAddr(address.Address); err == nil && address.Type == corev1.NodeInternalIP {
				addresses.Insert(netip.PrefixFrom(ip, ip.BitLen()).String())
			}
		}
	}
	for _, cidr := range sets.List(addresses) {
		observed.managers = append(observed.managers, networkingv1.NetworkPolicyPeer{IPBlock: &networkingv1.IPBlock{CIDR: cidr}})
	}
	return err
}

// belongsToDriver reports whether deployment is the controller plugin of an NVMe-oF Driver. The Driver must exist, because an
// operator that watches all namespaces also sees the Deployments of tenants, who choose their labels and owners.
func (c controller) belongsToDriver(ctx context.Context, deployment *appsv1.Deployment) (bool, error) {
	owner := metav1.GetControllerOf(deployment)
	if !strings.HasSuffix(deployment.Name, driverSuffix) || owner == nil || owner.Kind != "Driver" {
		return false, nil
	}

	driver, err := kube.Lookup[csiv1.Driver](ctx, c.reader.Live, client.ObjectKey{Namespace: deployment.Namespace, Name: owner.Name})
	return driver != nil, kube.IgnoreUninstalled(err)
}

// policy closes the two management ports, which have no authentication, to all but s.managers. Other
// ports stay open, because users choose those of listeners and metrics.
func (s *state) policy(id string) *networkingv1.NetworkPolicy {
	tcp := func(port int32) networkingv1.NetworkPolicyPort {
		return networkingv1.NetworkPolicyPort{Protocol: new(corev1.ProtocolTCP), Port: new(intstr.FromInt32(port))}
	}

	effective := ports(&s.gw.Spec)
	open := []networkingv1.NetworkPolicyPort{tcp(effective.IOPort), tcp(effective.DiscoveryPort)} // for network plugins without port ranges
	// The ranges below and above the management ports, which are GatewayPort-1 and GatewayPort.
	for _, span := range []struct{ first, last int32 }{{1, effective.GatewayPort - 2}, {effective.GatewayPort + 1, math.MaxUint16}} {
		if span.first <= span.last {
			port := tcp(span.first)
			port.EndPort = new(span.last)
			open = append(open, port)
		}
	}

	return &networkingv1.NetworkPolicy{Name: nameOf(id), Spec: networkingv1.NetworkPolicySpec{
		PodSelector: metav1.LabelSelector{MatchLabels: map[string]string{"app": app, "ceph_daemon_id": id}},
		PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress},
		Ingress:     []networkingv1.NetworkPolicyIngressRule{{Ports: open}, {From: s.managers}},
	}}
}

package layout

import (
	"encoding/json"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/names"
)

// Objects is everything that is created for one Driver. A nil field is an object that must not
// exist; Absent names those.
type Objects struct {
	CSIDriver        *storagev1.CSIDriver
	Deployment       *appsv1.Deployment
	DaemonSet        *appsv1.DaemonSet
	ControllerPolicy *networkingv1.NetworkPolicy
	Liveness         *corev1.Service
	AddonsDaemonSet  *appsv1.DaemonSet
	AddonsPolicy     *networkingv1.NetworkPolicy

	// Warnings describe behavior that the user may not expect.
	Warnings []string
}

// Build returns the objects of a driver, or a *FieldError for an invalid setting.
func Build(in Input) (*Objects, error) {
	d, err := newDriver(in)
	if err != nil {
		return nil, err
	}

	objects := &Objects{CSIDriver: d.csiDriver(), Deployment: d.deployment(), DaemonSet: d.daemonSet(), Warnings: d.warnings()}
	if !*d.Spec.ControllerPlugin.HostNetwork {
		objects.ControllerPolicy = d.controllerPolicy()
	}
	if d.hasLiveness() {
		objects.Liveness = d.livenessService()
	}

	pods := []*corev1.PodSpec{&objects.Deployment.Spec.Template.Spec, &objects.DaemonSet.Spec.Template.Spec}
	if d.hasAddons() {
		objects.AddonsDaemonSet = d.addonsDaemonSet()
		objects.AddonsPolicy = d.addonsPolicy()
		pods = append(pods, &objects.AddonsDaemonSet.Spec.Template.Spec)
	}

	for _, pod := range pods {
		keepLastLogLines(pod)
	}
	objects.Warnings = append(objects.Warnings, d.dropRetiredFlags(pods...)...)
	return objects, nil
}

// keepLastLogLines makes the kubelet copy the end of a failed container's log into the pod's status. The log is the only
// place where a driver says why it cannot start.
func keepLastLogLines(pod *corev1.PodSpec) {
	for _, containers := range [][]corev1.Container{pod.InitContainers, pod.Containers} {
		for i := range containers {
			containers[i].TerminationMessagePolicy = corev1.TerminationMessageFallbackToLogsOnError
		}
	}
}

// Absent returns name-only objects, for deletion, for the nil fields of o.
func (o *Objects) Absent(in Input) []metav1.Object {
	d := driver{Input: in}
	named := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Name: name, Namespace: in.Namespace} }

	var list []metav1.Object
	if o.ControllerPolicy == nil {
		list = append(list, &networkingv1.NetworkPolicy{ObjectMeta: named(d.controllerName())})
	}
	if o.Liveness == nil {
		list = append(list, &corev1.Service{ObjectMeta: named(d.livenessName())})
	}
	if o.AddonsDaemonSet == nil {
		list = append(list, &appsv1.DaemonSet{ObjectMeta: named(d.addonsName())}, &networkingv1.NetworkPolicy{ObjectMeta: named(d.addonsName())})
	}
	return list
}

func (d driver) warnings() []string {
	var list []string
	if d.outdated() {
		list = append(list, d.Images[ImagePlugin]+" is older than ceph-csi v3.17: update the image set, or unpin it in the values of the chart rook-ceph")
	}
	if d.rotatesLogs() && d.OperatorImage == "" {
		list = append(list, "log files are not rotated because the operator image is unknown: set OPERATOR_IMAGE")
	}
	if d.hasLiveness() && !d.hasControllerLiveness() {
		list = append(list, "the controller pods serve no liveness metrics, since they share the host's network with the node pods, which use the port")
	}
	return list
}

// csiDriver builds the CSIDriver object.
func (d driver) csiDriver() *storagev1.CSIDriver {
	owner, _ := json.Marshal(ownerRef{Namespace: d.Namespace, Name: d.Name}) // strings always encode
	return &storagev1.CSIDriver{
		Name: d.Name, Annotations: map[string]string{OwnerRefAnnotation: string(owner)},
		Spec: storagev1.CSIDriverSpec{
			PodInfoOnMount: new(true),
			AttachRequired: new(*d.Spec.AttachRequired),
			FSGroupPolicy:  new(d.Spec.FsGroupPolicy),
			SELinuxMount:   new(true),
		},
	}
}

// livenessService builds the Service through which the liveness metrics of the driver's pods are scraped.
func (d driver) livenessService() *corev1.Service {
	labels := map[string]string{names.CSIMetricsLabel: d.Name}
	m := d.meta(d.livenessName())
	m.Labels = map[string]string{"app": "csi-metrics", names.CSIMetricsLabel: d.Name}
	return &corev1.Service{ObjectMeta: m, Spec: corev1.ServiceSpec{
		Selector: labels,
		Ports: []corev1.ServicePort{{
			Name: "csi-http-metrics", Port: 8080, Protocol: corev1.ProtocolTCP, TargetPort: intstr.FromInt(d.Spec.Liveness.MetricsPort),
		}},
	}}
}

// fromAddons are the pods of the csi-addons controller, in any namespace.
func fromAddons() []networkingv1.NetworkPolicyPeer {
	return []networkingv1.NetworkPolicyPeer{{
		NamespaceSelector: &metav1.LabelSelector{},
		PodSelector:       &metav1.LabelSelector{MatchLabels: map[string]string{"app.kubernetes.io/name": "csi-addons", "control-plane": "controller-manager"}},
	}}
}

func tcp(port int) []networkingv1.NetworkPolicyPort {
	return []networkingv1.NetworkPolicyPort{{Protocol: new(corev1.ProtocolTCP), Port: new(intstr.FromInt(port))}}
}

// policy builds a NetworkPolicy that allows the given ingress. It has no egress rule, which would override a namespace's
// default denial of egress.
func (d driver) policy(name string, rules []networkingv1.NetworkPolicyIngressRule) *networkingv1.NetworkPolicy {
	return &networkingv1.NetworkPolicy{ObjectMeta: d.meta(name), Spec: networkingv1.NetworkPolicySpec{
		PodSelector: *selector(name),
		PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress},
		Ingress:     rules,
	}}
}

func (d driver) controllerPolicy() *networkingv1.NetworkPolicy {
	var rules []networkingv1.NetworkPolicyIngressRule
	if d.hasAddons() {
		rules = append(rules, networkingv1.NetworkPolicyIngressRule{From: fromAddons(), Ports: tcp(int(d.addonsPort()))})
	}
	if _, ok := d.snapshotMetadata(); ok {
		rules = append(rules, networkingv1.NetworkPolicyIngressRule{Ports: tcp(snapshotMetadataPort)})
	}
	if d.hasControllerLiveness() {
		rules = append(rules, networkingv1.NetworkPolicyIngressRule{Ports: tcp(d.Spec.Liveness.MetricsPort)})
	}
	return d.policy(d.controllerName(), rules)
}

func (d driver) addonsPolicy() *networkingv1.NetworkPolicy {
	return d.policy(d.addonsName(), []networkingv1.NetworkPolicyIngressRule{{From: fromAddons(), Ports: tcp(addonsPortNode)}})
}

// OwnerReference returns a controller reference to the Driver.
func OwnerReference(d *csiv1.Driver) metav1.OwnerReference {
	return *metav1.NewControllerRef(d, csiv1.SchemeGroupVersion.WithKind("Driver"))
}

package store

import (
	"cmp"
	"context"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/controller/object/store/spec"
	"github.com/castellan-storage/castellan/internal/daemons"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
)

// This file plans the gateways of a local store: their cephx key, Deployment, Service and PodDisruptionBudget.

// observeKey reads the gateways' cephx user.
func (c *controller) observeKey(ctx context.Context, observed *state, cluster access.Cluster) (err error) {
	observed.keys, err = c.reader.DaemonKeys(ctx, cluster.Object, cluster.Recent())
	user, exists := auth.Find(observed.keys.Entities, spec.User(observed.Store).Entity)
	if !exists {
		return err
	}

	// In an external cluster, a user for which this store has neither a keyring nor gateways belongs to the provider.
	hasKeyring := slices.ContainsFunc(observed.secrets, func(secret corev1.Secret) bool { return secret.Name == spec.User(observed.Store).Secret })
	observed.providersUser = cluster.External() && !hasKeyring && observed.deployment == nil
	if !observed.providersUser {
		observed.entities = []auth.Entity{user}
		observed.Key = user.Key
	}
	return err
}

func (s state) planKey(cluster access.Cluster) (plan kit.Plan) {
	_, plan.Do = cephx.Plan(s.Cluster, s.entities, []cephx.User{spec.User(s.Store)})

	// In an external cluster, the Secret is written before the user is created, because it shows that the user is not the provider's.
	if !s.Key.IsZero() || cluster.External() {
		plan.Apply = append(plan.Apply, s.Keyring())
	}
	return plan
}

// hasFormerPods reports whether the pod template or a serving pod is still that of a former operator.
func (s state) hasFormerPods() bool {
	if s.deployment != nil && s.deployment.Spec.Template.Annotations[names.ConfigVersionAnnotation] == "" {
		return true
	}
	return slices.ContainsFunc(s.pods, func(pod corev1.Pod) bool {
		serving := pod.Status.Phase == corev1.PodRunning && pod.DeletionTimestamp == nil
		return serving && pod.Annotations[names.ConfigVersionAnnotation] == ""
	})
}

// observeRollout compares the desired Deployment with the live one. It leaves observed.rollout nil until the realm, the cephx
// key and the options are in place, because a gateway reads them when it starts.
func (c *controller) observeRollout(ctx context.Context, observed *state, cluster access.Cluster) error {
	change := observed.compareOptions()
	optionsPending := len(change.Set)+len(change.Remove) > 0
	if !observed.canServe() || observed.Key.IsZero() || optionsPending {
		return nil
	}

	var mimeTypes corev1.ConfigMap
	if _, err := kube.Get(ctx, c.reader.Live, observed.key(spec.MIMETypesName(observed.Store)), &mimeTypes); err != nil {
		return err
	}

	desired := observed.Deployment(observed.startupOptions(), mimeTypes.Data[spec.MIMETypesKey], observed.pods)
	if observed.hasFormerPods() && *desired.Spec.Replicas == 0 {
		desired.Spec.Replicas = new(int32(1)) // what 0 means to Rook
	}
	if observed.stepDownWait != nil {
		// The zone is handing over the master's role. Running gateways would not notice the new period, and would
		// go on acting as the master's.
		desired.Spec.Replicas = new(int32(0))
	}

	name := "rgw." + observed.Store.Name
	group, err := rollout.Observe(ctx, rollout.Group{
		Type:      names.RGW,
		Cluster:   cluster.Object,
		NodeImage: observed.Cluster.NodeImage,
		Cache:     c.reader.Cache,
		Live:      c.reader.Live,
		Ceph:      cluster.Ceph,
		Daemons:   []rollout.Daemon{{Name: name, Live: observed.deployment, Desired: desired}},
		// The Deployment's own strategy keeps gateways in service, so it can always take a new template.
		Up: func(context.Context) (map[string]bool, error) { return map[string]bool{name: true}, nil },
	})
	observed.rollout = &group
	return err
}

func (s state) planGateways(cluster access.Cluster) (plan kit.Plan) {
	if s.rollout == nil {
		return plan
	}

	step := s.rollout.Plan()
	files := s.Files()
	if len(files.Data) > 0 {
		plan.Apply = append(plan.Apply, files)
	}

	// The rollout has settled once all pods run the desired template. Until then, whatever the old pods need is kept.
	settled := step.Wait == nil && len(step.Apply) == 0 && s.deployment != nil && !kube.Skipped(s.deployment)
	var trust strings.Builder
	trust.WriteString(s.Config.Connection.Trust)
	for i := range s.secrets {
		old := &s.secrets[i]
		if strings.HasPrefix(old.Name, spec.FilesPrefix(s.Store)) && old.Name != files.Name {
			// Until the rollout ends, some gateways present an earlier certificate.
			trust.WriteString(spec.Certificates(old.Data[spec.CertificateFile]))
			if settled {
				plan.Delete = append(plan.Delete, old)
			}
		}
	}

	service := s.planService(settled)
	plan.Apply = slices.Concat(plan.Apply, s.connectionSecret(trust.String(), service, settled), []kit.Object{service}, step.Apply)

	if cluster.ManagesPodBudgets() && s.Store.Spec.Gateway.EffectiveInstances() > 1 {
		plan.Apply = append(plan.Apply, s.Budget())
	} else if s.ownsBudget() {
		plan.Delete = append(plan.Delete, s.budget)
	}

	plan.Await(cmp.Or(s.stepDownWait, step.Wait, s.unavailable(), s.adminWait, s.probeWait))
	return plan
}

// planService returns a Service that reaches both old and new pods until the rollout has settled.
func (s state) planService(settled bool) *corev1.Service {
	var oldPorts []corev1.ServicePort
	if !settled && s.service != nil {
		oldPorts = s.service.Spec.Ports
	}

	service := s.Service()
	if s.hasFormerPods() {
		// Rook's pods do not name their ports, so the Service goes on targeting the ports that it targets now.
		keepDroppedPorts(service, oldPorts)
		keepTargetPorts(service, oldPorts)
		return service
	}

	targetPortsByName(service)
	keepDroppedPorts(service, oldPorts)
	return service
}

func targetPortsByName(service *corev1.Service) {
	for i, port := range service.Spec.Ports {
		service.Spec.Ports[i].TargetPort = intstr.FromString(port.Name)
	}
}

// keepDroppedPorts adds the http and https ports of oldPorts that service lacks.
func keepDroppedPorts(service *corev1.Service, oldPorts []corev1.ServicePort) {
	for _, old := range oldPorts {
		isGatewayPort := old.Name == "http" || old.Name == "https"
		if isGatewayPort && indexOfPort(service, old) < 0 {
			service.Spec.Ports = append(service.Spec.Ports, old)
		}
	}
}

// keepTargetPorts gives the ports of service the targets that they have in oldPorts.
func keepTargetPorts(service *corev1.Service, oldPorts []corev1.ServicePort) {
	for _, old := range oldPorts {
		if i := indexOfPort(service, old); i >= 0 {
			service.Spec.Ports[i].TargetPort = old.TargetPort
		}
	}
}

// indexOfPort returns the index of the first port of service with the name or the number of port, or -1.
func indexOfPort(service *corev1.Service, port corev1.ServicePort) int {
	return slices.IndexFunc(service.Spec.Ports, func(p corev1.ServicePort) bool { return p.Name == port.Name || p.Port == port.Port })
}

// ownsBudget is false for a PodDisruptionBudget that the user created.
func (s state) ownsBudget() bool { return s.budget != nil && len(s.budget.OwnerReferences) > 0 }

// unavailable returns a wait while no gateway pod is ready.
func (s state) unavailable() *kit.Wait {
	if !s.gatewaysAreDown() {
		return nil
	}

	wait := &kit.Wait{Reason: ReasonNoGateway, Message: "no pod of Deployment " + s.deployment.Name + " is ready", For: daemons.PollDown}
	if cause := diagnose.Deployment(s.deployment, s.pods); cause != nil {
		wait.Severity = cephv1.Blocked
		wait.Problem = wait.Because(cause)
	}
	return cmp.Or(s.outage(), wait)
}

// outage returns the wait for a store whose gateways have served and are down, or nil. Gateways that a failover stops, or that
// have lost their pools, are reported with that cause instead.
func (s state) outage() *kit.Wait {
	hasOtherCause := s.stepDownWait != nil || s.lossWait != nil
	if hasOtherCause || !s.gatewaysAreDown() {
		return nil
	}

	gateways := daemons.Service{Owner: s.Store, Deployments: []*appsv1.Deployment{s.deployment}, Pods: s.pods}
	return gateways.Outage(s.now, ReasonNoGateway, "no gateway serves S3")
}

// gatewaysAreDown reports whether the store has a Deployment, and none of its pods is ready.
func (s state) gatewaysAreDown() bool {
	return s.deployment != nil && s.deployment.Status.ReadyReplicas == 0
}

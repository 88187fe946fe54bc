package csi

import (
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/types"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// observePrerequisites finds the objects without which the driver's pods cannot start.
func (c *driverController) observePrerequisites(ctx context.Context, d *csiv1.Driver, s *driverState) error {
	var liveController, liveNode string
	if s.deployment != nil {
		liveController = s.deployment.Spec.Template.Spec.ServiceAccountName
	}
	if s.daemonSet != nil {
		liveNode = s.daemonSet.Spec.Template.Spec.ServiceAccountName
	}
	in := s.layoutInput(d)
	controller, node := layout.AccountCandidates(in, liveController, liveNode)
	var err error
	if s.controllerAccount, err = c.findAccount(ctx, d.Namespace, controller, s); err != nil {
		return err
	}
	s.nodeAccount, err = c.findAccount(ctx, d.Namespace, node, s)
	if err != nil {
		return err
	}
	if in.Spec.Encryption == nil {
		return nil
	}
	name := in.Spec.Encryption.ConfigMapName.Name
	data, _, err := c.files.Live(ctx, types.NamespacedName{Namespace: d.Namespace, Name: name})
	if err != nil {
		return err
	}
	if _, ok := data[layout.KMSKey]; !ok {
		s.missingKMS = name
	}
	return nil
}

// findAccount returns the first candidate that exists. If none does, it records the first as missing.
func (c *driverController) findAccount(ctx context.Context, namespace string, candidates []string, s *driverState) (string, error) {
	for _, name := range candidates {
		found, err := kube.Get(ctx, c.live, types.NamespacedName{Namespace: namespace, Name: name}, &corev1.ServiceAccount{})
		if err != nil || found {
			return name, err
		}
	}
	s.missingServiceAccounts = append(s.missingServiceAccounts, candidates[0])
	return candidates[0], nil
}

// missingPrerequisite returns what the pods lack, or nil. Workloads are not written meanwhile, because that
// would replace working pods by pods that cannot start.
func (s driverState) missingPrerequisite(namespace string) *kit.Wait {
	w := &kit.Wait{Blocked: true, For: prerequisitePoll}
	switch {
	case len(s.missingServiceAccounts) > 0:
		w.Reason = ReasonServiceAccountNotFound
		w.Hint = "apply the RBAC manifests of the driver, or set serviceAccountName"
		w.Message = fmt.Sprintf("ServiceAccount %s not found in namespace %s", strings.Join(s.missingServiceAccounts, " and "), namespace)
	case s.missingKMS != "":
		w.Reason = ReasonKMSConfigNotFound
		w.Hint = "create it, or change spec.encryption.configMapName"
		w.Message = fmt.Sprintf("ConfigMap %s with key %s not found in namespace %s", s.missingKMS, layout.KMSKey, namespace)
	default:
		return nil
	}
	return w
}

func (c *driverController) observePolicies(ctx context.Context, d *csiv1.Driver, s *driverState) error {
	var workloads []string
	if s.deployment != nil {
		workloads = append(workloads, s.deployment.Name)
	}
	if s.addons != nil {
		workloads = append(workloads, s.addons.Name)
	}
	for _, name := range workloads {
		policy, err := kube.Lookup[networkingv1.NetworkPolicy](ctx, kube.CacheFirst(c.client, c.live), kit.Key{Namespace: d.Namespace, Name: name})
		if err != nil {
			return err
		}
		if policy != nil {
			s.policies = append(s.policies, policy)
		}
	}
	return nil
}

// keepEgress keeps the egress rules of an existing policy, which ceph-csi-operator writes since 1.1. Where egress is
// denied by default, the pods depend on them. want may be nil.
func (s driverState) keepEgress(want *networkingv1.NetworkPolicy) {
	for _, have := range s.policies {
		if want != nil && have.Name == want.Name && len(have.Spec.Egress) > 0 {
			want.Spec.Egress = have.Spec.Egress
			want.Spec.PolicyTypes = append(want.Spec.PolicyTypes, networkingv1.PolicyTypeEgress)
		}
	}
}

// keepPods changes the desired workloads so that neither adoption nor a new operator image restarts
// their pods. Restarting a node plugin disconnects its ceph-fuse and rbd-nbd volumes.
func (s driverState) keepPods(o *layout.Objects) {
	compatible := func(want, live corev1.PodTemplateSpec) bool { return layout.Difference(want, live) == "" }
	rollout.KeepPods(o.Deployment, s.deployment, s.opt.OperatorImage, compatible)
	rollout.KeepPods(o.DaemonSet, s.daemonSet, s.opt.OperatorImage, compatible)
	if o.AddonsDaemonSet != nil {
		rollout.KeepPods(o.AddonsDaemonSet, s.addons, s.opt.OperatorImage, compatible)
	}
}

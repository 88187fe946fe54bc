package csi

import (
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/types"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// observePrerequisites chooses the pods' ServiceAccounts, and records which of those and of the KMS ConfigMap are
// missing.
func (c *driverController) observePrerequisites(ctx context.Context, driver *csiv1.Driver, state *driverState) error {
	var liveControllerAccount, liveNodeAccount string
	if state.deployment != nil {
		liveControllerAccount = state.deployment.Spec.Template.Spec.ServiceAccountName
	}
	if state.daemonSet != nil {
		liveNodeAccount = state.daemonSet.Spec.Template.Spec.ServiceAccountName
	}

	input := state.layoutInput(driver)
	controllerCandidates, nodeCandidates := layout.AccountCandidates(input, liveControllerAccount, liveNodeAccount)
	var err error
	state.controllerAccount, err = c.findAccount(ctx, driver.Namespace, controllerCandidates, state)
	if err != nil {
		return err
	}
	state.nodeAccount, err = c.findAccount(ctx, driver.Namespace, nodeCandidates, state)
	if err != nil {
		return err
	}

	if input.Spec.Encryption == nil {
		return nil
	}
	name := input.Spec.Encryption.ConfigMapName.Name
	data, _, err := c.files.Live(ctx, types.NamespacedName{Namespace: driver.Namespace, Name: name})
	if err != nil {
		return err
	}
	if _, ok := data[layout.KMSKey]; !ok {
		state.missingKMS = name
	}
	return nil
}

// findAccount returns the first candidate that exists. If none does, it returns the first, and adds it to
// state.missingServiceAccounts.
func (c *driverController) findAccount(ctx context.Context, namespace string, candidates []string, state *driverState) (string, error) {
	for _, name := range candidates {
		found, err := kube.Get(ctx, c.live, types.NamespacedName{Namespace: namespace, Name: name}, &corev1.ServiceAccount{})
		if err != nil || found {
			return name, err
		}
	}
	state.missingServiceAccounts = append(state.missingServiceAccounts, candidates[0])
	return candidates[0], nil
}

// missingPrerequisite returns what the pods lack, or nil. Workloads are not written meanwhile, because that
// would replace working pods by pods that cannot start.
func (s driverState) missingPrerequisite(namespace string) *kit.Wait {
	wait := &kit.Wait{Severity: cephv1.Blocked, For: prerequisitePoll}
	switch {
	case len(s.missingServiceAccounts) > 0:
		wait.Reason = ReasonServiceAccountNotFound
		wait.Remedy = advice.Do("apply the RBAC manifests of the driver, or set serviceAccountName")
		wait.Message = fmt.Sprintf("ServiceAccount %s not found in namespace %s", strings.Join(s.missingServiceAccounts, " and "), namespace)
	case s.missingKMS != "":
		wait.Reason = ReasonKMSConfigNotFound
		wait.Remedy = advice.Do("create it, or change spec.encryption.configMapName")
		wait.Message = fmt.Sprintf("ConfigMap %s with key %s not found in namespace %s", s.missingKMS, layout.KMSKey, namespace)
	default:
		return nil
	}
	return wait
}

// observePolicies reads the workloads' NetworkPolicies for keepEgress. A policy has the name of its workload.
func (c *driverController) observePolicies(ctx context.Context, driver *csiv1.Driver, state *driverState) error {
	var workloads []string
	if state.deployment != nil {
		workloads = append(workloads, state.deployment.Name)
	}
	if state.addons != nil {
		workloads = append(workloads, state.addons.Name)
	}

	for _, name := range workloads {
		policy, err := kube.Lookup[networkingv1.NetworkPolicy](ctx, kube.CacheFirst(c.client, c.live), kit.Key{Namespace: driver.Namespace, Name: name})
		if err != nil {
			return err
		}
		if policy != nil {
			state.policies = append(state.policies, policy)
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
func (s driverState) keepPods(objects *layout.Objects) {
	compatible := func(want, live corev1.PodTemplateSpec) bool { return layout.Difference(want, live) == "" }
	rollout.KeepPods(objects.Deployment, s.deployment, s.opt.OperatorImage, compatible)
	rollout.KeepPods(objects.DaemonSet, s.daemonSet, s.opt.OperatorImage, compatible)
	if objects.AddonsDaemonSet != nil {
		rollout.KeepPods(objects.AddonsDaemonSet, s.addons, s.opt.OperatorImage, compatible)
	}
}

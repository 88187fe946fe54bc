package keys

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph/nvmegw"
	"github.com/castellan-storage/castellan/internal/kube"
)

// askBudgetAboutGateways asks the disruption budget whether each deployed NVMe-oF gateway with a retired key may stop,
// because revoking its key stops it. The answers go to gatewayStops.
func (observed *Observed) askBudgetAboutGateways(ctx context.Context, stopBudget budget.Budget) {
	observed.gatewayStops = map[string]budget.Answer{}
	for user, entity := range observed.users {
		deployment, isGateway := strings.CutPrefix(user, gatewayPrefix)
		if !isGateway || !observed.rotation.Retired.Has(entity.Key) || observed.deployments[deployment] == nil {
			continue
		}

		name := budget.Gateway(deployment)
		group, err := groupOfGateway(ctx, stopBudget, deployment)
		var answer budget.Answer
		if err == nil {
			answer, err = stopBudget.AskGateways(ctx, group, nil, budget.Request{Holder: "the key rotation", Daemons: []string{name}})
		}

		// A failure counts as a refusal for this gateway only, so that the other keys are still rotated.
		if err != nil {
			answer.Refusal = budget.Unanswered(name, err)
		}
		observed.gatewayStops[user] = answer
	}
}

// groupOfGateway finds the NVMe-oF gateway group in which a gateway is registered.
func groupOfGateway(ctx context.Context, stopBudget budget.Budget, deployment string) (nvmegw.Group, error) {
	list, err := kube.List(ctx, stopBudget.Live, &cephv1.CephNVMeOFGatewayList{}, client.InNamespace(stopBudget.Cluster.Namespace))
	if err != nil {
		return nvmegw.Group{}, err
	}

	for _, gateway := range list.Items {
		group := nvmegw.Group{Pool: gateway.PoolName(), Name: cmp.Or(gateway.Status.Group, gateway.Spec.Group)}
		gateways, err := group.Show(ctx, stopBudget.Ceph)
		if err != nil {
			return group, err
		}
		if gateways.State(deployment) != "" {
			return group, nil
		}
	}
	return nvmegw.Group{}, errors.New("it is not registered in the group of any CephNVMeOFGateway")
}

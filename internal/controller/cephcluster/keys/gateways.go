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

// askForGateways asks the budget about each deployed NVMe-oF gateway whose key is retired.
func (observed *Observed) askForGateways(ctx context.Context, b budget.Budget) {
	observed.gatewayStops = map[string]budget.Answer{}
	for user, e := range observed.users {
		deployment, isGateway := strings.CutPrefix(user, gatewayPrefix)
		if !isGateway || !observed.rotation.Retired.Has(e.Key) || observed.deployments[deployment] == nil {
			continue
		}

		name := budget.Gateway(deployment)
		group, err := groupOfGateway(ctx, b, deployment)
		var answer budget.Answer
		if err == nil {
			answer, err = b.AskGateways(ctx, group, nil, budget.Request{Holder: "the key rotation", Daemons: []string{name}})
		}

		// A failure counts as a refusal for this gateway only, so that the other keys are still rotated.
		if err != nil {
			answer.Refusal = budget.Unanswered(name, err)
		}
		observed.gatewayStops[user] = answer
	}
}

// groupOfGateway finds the group in which a gateway is registered.
func groupOfGateway(ctx context.Context, b budget.Budget, deployment string) (nvmegw.Group, error) {
	list, err := kube.List(ctx, b.Live, &cephv1.CephNVMeOFGatewayList{}, client.InNamespace(b.Cluster.Namespace))
	if err != nil {
		return nvmegw.Group{}, err
	}

	for _, gw := range list.Items {
		group := nvmegw.Group{Pool: gw.PoolName(), Name: cmp.Or(gw.Status.Group, gw.Spec.Group)}
		if m, err := group.Show(ctx, b.Ceph); err != nil || m.State(deployment) != "" {
			return group, err
		}
	}
	return nvmegw.Group{}, errors.New("it is not registered in the group of any CephNVMeOFGateway")
}

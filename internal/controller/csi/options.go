package csi

import (
	"cmp"
	"context"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// Options configures the CSI controllers.
type Options struct {
	// OperatorNamespace holds the OperatorConfig and the image sets that it names.
	OperatorNamespace string
	// OperatorConfigName is the name of the OperatorConfig in use;
	// csiv1.OperatorConfigDefaultName if empty.
	OperatorConfigName string
	// ServiceAccountPrefix is put before the default names of service accounts
	// (CSI_SERVICE_ACCOUNT_PREFIX).
	ServiceAccountPrefix string
	// OperatorImage holds castellan-node, for the rotation of log files.
	OperatorImage      string
	OperatorPullPolicy corev1.PullPolicy
}

func (o Options) operatorConfig() types.NamespacedName {
	return types.NamespacedName{Namespace: o.OperatorNamespace, Name: cmp.Or(o.OperatorConfigName, csiv1.OperatorConfigDefaultName)}
}

// Definitions returns the controllers of this package. They need the indexes of store.AddIndexes.
func Definitions(env kit.Env, files *store.Store, opt Options) []kit.Definition {
	return []kit.Definition{
		kit.Define(configParts(env, files, opt)),
		kit.Define(mappingParts(env, files, opt)),
		kit.Define(profileParts(env, files, opt)),
		kit.Define(connectionParts(env, files, opt)),
		kit.Define(mappingStatusParts(env, files, opt)),
		kit.Define(operatorConfigParts(env, files, opt)),
		kit.Define(converterParts(env, files, opt)),
		kit.Define(driverParts(env, files, opt)),
	}
}

// filesKey is the key of controllers that are keyed on the ConfigMap of a
// namespace.
func filesKey(namespace string) kit.Key {
	return kit.Key{Namespace: namespace, Name: clusterconfig.ConfigMapName}
}

// toFiles maps an object to the ConfigMap ceph-csi-config of its namespace.
func toFiles(_ context.Context, _ client.Reader, obj client.Object) []kit.Key {
	return []kit.Key{filesKey(obj.GetNamespace())}
}

// notReady returns the condition Ready of a resource that waits.
func notReady(wait *kit.Wait) kit.Condition {
	return kit.Reporting(names.ConditionReady, wait.Problems()...)
}

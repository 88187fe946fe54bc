package operator

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kube"
)

const (
	// reasonNotServed is the reason of the Ready condition of a CephCluster outside the scope.
	reasonNotServed = "NamespaceNotWatched"
	// unservedAfter gives a new CephCluster's Role, or another operator, time to arrive.
	unservedAfter = 2 * scopePollInterval
)

// reportUnserved returns a runnable for unserved CephClusters: those in namespaces that the operator does not watch.
// It writes into their status why nothing happens to them.
//
// They may belong to another operator. So it never overwrites a status that another operator has written, and it writes
// each message only once.
func (p *process) reportUnserved(watched scope, desired func() *scope) manager.RunnableFunc {
	return func(ctx context.Context) error {
		// The API server leaves out the watched namespaces, so that the reply is usually empty.
		var elsewhere []fields.Selector
		for _, namespace := range watched.namespaces {
			elsewhere = append(elsewhere, fields.OneTermNotEqualSelector("metadata.namespace", namespace))
		}

		reported := map[types.UID]string{}
		wait.UntilWithContext(ctx, func(ctx context.Context) {
			var list cephv1.CephClusterList
			if err := p.live.List(ctx, &list, client.MatchingFieldsSelector{Selector: fields.AndSelectors(elsewhere...)}); err != nil {
				return // the operator may be limited to its own namespace
			}

			for i := range list.Items {
				cl := &list.Items[i]
				message := whyUnserved(p.operator.Namespace, cl.Namespace, *desired()).String()
				if !unclaimed(cl) || reported[cl.UID] == message {
					continue
				}
				// If the write is forbidden, the log is the only place for the message.
				err := setUnserved(ctx, p.live, cl, message)
				if err == nil || apierrors.IsForbidden(err) {
					reported[cl.UID] = message
					p.log.Info(message, "cephcluster", cl.Namespace+"/"+cl.Name)
				}
			}
		}, unservedAfter)
		return nil
	}
}

// unclaimed reports whether a CephCluster shows no trace of any operator, although it is old enough to have been reconciled.
// A cluster with a do-not-reconcile label does not count.
func unclaimed(cl *cephv1.CephCluster) bool {
	hadTime := time.Since(cl.CreationTimestamp.Time) >= unservedAfter
	hasOtherCondition := slices.ContainsFunc(cl.Status.Conditions, func(c cephv1.Condition) bool { return c.Reason != reasonNotServed })
	takenUp := cl.Status.Phase != "" || len(cl.Finalizers) > 0 || hasOtherCondition
	return hadTime && !takenUp && !kube.Skipped(cl)
}

// whyUnserved returns the problem of a CephCluster in namespace, which the operator in namespace own does not watch.
func whyUnserved(own, namespace string, wanted scope) cephv1.Problem {
	problem := cephv1.Problem{Message: "the operator in namespace " + own}
	switch {
	case len(wanted.namespaces) == 0 || slices.Contains(wanted.namespaces, namespace):
		problem.Message += " has no permissions in namespace " + namespace
		problem.Remedy = advice.Do("install the chart rook-ceph-cluster there, or apply common-second-cluster.yaml from the release's manifests for it")
	case len(wanted.namespaces) == 1:
		problem.Message += " watches only its own namespace"
		problem.Remedy = advice.Do("set %s or the chart value currentNamespaceOnly to false, or install an operator in namespace %s", envCurrentOnly, namespace)
	default:
		problem.Message += " does not watch namespace " + namespace
		problem.Remedy = advice.Do("add it to %s or the chart value watchNamespaces", envWatch)
	}
	return problem
}

// setUnserved writes message into a CephCluster's status and Ready condition. It fails if the cluster has changed since it was read.
// It leaves out status.problems, because the admission policy lets the operator write nothing else outside its namespaces.
func setUnserved(ctx context.Context, live client.Client, cl *cephv1.CephCluster, message string) error {
	if cl.Status.Message == message {
		return nil
	}

	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"resourceVersion": cl.ResourceVersion},
		"status": map[string]any{"message": message, "conditions": []cephv1.Condition{{
			Type: cephv1.ConditionReady, Status: corev1.ConditionFalse, Reason: reasonNotServed, Message: message,
			LastHeartbeatTime: metav1.Now(), LastTransitionTime: metav1.Now(),
		}}},
	})
	if err != nil {
		return err
	}
	return live.Status().Patch(ctx, cl, client.RawPatch(types.MergePatchType, patch))
}

package csi

import (
	"context"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/source"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// Reasons of a Driver that replaces pods which Rook runs itself.
const (
	ReasonTakeoverBlocked = "TakeoverBlocked"
	ReasonTakingOver      = "TakingOver"
)

// converter creates a Driver for each CSI plugin that Rook runs itself. It never changes an existing Driver. Its only key
// is the ConfigMap ceph-csi-config of the operator's namespace, and its observed state is the list of objects to create.
type converter struct{ live client.Reader }

func converterParts(env kit.Env, files *store.Store, opt Options) (kit.Controller[*corev1.ConfigMap, []kit.Object], kit.Options) {
	keys := []kit.Key{filesKey(opt.OperatorNamespace)}
	toOperator := func(context.Context, client.Reader, client.Object) []kit.Key { return keys }
	return converter{env.Live}, kit.Options{
		Name:    "csi-takeover",
		Report:  kit.Report{None: true},
		Keys:    func(context.Context, client.Reader) ([]kit.Key, error) { return keys, nil },
		Watches: []kit.Watch{{Object: &csiv1.Driver{}, Map: toOperator, When: kube.Gone()}},
		Sources: []source.Source{files.Source(opt.onlyPluginConfig)},
	}
}

// onlyPluginConfig selects the ConfigMap of Rook's plugins.
func (o Options) onlyPluginConfig(_ context.Context, cm *corev1.ConfigMap) []kit.Key {
	if cm.Namespace != o.OperatorNamespace || cm.Name != former.PluginConfigMap {
		return nil
	}
	return []kit.Key{filesKey(cm.Namespace)}
}

// New implements kit.Controller.
func (converter) New() *corev1.ConfigMap { return &corev1.ConfigMap{} }

// Fetch implements kit.Keyed.
func (converter) Fetch(_ context.Context, key kit.Key) (*corev1.ConfigMap, error) {
	return store.Empty(key.Namespace), nil
}

// Observe implements kit.Controller.
func (c converter) Observe(ctx context.Context, cm *corev1.ConfigMap) ([]kit.Object, error) {
	plugins, err := former.ReadPlugins(ctx, c.live, cm.Namespace)
	if err != nil {
		return nil, err
	}
	return plugins.Successors(ctx, c.live)
}

// Plan implements kit.Controller.
func (converter) Plan(_ *corev1.ConfigMap, successors []kit.Object) kit.Plan {
	return kit.Plan{Create: successors}
}

// Teardown implements kit.Controller.
func (converter) Teardown(*corev1.ConfigMap, []kit.Object) kit.Plan { return kit.Plan{} }

// observeTakeover reads what is left of the plugin of Rook that the Driver replaces. It reads live, and is the last step
// of Observe, because Rook's pods may be deleted right afterwards.
func (c *driverController) observeTakeover(ctx context.Context, driver *csiv1.Driver, state *driverState) error {
	if driver.Namespace != c.opt.OperatorNamespace {
		return nil
	}

	driverRuns := state.daemonSet != nil && state.csiDriverHasOwner()
	var err error
	state.takeover, err = former.ReadTakeover(ctx, c.live, client.ObjectKeyFromObject(driver), driverRuns)
	if err != nil {
		return err
	}
	if state.takeover == nil {
		return nil
	}

	notAwaited := func(pod corev1.Pod) bool { return !endsSoon(&pod, kit.Now(ctx)) }
	state.takeover.NodePods = slices.DeleteFunc(state.takeover.NodePods, notAwaited)
	state.takeover.ControllerPods = slices.DeleteFunc(state.takeover.ControllerPods, notAwaited)
	return nil
}

// csiDriverHasOwner reports whether the CSIDriver belongs to a Driver.
func (s driverState) csiDriverHasOwner() bool {
	return s.csiDriver != nil && s.csiDriver.Annotations[layout.OwnerRefAnnotation] != ""
}

// planTakeover returns the next step in replacing Rook's pods. The wait is nil once the Driver's own pods may start.
func (s driverState) planTakeover() ([]kit.Action, *kit.Wait) {
	takeover := s.takeover
	if takeover == nil {
		return nil, nil
	}

	step := func(message string) *kit.Wait {
		return &kit.Wait{Reason: ReasonTakingOver, Message: message, For: time.Second}
	}
	pods := slices.Concat(takeover.NodePods, takeover.ControllerPods)
	var actions []kit.Action

	// The cases are the steps of the takeover, in order.
	switch {
	case len(takeover.Blockers) > 0:
		return nil, takeoverBlocked(takeover.Blockers)
	// Our pods could not reach the clusters yet, so Rook's pods keep running.
	case !takeover.Imported:
		wait := step("waiting until ConfigMap " + clusterconfig.ConfigMapName + " has the clusters of Rook's pods")
		wait.Remedy = advice.Do("find the ClientProfile that is not ready").Command("kubectl get clientprofiles --all-namespaces")
		wait.For = prerequisitePoll
		return nil, wait
	case takeover.HasNodePlugin && s.daemonSet != nil:
		// Rook's registrars remove the shared socket when they stop, so ours have to start after that.
		return []kit.Action{kit.Delete{Object: s.daemonSet}}, step("stopping the node plugin, because Rook has started its own again")
	case len(takeover.Objects) > 0:
		// The kubelet keeps to the grace period of a pod's first deletion, so we delete the pods before the garbage collector
		// does. A Deployment would replace a deleted pod at once, so it goes before its pods. A DaemonSet replaces a pod only
		// when that pod is gone, so its pods can go first.
		for _, obj := range takeover.Objects {
			remove := []kit.Action{kit.Delete{Object: obj}}
			switch obj.(type) {
			case *appsv1.Deployment:
				remove = append(remove, stopPods(takeover.ControllerPods)...)
			case *appsv1.DaemonSet:
				remove = append(stopPods(takeover.NodePods), remove...)
			}
			actions = append(actions, remove...)
		}
		return actions, step("stopping Rook's pods")
	case len(pods) > 0:
		// If the garbage collector has deleted a pod first, shortening its grace period still ends the wait sooner.
		return stopPods(pods), step("Rook's pod " + pods[0].Name + " is still stopping")
	}
	return nil, nil
}

// takeoverGrace is the grace period of Rook's pods, in seconds. The driver and its sidecars exit on SIGTERM, but the log
// collector ignores it, and would hold up every new mount for 30 seconds.
const takeoverGrace = 2

// stopPods deletes pods with takeoverGrace. It skips those that are already terminating with a grace period that is no
// longer.
func stopPods(pods []corev1.Pod) (actions []kit.Action) {
	for _, pod := range pods {
		if pod.DeletionTimestamp == nil || ptr.Deref(pod.DeletionGracePeriodSeconds, 0) > takeoverGrace {
			// The garbage collector and the kubelet change these pods too, and a conflict would only lose time.
			pod.ResourceVersion = ""
			actions = append(actions, kit.Delete{Object: &pod, GraceSeconds: new(int64(takeoverGrace))})
		}
	}
	return actions
}

func takeoverBlocked(blockers []former.Blocker) *kit.Wait {
	var report kit.Plan
	for _, b := range blockers {
		report.Await(&kit.Wait{
			Reason: ReasonTakeoverBlocked, Severity: cephv1.Blocked, For: time.Minute,
			Message: "Rook's pods keep serving this driver: " + kit.Name(b.Object) + ": " + b.Problem,
			Remedy:  b.Remedy.Guide("reference/migration.md#the-csi-takeover"),
		})
	}
	return report.Wait
}

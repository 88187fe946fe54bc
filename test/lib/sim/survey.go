package sim

import (
	"context"
	"encoding/json"
	"maps"
	"net"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/castellan-storage/castellan/internal/node/mon/monmap"
	"github.com/castellan-storage/castellan/internal/node/osd/prepare"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/storage/earlier"
)

// Survey simulates castellan-node survey in a pod, which reads a mon's PVC or else its node. The stores of the mons
// in current.Members equal current, and those of removed mons are older. fsid selects the OSDs.
func (w *World) Survey(p *corev1.Pod, fsid string, current wire.FoundStore) (survey wire.Survey) {
	w.mu.Lock()
	defer w.mu.Unlock()
	pvc := p.Spec.Volumes[0].PersistentVolumeClaim
	for _, name := range slices.Sorted(maps.Keys(w.stores)) {
		id, _, _ := strings.Cut(name, "@")
		onOtherPVC := pvc != nil && pvc.ClaimName != "rook-ceph-mon-"+id
		if name != storeOf(id, p) || onOtherPVC || w.lostStores.Lost[name] {
			continue
		}
		store := current
		store.ID = id
		store.Address = net.JoinHostPort(w.ips["rook-ceph-mon-"+id], "6789")
		store.InUse = slices.Contains(w.Ceph.RunningMons(), id)
		if !slices.Contains(current.Members, id) {
			store.Version--
		}
		survey.Stores = append(survey.Stores, store)
	}
	if pvc == nil {
		scanned := w.nodes[p.Spec.NodeName].scan()
		survey.OSDs = prepare.Survey(scanned.Found, scanned.Devices, fsid)
	}
	return survey
}

// LeaveStore puts the store of another cluster's mon into a node's dataDirHostPath. An fsid of "" removes it.
func (w *World) LeaveStore(node, id, fsid string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.foreignStores[node] = labels.Merge(w.foreignStores[node], labels.Set{id: fsid})
	w.needsStep.Store(true)
}

// storeCheck simulates castellan-node find-stores, which the kubelet repeats while it fails.
func (w *World) storeCheck(ctx context.Context, p *corev1.Pod) error {
	if p.Labels["app"] != earlier.App || p.Status.Phase == corev1.PodSucceeded || !w.CanRun(p) {
		return nil
	}
	found := w.dataDir(p.Spec.NodeName)
	message, err := json.Marshal(found)
	if err != nil {
		return err
	}

	end := &corev1.ContainerStateTerminated{Message: string(message), FinishedAt: metav1.NewTime(w.now())}
	if len(found.Stores) == 0 {
		p.Status.Phase = corev1.PodSucceeded
		return w.ended(ctx, p, corev1.ContainerStatus{State: corev1.ContainerState{Terminated: end}})
	}
	end.ExitCode = monmap.ExitStoreForeign
	p.Status.Phase = corev1.PodRunning
	return w.ended(ctx, p, corev1.ContainerStatus{
		State:                corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}},
		LastTerminationState: corev1.ContainerState{Terminated: end},
	})
}

func (w *World) dataDir(node string) wire.DataDir {
	w.mu.Lock()
	defer w.mu.Unlock()
	found := wire.DataDir{Stores: labels.Merge(w.foreignStores[node], nil)}
	maps.DeleteFunc(found.Stores, func(_, fsid string) bool { return fsid == "" })
	for name := range w.stores {
		if id, onNode := strings.CutSuffix(name, "@"+node); onNode && !w.lostStores.Lost[name] {
			found.Stores[id] = w.Ceph.FSID()
		}
	}
	return found
}

// inMaintenance reports whether a pod has the labels and volumes of a daemon, but does not run it.
func inMaintenance(p *corev1.Pod) bool {
	return len(p.Spec.Containers) == 1 && slices.Equal(p.Spec.Containers[0].Command, []string{"sleep", "infinity"})
}

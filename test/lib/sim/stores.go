package sim

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
)

// lostStores tracks lost mon stores and their consequences.
type lostStores struct {
	// Lost are the stores that no longer exist.
	Lost map[string]bool
	// Notes holds, by pod UID, the joined mons that the pod first read from the ConfigMap. A real
	// kubelet propagates updates after a delay.
	Notes map[types.UID][]string
	// Empty are the mons that have begun with an empty store and found no quorum.
	Empty map[string]bool
	// Second is set if those mons formed their own quorum.
	Second bool
}

func newLostStores() lostStores {
	return lostStores{Lost: map[string]bool{}, Notes: map[types.UID][]string{}, Empty: map[string]bool{}}
}

// storeOf names the store of a mon: it is on the node, or on a volume that goes along.
func storeOf(id string, p *corev1.Pod) string {
	if slices.ContainsFunc(p.Spec.Volumes, func(v corev1.Volume) bool { return v.PersistentVolumeClaim != nil }) {
		return id
	}
	return id + "@" + p.Spec.NodeName
}

// LoseStore deletes a mon's store and restarts the mon, as reinstalling its node would.
func (w *World) LoseStore(id string) error { return w.moveStore(id, true) }

// PutStoreBack brings a store back that was lost.
func (w *World) PutStoreBack(id string) error { return w.moveStore(id, false) }

func (w *World) moveStore(id string, lose bool) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for store := range w.stores {
		if store != id && !strings.HasPrefix(store, id+"@") {
			continue
		}
		if lose {
			w.lostStores.Lost[store] = true
			w.Ceph.StopMon(id)
		} else {
			delete(w.lostStores.Lost, store)
			delete(w.lostStores.Empty, id)
		}
		w.needsStep.Store(true)
		return nil
	}
	return fmt.Errorf("mon %s has no store", id)
}

// HasLostStore reports whether a store of a mon is lost.
func (w *World) HasLostStore(id string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for store := range w.lostStores.Lost {
		if store == id || strings.HasPrefix(store, id+"@") {
			return true
		}
	}
	return false
}

// SecondCluster reports whether mons with empty stores formed a quorum, replacing the cluster with
// an empty one.
func (w *World) SecondCluster() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.lostStores.Second
}

// joinedKeyOf returns the mon endpoints key that a pod's init container reads before creating a
// store, or "".
func joinedKeyOf(p *corev1.Pod) string {
	for _, v := range p.Spec.Volumes {
		if v.ConfigMap != nil && v.ConfigMap.Name == "rook-ceph-mon-endpoints" && len(v.ConfigMap.Items) == 1 {
			return v.ConfigMap.Items[0].Key
		}
	}
	return ""
}

// monUp reports whether a mon's pod starts. A mon that has joined before refuses to recreate a
// missing store.
func (w *World) monUp(ctx context.Context, p *corev1.Pod, up bool) (bool, error) {
	id := p.Labels["ceph_daemon_id"]
	w.mu.Lock()
	lost := w.lostStores.Lost[storeOf(id, p)]
	_, read := w.lostStores.Notes[p.UID]
	w.mu.Unlock()
	if !up || !lost || joinedKeyOf(p) == "" {
		p.Status.InitContainerStatuses = nil
		return up, nil
	}
	if !read {
		var list corev1.ConfigMap
		if err := w.c.Get(ctx, client.ObjectKey{Namespace: w.ns, Name: "rook-ceph-mon-endpoints"}, &list); client.IgnoreNotFound(err) != nil {
			return false, err
		}
		w.mu.Lock()
		w.lostStores.Notes[p.UID] = strings.Split(list.Data[joinedKeyOf(p)], ",")
		w.mu.Unlock()
	}
	if !w.refuses(p) {
		p.Status.InitContainerStatuses = nil
		return true, nil
	}
	if len(p.Status.InitContainerStatuses) > 0 {
		return false, nil
	}
	p.Status.Conditions = nil // so that it is written
	p.Status.InitContainerStatuses = []corev1.ContainerStatus{{
		Name: "init-mon-fs", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}},
		LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 87, Reason: "Error", Message: "its store is gone"}},
	}}
	return false, nil
}

// refuses reports whether a mon's pod has found that its store is gone.
func (w *World) refuses(p *corev1.Pod) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	id := p.Labels["ceph_daemon_id"]
	if !w.lostStores.Lost[storeOf(id, p)] || joinedKeyOf(p) == "" {
		return false
	}
	joined, read := w.lostStores.Notes[p.UID]
	return !read || slices.Contains(joined, id)
}

// beginsEmpty reports whether a mon started with an empty store and is waiting for peers. It syncs
// from a quorum if there is one; otherwise enough empty mons form their own.
func (w *World) beginsEmpty(id string, p *corev1.Pod) bool {
	store := storeOf(id, p)
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.lostStores.Lost[store] {
		return false
	}
	if _, err := cephmon.New(w.Ceph).QuorumStatus(context.Background()); err == nil {
		delete(w.lostStores.Lost, store)
		delete(w.lostStores.Empty, id)
		return false
	}
	w.lostStores.Empty[id] = true
	known := map[string]bool{}
	for s := range w.stores {
		mon, _, _ := strings.Cut(s, "@")
		known[mon] = true
	}
	w.lostStores.Second = w.lostStores.Second || 2*len(w.lostStores.Empty) > len(known)
	return true
}

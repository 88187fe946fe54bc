package sim

import (
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/node/osd/prepare"
	"github.com/castellan-storage/castellan/internal/node/wire"
)

// Survey simulates castellan-node survey in a pod, which reads a mon's PVC or else its node. The stores of the mons
// in current.Members equal current, and those of removed mons are older.
func (w *World) Survey(p *corev1.Pod, current wire.FoundStore) (survey wire.Survey) {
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
		store.InUse = slices.Contains(w.Ceph.RunningMons(), id)
		if !slices.Contains(current.Members, id) {
			store.Version--
		}
		survey.Stores = append(survey.Stores, store)
	}
	if pvc == nil {
		scanned := w.nodes[p.Spec.NodeName].scan()
		survey.OSDs, _ = prepare.Results(scanned.Found, scanned.Devices, current.FSID)
	}
	return survey
}

// inMaintenance reports whether a pod has the labels and volumes of a daemon, but does not run it.
func inMaintenance(p *corev1.Pod) bool {
	return len(p.Spec.Containers) == 1 && slices.Equal(p.Spec.Containers[0].Command, []string{"sleep", "infinity"})
}

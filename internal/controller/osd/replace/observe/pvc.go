package observe

import (
	"cmp"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// readPVCs reads the old and new volumes of an OSD on PVCs.
func (s *facts) readPVCs(snapshot *view.View, deployment *appsv1.Deployment, observed *Observed) {
	old := s.Saved.Record
	s.PVCs.Preserve = spec.Preserved(deployment)
	s.PodProblem = diagnose.Deployment(deployment, snapshot.Pods)
	if !old.Volumes.Portable && !kube.NodeReady(snapshot.Nodes[s.Saved.Node]) {
		s.NodeProblem = "node " + s.Saved.Node + " is missing or not ready"
	}

	oldPVCs := snapshot.Sets.Remaining(old)
	for _, pvc := range oldPVCs {
		s.Hold = cmp.Or(s.Hold, kit.HoldDestruction(pvc))
	}

	// The old PVCs are disposed of one at a time.
	if len(oldPVCs) > 0 {
		s.PVCs.Old = oldPVCs[0].Name
		observed.OldPVC = oldPVCs[0]
		for i := range snapshot.Pods {
			pod := &snapshot.Pods[i]
			if pod.Labels[names.PVCLabel] == old.Volumes.Data && kube.PodEnded(pod) {
				observed.EndedPods = append(observed.EndedPods, pod)
			}
		}
	}

	// The successor is the record on the new PVCs. It has no uuid until an OSD is created on them. Before that, in a replacement
	// in place, their prepare Job only checks that they are blank.
	if successor, ok := snapshot.Sets.SuccessorOf(old); ok {
		s.PVCs.New = successor.Volumes.Data
		s.NewOSDFound = successor.ID == s.ID && successor.UUID != "" && successor.UUID == s.UUID
		unused := snapshot.Sets.Remaining(successor.OSD)
		if s.Saved.InPlace && successor.UUID == "" && len(unused) > 0 {
			_, s.PVCs.NewUsable, _ = kube.JobEnd(snapshot.Jobs[spec.JobName(successor.Volumes.Data)])
			s.DiskQuestion = pvcCheckFailure(snapshot, successor.Volumes.Data)
			s.PVCs.Unused = unused[0].Name
			observed.UnusedPVC = unused[0]
		}
	}

	// If the new uuid is not on the new PVCs but on some other disk, the id has been reused.
	for _, record := range snapshot.OSDs[s.ID].Disks {
		if !s.NewOSDFound && record.UUID == s.UUID && record.UUID != old.UUID {
			s.FoundOnOtherNode = record.Node
		}
	}

	deviceSet, err := deviceset.Resolve(s.cluster, old.Volumes.Set)
	if err != nil {
		s.PVCs.SetProblem = err.Error()
		return
	}
	s.PVCs.SetProblem = deviceSet.Refusal(snapshot.OwnClasses.Refusal)

	// A migration waits while the KMS fails. A replacement goes ahead, because it is the way to save the data when a KMS
	// is lost.
	if s.Operation == spec.Migrate && deviceSet.Encrypted && s.kmsFailing {
		s.PVCs.SetProblem = osdkey.Unavailable
	}

	// The new OSD inherits the class and the encryption of the old one. Only a migration can drop the encryption.
	old.DeviceClass = s.Saved.Before.Class
	old.Encrypted = old.Encrypted && s.Operation != spec.Migrate
	observed.NewPVC = deviceSet.Successor(snapshot.PodInputs, snapshot.Sets, old)

	// Until the destroy, Match carries the size of the new volume, so that a volume that is too small is refused in time.
	if s.Operation != spec.Remove && s.UUID == old.UUID {
		s.Match = newVolume(snapshot.Sets.PVCs[old.Volumes.Data], cmp.Or(snapshot.Sets.PVCs[s.PVCs.New], observed.NewPVC))
	}
}

// newVolume returns a Match with the size of the PVC successor, which replaces the PVC old. It returns nil if that size is not
// known. old may be nil.
func newVolume(old, successor *corev1.PersistentVolumeClaim) *wire.Match {
	if size := successor.Status.Capacity.Storage(); !size.IsZero() {
		return &wire.Match{Device: "PVC " + successor.Name, Size: uint64(size.Value())}
	}

	// The PVC has no volume yet. A local volume can be far larger than the request, so the request is taken as the size only if it
	// is lower than that of the old PVC.
	request := successor.Spec.Resources.Requests.Storage()
	if old == nil || request.Cmp(*old.Spec.Resources.Requests.Storage()) >= 0 {
		return nil
	}
	return &wire.Match{Device: "the new data PVC", Size: uint64(request.Value())}
}

// pvcCheckFailure returns why the Job that checks a new PVC has failed, or "".
func pvcCheckFailure(snapshot *view.View, pvc string) string {
	job := snapshot.Jobs[spec.JobName(pvc)]
	if _, succeeded, ended := kube.JobEnd(job); succeeded || !ended {
		return ""
	}
	return "Job " + job.Name + " " + cmp.Or(diagnose.Job(job, snapshot.Pods).Problem, "has failed")
}

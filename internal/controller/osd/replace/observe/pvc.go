package observe

import (
	"cmp"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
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
	if !old.Volumes.Portable && !nodeReady(snapshot, s.Saved.Node) {
		s.NodeProblem = "node " + s.Saved.Node + " is missing or not ready"
	}

	if left := snapshot.Sets.Remaining(old); len(left) > 0 {
		s.PVCs.Old = left[0].Name
		observed.OldPVC = left[0]
		for i := range snapshot.Pods {
			pod := &snapshot.Pods[i]
			if pod.Labels[names.PVCLabel] == old.Volumes.Data && kube.PodEnded(pod) {
				observed.EndedPods = append(observed.EndedPods, pod)
			}
		}
	}

	if successor, ok := snapshot.Sets.SuccessorOf(old); ok {
		s.PVCs.New = successor.Volumes.Data
		s.NewOSDFound = successor.ID == s.ID && successor.UUID != "" && successor.UUID == s.UUID
		unused := snapshot.Sets.Remaining(successor.OSD)
		if s.Saved.InPlace && successor.UUID == "" && len(unused) > 0 {
			_, s.PVCs.NewUsable, _ = kube.JobEnd(snapshot.Jobs[spec.JobName(successor.Volumes.Data)])
			s.DiskQuestion = checkFailure(snapshot, successor.Volumes.Data)
			s.PVCs.Unused = unused[0].Name
			observed.UnusedPVC = unused[0]
		}
	}

	for _, record := range snapshot.OSDs[s.ID].Disks {
		if !s.NewOSDFound && record.UUID == s.UUID && record.UUID != old.UUID {
			s.FoundOnOtherNode = record.Node
		}
	}

	set, err := deviceset.Resolve(s.cluster, old.Volumes.Set)
	if err != nil {
		s.PVCs.SetProblem = err.Error()
		return
	}
	s.PVCs.SetProblem = set.Refusal(snapshot.OwnClasses.Refusal)

	// A migration waits while the KMS fails. A replacement goes ahead, because it is the way to save the data when a KMS
	// is lost.
	if s.Operation == spec.Migrate && set.Encrypted && s.kmsFailing {
		s.PVCs.SetProblem = osdkey.Unavailable
	}

	// The new OSD inherits the class and the encryption of the old one. Only a migration can drop the encryption.
	old.DeviceClass = s.Saved.Before.Class
	old.Encrypted = old.Encrypted && s.Operation != spec.Migrate
	observed.NewPVC = set.Successor(snapshot.PodInputs, snapshot.Sets, old)

	if s.Operation != spec.Remove && s.UUID == old.UUID {
		s.Match = newVolume(snapshot.Sets.PVCs[old.Volumes.Data], cmp.Or(snapshot.Sets.PVCs[s.PVCs.New], observed.NewPVC))
	}
}

// newVolume returns the size of the volume that replaces the volume of the PVC old, or nil if that size is not known. old may be nil.
func newVolume(old, successor *corev1.PersistentVolumeClaim) *wire.Match {
	if size := successor.Status.Capacity.Storage(); !size.IsZero() {
		return &wire.Match{Device: "PVC " + successor.Name, Size: uint64(size.Value())}
	}

	// A local volume can be far larger than the request, so the request counts only if it has been lowered.
	request := successor.Spec.Resources.Requests.Storage()
	if old == nil || request.Cmp(*old.Spec.Resources.Requests.Storage()) >= 0 {
		return nil
	}
	return &wire.Match{Device: "the new data PVC", Size: uint64(request.Value())}
}

// checkFailure returns why the Job that checks a new PVC has failed, or "".
func checkFailure(snapshot *view.View, pvc string) string {
	job := snapshot.Jobs[spec.JobName(pvc)]
	if _, succeeded, ended := kube.JobEnd(job); succeeded || !ended {
		return ""
	}
	return "Job " + job.Name + " " + cmp.Or(diagnose.Job(job, snapshot.Pods).Problem, "has failed")
}

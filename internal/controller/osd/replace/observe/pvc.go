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
func (s *facts) readPVCs(v *view.View, d *appsv1.Deployment, observed *Observed) {
	old := s.Saved.Record
	s.PVCs.Preserve = spec.Preserved(d)
	s.PodProblem = diagnose.Deployment(d, v.Pods)
	if !old.Volumes.Portable && !nodeReady(v, s.Saved.Node) {
		s.NodeProblem = "node " + s.Saved.Node + " is missing or not ready"
	}

	if left := v.Sets.Remaining(old); len(left) > 0 {
		s.PVCs.Old = left[0].Name
		observed.OldPVC = left[0]
		for i := range v.Pods {
			if p := &v.Pods[i]; p.Labels[names.PVCLabel] == old.Volumes.Data && kube.PodEnded(p) {
				observed.EndedPods = append(observed.EndedPods, p)
			}
		}
	}

	if successor, ok := v.Sets.SuccessorOf(old); ok {
		s.PVCs.New = successor.Volumes.Data
		s.NewOSDFound = successor.ID == s.ID && successor.UUID != "" && successor.UUID == s.UUID
		if unused := v.Sets.Remaining(successor.OSD); s.Saved.InPlace && successor.UUID == "" && len(unused) > 0 {
			_, s.PVCs.NewUsable, _ = kube.JobEnd(v.Jobs[spec.JobName(successor.Volumes.Data)])
			s.DiskQuestion = checkFailure(v, successor.Volumes.Data)
			s.PVCs.Unused = unused[0].Name
			observed.UnusedPVC = unused[0]
		}
	}

	for _, r := range v.OSDs[s.ID].Disks {
		if !s.NewOSDFound && r.UUID == s.UUID && r.UUID != old.UUID {
			s.FoundOnOtherNode = r.Node
		}
	}

	set, err := deviceset.Resolve(s.cluster, old.Volumes.Set)
	if err != nil {
		s.PVCs.SetProblem = err.Error()
		return
	}
	s.PVCs.SetProblem = set.Refusal(v.OwnClasses.Refusal)

	// A migration waits while the KMS fails. A replacement goes ahead, because it is the way to save the data when a KMS
	// is lost.
	if s.Operation == spec.Migrate && set.Encrypted && s.kmsFailing {
		s.PVCs.SetProblem = osdkey.Unavailable
	}

	// The new OSD inherits the class and the encryption of the old one. Only a migration can drop the encryption.
	old.DeviceClass = s.Saved.Before.Class
	old.Encrypted = old.Encrypted && s.Operation != spec.Migrate
	observed.NewPVC = set.Successor(v.PodInputs, v.Sets, old)

	if s.Operation != spec.Remove && s.UUID == old.UUID {
		s.Match = newVolume(v.Sets.PVCs[old.Volumes.Data], cmp.Or(v.Sets.PVCs[s.PVCs.New], observed.NewPVC))
	}
}

// newVolume returns the size of the volume that replaces that of a PVC, or nil if that is not known. old may be nil.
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
func checkFailure(v *view.View, pvc string) string {
	job := v.Jobs[spec.JobName(pvc)]
	if _, succeeded, ended := kube.JobEnd(job); succeeded || !ended {
		return ""
	}
	return "Job " + job.Name + " " + cmp.Or(diagnose.Job(job, v.Pods).Problem, "has failed")
}

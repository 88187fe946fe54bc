package deviceset

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/jobs"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

const (
	// retryAfter is the delay before a failed prepare Job is repeated.
	retryAfter = 5 * time.Minute
	// pendingAfter is how long a volume may take to be provisioned before that counts as a problem.
	pendingAfter = 30 * time.Second
)

// prepare takes the next step towards the OSD of an unprepared member.
func (p *planner) prepare(set Set, member Member) {
	name := member.PVC.Name
	ofPVC := cephv1.Problem{Message: "PVC " + name}
	report := func(list *[]cephv1.Problem, format string, args ...any) {
		*list = append(*list, ofPVC.Because(&cephv1.Problem{Message: fmt.Sprintf(format, args...)}))
	}

	// While the OSD that this member replaces is not destroyed yet, the Job only checks the new volumes.
	checkOnly := p.awaitsDestroy(member)
	if checkOnly && !spec.DiskRequested(p.deployments[member.Replaces].Annotations, member.ID) {
		return // the replacement is being cancelled, which deletes these PVCs
	}

	var job *batchv1.Job
	if i := slices.IndexFunc(p.Jobs, func(j batchv1.Job) bool { return j.Labels[names.PVCLabel] == name }); i >= 0 {
		job = &p.Jobs[i]
	}

	// A prepare pod reports the new OSD when it ends. If one has, recording the OSD is all that is left to do.
	podActive := false
	podRunning := false
	for i := range p.Pods {
		pod := &p.Pods[i]
		if pod.Labels[names.PVCLabel] != name {
			continue
		}
		nodeIndex := slices.IndexFunc(p.Nodes, func(n corev1.Node) bool { return n.Name == pod.Spec.NodeName })
		found, reported := p.reportedOSD(member, pod)
		if reported && nodeIndex >= 0 {
			p.recordOSD(member, found, &p.Nodes[nodeIndex])
			return
		}
		podActive = podActive || !kube.PodEnded(pod)
		podRunning = podRunning || pod.Status.Phase == corev1.PodRunning
	}

	unbound, allPVCsExist := p.createVolumes(set, member)
	hasKey := slices.ContainsFunc(p.Secrets, func(s corev1.Secret) bool { return s.Name == spec.JobName(name) })
	if !hasKey {
		// The key is kept until the OSD is recorded, so that every attempt registers the same OSD.
		key := cephx.Opaque(p.Cluster, spec.JobName(name), map[string][]byte{wire.KeyFile: []byte(p.Keys[name].Reveal())})
		key.Labels = map[string]string{"app": spec.PrepareApp, names.PVCLabel: name}
		key.OwnerReferences = []metav1.OwnerReference{names.CoOwner(member.PVC, corev1.SchemeGroupVersion.WithKind("PersistentVolumeClaim"))}
		p.do(kit.Create{Object: key})
	}

	refused := p.refusedNodes(set, member)
	want := p.buildPrepareJob(set, member, refused.hosts)

	// No report was recorded above. A Job that has succeeded has therefore lost its pod, and with it the report.
	_, succeeded, _ := kube.JobEnd(job)
	reportLost := succeeded && !podActive && !checkOnly

	// The Job has to be recreated if its report is lost, if one of its PVCs is gone, or if the request has changed.
	outdated := job != nil && (reportLost || !allPVCsExist || job.Labels[names.RequestLabel] != want.Labels[names.RequestLabel])
	policy := jobs.Policy{Retry: retryAfter, OtherRequest: outdated}
	if outdated && !podRunning && wipeWithdrawn(job, p.WipeExcept) {
		policy.Access = jobs.Interruptible // its pod may wait long for its volumes, and would then wipe them
	}

	run := jobs.Evaluate(want.Name, job, p.Pods, p.Now, policy)
	failed := run.State == jobs.Failed || run.State == jobs.Due
	if run.Problem != nil && refused.why != "" {
		run.Problem.Message += "; " + refused.why
	}

	// The order of the cases matters. The Job is created only if no earlier case objects, and a failed wipe is tested before
	// run.Delete, which would repeat it.
	switch {
	case job == nil && refused.all:
		report(&p.Broken, "%s", refused.why)
	case run.State == jobs.Terminating, job == nil && (podActive || !allPVCsExist):
		report(&p.Busy, "waiting for its other PVCs, or for an earlier prepare pod to stop")
	case job == nil && member.Encrypted && !p.Unlockable.Has(name):
		report(&p.Busy, osdkey.Unavailable)
	case job == nil:
		p.do(kit.Create{Object: want})
		report(&p.Busy, "its OSD is being prepared")
	case failed && strings.HasPrefix(run.Error, wire.WipeFailed):
		// The wipe is not retried, because a retry could catch the OSDs of a running cluster while they restart.
		retry := advice.Do("delete Job %s to try again", job.Name).Kubectl(job.Namespace, "delete job %s", job.Name)
		p.Broken = append(p.Broken, ofPVC.Because(&cephv1.Problem{Message: run.Error, Remedy: retry}))
	case run.Delete != nil:
		p.Delete = append(p.Delete, run.Delete)
		report(&p.Busy, "its prepare Job is being recreated")
	case checkOnly && succeeded:
		report(&p.Busy, "it is blank, and is prepared once osd.%d is destroyed", member.ID)
	case len(unbound) > 0 && p.Now.Sub(member.PVC.CreationTimestamp.Time) < pendingAfter:
		p.Busy = append(p.Busy, cephv1.Problem{Message: describeUnbound(unbound)})
	case len(unbound) > 0:
		ask := advice.Do("ask for the cause").Plugin(member.PVC.Namespace, "why pvc/%s", unbound[0].Name)
		p.Pending = append(p.Pending, cephv1.Problem{Message: describeUnbound(unbound), Remedy: ask}.Because(run.Problem))
	case run.State == jobs.Failed:
		failure := ptr.Deref(run.Problem, cephv1.Problem{Message: "preparing its OSD failed"})
		failure.Message += fmt.Sprintf("; Job %s is repeated every %v, or when it is deleted", job.Name, retryAfter)
		p.Broken = append(p.Broken, ofPVC.Because(&failure))
		if p.WipeErr != nil {
			report(&p.Broken, "%sno volume is wiped: %v", wire.WipeFailed, p.WipeErr)
		}
	default:
		p.Busy = append(p.Busy, ofPVC.Because(cmp.Or(run.Problem, &cephv1.Problem{Message: "its OSD is being prepared"})))
	}
}

// awaitsDestroy reports whether a member is the successor of an OSD that is replaced in place, and that is not destroyed yet.
// The member's Job then only checks the volumes, so that the old OSD is destroyed only when the new volumes are known to work.
// That takes a pod, because most volumes are bound only when their first pod is scheduled.
func (p *planner) awaitsDestroy(member Member) bool {
	old := p.deployments[member.Replaces]
	if old == nil {
		return false
	}
	accepted, _ := spec.AcceptedOf(old.Annotations)
	return accepted.InPlace
}

// wipeWithdrawn reports whether a Job was allowed to wipe the OSDs of other clusters, and that permission has changed since:
// the user has turned it off, or the list of clusters to spare is now another. wipeExcept is the current list.
func wipeWithdrawn(job *batchv1.Job, wipeExcept []string) bool {
	requested := spec.RequestOf[wire.PreparePVC](job).WipeExcept
	return len(requested) > 0 && !slices.Equal(requested, wipeExcept)
}

// createVolumes creates a member's metadata and WAL PVCs. It returns the PVCs that are not bound, and
// reports whether all exist.
func (p *planner) createVolumes(set Set, member Member) (unbound []*claim, allPVCsExist bool) {
	allPVCsExist = true
	for role, name := range member.Volumes.All() {
		pvc := p.PVCs[name]
		allPVCsExist = allPVCsExist && pvc != nil && pvc.DeletionTimestamp == nil
		switch {
		case pvc == nil && set.Templates[role] == nil:
			p.Broken = append(p.Broken, cephv1.Problem{
				Message: fmt.Sprintf("%s.volumeClaimTemplates: PVC %s still needs the template %s", set.Field, member.PVC.Name, templateName(role)),
			})
		case pvc == nil:
			p.do(kit.Create{Object: set.pvc(p.Cluster, member.Record, role, name)})
		case pvc.Status.Phase != corev1.ClaimBound:
			unbound = append(unbound, pvc)
		}
	}
	return unbound, allPVCsExist
}

func describeUnbound(pvcs []*claim) string {
	var waiting []string
	for _, pvc := range pvcs {
		waiting = append(waiting, fmt.Sprintf("PVC %s is waiting for a volume of StorageClass %q", pvc.Name, ptr.Deref(pvc.Spec.StorageClassName, "")))
	}
	return strings.Join(waiting, ", ")
}

// buildPrepareJob builds the desired prepare Job of a member. refused holds the hostname labels of the nodes that it must avoid.
func (p *planner) buildPrepareJob(set Set, member Member, refused []string) *batchv1.Job {
	volumes := *member.Volumes
	req := wire.PreparePVC{
		PVCs:        volumes.PVCs,
		FSID:        p.Cluster.FSID,
		UUID:        member.newUUID(),
		ID:          -1, // the OSD gets a new ID
		DeviceClass: set.Config.DeviceClass,
		Encrypted:   member.Encrypted,
		Adopt:       member.Template == "",
	}

	if !req.Adopt { // adoption wipes nothing
		req.WipeExcept = p.WipeExcept
	}

	// The successor in a replacement takes the ID, the class and the place of the old OSD. Any other member may be prepared
	// anywhere, even if it has a place from a replacement that was abandoned.
	if p.deployments[member.Replaces] != nil {
		req.ID = member.ID
		req.CheckOnly = p.awaitsDestroy(member)
		req.DeviceClass = member.DeviceClass
	} else {
		volumes.Host = ""
		volumes.Topology = ""
	}

	// The Job is not pinned to a node that no longer exists.
	if !slices.ContainsFunc(p.Nodes, func(n corev1.Node) bool { return n.Labels[corev1.LabelHostname] == volumes.Host }) {
		volumes.Host = ""
	}
	return spec.PVCJob(p.Cluster, &p.cl.Spec, set.StorageClassDeviceSet, &volumes, req, refused...)
}

// reportedOSD returns the OSD that a prepare pod has reported for member.
func (p *planner) reportedOSD(member Member, pod *corev1.Pod) (wire.OSD, bool) {
	found, err := reports.OSD([]byte(jobs.Output(pod)))
	if err != nil || found.FSID != p.Cluster.FSID {
		return found, false
	}

	adopted := member.Template == "" // an adopted PVC may hold an OSD with any uuid
	return found, adopted || found.UUID == member.newUUID()
}

// recordOSD stores a prepared OSD and its place, which follows from the node that prepared it.
func (p *planner) recordOSD(member Member, found wire.OSD, node *corev1.Node) {
	volumes := *member.Volumes
	volumes.Topology = selection.LowestLevel(node.Labels)
	if !volumes.Portable {
		volumes.Host = node.Labels[corev1.LabelHostname]
	}

	// A successor has the location of the old OSD already, and keeps it unless it was prepared somewhere else.
	var warning string
	movedToOtherHost := volumes.Host != member.Volumes.Host
	movedToOtherTopology := volumes.Portable && volumes.Topology != member.Volumes.Topology
	if volumes.Location == "" || movedToOtherHost || movedToOtherTopology {
		volumes.Location, warning = p.locate(node, volumes)
	}

	found.Volumes = &volumes
	found.Data.Path = spec.PVCPath(volumes.Data)
	member.OSD = found

	event := kit.Event{Reason: "OSDPrepared", Message: fmt.Sprintf("osd.%d is on PVC %s, at %s", member.ID, volumes.Data, volumes.Location)}
	if volumes.Portable {
		event.Warning = volumes.Topology == "" // without a topology label, there is no failure domain above host
		event.Message += "; portable OSDs can share a node, so pools need a failure domain above host to survive its loss"
	}
	if warning != "" {
		event.Warning = true
		event.Message += "; " + warning
	}

	change := patch("recording the OSD of", member.PVC, func(to *claim) { describe(to, member.Record) })
	p.do(kit.WithEvent{Event: event, Then: change})
}

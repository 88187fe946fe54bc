package deviceset

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/jobs"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/pvctemplate"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/device"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// maxUnprepared limits the members of a set that wait for their OSD, so that a mistyped count does not
// create PVCs without end.
const maxUnprepared = 100

// Observed is the input to Plan.
type Observed struct {
	Inventory
	Now     time.Time
	Cluster podspec.Cluster
	Nodes   []corev1.Node
	// HostLabel is the key of the node label that names a node in the CRUSH map; "" means kubernetes.io/hostname.
	HostLabel string
	// AnyTopology allows node labels that contradict each other.
	AnyTopology bool
	// Jobs, Pods and Secrets are those for preparing PVCs.
	Jobs    []batchv1.Job
	Pods    []corev1.Pod
	Secrets []corev1.Secret
	// HasRetired is true if PVCs of former OSDs have been kept. Retired has a warning for those that are no longer needed.
	HasRetired bool
	Retired    []cephv1.Problem
	// Expandable holds the names of the StorageClasses that allow volume expansion.
	Expandable map[string]bool
	// Refused says why a set must get no new OSD, by the name of the set. See Set.Refusal.
	Refused map[string]string
	// Unlockable holds the data PVCs whose encryption key works (see osdkey.Available).
	Unlockable sets.Set[string]
	// WipeExcept lists the fsids of the clusters that still exist, if the OSDs of all others may be wiped from new volumes. If it
	// is empty, nothing is wiped. WipeErr is the error that has kept the list from being read.
	WipeExcept []string
	WipeErr    error
	// Seed is a random text from which the names of new PVCs are derived.
	Seed string
	// Keys has a new cephx key for each unprepared member, by data PVC.
	Keys map[string]ceph.Secret
}

// Result holds the effects of a plan, and a problem for everything that is unfinished.
type Result struct {
	kit.Plan
	// Busy will finish by itself, Pending waits for a volume or node, and Broken for the user.
	// The caller gives them a reason and a severity.
	Busy, Pending, Broken []cephv1.Problem
}

// planner holds the input and the growing result of one call of Plan.
type planner struct {
	// Observed provides the input, including the PVCs, Members and deployments of the Inventory.
	Observed
	// Result collects the output, including Busy, Pending, Broken and the fields of kit.Plan.
	Result
	cl *cephv1.CephCluster
	// actions are independent of each other, and become Result.Do.
	actions kit.Each
	// differs describes how the OSDs differ from the spec. It becomes the condition DeviceSetsApplied.
	differs []cephv1.Problem
	// protecting holds the data PVCs of the members that get their finalizer in this plan. A second patch would conflict.
	protecting sets.Set[string]
	// refusals remembers the results of refusedNodes, by set.
	refusals map[string]refusal
}

func (p *planner) do(a kit.Action) { p.actions = append(p.actions, a) }

// reasonDiffers is the reason of the condition DeviceSetsApplied.
const reasonDiffers = "OSDsDiffer"

func (p *planner) reportDifference(message string, remedy advice.Remedy) {
	p.differs = append(p.differs, cephv1.Problem{Reason: reasonDiffers, Severity: cephv1.Warning, Message: message, Remedy: remedy})
}

// setAside returns the remedy after which a PVC is no member of a set.
func (p *planner) setAside(pvc string) advice.Remedy {
	return advice.Do("to have it ignored, remove its label %s", names.DeviceSetPVCIDLabel).
		Kubectl(p.cl.Namespace, "label pvc %s %s-", pvc, names.DeviceSetPVCIDLabel)
}

// Plan creates, prepares and expands the members of all sets, independently of each other. It deletes
// only PVCs that were never bound. Its effects require PVCs, Jobs and Deployments that were read live.
func Plan(cl *cephv1.CephCluster, observed Observed) Result {
	p := &planner{Observed: observed, cl: cl, refusals: map[string]refusal{}}
	p.deleteUnneededJobsAndKeys()
	p.protect()
	adopting := p.adopt()

	setNames := sets.New[string]()
	for _, set := range cl.Spec.Storage.StorageClassDeviceSets {
		setNames.Insert(set.Name)
	}
	for _, name := range sets.List(setNames) {
		set, err := Resolve(&cl.Spec, name)
		if err != nil {
			p.Broken = append(p.Broken, cephv1.Problem{Message: err.Error()})
		} else if !adopting.Has(name) {
			p.planSet(set)
		}
	}

	// A set that has left the spec keeps its OSDs. Only its PVCs that never got a volume are deleted.
	for _, member := range p.Members {
		if setNames.Has(member.Volumes.Set) {
			continue
		}
		discarded := p.discardIfUnbound(member)
		if !discarded {
			p.reportDifference(fmt.Sprintf("PVC %s belongs to the set %q, which is not in the spec", member.Volumes.Data, member.Volumes.Set),
				advice.Do("restore the set, or remove its OSD"))
		}
	}

	// A DB or WAL PVC whose data PVC is gone is reported, and not deleted.
	for _, name := range slices.Sorted(maps.Keys(p.PVCs)) {
		data := p.PVCs[name].Annotations[names.DataPVCAnnotation]
		if data != "" && p.PVCs[data] == nil && p.PVCs[name].DeletionTimestamp == nil {
			p.reportDifference("PVC "+name+" has lost its data PVC "+data, nil)
		}
	}

	if len(p.actions) > 0 {
		p.Do = []kit.Action{p.actions}
	}

	p.Conditions = []kit.Condition{kit.Reporting(names.ConditionDeviceSetsApplied, slices.Concat(p.differs, p.Retired)...)}
	if len(p.differs) > 0 || p.HasRetired {
		p.Next = time.Minute // StorageClasses and PGs are not watched
	}
	return p.Result
}

// deleteUnneededJobsAndKeys deletes the Jobs and keys that are no longer needed. Even a finished pod would keep its PVCs
// from being deleted.
func (p *planner) deleteUnneededJobsAndKeys() {
	done := func(obj kit.Object) bool {
		name := obj.GetLabels()[names.PVCLabel]
		record, _ := RecordOf(p.PVCs[name])
		pvcGone := p.PVCs[name] == nil || p.PVCs[name].DeletionTimestamp != nil
		prepared := record.UUID != "" || p.deployments[name] != nil
		unneeded := pvcGone || prepared
		return unneeded && obj.GetDeletionTimestamp() == nil
	}

	for i := range p.Jobs {
		if done(&p.Jobs[i]) {
			p.Delete = append(p.Delete, jobs.Ref(&p.Jobs[i]))
		}
	}
	for i := range p.Secrets {
		if done(&p.Secrets[i]) {
			p.Delete = append(p.Delete, &p.Secrets[i])
		}
	}
}

// planSet takes at most one step for each member of a set, and creates the members that its count lacks.
func (p *planner) planSet(set Set) {
	members := p.membersOf(set.Name)
	surplus := p.Surplus(p.cl, set.Name)
	nextIndex := 0
	unprepared := 0
	template := set.hash()
	refusal := p.Refused[set.Name]

	for _, member := range members {
		nextIndex = max(nextIndex, member.Volumes.Index+1)
		if member.UUID == "" {
			unprepared++
		}

		// A member is obsolete if the count no longer includes it, unless it is the successor in a replacement under way, or if the
		// set's settings have changed since it was created. It is discarded only if it has no volume yet.
		unwanted := p.deployments[member.Replaces] == nil && slices.ContainsFunc(surplus, func(s Member) bool { return s.PVC == member.PVC })
		obsolete := unwanted || member.Template != template

		// The order matters: discardIfUnbound and expand plan changes themselves, and each member gets only the first step that applies.
		switch {
		case member.PVC == nil || member.PVC.DeletionTimestamp != nil:
			continue // the daemon controller reports the missing PVC
		case member.UUID != "" && member.FSID != p.Cluster.FSID:
			p.Broken = append(p.Broken, cephv1.Problem{
				Message: fmt.Sprintf("PVC %s holds an OSD of another cluster, %s", member.PVC.Name, member.FSID),
				Remedy:  advice.Do("if you need its data, restore that cluster's Secret rook-ceph-mon").And(p.setAside(member.PVC.Name)),
			})
		case p.protecting.Has(member.Volumes.Data):
			continue // its finalizer is being added, and a second patch would conflict
		case obsolete && p.discardIfUnbound(member):
			continue // its PVCs are being deleted
		case member.CountedBy != p.cl.UID && len(members) <= set.Count:
			// The count includes all members now. Recording that allows a lower count to remove them later.
			member.CountedBy = p.cl.UID
			p.do(patch("counting", member.PVC, func(to *claim) {
				metav1.SetMetaDataAnnotation(&to.ObjectMeta, names.PVCRecordAnnotation, wire.Encode(member.Record))
			}))
		case p.expand(set, member):
			continue // its PVCs are being patched
		case member.UUID == "" && refusal != "":
			continue // reported below
		case member.UUID == "":
			p.prepare(set, member)
		default:
			p.reportUnappliedSettings(set, member)
		}
	}

	// A refused set gets no new OSD. It blocks nothing as long as it needs none.
	missing := min(set.Count-len(members), maxUnprepared-unprepared)
	if refusal != "" {
		p.reportDifference(refusal, nil)
		if missing > 0 || unprepared > 0 {
			p.Broken = append(p.Broken, cephv1.Problem{Message: refusal})
		}
		missing = 0
	}

	for i := range missing {
		record := set.newRecord(nextIndex+i, p.Seed)
		record.CountedBy = p.cl.UID
		p.do(kit.Create{Object: set.pvc(p.Cluster, record, device.RoleBlock, record.Volumes.Data)})
		p.Busy = append(p.Busy, cephv1.Problem{Message: fmt.Sprintf("set %s: creating the PVCs of index %d", set.Name, nextIndex+i)})
	}

	for _, member := range surplus {
		p.reportDifference(set.Field+".count: PVC "+member.Volumes.Data+" is to be removed with its OSD", nil)
	}
	if len(members) > set.Count && len(surplus) == 0 {
		p.reportDifference(set.Field+".count: the set had more OSDs than that when it was adopted, so none is removed",
			advice.Do("set it to %d, and lower it again if you want fewer", len(members)))
	}
}

// discardIfUnbound deletes a member's PVCs if this operator created them and none has a volume yet. It
// reports whether it deletes them.
func (p *planner) discardIfUnbound(member Member) bool {
	if member.UUID != "" || member.Template == "" {
		return false
	}

	pvcs := p.Remaining(member.OSD)
	if slices.ContainsFunc(pvcs, func(pvc *corev1.PersistentVolumeClaim) bool { return pvc.Spec.VolumeName != "" }) {
		return false
	}

	for _, pvc := range pvcs {
		// A replacement recreates its PVC under the same name, and uses the same key.
		if osdkey.HasKey(pvc) && p.deployments[member.Replaces] == nil {
			p.do(osdkey.DeletePVC(pvc))
			continue
		}
		p.Delete = append(p.Delete, pvc) // the resourceVersion precondition spares a PVC that was bound since
	}
	return true
}

// expand raises the requests of a member's PVCs to those of the templates, and reports whether it does.
func (p *planner) expand(set Set, member Member) (changed bool) {
	for role, name := range member.Volumes.All() {
		pvc := p.PVCs[name]
		template := set.Templates[role]
		if pvc == nil || template == nil || kube.Skipped(pvc) {
			continue
		}

		grow, difference := pvctemplate.Resize(pvc, template.ToPVC(), p.Expandable, "replace its OSD")
		if difference != "" {
			p.reportDifference(set.Field+".volumeClaimTemplates: "+difference, nil)
		}
		if grow {
			p.do(patch("expanding", pvc, func(to *claim) { pvctemplate.Grow(to, template.ToPVC()) }))
			changed = true
		}
	}
	return changed
}

// reportUnappliedSettings reports the settings of a set that do not apply to an existing OSD.
func (p *planner) reportUnappliedSettings(set Set, member Member) {
	var needMigration []string
	if set.Encrypted != member.Encrypted {
		needMigration = append(needMigration, "encrypted")
	}
	if set.Portable != member.Volumes.Portable {
		needMigration = append(needMigration, "portable")
	}

	pvcOfRole := maps.Collect(member.Volumes.All())
	matchesTemplates := len(pvcOfRole) == len(set.Templates)
	for role, template := range set.Templates {
		pvc := p.PVCs[pvcOfRole[role]]
		follows := pvc == nil || pvctemplate.Follows(pvc, template.ToPVC())
		matchesTemplates = matchesTemplates && pvcOfRole[role] != "" && follows
	}
	if !matchesTemplates {
		needMigration = append(needMigration, "volumeClaimTemplates")
	}

	if len(needMigration) > 0 {
		p.reportDifference(fmt.Sprintf("%s: osd.%d keeps its earlier %s until it is migrated", set.Field, member.ID, strings.Join(needMigration, " and ")), nil)
		return
	}

	// The remaining differences, such as labels, need no migration. The user can edit them on the PVC.
	for role, name := range member.Volumes.All() {
		pvc := p.PVCs[name]
		if pvc == nil {
			continue
		}
		if found := editableDifferences(pvc, set.Templates[role].ToPVC()); len(found) > 0 {
			p.reportDifference(fmt.Sprintf("%s.volumeClaimTemplates: PVC %s lacks the template's %s", set.Field, name, kit.Few(found)),
				advice.Do("add that to the PVC").Kubectl(pvc.Namespace, "edit pvc %s", name))
		}
	}
}

// editableDifferences names what a template sets, its PVC lacks, and the user can change in place. It ignores the keys that the
// operator sets itself, and the crush annotations, which are read from the template and not from the PVC.
func editableDifferences(pvc, template *corev1.PersistentVolumeClaim) []string {
	return pvctemplate.Lacking(pvc, template, func(key string) bool {
		setByOperator := key == "encrypted" || strings.HasPrefix(key, "ceph.rook.io/")
		readFromTemplate := strings.HasPrefix(key, "crush")
		return setByOperator || readFromTemplate
	})
}

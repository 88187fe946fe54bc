package replace

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// This file requests the OSD removals and migrations that follow from the CephCluster spec, and
// withdraws them when their cause is gone. swapped.go does the same for replacements.
//
// It only writes annotations, as a user would. Controller validates each request and makes
// every safety check.

const reasonInherited = "ConfirmationInherited"

// autoRemoveAfter is how long an OSD must be down and out before it is removed automatically.
const autoRemoveAfter = time.Hour

// Policy makes and withdraws automatic requests.
type Policy struct {
	access.Reader
}

// PolicyOptions returns the controller's options for kit.Register.
func PolicyOptions() kit.Options {
	toAll := kube.ToAll(&cephv1.CephClusterList{})
	return kit.Options{
		Name: "osd-policy", Gate: access.IfBootstrapped, When: access.When(), Report: kit.Report{None: true},
		Watches: []kit.Watch{
			{Object: &appsv1.Deployment{}, When: kube.Changed(), Map: view.ToClusters},
			{Object: &appsv1.Deployment{}, When: kube.SpecChanged(), Map: deviceset.OnlyMembers(toAll)},
			{Object: &appsv1.Deployment{}, When: readinessChanged(), Map: kube.OnlyApp(spec.App, toSwappingClusters)},
			{Object: &corev1.ConfigMap{}, When: swappedChanged(), Map: kube.OnlyApp(spec.App, toAll)},
			deviceset.Watch(toAll),
		},
	}
}

// PolicyOSD is an OSD that has a Deployment.
type PolicyOSD struct {
	cephosd.OSD
	Deployment *appsv1.Deployment
	// Intact is true if the OSD in the map is the one that the Deployment was made for.
	Intact    bool
	Encrypted bool
	// Excuse is a reason why the OSD may be down although its disk is sound, or "". It prevents automatic removal.
	Excuse string
	// NodeReadySince is nil if its node is missing, not ready, cordoned or in maintenance.
	NodeReadySince *time.Time
	// Safe is true if it has been down and out for long enough and is safe to destroy.
	Safe bool
	// Migrate is true if it differs from the spec and migration is confirmed. Blocker is why it
	// cannot be migrated, or "".
	Migrate bool
	Blocker string
	// Shrink is the value of names.RemoveAnnotation that a lowered count of its device set calls for, or "".
	Shrink string
	Swap   Swap
}

// PolicyState holds the inputs of one reconcile.
type PolicyState struct {
	Now time.Time
	// OSDs are sorted by id.
	OSDs []PolicyOSD
	// Clean is true if all PGs are active+clean. It is only read while migrations are pending.
	Clean bool
	// Hold is why no OSD is removed or migrated automatically now, or "".
	Hold string
}

// New implements kit.Controller.
func (*Policy) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

func migrationConfirmed(cl *cephv1.CephCluster) bool {
	return cl.Spec.Storage.Migration.Confirmation == cephv1.MigrationConfirmation
}

// autoRemovalEnabled ignores a setting that was inherited from Rook: it must have been seen unset once.
func autoRemovalEnabled(cl *cephv1.CephCluster) bool {
	return cl.Spec.RemoveOSDsIfOutAndSafeToRemove && cl.Status.SeenUnset.RemoveOSDsIfOutAndSafeToRemove
}

// Observe implements kit.Controller. It queries Ceph only if a policy is on or has left annotations.
func (c *Policy) Observe(ctx context.Context, cl *cephv1.CephCluster) (PolicyState, error) {
	observed := PolicyState{Now: kit.Now(ctx)}
	inventory, err := deviceset.Read(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return PolicyState{}, err
	}
	shrink := inventory.Requests(cl)
	deps, err := kube.List(ctx, c.Cache, &appsv1.DeploymentList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": spec.App})
	if err != nil {
		return observed, err
	}
	concernsPolicy := func(d appsv1.Deployment) bool {
		a := d.Annotations
		shrinking := shrink[d.Name] != "" || spec.Shrinking(&d)
		policyOn := migrationConfirmed(cl) || cl.Spec.RemoveOSDsIfOutAndSafeToRemove
		annotated := a[names.OSDOutSinceAnnotation] != "" || a[names.RemoveAnnotation] == spec.AutoRemove || a[names.MigrateAnnotation] == spec.AutoMigrate
		return shrinking || policyOn || annotated || concernsSwaps(cl, &d)
	}
	swapReported, err := c.anySwapReported(ctx, cl.Namespace)
	if err != nil {
		return PolicyState{}, err
	}
	if !swapReported && !slices.ContainsFunc(deps.Items, concernsPolicy) {
		return observed, nil
	}
	v, err := view.Read(ctx, c.Reader, cl)
	if err != nil {
		return PolicyState{}, err
	}
	if v.Unreachable != "" {
		return PolicyState{}, fmt.Errorf("reading the OSD map: %s", v.Unreachable)
	}
	ctx, cancel := context.WithTimeout(ctx, view.CephTimeout)
	defer cancel()
	if observed.Hold, err = c.readHold(ctx, cl); err != nil {
		return PolicyState{}, err
	}
	unlockable, err := osdkey.Available(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return PolicyState{}, err
	}
	keptDown, err := readKeptDown(ctx, v)
	if err != nil {
		return PolicyState{}, err
	}
	osdsUnfinished := cl.Status.Components[names.ComponentOSD].State != cephv1.ComponentReady
	for _, id := range slices.Sorted(maps.Keys(v.Deployments)) {
		o := readPolicyOSD(cl, v, id)
		if !bool(o.Up) && ptr.Deref(o.Deployment.Spec.Replicas, 1) > 0 {
			o.Excuse = whyDown(o.Deployment, v.Pods, unlockable)
		}
		if keptDown.Has(id) {
			o.Excuse = cmp.Or(o.Excuse, "Ceph's flag noup keeps it down (see ceph health detail, and unset the flag)")
		}
		// An update that is blocked from its start has annotated no Deployment. A recreated Deployment still
		// gets the update's untried template, which may be why the OSD is down.
		if osdsUnfinished && o.idle() {
			o.Excuse = cmp.Or(o.Excuse, "status.components.osd is not Ready (resolve that, or request the removal yourself)")
		}
		// Until an update is complete, an OSD may be down only because of the template that it still has.
		if o.idle() && rollout.Stopped(o.Deployment) {
			observed.Hold = cmp.Or(observed.Hold, "the update of "+ceph.OSDName(id)+" and the others is not complete "+
				"(see status.components.osd; if no update is left, remove its annotation "+names.RolloutStoppedAnnotation+")")
		}
		o.Shrink = shrink[o.Deployment.Name]
		o.Swap = readSwap(cl, v, o)
		since, outRecorded := o.outSince()
		outLongEnough := outRecorded && observed.Now.Sub(since) >= autoRemoveAfter
		if outLongEnough && o.idle() && o.failed() {
			safety, err := cephosd.New(v.Cluster.Ceph).Safety(ctx, id)
			o.Safe = err == nil && safety.Safe // a failed query must not delay a withdrawal
		}
		observed.OSDs = append(observed.OSDs, o)
	}
	if slices.ContainsFunc(observed.OSDs, func(o PolicyOSD) bool { return o.Migrate }) {
		stat, err := pg.New(v.Cluster.Ceph).Stat(ctx)
		observed.Clean = err == nil && stat.AllClean()
	}
	return observed, nil
}

// readHold returns why the rollout of the OSDs suspends migrations and the removal of failed OSDs, or "".
func (c *Policy) readHold(ctx context.Context, cl *cephv1.CephCluster) (string, error) {
	// The failure record is read live, because the Deployment that showed the failure may have been deleted since.
	failure, err := kube.Lookup[corev1.ConfigMap](ctx, c.Live, client.ObjectKey{Namespace: cl.Namespace, Name: spec.FailedTemplateMap})
	if err != nil {
		return "", err
	}
	if failure != nil {
		return "the OSDs' new pod template has failed (see status.components.osd)", nil
	}
	if rollout.Paused(cl) {
		return "updates are paused by the annotation " + names.PauseRolloutAnnotation, nil
	}
	return "", nil
}

// readKeptDown returns the OSDs that are down and cannot boot, because the flag noup is set on the cluster,
// or on the OSD, its device class or a CRUSH bucket above it.
func readKeptDown(ctx context.Context, v *view.View) (sets.Set[int], error) {
	m := v.OSDMap
	noUp := func(flags []string) bool { return slices.Contains(flags, "noup") }

	// The tree is large, and only the flag of a bucket or class needs it.
	var tree cephosd.Tree
	groupFlags := slices.AppendSeq(slices.Collect(maps.Values(m.CrushNodeFlags)), maps.Values(m.DeviceClassFlags))
	if slices.ContainsFunc(groupFlags, noUp) {
		var err error
		tree, err = cephosd.New(v.Cluster.Ceph).Tree(ctx)
		if err != nil {
			return nil, fmt.Errorf("reading the OSD tree: %w", err)
		}
	}

	locations := tree.Locations()
	keptDown := sets.New[int]()
	for _, o := range m.OSDs {
		if o.Up {
			continue
		}
		node, _ := tree.OSD(o.ID)
		flags := slices.Concat(m.FlagsSet, o.State, m.DeviceClassFlags[node.DeviceClass])
		for _, bucket := range locations[o.ID] {
			flags = append(flags, m.CrushNodeFlags[bucket]...)
		}
		if noUp(flags) {
			keptDown.Insert(o.ID)
		}
	}
	return keptDown, nil
}

// readPolicyOSD returns what the policies need to know about OSD id.
func readPolicyOSD(cl *cephv1.CephCluster, v *view.View, id int) PolicyOSD {
	o := PolicyOSD{Deployment: v.Deployments[id]}
	o.OSD, _ = v.OSDMap.Find(id)
	o.ID = id
	record, known := v.AnyRecord(id, o.Deployment, o.UUID, false)
	if w := v.OSDs[id].Workload; w.Scanned() && w.Record.UUID != o.UUID {
		return o
	}
	if record.OnPVC() && record.Volumes.Portable {
		// Only a pod that has got its volumes shows that the OSD itself has failed.
		for i := range v.Pods {
			if p := &v.Pods[i]; p.Labels[names.OSDIDLabel] == strconv.Itoa(id) && gotVolumes(p) {
				record.Node = p.Spec.NodeName
			}
		}
	}
	o.NodeReadySince = nodeReadySince(cl, v, record.Node)
	o.Encrypted = record.Encrypted
	onUnadoptedPVC := o.Deployment.Labels[names.PVCLabel] != "" && !record.OnPVC()
	o.Intact = known && !onUnadoptedPVC
	o.Migrate = o.Intact && migrationConfirmed(cl) && v.NeedsEncryption(cl, record)
	if o.Migrate {
		o.Blocker = v.MigrationBlocker(record)
	}
	return o
}

// nodeReadySince returns when a node became ready, or nil if it may be unable to run its OSDs.
func nodeReadySince(cl *cephv1.CephCluster, v *view.View, name string) *time.Time {
	node := v.Nodes[name]
	inMaintenance := slices.Contains(downtime.Nodes(cl), name)
	if node == nil || node.Spec.Unschedulable || inMaintenance {
		return nil
	}
	if v.OSDMap.StretchMode.Degraded != 0 {
		return nil // the nodes of a zone that is cut off from the other may look ready
	}
	var since *time.Time
	for _, c := range node.Status.Conditions {
		if c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue {
			since = &c.LastTransitionTime.Time
		}
	}
	return since
}

// gotVolumes reports whether one of a pod's init containers is ready, which requires its volumes.
func gotVolumes(p *corev1.Pod) bool {
	return slices.ContainsFunc(p.Status.InitContainerStatuses, func(s corev1.ContainerStatus) bool { return s.Ready })
}

// whyDown returns a sign that an OSD is down because of the spec, Kubernetes or a key, or "".
func whyDown(d *appsv1.Deployment, pods []corev1.Pod, unlockable sets.Set[string]) string {
	if pvc := osdkey.Needed(d.Labels); pvc != "" && !unlockable.Has(pvc) {
		return osdkey.Unavailable
	}
	if denied := diagnose.Deployment(d, nil); denied != "" {
		return denied
	}
	why := "its pod has not started, so nothing has tried its disk"
	for i := range pods {
		p := &pods[i]
		if p.Labels["app"] != spec.App || p.Labels[names.OSDIDLabel] != d.Labels[names.OSDIDLabel] {
			continue
		}
		if diagnose.Misconfigured(p) {
			return diagnose.Pod(p)
		}
		if diagnose.Started(p) {
			why = ""
		}
	}
	return why
}

// failed reports whether the OSD is down and out although its node could run it. The disks of a node
// that is merely away are sound, and purging would discard their keys.
func (o PolicyOSD) failed() bool {
	return o.Intact && !bool(o.Up) && !bool(o.In) && o.NodeReadySince != nil && o.Excuse == ""
}

// idle reports whether the OSD is neither part of an operation nor paused or stopped by the user.
func (o PolicyOSD) idle() bool {
	return !view.Involved(o.Deployment) && !kube.Skipped(o.Deployment) && ptr.Deref(o.Deployment.Spec.Replicas, 1) > 0
}

// outSince returns since when the OSD has been down and out on a ready node: the later of the time in
// names.OSDOutSinceAnnotation and NodeReadySince. It returns false if the annotation is missing or invalid,
// or if the OSD has booted since it was written.
func (o PolicyOSD) outSince() (time.Time, bool) {
	at, epoch, _ := strings.Cut(o.Deployment.Annotations[names.OSDOutSinceAnnotation], " ")
	since, err := time.Parse(time.RFC3339, at)
	if o.NodeReadySince != nil && o.NodeReadySince.After(since) {
		since = *o.NodeReadySince
	}
	return since, err == nil && epoch == strconv.Itoa(o.UpFrom)
}

// annotate returns the action that sets an annotation, or removes it if value is nil.
func (o PolicyOSD) annotate(what, annotation string, value *string) kit.Action {
	return Patch(o.Deployment, o.ID, what, func(d *appsv1.Deployment) {
		if value == nil {
			delete(d.Annotations, annotation)
		} else {
			metav1.SetMetaDataAnnotation(&d.ObjectMeta, annotation, *value)
		}
	})
}

// shouldWithdraw reports whether an automatic request can and should be withdrawn. A user's request takes
// precedence.
func (o PolicyOSD) shouldWithdraw(op spec.Operation, value string, wanted bool) bool {
	a := o.Deployment.Annotations
	if a[op.Annotation()] != value {
		return false
	}
	cancellable := o.Intact || !spec.Replacing(a)
	superseded := len(spec.Requests(a)) > 1
	unneeded := !wanted || superseded
	return cancellable && unneeded
}

// nextChange returns the OSD's next change other than a migration request, or nil. hold is
// PolicyState.Hold.
func (o PolicyOSD) nextChange(cl *cephv1.CephCluster, now time.Time, hold string) kit.Action {
	d := o.Deployment
	remove := autoRemovalEnabled(cl) && o.failed()
	_, outRecorded := o.outSince()
	shrinkUnrequested := o.Shrink != "" && o.Shrink != d.Annotations[names.RemoveAnnotation]
	otherOperation := view.Involved(d) && !spec.Shrinking(d)
	switch {
	case kube.Skipped(d) && !spec.Replacing(d.Annotations):
		return nil // the user has set the do-not-reconcile label
	case o.shouldWithdraw(spec.Remove, spec.AutoRemove, remove):
		return o.annotate("withdrawing its removal", names.RemoveAnnotation, nil)
	case o.shouldWithdraw(spec.Migrate, spec.AutoMigrate, o.Migrate):
		return o.annotate("withdrawing its migration", names.MigrateAnnotation, nil)
	case spec.Shrinking(d) && o.shouldWithdraw(spec.Remove, d.Annotations[names.RemoveAnnotation], o.Shrink != ""):
		return o.annotate("withdrawing its removal", names.RemoveAnnotation, nil)
	case shrinkUnrequested && o.Intact && !otherOperation:
		return o.annotate("requesting its removal", names.RemoveAnnotation, &o.Shrink)
	case !remove || !o.idle() || hold != "":
		if d.Annotations[names.OSDOutSinceAnnotation] != "" {
			return o.annotate("clearing the time since which it is out", names.OSDOutSinceAnnotation, nil)
		}
	case !outRecorded:
		return o.annotate("recording that it is down and out", names.OSDOutSinceAnnotation, new(fmt.Sprintf("%s %d", now.UTC().Format(time.RFC3339), o.UpFrom)))
	case o.Safe:
		return o.annotate("requesting its removal", names.RemoveAnnotation, new(spec.AutoRemove))
	}
	return nil
}

// Plan implements kit.Controller.
func (*Policy) Plan(cl *cephv1.CephCluster, observed PolicyState) kit.Plan {
	p := planMigration(cl, observed)
	p.Conditions = append(p.Conditions, removalCondition(cl, observed))
	p.Conditions = append(p.Conditions, swappedCondition(cl, observed)...)
	var changes kit.Each
	for _, o := range observed.OSDs {
		a := o.nextSwapChange(cl)
		if a == nil {
			a = o.nextChange(cl, observed.Now, observed.Hold)
		}
		if a != nil {
			changes = append(changes, a)
		}
	}
	if len(changes) > 0 {
		p.Do = []kit.Action{changes} // a migration starts in the next reconcile
	}
	policyOn := migrationConfirmed(cl) || cl.Spec.RemoveOSDsIfOutAndSafeToRemove
	swapped := slices.ContainsFunc(observed.OSDs, func(o PolicyOSD) bool { return o.Swap.Found != nil })
	if p.Next == 0 && (policyOn || swapped) {
		p.Next = time.Minute
	}
	return p
}

// removalCondition reports why OSDs that are down and out are not removed.
func removalCondition(cl *cephv1.CephCluster, observed PolicyState) kit.Condition {
	const field = "spec.removeOSDsIfOutAndSafeToRemove"
	var kept []string
	for _, o := range observed.OSDs {
		downAndOut := !bool(o.Up) && !bool(o.In)
		exempt := o.Excuse != "" || observed.Hold != "" || !autoRemovalEnabled(cl)
		if o.Intact && o.idle() && downAndOut && exempt {
			kept = append(kept, strings.TrimSuffix(ceph.OSDName(o.ID)+": "+cmp.Or(observed.Hold, o.Excuse), ": "))
		}
	}
	c := kit.Condition{
		Type:    names.ConditionOSDAutoRemoval,
		Status:  metav1.ConditionTrue,
		Reason:  "Enabled",
		Message: "OSDs that have been down and out for an hour are purged",
	}
	switch {
	case !cl.Spec.RemoveOSDsIfOutAndSafeToRemove:
		return kit.Condition{Type: c.Type}
	case !autoRemovalEnabled(cl):
		c.Reason = reasonInherited
		c.Message = field + " is ignored because it was set before Castellan managed the cluster, and unlike in Rook it purges OSDs; " +
			"remove it, and set it again to allow that"
	case len(kept) > 0:
		c.Reason = "RemovalSuspended"
		c.Message = "the disks may be sound"
	}
	if len(kept) > 0 {
		c.Status = metav1.ConditionFalse
		c.Message += "; not removed: " + kit.FewOf(kept, "; ")
	}
	return c
}

// planMigration requests the next migration, lowest id first, and reports the overall progress.
func planMigration(cl *cephv1.CephCluster, observed PolicyState) kit.Plan {
	var ready []PolicyOSD
	var busy, blocked []string
	pending := 0
	encrypted := 0
	for _, o := range observed.OSDs {
		name := ceph.OSDName(o.ID)
		a := o.Deployment.Annotations
		if o.Migrate || a[names.MigrateAnnotation] == spec.AutoMigrate {
			pending++
		}
		if o.Encrypted {
			encrypted++
		}
		switch {
		case view.Involved(o.Deployment):
			busy = append(busy, name)
		case !o.Migrate:
			continue // it needs no migration
		case o.Blocker != "":
			blocked = append(blocked, name+": "+o.Blocker)
		case !o.idle() || !bool(o.Up) || !bool(o.In):
			blocked = append(blocked, name+": it is down, out or labelled "+names.DoNotReconcileLabel)
		default:
			ready = append(ready, o)
		}
	}
	var p kit.Plan
	c := kit.Condition{
		Type:    names.ConditionOSDMigration,
		Status:  metav1.ConditionTrue,
		Reason:  "InProgress",
		Message: fmt.Sprintf("OSDs left to encrypt: %d; ", pending),
	}
	switch {
	case !migrationConfirmed(cl):
		c = kit.Condition{Type: c.Type}
	case !cl.Status.SeenUnset.Migration:
		c.Reason = reasonInherited
		c.Message += "spec.storage.migration.confirmation is ignored because it was set before Castellan managed the cluster; " +
			"remove it, and set it again to recreate them"
		if pending > 0 {
			c.Status = metav1.ConditionFalse
		}
	case pending == 0:
		c.Reason = "Complete"
		c.Message = fmt.Sprintf("no selected OSD is left to encrypt; %d of %d OSDs are known to be encrypted", encrypted, len(observed.OSDs))
	case len(busy) > 0:
		c.Message += "waiting for " + kit.Few(busy) + " (see status.storage.replacements)"
	case len(ready) == 0:
		c.Status = metav1.ConditionFalse
		c.Reason = "NotMigratable"
		c.Message += kit.FewOf(blocked, "; ")
	case observed.Hold != "":
		c.Message += "waiting, because " + observed.Hold
	case !observed.Clean:
		c.Message += "waiting for all PGs to be active+clean"
		p.Next = 10 * time.Second
	default:
		c.Message += ceph.OSDName(ready[0].ID) + " is next"
		p.Do = []kit.Action{ready[0].annotate("requesting its migration", names.MigrateAnnotation, new(spec.AutoMigrate))}
	}
	p.Conditions = []kit.Condition{c}
	next := cl.DeepCopy()
	if st := next.Status.CephStorage; st != nil {
		st.OSD.MigrationStatus.Pending = pending
	}
	if !migrationConfirmed(cl) {
		next.Status.SeenUnset.Migration = true
	}
	if !cl.Spec.RemoveOSDsIfOutAndSafeToRemove {
		next.Status.SeenUnset.RemoveOSDsIfOutAndSafeToRemove = true
	}
	if !reflect.DeepEqual(next.Status, cl.Status) {
		p.Status = next
	}
	return p
}

// Teardown implements kit.Controller.
func (*Policy) Teardown(*cephv1.CephCluster, PolicyState) kit.Plan { return kit.Plan{} }

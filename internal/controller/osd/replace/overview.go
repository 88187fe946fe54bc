package replace

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/observe"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// This file reports all replacements of a cluster in the CephCluster status and in one
// condition. Overview also runs the Jobs of watchjobs.go.
//
// It never changes an OSD. It observes each replacement as Controller does and reports the
// planned step.

// Overview reports replacement status and manages the watch Jobs.
type Overview struct{ access.Reader }

// OverviewOptions returns the controller's options for kit.Register.
func OverviewOptions() kit.Options {
	clusters := kube.ToAll(&cephv1.CephClusterList{})
	return kit.Options{
		Name: "osd-replacements", Gate: access.IfManaged,
		Report: kit.Report{None: true},
		Owns:   []kit.Object{&batchv1.Job{}},
		Watches: []kit.Watch{
			{Object: &appsv1.Deployment{}, When: kube.Changed(), Map: view.ToClusters},
			{Object: &appsv1.Deployment{}, When: readinessChanged(), Map: kube.OnlyApp(spec.App, toSwappingClusters)},
			{Object: &corev1.ConfigMap{}, When: kube.Changed(), Map: kube.OnlyApp(spec.App, clusters)},
		},
	}
}

// Entry is one replacement with its next step.
type Entry struct {
	State  plan.State
	Action plan.Action
	// Deployment of the OSD, for events; it is not written to.
	Deployment *appsv1.Deployment
	// PGsLeft is the number of PGs still on a draining OSD; it is valid if PGsCounted is true.
	PGsLeft    int
	PGsCounted bool
	// SpecAdvice says which fields of the spec still name the old disk, or is "".
	SpecAdvice string
}

// OverviewState holds the inputs of one reconcile.
type OverviewState struct {
	Now     time.Time
	Cluster podspec.Cluster
	Entries []Entry
	// Watches are the watch Jobs by name. A watch Job waits on a node until its disks change.
	Watches map[string]*batchv1.Job
	// Pending are the OSDs that wait for a disk, by node.
	Pending map[string][]wire.Pending
	// AwaitsSwap is true if spec.storage.replaceSwappedDisks is set and an OSD does not run. SwapNodes names the
	// nodes of such OSDs that can be watched.
	AwaitsSwap bool
	SwapNodes  []string
	// Hosts holds the hostname labels by node name, and Reports the status ConfigMaps by their name.
	Hosts   map[string]string
	Reports map[string]*corev1.ConfigMap
	// BusyHosts marks the hosts where another Job is scanning or preparing disks, or is about to.
	BusyHosts map[string]bool
}

// New implements kit.Controller.
func (*Overview) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller. A cluster without replacements costs two reads of
// the cache.
func (c *Overview) Observe(ctx context.Context, cl *cephv1.CephCluster) (OverviewState, error) {
	observed := OverviewState{Now: kit.Now(ctx), Hosts: map[string]string{}, BusyHosts: map[string]bool{}}
	deployments, err := kube.List(ctx, c.Cache, &appsv1.DeploymentList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": spec.App})
	if err != nil {
		return OverviewState{}, err
	}
	watches, err := kube.List(ctx, c.Cache, &batchv1.JobList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": spec.WatchApp})
	if err != nil {
		return OverviewState{}, err
	}
	observed.Watches = kube.ByName(watches.Items)

	swapHosts := hostsAwaitingSwap(cl, deployments.Items)
	observed.AwaitsSwap = len(swapHosts) > 0
	anyInvolved := slices.ContainsFunc(deployments.Items, func(d appsv1.Deployment) bool { return view.Involved(&d) })
	if !observed.AwaitsSwap && !anyInvolved {
		return observed, nil
	}

	snapshot, err := view.Read(ctx, c.Reader, cl)
	if err != nil {
		return OverviewState{}, err
	}
	observed.Cluster = snapshot.PodInputs
	observed.Reports = snapshot.Reports
	observed.Pending = plan.PendingByNode(snapshot.Deployments)

	for name, node := range snapshot.Nodes {
		observed.Hosts[name] = node.Labels[corev1.LabelHostname]
		if swapHosts.Has(observed.Hosts[name]) && canWatch(node, snapshot.Reports[spec.StatusMap(name)]) {
			observed.SwapNodes = append(observed.SwapNodes, name)
		}
	}

	for _, job := range snapshot.Jobs {
		_, _, ended := kube.JobEnd(job)
		usesDisks := slices.Contains([]string{spec.PrepareApp, spec.MakeApp}, job.Labels["app"])
		if !ended && usesDisks {
			observed.BusyHosts[job.Spec.Template.Spec.NodeSelector[corev1.LabelHostname]] = true
		}
	}

	for _, id := range slices.Sorted(maps.Keys(snapshot.Deployments)) {
		deployment := snapshot.Deployments[id]
		if !view.Involved(deployment) {
			continue
		}
		collected, err := observe.Collect(ctx, c.Live, cl, snapshot, id, deployment)
		if err != nil {
			return OverviewState{}, err
		}

		entry := Entry{State: collected.State, Action: plan.Next(collected.State), Deployment: deployment}
		if saved := entry.State.Saved; saved != nil && saved.Operation == spec.Replace {
			entry.SpecAdvice = snapshot.SpecAdvice(cl, saved.Host, saved.PartToPull(), newDeviceOf(entry.State))
		}
		if entry.Action.Phase == cephv1.OSDReplacementDraining && entry.State.Up && entry.State.CephAnswered {
			if pgs, err := pg.New(snapshot.Cluster.Ceph).OnOSD(ctx, id); err == nil {
				entry.PGsLeft = len(pgs)
				entry.PGsCounted = true
			}
		}

		// A watch pod would only slow down the pod that is about to start on that node.
		if slices.Contains([]plan.Kind{plan.ClaimDisk, plan.StartPrepareJob, plan.Handover}, entry.Action.Kind) {
			observed.BusyHosts[entry.State.Saved.Host] = true
		}
		observed.Entries = append(observed.Entries, entry)
	}

	return observed, nil
}

// newDeviceOf returns the path of the disk that a replacement has claimed or matched, or "".
func newDeviceOf(state plan.State) string {
	switch {
	case state.Saved.Attempt != nil:
		return state.Saved.Attempt.Device
	case state.Match != nil:
		return state.Match.Device
	}
	return ""
}

// Plan implements kit.Controller.
func (c *Overview) Plan(cl *cephv1.CephCluster, observed OverviewState) kit.Plan {
	result := planWatchJobs(cl, observed)

	next := cl.DeepCopy()
	var old []cephv1.OSDReplacement
	if storage := cl.Status.CephStorage; storage != nil {
		old = storage.Replacements
	}
	list, listed := trimToFit(replacements(observed, old), observed.Entries)
	if len(list) > 0 || len(old) > 0 {
		if next.Status.CephStorage == nil {
			next.Status.CephStorage = &cephv1.CephStorage{}
		}
		next.Status.CephStorage.Replacements = list
		result.Status = next
	}

	result.Conditions = []kit.Condition{condition(observed, names.ConditionOSDReplacement), condition(observed, names.ConditionOSDRemoval)}
	result.Events = newlyBlockedEvents(listed, old)

	// Neither Nodes nor the state of Ceph are watched, so the status is polled as often as its most active entry needs.
	if observed.AwaitsSwap {
		result.Next = 30 * time.Second
	}
	for _, entry := range observed.Entries {
		if entry.Action.Kind == plan.None {
			continue
		}
		interval := 30 * time.Second
		if !entry.Action.NeedsPerson() && entry.Action.Poll != plan.PollUser {
			interval = max(2*time.Second, plan.DrainPoll(entry.State, entry.Action, observed.Now))
		}
		if result.Next == 0 || interval < result.Next {
			result.Next = interval
		}
	}

	return result
}

// replacements returns the entries of status.storage.replacements.
func replacements(observed OverviewState, published []cephv1.OSDReplacement) []cephv1.OSDReplacement {
	var items []cephv1.OSDReplacement
	for _, entry := range observed.Entries {
		if !entry.isReported() {
			continue
		}

		problem := entry.problem()
		item := cephv1.OSDReplacement{
			ID:         entry.State.ID,
			Operation:  string(entry.State.Operation),
			Phase:      entry.Action.Phase,
			WaitingFor: problem.Message,
			Reason:     entry.Action.Reason,
			Since:      metav1.NewTime(observed.Now),
		}
		if saved := entry.State.Saved; saved != nil {
			item.Node = saved.Node
			item.Forecast = saved.Forecast
			disk := saved.PartToPull()
			item.Disk = &cephv1.OSDDisk{Serial: disk.Serial, Model: disk.Model, Path: cmp.Or(disk.ByPath, disk.ByID, disk.Path), Slot: plan.Slot(disk)}
			if volumes := saved.Record.Volumes; volumes != nil {
				item.Node = volumes.Host
				item.Disk.Path = "pvc/" + volumes.Data
			}
		}

		// Since is when the phase began, so it is taken from the previous status while the phase lasts.
		i := slices.IndexFunc(published, func(o cephv1.OSDReplacement) bool { return o.ID == item.ID })
		previous := cephv1.OSDReplacement{}
		if i >= 0 {
			previous = published[i]
		}
		if previous.Phase == item.Phase {
			item.Since = previous.Since
		}

		// The remedy of a wait that ends by itself is for the case that it does not.
		if entry.awaitsUser() || kit.Stalled(item.Since.Time, observed.Now) {
			item.Remedy = problem.Remedy
		}

		item.Progress = drainProgress(entry, observed.Now, previous.Progress)
		items = append(items, item)
	}
	return items
}

// maxListBytes limits status.storage.replacements to about 500 entries. etcd stores 1.5 MiB per object.
const maxListBytes = 256 << 10

// trimToFit returns the part of list that the status has room for, and the matching entries. Removals that
// wait for their forecast to be published come first, then the other accepted operations. The conditions
// still count the omitted ones.
func trimToFit(list []cephv1.OSDReplacement, entries []Entry) ([]cephv1.OSDReplacement, []Entry) {
	const unaccepted, accepted, awaitsForecast = 0, 1, 2
	rank := map[int]int{}
	for _, entry := range entries {
		saved := entry.State.Saved
		switch {
		case saved == nil:
			rank[entry.State.ID] = unaccepted
		case saved.Forecast != nil && saved.Drain == nil:
			rank[entry.State.ID] = awaitsForecast
		default:
			rank[entry.State.ID] = accepted
		}
	}

	// The items take up the space in the order of their rank, highest first. The result keeps the order of list.
	bytesLeft := maxListBytes
	omitted := map[int]bool{}
	for _, item := range slices.SortedStableFunc(slices.Values(list), func(a, b cephv1.OSDReplacement) int { return rank[b.ID] - rank[a.ID] }) {
		text, _ := json.Marshal(item) // plain values always encode
		bytesLeft -= len(text)
		omitted[item.ID] = bytesLeft < 0
	}

	return slices.DeleteFunc(list, func(r cephv1.OSDReplacement) bool { return omitted[r.ID] }),
		slices.DeleteFunc(slices.Clone(entries), func(entry Entry) bool { return omitted[entry.State.ID] })
}

// isReported reports whether the entry appears in the status.
func (e Entry) isReported() bool { return e.Action.Kind != plan.None && e.Action.Phase != "" }

// problem returns the entry's next step or wait, as the status shows it.
func (e Entry) problem() cephv1.Problem {
	problem := e.Action.Problem
	problem.Subject = ceph.OSDName(e.State.ID)
	problem.Severity = cmp.Or(problem.Severity, cephv1.Waiting)
	if e.SpecAdvice != "" {
		problem.Message += "; " + e.SpecAdvice
	}
	return problem
}

// awaitsUser reports whether the next step is the user's. In a sound replacement, that is the swap, and the uncordon after it.
func (e Entry) awaitsUser() bool {
	awaitsUncordon := e.Action.Reason == "Scanning" && e.State.NodeCordoned
	return e.Action.NeedsPerson() || e.Action.Reason == spec.AwaitingSwap || awaitsUncordon
}

// newlyBlockedEvents returns a warning for each replacement that is blocked for another reason than in the previous status.
// Controller emits the event of a refusal itself when it stores the refusal. So a refusal is reported here only for a Deployment
// that is labeled do-not-reconcile, on which none is stored.
func newlyBlockedEvents(entries []Entry, old []cephv1.OSDReplacement) []kit.Event {
	var events []kit.Event
	for _, entry := range entries {
		reported := slices.ContainsFunc(old, func(o cephv1.OSDReplacement) bool { return o.ID == entry.State.ID && o.Reason == entry.Action.Reason })
		reason := "OSDReplaceBlocked"
		if entry.Action.Phase == cephv1.OSDReplacementRefused {
			reason = "OSDReplaceRefused"
			reported = reported || entry.Action.Reason != plan.DoNotReconcileReason
		}
		if reported || !entry.Action.NeedsPerson() || entry.Deployment == nil {
			continue
		}

		message := fmt.Sprintf("osd.%d: %s", entry.State.ID, entry.Action.Problem)
		onCluster := kit.Event{Warning: true, Reason: entry.State.Operation.EventReason(reason), Message: message}
		onDeployment := onCluster
		onDeployment.Object = entry.Deployment
		events = append(events, onCluster, onDeployment)
	}
	return events
}

// drainProgress formats drain progress. before is the text in the previous status, which is kept until the percentage changes,
// so even a drain of days causes at most 100 writes. Rate and remaining time are averaged over the whole drain.
func drainProgress(entry Entry, now time.Time, before string) string {
	saved := entry.State.Saved
	if saved == nil || saved.Drain == nil || entry.Action.Phase != cephv1.OSDReplacementDraining {
		return ""
	}
	if !entry.PGsCounted {
		return before
	}

	total := max(saved.Drain.PGs, entry.PGsLeft)
	if total == 0 {
		return "100% (no PG is left)"
	}

	moved := total - entry.PGsLeft
	percent := fmt.Sprintf("%d%% (", 100*moved/total)
	if strings.HasPrefix(before, percent) {
		return before
	}

	text := fmt.Sprintf("%s%d of %d PGs left", percent, entry.PGsLeft, total)
	if saved.Drain.Bytes > 0 {
		bytesLeft := float64(saved.Drain.Bytes) * float64(entry.PGsLeft) / float64(total)
		text += fmt.Sprintf(", about %s of %s", kit.Bytes(bytesLeft), kit.Bytes(float64(saved.Drain.Bytes)))

		elapsedSeconds := now.Sub(saved.Drain.Since).Seconds()
		rateKnown := moved > 0 && elapsedSeconds > 0 && !saved.Drain.Since.IsZero()
		if rateKnown {
			rate := (float64(saved.Drain.Bytes) - bytesLeft) / elapsedSeconds
			text += fmt.Sprintf(", %s/s, %s to go", kit.Bytes(rate), time.Duration(math.Ceil(bytesLeft/math.Max(rate, 1)))*time.Second)
		}
	}
	return text + ")"
}

// condition returns the condition of the given type, which summarizes either the removals or all other operations. It
// lists the refused requests first, and then the blocked ones.
func condition(observed OverviewState, conditionType string) kit.Condition {
	var refused, blocked []cephv1.Problem
	var inProgress []string
	for _, entry := range observed.Entries {
		if !entry.isReported() {
			continue
		}
		isRemoval := entry.State.Operation == spec.Remove
		if isRemoval != (conditionType == names.ConditionOSDRemoval) {
			continue // the other condition reports it
		}

		switch {
		case entry.Action.Phase == cephv1.OSDReplacementRefused:
			refused = append(refused, entry.problem())
		case entry.Action.NeedsPerson():
			blocked = append(blocked, entry.problem())
		default:
			inProgress = append(inProgress, fmt.Sprintf("osd.%d: %s", entry.State.ID, entry.Action.Phase))
		}
	}

	// Work in progress is no problem of the cluster. status.storage.replacements says what it waits for.
	problems := slices.Concat(refused, blocked)
	if len(problems) == 0 && len(inProgress) > 0 {
		return kit.Condition{Type: conditionType, Status: metav1.ConditionTrue, Reason: "InProgress", Message: kit.FewOf(inProgress, "; ")}
	}

	result := kit.Reporting(conditionType, problems...)
	if len(refused) > 0 {
		result.Reason = "Refused"
	}
	return result
}

// Teardown implements kit.Controller.
func (*Overview) Teardown(*cephv1.CephCluster, OverviewState) kit.Plan { return kit.Plan{} }

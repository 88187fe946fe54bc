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
	// SpecAdvice is the result of View.SpecAdvice.
	SpecAdvice string
}

// OverviewState holds the inputs of one reconcile.
type OverviewState struct {
	Now     time.Time
	Cluster podspec.Cluster
	Entries []Entry
	// Watches are the watch Jobs by name.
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
	observed := OverviewState{Now: kit.Now(ctx), Watches: map[string]*batchv1.Job{}, Hosts: map[string]string{}, BusyHosts: map[string]bool{}}
	deps, err := kube.List(ctx, c.Cache, &appsv1.DeploymentList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": spec.App})
	if err != nil {
		return OverviewState{}, err
	}
	watches, err := kube.List(ctx, c.Cache, &batchv1.JobList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": spec.WatchApp})
	if err != nil {
		return OverviewState{}, err
	}
	for i := range watches.Items {
		observed.Watches[watches.Items[i].Name] = &watches.Items[i]
	}
	swapHosts := hostsAwaitingSwap(cl, deps.Items)
	observed.AwaitsSwap = len(swapHosts) > 0
	if !observed.AwaitsSwap && !slices.ContainsFunc(deps.Items, func(d appsv1.Deployment) bool { return view.Involved(&d) }) {
		return observed, nil
	}
	v, err := view.Read(ctx, c.Reader, cl)
	if err != nil {
		return OverviewState{}, err
	}
	observed.Cluster = v.PodInputs
	observed.Reports = v.Reports
	observed.Pending = plan.PendingByNode(v.Deployments)
	for name, n := range v.Nodes {
		observed.Hosts[name] = n.Labels[corev1.LabelHostname]
		if swapHosts.Has(observed.Hosts[name]) && canWatch(n, v.Reports[spec.StatusMap(name)]) {
			observed.SwapNodes = append(observed.SwapNodes, name)
		}
	}
	for _, j := range v.Jobs {
		if _, _, ended := kube.JobEnd(j); !ended && slices.Contains([]string{spec.PrepareApp, spec.MakeApp}, j.Labels["app"]) {
			observed.BusyHosts[j.Spec.Template.Spec.NodeSelector[corev1.LabelHostname]] = true
		}
	}
	for _, id := range slices.Sorted(maps.Keys(v.Deployments)) {
		d := v.Deployments[id]
		if !view.Involved(d) {
			continue
		}
		one, err := observe.Collect(ctx, c.Live, cl, v, id, d)
		if err != nil {
			return OverviewState{}, err
		}
		e := Entry{State: one.State, Action: plan.Next(one.State), Deployment: d}
		if saved := e.State.Saved; saved != nil && saved.Operation == spec.Replace {
			e.SpecAdvice = v.SpecAdvice(cl, saved.Host, saved.PartToPull(), newDeviceOf(e.State))
		}
		if e.Action.Phase == cephv1.OSDReplacementDraining && e.State.Up && e.State.CephAnswered {
			if pgs, err := pg.New(v.Cluster.Ceph).OnOSD(ctx, id); err == nil {
				e.PGsLeft = len(pgs)
				e.PGsCounted = true
			}
		}
		if slices.Contains([]plan.Kind{plan.ClaimDisk, plan.StartPrepareJob, plan.Handover}, e.Action.Kind) {
			observed.BusyHosts[e.State.Saved.Host] = true // a watch pod would only slow down the pod that is about to start
		}
		observed.Entries = append(observed.Entries, e)
	}
	return observed, nil
}

// newDeviceOf returns the path of the disk that a replacement has claimed or matched, or "".
func newDeviceOf(s plan.State) string {
	switch {
	case s.Saved.Attempt != nil:
		return s.Saved.Attempt.Device
	case s.Match != nil:
		return s.Match.Device
	}
	return ""
}

// Plan implements kit.Controller.
func (c *Overview) Plan(cl *cephv1.CephCluster, observed OverviewState) kit.Plan {
	p := planWatchJobs(cl, observed)
	next := cl.DeepCopy()
	var old []cephv1.OSDReplacement
	if s := cl.Status.CephStorage; s != nil {
		old = s.Replacements
	}
	list, listed := trimToFit(replacements(observed, old), observed.Entries)
	if len(list) > 0 || len(old) > 0 {
		if next.Status.CephStorage == nil {
			next.Status.CephStorage = &cephv1.CephStorage{}
		}
		next.Status.CephStorage.Replacements = list
		p.Status = next
	}
	p.Conditions = []kit.Condition{condition(observed, names.ConditionOSDReplacement), condition(observed, names.ConditionOSDRemoval)}
	p.Events = newlyBlockedEvents(listed, old)
	if observed.AwaitsSwap {
		p.Next = 30 * time.Second // Nodes are not watched
	}
	for _, e := range observed.Entries {
		if e.Action.Kind == plan.None {
			continue
		}
		every := 30 * time.Second
		if !e.Action.Blocked {
			every = max(2*time.Second, plan.DrainPoll(e.State, e.Action, observed.Now))
		}
		if p.Next == 0 || every < p.Next {
			p.Next = every
		}
	}
	return p
}

// replacements returns the entries of status.storage.replacements.
func replacements(observed OverviewState, old []cephv1.OSDReplacement) []cephv1.OSDReplacement {
	var out []cephv1.OSDReplacement
	for _, e := range observed.Entries {
		if e.Action.Kind == plan.None || e.Action.Phase == "" {
			continue
		}
		r := cephv1.OSDReplacement{
			ID:         e.State.ID,
			Operation:  string(e.State.Operation),
			Phase:      e.Action.Phase,
			WaitingFor: e.Action.Text(),
			Reason:     e.Action.Reason,
			Since:      metav1.NewTime(observed.Now),
		}
		if n := e.State.Saved; n != nil {
			r.Node = n.Node
			r.Forecast = n.Forecast
			d := n.PartToPull()
			r.Disk = &cephv1.OSDDisk{Serial: d.Serial, Model: d.Model, Path: cmp.Or(d.ByPath, d.ByID, d.Path), Slot: plan.Slot(d)}
			if v := n.Record.Volumes; v != nil {
				r.Node = v.Host
				r.Disk.Path = "pvc/" + v.Data
			}
		}
		i := slices.IndexFunc(old, func(o cephv1.OSDReplacement) bool { return o.ID == r.ID })
		before := cephv1.OSDReplacement{}
		if i >= 0 {
			before = old[i]
		}
		if before.Phase == r.Phase {
			r.Since = before.Since
		}
		r.Progress = drainProgress(e, observed.Now, before.Progress)
		if r.Phase == cephv1.OSDReplacementDraining {
			// Ceph's PG message changes constantly; fixed text avoids a status write each time.
			if e.Action.Reason == "Draining" {
				r.WaitingFor = "its data is being moved to other OSDs"
			}
		} else {
			r.Progress = ""
		}
		if e.SpecAdvice != "" {
			r.WaitingFor += "; " + e.SpecAdvice
		}
		out = append(out, r)
	}
	return out
}

// maxListBytes limits status.storage.replacements to about 500 entries. etcd stores 1.5 MiB per object.
const maxListBytes = 256 << 10

// trimToFit returns the part of list that the status has room for, and the matching entries. Removals that
// wait for their forecast to be published come first, then the other accepted operations. The conditions
// still count the omitted ones.
func trimToFit(list []cephv1.OSDReplacement, entries []Entry) ([]cephv1.OSDReplacement, []Entry) {
	const unaccepted, accepted, awaitsForecast = 0, 1, 2
	rank := map[int]int{}
	for _, e := range entries {
		saved := e.State.Saved
		switch {
		case saved == nil:
			rank[e.State.ID] = unaccepted
		case saved.Forecast != nil && saved.Drain == nil:
			rank[e.State.ID] = awaitsForecast
		default:
			rank[e.State.ID] = accepted
		}
	}
	room := maxListBytes
	omitted := map[int]bool{}
	for _, r := range slices.SortedStableFunc(slices.Values(list), func(a, b cephv1.OSDReplacement) int { return rank[b.ID] - rank[a.ID] }) {
		text, _ := json.Marshal(r) // plain values always encode
		room -= len(text)
		omitted[r.ID] = room < 0
	}
	return slices.DeleteFunc(list, func(r cephv1.OSDReplacement) bool { return omitted[r.ID] }),
		slices.DeleteFunc(slices.Clone(entries), func(e Entry) bool { return omitted[e.State.ID] })
}

// stuck reports whether the user has to correct something. Waiting for the swap is normal.
func (e Entry) stuck() bool { return e.Action.Blocked && e.Action.Reason != "AwaitingSwap" }

// newlyBlockedEvents returns a warning for each replacement that is blocked for another reason than in the
// previous status. The replace controller reports refusals itself, unless it may not modify the Deployment.
func newlyBlockedEvents(entries []Entry, old []cephv1.OSDReplacement) []kit.Event {
	var events []kit.Event
	for _, e := range entries {
		reported := slices.ContainsFunc(old, func(o cephv1.OSDReplacement) bool { return o.ID == e.State.ID && o.Reason == e.Action.Reason })
		reason := "OSDReplaceBlocked"
		if e.Action.Phase == cephv1.OSDReplacementRefused {
			reason = "OSDReplaceRefused"
			reported = reported || e.Action.Reason != plan.FencedReason
		}
		if reported || !e.stuck() || e.Deployment == nil {
			continue
		}
		onCluster := kit.Event{Warning: true, Reason: e.State.Operation.EventReason(reason), Message: fmt.Sprintf("osd.%d: %s", e.State.ID, e.Action.Text())}
		onDeployment := onCluster
		onDeployment.Object = e.Deployment
		events = append(events, onCluster, onDeployment)
	}
	return events
}

// drainProgress formats drain progress. The text changes once per percent, so even a drain of days
// causes at most 100 writes. Rate and remaining time are averaged over the whole drain.
func drainProgress(e Entry, now time.Time, before string) string {
	n := e.State.Saved
	if n == nil || n.Drain == nil || e.Action.Phase != cephv1.OSDReplacementDraining {
		return ""
	}
	if !e.PGsCounted {
		return before
	}
	total := max(n.Drain.PGs, e.PGsLeft)
	if total == 0 {
		return "100% (no PG is left)"
	}
	moved := total - e.PGsLeft
	percent := fmt.Sprintf("%d%% (", 100*moved/total)
	if strings.HasPrefix(before, percent) {
		return before
	}
	s := fmt.Sprintf("%s%d of %d PGs left", percent, e.PGsLeft, total)
	if n.Drain.Bytes > 0 {
		left := float64(n.Drain.Bytes) * float64(e.PGsLeft) / float64(total)
		s += fmt.Sprintf(", about %s of %s", kit.Bytes(left), kit.Bytes(float64(n.Drain.Bytes)))
		if took := now.Sub(n.Drain.Since).Seconds(); moved > 0 && took > 0 {
			rate := (float64(n.Drain.Bytes) - left) / took
			s += fmt.Sprintf(", %s/s, %s to go", kit.Bytes(rate), time.Duration(math.Ceil(left/math.Max(rate, 1)))*time.Second)
		}
	}
	return s + ")"
}

// condition summarizes the replacements, most severe first.
func condition(observed OverviewState, kind string) kit.Condition {
	var refused, blocked, inProgress []string
	reason := ""
	for _, e := range observed.Entries {
		if e.Action.Kind == plan.None || e.Action.Phase == "" {
			continue
		}
		isRemoval := e.State.Operation == spec.Remove
		if isRemoval != (kind == names.ConditionOSDRemoval) {
			continue // the other condition reports it
		}
		line := fmt.Sprintf("osd.%d: %s", e.State.ID, e.Action.Text())
		switch {
		case e.Action.Phase == cephv1.OSDReplacementRefused:
			refused = append(refused, line)
		case e.stuck():
			blocked = append(blocked, line)
			reason = e.Action.Reason
		default:
			inProgress = append(inProgress, fmt.Sprintf("osd.%d: %s", e.State.ID, e.Action.Phase))
		}
	}
	c := kit.Condition{Type: kind, Status: metav1.ConditionTrue}
	switch {
	case len(refused) > 0:
		c.Status = metav1.ConditionFalse
		c.Reason = "Refused"
	case len(blocked) > 0:
		c.Status = metav1.ConditionFalse
		c.Reason = reason
	case len(inProgress) > 0:
		c.Reason = "InProgress"
	default:
		return kit.Condition{Type: kind} // removes the condition
	}
	c.Message = kit.FewOf(slices.Concat(refused, blocked, inProgress), "; ")
	return c
}

// Teardown implements kit.Controller.
func (*Overview) Teardown(*cephv1.CephCluster, OverviewState) kit.Plan { return kit.Plan{} }

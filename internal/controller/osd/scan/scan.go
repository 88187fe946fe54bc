// Package scan decides which nodes need a prepare Job, which scans their devices and creates OSDs.
// It is the pure planner of the provisioning controller.
package scan

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/jobs"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/osd/choice"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

const (
	// retryAfter is the delay before a failed prepare Job is retried with the same request.
	retryAfter = 10 * time.Minute
	// reportDelay is how long the report of a successful Job may take to reach the cache.
	reportDelay = 5 * time.Second
	// slowScanThreshold is how long a device scan runs before the condition shows its start time.
	slowScanThreshold = 5 * time.Minute
)

// Observed is the input to the provisioning plan.
type Observed struct {
	Now     time.Time
	Cluster podspec.Cluster
	MonHost string
	Loop    bool
	// HasKey is true if the bootstrap key's Secret exists. Otherwise Users holds its Ceph user, or
	// Unreachable why that could not be read.
	HasKey      bool
	Users       []auth.Entity
	Unreachable string
	Resolved    selection.Result
	// Sets is the input for OSDs on PVCs.
	Sets deviceset.Observed
	// Jobs, their Pods and Reports are keyed by node name.
	Jobs    map[string]*batchv1.Job
	Pods    map[string][]corev1.Pod
	Reports map[string]Report
	// Volumes holds the result of VolumesOn for the nodes that Due returns.
	Volumes map[string][]wire.PersistentVolume
	// Leftovers are the reports and Jobs of removed nodes.
	Leftovers []kit.Object
	// Gone lists the fsids of other clusters whose disks are to be wiped, from a live read.
	Gone []string
	// Devices maps each node to a hash of the discovery daemon's latest device list.
	Devices map[string]string
	// Restarts is the result of the function Restarts.
	Restarts map[string]int64
	// Slots lists the OSDs waiting for a replacement disk, by node. Triggers holds the replacement
	// events that cause a rescan. Preparing is the set of hosts that are preparing a replacement
	// disk.
	Slots     map[string][]wire.Pending
	Triggers  map[string]Triggers
	Preparing map[string]bool
	// Unscanned is the result of the function Unscanned.
	Unscanned map[string]string
	// Writers names the Job or pod that is using a host's disks.
	Writers map[string]string
	// Hosts is the set of hosts with OSD Deployments. UnknownSlots maps each host with a vacated
	// but unrecorded slot to a message naming the OSD.
	Hosts        map[string]bool
	UnknownSlots map[string]string
	// Unlabelled is the set of hosts with an OSD Deployment that names.FailureDomainLabel does not select.
	Unlabelled map[string]bool
	// Adoption is the zero value unless the cluster was adopted.
	Adoption Adoption
}

// Report is the parsed content of a node's status ConfigMap.
type Report struct {
	State, Message string
	// Missing lists devices named in the spec that do not exist on the node.
	Missing []string
	// Foreign lists the fsids of the other clusters that have OSDs on selected devices, unless those are withheld.
	Foreign []string
	// Unselected is true if a device that is large enough for an OSD was not selected.
	Unselected bool
	// Unused lists the devices that are neither mounted nor OSDs of this cluster. It is valid if HasDevices is set.
	Unused     []wire.Device
	HasDevices bool
	// Request is the hash of the request that produced this report.
	Request  string
	Problems []string
	// Name is the ConfigMap's name.
	Name string
	// Labels of the ConfigMap.
	Labels map[string]string
}

// selectable are the verdicts on devices that another selection might take or wipe.
var selectable = []wire.DeviceReason{wire.NotSelected, wire.NotSelectedByName, wire.ForeignOSD}

// ReadReport parses a node's status ConfigMap. Malformed content is described in the result.
func ReadReport(cm *corev1.ConfigMap) Report {
	var status struct {
		Status  string `json:"status"`
		Message string `json:"message"`
	}
	r := Report{Request: cm.Labels[names.RequestLabel], Name: cm.Name, Labels: cm.Labels}
	if err := json.Unmarshal([]byte(cm.Data["status"]), &status); err != nil {
		r.Message = "its report cannot be read: " + err.Error()
		return r
	}
	r.State = status.Status
	r.Message = status.Message
	if devices, err := reports.Devices(cm); err == nil {
		r.HasDevices = len(devices) > 0 || r.State == "completed"
		for _, d := range devices {
			if d.Size >= choice.MinSize && slices.Contains(selectable, d.Reason) {
				r.Unselected = true
			}
			if isUnused(d) {
				r.Unused = append(r.Unused, d)
			}
			if d.Foreign != "" && !d.Withheld {
				r.Foreign = append(r.Foreign, d.Foreign)
			}
			if d.Reason == wire.NoSuchDevice {
				r.Missing = append(r.Missing, d.Path)
			}
		}
	}
	if err := json.Unmarshal([]byte(cm.Data["problems"]), &r.Problems); err != nil {
		r.Problems = []string{"its list of problems cannot be read: " + err.Error()}
	}
	return r
}

// Lingering describes a prepare Job that has reported a failure or a problem and has not ended, or
// returns "". A pod cannot end while one of its reads waits for a disk.
func (r Report) Lingering(job *batchv1.Job) string {
	if _, _, ended := kube.JobEnd(job); job == nil || ended || r.Request != job.Labels[names.RequestLabel] {
		return ""
	}
	reported := r.Problems
	if r.State == "failed" {
		reported = append([]string{r.Message}, reported...)
	}
	if len(reported) == 0 {
		return ""
	}
	return fmt.Sprintf("Job %s has not ended, and the node has reported: %s", job.Name, kit.FewOf(reported, "; "))
}

// Plan returns the Jobs to create and delete, and a wait that summarizes the unfinished nodes.
func Plan(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	if observed.Unreachable != "" {
		return kit.Plan{Wait: &kit.Wait{Reason: "MonsNotReady", Message: "OSDs wait for the mons: " + observed.Unreachable, For: time.Second}}
	}
	p := kit.Plan{Delete: slices.Clone(observed.Leftovers)}
	if !observed.HasKey {
		p.Apply, p.Do = cephx.Plan(observed.Cluster, observed.Users, []cephx.User{spec.Bootstrap()})
		return p
	}
	o := outcome{nodeOf: map[string]string{}}
	for _, n := range observed.Resolved.Nodes {
		state, why, err := node(cl, observed, n, &p)
		replacing := replacing(observed, n)
		switch {
		case err != nil:
			p.Err = err
			return p
		case state == nodeBusy && replacing != "":
			p.Next = cmp.Or(p.Next, 30*time.Second) // the replacement's condition reports the blocker
		case state == nodeBusy:
			o.add(&o.busy, n.Name, why)
		case (state == nodeBroken || state == nodeMissingDevices || state == nodeUnavailable) && replacing != "":
			o.add(&o.swaps, n.Name, "while scanning for the new disk of "+replacing+": "+why)
		case state == nodeBroken:
			o.add(&o.broken, n.Name, why)
		case state == nodeMissingDevices:
			o.add(&o.missingDevices, n.Name, why)
		case state == nodeUnavailable:
			o.add(&o.unavailable, n.Name, "device scan postponed until the node accepts pods: "+why)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(observed.Unscanned)) {
		osds := replacing(observed, selection.Node{Name: name})
		o.add(&o.broken, name, "it is not scanned for the new disk of "+osds+" as long as "+observed.Unscanned[name])
	}
	for _, pr := range observed.Resolved.Problems {
		o.broken = append(o.broken, pr.Field+": "+pr.Message)
	}
	sets := deviceset.Plan(cl, observed.Sets)
	if len(p.Do) > 0 && len(sets.Do) > 0 {
		p.Do = []kit.Action{kit.Each(append(p.Do, sets.Do...))}
		sets.Do = nil // a node that has to wait delays no PVC
	}
	p = kit.Join(p, sets.Plan)
	o.busy = append(o.busy, sets.Busy...)
	o.broken = append(o.broken, sets.Broken...)
	o.missingDevices = append(o.missingDevices, sets.Pending...)
	summarize(observed, o, &p)
	return p
}

// Unscanned returns, by node name, why the spec leaves out a node on which a replacement waits for a disk.
func Unscanned(resolver *selection.Resolver, nodes []corev1.Node, slots map[string][]wire.Pending) map[string]string {
	reasons := map[string]string{}
	for i := range nodes {
		if len(slots[nodes[i].Name]) == 0 {
			continue
		}
		if why := resolver.WhyUnselected(&nodes[i]); why != "" {
			reasons[nodes[i].Name] = why
		}
	}
	return reasons
}

// replacing names the node's OSDs whose disks are being replaced, or returns "". Disk problems
// during a replacement are not provisioning failures.
func replacing(observed Observed, n selection.Node) string {
	var ids []string
	for _, s := range observed.Slots[n.Name] {
		ids = append(ids, fmt.Sprintf("osd.%d", s.OSD))
	}
	// The device scan that follows a replacement counts as part of it.
	if len(ids) == 0 && (observed.Preparing[n.Host] || observed.Reports[n.Name].Labels[names.PendingReplacementsLabel] != "") {
		return "an OSD"
	}
	return strings.Join(ids, ", ")
}

// missing filters the disks pulled for a replacement out of a list of missing devices.
func missing(named []string, slots []wire.Pending) []string {
	return slices.DeleteFunc(slices.Clone(named), func(ref string) bool {
		return slices.ContainsFunc(slots, func(p wire.Pending) bool {
			o := p.Old
			hasSerial := o.Serial != "" && strings.Contains(ref, o.Serial)
			hasWWN := o.WWN != "" && strings.Contains(ref, strings.TrimPrefix(o.WWN, "0x"))
			byID := strings.HasPrefix(ref, "/dev/disk/by-id/") && (hasSerial || hasWWN)
			return ref == o.ByID || ref == o.ByPath || byID
		})
	})
}

// outcome groups the messages of unfinished nodes by state.
type outcome struct {
	busy, broken, swaps, missingDevices, unavailable []string
	// nodeOf has the node that each message is about. The messages of PVCs have none.
	nodeOf map[string]string
}

// add adds a node's message to one of the groups.
func (o outcome) add(group *[]string, node, why string) {
	message := node + ": " + why
	*group = append(*group, message)
	o.nodeOf[message] = node
}

// wait returns a wait with the first few messages, whose object is the node of the first.
func (o outcome) wait(reason string, messages []string, blocked bool, delay time.Duration, hint string) *kit.Wait {
	return &kit.Wait{Reason: reason, Message: o.join(messages), Object: o.nodeOf[messages[0]], Blocked: blocked, For: delay, Hint: hint}
}

// join lists the first few distinct messages, each with the nodes that it is about.
func (o outcome) join(messages []string) string {
	var texts []string
	nodes := map[string][]string{}
	for _, message := range messages {
		node := o.nodeOf[message]
		text := strings.TrimPrefix(message, node+": ")
		if _, seen := nodes[text]; !seen {
			texts = append(texts, text)
			nodes[text] = nil
		}
		if node != "" {
			nodes[text] = append(nodes[text], node)
		}
	}
	for i, text := range texts {
		texts[i] = strings.TrimPrefix(kit.Few(nodes[text])+": "+text, ": ")
	}
	return kit.FewOf(texts, "; ")
}

// summarize sets the plan's wait from the state of all nodes. If only named devices or nodes are
// missing, it uses spec.ReasonDeviceMissing or spec.ReasonNodeUnavailable, which signal that everything
// else has been provisioned.
func summarize(observed Observed, o outcome, p *kit.Plan) {
	hint := ""
	if len(observed.Resolved.Nodes) > 0 {
		hint = "run kubectl castellan status --devices to see why each device was used or skipped"
	}
	blocked := len(o.busy) == 0
	missing := slices.Sorted(slices.Values(slices.Concat(o.missingDevices, o.unavailable)))
	switch {
	case len(o.broken) > 0, len(missing) > 0 && len(o.busy)+len(o.swaps) > 0:
		all := slices.Sorted(slices.Values(slices.Concat(o.broken, missing, o.swaps)))
		if len(o.busy) > 0 {
			all = append(all, "in progress: "+o.join(o.busy))
		}
		p.Await(o.wait("StorageProblem", all, blocked, time.Minute, hint))
	case len(o.missingDevices) > 0:
		p.Await(o.wait(spec.ReasonDeviceMissing, missing, true, time.Minute, hint))
	case len(o.unavailable) > 0:
		p.Await(o.wait(spec.ReasonNodeUnavailable, missing, true, time.Minute, ""))
	case len(o.swaps) > 0:
		slices.Sort(o.swaps)
		p.Wait = o.wait("ReplacingDisks", o.swaps, blocked, time.Minute,
			"status.storage.replacements of the CephCluster shows what blocks the replacement")
	case len(o.busy) > 0:
		p.Await(o.wait(spec.ReasonPreparing, o.busy, false, 30*time.Second, ""))
	case len(observed.Resolved.Nodes)+len(observed.Sets.PVCs) == 0:
		p.Await(&kit.Wait{Reason: "NoStorageNodes", Message: "spec.storage selects no node", Blocked: true, For: 10 * time.Minute,
			Hint: "set spec.storage.useAllNodes, or list nodes by their kubernetes.io/hostname label"})
	}
}

type nodeState int

const (
	nodeDone nodeState = iota
	nodeBusy
	nodeBroken
	// nodeMissingDevices: provisioned, except for devices in the spec that do not exist.
	nodeMissingDevices
	// nodeUnavailable: needs a device scan but cannot accept pods.
	nodeUnavailable
)

// node decides what happens to one node: nothing, a new Job, or a wait.
func node(cl *cephv1.CephCluster, observed Observed, n selection.Node, p *kit.Plan) (nodeState, string, error) {
	req, hash := requestFor(cl, observed, n)
	rep := observed.Reports[n.Name]
	job := observed.Jobs[n.Name]
	answered := rep.Request == hash && (rep.State == "completed" || rep.State == "failed")
	_, succeeded, ended := kube.JobEnd(job)
	switch {
	case answered && rep.State == "completed" && (job == nil || ended):
		state, why := completed(cl, observed, n, req)
		return state, why, nil
	case (job == nil || ended) && observed.Preparing[n.Host]:
		return nodeBusy, "a new disk of an OSD is being prepared", nil
	case job == nil:
		return start(cl, observed, n, req, p)
	case !ended && rep.Request != job.Labels[names.RequestLabel] && wipeWithdrawn(job, req):
		// A Job wipes before its first report, and creates OSDs only after it.
		p.Delete = append(p.Delete, jobs.Ref(job))
		return nodeBusy, "its prepare Job is being deleted because the disks to wipe have changed", nil
	}
	retry := retryAfter
	if succeeded && rep.State == "" { // someone has deleted the report
		retry = reportDelay
		p.Next = reportDelay
	}
	run := jobs.Evaluate(job.Name, job, observed.Pods[n.Name], observed.Now, jobs.Policy{
		Retry: retry, NoResult: true, OtherRequest: job.Labels[names.RequestLabel] != hash,
		OtherSettings: spec.PrepareUser(&cl.Spec).ChangedSince(observed.Cluster, job),
	})
	switch {
	case run.Delete != nil:
		p.Delete = append(p.Delete, run.Delete)
		return nodeBusy, "its earlier prepare Job is being deleted", nil
	case run.Sidecar != "" && answered && rep.State == "completed":
		p.Delete = append(p.Delete, jobs.Ref(job))
		return nodeBusy, "its prepare Job is done, and is being deleted to stop container " + run.Sidecar, nil
	case run.State == jobs.Failed:
		return nodeBroken, failure(rep, job, answered), nil
	case observed.Resolved.Waiting[n.Name] != "":
		return nodeUnavailable, observed.Resolved.Waiting[n.Name], nil
	case run.Stuck:
		return nodeBroken, run.Problem, nil
	case rep.Lingering(job) != "":
		return nodeBusy, rep.Lingering(job) + " (" + spec.StalledRemedy + ")", nil
	}
	return nodeBusy, activity(job, hash, observed.Now), nil
}

// completed evaluates the report of a scan that has answered the current request.
func completed(cl *cephv1.CephCluster, observed Observed, n selection.Node, req wire.Provision) (nodeState, string) {
	rep := observed.Reports[n.Name]
	if n.Refused != "" && rep.Unselected {
		return nodeBroken, "no OSD is created: " + n.Refused
	}
	if devices := missing(rep.Missing, observed.Slots[n.Name]); len(devices) > 0 {
		field := "spec.storage.devices"
		if n.Index >= 0 && len(cl.Spec.Storage.Nodes[n.Index].Devices) > 0 {
			field = fmt.Sprintf("spec.storage.nodes[%d].devices", n.Index)
		}
		return nodeMissingDevices, fmt.Sprintf("%s: the node has no device %s; correct or remove the entry, "+
			"or attach the device and set the annotation %s of the CephCluster to a new value", field, strings.Join(devices, ", "), names.RescanAnnotation)
	}
	if len(req.Wipe) > 0 {
		// Not retried: a retry could catch the OSDs of a running cluster while they restart.
		return nodeBroken, fmt.Sprintf("spec.cleanupPolicy.wipeDevicesFromOtherClusters: %s; deselect the disks, "+
			"or retry with a new value of the annotation %s", strings.Join(rep.Problems, "; "), names.RescanAnnotation)
	}
	return nodeDone, ""
}

// start creates a node's Job unless something prevents it.
func start(cl *cephv1.CephCluster, observed Observed, n selection.Node, req wire.Provision, p *kit.Plan) (nodeState, string, error) {
	if unavailable := observed.Resolved.Waiting[n.Name]; unavailable != "" {
		return nodeUnavailable, unavailable, nil
	}
	if why := observed.UnknownSlots[n.Host]; why != "" {
		p.Next = 2 * time.Second // poll: destroying an OSD triggers no watch event
		return nodeBusy, why, nil
	}
	if other := observed.Writers[n.Host]; other != "" {
		p.Next = 2 * time.Second // not all of their pods are watched
		return nodeBusy, other + " is using its disks", nil
	}
	user := spec.PrepareUser(&cl.Spec)
	j, err := spec.Job(observed.Cluster, spec.Prepare{Node: n.Name, Host: n.Host, Request: req, User: user})
	if err != nil {
		return nodeBroken, "", fmt.Errorf("building the prepare Job of node %s: %w", n.Name, err)
	}
	if !observed.Hosts[n.Host] {
		p.Create = append(p.Create, j)
		return nodeBusy, "its prepare Job is starting", nil
	}
	p.Do = append(p.Do, kit.Confirmed{Check: AllSlotsKnown{n.Host, IDs(req.Pending), observed.Unlabelled[n.Host]}, Then: kit.Create{Object: j}})
	return nodeBusy, "its prepare Job is starting", nil
}

// requestFor returns the request of a node's Job, and the hash whose change causes a new scan.
func requestFor(cl *cephv1.CephCluster, observed Observed, n selection.Node) (wire.Provision, string) {
	req := wire.Provision{
		Namespace: cl.Namespace, Node: n.Name, ConfigMap: spec.StatusMap(n.Name), FSID: observed.Cluster.FSID, MonHost: observed.MonHost,
		Selection: n.Selection, AllowLoop: observed.Loop, Pending: observed.Slots[n.Name], Volumes: observed.Volumes[n.Name],
	}
	for _, fsid := range observed.Gone {
		if slices.Contains(observed.Reports[n.Name].Foreign, fsid) {
			req.Wipe = append(req.Wipe, fsid)
		}
	}
	// Rescan if the machine was reinstalled or replaced under the same node name, or if the
	// CephCluster was recreated: the disks may have changed in between.
	reason := cl.Annotations[names.RescanAnnotation] + "/" + observed.Devices[n.Name] + n.Machine + "/" + string(cl.UID)
	if len(req.Pending) > 0 {
		reason += observed.Triggers[n.Name].String()
	}
	restart := max(observed.Restarts[n.Name], lastRestart(observed, n))
	if restart > 0 {
		reason += "/" + strconv.FormatInt(restart, 10)
	}
	if consents := observed.Adoption.Record.Nodes[n.Name].Consents; consents > 0 {
		reason += "/consent " + strconv.Itoa(consents)
	}
	question := req
	question.Pending = reports.ScanInput(req.Pending)
	hash := spec.RequestHash(question, reason)
	req.Adopted = observed.Adoption.of(n) // not hashed: recording the result of a scan must not cause another
	req.Labels = map[string]string{
		names.RequestLabel: hash, names.OwnedLabel: "true", names.ClusterLabel: cl.Namespace, "node": names.LabelValue(n.Name),
	}
	if restart > 0 {
		req.Labels[names.AfterRestartLabel] = strconv.FormatInt(restart, 10)
	}
	observed.Triggers[n.Name].label(req)
	return req, hash
}

// activity describes a running Job. hash is that of the current request.
func activity(job *batchv1.Job, hash string, now time.Time) string {
	switch begun := job.CreationTimestamp.Time; {
	case job.Labels[names.RequestLabel] != hash:
		return "finishing an earlier request"
	case now.Sub(begun) > slowScanThreshold:
		deadline := time.Duration(ptr.Deref(job.Spec.ActiveDeadlineSeconds, 0)) * time.Second
		return fmt.Sprintf("scanning devices since %s; Job %s times out after %v", begun.UTC().Format(time.RFC3339), job.Name, deadline)
	}
	return "scanning devices"
}

// failure describes a failed Job. answered is true if rep is that Job's report.
func failure(rep Report, job *batchv1.Job, answered bool) string {
	why := rep.Message
	if !answered || why == "" {
		why = "its prepare Job has failed without a report (Job " + job.Name + ")"
	}
	if len(rep.Problems) > 0 {
		why += ": " + strings.Join(rep.Problems, "; ")
	}
	return why
}

// Triggers are the events that cause a rescan while a slot (an OSD ID reserved for a
// replacement disk) is waiting: a watch Job detected a change, or a prepare attempt ended. Each is
// stored as a label on the resulting report so that it fires only once.
type Triggers struct {
	Slots, After, Attempt string
}

// String formats the triggers for the request hash.
func (r Triggers) String() string { return "/" + r.After + "/" + r.Attempt }

// label adds the triggers to the labels of the request's report.
func (r Triggers) label(req wire.Provision) {
	for k, v := range map[string]string{names.PendingReplacementsLabel: r.Slots, names.AfterWatchLabel: r.After, names.AfterAttemptLabel: r.Attempt} {
		if v != "" && len(req.Pending) > 0 {
			req.Labels[k] = v
		}
	}
}

// IDs returns the OSD IDs of slots.
func IDs(slots []wire.Pending) []int {
	var out []int
	for _, p := range slots {
		out = append(out, p.OSD)
	}
	return out
}

// AllSlotsKnown checks, against live Deployments and Ceph, that a node's request includes every
// free slot.
type AllSlotsKnown struct {
	Host  string
	Known []int
	// Unlabelled is as in Observed.
	Unlabelled bool
}

// String implements kit.Check.
func (a AllSlotsKnown) String() string { return "every free slot of host " + a.Host + " is known" }

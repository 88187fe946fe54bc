// Package osd runs a cluster's OSDs. The provisioning controller starts prepare Jobs that scan
// each node's devices and create OSDs; the daemon controller runs the OSDs they report.
//
// Device selection happens on the node (internal/node/choice), and internal/controller/osd/plan
// decides which OSDs run. A reconcile never blocks, so a hung node does not delay other nodes.
//
// A node is scanned only when its request changes, not on every reconcile. An OSD gets no new
// Deployment while an old pod exists, because that pod may still run on an unreachable node.
package osd

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/cluster/keyring"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/osd/pending"
	"github.com/castellan-storage/castellan/internal/controller/osd/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/reports"
	"github.com/castellan-storage/castellan/internal/controller/osd/selection"
	"github.com/castellan-storage/castellan/internal/controller/osd/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/naming"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/node/choice"
	"github.com/castellan-storage/castellan/internal/node/request"
	"github.com/castellan-storage/castellan/internal/node/swap"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/settings"
)

const (
	// RescanAnnotation is plan.RescanAnnotation.
	RescanAnnotation = plan.RescanAnnotation
	// retryAfter is the delay before a failed prepare Job is retried with the same request.
	retryAfter = 10 * time.Minute
	// slowScanThreshold is how long a device scan runs before the condition shows its start time.
	slowScanThreshold = 5 * time.Minute
)

// Base holds the dependencies shared by both controllers in this package.
type Base struct {
	Cache    client.Reader
	Access   access.Reader
	Operator pods.Operator
	Settings func(ctx context.Context) (settings.Settings, error)
}

// Provisioner runs the prepare Jobs that create OSDs on nodes.
type Provisioner struct{ Base }

// ProvisionOptions returns the provisioning controller's options for kit.Register.
func ProvisionOptions() kit.Options {
	toAll := kube.ToAll(&cephv1.CephClusterList{})
	return kit.Options{
		Name:   "osd-provision",
		Report: kit.SubjectReport("Provisioning"), When: access.When(), AdoptFrom: pods.FormerOperators(),
		Owns: []kit.Object{&batchv1.Job{}, &corev1.Secret{}}, OwnsNamed: access.Named(spec.App+"-", spec.BootstrapSecret),
		Watches: []kit.Watch{
			{Object: &corev1.Node{}, Map: toAll, When: NodeChanged()},
			{Object: &corev1.ConfigMap{}, Map: kube.OnlyApp("rook-ceph-osd", toAll), When: kube.Changed()},
			{Object: &corev1.ConfigMap{}, Map: kube.OnlyApp("rook-discover", allClusters), When: kube.Changed()},
			{Object: &corev1.Pod{}, Map: kube.OnlyApp(spec.PrepareApp, toAll), When: kube.Changed()},
			{Object: &appsv1.Deployment{}, Map: onlyReplacing(toAll), When: kube.Changed()},
		},
	}
}

// allClusters returns the CephClusters in all namespaces. The discovery daemon's ConfigMaps are in
// the operator namespace, and a node may have disks for any cluster.
func allClusters(ctx context.Context, cache client.Reader, _ client.Object) []kit.Key {
	return kube.KeysIn(ctx, cache, &cephv1.CephClusterList{}, "")
}

// onlyReplacing filters for Deployments whose disk is being or has been replaced.
func onlyReplacing(next kube.MapFunc) kube.MapFunc {
	return func(ctx context.Context, cache client.Reader, obj client.Object) []kit.Key {
		if _, replaced := obj.GetAnnotations()[spec.ReplacedAnnotation]; !replaced && !spec.Replacing(obj.GetAnnotations()) {
			return nil
		}
		return next(ctx, cache, obj)
	}
}

// NodeChanged filters for Node updates that affect OSD placement, ignoring the kubelet's frequent
// status writes.
func NodeChanged() predicate.Predicate {
	return predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		a, okA := e.ObjectOld.(*corev1.Node)
		b, okB := e.ObjectNew.(*corev1.Node)
		if !okA || !okB {
			return true
		}
		return kube.NodeReady(a) != kube.NodeReady(b) || a.Status.NodeInfo.MachineID != b.Status.NodeInfo.MachineID || a.Spec.Unschedulable != b.Spec.Unschedulable ||
			fmt.Sprint(a.Labels, a.Spec.Taints) != fmt.Sprint(b.Labels, b.Spec.Taints)
	}}
}

// ProvisionObserved is the input to the provisioning plan.
type ProvisionObserved struct {
	Now          time.Time
	Cluster      podspec.Cluster
	Bootstrapped bool
	MonHost      string
	Loop         bool
	Users        []auth.Entity
	Unreachable  string
	HasKey       bool
	Resolved     selection.Result
	// Jobs, Stuck and Reports are keyed by node name. Stuck is why the Job's pod cannot run.
	Jobs    map[string]*batchv1.Job
	Stuck   map[string]string
	Reports map[string]Report
	// Devices maps each node to a hash of the discovery daemon's latest device list.
	Devices map[string]string
	// Slots lists the OSDs waiting for a replacement disk, by node. Triggers holds the replacement
	// events that cause a rescan. Preparing is the set of hosts that are preparing a replacement
	// disk.
	Slots     map[string][]swap.Pending
	Triggers  map[string]rescanTriggers
	Preparing map[string]bool
	// Hosts is the set of hosts with OSD Deployments. UnknownSlots maps each host with a vacated
	// but unrecorded slot to a message naming the OSD.
	Hosts        map[string]bool
	UnknownSlots map[string]string
}

// Report is the parsed content of a node's status ConfigMap.
type Report struct {
	State, Message string
	// Missing lists devices named in the spec that do not exist on the node.
	Missing []string
	// Request is the hash of the request that produced this report.
	Request  string
	Problems []string
	// Name is the ConfigMap's name.
	Name string
	// Labels of the ConfigMap.
	Labels map[string]string
}

// New implements kit.Controller.
func (*Provisioner) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller.
func (c *Provisioner) Observe(ctx context.Context, cl *cephv1.CephCluster) (ProvisionObserved, error) {
	observed := ProvisionObserved{Now: kit.Now(ctx), Jobs: map[string]*batchv1.Job{}, Stuck: map[string]string{}, Reports: map[string]Report{}, Devices: map[string]string{}}
	set, stored, cluster, err := c.base(ctx, cl)
	if err != nil {
		return ProvisionObserved{}, err
	}
	observed.Cluster, observed.Bootstrapped, observed.Loop, observed.MonHost = cluster, stored.Bootstrapped, set.AllowLoopDevices, stored.List.MonHost()
	nodes, err := kube.List(ctx, c.Cache, &corev1.NodeList{})
	if err != nil {
		return ProvisionObserved{}, fmt.Errorf("listing nodes: %w", err)
	}
	label := corev1.LabelHostname
	if set.HostnameLabel != "" {
		label = set.HostnameLabel
	}
	observed.Resolved = selection.Resolve(&cl.Spec, nodes.Items, label)
	if err := c.objects(ctx, cl, set, stored, &observed); err != nil {
		return ProvisionObserved{}, err
	}
	if stored.Ceph == nil {
		observed.Unreachable = "the cluster has no mons yet"
		return observed, nil
	}
	if observed.HasKey {
		return observed, nil // no need to query Ceph
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if e, err := auth.New(stored.Ceph).Get(ctx, spec.Bootstrap().Entity); err != nil {
		observed.Unreachable = err.Error()
	} else {
		observed.Users = []auth.Entity{e}
	}
	return observed, nil
}

// base reads the operator settings and cluster state that both controllers need.
func (b *Base) base(ctx context.Context, cl *cephv1.CephCluster) (settings.Settings, access.Cluster, podspec.Cluster, error) {
	set, err := b.Settings(ctx)
	if err != nil {
		return set, access.Cluster{}, podspec.Cluster{}, fmt.Errorf("reading the operator's settings: %w", err)
	}
	stored, err := b.Access.Read(ctx, cl.Namespace)
	if err != nil {
		return set, access.Cluster{}, podspec.Cluster{}, err
	}
	version := ""
	if v := cl.Status.CephVersion; v != nil {
		version = v.Version
	}
	cluster := pods.Cluster(cl, b.Operator, set, stored.Identity.FSID, version)
	if v := cl.Status.CephVersion; v != nil && v.Image != "" {
		cluster.CephImage = v.Image
	}
	return set, stored, cluster, nil
}

// objects reads the prepare Jobs, status ConfigMaps and discovered devices.
func (c *Provisioner) objects(ctx context.Context, cl *cephv1.CephCluster, set settings.Settings, stored access.Cluster, observed *ProvisionObserved) error {
	jobs, err := kube.List(ctx, c.Cache, &batchv1.JobList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": spec.PrepareApp})
	if err != nil {
		return fmt.Errorf("listing prepare Jobs: %w", err)
	}
	byName := map[string]*batchv1.Job{}
	for i := range jobs.Items {
		byName[jobs.Items[i].Name] = &jobs.Items[i]
	}
	maps, err := reports.StatusMaps(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return err
	}
	// Read live before a node's first scan: the cache does not include a Job of the same name
	// created by another operator.
	if slices.ContainsFunc(observed.Resolved.Nodes, func(n selection.Node) bool {
		return byName[spec.JobName(n.Name)] == nil && maps[spec.StatusMap(n.Name)] == nil
	}) {
		if jobs, err = kube.List(ctx, c.Access.Live, &batchv1.JobList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": spec.PrepareApp}); err != nil {
			return fmt.Errorf("listing prepare Jobs: %w", err)
		}
		for i := range jobs.Items {
			byName[jobs.Items[i].Name] = &jobs.Items[i]
		}
	}
	stuck, err := c.stuck(ctx, cl.Namespace)
	if err != nil {
		return err
	}
	for _, n := range observed.Resolved.Nodes {
		if j := byName[spec.JobName(n.Name)]; j != nil && j.DeletionTimestamp == nil {
			observed.Jobs[n.Name], observed.Stuck[n.Name] = j, stuck[j.UID]
		}
		if cm, ok := maps[spec.StatusMap(n.Name)]; ok {
			observed.Reports[n.Name] = readReport(cm)
		}
	}
	if err := c.slots(ctx, cl, stored, observed); err != nil {
		return err
	}
	var key corev1.Secret
	if observed.HasKey, err = kube.Get(ctx, c.Cache, types.NamespacedName{Namespace: cl.Namespace, Name: spec.BootstrapSecret}, &key); err != nil {
		return fmt.Errorf("reading the bootstrap key: %w", err)
	}
	if !set.EnableDiscovery || set.DisableHotplug {
		return nil
	}
	found, err := kube.List(ctx, c.Cache, &corev1.ConfigMapList{}, client.InNamespace(c.Operator.Namespace), client.MatchingLabels{"app": "rook-discover"})
	if err != nil {
		return fmt.Errorf("listing discovered devices: %w", err)
	}
	for _, cm := range found.Items {
		observed.Devices[strings.TrimPrefix(cm.Name, "local-device-")] = naming.Hash(cm.Data["devices"])
	}
	return nil
}

// stuck returns why each prepare pod cannot run, keyed by Job UID.
func (c *Provisioner) stuck(ctx context.Context, ns string) (map[types.UID]string, error) {
	list, err := kube.List(ctx, c.Cache, &corev1.PodList{}, client.InNamespace(ns), client.MatchingLabels{"app": spec.PrepareApp})
	if err != nil {
		return nil, fmt.Errorf("listing prepare pods: %w", err)
	}
	out := map[types.UID]string{}
	for i := range list.Items {
		p := &list.Items[i]
		why := podBlocker(p)
		for _, r := range p.OwnerReferences {
			if why != "" && p.DeletionTimestamp == nil {
				out[r.UID] = "pod " + p.Name + " " + why
			}
		}
	}
	return out, nil
}

// podBlocker describes what prevents a pod from running, such as a missing node, image or volume.
// It returns "" for a pod that is starting normally.
func podBlocker(p *corev1.Pod) string {
	for _, c := range p.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse && c.Reason == corev1.PodReasonUnschedulable {
			return "is unschedulable: " + c.Message
		}
	}
	for _, s := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		w := s.State.Waiting
		if w == nil || w.Reason == "" || w.Reason == "PodInitializing" || w.Reason == "ContainerCreating" {
			continue
		}
		why := "cannot start container " + s.Name + ": " + w.Reason
		if w.Message != "" {
			line, _, _ := strings.Cut(strings.TrimSpace(w.Message), "\n")
			why += ": " + line
		}
		return why
	}
	return ""
}

func readReport(cm *corev1.ConfigMap) Report {
	var status struct {
		Status  string `json:"status"`
		Message string `json:"message"`
	}
	r := Report{Request: cm.Labels[spec.RequestLabel], Name: cm.Name, Labels: cm.Labels}
	if err := json.Unmarshal([]byte(cm.Data["status"]), &status); err != nil {
		r.Message = "its report cannot be read: " + err.Error()
		return r
	}
	r.State, r.Message = status.Status, status.Message
	var devices []struct {
		Path   string        `json:"path"`
		Reason choice.Reason `json:"reason"`
	}
	if err := json.Unmarshal([]byte(cm.Data["devices"]), &devices); err == nil {
		for _, d := range devices {
			if d.Reason == choice.NoSuchDevice {
				r.Missing = append(r.Missing, d.Path)
			}
		}
	}
	if err := json.Unmarshal([]byte(cm.Data["problems"]), &r.Problems); err != nil {
		r.Problems = []string{"its list of problems cannot be read: " + err.Error()}
	}
	return r
}

// Plan implements kit.Controller.
func (c *Provisioner) Plan(cl *cephv1.CephCluster, observed ProvisionObserved) kit.Plan {
	if cl.Spec.External.Enable || cl.Spec.CleanupPolicy.HasDataDirCleanPolicy() {
		return kit.Plan{}
	}
	if !observed.Bootstrapped || !pods.Bootstrapped(cl) {
		return kit.Plan{Wait: pods.NotBootstrapped()}
	}
	if observed.Unreachable != "" {
		return kit.Plan{Wait: &kit.Wait{Reason: "MonsNotReady", Message: "OSDs wait for the mons: " + observed.Unreachable, For: time.Second}}
	}
	p := kit.Plan{}
	if !observed.HasKey {
		p.Apply, _ = keyring.Plan(observed.Cluster, observed.Users, []keyring.User{spec.Bootstrap()})
		if len(p.Apply) == 0 {
			return kit.Plan{Wait: &kit.Wait{Reason: "BootstrapKeyMissing", Message: "Ceph has no user " + spec.Bootstrap().Entity, Blocked: true}}
		}
		return p
	}
	var busy, broken, swaps, missingDevices, unavailable []string
	for _, n := range observed.Resolved.Nodes {
		state, why, err := c.node(cl, observed, n, &p)
		replacing := replacing(observed, n)
		switch {
		case err != nil:
			p.Err = err
			return p
		case state == nodeBusy && replacing != "":
			p.Next = 30 * time.Second // the replacement's condition reports the blocker
		case state == nodeBusy:
			busy = append(busy, n.Name+": "+why)
		case (state == nodeBroken || state == nodeMissingDevices || state == nodeUnavailable) && replacing != "":
			swaps = append(swaps, n.Name+": while scanning for the new disk of "+replacing+": "+why)
		case state == nodeBroken:
			broken = append(broken, n.Name+": "+why)
		case state == nodeMissingDevices:
			missingDevices = append(missingDevices, n.Name+": "+why)
		case state == nodeUnavailable:
			unavailable = append(unavailable, n.Name+": device scan postponed until the node accepts pods: "+why)
		}
	}
	for _, pr := range observed.Resolved.Problems {
		broken = append(broken, pr.Field+": "+pr.Message)
	}
	summarize(observed, outcome{busy, broken, swaps, missingDevices, unavailable}, &p)
	return p
}

// replacing names the node's OSDs whose disks are being replaced, or returns "". Disk problems
// during a replacement are not provisioning failures.
func replacing(observed ProvisionObserved, n selection.Node) string {
	var ids []string
	for _, s := range observed.Slots[n.Name] {
		ids = append(ids, fmt.Sprintf("osd.%d", s.OSD))
	}
	// The device scan that follows a replacement counts as part of it.
	if len(ids) == 0 && (observed.Preparing[n.Host] || observed.Reports[n.Name].Labels[pending.SlotsLabel] != "") {
		return "an OSD"
	}
	return strings.Join(ids, ", ")
}

// missing filters the disks pulled for a replacement out of a list of missing devices.
func missing(named []string, slots []swap.Pending) []string {
	return slices.DeleteFunc(slices.Clone(named), func(ref string) bool {
		return slices.ContainsFunc(slots, func(p swap.Pending) bool {
			o := p.Old
			byID := strings.HasPrefix(ref, "/dev/disk/by-id/") && (o.Serial != "" && strings.Contains(ref, o.Serial) || o.WWN != "" && strings.Contains(ref, strings.TrimPrefix(o.WWN, "0x")))
			return ref == o.ByID || ref == o.ByPath || byID
		})
	})
}

// outcome groups the messages of unfinished nodes by state.
type outcome struct{ busy, broken, swaps, missingDevices, unavailable []string }

// summarize sets the plan's wait from the state of all nodes. If only named devices or nodes are
// missing, it uses spec.ReasonDeviceMissing or spec.ReasonNodeAway, which signal that everything
// else has been provisioned.
func summarize(observed ProvisionObserved, o outcome, p *kit.Plan) {
	const reports = "see ConfigMap rook-ceph-osd-<node>-status for why each device was used or skipped"
	blocked := len(o.busy) == 0
	missing := slices.Sorted(slices.Values(slices.Concat(o.missingDevices, o.unavailable)))
	switch {
	case len(o.broken) > 0, len(missing) > 0 && len(o.busy)+len(o.swaps) > 0:
		all := slices.Sorted(slices.Values(slices.Concat(o.broken, missing, o.swaps)))
		if len(o.busy) > 0 {
			all = append(all, "in progress: "+strings.Join(o.busy, "; "))
		}
		p.Wait = &kit.Wait{Reason: "StorageProblem", Message: strings.Join(all, "; "), Blocked: blocked, For: time.Minute, Hint: reports}
	case len(o.missingDevices) > 0:
		p.Wait = &kit.Wait{Reason: spec.ReasonDeviceMissing, Message: strings.Join(missing, "; "), Blocked: true, For: time.Minute, Hint: reports}
	case len(o.unavailable) > 0:
		p.Wait = &kit.Wait{Reason: spec.ReasonNodeAway, Message: strings.Join(missing, "; "), Blocked: true, For: time.Minute}
	case len(o.swaps) > 0:
		slices.Sort(o.swaps)
		p.Wait = &kit.Wait{Reason: "ReplacingDisks", Message: strings.Join(o.swaps, "; "), Blocked: blocked, For: time.Minute,
			Hint: "status.storage.replacements of the CephCluster shows what blocks the replacement"}
	case len(o.busy) > 0:
		p.Wait = &kit.Wait{Reason: "PreparingDisks", Message: strings.Join(o.busy, "; "), For: 30 * time.Second}
	case len(observed.Resolved.Nodes) == 0:
		p.Wait = &kit.Wait{Reason: "NoStorageNodes", Message: "spec.storage selects no node", Blocked: true, For: 10 * time.Minute}
	}
	if p.Wait != nil {
		p.Wait.Object = firstNode(observed, p.Wait.Message)
	}
}

// firstNode returns the node name that prefixes the message, or "".
func firstNode(observed ProvisionObserved, message string) string {
	for _, n := range observed.Resolved.Nodes {
		if strings.HasPrefix(message, n.Name+": ") {
			return n.Name
		}
	}
	return ""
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
func (c *Provisioner) node(cl *cephv1.CephCluster, observed ProvisionObserved, n selection.Node, p *kit.Plan) (nodeState, string, error) {
	req := request.Provision{
		Namespace: cl.Namespace, Node: n.Name, ConfigMap: spec.StatusMap(n.Name), FSID: observed.Cluster.FSID, MonHost: observed.MonHost,
		Selection: n.Selection, AllowLoop: observed.Loop, Pending: observed.Slots[n.Name],
	}
	// Rescan if the machine was reinstalled or replaced under the same node name, or if the
	// CephCluster was recreated: the disks may have changed in between.
	reason := cl.Annotations[RescanAnnotation] + "/" + observed.Devices[n.Name] + n.Machine + "/" + string(cl.UID)
	if len(req.Pending) > 0 {
		reason += observed.Triggers[n.Name].String()
	}
	question := req
	question.Pending = pending.ScanInput(req.Pending)
	hash := spec.RequestHash(question, reason)
	req.Labels = map[string]string{
		spec.RequestLabel: hash, kube.OwnedLabel: "true", "rook_cluster": cl.Namespace, "node": naming.LabelValue(n.Name),
	}
	observed.Triggers[n.Name].label(req)
	rep, job := observed.Reports[n.Name], observed.Jobs[n.Name]
	missingDevices := missing(rep.Missing, observed.Slots[n.Name])
	answered := rep.Request == hash && (rep.State == "completed" || rep.State == "failed")
	unavailable := observed.Resolved.Waiting[n.Name]
	switch {
	case job != nil && !ended(job) && unavailable != "":
		return nodeUnavailable, unavailable, nil
	case job != nil && !ended(job) && observed.Stuck[n.Name] != "" && job.Labels[spec.RequestLabel] == hash:
		return nodeBroken, observed.Stuck[n.Name], nil
	case job != nil && !ended(job) && observed.Stuck[n.Name] != "":
		// The Job is for an outdated request and never started, so it is safe to delete.
		p.Delete = append(p.Delete, &batchv1.Job{ObjectMeta: metav1.ObjectMeta{Name: job.Name, Namespace: job.Namespace, UID: job.UID}})
		return nodeBusy, "its earlier prepare Job, whose " + observed.Stuck[n.Name] + ", is being deleted", nil
	case job != nil && job.Labels[spec.RequestLabel] == hash && !ended(job):
		why := "scanning devices"
		if begun := job.CreationTimestamp.Time; observed.Now.Sub(begun) > slowScanThreshold {
			why += fmt.Sprintf(" since %s; see the log of Job %s, which times out after %v", begun.UTC().Format(time.RFC3339), job.Name, spec.PrepareDeadline)
		}
		return nodeBusy, why, nil
	case job != nil && job.Labels[spec.RequestLabel] != hash && !ended(job):
		// The Job is for an outdated request but may be writing to a disk. Let it finish.
		return nodeBusy, "finishing an earlier request", nil
	case answered && rep.State == "completed" && len(missingDevices) > 0:
		field := "spec.storage.devices"
		if n.Index >= 0 && len(cl.Spec.Storage.Nodes[n.Index].Devices) > 0 {
			field = fmt.Sprintf("spec.storage.nodes[%d].devices", n.Index)
		}
		return nodeMissingDevices, fmt.Sprintf("%s: the node has no device %s; correct or remove the entry, or attach the device and set the annotation %s of the CephCluster to a new value", field, strings.Join(missingDevices, ", "), RescanAnnotation), nil
	case answered && rep.State == "completed":
		return nodeDone, "", nil
	case observed.Preparing[n.Host]:
		return nodeBusy, "a new disk of an OSD is being prepared", nil
	case job != nil && job.Labels[spec.RequestLabel] == hash && observed.Now.Sub(endTime(job)) < retryAfter:
		why := rep.Message
		if !answered || why == "" {
			why = "its prepare Job has failed without a report; see the log of Job " + job.Name
		}
		if len(rep.Problems) > 0 {
			why += ": " + strings.Join(rep.Problems, "; ")
		}
		return nodeBroken, why, nil
	case job != nil:
		p.Delete = append(p.Delete, &batchv1.Job{ObjectMeta: metav1.ObjectMeta{Name: job.Name, Namespace: job.Namespace, UID: job.UID}})
		return nodeBusy, "its earlier prepare Job is being deleted", nil
	}
	if unavailable != "" {
		return nodeUnavailable, unavailable, nil
	}
	if why := observed.UnknownSlots[n.Host]; why != "" {
		p.Next = 2 * time.Second // poll: destroying an OSD triggers no watch event
		return nodeBusy, why, nil
	}
	user := podspec.UserOf(&cl.Spec, cephv1.KeyOSDPrepare, cephv1.ResourcesKeyPrepareOSD)
	user.Placement.Tolerations = append(user.Placement.Tolerations, cl.Spec.Placement[cephv1.KeyOSD].Tolerations...)
	j, err := spec.Job(observed.Cluster, spec.Prepare{Node: n.Name, Host: n.Host, Request: req, User: user})
	if err != nil {
		return nodeBroken, "", fmt.Errorf("building the prepare Job of node %s: %w", n.Name, err)
	}
	if !observed.Hosts[n.Host] {
		p.Create = append(p.Create, j)
		return nodeBusy, "its prepare Job is starting", nil
	}
	p.Do = append(p.Do, kit.Confirmed{Check: allSlotsKnown{n.Host, ids(req.Pending)}, Then: kit.Create{Object: j}})
	return nodeBusy, "its prepare Job is starting", nil
}

// ended reports whether a Job has succeeded or failed.
func ended(j *batchv1.Job) bool { return !endTime(j).IsZero() }

func endTime(j *batchv1.Job) time.Time {
	at, _, _ := kube.JobEnd(j)
	return at
}

// Teardown implements kit.Controller. Jobs and reports are deleted with the CephCluster.
func (*Provisioner) Teardown(*cephv1.CephCluster, ProvisionObserved) kit.Plan { return kit.Plan{} }

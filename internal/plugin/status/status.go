// Package status implements "kubectl castellan status". It prints the verdict and the worst causes that "why cluster"
// finds, and below them the figures of the cluster.
package status

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	cephstatus "github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/why"
	"github.com/castellan-storage/castellan/internal/storage/capacity"
	"github.com/castellan-storage/castellan/internal/storage/keptbuckets"
)

// View holds the data that the status command prints.
type View struct {
	// Cluster has Ceph's own answers in place of what the operator last reported, which may be out of date.
	Cluster *cephv1.CephCluster `json:"cluster"`
	// Diagnosis is the answer of "why cluster".
	Diagnosis why.Answer     `json:"diagnosis"`
	Nodes     []NodeDevices  `json:"nodes"`
	Drivers   []csiv1.Driver `json:"drivers"`
	// Upgrade is set while daemons are yet to get the accepted Ceph image.
	Upgrade []rollout.Stage `json:"upgrade,omitempty"`
	// Unknown says why Ceph could not be asked.
	Unknown string `json:"unknown,omitempty"`
	// PGs counts the placement groups by their state. It is empty unless a mgr answers.
	PGs   []cephstatus.StateCount `json:"pgs,omitempty"`
	Pools []capacity.Pool         `json:"pools,omitempty"`
	// Recovery is nil unless Ceph is copying data, or is about to.
	Recovery *Recovery `json:"recovery,omitempty"`
	// Promised is the sum of the sizes of each pool's volumes, in bytes. Only ReadPromises sets it.
	Promised map[string]int64 `json:"promised,omitempty"`
	// SingleFault is nil if the cluster is external, is stopped, or has never answered.
	SingleFault *SingleFault `json:"singleFault,omitempty"`
	// KeptBuckets and KeptBytes are the number and the size of the buckets that have outlived their claims.
	KeptBuckets int    `json:"keptBuckets,omitempty"`
	KeptBytes   uint64 `json:"keptBytes,omitempty"`
	// Unreported is the number of OSDs that have not reported their size.
	Unreported int `json:"unreportedOSDs,omitempty"`
	// Problems are the errors of reads that have failed. What is wrong with the cluster is in Diagnosis.
	Problems []string `json:"problems,omitempty"`
	// OperatorDown means that the operator has no ready pod, so that the CephCluster's status may be out of date.
	OperatorDown bool `json:"operatorDown,omitempty"`
	// AllDevices and AllPools make Render list every device and every pool.
	AllDevices bool `json:"-"`
	AllPools   bool `json:"-"`
	// Now is the time that ages refer to.
	Now time.Time `json:"-"`
}

// Read reads the status of a cluster from Kubernetes and from Ceph.
func Read(ctx context.Context, p *plugin.Plugin, target plugin.Target) (View, error) {
	cl, err := p.Cluster(ctx, target)
	if err != nil {
		return View{}, err
	}

	// Reading Kubernetes and diagnosing the cluster each take thousands of objects in a large cluster, so they run at once.
	var view View
	var reading sync.WaitGroup
	reading.Go(func() { view = readKubernetes(ctx, p, cl.DeepCopy()) })
	overview := why.Survey(ctx, p, target, cl)
	reading.Wait()

	view.Diagnosis = overview.Answer
	switch {
	case overview.Ceph != nil:
		view.setHealth(overview.Ceph.Status)
		view.setCapacity(overview.Ceph)
	case overview.Unreachable != "":
		view.setUnknown(overview.Unreachable)
	}
	return view, ctx.Err()
}

// readKubernetes reads the part of the status that needs no answer from Ceph. What it cannot read goes into Problems.
func readKubernetes(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster) View {
	cluster.ManagedFields = nil
	view := View{Cluster: cluster, Now: p.Now()}

	// A user who may not read the operator's Deployment still gets the status.
	if d, err := p.OperatorDeployment(ctx, plugin.Target{Namespace: cluster.Namespace, Explicit: true}); err == nil {
		view.OperatorDown = d.Status.ReadyReplicas == 0
	}

	daemons, err := daemonMetadata(ctx, p, cluster)
	if err != nil {
		view.Problems = append(view.Problems, err.Error())
	}
	view.Upgrade = rollout.Upgrade(ctx, p.Client, cluster, daemons, view.Now)

	statusMaps, err := reports.StatusMaps(ctx, p.Client, cluster.Namespace)
	if err != nil {
		view.Problems = append(view.Problems, err.Error())
	}
	for _, cm := range statusMaps {
		node, err := readNodeDevices(cm)
		if err != nil {
			view.Problems = append(view.Problems, err.Error())
			continue
		}
		view.Nodes = append(view.Nodes, node)
	}
	slices.SortFunc(view.Nodes, func(a, b NodeDevices) int { return cmp.Compare(a.Node, b.Node) })

	var drivers csiv1.DriverList
	err = p.Client.List(ctx, &drivers, client.InNamespace(cluster.Namespace))
	if kube.IgnoreUninstalled(err) != nil { // the CSI CRDs may not be installed
		view.Problems = append(view.Problems, "listing CSI drivers: "+err.Error())
	}
	view.Drivers = drivers.Items

	view.readKeptBuckets(ctx, p)
	return view
}

// readKeptBuckets counts the kept buckets in the cluster's stores.
func (v *View) readKeptBuckets(ctx context.Context, p *plugin.Plugin) {
	// The CRD may not be installed, and a user with access to only the cluster's namespace still gets a clean status.
	records, err := keptbuckets.List(ctx, p.Client, "")
	if kube.IgnoreUninstalled(err) != nil && !apierrors.IsForbidden(err) {
		v.Problems = append(v.Problems, "kept buckets: "+err.Error())
	}

	for _, record := range records {
		if record.Store().Namespace == v.Cluster.Namespace {
			bytes, _ := record.Size()
			v.KeptBuckets++
			v.KeptBytes += bytes
		}
	}
}

// setUnknown records that Ceph could not be asked. Of what the operator last reported, the health checks remain.
// Like setHealth and setCapacity, it needs a cluster that has status.ceph.
func (v *View) setUnknown(reason string) {
	v.Unknown = reason
	if !v.Cluster.Spec.IsExternal() {
		v.SingleFault = &SingleFault{}
	}

	s := &v.Cluster.Status
	s.CephStatus.Health = cephstatus.HealthUnknown
	s.CephStatus.Capacity = cephv1.Capacity{}
	s.Mon = nil
	s.OSD = nil
}

// setHealth replaces what the operator last reported about Ceph's health and daemons.
func (v *View) setHealth(live cephstatus.Status) {
	status := &v.Cluster.Status
	if status.CephStatus.Health != live.Health.Status {
		status.CephStatus.Health = live.Health.Status
		status.CephStatus.LastChanged = ""
	}

	status.CephStatus.Details = map[string]cephv1.CephHealthMessage{}
	for code, c := range live.Health.Checks {
		if !c.Muted {
			status.CephStatus.Details[code] = cephv1.CephHealthMessage{Severity: c.Severity, Message: c.Summary.Message}
		}
	}

	if status.Mon != nil {
		status.Mon = &cephv1.MonStatus{InQuorum: len(live.QuorumNames), Desired: status.Mon.Desired}
	}
	status.OSD = &cephv1.OSDSummary{Up: live.OSDMap.NumUp, In: live.OSDMap.NumIn, Total: live.OSDMap.NumOSDs}
}

// setCapacity sets what Ceph knows about the PGs, and about the size of the OSDs and the pools.
func (v *View) setCapacity(live *why.Live) {
	pgs := live.Status.PGMap
	if live.HasMgr {
		v.PGs = pgs.ByState
		v.Recovery = recoveryOf(pgs)
	}

	var raw capacity.Raw
	switch {
	case live.CapacityError != nil:
		v.Problems = append(v.Problems, "the capacity: "+live.CapacityError.Error())
	case v.Cluster.Spec.IsExternal():
		raw = capacity.Raw{Total: pgs.BytesTotal, Used: pgs.BytesUsed, Free: pgs.BytesAvail}
	default:
		raw = live.Model.Raw()
		v.Pools = live.Model.Pools(live.DF)
	}

	if live.Placement != nil {
		v.SingleFault = singleFault(live.Placement, v.Pools)
	}

	v.Unreported = raw.Unreported
	v.Cluster.Status.CephStatus.Capacity = cephv1.Capacity{
		TotalBytes:     uint64(max(raw.Total, 0)),
		UsedBytes:      uint64(max(raw.Used, 0)),
		AvailableBytes: uint64(max(raw.Free, 0)),
	}
	v.MatchDevices(live.Model.Map, live.Model.Usage)
}

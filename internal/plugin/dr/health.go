// Package dr implements "kubectl castellan dr", which pairs two clusters for mirroring and checks their copies.
package dr

import (
	"context"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/recovery"
	"github.com/castellan-storage/castellan/internal/storage/copies"
)

// Report is the result of Health.
type Report struct {
	Cluster string `json:"cluster"`
	Healthy bool   `json:"healthy"`
	// Verdict says in a sentence why the report is not healthy.
	Verdict     string        `json:"verdict,omitempty"`
	Mirrored    []drMirrored  `json:"mirrored,omitempty"`
	Directories []drDirectory `json:"directories,omitempty"`
	Zones       []drZone      `json:"zones,omitempty"`
	// Receiving names the mirrored filesystems that send nothing. Only the site that sends to them can judge their copies.
	Receiving []string    `json:"receivingFilesystems,omitempty"`
	Mappings  []drMapping `json:"mappings,omitempty"`
	Problems  []drProblem `json:"problems,omitempty"`

	now time.Time
}

// drMirrored is a mirrored pool or RADOS namespace.
type drMirrored struct {
	Name  string   `json:"name"`
	Peers []string `json:"peers,omitempty"`
	// Link is "Ready", or else the reason of the condition MirroringReady.
	Link string `json:"link"`
	// Health is the reason of the condition MirroringHealthy.
	Health string                     `json:"health,omitempty"`
	Status cephv1.MirroringStatusSpec `json:"status"`
}

// drZone is an object zone that has peers.
type drZone struct {
	Name string `json:"name"`
	// Sync is the reason of the condition Synced.
	Sync string `json:"sync"`
}

// drDirectory is a CephFS directory that this cluster sends to a peer.
type drDirectory struct {
	Filesystem string `json:"filesystem"`
	cephv1.MirroredDirectoryStatus
}

// drMapping is a ClientProfileReplication or one entry of a ClientProfileMapping. Local and Remote name ClientProfiles.
type drMapping struct {
	Object string   `json:"object"`
	Phase  string   `json:"phase"`
	Local  string   `json:"local"`
	Remote string   `json:"remote"`
	Pools  []string `json:"pools,omitempty"`
}

// drProblem is a reason why the report is not healthy. Name is the resource, as in "pool/replicapool".
type drProblem struct {
	Name    string        `json:"name"`
	Reason  string        `json:"reason"`
	Message string        `json:"message"`
	Steps   []cephv1.Step `json:"steps,omitempty"`
}

// addProblem adds what a condition of obj reports.
func (r *Report) addProblem(name string, obj client.Object, c cephv1.Condition) {
	problems := plugin.ConditionProblems(obj, c)

	// copies.Unprotected can overrule a condition, such as one about an earlier spec.
	if problems[0].Reason != string(c.Reason) {
		problems = []cephv1.Problem{{Reason: string(c.Reason), Message: c.Message}}
	}
	for _, p := range problems {
		r.Problems = append(r.Problems, drProblem{Name: name, Reason: p.Reason, Message: p.Statement(), Steps: p.Remedy})
	}
}

// addIfNotTrue adds a problem for a condition that exists and is not True.
func (r *Report) addIfNotTrue(name string, obj client.Object, conditions []cephv1.Condition, conditionType cephv1.ConditionType) {
	if c := cephv1.FindCondition(conditions, conditionType); c != nil && c.Status != corev1.ConditionTrue {
		r.addProblem(name, obj, *c)
	}
}

// addProtectionProblems adds what keeps the data of a resource from counting as protected.
func (r *Report) addProtectionProblems(name string, obj client.Object, conditions []cephv1.Condition) {
	for _, c := range copies.Unprotected(obj, conditions) {
		r.addProblem(name, obj, c)
	}
}

// addMirroringProblems adds the problems of a pool, RADOS namespace or filesystem, and returns its condition MirroringReady
// or nil. enabled says whether its spec asks for mirroring, in which case a missing condition is a problem.
func (r *Report) addMirroringProblems(name string, obj client.Object, enabled bool, conditions []cephv1.Condition) *cephv1.Condition {
	ready := cephv1.FindCondition(conditions, names.ConditionMirroringReady)
	if ready != nil {
		r.addProtectionProblems(name, obj, conditions)
	} else if enabled {
		r.Problems = append(r.Problems, drProblem{Name: name, Reason: "NoStatus", Message: "the operator has not reported on its mirroring"})
	}
	return ready
}

// addPool adds a pool or RADOS namespace and its problems. enabled says whether its spec asks for mirroring.
func (r *Report) addPool(
	name string, obj client.Object, enabled bool, conditions []cephv1.Condition, info *cephv1.MirroringInfoSpec, status *cephv1.MirroringStatusSpec,
) {
	ready := r.addMirroringProblems(name, obj, enabled, conditions)
	if ready == nil {
		return
	}

	m := drMirrored{Name: name, Link: string(ready.Reason), Status: ptr.Deref(status, cephv1.MirroringStatusSpec{})}
	if ready.Status == corev1.ConditionTrue {
		m.Link = "Ready"
	}
	if healthy := cephv1.FindCondition(conditions, names.ConditionMirroringHealthy); healthy != nil {
		m.Health = string(healthy.Reason)
	}
	for _, peer := range ptr.Deref(info, cephv1.MirroringInfoSpec{}).Peers {
		m.Peers = append(m.Peers, peer.SiteName)
	}
	r.Mirrored = append(r.Mirrored, m)
}

func (r *Report) addFilesystem(f *cephv1.CephFilesystem) {
	enabled := f.Spec.Mirroring != nil && f.Spec.Mirroring.Enabled
	ready := r.addMirroringProblems("filesystem/"+f.Name, f, enabled, f.Status.Conditions)

	// Only a filesystem that sends has the condition MirroringHealthy.
	if ready != nil && cephv1.FindCondition(f.Status.Conditions, names.ConditionMirroringHealthy) == nil {
		r.Receiving = append(r.Receiving, f.Name)
	}

	for _, d := range ptr.Deref(f.Status.MirroringStatus, cephv1.FilesystemMirroringInfoSpec{}).Directories {
		r.Directories = append(r.Directories, drDirectory{f.Name, d})
	}
}

func (r *Report) addZone(zone *cephv1.CephObjectZone) {
	conditions := ptr.Deref(zone.Status, cephv1.Status{}).Conditions
	synced := cephv1.FindCondition(conditions, names.ConditionSynced)
	if synced == nil {
		return // the zone has no peers
	}
	r.Zones = append(r.Zones, drZone{Name: zone.Name, Sync: string(synced.Reason)})
	r.addProtectionProblems("zone/"+zone.Name, zone, conditions)

	// If the operator cannot read the zone, Synced keeps its last value. So True counts only while the zone is also Ready.
	if synced.Status == corev1.ConditionTrue {
		r.addIfNotTrue("zone/"+zone.Name, zone, conditions, names.ConditionReady)
	}
}

// isEmpty reports whether nothing is copied. A paired pool protects nothing until the mirroring of an image is enabled.
func (r *Report) isEmpty() bool {
	hasImages := func(m drMirrored) bool {
		summary := ptr.Deref(m.Status.Summary, cephv1.PoolMirroringStatusSummary{})
		return m.Status.LastSyncedSnapshot != "" || ptr.Deref(summary.States, cephv1.MirroringStates{}) != cephv1.MirroringStates{}
	}
	return len(r.Directories)+len(r.Zones) == 0 && !slices.ContainsFunc(r.Mirrored, hasImages)
}

// judge reports whether something is mirrored and all of it has a recent copy. If not, the verdict says why.
func (r *Report) judge() (healthy bool, verdict string) {
	// The order of the cases matters: a fault comes before a first copy, which ends by itself.
	switch {
	case slices.ContainsFunc(r.Problems, func(p drProblem) bool { return p.Reason != copies.ReasonInitialSync }):
		return false, "Mirroring is not healthy."
	case len(r.Problems) > 0:
		return false, "A first copy is under way. The data is protected once it is complete."
	case r.isEmpty() && len(r.Receiving) > 0:
		return false, "This cluster sends nothing. Run the command at the site that does."
	case r.isEmpty():
		return false, "No image, directory or zone is mirrored."
	}
	return true, ""
}

// Err returns plugin.CheckFailed unless the report is healthy.
func (r *Report) Err() error {
	if !r.Healthy {
		return plugin.CheckFailed
	}
	return nil
}

// Health reads the mirroring of a cluster and its mappings.
func Health(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster) (*Report, error) {
	storage, err := ReadStorage(ctx, p)
	if err != nil {
		return nil, err
	}

	var namespaces cephv1.CephBlockPoolRadosNamespaceList
	var filesystems cephv1.CephFilesystemList
	var zones cephv1.CephObjectZoneList
	for _, list := range []client.ObjectList{&namespaces, &filesystems, &zones} {
		if err := recovery.ListIfInstalled(ctx, p.Client, list, client.InNamespace(cluster.Namespace)); err != nil {
			return nil, err
		}
	}

	report := &Report{Cluster: cluster.Namespace + "/" + cluster.Name, Mappings: storage.mappingRows(cluster.Namespace), now: p.Now()}
	for _, o := range storage.Pools.Items {
		if o.Namespace == cluster.Namespace {
			report.addPool("pool/"+o.Name, &o, o.Spec.Mirroring.Enabled, o.Status.Conditions, o.Status.MirroringInfo, o.Status.MirroringStatus)
		}
	}
	for _, o := range namespaces.Items {
		report.addPool("namespace/"+o.Name, &o, o.Spec.Mirroring != nil, o.Status.Conditions, o.Status.MirroringInfo, o.Status.MirroringStatus)
	}
	for i := range filesystems.Items {
		report.addFilesystem(&filesystems.Items[i])
	}
	for i := range zones.Items {
		report.addZone(&zones.Items[i])
	}
	report.addIfNotTrue("cluster/"+cluster.Name, cluster, cluster.Status.Conditions, names.ConditionCSIPoolsMapped)

	// Without the operator, the conditions stay as they were however old the copies get.
	if _, err := p.OperatorPod(ctx, cluster.Namespace); err != nil && !report.isEmpty() {
		outdated := drProblem{Name: "operator", Reason: copies.ReasonNotChecked, Message: "the status may be out of date: " + err.Error()}
		report.Problems = append(report.Problems, outdated)
	}

	report.Healthy, report.Verdict = report.judge()
	return report, nil
}

// mappingRows returns the mappings whose local profile connects to a cluster, which is given by its namespace.
func (s Storage) mappingRows(cluster string) (rows []drMapping) {
	for _, r := range s.replications.Items {
		var ids []string
		for _, m := range ptr.Deref(r.Spec.RBD, csiv1.RBDReplicationSpec{}).PoolMapping {
			ids = append(ids, m.Name+"="+m.RemoteID)
		}
		if s.ClusterOf(r.Spec.LocalClientProfile) == cluster {
			rows = append(rows, drMapping{"replication/" + r.Name, r.Status.Phase, r.Spec.LocalClientProfile, r.Spec.RemoteClientProfile, ids})
		}
	}

	for _, o := range s.mappings.Items {
		for _, m := range o.Spec.Mappings {
			var ids []string
			for _, pair := range m.BlockPoolIdMapping {
				ids = append(ids, strings.Join(pair, "="))
			}
			if s.ClusterOf(m.LocalClientProfile) == cluster {
				rows = append(rows, drMapping{"mapping/" + o.Name, o.Status.Phase, m.LocalClientProfile, m.RemoteClientProfile, ids})
			}
		}
	}
	return rows
}

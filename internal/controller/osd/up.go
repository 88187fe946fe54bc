package osd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/controller/osd/scan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// An OSD that was destroyed or purged by mistake still has its data on its disk.
var keepDisk = advice.Do("keep its disk as it is until all PGs are active+clean, because it may have the only copy of some")

// upCondition returns the OSDsUp condition. It has one problem for each OSD that is down, stopped, destroyed or purged outside
// a replacement, the most severe first.
func upCondition(cl *cephv1.CephCluster, observed DaemonObserved) kit.Condition {
	_, down := osdsNotUp(observed)

	var problems []cephv1.Problem
	add := func(id int, problem cephv1.Problem) {
		problem.Subject = ceph.OSDName(id)
		problem.Severity = cmp.Or(problem.Severity, cephv1.Blocked)
		problems = append(problems, problem)
	}

	for _, id := range observed.OSDs.IDs() {
		inCeph := observed.OSDs[id].Ceph
		workload := observed.OSDs[id].Workload
		disk, isNeeded := observed.NeededDisks[id]
		name := ceph.OSDName(id)

		switch {
		case isNeeded:
			add(id, observed.neededDiskProblem(cl, disk))
		case workload.Replacing || inCeph.Up:
			continue
		case inCeph.Destroyed:
			remedy := keepDisk.Then("then wipe or swap the disk, and purge the OSD").Plugin(cl.Namespace, "ceph osd purge %d --yes-i-really-mean-it", id).
				And(deleteDeployment(cl, id)).And(scan.Rescan(cl))
			add(id, cephv1.Problem{Reason: "OSDDestroyed", Message: name + " was destroyed outside a replacement", Remedy: remedy})
		case !inCeph.Exists && workload.Exists():
			add(id, cephv1.Problem{Reason: "OSDPurged", Message: name + " no longer exists in Ceph", Remedy: keepDisk.And(deleteDeployment(cl, id))})
		case workload.Stopped:
			add(id, observed.stoppedProblem(cl, id))
		case len(observed.DownPods[id]) > 0 && observed.downOSD(cl, id).awaitsOldPod():
			add(id, observed.downOSD(cl, id).oldPodProblem())
		case slices.Contains(down, id) && workload.Exists():
			cause := observed.whyDown(cl, id)
			add(id, cephv1.Problem{Reason: "OSDDown", Severity: cause.Severity, Message: name + " went down"}.Because(cause))
		case slices.Contains(down, id):
			add(id, cephv1.Problem{Reason: "OSDDown", Severity: cephv1.Waiting, Message: name + " went down, and has no Deployment yet"})
		case !workload.Exists() && inCeph.Booted && observed.Desired[id] == nil:
			remedy := advice.Do("attach its disk to a storage node").Guide("operations/troubleshooting.md#an-osd-is-down").
				Then("if the disk is gone for good, remove the OSD").Plugin(cl.Namespace, "osd remove %d", id)
			add(id, cephv1.Problem{Reason: "OSDDown", Message: name + " is down and no node reports its disk", Remedy: remedy})
		}
	}

	// A purged OSD on PVCs may have lost its Deployment too. Only its PVCs then remain.
	for _, member := range observed.Sets.Members {
		preparedForCluster := member.UUID != "" && member.FSID == observed.Cluster.FSID
		goneFromCeph := observed.OSDs[member.ID].Ceph.UUID != member.UUID
		if preparedForCluster && member.Deployment == nil && goneFromCeph {
			add(member.ID, cephv1.Problem{
				Reason: "OSDPurged", Message: fmt.Sprintf("PVC %s holds an osd.%d that Ceph no longer has", member.Volumes.Data, member.ID),
				Remedy: keepDisk.Then("then delete the OSD's PVCs to get a new OSD"),
			})
		}
	}

	slices.SortStableFunc(problems, func(a, b cephv1.Problem) int { return kit.BySeverity(b, a) })
	return kit.Reporting(names.ConditionOSDsUp, problems...)
}

func deleteDeployment(cl *cephv1.CephCluster, id int) advice.Remedy {
	return advice.Do("then delete its Deployment").Kubectl(cl.Namespace, "delete deployment %s", spec.Name(id))
}

// stoppedProblem describes an OSD that is scaled to 0. One that was stopped for a repair must not simply be started.
func (s *DaemonObserved) stoppedProblem(cl *cephv1.CephCluster, id int) cephv1.Problem {
	problem := cephv1.Problem{Reason: "OSDStopped", Message: ceph.OSDName(id) + " is scaled to 0"}
	start := advice.Do("start it").Kubectl(cl.Namespace, "scale deployment %s --replicas=1", spec.Name(id))

	switch {
	case s.InMaintenance.Has(id):
		problem.Message += " for maintenance"
		problem.Remedy = advice.Do("when the work is done, end the maintenance").Plugin(cl.Namespace, "maintenance stop %s", spec.Name(id))
	case s.OSDs[id].Workload.Skipped:
		problem.Message += ", possibly for a repair"
		problem.Remedy = advice.Do("finish the repair").And(start)
	default:
		problem.Remedy = start
	}
	return problem
}

// findMaintenances sets observed.InMaintenance. The cache lacks the Deployment that the plugin makes for a maintenance.
func (c *Daemons) findMaintenances(ctx context.Context, namespace string, observed *DaemonObserved) error {
	observed.InMaintenance = sets.New[int]()
	for id, osd := range observed.OSDs {
		if !osd.Workload.Stopped || osd.Workload.Replacing {
			continue
		}

		idle, err := kube.Lookup[appsv1.Deployment](ctx, c.Live, client.ObjectKey{Namespace: namespace, Name: spec.Name(id) + "-maintenance"})
		if err != nil {
			return err
		}
		if idle != nil {
			observed.InMaintenance.Insert(id)
		}
	}
	return nil
}

// findNeededDisks sets s.NeededDisks and s.AllDataServed. The disk of a purged OSD normally stays unused without harm. It is needed
// if a pool has more copies than there are hosts with OSDs, and the disk's node has none.
func (s *DaemonObserved) findNeededDisks(ctx context.Context, commander ceph.Commander) {
	hosts := sets.New[string]()
	var purged []reports.Record
	for _, id := range s.OSDs.IDs() {
		osd := s.OSDs[id]
		if osd.Ceph.Exists {
			hosts.Insert(osd.Workload.Host)
		} else if !osd.Workload.Replacing {
			purged = append(purged, osd.Disks...)
		}
	}
	purged = slices.DeleteFunc(purged, func(disk reports.Record) bool { return disk.OnPVC() || disk.NodeGone || hosts.Has(disk.Host) })

	// An OSD without a known host could be anywhere, so nothing is concluded then.
	lacksHost := slices.ContainsFunc(s.Map.Pools, func(pool cephosd.Pool) bool { return pool.Size > hosts.Len() })
	if len(purged) == 0 || !lacksHost || hosts.Has("") {
		return
	}

	s.NeededDisks = map[int]reports.Record{}
	for _, disk := range purged {
		s.NeededDisks[disk.ID] = disk
	}

	// Without an answer, the user is told to keep the disk.
	stat, err := pg.New(commander).Stat(ctx)
	isServed := func(state string) bool {
		return pg.HasState(state, "active") && !pg.HasState(state, "stale") && !pg.HasState(state, "inconsistent")
	}
	s.AllDataServed = err == nil && stat.NumPGs > 0 && stat.Except(isServed) == "" && !stat.LacksData()
}

// neededDiskProblem describes one of s.NeededDisks. The PGs cannot become clean before that disk is wiped, so it is enough that
// they are active.
func (s *DaemonObserved) neededDiskProblem(cl *cephv1.CephCluster, disk reports.Record) cephv1.Problem {
	problem := cephv1.Problem{
		Reason: "OSDPurged",
		Message: fmt.Sprintf("osd.%d no longer exists in Ceph, and the pools lack a host without it; node %s still has its disk %s, "+
			"which becomes an OSD again once it is wiped", disk.ID, disk.Node, cmp.Or(disk.Data.ByID, disk.Data.Path)),
	}
	if !s.AllDataServed {
		problem.Remedy = advice.Do("keep its disk as it is until all PGs are active and none lacks data, because it may have the only copy of some")
		return problem
	}

	var remedy advice.Remedy
	if s.OSDs[disk.ID].Workload.Exists() {
		remedy = advice.Do("delete its Deployment").Kubectl(cl.Namespace, "delete deployment %s", spec.Name(disk.ID))
	}
	remedy = remedy.Then("on node %s, wipe that disk; this destroys the outdated copies of osd.%d, without which all PGs are active", disk.Node, disk.ID)

	// Volumes and dm-crypt mappings have to be removed first, which the guide explains.
	hasLink := strings.HasPrefix(disk.Data.ByID, "/dev/disk/by-id/") && advice.Valid(disk.Data.ByID)
	isPlain := disk.Mode == "raw" && !disk.Encrypted && disk.Data.LV == "" && disk.MetadataPart() == nil
	if isPlain && hasLink {
		remedy = remedy.Command("wipefs --all %s", disk.Data.ByID)
	} else {
		remedy = remedy.Guide("operations/osd-removal.md")
	}
	problem.Remedy = remedy.And(scan.Rescan(cl))
	return problem
}

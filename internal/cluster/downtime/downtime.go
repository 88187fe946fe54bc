// Package downtime reads planned downtime from the annotations of a CephCluster: a stop of the whole
// cluster, and nodes in maintenance. The controllers in package shutdown carry it out.
package downtime

import (
	"slices"
	"strings"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// Values of names.StopAnnotation.
const (
	// Stop stops the cluster once no volume is attached. Force does not wait for that.
	Stop  = "true"
	Force = "force"
)

// Values of names.MonRepairAnnotation during a restore, with and without a backup.
const (
	RestoreCommand          = "restore FILE"
	RestoreFromDisksCommand = "restore"
)

// RepairCommand returns the plugin's command that has paused a cluster and is unfinished, such as "mons rebuild" or
// "restore FILE". It returns "" if there is none.
func RepairCommand(cl *cephv1.CephCluster) string {
	switch command := cl.Annotations[names.MonRepairAnnotation]; command {
	case "", RestoreCommand, RestoreFromDisksCommand:
		return command
	default:
		return "mons " + command
	}
}

// Requested reports whether the user wants the cluster stopped.
func Requested(cl *cephv1.CephCluster) bool {
	value := cl.Annotations[names.StopAnnotation]
	return value == Stop || value == Force
}

// Phase is the direction in which a cluster is going. One that has stopped is still Stopping.
type Phase string

// Phases. Running means that names.StopStateAnnotation is absent.
const (
	Running  Phase = ""
	Stopping Phase = "stopping"
	Starting Phase = "starting"
)

// State is the content of names.StopStateAnnotation, such as "stopping 2026-01-02T15:04:05Z".
type State struct {
	Phase Phase
	// Since is when the phase began. It is zero if the annotation has no valid time.
	Since time.Time
}

// StateOf returns the cluster's State.
func StateOf(cl *cephv1.CephCluster) State {
	phase, at, _ := strings.Cut(cl.Annotations[names.StopStateAnnotation], " ")
	since, _ := time.Parse(time.RFC3339, at)
	return State{Phase(phase), since}
}

// String returns the value of the annotation.
func (s State) String() string { return string(s.Phase) + " " + s.Since.UTC().Format(time.RFC3339) }

// ReasonStopped is the reason of Paused.
const ReasonStopped = "ClusterStopped"

// Paused returns the wait for a controller that needs the cluster while the cluster is stopping, stopped or starting.
// It returns nil if the cluster is running or external, or if cl is nil.
func Paused(cl *cephv1.CephCluster) *kit.Wait {
	if cl == nil || StateOf(cl).Phase == Running || cl.Spec.IsExternal() {
		return nil
	}

	wait := &kit.Wait{Reason: ReasonStopped, Message: "paused until CephCluster " + cl.Name + " has started", For: 15 * time.Second}
	if Requested(cl) {
		wait.Message = "paused because CephCluster " + cl.Name + " is stopped on request"
		wait.Remedy = StartRemedy(cl)
	}

	// Until all daemons have stopped, the stop is work in progress.
	if Requested(cl) && cephv1.IsConditionTrue(cl.Status.Conditions, names.ConditionStopped) {
		wait.Severity = cephv1.Blocked
		wait.For = time.Minute
	}
	return wait
}

// StartRemedy says how to start a stopped cluster.
func StartRemedy(cl *cephv1.CephCluster) advice.Remedy {
	return advice.Do("start the cluster").Plugin(cl.Namespace, "cluster start")
}

// Nodes returns the sorted names of the nodes in maintenance.
func Nodes(cl *cephv1.CephCluster) []string { return listedNodes(cl, names.NodeMaintenanceAnnotation) }

// GoneNodes returns the sorted names of the nodes whose machines the user has declared to be off for good.
func GoneNodes(cl *cephv1.CephCluster) []string { return listedNodes(cl, names.GoneNodesAnnotation) }

// listedNodes returns the distinct names, sorted, in an annotation that separates them by commas or spaces.
func listedNodes(cl *cephv1.CephCluster, annotation string) []string {
	nodes := strings.Fields(strings.ReplaceAll(cl.Annotations[annotation], ",", " "))
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

package scan

import (
	"fmt"
	"slices"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// outcome groups the problems of unfinished nodes and PVCs by state.
type outcome map[nodeState][]cephv1.Problem

func (o outcome) add(state nodeState, problems ...cephv1.Problem) {
	o[state] = append(o[state], problems...)
}

// Rescan returns the step that has all nodes scanned again. The annotation's new value follows from its present one, so the
// command stays the same until it has been run.
func Rescan(cl *cephv1.CephCluster) advice.Remedy {
	value := fmt.Sprintf("%.8s", names.Hash(cl.Annotations[names.RescanAnnotation]))
	return advice.Do("request a device scan").Kubectl(cl.Namespace, "annotate --overwrite cephcluster %s %s=%s", cl.Name, names.RescanAnnotation, value)
}

// merged returns one problem for each distinct message, which then begins with the subjects that it is about.
func merged(problems []cephv1.Problem) []cephv1.Problem {
	var distinct []cephv1.Problem
	subjects := map[string][]string{}
	for _, problem := range problems {
		if subjects[problem.Message] == nil {
			distinct = append(distinct, problem)
		}
		subjects[problem.Message] = append(subjects[problem.Message], problem.Subject)
	}

	for i, problem := range distinct {
		distinct[i].Message = problem.Statement()
		if all := subjects[problem.Message]; len(all) > 1 && problem.Subject != "" {
			distinct[i].Message = kit.Few(all) + ": " + problem.Message
		}
	}
	return distinct
}

// waitFor returns the wait for some problems, of which there must be at least one.
func waitFor(reason string, severity cephv1.Severity, problems []cephv1.Problem) *kit.Wait {
	problems = merged(problems)
	for i := range problems {
		problems[i].Reason = reason
		problems[i].Severity = severity
	}
	return &kit.Wait{Problem: problems[0], Others: problems[1:], For: time.Minute}
}

// summarize sets the plan's wait from the state of all nodes. If only named devices or nodes are
// missing, it uses spec.ReasonDeviceMissing or spec.ReasonNodeUnavailable, which signal that everything
// else has been provisioned.
func summarize(observed Observed, results outcome, plan *kit.Plan) {
	missing := slices.Concat(results[nodeMissingDevices], results[nodeUnavailable])
	inProgress := len(results[nodeBusy]) > 0 || len(results[nodeReplacing]) > 0

	// While anything runs, the provisioning as a whole still makes progress.
	severity := cephv1.Blocked
	if len(results[nodeBusy]) > 0 {
		severity = cephv1.Waiting
	}

	// The order of the cases matters: the two reasons for missing devices and nodes apply only if nothing is broken or in progress.
	switch {
	case len(results[nodeBroken]) > 0, len(missing) > 0 && inProgress:
		wait := waitFor("StorageProblem", severity, slices.Concat(results[nodeBroken], missing, results[nodeReplacing]))
		if len(results[nodeBusy]) > 0 {
			wait.Others = append(wait.Others, waitFor(spec.ReasonPreparing, cephv1.Waiting, results[nodeBusy]).Problems()...)
		}
		plan.Await(wait)
	case len(results[nodeMissingDevices]) > 0:
		plan.Await(waitFor(spec.ReasonDeviceMissing, cephv1.Blocked, missing))
	case len(results[nodeUnavailable]) > 0:
		plan.Await(waitFor(spec.ReasonNodeUnavailable, cephv1.Blocked, missing))
	case len(results[nodeReplacing]) > 0:
		plan.Wait = waitFor("ReplacingDisks", severity, results[nodeReplacing])
	case len(results[nodeBusy]) > 0:
		wait := waitFor(spec.ReasonPreparing, cephv1.Waiting, results[nodeBusy])
		wait.For = 30 * time.Second
		plan.Await(wait)
	case len(observed.Resolved.Nodes)+len(observed.Sets.PVCs) == 0:
		plan.Await(&kit.Wait{
			Reason: "NoStorageNodes", Severity: cephv1.Blocked, Message: "spec.storage selects no node", For: 10 * time.Minute,
			Remedy: advice.Do("set spec.storage.useAllNodes, or list nodes by their kubernetes.io/hostname label"),
		})
	}
}

// Package budget answers "may these daemons stop now?" for everything that stops a mon, mgr, OSD or
// NVMe-oF gateway: rollouts, evictions, OSD replacement, mon failover, key rotation and the plugin.
//
// A caller passes a Request to one of the Ask methods of Budget. The decision, in decide.go, is a
// pure function of Ceph's state and of the stops in flight. An unready pod only ever makes it stricter.
//
// The package uses these terms:
//   - A grant is the permission to stop one daemon, and its holder is the caller that got it. The grants
//     are stored in a ConfigMap, the Ledger.
//   - A PodDisruptionBudget (PDB) is open if its maxUnavailable allows an eviction, and closed if that is 0.
//   - A daemon is exempt if the PDB's selector leaves its pod out. It can be evicted even while the PDB is closed.
//   - An offer exempts the OSDs of one cordoned node for a minute, so that a drain can begin (turns.go).
//
// A positive Answer holds objects that the caller applies before it stops anything: the Ledger with the
// grant, and the closed PDB. Each has the resourceVersion that the decision was based on, and Kubernetes
// records an eviction in the PDB before it carries it out. If two callers race, or a caller and an
// eviction, one of them therefore fails with a conflict and decides again.
package budget

import (
	"context"
	"fmt"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// Reasons of a refusal.
const (
	ReasonHeld        = "DisruptionBudgetHeld" // another stop, eviction or drain goes first
	ReasonOSD         = "OSDNotOkToStop"
	ReasonMon         = "MonNotOkToStop"
	ReasonMgr         = "MgrNotOkToStop"
	ReasonNotClean    = "PGsNotClean"
	ReasonZoneLost    = "ZoneLost"
	ReasonKey         = "EncryptionKeyUnavailable"
	ReasonLastPath    = "LastPath"
	ReasonSwitching   = "FailoverInProgress"
	ReasonCheckFailed = "CheckFailed"
)

// Refused reports whether a wait with this reason is a refusal of the budget.
func Refused(reason string) bool {
	switch reason {
	case ReasonHeld, ReasonOSD, ReasonMon, ReasonMgr, ReasonNotClean, ReasonZoneLost, ReasonKey, ReasonLastPath, ReasonSwitching, ReasonCheckFailed:
		return true
	}
	return false
}

// Poll is how soon a refused caller asks again. Ceph sends no event when the answer changes.
const Poll = 2 * time.Second

// Budget reads the state of one cluster's daemons.
type Budget struct {
	Cluster *cephv1.CephCluster
	// Live serves the Ledger and the PDBs. Cache serves what grows with the cluster: the OSDs'
	// Deployments, pods and keys, and the nodes.
	Cache, Live client.Reader
	Ceph        ceph.Commander
	Now         time.Time
	// Unguarded means that the operator manages no PDBs for the cluster.
	Unguarded bool
}

// Request asks to stop daemons of one type and one failure domain.
type Request struct {
	// Holder names the caller in messages: "the rollout".
	Holder string
	// Daemons are named as in Ceph: "osd.3", "mon.a", "mgr.a". The function Gateway gives the name of an NVMe-oF gateway.
	Daemons []string
	// Permanent means that the daemons will not return: an OSD that is out, or a mon that leaves the monmap.
	Permanent bool
	// ScaleDown means that the caller stops the daemons by scaling their Deployments to zero.
	ScaleDown bool
	// AcceptOutage allows a stop that causes an outage, if no waiting could avoid that outage: the cluster has fewer than
	// three mons, or a pool's min_size equals its size. It is for a caller that starts the daemons again at once.
	AcceptOutage bool
	// RequireClean also waits for misplaced PGs, which have all their copies but are still moving them.
	RequireClean bool
	// IgnorePGs skips the checks of the PGs. Stops in other failure domains still block.
	IgnorePGs bool
	// YieldToDrains gives cordoned nodes a turn now and then. It is for a caller that stops one OSD after another.
	YieldToDrains bool

	// eviction marks the request of a node drain.
	eviction bool
}

// Answer is the reply to a Request.
type Answer struct {
	// Refusal is the blocker, or nil if the daemons may stop.
	Refusal *kit.Wait
	// Claim records the grant: it holds the Ledger and, if there is one, the closed PDB. It must be applied, in this order
	// and in the same reconcile, before the daemons are stopped. Plan.Apply orders it before Deployments.
	Claim []kit.Object
}

// Ask decides a request. It queries ok-to-stop, and changes nothing. After an error the answer is no.
func (s *State) Ask(ctx context.Context, request Request) (Answer, error) {
	refusal, err := s.refusal(ctx, request)
	if err != nil {
		return Answer{}, err
	}
	if refusal != nil {
		return Answer{Refusal: refusal}, nil
	}
	return Answer{Claim: s.claim(request)}, nil
}

// refusal returns why the daemons must not stop, or nil. For OSDs it decides in stages, each with more input from Ceph, so
// that it asks ok-to-stop only if every other check passes.
func (s *State) refusal(ctx context.Context, request Request) (*kit.Wait, error) {
	// These requests are decided without the PGs and without ok-to-stop.
	if s.kind != names.OSD || request.IgnorePGs || s.question(request).servesNothing() {
		return s.decide(request, nil), nil
	}

	if err := s.readPGs(ctx); err != nil {
		return nil, err
	}
	if wait := s.decide(request, nil); wait != nil {
		return wait, nil
	}

	answer, err := s.okToStop(ctx, request)
	if err != nil {
		return nil, fmt.Errorf("asking Ceph whether %s may stop: %w", kit.Few(request.Daemons), err)
	}
	if wait := s.decide(request, &answer); wait != nil || !request.YieldToDrains {
		return wait, nil
	}

	// The drains get their turn only if the request could be granted, so that any real obstacle is reported instead.
	return s.drainsGoFirst(ctx), nil
}

// Unanswered returns the refusal for a failed read or Ask.
func Unanswered(daemons string, err error) *kit.Wait {
	return &kit.Wait{Reason: ReasonCheckFailed, Message: fmt.Sprintf("cannot check whether %s may stop: %v", daemons, err), For: Poll}
}

const deploymentPrefix = "rook-ceph-"

// Gateway returns the name in a Request of the NVMe-oF gateway with this Deployment.
func Gateway(deployment string) string {
	return string(names.NVMeOF) + "." + strings.TrimPrefix(deployment, names.NVMeOF.App()+"-")
}

// deploymentOf returns the name of a daemon's Deployment: "rook-ceph-osd-3" for "osd.3".
func deploymentOf(daemon string) string {
	return deploymentPrefix + strings.Replace(daemon, ".", "-", 1)
}

// idOf returns the ID in a daemon's name: "3" for "osd.3".
func idOf(daemon string) string {
	_, id, _ := strings.Cut(daemon, ".")
	return id
}

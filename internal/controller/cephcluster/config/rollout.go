package config

import (
	"time"

	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// fastPeering returns the option that makes the mons commit maps sooner while a rollout restarts OSDs. Each time an OSD
// stops or starts, its PGs serve no I/O until the mons have committed another OSD map (up_thru), which by default they
// do once a second.
func fastPeering() fallback {
	return fallback{options.Option{Who: "mon", Name: rollout.ProposeInterval}, rollout.FastProposeInterval}
}

const (
	// fastPeeringTimeout removes the option if a rollout hangs without reporting an obstacle.
	fastPeeringTimeout = time.Hour
	// fastPeeringDelay keeps the option while the PGs of the last OSDs peer, and between batches.
	fastPeeringDelay = 30 * time.Second
)

// fastPeeringLeft returns how much longer fastPeering is needed, which may be negative. The rollout does not
// wait for the option to be set.
func fastPeeringLeft(cl *cephv1.CephCluster, record options.Record, now time.Time) time.Duration {
	osds, reported := cl.Status.Components[names.ComponentOSD]
	if !reported {
		return 0
	}

	// The ages are absolute values, because an earlier operator's clock may have been ahead.
	switch {
	case restartingOSDs(cl):
		return fastPeeringTimeout - now.Sub(osds.Updated.Time).Abs() // each batch changes the message, and so Updated
	case fastPeering().setByOperator(record):
		return fastPeeringDelay - now.Sub(osds.Since.Time).Abs() // the restarts have ended or paused
	}
	return 0
}

func restartingOSDs(cl *cephv1.CephCluster) bool {
	return cl.Status.Components[names.ComponentOSD].Reason == rollout.ReasonRestarting
}

// restartingChanged matches a CephCluster whose OSDs begin or stop being restarted.
func restartingChanged() predicate.Predicate {
	return kube.Updated(func(before, after *cephv1.CephCluster) bool { return restartingOSDs(before) != restartingOSDs(after) })
}

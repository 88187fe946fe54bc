package config

import (
	"context"
	"fmt"
	"maps"
	"slices"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephstatus "github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/kit"
)

// planMutes returns the changes required by spec.healthCheck.muteHealthWarning. Unlisted codes are
// left alone because they may have been muted manually; the unmute policy removes a mute.
func planMutes(want map[string]cephv1.HealthWarningMuteSpec, have []cephstatus.Mute) []kit.Action {
	muted := map[string]cephstatus.Mute{}
	for _, m := range have {
		muted[m.Code] = m
	}

	var out []kit.Action
	for _, code := range slices.Sorted(maps.Keys(want)) {
		mute, isMuted := muted[code]
		// Ceph drops a mute that is not sticky once the warning clears or gets worse, so such a mute is set again.
		switch policy := want[code].Policy; {
		case policy == cephv1.HealthWarningMute && !mute.Sticky:
			out = append(out, cephstatus.MuteCode(code))
		case policy == cephv1.HealthWarningUnmute && isMuted:
			out = append(out, cephstatus.UnmuteCode(code))
		}
	}
	return out
}

// readMutes reads the current mutes if the spec configures any.
func readMutes(ctx context.Context, cl *cephv1.CephCluster, commander ceph.Commander) ([]cephstatus.Mute, error) {
	if len(cl.Spec.HealthCheck.MuteHealthWarning) == 0 {
		return nil, nil
	}
	h, err := cephstatus.New(commander).Health(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading which health codes are muted: %w", err)
	}
	return h.Mutes, nil
}

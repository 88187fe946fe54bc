package config

import (
	"context"
	"fmt"

	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
)

// requiredRelease returns the release to raise require-osd-release to, or "". If OSDs that are down have
// last run an older release, it returns "" and names them in behind, because raising it could keep them from rejoining.
func requiredRelease(ctx context.Context, commander ceph.Commander, osdMap cephosd.Map) (name string, behind []string, err error) {
	running, err := rollout.Running(ctx, commander)
	if err != nil {
		return "", nil, err
	}
	name = running.RequireOSDRelease()
	if name == "" || name == osdMap.RequireOSDRelease {
		return "", nil, nil
	}

	all, err := cephosd.New(commander).Metadata(ctx)
	if err != nil {
		return "", nil, fmt.Errorf("querying the versions of the OSDs: %w", err)
	}
	versions := map[int]release.Version{}
	for _, osd := range all {
		versions[osd.ID], _ = release.Parse(osd.Version) // an unknown version counts as old
	}

	// An OSD that is destroyed, or that has never been up, does not need to rejoin.
	major := running.Oldest(names.OSD).Major
	for _, osd := range osdMap.OSDs {
		if !osd.Destroyed() && osd.UpFrom > 0 && versions[osd.ID].Major < major {
			name = ""
			behind = append(behind, ceph.OSDName(osd.ID))
		}
	}
	return name, behind, nil
}

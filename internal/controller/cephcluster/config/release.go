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

// requiredRelease returns the release to raise require-osd-release to, or "". If only OSDs that
// are down prevent that, it names them: raising it could keep them from rejoining.
func requiredRelease(ctx context.Context, commander ceph.Commander, m cephosd.Map) (name string, behind []string, err error) {
	running, err := rollout.Running(ctx, commander)
	if err != nil {
		return "", nil, err
	}
	name = running.RequireOSDRelease()
	if name == "" || name == m.RequireOSDRelease {
		return "", nil, nil
	}
	all, err := cephosd.New(commander).Metadata(ctx)
	if err != nil {
		return "", nil, fmt.Errorf("querying the versions of the OSDs: %w", err)
	}
	versions := map[int]release.Version{}
	for _, o := range all {
		versions[o.ID], _ = release.Parse(o.Version) // an unknown version counts as old
	}
	major := running.Oldest(names.OSD).Major
	for _, o := range m.OSDs {
		if !o.Destroyed() && o.UpFrom > 0 && versions[o.ID].Major < major {
			name = ""
			behind = append(behind, ceph.OSDName(o.ID))
		}
	}
	return name, behind, nil
}

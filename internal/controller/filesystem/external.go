package filesystem

import (
	"context"
	"errors"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
)

// TeardownSparesProvider implements child.SparesProvider.
func (*controller) TeardownSparesProvider() {}

// externalBlocker returns what blocks the deletion of a CephFilesystem in an external cluster, or nil. The deletion removes
// only the daemons that run here, and the filesystem stays with the provider, who runs that Ceph cluster. Its users therefore
// matter only if it would go offline without those daemons.
func (c *controller) externalBlocker(ctx context.Context, filesystem *cephv1.CephFilesystem, cluster access.Cluster, observed *state) *kit.Wait {
	if observed.fs == nil || len(observed.Deployments) == 0 || observed.providerCanTakeOver(filesystem) {
		return nil
	}

	users, err := child.Consumers(c.reader, cluster).Find(ctx, consumers.Filesystem(filesystem.Name))
	found := users.Blockers()

	// Only active ranks can list their clients.
	if observed.fs.MDSMap.Serving() {
		err = errors.Join(err, findClients(ctx, filesystem, cluster, observed.fs.MDSMap, &found))
	}

	// The remedy deletes nothing, and is the same for every kind of user.
	var inUse *kit.Wait
	if len(found) > 0 {
		all := kit.Blockers{{Kind: found.String(), Empty: true}}
		inUse = all.Wait(advice.Do("ask the provider's administrator to start an MDS for this filesystem, which needs the daemons that run here"))
	}
	return withCheckFailure(inUse, err)
}

// providerCanTakeOver reports whether the provider's own daemons, which have no Deployment here, are enough for all ranks. A
// vacant rank needs one too, because a daemon here may only be restarting.
func (s *state) providerCanTakeOver(filesystem *cephv1.CephFilesystem) bool {
	available := 0
	for id, daemon := range s.mds {
		if s.Deployments[id] != nil || !daemon.Up() {
			continue
		}

		// A standby that prefers another filesystem, as those of cephadm do, is kept out by refuse_standby_for_another_fs.
		mayJoin := daemon.FS == "" && (daemon.JoinFSCID < 0 || daemon.JoinFSCID == s.fs.ID)
		if daemon.FS == filesystem.Name || mayJoin {
			available++
		}
	}
	return available >= len(s.fs.MDSMap.In)
}

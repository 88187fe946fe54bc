package filesystem

import (
	"context"
	"fmt"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/loss"
	"github.com/castellan-storage/castellan/internal/storage/pools"
)

// This file finds the filesystems, pools and subvolume groups that were removed in Ceph.

var recoverRemedy = advice.Do("if its pools still exist, get the filesystem back").Guide("operations/lost-storage.md#get-it-back")

// reportLostStorage returns the report of a lost filesystem or of its lost pools, or nil.
func (c *controller) reportLostStorage(ctx context.Context, filesystem *cephv1.CephFilesystem, cluster access.Cluster, observed *state) (*kit.Wait, error) {
	var lost loss.List

	// A record outlives its CephFilesystem if the deletion has preserved the filesystem, or the cluster is external.
	recordedAsRunning := observed.record.ID != 0 && !observed.record.Stopped && !cluster.External()
	wasReady := filesystem.Status.ObservedGeneration > 0
	if observed.fs == nil && (recordedAsRunning || wasReady) {
		lost = append(lost, loss.Loss{
			ID:      fmt.Sprint("filesystem-", observed.record.ID),
			Message: "filesystem " + filesystem.Name + " was removed or renamed in Ceph",
			Undo:    recoverRemedy,
		})
	}

	for _, desired := range desiredPools(filesystem) {
		lost = append(lost, observed.pools.Lost(desired.Name, pools.Evidence{})...)
	}

	// A volume need not name the pool that holds its files, so a lost pool affects all volumes of the filesystem.
	return child.ReportLoss(ctx, c.reader, cluster, filesystem, lost, consumers.Filesystem(filesystem.Name))
}

// observeDefaultGroup sets the fields of observed that describe the default subvolume group.
func (c *controller) observeDefaultGroup(ctx context.Context, filesystem *cephv1.CephFilesystem, cluster access.Cluster, observed *state) error {
	info, err := fs.Group{FS: filesystem.Name, Name: defaultGroup}.Info(ctx, cluster.Ceph)
	if err != nil {
		observed.groupWait = checkFailed("subvolume group "+defaultGroup, err)
		return nil
	}
	if info != nil {
		observed.record.DefaultGroup = info.Created
		return nil
	}

	// The deletion of a CephFilesystemSubVolumeGroup removes the default group on purpose, but only if no volume uses it.
	if observed.record.DefaultGroup != "" {
		affected, err := child.Consumers(c.reader, cluster).Find(ctx, consumers.Group(filesystem.Name, defaultGroup))
		if err != nil {
			return err
		}
		if len(affected) > 0 {
			lost := loss.List{{
				ID:      fmt.Sprintf("group-%.8s", names.Hash(observed.record.DefaultGroup)),
				Message: "subvolume group " + defaultGroup + " was deleted in Ceph",
			}}
			observed.groupWait = lost.Wait(filesystem, affected.Blockers())
		}
	}

	observed.createDefaultGroup = observed.groupWait == nil
	return nil
}

// reportLostGroup returns the report for a group that its serving filesystem does not have, or nil if the group may be created.
func (c *groupController) reportLostGroup(ctx context.Context, obj *group, cluster access.Cluster, metadataPool int) (*kit.Wait, error) {
	wasReady := obj.Status.ObservedGeneration > 0
	instance := loss.RecordedInstance(obj.Status.Info, wasReady, metadataPool)
	lost := loss.OfInstance("subvolume group "+obj.GroupName(), instance, metadataPool)
	return child.ReportLoss(ctx, c.reader, cluster, obj, lost, consumers.Group(obj.Spec.FilesystemName, obj.GroupName()))
}

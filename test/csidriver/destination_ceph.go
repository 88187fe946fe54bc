package main

import (
	"fmt"
	"strings"

	"github.com/ceph/go-ceph/rados"
	"github.com/ceph/go-ceph/rbd"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// findInCeph is the finder that reads the journal, as the user of the request's Secret.
func findInCeph(h handle, group bool, secret map[string]string) (found, error) {
	var result found
	err := withCluster(h.clusterID, secret, func(c *cluster) error {
		return c.withPool(h, func(pool *rados.IOContext) error {
			var err error
			result.pool, err = pool.GetPoolName()
			if err != nil {
				return err
			}
			if !group {
				return checkMirrored(pool, h)
			}
			result.members, err = groupMembers(pool, h)
			return err
		})
	})
	return result, err
}

func checkMirrored(pool *rados.IOContext, volume handle) error {
	name, err := journal{pool}.value(volume, keyImageName)
	if err != nil {
		return err
	}
	if name == "" {
		return fmt.Errorf("looking up the journal entry: %w", rados.ErrNotFound)
	}
	return withImage(pool, name, func(image *rbd.Image) error {
		info, err := image.GetMirrorImageInfo()
		if err != nil {
			return err
		}
		if info.State != rbd.MirrorImageEnabled {
			return status.Error(codes.FailedPrecondition, "it is not mirrored")
		}
		return nil
	})
}

func groupMembers(pool *rados.IOContext, group handle) ([]handle, error) {
	entry, err := journal{pool}.keys("csi.volume.group." + group.uuid)
	if err != nil {
		return nil, err
	}
	name := string(entry["csi.groupname"])
	if name == "" {
		return nil, fmt.Errorf("looking up the journal entry: %w", rados.ErrNotFound)
	}
	images, err := rbd.GroupImageList(pool, name)
	if err != nil {
		return nil, err
	}
	var members []handle
	for _, image := range images {
		members = append(members, handle{volumePrefix, group.clusterID, image.PoolID, strings.TrimPrefix(image.Name, volumePrefix)})
	}
	return members, nil
}

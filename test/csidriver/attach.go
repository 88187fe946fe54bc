package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"syscall"
	"time"

	"github.com/ceph/go-ceph/rbd"
	"github.com/container-storage-interface/spec/lib/go/csi"
)

// fenceDuration is how long ceph-csi v3.17 blocklists a node.
const fenceDuration = 3 * 365 * 24 * time.Hour

// Kinds of metadata that a volume has for each node that has staged it.
const (
	userKind    = "userid"
	addressKind = "clientaddress"
)

// metadata is that of an image or a subvolume. Its keys lack the driver's prefix.
type metadata interface {
	// get returns "" for a missing key.
	get(key string) (string, error)
	set(key, value string) error
	// remove accepts a missing key.
	remove(key string) error
}

func metadataKey(kind, volumeID, node string) string { return kind + "/" + volumeID + "/" + node }

// recordClient stores the node's user in the volume and, with fencing, its address. As in ceph-csi, that
// is the address of the plugin's own connection, which need not be the mount's.
func (d *driver) recordClient(r *csi.NodeStageVolumeRequest) error {
	return withHandle(volumePrefix, r.GetVolumeId(), r.GetSecrets(), func(c *cluster, h handle) error {
		return d.backend.withMetadata(c, h, func(m metadata) error {
			err := m.set(metadataKey(userKind, r.GetVolumeId(), d.node), r.GetSecrets()["userID"])
			if err != nil || !d.fencing {
				return err
			}
			addresses, err := c.GetAddrs()
			if err != nil {
				return err
			}
			ip, err := clientIP(addresses)
			if err != nil {
				return err
			}
			return m.set(metadataKey(addressKind, r.GetVolumeId(), d.node), ip.String())
		})
	})
}

// clientIP returns the IP address in a client's address, such as "10.244.1.1:0/2686266785".
func clientIP(address string) (netip.Addr, error) {
	withPort, _, _ := strings.Cut(address, "/")
	parsed, err := netip.ParseAddrPort(strings.TrimPrefix(strings.TrimPrefix(withPort, "v1:"), "v2:"))
	if err != nil {
		return netip.Addr{}, fmt.Errorf("parsing the client's address %q: %w", address, err)
	}
	return parsed.Addr(), nil
}

// ControllerPublishVolume only opens the volume.
func (d *driver) ControllerPublishVolume(ctx context.Context, r *csi.ControllerPublishVolumeRequest) (*csi.ControllerPublishVolumeResponse, error) {
	return &csi.ControllerPublishVolumeResponse{}, d.openAsController(ctx, r.GetVolumeId(), r.GetSecrets(), func(*cluster, metadata) error { return nil })
}

// ControllerUnpublishVolume removes what recordClient has stored. It fails for a volume that is missing or read-only.
func (d *driver) ControllerUnpublishVolume(ctx context.Context, r *csi.ControllerUnpublishVolumeRequest) (*csi.ControllerUnpublishVolumeResponse, error) {
	return &csi.ControllerUnpublishVolumeResponse{}, d.openAsController(ctx, r.GetVolumeId(), r.GetSecrets(), func(c *cluster, m metadata) error {
		if d.fencing {
			if err := c.fence(ctx, m, r.GetVolumeId(), r.GetNodeId()); err != nil {
				return err
			}
		}
		return m.remove(metadataKey(userKind, r.GetVolumeId(), r.GetNodeId()))
	})
}

// fence blocklists the recorded address of a node that is out of service, and removes the record. It has
// ceph-csi's gaps: it fails for a deleted Node, and succeeds without a record.
func (c *cluster) fence(ctx context.Context, m metadata, volumeID, node string) error {
	lost, err := outOfService(ctx, node)
	if err != nil {
		return err
	}
	key := metadataKey(addressKind, volumeID, node)
	address, err := m.get(key)
	if err != nil {
		return err
	}
	if lost && address != "" {
		if err := c.blocklist(address); err != nil {
			return err
		}
	}
	return m.remove(key)
}

func (c *cluster) blocklist(address string) error {
	ip, err := netip.ParseAddr(address)
	if err != nil {
		return err
	}
	request, err := json.Marshal(arguments{
		"prefix": "osd blocklist", "range": "range", "blocklistop": "add",
		"addr": netip.PrefixFrom(ip, ip.BitLen()).String(), "expire": json.Number(fmt.Sprintf("%.1f", fenceDuration.Seconds())),
	})
	if err != nil {
		return err
	}
	if _, message, err := c.MonCommand(request); err != nil {
		return fmt.Errorf("blocklisting %s: %w: %s", address, err, message)
	}
	return nil
}

// openAsController calls f with a volume's metadata. Without a Secret in the request it uses the one that
// config.json names, and without that it does nothing.
func (d *driver) openAsController(ctx context.Context, volumeID string, secret map[string]string, f func(*cluster, metadata) error) error {
	if len(secret) == 0 {
		h, err := parseHandle(volumePrefix, volumeID)
		if err != nil {
			return err
		}
		config, err := readConfig(h.clusterID)
		if err != nil {
			return err
		}
		ref := d.backend.publishSecret(config)
		if ref.Name == "" {
			return nil
		}
		if secret, err = ref.read(ctx); err != nil {
			return err
		}
	}
	return withHandle(volumePrefix, volumeID, secret, func(c *cluster, h handle) error {
		return d.backend.withMetadata(c, h, func(m metadata) error { return f(c, m) })
	})
}

func (*rbdBackend) publishSecret(c clusterConfig) secretRef { return c.RBD.ControllerPublishSecretRef }

func (*rbdBackend) withMetadata(c *cluster, volume handle, f func(metadata) error) error {
	return c.withImage(volume, func(image *rbd.Image) error { return f(imageMetadata{image}) })
}

type imageMetadata struct{ image *rbd.Image }

const imagePrefix = ".rbd.csi.ceph.com/"

func (m imageMetadata) get(key string) (string, error) {
	value, err := m.image.GetMetadata(imagePrefix + key)
	return value, ignoreErrno(err, syscall.ENOENT)
}

func (m imageMetadata) set(key, value string) error {
	return m.image.SetMetadata(imagePrefix+key, value)
}

func (m imageMetadata) remove(key string) error {
	return ignoreErrno(m.image.RemoveMetadata(imagePrefix+key), syscall.ENOENT)
}

func (*cephfsBackend) publishSecret(c clusterConfig) secretRef {
	return c.CephFS.ControllerPublishSecretRef
}

func (*cephfsBackend) withMetadata(c *cluster, volume handle, f func(metadata) error) error {
	return c.withGroup(volume, func(g group, j journal) error {
		snapshot, err := j.backingSnapshot(volume)
		if err != nil || snapshot != nil {
			return err
		}
		if _, err := g.root(j, volume); err != nil {
			return err
		}
		return f(subvolumeMetadata{g, volume.name()})
	})
}

type subvolumeMetadata struct {
	group     group
	subvolume string
}

const subvolumePrefix = ".cephfs.csi.ceph.com/"

func (m subvolumeMetadata) get(key string) (string, error) {
	var all map[string]string
	err := m.group.run("subvolume metadata ls", arguments{"sub_name": m.subvolume}, &all)
	return all[strings.ToLower(subvolumePrefix+key)], err // the mgr stores keys in lower case
}

func (m subvolumeMetadata) set(key, value string) error {
	return m.group.run("subvolume metadata set", arguments{"sub_name": m.subvolume, "key_name": subvolumePrefix + key, "value": value}, nil)
}

func (m subvolumeMetadata) remove(key string) error {
	return m.group.run("subvolume metadata rm", arguments{"sub_name": m.subvolume, "key_name": subvolumePrefix + key, "force": true}, nil)
}

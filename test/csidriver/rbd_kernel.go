package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
)

// rbdBus is described in Linux's Documentation/ABI/testing/sysfs-bus-rbd.
const rbdBus = "/sys/bus/rbd"

// hasOwnKernel reports whether a node is one of the lab's kernel nodes. Only they use Linux's Ceph clients.
func hasOwnKernel(node string) bool { return strings.HasPrefix(node, "kernel") }

// mountWithKernel mounts an image as ceph-csi does by default. The mount outlives the node plugin.
func mountWithKernel(r *csi.NodeStageVolumeRequest) error {
	secret := r.GetSecrets()
	return withHandle(volumePrefix, r.GetVolumeId(), secret, func(c *cluster, h handle) error {
		if mappedID(h) == "" {
			if err := c.mapImage(h, secret); err != nil {
				return err
			}
		}
		device, err := os.Open("/dev/rbd" + mappedID(h))
		if err != nil {
			return err
		}
		defer func() { _ = device.Close() }()
		if err := prepareExt4(device); err != nil {
			return err
		}
		return mountExt4(device, r)
	})
}

func (c *cluster) mapImage(h handle, secret map[string]string) error {
	pool, err := c.GetPoolByID(h.location)
	if err != nil {
		return err
	}
	mons := strings.Join(c.Monitors, ",")
	options := "name=" + secret["userID"] + ",secret=" + secret["userKey"]
	if strings.HasSuffix(mons, ":3300") {
		options += ",ms_mode=prefer-crc"
	}
	if c.RBD.RadosNamespace != "" {
		options += ",_pool_ns=" + c.RBD.RadosNamespace
	}
	return os.WriteFile(rbdBus+"/add_single_major", fmt.Appendf(nil, "%s %s %s %s -", mons, options, pool, h.name()), 0)
}

func unmapImage(volumeID string) error {
	h, err := parseHandle(volumePrefix, volumeID)
	if err != nil || mappedID(h) == "" {
		return err
	}
	return os.WriteFile(rbdBus+"/remove_single_major", []byte(mappedID(h)), 0)
}

// mappedID returns the N of an image's /dev/rbdN, or "".
func mappedID(h handle) string {
	files, _ := filepath.Glob(rbdBus + "/devices/*/name") // the pattern is valid
	for _, file := range files {
		name, _ := os.ReadFile(file) // another image may just have been unmapped
		if strings.TrimSpace(string(name)) == h.name() {
			return filepath.Base(filepath.Dir(file))
		}
	}
	return ""
}

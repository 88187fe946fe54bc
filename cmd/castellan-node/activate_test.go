package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// After a reboot, an encrypted OSD needs the mons for its key. It must find them with nothing but what
// the operator puts into its pod.
func TestActivationFindsTheMons(t *testing.T) {
	const mons = "[v2:10.0.0.1:3300],[v2:10.0.0.2:3300]"
	const override = "[global]\nms_client_mode = secure\n"

	// Take the init container that the operator renders for an encrypted OSD.
	osd := spec.OSD{Record: wire.OSD{ID: 1, UUID: "u", Mode: "lvm", Encrypted: true}}
	inits := spec.Deployment(podspec.Cluster{FSID: "f"}, osd, podspec.User{}).Spec.Template.Spec.InitContainers
	container := inits[slices.IndexFunc(inits, func(c corev1.Container) bool { return c.Name == "activate" })]

	// Do what the kubelet would: set the container's environment, and mount the user's ceph.conf below root.
	var req wire.Activate
	for _, variable := range container.Env {
		if from := variable.ValueFrom; from != nil && from.SecretKeyRef != nil && from.SecretKeyRef.Key == "mon_host" {
			t.Setenv(variable.Name, mons)
		} else if variable.Name == wire.Env {
			if err := wire.Decode(variable.Value, &req); err != nil {
				t.Fatal(err)
			}
		}
	}
	root := t.TempDir()
	for _, mount := range container.VolumeMounts {
		if mount.Name != podspec.VolumeConfig {
			continue
		}
		if err := os.CopyFS(filepath.Join(root, mount.MountPath), fstest.MapFS{"ceph.conf": {Data: []byte(override)}}); err != nil {
			t.Fatal(err)
		}
	}

	env, err := activationConf(root, req.FSID)
	if err != nil {
		t.Fatal(err)
	}

	path := strings.TrimPrefix(env, "CEPH_CONF=")
	for _, mount := range container.VolumeMounts {
		if mount.ReadOnly && strings.HasPrefix(path, mount.MountPath+"/") {
			t.Errorf("%s is on the read-only volume %s, want a writable place", path, mount.Name)
		}
	}

	conf, err := os.ReadFile(filepath.Join(root, path))
	if want := override + "[global]\nfsid = f\nmon_host = " + mons + "\n"; err != nil || string(conf) != want {
		t.Errorf("ceph.conf = %q, %v, want %q", conf, err, want)
	}
}

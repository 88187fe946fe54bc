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
	const mons, override = "[v2:10.0.0.1:3300],[v2:10.0.0.2:3300]", "[global]\nms_client_mode = secure\n"
	osd := spec.OSD{Record: wire.OSD{ID: 1, UUID: "u", Mode: "lvm", Encrypted: true}}
	inits := spec.Deployment(podspec.Cluster{FSID: "f"}, osd, podspec.User{}).Spec.Template.Spec.InitContainers
	container := inits[slices.IndexFunc(inits, func(c corev1.Container) bool { return c.Name == "activate" })]
	var req wire.Activate
	for _, e := range container.Env {
		if from := e.ValueFrom; from != nil && from.SecretKeyRef != nil && from.SecretKeyRef.Key == "mon_host" {
			t.Setenv(e.Name, mons)
		} else if e.Name == wire.Env {
			if err := wire.Decode(e.Value, &req); err != nil {
				t.Fatal(err)
			}
		}
	}
	root := t.TempDir()
	for _, m := range container.VolumeMounts {
		if m.Name != podspec.VolumeConfig {
			continue
		}
		if err := os.CopyFS(filepath.Join(root, m.MountPath), fstest.MapFS{"ceph.conf": {Data: []byte(override)}}); err != nil {
			t.Fatal(err)
		}
	}

	env, err := activationConf(root, req.FSID)
	if err != nil {
		t.Fatal(err)
	}
	path := strings.TrimPrefix(env, "CEPH_CONF=")
	for _, m := range container.VolumeMounts {
		if m.ReadOnly && strings.HasPrefix(path, m.MountPath+"/") {
			t.Errorf("%s is on the read-only volume %s", path, m.Name)
		}
	}
	conf, err := os.ReadFile(filepath.Join(root, path))
	if want := override + "[global]\nfsid = f\nmon_host = " + mons + "\n"; err != nil || string(conf) != want {
		t.Errorf("got %q, %v, want %q", conf, err, want)
	}
}

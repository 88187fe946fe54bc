package build

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/castellan-storage/castellan/lab/command"
	"github.com/castellan-storage/castellan/lab/image"
)

// Directories in the sidecars cache entry.
const (
	sidecarBinaries   = "bin"
	snapshotManifests = "snapshot"
)

// PartsCSI returns the parts needed to install a CSI driver.
func PartsCSI() []string { return []string{partSidecars} }

// sidecarsPart builds the upstream CSI sidecars and the snapshot controller. Neither Debian
// nor conda-forge has them.
func sidecarsPart(src string) (*part, error) {
	m := goModule{
		dir:      filepath.Join(src, "modules", partSidecars),
		packages: []string{"tool"}, sub: sidecarBinaries,
	}
	p, err := m.part(partSidecars, "CSI sidecars")
	if err != nil {
		return nil, err
	}
	p.space = 600 << 20
	p.make = func(ctx context.Context, j *job) error {
		if err := m.build(ctx, j); err != nil {
			return err
		}
		return copySnapshotManifests(ctx, j, m)
	}
	return p, nil
}

func copySnapshotManifests(ctx context.Context, j *job, m goModule) error {
	for _, c := range []struct{ module, from, to string }{
		{"client/v8", "config/crd", "crds"},
		{"v8", "deploy/kubernetes/snapshot-controller", "controller"},
	} {
		dir, err := command.Output(ctx, command.Cmd{
			Args: []string{goCommand(), "list", "-m", "-f", "{{.Dir}}", "github.com/kubernetes-csi/external-snapshotter/" + c.module},
			Dir:  m.dir, Env: m.env(), Log: j.log,
		})
		to := filepath.Join(j.dir, snapshotManifests, c.to)
		if err == nil {
			err = os.CopyFS(to, os.DirFS(filepath.Join(strings.TrimSpace(dir), c.from)))
		}
		if err == nil {
			err = os.Remove(filepath.Join(to, "kustomization.yaml"))
		}
		if err != nil {
			return fmt.Errorf("copying the snapshot controller's manifests: %w", err)
		}
	}
	return nil
}

// addSidecarImages adds localhost/<binary>:lab for each sidecar, on top of the
// test image, which has libc.
func addSidecarImages(j *job, l *image.Layout) error {
	dir := filepath.Join(j.deps[partSidecars], sidecarBinaries)
	binaries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, b := range binaries {
		j.note("compressing " + b.Name())
		path := "/" + b.Name()
		adds := []image.Add{{Source: dir + path, Destination: path}}
		if _, err := l.AddOnTop("localhost"+path+":lab", l, ImageTest, image.Config{Entrypoint: []string{path}}, adds); err != nil {
			return err
		}
	}
	return nil
}

//go:build lab

package e2e

import (
	"context"
	"crypto/rand"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/cache"
	labstate "github.com/castellan-storage/castellan/lab/cluster/state"
	"github.com/castellan-storage/castellan/lab/image"
)

// TestOtherImages runs make up with a Ceph image from a registry that requires a login, and a CSI image from an OCI
// archive. Both are the lab's own, plus a file that tells them apart. It needs no other lab.
func TestOtherImages(t *testing.T) {
	own, err := build.Lookup("bin", "golden", "images")
	if err != nil {
		unavailable(t, err)
	}
	installPackages(t, "skopeo", "docker-registry", "apache2-utils")
	removeOtherImagesAfter(t)
	home, registry := t.TempDir(), freeAddress(t)
	sh := terminal{dir: home, env: append(os.Environ(), labstate.EnvName+"=images",
		"REGISTRY_AUTH_FILE="+home+"/auth.json", "REGISTRY_USER=admin", "REGISTRY_PASSWORD="+rand.Text())}
	serveRegistry(t, sh, registry)
	sh.env = append(sh.env, "SSL_CERT_FILE="+home+"/ca.crt")

	// Like the upstream image, this one finds its object classes without help from ceph.conf.
	cephLayout := markedImage(t, own.Images, "other-ceph", image.Config{Env: []string{build.ClassDirArgs}})
	standIn := image.Add{Source: filepath.Join(binDir(), "csi-standin"), Destination: "/usr/local/bin/cephcsi"}
	csiLayout := markedImage(t, own.Images, "other-csi", image.Config{Entrypoint: []string{standIn.Destination, "plugin"}}, standIn)
	sh.run(t, `skopeo login -u admin --password-stdin `+registry+` <<<"$REGISTRY_PASSWORD"`,
		"skopeo copy --quiet oci:"+cephLayout+" docker://"+registry+"/ceph:1",
		"tar -chf csi.tar -C "+csiLayout+" .")

	sh.dir = repository
	sh.expect(t, build.EnvCephImage+"="+registry+"/ceph:none bin/castellan-lab build", 1, "(?s)fetching .*/ceph:none.*manifest unknown")
	t.Cleanup(func() {
		if out, err := sh.command(context.Background(), "bin/castellan-lab down").CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, out)
		}
	})
	begun := time.Now()
	up, err := sh.command(t.Context(), "make up CEPH_IMAGE="+registry+"/ceph:1 CSI_IMAGE=oci-archive:"+home+"/csi.tar").CombinedOutput()
	t.Logf("%s", up)
	noError(t, err)
	measured(t, "other-images/make-up", time.Since(begun))

	sh.prelude = []string{regexp.MustCompile("export KUBECONFIG=.*").FindString(string(up)), "PATH=" + own.Bin + ":$PATH"}
	const kubectl = "kubectl -n rook-ceph "
	for workload, want := range map[string]string{
		"deploy/rook-ceph-operator": "other-ceph",
		"deploy/rook-ceph-mon-a":    "other-ceph",
		"deploy/rook-ceph-osd-0":    "other-ceph",
		"daemonset/rook-ceph.rbd.csi.ceph.com-nodeplugin -c csi-rbdplugin": "other-csi",
	} {
		sh.expect(t, kubectl+"exec "+workload+" -- cat "+markerFile, 0, want)
	}
	if conf := sh.run(t, kubectl+"get configmap rook-config-override -o yaml"); strings.Contains(conf, "osd_class_dir") {
		t.Errorf("the other image gets the repair of Debian's:\n%s", conf)
	}
	if !regexp.MustCompile(`rook-ceph-block +read +kernel +\S+ +passed`).Match(up) {
		t.Error("make up has not read a volume on the kernel node")
	}
	if after, err := build.Lookup("golden"); err != nil || after.Golden != own.Golden {
		t.Errorf("labs with the usual images now start from %q (%v), want %s", after.Golden, err, own.Golden)
	}
}

const markerFile = "/etc/marker"

// markedImage returns a complete layout with the lab's Ceph image, the additions, and markerFile.
func markedImage(t *testing.T, images, marker string, cfg image.Config, adds ...image.Add) string {
	t.Helper()
	file, dir := filepath.Join(t.TempDir(), "marker"), t.TempDir()
	noError(t, os.WriteFile(file, []byte(marker), 0o644))
	base, err := image.OpenLayout(images)
	noError(t, err)
	l, err := image.CreateLayout(dir)
	noError(t, err)
	digest, err := l.AddOnTop("localhost/"+marker+":1", base, build.ImageCeph, cfg, append(adds, image.Add{Source: file, Destination: markerFile}))
	noError(t, err)
	manifest, err := os.ReadFile(filepath.Join(dir, "blobs", strings.Replace(digest, ":", "/", 1)))
	noError(t, err)
	for _, blob := range entriesOf(t, images+"/blobs/sha256") {
		if name := filepath.Base(blob); strings.Contains(string(manifest), name) {
			noError(t, os.Symlink(blob, dir+"/blobs/sha256/"+name))
		}
	}
	return dir
}

// removeOtherImagesAfter removes the gigabytes that the test adds to the lab's cache.
func removeOtherImagesAfter(t *testing.T) {
	t.Helper()
	dir, err := cache.Dir()
	noError(t, err)
	list := func() []string { return slices.Concat(entriesOf(t, dir+"/other"), entriesOf(t, dir+"/parts/other")) }
	before := list()
	t.Cleanup(func() {
		for _, entry := range list() {
			if !slices.Contains(before, entry) {
				noError(t, os.RemoveAll(entry))
			}
		}
	})
}

func entriesOf(t *testing.T, dir string) []string {
	t.Helper()
	entries, err := filepath.Glob(dir + "/*")
	noError(t, err)
	return entries
}

// freeAddress returns a port of the loopback interface on which nothing listens.
func freeAddress(t *testing.T) string {
	t.Helper()
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	noError(t, err)
	noError(t, listener.Close())
	return listener.Addr().String()
}

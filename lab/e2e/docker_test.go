//go:build lab

package e2e

import (
	"context"
	"runtime"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/guide"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// TestDockerBuild runs the install guide's build with Debian's Docker, on the lab's base images. It needs no lab.
func TestDockerBuild(t *testing.T) {
	installPackages(t, "docker.io", "skopeo")
	paths, err := build.Ensure(t.Context(), build.PartsRelease()...)
	noError(t, err)
	dir := t.TempDir()
	sh := terminal{dir: repository, prelude: []string{
		"export PATH=/usr/sbin:/usr/bin:$PATH DOCKER_HOST=unix://" + dir + "/docker.sock DOCKER_CONFIG=" + dir + "/config REGISTRY=localhost/storage TAG=1234567",
	}}

	// This daemon leaves the host's network and mounts alone. Builds therefore need the host's network for their downloads.
	sh.run(t, "echo {} >"+dir+"/daemon.json")
	daemon, log := sh.start(t, "unshare --mount --pid --fork --kill-child --mount-proc dockerd --host $DOCKER_HOST --config-file "+dir+"/daemon.json "+
		"--data-root "+dir+"/data --exec-root "+dir+"/run --pidfile "+dir+"/pid --bridge none --iptables=false --ip-forward=false --oom-score-adjust 0")
	t.Cleanup(func() { _ = daemon.Wait() }) // killed by the context
	testlab.Until(t, time.Minute, "Docker answers", func(ctx context.Context) error {
		return unless(sh.command(ctx, "docker info").Run() == nil, "its log is:\n%s", log)
	})
	t.Logf("RAN WITH Docker %s", sh.run(t, "printf %s $(docker version --format '{{.Server.Version}}')"))

	for name, layout := range map[string]string{build.ImageCeph: paths.Images, build.ImageGo: paths.GoImage} {
		// This Docker cannot read the lab's zstd layers.
		plain := "dir:" + t.TempDir()
		sh.run(t, "skopeo copy --quiet --dest-decompress oci:"+layout+":"+name+" "+plain,
			"skopeo copy --quiet --dest-daemon-host $DOCKER_HOST "+plain+" docker-daemon:"+name)
	}

	// The build's downloads must trust what the host trusts, in case its network has a proxy.
	certificates := t.TempDir()
	sh.run(t, "cp /etc/ssl/certs/ca-certificates.crt "+certificates,
		"printf 'FROM "+build.ImageGo+"\\nCOPY ca-certificates.crt /etc/ssl/certs/' | DOCKER_BUILDKIT=1 docker build -t "+build.ImageGo+" -f - "+certificates)

	bases := "docker build --network host --build-arg CEPH_IMAGE=" + build.ImageCeph + " --build-arg GO_IMAGE=" + build.ImageGo
	begun := time.Now()
	out, err := sh.command(t.Context(), guide.Install.Command(t, "docker build", "docker build", bases, "linux/amd64", "linux/"+runtime.GOARCH)).CombinedOutput()
	if err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	measured(t, "docker/build", time.Since(begun))

	sh.expect(t, "docker run --rm --network none $REGISTRY/castellan:$TAG version", 0, "1234567")
	sh.expect(t, "docker run --rm --network none --entrypoint castellan-node $REGISTRY/castellan:$TAG --help", 0, "rotate-csi-logs")
}

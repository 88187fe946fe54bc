//go:build lab

package e2e

import (
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/ceph"
	labstate "github.com/castellan-storage/castellan/lab/cluster/state"
	"github.com/castellan-storage/castellan/lab/guide"
)

// buildahInPlaceOfDocker starts the guide's build command. A lab has no Docker daemon, and cannot pull the default base
// images. The two volumes only save time.
const buildahInPlaceOfDocker = `buildah build --build-arg CEPH_IMAGE=$CEPH_IMAGE --build-arg GO_IMAGE=$GO_IMAGE ` +
	`--volume "$(go env GOCACHE):/root/.cache/go-build" --volume "$(go env GOMODCACHE):/go/pkg/mod"`

// TestInstallFromCheckout follows the install guide in a copy of the checkout, with a registry that requires a login.
// Only the images of Ceph and the CSI drivers come from the lab.
// It builds with buildah in place of docker, on the lab's base images, and ends with verify. It starts a lab of its own.
func TestInstallFromCheckout(t *testing.T) {
	const tag = "1234567"          // a commit's hash may look like a number, which Helm must not convert
	t.Setenv(labstate.EnvName, "") // the installation needs an empty lab
	installPackages(t, "buildah", "skopeo", "docker-registry", "apache2-utils")

	// The lab's network has no route to the outside, so all that downloads anything runs before the lab starts.
	t.Log("copying the checkout and the base images")
	dir, home := t.TempDir(), t.TempDir()
	checkout := newCheckout(t, dir, "022")
	checkout.env = append(checkout.env, "REGISTRY="+registryPath, "TAG="+tag, "GOBIN="+home+"/.local/bin")
	checkout.run(t, "go mod download", "GOBIN= hack/helm version")
	compile := func(what, command string) {
		t.Log(command)
		begun := time.Now()
		// With an empty Go build cache, this takes longer than other steps may.
		out, err := checkout.command(t.Context(), command).CombinedOutput()
		if err != nil {
			t.Fatalf("building the %s: %v\n%s", what, err, out)
		}
		measured(t, "install/build-"+what, time.Since(begun))
	}
	compile("plugin", guide.Install.Command(t, "go install"))
	compile("image", guide.Install.Command(t, "docker build", "docker build", buildahInPlaceOfDocker, "linux/amd64", "linux/"+runtime.GOARCH))

	t.Log("starting the lab and the registry")
	r := startInstallation(t, "install", 3, home, tag)
	r.shell.dir = checkout.dir
	r.shell.env = append(r.shell.env, "TAG="+tag, "CONTAINERS_STORAGE_CONF="+dir+"/storage.conf")
	noError(t, ceph.LoadDriver(t.Context(), binDir()))
	r.writeLabValues(t)
	follow := func(commands ...string) {
		t.Helper()
		t.Log(strings.Join(commands, "\n"))
		t.Log(r.run(t, commands...))
	}

	begun := time.Now()
	follow(`buildah login -u "$REGISTRY_USER" --password-stdin "${REGISTRY%%/*}" <<<"$REGISTRY_PASSWORD"`)
	follow(guide.Install.Command(t, "docker push", "docker", "buildah"))
	follow(guide.Install.Section(t, "Create the namespace")...)
	follow(guide.Install.Section(t, "Use a registry with a login")...)
	follow(guide.Install.Section(t, "Install the operator and the CSI drivers",
		"--wait", "--wait --set 'imagePullSecrets[0].name=registry' -f lab-operator.yaml")...)
	follow(guide.Install.Section(t, "Select the disks", "^sd[b-d]$", "^loop")...)
	follow(guide.Install.Section(t, "Start the cluster", "-f cluster-values.yaml", "-f cluster-values.yaml -f lab-cluster.yaml")...)
	follow(guide.Install.Section(t, "Verify the storage")...)
	measured(t, "install/push-to-verified", time.Since(begun))

	r.checkInstallation(t, "castellan")
}

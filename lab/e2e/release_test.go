//go:build lab

package e2e

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/cluster/pki"
	labstate "github.com/castellan-storage/castellan/lab/cluster/state"
	"github.com/castellan-storage/castellan/lab/guide"
	"github.com/castellan-storage/castellan/lab/image"
	"github.com/castellan-storage/castellan/lab/network"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// envDist names a directory with a release that TestRelease installs, instead of building one.
const envDist = "CASTELLAN_E2E_DIST"

const (
	registryHost = network.ControlIP + ":5000"
	registryPath = registryHost + "/storage"
)

// TestRelease builds a release and follows the guide to offline installs in both ways, with nothing but the release's files and a
// registry that requires a login. Only the images of Ceph and the CSI drivers are on the nodes beforehand.
// Each subtest can run alone: -run '^TestRelease$/^helm$'.
// The subtest reproducible compares a second build, and in the subtest vulnerable the build is refused.
// The subtest lifecycle upgrades the charts under load, follows the uninstall guide in
// both ways, and runs cluster-production.yaml on the same disks, without metadata devices. The test installs Debian's buildah, skopeo and
// docker-registry, and starts labs of its own.
func TestRelease(t *testing.T) {
	t.Setenv(labstate.EnvName, "") // each installation needs an empty lab
	installPackages(t, "buildah", "jq", "skopeo", "docker-registry", "apache2-utils")
	dist := os.Getenv(envDist)
	sharedTempDir := t.TempDir // outlives the subtests
	release := func(t *testing.T) string {
		if dist == "" {
			dist = buildRelease(t, sharedTempDir(), "022")
		}
		return dist
	}

	t.Run("helm", func(t *testing.T) {
		r := followOfflineGuide(t, release(t), 3)
		noError(t, ceph.LoadDriver(t.Context(), binDir()))
		r.writeLabValues(t)
		r.run(t, guide.Offline.Section(t, "With Helm")...)
		r.run(t, guide.Offline.Section(t, "Install the operator and the CSI drivers", "-f operator-values.yaml", "-f operator-values.yaml -f lab-operator.yaml")...)
		r.run(t, guide.Install.Section(t, "Select the disks", "^sd[b-d]$", "^loop")...)
		r.run(t, guide.Offline.Section(t, "Install the cluster chart", "-f cluster-values.yaml", "-f cluster-values.yaml -f lab-cluster.yaml")...)
		r.checkInstallation(t, "castellan", "castellan-node")
		t.Log(r.run(t, guide.Install.Section(t, "Verify the storage")...))
	})

	t.Run("manifests", func(t *testing.T) {
		r := followOfflineGuide(t, release(t), 1)
		r.run(t, guide.Offline.Section(t, "With manifests")...)
		settings, err := os.ReadFile(inRepository(t, "lab/ceph/files/settings.yaml"))
		noError(t, err)
		noError(t, os.WriteFile(r.shell.dir+"/settings.yaml", ceph.ForCephImage(settings), 0o644))
		r.run(t, "kubectl apply -f settings.yaml", "kubectl -n rook-ceph rollout restart deploy/rook-ceph-operator",
			"kubectl -n rook-ceph rollout status deploy/rook-ceph-operator",
			"sed 's#quay.io/ceph/ceph:.*#"+build.ImageCeph+"#' deploy/examples/cluster-minimal.yaml >cluster.yaml")
		r.run(t, guide.Install.Section(t, "Create a cluster")...)
		r.checkInstallation(t, "castellan", "castellan-node")
	})

	if os.Getenv(envDist) != "" {
		return // the other subtests are about the working tree
	}
	t.Run("reproducible", func(t *testing.T) {
		sums := func(dir string) string { return terminal{dir: dir}.run(t, "sha256sum *") }
		first := sums(release(t))
		second := sums(buildRelease(t, t.TempDir(), "077"))
		if diff := cmp.Diff(first, second); diff != "" {
			t.Errorf("a second build differs:\n%s", diff)
		}
	})
	t.Run("vulnerable", func(t *testing.T) {
		checkout := newCheckout(t, t.TempDir(), "022")
		out, err := checkout.command(t.Context(), makeRelease(t, "vulnerable")).CombinedOutput()
		if err == nil || !strings.Contains(string(out), "GO-0000-0002") {
			t.Errorf("make release has ended with %v, want it to name the vulnerability:\n%s", err, out)
		}
		checkout.run(t, "test ! -e dist")
	})
	t.Run("lifecycle", testInstallationLifecycle)
}

// makeRelease returns the command that builds a release. It takes the vulnerabilities from a folder of testdata/vulndb, so
// that the result does not depend on the day.
func makeRelease(t *testing.T, database string) string {
	t.Helper()
	return "make release VULNDB=file://" + inRepository(t, "lab/e2e/testdata/vulndb/"+database) +
		" CEPH_IMAGE=$CEPH_IMAGE VERSION=v$(sed -n 's/^version: //p' deploy/charts/rook-ceph/Chart.yaml)-test"
}

// buildRelease runs make release for this machine's architecture and returns dist.
func buildRelease(t *testing.T, dir, umask string) string {
	t.Helper()
	checkout := newCheckout(t, dir, umask)

	begun := time.Now()
	out, err := checkout.command(t.Context(), makeRelease(t, "harmless")).CombinedOutput()
	if err != nil {
		t.Fatalf("building the release: %v\n%s", err, out)
	}
	measured(t, "release/build", time.Since(begun))
	return checkout.dir + "/dist"
}

// newCheckout returns a terminal in a copy of the working tree. Its buildah has the lab's stand-ins for the Dockerfile's
// base images, which CEPH_IMAGE and GO_IMAGE name. Each call has its own copy and image store in dir, and shares only Go's caches.
func newCheckout(t *testing.T, dir, umask string) terminal {
	t.Helper()
	paths, err := build.Ensure(t.Context(), build.PartsRelease()...)
	noError(t, err)

	storage := fmt.Sprintf("[storage]\ndriver = \"overlay\"\ngraphroot = \"%[1]s/images\"\nrunroot = \"%[1]s/run\"\n[storage.options.overlay]\nskip_mount_home = \"true\"\n", dir)
	noError(t, os.WriteFile(dir+"/storage.conf", []byte(storage), 0o644))
	shell := terminal{dir: repository, env: append(os.Environ(), "CONTAINERS_STORAGE_CONF="+dir+"/storage.conf", "BUILDAH_ISOLATION=chroot",
		"ARCHES="+runtime.GOARCH, "CEPH_IMAGE="+build.ImageCeph, "GO_IMAGE="+build.ImageGo)}
	// FROM oci:DIRECTORY fails unless the directory is also a valid image name.
	shell.run(t, "skopeo copy --quiet oci:"+paths.Images+":$CEPH_IMAGE containers-storage:$CEPH_IMAGE",
		"skopeo copy --quiet oci:"+paths.GoImage+":$GO_IMAGE containers-storage:$GO_IMAGE")

	shell.prelude = []string{"umask " + umask}
	shell.run(t, "git clone -q --shared --no-checkout . "+dir+"/source",
		"git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -xm --no-same-permissions -C "+dir+"/source",
		"cd "+dir+"/source", "git reset -q")
	shell.dir = dir + "/source"
	return shell
}

// installation follows an install guide in a terminal on the lab's network.
type installation struct {
	*cluster
	shell terminal
	// tag is the tag of Castellan's images, and the version that its programs print.
	tag string
}

// startInstallation starts an empty lab and a registry that requires a login. The terminal is in home, and has the
// variables for that registry.
func startInstallation(t *testing.T, name string, nodes int, home, tag string) installation {
	t.Helper()
	c := start(t, name, nodes)
	paths, err := build.Lookup("bin")
	noError(t, err)
	lab, err := labstate.Running(c.lab.Name)
	noError(t, err)
	cache, err := os.UserCacheDir() // for hack/helm
	noError(t, err)

	// The environment has none of the user's logins.
	r := installation{c, terminal{dir: home, wrapper: []string{"nsenter", "--net", "--target", strconv.Itoa(lab.Pid)}, env: []string{
		"PATH=" + strings.Join([]string{home + "/.local/bin", inRepository(t, "hack"), paths.Bin, os.Getenv("PATH")}, ":"),
		"HOME=" + home, "XDG_CACHE_HOME=" + cache, "KUBECONFIG=" + c.lab.Kubeconfig,
		"REGISTRY_AUTH_FILE=" + home + "/auth.json", "SSL_CERT_FILE=" + home + "/ca.crt",
		"REGISTRY=" + registryPath, "REGISTRY_USER=admin", "REGISTRY_PASSWORD=" + rand.Text(),
	}}, tag}
	r.startRegistry(t)
	return r
}

// followOfflineGuide starts a lab and a registry, and runs the guide up to the choice between Helm and manifests.
func followOfflineGuide(t *testing.T, dist string, nodes int) installation {
	t.Helper()
	home := t.TempDir()
	version := strings.TrimSpace(terminal{dir: home}.run(t, "cp "+dist+"/* .", "basename manifests_* .tar.gz | cut -d_ -f2"))
	r := startInstallation(t, "release", nodes, home, "v"+version)
	r.shell.env = append(r.shell.env, "VERSION="+version)

	if out := r.run(t, guide.Offline.Section(t, "Get a release")...); !strings.HasSuffix(out, " v"+version+"\n") {
		t.Errorf("the plugin is not of version %s:\n%s", version, out)
	}
	r.run(t, guide.Offline.Section(t, "Push the images")...)
	r.run(t, guide.Install.Section(t, "Create the namespace")...)
	r.run(t, guide.Install.Section(t, "Use a registry with a login")...)
	r.shell.expect(t, "skopeo inspect --no-creds docker://$REGISTRY/castellan:v$VERSION", 1, "unauthorized|authentication required")

	var built struct{ Config image.Config }
	noError(t, json.Unmarshal([]byte(r.run(t, "skopeo inspect --config docker://$REGISTRY/castellan:v$VERSION")), &built))
	if got := (image.Config{User: built.Config.User, Entrypoint: built.Config.Entrypoint, Cmd: built.Config.Cmd}); !reflect.DeepEqual(got, ceph.OperatorConfig()) {
		t.Errorf("the released image runs as %+v, the lab's as %+v", got, ceph.OperatorConfig())
	}
	return r
}

func (r installation) run(t *testing.T, lines ...string) string {
	t.Helper()
	return r.shell.run(t, lines...)
}

// inRepository returns the absolute path of a file in the repository.
func inRepository(t *testing.T, name string) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join(repository, name))
	noError(t, err)
	return path
}

const registryConfig = `version: 0.1
log: {level: error, accesslog: {disabled: true}}
storage: {filesystem: {rootdirectory: registry}}
auth: {htpasswd: {realm: lab, path: htpasswd}}
http: {addr: "%s", tls: {certificate: registry.crt, key: registry.key}}
`

// startRegistry serves a registry on the lab's network, and makes the nodes trust its CA.
func (r installation) startRegistry(t *testing.T) {
	t.Helper()
	ca := serveRegistry(t, r.shell, registryHost)
	for _, n := range r.lab.Status(t).Nodes {
		dir := "/proc/" + strconv.Itoa(n.Pid) + "/root/etc/ssl/certs"
		noError(t, os.MkdirAll(dir, 0o755))
		noError(t, os.WriteFile(dir+"/ca-certificates.crt", ca, 0o644))
	}
}

// serveRegistry runs Debian's docker-registry with TLS, and the shell's REGISTRY_USER and REGISTRY_PASSWORD. It returns the CA's
// certificate, which is also in the shell's directory as ca.crt.
func serveRegistry(t *testing.T, shell terminal, address string) []byte {
	t.Helper()
	ip, port, _ := strings.Cut(address, ":")
	ca, err := pki.NewCA("registry", time.Now())
	noError(t, err)
	pair, err := ca.Issue(pki.Subject{CommonName: ip, Hosts: []string{ip}})
	noError(t, err)
	config := fmt.Appendf(nil, registryConfig, address)
	for name, data := range map[string][]byte{"ca.crt": ca.Cert, "registry.crt": pair.Cert, "registry.key": pair.Key, "registry.yaml": config} {
		noError(t, os.WriteFile(filepath.Join(shell.dir, name), data, 0o600))
	}
	shell.run(t, `htpasswd -Bci htpasswd "$REGISTRY_USER" <<<"$REGISTRY_PASSWORD"`)
	// The registry would read variables that begin with REGISTRY_ as settings.
	registry, log := shell.start(t, "env -i /usr/bin/docker-registry serve registry.yaml")
	t.Cleanup(func() { _ = registry.Wait() })
	testlab.Until(t, time.Minute, "the registry listens", func(ctx context.Context) error {
		if err := shell.command(ctx, ": </dev/tcp/"+ip+"/"+port).Run(); err != nil {
			return fmt.Errorf("%w: %s", err, log)
		}
		return nil
	})
	return ca.Cert
}

// writeLabValues writes the values that a lab needs: its images of Ceph and the CSI drivers, its ceph.conf, and no
// resource requests. Everything else keeps the charts' defaults.
func (r installation) writeLabValues(t *testing.T) {
	t.Helper()
	read := func(name string) string { return r.run(t, "cat "+inRepository(t, "lab/ceph/files/"+name)) }
	write := func(name string, values any) {
		text, err := yaml.Marshal(values)
		noError(t, err)
		noError(t, os.WriteFile(filepath.Join(r.shell.dir, name), text, 0o644))
	}
	type object = map[string]any
	var operator object
	noError(t, yaml.Unmarshal([]byte(read("values-rook-ceph.yaml")), &operator))
	delete(operator, "image")
	write("lab-operator.yaml", operator)

	var settings corev1.ConfigMap
	_, override, _ := strings.Cut(read("settings.yaml"), "\n---\n")
	noError(t, yaml.Unmarshal(ceph.ForCephImage([]byte(override)), &settings))
	name, tag, _ := strings.Cut(build.ImageCeph, ":")
	write("lab-cluster.yaml", object{
		"cephImage":       object{"repository": name, "tag": tag},
		"configOverride":  strings.Replace(settings.Data["config"], " dashboard ", " ", 1),
		"cephClusterSpec": object{"resources": nil},
		// Their requests cannot be changed without replacing the lists. The subtest "lifecycle" has both.
		"cephFileSystems": []any{}, "cephObjectStores": []any{},
	})
}

// checkInstallation runs the guide's Ceph commands, and checks that Castellan's code came from these images in the registry.
func (r installation) checkInstallation(t *testing.T, images ...string) {
	t.Helper()
	if out := r.run(t, guide.Install.Section(t, "Run Ceph commands")...); strings.Count(out, "daemons, quorum ") != 2 {
		t.Errorf("want Ceph's status twice:\n%s", out)
	}
	r.shell.expect(t, "kubectl -n rook-ceph exec deploy/rook-ceph-operator -- castellan version", 0, r.tag)
	pods, err := r.lab.Kube().CoreV1().Pods(ceph.Namespace).List(t.Context(), metav1.ListOptions{})
	noError(t, err)
	used := map[string]bool{}
	for _, pod := range pods.Items {
		for _, container := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
			if !strings.Contains(container.Image, "/castellan") {
				continue
			}
			used[container.Image] = true
			// Such a pod starts only if another has pulled the image to its node.
			if !slices.Contains(pod.Spec.ImagePullSecrets, corev1.LocalObjectReference{Name: "registry"}) {
				t.Errorf("pod %s uses %s without the pull secret", pod.Name, container.Image)
			}
		}
	}
	want := map[string]bool{}
	for _, name := range images {
		want[registryPath+"/"+name+":"+r.tag] = true
	}
	if diff := cmp.Diff(want, used); diff != "" {
		t.Errorf("Castellan's images (-want +got):\n%s", diff)
	}
}

package build

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/lab/command"
)

// EnvKubernetes names the environment variable that chooses another of conda-forge's Kubernetes
// versions, such as "1.32.3".
const EnvKubernetes = "CASTELLAN_LAB_KUBERNETES"

const (
	condaKubernetes = "1.34.3"
	condaCoreDNS    = "1.8.4"
	// etcdSuite is the Debian release that provides etcd 3.5.16. The API server's
	// consistent cache reads and streaming lists need watch progress requests,
	// which it does not use with conda-forge's etcd 3.4.16.
	etcdSuite = "trixie"
)

// kubernetesPrograms are the Kubernetes binaries that a lab runs.
var kubernetesPrograms = [...]string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet", "kube-proxy", "kubectl"}

func kubernetesPart() *part {
	version := cmp.Or(os.Getenv(EnvKubernetes), condaKubernetes)
	specs := []string{"kubernetes-server=" + version, "kubernetes-node=" + version, "kubernetes-client=" + version}
	return &part{
		name: partKubernetes, title: "Kubernetes v" + version + " (conda-forge), etcd (Debian " + etcdSuite + ")", lane: downloads,
		recipe: slices.Concat(specs, []string{etcdSuite}), space: 1 << 30,
		host: []string{"mmdebstrap", "debian-archive-keyring"},
		make: func(ctx context.Context, j *job) error {
			if err := installConda(ctx, j, specs, kubernetesPrograms[:]...); err != nil {
				return err
			}
			return extractPrograms(ctx, j, debian{suite: etcdSuite}, []string{"etcd-server"}, map[string]string{"etcd": "usr/bin/etcd"})
		},
	}
}

func corednsPart() *part {
	specs := []string{"coredns=" + condaCoreDNS}
	return &part{
		name: partCoreDNS, title: "CoreDNS v" + condaCoreDNS + " (conda-forge)", lane: downloads,
		recipe: specs, space: 100 << 20,
		make: func(ctx context.Context, j *job) error { return installConda(ctx, j, specs, "coredns") },
	}
}

// installConda puts the named programs of conda-forge packages into j.dir.
func installConda(ctx context.Context, j *job, specs []string, programs ...string) error {
	if _, err := exec.LookPath("micromamba"); err != nil {
		return fmt.Errorf("%s comes from conda-forge: install micromamba (https://mamba.readthedocs.io), and add it to the PATH", specs[0])
	}

	prefix := filepath.Join(j.dir, "prefix")
	args := []string{"micromamba", "create", "--yes", "--no-deps", "--override-channels", "--channel", "conda-forge", "--prefix", prefix}
	if err := command.Run(ctx, command.Cmd{Args: append(args, specs...), Log: j.log}); err != nil {
		return fmt.Errorf("installing %s: %w", strings.Join(specs, " "), err)
	}
	for _, name := range programs {
		if err := os.Rename(filepath.Join(prefix, "bin", name), filepath.Join(j.dir, name)); err != nil {
			return err
		}
	}
	return os.RemoveAll(prefix)
}

// containerdPart has containerd and the CNI plugins. They come from Debian testing even if Ceph does not, because no
// stable release has containerd 2 yet. They are written in Go, and so run with Debian 12's glibc.
func containerdPart() *part {
	from := debian{suite: defaultSuite, archive: os.Getenv(EnvDebianArchive)}
	include := []string{"containerd", "containernetworking-plugins"}
	programs := map[string]string{
		"containerd":              "usr/bin/containerd",
		"containerd-shim-runc-v2": "usr/bin/containerd-shim-runc-v2",
		"ctr":                     "usr/bin/ctr",
		"cni/bridge":              "usr/lib/cni/bridge",
		"cni/host-local":          "usr/lib/cni/host-local",
		"cni/loopback":            "usr/lib/cni/loopback",
	}

	return &part{
		name: partContainerd, title: "containerd and CNI plugins (Debian " + from.suite + ")", lane: downloads,
		recipe: slices.Concat(from.recipe(), include, slices.Sorted(maps.Keys(programs))), space: 400 << 20,
		host: []string{"mmdebstrap", "debian-archive-keyring"},
		make: func(ctx context.Context, j *job) error { return extractPrograms(ctx, j, from, include, programs) },
	}
}

// extractPrograms puts programs of Debian packages into j.dir. programs maps each path in j.dir to the path in a package.
// The extract variant runs no maintainer scripts, so it needs neither a chroot nor root.
func extractPrograms(ctx context.Context, j *job, from debian, include []string, programs map[string]string) error {
	root := filepath.Join(j.dir, "root")
	args := slices.Concat(mmdebstrap("chrootless", "extract", include...), []string{"--skip=check/chrootless"}, from.arguments(root))
	if err := command.Run(ctx, command.Cmd{Args: args, Env: []string{systemPath}, Log: j.log}); err != nil {
		return fmt.Errorf("downloading %s from Debian %s: %w", strings.Join(include, " and "), from.suite, err)
	}

	for name, packaged := range programs {
		program := filepath.Join(j.dir, name)
		if err := os.MkdirAll(filepath.Dir(program), 0o755); err != nil {
			return err
		}
		if err := os.Rename(filepath.Join(root, packaged), program); err != nil {
			return err
		}

		// A later build in Debian testing may need a newer glibc. Without this check, the cache would keep a program that cannot start.
		if err := command.Run(ctx, command.Cmd{Args: []string{program, "--help"}, Log: j.log}); err != nil {
			return fmt.Errorf("%s of Debian %s does not run on this machine; choose an earlier archive with %s: %w", name, from.suite, EnvDebianArchive, err)
		}
	}
	return os.RemoveAll(root)
}

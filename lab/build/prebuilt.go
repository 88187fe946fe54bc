package build

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/lab/command"
)

// EnvFromSource names the environment variable that, when not empty, compiles
// Kubernetes and CoreDNS from lab/modules even if micromamba is installed. The
// modules pin newer versions than conda-forge has.
const EnvFromSource = "CASTELLAN_LAB_FROM_SOURCE"

// EnvKubernetes names the environment variable that chooses another of conda-forge's Kubernetes
// versions, such as "1.32.3". It needs micromamba, and takes precedence over EnvFromSource.
const EnvKubernetes = "CASTELLAN_LAB_KUBERNETES"

const (
	condaKubernetes = "1.34.3"
	condaCoreDNS    = "1.8.4"
	// etcdSuite is the Debian release that provides etcd 3.5.16. The API server's
	// consistent cache reads and streaming lists need watch progress requests,
	// which it does not use with conda-forge's etcd 3.4.16.
	etcdSuite = "trixie"
)

func usePrebuilt() bool {
	_, err := exec.LookPath("micromamba")
	return err == nil && runtime.GOARCH == "amd64" && os.Getenv(EnvFromSource) == ""
}

func prebuiltKubernetesPart() *part {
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
			return installEtcd(ctx, j)
		},
	}
}

func prebuiltCoreDNSPart() *part {
	specs := []string{"coredns=" + condaCoreDNS}
	return &part{
		name: partCoreDNS, title: "CoreDNS v" + condaCoreDNS + " (conda-forge)", lane: downloads,
		recipe: specs, space: 100 << 20,
		make: func(ctx context.Context, j *job) error { return installConda(ctx, j, specs, "coredns") },
	}
}

// installConda puts the named programs of conda-forge packages into j.dir.
func installConda(ctx context.Context, j *job, specs []string, programs ...string) error {
	prefix := filepath.Join(j.dir, "prefix")
	args := []string{"micromamba", "create", "--yes", "--no-deps", "--override-channels", "--channel", "conda-forge", "--prefix", prefix}
	if err := command.Run(ctx, command.Cmd{Args: append(args, specs...), Log: j.log}); err != nil {
		return fmt.Errorf("installing %s (set %s=1 to compile instead): %w", strings.Join(specs, " "), EnvFromSource, err)
	}
	for _, name := range programs {
		if err := os.Rename(filepath.Join(prefix, "bin", name), filepath.Join(j.dir, name)); err != nil {
			return err
		}
	}
	return os.RemoveAll(prefix)
}

// installEtcd puts Debian's etcd into j.dir. The extract variant runs no
// maintainer scripts, so it needs neither a chroot nor root.
func installEtcd(ctx context.Context, j *job) error {
	root := filepath.Join(j.dir, "root")
	args := append(mmdebstrap("chrootless", "extract", "etcd-server"), "--skip=check/chrootless")
	if err := command.Run(ctx, command.Cmd{Args: append(args, etcdSuite, root), Env: []string{systemPath}, Log: j.log}); err != nil {
		return fmt.Errorf("downloading etcd from Debian %s: %w", etcdSuite, err)
	}
	if err := os.Rename(filepath.Join(root, "usr/bin/etcd"), filepath.Join(j.dir, "etcd")); err != nil {
		return err
	}
	return os.RemoveAll(root)
}

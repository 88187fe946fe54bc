package build

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/lab/command"
	"github.com/castellan-storage/castellan/lab/image"
)

// File names inside the ceph and guest cache entries.
const (
	cephRoot    = "root"
	cephDebs    = "debs"
	guestRoot   = "rootfs"
	guestKernel = "linux"

	addOnArchive = "files.tar"
)

// cephPackages are the packages of the Ceph image: daemons and CLI tools, the dependencies of
// ceph-volume, CSI node plugins and log sidecars, and debugging tools. The storage guest shares
// this root to save a download.
var cephPackages = [...]string{
	"ceph-mon", "ceph-mgr", "ceph-mgr-modules-core", "ceph-mgr-dashboard", "ceph-osd", "ceph-volume", "ceph-mds", "radosgw",
	"ceph-common", "ceph-fuse", "rbd-nbd", "rbd-mirror", "cephfs-mirror",
	"nfs-ganesha", "nfs-ganesha-ceph", "nfs-ganesha-rgw", "nfs-ganesha-rados-grace",
	"lvm2", "cryptsetup-bin", "udev", "kmod", "gdisk", "e2fsprogs", "xfsprogs",
	"procps", "iproute2", "iputils-ping", "ca-certificates", "openssl", "curl", "jq", "logrotate",
}

// extraPackages are downloaded but not installed: the guest kernel, and busybox for the test
// image.
var extraPackages = [...]string{"user-mode-linux", "busybox"}

var (
	aptOptions = [...]string{
		// Debian testing's Release file is sometimes expired.
		`Acquire::Check-Valid-Until "false"`,
		`APT::Install-Recommends "false"`,
		`Acquire::Languages "none"`,
		`Acquire::Retries "3"`,
	}
	dpkgOptions = [...]string{
		"path-exclude=/usr/share/doc/*", "path-exclude=/usr/share/man/*", "path-exclude=/usr/share/info/*",
		"path-exclude=/usr/share/locale/*",
		"force-unsafe-io", // no fsync for each file: an interrupted build is thrown away
	}
)

// systemPath restricts Debian's tools to Debian's interpreters. Another Python earlier in PATH
// makes mmdebstrap's filters slow or fail.
const systemPath = "PATH=/usr/sbin:/usr/bin:/sbin:/bin"

// mmdebstrap returns its command line up to the suite and the target, with the options that every part uses.
func mmdebstrap(mode, variant string, include ...string) []string {
	args := []string{"mmdebstrap", "--mode=" + mode, "--variant=" + variant, "--format=directory", "--include=" + strings.Join(include, ",")}
	for _, o := range aptOptions {
		args = append(args, "--aptopt="+o)
	}
	if variant != "extract" { // which does not run dpkg
		for _, o := range dpkgOptions {
			args = append(args, "--dpkgopt="+o)
		}
	}
	return args
}

// cephRecipe is part of the cache key. Increment it when finishCeph's output changes.
const cephRecipe = "patches 2"

// cephPart installs Ceph from a Debian suite and downloads the extra packages.
func cephPart(name string, from debian, extra ...string) *part {
	recipe := slices.Concat(from.recipe(), []string{cephRecipe}, cephPackages[:], []string{"extra"}, extra, []string{"options"}, aptOptions[:], dpkgOptions[:])
	if from.suite == reefSuite {
		recipe = append(recipe, reefPatches)
	}
	return &part{
		name: name, title: "Ceph root (Debian " + from.suite + ")", lane: packages,
		recipe: recipe, space: 1600 << 20,
		host: []string{"mmdebstrap", "debian-archive-keyring"},
		make: func(ctx context.Context, j *job) error {
			return from.install(j, func(from debian) error { return makeCeph(ctx, j, from, extra) })
		},
	}
}

func makeCeph(ctx context.Context, j *job, from debian, extra []string) error {
	root, debs := filepath.Join(j.dir, cephRoot), filepath.Join(j.dir, cephDebs)
	if err := os.Mkdir(debs, 0o755); err != nil {
		return err
	}

	args := mmdebstrap("root", "minbase", cephPackages[:]...)
	if len(extra) > 0 {
		// Only mmdebstrap's apt configuration lists the suite.
		args = append(args, `--customize-hook=cd "$LAB_DEBS" && APT_CONFIG="$MMDEBSTRAP_APT_CONFIG" apt-get download `+strings.Join(extra, " "))
	}
	err := command.Run(ctx, command.Cmd{
		Args: append(args, from.arguments(root)...), Env: []string{systemPath, "LAB_DEBS=" + debs}, Log: j.log, Contained: true,
		Line: func(s string) {
			if s, ok := strings.CutPrefix(s, "I: "); ok {
				j.note(s)
			}
		},
	})
	if err != nil {
		return fmt.Errorf("installing the packages: %w", err)
	}

	if from.suite == reefSuite {
		sed := []string{"sed", "-i", reefPatches, filepath.Join(root, mgrUtil), filepath.Join(root, mgrModule), filepath.Join(root, rbdTasks)}
		if err := command.Run(ctx, command.Cmd{Args: sed, Log: j.log}); err != nil {
			return fmt.Errorf("patching the mgr: %w", err)
		}
	}
	return finishCeph(ctx, j, root)
}

// finishCeph checks the Ceph version and applies the lab's patches.
func finishCeph(ctx context.Context, j *job, root string) error {
	v, err := command.Output(ctx, command.Cmd{
		Args: []string{"dpkg-query", "--admindir=" + filepath.Join(root, "var/lib/dpkg"), "-W", "-f", "${Version}", "ceph-mon"}, Log: j.log,
	})
	if err != nil {
		return fmt.Errorf("reading the version of Ceph: %w", err)
	}
	if err := CheckCephVersion(v); err != nil {
		return err
	}
	if err := patchMgrModule(filepath.Join(root, mgrModule)); err != nil {
		return err
	}
	// Without bytecode, every mgr compiles its modules on each start.
	err = command.Run(ctx, command.Cmd{
		Args: []string{"chroot", root, "python3", "-m", "compileall", "-q", "/usr/share/ceph/mgr"}, Log: j.log,
	})
	if err != nil {
		return fmt.Errorf("compiling the mgr's Python modules: %w", err)
	}
	return cleanRoot(root)
}

// cleanRoot removes caches and host-specific files. Log directories are kept for their ownership.
func cleanRoot(root string) error {
	if err := removeFiles(filepath.Join(root, "var/log")); err != nil {
		return err
	}
	for _, pattern := range []string{"var/cache/apt/*", "var/lib/apt/lists/*", "dev/*", "run/*", "tmp/*", "etc/machine-id", "etc/hostname", "etc/resolv.conf", "var/cache/debconf/*-old", "var/lib/dpkg/*-old"} {
		paths, err := filepath.Glob(filepath.Join(root, pattern))
		if err != nil {
			return err
		}
		for _, p := range paths {
			if err := os.RemoveAll(p); err != nil {
				return err
			}
		}
	}
	return nil
}

func removeFiles(dir string) error {
	return filepath.WalkDir(dir, func(p string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		return os.Remove(p)
	})
}

const (
	mgrModule = "usr/share/ceph/mgr/mgr_module.py"
	mgrUtil   = "usr/share/ceph/mgr/mgr_util.py"
	rbdTasks  = "usr/share/ceph/mgr/rbd_support/task.py"
)

// reefPatches is a sed script for mgrUtil, mgrModule and rbdTasks that adapts Ceph 18 to Debian's Python 3.13.
const reefPatches = `
# bcrypt cannot be loaded in a subinterpreter, so no module would start. The dashboard still does not.
/^import bcrypt$/d
s/^    if not salt_password:$/    import bcrypt\n&/
# A reply is completed with the thread state of its sender, and crashes the mgr if that thread has ended.
s/^class CommandResult/import concurrent.futures\n_sender = concurrent.futures.ThreadPoolExecutor(1)\n&/
s/self._ceph_send_command(\(.*\))$/_sender.submit(self._ceph_send_command, \1).result()/
# The callback by which librbd reports a task's progress crashes the mgr, and then each mgr that resumes the task.
s/on_progress=partial(self.progress_callback, task)/on_progress=None/`

// patchMgrModule adds an empty NOTIFY_TYPES to the base class of mgr modules. With Python 3.14 a
// module that lacks it counts as crashed, which prevents HEALTH_OK for two weeks. Only Debian's
// build is affected.
func patchMgrModule(path string) error {
	b, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("patching the mgr: %w", err)
	}
	patched, err := addNotifyTypes(b)
	if err != nil {
		return fmt.Errorf("patching %s: %w", mgrModule, err)
	}
	if err := os.WriteFile(path, patched, 0o644); err != nil {
		return fmt.Errorf("patching the mgr: %w", err)
	}
	return nil
}

func addNotifyTypes(src []byte) ([]byte, error) {
	const head = "\nclass MgrModule("
	i := bytes.Index(src, []byte(head))
	if i < 0 || bytes.Contains(src[i+1:], []byte(head)) {
		return nil, errors.New("the class MgrModule is not defined exactly once: Ceph has changed")
	}
	end := bytes.IndexByte(src[i+1:], '\n')
	if end < 0 || !bytes.HasSuffix(src[i+1:i+1+end], []byte("):")) {
		return nil, errors.New("the class MgrModule does not open on one line: Ceph has changed")
	}
	at := i + 1 + end + 1
	return append(append(append([]byte{}, src[:at]...), "    NOTIFY_TYPES = []\n"...), src[at:]...), nil
}

// addOnPart provides Debian packages to a storage guest that needs them. They are not in the Ceph root because they
// are rarely used, and multipath's udev rules act on every disk. Nothing is installed on the host.
func addOnPart(name string, include ...string) *part {
	return &part{
		name: name, title: include[0] + " (Debian)", lane: packages,
		recipe: append([]string{"add-on 1"}, include...), needs: []string{partCeph}, space: 200 << 20,
		host: []string{"mmdebstrap", "debian-archive-keyring"},
		make: func(ctx context.Context, j *job) error { return makeAddOn(ctx, j, strings.Join(include, ",")) },
	}
}

// makeAddOn archives the files of packages and their dependencies that the Ceph root lacks.
func makeAddOn(ctx context.Context, j *job, include string) error {
	from, err := installedFrom(j.deps[partCeph])
	if err != nil {
		return err
	}

	root := filepath.Join(j.dir, "root")
	args := append(mmdebstrap("root", "extract", include), from.arguments(root)...)
	if err := command.Run(ctx, command.Cmd{Args: args, Env: []string{systemPath}, Log: j.log, Contained: true}); err != nil {
		return fmt.Errorf("unpacking %s: %w", include, err)
	}
	tar := []string{"tar", "-C", root, "--exclude=usr/share", "-cf", filepath.Join(j.dir, addOnArchive)}
	err = fs.WalkDir(os.DirFS(root), "usr", func(name string, d fs.DirEntry, err error) error {
		if _, missing := os.Lstat(filepath.Join(j.deps[partCeph], cephRoot, name)); err == nil && missing != nil && !d.IsDir() {
			tar = append(tar, name)
		}
		return err
	})
	if err != nil {
		return err
	}
	return errors.Join(command.Run(ctx, command.Cmd{Args: tar, Log: j.log}), os.RemoveAll(root))
}

func guestPart() *part {
	return &part{
		name: partGuest, title: "storage guest (User Mode Linux)", lane: packages,
		recipe: []string{"guest 1"}, needs: []string{partCeph}, space: 300 << 20,
		host: []string{"patchelf"},
		make: func(ctx context.Context, j *job) error {
			return makeGuest(ctx, j, filepath.Join(j.deps[partCeph], cephDebs))
		},
	}
}

// olderKernelSuites are the stable releases of Debian that have a certain Linux.
var olderKernelSuites = map[string]string{"6.1": "bookworm", "6.12": "trixie"}

// olderGuestPart is the storage guest with one of olderKernelSuites' kernels.
func olderGuestPart(linux string) *part {
	from := debian{suite: olderKernelSuites[linux]}
	return &part{
		name: partGuest + "-" + linux, title: "storage guest with Linux " + linux, lane: packages,
		recipe: []string{"older guest 1", from.suite}, needs: []string{partCeph}, space: 400 << 20,
		host: []string{"patchelf", "mmdebstrap", "debian-archive-keyring"},
		make: func(ctx context.Context, j *job) error {
			debs, root := filepath.Join(j.dir, cephDebs), filepath.Join(j.dir, "download")
			if err := os.Mkdir(debs, 0o755); err != nil {
				return err
			}

			// mmdebstrap needs a package to unpack, and only its apt configuration lists the suite.
			const download = `--extract-hook=cd "$LAB_DEBS" && APT_CONFIG="$MMDEBSTRAP_APT_CONFIG" apt-get download user-mode-linux`
			args := slices.Concat(mmdebstrap("root", "extract", "netbase"), []string{download}, from.arguments(root))
			if err := command.Run(ctx, command.Cmd{Args: args, Env: []string{systemPath, "LAB_DEBS=" + debs}, Log: j.log, Contained: true}); err != nil {
				return fmt.Errorf("downloading Linux %s: %w", linux, err)
			}
			return errors.Join(makeGuest(ctx, j, debs), os.RemoveAll(root), os.RemoveAll(debs))
		},
	}
}

// makeGuest adds the kernel modules to a hard-linked copy of the Ceph root and patches the guest
// kernel to run on the host. The directory debs has the kernel's package.
func makeGuest(ctx context.Context, j *job, debs string) error {
	root := filepath.Join(j.dir, guestRoot)
	j.note("linking the root file system")
	if err := image.LinkTree(filepath.Join(j.deps[partCeph], cephRoot), root, nil); err != nil {
		return err
	}
	deb, err := oneFile(filepath.Join(debs, "user-mode-linux_*.deb"))
	if err != nil {
		return err
	}
	j.note("unpacking the kernel")
	unpacked := filepath.Join(j.dir, "deb")
	if err := command.Run(ctx, command.Cmd{Args: []string{"dpkg-deb", "-x", deb, unpacked}, Log: j.log}); err != nil {
		return fmt.Errorf("unpacking the guest's kernel: %w", err)
	}
	if err := placeModules(j, unpacked, root); err != nil {
		return err
	}
	kernel := filepath.Join(j.dir, guestKernel)
	if err := os.Rename(filepath.Join(unpacked, "usr/bin/linux.uml"), kernel); err != nil {
		return fmt.Errorf("moving the guest kernel: %w", err)
	}
	if err := os.RemoveAll(unpacked); err != nil {
		return err
	}
	return relocate(ctx, j, kernel, filepath.Join(j.final, guestRoot))
}

// placeModules puts the kernel's modules where modprobe looks.
func placeModules(j *job, unpacked, root string) error {
	dir, err := oneFile(filepath.Join(unpacked, "usr/lib/uml/modules/*"))
	if err != nil {
		return err
	}
	release := filepath.Base(dir)
	mods := filepath.Join(root, "usr/lib/modules")
	if err := os.MkdirAll(mods, 0o755); err != nil {
		return err
	}
	if err := os.Rename(dir, filepath.Join(mods, release)); err != nil {
		return fmt.Errorf("placing the guest's kernel modules: %w", err)
	}
	return os.WriteFile(filepath.Join(j.dir, "release"), []byte(release+"\n"), 0o644)
}

// relocate points program at the loader and libraries in root, so that it runs on a host with an
// older glibc.
func relocate(ctx context.Context, j *job, program, root string) error {
	err := command.Run(ctx, command.Cmd{Log: j.log, Args: []string{
		"patchelf",
		"--set-interpreter", filepath.Join(root, "usr/lib64/ld-linux-x86-64.so.2"),
		"--set-rpath", filepath.Join(root, "usr/lib/x86_64-linux-gnu"), program,
	}})
	if err != nil {
		return fmt.Errorf("patching the guest kernel's loader path: %w", err)
	}
	return nil
}

// oneFile returns the only path that matches.
func oneFile(pattern string) (string, error) {
	paths, err := filepath.Glob(pattern)
	if err != nil {
		return "", err
	}
	if len(paths) != 1 {
		return "", fmt.Errorf("%d files match %s where there should be one: %w", len(paths), pattern, fs.ErrNotExist)
	}
	return paths[0], nil
}

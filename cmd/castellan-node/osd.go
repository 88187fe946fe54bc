package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/node/cephconf"
	"github.com/castellan-storage/castellan/internal/node/disk/crypt"
	"github.com/castellan-storage/castellan/internal/node/disk/inspect"
	"github.com/castellan-storage/castellan/internal/node/osd/activate"
	"github.com/castellan-storage/castellan/internal/node/osd/choice"
	"github.com/castellan-storage/castellan/internal/node/osd/provision"
	"github.com/castellan-storage/castellan/internal/node/osd/pvc"
	"github.com/castellan-storage/castellan/internal/node/osd/shield"
	"github.com/castellan-storage/castellan/internal/node/osd/statusmap"
	"github.com/castellan-storage/castellan/internal/node/run"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/release"
)

// This file has the commands that create OSDs on a node and activate an OSD, and the ceph.conf and lvm.conf that they need.

const (
	// overrideFile is where the pod mounts the user's ceph.conf override.
	overrideFile = "/etc/castellan/override/ceph.conf"
	confFile     = "/etc/ceph/ceph.conf"
)

// Arguments of volumeEnv.
const (
	withLoopDevices    = true
	withoutLoopDevices = false
)

// volumeEnv returns the environment for ceph-volume and LVM. It keeps them from waiting for a udev daemon that cannot
// be reached from a pod. allowLoop lets ceph-volume use loop devices.
func volumeEnv(allowLoop bool) []string {
	env := []string{"DM_DISABLE_UDEV=1", "CEPH_VOLUME_SKIP_RESTORECON=1", "CEPH_VOLUME_DEBUG=1"}
	if allowLoop {
		env = append(env, "CEPH_VOLUME_ALLOW_LOOP_DEVICES=true")
	}
	return env
}

func provisionCmd() *cobra.Command {
	return &cobra.Command{
		Use: "provision", Short: "Create OSDs on this node's selected devices and report them", Args: cobra.NoArgs,
		RunE: withRequest(func(ctx context.Context, req wire.Provision, _ []string) error { return provisionNode(ctx, req) }),
	}
}

// setUpCephTools writes the ceph.conf, lvm.conf and directories needed to create OSDs in this pod, and makes ceph-volume safe to run.
func setUpCephTools(ctx context.Context, node inspect.Node, fsid, monHost string) error {
	if err := shield.DisableNVMeFormat(); err != nil {
		return err
	}

	options, err := mkfsOptions(ctx, run.Exec{Log: os.Stderr})
	if err != nil {
		return err
	}
	if err := writeConf(fsid, monHost, options); err != nil {
		return err
	}
	if err := writeLVMConf(node); err != nil {
		return err
	}
	return makeDirs("/run/ceph", "/var/log/ceph", "/var/lib/ceph/osd", "/var/lib/ceph/crash")
}

// mkfsOptions returns the part of ceph.conf that new OSDs need with this image's release. BlueStore records
// these options when it formats a disk, so they concern no existing OSD and no daemon.
func mkfsOptions(ctx context.Context, runner run.Runner) (string, error) {
	out, err := runner.Run(ctx, "ceph-osd", "--version")
	version, parseErr := release.Parse(string(out))
	if err := cmp.Or(err, parseErr); err != nil {
		return "", fmt.Errorf("asking for the Ceph version: %w", err)
	}

	if version.Has(release.UnsafeElasticSharedBlobs) {
		return "[osd]\nbluestore_elastic_shared_blobs = false\n", nil
	}
	return "", nil
}

// provisionNode creates OSDs on the selected devices, and reports its progress and result in the request's ConfigMap.
func provisionNode(ctx context.Context, req wire.Provision) error {
	sel, err := choice.Compile(req.Selection)
	if err != nil {
		return err
	}

	runner := run.Exec{Log: os.Stderr, Env: volumeEnv(req.AllowLoop)}
	node, err := inspect.Node{Root: "/", Run: runner, Reprobe: true}.AvoidStalled(ctx)
	if err != nil {
		return err
	}
	if err := setUpCephTools(ctx, node, req.FSID, req.MonHost); err != nil {
		return err
	}

	client, err := statusmap.InCluster()
	if err != nil {
		return err
	}
	target := statusmap.Target{Namespace: req.Namespace, Name: req.ConfigMap, Node: req.Node, Labels: req.Labels}

	facts := choice.FactsOf(req)
	facts.Volumes = resolve(req.Volumes)
	osdPreparer, err := newPreparer(node, runner, req.FSID, statusmap.Journal{Client: client, Target: target})
	if err != nil {
		return err
	}

	// A failed wipe must not keep the other disks from becoming OSDs, so it only adds a problem to the report.
	wipeErr := wipeForeign(ctx, node, sel, facts, req.Wipe)
	if wipeErr != nil {
		report(wipeErr)
	}

	storeReport := func(ctx context.Context, current provision.Report) error {
		if wipeErr != nil {
			current.Problems = append(current.Problems, wipeErr.Error())
		}
		return client.Store(ctx, target, current)
	}
	final, err := provision.Run(ctx, node, osdPreparer, sel, facts, storeReport)
	printJSON(final)
	if err != nil {
		return err
	}
	if final.State == provision.Failed {
		return fmt.Errorf("provisioning %s: %s", req.Node, final.Message)
	}
	return nil
}

func activateCmd() *cobra.Command {
	return &cobra.Command{
		Use: "activate [DIR...]", Short: "Find this OSD's disk and write its directory; chown each DIR to the ceph user",
		RunE: withRequest(activateOSD),
	}
}

// activateOSD writes the directory of the requested OSD, and gives dirs to the ceph user.
func activateOSD(ctx context.Context, req wire.Activate, dirs []string) error {
	uid, gid, err := cephUser()
	if err != nil {
		return err
	}
	if err := ownDirs(uid, gid, dirs); err != nil {
		return err
	}

	runner := run.Exec{Log: os.Stderr, Env: volumeEnv(withLoopDevices)}
	if req.Mode == "lvm" {
		env, err := activationConf("/", req.FSID)
		if err != nil {
			return err
		}
		runner.Env = append(runner.Env, env)
	}
	node := activate.Host{Node: inspect.Node{Root: "/", Run: runner, SkipLVM: req.Mode != "lvm"}, Host: crypt.Host{Root: "/", Run: runner}}

	// The mounted keyring, if there is one, has the keys that apply after a rotation.
	currentKeyring, err := os.ReadFile(filepath.Join(cephconf.OSDKeyDir, "keyring"))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	osd := activate.Request{
		ID: req.ID, UUID: req.UUID, FSID: req.FSID, Mode: req.Mode, Keys: cephconf.Keys(string(currentKeyring)),
		Dir: filepath.Join("/var/lib/ceph/osd", "ceph-"+strconv.Itoa(req.ID)), UID: uid, GID: gid,
	}

	// An OSD on a host has to be found among the node's disks. An OSD on PVCs has its volumes in the pod.
	if req.PVCs == nil {
		return activate.Run(ctx, recordedDisksFirst(node, runner, osd), runner, osd)
	}

	volumes, err := pvc.Find(sharedDir, *req.PVCs)
	if err == nil && req.Encrypted {
		volumes, err = pvc.Unlock(ctx, luksHost(), volumes)
	}
	if err != nil {
		return err
	}
	return activate.Volumes(ctx, runner, osd, volumes)
}

// activationConf writes a ceph.conf for the tools that unlock an encrypted OSD, and returns the
// variable that points them to it. An OSD's pod has only the user's override in its read-only /etc/ceph.
// root is "/" except in tests.
func activationConf(root, fsid string) (string, error) {
	const file = "/etc/castellan-ceph.conf"
	conf, err := composeConf(filepath.Join(root, confFile), fsid, os.Getenv("ROOK_CEPH_MON_HOST"))
	if err != nil {
		return "", err
	}
	return "CEPH_CONF=" + file, os.WriteFile(filepath.Join(root, file), conf, 0o644)
}

// makeDirs creates directories that Ceph expects. An image may lack them, because /run is normally
// a tmpfs.
func makeDirs(dirs ...string) error {
	uid, gid, err := cephUser()
	if err != nil {
		return err
	}

	for _, dir := range dirs {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return fmt.Errorf("creating %s: %w", dir, err)
		}
		if err := os.Chown(dir, uid, gid); err != nil {
			return fmt.Errorf("changing the owner of %s to ceph: %w", dir, err)
		}
	}
	return nil
}

// writeConf writes the ceph.conf that ceph-volume and its children read. It ends with the sections in more.
func writeConf(fsid, monHost, more string) error {
	conf, err := composeConf(overrideFile, fsid, monHost)
	if err != nil {
		return err
	}
	return os.WriteFile(confFile, append(conf, more...), 0o644)
}

// composeConf returns a ceph.conf that includes the user's override, if that file exists.
func composeConf(overridePath, fsid, monHost string) ([]byte, error) {
	override, err := os.ReadFile(overridePath) //nolint:gosec // one of two constant paths
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("reading the configuration override: %w", err)
	}
	return []byte(cephconf.Compose(string(override), fsid, monHost)), nil
}

// lvmConf returns the text of lvm.conf. reject lists further patterns of devices that LVM must not open.
//
// The filter has no pattern that accepts. LVM uses a device if any of its names is accepted, so a catch-all would admit an
// rbd device through its /dev/disk link. A device that matches no pattern is accepted anyway (lvm.conf(5), devices/filter).
func lvmConf(reject ...string) string {
	var patterns []string
	for _, pattern := range append([]string{"^/dev/rbd", "^/dev/nbd", "^/dev/drbd", "^/dev/zram"}, reject...) {
		patterns = append(patterns, `"r|`+pattern+`|"`)
	}

	return fmt.Sprintf(`devices {
	filter = [ %[1]s ]
	global_filter = [ %[1]s ]
	obtain_device_list_from_udev = 0
	use_devicesfile = 0
}
activation {
	udev_sync = 0
	udev_rules = 0
}
global {
	locking_dir = %[2]q
}
`, strings.Join(patterns, ", "), wire.LVMLockDir)
}

// writeLVMConf writes an lvm.conf that keeps LVM from waiting for udev, and from opening the devices that node hides: those
// that can hang and, if node.Only is set, all that it does not name. It does nothing if the image has no LVM.
func writeLVMConf(node inspect.Node) error {
	if !inPath("lvm") {
		return nil
	}

	const dir = "/etc/lvm"
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("creating %s: %w", dir, err)
	}

	hidden, err := hiddenFromLVM(node)
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "lvm.conf"), []byte(lvmConf(hidden...)), 0o644); err != nil {
		return fmt.Errorf("writing lvm.conf: %w", err)
	}
	return nil
}

// owner returns the uid and gid of a file.
func owner(info fs.FileInfo) [2]int {
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return [2]int{-1, -1}
	}
	return [2]int{int(st.Uid), int(st.Gid)}
}

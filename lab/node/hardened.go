package node

import (
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// enterHardened is like enter, for a root like that of Talos Linux. It has no shell and no tools,
// and is read-only except for /var, /run, /tmp, /opt and the kernel's file systems.
func enterHardened(root string) error {
	// Talos has the first. The kubelet would create the second.
	if err := makeDirs(root, "usr/lib/modules", "usr/libexec/kubernetes/kubelet-plugins/volume/exec"); err != nil {
		return err
	}
	mounts := []mount{
		{"bin", "usr/bin", "tmpfs", 0, "mode=755"},
		{"sbin", "usr/sbin", "tmpfs", 0, "mode=755"},
	}
	for _, dir := range []string{"var", "tmp", "opt"} {
		mounts = append(mounts, mount{filepath.Join(root, dir), dir, "", unix.MS_BIND | unix.MS_REC, ""})
	}
	if err := mountAll(root, mounts); err != nil {
		return err
	}
	// The kubelet and kube-proxy run these. On Talos they bring them in their images.
	for _, program := range []string{"/usr/bin/mount", "/usr/bin/umount", "/usr/sbin/nft"} {
		content, err := os.ReadFile(program)
		if err != nil {
			return fmt.Errorf("copying %s: %w", program, err)
		}
		if err := writeFiles(root, []file{{program, 0o755, content}}); err != nil {
			return err
		}
	}
	if err := enter(root); err != nil {
		return err
	}
	for _, dir := range []string{"/usr/bin", "/usr/sbin", "/usr", "/"} {
		if err := unix.Mount("", dir, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, ""); err != nil {
			return fmt.Errorf("making %s read-only: %w", dir, err)
		}
	}
	return nil
}

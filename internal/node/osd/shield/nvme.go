package shield

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// DisableNVMeFormat keeps every ceph-volume that this process starts from formatting an NVMe drive. It changes the
// environment of the process.
//
// Since Ceph 20.2.2, ceph-volume runs `nvme format` on a whole namespace, and has no option against it. On a drive that sets
// bit 0 of FNA, that erases the other namespaces too. If the program fails, ceph-volume goes on as earlier releases do
// (ceph_volume/util/nvme.py).
func DisableNVMeFormat() error {
	dir, err := os.MkdirTemp("", "no-nvme")
	if err != nil {
		return fmt.Errorf("keeping ceph-volume from formatting NVMe drives: %w", err)
	}

	return errors.Join(
		os.Symlink("/usr/bin/false", filepath.Join(dir, "nvme")),
		os.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH")),
		// With this variable, ceph-volume would look for the host's program instead of searching PATH.
		os.Unsetenv("I_AM_IN_A_CONTAINER"),
	)
}

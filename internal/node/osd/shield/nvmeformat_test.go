package shield

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/castellan-storage/castellan/internal/node/run"
)

// Since Ceph 20.2.2, ceph-volume runs `nvme format DEVICE --force` on a whole NVMe namespace that it gets as a data device
// (ceph_volume/util/nvme.py). On a drive that sets bit 0 of FNA, nvme-cli sends that to all namespaces. Ceph 20.2.2 also
// repeats it for each OSD of --osds-per-device, which erases the OSD before (tracker 78615).
func TestCephVolumeGetsNoWholeNVMeNamespace(t *testing.T) {
	// Like ceph-volume, the stand-in takes the host's program in a container, and goes on if the format fails.
	image := t.TempDir()
	for name, script := range map[string]string{
		"nvme":        "echo formatted",
		"ceph-volume": `"${I_AM_IN_A_CONTAINER:+` + image + `/}nvme" format drive --force; echo prepared`,
	} {
		if err := os.WriteFile(filepath.Join(image, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", image)
	t.Setenv("TMPDIR", t.TempDir())
	t.Setenv("I_AM_IN_A_CONTAINER", "1")

	expect := func(want string) {
		t.Helper()
		if got, err := (run.Exec{}).Run(t.Context(), "ceph-volume"); err != nil || string(got) != want {
			t.Errorf("ceph-volume printed %q with the error %v, want %q", got, err, want)
		}
	}

	expect("formatted\nprepared\n")
	if err := DisableNVMeFormat(); err != nil {
		t.Fatal(err)
	}
	expect("prepared\n")
}

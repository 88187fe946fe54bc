package run

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestErrorsAreShortAndNameTheCause(t *testing.T) {
	stderr := ` stderr: 9: /usr/lib/x86_64-linux-gnu/libstdc++.so.6(+0xb2cd7) [0x7f4a43caecd7]
 stderr: 11: main()
 stderr: *** Caught signal (Aborted) **
 stderr: NOTE: a copy of the executable is needed to interpret this.
--> Was unable to complete a new OSD, will rollback changes
--> RuntimeError: Command failed with exit code 250: /usr/bin/ceph-osd --mkfs`
	err := &Error{Name: "ceph-volume", Args: []string{"raw", "prepare"}, Code: 1, Stderr: stderr + strings.Repeat("\n 7: frame", 500), Err: errors.New("exit status 1")}
	got := err.Error()
	for _, want := range []string{"running ceph-volume raw prepare", "exit status 1", "RuntimeError", "Caught signal"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q does not contain %q", got, want)
		}
	}
	if len(got) > 600 || strings.Contains(got, "libstdc++") {
		t.Errorf("error = %q, want at most 600 bytes and no stack frames", got)
	}

	traceback := `(prepare.py)
    self.osd_mkfs()
    ~~~~~~~~~~~~~^^
  File "/usr/lib/python3/dist-packages/ceph_volume/objectstore/baseobjectstore.py", line 202, in osd_mkfs
    raise RuntimeError('Command failed with exit code %s: %s' %
        (returncode, ' '.join(command)))
RuntimeError: Command failed with exit code 1: /usr/bin/ceph-osd --mkfs -i 0`
	if got, want := summarize(traceback), "RuntimeError: Command failed with exit code 1: /usr/bin/ceph-osd --mkfs -i 0"; got != want {
		t.Errorf("of a traceback: %q, want %q", got, want)
	}

	if got := summarize("first\nlast words"); got != "last words" {
		t.Errorf("without an error the last line is %q", got)
	}
}

func TestRun(t *testing.T) {
	runner := Exec{Timeout: 5 * time.Second}
	out, err := runner.Run(t.Context(), "echo", "a b")
	if err != nil || string(out) != "a b\n" {
		t.Errorf("echo = %q, %v; want its argument", out, err)
	}
	if _, err := runner.Run(t.Context(), "false"); Exit(err) != 1 {
		t.Errorf("false = %v, want exit code 1", err)
	}
	if _, err := runner.Run(t.Context(), "no-such-program"); err == nil || Exit(err) != -1 {
		t.Errorf("a missing program = %v, want an error with exit code -1", err)
	}
	begun := time.Now()
	if _, err := (Exec{Timeout: 100 * time.Millisecond}).Run(t.Context(), "sleep", "30"); err == nil || time.Since(begun) > 5*time.Second {
		t.Errorf("a program that hangs = %v after %v, want a prompt error", err, time.Since(begun))
	}
}

// A program that hangs in the kernel survives SIGKILL, so the caller must not wait for it.
func TestAwait(t *testing.T) {
	killed, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	begun := time.Now()
	hangs, err := awaitExit(killed, make(chan error), 20*time.Millisecond)
	if !hangs || !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "hangs in the kernel") || time.Since(begun) > 5*time.Second {
		t.Errorf("a program that never exits: hangs = %t, %v after %v; want it promptly reported as hanging", hangs, err, time.Since(begun))
	}

	ended := make(chan error, 1)
	ended <- errors.New("signal: killed")
	if hangs, err := awaitExit(killed, ended, time.Minute); hangs || err == nil {
		t.Errorf("a program that was killed: hangs = %t, %v; want only its error", hangs, err)
	}

	ended <- nil
	if hangs, err := awaitExit(t.Context(), ended, time.Minute); hangs || err != nil {
		t.Errorf("a program that succeeded: hangs = %t, %v; want neither", hangs, err)
	}
}

// A timeout error names the disks that the program was given or had open.
func TestAProgramThatIsTooSlowNamesItsDisk(t *testing.T) {
	_, err := Exec{Timeout: 100 * time.Millisecond}.Run(t.Context(), "tail", "-f", "/dev/null", "/dev/sdz-that-is-not")
	if err == nil || !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "had not exited after 100ms") || !strings.Contains(err.Error(), "busy with") || !strings.Contains(err.Error(), "/dev/sdz-that-is-not") {
		t.Errorf("error = %v, want a timeout that names the disk", err)
	}

	_, err = Exec{Timeout: 100 * time.Millisecond}.Run(t.Context(), "sleep", "30")
	if err == nil || !strings.Contains(err.Error(), "running sleep 30: it had not exited after 100ms and was killed; a disk of this node may be unresponsive") {
		t.Errorf("error = %v, want a timeout that suspects some disk of the node", err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err = (Exec{}).Run(ctx, "sleep", "30"); err == nil || strings.Contains(err.Error(), "had not exited") || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("error = %v, want the caller's deadline and not the program's timeout", err)
	}
}

// A killed program's children are killed too, so that they cannot keep writing to a disk.
func TestChildrenEndToo(t *testing.T) {
	file := filepath.Join(t.TempDir(), "pid")
	_, err := Exec{Timeout: time.Second}.Run(t.Context(), "sh", "-c", "sleep 300 & echo $! > "+file+"; wait")
	if err == nil {
		t.Fatal("it has ended by itself")
	}
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(b)))
	if err != nil {
		t.Fatal(err)
	}

	// The child must be gone, or a zombie, within two seconds.
	for range 100 {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil || strings.Contains(string(stat), ") Z ") {
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
	t.Errorf("process %d runs on", pid)
}

func TestLimits(t *testing.T) {
	for _, c := range []struct {
		command string
		want    time.Duration
	}{
		{"lvs --reportformat json", scanTimeout},
		{"/usr/sbin/lsblk --json", scanTimeout},
		{"blkid -p -o export /dev/sdb", scanTimeout},
		{"vgcreate --yes vg /dev/sdb", modifyTimeout},
		{"cryptsetup close x", modifyTimeout},
		{"ceph --connect-timeout 60 osd dump", cephCLITimeout},
		{"ceph-volume inventory /dev/sdb", listTimeout},
		{"ceph-volume lvm prepare --osd-id 5", prepareTimeout},
		{"ceph-volume lvm batch --prepare", prepareTimeout},
		{"ceph-volume lvm batch --osds-per-device 2 --db-devices /dev/sda -- /dev/sdb /dev/sdc", prepareTimeout + 3*furtherOSDTimeout},
		{"ceph-osd --mkfs -i 5", prepareTimeout},
		{"monmaptool --create --clobber /tmp/monmap", quickTimeout},
		{"ceph-mon --mkfs --id a", monMkfsTimeout},
		{"ceph-mon --extract-monmap=x", openStoreTimeout},
		{"ceph-mon --version", quickTimeout},
		{"ceph-bluestore-tool bluefs-bdev-expand --path x", openStoreTimeout},
		{"something", defaultTimeout},
	} {
		words := strings.Fields(c.command)
		if got := Limit(words[0], words[1:]...); got != c.want {
			t.Errorf("%s: %v, want %v", c.command, got, c.want)
		}
	}
}

// openDevices lists the disks that process 10 and its children have open, but not those of the unrelated process 13.
func TestOpened(t *testing.T) {
	root := t.TempDir()
	process := func(pid, children string, open ...string) {
		dir := filepath.Join(root, "proc", pid)
		for _, d := range []string{"fd", "task/" + pid} {
			if err := os.MkdirAll(filepath.Join(dir, d), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		if err := os.WriteFile(filepath.Join(dir, "task", pid, "children"), []byte(children), 0o644); err != nil {
			t.Fatal(err)
		}
		for i, o := range open {
			if err := os.Symlink(o, filepath.Join(dir, "fd", strconv.Itoa(i))); err != nil {
				t.Fatal(err)
			}
		}
	}

	process("10", "11 12 ", "/dev/null", "/etc/lvm/lvm.conf")
	process("11", "", "/dev/sdb", "/dev/urandom")
	process("12", "99 ", "/dev/sda", "/dev/sdb", "/dev/mapper/control", "/dev/mapper/x")
	process("13", "", "/dev/sdc")
	if got := strings.Join(openDevices(root, 10), " "); got != "/dev/mapper/x /dev/sda /dev/sdb" {
		t.Errorf("openDevices = %q, want /dev/mapper/x, /dev/sda and /dev/sdb", got)
	}
	if got := openDevices(root, 77); len(got) > 0 {
		t.Errorf("of a process that is gone: %q", got)
	}
}

func TestFrames(t *testing.T) {
	for line, want := range map[string]bool{
		"7: (ceph::x()+0x1)": true, "-7> 2026": true, "0> 2026": true, "12: ": true,
		"": false, "7:": false, "7 x": false, ": x": false, "-: x": false, "7:: x": false, "--7: x": false, "a7: x": false, "error: x": false, "7-: x": false,
	} {
		if got := isStackFrame(line); got != want {
			t.Errorf("isStackFrame(%q) = %t, want %t", line, got, want)
		}
	}
}

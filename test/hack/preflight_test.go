// Package hack tests the scripts behind make up.
package hack

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Lines of /proc/self/mountinfo.
const (
	cgroupV2 = "30 24 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw"
	cgroupV1 = `31 30 0:27 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu,cpuacct
32 30 0:28 / /sys/fs/cgroup/cpuset rw - cgroup cgroup rw,cpuset
33 30 0:29 / /sys/fs/cgroup/pids rw - cgroup cgroup rw,pids`
	cgroupV1Memory = "\n34 30 0:30 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory"
)

// absent, as the content of a file, removes the file from a machine.
const absent = "absent"

// machine returns the root directory of a fake machine that is suitable for a lab. changes replaces or adds files, by their
// paths. A file in bin/ is the body of a shell script that stands in for the program of that name.
func machine(t *testing.T, changes map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	suitable := map[string]string{
		"etc/os-release":      "ID=debian\nVERSION_ID=\"12\"",
		"proc/meminfo":        "MemTotal: 8000000 kB\nMemAvailable: 7000000 kB",
		"proc/self/mountinfo": cgroupV2,
		"dev/loop-control":    "",
		"bin/uname":           "echo x86_64",
		"bin/unshare":         "true",
		"bin/id":              "echo 0",
		"bin/df":              "echo; echo disk 0 0 30000000",
		"bin/go":              `case $1 in env | list) ;; *) echo compiling ;; esac`,
		"bin/micromamba":      "true",
		"bin/pidof":           "false",
		"bin/dpkg-query":      "echo install ok installed",
		"bin/stat":            "echo ext4",
	}

	for _, files := range []map[string]string{suitable, changes} {
		for name, text := range files {
			path := filepath.Join(dir, name)
			if text == absent {
				if err := os.Remove(path); err != nil {
					t.Fatal(err)
				}
				continue
			}

			if strings.HasPrefix(name, "bin/") {
				text = "#!/bin/sh\n" + text
			}
			if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text+"\n"), 0o755); err != nil {
				t.Fatal(err)
			}
		}
	}
	return dir
}

// run runs a command in the repository's root, on the fake machine in dir.
func run(t *testing.T, dir string, args ...string) (string, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Dir = "../.."
	cmd.Env = []string{
		"PATH=" + dir + "/bin:/usr/bin:/bin", "HOME=" + dir, "PREFLIGHT_ROOT=" + dir,
		"CASTELLAN_LAB_STATE=" + dir + "/state", "CASTELLAN_LAB_CACHE=" + dir + "/cache",
	}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// fiveGiB is a df that reports about 5 GiB of free space.
const fiveGiB = "echo; echo disk 0 0 5300000"

// devicePerPath is a stat that prints its arguments in place of a device number, so any two directories are on different disks.
// A case that uses it also creates a file in cache/, so that the cache is a directory of its own.
const devicePerPath = `echo "$@"`

func TestMakeUpRefusesBeforeItBegins(t *testing.T) {
	for name, c := range map[string]struct {
		changes map[string]string
		remedy  string
	}{
		"not root":         {changes: map[string]string{"bin/id": "echo 1000"}, remedy: "sudo env"},
		"no Go":            {changes: map[string]string{"bin/go": "exit 127"}, remedy: "Install Go"},
		"no micromamba":    {changes: map[string]string{"bin/micromamba": "exit 127"}, remedy: "Install micromamba"},
		"little memory":    {changes: map[string]string{"proc/meminfo": "MemAvailable: 2097152 kB"}, remedy: "2048 MiB of memory"},
		"little disk":      {changes: map[string]string{"bin/df": fiveGiB}, remedy: "needs at least 10. Free some space"},
		"overlay":          {changes: map[string]string{"bin/stat": "echo overlayfs"}, remedy: "on one volume"},
		"two disks":        {changes: map[string]string{"cache/log": "", "bin/stat": devicePerPath}, remedy: "on one disk"},
		"interrupted lab":  {changes: map[string]string{"state/lab/lab.json": ""}, remedy: "make down"},
		"interrupted dpkg": {changes: map[string]string{"var/lib/dpkg/updates/0001": ""}, remedy: "dpkg --configure -a"},
	} {
		t.Run(name, func(t *testing.T) {
			// The real program would start a lab if the check were missing.
			out, err := run(t, machine(t, c.changes), "make", "up", "LAB=/nonexistent/castellan-lab")

			first, _, _ := strings.Cut(out, "\n")
			if err == nil || !strings.Contains(first, c.remedy) || strings.Count(out, "\n") != 2 {
				t.Errorf("want only %q and make's error, got %v:\n%s", c.remedy, err, out)
			}
		})
	}
}

func TestMakeUpOffersAContainerOnAnUnsuitableMachine(t *testing.T) {
	for name, c := range map[string]struct {
		changes map[string]string
		problem string
	}{
		"Fedora":                         {changes: map[string]string{"etc/os-release": "ID=fedora\nPRETTY_NAME=Fedora"}, problem: "this is Fedora"},
		"Debian 11":                      {changes: map[string]string{"etc/os-release": "ID=debian\nVERSION_ID=11"}, problem: "Debian's tools"},
		"arm64":                          {changes: map[string]string{"bin/uname": "echo aarch64"}, problem: "this machine is aarch64"},
		"root may not create namespaces": {changes: map[string]string{"bin/unshare": "false"}, problem: "namespaces"},
		"no loop devices":                {changes: map[string]string{"dev/loop-control": absent}, problem: "loop devices"},
		"read-only cgroups":              {changes: map[string]string{"proc/self/mountinfo": strings.Replace(cgroupV2, "rw,", "ro,", 1)}, problem: "no hierarchy"},
		"no memory controller":           {changes: map[string]string{"proc/self/mountinfo": cgroupV2 + "\n" + cgroupV1}, problem: "controller memory"},
		// Only a cgroup below the host's root has the file cgroup.type. This one also has a process, so it can give children no controllers.
		"a container's own cgroups": {
			changes: map[string]string{"sys/fs/cgroup/cgroup.type": "domain", "sys/fs/cgroup/cgroup.procs": "1"},
			problem: "cgroup namespace",
		},
	} {
		t.Run(name, func(t *testing.T) {
			out, err := run(t, machine(t, c.changes), "make", "up", "LAB=/nonexistent/castellan-lab")

			first, _, _ := strings.Cut(out, "\n")
			if err == nil || !strings.Contains(first, c.problem) || !strings.Contains(out, "docker run") || strings.Contains(out, "checking Debian packages") {
				t.Errorf("want a refusal that names %q and a container, got %v:\n%s", c.problem, err, out)
			}
		})
	}
}

func TestPreflightAccepts(t *testing.T) {
	for name, c := range map[string]struct {
		changes map[string]string
		warns   bool
	}{
		"Debian 12":      {},
		"Debian testing": {changes: map[string]string{"etc/os-release": "ID=debian"}, warns: true},
		"Ubuntu":         {changes: map[string]string{"etc/os-release": "ID=ubuntu\nID_LIKE=debian\nVERSION_ID=24.04"}, warns: true},
		// The cache shows that a lab has been built before, so 4 GiB are enough instead of 10.
		"less disk, but built":   {changes: map[string]string{"bin/df": fiveGiB, "cache/parts/golden/a": ""}},
		"cgroup v1":              {changes: map[string]string{"proc/self/mountinfo": cgroupV1 + cgroupV1Memory}},
		"the host's root cgroup": {changes: map[string]string{"sys/fs/cgroup/cgroup.procs": "2"}},
		"another lab":            {changes: map[string]string{"state/other/lab.json": ""}},
		"dpkg is running":        {changes: map[string]string{"var/lib/dpkg/updates/0001": "", "bin/pidof": "true"}},
	} {
		if out, err := run(t, machine(t, c.changes), "hack/preflight"); err != nil || (out != "") != c.warns {
			t.Errorf("%s: got the error %v and the output %q, want no error and a warning: %t", name, err, out, c.warns)
		}
	}
}

// hack/progress prints a text, runs a command, and repeats the text every 15 seconds until the command ends.
func TestProgressReportsAndKeepsTheExitCode(t *testing.T) {
	dir := machine(t, map[string]string{
		// This shortens the 15 seconds. The last sleep outlives the script, so it must not write to the directory that the test removes.
		"bin/sleep": "exec /bin/sleep 0.01",
		// The command runs until the first report is in the file "output", and then exits with 3.
		"bin/work": `until grep -qs '^working: ' "$HOME/output"; do sleep 1; done; exit 3`,
	})

	// tee copies the reports to that file, and pipefail keeps the exit code. timeout ends the command if no report comes.
	const script = `hack/progress working timeout 60 work | tee "$HOME/output"`
	out, err := run(t, dir, "bash", "-o", "pipefail", "-c", script)
	if err == nil || err.Error() != "exit status 3" || !strings.HasPrefix(out, "working\nworking: ") {
		t.Errorf("got the error %v and the output %q, want exit status 3, the text and then a report", err, out)
	}
}

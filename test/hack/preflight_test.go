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

// machine returns a directory with the files and programs of a suitable machine, after changes.
func machine(t *testing.T, changes map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for _, files := range []map[string]string{{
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
	}, changes} {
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

const fiveGiB = "echo; echo disk 0 0 5300000"

func TestMakeUpRefusesBeforeItBegins(t *testing.T) {
	for name, c := range map[string]struct {
		changes map[string]string
		remedy  string
	}{
		"not root":         {map[string]string{"bin/id": "echo 1000"}, "sudo env"},
		"no Go":            {map[string]string{"bin/go": "exit 127"}, "Install Go"},
		"no micromamba":    {map[string]string{"bin/micromamba": "exit 127"}, "Install micromamba"},
		"little memory":    {map[string]string{"proc/meminfo": "MemAvailable: 2097152 kB"}, "2048 MiB of memory"},
		"little disk":      {map[string]string{"bin/df": fiveGiB}, "needs at least 10. Free some space"},
		"overlay":          {map[string]string{"bin/stat": "echo overlayfs"}, "on one volume"},
		"two disks":        {map[string]string{"cache/log": "", "bin/stat": `echo "$@"`}, "on one disk"},
		"interrupted lab":  {map[string]string{"state/lab/lab.json": ""}, "make down"},
		"interrupted dpkg": {map[string]string{"var/lib/dpkg/updates/0001": ""}, "dpkg --configure -a"},
	} {
		t.Run(name, func(t *testing.T) {
			// The real program would start a lab if the check were missing.
			out, err := run(t, machine(t, c.changes), "make", "up", "LAB=/nonexistent/castellan-lab")
			if first, _, _ := strings.Cut(out, "\n"); err == nil || !strings.Contains(first, c.remedy) || strings.Count(out, "\n") != 2 {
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
		"Fedora":                         {map[string]string{"etc/os-release": "ID=fedora\nPRETTY_NAME=Fedora"}, "this is Fedora"},
		"Debian 11":                      {map[string]string{"etc/os-release": "ID=debian\nVERSION_ID=11"}, "Debian's tools"},
		"arm64":                          {map[string]string{"bin/uname": "echo aarch64"}, "this machine is aarch64"},
		"root may not create namespaces": {map[string]string{"bin/unshare": "false"}, "namespaces"},
		"no loop devices":                {map[string]string{"dev/loop-control": absent}, "loop devices"},
		"read-only cgroups":              {map[string]string{"proc/self/mountinfo": strings.Replace(cgroupV2, "rw,", "ro,", 1)}, "no hierarchy"},
		"no memory controller":           {map[string]string{"proc/self/mountinfo": cgroupV2 + "\n" + cgroupV1}, "controller memory"},
		"a container's own cgroups":      {map[string]string{"sys/fs/cgroup/cgroup.type": "domain", "sys/fs/cgroup/cgroup.procs": "1"}, "cgroup namespace"},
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
		"Debian 12":              {},
		"Debian testing":         {map[string]string{"etc/os-release": "ID=debian"}, true},
		"Ubuntu":                 {map[string]string{"etc/os-release": "ID=ubuntu\nID_LIKE=debian\nVERSION_ID=24.04"}, true},
		"less disk, but built":   {map[string]string{"bin/df": fiveGiB, "cache/parts/golden/a": ""}, false},
		"cgroup v1":              {map[string]string{"proc/self/mountinfo": cgroupV1 + cgroupV1Memory}, false},
		"the host's root cgroup": {map[string]string{"sys/fs/cgroup/cgroup.procs": "2"}, false},
		"another lab":            {map[string]string{"state/other/lab.json": ""}, false},
		"dpkg is running":        {map[string]string{"var/lib/dpkg/updates/0001": "", "bin/pidof": "true"}, false},
	} {
		if out, err := run(t, machine(t, c.changes), "hack/preflight"); err != nil || (out != "") != c.warns {
			t.Errorf("%s: %v: %s", name, err, out)
		}
	}
}

func TestProgressReportsAndKeepsTheExitCode(t *testing.T) {
	// The last sleep outlives the script, so it must not write to the directory that the test removes.
	dir := machine(t, map[string]string{
		"bin/sleep": "exec /bin/sleep 0.01",
		"bin/work":  `until grep -qs '^working: ' "$HOME/output"; do sleep 1; done; exit 3`,
	})
	out, err := run(t, dir, "bash", "-o", "pipefail", "-c", `hack/progress working timeout 60 work | tee "$HOME/output"`)
	if err == nil || err.Error() != "exit status 3" || !strings.HasPrefix(out, "working\nworking: ") {
		t.Errorf("%v: %s", err, out)
	}
}

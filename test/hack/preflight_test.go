// Package hack tests the scripts behind make up.
package hack

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// machine returns a directory with the files and programs of a suitable machine, after changes.
func machine(t *testing.T, changes map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for _, files := range []map[string]string{{
		"etc/os-release": "ID=debian\nVERSION_ID=\"12\"",
		"proc/meminfo":   "MemTotal: 8000000 kB\nMemAvailable: 7000000 kB",
		"bin/id":         "echo 0",
		"bin/df":         "echo; echo disk 0 0 30000000",
		"bin/go":         `case $1 in env | version) ;; *) echo compiling ;; esac`,
		"bin/pidof":      "false",
		"bin/dpkg-query": "echo install ok installed",
		"bin/stat":       "echo ext4",
	}, changes} {
		for name, text := range files {
			if strings.HasPrefix(name, "bin/") {
				text = "#!/bin/sh\n" + text
			}
			path := filepath.Join(dir, name)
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
		"Fedora":           {map[string]string{"etc/os-release": "ID=fedora\nPRETTY_NAME=Fedora"}, "Fedora. Use a virtual machine"},
		"Debian 11":        {map[string]string{"etc/os-release": "ID=debian\nVERSION_ID=11"}, "Use a virtual machine"},
		"no Go":            {map[string]string{"bin/go": "exit 127"}, "Install Go"},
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

func TestPreflightAccepts(t *testing.T) {
	for name, c := range map[string]struct {
		changes map[string]string
		warns   bool
	}{
		"Debian 12":            {},
		"Debian testing":       {map[string]string{"etc/os-release": "ID=debian"}, true},
		"Ubuntu":               {map[string]string{"etc/os-release": "ID=ubuntu\nID_LIKE=debian\nVERSION_ID=24.04"}, true},
		"less disk, but built": {map[string]string{"bin/df": fiveGiB, "cache/parts/golden/a": ""}, false},
		"another lab":          {map[string]string{"state/other/lab.json": ""}, false},
		"dpkg is running":      {map[string]string{"var/lib/dpkg/updates/0001": "", "bin/pidof": "true"}, false},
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

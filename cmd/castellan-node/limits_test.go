package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

func TestDaemonsGetTheLimitsOfCephsPackages(t *testing.T) {
	const wrapperEnv = "TEST_WRAPPER"
	if wrapper := os.Getenv(wrapperEnv); wrapper != "" {
		cmd := root()
		cmd.SetArgs(append(strings.Fields(wrapper), "sh", "-c", "echo $(ulimit -Sn) $"+threadCacheVariable))
		if err := cmd.Execute(); err != nil {
			t.Fatal(err)
		}
		return
	}
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		t.Fatal(err)
	}
	dirs := strings.Repeat(t.TempDir()+" ", 3)
	for _, c := range []struct{ wrapper, cache, wantCache string }{
		{"exec", "", "134217728"},
		{"exec", "1024", "1024"},
		{"exporter " + dirs + "--", "", "134217728"}, // a child process, as of hold-flapping
	} {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", `ulimit -Sn 256 && exec "$@"`, "sh", os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), wrapperEnv+"="+c.wrapper, threadCacheVariable+"="+c.cache)
		out, err := cmd.CombinedOutput()
		if want := fmt.Sprintln(min(files.Max, 1048576), c.wantCache); err != nil || !strings.HasPrefix(string(out), want) {
			t.Errorf("%s: open files and thread cache = %q, %v; want %q", c.wrapper, out, err, want)
		}
	}
}

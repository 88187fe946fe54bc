package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// The test binary starts itself with a low limit of open files. That second process runs a wrapper command of castellan-node
// around a shell, which prints the limit and the size of the thread cache that a daemon would get.
func TestDaemonsGetTheLimitsOfCephsPackages(t *testing.T) {
	const wrapperEnv = "TEST_WRAPPER"

	// This is the second process.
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
		{wrapper: "exec", wantCache: "134217728"},
		{wrapper: "exec", cache: "1024", wantCache: "1024"},          // the user's value stays
		{wrapper: "exporter " + dirs + "--", wantCache: "134217728"}, // like hold-flapping, it starts a child instead of calling exec
	} {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", `ulimit -Sn 256 && exec "$@"`, "sh", os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), wrapperEnv+"="+c.wrapper, threadCacheVariable+"="+c.cache)
		out, err := cmd.CombinedOutput()
		if want := fmt.Sprintln(min(files.Max, 1048576), c.wantCache); err != nil || !strings.HasPrefix(string(out), want) {
			t.Errorf("%s: open files and thread cache = %q, %v; want %q", c.wrapper, out, err, want)
		}
	}
}

package tool

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// TestMain lets the test binary be the program that is run.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "helper" {
		helper(os.Args[2:])
		return
	}
	os.Exit(m.Run())
}

// helper is the program under test. Its first argument selects what it does.
func helper(args []string) {
	switch args[0] {
	case "args":
		fmt.Printf("%q", args[1:])
	case "env":
		for _, e := range os.Environ() {
			fmt.Println(e)
		}
	case "stdin":
		b := make([]byte, 100)
		n, _ := os.Stdin.Read(b)
		fmt.Printf("%d bytes", n)
	case "fail":
		fmt.Fprint(os.Stderr, "could not fetch user info:\nno user info saved")
		os.Exit(int(syscall.EINVAL))
	case "flood":
		for {
			fmt.Print(strings.Repeat("x", 4096))
		}
	case "hang":
		time.Sleep(time.Minute)
	}
}

// helperCall returns the Call that runs helper with args.
func helperCall(t *testing.T, args ...string) Call {
	t.Helper()
	p, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return Call{Program: p, Args: append([]string{"helper"}, args...)}
}

func TestArgumentsAreNotInterpreted(t *testing.T) {
	out, err := OS{}.Run(t.Context(), helperCall(t, "args", "$(id)", "a b", ";", "*"))
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(`["$(id)" "a b" ";" "*"]`, string(out.Stdout)); d != "" {
		t.Error(d)
	}
}

func TestEnvironmentIsNotPassedOn(t *testing.T) {
	t.Setenv("CANARY_TOKEN", "canary")
	call := helperCall(t, "env")
	call.Env = []string{"DM_DISABLE_UDEV=1"}
	out, err := OS{}.Run(t.Context(), call)
	if err != nil {
		t.Fatal(err)
	}
	if s := string(out.Stdout); strings.Contains(s, "canary") || !strings.Contains(s, "DM_DISABLE_UDEV=1") || !strings.Contains(s, "PATH=") {
		t.Errorf("want PATH and the call's variable, but not this process's CANARY_TOKEN; got:\n%s", s)
	}
}

func TestStdin(t *testing.T) {
	call := helperCall(t, "stdin")
	call.Stdin = ceph.NewSecret("passphrase")
	out, err := OS{}.Run(t.Context(), call)
	if err != nil || string(out.Stdout) != "10 bytes" {
		t.Errorf("the program read %q, %v, want 10 bytes", out.Stdout, err)
	}
	if s := fmt.Sprintf("%v %+v", call, call); strings.Contains(s, "passphrase") {
		t.Errorf("a call prints its input: %s", s)
	}
}

func TestExitCode(t *testing.T) {
	_, err := OS{}.Run(t.Context(), helperCall(t, "fail"))
	if e, ok := errors.AsType[*ExitError](err); !ok || e.Code != 22 {
		t.Fatalf("error = %v, want an ExitError with code 22", err)
	}
	if !errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.ENOENT) {
		t.Errorf("%v is not EINVAL only", err)
	}
	if !strings.HasSuffix(err.Error(), "exit code 22: could not fetch user info: no user info saved") {
		t.Errorf("error = %v, want it to end with the code and with stderr on one line", err)
	}
}

func TestTooMuchOutput(t *testing.T) {
	call := helperCall(t, "flood")
	call.MaxOutput = 10000
	out, err := OS{}.Run(t.Context(), call)
	if !errors.Is(err, ErrOutputTooLarge) || len(out.Stdout) != 10000 {
		t.Errorf("got %d bytes, %v, want 10000 bytes and ErrOutputTooLarge", len(out.Stdout), err)
	}
}

func TestDeadline(t *testing.T) {
	call := helperCall(t, "hang")
	call.Timeout = 200 * time.Millisecond
	start := time.Now()
	_, err := OS{}.Run(t.Context(), call)
	if !errors.Is(err, context.DeadlineExceeded) || exitedByItself(err) {
		t.Errorf("error = %v, want DeadlineExceeded and no exit code", err)
	}
	if d := time.Since(start); d > 10*time.Second {
		t.Errorf("Run took %v, want it to end soon after the timeout", d)
	}
}

func TestMissingProgram(t *testing.T) {
	_, err := OS{}.Run(t.Context(), Call{Program: "no-such-program-of-ceph"})
	if err == nil || exitedByItself(err) || errors.Is(err, syscall.EINVAL) {
		t.Errorf("error = %v, want one without an exit code or errno", err)
	}
}

func exitedByItself(err error) bool {
	exit, ok := errors.AsType[*ExitError](err)
	return ok && exit.Code != -1
}

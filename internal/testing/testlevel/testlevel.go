// Package testlevel selects how much of the test suite runs, from the variable CASTELLAN_CRASH:
//
//	unset     quick (make test, make test-suites): every controller, with a few crashes per scenario
//	sample    every test, with a few crashes per scenario (make test-sample)
//	a number  every test, with a crash at every nth effect of the large matrices
//	full      every test, with a crash at every effect (make crash)
//
// Tests that need a real API server run only if KUBEBUILDER_ASSETS is set (make test-integration).
//
// It is for tests only, and has no dependencies so that tests of pure packages link quickly.
package testlevel

import (
	"os"
	"strconv"
	"testing"
)

// Env is the environment variable that selects the level.
const Env = "CASTELLAN_CRASH"

// Quick reports whether only the quick suite runs.
func Quick() bool { return os.Getenv(Env) == "" }

// Sampled reports whether scenarios run only a few of their crashes.
func Sampled() bool { return Quick() || os.Getenv(Env) == "sample" }

// Full reports whether crash matrices run in full.
func Full() bool { return os.Getenv(Env) == "full" }

// Slow skips the test in the quick suite.
func Slow(t testing.TB) {
	t.Helper()
	if Quick() {
		t.Skipf("slow test: set %s=sample or full to run it", Env)
	}
}

// HasAPIServer reports whether the binaries of a real API server are configured.
func HasAPIServer() bool { return os.Getenv("KUBEBUILDER_ASSETS") != "" }

// Integration marks a test outside test/integration that needs a real API server, and skips it without
// one. Call it in the Test function itself, where hack/test-integration looks for it.
func Integration(t testing.TB) {
	t.Helper()
	if !HasAPIServer() {
		t.Skip("needs a real API server: run make test-integration, or set KUBEBUILDER_ASSETS")
	}
}

// Seed returns the hexadecimal number in CASTELLAN_SAMPLE, or 0. It chooses the sampled crashes and the
// first history of the simulation. make test-sample sets it from the commit, and make crash from its seed.
func Seed() int {
	n, _ := strconv.ParseUint(os.Getenv("CASTELLAN_SAMPLE"), 16, 31) // anything else gives a seed too
	return int(n)
}

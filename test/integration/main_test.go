// Package integration tests what only a real API server can show: validation, RBAC, admission,
// server-side apply, caches and watches. make test-integration runs it.
//
// There is no garbage collector, namespace controller or kubelet. Tests simulate them where needed.
package integration

import (
	"fmt"
	"os"
	"testing"

	"github.com/go-logr/logr"
	"github.com/go-logr/logr/funcr"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/castellan-storage/castellan/internal/testing/envtestx"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// server is shared. Tests install the RBAC and admission policies of deploy/ on it, but leave its CRDs alone.
var server envtestx.Server

func TestMain(m *testing.M) {
	if !testlevel.HasAPIServer() {
		fmt.Println("skipped: needs a real API server: run make test-integration, or set KUBEBUILDER_ASSETS")
		return
	}
	logger := logr.Discard()
	if os.Getenv("CASTELLAN_TEST_LOG") != "" {
		logger = funcr.New(func(prefix, args string) { fmt.Fprintln(os.Stderr, prefix, args) }, funcr.Options{Verbosity: 1})
	}
	ctrl.SetLogger(logger)
	defer server.Stop()
	defer csiServer.Stop()
	defer stopControlledServer()
	defer stopCSIManager()
	m.Run()
}

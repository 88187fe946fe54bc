// Command kubectl-castellan is Castellan's kubectl plugin. Under the name kubectl-rook_ceph, it replaces Rook's.
//
// It accepts kubectl's connection flags. Its command line is in internal/plugin/commands.
package main

import (
	"context"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/go-logr/logr"
	"github.com/spf13/cobra"
	"k8s.io/klog/v2"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/commands"
	"github.com/castellan-storage/castellan/internal/plugin/display"
)

// version is set when the program is linked.
var version = "unknown" //nolint:gochecknoglobals // the linker can set nothing else

func main() {
	log.SetLogger(logr.Discard())
	klog.SetLogger(logr.Discard())
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal also ends a prompt

	// kubectl runs "kubectl rook-ceph" as kubectl-rook_ceph.
	program := filepath.Base(os.Args[0])
	cmd := commands.Root(version, commands.Connect)
	if strings.Contains(strings.ReplaceAll(program, "-", "_"), "rook_ceph") {
		cmd = commands.RookRoot(version, commands.Connect)
	}

	// kubectl completes a plugin's arguments by running a program of this name.
	if strings.HasPrefix(program, "kubectl_complete-") {
		cmd.SetArgs(append([]string{cobra.ShellCompRequestCmd}, os.Args[1:]...))
	}

	err := cmd.ExecuteContext(ctx)
	stop()

	// A bare ExitCode means that the command has printed all there is to say.
	if code, ok := err.(plugin.ExitCode); ok { //nolint:errorlint // a wrapped one has a message to print
		os.Exit(int(code))
	}
	if err != nil {
		_ = display.WriteLines(os.Stderr, "error: "+err.Error()) // there is nowhere else to report a failure
		os.Exit(1)
	}
}

package main

import (
	"fmt"
	"os"
	"syscall"

	"github.com/spf13/cobra"
)

const (
	// maxOpenFiles is the limit in Ceph's systemd units. containerd 2 passes on systemd's default of 1,024, at which
	// the messenger of a busy daemon aborts. Without any limit, mons before 19.2.3 stall while they close descriptors.
	maxOpenFiles = 1 << 20
	// threadCacheBytes is the size of tcmalloc's thread caches in Ceph's packages. tcmalloc's own default is 32 MiB.
	threadCacheVariable, threadCacheBytes = "TCMALLOC_MAX_TOTAL_THREAD_CACHE_BYTES", "134217728"
)

// execCmd starts a daemon that needs nothing but setDaemonLimits.
func execCmd() *cobra.Command {
	return &cobra.Command{
		Use: "exec COMMAND...", Short: "Run a daemon with the limits of Ceph's packages", Args: cobra.MinimumNArgs(1), DisableFlagParsing: true,
		RunE: func(_ *cobra.Command, args []string) error { return execProgram(args) },
	}
}

// setDaemonLimits sets the limit of open files and the size of tcmalloc's thread caches, for the programs that this process starts.
func setDaemonLimits() error {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return fmt.Errorf("reading the limit of open files: %w", err)
	}

	// Go has raised the limit for itself, and restores the inherited one on exec unless Setrlimit was called.
	files.Cur = min(files.Max, maxOpenFiles)
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return fmt.Errorf("setting the limit of open files to %d: %w", files.Cur, err)
	}

	if os.Getenv(threadCacheVariable) != "" {
		return nil
	}
	return os.Setenv(threadCacheVariable, threadCacheBytes)
}

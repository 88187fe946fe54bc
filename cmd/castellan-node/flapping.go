package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/node/wire"
)

func holdFlappingCmd() *cobra.Command {
	return &cobra.Command{
		Use: "hold-flapping DURATION COMMAND...", Short: "Run an OSD, and delay its restart if it shuts itself down",
		Args: cobra.MinimumNArgs(2), DisableFlagParsing: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			delay, err := time.ParseDuration(args[0])
			if err != nil {
				return err
			}
			return holdFlapping(cmd.Context(), delay, wire.HeldMarker, args[1:])
		},
	}
}

// holdFlapping runs an OSD, and delays its restart if it is flapping. An OSD that the mons have marked down too often shuts
// itself down with exit code 0. The container then stays alive for delay, so that the kubelet does not restart the OSD at once.
func holdFlapping(ctx context.Context, delay time.Duration, marker string, argv []string) error {
	// A crash, or the deletion of the pod, ends the container at once.
	if err := runChild(ctx, argv); err != nil || ctx.Err() != nil {
		return err
	}

	// While the marker exists, the liveness probe passes although no daemon answers.
	if err := os.WriteFile(marker, nil, 0o600); err != nil {
		return err
	}
	fmt.Fprintf(os.Stderr, "castellan-node: the OSD shut itself down and restarts in %v (flappingRestartIntervalHours); delete the pod to restart it now\n", delay)

	select {
	case <-ctx.Done():
	case <-time.After(delay):
	}
	return os.Remove(marker)
}

// runChild runs a program until it exits. When ctx ends it sends SIGTERM, after which a clean exit is no error.
func runChild(ctx context.Context, argv []string) error {
	if err := setDaemonLimits(); err != nil {
		return err
	}

	child := exec.CommandContext(ctx, argv[0], argv[1:]...) //nolint:gosec // the command of the pod
	child.Stdout = os.Stdout
	child.Stderr = os.Stderr
	child.Cancel = func() error { return child.Process.Signal(syscall.SIGTERM) }
	if err := child.Run(); err != nil && !errors.Is(err, context.Canceled) {
		return fmt.Errorf("%s: %w", argv[0], err)
	}
	return nil
}

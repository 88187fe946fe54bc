// Package rotate runs logrotate periodically in the pods of a CSI driver, so that no shell loop is
// needed for it. The driver's image has logrotate; this code comes into the pod with
// castellan-node.
//
// It generates logrotate's configuration and accepts none from outside, since that can run scripts.
package rotate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
)

// Options configures the logrotate loop.
type Options struct {
	// Program is logrotate.
	Program string
	// State is the file in which logrotate remembers when it has rotated what.
	// Empty: its own default.
	State string
	// Every is the time between two runs.
	Every time.Duration
	// Out gets what the program prints.
	Out io.Writer
}

// Policy says when the files in /csi-logs are rotated.
type Policy struct {
	// MaxFiles is the number of rotated files to keep.
	MaxFiles uint
	// Period is hourly, daily, weekly, monthly or empty.
	Period string
	// MaxBytes is the size at which a file is rotated regardless of Period, or 0.
	MaxBytes uint64
}

// Config returns the configuration of logrotate, or an error for an unknown period.
func (p Policy) Config() (string, error) {
	lines := []string{"missingok", "compress", "copytruncate", "notifempty", fmt.Sprint("rotate ", p.MaxFiles)}
	// "maxsize" only adds a limit to a period. Alone it leaves logrotate's default of 1 MiB in force.
	limit := "size "
	if p.Period != "" {
		if !slices.Contains([]string{"hourly", "daily", "weekly", "monthly"}, p.Period) {
			return "", fmt.Errorf("--period: %q is not hourly, daily, weekly or monthly", p.Period)
		}
		lines = append(lines, p.Period)
		limit = "maxsize "
	}
	if p.MaxBytes > 0 {
		lines = append(lines, fmt.Sprint(limit, p.MaxBytes))
	}
	return "/csi-logs/*.log {\n\t" + strings.Join(lines, "\n\t") + "\n}\n", nil
}

// Command is "rotate-csi-logs".
func Command() *cobra.Command {
	o := Options{Program: "logrotate"}
	var policy Policy
	cmd := &cobra.Command{
		Use: "rotate-csi-logs", Short: "Run logrotate periodically on the logs of a CSI driver", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			config, err := policy.Config()
			if err != nil {
				return err
			}
			file := filepath.Join(os.TempDir(), "csi-logrotate.conf")
			if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
				return err
			}
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			o.Out = cmd.OutOrStdout()
			return o.Run(ctx, file)
		},
	}
	cmd.Flags().UintVar(&policy.MaxFiles, "max-files", 7, "number of rotated files to keep")
	cmd.Flags().StringVar(&policy.Period, "period", "", "hourly, daily, weekly or monthly")
	cmd.Flags().Uint64Var(&policy.MaxBytes, "max-bytes", 0, "size at which a file is rotated")
	cmd.Flags().DurationVar(&o.Every, "every", 15*time.Minute, "time between two runs")
	cmd.Flags().StringVar(&o.State, "state", "", "logrotate's state file (its own default if empty)")
	return cmd
}

// Run runs the program immediately and then every o.Every until ctx ends. A failed run is logged
// and retried at the next interval, so that a full disk does not stop the rotation that could free
// it. It fails only if the program cannot be started.
func (o Options) Run(ctx context.Context, config string) error {
	if o.Every <= 0 {
		return fmt.Errorf("rotating logs every %s: the interval must be positive", o.Every)
	}
	ticker := time.NewTicker(o.Every)
	defer ticker.Stop()
	for {
		if err := o.once(ctx, config); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}

func (o Options) once(ctx context.Context, config string) error {
	args := []string{"--verbose"}
	if o.State != "" {
		args = append(args, "--state", o.State)
	}
	cmd := exec.CommandContext(ctx, o.Program, append(args, config)...) //nolint:gosec // fixed by the pod's spec, no shell
	cmd.Stdout = o.Out
	cmd.Stderr = o.Out
	err := cmd.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		_, err = fmt.Fprintf(o.Out, "rotating logs by %s: %v\n", config, exit)
		return err
	}
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("starting %s: %w", o.Program, err)
	}
	return nil
}

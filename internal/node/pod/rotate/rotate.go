// Package rotate rotates the log files in the pods of a CSI driver. It runs in the driver's image, and needs no program
// from there, because ceph-csi guarantees only its own binary. Its image has had no logrotate since v3.18.
package rotate

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/node/pod/logs"
)

// logDir is where the pod's containers write their logs.
const logDir = "/csi-logs"

// Policy says when the files are rotated.
type Policy struct {
	// MaxFiles is the number of rotated files to keep of each log.
	MaxFiles int
	// Period is the age at which a file is rotated, or 0.
	Period time.Duration
	// MaxBytes is the size at which a file is rotated regardless of Period, or 0.
	MaxBytes int64
}

// Apply rotates the logs in dir that are due. The age of a file that was never rotated counts from started.
// A failure of one file does not keep the others from being rotated.
func (p Policy) Apply(ctx context.Context, dir string, now, started time.Time) error {
	paths, err := filepath.Glob(filepath.Join(dir, "*.log"))
	for _, path := range paths {
		// Reopen is not set, because the drivers and their sidecars cannot be told to reopen a log. The file is copied and
		// truncated instead.
		file := logs.File{Path: path, Period: p.Period, MaxSize: p.MaxBytes, Keep: p.MaxFiles}
		err = errors.Join(err, file.RunOnce(ctx, now, started))
	}
	return err
}

// Command is "rotate-csi-logs".
func Command() *cobra.Command {
	var policy Policy
	var period string
	cmd := &cobra.Command{
		Use: "rotate-csi-logs", Short: "Rotate the log files of a CSI driver", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if period != "" {
				policy.Period, err = logs.Period(period)
				if err != nil {
					return fmt.Errorf("--period: %w", err)
				}
			}

			started := time.Now()
			for ticks := time.Tick(time.Minute); ; {
				// A container that exits would keep the driver's pod from being ready, so a failure is only reported.
				if err := policy.Apply(cmd.Context(), logDir, time.Now(), started); err != nil {
					cmd.PrintErrln("castellan-node:", err)
				}

				select {
				case <-cmd.Context().Done():
					return nil
				case <-ticks:
				}
			}
		},
	}
	cmd.Flags().IntVar(&policy.MaxFiles, "max-files", 7, "number of rotated files to keep")
	cmd.Flags().StringVar(&period, "period", "", "hourly, daily, weekly or monthly")
	cmd.Flags().Int64Var(&policy.MaxBytes, "max-bytes", 0, "size at which a file is rotated")
	return cmd
}

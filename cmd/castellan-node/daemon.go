package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/node/pod/asok"
	"github.com/castellan-storage/castellan/internal/node/pod/logs"
	"github.com/castellan-storage/castellan/internal/node/pod/toolbox"
)

// This file has the commands of the canary pods, the log rotation sidecar and the toolbox.

// pauseCmd blocks until terminated. It is the command of a mon's canary pod, which exists only to be scheduled to a node.
func pauseCmd() *cobra.Command {
	return &cobra.Command{
		Use: "pause", Short: "Block until terminated", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			<-cmd.Context().Done()
			return nil
		},
	}
}

const (
	// logsInterval is how often a log is checked. A log can exceed its size limit by one
	// interval's output.
	logsInterval = time.Minute
	// logsKept is the number of rotated files to keep, as in Rook. rbd-mirror writes little but
	// often, and keeps more.
	logsKept, logsKeptMirror = 7, 28
	// reopenTimeout limits the wait for a daemon to reopen its log file.
	reopenTimeout = 10 * time.Second
	// toolboxInterval is how often the toolbox brings its ceph.conf and keyring up to date.
	toolboxInterval = 5 * time.Second
)

// rotateLogsCmd is the sidecar of a daemon that writes log files.
func rotateLogsCmd() *cobra.Command {
	var file, period string
	var maxSize int64
	cmd := &cobra.Command{
		Use: "rotate-logs TYPE ID", Short: "Rotate the log file of one daemon", Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			log, err := logFile(args[0], args[1], file, period, maxSize)
			if err != nil {
				return err
			}

			tick := time.NewTicker(logsInterval)
			defer tick.Stop()
			log.Run(cmd.Context(), tick.C, time.Now(), report)
			return nil
		},
	}

	cmd.Flags().StringVar(&file, "file", "", "the log file")
	cmd.Flags().StringVar(&period, "period", "", "hourly, daily, weekly, monthly, 1h, 24h or 1d")
	cmd.Flags().Int64Var(&maxSize, "max-size", 0, "size in bytes that triggers early rotation; 0 for no limit")
	return cmd
}

// report logs an error that does not end the command.
func report(err error) { fmt.Fprintln(os.Stderr, "castellan-node:", err) }

// logFile returns the rotation settings for a daemon's log, which is reopened through the admin
// socket.
func logFile(daemonType, id, file, period string, maxSize int64) (logs.File, error) {
	if file == "" {
		return logs.File{}, fmt.Errorf("--file: the log file is required")
	}
	if maxSize < 0 {
		return logs.File{}, fmt.Errorf("--max-size: %d is negative", maxSize)
	}
	interval, err := logs.Period(period)
	if err != nil {
		return logs.File{}, fmt.Errorf("--period: %w", err)
	}

	log := logs.File{Path: file, Period: interval, MaxSize: maxSize, Keep: logsKept}
	switch daemonType {
	case "rbd-mirror":
		// It connects to its own cluster and to each peer once per pool. Every connection has its own socket,
		// and may log to a file: the daemon's, or one that is named after the peer.
		log.Keep = logsKeptMirror
		log.Also = "*-client.rbd-mirror-peer*.log"
		log.Reopen = func(context.Context) error { return reopenAll("/run/ceph/*client.rbd-mirror*") }
	case "rgw", "fs-mirror": // the names of their sockets contain the pid, so they are found by prefix
		log.Reopen = func(context.Context) error {
			return reopenAll("/run/ceph/" + strings.TrimSuffix(filepath.Base(file), ".log"))
		}
	default:
		log.Reopen = func(context.Context) error { return reopen(asok.Path(daemonType, id)) }
	}
	return log, nil
}

// reopen makes a daemon reopen its log file. The reply is empty or starts with ERROR.
func reopen(socket string) error {
	out, err := asok.Query(socket, "log reopen", reopenTimeout)
	if err != nil {
		return err
	}
	out = bytes.TrimSpace(out)
	if bytes.HasPrefix(out, []byte("ERROR")) {
		return fmt.Errorf("asking %s for \"log reopen\": %s", socket, out)
	}
	return nil
}

// toolboxCmd keeps ceph.conf and the keyring up to date in the toolbox pod.
func toolboxCmd() *cobra.Command {
	files := toolbox.Default()
	var once bool
	cmd := &cobra.Command{
		Use: "toolbox", Short: "Keep /etc/ceph/ceph.conf and /etc/ceph/keyring in sync with the cluster", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			files.User = os.Getenv("ROOK_CEPH_USERNAME")
			if once {
				_, err := files.Sync()
				return err
			}

			tick := time.NewTicker(toolboxInterval)
			defer tick.Stop()
			files.Run(cmd.Context(), tick.C, func(line string) { fmt.Fprintln(os.Stderr, "castellan-node:", line) })
			return nil
		},
	}

	cmd.Flags().BoolVar(&once, "skip-watch", false, "write the files once and exit")
	cmd.Flags().StringVar(&files.Override, "override", files.Override, "the mounted ceph.conf of the ConfigMap rook-config-override")
	return cmd
}

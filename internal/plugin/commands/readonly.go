package commands

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
)

// readOnlyCommands returns the commands that run whatever version the operator's state has. Every other command first checks
// that version. Ceph's tools are among them, because they know nothing of that state.
func readOnlyCommands() []string {
	return append(remote.Tools(),
		"status", "health", "why", "plan", "support-bundle", "backup", "backup verify", "mons", "operator logs", "rook status",
		"osd ls", "osd replace status", "volume ls", "volume top", "bucket ls", "subvolume ls", "cephfs-snap ls",
		"csi destination", "dr health", "dr stale-handles", "multus validation config", "migrate check", "migrate values",
	)
}

// checkState fails if a command may not run with the version of the operator's state.
func checkState(cmd *cobra.Command, p *plugin.Plugin, target plugin.Target) error {
	path := strings.TrimPrefix(cmd.CommandPath(), cmd.Root().CommandPath()+" ")
	if slices.Contains(readOnlyCommands(), path) {
		return nil
	}

	// A fence is urgent, so a version that cannot be read does not hold it.
	err := p.CheckState(cmd.Context(), target)
	if path == "node fence" && !errors.Is(err, plugin.ErrOutdated) {
		return nil
	}
	return err
}

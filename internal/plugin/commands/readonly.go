package commands

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/castellan-storage/castellan/internal/plugin/remote"
)

// readOnlyCommands returns the commands that run whatever version the operator's state has. Every other command first checks
// that version. Ceph's tools are among them, because they know nothing of that state.
func readOnlyCommands() []string {
	return append(remote.Tools(),
		"status", "health", "why", "plan", "support-bundle", "backup", "backup verify", "mons", "operator logs", "rook status",
		"osd ls", "osd replace status", "volume ls", "volume top", "bucket ls", "subvolume ls", "cephfs-snap ls",
		"csi destination", "dr health", "dr stale-handles", "multus validation config", "migrate check",
	)
}

func isReadOnly(cmd *cobra.Command) bool {
	return slices.Contains(readOnlyCommands(), strings.TrimPrefix(cmd.CommandPath(), cmd.Root().CommandPath()+" "))
}

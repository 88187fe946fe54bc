package commands

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/types"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	backupcmd "github.com/castellan-storage/castellan/internal/plugin/backup"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
	"github.com/castellan-storage/castellan/internal/recovery/restore"
	"github.com/castellan-storage/castellan/internal/recovery/restore/plan"
)

func restoreCmd(c *connection) *cobra.Command {
	var opt plan.Options
	var keyFile string
	var attach map[string]string

	cmd := c.verb(&cobra.Command{
		Use: "restore [FILE]", Short: "Bring a cluster back from its disks in a new Kubernetes cluster",
		Args:              cobra.MaximumNArgs(1),
		Example:           "  kubectl castellan restore ceph.age --identity backup.key\n  kubectl castellan restore",
		ValidArgsFunction: cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault),
	}, func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) (none plugin.Outcome, err error) {
		archive, err := openOptionalBackup(args, keyFile)
		if err != nil {
			return none, err
		}

		opt.Attach, err = parseAttach(attach)
		if err != nil {
			return none, err
		}
		return restore.Run(ctx, p.RecoveryEnv(target), archive, opt)
	})

	flags := withIdentityFlag(&keyFile, cmd).Flags()
	flags.StringToStringVar(&opt.Nodes, "node", nil, "OLD=NEW, with a backup: the new hostname label of a node, where its disks do not show it")
	flags.StringSliceVar(&opt.Skip, "skip", nil, "what is lost for good: names of nodes, daemons such as mon.a or osd.3, objects as KIND/NAMESPACE/NAME, "+
		"and the pools, filesystems, object stores, volumes and buckets that are to get no claim")
	flags.BoolVar(&opt.Rebuild, "rebuild-mons", false, "rebuild the mons from the OSDs and any backup, because all their stores are lost")
	flags.BoolVar(&opt.Minority, "accept-minority", false, "start from the newest store although most mons' stores are lost")
	flags.StringVar(&opt.Image, "ceph-image", "", "with a backup: the Ceph image, if the cluster was upgraded after the backup")
	flags.StringVar(&opt.FSID, "fsid", "", "without a backup: the cluster to restore, if the nodes have several or a second one has started")
	flags.StringToStringVar(&attach, "attach", nil, "STORED_AS=NAMESPACE/CLAIM: give a volume or bucket to this claim")
	flags.BoolVar(&opt.AsRecorded, "attach-as-recorded", false, "give each volume and bucket to its recorded claim, unless several have the same")
	flags.BoolVar(&opt.DecideLater, "decide-later", false, "start the CSI drivers although data is undecided; a claim that is applied later gets empty storage")

	cancel := c.verb(&cobra.Command{
		Use: "cancel [FILE]", Short: "Give up an unfinished restore; name the backup if it began with one",
		Args: cobra.MaximumNArgs(1), ValidArgsFunction: cmd.ValidArgsFunction,
	}, func(ctx context.Context, p *plugin.Plugin, target plugin.Target, args []string) (plugin.Outcome, error) {
		archive, err := openOptionalBackup(args, keyFile)
		if err != nil {
			return plugin.Outcome{}, err
		}
		return restore.Abort(ctx, p.RecoveryEnv(target), archive)
	})
	cmd.AddCommand(withTimeoutFlag(repairTimeout, withIdentityFlag(&keyFile, cancel)))

	return withTimeoutFlag(repairTimeout, withConfirmFlag(&opt.Confirm, cmd))
}

// openOptionalBackup opens the file that args name. It returns nil for a restore without a backup.
func openOptionalBackup(args []string, keyFile string) (*backup.Archive, error) {
	if len(args) > 0 {
		return backupcmd.Open(args[0], keyFile)
	}
	if keyFile != "" {
		return nil, errors.New("--identity: name the backup file that this key opens")
	}
	return nil, nil
}

// parseAttach parses the values of --attach. It returns the claim for each volume or bucket, keyed by the last path element of STORED_AS.
func parseAttach(flags map[string]string) (map[string]types.NamespacedName, error) {
	claims := map[string]types.NamespacedName{}
	for stored, claim := range flags {
		namespace, name, _ := strings.Cut(claim, "/")
		key := types.NamespacedName{Namespace: namespace, Name: name}
		if !names.ValidKey(key) {
			return nil, fmt.Errorf("--attach %s: %q is not of the form NAMESPACE/CLAIM", stored, claim)
		}
		claims[path.Base(stored)] = key
	}
	return claims, nil
}

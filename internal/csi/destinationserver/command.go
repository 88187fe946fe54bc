package destinationserver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/csi-addons/spec/lib/go/identity"
	"github.com/csi-addons/spec/lib/go/replication"
	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/castellan-storage/castellan/internal/csi/destination"
)

// defaultDir is where the pods of CSI drivers mount their configuration.
const defaultDir = "/etc/ceph-csi-config"

// cephHelp describes the flag that gives access to Ceph.
const cephHelp = "directory with the files userID and userKey of a Ceph user (a mounted Secret rook-csi-rbd-provisioner), as DIR or PROFILE=DIR; " +
	"may be repeated; if unset, Ceph is not queried"

// access returns the static pool names and, if credentials are given, a Ceph lookup.
func access(pools, keyDirs []string, dial Dial) (StaticPools, func(destination.Config) (Pools, Volumes), error) {
	given, err := ParsePools(pools)
	if err != nil {
		return nil, nil, err
	}
	keys, err := ParseCredentials(keyDirs)
	if err != nil {
		return nil, nil, err
	}
	if len(keys) == 0 {
		return given, nil, nil
	}
	return given, func(cfg destination.Config) (Pools, Volumes) {
		q := NewLookup(cfg, keys, dial)
		return fallback{q, given}, q
	}, nil
}

// fallback uses second when first returns ErrNoAccess.
type fallback struct{ first, second Pools }

// PoolName implements Pools.
func (f fallback) PoolName(ctx context.Context, profile string, pool int64) (string, error) {
	name, err := f.first.PoolName(ctx, profile, pool)
	if errors.Is(err, ErrNoAccess) {
		return f.second.PoolName(ctx, profile, pool)
	}
	return name, err
}

// Command is "replication-destination", the server. version is the program's.
func Command(version string, dial Dial) *cobra.Command {
	s := &Server{Version: version}
	var address string
	var pools, keyDirs []string
	cmd := &cobra.Command{
		Use:   "replication-destination",
		Short: "Serve the destination handles of replicated volumes (csi-addons GetReplicationDestinationInfo)",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			given, ceph, err := access(pools, keyDirs, dial)
			if err != nil {
				return err
			}
			s.Pools, s.Ceph = given, ceph
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			return Run(ctx, s, address)
		},
	}
	f := cmd.Flags()
	f.StringVar(&address, "listen", "unix:///csi/csi-addons.sock", "the socket, as unix:///path")
	f.StringVar(&s.Dir, "config-dir", defaultDir, "directory with config.json and cluster-mapping.json")
	f.StringVar(&s.Name, "driver-name", "rbd.csi.ceph.com", "name of the CSI driver whose volumes are looked up")
	f.StringArrayVar(&pools, "pool", nil, "name of a pool, as PROFILE:ID=NAME; may be repeated")
	f.StringArrayVar(&keyDirs, "ceph-credentials", nil, cephHelp)
	f.BoolVar(&s.SameWithoutReplication, "same-handle-without-replication", false,
		"answer with the source's handle where no ClientProfileReplication is in effect, as CSI drivers do")
	return cmd
}

// ExplainCommand returns the "destination HANDLE" diagnostic command.
func ExplainCommand(dial Dial) *cobra.Command {
	var dir string
	var pools, keyDirs []string
	cmd := &cobra.Command{
		Use: "destination HANDLE", Short: "Explain how a replicated volume's handle maps to the destination cluster", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			given, ceph, err := access(pools, keyDirs, dial)
			if err != nil {
				return err
			}
			cfg, err := ReadDir(dir)
			if err != nil {
				return err
			}
			names, volumes := Pools(given), Volumes(nil)
			if ceph != nil {
				names, volumes = ceph(cfg)
			}
			text, err := Explain(cmd.Context(), cfg, args[0], names, volumes)
			if err != nil {
				return err
			}
			_, err = fmt.Fprint(cmd.OutOrStdout(), text)
			return err
		},
	}
	cmd.Flags().StringVar(&dir, "config-dir", defaultDir, "directory with config.json and cluster-mapping.json")
	cmd.Flags().StringArrayVar(&pools, "pool", nil, "name of a pool, as PROFILE:ID=NAME; may be repeated")
	cmd.Flags().StringArrayVar(&keyDirs, "ceph-credentials", nil, cephHelp)
	return cmd
}

// Run serves at address, which is unix:///path, until ctx ends. It then waits for in-flight requests.
func Run(ctx context.Context, s *Server, address string) error {
	listener, err := listen(ctx, address)
	if err != nil {
		return err
	}
	g := grpc.NewServer()
	replication.RegisterControllerServer(g, s)
	identity.RegisterIdentityServer(g, s)
	stop := context.AfterFunc(ctx, g.GracefulStop)
	defer stop()
	if err := g.Serve(listener); err != nil && !errors.Is(err, grpc.ErrServerStopped) {
		return fmt.Errorf("serving on %s: %w", address, err)
	}
	return nil
}

func listen(ctx context.Context, address string) (net.Listener, error) {
	path, ok := strings.CutPrefix(address, "unix://")
	if !ok {
		return nil, fmt.Errorf("--listen: %q is not of the form unix:///path", address)
	}
	// Remove a stale socket left by a previous process.
	if info, err := os.Lstat(path); err == nil && info.Mode()&os.ModeSocket != 0 {
		if err := os.Remove(path); err != nil {
			return nil, fmt.Errorf("removing the old socket: %w", err)
		}
	}
	return new(net.ListenConfig).Listen(ctx, "unix", path)
}

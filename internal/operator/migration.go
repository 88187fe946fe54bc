package operator

import (
	"context"
	"errors"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/state"
)

// errMigrated restarts the manager, so that the controllers start with caches that have only migrated objects.
var errMigrated = errors.New("the stored state is migrated")

// pendingMigration returns the runnable that migrates the stored state and then calls done, or nil if that has happened. The
// manager runs it only while this process holds the lease, so no other operator acts meanwhile.
func (p *process) pendingMigration(watched scope, stamp state.Stamp, done func()) manager.RunnableFunc {
	op := state.Operator{
		Client: p.live, Namespace: p.operator.Namespace, Release: p.flags.version, Watched: watched.withCSI(),
		ID: names.Hash(fmt.Sprint(p.flags.version, p.operator.Image, watched, watched.servesTenants, watched.retainsVolumes)),
	}
	if stamp.MigratedFor == op.ID {
		return nil
	}

	return func(ctx context.Context) error {
		// Any other failure than an outage ends the process, which `status` and the alerts report.
		err := awaitAPIServer(ctx, p.log, func() error { return state.Current().Migrate(ctx, op) })
		if err != nil && ctx.Err() == nil {
			return fmt.Errorf("migrating the stored state: %w", err)
		}
		done()
		return nil
	}
}

package operator

import (
	"context"
	"errors"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/state"
)

// errMigrated restarts the manager, so that the controllers start with caches that have only migrated objects.
var errMigrated = errors.New("the stored state is migrated")

// pendingMigration returns the runnable that migrates the stored state and then calls done, or nil if that has happened. The
// manager runs it only while this process holds the lease, so no other operator acts meanwhile.
func (p *process) pendingMigration(ctx context.Context, watched scope, stamp state.Stamp, done func()) (manager.RunnableFunc, error) {
	// Release 0.1.0 leaves the stamp as it is. Only the Deployment shows that it may have run since this build last did.
	var own appsv1.Deployment
	if _, err := kube.Get(ctx, p.live, client.ObjectKey{Namespace: p.operator.Namespace, Name: former.RookDeployment}, &own); err != nil {
		return nil, err
	}

	op := state.Operator{
		Client: p.live, Namespace: p.operator.Namespace, Release: p.flags.version, Watched: watched.withCSI(),
		ID: names.Hash(fmt.Sprintln(p.flags.version, p.operator.Image, own.UID, own.Generation, watched, watched.servesTenants, watched.retainsVolumes)),
	}
	if stamp.MigratedFor == op.ID {
		return nil, nil
	}

	return func(ctx context.Context) error {
		// Any other failure than an outage ends the process, which `status` and the alerts report.
		err := awaitAPIServer(ctx, p.log, func() error { return state.Current().Migrate(ctx, op) })
		if err != nil && ctx.Err() == nil {
			return fmt.Errorf("migrating the stored state: %w", err)
		}
		done()
		return nil
	}, nil
}

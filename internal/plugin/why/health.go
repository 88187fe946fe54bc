package why

import (
	"context"

	"github.com/castellan-storage/castellan/internal/plugin"
)

// Health is the answer about a cluster, with an exit code.
type Health struct{ Answer }

// CheckHealth implements "kubectl castellan health".
func CheckHealth(ctx context.Context, p *plugin.Plugin, target plugin.Target) (Health, error) {
	a, err := Ask(ctx, p, target, "cluster")
	return Health{a}, err
}

// Err returns the exit code 2 if there is a problem or something could not be checked.
func (h Health) Err() error {
	if h.State == Problem || h.State == Unknown {
		return plugin.CheckFailed
	}
	return nil
}

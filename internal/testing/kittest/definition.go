package kittest

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
)

// RunnerOf returns the Runner of a controller, for use in a Driver.
func RunnerOf(d kit.Definition, env kit.Env) Runner {
	return Runner{Name: d.Options.Name, Reconcile: d.Reconciler(env), Keys: func(ctx context.Context, c client.Reader) ([]kit.Key, error) {
		return d.Keys(ctx, c, env.Client.Scheme())
	}, Watches: func() ([]kit.Watch, error) { return d.Watches(env.Client.Scheme()) }}
}

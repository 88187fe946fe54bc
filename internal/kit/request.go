package kit

import (
	"context"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube"
)

// Request holds the values that are constant during one reconcile.
type Request struct {
	Controller string
	Key        Key
	// Now is the start time of the reconcile. Use it for all time comparisons.
	Now time.Time
	// DryRunClient serves DryRun and DryRunCreate.
	DryRunClient client.Client
}

type requestKey struct{}

// WithRequest returns a context that carries a request. kit calls it for every reconcile; tests that call
// Observe directly must call it themselves.
func WithRequest(ctx context.Context, request Request) context.Context {
	return context.WithValue(ctx, requestKey{}, request)
}

// RequestOf returns the Request in ctx. It panics outside a reconcile, where there is no
// meaningful time or key.
func RequestOf(ctx context.Context) Request {
	request, ok := ctx.Value(requestKey{}).(Request)
	if !ok {
		panic("kit.RequestOf: called outside a reconcile")
	}
	return request
}

// Now returns the start time of the current reconcile.
func Now(ctx context.Context) time.Time { return RequestOf(ctx).Now }

// DryRun stores in result what applying obj would produce, after defaulting and admission. It
// changes nothing, so Observe may call it.
func DryRun(ctx context.Context, obj, result Object) error {
	dryRun := client.NewDryRunClient(RequestOf(ctx).DryRunClient)
	desired, err := kube.ToApply(dryRun.Scheme(), obj)
	if err != nil {
		return err
	}
	if err := kube.ServerSideApply(ctx, dryRun, desired); err != nil {
		return fmt.Errorf("applying %s as a dry run: %w", Name(obj), err)
	}
	return runtime.DefaultUnstructuredConverter.FromUnstructured(desired.Object, result)
}

// DryRunCreate returns the error with which the API server would refuse to create obj.
func DryRunCreate(ctx context.Context, obj Object) error {
	return RequestOf(ctx).DryRunClient.Create(ctx, obj, client.DryRunAll)
}

// primaryKey holds the primary resource in the context of Observe, for Edited.
type primaryKey struct{}

// Edited reports whether the primary resource's spec has changed since status.observedGeneration.
// It is false if no generation has been observed. Call it in Observe.
func Edited(ctx context.Context) bool {
	obj, ok := ctx.Value(primaryKey{}).(Object)
	return ok && Unreconciled(obj)
}

// Unreconciled is Edited for any object.
func Unreconciled(obj Object) bool {
	status, _ := statusOf(obj) // an unreadable status has no generation
	observed, _ := status["observedGeneration"].(int64)
	generation := obj.GetGeneration()
	if isDeleting(obj) {
		generation-- // a deletion increments the generation, but is no edit
	}
	return observed > 0 && observed < generation
}

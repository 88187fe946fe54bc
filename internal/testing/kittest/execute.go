package kittest

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/castellan-storage/castellan/internal/kit"
)

// Execute runs one action as a reconcile would, and returns its error, even a conflict. do executes the
// actions that are not kit's own. It may be nil.
func Execute(ctx context.Context, c client.Client, action kit.Action, do func(context.Context, kit.Action) error) error {
	e := &executor{action: action, do: do}
	r := kit.NewReconciler(e, kit.Env{Client: c, Hook: e}, kit.Options{Name: "execute", Report: kit.Report{None: true}})
	_, err := r.Reconcile(ctx, reconcile.Request{})
	return errors.Join(e.err, err)
}

// executor is a controller whose plan is one action, and the hook that records its failure.
type executor struct {
	action kit.Action
	do     func(context.Context, kit.Action) error
	err    error
}

type placeholder = *corev1.ConfigMap

func (*executor) New() placeholder                                      { return &corev1.ConfigMap{} }
func (e *executor) Fetch(context.Context, kit.Key) (placeholder, error) { return e.New(), nil }
func (*executor) Observe(context.Context, placeholder) (int, error)     { return 0, nil }
func (e *executor) Plan(placeholder, int) kit.Plan                      { return kit.Plan{Do: []kit.Action{e.action}} }
func (*executor) Teardown(placeholder, int) kit.Plan                    { return kit.Plan{} }
func (*executor) Before(context.Context, kit.Effect) error              { return nil }

func (e *executor) Do(ctx context.Context, _ placeholder, action kit.Action) error {
	return e.do(ctx, action)
}

func (e *executor) After(_ context.Context, _ kit.Effect, err error) error {
	e.err = errors.Join(e.err, err)
	return nil
}

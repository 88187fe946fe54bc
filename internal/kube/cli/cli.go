// Package cli holds what the plugin and package recovery share. Unlike a reconcile, their commands run once, with a
// person's credentials, and report to that person.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube"
)

// OperatorName is the name of the operator's Deployment and container, and its app label.
const OperatorName = "rook-ceph-operator"

// Parallel limits concurrent requests. A simulation that must replay exactly sets it to 1.
var Parallel = 16

// Outcome is the result of a command that changes something.
type Outcome struct {
	Message string `json:"message"`
	// Notes say what is left for the user to know or do.
	Notes []string `json:"notes,omitempty"`
	// Unfinished, if set, says what the command could not do, and makes it fail.
	Unfinished string `json:"unfinished,omitempty"`
}

// Err returns Unfinished as an error, or nil.
func (o Outcome) Err() error {
	if o.Unfinished == "" {
		return nil
	}
	return errors.New(o.Unfinished)
}

// Done returns an Outcome without notes.
func Done(format string, args ...any) Outcome { return Outcome{Message: fmt.Sprintf(format, args...)} }

// Render writes the outcome as text.
func (o Outcome) Render(out io.Writer) error {
	_, err := fmt.Fprintln(out, strings.Join(append([]string{o.Message}, o.Notes...), "\n- "))
	return err
}

// Explain wraps err, adding a remedy for missing CRDs and permissions. It returns nil if err is nil.
func Explain(err error, doing string) error {
	switch {
	case err == nil:
		return nil
	case meta.IsNoMatchError(err):
		return fmt.Errorf("%s: its kind is not installed: install Castellan's chart rook-ceph or its CRDs: %w", doing, err)
	case apierrors.IsForbidden(err):
		return fmt.Errorf("%s: permission denied; ask the cluster administrator: %w", doing, err)
	}
	return fmt.Errorf("%s: %w", doing, err)
}

// Resource returns the resource of a kind, such as cephclusters.ceph.rook.io.
func Resource(kind schema.GroupVersionKind) schema.GroupResource {
	plural, _ := meta.UnsafeGuessKindToResource(kind)
	plural.Resource = strings.Replace(plural.Resource, "gatewaies", "gateways", 1)
	return plural.GroupResource()
}

// OneLine replaces line breaks, tabs and other white space by spaces, so that an untrusted value cannot add a row or
// column to the output.
func OneLine(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) {
			return ' '
		}
		return r
	}, s)
}

// PodReady reports whether a pod's Ready condition is true.
func PodReady(pod *corev1.Pod) bool {
	return kube.PodCondition(pod, corev1.PodReady).Status == corev1.ConditionTrue
}

// Patch calls change, and patches obj. It fails with a conflict if obj has changed since it was read.
func Patch[T client.Object](ctx context.Context, c client.Client, obj T, change func(T)) error {
	before, _ := obj.DeepCopyObject().(client.Object)
	change(obj)
	return c.Patch(ctx, obj, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
}

// Edit reads obj again, calls change, and patches obj with optimistic locking. After a conflict, it repeats all three steps.
func Edit[T client.Object](ctx context.Context, c client.Client, obj T, change func(T) error) error {
	// While a cluster recovers, the operator writes its status many times a second, so conflicts need many retries.
	backoff := wait.Backoff{Steps: 50, Duration: 10 * time.Millisecond, Factor: 1.1, Jitter: 1}
	return retry.RetryOnConflict(backoff, func() error {
		if err := c.Get(ctx, client.ObjectKeyFromObject(obj), obj); err != nil {
			return err
		}
		before, _ := obj.DeepCopyObject().(client.Object)
		if err := change(obj); err != nil {
			return err
		}
		return c.Patch(ctx, obj, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
	})
}

// Each calls do for all items, several at a time, and returns the first error.
func Each[T any](items []T, do func(T) error) error {
	var g errgroup.Group
	g.SetLimit(Parallel)
	for _, item := range items {
		g.Go(func() error { return do(item) })
	}
	return g.Wait()
}

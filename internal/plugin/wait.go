package plugin

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube/diagnose"
)

// Await polls pending until it returns "" or an error, or p.Timeout has passed. Any other text completes the sentence
// "waiting for ...", which is printed when the text changes, and every 30 seconds.
func (p *Plugin) Await(ctx context.Context, pending func(context.Context) (string, error)) error {
	if p.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, p.Timeout, fmt.Errorf("timed out after %v", p.Timeout))
		defer cancel()
	}

	awaited := "an answer" // until the first poll has returned
	printedAt := time.Time{}

	for range p.Polls(ctx) {
		// A poll that the context has cut short is ignored, so that the error names what was awaited.
		what, err := pending(ctx)
		if ctx.Err() == nil {
			if what == "" || err != nil {
				return err
			}

			what = OneLine(what)
			if what != awaited || time.Since(printedAt) > 30*time.Second {
				awaited = what
				printedAt = time.Now()
				p.Progress("  waiting for %s", what)
			}
		}
	}
	return fmt.Errorf("waiting for %s: %w", awaited, context.Cause(ctx))
}

// Polls yields the number of each poll, beginning with 1. The first poll is at once, and the others follow at the PollInterval
// until ctx ends.
func (p *Plugin) Polls(ctx context.Context) iter.Seq[int] {
	return func(yield func(int) bool) {
		tick := time.NewTicker(cmp.Or(p.PollInterval, time.Second))
		defer tick.Stop()

		for poll := 1; yield(poll); poll++ {
			if p.BetweenPolls != nil {
				p.BetweenPolls()
			}

			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
		}
	}
}

// StoppedWatching returns the error of a watch that ctx has ended early. A script must not go on as if the operation had finished.
func StoppedWatching(ctx context.Context) error {
	return fmt.Errorf("stopped watching, and the operator continues: %w", context.Cause(ctx))
}

// Require fails unless the caller has all the permissions, so that a repair does not stop halfway. Each
// has the form "VERB,VERB RESOURCE[.GROUP][/SUBRESOURCE]".
func (p *Plugin) Require(ctx context.Context, namespace string, permissions ...string) error {
	for _, permission := range permissions {
		verbs, object, _ := strings.Cut(permission, " ")
		attributes := authorizationv1.ResourceAttributes{Namespace: namespace}
		attributes.Resource, attributes.Subresource, _ = strings.Cut(object, "/")
		attributes.Resource, attributes.Group, _ = strings.Cut(attributes.Resource, ".")

		for attributes.Verb = range strings.SplitSeq(verbs, ",") {
			review := &authorizationv1.SelfSubjectAccessReview{Spec: authorizationv1.SelfSubjectAccessReviewSpec{ResourceAttributes: attributes.DeepCopy()}}
			if err := p.Client.Create(ctx, review); err != nil {
				return Explain(err, "checking permissions")
			}
			if !review.Status.Allowed {
				return fmt.Errorf("permission denied: this command must %s %s in namespace %s; ask the cluster administrator",
					attributes.Verb, object, cmp.Or(namespace, "*"))
			}
		}
	}
	return nil
}

// Events returns the events of an object, the latest first.
func (p *Plugin) Events(ctx context.Context, obj client.Object) ([]corev1.Event, error) {
	var events corev1.EventList
	err := p.Client.List(ctx, &events, client.InNamespace(obj.GetNamespace()), client.MatchingFields{"involvedObject.uid": string(obj.GetUID())})

	// Event times have a resolution of one second, so ties are common. The API server lists events by name, which ends
	// with the time of creation in nanoseconds. Reversing the list before the stable sort thus puts the later of a tie first.
	slices.Reverse(events.Items)
	slices.SortStableFunc(events.Items, func(a, b corev1.Event) int { return EventTime(&b).Compare(EventTime(&a)) })
	return events.Items, err
}

// EventTime returns when an event last happened.
func EventTime(e *corev1.Event) time.Time {
	if e.Series != nil {
		return e.Series.LastObservedTime.Time
	}
	return cmp.Or(e.LastTimestamp.Time, e.CreationTimestamp.Time)
}

// LastWarning returns the message of the latest warning, or "". events must be sorted latest first, as Events returns them.
// A warning that only repeats that an earlier attempt has not succeeded hides the cause, so it is returned only if there is no other.
func LastWarning(events []corev1.Event) string {
	followUp := ""
	for _, e := range events {
		switch {
		case e.Type != corev1.EventTypeWarning:
			continue
		case diagnose.FollowUp(e.Message):
			followUp = cmp.Or(followUp, e.Message)
		default:
			return e.Message
		}
	}
	return followUp
}

package plugin

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Await polls until pending returns "" or an error, or p.Timeout has passed. Otherwise pending says
// what is missing, which is printed as progress when it changes, and every 30 seconds.
func (p *Plugin) Await(ctx context.Context, pending func(context.Context) (string, error)) error {
	if p.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, p.Timeout, fmt.Errorf("timed out after %v", p.Timeout))
		defer cancel()
	}
	tick := time.NewTicker(cmp.Or(p.PollInterval, time.Second))
	defer tick.Stop()
	last := "an answer"
	shown := time.Time{}
	for {
		if what, err := pending(ctx); ctx.Err() == nil {
			if what == "" || err != nil {
				return err
			}
			what = OneLine(what)
			if what != last || time.Since(shown) > 30*time.Second {
				last = what
				shown = time.Now()
				p.Progress("  waiting for %s", what)
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("waiting for %s: %w", last, context.Cause(ctx))
		case <-tick.C:
		}
	}
}

// Require fails unless the caller has all the permissions, so that a repair does not stop halfway. Each
// has the form "VERB,VERB RESOURCE[.GROUP][/SUBRESOURCE]".
func (p *Plugin) Require(ctx context.Context, namespace string, permissions ...string) error {
	for _, permission := range permissions {
		verbs, object, _ := strings.Cut(permission, " ")
		a := authorizationv1.ResourceAttributes{Namespace: namespace}
		a.Resource, a.Subresource, _ = strings.Cut(object, "/")
		a.Resource, a.Group, _ = strings.Cut(a.Resource, ".")
		for a.Verb = range strings.SplitSeq(verbs, ",") {
			review := &authorizationv1.SelfSubjectAccessReview{Spec: authorizationv1.SelfSubjectAccessReviewSpec{ResourceAttributes: a.DeepCopy()}}
			if err := p.Client.Create(ctx, review); err != nil {
				return Explain(err, "checking permissions")
			}
			if !review.Status.Allowed {
				return fmt.Errorf("permission denied: this command must %s %s in namespace %s; ask the cluster administrator",
					a.Verb, object, cmp.Or(namespace, "*"))
			}
		}
	}
	return nil
}

// LastWarning returns the message of an object's latest warning event, or "".
func (p *Plugin) LastWarning(ctx context.Context, obj client.Object) (string, error) {
	var events corev1.EventList
	err := p.Client.List(ctx, &events, client.InNamespace(obj.GetNamespace()), client.MatchingFields{"involvedObject.uid": string(obj.GetUID())})
	var latest time.Time
	message := ""
	for _, e := range events.Items {
		if at := cmp.Or(e.LastTimestamp.Time, e.CreationTimestamp.Time); e.Type == corev1.EventTypeWarning && !at.Before(latest) {
			latest = at
			message = e.Message
		}
	}
	return message, err
}

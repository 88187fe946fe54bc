package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	authorizationv1 "k8s.io/api/authorization/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/settings"
)

// Environment variables that select the watched namespaces.
const (
	envCurrentOnly = "ROOK_CURRENT_NAMESPACE_ONLY"
	envWatch       = "WATCH_NAMESPACE"
)

// scope lists the watched namespaces. Empty means all.
type scope struct{ namespaces []string }

func (s scope) String() string {
	if len(s.namespaces) == 0 {
		return "all namespaces"
	}
	return strings.Join(s.namespaces, ", ")
}

// scopeOf returns the desired scope, which always includes the operator's namespace, own.
// ROOK_CURRENT_NAMESPACE_ONLY in data, the settings ConfigMap, takes precedence over env.
func scopeOf(own string, data map[string]string, env func(string) string) scope {
	set, _ := settings.Parse(data) // operatorSettings logs the problems
	only := set.CurrentNamespaceOnly
	if only == nil {
		if b, err := strconv.ParseBool(env(envCurrentOnly)); err == nil {
			only = &b
		}
	}
	if only != nil && *only {
		return scope{[]string{own}}
	}
	list := []string{own}
	for _, ns := range strings.Split(env(envWatch), ",") {
		if ns = strings.TrimSpace(ns); ns != "" {
			list = append(list, ns)
		}
	}
	if len(list) == 1 {
		return scope{}
	}
	slices.Sort(list)
	return scope{slices.Compact(list)}
}

// permitted narrows an all-namespaces scope to the operator's namespace if it cannot read Secrets
// cluster-wide, as with the default RBAC. A cache that cannot list would never sync.
func permitted(ctx context.Context, c client.Client, own string, want scope) (got scope, narrowed bool, err error) {
	if len(want.namespaces) > 0 {
		return want, false, nil
	}
	for _, verb := range []string{"list", "watch"} {
		review := &authorizationv1.SelfSubjectAccessReview{Spec: authorizationv1.SelfSubjectAccessReviewSpec{
			ResourceAttributes: &authorizationv1.ResourceAttributes{Verb: verb, Version: "v1", Resource: "secrets"},
		}}
		if err := c.Create(ctx, review); err != nil {
			return scope{}, false, fmt.Errorf("checking the operator's permissions: %w", err)
		}
		if !review.Status.Allowed {
			return scope{[]string{own}}, true, nil
		}
	}
	return want, false, nil
}

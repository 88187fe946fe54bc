package operator

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/settings"
)

// Environment variables that select the watched namespaces.
const (
	envCurrentOnly = "ROOK_CURRENT_NAMESPACE_ONLY"
	envWatch       = "WATCH_NAMESPACE"
)

// scope is what a manager watches, and which optional roles the operator has.
type scope struct {
	// namespaces are the watched namespaces. Empty means all.
	namespaces []string
	// csiOnly are further namespaces, in which only CSI drivers may be managed.
	csiOnly []string
	// denied are the namespaces that are configured but not watched, for lack of permissions.
	denied []string

	optionalRoles
}

// String lists the watched namespaces. Two scopes watch the same namespaces if their strings are equal.
func (s scope) String() string {
	if len(s.namespaces) == 0 {
		return "all namespaces"
	}
	list := slices.Clone(s.namespaces)
	for _, ns := range s.csiOnly {
		list = append(list, ns+" (CSI only)")
	}
	return strings.Join(list, ", ")
}

// withCSI returns the namespaces of the CSI controllers. Empty means all.
func (s scope) withCSI() []string { return slices.Concat(s.namespaces, s.csiOnly) }

// scopeOf returns the desired scope, which always includes the operator's namespace, own.
// ROOK_CURRENT_NAMESPACE_ONLY in data, the settings ConfigMap, takes precedence over env.
func scopeOf(own string, data map[string]string, env func(string) string) scope {
	parsed, _ := settings.Parse(data) // operatorSettings logs the problems
	currentOnly := parsed.CurrentNamespaceOnly
	if currentOnly == nil {
		if b, err := strconv.ParseBool(env(envCurrentOnly)); err == nil {
			currentOnly = &b
		}
	}
	if currentOnly != nil && *currentOnly {
		return scope{namespaces: []string{own}}
	}

	list := []string{own}
	for ns := range strings.SplitSeq(env(envWatch), ",") {
		ns = strings.TrimSpace(ns)
		if ns != "" {
			list = append(list, ns)
		}
	}
	if len(list) == 1 { // WATCH_NAMESPACE names nothing, which means all namespaces
		return scope{}
	}
	slices.Sort(list)
	return scope{namespaces: slices.Compact(list)}
}

// permittedScope reduces a scope to what the operator may watch, because a cache that cannot list would never sync.
// own is the operator's namespace.
//
// Watching all namespaces requires the permission to read Secrets cluster-wide. Without it, the scope is reduced to the
// namespaces in use, and narrowed is true.
func permittedScope(ctx context.Context, live client.Client, own string, want scope) (got scope, narrowed bool, _ error) {
	if len(want.namespaces) == 0 {
		everywhere, err := mayWatch(ctx, live, metav1.NamespaceAll, corev1.Resource("secrets"))
		if err != nil || everywhere {
			return scope{}, false, err
		}

		narrowed = true
		want, err = namespacesInUse(ctx, live, own)
		if err != nil {
			return scope{}, false, err
		}
	}

	for _, ns := range want.namespaces {
		if ns == own {
			got.namespaces = append(got.namespaces, ns)
			continue
		}

		rights, err := rightsIn(ctx, live, ns)
		switch {
		case err != nil:
			return scope{}, false, err
		case rights.cluster:
			got.namespaces = append(got.namespaces, ns)
		case rights.drivers:
			got.csiOnly = append(got.csiOnly, ns)
		default:
			got.denied = append(got.denied, ns)
		}
	}
	return got, narrowed, nil
}

// namespacesInUse returns the given namespaces and those with a CephCluster or a Driver, as far as the operator
// may list them.
func namespacesInUse(ctx context.Context, c client.Reader, namespaces ...string) (scope, error) {
	found := sets.New(namespaces...)
	for _, gvk := range []schema.GroupVersionKind{cephv1.SchemeGroupVersion.WithKind("CephClusterList"), csiv1.SchemeGroupVersion.WithKind("DriverList")} {
		list := &metav1.PartialObjectMetadataList{}
		list.SetGroupVersionKind(gvk)
		err := c.List(ctx, list)
		notListable := apierrors.IsNotFound(err) || apierrors.IsForbidden(err) || meta.IsNoMatchError(err)
		if err != nil && !notListable {
			return scope{}, fmt.Errorf("finding the namespaces in use: %w", err)
		}
		for i := range list.Items {
			found.Insert(list.Items[i].Namespace)
		}
	}
	return scope{namespaces: sets.List(found)}, nil
}

// scopePollInterval is how often to check for new namespaces and permissions.
const scopePollInterval = 5 * time.Second

// awaitScope calls changed once the desired scope resolves to other namespaces than the watched ones. A namespace
// stays watched after its last cluster or driver is gone, since other objects may still have finalizers.
func (p *process) awaitScope(watched scope, desired func() *scope, changed func()) manager.RunnableFunc {
	return func(ctx context.Context) error {
		var loggedDenied []string
		var lastChecked time.Time
		err := wait.PollUntilContextCancel(ctx, scopePollInterval, true, func(ctx context.Context) (bool, error) {
			next := *desired()
			var err error
			if len(next.namespaces) == 0 {
				next, err = namespacesInUse(ctx, p.live, watched.withCSI()...)
			}
			if err != nil {
				return false, nil //nolint:nilerr // retry on API errors
			}

			// While no namespace is added or lacks permissions, check only once a minute: permissions that are in use rarely change.
			sameCount := len(next.namespaces) == len(watched.withCSI())
			if sameCount && time.Since(lastChecked) < time.Minute {
				return false, nil
			}

			next, _, err = permittedScope(ctx, p.live, p.operator.Namespace, next)
			lastChecked = time.Now()
			if err != nil {
				return false, nil //nolint:nilerr // retry on API errors
			}

			if len(next.denied) > 0 && !slices.Equal(next.denied, loggedDenied) {
				loggedDenied = next.denied
				p.log.Info("not watching namespaces in which the operator has no Role", "namespaces", loggedDenied, "hint", "see "+names.DocsURL+"guides/operator.md")
			}
			return next.String() != watched.String(), nil
		})

		if err == nil {
			changed()
		}
		return nil
	}
}

// cacheCSIOnly extends a cache to watched.csiOnly, for the kinds that the CSI controllers read.
func cacheCSIOnly(opts *cache.Options, watched scope, installed mapper) error {
	if len(watched.csiOnly) == 0 {
		return nil
	}

	csiKinds := []client.Object{&appsv1.Deployment{}, &appsv1.DaemonSet{}, &corev1.Service{}, &corev1.ConfigMap{}, &networkingv1.NetworkPolicy{}}
	for _, obj := range []client.Object{
		&csiv1.Driver{}, &csiv1.OperatorConfig{}, &csiv1.CephConnection{}, &csiv1.ClientProfile{}, &csiv1.ClientProfileMapping{}, &csiv1.ClientProfileReplication{},
	} {
		_, err := installed.RESTMapping(csiv1.SchemeGroupVersion.WithKind(kit.KindOf(obj)).GroupKind())
		if meta.IsNoMatchError(err) {
			continue
		}
		if err != nil {
			return fmt.Errorf("looking for the kind %s: %w", kit.KindOf(obj), err)
		}
		csiKinds = append(csiKinds, obj)
		opts.ByObject[obj] = cache.ByObject{}
	}

	// The built-in kinds have an entry in ByObject already, with their label selector.
	for obj, by := range opts.ByObject {
		if slices.ContainsFunc(csiKinds, func(k client.Object) bool { return kit.KindOf(k) == kit.KindOf(obj) }) {
			by.Namespaces = map[string]cache.Config{}
			for _, ns := range watched.withCSI() {
				by.Namespaces[ns] = cache.Config{}
			}
			opts.ByObject[obj] = by
		}
	}
	return nil
}

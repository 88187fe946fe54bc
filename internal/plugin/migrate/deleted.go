package migrate

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// This file finds the objects that Helm or Argo CD would delete when Castellan's charts replace Rook's.

const rbacVersion = "rbac.authorization.k8s.io/v1"

// chartKinds are the kinds that a chart may have installed, besides Castellan's own and their CRDs, by API version.
var chartKinds = map[string][]string{
	"v1":                           {"ConfigMap", "Secret", "Service", "ServiceAccount"},
	"batch/v1":                     {"Job"},
	"policy/v1":                    {"PodDisruptionBudget"},
	"security.openshift.io/v1":     {"SecurityContextConstraints"},
	"apps/v1":                      {"Deployment", "DaemonSet"},
	"storage.k8s.io/v1":            {"StorageClass", "VolumeAttributesClass"},
	"snapshot.storage.k8s.io/v1":   {"VolumeSnapshotClass"},
	"networking.k8s.io/v1":         {"Ingress", "NetworkPolicy"},
	"gateway.networking.k8s.io/v1": {"HTTPRoute"},
	"monitoring.coreos.com/v1":     {"PodMonitor", "PrometheusRule", "ServiceMonitor"},
	rbacVersion:                    {"Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding"},
}

// owner is the Helm release or Argo CD Application that deletes an object when its charts no longer render it.
type owner struct {
	// helm is true for a Helm release, and false for an Application.
	helm bool
	// namespace is empty for an Application.
	namespace, name string
}

// managedByHelm reports whether an object belongs to a Helm release that Argo CD has not taken over.
func managedByHelm(obj client.Object) bool {
	return obj.GetAnnotations()[releaseAnnotation] != "" && !ofApplication(obj)
}

// ofApplication reports whether an object has the annotation or the label of an Argo CD Application.
func ofApplication(obj client.Object) bool {
	return hasTrackingID(obj) || obj.GetLabels()[applicationLabel] != ""
}

// hasTrackingID reports whether Argo CD tracks an object by its annotation.
func hasTrackingID(obj client.Object) bool {
	application, _ := names.ArgoCDTracking(obj)
	return application != ""
}

// ownerOf returns the owner of an object, judging by its labels and annotations, or the zero value if it has none.
func (in *Installation) ownerOf(obj client.Object) owner {
	annotations := obj.GetAnnotations()
	labels := obj.GetLabels()
	application, tracked := names.ArgoCDTracking(obj)
	application = cmp.Or(application, labels[applicationLabel])

	// The order matters, because Helm's annotations stay when Argo CD takes a release over.
	switch {
	case tracked != "" && !strings.HasSuffix(tracked, "/"+obj.GetName()):
		return owner{} // a controller has copied the annotation from another object
	case application != "":
		return owner{name: application}
	case annotations[releaseAnnotation] != "":
		return owner{helm: true, namespace: annotations[releaseNamespaceAnnotation], name: annotations[releaseAnnotation]}
	case len(obj.GetOwnerReferences()) > 0:
		return owner{} // a controller has created it, and controllers also set the label of the next case
	case labels["app.kubernetes.io/instance"] != "":
		return owner{name: labels["app.kubernetes.io/instance"]}
	case kit.KindOf(obj) == "Driver":
		return owner{name: string(in.chartOf(obj))} // the output of `helm template` may have no label or annotation at all
	}
	return owner{}
}

// keeps reports whether an object is exempt from deletion by this owner.
func (o owner) keeps(obj client.Object) bool {
	if o.helm {
		return obj.GetAnnotations()["helm.sh/resource-policy"] == "keep"
	}
	return strings.Contains(obj.GetAnnotations()["argocd.argoproj.io/sync-options"], "Prune=false")
}

// successor is what the new charts make of one owner's values.
type successor struct {
	charts []chart
	// rendered holds "Kind name". Namespaces are left out, because templates may omit them.
	rendered sets.Set[string]
}

// deletedObjects names the live objects of the installed charts that the new charts do not render from the given values.
func (in *Installation) deletedObjects(ctx context.Context, c client.Client, given map[chart]object) (deleted, unread findings, err error) {
	successors, unread := in.renderSuccessors(ctx, c, given)
	if len(successors) == 0 {
		return nil, unread, nil
	}

	live, err := in.readChartKinds(ctx, c)
	if err != nil {
		return nil, nil, err
	}

	var permissions findings
	referrers := in.permissionReferrers(live)
	for _, obj := range live {
		objOwner := in.ownerOf(obj)
		next := successors[objOwner]
		if next == nil || next.rendered.Has(obj.GetKind()+" "+obj.GetName()) || objOwner.keeps(obj) {
			continue
		}

		// An Application or an umbrella chart may have objects from elsewhere.
		fate := "the upgrade of Helm release " + objOwner.name + " deletes it"
		if !objOwner.helm || len(next.charts) > 1 {
			fate = objOwner.name + " loses it, unless your own templates or sources have it"
		}

		// There are many of these, and they concern only users who have bound their own ServiceAccounts to them.
		if obj.GetAPIVersion() == rbacVersion || obj.GetKind() == "ServiceAccount" {
			permissions.warn(obj, "the new chart has other RBAC, so %s", fate)

			// The finding is Internal, and so is only counted, if nothing of another owner refers to the object.
			others := referrers[permissionKey(obj.GetKind(), obj.GetNamespace(), obj.GetName())]
			permissions[len(permissions)-1].Internal = !slices.ContainsFunc(others, func(other owner) bool { return other != objOwner })
		} else {
			deleted.warn(obj, "the new chart does not render it, so %s", fate)
		}
	}
	return slices.Concat(deleted, permissions), unread, nil
}

// permissionReferrers returns, by permissionKey, the owners of the bindings and workloads that refer to a role or ServiceAccount.
func (in *Installation) permissionReferrers(live []*unstructured.Unstructured) map[string][]owner {
	referrers := map[string][]owner{}
	for _, u := range live {
		add := func(kind, namespace, name string) {
			key := permissionKey(kind, namespace, name)
			referrers[key] = append(referrers[key], in.ownerOf(u))
		}

		add(valueAt[string](u.Object, "roleRef", "kind"), u.GetNamespace(), valueAt[string](u.Object, "roleRef", "name"))
		for _, subject := range valueAt[[]any](u.Object, "subjects") {
			add(valueAt[string](subject, "kind"), valueAt[string](subject, "namespace"), valueAt[string](subject, "name"))
		}
		add("ServiceAccount", u.GetNamespace(), valueAt[string](u.Object, "spec", "template", "spec", "serviceAccountName"))
	}
	return referrers
}

func permissionKey(kind, namespace, name string) string {
	if kind == "ClusterRole" { // a RoleBinding in any namespace may name it
		namespace = ""
	}
	return kind + " " + namespace + "/" + name
}

// renderSuccessors renders each chart whose values are given, for the owner that has installed it. It leaves out an owner
// if one of its charts has no values or fails to render, because that chart's objects would all seem to be deleted.
func (in *Installation) renderSuccessors(ctx context.Context, c client.Client, given map[chart]object) (successors map[owner]*successor, unread findings) {
	successors = map[owner]*successor{}
	var incomplete []owner
	for _, name := range charts {
		installed := in.installedBy(name, given[name])
		switch {
		case given[name] == nil: // checkCharts asks for the values
			incomplete = append(incomplete, sets.KeySet(installed).UnsortedList()...)
			continue
		case len(installed) > 1:
			unread = append(unread, name.warning("what it would delete, because several releases could be meant"))
			continue
		}

		for o, namespace := range installed {
			objects, err := in.renderFor(ctx, name, helmRelease{name: o.name, namespace: namespace, client: c, noLookup: !o.helm}, given[name])
			if err != nil {
				unread = append(unread, name.warning("what it would delete: "+err.Error()))
				incomplete = append(incomplete, o)
				continue
			}

			s := cmp.Or(successors[o], &successor{rendered: sets.New[string]()})
			s.charts = append(s.charts, name)
			for _, u := range objects {
				s.rendered.Insert(u.GetKind() + " " + u.GetName())
			}
			successors[o] = s
		}
	}

	for _, o := range incomplete {
		delete(successors, o)
	}
	return successors, unread
}

// installedBy returns the owners that have installed a chart, and the namespace of each. If the values name a cluster, only its owner counts.
func (in *Installation) installedBy(name chart, values object) map[owner]string {
	all := map[owner]string{}
	named := map[owner]string{}
	for _, obj := range in.chartObjects() {
		o := in.ownerOf(obj)
		if in.chartOf(obj) != name || o == (owner{}) {
			continue
		}
		all[o] = obj.GetNamespace()
		if values["clusterName"] == obj.GetName() {
			named[o] = obj.GetNamespace()
		}
	}

	if len(named) > 0 {
		return named
	}
	return all
}

// renderFor renders a chart as the migration installs it.
func (in *Installation) renderFor(ctx context.Context, name chart, release helmRelease, values object) ([]*unstructured.Unstructured, error) {
	if name == operatorChart {
		values = merge(values, in.Values())
	}

	e, err := name.check(ctx, release, values)
	if err != nil {
		return nil, err
	}
	return e.render(name)
}

// readChartKinds returns the objects that a chart may have installed.
func (in *Installation) readChartKinds(ctx context.Context, c client.Reader) ([]*unstructured.Unstructured, error) {
	live := slices.Concat(in.untyped.crds, in.untyped.resources)
	for _, version := range sets.List(sets.KeySet(chartKinds)) {
		for _, kind := range chartKinds[version] {
			// The check has no business with the Secrets of applications.
			namespaces := []string{""}
			if kind == "Secret" {
				namespaces = append(in.otherNamespaces("CephCluster"), in.namespace)
			}

			for _, namespace := range namespaces {
				objects, err := listKind(ctx, c, schema.FromAPIVersionAndKind(version, kind), client.InNamespace(namespace))
				if err != nil {
					return nil, err
				}
				live = append(live, objects...)
			}
		}
	}
	return live, nil
}

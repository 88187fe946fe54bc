package migrate

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// appliedBy names the Argo CD Application, Helm release or Flux Kustomization that applies an object.
// It returns "" if the object has none of their labels and annotations.
func (in *Installation) appliedBy(obj client.Object) string {
	if managedByHelm(obj) {
		return "Helm release " + in.ownerOf(obj).name
	}
	if ofApplication(obj) {
		return "Application " + in.ownerOf(obj).name
	}
	if key, ok := names.Kustomization(obj); ok {
		return "Kustomization " + key.String()
	}
	return ""
}

// isChartAccount reports whether a ServiceAccount of the CSI pods may come from Rook's operator chart, so that
// Castellan's chart has to keep it. In doubt it does, because no volume can be mounted without the account.
func (in *Installation) isChartAccount(name string) bool {
	if !former.IsCSIAccount(name) {
		return false
	}

	account := in.objectNamed[*corev1.ServiceAccount](in.namespace, name)
	source := in.appliedBy(in.operators[0].Object)
	return account == nil || source == "" || in.appliedBy(account) == source
}

// checkSources names the objects that would have two sources in Git: one of the new charts, and the user's own files.
func (in *Installation) checkSources(r *Report) {
	for _, c := range charts {
		rendered, err := in.renderedNames(c)
		if err != nil {
			r.Unread = append(r.Unread, c.warning("which of your own objects it renders: "+err.Error()))
			continue
		}

		for _, obj := range in.objects {
			isRendered := obj.GetNamespace() == in.namespace && rendered.Has(kit.KindOf(obj)+" "+obj.GetName())
			if isRendered && in.mayBeUsersOwn(obj, c) {
				r.Unsupported.warn(obj, "the chart %s renders it; if your own files have it too, remove it from them once that chart is applied, "+
					"and do not let it be pruned", c)
			}
		}
	}
}

// renderedNames returns "Kind name" for each object of a chart, as the migration installs it.
// It is empty for a chart that the migration does not install, or whose values are unknown.
func (in *Installation) renderedNames(c chart) (sets.Set[string], error) {
	values := in.givenValues[c]
	switch {
	case c == operatorChart && in.tool() != withManifests:
		// The CRDs are most of the chart, and belong to no namespace.
		values = merge(values, object{"crds": object{"enabled": false, "csi": false}})
	case c == driversChart && values == nil && len(in.drivers()) > 0:
		generated, err := in.driversChartValues()
		if err != nil {
			return nil, err
		}
		values = generated
	}
	if values == nil {
		return nil, nil
	}

	// Without a client the chart reads nothing, so it needs no deadline.
	objects, err := in.renderFor(context.Background(), c, helmRelease{name: string(c), namespace: in.namespace}, values)
	rendered := sets.New[string]()
	for _, u := range objects {
		rendered.Insert(u.GetKind() + " " + u.GetName())
	}
	return rendered, err
}

// mayBeUsersOwn reports whether an object that the chart c renders may now come from files of the user.
func (in *Installation) mayBeUsersOwn(obj client.Object, c chart) bool {
	source := in.appliedBy(obj)
	fromChart := managedByHelm(obj) || obj.GetLabels()["helm.sh/chart"] != ""
	fromOperator := len(obj.GetOwnerReferences()) > 0 || obj.GetLabels()[names.OwnedLabel] != ""

	// The first of these that says where the object comes from decides: a chart or an operator, a GitOps tool, kubectl apply.
	switch {
	case fromChart || fromOperator:
		return false
	case source != "":
		// Rook's chart does not label all its objects, but they are applied together with the operator.
		return c != operatorChart || source != in.appliedBy(in.operators[0].Object)
	case obj.GetAnnotations()[corev1.LastAppliedConfigAnnotation] != "":
		// Unless Helm has installed the operator, the objects of its chart may have been applied with kubectl too.
		return c != operatorChart || managedByHelm(in.operators[0].Object)
	}

	// What remains has no sign of its origin, like the objects that Rook writes. Only a Driver or OperatorConfig may be the user's,
	// and only if Rook does not write those, as it does until 1.19. With manifests, the last steps already say to remove them.
	isDriver := slices.Contains([]string{"Driver", "OperatorConfig"}, kit.KindOf(obj))
	return isDriver && !in.switched() && !in.rookWritesDrivers() && in.tool() != withManifests
}

package migrate

import (
	"context"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// fluxRelease returns the key of the operator's HelmRelease, or the zero value.
func (in *Installation) fluxRelease() kit.Key {
	key, _ := names.HelmRelease(in.operators[0].Object)
	return key
}

// readHelmReleases returns the HelmReleases of the operator and of the resources that it manages. It reads the live
// objects, because a parent Kustomization may patch what their files say.
func (in *Installation) readHelmReleases(ctx context.Context, c client.Reader) (map[kit.Key]*unstructured.Unstructured, error) {
	releases := map[kit.Key]*unstructured.Unstructured{}
	for _, obj := range append([]client.Object{in.operators[0].Object}, in.resources...) {
		key, found := names.HelmRelease(obj)
		_, read := releases[key]
		if !found || read || chartOfKind[kit.KindOf(obj)] == "" {
			continue
		}

		release, err := lookupKind(ctx, c, "helm.toolkit.fluxcd.io/v2", "HelmRelease", key)
		if err != nil {
			return nil, err
		}
		releases[key] = release
	}
	return releases, nil
}

// checkFlux names the HelmReleases that would undo an installation or an upgrade which outlasts their timeout.
func (in *Installation) checkFlux(r *Report) {
	const remedy = "set strategy: {name: RetryOnFailure} under install and upgrade, and exempt it from the patches of a parent Kustomization: " +
		names.DocsURL + "guides/gitops.md"

	byName := func(a, b kit.Key) int { return strings.Compare(a.String(), b.String()) }
	for _, key := range slices.SortedFunc(maps.Keys(in.untyped.helmReleases), byName) {
		release := in.untyped.helmReleases[key]
		if release == nil {
			r.Unread = append(r.Unread, Finding{Object: "HelmRelease " + key.String(), Message: "make sure that no timeout rolls it back; " + remedy})
			continue
		}

		spec := valueAt[object](release.Object, "spec")
		replacesRook := key == in.fluxRelease() && !in.switched()

		// The order matters, because a release gets only the finding with the worst consequence.
		switch {
		case remediates(spec, "upgrade") && replacesRook:
			// The commit that changes the chart is also meant to change the strategy, so until then this is only a warning.
			// The user suspends the HelmRelease for that commit, and must not resume it with the old strategy, so then it blocks.
			blocking := valueAt[bool](spec, "suspend")
			r.Unsupported.add(release, blocking,
				"spec.upgrade.remediation: a failed upgrade would go back to Rook unprepared; in the commit that changes the chart, %s", remedy)
		case remediates(spec, "upgrade"):
			r.Unsupported.warn(release, "spec.upgrade.remediation: a rollout that outlasts the timeout is rolled back, which strands an upgrade of Ceph; %s", remedy)
		case remediates(spec, "install"):
			r.Unsupported.warn(release, "spec.install.remediation: an installation that outlasts the timeout is uninstalled, as during a restore; %s", remedy)
		case valueAt[bool](spec, "upgrade", "cleanupOnFail"):
			r.Unsupported.warn(release,
				"spec.upgrade.cleanupOnFail: a rollout that outlasts the timeout deletes the pools and classes that it has added; remove that field")
		}
	}
}

// remediates reports whether a HelmRelease with this spec undoes a failed action, which is "install" or "upgrade".
func remediates(spec object, action string) bool {
	if valueAt[string](spec, action, "strategy", "name") == "RetryOnFailure" {
		return false
	}

	remediation := valueAt[object](spec, action, "remediation")
	return valueAt[int64](remediation, "retries") != 0 || valueAt[bool](remediation, "remediateLastFailure")
}

package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
	"sigs.k8s.io/controller-runtime/pkg/manager"
)

// errInstalled restarts the manager once a missing CRD is installed, because watches
// cannot be added to a running controller.
var errInstalled = errors.New("a missing CRD has been installed")

// crdPollInterval is how often to check for missing CRDs.
const crdPollInterval = 15 * time.Second

// mapper knows which kinds are installed.
type mapper interface {
	RESTMapping(gk schema.GroupKind, versions ...string) (*meta.RESTMapping, error)
}

// runnable returns the controllers whose required kinds are installed, and all missing kinds, whether required or optional.
// Watching a missing kind would terminate the process after two minutes.
func runnable(installed mapper, scheme *runtime.Scheme, list []entry) (run []entry, missing []schema.GroupVersionKind, err error) {
	csiLacksAKind := false
	for _, candidate := range list {
		required, optional := candidate.Kinds()
		hasRequiredKinds := true
		for i, obj := range slices.Concat(required, optional) {
			gvk, err := apiutil.GVKForObject(obj, scheme)
			if err != nil {
				return nil, nil, fmt.Errorf("controller %s: %w", candidate.name, err)
			}

			if !slices.Contains(missing, gvk) {
				_, err = installed.RESTMapping(gvk.GroupKind(), gvk.Version)
				if err == nil {
					continue
				}
				if !meta.IsNoMatchError(err) {
					return nil, nil, fmt.Errorf("looking for the kind %s: %w", gvk.Kind, err)
				}
				missing = append(missing, gvk)
			}

			// The kind is missing.
			if isRequired := i < len(required); isRequired {
				hasRequiredKinds = false
			}
		}

		if hasRequiredKinds {
			run = append(run, candidate)
		}
		if !hasRequiredKinds && isCSI(candidate) {
			csiLacksAKind = true
		}
	}

	if csiLacksAKind {
		// The CSI controllers produce one configuration, so they run together or not at all.
		run = slices.DeleteFunc(run, isCSI)
	}
	return run, missing, nil
}

// awaitKinds calls installed once any of the missing kinds exists.
func awaitKinds(m mapper, missing []schema.GroupVersionKind, installed func()) manager.RunnableFunc {
	return onceOutdated(crdPollInterval, installed, func(context.Context) bool {
		return slices.ContainsFunc(missing, func(gvk schema.GroupVersionKind) bool {
			_, err := m.RESTMapping(gvk.GroupKind(), gvk.Version)
			return err == nil
		})
	})
}

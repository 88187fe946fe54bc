package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
)

// errInstalled restarts the manager once the csi.ceph.io CRDs are installed, because watches
// cannot be added to a running controller.
var errInstalled = errors.New("the csi.ceph.io CRDs have been installed")

// crdPollInterval is how often to check for missing CRDs.
const crdPollInterval = 15 * time.Second

// csiKinds are the kinds that the CSI controllers watch.
func csiKinds() []string {
	return []string{"Driver", "OperatorConfig", "CephConnection", "ClientProfile", "ClientProfileMapping", "ClientProfileReplication"}
}

// mapper knows which kinds are installed.
type mapper interface {
	RESTMapping(gk schema.GroupKind, versions ...string) (*meta.RESTMapping, error)
}

// missingKind returns a csi.ceph.io kind that is not installed, or "".
func missingKind(m mapper) (string, error) {
	for _, kind := range csiKinds() {
		_, err := m.RESTMapping(schema.GroupKind{Group: csiv1.SchemeGroupVersion.Group, Kind: kind}, csiv1.SchemeGroupVersion.Version)
		if meta.IsNoMatchError(err) {
			return kind, nil
		}
		if err != nil {
			return "", fmt.Errorf("looking for the kind %s: %w", kind, err)
		}
	}
	return "", nil
}

// skipCSI disables the CSI controllers while any of their CRDs is missing, and calls installed
// once all exist. Watching a missing kind would terminate the process after two minutes.
func (c *common) skipCSI(installed func()) error {
	m := c.mgr.GetRESTMapper()
	kind, err := missingKind(m)
	if err != nil || kind == "" {
		return err
	}
	c.without = map[string]bool{groupCSI: true}
	c.mgr.GetLogger().Info("running without the CSI controllers: a csi.ceph.io CRD is not installed", "kind", kind, "hint", "apply deploy/crds")
	return c.mgr.Add(manager.RunnableFunc(func(ctx context.Context) error {
		err := wait.PollUntilContextCancel(ctx, crdPollInterval, false, func(context.Context) (bool, error) {
			kind, err := missingKind(m)
			return err == nil && kind == "", nil // retry on API errors
		})
		if err == nil {
			installed()
		}
		return nil
	}))
}

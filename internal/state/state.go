// Package state has the version of all that Castellan stores, and the migrations from earlier releases. No other package
// knows an older format. docs/development/records.md says when a change needs a migration or a new version.
package state

import (
	"context"
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube"
)

// The Stamp is stored as JSON in this key of a ConfigMap in the operator's namespace. Every release must find it there.
const (
	ConfigMap = "castellan-state"
	stampKey  = "stamp"
)

// Stamp says which releases can work with the stored state.
type Stamp struct {
	// Version is the Format.Version of the state. A release with a lower one would misread the state.
	Version int `json:"version"`
	// Release is the first release that has stored this version here.
	Release string `json:"release,omitempty"`
	// Migrating is true while parts of the state may still have an earlier version.
	Migrating bool `json:"migrating,omitempty"`
	// MigratedFor is the Operator.ID for which the migrations have last finished.
	MigratedFor string `json:"migratedFor,omitempty"`
}

// Read returns the stamp of the operator in a namespace. State without a stamp has version 1.
func Read(ctx context.Context, live client.Reader, namespace string) (Stamp, error) {
	stamp, _, err := read(ctx, live, namespace)
	return stamp, err
}

// read is Read, and also returns the ConfigMap, or nil.
func read(ctx context.Context, live client.Reader, namespace string) (stamp Stamp, _ *corev1.ConfigMap, _ error) {
	cm, err := kube.Lookup[corev1.ConfigMap](ctx, live, client.ObjectKey{Namespace: namespace, Name: ConfigMap})
	if cm == nil {
		return Stamp{Version: 1}, nil, err
	}

	if json.Unmarshal([]byte(cm.Data[stampKey]), &stamp) != nil || stamp.Version < 1 {
		return Stamp{}, nil, fmt.Errorf("the ConfigMap %s/%s is damaged: delete it, and run the newest release that has run here", namespace, ConfigMap)
	}
	return stamp, cm, nil
}

// Format is what one release knows about the stored state.
type Format struct {
	// Version rises only if earlier releases would misread what this one stores, because users then cannot go back to them.
	Version int
	// Migrations are in the order in which they run.
	Migrations []Migration
}

// CheckReadable fails if a later release has stored the state in a form that this one would misread. The error names that release.
func (f Format) CheckReadable(stamp Stamp) error {
	if stamp.Version > f.Version {
		return fmt.Errorf("the stored state has version %d, which needs Castellan %s or later, and this release reads only up to version %d",
			stamp.Version, stamp.Release, f.Version)
	}
	return nil
}

// CheckWritable fails unless all of the state has this release's version. It is for the plugin, which migrates nothing that is live.
func (f Format) CheckWritable(stamp Stamp) error {
	if err := f.CheckReadable(stamp); err != nil {
		return fmt.Errorf("%w: upgrade the plugin", err)
	}
	if stamp.Version < f.Version || stamp.Migrating {
		return fmt.Errorf("the operator has not migrated its state to version %d yet: finish its upgrade, or use the plugin of its release", f.Version)
	}
	return nil
}

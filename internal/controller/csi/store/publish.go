package store

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
)

// This file tracks when a resource's settings were written to the driver configuration, and
// defines the cache indexes that link related resources.
// It performs no I/O of its own.

// Field indexes of the cache. AddIndexes creates them.
const (
	// IndexLocalProfile is a ClientProfileReplication's spec.localClientProfile.
	IndexLocalProfile = "spec.localClientProfile"
	// IndexConnection is a ClientProfile's spec.cephConnectionRef.name.
	IndexConnection = "spec.cephConnectionRef.name"
)

// AddIndexes creates the field indexes. It has to be called once for a manager, before its
// controllers are registered.
func AddIndexes(ctx context.Context, indexer client.FieldIndexer) error {
	localProfile := func(obj client.Object) []string {
		return []string{obj.(*csiv1.ClientProfileReplication).Spec.LocalClientProfile}
	}
	if err := indexer.IndexField(ctx, &csiv1.ClientProfileReplication{}, IndexLocalProfile, localProfile); err != nil {
		return fmt.Errorf("indexing ClientProfileReplications by local profile: %w", err)
	}

	connection := func(obj client.Object) []string {
		return []string{obj.(*csiv1.ClientProfile).Spec.CephConnectionRef.Name}
	}
	if err := indexer.IndexField(ctx, &csiv1.ClientProfile{}, IndexConnection, connection); err != nil {
		return fmt.Errorf("indexing ClientProfiles by connection: %w", err)
	}
	return nil
}

// digest returns a hash of a value's JSON encoding.
func digest(what any) string {
	raw, _ := json.Marshal(what) // records are plain structs, which always encode
	sum := sha256.Sum256(raw)
	return hex.EncodeToString(sum[:8])
}

// Same reports whether two values read the same in JSON.
func Same(a, b any) bool { return digest(a) == digest(b) }

// Since returns when a value was published to config.json: the recorded time if the value is
// unchanged, otherwise now.
func Since(known *csiv1.Published, what any, now time.Time) *csiv1.Published {
	d := digest(what)
	if known != nil && known.Digest == d {
		return known.DeepCopy()
	}
	return &csiv1.Published{Since: metav1.NewTime(now.Truncate(time.Second)), Digest: d}
}

// Message returns the status message for a publication time.
func Message(p *csiv1.Published) string {
	return fmt.Sprintf("written to ConfigMap %s at %s; the CSI drivers see it within about two minutes",
		clusterconfig.ConfigMapName, p.Since.UTC().Format(time.RFC3339))
}

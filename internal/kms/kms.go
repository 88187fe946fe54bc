// Package kms describes the key management services that hold the keys of encrypted OSDs and objects.
//
// The client libraries are in package provider, which only the operator's main package imports.
package kms

import (
	"context"
	"errors"
	"time"
)

// Values of KMS_PROVIDER. Secrets means that no service is configured, and keys are in Kubernetes Secrets.
const (
	Secrets = "secrets"
	Vault   = "vault"
	KMIP    = "kmip"
	Azure   = "azure-kv"
	IBM     = "ibmkeyprotect"
)

// Prefix starts the name of a key in Kubernetes, Vault, KMIP and Azure. It must stay
// compatible with Rook.
const Prefix = "rook-ceph-osd-encryption-key-"

// ErrNotFound means that the service answered that it has no such key.
var ErrNotFound = errors.New("the key does not exist")

// Ref identifies a key.
type Ref struct {
	// Name excludes Prefix.
	Name string `json:"name"`
	// ID is assigned by a KMIP server and takes precedence over Name. Other services have none.
	ID string `json:"id,omitempty"`
}

// Store is a session with a service. A key is base64 text, and that text is the LUKS passphrase.
// Every request has a timeout. A Store is not safe for concurrent use.
//
// A Store cannot delete keys. A cluster that was restored from an etcd snapshot looks the same as its original, and
// both may exist, so a key that one of them no longer needs may still be in use by the other.
type Store interface {
	// Get returns a key and its ID, or ErrNotFound.
	Get(ctx context.Context, ref Ref) (key, id string, err error)
	// Put stores a key under a name that Get has not found.
	Put(ctx context.Context, name, key string) error
	// Validity returns the lifetime of the credential, or the zero value if it is unlimited or unknown.
	Validity(ctx context.Context) Validity
	Close(ctx context.Context)
}

// Dial opens a session.
type Dial func(ctx context.Context, c Config) (Store, error)

// Validity is the lifetime of a token or certificate.
type Validity struct{ From, Until time.Time }

// EndsSoon reports whether less than two weeks and less than a quarter of the lifetime are left. The quarter avoids a false
// alarm for short-lived credentials, which their tools renew before that point.
func (v Validity) EndsSoon(now time.Time) bool {
	return !v.Until.IsZero() && v.Until.Sub(now) < min(14*24*time.Hour, v.Until.Sub(v.From)/4)
}

package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/objectstore"
)

// This file reaches the gateways of other zones with a realm's system key. It ends with helpers that the multisite controllers
// share.

const (
	// retry is the interval for waits that a watch does not end.
	retry = 5 * time.Second
	// reachTimeout limits the attempt to reach one endpoint.
	reachTimeout = 5 * time.Second
)

// link holds what the operator needs to talk to the gateways of a realm: the system key, and the CAs to trust.
type link struct {
	realm string
	// realmID, if set, is the ID that the gateways' realm must have.
	realmID string
	// secret is the realm's Secret, or nil.
	secret *corev1.Secret
	// key signs the requests. It is the Secret's key, unless forRealm has replaced it.
	key rgw.Key
	// previous is the access key that a rotation replaces with the Secret's key, or zero.
	previous ceph.Secret
}

func (l link) secretName() string {
	return (&cephv1.CephObjectRealm{Name: l.realm}).KeysSecretName()
}

// readLink reads a realm's Secret.
func readLink(ctx context.Context, reader access.Reader, realm kit.Key) (found link, err error) {
	found.realm = realm.Name
	found.secret, err = kube.Lookup[corev1.Secret](ctx, reader.Live, kit.Key{Namespace: realm.Namespace, Name: found.secretName()})
	if found.secret != nil {
		keys := rgw.ParseRealmKeys(found.secret.Data)
		found.key = keys.Key
		found.previous = keys.Previous
	}
	return found, err
}

// problem says why the Secret is unusable, or returns "".
func (l link) problem() string {
	switch {
	case l.secret == nil:
		return "Secret " + l.secretName() + " does not exist"
	case l.key.IsZero():
		return fmt.Sprintf("Secret %s needs the keys %s and %s", l.secretName(), rgw.AccessKeyName, rgw.SecretKeyName)
	case strings.ContainsAny(l.key.Access.Reveal(), "/, \n"):
		return fmt.Sprintf("the %s in Secret %s has a slash, comma or space, which break signatures", rgw.AccessKeyName, l.secretName())
	}
	return ""
}

// forRealm returns a copy of l that accepts only gateways of the realm in have. If the local zone is in the period, the copy
// uses the zone's own system key, which may differ from the Secret's.
func (l link) forRealm(have rgw.State) link {
	if key := rgw.SystemKey(have.Zone); !key.IsZero() && have.Committed() != nil {
		l.key = key
	}
	l.realmID = have.Realm.Text("id")
	return l
}

// reach returns the first of the endpoints that serves the realm, and its period.
func (l link) reach(ctx context.Context, stores *objectstore.Opener, endpoints []string) (rgw.Gateway, rgw.Document, error) {
	connection := objectstore.ParseConnection(ptr.Deref(l.secret, corev1.Secret{}).Data) // for the trusted CAs
	connection.AccessKey = l.key.Access
	connection.SecretKey = l.key.Secret

	var problems []string
	for _, endpoint := range endpoints {
		connection.URL = endpoint
		attempt, cancel := context.WithTimeout(ctx, reachTimeout)
		gateway := stores.Peer(connection)
		period, err := gateway.Period(attempt, l.realm)
		cancel()

		switch {
		case objectstore.HasCode(err, "NoSuchKey"):
			problems = append(problems, connection.URL+" has no realm "+l.realm)
		case err != nil:
			problems = append(problems, connection.URL+": "+err.Error())
		case l.realmID != "" && period.Text("realm_id") != l.realmID:
			problems = append(problems, connection.URL+" has a realm "+l.realm+" that is not the one in this cluster")
		default:
			return gateway, period, nil
		}
	}
	return nil, nil, errors.New(cmp.Or(kit.FewOf(problems, "; "), "it has no endpoints"))
}

// authenticatedEndpoints returns the endpoints that use HTTPS with a verified certificate. Only their replies can be trusted,
// because the realm's key signs requests but not replies.
func (l link) authenticatedEndpoints(endpoints []string) []string {
	if objectstore.ParseConnection(ptr.Deref(l.secret, corev1.Secret{}).Data).InsecureSkipVerify {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(endpoints), func(endpoint string) bool { return !strings.HasPrefix(endpoint, "https://") })
}

const multisiteGuide = "guides/object-multisite.md"

// noMaster returns the wait for a master zone that cannot be reached.
func noMaster(have rgw.State, err error) *kit.Wait {
	return &kit.Wait{Reason: ReasonNoMaster, Severity: cephv1.Blocked, For: retry,
		Message: fmt.Sprintf("cannot reach master zone %s: %v", have.Master().Text("name"), err),
		Remedy:  advice.Do("it needs a running CephObjectStore and, from another Kubernetes cluster, spec.customEndpoints")}
}

// missing returns the wait for a resource that field names and that does not exist.
func missing(reason, field, kind, name string) *kit.Wait {
	return &kit.Wait{Reason: reason, Message: fmt.Sprintf("%s: %s %q does not exist", field, kind, name), Severity: cephv1.Blocked,
		Remedy: advice.Do("create it, or correct the field")}
}

// lookup reads the resource of the given name in the namespace of from. It returns nil if there is none, or if the name is
// invalid.
func lookup[T any, P interface {
	*T
	kit.Object
}](ctx context.Context, reader access.Reader, from kit.Object, name string) (P, error) {
	if len(validation.IsDNS1123Subdomain(name)) > 0 {
		return nil, nil
	}
	return kube.Lookup[T, P](ctx, kube.CacheFirst(reader.Cache, reader.Live), kit.Key{Namespace: from.GetNamespace(), Name: name})
}

// awaitRealm returns a wait unless a realm, which may be nil, can take new zone groups and zones.
func awaitRealm(field, name string, realm *cephv1.CephObjectRealm, have rgw.State) *kit.Wait {
	if realm == nil {
		return missing(ReasonNoRealm, field, "CephObjectRealm", name)
	}

	status := ptr.Deref(realm.Status, cephv1.Status{})
	ready := status.Phase == cephv1.ConditionReady && status.ObservedGeneration == realm.Generation
	if !ready || have.Period == nil {
		return &kit.Wait{Reason: ReasonNoRealm, Message: "CephObjectRealm " + name + " is not ready", For: retry}
	}
	return nil
}

// watchAll reconciles all resources of list's kind in a namespace when one of kinds changes there.
func watchAll(list client.ObjectList, kinds ...kit.Object) (watches []kit.Watch) {
	for _, kind := range kinds {
		watches = append(watches, kit.Watch{Object: kind, Map: kube.ToAll(list), When: kube.Changed()})
	}
	return watches
}

// Package user reconciles CephObjectStoreUsers and CephObjectStoreAccounts through the Admin Ops
// API, and publishes their keys in Secrets.
package user

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/controller/object/rgwuser"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
)

// ReasonNoAccount is the reason of a wait, in addition to those of packages objectstore and child.
const ReasonNoAccount = "AccountNotReady"

// poll is the interval for reading the Secrets of spec.keys, which are not watched.
const poll = 30 * time.Second

// login is the observed state of an RGW user and its Secret.
type login struct {
	rgwuser.Credentials
	store      *cephv1.CephObjectStore
	secretName string
	// buckets are those that block a deletion.
	buckets []string
	// zonesWait holds a deletion that would reach other zones.
	zonesWait *kit.Wait
}

// observeLogin reads the RGW user with the given ID, and the Secret with the given name in the namespace of obj.
func (b base[T]) observeLogin(ctx context.Context, obj T, store *objectstore.Store, id, secret, keyOverlap string) (observed login, err error) {
	observed = login{store: store.Object, secretName: secret, zonesWait: store.AwaitIntent(obj),
		AccessField: "AccessKey",
		SecretField: "SecretKey",
		Annotations: obj.GetAnnotations(),
		Overlap:     keyOverlap,
		Now:         kit.Now(ctx)}

	if observed.User, err = store.User(ctx, id); err != nil {
		return observed, err
	}
	observed.Published, err = kube.Lookup[corev1.Secret](ctx, b.reader.Live, kit.Key{Namespace: obj.GetNamespace(), Name: secret})
	return observed, err
}

// checkSecret returns the plan that refuses the object if its Secret cannot be written, or else nil.
func (l login) checkSecret(owner kit.Object) *kit.Plan {
	if problems := validation.IsDNS1123Subdomain(l.secretName); len(problems) > 0 {
		return &kit.Plan{Err: kit.Terminal("metadata.name", "the name of its Secret %s", problems[0])}
	}
	if l.Published != nil && !rgwuser.MayOverwrite(l.Published, owner, names.ObjectStoreLabel) {
		return new(child.Conflict("metadata.name", "Secret %s exists and belongs to something else", l.secretName))
	}
	return nil
}

// secret returns the Secret without the keys, in Rook's format. label is the key of the label that names owner.
func (l login) secret(owner kit.Object, label string) *corev1.Secret {
	secret := &corev1.Secret{
		Namespace:       owner.GetNamespace(),
		Name:            l.secretName,
		OwnerReferences: []metav1.OwnerReference{names.Owner(owner, cephv1.SchemeGroupVersion.WithKind(kit.KindOf(owner)))},
		Labels: map[string]string{
			"app":                  "rook-ceph-rgw",
			names.ClusterLabel:     owner.GetNamespace(),
			names.ObjectStoreLabel: names.LabelValue(l.store.Name),
			label:                  names.LabelValue(owner.GetName()),
		},
		Type: "kubernetes.io/rook",
		Data: map[string][]byte{"Endpoint": []byte(objectstore.Advertised(l.store).URL())},
	}

	if l.Published != nil {
		secret.Type = l.Published.Type // immutable
	}
	if certificate := l.store.Spec.Gateway.SSLCertificateRef; certificate != "" {
		secret.Data["SSLCertSecretName"] = []byte(certificate)
	}
	return secret
}

func (l login) awaitBuckets(keep advice.Text, remedy advice.Remedy) kit.Plan {
	var blockers kit.Blockers
	blockers.Add(kit.Blocker{Kind: "bucket", Names: l.buckets, Keep: keep})
	return kit.Plan{Wait: blockers.Wait(remedy)}
}

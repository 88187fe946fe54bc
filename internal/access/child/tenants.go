package child

import (
	"cmp"

	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/validate/refusal"
)

// A CephObjectStoreUser or CephBucketTopic may name an object store in another namespace, so a tenant can create one.
// This file says which store such an object belongs to, and whether it may hold up the deletion of that store.

// Keys of a CephObjectStoreUser's status.info. Rook sets only InfoSecret, once the user is ready.
const (
	InfoSecret         = "secretName"
	InfoStore          = "store"
	InfoStoreNamespace = "storeNamespace"
)

// ReasonNotAllowed is the reason of the wait of a user or topic whose namespace the store does not allow.
const ReasonNotAllowed = "NamespaceNotAllowed"

// StoreOfUser returns the store that has the user. The status takes precedence, because the spec may have been edited since.
// established reports whether the object has been given its RGW user, by this operator or by Rook.
func StoreOfUser(u *cephv1.CephObjectStoreUser) (store kit.Key, established bool) {
	info := ptr.Deref(u.Status, cephv1.ObjectStoreUserStatus{}).Info
	store = kit.Key{Namespace: cmp.Or(info[InfoStoreNamespace], u.StoreNamespace()), Name: cmp.Or(info[InfoStore], u.Spec.Store)}
	readyUnderRook := info[InfoSecret] == u.SecretName()
	return store, info[InfoStore] != "" || readyUnderRook
}

// StoreOfTopic is StoreOfUser for a topic.
func StoreOfTopic(t *cephv1.CephBucketTopic) (store kit.Key, established bool) {
	status := ptr.Deref(t.Status, cephv1.BucketTopicStatus{})
	if status.ObjectStoreName != "" {
		return kit.Key{Namespace: status.ObjectStoreNamespace, Name: status.ObjectStoreName}, true
	}
	return kit.Key{Namespace: t.Spec.ObjectStoreNamespace, Name: t.Spec.ObjectStoreName}, ptr.Deref(status.ARN, "") != ""
}

// Blocks reports whether obj blocks the deletion of its cluster and, for a user or topic, of its store. It also returns that
// store. For other kinds, which always block, only store.Namespace is set.
//
// A user or topic in another namespace than its store blocks only once it is established. Otherwise anyone could keep a store
// from being deleted, merely by naming it.
func Blocks(obj kit.Object) (store kit.Key, ok bool) {
	store.Namespace = obj.GetNamespace()
	established := false
	switch o := obj.(type) {
	case *cephv1.CephObjectStoreUser:
		store, established = StoreOfUser(o)
	case *cephv1.CephBucketTopic:
		store, established = StoreOfTopic(o)
	}
	return store, established || store.Namespace == obj.GetNamespace()
}

// AwaitAllowed returns a wait that names field, unless the store allows the users and topics of namespace.
func AwaitAllowed(store *cephv1.CephObjectStore, namespace, field string) error {
	if err := refusal.Namespace(store, namespace, field); err != nil {
		remedy := advice.Do("have the store's administrator add %s to that list", namespace)
		return kit.Waiting(kit.Wait{Reason: ReasonNotAllowed, Severity: cephv1.Blocked, Refused: true, Message: err.Error(), Remedy: remedy})
	}
	return nil
}

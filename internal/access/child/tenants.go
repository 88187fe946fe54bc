package child

import (
	"cmp"

	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/validate/refusal"
)

// Keys of a CephObjectStoreUser's status.info. Rook sets only InfoSecret, once the user is ready.
const (
	InfoSecret         = "secretName"
	InfoStore          = "store"
	InfoStoreNamespace = "storeNamespace"
)

// ReasonNotAllowed is the reason of the wait of a user or topic whose namespace the store does not allow.
const ReasonNotAllowed = "NamespaceNotAllowed"

// StoreOfUser returns the store that has the user, whatever the spec says by now. established reports
// whether the object has been given its RGW user, by this operator or by Rook.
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

// Blocks returns the store whose deletion, and whose cluster's, a user or topic blocks. Any namespace
// can name a store, so one from another namespace blocks nothing until it is established. For other
// kinds it returns only their namespace.
func Blocks(obj kit.Object) (store kit.Key, ok bool) {
	store.Namespace = obj.GetNamespace()
	switch o := obj.(type) {
	case *cephv1.CephObjectStoreUser:
		store, ok = StoreOfUser(o)
	case *cephv1.CephBucketTopic:
		store, ok = StoreOfTopic(o)
	}
	return store, ok || store.Namespace == obj.GetNamespace()
}

// AwaitAllowed returns a wait that names field, unless the store allows the users and topics of namespace.
func AwaitAllowed(store *cephv1.CephObjectStore, namespace, field string) error {
	if err := refusal.Namespace(store, namespace, field); err != nil {
		hint := "have the store's administrator add " + namespace + " to that list"
		return kit.Waiting(kit.Wait{Reason: ReasonNotAllowed, Blocked: true, Refused: true, Message: err.Error(), Hint: hint})
	}
	return nil
}

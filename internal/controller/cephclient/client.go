// Package cephclient reconciles CephClients: a cephx user, its caps and key, and the Secret that
// publishes the key.
//
// The user's name is written to the status before the user is created, so that a rename or
// deletion always knows which key to revoke. The code calls the user in the status the held user, and the
// one in the spec the desired user. They differ for a new object, and after an edit of spec.name.
package cephclient

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
	"github.com/castellan-storage/castellan/internal/validate/refusal"
)

// Keys of status.info.
const (
	infoUser   = "userName"
	infoSecret = "secretName"
	// infoRotating is a hash of the key that is being replaced. It makes a rotation happen once,
	// even if the operator stops before it has recorded the new generation.
	infoRotating = "rotatingFrom"
	// infoOwner is "provider" for a user that an external cluster had already. Such a user is published, but never changed or removed.
	infoOwner = "owner"
)

// revocationDelay is how long the key of a deleted CephClient stays valid. To a GitOps tool, a rename is a deletion and a
// creation, in either order. The delay is short, because a deletion is also how a leaked key is revoked.
const revocationDelay = time.Minute

// reasonRevocationDelay is the reason of the wait during that time.
const reasonRevocationDelay = "RevocationDelayed"

// secretType is the type that Rook gives its Secrets.
const secretType = "kubernetes.io/rook"

// Define returns the CephClient controller.
func Define(reader access.Reader) kit.Definition {
	return child.Define(reader, controller{reader}, kit.Options{PerNamespace: child.ManyWorkers, Owns: []kit.Object{&corev1.Secret{}}})
}

type controller struct{ reader access.Reader }

// state is what Observe has read for one CephClient.
type state struct {
	Now time.Time
	// Entities are all cephx users of the cluster. The slice is shared between reconciles, and must not be modified.
	Entities []auth.Entity
	// Secret is the Secret that the spec names, or nil.
	Secret *corev1.Secret
	// Previous is the Secret that the status still names after an edit of spec.secretName, or nil.
	Previous *corev1.Secret
	// Rival names another CephClient that wants the desired user and wins it, because it holds the user or is older.
	Rival string
	// Shared is true if the spec of another CephClient names this object's held user, which must then not be removed.
	Shared bool
	// Heir names that other CephClient until one has recorded the user in its own status.
	Heir string
	// CreatedHere is true if another CephClient holds the desired user, and that user is not the provider's. In an external
	// cluster, that tells a user which this operator has created from one which the provider has.
	CreatedHere bool
	// SecretInUse lists the volumes that need a Secret which a deletion or an edit of the object would remove.
	SecretInUse consumers.List
	// SecretIsFree is true if the object does not own Secret, but may take it over: see isFree.
	SecretIsFree bool
	// Mounted explains which mounted volumes may depend on the held user's key, or is "". It is read only if the key is to be revoked.
	Mounted string
}

// user looks up a cephx user by its name without the prefix "client.".
func (s state) user(name string) (auth.Entity, bool) {
	return auth.Find(s.Entities, "client."+name)
}

// heldUser returns the user that an object manages, or "". Rook does not record the name in the status. For an object from
// Rook, the name is therefore taken from the spec, but only if the spec has not changed since Rook reconciled it.
func heldUser(obj *cephv1.CephClient) string {
	generation := obj.Generation
	if obj.DeletionTimestamp != nil {
		generation-- // a deletion increments the generation
	}
	if obj.Status.Info[infoUser] == "" && obj.Status.ObservedGeneration >= max(generation, 1) {
		return obj.ClientName()
	}
	return obj.Status.Info[infoUser]
}

// holdsProvidersUser reports whether the held user belongs to the provider, that is, to whoever runs the external cluster.
func holdsProvidersUser(obj *cephv1.CephClient) bool { return obj.Status.Info[infoOwner] != "" }

// reserved reports whether Ceph or the operator needs the user, so that no CephClient may remove it.
func reserved(name string, cluster access.Cluster) bool {
	return refusal.ReservedClient(name, &cluster.Object.Spec) || "client."+name == cluster.Identity.User
}

// ownsSecret reports whether a Secret belongs to obj. It compares names and not UIDs, so that objects restored from a backup keep their Secrets.
func ownsSecret(obj *cephv1.CephClient, secret *corev1.Secret) bool {
	return secret != nil && slices.ContainsFunc(secret.OwnerReferences, func(r metav1.OwnerReference) bool {
		return (r.Kind == "CephClient" && r.Name == obj.Name) || r.Name == names.Anchor("CephClient", obj.Name)
	})
}

func (controller) New() *cephv1.CephClient { return &cephv1.CephClient{} }

func (c controller) Observe(ctx context.Context, obj *cephv1.CephClient, cluster access.Cluster) (observed state, err error) {
	observed.Now = kit.Now(ctx)
	if observed.Entities, err = auth.Recent(ctx, cluster.Recent()); err != nil {
		return observed, err
	}

	secrets := kube.CacheFirst(c.reader.Cache, c.reader.Live)
	if observed.Secret, err = kube.Lookup[corev1.Secret](ctx, secrets, kit.Key{Namespace: obj.Namespace, Name: obj.SecretName()}); err != nil {
		return observed, err
	}
	if name := obj.Status.Info[infoSecret]; name != "" && name != obj.SecretName() {
		if observed.Previous, err = kube.Lookup[corev1.Secret](ctx, secrets, kit.Key{Namespace: obj.Namespace, Name: name}); err != nil {
			return observed, err
		}
	}

	if observed.SecretIsFree, err = c.isFree(ctx, obj, observed.Secret); err != nil {
		return observed, err
	}
	if observed.SecretInUse, err = c.findSecretUsers(ctx, obj, observed); err != nil {
		return observed, err
	}

	name := obj.ClientName()
	user, _ := observed.user(name)

	// A change of the user, a deletion and a rotation each invalidate the held key, which mounted volumes may be using.
	revokesKey := heldUser(obj) != name || obj.DeletionTimestamp != nil || rotationWanted(obj, cluster, user)
	if revokesKey {
		if observed.Mounted, err = c.findMounts(ctx, obj, cluster); err != nil {
			return observed, err
		}
	} else if maps.Equal(user.Caps, obj.Spec.Caps) {
		return observed, nil // Ceph will not be changed, so the other clients do not matter
	}

	list, err := kube.List(ctx, c.reader.Cache, &cephv1.CephClientList{}, client.InNamespace(obj.Namespace), client.UnsafeDisableDeepCopy)
	if err != nil {
		return observed, err
	}
	observed.observeOthers(obj, list.Items)
	return observed, nil
}

// observeOthers sets the fields that depend on the other CephClients of the namespace. all may include obj.
func (s *state) observeOthers(obj *cephv1.CephClient, all []cephv1.CephClient) {
	desired := obj.ClientName()
	handedOver := false
	for i := range all {
		other := &all[i]
		if other.Name == obj.Name {
			continue
		}
		otherHoldsDesired := heldUser(other) == desired
		s.CreatedHere = s.CreatedHere || (otherHoldsDesired && !holdsProvidersUser(other))

		// A deleted CephClient gives way, so that a renamed one takes over the user with its key.
		if other.DeletionTimestamp != nil {
			continue
		}

		// The other object wants this object's desired user.
		competes := otherHoldsDesired || other.ClientName() == desired
		if competes && child.Precedes(other, obj, otherHoldsDesired, heldUser(obj) == desired) {
			s.Rival = kit.Name(other)
		}

		// The other object wants this object's held user, and may have recorded it already.
		if other.ClientName() == heldUser(obj) {
			s.Shared = true
			s.Heir = kit.Name(other)
			handedOver = handedOver || heldUser(other) == heldUser(obj)
		}
	}

	if handedOver {
		s.Heir = ""
	}
}

// isFree reports whether obj may take over a Secret that it does not own. That is so if obj replaces a deleted CephClient for
// the same user, and after a restore by a tool that drops owner references. secret may be nil.
func (c controller) isFree(ctx context.Context, obj *cephv1.CephClient, secret *corev1.Secret) (bool, error) {
	if secret == nil || ownsSecret(obj, secret) {
		return false, nil
	}

	// Only the Secret of a CephClient has the key under the user's name.
	name := obj.ClientName()
	// The Secret must publish the desired user's key as a CephClient does: only such a Secret has an entry named after the user.
	if string(secret.Data["userID"]) != name || len(secret.Data[name]) == 0 || secret.Type != secretType {
		return false, nil
	}

	// The Secret is free if it has no controller, or if that is a CephClient that is being deleted.
	owner := metav1.GetControllerOf(secret)
	if owner == nil {
		return true, nil
	}
	previousOwner, err := kube.Lookup[cephv1.CephClient](ctx, c.reader.Cache, kit.Key{Namespace: obj.Namespace, Name: owner.Name})
	return owner.Kind == "CephClient" && previousOwner != nil && previousOwner.DeletionTimestamp != nil, err
}

// findSecretUsers returns the volumes that need a Secret which a deletion or an edit of obj would remove.
func (c controller) findSecretUsers(ctx context.Context, obj *cephv1.CephClient, observed state) (consumers.List, error) {
	leaving := observed.Previous
	if leaving == nil && (obj.DeletionTimestamp != nil || obj.Spec.RemoveSecret) {
		leaving = observed.Secret
	}
	if !ownsSecret(obj, leaving) {
		return nil, nil
	}

	secret := corev1.SecretReference{Namespace: leaving.Namespace, Name: leaving.Name}
	return consumers.Volumes(ctx, c.reader.Live, func(pv *corev1.PersistentVolume) bool { return volumes.UsesSecret(pv, secret) })
}

func rotationWanted(obj *cephv1.CephClient, cluster access.Cluster, user auth.Entity) bool {
	return cephx.ClientRotationWanted(cluster.Object, obj.Spec.Security.CephX, obj.Status.Cephx, user.Key)
}

// findMounts returns why mounted volumes may depend on the held key, or "". If no volume names the key's Secret, the user's
// sessions are ignored: an application's key may have leaked, and must then be revocable while it is in use.
func (c controller) findMounts(ctx context.Context, obj *cephv1.CephClient, cluster access.Cluster) (string, error) {
	if heldUser(obj) == "" {
		return "", nil
	}

	key := volumes.Key{
		Entity: "client." + heldUser(obj),
		Secret: corev1.SecretReference{Namespace: obj.Namespace, Name: cmp.Or(obj.Status.Info[infoSecret], obj.SecretName())},
	}
	mounted, err := volumes.MountedWith(ctx, c.reader.Live, key.Secret)
	if len(mounted) == 0 {
		return "", err
	}
	return volumes.KeysInUse(ctx, c.reader.Live, cluster.Ceph, key)[key.Entity], nil
}

// revoke plans a change that invalidates the held key, or waits while mounted volumes may depend on that key.
func (s state) revoke(change ceph.Change) kit.Plan {
	if s.Mounted != "" {
		return kit.Plan{Wait: child.Blocked("KeyInUse", change.What+" would hang mounted volumes: "+s.Mounted, advice.Do("stop the pods that use them"))}
	}
	return kit.Plan{Do: []kit.Action{kit.IfStillPlanned(change)}}
}

func validate(obj *cephv1.CephClient, cluster access.Cluster, nameField string) error {
	if err := refusal.Client(obj, &cluster.Object.Spec); err != nil {
		return child.Refuse(err)
	}
	if obj.EntityName() == cluster.Identity.User {
		return kit.Terminal(nameField, "the operator connects as %s; choose another name", obj.EntityName())
	}

	if len(obj.Spec.Caps) == 0 {
		return kit.Terminal("spec.caps", "must not be empty; for example, set mon to \"profile rbd\"")
	}
	for _, daemon := range slices.Sorted(maps.Keys(obj.Spec.Caps)) {
		if strings.TrimSpace(obj.Spec.Caps[daemon]) == "" {
			return kit.Terminal("spec.caps."+daemon, "must not be empty; remove the entry to grant nothing")
		}
	}
	return nil
}

func (controller) Plan(obj *cephv1.CephClient, cluster access.Cluster, observed state) kit.Plan {
	name := obj.ClientName()
	nameField := "metadata.name"
	if obj.Spec.Name != "" {
		nameField = "spec.name"
	}
	if err := validate(obj, cluster, nameField); err != nil {
		return kit.Plan{Err: err}
	}

	// Nothing changes while the user or the Secret belongs to something else, or volumes need a Secret that an edit would remove.
	switch {
	case observed.Rival != "":
		return child.Conflict(nameField, "%s already belongs to %s", obj.EntityName(), observed.Rival)
	case observed.Secret != nil && !ownsSecret(obj, observed.Secret) && !observed.SecretIsFree && !obj.Spec.RemoveSecret:
		conflict := child.Conflict("spec.secretName", "Secret %s exists and does not belong to this CephClient", observed.Secret.Name)
		conflict.Wait.Remedy = advice.Do("set the field to another name")
		return conflict
	case len(observed.SecretInUse) > 0 && observed.Previous != nil:
		return kit.Plan{Wait: observed.SecretInUse.WaitToEdit("spec.secretName", "remove Secret "+observed.Previous.Name)}
	case len(observed.SecretInUse) > 0:
		return kit.Plan{Wait: observed.SecretInUse.WaitToEdit("spec.removeSecret", "remove Secret "+observed.Secret.Name)}
	}

	next := obj.DeepCopy()
	next.Status.Info = labels.Merge(obj.Status.Info, labels.Set{infoUser: name})
	user, exists := observed.user(name)

	// The object is new, or names another user now. The previous user is released before the new one is recorded.
	if heldUser(obj) != name {
		released := observed.planRelease(obj, cluster)
		if released.Pending() {
			return released
		}

		delete(next.Status.Info, infoRotating)
		delete(next.Status.Info, infoOwner)

		// A user that already exists in an external cluster is the provider's, unless another CephClient has created it.
		if exists && cluster.External() && !observed.CreatedHere {
			next.Status.Info[infoOwner] = "provider"
		}
		next.Status.Cephx = newKeyStatus(obj, cluster)
		if exists {
			next.Status.Cephx.KeyCephVersion = "" // an adopted key, which is not rotated
		}
		return child.Record(next, "configuring "+obj.EntityName())
	}

	if holdsProvidersUser(obj) && !exists {
		delete(next.Status.Info, infoOwner) // the provider has removed its user, so the next one is this object's
		return child.Record(next, "configuring "+obj.EntityName())
	}
	if holdsProvidersUser(obj) {
		// A key with other caps is not even published: it could give the application more than the spec asks for.
		if !maps.Equal(user.Caps, obj.Spec.Caps) || rotationWanted(obj, cluster, user) {
			return kit.Plan{Wait: child.ProvidersUser(nameField, user.Name)}
		}
	}

	if !exists {
		create := auth.Create(obj.EntityName(), obj.Spec.Caps, keyType(obj, cluster, observed))
		create.What += " (spec.caps, spec.security.cephx.keyType)"
		return kit.Plan{Do: []kit.Action{create}}
	}

	plan := planKey(next, cluster, observed, user)
	plan = kit.Join(plan, planSecret(next, observed, user))
	if !maps.Equal(user.Caps, obj.Spec.Caps) {
		update := auth.SetCaps(user.Name, obj.Spec.Caps)
		update.What += " (spec.caps)"
		plan.Do = append(plan.Do, update)
	}
	plan.Status = next
	return plan
}

// newKeyStatus returns the status of a key that is created now.
func newKeyStatus(obj *cephv1.CephClient, cluster access.Cluster) cephv1.CephxStatus {
	status := cephv1.CephxStatus{KeyGeneration: 1, KeyCephVersion: cluster.Object.Status.CephVersion.Version}
	if spec := obj.Spec.Security.CephX; spec.RotationWanted(status) {
		status.KeyGeneration = spec.KeyGeneration
	}
	return status
}

// keyType returns the cipher of a new key, or "" for Ceph's default. It is the first of these that is set: the one in the spec;
// for a user of the CSI driver, the cluster's cipher for CSI; the cipher of the current key, if the cluster still allows it.
// A rotation thus keeps the cipher, since the application may support no other.
func keyType(obj *cephv1.CephClient, cluster access.Cluster, observed state) string {
	if !cephx.Selectable(cluster.Object) {
		return ""
	}

	clusterCephX := cluster.Object.Spec.Security.CephX
	user, _ := observed.user(obj.ClientName())
	fallback := cephx.TypeOf(user.Key)
	if !cephx.Permitted(clusterCephX, fallback) {
		fallback = ""
	}
	if refusal.IsCSIUser(obj.ClientName()) || refusal.IsCSIUser(strings.TrimPrefix(obj.SecretName(), "rook-")) {
		fallback = cmp.Or(clusterCephX.CSI.KeyType, fallback)
	}
	return string(cmp.Or(obj.Spec.Security.CephX.KeyType, fallback))
}

// planKey plans the next step of a key rotation and updates the status of next. A rotation takes three reconciles: the first
// records a hash of the current key, the second replaces the key, and the third sees the new key and raises the generation.
func planKey(next *cephv1.CephClient, cluster access.Cluster, observed state, user auth.Entity) (plan kit.Plan) {
	status := &next.Status
	keyHash := names.Hash(user.Key.Reveal())[:12]
	rotate := auth.Rotate(user.Name, keyType(next, cluster, observed))
	rotate.What += " (spec.security.cephx)"

	version := pods.ServedVersion(cluster.Object, cluster.Pods.CephVersion)
	if next.Spec.Security.CephX.KeyType == cephv1.CephxKeyTypeAES256K && !version.Has(release.AES256K) {
		plan.Wait = kit.NeedsCeph("spec.security.cephx.keyType: aes256k", "19.2.6, 20.2.4")
	}

	oldKeyHash := status.Info[infoRotating]
	keyReplaced := oldKeyHash != "" && oldKeyHash != keyHash
	switch {
	case keyReplaced: // the third step; it comes first, because the rotation is still wanted until the generation is raised
		delete(status.Info, infoRotating)
		previous := status.Cephx.KeyGeneration
		status.Cephx = newKeyStatus(next, cluster)
		status.Cephx.KeyGeneration = max(status.Cephx.KeyGeneration, previous+1)
	case !rotationWanted(next, cluster, user):
		delete(status.Info, infoRotating)
	case !version.Has(release.AuthRotate):
		plan.Wait = kit.NeedsCeph("spec.security.cephx: key rotation", "19.2.3")
	case oldKeyHash == "": // the first step
		status.Info[infoRotating] = keyHash
		plan = child.Record(next, rotate.What)
	default: // the second step
		plan = observed.revoke(rotate)
	}

	status.Cephx.KeyType = cephx.TypeOf(user.Key)
	return plan
}

// planSecret writes the key to the Secret, or deletes the Secret if spec.removeSecret is set. It updates the status of next.
func planSecret(next *cephv1.CephClient, observed state, user auth.Entity) (plan kit.Plan) {
	// The status names the previous Secret until that is gone, so that its deletion is not forgotten.
	if ownsSecret(next, observed.Previous) {
		plan.Delete = []kit.Object{observed.Previous}
		plan.Next = time.Second
	} else if next.Spec.RemoveSecret {
		delete(next.Status.Info, infoSecret)
	} else {
		next.Status.Info[infoSecret] = next.SecretName()
	}

	if next.Spec.RemoveSecret {
		if ownsSecret(next, observed.Secret) {
			plan.Delete = append(plan.Delete, observed.Secret)
		}
		return plan
	}

	key := []byte(user.Key.Reveal())
	data := map[string][]byte{next.ClientName(): key}
	data["userID"] = []byte(next.ClientName())
	data["userKey"] = key
	secret := &corev1.Secret{
		Namespace:       next.Namespace,
		Name:            next.SecretName(),
		Annotations:     map[string]string{"cephx-keyring": ""},
		OwnerReferences: []metav1.OwnerReference{names.Owner(next, cephv1.SchemeGroupVersion.WithKind("CephClient"))},
		Type:            secretType,
		Data:            data,
	}
	former.KeepAdminKeys(secret, observed.Secret)
	plan.Apply = []kit.Object{secret}
	return plan
}

// TeardownSparesProvider implements child.SparesProvider.
func (controller) TeardownSparesProvider() {}

// Teardown revokes the user that the object holds, once no volume needs its Secret. The Secret is garbage collected.
func (controller) Teardown(obj *cephv1.CephClient, cluster access.Cluster, observed state) kit.Plan {
	if len(observed.SecretInUse) > 0 {
		secret := cmp.Or(observed.Previous, observed.Secret).Name
		remedy := advice.Do("delete them, or let a CephClient for the same user take over Secret %s with spec.secretName", secret)
		return kit.Plan{Wait: observed.SecretInUse.Blockers().Wait(remedy)}
	}

	// In an external cluster, only this object shows that its user is not the provider's. The heir must record that first.
	if observed.Heir != "" && cluster.External() && !holdsProvidersUser(obj) {
		return kit.Plan{Wait: &kit.Wait{
			Reason:  kit.ReasonInProgress,
			Message: "waiting for " + observed.Heir + " to take over the user",
			Remedy:  advice.Do("correct what that resource reports, or delete it"),
			For:     2 * time.Second,
		}}
	}

	plan := observed.planRelease(obj, cluster)
	left := obj.DeletionTimestamp.Add(revocationDelay).Sub(observed.Now)
	if len(plan.Do) > 0 && left > 0 {
		return kit.Plan{Wait: &kit.Wait{
			Reason:  reasonRevocationDelay,
			Message: "the key of client." + heldUser(obj) + " stays valid for one minute, in which another CephClient can take it over",
			Remedy:  kit.UndoDeletion(obj, cephv1.SchemeGroupVersion.WithKind("CephClient"), nil),
			For:     min(left, 5*time.Second),
		}}
	}
	return plan
}

// planRelease removes the user that obj holds from Ceph, unless the user is the provider's or something else needs it.
func (s state) planRelease(obj *cephv1.CephClient, cluster access.Cluster) kit.Plan {
	name := heldUser(obj)
	user, exists := s.user(name)
	if !exists || name == "" {
		return kit.Plan{}
	}
	if holdsProvidersUser(obj) {
		return kit.Plan{FinalEvents: []kit.Event{child.KeptByProvider("the user " + user.Name)}}
	}
	if s.Shared || reserved(name, cluster) {
		return kit.Plan{} // others depend on the user
	}
	return s.revoke(auth.Remove(user.Name))
}

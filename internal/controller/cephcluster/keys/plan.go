package keys

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/cephconf"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/release"
)

const (
	// poll is the requeue interval during a rotation. Ceph sends no event when a key is used.
	poll = 3 * time.Second
	// pollHeld is the requeue interval while a rotation waits for the user or for an upgrade.
	pollHeld = 30 * time.Second
	// resync is the requeue interval when no key waits for anything.
	resync = 10 * time.Minute
	// maxChangesPerReconcile limits the keys per reconcile. Each change to a key takes the mons up to a second.
	maxChangesPerReconcile = 10
)

// planner builds the plan of one reconcile.
type planner struct {
	// Observed supplies p.cluster, p.status, p.rotation, p.users, p.secrets and the other inputs.
	Observed
	plan kit.Plan
	// next is p.rotation with this plan's updates. It is saved after the verifications have succeeded.
	next cephx.Rotation
	// changes alter keys or their copies, and verifications log in with new keys. No change depends on another action.
	changes, verifications []kit.Action
	// hold is why no new daemon key may be issued, or nil.
	hold *kit.Wait
	// replacedGateway is the NVMe-oF user whose key this plan replaces, or "".
	replacedGateway string
}

// Plan implements kit.Controller.
func (*Controller) Plan(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	p := &planner{Observed: observed, next: observed.rotation}
	p.status = maps.Clone(p.status)

	// Observe leaves users nil if there is nothing to rotate. Only the status is written then.
	if p.users != nil {
		p.hold = p.whyNotRotateDaemons()
		p.planPeers()
		if p.rotationDue() {
			p.beginRotation()
		}

		// A new generation is saved before any key changes. Then the admin, the mons and the other daemons follow in turn:
		// planAdmin and planMons return true once their key is done.
		justBegun := p.next.Generation != p.rotation.Generation
		if !justBegun && p.planAdmin() && p.planMons() {
			p.planDaemons()
		}

		p.assemblePlan()
	}

	p.plan.Status = withStatus(cl, p.status)
	return p.plan
}

// assemblePlan orders the actions: the verifications, the record of their success, the removal of the probe user,
// and then the changes.
func (p *planner) assemblePlan() {
	p.plan.Next = resync
	p.plan.Do = p.verifications
	// A plan that was made from an outdated identity or record could revoke a key that is in use.
	p.plan.IfUnchanged = slices.Clone(p.cluster.Sources)

	record := &corev1.ConfigMap{
		Namespace: p.cluster.Pods.Namespace, Name: cephx.RotationRecord.Name(), OwnerReferences: []metav1.OwnerReference{p.cluster.Pods.Owner},
		Data: cephx.RotationRecord.DataOver(p.record, p.next),
	}

	// The record is created only once it has content, because its existence makes the operator compare all keyring Secrets with Ceph.
	if p.record != nil {
		record.ResourceVersion = p.record.ResourceVersion
		p.plan.IfUnchanged = append(p.plan.IfUnchanged, p.record)
		if !maps.Equal(record.Data, p.record.Data) {
			p.plan.Do = append(p.plan.Do, kit.Apply{Object: record})
		}
	} else if !maps.Equal(record.Data, cephx.RotationRecord.Data(cephx.Rotation{})) {
		p.plan.Do = append(p.plan.Do, kit.Create{Object: record})
	}

	// The probe user has a copy of a real key, so it must not outlast the verification. An interrupted reconcile may have left it behind.
	_, probeExists := p.users[probeUser]
	probeLeftOver := probeExists && p.record != nil
	if probeLeftOver || len(p.verifications) > 0 {
		p.plan.Do = append(p.plan.Do, auth.Remove(probeUser))
	}

	if len(p.changes) > 0 {
		p.plan.Do = append(p.plan.Do, kit.Each(p.changes))
	}
}

// rotating returns a wait that ends by itself.
func rotating(format string, args ...any) *kit.Wait {
	return &kit.Wait{Reason: ReasonRotating, Message: fmt.Sprintf(format, args...), For: poll}
}

// held returns a wait that needs the user.
func held(remedy advice.Remedy, format string, args ...any) *kit.Wait {
	return &kit.Wait{Reason: ReasonHeld, Message: fmt.Sprintf(format, args...), Remedy: remedy, Severity: cephv1.Blocked, For: pollHeld}
}

// whyNotRotate returns why the keys of a field of spec.security.cephx cannot be rotated now, or nil.
func (p *planner) whyNotRotate(field string, spec cephv1.CephxConfig) *kit.Wait {
	field = "spec.security.cephx." + field
	version, _ := release.ParseLabel(p.cluster.Pods.CephVersion)
	keyType := spec.KeyType

	switch {
	case !cephx.Enabled(spec):
		return held(advice.Do("set it to KeyGeneration to finish"), "%s.keyRotationPolicy was disabled during a rotation", field)
	case !version.Has(release.AuthRotate):
		return held(advice.Do("upgrade Ceph to "+release.Advised), "%s: rotation needs Ceph 19.2.3", field)
	case keyType != "" && !cephx.Permitted(p.spec(), keyType):
		return held(advice.Do("change one of them"), "%s.keyType: %s is not in spec.security.cephx.allowedCiphers", field, keyType)
	case keyType == cephv1.CephxKeyTypeAES256K && !version.Has(release.AES256K):
		return held(advice.Do("upgrade Ceph to "+release.Advised), "%s.keyType: %s needs Ceph 19.2.6 or 20.2.4", field, keyType)
	}

	// During an upgrade, the spec's version says nothing about the daemons that still run the old one.
	daemonsTooOld := !pods.ServedVersion(p.cluster.Object, p.cluster.Pods.CephVersion).Has(release.AuthRotate)
	keyTypesNotReady := version.Has(release.AES256K) && (!cephx.Selectable(p.cluster.Object) || p.defaultType() == "")
	if daemonsTooOld || keyTypesNotReady {
		return &kit.Wait{Reason: rollout.ReasonOrder, Message: "keys are rotated once all daemons run Ceph " + version.String(), For: pollHeld}
	}

	return nil
}

// whyNotRotateDaemons returns why no new key may be issued to the admin or a daemon now, or nil.
func (p *planner) whyNotRotateDaemons() *kit.Wait {
	if w := p.whyNotRotate("daemon", p.spec().Daemon); w != nil {
		return w
	}

	// A daemon gets its new key only by restarting, so no key is issued while the operator cannot restart every daemon.
	if rollout.Paused(p.cluster.Object) {
		return held(rollout.Resume(p.cluster.Object), "keys are not rotated while restarts are paused")
	}
	if len(p.unadopted) > 0 {
		return held(advice.Do("remove the label "+names.DoNotReconcileLabel+" from them and their resources, if they have it"),
			"keys are not rotated until these Deployments are adopted: %s", kit.Few(p.unadopted))
	}

	// A pending key always has the mons' default type, so the mons must have the desired type before any key is created.
	have := p.defaultType()
	want := cmp.Or(cephx.DaemonKeyType(p.spec()), have)
	monsAreReady := want == have && p.monsAccept(want)
	if have != "" && !monsAreReady {
		return rotating("waiting for the mons to create and accept %s keys", want)
	}
	return nil
}

// defaultType returns the type of pending keys, or "" if Ceph knows only one.
func (p *planner) defaultType() cephv1.CephxKeyType {
	return cephv1.CephxKeyType(p.quorum.Monmap.PreferredCipher.Name)
}

func (p *planner) monsAccept(t cephv1.CephxKeyType) bool {
	return slices.Contains(p.quorum.Monmap.AllowedCiphers, cephmon.Cipher{Name: string(t)})
}

// beginRotation starts a new generation. It records every key as retired, even the pending ones of an unfinished rotation.
func (p *planner) beginRotation() {
	p.plan.Await(cmp.Or(p.hold, rotating("starting to rotate the daemons' cephx keys")))
	if p.hold != nil {
		return
	}

	var existing []ceph.Secret
	for _, user := range p.users {
		existing = append(existing, user.Key, user.PendingKey)
	}

	next := &p.next
	next.Generation = p.spec().Daemon.KeyGeneration
	next.CephVersion = p.cluster.Pods.CephVersion
	next.WithMons = cephx.Selectable(p.cluster.Object) // older mons read their key only from a file
	next.Retired = cephx.Fingerprints{}.With(existing...)

	// A daemon may already run with a verified key of the unfinished rotation, so these keys stay verified. All others are forgotten.
	next.Verified = cephx.Fingerprints{}.With(slices.DeleteFunc(existing, func(key ceph.Secret) bool { return !p.rotation.Verified.Has(key) })...)

	p.plan.Events = append(p.plan.Events, kit.Event{Reason: ReasonRotating, Message: fmt.Sprintf("rotating the daemon keys to generation %d", next.Generation)})
}

// markRotated records in the status that a group's keys are rotated. key is any one of them, and gives their type.
func (p *planner) markRotated(g group, key ceph.Secret) {
	if p.rotation.Generation > p.status[g].KeyGeneration {
		p.status[g] = cephv1.CephxStatus{KeyGeneration: p.rotation.Generation, KeyCephVersion: p.rotation.CephVersion, KeyType: cephx.TypeOf(key)}
	}
}

// addChange plans an action, and returns a wait that describes it.
func (p *planner) addChange(a kit.Action) *kit.Wait {
	p.changes = append(p.changes, a)
	return rotating("%s", a)
}

// addVerification plans a login with a key, and returns a wait that describes it.
func (p *planner) addVerification(entity string, key ceph.Secret) *kit.Wait {
	a := verify{Entity: entity, Key: key}
	p.verifications = append(p.verifications, a)
	p.next.Verified = p.next.Verified.With(key)
	return rotating("%s", a)
}

// needsKey reports whether a user's next key is yet to be created or verified.
func (p *planner) needsKey(user auth.Entity) bool {
	return p.rotation.Retired.Has(user.Key) && !p.rotation.Verified.Has(user.PendingKey)
}

// issueKey plans the next step for a user that needsKey: it creates a pending key, or verifies the one that exists.
func (p *planner) issueKey(user auth.Entity) *kit.Wait {
	switch {
	case p.hold != nil:
		return p.hold
	case user.PendingKey.IsZero():
		return p.addChange(auth.CreatePending(user.Name))

	// A pending key may date from before a change of the default type. Its type cannot be changed, so it is created again.
	case p.defaultType() != "" && cephx.TypeOf(user.PendingKey) != p.defaultType():
		return p.addChange(auth.ClearPending(user.Name))
	}

	return p.addVerification(user.Name, user.PendingKey)
}

// planAdmin plans the next step for the admin key, and reports whether none is left. The old and the new key are
// both valid when the Secret changes, so the operator is never locked out.
func (p *planner) planAdmin() bool {
	user := p.users[p.cluster.Identity.User]
	desired := p.rotation.Key(user) // the pending key once it is verified, otherwise the current key
	inSecret := p.cluster.Identity.Key

	// The order of the cases is the order of the steps.
	switch {
	// 1. Create a pending key and verify it. Volumes and gateways that use the admin key would lose their access, so they
	// hold the rotation before it changes anything.
	case p.needsKey(user) && p.hold == nil && user.PendingKey.IsZero():
		p.plan.Await(p.addChange(kit.Confirmed{Check: adminUnused{Key: user.Key}, Then: auth.CreatePending(user.Name)}))
	case p.needsKey(user):
		p.plan.Await(p.issueKey(user))

	// 2. Save the new key while the old one is still valid. A crash then cannot lock the operator out.
	case p.rotation.Verified.Has(desired) && !desired.Equal(inSecret):
		p.plan.Await(p.addChange(kit.Confirmed{Check: adminUnused{Key: inSecret}, Then: saveIdentity{Entity: user.Name, Key: desired}}))

	// 3. Only now revoke the old key.
	case !desired.Equal(user.Key):
		p.plan.Await(p.addChange(auth.CommitPending(user.Name)))

	default:
		p.markRotated(admin, desired)
		return true
	}
	return false
}

// planMons plans the next step for the mons' key, and reports whether none is left. That key has no pending stage,
// but each mon in quorum learns the new one from the mon database. The mons restart before other keys change, because
// a gateway whose shared key was revoked works only until it has to reconnect.
func (p *planner) planMons() bool {
	if !p.rotation.WithMons {
		return true
	}

	// The status alone is not enough: a restored backup may bring back an old key, with which no new mon could join.
	identityIsCurrent := p.users[monUser].Key.Equal(p.cluster.Identity.Mon)
	if p.status[mons].KeyGeneration >= p.rotation.Generation && identityIsCurrent {
		return true
	}

	var wait *kit.Wait
	key := p.users[monUser].Key
	secret := p.secrets[identity.MonsKeyring]

	// The order of the cases is the order of the steps.
	switch {
	// 1. Replace the key. A mon that is out of quorum would miss the change, and could not rejoin with the old key.
	case p.rotation.Retired.Has(key):
		wait = cmp.Or(p.hold, awaitMons(p.quorum))
		if wait == nil {
			wait = p.addChange(kit.Confirmed{Check: fullQuorum{}, Then: auth.Rotate(monUser, string(p.defaultType()))})
		}

	// 2. Save the new key at once, because the mons' keyring Secret is derived from the identity.
	case !identityIsCurrent:
		wait = p.addChange(saveIdentity{Entity: monUser, Key: key})

	// 3. Verify the key before any mon restarts with it.
	case !p.rotation.Verified.Has(key):
		wait = p.addVerification(monUser, key)

	// 4. Wait for the keyring Secret, so that no mon restarts with the old key.
	case !secretHasKey(secret, monUser, key):
		wait = rotating("waiting for the new key in Secret %s", identity.MonsKeyring)

	// 5. Record the version of that Secret, which makes the mon controller restart the mons.
	default:
		p.next.MonKeyring = cephx.Version(secret)
		for _, m := range p.quorum.Monmap.Mons {
			if d := p.deployments["rook-ceph-mon-"+m.Name]; d != nil && !runsWithSecret(d, secret) {
				wait = cmp.Or(wait, rotating("waiting for mon.%s to restart with the new key", m.Name))
			}
		}
		wait = cmp.Or(wait, awaitMons(p.quorum))
		if wait == nil {
			p.markRotated(mons, key)
		}
	}

	p.plan.Await(wait)
	return wait == nil
}

func awaitMons(q cephmon.Quorum) *kit.Wait {
	if absent := q.Absent(); len(absent) > 0 {
		return rotating("waiting for %s to join the quorum", kit.Few(absent))
	}
	return nil
}

func secretHasKey(secret *corev1.Secret, entity string, key ceph.Secret) bool {
	return secret != nil && key.Equal(ceph.NewSecret(cephconf.Keys(string(secret.Data["keyring"]))[entity]))
}

// runsWithSecret reports whether a Deployment has rolled out with the current version of a keyring Secret.
func runsWithSecret(d *appsv1.Deployment, secret *corev1.Secret) bool {
	return d.Spec.Template.Annotations[podspec.KeyAnnotation] == cephx.Version(secret) && kube.RolledOut(d)
}

// planPeers replaces the key of RBD mirroring peers at once. It keeps its type by default, because
// the peer may run an older Ceph.
func (p *planner) planPeers() {
	spec := p.spec().RBDMirrorPeer
	key := p.users[peerUser].Key
	status := p.status[peers]
	begun := p.rotation.PeerGeneration > status.KeyGeneration
	hold := p.whyNotRotate("rbdMirrorPeer", spec)

	keyType := cmp.Or(spec.KeyType, cephx.TypeOf(key))

	// A Ceph that knows only one key type must not be asked for a type.
	if p.defaultType() == "" {
		keyType = ""
	}

	// The first case finishes a rotation. The others start one: the old key is recorded in one reconcile and replaced in the next.
	switch {
	// The key has been replaced. That is reported even if the spec has changed since, because it cannot be undone.
	case begun && !p.rotation.PeerRetired.Has(key):
		p.status[peers] = cephv1.CephxStatus{KeyGeneration: p.rotation.PeerGeneration, KeyCephVersion: p.cluster.Pods.CephVersion, KeyType: cephx.TypeOf(key)}

	case !cephx.ClientRotationWanted(p.cluster.Object, spec, status, key):
		return

	case hold != nil:
		p.plan.Await(hold)

	// The old key is recorded before it is replaced. Every `auth rotate` makes another key, so a reconcile that is
	// repeated must be able to tell that the key has changed.
	case !begun:
		p.next.PeerGeneration = max(spec.KeyGeneration, status.KeyGeneration+1)
		p.next.PeerRetired = cephx.Fingerprints{}.With(key)
		p.plan.Await(rotating("starting to rotate the cephx key for RBD mirroring peers"))

	default:
		p.plan.Await(p.rotateAtOnce(peerUser, keyType))
	}
}

// rotateAtOnce replaces a key without the pending stage, in which the key's type could not be chosen.
func (p *planner) rotateAtOnce(entity string, keyType cephv1.CephxKeyType) *kit.Wait {
	if keyType != "" && !p.monsAccept(keyType) {
		return rotating("waiting for the mons to accept %s keys for %s", keyType, entity)
	}
	return p.addChange(auth.Rotate(entity, string(keyType)))
}

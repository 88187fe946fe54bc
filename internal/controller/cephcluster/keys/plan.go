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
	// Ceph sends no event when a key is used.
	poll     = 3 * time.Second
	pollHeld = 30 * time.Second
	resync   = 10 * time.Minute
	// maxChangesPerReconcile limits the keys per reconcile. Each change to a key takes the mons up to a second.
	maxChangesPerReconcile = 10
)

// planner builds the plan of one reconcile.
type planner struct {
	Observed
	plan kit.Plan
	// next is the rotation as it is saved after the verifications.
	next cephx.Rotation
	// changes are independent of each other and of the verifications.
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
	if p.users != nil {
		p.hold = p.checkMayRotateDaemons()
		p.planPeers()
		if p.due() {
			p.beginRotation()
		}
		// A new generation is saved before any key changes. Then each group waits for the previous one.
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
	p.plan.IfUnchanged = slices.Clone(p.cluster.Sources)
	record := &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: p.cluster.Pods.Namespace, Name: cephx.RotationRecord.Name(), OwnerReferences: []metav1.OwnerReference{p.cluster.Pods.Owner},
		},
		Data: cephx.RotationRecord.Data(p.next),
	}
	if p.record != nil {
		record.ResourceVersion = p.record.ResourceVersion
		p.plan.IfUnchanged = append(p.plan.IfUnchanged, p.record)
		if !maps.Equal(record.Data, p.record.Data) {
			p.plan.Do = append(p.plan.Do, kit.Apply{Object: record})
		}
	} else if !maps.Equal(record.Data, cephx.RotationRecord.Data(cephx.Rotation{})) {
		p.plan.Do = append(p.plan.Do, kit.Create{Object: record})
	}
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
func held(hint, format string, args ...any) *kit.Wait {
	return &kit.Wait{Reason: ReasonHeld, Message: fmt.Sprintf(format, args...), Hint: hint, Blocked: true, For: pollHeld}
}

// checkMayRotate returns why the keys of a field of spec.security.cephx cannot be rotated now, or nil.
func (p *planner) checkMayRotate(field string, spec cephv1.CephxConfig) *kit.Wait {
	field = "spec.security.cephx." + field
	version, _ := release.ParseLabel(p.cluster.Pods.CephVersion)
	t := spec.KeyType
	switch {
	case !cephx.Enabled(spec):
		return held("set it to KeyGeneration to finish", "%s.keyRotationPolicy was disabled during a rotation", field)
	case !version.Has(release.AuthRotate):
		return held("upgrade Ceph to "+release.Advised, "%s: rotation needs Ceph 19.2.3", field)
	case t != "" && !cephx.Permitted(p.spec(), t):
		return held("change one of them", "%s.keyType: %s is not in spec.security.cephx.allowedCiphers", field, t)
	case t == cephv1.CephxKeyTypeAES256K && !version.Has(release.AES256K):
		return held("upgrade Ceph to "+release.Advised, "%s.keyType: %s needs Ceph 19.2.6 or 20.2.4", field, t)
	}
	daemonsTooOld := !pods.ServedVersion(p.cluster.Object, p.cluster.Pods.CephVersion).Has(release.AuthRotate)
	keyTypesNotReady := version.Has(release.AES256K) && (!cephx.Selectable(p.cluster.Object) || p.defaultType() == "")
	if daemonsTooOld || keyTypesNotReady {
		return &kit.Wait{Reason: rollout.ReasonOrder, Message: "keys are rotated once all daemons run Ceph " + version.String(), For: pollHeld}
	}
	return nil
}

func (p *planner) checkMayRotateDaemons() *kit.Wait {
	if w := p.checkMayRotate("daemon", p.spec().Daemon); w != nil {
		return w
	}
	if rollout.Paused(p.cluster.Object) {
		return held("remove the annotation "+names.PauseRolloutAnnotation, "keys are not rotated while restarts are paused")
	}
	if len(p.unadopted) > 0 {
		return held("remove the label "+names.DoNotReconcileLabel+" from them and their resources; if none has it, run kubectl castellan why cluster",
			"keys are not rotated until these Deployments are adopted: %s", kit.Few(p.unadopted))
	}
	have := p.defaultType()
	if want := cmp.Or(cephx.DaemonKeyType(p.spec()), have); have != "" && (want != have || !p.monsAccept(want)) {
		return rotating("waiting for the mons to create and accept %s keys; see status.components.config", want)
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
	var all []ceph.Secret
	for _, e := range p.users {
		all = append(all, e.Key, e.PendingKey)
	}
	r := &p.next
	r.Generation = p.spec().Daemon.KeyGeneration
	r.CephVersion = p.cluster.Pods.CephVersion
	r.WithMons = cephx.Selectable(p.cluster.Object) // older mons read their key only from a file
	r.Retired = cephx.Fingerprints{}.With(all...)
	r.Verified = cephx.Fingerprints{}.With(slices.DeleteFunc(all, func(key ceph.Secret) bool { return !p.rotation.Verified.Has(key) })...)
	p.plan.Events = append(p.plan.Events, kit.Event{Reason: ReasonRotating, Message: fmt.Sprintf("rotating the daemon keys to generation %d", r.Generation)})
}

// markRotated records in the status that a group's keys are rotated. key is any one of them, and gives their type.
func (p *planner) markRotated(g group, key ceph.Secret) {
	if p.rotation.Generation > p.status[g].KeyGeneration {
		p.status[g] = cephv1.CephxStatus{KeyGeneration: p.rotation.Generation, KeyCephVersion: p.rotation.CephVersion, KeyType: cephx.TypeOf(key)}
	}
}

func (p *planner) addChange(a kit.Action) *kit.Wait {
	p.changes = append(p.changes, a)
	return rotating("%s", a)
}

func (p *planner) addVerification(entity string, key ceph.Secret) *kit.Wait {
	a := verify{entity, key}
	p.verifications = append(p.verifications, a)
	p.next.Verified = p.next.Verified.With(key)
	return rotating("%s", a)
}

// needsKey reports whether a user's next key is yet to be created or verified.
func (p *planner) needsKey(e auth.Entity) bool {
	return p.rotation.Retired.Has(e.Key) && !p.rotation.Verified.Has(e.PendingKey)
}

// issueKey plans the next step for a user that needsKey.
func (p *planner) issueKey(e auth.Entity) *kit.Wait {
	switch {
	case p.hold != nil:
		return p.hold
	case e.PendingKey.IsZero():
		return p.addChange(auth.CreatePending(e.Name))
	case p.defaultType() != "" && cephx.TypeOf(e.PendingKey) != p.defaultType():
		return p.addChange(auth.ClearPending(e.Name))
	}
	return p.addVerification(e.Name, e.PendingKey)
}

// planAdmin plans the next step for the admin key, and reports whether none is left. The old and the new key are
// both valid when the Secret changes, so the operator is never locked out.
func (p *planner) planAdmin() bool {
	e := p.users[p.cluster.Identity.User]
	key := p.rotation.Key(e)
	switch {
	case p.needsKey(e) && p.hold == nil && e.PendingKey.IsZero():
		p.plan.Await(p.addChange(kit.Confirmed{Check: adminUnused{e.Key}, Then: auth.CreatePending(e.Name)}))
	case p.needsKey(e):
		p.plan.Await(p.issueKey(e))
	case p.rotation.Verified.Has(key) && !key.Equal(p.cluster.Identity.Key):
		p.plan.Await(p.addChange(kit.Confirmed{Check: adminUnused{p.cluster.Identity.Key}, Then: saveIdentity{e.Name, key}}))
	case !key.Equal(e.Key):
		p.plan.Await(p.addChange(auth.CommitPending(e.Name)))
	default:
		p.markRotated(admin, key)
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
	var w *kit.Wait
	key := p.users[monUser].Key
	secret := p.secrets[identity.MonsKeyring]
	switch {
	case p.rotation.Retired.Has(key):
		w = cmp.Or(p.hold, awaitMons(p.quorum))
		if w == nil {
			w = p.addChange(kit.Confirmed{Check: fullQuorum{}, Then: auth.Rotate(monUser, string(p.defaultType()))})
		}
	case !identityIsCurrent:
		w = p.addChange(saveIdentity{monUser, key})
	case !p.rotation.Verified.Has(key):
		w = p.addVerification(monUser, key)
	case !secretHasKey(secret, monUser, key):
		w = rotating("waiting for the new key in Secret %s", identity.MonsKeyring)
	default:
		p.next.MonKeyring = cephx.Version(secret)
		for _, m := range p.quorum.Monmap.Mons {
			if d := p.deployments["rook-ceph-mon-"+m.Name]; d != nil && !runsWithSecret(d, secret) {
				w = cmp.Or(w, rotating("waiting for mon.%s to restart with the new key", m.Name))
			}
		}
		w = cmp.Or(w, awaitMons(p.quorum))
		if w == nil {
			p.markRotated(mons, key)
		}
	}
	p.plan.Await(w)
	return w == nil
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
	hold := p.checkMayRotate("rbdMirrorPeer", spec)
	keyType := cmp.Or(spec.KeyType, cephx.TypeOf(key))
	if p.defaultType() == "" {
		keyType = ""
	}
	switch {
	case begun && !p.rotation.PeerRetired.Has(key):
		p.status[peers] = cephv1.CephxStatus{KeyGeneration: p.rotation.PeerGeneration, KeyCephVersion: p.cluster.Pods.CephVersion, KeyType: cephx.TypeOf(key)}
	case !cephx.ClientRotationWanted(p.cluster.Object, spec, status, key):
		return
	case hold != nil:
		p.plan.Await(hold)
	case !begun:
		p.next.PeerGeneration = max(spec.KeyGeneration, status.KeyGeneration+1)
		p.next.PeerRetired = cephx.Fingerprints{}.With(key)
		p.plan.Await(rotating("starting to rotate the cephx key for RBD mirroring peers"))
	default:
		p.plan.Await(p.rotateAtOnce(peerUser, keyType))
	}
}

// rotateAtOnce replaces a key without the pending stage, in which the key's type could not be chosen.
func (p *planner) rotateAtOnce(entity string, t cephv1.CephxKeyType) *kit.Wait {
	if t != "" && !p.monsAccept(t) {
		return rotating("waiting for the mons to accept %s keys for %s; see status.components.config", t, entity)
	}
	return p.addChange(auth.Rotate(entity, string(t)))
}

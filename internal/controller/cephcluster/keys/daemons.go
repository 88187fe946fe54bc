package keys

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	nodespec "github.com/castellan-storage/castellan/internal/controller/nodedaemon/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/cephconf"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// gatewayPrefix, followed by the name of an NVMe-oF gateway's Deployment, is the gateway's Ceph user.
const gatewayPrefix = "client.nvmeof."

// planDaemons advances the keys of the OSDs, those in the operator's keyring Secrets, and Ceph's
// unused bootstrap keys. The operator does not own any other user, and leaves its key alone.
func (p *planner) planDaemons() {
	var waits []*kit.Wait
	unfinished := map[group]bool{}
	sampleKey := map[group]ceph.Secret{} // any one key of each group, for the key type in the status

	// advance plans the next step of one user, and notes what the user waits for.
	advance := func(keyGroup group, user auth.Entity, planStep func() *kit.Wait) {
		// Ceph does not have this user, so there is no key to rotate.
		if user.Name == "" {
			return
		}

		changesBefore := p.changes
		verificationsBefore := p.verifications
		verifiedBefore := p.next.Verified
		if wait := planStep(); wait != nil {
			waits = append(waits, wait)
			unfinished[keyGroup] = true
		}
		sampleKey[keyGroup] = user.Key

		// If this reconcile already had its maximum of actions, the step's actions are undone. Its wait still counts.
		if len(changesBefore)+len(verificationsBefore) >= maxChangesPerReconcile {
			p.changes = changesBefore
			p.verifications = verificationsBefore
			p.next.Verified = verifiedBefore
		}
	}

	secrets := p.secretsByUser()
	for _, name := range slices.Sorted(maps.Keys(secrets)) {
		advance(groupOf(name), p.users[name], func() *kit.Wait { return p.planUser(p.users[name], secrets[name]) })
	}
	for _, osd := range p.osds {
		advance(osds, p.users[ceph.OSDName(osd.ID)], func() *kit.Wait { return p.planOSD(osd) })
	}

	// A group reports the new generation only when all of its old keys are revoked.
	for _, g := range []group{mgrs, osds, crashCollectors, exporters} {
		if !unfinished[g] {
			p.markRotated(g, sampleKey[g])
		}
	}

	if p.rotation.Generation > 0 {
		p.next.Remaining = len(waits)
	}

	// There may be thousands of waits. Report the first that ends by itself, and the first that is blocked.
	for _, blocked := range []bool{false, true} {
		if i := slices.IndexFunc(waits, func(w *kit.Wait) bool { return w.NeedsPerson() == blocked }); i >= 0 {
			wait := *waits[i]
			wait.Message += fmt.Sprintf(" (keys left: %d)", len(waits))
			p.plan.Await(&wait)
		}
	}
}

// secretsByUser maps the users to rotate, other than the admin, mons and OSDs, to their keyring Secrets.
// Ceph's unused bootstrap users map to nil.
func (observed *Observed) secretsByUser() map[string]*corev1.Secret {
	byUser := map[string]*corev1.Secret{}
	for _, kind := range []string{"mds", "mgr", "rbd", "rbd-mirror", "rgw"} {
		byUser["client.bootstrap-"+kind] = nil
	}

	for _, name := range slices.Sorted(maps.Keys(observed.secrets)) {
		if secret := observed.secrets[name]; secret.Labels["app"] != osdspec.KeyringApp {
			for user := range cephconf.Keys(string(secret.Data["keyring"])) {
				byUser[user] = secret
			}
		}
	}

	// The keyrings also hold the keys of the mons and the admin, which planMons and planAdmin rotate in their own ways.
	delete(byUser, monUser)
	delete(byUser, observed.cluster.Identity.User)
	return byUser
}

func groupOf(user string) group {
	switch {
	case strings.HasPrefix(user, "mgr."):
		return mgrs
	case user == nodespec.CrashUser().Entity:
		return crashCollectors
	case user == nodespec.ExporterUser().Entity:
		return exporters
	}
	return ungrouped
}

// planUser plans the next step for a user's key. It returns what the key waits for, or nil if it is done.
// secret is the user's keyring Secret, or nil for an unused bootstrap user.
func (p *planner) planUser(user auth.Entity, secret *corev1.Secret) *kit.Wait {
	// No daemon uses this key, so it needs no pending stage.
	if secret == nil {
		if !p.rotation.Retired.Has(user.Key) {
			return nil
		}
		return p.rotateAtOnceUnlessHeld(user.Name, p.defaultType())
	}

	desired := p.rotation.Key(user)
	pods := slices.Clone(p.pods[secret.Name])

	// These users log in only now and then, and their controllers write the Secret only once. The rotation cannot wait for
	// their login, so it waits only for the running pods that have started with an older version of the Secret.
	logsInRarely := slices.Contains([]string{nodespec.CrashSecret, nodespec.ExporterSecret, osdspec.BootstrapSecret}, secret.Name)
	if logsInRarely {
		version := cephx.Version(secret)
		pods = slices.DeleteFunc(pods, func(pod *corev1.Pod) bool {
			return pod.Status.Phase != corev1.PodRunning || pod.DeletionTimestamp != nil || pod.Annotations[podspec.KeyAnnotation] == version
		})
	}

	slices.SortFunc(pods, func(a, b *corev1.Pod) int { return cmp.Compare(a.Name, b.Name) })

	if p.needsKey(user) {
		return p.planNewKey(user, secret, pods)
	}

	// The new key has yet to be delivered, if there is one. The order of the cases matters.
	switch {
	// No other controller updates the Secret of a user that logs in rarely.
	case logsInRarely && !secretHasKey(secret, user.Name, desired):
		return p.addChange(kit.Apply{Object: cephx.Secret(p.cluster.Pods, cephx.User{Entity: user.Name, Secret: secret.Name}, desired)})
	case !secretHasKey(secret, user.Name, desired):
		return rotating("waiting for the new key in Secret %s", secret.Name)

	// The daemon has logged in with the new key, which has revoked the old one, or the key was never retired.
	case desired.Equal(user.Key):
		return nil

	// A pod may still run with the old key, and would lose its access if the operator revoked that key.
	case len(pods) > 0:
		return rotating("waiting for %s (pod %s) to restart and log in with the new key", user.Name, pods[0].Name)
	}

	// No pod needs the old key any more, and no login may come to revoke it. The Secret is checked live first, so that a
	// pod that starts later cannot get a revoked key.
	check := delivered{Secret: secret.Name, Entity: user.Name, Key: desired}
	return p.addChange(kit.Confirmed{Check: check, Then: auth.CommitPending(user.Name)})
}

// planNewKey issues a new key to a user that needs one. pods may still use the old key from secret.
func (p *planner) planNewKey(user auth.Entity, secret *corev1.Secret, pods []*corev1.Pod) *kit.Wait {
	switch {
	// A running prepare Job still needs the old bootstrap key.
	case secret.Name == osdspec.BootstrapSecret && len(pods) > 0:
		return rotating("%s waits for pod %s to finish", user.Name, pods[0].Name)

	// The restart of an NFS server must not coincide with an MDS failover: see awaitMDSs in package nfs.
	case strings.HasPrefix(user.Name, "client.nfs-ganesha.") && p.mdsKeysLeft():
		return rotating("%s waits for the keys of the MDSs", user.Name)

	// A pending key can have only the default type, so a gateway that needs another type loses its old key at once.
	case p.typeFor(user.Name) != p.defaultType():
		return p.replaceGateway(user.Name)
	}
	return p.issueKey(user)
}

// mdsKeysLeft reports whether an MDS of the operator has yet to log in with its new key.
func (p *planner) mdsKeysLeft() bool {
	for name := range p.secretsByUser() {
		user := p.users[name]
		unfinished := p.needsKey(user) || !p.rotation.Key(user).Equal(user.Key)
		if strings.HasPrefix(user.Name, "mds.") && unfinished {
			return true
		}
	}
	return false
}

// replaceGateway revokes the key of a running NVMe-oF gateway. That stops the gateway, so it needs the disruption budget.
// The budget cannot see a gateway that still runs with a revoked key, so all others must run with their current keys.
func (p *planner) replaceGateway(entity string) *kit.Wait {
	answer := p.gatewayStops[entity]
	if wait := answer.Refusal; wait != nil {
		kept := kit.Wait{Problem: wait.Problem, For: poll}
		kept.Message = "the key of " + entity + " is kept: " + wait.Message
		return &kept
	}

	for _, name := range slices.Sorted(maps.Keys(p.deployments)) {
		other := p.users[gatewayPrefix+name]
		secret := p.secrets[name+"-keyring"]
		if other.Name == "" || other.Name == entity {
			continue
		}

		revokedInThisPlan := other.Name == p.replacedGateway
		runsCurrentKey := secretHasKey(secret, other.Name, other.Key) && runsWithSecret(p.deployments[name], secret)
		if revokedInThisPlan || !runsCurrentKey {
			return rotating("%s waits for Deployment %s to be ready with its current key", entity, name)
		}
	}

	p.replacedGateway = entity

	// The budget is claimed only if the key is in fact replaced, and not while the rotation waits.
	changesBefore := len(p.changes)
	wait := p.rotateAtOnceUnlessHeld(entity, p.typeFor(entity))
	if len(p.changes) > changesBefore {
		p.plan.Apply = append(p.plan.Apply, answer.Claim...)
	}
	return wait
}

// rotateAtOnceUnlessHeld is rotateAtOnce, unless p.hold forbids new keys.
func (p *planner) rotateAtOnceUnlessHeld(entity string, keyType cephv1.CephxKeyType) *kit.Wait {
	if p.hold != nil {
		return p.hold
	}
	return p.rotateAtOnce(entity, keyType)
}

// typeFor returns the type of a user's next key. NVMe-oF gateways bring their own Ceph libraries.
func (p *planner) typeFor(user string) cephv1.CephxKeyType {
	if p.defaultType() != "" && strings.HasPrefix(user, gatewayPrefix) {
		return cephx.CSIKeyType(p.spec(), slices.Collect(maps.Values(p.users)))
	}
	return p.defaultType()
}

// planOSD plans the next step for an OSD's keys. It returns what they wait for, or nil if they are done. Besides its own
// user, an encrypted OSD has a lockbox user, with which it fetches the key that unlocks its disk.
func (p *planner) planOSD(osd cephosd.OSD) *kit.Wait {
	user := p.users[ceph.OSDName(osd.ID)]
	lockbox := p.users[cephconf.Lockbox(osd.UUID)]
	deployment := p.deployments[osdspec.Name(osd.ID)]
	secret := p.secrets[osdspec.KeyringName(osd.UUID)]
	verified := p.rotation.Verified
	needKey := slices.DeleteFunc([]auth.Entity{lockbox, user}, func(e auth.Entity) bool { return !p.needsKey(e) })
	hasVerifiedPending := verified.Has(user.PendingKey) || verified.Has(lockbox.PendingKey)

	diskIsCurrent := secret == nil || secret.Annotations[names.KeyVersionOnDiskAnnotation] == cephx.Version(secret)

	// The order of the cases matters: an OSD that is done must not hold the rotation, even if it is unmanaged or down.
	switch {
	case len(needKey) == 0 && !hasVerifiedPending && diskIsCurrent:
		return nil

	// The operator cannot restart this OSD, so the OSD could not get a new key.
	case deployment != nil && osdspec.Replacing(deployment.Annotations):
		return held(nil, "%s is being replaced or removed", user.Name) // that operation reports its own remedy
	case deployment == nil || kube.Skipped(deployment):
		remedy := advice.Do("remove the label " + names.DoNotReconcileLabel + " if it is set, or attach the OSD's disk").
			Then("only if that is gone for good, remove the OSD")
		return held(remedy, "%s is not managed by the operator", user.Name)

	case len(needKey) > 0 && !hasVerifiedPending:
		// Both keys are published together, so that the OSD restarts once.
		if i := slices.IndexFunc(needKey, func(e auth.Entity) bool { return e.PendingKey.IsZero() }); i >= 0 {
			return p.issueKey(needKey[i])
		}
		var wait *kit.Wait
		for _, entity := range needKey {
			wait = p.issueKey(entity)
		}
		return wait

	// The remaining steps need a running OSD: it logs in with the new key, and then writes that key to its disk.
	case !bool(osd.Up) || !kube.RolledOut(deployment):
		return rotating("waiting for %s to be up", user.Name)
	}

	// The OSD's login makes its pending key the current one. The lockbox's new key stays pending until it is committed below.
	loggedInWithNewKey := secretHasKey(secret, user.Name, user.Key) && !verified.Has(user.PendingKey)
	hasNewLockboxKey := secretHasKey(secret, lockbox.Name, lockbox.PendingKey) && runsWithSecret(deployment, secret)

	switch {
	case !loggedInWithNewKey, hasVerifiedPending && !hasNewLockboxKey:
		return rotating("waiting for %s to restart and log in with the new key", user.Name)
	case hasVerifiedPending:
		// The lockbox user logs in only to unlock the disk, so its key must be committed explicitly.
		check := delivered{Secret: secret.Name, Entity: lockbox.Name, Key: lockbox.PendingKey}
		return p.addChange(kit.Confirmed{Check: check, Then: auth.CommitPending(lockbox.Name)})
	}

	// The disk gets the key last, when it is the only valid one. A rebuild of the mons reads it from there.
	return p.addChange(storeOnDisk{OSD: user.Name, Key: user.Key, Secret: secret.Name, Version: cephx.Version(secret)})
}

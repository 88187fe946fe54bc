package keys

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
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

// gatewayPrefix and the name of its Deployment form the user of an NVMe-oF gateway.
const gatewayPrefix = "client.nvmeof."

// planDaemons advances the keys of the OSDs, those in the operator's keyring Secrets, and Ceph's
// unused bootstrap keys. All other users are somebody else's.
func (p *planner) planDaemons() {
	var waits []*kit.Wait
	unfinished := map[group]bool{}
	sample := map[group]ceph.Secret{}
	add := func(g group, e auth.Entity, step func() *kit.Wait) {
		if e.Name == "" {
			return
		}
		changes := p.changes
		verifications := p.verifications
		verified := p.next.Verified
		if w := step(); w != nil {
			waits = append(waits, w)
			unfinished[g] = true
		}
		sample[g] = e.Key
		// Once the batch is full, a step only supplies its wait, and its actions are dropped.
		if len(changes)+len(verifications) >= maxChangesPerReconcile {
			p.changes = changes
			p.verifications = verifications
			p.next.Verified = verified
		}
	}
	secrets := p.secretsByUser()
	for _, name := range slices.Sorted(maps.Keys(secrets)) {
		add(groupOf(name), p.users[name], func() *kit.Wait { return p.planUser(p.users[name], secrets[name]) })
	}
	for _, o := range p.osds {
		add(osds, p.users[ceph.OSDName(o.ID)], func() *kit.Wait { return p.planOSD(o) })
	}
	for _, g := range []group{mgrs, osds, crashCollectors, exporters} {
		if !unfinished[g] {
			p.markRotated(g, sample[g])
		}
	}
	if p.rotation.Generation > 0 {
		p.next.Remaining = len(waits)
	}
	if len(waits) == 0 {
		return
	}
	// There may be thousands of waits. Report the first that ends by itself, and the first that is blocked.
	for _, blocked := range []bool{false, true} {
		if i := slices.IndexFunc(waits, func(w *kit.Wait) bool { return w.Blocked == blocked }); i >= 0 {
			w := *waits[i]
			w.Message += fmt.Sprintf(" (keys left: %d)", len(waits))
			p.plan.Await(&w)
		}
	}
}

// secretsByUser maps the users to rotate, other than the admin, mons and OSDs, to their keyring Secrets.
// Ceph's unused bootstrap users map to nil.
func (s *Observed) secretsByUser() map[string]*corev1.Secret {
	out := map[string]*corev1.Secret{}
	for _, kind := range []string{"mds", "mgr", "rbd", "rbd-mirror", "rgw"} {
		out["client.bootstrap-"+kind] = nil
	}
	for _, name := range slices.Sorted(maps.Keys(s.secrets)) {
		if secret := s.secrets[name]; secret.Labels["app"] != osdspec.KeyringApp {
			for user := range cephconf.Keys(string(secret.Data["keyring"])) {
				out[user] = secret
			}
		}
	}
	delete(out, monUser)
	delete(out, s.cluster.Identity.User)
	return out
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

// planUser returns what a user's key waits for, or nil if it is done.
func (p *planner) planUser(e auth.Entity, secret *corev1.Secret) *kit.Wait {
	if secret == nil {
		if !p.rotation.Retired.Has(e.Key) {
			return nil
		}
		return p.rotateAtOnceUnlessHeld(e.Name, p.defaultType())
	}
	key := p.rotation.Key(e)
	pods := slices.Clone(p.pods[secret.Name])
	// These users log in only now and then, and their controllers write the Secret only once.
	logsInRarely := slices.Contains([]string{nodespec.CrashSecret, nodespec.ExporterSecret, osdspec.BootstrapSecret}, secret.Name)
	if logsInRarely {
		version := cephx.Version(secret)
		pods = slices.DeleteFunc(pods, func(pod *corev1.Pod) bool {
			return pod.Status.Phase != corev1.PodRunning || pod.DeletionTimestamp != nil || pod.Annotations[podspec.KeyAnnotation] == version
		})
	}
	slices.SortFunc(pods, func(a, b *corev1.Pod) int { return cmp.Compare(a.Name, b.Name) })
	switch {
	case p.needsKey(e) && secret.Name == osdspec.BootstrapSecret && len(pods) > 0:
		return rotating("%s waits for pod %s to finish", e.Name, pods[0].Name)
	case p.needsKey(e) && strings.HasPrefix(e.Name, "client.nfs-ganesha.") && p.mdsKeysLeft():
		// Their restart must not coincide with an MDS failover: see awaitMDSs in package nfs.
		return rotating("%s waits for the keys of the MDSs", e.Name)
	case p.needsKey(e) && p.typeFor(e.Name) != p.defaultType():
		return p.replaceGateway(e.Name)
	case p.needsKey(e):
		return p.issueKey(e)
	case logsInRarely && !secretHasKey(secret, e.Name, key):
		return p.addChange(kit.Apply{Object: cephx.Secret(p.cluster.Pods, cephx.User{Entity: e.Name, Secret: secret.Name}, key)})
	case !secretHasKey(secret, e.Name, key):
		return rotating("waiting for the new key in Secret %s", secret.Name)
	case key.Equal(e.Key):
		return nil
	case len(pods) > 0:
		return rotating("waiting for %s (pod %s) to restart and log in with the new key", e.Name, pods[0].Name)
	}
	return p.addChange(kit.Confirmed{Check: delivered{secret.Name, e.Name, key}, Then: auth.CommitPending(e.Name)})
}

// mdsKeysLeft reports whether an MDS of the operator has yet to log in with its new key.
func (p *planner) mdsKeysLeft() bool {
	for name := range p.secretsByUser() {
		if e := p.users[name]; strings.HasPrefix(e.Name, "mds.") && (p.needsKey(e) || !p.rotation.Key(e).Equal(e.Key)) {
			return true
		}
	}
	return false
}

// replaceGateway revokes the key of a running NVMe-oF gateway. That stops the gateway, so it needs the disruption budget.
// The budget cannot see a gateway that still runs with a revoked key, so all others must run with their current keys.
func (p *planner) replaceGateway(entity string) *kit.Wait {
	answer := p.gatewayStops[entity]
	if w := answer.Refusal; w != nil {
		return &kit.Wait{Reason: w.Reason, Message: "the key of " + entity + " is kept: " + w.Message, Hint: w.Hint, Blocked: w.Blocked, For: poll}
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
	changes := len(p.changes)
	w := p.rotateAtOnceUnlessHeld(entity, p.typeFor(entity))
	if len(p.changes) > changes {
		p.plan.Apply = append(p.plan.Apply, answer.Claim...)
	}
	return w
}

func (p *planner) rotateAtOnceUnlessHeld(entity string, t cephv1.CephxKeyType) *kit.Wait {
	if p.hold != nil {
		return p.hold
	}
	return p.rotateAtOnce(entity, t)
}

// typeFor returns the type of a user's next key. NVMe-oF gateways bring their own Ceph libraries.
func (p *planner) typeFor(user string) cephv1.CephxKeyType {
	if p.defaultType() != "" && strings.HasPrefix(user, gatewayPrefix) {
		return cephx.CSIKeyType(p.spec(), slices.Collect(maps.Values(p.users)))
	}
	return p.defaultType()
}

// planOSD returns what an OSD's keys wait for, or nil if they are done.
func (p *planner) planOSD(o cephosd.OSD) *kit.Wait {
	e := p.users[ceph.OSDName(o.ID)]
	lockbox := p.users[cephconf.Lockbox(o.UUID)]
	d := p.deployments[osdspec.Name(o.ID)]
	secret := p.secrets[osdspec.KeyringName(o.UUID)]
	verified := p.rotation.Verified
	unissued := slices.DeleteFunc([]auth.Entity{lockbox, e}, func(e auth.Entity) bool { return !p.needsKey(e) })
	pending := verified.Has(e.PendingKey) || verified.Has(lockbox.PendingKey)
	diskIsCurrent := secret == nil || secret.Annotations[names.KeyVersionOnDiskAnnotation] == cephx.Version(secret)
	switch {
	case len(unissued) == 0 && !pending && diskIsCurrent:
		return nil
	case d == nil || kube.Skipped(d):
		return held("remove the label "+names.DoNotReconcileLabel+" if it is set, or attach the OSD's disk; only if that is gone for good, remove the OSD",
			"%s is not managed by the operator", e.Name)
	case len(unissued) > 0 && !pending:
		// Both keys are published together, so that the OSD restarts once.
		if i := slices.IndexFunc(unissued, func(e auth.Entity) bool { return e.PendingKey.IsZero() }); i >= 0 {
			return p.issueKey(unissued[i])
		}
		var w *kit.Wait
		for _, user := range unissued {
			w = p.issueKey(user)
		}
		return w
	case !bool(o.Up) || !kube.RolledOut(d):
		return rotating("waiting for %s to be up", e.Name)
	}
	loggedInWithNewKey := secretHasKey(secret, e.Name, e.Key) && !verified.Has(e.PendingKey)
	hasNewLockboxKey := secretHasKey(secret, lockbox.Name, lockbox.PendingKey) && runsWithSecret(d, secret)
	switch {
	case !loggedInWithNewKey, pending && !hasNewLockboxKey:
		return rotating("waiting for %s to restart and log in with the new key", e.Name)
	case pending:
		// The lockbox user logs in only to unlock the disk, so its key must be committed explicitly.
		return p.addChange(kit.Confirmed{Check: delivered{secret.Name, lockbox.Name, lockbox.PendingKey}, Then: auth.CommitPending(lockbox.Name)})
	}
	return p.addChange(storeOnDisk{e.Name, e.Key, secret.Name, cephx.Version(secret)})
}

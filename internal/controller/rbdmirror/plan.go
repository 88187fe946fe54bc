package rbdmirror

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/rbd"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/validate/refusal"
)

const (
	// peerClient is the user in this cluster's token. rbd uses the same one.
	peerClient = "rbd-mirror-peer"
	// slowPoll is the longest time between two reconciles of a mirrored location.
	slowPoll = 5 * time.Minute
)

// plan returns the status of a location and the next changes to its mirroring.
func (s state) plan(obj kit.Object, cluster access.Cluster) kit.Plan {
	mirroring := fieldsOf(obj)

	// These cases need nothing from Ceph. A PoolID of 0 means that the location was not read.
	switch {
	case !mirroring.enabled && s.Local.PoolID == 0:
		return clearStatus(obj)
	case s.Rival != "":
		return child.Conflict("spec.mirroring", "%s already mirrors %s", s.Rival, s.At)
	case s.Level.WholePool && s.Pool.Spec.IsErasureCoded(): // the field has no effect, which the condition SettingsIgnored reports
		return clearStatus(obj)
	case s.Pool != nil && s.Pool.Spec.IsErasureCoded():
		return child.Invalid(kit.Terminal("spec.mirroring", "pool %s is erasure coded; mirror the replicated pool that holds the images' metadata", s.At.Pool))
	case s.Local.PoolID == 0 && s.Pool != nil && s.validate(cluster) != nil: // an invalid spec is reported without waiting for the location
		return child.Invalid(s.validate(cluster))
	case s.Local.PoolID == 0:
		return kit.Plan{Wait: &kit.Wait{Reason: ReasonNotReady, Message: s.At.String() + " is not Ready", For: 2 * time.Second}}
	}

	report := s.report(obj, cluster)
	if !mirroring.enabled {
		return s.planDisabling(obj, report)
	}
	if err := s.validate(cluster); err != nil {
		return kit.Join(report, child.Invalid(err))
	}

	// The status says that mirroring is managed before Ceph changes, so that removing spec.mirroring undoes it.
	if !mirroring.managed() {
		return child.Record(report.Status, "enabling mirroring")
	}

	wasPaired := s.HadMirroredImages || mirroring.lastInfo().Remote != nil
	modePlan := s.planMode(wasPaired)

	// Ceph takes peers only once the pool is mirrored. Until then, the record keeps the peer that it has.
	peerPlan := kit.Plan{}
	peerSite := s.Local.Record.Peer
	if s.Local.PoolMirroring.Mode != images.ModeDisabled {
		peerPlan, peerSite = s.planPeer()
	}

	saveRecords, scheduleChanges := s.planSchedules(peerSite)
	if s.Local.Mirroring.MirrorsImages() {
		saveRecords = append(saveRecords, s.planImagesRecord()...)
	}

	plan := kit.Join(report, s.planToken(cluster), kit.Plan{Do: saveRecords, Wait: cmp.Or(modePlan.Wait, peerPlan.Wait)})
	// The peer comes before the schedules, so that it does not wait for the mgr.
	plan.Do = append(plan.Do, peerPlan.Do...)
	if s.Level.WholePool {
		plan.Do = slices.Concat(plan.Do, modePlan.Do, scheduleChanges)
	} else {
		// A namespace must lose its schedules before it leaves mode image.
		plan.Do = slices.Concat(plan.Do, scheduleChanges, modePlan.Do)
	}
	return plan
}

func (s state) validate(cluster access.Cluster) error {
	if err := refusal.RemoteNamespace(s.RemoteNamespace); err != nil {
		return err
	}

	version, _ := release.ParseLabel(cluster.Pods.CephVersion)
	beforeCeph20 := !version.AtLeast(release.V(20, 0, 0))
	switch {
	case s.Mode == "":
		return kit.Terminal("spec.mirroring.mode", "it is required when mirroring is enabled; use image, pool or init-only")
	case beforeCeph20 && s.Mode == images.ModeInitOnly:
		return kit.Terminal("spec.mirroring.mode", "init-only needs Ceph 20 or later")
	case beforeCeph20 && s.RemoteNamespace != s.At.Namespace:
		return kit.Terminal("spec.mirroring.remoteNamespace", "another name needs Ceph 20 or later")
	case !s.Level.WholePool && !s.Pool.Spec.Mirroring.Enabled:
		return kit.Terminal("spec.mirroring", "CephBlockPool %s must set spec.mirroring.enabled", s.Pool.Name)
	case !s.Level.WholePool && s.Mode != images.ModeImage && len(s.DesiredRecord.Schedules) > 0:
		return kit.Terminal("spec.mirroring.snapshotSchedules", "they need mode image")
	}

	for i, schedule := range s.DesiredRecord.Schedules {
		field := fmt.Sprintf("spec.mirroring.snapshotSchedules[%d]", i)
		if schedule.Minutes() == 0 {
			return kit.Terminal(field+".interval", "%q is not a positive number followed by m, h or d", schedule.Interval)
		}
		if _, ok := schedule.Start(); !ok {
			return kit.Terminal(field+".startTime", "%q is not a time of day such as 14:00 or 14:00:00-05:00", schedule.StartTime)
		}
	}
	return nil
}

// startsMirroring reports whether the desired mode newly exposes the location to the peer's daemons.
func (s state) startsMirroring() bool {
	return s.Mode != s.Local.Mirroring.Mode && !s.Local.Mirroring.MirrorsImages()
}

// orphansBlocker blocks a pairing that would make rbd-mirror delete images. It returns nil if there are none.
func (s state) orphansBlocker() *kit.Wait {
	if len(s.Orphans) == 0 {
		return nil
	}
	return child.Blocked(ReasonOrphans,
		"spec.mirroring: rbd-mirror would delete what may be the last copies of images, because the other site lacks them: "+kit.Few(s.Orphans),
		advice.Do("keep them by promoting each with --force at the site that has them").Guide("guides/disaster-recovery.md#after-a-disaster"))
}

// mirroredImagesBlocker blocks a change of field that would stop the mirroring of images. It returns nil if there are none.
func (s state) mirroredImagesBlocker(field string) *kit.Wait {
	var names []string
	for _, image := range s.Local.Mirroring.Images {
		names = append(names, s.imageName(image.ID))
	}
	slices.Sort(names)
	if len(names) == 0 {
		return nil
	}

	return child.Blocked(ReasonInUse, fmt.Sprintf("%s: cannot stop mirroring %s, which has mirrored images: %s", field, s.At, kit.Few(names)),
		advice.Do("restore the value to keep the images at both sites").
			Then("to keep them at one, make them primary there and disable their mirroring there, which deletes the other site's copies").
			Guide("guides/disaster-recovery.md#retire-a-site"))
}

// planMode plans the next step to the desired mode and remote namespace. wasPaired means that a peer may hold copies.
//
// Two kinds of steps can destroy data, and wait while they would. Starting to mirror lets the daemons delete copies whose
// primary image is missing, as after the loss of a pool. Ceasing to mirror deletes the copies of the mirrored images.
func (s state) planMode(wasPaired bool) (plan kit.Plan) {
	have := s.Local.Mirroring
	setMode := rbd.SetMirroring(s.At, s.Mode, s.RemoteNamespace)
	remoteNamespaceChanges := have.MirrorsImages() && have.RemoteNamespace != s.RemoteNamespace
	poolNotMirrored := !s.Level.WholePool && s.Local.PoolMirroring.Mode == images.ModeDisabled

	switch {
	case have.Mode == s.Mode && !remoteNamespaceChanges:
		return plan
	case !s.ownsMode() || poolNotMirrored: // the CephBlockPool has to act first
		plan.Wait = &kit.Wait{
			Reason:  ReasonNotReady,
			Message: "CephBlockPool " + s.Pool.Name + " has not set up mirroring yet",
			For:     5 * time.Second,
		}
	case s.startsMirroring() && s.PeerProblem != nil: // the peer may still be paired with a pool that was lost
		plan.Wait = s.PeerProblem
	case s.startsMirroring() && wasPaired && s.Remote == nil: // mirroring was lost, and the peer cannot be searched for orphans
		plan.Wait = child.Blocked(ReasonOrphans, "spec.mirroring: "+s.At.String()+" has lost its mirroring, and the peer, which cannot be read, "+
			"may delete the last copies of its images if that resumes",
			advice.Do("keep them by promoting each with --force at the peer").Guide("guides/disaster-recovery.md#after-a-disaster").And(pairRemedy).
				Then("turning spec.mirroring off and on skips this check, and the peer then deletes the copies that are not promoted"))
	case s.startsMirroring():
		plan.Wait = s.orphansBlocker()
	case s.Mode == images.ModeInitOnly: // this mode mirrors no images of the default namespace
		plan.Wait = s.mirroredImagesBlocker("spec.mirroring.mode")
	case remoteNamespaceChanges:
		// Ceph changes the remote namespace only while no image can be mirrored. This step turns mirroring off,
		// and the next reconcile turns it on with the new namespace.
		off := images.ModeDisabled
		if s.Level.WholePool {
			off = images.ModeInitOnly
		}
		plan.Wait = s.mirroredImagesBlocker("spec.mirroring.remoteNamespace")
		setMode = rbd.SetMirroring(s.At, off, "")
	}

	if plan.Wait == nil {
		plan.Do = []kit.Action{kit.IfStillPlanned(setMode)}
	}
	return plan
}

// peerEntry returns the entry, in the local pool's list of peers, of the peer that was read as s.Remote, or nil.
func (s state) peerEntry() *images.Peer {
	source := s.Local.PoolMirroring.Source()
	if s.Remote == nil {
		return nil
	}

	// If the peer accepted the key that the daemons use, it is the daemons' source, whatever its name. Otherwise the name
	// decides.
	readWithDaemonKey := s.SecretToken.Key.IsZero() || s.SecretToken.Key.Equal(s.DaemonToken.Key)
	if source != nil && readWithDaemonKey {
		return source
	}

	for _, peer := range s.Local.PoolMirroring.Peers {
		if peer.SiteName == s.Remote.Site.Name || peer.SiteName == s.Remote.Site.FSID {
			return &peer
		}
	}
	return nil
}

// peerChanges returns the actions that add the peer in the Secret to the pool, or update its entry. s.Remote must be set.
func (s state) peerChanges() (do []kit.Action) {
	peer := s.peerEntry()
	switch {
	case s.SecretToken.Key.IsZero():
		return nil
	case peer == nil:
		return []kit.Action{rbd.ImportPeer(s.At.Pool, s.SecretToken, s.Direction)}
	}

	if !s.DaemonToken.Key.Equal(s.SecretToken.Key) || s.DaemonToken.MonHost != s.SecretToken.MonHost {
		do = append(do, rbd.SetPeerCredentials(s.Local.PoolID, *peer, s.SecretToken))
	}
	if peer.ClientName != s.SecretToken.User() {
		do = append(do, rbd.SetPeer(s.At.Pool, *peer, "client", s.SecretToken.User()))
	}

	// If the peer copies from this site too, its daemon sets the direction to rx-tx whenever it connects. That value is then
	// accepted as well as the Secret's, so that the two do not keep overwriting each other.
	direction := s.Direction
	if s.Remote.PoolMirroring.Source() != nil {
		direction = images.BothWays
	}
	if peer.Direction != direction && peer.Direction != s.Direction {
		do = append(do, rbd.SetPeer(s.At.Pool, *peer, "direction", direction))
	}
	return do
}

// planPeer plans the pool's peer and returns the site name to record.
// A peer is added, changed or replaced only after the Secret's token has proved to work.
func (s state) planPeer() (plan kit.Plan, site string) {
	site = s.Local.Record.Peer               // the peer that came from the spec earlier, if any
	source := s.Local.PoolMirroring.Source() // the peer that the local daemons copy from
	entry := s.peerEntry()
	specHasPeer := len(s.secretNames()) > 0
	sourceCameFromSpec := source != nil && source.SiteName == site
	sourceIsAnotherPeer := source != nil && (entry == nil || entry.UUID != source.UUID)
	if !specHasPeer && !sourceCameFromSpec {
		site = "" // the recorded peer is gone, and so leaves the record
	}

	// The order matters: the cases that add or replace a peer come after all those in which the peer is unusable or unsafe.
	switch {
	case !specHasPeer && sourceCameFromSpec: // the Secret was removed from the spec
		plan.Do = []kit.Action{kit.IfStillPlanned(rbd.RemovePeer(s.At.Pool, *source))}
	case s.PeerProblem != nil:
		plan.Wait = s.PeerProblem
	case s.Remote == nil && len(s.Local.PoolMirroring.Peers) == 0:
		plan.Wait = peerWait(ReasonNoPeer, pairRemedy, "pool %s has no peer", s.At.Pool)
	case s.Remote == nil:
		return plan, site // one-way mirroring, for which only the peer has credentials
	case s.Remote.PoolMirroring.Mode == images.ModeDisabled:
		plan.Wait = peerWait(ReasonPeerDisabled, advice.Do("set spec.mirroring.enabled there"),
			"mirroring of pool %s is not enabled at peer %s", s.At.Pool, s.Remote.Site.Name)
	case len(s.Orphans) > 0:
		plan.Wait = s.orphansBlocker()
	case sourceIsAnotherPeer && sourceCameFromSpec: // the Secret has a new peer; the old one goes first, as Ceph supports only one
		plan.Do = []kit.Action{kit.IfStillPlanned(rbd.RemovePeer(s.At.Pool, *source))}
	case sourceIsAnotherPeer: // a peer that was added by hand is never removed
		plan.Wait = peerWait(ReasonPeerConflict, s.removalRemedy(source), "pool %s already has the peer %s, which did not come from this field",
			s.At.Pool, source.SiteName)
	default:
		plan.Do = s.peerChanges()

		// The peer from the Secret is recorded under the name that the pool's entry has, or is about to get.
		if !s.SecretToken.Key.IsZero() {
			site = s.Remote.Site.Name
			if entry != nil {
				site = entry.SiteName
			}
		}

		// The message is replaced, because peerWait would attribute this problem to the field of the Secrets.
		if s.Mode != images.ModeInitOnly && !s.mirroredBack() {
			plan.Wait = peerWait(ReasonPeerDisabled, advice.Do("check spec.mirroring there, and remoteNamespace on both sides"), "")
			plan.Wait.Message = fmt.Sprintf("spec.mirroring: peer %s does not mirror its %s with %s",
				s.Remote.Site.Name, images.Location{Pool: s.At.Pool, Namespace: s.RemoteNamespace}, s.At)
		}
	}
	return plan, site
}

// removalRemedy tells the user how to remove a peer that was added by hand.
func (s state) removalRemedy(peer *images.Peer) advice.Remedy {
	return advice.Do("remove it; both sites keep their images, but no longer copy them").
		Plugin(s.Pool.Namespace, "rbd mirror pool peer remove %s %s", s.At.Pool, peer.UUID)
}

// mirroredBack reports whether the counterpart at the peer is mirrored with this location.
func (s state) mirroredBack() bool {
	return s.Remote != nil && s.Remote.Mirroring.MirrorsImages() && s.Remote.Mirroring.RemoteNamespace == s.At.Namespace
}

// planSchedules returns two lists of actions. save updates the location's record, with peerSite as its peer, and do changes
// the snapshot schedules. New schedules are added before old ones are removed, so that there is no gap.
func (s state) planSchedules(peerSite string) (save, do []kit.Action) {
	have := s.Schedules[s.Level]
	next := s.DesiredRecord
	next.Peer = peerSite
	next.Schedules = slices.Clone(s.DesiredRecord.Schedules)

	for _, schedule := range s.DesiredRecord.Schedules {
		if !schedule.In(have) {
			do = append(do, rbd.AddSchedule(s.At.Pool, s.Level, schedule))
		}
	}
	for _, schedule := range have {
		if schedule.In(s.Local.Record.Schedules) && !schedule.In(s.DesiredRecord.Schedules) {
			do = append(do, rbd.RemoveSchedule(s.At.Pool, s.Level, schedule))
			next.Schedules = append(next.Schedules, schedule) // it stays in the record until Ceph no longer has it
		}
	}

	if !reflect.DeepEqual(next, s.Local.Record) {
		save = []kit.Action{recordOf(s.At.Pool, s.Level).Save(next)}
	}
	if s.At.Namespace != "" && s.Local.Mirroring.Mode != images.ModeImage {
		return save, nil // the mgr accepts a namespace's schedules only in mode image
	}
	return save, do
}

// tokenSecret returns the name of the Secret that publishes this cluster's token for the pool.
func (s state) tokenSecret() string { return "pool-peer-token-" + s.Pool.Name }

// peerKey returns the key in this cluster's token, which is empty until the user exists.
func (s state) peerKey() ceph.Secret {
	user, _ := auth.Find(s.Entities, "client."+peerClient)
	return user.Key
}

// planToken creates the Ceph user for peers and publishes this cluster's token in two Secrets: one named after the pool, and
// one after the cluster. The token is the same for all pools.
func (s state) planToken(cluster access.Cluster) (plan kit.Plan) {
	if !s.Level.WholePool {
		return plan
	}

	user := cephx.User{Entity: "client." + peerClient, Caps: auth.Caps{"mon": "profile rbd-mirror-peer", "osd": "profile rbd"}}
	if cephx.Selectable(cluster.Object) {
		user.KeyType = string(cluster.Object.Spec.Security.CephX.RBDMirrorPeer.KeyType)
	}
	_, plan.Do = cephx.Plan(cluster.Pods, s.Entities, []cephx.User{user})
	if s.peerKey().IsZero() {
		return plan
	}

	token := rbd.Token{
		FSID:      s.Local.Site.FSID,
		ClientID:  peerClient,
		Key:       s.peerKey(),
		MonHost:   cluster.List.MonHost(),
		Namespace: s.Pool.Namespace,
	}
	secret := func(name, key, value string) *corev1.Secret {
		return cephx.Opaque(cluster.Pods, name, map[string][]byte{"token": []byte(token.Encode().Reveal()), key: []byte(value)})
	}
	poolSecret := secret(s.tokenSecret(), "pool", s.Pool.Name)
	poolSecret.OwnerReferences = podspec.ChildOwners("CephBlockPool", s.Pool)
	plan.Apply = []kit.Object{poolSecret, secret("cluster-peer-token-"+cluster.Object.Name, "cluster", cluster.Object.Name)}
	return plan
}

// planDisabling turns off the mirroring of a location, and then clears its status. It changes nothing while images, RADOS
// namespaces or a peer that was added by hand depend on the mirroring. report is the plan that writes the current status.
func (s state) planDisabling(obj kit.Object, report kit.Plan) kit.Plan {
	field := "spec.mirroring"
	if s.Level.WholePool {
		field += ".enabled"
	}

	if s.ownsMode() {
		report.Await(s.mirroredImagesBlocker(field))
	}
	if len(s.MirroredNamespaces) > 0 {
		report.Await(child.Blocked(ReasonInUse, fmt.Sprintf("%s: pool %s has mirrored RADOS namespaces: %s", field, s.At, kit.Few(s.MirroredNamespaces)),
			advice.Do("remove their spec.mirroring first")))
	}
	if report.Wait != nil {
		return report
	}

	// Peers that only receive do not count, because their daemons register them.
	source := s.Local.Mirroring.Source()
	hasManualPeer := source != nil && source.SiteName != s.Local.Record.Peer
	if s.Level.WholePool && hasManualPeer {
		report.Wait = child.Blocked(ReasonPeerConflict, fmt.Sprintf("%s: disabling would drop the peer %s, which did not come from %s",
			field, source.SiteName, peersField), s.removalRemedy(source))
		return report
	}

	save, do := s.planSchedules("")
	if s.ownsMode() && s.Local.Mirroring.Mode != images.ModeDisabled {
		for _, peer := range s.Local.Mirroring.Peers { // Ceph refuses to disable mirroring while there are peers
			do = append(do, kit.IfStillPlanned(rbd.RemovePeer(s.At.Pool, peer)))
		}
		do = append(do, kit.IfStillPlanned(rbd.SetMirroring(s.At, images.ModeDisabled, "")))
	}
	report.Do = slices.Concat(do, save, s.planImagesRecord())
	if len(report.Do) > 0 {
		return report
	}

	// Nothing is left to undo in Ceph.
	cleared := clearStatus(obj)
	if s.Level.WholePool {
		cleared.Delete = []kit.Object{&corev1.Secret{Namespace: s.Pool.Namespace, Name: s.tokenSecret()}}
	}
	return cleared
}

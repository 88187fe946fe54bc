package rbdmirror

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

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
	slowPoll   = 5 * time.Minute
)

func (s state) plan(obj kit.Object, cluster access.Cluster) kit.Plan {
	mirroring := fieldsOf(obj)
	switch {
	case !mirroring.enabled && s.Local.PoolID == 0:
		return clearStatus(obj)
	case s.Rival != "":
		return child.Conflict("spec.mirroring", "%s already mirrors %s", s.Rival, s.At)
	case s.Level.WholePool && s.Pool.Spec.IsErasureCoded(): // unhandled.OfChild reports it
		return clearStatus(obj)
	case s.Pool != nil && s.Pool.Spec.IsErasureCoded():
		return child.Invalid(kit.Terminal("spec.mirroring", "pool %s is erasure coded; mirror the replicated pool that holds the images' metadata", s.At.Pool))
	case s.Local.PoolID == 0 && s.Pool != nil && s.validate(cluster) != nil: // before the object becomes Ready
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
	mode := s.planMode(wasPaired)
	peer := kit.Plan{}
	site := s.Local.Record.Peer
	if s.Local.PoolMirroring.Mode != images.ModeDisabled {
		peer, site = s.planPeer()
	}

	save, schedules := s.planSchedules(site)
	if s.Local.Mirroring.MirrorsImages() {
		save = append(save, s.planImagesRecord()...)
	}

	plan := kit.Join(report, s.planToken(cluster), kit.Plan{Do: save, Wait: cmp.Or(mode.Wait, peer.Wait)})
	// The peer comes before the schedules, so that it does not wait for the mgr.
	plan.Do = append(plan.Do, peer.Do...)
	if s.Level.WholePool {
		plan.Do = slices.Concat(plan.Do, mode.Do, schedules)
	} else {
		// A namespace must lose its schedules before it leaves mode image.
		plan.Do = slices.Concat(plan.Do, schedules, mode.Do)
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
		"keep them with `rbd mirror image promote --force` at the site that has them")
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
		"restore the value to keep the images at both sites; to keep them at one, make them primary there and disable their mirroring there, "+
			"which deletes the other site's copies: docs/guides/disaster-recovery.md#retire-a-site")
}

// planMode plans the next step to the desired mode. wasPaired means that a peer may hold copies.
func (s state) planMode(wasPaired bool) (plan kit.Plan) {
	have := s.Local.Mirroring
	set := rbd.SetMirroring(s.At, s.Mode, s.RemoteNamespace)
	remoteNamespaceChanges := have.MirrorsImages() && have.RemoteNamespace != s.RemoteNamespace
	poolNotMirrored := !s.Level.WholePool && s.Local.PoolMirroring.Mode == images.ModeDisabled

	switch {
	case have.Mode == s.Mode && !remoteNamespaceChanges:
		return plan
	case !s.ownsMode() || poolNotMirrored: // the CephBlockPool has to act first
		plan.Wait = &kit.Wait{
			Reason:  ReasonNotReady,
			Message: "CephBlockPool " + s.Pool.Name + " has not set up mirroring yet",
			Hint:    "if this lasts, run kubectl castellan -n " + s.Pool.Namespace + " why cephblockpool/" + s.Pool.Name,
			For:     5 * time.Second,
		}
	case s.startsMirroring() && s.PeerProblem != nil: // the peer may still be paired with a pool that was lost
		plan.Wait = s.PeerProblem
	case s.startsMirroring() && wasPaired && s.Remote == nil:
		plan.Wait = child.Blocked(ReasonOrphans, "spec.mirroring: "+s.At.String()+" has lost its mirroring, and the peer, which cannot be read, "+
			"may delete the last copies of its images if that resumes",
			"keep them with `rbd mirror image promote --force` at the peer, then "+pairHint+
				"; turning spec.mirroring off and on skips this check, and the peer then deletes the copies that are not promoted")
	case s.startsMirroring():
		plan.Wait = s.orphansBlocker()
	case s.Mode == images.ModeInitOnly:
		plan.Wait = s.mirroredImagesBlocker("spec.mirroring.mode")
	case remoteNamespaceChanges: // Ceph changes the remote namespace only while no image can be mirrored
		off := images.ModeDisabled
		if s.Level.WholePool {
			off = images.ModeInitOnly
		}
		plan.Wait = s.mirroredImagesBlocker("spec.mirroring.remoteNamespace")
		set = rbd.SetMirroring(s.At, off, "")
	}

	if plan.Wait == nil {
		plan.Do = []kit.Action{kit.IfStillPlanned(set)}
	}
	return plan
}

// peerEntry returns the pool's entry for the peer that was read, or nil.
func (s state) peerEntry() *images.Peer {
	source := s.Local.PoolMirroring.Source()
	if s.Remote == nil {
		return nil
	}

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

// peerChanges returns what makes the pool's entry match the Secret. Remote must be set.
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

	direction := s.Direction
	if s.Remote.PoolMirroring.Source() != nil {
		direction = images.BothWays // the peer's daemon sets this whenever it connects
	}
	if peer.Direction != direction && peer.Direction != s.Direction {
		do = append(do, rbd.SetPeer(s.At.Pool, *peer, "direction", direction))
	}
	return do
}

// planPeer plans the pool's peer and returns the site name to record.
// A peer is added, changed or replaced only after the Secret's token has proved to work.
func (s state) planPeer() (plan kit.Plan, site string) {
	site = s.Local.Record.Peer
	source := s.Local.PoolMirroring.Source() // the peer that the local daemons copy from
	entry := s.peerEntry()
	specHasPeer := len(s.secretNames()) > 0
	sourceCameFromSpec := source != nil && source.SiteName == site
	sourceIsAnotherPeer := source != nil && (entry == nil || entry.UUID != source.UUID)
	if !specHasPeer && !sourceCameFromSpec {
		site = ""
	}

	switch {
	case !specHasPeer && sourceCameFromSpec:
		plan.Do = []kit.Action{kit.IfStillPlanned(rbd.RemovePeer(s.At.Pool, *source))}
	case s.PeerProblem != nil:
		plan.Wait = s.PeerProblem
	case s.Remote == nil && len(s.Local.PoolMirroring.Peers) == 0:
		plan.Wait = peerWait(ReasonNoPeer, pairHint, "pool %s has no peer", s.At.Pool)
	case s.Remote == nil:
		return plan, site // one-way mirroring, for which only the peer has credentials
	case s.Remote.PoolMirroring.Mode == images.ModeDisabled:
		plan.Wait = peerWait(ReasonPeerDisabled, "set spec.mirroring.enabled there",
			"mirroring of pool %s is not enabled at peer %s", s.At.Pool, s.Remote.Site.Name)
	case len(s.Orphans) > 0:
		plan.Wait = s.orphansBlocker()
	case sourceIsAnotherPeer && sourceCameFromSpec:
		plan.Do = []kit.Action{kit.IfStillPlanned(rbd.RemovePeer(s.At.Pool, *source))}
	case sourceIsAnotherPeer:
		plan.Wait = peerWait(ReasonPeerConflict, s.removalHint(source), "pool %s already has the peer %s, which did not come from this field",
			s.At.Pool, source.SiteName)
	default:
		plan.Do = s.peerChanges()
		if !s.SecretToken.Key.IsZero() {
			site = s.Remote.Site.Name
			if entry != nil {
				site = entry.SiteName
			}
		}
		if s.Mode != images.ModeInitOnly && !s.mirroredBack() {
			plan.Wait = peerWait(ReasonPeerDisabled, "check spec.mirroring there, and remoteNamespace on both sides", "")
			plan.Wait.Message = fmt.Sprintf("spec.mirroring: peer %s does not mirror its %s with %s",
				s.Remote.Site.Name, images.Location{Pool: s.At.Pool, Namespace: s.RemoteNamespace}, s.At)
		}
	}
	return plan, site
}

func (s state) removalHint(peer *images.Peer) string {
	return "remove it with `rbd mirror pool peer remove " + s.At.Pool + " " + string(advice.NameOr(peer.UUID, "UUID")) +
		"`; both sites keep their images, but no longer copy them"
}

// mirroredBack reports whether the counterpart at the peer is mirrored with this location.
func (s state) mirroredBack() bool {
	return s.Remote != nil && s.Remote.Mirroring.MirrorsImages() && s.Remote.Mirroring.RemoteNamespace == s.At.Namespace
}

// planSchedules returns the update of the record, which must come first, and the changes of the
// schedules. New schedules are added before old ones are removed, so that there is no gap.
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
		return save, nil // the mgr would refuse
	}
	return save, do
}

func (s state) tokenSecret() string { return "pool-peer-token-" + s.Pool.Name }

// peerKey returns the key in this cluster's token, which is empty until the user exists.
func (s state) peerKey() ceph.Secret {
	if i := slices.IndexFunc(s.Entities, func(e auth.Entity) bool { return e.Name == "client."+peerClient }); i >= 0 {
		return s.Entities[i].Key
	}
	return ceph.Secret{}
}

// planToken publishes the token, which is the same for all pools, under the pool's and the cluster's name.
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
	own := secret(s.tokenSecret(), "pool", s.Pool.Name)
	own.OwnerReferences = podspec.ChildOwners("CephBlockPool", s.Pool)
	plan.Apply = []kit.Object{own, secret("cluster-peer-token-"+cluster.Object.Name, "cluster", cluster.Object.Name)}
	return plan
}

// planDisabling changes nothing while images, or a peer that was added by hand, depend on the mirroring.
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
			"remove their spec.mirroring first"))
	}
	if report.Wait != nil {
		return report
	}

	// Peers that only receive do not count, because their daemons register them.
	source := s.Local.Mirroring.Source()
	hasManualPeer := source != nil && source.SiteName != s.Local.Record.Peer
	if s.Level.WholePool && hasManualPeer {
		report.Wait = child.Blocked(ReasonPeerConflict, fmt.Sprintf("%s: disabling would drop the peer %s, which did not come from %s",
			field, source.SiteName, peersField), s.removalHint(source))
		return report
	}

	save, do := s.planSchedules("")
	if s.ownsMode() && s.Local.Mirroring.Mode != images.ModeDisabled {
		for _, peer := range s.Local.Mirroring.Peers { // Ceph requires that all of them go
			do = append(do, kit.IfStillPlanned(rbd.RemovePeer(s.At.Pool, peer)))
		}
		do = append(do, kit.IfStillPlanned(rbd.SetMirroring(s.At, images.ModeDisabled, "")))
	}
	report.Do = slices.Concat(do, save, s.planImagesRecord())
	if len(report.Do) > 0 {
		return report
	}

	cleared := clearStatus(obj)
	if s.Level.WholePool {
		cleared.Delete = []kit.Object{&corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: s.Pool.Namespace, Name: s.tokenSecret()}}}
	}
	return cleared
}

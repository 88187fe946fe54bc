package rollout

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/release"
)

// This file decides when a daemon may get a new Ceph image. The new image is the accepted image, State.image: the user sets
// spec.cephVersion.image, and the cluster controller copies it to the status once it has passed the version checks.
//
// The daemon types take turns: mons, mgrs, OSDs, and then all others. A gate is a reason for a group to wait. A daemon that
// needs a new template while a gate is closed can get it with an interim image, which is an image from before the upgrade.

// gates holds what keeps daemons from the accepted image. A nil gate is open.
type gates struct {
	// withdrawn is set if the accepted image lacks the user's consent: the spec names another image by now, or the upgrade was
	// begun by a former operator and the user has yet to confirm it.
	withdrawn *kit.Wait
	// order is set while earlier daemon types have to be upgraded first.
	order *kit.Wait
	// health is set while Ceph reports an error.
	health *kit.Wait
	// create keeps new Deployments from being created. It is set while an earlier daemon type runs an older major release.
	create *kit.Wait
}

// observeGates sets the gates that keep daemons from the accepted image.
func (s *State) observeGates(ctx context.Context, group Group) error {
	needsNewImage := s.has(func(m *member) bool { return m.newImage })
	if needsNewImage {
		if image := pods.DesiredImage(group.Cluster); image != s.image {
			s.withdrawn = &kit.Wait{Reason: ReasonPaused, For: pollBlocked,
				Message: fmt.Sprintf("no further daemon gets %s: spec.cephVersion.image is now %s, which has not been accepted", s.image, image)}
		}
		if err := cmp.Or(s.observeInherited(ctx, group), s.observeOrder(ctx, group)); err != nil {
			return err
		}
	}

	// The remaining gates need Ceph, and spec.skipUpgradeChecks turns only these off.
	if group.Ceph == nil || group.NoQuorum || group.Cluster.Spec.SkipUpgradeChecks {
		return nil
	}

	// Ceph's versions are checked before a daemon starts with the accepted image, whether it is updated or new. There are two
	// exceptions: the mons go first, and the mons of an external cluster are never older than an accepted image.
	followsMons := group.Type != names.Mon && !group.Cluster.Spec.IsExternal()
	startsAcceptedImage := needsNewImage || s.has((*member).missing)
	if followsMons && startsAcceptedImage {
		if err := s.observeVersions(ctx, group); err != nil {
			return err
		}
	}

	// Health is read only when it is the group's turn. A failed read closes the gate and is no error, so that broken
	// daemons, which skip this gate, can still be repaired.
	if needsNewImage && s.order == nil {
		health, err := status.New(group.Ceph).Health(ctx)
		if err != nil {
			s.health = unanswered("Ceph's health", err)
			return nil
		}
		s.health = HealthGate(group.Type, health)
	}
	return nil
}

// observeInterimImages chooses an older image for the failing or missing daemons that may not get the accepted image yet. An
// upgrade can be held for days, and they must not stay down for so long. They are upgraded later, in their turn.
func (s *State) observeInterimImages(ctx context.Context, group Group) error {
	for _, daemon := range s.where(s.needsOwnImage) {
		s.keepOwnImageIfSafe(daemon)
	}

	// A missing OSD that the gate create holds back can start with the mons' older image instead. But once any OSD has the new
	// release, the missing OSD may have run it too. Its store must not go back to an older release, so it keeps waiting.
	hasNewRelease := func(m *member) bool { return m.Live != nil && VersionOf(m.Live).Major >= s.version.Major }
	if s.kind != names.OSD || s.create == nil || s.has(hasNewRelease) {
		return nil
	}

	accepted := podspec.Cluster{Namespace: group.Cluster.Namespace, CephImage: s.image, CephVersion: s.version.Label()}
	olderCluster, err := ForNewOSDs(ctx, group.Cache, accepted)
	if err != nil || olderCluster.CephImage == s.image {
		return err
	}

	for _, daemon := range s.where((*member).missing) {
		daemon.interim = cephImage{name: olderCluster.CephImage, version: olderCluster.CephVersion}
	}
	s.create = nil // with the interim image, they may be created now
	return nil
}

// ownImage returns the image that the daemon's Deployment has now.
func (m *member) ownImage() cephImage {
	return cephImage{name: imageOf(m.Live), version: m.Live.Labels[names.CephVersionLabel]}
}

// keepOwnImageIfSafe makes the daemon's present image its interim image, so that its next restart changes everything else.
// It does nothing for a gateway that would corrupt data with that combination.
func (s *State) keepOwnImageIfSafe(daemon *member) {
	// The desired template is built for the accepted version, and may turn on read affinity. With read affinity, a gateway of
	// 20.2.0 corrupts data. Such a gateway gets the template only together with the newer image.
	own := VersionOf(daemon.Live)
	corruptsData := own.Major == 20 && !own.AtLeast(release.V(20, 2, 1))
	if s.kind == names.RGW && daemon.newerCeph && corruptsData {
		return
	}

	// The restart no longer changes the image, so no gate holds it back.
	daemon.interim = daemon.ownImage()
	daemon.newImage = false
	daemon.newerCeph = false
}

// lacksOnlyTheImage reports whether a daemon has the desired template, apart from the image.
func (m *member) lacksOnlyTheImage() bool { return pods.UpToDate(m.Live, m.desiredWith(m.ownImage())) }

// observeVersions sets the gates order and create from the versions of the running daemons.
func (s *State) observeVersions(ctx context.Context, group Group) error {
	running, err := Running(ctx, group.Ceph)
	if err != nil {
		return err
	}
	gate := release.MayStart(group.Type, s.version, running)
	if gate.Open {
		return nil
	}

	wait := &kit.Wait{Reason: ReasonOrder, Message: gate.Message(group.Type, s.version), For: pollRestart}
	s.order = cmp.Or(s.order, wait)

	// A new daemon waits only for daemons of an older major release, because with a floating tag the patch versions can
	// differ between nodes for good.
	ofOlderRelease := func(b release.Blocker) bool { return b.Count > 0 && b.Version.Major < s.version.Major }
	if slices.ContainsFunc(gate.Blockers, ofOlderRelease) {
		s.create = wait
	}
	return nil
}

// observeInherited sets the gate withdrawn for an upgrade that a former operator has left unfinished, because it may have
// stopped for a reason. The user opens the gate by setting the pause annotation to "false".
//
// Upgrades begin with the mons, so the sign is a mon that runs the accepted version in a pod of the former operator.
func (s *State) observeInherited(ctx context.Context, group Group) error {
	behind := s.where(func(m *member) bool { return m.newerCeph && hasFormerPods(m.Live) && !VersionOf(m.Live).IsZero() })
	if len(behind) == 0 || group.Cluster.Annotations[names.PauseRolloutAnnotation] == "false" {
		return nil
	}

	mons, err := kube.List(ctx, group.Live, &appsv1.DeploymentList{}, client.InNamespace(group.Cluster.Namespace), client.MatchingLabels{"app": names.Mon.App()})
	if err != nil {
		return err
	}
	if slices.ContainsFunc(mons.Items, func(d appsv1.Deployment) bool { return hasFormerPods(&d) && VersionOf(&d).Same(s.version) }) {
		s.withdrawn = cmp.Or(s.withdrawn, &kit.Wait{
			Reason: ReasonPaused, Severity: cephv1.Blocked, For: pollBlocked,
			Message: fmt.Sprintf("the cluster was adopted with mixed Ceph versions, %s and %s", VersionOf(behind[0].Live), s.version),
			Remedy: advice.Do("finish the upgrade").Kubectl(group.Cluster.Namespace,
				"annotate --overwrite cephcluster %s %s=false "+names.FieldManagerFlag, group.Cluster.Name, names.PauseRolloutAnnotation),
		})
	}
	return nil
}

// observeOrder sets the gate order from the Deployments of the daemon types that come earlier in an upgrade. Ceph's versions
// alone are not enough: they cannot tell two images of one release apart, and they omit a canary that never started.
func (s *State) observeOrder(ctx context.Context, group Group) error {
	for _, earlier := range names.CoreDaemons()[:release.Turn(group.Type)] {
		list, err := kube.List(ctx, group.Cache, &appsv1.DeploymentList{}, client.InNamespace(group.Cluster.Namespace), client.MatchingLabels{"app": earlier.App()})
		if err != nil {
			return err
		}

		var pending []string
		for i := range list.Items {
			if deployment := &list.Items[i]; s.holdsUpLaterTypes(earlier, deployment) {
				pending = append(pending, deployment.Name)
			}
		}

		if len(pending) > 0 {
			slices.Sort(pending)
			s.order = &kit.Wait{Reason: ReasonOrder, Message: fmt.Sprintf("%s must run %s first", kit.Few(pending), s.image), For: pollRestart}
			break
		}
	}
	return nil
}

// holdsUpLaterTypes reports whether the daemon types after kind must wait for this Deployment of a daemon of that kind.
func (s *State) holdsUpLaterTypes(kind names.DaemonType, deployment *appsv1.Deployment) bool {
	// A daemon that is left alone, or that is scaled down for good, is not waited for.
	if kube.Skipped(deployment) || staysScaledDown(kind, deployment) {
		return false
	}

	// A daemon that a rollout has stopped must be back first, whichever image it has.
	if Stopped(deployment) && !kube.RolledOut(deployment) {
		return true
	}

	// Any other OSD that is down may be down for good. A mon or mgr that is down is replaced or updated in the end.
	if kind == names.OSD && deployment.Status.ReadyReplicas <= 0 {
		return false
	}
	return imageOf(deployment) != s.image
}

// staysScaledDown reports whether a Deployment has no replicas, and will not get any by itself. A mon that was stopped for
// its replacement starts again with its old image if the replacement fails, unless its removal has begun.
func staysScaledDown(kind names.DaemonType, deployment *appsv1.Deployment) bool {
	mayStartAgain := kind == names.Mon && deployment.Annotations[names.MonRemovingAnnotation] == ""
	return replicas(deployment) <= 0 && !mayStartAgain
}

// ForNewOSDs returns cluster with the image that creates OSDs. Until every mon is upgraded, that is the old image, for two
// reasons: the tools of 20.2.4 give an OSD an aes256k key, on which a mon of 18.2.7 aborts, and the old release must be able
// to run the OSD after a revert.
//
// The mgrs are checked too, as a stand-in for external mons: those have no Deployment, but the mgrs are upgraded only after them.
func ForNewOSDs(ctx context.Context, cache client.Reader, cluster podspec.Cluster) (podspec.Cluster, error) {
	version, _ := release.ParseLabel(cluster.CephVersion)
	for _, kind := range []names.DaemonType{names.Mon, names.Mgr} {
		list, err := kube.List(ctx, cache, &appsv1.DeploymentList{}, client.InNamespace(cluster.Namespace), client.MatchingLabels{"app": kind.App()})
		if err != nil {
			return cluster, fmt.Errorf("reading the versions of the %s daemons: %w", kind, err)
		}

		for i := range list.Items {
			deployment := &list.Items[i]
			deployed := VersionOf(deployment)
			tooOld := !deployed.IsZero() && !deployed.CanFollow(version)
			skippedMgr := kind != names.Mon && kube.Skipped(deployment)
			if tooOld && !skippedMgr {
				version = deployed
				cluster.CephImage = imageOf(deployment)
				cluster.CephVersion = deployed.Label()
			}
		}
	}
	return cluster, nil
}

// Running queries the versions of the running daemons.
func Running(ctx context.Context, commander ceph.Commander) (release.Running, error) {
	versions, err := status.New(commander).Versions(ctx)
	if err != nil {
		return nil, fmt.Errorf("querying daemon versions: %w", err)
	}
	return release.RunningOf(versions), nil
}

// HealthGate returns a wait that names the health errors that block upgrading daemons of the given kind, or nil. Warnings,
// muted errors and errors that the rest of the upgrade can cure do not block.
func HealthGate(kind names.DaemonType, health status.Health) *kit.Wait {
	var errs []string
	for _, code := range slices.Sorted(maps.Keys(health.Checks)) {
		check := health.Checks[code]
		if check.Severity == status.HealthErr && !check.Muted && !curable(kind, code) {
			errs = append(errs, code+" ("+check.Summary.Message+")")
		}
	}

	if len(errs) == 0 {
		return nil
	}
	return &kit.Wait{
		Reason: ReasonHealth, Message: "the Ceph upgrade is blocked by " + strings.Join(errs, ", "), Severity: cephv1.Blocked, For: pollBlocked,
		Remedy: advice.Do("fix the error, or mute its code in spec.healthCheck.muteHealthWarning"),
	}
}

// curable reports whether upgrading daemons of the given kind, or later ones, can clear a health error.
func curable(kind names.DaemonType, code string) bool {
	switch code {
	case "AUTH_INSECURE_SERVICE_KEY_TYPE", "AUTH_INSECURE_SERVICE_TICKETS":
		// Upgraded mons raise these, and keys can be rotated only when all daemons are upgraded.
		return true
	case "DAEMON_OLD_VERSION", "MDS_ALL_DOWN":
		return true
	case "MGR_MODULE_ERROR":
		return kind == names.Mon || kind == names.Mgr
	}
	return false
}

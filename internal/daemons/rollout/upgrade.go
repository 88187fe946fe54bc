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

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/release"
)

// gates holds what keeps daemons from the accepted image. A nil gate is open.
type gates struct {
	// withdrawn is set if the user no longer asks for the image, or has yet to confirm an inherited upgrade.
	withdrawn *kit.Wait
	// order is set while earlier daemon types have to be upgraded first.
	order *kit.Wait
	// health is set while Ceph reports an error.
	health *kit.Wait
	// create is the part of order that also keeps new daemons from being created.
	create *kit.Wait
}

// observeGates sets the gates that keep daemons from the accepted image.
func (s *State) observeGates(ctx context.Context, group Group) error {
	upgrade := s.has(func(m *member) bool { return m.newImage })
	if upgrade {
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

	// The versions are not checked for the mons, which go first, or for an external cluster, whose mons may be newer than
	// the image and are never older than an accepted image.
	followsMons := group.Type != names.Mon && !group.Cluster.Spec.IsExternal()
	startsImage := upgrade || s.has((*member).missing)
	if followsMons && startsImage {
		if err := s.observeVersions(ctx, group); err != nil {
			return err
		}
	}

	// Health is read only when it is the group's turn. A failed read closes the gate and is no error, so that broken
	// daemons, which skip this gate, can still be repaired.
	if upgrade && s.order == nil {
		health, err := status.New(group.Ceph).Health(ctx)
		if err != nil {
			s.health = unanswered("Ceph's health", err)
			return nil
		}
		s.health = HealthGate(group.Type, health)
	}
	return nil
}

// observeInterimImages finds the daemons that do not run, and that may not get the accepted image yet. An upgrade can
// be held for days, so they are started with the image from before it, and are upgraded in their turn.
func (s *State) observeInterimImages(ctx context.Context, group Group) error {
	for _, daemon := range s.where(s.needsOwnImage) {
		s.keepOwnImage(daemon)
	}

	// A missing OSD gets the mons' older image. But an OSD's store may not go back to an older release, so a missing OSD
	// waits as soon as any OSD has the new release.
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
	s.create = nil
	return nil
}

func (m *member) ownImage() cephImage {
	return cephImage{name: imageOf(m.Live), version: m.Live.Labels[names.CephVersionLabel]}
}

// keepOwnImage lets the daemon's next restart change everything but its image.
func (s *State) keepOwnImage(daemon *member) {
	// The template is built for the accepted version. It may turn on read affinity, with which a gateway of 20.2.0 corrupts data.
	own := VersionOf(daemon.Live)
	corruptsData := own.Major == 20 && !own.AtLeast(release.V(20, 2, 1))
	if s.kind == names.RGW && daemon.newerCeph && corruptsData {
		return
	}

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

// observeInherited holds an upgrade that a former operator has left unfinished, because it may have stopped for a reason.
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
			Reason: ReasonPaused, Blocked: true, For: pollBlocked,
			Message: fmt.Sprintf("the cluster was adopted with mixed Ceph versions, %s and %s", VersionOf(behind[0].Live), s.version),
			Hint:    "annotate the CephCluster with " + names.PauseRolloutAnnotation + "=false to finish the upgrade",
		})
	}
	return nil
}

// observeOrder sets the gate order from the Deployments of the daemon types that come earlier in an upgrade. Ceph's versions
// alone are not enough: they cannot tell two images of one release apart, and they omit a canary that never started.
func (s *State) observeOrder(ctx context.Context, group Group) error {
	for _, earlier := range names.CoreDaemons() {
		if earlier == group.Type {
			break
		}
		list, err := kube.List(ctx, group.Cache, &appsv1.DeploymentList{}, client.InNamespace(group.Cluster.Namespace), client.MatchingLabels{"app": earlier.App()})
		if err != nil {
			return err
		}

		var pending []string
		for i := range list.Items {
			deployment := &list.Items[i]
			// A mon that was stopped for its replacement counts, because it starts again with the old image if the
			// replacement fails.
			mayStartAgain := earlier == names.Mon && deployment.Annotations[names.MonRemovingAnnotation] == ""
			staysStopped := replicas(deployment) <= 0 && !mayStartAgain
			if kube.Skipped(deployment) || staysStopped {
				continue
			}

			// An OSD that is down does not hold the later types back, because it may be down for good. A mon or mgr that is
			// down is replaced or updated in the end.
			downOSD := earlier == names.OSD && deployment.Status.ReadyReplicas <= 0
			old := imageOf(deployment) != s.image && !downOSD
			restarting := Stopped(deployment) && !kube.RolledOut(deployment)
			if old || restarting {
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
		Reason: ReasonHealth, Message: "the Ceph upgrade is blocked by " + strings.Join(errs, ", "), Blocked: true, For: pollBlocked,
		Hint: "fix the error, or mute its code in spec.healthCheck.muteHealthWarning",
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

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

func (s *State) observeGates(ctx context.Context, g Group) error {
	upgrade := s.has(func(m *member) bool { return m.newImage })
	if upgrade {
		if image := pods.DesiredImage(g.Cluster); image != s.image {
			s.withdrawn = &kit.Wait{Reason: ReasonPaused, For: pollBlocked,
				Message: fmt.Sprintf("no further daemon gets %s: spec.cephVersion.image is now %s, which has not been accepted", s.image, image)}
		}
		if err := cmp.Or(s.observeInherited(ctx, g), s.observeOrder(ctx, g)); err != nil {
			return err
		}
	}
	if g.Ceph == nil || g.NoQuorum || g.Cluster.Spec.SkipUpgradeChecks {
		return nil
	}
	// The mons of an external cluster may be newer than the image, and are never older than an accepted image.
	followsMons := g.Type != names.Mon && !g.Cluster.Spec.IsExternal()
	startsImage := upgrade || s.has((*member).missing)
	if followsMons && startsImage {
		if err := s.observeVersions(ctx, g); err != nil {
			return err
		}
	}
	if upgrade && s.order == nil {
		health, err := status.New(g.Ceph).Health(ctx)
		if err != nil {
			s.health = unanswered("Ceph's health", err)
			return nil
		}
		s.health = HealthGate(g.Type, health)
	}
	return nil
}

// observeInterimImages finds the daemons that do not run, and that may not get the accepted image yet. An upgrade can
// be held for days, so they are started with the image from before it, and are upgraded in their turn.
func (s *State) observeInterimImages(ctx context.Context, g Group) error {
	// A daemon that a rollout has broken gains from a restart only if its template has changed in other ways too, as by
	// a revert. One that fails for another reason waits, because no canary would protect it from a bad template.
	for _, m := range s.where((*member).failing) {
		if !m.downSinceRestart() || s.imageGate(m) == nil {
			continue
		}
		own := cephImage{imageOf(m.Live), m.Live.Labels[names.CephVersionLabel]}
		if !pods.UpToDate(m.Live, m.desiredWith(own)) {
			m.interim = own
			m.newImage = false
			m.newerCeph = false
		}
	}

	// An OSD's store may not go back to an older release, so a missing OSD waits once any has left that release.
	hasNewRelease := func(m *member) bool { return m.Live != nil && VersionOf(m.Live).Major >= s.version.Major }
	if s.kind != names.OSD || s.create == nil || s.has(hasNewRelease) {
		return nil
	}
	accepted := podspec.Cluster{Namespace: g.Cluster.Namespace, CephImage: s.image, CephVersion: s.version.Label()}
	former, err := ForNewOSDs(ctx, g.Cache, accepted)
	if err != nil || former.CephImage == s.image {
		return err
	}
	for _, m := range s.where((*member).missing) {
		m.interim = cephImage{former.CephImage, former.CephVersion}
	}
	s.create = nil
	return nil
}

// observeVersions sets the gates order and create from the versions of the running daemons.
func (s *State) observeVersions(ctx context.Context, g Group) error {
	running, err := Running(ctx, g.Ceph)
	if err != nil {
		return err
	}
	gate := release.MayStart(g.Type, s.version, running)
	if gate.Open {
		return nil
	}
	w := &kit.Wait{Reason: ReasonOrder, Message: gate.Message(g.Type, s.version), For: pollRestart}
	s.order = cmp.Or(s.order, w)
	// A new daemon waits only for daemons of an older release. With a floating tag, patch
	// versions differ between nodes for good.
	ofOlderRelease := func(b release.Blocker) bool { return b.Count > 0 && b.Version.Major < s.version.Major }
	if slices.ContainsFunc(gate.Blockers, ofOlderRelease) {
		s.create = w
	}
	return nil
}

// observeInherited holds an upgrade that a former operator has left unfinished, because it may have stopped for a reason.
// Upgrades begin with the mons, so the sign is a mon that runs the accepted version in a pod of the former operator.
func (s *State) observeInherited(ctx context.Context, g Group) error {
	behind := s.where(func(m *member) bool { return m.newerCeph && hasFormerPods(m.Live) && !VersionOf(m.Live).IsZero() })
	if len(behind) == 0 || g.Cluster.Annotations[names.PauseRolloutAnnotation] == "false" {
		return nil
	}
	mons, err := kube.List(ctx, g.Live, &appsv1.DeploymentList{}, client.InNamespace(g.Cluster.Namespace), client.MatchingLabels{"app": names.Mon.App()})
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

// observeOrder checks the Deployments of earlier daemon types. Ceph's versions alone cannot
// distinguish two images of one release, and omit a canary that never started.
func (s *State) observeOrder(ctx context.Context, g Group) error {
	for _, t := range names.CoreDaemons() {
		if t == g.Type {
			break
		}
		list, err := kube.List(ctx, g.Cache, &appsv1.DeploymentList{}, client.InNamespace(g.Cluster.Namespace), client.MatchingLabels{"app": t.App()})
		if err != nil {
			return err
		}
		var pending []string
		for i := range list.Items {
			d := &list.Items[i]
			// A mon that has stopped for its replacement starts again if that fails.
			mayStartAgain := t == names.Mon && d.Annotations[names.MonRemovingAnnotation] == ""
			staysStopped := replicas(d) <= 0 && !mayStartAgain
			if kube.Skipped(d) || staysStopped {
				continue
			}

			// An OSD may be down for good. Mons and mgrs are replaced or updated in the end.
			downOSD := t == names.OSD && d.Status.ReadyReplicas <= 0
			old := imageOf(d) != s.image && !downOSD
			restarting := Stopped(d) && !kube.RolledOut(d)
			if old || restarting {
				pending = append(pending, d.Name)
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

// ForNewOSDs returns c with the image that creates OSDs. Until every mon is upgraded, that is the old image.
// The tools of 20.2.4 give an OSD an aes256k key, at which a mon of 18.2.7 aborts, and the old release must be
// able to run the OSD after a revert. The mgrs stand for external mons, because they wait for those too.
func ForNewOSDs(ctx context.Context, cache client.Reader, c podspec.Cluster) (podspec.Cluster, error) {
	version, _ := release.ParseLabel(c.CephVersion)
	for _, t := range []names.DaemonType{names.Mon, names.Mgr} {
		list, err := kube.List(ctx, cache, &appsv1.DeploymentList{}, client.InNamespace(c.Namespace), client.MatchingLabels{"app": t.App()})
		if err != nil {
			return c, fmt.Errorf("reading the versions of the %s daemons: %w", t, err)
		}
		for i := range list.Items {
			d := &list.Items[i]
			v := VersionOf(d)
			tooOld := !v.IsZero() && !v.CanFollow(version)
			skippedMgr := t != names.Mon && kube.Skipped(d)
			if tooOld && !skippedMgr {
				version = v
				c.CephImage = imageOf(d)
				c.CephVersion = v.Label()
			}
		}
	}
	return c, nil
}

// Running queries the versions of the running daemons.
func Running(ctx context.Context, commander ceph.Commander) (release.Running, error) {
	versions, err := status.New(commander).Versions(ctx)
	if err != nil {
		return nil, fmt.Errorf("querying daemon versions: %w", err)
	}
	return release.RunningOf(versions), nil
}

// HealthGate returns a wait that names the health errors that block upgrading daemons of type t,
// or nil. Warnings, muted errors and errors that the rest of the upgrade can cure do not block.
func HealthGate(t names.DaemonType, health status.Health) *kit.Wait {
	var errs []string
	for _, code := range slices.Sorted(maps.Keys(health.Checks)) {
		if c := health.Checks[code]; c.Severity == status.HealthErr && !c.Muted && !curable(t, code) {
			errs = append(errs, code+" ("+c.Summary.Message+")")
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

// curable reports whether upgrading daemons of type t, or later ones, can clear a health error.
func curable(t names.DaemonType, code string) bool {
	switch code {
	case "AUTH_INSECURE_SERVICE_KEY_TYPE", "AUTH_INSECURE_SERVICE_TICKETS":
		// Upgraded mons raise these, and keys can be rotated only when all daemons are upgraded.
		return true
	case "DAEMON_OLD_VERSION", "MDS_ALL_DOWN":
		return true
	case "MGR_MODULE_ERROR":
		return t == names.Mon || t == names.Mgr
	}
	return false
}

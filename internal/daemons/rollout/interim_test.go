package rollout

import (
	"errors"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/scheme"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// An OSD is missing while an upgrade from Ceph 18 to 20 waits for the mons. The older release must never open a store
// that the newer one may have written.
func TestImageOfAMissingOSDDuringAnUpgrade(t *testing.T) {
	const oldRelease, newRelease = "18.2.7-0", "20.2.4-0"
	deployed := func(kind names.DaemonType, image, version string) *appsv1.Deployment {
		return &appsv1.Deployment{
			Namespace: "ns", Name: string(kind),
			Labels:      map[string]string{"app": kind.App(), names.CephVersionLabel: version},
			Annotations: map[string]string{names.ImageAnnotation: image}}
	}

	for name, c := range map[string]struct {
		change                func(*State)
		monsAreNew, readFails bool
		// wantImage is "" if the OSD gets no interim image, and wantWait is true if it may not be created.
		wantImage string
		wantWait  bool
	}{
		"it gets the mons' image":         {wantImage: "old"},
		"another OSD has the new release": {change: func(s *State) { s.members[1].Live = deployed(names.OSD, "new", newRelease) }, wantWait: true},
		"it is no OSD":                    {change: func(s *State) { s.kind = names.MDS }, wantWait: true},
		"nothing holds its creation":      {change: func(s *State) { s.create = nil }},
		"only Ceph still has an old mon":  {monsAreNew: true, wantWait: true},
		"the mons cannot be read":         {readFails: true, wantWait: true},
	} {
		t.Run(name, func(t *testing.T) {
			store, err := kittest.NewStore(scheme.Scheme)
			must(t, err)
			mon := deployed(names.Mon, "old", oldRelease)
			if c.monsAreNew {
				mon = deployed(names.Mon, "new", newRelease)
			}
			must(t, store.Client().Create(t.Context(), mon))
			if c.readFails {
				store.Fail(func(string, string, types.NamespacedName) error { return errors.New("injected") })
			}

			missing := &member{managed: true}
			other := &member{Live: deployed(names.OSD, "old", oldRelease), managed: true, up: true}
			s := &State{kind: names.OSD, image: "new", members: []*member{missing, other}}
			s.version, _ = release.ParseLabel(newRelease)
			s.create = &kit.Wait{Reason: ReasonOrder}
			if c.change != nil {
				c.change(s)
			}

			cluster := &cephv1.CephCluster{Namespace: "ns"}
			if err := s.observeInterimImages(t.Context(), Group{Cluster: cluster, Cache: store.Client()}); (err != nil) != c.readFails {
				t.Errorf("the error is %v, want one: %t", err, c.readFails)
			}
			if missing.interim.name != c.wantImage || (s.create != nil) != c.wantWait {
				t.Errorf("the OSD gets the image %q and waits for %v, want %q and a wait: %t", missing.interim.name, s.create, c.wantImage, c.wantWait)
			}
		})
	}
}

func TestAnInterimImageReplacesOnlyCeph(t *testing.T) {
	daemon := corev1.Container{Image: "new", Env: []corev1.EnvVar{{Name: "CONTAINER_IMAGE", Value: "new"}, {Name: "OTHER", Value: "kept"}}}
	sidecar := corev1.Container{Image: "sidecar"}
	replaceImage(&daemon, "new", "old")
	replaceImage(&sidecar, "new", "old")

	if daemon.Image != "old" || daemon.Env[0].Value != "old" || daemon.Env[1].Value != "kept" {
		t.Errorf("the daemon has the image %q and the variables %v, want old, old and kept", daemon.Image, daemon.Env)
	}
	if sidecar.Image != "sidecar" {
		t.Errorf("the sidecar has the image %q, want its own", sidecar.Image)
	}
}

// A daemon counts as broken by the rollout until a daemon that the rollout has stopped later works again.
func TestOnlyALaterWorkingRestartClearsTheRollout(t *testing.T) {
	for name, c := range map[string]struct {
		later      member
		wantBroken bool
	}{
		"stopped later and back":  {later: member{stoppedByRollout: true, step: 2, ready: true, up: true}, wantBroken: false},
		"stopped later, not back": {later: member{stoppedByRollout: true, step: 2}, wantBroken: true},
		"only repaired later":     {later: member{repaired: true, step: 2, ready: true, up: true}, wantBroken: true},
	} {
		down := &member{stoppedByRollout: true, step: 1}
		s := State{members: []*member{down, &c.later}}
		if got := s.brokenByRollout(down); got != c.wantBroken {
			t.Errorf("%s: brokenByRollout = %t, want %t", name, got, c.wantBroken)
		}
	}
}

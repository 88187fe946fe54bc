package multisite

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/copies"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

// A planned failover from west to east goes through only if it loses nothing. Otherwise west stays the master, with its gateways.
func TestFailover(t *testing.T) {
	// eastIsAt sets how far east has copied the metadata. It would have caught up at the marker 5 of period-2, in epoch 2.
	eastIsAt := func(sync rgwtest.MetadataSync) func(realm) {
		sync.RealmEpoch = 2
		return func(r realm) { r.east.ceph.SetMetadataSync(r.east.site, sync) }
	}
	const behind = "log shards behind): context canceled; nothing was changed"

	for name, c := range map[string]struct {
		// before runs before the command, and whileStopping just after the gateways of west have stopped.
		before, whileStopping func(realm)
		// master is the master afterwards, if that is not west. want is a part of the outcome or the error.
		master, want string
	}{
		"caught up": {master: "east", want: "zone east is the master of realm world"},
		"data behind": {want: "east to catch up: lag 5m", before: func(r realm) {
			r.east.report(names.ConditionSynced, corev1.ConditionFalse, copies.ReasonBehind, "lag 5m")
		}},
		"master cannot reach the zone": {want: "west to reach its peers: no such host", before: func(r realm) {
			r.west.report(names.ConditionSynced, corev1.ConditionFalse, copies.ReasonPeerUnreachable, "no such host")
		}},
		"master behind": {master: "east", want: "zone east is the master", before: func(r realm) {
			r.west.report(names.ConditionSynced, corev1.ConditionFalse, copies.ReasonBehind, "lag 5m")
			r.east.report(names.ConditionSynced, corev1.ConditionFalse, copies.ReasonPeerBehind, "lag 5m")
		}},
		"master being deleted": {want: "zone west would have no gateways", before: func(r realm) {
			must(0, r.west.Delete(t.Context(), &cephv1.CephObjectStore{ObjectMeta: labelled("west", "")}))
		}},
		"metadata behind":             {before: eastIsAt(rgwtest.MetadataSync{Period: "period-2", State: incrementalSync, Marker: "4", MarkerEpoch: 2}), want: behind},
		"full sync":                   {before: eastIsAt(rgwtest.MetadataSync{Period: "period-2", State: fullSync, Marker: "user:z", MarkerEpoch: 2}), want: behind},
		"earlier period":              {before: eastIsAt(rgwtest.MetadataSync{Period: "period-1", State: incrementalSync, Marker: "5", MarkerEpoch: 2}), want: behind},
		"marker of an earlier period": {before: eastIsAt(rgwtest.MetadataSync{Period: "period-2", State: incrementalSync, Marker: "5", MarkerEpoch: 1}), want: behind},
		"change while stopping": {want: "stopped too early for zone east to copy users", whileStopping: func(r realm) {
			r.west.ceph.SetMetadataLog(r.west.site, "6")
		}},
		"commit while stopping": {want: "agree on the period", whileStopping: func(r realm) {
			r.west.run(r.west.site.Command("period update", "--commit"))
		}},
		"abandoned by the operator": {want: "the failover was cancelled", whileStopping: func(r realm) {
			z := r.west.zone()
			z.Annotations = nil
			must(0, r.west.Update(t.Context(), z))
		}},
		"unreadable log": {want: "connection lost; zone west stays the master", whileStopping: func(r realm) { r.west.failingCommand = "mdlog" }},
		"interrupted while a pod runs": {want: "stop pod slow: context canceled; zone west stays the master", whileStopping: func(r realm) {
			spec := corev1.PodSpec{Containers: []corev1.Container{{Args: []string{"--rgw-zone=west"}}}}
			must(0, r.west.Create(t.Context(), &corev1.Pod{ObjectMeta: labelled("slow", "rook-ceph-rgw"), Spec: spec}))
		}},
		"master unreachable": {want: "connection lost; if it is lost, use --force", before: func(r realm) { r.west.failingCommand = "get" }},
		"wrong peer":         {want: "name the cluster of master zone west", before: func(r realm) { r.west.plugin = r.east.plugin }},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRealm(t)
			if c.before != nil {
				c.before(r)
			}

			got := r.failover(t, func() {
				r.west.stopGateways()
				if c.whileStopping != nil {
					c.whileStopping(r)
				}
			})

			plugintest.Contains(t, got, c.want)
			r.expectMaster(t, cmp.Or(c.master, "west"))
		})
	}
}

// A failover that loses its connection during the commit keeps west stopped, and running it again finishes it.
func TestFailoverIsRepeated(t *testing.T) {
	r := newRealm(t)
	r.east.failingCommand = "period commit"
	plugintest.Contains(t, r.failover(t, r.west.stopGateways), "run the command again", "gateways of the former master stay stopped")

	// The commit may have happened, so west can neither be promoted nor start its gateways.
	plugintest.Contains(t, fmt.Sprint(Failover(t.Context(), r.west.plugin, inRookCeph, "west", r.east.plugin, inRookCeph)), "west is stepping down")
	plugintest.Contains(t, fmt.Sprint(ForceFailover(t.Context(), r.west.plugin, inRookCeph, "west", "")), "west is stepping down", names.StepDownAnnotation)
	if r.west.zone().Annotations[names.StepDownAnnotation] == "" {
		t.Error("the gateways start although the commit may have happened")
	}
	plugintest.Contains(t, fmt.Sprint(r.west.zone().Annotations), names.SuccessorAnnotation+":east", names.StepDownUntilAnnotation)

	// east cannot sync from the stopped master, which must not hold up the second run. A third run must do no harm.
	r.east.failingCommand = ""
	r.east.report(names.ConditionSynced, corev1.ConditionFalse, copies.ReasonMasterUnreachable, "refused")
	for range 2 {
		plugintest.Contains(t, r.failover(t, nil), "zone east is the master")
		r.expectMaster(t, "east")
	}
	if have := r.east.state(); have.Period.Int("realm_epoch") != 3 || fmt.Sprint(have.Committed()["endpoints"]) != "[http://east]" {
		t.Errorf("the period is %v, want the realm epoch 3 and the endpoints [http://east] for the zone group", have.Period)
	}
}

// A forced failover promotes east although it is behind, but only with the confirmation.
func TestForcedFailover(t *testing.T) {
	r := newRealm(t)
	r.east.ceph.SetMetadataSync(r.east.site, rgwtest.MetadataSync{Period: "period-1", RealmEpoch: 1})
	force := func(zone, word string) string {
		return fmt.Sprint(ForceFailover(t.Context(), r.east.plugin, inRookCeph, zone, word))
	}

	plugintest.Contains(t, force("west", ""), "no CephObjectZone west")
	plugintest.Contains(t, force("east", ""), "has not copied from west are lost", "lag under 1m", "--confirm yes-really-promote-east")
	r.expectMaster(t, "west")

	plugintest.Contains(t, force("east", "yes-really-promote-east"), "zone east is the master", "<nil>")

	// west has not heard of it, and still takes itself for the master. No command there undoes the failover.
	plugintest.Contains(t, fmt.Sprint(Failover(t.Context(), r.west.plugin, inRookCeph, "west", r.east.plugin, inRookCeph)), "has not yet learned")
	plugintest.Contains(t, fmt.Sprint(Failover(t.Context(), r.west.plugin, inRookCeph, "west", r.west.plugin, inRookCeph)), "already takes itself for the master")
	plugintest.Contains(t, fmt.Sprint(ForceFailover(t.Context(), r.west.plugin, inRookCeph, "west", "")), "does not undo a failover")
	r.west.pull(r.east)
	r.expectMaster(t, "east")
}

// A zone cannot be promoted if it is not in the master's zone group.
func TestForcedFailoverNeedsTheMastersZoneGroup(t *testing.T) {
	r := newRealm(t)

	// The group lists west and then east. Move east to a group "us" of its own.
	us := rgw.Site{Realm: "world", Group: "us", Zone: "east"}
	group := r.east.state().Group
	own := group.Clone()
	own["id"] = "us"
	own["name"] = "us"
	own["is_master"] = false
	own["master_zone"] = r.east.state().Zone["id"]
	own["zones"] = group.List("zones")[1:]
	group["zones"] = group.List("zones")[:1]
	r.west.run(r.west.site.Set("zonegroup", group), us.Set("zonegroup", own), r.west.site.Command("period update", "--commit"))
	r.east.pull(r.west)

	got := fmt.Sprint(ForceFailover(t.Context(), r.east.plugin, inRookCeph, "east", "yes-really-promote-east"))
	plugintest.Contains(t, got, "not in the zone group of master zone west")
}

// One rotation is interrupted several times. Each run must continue it with the same new key.
func TestRotateRealmKeys(t *testing.T) {
	r := newRealm(t)

	// rotate runs the command at site s. It calls operators whenever the command reports a wait.
	rotate := func(s, peer *zoneSite, operators func(cancel func())) string {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		s.plugin.Err = plugintest.OnWrite(func(line string) {
			if strings.Contains(line, "waiting for") {
				operators(cancel)
			}
		})
		return fmt.Sprint(RotateRealmKeys(ctx, s.plugin, inRookCeph, "world", peer.plugin, inRookCeph))
	}
	interrupt := func(cancel func()) { cancel() }

	plugintest.Contains(t, rotate(r.east, r.west, nil), "does not have the master zone")

	// The peer is unreachable, so only the master's Secret gets the new key.
	r.east.failingCommand = "get"
	plugintest.Contains(t, rotate(r.west, r.east, nil), "connection lost", "previous key stays valid")
	keys := rgw.ParseRealmKeys(r.west.secret())
	if keys.Key.IsZero() || keys.Key.Equal(firstKey) || !keys.Previous.Equal(firstKey.Access) {
		t.Fatalf("the Secret has %q, want a new key, and the first one as the previous key", r.west.secret())
	}

	// The user names the wrong peer, which has another realm of the same name.
	stranger := newZoneSite(t, "north")
	stranger.run(stranger.site.Command("realm create"), stranger.site.Command("zonegroup create", "--master"),
		stranger.site.Command("zone create", "--master"), stranger.site.Command("period update", "--commit"))
	r.west.report(names.ConditionRotatingKeys, corev1.ConditionTrue, "", "waiting for zone east")
	plugintest.Contains(t, rotate(r.west, stranger, interrupt), "waiting for zone east: context canceled")
	if !rgw.ParseRealmKeys(stranger.secret()).Key.Equal(firstKey) {
		t.Error("another realm of the same name got the keys")
	}

	// With the right peer, the command waits until the previous key is gone from the system user.
	r.east.failingCommand = ""
	r.west.report(names.ConditionSynced, corev1.ConditionTrue, "", "")
	plugintest.Contains(t, rotate(r.west, r.east, interrupt), "the operator to read the Secret")
	plugintest.Contains(t, rotate(r.west, r.east, func(func()) {
		r.west.run(r.west.site.PutSystemUser(rgw.NewKey())) // a stray key, as after a rotation whose Secret was reverted
		r.west.run(r.west.site.AddSystemKey(must(r.west.site.ReadSystemUser(t.Context(), rgw.Tool(r.west.ceph))), keys.Key))
	}), "previous one has been removed", "still has 2 keys")
	for _, s := range []*zoneSite{r.west, r.east} {
		if got := rgw.ParseRealmKeys(s.secret()); !got.Key.Equal(keys.Key) || !got.Previous.Equal(keys.Previous) || string(s.secret()["ca.crt"]) != s.site.Zone {
			t.Errorf("the Secret of %s has %q, want the keys of the first run and its own ca.crt", s.site.Zone, s.secret())
		}
	}

	// The test has not updated the zone's system key, so that is no longer one of the user's, and a new rotation is refused.
	plugintest.Contains(t, rotate(r.west, r.east, nil), "system key is not one of user world-system-user")
}

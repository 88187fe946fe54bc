package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
)

// rotationInterval is the time between the checks of a key rotation, each of which takes a subprocess.
const rotationInterval = 15 * time.Second

// rotation is the observed state of a rotation of the realm's keys. The master zone adds the Secret's key to
// the system user, each zone switches to it once all others accept it, and the master removes the previous
// key once all have switched. So every zone always has a key that all others accept.
type rotation struct {
	// active means that the Secret names a previous key, and that a user of this zone still has that key.
	active bool
	// user is the system user, or nil.
	user rgw.Document
	// unready describes the other zones that hold up this zone's next step.
	unready []string
}

// hasKey reports whether any user of the zone has an access key.
func (s zoneState) hasKey(ctx context.Context, commander ceph.Commander, access ceph.Secret) (bool, error) {
	known, err := rgw.Location(s.realm.Zone.Text("user_keys_pool")).Has(ctx, commander, access.Reveal())
	if err != nil {
		// The object is named after the access key, so the error may contain it.
		return false, errors.New(strings.ReplaceAll(err.Error(), access.Reveal(), ceph.Redacted))
	}
	return known, nil
}

// usesNewKey reports whether the zone's system key is the one in the realm's Secret.
func (s zoneState) usesNewKey() bool { return s.link.key.Equal(rgw.SystemKey(s.realm.Zone)) }

// observeRotation finds out whether the realm's keys are being rotated, and which other zones hold up the next step.
func (c *zoneController) observeRotation(ctx context.Context, observed *zoneState, commander ceph.Commander) (err error) {
	progress := &observed.rotation
	if observed.link.previous.IsZero() || observed.link.problem() != "" || !observed.inUse() || !observed.poolsExist() {
		return nil
	}

	progress.active, err = observed.hasKey(ctx, commander, observed.link.previous)
	if err != nil {
		return err
	}
	if !progress.active {
		return nil
	}
	if progress.user, err = observed.site.ReadSystemUser(ctx, rgw.Tool(commander)); err != nil {
		return err
	}

	// The peers are tried with the Secret's new key, and not with the key that this zone uses now.
	link := observed.link.forRealm(*observed.realm)
	link.key = observed.link.key
	for _, zone := range rgw.Zones(observed.realm.Period) {
		if zone.Text("name") == observed.site.Zone {
			continue
		}

		gateway, _, err := link.reach(ctx, c.stores, zone.Strings("endpoints"))
		if err != nil {
			progress.unready = append(progress.unready, fmt.Sprintf("zone %s to accept the new key: %v", zone.Text("name"), err))
			continue
		}
		if !observed.usesNewKey() {
			continue // this zone can switch as soon as the others accept the key
		}

		// An endpoint may lead to the gateways of another zone.
		loaded, err := gateway.Zone(ctx)
		if err != nil || loaded.Text("id") != zone.Text("id") {
			progress.unready = append(progress.unready, fmt.Sprintf("a gateway of zone %s to report its key: %v", zone.Text("name"), cmp.Or(err, errOtherZone)))
		} else if !rgw.SystemKey(loaded).Equal(link.key) {
			progress.unready = append(progress.unready,
				fmt.Sprintf("zone %s to use the new key (its cluster needs a copy of Secret %s)", zone.Text("name"), link.secretName()))
		}
	}
	return nil
}

var errOtherZone = errors.New("its endpoint leads to another zone")

// planRotation returns the next step of the rotation, if it can be taken now, and describes what the rotation waits for.
func (s zoneState) planRotation() (step []kit.Action, awaited string) {
	progress := s.rotation
	key := s.link.key
	master := s.realm.Master().Text("name")
	// have is the system user's copy of the new key. It is zero until the master has added it and, in a secondary, it has been
	// synced.
	have := rgw.UserKey(progress.user, key.Access)

	// The cases are in the order of the rotation's steps.
	switch {
	case !progress.active:
		return nil, ""
	case rgw.UserKey(progress.user, s.link.previous).IsZero():
		return nil, fmt.Sprintf("a correction of Secret %s: its %s is not one of user %s", s.link.secretName(), rgw.PreviousKeyName, s.site.SystemUser())
	case have.IsZero() && s.realm.Secondary():
		return nil, fmt.Sprintf("the new key to arrive from master zone %s (its Secret %s must have the same keys)", master, s.link.secretName())
	case have.IsZero():
		return []kit.Action{s.site.AddSystemKey(progress.user, key)}, "the new key to be added"
	case !have.Equal(key):
		return nil, fmt.Sprintf("a correction of Secret %s: its %s exists with another %s", s.link.secretName(), rgw.AccessKeyName, rgw.SecretKeyName)
	case len(progress.unready) > 0:
		return nil, kit.FewOf(progress.unready, ", and ")
	case !s.usesNewKey():
		zone := s.realm.Zone.Clone()
		zone["system_key"] = key.Document()
		return []kit.Action{s.save(zoneReloading), s.site.Set("zone", zone)}, "the gateways to load the new key"
	case s.record.State == zoneReloading:
		return nil, "the gateways to load the new key"
	case !s.realm.Secondary():
		step = []kit.Action{s.site.RemoveSystemKey(progress.user, s.link.previous)}
	}
	return step, "master zone " + master + " to remove the previous key"
}

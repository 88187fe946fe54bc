package rgw

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/tool"
)

// A period is a committed version of a realm's configuration: its zone groups, its zones and its master zone.
// radosgw-admin collects changes in a staging period, and they take effect when that is committed.

// Groups returns the zone groups of a period.
func Groups(period Document) []Document { return period.Child("period_map").List("zonegroups") }

// Zones returns the entries of all zones of a period.
func Zones(period Document) (zones []Document) {
	for _, group := range Groups(period) {
		zones = append(zones, group.List("zones")...)
	}
	return zones
}

// FindZone returns the entry of the period's zone with the given "id" or "name", and its zone group.
func FindZone(period Document, field, value string) (zone, group Document) {
	for _, group := range Groups(period) {
		if zone := group.Find("zones", field, value); zone != nil {
			return zone, group
		}
	}
	return nil, nil
}

// ComparePeriods orders two periods of a realm by age, the older first.
func ComparePeriods(a, b Document) int {
	return cmp.Or(cmp.Compare(a.Int("realm_epoch"), b.Int("realm_epoch")), cmp.Compare(a.Int("epoch"), b.Int("epoch")))
}

// Master returns the entry of the zone that holds the realm's metadata, or nil before the first commit.
func (s State) Master() Document {
	zone, _ := FindZone(s.Period, "id", s.Period.Text("master_zone"))
	return zone
}

// Secondary reports whether another zone is the realm's master.
func (s State) Secondary() bool {
	return s.Master() != nil && s.Master().Text("id") != s.Zone.Text("id")
}

// MasterOf reports whether the period with the given ID is the current one, and no other zone is its master.
func (s State) MasterOf(period string) bool {
	return s.Period != nil && s.Period.Text("id") == period && !s.Secondary()
}

// Followers returns the names of the zones whose master this zone is, in the realm or in its group.
func (s State) Followers() (names []string) {
	id := s.Zone.Text("id")
	zones := s.Committed().List("zones")
	if id == "" || s.Committed().Text("master_zone") != id {
		return nil
	}

	// This zone is the master of its group. If it is the realm's master too, the zones of all groups follow it.
	if !s.Secondary() {
		zones = Zones(s.Period)
	}
	for _, zone := range zones {
		if zone.Text("id") != id {
			names = append(names, zone.Text("name"))
		}
	}
	return names
}

// Promoted returns the zone's group with this zone as its master, which takes writes and forwarded requests.
func (s State) Promoted() Document {
	group := s.Committed().Clone()
	id := s.Zone.Text("id")
	zone := group.Find("zones", "id", id)
	if group.Text("master_zone") != id {
		group["master_zone"] = id
		group["endpoints"] = zone["endpoints"]
		zone["read_only"] = false
	}
	return group
}

// Pull returns the command that copies the realm and its current period from a gateway. Running
// gateways do not notice that, and then ignore the same period from the master.
func (s Site) Pull(from Gateway) Command { return Command{Site: s, Verb: "realm pull", Via: from} }

// ErrStalePeriod indicates that another commit came first.
var ErrStalePeriod = errors.New("the period changed in the meantime")

// Commit is a change to one zone group of a realm with several writers.
type Commit struct {
	Site Site
	// Base is the period that Group was derived from.
	Base Document
	// Group replaces the zone group. Without zones, the group is removed.
	Group Document
	// Master is a gateway of the master zone, or nil if Site is that zone.
	Master Gateway
	// Force lets a zone become the master although its metadata sync has not reached Base.
	Force bool
}

// String describes the action.
func (c Commit) String() string { return "committing a period of realm " + c.Site.Realm }

// Run commits the change if Base is still current, and otherwise returns ErrStalePeriod or the
// master's refusal. A realm has one staging period per cluster, so calls for it must not overlap.
func (c Commit) Run(ctx context.Context, runner tool.Runner) error {
	steps := []Command{c.Site.Set("zonegroup", c.Group)}
	if len(c.Group.List("zones")) == 0 {
		steps = append(steps, c.Site.Command("zonegroup delete"))
	}
	for _, step := range steps {
		if err := step.do(ctx, runner); err != nil {
			return err
		}
	}

	var staged Document
	out, err := c.Site.Command("period update").run(ctx, runner, changeTimeout)
	err = cmp.Or(err, decode(out, &staged))
	if err != nil {
		return err
	}

	// The staging period must be derived from Base. If another commit happens after this check, Ceph itself refuses ours.
	if staged.Text("predecessor_uuid") != c.Base.Text("id") || staged.Int("epoch") != c.Base.Int("epoch") {
		return ErrStalePeriod
	}

	// The staging period also has the uncommitted changes of all other groups, which must not remove a zone.
	for _, zone := range Zones(c.Base) {
		kept, _ := FindZone(staged, "id", zone.Text("id"))
		if kept == nil && zone.Text("name") != c.Site.Zone {
			return fmt.Errorf("an uncommitted change to another zone group would remove zone %s; commit or revert it with radosgw-admin", zone.Text("name"))
		}
	}

	commit := Command{Site: c.Site, Verb: "period commit", Via: c.Master}
	if c.Force {
		commit.Flags = []string{"--yes-i-really-mean-it"}
	}
	return commit.do(ctx, runner)
}

// Version returns a value that changes with any realm, zone group, zone or current period of the
// cluster. Unlike Site.Read, it runs no subprocess. RootPool must exist.
func Version(ctx context.Context, c ceph.Commander) (string, error) {
	objects, err := Location(RootPool).list(ctx, c, math.MaxInt, func(name string) bool {
		isStaging := strings.Contains(name, ":staging")
		isPeriodBody := strings.HasPrefix(name, "periods.") && !strings.HasSuffix(name, ".latest_epoch")
		return isStaging || isPeriodBody
	})
	if err != nil {
		return "", err
	}

	slices.SortFunc(objects, func(a, b ceph.Object) int { return cmp.Compare(a.Name, b.Name) })
	hash := sha256.New()
	for _, o := range objects {
		data, err := ceph.ObjectsOf(c).ReadObject(ctx, o, maxRootObject)
		if ceph.IgnoreNotFound(err) != nil {
			return "", err
		}
		_, _ = fmt.Fprintf(hash, "%q %q", o.Name, data)
	}
	return string(hash.Sum(nil)), nil
}

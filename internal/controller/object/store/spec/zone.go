package spec

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/storage/pools"
)

// This file lays a zone out in shared pools, where each kind of data has a RADOS namespace "<zone>.<kind>". A placement is a
// set of pools for a bucket's index and objects. The zone defines it, and the zone group lists it as a placement target.

const (
	// defaultPlacement always exists; RGW does not work without it (Ceph tracker 68775).
	defaultPlacement = "default-placement"
	standardClass    = "STANDARD"
)

// systemNamespaces maps zone fields to their namespace in a shared pool, after "<zone>.". The names
// are Rook's.
func systemNamespaces() map[string]string {
	return map[string]string{
		"domain_root": "meta.root", "control_pool": "control", "otp_pool": "otp", "dedup_pool": "dedup",
		"log_pool": "log", "gc_pool": "log.gc", "lc_pool": "log.lc", "intent_log_pool": "log.intent", "usage_log_pool": "log.usage",
		"reshard_pool": "log.reshard", "notif_pool": "log.notif", "restore_pool": "log.restore", "bucket_logging_pool": "log.bucket-logging",
		"user_keys_pool": "meta.users.keys", "user_email_pool": "meta.users.email", "user_swift_pool": "meta.users.swift", "user_uid_pool": "meta.users.uid",
		"roles_pool": "meta.roles", "topics_pool": "meta.topics", "account_pool": "meta.account", "group_pool": "meta.group",
	}
}

// Zone is the zone that a store's gateways serve.
type Zone struct {
	Site rgw.Site
	// CustomEndpoints are those of the CephObjectZone, if there is one.
	CustomEndpoints []string
	// RestartedAt is the value of names.SyncRestartAnnotation, or "".
	RestartedAt string
}

// EndpointFormat describes what EndpointHost accepts.
const EndpointFormat = "must have the form http[s]://host[:port]"

// EndpointHost returns the host of a gateway's URL, or "" if the URL is invalid.
func EndpointHost(endpoint string) string {
	parsed, err := url.Parse(endpoint)
	if err != nil {
		return ""
	}

	isHTTP := parsed.Scheme == "http" || parsed.Scheme == "https"
	if !isHTTP || parsed.User != nil || strings.ContainsAny(endpoint, ",?#$ ") {
		return ""
	}
	return parsed.Hostname()
}

// ZoneProblems names each invalid field of a zone, apart from its own pools.
func ZoneProblems(zone *cephv1.ObjectZoneSpec) []string {
	var r resolver
	r.placements(&zone.SharedPools)
	for i, endpoint := range zone.CustomEndpoints {
		if EndpointHost(endpoint) == "" {
			r.problem(fmt.Sprintf("spec.customEndpoints[%d]", i), EndpointFormat)
		}
	}
	return r.Problems
}

// placements validates spec.sharedPools.
func (r *resolver) placements(shared *cephv1.ObjectSharedPoolsSpec) {
	chosen, hasDefault := shared.DefaultPlacement()
	onlyOneName := (shared.MetadataPoolName == "") != (shared.DataPoolName == "")
	if onlyOneName && !hasDefault {
		r.problem("spec.sharedPools", "set both metadataPoolName and dataPoolName, or neither")
	}

	names := sets.New[string]()
	for i, placement := range shared.PoolPlacements {
		field := fmt.Sprintf("spec.sharedPools.poolPlacements[%d]", i)
		switch {
		case names.Has(placement.Name):
			r.problem(field+".name", "%s is listed twice", placement.Name)
		case placement.Default && placement.Name != chosen.Name:
			r.problem(field+".default", "%s is already the default", chosen.Name)
		case placement.Name == defaultPlacement && !placement.Default:
			r.problem(field+".default", "must be true for the name %s", defaultPlacement)
		}
		names.Insert(placement.Name)

		classes := sets.New(standardClass)
		for _, class := range placement.StorageClasses {
			if classes.Has(class.Name) {
				r.problem(field+".storageClasses", "%s is reserved or listed twice", class.Name)
			}
			classes.Insert(class.Name)
		}
	}

	for _, use := range pools.Shared(shared) {
		if strings.Contains(use.Pool, ":") {
			r.problem(use.Field, "RGW takes the colon in %q for the start of a namespace", use.Pool)
		}
	}
}

// Layout places a zone in shared pools.
type Layout struct {
	Zone   string
	Shared *cephv1.ObjectSharedPoolsSpec
}

// Owns reports whether a location is one of the zone's namespaces in a shared pool.
func (l Layout) Owns(at rgw.Location) bool {
	return strings.HasPrefix(at.Namespace(), l.Zone+".")
}

// at returns the location "pool:<zone>.namespace".
func (l Layout) at(pool, namespace string) string { return pool + ":" + l.Zone + "." + namespace }

// Metadata returns where a new zone keeps one kind of metadata, such as "root" or "users.uid".
func (l Layout) Metadata(kind string) rgw.Location {
	if main, shared := l.Shared.DefaultPlacement(); shared {
		return rgw.Location(l.at(main.MetadataPoolName, "meta."+kind))
	}
	return rgw.Location(l.Zone + ".rgw.meta:" + kind)
}

// placement returns a zone's entry for a placement. extra is the location for the state of multipart uploads.
func placement(index, extra, data string) rgw.Document {
	return rgw.Document{
		"index_pool": index, "data_extra_pool": extra, "storage_classes": rgw.Document{standardClass: rgw.Document{"data_pool": data}},
		"index_type": 0, "inline_data": true, // false if omitted (Ceph tracker 67933)
	}
}

// placements returns the desired placements and the name of the default one.
func (l Layout) placements() (all map[string]rgw.Document, chosen string) {
	all = map[string]rgw.Document{}
	for _, listed := range l.Shared.PoolPlacements {
		name := listed.Name
		all[name] = placement(
			l.at(listed.MetadataPoolName, name+".index"),
			l.at(cmp.Or(listed.DataNonECPoolName, listed.MetadataPoolName), name+".data.non-ec"),
			l.at(listed.DataPoolName, name+".data"),
		)
		for _, class := range listed.StorageClasses {
			all[name].Child("storage_classes")[class.Name] = rgw.Document{"data_pool": l.at(class.DataPoolName, class.Name)}
		}
	}

	main, shared := l.Shared.DefaultPlacement()
	if all[main.Name] != nil {
		return all, main.Name
	}
	if shared {
		all[defaultPlacement] = placement(
			l.at(main.MetadataPoolName, "buckets.index"),
			l.at(main.MetadataPoolName, "buckets.non-ec"),
			l.at(main.DataPoolName, "buckets.data"),
		)
	}
	return all, defaultPlacement
}

// EditZone returns a copy of zone with the layout applied. dropped are the locations of the placements and storage classes that
// the edit removes. Placements that were added by hand are kept.
//
// inUse means that the zone may hold data. No location changes then, because the objects would stay behind: a placement with
// other pools is a terminal error.
func (l Layout) EditZone(zone rgw.Document, inUse bool, poolExists func(string) bool) (edited rgw.Document, dropped []rgw.Location, err error) {
	edited = zone.Clone()
	main, shared := l.Shared.DefaultPlacement()
	root := rgw.Location(zone.Text("domain_root"))
	if !shared && l.Owns(root) {
		return nil, nil, kit.Terminal("spec.sharedPools", "the zone is in shared pool %s and cannot move; "+
			"name it in metadataPoolName, or set default: true on its placement (the name default is not enough)", root.Pool())
	}

	for field, namespace := range systemNamespaces() {
		location := rgw.Location(zone.Text(field))
		if !shared || location == "" {
			continue
		}

		// In a zone that is in use, only the fields that a newer release has added may move. They default to dedicated
		// pools that do not exist.
		if !inUse || (!l.Owns(location) && !poolExists(location.Pool())) {
			edited[field] = l.at(main.MetadataPoolName, namespace)
		}
	}

	all, chosen := l.placements()
	if !inUse && shared {
		all[defaultPlacement] = all[chosen]
	}
	for _, entry := range edited.List("placement_pools") {
		name := entry.Text("key")
		have := entry.Child("val")
		want := all[name]
		switch {
		// The placement is in the zone's own namespaces, so it came from the spec, which has dropped it.
		case want == nil && name != defaultPlacement && l.Owns(rgw.Location(have.Text("index_pool"))):
			dropped = append(dropped, rgw.Locations(have)...)
		case want == nil: // the default placement, or one added by hand
			all[name] = have
		// The placement keeps its locations. Only storage classes can be added and removed.
		case inUse:
			classes, err := l.editPlacement(name, have, want)
			if err != nil {
				return nil, nil, err
			}
			all[name] = have
			dropped = append(dropped, classes...)
		}
	}

	var entries []rgw.Document
	for _, name := range slices.Sorted(maps.Keys(all)) {
		entries = append(entries, rgw.Document{"key": name, "val": all[name]})
	}
	edited["placement_pools"] = entries
	return edited, dropped, nil
}

// editPlacement adds and removes the storage classes of have, in place, and returns the locations of the removed ones.
// It returns a terminal error if want would change a pool.
func (l Layout) editPlacement(name string, have, want rgw.Document) (dropped []rgw.Location, err error) {
	requireSamePool := func(have, want rgw.Document, field string) {
		from := rgw.Location(have.Text(field)).Pool()
		to := rgw.Location(want.Text(field)).Pool()
		if from != to && err == nil {
			err = kit.Terminal("spec.sharedPools", "placement %s uses pool %s, and its objects would be lost in a change to %s; add another placement instead",
				name, from, to)
		}
	}
	requireSamePool(have, want, "index_pool")
	requireSamePool(have, want, "data_extra_pool")

	classes := have.Child("storage_classes")
	wanted := want.Child("storage_classes").Clone()
	for _, class := range slices.Sorted(maps.Keys(classes)) {
		if wanted[class] != nil {
			requireSamePool(classes.Child(class), wanted.Child(class), "data_pool")
		} else if at := rgw.Location(classes.Child(class).Text("data_pool")); l.Owns(at) {
			dropped = append(dropped, at)
			continue
		}
		wanted[class] = classes[class]
	}
	have["storage_classes"] = wanted
	return dropped, err
}

// EditTargets makes the placement targets of group match the zone, keeping their tags and cloud tiers.
// If the group has other zones, it removes nothing, and only the master zone sets the default.
func (l Layout) EditTargets(group, zone rgw.Document) {
	var targets []rgw.Document
	hasPeers := len(group.List("zones")) > 1
	for _, target := range group.List("placement_targets") {
		if hasPeers && zone.Find("placement_pools", "key", target.Text("name")) == nil {
			targets = append(targets, target)
		}
	}

	for _, entry := range zone.List("placement_pools") {
		target := group.Find("placement_targets", "name", entry.Text("key"))
		if target == nil {
			target = rgw.Document{"name": entry.Text("key"), "tags": []string{}}
		}

		classes := sets.KeySet(entry.Child("val").Child("storage_classes"))
		for _, tier := range target.List("tier_targets") {
			classes.Insert(tier.Text("key"))
		}
		if hasPeers {
			classes.Insert(target.Strings("storage_classes")...)
		}
		target["storage_classes"] = sets.List(classes)
		targets = append(targets, target)
	}
	slices.SortFunc(targets, func(a, b rgw.Document) int { return cmp.Compare(a.Text("name"), b.Text("name")) })
	group["placement_targets"] = targets

	if hasPeers && group.Text("master_zone") != zone.Text("id") {
		return
	}
	current, _, _ := strings.Cut(group.Text("default_placement"), "/") // a class may follow
	_, chosen := l.placements()
	changed := l.Shared.IsEnabled() && current != chosen
	if changed || zone.Find("placement_pools", "key", current) == nil {
		group["default_placement"] = chosen
	}
}

package pool

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
)

// Map is the pools and erasure code profiles of the OSD map, each by name.
type Map struct {
	Pools    map[string]Detail
	Profiles map[string]Profile
	// RuleUsers counts the pools of each CRUSH rule, by the rule's ID.
	RuleUsers   map[int]int
	StretchMode osd.Stretch
	// NoAutoscale is the flag that pauses the PG autoscaler for all pools.
	NoAutoscale bool
	// Release is require_osd_release, such as "reef".
	Release string
}

// Dump reads the current Map. It is shared and must not be modified.
func (c Client) Dump(ctx context.Context) (Map, error) {
	return ceph.ReadOSDMap[Map](ctx, c.c, ceph.Query("osd dump"))
}

// Recent reads the Map, which may be up to ceph.RecentAge old, or as old as that of osd.Recent. It is shared and must
// not be modified.
func Recent(ctx context.Context, r ceph.Recent) (Map, error) {
	return r.Shared(ctx, "pools", func(ctx context.Context, c ceph.Commander) (Map, error) {
		m, _, err := ceph.Recently(c).OSDMap[Map](ctx, ceph.Query("osd dump"))
		return m, err
	})
}

// UnmarshalJSON decodes the output of `osd dump`.
func (m *Map) UnmarshalJSON(b []byte) error {
	var dump struct {
		Pools []struct {
			Detail
			// `osd dump` has the pool's ID under "pool", and not under Detail's "pool_id".
			Pool int `json:"pool"`
		} `json:"pools"`
		Profiles map[string]Profile `json:"erasure_code_profiles"`
		Stretch  osd.Stretch        `json:"stretch_mode"`
		Flags    []string           `json:"flags_set"`
		Release  string             `json:"require_osd_release"`
	}

	if err := json.Unmarshal(b, &dump); err != nil {
		return err
	}
	if dump.Pools == nil {
		return errors.New("the OSD map has no list of pools")
	}
	*m = Map{
		Pools:       make(map[string]Detail, len(dump.Pools)),
		Profiles:    dump.Profiles,
		RuleUsers:   map[int]int{},
		StretchMode: dump.Stretch,
		NoAutoscale: slices.Contains(dump.Flags, "noautoscale"),
		Release:     dump.Release,
	}
	for _, p := range dump.Pools {
		p.ID = p.Pool
		m.Pools[p.Name] = p.Detail
		m.RuleUsers[p.CrushRule]++
	}
	return nil
}

// HasFlag reports whether flag is in FlagsNames.
func (d Detail) HasFlag(flag string) bool {
	return slices.Contains(strings.Split(d.FlagsNames, ","), flag)
}

// HasApplication reports whether the pool has an application tag.
func (d Detail) HasApplication(app string) bool {
	_, ok := d.Applications[app]
	return ok
}

// Number returns an integer of Options, or 0 if it is not set.
func (d Detail) Number(key string) int {
	n, _ := d.Options[key].(float64)
	return int(n)
}

// Setting returns a variable of `osd pool set` or a field of `osd pool set-quota`, in the form in
// which it is set, and the value that clears it ("" if there is no fixed one). value is "" for
// variables that Detail does not show.
func (d Detail) Setting(key string) (value, unset string) {
	switch key {
	case "min_size":
		return strconv.Itoa(d.MinSize), ""
	case "pg_num":
		return strconv.Itoa(d.PGNumTarget), ""
	case "pgp_num":
		return strconv.Itoa(d.PGPNumTarget), ""
	case "pg_autoscale_mode":
		return d.AutoscaleMode, ""
	case "max_bytes":
		return strconv.FormatInt(d.QuotaMaxBytes, 10), "0"
	case "max_objects":
		return strconv.FormatInt(d.QuotaMaxObjects, 10), "0"
	case "fast_read":
		return strconv.FormatBool(d.FastRead), "false"
	case "allow_ec_overwrites", "allow_ec_optimizations", "hashpspool":
		return strconv.FormatBool(d.HasFlag(strings.TrimPrefix(key, "allow_"))), ""
	case "bulk", "nodelete", "nopgchange", "nosizechange", "noscrub", "nodeep-scrub", "write_fadvise_dontneed", "eio":
		return strconv.FormatBool(d.HasFlag(key)), "false"
	case "compression_mode", "compression_algorithm", "csum_type":
		unset = "unset"
	case "compression_required_ratio", "compression_min_blob_size", "compression_max_blob_size", "csum_min_block",
		"csum_max_block", "scrub_min_interval", "scrub_max_interval", "deep_scrub_interval", "scrub_priority",
		"recovery_priority", "recovery_op_priority", "pg_num_min", "pg_num_max", "pg_autoscale_bias",
		"target_size_bytes", "target_size_ratio", "read_ratio", "pct_update_delay":
		unset = "0"
	default:
		return "", ""
	}

	// The remaining variables are in Options, which lacks those that are at their default.
	switch option := d.Options[key].(type) {
	case nil:
		return unset, unset
	case float64:
		// The numbers of Checksummer::CSumType.
		sums := []string{"unset", "none", "xxhash32", "xxhash64", "crc32c", "crc32c_16", "crc32c_8"}
		if key == "csum_type" && option >= 0 && int(option) < len(sums) {
			return sums[int(option)], unset
		}
		return strconv.FormatFloat(option, 'f', -1, 64), unset
	default:
		return fmt.Sprint(option), unset
	}
}

// NameOf returns the name of the pool with an ID.
func (m Map) NameOf(id int) (name string, exists bool) {
	for name := range m.Pools {
		if m.Pools[name].ID == id {
			return name, true
		}
	}
	return "", false
}

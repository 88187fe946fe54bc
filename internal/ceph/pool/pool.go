// Package pool provides the commands for pools, their properties, applications, quotas and erasure
// code profiles. It must not choose defaults: what is not asked for is left to Ceph.
package pool

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Client sends pool commands through a Commander.
type Client struct{ c ceph.Commander }

// New returns a stateless Client.
func New(c ceph.Commander) Client { return Client{c} }

// Pool types as the OSD map numbers them.
const (
	TypeReplicated = 1
	TypeErasure    = 3
)

const (
	// DefaultMinPGs is the autoscaler's minimum for a pool without pg_num_min.
	DefaultMinPGs = 32
	// MaxPGsPerOSD is the default of mon_max_pg_per_osd in Ceph 18 to 20. Ceph 21 allows twice as many.
	MaxPGsPerOSD = 250
)

// Detail is one pool in the output of `osd pool ls detail`.
type Detail struct {
	ID      int    `json:"pool_id"`
	Name    string `json:"pool_name"`
	Type    int    `json:"type"`
	Size    int    `json:"size"`
	MinSize int    `json:"min_size"`
	// CrushRule is the rule's id.
	CrushRule     int    `json:"crush_rule"`
	PGNum         int    `json:"pg_num"`
	PGNumTarget   int    `json:"pg_num_target"`
	PGPNumTarget  int    `json:"pg_placement_num_target"`
	AutoscaleMode string `json:"pg_autoscale_mode"`
	// FlagsNames is a list of flags joined by commas: hashpspool, ec_overwrites, bulk, ...
	FlagsNames      string `json:"flags_names"`
	QuotaMaxBytes   int64  `json:"quota_max_bytes"`
	QuotaMaxObjects int64  `json:"quota_max_objects"`
	ECProfile       string `json:"erasure_code_profile"`
	// Options are the settings that are not at their default, e.g.
	// target_size_ratio, compression_mode, pg_num_min.
	Options map[string]any `json:"options"`
	// Applications maps rbd, rgw, cephfs, ... to their metadata.
	Applications map[string]map[string]string `json:"application_metadata"`
	FastRead     bool                         `json:"fast_read"`
	// StripeWidth is k times the stripe unit, in bytes; 0 for a replicated pool.
	StripeWidth int64 `json:"stripe_width"`
	// Snapshots are those of `rados mksnap`, not of RBD or CephFS.
	Snapshots []struct {
		Name string `json:"name"`
	} `json:"pool_snaps"`
}

// List reads all pools. It costs a mon as much as a dump of the OSD map.
func (c Client) List(ctx context.Context) ([]Detail, error) {
	pools, err := ceph.ReadOSDMap[[]Detail](ctx, c.c, ceph.Query("osd pool ls", "detail", "detail"))
	return slices.Clone(pools), err
}

// NamesByID returns the names of pools by their IDs.
func NamesByID(pools []Detail) map[int]string {
	names := map[int]string{}
	for _, p := range pools {
		names[p.ID] = p.Name
	}
	return names
}

// Names lists all pools.
func (c Client) Names(ctx context.Context) ([]string, error) {
	return ceph.MonJSON[[]string](ctx, c.c, ceph.Query("osd pool ls"))
}

// Probe reads one variable of a pool and discards it. EINVAL: Ceph does not know the variable; ENOENT:
// it is not set, or there is no such pool.
func (c Client) Probe(ctx context.Context, name, variable string) error {
	return ceph.Discard(c.c.Mon(ctx, ceph.Query("osd pool get", "pool", name, "var", variable)))
}

// Spec specifies what pool to create; zero values are left to Ceph.
type Spec struct {
	Name string
	// Type is replicated or erasure.
	Type string
	// ECProfile is the profile of an erasure-coded pool.
	ECProfile string
	// Rule is a CRUSH rule's name.
	Rule string
	// Size is the number of copies.
	Size                      int
	PGNum, PGNumMin, PGNumMax int
	// AutoscaleMode is on, off or warn.
	AutoscaleMode string
}

// Create creates a pool. It succeeds if the pool exists, even with different settings. ENOENT: no
// such rule; EINVAL: no such profile; ERANGE: it would exceed mon_max_pg_per_osd; EPERM: size 1 is
// not allowed.
func Create(spec Spec) ceph.Change {
	cmd := ceph.Cmd("osd pool create", "pool", spec.Name, "pool_type", spec.Type, "erasure_code_profile", spec.ECProfile, "rule", spec.Rule, "size", spec.Size,
		"pg_num", spec.PGNum, "pg_num_min", spec.PGNumMin, "pg_num_max", spec.PGNumMax, "autoscale_mode", spec.AutoscaleMode)
	// Arguments that the spec does not set are not sent, so that Ceph applies its defaults.
	maps.DeleteFunc(cmd.Args, func(_ string, value any) bool {
		n, isNumber := value.(int)
		return value == "" || (isNumber && n <= 0)
	})
	if strings.HasPrefix(spec.Name, ".") { // Ceph reserves these names
		cmd.Args["yes_i_really_mean_it"] = true
	}
	return ceph.Change{What: "creating pool " + spec.Name, Command: cmd}
}

// Set sets one property or quota, as named by Detail.Setting. ENOENT: no such pool or rule; EINVAL or
// EPERM: invalid value; EOPNOTSUPP: not on an erasure-coded pool.
func Set(name, key, value string) ceph.Change {
	cmd := ceph.Cmd("osd pool set", "pool", name, "var", key, "val", value)
	switch {
	case key == "max_bytes" || key == "max_objects":
		cmd = ceph.Cmd("osd pool set-quota", "pool", name, "field", key, "val", value)
	case key == "size" && value == "1":
		cmd.Args["yes_i_really_mean_it"] = true
	}
	return ceph.Change{What: fmt.Sprintf("setting %s of pool %s to %s", key, name, value), Command: cmd}
}

// Delete removes a pool and everything in it. It succeeds if the target does not exist. EPERM:
// mon_allow_pool_delete is off; EBUSY: a file system uses it.
func Delete(name string) ceph.Change {
	return ceph.Change{What: "deleting pool " + name,
		Command: ceph.Cmd("osd pool rm", "pool", name, "pool2", name, "yes_i_really_really_mean_it", true)}
}

// EnableApplication tags a pool with what uses it: rbd, rgw, cephfs, ... It is idempotent. EPERM:
// it has another tag, unless forced; ENOENT: no such pool.
func EnableApplication(name, app string, force bool) ceph.Change {
	cmd := ceph.Cmd("osd pool application enable", "pool", name, "app", app)
	if force {
		cmd.Args["yes_i_really_mean_it"] = true
	}
	return ceph.Change{What: "tagging pool " + name + " as " + app, Command: cmd}
}

// Profile is an erasure code profile: k, m, plugin, crush-failure-domain, ...
type Profile map[string]string

// Args formats the profile as key=value, sorted.
func (p Profile) Args() []string {
	out := make([]string, 0, len(p))
	for k, v := range p {
		out = append(out, k+"="+v)
	}
	sort.Strings(out)
	return out
}

// SetProfile creates a profile. It is idempotent; EPERM: one of that name differs (pools keep
// using what they were created with, so it is never overwritten); EINVAL: the plugin rejects it.
func SetProfile(name string, p Profile) ceph.Change {
	return ceph.Change{What: "creating erasure code profile " + name,
		Command: ceph.Cmd("osd erasure-code-profile set", "name", name, "profile", p.Args())}
}

// RemoveProfile removes a profile. It succeeds if the target does not exist. EBUSY: a pool uses
// it.
func RemoveProfile(name string) ceph.Change {
	return ceph.Change{What: "removing erasure code profile " + name, Command: ceph.Cmd("osd erasure-code-profile rm", "name", name)}
}

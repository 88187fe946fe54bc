// Package crush provides the commands for the CRUSH map: its rules, and the weight and
// class of its items. It must not compute placements; it reads and edits the map.
package crush

import (
	"context"
	"fmt"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// Client sends CRUSH commands through a Commander.
type Client struct{ c ceph.Commander }

// New returns a stateless Client.
func New(c ceph.Commander) Client { return Client{c} }

// Rule is one CRUSH rule.
type Rule struct {
	ID   int    `json:"rule_id"`
	Name string `json:"rule_name"`
	// Type is 1 for replicated and 3 for erasure.
	Type  int    `json:"type"`
	Steps []Step `json:"steps"`
}

// Step is one step of a rule.
type Step struct {
	// Op is take, chooseleaf_firstn, choose_indep, emit, set_..., ...
	Op string `json:"op"`
	// Item and ItemName are set for take; the name of a class is "root~class".
	Item     int    `json:"item,omitempty"`
	ItemName string `json:"item_name,omitempty"`
	// Num and Type are set for choose steps.
	Num  int    `json:"num,omitempty"`
	Type string `json:"type,omitempty"`
}

// Bucket is a bucket of the map; weights in 1/65536.
type Bucket struct {
	ID       int    `json:"id"`
	Name     string `json:"name"`
	TypeName string `json:"type_name"`
	Weight   int64  `json:"weight"`
	Items    []struct {
		ID     int   `json:"id"`
		Weight int64 `json:"weight"`
	} `json:"items"`
}

// Device is an OSD in the map.
type Device struct {
	ID    int    `json:"id"`
	Name  string `json:"name"`
	Class string `json:"class"`
}

// Map is the part of the CRUSH map that is used.
type Map struct {
	Devices []Device `json:"devices"`
	Types   []struct {
		ID   int    `json:"type_id"`
		Name string `json:"name"`
	} `json:"types"`
	// Buckets include the shadow buckets of classes, named "host~ssd".
	Buckets []Bucket `json:"buckets"`
	Rules   []Rule   `json:"rules"`
}

// Recent reads the map, which may be up to ceph.RecentAge old. It is shared and must not be modified.
func Recent(ctx context.Context, r ceph.Recent) (Map, error) {
	return r.MonJSON[Map](ctx, ceph.Query("osd crush dump"))
}

// Rules reads all rules.
func (c Client) Rules(ctx context.Context) ([]Rule, error) {
	return ceph.MonJSON[[]Rule](ctx, c.c, ceph.Query("osd crush rule dump"))
}

// CreateReplicatedRule creates a rule that places each replica in a different bucket of type
// domain under root, restricted to a device class if one is given. It succeeds if the name exists,
// even with different steps, so read the rule back. ENOENT: no such root; EINVAL: no such type or
// class.
func CreateReplicatedRule(name, root, domain, class string) ceph.Change {
	cmd := ceph.Cmd("osd crush rule create-replicated", "name", name, "root", root, "type", domain)
	if class != "" {
		cmd.Args["class"] = class
	}
	return ceph.Change{What: "creating CRUSH rule " + name, Command: cmd}
}

// CreateErasureRule creates the rule that an erasure code profile describes. EINVAL: no such profile.
func CreateErasureRule(name, profile string) ceph.Change {
	return ceph.Change{What: "creating CRUSH rule " + name,
		Command: ceph.Cmd("osd crush rule create-erasure", "name", name, "profile", profile)}
}

// RenameRule renames a rule.
func RenameRule(from, to string) ceph.Change {
	return ceph.Change{What: "renaming CRUSH rule " + from + " to " + to,
		Command: ceph.Cmd("osd crush rule rename", "srcname", from, "dstname", to)}
}

// RemoveRule removes a rule. It succeeds if the target does not exist. EBUSY: a pool uses it.
func RemoveRule(name string) ceph.Change {
	return ceph.Change{What: "removing CRUSH rule " + name, Command: ceph.Cmd("osd crush rule rm", "name", name)}
}

// Reweight sets the CRUSH weight of an item, in TiB by convention. ENOENT: not in the map.
func Reweight(name string, weight float64) ceph.Change {
	return ceph.Change{
		What:    fmt.Sprintf("setting the CRUSH weight of %s to %g", name, weight),
		Command: ceph.Cmd("osd crush reweight", "name", name, "weight", ceph.Float(weight)),
	}
}

// RenameBucket renames a bucket, which keeps its ID and therefore its data. The new name must be free (EEXIST).
func RenameBucket(from, to string) ceph.Change {
	return ceph.Change{What: "renaming the CRUSH bucket " + from + " to " + to, Command: ceph.Cmd("osd crush rename-bucket", "srcname", from, "dstname", to)}
}

// RemoveBucket removes an empty bucket. It succeeds if there is none of that name. ENOTEMPTY: it
// has items; EBUSY: a rule refers to it.
func RemoveBucket(name string) ceph.Change {
	return ceph.Change{What: "removing the CRUSH bucket " + name, Command: ceph.Cmd("osd crush rm", "name", name)}
}

// SetDeviceClass sets the device class of OSDs, skipping those that do not exist. It is
// idempotent. EBUSY: an OSD has a different class, which must be removed first.
func SetDeviceClass(class string, ids ...int) ceph.Change {
	return ceph.Change{
		What:    fmt.Sprintf("setting the device class of OSDs %v to %s", ids, class),
		Command: ceph.Cmd("osd crush set-device-class", "class", class, "ids", ceph.IDStrings(ids)),
	}
}

// RemoveDeviceClass clears the device class of OSDs. It is idempotent.
func RemoveDeviceClass(ids ...int) ceph.Change {
	return ceph.Change{What: fmt.Sprintf("removing the device class of OSDs %v", ids), Command: ceph.Cmd("osd crush rm-device-class", "ids", ceph.IDStrings(ids))}
}

package user

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/ceph/go-ceph/rgw/admin"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/objectstore"
)

// standardClass is the storage class that every placement has. RGW may show it as "".
const standardClass = "STANDARD"

// placement is the placement target and storage class of a user's new buckets. An empty name is the zone group's default.
type placement struct{ name, class string }

func placementOf(u admin.User) placement { return placement{u.DefaultPlacement, u.DefaultStorageClass} }

func desiredPlacement(u *cephv1.CephObjectStoreUser) placement {
	return placement{u.Spec.DefaultPlacement, u.Spec.DefaultStorageClass}
}

// satisfies reports whether p has the parts that want sets. As with Rook, the others are left alone.
func (p placement) satisfies(want placement) bool {
	hasName := want.name == "" || p.name == want.name
	hasClass := want.class == "" || cmp.Or(p.class, standardClass) == want.class
	return hasName && hasClass
}

// rule returns the placement in RGW's notation, "name" or "name/class".
func (p placement) rule() string {
	if p.class == "" {
		return p.name
	}
	return p.name + "/" + p.class
}

// addTo shows the placement in status.info.
func (p placement) addTo(info map[string]string) {
	if p.name != "" {
		info["defaultPlacement"] = p.name
		info["defaultStorageClass"] = cmp.Or(p.class, standardClass)
	}
}

// zone is the list of placements in a gateway's zone configuration. The rest is not decoded, because it includes a secret key.
type zone struct {
	Placements []struct {
		Name  string `json:"key"`
		Pools struct {
			Classes map[string]struct{} `json:"storage_classes"`
		} `json:"val"`
	} `json:"placement_pools"`
}

// readZone asks the gateway, because the spec of a multisite or external store does not list its placements.
func readZone(ctx context.Context, store *objectstore.Store) (found zone, err error) {
	body, err := store.Request(ctx, store.AdminKey(), http.MethodGet, "/admin/config?type=zone&format=json", nil)
	if err == nil {
		err = json.Unmarshal(body, &found)
	}
	if err != nil {
		return found, fmt.Errorf("reading the store's placements for spec.defaultPlacement: %w", err)
	}
	return found, nil
}

// check returns a terminal error if the zone lacks a placement or its class.
func (z zone) check(want placement) error {
	for _, offered := range z.Placements {
		if offered.Name != want.name {
			continue
		}
		if _, exists := offered.Pools.Classes[cmp.Or(want.class, standardClass)]; !exists {
			return child.NotFound("spec.defaultStorageClass", "placement %s has no storage class %s", want.name, want.class)
		}
		return nil
	}
	return child.NotFound("spec.defaultPlacement", "the store has no placement %s", want.name)
}

// setPlacement returns the action, if any is needed, that gives a user a placement which the zone has.
//
// Up to Ceph 19, the gateway takes the class only as part of the rule, and ignores default-storage-class.
// Ceph 20 takes only that parameter, and rejects a rule with a class. The version of an external gateway
// is unknown, so both forms are tried.
func setPlacement(id string, have, want placement) []kit.Action {
	if have.satisfies(want) {
		return nil
	}

	run := func(ctx context.Context, store *objectstore.Store) error {
		_, err := store.Admin.ModifyUser(ctx, admin.User{ID: id, DefaultPlacement: want.rule()})
		if want.class != "" && objectstore.HasCode(err, "InvalidArgument") {
			_, err = store.Admin.ModifyUser(ctx, admin.User{ID: id, DefaultPlacement: want.name, DefaultStorageClass: want.class})
		}
		return err
	}
	return []kit.Action{objectstore.Change{What: "setting the default placement of user " + id + " to " + want.rule(), Run: run}}
}

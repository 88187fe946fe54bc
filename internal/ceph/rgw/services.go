package rgw

import (
	"context"
	"encoding/json"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// ServedSites returns the sites of the running gateways by zone, from the mgr's service map.
func ServedSites(ctx context.Context, c ceph.Commander) (map[string]Site, error) {
	dump, err := ceph.MgrJSON[struct {
		Services struct {
			RGW struct{ Daemons map[string]json.RawMessage }
		}
	}](ctx, c, ceph.Query("service dump"))

	sites := map[string]Site{}
	for _, raw := range dump.Services.RGW.Daemons {
		var daemon struct{ Metadata map[string]string }
		if json.Unmarshal(raw, &daemon) == nil { // the entry "summary" is a string
			m := daemon.Metadata
			sites[m["zone_name"]] = Site{Realm: m["realm_name"], Group: m["zonegroup_name"], Zone: m["zone_name"]}
		}
	}
	return sites, err
}

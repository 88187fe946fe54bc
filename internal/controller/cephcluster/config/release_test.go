package config

import (
	"context"
	"fmt"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
)

// osd.1 runs Tentacle, and osd.0 is down. require-osd-release is raised unless osd.0 may come back with an older release.
func TestRequiredReleaseWithAnOSDDown(t *testing.T) {
	for name, c := range map[string]struct {
		osd cephosd.OSD
		// lastRan is the version in the metadata of osd.0.
		lastRan string
		// want is the release to require, followed by the OSDs that prevent that.
		want string
	}{
		"destroyed":       {osd: cephosd.OSD{UpFrom: 5, State: []string{"destroyed"}}, lastRan: "19.2.3", want: "tentacle []"},
		"never booted":    {osd: cephosd.OSD{}, want: "tentacle []"},
		"upgraded":        {osd: cephosd.OSD{UpFrom: 5}, lastRan: "20.2.4", want: "tentacle []"},
		"not upgraded":    {osd: cephosd.OSD{UpFrom: 5}, lastRan: "19.2.3", want: " [osd.0]"},
		"unknown version": {osd: cephosd.OSD{UpFrom: 5}, want: " [osd.0]"},
	} {
		commander := ceph.Func(func(_ context.Context, _ ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
			if cmd.Prefix == "versions" {
				return ceph.Reply{Out: []byte(`{"osd":{"ceph version 20.2.4":1}}`)}, nil
			}
			return ceph.Reply{Out: fmt.Appendf(nil, `[{"id":0,"ceph_version":"ceph version %s"},{"id":1,"ceph_version":"ceph version 20.2.4"}]`, c.lastRan)}, nil
		})

		release, behind, err := requiredRelease(t.Context(), commander, cephosd.Map{RequireOSDRelease: "squid", OSDs: []cephosd.OSD{c.osd, {ID: 1, Up: true, UpFrom: 5}}})
		if got := fmt.Sprint(release, " ", behind); err != nil || got != c.want {
			t.Errorf("%s: %q, %v; want %q", name, got, err, c.want)
		}
	}
}

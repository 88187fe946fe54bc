package config

import (
	"context"
	"fmt"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
)

func TestRequiredReleaseWithAnOSDDown(t *testing.T) {
	for name, c := range map[string]struct {
		osd       cephosd.OSD
		ran, want string
	}{
		"destroyed":       {cephosd.OSD{UpFrom: 5, State: []string{"destroyed"}}, "19.2.3", "tentacle []"},
		"never booted":    {cephosd.OSD{}, "", "tentacle []"},
		"upgraded":        {cephosd.OSD{UpFrom: 5}, "20.2.4", "tentacle []"},
		"not upgraded":    {cephosd.OSD{UpFrom: 5}, "19.2.3", " [osd.0]"},
		"unknown version": {cephosd.OSD{UpFrom: 5}, "", " [osd.0]"},
	} {
		commander := ceph.Func(func(_ context.Context, _ ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
			if cmd.Prefix == "versions" {
				return ceph.Reply{Out: []byte(`{"osd":{"ceph version 20.2.4":1}}`)}, nil
			}
			return ceph.Reply{Out: fmt.Appendf(nil, `[{"id":0,"ceph_version":"ceph version %s"},{"id":1,"ceph_version":"ceph version 20.2.4"}]`, c.ran)}, nil
		})
		release, behind, err := requiredRelease(t.Context(), commander, cephosd.Map{RequireOSDRelease: "squid", OSDs: []cephosd.OSD{c.osd, {ID: 1, Up: true, UpFrom: 5}}})
		if got := fmt.Sprint(release, " ", behind); err != nil || got != c.want {
			t.Errorf("%s: %q, %v; want %q", name, got, err, c.want)
		}
	}
}

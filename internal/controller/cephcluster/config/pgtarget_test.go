package config

import (
	"fmt"
	"testing"

	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/release"
)

func TestPGTargetLeavesRoomToGrow(t *testing.T) {
	// The PG counts are those of the chart's pools: block, file data, S3 data, file metadata, S3 metadata and .mgr.
	onThreeOSDs := []int{16, 16, 16, 16, 8, 8, 8, 8, 8, 8, 8, 1}
	onMoreOSDs := []int{32, 32, 32, 16, 8, 8, 8, 8, 8, 8, 8, 1}
	grown := append([]int{128}, onMoreOSDs[1:]...)

	for _, c := range []struct {
		version string
		osds    int
		pgs     []int
		// want is "" where Ceph's default stays.
		want string
	}{
		{"20.2.5-0", 3, onThreeOSDs, "249"},
		{"20.2.5-0", 4, onMoreOSDs, "222"},
		{"20.2.5-0", 4, grown, "222"},
		{"20.2.5-0", 8, onMoreOSDs, "111"},
		{"20.2.5-0", 9, onMoreOSDs, ""},
		{"20.2.5-0", 3, onMoreOSDs, "250"},
		{"20.2.5-0", 0, nil, ""},
		{"20.2.4-0", 3, onThreeOSDs, ""},
		{"21.2.0-0", 4, onMoreOSDs, "222"},
		{"21.2.0-0", 5, onMoreOSDs, ""},
	} {
		t.Run(fmt.Sprintf("%s on %d OSDs with %v", c.version, c.osds, c.pgs), func(t *testing.T) {
			version, err := release.ParseLabel(c.version)
			if err != nil {
				t.Fatal(err)
			}
			osdMap := cephosd.Map{OSDs: make([]cephosd.OSD, c.osds)}
			for _, count := range c.pgs {
				osdMap.Pools = append(osdMap.Pools, cephosd.Pool{PGNum: count, Size: 3})
			}

			got := pgTargetDefault(version, osdMap)[options.Option{Who: "global", Name: "mon_target_pg_per_osd"}]
			if got.Text.Reveal() != c.want || got.Default != (c.want != "") {
				t.Errorf("target = %q (a default: %t), want the default %q", got.Text.Reveal(), got.Default, c.want)
			}
		})
	}
}

package config

import (
	"slices"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/options"
)

func TestRookSemanticsOfRatios(t *testing.T) {
	for id, c := range map[string]struct {
		spec *float64
		want float64
	}{
		"C30": {new(0.96), 0.96},
		"C31": {nil, defaultFull},
	} {
		t.Run(id, func(t *testing.T) {
			got, _ := ratios(cephv1.StorageScopeSpec{FullRatio: c.spec}, cephosd.Map{FullRatio: 0.97}, options.Record{"ratio full": {Want: "0.97"}})
			if want := []Ratio{{"full", c.want}}; !slices.Equal(got, want) {
				t.Errorf("changes = %v, want %v", got, want)
			}
		})
	}
}

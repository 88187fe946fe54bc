package recovery

import (
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/names"
)

// One annotation pauses a cluster for a repair of the mons and for a restore, but different commands end the two.
func TestNoRepairNamesCommandsThatExist(t *testing.T) {
	for annotation, want := range map[string]string{
		"rebuild":                        "`mons rebuild` is unfinished: run it again, or run `mons cancel`",
		downtime.RestoreCommand:          "`restore FILE` is unfinished: run it again, or run `restore cancel FILE`",
		downtime.RestoreFromDisksCommand: "`restore` is unfinished: run it again, or run `restore cancel`",
	} {
		cluster := &cephv1.CephCluster{Annotations: map[string]string{names.MonRepairAnnotation: annotation}}

		if err := NoRepair(cluster); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with %q, the error is %v, want it to contain %q", annotation, err, want)
		}
	}
}

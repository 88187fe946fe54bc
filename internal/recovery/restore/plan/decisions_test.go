package plan

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

// Each row of testdata/decisions.txt changes renamedCluster, and expects the cluster, store and OSDs that a restore starts from.
func TestDecisions(t *testing.T) {
	type facts struct {
		*Plan
		InUse map[string]string
	}
	decisiontest.Run(t, "testdata/decisions.txt", decisiontest.Table[facts]{
		New: func() *facts { return &facts{Plan: renamedCluster()} },
		Names: map[string]any{
			"osdPVC":        objects(t, osdPVC, claim),
			"foreignPVC":    objects(t, strings.Replace(osdPVC, `"fsid":"f"`, `"fsid":"g"`, 1)),
			"unpreparedPVC": objects(t, strings.Replace(osdPVC, `"uuid":"u2",`, "", 1)),
		},
		Decide: func(f *facts) string {
			if f.FromDisks {
				fsid, err := f.ChooseCluster(f.InUse)
				if err != nil {
					return decisiontest.Wait(nil, err)
				}
				f.UseCluster(fsid)
			}

			store, storeErr := f.ChooseStore()
			osds, osdErr := f.OSDs()
			if err := cmp.Or(f.CheckStopped(), storeErr, osdErr); err != nil {
				return decisiontest.Wait(nil, err)
			}
			if store == nil {
				return fmt.Sprintf("%s from %d OSDs", f.Archive.FSID, len(osds))
			}
			return fmt.Sprintf("%s from mon %s, with %d OSDs", f.Archive.FSID, store.ID, len(osds))
		},
	})
}

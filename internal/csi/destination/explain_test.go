package destination_test

import (
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/csi/destination"
)

func TestExplain(t *testing.T) {
	cfg, err := destination.Parse(
		`[{"clusterID":"primary-cluster",`+
			`"replicationDestination":{"remoteClusterID":"secondary-cluster","rbd":{"remotePoolMapping":{"rbd":{"poolID":"5"}}}}},`+
			`{"clusterID":"alone"}]`,
		`[{"clusterIdMapping":{"gone":"primary-cluster"},"RBDPoolIDMapping":[{"9":"1"}]}]`)
	if err != nil {
		t.Fatal(err)
	}
	nameIsRBD := func(destination.Location) (string, error) { return "rbd", nil }
	nameIsUnknown := func(destination.Location) (string, error) { return "", errors.New("its name is not known") }

	for _, tt := range []struct {
		name, handle string
		poolName     destination.PoolNamer
		want         string
	}{
		{
			name:     "pool known",
			handle:   primaryHandle,
			poolName: nameIsRBD,
			want: `handle    ` + primaryHandle + `
source    client profile "primary-cluster", pool id 1, uuid ` + uuid + `, format version 1
place 1   client profile "primary-cluster", pool id 1: from the handle
pool      1 is "rbd"
remote    client profile "secondary-cluster"
result    ` + secondaryHandle + `
          pool "rbd" is mapped to remote pool id 5
`,
		},
		{
			name:     "pool not known",
			handle:   "0001-0004-gone-0000000000000009-" + uuid,
			poolName: nameIsUnknown,
			want: `handle    0001-0004-gone-0000000000000009-` + uuid + `
source    client profile "gone", pool id 9, uuid ` + uuid + `, format version 1
place 1   client profile "primary-cluster", pool id 1: by cluster-mapping.json, for a volume that has failed over
remote    client profile "secondary-cluster"
pool      its name is not known
result    ` + secondaryHandle + `
          if pool 1 is "rbd": mapped to remote pool id 5
result    0001-0011-secondary-cluster-0000000000000001-` + uuid + `
          if it is any other: the id 1 is kept
`,
		},
		{
			name:     "no destination",
			handle:   "0001-0005-alone-0000000000000001-" + uuid,
			poolName: nameIsUnknown,
			want: `handle    0001-0005-alone-0000000000000001-` + uuid + `
source    client profile "alone", pool id 1, uuid ` + uuid + `, format version 1
place 1   client profile "alone", pool id 1: from the handle
result    none: client profile "alone": no replication destination is configured; create a ClientProfileReplication with localClientProfile alone
`,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := destination.Explain(cfg, tt.handle, tt.poolName)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Errorf("output (-want +got):\n%s", diff)
			}
		})
	}
}

package destination_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/csi/destination"
)

const (
	uuid          = "b0285c97-a0ce-11eb-8c66-0242ac110002"
	primaryConfig = `[{"clusterID":"primary-cluster","monitors":["m"],` +
		`"replicationDestination":{"remoteClusterID":"secondary-cluster",` +
		`"rbd":{"remotePoolMapping":{"rbd":{"poolID":"5"},"replicapool":{"poolID":"6"}}}}}]`

	// These are the handles of one volume of the pool "rbd", which has the ID 1 at the primary and 5 at the secondary.
	primaryHandle   = "0001-000f-primary-cluster-0000000000000001-" + uuid
	secondaryHandle = "0001-0011-secondary-cluster-0000000000000005-" + uuid
)

// configWith returns a config.json with the one record id. Its destination is the profile remote, where the pool "rbd"
// has poolID.
func configWith(id, remote, poolID string) string {
	return `[{"clusterID":"` + id + `","replicationDestination":{"remoteClusterID":"` + remote + `",` +
		`"rbd":{"remotePoolMapping":{"rbd":{"poolID":"` + poolID + `"}}}}}]`
}

// pools stands in for Ceph: it has the pool names by profile and pool ID. A pool that is not listed does not exist.
type pools map[string]map[int64]string

// translate does what a driver does with a request: read the handle, try each
// place, translate; a profile without a destination keeps its handle.
func translate(config, mappings, id string, known pools) (string, error) {
	cfg, s, err := find(config, mappings, id, known)
	if err != nil {
		return "", err
	}
	to, err := cfg.Volume(s)
	if errors.Is(err, destination.ErrNotReplicated) {
		return id, nil
	}
	return to, err
}

// find returns the first candidate location of the handle whose pool exists.
func find(config, mappings, id string, known pools) (destination.Config, destination.Source, error) {
	cfg, err := destination.Parse(config, mappings)
	if err != nil {
		return cfg, destination.Source{}, err
	}
	h, err := destination.Read(id)
	if err != nil {
		return cfg, destination.Source{}, err
	}
	places, err := cfg.Locations(h)
	if err != nil {
		return cfg, destination.Source{}, err
	}
	for _, p := range places {
		if name, ok := known[p.Profile][p.Pool]; ok {
			return cfg, destination.Source{Handle: h, Location: p, PoolName: name}, nil
		}
	}
	return cfg, destination.Source{}, destination.ErrNotFound
}

func TestHandleTranslation(t *testing.T) {
	defaultPools := pools{"primary-cluster": {1: "rbd", 2: "replicapool", 3: "other", 10: "rbd"}}

	// This volume was created in pool 1 of cluster-a, and has failed over to pool 3 of cluster-d.
	mapping := `[{"clusterIdMapping":{"cluster-a":"cluster-d"},"RBDPoolIDMapping":[{"1":"3"}]}]`
	failedOverHandle := "0001-0009-cluster-a-0000000000000001-" + uuid
	poolsOfClusterD := pools{"cluster-d": {3: "rbd"}}

	for _, tt := range []struct {
		name, in, config, mappings string
		pools                      pools
		want                       string
		wantErr                    error
		wantText                   string
	}{
		{name: "a mapped pool gets the remote ID", in: primaryHandle, config: primaryConfig, want: secondaryHandle},
		{
			name:   "a pool that is not mapped keeps its ID",
			in:     "0001-000f-primary-cluster-0000000000000003-" + uuid,
			config: primaryConfig,
			want:   "0001-0011-secondary-cluster-0000000000000003-" + uuid,
		},
		{name: "a profile without a destination keeps the handle", in: primaryHandle, config: `[{"clusterID":"primary-cluster"}]`, want: primaryHandle},
		{
			name:   "a destination without pools keeps the pool ID",
			in:     primaryHandle,
			config: `[{"clusterID":"primary-cluster","replicationDestination":{"remoteClusterID":"secondary-cluster"}}]`,
			want:   "0001-0011-secondary-cluster-0000000000000001-" + uuid,
		},
		{
			name:     "an empty remote cluster ID is an error",
			in:       primaryHandle,
			config:   configWith("primary-cluster", "", "5"),
			wantErr:  destination.ErrConfig,
			wantText: "remoteClusterID is empty",
		},
		{
			name:     "a pool ID in words is an error",
			in:       primaryHandle,
			config:   configWith("primary-cluster", "s", "five"),
			wantErr:  destination.ErrConfig,
			wantText: "invalid syntax",
		},
		{
			name:     "an empty pool ID is an error",
			in:       primaryHandle,
			config:   configWith("primary-cluster", "s", ""),
			wantErr:  destination.ErrConfig,
			wantText: "invalid syntax",
		},
		{
			name:     "a pool ID with a space is an error",
			in:       primaryHandle,
			config:   configWith("primary-cluster", "s", " 5"),
			wantErr:  destination.ErrConfig,
			wantText: "invalid syntax",
		},
		{
			name:     "a hexadecimal pool ID is an error",
			in:       primaryHandle,
			config:   configWith("primary-cluster", "s", "0x10"),
			wantErr:  destination.ErrConfig,
			wantText: "invalid syntax",
		},
		{
			name:     "a pool ID that is out of range is an error",
			in:       primaryHandle,
			config:   configWith("primary-cluster", "s", "9223372036854775808"),
			wantErr:  destination.ErrConfig,
			wantText: "value out of range",
		},
		{
			name:   "the decimal pool ID 10 becomes hexadecimal",
			in:     primaryHandle,
			config: configWith("primary-cluster", "secondary-cluster", "10"),
			want:   "0001-0011-secondary-cluster-000000000000000a-" + uuid,
		},
		{
			name:   "the decimal pool ID 4096 becomes hexadecimal",
			in:     primaryHandle,
			config: configWith("primary-cluster", "secondary-cluster", "4096"),
			want:   "0001-0011-secondary-cluster-0000000000001000-" + uuid,
		},
		{name: "a pool ID may have leading zeros", in: primaryHandle, config: configWith("primary-cluster", "secondary-cluster", "0005"), want: secondaryHandle},
		{name: "a pool ID may have a plus sign", in: primaryHandle, config: configWith("primary-cluster", "secondary-cluster", "+5"), want: secondaryHandle},
		{
			name:   "a negative pool ID is written as two's complement",
			in:     primaryHandle,
			config: configWith("primary-cluster", "secondary-cluster", "-1"),
			want:   "0001-0011-secondary-cluster-ffffffffffffffff-" + uuid,
		},
		{
			name: "a profile may be its own destination",
			in:   "0001-0011-openshift-storage-0000000000000003-" + uuid,
			config: `[{"clusterID":"openshift-storage",` +
				`"replicationDestination":{"remoteClusterID":"openshift-storage","rbd":{"remotePoolMapping":{"p":{"poolID":"2"}}}}}]`,
			pools: pools{"openshift-storage": {3: "p"}},
			want:  "0001-0011-openshift-storage-0000000000000002-" + uuid,
		},
		{
			name: "cluster IDs may be fsids",
			in:   "0001-0024-42ceda1d-b18d-4d63-95ad-708fc0c61744-0000000000000006-" + uuid,
			config: `[{"clusterID":"42ceda1d-b18d-4d63-95ad-708fc0c61744",` +
				`"replicationDestination":{"remoteClusterID":"447af91f-794b-400d-a972-b6c5275c3113",` +
				`"rbd":{"remotePoolMapping":{"pool-2":{"poolID":"5"}}}}}]`,
			pools: pools{"42ceda1d-b18d-4d63-95ad-708fc0c61744": {6: "pool-2"}},
			want:  "0001-0024-447af91f-794b-400d-a972-b6c5275c3113-0000000000000005-" + uuid,
		},
		{
			name:     "a handle with a wrong length field is an error",
			in:       "0001-0010-primary-cluster-0000000000000001-" + uuid,
			config:   primaryConfig,
			wantErr:  destination.ErrHandle,
			wantText: "'-'",
		},
		{
			name:    "a handle with a short UUID is an error",
			in:      "0001-000f-primary-cluster-0000000000000001-vol-abc123",
			config:  primaryConfig,
			wantErr: destination.ErrHandle,
		},
		{
			name:     "a handle whose pool is not hexadecimal is an error",
			in:       "0001-000f-primary-cluster-000000000000000g-" + uuid,
			config:   primaryConfig,
			wantErr:  destination.ErrHandle,
			wantText: "'g'",
		},
		{name: "a handle with a trailing byte is an error", in: primaryHandle + "x", config: primaryConfig, wantErr: destination.ErrHandle},
		{name: "the handle of a static volume is an error", in: "my-static-volume", config: primaryConfig, wantErr: destination.ErrHandle},
		{name: "a handle may have upper-case digits", in: "0001-000F-primary-cluster-000000000000000A-" + uuid, config: primaryConfig, want: secondaryHandle},
		{
			name:   "a handle keeps its version",
			in:     "ffff-000f-primary-cluster-0000000000000001-" + uuid,
			config: primaryConfig,
			want:   "ffff-0011-secondary-cluster-0000000000000005-" + uuid,
		},
		{
			name:     "a remote cluster ID that is too long for a handle is an error",
			in:       primaryHandle,
			config:   configWith("primary-cluster", strings.Repeat("s", 66), "5"),
			wantErr:  destination.ErrHandle,
			wantText: "longer",
		},
		{
			name:     "a stale cluster ID is found through the mapping",
			in:       failedOverHandle,
			config:   configWith("cluster-d", "cluster-b", "5"),
			mappings: mapping,
			pools:    poolsOfClusterD,
			want:     "0001-0009-cluster-b-0000000000000005-" + uuid,
		},
		{
			name:     "a mapping without a pair of pools finds no volume",
			in:       failedOverHandle,
			config:   configWith("cluster-d", "cluster-b", "5"),
			mappings: `[{"clusterIdMapping":{"cluster-a":"cluster-d"}}]`,
			pools:    poolsOfClusterD,
			wantErr:  destination.ErrNotFound,
		},
		{
			name:     "a mapped profile without a destination keeps the handle",
			in:       failedOverHandle,
			config:   `[{"clusterID":"cluster-d"}]`,
			mappings: mapping,
			pools:    poolsOfClusterD,
			want:     failedOverHandle,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if tt.pools == nil {
				tt.pools = defaultPools
			}
			got, err := translate(tt.config, tt.mappings, tt.in, tt.pools)
			if !errors.Is(err, tt.wantErr) {
				t.Fatalf("got error %v, want %v", err, tt.wantErr)
			}
			if tt.wantText != "" && !strings.Contains(err.Error(), tt.wantText) {
				t.Errorf("error %q does not contain %q", err, tt.wantText)
			}
			if got != tt.want {
				t.Errorf("translated handle = %q, want %q", got, tt.want)
			}
		})
	}
}

// TestPlaces: a handle is tried as it is, then along every mapping, both ways.
func TestPlaces(t *testing.T) {
	// The pool ID "x" is no number and the profile "gone" has no record, so neither gives a location.
	cfg, err := destination.Parse(`[{"clusterID":"a"},{"clusterID":"b"}]`,
		`[{"clusterIdMapping":{"a":"b"},"RBDPoolIDMapping":[{"1":"2"},{"3":"1"},{"1":"4"},{"1":"x"}]},`+
			`{"clusterIdMapping":{"b":"a"},"RBDPoolIDMapping":[{"1":"1"}]},{"clusterIdMapping":{"a":"gone"},"RBDPoolIDMapping":[{"1":"9"}]}]`)
	if err != nil {
		t.Fatal(err)
	}
	h, err := destination.Read("0001-0001-a-0000000000000001-" + uuid)
	if err != nil {
		t.Fatal(err)
	}

	got, err := cfg.Locations(h)
	if err != nil {
		t.Fatal(err)
	}
	want := []destination.Location{
		{Profile: "a", Pool: 1},
		{Profile: "b", Pool: 2, Mapped: true},
		{Profile: "b", Pool: 3, Mapped: true},
		{Profile: "b", Pool: 4, Mapped: true},
		{Profile: "b", Pool: 1, Mapped: true},
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("places (-want +got):\n%s", d)
	}
}

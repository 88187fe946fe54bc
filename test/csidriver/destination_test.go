package main

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/ceph/go-ceph/rados"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// at returns the handle of a test's volume in a cluster and pool.
func at(clusterID string, pool int64) handle {
	return handle{volumePrefix, clusterID, pool, "b0285c97-a0ce-11eb-8c66-0242ac110002"}
}

func writeFiles(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func useDestinationConfig(t *testing.T) {
	t.Helper()
	before := configDir
	t.Cleanup(func() { configDir = before })
	configDir = writeFiles(t, map[string]string{
		"config.json": `[{"clusterID":"alone"},
			{"clusterID":"east","replicationDestination":{"remoteClusterID":"west","rbd":{"remotePoolMapping":{"rbd":{"poolID":"26"}}}}}]`,
		"cluster-mapping.json": `[{"clusterIdMapping":{"gone":"east"},"RBDPoolIDMapping":[{"9":"1"}]},
			{"clusterIdMapping":{"alone":"east"},"RBDPoolIDMapping":[{"8":"1"}]}]`,
	})
}

func TestDestinationOverGRPC(t *testing.T) {
	useDestinationConfig(t)
	socket := filepath.Join(t.TempDir(), "s")
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- run(ctx, []string{"serve-destination", "--endpoint=unix://" + socket, "--pool=rbd"}) }()
	secret := writeFiles(t, map[string]string{"userID": "user", "userKey": "key"})

	type answer struct{ Code, Volume string }
	for id, want := range map[string]answer{
		at("east", 1).String():  {"OK", at("west", 26).String()},
		at("gone", 9).String():  {"OK", at("west", 26).String()},
		at("gone", 5).String():  {Code: "NotFound"},
		at("alone", 1).String(): {Code: "Unavailable"},
		"static":                {Code: "InvalidArgument"},
	} {
		var out bytes.Buffer
		if err := printDestination(ctx, &out, []string{socket, id, secret}, false); err != nil {
			t.Fatal(err)
		}
		var got answer
		if err := json.Unmarshal(out.Bytes(), &got); err != nil {
			t.Fatal(err)
		}
		if got != want {
			t.Errorf("%s: got %s, want %+v", id, &out, want)
		}
	}
	stop()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

func TestDestinationFollowsCeph(t *testing.T) {
	useDestinationConfig(t)
	members := []handle{at("east", 1), at("east", 2)}
	s := &destinationServer{find: func(h handle, _ bool, _ map[string]string) (found, error) {
		pool, ok := map[handle]string{at("east", 1): "rbd", at("east", 2): "other"}[h]
		if !ok {
			return found{}, rados.ErrNotFound
		}
		return found{pool, members}, nil
	}}

	moved, err := s.volume(at("alone", 8).String(), nil)
	if want := at("west", 26).String(); moved.GetVolume().GetVolumeId() != want {
		t.Errorf("a volume that its own cluster lacks: got %v, %v, want %s", moved, err, want)
	}

	group, err := s.group(at("east", 1).String(), nil)
	want := map[string]string{at("east", 1).String(): at("west", 26).String(), at("east", 2).String(): at("west", 2).String()}
	if !maps.Equal(group.GetVolumegroup().GetVolumeIds(), want) {
		t.Errorf("a group: got %v, %v, want the members %v", group, err, want)
	}

	members = append(members, at("east", 3))
	_, err = s.group(at("east", 1).String(), nil)
	if status.Code(err) != codes.NotFound {
		t.Errorf("a group with a lost member: got %v, want NotFound", err)
	}
}

package fsmirror

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph/fs"
)

// Ceph 21 nests a directory's status below metrics/DIRECTORY/peer/UUID (PeerReplayer::peer_status in cephfs-mirror).
func TestProgressOfEachRelease(t *testing.T) {
	const directory = `{"state":"idle","last_synced_snap":{"id":7,"name":"s1"},"snaps_synced":1}`
	for name, reply := range map[string]string{
		"control: Ceph 20": `{"/data":` + directory + `}`,
		"Ceph 21":          `{"metrics":{"/data":{"peer":{"uuid":` + directory + `}}}}`,
	} {
		t.Run(name, func(t *testing.T) {
			socket := filepath.Join(t.TempDir(), "daemon.asok")
			if err := os.WriteFile(socket, nil, 0o600); err != nil {
				t.Fatal(err)
			}

			var published []byte
			reporter := Reporter{
				Sockets: socket,
				Query: func(_, command string) ([]byte, error) {
					if command == "help" {
						return []byte(`{"fs mirror peer status f@1 uuid":""}`), nil
					}
					return []byte(reply), nil
				},
				Run: func(_ context.Context, stdin []byte, program string, _ ...string) ([]byte, error) {
					if program == "rados" {
						published = stdin
					}
					return []byte(`[{"pool_name":"m","application_metadata":{"cephfs":{"metadata":"f"}}}]`), nil
				},
			}
			if err := reporter.Report(t.Context(), time.Unix(1, 0)); err != nil {
				t.Fatal(err)
			}

			var progress fs.Progress
			if err := json.Unmarshal(published, &progress); err != nil {
				t.Fatal(err)
			}
			if progress["uuid"]["/data"].LastSynced.Name != "s1" || len(progress["uuid"]) != 1 {
				t.Errorf("published %s, want the snapshot s1 of /data, and no other directory", published)
			}
		})
	}
}

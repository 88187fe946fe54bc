package rbdmirror

import (
	"context"
	"encoding/json"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/rbd"
	"github.com/castellan-storage/castellan/internal/kit"
)

// record is what the operator manages in a pool or namespace. It is written before Ceph is changed.
// It is stored in the pool, where it survives a restore of the Kubernetes objects and where the peer's
// operator can read the profiles.
type record struct {
	// Profile is the CSI client profile. ImplicitProfile is that of a pool's "<implicit>" namespace.
	Profile         string `json:"profile,omitempty"`
	ImplicitProfile string `json:"implicitProfile,omitempty"`
	// Peer, a site name, and Schedules came from the spec. Others are never removed.
	Peer      string         `json:"peer,omitempty"`
	Schedules []rbd.Schedule `json:"schedules,omitempty"`
}

func recordKey(l rbd.Level) string {
	if l.WholePool {
		return "pool"
	}
	return "namespace/" + l.Namespace
}

func readRecord(ctx context.Context, objects ceph.Objects, pool string, l rbd.Level) (record, error) {
	kv, err := objects.Omap(ctx, ceph.Object{Pool: pool, Name: images.MirroringRecord})
	if raw, ok := kv[recordKey(l)]; ok {
		return ceph.Decode[record](images.MirroringRecord, raw)
	}
	if ceph.NotFound(err) {
		return record{}, nil
	}
	return record{}, err
}

// copiedPrefix starts the config keys of the locations that have mirrored images. The mons keep them,
// because they must outlast the loss of both the pool and its Kubernetes object.
const copiedPrefix = "castellan/rbd-mirror/copied/"

func readCopied(ctx context.Context, r ceph.Recent, at images.Location) (bool, error) {
	all, err := config.RecentKeys(ctx, r, copiedPrefix)
	return all[copiedPrefix+at.String()] != "", err
}

// planCopied records whether the location has mirrored images.
func (s state) planCopied() []kit.Action {
	key := copiedPrefix + s.At.String()
	switch copied := len(s.Local.Own.Images) > 0; {
	case copied == s.Copied || !s.ownsMode():
		return nil
	case copied:
		return []kit.Action{config.SetKey(key, []byte("true"))}
	}
	return []kit.Action{kit.IfStillPlanned(config.RemoveKey(key))}
}

type saveRecord struct {
	Pool   string
	Level  rbd.Level
	Record record
}

func (a saveRecord) String() string { return "recording the mirroring settings in pool " + a.Pool }

func (a saveRecord) Do(ctx context.Context, c ceph.Commander) error {
	raw, err := json.Marshal(a.Record)
	if err != nil {
		return err
	}
	return ceph.ObjectsOf(c).SetOmap(ctx, ceph.Object{Pool: a.Pool, Name: images.MirroringRecord}, map[string][]byte{recordKey(a.Level): raw})
}

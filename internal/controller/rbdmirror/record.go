package rbdmirror

import (
	"context"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/rbd"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/record"
)

const (
	// mirroringRecord is written before Ceph is changed. It is stored in the pool, where it survives a restore
	// of the Kubernetes objects and where the peer's operator can read the profiles.
	mirroringRecord = record.InOmap[managed](images.MirroringRecord)
	// imagesRecord exists for each pool or namespace that has mirrored images. The mons keep it, because it must
	// outlast the loss of both the pool and its Kubernetes object.
	imagesRecord = record.InCeph[bool]("castellan/mirrored-pools/<pool-and-namespace>")
)

// managed is the record of a pool or namespace: what the operator has configured there.
type managed struct {
	// Profile is the name of the location's CSI ClientProfile, which the peer's operator needs to map volumes. ImplicitProfile
	// is that of the object for a pool's default ("<implicit>") namespace, if there is one.
	Profile         string `json:"profile,omitempty"`
	ImplicitProfile string `json:"implicitProfile,omitempty"`
	// Peer, a site name, and Schedules came from the spec. Peers and schedules that are not recorded here are never removed,
	// except that disabling mirroring removes the peers that only receive.
	Peer      string         `json:"peer,omitempty"`
	Schedules []rbd.Schedule `json:"schedules,omitempty"`
}

// recordOf returns the record of a pool or of one of its namespaces. All are stored in the pool's default namespace.
func recordOf(pool string, l rbd.Level) record.OmapEntry[managed] {
	if l.WholePool {
		return mirroringRecord.At(pool, "", "pool")
	}
	return mirroringRecord.At(pool, "", "namespace/"+l.Namespace)
}

func readHadMirroredImages(ctx context.Context, r ceph.Recent, at images.Location) (bool, error) {
	keys, err := record.ReadKeys(ctx, r)
	if err != nil {
		return false, err
	}
	return imagesRecord.Of(at.String()).Read(keys)
}

// planImagesRecord records whether the location has mirrored images.
func (s state) planImagesRecord() []kit.Action {
	hasImages := len(s.Local.Mirroring.Images) > 0
	if hasImages == s.HadMirroredImages || !s.ownsMode() {
		return nil
	}
	key := imagesRecord.Of(s.At.String())
	if hasImages {
		return []kit.Action{key.Save(true)}
	}
	return []kit.Action{kit.IfStillPlanned(key.Remove())}
}

package child

import (
	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
)

// The storage and the users of an external cluster belong to whoever runs it, the provider, even if the admin key was
// imported. A deletion there removes only the daemons that run in this Kubernetes cluster, and the users that the
// operator has created.

// ProfileOnly marks a kind that, in an external cluster, only tells CSI about storage that the provider
// has created. It is reconciled there with any credentials, and cannot change Ceph.
type ProfileOnly interface{ ProfileOnlyIfExternal() }

// SparesProvider marks a kind whose Teardown, in an external cluster, removes only its own daemons and users. The
// Teardown of any other kind is not called there, unless the kind is ProfileOnly or Standalone.
type SparesProvider interface{ TeardownSparesProvider() }

// ReasonKeptByProvider is the event for what a deleted resource leaves in an external cluster.
const ReasonKeptByProvider = "KeptByProvider"

// KeptByProvider returns the event that names what a deleted resource leaves in an external cluster.
func KeptByProvider(what string) kit.Event {
	return kit.Event{
		Reason:  ReasonKeptByProvider,
		Message: "the Ceph cluster is external, so this deletion leaves " + what + " there; only the provider's administrator can remove what stays",
	}
}

// ProvidersUser returns the wait of a resource whose user exists in the external cluster already, but belongs to the provider
// because the operator has not created it.
func ProvidersUser(field, user string) *kit.Wait {
	w := Conflict(field, "the external cluster already has the user %s, which was not created for this resource", user).Wait
	w.Remedy = advice.Do("use another name if the kind allows that").
		Then("if an earlier installation has left the user, ask the provider's administrator to remove it")
	return w
}

// storageOf describes the storage that obj stands for in Ceph. It returns "" for a kind that has only daemons and users.
func storageOf(obj kit.Object) string {
	switch o := obj.(type) {
	case *cephv1.CephBlockPool:
		return "pool " + o.PoolName() + " with its images"
	case *cephv1.CephBlockPoolRadosNamespace:
		return "the RADOS namespace with its images"
	case *cephv1.CephFilesystem:
		return "filesystem " + o.Name + " with its pools"
	case *cephv1.CephFilesystemSubVolumeGroup:
		return "the subvolume group with its subvolumes"
	case *cephv1.CephObjectStore, *cephv1.CephObjectZone:
		return "the zone with its pools and buckets"
	case *cephv1.CephObjectZoneGroup:
		return "the zone group"
	case *cephv1.CephObjectRealm:
		return "the realm"
	case *cephv1.CephNFS:
		return "the configuration of NFS cluster " + o.Name
	}
	return ""
}

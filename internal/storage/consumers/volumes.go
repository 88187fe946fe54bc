package consumers

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/ceph/journal"
	"github.com/castellan-storage/castellan/internal/storage/blocknames"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// This file finds the places that a PersistentVolume uses. A volume names only a clusterID. That ID leads to a ClientProfile,
// directly or through a ClientProfileMapping, and the profile names the cluster, the RADOS namespace and the subvolume group.

// DefaultGroup is where ceph-csi puts volumes unless their ClientProfile names a group.
const DefaultGroup = "csi"

// route is a ClientProfile of the cluster, and where it puts volumes. An empty field means the default.
type route struct {
	profile string
	// radosNamespace holds the RBD images.
	radosNamespace string
	// group is the subvolume group of the CephFS volumes, and journalNamespace the RADOS namespace of their CSI journal.
	group, journalNamespace string
}

// routes holds the profiles that each clusterID leads to. It has only the clusterIDs of one cluster.
type routes map[string][]route

// ClusterIDs returns the clusterIDs that lead to the cluster.
func (r Resolver) ClusterIDs(ctx context.Context) (sets.Set[string], error) {
	all, err := r.routes(ctx)
	return sets.KeySet(all), err
}

// JournalNamespaces returns the RADOS namespaces, other than the default one, in which the cluster's CephFS volumes have their
// CSI journals.
func (r Resolver) JournalNamespaces(ctx context.Context) ([]string, error) {
	all, err := r.routes(ctx)
	namespaces := sets.New[string]()
	for _, route := range slices.Concat(slices.Collect(maps.Values(all))...) {
		namespaces.Insert(route.journalNamespace)
	}
	return sets.List(namespaces.Delete("", journal.DefaultCephFSNamespace)), err
}

// routes reads the routes of the Resolver's cluster.
func (r Resolver) routes(ctx context.Context) (routes, error) {
	namespaces, namespaceErr := list(ctx, r.Live, r.Namespace, &cephv1.CephBlockPoolRadosNamespace{})
	groups, groupErr := list(ctx, r.Live, r.Namespace, &cephv1.CephFilesystemSubVolumeGroup{})
	profiles, profileErr := list(ctx, r.Live, r.OperatorNamespace, &csiv1.ClientProfile{})
	mappings, mappingErr := list(ctx, r.Live, r.OperatorNamespace, &csiv1.ClientProfileMapping{})
	if err := cmp.Or(namespaceErr, groupErr, profileErr, mappingErr); err != nil {
		return nil, err
	}

	// A deleted ClientProfile must not hide its volumes, so each RADOS namespace and subvolume group stands in for the
	// profile that it creates. An existing profile then replaces its stand-in.
	own := routes{}
	for _, namespace := range namespaces {
		id := blocknames.ClusterID(namespace)
		own[id] = append(own[id], route{profile: id, radosNamespace: blocknames.Namespace(namespace)})
	}
	for _, group := range groups {
		id := group.ClusterID()
		own[id] = append(own[id], route{profile: id, group: group.GroupName(), journalNamespace: group.Spec.CSIMetadataRadosNamespace})
	}

	// The cluster's own profile is named after its namespace, and always counts.
	own[r.Namespace] = []route{{profile: r.Namespace}}

	for _, profile := range profiles {
		if profile.Spec.CephConnectionRef.Name == r.Namespace {
			rbd := ptr.Deref(profile.Spec.Rbd, csiv1.RbdConfigSpec{})
			cephFS := ptr.Deref(profile.Spec.CephFs, csiv1.CephFsConfigSpec{})
			own[profile.Name] = []route{{
				profile:          profile.Name,
				radosNamespace:   ptr.Deref(rbd.RadosNamespace, ""),
				group:            cephFS.SubVolumeGroup,
				journalNamespace: ptr.Deref(cephFS.RadosNamespace, ""),
			}}
		} else if profile.Name != r.Namespace {
			delete(own, profile.Name) // the profile leads to another cluster
		}
	}
	return withMappedIDs(own, mappings), nil
}

// withMappedIDs returns own plus each clusterID that a mapping pairs with one of own. A mirrored volume keeps the peer's
// clusterID after a failover. The drivers apply a mapping in both directions, but do not chain mappings.
func withMappedIDs(own routes, mappings []*csiv1.ClientProfileMapping) routes {
	all := maps.Clone(own)
	for _, mapping := range mappings {
		for _, pair := range mapping.Spec.Mappings {
			for from, to := range map[string]string{pair.LocalClientProfile: pair.RemoteClientProfile, pair.RemoteClientProfile: pair.LocalClientProfile} {
				if len(own[to]) > 0 {
					all[from] = slices.Concat(all[from], own[to])
				}
			}
		}
	}
	return all
}

// Location is where a volume is stored: in an image or in a subvolume. Subvolume is "" for a static volume, which
// mounts any directory.
type Location struct {
	Pool, RadosNamespace, Image  string
	Filesystem, Group, Subvolume string
	// JournalNamespace is the RADOS namespace of a subvolume's CSI journal, in the filesystem's metadata pool.
	JournalNamespace string
}

// EachVolume calls visit for each PersistentVolume of the cluster, reading one page at a time.
func (r Resolver) EachVolume(ctx context.Context, visit func(*corev1.PersistentVolume, Location)) error {
	locate, err := r.Locator(ctx)
	if err != nil {
		return err
	}
	return volumes.Each(ctx, r.Live, func(pv *corev1.PersistentVolume) {
		if at, ok := locate(pv); ok {
			visit(pv, at)
		}
	})
}

// Locator returns a function that finds where a PersistentVolume is stored, and false for one of another cluster or driver.
func (r Resolver) Locator(ctx context.Context) (func(*corev1.PersistentVolume) (Location, bool), error) {
	all, err := r.routes(ctx)
	if err != nil {
		return nil, err
	}
	return func(pv *corev1.PersistentVolume) (Location, bool) {
		volume, ok := volumes.Of(pv)
		if !ok || len(all[volume.ClusterID]) == 0 {
			return Location{}, false
		}
		return all[volume.ClusterID][0].locate(volume, pv.Spec.CSI.VolumeHandle), true
	}, nil
}

// locate returns where a volume that uses this route is stored. handle is its spec.csi.volumeHandle.
func (r route) locate(volume volumes.Volume, handle string) Location {
	attributes := volume.Attributes
	if volume.Driver == volumes.CephFS || volume.Driver == volumes.NFS {
		return Location{
			Filesystem: attributes["fsName"], Group: cmp.Or(r.group, DefaultGroup), Subvolume: attributes["subvolumeName"],
			JournalNamespace: cmp.Or(r.journalNamespace, journal.DefaultCephFSNamespace),
		}
	}

	location := Location{Pool: attributes["pool"], RadosNamespace: cmp.Or(attributes["radosNamespace"], r.radosNamespace), Image: attributes["imageName"]}
	if attributes["staticVolume"] == "true" {
		location.Image = handle
	}
	return location
}

// placesOf returns the places that a volume uses.
func (r routes) placesOf(pv *corev1.PersistentVolume) []Place {
	places := nfsHost(pv)
	volume, ok := volumes.Of(pv)
	if !ok || len(r[volume.ClusterID]) == 0 {
		return places
	}

	pools := poolsOf(volume)
	places = append(places, Cluster())
	places = append(places, Pools(pools...)...)
	for _, via := range r[volume.ClusterID] {
		places = append(places, Profile(via.profile))
		if volume.Driver == volumes.CephFS || volume.Driver == volumes.NFS {
			places = append(places, filePlaces(volume, via)...)
			continue
		}
		for _, pool := range pools {
			places = append(places, RadosNamespace(pool, via.radosNamespace), RadosNamespace(pool, volume.Attributes["radosNamespace"]))
		}
	}

	switch volume.Driver {
	case volumes.NFS:
		places = append(places, NFSCluster(volume.Attributes["nfsCluster"]))
	case volumes.NVMeoF:
		places = append(places, gatewaysOf(volume)...)
	}
	return places
}

// poolsOf returns the pools of a volume's metadata, data and CSI journal.
func poolsOf(volume volumes.Volume) []string {
	pools := []string{volume.Attributes["pool"], volume.Attributes["dataPool"], volume.Attributes["journalPool"]}

	// The driver sets "pool" to the entry that it chose, but not always "dataPool".
	var topology []struct{ PoolName, DataPool string }
	_ = json.Unmarshal([]byte(volume.Attributes["topologyConstrainedPools"]), &topology) // no volume is provisioned from an invalid list
	for _, entry := range topology {
		if entry.PoolName == volume.Attributes["pool"] {
			pools = append(pools, entry.DataPool)
		}
	}

	return slices.DeleteFunc(pools, func(name string) bool { return name == "" })
}

// filePlaces returns the filesystem and the subvolume groups that a CephFS or NFS volume uses.
func filePlaces(volume volumes.Volume, via route) []Place {
	filesystem := volume.Attributes["fsName"]
	if filesystem == "" && volume.Driver == volumes.NFS {
		return nil // a static volume, which reaches its files through an export
	}
	if root := volume.Attributes["rootPath"]; root != "" {
		return directory(filesystem, root)
	}
	return append(directory(filesystem, volume.Attributes["subvolumePath"]), Group(filesystem, cmp.Or(via.group, DefaultGroup)))
}

// nfsHost returns the NFS server that a volume of any driver mounts, as a list of at most one place. A DNS name is cut to its
// first two labels, which for a Service are "<service>.<namespace>".
func nfsHost(pv *corev1.PersistentVolume) []Place {
	var server string
	if pv.Spec.NFS != nil {
		server = pv.Spec.NFS.Server
	} else if pv.Spec.CSI != nil {
		server = pv.Spec.CSI.VolumeAttributes["server"]
	}

	if ip, err := netip.ParseAddr(strings.Trim(server, "[]")); err == nil {
		return []Place{NFSHost(ip.String())}
	}
	if labels := strings.Split(server, "."); len(labels) >= 2 {
		return []Place{NFSHost(labels[0] + "." + labels[1])}
	}
	return nil
}

// nfsPath returns the path that a volume of any driver mounts from an NFS server, or "".
func nfsPath(pv *corev1.PersistentVolume) string {
	if pv.Spec.NFS != nil {
		return pv.Spec.NFS.Path
	}
	if pv.Spec.CSI != nil {
		return pv.Spec.CSI.VolumeAttributes["share"]
	}
	return ""
}

// gatewaysOf returns the NVMe-oF gateways that a volume names: the one in its gateway address, and its listeners.
func gatewaysOf(volume volumes.Volume) []Place {
	service, _, _ := strings.Cut(volume.Attributes["nvmeofGatewayAddress"], ".")
	places := []Place{Gateway(service)}

	var listeners []struct{ Hostname string }
	_ = json.Unmarshal([]byte(volume.Attributes["listeners"]), &listeners) // no volume is provisioned from an invalid list
	for _, l := range listeners {
		places = append(places, Gateway(l.Hostname))
	}
	return places
}

// Package usage has the one answer to "is this image, subvolume or snapshot unused?". The plugin asks before it removes such
// data, and the operator before it lets the volume of a deleted PVC expire.
//
// The answer depends only on the data: not on who asks, and not on whether the data still has a PersistentVolume. Everything
// is read live, and a search that is incomplete is a refusal.
package usage

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// Data is an image, a subvolume, or a snapshot of a subvolume.
type Data struct {
	consumers.Location
	Snapshot string
	// Request is the name under which Kubernetes has requested the data, such as that of its PersistentVolume, or "".
	Request string

	// own has the UIDs of the data's PersistentVolume and of its last PVC, which go with the data.
	own []types.UID
	// handle is the volumeHandle of the data's PersistentVolume, or "".
	handle string
	// reservedFor is the PVC that the PersistentVolume waits for, as NAMESPACE/NAME, or "".
	reservedFor string
	// behindGateway is true for an NVMe-oF volume.
	behindGateway bool
}

// Of returns the data of a CSI PersistentVolume that is stored at a location. The PersistentVolume need not exist yet.
func Of(pv *corev1.PersistentVolume, at consumers.Location) Data {
	csi := pv.Spec.CSI
	data := Data{
		Location: at, Request: pv.Name, own: []types.UID{pv.UID},
		handle: csi.VolumeHandle, behindGateway: volumes.DriverOf(csi.Driver) == volumes.NVMeoF,
	}
	if pv.Spec.ClaimRef != nil {
		data.own = append(data.own, pv.Spec.ClaimRef.UID)
	}
	if volumes.Reserved(pv) {
		data.reservedFor = volumes.Claim(pv)
	}

	// Early releases of the drivers did not record the name in the PersistentVolume.
	name := cmp.Or(csi.VolumeAttributes["volumeNamePrefix"], "csi-vol-") + UUIDOf(csi.VolumeHandle)
	if at.Filesystem != "" {
		data.Subvolume = cmp.Or(at.Subvolume, name)
	} else {
		data.Image = cmp.Or(at.Image, name)
	}
	return data
}

// Located is data in a Ceph cluster.
type Located struct {
	Data
	Cluster *cephv1.CephCluster
}

// ResolverOf returns the Resolver of the cluster in a namespace.
type ResolverOf = func(ctx context.Context, namespace string) (consumers.Resolver, error)

// Locate returns the data of a PersistentVolume in each CephCluster that it leads to. There are several only if a
// ClientProfileMapping joins them.
func Locate(ctx context.Context, clusters client.Reader, pv *corev1.PersistentVolume, resolverOf ResolverOf) ([]Located, error) {
	locator, err := ReadLocator(ctx, clusters, resolverOf)
	if err != nil {
		return nil, err
	}
	return locator.Locate(pv)
}

// Locator locates any number of PersistentVolumes without further reads.
type Locator struct {
	clusters []cephv1.CephCluster
	// locators has the result of Resolver.Locator for each of the clusters.
	locators []func(*corev1.PersistentVolume) (consumers.Location, bool)
}

// ReadLocator reads the CephClusters, and the clusterIDs that lead to each.
func ReadLocator(ctx context.Context, clusters client.Reader, resolverOf ResolverOf) (*Locator, error) {
	var list cephv1.CephClusterList
	if err := clusters.List(ctx, &list); err != nil {
		return nil, fmt.Errorf("listing CephClusters: %w", err)
	}

	locator := &Locator{clusters: list.Items}
	for i := range list.Items {
		resolver, err := resolverOf(ctx, list.Items[i].Namespace)
		if err != nil {
			return nil, err
		}
		locate, err := resolver.Locator(ctx)
		if err != nil {
			return nil, err
		}
		locator.locators = append(locator.locators, locate)
	}
	return locator, nil
}

// Locate is the function Locate for what ReadLocator has read.
func (l *Locator) Locate(pv *corev1.PersistentVolume) (found []Located, _ error) {
	for i, locate := range l.locators {
		if at, ours := locate(pv); ours {
			found = append(found, Located{Data: Of(pv, at), Cluster: &l.clusters[i]})
		}
	}
	if len(found) == 0 {
		return nil, refuse("PersistentVolume %s leads to no CephCluster, so nothing shows that it is unused", pv.Name)
	}
	return found, nil
}

// String returns the one name of the data: POOL[/NAMESPACE]/IMAGE or FILESYSTEM:GROUP/SUBVOLUME[@SNAPSHOT].
func (d Data) String() string {
	if d.Filesystem == "" {
		return path.Join(d.Pool, d.RadosNamespace, d.Image)
	}
	return strings.TrimSuffix(d.Filesystem+":"+path.Join(d.Group, d.Subvolume)+"@"+d.Snapshot, "@")
}

// UUIDOf returns the UUID that ends every name and handle that CSI makes, or "".
func UUIDOf(name string) string { return strings.Join(volumes.UUIDs(name[max(len(name)-36, 0):]), "") }

// Refusal is the error for data that is used, or that may be used where no search reaches. Any other error is a failed read.
type Refusal struct {
	Message string
	// SharedWith names another PersistentVolume of the same data, if that is the reason.
	SharedWith string
}

// Error implements error.
func (r *Refusal) Error() string { return r.Message }

func refuse(format string, args ...any) *Refusal {
	return &Refusal{Message: fmt.Sprintf(format, args...)}
}

// Search says where to look for the users of the data in one Ceph cluster.
type Search struct {
	Cluster *cephv1.CephCluster
	Ceph    ceph.Commander
	// ConsumersNamed is true if the user has named the other Kubernetes clusters that use the storage.
	ConsumersNamed bool
	// References calls ReadReferences for this Kubernetes cluster and the named ones.
	References func(context.Context) (*References, error)
	// Activity calls ReadActivity in the operator, which alone has a full connection to Ceph.
	Activity func(context.Context, consumers.Location) (Activity, error)
}

// CheckUnused fails unless nothing uses the data. It returns the other sites whose copies go with the data.
func (s Search) CheckUnused(ctx context.Context, data Data) (sites []string, _ error) {
	users, err := s.findUsers(ctx, data)
	if err != nil {
		return nil, err
	}
	if len(users) > 0 {
		return nil, usedBy(data, users[0])
	}

	activity, err := s.Activity(ctx, data.Location)
	if err != nil {
		return nil, fmt.Errorf("asking Ceph whether %s is used: %w", data, err)
	}

	// Mirroring comes before the watchers, because the mirror daemon is one of them.
	switch {
	case activity.Mirrored:
		return nil, refuse("%s is mirrored, so a PVC of the other site may use it; to keep the data there, fail over to that site. "+
			"If neither site needs the data, disable the image's mirroring where it is primary, which deletes the other site's copy: "+
			names.DocsURL+"guides/disaster-recovery.md#retire-a-site", data)
	case len(activity.Watchers) > 0 && !data.behindGateway: // a gateway keeps every image open, used or not
		return nil, refuse("%s is open on %s", data, activity.Watchers[0])
	case len(activity.Mounts) > 0 && data.Snapshot == "": // a mount of the subvolume does not need its snapshots
		return nil, refuse("%s is mounted on %s", data, activity.Mounts[0])
	}
	return activity.Sites, nil
}

// CheckNoVolume fails unless the data has no other PersistentVolume in any Kubernetes cluster.
func (s Search) CheckNoVolume(ctx context.Context, data Data) error {
	users, err := s.findUsers(ctx, data)
	if i := slices.IndexFunc(users, User.isVolumeOfData); i >= 0 {
		return usedBy(data, users[i])
	}
	return err
}

// findUsers returns the objects that use the data in all Kubernetes clusters.
func (s Search) findUsers(ctx context.Context, data Data) ([]User, error) {
	if err := s.CheckComplete(ctx); err != nil {
		return nil, err
	}
	refs, err := s.References(ctx)
	if err != nil {
		return nil, err
	}
	return refs.UsersOf(data), nil
}

func usedBy(data Data, user User) *Refusal {
	refusal := refuse("%s is used by %s", data, user)
	if user.isVolumeOfData() {
		refusal.SharedWith = user.Name
	}
	return refusal
}

// CheckComplete fails if Kubernetes clusters that the search does not cover may use the storage.
func (s Search) CheckComplete(ctx context.Context) error {
	const remedy = "name every one with --consumer-context"
	if s.ConsumersNamed {
		return nil
	}
	if s.Cluster.Spec.IsExternal() {
		return refuse("this Ceph cluster is external, so other Kubernetes clusters may use it: " + remedy)
	}

	users, err := auth.New(s.Ceph).List(ctx)
	if err != nil {
		return err
	}

	// An export creates a Ceph user with healthchecker in its name, for the consumer's operator.
	for _, user := range users {
		if strings.Contains(user.Name, "healthchecker") {
			return refuse("this Ceph cluster is exported to other Kubernetes clusters, as its user %s shows: "+remedy, user.Name)
		}
	}
	return nil
}

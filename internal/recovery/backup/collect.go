package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/recovery"
	"github.com/castellan-storage/castellan/internal/state"
)

// Source is the cluster to back up.
type Source struct {
	// Live must not be a cache.
	Live              client.Reader
	Ceph              ceph.Commander
	Cluster           *cephv1.CephCluster
	OperatorNamespace string
	// Scheduled means that the operator takes the backup, with its own RBAC. Whoever can edit the CephCluster chooses who can
	// decrypt the file, and must not get other namespaces' Secrets that way. A scheduled backup therefore reads no Secret of
	// another namespace. Archive.Omitted names these Secrets, and the kinds that the operator may not list in all namespaces.
	Scheduled bool
}

// Collect reads a backup. It changes nothing, and fails if any read does.
func Collect(ctx context.Context, source Source, now time.Time) (*Archive, error) {
	cluster := source.Cluster
	switch {
	case cluster.Spec.IsExternal():
		return nil, fmt.Errorf("the CephCluster %s is external: back up the cluster that provides its storage", cluster.Name)
	case cluster.Annotations[names.MonRepairAnnotation] != "":
		return nil, errors.New("the mons are being repaired, so Ceph may still lack keys: finish the repair first")
	}

	c := &collector{Source: source, namespace: cluster.Namespace, objects: map[objectID]*unstructured.Unstructured{}, omitted: sets.New[string]()}
	// The order matters: most steps select their objects by what the earlier steps have added.
	for _, add := range []func(context.Context) error{
		c.addClusterObjects, c.addDrivers, c.addStorage, c.addBucketUsers, c.addReferenced, c.addNamespaces,
	} {
		if err := add(ctx); err != nil {
			return nil, err
		}
	}

	stamp, err := state.Read(ctx, source.Live, source.OperatorNamespace)
	if err != nil {
		return nil, err
	}

	archive := &Archive{
		Format: Format, Created: now.UTC(), Namespace: cluster.Namespace, Cluster: cluster.Name, OperatorNamespace: source.OperatorNamespace,
		CephVersion: ptr.Deref(cluster.Status.CephVersion, cephv1.ClusterVersion{}).Version, Omitted: sets.List(c.omitted),
		State: state.Stamp{Version: stamp.Version, Release: stamp.Release},
	}
	for _, id := range slices.SortedFunc(maps.Keys(c.objects), objectID.compare) {
		archive.Objects = append(archive.Objects, c.objects[id])
	}

	for _, id := range []objectID{
		{"CephCluster", cluster.Namespace, cluster.Name},
		{"Secret", cluster.Namespace, identity.Secret},
		{"ConfigMap", cluster.Namespace, endpoints.ConfigMap},
	} {
		if c.objects[id] == nil {
			return nil, fmt.Errorf("%s does not exist, and a backup without it is useless: see `kubectl castellan -n %s status`", id, cluster.Namespace)
		}
	}

	if err := archive.readOSDHosts(ctx, source.Live); err != nil {
		return nil, fmt.Errorf("listing the OSDs' Deployments: %w", err)
	}

	// Ceph is read last, so that it knows every OSD and user that the objects name.
	if err := archive.readCeph(ctx, source.Ceph); err != nil {
		return nil, fmt.Errorf("reading from Ceph: %w", err)
	}

	// A backup with the identity of one cluster and the keys of another could restore neither.
	archive.FSID = archive.MonMap.FSID
	if fsid := secretValue(archive.Find("Secret", cluster.Namespace, identity.Secret), "fsid"); fsid != archive.FSID {
		return nil, fmt.Errorf("the Secret %s has the fsid %q, but the mons have %q: restore the cluster's identity first", identity.Secret, fsid, archive.FSID)
	}
	return archive, nil
}

// readOSDHosts fills in OSDHosts from the OSDs' Deployments, whether Castellan or Rook has created them.
func (a *Archive) readOSDHosts(ctx context.Context, live client.Reader) error {
	a.OSDHosts = map[string]string{}
	return kube.Each(ctx, live, &appsv1.DeploymentList{}, func(d *appsv1.Deployment) {
		record, ok := recovery.RecordedOSD(d)
		if host := osdspec.HostOf(d); ok && host != "" {
			a.OSDHosts[record.UUID] = host
		}
	}, client.InNamespace(a.Namespace), client.MatchingLabels{"app": osdspec.App})
}

func (a *Archive) readCeph(ctx context.Context, commander ceph.Commander) (err error) {
	a.MonMap, err = mon.New(commander).Dump(ctx)
	if err != nil {
		return err
	}
	a.OSDMap, err = osd.New(commander).Dump(ctx)
	if err != nil {
		return err
	}
	a.FSMap, err = fs.New(commander).Dump(ctx)
	if err != nil {
		return err
	}
	a.ConfigKeys, err = config.New(commander).ExportKeys(ctx)
	if err != nil {
		return err
	}

	entities, err := auth.New(commander).Export(ctx)
	if err != nil {
		return err
	}
	// A cluster always has users, so an empty export is a failed read and must not become a backup without keys.
	if len(entities) == 0 {
		return errors.New("auth export lists no user")
	}

	var keyring strings.Builder
	a.PendingKeys = map[string]string{}
	for _, entity := range entities {
		keyring.WriteString(entity.Keyring().Reveal())
		if !entity.PendingKey.IsZero() {
			a.PendingKeys[entity.Name] = entity.PendingKey.Reveal()
		}
	}
	a.Auth = keyring.String()
	return nil
}

// objectID identifies an object. It needs no API group, because the kinds in a backup have distinct names.
type objectID struct{ kind, namespace, name string }

func idOf(u *unstructured.Unstructured) objectID {
	return objectID{u.GetKind(), u.GetNamespace(), u.GetName()}
}

func (id objectID) compare(o objectID) int {
	return cmp.Or(cmp.Compare(id.kind, o.kind), cmp.Compare(id.namespace, o.namespace), cmp.Compare(id.name, o.name))
}

// String returns "Secret rook-ceph/rook-ceph-mon".
func (id objectID) String() string {
	return id.kind + " " + strings.TrimPrefix(id.namespace+"/"+id.name, "/")
}

package export

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/ceph/rbd"
	"github.com/castellan-storage/castellan/internal/kit"
)

// mayFence is the mon capability with which the provisioners fence nodes. All capabilities in this file follow ceph-csi's
// docs/capabilities.md.
const mayFence = ", allow command 'osd blocklist'"

// addVolumeClass adds a StorageClass of the driver "rbd" or "cephfs".
func (e *export) addVolumeClass(name, driver string, parameters object) object {
	roles := map[string]string{"provisioner": "provisioner", "controller-expand": "provisioner", "controller-publish": "provisioner", "node-stage": "node"}
	for use, role := range roles {
		parameters["csi.storage.k8s.io/"+use+"-secret-name"] = "rook-csi-" + driver + "-" + role
		parameters["csi.storage.k8s.io/"+use+"-secret-namespace"] = e.Namespace
	}
	class := e.addClass(name, strings.TrimPrefix(e.DriverPrefix+"."+driver+".csi.ceph.com", "."), parameters)
	class["allowVolumeExpansion"] = true
	return class
}

// planBlock checks the RBD pools, and adds the two users of the RBD driver and a StorageClass for each pool.
func (e *export) planBlock(ctx context.Context) error {
	names := slices.Concat(e.Pools, e.TopologyPools, strings.Fields(e.MetadataPool))
	if len(names) == 0 {
		return nil
	}

	all, err := pool.Recent(ctx, ceph.Recently(e.ceph))
	if err != nil {
		return err
	}

	slices.Sort(names)
	var grants []string
	for _, name := range slices.Compact(names) {
		if err := e.planPool(ctx, name, all.Pools[name]); err != nil {
			return err
		}
		// Without a RADOS namespace, the grant is for the whole pool.
		grants = append(grants, strings.TrimSuffix("profile rbd pool="+name+" namespace="+e.RadosNamespace, " namespace="))
	}

	grant := strings.Join(grants, ", ")
	e.users = append(e.users,
		user{"csi-rbd-provisioner", auth.Caps{"mon": "profile rbd" + mayFence, "osd": grant, "mgr": grant}},
		user{"csi-rbd-node", auth.Caps{"mon": "profile rbd", "osd": grant, "mgr": grant}})

	for i, name := range e.Pools {
		class := strings.TrimSuffix("ceph-rbd-"+e.RadosNamespace, "-")
		parameters := e.blockParameters(name)
		if all.Pools[name].Type == pool.TypeErasure {
			parameters = e.blockParameters(e.MetadataPool)
			parameters["dataPool"] = name
		}
		if i > 0 { // the first pool's class has the plain name
			class += "-" + name
		}
		e.addVolumeClass(class, "rbd", parameters)
	}
	return e.planTopology()
}

// planPool checks that a pool can hold RBD images. With a RADOS namespace, it also plans to initialize the pool and to create
// the namespace. have is zero if the pool does not exist.
func (e *export) planPool(ctx context.Context, name string, have pool.Detail) error {
	erasure := have.Type == pool.TypeErasure
	switch {
	case have.Name == "":
		return fmt.Errorf("pool %q does not exist", name)
	case !have.HasApplication("rbd"):
		return fmt.Errorf("pool %s is not for RBD; if it should be, run `rbd pool init %[1]s`", name)
	case erasure && (e.MetadataPool == "" || e.MetadataPool == name || slices.Contains(e.TopologyPools, name)):
		return fmt.Errorf("pool %s is erasure coded: it can only be in --rbd-data-pool-name, with a replicated pool in --rbd-metadata-ec-pool-name", name)
	case erasure && !have.HasFlag("ec_overwrites"):
		return fmt.Errorf("pool %s needs `ceph osd pool set %[1]s allow_ec_overwrites true`", name)
	case e.RadosNamespace == "":
		return nil
	}

	// Creating the first image of a pool writes the object rbd_info, which a user confined to a namespace may not do.
	// So the pool is initialized here, unless that has happened.
	info, err := ceph.ObjectsOf(e.ceph).ReadObject(ctx, ceph.Object{Pool: name, Name: "rbd_info"}, 1024)
	if err != nil && !ceph.NotFound(err) {
		return fmt.Errorf("reading pool %s: %w", name, err)
	}
	if string(info) != "overwrite validated" {
		e.changes = append(e.changes, initPool(name))
	}

	// The namespace of an erasure-coded pool's images is in the metadata pool.
	if erasure {
		return nil
	}

	existing, err := images.New(ceph.ObjectsOf(e.ceph)).Namespaces(ctx, name)
	if !slices.Contains(existing, e.RadosNamespace) {
		e.changes = append(e.changes, rbd.NewNamespace{At: images.Location{Pool: name, Namespace: e.RadosNamespace}})
	}
	e.addResource("CephBlockPoolRadosNamespace", name+"-"+e.RadosNamespace, object{"blockPoolName": name, "name": e.RadosNamespace})
	return err
}

// initPool is the action that initializes the named pool for RBD.
type initPool string

func (p initPool) String() string { return "initializing pool " + string(p) + " for RBD" }

func (p initPool) Do(ctx context.Context, c ceph.Commander) error {
	return rbd.New(c).InitPool(ctx, string(p))
}

// blockParameters returns the parameters of an RBD StorageClass for a pool, except for its Secrets.
func (e *export) blockParameters(poolName string) object {
	parameters := object{"clusterID": e.Namespace, "pool": poolName, "imageFormat": "2", "imageFeatures": "layering", "csi.storage.k8s.io/fstype": "ext4"}
	if e.RadosNamespace != "" {
		var radosNamespace cephv1.CephBlockPoolRadosNamespace
		radosNamespace.Namespace = e.Namespace
		radosNamespace.Spec.BlockPoolName = poolName
		radosNamespace.Spec.Name = e.RadosNamespace
		parameters["clusterID"] = radosNamespace.ClusterID()
	}
	if e.V2 {
		parameters["mapOptions"] = "krbd:ms_mode=prefer-crc"
	}
	return parameters
}

// planTopology adds the StorageClass that chooses among TopologyPools by a node's label.
func (e *export) planTopology() error {
	if len(e.TopologyPools) == 0 {
		return nil
	}
	var constraints []object
	for i, name := range e.TopologyPools {
		constraints = append(constraints, object{"poolName": name, "domainSegments": []object{{"domainLabel": e.TopologyLabel, "value": e.TopologyValues[i]}}})
	}

	text, err := json.Marshal(constraints)
	parameters := e.blockParameters(e.TopologyPools[0])
	parameters["topologyConstrainedPools"] = string(text)
	e.addVolumeClass("ceph-rbd-topology", "rbd", parameters)["volumeBindingMode"] = "WaitForFirstConsumer"
	return err
}

// planFile checks the filesystem, plans to create its subvolume group, and adds the two users of the CephFS driver and a StorageClass.
func (e *export) planFile(ctx context.Context) error {
	if e.Filesystem == "" {
		return nil
	}

	if err := e.checkFilesystem(ctx); err != nil {
		return err
	}

	group := fs.Group{FS: e.Filesystem, Name: cmp.Or(e.Group, "csi")}
	info, err := group.Info(ctx, e.ceph)
	if err != nil {
		return err
	}
	if info == nil { // an existing group keeps its owner, mode and pin
		e.changes = append(e.changes, group.Create(), group.Pin("distributed", "1"))
	}

	monCaps := "allow r fsname=" + group.FS
	mdsCaps := fmt.Sprintf("allow r fsname=%s path=/volumes, allow rws fsname=%[1]s path=/volumes/%s", group.FS, group.Name)
	// The capability x is for the locks of encrypted volumes.
	nodeOSDCaps := fmt.Sprintf("allow rwx tag cephfs metadata=%s, allow rw tag cephfs data=%[1]s", group.FS)
	e.users = append(e.users,
		user{"csi-cephfs-provisioner", auth.Caps{"mon": monCaps + mayFence, "mgr": "allow rw", "mds": mdsCaps, "osd": "allow rw tag cephfs metadata=" + group.FS}},
		user{"csi-cephfs-node", auth.Caps{"mon": monCaps, "mgr": "allow rw", "mds": mdsCaps, "osd": nodeOSDCaps}})

	parameters := object{"clusterID": e.Namespace, "fsName": group.FS}
	if e.FilesystemPool != "" {
		parameters["pool"] = e.FilesystemPool
	}
	if e.Group != "" {
		var resource cephv1.CephFilesystemSubVolumeGroup
		resource.Namespace = e.Namespace
		resource.Spec.FilesystemName = group.FS
		resource.Spec.Name = group.Name
		parameters["clusterID"] = resource.ClusterID()
		e.addResource("CephFilesystemSubVolumeGroup", group.FS+"-"+group.Name, object{"filesystemName": group.FS, "name": group.Name})
	}
	e.addVolumeClass("cephfs-"+e.Group, "cephfs", parameters)
	return nil
}

func (e *export) checkFilesystem(ctx context.Context) error {
	list, err := fs.New(e.ceph).List(ctx)
	if err != nil {
		return err
	}

	i := slices.IndexFunc(list, func(f fs.FS) bool { return f.Name == e.Filesystem })
	switch {
	case i < 0:
		return fmt.Errorf("--cephfs-filesystem-name: filesystem %s does not exist", e.Filesystem)
	case e.FilesystemPool != "" && !slices.Contains(list[i].DataPools, e.FilesystemPool):
		return fmt.Errorf("--cephfs-data-pool-name: the data pools of %s are %s", e.Filesystem, kit.Few(list[i].DataPools))
	}

	current, err := fs.New(e.ceph).Get(ctx, e.Filesystem)
	if err == nil && !current.MDSMap.Serving() {
		err = fmt.Errorf("not all ranks of filesystem %s are active; see `ceph fs status`", e.Filesystem)
	}
	return err
}

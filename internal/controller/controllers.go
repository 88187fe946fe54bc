// Package controller lists the operator's controllers. Each lives in a subpackage, and none imports
// another: they communicate through the API server and Ceph.
package controller

import (
	"context"
	"io"
	"net/http"
	"slices"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/cephwatch"
	"github.com/castellan-storage/castellan/internal/controller/block"
	"github.com/castellan-storage/castellan/internal/controller/cephclient"
	"github.com/castellan-storage/castellan/internal/controller/cephcluster/backups"
	"github.com/castellan-storage/castellan/internal/controller/cephcluster/config"
	"github.com/castellan-storage/castellan/internal/controller/cephcluster/keys"
	"github.com/castellan-storage/castellan/internal/controller/cephcluster/lifecycle"
	"github.com/castellan-storage/castellan/internal/controller/cephcluster/networks"
	"github.com/castellan-storage/castellan/internal/controller/cephcluster/status"
	"github.com/castellan-storage/castellan/internal/controller/csi"
	"github.com/castellan-storage/castellan/internal/controller/csi/poolmapping"
	"github.com/castellan-storage/castellan/internal/controller/csi/replication"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/controller/csi/users"
	"github.com/castellan-storage/castellan/internal/controller/discover"
	"github.com/castellan-storage/castellan/internal/controller/disruption"
	"github.com/castellan-storage/castellan/internal/controller/fencing"
	"github.com/castellan-storage/castellan/internal/controller/filesystem"
	"github.com/castellan-storage/castellan/internal/controller/mgr"
	"github.com/castellan-storage/castellan/internal/controller/mon"
	"github.com/castellan-storage/castellan/internal/controller/nfs"
	"github.com/castellan-storage/castellan/internal/controller/nodedaemon"
	"github.com/castellan-storage/castellan/internal/controller/nvmeof"
	"github.com/castellan-storage/castellan/internal/controller/object/claim"
	"github.com/castellan-storage/castellan/internal/controller/object/cosi"
	"github.com/castellan-storage/castellan/internal/controller/object/notification"
	rgwstore "github.com/castellan-storage/castellan/internal/controller/object/store"
	objectuser "github.com/castellan-storage/castellan/internal/controller/object/user"
	"github.com/castellan-storage/castellan/internal/controller/osd"
	"github.com/castellan-storage/castellan/internal/controller/osd/diskhealth"
	"github.com/castellan-storage/castellan/internal/controller/osd/encryption"
	"github.com/castellan-storage/castellan/internal/controller/osd/osdsettings"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace"
	"github.com/castellan-storage/castellan/internal/controller/rbdmirror"
	"github.com/castellan-storage/castellan/internal/controller/retention"
	"github.com/castellan-storage/castellan/internal/controller/shutdown"
	"github.com/castellan-storage/castellan/internal/controller/stretch"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/release"
)

// Deps holds what the controllers are built from.
type Deps struct {
	Env    kit.Env
	Access access.Reader
	// Random generates keys and passwords. Nil means crypto/rand.
	Random io.Reader
	// Peers connects to the peers of mirrored pools, and verifies new keys.
	Peers rbdmirror.Dial
	// KMS connects to the services that hold the keys of encrypted OSDs and objects.
	KMS kms.Dial
	// Gateways carries the requests to object stores. Nil means the network.
	Gateways http.RoundTripper
	// WrapGateways lets a dry run filter those requests. It may be nil.
	WrapGateways func(http.RoundTripper) http.RoundTripper
	// Net is the operator's view of routes and DNS. Nil means the real network.
	Net networks.Net
	// Namespaces are those whose clusters the operator manages. Empty means all.
	Namespaces []string
	// RetainsVolumes says that the operator may watch and patch PersistentVolumes and PVCs. PVCs is set only then.
	RetainsVolumes bool
	PVCs           retention.PVCs
	// TaintsNodes says that the operator may patch Nodes.
	TaintsNodes bool
	// MemoryWarning, if set, returns a warning that the operator's memory limit is too low, or nil.
	MemoryWarning func() *cephv1.Problem
}

// Ceph returns the controllers of the ceph.rook.io kinds. A new controller needs only a line in this list.
func Ceph(d Deps) []kit.Definition {
	r := d.Access
	r.Cache = kube.Bypassable(r.Cache, r.Live) // kit.IfStillPlanned plans again, with live reads in place of cached ones

	peers := &rbdmirror.Peers{Dial: d.Peers}
	stores := &objectstore.Opener{Cache: r.Cache, Live: r.Live, Transport: d.Gateways, Wrap: d.WrapGateways, KMS: d.KMS}
	retained := retention.Report{Reader: r, Permitted: d.RetainsVolumes}

	all := []kit.Definition{
		kit.Define(&lifecycle.Controller{Reader: r, Random: d.Random}, lifecycle.Options()),
		networks.Define(r, d.Net),
		kit.Define(&mon.Controller{Reader: r}, mon.Options()),
		kit.Define(&mgr.Controller{Reader: r, Random: d.Random}, mgr.Options()),
		kit.Define(&mgr.Watchdog{Reader: r}, mgr.WatchdogOptions()),
		kit.Define(&osd.Provisioner{Reader: r, Random: d.Random}, osd.ProvisionOptions()),
		kit.Define(&osd.Daemons{Reader: r}, osd.DaemonOptions()),
		kit.Define(&encryption.Controller{Reader: r, KMS: d.KMS, Random: d.Random}, encryption.Options()),
		kit.Define(&replace.Controller{Reader: r}, replace.Options()),
		kit.Define(&replace.Overview{Reader: r}, replace.OverviewOptions()),
		kit.Define(&replace.Policy{Reader: r}, replace.PolicyOptions()),
		kit.Define(&stretch.Controller{Reader: r}, stretch.Options()),
		kit.Define(&config.Controller{Reader: r}, config.Options()),
		kit.Define(&keys.Controller{Reader: r, Login: d.Peers}, keys.Options()),
		kit.Define(&backups.Controller{Reader: r, Transport: d.Gateways}, backups.Options()),
		kit.Define(&nodedaemon.Controller{Reader: r}, nodedaemon.Options()),
		kit.Define(&disruption.Controller{Reader: r}, disruption.Options()),
		kit.Define(&shutdown.Controller{Reader: r}, shutdown.Options()),
		kit.Define(&shutdown.Maintenance{Reader: r}, shutdown.MaintenanceOptions()),
		kit.Define(&fencing.Recorder{Reader: r}, fencing.RecorderOptions()),
		kit.Define(&fencing.Controller{Reader: r, MayTaint: d.TaintsNodes}, fencing.Options()),
		kit.Define(&osdsettings.Controller{Reader: r}, osdsettings.Options()),
		kit.Define(&diskhealth.Controller{Reader: r}, diskhealth.Options()),
		kit.Define(&discover.Controller{Reader: r}, discover.Options(r.Operator.Namespace)),
		kit.Define(&status.Controller{Reader: r, MemoryWarning: d.MemoryWarning, Retention: retained.Conditions, RetainsVolumes: d.RetainsVolumes}, status.Options()),
		kit.Define(&users.Controller{Reader: r}, users.Options()),
		poolmapping.Define(r),
		block.DefinePool(r),
		block.DefineNamespace(r),
		block.DefineHousekeeping(r),
		rbdmirror.DefineDaemons(r),
		rbdmirror.DefinePools(r, peers),
		rbdmirror.DefineNamespaces(r, peers),
		filesystem.Define(r),
		filesystem.DefineGroups(r),
		filesystem.DefineMirroring(r),
		filesystem.DefineMirrorDaemon(r),
		nfs.Define(r),
		cephclient.Define(r),
		nvmeof.Define(r),
		cosi.Define(r, d.Env.Served),
		objectuser.Define(r, stores),
		objectuser.DefineAccounts(r, stores),
		claim.Define(r, stores, d.Namespaces),
		claim.DefineBuckets(),
		claim.DefineExpiry(r, stores, d.Namespaces),
		notification.DefineTopics(r, stores),
		notification.Define(r, stores, d.Namespaces),
		rgwstore.DefineRealm(r, stores),
		rgwstore.DefineZoneGroup(r),
		rgwstore.DefineZone(r, stores),
		rgwstore.Define(r, stores),
	}

	if d.RetainsVolumes {
		all = append(all, retention.Define(r), retention.DefineProtection(r, d.PVCs))
	}
	return keepServing(fenceProviders(all))
}

// WokenBy returns the changes in Ceph that trigger a reconcile of a controller, or 0 for none.
// Only controllers that reconcile a CephCluster as a whole are triggered.
func WokenBy(d kit.Definition) cephwatch.Change {
	if kit.KindOf(d.Primary) != "CephCluster" || d.Keyed {
		return 0
	}

	switch d.Options.Name {
	case "status":
		return cephwatch.Mons | cephwatch.Mgr | cephwatch.OSDs | cephwatch.Health
	case "osd", "osd-policy", "disruption":
		return cephwatch.Mons | cephwatch.Mgr | cephwatch.OSDs | cephwatch.PGs // they wait for clean PGs, and report that
	case "osd-settings", "stretch", "config", "mgr":
		return cephwatch.Mons | cephwatch.Mgr | cephwatch.OSDs
	}
	return cephwatch.Mons | cephwatch.Mgr
}

// JudgeImage returns how the controllers would judge a cluster's desired image if it had version v. It is for dry runs.
func JudgeImage(ctx context.Context, d Deps, cl *cephv1.CephCluster, v release.Version) (lifecycle.Outlook, error) {
	return (&lifecycle.Controller{Reader: d.Access}).Assume(ctx, cl, v)
}

// keepServing lets the components of a CephCluster ignore its deletion until the teardown starts. The
// lifecycle controller, which has the finalizer, decides when.
func keepServing(all []kit.Definition) []kit.Definition {
	for i, d := range all {
		if d.Options.Finalizer == "" {
			all[i].Options.Serving = access.Serving
		}
	}
	return all
}

// fenceProviders keeps the controllers from managing an external CephCluster, whose Ceph belongs to someone else,
// the provider. The controllers named here do run for such a cluster, but can only query it: see access.Reader.ReadingProviders.
func fenceProviders(all []kit.Definition) []kit.Definition {
	for i, d := range all {
		if !slices.Contains([]string{"cluster", "status", "csi-users", "csi-pool-mapping"}, d.Options.Name) {
			all[i] = access.ManagedOnly(d)
		}
	}
	return all
}

// CSI returns the controllers of the csi.ceph.io kinds. They need the indexes of store.AddIndexes.
func CSI(d Deps, files *store.Store, opt csi.Options) []kit.Definition {
	pools := replication.LocalPools{Access: d.Access.ReadingProviders(), Namespace: d.Access.Operator.Namespace}
	return append(csi.Definitions(d.Env, files, opt), kit.Define(replication.Parts(d.Env, files, pools)))
}

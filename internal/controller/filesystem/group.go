package filesystem

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/journal"
	"github.com/castellan-storage/castellan/internal/csi/clientprofile"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/storage/loss"
	"github.com/castellan-storage/castellan/internal/storage/pools"
	"github.com/castellan-storage/castellan/internal/validate/refusal"
)

// This file has the controller of CephFilesystemSubVolumeGroups. For each, it creates a subvolume group in Ceph, and the
// ClientProfile through which the CSI driver finds that group. The profile's name is the object's clusterID.

type group = cephv1.CephFilesystemSubVolumeGroup

// Keys of a group's status.info.
const (
	infoClusterID = "clusterID"
	infoName      = "name"
	infoPinning   = "pinning"
)

// pollUsage is the interval at which a group's usage is refreshed.
const pollUsage = time.Minute

// DefineGroups returns the CephFilesystemSubVolumeGroup controller.
func DefineGroups(reader access.Reader) kit.Definition {
	all := kube.ToAll(&cephv1.CephFilesystemSubVolumeGroupList{})
	return child.Define(reader, &groupController{reader}, kit.Options{
		// The mgr runs these commands one at a time.
		PerNamespace: 2,
		Watches: []kit.Watch{
			{Object: &cephv1.CephFilesystem{}, Map: all, When: kube.Changed()},
			{Object: &csiv1.ClientProfile{}, Map: profileToGroups, When: kube.SpecChanged(), Optional: true},
		},
	})
}

// profileToGroups maps a ClientProfile to the groups whose clusterID is its name.
func profileToGroups(ctx context.Context, cache client.Reader, profile kit.Object) []kit.Key {
	return kube.KeysWhere(ctx, cache, &cephv1.CephFilesystemSubVolumeGroupList{}, "", func(g *group) bool { return g.ClusterID() == profile.GetName() })
}

type groupController struct{ reader access.Reader }

// groupSettings is the record of the settings that came from the spec. A setting that is removed from the spec is reset, while
// one that was made by hand stays. The record is also the only source of the current pin, which the mgr cannot read back.
type groupSettings struct {
	// Created is the group's creation time in Ceph. It distinguishes the group from an earlier one of the same name.
	Created string `json:"createdAt"`
	// Pin is the pin that was set last, as "type=value". Quota and DataPool are true if the spec had the field.
	Pin      string `json:"pin,omitempty"`
	Quota    bool   `json:"quota,omitempty"`
	DataPool bool   `json:"dataPool,omitempty"`
}

// groupState is the observed state of a subvolume group.
type groupState struct {
	// parent is the group's CephFilesystem, and fs that filesystem in Ceph. Each is nil if it does not exist.
	parent *cephv1.CephFilesystem
	fs     *fs.Filesystem
	// info is the group in Ceph. It is nil if the group does not exist, and also while fs is not serving.
	info *fs.GroupInfo
	// profile is the ClientProfile that is named after the group's clusterID, or nil.
	profile *csiv1.ClientProfile
	// poolNames has the names of the pools of fs.
	poolNames fs.FS

	// records holds the operator's records of the whole cluster, and record is the decoded one of this group.
	records record.Keys
	record  groupSettings

	// twin is the oldest other object for the same group, and sharesClusterID is true if another object has
	// the same clusterID. Objects that are being deleted do not count.
	twin            *group
	sharesClusterID bool

	// imported holds the names of the CSI Secrets of an external cluster. It is not read in other clusters.
	imported clientprofile.Secrets
	// lossWait reports that the group was deleted in Ceph. It is nil once that is accepted.
	lossWait *kit.Wait

	groupContents
}

func groupOf(g *group) fs.Group { return fs.Group{FS: g.Spec.FilesystemName, Name: g.GroupName()} }

func recordOf(g *group) record.InCeph[groupSettings] {
	return groupRecord.Of(g.Spec.FilesystemName, g.GroupName())
}

// older reports whether a takes precedence over b by age.
func older(a, b *group) bool {
	const holdsName = false // neither object has a claim to the group other than its age
	return child.Precedes(a, b, holdsName, holdsName)
}

func (*groupController) New() *group { return &group{} }

// ProfileOnlyIfExternal implements child.ProfileOnly.
func (*groupController) ProfileOnlyIfExternal() {}

func (c *groupController) Observe(ctx context.Context, obj *group, cluster access.Cluster) (observed groupState, err error) {
	if err := c.readObjects(ctx, obj, &observed); err != nil {
		return observed, err
	}

	if cluster.External() { // the operator then manages only the ClientProfile
		observed.imported, err = c.reader.SecretNames(ctx, cluster)
	} else {
		err = c.readCeph(ctx, obj, cluster, &observed)
	}
	if err != nil {
		return observed, err
	}

	if deleting(obj) {
		err = c.readContents(ctx, obj, cluster, &observed)
	}
	return observed, err
}

// readCeph reads the group's record, its filesystem and, if that is serving, the group itself.
func (c *groupController) readCeph(ctx context.Context, obj *group, cluster access.Cluster, observed *groupState) (err error) {
	if observed.records, err = record.ReadKeys(ctx, cluster.Recent()); err != nil {
		return err
	}
	if observed.record, err = recordOf(obj).Read(observed.records); err != nil {
		return err
	}

	list, err := fs.New(cluster.Ceph).List(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(list, func(listed fs.FS) bool { return listed.Name == obj.Spec.FilesystemName })
	if i >= 0 {
		current, err := fs.New(cluster.Ceph).Get(ctx, list[i].Name)
		if err != nil {
			return err
		}
		observed.poolNames = list[i]
		observed.fs = &current
	}

	if observed.fs != nil && observed.fs.MDSMap.Serving() && !hasReservedName(obj) {
		observed.info, err = groupOf(obj).Info(ctx, cluster.Ceph)
		if err == nil && observed.info == nil {
			observed.lossWait, err = c.reportLostGroup(ctx, obj, cluster, observed.fs.MDSMap.MetadataPool)
		}
	}
	return err
}

// readObjects reads the group's CephFilesystem and ClientProfile, and the other objects that share its group or its
// clusterID.
func (c *groupController) readObjects(ctx context.Context, obj *group, observed *groupState) (err error) {
	// A deletion must not be decided from a stale cache.
	from := c.reader.Cache
	if deleting(obj) {
		from = c.reader.Live
	}

	if observed.parent, err = kube.Lookup[cephv1.CephFilesystem](ctx, from, kit.Key{Namespace: obj.Namespace, Name: obj.Spec.FilesystemName}); err != nil {
		return err
	}
	observed.profile, err = kube.Lookup[csiv1.ClientProfile](ctx, kube.CacheFirst(from, c.reader.Live),
		kit.Key{Namespace: c.reader.Operator.Namespace, Name: obj.ClusterID()})
	if kube.IgnoreUninstalled(err) != nil {
		return err
	}

	groups, err := kube.List(ctx, from, &cephv1.CephFilesystemSubVolumeGroupList{}, client.InNamespace(obj.Namespace), client.UnsafeDisableDeepCopy)
	if err != nil {
		return err
	}
	for i := range groups.Items {
		other := &groups.Items[i]
		if other.Name == obj.Name || deleting(other) {
			continue
		}
		if other.ClusterID() == obj.ClusterID() {
			observed.sharesClusterID = true
		}
		if groupOf(other) != groupOf(obj) {
			continue
		}
		if observed.twin == nil || older(other, observed.twin) {
			observed.twin = other
		}
	}
	return nil
}

// hasReservedName reports whether the name is that of a directory of the volumes module.
func hasReservedName(g *group) bool {
	return slices.Contains([]string{"_nogroup", "_index", "_legacy", "_deleting"}, g.GroupName())
}

// pins returns the pins in the spec, as "type=value". Without any, it returns the default, distributed=1.
func pins(obj *group) (all []string) {
	pinning := obj.Spec.Pinning
	if pinning.Export != nil {
		all = append(all, fmt.Sprint("export=", *pinning.Export))
	}
	if pinning.Random != nil {
		all = append(all, fmt.Sprint("random=", *pinning.Random))
	}
	if pinning.Distributed != nil || all == nil {
		all = append(all, fmt.Sprint("distributed=", ptr.Deref(pinning.Distributed, 1)))
	}
	return all
}

// quota returns the quota in the spec. 0 means no limit.
func quota(g *group) fs.Quota {
	if g.Spec.Quota == nil {
		return 0
	}
	return fs.Quota(g.Spec.Quota.Value())
}

// validateIdentity refuses a change of the group's name or clusterID, whose earlier values are in the status. The CRD's CEL
// transition rules refuse most such edits, but miss setting or unsetting a field.
func validateIdentity(obj *group) error {
	if was := obj.Status.Info[infoName]; was != "" && was != obj.GroupName() {
		return kit.Terminal("spec.name", "the group is named %s and cannot be renamed; undo the edit", was)
	}
	if was := obj.Status.Info[infoClusterID]; was != "" && was != obj.ClusterID() {
		return kit.Terminal("spec.clusterID", "volumes refer to %s, which cannot change; undo the edit", was)
	}
	return nil
}

// clusterIDTaken reports whether the clusterID is taken by something other than this group.
func (s *groupState) clusterIDTaken(obj *group) bool {
	if obj.ClusterID() == obj.Namespace {
		return true // that is the name of the cluster's default profile
	}
	if s.profile == nil {
		return false
	}
	spec := s.profile.Spec
	leadsToGroup := spec.CephConnectionRef.Name == obj.Namespace && spec.CephFs != nil && spec.CephFs.SubVolumeGroup == obj.GroupName()
	return !leadsToGroup
}

// journalNamespace returns the RADOS namespace of the metadata pool in which the CSI driver keeps the journal of the group's
// volumes.
func journalNamespace(g *group) string {
	return cmp.Or(g.Spec.CSIMetadataRadosNamespace, journal.DefaultCephFSNamespace)
}

// validate returns the first invalid field. The order of the cases matters: a profile that passes clusterIDTaken has
// Spec.CephFs.
func (s *groupState) validate(obj *group) error {
	switch {
	case hasReservedName(obj):
		return kit.Terminal("spec.name", "%s is reserved by Ceph", obj.GroupName())
	case quota(obj) < 0:
		return kit.Terminal("spec.quota", "it is negative; use a size such as 100Gi, or remove it for no limit")
	case len(pins(obj)) > 1:
		return kit.Terminal("spec.pinning", "set at most one of export, distributed and random")
	case len(validation.IsDNS1123Subdomain(obj.ClusterID())) > 0:
		return kit.Terminal("spec.clusterID", "must consist of lowercase letters, digits and inner dashes, because it names a ClientProfile")
	case s.clusterIDTaken(obj):
		return kit.Terminal("spec.clusterID", "ClientProfile %s is used for something else", obj.ClusterID())
	case s.profile != nil && cmp.Or(ptr.Deref(s.profile.Spec.CephFs.RadosNamespace, ""), "csi") != journalNamespace(obj):
		return kit.Terminal("spec.csiMetadataRadosNamespace",
			"cannot differ from that of ClientProfile %s: the driver would lose its volumes", obj.ClusterID())
	case s.twin != nil && older(s.twin, obj) && !refusal.SameGroupSettings(s.twin, obj):
		return kit.Terminal("spec.name", "group %s is already defined, with other settings, by %s", obj.GroupName(), kit.Name(s.twin))
	}
	return nil
}

func notServing(g *group) *kit.Wait {
	return waiting(ReasonMDSNotReady, "not all ranks of filesystem %s are active", g.Spec.FilesystemName)
}

func (c *groupController) Plan(obj *group, cluster access.Cluster, observed groupState) kit.Plan {
	withDefaults := clientprofile.WithDefaults(cluster.Object, cluster.Settings.KernelMountOptions)
	profiles := clientprofile.Of(withDefaults, cluster.List, c.reader.Operator.Namespace)
	if err := cmp.Or(validateIdentity(obj), observed.validate(obj)); err != nil {
		return child.Invalid(err)
	}

	switch {
	case cluster.External():
		updated := obj.DeepCopy()
		updated.Status.Info = map[string]string{infoClusterID: obj.ClusterID(), infoName: obj.GroupName()}
		return kit.Plan{Apply: observed.desiredProfile(obj, cluster, profiles.Imported(cluster.List, observed.imported)), Status: updated}
	case observed.parent == nil:
		message := fmt.Sprintf("spec.filesystemName: there is no CephFilesystem %s in namespace %s", obj.Spec.FilesystemName, obj.Namespace)
		return kit.Plan{Wait: child.Blocked(ReasonNotFound, message, advice.Do("create it, or correct the field"))}
	case observed.fs == nil || !observed.fs.MDSMap.Serving():
		return kit.Plan{Wait: notServing(obj)}
	case obj.Spec.DataPoolName != "" && !slices.Contains(observed.poolNames.DataPools, obj.Spec.DataPoolName):
		return child.Invalid(child.NotFound("spec.dataPoolName", "%s is not a data pool of the filesystem, which has %s",
			obj.Spec.DataPoolName, kit.Few(observed.poolNames.DataPools)))
	case observed.lossWait != nil:
		return kit.Plan{Wait: observed.lossWait}
	case observed.info == nil:
		// Any record is left from an earlier group of this name.
		return kit.Plan{
			Do:   append(recordOf(obj).RemoveAll(observed.records), groupOf(obj).Create()),
			Wait: waiting(ReasonCreating, "creating group %s", obj.GroupName()),
		}
	}

	if observed.record.Created != observed.info.Created {
		observed.record = groupSettings{} // the record is that of an earlier group of this name
	}

	// Of several objects for one group, only the oldest applies settings. The profile follows once they are applied.
	var plan kit.Plan
	if observed.twin == nil || older(obj, observed.twin) {
		plan = observed.planSettings(obj)
	}
	if len(plan.Do) == 0 {
		plan.Apply = append(plan.Apply, observed.desiredProfile(obj, cluster, profiles)...)
	}

	updated := obj.DeepCopy()
	updated.Status.Info = map[string]string{
		infoClusterID:  obj.ClusterID(),
		infoName:       obj.GroupName(),
		infoPinning:    cmp.Or(observed.record.Pin, obj.Status.Info[infoPinning]),
		"bytesUsed":    fmt.Sprint(observed.info.Used),
		"quota":        fmt.Sprint(observed.info.Quota),
		"dataPoolName": observed.info.DataPool,

		loss.InfoInstance: loss.Instance(obj, observed.fs.MDSMap.MetadataPool),
	}
	plan.Status = updated
	plan.Next = pollUsage
	return plan
}

// desiredProfile returns the group's ClientProfile. It returns nothing if the operator is configured to write no CSI
// resources, or if the existing profile also serves RBD and is therefore written by someone else.
func (s *groupState) desiredProfile(obj *group, cluster access.Cluster, profiles clientprofile.Cluster) []kit.Object {
	servesRBD := s.profile != nil && s.profile.Spec.Rbd != nil
	if cluster.Settings.SkipCSIResources || servesRBD {
		return nil
	}

	secret := s.imported.Annotated(clientprofile.CephFSProvisionerAnnotation, obj.Spec.FilesystemName)
	profile := profiles.SubVolumeGroup(obj.ClusterID(), obj.GroupName(), obj.Spec.CSIMetadataRadosNamespace, secret)

	// An existing profile keeps its RADOS namespace and, unless a Secret was imported for this filesystem, its Secrets.
	if s.profile != nil {
		have := s.profile.Spec.CephFs
		profile.Spec.CephFs.RadosNamespace = have.RadosNamespace // immutable, and "" if Rook wrote it
		if secret == "" {
			profile.Spec.CephFs.CephCsiSecrets = cmp.Or(have.CephCsiSecrets, profile.Spec.CephFs.CephCsiSecrets)
		}
	}
	return []kit.Object{profile}
}

// planSettings plans the quota, the data pool and the pin of an existing group, and the record of them.
func (s *groupState) planSettings(obj *group) (plan kit.Plan) {
	cephGroup := groupOf(obj)
	have := *s.info
	next := groupSettings{Created: have.Created, Pin: pins(obj)[0], Quota: obj.Spec.Quota != nil, DataPool: obj.Spec.DataPoolName != ""}

	// A setting is managed if the spec has it now or had it before. Otherwise its value was set by hand, and stays.
	managesQuota := next.Quota || s.record.Quota
	if want := quota(obj); managesQuota && want != have.Quota {
		if want > 0 && int64(want) < have.Used {
			plan = child.Invalid(kit.Terminal("spec.quota", "%d bytes is less than the %s in use", want, pools.Size(have.Used)))
			next.Quota = s.record.Quota // the refused quota is not recorded
		} else {
			plan.Do = append(plan.Do, child.Refusable{Change: cephGroup.SetQuota(want), Errno: syscall.EINVAL, Remedy: advice.Do("check spec.quota")})
		}
	}

	managesDataPool := next.DataPool || s.record.DataPool
	if want := cmp.Or(obj.Spec.DataPoolName, s.poolNames.DataPools[0]); managesDataPool && want != have.DataPool {
		plan.Do = append(plan.Do, cephGroup.SetDataPool(want, have))
	}

	if s.record.Pin != next.Pin {
		pinType, value, _ := strings.Cut(next.Pin, "=")
		plan.Do = append(plan.Do, child.Refusable{
			Change: cephGroup.Pin(pinType, value),
			Errno:  syscall.EINVAL,
			Remedy: advice.Do("check spec.pinning.%s; mds_export_ephemeral_random_max limits random pins", pinType),
		})

		// Setting a pin leaves those of other types, so the previous pin is reset to the value that means "not pinned".
		unpinned := map[string]string{"export": "-1", "distributed": "0", "random": "0"}
		oldPin := cmp.Or(s.record.Pin, obj.Status.Info[infoPinning])
		oldType, _, _ := strings.Cut(oldPin, "=")
		if oldType != pinType && unpinned[oldType] != "" {
			plan.Do = append(plan.Do, cephGroup.Pin(oldType, unpinned[oldType]))
		}
	}

	plan.Do = append(plan.Do, recordOf(obj).Update(s.records, next)...)
	return plan
}

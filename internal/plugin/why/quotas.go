package why

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/ceph/tool"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/storage/bucketnames"
	"github.com/castellan-storage/castellan/internal/validate/bucketconfig"
)

// This file checks the sizes of block and CephFS volumes, and the quotas of subvolume groups, buckets and S3 users.

const (
	// nearlyFull is the share of a quota at which the warning begins. A write that does not fit fails, so applications can
	// have errors although the use never reaches the quota.
	nearlyFull = 0.9
	// gatewayTimeout limits the runs of radosgw-admin for one subject.
	gatewayTimeout = 20 * time.Second
)

// quota explains the use of a limit. Ceph raises no health check for the quotas of directories, buckets and users.
// format writes an amount with its unit.
func quota(subject string, used, limit int64, format func(float64) string, remedy advice.Remedy) *Finding {
	f := newFinding(subject)
	use := format(float64(used)) + " of " + format(float64(limit))

	switch {
	case used >= limit:
		return f.is(Problem, "is used up, so writes fail: %s", use).suggest(remedy)
	case float64(used) >= nearlyFull*float64(limit):
		return f.is(Warning, "is nearly used up, and a write that does not fit fails: %s", use).suggest(remedy)
	}
	return f.is(OK, "%s are in use", use)
}

func countObjects(n float64) string { return fmt.Sprintf("%.0f", n) }

// doubled returns a higher limit to propose, as a Kubernetes quantity. It doubles the limit until that is a quarter above the
// use.
func doubled(used, limit int64, format resource.Format) advice.Text {
	proposed := max(2*limit, 1)
	for proposed < used+used/4 {
		proposed *= 2
	}
	return advice.Name(resource.NewQuantity(proposed, format).String())
}

// quotasOf explains the quotas that limit the writes to one of the operator's resources, which is ready.
func (q *inquiry) quotasOf(kind, namespace, name string) []*Finding {
	switch kind {
	case "CephFilesystemSubVolumeGroup":
		var group cephv1.CephFilesystemSubVolumeGroup
		if f, found := q.get(kind, namespace, name, &group); !found {
			return []*Finding{f}
		}
		return []*Finding{q.groupQuota(namespace, fs.Group{FS: group.Spec.FilesystemName, Name: group.GroupName()})}

	case "CephObjectStoreUser":
		var user cephv1.CephObjectStoreUser
		if f, found := q.get(kind, namespace, name, &user); !found {
			return []*Finding{f}
		}
		store := client.ObjectKey{Namespace: user.StoreNamespace(), Name: user.Spec.Store}
		return q.askGateway(store, func(ctx context.Context, g gateway) ([]*Finding, error) { return g.userQuotas(ctx, name) })

	case "ObjectBucketClaim":
		return q.claimQuotas(client.ObjectKey{Namespace: namespace, Name: name})
	}
	return nil
}

// volumesModule returns a connection for commands of the mgr's volumes module, or nil if they would hang or fail. The
// findings about the filesystems and the mgr say why.
func (q *inquiry) volumesModule(namespace string) ceph.Commander {
	inCeph := q.ceph(namespace)
	if !q.mgrAnswers(namespace) {
		return nil
	}
	fsmap, err := inCeph.fsmap()
	if err != nil || slices.ContainsFunc(fsmap.Filesystems, func(f fs.Filesystem) bool { return !f.MDSMap.Serving() }) {
		return nil
	}

	return ceph.Func(func(ctx context.Context, to ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
		ctx, cancel := context.WithTimeout(ctx, remote.QuorumTimeout)
		defer cancel()
		return ceph.Do(ctx, inCeph.commander, to, cmd)
	})
}

// notChecked returns the finding about a quota that was left out on purpose. It does not make the answer Unknown.
func notChecked(subject, reason string) *Finding {
	return &Finding{Subject: subject, State: Unknown, Message: "not checked, because " + reason, skipped: true}
}

// groupQuota explains the quota of a subvolume group, or returns nil if it has none.
func (q *inquiry) groupQuota(namespace string, group fs.Group) *Finding {
	subject := "quota of subvolume group " + group.Name
	mgr := q.volumesModule(namespace)
	if mgr == nil {
		return notChecked(subject, "the mgr cannot reach every filesystem")
	}

	info, err := group.Info(q.ctx, mgr)
	if err != nil {
		return failedRead(subject, err)
	}
	if info == nil || info.Quota == 0 {
		return nil
	}

	remedy := advice.Do("delete files in the group's volumes, or raise spec.quota of the CephFilesystemSubVolumeGroup of %s", group.Name)
	if q.isExternal(namespace) {
		remedy = advice.Do("delete files in the group's volumes, or ask the provider's administrator to raise the quota")
	}
	return quota(subject, info.Used, int64(info.Quota), kit.Bytes, remedy)
}

// subvolumeQuota explains the size of the subvolume that was provisioned for pv. It returns nil if that has no limit.
func (q *inquiry) subvolumeQuota(namespace string, group fs.Group, subvolume string, pv *corev1.PersistentVolume) *Finding {
	pvc := ptr.Deref(pv.Spec.ClaimRef, corev1.ObjectReference{})
	subject := "size of PVC " + pvc.Namespace + "/" + pvc.Name
	mgr := q.volumesModule(namespace)
	if mgr == nil {
		return notChecked(subject, "the mgr cannot reach every filesystem")
	}

	info, err := group.Subvolume(q.ctx, mgr, subvolume)
	if ceph.NotFound(err) {
		return newFinding(subject).is(Unknown, "not checked, because filesystem %s has no subvolume %s in group %s", group.FS, subvolume, group.Name)
	}
	if err != nil {
		return failedRead(subject, err)
	}
	if info.Quota == 0 {
		return nil
	}

	used := int64(info.Used)
	limit := int64(info.Quota)
	return quota(subject, used, limit, kit.Bytes, growPVC("delete files, or let the volume grow, also in its manifest", pvc, used, limit))
}

// growPVC is the remedy for a volume that is too small. step is its text.
func growPVC(step advice.Text, pvc corev1.ObjectReference, used, size int64) advice.Remedy {
	return advice.Do(step).
		Kubectl(pvc.Namespace, `patch pvc %s -p '{"spec":{"resources":{"requests":{"storage":"%s"}}}}'`, pvc.Name, doubled(used, size, resource.BinarySI))
}

// imageUse warns of the filesystem of a block volume that may be full, or returns nil. Ceph knows only what is allocated, and
// that includes deleted files until they are trimmed. A raw block device is often allocated in full, so it is left out.
func (q *inquiry) imageUse(v volume, pv *corev1.PersistentVolume) *Finding {
	hasFilesystem := v.isBlockDriver() && !isBlock(pv.Spec.VolumeMode) && pv.Status.Phase == corev1.VolumeBound
	if !hasFilesystem || v.growing || q.ceph(v.Cluster).failure != nil {
		return nil
	}

	pvc := ptr.Deref(pv.Spec.ClaimRef, corev1.ObjectReference{})
	subject := "size of PVC " + pvc.Namespace + "/" + pvc.Name
	name := cmp.Or(v.parameters["imageName"], pv.Spec.CSI.VolumeHandle) // a static volume has its image as its handle
	image, err := q.ceph(v.Cluster).image(v.parameters["pool"], name)
	switch {
	case err != nil:
		return notChecked(subject, "the images cannot be read: "+err.Error())
	case image.Size > 0 && image.Used == nil:
		return notChecked(subject, "the object map of its image cannot be read")
	case float64(ptr.Deref(image.Used, 0)) <= nearlyFull*float64(image.Size):
		return nil
	}

	used := int64(*image.Used)
	size := int64(image.Size)
	remedy := growPVC("if df in its pod shows it full, delete files or let the volume grow, also in its manifest", pvc, used, size).
		Then("otherwise deleted files still hold their space, so trim it").Guide("guides/reclaim-space.md")
	return newFinding(subject).is(Warning, "is probably full: %s of %s are allocated", kit.Bytes(float64(used)), kit.Bytes(float64(size))).suggest(remedy)
}

// claimQuotas explains the quotas of a claim's bucket, and those of the bucket's owner. The owner's quotas apply no matter
// which user uploads.
func (q *inquiry) claimQuotas(claim client.ObjectKey) []*Finding {
	ob, readFailure := q.objectBucket(claim)
	if ob == nil {
		return []*Finding{readFailure}
	}
	return q.askGateway(storeOf(ob), func(ctx context.Context, g gateway) ([]*Finding, error) {
		return g.bucketQuotas(ctx, ob.Spec.Endpoint.BucketName)
	})
}

// gateway runs radosgw-admin in one object store.
type gateway struct {
	site   rgw.Site
	runner tool.Runner
	// claimOf returns the claim whose generated user has an ID, or false.
	claimOf func(user string) (client.ObjectKey, bool)
}

// askGateway calls ask with a gateway for the CephObjectStore key, and returns its findings. An error becomes a finding too.
func (q *inquiry) askGateway(key client.ObjectKey, ask func(context.Context, gateway) ([]*Finding, error)) []*Finding {
	const subject = "S3 quotas"
	var store cephv1.CephObjectStore
	f, found := q.get("CephObjectStore", key.Namespace, key.Name, &store)
	if f.absent || store.Spec.IsExternal() || q.isExternal(key.Namespace) {
		return []*Finding{notChecked(subject, "the object store is external")}
	}
	if !found {
		return []*Finding{f}
	}

	site, err := bucketnames.SiteOf(q.ctx, q.Client, &store)
	if err != nil {
		return []*Finding{failedRead(subject, err)}
	}

	ctx, cancel := context.WithTimeout(q.ctx, gatewayTimeout)
	defer cancel()
	findings, err := ask(ctx, gateway{site: *site, runner: q.ToolRunner(key.Namespace), claimOf: q.claimOfUser})
	return append(findings, failedRead(subject, err))
}

// claimOfUser returns the bucket claim to which a generated S3 user belongs now. That need not be the claim in the user's
// name, because a bucket keeps its user when it gets another claim.
func (q *inquiry) claimOfUser(user string) (client.ObjectKey, bool) {
	var records bucketv1alpha1.ObjectBucketList
	if q.Client.List(q.ctx, &records) != nil {
		return client.ObjectKey{}, false // the remedy then names no claim
	}

	for _, ob := range records.Items {
		record := ob.Spec.AdditionalState
		ownsBucket := record[bucketnames.StateAccess] != bucketnames.AccessGrant && ob.Spec.ClaimRef != nil
		if ownsBucket && record[bucketnames.StateUser] == user && strings.HasPrefix(user, "obc-") {
			return client.ObjectKey{Namespace: ob.Spec.ClaimRef.Namespace, Name: ob.Spec.ClaimRef.Name}, true
		}
	}
	return client.ObjectKey{}, false
}

// s3Quota returns a finding for the size limit and one for the object limit, if they are set. The use is the sum over
// buckets. raise returns the remedy that sets a limit, named by its key in package bucketconfig, to a value.
func s3Quota(whose string, limits rgw.Quota, buckets []rgw.BucketStats, raise func(key string, value advice.Text) advice.Remedy) (findings []*Finding) {
	var size, objects int64
	for _, b := range buckets {
		size += b.Usage.Main.Size
		objects += b.Usage.Main.Objects
	}

	if limits.Enabled && limits.MaxSize >= 0 {
		remedy := raise(bucketconfig.MaxSize, doubled(size, limits.MaxSize, resource.BinarySI))
		findings = append(findings, quota("size quota of "+whose, size, limits.MaxSize, kit.Bytes, remedy))
	}
	if limits.Enabled && limits.MaxObjects >= 0 {
		remedy := raise(bucketconfig.MaxObjects, doubled(objects, limits.MaxObjects, resource.DecimalSI))
		findings = append(findings, quota("object quota of "+whose, objects, limits.MaxObjects, countObjects, remedy))
	}
	return findings
}

// bucketQuotas explains the quotas of a bucket and of its owner.
func (g gateway) bucketQuotas(ctx context.Context, bucket string) ([]*Finding, error) {
	stats, err := g.site.BucketStats(ctx, g.runner, bucket)
	if err != nil {
		return nil, err
	}

	findings := s3Quota("bucket "+bucket, stats.Quota, []rgw.BucketStats{stats}, func(string, advice.Text) advice.Remedy {
		return advice.Do("delete objects, or raise %s or %s in spec.additionalConfig of the claim that created the bucket",
			bucketconfig.BucketMaxSize, bucketconfig.BucketMaxObjects)
	})

	// The ID of an account is RGW and 17 digits, which no user may have.
	if digits, ok := strings.CutPrefix(stats.Owner, "RGW"); ok && len(digits) == 17 {
		return append(findings, notChecked("quotas of the bucket's owner", "that is an account")), nil
	}
	ofOwner, err := g.userQuotas(ctx, stats.Owner)
	return append(findings, ofOwner...), err
}

// userQuotas explains the quotas that a user has for all its buckets together.
func (g gateway) userQuotas(ctx context.Context, user string) ([]*Finding, error) {
	info, err := g.site.User(ctx, g.runner, user)
	if err != nil {
		return nil, err
	}
	if info == nil {
		return nil, fmt.Errorf("zone %s has no S3 user %s", g.site.Zone, user)
	}
	if !info.Quota.Enabled {
		return nil, nil
	}

	buckets, err := g.site.BucketStatsOfUser(ctx, g.runner, user)
	if err != nil {
		return nil, err
	}

	claim, generated := g.claimOf(user)
	if !generated {
		return s3Quota("S3 user "+user, info.Quota, buckets, func(key string, _ advice.Text) advice.Remedy {
			return advice.Do("delete objects, or raise spec.quotas.%s of CephObjectStoreUser %s", key, user)
		}), nil
	}
	return s3Quota("bucket claim "+claim.String(), info.Quota, buckets, func(key string, value advice.Text) advice.Remedy {
		return advice.Do("delete objects, or raise the limit, also in the claim's manifest").Kubectl(claim.Namespace,
			"patch obc %s --type=merge "+names.FieldManagerFlag+` -p '{"spec":{"additionalConfig":{"%s":"%s"}}}'`, claim.Name, key, value)
	}), nil
}

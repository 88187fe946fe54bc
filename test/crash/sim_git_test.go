package crash

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/fieldpath"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/restoredeleted"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// This file simulates a user who keeps a resource of every kind that holds data in Git, and who renames, prunes and reverts them.
// It checks these rules against the fake Ceph and the fake gateways:
//
//	data-stays      written data exists while Git has its resource, and after a prune for as long as its kind promises
//	revert-restores once the faults end, each reverted resource serves its data again
//	key-revoked     the key of a bucket claim is revoked by the time that the claim is gone
//	prune-ends      resources whose data was deleted go, and so do kept buckets once their time is over

const (
	// keptBucketTime is for how long a bucket outlives its claim by default.
	keptBucketTime = 72 * time.Hour
	// renamedPrefix begins the name that a rename gives to a resource.
	renamedPrefix = "new-"

	claimKind = "ObjectBucketClaim"
	// Git has these, among others.
	gitPool, gitFilesystem, gitStore, bucketClass = "vms", "files", "s3", "buckets"
)

// A holder is a resource in Git, and the data that an application has written to it.
type holder struct {
	kind, name string
	// spec is YAML without the outer braces.
	spec string
	// sameData is the spec with which a renamed copy takes over the data. Without it, the copy has spec, and starts empty.
	sameData string
	// keptFor is for how long the data outlives the resource. Without it, the deletion has to wait for as long as the data exists.
	keptFor time.Duration
	data    data

	// inGit holds the names under which Git has the resource now.
	inGit map[string]bool
	// written is true while the data is promised to exist, and lastServed is when a resource in Git has last given access to it.
	written    bool
	lastServed time.Time
}

// newHolders returns a holder of each kind. pool is the spec of their pools.
func newHolders(pool string) []*holder {
	const claim = "storageClassName: " + bucketClass
	return []*holder{
		{kind: "CephBlockPool", name: gitPool, spec: pool, data: image{pool: gitPool}},
		{
			kind: "CephBlockPoolRadosNamespace", name: "tenant", data: image{pool: "p", namespace: "tenant"},
			spec: "blockPoolName: p", sameData: "blockPoolName: p, name: tenant",
		},
		{
			kind: "CephFilesystem", name: gitFilesystem, data: directory("/home"),
			spec: fmt.Sprintf("metadataPool: {%s}, dataPools: [{%[1]s}], metadataServer: {activeCount: 1}", pool),
		},
		{
			kind: "CephFilesystemSubVolumeGroup", name: "team", data: directory("/volumes/team/subvolume"),
			spec: "filesystemName: " + gitFilesystem, sameData: "filesystemName: " + gitFilesystem + ", name: team",
		},
		{
			kind: "CephObjectStore", name: gitStore, data: storeContent{},
			spec: fmt.Sprintf("metadataPool: {%s}, dataPool: {%[1]s}, gateway: {port: 80}", pool),
		},
		{kind: "CephObjectStoreUser", name: "ann", spec: "store: " + gitStore, data: &s3Object{open: openAsUser}},
		{
			kind: claimKind, name: "photos", keptFor: keptBucketTime, data: &s3Object{open: openAsClaim},
			spec: claim + ", bucketName: photos", sameData: claim + ", bucketName: photos",
		},
		{kind: claimKind, name: "scans", keptFor: keptBucketTime, data: &s3Object{open: openAsClaim}, spec: claim + ", generateBucketName: scans"},
	}
}

func (h *holder) names() []string { return []string{h.name, renamedPrefix + h.name} }

// owners returns the names in Git that refer to the data.
func (h *holder) owners() []string {
	return slices.DeleteFunc(h.names(), func(name string) bool {
		startsEmpty := name != h.name && h.sameData == ""
		return startsEmpty || !h.inGit[name]
	})
}

// changed reports whether there is a commit to revert.
func (h *holder) changed() bool { return !h.inGit[h.name] || h.inGit[renamedPrefix+h.name] }

// gitOps is the state of a history in which a user keeps resources in Git.
type gitOps struct {
	holders  []*holder
	gateways *gateways
	// earlierPools are the pools that existed before those of the holders, and poolCount counts all pools in the last round.
	earlierPools []string
	poolCount    int
	// claimKeys holds each access key that a bucket claim has had, and that claim.
	claimKeys map[string]*unstructured.Unstructured
	// changes counts what the user and the applications have done.
	changes int
	losses
}

// gitKinds are the events of a user who keeps resources in Git. They need the event "start Git".
var gitKinds = map[string]func(s *simulation, pick int) error{
	"Git rename": func(s *simulation, pick int) error {
		h := among(pick, s.git.holders...)
		return s.replaceInGit(h, h.name, renamedPrefix+h.name, pick/len(s.git.holders))
	},
	"Git prune":     func(s *simulation, pick int) error { return s.pruneFromGit(among(pick, s.git.holders...)) },
	"Git prune all": func(s *simulation, _ int) error { return s.pruneFromGit(s.git.holders...) },
	"Git revert": func(s *simulation, pick int) error {
		changed := slices.DeleteFunc(slices.Clone(s.git.holders), func(h *holder) bool { return !h.changed() })
		if len(changed) == 0 {
			return nil
		}
		h := among(pick, changed...)
		return s.replaceInGit(h, renamedPrefix+h.name, h.name, pick/len(changed))
	},
	"Git revert all":      func(s *simulation, _ int) error { return s.revertAll() },
	"three days":          (*simulation).passThreeDays,
	"delete mon PVCs":     (*simulation).deleteMonPVCs,
	"delete pool by hand": (*simulation).deletePoolByHand,
}

// sometimesInGit adds gitKinds to one storm and one routine in twenty seeds. It draws from a stream of its own, so a seed keeps
// its other events.
func (h history) sometimesInGit(seed int) history {
	if seed%20 != 7 && seed%20 != 14 {
		return h
	}
	random := rand.New(rand.NewPCG(uint64(seed), 0))
	if random.IntN(3) > 0 {
		h.OSDs += ", " + monsOnPVCs
	}

	// With the confirmation, the owner does mean a deletion of the cluster to destroy the data.
	h.Events = slices.DeleteFunc(h.Events, func(e event) bool { return e.Kind == "confirm cleanup" })

	// A kind that is repeated is more likely.
	kinds := []string{
		"Git rename", "Git rename", "Git rename", "Git rename", "Git prune", "Git prune", "Git prune", "Git prune all",
		"Git revert", "Git revert", "Git revert", "Git revert all", "three days", "delete mon PVCs", "delete pool by hand",
	}
	for range 16 {
		fault := event{among(random.Int(), "crash", "second operator", "API errors", "Ceph errors"), random.IntN(60), 0}
		change := event{among(random.Int(), kinds...), random.IntN(60), among(random.Int(), 0, 1, 2, 4, 8)}
		added := among(random.Int(), []event{change}, []event{fault, change})
		h.Events = slices.Insert(h.Events, random.IntN(len(h.Events)), added...)
	}
	h.Events = slices.Insert(h.Events, 0, event{Kind: "start Git"})
	return h
}

// startGit applies the holders, and runs until the applications have written their data.
func (s *simulation) startGit(int) error {
	s.logf("apply a resource of every kind that holds data")
	pool := "replicated: {size: 3}"
	if s.shape.has(inZones) {
		pool += ", failureDomain: zone"
	}

	s.git = &gitOps{holders: newHolders(pool), gateways: newGateways(s), earlierPools: s.ceph.Pools()}
	s.git.claimKeys = map[string]*unstructured.Unstructured{}
	s.git.deletedMonPVCs = map[string]*corev1.PersistentVolumeClaim{}
	s.outside.next = s.git.gateways
	for _, h := range s.git.holders {
		h.inGit = map[string]bool{h.name: true}
	}

	for _, o := range s.usersOfHolders() {
		if err := s.client.Create(s.ctx, o); err != nil {
			return err
		}
	}
	return s.awaitHolders("end-state", "serve its data", s.servesOwnData)
}

// usersOfHolders returns the StorageClass of the claims, and the volumes that use the pool and the filesystem.
// Only their data holds the namespace and the group.
func (s *simulation) usersOfHolders() []client.Object {
	volume := func(name, driver, attribute string) *corev1.PersistentVolume {
		pv := &corev1.PersistentVolume{Name: name}
		pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: driver, VolumeAttributes: map[string]string{"clusterID": s.ns, attribute: name}}
		return pv
	}
	class := &storagev1.StorageClass{
		Name: bucketClass, Provisioner: s.ns + ".ceph.rook.io/bucket", ReclaimPolicy: new(corev1.PersistentVolumeReclaimDelete),
		Parameters: map[string]string{"objectStoreName": gitStore, "objectStoreNamespace": s.ns},
	}
	return []client.Object{class, volume(gitPool, volumes.RBD, "pool"), volume(gitFilesystem, volumes.CephFS, "fsName")}
}

// manifest returns what Git has for a holder under one of its names.
func (s *simulation) manifest(h *holder, name string) *unstructured.Unstructured {
	apiVersion := "ceph.rook.io/v1"
	if h.kind == claimKind {
		apiVersion = "objectbucket.io/v1alpha1"
	}
	spec := h.spec
	if name != h.name && h.sameData != "" {
		spec = h.sameData
	}

	text := fmt.Sprintf("{apiVersion: %s, kind: %s, metadata: {namespace: %s, name: %s}, spec: {%s}}", apiVersion, h.kind, s.ns, name, spec)
	manifest := &unstructured.Unstructured{}
	if err := yaml.Unmarshal([]byte(text), manifest); err != nil {
		s.t.Fatal(err)
	}
	return manifest
}

// liveResource returns the resource of a holder that has a name, or nil.
func (s *simulation) liveResource(h *holder, name string) *unstructured.Unstructured {
	live := s.manifest(h, name)
	found, err := kube.Get(s.ctx, s.client, client.ObjectKeyFromObject(live), live)
	if err != nil {
		s.t.Fatal(err)
	}
	if !found {
		return nil
	}
	return live
}

// serves reports whether a resource is ready, and is not being deleted.
func (s *simulation) serves(h *holder, name string) bool {
	live := s.liveResource(h, name)
	return live != nil && live.GetDeletionTimestamp() == nil && slices.Contains([]string{"Ready", "Bound"}, fieldpath.String(live, "status", "phase"))
}

// servesOwnData reports whether an application gets its data through the resource with the original name.
func (s *simulation) servesOwnData(h *holder) bool {
	return h.written && s.serves(h, h.name) && h.data.readable(s, h.name)
}

// commit adds a name of a holder to Git or removes it, and applies that.
func (s *simulation) commit(h *holder, name string, present bool) error {
	if h.inGit[name] == present {
		return nil
	}
	// Time may have been skipped since the last round, so the promise is brought up to date first.
	if err := s.checkData(h); err != nil {
		return err
	}
	h.inGit[name] = present
	s.git.changes++

	if !present {
		// Argo CD prunes in the foreground, and Flux in the background.
		policy := among(s.git.changes, metav1.DeletePropagationForeground, metav1.DeletePropagationBackground)
		s.logf("prune %s %s (%s)", h.kind, name, policy)
		return client.IgnoreNotFound(s.client.Delete(s.ctx, s.manifest(h, name), client.PropagationPolicy(policy)))
	}

	s.logf("apply %s %s", h.kind, name)
	// The deletion of a claim ends by itself. Any other may be waiting, and the user then has to undo it.
	if live := s.liveResource(h, name); live != nil && h.kind != claimKind {
		return s.undoDeletion(h.kind, name)
	}
	return s.applyMissing(h)
}

// undoDeletion runs the plugin's restore-deleted for one resource.
func (s *simulation) undoDeletion(kind, name string) error {
	s.logf("undo the deletion of %s %s", kind, name)
	p := &plugin.Plugin{Client: asAdmin{s.client}, Out: io.Discard, Now: s.operator.Now, PollInterval: time.Millisecond, Timeout: time.Minute}
	_, err := restoredeleted.Run(s.ctx, p, plugin.Target{Namespace: s.ns, Explicit: true}, kind, name, restoredeleted.Confirmation)
	return err
}

// applyMissing creates the resources of a holder that Git has and Kubernetes does not.
func (s *simulation) applyMissing(h *holder) error {
	for _, name := range h.names() {
		if !h.inGit[name] || s.liveResource(h, name) != nil {
			continue
		}
		if h.name == gitStore {
			s.reserveStorePools(name)
		}
		if err := s.client.Create(s.ctx, s.manifest(h, name)); err != nil {
			return err
		}
	}
	return nil
}

// reserveStorePools lets a seed replay exactly, although the operator creates the pools of a store concurrently.
func (s *simulation) reserveStorePools(store string) {
	s.ceph.ReservePoolIDs(".rgw.root")
	for _, suffix := range []string{"control", "meta", "log", "otp", "buckets.index", "buckets.non-ec", "buckets.data"} {
		s.ceph.ReservePoolIDs(store + ".rgw." + suffix)
	}
}

// replaceInGit prunes one name of a holder and applies the other. pick selects the order, and the pause between the two.
func (s *simulation) replaceInGit(h *holder, pruned, applied string, pick int) error {
	first := func() error { return s.commit(h, applied, true) }
	second := func() error { return s.commit(h, pruned, false) }
	if pick%2 == 1 {
		first, second = second, first
	}

	if err := first(); err != nil {
		return err
	}
	if err := s.wait(among(pick/2, 0, 10*time.Second, time.Hour)); err != nil {
		return err
	}
	return second()
}

func (s *simulation) pruneFromGit(holders ...*holder) (err error) {
	for _, h := range holders {
		for _, name := range h.names() {
			err = errors.Join(err, s.commit(h, name, false))
		}
	}
	return err
}

func (s *simulation) revertAll() (err error) {
	for _, h := range s.git.holders {
		err = errors.Join(err, s.replaceInGit(h, renamedPrefix+h.name, h.name, 0))
	}
	return err
}

// passThreeDays stops shortly before the buckets of claims that were just pruned expire, or with an odd pick shortly after.
// The operator runs during the last half hour, because it would start an expiry again that is over an hour late.
func (s *simulation) passThreeDays(pick int) error {
	last := among(pick, 15*time.Minute, 45*time.Minute)
	s.logf("%v pass", keptBucketTime-30*time.Minute+last)
	if err := s.wait(time.Minute); err != nil {
		return err
	}
	s.skip(keptBucketTime - 31*time.Minute)
	return s.wait(last)
}

// checkGit is a part of each round. It applies what is missing, as a GitOps tool does, and checks the rules.
func (s *simulation) checkGit() (err error) {
	if s.git == nil {
		return nil
	}

	// The PGs of a new pool are inactive at first, and stay so if their OSDs are down.
	pools := len(s.ceph.Pools())
	if pools > s.git.poolCount {
		s.lastFault = s.round
	}
	s.git.poolCount = pools

	for _, h := range s.git.holders {
		err = errors.Join(err, s.checkData(h), s.checkClaimKeys(h), s.applyMissing(h))
	}
	s.git.gateways.listBucketsInCeph()
	return errors.Join(err, s.checkLostPool(), s.checkMonStores())
}

// checkData checks the rule data-stays. An application that has no data, or has lost its claim for too long, writes again.
func (s *simulation) checkData(h *holder) error {
	now, owners := s.operator.Now(), h.owners()
	expired := h.keptFor > 0 && len(owners) == 0 && now.Sub(h.lastServed) >= h.keptFor
	if h.written && expired {
		s.logf("  the data of %s %s may go", h.kind, h.name)
		h.written = false
	}
	if h.written && h.data.destroyed(s) {
		return fmt.Errorf("rule data-stays: the data of %s %s is destroyed; it was last served at %s", h.kind, h.name, h.lastServed.Format(timeFormat))
	}

	for _, name := range owners {
		if !s.serves(h, name) {
			continue
		}
		if !h.written && h.data.write(s, name) {
			s.logf("  an application writes to %s %s", h.kind, name)
			h.written = true
			s.git.changes++
		}
		if h.written && h.data.readable(s, name) {
			h.lastServed = now
		}
	}
	return nil
}

// checkClaimKeys records the keys of a holder's claims, and checks the rule key-revoked.
func (s *simulation) checkClaimKeys(h *holder) error {
	if h.kind != claimKind {
		return nil
	}

	for _, name := range h.names() {
		live := s.liveResource(h, name)
		for key, claim := range s.git.claimKeys {
			gone := claim.GetName() == name && (live == nil || live.GetUID() != claim.GetUID())
			if gone && s.git.gateways.accepts(key) {
				return fmt.Errorf("rule key-revoked: the key of a deleted claim still works; claim %s", name)
			}
		}
		if _, key := openAsClaim(s, name); live != nil && s.git.gateways.accepts(key) {
			s.git.claimKeys[key] = live
		}
	}
	return nil
}

// mayDeletePool reports whether a pool is one of a holder, whose deletion the rule data-stays judges.
func (s *simulation) mayDeletePool(name string) bool {
	return s.git != nil && !slices.Contains(s.git.earlierPools, name)
}

// awaitHolders runs for about a quarter of an hour at most, until done is true of every holder. Otherwise the rule is broken.
func (s *simulation) awaitHolders(rule, what string, done func(*holder) bool) error {
	var pending *holder
	for _, pause := range []time.Duration{0, 10 * time.Second, settle, poolResync, 10 * time.Minute} {
		if err := errors.Join(s.wait(pause), s.idle()); err != nil {
			return err
		}
		i := slices.IndexFunc(s.git.holders, func(h *holder) bool { return !done(h) })
		if i < 0 {
			return nil
		}
		pending = s.git.holders[i]
	}
	return fmt.Errorf("rule %s: %s %s does not %s\n%s", rule, pending.kind, pending.name, what, s.conditions())
}

// endGit reverts every commit and expects the data back. It then deletes the data and the resources, and expects nothing to be left.
func (s *simulation) endGit() error {
	if s.git == nil {
		return nil
	}

	// The event "delete" may have hit the pool of the RADOS namespace, and a pool that is being deleted takes no new resource.
	var pool cephv1.CephBlockPool
	s.readIfExists("p", &pool)
	if pool.DeletionTimestamp != nil {
		if err := s.undoDeletion("CephBlockPool", pool.Name); err != nil {
			return err
		}
	}

	s.logf("revert every commit")
	if err := errors.Join(s.revertAll(), s.recreateMonPVCs(), s.acceptLostPool()); err != nil {
		return err
	}
	if err := s.awaitHolders("revert-restores", "serve its data", s.servesOwnData); err != nil {
		return err
	}

	s.logf("delete the data, and prune everything")
	if err := errors.Join(s.pruneFromGit(s.git.holders...), s.deleteHoldersData(), s.idle(), s.passThreeDays(1)); err != nil {
		return err
	}
	isGone := func(h *holder) bool {
		return !slices.ContainsFunc(h.names(), func(name string) bool { return s.liveResource(h, name) != nil })
	}
	if err := s.awaitHolders("prune-ends", "go", isGone); err != nil {
		return err
	}

	s.git = nil
	return nil
}

// deleteHoldersData deletes what blocks the deletion of the holders. It leaves the buckets of claims, which expire.
func (s *simulation) deleteHoldersData() (err error) {
	for _, h := range s.git.holders {
		if h.keptFor == 0 {
			h.written = false
			err = errors.Join(err, h.data.remove(s))
		}
	}
	for _, pool := range s.ceph.Pools() {
		if s.mayDeletePool(pool) {
			s.ceph.PutData(pool, 0, 0)
		}
	}
	for _, o := range s.usersOfHolders() {
		err = errors.Join(err, s.client.Delete(s.ctx, o))
	}
	return err
}

// asAdmin allows everything that the plugin asks about.
type asAdmin struct{ client.Client }

func (a asAdmin) Create(ctx context.Context, obj client.Object, opts ...client.CreateOption) error {
	if review, ok := obj.(*authorizationv1.SelfSubjectAccessReview); ok {
		review.Status.Allowed = true
		return nil
	}
	return a.Client.Create(ctx, obj, opts...)
}

package notification

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/controller/object/rgwuser"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/lenient"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
)

// LabelPrefix followed by a notification's name is the label that attaches it to a claim. The
// value is that name again.
const LabelPrefix = "bucket-notification-"

// Reasons of waits, in addition to those of packages objectstore and child.
const (
	ReasonNoTopic = "TopicNotReady"
	ReasonNoClaim = "ClaimNotUsable"
)

const resync = 5 * time.Minute

// maxRecordBytes limits names.BucketsAnnotation to about 1,500 buckets. Above lenient.MaxSize, the
// notification would be invalid, and could not even be deleted.
const maxRecordBytes = lenient.MaxSize * 3 / 4

type notifications struct {
	reader     access.Reader
	stores     *objectstore.Opener
	namespaces []string
}

// Define returns the controller of CephBucketNotifications. It ignores those whose store is outside
// namespaces, unless that is empty.
func Define(reader access.Reader, stores *objectstore.Opener, namespaces []string) kit.Definition {
	list := &cephv1.CephBucketNotificationList{}
	report := kit.DefaultReport()
	report.Teardown = true

	return kit.Define(&notifications{reader, stores, namespaces}, kit.Options{
		Name:         "cephbucketnotification",
		Finalizer:    "cephbucketnotification.ceph.rook.io",
		Report:       report,
		Phases:       kit.RookPhases(&cephv1.CephBucketNotification{}),
		PerNamespace: workers,
		Concurrency:  2 * workers,
		PollGap:      rgwuser.PollGap,
		Keys: func(ctx context.Context, cache client.Reader) ([]kit.Key, error) {
			return kube.KeysIn(ctx, cache, list, ""), nil
		},
		Watches: []kit.Watch{
			{Object: &cephv1.CephBucketNotification{}, Map: kube.ToSelf(), When: kube.SpecChanged()},
			{Object: &cephv1.CephBucketTopic{}, Map: kube.ToAll(list), When: kube.Changed()},
			{Object: &bucketv1alpha1.ObjectBucketClaim{}, Map: notificationsOfClaim, When: kube.Changed()},
		},
	})
}

func notificationsOfClaim(_ context.Context, _ client.Reader, claim kit.Object) (keys []kit.Key) {
	for label := range claim.GetLabels() {
		if name, ok := strings.CutPrefix(label, LabelPrefix); ok {
			keys = append(keys, kit.Key{Namespace: claim.GetNamespace(), Name: name})
		}
	}
	return keys
}

// New implements kit.Controller.
func (*notifications) New() *cephv1.CephBucketNotification { return &cephv1.CephBucketNotification{} }

// Fetch implements kit.Keyed. A notification is not found if its store is left to another operator, or if bucket claims
// are disabled and it is not being deleted.
func (c *notifications) Fetch(ctx context.Context, key kit.Key) (*cephv1.CephBucketNotification, error) {
	notification := c.New()
	if err := c.reader.Cache.Get(ctx, key, notification); err != nil {
		return nil, err
	}
	settings, err := c.reader.Settings(ctx)
	if err != nil {
		return nil, err
	}

	topics, err := kube.List(ctx, c.reader.Cache, &cephv1.CephBucketTopicList{}, client.InNamespace(notification.Namespace))
	disabled := settings.Claims.Disabled && notification.DeletionTimestamp.IsZero()
	outOfScope := slices.ContainsFunc(topics.Items, func(t cephv1.CephBucketTopic) bool {
		return t.Name == notification.Spec.Topic && len(c.namespaces) > 0 && !slices.Contains(c.namespaces, storeOf(&t).Namespace)
	})
	if disabled || outOfScope {
		return nil, apierrors.NewNotFound(cephv1.SchemeGroupVersion.WithResource("cephbucketnotifications").GroupResource(), key.Name)
	}
	return notification, err
}

// target is a bucket that has, or should have, the notification.
type target struct {
	store kit.Key
	// users are the RGW users of the claims that have the notification's label and created a bucket of this name. There are
	// none for a bucket that is only in the annotation.
	users []string
	// bucket is nil if it is gone, or if err is set.
	bucket *bucket
	err    error
	// zonesWait holds a deletion of the notification that would reach other zones.
	zonesWait *kit.Wait
}

// claimed reports whether the bucket should have the notification: a claim with the label names it and, if the bucket could be
// read, still owns it. The owner is checked because any tenant can take the name of a deleted bucket.
func (t target) claimed() bool {
	return len(t.users) > 0 && (t.bucket == nil || slices.Contains(t.users, t.bucket.user))
}

// state is the observed state of a notification.
type state struct {
	// topic is the one that spec.topic names, or nil if it does not exist.
	topic *cephv1.CephBucketTopic
	// arns are the ARNs of all topics in the notification's namespace, by store.
	arns map[kit.Key][]string
	// targets are keyed by "<store namespace>/<store>/<bucket>", as in names.BucketsAnnotation.
	targets map[string]target
	// unusable has a message for each claim that has the label and cannot have the notification.
	unusable []string
}

// Observe implements kit.Controller.
func (c *notifications) Observe(ctx context.Context, notification *cephv1.CephBucketNotification) (observed state, err error) {
	observed.arns = map[kit.Key][]string{}
	observed.targets = map[string]target{}

	topics, err := kube.List(ctx, c.reader.Cache, &cephv1.CephBucketTopicList{}, client.InNamespace(notification.Namespace))
	if err != nil {
		return observed, err
	}
	for i := range topics.Items {
		topic := &topics.Items[i]
		if arn := arnOf(topic); arn != "" {
			observed.arns[storeOf(topic)] = append(observed.arns[storeOf(topic)], arn)
		}
		if topic.Name == notification.Spec.Topic {
			observed.topic = topic
		}
	}

	// Buckets that had the notification stay targets, so that it can be removed from them. A tenant can write the
	// annotation, so it counts only for stores in which the namespace has a topic.
	for id := range strings.FieldsSeq(notification.Annotations[names.BucketsAnnotation]) {
		parts := strings.Split(id, "/")
		if len(parts) != 3 || parts[2] == "" {
			continue
		}
		store := kit.Key{Namespace: parts[0], Name: parts[1]}
		if observed.arns[store] != nil {
			observed.targets[id] = target{store: store}
		}
	}

	if err := c.observeClaims(ctx, notification, &observed); err != nil {
		return observed, err
	}
	c.observeBuckets(ctx, notification, &observed)
	slices.Sort(observed.unusable)
	return observed, nil
}

// observeBuckets reads the bucket of each target. An error is kept in the target, so that it does not hold up the others.
func (c *notifications) observeBuckets(ctx context.Context, notification *cephv1.CephBucketNotification, observed *state) {
	// A store that does not answer is asked once, and not for each bucket.
	down := map[kit.Key]error{}
	for id, target := range observed.targets {
		var store *objectstore.Store
		target.err = down[target.store]
		if target.err == nil {
			removal := !target.claimed() || !notification.DeletionTimestamp.IsZero()
			store, target.err = openStore(ctx, c.reader, c.stores, notification, target.store, removal)
		}
		if store != nil {
			target.zonesWait = store.AwaitIntent(notification)
			target.bucket, target.err = readBucket(ctx, store, path.Base(id), notification.Name)
		}

		if kit.WaitsFor(target.err, objectstore.ReasonUnreachable) {
			down[target.store] = target.err
		}
		if len(target.users) > 0 && !target.claimed() {
			observed.unusable = append(observed.unusable, "bucket "+path.Base(id)+" no longer belongs to its claim")
		}
		observed.targets[id] = target
	}
}

// observeClaims adds the buckets of the labelled claims to the targets, and records why any other labelled claim cannot
// have the notification.
func (c *notifications) observeClaims(ctx context.Context, notification *cephv1.CephBucketNotification, observed *state) error {
	claims, err := kube.List(ctx, c.reader.Cache, &bucketv1alpha1.ObjectBucketClaimList{},
		client.InNamespace(notification.Namespace), client.UnsafeDisableDeepCopy)
	if err != nil {
		return err
	}

	for i := range claims.Items {
		claim := &claims.Items[i]
		if len(claim.Labels) == 0 && claim.Status.Phase == bucketv1alpha1.ObjectBucketClaimBound {
			if err := kube.CheckReadable(ctx, claim); err != nil {
				return err // the claim may have the label: labels that are too large are dropped when it is read
			}
		}
		value, ok := claim.Labels[LabelPrefix+notification.Name]
		if !ok || !claim.DeletionTimestamp.IsZero() {
			continue
		}

		ob, err := objectstore.FindBucket(ctx, kube.CacheFirst(c.reader.Cache, c.reader.Live), claim)
		if err != nil {
			return err
		}
		binding := objectstore.BindingOf(cmp.Or(ob, &bucketv1alpha1.ObjectBucket{}))

		problem := ""
		switch {
		case value != notification.Name:
			problem = fmt.Sprintf("needs the label %s%s=%[2]s", LabelPrefix, notification.Name)
		case ob == nil:
			problem = "is not bound"
		case binding.Granted:
			problem = "does not own its bucket"
		case observed.topic != nil && binding.Store != storeOf(observed.topic):
			problem = "is in another CephObjectStore than spec.topic"
		default:
			id := binding.Store.String() + "/" + binding.Bucket
			observed.targets[id] = target{store: binding.Store, users: append(observed.targets[id].users, binding.User)}
			continue
		}
		observed.unusable = append(observed.unusable, "ObjectBucketClaim "+claim.Name+" "+problem)
	}
	return nil
}

// Plan implements kit.Controller.
func (*notifications) Plan(notification *cephv1.CephBucketNotification, observed state) kit.Plan {
	plan := kit.Plan{Next: resync}
	topic := cmp.Or(observed.topic, &cephv1.CephBucketTopic{})
	want, err := desiredEntry(notification, arnOf(topic))

	switch {
	case len(validation.IsQualifiedName(LabelPrefix+notification.Name)) > 0:
		plan.Err = kit.Terminal("metadata.name", "is too long for the label %s<name>, which has at most 63 characters", LabelPrefix)
	case err != nil:
		plan.Err = err
	case observed.topic == nil:
		plan.Wait = child.Blocked(ReasonNoTopic, fmt.Sprintf("spec.topic: CephBucketTopic %q does not exist", notification.Spec.Topic),
			advice.Do("create it, or correct the field"))
	case want.Topic == "" || !storeRecorded(topic):
		plan.Wait = &kit.Wait{Reason: ReasonNoTopic, Message: "spec.topic: CephBucketTopic " + topic.Name + " is not ready"}
	}
	// An invalid spec or a topic that is not ready stops only the attaching. Entries are still removed.
	mayAttach := plan.Err == nil && plan.Wait == nil
	if len(observed.unusable) > 0 {
		plan.Await(child.Blocked(ReasonNoClaim, kit.FewOf(observed.unusable, "; "), nil))
	}

	// An entry for the previous topic is removed even if the new topic is not usable, because another namespace can now
	// take the previous topic's name.
	stale := func(e entry) bool {
		return !strings.HasSuffix(e.Topic, ":"+notification.Spec.Topic) || (mayAttach && e.Topic != want.Topic)
	}
	return kit.Join(plan, observed.plan(notification, func(b *bucket) []objectstore.Change {
		switch {
		case slices.ContainsFunc(b.entries, stale):
			return []objectstore.Change{b.removeFirst()}
		case mayAttach && (len(b.entries) == 0 || !b.entries[0].equal(want)):
			return []objectstore.Change{b.put(want)}
		}
		return nil
	}))
}

// Teardown implements kit.Controller.
func (*notifications) Teardown(n *cephv1.CephBucketNotification, s state) kit.Plan {
	return s.plan(n, nil) // nil: detach the notification from every bucket
}

// plan plans the changes of all targets, and keeps their list in names.BucketsAnnotation. attach returns the changes for a
// claimed bucket. From every other bucket, the notification is detached. During a deletion attach is nil, and all buckets are
// detached.
//
// A bucket that fails does not hold up the rest.
func (s state) plan(notification *cephv1.CephBucketNotification, attach func(*bucket) []objectstore.Change) (plan kit.Plan) {
	var (
		// recorded are the targets to list in the annotation, and omitted the buckets for which it has no room.
		recorded []string
		changes  kit.Each
		failures []kit.Plan
		omitted  []string
	)

	before := notification.Annotations[names.BucketsAnnotation]
	known := sets.New(strings.Fields(before)...)
	room := maxRecordBytes - len(before)

	for _, id := range slices.Sorted(maps.Keys(s.targets)) {
		if !known.Has(id) {
			room -= len(id) + 1
		}
		fits := known.Has(id) || room >= 0

		target := s.targets[id]
		switch {
		// A bucket that cannot be recorded is not attached, because nothing would detach it later.
		case !fits && attach != nil:
			omitted = append(omitted, path.Base(id))
		case target.err != nil:
			failures = append(failures, kit.Plan{Err: target.err})
		case target.claimed() && attach != nil && target.bucket == nil:
			plan.Await(child.Blocked(ReasonNoClaim, "bucket "+path.Base(id)+" does not exist",
				advice.Do("fix what its bucket claim reports")))
		case target.claimed() && attach != nil:
			for _, change := range attach(target.bucket) {
				changes = append(changes, inStore{change, target.store})
			}
		case !s.hasOwnEntry(target):
			continue // the bucket has nothing left to remove, so it is dropped from the annotation
		case attach == nil && target.zonesWait != nil:
			plan.Await(target.zonesWait)
		default:
			changes = append(changes, inStore{target.bucket.removeFirst(), target.store})
		}
		if fits {
			recorded = append(recorded, id)
		}
	}

	if len(omitted) > 0 {
		plan.Await(child.Blocked(ReasonNoClaim, "the notification is not attached to "+kit.Few(omitted)+", because its annotation "+
			names.BucketsAnnotation+" is full", advice.Do("label their claims for a second CephBucketNotification")))
	}

	// The buckets are recorded before they are changed, so that an interruption leaves no entry that nothing would remove.
	if list := strings.Join(recorded, " "); list != before {
		plan.Do = append(plan.Do, kit.Edit("recording the notification's buckets", notification, func(notification *cephv1.CephBucketNotification) {
			metav1.SetMetaDataAnnotation(&notification.ObjectMeta, names.BucketsAnnotation, list)
		}))
	}
	if len(changes) > 0 {
		plan.Do = append(plan.Do, changes)
	}
	return kit.Join(append(failures, plan)...)
}

// hasOwnEntry reports whether a bucket has an entry that this namespace may remove: the bucket belongs to a labelled
// claim, or the entry names one of the namespace's topics.
func (s state) hasOwnEntry(t target) bool {
	if t.bucket == nil || len(t.bucket.entries) == 0 {
		return false
	}
	return t.claimed() || slices.Contains(s.arns[t.store], t.bucket.entries[0].Topic)
}

// inStore is a change, and the store to run it in. The buckets of one notification can be in several stores.
type inStore struct {
	objectstore.Change
	store kit.Key
}

// Do implements kit.Doer.
func (c *notifications) Do(ctx context.Context, _ *cephv1.CephBucketNotification, action kit.Action) error {
	a := action.(inStore)
	return c.stores.Do(ctx, a.store, a.Change)
}

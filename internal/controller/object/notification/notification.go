package notification

import (
	"cmp"
	"context"
	"errors"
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
func Define(r access.Reader, stores *objectstore.Opener, namespaces []string) kit.Definition {
	list := &cephv1.CephBucketNotificationList{}
	report := kit.DefaultReport()
	report.Teardown = true
	return kit.Define(&notifications{r, stores, namespaces}, kit.Options{
		Name: "cephbucketnotification", Finalizer: "cephbucketnotification.ceph.rook.io", Report: report,
		Phases:       kit.RookPhases(&cephv1.CephBucketNotification{}),
		PerNamespace: workers, Concurrency: 2 * workers, PollGap: rgwuser.PollGap,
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
	n := c.New()
	if err := c.reader.Cache.Get(ctx, key, n); err != nil {
		return nil, err
	}
	set, err := c.reader.Settings(ctx)
	if err != nil {
		return nil, err
	}
	topics, err := kube.List(ctx, c.reader.Cache, &cephv1.CephBucketTopicList{}, client.InNamespace(n.Namespace))
	disabled := set.Claims.Disabled && n.DeletionTimestamp.IsZero()
	outOfScope := slices.ContainsFunc(topics.Items, func(t cephv1.CephBucketTopic) bool {
		return t.Name == n.Spec.Topic && len(c.namespaces) > 0 && !slices.Contains(c.namespaces, storeOf(&t).Namespace)
	})
	if disabled || outOfScope {
		return nil, apierrors.NewNotFound(cephv1.SchemeGroupVersion.WithResource("cephbucketnotifications").GroupResource(), key.Name)
	}
	return n, err
}

// target is a bucket that has, or should have, the notification.
type target struct {
	store kit.Key
	// users are those of the labelled claims that created a bucket of this name.
	users []string
	// bucket is nil if it is gone, or if err is set.
	bucket *bucket
	err    error
}

// claimed reports whether a labelled claim owns the bucket, as far as it has been read. Once a bucket
// is deleted, any tenant can take its name.
func (t target) claimed() bool {
	return len(t.users) > 0 && (t.bucket == nil || slices.Contains(t.users, t.bucket.user))
}

type state struct {
	// topic is nil if it does not exist. arns are those of all topics in the namespace, by store.
	topic *cephv1.CephBucketTopic
	arns  map[kit.Key][]string
	// targets are keyed by "<store namespace>/<store>/<bucket>", as in names.BucketsAnnotation.
	targets map[string]target
	// unusable says why labelled claims cannot have the notification.
	unusable []string
}

// Observe implements kit.Controller.
func (c *notifications) Observe(ctx context.Context, n *cephv1.CephBucketNotification) (s state, err error) {
	s.arns = map[kit.Key][]string{}
	s.targets = map[string]target{}
	topics, err := kube.List(ctx, c.reader.Cache, &cephv1.CephBucketTopicList{}, client.InNamespace(n.Namespace))
	if err != nil {
		return s, err
	}
	for i := range topics.Items {
		t := &topics.Items[i]
		if arn := arnOf(t); arn != "" {
			s.arns[storeOf(t)] = append(s.arns[storeOf(t)], arn)
		}
		if t.Name == n.Spec.Topic {
			s.topic = t
		}
	}
	for id := range strings.FieldsSeq(n.Annotations[names.BucketsAnnotation]) {
		if parts := strings.Split(id, "/"); len(parts) == 3 && parts[2] != "" {
			if store := (kit.Key{Namespace: parts[0], Name: parts[1]}); s.arns[store] != nil {
				s.targets[id] = target{store: store}
			}
		}
	}
	if err := c.observeClaims(ctx, n, &s); err != nil {
		return s, err
	}
	c.observeBuckets(ctx, n, &s)
	slices.Sort(s.unusable)
	return s, nil
}

// observeBuckets reads the bucket of each target. An error is kept in the target, so that it does not hold up the others.
func (c *notifications) observeBuckets(ctx context.Context, n *cephv1.CephBucketNotification, s *state) {
	// A store that does not answer is asked once, and not for each bucket.
	down := map[kit.Key]error{}
	for id, t := range s.targets {
		var store *objectstore.Store
		t.err = down[t.store]
		if t.err == nil {
			removal := !t.claimed() || !n.DeletionTimestamp.IsZero()
			store, t.err = openStore(ctx, c.reader, c.stores, t.store, removal)
		}
		if store != nil {
			t.bucket, t.err = readBucket(ctx, store, path.Base(id), n.Name)
		}
		if w, ok := errors.AsType[*kit.WaitError](t.err); ok && w.Wait.Reason == objectstore.ReasonUnreachable {
			down[t.store] = t.err
		}
		if len(t.users) > 0 && !t.claimed() {
			s.unusable = append(s.unusable, "bucket "+path.Base(id)+" no longer belongs to its claim")
		}
		s.targets[id] = t
	}
}

func (c *notifications) observeClaims(ctx context.Context, n *cephv1.CephBucketNotification, s *state) error {
	claims, err := kube.List(ctx, c.reader.Cache, &bucketv1alpha1.ObjectBucketClaimList{}, client.InNamespace(n.Namespace), client.UnsafeDisableDeepCopy)
	if err != nil {
		return err
	}
	for i := range claims.Items {
		claim := &claims.Items[i]
		problem := ""
		if len(claim.Labels) == 0 && claim.Status.Phase == bucketv1alpha1.ObjectBucketClaimBound {
			if err := kube.CheckReadable(ctx, claim); err != nil {
				return err // its labels were too large to keep
			}
		}
		value, ok := claim.Labels[LabelPrefix+n.Name]
		if !ok || !claim.DeletionTimestamp.IsZero() {
			continue
		}
		ob, err := objectstore.FindBucket(ctx, kube.CacheFirst(c.reader.Cache, c.reader.Live), claim)
		if err != nil {
			return err
		}
		b := objectstore.BindingOf(cmp.Or(ob, &bucketv1alpha1.ObjectBucket{}))
		switch {
		case value != n.Name:
			problem = fmt.Sprintf("needs the label %s%s=%[2]s", LabelPrefix, n.Name)
		case ob == nil:
			problem = "is not bound"
		case b.Granted:
			problem = "does not own its bucket"
		case s.topic != nil && b.Store != storeOf(s.topic):
			problem = "is in another CephObjectStore than spec.topic"
		default:
			id := b.Store.String() + "/" + b.Bucket
			s.targets[id] = target{store: b.Store, users: append(s.targets[id].users, b.User)}
			continue
		}
		s.unusable = append(s.unusable, "ObjectBucketClaim "+claim.Name+" "+problem)
	}
	return nil
}

// Plan implements kit.Controller.
func (*notifications) Plan(n *cephv1.CephBucketNotification, s state) kit.Plan {
	p := kit.Plan{Next: resync}
	topic := cmp.Or(s.topic, &cephv1.CephBucketTopic{})
	want, err := desiredEntry(n, arnOf(topic))
	switch {
	case len(validation.IsQualifiedName(LabelPrefix+n.Name)) > 0:
		p.Err = kit.Terminal("metadata.name", "is too long for the label %s<name>, which has at most 63 characters", LabelPrefix)
	case err != nil:
		p.Err = err
	case s.topic == nil:
		p.Wait = child.Blocked(ReasonNoTopic, fmt.Sprintf("spec.topic: CephBucketTopic %q does not exist", n.Spec.Topic), "create it, or correct the field")
	case want.Topic == "" || !isBound(topic):
		p.Wait = &kit.Wait{Reason: ReasonNoTopic, Message: "spec.topic: CephBucketTopic " + topic.Name + " is not ready",
			Hint: "run kubectl castellan -n " + n.Namespace + " why cephbuckettopic/" + topic.Name}
	}
	usable := p.Err == nil && p.Wait == nil
	if len(s.unusable) > 0 {
		p.Await(child.Blocked(ReasonNoClaim, kit.FewOf(s.unusable, "; "), ""))
	}
	// An entry for the previous topic is removed even if the new topic is not usable, because another namespace can now
	// take the previous topic's name.
	stale := func(e entry) bool {
		return !strings.HasSuffix(e.Topic, ":"+n.Spec.Topic) || (usable && e.Topic != want.Topic)
	}
	return kit.Join(p, s.plan(n, func(b *bucket) []objectstore.Change {
		switch {
		case slices.ContainsFunc(b.entries, stale):
			return []objectstore.Change{b.removeFirst()}
		case usable && (len(b.entries) == 0 || !b.entries[0].equal(want)):
			return []objectstore.Change{b.put(want)}
		}
		return nil
	}))
}

// Teardown implements kit.Controller.
func (*notifications) Teardown(n *cephv1.CephBucketNotification, s state) kit.Plan {
	return s.plan(n, nil)
}

// plan passes the claimed buckets to attach, unless that is nil, and detaches all others. A bucket
// that fails does not hold up the rest.
func (s state) plan(n *cephv1.CephBucketNotification, attach func(*bucket) []objectstore.Change) (p kit.Plan) {
	var (
		recorded []string
		changes  kit.Each
		failures []kit.Plan
		omitted  []string
	)
	before := n.Annotations[names.BucketsAnnotation]
	known := sets.New(strings.Fields(before)...)
	room := maxRecordBytes - len(before)
	for _, id := range slices.Sorted(maps.Keys(s.targets)) {
		if !known.Has(id) {
			room -= len(id) + 1
		}
		fits := known.Has(id) || room >= 0
		t := s.targets[id]
		switch {
		case !fits && attach != nil:
			omitted = append(omitted, path.Base(id))
		case t.err != nil:
			failures = append(failures, kit.Plan{Err: t.err})
		case t.claimed() && attach != nil && t.bucket == nil:
			p.Await(child.Blocked(ReasonNoClaim, "bucket "+path.Base(id)+" does not exist",
				"for the cause, run kubectl castellan -n "+n.Namespace+" why obc/NAME with the name of its bucket claim"))
		case t.claimed() && attach != nil:
			for _, change := range attach(t.bucket) {
				changes = append(changes, inStore{change, t.store})
			}
		case s.hasOwnEntry(t):
			changes = append(changes, inStore{t.bucket.removeFirst(), t.store})
		default:
			continue
		}
		if fits {
			recorded = append(recorded, id)
		}
	}
	if len(omitted) > 0 {
		p.Await(child.Blocked(ReasonNoClaim, "the notification is not attached to "+kit.Few(omitted)+", because its annotation "+
			names.BucketsAnnotation+" is full", "label their claims for a second CephBucketNotification"))
	}
	if list := strings.Join(recorded, " "); list != before {
		p.Do = append(p.Do, kit.Edit("recording the notification's buckets", n, func(n *cephv1.CephBucketNotification) {
			metav1.SetMetaDataAnnotation(&n.ObjectMeta, names.BucketsAnnotation, list)
		}))
	}
	if len(changes) > 0 {
		p.Do = append(p.Do, changes)
	}
	return kit.Join(append(failures, p)...)
}

// hasOwnEntry reports whether a bucket has an entry that this namespace may remove: the bucket belongs to a labelled
// claim, or the entry names one of the namespace's topics.
func (s state) hasOwnEntry(t target) bool {
	if t.bucket == nil || len(t.bucket.entries) == 0 {
		return false
	}
	return t.claimed() || slices.Contains(s.arns[t.store], t.bucket.entries[0].Topic)
}

type inStore struct {
	objectstore.Change
	store kit.Key
}

// Do implements kit.Doer.
func (c *notifications) Do(ctx context.Context, _ *cephv1.CephBucketNotification, action kit.Action) error {
	a := action.(inStore)
	return c.stores.Do(ctx, a.store, a.Change)
}

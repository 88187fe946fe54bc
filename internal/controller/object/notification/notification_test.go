package notification

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sns"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/storage/bucketnames"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/objectstoretest"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
)

func TestLifecycle(t *testing.T) {
	first := newTopic("first", hook+`, persistent: true, opaqueData: "a&b c+"`)
	second := newTopic("second", `endpoint: {amqp: {uri: "amqp://127.0.0.1:1", exchange: x, ackLevel: routeable}}`)
	notification := newNotification(`topic: first, events: ["s3:ObjectCreated:Put", "s3:ObjectLifecycle:Expiration:AbortMultipartUpload"], filter: {
		keyFilters: [{name: regex, value: '.*\.jpe?g'}, {name: suffix, value: ""}, {name: prefix, value: "<a>"}],
		metadataFilters: [{name: x-amz-meta-z, value: "1"}, {name: x-amz-meta-a, value: ""}], tagFilters: [{name: colour, value: red}]}`)
	objectstoretest.Lifecycle(t, newFixture,
		// The notification waits for its topic, and is then attached only to the claim with the label.
		ownedBucket("photos"),
		ownedBucket("retained"),
		labelClaim("photos", notification.Name),
		childtest.Create(notification),
		childtest.Expect(notification, "Ready", ReasonNoTopic, "spec.topic"),
		childtest.Create(second),
		attachByHand("photos", "theirs", "second"),
		childtest.Create(first),
		childtest.Expect(notification, "Ready", ready),
		topicHas("first", "persistent:true", "a&b c+", "a?b=c&d"),
		topicHas("second", ":routable"),
		bucketHas("photos", "::first", "jpe?g", "x-amz-meta-z", "colour", "theirs"),
		bucketHas("retained", "!images"),

		// Edits replace the topic's attributes, the filters and the topic.
		editTopic("first", `endpoint: {kafka: {uri: "kafka://127.0.0.1:1"}}`),
		topicHas("first", "kafka://", "persistent:false", "!cloudevents", "!a&b"),
		editNotification(`topic: first`),
		bucketHas("photos", "::first", "!colour"),
		editNotification(`topic: second`),
		bucketHas("photos", "images", "!::first"),

		// Removing the label or the claim detaches the notification, but not one that was made by hand.
		labelClaim("photos", ""),
		bucketHas("photos", "!images", "theirs"),
		labelClaim("photos", notification.Name),
		labelClaim("retained", notification.Name),
		bucketHas("retained", "images"),
		childtest.Delete(claim("retained")),
		bucketHas("retained", "!images"),

		// A topic's deletion waits for its notifications, and both wait for the gateway.
		childtest.Delete(second),
		childtest.Expect(second, blocked, kit.ReasonHasDependents, "team/images"),
		objectstoretest.Reachable(false),
		childtest.Delete(notification),
		childtest.Delete(first),
		childtest.Expect(notification, blocked, objectstore.ReasonUnreachable),
		childtest.Expect(first, blocked, objectstore.ReasonUnreachable),
		objectstoretest.Reachable(true),
		childtest.Gone(notification),
		childtest.Gone(first),
		childtest.Gone(second),
		bucketHas("photos", "!images", "theirs"),
		noTopic("first"),
		noTopic("second"),
	)
}

func TestNamespacesAreIsolated(t *testing.T) {
	ours := newTopic("shared", hook)
	notification := newNotification(`topic: shared`)
	rival := newTopic("shared", `endpoint: {http: {uri: "http://127.0.0.1:2"}}`)
	own := newTopic("own", hook)
	forged := newNotification(`topic: own`)
	rival.Namespace = "evil"
	own.Namespace = "evil"
	forged.Namespace = "evil"
	forged.Annotations = map[string]string{names.BucketsAnnotation: "rook-ceph/my-store/photos nonsense"}
	f := newFixture(t)
	f.Play(t,
		ownedBucket("photos"),
		labelClaim("photos", notification.Name),
		childtest.Create(ours),
		childtest.Create(notification),
	)

	// The namespace "evil" asks for our topic's name, and has a notification whose annotation names our bucket.
	f.Requests = nil
	f.Play(t,
		childtest.Create(rival),
		childtest.Expect(rival, "Ready", child.ReasonConflict),
		childtest.Delete(rival),
		childtest.Gone(rival),
		childtest.Create(own),
		childtest.Create(forged),
		childtest.Delete(forged),
		childtest.Delete(own),
	)
	if slices.Contains(f.Requests, "DELETE /photos") {
		t.Error("a forged annotation detached the notification")
	}
	// The rival found the name free, but was too slow.
	late := new(topics).writeIfUnchanged(rival, nil, "creating", func(context.Context, *sns.Client) error { return errors.New("overwritten") })
	if err := late.(objectstore.Change).Run(t.Context(), f.RGW); err != nil {
		t.Error(err)
	}
	f.Play(t,
		topicHas("shared", "127.0.0.1:1"),
		editTopic("shared", hook+", objectStoreName: other"),
		childtest.Expect(ours, "Ready", kit.ReasonInvalidSpec, "cannot move"),
		childtest.Delete(notification),
		childtest.Delete(ours),
		noTopic("shared"),
	)
}

// A topic is created only in a namespace that the store allows. Once it exists, it can be edited and deleted even if that is
// revoked.
func TestTopicNeedsAnAllowedNamespace(t *testing.T) {
	topic := newTopic("t", hook)
	newFixture(t).Play(t,
		allowNamespaces("other"),
		childtest.Create(topic),
		childtest.Expect(topic, "Ready", child.ReasonNotAllowed, "allowUsersInNamespaces"),
		noTopic("t"),
		allowNamespaces("team"),
		childtest.Expect(topic, "Ready", ready),
		allowNamespaces(""),
		editTopic("t", hook+", opaqueData: new"),
		topicHas("t", "OpaqueData:new"),
		childtest.Delete(topic),
		noTopic("t"),
	)
}

// The status has an ARN from Rook, but this store has no such topic. The ARN must not exempt the topic from
// allowUsersInNamespaces.
func TestTopicFromRookCannotMoveToAnotherStore(t *testing.T) {
	f := newFixture(t)
	topic := newTopic("t", hook)
	f.Play(t, allowNamespaces("other"), childtest.Create(topic))
	err := f.Client.Get(t.Context(), client.ObjectKeyFromObject(topic), topic)
	topic.Status = &cephv1.BucketTopicStatus{ARN: new("arn:aws:sns:elsewhere::t")}
	if err := errors.Join(err, f.Client.Status().Update(t.Context(), topic)); err != nil {
		t.Fatal(err)
	}
	f.Play(t,
		allowNamespaces("another"),
		childtest.Expect(topic, "Ready", child.ReasonNotAllowed, "allowUsersInNamespaces"),
		noTopic("t"),
	)
}

// A claim whose labels could not be read must not count as one without the label, which would detach the notification.
func TestClaimTooLargeToReadKeepsItsNotification(t *testing.T) {
	f := newFixture(t)
	topic := newTopic("t", hook)
	notification := newNotification(`topic: t`)
	f.Play(t,
		ownedBucket("photos"),
		labelClaim("photos", notification.Name),
		childtest.Create(topic),
		childtest.Create(notification),
	)
	obc := claim("photos")
	err := f.Client.Get(t.Context(), client.ObjectKeyFromObject(obc), obc)
	obc.Labels = nil
	obc.Annotations = map[string]string{names.UnreadableAnnotation: "metadata.labels: must be smaller"}
	err = errors.Join(err, f.Client.Update(t.Context(), obc))
	obc.Status.Phase = bucketv1alpha1.ObjectBucketClaimBound
	if err := errors.Join(err, f.Client.Status().Update(t.Context(), obc)); err != nil {
		t.Fatal(err)
	}
	if _, err := (&notifications{reader: f.Reader()}).Observe(t.Context(), notification); err == nil || !strings.Contains(err.Error(), "team/photos is invalid") {
		t.Errorf("Observe returned %v, want an error that names the unreadable claim", err)
	}
}

// The claim's bucket is deleted, and the user "ann" creates one of the same name. The claim's notification must not get her
// events.
func TestBucketNameReusedByAnotherTenant(t *testing.T) {
	topic := newTopic("spy", hook)
	notification := newNotification(`topic: spy`)
	call := objectstoretest.Call
	newFixture(t).Play(t,
		ownedBucket("photos"),
		call("", "DELETE /admin/bucket?bucket=photos"),
		call("", "PUT /admin/user?uid=ann&display-name=A"),
		call("ann", "PUT /photos"),
		labelClaim("photos", notification.Name),
		childtest.Create(topic),
		childtest.Create(notification),
		call("ann", "GET /photos?notification", "!spy"),
		childtest.Expect(notification, "Ready", ReasonNoClaim, "no longer belongs"),
		childtest.Delete(notification),
		childtest.Delete(topic),
		childtest.Gone(topic),
	)
}

// The notification moves to a topic that does not exist. Its entry for the old topic must go anyway, because another namespace
// can now take that name.
func TestReleasedTopicNameGetsNoEvents(t *testing.T) {
	topic := newTopic("first", hook)
	notification := newNotification(`topic: first`)
	newFixture(t).Play(t,
		ownedBucket("photos"),
		labelClaim("photos", notification.Name),
		childtest.Create(topic),
		childtest.Create(notification),
		bucketHas("photos", "::first"),
		editNotification(`topic: missing`),
		childtest.Delete(topic),
		childtest.Gone(topic),
		bucketHas("photos", "!::first"),
	)
}

func TestTopicOfAnotherUserIsLeftAlone(t *testing.T) {
	f := newFixture(t)
	topic := newTopic("private", hook)
	f.Play(t, objectstoretest.Call("", "PUT /admin/user?uid=ann&display-name=A&access-key=ANN&secret-key=s"))
	api := f.RGW.SNS(rgw.Key{Access: ceph.NewSecret("ANN"), Secret: ceph.NewSecret("s")})
	out, err := api.CreateTopic(t.Context(), &sns.CreateTopicInput{Name: &topic.Name})
	if err != nil {
		t.Fatal(err)
	}
	f.Play(t,
		childtest.Create(topic),
		childtest.Expect(topic, "Ready", child.ReasonConflict),
		childtest.Delete(topic),
		childtest.Gone(topic),
		topicHas("private", "!<nil>"),
	)
	if _, err := api.DeleteTopic(t.Context(), &sns.DeleteTopicInput{TopicArn: out.TopicArn}); err != nil {
		t.Error(err)
	}
}

// Rook has given one topic to two resources of the same name. The older one adopts it without any write. Its first edit then
// marks the topic's owner, and keeps an attribute that was set by hand.
func TestAdoptTopicAndNotification(t *testing.T) {
	f := newFixture(t)
	topic := newTopic("old", hook)
	twin := newTopic("old", `endpoint: {http: {uri: "http://127.0.0.1:2"}}`)
	notification := newNotification(`topic: old`)
	twin.Namespace = "younger"
	out, err := f.RGW.SNS(f.RGW.AdminKey()).CreateTopic(t.Context(), &sns.CreateTopicInput{Name: &topic.Name, Attributes: map[string]string{
		"push-endpoint": topic.Spec.Endpoint.HTTP.URI, "OpaqueData": "", "persistent": "false", "verify-ssl": "true", "cloudevents": "false", "max_retries": "7",
	}})
	if err != nil {
		t.Fatal(err)
	}
	for _, stored := range []*cephv1.CephBucketTopic{topic.DeepCopy(), twin.DeepCopy()} {
		err := f.Client.Create(t.Context(), stored)
		stored.Status = &cephv1.BucketTopicStatus{Phase: cephv1.ConditionReady, ARN: out.TopicArn}
		if err = cmp.Or(err, f.Client.Status().Update(t.Context(), stored)); err != nil {
			t.Fatal(err)
		}
	}
	f.Play(t,
		ownedBucket("photos"),
		attachByHand("photos", notification.Name, "old"),
		labelClaim("photos", notification.Name),
		childtest.Create(notification),
		childtest.Expect(notification, "Ready", ready),
		childtest.Expect(twin, "Ready", child.ReasonConflict),
		topicHas("old", "!"+ownerAttribute),
	)
	if err := objectstoretest.Match(strings.Join(f.Requests, ","), nil, "!PUT", "!DELETE"); err != nil {
		t.Error(err)
	}
	f.Play(t,
		childtest.Delete(twin),
		editTopic("old", hook+", opaqueData: new"),
		topicHas("old", "OpaqueData:new", since19(f, "max_retries:7"), ownerAttribute+":team"),
		childtest.Delete(notification),
		childtest.Delete(topic),
		noTopic("old"),
	)
}

// login is the spec of a Kafka topic whose user and password are in the Secret "login".
const login = `endpoint: {kafka: {uri: "kafka://127.0.0.1:1", userSecretRef: {name: login, key: u}, passwordSecretRef: {name: login, key: p}}}`

// The login follows its Secret, unescaped, and the password stays out of the status. An unusable or missing Secret leaves the
// previous login in place. Passwords contain "canary" so that a leak can be found.
func TestKafkaLogin(t *testing.T) {
	f := newFixture(t)
	topic := newTopic("kafka", login)
	if f.Gateway == nil {
		t.Skip("the real gateway does not serve HTTPS")
	}
	f.Gateway.Extensions[0] = (&rgwtest.Topics{Gateway: f.Gateway, TLS: true}).Serve
	secret := &corev1.Secret{ObjectMeta: named("login"), Data: map[string][]byte{"u": []byte("ann"), "p": []byte("canary1")}}
	f.Play(t,
		childtest.Create(topic),
		childtest.Create(secret),
		topicHas("kafka", "//ann:canary1@"),
		childtest.Edit(secret, func(s *corev1.Secret) { s.Data["p"] = []byte("canary2/+%41:") }),
		topicHas("kafka", "//ann:canary2/+%41:@127.0.0.1:1"),
		childtest.Verify(topic, func(t *cephv1.CephBucketTopic) error {
			return objectstoretest.Match(fmt.Sprint(*t.Status), nil, "login", "!canary")
		}),
	)
	for _, bad := range []struct{ user, password string }{
		{user: "ann", password: "canary@3"},
		{user: "ann", password: "canary3\n"},
		{user: "a:nn", password: "canary3"},
	} {
		f.Play(t,
			briefly(childtest.Edit(secret, func(s *corev1.Secret) { s.Data["u"], s.Data["p"] = []byte(bad.user), []byte(bad.password) })),
			childtest.Expect(topic, "Ready", kit.ReasonInvalidSpec, "passwordSecretRef"),
			topicHas("kafka", "canary2"),
		)
	}
	f.Play(t,
		briefly(childtest.Delete(secret)),
		topicHas("kafka", "canary2"),
		childtest.Delete(topic),
		noTopic("kafka"),
	)
}

// briefly runs the controllers for a few rounds after act. What the gateway refuses is retried, so
// they would never become idle.
func briefly(act kittest.Act) kittest.Act {
	act = childtest.Together(act, childtest.ReconcileFor(3))
	act.ReadOnly = true
	return act
}

// The table maps the expected message to a topic that must be refused, and must not be created in the gateway.
func TestBadTopic(t *testing.T) {
	f := newFixture(t)
	for message, topic := range map[string]*cephv1.CephBucketTopic{
		"spec.endpoint: set exactly one":    newTopic("bad", `endpoint: {http: {uri: "http://127.0.0.1:1"}, kafka: {uri: "kafka://127.0.0.1:1"}}`),
		"spec.endpoint: cannot contain &":   newTopic("bad", `endpoint: {http: {uri: "http://127.0.0.1:1/?a&castellan-namespace=y"}}`),
		"spec.opaqueData: cannot contain &": newTopic("bad", hook+`, opaqueData: "&castellan-namespace=y"`),
		"metadata.name":                     newTopic("b.ad", hook),
		"spec.endpoint.amqp.exchange":       newTopic("bad", `endpoint: {amqp: {uri: "amqp://127.0.0.1:1", exchange: "x&castellan-namespace=y"}}`),
		"spec.endpoint: the gateway answers InvalidArgument" + since19(f, ": Topic contains secrets"): newTopic("bad", `endpoint: {kafka: {uri: "kafka://u:p@127.0.0.1:1"}}`),
	} {
		f.Play(t,
			briefly(childtest.Create(topic)),
			childtest.Expect(topic, "Ready", kit.ReasonInvalidSpec, message),
			noTopic(topic.Name),
			childtest.Delete(topic),
			childtest.Gone(topic),
		)
	}
	early := newTopic("early", login)
	f.Play(t,
		briefly(childtest.Create(early)),
		childtest.Expect(early, "Ready", child.ReasonNotFound, "spec.endpoint.kafka.userSecretRef"),
		noTopic(early.Name),
		childtest.Delete(early),
		childtest.Gone(early),
	)
	lost := newTopic("lost", hook+", objectStoreName: none")
	f.Play(t,
		childtest.Create(lost),
		childtest.Expect(lost, "Ready", objectstore.ReasonNotFound, "spec.objectStoreName"),
		childtest.Delete(lost),
		childtest.Gone(lost),
	)
}

func TestBadNotification(t *testing.T) {
	topic := newTopic("t", hook)
	notification := newNotification(`topic: t, filter: {keyFilters: [{name: regex, value: "*.jpg"}]}`)
	f := newFixture(t)
	f.Play(t,
		ownedBucket("photos"),
		labelClaim("photos", notification.Name),
		childtest.Create(topic),

		// Invalid filters and events attach nothing.
		childtest.Create(notification),
		childtest.Expect(notification, "Ready", kit.ReasonInvalidSpec, "keyFilters[0].value"),
		editNotification(`topic: t, filter: {tagFilters: [{name: a, value: b}, {name: a, value: c}]}`),
		childtest.Expect(notification, "Ready", kit.ReasonInvalidSpec, "tagFilters[1].name"),
		briefly(editNotification(`topic: t, events: ["s3:ObjectRestore:*"]`)),
		childtest.Expect(notification, "Ready", kit.ReasonInvalidSpec, "spec.events", since19(f, "Unknown Event")),
		bucketHas("photos", "!images"),

		// Four claims cannot have the notification, each for another reason. They do not hold up the one that can.
		editNotification(`topic: t`),
		bound("granted", objectstoretest.StoreName, bucketnames.AccessGrant),
		labelClaim("granted", notification.Name),
		bound("far", "other", bucketnames.AccessOwner),
		labelClaim("far", notification.Name),
		ownedBucket("typo"),
		labelClaim("typo", "true"),
		childtest.Create(claim("pending")),
		labelClaim("pending", notification.Name),
		childtest.Expect(notification, "Ready", ReasonNoClaim, "granted does not own", "far is in another", "typo needs the label", "pending is not bound"),
		bucketHas("photos", "images"),
		bucketHas("granted", "!images"),
		childtest.Delete(notification),
		childtest.Delete(topic),
		childtest.Gone(topic),
	)
}

func TestTenThousandBucketsDoNotOverflowTheAnnotation(t *testing.T) {
	observed := state{targets: map[string]target{}}
	for i := range 10000 {
		name := fmt.Sprintf("bucket-%036d", i)
		observed.targets["rook-ceph/store/"+name] = target{users: []string{"u"}, bucket: &bucket{name: name, user: "u"}}
	}
	notification := &cephv1.CephBucketNotification{ObjectMeta: named("n")}
	attached := 0
	attach := func(*bucket) []objectstore.Change { attached++; return nil }
	plan := observed.plan(notification, attach)
	notification = plan.Do[0].(kit.Patch).To.(*cephv1.CephBucketNotification)
	record := notification.Annotations[names.BucketsAnnotation]
	if len(record) > 100<<10 || attached < 1500 || attached != len(strings.Fields(record)) {
		t.Errorf("%d buckets are attached, and %d are recorded in %d bytes; want at least 1500, all recorded, in at most 100 KiB", attached, len(strings.Fields(record)), len(record))
	}
	if again := observed.plan(notification, attach); len(again.Do) > 0 || again.Wait == nil || !strings.Contains(again.Wait.Message, "is full") {
		t.Errorf("the next plan has %v and the wait %v, want no action, and a wait that says that the annotation is full", again.Do, again.Wait)
	}
}

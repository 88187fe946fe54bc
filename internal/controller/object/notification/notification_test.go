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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/access"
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

const (
	ready   = kit.ReasonSucceeded
	blocked = "DeletionIsBlocked"
	hook    = `endpoint: {http: {uri: "http://127.0.0.1:1/a?b=c&d"}}`
)

func newFixture(t testing.TB) *objectstoretest.Fixture {
	f := objectstoretest.New(t, DefineTopics, func(r access.Reader, stores *objectstore.Opener) kit.Definition {
		return Define(r, stores, []string{childtest.Namespace})
	})
	f.Play(t, allow(`"*"`))
	if f.Gateway != nil {
		f.Gateway.Extensions = append(f.Gateway.Extensions, (&rgwtest.Topics{Gateway: f.Gateway}).Serve)
	}
	return f
}

// since19 returns words that the gateway of Ceph 18 omits, or nothing if it is that one.
func since19(f *objectstoretest.Fixture, words string) string {
	if f.Reef {
		return ""
	}
	return words
}

func allow(namespaces string) kittest.Act {
	return objectstoretest.Patch(objectstoretest.Store(), "spec: {allowUsersInNamespaces: ["+namespaces+"]}")
}

func parse(fields string, into any) {
	if err := yaml.UnmarshalStrict([]byte("{"+fields+"}"), into); err != nil {
		panic(err)
	}
}

func named(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "team", Name: name} }

func newTopic(name, fields string) *cephv1.CephBucketTopic {
	t := &cephv1.CephBucketTopic{ObjectMeta: named(name), Spec: cephv1.BucketTopicSpec{ObjectStoreName: objectstoretest.StoreName, ObjectStoreNamespace: childtest.Namespace}}
	parse(fields, &t.Spec)
	return t
}

func editTopic(name, fields string) kittest.Act {
	return childtest.Edit(newTopic(name, ""), func(t *cephv1.CephBucketTopic) { t.Spec = newTopic("", fields).Spec })
}

func newNotification(fields string) *cephv1.CephBucketNotification {
	n := &cephv1.CephBucketNotification{ObjectMeta: named("images")}
	parse(fields, &n.Spec)
	return n
}

func edit(fields string) kittest.Act {
	return childtest.Edit(newNotification(""), func(n *cephv1.CephBucketNotification) { n.Spec = newNotification(fields).Spec })
}

func claim(name string) *bucketv1alpha1.ObjectBucketClaim {
	return &bucketv1alpha1.ObjectBucketClaim{ObjectMeta: named(name)}
}

func label(name, value string) kittest.Act {
	return childtest.Edit(claim(name), func(c *bucketv1alpha1.ObjectBucketClaim) {
		if c.Labels = nil; value != "" {
			c.Labels = map[string]string{LabelPrefix + "images": value}
		}
	})
}

// bound creates a bound claim, and a bucket and user of the same name.
func bound(name, store, access string) kittest.Act {
	return objectstoretest.Do("bind "+name, func(ctx context.Context, f *objectstoretest.Fixture) error {
		_, userErr := f.Call(ctx, "", "PUT /admin/user?display-name=x&uid="+name)
		_, bucketErr := f.Call(ctx, name, "PUT /"+name)
		c := claim(name)
		err := errors.Join(userErr, bucketErr, f.Client.Create(ctx, c))
		ob := &bucketv1alpha1.ObjectBucket{ObjectMeta: metav1.ObjectMeta{Name: "obc-team-" + name}, Spec: bucketv1alpha1.ObjectBucketSpec{
			ClaimRef: &corev1.ObjectReference{UID: c.UID}, Endpoint: &bucketv1alpha1.Endpoint{BucketName: name},
			AdditionalState: map[string]string{bucketnames.StateStoreName: store, bucketnames.StateStoreNamespace: childtest.Namespace, bucketnames.StateAccess: access, bucketnames.StateUser: name},
		}}
		err = errors.Join(err, f.Client.Create(ctx, ob))
		ob.Status.Phase = bucketv1alpha1.ObjectBucketBound
		return errors.Join(err, f.Client.Status().Update(ctx, ob))
	})
}

func owned(name string) kittest.Act {
	return bound(name, objectstoretest.StoreName, bucketnames.AccessOwner)
}

func bucketHas(name string, words ...string) kittest.Act {
	return objectstoretest.Call(name, "GET /"+name+"?notification", words...)
}

func attachByHand(name, id, topic string) kittest.Act {
	return objectstoretest.Call(name, fmt.Sprintf("PUT /%s?notification <NotificationConfiguration><TopicConfiguration><Id>%s</Id><Topic>arn:aws:sns:::%s</Topic>"+
		"<Event>s3:ObjectRemoved:*</Event><Event>s3:ObjectCreated:*</Event></TopicConfiguration></NotificationConfiguration>", name, id, topic))
}

func topicHas(name string, words ...string) kittest.Act {
	a := objectstoretest.Do("read topic "+name, func(ctx context.Context, f *objectstoretest.Fixture) error {
		have, err := readTopic(ctx, f.RGW, name)
		return objectstoretest.Match(fmt.Sprint(have), err, words...)
	})
	a.ReadOnly = true
	return a
}

func TestLifecycle(t *testing.T) {
	first, second := newTopic("first", hook+`, persistent: true, opaqueData: "a&b c+"`), newTopic("second", `endpoint: {amqp: {uri: "amqp://127.0.0.1:1", exchange: x, ackLevel: routeable}}`)
	n := newNotification(`topic: first, events: ["s3:ObjectCreated:Put", "s3:ObjectLifecycle:Expiration:AbortMultipartUpload"], filter: {
		keyFilters: [{name: regex, value: '.*\.jpe?g'}, {name: suffix, value: ""}, {name: prefix, value: "<a>"}],
		metadataFilters: [{name: x-amz-meta-z, value: "1"}, {name: x-amz-meta-a, value: ""}], tagFilters: [{name: colour, value: red}]}`)
	objectstoretest.Lifecycle(t, newFixture, owned("photos"), owned("retained"), label("photos", n.Name),
		childtest.Create(n), childtest.Expect(n, "Ready", ReasonNoTopic, "spec.topic"), childtest.Create(second), attachByHand("photos", "theirs", "second"),
		childtest.Create(first), childtest.Expect(n, "Ready", ready), topicHas("first", "persistent:true", "a&b c+", "a?b=c&d"), topicHas("second", ":routable"),
		bucketHas("photos", "::first", "jpe?g", "x-amz-meta-z", "colour", "theirs"), bucketHas("retained", "!images"),
		editTopic("first", `endpoint: {kafka: {uri: "kafka://127.0.0.1:1"}}`), topicHas("first", "kafka://", "persistent:false", "!cloudevents", "!a&b"),
		edit(`topic: first`), bucketHas("photos", "::first", "!colour"), edit(`topic: second`), bucketHas("photos", "images", "!::first"),
		label("photos", ""), bucketHas("photos", "!images", "theirs"), label("photos", n.Name),
		label("retained", n.Name), bucketHas("retained", "images"), childtest.Delete(claim("retained")), bucketHas("retained", "!images"),

		childtest.Delete(second), childtest.Expect(second, blocked, kit.ReasonHasDependents, "team/images"),
		objectstoretest.Reachable(false), childtest.Delete(n), childtest.Delete(first),
		childtest.Expect(n, blocked, objectstore.ReasonUnreachable), childtest.Expect(first, blocked, objectstore.ReasonUnreachable),
		objectstoretest.Reachable(true), childtest.Gone(n), childtest.Gone(first), childtest.Gone(second),
		bucketHas("photos", "!images", "theirs"), topicHas("first", "<nil>"), topicHas("second", "<nil>"))
}

func TestNamespacesAreIsolated(t *testing.T) {
	ours, n := newTopic("shared", hook), newNotification(`topic: shared`)
	rival, own, forged := newTopic("shared", `endpoint: {http: {uri: "http://127.0.0.1:2"}}`), newTopic("own", hook), newNotification(`topic: own`)
	rival.Namespace, own.Namespace, forged.Namespace = "evil", "evil", "evil"
	forged.Annotations = map[string]string{names.BucketsAnnotation: "rook-ceph/my-store/photos nonsense"}
	f := newFixture(t)
	f.Play(t, owned("photos"), label("photos", n.Name), childtest.Create(ours), childtest.Create(n))
	f.Requests = nil
	f.Play(t, childtest.Create(rival), childtest.Expect(rival, "Ready", child.ReasonConflict), childtest.Delete(rival), childtest.Gone(rival),
		childtest.Create(own), childtest.Create(forged), childtest.Delete(forged), childtest.Delete(own))
	if slices.Contains(f.Requests, "DELETE /photos") {
		t.Error("a forged annotation detached the notification")
	}
	// The rival found the name free, but was too slow.
	late := new(topics).writeIfUnchanged(rival, nil, "creating", func(context.Context, *sns.Client) error { return errors.New("overwritten") })
	if err := late.(objectstore.Change).Run(t.Context(), f.RGW); err != nil {
		t.Error(err)
	}
	f.Play(t, topicHas("shared", "127.0.0.1:1"), editTopic("shared", hook+", objectStoreName: other"), childtest.Expect(ours, "Ready", kit.ReasonInvalidSpec, "cannot move"),
		childtest.Delete(n), childtest.Delete(ours), topicHas("shared", "<nil>"))
}

func TestTopicNeedsAnAllowedNamespace(t *testing.T) {
	topic := newTopic("t", hook)
	newFixture(t).Play(t, allow("other"), childtest.Create(topic),
		childtest.Expect(topic, "Ready", child.ReasonNotAllowed, "allowUsersInNamespaces"), topicHas("t", "<nil>"),
		allow("team"), childtest.Expect(topic, "Ready", ready),
		allow(""), editTopic("t", hook+", opaqueData: new"), topicHas("t", "OpaqueData:new"), childtest.Delete(topic), topicHas("t", "<nil>"))
}

func TestTopicFromRookCannotMoveToAnotherStore(t *testing.T) {
	f, topic := newFixture(t), newTopic("t", hook)
	f.Play(t, allow("other"), childtest.Create(topic))
	err := f.Client.Get(t.Context(), client.ObjectKeyFromObject(topic), topic)
	topic.Status = &cephv1.BucketTopicStatus{ARN: new("arn:aws:sns:elsewhere::t")}
	if err := errors.Join(err, f.Client.Status().Update(t.Context(), topic)); err != nil {
		t.Fatal(err)
	}
	f.Play(t, allow("another"), childtest.Expect(topic, "Ready", child.ReasonNotAllowed, "allowUsersInNamespaces"), topicHas("t", "<nil>"))
}

func TestClaimTooLargeToReadKeepsItsNotification(t *testing.T) {
	f, topic, n := newFixture(t), newTopic("t", hook), newNotification(`topic: t`)
	f.Play(t, owned("photos"), label("photos", n.Name), childtest.Create(topic), childtest.Create(n))
	c := claim("photos")
	err := f.Client.Get(t.Context(), client.ObjectKeyFromObject(c), c)
	c.Labels, c.Annotations = nil, map[string]string{names.UnreadableAnnotation: "metadata.labels: must be smaller"}
	err = errors.Join(err, f.Client.Update(t.Context(), c))
	c.Status.Phase = bucketv1alpha1.ObjectBucketClaimBound
	if err := errors.Join(err, f.Client.Status().Update(t.Context(), c)); err != nil {
		t.Fatal(err)
	}
	if _, err := (&notifications{reader: f.Reader()}).Observe(t.Context(), n); err == nil || !strings.Contains(err.Error(), "team/photos is invalid") {
		t.Errorf("the claim counts as unlabelled: %v", err)
	}
}

func TestBucketNameReusedByAnotherTenant(t *testing.T) {
	topic, n, call := newTopic("spy", hook), newNotification(`topic: spy`), objectstoretest.Call
	newFixture(t).Play(t, owned("photos"), call("", "DELETE /admin/bucket?bucket=photos"), call("", "PUT /admin/user?uid=ann&display-name=A"), call("ann", "PUT /photos"),
		label("photos", n.Name), childtest.Create(topic), childtest.Create(n),
		call("ann", "GET /photos?notification", "!spy"), childtest.Expect(n, "Ready", ReasonNoClaim, "no longer belongs"),
		childtest.Delete(n), childtest.Delete(topic), childtest.Gone(topic))
}

func TestReleasedTopicNameGetsNoEvents(t *testing.T) {
	topic, n := newTopic("first", hook), newNotification(`topic: first`)
	newFixture(t).Play(t, owned("photos"), label("photos", n.Name), childtest.Create(topic), childtest.Create(n), bucketHas("photos", "::first"),
		edit(`topic: missing`), childtest.Delete(topic), childtest.Gone(topic), bucketHas("photos", "!::first"))
}

func TestTopicOfAnotherUserIsLeftAlone(t *testing.T) {
	f, topic := newFixture(t), newTopic("private", hook)
	f.Play(t, objectstoretest.Call("", "PUT /admin/user?uid=ann&display-name=A&access-key=ANN&secret-key=s"))
	api := f.RGW.SNS(rgw.Key{Access: ceph.NewSecret("ANN"), Secret: ceph.NewSecret("s")})
	out, err := api.CreateTopic(t.Context(), &sns.CreateTopicInput{Name: &topic.Name})
	if err != nil {
		t.Fatal(err)
	}
	f.Play(t, childtest.Create(topic), childtest.Expect(topic, "Ready", child.ReasonConflict), childtest.Delete(topic), childtest.Gone(topic), topicHas("private", "!<nil>"))
	if _, err := api.DeleteTopic(t.Context(), &sns.DeleteTopicInput{TopicArn: out.TopicArn}); err != nil {
		t.Error(err)
	}
}

func TestAdoptTopicAndNotification(t *testing.T) {
	f, topic, twin, n := newFixture(t), newTopic("old", hook), newTopic("old", `endpoint: {http: {uri: "http://127.0.0.1:2"}}`), newNotification(`topic: old`)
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
	f.Play(t, owned("photos"), attachByHand("photos", n.Name, "old"), label("photos", n.Name), childtest.Create(n),
		childtest.Expect(n, "Ready", ready), childtest.Expect(twin, "Ready", child.ReasonConflict), topicHas("old", "!"+ownerAttribute))
	if err := objectstoretest.Match(strings.Join(f.Requests, ","), nil, "!PUT", "!DELETE"); err != nil {
		t.Error(err)
	}
	f.Play(t, childtest.Delete(twin), editTopic("old", hook+", opaqueData: new"), topicHas("old", "OpaqueData:new", since19(f, "max_retries:7"), ownerAttribute+":team"),
		childtest.Delete(n), childtest.Delete(topic), topicHas("old", "<nil>"))
}

const login = `endpoint: {kafka: {uri: "kafka://127.0.0.1:1", userSecretRef: {name: login, key: u}, passwordSecretRef: {name: login, key: p}}}`

func TestKafkaLogin(t *testing.T) {
	f, topic := newFixture(t), newTopic("kafka", login)
	if f.Gateway == nil {
		t.Skip("the real gateway does not serve HTTPS")
	}
	f.Gateway.Extensions[0] = (&rgwtest.Topics{Gateway: f.Gateway, TLS: true}).Serve
	secret := &corev1.Secret{ObjectMeta: named("login"), Data: map[string][]byte{"u": []byte("ann"), "p": []byte("canary1")}}
	f.Play(t, childtest.Create(topic), childtest.Create(secret), topicHas("kafka", "//ann:canary1@"),
		childtest.Edit(secret, func(s *corev1.Secret) { s.Data["p"] = []byte("canary2/+%41:") }), topicHas("kafka", "//ann:canary2/+%41:@127.0.0.1:1"),
		childtest.Verify(topic, func(t *cephv1.CephBucketTopic) error {
			return objectstoretest.Match(fmt.Sprint(*t.Status), nil, "login", "!canary")
		}),
	)
	for _, bad := range [][2]string{{"ann", "canary@3"}, {"ann", "canary3\n"}, {"a:nn", "canary3"}} {
		f.Play(t, briefly(childtest.Edit(secret, func(s *corev1.Secret) { s.Data["u"], s.Data["p"] = []byte(bad[0]), []byte(bad[1]) })),
			childtest.Expect(topic, "Ready", kit.ReasonInvalidSpec, "passwordSecretRef"), topicHas("kafka", "canary2"))
	}
	f.Play(t, briefly(childtest.Delete(secret)), topicHas("kafka", "canary2"), childtest.Delete(topic), topicHas("kafka", "<nil>"))
}

// briefly runs the controllers for a few rounds after act. What the gateway refuses is retried, so
// they would never become idle.
func briefly(act kittest.Act) kittest.Act {
	act = childtest.Together(act, childtest.ReconcileFor(3))
	act.ReadOnly = true
	return act
}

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
		f.Play(t, briefly(childtest.Create(topic)), childtest.Expect(topic, "Ready", kit.ReasonInvalidSpec, message), topicHas(topic.Name, "<nil>"), childtest.Delete(topic), childtest.Gone(topic))
	}
	early := newTopic("early", login)
	f.Play(t, briefly(childtest.Create(early)), childtest.Expect(early, "Ready", child.ReasonNotFound, "spec.endpoint.kafka.userSecretRef"),
		topicHas(early.Name, "<nil>"), childtest.Delete(early), childtest.Gone(early))
	lost := newTopic("lost", hook+", objectStoreName: none")
	f.Play(t, childtest.Create(lost), childtest.Expect(lost, "Ready", objectstore.ReasonNotFound, "spec.objectStoreName"), childtest.Delete(lost), childtest.Gone(lost))
}

func TestBadNotification(t *testing.T) {
	topic, n := newTopic("t", hook), newNotification(`topic: t, filter: {keyFilters: [{name: regex, value: "*.jpg"}]}`)
	f := newFixture(t)
	f.Play(t, owned("photos"), label("photos", n.Name), childtest.Create(topic),
		childtest.Create(n), childtest.Expect(n, "Ready", kit.ReasonInvalidSpec, "keyFilters[0].value"),
		edit(`topic: t, filter: {tagFilters: [{name: a, value: b}, {name: a, value: c}]}`), childtest.Expect(n, "Ready", kit.ReasonInvalidSpec, "tagFilters[1].name"),
		briefly(edit(`topic: t, events: ["s3:ObjectRestore:*"]`)), childtest.Expect(n, "Ready", kit.ReasonInvalidSpec, "spec.events", since19(f, "Unknown Event")), bucketHas("photos", "!images"),
		edit(`topic: t`), bound("granted", objectstoretest.StoreName, bucketnames.AccessGrant), label("granted", n.Name), bound("far", "other", bucketnames.AccessOwner), label("far", n.Name),
		owned("typo"), label("typo", "true"), childtest.Create(claim("pending")), label("pending", n.Name),
		childtest.Expect(n, "Ready", ReasonNoClaim, "granted does not own", "far is in another", "typo needs the label", "pending is not bound"),
		bucketHas("photos", "images"), bucketHas("granted", "!images"), childtest.Delete(n), childtest.Delete(topic), childtest.Gone(topic))
}

func TestTenThousandBucketsDoNotOverflowTheAnnotation(t *testing.T) {
	s := state{targets: map[string]target{}}
	for i := range 10000 {
		name := fmt.Sprintf("bucket-%036d", i)
		s.targets["rook-ceph/store/"+name] = target{users: []string{"u"}, bucket: &bucket{name: name, user: "u"}}
	}
	n, attached := &cephv1.CephBucketNotification{ObjectMeta: named("n")}, 0
	attach := func(*bucket) []objectstore.Change { attached++; return nil }
	p := s.plan(n, attach)
	n = p.Do[0].(kit.Patch).To.(*cephv1.CephBucketNotification)
	record := n.Annotations[names.BucketsAnnotation]
	if len(record) > 100<<10 || attached < 1500 || attached != len(strings.Fields(record)) {
		t.Errorf("%d buckets are attached, and %d are recorded in %d bytes", attached, len(strings.Fields(record)), len(record))
	}
	if again := s.plan(n, attach); len(again.Do) > 0 || again.Wait == nil || !strings.Contains(again.Wait.Message, "is full") {
		t.Errorf("the next plan has %v and the wait %v", again.Do, again.Wait)
	}
}

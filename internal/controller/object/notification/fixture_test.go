package notification

import (
	"context"
	"errors"
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/kit"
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
	// hook is the spec of a topic with an HTTP endpoint.
	hook = `endpoint: {http: {uri: "http://127.0.0.1:1/a?b=c&d"}}`
)

// newFixture runs both controllers, with a store that allows topics in every namespace.
func newFixture(t testing.TB) *objectstoretest.Fixture {
	f := objectstoretest.New(t, DefineTopics, func(r access.Reader, stores *objectstore.Opener) kit.Definition {
		return Define(r, stores, []string{childtest.Namespace})
	})
	f.Play(t, allowNamespaces(`"*"`))
	if f.Gateway != nil {
		f.Gateway.Extensions = append(f.Gateway.Extensions, (&rgwtest.Topics{Gateway: f.Gateway}).Serve)
	}
	return f
}

// since19 returns words, which only a gateway of Ceph 19 or later says, or "" on Ceph 18.
func since19(f *objectstoretest.Fixture, words string) string {
	if f.Reef {
		return ""
	}
	return words
}

func allowNamespaces(namespaces string) kittest.Act {
	return objectstoretest.Patch(objectstoretest.Store(), "spec: {allowUsersInNamespaces: ["+namespaces+"]}")
}

func parse(fields string, into any) {
	if err := yaml.UnmarshalStrict([]byte("{"+fields+"}"), into); err != nil {
		panic(err)
	}
}

func named(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "team", Name: name} }

// newTopic returns a topic in the namespace "team". fields are those of its spec, in YAML.
func newTopic(name, fields string) *cephv1.CephBucketTopic {
	t := &cephv1.CephBucketTopic{ObjectMeta: named(name), Spec: cephv1.BucketTopicSpec{ObjectStoreName: objectstoretest.StoreName, ObjectStoreNamespace: childtest.Namespace}}
	parse(fields, &t.Spec)
	return t
}

func editTopic(name, fields string) kittest.Act {
	return childtest.Edit(newTopic(name, ""), func(t *cephv1.CephBucketTopic) { t.Spec = newTopic("", fields).Spec })
}

// newNotification returns the notification "images" in the namespace "team". fields are those of its spec, in YAML.
func newNotification(fields string) *cephv1.CephBucketNotification {
	n := &cephv1.CephBucketNotification{ObjectMeta: named("images")}
	parse(fields, &n.Spec)
	return n
}

// editNotification replaces the spec of the notification "images".
func editNotification(fields string) kittest.Act {
	return childtest.Edit(newNotification(""), func(n *cephv1.CephBucketNotification) { n.Spec = newNotification(fields).Spec })
}

func claim(name string) *bucketv1alpha1.ObjectBucketClaim {
	return &bucketv1alpha1.ObjectBucketClaim{ObjectMeta: named(name)}
}

// labelClaim sets the label that attaches the notification "images" to a claim, or removes it if value is empty.
func labelClaim(name, value string) kittest.Act {
	return childtest.Edit(claim(name), func(c *bucketv1alpha1.ObjectBucketClaim) {
		c.Labels = nil
		if value != "" {
			c.Labels = map[string]string{LabelPrefix + "images": value}
		}
	})
}

// bound creates a bound claim, and a bucket and user of the same name.
func bound(name, store, access string) kittest.Act {
	return objectstoretest.Do("bind "+name, func(ctx context.Context, f *objectstoretest.Fixture) error {
		_, userErr := f.Call(ctx, "", "PUT /admin/user?display-name=x&uid="+name)
		_, bucketErr := f.Call(ctx, name, "PUT /"+name)
		obc := claim(name)
		err := errors.Join(userErr, bucketErr, f.Client.Create(ctx, obc))
		ob := &bucketv1alpha1.ObjectBucket{Name: "obc-team-" + name, Spec: bucketv1alpha1.ObjectBucketSpec{
			ClaimRef: &corev1.ObjectReference{UID: obc.UID}, Endpoint: &bucketv1alpha1.Endpoint{BucketName: name},
			AdditionalState: map[string]string{bucketnames.StateStoreName: store, bucketnames.StateStoreNamespace: childtest.Namespace, bucketnames.StateAccess: access, bucketnames.StateUser: name},
		}}
		err = errors.Join(err, f.Client.Create(ctx, ob))
		ob.Status.Phase = bucketv1alpha1.ObjectBucketBound
		return errors.Join(err, f.Client.Status().Update(ctx, ob))
	})
}

// ownedBucket creates a bound claim that owns its bucket, in the fixture's store.
func ownedBucket(name string) kittest.Act {
	return bound(name, objectstoretest.StoreName, bucketnames.AccessOwner)
}

// bucketHas expects words in a bucket's notifications. A word that begins with "!" must be absent. "::name" is the end of a
// topic's ARN.
func bucketHas(name string, words ...string) kittest.Act {
	return objectstoretest.Call(name, "GET /"+name+"?notification", words...)
}

// attachByHand gives a bucket a notification with the given ID, without the operator.
func attachByHand(name, id, topic string) kittest.Act {
	return objectstoretest.Call(name, fmt.Sprintf("PUT /%s?notification <NotificationConfiguration><TopicConfiguration><Id>%s</Id><Topic>arn:aws:sns:::%s</Topic>"+
		"<Event>s3:ObjectRemoved:*</Event><Event>s3:ObjectCreated:*</Event></TopicConfiguration></NotificationConfiguration>", name, id, topic))
}

// topicHas expects words in a topic's attributes, which are printed as key:value.
func topicHas(name string, words ...string) kittest.Act {
	a := objectstoretest.Do("read topic "+name, func(ctx context.Context, f *objectstoretest.Fixture) error {
		have, err := readTopic(ctx, f.RGW, name)
		return objectstoretest.Match(fmt.Sprint(have), err, words...)
	})
	a.ReadOnly = true
	return a
}

// noTopic expects that the gateway has no topic of this name.
func noTopic(name string) kittest.Act { return topicHas(name, "<nil>") }

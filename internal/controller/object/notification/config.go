package notification

import (
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/validate/refusal"
)

// This file reads and writes the notifications of one bucket through the S3 API.

// configuration is the body of the S3 notification API. The AWS SDK lacks Ceph's metadata and tag
// filters. Unlike in AWS, a PUT keeps the bucket's other entries.
type configuration struct {
	XMLName xml.Name `xml:"NotificationConfiguration"`
	Entries []entry  `xml:"TopicConfiguration"`
}

// entry is one notification of a bucket. RGW identifies it by ID and topic.
type entry struct {
	ID       string   `xml:"Id"`
	Topic    string   `xml:"Topic"`
	Events   []string `xml:"Event"`
	Key      []rule   `xml:"Filter>S3Key>FilterRule"`
	Metadata []rule   `xml:"Filter>S3Metadata>FilterRule"`
	Tags     []rule   `xml:"Filter>S3Tags>FilterRule"`
}

type rule struct{ Name, Value string }

// equal compares the topics, events and filters of two entries, in any order.
func (e entry) equal(other entry) bool {
	same := func(a, b []rule) bool { return sets.New(a...).Equal(sets.New(b...)) }
	sameFilters := same(e.Key, other.Key) && same(e.Metadata, other.Metadata) && same(e.Tags, other.Tags)
	return e.Topic == other.Topic && e.events().Equal(other.events()) && sameFilters
}

// events returns the entry's events, under the names that a spec uses.
func (e entry) events() sets.Set[string] {
	events := sets.New(e.Events...)

	// Ceph 20.2.4 accepts the event AbortMultipartUpload, but cannot print its name.
	const unnamed = "s3:UnknownEvent"
	if events.Has(unnamed) {
		events.Delete(unnamed).Insert("s3:ObjectLifecycle:Expiration:AbortMultipartUpload")
	}
	return events
}

// desiredEntry returns the entry that a notification asks for. The error is terminal, and is about invalid filters.
func desiredEntry(notification *cephv1.CephBucketNotification, arn string) (want entry, err error) {
	want = entry{ID: notification.Name, Topic: arn}
	for _, event := range notification.Spec.Events {
		want.Events = append(want.Events, string(event))
	}
	if len(want.Events) == 0 {
		want.Events = []string{"s3:ObjectCreated:*", "s3:ObjectRemoved:*"}
	}

	// add appends the rule at index i of a field of spec.filter. It sets err if the name is in the list already.
	add := func(rules *[]rule, field string, i int, r rule) {
		if slices.ContainsFunc(*rules, func(other rule) bool { return other.Name == r.Name }) {
			err = kit.Terminal(fmt.Sprintf("spec.filter.%s[%d].name", field, i), "%q is listed twice", r.Name)
		}
		*rules = append(*rules, r)
	}
	filter := ptr.Deref(notification.Spec.Filter, cephv1.NotificationFilterSpec{})
	for i, r := range filter.KeyFilters {
		if r.Value != "" { // RGW drops it
			add(&want.Key, "keyFilters", i, rule(r))
		}
	}
	for i, r := range filter.MetadataFilters {
		add(&want.Metadata, "metadataFilters", i, rule(r))
	}
	for i, r := range filter.TagFilters {
		add(&want.Tags, "tagFilters", i, rule(r))
	}

	return want, cmp.Or(child.Refuse(refusal.Notification(notification)), err)
}

// bucket is a bucket in RGW, as far as one CephBucketNotification is concerned.
type bucket struct {
	name string
	// user is the RGW user that owns the bucket, and owner is the S3 key of that user.
	user  string
	owner rgw.Key
	// entries are those whose ID is the notification's name. After a change of the topic, there can be several.
	entries []entry
}

func (b bucket) path() string { return "/" + url.PathEscape(b.name) + "?notification" }

// readBucket returns nil if the bucket does not exist.
func readBucket(ctx context.Context, store *objectstore.Store, name, id string) (*bucket, error) {
	info, err := store.Bucket(ctx, name)
	if info == nil {
		return nil, err
	}

	found := &bucket{name: name, user: info.Owner}
	if found.owner, err = store.OwnerKey(ctx, info); err != nil {
		return nil, err
	}

	var have configuration
	body, err := store.Request(ctx, found.owner, http.MethodGet, found.path(), nil)
	if err = cmp.Or(err, xml.Unmarshal(body, &have)); err != nil {
		return nil, fmt.Errorf("reading the notifications of bucket %s: %w", name, err)
	}

	found.entries = slices.DeleteFunc(have.Entries, func(e entry) bool { return e.ID != id })
	return found, nil
}

// put returns the change that adds or replaces an entry.
func (b bucket) put(e entry) objectstore.Change {
	return objectstore.Change{What: "attaching the notification to bucket " + b.name, Run: func(ctx context.Context, store *objectstore.Store) error {
		body, _ := xml.Marshal(configuration{Entries: []entry{e}}) // strings always encode
		_, err := store.Request(ctx, b.owner, http.MethodPut, b.path(), body)
		if objectstore.HasCode(err, "InvalidArgument") {
			return rejected("spec.events", err)
		}
		return rejected("spec.filter", err)
	}}
}

// removeFirst returns the change that removes b.entries[0]. The request has only the ID, and RGW removes the first entry with
// it.
func (b bucket) removeFirst() objectstore.Change {
	return objectstore.Change{What: "detaching the notification from bucket " + b.name, Run: func(ctx context.Context, store *objectstore.Store) error {
		_, err := store.Request(ctx, b.owner, http.MethodDelete, b.path()+"="+url.QueryEscape(b.entries[0].ID), nil)
		return err
	}}
}

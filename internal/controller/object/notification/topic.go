// Package notification reconciles CephBucketTopics, and attaches CephBucketNotifications to the
// buckets of labelled claims.
//
// A store's topics share one set of names, and a bucket refers to its topic by name alone. So that no
// namespace receives another's events, a topic records the namespace that it was created for, and its
// name is released only after its notifications have been removed from their buckets.
package notification

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sns"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/controller/object/rgwuser"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/objectstore"
)

const (
	// ownerAttribute is the topic attribute that holds the namespace of the CephBucketTopic. RGW stores it and ignores it.
	ownerAttribute = "castellan-namespace"
	// poll is the interval for reading Secrets, which are not watched.
	poll = 30 * time.Second
	// workers is large enough that some are free while three stores hang.
	workers = 4 * objectstore.MaxRequests
)

type topics struct {
	reader access.Reader
	stores *objectstore.Opener
	// writing has the names of the topics that are being written.
	writing sync.Map
}

// DefineTopics returns the controller of CephBucketTopics.
func DefineTopics(reader access.Reader, stores *objectstore.Opener) kit.Definition {
	return child.Define(reader, &topics{reader: reader, stores: stores}, kit.Options{
		PerNamespace: workers,
		Concurrency:  2 * workers,
		PollGap:      rgwuser.PollGap,
		Dependents: []kit.Dependent{{Object: &cephv1.CephBucketNotification{}, Parents: func(_ context.Context, _ client.Reader, obj kit.Object) []kit.Key {
			return []kit.Key{{Namespace: obj.GetNamespace(), Name: obj.(*cephv1.CephBucketNotification).Spec.Topic}}
		}}},
		Watches: objectstore.Watches(func(ctx context.Context, cache client.Reader, store kit.Key) []kit.Key {
			return kube.KeysWhere(ctx, cache, &cephv1.CephBucketTopicList{}, "", func(t *cephv1.CephBucketTopic) bool { return storeOf(t) == store })
		}),
	})
}

// specStore returns the store that the spec names now. Unlike storeOf, it ignores the status.
func specStore(t *cephv1.CephBucketTopic) kit.Key {
	return kit.Key{Namespace: t.Spec.ObjectStoreNamespace, Name: t.Spec.ObjectStoreName}
}

// storeRecorded reports whether the status names the topic's store. A status from Rook does not.
func storeRecorded(t *cephv1.CephBucketTopic) bool {
	return t.Status != nil && t.Status.ObjectStoreName != ""
}

// storeOf returns the store that the status records, or else the one in the spec.
func storeOf(t *cephv1.CephBucketTopic) kit.Key {
	store, _ := child.StoreOfTopic(t)
	return store
}

func arnOf(t *cephv1.CephBucketTopic) string {
	return ptr.Deref(ptr.Deref(t.Status, cephv1.BucketTopicStatus{}).ARN, "")
}

// topic is a topic in RGW.
type topic struct {
	arn string
	// attributes are in the form that CreateTopic takes. The endpoint may have a password.
	attributes map[string]string
	// foreign means that another RGW user owns the topic. The other fields are then empty, because they cannot be read.
	foreign bool
}

// readTopic returns nil if there is no such topic.
func readTopic(ctx context.Context, store *objectstore.Store, name string) (*topic, error) {
	// RGW ignores the region, which is the zone group's name.
	out, err := store.SNS(store.AdminKey()).GetTopicAttributes(ctx, &sns.GetTopicAttributesInput{TopicArn: new("arn:aws:sns:::" + name)})
	// RGW uses the same code when it refuses to send a password over plain HTTP.
	if objectstore.HasCode(err, "AuthorizationError") && !strings.Contains(err.Error(), "secure transport") {
		return &topic{foreign: true}, nil
	}
	if err != nil {
		return nil, objectstore.Ignore(fmt.Errorf("reading topic %s: %w", name, err), "NotFound", "NoSuchKey")
	}

	var endpoint struct {
		EndpointAddress, EndpointArgs, TimeToLive, MaxRetries, RetrySleepDuration string
		Persistent                                                                any
	}
	if err := json.Unmarshal([]byte(out.Attributes["EndPoint"]), &endpoint); err != nil {
		return nil, fmt.Errorf("reading topic %s: %w", name, err)
	}

	// EndpointArgs has the attributes as key=value&key=value. Those that RGW also reports in fields of their own are taken from
	// there.
	found := &topic{arn: out.Attributes["TopicArn"], attributes: map[string]string{}}
	for arg := range strings.SplitSeq(endpoint.EndpointArgs, "&") {
		key, value, _ := strings.Cut(arg, "=")
		found.attributes[key] = value
	}
	maps.Copy(found.attributes, map[string]string{
		"push-endpoint":        endpoint.EndpointAddress,
		"persistent":           fmt.Sprint(endpoint.Persistent),
		"OpaqueData":           out.Attributes["OpaqueData"],
		"Policy":               out.Attributes["Policy"],
		"time_to_live":         endpoint.TimeToLive,
		"max_retries":          endpoint.MaxRetries,
		"retry_sleep_duration": endpoint.RetrySleepDuration,
	})
	return found, nil
}

// topicState is the observed state of a CephBucketTopic.
type topicState struct {
	// have is the topic of this name in RGW, or nil.
	have *topic
	// conflict is why the resource cannot have the topic of its name.
	conflict string
	// want are the attributes that the spec determines, and secrets the Secrets that they were read from.
	want    map[string]string
	secrets []cephv1.SecretReference
	// invalid is a terminal error about the spec or its Secrets.
	invalid error
	// zonesWait holds a deletion that would reach other zones.
	zonesWait *kit.Wait
}

// New implements child.Controller.
func (*topics) New() *cephv1.CephBucketTopic { return &cephv1.CephBucketTopic{} }

// Standalone implements child.Standalone: the store may be external.
func (*topics) Standalone(*cephv1.CephBucketTopic) bool { return true }

// Observe implements child.Controller.
func (c *topics) Observe(ctx context.Context, resource *cephv1.CephBucketTopic, _ access.Cluster) (observed topicState, err error) {
	deleting := !resource.DeletionTimestamp.IsZero()
	// A topic is established once its status has a store or an ARN. Before that, it has nothing in RGW.
	_, established := child.StoreOfTopic(resource)
	if deleting && !established {
		return observed, nil
	}

	if !deleting {
		observed.want, observed.secrets, err = c.attributes(ctx, resource)
		if _, invalid := kit.AsTerminal(err); invalid {
			return topicState{invalid: err}, nil
		}
		if err != nil {
			return observed, err
		}
	}

	store, err := openStore(ctx, c.reader, c.stores, resource, storeOf(resource), deleting)
	switch {
	case objectstore.NotFound(err):
		return observed, kit.Waiting(*child.Blocked(objectstore.ReasonNotFound,
			fmt.Sprintf("spec.objectStoreName: CephObjectStore %s does not exist", storeOf(resource)),
			advice.Do("create it, or correct the field")))
	case store == nil:
		return observed, err
	case !objectstore.Serves(store.Object, "notifications") || !objectstore.Serves(store.Object, "s3"):
		return observed, kit.Waiting(*child.Blocked(kit.ReasonInvalidSpec, "spec.objectStoreName: the store's spec.protocols must enable s3 and notifications", nil))
	}

	notAllowed := child.AwaitAllowed(store.Object, resource.Namespace, "spec.objectStoreNamespace")
	if notAllowed != nil && !established {
		return observed, notAllowed
	}

	observed.zonesWait = store.AwaitIntent(resource)
	observed.have, err = readTopic(ctx, store, resource.Name)
	if observed.have != nil {
		observed.conflict, err = c.findConflict(ctx, resource, observed.have)
	}

	// Rook allows topics in any namespace, so an adopted topic keeps working where the store would refuse a new one. Rook's
	// status does not name the store, so the topic must exist in this one: an edit of the spec must not create it elsewhere.
	if err == nil && observed.have == nil && !storeRecorded(resource) && !deleting {
		err = notAllowed
	}
	return observed, err
}

// openStore opens a store for a topic or notification. For a removal, it returns nil if the store is gone or needs no cleanup.
func openStore(
	ctx context.Context, reader access.Reader, stores *objectstore.Opener, obj kit.Object, key kit.Key, removal bool,
) (*objectstore.Store, error) {
	store, err := stores.Open(ctx, key)
	if removal && objectstore.NotFound(err) {
		return nil, nil
	}
	if !removal || err != nil {
		return store, err
	}

	cluster, err := access.Active(ctx, reader.Live, key.Namespace)
	if err != nil {
		return nil, err
	}
	if store.NeedsNoCleanup(obj, cluster) {
		return nil, nil
	}
	return store, nil
}

// findConflict returns why an existing topic is not the resource's, or "" if it is. A topic without ownerAttribute is from
// Rook, which gave it to every resource of that name. The oldest of those resources keeps it.
func (c *topics) findConflict(ctx context.Context, resource *cephv1.CephBucketTopic, have *topic) (string, error) {
	owner := have.attributes[ownerAttribute]
	switch {
	case owner == resource.Namespace:
		return "", nil
	case owner != "" || have.foreign || arnOf(resource) == "":
		return "the store already has a topic " + resource.Name + " that was not created for this resource", nil
	}

	all, err := kube.List(ctx, c.reader.Cache, &cephv1.CephBucketTopicList{}, client.UnsafeDisableDeepCopy)
	for i := range all.Items {
		other := &all.Items[i]
		sameTopic := other.Name == resource.Name && storeOf(other) == storeOf(resource)
		if sameTopic && arnOf(other) != "" && child.Precedes(other, resource, true, true) {
			return "topic " + resource.Name + " belongs to " + kit.Name(other), nil
		}
	}
	return "", err
}

// Plan implements child.Controller.
func (c *topics) Plan(resource *cephv1.CephBucketTopic, _ access.Cluster, observed topicState) kit.Plan {
	updated := resource.DeepCopy()
	updated.Status = cmp.Or(updated.Status, &cephv1.BucketTopicStatus{})
	plan := kit.Plan{Status: updated}
	if len(observed.secrets) > 0 {
		plan.Next = poll
	}

	switch {
	case observed.invalid != nil:
		return child.Invalid(observed.invalid)
	case observed.conflict != "":
		updated.Status.ARN = nil
		return kit.Join(plan, child.Conflict("metadata.name", "%s", observed.conflict))
	case !storeRecorded(resource):
		store := storeOf(resource)
		updated.Status.ObjectStoreNamespace = store.Namespace
		updated.Status.ObjectStoreName = store.Name
		plan = child.Record(updated, "recording the topic's store")
	case !observed.upToDate():
		plan.Do = append(plan.Do, c.writeIfUnchanged(resource, observed.have, "configuring", func(ctx context.Context, api *sns.Client) error {
			_, err := api.CreateTopic(ctx, &sns.CreateTopicInput{Name: &resource.Name, Attributes: observed.mergedAttributes(resource.Namespace)})
			return rejected("spec.endpoint", err)
		}))
	default:
		updated.Status.ARN = &observed.have.arn
		updated.Status.Secrets = observed.secrets
	}
	return plan
}

func (s topicState) upToDate() bool {
	for key, value := range s.want {
		if s.have == nil || s.have.attributes[key] != value {
			return false
		}
	}
	return true
}

// mergedAttributes returns the attributes for CreateTopic, which replaces all of them: the desired ones, the owner, and those
// of the existing topic that the spec cannot express. RGW reports a limit that is not set as "None".
func (s topicState) mergedAttributes(namespace string) map[string]string {
	all := map[string]string{ownerAttribute: namespace}
	for _, key := range []string{"Policy", "time_to_live", "max_retries", "retry_sleep_duration", "ca-location"} {
		if value := ptr.Deref(s.have, topic{}).attributes[key]; value != "None" {
			all[key] = value
		}
	}
	maps.Copy(all, s.want)
	maps.DeleteFunc(all, func(_, value string) bool { return value == "" })
	return all
}

// rejected turns the gateway's refusal of a value into a wait that names the field.
func rejected(field string, err error) error {
	if e, ok := errors.AsType[*objectstore.Error](err); ok && e.Status == http.StatusBadRequest {
		return kit.Waiting(*child.Invalid(kit.Terminal(field, "%v", e)).Wait)
	}
	return err
}

// writeIfUnchanged changes a topic if it is still as observed. CreateTopic overwrites, so two namespaces must not
// both find a name free.
func (c *topics) writeIfUnchanged(
	resource *cephv1.CephBucketTopic, observed *topic, verb string, change func(context.Context, *sns.Client) error,
) kit.Action {
	return objectstore.Change{What: verb + " topic " + resource.Name, Run: func(ctx context.Context, store *objectstore.Store) error {
		key := kit.Key{Namespace: store.Object.Namespace, Name: resource.Name} // a cluster's stores may share a realm
		_, busy := c.writing.LoadOrStore(key, nil)
		if busy {
			return kit.Waiting(kit.Wait{Reason: kit.ReasonInProgress, Message: "another topic of this name is being written", For: time.Second})
		}
		defer c.writing.Delete(key)

		current, err := readTopic(ctx, store, resource.Name)
		if err != nil {
			return err
		}
		if !reflect.DeepEqual(current, observed) {
			return nil // kit plans again after any action
		}
		return change(ctx, store.SNS(store.AdminKey()))
	}}
}

// Teardown implements child.Controller.
func (c *topics) Teardown(resource *cephv1.CephBucketTopic, _ access.Cluster, observed topicState) kit.Plan {
	if observed.have == nil || observed.conflict != "" {
		return kit.Plan{}
	}
	if observed.zonesWait != nil {
		return kit.Plan{Wait: observed.zonesWait}
	}

	remove := c.writeIfUnchanged(resource, observed.have, "deleting", func(ctx context.Context, api *sns.Client) error {
		_, err := api.DeleteTopic(ctx, &sns.DeleteTopicInput{TopicArn: &observed.have.arn})
		return err
	})
	return kit.Plan{Do: []kit.Action{remove}}
}

// Do implements child.Doer.
func (c *topics) Do(ctx context.Context, t *cephv1.CephBucketTopic, _ access.Cluster, action kit.Action) error {
	return c.stores.Do(ctx, storeOf(t), action)
}

package notification

import (
	"cmp"
	"context"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// This file translates the spec of a CephBucketTopic into the attributes of RGW's CreateTopic request.

// attributes returns the topic attributes that the spec determines, and the Secrets that it read for them. An invalid spec or
// Secret is a terminal error.
func (c *topics) attributes(ctx context.Context, resource *cephv1.CephBucketTopic) (
	attributes map[string]string, secrets []cephv1.SecretReference, err error,
) {
	endpoint := resource.Spec.Endpoint
	onlyHTTP := endpoint.HTTP != nil && endpoint.AMQP == nil && endpoint.Kafka == nil
	onlyAMQP := endpoint.AMQP != nil && endpoint.HTTP == nil && endpoint.Kafka == nil
	onlyKafka := endpoint.Kafka != nil && endpoint.HTTP == nil && endpoint.AMQP == nil

	switch {
	case storeOf(resource) != specStore(resource):
		return nil, nil, kit.Terminal("spec.objectStoreName", "the topic is in CephObjectStore %s and cannot move", storeOf(resource))
	// The name is checked only for a new topic. A topic with an ARN exists already.
	case strings.Contains(resource.Name, ".") && arnOf(resource) == "":
		return nil, nil, kit.Terminal("metadata.name", "a topic's name cannot have dots")
	case onlyHTTP:
		attributes = map[string]string{
			"push-endpoint": endpoint.HTTP.URI,
			"verify-ssl":    strconv.FormatBool(!endpoint.HTTP.DisableVerifySSL),
			"cloudevents":   strconv.FormatBool(endpoint.HTTP.SendCloudEvents),
		}
	case onlyAMQP:
		if strings.Contains(endpoint.AMQP.Exchange, "&") { // RGW would read the rest as another attribute
			return nil, nil, kit.Terminal("spec.endpoint.amqp.exchange", "cannot contain &")
		}
		attributes = map[string]string{
			"push-endpoint": endpoint.AMQP.URI,
			"verify-ssl":    strconv.FormatBool(!endpoint.AMQP.DisableVerifySSL),
			"amqp-exchange": endpoint.AMQP.Exchange,
			// The CRD also accepts the spelling "routeable", which RGW does not.
			"amqp-ack-level": strings.Replace(cmp.Or(endpoint.AMQP.AckLevel, "broker"), "routeable", "routable", 1),
		}
	case onlyKafka:
		attributes = map[string]string{
			"verify-ssl":      strconv.FormatBool(!endpoint.Kafka.DisableVerifySSL),
			"use-ssl":         strconv.FormatBool(endpoint.Kafka.UseSSL),
			"kafka-ack-level": cmp.Or(endpoint.Kafka.AckLevel, "broker"),
			"mechanism":       cmp.Or(endpoint.Kafka.Mechanism, "PLAIN"),
		}
		// This error is returned at the end of the function.
		attributes["push-endpoint"], secrets, err = c.kafkaURI(ctx, resource.Namespace, endpoint.Kafka)
	default:
		return nil, nil, kit.Terminal("spec.endpoint", "set exactly one of http, amqp and kafka")
	}
	attributes["OpaqueData"] = resource.Spec.OpaqueData
	attributes["persistent"] = strconv.FormatBool(resource.Spec.Persistent)

	// RGW joins attributes into one string, key=value&key=value, and escapes nothing. A value with "&" and ownerAttribute in it
	// could be read back as the topic's owner. Any other "&" is let through, as in the query of a URL.
	freeText := []struct{ attribute, field string }{
		{attribute: "push-endpoint", field: "spec.endpoint"},
		{attribute: "OpaqueData", field: "spec.opaqueData"},
	}
	for _, text := range freeText {
		if strings.Contains(attributes[text.attribute], "&"+ownerAttribute) {
			return nil, nil, kit.Terminal(text.field, "cannot contain &%s, which would name the topic's owner", ownerAttribute)
		}
	}
	return attributes, secrets, err
}

// kafkaLogin matches a user:password that RGW can parse from a URI: no colon in the user, no @ in the password, and no
// whitespace or control character in either.
var kafkaLogin = regexp.MustCompile(`^[^:\s\pC]+:[^@\s\pC]+$`)

// kafkaURI returns the broker's URI with the user and password from the Secrets, and the Secrets that it read. If the spec has
// a reference for only one of the two, the other is taken from the URI.
func (c *topics) kafkaURI(ctx context.Context, namespace string, kafka *cephv1.KafkaEndpointSpec) (_ string, secretsRead []cephv1.SecretReference, _ error) {
	const prefix = "spec.endpoint.kafka."
	if kafka.UserSecretRef == nil && kafka.PasswordSecretRef == nil {
		return kafka.URI, nil, nil
	}
	uri, err := url.Parse(kafka.URI)
	if err != nil {
		return "", nil, kit.Terminal(prefix+"uri", "is not a valid URI") // err quotes the URI, which may have a password
	}

	// read returns the value that ref selects, or fallback if ref is nil. If both references name one Secret, it is read only
	// once, so that the user and the password are of the same version.
	var lastSecret corev1.Secret
	read := func(field string, ref *corev1.SecretKeySelector, fallback string) (string, error) {
		if ref == nil {
			return fallback, nil
		}

		if lastSecret.Name != ref.Name {
			lastSecret = corev1.Secret{}
			// An invalid name is reported like a Secret that does not exist.
			if len(validation.IsDNS1123Subdomain(ref.Name)) == 0 {
				if _, err := kube.Get(ctx, c.reader.Live, kit.Key{Namespace: namespace, Name: ref.Name}, &lastSecret); err != nil {
					return "", err
				}
			}
			secretsRead = append(secretsRead, cephv1.SecretReference{
				Namespace: namespace, Name: ref.Name,
				UID:             string(lastSecret.UID),
				ResourceVersion: lastSecret.ResourceVersion,
			})
		}

		if len(lastSecret.Data[ref.Key]) == 0 {
			return "", child.NotFound(prefix+field, "there is no Secret %q with the key %q", ref.Name, ref.Key)
		}
		return string(lastSecret.Data[ref.Key]), nil
	}

	passwordInURI, _ := uri.User.Password()
	user, userErr := read("userSecretRef", kafka.UserSecretRef, uri.User.Username())
	password, passwordErr := read("passwordSecretRef", kafka.PasswordSecretRef, passwordInURI)
	err = cmp.Or(userErr, passwordErr)

	login := user + ":" + password
	parsable := !strings.Contains(user, ":") && kafkaLogin.MatchString(login)
	if err == nil && !parsable {
		err = kit.Terminal("spec.endpoint.kafka", "the gateways need a user without a colon and a password without @, "+
			"both without spaces or line breaks; correct the Secret of userSecretRef and passwordSecretRef")
	}

	// The login is inserted as text, because url.URL would escape it, and RGW passes it to the broker without decoding it
	// (18.2.7, 20.2.4; Ceph's main branch decodes it).
	uri.User = nil
	return strings.Replace(uri.String(), "://", "://"+login+"@", 1), secretsRead, err
}

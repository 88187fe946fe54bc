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

// attributes returns the attributes that a topic's spec determines, and the Secrets that they came
// from. An invalid spec or Secret is a terminal error.
func (c *topics) attributes(ctx context.Context, resource *cephv1.CephBucketTopic) (
	all map[string]string, secrets []cephv1.SecretReference, err error,
) {
	endpoint := resource.Spec.Endpoint
	flag := strconv.FormatBool

	switch {
	case storeOf(resource) != specStore(resource):
		return nil, nil, kit.Terminal("spec.objectStoreName", "the topic is in CephObjectStore %s and cannot move", storeOf(resource))
	case strings.Contains(resource.Name, ".") && arnOf(resource) == "":
		return nil, nil, kit.Terminal("metadata.name", "a topic's name cannot have dots")
	case endpoint.HTTP != nil && endpoint.AMQP == nil && endpoint.Kafka == nil:
		all = map[string]string{
			"push-endpoint": endpoint.HTTP.URI,
			"verify-ssl":    flag(!endpoint.HTTP.DisableVerifySSL),
			"cloudevents":   flag(endpoint.HTTP.SendCloudEvents),
		}
	case endpoint.AMQP != nil && endpoint.HTTP == nil && endpoint.Kafka == nil:
		if strings.Contains(endpoint.AMQP.Exchange, "&") { // it would start another attribute
			return nil, nil, kit.Terminal("spec.endpoint.amqp.exchange", "cannot contain &")
		}
		all = map[string]string{
			"push-endpoint":  endpoint.AMQP.URI,
			"verify-ssl":     flag(!endpoint.AMQP.DisableVerifySSL),
			"amqp-exchange":  endpoint.AMQP.Exchange,
			"amqp-ack-level": strings.Replace(cmp.Or(endpoint.AMQP.AckLevel, "broker"), "routeable", "routable", 1),
		}
	case endpoint.Kafka != nil && endpoint.HTTP == nil && endpoint.AMQP == nil:
		all = map[string]string{
			"verify-ssl":      flag(!endpoint.Kafka.DisableVerifySSL),
			"use-ssl":         flag(endpoint.Kafka.UseSSL),
			"kafka-ack-level": cmp.Or(endpoint.Kafka.AckLevel, "broker"),
			"mechanism":       cmp.Or(endpoint.Kafka.Mechanism, "PLAIN"),
		}
		all["push-endpoint"], secrets, err = c.kafkaURI(ctx, resource.Namespace, endpoint.Kafka)
	default:
		return nil, nil, kit.Terminal("spec.endpoint", "set exactly one of http, amqp and kafka")
	}
	all["OpaqueData"] = resource.Spec.OpaqueData
	all["persistent"] = flag(resource.Spec.Persistent)

	// RGW joins the attributes with & and escapes nothing.
	for _, text := range []struct{ attribute, field string }{{"push-endpoint", "spec.endpoint"}, {"OpaqueData", "spec.opaqueData"}} {
		if strings.Contains(all[text.attribute], "&"+ownerAttribute) {
			return nil, nil, kit.Terminal(text.field, "cannot contain &%s, which would name the topic's owner", ownerAttribute)
		}
	}
	return all, secrets, err
}

// kafkaLogin matches what RGW can take from a URI as user:password.
var kafkaLogin = regexp.MustCompile(`^[^:\s\pC]+:[^@\s\pC]+$`)

// kafkaURI returns the broker's URI with the user and password from the Secrets. They are not escaped,
// because RGW passes them to the broker without decoding them (18.2.7, 20.2.4; Ceph's main branch decodes them).
func (c *topics) kafkaURI(ctx context.Context, namespace string, kafka *cephv1.KafkaEndpointSpec) (_ string, used []cephv1.SecretReference, _ error) {
	const prefix = "spec.endpoint.kafka."
	if kafka.UserSecretRef == nil && kafka.PasswordSecretRef == nil {
		return kafka.URI, nil, nil
	}
	uri, err := url.Parse(kafka.URI)
	if err != nil {
		return "", nil, kit.Terminal(prefix+"uri", "is not a valid URI") // the error would repeat it
	}

	// One Secret is read once, so that the user and the password are of the same version.
	var secret corev1.Secret
	read := func(field string, ref *corev1.SecretKeySelector, fallback string) (string, error) {
		if ref == nil {
			return fallback, nil
		}

		if secret.Name != ref.Name {
			secret = (corev1.Secret{})
			if len(validation.IsDNS1123Subdomain(ref.Name)) == 0 {
				if _, err := kube.Get(ctx, c.reader.Live, kit.Key{Namespace: namespace, Name: ref.Name}, &secret); err != nil {
					return "", err
				}
			}
			used = append(used, cephv1.SecretReference{
				SecretReference: corev1.SecretReference{Namespace: namespace, Name: ref.Name},
				UID:             string(secret.UID),
				ResourceVersion: secret.ResourceVersion,
			})
		}

		if len(secret.Data[ref.Key]) == 0 {
			return "", child.NotFound(prefix+field, "there is no Secret %q with the key %q", ref.Name, ref.Key)
		}
		return string(secret.Data[ref.Key]), nil
	}

	password, _ := uri.User.Password()
	user, userErr := read("userSecretRef", kafka.UserSecretRef, uri.User.Username())
	password, err = read("passwordSecretRef", kafka.PasswordSecretRef, password)
	err = cmp.Or(userErr, err)

	login := user + ":" + password
	parsable := !strings.Contains(user, ":") && kafkaLogin.MatchString(login)
	if err == nil && !parsable {
		err = kit.Terminal("spec.endpoint.kafka", "the gateways need a user without a colon and a password without @, "+
			"both without spaces or line breaks; correct the Secret of userSecretRef and passwordSecretRef")
	}

	uri.User = nil
	return strings.Replace(uri.String(), "://", "://"+login+"@", 1), used, err
}

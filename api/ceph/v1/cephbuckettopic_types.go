package v1

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// CephBucketTopic is a destination for bucket notifications: an HTTP server, or an AMQP or Kafka
// topic.
//
// +genclient
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=cephbt
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Store",type=string,JSONPath=`.spec.objectStoreName`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`,priority=1
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type CephBucketTopic struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	// Spec is the desired state of the topic.
	Spec BucketTopicSpec `json:"spec"`
	// Status is the observed state of the topic.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	Status *BucketTopicStatus `json:"status,omitempty"`
}

// CephBucketTopicList is a list of CephBucketTopic.
//
// +kubebuilder:object:root=true
type CephBucketTopicList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []CephBucketTopic `json:"items"`
}

// BucketTopicSpec is the desired state of a topic.
type BucketTopicSpec struct {
	// ObjectStoreName is the CephObjectStore that sends the notifications.
	//
	// +kubebuilder:validation:MinLength=1
	ObjectStoreName string `json:"objectStoreName"`
	// ObjectStoreNamespace is the namespace of the store.
	//
	// +kubebuilder:validation:MinLength=1
	ObjectStoreNamespace string `json:"objectStoreNamespace"`
	// OpaqueData is sent unchanged with each notification.
	OpaqueData string `json:"opaqueData,omitempty"`
	// Persistent queues notifications until they are delivered, so client requests do not wait. By default, requests
	// wait for the delivery.
	Persistent bool `json:"persistent,omitempty"`
	// Endpoint is where notifications go: one of http, amqp and kafka.
	Endpoint TopicEndpointSpec `json:"endpoint"`
}

// TopicEndpointSpec is where notifications go.
type TopicEndpointSpec struct {
	// HTTP sends to a web server.
	HTTP *HTTPEndpointSpec `json:"http,omitempty"`
	// AMQP sends to a broker such as RabbitMQ.
	AMQP *AMQPEndpointSpec `json:"amqp,omitempty"`
	// Kafka sends to Kafka.
	Kafka *KafkaEndpointSpec `json:"kafka,omitempty"`
}

// HTTPEndpointSpec is a web server.
type HTTPEndpointSpec struct {
	// URI is the address to POST to.
	//
	// +kubebuilder:validation:MinLength=1
	URI string `json:"uri"`
	// DisableVerifySSL does not check the server's certificate. Default: false.
	DisableVerifySSL bool `json:"disableVerifySSL,omitempty"`
	// SendCloudEvents sends notifications in the CloudEvents format. Default: false.
	SendCloudEvents bool `json:"sendCloudEvents,omitempty"`
}

// AMQPEndpointSpec is an AMQP broker.
type AMQPEndpointSpec struct {
	// URI is the address of the broker.
	//
	// +kubebuilder:validation:MinLength=1
	URI string `json:"uri"`
	// Exchange is the exchange of the broker, of type topic.
	//
	// +kubebuilder:validation:MinLength=1
	Exchange string `json:"exchange"`
	// DisableVerifySSL does not check the broker's certificate. Default: false.
	DisableVerifySSL bool `json:"disableVerifySSL,omitempty"`
	// AckLevel is when a notification counts as delivered: none (at once),
	// broker (when the broker has it) or routable (when it is in a queue).
	// Deprecated spelling: routeable.
	//
	// +kubebuilder:validation:Enum=none;broker;routable;routeable
	// +kubebuilder:default=broker
	AckLevel string `json:"ackLevel,omitempty"`
}

// KafkaEndpointSpec is a Kafka cluster.
type KafkaEndpointSpec struct {
	// URI is the address of a Kafka broker. It may contain the user and password, but prefer userSecretRef and
	// passwordSecretRef.
	//
	// +kubebuilder:validation:MinLength=1
	URI string `json:"uri"`
	// UseSSL encrypts the connection. Default: false.
	UseSSL bool `json:"useSSL,omitempty"`
	// DisableVerifySSL does not check the broker's certificate. Default: false.
	DisableVerifySSL bool `json:"disableVerifySSL,omitempty"`
	// AckLevel is when a notification counts as delivered: none (at once) or
	// broker (when the broker has it).
	//
	// +kubebuilder:validation:Enum=none;broker
	// +kubebuilder:default=broker
	AckLevel string `json:"ackLevel,omitempty"`
	// Mechanism is the SASL authentication mechanism.
	//
	// +kubebuilder:validation:Enum=PLAIN;SCRAM-SHA-512;SCRAM-SHA-256;GSSAPI;OAUTHBEARER
	// +kubebuilder:default=PLAIN
	Mechanism string `json:"mechanism,omitempty"`
	// UserSecretRef references the user name in a Secret in this namespace.
	UserSecretRef *corev1.SecretKeySelector `json:"userSecretRef,omitempty"`
	// PasswordSecretRef references the password in a Secret in this namespace.
	PasswordSecretRef *corev1.SecretKeySelector `json:"passwordSecretRef,omitempty"`
}

// BucketTopicStatus is the observed state of a topic.
type BucketTopicStatus struct {
	// Phase summarizes the state.
	Phase ConditionType `json:"phase,omitempty"`
	// ObjectStoreName names the store that has the topic. It is set before the topic is created, and
	// stays if the spec is changed.
	ObjectStoreName string `json:"objectStoreName,omitempty"`
	// ObjectStoreNamespace is the namespace of that store.
	ObjectStoreNamespace string `json:"objectStoreNamespace,omitempty"`
	// ARN is the name by which the store knows the topic.
	//
	// +nullable
	ARN *string `json:"ARN,omitempty"`
	// ObservedGeneration is the last metadata.generation that was fully reconciled.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Secrets are the versions of the referenced Secrets when the topic was last applied.
	Secrets []SecretReference `json:"secrets,omitempty"`
	// Conditions provide details about the phase.
	Conditions []Condition `json:"conditions,omitempty"`

	// Problems lists what is wrong or unfinished, with the remedies. The conditions say the same in text.
	// +optional
	// +listType=atomic
	Problems []Problem `json:"problems,omitempty"`
}

func init() {
	SchemeBuilder.Register(&CephBucketTopic{}, &CephBucketTopicList{})
}

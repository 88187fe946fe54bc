// Package spec derives everything that a CephObjectStore asks for: the configuration of its gateways,
// their Kubernetes objects, and the layout of its zone. It is pure.
package spec

import (
	"fmt"
	"maps"
	"strings"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

const (
	// App is the app label of gateways.
	App = "rook-ceph-rgw"
	// IDLabel has the store's name. Only the objects that the store's controller writes have this label.
	IDLabel = "rgw"
	// MIMETypesKey is the key of the ConfigMap that MIMETypesName names.
	MIMETypesKey = "mime.types"

	// maxName is Rook's limit, which keeps the longest derived name within 63 characters.
	maxName = 38
	// podPort is the HTTP port on the pod network.
	podPort = 8080

	filesDir      = "/var/lib/ceph/private"
	additionalDir = "/var/rgw"

	// drainSeconds is how long a terminating gateway keeps accepting connections, until every
	// kube-proxy and ingress has dropped it. It then waits up to idleSeconds for a moment without
	// requests. From Ceph 20 on, those that are in flight after that have exitSeconds to finish.
	drainSeconds = 10
	idleSeconds  = 90
	exitSeconds  = 30
)

// CheckName returns a terminal error if the store's name cannot name its pools, user and Service.
func CheckName(store *cephv1.CephObjectStore) error {
	if !store.Spec.IsExternal() && (len(store.Name) > maxName || strings.Contains(store.Name, ".")) {
		return kit.Terminal("metadata.name", "must have at most %d characters and no dots, because pools and a Service are named after it", maxName)
	}
	return nil
}

// DeploymentName returns the name of the gateways' Deployment.
func DeploymentName(store *cephv1.CephObjectStore) string { return store.ServiceName() + "-a" }

// MIMETypesName returns the name of the optional ConfigMap that replaces the image's MIME types.
func MIMETypesName(store *cephv1.CephObjectStore) string { return store.ServiceName() + "-mime-types" }

// FilesPrefix begins the names of the Secrets with Config.Files.
func FilesPrefix(store *cephv1.CephObjectStore) string { return store.ServiceName() + "-files-" }

func clientID(store *cephv1.CephObjectStore) string {
	return "rgw." + strings.ReplaceAll(store.Name, "-", ".") + ".a"
}

// User returns the Ceph user that all gateways of a store share.
func User(store *cephv1.CephObjectStore) cephx.User {
	return cephx.User{Entity: "client." + clientID(store), Secret: DeploymentName(store) + "-keyring", Caps: auth.Caps{"mon": "allow rw", "osd": "allow rwx"}}
}

// Selector returns the labels that select a store's pods and Secrets.
func Selector(store *cephv1.CephObjectStore) map[string]string {
	name := names.LabelValue(store.Name)
	return map[string]string{"app": App, names.ClusterLabel: store.Namespace, "ceph_daemon_id": name, IDLabel: name, names.ObjectStoreLabel: name}
}

// Builder builds the Kubernetes objects of a store.
type Builder struct {
	Store   *cephv1.CephObjectStore
	Cluster podspec.Cluster
	Zone    Zone
	Config  Config
	// Key is the gateways' cephx key.
	Key ceph.Secret
}

// fingerprint hashes values together with the cephx key, so that the published hash cannot be used to guess a password among
// them.
func (b Builder) fingerprint(values ...any) string {
	return names.Hash(fmt.Sprintf("%q %q", b.Key.Reveal(), values))
}

func (b Builder) meta(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: name, Namespace: b.Store.Namespace, Labels: Selector(b.Store), OwnerReferences: podspec.ChildOwners("CephObjectStore", b.Store)}
}

// Secret builds a Secret of the store.
func (b Builder) Secret(name string, data map[string][]byte) *corev1.Secret {
	s := cephx.Opaque(b.Cluster, name, data)
	s.ObjectMeta = b.meta(name)
	return s
}

// Keyring builds the Secret with Key.
func (b Builder) Keyring() *corev1.Secret {
	s := cephx.Secret(b.Cluster, User(b.Store), b.Key)
	return b.Secret(s.Name, s.Data)
}

// Files builds the Secret with Config.Files, which is named after its content. Pods mount this
// validated copy, so they can still start when the user's Secret is broken or deleted.
func (b Builder) Files() *corev1.Secret {
	return b.Secret(FilesPrefix(b.Store)+b.fingerprint(b.Config.Files), b.Config.Files)
}

func (b Builder) hostNetwork() bool {
	return ptr.Deref(b.Store.Spec.Gateway.HostNetwork, b.Cluster.HostNetwork)
}

// ports returns the Service's ports, HTTP first.
func (b Builder) ports() (ports []corev1.ServicePort) {
	gateway := &b.Store.Spec.Gateway
	if port := gateway.EffectivePort(); port != 0 {
		target := port
		if !b.hostNetwork() && gateway.SecurePort != podPort {
			target = podPort
		}
		ports = append(ports, corev1.ServicePort{Name: "http", Port: port, TargetPort: intstr.FromInt32(target), Protocol: corev1.ProtocolTCP})
	}
	if gateway.HasTLS() {
		port := gateway.SecurePort
		ports = append(ports, corev1.ServicePort{Name: "https", Port: port, TargetPort: intstr.FromInt32(port), Protocol: corev1.ProtocolTCP})
	}
	return ports
}

// Service builds the Service in front of the gateways.
func (b Builder) Service() *corev1.Service {
	service := &corev1.Service{ObjectMeta: b.meta(b.Store.ServiceName()), Spec: corev1.ServiceSpec{Selector: Selector(b.Store), Ports: b.ports()}}
	if own := b.Store.Spec.Gateway.Service; own != nil {
		service.Annotations = maps.Clone(own.Annotations)
		maps.Copy(service.Labels, own.Labels)
	}
	maps.Copy(service.Labels, podspec.Labels(b.Cluster, b.daemon()))
	return service
}

// Budget builds the PodDisruptionBudget that lets a drain evict one gateway at a time.
func (b Builder) Budget() *policyv1.PodDisruptionBudget {
	return &policyv1.PodDisruptionBudget{ObjectMeta: b.meta(b.Store.ServiceName()), Spec: policyv1.PodDisruptionBudgetSpec{
		MinAvailable:               new(intstr.FromInt32(b.Store.Spec.Gateway.EffectiveInstances() - 1)),
		Selector:                   &metav1.LabelSelector{MatchLabels: map[string]string{IDLabel: b.Store.Name}},
		UnhealthyPodEvictionPolicy: new(policyv1.AlwaysAllow),
	}}
}

func (b Builder) daemon() podspec.Daemon {
	return podspec.Daemon{
		Type:           names.RGW,
		ID:             b.Store.Name,
		Name:           DeploymentName(b.Store),
		Labels:         Selector(b.Store),
		Keyring:        User(b.Store).Secret,
		KeyringVersion: cephx.Version(b.Keyring()),
		PartOf:         b.Store.Name,
		LogName:        "ceph-" + User(b.Store).Entity + ".log",
	}
}

// Package pods derives the inputs of podspec (images, network, directories) from a CephCluster and
// the operator settings. It is pure.
package pods

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/settings"
)

// Operator describes the operator's own Deployment.
type Operator struct {
	// Image is the image with castellan-node, which the daemons' pods run. FullImage is the operator's own image, if the
	// two differ.
	Image, FullImage string
	// PullPolicy and PullSecrets are those of the operator's pod, and apply to both images.
	PullPolicy  corev1.PullPolicy
	PullSecrets []corev1.LocalObjectReference
	Namespace   string
	// Version is shown on Deployments as rook-version.
	Version string
	// Created is the creation time of the operator's pod in Unix seconds, or 0 if that is unknown.
	Created int64
}

// Cluster collects what the pods of a cluster share. version is the Ceph version
// as a label, or "" while it is not known.
func Cluster(cl *cephv1.CephCluster, op Operator, operatorSettings settings.Settings, fsid, version string) podspec.Cluster {
	net := network.Effective(cl)
	cluster := podspec.Cluster{
		Namespace: cl.Namespace,
		Name:      cl.Name,
		FSID:      fsid,
		DataDir:   cl.Spec.DataDirHostPath,
		Owner:     Owner(cl),
		Metadata:  cl.Spec.Annotations[cephv1.KeyClusterMetadata],

		CephImage:   cl.Spec.CephVersion.Image,
		PullPolicy:  cl.Spec.CephVersion.ImagePullPolicy,
		CephVersion: version,

		NodeImage:         op.Image,
		OperatorImage:     op.FullImage,
		OwnPullPolicy:     op.PullPolicy,
		OperatorVersion:   op.Version,
		OperatorNamespace: op.Namespace,

		HostNetwork: net.IsHost() || operatorSettings.EnforceHostNetwork,
		IPv6:        net.IPFamily == cephv1.IPv6,
		DualStack:   net.DualStack,

		Privileged:           operatorSettings.HostPathRequiresPrivileged,
		UnreachableSeconds:   operatorSettings.UnreachableSeconds,
		RevisionHistoryLimit: operatorSettings.RevisionHistoryLimit,
	}

	cluster.Network.Public, cluster.Network.Cluster = network.Links(net, cl.Namespace)
	cluster.Network.Flags = !network.Inherited(cl)
	cluster.Network.SelectPodIP = cl.Status.Network != nil && cl.Status.Network.SelectPodIP
	if connections := net.Connections; connections != nil {
		cluster.Connections = &podspec.Connections{
			Msgr2: connections.RequireMsgr2, Encryption: encrypted(connections.Encryption), Compression: compressed(connections.Compression),
		}
	}

	if collector := cl.Spec.LogCollector; collector.Enabled {
		cluster.LogCollector = &podspec.LogCollector{
			Periodicity: collector.EffectivePeriodicity(), Resources: cl.Spec.Resources[cephv1.ResourcesKeyLogCollector],
		}
		if collector.MaxLogSize != nil {
			cluster.LogCollector.MaxSize = collector.MaxLogSize.String()
		}
	}
	return cluster
}

func encrypted(e *cephv1.EncryptionSpec) bool   { return e != nil && e.Enabled }
func compressed(c *cephv1.CompressionSpec) bool { return c != nil && c.Enabled }

// Bootstrapped reports whether the operator has accepted a Ceph version for the cluster, and written it to status.version.
// Other controllers wait for this, so a second CephCluster in a namespace, which never gets that far, is harmless.
func Bootstrapped(cl *cephv1.CephCluster) bool {
	return cl.Status.CephVersion != nil && cl.Status.CephVersion.Version != ""
}

// NotBootstrapped returns the wait for cluster bootstrap. The accepted version and the Secrets
// trigger a reconcile (see access.When), so the delay is only a fallback.
func NotBootstrapped() *kit.Wait {
	return &kit.Wait{Reason: "NotBootstrapped", Message: "the cluster is not bootstrapped yet", For: time.Minute}
}

// Owner returns the owner reference for objects that are garbage-collected with the cluster.
func Owner(cl *cephv1.CephCluster) metav1.OwnerReference {
	return metav1.OwnerReference{
		APIVersion: cephv1.SchemeGroupVersion.String(), Kind: "CephCluster", Name: cl.Name, UID: cl.UID,
		Controller: new(true), BlockOwnerDeletion: new(true),
	}
}

// isHelper reports whether a container runs one of the operator's images, as opposed to Ceph's.
func isHelper(c corev1.Container, nodeImage string) bool {
	return c.Image == nodeImage || (len(c.Command) > 0 && c.Command[0] == "castellan")
}

// Hash returns the hash of a pod template. The operator's images and their pull policy are left out, so that an upgrade of
// the operator does not restart every daemon merely because its helper containers have a new image.
func Hash(template corev1.PodTemplateSpec, nodeImage string) string {
	template.Spec.InitContainers = slices.Clone(template.Spec.InitContainers)
	template.Spec.Containers = slices.Clone(template.Spec.Containers)

	// Helpers are hashed with the pull policy of the other containers. Any other value would change the hashes that existing
	// Deployments have stored, and so restart every daemon.
	var policy corev1.PullPolicy
	all := slices.Concat(template.Spec.InitContainers, template.Spec.Containers)
	if i := slices.IndexFunc(all, func(c corev1.Container) bool { return !isHelper(c, nodeImage) }); i >= 0 {
		policy = all[i].ImagePullPolicy
	}
	for _, list := range [][]corev1.Container{template.Spec.InitContainers, template.Spec.Containers} {
		for i := range list {
			if isHelper(list[i], nodeImage) {
				list[i].Image = ""
				list[i].ImagePullPolicy = policy
			}
		}
	}

	encoded, err := json.Marshal(template)
	if err != nil {
		// A PodTemplateSpec made of plain values always encodes.
		panic("encoding a pod template: " + err.Error())
	}
	sum := sha256.Sum256(encoded)
	return hex.EncodeToString(sum[:8])
}

// KeepNodeImage gives the helper containers of want the image and pull policy that they have in live, and gives want the
// pull secrets of live. Applying want then does not restart the pod for a new operator image.
func KeepNodeImage(want, live *corev1.PodSpec, nodeImage string) {
	old := slices.Concat(live.InitContainers, live.Containers)
	for _, list := range [][]corev1.Container{want.InitContainers, want.Containers} {
		for i := range list {
			j := slices.IndexFunc(old, func(c corev1.Container) bool { return c.Name == list[i].Name })
			if j >= 0 && isHelper(list[i], nodeImage) {
				list[i].Image = old[j].Image
				list[i].ImagePullPolicy = old[j].ImagePullPolicy
				want.ImagePullSecrets = slices.Clone(live.ImagePullSecrets)
			}
		}
	}
}

// Stamp puts the template's hash on the Deployment.
func Stamp(d *appsv1.Deployment, nodeImage string) *appsv1.Deployment {
	if d.Annotations == nil {
		d.Annotations = map[string]string{}
	}
	d.Annotations[names.TemplateHashAnnotation] = Hash(d.Spec.Template, nodeImage)
	return d
}

// UpToDate reports whether live was made from the same template as want.
func UpToDate(live, want *appsv1.Deployment) bool {
	return live.Annotations[names.TemplateHashAnnotation] == want.Annotations[names.TemplateHashAnnotation]
}

// FormerOperators returns the field managers whose objects are adopted.
func FormerOperators() sets.Set[string] { return sets.New("rook") }

// Package rook builds a cluster as Rook leaves it, on simulated nodes and a fake Ceph. Names, labels,
// users and settings are those observed on clusters of Rook 1.17.9 and d0c3b9c. They are spelled out here,
// without the operator's builders, so that a change to those cannot change the fixture too.
package rook

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// Builder creates the objects of one cluster. Its methods fail the test on any error.
type Builder struct {
	T      testing.TB
	Client client.Client
	// Sim must not be running by itself. Ceph is Sim.Ceph, or a wrapper that adds tools.
	Sim  *sim.World
	Ceph ceph.Commander
	// Gateway leads to the result of NewGateway.
	Gateway http.RoundTripper
	// Cluster is the CephCluster to create. It lists three nodes, or four if it is stretched.
	Cluster *cephv1.CephCluster
	// Arbiter is the node of a stretch cluster's fifth mon.
	Arbiter string
	// Manager is the field manager of the objects: "rook", unless they were restored from backup.
	Manager string
	// Release is Rook's version. Default: v1.20.6.
	Release string
	// BornLongAgo gives the cluster what upgrades leave alone since Rook 1.2: objects without managedFields, encrypted
	// OSDs in LVM mode, the first keys of the mons' Secret, and the first name of the bucket provisioner.
	BornLongAgo bool
	// OSDResources are those of the containers of host OSDs.
	OSDResources corev1.ResourceRequirements

	owner *metav1.OwnerReference
}

func (b *Builder) ctx() context.Context { return b.T.Context() }
func (b *Builder) ns() string           { return b.Cluster.Namespace }

func (b *Builder) check(err error) {
	b.T.Helper()
	if err != nil {
		b.T.Fatal(err)
	}
}

// ownedBy returns a builder whose objects are controlled by owner, or by nothing if it is nil.
func (b *Builder) ownedBy(owner client.Object) *Builder {
	child := *b
	if child.owner = nil; owner != nil {
		gvk, err := b.Client.GroupVersionKindFor(owner)
		b.check(err)
		child.owner = metav1.NewControllerRef(owner, gvk)
	}
	return &child
}

func (b *Builder) create(name string, obj client.Object) {
	b.T.Helper()
	obj.SetName(name)
	if kind := obj.GetObjectKind().GroupVersionKind().Kind; !strings.Contains("|CSIDriver|StorageClass|ObjectBucket|", "|"+kind+"|") {
		obj.SetNamespace(b.ns())
	}
	if d, ok := obj.(*appsv1.Deployment); ok {
		b.attach(d)
		b.backdate(d)
		declareNeeds(d)
	}
	if b.owner != nil {
		obj.SetOwnerReferences([]metav1.OwnerReference{*b.owner})
	}
	manager := b.Manager
	if b.BornLongAgo {
		manager = "" // the in-memory store then records none
	}
	err := b.Client.Create(b.ctx(), obj, client.FieldOwner(manager))
	if apierrors.IsAlreadyExists(err) {
		err = b.rewrite(obj)
	}
	b.check(err)
}

// rewrite replaces a resource that a chart has installed. Rook does that when it adds its finalizer, and
// so becomes the manager of every field that it spells differently.
func (b *Builder) rewrite(obj client.Object) error {
	installed := obj.DeepCopyObject().(client.Object)
	if err := b.Client.Get(b.ctx(), client.ObjectKeyFromObject(obj), installed); err != nil {
		return err
	}
	obj.SetResourceVersion(installed.GetResourceVersion())
	obj.SetLabels(installed.GetLabels())
	obj.SetAnnotations(installed.GetAnnotations())
	return b.Client.Update(b.ctx(), obj, client.FieldOwner(b.Manager))
}

// object creates an object, with its status, from "apiVersion Kind name" and YAML fields in which
// $NS is the namespace.
func (b *Builder) object(id, format string, args ...any) *unstructured.Unstructured {
	b.T.Helper()
	u, head := &unstructured.Unstructured{}, strings.Fields(id)
	fields := strings.NewReplacer("$NS", b.ns(), "\t", " ").Replace(fmt.Sprintf(format, args...))
	b.check(yaml.Unmarshal(fmt.Appendf(nil, "{apiVersion: %s, kind: %s, %s}", head[0], head[1], fields), u))
	status := u.Object["status"]
	b.create(head[2], u)
	if status != nil {
		if fields := status.(map[string]any); fields["observedGeneration"] != nil {
			fields["observedGeneration"] = u.GetGeneration()
		}
		u.Object["status"] = status
		b.check(b.Client.Status().Update(b.ctx(), u))
	}
	return u
}

// resource creates a Ready resource of ceph.rook.io and returns the builder of what it owns.
func (b *Builder) resource(kind, name, spec, status string) *Builder {
	b.T.Helper()
	return b.ownedBy(b.ownedBy(nil).object("ceph.rook.io/v1 "+kind+" "+name,
		`metadata: {finalizers: [%s.ceph.rook.io]}, spec: {%s}, status: {phase: Ready, observedGeneration: 1, %s}`, strings.ToLower(kind), spec, status))
}

func (b *Builder) json(v any) string {
	text, err := json.Marshal(v)
	b.check(err)
	return string(text)
}

// set parses "a=1,b=2".
func (b *Builder) set(text string) map[string]string {
	out, err := labels.ConvertSelectorToLabelsMap(strings.ReplaceAll(text, "$NS", b.ns()))
	b.check(err)
	return out
}

func secret(pairs ...string) *corev1.Secret {
	s := &corev1.Secret{Type: "kubernetes.io/rook", Data: map[string][]byte{}}
	for i := 0; i < len(pairs); i += 2 {
		s.Data[pairs[i]] = []byte(pairs[i+1])
	}
	return s
}

func (b *Builder) command(prefix string, args ...any) {
	b.T.Helper()
	_, err := b.Ceph.Mon(b.ctx(), ceph.Cmd(prefix, args...))
	b.check(err)
}

func (b *Builder) do(changes ...access.Action) {
	b.T.Helper()
	for _, change := range changes {
		b.check(change.Do(b.ctx(), b.Ceph))
	}
}

// user creates a Ceph user and returns its key.
func (b *Builder) user(entity, keyType string, caps auth.Caps) string {
	b.do(auth.Create(entity, caps, keyType))
	return b.Sim.Ceph.Key(entity)
}

// keyring creates a Ceph user and the Secret of a daemon. Rook's keyrings include the caps.
func (b *Builder) keyring(daemon, entity string, caps auth.Caps) {
	b.create(daemon+"-keyring", secret("keyring", fmt.Sprintf("\n[%s]\n\tkey = %s\n\tcaps mon = %q\n", entity, b.user(entity, "", caps), caps["mon"])))
}

// InitContainer is in every pod of Rook and in none of Castellan.
const InitContainer = "chown-container-data-dir"

// deployment returns a Deployment with the given selector, and more labels beside it.
func (b *Builder) deployment(container, selector, more string, args ...string) *appsv1.Deployment {
	image, d := b.Cluster.Spec.CephVersion.Image, &appsv1.Deployment{}
	d.Spec = appsv1.DeploymentSpec{
		Replicas: new(int32(1)), Selector: &metav1.LabelSelector{MatchLabels: b.set(selector)}, Strategy: appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType},
		Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: b.set(selector + "," + more)}, Spec: corev1.PodSpec{
			InitContainers: []corev1.Container{{Name: InitContainer, Image: image, Command: []string{"chown"}}},
			Containers:     []corev1.Container{{Name: container, Image: image, Args: args}},
		}},
	}
	d.Labels = b.set("rook-version=" + b.release() + ",ceph-version=" + b.cephVersion())
	maps.Copy(d.Labels, d.Spec.Template.Labels)
	d.Annotations = map[string]string{"banzaicloud.com/last-applied": "{}"}
	return d
}

// daemon is deployment for a Ceph daemon whose container is named after its type.
func (b *Builder) daemon(kind, id, selector string, args ...string) *appsv1.Deployment {
	d := b.deployment(kind, fmt.Sprintf("app=rook-ceph-%s,rook_cluster=$NS,%[1]s=%s,ceph_daemon_id=%[2]s,%s", kind, id, selector), "ceph_daemon_type="+kind, args...)
	d.Spec.Template.Annotations = map[string]string{"cephx-key-identifier": "577"}
	if kind != "mon" {
		d.Spec.Template.Spec.Tolerations = []corev1.Toleration{{Key: corev1.TaintNodeUnreachable, Operator: "Exists", Effect: "NoExecute", TolerationSeconds: new(int64(5))}}
	}
	return d
}

// rollingUpdate is the default strategy, as the API server stores it.
func rollingUpdate() appsv1.DeploymentStrategy {
	quarter := new(intstr.FromString("25%"))
	return appsv1.DeploymentStrategy{Type: appsv1.RollingUpdateDeploymentStrategyType, RollingUpdate: &appsv1.RollingUpdateDeployment{MaxSurge: quarter, MaxUnavailable: quarter}}
}

func pin(d *appsv1.Deployment, node string) *appsv1.Deployment {
	d.Spec.Template.Spec.NodeSelector = map[string]string{corev1.LabelHostname: node}
	return d
}

// Settle runs the simulation until the new pods have started.
func (b *Builder) Settle() {
	for range 5 {
		_, err := b.Sim.Step(b.ctx())
		b.check(err)
	}
	b.Sim.Ceph.Settle()
}

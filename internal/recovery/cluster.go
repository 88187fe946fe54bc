package recovery

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/kube/fieldpath"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
)

// Cluster is a CephCluster that the operator runs itself, and the means to work on it.
type Cluster struct {
	Env
	// Object is nil during a restore from a backup, until that has created the CephCluster.
	Object    *cephv1.CephCluster
	Namespace string
}

// Meta returns the metadata of an object in the cluster's namespace.
func (c Cluster) Meta(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: c.Namespace, Name: name}
}

// Key returns the key of an object in the cluster's namespace.
func (c Cluster) Key(name string) client.ObjectKey {
	return client.ObjectKey{Namespace: c.Namespace, Name: name}
}

// ReadIdentity returns the cluster's identity and its Secret.
func (c Cluster) ReadIdentity(ctx context.Context) (identity.Identity, *corev1.Secret, error) {
	secret := &corev1.Secret{}
	if err := c.Client.Get(ctx, c.Key(identity.Secret), secret); err != nil {
		return identity.Identity{}, nil, cli.Explain(err, "reading the cluster's identity")
	}
	id, err := identity.Parse(secret.Data)
	return id, secret, err
}

// DeploymentOf returns the name of the Deployment of the daemon that a pod or a maintenance copy runs.
func DeploymentOf(obj client.Object) string {
	return obj.GetLabels()["app"] + "-" + obj.GetLabels()["ceph_daemon_id"]
}

// Daemons lists the Deployments with one of the app labels, without maintenance copies.
func (c Cluster) Daemons(ctx context.Context, apps ...string) (found []*appsv1.Deployment, _ error) {
	for _, app := range apps {
		var list appsv1.DeploymentList
		if err := c.Client.List(ctx, &list, client.InNamespace(c.Namespace), client.MatchingLabels{"app": app}); err != nil {
			return nil, cli.Explain(err, "listing Deployments in namespace "+c.Namespace)
		}
		for i := range list.Items {
			if d := &list.Items[i]; d.Name == DeploymentOf(d) {
				found = append(found, d)
			}
		}
	}
	return found, nil
}

// Stopped reports whether a Deployment is scaled to zero.
func Stopped(d *appsv1.Deployment) bool { return ptr.Deref(d.Spec.Replicas, 1) == 0 }

// Pending formats what User.Await still waits for, such as "pods to stop: a, b". Without names it returns "", which ends the wait.
func Pending(what string, names []string) string {
	if len(names) == 0 {
		return ""
	}
	return what + ": " + kit.Few(names)
}

// DeploymentNames returns the names of Deployments, in their order.
func DeploymentNames(daemons []*appsv1.Deployment) (list []string) {
	for _, d := range daemons {
		list = append(list, d.Name)
	}
	return list
}

// OSDID returns the ID of an OSD, and -1 for a Deployment that is not an OSD's.
func OSDID(d *appsv1.Deployment) int {
	id, err := osdspec.IDOf(d)
	if err != nil {
		return -1
	}
	return id
}

// RecordedOSD returns the OSD that a Deployment runs, whether Castellan or Rook has created that Deployment.
func RecordedOSD(d *appsv1.Deployment) (wire.OSD, bool) {
	if own, ok := reports.OnDeployment(d); ok {
		return own.OSD, true
	}
	return osdspec.RookRecord(d)
}

// OperatorContainer returns the container of the operator's pod. Its image has castellan-node.
func OperatorContainer(pod *corev1.Pod) (corev1.Container, error) {
	i := slices.IndexFunc(pod.Spec.Containers, func(c corev1.Container) bool { return c.Name == cli.OperatorName })
	if i < 0 {
		return corev1.Container{}, fmt.Errorf("pod %s/%s has no container %s, whose image the command needs", pod.Namespace, pod.Name, cli.OperatorName)
	}
	return pod.Spec.Containers[i], nil
}

// MoveRecord gives the record in a ConfigMap to an owner that was created again, and leaves any other object as it is. A record,
// such as a zone's, holds its owner's UID and is valid only with it.
func MoveRecord(obj *unstructured.Unstructured, from, to types.UID) {
	if text := fieldpath.String(obj, "data", record.DataKey); text != "" && obj.GetKind() == "ConfigMap" {
		text = strings.ReplaceAll(text, strconv.Quote(string(from)), strconv.Quote(string(to)))
		_ = unstructured.SetNestedField(obj.Object, text, "data", record.DataKey) // the field exists
	}
}

// NoRepair returns an error if the CephCluster is paused for an unfinished repair of the mons or an unfinished restore.
func NoRepair(c *cephv1.CephCluster) error {
	command := downtime.RepairCommand(c)
	if command == "" {
		return nil
	}

	// A restore is canceled with the arguments that it was given.
	cancel := "mons cancel"
	if arguments, isRestore := strings.CutPrefix(command, "restore"); isRestore {
		cancel = "restore cancel" + arguments
	}
	return fmt.Errorf("the repair `%s` is unfinished: run it again, or run `%s`", command, cancel)
}

// ReadEndpoints reads the list of mons, also that of an external cluster.
func (c Cluster) ReadEndpoints(ctx context.Context) (endpoints.List, error) {
	var configMap corev1.ConfigMap
	if err := c.Client.Get(ctx, c.Key(endpoints.ConfigMap), &configMap); err != nil {
		return endpoints.List{}, cli.Explain(err, "reading the mon endpoints")
	}

	if c.Object.Spec.IsExternal() {
		return endpoints.ParseImported(configMap.Data["data"])
	}
	return endpoints.Parse(configMap.Data)
}

// ListIfInstalled lists objects, and finds none if their kind is not installed.
func ListIfInstalled(ctx context.Context, c client.Client, list client.ObjectList, opts ...client.ListOption) error {
	if err := c.List(ctx, list, opts...); kube.IgnoreUninstalled(err) != nil {
		kind, _ := c.GroupVersionKindFor(list) // it only names the list
		return cli.Explain(err, "listing "+strings.TrimSuffix(kind.Kind, "List")+" objects")
	}
	return nil
}

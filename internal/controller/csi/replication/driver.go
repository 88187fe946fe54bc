package replication

import (
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// This file computes the condition DriverSupported: whether the RBD driver's images are recent enough to use a
// replication destination.

// Reasons of the condition DriverSupported.
const (
	ReasonDriverRecent         = "DriverRecent"
	ReasonDriverTooOld         = "DriverTooOld"
	ReasonDriverVersionUnknown = "DriverVersionUnknown"
	ReasonNoDriver             = "NoDriver"
)

// controllerSuffix follows the Driver's name in the name of its Deployment.
const controllerSuffix = "-ctrlplugin"

// requirement is the first release of a container's program that supports GetReplicationDestinationInfo, the csi-addons
// call that returns a volume's handle at the destination.
type requirement struct {
	container, program string
	major, minor       int
}

// requirements follow from the sources: ceph-csi v3.17.0 neither reads replicationDestination nor offers the
// call, and csi-addons v0.14.0 never makes it. The development branches after these releases do.
var requirements = []requirement{
	{container: "csi-rbdplugin", program: "ceph-csi", major: 3, minor: 18},
	{container: "csi-addons", program: "csi-addons", major: 0, minor: 15},
}

// releaseTag matches the last element of an image whose tag is a release, and captures its major and minor version.
var releaseTag = regexp.MustCompile(`^[^:@]+:v?(\d{1,4})\.(\d{1,4})\.\d+(-rocky\d+)?(@.+)?$`)

// metBy judges an image by its tag. Another major version is Unknown, because vendors number their builds differently.
func (r requirement) metBy(image string) metav1.ConditionStatus {
	match := releaseTag.FindStringSubmatch(path.Base(image))
	if match == nil || match[1] != strconv.Itoa(r.major) {
		return metav1.ConditionUnknown
	}

	minor, _ := strconv.Atoi(match[2]) // at most four digits
	if minor < r.minor {
		return metav1.ConditionFalse
	}
	return metav1.ConditionTrue
}

// driverSupport returns the DriverSupported condition for the controller Deployments of RBD drivers.
func driverSupport(controllers []*appsv1.Deployment) kit.Condition {
	byStatus := map[metav1.ConditionStatus][]string{}
	for _, deployment := range controllers {
		for _, container := range deployment.Spec.Template.Spec.Containers {
			i := slices.IndexFunc(requirements, func(r requirement) bool { return r.container == container.Name })
			if i < 0 {
				continue
			}
			required := requirements[i]
			driver := strings.TrimSuffix(deployment.Name, controllerSuffix)
			met := required.metBy(container.Image)
			description := fmt.Sprintf("%s runs %s and needs %s v%d.%d or newer", driver, container.Image, required.program, required.major, required.minor)
			byStatus[met] = append(byStatus[met], description)
		}
	}

	condition := func(status metav1.ConditionStatus, reason, message string) kit.Condition {
		return kit.Condition{Type: names.ConditionDriverSupported, Status: status, Reason: reason, Message: message}
	}

	// One old image outweighs unknown ones, and one unknown image outweighs recent ones.
	if old := byStatus[metav1.ConditionFalse]; len(old) > 0 {
		return condition(metav1.ConditionFalse, ReasonDriverTooOld, "VolumeReplications get no destination: "+kit.FewOf(old, "; ")+
			". Change the image set, or look up the handles with the plugin: "+names.DocsURL+"guides/csi-replication.md#driver-versions")
	}
	if unknown := byStatus[metav1.ConditionUnknown]; len(unknown) > 0 {
		return condition(metav1.ConditionUnknown, ReasonDriverVersionUnknown, "cannot tell the release from the image tag: "+kit.FewOf(unknown, "; "))
	}
	if len(byStatus) == 0 {
		return condition(metav1.ConditionUnknown, ReasonNoDriver, "no RBD driver is deployed in this namespace")
	}
	return condition(metav1.ConditionTrue, ReasonDriverRecent, "the RBD driver's images are recent enough; "+
		"VolumeReplications also need deployCsiAddons and a recent csi-addons controller, which are not checked")
}

func isRBD(driver string) bool { return volumes.DriverOf(driver) == volumes.RBD }

// rbdControllers returns the controller Deployments of a namespace's RBD drivers, sorted by name.
func rbdControllers(ctx context.Context, cache client.Reader, namespace string) ([]*appsv1.Deployment, error) {
	drivers, err := kube.List(ctx, cache, &csiv1.DriverList{}, client.InNamespace(namespace))
	if err != nil {
		return nil, err
	}

	var controllers []*appsv1.Deployment
	for i := range drivers.Items {
		name := drivers.Items[i].Name
		if !isRBD(name) {
			continue
		}
		deployment, err := kube.Lookup[appsv1.Deployment](ctx, cache, kit.Key{Namespace: namespace, Name: name + controllerSuffix})
		if err != nil {
			return nil, err
		}
		if deployment != nil {
			controllers = append(controllers, deployment)
		}
	}

	slices.SortFunc(controllers, func(a, b *appsv1.Deployment) int { return strings.Compare(a.Name, b.Name) })
	return controllers, nil
}

// replicationsOfRBDController maps the controller Deployment of an RBD driver to all replications of its namespace.
func replicationsOfRBDController(ctx context.Context, cache client.Reader, obj client.Object) []kit.Key {
	driver, ok := strings.CutSuffix(obj.GetName(), controllerSuffix)
	if !ok || !isRBD(driver) {
		return nil
	}
	return kube.KeysIn(ctx, cache, &csiv1.ClientProfileReplicationList{}, obj.GetNamespace())
}

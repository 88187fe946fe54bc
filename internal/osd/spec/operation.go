package spec

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
)

// A request is an annotation on an OSD's Deployment that asks to replace, remove or migrate the OSD. A user's request has a
// confirmation as its value, such as yes-really-remove-osd-3. An automatic request is made by the operator, and has as its
// value the field of the spec that allows it.

// Values of the requests that the operator makes. Each is valid only while the field it names is set.
const (
	AutoRemove  = "spec.removeOSDsIfOutAndSafeToRemove"
	AutoMigrate = "spec.storage.migration"
	AutoReplace = "spec.storage.replaceSwappedDisks"
)

const shrinkPrefix = "spec.storage.storageClassDeviceSets.count<"

// ShrinkRequest returns the value of names.RemoveAnnotation with which the operator removes an OSD because the count of its
// device set was lowered. The request is valid while that count is below n, so raising the count again revokes it.
func ShrinkRequest(n int) string { return shrinkPrefix + strconv.Itoa(n) }

// Shrinking reports whether d has a request from ShrinkRequest.
func Shrinking(d *appsv1.Deployment) bool {
	return strings.HasPrefix(d.Annotations[names.RemoveAnnotation], shrinkPrefix)
}

// Operation is what happens to an OSD after it is drained.
type Operation string

// The operations. Replace is the zero value.
const (
	Replace Operation = ""
	Remove  Operation = "Remove"
	Migrate Operation = "Migrate"
)

// Annotation returns the annotation that requests the operation.
func (o Operation) Annotation() string {
	switch o {
	case Remove:
		return names.RemoveAnnotation
	case Migrate:
		return names.MigrateAnnotation
	default:
		return names.ReplaceAnnotation
	}
}

// Confirmation returns the value with which a user requests the operation for OSD id.
func (o Operation) Confirmation(id int) string {
	return fmt.Sprintf("yes-really-%s-osd-%d", o.Verb(), id)
}

// Verb returns replace, remove or migrate.
func (o Operation) Verb() string { return cmp.Or(strings.ToLower(string(o)), "replace") }

// Noun names the operation in messages. It is empty for an unknown one.
func (o Operation) Noun() string {
	return map[Operation]string{Replace: "replacement", Remove: "removal", Migrate: "migration"}[o]
}

// EventReason adapts an event reason that starts with OSDReplace to the operation: for Remove, it starts with OSDRemove.
func (o Operation) EventReason(reason string) string {
	return strings.Replace(reason, "Replace", cmp.Or(string(o), "Replace"), 1)
}

// NodeConfirmation returns the names.RemoveAnnotation value for all OSDs of the node with the given
// hostname label. Such a request waits until the cluster can lose the whole node.
func NodeConfirmation(host string) string { return "yes-really-remove-node-" + host }

// LeavesWithNode reports whether d, the Deployment of an OSD, has a request with the value of NodeConfirmation.
func LeavesWithNode(d *appsv1.Deployment) bool {
	return d.Annotations[names.RemoveAnnotation] == NodeConfirmation(HostOf(d))
}

// Automatic reports whether d has a request for the operation that the operator made.
func (o Operation) Automatic(d *appsv1.Deployment) bool {
	if o == Replace {
		return SwapRequest(d.Annotations) != ""
	}
	return strings.HasPrefix(d.Annotations[o.Annotation()], "spec.")
}

// SwapRequest returns the name of the annotation that has the value AutoReplace, or "". The operator sets that value when it
// finds that a disk has been swapped for a new one.
func SwapRequest(annotations map[string]string) string {
	for _, name := range []string{names.ReplaceAnnotation, names.ReplaceMetadataDeviceAnnotation} {
		if annotations[name] == AutoReplace {
			return name
		}
	}
	return ""
}

// SwapRevoked reports whether d has a request with the value AutoReplace although the spec no longer allows that. cluster
// may be nil if d has no such request.
func SwapRevoked(d *appsv1.Deployment, cluster *cephv1.ClusterSpec) bool {
	return SwapRequest(d.Annotations) != "" && !cluster.Storage.ReplaceSwappedDisks
}

// Requested reports whether the Deployment of OSD id has a valid request for the operation. cluster may be nil unless the
// request is Automatic.
func (o Operation) Requested(deployment *appsv1.Deployment, id int, cluster *cephv1.ClusterSpec) bool {
	if o == Replace {
		return DiskRequested(deployment.Annotations, id)
	}

	if o == Remove && Shrinking(deployment) {
		limit, err := strconv.Atoi(strings.TrimPrefix(deployment.Annotations[names.RemoveAnnotation], shrinkPrefix))
		set := SetOf(cluster, deployment.Labels[names.DeviceSetLabel])
		return err == nil && set != nil && set.Count < limit
	}

	switch deployment.Annotations[o.Annotation()] {
	case o.Confirmation(id):
		return true
	case NodeConfirmation(HostOf(deployment)):
		return o == Remove && HostOf(deployment) != ""
	case AutoRemove:
		return o == Remove && cluster.RemoveOSDsIfOutAndSafeToRemove
	case AutoMigrate:
		return o == Migrate && cluster.Storage.Migration.Confirmation == cephv1.MigrationConfirmation
	}
	return false
}

// Requests returns the operations that have an annotation, with any value, Replace first.
func Requests(annotations map[string]string) []Operation {
	var operations []Operation
	if HasAny(annotations, names.ReplaceAnnotation, names.ReplaceMetadataDeviceAnnotation) {
		operations = append(operations, Replace)
	}
	if HasAny(annotations, names.RemoveAnnotation) {
		operations = append(operations, Remove)
	}
	if HasAny(annotations, names.MigrateAnnotation) {
		operations = append(operations, Migrate)
	}
	return operations
}

// HasAny reports whether any of the keys is among the annotations, even with an empty value.
func HasAny(annotations map[string]string, keys ...string) bool {
	for _, key := range keys {
		if _, ok := annotations[key]; ok {
			return true
		}
	}
	return false
}

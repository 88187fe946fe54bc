package layout

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
)

// OwnerRefAnnotation on a CSIDriver names the Driver that it belongs to; a
// CSIDriver is cluster scoped and cannot carry an owner reference to it.
const OwnerRefAnnotation = "csi.ceph.io/ownerref"

// maxLabel is the longest value of a Kubernetes label.
const maxLabel = 63

// Input is all that the objects of a driver depend on.
type Input struct {
	// Name and Namespace are those of the Driver.
	Name, Namespace string
	// Owner is the Driver, as the owner of what is created for it.
	Owner metav1.OwnerReference
	// Spec is the result of Merge.
	Spec csiv1.DriverSpec
	// Images is the result of Overlay.
	Images Images
	// Nodes is the number of nodes of the cluster, or 0 if it is not known.
	Nodes int
	// ServiceAccountPrefix is put before the default names of service accounts.
	ServiceAccountPrefix string
	// OperatorImage contains castellan-node, which rotates the logs. If it is empty, log files are
	// not rotated and the caller must warn the user.
	OperatorImage string
	// OperatorPullPolicy is for OperatorImage. If it is empty, the pod's own policy applies.
	OperatorPullPolicy corev1.PullPolicy
	// VolumeCondition makes the csi-addons node sidecar report the condition of
	// volumes.
	VolumeCondition bool
}

// FieldError describes an invalid setting.
type FieldError struct {
	Field, Message string
}

// Error implements error.
func (e *FieldError) Error() string { return e.Field + ": " + e.Message }

func fieldError(field, format string, args ...any) error {
	return &FieldError{Field: field, Message: fmt.Sprintf(format, args...)}
}

// nameRule matches a driver name and captures its type.
const nameRule = `^(?:.+\.)?(rbd|cephfs|nfs|nvmeof)\.csi\.ceph\.com$`

// TypeOf returns the type of a driver from its name.
func TypeOf(name string) (csiv1.DriverType, error) {
	m := regexp.MustCompile(nameRule).FindStringSubmatch(name)
	if m == nil {
		return "", fieldError("metadata.name", "invalid driver name %q: it must be [<prefix>.]<rbd|cephfs|nfs|nvmeof>.csi.ceph.com", name)
	}
	return csiv1.DriverType(m[1]), nil
}

// VolumeCondition reads the annotation csiv1.VolumeConditionAnnotation.
func VolumeCondition(annotations map[string]string) (bool, error) {
	text, ok := annotations[csiv1.VolumeConditionAnnotation]
	if !ok {
		return false, nil
	}
	on, err := strconv.ParseBool(text)
	if err != nil {
		return false, fieldError("metadata.annotations["+csiv1.VolumeConditionAnnotation+"]", "%q is neither true nor false", text)
	}
	return on, nil
}

// driver is a validated Input, whose methods build the objects. Name, Spec, Images and so on are fields of Input. Merge
// has filled in Spec, so the pointers that have a built-in default are never nil.
type driver struct {
	Input
	kind csiv1.DriverType
}

// Names of the objects of a driver.

func (d driver) controllerName() string { return d.Name + "-ctrlplugin" }
func (d driver) nodeName() string       { return d.Name + "-nodeplugin" }
func (d driver) addonsName() string     { return d.Name + "-nodeplugin-csi-addons" }

// livenessName returns the name of the metrics Service. It must be a DNS label, so the dots of the driver's name become
// hyphens.
func (d driver) livenessName() string { return strings.ReplaceAll(d.Name, ".", "-") + "-liveness" }

func (d driver) is(kinds ...csiv1.DriverType) bool {
	return slices.Contains(kinds, d.kind)
}

// hasAddons reports whether csi-addons sidecars run. The NFS driver has nothing to offer to them.
func (d driver) hasAddons() bool { return *d.Spec.DeployCsiAddons && d.kind != csiv1.NFSDriver }

func (d driver) rotatesLogs() bool { return d.Spec.Log.Rotation != nil }

func (d driver) hasLiveness() bool { return d.Spec.Liveness != nil }

// newDriver validates an Input. An invalid setting is a *FieldError.
func newDriver(in Input) (driver, error) {
	kind, err := TypeOf(in.Name)
	if err != nil {
		return driver{}, err
	}

	d := driver{Input: in, kind: kind}
	return d, cmp.Or(d.checkName(), d.checkRotation(), d.checkElection(), d.checkKubeletDir(), d.checkLogDir())
}

// checkName refuses names that do not fit into the labels of pods.
func (d driver) checkName() error {
	longestSuffix := len("-ctrlplugin")
	why := ""
	if d.hasLiveness() {
		longestSuffix = len("-nodeplugin-metrics")
		why = " with liveness"
	}
	if d.hasAddons() {
		longestSuffix = len("-nodeplugin-csi-addons")
		why = " with deployCsiAddons"
	}

	if limit := maxLabel - longestSuffix; len(d.Name) > limit {
		return fieldError("metadata.name", "%q has %d characters; it becomes part of pod labels, which leaves %d%s: use a shorter prefix",
			d.Name, len(d.Name), limit, why)
	}
	return nil
}

// checkElection refuses timings with which the sidecars would not start: they
// insist on lease > renew deadline > 1.2 x retry period.
func (d driver) checkElection() error {
	election := d.Spec.LeaderElection
	if election.LeaseDuration <= election.RenewDeadline || 5*election.RenewDeadline <= 6*election.RetryPeriod {
		return fieldError("spec.leaderElection", "leaseDuration (%d s) must be more than renewDeadline (%d s), and that more than 1.2 times retryPeriod (%d s)",
			election.LeaseDuration, election.RenewDeadline, election.RetryPeriod)
	}
	return nil
}

func (d driver) checkKubeletDir() error {
	return checkHostPath("spec.nodePlugin.kubeletDirPath", d.Spec.NodePlugin.KubeletDirPath)
}

func (d driver) checkLogDir() error {
	if !d.rotatesLogs() {
		return nil
	}
	return checkHostPath("spec.log.rotation.logHostPath", d.Spec.Log.Rotation.LogHostPath)
}

func checkHostPath(field, path string) error {
	if !strings.HasPrefix(path, "/") || strings.Contains(path, "..") {
		return fieldError(field, "%q must be an absolute path", path)
	}
	return nil
}

// AccountCandidates returns the ServiceAccounts that a driver's pods may use, in order of preference and at least one
// each. The operator does not create them. liveController and liveNode are the accounts of the running pods, or "".
//
// If the spec names an account, that is the only candidate. Otherwise the candidates are the default name with several
// prefixes: that of the running pods, the configured one, then those of the manifests and charts of Rook and
// ceph-csi-operator.
func AccountCandidates(in Input, liveController, liveNode string) (controller, node []string) {
	kind, _ := TypeOf(in.Name) // Build reports an invalid name
	candidates := func(named *string, live, base string) []string {
		if name := ptr.Deref(named, ""); name != "" {
			return []string{name}
		}
		list := []string{in.ServiceAccountPrefix + base, "ceph-csi-" + base, "ceph-csi-operator-" + base, base}
		if strings.HasSuffix(live, base) {
			return append([]string{live}, list...)
		}
		return list
	}

	return candidates(in.Spec.ControllerPlugin.ServiceAccountName, liveController, string(kind)+"-ctrlplugin-sa"),
		candidates(in.Spec.NodePlugin.ServiceAccountName, liveNode, string(kind)+"-nodeplugin-sa")
}

func (d driver) controllerAccount() string {
	controller, _ := AccountCandidates(d.Input, "", "")
	return controller[0]
}

func (d driver) nodeAccount() string {
	_, node := AccountCandidates(d.Input, "", "")
	return node[0]
}

// meta is the metadata of an object of a driver.
func (d driver) meta(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: name, Namespace: d.Namespace, OwnerReferences: []metav1.OwnerReference{d.Owner}}
}

// ownerRef is the value of OwnerRefAnnotation. The keys are capitalized, as
// ceph-csi-operator writes them.
type ownerRef struct {
	Namespace string
	Name      string
}

// OwnerOf parses OwnerRefAnnotation. ok is false if it is absent or malformed.
func OwnerOf(annotations map[string]string) (namespace, name string, ok bool) {
	var o ownerRef
	if json.Unmarshal([]byte(annotations[OwnerRefAnnotation]), &o) != nil || o.Name == "" {
		return "", "", false
	}
	return o.Namespace, o.Name, true
}

// args returns a container's arguments: list without its empty strings, followed by the user's containerExtraArgs for
// that container.
func args(container string, extra map[string][]string, list ...string) []string {
	own := slices.DeleteFunc(slices.Clone(list), func(arg string) bool { return arg == "" })
	return append(own, extra[container]...)
}

// when returns arg if cond holds, and otherwise "", which args drops.
func when(cond bool, arg string) string {
	if cond {
		return arg
	}
	return ""
}

func resources(r *corev1.ResourceRequirements) corev1.ResourceRequirements { return *orEmpty(r) }

package diagnose

import (
	"regexp"
	"strings"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/health"
	"github.com/castellan-storage/castellan/internal/names"
)

// Volume holds the names that the causes and remedies for one volume refer to. A field that is empty, or not a valid
// name, appears in them as a placeholder in capitals, such as NODE.
type Volume struct {
	Namespace, PVC, Pod, Node string
	// PV is "" for a volume that is yet to be created.
	PV, Class string
	// Driver is the name of a Ceph CSI driver, or "" for any other volume.
	Driver, DriverNamespace string
	// Cluster is the namespace of the CephCluster.
	Cluster string
	// External means that the volume is in an external cluster, which only its provider can change.
	External bool
}

// Expand replaces the names in braces that the causes and remedies of this package use.
func (v Volume) Expand(text string) string {
	// Kubernetes lets nobody edit the parameters of a class or volume, and each volume has its own copy of them.
	where := "in a new StorageClass {class} that replaces the present one"
	if v.PV != "" {
		where = "in PersistentVolume {pv} as in " + names.DocsURL + ChangeVolume + " and in its StorageClass for future volumes"
	}
	text = strings.ReplaceAll(text, "{where}", where)

	return strings.NewReplacer(
		"{namespace}", nameOr(v.Namespace, "NAMESPACE"), "{pvc}", nameOr(v.PVC, "PVC"), "{pod}", nameOr(v.Pod, "POD"), "{node}", nameOr(v.Node, "NODE"),
		"{pv}", nameOr(v.PV, "PV"), "{class}", nameOr(v.Class, "CLASS"), "{cluster}", nameOr(v.Cluster, "CLUSTER_NAMESPACE"),
		"{driver}", nameOr(v.Driver, "DRIVER"), "{driver namespace}", nameOr(v.DriverNamespace, "DRIVER_NAMESPACE"),
	).Replace(text)
}

// Fill applies Expand to each step of a remedy.
func (v Volume) Fill(remedy advice.Remedy) advice.Remedy { return remedy.Fill(v.Expand) }

func nameOr(value string, placeholder advice.Text) string {
	return string(advice.NameOr(value, placeholder))
}

// Explain returns the cause and the remedy for a message of Kubernetes, a CSI sidecar or ceph-csi, such as that of an
// event. The cause is "" if the message is unknown. No part of the message gets into them.
func (v Volume) Explain(message string) (cause string, remedy advice.Remedy) {
	row := firstMatch(kubernetesFailures, message)
	if row == nil && v.Driver != "" {
		row = firstMatch(driverFailures, message)
	}
	if row == nil {
		return "", nil
	}

	if v.External && row.externalRemedy != nil {
		return v.Expand(row.cause), v.Fill(row.externalRemedy)
	}
	return v.Expand(row.cause), v.Fill(row.remedy)
}

// failure is a known kind of error message, with its explanation. The files in testdata have an example of each.
type failure struct {
	pattern *regexp.Regexp
	cause   string
	// remedy is nil if the cause ends by itself, or is not certain.
	remedy advice.Remedy
	// externalRemedy, if set, replaces remedy for a volume of an external cluster.
	externalRemedy advice.Remedy
}

// ifExternal returns the failure with a request to the provider's administrator as its remedy for external clusters.
func (f failure) ifExternal(request advice.Text) failure {
	f.externalRemedy = do("ask the provider's administrator to " + request)
	return f
}

// do begins the remedy of a row.
func do(text advice.Text) advice.Remedy { return advice.Do(text) }

// when returns a failure. Its pattern also matches across lines, because many messages quote the output of a program.
func when(pattern, cause string, remedy advice.Remedy) failure {
	return failure{pattern: regexp.MustCompile("(?s)" + pattern), cause: cause, remedy: remedy}
}

// firstMatch returns the first row that matches, or nil. So a table begins with its most specific rows.
func firstMatch(table []failure, message string) *failure {
	for i := range table {
		if table[i].pattern.MatchString(message) {
			return &table[i]
		}
	}
	return nil
}

const (
	// ChangeVolume is the guide to replacing a PersistentVolume object without touching its data.
	ChangeVolume = "operations/troubleshooting.md#change-an-existing-volume"

	reclaimSpace = "guides/reclaim-space.md"
	cephPorts    = "the mons on " + health.MonPorts + " and the OSDs on " + health.OSDPorts + ", through firewalls and NetworkPolicies"

	editVolume        = "kubectl edit pv {pv}"
	podLog            = "kubectl -n {namespace} logs {pod} --all-containers"
	restartController = "kubectl -n {driver namespace} rollout restart deployment/{driver}-ctrlplugin"
	// ControllerLog is the command that shows the log of a driver's controller plugin.
	ControllerLog = "kubectl -n {driver namespace} logs deployment/{driver}-ctrlplugin --all-pods --all-containers --tail=50"
)

// Remedies that callers also use when they find the problem in an object's state, without an error message. Pass them to Volume.Fill.
var (
	// RegisterRemedy is for a node plugin that runs, and that the kubelet does not know.
	RegisterRemedy = do("set spec.nodePlugin.kubeletDirPath of Driver {driver} to the --root-dir of the nodes' kubelets, " +
		"such as /var/lib/k0s/kubelet; if it is right, restart the kubelet")
	// ControllerHangsRemedy is for a request to which the controller plugin gives no answer.
	ControllerHangsRemedy = do("let the driver's controller pods reach " + cephPorts).Then("then end their hung requests").Command(restartController)
)

var followUp = regexp.MustCompile(`^Unable to attach or mount volumes: unmounted volumes=|operation with (the )?given .* already exists`)

// FollowUp reports whether a message only says that an earlier attempt has not succeeded. That attempt's message has the cause.
func FollowUp(message string) bool { return followUp.MatchString(message) }

package diagnose

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/names"
)

var (
	// bindError matches a log line that gives the reason for a failed bind.
	bindError = regexp.MustCompile(`(?i).*\bbind\b.*(already in use|cannot assign requested address|permission denied).*`)
	// ganeshaBindError is the last line of Ganesha, for IPv4 as well. The reason may be outside the termination message.
	ganeshaBindError = regexp.MustCompile(`Error binding to V[46] interface`)
	socketAddress    = regexp.MustCompile(`(\d+\.\d+\.\d+\.\d+|\[[0-9a-f:]+\]):(\d+)`)
)

// BindFailure explains a container that could not listen on its node's network, or returns "".
func BindFailure(pod *corev1.Pod, container, log string) (problem string, remedy advice.Remedy) {
	containerIndex := slices.IndexFunc(pod.Spec.Containers, func(c corev1.Container) bool { return c.Name == container })

	// match[0] is the line with the error, and match[1] is the reason. Ganesha's last line has no reason, so a port that
	// is in use is assumed.
	match := bindError.FindStringSubmatch(log)
	if match == nil && ganeshaBindError.MatchString(log) {
		match = []string{"", "already in use"}
	}
	if !pod.Spec.HostNetwork || containerIndex < 0 || match == nil {
		return "", nil
	}

	port := string(portsOf(pod.Spec.Containers[containerIndex]))
	address := socketAddress.FindStringSubmatch(match[0])
	if address != nil {
		port = "port " + address[2]
	}
	node := "node " + pod.Spec.NodeName
	if pod.Status.HostIP != "" {
		node += " at " + pod.Status.HostIP
	}

	reason := strings.ToLower(match[1])
	switch {
	case reason == "already in use":
		return "cannot start: " + port + " is in use on " + node, do("stop the program that listens there, or " + portRemedy(pod.Labels))
	case address == nil:
		return "", nil
	case reason == "permission denied":
		return "may not listen on " + port + " of " + node, do(portRemedy(pod.Labels))
	}
	// The remaining reason is "cannot assign requested address".
	return "cannot listen on " + address[0] + ", which is not an address of " + node, do("give the node that address again")
}

// portsOf names the ports of containers: "port 3300 or 6789".
func portsOf(containers ...corev1.Container) advice.Text {
	var ports []int32
	for _, c := range containers {
		for _, port := range c.Ports {
			ports = append(ports, port.ContainerPort)
		}
	}
	if len(ports) == 0 {
		return "its port"
	}
	return "port " + advice.List(ports, " or ")
}

// portRemedy says how to give a daemon another port, or else another node.
func portRemedy(labels map[string]string) advice.Text {
	portFields := map[names.DaemonType]advice.Text{
		names.Mgr:      "spec.dashboard.port or spec.monitoring.port",
		names.Exporter: "spec.monitoring.exporter.port",
		names.NFS:      "spec.server.port of the CephNFS",
		names.RGW:      "spec.gateway.port or securePort of the CephObjectStore",
		names.NVMeOF:   "spec.ports of the CephNVMeOFGateway",
	}
	return "change " + cmp.Or(portFields[names.DaemonOfApp(labels["app"]).Type], fieldsOf(labels).placement)
}

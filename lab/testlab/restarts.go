package testlab

import (
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// HasRestarted reports whether a container has had to start again, for any reason but one race in runc.
//
// Containers that mount the node's /dev share the mount point /dev/termination-log. If the first two after a boot start at
// the same moment, runc creates it for one and fails for the other. That program has not run yet, and starts at the next try.
func HasRestarted(s corev1.ContainerStatus) bool {
	end := s.LastTerminationState.Terminated
	lostTheRace := s.RestartCount == 1 && end != nil && end.Reason == "StartError" && strings.Contains(end.Message, "termination-log: file exists")
	return s.RestartCount > 0 && !lostTheRace
}

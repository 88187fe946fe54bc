package sim

import (
	"crypto/sha256"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

// completeStatus adds what a kubelet reports besides the state of the main container: addresses, the other containers,
// and each one's IDs, mounts and resources. It takes memory in the operator's cache and time to decode.
func (w *World) completeStatus(p *corev1.Pod) {
	status := &p.Status
	created := p.CreationTimestamp
	status.StartTime = &created
	status.HostIP = w.nodeIP(p.Spec.NodeName)
	status.HostIPs = []corev1.HostIP{{IP: status.HostIP}}
	status.PodIP = status.HostIP
	if !p.Spec.HostNetwork {
		h := sha256.Sum256([]byte(p.UID))
		status.PodIP = fmt.Sprintf("10.%d.%d.%d", h[0]|128, h[1], h[2])
	}
	status.PodIPs = []corev1.PodIP{{IP: status.PodIP}}

	containersReady := conditionOf(p, corev1.PodReady)
	containersReady.Type = corev1.ContainersReady
	sandbox := corev1.PodCondition{Type: corev1.PodReadyToStartContainers, Status: corev1.ConditionTrue, LastTransitionTime: created}
	status.Conditions = append(status.Conditions, containersReady, sandbox)

	running := corev1.ContainerStatus{Ready: true, Started: new(true)}
	running.State.Running = &corev1.ContainerStateRunning{StartedAt: created}
	status.InitContainerStatuses = nil
	for _, c := range p.Spec.InitContainers {
		s := running
		if ptr.Deref(c.RestartPolicy, "") != corev1.ContainerRestartPolicyAlways {
			exit := &corev1.ContainerStateTerminated{Reason: "Completed", StartedAt: created, FinishedAt: created, ContainerID: containerID(p, c)}
			s.State = corev1.ContainerState{Terminated: exit}
			s.Started = new(false)
		}
		status.InitContainerStatuses = append(status.InitContainerStatuses, withDetails(s, p, c))
	}
	status.ContainerStatuses = []corev1.ContainerStatus{withDetails(w.containerStatuses(p)[0], p, p.Spec.Containers[0])}
	for _, c := range p.Spec.Containers[1:] {
		status.ContainerStatuses = append(status.ContainerStatuses, withDetails(running, p, c))
	}
}

func containerID(p *corev1.Pod, c corev1.Container) string {
	return fmt.Sprintf("containerd://%x", sha256.Sum256([]byte(string(p.UID)+c.Name)))
}

func withDetails(s corev1.ContainerStatus, p *corev1.Pod, c corev1.Container) corev1.ContainerStatus {
	s.Name = c.Name
	s.ContainerID = containerID(p, c)
	s.Image = c.Image
	s.ImageID = fmt.Sprintf("%s@sha256:%x", c.Image, sha256.Sum256([]byte(c.Image)))
	s.Resources = &c.Resources
	s.AllocatedResources = c.Resources.Requests
	s.User = &corev1.ContainerUser{Linux: &corev1.LinuxContainerUser{SupplementalGroups: []int64{0}}}
	for _, m := range c.VolumeMounts {
		mount := corev1.VolumeMountStatus{Name: m.Name, MountPath: m.MountPath, ReadOnly: m.ReadOnly}
		if m.ReadOnly {
			mount.RecursiveReadOnly = new(corev1.RecursiveReadOnlyDisabled)
		}
		s.VolumeMounts = append(s.VolumeMounts, mount)
	}
	return s
}

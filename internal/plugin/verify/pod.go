package verify

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/kube"
)

const (
	mountPath = "/data"
	// user is that of Castellan's images.
	user int64 = 167
)

// runPod runs "castellan-node verify" with a PVC or bucket claim on a node, and returns its error.
func (c *classRun) runPod(ctx context.Context, name, node, claim string, flags ...string) error {
	pod := c.pod(c.claim+"-"+name, node, claim, flags)
	if err := c.create(ctx, pod); err != nil {
		return err
	}
	if err := c.await(ctx, pod, "to finish on node "+node, "pod/"+pod.Name, func() bool { return kube.PodEnded(pod) }); err != nil {
		return err
	}
	if pod.Status.Phase == corev1.PodSucceeded {
		// Its PVC cannot be deleted before it is. If this fails, the cleanup deletes it.
		_ = c.Client.Delete(ctx, pod)
		return nil
	}
	subject := "pvc/" + claim
	if isBucketClass(c.class) {
		subject = "obc/" + claim
	}
	return failure{fmt.Errorf("pod %s failed on node %s: %s", pod.Name, node, exitMessage(pod)), subject}
}

func exitMessage(pod *corev1.Pod) string {
	for _, status := range pod.Status.ContainerStatuses {
		if ended := status.State.Terminated; ended != nil {
			return cmp.Or(strings.TrimSpace(strings.TrimPrefix(ended.Message, "castellan-node:")), ended.Reason)
		}
	}
	return cmp.Or(pod.Status.Message, pod.Status.Reason)
}

// pod returns a pod that the restricted Pod Security Standard admits. It is not a Ceph pod, and has none of their settings.
func (c *classRun) pod(name, node, claim string, flags []string) *corev1.Pod {
	command := append([]string{"castellan-node", "verify", mountPath, c.copyName(c.claim)}, flags...)
	volume := corev1.Volume{Name: "data"}
	if isBucketClass(c.class) {
		command = append(command, "--bucket")
		ref := corev1.LocalObjectReference{Name: claim}
		volume.Projected = &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{
			{ConfigMap: &corev1.ConfigMapProjection{LocalObjectReference: ref}},
			{Secret: &corev1.SecretProjection{LocalObjectReference: ref}},
		}}
	} else {
		volume.PersistentVolumeClaim = &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}
	}

	// Unlike spec.nodeName this involves the scheduler, without which WaitForFirstConsumer binds nothing.
	onNode := &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{
		MatchFields: []corev1.NodeSelectorRequirement{{Key: metav1.ObjectNameField, Operator: corev1.NodeSelectorOpIn, Values: []string{node}}},
	}}}
	pod := &corev1.Pod{ObjectMeta: c.inNamespace(name), Spec: corev1.PodSpec{
		Affinity:                      &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: onNode}},
		Tolerations:                   []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
		RestartPolicy:                 corev1.RestartPolicyNever,
		TerminationGracePeriodSeconds: new(int64(1)),
		AutomountServiceAccountToken:  new(false),
		SecurityContext: &corev1.PodSecurityContext{
			RunAsNonRoot:   new(true),
			RunAsUser:      new(user),
			RunAsGroup:     new(user),
			FSGroup:        new(user),
			SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
		},
		Volumes: []corev1.Volume{volume},
		Containers: []corev1.Container{{
			Name:                     "verify",
			Image:                    c.image.name,
			ImagePullPolicy:          c.image.pullPolicy,
			Command:                  command,
			VolumeMounts:             []corev1.VolumeMount{{Name: volume.Name, MountPath: mountPath}},
			TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
			Resources: corev1.ResourceRequirements{
				Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("1m"), corev1.ResourceMemory: resource.MustParse("32Mi")},
				Limits:   corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("128Mi")},
			},
			SecurityContext: &corev1.SecurityContext{
				AllowPrivilegeEscalation: new(false),
				ReadOnlyRootFilesystem:   new(true),
				Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
			},
		}},
	}}
	for _, secret := range c.image.pullSecrets {
		pod.Spec.ImagePullSecrets = append(pod.Spec.ImagePullSecrets, corev1.LocalObjectReference{Name: pullSecretName(secret)})
	}
	return pod
}

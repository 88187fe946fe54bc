package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/kube"
)

const (
	mountPath = "/data"
	// user is the ID of the user and group in Castellan's images.
	user int64 = 167
)

// job is one run of "castellan-node verify".
type job struct {
	// name ends the name of the pod.
	name string
	// claim is a PVC or a bucket claim.
	claim string
	// flag is an argument of that command, such as --write, or "".
	flag string
	// node is the only node to use. If it is "", the scheduler chooses one.
	node string
	// avoid is a node that the scheduler should not choose if there is another, or "".
	avoid string
}

// runPod runs a job, records its node in check, and returns its error.
func (c *classRun) runPod(ctx context.Context, check *Check, j job) error {
	nodes := []string{j.node}
	if j.node == "" {
		nodes = usableNodes(c.nodes, c.class)
	}
	if len(nodes) == 0 {
		return errors.New("no node is ready and allowed to use the class")
	}

	pod := c.pod(j, nodes)
	if err := c.create(ctx, pod); err != nil {
		return err
	}

	err := c.await(ctx, pod, "to finish", "pod/"+pod.Name, func() bool { return kube.PodEnded(pod) })
	check.Node = cmp.Or(pod.Spec.NodeName, j.node)
	if err != nil {
		return err
	}

	if pod.Status.Phase == corev1.PodSucceeded {
		// The pod is deleted now, because its PVC cannot be deleted while it exists. If this fails, the cleanup deletes it.
		_ = c.Client.Delete(ctx, pod)
		return nil
	}

	subject := "pvc/" + j.claim
	if isBucketClass(c.class) {
		subject = "obc/" + j.claim
	}
	return failure{fmt.Errorf("pod %s failed: %s", pod.Name, exitMessage(pod)), subject}
}

// exitMessage returns why a pod has failed.
func exitMessage(pod *corev1.Pod) string {
	for _, status := range pod.Status.ContainerStatuses {
		if ended := status.State.Terminated; ended != nil {
			return cmp.Or(strings.TrimSpace(strings.TrimPrefix(ended.Message, "castellan-node:")), ended.Reason)
		}
	}
	return cmp.Or(pod.Status.Message, pod.Status.Reason)
}

// pod returns a pod that the restricted Pod Security Standard admits. It is not a Ceph pod, and has none of their settings.
func (c *classRun) pod(j job, nodes []string) *corev1.Pod {
	command := []string{"castellan-node", "verify", mountPath, c.copyName(c.claim)}
	if j.flag != "" {
		command = append(command, j.flag)
	}

	volume := corev1.Volume{Name: "data"}
	if isBucketClass(c.class) {
		command = append(command, "--bucket")
		ref := corev1.LocalObjectReference{Name: j.claim}
		volume.Projected = &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{
			{ConfigMap: &corev1.ConfigMapProjection{LocalObjectReference: ref}},
			{Secret: &corev1.SecretProjection{LocalObjectReference: ref}},
		}}
	} else {
		volume.PersistentVolumeClaim = &corev1.PersistentVolumeClaimVolumeSource{ClaimName: j.claim}
	}

	pod := &corev1.Pod{ObjectMeta: c.inNamespace(c.claim + "-" + j.name), Spec: corev1.PodSpec{
		Affinity:                      &corev1.Affinity{NodeAffinity: affinity(nodes, j.avoid)},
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

// affinity leaves the choice among nodes to the scheduler, which knows their free capacity and the volume's topology.
func affinity(nodes []string, avoid string) *corev1.NodeAffinity {
	term := func(operator corev1.NodeSelectorOperator, name string) corev1.NodeSelectorTerm {
		return corev1.NodeSelectorTerm{MatchFields: []corev1.NodeSelectorRequirement{{Key: metav1.ObjectNameField, Operator: operator, Values: []string{name}}}}
	}

	required := &corev1.NodeSelector{}
	for _, name := range nodes { // a term can have only one name
		required.NodeSelectorTerms = append(required.NodeSelectorTerms, term(corev1.NodeSelectorOpIn, name))
	}

	a := &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: required}
	if avoid != "" {
		a.PreferredDuringSchedulingIgnoredDuringExecution = []corev1.PreferredSchedulingTerm{{Weight: 100, Preference: term(corev1.NodeSelectorOpNotIn, avoid)}}
	}
	return a
}

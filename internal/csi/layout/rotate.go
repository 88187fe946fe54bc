package layout

import (
	"cmp"
	"fmt"

	corev1 "k8s.io/api/core/v1"
)

// RotatorContainer names the container that rotates log files.
const RotatorContainer = "log-rotator"

func (d driver) checkRotation() error {
	if !d.rotatesLogs() {
		return nil
	}

	rotation := d.Spec.Log.Rotation
	size := orEmpty(rotation.MaxLogSize)
	switch {
	case rotation.MaxFiles < 0:
		return fieldError("spec.log.rotation.maxFiles", "%d is negative", rotation.MaxFiles)
	case size.Sign() < 0:
		return fieldError("spec.log.rotation.maxLogSize", "%s is negative", size)
	case rotation.Periodicity == "" && size.IsZero():
		return fieldError("spec.log.rotation", "set maxLogSize, periodicity or both, else logs would never be rotated")
	}
	return nil
}

// rotateArgs configures the rotation. The container is privileged, so it reads no ConfigMap that others may edit.
func (d driver) rotateArgs() []string {
	rotation := d.Spec.Log.Rotation
	size := orEmpty(rotation.MaxLogSize).Value()
	return []string{
		"rotate-csi-logs", fmt.Sprint("--max-files=", rotation.MaxFiles),
		when(rotation.Periodicity != "", "--period="+string(rotation.Periodicity)), when(size > 0, fmt.Sprint("--max-bytes=", size)),
	}
}

// logFileFlags returns the arguments by which a driver writes a log file as well.
func (d driver) logFileFlags(container string) []string {
	if !d.rotatesLogs() {
		return nil
	}
	return []string{"--logtostderr=false", "--alsologtostderr=true", "--log_file=csi-logs/" + container + ".log"}
}

// hasRotator reports whether the pods get the container that rotates their logs, which needs the operator's image.
func (d driver) hasRotator() bool { return d.rotatesLogs() && d.OperatorImage != "" }

// rotator returns the container that rotates log files, or none if logs are not rotated. It runs castellan-node, which
// copyBin copies in, and nothing from the driver's image. It uses that image only so that an update of the operator does
// not restart the driver.
func (d driver) rotator(
	pull corev1.PullPolicy, extra map[string][]string, requirements *corev1.ResourceRequirements, security *corev1.SecurityContext,
) []corev1.Container {
	if !d.hasRotator() {
		return nil
	}
	return []corev1.Container{{
		Name: RotatorContainer, Image: d.Images[ImagePlugin], ImagePullPolicy: pull,
		Command:   []string{binDir + "/castellan-node"},
		Args:      args(RotatorContainer, extra, d.rotateArgs()...),
		Resources: resources(requirements), SecurityContext: security,
		VolumeMounts: []corev1.VolumeMount{
			mount("logs-dir", "/csi-logs"),
			readOnly("castellan-bin", binDir),
		},
	}}
}

// binDir is where copyBin puts castellan-node.
const binDir = "/castellan"

// copyBin is the init container that puts castellan-node into the pod.
func (d driver) copyBin(pull corev1.PullPolicy) []corev1.Container {
	if !d.hasRotator() {
		return nil
	}
	return []corev1.Container{{
		Name: "copy-castellan-node", Image: d.OperatorImage, ImagePullPolicy: cmp.Or(d.OperatorPullPolicy, pull),
		Command:         []string{"castellan-node", "copy", binDir},
		SecurityContext: confined(),
		VolumeMounts:    []corev1.VolumeMount{mount("castellan-bin", binDir)},
	}}
}

// rotateVolumes returns the volumes of a pod whose logs go to files. Each workload has its own directory on the host.
func (d driver) rotateVolumes(workload string) []corev1.Volume {
	vols := []corev1.Volume{
		hostPath("logs-dir", d.Spec.Log.Rotation.LogHostPath+"/"+workload, corev1.HostPathDirectoryOrCreate),
	}
	if d.OperatorImage != "" {
		vols = append(vols, corev1.Volume{Name: "castellan-bin", EmptyDir: &corev1.EmptyDirVolumeSource{}})
	}
	return vols
}

//go:build lab

package noderun_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// overrideDir holds the ceph.conf override in the guest.
const overrideDir = "/run/castellan/override"

// withoutUdev makes LVM remove the links that it created in a pod, of which udev does not know.
const withoutUdev = "DM_DISABLE_UDEV=1"

// request is what the operator knows when it renders a pod. See test/renderpod.
type request struct {
	OSD            *osd
	Others         []osd
	Device, Serial string
	Encrypt        bool
	Fingerprint    string
	// fields are set in the rendered request.
	fields map[string]any
}

// of returns the request for a command on an OSD.
func of(o osd) request { return request{OSD: &o} }

// with sets fields of the rendered request: the user's selection, or what a test gets wrong on purpose.
func (r request) with(fields map[string]any) request {
	all := map[string]any{}
	maps.Copy(all, r.fields)
	maps.Copy(all, fields)
	r.fields = all
	return r
}

// render returns the operator's pod for a command.
func (n *node) render(command string, r request) (pod corev1.PodSpec) {
	n.t.Helper()
	in, err := json.Marshal(struct {
		request
		Command, FSID, MonHost string
	}{r, command, n.c.FSID, n.monHost})
	n.ok(err)
	cmd := exec.CommandContext(n.t.Context(), n.renderer)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(in), os.Stderr
	out, err := cmd.Output()
	n.ok(err)
	n.ok(json.Unmarshal(out, &pod))
	return pod
}

// commandLine returns a shell command that runs the container of a command as the operator renders it,
// with its environment and, in a mount namespace of its own, its mounts.
func (n *node) commandLine(command string, r request) string {
	n.t.Helper()
	pod := n.render(command, r)
	containers := slices.Concat(pod.InitContainers, pod.Containers)
	i := slices.IndexFunc(containers, func(c corev1.Container) bool {
		return len(c.Command) > 1 && strings.HasPrefix(strings.Join(c.Command[1:], " ")+" ", command+" ")
	})
	if i < 0 {
		n.t.Fatalf("no container runs %s", command)
	}
	c := containers[i]
	argv := []string{"env", "KUBERNETES_SERVICE_HOST=" + n.g.Gateway().String(), "KUBERNETES_SERVICE_PORT=" + apiPort}
	for _, e := range c.Env {
		switch from := e.ValueFrom; {
		case e.Name == "CASTELLAN_REQUEST":
			argv = append(argv, e.Name+"="+n.setFields(e.Value, r.fields))
		case from == nil:
			argv = append(argv, e.Name+"="+e.Value)
		case from.SecretKeyRef != nil && from.SecretKeyRef.Key == "mon_host":
			argv = append(argv, e.Name+"="+n.monHost)
		}
	}
	script := mounts(pod, c, slices.Delete(containers, i, i+1)) + `exec "$0" "$@"`
	argv = slices.Concat(argv, []string{"unshare", "--mount", "--propagation", "private", "sh", "-ec", script}, c.Command, c.Args)
	for i, word := range argv {
		argv[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return strings.Join(argv, " ")
}

func (n *node) setFields(encoded string, fields map[string]any) string {
	n.t.Helper()
	var all map[string]any
	n.ok(json.Unmarshal([]byte(encoded), &all))
	maps.Copy(all, fields)
	b, err := json.Marshal(all)
	n.ok(err)
	return string(b)
}

// mounts returns a script that makes the mounts of a container. Host paths, Secrets and volumes that it shares
// with the other containers are the guest's own directories at their mount paths.
func mounts(pod corev1.PodSpec, c corev1.Container, others []corev1.Container) string {
	var script strings.Builder
	// The lvm.conf that a command writes, which can hide disks, ends with its container.
	script.WriteString("mount -t tmpfs private /etc/lvm\n")
	for _, secret := range []string{"/etc/ceph", "/var/lib/ceph/bootstrap-osd"} {
		if !slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.MountPath == secret }) {
			fmt.Fprintf(&script, "mount -t tmpfs hidden %s\n", secret)
		}
	}
	for _, m := range c.VolumeMounts {
		volume := pod.Volumes[slices.IndexFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == m.Name })]
		shared := slices.ContainsFunc(others, func(o corev1.Container) bool {
			return slices.ContainsFunc(o.VolumeMounts, func(theirs corev1.VolumeMount) bool { return theirs.Name == m.Name })
		})
		switch {
		case m.Name == "rook-config-override":
			fmt.Fprintf(&script, "mount --mkdir --bind -o ro %s %s\n", overrideDir, m.MountPath)
		case volume.EmptyDir != nil && !shared:
			fmt.Fprintf(&script, "mount --mkdir -t tmpfs empty %s\n", m.MountPath)
		case m.ReadOnly:
			fmt.Fprintf(&script, "mount --mkdir --bind -o ro %[1]s %[1]s\n", m.MountPath)
		default:
			fmt.Fprintf(&script, "mkdir -p %s\n", m.MountPath)
		}
	}
	return script.String()
}

package nfs

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/podspec"
)

const (
	kerberosDir = "/etc/krb5.conf.rook"
	keytabPath  = "/etc/krb5.keytab"
)

// security returns spec.security, which is empty instead of nil if it is unset.
func security(n *cephv1.CephNFS) *cephv1.NFSSecuritySpec {
	return cmp.Or(n.Spec.Security, &cephv1.NFSSecuritySpec{})
}

// Source is a volume that the user supplies.
type Source struct {
	// Field is the volume's path in the spec, for messages.
	Field  string
	Volume *cephv1.ConfigFileVolumeSource
	// Mount.SubPath is the file that the volume must have, if any.
	Mount corev1.VolumeMount
	// sssdOnly means that only the SSSD sidecar mounts the volume, and not Ganesha.
	sssdOnly bool
}

// Sources returns the volumes of spec.security.
func Sources(nfs *cephv1.CephNFS) (all []Source) {
	add := func(field string, volume *cephv1.ConfigFileVolumeSource, volumeName, mountPath, file string) {
		if volume != nil {
			all = append(all, Source{
				Field:    "spec.security." + field + ".volumeSource",
				Volume:   volume,
				sssdOnly: strings.HasPrefix(field, "sssd"),
				Mount:    corev1.VolumeMount{Name: volumeName, MountPath: mountPath, SubPath: file, ReadOnly: true},
			})
		}
	}

	if kerberos := security(nfs).Kerberos; kerberos != nil {
		add("kerberos.configFiles", kerberos.ConfigFiles.VolumeSource, "krb5-config", kerberosDir, "")
		add("kerberos.keytabFile", kerberos.KeytabFile.VolumeSource, "krb5-keytab", keytabPath, "krb5.keytab")
	}

	if sssd := sssdSidecar(nfs); sssd != nil {
		if file := sssd.SSSDConfigFile; file != nil {
			add("sssd.sidecar.sssdConfigFile", file.VolumeSource, "sssd-config", "/etc/sssd/sssd.conf", "sssd.conf")
		}
		for i, file := range sssd.AdditionalFiles {
			field := fmt.Sprintf("sssd.sidecar.additionalFiles[%d]", i)
			add(field, file.VolumeSource, fmt.Sprint("sssd-files-", i), path.Join("/etc/sssd/rook-additional", file.SubPath), "")
		}
	}
	return all
}

// sssdSidecar returns the settings of the SSSD sidecar, or nil if there is none.
func sssdSidecar(nfs *cephv1.CephNFS) *cephv1.SSSDSidecar {
	return ptr.Deref(security(nfs).SSSD, cephv1.SSSDSpec{}).Sidecar
}

// addSecurity adds the Kerberos files, which SSSD needs too, and the SSSD sidecar.
func (b Builder) addSecurity(pod *corev1.PodSpec) {
	// The shared mounts are for both Ganesha and the sidecar.
	var shared, sssdOnly []corev1.VolumeMount
	for _, source := range Sources(b.NFS) {
		pod.Volumes = append(pod.Volumes, corev1.Volume{Name: source.Mount.Name, VolumeSource: source.Volume.ToVolumeSource()})
		if source.sssdOnly {
			sssdOnly = append(sssdOnly, source.Mount)
		} else {
			shared = append(shared, source.Mount)
		}
	}

	// The generated files belong in /etc, except "config", which is Ganesha's own. Their names do not depend on the server.
	for _, name := range slices.Sorted(maps.Keys(b.files(""))) {
		if name != "config" {
			shared = append(shared, configFile(name, "/etc/"+name))
		}
	}

	if sssd := sssdSidecar(b.NFS); sssd != nil {
		const sockets = "/var/lib/sss/pipes"
		pod.Volumes = append(pod.Volumes, emptyDir("sssd-sockets"), emptyDir("sssd-cache"))
		shared = append(shared,
			corev1.VolumeMount{Name: "sssd-sockets", MountPath: sockets},
			corev1.VolumeMount{Name: "sssd-cache", MountPath: "/var/lib/sss/mc"},
		)
		container := func(name string, mounts []corev1.VolumeMount, command ...string) corev1.Container {
			return corev1.Container{
				Name:            name,
				Image:           sssd.Image,
				Command:         command,
				VolumeMounts:    mounts,
				Resources:       sssd.Resources,
				SecurityContext: podspec.ChownSecurityContext(b.Cluster),
			}
		}

		// The empty volume would hide the directories that SSSD expects at that path, so they are copied into it first.
		pod.InitContainers = append(pod.InitContainers,
			container("copy-sssd-sockets", []corev1.VolumeMount{{Name: "sssd-sockets", MountPath: "/shared"}}, "cp", "-a", sockets+"/.", "/shared"))

		sidecar := container("sssd", slices.Concat(shared, sssdOnly), "sssd", "--interactive", "--logger=stderr")
		if sssd.DebugLevel > 0 {
			sidecar.Args = []string{fmt.Sprint("--debug-level=", sssd.DebugLevel)}
		}
		pod.Containers = append(pod.Containers, sidecar)
	}

	pod.Containers[0].VolumeMounts = append(pod.Containers[0].VolumeMounts, shared...)
}

package podspec

import (
	corev1 "k8s.io/api/core/v1"
)

// nobody is a user that owns no file in any image.
const nobody int64 = 65532

// RestrictedSecurityContext is for containers that need no privileges: non-root, no capabilities,
// and no write access to the image's files.
func RestrictedSecurityContext(c Cluster) *corev1.SecurityContext {
	if c.Privileged {
		return &corev1.SecurityContext{Privileged: new(true)}
	}
	security := withCapabilities()
	security.RunAsUser = new(nobody)
	security.RunAsGroup = new(nobody)
	security.RunAsNonRoot = new(true)
	security.ReadOnlyRootFilesystem = new(true)
	return security
}

// DaemonSecurityContext runs a daemon as the ceph user if its UID is known. Otherwise the daemon
// starts as root, with only the capabilities needed to own Ceph's directories and drop privileges.
func DaemonSecurityContext(c Cluster) *corev1.SecurityContext {
	if c.Privileged {
		return &corev1.SecurityContext{Privileged: new(true)}
	}
	if c.CephUID == 0 {
		return ChownSecurityContext(c)
	}
	security := withCapabilities()
	security.RunAsUser = new(c.CephUID)
	security.RunAsGroup = new(c.CephUID)
	security.RunAsNonRoot = new(true)
	return security
}

// ConfinedSecurityContext is DaemonSecurityContext for a container that writes only to its volumes.
func ConfinedSecurityContext(c Cluster) *corev1.SecurityContext {
	security := DaemonSecurityContext(c)
	if !c.Privileged {
		security.ReadOnlyRootFilesystem = new(true)
	}
	return security
}

// ChownSecurityContext runs as root with only the capabilities needed to chown directories to the
// ceph user.
func ChownSecurityContext(c Cluster) *corev1.SecurityContext {
	if c.Privileged {
		return &corev1.SecurityContext{Privileged: new(true)}
	}
	security := withCapabilities("CHOWN", "DAC_OVERRIDE", "FOWNER", "SETGID", "SETUID")
	security.RunAsUser = new(int64(0))
	security.RunAsGroup = new(int64(0))
	return security
}

// withCapabilities returns a security context with exactly the given capabilities.
func withCapabilities(add ...corev1.Capability) *corev1.SecurityContext {
	return &corev1.SecurityContext{
		Privileged:               new(false),
		AllowPrivilegeEscalation: new(false),
		Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}, Add: add},
		SeccompProfile:           &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
	}
}

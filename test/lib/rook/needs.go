package rook

import (
	"cmp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// permissions holds, by the name of a container, the "verb resource" without which it exits.
var permissions = map[string][]string{
	"csi-provisioner":        {"update leases"},
	"watch-active":           {"get configmaps", "get cephclusters", "update pods", "create services"},
	"encryption-kms-get-kek": {"get cephclusters", "get secrets"},
}

// Accounts creates the daemons' ServiceAccounts and RBAC, which come with Rook's chart.
func (b *Builder) Accounts() {
	for _, name := range []string{"default", "mgr", "osd", "rgw", "nvmeof"} {
		b.object("v1 ServiceAccount rook-ceph-"+name, "")
	}
	for name, rule := range map[string]string{
		"rook-ceph-mgr": `resources: [configmaps, cephclusters, pods, services], verbs: [get, create, update]`,
		"rook-ceph-osd": `resources: [cephclusters, secrets], verbs: [get]`,
	} {
		b.object("rbac.authorization.k8s.io/v1 Role "+name, `rules: [{apiGroups: ["", ceph.rook.io], %s}]`, rule)
		b.object("rbac.authorization.k8s.io/v1 RoleBinding "+name,
			`roleRef: {kind: Role, name: %s}, subjects: [{kind: ServiceAccount, namespace: $NS, name: %[1]s}]`, name)
	}
}

// declareNeeds gives a daemon's pod the ServiceAccount, Secrets and ConfigMaps that it was seen to refer to.
func declareNeeds(d *appsv1.Deployment) {
	kind, isDaemon := strings.CutPrefix(d.Labels["app"], "rook-ceph-")
	if !isDaemon {
		return
	}
	pod := &d.Spec.Template.Spec
	pod.ServiceAccountName = "rook-ceph-default"
	if slices.Contains([]string{"mgr", "osd", "rgw", "nvmeof"}, kind) {
		pod.ServiceAccountName = "rook-ceph-" + kind
	}
	configMap := func(name, key string) {
		source := &corev1.ConfigMapVolumeSource{Items: []corev1.KeyToPath{{Key: key, Path: key}}}
		source.Name = name
		pod.Volumes = append(pod.Volumes, corev1.Volume{Name: name, ConfigMap: source})
	}
	secret := func(name string, keys ...string) {
		source := &corev1.SecretVolumeSource{SecretName: name}
		for _, key := range keys {
			source.Items = append(source.Items, corev1.KeyToPath{Key: key, Path: key})
		}
		pod.Volumes = append(pod.Volumes, corev1.Volume{Name: name, Secret: source})
	}
	sharedKeyrings := map[string]string{
		"mon": "rook-ceph-mons", "osd": "rook-ceph-admin", "nvmeof": "rook-ceph-admin",
		"crashcollector": "rook-ceph-crash-collector", "exporter": "rook-ceph-exporter",
	}
	secret(cmp.Or(sharedKeyrings[kind], d.Name)+"-keyring", "keyring")
	secret("rook-ceph-config", "mon_host", "mon_initial_members")
	configMap("rook-config-override", "config")
	switch kind {
	case "mgr":
		secret("rook-ceph-mon", "ceph-username", "ceph-secret")
		configMap("rook-ceph-mon-endpoints", "data")
	case "osd":
		configMap("rook-ceph-mon-endpoints", "data")
	case "rgw":
		configMap("rook-ceph-rgw-"+d.Labels["rgw"]+"-mime-types", "mime.types")
	case "nfs":
		configMap(d.Name, "config")
	case "nvmeof":
		configMap(d.Name+"-config", "config")
	}
}

// Lacks names what a pod of either operator needs in order to start and does not have, or returns "".
func (b *Builder) Lacks(pod *corev1.PodSpec) string {
	var missing []string
	if name := pod.ServiceAccountName; name != "" && !b.exists(name, &corev1.ServiceAccount{}) {
		missing = append(missing, "ServiceAccount "+name)
	}
	for _, r := range references(pod) {
		if !ptr.Deref(r.optional, false) {
			missing = append(missing, b.missingOf(r)...)
		}
	}
	for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
		for _, permission := range permissions[c.Name] {
			if !b.may(pod.ServiceAccountName, permission) {
				missing = append(missing, "the permission to "+permission)
			}
		}
	}
	return strings.Join(missing, ", ")
}

// reference is a pod's use of a Secret or ConfigMap.
type reference struct {
	kind, name string
	items      []corev1.KeyToPath
	optional   *bool
}

func references(pod *corev1.PodSpec) (list []reference) {
	for _, v := range pod.Volumes {
		if s := v.Secret; s != nil {
			list = append(list, reference{"Secret", s.SecretName, s.Items, s.Optional})
		}
		if m := v.ConfigMap; m != nil {
			list = append(list, reference{"ConfigMap", m.Name, m.Items, m.Optional})
		}
		for _, source := range ptr.Deref(v.Projected, corev1.ProjectedVolumeSource{}).Sources {
			if s := source.Secret; s != nil {
				list = append(list, reference{"Secret", s.Name, s.Items, s.Optional})
			}
			if m := source.ConfigMap; m != nil {
				list = append(list, reference{"ConfigMap", m.Name, m.Items, m.Optional})
			}
		}
	}
	for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
		for _, e := range c.Env {
			from := ptr.Deref(e.ValueFrom, corev1.EnvVarSource{})
			if s := from.SecretKeyRef; s != nil {
				list = append(list, reference{"Secret", s.Name, []corev1.KeyToPath{{Key: s.Key}}, s.Optional})
			}
			if m := from.ConfigMapKeyRef; m != nil {
				list = append(list, reference{"ConfigMap", m.Name, []corev1.KeyToPath{{Key: m.Key}}, m.Optional})
			}
		}
	}
	return list
}

func (b *Builder) missingOf(r reference) (missing []string) {
	var secret corev1.Secret
	var configMap corev1.ConfigMap
	if !b.exists(r.name, map[string]client.Object{"Secret": &secret, "ConfigMap": &configMap}[r.kind]) {
		return []string{r.kind + " " + r.name}
	}
	for _, item := range r.items {
		_, inSecret := secret.Data[item.Key]
		_, inConfigMap := configMap.Data[item.Key]
		if !inSecret && !inConfigMap {
			missing = append(missing, "key "+item.Key+" of "+r.kind+" "+r.name)
		}
	}
	return missing
}

func (b *Builder) exists(name string, obj client.Object) bool {
	err := b.Client.Get(b.ctx(), client.ObjectKey{Namespace: b.ns(), Name: name}, obj)
	b.check(client.IgnoreNotFound(err))
	return err == nil
}

// may reports whether a Role of the namespace gives a ServiceAccount the permission.
func (b *Builder) may(account, permission string) bool {
	verb, resource, _ := strings.Cut(permission, " ")
	grants := func(r rbacv1.PolicyRule) bool {
		return slices.Contains(r.Verbs, verb) && slices.Contains(r.Resources, resource)
	}
	var bindings rbacv1.RoleBindingList
	b.check(b.Client.List(b.ctx(), &bindings, client.InNamespace(b.ns())))
	return slices.ContainsFunc(bindings.Items, func(binding rbacv1.RoleBinding) bool {
		var role rbacv1.Role
		bound := slices.ContainsFunc(binding.Subjects, func(s rbacv1.Subject) bool { return s.Name == account })
		return bound && b.exists(binding.RoleRef.Name, &role) && slices.ContainsFunc(role.Rules, grants)
	})
}

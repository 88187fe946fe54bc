package migrate

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/settings"
)

// releaseAnnotation names the Helm release that an object belongs to.
const releaseAnnotation = "meta.helm.sh/release-name"

// Settings returns the operator's ConfigMap, including the settings that Rook has in its environment.
func (in *Installation) Settings() *corev1.ConfigMap {
	return &corev1.ConfigMap{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"},
		ObjectMeta: metav1.ObjectMeta{Namespace: in.namespace, Name: settings.ConfigMap}, Data: in.settings(),
	}
}

// Values returns the values of the chart rook-ceph that keep what its defaults would change: the CSI
// images, the COSI driver's RBAC, access to resources outside the namespaces of clusters, and the
// settings that daemons and buckets depend on, which may have been set with kubectl.
func (in *Installation) Values() map[string]any {
	csi := map[string]any{}
	images := in.csiImages()
	for key, value := range map[string]string{
		"plugin": "cephcsi", "addons": "csiAddons", "registrar": "registrar",
		"provisioner": "provisioner", "snapshotter": "snapshotter", "attacher": "attacher", "resizer": "resizer",
	} {
		if i := strings.LastIndex(images[key], ":"); i > 0 { // the chart joins the halves again, also those of a digest
			csi[value] = map[string]string{"repository": images[key][:i], "tag": images[key][i+1:]}
		}
	}
	if options := in.parsedSettings().KernelMountOptions; options != "" {
		csi["cephFSKernelMountOptions"] = options
	}
	if len(in.csi.plugins.List) > 0 {
		csi["installCsiOperator"] = true
	}
	values := map[string]any{"csi": csi, "migration": in.migrationValues()}
	live := in.settings()
	for key, value := range map[string]string{
		"ROOK_ENFORCE_HOST_NETWORK": "enforceHostNetwork", "ROOK_HOSTPATH_REQUIRES_PRIVILEGED": "hostpathRequiresPrivileged",
		"ROOK_CEPH_ALLOW_LOOP_DEVICES": "allowLoopDevices", "ROOK_DELETE_UNUSED_CRUSH_RULES": "deleteUnusedCrushRules",
		"ROOK_OBC_WATCH_OPERATOR_NAMESPACE": "enableOBCWatchOperatorNamespace",
	} {
		if on, err := strconv.ParseBool(live[key]); err == nil {
			values[value] = on
		}
	}
	for key, value := range map[string]string{
		"ROOK_CUSTOM_HOSTNAME_LABEL": "customHostnameLabel", "ROOK_OBC_PROVISIONER_NAME_PREFIX": "obcProvisionerNamePrefix",
		"ROOK_OBC_ALLOW_ADDITIONAL_CONFIG_FIELDS": "obcAllowAdditionalConfigFields",
	} {
		if live[key] != "" {
			values[value] = live[key]
		}
	}
	if in.needsAllNamespaces() {
		values["rbacClusterWide"] = true
	}
	if in.usesCOSI() {
		values["enableCOSI"] = true
	}
	return values
}

// inOperatorRelease reports whether obj belongs to the same Helm release as Rook's operator.
func (in *Installation) inOperatorRelease(obj client.Object) bool {
	const namespace = "meta.helm.sh/release-namespace"
	a := obj.GetAnnotations()
	b := in.operators[0].Object.GetAnnotations()
	return a[releaseAnnotation] != "" && a[releaseAnnotation] == b[releaseAnnotation] && a[namespace] == b[namespace]
}

func (in *Installation) usesCOSI() bool { return len(objectsOf[*cephv1.CephCOSIDriver](in, "")) > 0 }

// needsAllNamespaces reports whether there are Drivers that the default RBAC does not reach.
func (in *Installation) needsAllNamespaces() bool {
	clusters := in.otherNamespaces("CephCluster")
	return slices.ContainsFunc(in.otherNamespaces("Driver"), func(namespace string) bool { return !slices.Contains(clusters, namespace) })
}

// commands returns the steps of docs/getting-started/migrate-from-rook.md for this installation.
func (in *Installation) commands() (list []string) {
	const apply = "kubectl apply --server-side --force-conflicts"
	add := func(format string, args ...any) {
		list = append(list, strings.ReplaceAll(fmt.Sprintf(format, args...), "{ns}", in.namespace))
	}
	// A running Rook would react to the new settings and RBAC, and be replaced halfway through.
	stop := func(operators []former.Operator) {
		for _, o := range operators {
			add("kubectl -n %s scale deployment %s --replicas=0", o.Object.GetNamespace(), o.Object.GetName())
		}
		add("kubectl -n {ns} wait pod -l app=%s --for=delete --timeout=2m", former.RookDeployment)
	}
	operator := in.operators[0].Object
	labels := operator.GetLabels()
	release := operator.GetAnnotations()[releaseAnnotation]
	change := "the source of the chart rook-ceph in its application" // `helm template` records no release
	switch {
	case slices.ContainsFunc(in.resources, in.inOperatorRelease):
		change = "the dependency rook-ceph of your umbrella chart"
	case labels["helm.toolkit.fluxcd.io/name"] != "": // Flux would undo a `helm upgrade`
		change = "the chart source of the existing HelmRelease"
	case len(validation.IsDNS1123Subdomain(release)) == 0:
		add("helm -n {ns} get values %s -o yaml > rook-values.yaml", release)
		add("kubectl castellan -n {ns} migrate values > migration-values.yaml")
		stop(in.operators)
		add("# With Helm 3, omit --server-side and --force-conflicts.")
		add(`helm -n {ns} upgrade %s deploy/charts/rook-ceph --server-side=true --force-conflicts -f rook-values.yaml -f migration-values.yaml `+
			`--set-string "image.repository=${IMAGE%%:*},image.tag=${IMAGE##*:}"`, release)
		return list
	}
	if release != "" || labels["helm.sh/chart"] != "" {
		add("kubectl castellan -n {ns} migrate values > migration-values.yaml")
		add("# Set scaleDownOperator: true in the values of Rook's chart, and apply that first.")
		stop(in.operators[1:])
		add("# Change %s, remove scaleDownOperator, and add these values and the image.", change)
		return list
	}
	if labels["kustomize.toolkit.fluxcd.io/name"]+operator.GetAnnotations()["argocd.argoproj.io/tracking-id"] != "" {
		add("# Suspend Flux or Argo CD first. The migration guide lists the objects that they must not prune.")
	}
	if in.namespace != "rook-ceph" {
		add("sed -i.orig 's/rook-ceph # namespace:/{ns} # namespace:/' deploy/*.yaml")
	}
	if operator.(*appsv1.Deployment).Spec.Strategy.Type == appsv1.RollingUpdateDeploymentStrategyType { // an apply cannot remove its defaults
		add(`kubectl -n {ns} patch deployment %s --type=merge -p '{"spec":{"strategy":{"type":"Recreate","rollingUpdate":null}}}'`, former.RookDeployment)
	}
	add("kubectl castellan -n {ns} migrate settings > settings.yaml")
	stop(in.operators)
	add(apply + " --field-manager=settings -f settings.yaml")
	add(apply + " -f deploy/crds -f deploy/common.yaml -f deploy/bucket-claims.yaml")
	for _, namespace := range in.otherNamespaces("CephCluster") {
		add("sed s/rook-ceph-secondary/%s/ deploy/common-second-cluster.yaml | "+apply+" -f -", namespace)
	}
	if in.needsAllNamespaces() {
		add("kubectl create clusterrolebinding castellan-all-namespaces --clusterrole=rook-ceph-cluster-mgmt --serviceaccount={ns}:rook-ceph-system")
	}
	add(`sed "s|image: .*|image: $IMAGE|" deploy/operator.yaml | ` + apply + " -f -")
	return list
}

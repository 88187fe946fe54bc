package migrate

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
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
// images, the COSI driver's RBAC, and access to resources outside the namespaces of clusters.
func (in *Installation) Values() map[string]any {
	csi, images := map[string]any{}, in.data(in.namespace, "rook-csi-operator-image-set-configmap")
	for key, value := range map[string]string{
		"plugin": "cephcsi", "addons": "csiAddons", "registrar": "registrar", "provisioner": "provisioner", "snapshotter": "snapshotter", "attacher": "attacher", "resizer": "resizer",
	} {
		if i := strings.LastIndex(images[key], ":"); i > 0 { // the chart joins the halves again, also those of a digest
			csi[value] = map[string]string{"repository": images[key][:i], "tag": images[key][i+1:]}
		}
	}
	values := map[string]any{"csi": csi}
	if in.needsAllNamespaces() {
		values["rbacClusterWide"] = true
	}
	if in.usesCOSI() {
		values["enableCOSI"] = true
	}
	return values
}

func (in *Installation) usesCOSI() bool { return len(all[*cephv1.CephCOSIDriver](in, "")) > 0 }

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
	operator := in.operators[0].Object
	if name := operator.GetAnnotations()[releaseAnnotation]; name != "" && len(validation.IsDNS1123Subdomain(name)) == 0 {
		add("helm -n {ns} get values %s -o yaml > rook-values.yaml", name)
		add("kubectl castellan -n {ns} migrate values > migration-values.yaml")
		add(`helm -n {ns} upgrade %s deploy/charts/rook-ceph -f rook-values.yaml -f migration-values.yaml --set-string "image.repository=${IMAGE%%:*},image.tag=${IMAGE##*:}"`, name)
		return list
	}
	if operator.GetLabels()["helm.sh/chart"] != "" { // rendered by `helm template`, as under Argo CD
		add("kubectl castellan -n {ns} migrate values > migration-values.yaml")
		add("# Add these values and the image to the application of the chart rook-ceph, and change its source.")
		return list
	}
	if in.namespace != "rook-ceph" {
		add("sed -i.orig 's/rook-ceph # namespace:/{ns} # namespace:/' deploy/*.yaml")
	}
	add("kubectl castellan -n {ns} migrate settings > settings.yaml")
	add(apply + " --field-manager=settings -f settings.yaml")
	for _, o := range in.operators {
		add("kubectl -n %s scale deployment %s --replicas=0", o.Object.GetNamespace(), o.Object.GetName())
	}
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

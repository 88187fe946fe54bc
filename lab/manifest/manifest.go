// Package manifest holds the Kubernetes objects that every lab has: the
// cluster's DNS, and an imitation of OpenShift's admission.
package manifest

import (
	"embed"
	"fmt"
)

//go:embed coredns/*.yaml openshift/*.yaml
var files embed.FS

// Object is a Kubernetes object and its API path.
type Object struct {
	Path string // of the API
	YAML []byte
}

// DNSDeployment is the API path of the DNS Deployment.
const DNSDeployment = "/apis/apps/v1/namespaces/kube-system/deployments/coredns"

// Objects returns a new lab's objects in creation order.
func Objects() ([]Object, error) {
	const rbac, core = "/apis/rbac.authorization.k8s.io/v1/", "/api/v1/namespaces/kube-system/"
	const admission = "/apis/admissionregistration.k8s.io/v1/"
	var out []Object
	for _, o := range [][2]string{
		{"openshift/policy", admission + "validatingadmissionpolicies/openshift-restricted-endpoints"},
		{"openshift/binding", admission + "validatingadmissionpolicybindings/openshift-restricted-endpoints"},
		{"coredns/serviceaccount", core + "serviceaccounts/coredns"},
		{"coredns/clusterrole", rbac + "clusterroles/system:coredns"},
		{"coredns/clusterrolebinding", rbac + "clusterrolebindings/system:coredns"},
		{"coredns/configmap", core + "configmaps/coredns"},
		{"coredns/deployment", DNSDeployment},
		{"coredns/service", core + "services/kube-dns"},
	} {
		b, err := files.ReadFile(o[0] + ".yaml")
		if err != nil {
			return nil, fmt.Errorf("reading a manifest: %w", err)
		}
		out = append(out, Object{Path: o[1], YAML: b})
	}
	return out, nil
}

package chart

import (
	"fmt"
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
)

// Permissions that allow privilege escalation or reading other tenants' data.
var (
	deniedVerbs = []string{"*", "escalate", "bind", "impersonate", "deletecollection"}
	// deniedAnywhere are forbidden with any verb.
	deniedAnywhere = []string{
		"*", "pods/exec", "pods/attach", "pods/portforward", "pods/proxy", "pods/ephemeralcontainers", "services/proxy", "nodes/proxy",
		"serviceaccounts/token", "certificatesigningrequests", "certificatesigningrequests/approval", "signers",
	}
	// deniedWrites may not be written.
	deniedWrites = []string{
		"roles", "rolebindings", "clusterroles", "clusterrolebindings", "serviceaccounts", "nodes", "nodes/status", "namespaces",
		"customresourcedefinitions", "mutatingwebhookconfigurations", "validatingwebhookconfigurations",
		"mutatingadmissionpolicies", "mutatingadmissionpolicybindings", "validatingadmissionpolicies", "validatingadmissionpolicybindings",
		"apiservices", "flowschemas", "prioritylevelconfigurations",
	}
	// deniedClusterWide are forbidden at cluster scope.
	deniedClusterWide = []string{
		"secrets", "configmaps", "pods", "deployments", "daemonsets", "statefulsets", "replicasets", "jobs", "cronjobs", "podtemplates",
		"replicationcontrollers", "leases",
	}
	// reads are the verbs that change nothing.
	reads = []string{"get", "list", "watch"}
)

// Check describes each forbidden permission that a rule grants. clusterWide says whether the rule applies in all namespaces.
func Check(r rbacv1.PolicyRule, clusterWide bool) []string {
	var bad []string
	report := func(format string, args ...any) { bad = append(bad, fmt.Sprintf(format, args...)) }

	for _, v := range r.Verbs {
		if slices.Contains(deniedVerbs, v) {
			report("verb %s", v)
		}
	}
	if slices.Contains(r.APIGroups, "*") {
		report("all API groups")
	}
	for _, u := range r.NonResourceURLs {
		if strings.Contains(u, "*") {
			report("all of %s", u)
		}
	}

	for _, res := range r.Resources {
		withoutSubresource, _, _ := strings.Cut(res, "/")
		switch {
		case slices.Contains(deniedAnywhere, res), strings.HasPrefix(res, "*/"), strings.HasSuffix(res, "/*"):
			report("%s", res)
		case slices.Contains(deniedWrites, res) && !onlyReads(r.Verbs):
			report("writing %s", res)
		case clusterWide && slices.Contains(deniedClusterWide, withoutSubresource):
			report("%s outside of a namespace", res)
		}
	}
	return bad
}

func onlyReads(verbs []string) bool {
	for _, v := range verbs {
		if !slices.Contains(reads, v) {
			return false
		}
	}
	return true
}

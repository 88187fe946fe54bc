// Package chart tests deploy/charts with the Helm binary of hack/helm: the rendered output, its
// acceptance by a real API server, and what an upgrade preserves.
// It also checks the manifests in deploy/ against a list of forbidden permissions.
//
// Set HELM_VERSION to test with another Helm.
package chart

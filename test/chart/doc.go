// Package chart tests deploy/charts with the Helm binary of hack/helm: the rendered output, its
// acceptance by a real API server, and what an upgrade preserves.
//
// Set HELM_VERSION to test with another Helm.
package chart

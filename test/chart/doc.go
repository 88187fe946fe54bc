// Package chart uses Helm to test deploy/charts: the rendered output, its acceptance by a real API
// server, and what an upgrade preserves. It is a separate module so that the operator does not
// depend on Helm.
//
// It also generates the charts' values.schema.json from the CRDs:
//
//	go test ./... -run TestSchema -update
package chart

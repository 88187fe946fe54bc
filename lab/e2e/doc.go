// Package e2e tests the operator against real Ceph in a lab: bootstrap to HEALTH_OK, idle cost,
// and recovery from common failures. An object written at the start is read back after each
// scenario.
//
// The package contains only tests. They need root, the output of castellan-lab build, and the
// operator binaries. Measurements are printed as "MEASURED name value".
package e2e

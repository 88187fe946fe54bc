// Package spec holds what the COSI controller and `kubectl castellan migrate check` must agree on.
package spec

// DriverImage is the default image of the COSI driver.
const DriverImage = "quay.io/ceph/cosi:v0.1.4"

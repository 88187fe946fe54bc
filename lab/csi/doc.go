// Package csi tests the CSI controllers in a lab without Ceph: driver registration, configuration
// delivery, multiple namespaces, and migration from ClientProfileMapping to
// ClientProfileReplication with PersistentVolume handles.
//
// The package contains only tests. Drivers and sidecars use the stand-in from test/csidriver; the
// real operator runs with --controllers=csi. The tests need root, the output of castellan-lab
// build, and the binaries (make binaries csi-standin kubectl-plugin). Measurements are printed as
// "MEASURED name value".
package csi

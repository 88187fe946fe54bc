// Package smoke tests the lab itself: Kubernetes, the Ceph binaries, disk and node operations, and
// cleanup.
//
// The package contains only tests. They need root and the output of castellan-lab build.
package smoke

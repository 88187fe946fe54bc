// Package layout builds the Kubernetes objects of a CSI driver: controller Deployment, node
// DaemonSets, CSIDriver, network policies, metrics Service and log rotation. It also merges
// settings from the built-in defaults, the OperatorConfig and the Driver.
//
// It is pure and deterministic. Cluster state (node count, image sets) is passed in as input.
package layout

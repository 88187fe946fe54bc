// Package csi contains the controllers for Driver, OperatorConfig, CephConnection, ClientProfile
// and ClientProfileMapping (csi.ceph.io), and those that write each namespace's driver
// configuration. ClientProfileReplication is in package replication.
//
// The controllers are thin: they observe, call pure packages (layout, plan, clusterconfig) to build
// records and pods, and let kit act and report. Status, finalizers and configuration must be written
// only through kit and package store.
//
// The controllers share these terms:
//   - The files are config.json and cluster-mapping.json, both in the ConfigMap ceph-csi-config, which the drivers mount.
//   - A record is the entry of one ClientProfile in config.json. It is published once the file has it.
//   - Adoption keeps the running pods of ceph-csi-operator. A takeover replaces the CSI pods that Rook runs itself.
package csi

// Package csi contains the controllers for Driver, OperatorConfig, CephConnection, ClientProfile
// and ClientProfileMapping (csi.ceph.io), and those that write each namespace's driver
// configuration. ClientProfileReplication is in package replication.
//
// The controllers are thin: they observe, call pure packages (layout, plan, clusterconfig) to build
// records and pods, and let kit act and report. Status, finalizers and configuration must be written
// only through kit and package store.
package csi

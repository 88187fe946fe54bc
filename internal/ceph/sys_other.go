//go:build !linux

package ceph

import "syscall"

// errnoName returns no name: Ceph sends Linux's numbers, which differ from this system's.
func errnoName(syscall.Errno) string { return "" }

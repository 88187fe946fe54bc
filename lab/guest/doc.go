// Package guest runs storage guests: User Mode Linux kernels that provide device-mapper, dm-crypt,
// krbd and CephFS, which the host kernel may lack. Disks can be hot-plugged, and an agent runs
// commands in the guest.
//
// A guest is a single host process, PID 1 of its own PID namespace, in an isolated network
// namespace (its own or a lab's). When it exits for any reason, the kernel frees its processes,
// network, tap device and memory. Only the files in its directory remain; Down removes them.
//
// Workloads belong in package guest/ceph, and building the kernel and root file system in package
// build. Nothing is run through a shell.
//
// The root file system needs udev with udevadm, kmod, iproute2, dmsetup, kernel modules under
// /lib/modules, and cryptsetup for Options.FastLUKS. It can be any directory, is mounted
// read-only, and can be shared between guests.
package guest

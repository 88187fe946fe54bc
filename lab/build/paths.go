package build

import (
	"path/filepath"
)

// Paths holds the absolute paths of build outputs. Treat the files as read-only: cache entries
// share them through hard links.
type Paths struct {
	// Bin holds etcd, the Kubernetes binaries, containerd, its shim, ctr and runc. Nodes mount it.
	Bin string
	// Containerd holds containerd and ctr, for importing images without a node.
	Containerd string
	// CNI holds the plugins bridge, host-local and loopback.
	CNI string
	// Multus holds the plugins multus and macvlan.
	Multus string
	// KubeRouter holds kube-router, which enforces NetworkPolicies.
	KubeRouter string
	// Assets can be used as KUBEBUILDER_ASSETS: etcd, kube-apiserver, kubectl.
	Assets string
	// Images is an OCI image layout with the images named below.
	Images string
	// Golden is a containerd root (overlayfs snapshotter, namespace k8s.io) with the base and
	// loaded images. image.SeedRoot clones it for each node.
	Golden string
	// SnapshotManifests holds the snapshot controller's upstream CRDs and RBAC.
	SnapshotManifests string
	// CephRoot is the root file system of the Ceph image.
	CephRoot string
	// ReefImage is an OCI image layout with ImageReef.
	ReefImage string
	// GoImage is an OCI image layout with ImageGo.
	GoImage string
	// GuestRoot is the root file system of the storage guest (the Ceph root
	// with the modules of GuestKernel in /lib/modules), to be mounted read-only.
	GuestRoot string
	// GuestKernel is the User Mode Linux kernel, which runs on this machine.
	GuestKernel string
	// OlderGuests have the same for older versions of Linux, such as "6.1".
	OlderGuests map[string]Guest
	// Multipath and Kerberos are tar archives of what multipath-tools and MIT's KDC and tools add to GuestRoot.
	Multipath, Kerberos string
}

// Guest is the root file system and the kernel of a storage guest.
type Guest struct{ Root, Kernel string }

// Kubectl returns the path of kubectl.
func (p Paths) Kubectl() string { return filepath.Join(p.Bin, "kubectl") }

// Names of the images that a golden root holds.
const (
	ImagePause   = "localhost/pause:1"   // the sandbox of every pod
	ImageCoreDNS = "localhost/coredns:1" // /coredns
	ImageTest    = "localhost/test:1"    // busybox applets with Debian's libc, for test pods
	ImageCeph    = "localhost/ceph:lab"
)

// ImageReef is the image of Ceph 18.2, which load.Reef adds to a running lab.
const ImageReef = "localhost/ceph:reef"

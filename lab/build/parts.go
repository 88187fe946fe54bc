package build

// Part names, as accepted by --only.
const (
	partKubernetes = "kubernetes"
	partContainerd = "containerd"
	partRunc       = "runc"
	partMultus     = "multus"
	partKubeRouter = "kube-router"
	partCoreDNS    = "coredns"
	partSidecars   = "sidecars"
	partBin        = "bin"
	partCeph       = "ceph"
	partReef       = "reef"
	partReefImage  = "reef-image"
	partGoImage    = "go-image"
	partGuest      = "guest"
	partMultipath  = "multipath"
	partKerberos   = "kerberos"
	partImages     = "images"
	partBase       = "base"
	partOther      = "other"
	partGolden     = "golden"
)

// PartsCluster returns the parts needed to run a Kubernetes cluster.
func PartsCluster() []string { return []string{partBin, partGolden} }

// PartsGuest returns the parts needed to run a storage guest.
func PartsGuest() []string { return []string{partGuest} }

// PartsOlderGuest returns the parts needed to run a storage guest with Linux "6.1" or "6.12".
func PartsOlderGuest(linux string) []string { return []string{partGuest + "-" + linux} }

// PartsMultus returns the parts needed for additional pod networks.
func PartsMultus() []string { return []string{partMultus} }

// PartsMultipath returns the parts needed to run multipathd in a storage guest.
func PartsMultipath() []string { return []string{partMultipath} }

// PartsKerberos returns the parts needed to run a KDC in a storage guest.
func PartsKerberos() []string { return []string{partKerberos} }

// PartsReef returns the parts needed to run Ceph 18.
func PartsReef() []string { return []string{partReefImage} }

// PartsRelease returns the parts with base images for deploy/Dockerfile.
func PartsRelease() []string { return []string{partImages, partGoImage} }

// PartsPolicies returns the parts needed to enforce NetworkPolicies.
func PartsPolicies() []string { return []string{partKubeRouter} }

// labParts returns all parts in dependency order. Within a lane, quick parts come first so that
// failures show early.
func labParts(src string, loaded []LoadedImage, others ...OtherImage) ([]*part, error) {
	out := []*part{containerdPart(), corednsPart(), kubernetesPart()}
	for _, f := range []func(string) (*part, error){runcPart, multusPart, kubeRouterPart, sidecarsPart} {
		p, err := f(src)
		if err != nil {
			return nil, err
		}
		out = append(out, p)
	}
	roots := []*part{basePart(), goldenPart(partBase, loaded)}
	if len(others) > 0 {
		roots = []*part{basePart(), otherPart(others), goldenPart(partOther, loaded)}
	}
	out = append(out, binPart(), cephPart(partCeph, chosenDebian(), extraPackages[:]...), guestPart(),
		addOnPart(partMultipath, "multipath-tools"), addOnPart(partKerberos, "krb5-kdc", "krb5-admin-server", "krb5-user"),
		imagesPart())
	out = append(out, roots...)
	return append(out, cephPart(partReef, debian{suite: reefSuite}), reefImagePart(), goImagePart(), olderGuestPart("6.1"), olderGuestPart("6.12")), nil
}

// PartNames returns the names of all parts.
func PartNames() []string {
	return []string{
		partKubernetes, partContainerd, partRunc, partMultus, partKubeRouter, partCoreDNS, partSidecars, partBin,
		partCeph, partGuest, partMultipath, partKerberos, partImages, partBase, partGolden, partReef, partReefImage, partGoImage,
		partGuest + "-6.1", partGuest + "-6.12",
	}
}

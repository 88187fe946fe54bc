package names

// Domain is the DNS domain of our own names. It is provisional: see docs/development/release.md.
const Domain = "castellan.ceph.io"

// Prefix begins each of our own annotations, labels and finalizers.
const Prefix = Domain + "/"

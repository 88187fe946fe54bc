package release

// COSIDriverImage is the default image of the COSI driver.
const COSIDriverImage = "quay.io/ceph/cosi:v0.1.4"

package release

import (
	"fmt"
	"slices"
	"strings"
)

// Advised names the releases that messages recommend: for each major release, the oldest one without a known
// defect. A message recommends these even where an older release would solve the problem at hand.
const Advised = "19.2.7, " + advisedFrom20

// advisedFrom20 is the part of Advised that a cluster on Ceph 20 can use, because it cannot go back to Ceph 19.
const advisedFrom20 = "20.2.5 or newer"

// Area is the part of Ceph that has a defect.
type Area int

// Every cluster uses Core. Only a cluster with an object store uses S3.
const (
	Core Area = iota
	S3
)

// defect is a known fault of some releases of Ceph.
type defect struct {
	// in lists the affected releases.
	in   []span
	area Area
	// problem completes the sentence "Ceph 19.2.1 ...".
	problem, remedy string
	// damagesData is set if the fault harms existing data and the operator cannot avoid it.
	damagesData bool
	// source is where Ceph describes it.
	source string
}

// defects returns the known defects. docs/reference/ceph-versions.md shows them, which TestDefectsAreDocumented checks.
func defects() []defect {
	return []defect{{
		in:          []span{{V(18, 2, 5), V(18, 2, 7)}},
		problem:     "has a critical regression in BlueStore",
		remedy:      "use " + Advised,
		damagesData: true,
		source:      "Release notes of 18.2.7",
	}, {
		in:          []span{{V(19, 2, 1), V(19, 2, 2)}},
		area:        S3,
		problem:     "loses the data of an S3 object that is copied onto itself",
		remedy:      "use " + Advised,
		damagesData: true,
		source:      "Release notes of 19.2.2",
	}, {
		in:      supportedSpans(UnsafeElasticSharedBlobs),
		problem: "creates OSDs that can crash, mostly with erasure coding, unless `bluestore_elastic_shared_blobs` is off, as Castellan sets it",
		remedy:  "use " + Advised + ", and replace any OSD that crashes in this way",
		source:  "Tracker 70390",
	}, {
		in:      []span{{V(20, 2, 0), V(20, 2, 1)}},
		problem: "can corrupt data with read affinity, which Castellan therefore leaves off in the CSI drivers",
		remedy:  "use " + Advised,
		source:  "Rook's issue 16839",
	}, {
		in:      []span{{V(20, 2, 2), V(20, 2, 3)}},
		problem: "formats an NVMe drive for each OSD of `osdsPerDevice`, and so erases the OSD before, which Castellan prevents",
		remedy:  "use " + Advised,
		source:  "Tracker 78615",
	}, {
		in:      []span{{V(18, 0, 0), V(19, 2, 6)}, {V(20, 0, 0), V(20, 2, 4)}},
		problem: "lets any key with `mon allow r` read the config-key store, which holds the dm-crypt keys, and has three more CVEs",
		remedy:  "use " + Advised,
		source:  "Release notes of 19.2.6 and 20.2.4",
	}, {
		in:      []span{{V(19, 2, 6), V(19, 2, 7)}, {V(20, 2, 4), V(20, 2, 5)}},
		area:    S3,
		problem: "answers 403 to S3 uploads whose `Content-Type` is not signed, as those of restic, other minio-go clients and presigned URLs",
		remedy:  "use " + Advised + "; until then, the option `rgw_sigv4_insecure` lets them through, but reopens CVE-2026-54330",
		source:  "Release notes of 19.2.7 and 20.2.5",
	}}
}

func (d defect) affects(v Version) bool {
	return slices.ContainsFunc(d.in, func(s span) bool { return s.contains(v) })
}

// describe returns the warning for an affected version. It never advises a cluster on Ceph 20 to go back to Ceph
// 19.
func (d defect) describe(v Version) string {
	remedy := d.remedy
	if v.Major >= 20 {
		remedy = strings.Replace(remedy, Advised, advisedFrom20, 1)
	}
	return fmt.Sprintf("Ceph %s %s: %s", v, d.problem, remedy)
}

// KnownDefects returns one warning for each defect that any of the versions has. The warning names the first
// version that has the defect.
func KnownDefects(versions ...Version) []string { return describeAll(defects(), versions) }

// DefectsOf is like KnownDefects, for the defects of one area.
func DefectsOf(area Area, versions ...Version) []string {
	return describeAll(slices.DeleteFunc(defects(), func(d defect) bool { return d.area != area }), versions)
}

// describeAll is KnownDefects for the defects in list.
func describeAll(list []defect, versions []Version) (warnings []string) {
	for _, d := range list {
		if i := slices.IndexFunc(versions, d.affects); i >= 0 {
			warnings = append(warnings, d.describe(versions[i]))
		}
	}
	return warnings
}

// NewDamage returns a refusal if moving to the version to would expose the cluster to a defect that damages data,
// and otherwise "". A defect that a version in inUse already has does not count, so a cluster may always stay on an
// affected release, finish an upgrade to it, or return to it from an unfinished upgrade.
func NewDamage(to Version, inUse ...Version) string {
	for _, d := range defects() {
		if d.damagesData && d.affects(to) && !slices.ContainsFunc(inUse, d.affects) {
			return d.describe(to) + ", or set cephVersion.allowUnsupported to accept the risk"
		}
	}
	return ""
}

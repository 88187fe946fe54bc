package release

import "fmt"

// The newest majors that are supported, as in Rook v1.21.
const (
	// NewestMajor is the newest major release that may run without cephVersion.allowUnsupported.
	NewestMajor = 20
	// AllowedNewestMajor is the newest major release that may run with cephVersion.allowUnsupported.
	AllowedNewestMajor = 21
)

// oldestMaintainedMajor is the oldest major release that still gets fixes. Ceph 19 reached its end of life in 2026.
const oldestMaintainedMajor = 20

// maxMajorsPerUpgrade is the number of major releases that one upgrade may span (docs.ceph.com,
// "Ceph Releases (general)").
const maxMajorsPerUpgrade = 2

// Minimum returns the oldest supported release. It is older than Rook v1.21's minimum of 19.2.0: Ceph upgrades from
// 18 straight to 20, so a cluster on Ceph 18 can be adopted first and upgraded afterwards.
func Minimum() Version { return V(18, 2, 0) }

// Verdict is the result of a version check. A refusal stands until the spec changes; warnings are
// reported in a condition and do not block.
type Verdict struct {
	// Refusal is the reason for rejecting the version and the remedy; empty if it is allowed.
	Refusal string
	// Warnings are non-blocking messages for the user.
	Warnings []string
}

// OK reports whether the version is allowed.
func (v Verdict) OK() bool { return v.Refusal == "" }

func refuse(format string, args ...any) Verdict {
	return Verdict{Refusal: fmt.Sprintf(format, args...)}
}

// Supported reports whether a cluster may run v. allowUnsupported is cephVersion.allowUnsupported
// of the CephCluster.
func Supported(v Version, allowUnsupported bool) Verdict {
	switch {
	case v.IsZero():
		return refuse("the Ceph version of the image is not known")
	case !v.AtLeast(Minimum()):
		return refuse("Ceph %s is older than %s, the oldest supported release: use an image of Ceph %s", v, Minimum(), Advised)
	case v.Major > AllowedNewestMajor:
		return refuse("Ceph %s is newer than this operator knows: use an image of Ceph %d, or a newer operator", v, NewestMajor)
	case v.Major > NewestMajor && !allowUnsupported:
		return refuse("Ceph %s is not supported yet: use an image of Ceph %d, or set cephVersion.allowUnsupported to try it", v, NewestMajor)
	}

	var verdict Verdict
	if v.Major > NewestMajor {
		verdict.warn("Ceph %s is not supported yet and runs because of cephVersion.allowUnsupported", v)
	}
	if old := Outdated(v); old != "" {
		verdict.warn("%s", old)
	}

	// Only minor 2 is a stable release.
	switch v.Minor {
	case 0:
		verdict.warn("Ceph %s is a development build: data written by it may not be readable by a release", v)
	case 1:
		verdict.warn("Ceph %s is a release candidate: use a release of %d.2 in production", v, v.Major)
	}

	return verdict
}

// Outdated returns a warning if the Ceph project has stopped maintaining v, and otherwise "".
func Outdated(v Version) string {
	if v.IsZero() || v.Major >= oldestMaintainedMajor {
		return ""
	}
	return fmt.Sprintf("Ceph %s is old and no longer gets security fixes: upgrade to Ceph %d", v, NewestMajor)
}

func (v *Verdict) warn(format string, args ...any) {
	v.Warnings = append(v.Warnings, fmt.Sprintf(format, args...))
}

// Change reports whether a cluster may move between two versions. An unknown from (a new cluster)
// allows any supported version.
//
// A change that CanFollow rules out requires allowUnsupported. Other downgrades are allowed with a
// warning. Ceph supports upgrades across at most two major releases.
func Change(from, to Version, allowUnsupported bool) Verdict {
	verdict := Supported(to, allowUnsupported)
	if !verdict.OK() || from.IsZero() {
		return verdict
	}

	// The order matters. CanFollow is false for a downgrade of the major release and for the loss of AES256K. The first
	// case lets allowUnsupported override both, and the next two refuse them, each with its own message.
	switch {
	case !to.CanFollow(from) && allowUnsupported:
		verdict.warn("Ceph is being changed from %s to %s because of cephVersion.allowUnsupported: daemons may not start", from, to)
	case to.Major < from.Major:
		return refuse("Ceph cannot be downgraded from %s to %s: once every mon has run the newer release, the older one cannot open their stores; "+
			"use an image of Ceph %[1]s or newer", from, to)
	case !to.CanFollow(from):
		return refuse("Ceph cannot go from %s to %s, which lacks the cephx cipher aes256k and cannot open the stores of mons that have it; "+
			"use an image of Ceph %s", from, to, Advised)
	case to.Major-from.Major > maxMajorsPerUpgrade:
		return refuse("Ceph cannot be upgraded from %s to %s at once: it supports %d majors in one step; use an image of Ceph %d first",
			from, to, maxMajorsPerUpgrade, from.Major+maxMajorsPerUpgrade)
	case to.Compare(from) < 0:
		verdict.warn("Ceph is being downgraded from %s to %s: within a release that is seldom a problem, but Ceph does not test it", from, to)
	}
	return verdict
}

// CanFollow reports whether mons of version v can start after all mons have run the version previous.
//
// Once the complete quorum runs a version, it records that version's features in each mon store. A mon that lacks
// one of them exits with "on disk data includes unsupported features". Each major release adds such a feature, and
// so did AES256K.
func (v Version) CanFollow(previous Version) bool {
	losesAES256K := previous.Has(AES256K) && !v.Has(AES256K)
	return v.Major >= previous.Major && !losesAES256K
}

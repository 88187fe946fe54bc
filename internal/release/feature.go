package release

import "slices"

// Feature is a capability that only some supported releases have.
type Feature string

// Features, and the release bugs that the operator works around.
const (
	// AuthRotate is the command "auth rotate", by which cephx keys rotate.
	AuthRotate Feature = "auth-rotate"
	// AES256K is the cephx cipher aes256k, its keys of 60 characters, and the
	// options auth_allowed_ciphers and auth_preferred_cipher.
	AES256K Feature = "aes256k"
	// CABundleByEnvironment lets RGW take a CA bundle from CURL_CA_BUNDLE;
	// older releases need it in the system's store.
	CABundleByEnvironment Feature = "ca-bundle-by-environment"
	// StretchWeightTolerance lets the two sites of a stretch cluster differ by
	// 10 % in CRUSH weight.
	StretchWeightTolerance Feature = "stretch-weight-tolerance"
	// RestfulAndZabbixModules are two mgr modules that Tentacle removed.
	RestfulAndZabbixModules Feature = "restful-and-zabbix-modules"
	// ReadBalancer stands for the balancer's modes read and upmap-read.
	ReadBalancer Feature = "read-balancer"
	// ScheduleUnits means that m is minutes, M months and y years in snapshot schedules and their retention. In older
	// releases M meant minutes, so the same spec would prune other snapshots there.
	ScheduleUnits Feature = "schedule-units"
	// MirrorDirectoryList is the command "fs snapshot mirror ls".
	MirrorDirectoryList Feature = "mirror-directory-list"
	// StrictPGTarget means that the autoscaler changes no pool while all pools together would exceed mon_target_pg_per_osd.
	StrictPGTarget Feature = "strict-pg-target"
	// OverlappingRoots means that the autoscaler no longer skips pools whose CRUSH roots share OSDs.
	OverlappingRoots Feature = "overlapping-roots"
	// UnsafeElasticSharedBlobs is the bug for which new OSDs need bluestore_elastic_shared_blobs=false.
	UnsafeElasticSharedBlobs Feature = "unsafe-elastic-shared-blobs"
)

// span is the half-open version range [first, end). A zero first or end leaves that side open.
type span struct{ first, end Version }

// contains reports whether v is in the range. An unknown version is in no range.
func (s span) contains(v Version) bool {
	return !v.IsZero() && v.AtLeast(s.first) && (s.end.IsZero() || v.Compare(s.end) < 0)
}

// supportedSpans returns the version ranges that have f. A zero end means no upper limit.
func supportedSpans(f Feature) []span {
	switch f {
	case AuthRotate: // release notes of 19.2.3, pull request 58235; the backport in 18.2.8 is not used
		return []span{{first: V(19, 2, 3)}}
	case AES256K: // a security fix, added to both release lines
		return []span{{first: V(19, 2, 6), end: V(20, 0, 0)}, {first: V(20, 2, 4)}}
	case CABundleByEnvironment:
		return []span{{first: V(20, 0, 0)}}
	case StretchWeightTolerance: // release notes of 19.2.7 and 20.2.2, pull requests 67789 and 67790
		return []span{{first: V(19, 2, 7), end: V(20, 0, 0)}, {first: V(20, 2, 2)}}
	case RestfulAndZabbixModules:
		return []span{{end: V(20, 0, 0)}}
	case ReadBalancer: // release notes of 19.2.0
		return []span{{first: V(19, 0, 0)}}
	case ScheduleUnits: // release notes of 18.2.5, pull request 57446
		return []span{{first: V(18, 2, 5)}}
	case MirrorDirectoryList: // pull requests 60178 and 60177
		return []span{{first: V(18, 2, 5), end: V(19, 0, 0)}, {first: V(19, 2, 4)}}
	case StrictPGTarget: // release notes of 20.2.5, pull request 70730
		return []span{{first: V(20, 2, 5)}}
	case OverlappingRoots: // release notes of 20.2.5 and 21.2.1
		return []span{{first: V(20, 2, 5), end: V(21, 0, 0)}, {first: V(21, 2, 1)}}
	case UnsafeElasticSharedBlobs: // tracker 70390
		return []span{{first: V(19, 0, 0), end: V(19, 2, 4)}}
	}
	return nil
}

// Has reports whether v has the feature. An unknown version has none. During an upgrade, check the
// oldest daemon's version (see Running.Oldest).
func (v Version) Has(f Feature) bool {
	return slices.ContainsFunc(supportedSpans(f), func(s span) bool { return s.contains(v) })
}

// TargetPGsPerOSD returns the release's default of mon_target_pg_per_osd.
func (v Version) TargetPGsPerOSD() int {
	if v.Major >= 21 {
		return 200
	}
	return 100
}

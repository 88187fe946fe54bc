package diagnose

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/bits"
	"regexp"
	"slices"
	"strconv"
	"strings"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
)

// parameters are those of a StorageClass.
type parameters = map[string]string

// parameter is a rule of ceph-csi or of the provisioner sidecar for one parameter of a StorageClass.
type parameter struct {
	name    string
	drivers []csiv1.DriverType
	// required, unless it is nil, reports whether the class must have the parameter.
	required func(all parameters) bool
	// valid is nil if any value but "" will do.
	valid func(value string, all parameters) bool
	// expected continues "set it to".
	expected string
}

var (
	rbd         = []csiv1.DriverType{csiv1.RBDDriver}
	nfs         = []csiv1.DriverType{csiv1.NFSDriver}
	filesystems = []csiv1.DriverType{csiv1.CephFSDriver, csiv1.NFSDriver}
	allDrivers  = slices.Concat(rbd, filesystems)
)

const mapOptions = "options that are separated by commas, with krbd: or nbd: before them if one contains a colon"

// classParameters come from ceph-csi's documentation and its validation of requests.
var classParameters = []parameter{
	{"clusterID", allDrivers, always, nil, "the namespace of the CephCluster, or the status.info.clusterID of a RADOS namespace or subvolume group"},
	{"pool", rbd, unless("topologyConstrainedPools"), nil, "the name of a replicated pool"},
	{"dataPool", rbd, nil, nil, "the name of an erasure-coded pool"},
	{"topologyConstrainedPools", rbd, nil, isPoolList, "a JSON list of objects with poolName and domainSegments"},
	{"imageFeatures", rbd, nil, areFeatures, "a list of layering, exclusive-lock, object-map, fast-diff and deep-flatten, without spaces; " +
		"fast-diff needs object-map, which needs exclusive-lock, and journaling needs exclusive-lock and the mounter rbd-nbd"},
	{"stripeUnit", rbd, with("stripeCount"), matches(`\d+`), "a number of bytes, together with stripeCount"},
	{"stripeCount", rbd, with("stripeUnit"), matches(`\d+`), "a number of objects, together with stripeUnit"},
	{"objectSize", rbd, nil, isPowerOfTwo, "a number of bytes that is a power of two"},
	{"mapOptions", rbd, nil, areMapOptions, mapOptions},
	{"unmapOptions", rbd, nil, areMapOptions, mapOptions},
	{"csi.storage.k8s.io/fstype", rbd, nil, matches(`ext[234]|xfs|btrfs|`), "ext4 or xfs"},
	{"encryptionType", rbd, nil, matches(`block|file`), "block or file"},
	{"encrypted", allDrivers, nil, isBool, `"true" or "false"`},
	{"volumeNamePrefix", allDrivers, nil, nil, "the beginning of the names in Ceph"},
	{"fsName", filesystems, always, nil, "the name of a CephFilesystem"},
	{"mounter", filesystems, nil, matches(`kernel|fuse|`), "kernel or fuse"},
	{"backingSnapshot", filesystems, nil, isBool, `"true" or "false"`},
	{"nfsCluster", nfs, always, nil, "the name of a CephNFS"},
	{"server", nfs, always, nil, "the name or address of the Service of one of the CephNFS's servers"},
	{"secTypes", nfs, nil, matches(`((none|sys|krb5[ip]?)(,|$))*`), "a list of none, sys, krb5, krb5i and krb5p, without spaces"},
}

// reservedParameter matches the parameters with the prefix csi.storage.k8s.io/ that the provisioner accepts.
var reservedParameter = regexp.MustCompile(`/(fstype|((provisioner|controller-(publish|expand|modify)|node-(stage|publish|expand))-)?secret-name(space)?)$`)

// BadParameter is a parameter of a StorageClass that its driver refuses.
type BadParameter struct {
	// Remedy is for Volume.Expand.
	Name, Problem, Remedy string
}

// Parameters returns the parameters of a StorageClass that are missing or invalid. It does not check what they refer to.
func Parameters(driver csiv1.DriverType, all parameters) (bad []BadParameter) {
	for _, rule := range classParameters {
		value, isSet := all[rule.name]
		valid := value != ""
		if rule.valid != nil {
			valid = rule.valid(value, all)
		}

		remedy := "set " + rule.name + " to " + rule.expected + ", {where}"
		switch {
		case !slices.Contains(rule.drivers, driver): // the rule is for other drivers
		case !isSet && rule.required != nil && rule.required(all):
			bad = append(bad, BadParameter{rule.name, "is missing", remedy})
		case isSet && !valid:
			bad = append(bad, BadParameter{rule.name, fmt.Sprintf("is %.80q, which the driver refuses", value), remedy})
		}
	}

	for _, name := range slices.Sorted(maps.Keys(all)) {
		if strings.HasPrefix(name, "csi.storage.k8s.io/") && !reservedParameter.MatchString(name) {
			bad = append(bad, BadParameter{name, "is unknown to the provisioner", "correct its spelling, or leave it out, {where}"})
		}
	}
	return bad
}

// TopologyPools returns the pools in the parameter topologyConstrainedPools, or nil if that is absent or invalid.
func TopologyPools(value string) (names []string) {
	var pools []struct{ PoolName string }
	if json.Unmarshal([]byte(value), &pools) != nil {
		return nil
	}
	for _, p := range pools {
		names = append(names, p.PoolName)
	}
	return names
}

func always(parameters) bool { return true }

func with(other string) func(parameters) bool {
	return func(all parameters) bool { return all[other] != "" }
}

func unless(other string) func(parameters) bool {
	return func(all parameters) bool { return all[other] == "" }
}

func matches(pattern string) func(string, parameters) bool {
	whole := regexp.MustCompile("^(?:" + pattern + ")$")
	return func(value string, _ parameters) bool { return whole.MatchString(value) }
}

func isBool(value string, _ parameters) bool {
	_, err := strconv.ParseBool(value)
	return err == nil
}

func isPowerOfTwo(value string, _ parameters) bool {
	n, err := strconv.ParseUint(value, 10, 64)
	return err == nil && bits.OnesCount64(n) == 1
}

func isPoolList(value string, _ parameters) bool {
	pools := TopologyPools(value)
	return len(pools) > 0 && !slices.Contains(pools, "")
}

func areMapOptions(value string, _ parameters) bool {
	for item := range strings.SplitSeq(value, ";") {
		mounter, _, named := strings.Cut(item, ":")
		if named && !slices.Contains([]string{"krbd", "nbd"}, strings.ToLower(strings.TrimSpace(mounter))) {
			return false
		}
	}
	return true
}

func areFeatures(value string, all parameters) bool {
	needs := map[string]string{
		"layering": "", "exclusive-lock": "", "deep-flatten": "",
		"object-map": "exclusive-lock", "fast-diff": "object-map", "journaling": "exclusive-lock",
	}

	features := strings.Split(value, ",")
	for _, feature := range features {
		other, known := needs[feature]
		lacksOther := other != "" && !slices.Contains(features, other)
		if !known || lacksOther {
			return false
		}
	}
	return !slices.Contains(features, "journaling") || all["mounter"] == "rbd-nbd"
}

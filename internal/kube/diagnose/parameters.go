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
	"github.com/castellan-storage/castellan/internal/advice"
)

// parameters are the parameters of a StorageClass, by name.
type parameters = map[string]string

// parameter is a rule of ceph-csi or of the provisioner sidecar for one parameter of a StorageClass.
type parameter struct {
	name    string
	drivers []csiv1.DriverType
	// required reports whether the class must have the parameter. nil means that the parameter is optional.
	required func(all parameters) bool
	// valid checks a value that is set. nil accepts any value but "".
	valid func(value string, all parameters) bool
	// expected describes the valid values. It continues the phrase "set it to".
	expected advice.Text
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
	{name: "clusterID", drivers: allDrivers, required: always,
		expected: "the namespace of the CephCluster, or the status.info.clusterID of a RADOS namespace or subvolume group"},
	{name: "pool", drivers: rbd, required: unlessSet("topologyConstrainedPools"), expected: "the name of a replicated pool"},
	{name: "dataPool", drivers: rbd, expected: "the name of an erasure-coded pool"},
	{name: "topologyConstrainedPools", drivers: rbd, valid: isPoolList, expected: "a JSON list of objects with poolName and domainSegments"},
	{name: "imageFeatures", drivers: rbd, valid: areFeatures,
		expected: "a list of layering, exclusive-lock, object-map, fast-diff and deep-flatten, without spaces; " +
			"fast-diff needs object-map, which needs exclusive-lock, and journaling needs exclusive-lock and the mounter rbd-nbd"},
	{name: "stripeUnit", drivers: rbd, required: ifSet("stripeCount"), valid: matches(`\d+`), expected: "a number of bytes, together with stripeCount"},
	{name: "stripeCount", drivers: rbd, required: ifSet("stripeUnit"), valid: matches(`\d+`), expected: "a number of objects, together with stripeUnit"},
	{name: "objectSize", drivers: rbd, valid: isPowerOfTwo, expected: "a number of bytes that is a power of two"},
	{name: "mapOptions", drivers: rbd, valid: areMapOptions, expected: mapOptions},
	{name: "unmapOptions", drivers: rbd, valid: areMapOptions, expected: mapOptions},
	{name: "csi.storage.k8s.io/fstype", drivers: rbd, valid: matches(`ext[234]|xfs|btrfs|`), expected: "ext4 or xfs"},
	{name: "encryptionType", drivers: rbd, valid: matches(`block|file`), expected: "block or file"},
	{name: "encrypted", drivers: allDrivers, valid: isBool, expected: `"true" or "false"`},
	{name: "volumeNamePrefix", drivers: allDrivers, expected: "the beginning of the names in Ceph"},
	{name: "fsName", drivers: filesystems, required: always, expected: "the name of a CephFilesystem"},
	{name: "mounter", drivers: filesystems, valid: matches(`kernel|fuse|`), expected: "kernel or fuse"},
	{name: "backingSnapshot", drivers: filesystems, valid: isBool, expected: `"true" or "false"`},
	{name: "nfsCluster", drivers: nfs, required: always, expected: "the name of a CephNFS"},
	{name: "server", drivers: nfs, required: always, expected: "the name or address of the Service of one of the CephNFS's servers"},
	{name: "secTypes", drivers: nfs, valid: matches(`((none|sys|krb5[ip]?)(,|$))*`), expected: "a list of none, sys, krb5, krb5i and krb5p, without spaces"},
}

// reservedParameter matches the parameters with the prefix csi.storage.k8s.io/ that the provisioner accepts.
var reservedParameter = regexp.MustCompile(`/(fstype|((provisioner|controller-(publish|expand|modify)|node-(stage|publish|expand))-)?secret-name(space)?)$`)

// BadParameter is a parameter of a StorageClass that its driver refuses.
type BadParameter struct {
	Name, Problem string
	// Remedy has names in braces, so pass it to Volume.Fill.
	Remedy advice.Remedy
}

// Parameters returns the parameters of a StorageClass that are missing or invalid. It does not check what they refer to.
func Parameters(driver csiv1.DriverType, all parameters) (bad []BadParameter) {
	for _, rule := range classParameters {
		value, isSet := all[rule.name]
		valid := value != ""
		if rule.valid != nil {
			valid = rule.valid(value, all)
		}

		remedy := advice.Do("set %s to %s, {where}", rule.name, rule.expected)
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
			bad = append(bad, BadParameter{name, "is unknown to the provisioner", do("correct its spelling, or leave it out, {where}")})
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

func ifSet(other string) func(parameters) bool {
	return func(all parameters) bool { return all[other] != "" }
}

func unlessSet(other string) func(parameters) bool {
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

// areMapOptions accepts values such as "krbd:a,b;nbd:c". Whatever precedes the first colon of a part must name a mounter.
func areMapOptions(value string, _ parameters) bool {
	for item := range strings.SplitSeq(value, ";") {
		mounter, _, named := strings.Cut(item, ":")
		if named && !slices.Contains([]string{"krbd", "nbd"}, strings.ToLower(strings.TrimSpace(mounter))) {
			return false
		}
	}
	return true
}

// areFeatures accepts a list of known image features, in which each feature has the one that it depends on.
func areFeatures(value string, all parameters) bool {
	prerequisites := map[string]string{
		"layering": "", "exclusive-lock": "", "deep-flatten": "",
		"object-map": "exclusive-lock", "fast-diff": "object-map", "journaling": "exclusive-lock",
	}

	features := strings.Split(value, ",")
	for _, feature := range features {
		prerequisite, known := prerequisites[feature]
		lacksPrerequisite := prerequisite != "" && !slices.Contains(features, prerequisite)
		if !known || lacksPrerequisite {
			return false
		}
	}
	return !slices.Contains(features, "journaling") || all["mounter"] == "rbd-nbd"
}

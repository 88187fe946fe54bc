package layout

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/version"
)

// releaseTag captures the version in the last element of an image.
var releaseTag = regexp.MustCompile(`^[^:@]+:(v?\d+\.\d+\.\d+)`)

// releaseOf returns the version in an image's tag, or nil.
func releaseOf(image string) *version.Version {
	m := releaseTag.FindStringSubmatch(path.Base(image))
	if m == nil {
		return nil
	}
	v, _ := version.ParseGeneric(m[1]) // nil if a number is out of range
	return v
}

// OlderRelease reports whether the tags of two images are versions, and the first is the lower.
func OlderRelease(image, than string) bool {
	older, newer := releaseOf(image), releaseOf(than)
	return older != nil && newer != nil && older.LessThan(newer)
}

// SkippedReleases returns the minor releases between those of two images, such as "v3.16". It returns nothing if a
// tag is not a version, or if the major versions differ.
func SkippedReleases(from, to string) (skipped []string) {
	older, newer := releaseOf(from), releaseOf(to)
	if older == nil || newer == nil || older.Major() != newer.Major() {
		return nil
	}
	for minor := older.Minor() + 1; minor < newer.Minor(); minor++ {
		skipped = append(skipped, fmt.Sprintf("v%d.%d", newer.Major(), minor))
	}
	return skipped
}

// retiredFlag is an argument that a former operator passed, and that a program no longer takes.
type retiredFlag struct {
	// image is the key of the program's image, and since the first release without the flag.
	image, since string
	// prefix is how the argument begins.
	prefix string
	// advice tells the user, in the warning, why the flag is not needed.
	advice string
}

// retiredFlags follow from the programs' release notes. An adopted Driver has them in containerExtraArgs, where they
// would stop its containers once it gets newer images.
var retiredFlags = []retiredFlag{
	{image: ImagePlugin, since: "3.17", prefix: "--setmetadata", advice: "metadata is always written"},
	{image: ImageProvisioner, since: "6.2", prefix: "--feature-gates=HonorPVReclaimPolicy=true", advice: "the feature is always on"},
	{image: ImageSnapshotter, since: "8.2", prefix: "--enable-volume-group-snapshots", advice: "for group snapshots, set snapshotPolicy"},
	{image: ImageAddons, since: "0.15", prefix: "--v=0", advice: "it is the default"},
}

// dropRetiredFlags removes the arguments that the pods' images no longer take, and returns a warning for each.
func (d driver) dropRetiredFlags(pods ...*corev1.PodSpec) (warnings []string) {
	for _, flag := range retiredFlags {
		image := d.Images[flag.image]
		if release := releaseOf(image); release == nil || release.LessThan(version.MustParseGeneric(flag.since)) {
			continue
		}

		retired := func(arg string) bool { return strings.HasPrefix(arg, flag.prefix) }
		dropped := false
		for _, pod := range pods {
			for i, c := range pod.Containers {
				if c.Image == image && slices.ContainsFunc(c.Args, retired) {
					pod.Containers[i].Args = slices.DeleteFunc(c.Args, retired)
					dropped = true
				}
			}
		}
		if dropped {
			warnings = append(warnings, fmt.Sprintf("%s is not passed to %s (%s): remove it from containerExtraArgs", flag.prefix, image, flag.advice))
		}
	}
	return warnings
}

// outdated reports whether the image of ceph-csi is known to be older than the chart's RBAC assumes.
func (d driver) outdated() bool {
	release := releaseOf(d.Images[ImagePlugin])
	return release != nil && release.Major() == 3 && release.Minor() < 17
}

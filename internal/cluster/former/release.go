package former

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
)

// Release is the minor version of a Rook 1.x. Zero means unknown, as for a development build.
type Release int

// Castellan adopts the clusters of Rook releases from Oldest to Newest.
const (
	Oldest Release = 14
	Newest Release = 21
)

// VersionLabel on a daemon's Deployment is the version of the operator that wrote it last.
const VersionLabel = "rook-version"

var versionPattern = regexp.MustCompile(`^v?1\.(\d{1,3})\.\d`)

func parseRelease(version string) Release {
	match := versionPattern.FindStringSubmatch(version)
	if match == nil {
		return 0
	}
	minor, _ := strconv.Atoi(match[1]) // it has at most three digits
	return Release(minor)
}

// ReleaseOf returns the Rook release that wrote a daemon's Deployment. It returns 0 once Castellan has adopted the Deployment.
func ReleaseOf(d *appsv1.Deployment) Release {
	if adopted(d) {
		return 0
	}
	return parseRelease(d.Labels[VersionLabel])
}

func adopted(d *appsv1.Deployment) bool { return d.Labels[names.OwnedLabel] != "" }

// ReleaseOfImage returns the release that an image's tag suggests. A mirror may use any tag, so prefer ReleaseOf.
func ReleaseOfImage(image string) Release {
	name, _, _ := strings.Cut(image, "@")
	return parseRelease(name[strings.LastIndex(name, ":")+1:])
}

// String returns, for example, "1.17".
func (r Release) String() string { return fmt.Sprintf("1.%d", int(r)) }

// Before reports whether r is known to be older than other.
func (r Release) Before(other Release) bool { return r != 0 && r < other }

// Refusal returns why the release cannot be adopted and what to do first, or "".
func (r Release) Refusal() string {
	switch {
	case r.Before(Oldest):
		return fmt.Sprintf("Rook %s is too old; upgrade to Rook %s first, one minor release at a time", r, Oldest)
	case r > Newest:
		return fmt.Sprintf("Rook %s is newer than %s, the last that this Castellan knows; use a newer Castellan", r, Newest)
	}
	return ""
}

// CephRefusal returns why a cluster with a Ceph version ("17.2.7-0") cannot be adopted and what to do first, or "".
func CephRefusal(version string) string {
	v, err := release.ParseLabel(version)
	if err != nil || v.IsZero() || v.AtLeast(release.Minimum()) {
		return ""
	}
	return fmt.Sprintf("Ceph %s is too old; have Rook upgrade it to %s or newer first", v, release.Minimum())
}

// Unadoptable returns why the cluster in a namespace must be left to Rook, or "". It judges the Rook and Ceph versions in the
// labels of the mons' Deployments. One mon that is adoptable or adopted is enough, so that a leftover Deployment of an old
// release cannot block the adoption. live must not be a cache.
func Unadoptable(ctx context.Context, live client.Reader, namespace string) (string, error) {
	mons, err := kube.List(ctx, live, &appsv1.DeploymentList{}, client.InNamespace(namespace), client.MatchingLabels{"app": names.Mon.App()})
	if err != nil {
		return "", fmt.Errorf("listing the mons in namespace %s: %w", namespace, err)
	}

	refusal := ""
	for i := range mons.Items {
		mon := &mons.Items[i]
		refusal = cmp.Or(ReleaseOf(mon).Refusal(), CephRefusal(mon.Labels[names.CephVersionLabel]))
		if refusal == "" || adopted(mon) {
			return "", nil
		}
	}
	return refusal, nil
}

// WithImpliedSettings returns a copy of the operator settings, plus those that preserve the behavior of the release where
// today's default differs. A setting that is given wins.
func (r Release) WithImpliedSettings(settings map[string]string) map[string]string {
	all := map[string]string{}
	if r.Before(20) {
		all["ROOK_DELETE_UNUSED_CRUSH_RULES"] = "false"
	}
	maps.Copy(all, settings)
	return all
}

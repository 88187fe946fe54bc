package dryrun

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strings"

	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/release"
)

// versionInTag matches tags such as v20, v20.2, 20.2.4 and v20.2.4-20260101, with or without a digest.
var versionInTag = regexp.MustCompile(`:(?:v(\d\d)|v?(\d\d)\.([012])(?:\.(\d+))?)(?:[-_+@][^/]*)?$`)

// stableMinor is the minor version of Ceph's stable releases.
const stableMinor = "2"

// latestPatch is the patch version that is assumed for a floating tag such as v20, which always points to the latest patch release.
const latestPatch = "999"

// guessVersion returns the version that an image's tag suggests, or zero.
func guessVersion(image string) release.Version {
	match := versionInTag.FindStringSubmatch(image)
	if match == nil {
		return release.Version{}
	}

	major := cmp.Or(match[1], match[2]) // the first is from a tag without a minor version
	minor := cmp.Or(match[3], stableMinor)
	patch := cmp.Or(match[4], latestPatch)
	version, _ := release.ParseLabel(fmt.Sprintf("%s.%s.%s-0", major, minor, patch))
	return version
}

// maskLatestPatch turns 20.2.999 into 20.2.x in a message.
func maskLatestPatch(message string) string {
	return strings.ReplaceAll(message, "."+latestPatch, ".x")
}

// assumeImage predicts the outcome of a new Ceph image. The operator would run the image in a Job to learn its version; a dry
// run guesses the version from the tag. Unless that version is refused, assumeImage adds the upgrade to the preview, and
// records the image and the version in the status of cl, so that the controllers plan with them.
func (r *run) assumeImage(ctx context.Context, cl *cephv1.CephCluster) error {
	current := cl.Status.CephVersion
	image := pods.DesiredImage(cl)
	if current == nil || current.Image == image {
		for _, defect := range pods.KnownDefects(cl) {
			note(&r.out.Warnings, "%s: %s", kit.Name(cl), defect)
		}
		return nil
	}

	// If the tag names no version, the image is taken to have the present one.
	from, _ := release.ParseLabel(current.Version)
	guessed := guessVersion(image)
	to := cmp.Or(guessed, from)

	ctx = kit.WithRequest(ctx, kit.Request{Now: cmp.Or[clock.PassiveClock](r.deps.Env.Clock, clock.RealClock{}).Now()})
	outlook, err := controller.JudgeImage(ctx, r.deps, cl, to)
	if err != nil {
		return fmt.Errorf("checking the image of %s: %w", kit.Name(cl), err)
	}
	if outlook.Unused {
		return nil
	}
	if outlook.Refusal != nil && !guessed.IsZero() {
		note(&r.out.Refused, "%s, judging by the image's tag: %s", kit.Name(cl), maskLatestPatch(outlook.Refusal.Error()))
		return nil
	}

	upgrade := remote.Upgrade{Cluster: kit.Name(cl), From: from.String(), Health: outlook.Health, NoReturn: outlook.NoReturn}
	if !guessed.IsZero() {
		upgrade.To = maskLatestPatch(to.String())
		for _, w := range outlook.Warnings {
			note(&r.out.Warnings, "%s: %s", kit.Name(cl), maskLatestPatch(w))
		}
	}

	if to.Major > from.Major && !cl.Spec.IsExternal() {
		upgrade.Afterwards = append(upgrade.Afterwards, "the operator runs `ceph osd require-osd-release "+to.Codename()+"` once every OSD has run the new release")
	}
	if !from.Has(release.AES256K) && to.Has(release.AES256K) && !cl.Spec.IsExternal() {
		upgrade.Afterwards = append(upgrade.Afterwards, "Ceph reports HEALTH_ERR until you rotate the daemons' keys to aes256k, which restarts them once more")
		if err := r.warnOfSignatures(ctx, cl); err != nil {
			return err
		}
	}

	r.out.Upgrades = append(r.out.Upgrades, upgrade)

	cl.Status.CephVersion.Image = image
	cl.Status.CephVersion.Version = to.Label()
	note(&r.out.Unforeseen, "image %s has not been run: the operator first checks that it starts, and which version it really has", image)
	return nil
}

// warnOfSignatures warns a multisite cluster before an upgrade to 19.2.6, 20.2.4 or later, whose gateways reject the requests of older ones.
func (r *run) warnOfSignatures(ctx context.Context, cl *cephv1.CephCluster) error {
	zones, err := kube.List(ctx, r.deps.Access.Live, &cephv1.CephObjectZoneList{}, client.InNamespace(cl.Namespace))
	if err != nil {
		return fmt.Errorf("listing the zones of %s: %w", kit.Name(cl), err)
	}
	if len(zones.Items) > 0 {
		note(&r.out.Warnings, "%s: upgraded gateways reject the requests of other zones unless rgw_sigv4_insecure is set before the upgrade; "+
			"see "+names.DocsURL+"guides/object-multisite.md", kit.Name(cl))
	}
	return nil
}

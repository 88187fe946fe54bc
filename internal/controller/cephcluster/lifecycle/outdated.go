package lifecycle

import (
	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
)

// releaseOldCondition returns the condition that warns of a release without maintenance.
func releaseOldCondition(v release.Version) kit.Condition {
	warning := release.Outdated(v)
	if warning == "" {
		return kit.Reporting(names.ConditionCephReleaseOld)
	}
	return kit.Reporting(names.ConditionCephReleaseOld, cephv1.Problem{
		Reason: "EndOfLife", Severity: cephv1.Warning, Message: warning, Remedy: advice.See("operations/upgrading.md"),
	})
}

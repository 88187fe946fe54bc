package lifecycle

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
)

// releaseOldCondition returns the condition that warns of a release without maintenance.
func releaseOldCondition(v release.Version) kit.Condition {
	c := kit.Condition{Type: names.ConditionCephReleaseOld, Message: release.Outdated(v)}
	if c.Message != "" {
		c.Status = metav1.ConditionTrue
		c.Reason = "EndOfLife"
	}
	return c
}

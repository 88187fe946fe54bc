package kit

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// An annotation or label that this release does not know may ask for data to be kept. So it is reported, and nothing destroys
// the data of its object until it is gone. Fences, failovers and revocations never ask this file.

// ReasonUnknownKey is the reason of the warning about such a key, and of the wait that it causes.
const ReasonUnknownKey = "UnknownKey"

// UnknownKeys returns a warning for each of the names.UnknownKeys of obj. kit reports those of a primary resource itself.
func UnknownKeys(obj Object) (warnings []cephv1.Problem) {
	for _, key := range names.UnknownKeys(obj) {
		message := fmt.Sprintf("the %s of %s is not known, and has no effect", key, Name(obj))

		// The removal comes last, because it lets a destruction go ahead that the key may have been meant to prevent.
		remedy := advice.Do("first set the key that was meant, if there is one")
		if meant := key.Resembles; meant.Name != "" {
			message += fmt.Sprintf("; did you mean the %s?", meant)
			remedy = advice.Do("if the %s %s was meant, set it first", meant.Type, meant.Name)
		}
		remedy = remedy.Guide("reference/annotations.md#unknown-keys").
			Then("then remove the unknown key, also in Git, which lets a waiting deletion destroy the object's data")

		verb := map[names.KeyType]string{names.Annotation: "annotate", names.Label: "label"}[key.Type]
		remove := advice.Format("%s %s %s %s-", verb, strings.ToLower(KindOf(obj)), obj.GetName(), key.Name)
		if namespace := obj.GetNamespace(); namespace != "" {
			remedy = remedy.Kubectl(namespace, "%s", remove)
		} else {
			remedy = remedy.Command("kubectl %s", remove)
		}

		warnings = append(warnings, cephv1.Problem{Reason: ReasonUnknownKey, Severity: cephv1.Warning, Message: message, Remedy: remedy})
	}
	return warnings
}

// HoldDestruction returns the wait that must take the place of any step which destroys the data of obj, or nil. Plan that step
// with IfStillPlanned or with the resourceVersion of obj, so that a key that was just set counts too. For the teardown of a
// primary resource, set Options.Destroys instead.
func HoldDestruction(obj Object) *Wait {
	warnings := UnknownKeys(obj)
	if len(warnings) == 0 {
		return nil
	}

	// A watch reports the removal of the key, so there is no need to poll often.
	hold := &Wait{Problem: warnings[0], For: 10 * time.Minute, BlocksDeletion: true}
	hold.Severity = cephv1.Blocked
	hold.Message = "no data is destroyed while " + hold.Message
	return hold
}

// CheckDestruction is HoldDestruction for a command of the plugin.
func CheckDestruction(obj Object) error {
	if hold := HoldDestruction(obj); hold != nil {
		return errors.New(hold.Problem.String())
	}
	return nil
}

// holdTeardown is HoldDestruction for a primary resource whose teardown destroys data. It reads the resource live.
func (p *run) holdTeardown(ctx context.Context) (*Wait, error) {
	if p.opt.Destroys == nil || !p.opt.Destroys(p.obj) {
		return nil, nil
	}

	live := p.ctl.New()
	if _, err := kube.Get(ctx, p.env.Live, p.key, live); err != nil {
		return nil, fmt.Errorf("reading the annotations and labels of %s: %w", Name(p.obj), err)
	}
	return HoldDestruction(live), nil
}

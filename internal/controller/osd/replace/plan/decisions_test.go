package plan_test

import (
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

// facts is what a row of testdata/decisions.txt can set: the State of osd.5, and the inputs of other functions than Next.
type facts struct {
	plan.State
	// Ask selects the function to call. If it is "", that is Next.
	Ask string
	// Other is the set to compare with, Value the value of a request annotation, and Deployment that of osd.5.
	Other      *plan.Set
	Value      string
	Deployment appsv1.Deployment
}

func TestDecisions(t *testing.T) {
	decisiontest.Run(t, "testdata/decisions.txt", decisiontest.Table[facts]{
		Names: map[string]any{
			"Remove":          spec.Remove,
			"Migrate":         spec.Migrate,
			"AcceptLoss":      spec.AcceptLoss,
			"OneCopyFewer":    spec.OneCopyFewer,
			"Safe":            plan.Safe,
			"Unsafe":          plan.Unsafe,
			"Confirmed":       plan.ConfirmedAbandon,
			"Wrong":           plan.WrongAbandon,
			"1000M":           uint64(1000 << 20),
			"1928M":           uint64(1928 << 20),
			"AwaitingRoom":    spec.AwaitingRoom,
			"MayWork":         plan.MayWork,
			"NodeAway":        plan.NodeAway,
			"Dead":            plan.Dead,
			"Running":         plan.Running,
			"Succeeded":       plan.Succeeded,
			"Expired":         plan.Expired,
			"Failed":          plan.Failed,
			"Retry":           plan.Retry,
			"Terminating":     plan.Terminating,
			"Stale":           plan.Stale,
			"replaceDisk":     spec.Confirmation(5),
			"replaceMetadata": spec.MetadataConfirmation(5),
			"acceptLoss":      spec.AcceptLoss.Added(spec.MetadataConfirmation(5)),
		},
		Decide: func(f *facts) string {
			s := f.State
			s.Namespace = "ns"
			switch f.Ask {
			case "Parse":
				_, err := plan.ParseSavedState(s.Saved.Encode(), 5)
				return decisiontest.Wait(nil, err)
			case "Disks":
				request := s.Saved.Pending("")
				return fmt.Sprintf("disks | pull %s; of size %d; metadata %t; database %t; data on %q; leftovers %v",
					s.Saved.DescribeDisk(), request.Old.Size, request.Metadata, request.DBLV, s.Saved.DataDevice(), s.Saved.LeftoverLVs())
			case "Weight":
				if weight, differs := s.Saved.Weight(s.CrushWeight, s.Bytes); differs {
					return fmt.Sprint(weight)
				}
				return "unchanged"
			case "Set":
				return fmt.Sprint("remaining ", s.Remaining(), ", shares ", s.Shares())
			case "Same":
				return fmt.Sprint(s.Saved.Set.Same(f.Other))
			case "Requested":
				kind := s.Saved.Set.Kind
				return fmt.Sprint(kind.Annotation(), " ", kind.Requested(map[string]string{kind.Annotation(): f.Value}, 5))
			case "Pending":
				if s.Saved != nil {
					f.Deployment.Annotations[names.ReplacementStateAnnotation] = s.Saved.Encode()
				}
				pending := plan.PendingByNode(map[int]*appsv1.Deployment{5: &f.Deployment})["n1"]
				return fmt.Sprintf("%d | %+v", len(pending), pending)
			case "OnSameDisk":
				return fmt.Sprint(s.Saved.OnSameDisk(f.Deployment.Annotations))
			case "Claimed":
				return fmt.Sprint(s.Claimed())
			case "LosesData":
				return fmt.Sprint(s.LosesData())
			case "DBSize":
				return fmt.Sprintf("%d MiB, at least %d", s.Saved.DBSize(s.Match.Size)>>20, plan.MinMetadataSize([]plan.SavedState{*s.Saved})>>20)
			case "Poll":
				return plan.DrainPoll(s, plan.Next(s), decisiontest.Now).String()
			}

			action := plan.Next(s)
			summary := string(action.Kind)
			if action.Kind == plan.Wait {
				summary = "wait " + action.Reason
				if action.NeedsPerson() {
					summary = "blocked " + action.Reason
				}
			}
			return fmt.Sprintf("%s | %s: %s", summary, action.Phase, action.String())
		},
	})
}

package view

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

func TestDecisions(t *testing.T) {
	// facts is what a row of the table can set: a View with osd.0, and the inputs of the function to call.
	type facts struct {
		View
		decisiontest.Fault
		// Records are the disks that the nodes report.
		Records []reports.Record
		// Ask selects the function to call. If it is "", that is Sibling, for the first member of Set.
		Ask string
		Set plan.Set
		// Saved is the saved state of osd.0, and Others are those of further OSDs.
		Saved  *plan.SavedState
		Others map[int]*plan.SavedState
		// Safety is the input of NoData, PGs that of Settled, and IDs that of ConsentHolder. List is the reply to pg ls.
		Safety cephosd.Safety
		PGs    pg.Stat
		List   []pg.PG
		IDs    []int

		// CephCluster and Disk are inputs of Failure, and Key is the Secret with an encryption key. Tree and Answer are the
		// replies to osd tree and osd safe-to-destroy.
		CephCluster cephv1.CephCluster
		Disk        wire.Part
		Key         *corev1.Secret
		Tree        cephosd.Tree
		Answer      cephosd.SafeAnswer
	}
	decisiontest.Run(t, "testdata/decisions.txt", decisiontest.Table[facts]{
		Names: map[string]any{
			"acceptLoss":    spec.AcceptLoss.Added(spec.MetadataConfirmation(0)),
			"byUser":        spec.Confirmation(0),
			"bySwap":        spec.AutoReplace,
			"lossOfDisk":    spec.AcceptLoss.Added(spec.Confirmation(0)),
			"prepareJob":    spec.MakeName(0),
			"oneCopyFewer":  spec.OneCopyFewer.Added(spec.Confirmation(0)),
			"oneCopyFewer2": spec.OneCopyFewer.Added(spec.Confirmation(2)),
			"twoHoursAgo":   "2026-11-30T10:00:00Z 0",
			"aMinuteAgo":    "2026-11-30T11:59:00Z 0",
			"ownDisk":       `[{"path":"/dev/sdb","serial":"OWN"}]`,
			"otherDisk":     `[{"path":"/dev/sdb","serial":"OTHER"}]`,
		},
		Decide: func(f *facts) string {
			if deployment := f.Deployments[0]; deployment != nil && f.Saved != nil {
				f.Saved.Record.UUID = f.Saved.UUID
				deployment.Annotations[names.ReplacementStateAnnotation] = f.Saved.Encode()
			}
			for id, saved := range f.Others {
				saved.Record.ID, saved.Record.UUID = id, saved.UUID
				metav1.SetMetaDataAnnotation(&f.Deployments[id].ObjectMeta, names.ReplacementStateAnnotation, saved.Encode())
			}

			f.OSDs = inventory.Rows{}
			f.OSDs.AddDisks(f.Records...)
			f.cache = f.Reader(f.Key)
			list := map[string]any{"pg_ready": true, "pg_stats": f.List}
			f.Cluster.Ceph = f.Ceph(map[string]any{
				"osd tree":            f.Tree,
				"osd safe-to-destroy": f.Answer,
				"pg ls":               list,
				"pg ls-by-osd":        list,
				"pg stat":             decisiontest.PGStat("active+clean"),
			})

			answers := map[plan.Answer]string{plan.Safe: "safe", plan.Unsafe: "needed", plan.Unknown: "unknown"}
			switch osd, _ := f.OSDMap.Find(0); f.Ask {
			case "NoData":
				return fmt.Sprint(NoData(osd, 0, f.Safety))
			case "Settled":
				return fmt.Sprint(Settled(f.PGs))
			case "AnyRuns":
				return fmt.Sprint(f.AnyRuns(f.Set.IDs()))
			case "ConsentHolder":
				return fmt.Sprint(f.ConsentHolder(f.IDs))
			case "Failure":
				f.Now = decisiontest.Now
				f.OSDs.AddCeph(f.OSDMap)
				failure, err := f.Failure(t.Context(), &f.CephCluster, 0, "n1", f.Disk)
				if err != nil {
					return decisiontest.Wait(nil, err)
				}
				summary := map[plan.Liveness]string{
					plan.Undecided: "undecided",
					plan.MayWork:   "may work",
					plan.NodeAway:  "node away",
					plan.Dead:      "dead",
				}[failure.Liveness]
				if failure.Since != nil {
					summary += " for long"
				}
				return summary + " | " + failure.Why.String()
			case "Consent":
				return fmt.Sprintf("%q", f.Consent(f.Set.IDs()))
			case "DataElsewhere":
				answer, why := f.judgePGs(f.List, len(f.List), []int{0})
				return answers[answer] + " | " + why
			case "Ceph":
				f.OSDs.AddCeph(f.OSDMap)
				answer, why := f.DataElsewhere(t.Context(), []int{0})
				return answers[answer] + " | " + why
			}

			sibling := f.Sibling(f.Set.Members[0], &plan.SavedState{Set: &f.Set})
			return fmt.Sprintf("claimed=%t gone=%t running=%t stopped=%t prepared=%t free=%t | %s",
				sibling.Joined, sibling.OldOSDGone, sibling.Running, sibling.Stopped, sibling.Prepared, sibling.MayStartAttempt, sibling.NotJoinedReason)
		},
	})
}

package replace

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"k8s.io/utils/ptr"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/view"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

// tableNames are the values that the tables in testdata refer to by name. The times are values of names.OSDOutSinceAnnotation,
// relative to decisiontest.Now.
var tableNames = map[string]any{
	"confirmed": cephv1.MigrationConfirmation, "autoRemove": spec.AutoRemove, "autoMigrate": spec.AutoMigrate,
	"twoHoursAgo": "2026-11-30T10:00:00Z 0", "aMinuteAgo": "2026-11-30T11:59:00Z 0", "shrink": "spec.storage.storageClassDeviceSets.count<3",
	"autoReplace": spec.AutoReplace, "recordOfSDB": "u0 /dev/sdb", "Dead": plan.Dead, "MayWork": plan.MayWork,
}

// Each row of the table gives the observed OSDs and the CephCluster, and expects the changes that Policy plans.
func TestPlanDecisions(t *testing.T) {
	type facts struct {
		PolicyState
		Cluster cephv1.CephCluster
	}
	decisiontest.Run(t, "testdata/plan.txt", decisiontest.Table[facts]{
		Names: tableNames,
		Decide: func(f *facts) string {
			f.Now = decisiontest.Now
			result := (&Policy{}).Plan(&f.Cluster, f.PolicyState)
			return fmt.Sprintf("%s%s; next in %v; status written: %t", decisiontest.Plan(result), patchedAnnotations(result), result.Next, result.Status != nil)
		},
	})
}

// patchedAnnotations returns the annotations that the first of a plan's changes leaves on its Deployment.
func patchedAnnotations(p kit.Plan) string {
	for _, action := range p.Do {
		if changes, ok := action.(kit.Each); ok {
			return fmt.Sprint("; ", changes[0].(kit.Patch).To.GetAnnotations())
		}
	}
	return ""
}

// Each row of the table gives Kubernetes objects and Ceph's replies, and expects what Policy concludes about osd.0.
func TestObserveDecisions(t *testing.T) {
	// facts is a cluster with osd.0.
	type facts struct {
		decisiontest.Fault
		Cluster    cephv1.CephCluster
		Deployment appsv1.Deployment
		Record     *wire.OSD
		Pod        *corev1.Pod
		Node       *corev1.Node
		Key        *corev1.Secret
		// Failure is the ConfigMap that records a failed pod template.
		Failure *corev1.ConfigMap
		// Map, Tree, Answer and PGs are the replies to osd dump, osd tree, osd safe-to-destroy and pg stat.
		Map    cephosd.Map
		Tree   cephosd.Tree
		Answer cephosd.SafeAnswer
		PGs    string
		// Report is the node's status ConfigMap. Swaps is encoded into it.
		Report *corev1.ConfigMap
		Swaps  wire.Outcome
	}

	stored := childtest.Bootstrapped(t, "ns")
	clusterIdentity, err := identity.Parse(stored[0].(*corev1.Secret).Data)
	if err != nil {
		t.Fatal(err)
	}
	decisiontest.Run(t, "testdata/observe.txt", decisiontest.Table[facts]{
		Names: tableNames,
		Decide: func(f *facts) string {
			f.Map.FSID = cmp.Or(f.Map.FSID, clusterIdentity.FSID)
			if f.Record != nil {
				record, _ := json.Marshal(f.Record)
				f.Deployment.Annotations[names.OSDRecordAnnotation] = string(record)
			}
			if f.Report != nil {
				swaps, _ := json.Marshal(f.Swaps)
				f.Report.Data[reports.SwapsKey] = string(swaps)
			}

			ceph := f.Ceph(map[string]any{"osd dump": f.Map, "osd tree": f.Tree, "osd safe-to-destroy": f.Answer, "pg stat": decisiontest.PGStat(f.PGs)})
			objects := append([]client.Object{&f.Deployment, f.Pod, f.Node, f.Key, f.Failure, f.Report}, stored...)
			policy := Policy{Reader: childtest.Reader(f.Reader(objects...), ceph, pods.Operator{})}
			observed, err := policy.Observe(kit.WithRequest(t.Context(), kit.Request{Now: decisiontest.Now}), &f.Cluster)
			if err != nil {
				return decisiontest.Wait(nil, err)
			}

			if len(observed.OSDs) == 0 {
				return "Ceph is not asked"
			}

			// The summary has a word for each conclusion that applies.
			osd := observed.OSDs[0]
			summary := []string{"osd.0"}
			for _, word := range []struct {
				text    string
				applies bool
			}{
				{text: "intact", applies: osd.Intact},
				{text: "on a ready node", applies: osd.NodeReadySince != nil},
				{text: "excused", applies: osd.Excuse != nil},
				{text: "safe", applies: osd.Safe},
				{text: "to migrate", applies: osd.Migrate},
				{text: "blocked", applies: osd.Blocker != ""},
				{text: "clean", applies: observed.Clean},
				{text: "held", applies: observed.Hold != ""},
				{text: "matched", applies: osd.Swap.Matched != ""},
				{text: "swapped", applies: osd.Swap.Found != nil},
				{text: "disk gone", applies: osd.Liveness == plan.Dead && osd.Since == nil},
			} {
				if word.applies {
					summary = append(summary, word.text)
				}
			}

			detail := ptr.Deref(osd.Excuse, cephv1.Problem{}).String() + observed.Hold
			if found := osd.Swap.Found; found != nil {
				detail += fmt.Sprintf("new disk %q %s", found.Device, osd.Swap.SpecAdvice)
			}
			return strings.Join(summary, ", ") + " | " + detail
		},
	})
}

// Each row of the table says whether the swapped disk of osd.0 may have been pulled in place of that of osd.1.
func TestDoubtsAboutSwaps(t *testing.T) {
	type facts struct {
		OSDs []PolicyOSD
		View view.View
		// Saved is the state of the replacement of osd.1.
		Saved *plan.SavedState
	}
	decisiontest.Run(t, "testdata/doubts.txt", decisiontest.Table[facts]{
		Names: tableNames,
		Decide: func(f *facts) string {
			if f.Saved != nil {
				f.OSDs[1].Deployment.Annotations[names.ReplacementStateAnnotation] = f.Saved.Encode()
			}

			doubtSwaps(f.OSDs, &f.View)
			if doubt := f.OSDs[0].Swap.Found.Doubt; doubt != "" {
				return "in doubt | " + doubt
			}
			return "certain"
		},
	})
}

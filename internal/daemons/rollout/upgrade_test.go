package rollout

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

// The cases are the rows of testdata/upgrade.txt. The outcome is each stage of Upgrade as "type done/total time".
func TestUpgradeDecisions(t *testing.T) {
	type facts struct {
		decisiontest.Fault
		Cluster cephv1.CephCluster
		Daemon  map[string]*appsv1.Deployment
		Pod     *corev1.Pod
		// Ask is "ForNewOSDs" for a row that checks the image which that function chooses.
		Ask string
	}
	decisiontest.Run(t, "testdata/upgrade.txt", decisiontest.Table[facts]{
		Decide: func(f *facts) string {
			var deployments []*appsv1.Deployment
			objects := []client.Object{f.Pod}
			for _, name := range slices.Sorted(maps.Keys(f.Daemon)) {
				d := f.Daemon[name]
				d.Name = name
				deployments = append(deployments, d)
				objects = append(objects, d)
			}
			api := f.Reader(objects...)
			if f.Ask == "ForNewOSDs" {
				c, err := ForNewOSDs(t.Context(), api, podspec.Cluster{CephImage: "new", CephVersion: "20.2.4-0"})
				if err != nil {
					return decisiontest.Wait(nil, err)
				}
				return c.CephImage
			}
			var stages []string
			for _, s := range Upgrade(t.Context(), api, &f.Cluster, deployments, decisiontest.Now) {
				stages = append(stages, fmt.Sprintf("%s %d/%d %v", s.Type, s.Done, s.Done+s.Left, s.Time))
			}
			return cmp.Or(strings.Join(stages, ", "), "none")
		},
	})
}

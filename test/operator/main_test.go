// Package operator_test tests all controllers together, in memory. Its suites share one package,
// because linking the operator takes longer than most of them:
//
//	cluster_*   creation, edits and deletion of a CephCluster, driven by watches
//	diagnose_*  the plugin's why, plan, health and support-bundle
//	edits_*     an edit of each field in the schemas
//	external_*  external clusters, and the export
//	node_*      the removal and reinstallation of a node
//	others      wiring, cost and the structure of the code
//
// The fixtures are clusterRig (cluster_test.go), world (diagnose_world_test.go), externalFixture
// (external_fixture_test.go) and nodeRig (node_fixture_test.go). Time limits in their waits are simulated time.
package operator_test

import (
	"testing"

	"github.com/go-logr/logr"
	"sigs.k8s.io/controller-runtime/pkg/log"
)

func TestMain(m *testing.M) {
	log.SetLogger(logr.Discard())
	m.Run()
}

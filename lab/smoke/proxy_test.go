//go:build lab

package smoke

import (
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/testlab"
)

// checkServicesSurviveFullSync changes a zone label, which makes kube-proxy
// resync all rules within a second, and checks that the rules stay in place.
func checkServicesSurviveFullSync(t *testing.T, lab *testlab.Lab) {
	lab.MustKubectl(t, "label", "node", "node1", "topology.kubernetes.io/zone=a")
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	for range 8 {
		<-tick.C
		rules := lab.MustExec(t, "node1", "nft", "list", "map", "ip", "kube-proxy", "service-ips")
		if !strings.Contains(rules, "default/kubernetes") {
			t.Fatalf("kube-proxy dropped the kubernetes Service:\n%s", rules)
		}
	}
}

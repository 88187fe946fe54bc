package mgr

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
)

func TestMissingModuleBlocksNothing(t *testing.T) {
	cl := &cephv1.CephCluster{}
	cl.Spec.Dashboard.Enabled = true
	cl.Spec.Mgr.Modules = []cephv1.Module{{Name: "rook"}, {Name: "balancer"}}
	var observed Observed
	observed.Stat.Available = true
	if err := json.Unmarshal([]byte(`{"always_on_modules":["balancer"],"disabled_modules":[{"name":"prometheus","can_run":true}]}`), &observed.Modules); err != nil {
		t.Fatal(err)
	}
	var p kit.Plan
	modules(cl, observed, &p)
	if got := fmt.Sprint(p.Do); got != "[enabling mgr module prometheus]" {
		t.Errorf("actions: %s", got)
	}
	if m := p.Conditions[0].Message; !strings.Contains(m, "spec.dashboard.enabled") || !strings.Contains(m, "balancer is always on") || strings.Contains(m, "rook") {
		t.Errorf("condition: %s", m)
	}
	// Once every module of the image is on, Ceph lists none as disabled.
	observed.Modules.Enabled, observed.Modules.Disabled, p = []string{"prometheus"}, nil, kit.Plan{}
	if modules(cl, observed, &p); len(p.Do) > 0 || !strings.Contains(p.Conditions[0].Message, "spec.dashboard.enabled") {
		t.Errorf("%s", p)
	}
}

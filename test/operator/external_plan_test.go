package operator_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/operator/dryrun"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/test/lib/operator"
)

// The plan judges the Ceph image of an external cluster only if the operator would run it.
func TestPlanOfAnImage(t *testing.T) {
	f := importedFixture(t)
	r := f.Reader()
	r.Dial = f.dial
	deps := operator.Parts{Access: r, Operator: r.Operator, Settings: r.Settings}.Deps(kit.Env{Client: f.Client, Live: f.Client})
	planner := &dryrun.Planner{Deps: deps, Controllers: controller.Ceph}
	plan := func(tag string) remote.Preview {
		cl := cluster()
		must(0, f.Client.Get(t.Context(), client.ObjectKeyFromObject(cl), cl))
		cl.SetGroupVersionKind(cephv1.SchemeGroupVersion.WithKind("CephCluster"))
		cl.Spec.CephVersion.Image = "quay.io/ceph/ceph:" + tag
		cl.Spec.DataDirHostPath = "/var/lib/rook"
		return must(planner.Preview(t.Context(), []json.RawMessage{must(json.Marshal(cl))}))
	}

	// The Helm chart always sets an image. Without the admin key, nothing runs it.
	f.play(childtest.Create(cluster()), connected())
	if p := plan("v20.2.5"); len(p.Upgrades)+len(p.Refused)+len(p.Failed) > 0 || strings.Contains(fmt.Sprint(p.Unforeseen), "image") {
		t.Errorf("plan = %+v, want nothing about an image that is not run", p)
	}

	f.play(f.importAdmin(), connected())
	if p := plan("v20.2.5"); !strings.Contains(fmt.Sprint(p.Refused), "newer than the provider") {
		t.Errorf("plan = %+v, want an image that is newer than the provider to be refused", p)
	}
	if p := plan("v20.2.4"); len(p.Upgrades) != 1 || len(p.Refused)+len(p.Failed) > 0 {
		t.Errorf("plan = %+v, want one upgrade, to the provider's version", p)
	}
}

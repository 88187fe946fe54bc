package backups

import (
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/kubernetes/scheme"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

func TestFingerprintChangesWhenAMonJoins(t *testing.T) {
	kinds := runtime.NewScheme()
	utilruntime.Must(scheme.AddToScheme(kinds))
	utilruntime.Must(cephv1.AddToScheme(kinds))
	store, err := kittest.NewStore(kinds)
	if err != nil {
		t.Fatal(err)
	}

	c := &Controller{Cache: store.Client()}
	fingerprint := func(joined ...string) string {
		cluster := access.Cluster{Object: &cephv1.CephCluster{}}
		cluster.List.Joined = joined
		sum, err := c.fingerprint(t.Context(), cluster, settingsWith())
		if err != nil {
			t.Fatal(err)
		}
		return sum
	}

	if fingerprint("a", "b") == fingerprint("a", "b", "c") {
		t.Error("a backup whose monmap lacks mon c counts as current")
	}
}

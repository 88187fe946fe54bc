package metrics

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// Of three volumes, only one is in this cluster's pool "p". It gets a series once that pool has image statistics.
func TestVolumeInfo(t *testing.T) {
	scheme := runtime.NewScheme()
	must(t, errors.Join(corev1.AddToScheme(scheme), cephv1.AddToScheme(scheme), csiv1.AddToScheme(scheme)))
	volume := func(name, clusterID, pool string) *corev1.PersistentVolume {
		pv := &corev1.PersistentVolume{Name: name}
		pv.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "shop", Name: "data"}
		pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: "rbd.csi.ceph.com", VolumeAttributes: map[string]string{"clusterID": clusterID, "pool": pool, "imageName": "i"}}
		return pv
	}

	pool := &cephv1.CephBlockPool{Namespace: "ceph", Name: "p"}
	tenant := &csiv1.ClientProfile{Namespace: "operator", Name: "tenant"}
	tenant.Spec.CephConnectionRef.Name = "ceph"
	tenant.Spec.Rbd = &csiv1.RbdConfigSpec{RadosNamespace: new("t")}
	store, err := kittest.NewStore(scheme, pool, tenant, volume("pv", "tenant", "p"), volume("other-pool", "ceph", "q"), volume("other-cluster", "theirs", "p"))
	must(t, err)

	synctest.Test(t, func(t *testing.T) {
		lists := 0 // of PersistentVolumes
		var failure error
		registry := prometheus.NewPedanticRegistry()
		registry.MustRegister(&Volumes{Cache: store.Client(), OperatorNamespace: "operator", Live: store.Failing(func(_, kind string, _ kit.Key) error {
			if kind == "PersistentVolume" {
				lists++
			}
			return failure
		})})

		// expect scrapes twice, because a scrape only starts a listing, whose result the next scrape gets.
		expect := func(wantLists int, want string) {
			t.Helper()
			_, err := registry.Gather()
			synctest.Wait()
			families, again := registry.Gather()
			must(t, errors.Join(err, again))
			got := ""
			for _, f := range families {
				for _, m := range f.Metric {
					for _, l := range m.Label {
						got += fmt.Sprint(l.GetName(), "=", l.GetValue(), " ")
					}
				}
			}
			if got != want || lists != wantLists {
				t.Errorf("got %q after %d lists, want %q after %d", got, lists, want, wantLists)
			}
		}

		// Without image statistics, no volumes are listed.
		expect(0, "")

		pool.Spec.EnableRBDStats = true
		must(t, store.Client().Update(t.Context(), pool))
		const series = "cluster_namespace=ceph image=i persistentvolume=pv persistentvolumeclaim=data pool=p pvc_namespace=shop rados_namespace=t "
		expect(1, series)

		// The listing is reused for five minutes, so a deleted volume stays.
		must(t, store.Client().Delete(t.Context(), volume("pv", "", "")))
		expect(1, series)

		// A failed listing keeps the previous series.
		failure = errors.New("injected")
		time.Sleep(6 * time.Minute)
		expect(1, series)

		// The next successful listing drops the deleted volume.
		failure = nil
		time.Sleep(6 * time.Minute)
		expect(2, "")
	})
}

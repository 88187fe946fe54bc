package block

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/tool"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/pools"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

type acts = []kittest.Act

// newFixture has six ssd OSDs on three hosts, and three hdd OSDs on three more.
func newFixture(t testing.TB) *childtest.Fixture {
	f := childtest.New(t, DefinePool, DefineNamespace, DefineHousekeeping)
	for _, host := range []string{"h0", "h1", "h2"} {
		f.Ceph.AddOSD(cephtest.OSDSpec{Host: host, Class: "hdd"})
	}
	for name, value := range map[string]string{"mon_allow_pool_delete": "true", "mon_allow_pool_size_one": "true", "osd_pool_default_pg_num": "4"} {
		if err := config.Set("global", name, value, false).Do(t.Context(), f.Ceph); err != nil {
			t.Fatal(err)
		}
	}
	return f
}

// withCrashes runs acts with a crash at every effect.
func withCrashes(t *testing.T, all ...kittest.Act) {
	t.Helper()
	kittest.Run(t, kittest.Scenario{World: func(t testing.TB) *kittest.World { return newFixture(t).World }, Acts: all, Settle: 12 * time.Second})
}

// play runs acts once on a new fixture. After each act, the controllers run until they are idle.
func play(t *testing.T, all ...kittest.Act) {
	t.Helper()
	playFor(t, newFixture(t), 12*time.Second, all...)
}

// playFor is like play, with the given fixture and the given time for the controllers to settle.
func playFor(t *testing.T, f *childtest.Fixture, settle time.Duration, all ...kittest.Act) {
	t.Helper()
	s := kittest.Scenario{World: func(testing.TB) *kittest.World { return f.World }, Acts: all, Settle: settle}
	if _, err := kittest.Play(t, s, 0, kittest.Before); err != nil {
		t.Fatal(err)
	}
}

// scenario has the changes to make before the pool is reconciled, and the checks to run after that.
type scenario struct{ before, after acts }

// reconcilePool runs s.before, reconciles the pool p four times, and then runs s.after. It is for cases
// in which the reconcile keeps failing, which play would report as an error.
func reconcilePool(t *testing.T, f *childtest.Fixture, s scenario) {
	t.Helper()
	do := func(all acts) {
		for _, a := range all {
			if err := a.Do(t.Context(), f.World); err != nil {
				t.Fatalf("%s: %v", a.Name, err)
			}
		}
	}

	do(s.before)
	r := DefinePool(f.Reader()).Reconciler(kit.Env{Client: f.Client})
	for range 4 {
		_, _ = r.Reconcile(logr.NewContext(t.Context(), logr.Discard()), reconcile.Request{Namespace: childtest.Namespace, Name: "p"})
	}
	do(s.after)
}

const (
	// Common specs of pools, for blockPool and setSpec.
	size3 = "replicated: {size: 3}"
	ec21  = "erasureCoded: {dataChunks: 2, codingChunks: 1}"
)

// parse builds an object of any kind from its name and the inside of its spec, in YAML's flow style.
func parse[T any](name, spec string) *T {
	obj := new(T)
	if err := yaml.UnmarshalStrict(fmt.Appendf(nil, "{metadata: {name: %q, namespace: %s}, spec: {%s}}", name, childtest.Namespace, spec), obj); err != nil {
		panic(err)
	}
	return obj
}

func blockPool(name, spec string) *cephv1.CephBlockPool {
	return parse[cephv1.CephBlockPool](name, spec)
}

func setSpec(p *cephv1.CephBlockPool, spec string) kittest.Act {
	return childtest.Edit(p, func(p *cephv1.CephBlockPool) { p.Spec = blockPool("", spec).Spec })
}

// force sets the annotation that lets a deletion destroy data.
func force(obj kit.Object) kittest.Act {
	return childtest.Edit(obj, func(obj kit.Object) { obj.SetAnnotations(map[string]string{names.ForceDeletionAnnotation: "True"}) })
}

func ready(obj kit.Object) kittest.Act { return childtest.Expect(obj, "Ready", kit.ReasonSucceeded) }

// blocked expects the deletion of obj to be blocked for reason, with all words in the message.
func blocked(obj kit.Object, reason string, words ...string) kittest.Act {
	return childtest.Expect(obj, "DeletionIsBlocked", reason, words...)
}

// volume returns the RBD PersistentVolume pv-<clusterID>. attribute is the one that names the pool: pool or dataPool.
func volume(clusterID, attribute, poolName string) *corev1.PersistentVolume {
	pv := &corev1.PersistentVolume{Name: "pv-" + clusterID}
	pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{
		Driver:           "rook-ceph.rbd.csi.ceph.com",
		VolumeAttributes: map[string]string{"clusterID": clusterID, attribute: poolName},
	}
	return pv
}

func inCeph(name string, do func(context.Context, *cephtest.Cluster) error) kittest.Act {
	return kittest.Act{Name: name, Do: func(ctx context.Context, w *kittest.World) error { return do(ctx, childtest.Of(w).Ceph) }}
}

// command sends a command to the mons, as an administrator would.
func command(prefix string, args ...any) kittest.Act {
	return inCeph(prefix, func(ctx context.Context, c *cephtest.Cluster) error {
		return ceph.Discard(c.Mon(ctx, ceph.Cmd(prefix, args...)))
	})
}

// setByHand changes a setting of the pool p in Ceph, bypassing its spec.
func setByHand(key, value string) kittest.Act {
	return command("osd pool set", "pool", "p", "var", key, "val", value)
}

// runRBD runs the rbd tool once for each line of arguments.
func runRBD(lines ...string) kittest.Act {
	return inCeph("rbd", func(ctx context.Context, c *cephtest.Cluster) error {
		for _, line := range lines {
			if _, err := c.Run(ctx, tool.Call{Program: "rbd", Args: strings.Fields(line)}); err != nil {
				return err
			}
		}
		return nil
	})
}

// cephHas compares a value that is read from Ceph with want.
func cephHas(want string, read func(pools.State) string) kittest.Act {
	a := inCeph("expect "+want, func(ctx context.Context, c *cephtest.Cluster) error {
		s, err := pools.Observe(ctx, c, &cephv1.CephCluster{})
		if got := read(s); err == nil && got != want {
			err = fmt.Errorf("got %q, want %q", got, want)
		}
		return err
	})
	a.ReadOnly = true
	return a
}

// poolHas checks settings of the form key=value, and the pool's rule, size and app.
func poolHas(name, want string) kittest.Act {
	return cephHas(want, func(s pools.State) string {
		var got []string
		for pair := range strings.FieldsSeq(want) {
			key, wanted, _ := strings.Cut(pair, "=")
			p := s.Pools[name]
			value, _ := p.Setting(key)
			switch {
			case key == "rule":
				value, _ = s.Placement(p)
			case key == "size":
				value = strconv.Itoa(p.Size)
			case key == "app" && p.HasApplication(wanted), key == "flag" && p.HasFlag(wanted):
				value = wanted
			}
			got = append(got, key+"="+value)
		}
		return strings.Join(got, " ")
	})
}

// pristine checks that Ceph has only its own pool, CRUSH rule and erasure code profile, and no record of a pool.
func pristine() kittest.Act {
	return cephHas("pools=1 rules=1 profiles=1 records=0", func(s pools.State) string {
		return fmt.Sprintf("pools=%d rules=%d profiles=%d records=%d", len(s.Pools), len(s.Crush.Rules), len(s.Profiles), len(s.Records))
	})
}

// imagesIn checks the number of images in a RADOS namespace. "" is the pool's default namespace.
func imagesIn(poolName, namespace string, want int) kittest.Act {
	a := inCeph("count images", func(ctx context.Context, c *cephtest.Cluster) error {
		list, err := images.New(c).List(ctx, images.Location{Pool: poolName, Namespace: namespace})
		if err == nil && len(list) != want {
			err = fmt.Errorf("got %v, want %d", list, want)
		}
		return err
	})
	a.ReadOnly = true
	return a
}

// event expects text in one of the events since the last call.
func event(text string) kittest.Act {
	return kittest.Act{Name: "expect the event " + text, ReadOnly: true, Do: func(_ context.Context, w *kittest.World) error {
		if got := strings.Join(childtest.Of(w).Events.Take(), "\n"); !strings.Contains(got, text) {
			return fmt.Errorf("want %q in the events:\n%s", text, got)
		}
		return nil
	}}
}

package operator_test

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/test/lib/operator"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
	"github.com/castellan-storage/castellan/test/lib/rook"
)

// consumerWorld is an external cluster with the restricted key. Its plugin is not told where the operator runs.
func consumerWorld(t *testing.T) (*world, *externalFixture) {
	f := importedFixture(t)
	f.mayChange = true // the plugin sends more queries than the operator
	f.Ceph.AddRBDPools("replicapool")
	f.Ceph.Tick(20)
	f.Ceph.Inject(cephtest.Fault{Prefix: "auth get", Errno: syscall.EACCES})

	r := f.Reader()
	r.Dial = f.dial
	r.Operator.Namespace = "operators"
	f.World.Drivers = operator.Parts{Access: r, Operator: r.Operator, Settings: r.Settings}.Drivers()
	f.World.Env.Client = f.Client

	w := &world{T: t, client: f.Client, store: f.Store, ceph: f.Ceph}
	w.plugin = plugintest.Connect(t, f.Client, "operators", remote.Server{Ceph: func(ctx context.Context, namespace string) (ceph.Commander, error) {
		return r.ChangingProviders().Ceph(ctx, namespace, "namespace "+namespace)
	}})
	w.plugin.OperatorNamespace = ""
	w.createWithStatus(`{apiVersion: apps/v1, kind: Deployment, metadata: {name: rook-ceph-operator, namespace: operators}}`,
		`{"observedGeneration":1,"readyReplicas":1}`)

	f.play(childtest.Create(cluster()), connected())
	return w, f
}

// createImportedClass creates the StorageClass "ceph", which uses the imported CSI key.
func (w *world) createImportedClass(parameters string) {
	w.create(fmt.Sprintf(`{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: ceph}, provisioner: rbd.csi.ceph.com, parameters: {
  clusterID: rook-ceph, %s, csi.storage.k8s.io/secret-name: %s, csi.storage.k8s.io/secret-namespace: rook-ceph}}`, parameters, rook.ImportedNodeSecret))
}

// The user of an external cluster cannot repair Ceph. No answer may have advice that only the provider can follow.
func TestAdviceIsForAConsumer(t *testing.T) {
	const askProvider = "provider's administrator"
	for name, c := range map[string]struct {
		fault   func(*world, *externalFixture)
		subject string
		want    []string
	}{
		"nothing is wrong": {subject: "cluster", want: []string{"No problem found"}},
		"a rejected key": {
			fault:   func(_ *world, f *externalFixture) { f.play(setSecret("ceph-secret", f.Ceph.Key(identity.AdminUser))) },
			subject: "cluster", want: []string{"reject the key of client.healthchecker", "external-cluster.md#export"},
		},
		"a deleted import": {
			fault:   func(_ *world, f *externalFixture) { f.play(childtest.Delete(monSecret())) },
			subject: "cluster", want: []string{"Secret rook-ceph-mon does not exist", "external-cluster.md#export"},
		},
		"mons that do not answer": {
			fault:   func(_ *world, f *externalFixture) { f.play(f.cutOff()) },
			subject: "cluster", want: []string{"10.0.0.1:3300", "let the operator's pod reach", askProvider},
		},
		"a full provider": {
			fault: func(w *world, _ *externalFixture) {
				w.ceph.SetHealth("OSD_FULL", "HEALTH_ERR", "1 full osd(s)", "osd.1 is full")
			},
			subject: "cluster", want: []string{"OSD_FULL", askProvider},
		},
		"an OSD that is down": {
			fault:   func(w *world, _ *externalFixture) { w.ceph.StopOSD(1); w.ceph.Tick(30) },
			subject: "cluster", want: []string{"osd.1", askProvider},
		},
		"a pool with too few hosts": {
			fault: func(w *world, _ *externalFixture) {
				w.must(ceph.Change{Command: ceph.Cmd("osd pool set", "pool", "replicapool", "var", "size", "val", "4")}.Do(w.Context(), w.ceph))
				w.ceph.Tick(20)
			},
			subject: "pool/replicapool", want: []string{"cannot become clean", askProvider},
		},
		"no mgr": {
			fault:   func(w *world, _ *externalFixture) { w.ceph.StopMgr("a"); w.ceph.StopMgr("b"); w.ceph.Tick(40) },
			subject: "cluster", want: []string{"none is active", askProvider},
		},
		"a missing pool": {
			fault:   func(w *world, _ *externalFixture) { w.createImportedClass("pool: gone") },
			subject: "sc/ceph", want: []string{"pool gone: does not exist", askProvider + " to create it"},
		},
		"a missing filesystem": {
			fault:   func(w *world, _ *externalFixture) { w.createImportedClass("pool: replicapool, fsName: gone") },
			subject: "sc/ceph", want: []string{"filesystem gone: does not exist", askProvider + " to create it"},
		},
		"a key that cannot be compared": {
			fault:   func(w *world, _ *externalFixture) { w.createImportedClass("pool: replicapool") },
			subject: "sc/ceph", want: []string{"unknown  Secret rook-ceph/" + rook.ImportedNodeSecret, "`kubectl castellan verify` tries it"},
		},
		"a deleted namespace": {
			fault: func(w *world, _ *externalFixture) {
				namespace := &corev1.Namespace{Name: ns, Finalizers: []string{"example.org/contents"}}
				w.must(w.client.Create(w.Context(), namespace))
				w.must(w.client.Delete(w.Context(), namespace))
				w.must(w.client.Delete(w.Context(), cluster()))
			},
			subject: "cluster", want: []string{"Namespace rook-ceph: is being deleted", "external-cluster.md#a-deleted-namespace"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			w, f := consumerWorld(t)
			if c.fault != nil {
				c.fault(w, f)
			}

			answer := w.answerAbout(c.subject)

			for _, want := range c.want {
				if !strings.Contains(answer, want) {
					t.Errorf("the answer lacks %q:\n%s", want, answer)
				}
			}
			for _, forOwner := range []string{"open TCP", "spec.storage", "osd remove", "CephBlockPool", "CephFilesystem", "ceph osd", "delete pod", "operator-namespace"} {
				if strings.Contains(answer, forOwner) {
					t.Errorf("the answer has %q, want advice for a consumer:\n%s", forOwner, answer)
				}
			}
		})
	}
}

func TestPluginFindsTheOperatorOfAnExternalCluster(t *testing.T) {
	w, f := consumerWorld(t)
	finds := func(want string) {
		t.Helper()
		if got, err := w.plugin.OperatorNamespaceOf(t.Context(), ns); got != want || err != nil {
			t.Errorf("OperatorNamespaceOf = %q, %v; want %q", got, err, want)
		}
	}

	finds("operators")

	// The operator writes its namespace into the provider's record, even before anything is imported.
	record := &corev1.ConfigMap{ObjectMeta: objectMeta(access.ProviderRecord.Name())}
	f.play(childtest.Together(childtest.Delete(monSecret()), childtest.Delete(record)))
	finds("operators")

	// For a namespace without that record, the plugin looks for the operator's Deployment. It looks only in rook-ceph, because
	// anyone can create such a Deployment in a namespace of their own.
	w.must(w.client.Create(t.Context(), &appsv1.Deployment{ObjectMeta: objectMeta(plugin.OperatorName)}))
	if got, err := w.plugin.OperatorNamespaceOf(t.Context(), "unseen"); got != "rook-ceph" || err != nil {
		t.Errorf("OperatorNamespaceOf = %q, %v; want rook-ceph", got, err)
	}
}

// The provider replaces its mons over time, and the user applies the original import again, as a GitOps tool would. The operator
// must keep the mons that it has learned since.
func TestOldImportDoesNotReplaceMonsThatWork(t *testing.T) {
	const exported = "a=10.0.0.1:3300"
	f := importedFixture(t)

	// replaceMons replaces each old mon with a new one. The new mon number N is named mN, and has the address 10.0.0.N.
	replaceMons := func(old []string, first int) kittest.Act {
		return childtest.Step("replace all mons", func(ctx context.Context, _ *childtest.Fixture) error {
			for i, name := range old {
				f.Ceph.BootMon(fmt.Sprint("m", first+i), cephtest.MonAddrs(fmt.Sprint("10.0.0.", first+i), true))
				if err := mon.Remove(name).Do(ctx, f.Ceph); err != nil {
					return err
				}
			}
			return nil
		})
	}

	// From here on, only an address in the monmap answers. Each step leaves one, as a provider that replaces its mons in turn does.
	f.onlyMonmap = true
	f.play(
		childtest.Create(cluster()),
		connected(),
		replaceMons([]string{"a", "b"}, 4),
		replaceMons([]string{"c"}, 6),
		csiMons("10.0.0.4:3300,10.0.0.5:3300,10.0.0.6:3300"),

		// The old import returns.
		setMons(exported),
		connected(),
		csiMons("10.0.0.4:3300,10.0.0.5:3300,10.0.0.6:3300"),

		// The old import returns while the mons are being replaced again.
		replaceMons([]string{"m4", "m5"}, 7),
		childtest.Together(setMons(exported), replaceMons([]string{"m6"}, 9)),
		connected(),
		csiMons("10.0.0.7:3300,10.0.0.8:3300,10.0.0.9:3300"),

		// A new import is still the way to find mons that have all moved at once.
		replaceMons([]string{"m7", "m8", "m9"}, 21),
		childtest.Expect(cluster(), "Connected", access.ReasonNoProvider),
		setMons("m21=10.0.0.21:3300"),
		connected(),
		csiMons("10.0.0.21:3300,10.0.0.22:3300,10.0.0.23:3300"),
	)
}

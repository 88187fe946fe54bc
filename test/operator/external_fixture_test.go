package operator_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/test/lib/operator"
	"github.com/castellan-storage/castellan/test/lib/rook"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// The fixture of the external_* tests. The provider is the Ceph cluster that someone else runs, and the consumer is the Kubernetes
// cluster that uses it. The import is the Secret and the ConfigMap with the provider's key and mons. Most helpers return a
// kittest.Act, a step for play.

// externalFixture is an empty namespace next to a provider.
type externalFixture struct {
	*childtest.Fixture
	rook *rook.Builder
	// mayChange allows the operator to change the provider and to run pods.
	mayChange bool
	// unreachable makes no mon answer.
	unreachable bool
	// onlyMonmap makes an address answer only while the monmap has it. Otherwise, every address in 10.0.0.0/24 answers.
	onlyMonmap bool
}

func objectMeta(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: ns, Name: name} }
func monSecret() *corev1.Secret                { return &corev1.Secret{ObjectMeta: objectMeta(identity.Secret)} }
func monEndpoints() *corev1.ConfigMap {
	return &corev1.ConfigMap{ObjectMeta: objectMeta(endpoints.ConfigMap)}
}

func cluster() *cephv1.CephCluster {
	return &cephv1.CephCluster{ObjectMeta: objectMeta("external"), Spec: cephv1.ClusterSpec{External: cephv1.ExternalSpec{Enable: true}}}
}

func newExternalFixture(t testing.TB) *externalFixture {
	f := &externalFixture{Fixture: childtest.New(t)}

	// childtest.New has created a managed cluster, which these tests do not want.
	for _, obj := range []kit.Object{childtest.Cluster(), monSecret(), monEndpoints()} {
		must(0, f.Client.Delete(t.Context(), obj))
	}

	f.rook = &rook.Builder{T: t, Client: f.Client, Sim: sim.InMemory(t, f.Client, ns, f.Ceph, "node1"), Ceph: f.Ceph, Cluster: cluster(), Manager: "rook"}

	r := f.Reader()
	r.Dial = f.dial
	f.World.Env.Client = operator.AsCached(f.Client, operator.Cache(t, ns))
	f.World.Drivers = operator.Parts{Access: r, Operator: r.Operator, Settings: r.Settings}.Drivers()
	f.World.Check = func(_ context.Context, e kit.Effect) error {
		if !f.mayChange && workload.MatchString(e.What) {
			return errors.New("nothing may run for an external cluster")
		}
		return nil
	}
	return f
}

// workload matches the effects that start a pod.
var workload = regexp.MustCompile(`^(creating|applying) (Pod|Job|CronJob|Deployment|DaemonSet)`)

// dial checks addresses, key and fsid as package conn does.
func (f *externalFixture) dial(_ string, cfg conn.Config) ceph.Commander {
	if !cfg.Isolated {
		f.rook.T.Error("the provider is not read in a child process")
	}
	var failure error
	switch {
	case !f.answers(cfg.MonHost):
		failure = context.DeadlineExceeded
	case cfg.Key.Reveal() != f.Ceph.Key(cfg.User):
		failure = conn.ErrKeyRejected
	case cfg.FSID != f.Ceph.FSID():
		failure = conn.ErrWrongCluster
	case f.mayChange:
		return f.Ceph
	}
	return ceph.Func(func(ctx context.Context, to ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
		// Ceph 20.2.4 answers these with mon "allow r".
		if !slices.Contains([]string{"quorum_status", "status", "health", "versions", "df", "mgr dump", "fsid"}, cmd.Prefix) {
			f.rook.T.Errorf("the provider received %s", cmd)
		}
		if failure != nil {
			return ceph.Reply{}, &ceph.UnreachableError{Err: failure}
		}
		return ceph.Do(ctx, f.Ceph, to, cmd)
	})
}

// answers reports whether a mon answers at one of the addresses in monHost.
func (f *externalFixture) answers(monHost string) bool {
	if !f.onlyMonmap {
		return !f.unreachable && strings.Contains(monHost, "10.0.0.")
	}
	monmap := must(mon.New(f.Ceph).Dump(f.rook.T.Context()))
	return slices.ContainsFunc(monmap.Mons, func(m mon.Mon) bool { return strings.Contains(monHost, m.PublicAddrs.Of("v2")) })
}

func (f *externalFixture) cutOff() kittest.Act    { return f.setUnreachable(true) }
func (f *externalFixture) reconnect() kittest.Act { return f.setUnreachable(false) }

func (f *externalFixture) setUnreachable(unreachable bool) kittest.Act {
	return childtest.Step(fmt.Sprint("the provider is cut off: ", unreachable), func(context.Context, *childtest.Fixture) error {
		f.unreachable = unreachable
		return nil
	})
}

// settle is long enough for the operator to poll the provider once.
const settle = 31 * time.Second

// play runs the acts in order, and lets the operator settle after each change.
func (f *externalFixture) play(acts ...kittest.Act) {
	f.rook.T.Helper()
	s := kittest.Scenario{World: func(testing.TB) *kittest.World { return f.World }, Acts: acts, Settle: settle}
	if _, err := kittest.Play(f.rook.T, s, 0, kittest.Before); err != nil {
		f.rook.T.Fatal(err)
	}
}

// contains verifies that obj exists, and that its JSON, without quotes, has all words. A word that begins with "!" must be absent.
func contains(obj kit.Object, words ...string) kittest.Act {
	return childtest.Verify(obj, func(obj kit.Object) error { return hasWords(obj, words...) })
}

func hasWords(obj kit.Object, words ...string) error {
	text := strings.ReplaceAll(string(must(json.Marshal(obj))), `"`, "")
	for _, word := range words {
		if rest, negated := strings.CutPrefix(word, "!"); strings.Contains(text, rest) == negated {
			return fmt.Errorf("want %s in %s", word, text)
		}
	}
	return nil
}

// connected verifies that the cluster reports its connection, and that the mon controller has left it alone.
func connected() kittest.Act {
	return childtest.Verify(cluster(), func(cl *cephv1.CephCluster) error {
		if mon, reported := cl.Status.Components[names.ComponentMon]; reported {
			return fmt.Errorf("status.components.mon = %+v, want no entry for an external cluster", mon)
		}
		return hasWords(cl, "phase:Connected", "state:Connected", "ClusterConnected", "!Connecting")
	})
}

// csiMons verifies that the CSI drivers get exactly these mons.
func csiMons(list string) kittest.Act {
	return contains(&csiv1.CephConnection{ObjectMeta: objectMeta(ns)}, "monitors:["+list+"]")
}

const allMons = "10.0.0.1:3300,10.0.0.2:3300,10.0.0.3:3300"

// setSecret sets keys of the imported Secret. pairs are a key, its value, the next key, and so on.
func setSecret(pairs ...string) kittest.Act {
	return childtest.Edit(monSecret(), func(s *corev1.Secret) {
		for pair := range slices.Chunk(pairs, 2) {
			s.Data[pair[0]] = []byte(pair[1])
		}
	})
}

// setMons replaces the imported list of mons, as in "a=10.0.0.1:3300".
func setMons(list string) kittest.Act {
	return childtest.Edit(monEndpoints(), func(cm *corev1.ConfigMap) { cm.Data["data"] = list })
}

// editSpec sets fields of the CephCluster's spec, which are given as YAML without the outer braces.
func editSpec(fields string) kittest.Act {
	return childtest.Edit(cluster(), func(cl *cephv1.CephCluster) { must(0, yaml.UnmarshalStrict([]byte("{"+fields+"}"), &cl.Spec)) })
}

// importAdmin replaces the restricted key of the import with the provider's admin key.
func (f *externalFixture) importAdmin() kittest.Act {
	return setSecret("ceph-username", identity.AdminUser, "ceph-secret", f.Ceph.Key(identity.AdminUser))
}

package remedies

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/test/lib/follow"
	"github.com/castellan-storage/castellan/test/lib/operator"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

var recoverySituations = map[string]situation{
	"two mons lose their stores": {reasons: []string{"MonStoreMissing", "PVCUnused"}, nodes: 3, spec: monsOn("fast"), cause: func(w *world) hands {
		w.simulateStores()
		w.must(w.Sim.LoseStore("a"), w.Sim.LoseStore("b"))
		return nil
	}},
	"the nodes of all mons get new addresses": {reasons: []string{"MonAddressChanged"}, nodes: 3, spec: onHostNetwork, cause: func(w *world) hands {
		w.simulateStores()
		for i := range 3 {
			w.Sim.Readdress(w.Node(i + 1))
		}
		return hands{"MonAddressChanged": follow.FirstCommand}
	}},
	"a repair of the mons is interrupted": {reasons: []string{"MonRepair"}, nodes: 3, cause: func(w *world) hands {
		stores := w.simulateStores()
		w.must(w.Sim.LoseStore("a"), w.Sim.LoseStore("b"), w.wait(time.Minute))
		stores.interrupt("commit", "mons restore-quorum c")
		return nil
	}},
	"the Secret has the key from before a rotation": {reasons: []string{"AdminKeyRejected"}, nodes: 3, operator: checkingKeys, cause: func(w *world) hands {
		stores := w.simulateStores()
		outdated, err := identity.NewKey(rand.Reader, identity.AES256K, w.Operator.Now().Add(-time.Hour))
		w.must(err)

		id := stores.identity
		id.Key = outdated
		secret := w.identitySecret()
		maps.Copy(secret.Data, id.Data())
		w.must(w.Client.Update(w.T.Context(), secret))
		return nil
	}},
	"the Secret with the identity is lost": {reasons: []string{"IdentityLost"}, nodes: 3, cause: func(w *world) hands {
		w.simulateStores()
		w.kubectl(`patch secret %s -p '{"metadata":{"finalizers":null}}'`, identity.Secret)
		w.kubectl("delete secret %s", identity.Secret)
		stopMons := func() {
			w.kubectl("scale deployment -l app=rook-ceph-mon --replicas=0")
			w.pass(time.Minute)
		}
		return hands{"IdentityLost": byAnd(stopMons, follow.FirstCommand)}
	}},
	"the CephCluster is applied again before a restore has a mon": {reasons: []string{"RestoreUnfinished"}, nodes: 3, cause: func(w *world) hands {
		stores := w.simulateStores()
		manifest := w.loseKubernetes()
		stores.interrupt("commit", "restore")
		w.applyAgain(manifest)
		return nil
	}},
	"the CephCluster is applied again before a restore has the volumes": {reasons: []string{"RestoringVolumes"}, nodes: 3, cause: func(w *world) hands {
		w.simulateStores()
		w.kubectl("annotate secret %s %s=true", identity.Secret, names.RestoringVolumesAnnotation)
		w.pass(20 * time.Minute)
		return nil
	}},
}

// monStores plays the programs that work on the stores of mons and OSDs.
type monStores struct {
	w *world
	// identity and found are what the stores hold.
	identity identity.Identity
	found    wire.FoundStore
	// failAt is a subcommand of castellan-node mon-store that fails, or "".
	failAt string
}

// simulateStores lets the plugin repair and restore the cluster as it is now.
func (w *world) simulateStores() *monStores {
	id, idErr := identity.Parse(w.identitySecret().Data)
	osdMap, err := cephosd.New(w.Ceph).Dump(w.T.Context())
	w.must(idErr, err)

	w.stores = &monStores{w: w, identity: id}
	w.stores.found = wire.FoundStore{FSID: id.FSID, Members: w.Ceph.RunningMons(), Epoch: uint64(osdMap.Epoch), Version: 100}
	w.user.Exec = w.stores.exec
	w.user.Connection = sim.Bootstrapped{Cluster: w.Ceph, As: id.FSID}
	w.afterRound = w.startSurveyPods
	return w.stores
}

func (w *world) identitySecret() *corev1.Secret {
	var secret corev1.Secret
	w.must(w.Client.Get(w.T.Context(), client.ObjectKey{Namespace: w.Namespace, Name: identity.Secret}, &secret))
	return &secret
}

// startSurveyPods plays the kubelet for the pods with which a restore reads the disks.
func (w *world) startSurveyPods() error {
	var pods corev1.PodList
	err := w.Client.List(w.T.Context(), &pods, client.MatchingLabels{"app": "castellan-survey"})
	for _, pod := range pods.Items {
		if pod.Spec.NodeName != "" && pod.Status.Phase != corev1.PodRunning {
			pod.Status.Phase = corev1.PodRunning
			err = errors.Join(err, w.Client.Status().Update(w.T.Context(), &pod))
		}
	}
	return err
}

var errInterrupted = errors.New("the connection to the pod is lost")

// interrupt runs a command of the plugin that fails at a subcommand of castellan-node mon-store.
func (m *monStores) interrupt(at, command string) {
	m.w.T.Helper()
	m.failAt = at
	err := m.w.user.Run(m.w.T.Context(), "kubectl castellan -n "+m.w.Namespace+" "+command)
	m.failAt = ""
	if !errors.Is(err, errInterrupted) {
		m.w.T.Fatalf("got the error %v, want the interruption", err)
	}
}

func (m *monStores) exec(pod *corev1.Pod, command []string, s plugin.Streams) error {
	out := json.NewEncoder(s.Out)
	switch {
	case command[0] == "tar": // the auth database's entry of client.admin
		key, _ := base64.StdEncoding.DecodeString(m.identity.Key.Reveal())
		_, err := io.WriteString(s.Out, "\x08\x00\x00\x00\x05\x00\x00\x00admin\x03\xff\xff\xff\xff\xff\xff\xff\xff"+string(key))
		return err
	case slices.Contains(command, "mon_status"):
		return out.Encode(map[string]string{"state": "probing"})
	case command[0] == "ceph": // auth get-key mon.
		_, err := io.WriteString(s.Out, m.identity.Mon.Reveal())
		return err
	case command[1] == "survey":
		return out.Encode(m.w.Sim.Survey(pod, command[len(command)-1], m.found))
	}

	switch command[2] {
	case m.failAt:
		return errInterrupted
	case "isolate": // it changes only a copy
		return nil
	case "version":
		return out.Encode(m.found.Version)
	case "inspect":
		keyring := "[osd." + pod.Labels["osd"] + "]\nkey = " + m.identity.Key.Reveal()
		return out.Encode(wire.StoppedOSD{FSID: m.found.FSID, Epoch: int(m.found.Epoch), Keyring: keyring})
	case "commit":
		return errors.Join(m.commit(s.In), out.Encode(""))
	}
	return fmt.Errorf("%v is not simulated", command)
}

// commit leaves one mon in the monmap.
func (m *monStores) commit(in io.Reader) error {
	var req wire.MonStore
	if err := json.NewDecoder(in).Decode(&req); err != nil {
		return err
	}
	m.found.Members = []string{req.ID}
	ip := strings.Split(req.Addrs, ":")[1] // of [v2:IP:3300,v1:IP:6789]
	return m.w.Ceph.IsolateMon(req.ID, cephtest.MonAddrs(ip, !strings.Contains(req.Addrs, "v1:")))
}

// checkingKeys makes the mons reject any other key than the one in their stores.
func checkingKeys(w *world, p *operator.Parts) {
	dial := p.Access.Dial
	p.Access.Dial = func(name string, config conn.Config) ceph.Commander {
		if w.stores == nil || config.Key.Equal(w.stores.identity.Key) {
			return dial(name, config)
		}
		return ceph.Func(func(context.Context, ceph.Target, ceph.Command) (ceph.Reply, error) {
			return ceph.Reply{}, &ceph.UnreachableError{Err: conn.ErrKeyRejected}
		})
	}
}

// loseKubernetes leaves only the Nodes, and then applies the CephCluster, whose manifest it returns.
func (w *world) loseKubernetes() *cephv1.CephCluster {
	manifest := &cephv1.CephCluster{Namespace: w.Namespace, Name: "rook-ceph", Spec: w.Get().Spec}
	empty, err := kittest.NewStore(operator.Scheme(w.T))
	w.must(err)

	w.Store.Restore(empty, "Node")
	w.Restart()
	w.must(w.wait(time.Minute), w.Client.Create(w.T.Context(), manifest.DeepCopy()), w.wait(time.Minute))
	return manifest
}

// applyAgain deletes and creates the CephCluster, as Flux does with a release that is not ready in time.
func (w *world) applyAgain(manifest *cephv1.CephCluster) {
	w.kubectl(`patch cephcluster rook-ceph -p '{"metadata":{"finalizers":null}}'`)
	w.kubectl("delete cephcluster rook-ceph")
	w.must(w.wait(time.Minute), w.Client.Create(w.T.Context(), manifest))
}

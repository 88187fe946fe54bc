package dr

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/storage/blocknames"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

// tokenOf returns the peer token of the cluster with an fsid.
func tokenOf(fsid string) string {
	return base64.StdEncoding.EncodeToString([]byte(`{"fsid":"` + fsid + `"}`))
}

// newSite returns a cluster with a running operator and a pool p, whose token is in the Secret "own". link is the status of
// the pool's condition MirroringReady. The condition is for generation 2, so Peer finishes only if it enables mirroring
// and lists the peer's Secret in a single edit.
func newSite(t *testing.T, fsid string, link corev1.ConditionStatus) *plugintest.World {
	w := plugintest.NewWorld(t)
	pool := &cephv1.CephBlockPool{Namespace: w.Namespace, Name: "p"}
	pool.Spec.Replicated.Size = 3
	w.Add(pool)
	w.Add(&corev1.Secret{Namespace: w.Namespace, Name: "own", Data: map[string][]byte{"token": []byte(tokenOf(fsid))}})
	operator := &corev1.Pod{Namespace: w.Namespace, Name: "operator", Labels: map[string]string{"app": plugin.OperatorName}}
	w.Add(operator)

	operator.Status.Phase = corev1.PodRunning
	w.Cluster.Status.CephStatus = &cephv1.CephStatus{FSID: fsid}
	pool.Status = cephv1.CephBlockPoolStatus{
		Info:            map[string]string{blocknames.InfoToken: "own"},
		Conditions:      []cephv1.Condition{{Type: "MirroringReady", Status: link, Reason: "PeerUnreachable", Message: "no answer", ObservedGeneration: 2}},
		MirroringStatus: &cephv1.MirroringStatusSpec{LastSyncedSnapshot: time.Now().Add(-time.Hour).Format(time.RFC3339), LagSeconds: 90},
	}
	for _, obj := range []client.Object{w.Cluster, pool, operator} {
		if err := w.Status().Update(t.Context(), obj); err != nil {
			t.Fatal(err)
		}
	}
	return w
}

// The sites east and west are paired and healthy. south cannot be paired with east afterwards, and its link is down.
func TestPeerAndHealth(t *testing.T) {
	east := newSite(t, "east", corev1.ConditionTrue)
	west := newSite(t, "west", corev1.ConditionTrue)
	south := newSite(t, "south", corev1.ConditionFalse)

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	peer := func(local, other *plugintest.World, pool string) error {
		return Peer(ctx, local.Plugin, local.Target(), other.Plugin, other.Target(), []string{pool})
	}
	health := func(w *plugintest.World, format plugin.Format) error {
		return plugintest.Show(w.Plugin, format)(Health(ctx, w.Plugin, w.LatestCluster()))
	}

	plugintest.Contains(t, peer(east, east, "p"), "same cluster")
	plugintest.Contains(t, peer(east, west, "q"), "pool q", "not found")

	// Pairing can be repeated, also from the other side.
	if err := errors.Join(peer(east, west, "p"), peer(west, east, "p"), health(east, "")); err != nil {
		t.Fatal(err)
	}
	plugintest.Contains(t, peer(south, east, "p"), "another cluster")

	for w, wantPeer := range map[*plugintest.World]string{east: "west", west: "east", south: ""} {
		var pool cephv1.CephBlockPool
		if err := w.Get(ctx, client.ObjectKey{Namespace: w.Namespace, Name: "p"}, &pool); err != nil {
			t.Fatal(err)
		}
		wantEnabled := wantPeer != ""
		if pool.Spec.Mirroring.Enabled != wantEnabled {
			t.Fatalf("the site with the peer %q has the mirroring %+v, want enabled: %t", wantPeer, pool.Spec.Mirroring, wantEnabled)
		}
		if !wantEnabled {
			continue
		}

		var secret corev1.Secret
		err := w.Get(ctx, client.ObjectKey{Namespace: w.Namespace, Name: pool.Spec.Mirroring.Peers.SecretNames[0]}, &secret)
		if string(secret.Data["token"]) != tokenOf(wantPeer) {
			t.Errorf("the pool's Secret has %q (%v), want the token of %s", secret.Data["token"], err, wantPeer)
		}
		if strings.Contains(w.Out.String(), tokenOf(wantPeer)) {
			t.Errorf("the token of %s was printed", wantPeer)
		}
	}
	plugintest.Contains(t, &east.Out, "pool p is paired", "until it has a CephRBDMirror", "copied only once", "pool/p Ready -", "m ago 1m30s")

	plugintest.Contains(t, health(south, ""), "exit code 2")
	plugintest.Contains(t, &south.Out, "not healthy", "pool/p PeerUnreachable no answer")

	plugintest.Contains(t, health(south, "json"), "exit code 2")
	plugintest.Contains(t, &south.Out, `"healthy": false`, `"lagSeconds": 90`, `"reason": "PeerUnreachable"`)
}

// Each case changes a site whose pool is healthy. The check must fail unless everything that the site sends has a recent copy.
func TestHealthFailsWithoutARecentCopy(t *testing.T) {
	condition := func(conditionType cephv1.ConditionType, status corev1.ConditionStatus, reason cephv1.ConditionReason) cephv1.Condition {
		return cephv1.Condition{Type: conditionType, Status: status, Reason: reason}
	}

	// filesystem and zone return a change that adds such a resource with the conditions.
	filesystem := func(healthy ...cephv1.Condition) func(*plugintest.World) error {
		return func(w *plugintest.World) error {
			f := &cephv1.CephFilesystem{Namespace: w.Namespace, Name: "f"}
			w.Add(f)
			f.Status.Conditions = append(healthy, condition("MirroringReady", corev1.ConditionTrue, ""))
			return w.Status().Update(t.Context(), f)
		}
	}
	zone := func(labels map[string]string, conditions ...cephv1.Condition) func(*plugintest.World) error {
		return func(w *plugintest.World) error {
			z := &cephv1.CephObjectZone{Namespace: w.Namespace, Name: "z", Labels: labels}
			w.Add(z)
			z.Status = &cephv1.Status{Conditions: conditions}
			return w.Status().Update(t.Context(), z)
		}
	}
	caughtUp := condition("Synced", corev1.ConditionTrue, "CaughtUp")

	for name, c := range map[string]struct {
		change func(*plugintest.World) error
		// output and verdict are parts of what is printed. verdict is "" if the check passes.
		output, verdict string
	}{
		"a zone has caught up":       {change: zone(nil, caughtUp), output: "z CaughtUp"},
		"a filesystem only receives": {change: filesystem(), output: "Not checked filesystem/f"},
		"a directory is behind": {
			change: filesystem(condition("MirroringHealthy", corev1.ConditionFalse, "Behind")), output: "filesystem/f Behind", verdict: "not healthy",
		},
		"a first copy": {
			change: filesystem(condition("MirroringHealthy", corev1.ConditionFalse, "InitialSync")), output: "filesystem/f InitialSync", verdict: "under way",
		},
		"the check is off": {
			change: filesystem(condition("MirroringHealthy", corev1.ConditionUnknown, "NotChecked")), output: "filesystem/f NotChecked", verdict: "not healthy",
		},
		"another zone is down": {
			change: zone(nil, condition("Synced", corev1.ConditionFalse, "PeerUnreachable")), output: "zone/z PeerUnreachable", verdict: "not healthy",
		},
		"a zone cannot be read": {
			change: zone(nil, caughtUp, condition("Ready", corev1.ConditionFalse, "CephUnreachable")), output: "zone/z CephUnreachable", verdict: "not healthy",
		},
		"a zone is paused": {
			change: zone(map[string]string{"ceph.rook.io/do-not-reconcile": "true"}, caughtUp), output: "zone/z NotChecked", verdict: "not healthy",
		},
		"a paired pool has no image": {
			change: func(w *plugintest.World) error {
				pool := &cephv1.CephBlockPool{Namespace: w.Namespace, Name: "p"}
				return w.Status().Patch(t.Context(), pool, client.RawPatch(types.MergePatchType, []byte(`{"status":{"mirroringStatus":null}}`)))
			},
			verdict: "No image",
		},
		"the operator is down": {
			change: func(w *plugintest.World) error {
				return w.Delete(t.Context(), &corev1.Pod{Namespace: w.Namespace, Name: "operator"})
			},
			output: "operator NotChecked", verdict: "not healthy",
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newSite(t, "east", corev1.ConditionTrue)
			if err := c.change(w); err != nil {
				t.Fatal(err)
			}
			var want error
			if c.verdict != "" {
				want = plugin.CheckFailed
			}

			if err := plugintest.Show(w.Plugin, "")(Health(t.Context(), w.Plugin, w.LatestCluster())); !errors.Is(err, want) {
				t.Errorf("the error is %v, want %v", err, want)
			}
			plugintest.Contains(t, &w.Out, c.output, c.verdict)
		})
	}
}

// There are two clusters: in "here" the pool p has the ID 2, and in "there" the ID 5. The mapping here/m pairs these IDs
// between "here" and each of "lost", "here" and "there". Each case has one volume, pv.
func TestStaleHandles(t *testing.T) {
	handle := func(profile string, pool int) string {
		return fmt.Sprintf("0001-%04x-%s-%016x-b0285c97-a0ce-11eb-8c66-0242ac110002", len(profile), profile, pool)
	}
	local := handle("here", 2)

	for name, tt := range map[string]struct {
		handle, pool string
		// cluster is the volume's clusterID, and the namespace of its node Secret.
		cluster string
		// want is a part of the output. A volume's row has its name, PVC, mapping and local handle.
		want string
	}{
		"a local handle":                {handle: local, pool: "p", cluster: "here", want: "ClientProfileMapping: 0 Mappings NAME VOLUMES ADVICE here/m 0 not needed"},
		"a lost cluster":                {handle: handle("lost", 5), pool: "p", cluster: "here", want: "pv - here/m " + local},
		"the same name, another pool":   {handle: handle("here", 5), pool: "p", cluster: "here", want: "pv - here/m " + local},
		"a neighbour's own volume":      {handle: handle("there", 5), pool: "p", cluster: "there", want: "ClientProfileMapping: 0"},
		"a neighbour's handle, our key": {handle: handle("there", 5), pool: "p", cluster: "here", want: "here/m 1 keep"},
		"an unknown pool":               {handle: local, pool: "manual", cluster: "here", want: "pv - here/m unknown"},
		"the mapping was deleted":       {handle: handle("lost", 9), pool: "p", cluster: "here", want: "pv - MISSING " + local},
		"a static volume":               {handle: "image", pool: "p", cluster: "here", want: "ClientProfileMapping: 0"},
	} {
		t.Run(name, func(t *testing.T) {
			api := childtest.New(t).Client
			ctx := t.Context()

			pv := &corev1.PersistentVolume{Name: "pv"}
			pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{
				Driver:             "x.rbd.csi.ceph.com",
				VolumeHandle:       tt.handle,
				VolumeAttributes:   map[string]string{"clusterID": tt.cluster, "pool": tt.pool},
				NodeStageSecretRef: &corev1.SecretReference{Namespace: tt.cluster},
			}
			mapping := &csiv1.ClientProfileMapping{Namespace: "here", Name: "m"}
			for _, remote := range []string{"lost", "here", "there"} {
				mapping.Spec.Mappings = append(mapping.Spec.Mappings,
					csiv1.MappingsSpec{LocalClientProfile: "here", RemoteClientProfile: remote, BlockPoolIdMapping: []csiv1.BlockPoolIDPair{{"2", "5"}}})
			}
			err := errors.Join(api.Create(ctx, pv), api.Create(ctx, mapping))

			for cluster, poolID := range map[string]int{"here": 2, "there": 5} {
				pool := &cephv1.CephBlockPool{Namespace: cluster, Name: "p"}
				profile := &csiv1.ClientProfile{Namespace: "here", Name: cluster}
				profile.Spec.CephConnectionRef.Name = cluster
				err = errors.Join(err, api.Create(ctx, pool), api.Create(ctx, profile))
				pool.Status.PoolID = poolID
				err = errors.Join(err, api.Status().Update(ctx, pool))
			}
			if err != nil {
				t.Fatal(err)
			}

			out := &strings.Builder{}
			p := &plugin.Plugin{Client: api, Out: out}
			if err := plugintest.Show(p, "")(StaleHandles(ctx, p)); err != nil {
				t.Fatal(err)
			}
			plugintest.Contains(t, out, tt.want)
		})
	}
}

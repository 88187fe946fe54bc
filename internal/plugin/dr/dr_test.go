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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/storage/blocknames"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

func tokenOf(fsid string) string {
	return base64.StdEncoding.EncodeToString([]byte(`{"fsid":"` + fsid + `"}`))
}

// newSite has a pool p with a token. Its link is reported for the second generation, because pairing
// must enable mirroring and list the Secret in one edit.
func newSite(t *testing.T, fsid string, link corev1.ConditionStatus) *plugintest.World {
	w := plugintest.NewWorld(t)
	p := &cephv1.CephBlockPool{ObjectMeta: metav1.ObjectMeta{Namespace: w.Namespace, Name: "p"}}
	p.Spec.Replicated.Size = 3
	w.Add(p)
	w.Add(&corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: w.Namespace, Name: "own"}, Data: map[string][]byte{"token": []byte(tokenOf(fsid))}})
	operator := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: w.Namespace, Name: "operator", Labels: map[string]string{"app": plugin.OperatorName}}}
	w.Add(operator)
	operator.Status.Phase = corev1.PodRunning
	w.Cluster.Status.CephStatus = &cephv1.CephStatus{FSID: fsid}
	p.Status = cephv1.CephBlockPoolStatus{
		Info:            map[string]string{blocknames.InfoToken: "own"},
		Conditions:      []cephv1.Condition{{Type: "MirroringReady", Status: link, Reason: "PeerUnreachable", Message: "no answer", ObservedGeneration: 2}},
		MirroringStatus: &cephv1.MirroringStatusSpec{LastSyncedSnapshot: time.Now().Add(-time.Hour).Format(time.RFC3339), LagSeconds: 90},
	}
	if err := errors.Join(w.Status().Update(t.Context(), w.Cluster), w.Status().Update(t.Context(), p), w.Status().Update(t.Context(), operator)); err != nil {
		t.Fatal(err)
	}
	return w
}

func TestPeerAndHealth(t *testing.T) {
	east, west, south := newSite(t, "east", corev1.ConditionTrue), newSite(t, "west", corev1.ConditionTrue), newSite(t, "south", corev1.ConditionFalse)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	peer := func(a, b *plugintest.World, pool string) error {
		return Peer(ctx, a.Plugin, a.Target(), b.Plugin, b.Target(), []string{pool})
	}
	plugintest.Contains(t, peer(east, east, "p"), "same cluster")
	plugintest.Contains(t, peer(east, west, "q"), "pool q", "not found")
	if err := errors.Join(peer(east, west, "p"), peer(west, east, "p"), plugintest.Show(east.Plugin, "")(Health(ctx, east.Plugin, east.Target()))); err != nil {
		t.Fatal(err)
	}
	plugintest.Contains(t, peer(south, east, "p"), "another cluster")
	for w, want := range map[*plugintest.World]string{east: "west", west: "east", south: ""} {
		p, s := &cephv1.CephBlockPool{}, &corev1.Secret{}
		err := w.Get(ctx, client.ObjectKey{Namespace: w.Namespace, Name: "p"}, p)
		if m := p.Spec.Mirroring; err != nil || m.Enabled != (want != "") {
			t.Fatalf("the peer of %q has %+v: %v", want, m, err)
		} else if want == "" {
			continue
		}
		err = w.Get(ctx, client.ObjectKey{Namespace: w.Namespace, Name: p.Spec.Mirroring.Peers.SecretNames[0]}, s)
		if string(s.Data["token"]) != tokenOf(want) || strings.Contains(w.Out.String(), tokenOf(want)) {
			t.Errorf("the token of %s is missing or was printed: %v", want, err)
		}
	}
	plugintest.Contains(t, &east.Out, "pool p is paired", "until it has a CephRBDMirror", "copied only once", "pool/p Ready -", "m ago 1m30s")
	plugintest.Contains(t, plugintest.Show(south.Plugin, "")(Health(ctx, south.Plugin, south.Target())), "exit code 2")
	plugintest.Contains(t, &south.Out, "not healthy", "pool/p PeerUnreachable no answer")
	plugintest.Contains(t, plugintest.Show(south.Plugin, "json")(Health(ctx, south.Plugin, south.Target())), "exit code 2")
	plugintest.Contains(t, &south.Out, `"healthy": false`, `"lagSeconds": 90`, `"reason": "PeerUnreachable"`)
}

func TestHealthFailsWithoutARecentCopy(t *testing.T) {
	condition := func(conditionType cephv1.ConditionType, status corev1.ConditionStatus, reason cephv1.ConditionReason) cephv1.Condition {
		return cephv1.Condition{Type: conditionType, Status: status, Reason: reason}
	}
	filesystem := func(healthy ...cephv1.Condition) func(*plugintest.World) error {
		return func(w *plugintest.World) error {
			f := &cephv1.CephFilesystem{ObjectMeta: metav1.ObjectMeta{Namespace: w.Namespace, Name: "f"}}
			w.Add(f)
			f.Status.Conditions = append(healthy, condition("MirroringReady", corev1.ConditionTrue, ""))
			return w.Status().Update(t.Context(), f)
		}
	}
	zone := func(labels map[string]string, conditions ...cephv1.Condition) func(*plugintest.World) error {
		return func(w *plugintest.World) error {
			z := &cephv1.CephObjectZone{ObjectMeta: metav1.ObjectMeta{Namespace: w.Namespace, Name: "z", Labels: labels}}
			w.Add(z)
			z.Status = &cephv1.Status{Conditions: conditions}
			return w.Status().Update(t.Context(), z)
		}
	}
	caughtUp := condition("Synced", corev1.ConditionTrue, "CaughtUp")

	for name, c := range map[string]struct {
		change func(*plugintest.World) error
		// verdict is "" if the check passes.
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
				pool := &cephv1.CephBlockPool{ObjectMeta: metav1.ObjectMeta{Namespace: w.Namespace, Name: "p"}}
				return w.Status().Patch(t.Context(), pool, client.RawPatch(types.MergePatchType, []byte(`{"status":{"mirroringStatus":null}}`)))
			},
			verdict: "No image",
		},
		"the operator is down": {
			change: func(w *plugintest.World) error {
				return w.Delete(t.Context(), &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: w.Namespace, Name: "operator"}})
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

			if err := plugintest.Show(w.Plugin, "")(Health(t.Context(), w.Plugin, w.Target())); !errors.Is(err, want) {
				t.Errorf("the error is %v, want %v", err, want)
			}
			plugintest.Contains(t, &w.Out, c.output, c.verdict)
		})
	}
}

func TestStaleHandles(t *testing.T) {
	handle := func(profile string, pool int) string {
		return fmt.Sprintf("0001-%04x-%s-%016x-b0285c97-a0ce-11eb-8c66-0242ac110002", len(profile), profile, pool)
	}
	right := handle("here", 2)
	for name, tt := range map[string]struct{ handle, pool, keyFrom, want string }{
		"a local handle":                {right, "p", "here", "ClientProfileMapping: 0 Mappings NAME VOLUMES ADVICE here/m 0 not needed"},
		"a lost cluster":                {handle("lost", 5), "p", "here", "pv - here/m " + right},
		"the same name, another pool":   {handle("here", 5), "p", "here", "pv - here/m " + right},
		"a neighbour's own volume":      {handle("there", 5), "p", "there", "ClientProfileMapping: 0"},
		"a neighbour's handle, our key": {handle("there", 5), "p", "here", "here/m 1 keep"},
		"an unknown pool":               {right, "manual", "here", "pv - here/m unknown"},
		"the mapping was deleted":       {handle("lost", 9), "p", "here", "pv - MISSING " + right},
		"a static volume":               {"image", "p", "here", "ClientProfileMapping: 0"},
	} {
		t.Run(name, func(t *testing.T) {
			c, ctx, out := childtest.New(t).Client, t.Context(), &strings.Builder{}
			pv := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "pv"}}
			m := &csiv1.ClientProfileMapping{ObjectMeta: metav1.ObjectMeta{Namespace: "here", Name: "m"}}
			pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: "x.rbd.csi.ceph.com", VolumeHandle: tt.handle,
				VolumeAttributes:   map[string]string{"clusterID": tt.keyFrom, "pool": tt.pool},
				NodeStageSecretRef: &corev1.SecretReference{Namespace: tt.keyFrom}}
			for _, remote := range []string{"lost", "here", "there"} {
				m.Spec.Mappings = append(m.Spec.Mappings,
					csiv1.MappingsSpec{LocalClientProfile: "here", RemoteClientProfile: remote, BlockPoolIdMapping: []csiv1.BlockPoolIDPair{{"2", "5"}}})
			}
			err := errors.Join(c.Create(ctx, pv), c.Create(ctx, m))
			for cluster, id := range map[string]int{"here": 2, "there": 5} {
				p := &cephv1.CephBlockPool{ObjectMeta: metav1.ObjectMeta{Namespace: cluster, Name: "p"}}
				profile := &csiv1.ClientProfile{ObjectMeta: metav1.ObjectMeta{Namespace: "here", Name: cluster}}
				profile.Spec.CephConnectionRef.Name = cluster
				err = errors.Join(err, c.Create(ctx, p), c.Create(ctx, profile))
				p.Status.PoolID = id
				err = errors.Join(err, c.Status().Update(ctx, p))
			}
			p := &plugin.Plugin{Client: c, Out: out}
			if err = errors.Join(err, plugintest.Show(p, "")(StaleHandles(ctx, p))); err != nil {
				t.Fatal(err)
			}
			plugintest.Contains(t, out, tt.want)
		})
	}
}

package operator_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/plugin"
	statuscmd "github.com/castellan-storage/castellan/internal/plugin/status"
	"github.com/castellan-storage/castellan/internal/plugin/why"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

// why runs "why subject", and compares the answer with want, which has one of these forms:
//
//	ok
//	STATE|SUBJECT: MESSAGE => REMEDY|SUBJECT: MESSAGE => REMEDY
//	error: TEXT
//
// STATE is the verdict, and each part after it is one root cause. A cause's reason code, if it has one, comes before its
// MESSAGE. A * stands for any text within one part. The current namespace is "shop", where the tests' applications are.
func (w *world) why(subject, want string) {
	w.Helper()
	var a why.Answer
	var err error
	w.readOnly(func() { a, err = why.Ask(w.Context(), w.plugin, plugin.Target{Namespace: "shop"}, subject) })

	var text strings.Builder
	got := fmt.Sprint("error: ", err)
	if err == nil {
		w.must(a.Render(&text))
		got = string(a.State)
	}
	for _, r := range a.RootCauses {
		got += "|" + r.Subject + ": " + strings.TrimPrefix(r.Reason+": ", ": ") + r.Message + " => " + r.Remedy
	}

	if !regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(want), `\*`, `[^|]*`) + "$").MatchString(got) {
		w.Errorf("why %s:\n got %s\nwant %s\n%s", subject, got, want, &text)
	}
}

// health checks the verdict and the exit code, and that the status has the same verdict.
func (w *world) health(want why.State) {
	w.Helper()
	var h why.Health
	var err error
	w.readOnly(func() { h, err = why.CheckHealth(w.Context(), w.plugin, plugin.Target{Namespace: ns}) })
	w.must(err)
	var text strings.Builder
	w.must(h.Render(&text))
	fails := want == why.Problem || want == why.Unknown
	if h.State != want || h.Chain.State != want || errors.Is(h.Err(), plugin.ExitCode(2)) != fails {
		w.Errorf("health is %s with %v, want %s:\n%s", h.State, h.Err(), want, &text)
	}
	if fails {
		w.statusMatches(map[why.State]string{why.Problem: `^.* has \d+ problem`, why.Unknown: "^.* could not be checked completely"}[want])
	}
}

// statusMatches checks that the output of "status", without its wrapping, matches a regular expression.
func (w *world) statusMatches(want string) {
	w.Helper()
	w.statusMatchesButNot(want, "")
}

// statusMatchesButNot also checks that the output does not match unwanted, unless that is "".
func (w *world) statusMatchesButNot(want, unwanted string) {
	w.Helper()
	var v statuscmd.View
	var err error
	w.readOnly(func() { v, err = statuscmd.Read(w.Context(), w.plugin, plugin.Target{Namespace: ns}) })
	w.must(err)
	var b strings.Builder
	w.must(v.Render(&b))
	text := plugintest.Unwrap(b.String())
	if !regexp.MustCompile(want).MatchString(text) || (unwanted != "" && regexp.MustCompile(unwanted).MatchString(text)) {
		w.Errorf("the status must match %q and not %q:\n%s", want, unwanted, &b)
	}
}

// createPendingPVC creates a pending PVC and a StorageClass, both with this name. driver is the first word of the provisioner, such
// as "rbd".
func (w *world) createPendingPVC(name, driver, clusterID, pool string) {
	w.create(fmt.Sprintf(`{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: %s, namespace: shop}, spec: {storageClassName: %[1]s}}
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: %[1]s}, provisioner: %s.csi.ceph.com, parameters: {clusterID: %s, pool: %s, %s}}`,
		name, driver, clusterID, pool, secretParameters("rbd")))
}

// react lets pods and Ceph follow a failure, without the operator.
func (w *world) react() {
	for range 5 {
		_, err := w.sim.Step(w.Context())
		w.must(err)
	}

	w.ceph.Tick(2)
}

// checkWhyOfSecrets asks about StorageClasses whose Secrets have the right login, and each kind of wrong one.
func (w *world) checkWhyOfSecrets() {
	var own corev1.Secret
	w.must(w.client.Get(w.Context(), client.ObjectKey{Namespace: ns, Name: "rook-csi-rbd-node"}, &own))
	user := string(own.Data["userID"])
	key := own.Data["userKey"]
	for name, c := range map[string]struct {
		user, want string
		key        []byte
	}{
		"right":   {user: user, want: "ok", key: key},
		"stale":   {user: user, want: "problem|Secret csi/stale: does not have the key of client.csi-rbd-node*", key: []byte("AQAA")},
		"removed": {user: "gone", want: "problem|Secret csi/removed: names the user client.gone, which does not exist*", key: key},
		"empty":   {user: "", want: "problem|Secret csi/empty: has no userID*"},
	} {
		secret := &corev1.Secret{Data: map[string][]byte{"userID": []byte(c.user), "userKey": c.key}}
		secret.Namespace = "csi"
		secret.Name = name
		w.must(w.client.Create(w.Context(), secret))
		w.create(fmt.Sprintf(`{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: %s}, provisioner: rbd.csi.ceph.com, parameters: {
  clusterID: rook-ceph, pool: vms, csi.storage.k8s.io/secret-name: %[1]s, csi.storage.k8s.io/secret-namespace: csi}}`, name))
		w.why("sc/"+name, c.want)
	}
}

// createNodePlugin creates the pod of a driver's node plugin with a status, such as podReady, and the node's CSINode.
func (w *world) createNodePlugin(driver, node, status string) {
	w.createWithStatus(fmt.Sprintf(`{apiVersion: v1, kind: Pod, metadata: {name: %s-%s, namespace: csi, labels: {app: %[1]s.csi.ceph.com-nodeplugin}},
  spec: {nodeName: %[2]s}}`, driver, node), status)

	registration := w.parse(`{apiVersion: storage.k8s.io/v1, kind: CSINode, metadata: {name: ` + node + `},
  spec: {drivers: [{name: rbd.csi.ceph.com}, {name: nvmeof.csi.ceph.com}]}}`)[0]
	w.must(client.IgnoreAlreadyExists(w.client.Create(w.Context(), registration)))
}

const podReady = `{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}`

// A PVC without a pod has no node yet, but it needs a node plugin somewhere.
func TestWhyChecksNodePluginsWithoutANode(t *testing.T) {
	const crashing = `{"phase":"Running","containerStatuses":[{"name":"csi-rbdplugin","state":{"waiting":{"reason":"CrashLoopBackOff"}},
		"lastState":{"terminated":{"exitCode":255,"message":"error occurred while running modprobe args: [rbd]"}}}]}`
	w := newWorld(t)
	w.create(`{apiVersion: csi.ceph.io/v1, kind: Driver, metadata: {name: rbd.csi.ceph.com, namespace: csi}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: ceph-csi-config, namespace: csi}, data: {config.json: '[{"clusterID":"rook-ceph"}]'}}`)
	w.createWithStatus(`{apiVersion: apps/v1, kind: Deployment, metadata: {name: rbd.csi.ceph.com-ctrlplugin, namespace: csi}}`,
		`{"observedGeneration":1,"readyReplicas":1}`)
	w.settle()
	w.createPendingPVC("data", "rbd", ns, "vms")
	w.why("sc/data", "problem|CSI driver rbd.csi.ceph.com: has no node plugin on any node => *spec.nodePlugin*")

	const cause = "|Pod csi/rbd-n1 on node n1: failed *modprobe* => install the kernel module rbd on node n1*"
	w.createNodePlugin("rbd", "n1", crashing)
	w.why("sc/data", "problem"+cause)

	w.createNodePlugin("rbd", "n2", podReady)
	w.why("sc/data", "warning"+cause)
}

// One cluster gets worse step by step, and after each step why and health must name the cause.
func TestWhyAndHealth(t *testing.T) {
	w := newWorld(t)
	w.create(`{apiVersion: csi.ceph.io/v1, kind: Driver, metadata: {name: rbd.csi.ceph.com, namespace: csi}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: ceph-csi-config, namespace: csi}, data: {config.json: '[{"clusterID":"rook-ceph"}]'}}
---
{apiVersion: ceph.rook.io/v1, kind: CephBlockPool, metadata: {name: fast, namespace: rook-ceph}, spec: {replicated: {size: 1, requireSafeReplicaSize: true}}}
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: buckets}, provisioner: rook-ceph.ceph.rook.io/bucket, parameters: {objectStoreName: s3}}
---
{apiVersion: objectbucket.io/v1alpha1, kind: ObjectBucketClaim, metadata: {name: b, namespace: shop}, spec: {storageClassName: buckets, generateBucketName: b}}`)
	controller := w.parse(`{apiVersion: apps/v1, kind: Deployment, metadata: {name: rbd.csi.ceph.com-ctrlplugin, namespace: csi}}`)[0]
	w.must(w.client.Create(t.Context(), controller))
	w.must(w.client.Status().Patch(t.Context(), controller, client.RawPatch(types.MergePatchType, []byte(`{"status":{"observedGeneration":1,"readyReplicas":1}}`))))
	w.createNodePlugin("rbd", "client", podReady)

	// The pool "fast" is invalid, but the operator has yet to see it.
	w.why("cephblockpool/fast", "problem|CephBlockPool rook-ceph/fast: the operator has not reconciled it*")
	w.settle()
	w.health(why.Warning) // because of the invalid pool
	w.why("cluster", "warning|CephBlockPool rook-ceph/fast: *requireSafeReplicaSize*")

	// The class of "data" is correct. Each of the other PVCs is named after what is wrong with its class.
	w.createPendingPVC("data", "rbd", ns, "vms")
	w.createPendingPVC("driver", "typo", ns, "vms")
	w.createPendingPVC("profile", "rbd", "typo", "vms")
	w.createPendingPVC("pool", "rbd", ns, "typo")
	w.createPendingPVC("spec", "rbd", ns, "fast")
	for subject, want := range map[string]string{
		"osd.0":       "ok",
		"mon/a":       "ok",
		"cephbp/vms":  "ok",
		"sc/data":     "ok",
		"pvc/driver":  "problem|CSI driver typo.csi.ceph.com: is not installed; installed are: rbd.csi.ceph.com*",
		"pvc/profile": "problem|ClientProfile csi/typo: does not exist*",
		"pvc/pool":    "problem|pool typo: does not exist*vms*",
		"pvc/spec":    "problem|CephBlockPool rook-ceph/fast: *requireSafeReplicaSize* => *edit*",
		"obc/b":       "problem|CephObjectStore rook-ceph/s3: does not exist*",
		"pvc/none":    "error: PersistentVolumeClaim shop/none: does not exist",
		"osd.99":      "error: osd.99: does not exist*",
		"pvc/":        "error: cannot explain*",
		"":            "error: cannot explain*",
		"service/x":   "error: cannot explain*",
	} {
		w.why(subject, want)
	}

	w.checkWhyOfSecrets()

	scaleOSDsToZero := func(ids ...int) {
		for _, id := range ids {
			d := w.parse(fmt.Sprintf(`{apiVersion: apps/v1, kind: Deployment, metadata: {name: rook-ceph-osd-%d, namespace: rook-ceph}}`, id))[0]
			w.must(w.client.Patch(t.Context(), d, client.RawPatch(types.MergePatchType, []byte(`{"spec":{"replicas":0}}`))))
		}
		w.react()
	}

	// With one OSD stopped, the pool is degraded but works.
	scaleOSDsToZero(0)
	w.why("sc/data", "warning|Deployment rook-ceph/rook-ceph-osd-0: scaled to 0 => *--replicas=1")
	w.why("pvc/data", "problem|PersistentVolumeClaim shop/data*") // a degraded pool is not to blame
	w.health(why.Warning)

	// The loss of a node takes a second copy away.
	w.sim.Kill("n3")
	w.react()
	const both = "problem|Deployment rook-ceph/rook-ceph-osd-0: *|Node n3: not ready*"
	w.why("pvc/data", both)
	w.health(why.Problem)

	// The loss of another node ends the mons' quorum.
	w.sim.Kill("n2")
	w.react()
	w.why("pvc/data", "problem|Node n*: not ready*|Node n*: not ready*")
	w.health(why.Problem)

	cl := w.cluster()
	cl.APIVersion = "ceph.rook.io/v1"
	cl.Kind = "CephCluster"
	raw, err := json.Marshal(cl)
	w.must(err)
	if _, err := w.planner.Preview(t.Context(), []json.RawMessage{raw}); err == nil || !strings.Contains(err.Error(), "cannot plan without Ceph") {
		t.Errorf("plan without quorum = %v, want the error that it cannot plan without Ceph", err)
	}

	// The plugin cannot reach Ceph through the operator's pod. It still finds what Kubernetes shows.
	w.plugin.Exec = func(context.Context, *corev1.Pod, string, []string, plugin.Streams) error {
		return errors.New("forbidden")
	}
	w.why("osd.5", "problem|Node n3: not ready*")
	w.why("osd.1", "unknown")
}

// The new filesystem reports only hung commands. The cause is an older filesystem that is offline and has no resource.
func TestWhyNamesAnOfflineFilesystem(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{"old-metadata", "old-data"} {
		w.must(ceph.Discard(w.ceph.Mon(t.Context(), ceph.Cmd("osd pool create", "pool", name))))
	}

	w.must(fs.Create("old", "old-metadata", "old-data").Do(t.Context(), w.ceph))
	w.must(fs.Fail("old").Do(t.Context(), w.ceph))

	w.create(`{apiVersion: ceph.rook.io/v1, kind: CephFilesystem, metadata: {name: new, namespace: rook-ceph}, spec: {metadataServer: {activeCount: 1}}}`)
	hung := `{"status":{"conditions":[{"type":"Ready","status":"False","reason":"CheckFailed","observedGeneration":1,
		"message":"cannot check subvolume group csi: 4 earlier commands are hung"}]}}`
	f := w.parse(`{apiVersion: ceph.rook.io/v1, kind: CephFilesystem, metadata: {name: new, namespace: rook-ceph}}`)[0]
	w.must(w.client.Status().Patch(t.Context(), f, client.RawPatch(types.MergePatchType, []byte(hung))))

	w.why("cephfs/new", "problem|filesystem old: is offline* => apply CephFilesystem old again*")
}

func TestUnresponsiveMgrIsNamed(t *testing.T) {
	w := newWorld(t)
	w.settle()
	cl := w.cluster()
	cl.Status.Conditions = append(cl.Status.Conditions, cephv1.Condition{Type: "MgrUnresponsive", Status: "True", Message: "mgr.a does not answer"})
	w.must(w.client.Status().Update(t.Context(), cl))

	w.health(why.Problem)
	w.statusMatchesButNot("Not shown: the capacity", "Capacity")
	w.why("osd.0", "unknown")
	w.why("cluster", "problem|CephCluster rook-ceph/rook-ceph: MgrUnresponsive: *mgr.a does not answer*")
	w.why("mgr.a", "problem|CephCluster rook-ceph/rook-ceph: MgrUnresponsive: mgr.a does not answer*")
}

// Ceph's warnings are the causes only until a component of the operator is blocked.
func TestWhyPutsTheBlockerBeforeWarnings(t *testing.T) {
	w := newWorld(t)
	w.settle()
	for _, code := range []string{"AUTH_INSECURE_CLIENT_KEY_TYPE", "AUTH_INSECURE_KEYS_ALLOWED", "AUTH_INSECURE_KEYS_CREATABLE", "MON_DISK_LOW"} {
		w.ceph.SetHealth(code, "HEALTH_WARN", "text")
	}

	w.why("cluster", "warning|MON_DISK_LOW: *|AUTH_INSECURE_*: the cluster allows aes keys* => mute*")

	cl := w.cluster()
	cl.Status.Components["mgr"] = cephv1.ComponentStatus{State: cephv1.ComponentBlocked, Reason: "InvalidSpec", Message: "spec.mgr.modules: no such module"}
	w.must(w.client.Status().Update(t.Context(), cl))
	a, err := why.Ask(t.Context(), w.plugin, plugin.Target{Namespace: ns}, "cluster")
	w.must(err)
	if len(a.RootCauses) != 1 || a.RootCauses[0].Subject != "mgrs" || a.Chain.DependsOn[0].Subject != "mgrs" {
		t.Errorf("the causes are %+v, and the chain starts with %+v; want the mgrs as the only cause, and first", a.RootCauses, a.Chain.DependsOn[0])
	}
}

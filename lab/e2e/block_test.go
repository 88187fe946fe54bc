//go:build lab

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// cephObject is a resource in the cluster's namespace.
type cephObject struct {
	c          *cluster
	t          testing.TB
	kind, name string
}

// newCephObject creates a resource, which is deleted by force when the test ends.
func (c *cluster) newCephObject(t testing.TB, kind, name, spec string) cephObject {
	t.Helper()
	cephObject{c, t, kind, name}.apply(spec)
	return c.ownCephObject(t, kind, name)
}

// ownCephObject is like newCephObject for a resource that the test creates in another way.
func (c *cluster) ownCephObject(t testing.TB, kind, name string) cephObject {
	o := cephObject{c, t, kind, name}
	t.Cleanup(func() {
		c.lab.CollectIfFailed(t) // the deletion takes the logs of the object's pods with it
		for _, args := range [][]string{{"annotate", kind, name, "rook.io/force-deletion=true"}, {"delete", kind, name, "--timeout=60s"}} {
			_, _ = c.lab.Kubectl(context.Background(), nil, append(args, "-n", o.c.ceph.ClusterNamespace())...) // it may be gone
		}
	})
	return o
}

func (o cephObject) apply(spec string) {
	o.t.Helper()
	o.c.lab.Apply(o.t, fmt.Sprintf("apiVersion: ceph.rook.io/v1\nkind: %s\nmetadata: {name: %s, namespace: %s}\nspec: {%s}", o.kind, o.name, o.c.ceph.ClusterNamespace(), spec))
}

func (o cephObject) kubectl(verb string, args ...string) string {
	o.t.Helper()
	return o.c.lab.MustKubectl(o.t, append([]string{"-n", o.c.ceph.ClusterNamespace(), verb, o.kind, o.name}, args...)...)
}

// expect waits until a condition of the current generation contains all words.
func (o cephObject) expect(condition string, words ...string) {
	o.t.Helper()
	resource := o.c.dyn.Resource(clusters.GroupVersion().WithResource(strings.ToLower(o.kind) + "s")).Namespace(o.c.ceph.ClusterNamespace())
	testlab.Until(o.t, stepTimeout, fmt.Sprintf("%s of %s has %q", condition, o.name, words), func(ctx context.Context) error {
		u, err := resource.Get(ctx, o.name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		conditions := testlab.Reports(u)
		for _, c := range conditions {
			if c["type"] == condition && c["observedGeneration"] == u.GetGeneration() &&
				!slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(fmt.Sprint(c), w) }) {
				return nil
			}
		}
		return fmt.Errorf("%v", conditions)
	})
}

func (o cephObject) ready() {
	o.t.Helper()
	o.expect("Ready", "ReconcileSucceeded")
}

func (o cephObject) delete() { o.kubectl("delete", "--timeout=3m", "--ignore-not-found") }

// toolboxScript runs a shell script in the toolbox and checks that its output contains all words.
func (c *cluster) toolboxScript(t testing.TB, script string, words ...string) string {
	t.Helper()
	var out, stderr bytes.Buffer
	if err := c.ceph.Exec(t.Context(), strings.NewReader(script), &out, &stderr, "sh", "-e"); err != nil {
		t.Fatalf("%v\n%s%s", err, &out, &stderr)
	}
	for _, w := range words {
		if !strings.Contains(out.String(), w) {
			t.Errorf("%q is missing from:\n%s", w, &out)
		}
	}
	return out.String()
}

// TestBlockKinds covers CephBlockPool, CephBlockPoolRadosNamespace and CephClient.
func TestBlockKinds(t *testing.T) {
	c := start(t, "e2eblock", 3)
	c.up(t)
	t.Run("settings and rules", func(t *testing.T) {
		p := c.newCephObject(t, "CephBlockPool", "kinds-p", "replicated: {size: 3}, deviceClass: tape")
		p.expect("Ready", "spec.deviceClass")
		p.apply("replicated: {size: 3}, parameters: {nonsense: '1'}")
		p.expect("SettingsIgnored", "spec.parameters.nonsense", "Ceph does not know it")
		p.ready()
		p.apply("replicated: {size: 3}, quotas: {maxSize: 1Gi}, enableRBDStats: true, parameters: {compression_mode: force, min_size: '1'}")
		p.ready()
		const detail = "ceph osd pool ls detail | grep kinds-p;"
		c.toolboxScript(t, detail+"ceph osd pool set kinds-p recovery_priority 3; ceph config dump | grep rbd_stats_pools.*kinds-p",
			"min_size 1", "max_bytes 1073741824", "compression_mode force", "application rbd")
		p.apply("replicated: {size: 3}, parameters: {pg_num_min: '1024'}")
		p.expect("Ready", "spec.parameters.pg_num_min", "> pg_num")
		p.apply("replicated: {size: 3}, failureDomain: osd")
		p.ready()
		p.expect("PlacementPending", "enableCrushUpdates")
		if out := c.toolboxScript(t, detail, "min_size 2", "recovery_priority 3"); strings.Contains(out, "max_bytes") || strings.Contains(out, "compression") {
			t.Errorf("removed settings remain: %s", out)
		}
		p.apply("replicated: {size: 2}, failureDomain: osd, enableCrushUpdates: true")
		p.ready()
		c.toolboxScript(t, "ceph osd pool get kinds-p crush_rule; rados -p kinds-p -N other create note; "+detail, "kinds-p_osd", "replicated size 2")
		p.kubectl("delete", "--wait=false")
		p.expect("DeletionIsBlocked", "PoolNotEmpty", "other/note")
		c.toolboxScript(t, "rados -p kinds-p -N other rm note")
		p.delete()
	})
	t.Run("two-step rule", func(t *testing.T) {
		c.newCephObject(t, "CephBlockPool", "kinds-two", "replicated: {size: 4, replicasPerFailureDomain: 2, subFailureDomain: osd}").ready()
		c.toolboxScript(t, "ceph osd crush rule dump kinds-two -f json", `"num":2,"type":"osd"`)
	})
	t.Run("lost pool", func(t *testing.T) { testLostPool(t, c) })
	t.Run("tenant", func(t *testing.T) { testTenant(t, c) })
	if out := c.toolboxScript(t, "ceph osd dump -f json; ceph osd crush rule ls; ceph config-key dump castellan/pools/; ceph config-key dump castellan/protected-pools/"); strings.Contains(out, "kinds-") {
		t.Errorf("pools, rules, profiles or records remain:\n%s", out)
	}
}

// testLostPool deletes a managed pool by hand, which Ceph refuses at first. The loss is reported until it is accepted.
func testLostPool(t *testing.T, c *cluster) {
	const remove = "ceph osd pool rm kinds-lost kinds-lost --yes-i-really-really-mean-it"
	p := c.newCephObject(t, "CephBlockPool", "kinds-lost", "replicated: {size: 3}")
	p.ready()
	id := strings.TrimSpace(p.kubectl("get", "-o", "jsonpath={.status.poolID}"))
	c.toolboxScript(t, remove+" 2>&1 || true", "nodelete")

	// The operator is paused, so that it cannot set the flag again between the two commands. Resuming makes it look at once.
	p.kubectl("label", "ceph.rook.io/do-not-reconcile=true")
	c.toolboxScript(t, "ceph osd pool set kinds-lost nodelete false; "+remove)
	p.kubectl("label", "ceph.rook.io/do-not-reconcile-")
	acceptance := "castellan.ceph.io/accept-loss=pool-" + id
	p.expect("Ready", "StorageLost", "was deleted in Ceph", acceptance)
	if pools := c.toolboxScript(t, "ceph osd pool ls"); strings.Contains(pools, "kinds-lost") {
		t.Errorf("the lost pool was created again:\n%s", pools)
	}

	p.kubectl("annotate", acceptance)
	p.ready()
	c.toolboxScript(t, "ceph osd pool get kinds-lost nodelete", "nodelete: true")
	p.delete()
}

func testTenant(t *testing.T, c *cluster) {
	const erasure, caps = "erasureCoded: {dataChunks: 2, codingChunks: 1, stripeUnit: 16Ki}", "caps: {mon: profile rbd, osd: profile rbd pool=kinds-meta namespace=kinds-ns}"
	data := c.newCephObject(t, "CephBlockPool", "kinds-ec", erasure)
	meta := c.newCephObject(t, "CephBlockPool", "kinds-meta", "replicated: {size: 3}")
	ns := c.newCephObject(t, "CephBlockPoolRadosNamespace", "kinds-ns", "blockPoolName: kinds-meta")
	user := c.newCephObject(t, "CephClient", "kinds-user", "caps: {mon: nonsense}")
	user.expect("Ready", "spec.caps", "parse failed")
	data.ready()
	data.apply("erasureCoded: {dataChunks: 3, codingChunks: 1}")
	data.expect("Ready", "spec.erasureCoded.dataChunks")
	data.apply(erasure + ", failureDomain: osd, enableCrushUpdates: true")
	data.ready()
	ns.ready()
	profile := cephObject{c, t, "ClientProfile", ns.kubectl("get", "-o=jsonpath={.status.info.clusterID}")}
	profile.kubectl("get")

	previous := ""
	for i, change := range []string{"", ", name: kinds_renamed", ", name: kinds_renamed, security: {cephx: {keyRotationPolicy: KeyGeneration, keyGeneration: 2}}"} {
		user.apply(caps + change)
		user.ready()
		asUser := cephObject{c, t, "Secret", "rook-ceph-client-kinds-user"}.kubectl("get",
			"-o=go-template=printf %s {{base64decode .data.userKey}} | rbd --keyfile=- --keyring=/dev/null --id={{base64decode .data.userID}}")
		c.toolboxScript(t, fmt.Sprintf("%s create -s 4 kinds-meta/kinds-ns/own%d", asUser, i))
		if previous != "" {
			c.toolboxScript(t, previous+" ls kinds-meta/kinds-ns || echo refused", "refused")
		}
		previous = asUser
	}
	user.delete()
	c.toolboxScript(t, previous+" ls kinds-meta/kinds-ns || echo refused", "refused")

	c.toolboxScript(t, `n=kinds-meta/kinds-ns
		echo precious | rbd import - kinds-meta/keep
		echo data | rbd import --data-pool kinds-ec - $n/a
		rbd snap create $n/a@s; rbd snap protect $n/a@s; rbd clone $n/a@s $n/b
		rbd snap create $n/b@s; rbd clone --rbd-default-clone-format 2 $n/b@s $n/c; rbd snap rm $n/b@s; rbd trash mv $n/b
		rbd group create $n/g; rbd group image add $n/g $n/c; rbd group snap create $n/g@s`)
	for _, o := range []cephObject{data, meta, ns} {
		o.kubectl("delete", "--wait=false")
	}
	meta.expect("DeletionIsBlocked", "kinds-ns")
	ns.expect("DeletionIsBlocked", "6 images", "b (in the trash)", "1 group")
	data.expect("DeletionIsBlocked", "PoolNotEmpty", "rbd_data")
	data.kubectl("annotate", "rook.io/force-deletion=true")
	data.expect("DeletionIsBlocked", "InUse", "kinds-meta/kinds-ns/a")
	ns.kubectl("annotate", "rook.io/force-deletion=true")
	ns.delete()
	data.delete()
	if out := profile.kubectl("get", "--ignore-not-found"); out != "" {
		t.Errorf("the profile remains: %s", out)
	}
	meta.expect("DeletionIsBlocked", "1 image (kinds-meta/keep)")
	c.toolboxScript(t, "rbd export kinds-meta/keep -", "precious")
	meta.kubectl("annotate", "rook.io/force-deletion=true")
	meta.delete()
}

// barePools creates pools concurrently over one open connection, which is the least that any
// operator has to do. It prints the time taken and deletes them.
const barePools = `python3 - %d <<'END'
import concurrent.futures, json, rados, subprocess, sys, time
cluster = rados.Rados(conffile="")
cluster.connect()
def mon(prefix, **args):
    code, _, status = cluster.mon_command(json.dumps(dict(args, prefix=prefix)), b"")
    assert code == 0, status
def create(p):
    mon("osd crush rule create-replicated", name=p, root="default", type="host")
    mon("osd pool create", pool=p, pool_type="replicated", rule=p, size=3)
    mon("osd pool application enable", pool=p, app="rbd")
    subprocess.run(["rbd", "pool", "init", p], check=True)
def delete(p):
    mon("osd pool rm", pool=p, pool2=p, yes_i_really_really_mean_it=True)
    mon("osd crush rule rm", name=p)
names = [f"bare-{i}" for i in range(int(sys.argv[1]))]
with concurrent.futures.ThreadPoolExecutor(len(names)) as threads:
    begun = time.monotonic()
    list(threads.map(create, names))
    print(f"{time.monotonic() - begun:.3f}s")
    list(threads.map(delete, names))
END
`

// BenchmarkPoolCreation reports how long one and ten CephBlockPools take to
// become Ready, next to the bare Ceph commands.
func BenchmarkPoolCreation(b *testing.B) {
	c := start(b, "e2epools", 3)
	c.up(b)
	resource := c.dyn.Resource(clusters.GroupVersion().WithResource("cephblockpools")).Namespace(ceph.Namespace)
	const quiet = 5 * time.Second // lets the mons finish the previous deletions
	for _, n := range []int{1, 10} {
		time.Sleep(quiet)
		bare, err := time.ParseDuration(strings.TrimSpace(c.toolboxScript(b, fmt.Sprintf(barePools, n))))
		if err != nil {
			b.Fatal(err)
		}
		time.Sleep(quiet)
		begun := time.Now()
		for i := range n {
			if _, err := resource.Create(b.Context(), &unstructured.Unstructured{Object: map[string]any{
				"apiVersion": "ceph.rook.io/v1", "kind": "CephBlockPool",
				"metadata": map[string]any{"name": fmt.Sprint("timed-", i), "labels": map[string]any{"e2e": "timed"}},
				"spec":     map[string]any{"replicated": map[string]any{"size": int64(3)}},
			}}, metav1.CreateOptions{}); err != nil {
				b.Fatal(err)
			}
		}
		for i := range n {
			cephObject{c, b, "CephBlockPool", fmt.Sprint("timed-", i)}.ready()
		}
		took := time.Since(begun)
		measured(b, fmt.Sprintf("pools-%d/until-ready", n), took)
		measured(b, fmt.Sprintf("pools-%d/bare-commands", n), bare)
		measured(b, fmt.Sprintf("pools-%d/ratio", n), fmt.Sprintf("%.2f", took.Seconds()/bare.Seconds()))
		c.lab.MustKubectl(b, "-n", ceph.Namespace, "delete", "cephblockpools", "-l", "e2e=timed", "--timeout=3m")
	}
}

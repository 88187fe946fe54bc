package migrate

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ceph/go-ceph/rgw/admin"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/fieldpath"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/restoredeleted"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// These tests check the table "Changes in Git" in docs/reference/deletion.md. It says for each kind what happens when a commit
// renames, moves or removes a resource that is in use.

// The outcomes of the table in docs/reference/deletion.md.
const (
	kept          = "Kept"
	waits         = "Waits"
	goes          = "Goes"
	stays         = "Stays"
	notApplicable = "-"
)

// gitRow is a row of that table.
type gitRow struct{ renamed, moved, pruned, dropped, crdDeleted string }

// gitSubject says how to run the row of a kind.
type gitSubject struct {
	// name is that of the resource, which is in use.
	name string
	// neededBy is a text that the status of the resource must have while it waits.
	neededBy string
	// renamed and moved are the fields of the spec with which a renamed or moved copy refers to the same thing in Ceph.
	renamed, moved string
	// dropped is a patch of the spec that removes an entry from a list.
	dropped string
	// droppedFor is what the status must name if that edit waits.
	droppedFor string
	// mayLose matches the assets that may go with the resource, or with unused resources of its kind.
	// They are not data, and no volume needs them.
	mayLose string
	// regains matches the assets that may go with the resource, but that the revert must bring back.
	regains string
}

var gitSubjects = map[string]gitSubject{
	"CephCluster":                  {name: "rook-ceph", neededBy: "CephBlockPool", dropped: "storage: {nodes: [{name: node1}, {name: node2}]}"},
	"CephBlockPool":                {name: "replicapool", neededBy: "shop/block"},
	"CephBlockPoolRadosNamespace":  {name: "tenant", neededBy: "shop/tenant", renamed: "name: tenant"},
	"CephClient":                   {name: "example", neededBy: "shop/static", renamed: "name: example, secretName: rook-ceph-client-example"},
	"CephFilesystem":               {name: "myfs", neededBy: "shop/file", dropped: "dataPools: [" + firstDataPool + "]", droppedFor: "shop/archive"},
	"CephFilesystemSubVolumeGroup": {name: "myfs-csi", neededBy: "shop/file"},
	"CephNFS":                      {name: "my", neededBy: "shop/share", dropped: "exports: []", droppedFor: "shop/share"},
	"CephNVMeOFGateway":            {name: "gw", neededBy: "shop/nvme"},
	"CephRBDMirror":                {name: "mirror", mayLose: "rbd-mirror"},
	"CephFilesystemMirror":         {name: "mirror", mayLose: "fs-mirror"},
	"CephObjectStore":              {name: "my-store", neededBy: "photos", dropped: "allowUsersInNamespaces: []", mayLose: "rgw-zoned"},
	"CephObjectRealm":              {name: "world", neededBy: "eu"},
	"CephObjectZoneGroup":          {name: "eu", neededBy: "west"},
	"CephObjectZone":               {name: "west", neededBy: "zoned"},
	"CephObjectStoreUser":          {name: "my-user", neededBy: "notes", moved: "clusterNamespace: rook-ceph", mayLose: "guest|member"},
	"CephObjectStoreAccount":       {name: "team", neededBy: "member", renamed: "name: team"},
	"CephBucketTopic":              {name: "events", neededBy: "uploads"},
	"CephBucketNotification":       {name: "uploads"},
	"CephCOSIDriver":               {name: "ceph-cosi-driver", mayLose: "cosi"},
	"ObjectBucketClaim":            {name: "photos", regains: "^claim "},
	"ObjectBucket":                 {name: "obc-rook-ceph-photos"},
	"Driver":                       {name: rbdDriver, neededBy: "shop/block"},
	"OperatorConfig":               {name: "ceph-csi-operator-config", neededBy: "shop/block"},
	"CephConnection":               {name: "east", dropped: `monitors: ["127.0.0.1:1"]`},
	"ClientProfile":                {name: "east", neededBy: "shop/east"},
	"ClientProfileMapping":         {name: "old", neededBy: "shop/failed-over", dropped: "mappings: []", droppedFor: "shop/failed-over"},
	"ClientProfileReplication":     {name: "team"},
}

const firstDataPool = "{name: replicated, replicated: {size: 3}}"

// readGitTable returns the rows of the table "Changes in Git" by kind, with the first word of each cell.
func readGitTable() map[string]gitRow {
	_, page, _ := strings.Cut(string(must(os.ReadFile("../../docs/reference/deletion.md"))), "| Kind | Renamed |")
	table, _, _ := strings.Cut(page, "\n\n")

	rows := map[string]gitRow{}
	for _, line := range strings.Split(table, "\n")[2:] {
		var words []string
		for _, cell := range regexp.MustCompile(`\| ([\w-]+)`).FindAllStringSubmatch(line, -1) {
			words = append(words, cell[1])
		}
		rows[words[0]] = gitRow{renamed: words[1], moved: words[2], pruned: words[3], dropped: words[4], crdDeleted: words[5]}
	}
	return rows
}

// TestEveryKindSurvivesGit makes each change of the table, checks its outcome and that nothing is lost, and reverts it.
func TestEveryKindSurvivesGit(t *testing.T) {
	rows := readGitTable()
	kinds := sets.List(sets.KeySet(must(statusDefaults())))
	for _, kind := range kinds {
		if _, ok := rows[kind]; !ok || gitSubjects[kind].name == "" {
			t.Fatalf("%s needs a row in docs/reference/deletion.md, and an entry in gitSubjects", kind)
		}
	}

	// Each row ends in the state in which it began, so the rows share a cluster until one fails.
	var shared *gitOps
	parent := t
	for _, kind := range kinds {
		passed := t.Run(kind, func(t *testing.T) {
			if kind != "ObjectBucketClaim" {
				testlevel.Slow(t)
			}
			if shared == nil {
				shared = new(inUse(parent))
			}
			shared.T = t

			g := &gitChange{gitOps: *shared, kind: kind, gitSubject: gitSubjects[kind]}
			g.runRow(rows[kind])
		})
		if !passed {
			shared = nil
		}
	}

	// A renamed claim without a bucketName gets a new bucket, so only the revert leads back to the objects.
	t.Run("ObjectBucketClaim with generateBucketName", func(t *testing.T) {
		if shared == nil {
			shared = new(inUse(parent))
		}
		shared.T = t

		g := &gitChange{gitOps: *shared, kind: "ObjectBucketClaim", name: "scans", regains: "^claim "}
		g.runRow(rows[g.kind])
	})
}

// No volume names the client, so nothing shows that its key is in use. That key must survive a rename, but not a pause.
func TestKeyOfAPrunedClientStopsWorkingAfterAMinute(t *testing.T) {
	g := &gitChange{gitOps: newGitOps(t), kind: "CephClient", name: "example"}
	g.onlyKind = g.kind
	key := g.Sim.Ceph.Key("client.example")

	g.prune(manifestOf(g.resource(g.kind, g.name)))
	g.pause(30 * time.Second)
	g.equal("the key after half a minute", key, g.Sim.Ceph.Key("client.example"))
	g.pause(30 * time.Second)
	g.equal("the key after a minute", "", g.Sim.Ceph.Key("client.example"))
}

// runRow makes the changes with only the controllers of the kind, which is fast, and then lets all controllers react.
func (g *gitChange) runRow(row gitRow) {
	g.expectHealth("before any change", "Current Healthy", g.objects()...)
	g.before = g.assets()

	g.onlyKind = g.kind
	g.run("renamed", row.renamed, func() string { return g.replace(g.renamedCopy(), createFirst) })
	g.run("renamed, deletion first", row.renamed, func() string { return g.replace(g.renamedCopy(), deleteFirst) })
	g.run("moved", row.moved, func() string { return g.replace(g.movedCopy(), createFirst) })
	g.run("moved, deletion first", row.moved, func() string { return g.replace(g.movedCopy(), deleteFirst) })
	g.run("pruned", row.pruned, func() string { return g.replace(nil, deleteFirst) })
	g.run("entry dropped", row.dropped, g.dropEntry)
	g.run("CRD deleted", row.crdDeleted, g.deleteCRD)

	g.onlyKind = ""
	g.reconcile()
	g.expectAssets("in the end", g.mayLose)
	g.expectHealth("in the end", "Current Healthy", g.objects()...)
}

// inUse returns a cluster with a resource of every kind, and with the volumes and objects that use them.
func inUse(t *testing.T) gitOps {
	g := newGitOps(t)
	g.patch(g.resource("CephFilesystem", "myfs"), "spec: {dataPools: ["+firstDataPool+", {name: cold, replicated: {size: 3}}]}")
	g.patch(g.resource("CephNFS", "my"), "spec: {exports: [{pseudoPath: /share, filesystemName: myfs, path: /, clients: [{addresses: [10.0.0.0/8]}]}]}")
	g.patch(g.resource("CephObjectStore", "my-store"), "spec: {allowUsersInNamespaces: [other]}")
	g.create("{apiVersion: ceph.rook.io/v1, kind: CephObjectStoreUser, metadata: {namespace: other, name: guest}, spec: {store: my-store, clusterNamespace: rook-ceph}}")
	g.add("ceph.rook.io/v1", "CephObjectStoreUser", "member", "store: my-store, accountRef: {name: team}")
	g.add("csi.ceph.io/v1", "CephConnection", "east", `monitors: ["127.0.0.1:1", "127.0.0.1:2"]`)
	g.add("csi.ceph.io/v1", "ClientProfile", "east", "cephConnectionRef: {name: east}")

	tenant, _, _ := unstructured.NestedString(g.resource("CephBlockPoolRadosNamespace", "tenant").Object, "status", "info", "clusterID")
	group, _, _ := unstructured.NestedString(g.resource("CephFilesystemSubVolumeGroup", "myfs-csi").Object, "status", "info", "clusterID")
	csi := func(driver, attributes, more string) string {
		return fmt.Sprintf("csi: {driver: rook-ceph.%s.csi.ceph.com, volumeHandle: h, volumeAttributes: {%s}, %s}", driver, attributes, more)
	}

	for name, source := range map[string]string{
		"block":       csi("rbd", "clusterID: rook-ceph, pool: replicapool", ""),
		"tenant":      csi("rbd", "clusterID: "+tenant+", pool: replicapool", ""),
		"static":      csi("rbd", "clusterID: rook-ceph, pool: replicapool", "nodeStageSecretRef: {namespace: rook-ceph, name: rook-ceph-client-example}"),
		"failed-over": csi("rbd", "clusterID: old, pool: replicapool", ""),
		"east":        csi("rbd", "clusterID: east, pool: rbd", ""),
		"file":        csi("cephfs", "clusterID: "+group+", fsName: myfs", ""),
		"archive":     csi("cephfs", "clusterID: rook-ceph, fsName: myfs, pool: myfs-cold", ""),
		"nvme":        csi("nvmeof", "clusterID: rook-ceph, pool: gateways, nvmeofGatewayAddress: rook-ceph-nvmeof-gw-a.rook-ceph.svc", ""),
		"share":       "nfs: {server: rook-ceph-nfs-my-a.rook-ceph.svc, path: /share}",
	} {
		g.create(fmt.Sprintf("{apiVersion: v1, kind: PersistentVolume, metadata: {name: pv-%s}, spec: {claimRef: {namespace: shop, name: %[1]s, uid: u}, %s}}", name, source))
	}

	g.add("objectbucket.io/v1alpha1", "ObjectBucketClaim", "scans", "storageClassName: bucket, generateBucketName: scans")
	g.reconcile()

	buckets := g.gateway().Buckets
	buckets[fieldpath.String(g.resource("ObjectBucketClaim", "scans"), "spec", "bucketName")].Objects["page"] = "data"
	buckets["photos"].Objects["cat"] = "data"
	buckets["notes"] = &rgwtest.Bucket{Bucket: admin.Bucket{Bucket: "notes", Owner: "my-user"}, Objects: map[string]string{"list": "data"}}

	g.reconcile()
	return g
}

func (g gitOps) gateway() *rgwtest.Gateway { return g.Gateway.(*rgwtest.Gateway) }

// resource returns an object of one of the operator's kinds that is not in a tenant's namespace, or nil.
func (g gitOps) resource(kind, name string) *unstructured.Unstructured {
	for _, o := range g.objects() {
		if o.GetKind() == kind && o.GetName() == name && o.GetNamespace() != "other" {
			return o
		}
	}
	return nil
}

// assets describes what no change may take away: what is stored in Ceph, the keys to it, and the daemons and files that serve it.
func (g gitOps) assets() map[string]string {
	all := map[string]string{}
	fake := g.Sim.Ceph
	for _, pool := range fake.Pools() {
		all["pool "+pool] = fmt.Sprint(fake.PoolID(pool))
	}

	all["OSDs"] = fmt.Sprint(fake.RunningOSDs())
	all["key of client.example"] = fake.Key("client.example")

	gateway := g.gateway()
	for name, bucket := range gateway.Buckets {
		all["bucket "+name] = fmt.Sprint(bucket.Objects)
	}

	for id := range gateway.Accounts {
		all["account "+id] = "exists"
	}

	for _, id := range []string{"my-user", "guest", "member"} {
		if user := gateway.Users[id]; user != nil {
			all["keys of "+id] = fmt.Sprint(user.Keys)
		}
	}

	for _, o := range g.store.All() {
		switch o.GetKind() {
		case "Deployment", "DaemonSet", "Service", "CSIDriver":
			all[kit.Name(o)] = string(o.GetUID())
		case "ObjectBucketClaim":
			all["claim "+o.GetNamespace()+"/"+o.GetName()] = fieldpath.String(o, "spec", "bucketName")
		}
	}

	secret, _ := kube.Lookup[corev1.Secret](g.T.Context(), g.Client, kit.Key{Namespace: ns, Name: "rook-ceph-client-example"})
	if secret != nil {
		all["Secret of client.example"] = string(secret.Data["userKey"])
	}
	for file, text := range g.fixture.get(configMap("ceph-csi-config")).Data {
		for _, word := range regexp.MustCompile(`"clusterID":"[\w-]+"|"old"`).FindAllString(text, -1) {
			all[file+" "+word] = "exists"
		}
	}
	return all
}

// gitChange makes the changes of one row, each from the same state.
type gitChange struct {
	gitOps
	gitSubject
	kind string
	// before has the assets at the start of the row.
	before map[string]string
	// revert undoes the commit that is being tried. Each change sets it.
	revert func()
}

// removesData matches the commands that remove what assets cannot see.
var removesData = regexp.MustCompile(`(?:fs rm|subvolumegroup rm|namespace (?:rm|remove)|(?:realm|zonegroup|zone) (?:rm|delete)).*`)

// run makes a change, compares its outcome, and reverts it.
func (g *gitChange) run(what, want string, change func() (outcome string)) {
	if want == notApplicable {
		return
	}

	g.T.Logf("%s: want the outcome %s", what, want)
	g.ceph.takeChanges()
	g.equal("outcome when "+what, want, change())
	g.expectAssets("when "+what, g.mayLose, g.regains)
	for _, command := range g.ceph.takeChanges() {
		if removesData.MatchString(command) {
			g.T.Errorf("when %s, the operator has run %s", what, command)
		}
	}

	g.revert()
	g.restoreDeleted()
	g.reconcile()
	g.expectAssets("after the revert of: "+what, g.mayLose)
	g.expectHealth("after the revert of: "+what, "Current Healthy", g.resource(g.kind, g.name))
	if g.T.Failed() {
		g.T.FailNow() // the next change would begin in another state
	}
}

// expectAssets checks that the assets are as at the start of the row, except those that match a pattern which is not "".
func (g *gitChange) expectAssets(when string, except ...string) {
	now := g.assets()
	for _, name := range slices.Sorted(maps.Keys(g.before)) {
		mayGo := slices.ContainsFunc(except, func(pattern string) bool { return pattern != "" && regexp.MustCompile(pattern).MatchString(name) })
		if now[name] != g.before[name] && !mayGo {
			g.T.Errorf("%s, %s is %q, want %q", when, name, now[name], g.before[name])
		}
	}
}

// manifestOf returns what Git has of a live object.
func manifestOf(live *unstructured.Unstructured) *unstructured.Unstructured {
	manifest := &unstructured.Unstructured{Object: map[string]any{"spec": live.DeepCopy().Object["spec"]}}
	manifest.SetGroupVersionKind(live.GroupVersionKind())
	manifest.SetNamespace(live.GetNamespace())
	manifest.SetName(live.GetName())
	unstructured.RemoveNestedField(manifest.Object, "spec", "objectBucketName") // the operator writes it
	if fieldpath.String(live, "spec", "generateBucketName") != "" {
		unstructured.RemoveNestedField(manifest.Object, "spec", "bucketName") // and this one too
	}
	return manifest
}

// copyWith returns the resource's manifest, with these fields of the spec replaced.
func (g *gitChange) copyWith(spec string) *unstructured.Unstructured {
	var fields map[string]any
	g.check(yaml.Unmarshal([]byte("{"+spec+"}"), &fields))

	manifest := manifestOf(g.resource(g.kind, g.name))
	for key, value := range fields {
		g.check(unstructured.SetNestedField(manifest.Object, value, "spec", key))
	}
	return manifest
}

func (g *gitChange) renamedCopy() *unstructured.Unstructured {
	manifest := g.copyWith(g.renamed)
	manifest.SetName("new-" + g.name)
	return manifest
}

func (g *gitChange) movedCopy() *unstructured.Unstructured {
	manifest := g.copyWith(g.moved)
	manifest.SetNamespace("other")
	return manifest
}

// live returns the object of a manifest, or nil.
func (g *gitChange) live(manifest *unstructured.Unstructured) *unstructured.Unstructured {
	live := manifestOf(manifest)
	if !must(kube.Get(g.T.Context(), g.Client, client.ObjectKeyFromObject(live), live)) {
		return nil
	}
	return live
}

func (g *gitChange) apply(manifest *unstructured.Unstructured) {
	if manifest != nil {
		g.check(client.IgnoreAlreadyExists(g.Client.Create(g.T.Context(), manifest.DeepCopy())))
	}
}

// prune deletes in the foreground, as Argo CD does.
func (g *gitChange) prune(manifest *unstructured.Unstructured) {
	if manifest != nil {
		g.check(client.IgnoreNotFound(g.Client.Delete(g.T.Context(), manifest.DeepCopy(), client.PropagationPolicy(metav1.DeletePropagationForeground))))
	}
}

// syncOrder is the order in which a GitOps tool applies a new resource and prunes the old one.
type syncOrder int

const (
	createFirst syncOrder = iota
	deleteFirst
)

// pause lets the operator act before and after a time in which nobody else does.
func (g *gitChange) pause(d time.Duration) {
	g.reconcile()
	g.now = g.now.Add(d)
	g.reconcile()
}

// sync applies one resource and prunes another, with an hour between the two steps. Either may be nil.
func (g *gitChange) sync(applied, pruned *unstructured.Unstructured, order syncOrder) {
	if order == createFirst {
		g.apply(applied)
		g.pause(time.Hour)
		g.prune(pruned)
	} else {
		g.prune(pruned)
		g.pause(time.Hour)
		g.apply(applied)
	}
	g.reconcile()
}

// replace prunes the resource, and applies successor, which may be nil. It returns the outcome, and sets g.revert, which
// keeps the order.
func (g *gitChange) replace(successor *unstructured.Unstructured, order syncOrder) string {
	old := manifestOf(g.resource(g.kind, g.name))
	g.sync(successor, old, order)

	g.revert = func() { g.sync(old, successor, order) }
	outcome := g.outcomeOf(old)
	sameNamespace := successor != nil && successor.GetNamespace() == old.GetNamespace()
	if outcome == goes && sameNamespace && g.takesOver(successor) {
		return kept
	}
	return outcome
}

// takesOver reports whether a renamed resource does the work of the old one. Some kinds are found only by their name.
func (g *gitChange) takesOver(successor *unstructured.Unstructured) bool {
	namedByResource := slices.Contains([]string{"CephBucketNotification", "CephConnection"}, g.kind)
	return g.argoCD(g.live(successor)) == "Healthy" && !namedByResource
}

// outcomeOf returns waits or goes for a deleted resource.
func (g *gitChange) outcomeOf(deleted *unstructured.Unstructured) string {
	live := g.live(deleted)
	if live == nil {
		return goes
	}
	g.expectText("the status of the deleted resource", fmt.Sprint(live.Object["status"]), g.neededBy)
	return waits
}

// dropEntry removes an entry from a list in the resource's spec, and returns the outcome: stays or waits.
func (g *gitChange) dropEntry() string {
	resource := g.resource(g.kind, g.name)
	spec := must(yaml.YAMLToJSON(must(yaml.Marshal(resource.Object["spec"]))))
	g.patch(resource, "spec: {"+g.dropped+"}")
	g.reconcile()

	g.revert = func() { g.patch(resource, "spec: "+string(spec)) }
	if g.argoCD(g.live(resource)) == "Healthy" {
		return stays
	}
	g.expectText("the status of the edited resource", fmt.Sprint(g.live(resource).Object["status"]), g.droppedFor)
	return waits
}

// deleteCRD does what the API server does: it marks the CRD, and deletes every object of the kind. Nobody notices for an hour.
func (g *gitChange) deleteCRD() string {
	subject := manifestOf(g.resource(g.kind, g.name))
	crd := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition"}}
	crd.SetName(plugin.Resource(subject.GroupVersionKind()).String())
	crd.SetFinalizers([]string{"customresourcecleanup.apiextensions.k8s.io"})
	g.check(g.Client.Create(g.T.Context(), crd))
	g.check(g.Client.Delete(g.T.Context(), crd))

	var inGit []*unstructured.Unstructured
	for _, o := range g.objects() {
		if o.GetKind() != g.kind {
			continue
		}
		if len(o.GetOwnerReferences()) == 0 {
			inGit = append(inGit, manifestOf(o))
		}
		g.check(g.Client.Delete(g.T.Context(), o))
	}

	g.pause(time.Hour)

	// Only a real API server can remove a CRD with its last object, so TestFlux restores the CRDs themselves.
	g.revert = func() {
		g.patch(crd, "metadata: {finalizers: null}")
		g.restoreDeleted()
		for _, manifest := range inGit {
			g.apply(manifest)
		}
	}
	return g.outcomeOf(subject)
}

// restoreDeleted runs the plugin's command if a resource of the cluster's namespace is being deleted.
func (g *gitChange) restoreDeleted() {
	isDeleted := func(o *unstructured.Unstructured) bool { return o.GetDeletionTimestamp() != nil }
	if !slices.ContainsFunc(g.objects(), isDeleted) {
		return
	}

	p := &plugin.Plugin{Client: asAdmin{g.Client}, Out: io.Discard, Now: time.Now, PollInterval: time.Millisecond, Timeout: time.Minute, OperatorNamespace: ns}
	_, err := restoredeleted.Run(g.T.Context(), p, plugin.Target{Namespace: ns, Explicit: true}, "", "", restoredeleted.Confirmation)
	g.check(err)
}

// asAdmin allows everything that the plugin asks about.
type asAdmin struct{ client.Client }

func (a asAdmin) Create(ctx context.Context, obj client.Object, opts ...client.CreateOption) error {
	if review, ok := obj.(*authorizationv1.SelfSubjectAccessReview); ok {
		review.Status.Allowed = true
		return nil
	}
	return a.Client.Create(ctx, obj, opts...)
}

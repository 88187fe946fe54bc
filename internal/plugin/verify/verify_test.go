package verify

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/plugin"
)

// The objects of the test clusters, one manifest per line.
const (
	// installation is in every cluster: the operator with a pull secret, and a class that is not one of Ceph's.
	installation = `
{apiVersion: apps/v1, kind: Deployment, metadata: {name: rook-ceph-operator, namespace: rook-ceph}}
{apiVersion: v1, kind: Pod, metadata: {name: operator, namespace: rook-ceph, labels: {app: rook-ceph-operator}}, spec: {` +
		`imagePullSecrets: [{name: registry}], containers: [{name: rook-ceph-operator, image: large, env: [{name: CASTELLAN_NODE_IMAGE, value: small}]}]}}
{apiVersion: v1, kind: Secret, metadata: {name: registry, namespace: rook-ceph}}
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: local}, provisioner: example.com/local}`
	blockClass = `
{apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: rbd.csi.ceph.com, reclaimPolicy: Retain, allowVolumeExpansion: true, ` +
		`parameters: {clusterID: rook-ceph}, metadata: {name: block, annotations: {castellan.ceph.io/keep-deleted-for: 7d}}}`
	bucketClass = `
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: s3}, provisioner: ceph.rook.io/bucket, reclaimPolicy: Retain}`
	snapshotClass = `
{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshotClass, metadata: {name: s}, driver: rbd.csi.ceph.com, deletionPolicy: Retain, ` +
		`parameters: {clusterID: rook-ceph}}`
	twoNodes = `
{apiVersion: v1, kind: Node, metadata: {name: n1}, status: {conditions: [{type: Ready, status: "True"}]}}
{apiVersion: v1, kind: Node, metadata: {name: n2}, status: {conditions: [{type: Ready, status: "True"}]}}
{apiVersion: storage.k8s.io/v1, kind: CSINode, metadata: {name: n1}, spec: {drivers: [{name: rbd.csi.ceph.com}]}}
{apiVersion: storage.k8s.io/v1, kind: CSINode, metadata: {name: n2}, spec: {drivers: [{name: rbd.csi.ceph.com}]}}`
	// otherNodes are not ready, lack the driver, or are tainted. Their names sort before those of twoNodes.
	otherNodes = `
{apiVersion: v1, kind: Node, metadata: {name: a-down}}
{apiVersion: v1, kind: Node, metadata: {name: a-no-driver}, status: {conditions: [{type: Ready, status: "True"}]}}
{apiVersion: v1, kind: Node, metadata: {name: a-tainted}, spec: {taints: [{effect: NoSchedule}]}, status: {conditions: [{type: Ready, status: "True"}]}}`
)

// Each case runs the command in a fake cluster, and compares the rows of the report, its text and the exit code. No run may
// touch an object that is not its own.
func TestRun(t *testing.T) {
	endsWith := func(suffix string) func(string) bool {
		return func(name string) bool { return strings.HasSuffix(name, suffix) }
	}
	const cleaned = "clean up passed"
	working := []string{"block create passed", "block write n1 passed", "block read n2 passed", "block expand n1 passed"}
	for name, tc := range map[string]struct {
		manifests string
		options   Options
		prepare   func(*cluster)
		wantRows  []string
		// wantOutput is a regular expression for the rendered report.
		wantOutput string
		// wantExitCode2 means that the command must fail.
		wantExitCode2 bool
	}{
		"a block class and a bucket class work": {
			manifests: blockClass + bucketClass + snapshotClass + twoNodes + otherNodes,
			wantRows: append(slices.Clone(working), "block restore snapshot n1 passed",
				"s3 create passed", "s3 write a-no-driver passed", "s3 read n1 passed", cleaned),
			wantOutput: "9 passed, 0 failed, 0 skipped",
		},
		"a snapshot class of another cluster": {
			manifests:  blockClass + strings.Replace(snapshotClass, "clusterID: rook-ceph", "clusterID: b", 1) + twoNodes,
			wantRows:   append(slices.Clone(working), "block restore snapshot skipped", cleaned),
			wantOutput: "skipped: no VolumeSnapshotClass",
		},
		"a class of an existing bucket": {
			manifests:     strings.Replace(bucketClass, "reclaimPolicy: Retain", "parameters: {bucketName: photos}", 1) + twoNodes,
			wantRows:      []string{"s3 create skipped", cleaned},
			wantOutput:    "No StorageClass could be checked",
			wantExitCode2: true,
		},
		"the PVC is never bound": {
			manifests:     blockClass + bucketClass + twoNodes,
			options:       Options{Classes: []string{"block"}, AllNodes: true},
			prepare:       func(c *cluster) { c.stuck = endsWith("block-0") },
			wantRows:      []string{"block create failed", cleaned},
			wantOutput:    "(?s)Failed: block, create\nError: .*timed out.*Cause: CSI driver rbd.csi.ceph.com: is not installed",
			wantExitCode2: true,
		},
		"the data that is read differs": {
			manifests:     blockClass + twoNodes,
			prepare:       func(c *cluster) { c.broken = endsWith("-read") },
			wantRows:      []string{"block create passed", "block write n1 passed", "block read n2 failed", cleaned},
			wantOutput:    "failed: data differs",
			wantExitCode2: true,
		},
		"with all nodes, the one without the driver fails": {
			manifests: blockClass + twoNodes + otherNodes,
			options:   Options{AllNodes: true},
			prepare:   func(c *cluster) { c.broken = endsWith("-node-1") },
			wantRows: append(slices.Clone(working), "block restore snapshot skipped", "block use on node a-down skipped", "block use on node a-no-driver failed",
				"block use on node a-tainted skipped", "block use on node n1 passed", "block use on node n2 passed", cleaned),
			wantOutput:    "Failed: block, use on node, a-no-driver",
			wantExitCode2: true,
		},
		"a class of another cluster": {
			manifests:     strings.Replace(blockClass, "clusterID: rook-ceph", "clusterID: other", 1) + twoNodes,
			wantRows:      []string{"block create skipped", cleaned},
			wantOutput:    "does not refer to the cluster",
			wantExitCode2: true,
		},
		"the namespace remains": {
			manifests:  blockClass + twoNodes,
			prepare:    func(c *cluster) { c.apiServiceDown = true },
			wantRows:   append(slices.Clone(working), "block restore snapshot skipped", cleaned),
			wantOutput: "passed: the empty namespace remains Terminating: metrics",
		},
		"a volume remains": {
			manifests:     blockClass + twoNodes,
			prepare:       func(c *cluster) { c.provisionerDown = true },
			wantRows:      append(slices.Clone(working), "block restore snapshot skipped", "clean up failed"),
			wantOutput:    "the deletion of PersistentVolume pv-block-0",
			wantExitCode2: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, tc.manifests)
			if tc.prepare != nil {
				tc.prepare(c)
			}

			report, err := c.run(t.Context(), tc.options)
			var text strings.Builder
			if err := errors.Join(err, report.Render(&text)); err != nil {
				t.Fatal(err)
			}

			if diff := cmp.Diff(tc.wantRows, rows(report)); diff != "" {
				t.Errorf("checks (-want +got):\n%s\n%s", diff, &text)
			}
			if !regexp.MustCompile(tc.wantOutput).MatchString(text.String()) || (report.Err() != nil) != tc.wantExitCode2 {
				t.Errorf("got the error %v, want failure=%v and %q in:\n%s", report.Err(), tc.wantExitCode2, tc.wantOutput, &text)
			}
			c.checkIsolation(t)

			// The copies of classes are deleted last, so they remain while a volume does.
			var copies storagev1.StorageClassList
			if err := c.List(t.Context(), &copies, client.MatchingLabels{appLabel: app}); err != nil || (len(copies.Items) > 0 && !c.provisionerDown) {
				t.Errorf("%d copies of classes remain, with the error %v; want none", len(copies.Items), err)
			}
		})
	}
}

// checkIsolation fails if the run has changed an object that it did not create, or has created one that could outlive its
// namespace. It also checks that the pods have the operator's node image and pull secret.
func (c *cluster) checkIsolation(t *testing.T) {
	t.Helper()
	if len(c.foreign) > 0 {
		t.Errorf("changed %v, which it did not create", c.foreign)
	}
	namespace := c.created[0].GetName()
	for _, obj := range c.created[1:] {
		safe := obj.GetNamespace() == namespace
		owned := len(obj.GetOwnerReferences()) == 1 && obj.GetOwnerReferences()[0].Name == namespace
		switch obj := obj.(type) {
		case *storagev1.StorageClass:
			keepsNothing := len(obj.Annotations) == 0
			if isBucketClass(obj) {
				keepsNothing = obj.Annotations["castellan.ceph.io/keep-deleted-for"] == "0s"
			}
			safe = owned && *obj.ReclaimPolicy == corev1.PersistentVolumeReclaimDelete && keepsNothing
		case *unstructured.Unstructured:
			safe = safe || (owned && obj.Object["deletionPolicy"] == "Delete")
		case *corev1.PersistentVolumeClaim:
			safe = safe && strings.HasPrefix(*obj.Spec.StorageClassName, namespace)
		case *bucketv1alpha1.ObjectBucketClaim:
			safe = safe && strings.HasPrefix(obj.Spec.StorageClassName, namespace)
		case *corev1.Pod:
			safe = safe && obj.Spec.Containers[0].Image == "small" && len(obj.Spec.ImagePullSecrets) == 1
		}
		if !safe {
			t.Errorf("%s is not confined to the run, or lacks its image: %+v", kit.Name(obj), obj)
		}
	}
}

// The user presses Ctrl-C just as the pod that writes is created.
func TestInterruptedRunCleansUp(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	c := newCluster(t, blockClass+twoNodes)
	c.stuck = func(name string) bool {
		if strings.HasSuffix(name, "-write") {
			interrupt()
		}
		return ctx.Err() != nil
	}

	report, err := c.run(ctx, Options{})

	want := []string{"block create passed", "block write skipped", "clean up passed"}
	if err != nil || report.Err() == nil || !slices.Equal(rows(report), want) {
		t.Errorf("got %v with the errors %v and %v, want %v and an exit code", rows(report), err, report.Err(), want)
	}
}

// On 50 nodes where every pod fails, the run stops after maxFailedNodes, plus the checks that are already under way.
func TestAllNodesGivesUp(t *testing.T) {
	var nodes strings.Builder
	for i := range 50 {
		fmt.Fprintf(&nodes, "\n{apiVersion: v1, kind: Node, metadata: {name: n%d}, status: {conditions: [{type: Ready, status: 'True'}]}}", i)
	}
	c := newCluster(t, blockClass+nodes.String())
	c.broken = func(string) bool { return true }

	report, err := c.run(t.Context(), Options{AllNodes: true})

	if failed := report.count(Failed); err != nil || failed < maxFailedNodes || failed > maxFailedNodes+parallel {
		t.Errorf("%d checks failed with the error %v, want about %d", failed, err, maxFailedNodes)
	}
}

// The cluster has no class of Ceph. The command refuses without a name, with another provisioner's class, and with a name
// that does not exist.
func TestUnknownClassChangesNothing(t *testing.T) {
	for _, classes := range [][]string{nil, {"local"}, {"typo"}} {
		c := newCluster(t, twoNodes)
		_, err := c.run(t.Context(), Options{Classes: classes})
		if err == nil || !strings.Contains(err.Error(), "there is no StorageClass") || len(c.created) > 0 {
			t.Errorf("classes %v: got the error %v and %d objects, want a refusal and none", classes, err, len(c.created))
		}
	}
}

// cluster stands in for Kubernetes with its provisioners and kubelets. TestVerify in the lab has the real ones.
type cluster struct {
	client.Client
	// stuck reports whether the new object with this name never gets a status.
	stuck func(name string) bool
	// broken reports whether the pod with this name fails.
	broken func(name string) bool
	// provisionerDown keeps PersistentVolumes from being deleted.
	provisionerDown bool
	// apiServiceDown keeps namespaces from being deleted.
	apiServiceDown bool

	mu sync.Mutex
	// created has the objects that the run has created, in order. The first is its namespace.
	created []client.Object
	// foreign lists the changes to objects that the run did not create.
	foreign []string
}

func newCluster(t *testing.T, manifests string) *cluster {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), cephv1.AddToScheme(scheme), csiv1.AddToScheme(scheme), bucketv1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	builder := fake.NewClientBuilder().WithScheme(scheme).WithIndex(&corev1.Event{}, "involvedObject.uid", func(client.Object) []string { return nil })
	for line := range strings.Lines(strings.TrimSpace(installation + manifests)) {
		obj := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte(line), obj); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		builder.WithObjects(obj)
	}
	never := func(string) bool { return false }
	return &cluster{Client: builder.Build(), stuck: never, broken: never}
}

// Create records an object and, unless it is stuck, gives it the status that a working cluster would: claims are bound, pods
// have ended, and snapshots are ready.
func (c *cluster) Create(ctx context.Context, obj client.Object, _ ...client.CreateOption) error {
	if review, ok := obj.(*authorizationv1.SelfSubjectAccessReview); ok {
		review.Status.Allowed = true
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	obj.SetUID(types.UID(obj.GetName()))
	c.created = append(c.created, obj.DeepCopyObject().(client.Object))
	if c.stuck(obj.GetName()) {
		return c.Client.Create(ctx, obj)
	}
	switch obj := obj.(type) {
	case *corev1.PersistentVolumeClaim:
		pv := &corev1.PersistentVolume{Spec: corev1.PersistentVolumeSpec{ClaimRef: &corev1.ObjectReference{Namespace: obj.Namespace}}}
		pv.Name = "pv-" + obj.Name
		obj.Spec.VolumeName = pv.Name
		obj.Status.Phase = corev1.ClaimBound
		obj.Status.Conditions = []corev1.PersistentVolumeClaimCondition{{Type: corev1.PersistentVolumeClaimFileSystemResizePending}}
		return errors.Join(c.Client.Create(ctx, pv), c.Client.Create(ctx, obj))
	case *bucketv1alpha1.ObjectBucketClaim:
		obj.Status.Phase = bucketv1alpha1.ObjectBucketClaimBound
	case *corev1.Pod:
		obj.Spec.NodeName = schedule(obj.Spec.Affinity.NodeAffinity)
		obj.Status.Phase = corev1.PodSucceeded
		if c.broken(obj.Name) {
			obj.Status.Phase = corev1.PodFailed
			obj.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Message: "data differs"}}}}
		}
	case *unstructured.Unstructured:
		obj.Object["status"] = map[string]any{"readyToUse": true}
	}
	return c.Client.Create(ctx, obj)
}

// schedule returns the first node that is allowed and not avoided.
func schedule(a *corev1.NodeAffinity) string {
	allowed := a.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms
	name := func(term corev1.NodeSelectorTerm) string { return term.MatchFields[0].Values[0] }
	avoided := a.PreferredDuringSchedulingIgnoredDuringExecution
	if len(allowed) > 1 && len(avoided) > 0 && name(avoided[0].Preference) == name(allowed[0]) {
		return name(allowed[1])
	}
	return name(allowed[0])
}

// noteForeign records an object that is about to be changed, unless it belongs to the run.
func (c *cluster) noteForeign(obj client.Object) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !strings.HasPrefix(obj.GetNamespace()+obj.GetName(), app) {
		c.foreign = append(c.foreign, kit.Name(obj))
	}
}

func (c *cluster) Patch(ctx context.Context, obj client.Object, patch client.Patch, _ ...client.PatchOption) error {
	c.noteForeign(obj)
	return c.Client.Patch(ctx, obj, patch)
}

// Delete also removes the PersistentVolumes if it deletes a namespace.
func (c *cluster) Delete(ctx context.Context, obj client.Object, _ ...client.DeleteOption) error {
	c.noteForeign(obj)
	namespace, isNamespace := obj.(*corev1.Namespace)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if isNamespace && !c.provisionerDown {
		if err := c.DeleteAllOf(ctx, &corev1.PersistentVolume{}); err != nil {
			return err
		}
	}
	if isNamespace && c.apiServiceDown {
		namespace = namespace.DeepCopy()
		namespace.Status.Conditions = []corev1.NamespaceCondition{{Type: corev1.NamespaceDeletionDiscoveryFailure, Status: "True", Message: "metrics"}}
		return c.Status().Update(ctx, namespace)
	}
	return c.Client.Delete(ctx, obj)
}

func (c *cluster) run(ctx context.Context, opt Options) (Report, error) {
	p := &plugin.Plugin{Client: c, Now: time.Now, PollInterval: time.Millisecond, Timeout: time.Second}
	return Run(ctx, p, plugin.Target{Namespace: "rook-ceph", Explicit: true}, opt)
}

// rows returns each check as "CLASS CHECK NODE RESULT", without the parts that are empty.
func rows(r Report) []string {
	var all []string
	for _, c := range r.Checks {
		all = append(all, strings.Join(strings.Fields(fmt.Sprint(c.Class, " ", c.Name, " ", c.Node, " ", c.Result)), " "))
	}
	return all
}

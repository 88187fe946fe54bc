//go:build lab

package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fluxcd/cli-utils/pkg/kstatus/polling"
	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"
	"github.com/fluxcd/pkg/ssa"
	"github.com/fluxcd/pkg/ssa/normalize"
	"github.com/fluxcd/pkg/ssa/utils"
	"github.com/go-logr/logr"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

type manifests = []*unstructured.Unstructured

// gitOps manages a cluster as Flux's kustomize-controller does, with its libraries.
type gitOps struct {
	*cluster
	flux *ssa.ResourceManager
	// all is what Git holds.
	all manifests
	pvc ceph.PVC
}

// tenantManifests are applied together with the charts.
const tenantManifests = `
{apiVersion: v1, kind: Namespace, metadata: {name: rook-ceph}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {namespace: shop, name: data},
 spec: {storageClassName: rook-ceph-block, accessModes: [ReadWriteOnce], resources: {requests: {storage: 100Mi}}}}
---
{apiVersion: objectbucket.io/v1alpha1, kind: ObjectBucketClaim, metadata: {namespace: shop, name: photos},
 spec: {storageClassName: ceph-bucket, generateBucketName: photos}}
---
{apiVersion: ceph.rook.io/v1, kind: CephObjectStoreUser, metadata: {namespace: rook-ceph, name: ann}, spec: {store: ceph-objectstore}}
---
{apiVersion: ceph.rook.io/v1, kind: CephClient, metadata: {namespace: rook-ceph, name: backup}, spec: {caps: {mon: profile rbd}}}
`

// TestGitOps applies the output of `helm template` all at once, and then checks what TestFlux does not:
// the health of each resource while it changes, and the return of deleted objects.
// Pods use the small node image, tagged latest, without a registry. It needs an empty lab.
func TestGitOps(t *testing.T) {
	log.SetLogger(logr.Discard())
	g := &gitOps{cluster: start(t, "gitops", 3), pvc: ceph.PVC{Namespace: "shop", Name: "data"}}
	noError(t, ceph.LoadDriver(t.Context(), binDir()))
	loadNodeImage(t)
	config := g.lab.Config()
	config.QPS = -1
	api, err := client.New(config, client.Options{})
	noError(t, err)
	g.flux = ssa.NewResourceManager(api, polling.NewStatusPoller(api, api.RESTMapper(), polling.Options{}), ssa.Owner{Field: "flux", Group: "fluxcd.io"})
	g.flux.SetConcurrency(4)

	values, err := os.ReadFile("testdata/chart-values.yaml")
	noError(t, err)
	storage := g.render(t, ceph.ClusterChart, string(values), "cephClusterSpec: {disruptionManagement: {managePodBudgets: true}}")
	g.all = slices.Concat(storage, g.render(t, ceph.DriversChart), g.render(t, ceph.OperatorChart, nodeImageValues), parseManifests(t, []byte(tenantManifests)))
	if !t.Run("install", g.install) {
		return
	}
	t.Run("node image", g.checkNodeImage)
	t.Run("no drift", g.noDrift)
	t.Run("refused spec", g.refusedSpec)
	t.Run("deleted objects", g.deletedObjects)
}

func parseManifests(t *testing.T, text []byte) manifests {
	t.Helper()
	objects, err := utils.ReadObjects(bytes.NewReader(text))
	noError(t, err)
	noError(t, normalize.UnstructuredList(objects))
	return objects
}

func (g *gitOps) render(t *testing.T, chart string, values ...string) manifests {
	t.Helper()
	text, err := g.ceph.RenderChart(t.Context(), chart, values...)
	noError(t, err)
	return parseManifests(t, text)
}

// apply returns the objects that it created or changed.
func (g *gitOps) apply(t *testing.T, objects manifests) (changed []string) {
	t.Helper()
	var copies manifests
	for _, o := range objects {
		copies = append(copies, o.DeepCopy())
	}
	options := ssa.DefaultApplyOptions()
	options.WaitInterval = 500 * time.Millisecond
	options.Cleanup.FieldManagers = []ssa.FieldManager{ // as kustomize-controller sets them
		{Name: "kubectl", OperationType: metav1.ManagedFieldsOperationApply},
		{Name: "kubectl", OperationType: metav1.ManagedFieldsOperationUpdate},
	}
	set, err := g.flux.ApplyAllStaged(stepContext(t), copies, options)
	noError(t, err)
	for _, entry := range set.Entries {
		if entry.Action != ssa.UnchangedAction {
			changed = append(changed, entry.String())
		}
	}
	return changed
}

func (g *gitOps) awaitHealth(t *testing.T) {
	t.Helper()
	noError(t, g.flux.Wait(g.all, ssa.WaitOptions{Interval: 2 * time.Second, Timeout: stepTimeout, FailFast: true}))
}

func (g *gitOps) live(ctx context.Context, o *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	live := &unstructured.Unstructured{}
	live.SetGroupVersionKind(o.GroupVersionKind())
	return live, g.flux.Client().Get(ctx, client.ObjectKeyFromObject(o), live)
}

// health returns the verdict of kstatus and the live object.
func (g *gitOps) health(t *testing.T, o *unstructured.Unstructured) (kstatus.Status, *unstructured.Unstructured) {
	t.Helper()
	live, err := g.live(t.Context(), o)
	noError(t, err)
	result, err := kstatus.Compute(live)
	noError(t, err)
	return result.Status, live
}

func ofKinds(objects manifests, kinds ...string) manifests {
	return slices.DeleteFunc(slices.Clone(objects), func(o *unstructured.Unstructured) bool { return !slices.Contains(kinds, o.GetKind()) })
}

func (g *gitOps) install(t *testing.T) {
	begun := time.Now()
	g.apply(t, g.all)
	for _, o := range ofKinds(g.all, "CephCluster", "CephBlockPool", "CephFilesystem", "CephObjectStore", "CephClient", "ObjectBucketClaim") {
		if status, live := g.health(t, o); status != kstatus.InProgressStatus {
			t.Errorf("the new %s is %s: %v", utils.FmtUnstructured(o), status, live.Object["status"])
		}
	}
	g.awaitHealth(t)
	measured(t, "gitops/apply-to-healthy", time.Since(begun))
	g.runOnVolume(t, g.pvc, "node1", "sh", "-ec", "dd if=/dev/urandom of=data bs=1M count=4 conv=fsync; sha256sum data >sum; sync sum")
}

// noDrift also restarts the operator, which must not make anything unhealthy.
func (g *gitOps) noDrift(t *testing.T) {
	g.lab.MustKubectl(t, "-n", ceph.Namespace, "delete", "pod", "-l", "app=rook-ceph-operator")
	resources := slices.DeleteFunc(slices.Clone(g.all), func(o *unstructured.Unstructured) bool { return !strings.Contains(o.GetAPIVersion(), "ceph") })
	for begun := time.Now(); time.Since(begun) < 30*time.Second && !t.Failed(); time.Sleep(500 * time.Millisecond) {
		for _, o := range resources {
			if status, live := g.health(t, o); status != kstatus.CurrentStatus {
				t.Errorf("%s is %s after a restart of the operator: %v", utils.FmtUnstructured(o), status, live.Object["status"])
			}
		}
	}
	if changed := g.apply(t, g.all); len(changed) > 0 {
		t.Errorf("drift: %v", changed)
	}
}

func (g *gitOps) refusedSpec(t *testing.T) {
	for kind, edit := range map[string]struct {
		value any
		path  []string
	}{
		"CephBlockPool": {map[string]any{"enabled": true, "mode": "image", "snapshotSchedules": []any{map[string]any{"interval": "0m"}}}, []string{"spec", "mirroring"}},
		"CephClient":    {"", []string{"spec", "caps", "mon"}},
	} {
		o := ofKinds(g.all, kind)[0].DeepCopy()
		noError(t, unstructured.SetNestedField(o.Object, edit.value, edit.path...))
		g.apply(t, manifests{o})
		var phase string
		for begun := time.Now(); time.Since(begun) < 5*time.Second || phase != "Failure" && time.Since(begun) < time.Minute; time.Sleep(20 * time.Millisecond) {
			status, live := g.health(t, o)
			if phase, _, _ = unstructured.NestedString(live.Object, "status", "phase"); status == kstatus.CurrentStatus {
				t.Errorf("the refused %s is healthy: %v", kind, live.Object["status"])
				break
			}
		}
		if phase != "Failure" {
			t.Errorf("the refused %s has the phase %s", kind, phase)
		}
	}
	g.apply(t, g.all)
	g.awaitHealth(t)
}

// generated returns the operator's own objects of a kind, except those of the tenant. The charts let the operator
// watch no Secret or ConfigMap there, so these take up to five minutes to return.
func (g *gitOps) generated(t *testing.T, apiVersion, kind string) (objects manifests) {
	list := &unstructured.UnstructuredList{Object: map[string]any{"apiVersion": apiVersion, "kind": kind + "List"}}
	noError(t, g.flux.Client().List(t.Context(), list, client.HasLabels{"castellan.ceph.io/owned"}))
	apps := map[string]bool{}
	for i := range list.Items {
		o := &list.Items[i]
		app := o.GetLabels()["app"]
		// Kubernetes copies a Service's labels to its slices. One Deployment of each daemon is enough.
		copied := o.GetLabels()["endpointslice.kubernetes.io/managed-by"] == "endpointslice-controller.k8s.io"
		if !copied && o.GetNamespace() != g.pvc.Namespace && (kind != "Deployment" || !apps[app]) {
			objects, apps[app] = append(objects, o), true
		}
	}
	if len(objects) == 0 {
		t.Errorf("the operator has no %s", kind)
	}
	return objects
}

func (g *gitOps) deletedObjects(t *testing.T) {
	for _, apiKind := range []string{
		"v1 Secret", "v1 ConfigMap", "v1 Service", "discovery.k8s.io/v1 EndpointSlice", "policy/v1 PodDisruptionBudget",
		"csi.ceph.io/v1 CephConnection", "csi.ceph.io/v1 ClientProfile", "storage.k8s.io/v1 CSIDriver", "apps/v1 DaemonSet", "apps/v1 Deployment",
	} {
		apiVersion, kind, _ := strings.Cut(apiKind, " ")
		t.Run(kind, func(t *testing.T) {
			before, begun := g.generated(t, apiVersion, kind), time.Now()
			for _, o := range before {
				noError(t, client.IgnoreNotFound(g.flux.Client().Delete(t.Context(), o.DeepCopy())))
			}
			testlab.Until(t, 45*time.Second, "they are back", func(ctx context.Context) (err error) {
				for _, o := range before {
					err = errors.Join(err, g.returned(ctx, o))
				}
				return err
			})
			measured(t, fmt.Sprintf("gitops/%d-deleted-%s-back", len(before), kind), time.Since(begun))
		})
	}
	g.awaitHealth(t)
	g.untilHealthy(t, stepTimeout, g.ceph.OSDs)
}

// returned checks that a deleted object exists again as it was. Its error shows no data.
func (g *gitOps) returned(ctx context.Context, was *unstructured.Unstructured) error {
	content := func(o *unstructured.Unstructured) string {
		address := ""
		if o.GetLabels()["app"] == "rook-ceph-mon" {
			address, _, _ = unstructured.NestedString(o.Object, "spec", "clusterIP")
		}
		if o.GetLabels()["status"] == "provisioning" {
			return "" // a new device scan reports other things
		}
		return fmt.Sprint(o.Object["data"], o.GetFinalizers(), address)
	}
	switch is, err := g.live(ctx, was); {
	case err != nil:
		return err
	case is.GetUID() == was.GetUID() || is.GetDeletionTimestamp() != nil:
		return errors.New(was.GetName() + " is terminating")
	case content(is) != content(was):
		return errors.New(was.GetName() + " has changed")
	}
	return nil
}

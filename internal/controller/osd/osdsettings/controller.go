package osdsettings

import (
	"context"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/validate/storageconfig"
)

// resyncInterval is how often managed settings are checked for drift in Ceph.
const resyncInterval = 5 * time.Minute

// bootInterval replaces resyncInterval while an OSD is missing from the CRUSH tree. Its pod can be
// ready before it adds itself, and no event follows.
const bootInterval = 10 * time.Second

// Controller reconciles the settings of a CephCluster's OSDs.
type Controller struct{ access.Reader }

// Options returns the controller's options for kit.Register.
func Options() kit.Options {
	toAll := kube.ToAll(&cephv1.CephClusterList{})
	return kit.Options{
		Name: "osd-settings", Gate: access.IfBootstrapped,
		Report: kit.ComponentReport(names.ComponentOSDSettings),
		Watches: []kit.Watch{
			{Object: &appsv1.Deployment{}, When: becameReadyOrChanged(), Map: kube.OnlyApp(spec.App, toAll)},
			{Object: &corev1.Node{}, When: classChanged(), Map: toAll},
		},
	}
}

// becameReadyOrChanged filters for OSDs that became ready or whose record or class changed.
func becameReadyOrChanged() predicate.Predicate {
	return kube.Updated(func(before, after *appsv1.Deployment) bool {
		becameReady := before.Status.ReadyReplicas == 0 && after.Status.ReadyReplicas > 0
		recordChanged := before.Annotations[names.OSDRecordAnnotation] != after.Annotations[names.OSDRecordAnnotation]
		newClass := before.Labels[names.DeviceClassLabel] != after.Labels[names.DeviceClassLabel]
		return becameReady || recordChanged || newClass
	})
}

// classChanged filters for Nodes whose device class label has changed.
func classChanged() predicate.Predicate {
	return predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		return e.ObjectOld.GetLabels()[names.NodeDeviceClassLabel] != e.ObjectNew.GetLabels()[names.NodeDeviceClassLabel]
	}}
}

// Observed is the input to the plan.
type Observed struct {
	Allowed Allowed
	// Desired holds the settings to apply, for the OSDs on selected nodes and in device sets.
	Desired []Desired
	// Existing is the input for reporting settings that are not applied. It also has the OSDs of nodes that are not selected.
	Existing []Existing
	// Root is the CRUSH root that the spec names, or "".
	Root string
	// Queried is true if there are settings to compare with Ceph. Unreachable is why the query
	// failed.
	Queried     bool
	Unreachable string
	// Have holds the settings in Ceph by OSD ID. It lacks the OSDs that are not in the CRUSH tree.
	Have map[int]Actual
}

// New implements kit.Controller.
func (*Controller) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller.
func (c *Controller) Observe(ctx context.Context, cl *cephv1.CephCluster) (Observed, error) {
	storage := &cl.Spec.Storage
	observed := Observed{Allowed: Allowed{Class: storage.AllowDeviceClassUpdate, Weight: storage.AllowOsdCrushWeightUpdate}, Have: map[int]Actual{}}
	if err := c.readDesired(ctx, cl, &observed); err != nil {
		return Observed{}, err
	}
	if err := c.readSets(ctx, cl, &observed); err != nil {
		return Observed{}, err
	}

	// Ceph is asked only if the spec has something to compare with it.
	observed.Root = storage.Config[storageconfig.CrushRoot]
	observed.Queried = observed.Root != "" || slices.ContainsFunc(observed.Desired, func(want Desired) bool {
		return want.Affinity != nil || observed.Allowed.managesClass(want) || observed.Allowed.managesWeight(want)
	})
	if !observed.Queried {
		return observed, nil
	}

	cluster, err := c.Open(ctx, cl)
	if err != nil {
		return Observed{}, err
	}
	if err := readActual(ctx, cluster.Ceph, &observed); err != nil {
		observed.Unreachable = err.Error()
	}
	return observed, nil
}

// readDesired computes the desired settings of each OSD that has a Deployment.
func (c *Controller) readDesired(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	// Most specs have nothing to compare. Returning early saves going through all nodes whenever an OSD becomes ready.
	if observed.Allowed == (Allowed{}) && !describesOSDs(&cl.Spec.Storage) {
		return nil
	}

	settings, err := c.Settings(ctx)
	if err != nil {
		return fmt.Errorf("reading the operator's settings: %w", err)
	}
	nodes, err := kube.List(ctx, c.Cache, &corev1.NodeList{})
	if err != nil {
		return fmt.Errorf("listing nodes: %w", err)
	}

	resolver := selection.NewResolver(&cl.Spec, nodes.Items, settings.HostnameLabel)
	selected := map[string]bool{}
	for _, node := range resolver.Nodes().Nodes {
		selected[node.Host] = true
	}

	deployments, err := inventory.Deployments(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return err
	}

	osds := c.Inventory.Workloads(deployments)
	for _, id := range osds.IDs() {
		workload := osds[id].Workload
		if workload.Skipped || workload.OnPVC || !workload.Scanned() {
			continue
		}

		osd := selection.OSD{Record: workload.Record.OSD, Host: workload.Record.Host, Class: workload.Deployment.Labels[names.DeviceClassLabel]}
		want, known := desiredOf(resolver, osd)
		if !known {
			continue
		}

		observed.Existing = append(observed.Existing, Existing{OSD: osd, Spec: resolver.Settings(osd), NodeUnlisted: !resolver.ListsNode(osd.Host)})
		if selected[workload.Host] {
			observed.Desired = append(observed.Desired, want)
		}
	}
	return nil
}

// readSets is readDesired for OSDs on PVCs.
func (c *Controller) readSets(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	if len(cl.Spec.Storage.StorageClassDeviceSets) == 0 {
		return nil
	}

	inventory, err := deviceset.Read(ctx, c.Cache, cl.Namespace)
	resolver := selection.NewResolver(&cl.Spec, nil, "")
	for _, member := range inventory.Members {
		if member.PVC == nil || member.Deployment == nil || kube.Skipped(member.Deployment) {
			continue
		}

		osd := selection.OSD{Record: member.OSD, Class: member.Deployment.Labels[names.DeviceClassLabel]}
		if want, known := desiredOf(resolver, osd); known {
			observed.Existing = append(observed.Existing, Existing{OSD: osd, Spec: resolver.Settings(osd)})
			want.Capacity = member.PVC.Status.Capacity.Storage().AsApproximateFloat64()
			observed.Desired = append(observed.Desired, want)
		}
	}
	return err
}

// describesOSDs reports whether spec.storage has a config or a list that a host's OSD could differ from.
func describesOSDs(s *cephv1.StorageScopeSpec) bool {
	return len(s.Config)+len(s.Devices)+len(s.Nodes) > 0
}

// readActual reads the current OSD settings from Ceph.
func readActual(ctx context.Context, commander ceph.Commander, observed *Observed) error {
	osds := cephosd.New(commander)
	tree, err := osds.Tree(ctx)
	if err != nil {
		return fmt.Errorf("reading the OSD tree: %w", err)
	}

	roots := tree.Buckets("root")
	for _, node := range tree.Nodes {
		if node.Type == "osd" {
			observed.Have[node.ID] = Actual{Class: node.DeviceClass, Affinity: node.PrimaryAffinity, Weight: node.CrushWeight, Root: roots[node.Name]}
		}
	}

	// The sizes are needed only to update weights.
	if !observed.Allowed.Weight {
		return nil
	}
	df, err := osds.DF(ctx)
	if err != nil {
		return fmt.Errorf("reading the sizes of the OSDs: %w", err)
	}

	for _, node := range df.Nodes {
		if actual, ok := observed.Have[node.ID]; ok && node.KB > 0 {
			actual.Size = uint64(node.KB) << 10
			observed.Have[node.ID] = actual
		}
	}
	return nil
}

// Plan implements kit.Controller.
func (c *Controller) Plan(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	result := kit.Plan{Conditions: []kit.Condition{pendingCondition(observed)}}
	if !observed.Queried {
		return result
	}
	if observed.Unreachable != "" {
		result.Wait = &kit.Wait{Reason: "MonsNotReady", Message: "the settings of OSDs wait for Ceph: " + observed.Unreachable, For: 15 * time.Second}
		return result
	}

	result.Next = resyncInterval
	for _, want := range observed.Desired {
		// An expanded OSD reports its size some seconds after it is ready.
		actual, inTree := observed.Have[want.ID]
		sizeOutdated := actual.Size > 0 && float64(actual.Size) < want.Capacity*(1-tolerance)
		if !inTree || sizeOutdated {
			result.Next = bootInterval
		}
	}

	for _, update := range Compare(observed.Desired, observed.Have, observed.Allowed) {
		result.Do = append(result.Do, update.change())
	}
	return result
}

// Teardown implements kit.Controller. The settings are deleted with the Ceph cluster.
func (*Controller) Teardown(*cephv1.CephCluster, Observed) kit.Plan { return kit.Plan{} }

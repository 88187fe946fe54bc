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
	return predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		a, okA := e.ObjectOld.(*appsv1.Deployment)
		b, okB := e.ObjectNew.(*appsv1.Deployment)
		if !okA || !okB {
			return true
		}
		becameReady := a.Status.ReadyReplicas == 0 && b.Status.ReadyReplicas > 0
		recordChanged := a.Annotations[names.OSDRecordAnnotation] != b.Annotations[names.OSDRecordAnnotation]
		newClass := a.Labels[names.DeviceClassLabel] != b.Labels[names.DeviceClassLabel]
		return becameReady || recordChanged || newClass
	}}
}

func classChanged() predicate.Predicate {
	return predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		return e.ObjectOld.GetLabels()[names.NodeDeviceClassLabel] != e.ObjectNew.GetLabels()[names.NodeDeviceClassLabel]
	}}
}

// Observed is the input to the plan.
type Observed struct {
	Allowed  Allowed
	Desired  []Desired
	Existing []Existing
	// Root is the CRUSH root that the spec names, or "".
	Root string
	// Queried is true if there are settings to compare with Ceph. Unreachable is why the query
	// failed.
	Queried     bool
	Unreachable string
	Have        map[int]Actual
}

// New implements kit.Controller.
func (*Controller) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller.
func (c *Controller) Observe(ctx context.Context, cl *cephv1.CephCluster) (Observed, error) {
	st := &cl.Spec.Storage
	observed := Observed{Allowed: Allowed{Class: st.AllowDeviceClassUpdate, Weight: st.AllowOsdCrushWeightUpdate}, Have: map[int]Actual{}}
	if err := c.readDesired(ctx, cl, &observed); err != nil {
		return Observed{}, err
	}
	if err := c.readSets(ctx, cl, &observed); err != nil {
		return Observed{}, err
	}
	observed.Root = st.Config[storageconfig.CrushRoot]
	observed.Queried = observed.Root != "" || slices.ContainsFunc(observed.Desired, func(w Desired) bool {
		managesClass := observed.Allowed.Class && w.Class != ""
		managesWeight := observed.Allowed.Weight && !w.FixedWeight
		return w.Affinity != nil || managesClass || managesWeight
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
	if observed.Allowed == (Allowed{}) && !describesOSDs(&cl.Spec.Storage) {
		return nil // every OSD that becomes ready would otherwise visit all nodes
	}
	set, err := c.Settings(ctx)
	if err != nil {
		return fmt.Errorf("reading the operator's settings: %w", err)
	}
	nodes, err := kube.List(ctx, c.Cache, &corev1.NodeList{})
	if err != nil {
		return fmt.Errorf("listing nodes: %w", err)
	}
	resolver := selection.NewResolver(&cl.Spec, nodes.Items, set.HostnameLabel)
	selected := map[string]bool{}
	for _, n := range resolver.Nodes().Nodes {
		selected[n.Host] = true
	}
	deployments, err := inventory.Deployments(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return err
	}
	osds := c.Inventory.Workloads(deployments)
	for _, id := range osds.IDs() {
		w := osds[id].Workload
		if w.Skipped || w.OnPVC || !w.Scanned() {
			continue
		}
		o := selection.OSD{Record: w.Record.OSD, Host: w.Record.Host, Class: w.Deployment.Labels[names.DeviceClassLabel]}
		want, known := desiredOf(resolver, o)
		if !known {
			continue
		}
		observed.Existing = append(observed.Existing, Existing{OSD: o, Spec: resolver.Settings(o), NodeUnlisted: !resolver.ListsNode(o.Host)})
		if selected[w.Host] {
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
	for _, m := range inventory.Members {
		if m.PVC == nil || m.Deployment == nil || kube.Skipped(m.Deployment) {
			continue
		}
		o := selection.OSD{Record: m.OSD, Class: m.Deployment.Labels[names.DeviceClassLabel]}
		if want, known := desiredOf(resolver, o); known {
			observed.Existing = append(observed.Existing, Existing{OSD: o, Spec: resolver.Settings(o)})
			want.Capacity = m.PVC.Status.Capacity.Storage().AsApproximateFloat64()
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
	for _, n := range tree.Nodes {
		if n.Type == "osd" {
			observed.Have[n.ID] = Actual{Class: n.DeviceClass, Affinity: n.PrimaryAffinity, Weight: n.CrushWeight, Root: roots[n.Name]}
		}
	}
	if !observed.Allowed.Weight {
		return nil
	}
	df, err := osds.DF(ctx)
	if err != nil {
		return fmt.Errorf("reading the sizes of the OSDs: %w", err)
	}
	for _, n := range df.Nodes {
		if a, ok := observed.Have[n.ID]; ok && n.KB > 0 {
			a.Size = uint64(n.KB) << 10
			observed.Have[n.ID] = a
		}
	}
	return nil
}

// Plan implements kit.Controller.
func (c *Controller) Plan(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	p := kit.Plan{Conditions: []kit.Condition{pendingCondition(observed)}}
	if !observed.Queried {
		return p
	}
	if observed.Unreachable != "" {
		p.Wait = &kit.Wait{Reason: "MonsNotReady", Message: "the settings of OSDs wait for Ceph: " + observed.Unreachable, For: 15 * time.Second}
		return p
	}
	p.Next = resyncInterval
	for _, d := range observed.Desired {
		// An expanded OSD reports its size some seconds after it is ready.
		actual, inTree := observed.Have[d.ID]
		sizeOutdated := actual.Size > 0 && float64(actual.Size) < d.Capacity*(1-tolerance)
		if !inTree || sizeOutdated {
			p.Next = bootInterval
		}
	}
	for _, u := range Compare(observed.Desired, observed.Have, observed.Allowed) {
		p.Do = append(p.Do, u.change())
	}
	return p
}

// Teardown implements kit.Controller. The settings are deleted with the Ceph cluster.
func (*Controller) Teardown(*cephv1.CephCluster, Observed) kit.Plan { return kit.Plan{} }

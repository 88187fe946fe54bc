// Package stretch turns on Ceph's stretch mode once the mons and OSDs of a stretch cluster are in
// place, and then reports whether the cluster would survive the loss of a zone.
//
// It never turns stretch mode off, and leaves the handling of a lost zone to Ceph. The mon
// controller places the mons and replaces the tiebreaker.
package stretch

import (
	"cmp"
	"context"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/validate/storageconfig"
)

// Controller reconciles the stretch mode of CephClusters.
type Controller struct{ access.Reader }

// Options returns the controller's options for kit.Register.
func Options() kit.Options {
	return kit.Options{Name: "stretch", Gate: gate, When: access.When(), Report: kit.ComponentReport(names.ComponentStretch)}
}

// gate lets the controller run only for a bootstrapped stretch cluster with a valid spec.
func gate(obj kit.Object) *kit.Plan {
	cl := obj.(*cephv1.CephCluster)
	if !cl.Spec.IsStretchCluster() || cl.Spec.External.Enable {
		return &kit.Plan{NotApplicable: true, Conditions: []kit.Condition{{Type: names.ConditionStretchDegraded}}}
	}
	if err := zones.Validate(&cl.Spec); err != nil {
		return &kit.Plan{Err: err}
	}
	return access.AwaitBootstrap(obj)
}

// Observed is the input to Plan.
type Observed struct {
	// Layout is the stretch configuration of the spec. It provides the fields Data and Arbiter, which name the zones, Label,
	// which is the nodes' zone label, and Type and SubType, which are the CRUSH types of a zone and of a failure domain in it.
	*zones.Layout
	// Namespace is that of the cluster, and Root is its CRUSH root.
	Namespace, Root string
	Version         release.Version
	Quorum          cephmon.Quorum
	OSDMap          cephosd.Map
	Tree            cephosd.Tree
	Rules           []crush.Rule
	// NodeZones has the zone label of the node on which each mon and OSD runs, by the daemon's name in Ceph.
	NodeZones map[string]string
}

// New implements kit.Controller.
func (*Controller) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller.
func (c *Controller) Observe(ctx context.Context, cl *cephv1.CephCluster) (Observed, error) {
	cluster, err := c.Open(ctx, cl)
	if err != nil {
		return Observed{}, err
	}

	observed := Observed{Layout: zones.Of(&cl.Spec), Namespace: cl.Namespace, Root: crushRoot(cl)}
	observed.Version, _ = release.ParseLabel(cluster.Pods.CephVersion) // an unknown version gets the stricter rules
	if err := observed.read(ctx, cluster.Ceph); err != nil {
		message := "cannot read the state of stretch mode: " + err.Error()
		return Observed{}, kit.Waiting(kit.Wait{Reason: access.ReasonNoMons, Message: message, For: pollWaiting})
	}

	observed.NodeZones, err = c.readNodeZones(ctx, cl.Namespace, observed.Label)
	return observed, err
}

func crushRoot(cl *cephv1.CephCluster) string {
	return cmp.Or(cl.Spec.Storage.Config[storageconfig.CrushRoot], "default")
}

// readNodeZones returns Observed.NodeZones. It leaves out the daemons whose nodes are gone or have no such label.
func (c *Controller) readNodeZones(ctx context.Context, namespace, label string) (map[string]string, error) {
	nodes, err := kube.List(ctx, c.Cache, &corev1.NodeList{}, client.HasLabels{label})
	if err != nil {
		return nil, err
	}
	zoneOfNode := map[string]string{}
	for i := range nodes.Items {
		zoneOfNode[nodes.Items[i].Name] = nodes.Items[i].Labels[label]
	}

	zoneOfDaemon := map[string]string{}
	for _, kind := range []names.DaemonType{names.Mon, names.OSD} {
		pods, err := kube.List(ctx, c.Cache, &corev1.PodList{}, client.InNamespace(namespace), client.MatchingLabels{"app": kind.App()})
		if err != nil {
			return nil, err
		}
		for i := range pods.Items {
			pod := &pods.Items[i]
			if zone := zoneOfNode[pod.Spec.NodeName]; zone != "" {
				zoneOfDaemon[string(kind)+"."+pod.Labels["ceph_daemon_id"]] = zone
			}
		}
	}
	return zoneOfDaemon, nil
}

// read fills in the fields that come from Ceph.
func (s *Observed) read(ctx context.Context, commander ceph.Commander) (err error) {
	if s.Quorum, err = cephmon.New(commander).QuorumStatus(ctx); err != nil {
		return err
	}
	if s.OSDMap, err = cephosd.Recent(ctx, ceph.Recently(commander)); err != nil {
		return err
	}
	if s.Tree, err = cephosd.New(commander).Tree(ctx); err != nil {
		return err
	}
	s.Rules, err = crush.New(commander).Rules(ctx)
	return err
}

// Teardown implements kit.Controller.
func (*Controller) Teardown(*cephv1.CephCluster, Observed) kit.Plan { return kit.Plan{} }

package store

import (
	"context"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/controller/object/store/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// stepDownInterval is the time between checks while a master's gateways are stopped.
const stepDownInterval = 2 * time.Second

// steppingDown reports whether a failover needs the zone's gateways stopped. That ends with the period.
func steppingDown(zone *cephv1.CephObjectZone, have rgw.State) bool {
	return have.MasterOf(zone.Annotations[names.StepDownAnnotation])
}

// findSuccessor asks the other zones of a master's group whether there has been a failover. Their gateways
// would say so by themselves, but only to gateways that run.
func (c *zoneController) findSuccessor(ctx context.Context, s *zoneState) (rgw.Gateway, rgw.Document) {
	for _, zone := range s.realm.Committed().List("zones") {
		if zone.Text("name") == s.site.Zone {
			continue
		}
		gateway, period, _ := c.contact(ctx, s, zone) // the condition Synced has the error
		if period.Int("realm_epoch") > s.realm.Period.Int("realm_epoch") {
			return gateway, period
		}
	}
	return nil, nil
}

func (c *zoneController) servingDeployments(ctx context.Context, s *zoneState) (serving []string, _ error) {
	for _, store := range s.members() {
		d, err := kube.Lookup[appsv1.Deployment](ctx, c.reader.Live, kit.Key{Namespace: store.Namespace, Name: spec.DeploymentName(store)})
		if err != nil {
			return nil, err
		}
		if d != nil && (ptr.Deref(d.Spec.Replicas, 1) > 0 || d.Status.ObservedGeneration < d.Generation || d.Status.Replicas > 0) {
			serving = append(serving, d.Name)
		}
	}
	return serving, nil
}

// planStepDown makes a master that has been replaced a secondary. Its gateways stop first, because they
// would not notice the new period, and remain masters.
func (s zoneState) planStepDown() kit.Plan {
	switch {
	case !steppingDown(s.zone, *s.realm):
		return kit.Plan{Do: []kit.Action{kit.Edit("stopping the gateways of the former master zone", s.zone, func(z *cephv1.CephObjectZone) {
			metav1.SetMetaDataAnnotation(&z.ObjectMeta, names.StepDownAnnotation, s.realm.Period.Text("id"))
		})}}
	case len(s.serving) > 0:
		return kit.Plan{Wait: &kit.Wait{Reason: ReasonSteppingDown, For: stepDownInterval, Hint: "if this lasts, see the status of its CephObjectStore",
			Message: "another zone has become the master; waiting for Deployment " + kit.Few(s.serving) + " to stop"}}
	}
	p, _ := s.prepareCommit()
	return p
}

package csi

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// The lifecycle of profiles, mappings and replications, with a crash at every effect.
func TestCrashConfig(t *testing.T) {
	connection := &csiv1.CephConnection{ObjectMeta: named("conn"), Spec: csiv1.CephConnectionSpec{Monitors: []string{"10.0.0.1:3300"}}}
	mapping := &csiv1.ClientProfileMapping{ObjectMeta: named("map"), Spec: csiv1.ClientProfileMappingSpec{Mappings: []csiv1.MappingsSpec{
		{LocalClientProfile: "one", RemoteClientProfile: "gone", BlockPoolIdMapping: []csiv1.BlockPoolIDPair{{"1", "2"}}},
	}}}
	files := &corev1.ConfigMap{ObjectMeta: named(clusterconfig.ConfigMapName)}

	res := kittest.Run(t, kittest.Scenario{
		World: func(t testing.TB) *kittest.World { return newFixture(t).world() },
		Acts: []kittest.Act{
			{Name: "profiles", Do: create(newProfile("one", "conn"), newProfile("two", "conn"), connection)},
			{Name: "the user adds a record by hand", Do: update(files, func(cm *corev1.ConfigMap) {
				cm.Data[clusterconfig.ConfigKey] = strings.Replace(cm.Data[clusterconfig.ConfigKey], "[", `[{"clusterID":"by-hand","monitors":["m"]},`, 1)
				cm.Annotations["foreign"] = "kept"
			})},
			{Name: "replications and a mapping", Do: create(newReplication("a", "one", "far"), newReplication("b", "one", "farther"), mapping)},
			{Name: "the active replication is deleted", Do: remove(newReplication("a", "one", "far"))},
			{Name: "monitors change", Do: update(connection, func(c *csiv1.CephConnection) { c.Spec.Monitors = []string{"10.0.0.1:3300", "10.0.0.2:3300"} })},
			{Name: "the profile is deleted, which the other replication blocks", Do: remove(newProfile("one", "conn"))},
			{Name: "the connection is deleted", Do: remove(connection)},
			{Name: "the other replication is deleted", Do: remove(newReplication("b", "one", "farther"))},
			{Name: "everything else is deleted", Do: remove(mapping, newProfile("two", "conn"))},
		},
		Settle: 11 * time.Minute,
	})

	t.Logf("%d effects, %d runs", len(res.Effects), res.Runs)
	if len(res.Effects) < 15 {
		t.Errorf("the scenario has %d effects, want at least 15", len(res.Effects))
	}
}

// The lifecycle of a Driver, with a crash at every effect.
func TestCrashDriver(t *testing.T) {
	driver := &csiv1.Driver{ObjectMeta: named("rbd.csi.ceph.com"), Spec: csiv1.DriverSpec{DeployCsiAddons: new(true)}}
	var accounts []client.Object
	for _, name := range []string{"csi-rbd-ctrlplugin-sa", "csi-rbd-nodeplugin-sa"} {
		accounts = append(accounts, &corev1.ServiceAccount{ObjectMeta: named(name)})
	}
	config := &csiv1.OperatorConfig{ObjectMeta: named(csiv1.OperatorConfigDefaultName), Spec: csiv1.OperatorConfigSpec{DriverSpecDefaults: &csiv1.DriverSpec{}}}

	res := kittest.Run(t, kittest.Scenario{
		World: func(t testing.TB) *kittest.World { return newFixture(t).world() },
		Acts: []kittest.Act{
			{Name: "a driver without accounts", Do: create(driver)},
			{Name: "accounts", Do: create(accounts...)},
			{Name: "defaults", Do: create(config)},
			{Name: "attachRequired changes", Do: update(driver, func(d *csiv1.Driver) { d.Spec.AttachRequired = new(false) })},
			{Name: "addons off, liveness on", Do: update(driver, func(d *csiv1.Driver) {
				d.Spec.DeployCsiAddons = new(false)
				d.Spec.Liveness = &csiv1.LivenessSpec{MetricsPort: 8080}
			})},
			{Name: "the driver is deleted", Do: remove(driver)},
		},
		Settle: 11 * time.Minute,
	})

	t.Logf("%d effects, %d runs", len(res.Effects), res.Runs)
	if len(res.Effects) < 20 {
		t.Errorf("the scenario has %d effects, want at least 20", len(res.Effects))
	}
}

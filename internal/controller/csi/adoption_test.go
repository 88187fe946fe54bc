package csi

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// play runs the steps in order, and the controllers after each until they are idle.
func play(t *testing.T, world *kittest.World, steps ...func(context.Context, *kittest.World) error) {
	t.Helper()
	s := kittest.Scenario{World: func(testing.TB) *kittest.World { return world }}
	for i, step := range steps {
		s.Acts = append(s.Acts, kittest.Act{Name: fmt.Sprint("step ", i), Do: step})
	}
	if _, err := kittest.Play(t, s, 0, kittest.Before); err != nil {
		t.Fatal(err)
	}
}

// stored reads an object of testNS into obj, and fails the test if it does not exist.
func stored[T client.Object](t *testing.T, world *kittest.World, name string, obj T) T {
	t.Helper()
	if err := world.Env.Client.Get(t.Context(), kit.Key{Namespace: testNS, Name: name}, obj); err != nil {
		t.Fatal(err)
	}
	return obj
}

// ceph-csi-operator makes profiles and Drivers the owners of ceph-csi-config and of the CephConnection. Deleting such an
// owner must not let the garbage collector delete those two, whichever controller runs first.
func TestFormerOwnersDoNotTakeSharedObjects(t *testing.T) {
	for name, tc := range map[string]struct {
		owner client.Object
		// only is the single controller that runs, as if it won a race.
		only kittest.Driver
	}{
		"profile without finalizer": {owner: newProfile("old", "conn"), only: drive(configParts, nil)},
		"profile":                   {owner: newProfile("old", "conn"), only: drive(profileParts, &csiv1.ClientProfileList{})},
		"driver":                    {owner: rotatingDriver(), only: drive(driverParts, &csiv1.DriverList{})},
	} {
		t.Run(name, func(t *testing.T) {
			world := newFixture(t).world()
			world.Drivers = []kittest.Driver{tc.only}
			play(t, world, create(tc.owner))

			// Replace the ConfigMap by one with that owner, and add a connection with the same owner.
			owner := stored(t, world, tc.owner.GetName(), tc.owner)
			refs := []metav1.OwnerReference{{APIVersion: "csi.ceph.io/v1", Kind: kit.KindOf(owner), Name: owner.GetName(), UID: owner.GetUID()}}
			files := store.Empty(testNS)
			if err := client.IgnoreNotFound(world.Env.Client.Delete(t.Context(), files)); err != nil {
				t.Fatal(err)
			}
			files.OwnerReferences = refs
			files.Data = map[string]string{clusterconfig.ConfigKey: `[{"clusterID":"by-hand"}]`}

			play(t, world,
				create(files, &csiv1.CephConnection{Name: "conn", OwnerReferences: refs}),
				remove(owner),
			)

			stored(t, world, "conn", &csiv1.CephConnection{})
			if got := stored(t, world, files.Name, &corev1.ConfigMap{}).Data; !cmp.Equal(got, files.Data) {
				t.Errorf("the configuration is %v, want it to stay %v", got, files.Data)
			}
			if err := world.Env.Client.Get(t.Context(), client.ObjectKeyFromObject(owner), owner); err == nil {
				t.Error("the owner still exists, want it deleted")
			}
		})
	}
}

// rotatingDriver returns an RBD Driver with all three workloads. It rotates logs, so its pods use the operator's image.
func rotatingDriver() *csiv1.Driver {
	return &csiv1.Driver{ObjectMeta: named("rbd.csi.ceph.com"), Spec: csiv1.DriverSpec{
		DeployCsiAddons: new(true), Log: &csiv1.LogSpec{Rotation: &csiv1.LogRotationSpec{Periodicity: "daily"}},
	}}
}

// accountsOf returns the two ServiceAccounts of the RBD driver for each prefix.
func accountsOf(prefixes ...string) (list []client.Object) {
	for _, prefix := range prefixes {
		list = append(list,
			&corev1.ServiceAccount{ObjectMeta: named(prefix + "rbd-ctrlplugin-sa")},
			&corev1.ServiceAccount{ObjectMeta: named(prefix + "rbd-nodeplugin-sa")},
		)
	}
	return list
}

// templates returns the pod templates of the three workloads of rotatingDriver.
func templates(t *testing.T, world *kittest.World) []corev1.PodTemplateSpec {
	t.Helper()
	name := rotatingDriver().Name
	return []corev1.PodTemplateSpec{
		stored(t, world, name+"-ctrlplugin", &appsv1.Deployment{}).Spec.Template,
		stored(t, world, name+"-nodeplugin", &appsv1.DaemonSet{}).Spec.Template,
		stored(t, world, name+"-nodeplugin-csi-addons", &appsv1.DaemonSet{}).Spec.Template,
	}
}

// wantInTemplates checks that the text of each pod template contains word.
func wantInTemplates(t *testing.T, world *kittest.World, word string) {
	t.Helper()
	for _, template := range templates(t, world) {
		if !strings.Contains(template.String(), word) {
			t.Errorf("the pods of %s lack %q", template.Labels["app"], word)
		}
	}
}

// formerWorld has the workloads of rotatingDriver as ceph-csi-operator would have left them, but not the Driver yet. The
// pods have more flags than ours, no init container, and ServiceAccounts with the prefix "release-".
func formerWorld(t *testing.T) *kittest.World {
	t.Helper()
	objects, err := layout.Build(driverState{opt: Options{ServiceAccountPrefix: "release-", OperatorImage: "none"}}.layoutInput(rotatingDriver()))
	if err != nil {
		t.Fatal(err)
	}

	for _, pod := range []*corev1.PodSpec{&objects.Deployment.Spec.Template.Spec, &objects.DaemonSet.Spec.Template.Spec, &objects.AddonsDaemonSet.Spec.Template.Spec} {
		pod.InitContainers = nil
		for i := range pod.Containers {
			c := &pod.Containers[i]
			c.Args = append(c.Args, "--enable-fencing=false", "--csi-address=unix:///csi/csi.sock", "--leader-election-namespace="+testNS)
		}
	}

	workloads := []client.Object{objects.Deployment, objects.DaemonSet, objects.AddonsDaemonSet}
	for _, obj := range workloads {
		obj.SetOwnerReferences(nil)
	}

	world := newFixture(t).world()
	play(t, world, create(slices.Concat(workloads, accountsOf("release-", "csi-"))...))
	return world
}

func TestAdoptionKeepsPodsUntilTheSpecChanges(t *testing.T) {
	world := formerWorld(t)
	before := templates(t, world)

	play(t, world,
		create(rotatingDriver()),
		update(rotatingDriver(), func(d *csiv1.Driver) { d.Spec.ControllerPlugin = &csiv1.ControllerPluginSpec{Replicas: new(int32(3))} }),
	)

	if d := cmp.Diff(before, templates(t, world)); d != "" {
		t.Errorf("the templates have changed, want the pods to keep running (-before +after):\n%s", d)
	}
	if s := stored(t, world, rotatingDriver().Name, &csiv1.Driver{}).Status; s.Phase != "Ready" || s.ControllerPlugin.Desired != 3 {
		t.Errorf("the status is %+v, want Ready with 3 desired controllers", s)
	}

	// An edit that concerns the pods replaces them. They keep their ServiceAccounts.
	play(t, world, update(rotatingDriver(), func(d *csiv1.Driver) { d.Spec.Log.Rotation.MaxFiles = 2 }))
	wantInTemplates(t, world, "--max-files=2")
	wantInTemplates(t, world, "release-rbd-")
}

// The Driver asks for another verbosity than the running pods have, so they are replaced and not adopted.
func TestEditDuringMigrationIsApplied(t *testing.T) {
	world := formerWorld(t)
	d := rotatingDriver()
	d.Spec.Log.Verbosity = 4
	play(t, world, create(d))
	wantInTemplates(t, world, "--v=4")
}

// A new operator image alone restarts no pod. The pods get it with the next edit of the Driver.
func TestOperatorUpgradeKeepsPods(t *testing.T) {
	world := newFixture(t).world()
	play(t, world, create(append(accountsOf("csi-"), rotatingDriver())...))
	before := templates(t, world)

	world.Drivers = []kittest.Driver{drive(func(env kit.Env, files *store.Store, o Options) (kit.Controller[*csiv1.Driver, driverState], kit.Options) {
		o.OperatorImage = "castellan:next"
		return driverParts(env, files, o)
	}, &csiv1.DriverList{})}
	play(t, world, create()) // changes nothing, but runs the upgraded controller
	if d := cmp.Diff(before, templates(t, world)); d != "" {
		t.Errorf("the templates have changed, want the pods to keep running (-before +after):\n%s", d)
	}

	play(t, world, update(rotatingDriver(), func(d *csiv1.Driver) { d.Spec.Log.Verbosity = 1 }))
	wantInTemplates(t, world, "castellan:next")
}

func TestAccountsOfOtherInstallationsAreFound(t *testing.T) {
	for _, prefix := range []string{"", "ceph-csi-", "ceph-csi-operator-"} {
		world := newFixture(t).world()
		play(t, world, create(append(accountsOf(prefix), rotatingDriver())...))
		wantInTemplates(t, world, "ServiceAccountName:"+prefix+"rbd-")
	}
}

// An edit that names a missing object fails the Driver and leaves its pods running. Each key is the expected message.
func TestMissingPrerequisiteKeepsPods(t *testing.T) {
	for want, edit := range map[string]func(*csiv1.Driver){
		"ServiceAccount typo": func(d *csiv1.Driver) {
			d.Spec.NodePlugin = &csiv1.NodePluginSpec{ServiceAccountName: new("typo")}
		},
		"ConfigMap typo": func(d *csiv1.Driver) {
			d.Spec.Encryption = &csiv1.EncryptionSpec{ConfigMapName: corev1.LocalObjectReference{Name: "typo"}}
		},
	} {
		world := formerWorld(t)
		before := templates(t, world)
		play(t, world, create(rotatingDriver()), update(rotatingDriver(), edit))

		if d := cmp.Diff(before, templates(t, world)); d != "" {
			t.Errorf("%s: the templates have changed, want the pods to keep running (-before +after):\n%s", want, d)
		}
		if s := stored(t, world, rotatingDriver().Name, &csiv1.Driver{}).Status; s.Phase != "Failed" || !strings.Contains(s.Message, want) {
			t.Errorf("the status is %+v, want Failed with %q", s, want)
		}
	}
}

func TestUnpublishedReplicationIsPending(t *testing.T) {
	world := newFixture(t).world()
	play(t, world, create(newProfile("one", "missing"), newReplication("a", "one", "far")))
	if s := stored(t, world, "a", &csiv1.ClientProfileReplication{}).Status; s.Phase != csiv1.ClientProfileReplicationPhasePending {
		t.Errorf("the status is %+v, want Pending", s)
	}
}

func TestOperatorVerbosityIsReported(t *testing.T) {
	world := newFixture(t).world()
	config := &csiv1.OperatorConfig{
		ObjectMeta: named(csiv1.OperatorConfigDefaultName),
		Spec:       csiv1.OperatorConfigSpec{Log: &csiv1.OperatorLogSpec{Verbosity: 2}},
	}
	play(t, world, create(config))
	if got := fmt.Sprint(stored(t, world, config.Name, config).Status.Conditions); !strings.Contains(got, "spec.log.verbosity has no effect") {
		t.Errorf("the conditions are %s, want one that says that spec.log.verbosity has no effect", got)
	}
}

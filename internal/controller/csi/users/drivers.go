package users

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

const (
	installDrivers = "install or upgrade the chart ceph-csi-drivers"
	driversGuide   = "guides/csi-drivers.md"
)

// Drivers is the state of the CSI drivers that a cluster depends on.
type Drivers struct {
	// None is true if no Ceph CSI driver is installed.
	None bool
	// Problems describes, sorted, the cluster's StorageClasses whose driver is missing or has failed.
	Problems []string
	// Secrets names, sorted, the Secrets in the cluster's namespace that StorageClasses refer to.
	Secrets []string
}

func driverWatches() []kit.Watch {
	all := func(ctx context.Context, cache client.Reader, _ client.Object) []kit.Key {
		return clustersIn(ctx, cache, metav1.NamespaceAll)
	}
	failureChanged := kube.Updated(func(before, after *csiv1.Driver) bool { return failure(before) != failure(after) })
	return []kit.Watch{
		{Object: &storagev1.StorageClass{}, Map: all, When: kube.SpecChanged()},
		{Object: &storagev1.CSIDriver{}, Map: all, When: kube.SpecChanged()},
		{Object: &csiv1.Driver{}, Map: all, When: failureChanged, Optional: true},
	}
}

// failure describes why a Driver has failed, or returns "".
func failure(d *csiv1.Driver) string {
	if d.Status.Phase == "Failed" {
		return "has failed (" + d.Status.Message + ")"
	}
	return ""
}

func isCephDriver(name string) bool { return strings.HasSuffix(name, ".csi.ceph.com") }

// observeDrivers checks that the StorageClasses of the cluster in namespace have a working driver, and collects the
// Secrets that they name.
func (c *Controller) observeDrivers(ctx context.Context, namespace string) (Drivers, error) {
	registered, err := kube.List(ctx, c.Cache, &storagev1.CSIDriverList{})
	if err != nil {
		return Drivers{}, err
	}
	classes, err := kube.List(ctx, c.Cache, &storagev1.StorageClassList{})
	if err != nil {
		return Drivers{}, err
	}
	var managed csiv1.DriverList
	err = c.Cache.List(ctx, &managed, client.InNamespace(c.Operator.Namespace))
	if kube.IgnoreUninstalled(err) != nil {
		return Drivers{}, fmt.Errorf("listing the CSI drivers: %w", err)
	}

	// failures has an entry for each installed driver, which is "" unless its Driver has failed.
	failures := map[string]string{}
	for _, d := range registered.Items {
		if isCephDriver(d.Name) {
			failures[d.Name] = ""
		}
	}
	for i := range managed.Items {
		failures[managed.Items[i].Name] = failure(&managed.Items[i])
	}

	state := Drivers{None: len(failures) == 0}
	secrets := sets.New[string]()
	for _, class := range classes.Items {
		usesThisCluster := volumes.RefersTo(class.Parameters, namespace)
		for key, name := range class.Parameters {
			// The key of a Secret's namespace ends in "-secret-namespace", and that of its name in "-secret-name".
			ourSecret := volumes.NamesSecret(key) && class.Parameters[key+"space"] == namespace
			templated := strings.Contains(name, "$") // such as ${pvc.name}, which names no single Secret
			if ourSecret && !templated {
				secrets.Insert(name)
			}
		}

		problem, installed := failures[class.Provisioner]
		if !installed {
			problem = "is not installed"
		}
		if usesThisCluster && isCephDriver(class.Provisioner) && problem != "" {
			state.Problems = append(state.Problems, fmt.Sprintf("driver %s of StorageClass %s %s", class.Provisioner, class.Name, problem))
		}
	}

	state.Secrets = slices.Sorted(maps.Keys(secrets))
	slices.Sort(state.Problems)
	return state, nil
}

// condition returns CSIDriversInstalled. If a driver is installed, it has no status, which removes the condition.
func (d Drivers) condition() kit.Condition {
	if !d.None {
		return kit.Condition{Type: names.ConditionCSIDriversInstalled}
	}
	return kit.Condition{Type: names.ConditionCSIDriversInstalled, Status: metav1.ConditionFalse, Reason: ReasonNoDrivers,
		Message: "no Ceph CSI driver is installed, so pods cannot mount volumes: " + installDrivers + " (" + names.DocsURL + driversGuide + ")"}
}

package migrate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/settings"
)

// csiState is what the checks of CSI need besides the installation's objects.
type csiState struct {
	plugins former.Plugins
	// blockers has, by driver name, the reasons not to replace its node plugin.
	blockers  map[string][]former.Blocker
	alphaCRDs []client.Object
}

func (in *Installation) readCSI(ctx context.Context, c client.Reader) (csiState, error) {
	s := csiState{blockers: map[string][]former.Blocker{}}
	var err error
	for _, d := range objectsOf[*csiv1.Driver](in, "") {
		if s.blockers[d.Name], err = former.UserspaceMounts(ctx, c, d.Name); err != nil {
			return s, err
		}
	}
	if s.plugins, err = former.ReadPlugins(ctx, c, in.namespace); err != nil {
		return s, err
	}
	for _, p := range s.plugins.List {
		if s.blockers[p.Name], err = s.plugins.Blockers(ctx, c, p); err != nil {
			return s, err
		}
	}
	s.alphaCRDs, err = former.AlphaCRDs(ctx, c)
	return s, err
}

// checkCSI covers what releases before 1.20 have besides Drivers.
func (in *Installation) checkCSI(r *Report) {
	for _, crd := range in.csi.alphaCRDs {
		r.Unsupported.block(crd, "it has stored v1alpha1, which Castellan lacks; convert or delete it first ("+names.DocsURL+"reference/csi-takeover.md)")
	}
	for _, p := range in.csi.plugins.List {
		in.checkPlugin(p, r)
	}
	for _, cl := range objectsOf[*cephv1.CephCluster](in, "") {
		if in.csi.plugins.EditedRecord(cl.Namespace) {
			r.Unsupported.warn(cl, "its record in %s loses a hand-written RADOS namespace or subvolume group; "+
				"new mounts fail until you set that in its ClientProfile", former.PluginConfigMap)
		}
	}
}

func (in *Installation) checkPlugin(p former.Plugin, r *Report) {
	const replaced = "a Driver with the same settings replaces it; kernel mounts go on, new ones pause"
	driver, err := p.Driver()
	if err != nil {
		r.Unsupported.block(driver, "%v", err)
	}
	if p.Node == nil || p.Controller == nil {
		r.Unfinished.block(driver, "Rook runs only one of its two workloads; let Rook create the other")
		return
	}
	in.checkServiceAccount(driver, *driver.Spec.ControllerPlugin.ServiceAccountName, r)
	in.checkServiceAccount(driver, *driver.Spec.NodePlugin.ServiceAccountName, r)
	in.addBlockers(p.Name, r)
	in.addRestart(r, p.Controller, p.Controller.Spec.Selector, replaced)
	in.addRestart(r, p.Node, p.Node.Spec.Selector, replaced)
	if p.WritesLogFiles() {
		r.Unsupported.warn(driver, "its pods log only to their output; set its spec.log.rotation to get files on the nodes again")
	}
}

// addBlockers reports the reasons not to replace a driver's node plugin.
func (in *Installation) addBlockers(driver string, r *Report) {
	for _, b := range in.csi.blockers[driver] {
		r.Unsupported.block(b.Object, "%s; %s", b.Problem, b.Hint)
	}
}

func (in *Installation) checkServiceAccount(d *csiv1.Driver, name string, r *Report) {
	account := objectNamed[*corev1.ServiceAccount](in, d.Namespace, name)
	if account == nil {
		r.Unfinished.block(d, "ServiceAccount %s does not exist; install the driver's RBAC", name)
	} else if in.inOperatorRelease(account) && !in.inOperatorRelease(d) && !former.IsCSIAccount(name) {
		r.Unsupported.block(account, "the upgrade of Helm release %s would delete it; move it and its RBAC out of that release",
			account.Annotations[releaseAnnotation])
	}
}

// checkSettings reports the operator settings without effect, those of CSI in one finding.
func (in *Installation) checkSettings(f *findings) {
	_, problems := settings.Parse(in.settings())
	ofCSI := 0
	for _, p := range problems {
		if former.IsCSISetting(p.Key) {
			ofCSI++
		} else {
			f.warn(in.Settings(), "%s: %s", p.Key, p.Message)
		}
	}
	if ofCSI > 0 {
		f.warn(in.Settings(), "%d CSI_* and ROOK_CSI* keys are not read, as by Rook 1.20; the Drivers keep what is in effect, so edit those", ofCSI)
	}
}

// csiImages returns the images that the drivers run, by the keys of an image set.
func (in *Installation) csiImages() map[string]string {
	images := map[string]string{}
	maps.Copy(images, in.configMapData(in.namespace, former.ChartImageSet))
	maps.Copy(images, in.csi.plugins.Images())
	return images
}

// migrationValues returns what the chart rook-ceph cannot look up under Argo CD.
func (in *Installation) migrationValues() object {
	values := object{"checked": in.Check().Ready}
	used := sets.New[string]()
	for _, d := range objectsOf[*appsv1.Deployment](in, in.namespace) {
		used.Insert(d.Spec.Template.Spec.ServiceAccountName)
	}
	for _, d := range objectsOf[*appsv1.DaemonSet](in, in.namespace) {
		used.Insert(d.Spec.Template.Spec.ServiceAccountName)
	}
	// They are listed even for a Helm release, whose annotations stay when Argo CD takes it over.
	if kept := slices.DeleteFunc(sets.List(used), func(name string) bool { return !former.IsCSIAccount(name) }); len(kept) > 0 {
		values["csiServiceAccounts"] = kept
	}
	return values
}

// ValuesOf returns Values for the chart rook-ceph. For ceph-csi-drivers it returns the values that give the drivers in
// the operator's namespace their current names and settings, and that chart's own ServiceAccounts.
func (in *Installation) ValuesOf(name string) (map[string]any, error) {
	switch chart(name) {
	case operatorChart:
		return in.Values(), nil
	case driversChart:
		return in.driverValues()
	}
	return nil, fmt.Errorf("there are no values for the chart %q: name %s or %s", name, operatorChart, driversChart)
}

func (in *Installation) driverValues() (object, error) {
	byName := map[string]*csiv1.Driver{}
	for _, p := range in.csi.plugins.List {
		d, err := p.Driver()
		if err != nil {
			return nil, fmt.Errorf("driver %s: %w", p.Name, err)
		}
		d.Spec.ImageSet = &corev1.LocalObjectReference{Name: former.ChartImageSet}
		byName[d.Name] = d
	}
	for _, d := range objectsOf[*csiv1.Driver](in, in.namespace) {
		byName[d.Name] = d
	}
	var imageSet *corev1.LocalObjectReference
	if config := objectNamed[*csiv1.OperatorConfig](in, in.namespace, csiv1.OperatorConfigDefaultName); config != nil && config.Spec.DriverSpecDefaults != nil {
		imageSet = config.Spec.DriverSpecDefaults.ImageSet
	}
	drivers := object{}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		kind, err := layout.TypeOf(name)
		if err != nil {
			return nil, err
		}
		if drivers[string(kind)] != nil {
			return nil, fmt.Errorf("there are several %s drivers, and a release of the chart %s has only one: write its values by hand", kind, driversChart)
		}
		spec := in.driverInput(byName[name]).Spec
		spec.ImageSet = cmp.Or(spec.ImageSet, imageSet)
		spec.ControllerPlugin.ServiceAccountName = nil
		spec.NodePlugin.ServiceAccountName = nil
		values, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&spec)
		if err != nil {
			return nil, fmt.Errorf("encoding driver %s: %w", name, err)
		}
		values["name"] = name
		values["enabled"] = true
		drivers[string(kind)] = values
	}
	disabled := object{"enabled": false}
	return object{
		"drivers": merge(object{"rbd": disabled, "cephfs": disabled}, drivers),
		// Each driver has all its settings, so no default of the chart may reach it.
		"operatorConfig": object{"create": false, "driverSpecDefaults": object{"log": object{"rotation": nil}}},
	}, nil
}

package migrate

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/csi/layout"
)

// This file generates the chart values that "migrate values" prints.

// ValuesOf returns Values for the chart rook-ceph. For ceph-csi-drivers it returns the values that give the drivers in
// the operator's namespace their current names and settings, and that chart's own ServiceAccounts. For
// rook-ceph-cluster it returns the values that keep the cluster's defaults.
func (in *Installation) ValuesOf(name string) (map[string]any, error) {
	switch chart(name) {
	case operatorChart:
		return in.Values(), nil
	case driversChart:
		return in.driversChartValues()
	case clusterChart:
		return in.clusterChartValues()
	}
	return nil, fmt.Errorf("there are no values for the chart %q: name one of %v", name, charts)
}

// clusterChartValues returns what the chart rook-ceph-cluster needs if it cannot see the cluster.
func (in *Installation) clusterChartValues() (object, error) {
	clusters := in.objectsOf[*cephv1.CephCluster]("")
	if len(clusters) != 1 || in.rookRelease() == 0 {
		return nil, errors.New("cannot tell the cluster and its release of Rook: set rookDefaults and cephImage.tag as `migrate check` says")
	}
	return decode[object]("{" + in.keptDefaults(clusters[0]) + "}"), nil
}

// Values returns the values that keep the chart rook-ceph from changing the installation with its defaults. Those under
// "migration" are temporary. The result describes the same installation before and after the switch.
func (in *Installation) Values() map[string]any {
	values := in.lastingValues()
	values["migration"] = in.migrationValues()
	return values
}

// ErrNotFinal is the error of FinalValues.
var ErrNotFinal = errors.New("the values still have their temporary part")

// FinalValues returns Values with "migration" set to null. Unlike a missing key, the null also overrides a copy of the
// temporary values in the user's own file, which `helm get values` puts there if it is repeated after the switch.
//
// If it is too early for that, FinalValues returns the complete Values together with ErrNotFinal. The output is redirected
// to a file that the shell has already emptied, and an upgrade with an empty file would remove the pins and the lasting values.
func (in *Installation) FinalValues() (map[string]any, error) {
	values := in.Values()
	if !in.switched() {
		return values, fmt.Errorf("%w, because the operator is still Rook: replace it first", ErrNotFinal)
	}
	if !in.findBlockers().Ready {
		return values, fmt.Errorf("%w, because removing it would harm running pods: resolve the blockers that `migrate check` names", ErrNotFinal)
	}

	values["migration"] = nil
	return values, nil
}

// lastingValues returns the values that stay after the migration. They keep the COSI driver's RBAC, access to resources outside
// the namespaces of clusters, and the settings that daemons and buckets depend on, which may have been set with kubectl.
// They also have Prometheus scrape the operator, so that Castellan's alerts can fire.
func (in *Installation) lastingValues() object {
	values := object{}
	live := in.settings()

	// These tables map a setting of the operator to the chart value that sets it: first the booleans, then the strings.
	for key, valueName := range map[string]string{
		"ROOK_ENFORCE_HOST_NETWORK": "enforceHostNetwork", "ROOK_HOSTPATH_REQUIRES_PRIVILEGED": "hostpathRequiresPrivileged",
		"ROOK_CEPH_ALLOW_LOOP_DEVICES": "allowLoopDevices", "ROOK_DELETE_UNUSED_CRUSH_RULES": "deleteUnusedCrushRules",
		"ROOK_OBC_WATCH_OPERATOR_NAMESPACE": "enableOBCWatchOperatorNamespace",
	} {
		if on, err := strconv.ParseBool(live[key]); err == nil {
			values[valueName] = on
		}
	}

	for key, valueName := range map[string]string{
		"ROOK_CUSTOM_HOSTNAME_LABEL": "customHostnameLabel", "ROOK_OBC_PROVISIONER_NAME_PREFIX": "obcProvisionerNamePrefix",
		"ROOK_OBC_ALLOW_ADDITIONAL_CONFIG_FIELDS": "obcAllowAdditionalConfigFields",
	} {
		if live[key] != "" {
			values[valueName] = live[key]
		}
	}

	csi := object{}
	if options := in.parsedSettings().KernelMountOptions; options != "" {
		csi["cephFSKernelMountOptions"] = options
	}
	if on, err := strconv.ParseBool(live["ROOK_CREATE_CSI_OPERATOR_RESOURCES"]); err == nil {
		csi["createCsiOperatorResources"] = on
	}

	// CSI pods that Rook runs itself are replaced by Drivers. After the switch, only their leftover ConfigMap shows that they existed.
	takenOver := in.switched() && in.configMapData(in.namespace, former.PluginConfigMap) != nil
	if len(in.csi.plugins.List) > 0 || takenOver {
		csi["installCsiOperator"] = true
	}
	if len(csi) > 0 {
		values["csi"] = csi
	}

	if in.needsAllNamespaces() {
		values["rbacClusterWide"] = true
	}
	if in.usesCOSI() {
		values["enableCOSI"] = true
	}
	if in.monitored() {
		maps.Copy(values, in.monitoringValues())
	}
	return values
}

// monitored reports whether a ServiceMonitor has Prometheus scrape Ceph.
func (in *Installation) monitored() bool { return len(in.untyped.monitors) > 0 }

// monitoringValues returns the values with which the Prometheus that scrapes Ceph also scrapes the operator. Prometheus selects
// ServiceMonitors by label, so the operator's gets the labels that the user gave those of Ceph.
func (in *Installation) monitoringValues() object {
	labels := object{}
	for _, cl := range in.objectsOf[*cephv1.CephCluster]("") {
		for key, value := range cl.Spec.Labels["monitoring"] {
			labels[key] = value
		}
	}
	values := object{"monitoring": object{"serviceMonitor": object{"enabled": true, "labels": labels}}}

	// Rook's values turn the operator's metrics off with the address "0", and "" restores the chart's default. That is not done
	// on the host network, where only the user knows a free port, and the chart asks for one.
	pod := in.operators[0].Object.(*appsv1.Deployment).Spec.Template.Spec
	needsDefault := in.settings()["ROOK_OPERATOR_METRICS_BIND_ADDRESS"] == "0"
	if in.switched() {
		// Print the value again if the operator runs with the default, because it may be all that overrides a "0" in the user's file.
		args := pod.Containers[0].Args
		needsDefault = slices.Contains(args, "--metrics-bind-address=0") || !slices.Contains(args, "--metrics-secure=false")
	}
	if needsDefault && !pod.HostNetwork {
		values["operatorMetricsBindAddress"] = ""
	}
	return values
}

// migrationValues returns the pinned images, and what the chart rook-ceph cannot look up under Argo CD.
func (in *Installation) migrationValues() object {
	// Without "checked", a chart that cannot examine the cluster refuses to replace Rook.
	values := object{"checked": in.switched() || in.findBlockers().Ready}
	if pinned := in.pinnedImages(); len(pinned) > 0 {
		values["csiImages"] = pinned
	}

	// The ServiceAccounts are listed even for what looks like a Helm release, whose annotations stay when Argo CD takes it over.
	var kept []any
	for _, name := range sets.List(in.usedAccounts("")) {
		if in.isChartAccount(name) {
			kept = append(kept, name)
		}
	}
	if len(kept) > 0 {
		values["csiServiceAccounts"] = kept
	}
	return values
}

// usedAccounts returns the ServiceAccounts of the workloads and pods in the operator's namespace whose names contain a text.
func (in *Installation) usedAccounts(text string) sets.Set[string] {
	used := sets.New[string]()
	for _, d := range in.objectsOf[*appsv1.Deployment](in.namespace) {
		if strings.Contains(d.Name, text) {
			used.Insert(d.Spec.Template.Spec.ServiceAccountName)
		}
	}
	for _, d := range in.objectsOf[*appsv1.DaemonSet](in.namespace) {
		if strings.Contains(d.Name, text) {
			used.Insert(d.Spec.Template.Spec.ServiceAccountName)
		}
	}
	for _, pod := range in.objectsOf[*corev1.Pod](in.namespace) {
		if strings.Contains(pod.Name, text) {
			used.Insert(pod.Spec.ServiceAccountName)
		}
	}
	return used
}

// pinnedImages returns the images that the drivers run, by the keys of an image set, except for the chart's defaults.
func (in *Installation) pinnedImages() object {
	chartSet := in.configMapData(in.namespace, former.ChartImageSet)
	running := map[string]string{}
	maps.Copy(running, chartSet)
	maps.Copy(running, in.csi.plugins.Images())

	// The drivers chart points these Drivers to the chart's image set, which must not change their versions yet.
	for _, d := range in.objectsOf[*csiv1.Driver](in.namespace) {
		if input := in.driverInput(d); input.Spec.ImageSet != nil && former.IsKeptImageSet(input.Spec.ImageSet.Name) {
			maps.Copy(running, input.Images)
		}
	}

	pinned := object{}
	defaults := layout.BuiltInImages()
	for key, image := range running {
		// During the switch, the chart keeps the images that its image set already has. So a running image that differs from
		// that set needs a pin even if it is the default.
		replaces := chartSet[key] != "" && chartSet[key] != image
		if image != "" && (image != defaults[key] || replaces) {
			pinned[key] = image
		}
	}
	return pinned
}

// drivers returns the Drivers of the operator's namespace by name, including those that will replace Rook's own pods.
func (in *Installation) drivers() map[string]*csiv1.Driver {
	byName := map[string]*csiv1.Driver{}
	for _, obj := range in.csi.successors {
		if d, ok := obj.(*csiv1.Driver); ok {
			byName[d.Name] = d
		}
	}

	for _, d := range in.objectsOf[*csiv1.Driver](in.namespace) {
		byName[d.Name] = d
	}
	return byName
}

// driversChartValues returns the values of the chart ceph-csi-drivers that describe the running drivers.
func (in *Installation) driversChartValues() (object, error) {
	byName := in.drivers()
	defaults := cmp.Or(in.driverDefaults(), &csiv1.DriverSpec{})

	// Each driver's values include the defaults that apply to it. So an OperatorConfig is needed only for Drivers in other
	// namespaces, and if a Driver's own image set is layered over a different one in the defaults.
	needsDefaults := len(in.otherNamespaces("Driver")) > 0
	drivers := object{}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		d := byName[name]
		kind, err := layout.TypeOf(name)
		if err != nil {
			return nil, err
		}
		if drivers[string(kind)] != nil {
			return nil, fmt.Errorf("there are several %s drivers, and a release of the chart %s has only one: write its values by hand", kind, driversChart)
		}

		drivers[string(kind)], err = in.driverValues(d, defaults)
		if err != nil {
			return nil, fmt.Errorf("encoding driver %s: %w", name, err)
		}
		layered := d.Spec.ImageSet != nil && defaults.ImageSet != nil && *d.Spec.ImageSet != *defaults.ImageSet
		needsDefaults = needsDefaults || layered
	}

	defaultValues := object{"log": object{"rotation": nil}}
	if needsDefaults {
		live, err := runtime.DefaultUnstructuredConverter.ToUnstructured(defaults)
		if err != nil {
			return nil, fmt.Errorf("encoding the OperatorConfig: %w", err)
		}
		defaultValues = merge(defaultValues, live)
	}

	disabled := object{"enabled": false}
	values := object{
		"drivers":        merge(object{"rbd": disabled, "cephfs": disabled}, drivers),
		"operatorConfig": object{"create": needsDefaults, "driverSpecDefaults": defaultValues},
	}
	maps.Copy(values, in.accountValues(byName))
	maps.Copy(values, in.profileValues())
	return values, nil
}

// driverValues returns the entry of the value "drivers" for a Driver.
func (in *Installation) driverValues(d *csiv1.Driver, defaults *csiv1.DriverSpec) (object, error) {
	spec := in.driverInput(d).Spec
	spec.ImageSet = cmp.Or(spec.ImageSet, defaults.ImageSet)

	// An image set that the operator has made during adoption is in none of the user's files, so use the chart's instead.
	if spec.ImageSet != nil && former.IsKeptImageSet(spec.ImageSet.Name) && in.tool() != withManifests {
		spec.ImageSet = &corev1.LocalObjectReference{Name: former.ChartImageSet}
	}

	// The chart creates the ServiceAccounts that the values do not name. It replaces Rook's, and leaves the user's own.
	chartPrefix := strings.ReplaceAll(strings.ToLower(d.Name), ".", "-")
	for _, pod := range []*csiv1.PodCommonSpec{&spec.ControllerPlugin.PodCommonSpec, &spec.NodePlugin.PodCommonSpec} {
		name := ptr.Deref(pod.ServiceAccountName, "")
		if former.IsCSIAccount(name) || name == chartPrefix+"-ctrlplugin-sa" || name == chartPrefix+"-nodeplugin-sa" {
			pod.ServiceAccountName = nil
		}
	}

	values, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&spec)
	if err != nil {
		return nil, err
	}
	values["name"] = d.Name
	values["enabled"] = true

	// The chart fills what a driver's log section omits from the defaults. So a verbosity of 0 and a missing rotation are spelled out.
	log := object{"verbosity": spec.Log.Verbosity}
	if spec.Log.Rotation == nil && defaults.Log != nil && defaults.Log.Rotation != nil {
		log["rotation"] = object{"enabled": false}
	}
	values = merge(values, object{"log": log})

	if value, ok := d.Annotations[csiv1.VolumeConditionAnnotation]; ok {
		values["annotations"] = object{csiv1.VolumeConditionAnnotation: value}
	}
	return values, nil
}

// accountValues returns the values that give the chart's ServiceAccounts the access that the drivers need. The chart
// finds some of it in the StorageClasses, but not under Argo CD, and not on a cluster that is being rebuilt.
func (in *Installation) accountValues(drivers map[string]*csiv1.Driver) object {
	rbac := object{}
	namespaces := sets.New[string]()
	nodeSecrets := sets.New[string]()
	for _, c := range in.csi.consumers {
		if drivers[c.driver] == nil {
			continue
		}

		// Only the user knows where a KMS keeps its credentials, and a wrong guess would make volumes unmountable.
		if c.usesKMS() {
			rbac["secretsClusterWide"] = true
			rbac["kmsTenants"] = object{"clusterWide": true}
		}

		// Collect the names of the Secrets that node plugins read, and the namespaces of all Secrets.
		for key, value := range c.parameters {
			namesNodeSecret := strings.Contains(key, "/node-") && strings.HasSuffix(key, "-secret-name")
			switch {
			case !namesNodeSecret && !strings.HasSuffix(key, "-secret-namespace"):
				continue
			case strings.Contains(value, "$"):
				// A template such as ${pvc.namespace} can stand for any Secret.
				rbac["secretsClusterWide"] = true
			case namesNodeSecret:
				nodeSecrets.Insert(value)
			default:
				namespaces.Insert(value)
			}
		}
	}

	// The operator's namespace and Rook's standard node Secrets need no entry, and with cluster-wide access nothing does.
	for value, found := range map[string]sets.Set[string]{
		"secretNamespaces": namespaces.Delete(in.namespace),
		"nodeSecrets":      nodeSecrets.Delete("rook-csi-rbd-node", "rook-csi-cephfs-node"),
	} {
		if len(found) > 0 && rbac["secretsClusterWide"] == nil {
			rbac[value] = sets.List(found)
		}
	}

	// The chart refuses encryption without this list. No volume uses a KMS yet, so the standard Secret is enough.
	for _, driver := range drivers {
		if in.driverInput(driver).Spec.Encryption != nil && rbac["secretsClusterWide"] == nil && rbac["nodeSecrets"] == nil {
			rbac["nodeSecrets"] = []string{"rook-csi-rbd-node"}
		}
	}

	pullSecrets := sets.New[string]()
	for name := range in.usedAccounts("plugin") {
		for _, secret := range ptr.Deref(in.objectNamed[*corev1.ServiceAccount](in.namespace, name), corev1.ServiceAccount{}).ImagePullSecrets {
			// OpenShift generates such a Secret for each account, and deletes it with that account.
			if !strings.HasPrefix(secret.Name, name+"-dockercfg-") {
				pullSecrets.Insert(secret.Name)
			}
		}
	}

	values := object{}
	if len(rbac) > 0 {
		values["rbac"] = rbac
	}
	if len(pullSecrets) > 0 {
		var list []any
		for _, name := range sets.List(pullSecrets) {
			list = append(list, object{"name": name})
		}
		values["imagePullSecrets"] = list
	}
	if in.untyped.openShift {
		values["openshift"] = object{"enabled": true}
	}
	return values
}

// profileValues returns the values for the connections and profiles that the installed drivers chart has created.
// Without them, the upgrade of that chart would delete those objects.
func (in *Installation) profileValues() object {
	lists := map[string]string{
		"CephConnection": "cephConnections", "ClientProfile": "clientProfiles",
		"ClientProfileMapping": "clientProfileMappings", "ClientProfileReplication": "clientProfileReplications",
	}
	owners := in.installedBy(driversChart, nil)

	values := object{}
	for _, u := range in.untyped.resources {
		list := lists[u.GetKind()]
		_, fromChart := owners[in.ownerOf(u)]
		if list != "" && fromChart && u.GetNamespace() == in.namespace {
			values[list] = append(valueAt[[]any](values, list), object{"name": u.GetName(), "spec": u.Object["spec"]})
		}
	}
	return values
}

package former

import (
	"cmp"
	"encoding/json"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/csi/clientprofile"
	"github.com/castellan-storage/castellan/internal/csi/layout"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// This file prepares the adoption of a Driver that ceph-csi-operator has run. That operator ignores some fields of a
// Driver, and which ones depends on its release. Castellan applies them, so adopting the Driver as it is could change
// the pods. Keep therefore edits the Driver until it describes the pods that are running.

// Running is a Driver with the workloads that run it.
type Running struct {
	Driver *csiv1.Driver
	// Defaults are the Driver defaults in the OperatorConfig, or nil.
	Defaults *csiv1.DriverSpec
	// Images are the images that the Driver would run: the result of layout.Overlay for its image sets.
	Images layout.Images
	// Controller and Node are nil if they do not exist.
	Controller *appsv1.Deployment
	Node       *appsv1.DaemonSet
}

// Kept is the result of Running.Keep: a Driver whose spec describes the running pods.
type Kept struct {
	// Driver is the original object if Edits is empty.
	Driver *csiv1.Driver
	// Edits describes the changed fields: "controllerPlugin.hostNetwork: false".
	Edits []string
	// ImageSet is a new ConfigMap with the running images, which Driver refers to. It is nil if the original Driver
	// already has those versions.
	ImageSet *corev1.ConfigMap
}

// IsKeptImageSet reports whether the operator has created a ConfigMap of this name to keep the versions of an
// adopted driver. No file of the user describes it.
func IsKeptImageSet(name string) bool { return strings.HasPrefix(name, keptImageSet) }

// Keep returns the Driver, edited so that its pods keep the settings that they have under ceph-csi-operator. A field is
// changed only if that brings the desired workloads closer to the running ones. Keep changes nothing once the workloads
// are adopted.
func (r Running) Keep() Kept {
	kept := Kept{Driver: r.Driver}
	kind, err := layout.TypeOf(r.Driver.Name)
	if err != nil || !r.awaitsAdoption() {
		return kept
	}

	// Plugin's methods read the settings back from pod templates, which works for these workloads too.
	pods := Plugin{Name: r.Driver.Name, Namespace: r.Driver.Namespace, Type: kind, Controller: r.Controller, Node: r.Node}

	spec := r.Driver.Spec.DeepCopy()
	spec.NodePlugin = cmp.Or(spec.NodePlugin, &csiv1.NodePluginSpec{})
	spec.ControllerPlugin = cmp.Or(spec.ControllerPlugin, &csiv1.ControllerPluginSpec{})
	original := spec.DeepCopy()
	if _, err := r.build(*spec); err != nil {
		return kept // the Driver's status and the check report it
	}

	kept.ImageSet = r.keptImages(pods)
	if kept.ImageSet != nil {
		r.Images = kept.ImageSet.Data
		spec.ImageSet = &corev1.LocalObjectReference{Name: kept.ImageSet.Name}
	}

	// The regular fields come first. containerExtraArgs then gets only the flags that no regular field produces.
	r.reduceDistance(spec, pods.observedSpec())
	r.reduceDistance(spec, r.withFormerArgs(*spec))

	for _, field := range specFields(reflect.TypeFor[csiv1.DriverSpec](), specField{}) {
		if value := field.of(spec).Interface(); !equality.Semantic.DeepEqual(value, field.of(original).Interface()) {
			text, _ := json.Marshal(value) // API types always encode
			kept.Edits = append(kept.Edits, field.path+": "+string(text))
		}
	}
	if len(kept.Edits) > 0 {
		kept.Driver = r.Driver.DeepCopy()
		kept.Driver.Spec = *spec
	}
	return kept
}

// awaitsAdoption reports whether a former operator has built both workloads from this Driver, and Castellan is about to
// adopt them. It is false if both have the do-not-reconcile label. Those are not adopted, so Keep would run again and
// again, and undo each later edit of their Driver.
func (r Running) awaitsAdoption() bool {
	if r.Controller == nil || r.Node == nil {
		return false
	}
	builtByFormerOperator := func(obj metav1.Object) bool {
		return obj.GetAnnotations()[names.AppliedHashAnnotation] == "" && metav1.IsControlledBy(obj, r.Driver)
	}
	paused := kube.Skipped(r.Controller) && kube.Skipped(r.Node)
	return builtByFormerOperator(r.Controller) && builtByFormerOperator(r.Node) && !paused
}

// keptImages returns an image set with the running images, or nil if they differ from r.Images at most in their registry.
func (r Running) keptImages(pods Plugin) *corev1.ConfigMap {
	images := maps.Clone(r.Images)
	for key, image := range (Plugins{List: []Plugin{pods}}).Images() {
		if path.Base(image) != path.Base(images[key]) {
			images[key] = image
		}
	}
	if maps.Equal(images, r.Images) {
		return nil
	}
	return &corev1.ConfigMap{Data: images,
		Namespace:       r.Driver.Namespace,
		Name:            keptImageSet + "-" + r.Driver.Name,
		OwnerReferences: []metav1.OwnerReference{layout.OwnerReference(r.Driver)}}
}

// build returns the workloads that Castellan would create for spec.
func (r Running) build(spec csiv1.DriverSpec) (*layout.Objects, error) {
	return layout.Build(layout.Input{
		Name: r.Driver.Name, Namespace: r.Driver.Namespace, Spec: layout.Merge(spec, r.Defaults), Images: r.Images,
		OperatorImage: "castellan", // only init containers use it, and they are not compared
	})
}

// distance counts the settings in which the workloads of spec differ from the running ones.
func (r Running) distance(spec csiv1.DriverSpec) (int, error) {
	want, err := r.build(spec)
	if err != nil {
		return 0, err
	}
	distance := layout.Distance(want.Deployment.Spec.Template, r.Controller.Spec.Template) +
		layout.Distance(want.DaemonSet.Spec.Template, r.Node.Spec.Template)

	recreates := func(d *appsv1.Deployment) bool { return d.Spec.Strategy.Type == appsv1.RecreateDeploymentStrategyType }
	if recreates(want.Deployment) != recreates(r.Controller) {
		distance++
	}
	updatesOnDelete := func(d *appsv1.DaemonSet) bool {
		return d.Spec.UpdateStrategy.Type == appsv1.OnDeleteDaemonSetStrategyType
	}
	if updatesOnDelete(want.DaemonSet) != updatesOnDelete(r.Node) {
		distance++
	}
	return distance, nil
}

// reduceDistance goes through the fields of spec, and changes each one in place if that reduces the distance. It first
// tries to unset the field, so that the Driver gets as few values as possible, and then the field's value in observed.
func (r Running) reduceDistance(spec *csiv1.DriverSpec, observed csiv1.DriverSpec) {
	best, _ := r.distance(*spec) // Keep has built the original, and no step accepts an invalid spec
	for _, field := range specFields(reflect.TypeFor[csiv1.DriverSpec](), specField{}) {
		// Two settings are not taken from the pods: the chart may replace the ServiceAccounts, and Keep has chosen the images.
		if strings.HasSuffix(field.path, ".serviceAccountName") || field.path == "imageSet" {
			continue
		}

		for _, value := range alternatives(field.of(&observed)) {
			if equality.Semantic.DeepEqual(value.Interface(), field.of(spec).Interface()) {
				continue
			}

			candidate := spec.DeepCopy()
			field.of(candidate).Set(value)
			distance, err := r.distance(*candidate)
			if err == nil && distance < best {
				best = distance
				*spec = *candidate
			}
		}
	}
}

// alternatives returns the values to try for a field: unset, and then the value that was observed in the pods.
//
// If the pods lack the setting, unsetting the field may not be enough, because the OperatorConfig's default then applies.
// An explicit empty value overrides that default. Lists and maps have no such value, because an empty one is not stored.
func alternatives(observed reflect.Value) []reflect.Value {
	list := []reflect.Value{reflect.Zero(observed.Type())}
	switch observed.Interface().(type) {
	case *string, *corev1.ResourceRequirements:
		if observed.IsNil() {
			return append(list, reflect.New(observed.Type().Elem()))
		}
	}
	isCollection := observed.Kind() == reflect.Map || observed.Kind() == reflect.Slice
	if isCollection && observed.Len() == 0 {
		return list
	}
	return append(list, observed)
}

// specField is a field of a DriverSpec that layout.Merge takes as a whole.
type specField struct {
	// path is the field's JSON path, such as "controllerPlugin.hostNetwork".
	path string
	// index is the argument for reflect.Value.FieldByIndex.
	index []int
}

// of returns the field within spec, whose nodePlugin and controllerPlugin must not be nil.
func (f specField) of(spec *csiv1.DriverSpec) reflect.Value {
	return reflect.ValueOf(spec).Elem().FieldByIndex(f.index)
}

// specFields returns the fields of the struct type t, which is at parent within a DriverSpec. It descends into structs
// and into nodePlugin and controllerPlugin, but into no other pointer.
func specFields(t reflect.Type, parent specField) (list []specField) {
	for i := range t.NumField() {
		field := t.Field(i)
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		f := specField{path: strings.Trim(parent.path+"."+name, "."), index: append(slices.Clone(parent.index), i)}
		switch {
		case field.Type.Kind() == reflect.Struct:
			list = append(list, specFields(field.Type, f)...)
		case name == "nodePlugin" || name == "controllerPlugin":
			list = append(list, specFields(field.Type.Elem(), f)...)
		default:
			list = append(list, f)
		}
	}
	return list
}

// observedSpec returns the spec that the pods of ceph-csi-operator show. It adds to driverSpec the settings that Rook's
// plugins do not have. A topology or affinity that the pods lack becomes an explicit empty value, which overrides a default.
func (p Plugin) observedSpec() csiv1.DriverSpec {
	spec := p.driverSpec()
	plugin := containerOf(p.nodePod().Spec, p.driverContainer())
	spec.EnableFencing = new(flagOf(plugin, "--enable-fencing") == "true")
	spec.KernelMountOptions = clientprofile.Options(flagOf(plugin, "--kernelmountoptions"))
	spec.FuseMountOptions = clientprofile.Options(flagOf(plugin, "--fusemountoptions"))
	spec.NodePlugin.Topology = cmp.Or(spec.NodePlugin.Topology, &csiv1.TopologySpec{DomainLabels: []string{}})
	spec.NodePlugin.Resources.LogRotator = resourcesOf(p.nodePod().Spec, layout.RotatorContainer)
	spec.ControllerPlugin.Resources.LogRotator = resourcesOf(p.controllerPod().Spec, layout.RotatorContainer)
	spec.ControllerPlugin.DeploymentStrategy = &p.Controller.Spec.Strategy

	// The chart ceph-csi-drivers drops an empty affinity, but not an empty nodeAffinity.
	anywhere := &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{}}
	spec.NodePlugin.Affinity = cmp.Or(p.nodePod().Spec.Affinity, anywhere)
	spec.ControllerPlugin.Affinity = cmp.Or(p.controllerPod().Spec.Affinity, anywhere)
	return spec
}

// withFormerArgs returns a copy of spec whose containerExtraArgs match the running pods. Configured arguments that the pods
// lack are dropped, and arguments of the pods that no field produces are added.
func (r Running) withFormerArgs(spec csiv1.DriverSpec) csiv1.DriverSpec {
	merged := layout.Merge(spec, r.Defaults)
	built, _ := r.build(spec) // reduceDistance leaves a valid spec

	extraArgs := func(configured map[string][]string, live, want corev1.PodSpec) map[string][]string {
		all := missingArgs(live, want)
		for name, args := range configured {
			container := containerOf(live, name)
			ignored := func(arg string) bool { return container.Name != "" && !slices.Contains(container.Args, arg) }
			args = slices.DeleteFunc(args, ignored)
			if len(args) > 0 {
				all[name] = append(args, all[name]...)
			}
		}
		return all
	}

	spec = *spec.DeepCopy()
	spec.NodePlugin.ContainerExtraArgs = extraArgs(merged.NodePlugin.ContainerExtraArgs, r.Node.Spec.Template.Spec, built.DaemonSet.Spec.Template.Spec)
	spec.ControllerPlugin.ContainerExtraArgs = extraArgs(merged.ControllerPlugin.ContainerExtraArgs,
		r.Controller.Spec.Template.Spec, built.Deployment.Spec.Template.Spec)
	return spec
}

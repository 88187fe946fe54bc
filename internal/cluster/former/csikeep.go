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

// Running is a Driver with the workloads that run it.
type Running struct {
	Driver *csiv1.Driver
	// Defaults are those of the OperatorConfig, and Images the result of layout.Overlay.
	Defaults *csiv1.DriverSpec
	Images   layout.Images
	// Defaults, Controller and Node may be nil.
	Controller *appsv1.Deployment
	Node       *appsv1.DaemonSet
}

// Kept is a Driver that describes what its pods do.
type Kept struct {
	// Driver is the original object if Edits is empty.
	Driver *csiv1.Driver
	// Edits describes the changed fields: "controllerPlugin.hostNetwork: false".
	Edits []string
	// ImageSet is the ConfigMap that Driver now names, or nil if its images have the running versions anyway.
	ImageSet *corev1.ConfigMap
}

// IsKeptImageSet reports whether the operator has created a ConfigMap of this name to keep the versions of an
// adopted driver. No file of the user describes it.
func IsKeptImageSet(name string) bool { return strings.HasPrefix(name, keptImageSet) }

// Keep returns the Driver with which the workloads of ceph-csi-operator go on doing what they do. That operator ignores
// some fields, which differ between its releases, so the pods decide: a field is taken from them if that brings the
// desired workloads closer to them. Keep changes nothing once the workloads are adopted.
func (r Running) Keep() Kept {
	kept := Kept{Driver: r.Driver}
	kind, err := layout.TypeOf(r.Driver.Name)
	if err != nil || !r.awaitsAdoption() {
		return kept
	}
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

	// A flag goes into containerExtraArgs only if no field gives it, so those come last.
	r.approach(spec, pods.observedSpec())
	r.approach(spec, r.withFormerArgs(*spec))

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

// awaitsAdoption reports whether a former operator has built both workloads from this Driver. Paused workloads are not
// adopted, so every later edit of their Driver would be undone.
func (r Running) awaitsAdoption() bool {
	if r.Controller == nil || r.Node == nil {
		return false
	}
	foreign := func(obj metav1.Object) bool {
		return obj.GetAnnotations()[names.AppliedHashAnnotation] == "" && metav1.IsControlledBy(obj, r.Driver)
	}
	paused := kube.Skipped(r.Controller) && kube.Skipped(r.Node)
	return foreign(r.Controller) && foreign(r.Node) && !paused
}

// keptImages returns an image set with the running images, or nil if the Driver's differ at most in their registry.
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
	return &corev1.ConfigMap{Data: images, ObjectMeta: metav1.ObjectMeta{
		Namespace:       r.Driver.Namespace,
		Name:            keptImageSet + "-" + r.Driver.Name,
		OwnerReferences: []metav1.OwnerReference{layout.OwnerReference(r.Driver)},
	}}
}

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
	waits := func(d *appsv1.DaemonSet) bool {
		return d.Spec.UpdateStrategy.Type == appsv1.OnDeleteDaemonSetStrategyType
	}
	if waits(want.DaemonSet) != waits(r.Node) {
		distance++
	}
	return distance, nil
}

// approach changes each field of spec if that reduces the distance. It first tries to unset the field, so that the
// Driver gets as few values as possible, and then the field's value in observed.
func (r Running) approach(spec *csiv1.DriverSpec, observed csiv1.DriverSpec) {
	best, _ := r.distance(*spec) // Keep has built the original, and no step accepts an invalid spec
	for _, field := range specFields(reflect.TypeFor[csiv1.DriverSpec](), specField{}) {
		// The chart may replace the accounts, and Keep has decided on the images.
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

// alternatives returns the values to try for a field, given what the pods say. Where they say nothing, an empty value
// overrides a default. That does not work for lists and maps, because an empty one is not stored.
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
	path  string
	index []int
}

// of returns the field within spec, whose nodePlugin and controllerPlugin must not be nil.
func (f specField) of(spec *csiv1.DriverSpec) reflect.Value {
	return reflect.ValueOf(spec).Elem().FieldByIndex(f.index)
}

// specFields returns the fields of the struct t, which is at parent.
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

// observedSpec is driverSpec with the settings that only ceph-csi-operator has, and with a value wherever one can say "none".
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

// withFormerArgs returns spec with the containerExtraArgs that the pods have, and their flags that no field gives.
func (r Running) withFormerArgs(spec csiv1.DriverSpec) csiv1.DriverSpec {
	merged := layout.Merge(spec, r.Defaults)
	built, _ := r.build(spec) // approach leaves a valid spec

	extraArgs := func(given map[string][]string, live, want corev1.PodSpec) map[string][]string {
		all := missingArgs(live, want)
		for name, args := range given {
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

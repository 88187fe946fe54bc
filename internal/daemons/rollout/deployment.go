package rollout

import (
	"cmp"
	"maps"
	"strconv"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
)

// This file builds the three forms in which a daemon's Deployment is written: with the new pod template (restart), with a
// template that is up to date or adopted (newInPlaceUpdate), and with the old template while the daemon waits (unchanged).

// Stopped reports whether a rollout that is not complete has stopped the Deployment's daemon.
func Stopped(d *appsv1.Deployment) bool { return d.Annotations[names.RolloutStoppedAnnotation] != "" }

// Repaired reports whether a rollout has given a new template to the Deployment's daemon while it was down. A daemon that
// stays down loses that record as soon as another daemon works with the template.
func Repaired(d *appsv1.Deployment) bool { return d.Annotations[names.RolloutRepairedAnnotation] != "" }

// VersionOf returns the Ceph version of a Deployment's template, or zero if it is unknown.
func VersionOf(d *appsv1.Deployment) release.Version {
	v, _ := release.ParseLabel(d.Labels[names.CephVersionLabel])
	return v
}

func replicas(d *appsv1.Deployment) int32 { return ptr.Deref(d.Spec.Replicas, 1) }

// nextGeneration returns the generation that a change of the spec or the annotations produces.
func nextGeneration(d *appsv1.Deployment) string { return strconv.FormatInt(d.Generation+1, 10) }

// daemonContainer returns the first container, which runs the daemon, or the zero value.
func daemonContainer(d *appsv1.Deployment) corev1.Container {
	if list := d.Spec.Template.Spec.Containers; len(list) > 0 {
		return list[0]
	}
	return corev1.Container{}
}

// imageOf returns the Ceph image that a Deployment was given. The annotation comes first, because an admission webhook may
// have rewritten the image in the container.
func imageOf(d *appsv1.Deployment) string {
	return cmp.Or(d.Annotations[names.ImageAnnotation], daemonContainer(d).Image)
}

// target returns a new copy of the desired Deployment, with the hash of its template and its image in annotations. It
// creates or restarts the daemon.
func target(daemon Daemon, nodeImage string) *appsv1.Deployment {
	want := daemon.Desired.DeepCopy()
	if daemon.Recipe != nil {
		want = daemon.Recipe.Build()
	}

	pods.Stamp(want, nodeImage)
	want.Annotations[names.ImageAnnotation] = daemonContainer(want).Image
	if daemon.Live == nil {
		return want
	}

	// Every decision is derived from Live, so the write must fail if Live has changed since.
	want.ResourceVersion = daemon.Live.ResourceVersion

	// A selector is immutable, so the existing selector is kept, and the pods get the labels that it needs.
	if selector := daemon.Live.Spec.Selector; selector != nil {
		want.Spec.Selector = selector.DeepCopy()
		for k, v := range selector.MatchLabels {
			metav1.SetMetaDataLabel(&want.Spec.Template.ObjectMeta, k, v)
		}
	}
	return want
}

// desiredDeployment returns a new Deployment with the desired template, and with the interim image if the daemon has one.
func (m *member) desiredDeployment() *appsv1.Deployment {
	if m.interim != (cephImage{}) {
		return m.desiredWith(m.interim)
	}
	return target(m.Daemon, m.nodeImage)
}

// cephImage is an image, and its version in the form of names.CephVersionLabel.
type cephImage struct{ name, version string }

// desiredWith returns a new Deployment with the desired template, but with another Ceph image.
func (m *member) desiredWith(image cephImage) *appsv1.Deployment {
	want := target(m.Daemon, m.nodeImage)

	pod := &want.Spec.Template.Spec
	for _, containers := range [][]corev1.Container{pod.InitContainers, pod.Containers} {
		for i := range containers {
			replaceImage(&containers[i], imageOf(want), image.name)
		}
	}

	want.Annotations[names.ImageAnnotation] = image.name
	copyKeys(&want.Labels, map[string]string{names.CephVersionLabel: image.version}, names.CephVersionLabel)
	return pods.Stamp(want, m.nodeImage)
}

// replaceImage changes a container's image, and the variable that tells Ceph about it.
func replaceImage(container *corev1.Container, from, to string) {
	if container.Image == from {
		container.Image = to
	}
	for i := range container.Env {
		if container.Env[i].Value == from {
			container.Env[i].Value = to
		}
	}
}

// newInPlaceUpdate returns a new desired Deployment that keeps the running pods. The daemon must not be outdated.
func (m *member) newInPlaceUpdate() *appsv1.Deployment {
	if m.inPlaceUpdate != nil {
		return m.inPlaceUpdate.DeepCopy()
	}
	update, _ := m.asInPlaceUpdate(m.desiredDeployment())
	return update
}

// asInPlaceUpdate modifies want so that applying it keeps the daemon's pods, and returns it. If the desired template
// has changed, no update can keep them: ok is false, and want is left as it is.
func (m *member) asInPlaceUpdate(want *appsv1.Deployment) (_ *appsv1.Deployment, ok bool) {
	live := m.Live
	nodeImage := m.nodeImage
	adopt := m.adoptable(want)
	if !adopt && !pods.UpToDate(live, want) {
		return nil, false
	}

	update := withState(want, live)
	if adopt {
		// The former operator's spec is kept, but with the hash of the desired template. The next change to the desired
		// template therefore replaces the pods.
		wantReplicas := want.Spec.Replicas
		update.Spec = *live.Spec.DeepCopy()
		update.Spec.Replicas = wantReplicas
		update.Annotations[names.AdoptedAnnotation] = "the pods are those of the former operator until their specification changes"
		return update, true
	}

	// A new image of castellan-node alone must restart nothing.
	pods.KeepNodeImage(&update.Spec.Template.Spec, &live.Spec.Template.Spec, nodeImage)
	return update, true
}

// stateAnnotations are the annotations in which a rollout keeps its state.
var stateAnnotations = []string{
	names.RolloutStoppedAnnotation, names.RolloutRepairedAnnotation, names.RolloutProvenAnnotation, names.AdmittedGenerationAnnotation,
}

// withState gives d the rollout state of live, and returns it.
func withState(d, live *appsv1.Deployment) *appsv1.Deployment {
	copyKeys(&d.Labels, live.Labels, names.RolloutStepLabel)
	copyKeys(&d.Annotations, live.Annotations, stateAnnotations...)
	return d
}

// copyKeys replaces *to with a copy in which the given keys have the values that they have in from. A key that is missing or
// empty in from is deleted.
func copyKeys(to *map[string]string, from map[string]string, keys ...string) {
	out := map[string]string{}
	maps.Copy(out, *to)
	for _, k := range keys {
		out[k] = from[k]
		if from[k] == "" {
			delete(out, k)
		}
	}
	*to = out
}

// Unchanged returns a copy of a daemon's desired Deployment that keeps the live pod template, for
// a controller that has to annotate or scale it. It is nil for a daemon that is left alone.
func (s State) Unchanged(name string) *appsv1.Deployment {
	for _, m := range s.members {
		if m.Name == name && m.managed {
			return m.unchanged()
		}
	}
	return nil
}

// unchanged returns the desired Deployment, but with the live pod template if the desired one would restart the daemon.
func (m *member) unchanged() *appsv1.Deployment {
	if m.Live == nil {
		return m.desiredDeployment()
	}
	upToDate := !m.outdated && !m.unchecked
	if upToDate || m.applyInPlace {
		return m.newInPlaceUpdate()
	}

	// The labels and annotations that describe the template stay with the template, or the daemon would look updated.
	update := withState(m.desiredDeployment(), m.Live)
	update.Spec.Template = *m.Live.Spec.Template.DeepCopy()
	copyKeys(&update.Labels, m.Live.Labels, names.CephVersionLabel)
	copyKeys(&update.Annotations, m.Live.Annotations, names.TemplateHashAnnotation, names.ImageAnnotation, names.AdoptedAnnotation)
	return update
}

// restart returns the Deployment with the new template and the record of the restart. stopped means that the rollout is
// responsible for the daemon being down. Otherwise the restart is recorded as a repair.
func (m *member) restart(step int, now time.Time, stopped bool) *appsv1.Deployment {
	want := m.desiredDeployment()
	if m.scaledDown {
		return want // no pod restarts, so there is nothing to record
	}

	key := names.RolloutRepairedAnnotation
	if stopped {
		key = names.RolloutStoppedAnnotation
	}
	want.Annotations[key] = now.UTC().Format(time.RFC3339)
	want.Annotations[names.AdmittedGenerationAnnotation] = nextGeneration(m.Live)
	metav1.SetMetaDataLabel(&want.ObjectMeta, names.RolloutStepLabel, strconv.Itoa(step))
	return want
}

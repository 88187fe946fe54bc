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

// Stopped reports whether a rollout that is not complete has stopped the Deployment's daemon.
func Stopped(d *appsv1.Deployment) bool { return d.Annotations[names.RolloutStoppedAnnotation] != "" }

// VersionOf returns the Ceph version of a Deployment's template, or zero if it is unknown.
func VersionOf(d *appsv1.Deployment) release.Version {
	v, _ := release.ParseLabel(d.Labels[names.CephVersionLabel])
	return v
}

func replicas(d *appsv1.Deployment) int32 { return ptr.Deref(d.Spec.Replicas, 1) }

// nextGeneration returns the generation that a change of the spec or the annotations produces.
func nextGeneration(d *appsv1.Deployment) string { return strconv.FormatInt(d.Generation+1, 10) }

func daemonContainer(d *appsv1.Deployment) corev1.Container {
	if list := d.Spec.Template.Spec.Containers; len(list) > 0 {
		return list[0]
	}
	return corev1.Container{}
}

func imageOf(d *appsv1.Deployment) string {
	return cmp.Or(d.Annotations[names.ImageAnnotation], daemonContainer(d).Image)
}

// target returns the Deployment that creates or restarts a daemon. Every decision is derived from
// Live, so its resourceVersion is a precondition.
func target(d Daemon, nodeImage string) *appsv1.Deployment {
	want := d.Desired.DeepCopy()
	if d.Recipe != nil {
		want = d.Recipe.Build()
	}
	pods.Stamp(want, nodeImage)
	want.Annotations[names.ImageAnnotation] = daemonContainer(want).Image
	if d.Live == nil {
		return want
	}
	want.ResourceVersion = d.Live.ResourceVersion
	if s := d.Live.Spec.Selector; s != nil { // selectors are immutable
		want.Spec.Selector = s.DeepCopy()
		for k, v := range s.MatchLabels {
			metav1.SetMetaDataLabel(&want.Spec.Template.ObjectMeta, k, v)
		}
	}
	return want
}

// desiredDeployment returns a new Deployment with the desired template.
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
	d := target(m.Daemon, m.nodeImage)

	pod := &d.Spec.Template.Spec
	for _, containers := range [][]corev1.Container{pod.InitContainers, pod.Containers} {
		for i := range containers {
			replaceImage(&containers[i], imageOf(d), image.name)
		}
	}

	d.Annotations[names.ImageAnnotation] = image.name
	copyKeys(&d.Labels, map[string]string{names.CephVersionLabel: image.version}, names.CephVersionLabel)
	return pods.Stamp(d, m.nodeImage)
}

// replaceImage changes a container's image, and the variable that tells Ceph about it.
func replaceImage(c *corev1.Container, from, to string) {
	if c.Image == from {
		c.Image = to
	}
	for i := range c.Env {
		if c.Env[i].Value == from {
			c.Env[i].Value = to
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
	d := withState(want, live)
	if adopt {
		// The hash is that of the desired template, so the next change to it replaces the pods.
		replicas := want.Spec.Replicas
		d.Spec = *live.Spec.DeepCopy()
		d.Spec.Replicas = replicas
		d.Annotations[names.AdoptedAnnotation] = "the pods are those of the former operator until their specification changes"
		return d, true
	}
	pods.KeepNodeImage(&d.Spec.Template.Spec, &live.Spec.Template.Spec, nodeImage)
	return d, true
}

var stateAnnotations = []string{
	names.RolloutStoppedAnnotation, names.RolloutRepairedAnnotation, names.RolloutProvenAnnotation, names.AdmittedGenerationAnnotation,
}

// withState gives d the rollout state of live, and returns it.
func withState(d, live *appsv1.Deployment) *appsv1.Deployment {
	copyKeys(&d.Labels, live.Labels, names.RolloutStepLabel)
	copyKeys(&d.Annotations, live.Annotations, stateAnnotations...)
	return d
}

// copyKeys makes the given keys of to equal to those of from.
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
	if !m.outdated && !m.unchecked {
		return m.newInPlaceUpdate()
	}
	d := withState(m.desiredDeployment(), m.Live)
	d.Spec.Template = *m.Live.Spec.Template.DeepCopy()
	copyKeys(&d.Labels, m.Live.Labels, names.CephVersionLabel)
	copyKeys(&d.Annotations, m.Live.Annotations, names.TemplateHashAnnotation, names.ImageAnnotation, names.AdoptedAnnotation)
	return d
}

// restart returns the Deployment with the new template and the record of the restart. With stopped, the rollout
// answers for the daemon being down.
func (m *member) restart(step int, now time.Time, stopped bool) *appsv1.Deployment {
	d := m.desiredDeployment()
	if m.scaledDown {
		return d
	}

	key := names.RolloutRepairedAnnotation
	if stopped {
		key = names.RolloutStoppedAnnotation
	}
	d.Annotations[key] = now.UTC().Format(time.RFC3339)
	d.Annotations[names.AdmittedGenerationAnnotation] = nextGeneration(m.Live)
	metav1.SetMetaDataLabel(&d.ObjectMeta, names.RolloutStepLabel, strconv.Itoa(step))
	return d
}

package osd

import (
	"cmp"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/osd/plan"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// buildDesired fills s.Desired for the OSDs that the operator manages. It also sets s.SplitNodes, and adds to s.Moves,
// s.Warnings and s.Problems.
func (s *DaemonObserved) buildDesired(cl *cephv1.CephCluster) {
	resolver := selection.NewResolver(&cl.Spec, s.NodeList(), s.HostLabel)
	locator := s.newLocator(resolver)
	classes := deviceClasses(s.Tree)
	cluster := s.Cluster
	s.SplitNodes = s.findSplitNodes(locator)

	for _, decision := range s.Decisions {
		managed := decision.Action == plan.Create || decision.Action == plan.Keep || decision.Action == plan.Rebuild
		if !managed || decision.Record.UUID == "" {
			continue // a Deployment can be built only for a known disk
		}

		if live := s.OSDs[decision.ID].Workload; decision.Record.NodeGone && live.Host != "" {
			// Only the Deployment still has the hostname label of a deleted node.
			decision.Record.Host = live.Host
		}

		inputs, err := s.resolveInputs(cl, resolver, decision, classes[decision.ID])
		if err == nil && decision.Record.OnPVC() {
			err = s.addPVCInputs(inputs)
		}
		if err != nil {
			s.Problems = append(s.Problems, fmt.Sprintf("osd.%d: %v", decision.ID, err))
			continue
		}

		if !decision.Record.OnPVC() {
			s.place(locator, decision, inputs)
		}

		live := s.currentDeployment(decision)

		inputs.cluster = &cluster
		inputs.keys = s.Keys[decision.ID]
		s.Desired[decision.ID] = &rollout.Recipe{Inputs: inputs, Build: func() *appsv1.Deployment { return inputs.deployment(live) }}
	}
}

// daemonInputs is everything that an OSD's Deployment is built from.
type daemonInputs struct {
	cluster *podspec.Cluster
	osd     spec.OSD
	user    podspec.User
	keys    spec.Keys
	// rookResources is set if Rook's pod is labeled with another device class than the OSD has in Ceph. It holds the resources
	// for the class on that label. They are kept as long as that avoids restarting Rook's pod.
	rookResources *corev1.ResourceRequirements
	// unscanned is true if the OSD is known only from Rook's Deployment, and no device scan has reported its disk yet.
	unscanned bool
	// heldLocation is the CRUSH location that the OSD belongs in but cannot join yet, or "".
	heldLocation string
}

// deployment builds the Deployment. live is the existing one for the same disk, or nil. Its pods never
// restart only to correct a label.
func (in *daemonInputs) deployment(live *appsv1.Deployment) *appsv1.Deployment {
	if live == nil {
		return in.render(in.user, nil)
	}

	// Try the resources that Rook's pod has. They are dropped if the pod has to restart anyway.
	if in.rookResources != nil {
		user := in.user
		user.Resources = *in.rookResources
		kept := in.render(user, live)
		if labels, found := labelsThatAvoidRestart(kept, live, in.cluster.NodeImage); found {
			labels.setOn(&kept.Spec.Template)
			return kept
		}
	}

	want := in.render(in.user, live)
	if hasRookPods(live) || podLabelsOf(want) != podLabelsOf(live) {
		labels, _ := labelsThatAvoidRestart(want, live, in.cluster.NodeImage)
		labels.setOn(&want.Spec.Template)
	}
	return want
}

// render builds the Deployment with the given pod settings of the user. live may be nil.
func (in *daemonInputs) render(user podspec.User, live *appsv1.Deployment) *appsv1.Deployment {
	want := spec.Deployment(*in.cluster, in.osd, user)
	spec.AddRookRecord(want, in.osd, live)
	spec.AddKeyring(want, in.keys)

	if in.heldLocation != "" {
		want.Annotations[names.CrushLocationAnnotation] = in.heldLocation
	}
	if in.unscanned {
		delete(want.Annotations, names.OSDRecordAnnotation) // the record names no disk, so a replacement must not rely on it
	}

	// An OSD that was scaled to zero stays stopped.
	if live != nil && ptr.Deref(live.Spec.Replicas, 1) == 0 {
		want.Spec.Replicas = new(int32(0))
	}
	return want
}

// resolveInputs resolves an OSD's settings. class is the one that Ceph has for it, or "". The location is
// left empty for a host OSD without a Deployment.
func (s *DaemonObserved) resolveInputs(cl *cephv1.CephCluster, resolver *selection.Resolver, decision plan.Decision, class string) (*daemonInputs, error) {
	live := s.Deployments[decision.ID]
	osd := selection.OSD{
		Record: decision.Record.OSD,
		Host:   decision.Record.Host,
		Class:  cmp.Or(class, s.labelledClass(decision)),
		New:    !s.OSDs[decision.ID].Ceph.Booted,
		Live:   live,
	}
	settings := resolver.Settings(osd)

	inputs := &daemonInputs{user: settings.Pod, unscanned: decision.Record.Unscanned, osd: settings.Daemon(cl, osd)}
	inputs.rookResources = rookResources(cl, resolver, osd, settings)

	// The spec has become invalid since the disk was prepared. The OSD might join with the wrong root or weight.
	if live == nil && osd.New && settings.Invalid != nil {
		return nil, settings.Invalid
	}
	return inputs, nil
}

package csi

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/source"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/controller/csi/plan"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
)

// mappingWriter writes cluster-mapping.json, keyed on the ConfigMap of a
// namespace.
type mappingWriter struct {
	finder volumeFinder
	files  *store.Store
}

// mappingState is the observed state of a namespace. A pair is one entry of cluster-mapping.json: see plan.Pair.
type mappingState struct {
	// mappings are those that are not being deleted.
	mappings []csiv1.ClientProfileMapping
	files    store.Files
	// kept are the pairs that were removed from the mappings, but stay in the file because volumes need them.
	kept []keptPair
	// terminatingPairs are the pairs of the mappings that are being deleted.
	terminatingPairs []plan.Pair
}

// keptPair is a removed pair, with the volumes that could not be found without it.
type keptPair struct {
	plan.Pair
	blockingVolumes consumers.List
}

func mappingParts(env kit.Env, files *store.Store, _ Options) (kit.Controller[*corev1.ConfigMap, mappingState], kit.Options) {
	w := &mappingWriter{finder: volumeFinder{env.Client, env.Live}, files: files}
	return w, kit.Options{
		Name:    "csi-mapping-config",
		Report:  kit.Report{None: true},
		Watches: []kit.Watch{{Object: &csiv1.ClientProfileMapping{}, Map: toFiles, When: kube.SpecChanged()}},
		Sources: []source.Source{files.Source(onlyFiles)},
	}
}

// New implements kit.Controller.
func (*mappingWriter) New() *corev1.ConfigMap { return &corev1.ConfigMap{} }

// Fetch implements kit.Keyed.
func (w *mappingWriter) Fetch(ctx context.Context, key kit.Key) (*corev1.ConfigMap, error) {
	return fetchFiles(ctx, w.files, key)
}

// Observe implements kit.Controller.
func (w *mappingWriter) Observe(ctx context.Context, cm *corev1.ConfigMap) (mappingState, error) {
	return observeMappings(ctx, w.finder, w.files, cm.Namespace)
}

// observeMappings is the Observe of both mappingWriter and mappingReporter, so that they agree on the file's content.
func observeMappings(ctx context.Context, finder volumeFinder, files *store.Store, namespace string) (mappingState, error) {
	published, err := files.Files(ctx, namespace)
	if err != nil {
		return mappingState{}, err
	}

	list, err := kube.List(ctx, finder.cache, &csiv1.ClientProfileMappingList{}, client.InNamespace(namespace))
	if err != nil {
		return mappingState{}, err
	}
	for i := range list.Items {
		if err := kube.CheckReadable(ctx, &list.Items[i]); err != nil {
			return mappingState{}, err // the file would lose its pairs
		}
	}

	state := mappingState{files: published}
	for _, mapping := range list.Items {
		if mapping.DeletionTimestamp == nil {
			state.mappings = append(state.mappings, mapping)
		} else {
			state.terminatingPairs = append(state.terminatingPairs, pairsOf(mapping)...)
		}
	}

	hasRecord := func(clusterID string) bool { return slices.Contains(published.Config.IDs(), clusterID) }
	for _, pair := range state.droppedPairs() {
		blockingVolumes, err := finder.inNamespace(ctx, namespace, func(v plan.Volume) bool { return v.Needs(pair, hasRecord) })
		if err != nil {
			return mappingState{}, err
		}
		if len(blockingVolumes) > 0 {
			state.kept = append(state.kept, keptPair{pair, blockingVolumes})
		}
	}
	return state, nil
}

func pairsOf(mappings ...csiv1.ClientProfileMapping) []plan.Pair {
	records, _ := clusterconfig.BuildMappings(mappings)
	return plan.Pairs(records)
}

// droppedPairs returns the pairs in the file that no mapping has any more. It leaves out a pair whose remote pool is now
// mapped to another local pool: the user has corrected that pair, so it need not be kept.
func (s mappingState) droppedPairs() []plan.Pair {
	published, _ := clusterconfig.ParseMappings(s.files.Mapping) // an unreadable file serves no volume
	desired := pairsOf(s.mappings...)

	return slices.DeleteFunc(plan.Pairs(published), func(pair plan.Pair) bool {
		return slices.ContainsFunc(desired, func(other plan.Pair) bool {
			other.LocalPool = pair.LocalPool // compare all but the local pool
			return other == pair
		})
	})
}

// desired returns the desired content of cluster-mapping.json, which includes the kept pairs.
func (s mappingState) desired() (text string, contradictions []clusterconfig.Contradiction) {
	var kept []plan.Pair
	for _, pair := range s.kept {
		kept = append(kept, pair.Pair)
	}

	records, contradictions := clusterconfig.BuildMappings(s.mappings)
	return clusterconfig.EncodeMappings(plan.WithPairs(records, kept)), contradictions
}

// writeMapping is the one action of mappingWriter.
type writeMapping struct {
	Namespace, Version, Text string
}

// String implements kit.Action.
func (a writeMapping) String() string {
	return fmt.Sprintf("writing %s to namespace %s", clusterconfig.MappingKey, a.Namespace)
}

// Kind is the label of the action's metric.
func (writeMapping) Kind() string { return "write-mapping" }

// Plan implements kit.Controller. A namespace that never had a mapping gets no
// file; one that has none any more gets an empty list.
func (*mappingWriter) Plan(cm *corev1.ConfigMap, state mappingState) kit.Plan {
	if len(state.mappings) == 0 && !state.files.HasMapping {
		return kit.Plan{}
	}
	text, _ := state.desired()

	var out kit.Plan
	if len(state.kept) > 0 {
		out.Next = volumePoll
	}
	if !state.files.HasMapping || state.files.Mapping != text {
		out.Do = []kit.Action{writeMapping{Namespace: cm.Namespace, Version: state.files.Version, Text: text}}
	}
	return out
}

// Teardown implements kit.Controller.
func (*mappingWriter) Teardown(*corev1.ConfigMap, mappingState) kit.Plan { return kit.Plan{} }

// Do implements kit.Doer.
func (w *mappingWriter) Do(ctx context.Context, _ *corev1.ConfigMap, action kit.Action) error {
	a := action.(writeMapping)
	return waitIfTerminating(store.WriteMapping(ctx, a.Namespace, a.Version, a.Text))
}

// mappingReporter manages the finalizer and status of ClientProfileMappings.
type mappingReporter struct {
	finder volumeFinder
	files  *store.Store
}

func mappingStatusParts(env kit.Env, files *store.Store, _ Options) (kit.Controller[*csiv1.ClientProfileMapping, mappingState], kit.Options) {
	m := &mappingReporter{finder: volumeFinder{env.Client, env.Live}, files: files}
	siblings := kube.ToAll(&csiv1.ClientProfileMappingList{})
	return m, kit.Options{
		Name:      "csi-mapping",
		Finalizer: names.CSIMappingFinalizer,
		Report:    reportWithDeletion(),
		Phases:    &kit.Phases{Failed: "Failed"},
		Watches:   []kit.Watch{{Object: &csiv1.ClientProfileMapping{}, Map: siblings, When: kube.SpecChanged()}},
		Sources: []source.Source{files.Source(func(ctx context.Context, cm *corev1.ConfigMap) []types.NamespacedName {
			if cm.Name != clusterconfig.ConfigMapName {
				return nil
			}
			return siblings(ctx, env.Client, cm)
		})},
	}
}

// New implements kit.Controller.
func (*mappingReporter) New() *csiv1.ClientProfileMapping { return &csiv1.ClientProfileMapping{} }

// Observe implements kit.Controller.
func (m *mappingReporter) Observe(ctx context.Context, obj *csiv1.ClientProfileMapping) (mappingState, error) {
	return observeMappings(ctx, m.finder, m.files, obj.Namespace)
}

// Plan implements kit.Controller.
func (*mappingReporter) Plan(obj *csiv1.ClientProfileMapping, state mappingState) kit.Plan {
	text, contradictions := state.desired()

	status := obj.DeepCopy()
	plan := kit.Plan{Status: status, Conditions: []kit.Condition{consistencyCondition(obj.Name, contradictions)}}

	// A kept pair that no terminating mapping has was removed by an edit. Nothing records which mapping was edited, so every
	// mapping reports it.
	for _, pair := range state.kept {
		if !slices.Contains(state.terminatingPairs, pair.Pair) {
			plan.Phase = "Failed"
			plan.Wait = pair.blockingVolumes.WaitToEdit("spec.mappings", "remove "+pair.String())
			status.Status.Message = plan.Wait.Message
			return plan
		}
	}

	if state.files.HasMapping && state.files.Mapping == text {
		plan.Phase = "Ready"
		status.Status.Message = "in " + clusterconfig.MappingKey
		plan.Conditions = append(plan.Conditions, kit.Condition{Type: names.ConditionReady, Status: metav1.ConditionTrue, Reason: ReasonPublished,
			Message: clusterconfig.MappingKey + " holds the mapping; drivers see it within about two minutes"})
		return plan
	}

	plan.Phase = "Pending"
	status.Status.Message = "being written to " + clusterconfig.MappingKey
	plan.Await(&kit.Wait{Reason: ReasonPublishing, Message: status.Status.Message})
	plan.Conditions = append(plan.Conditions, notReady(plan.Wait))
	return plan
}

// consistencyCondition reports the contradictions in which the ClientProfileMapping with this name takes part.
func consistencyCondition(name string, contradictions []clusterconfig.Contradiction) kit.Condition {
	var problems []cephv1.Problem
	for _, contradiction := range contradictions {
		if slices.Contains(contradiction.Objects, name) {
			message := contradiction.Text + ": drivers try one after the other, so a volume may be looked up in the wrong pool"
			problems = append(problems, cephv1.Problem{Reason: "ConflictingPoolPairs", Severity: cephv1.Warning, Message: message})
		}
	}

	if len(problems) == 0 {
		return kit.Condition{Type: names.ConditionConsistent, Status: metav1.ConditionTrue, Reason: "NoConflicts", Message: "no pool pair contradicts another"}
	}
	return kit.Reporting(names.ConditionConsistent, problems...)
}

// Teardown implements kit.Controller. It waits for the volumes that need a pair which no other mapping has.
func (*mappingReporter) Teardown(obj *csiv1.ClientProfileMapping, state mappingState) kit.Plan {
	// A generated mapping need not wait: the operator creates it again, with the pairs of the pools that are still mirrored.
	if isGenerated(obj) {
		return kit.Plan{}
	}

	for _, pair := range state.kept {
		if slices.Contains(pairsOf(*obj), pair.Pair) {
			return kit.Plan{Wait: pair.blockingVolumes.Wait()}
		}
	}
	return kit.Plan{}
}

package crash

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

// This file has what a year of operation leaves in a cluster.

const (
	// leftoverLabel marks the old Jobs and pods that nothing has to delete.
	leftoverLabel = "example.com/leftover"
	// formerUUID is that of an OSD that was replaced long ago.
	formerUUID = "00000000-0000-4000-8000-0000000000aa"
	longAgo    = 30 * 24 * time.Hour
)

// sometimesWithLeftovers begins half of the histories with leftovers. It draws nothing, so each seed keeps its events.
func (h history) sometimesWithLeftovers(seed int) history {
	if seed/5%2 == 0 {
		h.Events = slices.Insert(h.Events, 0, event{Kind: "leftovers", Pick: seed % 60})
	}
	return h
}

// addLeftovers is the event "leftovers".
func (s *simulation) addLeftovers(pick int) error {
	s.logf("a year has left ended pods, old Jobs, and stale annotations and reports")
	return errors.Join(s.addEndedPods(pick), s.addOldJobs(), s.addStaleAnnotations(), s.addStaleReport())
}

// addEndedPods gives every daemon and Job an evicted pod. If the original pod is not pinned, the evicted one may be on any node.
func (s *simulation) addEndedPods(pick int) error {
	var pods corev1.PodList
	err := s.client.List(s.ctx, &pods, client.InNamespace(s.ns))
	for i, p := range pods.Items {
		node, phase := p.Spec.NodeName, corev1.PodFailed
		if p.Spec.NodeSelector[corev1.LabelHostname] == "" {
			node = among(pick+i, s.nodes()...)
		}
		if len(p.OwnerReferences) > 0 && p.OwnerReferences[0].Kind == "Deployment" {
			phase = among(pick+i, corev1.PodFailed, corev1.PodSucceeded)
		}
		err = errors.Join(err, s.sim.AddEvictedPod(s.ctx, &p, node, phase))
	}
	return err
}

// addOldJobs adds the Jobs of an earlier replacement of each OSD, a Job of the user that has worked on it, and the
// failure that a CronJob keeps.
func (s *simulation) addOldJobs() error {
	const anyHost, prunerSucceeded = "", false
	err := s.addOldJob("rook-ceph-crashcollector-pruner-1", anyHost, prunerSucceeded, "app", "rook-ceph-crashcollector-pruner")
	for _, o := range s.osds() {
		host, succeeded := spec.HostOf(o.Deployment), o.id%2 == 0
		err = errors.Join(err, s.addOldJob(fmt.Sprint("fsck-", o.id), host, succeeded, "app", "fsck", names.OSDIDLabel, fmt.Sprint(o.id)))
		if s.shape.onPVCs() {
			continue
		}
		for _, job := range []struct{ name, app string }{{spec.CloseName(o.id), spec.CloseApp}, {spec.MakeName(o.id), spec.MakeApp}, {spec.ZapName(o.id), spec.ZapApp}} {
			err = errors.Join(err, s.addOldJob(job.name, host, succeeded, "app", job.app, names.OSDUUIDLabel, formerUUID, names.WritesDisksLabel, host))
		}
	}
	return err
}

// addOldJob adds a Job that has ended long ago, and its pod. labels alternates keys and values.
func (s *simulation) addOldJob(name, host string, succeeded bool, labels ...string) error {
	meta := metav1.ObjectMeta{Namespace: s.ns, Name: name, Labels: map[string]string{leftoverLabel: "true", names.ClusterLabel: s.ns, names.OwnedLabel: "true"}}
	for pair := range slices.Chunk(labels, 2) {
		meta.Labels[pair[0]] = pair[1]
	}

	job := &batchv1.Job{ObjectMeta: *meta.DeepCopy()}
	job.Spec.Template.Spec = corev1.PodSpec{
		RestartPolicy: corev1.RestartPolicyNever, Containers: []corev1.Container{{Name: "main", Image: oldImage}},
		NodeSelector: map[string]string{corev1.LabelHostname: host},
	}

	if err := s.client.Create(s.ctx, job); err != nil {
		return err
	}

	end := batchv1.JobCondition{Type: batchv1.JobFailed, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(s.operator.Now().Add(-longAgo))}
	phase := corev1.PodFailed
	if succeeded {
		end.Type, phase, job.Status.Succeeded = batchv1.JobComplete, corev1.PodSucceeded, 1
	}
	job.Status.Conditions = []batchv1.JobCondition{end}

	meta.Labels[batchv1.JobNameLabel] = name
	meta.OwnerReferences = []metav1.OwnerReference{{APIVersion: "batch/v1", Kind: "Job", Name: name, UID: job.UID}}
	pod := &corev1.Pod{ObjectMeta: meta, Spec: job.Spec.Template.Spec}
	if host == "" {
		host = s.node(1)
	}
	return errors.Join(s.client.Status().Update(s.ctx, job), s.sim.AddEvictedPod(s.ctx, pod, host, phase))
}

// staleAnnotations returns what earlier outages and replacements may have left on a daemon's Deployment.
func (s *simulation) staleAnnotations(d *appsv1.Deployment) map[string]string {
	then := s.operator.Now().Add(-longAgo).Format(time.RFC3339)
	if d.Labels["app"] == names.Mon.App() {
		return map[string]string{names.MonOutSinceAnnotation: then}
	}
	id, err := spec.IDOf(d)
	if err != nil {
		return nil
	}
	return map[string]string{
		names.OSDOutSinceAnnotation:    then + " 1",
		names.SwappedDiskAnnotation:    formerUUID + " /dev/disk/by-id/ata-SIM_GONE",
		names.ReplaceAbandonAnnotation: spec.AbandonConfirmation(id),
	}
}

func (s *simulation) addStaleAnnotations() error {
	var list appsv1.DeploymentList
	err := s.client.List(s.ctx, &list, client.InNamespace(s.ns))
	for _, d := range list.Items {
		if stale := s.staleAnnotations(&d); stale != nil {
			maps.Copy(d.Annotations, stale)
			err = errors.Join(err, s.client.Update(s.ctx, &d))
		}
	}
	return err
}

// addStaleReport adds the report of a deleted node from which the disks of the first node have come.
func (s *simulation) addStaleReport() error {
	const former = "former-node"
	current, err := kube.Lookup[corev1.ConfigMap](s.ctx, s.client, client.ObjectKey{Namespace: s.ns, Name: spec.StatusMap(s.node(1))})
	if current == nil || s.shape.onPVCs() {
		return err
	}

	renamed := func(values map[string]string) map[string]string {
		for key, value := range values {
			values[key] = strings.ReplaceAll(value, s.node(1), former)
		}
		return values
	}
	meta := metav1.ObjectMeta{Namespace: s.ns, Name: spec.StatusMap(former), Labels: renamed(current.Labels), Annotations: renamed(current.Annotations)}
	return s.client.Create(s.ctx, &corev1.ConfigMap{ObjectMeta: meta, Data: renamed(current.Data)})
}

// evict lets a kubelet evict the pod of a daemon or a Job.
func (s *simulation) evict(pick int) error {
	pods, err := kube.List(s.ctx, s.client, &corev1.PodList{}, client.InNamespace(s.ns))
	candidates := slices.DeleteFunc(pods.Items, func(p corev1.Pod) bool {
		return p.Spec.NodeName == "" || s.deadNodes[p.Spec.NodeName] || p.DeletionTimestamp != nil || len(p.OwnerReferences) == 0
	})
	if err != nil || len(candidates) == 0 {
		return err
	}

	p, phase := among(pick, candidates...), corev1.PodFailed
	if p.OwnerReferences[0].Kind == "Deployment" {
		phase = among(pick/7, corev1.PodFailed, corev1.PodSucceeded)
	}
	s.fault("the kubelet evicts %s", p.Name)
	return s.sim.EvictByKubelet(s.ctx, &p, phase)
}

func isEvicted(pod *unstructured.Unstructured) bool {
	reason, _, _ := unstructured.NestedString(pod.Object, "status", "reason")
	return reason == "Evicted"
}

// removeLeftovers deletes the leftovers that the operator may keep. The status must not have depended on them.
func (s *simulation) removeLeftovers() error {
	before, err := s.getCluster(s.ctx)
	if err != nil {
		return err
	}

	found := false
	for _, u := range s.store.All() {
		if u.GetLabels()[leftoverLabel] != "" || u.GetKind() == "Pod" && isEvicted(u) {
			found = true
			err = errors.Join(err, client.IgnoreNotFound(s.client.Delete(s.ctx, u.DeepCopy(), client.PropagationPolicy(metav1.DeletePropagationBackground))))
		}
	}

	if !found {
		return err
	}
	for _, o := range s.osds() {
		d := o.DeepCopy()
		delete(d.Annotations, names.ReplaceAbandonAnnotation)
		if strings.HasPrefix(d.Annotations[names.SwappedDiskAnnotation], formerUUID) {
			delete(d.Annotations, names.SwappedDiskAnnotation)
		}
		err = errors.Join(err, s.client.Update(s.ctx, d))
	}

	if err = errors.Join(err, s.wait(settle), s.idle()); err != nil {
		return err
	}

	after, err := s.getCluster(s.ctx)
	if err == nil && after.Status.Message != before.Status.Message {
		return fmt.Errorf("rule harmless-leftovers: the status was %q, and is %q without them", before.Status.Message, after.Status.Message)
	}
	return err
}

// Replacements, drains, updates and failovers must end although the cluster is full of ended pods, old Jobs and stale annotations.
func TestLeftoversHoldUpNothing(t *testing.T) {
	begin := []event{{Kind: "container statuses"}, {Kind: "leftovers", Pick: 1, Rounds: 4}}
	for name, c := range map[string]struct {
		shape
		events []event
		quick  bool
	}{
		"a dead disk": {
			shape:  shape{Nodes: 3, OSDs: "raw, one disk", Pool: "size 3"},
			events: []event{{Kind: "dead disk", Pick: 1, Rounds: 4}},
			quick:  true,
		},
		"a drain of a disk with a shared device": {
			shape:  shape{Nodes: 4, OSDs: "shared metadata device", Pool: "size 3"},
			events: []event{{Kind: "replace", Pick: 2, Rounds: 8}, {Kind: "evict", Pick: 9, Rounds: 2}},
		},
		"a portable OSD": {
			shape:  shape{Nodes: 6, OSDs: "encrypted PVCs, zones, portable", Pool: "size 3"},
			events: []event{{Kind: "replace", Rounds: 8}, {Kind: "drain", Pick: 1, Rounds: 4}},
		},
		"an upgrade": {
			shape: shape{Nodes: 3, OSDs: "raw", Pool: "filesystem"},
			events: []event{
				{Kind: "upgrade", Rounds: 8},
				{Kind: "evict", Pick: 4, Rounds: 2},
				{Kind: "rotate cephx keys", Rounds: 8},
			},
		},
		"a deleted Deployment": {
			shape:  shape{Nodes: 4, OSDs: "raw", Pool: "object store"},
			events: []event{{Kind: "prune", Pick: 12, Rounds: 8}, {Kind: "dead mon", Rounds: 4}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			if !c.quick {
				testlevel.Slow(t)
			}
			h := history{shape: c.shape, Order: 1, Events: slices.Concat(begin, c.events, []event{{Kind: "expect progress"}})}
			if log, err := h.play(t); err != nil {
				t.Errorf("%v\n%s", err, log)
			}
		})
	}
}

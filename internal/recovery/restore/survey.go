package restore

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/google/uuid"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	monspec "github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/recovery"
	"github.com/castellan-storage/castellan/internal/recovery/restore/plan"
	"github.com/castellan-storage/castellan/internal/storage/earlier"
)

// A survey looks for mon stores and OSDs. It runs `castellan-node survey` in a short-lived pod on each node, and on each mon's
// PVC.

const (
	surveyApp = "castellan-survey"
	surveyDir = "/survey"
)

// readNodes sets r.nodes to the nodes that may have a part of the cluster. With a backup, any node may: the backup's spec has the
// nodes' old names, and so rules none out. Without a backup, only the nodes count where the spec allows a mon or an OSD. Any other
// node must not get the cluster's keys, or offer a forged store.
func (r *run) readNodes(ctx context.Context) error {
	var list corev1.NodeList
	if err := r.Client.List(ctx, &list); err != nil {
		return cli.Explain(err, "listing nodes")
	}

	allowed := sets.New[string]()
	for _, node := range earlier.Nodes(&r.sourceCluster, list.Items) {
		allowed.Insert(node.Name)
	}

	r.nodes = map[string]*corev1.Node{}
	var excluded, notReady []string
	for _, node := range list.Items {
		if r.plan.Skipped(node.Name) || node.Labels[corev1.LabelOSStable] == string(corev1.Windows) {
			continue
		}

		switch host := node.Labels[corev1.LabelHostname]; {
		case r.plan.FromDisks && !allowed.Has(node.Name):
			excluded = append(excluded, node.Name)
		case !kube.NodeReady(&node):
			notReady = append(notReady, node.Name)
		case host == "" || r.nodes[host] != nil:
			return fmt.Errorf("node %s needs a label %s of its own", node.Name, corev1.LabelHostname)
		default:
			r.nodes[host] = &node
		}
	}

	// A reinstalled node may lack the label that admits it. Its store would then seem lost, and the user would rebuild the mons.
	if len(excluded) > 0 {
		r.Progress("Not reading %s: the CephCluster allows no mon or OSD there. If there was one, correct the node's labels and taints, or the spec.",
			kit.Few(excluded))
	}

	// A node that is not ready may have the newest mon store, so only the user can decide to do without it.
	if len(notReady) > 0 {
		return fmt.Errorf("these nodes are not ready, and may have disks or mons: %s; start them, or power them off and list them with --skip", kit.Few(notReady))
	}

	for _, to := range r.plan.Nodes {
		if r.nodes[to] == nil {
			return fmt.Errorf("--node: no ready node has the label %s=%s", corev1.LabelHostname, to)
		}
	}
	return nil
}

// surveyPod returns a pod that can read the mon stores in a volume. It has the operator's image, because nothing that
// the backup names may run before the user has confirmed it.
func (r *run) surveyPod(subject, mountPath string, source corev1.VolumeSource) *corev1.Pod {
	pod := &corev1.Pod{ObjectMeta: r.Meta(surveyApp + "-" + names.Hash(subject + strconv.FormatInt(r.Now().UnixNano(), 10))[:10]), Spec: corev1.PodSpec{
		ServiceAccountName: osdspec.ServiceAccount, AutomountServiceAccountToken: new(false), RestartPolicy: corev1.RestartPolicyNever,
		ActiveDeadlineSeconds: new(int64(time.Hour.Seconds())), TerminationGracePeriodSeconds: new(int64(1)),
		Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
		Containers: []corev1.Container{{
			Name: "survey", Image: r.operator.Image, ImagePullPolicy: r.operator.PullPolicy, Command: []string{"castellan-node", "pause"},
			SecurityContext: &corev1.SecurityContext{Privileged: new(true), RunAsUser: new(int64(0))},
			VolumeMounts:    []corev1.VolumeMount{{Name: "stores", MountPath: mountPath, ReadOnly: true}},
		}},
		Volumes: []corev1.Volume{{Name: "stores", VolumeSource: source}},
	}}
	pod.Labels = map[string]string{"app": surveyApp}
	pod.Spec.ImagePullSecrets = r.operator.PullSecrets
	return pod
}

// surveyNodes reads every node's mon stores and disks.
func (r *run) surveyNodes(ctx context.Context) error {
	pods := map[string]*corev1.Pod{}
	for _, node := range r.nodes {
		pod := r.surveyPod(node.Name, surveyDir, corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: r.sourceCluster.Spec.DataDirHostPath}})
		pod.Spec.NodeName = node.Name
		pod.Spec.HostIPC = true
		pods[node.Name] = pod
		pod.Spec.Volumes = append(pod.Spec.Volumes, osdspec.DeviceVolumes()...)
		pod.Spec.Containers[0].VolumeMounts = append(pod.Spec.Containers[0].VolumeMounts, osdspec.DeviceMounts()...)
	}

	const onPVC = false
	return r.survey(ctx, pods, onPVC, cmp.Or(r.plan.Archive.FSID, wire.AllClusters))
}

// monPVCs returns the mons whose PVCs are in the backup.
func (r *run) monPVCs() []string {
	return slices.DeleteFunc(r.plan.Mons.IDs(), func(id string) bool {
		return r.plan.Archive.Find("PersistentVolumeClaim", r.Namespace, monspec.Name(id)) == nil || r.plan.Skipped("mon."+id)
	})
}

// surveyPVCs reads the stores on the mons' PVCs, which must have been restored.
func (r *run) surveyPVCs(ctx context.Context) error {
	pods := map[string]*corev1.Pod{}
	for _, id := range r.monPVCs() {
		source := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: monspec.Name(id)}}
		pod := r.surveyPod(id, surveyDir+"/mon-"+id, source)
		pod.Spec.Tolerations = r.monPodSettings().Placement.Tolerations
		pods["mon."+id] = pod
	}

	const onPVC = true
	return r.survey(ctx, pods, onPVC)
}

// survey runs pods, and adds what they find to the plan. The pods are keyed by their subject, which is a node or a mon such as
// "mon.a", as --skip takes it. onPVC means that they read PVCs instead of nodes. args go to castellan-node.
func (r *run) survey(ctx context.Context, pods map[string]*corev1.Pod, onPVC bool, args ...string) (err error) {
	var mu sync.Mutex

	// The pods are privileged, so they are removed even if the command is interrupted, together with any of an earlier run.
	defer func() {
		left, listErr := r.Pods(context.WithoutCancel(ctx), r.Namespace, client.MatchingLabels{"app": surveyApp}, kube.WithEndedPods{})
		err = cmp.Or(err, listErr, cli.Each(left, func(pod corev1.Pod) error {
			return client.IgnoreNotFound(r.Client.Delete(context.WithoutCancel(ctx), &pod))
		}))
	}()

	subjects := slices.Sorted(maps.Keys(pods))
	if err := cli.Each(subjects, func(subject string) error { return r.Client.Create(ctx, pods[subject]) }); err != nil {
		return cli.Explain(err, "starting the pods that read the disks")
	}

	if err := r.Await(ctx, func(ctx context.Context) (string, error) {
		live, err := r.Pods(ctx, r.Namespace, client.MatchingLabels{"app": surveyApp}, kube.WithEndedPods{})
		var left []string
		for _, subject := range subjects {
			if i := slices.IndexFunc(live, func(pod corev1.Pod) bool { return pod.Name == pods[subject].Name }); i >= 0 {
				pods[subject] = &live[i]
			}
			if pods[subject].Status.Phase != corev1.PodRunning {
				state := cmp.Or(diagnose.Pod(pods[subject]), &cephv1.Problem{Message: "starting"})
				left = append(left, subject+" ("+state.String()+")")
			}
		}
		return recovery.Pending("pods to read the disks of", left), err
	}); err != nil {
		return fmt.Errorf("%w; list what is lost for good with --skip", err)
	}

	return cli.Each(subjects, func(subject string) error {
		var out bytes.Buffer
		var found wire.Survey
		pod := pods[subject]
		if err := r.Run(ctx, pod, nil, &out, append([]string{"castellan-node", "survey", surveyDir}, args...)...); err != nil {
			return fmt.Errorf("reading the disks of %s: %w", subject, err)
		}

		mu.Lock()
		defer mu.Unlock()
		if err := json.Unmarshal(out.Bytes(), &found); err != nil {
			return fmt.Errorf("the answer of %s is invalid: %w", subject, err)
		}
		if err := r.addFound(pod.Spec.NodeName, found, onPVC); err != nil {
			return fmt.Errorf("the answer of %s is invalid: %w", subject, err)
		}
		return nil
	})
}

// addFound adds a node's stores and OSDs to the plan. A node is not trusted, so the parts of its answer that become names and
// paths are validated first.
func (r *run) addFound(node string, found wire.Survey, onPVC bool) error {
	host := ""
	for label, n := range r.nodes {
		if n.Name == node {
			host = label
		}
	}
	if host == "" {
		return errors.New("it ran on " + node + ", which is skipped")
	}

	for _, store := range found.Stores {
		if !isFSID(store.FSID) {
			return fmt.Errorf("%q is no fsid", store.FSID)
		}
		if _, err := endpoints.Index(store.ID); err == nil {
			r.plan.Stores = append(r.plan.Stores, plan.Store{FoundStore: store, Host: host, PVC: onPVC, MonKey: ceph.NewSecret(found.MonKeys[store.ID])})
		}
	}

	for _, osd := range found.OSDs {
		validID := osd.ID >= 0 && len(validation.IsDNS1123Label(osd.UUID)) == 0 && isFSID(osd.FSID)
		onDisk := osd.Volumes == nil && !onPVC
		if !validID || !onDisk {
			return fmt.Errorf("osd.%d (%q) is no OSD on a disk", osd.ID, osd.UUID)
		}
		r.plan.Disks = append(r.plan.Disks, reports.Record{OSD: osd, Node: node, Host: host})
	}
	return nil
}

// isFSID reports whether text is a UUID in its canonical form, or is "", which stands for an unknown fsid.
func isFSID(text string) bool {
	parsed, err := uuid.Parse(text)
	return text == "" || (err == nil && parsed.String() == text)
}

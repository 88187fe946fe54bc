package osd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	replaceplan "github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/scan"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// A slot is the ID of an OSD that waits for a replacement disk. A device scan must know all slots of its node.
// Otherwise it would take the new disk for a blank one, and create another OSD on it.

// rescanAfterPrepare is how long a successful replacement Job may remain before it is assumed not
// to have produced an OSD and the node is rescanned.
const rescanAfterPrepare = 15 * time.Second

// readSlots sets the fields of observed that concern replacements: the slots, the hosts that have OSDs, the Jobs and pods that
// write to disks, and the rescan triggers.
func (c *Provisioner) readSlots(ctx context.Context, cl *cephv1.CephCluster, cluster access.Cluster, observed *scan.Observed) error {
	deployments, err := inventory.Deployments(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return err
	}
	observed.Slots = replaceplan.PendingByNode(deployments)

	observed.OSDHosts = map[string]bool{}
	observed.Unlabelled = map[string]bool{}
	for _, deployment := range deployments {
		host := spec.HostOf(deployment)
		observed.OSDHosts[host] = true
		if deployment.Labels[names.FailureDomainLabel] != host {
			observed.Unlabelled[host] = true
		}
	}

	pending := slices.Concat(slices.Collect(maps.Values(observed.Slots))...)
	observed.UnknownSlots = unknownSlots(ctx, cluster, deployments, scan.IDs(pending))

	jobs, err := kube.List(ctx, c.Cache, &batchv1.JobList{}, client.InNamespace(cl.Namespace))
	if err != nil {
		return fmt.Errorf("listing the Jobs of replacements: %w", err)
	}
	writing, err := kube.List(ctx, c.Cache, &corev1.PodList{}, client.InNamespace(cl.Namespace), client.HasLabels{names.WritesDisksLabel})
	if err != nil {
		return err
	}
	observed.DiskWriters = kube.DiskWriters(jobs.Items, writing.Items)

	observed.Triggers, observed.Preparing = rescanTriggers(observed, jobs.Items)
	return nil
}

// rescanTriggers returns the rescan triggers by node name, and the hosts that are preparing a replacement disk.
func rescanTriggers(observed *scan.Observed, jobs []batchv1.Job) (triggers map[string]scan.Triggers, preparing map[string]bool) {
	triggers = map[string]scan.Triggers{}
	preparing = map[string]bool{}

	// A watch Job ends when it sees a node's disks change, and an attempt is a Job that prepares a replacement disk. The end of
	// either causes a rescan. Both maps hold the UIDs of ended Jobs: watches by Job name, attempts by host.
	watches := map[string]string{}
	attempts := map[string][]string{}
	for i := range jobs {
		job := &jobs[i]
		host := job.Spec.Template.Spec.NodeSelector[corev1.LabelHostname]
		endedAt, _, _ := kube.JobEnd(job)
		switch {
		case job.Labels["app"] == spec.WatchApp && !endedAt.IsZero():
			watches[job.Name] = string(job.UID)
		case job.Labels["app"] != spec.MakeApp:
			continue // not an attempt to prepare a replacement disk
		case endedAt.IsZero():
			preparing[host] = true
		case job.Status.Succeeded == 0 || observed.Now.Sub(endedAt) > rescanAfterPrepare:
			attempts[host] = append(attempts[host], string(job.UID))
		}
	}

	// Without an ended Job, a trigger keeps the value in the node's report, so that deleting a Job starts no scan.
	for _, node := range observed.Resolved.Nodes {
		report := observed.Reports[node.Name]
		trigger := scan.Triggers{
			Slots:   reports.PendingHash(observed.Slots[node.Name]),
			After:   cmp.Or(watches[spec.WatchName(node.Name)], report.Labels[names.AfterWatchLabel]),
			Attempt: report.Labels[names.AfterAttemptLabel],
		}
		if uids := attempts[node.Host]; len(uids) > 0 {
			slices.Sort(uids)
			trigger.Attempt = names.Hash(strings.Join(uids, " "))
		}
		triggers[node.Name] = trigger
	}
	return triggers, preparing
}

// unknownSlots returns, by hostname label, a message for OSDs under replacement that no longer
// have a disk but whose Deployment records no slot because annotations were removed manually.
// Scanning such a node could turn the replacement disk into a new OSD. known lists the OSDs whose
// slots are in the node's request.
func unknownSlots(ctx context.Context, cluster access.Cluster, deployments map[int]*appsv1.Deployment, known []int) map[string]string {
	messages := map[string]string{}

	// Ceph is asked only if some OSD needs it.
	readMap := sync.OnceValues(func() (cephosd.Map, error) { return cephosd.Recent(ctx, cluster.Recent()) })
	for _, id := range slices.Sorted(maps.Keys(deployments)) {
		deployment := deployments[id]
		if slices.Contains(known, id) || !hasReplacement(deployment.Annotations) || deployment.Labels[names.PVCLabel] != "" {
			continue
		}

		osdMap, err := readMap()
		if err != nil {
			messages[spec.HostOf(deployment)] = fmt.Sprintf("osd.%d is being replaced, and its state cannot be read from Ceph: %v", id, err)
			continue
		}

		record, recorded := reports.OnDeployment(deployment)
		inCeph, exists := osdMap.Find(id)
		if !exists && deployment.Annotations[names.ReplaceRefusedAnnotation] != "" && !spec.Replacing(deployment.Annotations) {
			continue // it was purged by hand, and its replacement is refused: no slot waits for a disk
		}

		hasOtherUUID := recorded && inCeph.UUID != record.UUID
		if !exists || inCeph.Destroyed() || hasOtherUUID {
			messages[spec.HostOf(deployment)] = fmt.Sprintf("osd.%d no longer has a disk, and its Deployment does not record which disk should replace it; "+
				"to replace it manually, remove the annotation %s, or purge the OSD", id, names.ReplaceAnnotation)

			// A migration, a removal or a rebuild on the same disk waits for no new disk, so it gets another message. The node is still
			// not scanned, because the OSD's own disk can be blank for a moment.
			operations := spec.Requests(deployment.Annotations)
			keepsItsDisk := len(operations) > 0 && (operations[0] != spec.Replace || spec.OnSameDisk(deployment.Annotations))
			if keepsItsDisk {
				messages[spec.HostOf(deployment)] = fmt.Sprintf("the %s of osd.%d has to finish first", operations[0].Noun(), id)
			}
		}
	}
	return messages
}

// hasReplacement reports whether a replacement is requested or in progress.
func hasReplacement(annotations map[string]string) bool {
	requested := annotations[names.ReplaceAnnotation] != "" ||
		annotations[names.ReplaceMetadataDeviceAnnotation] != "" ||
		annotations[names.MigrateAnnotation] != ""
	return requested || spec.Replacing(annotations)
}

// Confirm implements kit.Confirmer. Just before a prepare Job is created, it repeats unknownSlots for the Job's host with live Deployments.
func (c *Provisioner) Confirm(ctx context.Context, cl *cephv1.CephCluster, check kit.Check) (*kit.Wait, error) {
	slots, ok := check.(scan.AllSlotsKnown)
	if !ok {
		return nil, fmt.Errorf("unknown check %T", check)
	}

	cluster, err := c.Read(ctx, cl.Namespace)
	if err != nil {
		return nil, err
	}

	// The label narrows the live read to one host, unless some Deployment on that host has another value in it.
	selector := client.MatchingLabels{}
	if !slots.Unlabelled {
		selector[names.FailureDomainLabel] = slots.Host
	}
	onHost, err := inventory.Deployments(ctx, c.Live, cl.Namespace, selector)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(onHost, func(_ int, d *appsv1.Deployment) bool { return spec.HostOf(d) != slots.Host })

	if message := unknownSlots(ctx, cluster, onHost, slots.Known)[slots.Host]; message != "" {
		return &kit.Wait{Reason: "ReplacingDisks", Message: message, For: time.Second}, nil
	}
	return nil, nil
}

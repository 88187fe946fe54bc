package osd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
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

// rescanAfterPrepare is how long a successful replacement Job may remain before it is assumed not
// to have produced an OSD and the node is rescanned.
const rescanAfterPrepare = 15 * time.Second

// readSlots reads the OSDs waiting for a replacement disk and their nodes' rescan triggers.
func (c *Provisioner) readSlots(ctx context.Context, cl *cephv1.CephCluster, cluster access.Cluster, observed *scan.Observed) error {
	deps, err := inventory.Deployments(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return err
	}
	observed.Slots = replaceplan.PendingByNode(deps)
	observed.OSDHosts = map[string]bool{}
	observed.Unlabelled = map[string]bool{}
	for _, d := range deps {
		host := spec.HostOf(d)
		observed.OSDHosts[host] = true
		if d.Labels[names.FailureDomainLabel] != host {
			observed.Unlabelled[host] = true
		}
	}
	observed.UnknownSlots = unknownSlots(ctx, cluster, deps, scan.IDs(slices.Concat(slices.Collect(maps.Values(observed.Slots))...)))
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
	// These hold the UIDs of ended Jobs: watches by Job name, attempts by host.
	watches := map[string]string{}
	attempts := map[string][]string{}
	for i := range jobs {
		j := &jobs[i]
		host := j.Spec.Template.Spec.NodeSelector[corev1.LabelHostname]
		endedAt, _, _ := kube.JobEnd(j)
		switch {
		case j.Labels["app"] == spec.WatchApp && !endedAt.IsZero():
			watches[j.Name] = string(j.UID)
		case j.Labels["app"] != spec.MakeApp:
			continue // not an attempt to prepare a replacement disk
		case endedAt.IsZero():
			preparing[host] = true
		case j.Status.Succeeded == 0 || observed.Now.Sub(endedAt) > rescanAfterPrepare:
			attempts[host] = append(attempts[host], string(j.UID))
		}
	}
	for _, n := range observed.Resolved.Nodes {
		rep := observed.Reports[n.Name]
		r := scan.Triggers{Slots: reports.PendingHash(observed.Slots[n.Name]), After: rep.Labels[names.AfterWatchLabel], Attempt: rep.Labels[names.AfterAttemptLabel]}
		if uid := watches[spec.WatchName(n.Name)]; uid != "" {
			r.After = uid
		}
		if a := attempts[n.Host]; len(a) > 0 {
			slices.Sort(a)
			r.Attempt = names.Hash(strings.Join(a, " "))
		}
		triggers[n.Name] = r
	}
	return triggers, preparing
}

// unknownSlots returns, by hostname label, a message for OSDs under replacement that no longer
// have a disk but whose Deployment records no slot because annotations were removed manually.
// Scanning such a node could turn the replacement disk into a new OSD. known lists the OSDs whose
// slots are in the node's request.
func unknownSlots(ctx context.Context, cluster access.Cluster, deps map[int]*appsv1.Deployment, known []int) map[string]string {
	out := map[string]string{}
	var m *cephosd.Map
	for _, id := range slices.Sorted(maps.Keys(deps)) {
		d := deps[id]
		if slices.Contains(known, id) || !hasReplacement(d.Annotations) || d.Labels[names.PVCLabel] != "" {
			continue
		}
		if m == nil {
			got, why := readOSDMap(ctx, cluster)
			if why != "" {
				out[spec.HostOf(d)] = fmt.Sprintf("osd.%d is being replaced, and its state cannot be read from Ceph: %s", id, why)
				continue
			}
			m = &got
		}
		rec, recorded := reports.OnDeployment(d)
		o, exists := m.Find(id)
		if !exists && d.Annotations[names.ReplaceRefusedAnnotation] != "" && !spec.Replacing(d.Annotations) {
			continue // it was purged by hand, and its replacement is refused: no slot waits for a disk
		}
		hasOtherUUID := recorded && o.UUID != rec.UUID
		if !exists || o.Destroyed() || hasOtherUUID {
			out[spec.HostOf(d)] = fmt.Sprintf("osd.%d no longer has a disk, and its Deployment does not record which disk should replace it; "+
				"to replace it manually, remove the annotation %s, or purge the OSD", id, names.ReplaceAnnotation)
			// The own disk of an OSD that is migrated or rebuilt is blank for a moment, so it must not be scanned either.
			if ops := spec.Requests(d.Annotations); len(ops) > 0 && (ops[0] != spec.Replace || spec.OnSameDisk(d.Annotations)) {
				out[spec.HostOf(d)] = fmt.Sprintf("the %s of osd.%d has to finish first", ops[0].Noun(), id)
			}
		}
	}
	return out
}

// readOSDMap returns the OSD map, or why it could not be read.
func readOSDMap(ctx context.Context, cluster access.Cluster) (m cephosd.Map, why string) {
	m, err := cephosd.Recent(ctx, cluster.Recent())
	if err != nil {
		return m, err.Error()
	}
	return m, ""
}

// hasReplacement reports whether a replacement is requested or in progress.
func hasReplacement(annotations map[string]string) bool {
	requested := annotations[names.ReplaceAnnotation] != "" ||
		annotations[names.ReplaceMetadataDeviceAnnotation] != "" ||
		annotations[names.MigrateAnnotation] != ""
	return requested || spec.Replacing(annotations)
}

// Confirm implements kit.Confirmer.
func (c *Provisioner) Confirm(ctx context.Context, cl *cephv1.CephCluster, check kit.Check) (*kit.Wait, error) {
	a, ok := check.(scan.AllSlotsKnown)
	if !ok {
		return nil, fmt.Errorf("unknown check %T", check)
	}
	cluster, err := c.Read(ctx, cl.Namespace)
	if err != nil {
		return nil, err
	}
	selector := client.MatchingLabels{}
	if !a.Unlabelled {
		selector[names.FailureDomainLabel] = a.Host
	}
	mine, err := inventory.Deployments(ctx, c.Live, cl.Namespace, selector)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(mine, func(_ int, d *appsv1.Deployment) bool { return spec.HostOf(d) != a.Host })
	if w := unknownSlots(ctx, cluster, mine, a.Known)[a.Host]; w != "" {
		return &kit.Wait{Reason: "ReplacingDisks", Message: w, For: time.Second}, nil
	}
	return nil, nil
}

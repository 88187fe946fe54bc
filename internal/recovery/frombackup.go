package recovery

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	monspec "github.com/castellan-storage/castellan/internal/cluster/mon/spec"
	"github.com/castellan-storage/castellan/internal/cluster/osd/reports"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/cluster/record"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
	"github.com/castellan-storage/castellan/internal/recovery/restore"
	"github.com/castellan-storage/castellan/internal/validate/refusal"
)

// stepObjects precedes the steps of a repair. Until stepCommit no disk has changed, so a second run makes a new plan.
const stepObjects = "objects"

// fromBackup is a running restore: it creates the objects of a backup with the operator paused, and then repairs the mons.
type fromBackup struct {
	*monRepair
	plan restore.Plan
	// saved is the CephCluster in the backup.
	saved cephv1.CephCluster
	// earlier is the progress annotation of the run that this one continues, or "".
	earlier  string
	operator pods.Operator
	// nodes are keyed by their hostname label.
	nodes map[string]*corev1.Node
}

// RestoreBackup starts or continues the restore of a cluster whose Kubernetes objects are lost.
func RestoreBackup(ctx context.Context, env Env, a *backup.Archive, opt restore.Options) (none cli.Outcome, _ error) {
	env.Cluster = func(ctx context.Context) (*cephv1.CephCluster, error) {
		c := &cephv1.CephCluster{}
		return c, env.Client.Get(ctx, client.ObjectKey{Namespace: a.Namespace, Name: a.Cluster}, c)
	}
	r := &fromBackup{monRepair: &monRepair{cluster: cluster{Env: env, namespace: a.Namespace}}, plan: restore.Plan{Options: opt, Archive: a}}
	if err := r.check(ctx); err != nil {
		return none, err
	}
	if r.needsNewPlan() {
		if err := r.start(ctx); err != nil {
			if r.Step != "" {
				err = fmt.Errorf("%w; run `restore` again to continue", err)
			}
			return none, err
		}
	}
	var err error
	if r.monRepair, err = loadRepair(ctx, env); err != nil {
		return none, err
	}
	r.Backup = a
	for _, name := range opt.Skip { // an OSD may fail to boot after the plan was made
		if id, err := strconv.Atoi(strings.TrimPrefix(name, "osd.")); err == nil && name == ceph.OSDName(id) && !slices.Contains(r.Skip, id) {
			r.Skip = append(r.Skip, id)
		}
	}
	disconnect, err := r.connect(ctx)
	if err != nil {
		return none, err
	}
	defer disconnect()
	if err = r.keep(); err == nil {
		err = r.run(ctx, r.restoreSteps())
	}
	if err != nil {
		return none, fmt.Errorf("%w; run `restore` again to continue", err)
	}
	done := cli.Done("The cluster is restored, and the operator starts its other daemons. Follow it with kubectl castellan -n %s status.", a.Namespace)
	done.Notes = r.Notes
	return done, r.save(ctx, "")
}

// needsNewPlan reports whether this run makes a plan instead of continuing one. Until an OSD has seen the chosen mon, the
// user can give its store up for another, which is still unchanged.
func (r *fromBackup) needsNewPlan() bool {
	switch r.Step {
	case "", stepObjects, stepStage:
		return true
	case stepCommit, "discard", "quorum":
		return r.plan.Skipped("mon." + r.Mon)
	}
	return false
}

// check reads the backup, the operator and any unfinished restore.
func (r *fromBackup) check(ctx context.Context) error {
	a := r.plan.Archive
	// The file must not choose whose image runs on the nodes.
	if namespace, err := r.Namespace(ctx); err != nil || namespace != a.Namespace {
		return cmp.Or(err, fmt.Errorf("the backup is of a cluster in namespace %s, not %s: add -n %[1]s", a.Namespace, namespace))
	}
	if err := r.parse(); err != nil {
		return fmt.Errorf("%w: %w", backup.ErrDamaged, err)
	}
	var existing cephv1.CephClusterList
	if err := r.Client.List(ctx, &existing, client.InNamespace(a.Namespace)); err != nil {
		return cli.Explain(err, "listing CephClusters")
	}
	for _, c := range existing.Items {
		r.earlier = c.Annotations[names.MonRepairProgressAnnotation]
		_ = json.Unmarshal([]byte(r.earlier), &r.progress) // anything else is no restore
		switch {
		case r.Restoring == "" || c.Name != a.Cluster:
			return fmt.Errorf("the CephCluster %s/%s exists, and a restore never replaces one: see docs/operations/backup.md#what-can-go-wrong", c.Namespace, c.Name)
		case r.Restoring != a.String():
			return fmt.Errorf("the restore of the %s is unfinished: run it again with that file", r.Restoring)
		}
	}
	pod, err := r.OperatorPod(ctx, a.Namespace)
	if err != nil {
		return err
	}
	if pod.Namespace != a.OperatorNamespace {
		return fmt.Errorf("the operator is in namespace %s, but the backup's volumes need it in %s: install it there", pod.Namespace, a.OperatorNamespace)
	}
	for _, c := range pod.Spec.Containers {
		if c.Name == cli.OperatorName {
			r.operator = pods.Operator{Namespace: pod.Namespace, Image: c.Image, PullPolicy: c.ImagePullPolicy}
		}
	}
	if pod.Namespace == a.Namespace {
		r.operator.PullSecrets = pod.Spec.ImagePullSecrets
	}
	return nil
}

func (r *fromBackup) parse() (err error) {
	var secret corev1.Secret
	var list corev1.ConfigMap
	a := r.plan.Archive
	required := map[[2]string]any{{clusterKind, a.Cluster}: &r.saved, {"Secret", identity.Secret}: &secret, {"ConfigMap", endpoints.ConfigMap}: &list}
	for kind, into := range required {
		if u := a.Find(kind[0], a.Namespace, kind[1]); u == nil || runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, into) != nil {
			return fmt.Errorf("it has no valid %s %s", kind[0], kind[1])
		}
	}
	if id, err := identity.Parse(secret.Data); err != nil || id.FSID != a.FSID || r.saved.Spec.IsExternal() {
		return errors.New("it does not have the identity of cluster " + a.FSID)
	}
	r.plan.Mons, err = endpoints.Parse(list.Data)
	return cmp.Or(err, refusal.DataDirectory(&r.saved.Spec))
}

// start shows the plan and, once that is confirmed, creates everything that the repair of the mons needs.
func (r *fromBackup) start(ctx context.Context) error {
	// Before the slow part. The nodes' names are not known yet, and do not matter here.
	if _, err := r.checkObjects(ctx); err != nil {
		return err
	}
	if err := r.readNodes(ctx); err != nil {
		return err
	}
	r.Progress("Reading the disks of %d nodes", len(r.nodes))
	if err := cmp.Or(r.surveyNodes(ctx), r.plan.CheckStopped()); err != nil {
		return err
	}
	osds, err := r.plan.OSDs()
	if err != nil {
		return err
	}
	var store *restore.Store
	if len(r.monPVCs()) == 0 {
		if store, err = r.plan.Store(); err != nil {
			return err
		}
	}
	if err := r.confirmPlan(osds, store); err != nil {
		return err
	}
	groups, err := r.checkObjects(ctx) // the prompt may have been open for long
	if err != nil {
		return err
	}
	r.Progress("Creating the objects")
	if r.Step != stepObjects && r.Step != stepStage {
		r.Stamp = 0 // it identifies a store, and one may have been installed
	}
	r.progress = progress{Restoring: r.plan.Archive.String(), Stamp: cmp.Or(r.Stamp, r.Now().UnixMilli()), Step: stepObjects}
	if err := r.createObjects(ctx, groups); err != nil {
		return err
	}
	if r.cluster, err = open(ctx, r.Env); err != nil {
		return err
	}
	if err := r.save(ctx, stepObjects); err != nil {
		return err
	}
	if err := r.deleteDaemons(ctx); err != nil {
		return err
	}
	if err := cmp.Or(r.surveyPVCs(ctx), r.plan.CheckStopped()); err != nil {
		return err
	}
	if store, err = r.plan.Store(); err != nil {
		return err
	}
	if err := r.createDaemons(ctx, store, osds); err != nil {
		return err
	}
	r.addNotes(store)
	return r.save(ctx, stepStage)
}

// checkObjects returns the objects to create if their kinds are installed, their names free, and the caller may create them.
func (r *fromBackup) checkObjects(ctx context.Context) ([][]*unstructured.Unstructured, error) {
	groups, err := r.plan.Objects()
	if err != nil {
		return nil, err
	}
	all, kinds := slices.Concat(groups...), map[schema.GroupVersionKind]bool{}
	for _, o := range all {
		kinds[o.GroupVersionKind()] = true
	}
	var mu sync.Mutex
	var live []*unstructured.Unstructured
	err = cli.Each(slices.Collect(maps.Keys(kinds)), func(kind schema.GroupVersionKind) error {
		var list unstructured.UnstructuredList
		list.SetGroupVersionKind(kind.GroupVersion().WithKind(kind.Kind + "List"))
		if err := r.Client.List(ctx, &list); meta.IsNoMatchError(err) {
			return fmt.Errorf("the backup has a %s, and that kind is not installed: apply the CRDs of %s", kind.Kind, kind.Group)
		} else if err != nil {
			return cli.Explain(err, "listing "+cli.Resource(kind).String())
		}
		mu.Lock()
		for i := range list.Items {
			live = append(live, &list.Items[i])
		}
		mu.Unlock()
		return r.Require(ctx, "", "create,patch "+cli.Resource(kind).String())
	})
	return groups, cmp.Or(err, r.Require(ctx, r.namespace, "create pods", "create pods/exec", "create,delete deployments.apps", "create services"),
		restore.Conflicts(all, live))
}

func (r *fromBackup) confirmPlan(osds []reports.Record, store *restore.Store) error {
	a, hosts := r.plan.Archive, r.plan.Hosts()
	groups, err := r.plan.Objects()
	if err != nil {
		return err
	}
	var started, renamed, others []string
	for _, o := range osds {
		if started = append(started, ceph.OSDName(o.ID)+" on "+cmp.Or(o.Host, "its PVC")); o.Host != "" && r.nodes[o.Host] == nil {
			return fmt.Errorf("osd.%d needs node %s, which does not exist: add --node %[2]s=NEWNAME, or --skip osd.%[1]d", o.ID, o.Host)
		}
	}
	for _, id := range r.monPVCs() {
		if on := r.plan.HostsOf(monspec.Name(id)); len(on) > 0 && !slices.ContainsFunc(on, func(host string) bool { return r.nodes[host] != nil }) {
			return fmt.Errorf("the volume of mon %s is on node %s, which does not exist: add --node %[2]s=NEWNAME, or --skip mon.%[1]s", id, on[0])
		}
	}
	for _, old := range slices.Sorted(maps.Keys(hosts)) {
		renamed = append(renamed, old+" is now "+hosts[old])
	}
	mons, word := "start from the newest of the stores on the nodes and PVCs", ConfirmRestore
	if r.plan.Rebuild {
		mons, word = "REBUILD from the OSDs and the backup; users and settings that are newer than the backup are lost", ConfirmRebuild
	} else if store != nil {
		mons = fmt.Sprintf("start from the store of %s, at OSD map %d", store, store.Epoch)
	}
	for _, s := range r.plan.Stores {
		if s.Problem != "" {
			others = append(others, fmt.Sprintf("%s: %s", s, cli.OneLine(s.Problem)))
		}
	}
	image := r.saved.Spec.CephVersion.Image
	if v := r.saved.Status.CephVersion; v != nil && v.Image != image {
		image += " and " + v.Image
	}
	for _, line := range [][2]string{
		{"Source", fmt.Sprintf("%s, %v ago, at OSD map %d", a, r.Now().Sub(a.Created).Round(time.Second), a.OSDMap.Epoch)},
		{"Image", cmp.Or(r.plan.Image, image)},
		{"Nodes", strings.Join(renamed, ", ")},
		{"Mons", mons},
		{"Damaged", strings.Join(others, "; ")},
		{"OSDs", fmt.Sprintf("%d: %s", len(osds), kit.Few(started))},
		{"Omitted", kit.Few(a.Omitted)},
		{"Objects", restore.Summary(slices.Concat(groups...))},
	} {
		if line[1] != "" {
			r.Progress("%-8s %s", line[0]+":", line[1])
		}
	}
	return r.Env.Confirm("this plan runs the backup's images with access to the disks, so the file must be your own", word, r.plan.Confirm)
}

func (r *fromBackup) addNotes(store *restore.Store) {
	a := r.plan.Archive
	r.note("Volumes and buckets that are newer than %s have no PVC or claim: see docs/operations/backup.md#changes-since-the-backup.",
		a.Created.UTC().Format(time.RFC3339))
	var others []string
	for _, s := range r.plan.Stores {
		if store == nil || s.String() != store.String() {
			others = append(others, s.String())
		}
	}
	if len(others) > 0 {
		r.note("These stores are no longer used; delete them once the cluster is healthy: %s.", kit.Few(others))
	}
	inKMS := func(s *unstructured.Unstructured) bool {
		return !slices.Contains([]string{"", kms.Secrets}, s.GetLabels()[names.KMSLabel])
	}
	if slices.ContainsFunc(a.OfKind("Secret"), inKMS) {
		r.note("Keys in the KMS are not rotated or deleted until you take ownership of them: see the condition %s.", names.ConditionEncryptionKeysOwned)
	}
	if len(a.OfKind("CephObjectStoreAccount")) > 0 {
		r.note("Each CephObjectStoreAccount gets a new root user, which is named after the resource's UID. The old one remains.")
	}
}

// createObjects creates what does not exist. The CephCluster is paused from its creation on, and so are the resources in it.
func (r *fromBackup) createObjects(ctx context.Context, groups [][]*unstructured.Unstructured) error {
	state, err := json.Marshal(r.progress)
	uids := map[types.UID]types.UID{}
	for i := 0; err == nil && i < len(groups); i++ {
		var mu sync.Mutex
		owners := maps.Clone(uids)
		err = cli.Each(groups[i], func(o *unstructured.Unstructured) error {
			old := o.GetUID()
			if o.GetKind() == clusterKind {
				o.SetAnnotations(labels.Merge(o.GetAnnotations(), labels.Set{
					names.MonRepairAnnotation: r.command(), names.MonRepairProgressAnnotation: string(state),
				}))
			}
			if err := r.createObject(ctx, o, owners); err != nil {
				return fmt.Errorf("creating %s %s: %w", o.GetKind(), o.GetName(), err)
			}
			mu.Lock()
			defer mu.Unlock()
			uids[old] = o.GetUID()
			return nil
		})
	}
	return err
}

// createObject leaves the live object in o. uids has the new UIDs of the possible owners.
func (r *fromBackup) createObject(ctx context.Context, o *unstructured.Unstructured, uids map[types.UID]types.UID) error {
	var refs []metav1.OwnerReference
	for _, ref := range o.GetOwnerReferences() {
		if now := uids[ref.UID]; now != "" { // a missing owner would have the object deleted
			// A record, such as a zone's, is valid only for the owner whose UID it holds.
			if text, _, _ := unstructured.NestedString(o.Object, "data", record.DataKey); text != "" && o.GetKind() == "ConfigMap" {
				text = strings.ReplaceAll(text, strconv.Quote(string(ref.UID)), strconv.Quote(string(now)))
				_ = unstructured.SetNestedField(o.Object, text, "data", record.DataKey) // it exists
			}
			ref.UID = now
			refs = append(refs, ref)
		}
	}
	o.SetOwnerReferences(refs)
	o.SetUID("")
	want := o.DeepCopy()
	err := r.Client.Create(ctx, o)
	if client.IgnoreAlreadyExists(err) == nil && err != nil {
		if err = cmp.Or(r.Client.Get(ctx, client.ObjectKeyFromObject(o), o), restore.Conflict(want, o)); err == nil {
			err = r.takeOver(ctx, want, o)
		}
	}
	if status := want.Object["status"]; err == nil && status != nil {
		patch, _ := json.Marshal(map[string]any{"status": status}) // it was decoded from JSON
		err = r.Client.Status().Patch(ctx, o, client.RawPatch(types.MergePatchType, patch))
	}
	return err
}

// takeOver deals with an object that a GitOps tool or an earlier run has created.
func (r *fromBackup) takeOver(ctx context.Context, want, live *unstructured.Unstructured) error {
	switch want.GetKind() {
	case clusterKind:
		return cli.Edit(ctx, r.Client, live, func(live *unstructured.Unstructured) error {
			if r.earlier == "" || live.GetAnnotations()[names.MonRepairProgressAnnotation] != r.earlier {
				return errors.New("a GitOps tool or another restore has just written it: stop that one")
			}
			live.SetAnnotations(want.GetAnnotations())
			live.Object["spec"] = want.Object["spec"] // the nodes or the image may differ from those of the earlier run
			return nil
		})
	case "PersistentVolumeClaim": // one that names its volume is never provisioned
		return cli.Edit(ctx, r.Client, live, func(live *unstructured.Unstructured) error {
			volume, _, _ := unstructured.NestedString(want.Object, "spec", "volumeName")
			return cmp.Or(restore.Conflict(want, live), unstructured.SetNestedField(live.Object, volume, "spec", "volumeName"))
		})
	}
	return nil
}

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
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	monspec "github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
	"github.com/castellan-storage/castellan/internal/recovery/restore"
	"github.com/castellan-storage/castellan/internal/validate/refusal"
)

// stepObjects precedes the steps of a repair. Until stepCommit no disk has changed, so a second run makes a new plan.
const stepObjects = "objects"

// fromBackup is a running restore: with the operator paused, it creates the cluster's own objects, repairs the mons,
// starts the OSDs, and then creates the objects of applications.
type fromBackup struct {
	*monRepair
	plan restore.Plan
	// saved is the CephCluster in the backup.
	saved cephv1.CephCluster
	// earlier is the progress annotation of the run that this one continues, or "".
	earlier  string
	operator pods.Operator
	// leftovers is what an earlier run has left undone.
	leftovers leftovers
	// refused has the objects that this run could not create, by restore.Describe.
	refused map[string]error
	// nodes are keyed by their hostname label.
	nodes map[string]*corev1.Node
}

// loadRestore reads the backup, and how far its restore has come.
func loadRestore(ctx context.Context, env Env, a *backup.Archive, opt restore.Options) (*fromBackup, error) {
	env.Cluster = func(ctx context.Context) (*cephv1.CephCluster, error) {
		c := &cephv1.CephCluster{}
		return c, env.Client.Get(ctx, client.ObjectKey{Namespace: a.Namespace, Name: a.Cluster}, c)
	}
	r := &fromBackup{monRepair: &monRepair{cluster: cluster{Env: env, namespace: a.Namespace}}, plan: restore.Plan{Options: opt, Archive: a}}
	return r, r.check(ctx)
}

// RestoreBackup starts or continues the restore of a cluster whose Kubernetes objects are lost. If objects of
// applications are refused, the outcome names them and is Unfinished, and another run tries only those.
func RestoreBackup(ctx context.Context, env Env, a *backup.Archive, opt restore.Options) (none cli.Outcome, _ error) {
	r, err := loadRestore(ctx, env, a, opt)
	if err != nil {
		return none, err
	}
	if r.resumedByHand() {
		return none, fmt.Errorf("the annotation %s was removed from the CephCluster, so the operator has taken over: "+
			"end the restore with --abort, which then stops nothing", names.MonRepairAnnotation)
	}
	if r.Step == stepAbort {
		return none, errors.New("the restore is being aborted: run it again with --abort")
	}
	onlyLeftovers := r.object != nil && r.Step == ""
	if onlyLeftovers {
		r.Hosts = r.leftovers.Hosts
		if err := r.createApplications(ctx); err != nil {
			return none, err
		}
		return r.withNotes(cli.Done("The cluster was already restored, and the remaining objects have been tried again.")), nil
	}
	if err := r.findOperator(ctx); err != nil {
		return none, err
	}
	if r.needsNewPlan() {
		if err := r.start(ctx); err != nil {
			if r.Step != "" {
				err = withResumeHint(err)
			}
			return none, err
		}
	}
	if r.monRepair, err = loadRepair(ctx, r.Env); err != nil {
		return none, err
	}
	r.Backup = a
	for _, name := range opt.Skip { // an OSD may fail to boot after the plan was made
		id, err := strconv.Atoi(strings.TrimPrefix(name, "osd."))
		isOSD := err == nil && name == ceph.OSDName(id)
		if isOSD && !slices.Contains(r.Skip, id) {
			r.Skip = append(r.Skip, id)
		}
	}
	disconnect, err := r.connect(ctx)
	if err != nil {
		return none, err
	}
	defer disconnect()
	if err := r.separateKeptMon(); err != nil {
		return none, withResumeHint(err)
	}
	if err := r.run(ctx, r.restoreSteps()); err != nil {
		return none, withResumeHint(err)
	}
	done := cli.Done("The cluster is restored, and the operator starts its other daemons. Follow it with kubectl castellan -n %s status.", a.Namespace)
	return r.withNotes(done), r.save(ctx, "")
}

func withResumeHint(err error) error {
	return fmt.Errorf("%w; run `restore` again to continue, or with --abort", err)
}

// resumedByHand reports whether someone has ended the operator's pause during the restore. The cluster may then be in
// use, with other mons.
func (r *fromBackup) resumedByHand() bool {
	return r.Step != "" && r.object.Annotations[names.MonRepairAnnotation] == ""
}

// needsNewPlan reports whether this run makes a plan instead of continuing one. Until an OSD has seen the chosen mon, the
// user can give its store up for another, which is still unchanged.
func (r *fromBackup) needsNewPlan() bool {
	switch r.Step {
	case "", stepObjects, stepStage:
		return true
	case stepCommit, stepDiscard, stepQuorum:
		return r.plan.Skipped("mon." + r.Mon)
	}
	return false
}

// check reads the backup and any unfinished restore.
func (r *fromBackup) check(ctx context.Context) error {
	a := r.plan.Archive
	namespace, err := r.Namespace(ctx)
	if err != nil {
		return err
	}
	if namespace != a.Namespace { // the file must not choose whose image runs on the nodes
		return fmt.Errorf("the backup is of a cluster in namespace %s, not %s: add -n %[1]s", a.Namespace, namespace)
	}
	if err := r.parse(); err != nil {
		return fmt.Errorf("%w: %w", backup.ErrDamaged, err)
	}
	var existing cephv1.CephClusterList
	if err := r.Client.List(ctx, &existing, client.InNamespace(a.Namespace)); err != nil {
		return cli.Explain(err, "listing CephClusters")
	}
	r.leftovers, _, err = restoreRecord.Read(ctx, r.Client, a.Namespace)
	if err != nil {
		return cli.Explain(err, "reading the record of an earlier restore")
	}
	for _, c := range existing.Items {
		r.object = &c
		r.earlier = c.Annotations[names.MonRepairProgressAnnotation]
		_ = json.Unmarshal([]byte(r.earlier), &r.progress) // anything else is no restore
		if r.earlier == "" && r.hasLeftovers() && c.DeletionTimestamp == nil {
			continue // this backup was restored, except for some objects of applications
		}
		switch {
		case r.Restoring == "" || c.Name != a.Cluster:
			return fmt.Errorf("the CephCluster %s/%s exists, and a restore never replaces one: see %s",
				c.Namespace, c.Name, names.DocsURL+"operations/backup.md#what-can-go-wrong")
		case r.Restoring != a.String():
			return fmt.Errorf("the restore of the %s is unfinished: run it again with that file, and add --abort to give it up", r.Restoring)
		}
	}
	return nil
}

func (r *fromBackup) findOperator(ctx context.Context) error {
	a := r.plan.Archive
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
		if u := a.Find(kind[0], a.Namespace, kind[1]); u == nil || backup.Decode(u, into) != nil {
			return fmt.Errorf("it has no valid %s %s", kind[0], kind[1])
		}
	}
	if id, err := identity.Parse(secret.Data); err != nil || id.FSID != a.FSID || r.saved.Spec.IsExternal() {
		return errors.New("it does not have the identity of cluster " + a.FSID)
	}
	r.plan.Mons, err = endpoints.Parse(list.Data)
	if err != nil {
		return err
	}
	return refusal.DataDirectory(&r.saved.Spec)
}

// start shows the plan and, once that is confirmed, creates everything that the repair of the mons needs.
func (r *fromBackup) start(ctx context.Context) error {
	if mons := r.leftovers.Unusable; len(mons) > 0 {
		r.Progress("Ignoring the stores of %s, as an aborted restore has recorded in ConfigMap %s", strings.Join(mons, ", "), restoreRecord.Name())
		r.plan.Skip = slices.Concat(r.plan.Skip, mons)
	}
	// Before the slow part. The nodes' names are not known yet, and do not matter here.
	if _, err := r.checkObjects(ctx); err != nil {
		return err
	}
	if err := r.readNodes(ctx); err != nil {
		return err
	}
	r.Progress("Reading the disks of %d nodes", len(r.nodes))
	if err := r.surveyNodes(ctx); err != nil {
		return err
	}
	if err := r.plan.CheckStopped(); err != nil {
		return err
	}
	osds, err := r.plan.OSDs()
	if err != nil {
		return err
	}
	var store *restore.Store
	if len(r.monPVCs()) == 0 {
		if store, err = r.plan.ChooseStore(); err != nil {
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
	r.Progress("Creating the cluster's objects")
	if r.Step != stepObjects && r.Step != stepStage {
		r.Stamp = 0 // it identifies a store, and one may have been installed
	}
	r.progress = progress{Restoring: r.plan.Archive.String(), Stamp: cmp.Or(r.Stamp, r.Now().UnixMilli()), Step: stepObjects, Hosts: r.plan.RenamedHosts()}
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
	if err := r.surveyPVCs(ctx); err != nil {
		return err
	}
	if err := r.plan.CheckStopped(); err != nil {
		return err
	}
	if store, err = r.plan.ChooseStore(); err != nil {
		return err
	}
	if err := r.createDaemons(ctx, store, osds); err != nil {
		return err
	}
	for _, s := range r.plan.Stores {
		if name := "mon." + s.ID; s.ID != r.Mon && s.FSID == r.plan.Archive.FSID && !r.plan.Skipped(name) {
			r.Older = append(r.Older, name)
		}
	}
	r.addNotes(store)
	return r.save(ctx, stepStage)
}

func (r *fromBackup) confirmPlan(osds []reports.Record, store *restore.Store) error {
	a := r.plan.Archive
	hosts := r.plan.RenamedHosts()
	groups, err := r.plan.Objects()
	if err != nil {
		return err
	}
	var started, renamed, damaged []string
	for _, o := range osds {
		started = append(started, ceph.OSDName(o.ID)+" on "+cmp.Or(o.Host, "its PVC"))
		if o.Host != "" && r.nodes[o.Host] == nil {
			return fmt.Errorf("osd.%d needs node %s, which does not exist: add --node %[2]s=NEWNAME, or --skip osd.%[1]d", o.ID, o.Host)
		}
	}
	for _, id := range r.monPVCs() {
		on := r.plan.HostsOf(monspec.Name(id))
		nodeExists := slices.ContainsFunc(on, func(host string) bool { return r.nodes[host] != nil })
		if len(on) > 0 && !nodeExists {
			return fmt.Errorf("the volume of mon %s is on node %s, which does not exist: add --node %[2]s=NEWNAME, or --skip mon.%[1]s", id, on[0])
		}
	}
	for _, old := range slices.Sorted(maps.Keys(hosts)) {
		renamed = append(renamed, old+" is now "+hosts[old])
	}
	mons := "start from the newest of the stores on the nodes and PVCs"
	word := ConfirmRestore
	if r.plan.Rebuild {
		mons = "REBUILD from the OSDs and the backup; users and settings that are newer than the backup are lost"
		word = ConfirmRebuild
	} else if store != nil {
		mons = fmt.Sprintf("start from the store of %s, at OSD map %d", store, store.Epoch)
	}
	for _, s := range r.plan.Stores {
		if s.Problem != "" {
			damaged = append(damaged, fmt.Sprintf("%s: %s", s, cli.OneLine(s.Problem)))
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
		{"Damaged", strings.Join(damaged, "; ")},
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
	r.note("Volumes and buckets that are newer than %s have no PVC or claim: see "+names.DocsURL+"operations/backup.md#changes-since-the-backup.",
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
		r.note("Keys in the KMS are not rotated until you take ownership of them: see the condition %s.", names.ConditionEncryptionKeysOwned)
	}
	if len(a.OfKind("CephObjectStoreAccount")) > 0 {
		r.note("Each CephObjectStoreAccount gets a new root user, which is named after the resource's UID. The old one remains.")
	}
}

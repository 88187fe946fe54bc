package migrate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/validate/unhandled"
)

// Report is the result of Check. In its JSON form no list is null.
type Report struct {
	// Ready is true if no finding is blocking.
	Ready bool `json:"ready"`
	// Switched is true if Castellan has replaced Rook. The findings then concern only the commands in Finish.
	Switched bool `json:"switched"`
	// Finished is true if those commands have been run too. Finish is then empty.
	Finished  bool     `json:"finished"`
	Operators []string `json:"operators"`
	// Unsupported lists the fields, settings and objects that Castellan ignores, refuses or treats differently than Rook.
	Unsupported findings `json:"unsupported"`
	// Unfinished lists the operations that Rook or an administrator has to complete first.
	Unfinished findings `json:"unfinished"`
	// Restarts lists the workloads whose pods adoption replaces.
	Restarts findings `json:"restarts"`
	// Unread lists what the check could not take into account.
	Unread findings `json:"unread"`
	// Left lists, after the switch, the objects that show that one of the last steps has not been taken.
	Left findings `json:"left"`
	// Next holds the shell commands of the switch, and Finish those that make the result an ordinary
	// installation. Both are empty unless Ready.
	Next   []string `json:"next"`
	Finish []string `json:"finish"`
}

// Finding is one entry of a Report.
type Finding struct {
	// Object is "Kind namespace/name".
	Object   string `json:"object"`
	Message  string `json:"message"`
	Blocking bool   `json:"blocking"`
	// Unchanged marks advice about something that was the same under Rook.
	Unchanged bool `json:"unchanged,omitempty"`
	// Internal marks an object of a former chart that nothing else refers to. The text form only counts these.
	Internal bool `json:"internal,omitempty"`
	// Pods is set in Report.Restarts.
	Pods []string `json:"pods,omitempty"`
}

type findings []Finding

// block adds a finding that prevents the migration.
func (f *findings) block(obj client.Object, format string, args ...any) {
	f.add(obj, true, format, args...)
}

// warn adds a finding that does not prevent the migration.
func (f *findings) warn(obj client.Object, format string, args ...any) {
	f.add(obj, false, format, args...)
}

// advise adds a finding about something that the migration does not change.
func (f *findings) advise(obj client.Object, format string, args ...any) {
	*f = append(*f, Finding{Object: kit.Name(obj), Unchanged: true, Message: fmt.Sprintf(format, args...)})
}

func (f *findings) add(obj client.Object, blocking bool, format string, args ...any) {
	*f = append(*f, Finding{Object: kit.Name(obj), Blocking: blocking, Message: fmt.Sprintf(format, args...)})
}

// Check reports what stands in the way of the migration, and what the migration would do.
func (in *Installation) Check() Report {
	r := in.findBlockers()
	in.checkSources(&r)
	if !r.Ready {
		return r
	}

	if r.Switched {
		r.Left = in.stepsLeft()
	} else {
		r.Next = in.switchCommands()
	}

	r.Finished = r.Switched && len(r.Left) == 0
	if r.Finished {
		in.checkRemains(&r.Unsupported)
	} else {
		r.Finish = in.finishCommands()
	}
	return r
}

// findBlockers returns the part of Check that decides Report.Ready. Its findings include those that do not block.
func (in *Installation) findBlockers() Report {
	r := Report{Switched: in.switched(), Operators: []string{}, Next: []string{}, Finish: []string{}}
	r.Unsupported = findings{}
	r.Unfinished = findings{}
	r.Restarts = findings{}
	r.Unread = findings{}
	r.Left = findings{}

	if r.Switched {
		in.checkFinish(&r)
	} else {
		in.checkSwitch(&r)
	}
	in.checkFlux(&r)

	r.Ready = !slices.ContainsFunc(slices.Concat(r.Unsupported, r.Unfinished), func(f Finding) bool { return f.Blocking })
	return r
}

// checkSwitch examines the replacement of Rook's operator.
func (in *Installation) checkSwitch(r *Report) {
	for _, o := range in.operators {
		r.Operators = append(r.Operators, o.String())
	}

	in.checkRelease(r)
	in.checkKubernetes(&r.Unsupported)
	in.checkBucketClaims(&r.Unsupported)
	in.checkPruned(&r.Unsupported)
	in.checkServiceMonitors(&r.Unsupported)

	for _, cl := range in.objectsOf[*cephv1.CephCluster]("") {
		in.checkSupport(cl, &r.Unsupported)
		in.checkIdentity(cl, &r.Unfinished)
		in.checkWorkloads(cl, &r.Unfinished)
		checkStatus(cl, &r.Unfinished)
		in.checkDaemons(cl, r)
	}

	in.checkAdoptable(&r.Unsupported)
	in.checkRefusals(&r.Unsupported)
	for _, d := range in.objectsOf[*csiv1.Driver]("") {
		in.checkDriver(d, r)
	}

	for _, driver := range in.objectsOf[*cephv1.CephCOSIDriver](in.namespace) {
		if d := in.objectNamed[*appsv1.Deployment](in.namespace, driver.Name); d != nil {
			want := corev1.Container{Name: "ceph-cosi-driver", Image: cmp.Or(driver.Spec.Image, release.COSIDriverImage), Resources: driver.Spec.Resources}
			in.addRestart(r, d, d.Spec.Selector, rollout.AdoptionRestart(want, d))
		}
	}

	for _, obj := range in.resources {
		checkDifferences(obj, &r.Unsupported)
		in.checkCephSettings(obj, &r.Unsupported)
		for _, field := range unhandled.OfChild(obj) {
			r.Unsupported.warn(obj, "%s", field)
		}
		in.checkReconciled(obj, &r.Unfinished)
	}

	if ds := in.objectNamed[*appsv1.DaemonSet](in.namespace, "rook-discover"); ds != nil {
		in.addRestart(r, ds, ds.Spec.Selector, "it runs Rook's own program, and serves no I/O")
	}

	r.Unread = append(r.Unread, Finding{Object: "Ceph and the disks", Message: "the check relies on the status that Rook wrote"})
	in.checkCharts(r)
	in.checkCSI(r)
	in.checkSettings(&r.Unsupported)
}

// checkReconciled reports a resource on which Rook's work is not finished.
func (in *Installation) checkReconciled(obj client.Object, f *findings) {
	switch {
	case !obj.GetDeletionTimestamp().IsZero():
		f.block(obj, "it is being deleted, and Castellan would go on with that; finish the deletion or restore it")
	case kube.Skipped(obj):
		f.warn(obj, "it is not adopted while it has the label %s", names.DoNotReconcileLabel)
	case kit.Unreconciled(obj) && !in.lagsByFinalizer(obj):
		f.block(obj, "Rook has not finished applying generation %d of its spec; wait for that, or fix the spec", obj.GetGeneration())
	default:
		checkPhase(obj, f)
	}
}

// lagsByFinalizer reports whether a Ready resource is one generation behind because of Rook itself. Until 1.16, Rook records
// the generation and then adds its finalizer, which rewrites the spec. Nothing makes it reconcile the resource again.
func (in *Installation) lagsByFinalizer(obj client.Object) bool {
	fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(obj) // an unreadable status has no phase
	oneBehind := valueAt[int64](fields, "status", "observedGeneration") == obj.GetGeneration()-1
	return in.rookRelease() < 17 && oneBehind && valueAt[string](fields, "status", "phase") == "Ready"
}

// checkPhase reports a resource that Rook has not made Ready. Its generation says nothing about that,
// because Rook records one only after the first success, and for some kinds never.
func checkPhase(obj client.Object, f *findings) {
	switch obj.(type) {
	case *cephv1.CephCluster, *cephv1.CephCOSIDriver, *cephv1.CephBucketNotification, *csiv1.Driver, *csiv1.OperatorConfig:
		return // checkStatus covers the first, and the others have no phase
	}

	fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(obj) // an unreadable status has no phase
	phase, _, _ := unstructured.NestedString(fields, "status", "phase")
	switch phase {
	case "Ready":
		return
	case "Progressing", "Reconciling":
		f.block(obj, "its phase is %s; wait until Rook has made it Ready, or fix what its events report", phase)
	case "":
		f.warn(obj, "Rook has not reconciled it; Castellan will apply its spec")
	default:
		f.advise(obj, "its phase is %s; Castellan will try its spec again, so correct the error in `kubectl -n %s events --for %s/%s`",
			phase, obj.GetNamespace(), strings.ToLower(kit.KindOf(obj)), obj.GetName())
	}
}

// checkSupport reports the parts of a CephCluster's spec that Castellan ignores, refuses or applies differently.
func (in *Installation) checkSupport(cl *cephv1.CephCluster, f *findings) {
	if cl.Spec.External.Enable {
		for _, path := range unhandled.External(&cl.Spec) {
			f.warn(cl, "%s: it has no effect on this external cluster", path)
		}
		return
	}

	for _, field := range unhandled.Fields(&cl.Spec) {
		if !field.Bootstrapping { // checkClusterSpec reports the others as refusals
			f.warn(cl, "%s", field)
		}
	}

	checkNetwork(cl, f)
	if cl.Spec.RemoveOSDsIfOutAndSafeToRemove {
		f.warn(cl, "spec.removeOSDsIfOutAndSafeToRemove: it is ignored until you set it again, "+
			"because Castellan purges such OSDs from Ceph, where Rook only deletes their Deployments")
	}

	in.checkStorage(cl, f)
	if cl.Spec.Storage.Migration.Confirmation != "" {
		f.block(cl, "spec.storage.migration.confirmation: Castellan does not continue a migration of Rook; remove it first")
	}

	if v, err := release.ParseLabel(pods.Accepted(cl).Version); err == nil {
		if verdict := release.Supported(v, cl.Spec.CephVersion.AllowUnsupported); !verdict.OK() {
			f.block(cl, "spec.cephVersion.image: %s", cmp.Or(former.CephRefusal(cl.Status.CephVersion.Version), verdict.Refusal))
		} else if old := release.Outdated(v); old != "" {
			f.advise(cl, "spec.cephVersion.image: %s after the migration", old)
		}
	}

	for _, defect := range pods.KnownDefects(cl) {
		f.advise(cl, "spec.cephVersion.image: %s", defect)
	}

	if cm := in.objectNamed[*corev1.ConfigMap](cl.Namespace, "rook-ceph-osd-env-override"); cm != nil && len(cm.Data) > 0 {
		f.warn(cm, "OSDs lose these environment variables at their next update")
	}
}

func checkNetwork(cl *cephv1.CephCluster, f *findings) {
	n := &cl.Spec.Network
	if n.IsMultus() && n.Selectors[cephv1.CephNetworkPublic] != "" {
		f.warn(cl, "spec.network.selectors.public: Castellan's operator connects to the OSDs itself; "+
			"if pods cannot reach this network through their node, set the chart value useOperatorHostNetwork")
	}
	if n.DualStack {
		f.warn(cl, "%s", network.DualStackWarning)
	}
}

// checkDifferences finds the specs of child resources that Castellan applies in another way.
func checkDifferences(obj client.Object, f *findings) {
	switch o := obj.(type) {
	case *cephv1.CephObjectStore:
		if hosting := o.Spec.Hosting; hosting != nil && hosting.AdvertiseEndpoint != nil && !o.Spec.IsExternal() {
			f.warn(o, "spec.hosting.advertiseEndpoint: Castellan keeps using this address, but reaches a recreated store at its Service; "+
				"let network policies admit the pods app=%s to the gateways' port in Service rook-ceph-rgw-%s", former.RookDeployment, o.Name)
		}
	case *cephv1.CephBucketNotification:
		if filter := o.Spec.Filter; filter != nil && len(filter.MetadataFilters)+len(filter.TagFilters) > 0 {
			f.warn(o, "spec.filter: Rook ignores metadata and tag filters; Castellan applies them, so fewer events arrive")
		}
	}
}

// checkIdentity blocks unless the cluster's Secret and its list of mons are complete, and no key rotation or change of the mons is under way.
func (in *Installation) checkIdentity(cl *cephv1.CephCluster, f *findings) {
	if cl.Spec.External.Enable {
		in.checkImport(cl, f)
		return
	}

	if secret := in.objectNamed[*corev1.Secret](cl.Namespace, identity.Secret); secret == nil {
		f.block(cl, "Secret %s is missing; restore it", identity.Secret)
	} else if _, err := identity.Parse(secret.Data); err != nil {
		f.block(secret, "%v", err)
	}
	if secret := in.objectNamed[*corev1.Secret](cl.Namespace, rotatorSecret); secret != nil {
		f.block(secret, "the admin key is being rotated; let Rook run until it deletes this Secret")
	}

	data := in.configMapData(cl.Namespace, endpoints.ConfigMap)
	mons, err := endpoints.Parse(data)
	if err != nil {
		f.block(cl, "ConfigMap %s: %v", endpoints.ConfigMap, err)
		return
	}

	have := len(mons.Mons) - len(mons.External)
	want := cl.Spec.Mon.EffectiveCount()
	if have != want {
		f.block(cl, "ConfigMap %s lists %d mons, and the spec asks for %d; let Rook finish", endpoints.ConfigMap, have, want)
	} else if out := data["outOfQuorum"]; out != "" {
		f.block(cl, "mon %s is out of quorum; repair it or let Rook replace it", out)
	}
}

// checkImport is checkIdentity for an external cluster. It also checks the daemons that run here for that cluster.
func (in *Installation) checkImport(cl *cephv1.CephCluster, f *findings) {
	if cl.Status.Phase != cephv1.ConditionConnected {
		f.block(cl, "spec.external.enable is set and its phase is %q (%s); wait until it is Connected", cl.Status.Phase, cl.Status.Message)
	}
	if _, err := endpoints.ParseImported(in.configMapData(cl.Namespace, endpoints.ConfigMap)["data"]); err != nil {
		f.block(cl, "ConfigMap %s: %v", endpoints.ConfigMap, err)
	}

	secret := func(name string) map[string][]byte {
		return ptr.Deref(in.objectNamed[*corev1.Secret](cl.Namespace, name), corev1.Secret{}).Data
	}
	id, err := identity.ParseImported(secret(identity.Secret), secret(identity.OperatorCredentials))
	if err != nil {
		f.block(cl, "%v", err)
	}

	for _, d := range in.objectsOf[*appsv1.Deployment](cl.Namespace) {
		app := d.Labels["app"]
		switch {
		case app == names.CrashCollector.App() || app == names.Exporter.App():
			f.warn(d, "Castellan runs none for an external cluster; delete it after the migration")
		case err == nil && d.Labels["ceph_daemon_type"] != "" && id.User != identity.AdminUser:
			f.block(d, "Castellan manages daemons of an external cluster only as %s, and Secret %s has %s", identity.AdminUser, identity.Secret, id.User)
		}
	}
}

// checkWorkloads blocks while an OSD is being migrated or prepared, a node is being drained, or a daemon is in another operation.
func (in *Installation) checkWorkloads(cl *cephv1.CephCluster, f *findings) {
	// Rook's ConfigMap keeps the ID of the last migrated OSD after that OSD is back, so the ID alone proves nothing.
	id := in.configMapData(cl.Namespace, "osd-migration-config")["osdID"]
	migrated := in.objectNamed[*appsv1.Deployment](cl.Namespace, osdspec.App+"-"+id)
	isBack := migrated != nil && migrated.Status.ReadyReplicas != 0
	if id != "" && !isBack {
		f.block(cl, "osd.%s is being migrated (ConfigMap osd-migration-config); let Rook finish", id)
	}

	drain := in.configMapData(cl.Namespace, "rook-ceph-pdbstatemap")
	if drain["draining-failure-domain"] != "" || drain["set-no-out"] == "true" {
		f.block(cl, "failure domain %q is being drained (ConfigMap rook-ceph-pdbstatemap); uncordon its nodes and let Rook clear noout",
			drain["draining-failure-domain"])
	}

	for _, j := range in.objectsOf[*batchv1.Job](cl.Namespace) {
		if kube.JobUnfinished(j) && j.Labels["app"] == osdspec.PrepareApp {
			f.block(j, "it may be creating an OSD; wait until it ends")
		}
	}

	for _, d := range in.objectsOf[*appsv1.Deployment](cl.Namespace) {
		if strings.HasPrefix(d.Name, "rook-ceph-") {
			checkDeployment(d, f)
		}
	}
}

// checkDeployment reports a daemon that is in the middle of an operation.
func checkDeployment(d *appsv1.Deployment, f *findings) {
	scaledToZero := ptr.Deref(d.Spec.Replicas, 1) <= 0 && d.Labels[names.ClusterLabel] != ""
	annotations := slices.Sorted(maps.Keys(d.Annotations))
	replacing := slices.IndexFunc(annotations, isReplaceAnnotation)

	// The order matters: a replacement or a maintenance also scales a Deployment to 0, and is the better explanation.
	switch {
	case replacing >= 0:
		f.block(d, "its disk is being replaced (annotation %s); finish or cancel the replacement", annotations[replacing])
	case strings.HasSuffix(d.Name, "-maintenance"):
		f.block(d, "the daemon is in maintenance; end it with `kubectl rook-ceph maintenance stop`")
	case strings.HasSuffix(d.Name, "-canary"):
		f.block(d, "a mon is being placed; let Rook finish")
	case kube.Skipped(d):
		f.block(d, "it has the label %s; finish the manual work and remove the label", names.DoNotReconcileLabel)
	case scaledToZero && d.Labels["app"] == osdspec.App:
		f.advise(d, "it is scaled to 0, and stays so")
	case scaledToZero:
		f.block(d, "it is scaled to 0, as during an MDS upgrade or a mon failover; let Rook finish, or scale it up")
	}
}

// isReplaceAnnotation matches the annotations of Rook's disk replacement, and Castellan's own. Rook ignores the latter,
// but they would take effect after the migration.
func isReplaceAnnotation(key string) bool {
	ours := []string{names.ReplaceMetadataDeviceAnnotation, names.ReplaceWithAnnotation, names.ReplaceAbandonAnnotation}
	return strings.HasPrefix(key, names.ReplaceAnnotation) || slices.Contains(ours, key)
}

// checkStatus blocks unless the cluster's status shows that it is Ready, with no upgrade, OSD migration or key rotation under way.
func checkStatus(cl *cephv1.CephCluster, f *findings) {
	if cl.Spec.External.Enable {
		return
	}

	status := &cl.Status
	if status.Phase != cephv1.ConditionReady {
		f.block(cl, "its phase is %q (%s); wait until it is Ready", status.Phase, status.Message)
	}
	if cl.Spec.CleanupPolicy.HasDataDirCleanPolicy() {
		f.block(cl, "spec.cleanupPolicy.confirmation is set; remove it")
	}

	ceph := ptr.Deref(status.CephStatus, cephv1.CephStatus{})
	if ceph.Health != "HEALTH_OK" && ceph.Health != "" {
		report := f.advise
		if ceph.Health == "HEALTH_ERR" {
			report = f.block
		}
		report(cl, "Ceph reports %s (%s); see `ceph health detail`", ceph.Health, kit.Few(slices.Sorted(maps.Keys(ceph.Details))))
	}

	if v := ceph.Versions; v != nil && len(v.Overall) > 1 {
		f.block(cl, "its daemons run %d Ceph versions; let Rook finish the upgrade", len(v.Overall))
	}
	if s := status.CephStorage; s != nil && s.OSD.MigrationStatus.Pending > 0 {
		f.block(cl, "%d OSDs are still to be migrated; let Rook finish", s.OSD.MigrationStatus.Pending)
	}

	want := cl.Spec.Security.CephX.CSI.KeyType
	applied := status.Cephx != nil && status.Cephx.CSI != nil && status.Cephx.CSI.KeyType == want
	if want == cephv1.CephxKeyTypeAES256K && !applied {
		f.block(cl, "spec.security.cephx.csi.keyType: Rook has not applied aes256k; "+
			"Castellan would, and new mounts fail before Linux 7.0. Remove it, or let Rook rotate the keys")
	}
	if behind := keysBehind(cl); len(behind) > 0 {
		f.block(cl, "status.cephx is behind the key generation of the spec for %s; let Rook finish the rotation", strings.Join(behind, ", "))
	}
}

// keysBehind names the keys of an unfinished rotation. Generations that merely differ are normal: a
// new cluster has 0 for the admin key, and the mons' key is rotated only with aes256k.
func keysBehind(cl *cephv1.CephCluster) (names []string) {
	spec := cl.Spec.Security.CephX
	status := ptr.Deref(cl.Status.Cephx, cephv1.ClusterCephxStatus{})
	check := func(name string, want cephv1.CephxConfig, have *cephv1.CephxStatus) {
		if have != nil && want.RotationWanted(*have) {
			names = append(names, name)
		}
	}

	check("admin", spec.Daemon, status.Admin)
	check("mgr", spec.Daemon, status.Mgr)
	check("osd", spec.Daemon, status.OSD)
	check("rbdMirrorPeer", spec.RBDMirrorPeer, status.RBDMirrorPeer)
	if status.CSI != nil {
		check("csi", spec.CSI.CephxConfig, &status.CSI.CephxStatus)
	}
	return names
}

package lifecycle

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/csi/clientprofile"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/release"
)

// providerPoll is the default interval at which an external cluster's mons and mgrs are read.
const providerPoll = 15 * time.Second

// Provider is the observed state of an external cluster.
type Provider struct {
	// Local names the objects, such as mon Deployments, that show that the namespace holds a cluster that is not external.
	Local []string
	// Failure is why the provider could not be read. The remaining fields are valid only if it is nil.
	Failure *kit.Wait
	Monmap  mon.Map
	// Version is the version of the oldest mon.
	Version release.Version
	// Mgrs is read only with spec.monitoring.enabled.
	Mgrs mgr.Map
	// Slice is the EndpointSlice named metricsService, or nil.
	Slice *discoveryv1.EndpointSlice
	// Monitor describes Prometheus's ServiceMonitor for the mgrs, unless MonitorErr is set.
	Monitor    access.Optional
	MonitorErr error
}

// observeExternal observes an external cluster. It stops at the first finding that rules out a connection:
// an older CephCluster, an unusable import, or a local cluster in the namespace.
func (c *Controller) observeExternal(ctx context.Context, cl *cephv1.CephCluster) (observed Observed, err error) {
	if err := c.findOlderCluster(ctx, cl, &observed); err != nil {
		return observed, err
	}
	if observed.OlderCluster != "" {
		return observed, nil
	}

	observed.Stored, err = c.ReadingProviders().Open(ctx, cl)
	if err != nil {
		return observed, err
	}
	observed.Cluster = observed.Stored.Pods
	if observed.Stored.Import.Problem != nil {
		return observed, nil
	}

	// The version Job runs the desired image, not the accepted one.
	observed.Cluster.CephImage = pods.DesiredImage(cl)
	observed.Cluster.CephVersion = ""

	provider := &observed.Provider
	provider.Local, err = c.findLocalCluster(ctx, observed.Stored.Import.Secret)
	if err != nil {
		return observed, err
	}
	if len(provider.Local) > 0 {
		return observed, nil
	}

	provider.Failure = observed.Stored.ProviderFailed(provider.query(ctx, observed.Stored.Ceph, cl.Spec.Monitoring.Enabled))
	if err := c.observeMetrics(ctx, cl, provider); err != nil {
		return observed, err
	}

	if runsDaemons(observed.Stored) {
		err = c.readVersionJob(ctx, cl, &observed)
	}
	return observed, err
}

// query reads the provider's monmap and version and, with withMgrs, its mgr map.
func (p *Provider) query(ctx context.Context, commander ceph.Commander, withMgrs bool) error {
	ctx, cancel := context.WithTimeout(ctx, access.ProviderTimeout)
	defer cancel()

	quorum, err := mon.New(commander).QuorumStatus(ctx)
	if err != nil {
		return err
	}

	running, err := rollout.Running(ctx, commander)
	p.Monmap = quorum.Monmap
	p.Version = running.Oldest(names.Mon)
	if err == nil && withMgrs {
		p.Mgrs, err = mgr.New(commander).Dump(ctx)
	}
	return err
}

// findLocalCluster names the objects that show a managed or retained cluster in the Secret's namespace. Its identity must
// not be mistaken for an import. Once the Secret is marked as imported, the search is over.
func (c *Controller) findLocalCluster(ctx context.Context, secret *corev1.Secret) (local []string, err error) {
	if secret.Annotations[names.ImportedAnnotation] != "" {
		return nil, nil
	}
	if secret.Annotations[names.BootstrappedForAnnotation] != "" {
		return []string{"annotation " + names.BootstrappedForAnnotation + " of Secret " + secret.Name}, nil
	}

	retained, err := c.listRetained(ctx, secret.Namespace)
	if err != nil {
		return nil, err
	}

	// An import has an identity Secret and mon endpoints too, so the objects that carry the finalizer are not counted.
	for _, obj := range slices.DeleteFunc(retained, needsFinalizer) {
		local = append(local, kit.Name(obj))
	}

	monDeployments, err := kube.List(ctx, c.Live, &appsv1.DeploymentList{}, client.InNamespace(secret.Namespace), client.MatchingLabels{"app": "rook-ceph-mon"})
	for i := range monDeployments.Items {
		local = append(local, kit.Name(&monDeployments.Items[i]))
	}
	return local, err
}

// runsDaemons reports whether child resources may run daemons against the provider. The Helm chart
// always sets an image, so an image alone is no reason to pull and check it.
func runsDaemons(c access.Cluster) bool {
	return c.Identity.User == identity.AdminUser && c.Object.Spec.CephVersion.Image != ""
}

// planExternal marks the import and then, while the provider answers, follows its mons, mgrs and version.
func planExternal(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	imported := observed.Stored.Import
	provider := observed.Provider
	if len(provider.Local) > 0 {
		return child.Invalid(kit.Terminal("spec.external.enable",
			"this namespace holds a cluster that is not external (%s); unset the field, or use another namespace", kit.Few(provider.Local)))
	}

	// The provider record is created before the provider has answered, because the kubectl plugin needs its label to explain a bad import.
	var plan kit.Plan
	if imported.Record == nil {
		plan.Create = []kit.Object{providerRecord(observed.Cluster, nil, access.ProviderMons{})}
	}
	if imported.Problem != nil {
		plan.Wait = imported.Problem
		return plan
	}

	plan.Wait = provider.Failure
	plan.Next = cl.Spec.HealthCheck.DaemonHealth.Monitor.EffectiveInterval(providerPoll)
	if secret := imported.Secret; secret.Annotations[names.ImportedAnnotation] == "" || secret.Labels[names.OwnedLabel] == "" {
		plan.Do = []kit.Action{markImported(&corev1.Secret{ObjectMeta: secret.ObjectMeta})}
	}
	if plan.Pending() {
		return plan
	}
	return kit.Join(kit.Plan{Next: plan.Next}, followMons(cl, observed), planMetrics(cl, observed), planImage(cl, observed))
}

// providerRecord builds the ConfigMap that records the provider's mons as they were last read from its monmap.
func providerRecord(cluster podspec.Cluster, stored *corev1.ConfigMap, mons access.ProviderMons) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		Namespace:       cluster.Namespace,
		Name:            access.ProviderRecord.Name(),
		Labels:          map[string]string{names.OperatorNamespaceLabel: cluster.OperatorNamespace},
		OwnerReferences: []metav1.OwnerReference{cluster.Owner},
		Data:            access.ProviderRecord.DataOver(stored, mons),
	}
}

// markImported keeps the operator from ever managing the Secret's cluster, and brings the Secret into
// the cache. It is a patch, because the content remains the user's.
func markImported(secret *corev1.Secret) kit.Patch {
	return kit.Edit("marking "+kit.Name(secret)+" as imported", secret, func(secret *corev1.Secret) {
		metav1.SetMetaDataAnnotation(&secret.ObjectMeta, names.ImportedAnnotation, "true")
		metav1.SetMetaDataLabel(&secret.ObjectMeta, names.OwnedLabel, "true")
	})
}

// followMons records the monmap, and replaces the imported mon endpoints with it. Mons out of quorum stay listed, since
// they may be the only ones left later.
func followMons(cl *cephv1.CephCluster, observed Observed) (plan kit.Plan) {
	list := observed.Stored.Import.Mons
	followed := access.ProviderMons{FSID: observed.Stored.Identity.FSID}
	monmap := observed.Provider.Monmap
	importedMap := observed.Stored.Import.Endpoints
	data := maps.Clone(importedMap.Data)

	// With the mon health check disabled, the imported list stays as the user wrote it.
	if !cl.Spec.HealthCheck.DaemonHealth.Monitor.Disabled {
		usesV2 := cl.Spec.Network.RequiresMsgr2() || list.OnPortV2() || slices.ContainsFunc(monmap.Mons, func(m mon.Mon) bool {
			return m.PublicAddrs.Of("v2") == list.Mons[m.Name].Addr.String()
		})
		list, _, plan.Err = endpoints.FromMonmap(monmap, usesV2)
		if plan.Err != nil {
			return plan
		}
		followed.Pairs = list.Pairs()
	}

	// Import.Mons is what the imported ConfigMap lists, and Stored.List is what the operator has connected to.
	pairs := list.Pairs()
	if pairs != observed.Stored.Import.Mons.Pairs() {
		data["data"] = pairs
	}
	if pairs != observed.Stored.List.Pairs() {
		plan.Events = []kit.Event{{Reason: "MonsChanged", Message: "the provider's mons are " + pairs}}
	}

	// The record comes first, because other controllers read it when the imported ConfigMap changes.
	plan.Apply = []kit.Object{
		providerRecord(observed.Cluster, observed.Stored.Import.Record, followed),
		&corev1.ConfigMap{
			Namespace: importedMap.Namespace, Name: importedMap.Name, ResourceVersion: importedMap.ResourceVersion,
			Data: data,
		},
	}

	// This does not depend on runsDaemons: daemons that were started with the admin key keep running, and need the mons'
	// addresses, after the import has changed to another user.
	if cl.Spec.CephVersion.Image != "" {
		plan.Apply = append(plan.Apply, cephx.Opaque(observed.Cluster, endpoints.Secret, map[string][]byte{
			"mon_host": []byte(list.MonHost()), "mon_initial_members": []byte(list.Members()),
		}))
	}
	return plan
}

// planImage sets status.version: to the image for local daemons once that is accepted, and otherwise to
// the provider's version. A bad image never blocks the connection.
func planImage(cl *cephv1.CephCluster, observed Observed) (plan kit.Plan) {
	next := cl.DeepCopy()
	provider := observed.Provider.Version
	hasAcceptedImage := pods.Accepted(cl).Image != ""
	if !hasAcceptedImage || !runsDaemons(observed.Stored) {
		next.Status.CephVersion = &cephv1.ClusterVersion{Version: provider.Label()}
	}
	plan.Status = next

	plan.Conditions = []kit.Condition{{Type: names.ConditionCephImageAccepted}, releaseOldCondition(provider)}
	refuse := func(message string) {
		plan.Conditions[0] = kit.Reporting(names.ConditionCephImageAccepted, cephv1.Problem{Reason: kit.ReasonInvalidSpec, Message: message})
	}

	if runsDaemons(observed.Stored) {
		plan.Create = append(plan.Create, emptyOverride(cl, observed.Cluster))
	}

	detected, parseErr := release.Parse(observed.JobOutput)
	verdict := release.Supported(detected, cl.Spec.CephVersion.AllowUnsupported)
	specErr := validateSpec(cl)

	// The first case has no image to check. The others are the checks of a new image, in order, and the default accepts it.
	switch {
	case !runsDaemons(observed.Stored) || !imageChanged(cl):
		plan.Delete = append(plan.Delete, &batchv1.Job{Name: names.VersionJob, Namespace: cl.Namespace})
	case specErr != nil:
		refuse(specErr.Error())

	case parseErr != nil: // the version Job has no result yet
		// The wait for the version Job is reported in the condition instead, so that it does not block the connection.
		detectVersion(cl, observed, &plan)
		plan.Conditions[0] = kit.Reporting(names.ConditionCephImageAccepted, plan.Wait.Problems()...)
		if !plan.Wait.NeedsPerson() {
			plan.Conditions[0].Status = metav1.ConditionUnknown
		}
		plan.Wait = nil

	case !verdict.OK():
		refuse("spec.cephVersion.image: " + verdict.Refusal)
	case !provider.AtLeast(release.V(detected.Major, detected.Minor, detected.Patch)):
		refuse(fmt.Sprintf("spec.cephVersion.image: Ceph %s is newer than the provider's %s; upgrade the provider first", detected, provider))
	default:
		next.Status.CephVersion = &cephv1.ClusterVersion{Image: pods.DesiredImage(cl), Version: detected.Label()}
	}
	return plan
}

// imported reports whether the namespace's identity is that of an external cluster.
func (d *Deletion) imported() bool {
	return slices.ContainsFunc(d.Retained, func(obj kit.Object) bool {
		s, ok := obj.(*corev1.Secret)
		return ok && identity.Imported(s.Annotations, s.Data)
	})
}

// disconnect plans the teardown of an external cluster. It deletes the import, and touches neither Ceph nor hosts.
// It keeps all retained objects if any of them may belong to a cluster that is not external.
func disconnect(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	deletion := observed.Deletion

	// An import has no mon Services, PVCs or node reports (the objects without the finalizer), and no key of the mons.
	mayBeLocal := func(obj kit.Object) bool {
		secret, isSecret := obj.(*corev1.Secret)
		hasMonKey := isSecret && identity.HasMonKey(secret.Data)
		return !needsFinalizer(obj) || hasMonKey
	}

	if !cl.Spec.IsExternal() || slices.ContainsFunc(deletion.Retained, mayBeLocal) {
		plan := releaseRetained(cl, observed)
		plan.Delete = slices.Clone(deletion.Leftovers)
		plan.Events = nil
		return plan
	}

	plan := kit.Plan{Delete: slices.Clone(deletion.Leftovers)}
	plan.Delete = append(plan.Delete, emptyOverride(cl, observed.Cluster))
	for _, name := range []string{
		identity.OperatorCredentials, endpoints.Secret,
		clientprofile.SecretRBDNode, clientprofile.SecretRBDProvisioner, clientprofile.SecretCephFSNode, clientprofile.SecretCephFSProvisioner,
	} {
		plan.Delete = append(plan.Delete, &corev1.Secret{Namespace: cl.Namespace, Name: name})
	}
	plan.Do = deleteRetained(deletion)
	return plan
}

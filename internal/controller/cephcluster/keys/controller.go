// Package keys rotates the cephx keys of a cluster's admin, daemons and mirroring peers, and reports
// them in status.cephx.
//
// A key is replaced in three steps. Ceph creates a pending key, which is valid beside the old one.
// The operator proves it by logging in, and lists it in the rotation ConfigMap. The daemon's own
// controller then gets it from access.DaemonKeys and restarts the daemon, whose first login makes
// Ceph revoke the old key. A rotation can therefore stop anywhere, for any time.
//
// The admin key goes first, then the mons, then all others at once.
//
// In this package, a key is "retired" if it existed when the rotation began, and so has to be replaced. It may
// still be valid. A key is "verified" once the operator has logged in with it. cephx.Rotation records both sets.
package keys

import (
	"context"
	"errors"
	"maps"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	nodespec "github.com/castellan-storage/castellan/internal/controller/nodedaemon/spec"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
)

// Reasons of names.ConditionCephxKeysRotated.
const (
	ReasonRotating = "RotatingKeys"
	ReasonHeld     = "RotationDeferred"
	ReasonRejected = "KeyRejected"
)

const (
	monUser  = "mon."
	peerUser = "client.rbd-mirror-peer"
	// probeUser borrows a pending key for a login. Logging in as the key's own user would revoke
	// the key that its daemon still runs with.
	probeUser = "client.admin-rotator"
)

// Controller rotates the keys of CephClusters.
type Controller struct {
	access.Reader
	// Login opens a connection of its own; done closes it.
	Login func(conn.Config) (c ceph.Commander, done func())
}

// Options returns the controller's options for kit.Register.
func Options() kit.Options {
	return kit.Options{
		Name: "cephx", Gate: access.IfBootstrapped, When: access.When(),
		Report: kit.Report{Ready: names.ConditionCephxKeysRotated, Component: names.ComponentCephx, Shared: true},
		Owns:   []kit.Object{&corev1.Secret{}, &corev1.ConfigMap{}},
		OwnsNamed: func(name string) bool {
			return name == identity.Secret || name == cephx.RotationRecord.Name() || isKeyring(name)
		},
	}
}

func isKeyring(name string) bool {
	return strings.HasPrefix(name, "rook-ceph-") && strings.HasSuffix(name, "-keyring")
}

// Observed is the input to Plan.
type Observed struct {
	cluster access.Cluster
	// status is status.cephx without the CSI keys, which another controller reports. The plan changes a copy.
	status map[group]cephv1.CephxStatus
	// rotation is the saved state of the latest rotation, and record is the ConfigMap that holds it, or nil.
	rotation cephx.Rotation
	record   *corev1.ConfigMap

	// users and the fields below are empty in a cluster that has nothing to rotate and has never rotated a key.
	// users holds Ceph's users by name.
	users  map[string]auth.Entity
	quorum cephmon.Quorum
	osds   []cephosd.OSD
	// secrets holds the keyring Secrets, and deployments the namespace's Deployments, both by name.
	secrets     map[string]*corev1.Secret
	deployments map[string]*appsv1.Deployment
	// pods are keyed by the Secrets that they mount.
	pods map[string][]*corev1.Pod
	// unadopted names the daemon Deployments that are still Rook's. It is read only if a rotation is due.
	unadopted []string
	// gatewayStops says, for each NVMe-oF user whose key is retired, whether the disruption budget lets its gateway stop.
	gatewayStops map[string]budget.Answer
}

// New implements kit.Controller.
func (*Controller) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller.
func (c *Controller) Observe(ctx context.Context, cl *cephv1.CephCluster) (observed Observed, err error) {
	observed.cluster, err = c.Open(ctx, cl)
	if err != nil {
		return observed, err
	}

	if !observed.cluster.Bootstrapped {
		return observed, nil
	}

	observed.status = currentStatus(observed.cluster)
	observed.rotation, observed.record, err = cephx.RotationRecord.Read(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return observed, err
	}

	osdKeyrings, err := kube.List(ctx, c.Cache, &corev1.SecretList{}, client.InNamespace(cl.Namespace),
		client.MatchingLabels{"app": osdspec.KeyringApp}, client.Limit(1))
	if err != nil {
		return observed, err
	}

	// Until the first rotation, the Secrets are trusted and Ceph is not asked. The record may have been deleted,
	// so the keyring Secret of an OSD counts as a sign of a rotation too.
	neverRotated := observed.record == nil && len(osdKeyrings.Items) == 0
	nothingToRotate := neverRotated && !observed.rotationDue() && !cephx.Enabled(observed.spec().RBDMirrorPeer)
	if nothingToRotate || isNew(observed.cluster) {
		return observed, nil
	}

	if err := observed.readObjects(ctx, c.Cache); err != nil {
		return observed, err
	}

	if err := observed.readUnadopted(ctx, c.Live); err != nil {
		return observed, err
	}

	err = observed.readCeph(ctx)
	if err == nil {
		err = observed.readPods(ctx, c.Live)
	}
	if err == nil {
		observed.askBudgetAboutGateways(ctx, c.Budget(ctx, observed.cluster))
	}

	// Mons that do not answer are a reason to wait, and no failure of this controller.
	if _, unreachable := errors.AsType[*ceph.UnreachableError](err); unreachable {
		err = kit.Waiting(kit.Wait{Reason: access.ReasonNoMons, Message: "keys wait for the mons: " + err.Error(), For: poll})
	}
	return observed, err
}

func (observed *Observed) spec() cephv1.ClusterCephxConfig {
	return observed.cluster.Object.Spec.Security.CephX
}

func (observed *Observed) readCeph(ctx context.Context) error {
	// The users come from the reply that is shared between controllers, so the daemons' controllers see the same keys
	// when this plan triggers them.
	list, err := auth.RecentExport(ctx, observed.cluster.Recent())
	if err != nil {
		return err
	}

	observed.users = map[string]auth.Entity{}
	for _, e := range list {
		observed.users[e.Name] = e
	}

	observed.users[monUser], err = auth.New(observed.cluster.Ceph).Get(ctx, monUser)
	if err != nil {
		return err
	}

	observed.quorum, err = cephmon.New(observed.cluster.Ceph).QuorumStatus(ctx)
	if err != nil {
		return err
	}

	osdmap, err := cephosd.Recent(ctx, observed.cluster.Recent())
	observed.osds = osdmap.OSDs
	return err
}

func (observed *Observed) readObjects(ctx context.Context, cache client.Reader) error {
	secrets := &corev1.SecretList{}
	deployments := &appsv1.DeploymentList{}
	for _, list := range []client.ObjectList{secrets, deployments} {
		if _, err := kube.List(ctx, cache, list, client.InNamespace(observed.cluster.Pods.Namespace)); err != nil {
			return err
		}
	}

	observed.secrets = kube.ByName(secrets.Items)
	maps.DeleteFunc(observed.secrets, func(name string, _ *corev1.Secret) bool { return !isKeyring(name) })
	observed.deployments = kube.ByName(deployments.Items)
	observed.pods = map[string][]*corev1.Pod{}
	return nil
}

// readUnadopted finds the daemon Deployments that still lack this operator's label, and so are not in the cache. A rotation
// would revoke the admin and mon keys without restarting those daemons, and would report their own keys as rotated.
func (observed *Observed) readUnadopted(ctx context.Context, live client.Reader) error {
	selector, _ := labels.Parse("rook_cluster,ceph_daemon_id,!" + names.OwnedLabel) // the constant is valid

	if !observed.rotationDue() {
		return nil
	}

	list, err := kube.List(ctx, live, &appsv1.DeploymentList{}, client.InNamespace(observed.cluster.Pods.Namespace),
		client.MatchingLabelsSelector{Selector: selector})
	if err != nil {
		return err
	}
	for i := range list.Items {
		observed.unadopted = append(observed.unadopted, list.Items[i].Name)
	}
	return nil
}

// readPods reads the pods of the users that are being rotated. An old key that no pod mounts is revoked, so the
// read must be live and must come after the read of the Secrets. Cached pods also lack their volumes.
func (observed *Observed) readPods(ctx context.Context, live client.Reader) error {
	// Listing pods live is expensive, so it is done only while a key waits for them.
	waitingGroups := sets.New[group]()
	for name, secret := range observed.secretsByUser() {
		if secret == nil {
			continue
		}
		user := observed.users[name]
		bootstrapKeyRetired := secret.Name == osdspec.BootstrapSecret && observed.rotation.Retired.Has(user.Key)
		if !user.PendingKey.IsZero() || bootstrapKeyRetired {
			waitingGroups.Insert(groupOf(name))
		}
	}

	if len(waitingGroups) == 0 {
		return nil
	}

	// The OSDs are judged by their Deployments instead. Crash collectors and exporters run on every node, so their pods
	// are read only when their own keys change.
	query := "rook_cluster,app!=" + osdspec.App
	if !waitingGroups.HasAny(crashCollectors, exporters) {
		query += ",app!=" + nodespec.CrashApp + ",app!=" + nodespec.ExporterApp
	}
	selector, _ := labels.Parse(query) // it consists of constants

	pods, err := kube.List(ctx, live, &corev1.PodList{}, client.InNamespace(observed.cluster.Pods.Namespace), client.MatchingLabelsSelector{Selector: selector})
	if err != nil {
		return err
	}

	for i := range pods.Items {
		for _, name := range mountedSecrets(&pods.Items[i]) {
			observed.pods[name] = append(observed.pods[name], &pods.Items[i])
		}
	}
	return nil
}

// mountedSecrets names the Secrets that a pod mounts, directly or in a projected volume.
func mountedSecrets(pod *corev1.Pod) (names []string) {
	for _, v := range pod.Spec.Volumes {
		if v.Secret != nil {
			names = append(names, v.Secret.SecretName)
		}
		for _, source := range ptr.Deref(v.Projected, corev1.ProjectedVolumeSource{}).Sources {
			if source.Secret != nil {
				names = append(names, source.Secret.Name)
			}
		}
	}
	return names
}

// Teardown implements kit.Controller. The ConfigMap is garbage-collected.
func (*Controller) Teardown(*cephv1.CephCluster, Observed) kit.Plan { return kit.Plan{} }

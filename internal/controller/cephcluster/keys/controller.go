// Package keys rotates the cephx keys of a cluster's admin, daemons and mirroring peers, and reports
// them in status.cephx.
//
// A key is replaced in three steps. Ceph creates a pending key, which is valid beside the old one.
// The operator proves it by logging in, and lists it in the rotation ConfigMap. The daemon's own
// controller then gets it from access.DaemonKeys and restarts the daemon, whose first login makes
// Ceph revoke the old key. A rotation can therefore stop anywhere, for any time.
//
// The admin key goes first, then the mons, then all others at once.
package keys

import (
	"context"
	"errors"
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

// Reasons of Condition.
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
	// status has a value for every group but CSI. The plan changes a copy.
	status   map[group]cephv1.CephxStatus
	rotation cephx.Rotation
	record   *corev1.ConfigMap

	// users and the fields below are empty in a cluster that has nothing to rotate and has never rotated a key.
	users       map[string]auth.Entity
	quorum      cephmon.Quorum
	osds        []cephosd.OSD
	secrets     map[string]*corev1.Secret
	deployments map[string]*appsv1.Deployment
	// pods are keyed by the Secrets that they mount.
	pods map[string][]*corev1.Pod
	// unadopted names the daemon Deployments that are still Rook's. It is read only if a rotation is due.
	unadopted []string
	// gatewayStops holds the budget's answers for the NVMe-oF users whose key is retired.
	gatewayStops map[string]budget.Answer
}

// New implements kit.Controller.
func (*Controller) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller.
func (c *Controller) Observe(ctx context.Context, cl *cephv1.CephCluster) (s Observed, err error) {
	s.cluster, err = c.Open(ctx, cl)
	if err != nil {
		return s, err
	}
	if !s.cluster.Bootstrapped {
		return s, nil
	}
	s.status = currentStatus(s.cluster)
	if s.rotation, s.record, err = cephx.RotationRecord.Read(ctx, c.Cache, cl.Namespace); err != nil {
		return s, err
	}
	osdKeyrings, err := kube.List(ctx, c.Cache, &corev1.SecretList{}, client.InNamespace(cl.Namespace),
		client.MatchingLabels{"app": osdspec.KeyringApp}, client.Limit(1))
	if err != nil {
		return s, err
	}
	neverRotated := s.record == nil && len(osdKeyrings.Items) == 0
	nothingToRotate := neverRotated && !s.due() && !cephx.Enabled(s.spec().RBDMirrorPeer)
	if nothingToRotate || isNew(s.cluster) {
		return s, nil
	}
	if err := s.readObjects(ctx, c.Cache); err != nil {
		return s, err
	}
	if err := s.readUnadopted(ctx, c.Live); err != nil {
		return s, err
	}
	err = s.readCeph(ctx)
	if err == nil {
		err = s.readPods(ctx, c.Live)
	}
	if err == nil {
		s.askForGateways(ctx, c.Budget(ctx, cl, s.cluster.Ceph))
	}
	if _, unreachable := errors.AsType[*ceph.UnreachableError](err); unreachable {
		err = kit.Waiting(kit.Wait{Reason: access.ReasonNoMons, Message: "keys wait for the mons: " + err.Error(), For: poll})
	}
	return s, err
}

func (s *Observed) spec() cephv1.ClusterCephxConfig { return s.cluster.Object.Spec.Security.CephX }

func (s *Observed) readCeph(ctx context.Context) error {
	// The shared reply is the one that the daemons' controllers see when the plan wakes them.
	list, err := auth.RecentExport(ctx, s.cluster.Recent())
	if err != nil {
		return err
	}
	s.users = map[string]auth.Entity{}
	for _, e := range list {
		s.users[e.Name] = e
	}
	if s.users[monUser], err = auth.New(s.cluster.Ceph).Get(ctx, monUser); err != nil {
		return err
	}
	if s.quorum, err = cephmon.New(s.cluster.Ceph).QuorumStatus(ctx); err != nil {
		return err
	}
	osdmap, err := cephosd.Recent(ctx, s.cluster.Recent())
	s.osds = osdmap.OSDs
	return err
}

func (s *Observed) readObjects(ctx context.Context, cache client.Reader) error {
	secrets := &corev1.SecretList{}
	deployments := &appsv1.DeploymentList{}
	for _, list := range []client.ObjectList{secrets, deployments} {
		if _, err := kube.List(ctx, cache, list, client.InNamespace(s.cluster.Pods.Namespace)); err != nil {
			return err
		}
	}
	s.secrets = map[string]*corev1.Secret{}
	s.deployments = map[string]*appsv1.Deployment{}
	s.pods = map[string][]*corev1.Pod{}
	for i := range secrets.Items {
		if secret := &secrets.Items[i]; isKeyring(secret.Name) {
			s.secrets[secret.Name] = secret
		}
	}
	for i := range deployments.Items {
		s.deployments[deployments.Items[i].Name] = &deployments.Items[i]
	}
	return nil
}

// readUnadopted finds the daemons that the cache lacks. A rotation would revoke the admin and mon keys
// without restarting them, and would report their own keys as rotated.
func (s *Observed) readUnadopted(ctx context.Context, live client.Reader) error {
	selector, err := labels.Parse("rook_cluster,ceph_daemon_id,!" + names.OwnedLabel)
	if err != nil {
		return err
	}
	if !s.due() {
		return nil
	}
	list, err := kube.List(ctx, live, &appsv1.DeploymentList{}, client.InNamespace(s.cluster.Pods.Namespace), client.MatchingLabelsSelector{Selector: selector})
	if err != nil {
		return err
	}
	for i := range list.Items {
		s.unadopted = append(s.unadopted, list.Items[i].Name)
	}
	return nil
}

// readPods reads the pods of the users that are being rotated. An old key that no pod mounts is revoked, so the
// read must be live and must come after that of the Secrets. Cached pods also lack their volumes.
func (s *Observed) readPods(ctx context.Context, live client.Reader) error {
	active := sets.New[group]()
	for name, secret := range s.secretsByUser() {
		if secret == nil {
			continue
		}
		e := s.users[name]
		bootstrapKeyRetired := secret.Name == osdspec.BootstrapSecret && s.rotation.Retired.Has(e.Key)
		if !e.PendingKey.IsZero() || bootstrapKeyRetired {
			active.Insert(groupOf(name))
		}
	}
	if len(active) == 0 {
		return nil
	}
	query := "rook_cluster,app!=" + osdspec.App
	if !active.HasAny(crashCollectors, exporters) {
		query += ",app!=" + nodespec.CrashApp + ",app!=" + nodespec.ExporterApp
	}
	selector, err := labels.Parse(query)
	if err != nil {
		return err
	}
	pods, err := kube.List(ctx, live, &corev1.PodList{}, client.InNamespace(s.cluster.Pods.Namespace), client.MatchingLabelsSelector{Selector: selector})
	if err != nil {
		return err
	}
	for i := range pods.Items {
		for _, name := range mountedSecrets(&pods.Items[i]) {
			s.pods[name] = append(s.pods[name], &pods.Items[i])
		}
	}
	return nil
}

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

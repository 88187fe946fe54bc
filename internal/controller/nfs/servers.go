package nfs

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/budget"
	"github.com/castellan-storage/castellan/internal/ceph/ganesha"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/daemons"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/storage/pools"
	"github.com/castellan-storage/castellan/internal/validate/refusal"
)

// kerberosObject is where Rook keeps the Kerberos settings. If the index includes it, it stays in use,
// because only the mgr may edit the index.
const kerberosObject = "kerberos"

var principalName = regexp.MustCompile(`PrincipalName\s*=\s*"?([^";\s]+)`)

// principalOf returns the PrincipalName in Ganesha's Kerberos settings, or "".
func principalOf(block string) string {
	if m := principalName.FindStringSubmatch(block); m != nil {
		return m[1]
	}
	return ""
}

// ids returns the servers to run: those of the spec, and those that volumes still mount from.
func (s *state) ids() []string {
	return append(daemons.Letters(min(s.NFS.Spec.Server.Active, refusal.MaxNFSServers)), s.mounted...)
}

// observeMountedServers finds the servers that have left the spec, because spec.server.active was lowered, but that volumes
// still mount from. It sets mounted and serverInUse.
func (c *controller) observeMountedServers(ctx context.Context, observed *state, cluster access.Cluster) error {
	for _, id := range daemons.Letters(refusal.MaxNFSServers) {
		_, isMember := observed.members[observed.NodeID(id)]
		if !isMember || slices.Contains(observed.ids(), id) {
			continue
		}

		service, err := kube.Lookup[corev1.Service](ctx, c.reader.Live, kit.Key{Namespace: observed.NFS.Namespace, Name: observed.Name(id)})
		if err != nil {
			return err
		}
		volumes, err := child.Consumers(c.reader, cluster).Find(ctx, observed.addressesOf(id, service)...)
		if err != nil {
			return err
		}
		if len(volumes) > 0 {
			observed.mounted = append(observed.mounted, id)
			observed.serverInUse = volumes.WaitToEdit("spec.server.active", "remove server "+id)
		}
	}
	return nil
}

// observePool reads the pool .nfs and the servers' objects in it. If the pool may have to be created or released, it looks
// for a CephBlockPool that defines it.
func (c *controller) observePool(ctx context.Context, observed *state, cluster access.Cluster) (err error) {
	observed.pools, err = pools.ObserveLayout(ctx, cluster.Ceph, cluster.Object)
	if err != nil {
		return err
	}
	deleting := observed.NFS.DeletionTimestamp != nil
	observed.pools.Releasing = deleting

	detail, exists := observed.pools.Pool(ganesha.Pool)
	if !exists || deleting {
		list, err := kube.List(ctx, c.reader.Live, &cephv1.CephBlockPoolList{}, client.InNamespace(observed.NFS.Namespace))
		if err != nil {
			return err
		}
		for i := range list.Items {
			if list.Items[i].PoolName() == ganesha.Pool {
				observed.poolOwner = list.Items[i].Name
			}
		}
	}
	if !exists {
		return nil
	}

	observed.pool = &detail
	nfsCluster := observed.Ganesha()
	if observed.index, err = nfsCluster.Read(ctx, cluster.Objects, nfsCluster.Index()); err != nil {
		return err
	}
	if observed.members, err = nfsCluster.Members(ctx, cluster.Objects); err != nil {
		return err
	}

	observed.KerberosInRADOS = bytes.Contains(observed.index, []byte(nfsCluster.URL(kerberosObject)))
	if observed.KerberosInRADOS {
		observed.kerberos, err = nfsCluster.Read(ctx, cluster.Objects, kerberosObject)
	}
	return err
}

// observeLoss sets lossWait. The pool holds all exports, and only those in the spec could be created again.
func (c *controller) observeLoss(ctx context.Context, observed *state, cluster access.Cluster) (err error) {
	wasReady := observed.NFS.Status.ObservedGeneration > 0
	lost := observed.pools.Lost(ganesha.Pool, pools.Evidence{Existed: wasReady})
	observed.lossWait, err = child.ReportLoss(ctx, c.reader, cluster, observed.NFS, lost, observed.places()...)
	return err
}

// planPrerequisites plans what must be in place before a server starts. The plan has a wait until everything is.
func (s *state) planPrerequisites() (plan kit.Plan) {
	step := func(action kit.Action) {
		plan.Do = append(plan.Do, action)
		plan.Await(&kit.Wait{Reason: ReasonProvisioning, Message: action.String(), For: time.Second})
	}
	nfsCluster := s.Ganesha()

	// Each case relies on those above it, so one step is taken in each reconcile.
	switch {
	case s.invalid != nil:
		return child.Invalid(s.invalid)
	case s.lossWait != nil:
		plan.Wait = s.lossWait
	case s.pool == nil && s.poolOwner != "":
		plan.Wait = &kit.Wait{Reason: ReasonNoPool, Message: "CephBlockPool " + s.poolOwner + " has not created pool " + ganesha.Pool, For: time.Second}
	case s.pool == nil:
		// One PG is enough for a few small objects, and becomes active soonest.
		step(pools.Create{Change: pool.Create(pool.Spec{Name: ganesha.Pool, Type: "replicated", PGNum: 1, PGNumMin: 1})})
	case s.pool.Type != pool.TypeReplicated:
		plan.Wait = child.Blocked(ReasonNoPool, "pool "+ganesha.Pool+" is erasure coded", advice.Do("replace it with a replicated pool"))
	case len(s.pool.Applications) == 0:
		step(pool.EnableApplication(ganesha.Pool, ganesha.Module, false))
	case s.index == nil:
		step(nfsCluster.Write(nfsCluster.Index(), nil))
	case s.members == nil:
		step(nfsCluster.CreateGrace())
	case s.KerberosInRADOS && principalOf(string(s.kerberos)) != principalOf(s.KerberosBlock()):
		step(nfsCluster.Write(kerberosObject, []byte(s.KerberosBlock())))
	default:
		plan.Do = s.pools.ProtectShared(ganesha.Pool)

		// A server that leaves the host network needs a cluster IP. That field is immutable, so its headless Service is replaced.
		for _, id := range s.ids() {
			if svc := s.services[id]; headless(svc) && !s.HostNetwork() {
				step(kit.Delete{Object: svc})
			}
		}
	}
	return plan
}

func headless(svc *corev1.Service) bool {
	return svc != nil && svc.Spec.ClusterIP == corev1.ClusterIPNone
}

func (c *controller) observeServices(ctx context.Context, observed *state, _ access.Cluster) (err error) {
	observed.services = map[string]*corev1.Service{}
	for _, id := range observed.ids() {
		key := kit.Key{Namespace: observed.NFS.Namespace, Name: observed.Name(id)}
		if observed.services[id], err = kube.Lookup[corev1.Service](ctx, kube.CacheFirst(c.reader.Cache, c.reader.Live), key); err != nil {
			return err
		}
	}
	return nil
}

// observeServers describes the desired servers to package daemons, which creates, updates and removes them.
// It does nothing while a prerequisite is missing, unless the servers are being removed.
func (c *controller) observeServers(ctx context.Context, observed *state, cluster access.Cluster) (err error) {
	if !observed.removing() && observed.planPrerequisites().Wait != nil {
		return nil
	}

	// Package daemons gets all members of the grace database, so that it removes those that have no server. Such a member
	// keeps all servers from starting, and `ganesha-rados-grace remove` can leave one.
	var registered []string
	for node := range observed.members {
		if id, ok := strings.CutPrefix(node, observed.NodeID("")); ok {
			registered = append(registered, id)
		}
	}

	observed.servers, err = daemons.Observe(ctx, c.reader, cluster, daemons.Set{
		Type:          names.NFS,
		ServesClients: true,
		Owner:         observed.NFS,
		Labels:        observed.Labels(),
		IDLabel:       IDLabel,
		IDs:           observed.ids(),
		Remove:        observed.removing(),
		User:          observed.User,
		Deployment:    observed.Deployment,
		Registered:    registered,
		Register:      observed.addGraceMember,
		Unregister:    observed.removeGraceMember,
		MayStop: func(ctx context.Context, request budget.Request) (budget.Answer, error) {
			refusal, err := c.mayStop(ctx, observed, request.Daemons)
			return budget.Answer{Refusal: refusal}, err
		},
		Objects: func(id string) []kit.Object {
			// A cluster IP survives a move to the host network, because clients have mounted it.
			hasClusterIP := observed.services[id] != nil && !headless(observed.services[id])
			return []kit.Object{observed.ConfigMap(id), observed.Service(id, observed.HostNetwork() && !hasClusterIP)}
		},
	})
	return err
}

// addGraceMember adds a server to the grace database, unless it is a member.
func (s *state) addGraceMember(id string) []kit.Action {
	if _, member := s.members[s.NodeID(id)]; member {
		return nil
	}
	return []kit.Action{s.Ganesha().AddMember(s.NodeID(id))}
}

// removeGraceMember removes a server from the grace database, if it is a member.
func (s *state) removeGraceMember(id string) []kit.Action {
	if _, member := s.members[s.NodeID(id)]; !member {
		return nil
	}
	return []kit.Action{s.Ganesha().RemoveMember(s.NodeID(id))}
}

// mayStop refuses a restart while another server is down: a starting server waits until all members of
// the grace database enforce the grace period, which a dead one never does.
func (c *controller) mayStop(ctx context.Context, observed *state, stopping []string) (*kit.Wait, error) {
	for _, id := range observed.ids() {
		server, err := kube.Lookup[appsv1.Deployment](ctx, c.reader.Live, kit.Key{Namespace: observed.NFS.Namespace, Name: observed.Name(id)})
		if err != nil {
			return nil, err
		}

		down := server == nil || !kube.RolledOut(server)
		if down && !slices.Contains(stopping, id) {
			return &kit.Wait{
				Reason:  ReasonServerDown,
				Message: fmt.Sprintf("server %s could not start again while server %s is down", kit.Few(stopping), id),
				Remedy:  advice.Do("repair Deployment %s", observed.Name(id)),
				For:     5 * time.Second,
			}, nil
		}
	}
	return c.awaitMDSs(ctx, observed)
}

// awaitMDSs keeps the servers from restarting until the MDSs are updated. If an MDS rank fails over while a server is down,
// the new MDS waits for that server's CephFS session, which stalls all clients of the filesystem. The MDS of 20.2.4 may
// then also deny that session to the restarted server, and Ganesha starts without the export.
func (c *controller) awaitMDSs(ctx context.Context, observed *state) (*kit.Wait, error) {
	list, err := kube.List(ctx, c.reader.Live, &appsv1.DeploymentList{},
		client.InNamespace(observed.NFS.Namespace), client.MatchingLabels{"app": names.MDS.App()})
	if err != nil {
		return nil, err
	}

	for i := range list.Items {
		mds := &list.Items[i]
		if kube.Skipped(mds) {
			continue
		}
		if rollout.Stopped(mds) || mds.Labels[names.CephVersionLabel] != observed.Cluster.CephVersion {
			message := "the servers restart once the MDSs of filesystem " + mds.Labels[names.FilesystemLabel] + " are updated"
			return &kit.Wait{Reason: rollout.ReasonOrder, Message: message, For: 2 * time.Second}, nil
		}
	}
	return nil, nil
}

// observeSessionIDs finds the servers that need the setting oldSessionIDs: those that are being upgraded to Ceph 20, and those
// that have the setting from such an upgrade. The Ceph version stands in for Ganesha's, which is unknown: Debian pairs
// Ceph 20 with Ganesha 9. A wrong guess does no harm to Ganesha 5.9, which logs the option as unknown and starts.
func (c *controller) observeSessionIDs(ctx context.Context, observed *state, _ access.Cluster) error {
	observed.OldSessionIDs = map[string]bool{}
	target, _ := release.ParseLabel(observed.Cluster.CephVersion)
	for _, id := range observed.ids() {
		key := kit.Key{Namespace: observed.NFS.Namespace, Name: observed.Name(id)}
		server, err := kube.Lookup[appsv1.Deployment](ctx, kube.CacheFirst(c.reader.Cache, c.reader.Live), key)
		if err != nil {
			return err
		}
		if server != nil {
			running := rollout.VersionOf(server)
			upgraded := !running.IsZero() && running.Major < 20 && target.Major >= 20 && observed.NFS.Spec.Server.Image == ""
			observed.OldSessionIDs[id] = upgraded || server.Spec.Template.Annotations[oldSessionIDsAnnotation] != ""
		}
	}
	return nil
}

// observeLostPods finds the pods on unreachable nodes, which are deleted by force. It adds no delay to a pod's termination grace
// period, because clients hang until the replacement runs. Should a lost pod still run, the replacement ends its CephFS sessions.
func (c *controller) observeLostPods(ctx context.Context, observed *state, _ access.Cluster) error {
	list, err := kube.List(ctx, c.reader.Cache, &corev1.PodList{}, client.InNamespace(observed.NFS.Namespace), client.MatchingLabels(observed.Labels()))
	if err != nil {
		return err
	}
	observed.lost, err = daemons.ObserveLostPods(ctx, c.reader, list.Items, 0)
	return err
}

// observeSources checks the Secrets and ConfigMaps of spec.security, and sets invalid if a pod could not mount one.
// No server is thus stopped for a replacement that cannot start.
func (c *controller) observeSources(ctx context.Context, observed *state, _ access.Cluster) error {
	for _, source := range Sources(observed.NFS) {
		problem, err := c.sourceProblem(ctx, observed.NFS.Namespace, source)
		if err != nil {
			return err
		}
		if problem != "" {
			observed.invalid = cmp.Or(observed.invalid, child.NotFound(source.Field, "%s", problem))
		}
	}
	return nil
}

// sourceProblem returns why a pod could not mount a Secret or ConfigMap that is not optional, or "".
func (c *controller) sourceProblem(ctx context.Context, namespace string, source Source) (problem string, err error) {
	var (
		secret    corev1.Secret
		configMap corev1.ConfigMap
		obj       kit.Object
		name      string
		items     []corev1.KeyToPath
		found     bool
	)
	volume := source.Volume
	switch {
	case volume.Secret != nil && !ptr.Deref(volume.Secret.Optional, false):
		obj = &secret
		name = volume.Secret.SecretName
		items = volume.Secret.Items
	case volume.ConfigMap != nil && !ptr.Deref(volume.ConfigMap.Optional, false):
		obj = &configMap
		name = volume.ConfigMap.Name
		items = volume.ConfigMap.Items
	default:
		return "", nil
	}

	// No object can have an invalid name, so that is reported as missing without a query.
	if len(validation.IsDNS1123Subdomain(name)) == 0 {
		found, err = kube.Get(ctx, c.reader.Live, kit.Key{Namespace: namespace, Name: name}, obj)
	}
	if !found {
		return fmt.Sprintf("%s %q does not exist", kit.KindOf(obj), name), err
	}

	// The volume must have every key that its items name, and the file that the pod mounts from it, if any. Without items,
	// each key is a file. With items, only their paths are.
	keys := sets.KeySet(secret.Data).Union(sets.KeySet(configMap.Data)).Union(sets.KeySet(configMap.BinaryData))
	file := source.Mount.SubPath
	hasFile := file == "" || (len(items) == 0 && keys.Has(file))
	for _, item := range items {
		if !keys.Has(item.Key) {
			return fmt.Sprintf("%s has no key %q", kit.Name(obj), item.Key), nil
		}
		hasFile = hasFile || item.Path == file
	}
	if !hasFile {
		return kit.Name(obj) + " provides no file " + file, nil
	}
	return "", nil
}

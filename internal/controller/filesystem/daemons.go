package filesystem

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/child"
	"github.com/castellan-storage/castellan/internal/cluster/keyring"
	"github.com/castellan-storage/castellan/internal/controller/filesystem/spec"
	"github.com/castellan-storage/castellan/internal/diagnose"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/rollout"
)

// mdsState is the observed state of a filesystem's MDS daemons. Maps are keyed by daemon ID.
type mdsState struct {
	// ids are the daemons that exist or are to be created. Their letters can have gaps, because
	// scaling down removes standbys, whatever their names.
	ids         []string
	deployments map[string]*appsv1.Deployment
	pods        map[string][]corev1.Pod
	secrets     []corev1.Secret
	hasBudget   bool
	keys        cephx.Keys
	users       map[string]auth.Entity
	mds         map[string]fs.MDS

	rollout rollout.State
	// asked holds the daemons that the rollout is ready to restart.
	asked []string
	// otherVersion and acceptedVersion tell which Ceph versions the daemons have during a rollout.
	otherVersion, acceptedVersion bool
}

func (c *controller) observeDaemons(ctx context.Context, f *cephv1.CephFilesystem, cluster access.Cluster, s *state) error {
	from, count := c.reader.Cache, f.Spec.MetadataServer.DaemonCount()
	if err := s.readObjects(ctx, from, f); err != nil {
		return err
	}
	// The cache lags, and lacks the objects of a former operator.
	complete := len(s.deployments) == count
	for id := range s.mds {
		complete = complete && (s.deployments[id] != nil || spec.Index(f.Name, id) < 0)
	}
	if !complete || deleting(f) {
		if err := s.readObjects(ctx, c.reader.Live, f); err != nil {
			return err
		}
	}
	s.ids = slices.SortedFunc(maps.Keys(s.deployments), func(a, b string) int { return spec.Index(f.Name, a) - spec.Index(f.Name, b) })
	s.growTo(f, count)
	pods, err := kube.List(ctx, from, &corev1.PodList{}, client.InNamespace(f.Namespace), client.MatchingLabels(spec.Labels(f)))
	if err != nil {
		return err
	}
	s.pods, s.users = map[string][]corev1.Pod{}, map[string]auth.Entity{}
	for _, pod := range pods.Items {
		id := pod.Labels[spec.IDLabel]
		s.pods[id] = append(s.pods[id], pod)
	}
	s.keys, err = c.reader.DaemonKeys(ctx, cluster.Object, cluster.Recent())
	for _, e := range s.keys.Entities {
		if id, ok := strings.CutPrefix(e.Name, "mds."); ok {
			s.users[id] = e
		}
	}
	return err
}

func (d *mdsState) readObjects(ctx context.Context, from client.Reader, f *cephv1.CephFilesystem) error {
	own := []client.ListOption{client.InNamespace(f.Namespace), client.MatchingLabels(spec.Labels(f))}
	list, err := kube.List(ctx, from, &appsv1.DeploymentList{}, own...)
	if err != nil {
		return err
	}
	d.deployments = map[string]*appsv1.Deployment{}
	for i := range list.Items {
		if dep := &list.Items[i]; dep.Name == spec.Name(dep.Labels[spec.IDLabel]) {
			d.deployments[dep.Labels[spec.IDLabel]] = dep
		}
	}
	secrets, err := kube.List(ctx, from, &corev1.SecretList{}, own...)
	if err != nil {
		return err
	}
	d.secrets = secrets.Items
	d.hasBudget, err = kube.Get(ctx, from, kit.Key{Namespace: f.Namespace, Name: spec.Name(f.Name)}, &policyv1.PodDisruptionBudget{})
	return err
}

// growTo adds the lowest free IDs until there are count.
func (d *mdsState) growTo(f *cephv1.CephFilesystem, count int) {
	for i := 0; len(d.ids) < count; i++ {
		if id := spec.ID(f.Name, i); !slices.Contains(d.ids, id) {
			d.ids = append(d.ids, id)
		}
	}
}

// byRole splits the daemons into those without and with a rank.
func (d *mdsState) byRole() (spares, holders []string) {
	for _, id := range d.ids {
		if d.mds[id].HoldsRank() {
			holders = append(holders, id)
		} else {
			spares = append(spares, id)
		}
	}
	return spares, holders
}

func validateServer(f *cephv1.CephFilesystem) error {
	m := &f.Spec.MetadataServer
	for _, name := range slices.Sorted(maps.Keys(m.Resources.Limits)) {
		if limit := m.Resources.Limits[name]; limit.Cmp(m.Resources.Requests[name]) < 0 {
			return kit.Terminal("spec.metadataServer.resources", "the %s limit is below the request", name)
		}
	}
	if m.ActiveStandby && m.Standbys() < int(m.ActiveCount) {
		return kit.Terminal("spec.metadataServer.standbyCount", "must be at least activeCount (%d) with activeStandby, because a standby-replay daemon covers only one rank", m.ActiveCount)
	}
	return nil
}

// planDaemons plans the daemons of an existing filesystem. Its actions are independent of each other.
func (s *state) planDaemons(f *cephv1.CephFilesystem, cluster access.Cluster) kit.Plan {
	if err := cmp.Or(validateServer(f), child.CheckPods(cluster.Settings.Children, &f.Spec)); err != nil {
		return child.Invalid(err)
	}
	p := s.planLeftovers(s.ids)
	var users []keyring.User
	for _, id := range s.ids {
		users = append(users, spec.User(id))
		if user, ok := s.users[id]; ok {
			p.Apply = append(p.Apply, spec.Secret(cluster.Pods, f, id, user.Key))
		}
	}
	_, ensure := keyring.Plan(cluster.Pods, slices.Collect(maps.Values(s.users)), users)
	p.Do = append(p.Do, ensure...)
	if budget := spec.Budget(cluster.Pods, f); cluster.Object.Spec.DisruptionManagement.ManagePodBudgets && f.Spec.MetadataServer.DaemonCount() > 1 {
		p.Apply = append(p.Apply, budget)
	} else if s.hasBudget {
		p.Delete = append(p.Delete, budget)
	}
	return kit.Join(p, s.planUpdate(f, cluster))
}

// surplus returns the next daemon to remove, or "". It never holds a rank.
func (s *state) surplus(f *cephv1.CephFilesystem) string {
	mds, m := &f.Spec.MetadataServer, s.fs.MDSMap
	spares, holders := s.byRole()
	if len(s.ids) <= mds.DaemonCount() || len(spares) == 1 && slices.ContainsFunc(holders, s.outdated) {
		return ""
	}
	settled := m.Serving() && len(m.In) <= int(mds.ActiveCount)
	for _, expendable := range []func(string) bool{
		func(id string) bool { return !s.mds[id].Up() && (settled || s.problem(id) != "") },
		func(id string) bool { return settled && s.outdated(id) },
		func(id string) bool { return settled && s.mds[id].State == fs.Standby },
		func(string) bool { return settled },
	} {
		for _, id := range slices.Backward(spares) {
			if dep := s.deployments[id]; dep != nil && !kube.Skipped(dep) && expendable(id) {
				return id
			}
		}
	}
	return ""
}

// planLeftovers plans the next step of cleaning up after each removed daemon. The Secret goes last,
// because it shows that the Ceph user is ours.
func (s *state) planLeftovers(keep []string) (p kit.Plan) {
	for i := range s.secrets {
		id := s.secrets[i].Labels[spec.IDLabel]
		_, hasUser := s.users[id]
		switch who := spec.User(id); {
		case s.secrets[i].Name != who.Secret || slices.Contains(keep, id) || s.deployments[id] != nil:
		case s.mds[id].Up():
			p.Await(waiting(ReasonMDSNotReady, "waiting for %s to stop", who.Entity))
		case s.option(id, "mds_join_fs") != "":
			p.Do = append(p.Do, config.Remove(who.Entity, "mds_join_fs"))
		case hasUser:
			p.Do = append(p.Do, kit.Confirmed{Check: daemonRemoved(id), Then: auth.Remove(who.Entity)})
		default:
			p.Delete = append(p.Delete, &s.secrets[i])
		}
	}
	return p
}

// daemonRemoved is the check that a daemon has no Deployment.
type daemonRemoved string

func (id daemonRemoved) String() string { return "mds." + string(id) + " has no Deployment" }

func (id daemonRemoved) confirm(ctx context.Context, live client.Reader, namespace string) (*kit.Wait, error) {
	if found, err := kube.Get(ctx, live, kit.Key{Namespace: namespace, Name: spec.Name(string(id))}, &appsv1.Deployment{}); !found {
		return nil, err
	}
	return waiting(ReasonMDSNotReady, "mds.%s has just been created", string(id)), nil
}

func (s *state) option(id, name string) string {
	for _, o := range s.pools.Config {
		if o.Name == name && o.Who() == "mds."+id {
			return o.Value
		}
	}
	return ""
}

// dropAdoptedCacheLimit removes the cache limit that Rook derived from a pod's memory and stored in
// Ceph, where it would override that of the next pod. Any other value is the user's.
func (s *state) dropAdoptedCacheLimit(f *cephv1.CephFilesystem, id string) []kit.Action {
	const name = "mds_cache_memory_limit"
	container := s.deployments[id].Spec.Template.Spec.Containers[0]
	for _, factors := range []cephv1.MetadataServerSpec{f.Spec.MetadataServer, {}} {
		factors.Resources = container.Resources
		if !slices.Contains(container.Args, spec.JoinFlag(f)) && s.option(id, name) == fmt.Sprint(factors.CacheMemoryLimit()) {
			return []kit.Action{config.Remove("mds."+id, name)}
		}
	}
	return nil
}

// problem returns why a daemon's pod does not run, or "" if it runs or is starting.
func (s *state) problem(id string) string {
	if dep := s.deployments[id]; dep != nil {
		return diagnose.Deployment(dep, s.pods[id])
	}
	return ""
}

// notReady returns nil if exactly the given number of ranks is active and all other daemons stand by.
func (s *state) notReady(f *cephv1.CephFilesystem, ranks int) *kit.Wait {
	m := s.fs.MDSMap
	if m.Offline() {
		return child.Blocked(ReasonOffline, "filesystem "+f.Name+" was taken offline in Ceph",
			fmt.Sprintf("when it is safe, run `ceph fs set %[1]s joinable true` or `ceph fs set %[1]s down false`", f.Name))
	}
	w := &kit.Wait{Reason: ReasonMDSNotReady, For: pollWaiting, Blocked: len(m.Damaged) > 0}
	var missing []string
	for _, id := range s.ids {
		dep, d := s.deployments[id], s.mds[id]
		if dep != nil && s.now.Sub(dep.CreationTimestamp.Time) < pollBlocked {
			w.For = pollStarting
		}
		switch problem := s.problem(id); {
		case problem != "":
			missing, w.Blocked = slices.Insert(missing, 0, "mds."+id+": "+problem), true
		case !d.Up():
			missing = append(missing, "mds."+id+" is not up")
		case d.FS != "" && d.FS != f.Name:
			missing = append(missing, "mds."+id+" stands in for filesystem "+d.FS)
		}
	}
	var parts []string
	for _, list := range [][]string{rankProblems(m, ranks), missing} {
		if len(list) > 0 {
			parts = append(parts, kit.Few(list))
		}
	}
	if len(parts) == 0 {
		return nil
	}
	if len(s.health) > 0 {
		parts = append(parts, "Ceph reports "+strings.Join(s.health, ", "))
	}
	if w.Message = strings.Join(parts, "; "); w.Blocked {
		w.For = pollBlocked
	}
	return w
}

func rankProblems(m fs.MDSMap, ranks int) (problems []string) {
	for rank := range max(ranks, len(m.In)) {
		var problem string
		switch d, held := m.Rank(rank); {
		case slices.Contains(m.Damaged, rank):
			problem = "is damaged"
		case !held:
			problem = "has no daemon"
		case !d.Up():
			problem = "is laggy on mds." + d.Name
		case d.State != fs.Active:
			problem = "is " + d.State + " on mds." + d.Name
		case rank >= ranks:
			problem = "has not stopped yet"
		default:
			continue
		}
		problems = append(problems, fmt.Sprintf("rank %d %s", rank, problem))
	}
	return problems
}

package why

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/health"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
)

// poolApplications is the application metadata of a pool, such as {"cephfs": {"data": "myfs"}}.
type poolApplications = map[string]map[string]string

// cephState is what one cluster says about itself.
type cephState struct {
	// failure, if set, explains why Ceph could not be asked. The fields below noQuorum are then empty or incomplete.
	failure *Finding
	// noQuorum means that the failure is in Ceph: its mons are stopped, or do not answer the operator.
	noQuorum bool

	// commander has no timeout.
	commander ceph.Commander
	status    status.Status
	checks    []health.Check
	// logError is set if Ceph's log could not be read. checks then lacks the slow requests of the last hour.
	logError  error
	crushTree osd.Tree
	// locations returns the CRUSH buckets above each OSD, by OSD ID and bucket type.
	locations func() map[int]map[string]string
	osdMap    osd.Map
	// osdMapAge is the age of the operator's copy of the map, or 0 if that is current. Its list of OSDs is always current.
	osdMapAge time.Duration
	rules     []crush.Rule
	// nodeByName and nodeByID index the buckets and OSDs of crushTree, including the stray OSDs.
	nodeByName map[string]osd.Node
	nodeByID   map[int]osd.Node
	// pgs returns at least the PGs that are not clean, or laggy.
	pgs   func() ([]pg.PG, error)
	fsmap func() (fs.Map, error)
	// image returns the size and the use of an RBD image. Both are zero if there is no such image.
	image func(pool, name string) (images.Usage, error)
}

// ceph returns what the Ceph cluster of a namespace says about itself. It asks once per inquiry, through the operator.
func (q *inquiry) ceph(namespace string) *cephState {
	if state, ok := q.cache["ceph "+namespace]; ok {
		return state.(*cephState)
	}

	f := newFinding("Ceph")
	// The state is cached before it is complete, because explaining a failure, such as the mons that are down, calls this
	// function again. Those calls get a placeholder, so that the real failure does not depend on itself.
	state := &cephState{failure: newFinding("Ceph").is(Unknown, "unreachable")}
	q.cache["ceph "+namespace] = state

	// The mons of a cluster that is stopped on purpose would only time out.
	if cl := q.cephCluster(namespace); downtime.Paused(cl) != nil {
		state.failure = stoppedCluster(cl)
		state.noQuorum = true
		return state
	}

	// Without the operator, Ceph cannot be asked, but Kubernetes still shows which daemons are down.
	operator, err := q.Connect(q.ctx, namespace)
	if err != nil {
		state.failure = f.is(Unknown, "%v", err).needs(slices.Concat(q.downDaemons(namespace, "mon"), q.downDaemons(namespace, "osd"))...)
		return state
	}
	q.closers = append(q.closers, operator.Close)

	commander := ceph.Func(func(ctx context.Context, to ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
		ctx, cancel := context.WithTimeout(ctx, remote.QuorumTimeout+time.Second)
		defer cancel()
		return ceph.Do(ctx, operator.Ceph(namespace), to, cmd.WithTimeout(remote.QuorumTimeout))
	})

	operator.AwaitOSDMap(q.ctx, namespace)
	state.status, err = status.New(commander).Status(q.ctx)
	state.noQuorum = ceph.Unreachable(err)
	if state.noQuorum {
		state.failure = q.lostQuorum(namespace, err)
		return state
	}

	state.commander = operator.Ceph(namespace)
	if err == nil {
		err = state.read(q.ctx, commander, operator, namespace)
	}
	state.failure = nil
	if err != nil {
		state.failure = f.is(Unknown, "%v", err)
		return state
	}

	var past []health.Check
	past, state.logError = q.pastSlowRequests(q.ctx, commander, state.status)
	state.checks = append(state.checks, past...)
	return state
}

// lostQuorum explains why the mons do not answer the operator, which has failed with err.
func (q *inquiry) lostQuorum(namespace string, err error) *Finding {
	if q.isExternal(namespace) {
		return q.unreachableProvider(namespace, err)
	}
	f := newFinding("Ceph").is(Problem, "the mons do not answer the operator")

	// The operator's cause replaces the mons that are down, whose pods only show its effects or may even look ready.
	concernsQuorum := func(r cephv1.Problem) bool { return r.Type == names.ComponentMon || r.Reason == access.ReasonLockedOut }
	if known := q.reported(namespace, hasCause, concernsQuorum); len(known) > 0 {
		return f.needs(known...)
	}

	// The usual remedies for a mon or a node that is gone, such as its removal, need a quorum.
	if len(q.outage(namespace, "mon").ids) > 1 {
		f.effect.tip = advice.Do("if most mons are gone for good, first restore the quorum").Guide("operations/mons.md")
	}
	if down := q.downDaemons(namespace, "mon"); len(down) > 0 {
		return f.needs(down...)
	}
	return f.is(Problem, "%s: %v", f.Message, err).
		suggest(advice.Do("open " + health.MonPorts + " between the mons' nodes and from the operator's pod to them, in firewalls and NetworkPolicies"))
}

// read fills in the health checks, the OSD map and the CRUSH map. s.status must be set.
func (s *cephState) read(ctx context.Context, commander ceph.Commander, operator *remote.Client, namespace string) (err error) {
	// Only the details of the health checks say what they are about.
	if len(s.status.Health.Checks) > 0 {
		s.status.Health, err = status.New(commander).HealthDetail(ctx)
		if err != nil {
			return err
		}
	}
	s.checks = health.Checks(s.status.Health)

	// An operator that holds no map yet must dump it, which can take many seconds, so this has no timeout of its own.
	held, err := operator.OSDMap(ctx, namespace)
	if err != nil {
		return err
	}
	s.osdMap = held.Map
	s.osdMapAge = held.Age

	s.rules, err = crush.New(commander).Rules(ctx)
	if err != nil {
		return err
	}

	tree := held.Tree
	s.crushTree = tree
	s.locations = sync.OnceValue(tree.Locations)
	s.nodeByName = map[string]osd.Node{}
	s.nodeByID = map[int]osd.Node{}
	for _, n := range slices.Concat(tree.Nodes, tree.Stray) {
		s.nodeByName[n.Name] = n
		s.nodeByID[n.ID] = n
	}

	// Only some subjects need these, so they are read on first use.
	s.fsmap = sync.OnceValues(func() (fs.Map, error) { return fs.New(commander).Dump(ctx) })
	s.image = imageReader(ctx, operator, namespace)
	s.pgs = sync.OnceValues(func() ([]pg.PG, error) {
		// The list of all PGs is large, but only it has those that are clean and yet serve no reads.
		if laggy, _ := s.status.PGMap.Except(func(state string) bool { return !pg.HasState(state, "laggy") }); laggy != "" {
			return pg.New(commander).Dump(ctx)
		}
		if s.status.PGMap.AllClean() {
			return nil, nil
		}
		return pg.New(commander).Unclean(ctx)
	})
	return nil
}

// imageReader returns cephState.image, which lists the images once, and reads only those that it is asked for. The reads hang
// while a PG serves no I/O, so each call is limited, and after a failure no other image is read.
func imageReader(ctx context.Context, operator *remote.Client, namespace string) func(pool, name string) (images.Usage, error) {
	list := sync.OnceValues(func() ([]images.Usage, error) {
		ctx, cancel := context.WithTimeout(ctx, remote.QuorumTimeout)
		defer cancel()
		return operator.Images(ctx, namespace)
	})

	var failure error
	return func(pool, name string) (usage images.Usage, _ error) {
		all, err := list()
		i := slices.IndexFunc(all, func(image images.Usage) bool { return image.Pool == pool && image.Name == name })
		if i < 0 || failure != nil {
			return usage, cmp.Or(err, failure)
		}

		ctx, cancel := context.WithTimeout(ctx, remote.QuorumTimeout)
		defer cancel()
		usage, failure = operator.Estimate(ctx, namespace, all[i])
		return usage, failure
	}
}

// outdatedMap says how old the OSD map is, or returns nil if it is current. Add it to each finding that uses more of
// the map than its list of OSDs.
func (s *cephState) outdatedMap() *Finding {
	if s.osdMapAge == 0 {
		return nil
	}
	return newNote("OSD map", "pools, flags and the OSDs' history are as of %s ago, because a dump keeps a mon busy", s.osdMapAge)
}

// osdsOf returns the IDs of the OSDs that a pool's rule can choose.
func (s *cephState) osdsOf(pool osd.Pool) map[string]bool {
	ids := map[string]bool{}
	var walk func(n osd.Node, class string)
	walk = func(n osd.Node, class string) {
		if n.Type == "osd" && (class == "" || n.DeviceClass == class) {
			ids[strconv.Itoa(n.ID)] = true
		}
		for _, child := range n.Children {
			walk(s.nodeByID[child], class)
		}
	}

	// A rule for a device class takes a shadow bucket, whose name is <bucket>~<class>.
	for _, rule := range s.rules {
		for _, step := range rule.Steps {
			root, class, _ := strings.Cut(step.ItemName, "~")
			if rule.ID == pool.CrushRule && step.Op == "take" {
				walk(s.nodeByName[root], class)
			}
		}
	}
	return ids
}

// outOSDs returns the IDs of the OSDs that are up but out.
func (s *cephState) outOSDs() []string {
	return s.upOSDs(func(n osd.Node) bool { return n.Reweight == 0 })
}

// weightlessOSDs returns the IDs of the OSDs that are up and have no CRUSH weight.
func (s *cephState) weightlessOSDs() []string {
	return s.upOSDs(func(n osd.Node) bool { return n.CrushWeight == 0 })
}

func (s *cephState) upOSDs(match func(osd.Node) bool) (ids []string) {
	for _, n := range s.crushTree.Nodes {
		if n.Status == "up" && match(n) {
			ids = append(ids, strconv.Itoa(n.ID))
		}
	}
	return ids
}

// outage lists the daemons of one type that are down or flapping, by ID. failures has the failed reads.
type outage struct {
	ids      []string
	failures []*Finding
}

// outage finds the daemons of a type that are down. It asks both Kubernetes and Ceph, because an OSD with too few peers left
// is marked down only after 15 minutes. In a large cluster that needs nearly all OSDs to fail, so the first maxListed
// Deployments are enough to show it.
func (q *inquiry) outage(namespace, kind string) outage {
	return q.memoized("outage "+namespace+"/"+kind, func() (o outage) {
		list := q.list[*appsv1.Deployment](&appsv1.DeploymentList{},
			client.InNamespace(namespace), client.MatchingLabels{"app": "rook-ceph-" + kind}, client.Limit(maxListed))
		o.failures = list.failures
		if list.truncated && q.ceph(namespace).failure != nil {
			o.failures = append(o.failures, newFinding(kind+" daemons").is(Unknown, "only the first %d were checked", len(list.items)))
		}

		for _, d := range list.items {
			id := d.Labels["ceph_daemon_id"]
			if d.Name == "rook-ceph-"+kind+"-"+id && (d.Status.ReadyReplicas == 0 || q.downInCeph(namespace, kind, id) != "") {
				o.ids = append(o.ids, id)
			}
		}

		// An OSD that Ceph reports as down may have no Deployment, or one beyond the end of the list.
		if kind == "osd" {
			for _, n := range q.ceph(namespace).nodeByName {
				if n.Status == "down" {
					o.ids = append(o.ids, strconv.Itoa(n.ID))
				}
			}
			o.ids = append(o.ids, q.flappingOSDs(namespace)...)
		}

		slices.Sort(o.ids)
		o.ids = slices.Compact(o.ids)
		return o
	})
}

// downDaemons explains the daemons of a type that are down.
func (q *inquiry) downDaemons(namespace, kind string) []*Finding {
	o := q.outage(namespace, kind)
	return append(q.daemons(namespace, kind, o.ids), o.failures...)
}

func (q *inquiry) daemons(namespace, kind string, ids []string) []*Finding {
	return explainFew(ids, func(id string) *Finding { return q.daemon(namespace, kind, id) })
}

// downInCeph returns a state such as "down" or "out of quorum" if Ceph considers a mon or OSD out of service. It returns ""
// if the daemon is in service, or Ceph does not answer.
func (q *inquiry) downInCeph(namespace, kind, id string) string {
	inCeph := q.ceph(namespace)
	switch {
	case inCeph.failure != nil:
		return ""
	case kind == "osd" && inCeph.nodeByName["osd."+id].Status != "up":
		return cmp.Or(inCeph.nodeByName["osd."+id].Status, "not in the OSD map")
	case kind == "mon" && !slices.Contains(inCeph.status.QuorumNames, id):
		return "out of quorum"
	}
	return ""
}

// daemon explains a daemon. If it runs, that includes what Ceph and the operator report about it.
func (q *inquiry) daemon(namespace, kind, id string) *Finding {
	f := q.daemonState(namespace, kind, id)
	if kind == "osd" {
		f = withDisks(f, q.cephCluster(namespace), id)
	}

	inCeph := q.ceph(namespace)
	if f.State == Problem {
		return f
	}
	f.needs(q.reported(namespace, about(f.Subject))...)
	if pod := q.daemonPod(namespace, kind, id); kind == "osd" && pod != nil {
		f.needs(asWarnings(q.reported(namespace, about("node/"+nodeOf(pod))))...)
	}

	// An earlier restart is not the cause of a present warning, and must not hide it.
	if pods := q.daemonPods(namespace, kind, id); f.State == OK && len(pods.items)+len(pods.failures) > 0 {
		f.needs(q.recentIncidents("it has not crashed or flapped", pods))
	}
	if inCeph.failure != nil {
		return f
	}

	if kind == "osd" {
		f.needs(inCeph.outdatedMap())
		if q.mgrProblem(namespace) != nil {
			f.needs(newFinding("health checks of OSDs").is(Unknown, "only a mgr knows them, and none answers"))
		}
	}
	return q.withChecks(f, namespace, inCeph.daemonSubject(kind, id))
}

// withDaemon adds, to the finding of a pod or Deployment that is OK, what Ceph and the operator report about its daemon.
func (q *inquiry) withDaemon(f *Finding, workload client.Object) *Finding {
	if f.State != OK {
		return f
	}

	withDependency := *f // a copy, because the daemon depends on f
	withDependency.DependsOn = slices.Clone(f.DependsOn)
	return withDependency.needs(q.troubledDaemon(workload))
}

// troubledDaemon explains the daemon of a pod or Deployment. It returns nil if there is none, or nothing to report.
func (q *inquiry) troubledDaemon(workload client.Object) *Finding {
	kind, ok := strings.CutPrefix(workload.GetLabels()["app"], "rook-ceph-")
	id := workload.GetLabels()["ceph_daemon_id"]
	if !ok || id == "" || !slices.Contains(daemonTypes(), kind) {
		return nil
	}
	return q.daemon(workload.GetNamespace(), kind, id).nilIfOK()
}

// daemonState explains whether a daemon runs and is in service.
func (q *inquiry) daemonState(namespace, kind, id string) *Finding {
	name := "rook-ceph-" + kind + "-" + id
	f := newFinding(kind + "." + id)
	deployment := q.deployment(namespace, name)
	inCeph := q.ceph(namespace)
	f.providerOwned = deployment.absent && q.isExternal(namespace)

	// A replacement stops its OSD on purpose, so the remedies below, which would bring the OSD back, must not be given.
	for _, r := range plugin.ReplacementsOf(q.cephCluster(namespace)) {
		if ceph.OSDName(r.ID) == f.Subject {
			return q.replacement(namespace, r)
		}
	}

	// The operator's cause comes first. A log says only that a mon cannot bind its old address, or that an OSD's disk is missing.
	state := q.downInCeph(namespace, kind, id)
	isDown := state != "" || deployment.State == Problem
	if known := q.reported(namespace, about(f.Subject), hasCause); isDown && len(known) > 0 {
		return f.is(Problem, "%s", cmp.Or(state, "not running")).needs(known...)
	}

	pod := q.daemonPod(namespace, kind, id)
	if pod != nil {
		f.title = podTitle(pod)

		// This comes before the present state, which changes every few seconds while an OSD is flapping.
		if flap := q.flappingNow(pod); flap != nil && q.node(nodeOf(pod), ignoreCordon).State == OK {
			return f.is(Problem, "%s", flap.Message).suggest(flap.Steps)
		}
	}

	node, inTree := inCeph.nodeByName[f.Subject]

	// The order matters. Kubernetes comes first, because a daemon that does not run explains whatever Ceph says about it. The
	// cases for each type of daemon come last, because they need an answer from Ceph.
	switch {
	case deployment.absent && !inTree:
		f.absent = true
		return f.is(Problem, "does not exist in namespace %s", namespace)
	case deployment.absent && state == "":
		return f.is(OK, "up, and not run by the operator")
	case deployment.absent:
		return f.is(Problem, "%s, and it has no Deployment", state).suggest(withoutDeployment(namespace, kind, id))

	case deployment.State == Problem:
		f.is(Problem, "%s", cmp.Or(state, "not running"))

	// The pod runs, so the rest is about what Ceph says.
	case state != "":
		q.markUnreachable(f.is(Problem, "%s, although its pod runs", state), namespace, kind, pod)
	case inCeph.noQuorum:
		f.needs(inCeph.failure)
	case inCeph.failure != nil:
		f.is(Unknown, "%s", inCeph.failure.Message)
	case kind == "mds":
		if fsmap, err := inCeph.fsmap(); err != nil {
			f.is(Unknown, "%v", err)
		} else if !fsmap.Daemons()[id].Up() {
			q.markUnreachable(f.is(Problem, "runs, but does not report to the mons"), namespace, kind, pod)
		} else {
			f.is(OK, "reports to the mons")
		}
	case kind == "mgr":
		if mgrs, err := mgr.New(inCeph.commander).Dump(q.ctx); err != nil {
			f.is(Unknown, "%v", err)
		} else if !mgrs.Runs(id) {
			q.markUnreachable(f.is(Problem, "runs, but is neither active nor a standby"), namespace, kind, pod)
		} else {
			f.is(OK, "is active or a standby")
		}
		f.needs(q.reported(namespace, ofType(names.ConditionMgrUnresponsive))...)
	case kind == "mon":
		f.is(OK, "in quorum")

	// What is left is an OSD that is up.
	case node.Reweight == 0:
		f.is(Warning, "up but out, so it gets no data").suggest(advice.Do("unless that is intended, mark it in").Plugin(namespace, "ceph osd in %s", id))
	case node.CrushWeight == 0:
		q.markWeightless(f, namespace, node.ID)
	}
	return f.needs(deployment)
}

// withoutDeployment returns the remedy for a daemon that Ceph knows, and that has no Deployment.
func withoutDeployment(namespace, kind, id string) advice.Remedy {
	if kind != "osd" {
		return advice.Do("the operator creates it, or says why not").Plugin(namespace, "status")
	}
	return advice.Do("attach its disk to a storage node").Then("if the disk is gone for good, remove the OSD").Plugin(namespace, "osd remove %s", id)
}

// markUnreachable completes f for a daemon whose pod runs, although Ceph considers it down. pod may be nil.
func (q *inquiry) markUnreachable(f *Finding, namespace, kind string, pod *corev1.Pod) {
	if kind == "osd" && slices.Contains(q.ceph(namespace).osdMap.FlagsSet, "noup") {
		f.suggest(advice.Do("the flag noup keeps it down").Plugin(namespace, "ceph osd unset noup"))
		return
	}

	f.transient = true
	if pod == nil {
		return
	}
	if running := mainContainer(pod).State.Running; running != nil && q.Now().Sub(running.StartedAt.Time) < startTime {
		f.InProgress = true
		return
	}

	var ports advice.Text = health.MonPorts
	if kind == "osd" {
		ports = health.OSDPorts
	}
	f.suggest(networkRemedy(nodeOf(pod), ports))
}

// markWeightless completes f for an OSD whose CRUSH weight is 0. The usual weight is the size in TiB.
func (q *inquiry) markWeightless(f *Finding, namespace string, id int) {
	f.is(Warning, "has the CRUSH weight 0, so it gets no data")
	usage := q.memoized("osd df "+namespace, func() []osd.NodeUsage {
		df, err := osd.New(q.ceph(namespace).commander).DF(q.ctx)
		f.needs(failedRead("sizes of the OSDs", err))
		return df.Nodes
	})

	for _, n := range usage {
		if n.ID == id && n.KB > 0 {
			f.suggest(advice.Do("unless that is intended, give it its size in TiB").
				Plugin(namespace, "ceph osd crush reweight osd.%d %.4f", id, float64(n.KB)/(1<<30)))
		}
	}
}

// cephAnswers reports whether the operator has ever reached the Ceph of a namespace, and does so now.
func (q *inquiry) cephAnswers(namespace string) bool {
	return hasAnswered(q.cephCluster(namespace)) && q.ceph(namespace).failure == nil
}

// mgrAnswers reports whether Ceph answers, and has a mgr that does.
func (q *inquiry) mgrAnswers(namespace string) bool {
	return q.ceph(namespace).failure == nil && q.mgrProblem(namespace) == nil
}

// mgrProblem returns a problem if no mgr is active and answers, or else nil.
func (q *inquiry) mgrProblem(namespace string) *Finding {
	if unresponsive := q.reported(namespace, ofType(names.ConditionMgrUnresponsive)); len(unresponsive) > 0 {
		return unresponsive[0]
	}
	if c := q.ceph(namespace); c.failure != nil || c.status.MgrMap.Available {
		return nil
	}
	return q.newCephFinding(namespace, "mgr").is(Problem, "none is active").
		suggest(advice.Do("a standby takes over within a minute; if none does, restart the mgrs").Kubectl(namespace, "delete pod -l app=rook-ceph-mgr")).
		needs(q.downDaemons(namespace, "mgr")...)
}

// offlineFilesystems returns a problem for each filesystem that has no MDS, except the one named own. Those matter to all
// filesystems: the mgr's volumes module runs one command at a time, and a command for an offline filesystem hangs for
// minutes.
func (q *inquiry) offlineFilesystems(namespace, own string) (findings []*Finding) {
	inCeph := q.ceph(namespace)
	if inCeph.failure != nil {
		return nil
	}

	fsmap, err := inCeph.fsmap()
	if err != nil {
		return []*Finding{failedRead("filesystems", err)}
	}

	for _, other := range fsmap.Filesystems {
		mdsMap := other.MDSMap
		if mdsMap.FSName == own || len(mdsMap.Up) > 0 || (mdsMap.NeverServed() && !mdsMap.Offline()) {
			continue
		}

		f := q.newCephFinding(namespace, "filesystem "+mdsMap.FSName).
			is(Problem, "is offline; requests for its volumes hang the mgr's volumes module for all filesystems")
		if _, found := q.get("CephFilesystem", namespace, mdsMap.FSName, &cephv1.CephFilesystem{}); found {
			f.suggest(advice.Do("find the cause").Plugin(namespace, "why cephfilesystem/%s", mdsMap.FSName))
		}
		findings = append(findings, f.suggest(advice.Do("apply CephFilesystem %s again, and delete its volumes before you delete it", mdsMap.FSName)))
	}
	return findings
}

package recovery

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	monspec "github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
)

// MonRepair holds the arguments of restore-quorum and rebuild.
type MonRepair struct {
	// Mon is the mon to keep. A rebuild chooses one if it is "".
	Mon     string `json:"mon"`
	Rebuild bool   `json:"rebuild,omitempty"`
	// Node moves the rebuilt mon. Skip lists the OSDs that a rebuild does without.
	Node    string `json:"node,omitempty"`
	Skip    []int  `json:"skip,omitempty"`
	Confirm string `json:"-"`
	// Backup, if set, gives a rebuild Ceph's users, settings and dm-crypt keys.
	Backup *backup.Archive `json:"-"`
}

// progress is the saved state of a repair.
type progress struct {
	MonRepair
	// Stamp is the start in Unix milliseconds, and Step the name of the step to run.
	Stamp int64  `json:"stamp"`
	Step  string `json:"step"`
	// Address is set if the node of a mon on the host network has got a new one.
	Address netip.Addr `json:"address,omitzero"`
	// Epoch is that of the OSD map that a rebuild or restore starts from.
	Epoch int      `json:"epoch,omitempty"`
	Notes []string `json:"notes,omitempty"`
	// Restoring names the backup, or is fromDisks, if the repair is a part of a restore.
	Restoring string `json:"restoring,omitempty"`
	// FSID and Version are those of the cluster and of its image in a restore without a backup.
	FSID    string                `json:"fsid,omitempty"`
	Version cephv1.ClusterVersion `json:"version,omitzero"`
	// Hosts maps the old hostname labels of a restore to the new ones.
	Hosts map[string]string `json:"hosts,omitempty"`
	// Older has the mons, such as "mon.a", whose stores a restore has found and not chosen.
	Older []string `json:"older,omitempty"`
	// AbortedAt is the step that a restore had reached when its abort began.
	AbortedAt string `json:"abortedAt,omitempty"`
	// Filesystems are those that are being recovered, by name.
	Filesystems map[string]filesystem `json:"filesystems,omitempty"`
	// NeedsBackup means that the rebuild began with a backup.
	NeedsBackup bool `json:"needsBackup,omitempty"`
}

// command returns the subcommand that continues the repair.
func (p progress) command() string {
	// The order of the cases matters: a restore may also be a rebuild, and a rebuild with a backup is a rebuild too.
	switch {
	case p.Restoring == fromDisks:
		return downtime.RestoreFromDisksCommand
	case p.Restoring != "":
		return downtime.RestoreCommand
	case p.NeedsBackup:
		return "rebuild --backup FILE --identity KEYFILE"
	case p.Rebuild:
		return "rebuild"
	}
	return "restore-quorum " + p.Mon
}

// errRestoring refuses the commands that would take a restore for an ordinary repair.
var errRestoring = errors.New("a restore is unfinished: run `restore` again, with its file if it had one, and add --abort to give it up")

// monRepair is a running repair. Both kinds leave one mon, to which the operator then adds new ones.
type monRepair struct {
	cluster
	progress
	list     endpoints.List
	identity identity.Identity
	// keptMon is the Deployment of Mon. Until separateKeptMon has run, it is nil and otherMons has all mons.
	keptMon   *appsv1.Deployment
	otherMons []*appsv1.Deployment
	osds      []*appsv1.Deployment
	// tools has the image that provides castellan-node. A daemon's own copy may be old or missing.
	tools podspec.Cluster
	ceph  ceph.Commander
}

// The names of the steps, which are saved in progress.Step.
const (
	stepStage       = "stage"
	stepCommit      = "commit"
	stepDiscard     = "discard"
	stepQuorum      = "quorum"
	stepReaddress   = "readdress"
	stepHosts       = "hosts"
	stepOSDs        = "osds"
	stepPools       = "pools"
	stepFilesystems = "filesystems"
	stepRanks       = "ranks"
	stepJoin        = "join"
	stepDaemons     = "daemons"
	stepAbort       = "abort"
)

type step struct {
	name, title string
	run         func(context.Context) error
}

// steps returns the steps of the repair. An interrupted step runs again from its start, so each must be repeatable.
func (r *monRepair) steps() []step {
	stage := step{stepStage, "Stopping the mons and preparing the store", r.stageIsolated}
	if r.Rebuild {
		stage = step{stepStage, "Stopping the mons and OSDs, and building a store for mon " + r.Mon, r.stageRebuilt}
	}

	// The new store is prepared beside the old one, so an abort of the first step leaves the old one intact. The
	// other mons are removed before the kept one starts, because they could form a second quorum.
	steps := []step{
		stage,
		{stepCommit, "Backing up the old store and installing the new one", r.commit},
		{stepDiscard, "Removing the other mons", r.discardOtherMons},
		{stepQuorum, "Starting the mon", r.startMon},
	}

	switch {
	case r.Rebuild:
		steps = append(steps,
			step{stepOSDs, "Restoring the settings, and starting the mgrs and OSDs", r.restoreSettingsAndStartOSDs},
			step{stepFilesystems, "Recovering filesystems", r.recoverFilesystems},
			step{stepRanks, "Restoring their MDS ranks", r.restoreRanks},
			step{stepJoin, "Starting the filesystems", r.startFilesystems},
			step{stepDaemons, "Resuming the operator and restarting the other daemons", r.restartClients})
	case r.Address.IsValid():
		steps = append(steps, step{stepReaddress, "Restarting the other daemons", r.readdress})
	}
	return steps
}

// loadRepair reads the cluster's mons and OSDs and any unfinished repair.
func loadRepair(ctx context.Context, env Env) (r *monRepair, err error) {
	r = &monRepair{}
	if r.cluster, err = open(ctx, env); err != nil {
		return nil, err
	}

	if saved := r.object.Annotations[names.MonRepairProgressAnnotation]; saved != "" {
		if err := json.Unmarshal([]byte(saved), &r.progress); err != nil {
			return nil, fmt.Errorf("reading the annotation %s of the CephCluster: %w", names.MonRepairProgressAnnotation, err)
		}
	}

	if err := env.Require(ctx, r.namespace, "patch cephclusters.ceph.rook.io", "get,create,patch,delete deployments.apps", "list,delete pods", "create pods/exec",
		"patch configmaps", "list,patch secrets", "delete services", "get,create persistentvolumeclaims"); err != nil {
		return nil, err
	}

	r.identity, _, err = r.readIdentity(ctx)
	if err != nil {
		return nil, err
	}

	r.list, err = readEndpoints(ctx, env, r.object)
	if err != nil {
		return nil, err
	}

	r.otherMons, err = r.daemons(ctx, monspec.App)
	if err != nil {
		return nil, err
	}
	r.osds, err = r.daemons(ctx, osdspec.App)
	if err != nil {
		return nil, err
	}
	return r, nil
}

// separateKeptMon moves the Deployment of Mon from otherMons to keptMon.
func (r *monRepair) separateKeptMon() error {
	i := slices.Index(deploymentNames(r.otherMons), monspec.Name(r.Mon))
	if _, listed := r.list.Mons[r.Mon]; !listed || i < 0 {
		return fmt.Errorf("there is no mon %q with a Deployment; the mons are %s", r.Mon, r.list.Members())
	}

	r.keptMon = r.otherMons[i]
	r.otherMons = slices.Delete(r.otherMons, i, i+1)
	return nil
}

// RecoverMons starts or continues restore-quorum or rebuild.
func RecoverMons(ctx context.Context, env Env, want MonRepair) (none cli.Outcome, _ error) {
	r, err := loadRepair(ctx, env)
	if err != nil {
		return none, err
	}

	if r.Restoring != "" {
		return none, errRestoring
	}

	// The IDs are checked only when the repair begins. Later, checkNewestMap may ask the user to skip an OSD that has no Deployment.
	for _, id := range want.Skip {
		if r.Step == "" && !slices.Contains(deploymentNames(r.osds), osdspec.Name(id)) {
			return none, fmt.Errorf("--skip-osd: osd.%d has no Deployment in namespace %s", id, r.namespace)
		}
	}

	// The users and dm-crypt keys of another cluster must not get into this one.
	if b := want.Backup; b != nil && b.FSID != r.identity.FSID {
		return none, fmt.Errorf("the backup is of cluster %s, not of %s; nothing was changed", b.FSID, r.identity.FSID)
	}

	disconnect, err := r.connect(ctx)
	if err != nil {
		return none, err
	}
	defer disconnect()

	if r.Step == "" {
		err = r.begin(ctx, want)
	} else {
		err = r.resume(ctx, want)
	}
	if err != nil {
		return none, err
	}

	if err := r.run(ctx, r.steps()); err != nil {
		return none, fmt.Errorf("%w; run `mons %s` to continue, or `mons abort`", err, r.command())
	}

	done := cli.Done("mon %s has quorum. The operator now brings the number of mons to %d.", r.Mon, r.object.Spec.Mon.EffectiveCount())
	done.Notes = r.Notes
	return done, r.save(ctx, "")
}

// run runs the steps from the saved one on.
func (r *monRepair) run(ctx context.Context, steps []step) error {
	first := slices.IndexFunc(steps, func(s step) bool { return s.name == r.Step })
	if first < 0 {
		return fmt.Errorf("the repair cannot continue from the step %q", r.Step)
	}

	for i, s := range steps[first:] {
		r.Progress("[%d/%d] %s", first+i+1, len(steps), s.title)

		// The step is saved before it runs. An abort then knows the furthest step that may have changed something.
		if err := r.save(ctx, s.name); err != nil {
			return err
		}
		if err := s.run(ctx); err != nil {
			return err
		}
	}
	return nil
}

// connect opens the connection to Ceph, and takes the image for the maintenance pods from the operator's pod.
func (r *monRepair) connect(ctx context.Context) (disconnect func(), _ error) {
	pod, err := r.OperatorPod(ctx, r.namespace)
	if err != nil {
		return nil, err
	}

	for _, c := range pod.Spec.Containers {
		if c.Name == cli.OperatorName {
			r.tools.NodeImage = c.Image
			r.tools.OwnPullPolicy = c.ImagePullPolicy
		}
	}

	r.ceph, disconnect, err = r.Connect(ctx, r.namespace)
	return disconnect, err
}

// resume checks that the arguments fit the unfinished repair, and that the repair is still needed.
func (r *monRepair) resume(ctx context.Context, want MonRepair) error {
	otherMon := want.Mon != "" && want.Mon != r.Mon
	otherNode := want.Node != "" && want.Node != r.Node
	if want.Rebuild != r.Rebuild || otherMon || otherNode {
		return fmt.Errorf("the repair `mons %s` of mon %s is unfinished: run it again, or run `mons abort`", r.command(), r.Mon)
	}

	// The user may give up further OSDs after a step has failed on them.
	r.Skip = slices.Compact(slices.Sorted(slices.Values(append(r.Skip, want.Skip...))))
	r.Backup = want.Backup

	// The backup is not saved with the progress, so each run must bring it. It cannot be added during the first step,
	// whose maintenance pods may exist already and differ with a backup (see addTools).
	switch {
	case r.NeedsBackup && r.Backup == nil:
		return errors.New("the unfinished rebuild began with a backup: add --backup and --identity, or run `mons abort`")
	case !r.NeedsBackup && r.Backup != nil && r.Step == stepStage:
		return errors.New("the unfinished rebuild began without a backup: run `mons abort` first")
	}

	if err := r.separateKeptMon(); err != nil {
		return err
	}

	// Once the repair has stopped the mons, it is itself the reason that they have no quorum. Until then, they may have recovered.
	monsWereStopped := r.Step != stepStage || isPaused(r.keptMon)
	if monsWereStopped {
		return nil
	}
	if err := r.checkNeeded(ctx); err != nil {
		return fmt.Errorf("%w; `mons abort` ends the unfinished repair", err)
	}
	return nil
}

// save records the next step, or with "" the end. It fails if another run has saved its own since.
func (r *monRepair) save(ctx context.Context, next string) error {
	previous := r.object.Annotations[names.MonRepairProgressAnnotation]
	r.Step = next

	return cli.Edit(ctx, r.Client, r.object, func(c *cephv1.CephCluster) error {
		if c.Annotations[names.MonRepairProgressAnnotation] != previous {
			return errors.New("another run of the plugin is repairing the mons")
		}

		text, err := json.Marshal(r.progress)
		if err != nil {
			return err
		}
		metav1.SetMetaDataAnnotation(&c.ObjectMeta, names.MonRepairProgressAnnotation, string(text))
		c.Annotations[names.MonRepairAnnotation] = r.command()

		// The operator resumes early for two steps. A rebuild needs it to restore the caps, and a restore without a backup
		// needs the mgrs and MDSs to find the volumes.
		finished := next == ""
		if finished || next == stepDaemons || next == stepVolumes {
			delete(c.Annotations, names.MonRepairAnnotation)
		}

		// The operator resumes before the old volumes are attached, and must not let their claims get empty ones meanwhile.
		if r.Restoring == fromDisks && next == stepObjects {
			c.Annotations[names.RestoringVolumesAnnotation] = "true"
			delete(c.Annotations, names.StartEmptyAnnotation) // after an abort, it would start yet another cluster
		}

		if finished {
			delete(c.Annotations, names.RestoringVolumesAnnotation)
			delete(c.Annotations, names.MonRepairProgressAnnotation)
		}
		return nil
	})
}

func (r *monRepair) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(r.Notes, text) {
		r.Notes = append(r.Notes, text)
	}
}

const toolsDir = "/castellan-repair"

// addTools gives a maintenance pod the operator's castellan-node.
func (r *monRepair) addTools(d *appsv1.Deployment, pod *corev1.PodSpec) {
	if r.luksKey(d) != "" {
		pod.InitContainers = nil // they would ask the mons for the key; see inspectOSD
	}

	main := &pod.Containers[0]
	copyTool := podspec.CopyBin(r.tools)
	mount := corev1.VolumeMount{Name: "repair", MountPath: toolsDir}
	copyTool.Name = "copy-repair-tool"
	copyTool.VolumeMounts[0].Name = mount.Name
	copyTool.Resources = main.Resources

	pod.InitContainers = append(pod.InitContainers, copyTool)
	main.VolumeMounts = append(main.VolumeMounts, mount)
	pod.Volumes = append(pod.Volumes, corev1.Volume{Name: mount.Name, VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}})

	if s := main.SecurityContext; s != nil && s.RunAsNonRoot != nil {
		main.SecurityContext = podspec.ChownSecurityContext(r.tools) // a new volume belongs to root
	}

	if main.Name == "mon" {
		r.pinToNewNode(pod)
		if pod.Affinity != nil {
			pod.Affinity.PodAntiAffinity = nil // against other mons, whose pods may linger on lost nodes
		}
	}
}

// pinToNewNode moves the pod of the kept mon to Node, if that is set.
func (r *monRepair) pinToNewNode(pod *corev1.PodSpec) {
	if r.Node != "" {
		pod.NodeSelector = map[string]string{corev1.LabelHostname: r.Node}
	}
}

func (r *monRepair) request() wire.MonStore {
	only := endpoints.List{Mons: map[string]endpoints.Mon{r.Mon: r.readdressed(r.list.Mons[r.Mon])}}
	req := wire.MonStore{ID: r.Mon, FSID: r.identity.FSID, Stamp: r.Stamp, Addrs: only.MonHost(), Ranks: map[int64]wire.Ranks{}}

	for _, f := range r.Filesystems {
		req.Ranks[f.ID] = f.Ranks
	}
	return req
}

// readdressed returns the endpoint of the kept mon with its new address, if it has one.
func (r *monRepair) readdressed(m endpoints.Mon) endpoints.Mon {
	if r.Address.IsValid() && m.Place != nil {
		place := *m.Place
		place.Address = r.Address.String()
		m.Place = &place
		m.Addr = netip.AddrPortFrom(r.Address, m.Addr.Port())
	}
	return m
}

// stream runs a step of castellan-node mon-store in a maintenance pod.
func (r *monRepair) stream(ctx context.Context, pod *corev1.Pod, verb string, req wire.MonStore, in io.Reader, out io.Writer) error {
	kind := strings.TrimPrefix(pod.Labels["app"], "rook-ceph-")
	id := pod.Labels["ceph_daemon_id"]

	head, err := json.Marshal(req)
	if err != nil {
		return fmt.Errorf("%s.%s: %w", kind, id, err)
	}

	stdin := io.MultiReader(bytes.NewReader(head), in)
	err = r.Run(ctx, pod, stdin, out, toolsDir+"/castellan-node", "mon-store", verb, "/var/lib/ceph/"+kind+"/ceph-"+id)
	if err != nil {
		return fmt.Errorf("%s.%s: %w", kind, id, err)
	}
	return nil
}

// call is stream for a step with a JSON result, or with none if result is nil.
func (r *monRepair) call(ctx context.Context, pod *corev1.Pod, verb string, req wire.MonStore, result any) error {
	var out bytes.Buffer
	if err := r.stream(ctx, pod, verb, req, &bytes.Buffer{}, &out); err != nil {
		return err
	}

	if result == nil {
		return nil
	}
	return json.Unmarshal(out.Bytes(), result)
}

// callInKeptMon stops all mons and calls a step on the store of the kept one.
func (r *monRepair) callInKeptMon(ctx context.Context, verb string, result any) error {
	if err := r.pauseDaemons(ctx, append(slices.Clone(r.otherMons), r.keptMon)...); err != nil {
		return err
	}

	pods, err := r.startMaintenancePods(ctx, r.addTools, r.keptMon)
	if err != nil {
		return err
	}
	return r.call(ctx, pods[r.keptMon.Name], verb, r.request(), result)
}

// stageIsolated prepares a store in which the kept mon is the only one.
func (r *monRepair) stageIsolated(ctx context.Context) error {
	// Without a new address, the user's choice stands: begin has refused a mon that is known to be outdated.
	if r.Address.IsValid() {
		if err := r.keepNewestMon(ctx); err != nil {
			return err
		}
	}

	return r.callInKeptMon(ctx, "isolate", nil)
}

// keepNewestMon switches to another mon if that has a newer store. Nodes may have changed their addresses one
// after another while the operator was down, so nobody knows which mons formed the last quorum.
func (r *monRepair) keepNewestMon(ctx context.Context) error {
	usable, err := r.usableNodes(ctx)
	if err != nil {
		return err
	}

	all := append([]*appsv1.Deployment{r.keptMon}, r.otherMons...)
	candidates := slices.DeleteFunc(slices.Clone(all), func(d *appsv1.Deployment) bool {
		if d == r.keptMon {
			return false
		}
		_, listed := r.list.Mons[d.Labels["mon"]]
		return !listed || usable[pinnedHost(d)] == nil || r.missedQuorum(d)
	})

	// All mons stop before their stores are compared, so that none of the stores changes afterwards.
	if err := r.pauseDaemons(ctx, all...); err != nil {
		return err
	}

	best, err := r.monWithNewestStore(ctx, candidates)
	if err != nil {
		return fmt.Errorf("comparing the mons' stores (cordon a node to leave its mon out): %w", err)
	}

	if best != r.Mon {
		r.note("Mon %s was kept instead of mon %s, because its store is newer.", best, r.Mon)
		r.Mon = best
		r.otherMons = all
		if err := r.chooseMon(ctx); err != nil {
			return err
		}
	}

	return r.deleteMaintenanceCopies(ctx, r.otherMons...)
}

// monWithNewestStore returns the ID of the first of these stopped mons whose store has the highest version.
func (r *monRepair) monWithNewestStore(ctx context.Context, mons []*appsv1.Deployment) (string, error) {
	pods, err := r.startMaintenancePods(ctx, r.addTools, mons...)
	if err != nil {
		return "", err
	}

	best := r.Mon
	var newest uint64
	for _, d := range mons {
		var version uint64
		if err := r.call(ctx, pods[d.Name], "version", r.request(), &version); err != nil {
			return "", err
		}
		if version > newest {
			best = d.Labels["mon"]
			newest = version
		}
	}
	return best, nil
}

// commit replaces the kept mon's store with the staged one.
func (r *monRepair) commit(ctx context.Context) error {
	var backup string
	err := r.callInKeptMon(ctx, "commit", &backup)

	if backup != "" {
		r.note("The old store of mon %s is in /var/lib/ceph/mon/ceph-%[1]s/%s of its pod.", r.Mon, backup)
	}

	if len(r.otherMons) > 0 {
		r.note("Any stores of %s remain on their hosts or PVCs. Never start them again. "+
			"Delete them once the cluster is healthy and its encrypted OSDs have restarted: a damaged store blocks the cleanup of its host.",
			strings.Join(deploymentNames(r.otherMons), ", "))
	}
	return err
}

// discardOtherMons makes the kept mon the only one. The others keep their stores, and their IDs stay used.
func (r *monRepair) discardOtherMons(ctx context.Context) error {
	err := cli.Edit(ctx, r.Client, &corev1.ConfigMap{ObjectMeta: r.meta(endpoints.ConfigMap)}, func(cm *corev1.ConfigMap) error {
		list, err := endpoints.Parse(cm.Data)
		if err != nil {
			return err
		}

		for _, id := range list.IDs() {
			if id == r.Mon {
				continue
			}
			list, err = list.Without(id)
			if err != nil {
				return err
			}
		}

		// The kept mon is about to be the whole quorum, whatever the operator has recorded about it before.
		kept := r.readdressed(list.Mons[r.Mon])
		kept.OutOfQuorum = false
		if r.Node != "" {
			kept.Place = &endpoints.Place{Name: r.Node, Hostname: r.Node}
		}
		list.Mons[r.Mon] = kept
		list.Joined = []string{r.Mon}
		list.External = nil
		r.list = list

		// The annotation makes the operator open a new connection, because an existing one would ignore the maps of a rebuilt store.
		metav1.SetMetaDataAnnotation(&cm.ObjectMeta, names.MonStoreAnnotation, strconv.FormatInt(r.Stamp, 10))
		cm.Data, err = list.Data(cm.Data["csi-cluster-config-json"])
		return err
	})
	if err != nil {
		return err
	}

	// The daemons read the mons' addresses from this Secret, and the paused operator does not update it.
	if err := cli.Edit(ctx, r.Client, &corev1.Secret{ObjectMeta: r.meta(endpoints.Secret)}, func(s *corev1.Secret) error {
		s.Data = map[string][]byte{"mon_host": []byte(r.list.MonHost()), "mon_initial_members": []byte(r.Mon)}
		return nil
	}); err != nil {
		return err
	}

	if err := cli.Edit(ctx, r.Client, r.keptMon, func(d *appsv1.Deployment) error {
		r.pinToNewNode(&d.Spec.Template.Spec)
		if r.Address.IsValid() {
			monspec.SetAddress(&d.Spec.Template.Spec, r.Address)
		}

		// With any of these annotations, the operator could go on with a failover or removal of the only mon.
		for _, a := range []string{names.MonRemovingAnnotation, names.MonOutSinceAnnotation, names.MonStoppedForFailoverAnnotation} {
			delete(d.Annotations, a)
		}
		return nil
	}); err != nil {
		return err
	}

	// The Deployments go last, each after its Service, because a repeated step finds the other mons by their Deployments.
	others := r.otherMons
	r.otherMons = nil
	return cli.Each(others, func(d *appsv1.Deployment) error {
		if err := r.Client.Delete(ctx, &corev1.Service{ObjectMeta: r.meta(d.Name)}); client.IgnoreNotFound(err) != nil {
			return err
		}
		return client.IgnoreNotFound(r.Client.Delete(ctx, d))
	})
}

// readdress restarts the daemons, which know only the old addresses and would try them for minutes.
func (r *monRepair) readdress(ctx context.Context) error {
	r.note("Mon %s now has the address %s. Restart the pods whose volumes hang, and update clients outside this Kubernetes cluster.",
		r.Mon, r.list.Mons[r.Mon].Addr.Addr())
	return r.restartPods(ctx, func(app string) bool { return app != monspec.App })
}

func (r *monRepair) startMon(ctx context.Context) error {
	if err := r.resumeDaemons(ctx, always, r.keptMon); err != nil {
		return err
	}

	return r.Await(ctx, func(ctx context.Context) (string, error) {
		if _, err := r.DaemonPod(ctx, r.namespace, "mon."+r.Mon); err != nil {
			return "the mon: " + err.Error(), nil
		}
		if q, err := mon.New(r.ceph).QuorumStatus(ctx); err != nil || !q.In(r.Mon) {
			return fmt.Sprint("a quorum: ", err), nil
		}
		return "", nil
	})
}

// AbortMons ends an unfinished repair. Once the new store may be in place, the other mons are discarded
// all the same, because they would form a second quorum.
func AbortMons(ctx context.Context, env Env) (none cli.Outcome, _ error) {
	r, err := loadRepair(ctx, env)
	if err != nil {
		return none, err
	}

	if r.Step == "" {
		return cli.Done("No repair is in progress."), nil
	}
	if r.Restoring != "" {
		return none, errRestoring
	}

	// At the last step, the operator has resumed, so any other mons are new members of the quorum and must not be discarded.
	if r.Step == stepDaemons {
		r.note("Only the last step was left: restart the gateways and all other daemons except mons, mgrs, OSDs and MDSs.")
	} else if err := r.abort(ctx); err != nil {
		return none, err
	}

	done := cli.Done("The repair is aborted.")
	done.Notes = r.Notes
	return done, r.save(ctx, "")
}

// abort starts the daemons that the repair has stopped, except for mons that must not run again.
func (r *monRepair) abort(ctx context.Context) error {
	daemons := slices.Concat(r.otherMons, r.osds)

	// During stepStage, no store has changed, and all mons can start again. After it, the kept mon may have its new store.
	// At stepAbort, an earlier abort has already discarded the other mons if it had to.
	mustDiscard := r.Step != stepStage && r.Step != stepAbort
	if mustDiscard {
		if err := r.separateKeptMon(); err != nil {
			return err
		}
		if err := r.discardOtherMons(ctx); err != nil {
			return err
		}
		daemons = append(slices.Clone(r.osds), r.keptMon)

		r.note("Only mon %s is left, because its store may already have been replaced.", r.Mon)
		if r.NeedsBackup {
			r.note("Keep the backup: Ceph may not have its users and dm-crypt keys yet.")
		}
		if r.Rebuild {
			r.note("Restart all other daemons, and check `ceph fs ls` for filesystems that you must recover by hand.")
		}
	}

	// During these steps, a filesystem may exist without its ranks, and the operator would start it.
	if r.Step == stepFilesystems || r.Step == stepRanks {
		if err := r.pauseFilesystems(ctx); err != nil {
			return err
		}
	}

	// The step is saved before any daemon starts, so that a half-aborted repair cannot be continued.
	if err := r.save(ctx, stepAbort); err != nil {
		return err
	}

	// An OSD that the user has skipped stays stopped, because it may have a newer map than the rebuilt store.
	paused := slices.DeleteFunc(daemons, func(d *appsv1.Deployment) bool { return !isPaused(d) || !r.repairStops(d) })
	start := func(d *appsv1.Deployment) bool { return ranUntilPaused(d) && r.takesPart(d) }
	return r.resumeDaemons(ctx, start, paused...)
}

// repairStops reports whether this kind of repair stops a mon or OSD. restore-quorum stops no OSD, so a paused one
// is in a maintenance of its own.
func (r *monRepair) repairStops(d *appsv1.Deployment) bool {
	isMon := osdID(d) < 0
	return isMon || r.Rebuild
}

func readEndpoints(ctx context.Context, env Env, c *cephv1.CephCluster) (endpoints.List, error) {
	var cm corev1.ConfigMap
	if err := env.Client.Get(ctx, client.ObjectKey{Namespace: c.Namespace, Name: endpoints.ConfigMap}, &cm); err != nil {
		return endpoints.List{}, cli.Explain(err, "reading the mon endpoints")
	}

	if c.Spec.IsExternal() {
		return endpoints.ParseImported(cm.Data["data"])
	}
	return endpoints.Parse(cm.Data)
}

// Mon is a mon's name and its address with port.
type Mon struct {
	Name    string `json:"name"`
	Address string `json:"address"`
}

// Mons are a cluster's mons, oldest first.
type Mons []Mon

// Render writes the addresses, separated by commas.
func (m Mons) Render(out io.Writer) error {
	var addresses []string
	for _, one := range m {
		addresses = append(addresses, one.Address)
	}
	_, err := fmt.Fprintln(out, strings.Join(addresses, ","))
	return err
}

// ListMons reads the mon endpoints. It needs no quorum.
func ListMons(ctx context.Context, env Env) (Mons, error) {
	c, err := env.Cluster(ctx)
	if err != nil {
		return nil, err
	}

	mons := Mons{}
	list, err := readEndpoints(ctx, env, c)
	for _, id := range list.IDs() {
		mons = append(mons, Mon{id, list.Mons[id].Addr.String()})
	}
	return mons, err
}

// Package monrepair gives the mons a quorum again: from the store of one mon, or from a store that it rebuilds from the
// OSDs. It also recovers the admin key from the mons' stores.
//
// Either way, one mon remains, which is called the kept mon. Its new store is first staged, that is, prepared beside the old
// one, and then committed, that is, put in its place. All work on a store runs in a maintenance pod; see package maintenance.
//
// Run and Abort are the plugin's commands. A restore calls New, and runs the Steps among its own.
package monrepair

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

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	monspec "github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/recovery"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
	"github.com/castellan-storage/castellan/internal/recovery/maintenance"
)

// Options holds the arguments of restore-quorum and rebuild.
type Options struct {
	// Mon is the mon to keep. A rebuild chooses one if it is "".
	Mon string `json:"mon"`
	// Rebuild selects `mons rebuild` instead of `mons restore-quorum`.
	Rebuild bool `json:"rebuild,omitempty"`
	// Node is the hostname of the node to move the rebuilt mon to, or "". Skip lists the OSDs that a rebuild does without.
	Node    string `json:"node,omitempty"`
	Skip    []int  `json:"skip,omitempty"`
	Confirm string `json:"-"`
	// Backup, if set, gives a rebuild Ceph's users, settings and dm-crypt keys.
	Backup *backup.Archive `json:"-"`
}

// State is what a repair must remember if it is interrupted, apart from its step.
type State struct {
	Options
	// Stamp is the start of the repair in Unix milliseconds. It identifies the staged store.
	Stamp int64 `json:"stamp"`
	// Address is the kept mon's new address. It is set if the mon uses the host network, and its node's address has changed.
	Address netip.Addr `json:"address,omitzero"`
	// Epoch is that of the OSD map that a rebuild or restore starts from.
	Epoch int            `json:"epoch,omitempty"`
	Notes recovery.Notes `json:"notes,omitempty"`
	// Filesystems are those that are being recovered, by name.
	Filesystems map[string]filesystem `json:"filesystems,omitempty"`
	// NeedsBackup means that the rebuild began with a backup.
	NeedsBackup bool `json:"needsBackup,omitempty"`
}

// progress is what restore-quorum and rebuild save.
type progress struct {
	*State
	// Step is the name of the step to run.
	Step string `json:"step"`
	// Restoring is set in the progress of a restore, which is saved in the same place.
	Restoring string `json:"restoring,omitempty"`
}

// command returns the subcommand that continues the repair.
func (s *State) command() string {
	// The order of the cases matters: a rebuild with a backup is a rebuild too.
	switch {
	case s.NeedsBackup:
		return "rebuild --backup FILE --identity KEYFILE"
	case s.Rebuild:
		return "rebuild"
	}
	return "restore-quorum " + s.Mon
}

// errRestoring refuses the commands that would take a restore for an ordinary repair.
var errRestoring = errors.New("a restore is unfinished: run `restore` again, or give it up with `restore cancel`; either takes its file if it had one")

// Repair is a running repair. Both kinds leave one mon, to which the operator then adds new ones.
type Repair struct {
	// Cluster provides Client, Namespace and Object, which is the CephCluster.
	recovery.Cluster
	// State provides Mon, Rebuild, Backup and the other options, and the saved results of earlier steps.
	*State
	// step is the step to run in Run or Abort, and "" if no repair is unfinished.
	step string
	// checkpoint saves the State in the middle of a step.
	checkpoint func(context.Context) error

	// monList is the content of the mon endpoints ConfigMap.
	monList  endpoints.List
	identity identity.Identity
	// keptMon is the Deployment of Mon. Until separateKeptMon has run, it is nil and otherMons has all mons.
	keptMon   *appsv1.Deployment
	otherMons []*appsv1.Deployment
	osds      []*appsv1.Deployment
	// tools has the image that provides castellan-node. A daemon's own copy may be old or missing.
	tools podspec.Cluster
	ceph  ceph.Commander
}

// The names of the steps.
const (
	StepStage       = "stage"
	StepCommit      = "commit"
	StepDiscard     = "discard"
	StepQuorum      = "quorum"
	StepReaddress   = "readdress"
	StepOSDs        = "osds"
	StepFilesystems = "filesystems"
	StepRanks       = "ranks"
	StepJoin        = "join"
	StepDaemons     = "daemons"
	StepAbort       = "abort"
)

// Steps returns the steps of the repair.
func (r *Repair) Steps() []recovery.Step {
	stage := recovery.Step{Name: StepStage, Title: "Stopping the mons and preparing the store", Run: r.stageIsolated}
	if r.Rebuild {
		stage = recovery.Step{Name: StepStage, Title: "Stopping the mons and OSDs, and building a store for mon " + r.Mon, Run: r.stageRebuilt}
	}

	// The new store is prepared beside the old one, so an abort of the first step leaves the old one intact. The
	// other mons are removed before the kept one starts, because they could form a second quorum.
	steps := []recovery.Step{
		stage,
		{Name: StepCommit, Title: "Backing up the old store and installing the new one", Run: r.commit},
		{Name: StepDiscard, Title: "Removing the other mons", Run: r.discardOtherMons},
		{Name: StepQuorum, Title: "Starting the mon", Run: r.startMon},
	}

	switch {
	case r.Rebuild:
		steps = append(steps,
			recovery.Step{Name: StepOSDs, Title: "Restoring the settings, and starting the mgrs and OSDs", Run: r.restoreSettingsAndStartOSDs},
			recovery.Step{Name: StepFilesystems, Title: "Recovering filesystems", Run: r.recoverFilesystems},
			recovery.Step{Name: StepRanks, Title: "Restoring their MDS ranks", Run: r.restoreRanks},
			recovery.Step{Name: StepJoin, Title: "Starting the filesystems", Run: r.startFilesystems},
			recovery.Step{Name: StepDaemons, Title: "Resuming the operator and restarting the other daemons", Run: r.restartClients})
	case r.Address.IsValid():
		steps = append(steps, recovery.Step{Name: StepReaddress, Title: "Restarting the other daemons", Run: r.readdress})
	}
	return steps
}

// load reads the cluster's daemons and any unfinished repair. It refuses an unfinished restore.
func load(ctx context.Context, cluster recovery.Cluster) (*Repair, error) {
	saved := progress{State: &State{}}
	if text := cluster.Object.Annotations[names.MonRepairProgressAnnotation]; text != "" {
		if err := json.Unmarshal([]byte(text), &saved); err != nil {
			return nil, fmt.Errorf("reading the annotation %s of the CephCluster: %w", names.MonRepairProgressAnnotation, err)
		}
	}
	if saved.Restoring != "" {
		return nil, errRestoring
	}

	repair := &Repair{Cluster: cluster, State: saved.State, step: saved.Step}
	repair.checkpoint = func(ctx context.Context) error { return repair.save(ctx, repair.step) }
	return repair, repair.read(ctx)
}

// New returns the repair for a caller that has created the stopped Deployments of state.Mon and of the OSDs, and has paused
// the operator. The repair changes state, and calls checkpoint if that must be saved before the step goes on.
func New(ctx context.Context, cluster recovery.Cluster, commander ceph.Commander, state *State, checkpoint func(context.Context) error) (*Repair, error) {
	repair := &Repair{Cluster: cluster, State: state, ceph: commander, checkpoint: checkpoint}
	if err := repair.read(ctx); err != nil {
		return nil, err
	}
	if err := repair.findTools(ctx); err != nil {
		return nil, err
	}
	return repair, repair.separateKeptMon()
}

// read checks the user's permissions, and reads the cluster's identity, mons and OSDs.
func (r *Repair) read(ctx context.Context) (err error) {
	if err := r.Require(ctx, r.Namespace, "patch cephclusters.ceph.rook.io", "get,create,patch,delete deployments.apps", "list,delete pods", "create pods/exec",
		"patch configmaps", "list,patch secrets", "delete services", "get,create persistentvolumeclaims"); err != nil {
		return err
	}

	r.identity, _, err = r.ReadIdentity(ctx)
	if err != nil {
		return err
	}

	r.monList, err = r.ReadEndpoints(ctx)
	if err != nil {
		return err
	}

	r.otherMons, err = r.Daemons(ctx, monspec.App)
	if err != nil {
		return err
	}
	r.osds, err = r.Daemons(ctx, osdspec.App)
	return err
}

// save records the step that is about to run, or with "" the end of the repair. The operator stays paused until StepDaemons.
func (r *Repair) save(ctx context.Context, next string) error {
	r.step = next
	saved := progress{State: r.State, Step: next}

	switch next {
	case "":
		return r.SaveProgress(ctx, nil, "")
	case StepDaemons:
		return r.SaveProgress(ctx, saved, "") // a rebuild needs the operator to restore the caps
	}
	return r.SaveProgress(ctx, saved, r.command())
}

// separateKeptMon moves the Deployment of Mon from otherMons to keptMon.
func (r *Repair) separateKeptMon() error {
	i := slices.Index(recovery.DeploymentNames(r.otherMons), monspec.Name(r.Mon))
	if _, listed := r.monList.Mons[r.Mon]; !listed || i < 0 {
		return fmt.Errorf("there is no mon %q with a Deployment; the mons are %s", r.Mon, r.monList.Members())
	}

	r.keptMon = r.otherMons[i]
	r.otherMons = slices.Delete(r.otherMons, i, i+1)
	return nil
}

// Run starts or continues restore-quorum or rebuild.
func Run(ctx context.Context, cluster recovery.Cluster, want Options) (none cli.Outcome, _ error) {
	repair, err := load(ctx, cluster)
	if err != nil {
		return none, err
	}

	// The IDs are checked only when the repair begins. Later, checkNewestMap may ask the user to skip an OSD that has no Deployment.
	for _, id := range want.Skip {
		if repair.step == "" && !slices.Contains(recovery.DeploymentNames(repair.osds), osdspec.Name(id)) {
			return none, fmt.Errorf("--skip: osd.%d has no Deployment in namespace %s", id, repair.Namespace)
		}
	}

	// The users and dm-crypt keys of another cluster must not get into this one.
	if b := want.Backup; b != nil && b.FSID != repair.identity.FSID {
		return none, fmt.Errorf("the backup is of cluster %s, not of %s; nothing was changed", b.FSID, repair.identity.FSID)
	}

	if err := repair.findTools(ctx); err != nil {
		return none, err
	}

	commander, disconnect, err := repair.Connect(ctx, repair.Namespace)
	if err != nil {
		return none, err
	}
	defer disconnect()
	repair.ceph = commander

	if repair.step == "" {
		err = repair.begin(ctx, want)
	} else {
		err = repair.resume(ctx, want)
	}
	if err != nil {
		return none, err
	}

	if err := repair.RunSteps(ctx, repair.Steps(), repair.step, repair.save); err != nil {
		return none, fmt.Errorf("%w; run `mons %s` to continue, or `mons cancel`", err, repair.command())
	}

	done := cli.Done("mon %s has quorum. The operator now brings the number of mons to %d.", repair.Mon, repair.Object.Spec.Mon.EffectiveCount())
	done.Notes = repair.Notes
	return done, repair.save(ctx, "")
}

// findTools takes the image for the maintenance pods from the operator's pod.
func (r *Repair) findTools(ctx context.Context) error {
	pod, err := r.OperatorPod(ctx, r.Namespace)
	if err != nil {
		return err
	}

	container, err := recovery.OperatorContainer(pod)
	r.tools = podspec.Cluster{NodeImage: container.Image, OwnPullPolicy: container.ImagePullPolicy}
	return err
}

// resume continues an unfinished repair. It checks that the arguments fit, takes over new --skip and --backup flags, and checks
// that the repair is still needed.
func (r *Repair) resume(ctx context.Context, want Options) error {
	wantsOtherMon := want.Mon != "" && want.Mon != r.Mon
	wantsOtherNode := want.Node != "" && want.Node != r.Node
	if want.Rebuild != r.Rebuild || wantsOtherMon || wantsOtherNode {
		return fmt.Errorf("the repair `mons %s` of mon %s is unfinished: run it again, or run `mons cancel`", r.command(), r.Mon)
	}

	// The user may give up further OSDs after a step has failed on them.
	r.Skip = slices.Compact(slices.Sorted(slices.Values(append(r.Skip, want.Skip...))))
	r.Backup = want.Backup

	// The backup is not saved with the progress, so each run must bring it. It cannot be added during the first step,
	// whose maintenance pods may exist already and differ with a backup (see addTools).
	switch {
	case r.NeedsBackup && r.Backup == nil:
		return errors.New("the unfinished rebuild began with a backup: add --backup and --identity, or run `mons cancel`")
	case !r.NeedsBackup && r.Backup != nil && r.step == StepStage:
		return errors.New("the unfinished rebuild began without a backup: run `mons cancel` first")
	}

	if err := r.separateKeptMon(); err != nil {
		return err
	}

	// Once the repair has stopped the mons, it is itself the reason that they have no quorum. Until then, they may have recovered.
	monsWereStopped := r.step != StepStage || maintenance.IsPaused(r.keptMon)
	if monsWereStopped {
		return nil
	}
	if err := r.checkNeeded(ctx); err != nil {
		return fmt.Errorf("%w; `mons cancel` ends the unfinished repair", err)
	}
	return nil
}

const toolsDir = "/castellan-repair"

// addTools gives a maintenance pod the operator's castellan-node, and lets the pod start while the mons are down.
func (r *Repair) addTools(daemon *appsv1.Deployment, pod *corev1.PodSpec) {
	if r.luksKey(daemon) != "" {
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
	pod.Volumes = append(pod.Volumes, corev1.Volume{Name: mount.Name, EmptyDir: &corev1.EmptyDirVolumeSource{}})

	if s := main.SecurityContext; s != nil && s.RunAsNonRoot != nil {
		main.SecurityContext = podspec.ChownSecurityContext(r.tools) // a new volume belongs to root
	}

	if main.Name == "mon" {
		r.pinToNewNode(pod)
		if pod.Affinity != nil {
			// The anti-affinity is against other mons, whose pods may linger on lost nodes.
			pod.Affinity.PodAntiAffinity = nil
		}
	}
}

// pinToNewNode moves the pod of the kept mon to Node, if that is set.
func (r *Repair) pinToNewNode(pod *corev1.PodSpec) {
	if r.Node != "" {
		pod.NodeSelector = map[string]string{corev1.LabelHostname: r.Node}
	}
}

// storeRequest returns the input for castellan-node mon-store, which describes a cluster with only the kept mon.
func (r *Repair) storeRequest() wire.MonStore {
	only := endpoints.List{Mons: map[string]endpoints.Mon{r.Mon: r.readdressed(r.monList.Mons[r.Mon])}}
	req := wire.MonStore{ID: r.Mon, FSID: r.identity.FSID, Stamp: r.Stamp, Addrs: only.MonHost(), Ranks: map[int64]wire.Ranks{}}

	for _, f := range r.Filesystems {
		req.Ranks[f.ID] = f.Ranks
	}
	return req
}

// readdressed returns the endpoint of the kept mon with its new address, if it has one.
func (r *Repair) readdressed(endpoint endpoints.Mon) endpoints.Mon {
	if r.Address.IsValid() && endpoint.Place != nil {
		place := *endpoint.Place
		place.Address = r.Address.String()
		endpoint.Place = &place
		endpoint.Addr = netip.AddrPortFrom(r.Address, endpoint.Addr.Port())
	}
	return endpoint
}

// stream runs `castellan-node mon-store VERB` on the store in a maintenance pod. Its standard input is req as JSON, followed by
// in.
func (r *Repair) stream(ctx context.Context, pod *corev1.Pod, verb string, req wire.MonStore, in io.Reader, out io.Writer) error {
	kind := strings.TrimPrefix(pod.Labels["app"], "rook-ceph-")
	id := pod.Labels["ceph_daemon_id"]

	head, _ := json.Marshal(req) // plain values always encode

	stdin := io.MultiReader(bytes.NewReader(head), in)
	err := r.Run(ctx, pod, stdin, out, toolsDir+"/castellan-node", "mon-store", verb, "/var/lib/ceph/"+kind+"/ceph-"+id)
	if err != nil {
		return fmt.Errorf("%s.%s: %w", kind, id, err)
	}
	return nil
}

// call runs stream without further input, and decodes the JSON output into result, unless that is nil.
func (r *Repair) call(ctx context.Context, pod *corev1.Pod, verb string, req wire.MonStore, result any) error {
	var out bytes.Buffer
	if err := r.stream(ctx, pod, verb, req, &bytes.Buffer{}, &out); err != nil {
		return err
	}

	if result == nil {
		return nil
	}
	return json.Unmarshal(out.Bytes(), result)
}

// callInKeptMon stops all mons, and runs `castellan-node mon-store VERB` on the store of the kept one. result is as in call.
func (r *Repair) callInKeptMon(ctx context.Context, verb string, result any) error {
	if err := maintenance.Pause(ctx, r.Cluster, append(slices.Clone(r.otherMons), r.keptMon)...); err != nil {
		return err
	}

	pods, err := maintenance.StartPods(ctx, r.Cluster, r.addTools, r.keptMon)
	if err != nil {
		return err
	}
	return r.call(ctx, pods[r.keptMon.Name], verb, r.storeRequest(), result)
}

// stageIsolated prepares a store in which the kept mon is the only one.
func (r *Repair) stageIsolated(ctx context.Context) error {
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
func (r *Repair) keepNewestMon(ctx context.Context) error {
	usable, err := r.usableNodes(ctx)
	if err != nil {
		return err
	}

	all := append([]*appsv1.Deployment{r.keptMon}, r.otherMons...)
	// The candidates are the kept mon, and each other mon that is listed, can run, and is not known to be outdated. The kept mon
	// comes first, so it wins a tie.
	candidates := slices.DeleteFunc(slices.Clone(all), func(d *appsv1.Deployment) bool {
		if d == r.keptMon {
			return false
		}
		_, listed := r.monList.Mons[d.Labels["mon"]]
		return !listed || usable[pinnedHost(d)] == nil || r.missedQuorum(d)
	})

	// All mons stop before their stores are compared, so that none of the stores changes afterwards.
	if err := maintenance.Pause(ctx, r.Cluster, all...); err != nil {
		return err
	}

	best, err := r.monWithNewestStore(ctx, candidates)
	if err != nil {
		return fmt.Errorf("comparing the mons' stores (cordon a node to leave its mon out): %w", err)
	}

	if best != r.Mon {
		r.Notes.Add("Mon %s was kept instead of mon %s, because its store is newer.", best, r.Mon)
		r.Mon = best

		// chooseMon separates the new kept mon from all mons again, and finds its address.
		r.otherMons = all
		if err := r.chooseMon(ctx); err != nil {
			return err
		}
	}

	return maintenance.DeleteCopies(ctx, r.Cluster, r.otherMons...)
}

// monWithNewestStore returns the ID of the first of these stopped mons whose store has the highest version.
func (r *Repair) monWithNewestStore(ctx context.Context, mons []*appsv1.Deployment) (string, error) {
	pods, err := maintenance.StartPods(ctx, r.Cluster, r.addTools, mons...)
	if err != nil {
		return "", err
	}

	best := r.Mon
	var newest uint64
	for _, daemon := range mons {
		var version uint64
		if err := r.call(ctx, pods[daemon.Name], "version", r.storeRequest(), &version); err != nil {
			return "", err
		}
		if version > newest {
			best = daemon.Labels["mon"]
			newest = version
		}
	}
	return best, nil
}

// commit replaces the kept mon's store with the staged one.
func (r *Repair) commit(ctx context.Context) error {
	var oldStoreDir string
	err := r.callInKeptMon(ctx, "commit", &oldStoreDir)

	if oldStoreDir != "" {
		r.Notes.Add("The old store of mon %s is in /var/lib/ceph/mon/ceph-%[1]s/%s of its pod.", r.Mon, oldStoreDir)
	}

	if len(r.otherMons) > 0 {
		r.Notes.Add("Any stores of %s remain on their hosts or PVCs. Never start them again. "+
			"Delete them once the cluster is healthy and its encrypted OSDs have restarted: a damaged store blocks the cleanup of its host.",
			strings.Join(recovery.DeploymentNames(r.otherMons), ", "))
	}
	return err
}

// discardOtherMons makes the kept mon the only one. The others keep their stores, and their IDs stay used.
func (r *Repair) discardOtherMons(ctx context.Context) error {
	err := cli.Edit(ctx, r.Client, &corev1.ConfigMap{ObjectMeta: r.Meta(endpoints.ConfigMap)}, func(configMap *corev1.ConfigMap) error {
		list, err := endpoints.Parse(configMap.Data)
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
		r.monList = list

		// The annotation makes the operator open a new connection, because an existing one would ignore the maps of a rebuilt store.
		metav1.SetMetaDataAnnotation(&configMap.ObjectMeta, names.MonStoreAnnotation, strconv.FormatInt(r.Stamp, 10))
		configMap.Data, err = list.Data(configMap.Data["csi-cluster-config-json"])
		return err
	})
	if err != nil {
		return err
	}

	// The daemons read the mons' addresses from this Secret, and the paused operator does not update it.
	if err := cli.Edit(ctx, r.Client, &corev1.Secret{ObjectMeta: r.Meta(endpoints.Secret)}, func(s *corev1.Secret) error {
		s.Data = map[string][]byte{"mon_host": []byte(r.monList.MonHost()), "mon_initial_members": []byte(r.Mon)}
		return nil
	}); err != nil {
		return err
	}

	if err := cli.Edit(ctx, r.Client, r.keptMon, func(daemon *appsv1.Deployment) error {
		r.pinToNewNode(&daemon.Spec.Template.Spec)
		if r.Address.IsValid() {
			monspec.SetAddress(&daemon.Spec.Template.Spec, r.Address)
		}

		// With any of these annotations, the operator could go on with a failover or removal of the only mon.
		for _, annotation := range []string{names.MonRemovingAnnotation, names.MonOutSinceAnnotation, names.MonStoppedForFailoverAnnotation} {
			delete(daemon.Annotations, annotation)
		}
		return nil
	}); err != nil {
		return err
	}

	// The Deployments go last, each after its Service, because a repeated step finds the other mons by their Deployments.
	others := r.otherMons
	r.otherMons = nil
	return cli.Each(others, func(daemon *appsv1.Deployment) error {
		if err := r.Client.Delete(ctx, &corev1.Service{ObjectMeta: r.Meta(daemon.Name)}); client.IgnoreNotFound(err) != nil {
			return err
		}
		return client.IgnoreNotFound(r.Client.Delete(ctx, daemon))
	})
}

// readdress restarts the daemons, which know only the old addresses and would try them for minutes.
func (r *Repair) readdress(ctx context.Context) error {
	r.Notes.Add("Mon %s now has the address %s. Restart the pods whose volumes hang, and update clients outside this Kubernetes cluster.",
		r.Mon, r.monList.Mons[r.Mon].Addr.Addr())
	return r.restartPods(ctx, func(app string) bool { return app != monspec.App })
}

// startMon starts the kept mon, and waits until it is in quorum.
func (r *Repair) startMon(ctx context.Context) error {
	return r.startMonAndAwait(ctx, func(ctx context.Context, _ *corev1.Pod) (string, error) {
		quorum, err := mon.New(r.ceph).QuorumStatus(ctx)
		if err != nil {
			return "a quorum: " + err.Error(), nil
		}
		if !quorum.In(r.Mon) {
			return "mon." + r.Mon + " to join the quorum", nil
		}
		return "", nil
	})
}

// startMonAndAwait starts the kept mon, and waits until it has a running pod for which pending returns "".
func (r *Repair) startMonAndAwait(ctx context.Context, pending func(context.Context, *corev1.Pod) (string, error)) error {
	if err := maintenance.Resume(ctx, r.Cluster, maintenance.All, r.keptMon); err != nil {
		return err
	}

	return r.Await(ctx, func(ctx context.Context) (string, error) {
		pod, err := r.DaemonPod(ctx, r.Namespace, "mon."+r.Mon)
		if err != nil {
			return "the mon: " + err.Error(), nil
		}
		return pending(ctx, pod)
	})
}

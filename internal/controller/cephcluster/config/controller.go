package config

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	cephconfig "github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	cephstatus "github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/usertext"
)

// OptionsRecord holds the options that the operator has set.
const OptionsRecord = record.InSecret[options.Record]("rook-ceph-config-record")

// recheck is how soon the options are read again after one has changed, to notice whether the daemons remove it.
const recheck = 5 * time.Second

// Controller reconciles Ceph configuration.
type Controller struct{ access.Reader }

// Options returns the controller's options for kit.Register.
func Options() kit.Options {
	return kit.Options{
		Name: "config", Gate: access.AwaitBootstrap, Report: kit.ComponentReport(names.ComponentConfig),
		When: predicate.Or(access.When(), restartingChanged()),
		Owns: []kit.Object{&corev1.Secret{}}, OwnsNamed: access.Named(OptionsRecord.Name()),
		Watches: []kit.Watch{
			{Object: &corev1.ConfigMap{}, Map: kube.OnlyNamed(podspec.ConfigOverride, kube.ToAll(&cephv1.CephClusterList{})), When: kube.Changed()},
			{Object: &cephv1.CephRBDMirror{}, Map: kube.ToAll(&cephv1.CephClusterList{}), When: kube.SpecChanged(), Optional: true},
		},
	}
}

// Observed is the input to Plan.
type Observed struct {
	Now     time.Time
	Cluster podspec.Cluster
	// Ready reports whether Ceph's options could be read. Otherwise, Unreachable is the error.
	Ready       bool
	Unreachable string

	// Desired holds the operator's defaults and the user's settings.
	Desired map[options.Option]options.Value
	// Problems describes settings whose value cannot be resolved.
	Problems []string
	// Current holds the options in the mon config database.
	Current []cephconfig.Option
	// Record holds the options that the operator has set, and so may remove again. Stored is its Secret, or nil.
	Record options.Record
	Stored *corev1.Secret
	// Sources holds the Secret that Record was read from, so that a plan from a stale read is not carried out.
	Sources []kit.Object

	// OSDMap is valid only if HasOSDMap is set.
	OSDMap    cephosd.Map
	HasOSDMap bool
	// Bootstrapping is valid only if HasOSDMap is set.
	Bootstrapping Bootstrapping
	// Ciphers is empty while a daemon is too old to know key types.
	Ciphers Ciphers
	// Mutes are the muted health codes, read only if the spec configures any.
	Mutes []cephstatus.Mute
	// Release is the release to raise require-osd-release to, or "" if it needs no change or cannot be raised yet.
	Release string
	// OutdatedOSDs names the OSDs that are down and keep require-osd-release from being raised.
	OutdatedOSDs []string
	// Override is the ConfigMap with the daemons' ceph.conf, or nil.
	Override *corev1.ConfigMap
	// PendingRoot is the name that the default CRUSH root is still to get, or "".
	PendingRoot string
}

// New implements kit.Controller.
func (*Controller) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller.
func (c *Controller) Observe(ctx context.Context, cl *cephv1.CephCluster) (Observed, error) {
	override, err := c.readOverride(ctx, cl.Namespace)
	if err != nil {
		return Observed{}, fmt.Errorf("reading the configuration override: %w", err)
	}

	observed, err := c.observeSettings(ctx, cl, override)

	// Ceph rejects a ceph.conf without a final newline. Plan adds it to the override even if nothing else can be read,
	// because the mons of a stopped cluster could not start without it.
	if err != nil && needsNewline(override) {
		return Observed{Override: override, Unreachable: err.Error()}, nil
	}
	return observed, err
}

// observeSettings reads the desired options, and then the state in Ceph. If Ceph cannot be asked for its options, the result is not Ready.
func (c *Controller) observeSettings(ctx context.Context, cl *cephv1.CephCluster, override *corev1.ConfigMap) (Observed, error) {
	cluster, err := c.Open(ctx, cl)
	if err != nil {
		return Observed{}, err
	}
	observed := Observed{Now: kit.Now(ctx), Cluster: cluster.Pods, Override: override}

	secrets, problems, err := c.readSecretOptions(ctx, cl)
	if err != nil {
		return Observed{}, err
	}
	nodeOptions, nodeProblems, err := c.readNodeOptions(ctx, cl, override)
	if err != nil {
		return Observed{}, err
	}

	want := desiredOptions(cl, cluster.List, secrets)
	mirrors, err := kube.List(ctx, c.Cache, &cephv1.CephRBDMirrorList{}, client.InNamespace(cl.Namespace))
	if err != nil && !meta.IsNoMatchError(err) {
		return Observed{}, fmt.Errorf("listing CephRBDMirrors: %w", err)
	}
	if len(mirrors.Items) > 0 {
		withDefaults := mirrorDefaults()
		maps.Copy(withDefaults, want)
		want = withDefaults
	}
	observed.Desired = merge(want, nodeOptions)
	observed.Problems = append(problems, nodeProblems...)

	observed.Record, observed.Stored, err = OptionsRecord.Read(ctx, kube.CacheFirst(c.Cache, c.Live), cl.Namespace)
	if err != nil {
		return Observed{}, fmt.Errorf("reading the record of Ceph settings: %w", err)
	}
	if observed.Stored != nil {
		observed.Sources = []kit.Object{observed.Stored}
	}

	observed.Current, err = cephconfig.Recent(ctx, cluster.Recent())
	if err != nil {
		observed.Unreachable = err.Error()
		return observed, nil
	}

	if err := c.keepRookRanges(ctx, cl, &observed); err != nil {
		return Observed{}, err
	}
	observed.Desired, err = withoutLockoutOfOldClients(ctx, cluster.Ceph, observed.Desired, observed.Current)
	if err != nil {
		return Observed{}, err
	}

	observed.Mutes, err = readMutes(ctx, cl, cluster.Ceph)
	if err != nil {
		return Observed{}, err
	}

	if cephx.Selectable(cl) {
		restricted := len(cl.Spec.Security.CephX.AllowedCiphers) > 0
		observed.Ciphers, err = readCiphers(ctx, cluster.Ceph, restricted)
		if err != nil {
			return Observed{}, err
		}
	}

	observed.Ready = true
	err = c.readOSDState(ctx, cl, cluster.Ceph, &observed)
	return observed, err
}

// readSecretOptions resolves cephConfigFromSecret. A missing Secret or key is returned as a problem; a
// failed read is an error.
func (c *Controller) readSecretOptions(ctx context.Context, cl *cephv1.CephCluster) (map[options.Option]options.Value, []string, error) {
	out := map[options.Option]options.Value{}
	var problems []string
	for who, selectors := range cl.Spec.CephConfigFromSecret {
		for name, selector := range selectors {
			field := fmt.Sprintf("spec.cephConfigFromSecret[%s][%s]", who, name)
			var secret corev1.Secret
			found, err := kube.Get(ctx, c.Live, types.NamespacedName{Namespace: cl.Namespace, Name: selector.Name}, &secret)
			if err != nil {
				return nil, nil, fmt.Errorf("%s: %w", field, err)
			}

			value, ok := secret.Data[selector.Key]
			switch {
			case !found:
				problems = append(problems, fmt.Sprintf("%s: Secret %s does not exist", field, selector.Name))
			case !ok:
				problems = append(problems, fmt.Sprintf("%s: Secret %s has no key %s", field, selector.Name, selector.Key))
			}

			option := options.Option{Who: who, Name: options.Normalize(name)}
			out[option] = options.Value{Text: ceph.NewSecret(usertext.Value(value)), FromSecret: true, From: field, Unresolved: !ok}
		}
	}

	slices.Sort(problems)
	return out, problems, nil
}

// readNodeOptions reads per-node settings. Users create these ConfigMaps, so they lack the operator's
// label and must be read live.
func (c *Controller) readNodeOptions(
	ctx context.Context, cl *cephv1.CephCluster, common *corev1.ConfigMap,
) (map[options.Option]options.Value, []string, error) {
	list, err := kit.Unwatched(ctx, "node overrides", func() (*corev1.ConfigMapList, error) {
		return kube.List(ctx, c.Live, &corev1.ConfigMapList{}, client.InNamespace(cl.Namespace), client.HasLabels{names.NodeConfigLabel})
	})
	if err != nil {
		return nil, nil, fmt.Errorf("looking for settings of nodes: %w", err)
	}
	if len(list.Items) == 0 {
		return nil, nil, nil
	}

	clusterWide := Override{Name: podspec.ConfigOverride}
	if common != nil {
		clusterWide.Conf = common.Data[pods.OverrideKey]
	}
	var nodes []Override
	for _, cm := range list.Items {
		nodes = append(nodes, Override{Name: cm.Name, Conf: cm.Data["config"]})
	}
	opts, problems := nodeSettings(nodes, clusterWide)
	return opts, problems, nil
}

// readOSDState reads the OSD map, and what depends on it: the PG target, the pending CRUSH root, the progress of bootstrap,
// and the release for require-osd-release. It queries daemon versions only while that setting differs from the accepted release.
func (c *Controller) readOSDState(ctx context.Context, cl *cephv1.CephCluster, commander ceph.Commander, observed *Observed) error {
	var err error
	observed.OSDMap, err = cephosd.Recent(ctx, ceph.Recently(commander))
	if err != nil {
		return fmt.Errorf("reading the OSD map: %w", err)
	}
	observed.HasOSDMap = true

	served := pods.ServedVersion(cl, observed.Cluster.CephVersion)
	observed.Desired = merge(observed.Desired, pgTargetDefault(served, observed.OSDMap))

	observed.PendingRoot, err = pendingRoot(ctx, cl, ceph.Recently(commander), len(observed.OSDMap.Pools))
	if err != nil {
		return err
	}

	observed.Bootstrapping = Bootstrapping{Age: observed.Now.Sub(cl.CreationTimestamp.Time), Pools: len(observed.OSDMap.Pools)}
	if observed.Bootstrapping.inProgress(observed.Record) && observed.Bootstrapping.Pools > 0 {
		status, err := cephstatus.New(commander).Status(ctx)
		if err != nil {
			return fmt.Errorf("asking whether the cluster's first PGs are clean: %w", err)
		}
		observed.Bootstrapping.AllClean = status.PGMap.NumPGs > 0 && status.PGMap.AllClean()
	}

	if cl.Status.CephVersion == nil || len(observed.OSDMap.OSDs) == 0 {
		return nil
	}
	accepted, err := release.ParseLabel(cl.Status.CephVersion.Version)
	if err != nil || accepted.Codename() == observed.OSDMap.RequireOSDRelease {
		return nil
	}
	observed.Release, observed.OutdatedOSDs, err = requiredRelease(ctx, commander, observed.OSDMap)
	return err
}

// Plan implements kit.Controller.
func (c *Controller) Plan(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	plan := planSettings(cl, observed)
	if needsNewline(observed.Override) {
		return withNewline(plan, observed.Override)
	}
	plan.Await(pods.CheckOverride(observed.Override))
	return plan
}

// planSettings plans the changes in Ceph: the CRUSH root, the full ratios, require-osd-release, mutes, ciphers and options.
func planSettings(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	if !observed.Ready {
		return kit.Plan{Wait: &kit.Wait{Reason: "MonsNotReady", Message: "settings wait for the mons: " + observed.Unreachable, For: time.Second}}
	}

	plan := kit.Plan{Next: time.Minute, IfUnchanged: observed.Sources}

	// These options are fallbacks: each is added only if nobody else has set it.
	want, record := observed.Bootstrapping.add(observed.Desired, observed.Current, observed.Record)
	want, record = addShutdownTimeouts(want, observed.Current, record)
	peeringLeft := fastPeeringLeft(cl, record, observed.Now)
	want, record = fastPeering().add(peeringLeft > 0, want, observed.Current, record)
	if peeringLeft > 0 {
		plan.Next = min(plan.Next, peeringLeft)
	}

	change := options.Compare(want, observed.Current, record).HoldBackUndone(record, observed.Now)
	plan.Events = change.Events
	plan.Conditions = []kit.Condition{settingsApplied(cl, observed, want, change.Record)}
	if observed.Bootstrapping.inProgress(change.Record) {
		plan.Next = bootstrapRequeue
	}

	if observed.PendingRoot != "" {
		plan.Do = append(plan.Do, crush.RenameBucket(defaultRoot, observed.PendingRoot).For("spec.storage.config.crushRoot"))
	}

	if observed.HasOSDMap {
		steps, entries := planRatios(cl.Spec.Storage, observed.OSDMap, observed.Record)
		for _, ratio := range steps {
			plan.Do = append(plan.Do, ratio.change())
			plan.Events = append(plan.Events, ratio.event())
		}
		maps.Copy(change.Record, entries)
	}

	// The record is written before the options, so that a crash leaves no option that the operator has forgotten.
	if !maps.Equal(change.Record, observed.Record) {
		plan.Apply = append(plan.Apply, cephx.Opaque(observed.Cluster, OptionsRecord.Name(), OptionsRecord.DataOver(observed.Stored, change.Record)))
		plan.Next = min(plan.Next, recheck)
	}

	if observed.Release != "" && observed.Release != observed.OSDMap.RequireOSDRelease {
		plan.Do = append(plan.Do, cephosd.RequireRelease(observed.Release))
	}

	// During a rollout, the OSDs of the last batch are only briefly down.
	if len(observed.OutdatedOSDs) > 0 && !restartingOSDs(cl) {
		plan.Await(&kit.Wait{
			Reason: "OldOSDsDown", For: 15 * time.Second,
			Message: "require-osd-release cannot be raised: " + kit.Few(observed.OutdatedOSDs) + " last ran an older release",
			Remedy:  advice.Do("start them, or replace or remove those that are dead"),
		})
	}

	plan.Do = append(plan.Do, planMutes(cl.Spec.HealthCheck.MuteHealthWarning, observed.Mutes)...)
	ciphers, problems := observed.Ciphers.plan(&cl.Spec)
	plan.Do = append(plan.Do, ciphers...)
	for _, message := range observed.Problems {
		problems = append(problems, cephv1.Problem{Message: message})
	}

	// Options go last because Ceph may reject one.
	if len(change.Set)+len(change.Remove) > 0 {
		plan.Do = append(plan.Do, options.Apply{Set: change.Set, Remove: change.Remove})
	}

	// The record is written a second time once the options are set. Until then, a value that Ceph has normalized
	// cannot be told from one that was never set.
	if change.After != nil {
		after := maps.Clone(change.Record) // keep the entries of the ratios
		maps.Copy(after, change.After)
		plan.Do = append(plan.Do, kit.Apply{Object: cephx.Opaque(observed.Cluster, OptionsRecord.Name(), OptionsRecord.DataOver(observed.Stored, after))})
	}

	invalid := cephv1.Problem{Reason: "InvalidCephConfig", Severity: cephv1.Blocked, Remedy: advice.Do("correct or remove this setting")}
	for _, problem := range problems {
		plan.Await(&kit.Wait{Problem: invalid.Because(&problem), For: 30 * time.Second}) // users' Secrets and ConfigMaps are not watched
	}
	return plan
}

// Teardown implements kit.Controller. The settings are stored in Ceph and need no cleanup.
func (*Controller) Teardown(*cephv1.CephCluster, Observed) kit.Plan { return kit.Plan{} }

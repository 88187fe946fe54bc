// Package pools reconciles RADOS pools from a PoolSpec, for block pools, filesystems and object
// stores alike. Observe reads, and the methods of State plan. Every action is an access.Action.
//
// It does not decide whether a pool may be deleted: only its owner knows what counts as data.
package pools

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"syscall"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/crush"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/osd/selection"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/validate/poolparams"
	"github.com/castellan-storage/castellan/internal/validate/storageconfig"
)

// Desired is a pool that a resource asks for.
type Desired struct {
	// Name is the pool's name in Ceph.
	Name string
	// Field is the path of Spec in its resource, for messages: "spec.dataPools[0]".
	Field string
	// Application is the tag to use unless Spec names one.
	Application string
	// FixedApplication makes Application the tag even if Spec names another. unhandled.OfChild reports the ignored field.
	FixedApplication bool
	Spec             cephv1.PoolSpec
	// DefaultMinPGs is the pg_num_min that Ceph gives the pool once it is in use, or 0 for an ordinary pool.
	DefaultMinPGs int

	// ignored holds the invalid parameters that Plan has taken out of Spec, each with its problem. They keep their values in Ceph.
	ignored map[string]string
}

// Tag returns the pool's application tag.
func (d Desired) Tag() string {
	if d.FixedApplication {
		return d.Application
	}
	return cmp.Or(d.Spec.Application, d.Application)
}

// path returns Field for a remedy. Controllers build Field from their own words and from indexes.
func (d Desired) path() advice.Text { return advice.Text(d.Field) }

// size returns the number of replicas or chunks.
func (d Desired) size() int {
	return int(d.Spec.Replicated.Size + d.Spec.ErasureCoded.DataChunks + d.Spec.ErasureCoded.CodingChunks)
}

// minSize returns Ceph's default for the number of replicas or chunks that I/O needs.
func (d Desired) minSize() int {
	if d.Spec.IsErasureCoded() {
		ec := d.Spec.ErasureCoded
		return int(ec.DataChunks + min(1, ec.CodingChunks-1))
	}
	return d.size() - d.size()/2
}

// number returns an integer parameter, or 0 if it is not set.
func (d Desired) number(key string) int {
	n, _ := strconv.Atoi(d.Spec.Parameters[key])
	return n
}

// State is the observed state of a cluster's pools. It is shared between reconciles and must not
// be modified.
type State struct {
	// Map comes from the OSD map. It gives State the fields Pools, Profiles, RuleUsers, StretchMode, NoAutoscale and Release.
	pool.Map
	// Namespace is that of the CephCluster, for the commands in remedies.
	Namespace string
	Crush     crush.Map
	Usage     []status.PoolDF
	// Config is the mons' configuration database.
	Config []config.Option
	// Records holds the operator's records in Ceph, among them each pool's poolRecord.
	Records record.Keys
	// UnknownParameters has the desired parameters that Ceph does not know.
	UnknownParameters map[string]bool
	// Root is the default CRUSH root.
	Root string
	// Stretch is true if the spec asks for stretch mode or Ceph is in it.
	Stretch bool
	// External is true in an external cluster, whose pools get no nodelete flag.
	External bool
	// Releasing is set by a caller that plans while its resource is being deleted. Plan then does not undo ReleasePool.
	Releasing bool
	// MgrVersion selects the warnings about the autoscaler. Only ObserveForPlan sets it.
	MgrVersion release.Version
	// Installing is true while a new cluster gets its first OSDs. Only ObserveForPlan sets it.
	Installing bool
	// Labelled holds the location that its node's labels give each CRUSH host, by the host's name. See AddNodes.
	Labelled map[string]selection.Location
}

// installationTime limits State.Installing, so that one disk that never arrives does not hold back the pools for good.
const installationTime = 20 * time.Minute

// ObserveForPlan is Observe with what Plan needs of the CephCluster's status. accepted is the cluster's Ceph version as a label.
func ObserveForPlan(ctx context.Context, commander ceph.Commander, cl *cephv1.CephCluster, accepted string, desired ...Desired) (State, error) {
	state, err := Observe(ctx, commander, cl, desired...)
	state.MgrVersion = pods.ServedVersion(cl, accepted)

	complete := cl.Status.Phase == cephv1.ConditionReady || cl.Spec.IsExternal()
	state.Installing = !complete && kit.Now(ctx).Sub(cl.CreationTimestamp.Time) < installationTime
	return state, err
}

// ObserveLayout is Observe without Usage and UnknownParameters, and so needs no mgr.
func ObserveLayout(ctx context.Context, commander ceph.Commander, cluster *cephv1.CephCluster) (State, error) {
	state := State{
		Namespace: cluster.Namespace,
		Root:      cmp.Or(cluster.Spec.Storage.Config[storageconfig.CrushRoot], "default"),
		External:  cluster.Spec.External.Enable,
	}

	recent := ceph.Recently(commander)
	var err error
	state.Map, err = pool.Recent(ctx, recent)
	if err != nil {
		return state, err
	}
	state.Stretch = !cluster.Spec.External.Enable && (cluster.Spec.IsStretchCluster() || state.StretchMode.Enabled)

	state.Crush, err = crush.Recent(ctx, recent)
	if err != nil {
		return state, err
	}
	state.Config, err = config.Recent(ctx, recent)
	if err != nil {
		return state, err
	}
	state.Records, err = record.ReadKeys(ctx, recent)
	return state, err
}

// Observe reads the state of all pools with a fixed number of shared reads.
func Observe(ctx context.Context, commander ceph.Commander, cluster *cephv1.CephCluster, desired ...Desired) (State, error) {
	state, err := ObserveLayout(ctx, commander, cluster)
	if err != nil {
		return state, err
	}

	df, err := status.RecentDF(ctx, ceph.Recently(commander))
	if err != nil {
		return state, err
	}
	state.Usage = df.Pools

	state.UnknownParameters, err = state.probeParameters(ctx, commander, desired)
	return state, err
}

// probeParameters returns the desired parameters that neither the operator nor Ceph knows. Asking Ceph tells a misspelled
// parameter, which is ignored, from one of a newer Ceph release, which is applied.
func (s State) probeParameters(ctx context.Context, commander ceph.Commander, desired []Desired) (map[string]bool, error) {
	unknown := map[string]bool{}
	for _, desiredPool := range desired {
		for _, parameter := range poolparams.Check(desiredPool.Spec.Parameters) {
			// The probe needs an existing pool, and any pool will do.
			if !parameter.Unknown || len(s.Usage) == 0 {
				continue
			}

			// Only EINVAL shows that Ceph does not know the parameter. It reports a known one that is not set with another
			// error.
			err := pool.New(commander).Probe(ctx, s.Usage[0].Name, parameter.Key)
			if ceph.Errno(err) == syscall.EINVAL {
				unknown[parameter.Key] = true
			} else if ceph.Unreachable(err) {
				return nil, err
			}
		}
	}

	return unknown, nil
}

// Pool returns a pool by name.
func (s State) Pool(name string) (pool.Detail, bool) {
	p, ok := s.Pools[name]
	return p, ok
}

// Stored returns a pool's objects and bytes before replication. The statistics lag and may be
// missing, so they never prove that a pool is empty.
func (s State) Stored(id int) (objects, bytes int64) {
	for i := range s.Usage {
		if u := &s.Usage[i]; u.ID == id {
			return u.Stats.Objects, u.Stats.Stored
		}
	}
	return 0, 0
}

// Option returns a setting of the mons from the configuration database, or "". The section mon overrides global.
func (s State) Option(name string) string {
	if value, found := config.Find(s.Config, "mon", name); found {
		return value
	}
	value, _ := config.Find(s.Config, "global", name)
	return value
}

// poolRecord stores what the operator has applied to a pool. It is kept in Ceph, so that it lives as long as the pool.
const poolRecord = record.InCeph[applied]("castellan/pools/<pool>")

// applied is what the operator has applied to a pool.
type applied struct {
	PoolID int `json:"poolID"`
	// Settings has an entry for each setting that came from the spec, so that it can be reset when it leaves the spec. The
	// value is "", except for PG counts and for settings that Ceph does not show: there it is the value last applied.
	Settings map[string]string `json:"settings,omitempty"`
	// Settled describes the placement in the spec, once that is no longer a request to move data: it has been applied, or
	// the previous operator had ignored it. A spec with another placement has been edited since. See State.placement.
	Settled string `json:"settledPlacement,omitempty"`
}

// recorded returns the record of a pool. The record of an earlier pool with the same name does not count.
func (s State) recorded(have pool.Detail) (stored applied, found bool) {
	key := poolRecord.Of(have.Name)
	stored, _ = key.Read(s.Records) // Plan has refused a damaged record
	if !key.In(s.Records) || stored.PoolID != have.ID {
		return applied{PoolID: have.ID}, false
	}
	return stored, true
}

// Create wraps a pool.Create, and turns Ceph's refusal to exceed mon_max_pg_per_osd into a wait with the remedy.
type Create struct{ ceph.Change }

// Do implements access.Action.
func (a Create) Do(ctx context.Context, c ceph.Commander) error {
	err := a.Change.Do(ctx, c)
	if ceph.Errno(err) != syscall.ERANGE {
		return err
	}

	// The section is global because the OSDs use the option too: they do not activate PGs far beyond it.
	return kit.Waiting(kit.Wait{
		Reason: ReasonTooManyPGs, Message: a.What + ": " + err.Error(), Severity: cephv1.Blocked, For: 15 * time.Second,
		Remedy: advice.Do("add OSDs, or raise mon_max_pg_per_osd above that number of PGs per OSD in the CephCluster's spec.cephConfig.global"),
	})
}

// AddRule adds a CRUSH rule for which Ceph has no command.
type AddRule struct{ Rule crush.Rule }

// String implements kit.Action.
func (a AddRule) String() string { return "creating CRUSH rule " + a.Rule.Name }

// Do implements access.Action.
func (a AddRule) Do(ctx context.Context, c ceph.Commander) error {
	return crush.New(c).AddRule(ctx, a.Rule)
}

// Size formats bytes coarsely, so that a message does not change with every write to a pool.
func Size(bytes int64) string {
	if bytes < 1<<20 {
		return "less than 1 MiB"
	}

	value := float64(bytes) / (1 << 20)
	units := "MGTPE"
	for value >= 1024 {
		value = value / 1024
		units = units[1:]
	}

	if value < 10 {
		return fmt.Sprintf("%.1f %ciB", value, units[0])
	}
	return fmt.Sprintf("%.0f %ciB", value, units[0])
}

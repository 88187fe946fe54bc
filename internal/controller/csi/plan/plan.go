// Package plan computes the driver configuration of a namespace: the records in config.json and
// the profile pairs in cluster-mapping.json. It also selects each profile's active replication.
//
// It is a pure function of the namespace's resources and the current files. One call covers all
// profiles, so changing many resources, or switching the active replication, takes a single write.
package plan

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
)

// Namespace holds the CSI resources of one namespace.
type Namespace struct {
	Profiles     []csiv1.ClientProfile
	Connections  []csiv1.CephConnection
	Replications []csiv1.ClientProfileReplication
	// Frozen names the profiles whose records must stay as they are, because an object that they are built from is
	// unreadable.
	Frozen []string
	// InUse names the profiles whose volumes block a deletion, or a change of the subvolume group or a RADOS namespace.
	InUse []string
	// Drivers is the number of Drivers. Their pods mount the ConfigMap, so it must exist while there is one.
	Drivers int
}

// Config is the desired config.json.
type Config struct {
	// Text is the file.
	Text string
	// Ours are the sorted cluster IDs of records that belong to client profiles. The list is
	// stored with the file to distinguish a force-deleted profile's record from a hand-written
	// one.
	Ours []string
	// Orphans are records to remove because their profile no longer exists. Callers must confirm
	// that with a live read before writing.
	Orphans []string
}

// Decide returns the desired config.json. text is the current file and ours the Config.Ours stored
// with it. An unparsable file returns an error that wraps clusterconfig.ErrBroken.
//
// A profile has a record from when its finalizer is set until it is terminating and nothing uses it.
// While its CephConnection is missing, only the replication destination is updated.
func Decide(ns Namespace, text string, ours []string) (Config, error) {
	file, err := clusterconfig.Parse(text)
	if err != nil {
		return Config{}, err
	}

	replications := map[string][]csiv1.ClientProfileReplication{}
	for _, r := range ns.Replications {
		replications[r.Spec.LocalClientProfile] = append(replications[r.Spec.LocalClientProfile], r)
	}
	hasRecord := sets.New(file.IDs()...).Has
	connections := make(map[string]*csiv1.CephConnection, len(ns.Connections))
	for i := range ns.Connections {
		connections[ns.Connections[i].Name] = &ns.Connections[i]
	}

	var config Config
	profileExists := map[string]bool{}
	for _, profile := range oldestFirst(ns.Profiles) {
		profileExists[profile.Name] = true
		inUse := slices.Contains(ns.InUse, profile.Name)
		switch {
		case !slices.Contains(profile.Finalizers, csiv1.ClientProfileFinalizer):
			continue // without the finalizer, the profile could disappear before its record is removed
		case slices.Contains(ns.Frozen, profile.Name):
			if hasRecord(profile.Name) {
				config.Ours = append(config.Ours, profile.Name)
			}
			continue
		case profile.DeletionTimestamp != nil && !inUse && len(Referrers(profile.Name, replications[profile.Name])) == 0:
			// The profile is being deleted, and neither a volume nor a replication needs its record.
			file.Remove(profile.Name)
			continue
		}

		connection := connections[profile.Spec.CephConnectionRef.Name]
		switch {
		case connection != nil:
			record := Record(&profile, connection, replications[profile.Name])
			published, readable, _ := file.Get(profile.Name)
			// An edit must not redirect existing volumes to another subvolume group or RADOS namespace.
			if readable && inUse {
				keepPlaces(&record, published)
			}
			if err := file.Set(record); err != nil {
				return Config{}, fmt.Errorf("writing the record of client profile %q: %w", profile.Name, err)
			}
		case hasRecord(profile.Name):
			// The connection is missing, so the record keeps its mons.
			if err := setDestination(&file, &profile, replications[profile.Name]); err != nil {
				return Config{}, err
			}
		default:
			continue // a new record needs the connection
		}
		config.Ours = append(config.Ours, profile.Name)
	}

	// A record whose profile is gone stays for as long as volumes need it.
	for _, id := range ours {
		switch {
		case profileExists[id] || !hasRecord(id):
			continue
		case slices.Contains(ns.InUse, id):
			config.Ours = append(config.Ours, id)
		default:
			config.Orphans = append(config.Orphans, id)
			file.Remove(id)
		}
	}

	slices.Sort(config.Ours)
	config.Text = file.String()
	return config, nil
}

// setDestination updates only the replication destination in a profile's existing record.
func setDestination(file *clusterconfig.File, p *csiv1.ClientProfile, replications []csiv1.ClientProfileReplication) error {
	record, readable, _ := file.Get(p.Name) // an unreadable record must not block the other profiles
	want := Record(p, &csiv1.CephConnection{}, replications).ReplicationDestination
	if !readable || reflect.DeepEqual(record.ReplicationDestination, want) {
		return nil
	}
	record.ReplicationDestination = want
	return file.Set(record)
}

// Record returns the record of a profile.
func Record(p *csiv1.ClientProfile, connection *csiv1.CephConnection, replications []csiv1.ClientProfileReplication) clusterconfig.Record {
	return clusterconfig.Build(p, connection, DecideReplication(p.Name, p, replications).Winner)
}

// oldestFirst returns profiles by age, so that new records are appended to the file.
func oldestFirst(profiles []csiv1.ClientProfile) []csiv1.ClientProfile {
	sorted := slices.Clone(profiles)
	slices.SortFunc(sorted, func(a, b csiv1.ClientProfile) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	})
	return sorted
}

// Package plan decides how the disks that were found become a cluster again. It is pure; package restore reads the nodes
// and runs the plan.
//
// A restore has one of two sources. A backup has the cluster's objects. Without a backup, the user's manifests have
// most of them, and the mons' stores say what to expect (disks.go).
//
// The disks say what exists: they may be newer than the backup, and their nodes may have any name. Whatever the
// backup expects and no node has is an error until the user skips it, because that node may merely be late.
package plan

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
	"github.com/castellan-storage/castellan/internal/release"
)

// Options are the flags of the command.
type Options struct {
	// Nodes maps old hostname labels to new ones, where the disks do not show that.
	Nodes map[string]string
	// Skip lists what is lost for good: nodes by name, daemons as mon.a or osd.3, and objects by SkipName. It also
	// lists the pools, filesystems, object stores, volumes and S3 buckets that are to get no claim.
	Skip []string
	// Rebuild builds a mon's store from the OSDs.
	Rebuild bool
	// Minority accepts the newest mon store even if the stores of a majority were not found.
	Minority bool
	// Image replaces the backup's Ceph image.
	Image string
	// Confirm is the word that was given with --confirm.
	Confirm string

	// FSID chooses the cluster if there is no backup.
	FSID string

	// Attach and AsRecorded are as in attach.Choices. DecideLater ends the restore although data is undecided.
	Attach      map[string]types.NamespacedName
	AsRecorded  bool
	DecideLater bool
}

// Store is a mon's store on the node with the hostname label Host, or on a PVC that was read there.
type Store struct {
	wire.FoundStore
	Host string
	PVC  bool
	// MonKey is the key of "mon." beside the store. It is read only without a backup.
	MonKey ceph.Secret
}

// String names the store.
func (s Store) String() string {
	if s.PVC {
		return "mon " + s.ID + " on its PVC"
	}
	return "mon " + s.ID + " on " + s.Host
}

// Plan holds the inputs of a restore. Its methods derive the rest.
type Plan struct {
	Options
	// FromDisks means that there is no backup. Archive then has no objects, and UseCluster fills in the rest.
	FromDisks bool
	Archive   *backup.Archive
	// Mons are the backup's mon endpoints.
	Mons endpoints.List
	// Stores and Disks are what the nodes have.
	Stores []Store
	Disks  []reports.Record
}

// Skipped reports whether --skip names a node, a daemon or anything else that Options.Skip may list.
func (p *Plan) Skipped(name string) bool { return slices.Contains(p.Skip, name) }

// CheckStopped fails if a running mon has a store of the cluster open. A store whose fsid is unknown may be the cluster's.
func (p *Plan) CheckStopped() error {
	for _, s := range p.Stores {
		if s.InUse && (s.FSID == p.Archive.FSID || s.FSID == "") {
			return fmt.Errorf("%s is running, so that cluster is alive: stop the old cluster's containers, for example by rebooting its nodes", s)
		}
	}
	return nil
}

// ChooseStore returns the mon store to start from, or nil for a rebuild.
func (p *Plan) ChooseStore() (*Store, error) {
	// A store that is outdated cannot be chosen, but it still counts towards the majority below.
	var usable []Store
	monsWithStore := sets.New[string]()
	for _, s := range p.Stores {
		if s.FSID != p.Archive.FSID || p.Skipped("mon."+s.ID) {
			continue
		}
		monsWithStore.Insert(s.ID)
		if !p.isOutdated(s) {
			usable = append(usable, s)
		}
	}

	// A rebuild is never chosen without the user, because the node with a store may only be late.
	if len(usable) == 0 {
		if p.Rebuild {
			return nil, nil
		}
		lacking := fmt.Sprintf("no store of the mons %s was found that is readable and as new as the backup", p.Mons.Members())
		if p.FromDisks {
			lacking = fmt.Sprintf("no mon store of cluster %s was found that is readable and up to date", p.Archive.FSID)
		}
		return nil, fmt.Errorf("%s: add the nodes that are missing, or, if all stores are lost for good, add --rebuild-mons", lacking)
	}

	newest := slices.MaxFunc(usable, byAge)
	if p.Rebuild {
		return nil, fmt.Errorf("%s has a store, which loses less than a rebuild: omit --rebuild-mons, or add --skip mon.%s if it is damaged", newest, newest.ID)
	}

	// Only a majority of the mons is sure to include one that has the last commit.
	var missing []string
	for _, id := range newest.Members {
		if !monsWithStore.Has(id) {
			missing = append(missing, id)
		}
	}
	majorityFound := 2*len(missing) < len(newest.Members)
	if !majorityFound && !p.Minority {
		return nil, fmt.Errorf("the stores of the mons %s were not found, and may be newer than that of %s: add their nodes, "+
			"or, if they are lost for good, add --accept-minority", strings.Join(missing, ","), newest)
	}

	// Ceph cannot be downgraded, so the backup's image must not open the store of a later release. The operator always writes a
	// version that parses. There is none without a backup, or if the CephCluster's status had none, and then nothing can be compared.
	version, _ := release.ParseLabel(p.Archive.CephVersion)
	upgradedSinceBackup := !version.IsZero() && newest.Release > version.Major
	if upgradedSinceBackup && p.Image == "" {
		return nil, fmt.Errorf("the backup is too old: it has Ceph %d, and the mons were upgraded to %d since; use a newer one, or add --ceph-image",
			version.Major, newest.Release)
	}
	return &newest, nil
}

// byAge orders stores, the oldest first. The OSD map counts before the Paxos version, which a rebuild resets. Of equal stores, the
// one whose ID sorts first counts as the newest.
func byAge(a, b Store) int {
	return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Version, b.Version), cmp.Compare(b.ID, a.ID))
}

// isOutdated reports whether a store is older than the backup, or was left behind by a mon that was removed before the backup.
func (p *Plan) isOutdated(s Store) bool {
	_, removed := p.Mons.Former[s.ID]
	return removed || int64(s.Epoch) < int64(p.Archive.OSDMap.Epoch) // an epoch has 32 bits
}

// unknownMons is how many mon IDs a rebuild without a backup leaves out. Each failover uses up one ID, and few clusters have had
// this many.
const unknownMons = 100

// MaxMonIndex returns the index of the highest mon ID that may have a store on some node. New mons need higher IDs,
// or they would start from such an old store.
func (p *Plan) MaxMonIndex() int {
	var ids []string
	for _, name := range p.Skip {
		if id, isMon := strings.CutPrefix(name, "mon."); isMon {
			ids = append(ids, id)
		}
	}
	for _, s := range p.Stores {
		ids = append(ids, s.ID)
		ids = append(ids, s.Members...)
	}

	highest := p.Mons.MaxID
	for _, id := range ids {
		if slices.Contains(p.Mons.External, id) {
			continue
		}
		if i, err := endpoints.Index(id); err == nil {
			highest = max(highest, i)
		}
	}

	// Nothing says which mons the cluster has had, and a node with one of their stores may still come back.
	if p.FromDisks && p.Rebuild {
		return highest + unknownMons
	}
	return highest
}

// OSDs returns the OSDs to start, sorted by ID. An ID that was found on two disks is left out: the operator chooses the disk later.
func (p *Plan) OSDs() ([]reports.Record, error) {
	byID := p.foundOSDs()
	foundMon := slices.ContainsFunc(p.Stores, func(s Store) bool { return s.FSID == p.Archive.FSID })

	if len(byID) == 0 && !foundMon {
		return nil, errors.New("no node has a disk or a mon of cluster " + p.Archive.FSID + ": the backup is of another cluster, or its nodes have not joined")
	}

	if missing := p.missingOSDs(byID); len(missing) > 0 {
		return nil, fmt.Errorf("no node has %s: add their nodes and disks, also to spec.storage, or list those that are gone for good with --skip", kit.Few(missing))
	}

	var osds []reports.Record
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		name := ceph.OSDName(id)
		found := byID[id]
		if p.Skipped(name) {
			continue
		}

		if p.Rebuild {
			if err := p.checkForRebuild(name, found); err != nil {
				return nil, err
			}
		}
		if len(found) == 1 {
			osds = append(osds, found[0])
		}
	}
	return osds, nil
}

// checkForRebuild fails if an OSD cannot be used without a mon's store. Only a store can tell which of two disks is the current
// one, and only a store or a backup has the dm-crypt keys. found lists the disks on which the OSD was found.
func (p *Plan) checkForRebuild(name string, found []reports.Record) error {
	record := found[0]
	if len(found) > 1 {
		return fmt.Errorf("%s is both on %s and on %s: detach the disk that was replaced", name, record.Node, found[1].Node)
	}

	// The dm-crypt key of an OSD on a node's disk is in the mons' config-key store. An OSD on PVCs has its key elsewhere.
	keyInMons := record.Encrypted && record.Volumes == nil
	if !keyInMons {
		return nil
	}
	if p.FromDisks {
		return fmt.Errorf("%s is encrypted, and only a mon's store or a backup has its key: bring a store back and omit --rebuild-mons, "+
			"restore a backup, or give that OSD up with --skip %[1]s", name)
	}
	if p.Archive.ConfigKeys["dm-crypt/osd/"+record.UUID+"/luks"] == nil {
		return fmt.Errorf("the backup is too old: it lacks the dm-crypt key of %s; use a newer one, or give that OSD up with --skip %[1]s", name)
	}
	return nil
}

// foundOSDs returns the OSDs on the backup's PVCs and on the nodes' disks, by ID.
func (p *Plan) foundOSDs() map[int][]reports.Record {
	hosts := p.RenamedHosts()
	byID := map[int][]reports.Record{}
	onPVCs := sets.New[string]()
	for _, pvc := range p.Archive.OfKind(pvcKind) {
		if recorded := p.osdOn(pvc, hosts); recorded != nil && recorded.UUID != "" && recorded.FSID == p.Archive.FSID {
			onPVCs.Insert(recorded.UUID)
			byID[recorded.ID] = append(byID[recorded.ID], reports.OnHost(*recorded, recorded.Volumes.Host))
		}
	}

	for _, disk := range p.Disks {
		if !onPVCs.Has(disk.UUID) { // a node also finds the volumes that are attached to it
			byID[disk.ID] = append(byID[disk.ID], disk)
		}
	}
	return byID
}

// missingOSDs names the backup's OSDs that may hold data, and were neither found nor skipped.
func (p *Plan) missingOSDs(found map[int][]reports.Record) (missing []string) {
	for _, entry := range p.Archive.OSDMap.OSDs {
		// A new OSD's Deployment triggers a backup, which may be taken before the OSD's first boot.
		wasDeployed := entry.UpFrom > 0 || p.Archive.OSDHosts[entry.UUID] != ""
		mayHaveData := wasDeployed && !entry.Destroyed()
		if name := ceph.OSDName(entry.ID); found[entry.ID] == nil && mayHaveData && !p.Skipped(name) {
			missing = append(missing, name)
		}
	}
	return missing
}

// RenamedHosts maps old hostname labels to new ones. A host counts as renamed if all of its disks and mon stores that
// were found are on one other node. Options.Nodes takes precedence.
func (p *Plan) RenamedHosts() map[string]string {
	foundOn := map[string]sets.Set[string]{} // by old hostname
	add := func(old, current string) { foundOn[old] = foundOn[old].Union(sets.New(current)) }
	for _, r := range p.Disks {
		add(p.Archive.OSDHosts[r.UUID], r.Host)
	}
	for _, s := range p.Stores {
		if place := p.Mons.Mons[s.ID].Place; place != nil && !s.PVC && s.FSID == p.Archive.FSID {
			add(place.Hostname, s.Host)
		}
	}

	hosts := map[string]string{}
	for old, current := range foundOn {
		if old != "" && current.Len() == 1 {
			hosts[old] = current.UnsortedList()[0]
		}
	}

	maps.Copy(hosts, p.Nodes)
	maps.DeleteFunc(hosts, func(from, to string) bool { return from == to })
	return hosts
}

// BucketRenames returns the renames, as old and new name and in the order to run them, that give CRUSH host buckets the names of
// their OSDs' current hosts. hostOf has those hosts by OSD ID. A renamed bucket keeps its ID, so no data moves.
//
// Ceph refuses a name that is in use. To swap the hosts a and b, the renames are therefore b to b-old, a to b, and b-old to a.
func BucketRenames(tree osd.Tree, hostOf map[int]string) (renames [][2]string) {
	// namesInUse follows the CRUSH map as the renames change it.
	namesInUse := sets.New[string]()
	for _, node := range tree.Nodes {
		namesInUse.Insert(node.Name)
	}
	rename := func(from, to string) {
		renames = append(renames, [2]string{from, to})
		namesInUse.Delete(from).Insert(to)
	}

	// pending maps the current name of each CRUSH host that is still to be renamed to its final name.
	pending := desiredCRUSHHostNames(tree, hostOf)
	for len(pending) > 0 {
		from := slices.Min(slices.Collect(maps.Keys(pending)))
		to := pending[from]
		delete(pending, from)

		// The new name may belong to a CRUSH host that is renamed later, or to that of a lost node. That host is moved aside first.
		if namesInUse.Has(to) {
			aside := to + "-old"
			for namesInUse.Has(aside) {
				aside += "-old"
			}
			rename(to, aside)
			if final, isPending := pending[to]; isPending {
				pending[aside] = final
				delete(pending, to)
			}
		}
		rename(from, to)
	}
	return renames
}

// desiredCRUSHHostNames maps the names of CRUSH hosts to their new ones. A CRUSH host keeps its name if its OSDs are now on
// several nodes, or share a node with those of another CRUSH host. Ceph then moves these OSDs, as it must to keep replicas apart.
func desiredCRUSHHostNames(tree osd.Tree, hostOf map[int]string) map[string]string {
	desired := map[string]string{}
	reserved := sets.New[string]()   // the names of what is not a host, such as zones and roots, which are never renamed
	crushHostsOn := map[string]int{} // how many CRUSH hosts have OSDs on each node
	for _, entry := range tree.Nodes {
		if entry.Type != "host" {
			reserved.Insert(entry.Name)
			continue
		}

		nodes := sets.New[string]()
		for _, id := range entry.Children {
			if node := hostOf[id]; node != "" {
				nodes.Insert(node)
			}
		}
		for node := range nodes {
			crushHostsOn[node]++
			if nodes.Len() == 1 && node != entry.Name {
				desired[entry.Name] = node
			}
		}
	}

	maps.DeleteFunc(desired, func(_, node string) bool { return reserved.Has(node) || crushHostsOn[node] > 1 })
	return desired
}

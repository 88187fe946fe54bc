// Package restore plans how a backup and the disks that were found become a cluster again. It is pure; package
// recovery reads the nodes and runs the plan.
//
// The disks say what exists: they may be newer than the backup, and their nodes may have any name. Whatever the
// backup expects and no node has is an error until the user skips it, because that node may merely be late.
package restore

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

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
	// Skip lists what is lost for good: nodes by name, daemons as mon.a or osd.3, and objects by SkipName.
	Skip []string
	// Rebuild builds a mon's store from the OSDs. Minority accepts the newest of too few stores.
	Rebuild, Minority bool
	// Image replaces the backup's Ceph image.
	Image   string
	Confirm string
}

// Store is a mon's store on the node with the hostname label Host, or on a PVC that was read there.
type Store struct {
	wire.FoundStore
	Host string
	PVC  bool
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
	Archive *backup.Archive
	// Mons are the backup's mon endpoints.
	Mons endpoints.List
	// Stores and Disks are what the nodes have.
	Stores []Store
	Disks  []reports.Record
}

// Skipped reports whether the user has given up a node or daemon.
func (p *Plan) Skipped(name string) bool { return slices.Contains(p.Skip, name) }

// CheckStopped fails if the old cluster is alive.
func (p *Plan) CheckStopped() error {
	for _, s := range p.Stores {
		if s.InUse {
			return fmt.Errorf("%s is running, so that cluster is alive: stop the old cluster's containers, for example by rebooting its nodes", s)
		}
	}
	return nil
}

// Store returns the store to start from, or nil for a rebuild.
func (p *Plan) Store() (*Store, error) {
	own := slices.DeleteFunc(slices.Clone(p.Stores), func(s Store) bool { return s.FSID != p.Archive.FSID || p.Skipped("mon."+s.ID) })
	// A mon that was removed before the backup has left its store behind.
	usable := slices.DeleteFunc(slices.Clone(own), func(s Store) bool {
		_, removed := p.Mons.Former[s.ID]
		return removed || int64(s.Epoch) < int64(p.Archive.OSDMap.Epoch) // an epoch has 32 bits
	})
	switch {
	case len(usable) == 0 && p.Rebuild:
		return nil, nil
	case len(usable) == 0:
		return nil, fmt.Errorf("no store of the mons %s was found that is readable and as new as the backup: add the nodes that are missing, "+
			"or, if all stores are lost for good, add --rebuild-mons", p.Mons.Members())
	}
	newest := slices.MaxFunc(usable, func(a, b Store) int {
		return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Version, b.Version), cmp.Compare(b.ID, a.ID))
	})
	missing := slices.DeleteFunc(slices.Clone(newest.Members), func(id string) bool {
		return slices.ContainsFunc(own, func(s Store) bool { return s.ID == id })
	})
	version, _ := release.ParseLabel(p.Archive.CephVersion)
	switch {
	case p.Rebuild:
		return nil, fmt.Errorf("%s has a store, which loses less than a rebuild: omit --rebuild-mons, or add --skip mon.%s if it is damaged", newest, newest.ID)
	case 2*len(missing) >= len(newest.Members) && !p.Minority: // only a majority is sure to have the last commit
		return nil, fmt.Errorf("the stores of the mons %s were not found, and may be newer than that of %s: add their nodes, "+
			"or, if they are lost for good, add --accept-minority", strings.Join(missing, ","), newest)
	case p.Image == "" && !version.IsZero() && newest.Release > version.Major:
		return nil, fmt.Errorf("the backup is too old: it has Ceph %d, and the mons were upgraded to %d since; use a newer one, or add --ceph-image",
			version.Major, newest.Release)
	}
	return &newest, nil
}

// LastMon returns the index of the highest mon ID that may have a store. A new mon with such an ID would start it.
func (p *Plan) LastMon() int {
	last := p.Mons.MaxID
	for _, name := range p.Skip {
		id, isMon := strings.CutPrefix(name, "mon.")
		if i, err := endpoints.Index(id); isMon && err == nil && !slices.Contains(p.Mons.External, id) {
			last = max(last, i)
		}
	}
	for _, s := range p.Stores {
		for _, id := range append([]string{s.ID}, s.Members...) {
			if i, err := endpoints.Index(id); err == nil && !slices.Contains(p.Mons.External, id) {
				last = max(last, i)
			}
		}
	}
	return last
}

// OSDs returns the OSDs to start, by ID. Of two disks with one ID, it leaves the choice to the operator.
func (p *Plan) OSDs() ([]reports.Record, error) {
	hosts := p.Hosts()
	byID := map[int][]reports.Record{}
	onPVCs := sets.New[string]()
	for _, pvc := range p.Archive.OfKind(pvcKind) {
		if o := p.osdOn(pvc, hosts); o != nil && o.UUID != "" && o.FSID == p.Archive.FSID {
			onPVCs.Insert(o.UUID)
			byID[o.ID] = append(byID[o.ID], reports.OnHost(*o, o.Volumes.Host))
		}
	}
	for _, r := range p.Disks {
		if !onPVCs.Has(r.UUID) { // a node also finds the volumes that are attached to it
			byID[r.ID] = append(byID[r.ID], r)
		}
	}
	if len(byID) == 0 && !slices.ContainsFunc(p.Stores, func(s Store) bool { return s.FSID == p.Archive.FSID }) {
		return nil, errors.New("no node has a disk or a mon of cluster " + p.Archive.FSID + ": the backup is of another cluster, or its nodes have not joined")
	}
	var missing []string
	for _, o := range p.Archive.OSDMap.OSDs {
		// A new OSD's Deployment causes a backup, which may precede its first boot.
		wasDeployed := o.UpFrom > 0 || p.Archive.OSDHosts[o.UUID] != ""
		mayHaveData := wasDeployed && !o.Destroyed()
		if name := ceph.OSDName(o.ID); byID[o.ID] == nil && mayHaveData && !p.Skipped(name) {
			missing = append(missing, name)
		}
	}
	if len(missing) > 0 {
		return nil, fmt.Errorf("no node has %s: add their nodes and disks, or list those that are gone for good with --skip", kit.Few(missing))
	}
	var osds []reports.Record
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		name := ceph.OSDName(id)
		found := byID[id]
		if p.Skipped(name) {
			continue
		}
		r := found[0]
		keyInMons := r.Encrypted && r.Volumes == nil
		switch {
		case len(found) > 1 && p.Rebuild:
			return nil, fmt.Errorf("%s is both on %s and on %s: detach the disk that was replaced", name, r.Node, found[1].Node)
		case p.Rebuild && keyInMons && p.Archive.ConfigKeys["dm-crypt/osd/"+r.UUID+"/luks"] == nil:
			return nil, fmt.Errorf("the backup is too old: it lacks the dm-crypt key of %s; use a newer one, or give that OSD up with --skip %[1]s", name)
		case len(found) == 1:
			osds = append(osds, r)
		}
	}
	return osds, nil
}

// Hosts maps old hostname labels to new ones. A node has taken the place of another if it has all that was found of it.
func (p *Plan) Hosts() map[string]string {
	now := map[string]sets.Set[string]{}
	moved := func(from, to string) { now[from] = now[from].Union(sets.New(to)) }
	for _, r := range p.Disks {
		moved(p.Archive.OSDHosts[r.UUID], r.Host)
	}
	for _, s := range p.Stores {
		if place := p.Mons.Mons[s.ID].Place; place != nil && !s.PVC && s.FSID == p.Archive.FSID {
			moved(place.Hostname, s.Host)
		}
	}
	hosts := map[string]string{}
	for from, to := range now {
		if from != "" && to.Len() == 1 {
			hosts[from] = to.UnsortedList()[0]
		}
	}
	maps.Copy(hosts, p.Nodes)
	maps.DeleteFunc(hosts, func(from, to string) bool { return from == to })
	return hosts
}

// Renames returns the pairs of old and new name that give CRUSH buckets the names of their OSDs' hosts. A bucket keeps
// its ID, so no data moves. One whose OSDs were split up or joined by others stays: Ceph then moves those OSDs, as it
// must to keep replicas apart.
func Renames(tree osd.Tree, hostOf map[int]string) (renames [][2]string) {
	taken := sets.New[string]()
	wanted := map[string]string{}
	claims := map[string]int{}
	for _, bucket := range tree.Nodes {
		taken.Insert(bucket.Name)
		if bucket.Type != "host" {
			claims[bucket.Name]++ // a zone or root keeps its name
			continue
		}
		hosts := sets.New[string]()
		for _, id := range bucket.Children {
			if host := hostOf[id]; host != "" {
				hosts.Insert(host)
			}
		}
		for host := range hosts {
			claims[host]++
			if hosts.Len() == 1 && host != bucket.Name {
				wanted[bucket.Name] = host
			}
		}
	}
	maps.DeleteFunc(wanted, func(_, to string) bool { return claims[to] > 1 })
	for len(wanted) > 0 {
		from := slices.Min(slices.Collect(maps.Keys(wanted)))
		to := wanted[from]
		if taken.Has(to) { // by a bucket that is renamed later, or by that of a lost node
			aside := to + "-old"
			for taken.Has(aside) {
				aside += "-old"
			}
			renames = append(renames, [2]string{to, aside})
			if wanted[to] != "" {
				wanted[aside] = wanted[to]
			}
			taken.Insert(aside)
			delete(wanted, to)
		}
		renames = append(renames, [2]string{from, to})
		taken.Delete(from).Insert(to)
		delete(wanted, from)
	}
	return renames
}

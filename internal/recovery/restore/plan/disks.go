package plan

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/osd/reports"
)

// ChooseCluster returns the fsid of the cluster to restore without a backup. inUse has the namespace of each cluster that is not
// lost, by fsid. Without --fsid, it chooses only if exactly one lost cluster was found and this namespace runs no other.
func (p *Plan) ChooseCluster(inUse map[string]string) (string, error) {
	found := p.describeClusters(inUse)
	all := strings.Join(slices.Sorted(maps.Values(found)), "; ")

	// Even a cluster that the user has chosen must be lost, or two sets of daemons would use the same stores and disks.
	if p.FSID != "" {
		switch namespace := inUse[p.FSID]; {
		case namespace != "":
			return "", fmt.Errorf("--fsid: cluster %s is not lost: it belongs to namespace %s", p.FSID, namespace)
		case found[p.FSID] == "":
			return "", fmt.Errorf("--fsid: no node has a mon store or a disk of cluster %s; they have %s", p.FSID, cmp.Or(all, "none of any lost cluster"))
		}
		return p.FSID, nil
	}

	// Neither stores nor disks make a cluster the better candidate. After a reset of the nodes, an empty cluster that was started
	// since has the only stores, and the lost one has the disks.
	candidates := slices.Collect(maps.Keys(found))

	// The restore stops a cluster that runs in this namespace. That takes --fsid even if there is only one candidate.
	running := slices.Contains(slices.Collect(maps.Values(inUse)), p.Archive.Namespace)
	switch {
	case len(candidates) == 0:
		return "", errors.New("no node has a mon store or a disk of a lost cluster: " +
			"check that all nodes have joined, and spec.dataDirHostPath; for a lost volume of a running cluster, see `volume ls --deleted`")
	case running:
		return "", fmt.Errorf("the CephCluster has started another cluster; to replace that with one on the nodes, add --fsid: %s", all)
	case len(candidates) > 1:
		return "", fmt.Errorf("the nodes have the stores or disks of several clusters; choose one with --fsid: %s", all)
	}
	return candidates[0], nil
}

// describeClusters returns a description of each cluster that was found and is not in use, by fsid.
func (p *Plan) describeClusters(inUse map[string]string) map[string]string {
	mons := map[string][]string{}
	osds := map[string][]string{}
	found := map[string]string{}
	for _, store := range p.Stores {
		mons[store.FSID] = append(mons[store.FSID], store.String())
		found[store.FSID] = ""
	}
	for _, disk := range p.Disks {
		osds[disk.FSID] = append(osds[disk.FSID], ceph.OSDName(disk.ID)+" on "+disk.Host)
		found[disk.FSID] = ""
	}

	// A store whose fsid cannot be read names no cluster that the user could choose.
	maps.DeleteFunc(found, func(fsid, _ string) bool { return fsid == "" || inUse[fsid] != "" })

	for fsid := range found {
		slices.Sort(mons[fsid])
		slices.Sort(osds[fsid])
		found[fsid] = fmt.Sprintf("%s (%s; %s)", fsid, cmp.Or(kit.Few(mons[fsid]), "no mon store"), cmp.Or(kit.Few(osds[fsid]), "no OSD"))
	}
	return found
}

// UseCluster takes what a backup would say about a cluster from the newest of its stores: the OSDs to expect, the epoch
// below which a store is outdated, and the mons' addresses. A store that the user has skipped counts too.
func (p *Plan) UseCluster(fsid string) {
	p.Archive.FSID = fsid
	p.Disks = slices.DeleteFunc(p.Disks, func(d reports.Record) bool { return d.FSID != fsid })

	// Without a store, nothing says what to expect. ChooseStore then asks for --rebuild-mons.
	stores := slices.DeleteFunc(slices.Clone(p.Stores), func(s Store) bool { return s.FSID != fsid })
	if len(stores) == 0 {
		return
	}
	newest := slices.MaxFunc(stores, byAge)
	p.Archive.OSDMap.Epoch = int(uint32(newest.Epoch)) // an epoch has 32 bits

	// UpFrom marks an OSD as one that may hold data, so that the restore does not go on without its disk.
	for _, id := range newest.OSDs {
		p.Archive.OSDMap.OSDs = append(p.Archive.OSDMap.OSDs, osd.OSD{ID: id, UpFrom: 1})
	}

	for _, s := range stores {
		addr, _ := netip.ParseAddrPort(s.Address) // without one, the mon gets a new address
		p.Mons.Mons[s.ID] = endpoints.Mon{ID: s.ID, Addr: addr}
	}
}

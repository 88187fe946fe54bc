package nfs

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/ganesha"
	"github.com/castellan-storage/castellan/internal/ceph/mgr"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/record"
)

const (
	// exportsRecord holds exports.owned. It is written before an export is created.
	exportsRecord = record.InOmap[map[string]int]("castellan-exports")
	// firstID is far above the IDs that the mgr assigns, which count from 1. The mgr refuses to change an
	// export's ID, so an export that someone creates at the same moment is not overwritten either.
	firstID = 50000
)

// exports is the observed state of the exports.
type exports struct {
	// owned maps the pseudo paths of the exports that came from the spec to their IDs.
	owned   map[string]int
	modules mgr.Modules
	// have is what the mgr lists, unless listErr is set. It is read only if the spec has or had exports.
	have    []ganesha.Export
	listErr error
	fsmap   fs.Map
}

func (x *exports) owns(e ganesha.Export) bool { return e.ID != 0 && x.owned[e.Pseudo] == e.ID }

func (s *state) hasExports() bool { return len(s.owned)+len(s.NFS.Spec.Exports) > 0 }

func (s *state) ownedExports() record.OmapEntry[map[string]int] {
	return exportsRecord.At(ganesha.Pool, string(s.Ganesha()), "exports")
}

func observeExports(ctx context.Context, s *state, cluster access.Cluster) (err error) {
	if s.pool == nil {
		return nil
	}
	if s.owned, err = s.ownedExports().Read(ctx, cluster.Objects); err != nil {
		return err
	}
	s.modules, err = mgr.RecentModules(ctx, cluster.Recent())
	if err != nil || s.index == nil || !s.hasExports() || !s.modules.On(ganesha.Module) {
		return err
	}
	s.have, s.listErr = s.Ganesha().Exports(ctx, cluster.Ceph) // the servers do not depend on the mgr
	s.fsmap, err = fs.New(cluster.Ceph).Dump(ctx)
	return err
}

func (s *state) planExports(cluster access.Cluster) kit.Plan {
	p := child.RequireModules(cluster.Object, s.modules, ganesha.Module)
	desired, err := Exports(s.NFS)
	switch {
	case !s.hasExports():
		return kit.Plan{Do: p.Do} // for `ceph nfs export` and the CSI driver
	case err != nil:
		return child.Invalid(err)
	case p.Wait != nil:
		return p
	case s.listErr != nil:
		return kit.Plan{Wait: child.ModuleFailed(s.listErr)}
	}
	p = s.planExportRemoval(desired)
	if len(p.Do) > 0 {
		return p
	}
	owned := s.assignIDs(desired)
	if !maps.Equal(owned, s.owned) {
		p.Do = append(p.Do, s.ownedExports().Save(owned))
	}
	var changes kit.Plan
	version := pods.ServedVersion(cluster.Object, cluster.Pods.CephVersion)
	for i, e := range desired {
		e.ID = owned[e.Pseudo]
		changes = kit.Join(changes, s.planExport(ExportField(i), e, version.Major >= 20))
	}
	if len(changes.Do) > 0 {
		changes.Do = []kit.Action{kit.Each(changes.Do)}
	}
	return kit.Join(p, changes)
}

// planExportRemoval removes the exports that came from the spec and are no longer desired.
func (s *state) planExportRemoval(desired []ganesha.Export) (p kit.Plan) {
	for _, e := range s.have {
		switch {
		case !s.owns(e) || slices.ContainsFunc(desired, func(d ganesha.Export) bool { return d.Pseudo == e.Pseudo }):
		case len(s.index) > ganesha.MaxIndexForRemoval && !s.removing():
			p.Await(child.Blocked(child.ReasonRefused, fmt.Sprintf("spec.exports: cannot remove %s: the mgr would drop some of the other %d exports",
				e.Pseudo, len(s.have)-1),
				"put the entry back and restrict its clients"))
		default:
			p.Do = append(p.Do, kit.IfStillPlanned(e.Remove()))
		}
	}
	return p
}

// assignIDs returns the next value of owned.
func (s *state) assignIDs(desired []ganesha.Export) map[string]int {
	owned := map[string]int{}
	used := sets.New[int]()
	for _, e := range s.have {
		used.Insert(e.ID)
		if s.owns(e) {
			owned[e.Pseudo] = e.ID
		}
	}
	// The servers may not have dropped an export that was just removed, so its ID is not free yet.
	recorded := sets.New(slices.Collect(maps.Values(s.owned))...)
	for _, e := range desired {
		for id := cmp.Or(s.owned[e.Pseudo], firstID); owned[e.Pseudo] == 0; id++ {
			if !used.Has(id) && (id == s.owned[e.Pseudo] || !recorded.Has(id)) {
				owned[e.Pseudo] = id
				used.Insert(id)
			}
		}
	}
	return owned
}

// planExport plans one export. checksPath is true if the mgr refuses a missing directory.
func (s *state) planExport(field string, e ganesha.Export, checksPath bool) kit.Plan {
	i := slices.IndexFunc(s.have, func(have ganesha.Export) bool { return have.ID == e.ID })
	other := slices.IndexFunc(s.have, e.Overlaps)
	listed := e
	if i >= 0 {
		listed.FSAL.User = s.have[i].FSAL.User
	}
	switch filesystem := s.fsmap.Find(e.FSAL.Filesystem); {
	case i < 0 && other >= 0:
		return child.Conflict(field+".pseudoPath", "export %s exists and is not declared in the spec", s.have[other].Pseudo)
	case filesystem == nil:
		return child.Invalid(child.NotFound(field+".filesystemName", "filesystem %q does not exist", e.FSAL.Filesystem))
	case i >= 0 && reflect.DeepEqual(s.have[i], listed):
		return kit.Plan{}
	case i >= 0 && (s.have[i].Path != e.Path || s.have[i].FSAL != listed.FSAL):
		return child.Invalid(kit.Terminal(field+".path", "export %s serves %s of filesystem %s, which cannot change; remove the entry first",
			e.Pseudo, s.have[i].Path, s.have[i].FSAL.Filesystem))
	case i >= 0 && s.have[i].HasOwnUser():
		return child.Invalid(kit.Terminal(field, "export %s was created by an older Ceph, whose exports cannot change while they are served; "+
			"remove the entry, then add it again", e.Pseudo))
	case !filesystem.MDSMap.Serving():
		return kit.Plan{
			Wait: &kit.Wait{Reason: ReasonNoFilesystem, Message: field + ".filesystemName: not all ranks of " + e.FSAL.Filesystem + " are active", For: 2 * time.Second},
		}
	}
	apply := child.Refusable{Change: e.Apply(), Hint: "check " + field + ".path"}
	if s.owned[e.Pseudo] == 0 && checksPath { // the first attempt saves the time of a mount
		return kit.Plan{Do: []kit.Action{apply}}
	}
	return kit.Plan{Do: []kit.Action{ifDirectory{apply, e.FSAL.Filesystem, e.Path}}}
}

// ifDirectory applies an export only if its directory exists. The mgr of Ceph 20.2.4 leaks two threads
// for each attempt, so it must not be polled.
type ifDirectory struct {
	child.Refusable
	filesystem, path string
}

// Do implements access.Action.
func (a ifDirectory) Do(ctx context.Context, c ceph.Commander) error {
	err := ceph.FilesystemsOf(c).Mount(ctx, a.filesystem, func(t ceph.Tree) error {
		_, err := t.ReadDir(a.path, 1)
		return err
	})
	if err != nil {
		return kit.Waiting(*child.Blocked(child.ReasonRefused, a.What+": "+err.Error(), a.Hint))
	}
	return a.Refusable.Do(ctx, c)
}

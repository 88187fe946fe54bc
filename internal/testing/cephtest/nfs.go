package cephtest

import (
	"encoding/json"
	"fmt"
	"slices"
	"syscall"

	"github.com/castellan-storage/castellan/internal/ceph/ganesha"
)

func nfsCommands() map[string]*spec {
	command := func(flags int, sig string, run func(*Cluster, ganesha.Cluster, args) reply) *spec {
		return entry(onMgr|flags, "cluster_id:str "+sig, moduleCmd(ganesha.Module, func(c *Cluster, a args) reply {
			id := ganesha.Cluster(a.str("cluster_id"))
			if c.objects[id.Object(id.Index())] == nil {
				return fail(syscall.ENOENT, "Cluster '%s' does not exist", id)
			}
			return run(c, id, a)
		}))
	}
	return map[string]*spec{
		"nfs export ls": command(0, "detailed:bool?", func(c *Cluster, id ganesha.Cluster, a args) reply {
			list := []any{}
			for _, e := range c.exports {
				switch {
				case e.Cluster != id:
				case !a.yes("detailed"):
					list = append(list, e.Pseudo)
				case c.reef():
					list = append(list, asReefExport(e))
				default:
					list = append(list, e)
				}
			}
			return jsonReply(list)
		}),
		"nfs export apply": command(rw, "", (*Cluster).applyExport),
		"nfs export rm": command(rw, "pseudo_path:str", func(c *Cluster, id ganesha.Cluster, a args) reply {
			if i := c.findExport(id, a.str("pseudo_path")); i >= 0 {
				delete(c.objects, id.Object(fmt.Sprint("export-", c.exports[i].ID)))
				c.exports = slices.Delete(c.exports, i, i+1)
			}
			return reply{}
		}),
	}
}

func (c *Cluster) findExport(id ganesha.Cluster, pseudo string) int {
	return slices.IndexFunc(c.exports, func(e ganesha.Export) bool { return e.Cluster == id && e.Pseudo == pseudo })
}

func (c *Cluster) applyExport(id ganesha.Cluster, a args) (r reply) {
	var e ganesha.Export
	err := json.Unmarshal(a.in, &e)
	switch i, f := c.findExport(id, e.Pseudo), c.findFS(e.FSAL.Filesystem); {
	case err != nil:
		return fail(syscall.EINVAL, "%v", err)
	case i >= 0 && c.exports[i].ID != e.ID:
		return fail(syscall.EINVAL, "Export ID changed, Cannot update export")
	case f == nil || e.Path != "/" && f.files[e.Path] == nil && !c.reef():
		return fail(syscall.ENOENT, "path %s does not exist", e.Path)
	case i >= 0 && c.exports[i].HasOwnUser(): // the change is stored nevertheless
		r = fail(syscall.EAGAIN, "No orchestrator configured")
	}
	if e.FSAL.User = fmt.Sprintf("nfs.%s.%s.hash", id, e.FSAL.Filesystem); c.reef() {
		e.FSAL.User = fmt.Sprintf("nfs.%s.%d", id, e.ID)
	}
	c.exports = append(slices.DeleteFunc(c.exports, func(old ganesha.Export) bool { return old.Cluster == id && old.ID == e.ID }), e)
	c.objects[id.Object(fmt.Sprint("export-", e.ID))] = &object{data: fmt.Appendf(nil, "EXPORT { FSAL { filesystem = %q; } path = %q; pseudo = %q; }",
		e.FSAL.Filesystem, e.Path, e.Pseudo)}
	return r
}

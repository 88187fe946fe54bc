package cephtest

import (
	"errors"
	"fmt"
	"slices"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// IsolateMon gives a stopped mon a monmap with only itself, as monmaptool and ceph-mon --inject-monmap do.
func (c *Cluster) IsolateMon(name string, addrs ceph.Addrs) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if slices.ContainsFunc(c.mon.mons, func(m *monDaemon) bool { return m.running }) {
		return errors.New("a mon is running")
	}
	i := slices.IndexFunc(c.mon.mons, func(m *monDaemon) bool { return m.name == name })
	if i < 0 {
		return fmt.Errorf("mon %s was removed, so its store is outdated", name)
	}
	c.mon.mons[i].addrs = addrs
	c.mon.mons = []*monDaemon{c.mon.mons[i]}
	c.newMonmap()
	return nil
}

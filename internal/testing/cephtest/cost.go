package cephtest

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/castellan-storage/castellan/internal/ceph"
)

// What commands cost a real mon, from hack/calibrate-mon. docs/development/benchmarks.md has the measurements.
const (
	costPerCommand = 300 * time.Microsecond
	// A pool's read balance runs CRUSH for every PG, which draws a straw for each item of the buckets on its way.
	costPerPG        = 12 * time.Microsecond
	costPerPGAndItem = 300 * time.Nanosecond
)

// costPerOSD holds the commands whose cost grows with the number of OSDs.
var costPerOSD = map[string]time.Duration{
	"osd dump":        28 * time.Microsecond,
	"osd info":        24 * time.Microsecond,
	"osd metadata":    22 * time.Microsecond,
	"versions":        10 * time.Microsecond,
	"osd tree":        8 * time.Microsecond,
	"auth export":     5 * time.Microsecond,
	"auth ls":         4 * time.Microsecond,
	"osd crush dump":  4 * time.Microsecond,
	"config dump":     2 * time.Microsecond,
	"config-key dump": 2 * time.Microsecond,
}

// cost returns the CPU time that a mon needs for a command.
func (c *Cluster) cost(cmd ceph.Command, pgsPerOSD int) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	cost := costPerCommand
	osds := time.Duration(len(c.osd.byID))
	filtered := cmd.Args["id"] != nil || cmd.Args["key"] != nil || cmd.Args["states"] != nil || cmd.Args["entity"] != nil
	if !filtered {
		cost += osds * costPerOSD[cmd.Prefix]
	}
	listsPools := cmd.Prefix == "osd pool ls" && cmd.Args["detail"] != nil
	if listsPools || cmd.Prefix == "osd dump" {
		perPG := costPerPG + costPerPGAndItem*time.Duration(c.itemsAboveOSD())
		cost += osds * time.Duration(pgsPerOSD) * perPG
	}
	return cost
}

// itemsAboveOSD returns how many items the buckets from the root to an OSD have together, on average.
func (c *Cluster) itemsAboveOSD() int {
	items := 0
	for _, it := range c.crush.items {
		for b := it.parent; b != nil; b = b.parent {
			items += len(b.children)
		}
	}
	return items / max(len(c.crush.items), 1)
}

// Usage is what the commands with one prefix have cost a mon.
type Usage struct {
	// Abandoned counts those of the Commands whose sender gave up waiting.
	Commands, Abandoned int
	Busy                time.Duration
}

// MonQueue is the mon that a client is connected to. It handles one command at a time, and each takes as long as on a
// real mon, without using the CPU. A change costs no commit, and commands to other daemons are free.
type MonQueue struct {
	cluster   *Cluster
	pgsPerOSD int

	mu     sync.Mutex
	freeAt time.Time
	usage  map[string]Usage
}

// NewMonQueue returns an idle mon of c. Costs are those of replicated pools with pgsPerOSD PGs for each OSD, whatever
// pools c has: its PG model is too slow for that many. 32 gives an OSD about 100 replicas.
func NewMonQueue(c *Cluster, pgsPerOSD int) *MonQueue {
	return &MonQueue{cluster: c, pgsPerOSD: pgsPerOSD, usage: map[string]Usage{}}
}

// Usage returns the totals by prefix. A command counts when it arrives.
func (q *MonQueue) Usage() map[string]Usage {
	q.mu.Lock()
	defer q.mu.Unlock()
	return maps.Clone(q.usage)
}

// Before returns a Commander whose commands pass the queue on their way to next. As on a real mon, a command whose
// sender gives up is still executed, and delays those behind it.
func (q *MonQueue) Before(next ceph.Commander) ceph.Commander {
	return ceph.Func(func(ctx context.Context, to ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
		if to != ceph.ToMon {
			return ceph.Do(ctx, next, to, cmd)
		}
		var reply ceph.Reply
		var err error
		start, end := q.book(cmd)
		done := make(chan struct{})
		go func() {
			defer close(done)
			<-time.After(time.Until(start))
			reply, err = next.Mon(context.WithoutCancel(ctx), cmd)
			<-time.After(time.Until(end))
		}()
		bound, cancel := cmd.Bound(ctx)
		defer cancel()
		select {
		case <-done:
			return reply, err
		case <-bound.Done():
			q.abandon(cmd)
			return ceph.Reply{}, unreachable(cmd.Prefix, bound.Err())
		}
	})
}

// book reserves the mon's next free time for a command.
func (q *MonQueue) book(cmd ceph.Command) (start, end time.Time) {
	cost := q.cluster.cost(cmd, q.pgsPerOSD)
	q.mu.Lock()
	defer q.mu.Unlock()
	start = time.Now()
	if q.freeAt.After(start) {
		start = q.freeAt
	}
	q.freeAt = start.Add(cost)
	u := q.usage[cmd.Prefix]
	u.Commands++
	u.Busy += cost
	q.usage[cmd.Prefix] = u
	return start, q.freeAt
}

func (q *MonQueue) abandon(cmd ceph.Command) {
	q.mu.Lock()
	defer q.mu.Unlock()
	u := q.usage[cmd.Prefix]
	u.Abandoned++
	q.usage[cmd.Prefix] = u
}

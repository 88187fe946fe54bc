package cephtest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
)

// pgStatBytes is about the size of one PG in the replies to `pg ls` and `pg ls-by-osd`.
const pgStatBytes = 2 << 10

// replicas is the size of the pools that PGsPerOSD stands for.
const replicas = 3

// PGsPerOSD gives the lists of all PGs the size that they have with n PGs per OSD, for benchmarks. The PG model is too
// slow for that many, so the lists repeat its PGs.
func PGsPerOSD(n int) Option { return func(c *Cluster) { c.pgsPerOSD = n } }

// pgList returns a reply with these PGs under a key, repeated until there are count.
func pgList(key string, pgs []obj, count int) reply {
	if len(pgs) == 0 || len(pgs) >= count {
		return jsonReply(obj{"pg_ready": true, key: pgs})
	}

	var encoded [][]byte
	for _, p := range pgs {
		encoded = append(encoded, bytes.TrimSpace(jsonReply(p).out))
	}
	for i := len(pgs); i < count; i++ {
		encoded = append(encoded, encoded[i%len(pgs)])
	}
	return reply{out: fmt.Appendf(nil, `{"pg_ready":true,%q:[%s]}`, key, bytes.Join(encoded, []byte(",")))}
}

// allPGs is the number of PGs that PGsPerOSD asks for.
func (c *Cluster) allPGs() int { return c.pgsPerOSD * len(c.osd.byID) }

// withStats pads a PG to pgStatBytes if PGsPerOSD is set, in place of the statistics that the operator does not read.
func (c *Cluster) withStats(pg obj) obj {
	if c.pgsPerOSD > 0 {
		const counter = "1234567,"
		missing := pgStatBytes - len(jsonReply(pg).out)
		pg["other_stats"] = json.RawMessage("[" + strings.Repeat(counter, missing/len(counter)) + "0]")
	}
	return pg
}

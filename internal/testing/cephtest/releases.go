package cephtest

import (
	"bytes"
	"encoding/json"
	"strings"
	"syscall"

	"github.com/castellan-storage/castellan/internal/ceph/ganesha"
)

// reef reports whether the cluster answers as Ceph 18.2.7, which it does until every mon is newer. Otherwise it
// answers as 19.2.3 or 20.2.4.
func (c *Cluster) reef() bool {
	if len(c.mon.mons) == 0 {
		return releaseName(c.version) == "reef"
	}
	return c.minMonRelease() == releaseNumber("reef")
}

// squid reports whether the cluster answers as Ceph 19.2.3, which it does while its oldest mon has any version of 19.
// No such Ceph could be run. The fake has the differences that Ceph's changelogs name, and otherwise answers as 20.2.4.
func (c *Cluster) squid() bool {
	if len(c.mon.mons) == 0 {
		return releaseName(c.version) == "squid"
	}
	return c.minMonRelease() == releaseNumber("squid")
}

// beforeTentacle reports whether the cluster lacks aes256k, NVMe-oF and the newer settings of RBD mirroring.
func (c *Cluster) beforeTentacle() bool { return c.reef() || c.squid() }

// knows reports whether the cluster's release has a command.
func (c *Cluster) knows(prefix string) bool {
	switch {
	case prefix == "auth rotate":
		return !c.reef()
	case prefix == "fs snapshot mirror ls": // 18.2.5 has it, and 19.2.4
		return releaseName(c.mgr.active.version) != "squid"
	case prefix == "mon set", strings.HasPrefix(prefix, "nvme-gw "):
		return !c.beforeTentacle()
	}
	return true
}

// infinity is the JSON string that stands for a bare inf until a reply is sent.
const infinity = "cephtest:inf"

// squidReadBalance is the score of a replicated pool whose PGs are on few of many OSDs. Ceph 19 prints it for a pool
// with one PG on more than 600 OSDs. The fake prints it at any size.
func squidReadBalance() obj {
	return obj{"score_type": "Fair distribution", "score_acting": infinity, "score_stable": infinity, "optimal_score": 0, "raw_score_acting": 610}
}

// withBareInfinity returns a reply as Ceph 19 prints it, which is not valid JSON.
func withBareInfinity(r reply) reply {
	r.out = bytes.ReplaceAll(r.out, []byte(`"`+infinity+`"`), []byte("inf"))
	return r
}

// asReefExport returns an export as Ceph 18 lists it after reading it from RADOS: a single sectype is not in a list.
func asReefExport(e ganesha.Export) any {
	if len(e.SecType) != 1 {
		return e
	}
	var fields obj
	_ = json.Unmarshal(jsonReply(e).out, &fields) // just encoded
	fields["sectype"] = e.SecType[0]
	return fields
}

// errno returns the errno with which the cluster's release refuses a command.
func (c *Cluster) errno(reef, tentacle syscall.Errno) syscall.Errno {
	if c.reef() {
		return reef
	}
	return tentacle
}

// removeCiphers removes from a monmap what came with aes256k.
func removeCiphers(m obj) {
	for _, key := range []string{"auth_epoch", "auth_service_cipher", "auth_allowed_ciphers", "auth_preferred_cipher"} {
		delete(m, key)
	}
}

// asReefMonmap misspells two keys as Ceph 18 does.
func asReefMonmap(m obj) {
	m["disallowed_leaders: "], m["removed_ranks: "] = m["disallowed_leaders"], m["removed_ranks"]
	delete(m, "disallowed_leaders")
	delete(m, "removed_ranks")
}

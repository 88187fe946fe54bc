package cephtest

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

const rbdMirroring = "rbd_mirroring"

func rbdMirrorCommands() map[string]*spec {
	return map[string]*spec{
		"service status":       entry(onMgr, "", func(*Cluster, args) reply { return jsonReply(obj{}) }),
		"rbd perf image stats": entry(onMgr, "sort_by:str?", (*Cluster).imageStats),
		"rbd mirror snapshot schedule add": entry(onMgr|rw, "level_spec:str interval:str start_time:str?",
			func(c *Cluster, a args) reply { return c.editRBDSchedule(a, true) }),
		"rbd mirror snapshot schedule remove": entry(onMgr|rw, "level_spec:str interval:str? start_time:str?",
			func(c *Cluster, a args) reply { return c.editRBDSchedule(a, false) }),
	}
}

// editRBDSchedule stores 60m as 1h and 14:00 as 14:00:00, as examples of the mgr's normalization.
func (c *Cluster) editRBDSchedule(a args, add bool) reply {
	name, rest, _ := strings.Cut(a.str("level_spec"), "/")
	namespace, nested := strings.CutSuffix(rest, "/")
	if c.findPool(name) == nil || namespace != "" && (rbdLocation{c, name, namespace}).mirrorMode() != "image" {
		return fail(syscall.EINVAL, "%s is not in mirror image mode", a.str("level_spec"))
	}
	top, key := rbdLocation{c, name, ""}, strconv.Itoa(c.findPool(name).id)
	if nested {
		key += "/" + namespace
	}
	item := obj{"interval": cmp.Or(map[string]string{"60m": "1h"}[a.str("interval")], a.str("interval")), "start_time": a.m["start_time"]}
	if len(a.str("start_time")) == len("14:00") {
		item["start_time"] = a.str("start_time") + ":00"
	}
	const object = "rbd_mirror_snapshot_schedule"
	var list []obj
	_ = json.Unmarshal(top.omap(object)[key], &list) // absent is empty
	if list = slices.DeleteFunc(list, func(have obj) bool { return maps.Equal(have, item) }); add {
		list = append(list, item)
	}
	if top.set(object, key, jsonReply(list).out); len(list) == 0 {
		delete(top.omap(object), key)
	}
	return reply{}
}

var (
	rbdModes      = []string{"disabled", "image", "pool", "init-only"}
	rbdDirections = []string{"rx-only", "tx-only", "rx-tx"}
)

func (l rbdLocation) mirrorMode() string {
	if raw := l.omap(rbdMirroring)["mirror_mode"]; raw != nil {
		return rbdModes[raw[0]]
	}
	return "disabled"
}

func (l rbdLocation) mirrorKeys(prefix string) []string {
	return slices.DeleteFunc(slices.Collect(maps.Keys(l.omap(rbdMirroring))), func(key string) bool { return !strings.HasPrefix(key, prefix) })
}

// mirror runs "rbd mirror pool WORDS". A peer's UUID is its site name.
func (l rbdLocation) mirror(words []string, opt map[string]string, input string) reply {
	switch command := strings.Join(words[:min(2, len(words))], " "); command {
	case "disable":
		return l.setMirrorMode("disabled", l.namespace)
	case "enable image", "enable pool", "enable init-only":
		return l.setMirrorMode(words[1], append(words, l.namespace)[2]) // the value of --remote-namespace is a word
	case "peer add":
		client, site, _ := strings.Cut(words[2], "@")
		l.putPeer(site, client, "rx-tx")
	case "peer set":
		raw := l.omap(rbdMirroring)["mirror_peer_"+words[2]]
		values := map[string]string{"client": string(raw[18+2*len(words[2]) : len(raw)-21]), "direction": rbdDirections[raw[len(raw)-13]]}
		values[words[3]] = words[4]
		l.putPeer(words[2], values["client"], values["direction"])
	case "peer remove":
		delete(l.omap(rbdMirroring), "mirror_peer_"+words[2])
		delete(l.c.keys, l.peerKey(words[2]))
	case "peer bootstrap":
		return l.importPeer(input, opt["direction"])
	default:
		l.c.t.Errorf("cephtest: unknown command rbd mirror pool %s", command)
	}
	return reply{}
}

func (l rbdLocation) setMirrorMode(mode, remote string) reply {
	was, kv, on := l.mirrorMode(), l.omap(rbdMirroring), mode == "image" || mode == "pool"
	switch {
	case l.c.beforeTentacle() && mode == "init-only":
		return fail(syscall.EINVAL, "failed to set mirror mode")
	case l.c.beforeTentacle() && remote != l.namespace:
		return fail(syscall.EOPNOTSUPP, "failed to set the remote namespace")
	case on && (was == "image" || was == "pool") && !bytes.Equal(kv["remote_namespace"], rbdString(remote)):
		return fail(syscall.EINVAL, "failed to set the remote namespace")
	case mode == "disabled" && len(l.mirrorKeys("mirror_peer_")) > 0, !on && was == "image" && len(l.mirrorKeys("image_")) > 0:
		return fail(syscall.EBUSY, "peers or images are still registered")
	case !on:
		maps.DeleteFunc(kv, func(key string, _ []byte) bool { return !strings.HasPrefix(key, "mirror_peer_") })
	}
	l.set(rbdMirroring, "mirror_mode", []byte{byte(slices.Index(rbdModes, mode)), 0, 0, 0})
	l.set(rbdMirroring, "remote_namespace", rbdString(remote))
	return reply{}
}

func (l rbdLocation) peerKey(uuid string) string {
	return fmt.Sprintf("rbd/mirror/peer/%d/%s", l.c.findPool(l.pool).id, uuid)
}

func (l rbdLocation) putPeer(site, client, direction string) {
	body := slices.Concat(rbdString(site), rbdString(site), rbdString(client), make([]byte, 8),
		[]byte{byte(slices.Index(rbdDirections, direction))}, make([]byte, 12))
	l.set(rbdMirroring, "mirror_peer_"+site, append(binary.LittleEndian.AppendUint32([]byte{2, 1}, uint32(len(body))), body...))
}

// importPeer neither contacts nor changes the other cluster, unlike rbd.
func (l rbdLocation) importPeer(text, direction string) reply {
	var token map[string]string
	if raw, err := base64.StdEncoding.DecodeString(text); err != nil || json.Unmarshal(raw, &token) != nil {
		return fail(syscall.EINVAL, "failed to import peer bootstrap token")
	}
	if have := l.mirrorKeys("mirror_peer_"); len(have) > 0 && !slices.Contains(have, "mirror_peer_"+token["fsid"]) {
		return fail(syscall.EEXIST, "multiple peers are not currently supported")
	}
	l.putPeer(token["fsid"], "client."+token["client_id"], direction)
	l.c.keys[l.peerKey(token["fsid"])] = string(jsonReply(obj{"key": token["key"], "mon_host": token["mon_host"]}).out)
	return reply{}
}

package clusterconfig

import (
	"bytes"
	"encoding/json"
	"strings"
)

// This file merges a new record into a stored one. It works on raw JSON, so that the keys which others have added keep
// their bytes and their order. All of that JSON has been parsed or encoded before, so it is valid.

// member is one key of a JSON object, in the order in which it appears.
type member struct {
	key string
	raw json.RawMessage
}

// parseObject returns the members of a JSON object in order. ok is false if raw is not an object.
func parseObject(raw json.RawMessage) (list []member, ok bool) {
	dec := json.NewDecoder(bytes.NewReader(raw))
	if start, _ := dec.Token(); start != json.Delim('{') {
		return nil, false
	}

	for dec.More() {
		key, _ := dec.Token()
		next := member{key: key.(string)}
		_ = dec.Decode(&next.raw)
		list = append(list, next)
	}
	return list, true
}

// encodeObject writes members as a JSON object.
func encodeObject(list []member) json.RawMessage {
	var members []string
	for _, m := range list {
		key, _ := json.Marshal(m.key)
		members = append(members, string(key)+":"+string(m.raw))
	}
	return json.RawMessage("{" + strings.Join(members, ",") + "}")
}

// keys is a tree of the keys that this package writes. Keys outside of it belong
// to others. A nil child is a value that is written as a whole.
type keys map[string]keys

// find looks up a key case-insensitively, as drivers do.
func (k keys) find(name string) (keys, bool) {
	for key, children := range k {
		if strings.EqualFold(key, name) {
			return children, true
		}
	}
	return nil, false
}

// managedKeys returns the keys of a Record.
func managedKeys() keys {
	return keys{
		"clusterID": nil, "monitors": nil,
		"cephFS": {"subvolumeGroup": nil, "kernelMountOptions": nil, "fuseMountOptions": nil,
			"radosNamespace": nil, "controllerPublishSecretRef": nil},
		"rbd": {"radosNamespace": nil, "mirrorCount": nil, "mirrorDaemonCount": nil,
			"controllerPublishSecretRef": nil, "nodePublishSecretRef": nil},
		"nfs":          {},
		"nvmeof":       {"radosNamespace": nil, "controllerPublishSecretRef": nil},
		"readAffinity": {"enabled": nil, "crushLocationLabels": nil},
		"replicationDestination": {"remoteClusterID": nil,
			"rbd": {"remotePoolMapping": nil}},
	}
}

// merge returns fresh followed by the unmanaged keys of old, in their original order.
func merge(old, fresh json.RawMessage, ours keys) json.RawMessage {
	oldMembers, oldIsObject := parseObject(old)
	merged, freshIsObject := parseObject(fresh)
	if !oldIsObject || !freshIsObject {
		return fresh
	}

	indexOf := make(map[string]int, len(merged))
	for i, m := range merged {
		indexOf[strings.ToLower(m.key)] = i
	}

	for _, m := range oldMembers {
		i, inFresh := indexOf[strings.ToLower(m.key)]
		children, isManaged := ours.find(m.key)
		switch {
		case inFresh && children != nil:
			// A nested object, such as "rbd", may have keys of others too.
			merged[i].raw = merge(m.raw, merged[i].raw, children)
		case !inFresh && !isManaged:
			// A key of others is kept. A managed key that fresh lacks is dropped.
			indexOf[strings.ToLower(m.key)] = len(merged)
			merged = append(merged, m)
		}
	}
	return encodeObject(merged)
}

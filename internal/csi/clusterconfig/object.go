package clusterconfig

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
)

// This file merges a new record into a stored one. It works on raw JSON, so that the keys which others have added keep
// their bytes and their order.

// member is one key of a JSON object, in the order in which it appears.
type member struct {
	key string
	raw json.RawMessage
}

// parseObject returns the members of a JSON object in order. ok is false if raw is valid JSON but not an object.
func parseObject(raw json.RawMessage) (list []member, ok bool, err error) {
	dec := json.NewDecoder(bytes.NewReader(raw))
	start, err := dec.Token()
	if err != nil {
		return nil, false, fmt.Errorf("reading a JSON object: %w", err)
	}
	if start != json.Delim('{') {
		return nil, false, nil
	}

	for dec.More() {
		key, err := dec.Token()
		if err != nil {
			return nil, false, fmt.Errorf("reading a key of a JSON object: %w", err)
		}
		var value json.RawMessage
		if err := dec.Decode(&value); err != nil {
			return nil, false, fmt.Errorf("reading the value of key %v: %w", key, err)
		}
		name, _ := key.(string)
		list = append(list, member{name, value})
	}
	return list, true, nil
}

// encodeObject writes members as a JSON object.
func encodeObject(list []member) (json.RawMessage, error) {
	var b bytes.Buffer
	b.WriteByte('{')
	for i, m := range list {
		if i > 0 {
			b.WriteByte(',')
		}
		key, err := json.Marshal(m.key)
		if err != nil {
			return nil, fmt.Errorf("encoding a key: %w", err)
		}
		b.Write(key)
		b.WriteByte(':')
		b.Write(m.raw)
	}
	b.WriteByte('}')
	return b.Bytes(), nil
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
func merge(old, fresh json.RawMessage, ours keys) (json.RawMessage, error) {
	oldMembers, oldIsObject, err := parseObject(old)
	if err != nil {
		return nil, err
	}
	merged, freshIsObject, err := parseObject(fresh)
	if err != nil {
		return nil, err
	}
	if !oldIsObject || !freshIsObject {
		return fresh, nil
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
			merged[i].raw, err = merge(m.raw, merged[i].raw, children)
			if err != nil {
				return nil, err
			}
		case !inFresh && !isManaged:
			// A key of others is kept. A managed key that fresh lacks is dropped.
			indexOf[strings.ToLower(m.key)] = len(merged)
			merged = append(merged, m)
		}
	}
	return encodeObject(merged)
}

package cephtest

import (
	"encoding/json"
	"testing"
)

func TestRepliesAreEncodedAsByMarshal(t *testing.T) {
	v := obj{
		"int": -1, "int64": int64(1) << 60, "float": 0.85, "bool": true, "nil": nil,
		"strings": []string{"", "plain", `"`, `\`, "<", ">", "&", "\n", "ü", "\xff"},
		"ints":    []int{1, 2}, "no ints": []int(nil), "empty": []obj{},
		"objects": []obj{{"b": 1, "a": obj{}}, nil}, `"key"`: struct{ A int }{1},
	}

	want, err := json.Marshal(v)
	if got := appendJSON(nil, v); err != nil || string(got) != string(want) {
		t.Errorf("appendJSON = %s, want %s (error %v)", got, want, err)
	}
}

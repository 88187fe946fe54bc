package cephtest

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
)

type obj = map[string]any

// jsonReply writes v the way mons do: after a blank line.
func jsonReply(v any) reply {
	return reply{out: appendJSON(append(make([]byte, 0, 1024), '\n'), v)}
}

// appendJSON appends what json.Marshal returns. It writes the usual parts of a reply itself, because json.Marshal is several
// times slower for maps, and a simulation reads thousands of replies.
func appendJSON(out []byte, v any) []byte {
	switch v := v.(type) {
	case int:
		return strconv.AppendInt(out, int64(v), 10)
	case int64:
		return strconv.AppendInt(out, v, 10)
	case bool:
		return strconv.AppendBool(out, v)
	case string:
		return appendString(out, v)
	case []int:
		return appendList(out, v)
	case []string:
		return appendList(out, v)
	case []obj:
		return appendList(out, v)
	case obj:
		return appendObject(out, v)
	}
	return appendMarshaled(out, v)
}

func appendMarshaled(out []byte, v any) []byte {
	encoded, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("cephtest: encoding a reply: %v", err))
	}
	return append(out, encoded...)
}

func appendString(out []byte, s string) []byte {
	for _, c := range []byte(s) {
		if c < ' ' || c > '~' || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			return appendMarshaled(out, s)
		}
	}
	out = append(out, '"')
	out = append(out, s...)
	return append(out, '"')
}

func appendList[T any](out []byte, list []T) []byte {
	if list == nil {
		return append(out, "null"...)
	}

	out = append(out, '[')
	for i, item := range list {
		if i > 0 {
			out = append(out, ',')
		}
		out = appendJSON(out, item)
	}
	return append(out, ']')
}

func appendObject(out []byte, object obj) []byte {
	if object == nil {
		return append(out, "null"...)
	}

	keys := make([]string, 0, 32)
	for key := range object {
		keys = append(keys, key)
	}
	slices.Sort(keys)

	out = append(out, '{')
	for i, key := range keys {
		if i > 0 {
			out = append(out, ',')
		}
		out = append(appendString(out, key), ':')
		out = appendJSON(out, object[key])
	}
	return append(out, '}')
}

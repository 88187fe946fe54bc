package ceph

import (
	"errors"
	"fmt"
	"testing"
)

func TestStandardJSON(t *testing.T) {
	for in, want := range map[string]string{
		`{"a":inf,"b":-inf,"c":nan,"d":-nan}`: `{"a":null,"b":null,"c":null,"d":null}`,
		"[ inf ,\n-nan\n]":                    "[ null ,\nnull\n]",
		`inf`:                                 `inf`,
		`{"inf":"a nan, -inf","b":inf}`:       `{"inf":"a nan, -inf","b":null}`,
		`["\":inf,",inf]`:                     `["\":inf,",null]`,
		`["\\",inf]`:                          `["\\",null]`,
		`[null,-1,1e-5,info,-nano]`:           `[null,-1,1e-5,info,-nano]`,
		`["cut off \`:                         `["cut off \`,
	} {
		out := []byte(in)
		if got := string(StandardJSON(out)); got != want || string(out) != in {
			t.Errorf("StandardJSON(%s) = %s and leaves the input %s, want %s", in, got, out, want)
		}
	}
}

func TestDecodeNonFiniteNumbers(t *testing.T) {
	type pool struct {
		Name  string
		Score float64
	}
	got, err := Decode[[]pool]("osd dump", []byte(`[{"name":"inf","score":inf},{"name":"b","score":1.5}]`))
	if want := "[{inf 0} {b 1.5}]"; err != nil || fmt.Sprint(got) != want {
		t.Errorf("Decode = %v, %v, want %s", got, err, want)
	}
	// As null, a whole reply would decode to an empty list.
	for _, reply := range []string{`[{"score":inf}`, `[{"score":in`, `[{"score":inf}] x`, `[{"score":infinite}]`, "\nnan\n"} {
		got, err := Decode[[]pool]("osd dump", []byte(reply))
		if _, ok := errors.AsType[*DecodeError](err); !ok {
			t.Errorf("Decode(%s) = %v, %v, want a DecodeError", reply, got, err)
		}
	}
}

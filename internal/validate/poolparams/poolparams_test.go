package poolparams

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/validate"
)

// problemKeys returns the keys of the problems. It appends "?" to a key that is reported as unknown.
func problemKeys(problems []validate.Problem) []string {
	var out []string
	for _, p := range problems {
		k := p.Key
		if p.Unknown {
			k += "?"
		}
		out = append(out, k)
	}
	return out
}

func TestCheck(t *testing.T) {
	for _, tc := range []struct {
		title       string
		parameters  map[string]string
		want        []string // see problemKeys
		problemText string   // a part of the joined problems
	}{
		{title: "nothing"},
		{title: "common valid parameters", parameters: map[string]string{
			"compression_mode": "aggressive", "bulk": "true", "pg_num": "128", "pg_autoscale_mode": "on", "min_size": "2",
			"compression_required_ratio": ".875", "target_size_ratio": "0.5", "csum_type": "crc32c", "nodeep-scrub": "1",
			"compression_min_blob_size": "65536", "compression_max_blob_size": "512Ki", "deep_scrub_interval": "604800",
			"recovery_priority": "-5", "crush_rule": "replicated_rule", "read_ratio": "70", "fast_read": "0",
		}},
		{
			title:      "an unknown compression mode",
			parameters: map[string]string{"compression_mode": "always"},
			want:       []string{"compression_mode"}, problemText: "none, passive, aggressive, force",
		},
		{title: "no placement group", parameters: map[string]string{"pg_num": "0"}, want: []string{"pg_num"}},
		{
			title:      "too many placement groups",
			parameters: map[string]string{"pg_num": "100000"},
			want:       []string{"pg_num"}, problemText: "between 1 and 65536",
		},
		{title: "0 resets pg_num_min and pg_num_max", parameters: map[string]string{"pg_num_min": "0", "pg_num_max": "0"}},
		{
			title:      "pg_num_min above pg_num_max",
			parameters: map[string]string{"pg_num_min": "64", "pg_num_max": "32"},
			want:       []string{"pg_num_min"}, problemText: "above pg_num_max",
		},
		{title: "a bound that is no power of two", parameters: map[string]string{"pg_num_max": "100"}, want: []string{"pg_num_max"}, problemText: "power of two"},
		{title: "equal bounds", parameters: map[string]string{"pg_num_min": "32", "pg_num_max": "32"}},
		{
			title:      "a flag that is neither true nor false",
			parameters: map[string]string{"bulk": "maybe"},
			want:       []string{"bulk"}, problemText: "use true or false",
		},
		{title: "a ratio above one", parameters: map[string]string{"compression_required_ratio": "1.5"}, want: []string{"compression_required_ratio"}},
		{title: "a negative size", parameters: map[string]string{"target_size_bytes": "-1"}, want: []string{"target_size_bytes"}},
		{title: "a size with a huge exponent", parameters: map[string]string{"target_size_bytes": "1e-999999999"}, want: []string{"target_size_bytes"}},
		{
			title:      "a size that is not a number",
			parameters: map[string]string{"target_size_bytes": "lots"},
			want:       []string{"target_size_bytes"}, problemText: "64Ki",
		},
		{title: "eleven copies", parameters: map[string]string{"size": "11"}, want: []string{"size"}},
		{title: "a rule with a command", parameters: map[string]string{"crush_rule": "a;b"}, want: []string{"crush_rule"}},
		{
			title:      "a misspelled key",
			parameters: map[string]string{"compression_mod": "none"},
			want:       []string{"compression_mod?"}, problemText: "did you mean compression_mode?",
		},
		{title: "an unknown key", parameters: map[string]string{"colour_depth": "8"}, want: []string{"colour_depth?"}, problemText: "known keys are"},
		{
			title:      "an unknown key with a line break in its value",
			parameters: map[string]string{"colour_depth": "8\nx"},
			want:       []string{"colour_depth?", "colour_depth"},
		},
		{title: "a key that looks like an option", parameters: map[string]string{"--yes-i-really-mean-it": "1"}, want: []string{"--yes-i-really-mean-it"}},
		{title: "no key", parameters: map[string]string{"": "1"}, want: []string{""}},
		{title: "a key with blanks", parameters: map[string]string{"pg num": "1"}, want: []string{"pg num"}},
		{
			title:      "a number with a unit",
			parameters: map[string]string{"scrub_min_interval": "1d"},
			want:       []string{"scrub_min_interval"}, problemText: "seconds",
		},
		{title: "priority out of range", parameters: map[string]string{"recovery_priority": "11"}, want: []string{"recovery_priority"}},
		{title: "empty value", parameters: map[string]string{"pg_num": ""}, want: []string{"pg_num"}},
	} {
		t.Run(tc.title, func(t *testing.T) {
			got := Check(tc.parameters)
			if diff := cmp.Diff(tc.want, problemKeys(got)); diff != "" {
				t.Errorf("problems (-want +got):\n%s%s", diff, fmt.Sprint(got))
			}
			if !strings.Contains(fmt.Sprint(got), tc.problemText) {
				t.Errorf("want %q in %q", tc.problemText, fmt.Sprint(got))
			}
			for _, p := range got {
				if p.Problem == "" || p.Hint == "" {
					t.Errorf("problem %+v lacks a description or a hint", p)
				}
			}
		})
	}
}

func TestConflictsWith(t *testing.T) {
	for _, tc := range []struct {
		parameters map[string]string
		size       uint
		want       []string
	}{
		{size: 3},
		{parameters: map[string]string{"size": "3"}, size: 3},
		{parameters: map[string]string{"size": "2"}, size: 3, want: []string{"size"}},
		{parameters: map[string]string{"size": "2"}, size: 0},
		{parameters: map[string]string{"min_size": "1"}, size: 3},
	} {
		if diff := cmp.Diff(tc.want, problemKeys(ConflictsWith(tc.parameters, tc.size))); diff != "" {
			t.Errorf("%v beside size %d (-want +got):\n%s", tc.parameters, tc.size, diff)
		}
	}
}

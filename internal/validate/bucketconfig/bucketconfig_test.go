package bucketconfig

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestParse(t *testing.T) {
	const policy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::b/*"}]}`
	const lifecycle = `{"Rules":[{"ID":"old","Status":"Enabled","Prefix":"","Expiration":{"Days":30}}]}`
	for _, tc := range []struct {
		title       string
		config      map[string]string
		allowed     []string // nil allows all keys
		want        Config
		problemKeys []string
		problemText string // a part of the joined problems
	}{
		{title: "nothing"},
		{
			title: "everything",
			config: map[string]string{
				"maxObjects": "1000", "maxSize": "2G", "bucketMaxObjects": "3k", "bucketMaxSize": "4Gi",
				"bucketPolicy": policy, "bucketLifecycle": lifecycle, "bucketOwner": "alice",
			},
			want: Config{
				MaxObjects: new(int64(1000)), MaxSize: new(int64(2e9)), BucketMaxObjects: new(int64(3000)), BucketMaxSize: new(int64(4 << 30)),
				BucketPolicy: policy, BucketLifecycle: lifecycle, BucketOwner: "alice",
			},
		},
		{title: "empty values are unset", config: map[string]string{"maxObjects": "", "bucketOwner": " "}},
		{title: "zero is a limit and not unset", config: map[string]string{"maxObjects": "0"}, want: Config{MaxObjects: new(int64(0))}},
		{title: "a fraction of a unit", config: map[string]string{"maxSize": "1.5Ki"}, want: Config{MaxSize: new(int64(1536))}},
		{title: "a huge exponent", config: map[string]string{"maxSize": "1e-999999999"}, problemKeys: []string{"maxSize"}, problemText: "out of range"},
		{
			title:       "text instead of a number",
			config:      map[string]string{"maxObjects": "many"},
			problemKeys: []string{"maxObjects"}, problemText: "not a number",
		},
		{title: "a negative number", config: map[string]string{"maxSize": "-1Gi"}, problemKeys: []string{"maxSize"}, problemText: "negative"},
		{
			title:       "a fractional number of objects",
			config:      map[string]string{"bucketMaxObjects": "0.5"},
			problemKeys: []string{"bucketMaxObjects"}, problemText: "whole",
		},
		{
			title:       "a policy that is no JSON",
			config:      map[string]string{"bucketPolicy": "allow all"},
			problemKeys: []string{"bucketPolicy"}, problemText: "not a JSON object",
		},
		{
			title:       "a policy without Statement",
			config:      map[string]string{"bucketPolicy": `{"Version":"2012-10-17"}`},
			problemKeys: []string{"bucketPolicy"}, problemText: "no Statement",
		},
		{
			title:       "a policy with an empty Statement",
			config:      map[string]string{"bucketPolicy": `{"Statement":[]}`},
			problemKeys: []string{"bucketPolicy"}, problemText: "empty",
		},
		{
			title:       "a policy without effect",
			config:      map[string]string{"bucketPolicy": `{"Statement":[{"Action":"*"}]}`},
			problemKeys: []string{"bucketPolicy"}, problemText: "neither Allow nor Deny",
		},
		{
			title:  "a Statement that is an object instead of a list",
			config: map[string]string{"bucketPolicy": `{"Statement":{"Effect":"Deny"}}`},
			want:   Config{BucketPolicy: `{"Statement":{"Effect":"Deny"}}`},
		},
		{
			title:       "a statement that is a string",
			config:      map[string]string{"bucketPolicy": `{"Statement":["x"]}`},
			problemKeys: []string{"bucketPolicy"}, problemText: "Statement 1 is not an object",
		},
		{
			title:       "two policies",
			config:      map[string]string{"bucketPolicy": policy + policy},
			problemKeys: []string{"bucketPolicy"}, problemText: "trailing data after",
		},
		{
			title:       "a policy too large",
			config:      map[string]string{"bucketPolicy": strings.Repeat("x", maxPolicy+1)},
			problemKeys: []string{"bucketPolicy"}, problemText: "20480",
		},
		{
			title:       "a lifecycle without rules",
			config:      map[string]string{"bucketLifecycle": `{}`},
			problemKeys: []string{"bucketLifecycle"}, problemText: "no Rules",
		},
		{
			title:       "a lifecycle without status",
			config:      map[string]string{"bucketLifecycle": `{"Rules":[{"ID":"a"}]}`},
			problemKeys: []string{"bucketLifecycle"}, problemText: "neither Enabled nor Disabled",
		},
		{
			title:       "a lifecycle too long",
			config:      map[string]string{"bucketLifecycle": `{"Rules":[` + strings.Repeat("{},", maxLifecycleRules) + `{}]}`},
			problemKeys: []string{"bucketLifecycle"}, problemText: "1001 rules",
		},
		{
			title:       "an owner like a flag",
			config:      map[string]string{"bucketOwner": "--uid=admin"},
			problemKeys: []string{"bucketOwner"}, problemText: "starts with '-'",
		},
		{title: "an owner on two lines", config: map[string]string{"bucketOwner": "a\nb"}, problemKeys: []string{"bucketOwner"}, problemText: "line break"},
		{title: "an owner too long", config: map[string]string{"bucketOwner": strings.Repeat("a", maxOwner+1)}, problemKeys: []string{"bucketOwner"}},
		{
			title:       "a key in the wrong case",
			config:      map[string]string{"bucketpolicy": policy},
			problemKeys: []string{"bucketpolicy"}, problemText: "did you mean bucketPolicy?",
		},
		{title: "an unknown key", config: map[string]string{"replicas": "3"}, problemKeys: []string{"replicas"}, problemText: "known keys are"},
		{title: "a key that is not allowed", config: map[string]string{"bucketOwner": "alice", "maxObjects": "5"}, allowed: DefaultAllowed(),
			want: Config{MaxObjects: new(int64(5))}, problemKeys: []string{"bucketOwner"}, problemText: AllowSetting},
	} {
		t.Run(tc.title, func(t *testing.T) {
			allowed := tc.allowed
			if allowed == nil {
				allowed = Known()
			}
			got, problems := Parse(tc.config, allowed)
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("configuration (-want +got):\n%s", diff)
			}
			var keys []string
			for _, p := range problems {
				keys = append(keys, p.Key)
				if p.Problem == "" || p.Hint == "" {
					t.Errorf("problem %+v lacks a description or a hint", p)
				}
			}
			if diff := cmp.Diff(tc.problemKeys, keys); diff != "" {
				t.Errorf("problems (-want +got):\n%s%s", diff, fmt.Sprint(problems))
			}
			if !strings.Contains(fmt.Sprint(problems), tc.problemText) {
				t.Errorf("want %q in %q", tc.problemText, fmt.Sprint(problems))
			}
		})
	}
}

func TestParseAllowed(t *testing.T) {
	for setting, want := range map[string][]string{
		"":                           {"maxObjects", "maxSize"},
		" , ":                        {"maxObjects", "maxSize"},
		"bucketOwner":                {"bucketOwner"},
		"maxObjects, bucketPolicy,,": {"maxObjects", "bucketPolicy"},
	} {
		if diff := cmp.Diff(want, ParseAllowed(setting)); diff != "" {
			t.Errorf("%q (-want +got):\n%s", setting, diff)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("bucketPolicy", `{"Statement":[{"Effect":"Allow"}]}`)
	f.Add("bucketLifecycle", `{"Rules":null}`)
	f.Add("maxSize", "1e99")
	f.Fuzz(func(t *testing.T, key, value string) {
		c, problems := Parse(map[string]string{key: value}, Known())
		if len(problems) > 0 && c != (Config{}) {
			t.Errorf("%q = %q has problems %v and was still taken: %+v", key, value, problems, c)
		}
	})
}

package lenient

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/json"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// The beginnings of manifests. Of these kinds, newDecoder limits the size of the claim only.
const (
	claim   = "apiVersion: objectbucket.io/v1alpha1, kind: ObjectBucketClaim"
	user    = "apiVersion: ceph.rook.io/v1, kind: CephObjectStoreUser"
	cluster = "apiVersion: ceph.rook.io/v1, kind: CephCluster"
)

// newDecoder returns the Decoder under test, and the decoder into Go types that a client would use after it.
func newDecoder() (*Decoder, runtime.Decoder) {
	s := runtime.NewScheme()
	utilruntime.Must(cephv1.AddToScheme(s))
	utilruntime.Must(bucketv1alpha1.AddToScheme(s))
	d := New(s, []string{"ceph.rook.io", "objectbucket.io"}, &bucketv1alpha1.ObjectBucketClaim{})
	return d, serializer.NewCodecFactory(s).UniversalDeserializer()
}

// manifest turns the fields of a YAML flow mapping into JSON. It adds metadata if there is none.
func manifest(fields string) string {
	if !strings.Contains(fields, "metadata:") {
		fields += ", metadata: {name: x}"
	}
	raw, err := yaml.YAMLToJSON([]byte("{" + fields + "}"))
	utilruntime.Must(err)
	return string(raw)
}

func TestRepair(t *testing.T) {
	d, typed := newDecoder()
	huge := strings.Repeat("x", MaxSize)
	for _, tc := range []struct {
		name, fields string
		// wantProblem begins the annotation that marks the object as unreadable. It is "" if the object stays readable.
		wantProblem string
		// wantKept is a part of the repaired object's JSON.
		wantKept string
	}{
		{
			name:     "unquoted values",
			fields:   claim + `, spec: {additionalConfig: {a: 9007199254740993, b: true}}`,
			wantKept: `{"a":"9007199254740993","b":"true"}`,
		},
		{
			name:        "object for a string",
			fields:      claim + `, spec: {additionalConfig: {bucketPolicy: {}, a: b}}`,
			wantProblem: "spec.additionalConfig.bucketPolicy: must be a string",
			wantKept:    `{"a":"b"}`,
		},
		{
			name:        "fractional exponent",
			fields:      user + `, spec: {store: s, quotas: {maxSize: "1e1.5", maxBuckets: 2}}`,
			wantProblem: "spec.quotas.maxSize: must be a quantity",
			wantKept:    `"maxBuckets":2`,
		},
		{
			name:        "endless exponent",
			fields:      user + `, spec: {store: s, quotas: {maxSize: "1e-999999999"}}`,
			wantProblem: "spec.quotas.maxSize: must be a quantity",
			wantKept:    `"store":"s"`,
		},
		{
			name:        "overflow",
			fields:      user + `, spec: {store: s, quotas: {maxObjects: 1e30}}`,
			wantProblem: "spec.quotas.maxObjects: must be a number",
			wantKept:    `"store":"s"`,
		},
		{
			name:        "inlined field",
			fields:      cluster + `, spec: {storage: {nodes: [{name: a}, {name: b, useAllDevices: 1}]}}`,
			wantProblem: "spec.storage.nodes[1].useAllDevices: must be true",
			wantKept:    `"b"`,
		},
		{name: "interval without unit", fields: cluster + `, spec: {healthCheck: {daemonHealth: {osd: {interval: "60"}}}}`, wantKept: `"interval":"-1ns"`},
		{name: "valid interval", fields: cluster + `, spec: {monitoring: {interval: 10s}}`, wantKept: `"interval":"10s"`},
		{name: "negative retention", fields: cluster + `, spec: {crashCollector: {daysToRetain: -1}}`, wantKept: `"daysToRetain":2147483647`},
		{
			name:        "several",
			fields:      cluster + `, spec: {mon: {count: x}, mgr: []}`,
			wantProblem: "spec.mgr: must be an object (the first of 2 invalid fields)",
			wantKept:    `"name":"x"`,
		},
		{
			name:        "status",
			fields:      user + `, status: {phase: Ready, conditions: [{type: A, lastHeartbeatTime: soon}]}`,
			wantProblem: "status.conditions[0].lastHeartbeatTime",
			wantKept:    "Ready",
		},
		{
			name:        "huge value",
			fields:      claim + `, spec: {bucketName: b, additionalConfig: {a: ` + huge + `}}`,
			wantProblem: "spec.additionalConfig: must be smaller",
			wantKept:    `"bucketName":"b"`,
		},
		{
			name:        "huge annotation",
			fields:      claim + `, metadata: {name: x, annotations: {a: ` + huge + `}}`,
			wantProblem: "metadata.annotations: must be smaller",
			wantKept:    `"name":"x"`,
		},
		{
			name:     "kubectl's copy",
			fields:   claim + `, metadata: {name: x, annotations: {kubectl.kubernetes.io/last-applied-configuration: ` + huge + `}}`,
			wantKept: `"name":"x"`,
		},
		{name: "kind without a limit", fields: cluster + `, spec: {dataDirHostPath: ` + huge + `}`, wantKept: huge},
	} {
		t.Run(tc.name, func(t *testing.T) {
			obj, err := runtime.Decode(typed, d.Repair([]byte(manifest(tc.fields))))
			if err != nil {
				t.Fatal(err)
			}

			problem := obj.(client.Object).GetAnnotations()[names.UnreadableAnnotation]
			if !strings.HasPrefix(problem, tc.wantProblem) || (problem == "") != (tc.wantProblem == "") {
				t.Errorf("the problem is %q, want %q", problem, tc.wantProblem)
			}

			if got := string(encode(obj)); !strings.Contains(got, tc.wantKept) || problem != "" && len(got) > keptSize {
				t.Errorf("want a small object with %.100s, got %d bytes: %.300s", tc.wantKept, len(got), got)
			}
		})
	}
}

// replying is an API server that answers every request with body.
type replying struct{ body io.Reader }

func (r replying) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}}, Body: io.NopCloser(r.body)}, nil
}

// get requests a path of ceph.rook.io/v1 through a Decoder, from a server that sends reply. It returns the rewritten body.
func get(t *testing.T, path string, reply io.Reader) io.Reader {
	d, _ := newDecoder()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://server/prefix/apis/ceph.rook.io/v1/"+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := d.Wrap(replying{reply}).RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	return resp.Body
}

func TestList(t *testing.T) {
	good := manifest(user + `, spec: {store: a}`)
	bad := manifest(user + `, spec: {store: b, quotas: 1}`)
	reply := `{"apiVersion":"ceph.rook.io/v1","items":[` + bad + "," + good + `],"metadata":{"continue":"next"}}` + "\n"

	raw, err := io.ReadAll(get(t, "namespaces/a/cephobjectstoreusers", iotest.OneByteReader(strings.NewReader(reply))))
	var list cephv1.CephObjectStoreUserList
	if err != nil || json.Unmarshal(raw, &list) != nil || len(list.Items) != 2 || list.Continue != "next" {
		t.Fatalf("got %s, %v, want a list with both items and the continue token", raw, err)
	}
	if !kube.Unreadable(&list.Items[0]) || kube.Unreadable(&list.Items[1]) {
		t.Errorf("got %s, want only the first item unreadable", raw)
	}

	// A reply that is cut off at any byte must fail. A shorter list would make objects look absent.
	for end := 1; end < len(reply)-1; end++ {
		if raw, err := io.ReadAll(get(t, "cephobjectstoreusers", strings.NewReader(reply[:end]))); err == nil {
			t.Fatalf("the truncated reply %s became %s, want an error", reply[:end], raw)
		}
	}
}

// The objects end at every position of the transport's buffer, and the deepest is at the decoder's limit.
func TestListKeepsTheNeighborsOfADeepObject(t *testing.T) {
	const depth = 10000 - 2 // encoding/json's limit, less the object and its spec
	deepest := `{"spec":{"quotas":` + strings.Repeat("[", depth) + strings.Repeat("]", depth) + "}," + manifest(user)[1:]
	items := []string{deepest}
	for n := range 300 {
		items = append(items, manifest(user+`, spec: {displayName: '`+strings.Repeat(`]}\"[`, n)+`'}`))
	}
	reply := "{\n \"items\" : [\n" + strings.Join(append(items, deepest), " ,\r\n\t") + `], "metadata": {"continue": "next"}}`

	raw, err := io.ReadAll(get(t, "cephobjectstoreusers", strings.NewReader(reply)))
	var list cephv1.CephObjectStoreUserList
	if err != nil || json.Unmarshal(raw, &list) != nil || len(list.Items) != 302 || list.Continue != "next" {
		t.Fatalf("got %.200s, %v, want a list with 302 items and the continue token", raw, err)
	}
	if !kube.Unreadable(&list.Items[0]) || !kube.Unreadable(&list.Items[301]) {
		t.Error("the deep objects are readable, want them marked")
	}
	for n, item := range list.Items[1:301] {
		if want := strings.Repeat(`]}\"[`, n); item.Spec.DisplayName != want || kube.Unreadable(&item) {
			t.Fatalf("item %d has the name %q, want it readable and %q", n, item.Spec.DisplayName, want)
		}
	}
}

func TestWatchDeliversEachEventAtOnce(t *testing.T) {
	response, server := io.Pipe()
	defer func() { _ = server.Close() }()
	events := bufio.NewReader(get(t, "cephobjectstoreusers?watch=true", response))
	const depth = 10000 - 2 // encoding/json's limit, less the object and its spec
	deepest := `{"spec":{"quotas":` + strings.Repeat("[", depth) + strings.Repeat("]", depth) + "}," + manifest(user)[1:]

	// The stream stays open, so each read would hang if the transport waited for more than one event.
	for _, tc := range []struct{ object, want string }{
		{object: manifest(user + `, spec: 1`), want: names.UnreadableAnnotation},
		{object: deepest, want: names.UnreadableAnnotation},
		{object: `{"kind":"Status","code":410}`, want: "410"},
	} {
		go func() { _, _ = fmt.Fprintf(server, `{"type":"ADDED","object":%s}`, tc.object) }()
		if line, err := events.ReadString('\n'); err != nil || !strings.Contains(line, `"type":"ADDED"`) || !strings.Contains(line, tc.want) {
			t.Errorf("got %s, %v, want an ADDED event with %s", line, err, tc.want)
		}
	}
}

// FuzzRepair checks that every spec and status decodes after Repair, whatever its CRD would allow.
func FuzzRepair(f *testing.F) {
	f.Add(`{"mon":{"count":"3"},"resources":{"osd":{"limits":{"cpu":"1e1.5"}}}}`, `{"conditions":[1]}`)
	f.Add(`{"additionalConfig":{"a":1,"b":[]},"quotas":{"maxSize":1e400}}`, `[]`)
	d, typed := newDecoder()
	f.Fuzz(func(t *testing.T, spec, status string) {
		var specValue, statusValue any
		if json.Unmarshal([]byte(spec), &specValue) != nil || json.Unmarshal([]byte(status), &statusValue) != nil {
			return
		}
		for _, kind := range []string{claim, user, cluster} {
			raw := fmt.Appendf(nil, `{"spec":%s,"status":%s,%s`, encode(specValue), encode(statusValue), manifest(kind)[1:])
			if _, err := runtime.Decode(typed, d.Repair(raw)); err != nil {
				t.Errorf("%s: %v", raw, err)
			}
		}
	})
}

func TestAsStored(t *testing.T) {
	d, _ := newDecoder()
	huge := `, spec: {bucketName: ` + strings.Repeat("x", MaxSize) + `, mon: 1}`
	deep := `{"spec":` + strings.Repeat("[", 9999) + strings.Repeat("]", 9999) + "," + manifest(claim)[1:]

	for name, c := range map[string]struct {
		object        string
		wantUnchanged bool
	}{
		"invalid":               {object: manifest(claim + `, spec: {bucketName: 1, unknown: a}`), wantUnchanged: true},
		"huge, but not limited": {object: manifest(cluster + huge), wantUnchanged: true},
		"huge":                  {object: manifest(claim + huge), wantUnchanged: false},
		"deep":                  {object: deep, wantUnchanged: false},
	} {
		req, err := http.NewRequestWithContext(AsStored(t.Context()), http.MethodGet, "https://server/apis/ceph.rook.io/v1/things", nil)
		utilruntime.Must(err)
		reply := `{"items":[` + c.object + `]}`
		resp, err := d.Wrap(replying{strings.NewReader(reply)}).RoundTrip(req)
		utilruntime.Must(err)

		got, err := io.ReadAll(resp.Body)
		if err != nil || json.Unmarshal(got, new(any)) != nil || (string(got) == reply) != c.wantUnchanged {
			t.Errorf("%s: got %.200s, %v; want valid JSON, unchanged: %v", name, got, err, c.wantUnchanged)
		}
	}
}

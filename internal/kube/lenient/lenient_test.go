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

const (
	claim   = "apiVersion: objectbucket.io/v1alpha1, kind: ObjectBucketClaim"
	user    = "apiVersion: ceph.rook.io/v1, kind: CephObjectStoreUser"
	cluster = "apiVersion: ceph.rook.io/v1, kind: CephCluster"
)

func newDecoder() (*Decoder, runtime.Decoder) {
	s := runtime.NewScheme()
	utilruntime.Must(cephv1.AddToScheme(s))
	utilruntime.Must(bucketv1alpha1.AddToScheme(s))
	d := New(s, []string{"ceph.rook.io", "objectbucket.io"}, &bucketv1alpha1.ObjectBucketClaim{})
	return d, serializer.NewCodecFactory(s).UniversalDeserializer()
}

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
	for _, tc := range []struct{ name, fields, problem, kept string }{
		{"unquoted values", claim + `, spec: {additionalConfig: {a: 9007199254740993, b: true}}`, "", `{"a":"9007199254740993","b":"true"}`},
		{"object for a string", claim + `, spec: {additionalConfig: {bucketPolicy: {}, a: b}}`, "spec.additionalConfig.bucketPolicy: must be a string", `{"a":"b"}`},
		{"fractional exponent", user + `, spec: {store: s, quotas: {maxSize: "1e1.5", maxBuckets: 2}}`, "spec.quotas.maxSize: must be a quantity", `"maxBuckets":2`},
		{"endless exponent", user + `, spec: {store: s, quotas: {maxSize: "1e-999999999"}}`, "spec.quotas.maxSize: must be a quantity", `"store":"s"`},
		{"overflow", user + `, spec: {store: s, quotas: {maxObjects: 1e30}}`, "spec.quotas.maxObjects: must be a number", `"store":"s"`},
		{"inlined field", cluster + `, spec: {storage: {nodes: [{name: a}, {name: b, useAllDevices: 1}]}}`, "spec.storage.nodes[1].useAllDevices: must be true", `"b"`},
		{"interval without unit", cluster + `, spec: {healthCheck: {daemonHealth: {osd: {interval: "60"}}}}`, "", `"interval":"-1ns"`},
		{"valid interval", cluster + `, spec: {monitoring: {interval: 10s}}`, "", `"interval":"10s"`},
		{"negative retention", cluster + `, spec: {crashCollector: {daysToRetain: -1}}`, "", `"daysToRetain":2147483647`},
		{"several", cluster + `, spec: {mon: {count: x}, mgr: []}`, "spec.mgr: must be an object (the first of 2 invalid fields)", `"name":"x"`},
		{"status", user + `, status: {phase: Ready, conditions: [{type: A, lastHeartbeatTime: soon}]}`, "status.conditions[0].lastHeartbeatTime", "Ready"},
		{"huge value", claim + `, spec: {bucketName: b, additionalConfig: {a: ` + huge + `}}`, "spec.additionalConfig: must be smaller", `"bucketName":"b"`},
		{"huge annotation", claim + `, metadata: {name: x, annotations: {a: ` + huge + `}}`, "metadata.annotations: must be smaller", `"name":"x"`},
		{"kubectl's copy", claim + `, metadata: {name: x, annotations: {kubectl.kubernetes.io/last-applied-configuration: ` + huge + `}}`, "", `"name":"x"`},
		{"kind without a limit", cluster + `, spec: {dataDirHostPath: ` + huge + `}`, "", huge},
	} {
		t.Run(tc.name, func(t *testing.T) {
			obj, err := runtime.Decode(typed, d.Repair([]byte(manifest(tc.fields))))
			if err != nil {
				t.Fatal(err)
			}
			problem := obj.(client.Object).GetAnnotations()[names.UnreadableAnnotation]
			if !strings.HasPrefix(problem, tc.problem) || (problem == "") != (tc.problem == "") {
				t.Errorf("the problem is %q, want %q", problem, tc.problem)
			}
			if got := string(encode(obj)); !strings.Contains(got, tc.kept) || problem != "" && len(got) > keptSize {
				t.Errorf("want a small object with %.100s, got %d bytes: %.300s", tc.kept, len(got), got)
			}
		})
	}
}

type replying struct{ body io.Reader }

func (r replying) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}}, Body: io.NopCloser(r.body)}, nil
}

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
	good, bad := manifest(user+`, spec: {store: a}`), manifest(user+`, spec: {store: b, quotas: 1}`)
	reply := `{"apiVersion":"ceph.rook.io/v1","items":[` + bad + "," + good + `],"metadata":{"continue":"next"}}` + "\n"
	raw, err := io.ReadAll(get(t, "namespaces/a/cephobjectstoreusers", iotest.OneByteReader(strings.NewReader(reply))))
	var list cephv1.CephObjectStoreUserList
	if err != nil || json.Unmarshal(raw, &list) != nil || len(list.Items) != 2 || list.Continue != "next" {
		t.Fatalf("got %s: %v", raw, err)
	}
	if !kube.Unreadable(&list.Items[0]) || kube.Unreadable(&list.Items[1]) {
		t.Errorf("only the first is unreadable: %s", raw)
	}
	// A shorter list would make objects look absent.
	for end := 1; end < len(reply)-1; end++ {
		if raw, err := io.ReadAll(get(t, "cephobjectstoreusers", strings.NewReader(reply[:end]))); err == nil {
			t.Fatalf("the truncated reply %s became %s", reply[:end], raw)
		}
	}
}

func TestWatchDeliversEachEventAtOnce(t *testing.T) {
	from, to := io.Pipe()
	defer func() { _ = to.Close() }()
	events := bufio.NewReader(get(t, "cephobjectstoreusers?watch=true", from))
	const depth = 10000 - 2 // encoding/json's limit, less the object and its spec
	deepest := `{"spec":{"quotas":` + strings.Repeat("[", depth) + strings.Repeat("]", depth) + "}," + manifest(user)[1:]
	for _, tc := range [][2]string{
		{manifest(user + `, spec: 1`), names.UnreadableAnnotation}, {deepest, names.UnreadableAnnotation}, {`{"kind":"Status","code":410}`, "410"},
	} {
		go func() { _, _ = fmt.Fprintf(to, `{"type":"ADDED","object":%s}`, tc[0]) }()
		if line, err := events.ReadString('\n'); err != nil || !strings.Contains(line, `"type":"ADDED"`) || !strings.Contains(line, tc[1]) {
			t.Errorf("got %s: %v", line, err)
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
		object string
		kept   bool
	}{
		"invalid":               {manifest(claim + `, spec: {bucketName: 1, unknown: a}`), true},
		"huge, but not limited": {manifest(cluster + huge), true},
		"huge":                  {manifest(claim + huge), false},
		"deep":                  {deep, false},
	} {
		req, err := http.NewRequestWithContext(AsStored(t.Context()), http.MethodGet, "https://server/apis/ceph.rook.io/v1/things", nil)
		utilruntime.Must(err)
		reply := `{"items":[` + c.object + `]}`
		resp, err := d.Wrap(replying{strings.NewReader(reply)}).RoundTrip(req)
		utilruntime.Must(err)
		got, err := io.ReadAll(resp.Body)
		if err != nil || json.Unmarshal(got, new(any)) != nil || (string(got) == reply) != c.kept {
			t.Errorf("%s: got %.200s, %v; want valid JSON, unchanged: %v", name, got, err, c.kept)
		}
	}
}

package operator_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/castellan-storage/castellan/internal/plugin/supportbundle"
)

// Secrets are planted in Kubernetes objects, in Ceph's settings and in logs. Most contain the word PLANTED. None may reach the
// support bundle, which must still have the harmless text next to them.
func TestBundleHasNoSecrets(t *testing.T) {
	w := newWorld(t)
	const stored = `PLANTED<"1"> x`
	encoded := base64.StdEncoding.EncodeToString([]byte(stored))
	w.must(w.client.Create(t.Context(), &corev1.Secret{
		Name: "mine", Namespace: ns, Annotations: map[string]string{"copy": "PLANTED0"},
		Data: map[string][]byte{"anything": []byte(stored + "\n"), "short": []byte("Zq!")},
	}))

	// Only its value, which is that of a Secret, gives the first option away.
	w.ceph.SetOption("global", "innocent", "Zq!")
	w.ceph.SetOption("mgr", "mgr/dashboard/GRAFANA_API_PASSWORD", "PLANTED2")
	w.create(`
apiVersion: v1
kind: ConfigMap
metadata: {name: rook-mine, namespace: rook-ceph, annotations: {kubectl.kubernetes.io/last-applied-configuration: PLANTED3, note: 'is ` + stored + `'}}
data:
  config: "rgw keystone admin password = two words PLANTED4\nrgw_crypt_default_encryption_key=PLANTED5\nosd_max_scrubs = 2"
  VAULT_TOKEN: PLANTED6
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: foreign, namespace: rook-ceph}, data: {x: PLANTED7}}
---
{apiVersion: ceph.rook.io/v1, kind: CephBucketTopic, metadata: {name: t, namespace: rook-ceph}, spec: {endpoint: {amqp: {uri: "amqp://me:a/@PLANTED8@broker"}}}}
---
apiVersion: v1
kind: Pod
metadata: {name: p, namespace: rook-ceph}
spec: {containers: [{name: c, args: [--rgw-keystone-admin-token=PLANTED9, --secret, PLANTED10], env: [{name: AWS_SECRET_ACCESS_KEY, value: PLANTED11}]}]}`)

	w.plugin.Logs = func(context.Context, *corev1.Pod, *corev1.PodLogOptions) (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader(strings.Join([]string{
			"saw " + stored,
			"saw " + encoded,
			"saw PLANTED2 and PLANTED6",
			"saw " + w.ceph.Key("mgr.a"),
			"saw AQPLANTED" + strings.Repeat("x", 29) + "==",
			`{"msg":"{\"secret_key\": \"PLANTED12\"}"}`,
			`GET /admin/user?access-key=PLANTED13&secret-key=PLANTED14`,
			"Authorization: AWS PLANTED15",
			`cmd=[{"prefix":"config set","name":"x_password","value":"PLANTED16"}]`,
			"peer eyJmc2lkIjoiPLANTED17aaaaaaaaaaaa",
			"-----BEGIN EC PRIVATE KEY-----",
			"PLANTED18",
			"-----END EC PRIVATE KEY-----",
			"an ordinary line",
		}, "\n"))), nil
	}

	var archive bytes.Buffer
	var summary supportbundle.Summary
	var err error
	w.readOnly(func() {
		summary, err = supportbundle.Write(t.Context(), w.plugin, w.cluster(), &archive, supportbundle.Options{Tail: 100, Pods: 2})
	})
	w.must(err)

	// Unpack the bundle, and search every line.
	plain, err := gzip.NewReader(&archive)
	w.must(err)
	files := map[string]string{}
	for r := tar.NewReader(plain); ; {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		w.must(err)
		content, err := io.ReadAll(r)
		w.must(err)
		files[header.Name] = string(content)
		if strings.HasSuffix(header.Name, ".json") && !json.Valid(content) {
			t.Errorf("%s is not JSON", header.Name)
		}
		for line := range strings.Lines(string(content)) {
			for _, secret := range []string{"PLANTED", encoded, "Zq!", w.ceph.Key("mgr.a")} {
				if strings.Contains(line, secret) {
					t.Errorf("%s has a secret: %s", header.Name, line)
				}
			}
		}
	}

	// The redaction must leave the rest.
	for name, want := range map[string]string{
		"logs/operators/operator/rook-ceph-operator.log": "an ordinary line",
		"ceph/osd-tree.json":                             "osd.5",
		"ceph/config-dump.json":                          "GRAFANA_API_PASSWORD",
		"objects/rook-ceph/ConfigMap/rook-mine.json":     "osd_max_scrubs = 2",
		"objects/rook-ceph/CephBucketTopic/t.json":       "broker",
		"objects/rook-ceph/Pod/p.json":                   "AWS_SECRET",
		"objects/rook-ceph/CephCluster/rook-ceph.json":   w.cluster().Status.CephStatus.FSID,
		"summary.json":                                   "only 2 healthy pods of rook-ceph-osd",
	} {
		if !strings.Contains(files["support-bundle/"+name], want) {
			t.Errorf("%s lacks %q; missing: %v", name, want, summary.Missing)
		}
	}

	if summary.Files != len(files) {
		t.Errorf("the summary reports %d files, want %d", summary.Files, len(files))
	}

	// Without the Secrets' values, the plugin cannot redact them, so it must write no bundle.
	w.store.Fail(func(_, kind string, _ types.NamespacedName) error {
		return map[string]error{"Secret": errors.New("forbidden")}[kind]
	})
	if _, err := supportbundle.Write(t.Context(), w.plugin, w.cluster(), io.Discard, supportbundle.Options{}); err == nil {
		t.Error("a bundle was written without knowing the Secrets")
	}
}

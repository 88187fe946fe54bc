//go:build lab

package e2e

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

const (
	storePods  = "--selector=rgw=e2e-store"
	storePools = `metadataPool: {replicated: {size: 3}}, dataPool: {erasureCoded: {dataChunks: 2, codingChunks: 1}}`

	// s3Prelude defines two independent clients for toolbox scripts. Neither retries.
	s3Prelude = `mkdir -p /tmp/s3; cd /tmp/s3; touch keys; . ./keys
host=rook-ceph-rgw-e2e-store.rook-ceph.svc
admin() { radosgw-admin "$@" --rgw-realm=e2e-store --rgw-zonegroup=e2e-store --rgw-zone=e2e-store; }
s3() { curl -sSf --max-time 240 --cacert ca.crt --aws-sigv4 aws:amz:default:s3 -u "$access:$secret" "$@"; }
rclone() { ./rclone -q --retries=1 --low-level-retries=1 --s3-provider=Ceph --s3-endpoint=http://$host --s3-access-key-id=$access --s3-secret-access-key=$secret "$@"; }
issue() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=$1 -keyout $1.key -out $1.crt ${2:+-CA ca.crt -CAkey ca.key -addext subjectAltName=$2}; }
`
)

// TestObjectStore follows a store from its creation to its deletion. Its steps depend on each other.
// It covers S3 with rclone and curl, TLS, the renewal of a certificate under load, and a killed gateway.
func TestObjectStore(t *testing.T) {
	rclone, err := os.ReadFile("/usr/bin/rclone")
	if err != nil {
		unavailable(t, fmt.Errorf("%w (make lab installs it)", err))
	}
	c := start(t, "object", 3)
	c.up(t)
	sh := func(script string, words ...string) string {
		t.Helper()
		return c.toolboxScript(t, s3Prelude+script, words...)
	}
	kubectl := func(args ...string) string {
		t.Helper()
		return c.lab.MustKubectl(t, append([]string{"-n", ceph.Namespace}, args...)...)
	}
	_, err = c.ceph.Tool(t.Context(), rclone, "sh", "-c", "mkdir -p /tmp/s3 && cat >/tmp/s3/rclone && chmod +x /tmp/s3/rclone")
	noError(t, err)

	begun := time.Now()
	store := c.newCephObject(t, "CephObjectStore", "e2e-store", storePools)
	await := func() {
		t.Helper()
		store.kubectl("wait", "--for=condition=Ready", "--timeout="+stepTimeout.String())
	}
	await()
	measured(t, "object-store/s3-answers", time.Since(begun))

	t.Log("multipart and many-object uploads")
	sh(`admin user create --uid=e2e --display-name=e2e | jq -r '.keys[0] | "access=\(.access_key) secret=\(.secret_key)"' >keys; . ./keys
mkdir -p data; head -c 12M /dev/urandom >data/large; for i in $(seq 100); do echo $i >data/$i; done
rclone copy --s3-upload-cutoff=5M data :s3:photos; rclone check --download data :s3:photos`)

	t.Log("TLS and the operations log")
	sh(`issue ca`)
	renew := func(name string) {
		c.lab.Apply(t, fmt.Sprintf(`apiVersion: v1
kind: Secret
metadata: {name: e2e-store, namespace: %s}
stringData: {cert: %q}`,
			ceph.Namespace, sh(fmt.Sprintf(`issue %s DNS:$host; cat %[1]s.key %[1]s.crt`, name))))
	}
	renew("first")
	store.apply(storePools + `, hosting: {dnsNames: [s3.example.net]}, security: {sslOptions: {tlsv1_2: false}},
  gateway: {port: 80, securePort: 443, sslCertificateRef: e2e-store, opsLogSidecar: {}, readAffinity: {type: localize}}`)
	await()
	sh(`s3 --retry 5 --retry-all-errors -T data/42 https://$host/photos/secure
s3 -i https://$host/photos/secure
echo virtual host $(s3 --connect-to ::$host: http://photos.s3.example.net/7)
s3 --tls-max 1.2 https://$host || echo TLS 1.2 refused`, "\n42\n", "virtual host 7", "TLS 1.2 refused")
	settle := func(what, pod string) {
		t.Helper()
		testlab.Until(t, stepTimeout, what, func(ctx context.Context) error {
			pods, err := c.lab.Kube().CoreV1().Pods(ceph.Namespace).List(ctx, metav1.ListOptions{LabelSelector: "rgw=e2e-store"})
			if err == nil && (len(pods.Items) != 1 || pods.Items[0].Name == pod) {
				err = fmt.Errorf("%d pods", len(pods.Items))
			}
			return err
		})
	}
	settle("the first gateway is gone", "")
	old := kubectl("get", "pod", storePods, "-o", "jsonpath={.items[0].metadata.name}")
	if log := kubectl("logs", old, "-c", "ops-log"); !strings.Contains(log, `"object":"secure"`) {
		t.Errorf("operations log: %s", log)
	}

	t.Log("certificate renewal under load")
	period := sh(`admin period get | jq -c '[.id, .epoch]'; : >results; touch run; end=$(($(date +%s) + 600))
load() { while [ -e run ] && [ $(date +%s) -lt $end ]; do s3 "$@" && echo ok; sleep 0.2; done >>results 2>&1; }
head -c 1M data/large >slow
(load -T data/1 https://$host/photos/quick & load --limit-rate 50k -T slow https://$host/photos/slow & wait; touch ended) >/dev/null 2>&1 &`)
	begun = time.Now()
	renew("second")
	settle("the gateway is replaced", old)
	measured(t, "object-store/certificate-renewal", time.Since(begun))
	results := sh(`rm run; until [ -e ended ]; do sleep 1; done; rm ended; cat results`)
	measured(t, "object-store/requests-during-renewal", strings.Count(results, "ok\n"))
	if failed := strings.ReplaceAll(results, "ok\n", ""); failed != "" || results == "" {
		t.Errorf("failed requests:\n%s", failed)
	}
	sh(`s3 -v https://$host 2>&1; admin period get | jq -c '[.id, .epoch]'`, "CN=second", period)

	t.Log("scaling, and a killed gateway")
	store.kubectl("scale", "--replicas=2")
	kubectl("wait", "deploy", storePods, "--for=jsonpath={.status.readyReplicas}=2", "--timeout=3m")
	victim := kubectl("get", "pod", storePods, "-o", "jsonpath={.items[0].metadata.name}")
	_, _ = c.lab.PodExec(t.Context(), ceph.Namespace, victim, "rgw", "setpriv", "--reuid=ceph", "pkill", "-9", "-x", "radosgw") // may die with its container
	kubectl("wait", "pod", victim, "--for=jsonpath={.status.containerStatuses[0].restartCount}=1", "--timeout=3m")
	sh(`rclone check --download --one-way data :s3:photos`)

	t.Log("deletion")
	store.kubectl("delete", "--wait=false", "--cascade=foreground")
	store.expect("DeletionIsBlocked", "bucket photos")
	sh(`s3 -X DELETE https://$host/photos/secure; rclone purge :s3:photos`)
	store.kubectl("delete", "--ignore-not-found", "--timeout=10m")
	kubectl("delete", "secret", "e2e-store")
	left := kubectl("get", "deploy,service,secret,pdb", "-o", "name") +
		sh(`ceph osd pool ls; ceph osd crush rule ls; ceph osd erasure-code-profile ls; ceph config dump; ceph auth ls | grep '^client'; rm -r /tmp/s3`)
	for line := range strings.Lines(left) {
		if strings.Contains(line, "e2e-store") || strings.Contains(line, ".rgw.") {
			t.Errorf("left behind: %s", line)
		}
	}
}

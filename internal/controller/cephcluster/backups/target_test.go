package backups

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// settingsWith returns a Secret with valid settings, overridden by pairs of key and value.
func settingsWith(pairs ...string) *corev1.Secret {
	s := &corev1.Secret{Data: map[string][]byte{}}
	pairs = append([]string{"endpoint", "https://s3.example.com", "bucket", "vault", "AWS_ACCESS_KEY_ID", "id", "AWS_SECRET_ACCESS_KEY", "canary",
		"recipients", "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p\n"}, pairs...)
	for i := 0; i < len(pairs); i += 2 {
		s.Data[pairs[i]] = []byte(pairs[i+1])
	}
	return s
}

// The error names the invalid key. It never quotes a value, for which "canary" stands here.
func TestInvalidSettings(t *testing.T) {
	for _, c := range []struct{ key, value string }{
		{key: "endpoint", value: "s3.example.com"},
		{key: "endpoint", value: "https://user:canary@s3.example.com"},
		{key: "endpoint", value: "file:///canary"},
		{key: "interval", value: "1s"},
		{key: "interval", value: "canary"},
		{key: "recipients", value: "canary"},
		{key: "ca.crt", value: "canary"},
		{key: "bucket", value: " "},
	} {
		_, err := parseTarget(settingsWith(c.key, c.value))
		if err == nil || !strings.Contains(err.Error(), c.key) || strings.Contains(err.Error(), "canary") {
			t.Errorf("%s=%q: error %v, want one that names the key and quotes no value", c.key, c.value, err)
		}
	}
}

// Every name and address of the cluster's own object store is recognized as such, and no other.
func TestOwnStoresAreRecognized(t *testing.T) {
	store := &cephv1.CephObjectStore{Namespace: "ns", Name: "s"}
	store.Spec.Hosting = &cephv1.ObjectStoreHostingSpec{DNSNames: []string{"s3.corp"}}
	services := []corev1.Service{{Name: "rook-ceph-rgw-s", Spec: corev1.ServiceSpec{ClusterIP: "10.0.0.1"}}}
	services[0].Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.7"}}

	for host, own := range map[string]bool{
		"192.0.2.7":                             true,
		"rook-ceph-rgw-s":                       true,
		"rook-ceph-rgw-s.ns":                    true,
		"rook-ceph-rgw-s.ns.svc:80":             true,
		"rook-ceph-rgw-s.ns.svc.cluster.local.": true,
		"S3.corp":                               true,
		"10.0.0.1":                              true,
		"10.0.0.2":                              false,
		"rook-ceph-rgw-s.other.svc":             false,
		"s3.example.com":                        false,
	} {
		if target, err := parseTarget(settingsWith("endpoint", "http://"+host)); err != nil || target.servedBy(store, services) != own {
			t.Errorf("%s: error %v, or the wrong verdict; want servedBy = %t", host, err, own)
		}
	}
}

// An upload needs a trusted certificate, follows no redirect, carries Content-MD5, and is signed for the configured region.
func TestPutOverTLS(t *testing.T) {
	var requests []string
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		region := strings.Split(r.Header.Get("Authorization"), "/")[2] // Credential=KEY/DATE/REGION/...
		requests = append(requests, r.Method+" "+r.URL.Path+" "+r.Header.Get("Content-MD5")+" "+region)
		if r.URL.Path == "/vault/moved" {
			http.Redirect(w, r, "/elsewhere", http.StatusTemporaryRedirect)
		}
	}))
	defer server.Close()

	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	put := func(key, ca string) error {
		target, err := parseTarget(settingsWith("endpoint", server.URL, "region", "eu-west-1", "ca.crt", ca))
		if err != nil {
			t.Fatal(err)
		}
		return stableCause(new(Controller).put(t.Context(), upload{Target: target, Key: key}, []byte("x")))
	}

	if err := put("untrusted", ""); err == nil || !strings.Contains(err.Error(), "certificate") || strings.Contains(err.Error(), "/vault") {
		t.Errorf("without the CA: %v, want a certificate error without the object's path", err)
	}
	if err := put("a/b.age", ca); err != nil {
		t.Error(err)
	}
	if err := put("moved", ca); err == nil {
		t.Error("a redirect counts as a backup")
	}

	const md5AndRegion = " ndTkYSaMgDT1yFZOFVxnpg== eu-west-1"
	if got := strings.Join(requests, ", "); got != "PUT /vault/a/b.age"+md5AndRegion+", PUT /vault/moved"+md5AndRegion {
		t.Errorf("requests = %s, want one PUT of a/b.age and one of moved, each with%s", got, md5AndRegion)
	}
}

func TestWebPageIsNoBackup(t *testing.T) {
	console := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte("<!doctype html><html><body>Sign in</body></html>"))
	}))
	defer console.Close()
	target, err := parseTarget(settingsWith("endpoint", console.URL))
	if err != nil {
		t.Fatal(err)
	}

	err = new(Controller).put(t.Context(), upload{Target: target, Key: "a.age"}, []byte("x"))

	if err == nil || !strings.Contains(stableCause(err).Error(), "web page") {
		t.Errorf("put = %v, want an error about the web page", err)
	}
}

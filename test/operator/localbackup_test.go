package operator_test

import (
	"net/http"
	"strings"
	"testing"

	"filippo.io/age"
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
	"github.com/castellan-storage/castellan/test/lib/operator"
)

// acceptsBackups answers every upload of a backup, and passes other requests to the simulated gateways.
type acceptsBackups struct{ http.RoundTripper }

func (a acceptsBackups) RoundTrip(req *http.Request) (*http.Response, error) {
	if strings.HasSuffix(req.URL.Path, ".age") {
		return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
	}
	return a.RoundTripper.RoundTrip(req)
}

// A Service of this Kubernetes cluster is lost with it, and its PVC is probably in this Ceph cluster.
func TestBackupIntoThisKubernetesClusterIsReported(t *testing.T) {
	for name, endpoint := range map[string]string{"control": "https://s3.example.com", "a Service": "http://minio.minio.svc:9000"} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.run.Drivers = operator.Parts{
				Access: access.Reader{Live: w.client, Dial: func(_ string, cfg conn.Config) ceph.Commander {
					return connection{rgwtest.Cluster{Cluster: w.ceph, T: t}, cfg.FSID}
				}},
				Operator: pods.Operator{Image: "castellan:test", Namespace: ns, Version: "test"},
				Settings: operator.DefaultSettings, Gateways: acceptsBackups{w.sim},
			}.Drivers()

			key, err := age.GenerateHybridIdentity()
			w.must(err)
			w.create(`{apiVersion: v1, kind: Service, metadata: {name: minio, namespace: minio}, spec: {selector: {app: minio}, ports: [{port: 9000}]}}`)
			w.must(w.client.Create(t.Context(), &corev1.Secret{Namespace: ns, Name: "backup", Data: map[string][]byte{
				"endpoint": []byte(endpoint), "bucket": []byte("backups"), "recipients": []byte(key.Recipient().String()),
				"AWS_ACCESS_KEY_ID": []byte("id"), "AWS_SECRET_ACCESS_KEY": []byte("secret"),
			}}))
			w.patchCluster(`{"spec": {"backup": {"secretName": "backup"}}}`)

			answer := w.answerAbout("cluster")
			if healthy := strings.Contains(answer, "No problem found"); healthy != (name == "control") {
				t.Errorf("BackupCurrent is %+v, and why says:\n%s", w.clusterCondition("BackupCurrent"), answer)
			}
		})
	}
}

//go:build lab

package e2e

import (
	"context"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// TestLeastPrivilege runs what the admission policies, caps and mounts confine, with the tokens and keys of real pods.
// It covers host OSDs, an OSD on a PVC, discovery, a bucket claim, the crash key's caps and a gateway's sockets. It needs a lab of its own.
func TestLeastPrivilege(t *testing.T) {
	e := startTenants(t)
	e.toolboxScript(t, "ceph health mute POOL_NO_REDUNDANCY --sticky")
	kubectl := func(t *testing.T, args ...string) string {
		t.Helper()
		return strings.TrimSpace(e.lab.MustKubectl(t, append([]string{"-n", ceph.Namespace}, args...)...))
	}
	pod := func(t *testing.T, selector string) string {
		return kubectl(t, "get", "pod", "-l", selector, "-o", "jsonpath={.items[0].metadata.name}")
	}
	refused := func(t *testing.T, why string, args ...string) {
		t.Helper()
		if r, err := e.lab.Kubectl(t.Context(), nil, args...); err != nil || r.Code == 0 || !strings.Contains(r.Stderr, why) {
			t.Errorf("%v: got %+v, %v; want %s", args, r, err, why)
		}
	}
	t.Run("a node writes only its own report", func(t *testing.T) {
		const osd = "app=rook-ceph-osd,ceph-osd-id=0"
		config, own := rest.AnonymousClientConfig(e.lab.Config()), e.nodeOf(t, osd)
		config.BearerToken = kubectl(t, "create", "token", "rook-ceph-osd", "--bound-object-kind=Pod", "--bound-object-name="+pod(t, osd))
		maps := kubernetes.NewForConfigOrDie(config).CoreV1().ConfigMaps(ceph.Namespace)
		for _, node := range []string{"node1", "node2", "node3"} {
			_, err := maps.Patch(t.Context(), "rook-ceph-osd-"+node+"-status", types.MergePatchType, []byte(`{"data":{"osds":"[]"}}`),
				metav1.PatchOptions{DryRun: []string{metav1.DryRunAll}})
			if (err == nil) != (node == own) || err != nil && !strings.Contains(err.Error(), "castellan-node-reports") {
				t.Errorf("%s writes the report of %s: %v", own, node, err)
			}
		}
	})
	t.Run("the operator writes only the Secrets of tenants", func(t *testing.T) {
		e.create("CephObjectStoreUser", "ann", 1, tenantUser, "ReconcileSucceeded")
		e.create("ObjectBucketClaim", "app", 1, tenantClaim, "ReconcileSucceeded")
		e.toolboxScript(t, e.env(tenant, "app-1")+`s3 -f $url/$BUCKET_NAME`, "ListBucketResult")
		e.kubectl("delete", "obc,cephobjectstoreuser", "--all", "--timeout=3m")
		const operator = "--as=system:serviceaccount:rook-ceph:rook-ceph-system"
		refused(t, "castellan-tenant-credentials", operator, "-n", tenant, "create", "secret", "generic", "x")
	})
	t.Run("a gateway has only its own socket", func(t *testing.T) {
		sockets := strings.Fields(kubectl(t, "exec", pod(t, "rgw="+tenant), "-c", "rgw", "--", "ls", "/run/ceph"))
		if len(sockets) != 1 || !strings.HasPrefix(sockets[0], "ceph-client.rgw.") {
			t.Errorf("it has %v", sockets)
		}
	})
	t.Run("the crash key posts and prunes", func(t *testing.T) {
		testCrash(t, e.cluster)
		asCrash := []string{"-n", ceph.Namespace, "exec", pod(t, "app=rook-ceph-crashcollector"), "--", "ceph", "-n", "client.crash"}
		e.lab.MustKubectl(t, append(asCrash, "crash", "prune", "1")...)
		refused(t, "EACCES", append(asCrash, "balancer", "off")...)
	})
	t.Run("discovery and an OSD on a PVC", func(t *testing.T) {
		kubectl(t, "patch", "configmap", "rook-ceph-operator-config", "-p", `{"data":{"ROOK_ENABLE_DISCOVERY_DAEMON":"true"}}`)
		e.lab.AddBlockVolume(t, "data", "8Gi", "node2")
		e.patch(t, `{"spec":{"storage":{"storageClassDeviceSets":[{"name":"local","count":1,"volumeClaimTemplates":[{"metadata":{"name":"data"},
			"spec":{"storageClassName":"data","volumeMode":"Block","accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"8Gi"}}}}]}]}}}`)
		e.untilHealthy(t, stepTimeout, e.ceph.OSDs+1)
		kubectl(t, "get", "deployment", "-l", "ceph.rook.io/pvc", "-o", "jsonpath={.items[0].metadata.name}")
		testlab.Until(t, stepTimeout, "a node publishes its devices", func(ctx context.Context) error {
			_, err := e.lab.Kube().CoreV1().ConfigMaps(ceph.Namespace).Get(ctx, "local-device-node1", metav1.GetOptions{})
			return err
		})
	})
}

package filesystem

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/testing/spectest"
)

// Each row gives the spec of a CephFilesystem "my" as YAML, a function that derives one value from it, and the expected value.
func TestRookSemantics(t *testing.T) {
	poolApplications := func(o *cephv1.CephFilesystem) any {
		all := map[string]string{}
		for _, d := range desiredPools(o) {
			all[d.Name] = d.Tag()
		}
		return all
	}
	pod := func(o *cephv1.CephFilesystem) corev1.PodSpec {
		return MDSDeployment(podspec.Cluster{}, o, "my-a", "").Spec.Template.Spec
	}
	preserved := func(o *cephv1.CephFilesystem) any { return o.PreservedOnDelete() }
	daemonCount := func(o *cephv1.CephFilesystem) any { return o.Spec.MetadataServer.DaemonCount() }
	cacheLimit := func(o *cephv1.CephFilesystem) any { return o.Spec.MetadataServer.CacheMemoryLimit() }
	cacheLimitIsDefault := func(o *cephv1.CephFilesystem) any {
		return slices.Contains(pod(o).Containers[0].Args, "--default-mds-cache-memory-limit=500")
	}
	prefersSeparateNodes := func(o *cephv1.CephFilesystem) any {
		return len(pod(o).Affinity.PodAntiAffinity.PreferredDuringSchedulingIgnoredDuringExecution) > 0
	}
	startupSeconds := func(o *cephv1.CephFilesystem) any {
		p := pod(o).Containers[0].StartupProbe
		return p.PeriodSeconds * p.FailureThreshold
	}
	minAvailable := func(o *cephv1.CephFilesystem) any { return mdsBudget(podspec.Cluster{}, o).Spec.MinAvailable }

	spectest.Row(t, "pools are named after the filesystem and their own name or index",
		`dataPools: [{}, {name: b}]`, poolApplications, "map[my-b:cephfs my-data0:cephfs my-metadata:cephfs]")
	spectest.Row(t, "preservePoolNames leaves the filesystem out of a data pool's name",
		`dataPools: [{name: b}], preservePoolNames: true`, poolApplications, "map[b:cephfs my-metadata:cephfs]")
	spectest.Row(t, "a data pool's application is cephfs whatever the spec says",
		`dataPools: [{application: rbd}]`, poolApplications, "map[my-data0:cephfs my-metadata:cephfs]")
	spectest.Row(t, "a filesystem without data pools in its spec is never deleted",
		``, preserved, "true")
	spectest.Row(t, "each active rank gets one daemon",
		`metadataServer: {activeCount: 2}`, daemonCount, "2")
	spectest.Row(t, "activeStandby doubles the daemons",
		`metadataServer: {activeCount: 2, activeStandby: true}`, daemonCount, "4")
	spectest.Row(t, "the cache takes half of a memory limit",
		`metadataServer: {resources: {limits: {memory: 1k}}}`, cacheLimit, "500")
	spectest.Row(t, "the cache takes four fifths of a memory request if there is no limit",
		`metadataServer: {resources: {requests: {memory: 1k}}}`, cacheLimit, "800")
	spectest.Row(t, "the computed cache size is only a default that cephConfig overrides, unlike in Rook",
		`metadataServer: {resources: {limits: {memory: 1k}}}`, cacheLimitIsDefault, "true")
	spectest.Row(t, "MDSs without a placement prefer separate nodes, unlike in Rook",
		``, prefersSeparateNodes, "true")
	spectest.Row(t, "an MDS has a startup probe of a minute by default, unlike in Rook",
		``, startupSeconds, "60")
	spectest.Row(t, "the PodDisruptionBudget lets only one of four MDSs go, unlike in Rook",
		`metadataServer: {activeCount: 2, activeStandby: true}`, minAvailable, "3")
	spectest.Row(t, "preservePoolsOnDelete preserves the filesystem too",
		`dataPools: [{}], preservePoolsOnDelete: true`, preserved, "true")
}

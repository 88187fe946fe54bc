package store

import (
	"fmt"
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/controller/object/store/spec"
	"github.com/castellan-storage/castellan/internal/release"
	"github.com/castellan-storage/castellan/internal/testing/spectest"
)

// Each row has a statement, the spec that shows it, a function that extracts one value from a store with that spec, and the
// expected value. The functions come first.
func TestRookSemantics(t *testing.T) {
	resolve := func(store *cephv1.CephObjectStore) spec.Config {
		return spec.Resolve(store, spec.Zone{}, release.V(20, 2, 4), func(string) (map[string][]byte, bool) { return map[string][]byte{"k": []byte("secret")}, true })
	}
	problems := func(store *cephv1.CephObjectStore) any { return len(resolve(store).Problems) }
	option := func(name string) func(*cephv1.CephObjectStore) any {
		return func(store *cephv1.CephObjectStore) any {
			return resolve(store).Options[spec.Option(store, name)].Text.Reveal()
		}
	}
	flag := func(name string) func(*cephv1.CephObjectStore) any {
		return func(store *cephv1.CephObjectStore) any {
			for _, f := range resolve(store).Flags {
				if value, ok := strings.CutPrefix(f, "--"+name+"="); ok {
					return value
				}
			}
			return nil
		}
	}

	// These look at the gateways' Kubernetes objects.
	instances := func(store *cephv1.CephObjectStore) any { return store.Spec.Gateway.EffectiveInstances() }
	tls := func(store *cephv1.CephObjectStore) any { return store.Spec.Gateway.HasTLS() }
	dashboard := func(store *cephv1.CephObjectStore) any { return store.Spec.Gateway.IsDashboardEnabled() }
	target := func(store *cephv1.CephObjectStore) any {
		return spec.Builder{Store: store}.Service().Spec.Ports[0].TargetPort.IntVal
	}
	mustStay := func(store *cephv1.CephObjectStore) any { return spec.Builder{Store: store}.Budget().Spec.MinAvailable }

	// These look at the pools and the zone.
	tag := func(store *cephv1.CephObjectStore) any { return storage{want: impliedZone(store)}.ownPools()[0].Tag() }
	parameters := func(store *cephv1.CephObjectStore) any {
		return storage{want: impliedZone(store)}.ownPools()[0].Spec.Parameters
	}
	unusable := func(store *cephv1.CephObjectStore) any {
		return refused(storage{want: impliedZone(store)}.unusablePools())
	}
	indexes := func(store *cephv1.CephObjectStore) any {
		zone, _, err := spec.Layout{Zone: "z", Shared: &store.Spec.SharedPools}.EditZone(rgw.Document{"name": "z"}, false, nil)
		if err != nil {
			return err
		}
		all := map[string]string{}
		for _, entry := range zone.Clone().List("placement_pools") {
			all[entry.Text("key")] = entry.Child("val").Text("index_pool")
		}
		return all
	}
	refusal := func(part string) func(*cephv1.CephObjectStore) any {
		return func(store *cephv1.CephObjectStore) any {
			wait := storage{want: impliedZone(store)}.unusablePools().Wait
			return strings.Contains(wait.Message+wait.Hint(), part)
		}
	}
	gatewayHas := func(part string) func(*cephv1.CephObjectStore) any {
		return func(store *cephv1.CephObjectStore) any {
			c := spec.Builder{Store: store}.Deployment(nil, "", nil).Spec.Template.Spec.Containers[0]
			return strings.Contains(fmt.Sprint(c.Args, c.VolumeMounts), part)
		}
	}

	spectest.Row(t, "zero instances mean one gateway",
		`gateway: {instances: 0}`, instances, "1")
	spectest.Row(t, "gateways on the pod network listen on 8080 behind the Service's port",
		`gateway: {port: 80}`, target, "8080")
	spectest.Row(t, "gateways on the host network listen on the Service's port",
		`gateway: {port: 80, hostNetwork: true}`, target, "80")
	spectest.Row(t, "securePort without a certificate does not turn TLS on",
		`gateway: {securePort: 443}`, tls, "false")
	spectest.Row(t, "the PodDisruptionBudget lets one gateway go at a time",
		`gateway: {instances: 3}`, mustStay, "2")
	spectest.Row(t, "metadata pools start with 8 PGs, which is also their minimum",
		`metadataPool: {replicated: {size: 3}}`, parameters, "map[pg_num:8 pg_num_min:8]")
	spectest.Row(t, "a metadata pool's own pg_num_min is applied, unlike in Rook",
		`metadataPool: {replicated: {size: 3}, parameters: {pg_num_min: "4"}}`, parameters, "map[pg_num_min:4]")
	spectest.Row(t, "a metadata pool's application is rgw whatever the spec says",
		`metadataPool: {replicated: {size: 3}, application: mine}`, tag, "rgw")
	spectest.Row(t, "a data pool's application is rgw whatever the spec says",
		`dataPool: {replicated: {size: 3}, application: mine}`, tag, "rgw")
	spectest.Row(t, "a store without pools in its spec is refused while they do not exist",
		``, unusable, "true")
	spectest.Row(t, "shared pools keep the index in a RADOS namespace named after the zone",
		`sharedPools: {metadataPoolName: m, dataPoolName: d}`, indexes, "map[default-placement:m:z.buckets.index]")
	spectest.Row(t, "a placement keeps its index in a RADOS namespace named after the zone and the placement",
		`sharedPools: {poolPlacements: [{name: a, metadataPoolName: p}]}`, indexes, "map[a:p:z.a.index]")
	spectest.Row(t, "a placement that is marked as the default also serves default-placement",
		`sharedPools: {poolPlacements: [{name: a, default: true, metadataPoolName: p}]}`, indexes, "map[a:p:z.a.index default-placement:p:z.a.index]")
	spectest.Row(t, "a placement that is only named default does not become the default",
		`sharedPools: {metadataPoolName: m, dataPoolName: d, poolPlacements: [{name: default, metadataPoolName: p}]}`, indexes, "map[default:p:z.default.index default-placement:m:z.buckets.index]")
	spectest.Row(t, "one shared pool name is enough beside a default placement",
		`sharedPools: {metadataPoolName: m, poolPlacements: [{name: a, default: true}]}`, problems, "0")
	spectest.Row(t, "one shared pool name is a problem without a default placement",
		`sharedPools: {metadataPoolName: m}`, problems, "1")
	spectest.Row(t, "enableAPIs overrides s3.enabled",
		`protocols: {enableAPIs: [s3], s3: {enabled: false}}`, flag("rgw-enable-apis"), "s3")
	spectest.Row(t, "disabling S3 disables s3website too, unlike in Rook",
		`protocols: {s3: {enabled: false}}`, flag("rgw-enable-apis"), "swift,swift_auth,admin,sts,iam,notifications")
	spectest.Row(t, "dnsNames are joined by all four forms of the Service's name, unlike in Rook",
		`hosting: {dnsNames: [a]}`, flag("rgw-dns-name"), "rook-ceph-rgw-my.ns.svc,a,rook-ceph-rgw-my,rook-ceph-rgw-my.ns,rook-ceph-rgw-my.ns.svc.cluster.local")
	spectest.Row(t, "rgwConfigFromSecret overrides rgwConfig",
		`gateway: {rgwConfig: {a: plain}, rgwConfigFromSecret: {a: {name: s, key: k}}}`, option("a"), "secret")
	spectest.Row(t, "the usage log is on by default",
		``, option("rgw_enable_usage_log"), "true")
	spectest.Row(t, "disableMultisiteSyncTraffic stops the sync thread",
		`gateway: {disableMultisiteSyncTraffic: true}`, option("rgw_run_sync_thread"), "false")
	spectest.Row(t, "a store allows the dashboard by default",
		``, dashboard, "true")
	spectest.Row(t, "the key prefix of Vault's kv engine is built from the backend path",
		`security: {kms: {connectionDetails: {KMS_PROVIDER: vault, VAULT_SECRET_ENGINE: kv, VAULT_BACKEND_PATH: p}}}`, flag("rgw-crypt-vault-prefix"), "/v1/p/data")
	spectest.Row(t, "VAULT_SKIP_VERIFY reaches the gateways, unlike in Rook",
		`security: {kms: {connectionDetails: {KMS_PROVIDER: vault, VAULT_SKIP_VERIFY: "true"}}}`, flag("rgw-crypt-vault-verify-ssl"), "false")
	spectest.Row(t, "a store with both its own and shared data pools is refused",
		`dataPool: {replicated: {size: 3}}, sharedPools: {metadataPoolName: m, dataPoolName: d}`, refusal("remove one or the other"), "true")
	spectest.Row(t, "a store whose only placement is named default is told to mark it as the default",
		`sharedPools: {poolPlacements: [{name: default, metadataPoolName: p}]}`, refusal("set default: true"), "true")
	spectest.Row(t, "empty sslOptions turn off the protocols before TLS 1.2",
		`gateway: {securePort: 443, sslCertificateRef: c}, security: {sslOptions: {}}`, gatewayHas("ssl_options=no_sslv2:no_sslv3:no_tlsv1:no_tlsv1_1 "), "true")
	spectest.Row(t, "additional volumes are mounted in the gateway's directory for them",
		`gateway: {port: 80, additionalVolumeMounts: [{subPath: ldap, volumeSource: {secret: {secretName: s}}}]}`, gatewayHas(" /var/rgw/ldap "), "true")
}

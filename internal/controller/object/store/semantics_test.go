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

func TestRookSemantics(t *testing.T) {
	resolve := func(o *cephv1.CephObjectStore) spec.Config {
		return spec.Resolve(o, spec.Zone{}, release.V(20, 2, 4), func(string) (map[string][]byte, bool) { return map[string][]byte{"k": []byte("secret")}, true })
	}
	problems := func(o *cephv1.CephObjectStore) any { return len(resolve(o).Problems) }
	option := func(name string) func(*cephv1.CephObjectStore) any {
		return func(o *cephv1.CephObjectStore) any { return resolve(o).Options[spec.Option(o, name)].Text.Reveal() }
	}
	flag := func(name string) func(*cephv1.CephObjectStore) any {
		return func(o *cephv1.CephObjectStore) any {
			for _, f := range resolve(o).Flags {
				if value, ok := strings.CutPrefix(f, "--"+name+"="); ok {
					return value
				}
			}
			return nil
		}
	}
	instances := func(o *cephv1.CephObjectStore) any { return o.Spec.Gateway.EffectiveInstances() }
	tls := func(o *cephv1.CephObjectStore) any { return o.Spec.Gateway.HasTLS() }
	dashboard := func(o *cephv1.CephObjectStore) any { return o.Spec.Gateway.IsDashboardEnabled() }
	target := func(o *cephv1.CephObjectStore) any {
		return spec.Builder{Store: o}.Service().Spec.Ports[0].TargetPort.IntVal
	}
	mustStay := func(o *cephv1.CephObjectStore) any { return spec.Builder{Store: o}.Budget().Spec.MinAvailable }
	tag := func(o *cephv1.CephObjectStore) any { return storage{want: impliedZone(o)}.ownPools()[0].Tag() }
	parameters := func(o *cephv1.CephObjectStore) any {
		return storage{want: impliedZone(o)}.ownPools()[0].Spec.Parameters
	}
	unusable := func(o *cephv1.CephObjectStore) any { return refused(storage{want: impliedZone(o)}.unusablePools()) }
	indexes := func(o *cephv1.CephObjectStore) any {
		zone, _, err := spec.Layout{Zone: "z", Shared: &o.Spec.SharedPools}.EditZone(rgw.Document{"name": "z"}, false, nil)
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
		return func(o *cephv1.CephObjectStore) any {
			wait := storage{want: impliedZone(o)}.unusablePools().Wait
			return strings.Contains(wait.Message+wait.Hint, part)
		}
	}
	gatewayHas := func(part string) func(*cephv1.CephObjectStore) any {
		return func(o *cephv1.CephObjectStore) any {
			c := spec.Builder{Store: o}.Deployment(nil, "", nil).Spec.Template.Spec.Containers[0]
			return strings.Contains(fmt.Sprint(c.Args, c.VolumeMounts), part)
		}
	}
	spectest.Row(t, "O1", `gateway: {instances: 0}`, instances, "1")
	spectest.Row(t, "O2", `gateway: {port: 80}`, target, "8080")
	spectest.Row(t, "O2", `gateway: {port: 80, hostNetwork: true}`, target, "80")
	spectest.Row(t, "O3", `gateway: {securePort: 443}`, tls, "false")
	spectest.Row(t, "O4", `gateway: {instances: 3}`, mustStay, "2")
	spectest.Row(t, "O5", `metadataPool: {replicated: {size: 3}}`, parameters, "map[pg_num:8 pg_num_min:8]")
	spectest.Row(t, "O6", `metadataPool: {replicated: {size: 3}, parameters: {pg_num_min: "4"}}`, parameters, "map[pg_num_min:4]")
	spectest.Row(t, "O8", `metadataPool: {replicated: {size: 3}, application: mine}`, tag, "rgw")
	spectest.Row(t, "O8", `dataPool: {replicated: {size: 3}, application: mine}`, tag, "rgw")
	spectest.Row(t, "O9", ``, unusable, "true")
	spectest.Row(t, "O11", `sharedPools: {metadataPoolName: m, dataPoolName: d}`, indexes, "map[default-placement:m:z.buckets.index]")
	spectest.Row(t, "O12", `sharedPools: {poolPlacements: [{name: a, metadataPoolName: p}]}`, indexes, "map[a:p:z.a.index]")
	spectest.Row(t, "O13", `sharedPools: {poolPlacements: [{name: a, default: true, metadataPoolName: p}]}`, indexes, "map[a:p:z.a.index default-placement:p:z.a.index]")
	spectest.Row(t, "O14", `sharedPools: {metadataPoolName: m, dataPoolName: d, poolPlacements: [{name: default, metadataPoolName: p}]}`, indexes, "map[default:p:z.default.index default-placement:m:z.buckets.index]")
	spectest.Row(t, "O15", `sharedPools: {metadataPoolName: m, poolPlacements: [{name: a, default: true}]}`, problems, "0")
	spectest.Row(t, "O15", `sharedPools: {metadataPoolName: m}`, problems, "1")
	spectest.Row(t, "O16", `protocols: {enableAPIs: [s3], s3: {enabled: false}}`, flag("rgw-enable-apis"), "s3")
	spectest.Row(t, "O17", `protocols: {s3: {enabled: false}}`, flag("rgw-enable-apis"), "swift,swift_auth,admin,sts,iam,notifications")
	spectest.Row(t, "O18", `hosting: {dnsNames: [a]}`, flag("rgw-dns-name"), "rook-ceph-rgw-my.ns.svc,a,rook-ceph-rgw-my,rook-ceph-rgw-my.ns,rook-ceph-rgw-my.ns.svc.cluster.local")
	spectest.Row(t, "O19", `gateway: {rgwConfig: {a: plain}, rgwConfigFromSecret: {a: {name: s, key: k}}}`, option("a"), "secret")
	spectest.Row(t, "O20", ``, option("rgw_enable_usage_log"), "true")
	spectest.Row(t, "O20", `gateway: {disableMultisiteSyncTraffic: true}`, option("rgw_run_sync_thread"), "false")
	spectest.Row(t, "O21", ``, dashboard, "true")
	spectest.Row(t, "O23", `security: {kms: {connectionDetails: {KMS_PROVIDER: vault, VAULT_SECRET_ENGINE: kv, VAULT_BACKEND_PATH: p}}}`, flag("rgw-crypt-vault-prefix"), "/v1/p/data")
	spectest.Row(t, "O24", `security: {kms: {connectionDetails: {KMS_PROVIDER: vault, VAULT_SKIP_VERIFY: "true"}}}`, flag("rgw-crypt-vault-verify-ssl"), "false")
	spectest.Row(t, "O10", `dataPool: {replicated: {size: 3}}, sharedPools: {metadataPoolName: m, dataPoolName: d}`, refusal("remove one or the other"), "true")
	spectest.Row(t, "O14", `sharedPools: {poolPlacements: [{name: default, metadataPoolName: p}]}`, refusal("set default: true"), "true")
	spectest.Row(t, "O22", `gateway: {securePort: 443, sslCertificateRef: c}, security: {sslOptions: {}}`, gatewayHas("ssl_options=no_sslv2:no_sslv3:no_tlsv1:no_tlsv1_1 "), "true")
	spectest.Row(t, "O25", `gateway: {port: 80, additionalVolumeMounts: [{subPath: ldap, volumeSource: {secret: {secretName: s}}}]}`, gatewayHas(" /var/rgw/ldap "), "true")
}

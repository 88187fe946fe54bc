package api_test

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/validation/field"
)

// manifest is a validation test case. The error must name the field and contain the expected text;
// with no expected text, the spec must be accepted.
type manifest struct {
	title  string
	plural string
	spec   string
	field  string
	words  string
}

// manifests returns specs of the cluster and of the object kinds. The API server accepts all that Rook's
// CRDs accept, however wrong, because one rejection stops a whole apply. The operator reports them.
func manifests() []manifest {
	const cluster, store, zone = "cephclusters", "cephobjectstores", "cephobjectzones"
	return []manifest{
		// --- cluster
		{"empty cluster", cluster, `{}`, "", ""},
		{"data directory with ..", cluster, `{dataDirHostPath: /var/lib/../etc}`, "", ""},
		{"data directory ending in ..", cluster, `{dataDirHostPath: /var/lib/..}`, "", ""},
		{"data directory with dots in a name", cluster, `{dataDirHostPath: /var/lib/rook..d}`, "", ""},
		{"negative wait", cluster, `{waitTimeoutForHealthyOSDInMinutes: -1}`, "", ""},
		{"two arbiters", cluster, `{mon: {count: 5, stretchCluster: {zones: [{name: a, arbiter: true}, {name: b, arbiter: true}, {name: c}]}}}`, "", ""},
		{"no arbiter", cluster, `{mon: {count: 5, stretchCluster: {zones: [{name: a}, {name: b}, {name: c}]}}}`, "", ""},
		{"two zones", cluster, `{mon: {count: 5, stretchCluster: {zones: [{name: a, arbiter: true}, {name: b}]}}}`, "spec.mon", "exactly three zones"},
		{"four mons stretched", cluster, `{mon: {count: 4, stretchCluster: {zones: [{name: a, arbiter: true}, {name: b}, {name: c}]}}}`, "", ""},
		{"stretched", cluster, `{mon: {count: 5, stretchCluster: {zones: [{name: a, arbiter: true}, {name: b}, {name: c, arbiter: false}]}}}`, "", ""},
		{"stretched by default count", cluster, `{mon: {stretchCluster: {zones: [{name: a, arbiter: true}, {name: b}, {name: c}]}}}`, "", ""},
		{"an even number of mons is a choice", cluster, `{mon: {count: 2}}`, "", ""},
		{"full below near full", cluster, `{storage: {nearFullRatio: 0.9, fullRatio: 0.8}}`, "", ""},
		{"backfill above full", cluster, `{storage: {backfillFullRatio: 0.96, fullRatio: 0.95}}`, "", ""},
		{"near full above backfill", cluster, `{storage: {nearFullRatio: 0.92, backfillFullRatio: 0.9}}`, "", ""},
		{"ratios in order", cluster, `{storage: {nearFullRatio: 0.85, backfillFullRatio: 0.9, fullRatio: 0.95}}`, "", ""},
		{"ratios unset", cluster, `{storage: {nearFullRatio: null, fullRatio: 0.5}}`, "", ""},
		{"flapping forever", cluster, `{storage: {flappingRestartIntervalHours: -24}}`, "", ""},
		{"dashboard under a bad path", cluster, `{dashboard: {urlPrefix: "/a b"}}`, "", ""},
		{"dashboard under a path", cluster, `{dashboard: {urlPrefix: /ceph-dashboard}}`, "", ""},
		{"unreadable interval", cluster, `{healthCheck: {daemonHealth: {mon: {interval: often}}}}`, "", ""},
		{"interval without unit", cluster, `{healthCheck: {daemonHealth: {osd: {interval: "60"}}}}`, "", ""},
		{"negative timeout", cluster, `{healthCheck: {daemonHealth: {mon: {timeout: -10m}}}}`, "", ""},
		{"durations", cluster, `{healthCheck: {daemonHealth: {mon: {interval: 1m30s, timeout: "0"}, osd: {timeout: ""}, status: {interval: 1.5h}}}}`, "", ""},
		{"unreadable scrape interval", cluster, `{monitoring: {interval: 10 s}}`, "", ""},
		{"exporter that never reads", cluster, `{monitoring: {exporter: {statsPeriodSeconds: 0}}}`, "", ""},
		{"negative priority", cluster, `{monitoring: {exporter: {perfCountersPrioLimit: -1}}}`, "", ""},
		{"negative retention", cluster, `{crashCollector: {daysToRetain: -1}}`, "", ""},
		{"negative maintenance", cluster, `{disruptionManagement: {osdMaintenanceTimeout: -30}}`, "", ""},
		{"wipe a thousand times", cluster, `{cleanupPolicy: {sanitizeDisks: {iteration: 1000}}}`, "", ""},
		{"a module like a flag", cluster, `{mgr: {modules: [{name: --force}]}}`, "", ""},
		{"a module", cluster, `{mgr: {modules: [{name: pg_autoscaler, enabled: true}, {name: ""}]}}`, "", ""},
		{"a device out of /dev", cluster, `{storage: {devices: [{name: /etc/passwd}]}}`, "", ""},
		{"a device with ..", cluster, `{storage: {devices: [{name: /dev/../etc/passwd}]}}`, "", ""},
		{"a device with .. alone", cluster, `{storage: {nodes: [{name: a, devices: [{name: "disk/../../etc"}]}]}}`, "", ""},
		{"a full path out of /dev", cluster, `{storage: {devices: [{fullpath: /tmp/disk}]}}`, "", ""},
		{"devices of all sorts", cluster, `{storage: {devices: [{name: sdb}, {name: nvme0n1p2}, {name: /dev/sdb}, {name: ""}, {name: /dev/disk/by-id/wwn-0x5000c500.e:1=2@3+4#5}, {name: /dev/vg-1/lv..1}, {name: disk/by-id/x}, {name: '/dev/disk/by-label/my\x20disk'}, {fullpath: /dev/mapper/mpatha}, {fullpath: ""}]}}`, "", ""},
		// --- object stores
		{"empty store", store, `{}`, "", ""},
		{"both kinds of pool", store, `{dataPool: {replicated: {size: 3}, erasureCoded: {dataChunks: 2, codingChunks: 1}}}`, "", ""},
		{"both kinds, one of them nil", store, `{dataPool: {replicated: {size: 3}, erasureCoded: {dataChunks: 0, codingChunks: 0}}}`, "", ""},
		{"eleven copies", store, `{metadataPool: {replicated: {size: 11}}}`, "", ""},
		{"one safe copy", store, `{metadataPool: {replicated: {size: 1, requireSafeReplicaSize: true}}}`, "", ""},
		{"one copy", store, `{metadataPool: {replicated: {size: 1, requireSafeReplicaSize: false}}}`, "", ""},
		{"three copies by two", store, `{metadataPool: {replicated: {size: 3, replicasPerFailureDomain: 2}}}`, "", ""},
		{"four copies by two", store, `{metadataPool: {replicated: {size: 4, replicasPerFailureDomain: 2}}}`, "", ""},
		{"one data chunk", store, `{dataPool: {erasureCoded: {dataChunks: 1, codingChunks: 1}}}`, "", ""},
		{"no coding chunk", store, `{dataPool: {erasureCoded: {dataChunks: 4, codingChunks: 0}}}`, "", ""},
		{"too many chunks", store, `{dataPool: {erasureCoded: {dataChunks: 200, codingChunks: 100}}}`, "", ""},
		{"half a pair of domains", store, `{dataPool: {erasureCoded: {dataChunks: 4, codingChunks: 2, crushNumFailureDomains: 3}}}`, "spec.dataPool.erasureCoded", "set both, or none"},
		{"erasure coded metadata", store, `{metadataPool: {erasureCoded: {dataChunks: 2, codingChunks: 1}}}`, "", ""},
		{"negative quota", store, `{dataPool: {quotas: {maxObjects: -5}}}`, "", ""},
		{"negative bytes", store, `{dataPool: {quotas: {maxBytes: -5}}}`, "", ""},
		{"mirroring without mode", store, `{dataPool: {mirroring: {enabled: true}}}`, "", ""},
		{"unreadable check", store, `{dataPool: {statusCheck: {mirror: {interval: 1x}}}}`, "", ""},
		{"pools twice", store, `{dataPool: {replicated: {size: 3}}, sharedPools: {dataPoolName: p}}`, "", ""},
		{"metadata pools twice", store, `{metadataPool: {replicated: {size: 3}}, sharedPools: {metadataPoolName: p}}`, "", ""},
		{"shared pools", store, `{sharedPools: {metadataPoolName: .rgw.root, dataPoolName: "my pool"}}`, "", ""},
		{"port out of range", store, `{gateway: {port: 70000}}`, "", ""},
		{"no gateway is a choice", store, `{gateway: {instances: 0, port: 80}}`, "", ""},
		{"a URL as a name", store, `{hosting: {advertiseEndpoint: {dnsName: "https://s3", port: 80, useTls: true}}}`, "", ""},
		{"a wildcard as a name", store, `{hosting: {advertiseEndpoint: {dnsName: "*.s3", port: 80, useTls: true}}}`, "", ""},
		{"keystone with blanks", store, `{auth: {keystone: {url: "https://a b", serviceUserSecretName: s, acceptedRoles: [r]}}}`, "", ""},
		{"negative token cache", store, `{auth: {keystone: {url: "https://a", serviceUserSecretName: s, acceptedRoles: [r], tokenCacheSize: -1}}}`, "", ""},
		{"negative revocation", store, `{auth: {keystone: {url: "https://a", serviceUserSecretName: s, acceptedRoles: [r], revocationInterval: -1}}}`, "", ""},
		{"swift under a bad path", store, `{protocols: {swift: {urlPrefix: "a;b"}}}`, "", ""},
		{"swift under the root", store, `{protocols: {swift: {urlPrefix: /}}}`, "", ""},
		// --- multisite
		{"a realm from nowhere", "cephobjectrealms", `{pull: {endpoint: "http://a b"}}`, "", ""},
		{"a realm of ours", "cephobjectrealms", `{}`, "", ""},
		{"zone with erasure coded metadata", zone, `{zoneGroup: g, metadataPool: {erasureCoded: {dataChunks: 2, codingChunks: 1}}}`, "", ""},
		{"a zone", zone, `{zoneGroup: zonegroup-a, dataPool: {deviceClass: "", crushRoot: default~ssd, failureDomain: zone}}`, "", ""},
		// --- users, topics
		{"a display name like a flag", "cephobjectstoreusers", `{displayName: --purge-data}`, "", ""},
		{"a display name on two lines", "cephobjectstoreusers", `{displayName: "a\nb"}`, "", ""},
		{"a storage class without a placement", "cephobjectstoreusers", `{defaultStorageClass: COLD}`, "spec", "requires defaultPlacement"},
		{"a storage class of a placement", "cephobjectstoreusers", `{defaultPlacement: fast, defaultStorageClass: COLD}`, "", ""},
		{"a display name", "cephobjectstoreusers", `{store: my-store, displayName: "Zoë O'Hara (team A)"}`, "", ""},
		{"an account like a flag", "cephobjectstoreaccounts", `{store: s, name: --id}`, "", ""},
		{"a root user like a flag", "cephobjectstoreaccounts", `{store: s, rootUser: {displayName: --system}}`, "", ""},
		{"an account", "cephobjectstoreaccounts", `{store: s, name: Team B}`, "", ""},
		{"no endpoint", "cephbuckettopics", `{objectStoreName: s, objectStoreNamespace: ns, endpoint: {}}`, "", ""},
		{"two endpoints", "cephbuckettopics", `{objectStoreName: s, objectStoreNamespace: ns, endpoint: {http: {uri: "http://a"}, kafka: {uri: "kafka://a"}}}`, "", ""},
		{"http by ftp", "cephbuckettopics", `{objectStoreName: s, objectStoreNamespace: ns, endpoint: {http: {uri: "ftp://a"}}}`, "", ""},
		{"amqp by http", "cephbuckettopics", `{objectStoreName: s, objectStoreNamespace: ns, endpoint: {amqp: {uri: "http://a", exchange: e}}}`, "", ""},
		{"kafka with a line break", "cephbuckettopics", `{objectStoreName: s, objectStoreNamespace: ns, endpoint: {kafka: {uri: "kafka://a\nb"}}}`, "", ""},
		{"a topic", "cephbuckettopics", `{objectStoreName: s, objectStoreNamespace: ns, endpoint: {amqp: {uri: "amqps://u:p@a:5671/v", exchange: e}}}`, "", ""},
	}
}

// verdict compares the errors of an object with what is expected, and returns what is wrong.
func (m manifest) verdict(errs field.ErrorList) string {
	if m.words == "" {
		if len(errs) > 0 {
			return fmt.Sprintf("a good manifest was refused: %v", errs.ToAggregate())
		}
		return ""
	}
	for _, e := range errs {
		if e.Field == m.field && strings.Contains(e.Detail, m.words) {
			return ""
		}
	}
	return fmt.Sprintf("want an error of %s with %q, got %v", m.field, m.words, errs.ToAggregate())
}

// TestManifests validates each spec as an API server does.
func TestManifests(t *testing.T) {
	crds := loadCRDs(t)
	checkers := map[string]*checker{}
	for _, m := range manifests() {
		t.Run(m.plural+"/"+m.title, func(t *testing.T) {
			if checkers[m.plural] == nil {
				checkers[m.plural] = newChecker(t, crds[m.plural])
			}
			obj := decode(t, []byte("{metadata: {name: a, namespace: default}, spec: "+m.spec+"}"))
			if wrong := m.verdict(checkers[m.plural].check(obj, nil)); wrong != "" {
				t.Error(wrong)
			}
		})
	}
}

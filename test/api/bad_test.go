package api_test

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/validation/field"
)

// manifest is a spec, and the answer that the API server must give to it.
type manifest struct {
	title string
	// plural selects the CRD.
	plural string
	spec   string
	// wantField is the path that the error must name, and wantError a part of its message. If they are empty, the spec must be accepted.
	wantField string
	wantError string
}

// manifests returns specs of the cluster and of the object kinds. Many of them are wrong and must be accepted all the same:
// the API server accepts all that Rook's CRDs accept, because one rejection stops a whole apply. The operator reports those
// mistakes instead.
func manifests() []manifest {
	const cluster, store, zone = "cephclusters", "cephobjectstores", "cephobjectzones"
	return []manifest{
		// --- cluster
		{title: "empty cluster", plural: cluster, spec: `{}`},
		{title: "data directory with ..", plural: cluster, spec: `{dataDirHostPath: /var/lib/../etc}`},
		{title: "data directory ending in ..", plural: cluster, spec: `{dataDirHostPath: /var/lib/..}`},
		{title: "data directory with dots in a name", plural: cluster, spec: `{dataDirHostPath: /var/lib/rook..d}`},
		{title: "negative wait", plural: cluster, spec: `{waitTimeoutForHealthyOSDInMinutes: -1}`},
		{title: "two arbiters", plural: cluster, spec: `{mon: {count: 5, stretchCluster: {zones: [{name: a, arbiter: true}, {name: b, arbiter: true}, {name: c}]}}}`},
		{title: "no arbiter", plural: cluster, spec: `{mon: {count: 5, stretchCluster: {zones: [{name: a}, {name: b}, {name: c}]}}}`},
		{
			title:     "two zones",
			plural:    cluster,
			spec:      `{mon: {count: 5, stretchCluster: {zones: [{name: a, arbiter: true}, {name: b}]}}}`,
			wantField: "spec.mon",
			wantError: "exactly three zones",
		},
		{title: "four mons stretched", plural: cluster, spec: `{mon: {count: 4, stretchCluster: {zones: [{name: a, arbiter: true}, {name: b}, {name: c}]}}}`},
		{title: "stretched", plural: cluster, spec: `{mon: {count: 5, stretchCluster: {zones: [{name: a, arbiter: true}, {name: b}, {name: c, arbiter: false}]}}}`},
		{title: "stretched by default count", plural: cluster, spec: `{mon: {stretchCluster: {zones: [{name: a, arbiter: true}, {name: b}, {name: c}]}}}`},
		{title: "an even number of mons is a choice", plural: cluster, spec: `{mon: {count: 2}}`},
		{title: "full below near full", plural: cluster, spec: `{storage: {nearFullRatio: 0.9, fullRatio: 0.8}}`},
		{title: "backfill above full", plural: cluster, spec: `{storage: {backfillFullRatio: 0.96, fullRatio: 0.95}}`},
		{title: "near full above backfill", plural: cluster, spec: `{storage: {nearFullRatio: 0.92, backfillFullRatio: 0.9}}`},
		{title: "ratios in order", plural: cluster, spec: `{storage: {nearFullRatio: 0.85, backfillFullRatio: 0.9, fullRatio: 0.95}}`},
		{title: "ratios unset", plural: cluster, spec: `{storage: {nearFullRatio: null, fullRatio: 0.5}}`},
		{title: "flapping forever", plural: cluster, spec: `{storage: {flappingRestartIntervalHours: -24}}`},
		{title: "dashboard under a bad path", plural: cluster, spec: `{dashboard: {urlPrefix: "/a b"}}`},
		{title: "dashboard under a path", plural: cluster, spec: `{dashboard: {urlPrefix: /ceph-dashboard}}`},
		{title: "unreadable interval", plural: cluster, spec: `{healthCheck: {daemonHealth: {mon: {interval: often}}}}`},
		{title: "interval without unit", plural: cluster, spec: `{healthCheck: {daemonHealth: {osd: {interval: "60"}}}}`},
		{title: "negative timeout", plural: cluster, spec: `{healthCheck: {daemonHealth: {mon: {timeout: -10m}}}}`},
		{title: "durations", plural: cluster, spec: `{healthCheck: {daemonHealth: {mon: {interval: 1m30s, timeout: "0"}, osd: {timeout: ""}, status: {interval: 1.5h}}}}`},
		{title: "unreadable scrape interval", plural: cluster, spec: `{monitoring: {interval: 10 s}}`},
		{title: "exporter that never reads", plural: cluster, spec: `{monitoring: {exporter: {statsPeriodSeconds: 0}}}`},
		{title: "negative priority", plural: cluster, spec: `{monitoring: {exporter: {perfCountersPrioLimit: -1}}}`},
		{title: "negative retention", plural: cluster, spec: `{crashCollector: {daysToRetain: -1}}`},
		{title: "negative maintenance", plural: cluster, spec: `{disruptionManagement: {osdMaintenanceTimeout: -30}}`},
		{title: "wipe a thousand times", plural: cluster, spec: `{cleanupPolicy: {sanitizeDisks: {iteration: 1000}}}`},
		{title: "a module like a flag", plural: cluster, spec: `{mgr: {modules: [{name: --force}]}}`},
		{title: "a module", plural: cluster, spec: `{mgr: {modules: [{name: pg_autoscaler, enabled: true}, {name: ""}]}}`},
		{title: "a device out of /dev", plural: cluster, spec: `{storage: {devices: [{name: /etc/passwd}]}}`},
		{title: "a device with ..", plural: cluster, spec: `{storage: {devices: [{name: /dev/../etc/passwd}]}}`},
		{title: "a device with .. alone", plural: cluster, spec: `{storage: {nodes: [{name: a, devices: [{name: "disk/../../etc"}]}]}}`},
		{title: "a full path out of /dev", plural: cluster, spec: `{storage: {devices: [{fullpath: /tmp/disk}]}}`},
		{
			title:  "devices of all sorts",
			plural: cluster,
			spec:   `{storage: {devices: [{name: sdb}, {name: nvme0n1p2}, {name: /dev/sdb}, {name: ""}, {name: /dev/disk/by-id/wwn-0x5000c500.e:1=2@3+4#5}, {name: /dev/vg-1/lv..1}, {name: disk/by-id/x}, {name: '/dev/disk/by-label/my\x20disk'}, {fullpath: /dev/mapper/mpatha}, {fullpath: ""}]}}`,
		},
		// --- object stores
		{title: "empty store", plural: store, spec: `{}`},
		{title: "both kinds of pool", plural: store, spec: `{dataPool: {replicated: {size: 3}, erasureCoded: {dataChunks: 2, codingChunks: 1}}}`},
		{title: "both kinds, one of them nil", plural: store, spec: `{dataPool: {replicated: {size: 3}, erasureCoded: {dataChunks: 0, codingChunks: 0}}}`},
		{title: "eleven copies", plural: store, spec: `{metadataPool: {replicated: {size: 11}}}`},
		{title: "one safe copy", plural: store, spec: `{metadataPool: {replicated: {size: 1, requireSafeReplicaSize: true}}}`},
		{title: "one copy", plural: store, spec: `{metadataPool: {replicated: {size: 1, requireSafeReplicaSize: false}}}`},
		{title: "three copies by two", plural: store, spec: `{metadataPool: {replicated: {size: 3, replicasPerFailureDomain: 2}}}`},
		{title: "four copies by two", plural: store, spec: `{metadataPool: {replicated: {size: 4, replicasPerFailureDomain: 2}}}`},
		{title: "one data chunk", plural: store, spec: `{dataPool: {erasureCoded: {dataChunks: 1, codingChunks: 1}}}`},
		{title: "no coding chunk", plural: store, spec: `{dataPool: {erasureCoded: {dataChunks: 4, codingChunks: 0}}}`},
		{title: "too many chunks", plural: store, spec: `{dataPool: {erasureCoded: {dataChunks: 200, codingChunks: 100}}}`},
		{
			title:     "half a pair of domains",
			plural:    store,
			spec:      `{dataPool: {erasureCoded: {dataChunks: 4, codingChunks: 2, crushNumFailureDomains: 3}}}`,
			wantField: "spec.dataPool.erasureCoded",
			wantError: "set both, or none",
		},
		{title: "erasure coded metadata", plural: store, spec: `{metadataPool: {erasureCoded: {dataChunks: 2, codingChunks: 1}}}`},
		{title: "negative quota", plural: store, spec: `{dataPool: {quotas: {maxObjects: -5}}}`},
		{title: "negative bytes", plural: store, spec: `{dataPool: {quotas: {maxBytes: -5}}}`},
		{title: "mirroring without mode", plural: store, spec: `{dataPool: {mirroring: {enabled: true}}}`},
		{title: "unreadable check", plural: store, spec: `{dataPool: {statusCheck: {mirror: {interval: 1x}}}}`},
		{title: "pools twice", plural: store, spec: `{dataPool: {replicated: {size: 3}}, sharedPools: {dataPoolName: p}}`},
		{title: "metadata pools twice", plural: store, spec: `{metadataPool: {replicated: {size: 3}}, sharedPools: {metadataPoolName: p}}`},
		{title: "shared pools", plural: store, spec: `{sharedPools: {metadataPoolName: .rgw.root, dataPoolName: "my pool"}}`},
		{title: "port out of range", plural: store, spec: `{gateway: {port: 70000}}`},
		{title: "no gateway is a choice", plural: store, spec: `{gateway: {instances: 0, port: 80}}`},
		{title: "a URL as a name", plural: store, spec: `{hosting: {advertiseEndpoint: {dnsName: "https://s3", port: 80, useTls: true}}}`},
		{title: "a wildcard as a name", plural: store, spec: `{hosting: {advertiseEndpoint: {dnsName: "*.s3", port: 80, useTls: true}}}`},
		{title: "keystone with blanks", plural: store, spec: `{auth: {keystone: {url: "https://a b", serviceUserSecretName: s, acceptedRoles: [r]}}}`},
		{title: "negative token cache", plural: store, spec: `{auth: {keystone: {url: "https://a", serviceUserSecretName: s, acceptedRoles: [r], tokenCacheSize: -1}}}`},
		{title: "negative revocation", plural: store, spec: `{auth: {keystone: {url: "https://a", serviceUserSecretName: s, acceptedRoles: [r], revocationInterval: -1}}}`},
		{title: "swift under a bad path", plural: store, spec: `{protocols: {swift: {urlPrefix: "a;b"}}}`},
		{title: "swift under the root", plural: store, spec: `{protocols: {swift: {urlPrefix: /}}}`},
		// --- multisite
		{title: "a realm from nowhere", plural: "cephobjectrealms", spec: `{pull: {endpoint: "http://a b"}}`},
		{title: "a realm of ours", plural: "cephobjectrealms", spec: `{}`},
		{title: "zone with erasure coded metadata", plural: zone, spec: `{zoneGroup: g, metadataPool: {erasureCoded: {dataChunks: 2, codingChunks: 1}}}`},
		{title: "a zone", plural: zone, spec: `{zoneGroup: zonegroup-a, dataPool: {deviceClass: "", crushRoot: default~ssd, failureDomain: zone}}`},
		// --- users, topics
		{title: "a display name like a flag", plural: "cephobjectstoreusers", spec: `{displayName: --purge-data}`},
		{title: "a display name on two lines", plural: "cephobjectstoreusers", spec: `{displayName: "a\nb"}`},
		{title: "a storage class without a placement", plural: "cephobjectstoreusers", spec: `{defaultStorageClass: COLD}`, wantField: "spec", wantError: "requires defaultPlacement"},
		{title: "a storage class of a placement", plural: "cephobjectstoreusers", spec: `{defaultPlacement: fast, defaultStorageClass: COLD}`},
		{title: "a display name", plural: "cephobjectstoreusers", spec: `{store: my-store, displayName: "Zoë O'Hara (team A)"}`},
		{title: "an account like a flag", plural: "cephobjectstoreaccounts", spec: `{store: s, name: --id}`},
		{title: "a root user like a flag", plural: "cephobjectstoreaccounts", spec: `{store: s, rootUser: {displayName: --system}}`},
		{title: "an account", plural: "cephobjectstoreaccounts", spec: `{store: s, name: Team B}`},
		{title: "no endpoint", plural: "cephbuckettopics", spec: `{objectStoreName: s, objectStoreNamespace: ns, endpoint: {}}`},
		{title: "two endpoints", plural: "cephbuckettopics", spec: `{objectStoreName: s, objectStoreNamespace: ns, endpoint: {http: {uri: "http://a"}, kafka: {uri: "kafka://a"}}}`},
		{title: "http by ftp", plural: "cephbuckettopics", spec: `{objectStoreName: s, objectStoreNamespace: ns, endpoint: {http: {uri: "ftp://a"}}}`},
		{title: "amqp by http", plural: "cephbuckettopics", spec: `{objectStoreName: s, objectStoreNamespace: ns, endpoint: {amqp: {uri: "http://a", exchange: e}}}`},
		{title: "kafka with a line break", plural: "cephbuckettopics", spec: `{objectStoreName: s, objectStoreNamespace: ns, endpoint: {kafka: {uri: "kafka://a\nb"}}}`},
		{title: "a topic", plural: "cephbuckettopics", spec: `{objectStoreName: s, objectStoreNamespace: ns, endpoint: {amqp: {uri: "amqps://u:p@a:5671/v", exchange: e}}}`},
	}
}

// verdict returns a failure message if the validation errors are not those that the case expects, and "" otherwise.
func (m manifest) verdict(errs field.ErrorList) string {
	if m.wantError == "" {
		if len(errs) > 0 {
			return fmt.Sprintf("a good manifest was refused: %v", errs.ToAggregate())
		}
		return ""
	}
	for _, e := range errs {
		if e.Field == m.wantField && strings.Contains(e.Detail, m.wantError) {
			return ""
		}
	}
	return fmt.Sprintf("want an error of %s with %q, got %v", m.wantField, m.wantError, errs.ToAggregate())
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

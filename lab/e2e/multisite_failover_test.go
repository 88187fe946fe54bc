//go:build lab

package e2e

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/guide"
	"github.com/castellan-storage/castellan/lab/testlab"
)

const (
	westHost, eastHost = "rook-ceph-rgw-west." + ceph.Namespace + ".svc", "rook-ceph-rgw-east." + ceph.SiteNamespace + ".svc"

	// failoverPrelude adds to multisitePrelude. "put" uploads random data, and "check" compares all
	// that was acknowledged with what a zone has. "has" does that without waiting.
	failoverPrelude = multisitePrelude + `west=https://` + westHost + ` east=https://` + eastHost + `
mkdir -p /tmp/failover/acked; cd /tmp/failover; export CURL_CA_BUNDLE=$PWD/ca.crt; keys=TENANT:tenant-secret
put() { zone=$1 name=$2; shift 2; head -c 300K /dev/urandom >$name && s3 "$@" -T $name $zone/data/$name && mv $name acked; }
check() { for name in $(ls acked); do soon -o copy $1/data/$name 2>/dev/null; test "$(sha256sum <copy)" = "$(sha256sum <acked/$name)"; done; }
has() { for name in $(ls acked); do s3 -o copy $1/data/$name; test "$(sha256sum <copy)" = "$(sha256sum <acked/$name)"; done; }
`
)

// failoverLab has a realm whose zones west and east serve only HTTPS, with certificates of a private CA.
type failoverLab struct {
	diagnosis
	second *cluster
	sites  twoSites
}

func (f failoverLab) sh(t *testing.T, script string, words ...string) string {
	t.Helper()
	return f.toolboxScript(t, failoverPrelude+script, words...)
}

// expectMaster waits until both clusters have the same period, with the given master.
func (f failoverLab) expectMaster(t *testing.T, name string) {
	t.Helper()
	const script = multisitePrelude + `admin %s period get | jq -r '.master_zone as $m | .id + " " + (.period_map.zonegroups[].zones[] | select(.id == $m).name)'`
	testlab.Until(t, stepTimeout, name+" is the master", func(context.Context) error {
		west, east := f.toolboxScript(t, fmt.Sprintf(script, "west")), f.second.toolboxScript(t, fmt.Sprintf(script, "east"))
		if west != east || !strings.Contains(west, name) {
			return fmt.Errorf("west has %s and east %s", west, east)
		}
		return nil
	})
}

// TestMultisiteFailover moves the master zone there and back, and rotates the realm's keys.
// It follows docs/guides/object-multisite.md over HTTPS with a private CA. It also covers a stalled metadata sync, a data sync that stops
// silently, a forced failover, and the removal of a zone.
func TestMultisiteFailover(t *testing.T) {
	c := start(t, "failover", 3)
	c.up(t)
	f := failoverLab{diagnosis{c}, &cluster{lab: c.lab, dyn: c.dyn, ceph: *c.addSite(t)},
		c.twoSites(t, "first", "second", "realm-a", "world", "zonegroup-a", "eu", "zone-west", "west", "zone-east", "east")}
	ca := f.sh(t, `issue() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "$@"; }
test -e ca.crt || { issue -subj /CN=ca -keyout ca.key -out ca.crt
issue -subj /CN=rgw -keyout rgw.key -out rgw.crt -CA ca.crt -CAkey ca.key -addext subjectAltName=DNS:`+westHost+`,DNS:`+eastHost+`; }; cat ca.crt`)
	trust := fmt.Sprintf(`--patch={"stringData": {"ca.crt": %q}}`, ca)
	for _, namespace := range []string{ceph.Namespace, ceph.SiteNamespace} {
		c.lab.Apply(t, fmt.Sprintf("apiVersion: v1\nkind: Secret\nmetadata: {name: world-tls, namespace: %s}\nstringData: {cert: %q, cabundle: %q}",
			namespace, f.sh(t, `cat rgw.key rgw.crt`), ca))
	}
	f.prepareZone(t, c, "west", "object-multisite.yaml")
	f.sites.run(t, guide.Multisite.Section(t, "Create the master zone")...)
	keys := cephObject{c, t, "Secret", "world-keys"}
	f.sites.run(t, guide.Multisite.Command(t, "get secret realm-a-keys"), guide.Multisite.Command(t, "create -f -"))
	t.Cleanup(func() {
		for _, args := range []string{"-n " + ceph.Namespace + " secret/world-tls", "-n " + ceph.SiteNamespace + " secret/world-tls secret/world-keys"} {
			_, _ = c.lab.Kubectl(context.Background(), nil, strings.Fields("delete "+args)...) // they may be gone
		}
	})
	realm, east := f.prepareZone(t, f.second, "east", "object-multisite-second.yaml")
	f.sites.run(t, guide.Multisite.Command(t, "apply -f deploy/examples/object-multisite-second.yaml"))
	t.Run("unknown CA", func(t *testing.T) {
		cephObject{f.second, t, realm.kind, realm.name}.expect("Ready", "MasterZoneUnreachable", "unknown authority")
	})
	east.kubectl("label", "ceph.rook.io/do-not-reconcile=true")
	keys.kubectl("patch", trust)
	cephObject{f.second, t, keys.kind, keys.name}.kubectl("patch", trust)
	f.sh(t, `admin west user create --uid=tenant --display-name=T --access-key=TENANT --secret=tenant-secret --caps='users=*' >/dev/null
s3 -X PUT $west/data; put $west first`)
	cephObject{f.second, t, "CephObjectZone", "east"}.ready()

	t.Log("a gateway that starts while the master refuses syncs no metadata, until the operator restarts it")
	gateways := cephObject{f.second, t, "Deployment", "rook-ceph-rgw-east-a"}
	expectRevision := func(want string) {
		if got := gateways.kubectl("get", `-o=jsonpath={.metadata.annotations.deployment\.kubernetes\.io/revision}`); got != want {
			t.Errorf("the gateways have revision %s, want %s", got, want)
		}
	}
	f.whileWestRefuses(t, func() {
		east.kubectl("label", "ceph.rook.io/do-not-reconcile-")
		east.expect("Ready", "MasterZoneUnreachable", "refused")
		testlab.Until(t, stepTimeout, "the gateway has failed to start its metadata sync", func(ctx context.Context) error {
			log, err := c.lab.Kubectl(ctx, nil, "-n", ceph.SiteNamespace, "logs", "deployment/"+gateways.name, "-c", "rgw")
			if err == nil && !strings.Contains(log.Stdout, "fetch master log info") {
				err = errors.New("its log does not say so")
			}
			return err
		})
		expectRevision("1")
	})
	begun := time.Now()
	east.ready()
	measured(t, "multisite/stalled-until-ready", time.Since(begun))
	expectRevision("2")
	if gateways.kubectl("get", `-o=jsonpath={.spec.template.metadata.annotations.castellan\.ceph\.io/sync-restarted-at}`) == "" {
		t.Error("the gateways were not restarted for the stall, want the annotation of that restart")
	}
	f.sites.awaitProtected(t, healthOfBothZones(t), time.Time{}, f.eastHasAll(t))
	f.sites.run(t, guide.Multisite.Command(t, "--for=condition=Synced"))

	old := strings.TrimSpace(f.sh(t, `admin west zone get | jq -r '.system_key | .access_key + ":" + .secret_key'`))
	_ = t.Run("silent stop", f.silentStop) && t.Run("planned", f.planned) && t.Run("forced", f.forced) &&
		t.Run("rotation", func(t *testing.T) { f.rotation(t, old) }) && t.Run("remove", f.remove)
}

// prepareZone saves an example with small pools, one gateway and the lab's endpoints, and returns its realm and store.
func (f failoverLab) prepareZone(t *testing.T, site *cluster, name, file string) (realm, store cephObject) {
	example := readExample(t, file,
		"rgw-west.example.net", westHost, "rgw-east.example.net", eastHost, "preservePoolsOnDelete: true", "preservePoolsOnDelete: false",
		"\n    failureDomain: host\n    replicated:\n      size: 3", " "+smallPool,
		"port: 80\n    instances: 2", "securePort: 443\n    sslCertificateRef: world-tls\n    caBundleRef: world-tls")
	example, _, _ = strings.Cut(example, "---\n# Gateways of the same zone")
	f.sites.save(t, site.ceph.ClusterNamespace(), file, example)

	realm = site.ownCephObject(t, "CephObjectRealm", "world")
	site.ownCephObject(t, "CephObjectZoneGroup", "eu")
	site.ownCephObject(t, "CephObjectZone", name)
	return realm, site.ownCephObject(t, "CephObjectStore", name)
}

// healthOfBothZones runs "dr health" in both clusters, because only the zone that receives a bucket knows whether that has failed.
func healthOfBothZones(t *testing.T) string {
	return guide.Multisite.Command(t, "dr health") + " && " + drHealth("second")
}

// eastHasAll returns the check that east has every acknowledged object now.
func (f failoverLab) eastHasAll(t *testing.T) func() error {
	return func() error {
		_, err := f.ceph.Tool(stepContext(t), nil, "sh", "-ec", failoverPrelude+"has $east")
		return err
	}
}

// silentStop keeps east's gateway from reading west's logs. Both gateways go on serving.
func (f failoverLab) silentStop(t *testing.T) {
	store := cephObject{f.second, t, "CephObjectStore", "east"}
	setFlags := func(flags string) {
		store.kubectl("patch", "--type=merge", `--patch={"spec": {"gateway": {"rgwCommandFlags": `+flags+`}}}`)
		store.ready()
	}

	// A long rgw_data_sync_poll_interval would not do, because the gateway still reads the log once a minute.
	setFlags(`{"rgw_run_sync_thread": "false"}`)

	// The old gateway copies until it has stopped, so the writes go on.
	f.sh(t, `touch writing; (while test -e writing; do put $west late$(date +%s) || true; sleep 15; done; touch done) >/dev/null 2>&1 </dev/null &`)
	f.sites.awaitUnprotected(t, "first", "cephobjectzone/west", "PeerBehind", "data to zone east: not started")
	f.sites.awaitUnprotected(t, "second", "cephobjectzone/east", "NeverCopied", "data from zone west: not started")
	f.sh(t, `rm writing; until rm done 2>/dev/null; do sleep 1; done`)
	promised := time.Now().Add(time.Minute)

	status := guide.Multisite.Command(t, "sync status") + " --rgw-verify-ssl=false" // as the guide says for a private CA
	f.sites.await(t, status, "data is behind")
	setFlags("null")
	f.sites.awaitProtected(t, healthOfBothZones(t), promised, f.eastHasAll(t))
	f.sites.await(t, status, "data is caught up")
}

// remove takes east out of the realm as if its cluster were lost, and then deletes its resources.
func (f failoverLab) remove(t *testing.T) {
	f.sites.run(t, guide.Multisite.Command(t, "zonegroup remove"), guide.Multisite.Command(t, "period update"))
	f.sh(t, `admin west period get | jq -c '[.period_map.zonegroups[].zones[].name]'; check $west`, `["west"]`)

	// The master no longer copies from east, so east's store waits until the zone's deletion is forced.
	store := cephObject{f.second, t, "CephObjectStore", "east"}
	store.kubectl("delete", "--wait=false")
	store.expect("DeletionIsBlocked", "may have objects that master zone west lacks")
	f.sites.run(t, guide.Multisite.Command(t, "force-deletion"), guide.Multisite.Command(t, "delete -f")+" --ignore-not-found")

	// The example keeps the zone's pools, with which no later test could join.
	f.second.toolboxScript(t, `for pool in $(ceph osd pool ls | grep ^east.rgw); do ceph osd pool rm $pool $pool --yes-i-really-really-mean-it; echo $pool; done`,
		"east.rgw.buckets.data")

	// A command without the realm would have created a zone.
	for _, site := range []*cluster{f.cluster, f.second} {
		if pools := site.toolboxScript(t, "ceph osd pool ls"); strings.Contains(pools, "default.rgw") {
			t.Errorf("the guide's commands have created the zone default:\n%s", pools)
		}
	}
}

// disconnectService leaves a Service without endpoints, while its pods keep running.
func disconnectService(service cephObject) (reconnect func()) {
	service.kubectl("label", "ceph.rook.io/do-not-reconcile=true")
	service.kubectl("patch", `--patch={"spec": {"selector": {"cut": "off"}}}`)
	return func() {
		service.kubectl("patch", `--patch={"spec": {"selector": {"cut": null}}}`)
		service.kubectl("label", "ceph.rook.io/do-not-reconcile-")
	}
}

// whileWestRefuses runs do while the Service of west has no endpoints, as when its gateway reloads a period.
func (f failoverLab) whileWestRefuses(t *testing.T, do func()) {
	service := cephObject{f.cluster, t, "Service", "rook-ceph-rgw-west"}
	reconnect := disconnectService(service)
	const couldNotConnect = "7" // curl's exit code
	f.sh(t, `until curl -s -m 2 -o /dev/null $west; test $? = `+couldNotConnect+`; do sleep 1; done`)
	do()
	reconnect()
}

// planned fails over while a client creates users, buckets and objects in the master zone.
func (f failoverLab) planned(t *testing.T) {
	command := guide.Multisite.Command(t, "failover zone-east --peer-context")
	f.sh(t, `touch writing users buckets; (while test -e writing; do n=$(date +%s)
s3 -X PUT "$west/admin/user?display-name=u&uid=u$n" && echo u$n >>users; s3 -X PUT $west/b$n && echo b$n >>buckets; put $west o$n || true; sleep 3
done; touch done) >/dev/null 2>&1 </dev/null &`)
	begun := time.Now()
	out, err := f.sites.try(stepContext(t), command)
	for try := 0; try < 2 && err != nil && strings.Contains(err.Error(), "stopped too early"); try++ {
		t.Log(err)
		out, err = f.sites.try(stepContext(t), command)
	}
	measured(t, "multisite/planned-failover", time.Since(begun))
	fmt.Print(out, f.sh(t, `rm writing; until rm done 2>/dev/null; do sleep 1; done; wc -l users buckets`))
	noError(t, err)
	f.expectMaster(t, "east")
	cephObject{f.cluster, t, "CephObjectStore", "west"}.ready()
	f.sh(t, `test -s users; test -s buckets; soon $east/ >/dev/null
for u in $(cat users); do s3 "$east/admin/user?uid=$u" >/dev/null; done; for b in $(cat buckets); do s3 -I $east/$b >/dev/null; done
s3 -X PUT $west/through-west; s3 -I $east/through-west; s3 -X PUT $east/in-east; soon $west/in-east; put $east after-planned; check $east; check $west`)
}

// forced cuts off the master, whose gateway keeps running. It gets no period from west, so its operator
// has to find out.
func (f failoverLab) forced(t *testing.T) {
	command := guide.Multisite.Command(t, "failover zone-east --force", "=second", "=first", "zone-east", "zone-west")
	zone, store := cephObject{f.second, t, "CephObjectZone", "east"}, cephObject{f.second, t, "CephObjectStore", "east"}
	service := cephObject{f.second, t, "Service", "rook-ceph-rgw-east"}
	direct := func() string {
		return " --connect-to " + eastHost + "::" + f.lab.MustKubectl(t, "-n", ceph.SiteNamespace, "get", "pod", "-l", "rgw=east",
			"--sort-by=.metadata.creationTimestamp", "-o", "jsonpath={.items[-1:].status.podIP}") + ": "
	}
	zone.kubectl("label", "ceph.rook.io/do-not-reconcile=true")
	reconnect := disconnectService(service)
	f.sites.awaitUnprotected(t, "first", "cephobjectzone/west", "MasterZoneUnreachable", "master zone east does not answer")
	f.sites.await(t, "! "+command, "are lost.*To lose nothing.*--confirm yes-really-promote-west")
	f.sites.run(t, command+" --confirm yes-really-promote-west")
	f.sh(t, `soon -X PUT $west/in-west; put $west during-outage; put $east stranded`+direct()+`
s3`+direct()+`-X PUT $east/lost; test $(s3 -o /dev/null -w %{http_code} $west/lost) = 404`)

	t.Log("a key rotation begins while east is away")
	f.expect(t, "", "-n "+ceph.Namespace+" multisite rotate-keys world --timeout 1s", 1, "previous key stays valid")
	cephObject{f.cluster, t, "CephObjectZone", "west"}.kubectl("annotate", "reconcile=now")
	cephObject{f.cluster, t, "CephObjectZone", "west"}.expect("RotatingKeys", "zone east to accept the new key")

	zone.kubectl("label", "ceph.rook.io/do-not-reconcile-")
	f.expectMaster(t, "west")
	cephObject{f.second, t, "Deployment", "rook-ceph-rgw-east-a"}.kubectl("wait", "--for=jsonpath={.status.readyReplicas}=1", "--timeout=3m")
	// Only a secondary has the master's new bucket, and forwards the creation of another.
	f.sh(t, `soon`+direct()+`$east/in-west; soon`+direct()+`-X PUT $east/through-east; s3 -I $west/through-east`)
	reconnect()
	store.ready()

	inWest := f.sites.run(t, guide.Multisite.Command(t, "rook-ceph radosgw-admin metadata list"))
	inEast := f.sites.run(t, guide.Multisite.Command(t, "rook-ceph-secondary radosgw-admin metadata list"))
	if strings.Contains(inWest, `"lost"`) || !strings.Contains(inEast, `"lost"`) {
		t.Error("the lists do not show the bucket that only the former master has")
	}
}

// rotation finishes what forced has begun. old is the key pair from before that, as access:secret.
func (f failoverLab) rotation(t *testing.T, old string) {
	secret := func(name string) string {
		return cephObject{f.cluster, t, "Secret", "world-keys"}.kubectl("get", `-o=go-template={{base64decode (index .data "`+name+`")}}`)
	}
	begun := time.Now()
	out := f.sites.run(t, guide.Multisite.Command(t, "rotate-keys"))
	if !regexp.MustCompile("(?s)Continuing.*has been removed").MatchString(out) {
		t.Error("the command has not continued the earlier rotation to its end")
	}
	measured(t, "multisite/key-rotation", time.Since(begun))
	f.sh(t, `soon -X PUT $west/rotated; soon $east/rotated; put $west rotated-west; put $east rotated-east; check $east; check $west
keys=`+old+`; for zone in $west $east; do test $(s3 -o /dev/null -w %{http_code} $zone/) = 403; done`)
	for _, zone := range []cephObject{{f.cluster, t, "CephObjectZone", "west"}, {f.second, t, "CephObjectZone", "east"}} {
		zone.kubectl("annotate", "reconcile=again", "--overwrite")
		zone.expect("Synced", "CaughtUp")
	}
	f.sites.awaitProtected(t, healthOfBothZones(t), time.Time{}, f.eastHasAll(t))
	out += f.lab.MustKubectl(t, "get", "-A", "-o=yaml", "cephobjectzones,cephobjectrealms,cephobjectstores,events,configmaps") +
		f.lab.MustKubectl(t, "-n", ceph.Namespace, "logs", "deploy/rook-ceph-operator")
	for _, key := range append(strings.Split(old, ":"), secret("access-key"), secret("secret-key")) {
		if strings.Contains(out, key) {
			t.Errorf("key %s has leaked", key)
		}
	}
}

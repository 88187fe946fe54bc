//go:build lab

package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/testlab"
)

const (
	// envSoak is how long TestSoak keeps starting faults, as a Go duration.
	envSoak = "CASTELLAN_SOAK"
	// toolboxNode runs the toolbox and with it the S3 writer, so it never fails.
	toolboxNode = "node1"
	// writerNode runs the volumes' writers. It is never partitioned, because Ceph may then evict its
	// CephFS client, whose writes rightly fail.
	writerNode = "node2"
	// readerNode reads the volumes back.
	readerNode = "node3"
	// outage outlasts Ceph's heartbeat grace period of 20 s.
	outage = 35 * time.Second
	// operationTimeout allows for both kills of a round to hit a daemon that was just updated. Each then
	// holds the rollout for five minutes.
	operationTimeout = 20 * time.Minute
	// soakInterval is the volume writers' pause between writes, which leaves the CPU to Ceph.
	soakInterval = "300ms"
)

// These scripts mute warnings that outlast their cause. The writers show whether I/O is blocked.
const (
	// Ceph averages heartbeat times over 15 minutes.
	muteSlowHeartbeats = "for code in OSD_SLOW_PING_TIME_BACK OSD_SLOW_PING_TIME_FRONT; do ceph health mute $code --sticky; done"
	// The mons may keep an MDS's last report after an election.
	muteMDSReports = "for code in MDS_SLOW_METADATA_IO MDS_SLOW_REQUEST MDS_ESTIMATED_REPLAY_TIME; do ceph health mute $code --sticky; done"
)

// soak injects faults. All its choices come from random.
type soak struct {
	*cluster
	random *rand.Rand
	// edits makes every spec edit differ from the last.
	edits int
	// peak is the sample of the operator with the most memory.
	peak process

	// volumes are block and file volumes. writers and written have the same order.
	volumes []ceph.PVC
	writers []*writer
	// written are the reports of the writers that have ended.
	written [][]writerReport
	// bucket is the start of a script that uses the bucket.
	bucket string
	// writersDied is set from a power cut until the writers are restarted.
	writersDied bool
}

// fault is an operation or a failure that others may overlap.
type fault struct {
	name string
	// begin starts the fault. end undoes a failure, or waits until an operation is complete.
	begin func(t *testing.T) (end func())
	// first is set if it can only begin in a healthy cluster.
	first bool
}

// TestSoak writes to block, file and object storage during rounds of overlapping faults, and verifies
// every acknowledged write. A round has an operation, the outage of a node, and two kills.
func TestSoak(t *testing.T) {
	if os.Getenv(envSoak) == "" {
		t.Skip("runs for a set time: use make soak")
	}
	duration, err := time.ParseDuration(os.Getenv(envSoak))
	noError(t, err)
	s := &soak{cluster: start(t, "soak", 3, writerNode), random: seeded(t), edits: 1}
	s.ceph.ShortSoak = false
	s.ceph.Patch = managePodBudgets
	s.startWriters(t)
	s.toolboxScript(t, muteSlowHeartbeats)
	s.toolboxScript(t, muteMDSReports)

	operation := s.deck(
		fault{name: "drain", begin: s.drainNode},
		fault{name: "disk replacement", begin: s.replaceDisk, first: true},
		fault{name: "rolling update", begin: s.rollingUpdate},
		fault{name: "key rotation", begin: s.rotateKeys},
		fault{name: "restore-quorum", begin: s.restoreQuorum, first: true})
	nodeOutage := s.deck(
		fault{name: "power cut of the writers", begin: s.nodeOutage(writerNode, control.Stop, control.Start)},
		fault{name: "node loss", begin: s.nodeOutage(readerNode, control.Stop, control.Start)},
		fault{name: "partition", begin: s.nodeOutage(readerNode, control.Partition, control.Heal)})
	kill := s.deck(
		fault{name: "operator kill", begin: s.killOne("operator", "castellan")},
		fault{name: "mon kill", begin: s.killOne("mon", "ceph-mon")},
		fault{name: "mgr kill", begin: s.killOne("mgr", "ceph-mgr")},
		fault{name: "OSD kill", begin: s.killOne("osd", "ceph-osd")},
		fault{name: "MDS kill", begin: s.killOne("mds", "ceph-mds")},
		fault{name: "gateway kill", begin: s.killOne("rgw", "radosgw")})

	var slowest time.Duration
	rounds := 0
	// The data is verified even after a round from which the cluster did not recover.
	for end := time.Now().Add(duration); time.Now().Before(end) && !t.Failed(); rounds++ {
		faults := []fault{kill(), kill(), nodeOutage(), operation()}
		t.Run(fmt.Sprint(rounds+1, " ", faults[3].name), func(t *testing.T) { slowest = max(slowest, s.round(t, faults)) })
	}
	measured(t, "soak/rounds", rounds)
	measured(t, "soak/longest-time-to-converge", slowest)
	memory(t, "soak/operator-peak", s.peak)
	s.verifyWriters(t)
	s.toolboxScript(t, deepScrub)
}

// deck returns a function that draws the faults in random order, each once before any repeats.
func (s *soak) deck(faults ...fault) func() fault {
	var order []int
	return func() fault {
		if len(order) == 0 {
			order = s.random.Perm(len(faults))
		}
		next := faults[order[0]]
		order = order[1:]
		return next
	}
}

// round begins the faults in random order, up to ten seconds apart, and ends them in the given order.
// It returns the time from the end of the last failure until the cluster has converged.
func (s *soak) round(t *testing.T, faults []fault) time.Duration {
	order := s.random.Perm(len(faults))
	if i := slices.IndexFunc(order, func(i int) bool { return faults[i].first }); i > 0 {
		order[0], order[i] = order[i], order[0]
	}
	ends := make([]func(), len(faults))
	for _, i := range order {
		t.Log(time.Now().Format(time.TimeOnly), faults[i].name)
		ends[i] = faults[i].begin(t)
		time.Sleep(time.Duration(s.random.IntN(10_000)) * time.Millisecond)
	}
	var healed time.Time
	for _, end := range ends {
		healed = time.Now()
		end()
	}
	s.converge(t)
	took := time.Since(healed)
	if s.writersDied {
		s.collectWriters(t)
		s.startVolumeWriters(t)
	}
	r := progressOf(t, s.writers)
	t.Logf("converged in %.1fs; longest pauses of these writers: block %.1fs, file %.1fs", took.Seconds(), r[0].LongestPause.Seconds(), r[1].LongestPause.Seconds())
	return took
}

// deepScrub fails unless the replicas of every PG agree. Reads do not show that: they go to the primary.
const deepScrub = `pgs() { ceph pg ls -f json >/tmp/pgs && jq -r --arg begun "$begun" ".pg_stats[] | select($1) | .pgid" /tmp/pgs; }
ceph config set osd osd_max_scrubs 16
begun=$(date -u +%FT%T.%6N)
for try in $(seq 0 119); do
  left=$(pgs '.last_deep_scrub_stamp < $begun'); [ -n "$left" ] || break
  [ $((try%20)) != 0 ] || printf 'pg deep-scrub %s\n' $left | ceph >/dev/null 2>&1 || true
  sleep 5
done
ceph config rm osd osd_max_scrubs
bad=$(pgs '.stat_sum.num_scrub_errors > 0')
echo "inconsistent PGs:" $bad "; not scrubbed in time:" $left; [ -z "$bad$left" ]`

// startWriters creates the cluster and writes to block, file and object storage until verifyWriters is called.
func (s *soak) startWriters(t *testing.T) {
	s.up(t)
	s.kubectl(t, "patch", "deployment", "rook-ceph-tools", "-p", `{"spec":{"template":{"spec":{"nodeName":"`+toolboxNode+`"}}}}`)
	for _, example := range []string{"object-store-minimal.yaml", "storageclass-bucket.yaml", "object-bucket-claim.yaml"} {
		s.lab.Apply(t, readExample(t, example))
	}
	s.blockStorage(t)
	s.fileStorage(t)
	s.waitForField(t, "default", "obc/app-bucket", ".status.phase", "Bound")
	s.kubectl(t, "rollout", "status", "deployment", "rook-ceph-tools")
	s.converge(t)

	s.volumes = []ceph.PVC{s.createPVC(t, "pvc-rbd.yaml"), s.createPVC(t, "pvc-cephfs.yaml")}
	s.startVolumeWriters(t)
	s.bucket = tenants{cluster: s.cluster, t: t}.env("default", "app-bucket")
	s.toolboxScript(t, s.bucket+s3Writer)
}

func (s *soak) startVolumeWriters(t *testing.T) {
	for _, pvc := range s.volumes {
		s.writers = append(s.writers, s.startWriter(t, pvc, writerNode, soakInterval))
	}
}

// collectWriters stops the volumes' writers unless they have died, and verifies all that was ever written.
func (s *soak) collectWriters(t *testing.T) {
	writers, end := s.writers, (*writer).stop
	if s.writersDied {
		end = (*writer).afterPowerCut
	}
	s.writers, s.writersDied = nil, false
	if s.written == nil {
		s.written = make([][]writerReport, len(s.volumes))
	}
	for i, w := range writers {
		s.written[i] = append(s.written[i], end(w, t))
	}
	for i, pvc := range s.volumes {
		s.verify(t, pvc, readerNode, s.written[i]...)
	}
}

func (s *soak) verifyWriters(t *testing.T) {
	s.collectWriters(t)
	for i, pvc := range s.volumes {
		var all writerReport
		for _, r := range s.written[i] {
			all.Writes, all.LongestPause = all.Writes+r.Writes, max(all.LongestPause, r.LongestPause)
		}
		measured(t, "soak/"+pvc.Name, fmt.Sprintf("all %d acknowledged writes of %d writers verified, longest pause %.1fs", all.Writes, len(s.written[i]), all.LongestPause.Seconds()))
	}
	var writes, lost, listed, pause int
	_, err := fmt.Sscan(s.toolboxScript(t, s.bucket+s3Verifier), &writes, &lost, &listed, &pause)
	noError(t, err)
	measured(t, "soak/s3", fmt.Sprintf("%d of %d objects lost or outdated, longest pause %ds", lost, writes, pause))
	if lost > 0 || listed != writes || writes == 0 {
		t.Errorf("%d of %d objects are missing or damaged, and the bucket lists %d", lost, writes, listed)
	}
}

// s3Writer uploads a random object every second, retrying as S3 clients do, and records its checksum
// once it is acknowledged. Like the volumes' writers, it replaces an older one at every fourth write.
const s3Writer = `rm -rf soak; mkdir soak; cd soak
put() {
  head -c 16K /dev/urandom >object; begun=$(date +%s)
  until s3 -f --max-time 5 -T object $url/$BUCKET_NAME/$1; do sleep 1; done
  echo $(($(date +%s)-begun)) >>pauses; sha256sum <object | sed "s/-/$1/" >>log.sums; sleep 1
}
(n=0; until [ -e stop ]; do n=$((n+1)); put $n; [ $((n%4)) != 0 ] || put $((n/2)); done; touch stopped) </dev/null >log 2>&1 &`

// s3Verifier stops s3Writer and prints the number of objects, the wrong ones, those in the bucket's index and the
// longest pause in seconds.
const s3Verifier = `cd soak; touch stop
timeout 300 sh -c 'until [ -e stopped ]; do sleep 1; done' || { echo the S3 writer is stuck; tail log; exit 1; }
: >keys; while s3 -f "$url/$BUCKET_NAME?marker=$(tail -1 keys)" | grep -o '<Key>[0-9]*' | grep -o '[0-9]*$' >>keys; do :; done
tac log.sums | sort -suk2,2 >sums
n=$(wc -l <sums); s3 -o '#1' "$url/$BUCKET_NAME/[1-$n]"
echo $n $((n-$(sha256sum -c sums | grep -c ': OK$'))) $(wc -l <keys) $(sort -n pauses | tail -1)`

// seeded returns a generator with the seed in envSeed or a new one, which it logs.
func seeded(t *testing.T) *rand.Rand {
	t.Helper()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv(envSeed), fmt.Sprint(rand.Uint32())), 10, 64)
	noError(t, err)
	t.Logf("%s=%d", envSeed, seed)
	return rand.New(rand.NewPCG(seed, 0))
}

func (s *soak) kubectl(t *testing.T, args ...string) string {
	t.Helper()
	return s.lab.MustKubectl(t, append([]string{"-n", ceph.Namespace}, args...)...)
}

// converge waits until Ceph is healthy and every Deployment is available.
func (s *soak) converge(t *testing.T) {
	t.Helper()
	testlab.Until(t, rolloutTimeout, "the cluster has converged", func(ctx context.Context) error {
		deps, err := s.deployments(ctx)
		for name, d := range deps {
			if st := d.Status; st.ObservedGeneration != d.Generation || st.UpdatedReplicas != st.Replicas || st.ReadyReplicas != *d.Spec.Replicas {
				return fmt.Errorf("%s is not available", name)
			}
		}
		if err := errors.Join(err, s.ready(ctx)); err != nil {
			return err
		}
		p, err := s.operatorProcess(ctx)
		if p.rss > s.peak.rss {
			s.peak = p
		}
		return errors.Join(err, s.healthy(ctx, s.ceph.OSDs))
	})
}

// killOne kills a random process of a program, as soon as there is one.
func (s *soak) killOne(app, program string) func(*testing.T) func() {
	return func(t *testing.T) func() {
		choice := s.random.Int()
		testlab.Until(t, outage+stepTimeout, program+" is killed", func(ctx context.Context) error {
			pods, err := s.lab.Kube().CoreV1().Pods(ceph.Namespace).List(ctx, metav1.ListOptions{LabelSelector: "app=rook-ceph-" + app})
			if err != nil {
				return err
			}
			for i := range pods.Items {
				pod := &pods.Items[(choice%len(pods.Items)+i)%len(pods.Items)]
				if pid, err := pidIn(pod, program); err == nil {
					t.Log("killing", pod.Name, "on", pod.Spec.NodeName)
					return syscall.Kill(pid, syscall.SIGKILL)
				}
			}
			return errors.New("none runs")
		})
		return func() {}
	}
}

func (s *soak) nodeOutage(node, begin, end string) func(*testing.T) func() {
	return func(t *testing.T) func() {
		s.lab.Node(t, node, begin)
		s.writersDied = node == writerNode
		// The outage ends by itself, because other faults may wait for the node, or fail.
		ended := make(chan error, 1)
		time.AfterFunc(outage, func() { ended <- s.lab.Control.Node(context.Background(), node, end) })
		return func() { noError(t, <-ended) }
	}
}

// drainNode evicts all pods of a node except the writers.
func (s *soak) drainNode(t *testing.T) func() {
	node := []string{writerNode, readerNode}[s.random.IntN(2)]
	t.Log("draining", node)
	drained := make(chan error, 1)
	go func() { drained <- s.drain(t, node, rolloutTimeout) }()
	return func() {
		defer s.lab.MustKubectl(t, "uncordon", node)
		noError(t, <-drained)
	}
}

// replaceDisk replaces a disk of the node that has a second one to drain to.
func (s *soak) replaceDisk(t *testing.T) func() {
	var ids []int
	noError(t, s.cephJSON(t.Context(), &ids, "osd", "ls-tree", writerNode))
	r := &replacements{cluster: s.cluster}
	o := r.osd(t, ids[s.random.IntN(len(ids))])
	r.annotate(t, o.id, replaceAnnotation, fmt.Sprintf("yes-really-replace-osd-%d", o.id))
	return func() {
		r.deploymentUntil(t, o.id, "ready for the swap", has(readyAnnotation))
		s.lab.SwapDisk(t, o.node, o.device, control.Swap{})
		r.deploymentUntil(t, o.id, "replaced", func(d *appsv1.Deployment) error { return errors.Join(unmarked(d), not(has(replacedAnnotation)(d))) })
	}
}

func (s *soak) rollingUpdate(t *testing.T) func() {
	s.edits++
	memory := fmt.Sprintf("%dMi", 64+s.edits)
	s.patch(t, fmt.Sprintf(`{"spec":{"resources":{"mon":%[1]s,"mgr":%[1]s,"osd":%[1]s}}}`, `{"requests":{"memory":"`+memory+`"}}`))
	return func() {
		testlab.Until(t, operationTimeout, "the cluster is Ready", s.ready)
		deployments, err := s.deployments(t.Context())
		noError(t, err)
		for _, state := range rolloutStates(deployments, func(p corev1.PodSpec) bool { return p.Containers[0].Resources.Requests.Memory().String() == memory }) {
			noError(t, unless(len(state.old) == 0, "the cluster is Ready, but %v are not updated", state.old))
		}
	}
}

func (s *soak) rotateKeys(t *testing.T) func() {
	s.edits++
	s.patch(t, fmt.Sprintf(`{"spec":{"security":{"cephx":{"daemon":%[1]s,"csi":%[1]s}}}}`, fmt.Sprintf(`{"keyRotationPolicy":"KeyGeneration","keyGeneration":%d}`, s.edits)))
	return func() {
		rotated := func(object, key string) {
			s.kubectl(t, "wait", object, fmt.Sprintf("--for=jsonpath={.status.cephx.%s.keyGeneration}=%d", key, s.edits), "--timeout="+operationTimeout.String())
		}
		for _, key := range []string{"admin", "mon", "mgr", "osd", "csi"} {
			rotated("cephcluster/rook-ceph", key)
		}
		rotated("cephfilesystem/myfs", "daemon")
		rotated("cephobjectstore/my-store", "daemon")
	}
}

// restoreQuorum destroys the stores of two mons, and repairs the cluster with the plugin.
func (s *soak) restoreQuorum(t *testing.T) func() {
	mons, _, err := s.quorum(t.Context())
	noError(t, err)
	s.random.Shuffle(len(mons), func(i, j int) { mons[i], mons[j] = mons[j], mons[i] })
	plugin := diagnosis{s.cluster}
	repairs{plugin}.damage(t, map[string]string{mons[1]: "echo bad >store.db/CURRENT", mons[2]: "echo bad >store.db/CURRENT"})
	return func() {
		testlab.Until(t, rolloutTimeout, "the quorum is restored from mon "+mons[0], func(ctx context.Context) error {
			_, err := plugin.try(ctx, "", "mons restore-quorum "+mons[0]+" --confirm yes-really-restore", 0, "has quorum")
			if err != nil {
				t.Log(err)
			}
			return err
		})
	}
}

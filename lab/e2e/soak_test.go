//go:build lab

package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/testlab"
)

const (
	// envSoak is how long TestSoak keeps starting faults, as a Go duration.
	envSoak = "CASTELLAN_SOAK"
	// clientNode runs the writers and the toolbox, so it is never stopped.
	clientNode = "node1"
	// outage outlasts Ceph's heartbeat grace period of 20 s.
	outage = 35 * time.Second
)

// soak injects faults. All its choices come from random.
type soak struct {
	*cluster
	random *rand.Rand
	// edits makes every spec edit differ from the last.
	edits int
	// peak is the sample of the operator with the most memory.
	peak process
}

// TestSoak writes to block, file and object storage during random faults, then verifies every
// acknowledged write. Each fault runs once before any repeats.
func TestSoak(t *testing.T) {
	if os.Getenv(envSoak) == "" {
		t.Skip("runs for a set time: use make soak")
	}
	duration, err := time.ParseDuration(os.Getenv(envSoak))
	noError(t, err)
	s := &soak{cluster: start(t, "soak", 3, "node2"), random: seeded(t), edits: 1}
	writers, verify := s.startWriters(t)

	var queue []disruption
	var slowest time.Duration
	faults := 0
	// The data is verified even after a fault from which the cluster did not recover.
	for end := time.Now().Add(duration); time.Now().Before(end) && !t.Failed(); faults++ {
		if len(queue) == 0 {
			queue = s.shuffledFaults()
		}
		fault := queue[0]
		queue = queue[1:]
		t.Run(fault.name, func(t *testing.T) {
			fault.run(t)
			took := s.converge(t)
			slowest = max(slowest, took)
			r := progressOf(t, writers)
			t.Logf("converged in %.1fs; longest pauses so far: block %.1fs, file %.1fs", took.Seconds(), r[0].LongestPause.Seconds(), r[1].LongestPause.Seconds())
		})
	}
	measured(t, "soak/faults", faults)
	measured(t, "soak/longest-time-to-converge", slowest)
	memory(t, "soak/operator-peak", s.peak)
	verify()
	s.toolboxScript(t, deepScrub)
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

// startWriters creates the cluster and writes to block, file and object storage until verify is called.
func (s *soak) startWriters(t *testing.T) (writers []*writer, verify func()) {
	s.up(t)
	s.kubectl(t, "patch", "deployment", "rook-ceph-tools", "-p", `{"spec":{"template":{"spec":{"nodeName":"`+clientNode+`"}}}}`)
	for _, example := range []string{"object-store-minimal.yaml", "storageclass-bucket.yaml", "object-bucket-claim.yaml"} {
		s.lab.Apply(t, readExample(t, example))
	}
	s.blockStorage(t)
	s.fileStorage(t)
	s.waitForField(t, "default", "obc/app-bucket", ".status.phase", "Bound")
	s.kubectl(t, "rollout", "status", "deployment", "rook-ceph-tools")
	s.converge(t)

	block, file := s.createPVC(t, "pvc-rbd.yaml"), s.createPVC(t, "pvc-cephfs.yaml")
	writers = []*writer{s.startWriter(t, block, clientNode), s.startWriter(t, file, clientNode)}
	bucket := tenants{cluster: s.cluster, t: t}.env("default", "app-bucket")
	s.toolboxScript(t, bucket+s3Writer)
	return writers, func() { s.verifyWriters(t, writers, block, file, bucket) }
}

func (s *soak) verifyWriters(t *testing.T, writers []*writer, block, file ceph.PVC, bucket string) {
	for i, pvc := range []ceph.PVC{block, file} {
		r := writers[i].stop(t)
		s.verify(t, pvc, "node2", r)
		measured(t, "soak/"+pvc.Name, fmt.Sprintf("all %d acknowledged writes verified, longest pause %.1fs", r.Writes, r.LongestPause.Seconds()))
	}
	var writes, lost, listed, pause int
	_, err := fmt.Sscan(s.toolboxScript(t, bucket+s3Verifier), &writes, &lost, &listed, &pause)
	noError(t, err)
	measured(t, "soak/s3", fmt.Sprintf("%d of %d acknowledged writes lost, longest pause %ds", lost, writes, pause))
	if lost > 0 || listed != writes || writes == 0 {
		t.Errorf("%d of %d objects are missing or damaged, and the bucket lists %d", lost, writes, listed)
	}
}

// s3Writer uploads a random object every second, retrying as S3 clients do, and records its checksum
// once it is acknowledged.
const s3Writer = `rm -rf soak; mkdir soak; cd soak
(n=0; until [ -e stop ]; do
  n=$((n+1)); head -c 16K /dev/urandom >object; begun=$(date +%s)
  until s3 -f --max-time 5 -T object $url/$BUCKET_NAME/$n; do sleep 1; done
  echo $(($(date +%s)-begun)) >>pauses; sha256sum <object | sed "s/-/$n/" >>sums; sleep 1
done; touch stopped) </dev/null >log 2>&1 &`

// s3Verifier stops s3Writer and prints its writes, the lost ones, those in the bucket's index and the
// longest pause in seconds.
const s3Verifier = `cd soak; touch stop
timeout 300 sh -c 'until [ -e stopped ]; do sleep 1; done' || { echo the S3 writer is stuck; tail log; exit 1; }
: >keys; while s3 -f "$url/$BUCKET_NAME?marker=$(tail -1 keys)" | grep -o '<Key>[0-9]*' | grep -o '[0-9]*$' >>keys; do :; done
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

func (s *soak) shuffledFaults() []disruption {
	faults := []disruption{
		{"operator kill", func(t *testing.T) { s.restartOperator(t, true) }},
		{"mon kill", s.killOne("mon", "ceph-mon")},
		{"mgr kill", s.killOne("mgr", "ceph-mgr")},
		{"OSD kill", s.killOne("osd", "ceph-osd")},
		{"MDS kill", s.killOne("mds", "ceph-mds")},
		{"gateway kill", s.killOne("rgw", "radosgw")},
		{"node loss", s.nodeOutage(control.Stop, control.Start)},
		{"partition", s.nodeOutage(control.Partition, control.Heal)},
		{"drain", func(t *testing.T) { s.drainAroundWriters(t, s.pick("node2", "node3")) }},
		{"disk replacement", s.replaceDisk},
		{"rolling update", s.rollingUpdate},
		{"key rotation", s.rotateKeys},
	}
	s.random.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
	return faults
}

func (s *soak) kubectl(t *testing.T, args ...string) string {
	t.Helper()
	return s.lab.MustKubectl(t, append([]string{"-n", ceph.Namespace}, args...)...)
}

func (s *soak) pick(of ...string) string { return of[s.random.IntN(len(of))] }

// converge waits until Ceph is healthy and every Deployment is available, and returns the time taken.
func (s *soak) converge(t *testing.T) time.Duration {
	t.Helper()
	begun := time.Now()
	testlab.Until(t, stepTimeout, "the cluster has converged", func(ctx context.Context) error {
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
	return time.Since(begun)
}

// killOne kills the process of a random daemon of a type.
func (s *soak) killOne(daemonType, program string) func(*testing.T) {
	return func(t *testing.T) {
		pod := s.pick(strings.Fields(s.kubectl(t, "get", "pod", "-l", "app=rook-ceph-"+daemonType, "-o", "jsonpath={.items[?(@.status.containerStatuses[0].ready==true)].metadata.name}"))...)
		restarts := `jsonpath={.status.containerStatuses[?(@.name=="` + daemonType + `")].restartCount}`
		before, err := strconv.Atoi(s.kubectl(t, "get", "pod", pod, "-o", restarts))
		noError(t, err)
		s.kubectl(t, "label", "--overwrite", "pod", pod, "soak="+pod)
		s.signal(t, "soak="+pod, program, syscall.SIGKILL)
		s.kubectl(t, "wait", "pod", pod, fmt.Sprintf("--for=%s=%d", restarts, before+1), "--timeout="+stepTimeout.String())
	}
}

func (s *soak) nodeOutage(begin, end string) func(*testing.T) {
	return func(t *testing.T) {
		node := s.pick("node2", "node3")
		s.lab.Node(t, node, begin)
		time.Sleep(outage)
		s.lab.Node(t, node, end)
	}
}

// interrupt kills the operator during half of the operations.
func (s *soak) interrupt(t *testing.T) {
	if delay := time.Duration(s.random.IntN(10_000)) * time.Millisecond; delay < 5*time.Second {
		time.Sleep(delay)
		s.restartOperator(t, true)
	}
}

// replaceDisk replaces a disk of node2, which has a second one to drain to.
func (s *soak) replaceDisk(t *testing.T) {
	var ids []int
	noError(t, s.cephJSON(t.Context(), &ids, "osd", "ls-tree", "node2"))
	r := &replacements{cluster: s.cluster}
	o := r.osd(t, ids[s.random.IntN(len(ids))])
	r.annotate(t, o.id, replaceAnnotation, fmt.Sprintf("yes-really-replace-osd-%d", o.id))
	s.interrupt(t)
	r.deploymentUntil(t, o.id, "ready for the swap", has(readyAnnotation))
	s.lab.SwapDisk(t, o.node, o.device, control.Swap{})
	r.deploymentUntil(t, o.id, "replaced", func(d *appsv1.Deployment) error { return errors.Join(unmarked(d), not(has(replacedAnnotation)(d))) })
}

func (s *soak) rollingUpdate(t *testing.T) {
	s.edits++
	memory := fmt.Sprintf("%dMi", 64+s.edits)
	s.patch(t, fmt.Sprintf(`{"spec":{"resources":{"mon":%[1]s,"mgr":%[1]s,"osd":%[1]s}}}`, `{"requests":{"memory":"`+memory+`"}}`))
	s.interrupt(t)
	s.untilRolledOut(t, false, func(p corev1.PodSpec) bool { return p.Containers[0].Resources.Requests.Memory().String() == memory })
}

func (s *soak) rotateKeys(t *testing.T) {
	s.edits++
	s.patch(t, fmt.Sprintf(`{"spec":{"security":{"cephx":{"daemon":%[1]s,"csi":%[1]s}}}}`, fmt.Sprintf(`{"keyRotationPolicy":"KeyGeneration","keyGeneration":%d}`, s.edits)))
	s.interrupt(t)
	for _, key := range []string{"admin", "mon", "mgr", "osd", "csi"} {
		s.waitForField(t, ceph.Namespace, "cephcluster/rook-ceph", ".status.cephx."+key+".keyGeneration", strconv.Itoa(s.edits))
	}
	for _, object := range []string{"cephfilesystem/myfs", "cephobjectstore/my-store"} {
		s.waitForField(t, ceph.Namespace, object, ".status.cephx.daemon.keyGeneration", strconv.Itoa(s.edits))
	}
}

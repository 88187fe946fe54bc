//go:build lab

package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/guide"
	"github.com/castellan-storage/castellan/lab/testlab"
)

const (
	// guideImage is the image that docs/operations/upgrading.md upgrades to.
	guideImage = "quay.io/ceph/ceph:v20.2.5"

	// maxPause is less than the 45 seconds for which a new MDS waits for the session of an absent client.
	maxPause = 40 * time.Second

	// The mon of crashingImage joins the quorum and writes to its store, but ends before it counts as back.
	crashingImage = "localhost/ceph:crashing"
	crashingMon   = "#!/bin/sh\ncase \"$*\" in *--foreground*) /usr/bin/ceph-mon \"$@\" & sleep 18; exit 1;; esac\nexec /usr/bin/ceph-mon \"$@\"\n"

	// The ceph-mon of foreignImage is the ELF header of a program for s390x.
	foreignImage = "localhost/ceph:s390x"
	foreignMon   = "\x7fELF\x02\x02\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\x16"
)

// majorUpgrade takes a cluster from Ceph 18 to 20 with the commands of the guide.
type majorUpgrade struct {
	*soak
	nfs testNFS
	sh  terminal
	// edited is when the upgrade was requested.
	edited time.Time
	// nextKill is when the operator is killed again, or zero for never.
	nextKill time.Time
	kills    int
	// dead is the node that is powered off, or "".
	dead string
	// message is the last one that was logged. reduced is set once the filesystem was seen prepared for new MDSs.
	message string
	reduced bool
}

// TestMajorUpgrade follows docs/operations/upgrading.md under block, file and S3 writes. Its steps depend on each other.
// From Ceph 18.2 to 20.2, it meets operator kills, bad images, a failed canary and its revert, a pause, a refused downgrade and a dead
// node, and then moves to aes256k keys. It needs a lab of its own.
func TestMajorUpgrade(t *testing.T) {
	u := &majorUpgrade{soak: &soak{cluster: start(t, "major", 3), random: seeded(t)}}
	u.ceph.Reef, u.nfs = true, testNFS{testFS{u.cluster, ceph.Namespace, "myfs"}}
	u.ceph.ShortSoak = false
	u.sh = u.terminal(t)
	u.create(t)
	defer u.verifyAll(t)
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"bad-images", u.badImages},
		{"failed-canary", u.failedCanary},
		{"mons", u.upgradeMons},
		{"refused-downgrade", u.refusedDowngrade},
		{"dead-node", u.deadNode},
		{"other-daemons", u.finish},
		{"keys", u.moveKeys},
	} {
		completed := false // a step that only reports errors leaves the cluster fit for the next
		t.Run(step.name, func(t *testing.T) {
			begun := time.Now()
			step.run(t)
			measured(t, "major-upgrade/"+step.name+"/duration", time.Since(begun))
			u.measurePauses(t, step.name)
			completed = true
		})
		if !completed {
			return
		}
	}
}

// measurePauses reports the longest pauses since the last call. It replaces the volumes' writers, without a gap.
func (u *majorUpgrade) measurePauses(t *testing.T, step string) {
	old := u.writers
	u.writers = nil
	u.startVolumeWriters(t)
	for i, w := range old {
		r := w.stop(t)
		u.written[i] = append(u.written[i], r)
		measured(t, "major-upgrade/"+step+"/longest-pause/"+u.volumes[i].Name, r.LongestPause)
		if r.LongestPause > maxPause && u.dead == "" {
			t.Errorf("writes to %s paused for %v", u.volumes[i].Name, r.LongestPause)
		}
	}
	const s3Pause = `cd /tmp/tenant/soak; touch seen; cp pauses now; tail -n +$(($(wc -l <seen)+1)) now | sort -n | tail -1; mv now seen`
	measured(t, "major-upgrade/"+step+"/longest-pause/s3", strings.TrimSpace(u.toolboxScript(t, s3Pause))+"s")
}

// create starts Ceph 18 with every kind of storage, and the writers.
func (u *majorUpgrade) create(t *testing.T) {
	loadCeph(t, crashingImage, "/usr/local/bin/ceph-mon", crashingMon)
	loadCeph(t, foreignImage, "/usr/local/bin/ceph-mon", foreignMon)
	u.up(t)
	for _, name := range []string{"rook-ceph-tools", "rook-ceph-operator"} {
		u.kubectl(t, "patch", "deployment", name, "-p", `{"spec":{"template":{"spec":{"nodeName":"`+toolboxNode+`"}}}}`)
	}
	for _, example := range []string{"object-store-minimal.yaml", "storageclass-bucket.yaml", "object-bucket-claim.yaml", "pool-ec.yaml", "storageclass-rbd-ec.yaml"} {
		u.lab.Apply(t, readExample(t, example))
	}
	u.blockStorage(t)
	u.fileStorage(t)
	u.nfs.edit(t, "cephfs", `{"metadataServer":{"activeCount":2,"placement":null,"resources":null}}`)
	u.lab.Apply(t, fmt.Sprintf(nfsManifest, u.nfs.name))
	u.nfs.edit(t, "cephnfs", u.nfs.exports(""))
	u.waitForField(t, "default", "obc/app-bucket", ".status.phase", "Bound")
	u.kubectl(t, "rollout", "status", "deployment", "rook-ceph-tools")
	u.converge(t)

	u.volumes = []ceph.PVC{
		u.createPVC(t, "pvc-rbd.yaml"), u.createPVC(t, "pvc-rbd.yaml", "rbd-pvc", "rbd-ec-pvc", "rook-ceph-block", "rook-ceph-block-ec"), u.createPVC(t, "pvc-cephfs.yaml"),
	}
	u.written = make([][]writerReport, len(u.volumes))
	u.startVolumeWriters(t)
	u.bucket = tenants{cluster: u.cluster, t: t}.env("default", "app-bucket")
	u.toolboxScript(t, u.bucket+s3Writer)
	u.useNFS(t)
	// Ceph 18 enables restful by default. Debian's cannot load it, which is a warning.
	u.toolboxScript(t, "ceph mgr module enable restful --force; ceph health mute MGR_MODULE_DEPENDENCY --sticky")
	u.toolboxScript(t, muteSlowHeartbeats)
	u.toolboxScript(t, muteMDSReports)
	u.expectRanks(t, "2 true")
}

func (u *majorUpgrade) useImage(t *testing.T, image string) {
	t.Helper()
	u.sh.run(t, guide.Upgrade.Command(t, "cephVersion", guideImage, image))
}

// until waits for a state of the daemons. Meanwhile it logs the progress, checks the order, and kills the operator.
func (u *majorUpgrade) until(t *testing.T, what string, reached func(context.Context, state, map[string]appsv1.Deployment) error) {
	t.Helper()
	testlab.Until(t, rolloutTimeout, what, func(ctx context.Context) error {
		time.Sleep(time.Second)
		if !u.nextKill.IsZero() && time.Now().After(u.nextKill) {
			u.killOperator(t)
		}
		s, errState := u.state(ctx)
		deps, err := u.deployments(ctx)
		if err := errors.Join(errState, err); err != nil {
			return err
		}
		if s.Status.Message != u.message {
			u.message = s.Status.Message
			t.Log(time.Now().Format(time.TimeOnly), s.Status.Phase, s.Status.Ceph.Health, u.message)
		}
		u.checkOrder(t, deps)
		return reached(ctx, s, deps)
	})
}

// killOperator also deletes the pod, because the kubelet would delay each restart for longer.
func (u *majorUpgrade) killOperator(t *testing.T) {
	if _, err := u.lab.Control.KillOperator(t.Context()); err == nil {
		t.Log(time.Now().Format(time.TimeOnly), "killed the operator")
		u.kills++
		u.keepLog(t)
		u.kubectl(t, "delete", "pod", "-l", "app=rook-ceph-operator", "--grace-period=0", "--force", "--wait=false")
	}
	u.nextKill = time.Now().Add(time.Duration(20+u.random.IntN(80)) * time.Second)
}

// upgraded returns the daemons of the given types that have the new image, and those that do not.
func upgraded(deps map[string]appsv1.Deployment, types ...string) (done, left []string) {
	for _, name := range slices.Sorted(maps.Keys(deps)) {
		switch d := deps[name]; {
		case !slices.Contains(types, strings.TrimPrefix(d.Labels["app"], "rook-ceph-")):
		case d.Spec.Template.Spec.Containers[0].Image == ceph.ReefImage:
			left = append(left, name)
		default:
			done = append(done, name)
		}
	}
	return done, left
}

var allDaemons = []string{"mon", "mgr", "osd", "mds", "rgw", "nfs"}

// checkOrder fails if a daemon is upgraded out of turn, or mons or OSDs are down on two nodes.
func (u *majorUpgrade) checkOrder(t *testing.T, deps map[string]appsv1.Deployment) {
	for i := range 3 {
		_, left := upgraded(deps, allDaemons[i])
		if early, _ := upgraded(deps, allDaemons[i+1:]...); len(left) > 0 && len(early) > 0 {
			t.Fatalf("%v were upgraded before %v", early, left)
		}
	}
	_, mdss := upgraded(deps, "mds")
	if servers, _ := upgraded(deps, "nfs"); len(mdss) > 0 && len(servers) > 0 {
		t.Fatalf("%v were upgraded before %v", servers, mdss)
	}
	states := rolloutStates(deps, runsImage(build.ImageCeph))
	for _, s := range []rolloutState{states[0], states[2]} {
		if u.dead != "" {
			s.down[u.dead] = true
		}
		if len(s.down) > 1 {
			t.Errorf("daemons are down on %v at once", slices.Sorted(maps.Keys(s.down)))
		}
	}
	if done, _ := upgraded(deps, "mds"); len(done) > 0 && !u.reduced {
		u.reduced = true
		u.expectRanks(t, "1 false")
	}
}

// expectRanks checks the number of ranks and whether standby-replay is allowed.
func (u *majorUpgrade) expectRanks(t *testing.T, want string) {
	t.Helper()
	got := u.toolboxScript(t, `ceph fs get myfs -f json | jq -j '.mdsmap | "\(.in | length) \(.flags_state.allow_standby_replay)"'`)
	if got != want {
		t.Errorf("ranks and standby-replay are %s, want %s", got, want)
	}
}

// untilReported waits until a condition has a text.
func (u *majorUpgrade) untilReported(t *testing.T, condition, text string) {
	t.Helper()
	u.until(t, condition+" says "+text, func(_ context.Context, s state, _ map[string]appsv1.Deployment) error {
		_, message := s.condition(condition)
		if !strings.Contains(message, text) {
			return errors.New(message)
		}
		t.Log(condition + ": " + message)
		return nil
	})
}

// untouched returns a function that fails if the pod template of a daemon of the given types has changed since.
func (u *majorUpgrade) untouched(t *testing.T, types ...string) func() {
	templates := func() map[string]string {
		deps, err := u.deployments(t.Context())
		noError(t, err)
		done, left := upgraded(deps, types...)
		all := map[string]string{}
		for _, name := range slices.Concat(done, left) {
			all[name] = deps[name].Annotations["deployment.kubernetes.io/revision"]
		}
		return all
	}
	before := templates()
	return func() {
		t.Helper()
		if diff := changes(before, templates()); len(diff) > 0 {
			t.Errorf("daemons were restarted: %v", diff)
		}
	}
}

func (u *majorUpgrade) untilReady(t *testing.T) {
	t.Helper()
	u.until(t, "the cluster is Ready", func(ctx context.Context, _ state, _ map[string]appsv1.Deployment) error { return u.ready(ctx) })
}

func (u *majorUpgrade) badImages(t *testing.T) {
	defer u.untouched(t, allDaemons...)()
	u.useImage(t, "localhost/ceph:no-such-tag")
	u.untilReported(t, "lifecycle", "ImagePull")
	u.useImage(t, foreignImage)
	u.untilReported(t, "lifecycle", "CPU architecture")
	u.useImage(t, ceph.ReefImage)
	u.untilReady(t)
}

// newVersionIn returns the version of the lab's image, such as "20.2.4", from the output of "ceph versions". It returns ""
// if all daemons run Ceph 18. The version is no constant, because the image has whichever Ceph is in Debian.
func newVersionIn(versions string) string {
	for _, match := range regexp.MustCompile(`ceph version (\d+\.\d+\.\d+)`).FindAllStringSubmatch(versions, -1) {
		if !strings.HasPrefix(match[1], "18.") {
			return match[1]
		}
	}
	return ""
}

// failedCanary returns to Ceph 18 after a mon of Ceph 20 has been in the quorum.
func (u *majorUpgrade) failedCanary(t *testing.T) {
	defer u.untouched(t, allDaemons[1:]...)()
	u.useImage(t, crashingImage)
	u.untilReported(t, "mon", "after the update")
	if versions := u.sh.run(t, guide.Upgrade.Command(t, "ceph versions")); newVersionIn(versions) == "" {
		t.Errorf("the canary has not been in the quorum: %s", versions)
	}
	deps, err := u.deployments(t.Context())
	noError(t, err)
	if done, _ := upgraded(deps, "mon"); len(done) != 1 {
		t.Errorf("%v have the broken image", done)
	}
	u.useImage(t, ceph.ReefImage)
	u.untilReady(t)
	u.converge(t)
	if versions := u.sh.run(t, guide.Upgrade.Command(t, "ceph versions")); newVersionIn(versions) != "" {
		t.Errorf("after the revert: %s", versions)
	}
}

// upgradeMons makes the edit, and pauses as soon as the last mon restarts.
func (u *majorUpgrade) upgradeMons(t *testing.T) {
	plugin := diagnosis{u.cluster}
	fmt.Print(plugin.expect(t, cephManifest("CephCluster", "rook-ceph", `{"cephVersion":{"image":"`+guideImage+`"}}`), "plan -f -", 0, "mon"))
	u.useImage(t, build.ImageCeph)
	u.edited = time.Now()
	u.nextKill = time.Now().Add(time.Duration(u.random.IntN(30)) * time.Second)
	u.until(t, "the last mon restarts", func(_ context.Context, _ state, deps map[string]appsv1.Deployment) error {
		_, left := upgraded(deps, "mon")
		return unless(len(left) == 0, "%v are left", left)
	})
	u.sh.run(t, guide.Upgrade.Command(t, "pause-rollout=true"))
	defer u.untouched(t, "osd", "mds", "rgw", "nfs")()
	u.until(t, "the point of no return", func(context.Context, state, map[string]appsv1.Deployment) error {
		monmap := u.sh.run(t, guide.Upgrade.Command(t, "ceph mon dump"))
		return unless(strings.Contains(monmap, "min_mon_release ") && !strings.Contains(monmap, "min_mon_release 18"), "%s", monmap)
	})
	u.untilReported(t, "osd", "the rollout is paused")
	fmt.Print(u.sh.run(t, guide.Upgrade.Command(t, "castellan status")))
	u.sh.expect(t, guide.Upgrade.Command(t, "status.blockedBy"), 0, "the rollout is paused")
}

// refusedDowngrade is judged by an operator that has not seen the upgrade begin.
func (u *majorUpgrade) refusedDowngrade(t *testing.T) {
	defer u.untouched(t, allDaemons...)()
	version := newVersionIn(u.sh.run(t, guide.Upgrade.Command(t, "ceph versions")))

	u.killOperator(t)
	u.useImage(t, ceph.ReefImage)
	u.untilReported(t, "lifecycle", "cannot be downgraded from "+version+" to 18.2.")
	u.useImage(t, build.ImageCeph)
}

// deadNode resumes the upgrade while a node is off. No OSD may restart until it is back.
func (u *majorUpgrade) deadNode(t *testing.T) {
	defer u.untouched(t, "osd")()
	u.dead = readerNode
	u.lab.Node(t, u.dead, control.Stop)
	u.sh.run(t, guide.Upgrade.Command(t, "pause-rollout-"))
	u.untilReported(t, "osd", "cannot stop osd")
	fmt.Print(diagnosis{u.cluster}.expect(t, "", "status", 0, "."))
}

func (u *majorUpgrade) finish(t *testing.T) {
	u.lab.Node(t, u.dead, control.Start)
	u.dead = ""
	shown := false
	u.until(t, "every daemon is upgraded", func(ctx context.Context, s state, deps map[string]appsv1.Deployment) error {
		if done, _ := upgraded(deps, "osd"); len(done) > 1 && !shown {
			shown = true
			fmt.Print(diagnosis{u.cluster}.expect(t, "", "status", 0, "."))
		}
		if _, left := upgraded(deps, allDaemons...); len(left) > 0 {
			return fmt.Errorf("%v are left", left)
		}
		return errors.Join(u.ready(ctx), u.childrenReady(t))
	})
	u.nextKill = time.Time{}
	measured(t, "major-upgrade/from-the-edit-to-the-last-daemon", time.Since(u.edited))
	measured(t, "major-upgrade/operator-kills", u.kills)
	testlab.Until(t, stepTimeout, "Ceph has finished the upgrade", func(context.Context) error {
		report := u.sh.run(t, guide.Upgrade.Command(t, "ceph versions")) + u.toolboxScript(t, "ceph osd dump | grep require_osd; ceph mgr module ls -f json | jq -c .enabled_modules")
		return unless(!strings.Contains(report, "reef") && !strings.Contains(report, "restful"), "%s", report)
	})
	u.toolboxScript(t, "ceph health unmute MGR_MODULE_DEPENDENCY")
	t.Log(u.sh.run(t, guide.Upgrade.Command(t, "get cephfilesystems"), guide.Upgrade.Command(t, "-L ceph-version")))
	u.expectRanks(t, "2 true")
	testlab.Until(t, time.Minute, "the new NFS server has ended the session of the old one", func(context.Context) error {
		sessions := u.toolboxScript(t, "ceph tell mds.myfs:0 session ls | jq -c '[.[].client_metadata.ceph_version]'")
		return unless(!strings.Contains(sessions, "reef"), "%s", sessions)
	})
	u.expectHealth(t, "AUTH_INSECURE_SERVICE_KEY_TYPE", "AUTH_INSECURE_SERVICE_TICKETS")
	u.nfs.client(t, u.nfs.address(t, "a"), `nfs-ls "$0/shared?version=4" | grep file`) // opening a file would wait for the grace period
}

func (u *majorUpgrade) childrenReady(t *testing.T) error {
	states := u.kubectl(t, "get", "cephfilesystems,cephobjectstores,cephnfses", "-o", `jsonpath={.items[*].status.conditions[?(@.type=="Ready")].status}`)
	return unless(states == "True True True", "the filesystem, the store and NFS are ready: %s", states)
}

func (u *majorUpgrade) moveKeys(t *testing.T) {
	begun := time.Now()
	u.sh.run(t, guide.Upgrade.Command(t, "status.cephx.osd"), guide.Upgrade.Command(t, "keyGeneration"))
	u.until(t, "the keys are rotated", func(ctx context.Context, s state, _ map[string]appsv1.Deployment) error {
		if status, message := s.condition("CephxKeysRotated"); status != "True" || s.Status.ObservedGeneration != s.Metadata.Generation {
			return errors.New(message)
		}
		generations := u.kubectl(t, "get", "cephclusters,cephfilesystems,cephobjectstores,cephnfses", "-o", "jsonpath={.items[*].status.cephx['osd','daemon'].keyType}")
		return errors.Join(unless(generations == "aes256k aes256k aes256k aes256k", "key types: %s", generations), u.ready(ctx), u.childrenReady(t))
	})
	u.sh.run(t, guide.Upgrade.Command(t, "condition=CephxKeysRotated"))
	measured(t, "major-upgrade/key-rotation", time.Since(begun))
	u.expectHealth(t)
	t.Log(u.sh.run(t, guide.Upgrade.Command(t, "ceph health detail")))
	u.useNFS(t)
	u.searchSecrets(t)
}

// expectHealth waits until Ceph reports exactly the given errors and the warnings that the guide explains.
func (u *majorUpgrade) expectHealth(t *testing.T, errs ...string) {
	t.Helper()
	want := append(errs, "AUTH_INSECURE_CLIENT_KEY_TYPE", "AUTH_INSECURE_KEYS_ALLOWED", "AUTH_INSECURE_KEYS_CREATABLE", "AUTH_INSECURE_ROTATING_SERVICE_KEY_TYPE")
	slices.Sort(want)
	testlab.Until(t, stepTimeout, fmt.Sprint("Ceph reports ", want), func(ctx context.Context) error {
		var health struct {
			Checks map[string]struct{ Muted bool }
		}
		if err := u.cephJSON(ctx, &health, "health"); err != nil {
			return err
		}
		maps.DeleteFunc(health.Checks, func(code string, c struct{ Muted bool }) bool { return c.Muted && !strings.HasPrefix(code, "AUTH_") })
		got := slices.Sorted(maps.Keys(health.Checks))
		return unless(slices.Equal(got, want), "it reports %v", got)
	})
}

// useNFS writes one more file through NFS, and reads all of them back.
func (u *majorUpgrade) useNFS(t *testing.T) {
	t.Helper()
	address := u.nfs.address(t, "a")
	u.nfs.client(t, address, `mkdir -p /var/tmp/nfs; cd /var/tmp/nfs; f=file$RANDOM; head -c 3000 /dev/urandom >new
nfs-cp new "$0/shared/$f?version=4" || { sleep 3; exit 1; }; mv new $f`)
	u.nfs.client(t, address, `cd /var/tmp/nfs; for f in file*; do nfs-cat "$0/shared/$f?version=4" | cmp - $f; done`)
}

func (u *majorUpgrade) verifyAll(t *testing.T) {
	if u.dead != "" {
		u.lab.Node(t, u.dead, control.Start)
	}
	u.verifyWriters(t)
}

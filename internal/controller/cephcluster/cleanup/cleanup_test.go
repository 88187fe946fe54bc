package cleanup

import (
	"context"
	"encoding/json"
	"flag"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/podspec"
)

var update = flag.Bool("update", false, "write the golden files")

const fsid = "f2b79749-5c80-4051-8f99-2b3d36e8fb05"

func node(name, host string) corev1.Node {
	return corev1.Node{Name: name, Labels: map[string]string{corev1.LabelHostname: host}}
}

// deployment returns a Deployment that is pinned to host, unless that is "". uuid is that of its OSD, if any.
func deployment(app, host string, labels map[string]string, uuid string) appsv1.Deployment {
	d := appsv1.Deployment{Labels: map[string]string{"app": app}}
	maps.Copy(d.Labels, labels)
	if host != "" {
		d.Spec.Template.Spec.NodeSelector = map[string]string{corev1.LabelHostname: host}
	}
	d.Spec.Template.Spec.Containers = []corev1.Container{{Name: "x", Env: []corev1.EnvVar{{Name: "ROOK_OSD_UUID", Value: uuid}, {Name: "OTHER", Value: "x"}}}}
	return d
}

// report returns a node's status ConfigMap. state is that of its device scan.
func report(t *testing.T, node, state string, osds ...wire.OSD) corev1.ConfigMap {
	t.Helper()
	var list []map[string]any
	for _, o := range osds {
		list = append(list, map[string]any{"id": o.ID, "nodeName": node})
	}
	status, err := json.Marshal(map[string]any{"status": state, "osds": list})
	if err != nil {
		t.Fatal(err)
	}
	b, err := json.Marshal(osds)
	if err != nil {
		t.Fatal(err)
	}
	return corev1.ConfigMap{Name: "rook-ceph-osd-" + node + "-status", Data: map[string]string{"status": string(status), "osds": string(b)}}
}

// mons returns mon endpoints with the given places, keyed by mon ID.
func mons(t *testing.T, places map[string]*endpoints.Place) endpoints.List {
	t.Helper()
	list := endpoints.Empty()
	i := byte(1)
	for id, p := range places {
		var err error
		if list, err = list.With(endpoints.Mon{ID: id, Addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, i}), 3300), Place: p}); err != nil {
			t.Fatal(err)
		}
		i++
	}
	return list
}

// A mon's pod selects its node by hostname, so that is where its store is, whichever node now has the recorded name.
func TestFindPrefersTheHostnameOfAMon(t *testing.T) {
	list := mons(t, map[string]*endpoints.Place{"a": {Name: "n1", Hostname: "h1"}})
	got, err := Find(Facts{FSID: fsid, Mons: list, Nodes: []corev1.Node{node("renamed", "h1"), node("n1", "h2")}})
	if err != nil {
		t.Fatal(err)
	}

	want := Hosts{"h1": {Name: "h1", Node: "renamed", Mons: []string{"a"}}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("hosts (-want +got):\n%s", diff)
	}
}

// A mon that has moved has left its store behind, with the cluster's keys.
func TestFindIncludesFormerMonHosts(t *testing.T) {
	list := mons(t, map[string]*endpoints.Place{"a": {Name: "n1", Hostname: "h1"}, "b": {Name: "n2", Hostname: "h2"}, "c": {Name: "n3", Hostname: "h3"}})
	for _, id := range []string{"a", "b"} {
		var err error
		if list, err = list.Without(id); err != nil {
			t.Fatal(err)
		}
	}
	got, err := Find(Facts{FSID: fsid, Mons: list, Nodes: []corev1.Node{node("n1", "h1"), node("n3", "h3")}})
	if err != nil {
		t.Fatal(err)
	}
	want := Hosts{"h1": {Name: "h1", Node: "n1", Mons: []string{"a"}}, "h3": {Name: "h3", Node: "n3", Mons: []string{"c"}}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("n2 is gone for good (-want +got):\n%s", diff)
	}
}

// The hosts are the union of what the mon endpoints, the Deployments, the PVCs and the node reports show. OSDs of other
// clusters, OSDs without a UUID, deleted PVCs and nodes without data are left out.
func TestFindUsesAllSources(t *testing.T) {
	onPVC := func(uuid, fsid string, pvc *corev1.PersistentVolumeClaim) deviceset.Member {
		return deviceset.Member{UUID: uuid, FSID: fsid, Volumes: &wire.Volumes{}, PVC: pvc}
	}
	got, err := Find(Facts{
		FSID:  fsid,
		Nodes: []corev1.Node{node("n1.example.com", "n1"), node("n2", "n2"), node("n3", "n3"), node("n7", "n7")},
		Mons: mons(t, map[string]*endpoints.Place{
			"a": {Name: "n1.example.com", Hostname: "n1"}, "b": {Name: "gone", Hostname: "gone"}, "c": nil, // on a volume
		}),
		Deployments: []appsv1.Deployment{
			deployment("rook-ceph-osd", "n2", map[string]string{"ceph-osd-id": "4"}, "u4"),
			deployment("rook-ceph-osd", "", map[string]string{"ceph-osd-id": "5"}, "u5"), // on a volume
			deployment("rook-ceph-mon", "n3", map[string]string{"mon": "d"}, ""),
			deployment("rook-ceph-crashcollector", "n9", nil, ""),
			deployment("rook-ceph-mon", "n3", nil, ""),
			deployment("rook-ceph-osd", "n3", map[string]string{"ceph-osd-id": "6"}, "u6"), // without a report
			deployment("rook-ceph-osd", "n3", map[string]string{"ceph-osd-id": "7"}, ""),
			deployment("rook-ceph-osd", "n3", map[string]string{"ceph-osd-id": "10", "ceph.rook.io/pvc": "data"}, "u10"),
		},
		Sets: deviceset.Inventory{Members: []deviceset.Member{
			onPVC("u10", fsid, &corev1.PersistentVolumeClaim{Name: "data"}),
			onPVC("", fsid, &corev1.PersistentVolumeClaim{Name: "unprepared"}),
			onPVC("u11", "another", &corev1.PersistentVolumeClaim{Name: "foreign"}),
			onPVC("u12", fsid, &corev1.PersistentVolumeClaim{Name: "deleted", DeletionTimestamp: &metav1.Time{}}),
			onPVC("u13", fsid, nil),
		}},
		Reports: []corev1.ConfigMap{
			report(t, "n1.example.com", "completed", wire.OSD{ID: 1, UUID: "u1", FSID: fsid}, wire.OSD{ID: 9, UUID: "u9", FSID: "another"}),
			report(t, "n2", "completed", wire.OSD{ID: 4, UUID: "u4", FSID: fsid}),
			report(t, "n5", "completed"),
			{Data: map[string]string{"status": "{}"}}, // of no node
			report(t, "n7", "orchestrating"),          // it may have made OSDs without reporting them
			report(t, "n8", "completed", wire.OSD{ID: 8, UUID: "u8", FSID: fsid}),
		},
	})
	if err != nil {
		t.Fatal(err)
	}

	want := Hosts{
		"n1":   {Name: "n1", Node: "n1.example.com", Mons: []string{"a"}, OSDs: []task.OSD{{ID: 1, UUID: "u1"}}},
		"gone": {Name: "gone", Node: "gone", Mons: []string{"b"}},
		"n2":   {Name: "n2", Node: "n2", OSDs: []task.OSD{{ID: 4, UUID: "u4"}}},
		"n3":   {Name: "n3", Node: "n3", Mons: []string{"d"}, OSDs: []task.OSD{{ID: 6, UUID: "u6"}}},
		"data": {Name: "data", OSDs: []task.OSD{{UUID: "u10"}}, Volumes: &wire.Volumes{}},
		"n7":   {Name: "n7", Node: "n7"},
		"n8":   {Name: "n8", Node: "n8", OSDs: []task.OSD{{ID: 8, UUID: "u8"}}},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestAReportThatCannotBeReadIsAnError(t *testing.T) {
	for name, data := range map[string]map[string]string{
		"status": {"status": "{", "osds": "[]"}, "no status": {}, "osds": {"status": "{}", "osds": "["},
	} {
		if got, err := Find(Facts{FSID: fsid, Reports: []corev1.ConfigMap{{Data: data}}}); err == nil {
			t.Errorf("%s: hosts = %v, want an error", name, got)
		}
	}
}

// configMapWith is an API server on which every ConfigMap has the data.
type configMapWith struct {
	client.Reader
	data map[string]string
}

func (c configMapWith) Get(_ context.Context, _ client.ObjectKey, obj client.Object, _ ...client.GetOption) error {
	obj.(*corev1.ConfigMap).Data = c.data
	return nil
}

// Two lists are merged, the result survives being stored and read, and the skip annotation removes hosts from it.
func TestListsAreStoredAndAdded(t *testing.T) {
	stored := Hosts{"n1": {Name: "n1", Node: "x1", Mons: []string{"a"}, OSDs: []task.OSD{{ID: 1, UUID: "u1"}}}}
	found := Hosts{"n1": {Name: "n1", Mons: []string{"b", "a"}, OSDs: []task.OSD{{ID: 1, UUID: "u2"}, {ID: 1, UUID: "u1"}}}, "n2": {Name: "n2"}}
	want := Hosts{"n1": {Name: "n1", Node: "x1", Mons: []string{"a", "b"}, OSDs: []task.OSD{{ID: 1, UUID: "u1"}, {ID: 1, UUID: "u2"}}}, "n2": {Name: "n2"}}
	if diff := cmp.Diff(want, stored.With(found)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}

	readBack, readFSID, _, err := Read(t.Context(), configMapWith{data: want.Data(nil, fsid)}, "ns")
	if err != nil || readFSID != fsid {
		t.Fatalf("Read returns fsid %s and error %v, want %s", readFSID, err, fsid)
	}
	if diff := cmp.Diff(want, readBack); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if _, _, _, err := Read(t.Context(), configMapWith{}, "ns"); err == nil {
		t.Error("an empty ConfigMap is taken for an empty list")
	}

	for annotation, left := range map[string]string{"": "n1,n2", "n2": "n1", " x1 , n2": "", "n": "n1,n2", ",": "n1,n2"} {
		if got := strings.Join(want.Without(annotation).Names(), ","); got != left {
			t.Errorf("%q leaves %s, want %s", annotation, got, left)
		}
	}
}

// buildJob returns the cleanup Job of host n1, which has one mon and one OSD.
func buildJob(t *testing.T, change ...func(*cephv1.ClusterSpec)) *batchv1.Job {
	t.Helper()
	c := podspec.Cluster{
		Namespace: "rook-ceph", Name: "my-cluster", FSID: fsid, DataDir: "/var/lib/rook", CephImage: "quay.io/ceph/ceph:v20.2.4", NodeImage: "castellan:test",
		Owner: metav1.OwnerReference{APIVersion: "ceph.rook.io/v1", Kind: "CephCluster", Name: "my-cluster", UID: "u"},
	}
	spec := &cephv1.ClusterSpec{Placement: cephv1.PlacementSpec{
		cephv1.KeyCleanup: {Tolerations: []corev1.Toleration{{Key: "cleanup", Operator: corev1.TolerationOpExists}}},
		cephv1.KeyOSD:     {Tolerations: []corev1.Toleration{{Key: "storage", Operator: corev1.TolerationOpExists}}},
	}}
	for _, f := range change {
		f(spec)
	}
	h := Host{Name: "n1", Mons: []string{"a"}, OSDs: []task.OSD{{ID: 1, UUID: "5d358cd6-fd92-46c1-b670-f3fcd440f5b6"}}}
	return Job(c, h, Request(c, h, spec.CleanupPolicy.SanitizeDisks), spec)
}

// The Job matches the golden file, uses no key and no shell, and has a name that fits even for a long host name.
func TestJob(t *testing.T) {
	got, err := yaml.Marshal(buildJob(t))
	if err != nil {
		t.Fatal(err)
	}

	file := filepath.Join("testdata", "job.yaml")
	if *update {
		if err := os.MkdirAll("testdata", 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), string(got)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}

	for _, word := range []string{"secret", "keyring", "/bin/sh"} {
		if strings.Contains(strings.ToLower(string(got)), word) {
			t.Errorf("the Job contains %q, want no such word", word)
		}
	}
	if name := JobName(strings.Repeat("x", 200)); len(name) > 52 {
		t.Errorf("Job name %s has %d characters, want at most 52", name, len(name))
	}
}

func TestProgress(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	desired := buildJob(t)
	const jobUID = "j"
	job := func(change ...func(*batchv1.Job)) *batchv1.Job {
		j := desired.DeepCopy()
		j.UID = jobUID
		for _, f := range change {
			f(j)
		}
		return j
	}
	endedWith := func(c batchv1.JobConditionType, ago time.Duration) func(*batchv1.Job) {
		return func(j *batchv1.Job) {
			j.Status.Conditions = []batchv1.JobCondition{{Type: c, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(now.Add(-ago))}}
		}
	}
	pod := func(owner types.UID, s corev1.ContainerStatus) corev1.Pod {
		p := corev1.Pod{Name: "p", Labels: map[string]string{batchv1.JobNameLabel: desired.Name}, OwnerReferences: []metav1.OwnerReference{{UID: owner}}}
		p.Spec.RestartPolicy = desired.Spec.Template.Spec.RestartPolicy
		p.Status.ContainerStatuses = []corev1.ContainerStatus{s}
		return p
	}

	failed := corev1.ContainerStatus{LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 1, Message: "osd.1: failed"}}}
	succeededOnRetry := corev1.ContainerStatus{State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Message: "osd.1: cleaned"}}, LastTerminationState: failed.LastTerminationState}
	killed := corev1.ContainerStatus{State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 137}}}
	pulling := corev1.ContainerStatus{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ErrImagePull", Message: "no such image"}}}
	otherRequest := buildJob(t, func(s *cephv1.ClusterSpec) { s.CleanupPolicy.SanitizeDisks.Method = cephv1.SanitizeMethodComplete })

	for name, c := range map[string]struct {
		job      *batchv1.Job
		pods     []corev1.Pod
		want     State
		wantText string
	}{
		"no Job":                {want: Missing},
		"pod of an earlier Job": {pods: []corev1.Pod{pod("old", failed)}, want: Running, wantText: "earlier Job"},
		"runs":                  {job: job(), want: Running},
		"cannot start": {
			job:      job(),
			pods:     []corev1.Pod{pod(jobUID, pulling)},
			want:     Running,
			wantText: "no such image",
		},
		"has failed once": {
			job:      job(),
			pods:     []corev1.Pod{pod(jobUID, failed)},
			want:     Failing,
			wantText: "osd.1: failed",
		},
		"was killed":        {job: job(), pods: []corev1.Pod{pod(jobUID, killed)}, want: Failing, wantText: "exit code 137"},
		"another Job's pod": {job: job(), pods: []corev1.Pod{pod("another", failed)}, want: Running},
		"done after a failure": {
			job:      job(endedWith(batchv1.JobComplete, 0)),
			pods:     []corev1.Pod{pod(jobUID, succeededOnRetry)},
			want:     Done,
			wantText: "osd.1: cleaned",
		},
		"Job failed just now": {
			job:      job(endedWith(batchv1.JobFailed, time.Minute)),
			want:     Failing,
			wantText: "03:13:05",
		},
		"Job failed": {
			job:      job(endedWith(batchv1.JobFailed, RetryAfter)),
			want:     Stale,
			wantText: "failed and is being recreated",
		},
		"another request": {
			job:      job(func(j *batchv1.Job) { j.Annotations = otherRequest.Annotations }),
			want:     Stale,
			wantText: "the request changed",
		},
		"done for another request": {
			job:      job(endedWith(batchv1.JobComplete, 0), func(j *batchv1.Job) { j.Annotations = otherRequest.Annotations }),
			want:     Stale,
			wantText: "changed",
		},
		"foreign, without annotations": {
			job:      job(endedWith(batchv1.JobComplete, 0), func(j *batchv1.Job) { j.Annotations = nil }),
			want:     Stale,
			wantText: "changed",
		},
		"terminating": {
			job:      job(endedWith(batchv1.JobComplete, 0), func(j *batchv1.Job) { t := metav1.NewTime(now); j.DeletionTimestamp = &t }),
			want:     Running,
			wantText: "terminating",
		},
	} {
		t.Run(name, func(t *testing.T) {
			state, why := Progress(desired, c.job, c.pods, now)
			if state != c.want || !strings.Contains(why, c.wantText) {
				t.Errorf("%s: %q, want %s: %q", state, why, c.want, c.wantText)
			}
		})
	}
}

// Skipping a host, by its hostname or its node name, also skips the PVCs that are pinned to it, but not portable ones.
func TestSkippedHostKeepsItsPVCs(t *testing.T) {
	all := Hosts{"host": {Name: "host", Node: "node"}, "pinned": {Name: "pinned", Volumes: &wire.Volumes{Host: "host"}}, "portable": {Name: "portable", Volumes: &wire.Volumes{}}}
	for annotation, want := range map[string]string{"": "host pinned portable", "host": "portable", "node": "portable", "pinned": "host portable"} {
		if got := strings.Join(all.Without(annotation).Names(), " "); got != want {
			t.Errorf("skipping %q cleans %s, want %s", annotation, got, want)
		}
	}
}

// The Job of an OSD on PVCs runs where its volumes are, and must not wipe that host's disks.
func TestJobOfPVCs(t *testing.T) {
	h := Host{Name: "data", Volumes: &wire.Volumes{Data: "data"}}
	req := Request(podspec.Cluster{}, h, cephv1.SanitizeDisksSpec{})
	job := Job(podspec.Cluster{}, h, req, &cephv1.ClusterSpec{})
	if req.PVCs == nil || job.Spec.Template.Spec.NodeSelector != nil {
		t.Errorf("request %+v; want a request for PVCs and a Job without a node selector", req)
	}
}

// The mon's place has the hostname h1, which no node has. The node's name leads to the right host.
func TestMonWithACustomHostLabel(t *testing.T) {
	f := Facts{Nodes: []corev1.Node{node("n1", "a")}}
	f.Mons.Mons = map[string]endpoints.Mon{"a": {Place: &endpoints.Place{Name: "n1", Hostname: "h1"}}}
	if hosts, err := Find(f); err != nil || len(hosts) != 1 || len(hosts["a"].Mons) != 1 {
		t.Errorf("Find = %v, %v; want the mon on host a", hosts, err)
	}
}

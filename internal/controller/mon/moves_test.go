package mon

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/mon/plan"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
	"github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// placedMons has the mons a, b and c. Nodes n1 and n2 are in zone z1, n3 and n4 in z2, and n4 has a taint.
type placedMons struct {
	t     *testing.T
	cl    *cephv1.CephCluster
	ceph  *cephtest.Cluster
	objs  []client.Object
	nodes []*corev1.Node
	live  map[string]*appsv1.Deployment
}

// placeMons creates the mons from a spec, on the nodes with the given digits.
func placeMons(t *testing.T, fields, on string) *placedMons {
	t.Helper()
	f := &placedMons{t: t, live: map[string]*appsv1.Deployment{}}
	f.cl, f.objs, f.ceph = running(t, "3300", "a", "b", "c")
	f.objs = slices.DeleteFunc(f.objs, func(o client.Object) bool { return kit.KindOf(o) == "Deployment" })

	var places []string
	for i, digit := range on {
		places = append(places, fmt.Sprintf(`"%c":{"Name":"n%c","Hostname":"n%[2]c"}`, 'a'+i, digit))
	}
	f.objs[len(f.objs)-1].(*corev1.ConfigMap).Data["mapping"] = `{"node":{` + strings.Join(places, ",") + `}}`

	for i, zone := range []string{"z1", "z1", "z2", "z2"} {
		name := fmt.Sprint("n", i+1)
		n := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{corev1.LabelHostname: name, corev1.LabelTopologyZone: zone}}}
		n.Status.Allocatable = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("4")}
		f.nodes = append(f.nodes, n)
		f.objs = append(f.objs, n)
	}
	f.nodes[3].Spec.Taints = []corev1.Taint{{Key: "t", Effect: corev1.TaintEffectNoSchedule}}

	observed := f.observe(fields)
	clear(observed.OnPVC) // these mons are new
	for _, id := range observed.State.List.IDs() {
		f.live[id] = observed.desiredDeployment(f.cl, id)
		if m := observed.monSpec(f.cl, id); m.Claim != nil {
			f.objs = append(f.objs, desiredPVC(observed.Cluster, m, observed.podSettings(f.cl, id)))
		}
	}
	return f
}

// observe gives the cluster a spec with these fields.
func (f *placedMons) observe(fields string) *Observed {
	f.t.Helper()
	f.cl, _ = cluster()
	if err := yaml.UnmarshalStrict([]byte("{"+fields+"}"), &f.cl.Spec); err != nil {
		f.t.Fatal(err)
	}

	objs := slices.Clone(f.objs)
	for _, d := range f.live {
		d.OwnerReferences = nil
		objs = append(objs, d)
	}

	s := newStores(f.t, objs...)
	s.cache = s.live
	observed, _ := observeWith(f.t, s, f.cl, f.ceph)
	return &observed
}

const (
	notOnN1 = `placement: {mon: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{}, ` +
		`{matchExpressions: [{key: kubernetes.io/hostname, operator: NotIn, values: [n1]}]}]}}}}`
	onePerZone = `placement: {mon: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [` +
		`{topologyKey: topology.kubernetes.io/zone, labelSelector: {matchLabels: {app: rook-ceph-mon}}}]}}}`
	sharing = `mon: {allowMultiplePerNode: true}`
	onPVCs  = `mon: {volumeClaimTemplate: {spec: {storageClassName: fast}}}`
)

// A mon that cannot satisfy an edit gets a replacement, and no new template.
func TestWhichMonsMove(t *testing.T) {
	for name, c := range map[string]struct{ before, on, after, want string }{
		"no edit":                           {before: sharing, on: "111", after: sharing},
		"shared node":                       {before: sharing, on: "111", want: "a, b"},
		"node affinity":                     {on: "123", after: notOnN1, want: "a"},
		"node affinity on PVCs":             {before: onPVCs, on: "123", after: onPVCs + ", " + notOnN1, want: "a"},
		"anti-affinity":                     {on: "123", after: onePerZone, want: "a"},
		"anti-affinity to other pods":       {on: "123", after: strings.Replace(onePerZone, "rook-ceph-mon", "web", 1)},
		"anti-affinity to other namespaces": {on: "123", after: strings.Replace(onePerZone, "topologyKey", "namespaces: [x], topologyKey", 1)},
		"removed toleration":                {before: "placement: {mon: {tolerations: [{key: t}]}}", on: "124", want: "c"},
		"new taint":                         {on: "124"},
		"removed zone":                      {before: "mon: {zones: [{name: z1}, {name: z2}]}", on: "123", after: "mon: {zones: [{name: z1}]}", want: "c"},
		"added zone": {
			before: "mon: {zones: [{name: z1}, {name: z2}]}",
			on:     "123",
			after:  "mon: {zones: [{name: z1}, {name: z2}, {name: z3}]}",
			want:   "a",
		},
		"zones that fit":     {on: "123", after: "mon: {zones: [{name: z1}, {name: z2}]}"},
		"resources":          {on: "123", after: "resources: {mon: {limits: {cpu: 5}}}", want: "a, b, c"},
		"resources that fit": {on: "123", after: "resources: {mon: {requests: {cpu: 4}, limits: {cpu: 5}}}"},
		"to PVCs":            {on: "123", after: onPVCs, want: "a, b, c"},
		"from PVCs":          {before: onPVCs, on: "123", want: "a, b, c"},
		"another class":      {before: onPVCs, on: "123", after: strings.Replace(onPVCs, "fast", "slow", 1), want: "a, b, c"},
		"the same class":     {before: onPVCs, on: "123", after: strings.Replace(onPVCs, "fast", "fast, volumeMode: Filesystem", 1)},
	} {
		f := placeMons(t, c.before, c.on)
		observed := f.observe(c.after)
		if got := joinIDs(observed.State.ToMove()); got != c.want {
			t.Errorf("%s: the mons %q move, want %q", name, got, c.want)
		}
		for _, id := range observed.State.ToMove() {
			if !pods.UpToDate(f.live[id], observed.desiredDeployment(f.cl, id)) {
				t.Errorf("%s: mon %s gets a new template, want it to keep running", name, id)
			}
		}
	}
}

// A mon whose kubelet has died stays in quorum after its Node is deleted, and its next pod finds no node.
func TestMonThatOutlivesItsNodeMoves(t *testing.T) {
	for name, c := range map[string]struct {
		deleted    bool
		pendingFor time.Duration
		want       string
	}{
		"the Node exists":             {pendingFor: time.Hour},
		"the Node may register again": {deleted: true, pendingFor: 4 * time.Minute},
		"the Node stays deleted":      {deleted: true, pendingFor: 5 * time.Minute, want: "it still runs, but its Node n1 was deleted"},
	} {
		f := placeMons(t, "", "123")
		if c.deleted {
			f.objs = slices.DeleteFunc(f.objs, func(o client.Object) bool { return o == f.nodes[0] })
		}
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: f.cl.Namespace, Name: "pending", Labels: f.live["a"].Spec.Template.Labels}}
		pod.Status.Phase = corev1.PodPending
		pod.Status.Conditions = []corev1.PodCondition{
			{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable, Message: "no node matches"},
		}
		f.objs = append(f.objs, pod)

		observed := f.observe("")
		observed.State.Now = observed.State.Now.Add(c.pendingFor)
		if got := observed.wrongNode(f.cl, "a"); got != c.want {
			t.Errorf("%s: wrongNode = %q, want %q", name, got, c.want)
		}
	}
}

func TestAdoptionMovesNoMon(t *testing.T) {
	f := placeMons(t, "", "123")
	delete(f.live["a"].Annotations, names.TemplateHashAnnotation)

	for _, when := range []string{"during", "after"} {
		observed := f.observe(notOnN1)
		if moving, held := observed.State.ToMove(), observed.heldMoves(); len(moving) > 0 || !strings.Contains(held.Text(), "mons move a") {
			t.Errorf("%s the adoption, %v move with the condition %q; want none, and the command", when, moving, held.Text())
		}
		f.live["a"] = observed.desiredDeployment(f.cl, "a")
	}

	if moving := f.observe(notOnN1 + ", " + sharing).State.ToMove(); len(moving) > 0 {
		t.Errorf("the mons %v move after an edit, want none", moving)
	}

	f.live["a"].Annotations[names.MoveMonAnnotation] = "true"
	if moving := joinIDs(f.observe(notOnN1).State.ToMove()); moving != "a" {
		t.Errorf("the mons %q move after a request, want a", moving)
	}
}

func TestOwnClassIsRefusedOnlyInItsZone(t *testing.T) {
	f := placeMons(t, "mon: {zones: [{name: z1}, {name: z2}]}", "123")
	f.objs = append(f.objs, &storagev1.StorageClass{
		ObjectMeta:  metav1.ObjectMeta{Name: "own"},
		Provisioner: "rook-ceph.rbd.csi.ceph.com",
		Parameters:  map[string]string{"clusterID": f.cl.Namespace},
	})
	observed := f.observe(`mon: {volumeClaimTemplate: {}, zones: [{name: z1}, {name: z2, volumeClaimTemplate: {spec: {storageClassName: own}}}]}`)

	if moving := joinIDs(observed.State.ToMove()); moving != "a, b" {
		t.Errorf("the mons %q move, want those of z1", moving)
	}
	if claim := observed.claimFor(f.cl, "z2"); claim != nil {
		t.Errorf("a new mon in z2 gets %+v, want a host path", claim)
	}
	if got := observed.refusedVolumes(f.cl).Message; !strings.HasPrefix(got, "spec.mon.zones[1].volumeClaimTemplate: ") {
		t.Errorf("the condition says %q, want it to name the zone's template", got)
	}
}

func TestFailedMoveHoldsUntilTheMonsAreEdited(t *testing.T) {
	f := placeMons(t, "", "123")
	list := f.objs[slices.IndexFunc(f.objs, func(o client.Object) bool { return o.GetName() == endpoints.ConfigMap })].(*corev1.ConfigMap)
	failed := f.observe(onPVCs)
	list.Data[endpoints.FailedMoveKey] = failed.moveSettingsHash(f.cl) + " the cause"

	for fields, want := range map[string]string{
		onPVCs:                       "",
		onPVCs + ", mgr: {count: 2}": "",
		strings.Replace(onPVCs, "fast", "slow", 1): "a, b, c",
	} {
		if moving := joinIDs(f.observe(fields).State.ToMove()); moving != want {
			t.Errorf("with %s, the mons %q move, want %q", fields, moving, want)
		}
	}
}

func TestInjectedTolerationMovesNoMon(t *testing.T) {
	f := placeMons(t, "", "124")
	f.live["c"].Spec.Template.Spec.Tolerations = []corev1.Toleration{{Key: "t"}}
	if moving := f.observe("").State.ToMove(); len(moving) > 0 {
		t.Errorf("the mons %v move, want none: their replacements would get the same toleration", moving)
	}
}

// No mon has a pod here, so anti-affinity protects none of their nodes.
func TestCanaryNeverTakesAMonsPlace(t *testing.T) {
	for name, c := range map[string]struct {
		fields string
		b      plan.Mon
		want   string
	}{
		"restarting":               {b: plan.Mon{}, want: "n4"},
		"with the user's affinity": {fields: strings.Replace(notOnN1, "n1", "n4", 1), b: plan.Mon{}},
		"stopped by the user":      {b: plan.Mon{Stopped: true}, want: "n4"},
		"stopped for it":           {b: plan.Mon{Stopped: true, VacatedAt: time.Now()}, want: "n2, n4"},
		"mons may share":           {fields: sharing, b: plan.Mon{MoveRequested: true}, want: "n1, n3, n4"},
	} {
		f := placeMons(t, c.fields, "123")
		observed := f.observe(c.fields)
		c.b.Pinned = true
		observed.State.Mons["b"] = c.b

		affinity := nodeaffinity.GetRequiredNodeAffinity(spec.Canary(observed.Cluster, observed.monSpec(f.cl, "d"), observed.podSettings(f.cl, "d")))
		var open []string
		for _, n := range f.nodes {
			if fits, _ := affinity.Match(n); fits {
				open = append(open, n.Name)
			}
		}

		if joinIDs(open) != c.want {
			t.Errorf("%s: the canary may get %v, want %q", name, open, c.want)
		}
	}
}

func TestOutageOnlyIfWaitingCannotHelp(t *testing.T) {
	for name, c := range map[string]struct {
		fields, refused string
		want            bool
	}{
		"two mons are wanted":            {fields: "mon: {count: 2}", want: true},
		"the third has no node":          {refused: "no node"},
		"the restart frees a node":       {fields: sharing, refused: "no node", want: true},
		"the third may yet find its own": {fields: sharing},
	} {
		f := placeMons(t, "", "123")
		observed := f.observe(c.fields)
		observed.State.List.Placing = "d"
		observed.updateMon("d", func(m *plan.Mon) { m.Canary.Refused = c.refused })

		if got := observed.outageUnavoidable(f.cl, "a"); got != c.want {
			t.Errorf("%s: an outage is accepted: %t, want %t", name, got, c.want)
		}
	}
}

func TestCorruptStoreIsRebuilt(t *testing.T) {
	const corrupt = "rocksdb: Corruption: checksum mismatch\nerror opening mon data directory at '/var/lib/ceph/mon/ceph-b': (22) Invalid argument"
	for name, c := range map[string]struct {
		log         string
		ready, want bool
	}{
		"corrupt":          {log: corrupt, want: true},
		"repaired since":   {log: corrupt, ready: true},
		"another error":    {log: "IO error: No space left\nerror opening mon data directory"},
		"corruption later": {log: "Corruption: block checksum mismatch"},
	} {
		f := placeMons(t, "", "123")
		f.ceph.StopMon("b")
		pod := monPod("b", ended(0), nil)
		last := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 1, Message: c.log}}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "mon", Ready: c.ready, LastTerminationState: last}}
		f.objs = append(f.objs, pod)

		observed := f.observe("")
		observed.updateMon("b", func(m *plan.Mon) { m.OutSince = observed.Now })
		if next := plan.Next(observed.State); (next.Kind == plan.RebuildStore) != c.want {
			t.Errorf("%s: the next step is %s, want a rebuild: %t", name, next, c.want)
		}
		if why := diagnose.Pod(pod); strings.Contains(why, "sets the store aside") != c.want {
			t.Errorf("%s: the diagnosis is %q, want it to announce a rebuild: %t", name, why, c.want)
		}
	}
}

func TestMonMovesToItsExportedAddress(t *testing.T) {
	cl, objs, ceph := running(t, "3300", "a", "b", "c")
	cl.Spec.Network.MultiClusterService.Enabled = true
	cl.Status.Network = &cephv1.NetworkStatus{
		ExportedAddresses: map[string]string{spec.Name("a"): "10.96.0.1", spec.Name("b"): "192.0.2.2"},
	}
	cl.Status.Network.Accepted.MultiClusterService.Enabled = true
	for _, o := range objs {
		if d, ok := o.(*appsv1.Deployment); ok {
			metav1.SetMetaDataAnnotation(&d.ObjectMeta, names.TemplateHashAnnotation, "own")
		}
	}

	s := newStores(t, objs...)
	s.cache = s.live
	observed, _ := observeWith(t, s, cl, ceph)
	if got := joinIDs(observed.State.ToMove()); got != "b" {
		t.Errorf("the mons %q move, want b", got)
	}
}

func TestEndedPodHoldsNoNode(t *testing.T) {
	for _, phase := range []corev1.PodPhase{corev1.PodFailed, corev1.PodSucceeded} {
		f := placeMons(t, "", "123")
		pod := monPod("b", nil, nil)
		pod.Status.Phase = phase
		f.objs = append(f.objs, pod)
		if f.observe("").State.Mons["b"].Scheduled {
			t.Errorf("a mon whose only pod has %s counts as scheduled, want it to be able to ask for its node", phase)
		}
	}
}

// The canary of a mon on a PVC does not decide where the mon runs.
func TestEndpointsHaveTheNodeOnWhichAMonHasRun(t *testing.T) {
	for ready, want := range map[corev1.ConditionStatus]string{corev1.ConditionTrue: "n4", corev1.ConditionFalse: "n2"} {
		f := placeMons(t, onPVCs, "123")
		pod := monPod("b", nil, nil)
		pod.Spec.NodeName = "n4"
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}
		f.objs = append(f.objs, pod)
		if got := f.observe(onPVCs).State.List.Mons["b"].Place.Name; got != want {
			t.Errorf("with Ready=%s, mon b is recorded on %s, want %s", ready, got, want)
		}
	}
}

func TestRequestForAMonThatIsDownKeepsTheFallbackStorage(t *testing.T) {
	for _, down := range []bool{false, true} {
		f := placeMons(t, "", "123")
		hash := f.observe(onPVCs).moveSettingsHash(f.cl)
		for _, o := range f.objs {
			if cm, ok := o.(*corev1.ConfigMap); ok && cm.Name == endpoints.ConfigMap {
				cm.Data[endpoints.FailedMoveKey] = hash + " no volume"
			}
		}
		f.live["b"].Annotations[names.MoveMonAnnotation] = "true"
		if down {
			f.ceph.StopMon("b")
		}
		if onHost := f.observe(onPVCs).claimFor(f.cl, "") == nil; onHost != down {
			t.Errorf("mon b is down: %t; its successor gets a host path: %t, want %[1]t", down, onHost)
		}
	}
}

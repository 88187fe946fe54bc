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

// placedMons is a cluster whose mons a, b and c were created from one spec, and can then be observed with another. Nodes n1
// and n2 are in zone z1, n3 and n4 in z2. Each node has four CPUs, and n4 has the taint t.
type placedMons struct {
	t     *testing.T
	cl    *cephv1.CephCluster
	ceph  *cephtest.Cluster
	objs  []client.Object
	nodes []*corev1.Node
	// deployments holds the mons' Deployments by ID. They are not in objs.
	deployments map[string]*appsv1.Deployment
}

// placeMons creates the mons from the spec fields, which are YAML. on names their nodes, such as "n1 n2 n3".
func placeMons(t *testing.T, fields, on string) *placedMons {
	t.Helper()
	fixture := &placedMons{t: t, deployments: map[string]*appsv1.Deployment{}}
	fixture.cl, fixture.objs, fixture.ceph = runningCluster(t, msgr2Port, "a", "b", "c")
	fixture.objs = slices.DeleteFunc(fixture.objs, func(o client.Object) bool { return kit.KindOf(o) == "Deployment" })

	var places []string
	for i, node := range strings.Fields(on) {
		places = append(places, fmt.Sprintf(`"%c":{"Name":"%s","Hostname":"%[2]s"}`, 'a'+i, node))
	}
	endpointsMap := fixture.objs[len(fixture.objs)-1].(*corev1.ConfigMap)
	endpointsMap.Data["mapping"] = `{"node":{` + strings.Join(places, ",") + `}}`

	for i, zone := range []string{"z1", "z1", "z2", "z2"} {
		name := fmt.Sprint("n", i+1)
		n := &corev1.Node{Name: name, Labels: map[string]string{corev1.LabelHostname: name, corev1.LabelTopologyZone: zone}}
		n.Status.Allocatable = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("4")}
		fixture.nodes = append(fixture.nodes, n)
		fixture.objs = append(fixture.objs, n)
	}
	fixture.nodes[3].Spec.Taints = []corev1.Taint{{Key: "t", Effect: corev1.TaintEffectNoSchedule}}

	observed := fixture.observe(fields)
	clear(observed.OnPVC) // these mons are new
	for _, id := range observed.State.List.IDs() {
		fixture.deployments[id] = observed.desiredDeployment(fixture.cl, id)
		if m := observed.monSpec(fixture.cl, id); m.Claim != nil {
			fixture.objs = append(fixture.objs, desiredPVC(observed.Cluster, m, observed.podSettings(fixture.cl, id)))
		}
	}
	return fixture
}

// observe gives the cluster a spec with these fields, which are YAML, and runs Observe.
func (fixture *placedMons) observe(fields string) *Observed {
	fixture.t.Helper()
	fixture.cl, _ = bootstrappedCluster()
	if err := yaml.UnmarshalStrict([]byte("{"+fields+"}"), &fixture.cl.Spec); err != nil {
		fixture.t.Fatal(err)
	}

	objs := slices.Clone(fixture.objs)
	for _, d := range fixture.deployments {
		d.OwnerReferences = nil
		objs = append(objs, d)
	}

	s := newStores(fixture.t, objs...)
	s.cache = s.live
	observed, _ := observeWith(fixture.t, s, fixture.cl, fixture.ceph)
	return &observed
}

// Spec fields for placeMons and observe.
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
	for name, c := range map[string]struct {
		// before and after are the spec fields around the edit, and on names the nodes of mons a, b and c.
		before, on, after string
		// want names the mons that must move.
		want string
	}{
		"no edit":                           {before: sharing, on: "n1 n1 n1", after: sharing},
		"shared node":                       {before: sharing, on: "n1 n1 n1", want: "a, b"},
		"node affinity":                     {on: "n1 n2 n3", after: notOnN1, want: "a"},
		"node affinity on PVCs":             {before: onPVCs, on: "n1 n2 n3", after: onPVCs + ", " + notOnN1, want: "a"},
		"anti-affinity":                     {on: "n1 n2 n3", after: onePerZone, want: "a"},
		"anti-affinity to other pods":       {on: "n1 n2 n3", after: strings.Replace(onePerZone, "rook-ceph-mon", "web", 1)},
		"anti-affinity to other namespaces": {on: "n1 n2 n3", after: strings.Replace(onePerZone, "topologyKey", "namespaces: [x], topologyKey", 1)},
		"removed toleration":                {before: "placement: {mon: {tolerations: [{key: t}]}}", on: "n1 n2 n4", want: "c"},
		"new taint":                         {on: "n1 n2 n4"},
		"removed zone":                      {before: "mon: {zones: [{name: z1}, {name: z2}]}", on: "n1 n2 n3", after: "mon: {zones: [{name: z1}]}", want: "c"},
		"added zone": {
			before: "mon: {zones: [{name: z1}, {name: z2}]}",
			on:     "n1 n2 n3",
			after:  "mon: {zones: [{name: z1}, {name: z2}, {name: z3}]}",
			want:   "a",
		},
		"zones that fit":     {on: "n1 n2 n3", after: "mon: {zones: [{name: z1}, {name: z2}]}"},
		"resources":          {on: "n1 n2 n3", after: "resources: {mon: {limits: {cpu: 5}}}", want: "a, b, c"},
		"resources that fit": {on: "n1 n2 n3", after: "resources: {mon: {requests: {cpu: 4}, limits: {cpu: 5}}}"},
		"to PVCs":            {on: "n1 n2 n3", after: onPVCs, want: "a, b, c"},
		"from PVCs":          {before: onPVCs, on: "n1 n2 n3", want: "a, b, c"},
		"another class":      {before: onPVCs, on: "n1 n2 n3", after: strings.Replace(onPVCs, "fast", "slow", 1), want: "a, b, c"},
		"the same class":     {before: onPVCs, on: "n1 n2 n3", after: strings.Replace(onPVCs, "fast", "fast, volumeMode: Filesystem", 1)},
	} {
		fixture := placeMons(t, c.before, c.on)
		observed := fixture.observe(c.after)
		if got := joinIDs(observed.State.ToMove()); got != c.want {
			t.Errorf("%s: the mons %q move, want %q", name, got, c.want)
		}
		for _, id := range observed.State.ToMove() {
			if !pods.UpToDate(fixture.deployments[id], observed.desiredDeployment(fixture.cl, id)) {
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
		fixture := placeMons(t, "", "n1 n2 n3")
		if c.deleted {
			fixture.objs = slices.DeleteFunc(fixture.objs, func(o client.Object) bool { return o == fixture.nodes[0] })
		}
		pod := &corev1.Pod{Namespace: fixture.cl.Namespace, Name: "pending", Labels: fixture.deployments["a"].Spec.Template.Labels}
		pod.Status.Phase = corev1.PodPending
		pod.Status.Conditions = []corev1.PodCondition{
			{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable, Message: "no node matches"},
		}
		fixture.objs = append(fixture.objs, pod)

		observed := fixture.observe("")
		observed.State.Now = observed.State.Now.Add(c.pendingFor)
		if got := observed.wrongNode(fixture.cl, "a"); got != c.want {
			t.Errorf("%s: wrongNode = %q, want %q", name, got, c.want)
		}
	}
}

// Mon a comes from another operator, and is on a node that the spec excludes. It moves only on request.
func TestAdoptionMovesNoMon(t *testing.T) {
	fixture := placeMons(t, "", "n1 n2 n3")
	delete(fixture.deployments["a"].Annotations, names.TemplateHashAnnotation)

	for _, when := range []string{"during", "after"} {
		observed := fixture.observe(notOnN1)
		held := observed.heldMovesCondition(fixture.cl)
		if moving := observed.State.ToMove(); len(moving) > 0 || !strings.Contains(held.Message, "mons move a") {
			t.Errorf("%s the adoption, %v move with the condition %q; want none, and the command", when, moving, held.Message)
		}
		fixture.deployments["a"] = observed.desiredDeployment(fixture.cl, "a")
	}

	if moving := fixture.observe(notOnN1 + ", " + sharing).State.ToMove(); len(moving) > 0 {
		t.Errorf("the mons %v move after an edit, want none", moving)
	}

	fixture.deployments["a"].Annotations[names.MoveMonAnnotation] = "true"
	if moving := joinIDs(fixture.observe(notOnN1).State.ToMove()); moving != "a" {
		t.Errorf("the mons %q move after a request, want a", moving)
	}
}

// The template of zone z2 names a StorageClass that this cluster serves. Its mon stays, while the mons of z1 move to PVCs.
func TestOwnClassIsRefusedOnlyInItsZone(t *testing.T) {
	fixture := placeMons(t, "mon: {zones: [{name: z1}, {name: z2}]}", "n1 n2 n3")
	fixture.objs = append(fixture.objs, &storagev1.StorageClass{
		Name:        "own",
		Provisioner: "rook-ceph.rbd.csi.ceph.com",
		Parameters:  map[string]string{"clusterID": fixture.cl.Namespace},
	})
	observed := fixture.observe(`mon: {volumeClaimTemplate: {}, zones: [{name: z1}, {name: z2, volumeClaimTemplate: {spec: {storageClassName: own}}}]}`)

	if moving := joinIDs(observed.State.ToMove()); moving != "a, b" {
		t.Errorf("the mons %q move, want those of z1", moving)
	}
	if claim := observed.claimFor(fixture.cl, "z2"); claim != nil {
		t.Errorf("a new mon in z2 gets %+v, want a host path", claim)
	}
	if got := observed.refusedVolumesCondition(fixture.cl).Message; !strings.HasPrefix(got, "spec.mon.zones[1].volumeClaimTemplate: ") {
		t.Errorf("the condition says %q, want it to name the zone's template", got)
	}
}

// After a failed move to PVCs, only an edit of the mons' own settings starts another attempt.
func TestFailedMoveHoldsUntilTheMonsAreEdited(t *testing.T) {
	fixture := placeMons(t, "", "n1 n2 n3")
	list := fixture.objs[slices.IndexFunc(fixture.objs, func(o client.Object) bool { return o.GetName() == endpoints.ConfigMap })].(*corev1.ConfigMap)
	failed := fixture.observe(onPVCs)
	list.Data[endpoints.FailedMoveKey] = failed.moveSettingsHash(fixture.cl) + " the cause"

	for fields, want := range map[string]string{
		onPVCs:                       "",
		onPVCs + ", mgr: {count: 2}": "",
		strings.Replace(onPVCs, "fast", "slow", 1): "a, b, c",
	} {
		if moving := joinIDs(fixture.observe(fields).State.ToMove()); moving != want {
			t.Errorf("with %s, the mons %q move, want %q", fields, moving, want)
		}
	}
}

// Mon c is on the tainted node through a toleration that an admission webhook has added.
func TestInjectedTolerationMovesNoMon(t *testing.T) {
	fixture := placeMons(t, "", "n1 n2 n4")
	fixture.deployments["c"].Spec.Template.Spec.Tolerations = []corev1.Toleration{{Key: "t"}}
	if moving := fixture.observe("").State.ToMove(); len(moving) > 0 {
		t.Errorf("the mons %v move, want none: their replacements would get the same toleration", moving)
	}
}

// The canary of a new mon must avoid the nodes that the other mons need. No mon has a pod here, so the anti-affinity protects
// none of those nodes.
func TestCanaryNeverTakesAMonsPlace(t *testing.T) {
	for name, c := range map[string]struct {
		fields string
		// monB is the state of the mon on n2, and want names the nodes that the canary may get.
		monB plan.Mon
		want string
	}{
		"mon b is restarting":                  {monB: plan.Mon{}, want: "n4"},
		"the spec excludes the only free node": {fields: strings.Replace(notOnN1, "n1", "n4", 1), monB: plan.Mon{}},
		"the user has stopped mon b":           {monB: plan.Mon{Stopped: true}, want: "n4"},
		"mon b has vacated its node":           {monB: plan.Mon{Stopped: true, VacatedAt: time.Now()}, want: "n2, n4"},
		"mons may share, and mon b must move":  {fields: sharing, monB: plan.Mon{MoveRequested: true}, want: "n1, n3, n4"},
	} {
		fixture := placeMons(t, c.fields, "n1 n2 n3")
		observed := fixture.observe(c.fields)
		c.monB.Pinned = true
		observed.State.Mons["b"] = c.monB

		affinity := nodeaffinity.GetRequiredNodeAffinity(spec.Canary(observed.Cluster, observed.monSpec(fixture.cl, "d"), observed.podSettings(fixture.cl, "d")))
		var open []string
		for _, n := range fixture.nodes {
			if fits, _ := affinity.Match(n); fits {
				open = append(open, n.Name)
			}
		}

		if joinIDs(open) != c.want {
			t.Errorf("%s: the canary may get %v, want %q", name, open, c.want)
		}
	}
}

// A restart that ends the quorum is accepted only if waiting for another mon cannot help. refused is the scheduler's answer
// to the canary of that mon.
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
		fixture := placeMons(t, "", "n1 n2 n3")
		observed := fixture.observe(c.fields)
		observed.State.List.Placing = "d"
		observed.updateMon("d", func(m *plan.Mon) { m.Canary.Refused = c.refused })

		if got := observed.outageUnavoidable(fixture.cl, "a"); got != c.want {
			t.Errorf("%s: an outage is accepted: %t, want %t", name, got, c.want)
		}
	}
}

// A store counts as corrupt only if the mon's last log has both a corruption and the failure to open the store, and the mon is not ready.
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
		fixture := placeMons(t, "", "n1 n2 n3")
		fixture.ceph.StopMon("b")
		pod := monPodWithInit("b", initStates{current: exited(0)})
		last := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 1, Message: c.log}}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "mon", Ready: c.ready, LastTerminationState: last}}
		fixture.objs = append(fixture.objs, pod)

		observed := fixture.observe("")
		observed.updateMon("b", func(m *plan.Mon) { m.OutSince = observed.Now })
		if next := plan.Next(observed.State); (next.Kind == plan.RebuildStore) != c.want {
			t.Errorf("%s: the next step is %s, want a rebuild: %t", name, next, c.want)
		}
		if why := diagnose.Pod(pod); strings.Contains(fmt.Sprint(why), "sets the store aside") != c.want {
			t.Errorf("%s: the diagnosis is %q, want it to announce a rebuild: %t", name, why, c.want)
		}
	}
}

// Mon a is listed with its exported address, mon b with another address, and mon c has no exported address yet.
func TestMonMovesToItsExportedAddress(t *testing.T) {
	cl, objs, ceph := runningCluster(t, msgr2Port, "a", "b", "c")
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
		fixture := placeMons(t, "", "n1 n2 n3")
		pod := monPod("b")
		pod.Status.Phase = phase
		fixture.objs = append(fixture.objs, pod)
		if fixture.observe("").State.Mons["b"].Scheduled {
			t.Errorf("a mon whose only pod has %s counts as scheduled, want it to be able to ask for its node", phase)
		}
	}
}

// The canary of a mon on a PVC does not decide where the mon runs.
func TestEndpointsHaveTheNodeOnWhichAMonHasRun(t *testing.T) {
	for ready, want := range map[corev1.ConditionStatus]string{corev1.ConditionTrue: "n4", corev1.ConditionFalse: "n2"} {
		fixture := placeMons(t, onPVCs, "n1 n2 n3")
		pod := monPod("b")
		pod.Spec.NodeName = "n4"
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}
		fixture.objs = append(fixture.objs, pod)
		if got := fixture.observe(onPVCs).State.List.Mons["b"].Place.Name; got != want {
			t.Errorf("with Ready=%s, mon b is recorded on %s, want %s", ready, got, want)
		}
	}
}

// A move to PVCs has failed. A request to move a healthy mon tries PVCs again, but the repair of a mon that is down must not.
func TestRequestForAMonThatIsDownKeepsTheFallbackStorage(t *testing.T) {
	for _, down := range []bool{false, true} {
		fixture := placeMons(t, "", "n1 n2 n3")
		hash := fixture.observe(onPVCs).moveSettingsHash(fixture.cl)
		for _, o := range fixture.objs {
			if cm, ok := o.(*corev1.ConfigMap); ok && cm.Name == endpoints.ConfigMap {
				cm.Data[endpoints.FailedMoveKey] = hash + " no volume"
			}
		}
		fixture.deployments["b"].Annotations[names.MoveMonAnnotation] = "true"
		if down {
			fixture.ceph.StopMon("b")
		}
		if onHost := fixture.observe(onPVCs).claimFor(fixture.cl, "") == nil; onHost != down {
			t.Errorf("mon b is down: %t; its successor gets a host path: %t, want %[1]t", down, onHost)
		}
	}
}

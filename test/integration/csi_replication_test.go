package integration

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/metrics"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/controller/csi"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
	"github.com/castellan-storage/castellan/internal/csi/destination"
	"github.com/castellan-storage/castellan/internal/names"
)

// A profile can have one active replication: the oldest, or among those of one second the first by name. The others
// are rejected. In what waitForConfig expects, "p>r(a=1)" means that profile p replicates to the remote profile r,
// with its pool a mapped to the remote pool ID 1.

// foreignFinalizer is a foreign finalizer.
const foreignFinalizer = "example.com/hold"

func TestReplicationsOfOneSecondAreRankedByName(t *testing.T) {
	world := newCSIWorld(t)
	world.createProfiles("p")

	// Create b before a, and try again until both are created within the same second.
	for {
		a := world.replication("a", replicationSpec{local: "p", remote: "ra"})
		b := world.replication("b", replicationSpec{local: "p", remote: "rb"})
		world.create(b)
		world.waitForPhase("b", accepted)
		world.create(a)
		if a.CreationTimestamp.Equal(&b.CreationTimestamp) {
			break
		}
		world.delete(a)
		world.delete(b)
		world.waitUntilGone(a)
		world.waitUntilGone(b)
		world.waitForNextSecond()
	}
	world.waitForPhase("a", accepted)
	world.waitForPhase("b", lostTo("a", "p"))
	world.waitForConfig("p>ra")
}

// The API server sets creationTimestamp, so the older object is moved in from another profile.
func TestOlderReplicationDisplacesTheAcceptedOne(t *testing.T) {
	world := newCSIWorld(t)
	world.createProfiles("p")
	old := world.replication("old", replicationSpec{local: "elsewhere", remote: "ro"})
	world.create(old)
	world.waitForNextSecond()
	world.create(world.replication("new", replicationSpec{local: "p", remote: "rn"}))
	world.waitForPhase("new", accepted)
	world.waitForPhase("old", notFound("elsewhere"))
	world.update(old, func(r *csiv1.ClientProfileReplication) { r.Spec.LocalClientProfile = "p" })
	world.waitForPhase("old", accepted)
	world.waitForPhase("new", lostTo("old", "p"))
	world.waitForConfig("p>ro")
}

func TestNextReplicationTakesOverFromADeletedOne(t *testing.T) {
	world := newCSIWorld(t)
	world.createProfiles("p")
	a := world.replication("a", replicationSpec{local: "p", remote: "ra"})
	world.create(a)
	world.waitForNextSecond()
	world.create(world.replication("b", replicationSpec{local: "p", remote: "rb"}))
	world.waitForPhase("a", accepted)
	world.waitForPhase("b", lostTo("a", "p"))
	world.delete(a)
	world.waitForPhase("b", accepted)
	world.waitForConfig("p>rb")
}

func TestMovedReplicationUpdatesBothProfiles(t *testing.T) {
	world := newCSIWorld(t)
	world.createProfiles("pa", "pb")

	// mover is older than the other two, so it wins in whichever profile it is.
	mover := world.replication("mover", replicationSpec{local: "pa", remote: "rm"})
	world.create(mover)
	world.waitForNextSecond()
	world.create(world.replication("second", replicationSpec{local: "pa", remote: "rs"}), world.replication("inb", replicationSpec{local: "pb", remote: "rb"}))
	world.waitForPhase("mover", accepted)
	world.waitForPhase("second", lostTo("mover", "pa"))
	world.waitForPhase("inb", accepted)
	world.update(mover, func(r *csiv1.ClientProfileReplication) { r.Spec.LocalClientProfile = "pb" })
	world.waitForPhase("mover", accepted)
	world.waitForPhase("second", accepted)
	world.waitForPhase("inb", lostTo("mover", "pb"))
	world.waitForConfig("pa>rs pb>rm")
}

func TestStoredReplicationPhaseIsNotTrusted(t *testing.T) {
	world := newCSIWorld(t)
	world.createProfiles("p")
	world.create(world.replication("a", replicationSpec{local: "p", remote: "ra"}))
	world.waitForNextSecond()
	b := world.replication("b", replicationSpec{local: "p", remote: "rb"})
	world.create(b)
	world.waitForPhase("a", accepted)
	world.waitForPhase("b", lostTo("a", "p"))

	// Someone writes into the status of b that it is accepted.
	patch := client.RawPatch(types.MergePatchType, []byte(`{"status":{"phase":"Ready","message":"accepted"}}`))
	if err := world.Status().Patch(world.Context(), b, patch); err != nil {
		t.Fatal(err)
	}
	world.waitForPhase("b", lostTo("a", "p"))
	world.waitForConfig("p>ra")
}

func TestReplicationStatusWritesCauseNoMoreWrites(t *testing.T) {
	world := newCSIWorld(t)
	world.createProfiles("p")
	world.create(world.replication("a", replicationSpec{local: "p", remote: "ra"}), world.replication("b", replicationSpec{local: "p", remote: "rb"}))
	world.waitForConfig("p>ra")
	a := world.replication("a", replicationSpec{}) // waitForCondition reads it
	world.waitForCondition(a, names.ConditionReady, metav1.ConditionTrue, "Published")
	if a.Status.ObservedGeneration != a.Generation {
		t.Errorf("observedGeneration = %d, want the generation %d", a.Status.ObservedGeneration, a.Generation)
	}
	world.waitForPhase("b", lostTo("a", "p"))
	world.eventually("the profile's status", func() string {
		p := world.profile("p")
		if world.waitForCondition(p, names.ConditionReady, metav1.ConditionTrue, "Published"); p.Status.ActiveReplication != "a" {
			return "the active replication is " + p.Status.ActiveReplication
		}
		return ""
	})
	world.expectNoWritesFor(time.Second)
}

// Phase and message are written together, so a watcher never sees the message of another phase.
func TestReplicationPhaseAndMessageAlwaysMatch(t *testing.T) {
	world := newCSIWorld(t)
	watch, err := world.Watch(world.Context(), &csiv1.ClientProfileReplicationList{}, client.InNamespace(world.ns))
	if err != nil {
		t.Fatal(err)
	}

	var mu sync.Mutex
	var bad []string
	go func() {
		for e := range watch.ResultChan() {
			r, ok := e.Object.(*csiv1.ClientProfileReplication)
			if !ok {
				continue
			}
			s := r.Status
			matches := s.Phase == "" && s.Message == "" ||
				s.Phase == "Ready" && s.Message == "accepted" ||
				s.Phase == "Rejected" && strings.HasPrefix(s.Message, "rejected: ") ||
				s.Phase == "Pending" && s.Message == "accepted; the destination is being written to config.json"
			if !matches {
				mu.Lock()
				bad = append(bad, fmt.Sprintf("%s: %q %q", r.Name, s.Phase, s.Message))
				mu.Unlock()
			}
		}
	}()

	// Take replications through all phases while the watch runs.
	a := world.replication("a", replicationSpec{local: "p", remote: "ra"})
	world.create(a)
	world.waitForPhase("a", notFound("p"))
	world.createProfiles("p")
	world.waitForNextSecond()
	world.create(world.replication("b", replicationSpec{local: "p", remote: "rb"}))
	world.waitForPhase("a", accepted)
	world.waitForPhase("b", lostTo("a", "p"))
	world.delete(a)
	world.waitForPhase("b", accepted)

	watch.Stop()
	mu.Lock()
	defer mu.Unlock()
	if len(bad) > 0 {
		t.Errorf("phase and message do not match:\n%s", strings.Join(bad, "\n"))
	}
}

func TestTerminatingReplicationYieldsButStillBlocksItsProfile(t *testing.T) {
	world := newCSIWorld(t)
	world.createProfiles("p")
	a := world.replication("a", replicationSpec{local: "p", remote: "ra"})
	a.Finalizers = []string{foreignFinalizer}
	world.create(a)
	world.waitForNextSecond()
	b := world.replication("b", replicationSpec{local: "p", remote: "rb"})
	world.create(b)
	world.waitForPhase("a", accepted)
	world.delete(a)
	world.waitForPhase("a", "Rejected: rejected: this ClientProfileReplication is being deleted")
	world.waitForPhase("b", accepted)
	world.waitForConfig("p>rb")
	world.delete(b)
	world.waitForConfig("p")

	// The terminating replication a still blocks the deletion of the profile.
	p := world.profile("p")
	world.delete(p)
	world.waitUntilBlockedBy(p, "a")
	world.update(a, func(r *csiv1.ClientProfileReplication) { r.Finalizers = nil })
	world.waitUntilGone(p)
	world.waitForConfig("")
}

// waitUntilBlockedBy waits until a profile reports the replications that block its deletion.
func (world *csiWorld) waitUntilBlockedBy(p *csiv1.ClientProfile, names ...string) {
	world.Helper()
	want := "Failed: cannot delete: ClientProfileReplication CRs still reference this profile: [" + strings.Join(names, ", ") + "]"
	world.eventually("profile "+p.Name, func() string {
		if err := world.Get(world.Context(), client.ObjectKeyFromObject(p), p); err != nil {
			return err.Error()
		}
		if got := p.Status.Phase + ": " + p.Status.Message; got != want {
			return fmt.Sprintf("%q, want %q", got, want)
		}
		return ""
	})
}

func TestReplicationsBlockTheDeletionOfTheirProfile(t *testing.T) {
	world := newCSIWorld(t)
	world.createProfiles("p")
	a := world.replication("a", replicationSpec{local: "p", remote: "ra"})
	b := world.replication("b", replicationSpec{local: "p", remote: "rb"})
	world.create(a, b)
	world.waitForConfig("p>ra")
	p := world.profile("p")
	world.delete(p)
	world.waitUntilBlockedBy(p, "a", "b")
	world.waitForConfig("p>ra")
	world.expectNoWritesFor(2 * time.Second)
	world.delete(a)
	world.waitUntilBlockedBy(p, "b")
	world.waitForConfig("p>rb")
	world.delete(b)
	world.waitUntilGone(p)
	world.waitForConfig("")
}

// The deletion of a namespace removes its objects in any order.
func TestConnectionProfileAndReplicationAreDeletedInAnyOrder(t *testing.T) {
	// The letters stand for connection, profile and replication.
	for _, order := range []string{"cpr", "crp", "pcr", "prc", "rcp", "rpc"} {
		t.Run(order, func(t *testing.T) {
			world := newCSIWorld(t)
			world.createProfiles("p")
			r := world.replication("r", replicationSpec{local: "p", remote: "x"})
			world.create(r)
			world.waitForConfig("p>x")
			objs := map[rune]client.Object{'c': world.connection("c"), 'p': world.profile("p"), 'r': r}
			for _, k := range order {
				world.delete(objs[k])
			}
			for _, o := range objs {
				world.waitUntilGone(o)
			}
			world.waitForConfig("")
		})
	}
}

// With an owner, the garbage collector could delete the replication that blocks a profile's deletion, or the
// connection.
func TestReplicationAndConnectionHaveNoOwners(t *testing.T) {
	world := newCSIWorld(t)
	world.createProfiles("p")
	r := world.replication("r", replicationSpec{local: "p", remote: "x"})
	world.create(r)
	world.waitForPhase("r", accepted)
	c := world.connection("c")
	world.waitForCondition(c, names.ConditionReady, metav1.ConditionTrue, "Accepted")
	for _, o := range []client.Object{r, c} {
		if err := world.Get(world.Context(), client.ObjectKeyFromObject(o), o); err != nil {
			t.Fatal(err)
		}
		if refs := o.GetOwnerReferences(); len(refs) > 0 {
			t.Errorf("%T has the owners %v, want none", o, refs)
		}
	}
}

func TestReplicationNoticesItsProfileComingAndGoing(t *testing.T) {
	world := newCSIWorld(t)
	world.create(world.replication("r", replicationSpec{local: "p", remote: "x"}))
	world.waitForPhase("r", notFound("p"))
	world.createProfiles("p")
	world.waitForPhase("r", accepted)
	world.waitForConfig("p>x")
	p := world.profile("p")
	world.delete(p)
	world.waitUntilBlockedBy(p, "r")
	world.update(p, func(p *csiv1.ClientProfile) { p.Finalizers = nil })
	world.waitUntilGone(p)
	world.waitForPhase("r", notFound("p"))
	world.waitForConfig("")
}

func TestTerminatingProfileRejectsNewReplications(t *testing.T) {
	world := newCSIWorld(t)
	world.createProfiles("p")
	world.create(world.replication("a", replicationSpec{local: "p", remote: "ra"}))
	world.waitForPhase("a", accepted)
	p := world.profile("p")
	world.delete(p)
	world.waitForNextSecond()
	world.create(world.replication("b", replicationSpec{local: "p", remote: "rb"}))
	world.waitForPhase("b", "Rejected: rejected: ClientProfile 'p' is being deleted")
	world.waitForPhase("a", accepted)
	world.waitUntilBlockedBy(p, "a", "b")
}

func TestReplicationIgnoresProfilesOfOtherNamespaces(t *testing.T) {
	world, other := newCSIWorld(t), newCSIWorld(t)
	world.createProfiles("p")
	other.create(other.replication("r", replicationSpec{local: "p", remote: "x"}))
	other.waitForPhase("r", notFound("p"))
	other.createProfiles("p")
	other.waitForConfig("p>x")
	world.waitForConfig("p")
}

// The controllers of profiles and mappings, and a person, write the same ConfigMap at the same time. Nothing is lost.
func TestConcurrentCSIConfigWritesLoseNothing(t *testing.T) {
	world := newCSIWorld(t)
	world.createProfiles("p0")
	const n = 20
	var wg sync.WaitGroup
	for i := 1; i <= n; i++ {
		wg.Go(func() {
			world.create(world.profile(fmt.Sprintf("p%d", i)), &csiv1.ClientProfileMapping{Name: fmt.Sprintf("m%02d", i),
				Spec: csiv1.ClientProfileMappingSpec{Mappings: []csiv1.MappingsSpec{{LocalClientProfile: fmt.Sprintf("l%02d", i), RemoteClientProfile: "r"}}}})
		})
	}

	// Meanwhile a person adds records and a key by hand.
	for i := range n {
		cm := &corev1.ConfigMap{Name: clusterconfig.ConfigMapName, Namespace: world.ns}
		world.update(cm, func(cm *corev1.ConfigMap) {
			f, err := clusterconfig.Parse(cm.Data[clusterconfig.ConfigKey])
			if err != nil {
				t.Fatal(err)
			}
			text := strings.TrimSuffix(f.String(), "]")
			if f.Len() > 0 {
				text += ","
			}
			cm.Data[clusterconfig.ConfigKey] = text + fmt.Sprintf(`{"clusterID":"hand%d","mine":true}]`, i)
			cm.Data["notes"] = fmt.Sprint(i)
		})
	}

	wg.Wait()
	world.eventually("the ConfigMap", func() string {
		cm := world.configMap()
		ids := summarizeConfig(cm.Data[clusterconfig.ConfigKey])
		text := cm.Data[clusterconfig.ConfigKey]
		for i := range n {
			if !strings.Contains(text, fmt.Sprintf(`{"clusterID":"hand%d","mine":true}`, i)) {
				return fmt.Sprintf("hand%d is lost: %s", i, ids)
			}
			if !strings.Contains(" "+ids+" ", fmt.Sprintf(" p%d ", i+1)) || !strings.Contains(cm.Data[clusterconfig.MappingKey], fmt.Sprintf(`"l%02d":"r"`, i+1)) {
				return fmt.Sprintf("p%d or its mapping is missing: %s", i+1, ids)
			}
		}
		if cm.Data["notes"] != fmt.Sprint(n-1) {
			return "the notes are lost"
		}
		return ""
	})

	owners := map[string]bool{}
	for _, m := range world.configMap().ManagedFields {
		owners[m.Manager] = true
	}
	if !owners["castellan-csi-config"] || !owners["castellan-csi-mapping"] {
		t.Errorf("field owners = %v, want castellan-csi-config and castellan-csi-mapping among them", owners)
	}
}

func TestForeignCSIConfigEntriesAreKept(t *testing.T) {
	world := newCSIWorld(t)
	const handWritten = `{"clusterID":"hand","monitors":["m"],"replicationDestination":{"remoteClusterID":"x","later":1}}`
	world.create(&corev1.ConfigMap{Name: clusterconfig.ConfigMapName,
		Data: map[string]string{clusterconfig.ConfigKey: "[" + handWritten + `,{"clusterID":"p","future":{"a":[1]},"rbd":{"netNamespaceFilePath":"/x"}}]`, "other": "kept"}})
	world.create(world.connection("c"))
	p := world.profile("p")
	world.create(p)
	world.waitForCondition(p, names.ConditionReady, metav1.ConditionTrue, csi.ReasonPublished)
	cm := world.configMap()
	text := cm.Data[clusterconfig.ConfigKey]
	for _, want := range []string{handWritten, `"future":{"a":[1]}`, `"netNamespaceFilePath":"/x"`, `"monitors":["10.0.0.1:3300"]`} {
		if !strings.Contains(text, want) {
			t.Errorf("%s is missing in %s", want, text)
		}
	}

	// Deleting the profile removes only its own record.
	world.delete(p)
	world.waitUntilGone(p)
	cm = world.configMap()
	if cm.Data[clusterconfig.ConfigKey] != "["+handWritten+"]" || cm.Data["other"] != "kept" {
		t.Errorf("data after the deletion = %v, want only the foreign entry %s and the foreign key", cm.Data, handWritten)
	}
}

func TestReplicationRejectsInvalidPoolIDs(t *testing.T) {
	world := newCSIWorld(t)
	world.createProfiles("p")
	for _, id := range []string{"five", "", " 5", "5 ", "0x10", "9223372036854775808", "-1", "0005", "+5", "0"} {
		world.expectRejected(world.replication("bad", replicationSpec{local: "p", remote: "r", pools: []poolMapping{{Name: "pool", RemoteID: id}}}), "InvalidSpec", "is not a valid pool ID")
	}
	world.create(world.replication("good", replicationSpec{local: "p", remote: "r", pools: []poolMapping{{Name: "a", RemoteID: "1"}, {Name: "b", RemoteID: "9223372036854775807"}}}))
	world.waitForConfig("p>r(a=1,b=9223372036854775807)")
}

func TestReplicationRejectsARepeatedPoolAndWarnsOfASharedOne(t *testing.T) {
	world := newCSIWorld(t)
	world.createProfiles("p", "q")
	world.create(world.replication("twice", replicationSpec{local: "p", remote: "r", pools: []poolMapping{{Name: "a", RemoteID: "1"}, {Name: "a", RemoteID: "2"}}}))
	world.waitForPhase("twice", "Rejected: rejected: spec.rbd.poolMapping[1].name: pool 'a' is listed twice, first as poolMapping[0]; list it once")

	shared := world.replication("shared", replicationSpec{local: "q", remote: "r", pools: []poolMapping{{Name: "a", RemoteID: "1"}, {Name: "b", RemoteID: "1"}}})
	world.create(shared)
	world.waitForPhase("shared", accepted)
	c := world.waitForCondition(shared, "SpecHasWarnings", metav1.ConditionTrue, "SharedRemotePool")
	if want := "pools 'a' and 'b' both map to remote pool 1"; c.Message != want {
		t.Errorf("message %q, want %q", c.Message, want)
	}
	world.waitForConfig("p q>r(a=1,b=1)")
}

func TestReplicationMayNameItsOwnProfileAsRemote(t *testing.T) {
	world := newCSIWorld(t)
	world.createProfiles("p")
	world.create(world.replication("self", replicationSpec{local: "p", remote: "p", pools: []poolMapping{{Name: "a", RemoteID: "2"}}}))
	world.waitForPhase("self", accepted)
	world.waitForConfig("p>p(a=2)")
}

// expectRejected creates a replication, expects the controller to reject it, and deletes it.
func (world *csiWorld) expectRejected(r *csiv1.ClientProfileReplication, reason, text string) {
	world.create(r)
	if c := world.waitForCondition(r, "Ready", metav1.ConditionFalse, reason); !strings.Contains(c.Message, text) {
		world.Errorf("the spec %+v is rejected with %q, want a message with %q", r.Spec, c.Message, text)
	}
	world.delete(r)
	world.waitUntilGone(r)
}

func TestReplicationRejectsEmptyNames(t *testing.T) {
	world := newCSIWorld(t)
	world.createProfiles("p")
	world.expectRejected(world.replication("x", replicationSpec{local: "p", remote: ""}), "InvalidSpec", "must not be empty")
	world.expectRejected(world.replication("x", replicationSpec{local: "p", remote: "r", pools: []poolMapping{{Name: "", RemoteID: "1"}}}), "InvalidSpec", "must not be empty")
	world.expectRejected(world.replication("x", replicationSpec{local: "", remote: "r"}), "ClientProfileNotFound", "ClientProfile '' not found")
}

func TestReplicationRejectsARemoteNameTooLongForAHandle(t *testing.T) {
	world := newCSIWorld(t)
	world.createProfiles("p")
	world.expectRejected(world.replication("x", replicationSpec{local: "p", remote: strings.Repeat("r", 65)}), "InvalidSpec", "has 65 bytes")
	world.create(world.replication("bytes", replicationSpec{local: "p", remote: strings.Repeat("é", 33)}))
	world.waitForPhase("bytes", "Rejected: rejected: spec.remoteClientProfile: has 66 bytes, a volume handle can hold 64; use a shorter profile name in the destination cluster")
	world.create(world.replication("ok", replicationSpec{local: "p", remote: strings.Repeat("r", 64)}))
	world.waitForConfig("p>" + strings.Repeat("r", 64))
}

// handleInProfileP is the handle of a volume of the profile "p", in the pool with ID 7.
const handleInProfileP = "0001-0001-p-0000000000000007-b0285c97-a0ce-11eb-8c66-0242ac110002"

// translateHandle returns the handle that a volume has in the remote cluster, according to the files that the drivers
// read, or the text of the error. It assumes that the volume is at the first of its possible locations, in the named
// pool.
func (world *csiWorld) translateHandle(id, pool string) string {
	world.Helper()
	data := world.configMap().Data
	cfg, err := destination.Parse(data[clusterconfig.ConfigKey], data[clusterconfig.MappingKey])
	if err != nil {
		world.Fatal(err)
	}
	h, err := destination.Read(id)
	if err != nil {
		world.Fatal(err)
	}
	places, err := cfg.Locations(h)
	if err != nil {
		return err.Error()
	}
	to, err := cfg.Volume(destination.Source{Handle: h, Location: places[0], PoolName: pool})
	if err != nil {
		return err.Error()
	}
	return to
}

// Without access to Ceph, a mapping for a missing pool cannot be detected. The existing pool keeps
// its id.
func TestUnmappedPoolKeepsItsID(t *testing.T) {
	world := newCSIWorld(t)
	world.createProfiles("p")
	world.create(world.replication("r", replicationSpec{local: "p", remote: "r", pools: []poolMapping{{Name: "renamed", RemoteID: "3"}}}))
	world.waitForConfig("p>r(renamed=3)")
	if got, want := world.translateHandle(handleInProfileP, "real"), strings.Replace(handleInProfileP, "-p-", "-r-", 1); got != want {
		t.Errorf("translated handle = %s, want %s", got, want)
	}
}

func TestReplicationWithoutPoolsKeepsPoolIDs(t *testing.T) {
	world := newCSIWorld(t)
	world.createProfiles("p")
	world.create(world.replication("r", replicationSpec{local: "p", remote: "r"}))
	world.waitForConfig("p>r")
	if text := world.configMap().Data[clusterconfig.ConfigKey]; !strings.Contains(text, `"replicationDestination":{"remoteClusterID":"r"}`) {
		t.Errorf("config.json = %s, want a destination without pools", text)
	}
	if got, want := world.translateHandle(handleInProfileP, "any"), strings.Replace(handleInProfileP, "-p-", "-r-", 1); got != want {
		t.Errorf("translated handle = %s, want %s", got, want)
	}
}

// A migration has three stages: a mapping for handles of a
// cluster that is gone, a replication beside it, and in the end no mapping.
func TestReplicationWorksBesideAndAfterAProfileMapping(t *testing.T) {
	const (
		stale   = "0001-0009-cluster-a-0000000000000001-b0285c97-a0ce-11eb-8c66-0242ac110002"
		current = "0001-0009-cluster-d-0000000000000003-b0285c97-a0ce-11eb-8c66-0242ac110002"
		want    = "0001-0009-cluster-b-0000000000000005-b0285c97-a0ce-11eb-8c66-0242ac110002"
	)
	world := newCSIWorld(t)
	m := &csiv1.ClientProfileMapping{Name: "m", Spec: csiv1.ClientProfileMappingSpec{Mappings: []csiv1.MappingsSpec{
		{LocalClientProfile: "cluster-a", RemoteClientProfile: "cluster-d", BlockPoolIdMapping: []csiv1.BlockPoolIDPair{{"1", "3"}}}}}}
	world.create(m)
	world.createProfiles("cluster-d")
	world.waitForCondition(m, names.ConditionReady, metav1.ConditionTrue, csi.ReasonPublished)
	mapping := world.configMap().Data[clusterconfig.MappingKey]
	if mapping != `[{"clusterIdMapping":{"cluster-a":"cluster-d"},"RBDPoolIDMapping":[{"1":"3"}]}]` {
		t.Errorf("cluster-mapping.json = %s, want cluster-a mapped to cluster-d and pool 1 to pool 3", mapping)
	}

	world.create(world.replication("r", replicationSpec{local: "cluster-d", remote: "cluster-b", pools: []poolMapping{{Name: "rbd", RemoteID: "5"}}}))
	world.waitForConfig("cluster-d>cluster-b(rbd=5)")
	if got := world.configMap().Data[clusterconfig.MappingKey]; got != mapping {
		t.Errorf("the replication changed the mapping: %s", got)
	}
	for _, id := range []string{stale, current} {
		if got := world.translateHandle(id, "rbd"); got != want {
			t.Errorf("%s: got %s, want %s", id, got, want)
		}
	}

	world.delete(m)
	world.eventually("cluster-mapping.json", func() string {
		if got := world.configMap().Data[clusterconfig.MappingKey]; got != "[]" {
			return got
		}
		return ""
	})
	world.waitForConfig("cluster-d>cluster-b(rbd=5)")
	if got := world.translateHandle(current, "rbd"); got != want {
		t.Errorf("without the mapping: got %s, want %s", got, want)
	}
	if got := world.translateHandle(stale, "rbd"); !strings.Contains(got, "not found") {
		t.Errorf("a stale handle without the mapping gives %s, want it not to be found", got)
	}
}

func TestReplicationIsPublishedOnlyInItsNamespace(t *testing.T) {
	world, other := newCSIWorld(t), newCSIWorld(t)
	world.create(world.driver("rbd"))
	other.create(other.driver("rbd"))
	world.createProfiles("p")
	world.create(world.replication("r", replicationSpec{local: "p", remote: "x"}))
	world.waitForConfig("p>x")
	other.waitForConfig("")
	if text := other.configMap().Data[clusterconfig.ConfigKey]; text != "[]" {
		t.Errorf("config.json of the other namespace = %q, want an empty list", text)
	}
}

func TestReplicationReportsWhenItWasPublished(t *testing.T) {
	world := newCSIWorld(t)
	world.createProfiles("p")
	r := world.replication("r", replicationSpec{local: "p", remote: "x"})
	world.create(r)
	c := world.waitForCondition(r, names.ConditionReady, metav1.ConditionTrue, "Published")
	if r.Status.Published == nil || time.Since(r.Status.Published.Since.Time) > time.Minute || !strings.Contains(c.Message, r.Status.Published.Since.UTC().Format(time.RFC3339)) {
		t.Errorf("published = %+v with the message %q, want a time within the last minute in both", r.Status.Published, c.Message)
	}

	// Another destination gets another digest and a later time.
	first := *r.Status.Published
	world.waitForNextSecond()
	world.update(r, func(r *csiv1.ClientProfileReplication) { r.Spec.RemoteClientProfile = "y" })
	world.waitForConfig("p>y")
	world.eventually("since when", func() string {
		if err := world.Get(world.Context(), client.ObjectKeyFromObject(r), r); err != nil {
			return err.Error()
		}
		if p := r.Status.Published; p == nil || p.Digest == first.Digest || !p.Since.After(first.Since.Time) {
			return fmt.Sprintf("%+v after %+v", p, first)
		}
		return ""
	})
}

// A request made before the replication exists must be retryable instead of returning the source
// handle.
func TestTranslationBeforeAReplicationExistsCanBeRetried(t *testing.T) {
	world := newCSIWorld(t)
	world.createProfiles("p")
	if got := world.translateHandle(handleInProfileP, "any"); !strings.Contains(got, destination.ErrNotReplicated.Error()) {
		t.Errorf("a handle without a replication gives %s, want %q", got, destination.ErrNotReplicated)
	}
	world.create(world.replication("r", replicationSpec{local: "p", remote: "r"}))
	world.waitForConfig("p>r")
	if got, want := world.translateHandle(handleInProfileP, "any"), strings.Replace(handleInProfileP, "-p-", "-r-", 1); got != want {
		t.Errorf("translated handle = %s, want %s", got, want)
	}
}

// The API server cannot select replications by their local profile, so the controllers must use the index in their
// cache.
func TestReplicationsAreIndexedOnlyInTheCache(t *testing.T) {
	world := newCSIWorld(t)
	err := world.List(world.Context(), &csiv1.ClientProfileReplicationList{}, client.InNamespace(world.ns), client.MatchingFields{store.IndexLocalProfile: "p"})
	if err == nil {
		t.Error("the API server lists by spec.localClientProfile: the field was made selectable, which older servers do not have")
	}
	world.createProfiles("p")
	world.create(world.replication("r", replicationSpec{local: "p", remote: "x"}))
	world.waitForPhase("r", accepted) // the controller finds it through the index in its cache
}

func TestAPIServerRejectsANumericRemoteID(t *testing.T) {
	world := newCSIWorld(t)
	u := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "csi.ceph.io/v1", "kind": "ClientProfileReplication", "metadata": map[string]any{"name": "n", "namespace": world.ns},
		"spec": map[string]any{"localClientProfile": "p", "remoteClientProfile": "r", "rbd": map[string]any{"poolMapping": []any{map[string]any{"name": "a", "remoteID": int64(5)}}}},
	}}
	if err := world.Create(world.Context(), u); !apierrors.IsInvalid(err) || !strings.Contains(err.Error(), "remoteID") {
		t.Errorf("creating a replication with a numeric remoteID returns %v, want it to be invalid for that field", err)
	}
}

func TestReplicationMeantForThePeerClusterIsRejected(t *testing.T) {
	world := newCSIWorld(t)
	world.createProfiles("primary-cluster")
	world.create(world.replication("primary-to-secondary", replicationSpec{local: "primary-cluster", remote: "secondary-cluster", pools: []poolMapping{{Name: "rbd", RemoteID: "5"}}}),
		world.replication("secondary-to-primary", replicationSpec{local: "secondary-cluster", remote: "primary-cluster", pools: []poolMapping{{Name: "rbd", RemoteID: "1"}}}))
	world.waitForPhase("primary-to-secondary", accepted)
	world.waitForPhase("secondary-to-primary", notFound("secondary-cluster"))
	world.waitForConfig("primary-cluster>secondary-cluster(rbd=5)")
}

// A replication triggers reconciles of its profile even if that does not exist. They must not count as errors.
func TestMissingProfileCausesNoReconcileErrors(t *testing.T) {
	world := newCSIWorld(t)
	before := failedReconciles(t, "csi-profile")
	r := world.replication("r", replicationSpec{local: "nobody", remote: "x"})
	world.create(r)
	world.waitForPhase("r", notFound("nobody"))
	world.delete(r)
	world.waitUntilGone(r)
	world.expectNoWritesFor(500 * time.Millisecond)
	if after := failedReconciles(t, "csi-profile"); after != before {
		t.Errorf("%v reconciles of profiles failed, want none", after-before)
	}
}

// failedReconciles reads a controller's controller-runtime error counter.
func failedReconciles(t *testing.T, controller string) float64 {
	t.Helper()
	families, err := metrics.Registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	total := 0.0
	for _, f := range families {
		if f.GetName() != "controller_runtime_reconcile_errors_total" {
			continue
		}
		for _, m := range f.GetMetric() {
			for _, l := range m.GetLabel() {
				if l.GetName() == "controller" && l.GetValue() == controller {
					total += m.GetCounter().GetValue()
				}
			}
		}
	}
	return total
}

// Another controller updates the spec all the time,
// as Rook does with each change of the monitors.
func TestProfileKeepsUpWithFrequentSpecUpdates(t *testing.T) {
	world := newCSIWorld(t)
	world.create(world.connection("c"))
	p := world.profile("p")
	world.create(p)
	for i := range 40 {
		world.update(p, func(p *csiv1.ClientProfile) {
			p.Spec.CephFs = &csiv1.CephFsConfigSpec{KernelMountOptions: map[string]string{"round": fmt.Sprint(i)}}
		})
	}
	world.eventually("the profile", func() string {
		if err := world.Get(world.Context(), client.ObjectKeyFromObject(p), p); err != nil {
			return err.Error()
		}
		type state struct {
			Phase              string
			GenerationObserved bool
			Finalizers         []string
			Round              string
			InConfig           bool
		}
		got := state{
			Phase:              p.Status.Phase,
			GenerationObserved: p.Status.ObservedGeneration == p.Generation,
			Finalizers:         p.Finalizers,
			Round:              p.Spec.CephFs.KernelMountOptions["round"],
			InConfig:           strings.Contains(world.configMap().Data[clusterconfig.ConfigKey], `"kernelMountOptions":"round=39"`),
		}
		want := state{Phase: "Ready", GenerationObserved: true, Finalizers: []string{csiv1.ClientProfileFinalizer}, Round: "39", InConfig: true}
		return cmp.Diff(want, got)
	})
}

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

// hold is a foreign finalizer.
const hold = "example.com/hold"

func TestReplicationsOfOneSecondAreRankedByName(t *testing.T) {
	w := newCSIWorld(t)
	w.start("p")
	for {
		a, b := w.replication("a", "p", "ra"), w.replication("b", "p", "rb")
		w.create(b)
		w.waitForPhases("b", accepted)
		w.create(a)
		if a.CreationTimestamp.Equal(&b.CreationTimestamp) {
			break
		}
		w.delete(a)
		w.delete(b)
		w.gone(a)
		w.gone(b)
		w.nextSecond()
	}
	w.waitForPhases("a", accepted, "b", lostTo("a", "p"))
	w.published("p>ra")
}

// The API server sets creationTimestamp, so the older object is moved in from another profile.
func TestOlderReplicationDisplacesTheAcceptedOne(t *testing.T) {
	w := newCSIWorld(t)
	w.start("p")
	old := w.replication("old", "elsewhere", "ro")
	w.create(old)
	w.nextSecond()
	w.create(w.replication("new", "p", "rn"))
	w.waitForPhases("new", accepted, "old", notFound("elsewhere"))
	change(w, old, func(r *csiv1.ClientProfileReplication) { r.Spec.LocalClientProfile = "p" })
	w.waitForPhases("old", accepted, "new", lostTo("old", "p"))
	w.published("p>ro")
}

func TestNextReplicationTakesOverFromADeletedOne(t *testing.T) {
	w := newCSIWorld(t)
	w.start("p")
	a := w.replication("a", "p", "ra")
	w.create(a)
	w.nextSecond()
	w.create(w.replication("b", "p", "rb"))
	w.waitForPhases("a", accepted, "b", lostTo("a", "p"))
	w.delete(a)
	w.waitForPhases("b", accepted)
	w.published("p>rb")
}

func TestMovedReplicationUpdatesBothProfiles(t *testing.T) {
	w := newCSIWorld(t)
	w.start("pa", "pb")
	mover := w.replication("mover", "pa", "rm")
	w.create(mover)
	w.nextSecond()
	w.create(w.replication("second", "pa", "rs"), w.replication("inb", "pb", "rb"))
	w.waitForPhases("mover", accepted, "second", lostTo("mover", "pa"), "inb", accepted)
	change(w, mover, func(r *csiv1.ClientProfileReplication) { r.Spec.LocalClientProfile = "pb" })
	w.waitForPhases("mover", accepted, "second", accepted, "inb", lostTo("mover", "pb"))
	w.published("pa>rs pb>rm")
}

func TestStoredReplicationPhaseIsNotTrusted(t *testing.T) {
	w := newCSIWorld(t)
	w.start("p")
	w.create(w.replication("a", "p", "ra"))
	w.nextSecond()
	b := w.replication("b", "p", "rb")
	w.create(b)
	w.waitForPhases("a", accepted, "b", lostTo("a", "p"))
	patch := client.RawPatch(types.MergePatchType, []byte(`{"status":{"phase":"Ready","message":"accepted"}}`))
	if err := w.Status().Patch(w.Context(), b, patch); err != nil {
		t.Fatal(err)
	}
	w.waitForPhases("b", lostTo("a", "p"))
	w.published("p>ra")
}

func TestReplicationStatusWritesCauseNoMoreWrites(t *testing.T) {
	w := newCSIWorld(t)
	w.start("p")
	w.create(w.replication("a", "p", "ra"), w.replication("b", "p", "rb"))
	w.published("p>ra")
	a := w.replication("a", "", "")
	w.condition(a, names.ConditionReady, metav1.ConditionTrue, "Published")
	if a.Status.ObservedGeneration != a.Generation {
		t.Errorf("observedGeneration = %d, want the generation %d", a.Status.ObservedGeneration, a.Generation)
	}
	w.waitForPhases("b", lostTo("a", "p"))
	w.eventually("the profile's status", func() string {
		p := w.profile("p")
		if w.condition(p, names.ConditionReady, metav1.ConditionTrue, "Published"); p.Status.ActiveReplication != "a" {
			return "the active replication is " + p.Status.ActiveReplication
		}
		return ""
	})
	w.quiet(time.Second)
}

// No version of the object that anybody can see has
// the message of another phase.
func TestReplicationPhaseAndMessageAlwaysMatch(t *testing.T) {
	w := newCSIWorld(t)
	watch, err := w.Watch(w.Context(), &csiv1.ClientProfileReplicationList{}, client.InNamespace(w.ns))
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
			ok = s.Phase == "" && s.Message == "" || s.Phase == "Ready" && s.Message == "accepted" || s.Phase == "Rejected" && strings.HasPrefix(s.Message, "rejected: ") ||
				s.Phase == "Pending" && s.Message == "accepted; the destination is being written to config.json"
			if !ok {
				mu.Lock()
				bad = append(bad, fmt.Sprintf("%s: %q %q", r.Name, s.Phase, s.Message))
				mu.Unlock()
			}
		}
	}()
	a := w.replication("a", "p", "ra")
	w.create(a)
	w.waitForPhases("a", notFound("p"))
	w.start("p")
	w.nextSecond()
	w.create(w.replication("b", "p", "rb"))
	w.waitForPhases("a", accepted, "b", lostTo("a", "p"))
	w.delete(a)
	w.waitForPhases("b", accepted)
	watch.Stop()
	mu.Lock()
	defer mu.Unlock()
	if len(bad) > 0 {
		t.Errorf("phase and message do not match:\n%s", strings.Join(bad, "\n"))
	}
}

func TestTerminatingReplicationYieldsButStillBlocksItsProfile(t *testing.T) {
	w := newCSIWorld(t)
	w.start("p")
	a := w.replication("a", "p", "ra")
	a.Finalizers = []string{hold}
	w.create(a)
	w.nextSecond()
	b := w.replication("b", "p", "rb")
	w.create(b)
	w.waitForPhases("a", accepted)
	w.delete(a)
	w.waitForPhases("a", "Rejected: rejected: this ClientProfileReplication is being deleted", "b", accepted)
	w.published("p>rb")
	w.delete(b)
	w.published("p")
	// It still protects the profile.
	p := w.profile("p")
	w.delete(p)
	w.blocked(p, "a")
	change(w, a, func(r *csiv1.ClientProfileReplication) { r.Finalizers = nil })
	w.gone(p)
	w.published("")
}

// blocked waits until a profile reports the replications that block its deletion.
func (w *csiWorld) blocked(p *csiv1.ClientProfile, names ...string) {
	w.Helper()
	want := "Failed: cannot delete: ClientProfileReplication CRs still reference this profile: [" + strings.Join(names, ", ") + "]"
	w.eventually("profile "+p.Name, func() string {
		if err := w.Get(w.Context(), client.ObjectKeyFromObject(p), p); err != nil {
			return err.Error()
		}
		if got := p.Status.Phase + ": " + p.Status.Message; got != want {
			return fmt.Sprintf("%q, want %q", got, want)
		}
		return ""
	})
}

func TestReplicationsBlockTheDeletionOfTheirProfile(t *testing.T) {
	w := newCSIWorld(t)
	w.start("p")
	a, b := w.replication("a", "p", "ra"), w.replication("b", "p", "rb")
	w.create(a, b)
	w.published("p>ra")
	p := w.profile("p")
	w.delete(p)
	w.blocked(p, "a", "b")
	w.published("p>ra")
	w.quiet(2 * time.Second)
	w.delete(a)
	w.blocked(p, "b")
	w.published("p>rb")
	w.delete(b)
	w.gone(p)
	w.published("")
}

// The deletion of a namespace removes its objects in any order.
func TestConnectionProfileAndReplicationAreDeletedInAnyOrder(t *testing.T) {
	for _, order := range []string{"cpr", "crp", "pcr", "prc", "rcp", "rpc"} {
		t.Run(order, func(t *testing.T) {
			w := newCSIWorld(t)
			w.start("p")
			r := w.replication("r", "p", "x")
			w.create(r)
			w.published("p>x")
			objs := map[rune]client.Object{'c': w.connection("c"), 'p': w.profile("p"), 'r': r}
			for _, k := range order {
				w.delete(objs[k])
			}
			for _, o := range objs {
				w.gone(o)
			}
			w.published("")
		})
	}
}

// Garbage collection must not go past the finalizer,
// nor take a connection along.
func TestReplicationAndConnectionHaveNoOwners(t *testing.T) {
	w := newCSIWorld(t)
	w.start("p")
	r := w.replication("r", "p", "x")
	w.create(r)
	w.waitForPhases("r", accepted)
	c := w.connection("c")
	w.condition(c, names.ConditionReady, metav1.ConditionTrue, "Accepted")
	for _, o := range []client.Object{r, c} {
		if err := w.Get(w.Context(), client.ObjectKeyFromObject(o), o); err != nil {
			t.Fatal(err)
		}
		if refs := o.GetOwnerReferences(); len(refs) > 0 {
			t.Errorf("%T has the owners %v, want none", o, refs)
		}
	}
}

func TestReplicationNoticesItsProfileComingAndGoing(t *testing.T) {
	w := newCSIWorld(t)
	w.create(w.replication("r", "p", "x"))
	w.waitForPhases("r", notFound("p"))
	w.start("p")
	w.waitForPhases("r", accepted)
	w.published("p>x")
	p := w.profile("p")
	w.delete(p)
	w.blocked(p, "r")
	change(w, p, func(p *csiv1.ClientProfile) { p.Finalizers = nil })
	w.gone(p)
	w.waitForPhases("r", notFound("p"))
	w.published("")
}

func TestTerminatingProfileRejectsNewReplications(t *testing.T) {
	w := newCSIWorld(t)
	w.start("p")
	w.create(w.replication("a", "p", "ra"))
	w.waitForPhases("a", accepted)
	p := w.profile("p")
	w.delete(p)
	w.nextSecond()
	w.create(w.replication("b", "p", "rb"))
	w.waitForPhases("b", "Rejected: rejected: ClientProfile 'p' is being deleted", "a", accepted)
	w.blocked(p, "a", "b")
}

func TestReplicationIgnoresProfilesOfOtherNamespaces(t *testing.T) {
	w, other := newCSIWorld(t), newCSIWorld(t)
	w.start("p")
	other.create(other.replication("r", "p", "x"))
	other.waitForPhases("r", notFound("p"))
	other.start("p")
	other.published("p>x")
	w.published("p")
}

// Profiles, mappings, a Driver and a person write the same
// ConfigMap at the same time, and nothing is lost.
func TestConcurrentCSIConfigWritesLoseNothing(t *testing.T) {
	w := newCSIWorld(t)
	w.start("p0")
	const n = 20
	var wg sync.WaitGroup
	for i := 1; i <= n; i++ {
		wg.Add(1)
		go func() {
			defer wg.Done()
			w.create(w.profile(fmt.Sprintf("p%d", i)), &csiv1.ClientProfileMapping{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("m%02d", i)},
				Spec: csiv1.ClientProfileMappingSpec{Mappings: []csiv1.MappingsSpec{{LocalClientProfile: fmt.Sprintf("l%02d", i), RemoteClientProfile: "r"}}}})
		}()
	}
	for i := range n {
		cm := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: clusterconfig.ConfigMapName, Namespace: w.ns}}
		change(w, cm, func(cm *corev1.ConfigMap) {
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
	w.eventually("the ConfigMap", func() string {
		cm := w.files()
		ids, text := brief(cm.Data[clusterconfig.ConfigKey]), cm.Data[clusterconfig.ConfigKey]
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
	for _, m := range w.files().ManagedFields {
		owners[m.Manager] = true
	}
	if !owners["castellan-csi-config"] || !owners["castellan-csi-mapping"] {
		t.Errorf("field owners = %v, want castellan-csi-config and castellan-csi-mapping among them", owners)
	}
}

func TestForeignCSIConfigEntriesAreKept(t *testing.T) {
	w := newCSIWorld(t)
	const hand = `{"clusterID":"hand","monitors":["m"],"replicationDestination":{"remoteClusterID":"x","later":1}}`
	w.create(&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: clusterconfig.ConfigMapName},
		Data: map[string]string{clusterconfig.ConfigKey: "[" + hand + `,{"clusterID":"p","future":{"a":[1]},"rbd":{"netNamespaceFilePath":"/x"}}]`, "other": "kept"}})
	w.create(w.connection("c"))
	p := w.profile("p")
	w.create(p)
	w.condition(p, names.ConditionReady, metav1.ConditionTrue, csi.ReasonPublished)
	cm := w.files()
	text := cm.Data[clusterconfig.ConfigKey]
	for _, want := range []string{hand, `"future":{"a":[1]}`, `"netNamespaceFilePath":"/x"`, `"monitors":["10.0.0.1:3300"]`} {
		if !strings.Contains(text, want) {
			t.Errorf("%s is missing in %s", want, text)
		}
	}
	w.delete(p)
	w.gone(p)
	cm = w.files()
	if cm.Data[clusterconfig.ConfigKey] != "["+hand+"]" || cm.Data["other"] != "kept" {
		t.Errorf("data after the deletion = %v, want only the foreign entry %s and the foreign key", cm.Data, hand)
	}
}

func TestReplicationRejectsInvalidPoolIDs(t *testing.T) {
	w := newCSIWorld(t)
	w.start("p")
	for _, id := range []string{"five", "", " 5", "5 ", "0x10", "9223372036854775808", "-1", "0005", "+5", "0"} {
		w.rejected(w.replication("bad", "p", "r", "pool", id), "InvalidSpec", "is not a valid pool ID")
	}
	w.create(w.replication("good", "p", "r", "a", "1", "b", "9223372036854775807"))
	w.published("p>r(a=1,b=9223372036854775807)")
}

func TestReplicationRejectsARepeatedPoolAndWarnsOfASharedOne(t *testing.T) {
	w := newCSIWorld(t)
	w.start("p", "q")
	w.create(w.replication("twice", "p", "r", "a", "1", "a", "2"))
	w.waitForPhases("twice", "Rejected: rejected: spec.rbd.poolMapping[1].name: pool 'a' is listed twice, first as poolMapping[0]; list it once")
	shared := w.replication("shared", "q", "r", "a", "1", "b", "1")
	w.create(shared)
	w.waitForPhases("shared", accepted)
	c := w.condition(shared, "SpecHasWarnings", metav1.ConditionTrue, "SharedRemotePool")
	if want := "pools 'a' and 'b' both map to remote pool 1"; c.Message != want {
		t.Errorf("message %q, want %q", c.Message, want)
	}
	w.published("p q>r(a=1,b=1)")
}

func TestReplicationMayNameItsOwnProfileAsRemote(t *testing.T) {
	w := newCSIWorld(t)
	w.start("p")
	w.create(w.replication("self", "p", "p", "a", "2"))
	w.waitForPhases("self", accepted)
	w.published("p>p(a=2)")
}

// rejected creates a replication, expects the controller to reject it, and deletes it.
func (w *csiWorld) rejected(r *csiv1.ClientProfileReplication, reason, text string) {
	w.create(r)
	if c := w.condition(r, "Ready", metav1.ConditionFalse, reason); !strings.Contains(c.Message, text) {
		w.Errorf("the spec %+v is rejected with %q, want a message with %q", r.Spec, c.Message, text)
	}
	w.delete(r)
	w.gone(r)
}

func TestReplicationRejectsEmptyNames(t *testing.T) {
	w := newCSIWorld(t)
	w.start("p")
	w.rejected(w.replication("x", "p", ""), "InvalidSpec", "must not be empty")
	w.rejected(w.replication("x", "p", "r", "", "1"), "InvalidSpec", "must not be empty")
	w.rejected(w.replication("x", "", "r"), "ClientProfileNotFound", "ClientProfile '' not found")
}

func TestReplicationRejectsARemoteNameTooLongForAHandle(t *testing.T) {
	w := newCSIWorld(t)
	w.start("p")
	w.rejected(w.replication("x", "p", strings.Repeat("r", 65)), "InvalidSpec", "has 65 bytes")
	w.create(w.replication("bytes", "p", strings.Repeat("é", 33)))
	w.waitForPhases("bytes", "Rejected: rejected: spec.remoteClientProfile: has 66 bytes, a volume handle can hold 64; use a shorter profile name in the destination cluster")
	w.create(w.replication("ok", "p", strings.Repeat("r", 64)))
	w.published("p>" + strings.Repeat("r", 64))
}

const volume = "0001-0001-p-0000000000000007-b0285c97-a0ce-11eb-8c66-0242ac110002"

// translated returns the destination of a handle by the files as drivers see them, found at the
// first place, in a pool of a name.
func (w *csiWorld) translated(id, pool string) string {
	w.Helper()
	data := w.files().Data
	cfg, err := destination.Parse(data[clusterconfig.ConfigKey], data[clusterconfig.MappingKey])
	if err != nil {
		w.Fatal(err)
	}
	h, err := destination.Read(id)
	if err != nil {
		w.Fatal(err)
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
	w := newCSIWorld(t)
	w.start("p")
	w.create(w.replication("r", "p", "r", "renamed", "3"))
	w.published("p>r(renamed=3)")
	if got, want := w.translated(volume, "real"), strings.Replace(volume, "-p-", "-r-", 1); got != want {
		t.Errorf("translated handle = %s, want %s", got, want)
	}
}

func TestReplicationWithoutPoolsKeepsPoolIDs(t *testing.T) {
	w := newCSIWorld(t)
	w.start("p")
	w.create(w.replication("r", "p", "r"))
	w.published("p>r")
	if text := w.files().Data[clusterconfig.ConfigKey]; !strings.Contains(text, `"replicationDestination":{"remoteClusterID":"r"}`) {
		t.Errorf("config.json = %s, want a destination without pools", text)
	}
	if got, want := w.translated(volume, "any"), strings.Replace(volume, "-p-", "-r-", 1); got != want {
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
	w := newCSIWorld(t)
	m := &csiv1.ClientProfileMapping{ObjectMeta: metav1.ObjectMeta{Name: "m"}, Spec: csiv1.ClientProfileMappingSpec{Mappings: []csiv1.MappingsSpec{
		{LocalClientProfile: "cluster-a", RemoteClientProfile: "cluster-d", BlockPoolIdMapping: []csiv1.BlockPoolIDPair{{"1", "3"}}}}}}
	w.create(m)
	w.start("cluster-d")
	w.condition(m, names.ConditionReady, metav1.ConditionTrue, csi.ReasonPublished)
	mapping := w.files().Data[clusterconfig.MappingKey]
	if mapping != `[{"clusterIdMapping":{"cluster-a":"cluster-d"},"RBDPoolIDMapping":[{"1":"3"}]}]` {
		t.Errorf("cluster-mapping.json = %s, want cluster-a mapped to cluster-d and pool 1 to pool 3", mapping)
	}
	w.create(w.replication("r", "cluster-d", "cluster-b", "rbd", "5"))
	w.published("cluster-d>cluster-b(rbd=5)")
	if got := w.files().Data[clusterconfig.MappingKey]; got != mapping {
		t.Errorf("the replication changed the mapping: %s", got)
	}
	for _, id := range []string{stale, current} {
		if got := w.translated(id, "rbd"); got != want {
			t.Errorf("%s: got %s, want %s", id, got, want)
		}
	}
	w.delete(m)
	w.eventually("cluster-mapping.json", func() string {
		if got := w.files().Data[clusterconfig.MappingKey]; got != "[]" {
			return got
		}
		return ""
	})
	w.published("cluster-d>cluster-b(rbd=5)")
	if got := w.translated(current, "rbd"); got != want {
		t.Errorf("without the mapping: got %s, want %s", got, want)
	}
	if got := w.translated(stale, "rbd"); !strings.Contains(got, "not found") {
		t.Errorf("a stale handle without the mapping gives %s, want it not to be found", got)
	}
}

func TestReplicationIsPublishedOnlyInItsNamespace(t *testing.T) {
	w, other := newCSIWorld(t), newCSIWorld(t)
	w.create(w.driver("rbd"))
	other.create(other.driver("rbd"))
	w.start("p")
	w.create(w.replication("r", "p", "x"))
	w.published("p>x")
	other.published("")
	if text := other.files().Data[clusterconfig.ConfigKey]; text != "[]" {
		t.Errorf("config.json of the other namespace = %q, want an empty list", text)
	}
}

func TestReplicationReportsWhenItWasPublished(t *testing.T) {
	w := newCSIWorld(t)
	w.start("p")
	r := w.replication("r", "p", "x")
	w.create(r)
	c := w.condition(r, names.ConditionReady, metav1.ConditionTrue, "Published")
	if r.Status.Published == nil || time.Since(r.Status.Published.Since.Time) > time.Minute || !strings.Contains(c.Message, r.Status.Published.Since.UTC().Format(time.RFC3339)) {
		t.Errorf("published = %+v with the message %q, want a time within the last minute in both", r.Status.Published, c.Message)
	}
	first := *r.Status.Published
	w.nextSecond()
	change(w, r, func(r *csiv1.ClientProfileReplication) { r.Spec.RemoteClientProfile = "y" })
	w.published("p>y")
	w.eventually("since when", func() string {
		if err := w.Get(w.Context(), client.ObjectKeyFromObject(r), r); err != nil {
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
	w := newCSIWorld(t)
	w.start("p")
	if got := w.translated(volume, "any"); !strings.Contains(got, destination.ErrNotReplicated.Error()) {
		t.Errorf("a handle without a replication gives %s, want %q", got, destination.ErrNotReplicated)
	}
	w.create(w.replication("r", "p", "r"))
	w.published("p>r")
	if got, want := w.translated(volume, "any"), strings.Replace(volume, "-p-", "-r-", 1); got != want {
		t.Errorf("translated handle = %s, want %s", got, want)
	}
}

// The API server has no such index, so nothing may ask
// it for one.
func TestReplicationsAreIndexedOnlyInTheCache(t *testing.T) {
	w := newCSIWorld(t)
	err := w.List(w.Context(), &csiv1.ClientProfileReplicationList{}, client.InNamespace(w.ns), client.MatchingFields{store.IndexLocalProfile: "p"})
	if err == nil {
		t.Error("the API server lists by spec.localClientProfile: the field was made selectable, which older servers do not have")
	}
	w.start("p")
	w.create(w.replication("r", "p", "x"))
	w.waitForPhases("r", accepted) // by the cache it works
}

func TestAPIServerRejectsANumericRemoteID(t *testing.T) {
	w := newCSIWorld(t)
	u := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "csi.ceph.io/v1", "kind": "ClientProfileReplication", "metadata": map[string]any{"name": "n", "namespace": w.ns},
		"spec": map[string]any{"localClientProfile": "p", "remoteClientProfile": "r", "rbd": map[string]any{"poolMapping": []any{map[string]any{"name": "a", "remoteID": int64(5)}}}},
	}}
	if err := w.Create(w.Context(), u); !apierrors.IsInvalid(err) || !strings.Contains(err.Error(), "remoteID") {
		t.Errorf("creating a replication with a numeric remoteID returns %v, want it to be invalid for that field", err)
	}
}

func TestReplicationMeantForThePeerClusterIsRejected(t *testing.T) {
	w := newCSIWorld(t)
	w.start("primary-cluster")
	w.create(w.replication("primary-to-secondary", "primary-cluster", "secondary-cluster", "rbd", "5"),
		w.replication("secondary-to-primary", "secondary-cluster", "primary-cluster", "rbd", "1"))
	w.waitForPhases("primary-to-secondary", accepted, "secondary-to-primary", notFound("secondary-cluster"))
	w.published("primary-cluster>secondary-cluster(rbd=5)")
}

// Events that lead to profiles that do not exist are
// no errors.
func TestMissingProfileCausesNoReconcileErrors(t *testing.T) {
	w := newCSIWorld(t)
	before := failedReconciles(t, "csi-profile")
	r := w.replication("r", "nobody", "x")
	w.create(r)
	w.waitForPhases("r", notFound("nobody"))
	w.delete(r)
	w.gone(r)
	w.quiet(500 * time.Millisecond)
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
	w := newCSIWorld(t)
	w.create(w.connection("c"))
	p := w.profile("p")
	w.create(p)
	for i := range 40 {
		change(w, p, func(p *csiv1.ClientProfile) {
			p.Spec.CephFs = &csiv1.CephFsConfigSpec{KernelMountOptions: map[string]string{"round": fmt.Sprint(i)}}
		})
	}
	w.eventually("the profile", func() string {
		if err := w.Get(w.Context(), client.ObjectKeyFromObject(p), p); err != nil {
			return err.Error()
		}
		got := []any{p.Status.Phase, p.Status.ObservedGeneration == p.Generation, p.Finalizers, p.Spec.CephFs.KernelMountOptions["round"],
			strings.Contains(w.files().Data[clusterconfig.ConfigKey], `"kernelMountOptions":"round=39"`)}
		return cmp.Diff([]any{"Ready", true, []string{csiv1.ClientProfileFinalizer}, "39", true}, got)
	})
}

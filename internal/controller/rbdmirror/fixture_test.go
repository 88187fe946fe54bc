package rbdmirror

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/rbd"
	"github.com/castellan-storage/castellan/internal/controller/block"
	"github.com/castellan-storage/castellan/internal/controller/csi/poolmapping"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// The tests of this package are scenarios: lists of acts, each of which changes or verifies one of two fake
// clusters. The controllers run between the acts, in the local cluster only. The peer is called west.

const (
	peerKey = "very-secret"
	// paired is the spec.mirroring of a pool whose peer is in the Secret west.
	paired = "enabled: true, mode: image, peers: {secretNames: [west]}"
)

// poolP is the default namespace of the pool p.
var poolP = images.Location{Pool: "p"}

// remotes holds the peer cluster of each fixture.
var remotes sync.Map

// west returns the peer cluster of a fixture.
func west(f *childtest.Fixture) *cephtest.Cluster {
	c, _ := remotes.Load(f)
	return c.(*cephtest.Cluster)
}

// newFixture has pool p with ID 2. Its peer west mirrors a pool p with ID 3, and accepts keys that begin
// with peerKey.
func newFixture(t testing.TB) *childtest.Fixture {
	peer := cephtest.Healthy(t, 3, 1, cephtest.FSID("west"), cephtest.Seed(2))
	peer.AddRBDPools("other", "p")
	if err := rbd.SetMirroring(poolP, images.ModeImage, "").Do(t.Context(), peer); err != nil {
		t.Fatal(err)
	}

	dial := func(cfg conn.Config) (ceph.Commander, func()) {
		if !cfg.Isolated {
			t.Error("the peer is not read in a child process")
		}
		if cfg.ReloginAfter == 0 {
			t.Error("the connection never logs in again, so a revoked key would go unnoticed")
		}
		if !strings.HasPrefix(cfg.Key.Reveal(), peerKey) {
			return cephtest.New(t), func() {} // a cluster without mons, which never answers
		}
		return peer, func() {}
	}

	f := childtest.New(t, block.DefinePool, block.DefineNamespace, poolmapping.Define,
		func(r access.Reader) kit.Definition { return DefinePools(r, &Peers{Dial: dial}) },
		func(r access.Reader) kit.Definition { return DefineNamespaces(r, &Peers{Dial: dial}) })
	f.Ceph.AddRBDPools("p")

	remotes.Store(f, peer)

	// The digest compares a run with crashes with one without. It leaves out times and tokens, whose keys contain
	// their creation time, and sorts its lines, because two controllers add conditions in either order.
	digest, times := f.World.Digest, regexp.MustCompile(`(lastChecked|lastChanged|token): .*`)
	f.World.Digest = func(ctx context.Context) (string, error) {
		text, err := digest(ctx)
		if strings.Contains(text+strings.Join(f.Events.Take(), "")+fmt.Sprint(f.Ceph.Commands()), peerKey) {
			err = errors.New("the peer's key is in an object, an event or a command")
		}
		return strings.Join(slices.Sorted(strings.Lines(times.ReplaceAllString(text, "$1"))), "") + describe(ctx, f), err
	}
	return f
}

func scenario(acts []kittest.Act) kittest.Scenario {
	return kittest.Scenario{World: func(t testing.TB) *kittest.World { return newFixture(t).World }, Acts: acts, Settle: 25 * time.Second}
}

// withCrashes runs a scenario, and repeats it with crashes of the operator at its writes.
func withCrashes(t *testing.T, acts ...kittest.Act) {
	t.Helper()
	kittest.Run(t, scenario(acts))
}

// play runs a scenario once, without crashes.
func play(t *testing.T, acts ...kittest.Act) {
	t.Helper()
	if _, err := kittest.Play(t, scenario(acts), 0, kittest.Before); err != nil {
		t.Fatal(err)
	}
}

// parse returns an object with a name and a spec, which is YAML in flow style without the outer braces.
func parse[T any](name, spec string) *T {
	obj := new(T)
	if err := yaml.UnmarshalStrict(fmt.Appendf(nil, "{metadata: {name: %q, namespace: %s}, spec: {%s}}", name, childtest.Namespace, spec), obj); err != nil {
		panic(err)
	}
	return obj
}

// pool returns the CephBlockPool p with a spec.mirroring.
func pool(mirroring string) *cephv1.CephBlockPool {
	return parse[cephv1.CephBlockPool]("p", "replicated: {size: 3}, statusCheck: {mirror: {interval: 10s}}, mirroring: {"+mirroring+"}")
}

func setPool(mirroring string) kittest.Act {
	return childtest.Edit(pool(""), func(p *cephv1.CephBlockPool) { p.Spec = pool(mirroring).Spec })
}

// namespace returns the CephBlockPoolRadosNamespace ns of pool p, with further fields in its spec.
func namespace(spec string) *radosNamespace {
	return parse[radosNamespace]("ns", "blockPoolName: p, clusterID: tenant, "+spec)
}

func setNamespace(spec string) kittest.Act {
	return childtest.Edit(namespace(""), func(n *radosNamespace) { n.Spec.Mirroring = namespace(spec).Spec.Mirroring })
}

// token returns a token of the cluster fsid. The port of its mon is the length of the key, so that describe shows which token
// Ceph has without showing the key.
func token(fsid, key string) rbd.Token {
	return rbd.Token{FSID: fsid, ClientID: peerClient, Key: ceph.NewSecret(key), MonHost: fmt.Sprintf("[v2:127.0.0.1:%d]", len(key)), Namespace: "west-ceph"}
}

func secret(name string) *corev1.Secret {
	return &corev1.Secret{Name: name}
}

// setSecret sets one key of the Secret west.
func setSecret(key, value string) kittest.Act {
	return childtest.Edit(secret("west"), func(s *corev1.Secret) { s.Data[key] = []byte(value) })
}

func setToken(fsid, key string) kittest.Act {
	return setSecret("token", token(fsid, key).Encode().Reveal())
}

// addSecret creates the Secret west, with a working token of the peer.
func addSecret() kittest.Act {
	s := secret("west")
	s.Data = map[string][]byte{"token": []byte(token("west", peerKey).Encode().Reveal())}
	return childtest.Create(s)
}

// pair creates the Secret west and the pool that is mirrored with that peer.
func pair() kittest.Act { return childtest.Together(addSecret(), childtest.Create(pool(paired))) }

// atPeer changes the peer cluster as its administrator would.
func atPeer(actions ...access.Action) kittest.Act {
	return childtest.Step("change the peer", func(ctx context.Context, f *childtest.Fixture) (err error) {
		for _, a := range actions {
			err = errors.Join(err, a.Do(ctx, west(f)))
		}
		return err
	})
}

// image is the action that adds the mirrored image "vol" to a namespace of pool p. It is primary unless copy is set.
type image struct {
	namespace string
	copy      bool
}

func (image) String() string { return "adding an image" }

func (i image) Do(ctx context.Context, c ceph.Commander) error {
	fake := c.(*cephtest.Cluster)
	id := fake.PutImage(cephtest.Image{Pool: "p", Namespace: i.namespace, Name: "vol", Mirrored: true})
	features := []byte{0x3d, 0, 0, 0, 0, 0, 0, 0}
	if i.copy {
		features[1] = 4 // as captured from a non-primary image
	}
	return fake.SetOmap(ctx, ceph.Object{Pool: "p", Namespace: i.namespace, Name: "rbd_header." + id}, map[string][]byte{"features": features})
}

// journaled is the action that adds a journal-mirrored image whose tags have these owners, oldest first. The last tag names
// the site that has the primary image; "" is the image's own site.
type journaled []string

func (journaled) String() string { return "adding an image with a journal" }

func (owners journaled) Do(ctx context.Context, c ceph.Commander) error {
	fake, tags := c.(*cephtest.Cluster), map[string][]byte{}
	id := fake.PutImage(cephtest.Image{Pool: "p", Name: "vol", Mirrored: true})
	for i, owner := range owners {
		tags[fmt.Sprintf("tag_%016x", i)] = slices.Concat([]byte{1, 1}, make([]byte, 24), []byte{byte(len(owner)), 0, 0, 0}, []byte(owner))
	}
	return errors.Join(fake.SetOmap(ctx, ceph.Object{Pool: "p", Name: "journal." + id}, tags),
		fake.SetOmap(ctx, ceph.Object{Pool: "p", Name: "rbd_header." + id}, map[string][]byte{"features": {0x45, 0, 0, 0, 0, 0, 0, 0}}))
}

// describe summarizes the mirroring in Ceph and the generated CSI objects.
func describe(ctx context.Context, f *childtest.Fixture) (text string) {
	schedules, _ := rbd.Schedules(ctx, f.Ceph, "p")
	for _, at := range []images.Location{poolP, {Pool: "p", Namespace: "ns"}} {
		m, _ := images.New(f.Ceph).Mirroring(ctx, at)
		text += fmt.Sprintf("%s: %s to %q %v, %d images, %d peers", at, m.Mode, m.RemoteNamespace,
			schedules[rbd.Level{WholePool: at == poolP, Namespace: at.Namespace}], len(m.Images), len(m.Peers))
		for _, p := range m.Peers {
			stored, _ := rbd.PeerCredentials(ctx, ceph.Recently(f.Ceph), 2, p)
			text += fmt.Sprintf(" %s %s %s %s", p.SiteName, p.Direction, p.ClientName, stored.MonHost)
		}
		text += "\n"
	}
	for _, u := range f.Store.All() {
		if u.GetKind() == "ClientProfileReplication" {
			text += fmt.Sprintln(u.Object["spec"])
		}
	}
	return text
}

// has expects all words in the summary that describe returns. A location's line there is "LOCATION: MODE to REMOTE-NAMESPACE
// SCHEDULES, N images, N peers", followed by each peer.
func has(words ...string) kittest.Act { return childtest.Shows(describe, words...) }

// replicates expects a ClientProfileReplication that maps the local CSI profile from to the peer's profile to.
func replicates(from, to string) kittest.Act {
	return has("localClientProfile:" + from + " rbd:map[poolMapping:[map[name:p remoteID:3]]] remoteClientProfile:" + to + "]")
}

// expect checks the reason and the message of MirroringReady. It also checks Ready, which must have the same reason if that is
// a refusal of the spec, and must be true otherwise.
func expect(obj kit.Object, reason string, words ...string) kittest.Act {
	ready := childtest.Expect(obj, names.ConditionReady, kit.ReasonSucceeded)
	if slices.Contains([]string{kit.ReasonInvalidSpec, "NameConflict", ReasonInUse, ReasonOrphans, ReasonPeerConflict}, reason) {
		ready = childtest.Expect(obj, names.ConditionReady, reason, words...)
	}
	both := childtest.Together(childtest.Expect(obj, names.ConditionMirroringReady, reason, words...), ready)
	both.ReadOnly = ready.ReadOnly
	return both
}

// unmirrored expects that the status of obj has no trace of mirroring.
func unmirrored(obj kit.Object) kittest.Act {
	return childtest.Verify(obj, func(obj kit.Object) error {
		if text, _ := yaml.Marshal(obj); regexp.MustCompile(`mirroring(Info|Status)|Mirroring|rbdMirror`).Match(text) {
			return fmt.Errorf("want no mirroring in the status, got %s", text)
		}
		return nil
	})
}

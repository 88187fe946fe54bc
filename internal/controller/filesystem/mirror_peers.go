package filesystem

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/conn"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// A peer is a filesystem in another cluster that receives this one's snapshots. A token holds the mon addresses and the key
// with which one cluster connects to another. This file publishes this filesystem's token, and adds and removes the peers
// whose tokens are listed in the spec.

// tokenApp is the app label of the Secret with a filesystem's own token, and the prefix of its name.
const tokenApp = "fs-peer-token"

// secondSourceWarning explains Ceph's refusal to give a filesystem a second source, which may protect the last copy.
const secondSourceWarning = "the attribute ceph.mirror.info on the peer's root directory keeps another source from deleting the peer's snapshots, " +
	"which may be the last copy; copy them out of the mirrored directories before you remove it"

// tokenSecret returns an empty Secret with the name of the one that publishes the filesystem's own token.
func tokenSecret(f *cephv1.CephFilesystem) *corev1.Secret {
	return &corev1.Secret{Namespace: f.Namespace, Name: tokenApp + "-" + f.Name}
}

// tokenUser is the user with which a peer writes to the filesystem. The mgr allows no dot in its name.
func tokenUser(f *cephv1.CephFilesystem) cephx.User {
	return cephx.User{Entity: "client.fs-peer-" + strings.ReplaceAll(f.Name, ".", "_"), Caps: auth.Caps{
		"mon": "allow r fsname=" + f.Name, "mds": "allow rwps fsname=" + f.Name, "osd": "allow rw tag cephfs data=" + f.Name,
	}}
}

// peerState is the observed state of the peers and of the filesystem's own token.
type peerState struct {
	// fsid is that of this cluster.
	fsid string
	// published is the token in the filesystem's own Secret, if any.
	published fs.Token
	// declared are the peers in the spec.
	declared []declaredPeer
	// connections holds the credentials that Ceph stores for each peer, by peer UUID.
	connections map[string]fs.Token
	// unreachable is keyed by a token's MonHost, and true if none of those mons accepts connections.
	unreachable map[string]bool
}

// declaredPeer is an entry of spec.mirroring.peers.secretNames. It has a token or a problem.
type declaredPeer struct {
	secret, problem string
	token           fs.Token
	// missing means that the Secret does not exist yet.
	missing bool
}

// readToken reads the token in a Secret. A missing or malformed token is no error, but the result's problem.
func readToken(ctx context.Context, from client.Reader, namespace, name string) (declaredPeer, error) {
	var peer declaredPeer
	peer.secret = name
	if len(validation.IsDNS1123Subdomain(name)) > 0 {
		peer.problem = "is not the name of a Secret" // the name is not quoted, because the user may have pasted the token itself
		return peer, nil
	}

	secret, err := kube.Lookup[corev1.Secret](ctx, from, kit.Key{Namespace: namespace, Name: name})
	if err != nil {
		return peer, err
	}
	if secret == nil {
		peer.problem = "Secret " + name + " does not exist"
		peer.missing = true
		return peer, nil
	}

	peer.token, err = fs.ParseToken(secret.Data["token"])
	if err != nil {
		peer.problem = fmt.Sprintf(`the key "token" of Secret %s is %v`, name, err)
	}
	return peer, nil
}

// observePeers fills observed.peerState.
func (c *mirroring) observePeers(ctx context.Context, filesystem *cephv1.CephFilesystem, cluster access.Cluster, observed *mirrorState) error {
	own, err := readToken(ctx, kube.CacheFirst(c.reader.Cache, c.reader.Live), filesystem.Namespace, tokenSecret(filesystem).Name)
	if err != nil {
		return err
	}
	observed.fsid = cluster.Identity.FSID
	observed.published = own.token
	observed.unreachable = map[string]bool{}
	if observed.connections, err = observed.mirror.Connections(ctx, cluster.Ceph); err != nil {
		return err
	}

	tokens := slices.Collect(maps.Values(observed.connections))
	if mirrored(filesystem) && filesystem.Spec.Mirroring.Peers != nil {
		for _, name := range filesystem.Spec.Mirroring.Peers.SecretNames {
			peer, err := readToken(ctx, c.reader.Live, filesystem.Namespace, name)
			if err != nil {
				return err
			}
			observed.declared = append(observed.declared, peer)
			tokens = append(tokens, peer.token)
		}
	}

	// Each address is probed once, however many tokens have it.
	for _, token := range tokens {
		_, probed := observed.unreachable[token.MonHost]
		if !probed && token.FSID != observed.fsid {
			observed.unreachable[token.MonHost] = conn.Probe(ctx, token.MonHost) != nil
		}
	}
	return nil
}

// planToken publishes the filesystem's token in a Secret. The operator builds the token, because the mgr's would list the mons
// as they were when the mgr started. If the Secret has a token from Rook, it keeps Rook's user client.mirror, which all
// filesystems share.
func (s *mirrorState) planToken(filesystem *cephv1.CephFilesystem, cluster access.Cluster) kit.Plan {
	user := tokenUser(filesystem)
	i := slices.IndexFunc(s.entities, func(entity auth.Entity) bool {
		isPublishedRookUser := entity.Name == "client.mirror" && s.published.Key.Equal(entity.Key)
		return entity.Name == user.Entity || isPublishedRookUser
	})
	if i < 0 {
		return kit.Plan{Do: []kit.Action{auth.Create(user.Entity, user.Caps, "")}}
	}
	if s.published.FSID != "" && s.published.FSID != s.fsid {
		return child.Conflict("spec.mirroring.peers.secretNames",
			"Secret %s holds the token of another cluster; give it another name", tokenSecret(filesystem).Name)
	}

	token := fs.Token{
		FSID:       s.fsid,
		Site:       s.fsid,
		Filesystem: filesystem.Name,
		User:       s.entities[i].Name,
		Key:        s.entities[i].Key,
		MonHost:    cluster.List.MonHost(),
	}
	data := map[string][]byte{"token": []byte(token.Encode().Reveal()), "fs": []byte(filesystem.Name)}
	secret := cephx.Opaque(cluster.Pods, tokenSecret(filesystem).Name, data)
	secret.Labels = map[string]string{"app": tokenApp, names.FilesystemLabel: filesystem.Name}
	secret.OwnerReferences = podspec.ChildOwners("CephFilesystem", filesystem)
	return kit.Plan{Apply: []kit.Object{secret}}
}

// planPeers adds, updates and removes peers, and sets next.Peers to those that the record is to have.
func (s *mirrorState) planPeers(filesystem *cephv1.CephFilesystem, next *mirrorSettings) (plan kit.Plan) {
	uuids := map[fs.Peer]string{}
	for uuid, peer := range s.fs.Peers() {
		uuids[peer] = uuid
	}

	for i, declared := range s.declared {
		field := fmt.Sprintf("spec.mirroring.peers.secretNames[%d]", i)
		uuid := uuids[declared.token.Peer()] // "" if Ceph does not have the peer yet
		switch {
		case declared.token.FSID == s.fsid && uuid == "":
			declared.problem = "Secret " + declared.secret + " holds a token of this cluster"
		case slices.Contains(next.Peers, declared.token.Peer()): // the spec lists the peer twice
			continue
		}

		if declared.problem != "" {
			err := kit.Terminal(field, "%s", declared.problem)
			if declared.missing {
				err = child.NotFound(field, "%s", declared.problem)
			}
			plan.Await(child.Invalid(err).Wait)
			continue
		}

		next.Peers = append(next.Peers, declared.token.Peer())
		plan = kit.Join(plan, s.planPeer(field, uuid, declared.token))
	}

	// No peer is removed while a declared one is unusable, so that a mistake in the spec never ends the mirroring.
	if plan.Wait != nil {
		next.Peers = mergeLists(next.Peers, s.record.Peers)
	}
	plan.Do = append(s.planPeerRemovals(filesystem, next.Peers), plan.Do...)
	return plan
}

// planPeerRemovals removes the peers that came from the spec and are not in keep.
func (s *mirrorState) planPeerRemovals(filesystem *cephv1.CephFilesystem, keep []fs.Peer) (removals []kit.Action) {
	have := s.fs.Peers()
	for _, uuid := range slices.Sorted(maps.Keys(have)) {
		peer := have[uuid]
		addedByHand := !slices.Contains(s.record.Peers, peer)
		if addedByHand || slices.Contains(keep, peer) {
			continue
		}

		// The regular removal connects to the peer. If that is impossible, the peer is removed only from this cluster.
		connection := s.connections[uuid]
		if s.unreachable[connection.MonHost] || connection.Key.IsZero() {
			removals = append(removals, s.mirror.RemoveConnection(uuid),
				kit.WithEvent{Then: s.mirror.ForgetPeer(uuid), Event: kit.Event{Warning: true, Reason: ReasonPeerUnreachable,
					Message: fmt.Sprintf("removed the unreachable peer %s, which keeps its copies; %s", peer, secondSourceWarning)}})
		} else {
			removals = append(removals, child.Refusable{
				Change: s.mirror.RemovePeer(uuid),
				Remedy: advice.Do("if the peer no longer accepts the token, remove it only here").
					Plugin(filesystem.Namespace, "ceph fs mirror peer_remove %s %s", filesystem.Name, uuid),
			})
		}
	}
	return removals
}

// planPeer adds or updates one peer. uuid is empty if it does not exist.
func (s *mirrorState) planPeer(field, uuid string, token fs.Token) (plan kit.Plan) {
	stored := s.connections[uuid]
	switch {
	case s.unreachable[token.MonHost]:
		plan.Wait = child.Blocked(ReasonPeerUnreachable, fmt.Sprintf("%s: no mon of %s accepts connections at %.200s", field, token.Peer(), token.MonHost),
			advice.Do("check the peer's mons, and the route from the operator's pod"))
	case uuid == "" && !s.fs.MDSMap.Serving():
		plan.Wait = waiting(ReasonMDSNotReady, "%s: the peer is added once all ranks are active", field)
	case uuid == "":
		remedy := advice.Do("check the peer's token").Then(secondSourceWarning)
		plan.Do = []kit.Action{child.Refusable{Change: s.mirror.AddPeer(token), Remedy: remedy}}
	case stored.MonHost != token.MonHost || !stored.Key.Equal(token.Key):
		plan.Do = []kit.Action{s.mirror.SetConnection(uuid, token)}
	}
	return plan
}

package dr

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	corev1apply "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/storage/blocknames"
	"github.com/castellan-storage/castellan/internal/usertext"
)

// site is one of two clusters that are being paired.
type site struct {
	// Plugin provides Client, Out and PollInterval for this site's Kubernetes cluster.
	*plugin.Plugin
	// label names the site in messages, as in "peer rook-ceph".
	label string
	// namespace and fsid are those of its CephCluster.
	namespace, fsid string
	// secrets names the Secret for the other site's token, by pool.
	secrets map[string]string
}

func readSite(ctx context.Context, p *plugin.Plugin, label string, target plugin.Target) (site, error) {
	c, err := p.Cluster(ctx, target)
	if err != nil {
		return site{}, fmt.Errorf("%s cluster: %w", label, err)
	}

	s := site{
		Plugin: p, label: label + " " + c.Namespace, namespace: c.Namespace,
		fsid: ptr.Deref(c.Status.CephStatus, cephv1.CephStatus{}).FSID, secrets: map[string]string{},
	}
	if s.fsid == "" {
		return s, fmt.Errorf("%s: CephCluster %s is not running yet", s.label, c.Name)
	}
	return s, nil
}

// Peer enables mirroring of the named CephBlockPools in two clusters and gives each the other's token. It
// waits until both report the link as ready. Running it again renews the tokens.
func Peer(ctx context.Context, p *plugin.Plugin, target plugin.Target, other *plugin.Plugin, otherTarget plugin.Target, pools []string) error {
	local, localErr := readSite(ctx, p, "local", target)
	peer, peerErr := readSite(ctx, other, "peer", otherTarget)
	if err := cmp.Or(localErr, peerErr); err != nil {
		return err
	}
	if local.fsid == peer.fsid {
		return errors.New("both sides are the same cluster: name the other one with --peer-context or --peer-namespace")
	}

	// Each step is done for all pools on both sites before the next one begins. A step is a method of the site that it acts
	// on, and gets the other site and the name of a CephBlockPool.
	steps := []func(site, context.Context, site, string) error{
		site.chooseSecret, site.enableMirroring, site.importToken, site.awaitLink, site.checkSchedule,
	}
	for _, step := range steps {
		for _, pool := range pools {
			if err := step(local, ctx, peer, pool); err != nil {
				return plugin.Explain(err, local.label+": pool "+pool)
			}
			if err := step(peer, ctx, local, pool); err != nil {
				return plugin.Explain(err, peer.label+": pool "+pool)
			}
		}
	}

	return cmp.Or(local.checkDaemons(ctx), peer.checkDaemons(ctx))
}

func (s site) printf(format string, args ...any) error {
	_, err := fmt.Fprintf(s.Out, "%s: %s\n", s.label, fmt.Sprintf(format, args...))
	return err
}

func (s site) key(name string) client.ObjectKey {
	return client.ObjectKey{Namespace: s.namespace, Name: name}
}

// chooseSecret chooses the Secret for the other site's token. It reuses one that the pool already names, and fails if
// that has the token of a third cluster.
func (s site) chooseSecret(ctx context.Context, other site, name string) error {
	var pool cephv1.CephBlockPool
	if err := s.Client.Get(ctx, s.key(name), &pool); err != nil {
		return err
	}

	s.secrets[name] = "rbd-peer-" + other.fsid
	for _, listed := range ptr.Deref(pool.Spec.Mirroring.Peers, cephv1.MirroringPeerSpec{}).SecretNames {
		var secret corev1.Secret
		if err := s.Client.Get(ctx, s.key(listed), &secret); client.IgnoreNotFound(err) != nil {
			return err
		}

		var token struct{ FSID string }
		raw, _ := base64.StdEncoding.DecodeString(usertext.Trimmed(secret.Data["token"])) // a malformed token is replaced
		if json.Unmarshal(raw, &token) == nil && token.FSID != other.fsid {
			return fmt.Errorf("its Secret %s is for another cluster; if that one is lost, promote the copies here to keep them, "+
				"then remove the Secret from spec.mirroring.peers.secretNames, which deletes no image", listed)
		}
		s.secrets[name] = listed
	}
	return nil
}

func (s site) editMirroring(ctx context.Context, name string, change func(*cephv1.MirroringSpec)) error {
	return cli.Edit(ctx, s.Client, &cephv1.CephBlockPool{Namespace: s.namespace, Name: name}, func(pool *cephv1.CephBlockPool) error {
		change(&pool.Spec.Mirroring)
		return nil
	})
}

// enableMirroring turns mirroring on for a pool that has it off. It lists the peer's Secret in the same edit, so that the
// operator knows of the peer from the start, and first checks it for copies that rbd-mirror would delete.
func (s site) enableMirroring(ctx context.Context, _ site, name string) error {
	return s.editMirroring(ctx, name, func(m *cephv1.MirroringSpec) {
		if !m.Enabled {
			m.Enabled = true
			m.Mode = cmp.Or(m.Mode, "image")
			m.Peers = &cephv1.MirroringPeerSpec{SecretNames: []string{s.secrets[name]}}
		}
	})
}

// await polls the named pool until done, which also gets the condition MirroringReady, returns true.
// Its error says what was awaited, and what the operator last reported.
func (s site) await(ctx context.Context, name, what string, done func(*cephv1.CephBlockPool, cephv1.Condition) bool) error {
	last := cephv1.Condition{Message: "the operator has not reported on it"}
	err := wait.PollUntilContextCancel(ctx, cmp.Or(s.PollInterval, 500*time.Millisecond), true, func(ctx context.Context) (bool, error) {
		var pool cephv1.CephBlockPool
		err := s.Client.Get(ctx, s.key(name), &pool)
		last = ptr.Deref(cephv1.FindCondition(pool.Status.Conditions, names.ConditionMirroringReady), last)
		return err == nil && done(&pool, last), err
	})
	if err != nil {
		return fmt.Errorf("waiting for %s: %w: %s", what, err, last.Message)
	}
	return nil
}

// importToken waits for the other site's token for a pool, copies it into this site's Secret, and lists that Secret in the pool's spec.
func (s site) importToken(ctx context.Context, other site, name string) error {
	var tokenSecret string
	err := other.await(ctx, name, "the token of "+other.label, func(p *cephv1.CephBlockPool, _ cephv1.Condition) bool {
		tokenSecret = p.Status.Info[blocknames.InfoToken]
		return tokenSecret != ""
	})
	if err != nil {
		return err
	}

	var token corev1.Secret
	if err := other.Client.Get(ctx, other.key(tokenSecret), &token); err != nil {
		return err
	}

	secret := corev1apply.Secret(s.secrets[name], s.namespace).WithData(map[string][]byte{"token": token.Data["token"]})
	if err := s.Client.Apply(ctx, secret, client.FieldOwner(names.PluginFieldManager), client.ForceOwnership); err != nil {
		return err
	}

	if err := s.editMirroring(ctx, name, func(m *cephv1.MirroringSpec) {
		m.Peers = &cephv1.MirroringPeerSpec{SecretNames: []string{s.secrets[name]}}
	}); err != nil {
		return err
	}

	return s.printf("pool %s uses the token in Secret %s", name, s.secrets[name])
}

// awaitLink waits until the operator reports MirroringReady for the pool's latest spec.
func (s site) awaitLink(ctx context.Context, _ site, name string) error {
	linked := func(pool *cephv1.CephBlockPool, ready cephv1.Condition) bool {
		return ready.Status == corev1.ConditionTrue && ready.ObservedGeneration == pool.Generation
	}
	if err := s.await(ctx, name, names.ConditionMirroringReady, linked); err != nil {
		return err
	}
	return s.printf("pool %s is paired", name)
}

// checkSchedule warns if a pool in the mode "image" has no snapshot schedule. It is no error, because csi-addons or a
// RADOS namespace may give the images one.
func (s site) checkSchedule(ctx context.Context, _ site, name string) error {
	var pool cephv1.CephBlockPool
	if err := s.Client.Get(ctx, s.key(name), &pool); err != nil {
		return err
	}
	if pool.Spec.Mirroring.Mode != "image" || len(pool.Spec.Mirroring.SnapshotSchedules) > 0 {
		return nil
	}
	return s.printf("warning: pool %s has no spec.mirroring.snapshotSchedules, so an image without a schedule of its own is copied only once", name)
}

// checkDaemons warns if the site has no CephRBDMirror.
func (s site) checkDaemons(ctx context.Context) error {
	var list cephv1.CephRBDMirrorList
	if err := s.Client.List(ctx, &list, client.InNamespace(s.namespace)); err != nil {
		return err
	}
	if len(list.Items) > 0 {
		return nil
	}
	return s.printf("warning: this cluster receives nothing until it has a CephRBDMirror")
}

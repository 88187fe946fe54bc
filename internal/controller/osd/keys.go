package osd

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/controller/osd/plan"
	"github.com/castellan-storage/castellan/internal/daemons/rollout"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/cephconf"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// observeKeys finds the OSDs with rotated or rejected keys and plans their Secrets. It asks Ceph only in a
// cluster that may have such OSDs.
func (c *Daemons) observeKeys(ctx context.Context, cl *cephv1.CephCluster, cluster access.Cluster, s *DaemonObserved) error {
	rotation, _, err := cephx.RotationRecord.Read(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return err
	}
	list, err := kube.List(ctx, c.Cache, &corev1.SecretList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": spec.KeyringApp})
	if err != nil {
		return err
	}
	versions := s.keyringVersions(list.Items)
	everRotated := cl.Spec.Security.CephX.Daemon.KeyGeneration > 0
	hasKeyring := func(d plan.Decision) bool {
		name := spec.KeyringName(d.Record.UUID)
		live := s.Deployments[d.ID]
		switch {
		case versions[name] != "", s.KeyRejected[d.ID]:
			return true
		case live == nil:
			return everRotated && s.OSDs[d.ID].Ceph.Booted
		case rollout.Foreign(live): // Rook may rotate a key without updating the disk
			return everRotated || spec.KeyGeneration(live) > 1
		}
		return live.Annotations[names.KeyringAnnotation] == name
	}
	if len(rotation.Verified) == 0 && !slices.ContainsFunc(s.Decisions, hasKeyring) {
		return nil
	}
	keys, err := c.DaemonKeys(ctx, cl, cluster.Recent())
	if err != nil {
		return fmt.Errorf("reading the keys of the OSDs: %w", err)
	}
	users := map[string]auth.Entity{}
	for _, e := range keys.Entities {
		users[e.Name] = e
	}
	s.Keys = map[int]spec.Keys{}
	for _, d := range s.Decisions {
		uuid := d.Record.UUID
		verified := keys.Rotation.Verified
		osd := users[ceph.OSDName(d.ID)]
		lockbox := users[cephconf.Lockbox(uuid)]
		if known := s.OSDs[d.ID].Ceph; known.UUID != uuid || known.Destroyed {
			continue
		}
		needsSecret := hasKeyring(d) || verified.Has(osd.Key) || verified.Has(lockbox.Key)
		if !needsSecret {
			continue
		}
		if osd.Key.IsZero() && s.KeyRejected[d.ID] {
			caps := auth.Caps{"mon": "allow profile osd", "mgr": "allow profile osd", "osd": "allow *"} // as `osd new` sets them
			s.Keyrings.Do = append(s.Keyrings.Do, kit.IfStillPlanned(auth.Create(ceph.OSDName(d.ID), caps, "")))
		}
		k := spec.Keys{Secret: spec.KeyringName(uuid)}
		// If the user was removed from Ceph, the Secret keeps the last good key.
		k.Version = versions[k.Secret]
		if !osd.Key.IsZero() {
			secret := spec.Keyring(s.Cluster, d.ID, uuid, osd.Key, lockbox.Key)
			k.Version = cephx.Version(secret)
			if k.Version != versions[k.Secret] {
				s.Keyrings.Apply = append(s.Keyrings.Apply, secret)
			}
		}
		if verified.Has(osd.Key) && !keys.Rotation.Retired.Has(osd.Key) {
			k.Status = cephv1.CephxStatus{KeyGeneration: keys.Rotation.Generation, KeyCephVersion: keys.Rotation.CephVersion}
		}
		if k.Version != "" {
			s.Keys[d.ID] = k
		}
	}
	return nil
}

// keyRejected reports whether ceph-osd has exited because the mons do not know its user or its key. Only the end of its
// log tells: the key is on its disk, and the exit code is that of any failure. A false match costs a Secret and a new pod.
func keyRejected(p *corev1.Pod) bool {
	for _, s := range p.Status.ContainerStatuses {
		for _, exit := range []*corev1.ContainerStateTerminated{s.State.Terminated, s.LastTerminationState.Terminated} {
			if s.Name == "osd" && exit != nil && strings.Contains(exit.Message, "handle_auth_bad_method") {
				return true
			}
		}
	}
	return false
}

// keyringVersions returns the versions of the Secrets by name, and plans to delete those of former OSDs.
func (s *DaemonObserved) keyringVersions(secrets []corev1.Secret) map[string]string {
	versions := map[string]string{}
	for i := range secrets {
		secret := &secrets[i]
		id, err := strconv.Atoi(secret.Labels["osd"])
		known := s.OSDs[id].Ceph
		ofFormerOSD := known.Destroyed || spec.KeyringName(known.UUID) != secret.Name
		if err == nil && ofFormerOSD {
			s.Keyrings.Delete = append(s.Keyrings.Delete, secret)
		} else {
			versions[secret.Name] = cephx.Version(secret)
		}
	}
	return versions
}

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
func (c *Daemons) observeKeys(ctx context.Context, cl *cephv1.CephCluster, cluster access.Cluster, observed *DaemonObserved) error {
	rotation, _, err := cephx.RotationRecord.Read(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return err
	}
	secrets, err := kube.List(ctx, c.Cache, &corev1.SecretList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": spec.KeyringApp})
	if err != nil {
		return err
	}

	versions := observed.keyringVersions(secrets.Items)
	everRotated := cl.Spec.Security.CephX.Daemon.KeyGeneration > 0
	hasKeyring := func(decision plan.Decision) bool {
		name := spec.KeyringName(decision.Record.UUID)
		live := observed.Deployments[decision.ID]
		switch {
		case versions[name] != "", observed.KeyRejected[decision.ID]:
			return true
		case live == nil:
			return everRotated && observed.OSDs[decision.ID].Ceph.Booted
		case rollout.Foreign(live): // Rook may rotate a key without updating the disk
			return everRotated || spec.KeyGeneration(live) > 1
		}
		return live.Annotations[names.KeyringAnnotation] == name
	}

	if len(rotation.Verified) == 0 && !slices.ContainsFunc(observed.Decisions, hasKeyring) {
		return nil
	}

	keys, err := c.DaemonKeys(ctx, cl, cluster.Recent())
	if err != nil {
		return fmt.Errorf("reading the keys of the OSDs: %w", err)
	}
	users := map[string]auth.Entity{}
	for _, entity := range keys.Entities {
		users[entity.Name] = entity
	}

	observed.Keys = map[int]spec.Keys{}
	for _, decision := range observed.Decisions {
		uuid := decision.Record.UUID
		verified := keys.Rotation.Verified
		osd := users[ceph.OSDName(decision.ID)]
		lockbox := users[cephconf.Lockbox(uuid)]
		if known := observed.OSDs[decision.ID].Ceph; known.UUID != uuid || known.Destroyed {
			continue
		}

		needsSecret := hasKeyring(decision) || verified.Has(osd.Key) || verified.Has(lockbox.Key)
		if !needsSecret {
			continue
		}

		// The OSD cannot log in because its user is missing in Ceph, so the user is created again.
		if osd.Key.IsZero() && observed.KeyRejected[decision.ID] {
			caps := auth.Caps{"mon": "allow profile osd", "mgr": "allow profile osd", "osd": "allow *"} // as `osd new` sets them
			observed.Keyrings.Do = append(observed.Keyrings.Do, kit.IfStillPlanned(auth.Create(ceph.OSDName(decision.ID), caps, "")))
		}

		osdKeys := spec.Keys{Secret: spec.KeyringName(uuid)}
		// If the user was removed from Ceph, the Secret keeps the last good key.
		osdKeys.Version = versions[osdKeys.Secret]
		if !osd.Key.IsZero() {
			secret := spec.Keyring(observed.Cluster, decision.ID, uuid, osd.Key, lockbox.Key)
			osdKeys.Version = cephx.Version(secret)
			if osdKeys.Version != versions[osdKeys.Secret] {
				observed.Keyrings.Apply = append(observed.Keyrings.Apply, secret)
			}
		}

		if verified.Has(osd.Key) && !keys.Rotation.Retired.Has(osd.Key) {
			osdKeys.Status = cephv1.CephxStatus{KeyGeneration: keys.Rotation.Generation, KeyCephVersion: keys.Rotation.CephVersion}
		}

		if osdKeys.Version != "" {
			observed.Keys[decision.ID] = osdKeys
		}
	}
	return nil
}

// keyRejected reports whether ceph-osd has exited because the mons do not know its user or its key. Only the end of its
// log tells: the key is on its disk, and the exit code is that of any failure. A false match costs a Secret and a new pod.
func keyRejected(pod *corev1.Pod) bool {
	for _, status := range pod.Status.ContainerStatuses {
		for _, exit := range []*corev1.ContainerStateTerminated{status.State.Terminated, status.LastTerminationState.Terminated} {
			if status.Name == "osd" && exit != nil && strings.Contains(exit.Message, "handle_auth_bad_method") {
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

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

// planKeyrings sets observed.Keys and observed.Keyrings. An OSD normally logs in with the key on its disk. If that key has been
// rotated, or the mons reject it, the OSD gets its current key from a keyring Secret.
// Ceph is asked only in a cluster that may have such OSDs.
func (c *Daemons) planKeyrings(ctx context.Context, cl *cephv1.CephCluster, cluster access.Cluster, observed *DaemonObserved) error {
	rotation, _, err := cephx.RotationRecord.Read(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return err
	}
	secrets, err := kube.List(ctx, c.Cache, &corev1.SecretList{}, client.InNamespace(cl.Namespace), client.MatchingLabels{"app": spec.KeyringApp})
	if err != nil {
		return err
	}

	versions := observed.pruneKeyrings(secrets.Items)
	everRotated := cl.Spec.Security.CephX.Daemon.KeyGeneration > 0
	diskKeyMayBeStale := func(decision plan.Decision) bool {
		name := spec.KeyringName(decision.Record.UUID)
		live := observed.Deployments[decision.ID]
		switch {
		case versions[name] != "", observed.KeyRejected[decision.ID]: // it has a Secret already, or cannot log in
			return true
		case live == nil: // no Deployment tells whether this OSD existed during a rotation
			return everRotated && observed.OSDs[decision.ID].Ceph.Booted
		case rollout.Foreign(live): // Rook may rotate a key without updating the disk
			return everRotated || spec.KeyGeneration(live) > 1
		}
		return live.Annotations[names.KeyringAnnotation] == name
	}

	if len(rotation.Verified) == 0 && !slices.ContainsFunc(observed.Decisions, diskKeyMayBeStale) {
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
		osdUser := users[ceph.OSDName(decision.ID)]
		lockboxUser := users[cephconf.Lockbox(uuid)]
		if inCeph := observed.OSDs[decision.ID].Ceph; inCeph.UUID != uuid || inCeph.Destroyed {
			continue // the disk does not hold the OSD that has this ID now
		}

		needsSecret := diskKeyMayBeStale(decision) || verified.Has(osdUser.Key) || verified.Has(lockboxUser.Key)
		if !needsSecret {
			continue
		}

		// The OSD cannot log in because its user is missing in Ceph, so the user is created again.
		if osdUser.Key.IsZero() && observed.KeyRejected[decision.ID] {
			caps := auth.Caps{"mon": "allow profile osd", "mgr": "allow profile osd", "osd": "allow *"} // as `osd new` sets them
			observed.Keyrings.Do = append(observed.Keyrings.Do, kit.IfStillPlanned(auth.Create(ceph.OSDName(decision.ID), caps, "")))
		}

		osdKeys := spec.Keys{Secret: spec.KeyringName(uuid)}
		// If the user was removed from Ceph, the Secret keeps the last good key.
		osdKeys.Version = versions[osdKeys.Secret]
		if !osdUser.Key.IsZero() {
			secret := spec.Keyring(observed.Cluster, decision.ID, uuid, osdUser.Key, lockboxUser.Key)
			osdKeys.Version = cephx.Version(secret)
			if osdKeys.Version != versions[osdKeys.Secret] {
				observed.Keyrings.Apply = append(observed.Keyrings.Apply, secret)
			}
		}

		if verified.Has(osdUser.Key) && !keys.Rotation.Retired.Has(osdUser.Key) {
			osdKeys.Status = cephv1.CephxStatus{KeyGeneration: keys.Rotation.Generation, KeyCephVersion: keys.Rotation.CephVersion}
		}

		if osdKeys.Version != "" {
			observed.Keys[decision.ID] = osdKeys
		}
	}
	return nil
}

// keyRejected reports whether ceph-osd has exited because the mons do not know its user or its key. The only evidence is the end
// of its log: the operator cannot read the key on the disk, and the exit code is the same for every failure.
// A false match is harmless, because it only causes a Secret and a new pod.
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

// pruneKeyrings plans to delete the keyring Secrets of former OSDs. It returns the versions of the other Secrets by name.
func (s *DaemonObserved) pruneKeyrings(secrets []corev1.Secret) map[string]string {
	versions := map[string]string{}
	for i := range secrets {
		secret := &secrets[i]
		id, err := strconv.Atoi(secret.Labels["osd"])
		inCeph := s.OSDs[id].Ceph
		ofFormerOSD := inCeph.Destroyed || spec.KeyringName(inCeph.UUID) != secret.Name

		if err == nil && ofFormerOSD {
			s.Keyrings.Delete = append(s.Keyrings.Delete, secret)
		} else {
			versions[secret.Name] = cephx.Version(secret)
		}
	}
	return versions
}

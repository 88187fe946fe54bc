package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	cephmon "github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// This file finds out whether a mounted volume may still depend on a cephx key. A mount keeps the key with which it was made,
// even after the Secret has a new one.

// reconnectSeconds is how long after an election clients may still be looking for a mon.
const reconnectSeconds = 30

// Key is a cephx key that is to be revoked.
type Key struct {
	Entity string
	// Secret is the Secret that delivered the key to the CSI drivers.
	Secret corev1.SecretReference
	// Replaced is when the Secret got a newer key. It is zero if the Secret still has this one.
	Replaced time.Time
	// Provisioner is the key itself if it belongs to a CSI provisioner, and otherwise zero. Such a key mounts nothing, unless
	// a volume names its Secret or a copy of it. Its mon sessions alone prove no use, because the drivers keep idle connections.
	Provisioner ceph.Secret
	// Plugins is the namespace of the CSI pods that log in with the key, or "". It only serves to name a pod in a message.
	Plugins string
}

// MountedWith returns the PersistentVolumes that take their key from a Secret.
func MountedWith(ctx context.Context, live client.Reader, secret corev1.SecretReference) ([]string, error) {
	return Find(ctx, live, func(pv *corev1.PersistentVolume) bool {
		return pv.Spec.CSI != nil && ptr.Equal(pv.Spec.CSI.NodeStageSecretRef, &secret)
	})
}

// KeysInUse returns, by entity, why a mount may depend on a key. A check that fails counts as a use.
// The mons' sessions miss a node that is cut off, and VolumeAttachments miss drivers that do not
// attach, so both are read.
func KeysInUse(ctx context.Context, live client.Reader, commander ceph.Commander, keys ...Key) map[string]string {
	uses := map[string]string{}
	addrsByEntity, sessionErr := sessions(ctx, cephmon.New(commander))

	for _, key := range keys {
		pvs, pvErr := MountedWith(ctx, live, key.Secret)
		attachedVolumes, attachErr := attached(ctx, live, key, pvs)

		// A provisioner's key is unused, whatever sessions it has, if no volume names its Secret and no attached volume has a copy.
		isProvisioner := !key.Provisioner.IsZero()
		if isProvisioner && len(attachedVolumes) == 0 && attachErr == nil {
			attachedVolumes, attachErr = AttachedWith(ctx, live, key.Provisioner)
			allRead := pvErr == nil && attachErr == nil
			mountsNothing := len(pvs) == 0 && len(attachedVolumes) == 0
			if allRead && mountsNothing {
				continue
			}
		}

		// A use that was found is reported even if another check failed.
		addrs := slices.Compact(slices.Sorted(slices.Values(addrsByEntity[key.Entity])))
		err := cmp.Or(sessionErr, pvErr, attachErr)
		switch {
		case len(attachedVolumes) > 0:
			uses[key.Entity] = key.Entity + " may be used by the attached volumes " + kit.Few(attachedVolumes)
		case len(addrs) > 0:
			uses[key.Entity] = key.Entity + " is connected from " + kit.Few(addrs) + pluginAt(ctx, live, key.Plugins, addrs[0])
		case err != nil:
			uses[key.Entity] = fmt.Sprintf("cannot tell whether %s is used: %v", key.Entity, err)
		}
	}
	return uses
}

// pluginAt returns " (pod NAME on NODE)" for the CSI pods with an address, or "" if none is found. Controller pods count too,
// because they log in with a node's key to reclaim space.
func pluginAt(ctx context.Context, live client.Reader, namespace, addr string) string {
	if namespace == "" {
		return ""
	}

	at := client.MatchingFields{"status.podIP": strings.Trim(addr, "[]")}
	list, _ := kube.List(ctx, live, &corev1.PodList{}, client.InNamespace(namespace), at) // it is only a hint
	var names []string
	for i := range list.Items {
		pod := &list.Items[i]
		app := pod.Labels["app"]
		switch {
		case strings.HasSuffix(app, ".csi.ceph.com-nodeplugin"):
			names = append(names, "pod "+pod.Name+" on "+pod.Spec.NodeName)
		case strings.HasSuffix(app, ".csi.ceph.com-ctrlplugin"):
			names = append(names, "controller pod "+pod.Name+" on "+pod.Spec.NodeName)
		}
	}

	if len(names) == 0 {
		return ""
	}
	return " (" + kit.Few(names) + ")"
}

// AttachedWith names the attached volumes whose Secret has a copy of key. It misses those whose Secret
// the operator may not read.
func AttachedWith(ctx context.Context, live client.Reader, key ceph.Secret) (names []string, err error) {
	refs := sets.New[corev1.SecretReference]()
	err = Each(ctx, live, func(pv *corev1.PersistentVolume) {
		if _, ok := Of(pv); ok && pv.Spec.CSI.NodeStageSecretRef != nil {
			refs.Insert(*pv.Spec.CSI.NodeStageSecretRef)
		}
	})
	if err != nil {
		return nil, err
	}

	for ref := range refs {
		var secret corev1.Secret
		_, err := kube.Get(ctx, live, kit.Key{Namespace: ref.Namespace, Name: ref.Name}, &secret)
		if err != nil && !apierrors.IsForbidden(err) {
			return nil, err
		}

		holdsKey := func(field string) bool {
			return key.Equal(ceph.NewSecret(strings.TrimSpace(string(secret.Data[field]))))
		}
		if holdsKey("userKey") || holdsKey("adminKey") {
			pvs, err := MountedWith(ctx, live, ref)
			more, attachErr := attached(ctx, live, Key{Secret: ref}, pvs)
			err = cmp.Or(err, attachErr)
			if err != nil {
				return nil, err
			}
			names = append(names, more...)
		}
	}

	slices.Sort(names)
	return names, nil
}

// sessions returns the addresses of all clients by entity.
func sessions(ctx context.Context, mons cephmon.Client) (map[string][]string, error) {
	// The sessions are complete only if all mons are in the quorum, and the clients have had time to reconnect.
	quorum, err := mons.QuorumStatus(ctx)
	switch {
	case err != nil:
		return nil, err
	case len(quorum.Absent()) > 0:
		return nil, fmt.Errorf("%s is out of quorum", quorum.Absent()[0])
	case quorum.Age < reconnectSeconds:
		return nil, errors.New("clients may be reconnecting after a mon election")
	}

	clients := map[string][]string{}
	for _, name := range quorum.Names {
		list, err := mons.Sessions(ctx, name)
		if err != nil {
			return nil, err
		}
		for _, session := range list {
			clients[session.Entity] = append(clients[session.Entity], strings.TrimSuffix(session.Addr.Addr, ":0"))
		}
	}
	return clients, nil
}

// attached returns "VOLUME on NODE" for each volume in pvs that was attached before the key was replaced, and so may be mounted
// with it. pvs must be sorted, as the result of MountedWith is.
func attached(ctx context.Context, live client.Reader, key Key, pvs []string) (names []string, err error) {
	if len(pvs) == 0 {
		return nil, nil
	}

	err = kube.Each(ctx, live, &storagev1.VolumeAttachmentList{}, func(attachment *storagev1.VolumeAttachment) {
		pv := ptr.Deref(attachment.Spec.Source.PersistentVolumeName, "")
		_, usesSecret := slices.BinarySearch(pvs, pv)
		gotOldKey := key.Replaced.IsZero() || !attachment.CreationTimestamp.After(key.Replaced)
		if usesSecret && gotOldKey {
			names = append(names, pv+" on "+attachment.Spec.NodeName)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("listing VolumeAttachments: %w", err)
	}
	return names, nil
}

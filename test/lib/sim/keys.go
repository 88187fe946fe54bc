package sim

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/node/cephconf"
)

// CheckKeys makes daemons log in when they start, and Step fail if one runs with a revoked key.
func (w *World) CheckKeys() { w.logins = map[types.UID]map[string]string{} }

func (w *World) logIn(ctx context.Context, pods []corev1.Pod) error {
	for i := range pods {
		p := &pods[i]
		if w.logins == nil || !w.up(p) || inMaintenance(p) || slices.Contains([]string{"", "mon", "crashcollector", "exporter"}, p.Labels["ceph_daemon_type"]) {
			continue
		}
		if w.logins[p.UID] == nil {
			found, err := w.keysOf(ctx, p)
			if err != nil {
				return err
			}
			w.logins[p.UID] = found
		}
		for entity, key := range w.logins[p.UID] {
			if entity != identity.AdminUser && entity != cephconf.Lockbox(uuidOf(p)) && !w.Ceph.Login(entity, key) {
				return fmt.Errorf("pod %s runs with a revoked key of %s", p.Name, entity)
			}
		}
	}
	return nil
}

func (w *World) keysOf(ctx context.Context, p *corev1.Pod) (map[string]string, error) {
	found := map[string]string{}
	if p.Labels["ceph_daemon_type"] == "osd" {
		found[daemonOf(p)] = w.Ceph.StoredKey(daemonOf(p))
	}
	for _, v := range p.Spec.Volumes {
		if v.Secret != nil && strings.HasSuffix(v.Secret.SecretName, "-keyring") {
			var s corev1.Secret
			if err := w.c.Get(ctx, client.ObjectKey{Namespace: w.ns, Name: v.Secret.SecretName}, &s); err != nil {
				return nil, err
			}
			maps.Copy(found, cephconf.Keys(string(s.Data["keyring"])))
		}
	}
	return found, nil
}

// newOSDKey returns a key as the node's ceph-authtool would. A cluster that began with aes keys may accept no others.
func (w *World) newOSDKey() (ceph.Secret, error) {
	if cephx.TypeOf(ceph.NewSecret(w.Ceph.Key("client.bootstrap-osd"))) == cephv1.CephxKeyTypeAES {
		return identity.NewKey(rand.Reader, identity.AES, time.Now())
	}
	return identity.NewKey(rand.Reader, identity.AES256K, time.Now())
}

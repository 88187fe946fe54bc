package recovery

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/ceph/config"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/cephx"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/cluster/zones"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	monspec "github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/cephconf"
	"github.com/castellan-storage/castellan/internal/node/wire"
	osdspec "github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// used reports whether an OSD takes part in the rebuild. One that a replacement has stopped is empty or
// dead.
func (r *monRepair) used(d *appsv1.Deployment) bool {
	retired := osdspec.Replacing(d.Annotations) && stopped(d) && !asBefore(d)
	return !retired && !slices.Contains(r.Skip, osdID(d))
}

func (r *monRepair) sources() []*appsv1.Deployment {
	return slices.DeleteFunc(slices.Clone(r.osds), func(d *appsv1.Deployment) bool { return !r.used(d) })
}

// stageRebuilt builds a store from the keys of all OSDs and the maps of the most recent one. Ceph's
// procedure carries the store to each OSD in turn, where it gains only the key and any newer maps.
func (r *monRepair) stageRebuilt(ctx context.Context) error {
	if err := r.hold(ctx, append(slices.Concat(r.others, r.osds), r.kept)...); err != nil {
		return err
	}
	if err := r.recreatePVC(ctx); err != nil {
		return err
	}
	keys, keyrings, err := r.secretKeys(ctx)
	if err != nil {
		return err
	}
	var newest *corev1.Pod
	pods, err := r.enter(ctx, r.addTools, append(r.sources(), r.kept)...)
	if err == nil {
		newest, err = r.inspect(ctx, pods, keys, keyrings)
	}
	if err != nil {
		return fmt.Errorf("%w; list OSDs that are lost for good with --skip-osd", err)
	}
	if err := r.checkNewestMap(ctx, newest); err != nil {
		return err
	}
	r.Progress("  copying the maps of osd.%s, up to epoch %d, and %d keys", newest.Labels["ceph_daemon_id"], r.Epoch, len(keys))
	from, to := io.Pipe()
	g, ctx := errgroup.WithContext(ctx)
	context.AfterFunc(ctx, func() { _ = to.Close() })
	g.Go(func() error { return r.stream(ctx, newest, "export", r.request(), &bytes.Buffer{}, to) })
	g.Go(func() error { return r.stream(ctx, pods[r.kept.Name], "rebuild", r.rebuildRequest(keys), from, nil) })
	return g.Wait()
}

// recreatePVC gives the mon an empty volume if its own was deleted.
func (r *monRepair) recreatePVC(ctx context.Context) error {
	m := monspec.Mon{ID: r.Mon, Claim: r.object.Spec.Mon.ClaimFor(ptr.Deref(r.list.Mons[r.Mon].Place, endpoints.Place{}).Zone)}
	m.Preserve(r.kept)
	if m.Claim == nil {
		return nil
	}
	return client.IgnoreAlreadyExists(r.Client.Create(ctx, monspec.Claim(podspec.Cluster{Namespace: r.namespace, Name: r.object.Name}, m)))
}

// inspect adds the OSDs' keys to keys, and returns the pod of the OSD with the newest map.
func (r *monRepair) inspect(ctx context.Context, pods map[string]*corev1.Pod, keys, keyrings map[string]string) (newest *corev1.Pod, err error) {
	var mu sync.Mutex
	sources := r.sources()
	done := 0
	r.Epoch = 0
	err = cli.Each(sources, func(d *appsv1.Deployment) error {
		var found wire.StoppedOSD
		req := r.request()
		o := recordOf(d)
		if key := r.luksKey(d); key != "" {
			req.Unlock = &wire.Unlock{
				Activate: wire.Activate{ID: o.ID, UUID: o.UUID, FSID: r.identity.FSID, Mode: o.Mode}, Key: key,
				Keyring: keyrings[d.Annotations[names.KeyringAnnotation]],
			}
		}
		if err := r.call(ctx, pods[d.Name], "inspect", req, &found); err != nil {
			return err
		}
		name := ceph.OSDName(osdID(d))
		key := cephconf.Keys(found.Keyring)[name]
		if found.FSID != r.identity.FSID || cephx.TypeOf(ceph.NewSecret(key)) == "" {
			return fmt.Errorf("%s has no key, or its cluster %s is not %s", name, found.FSID, r.identity.FSID)
		}
		mu.Lock()
		defer mu.Unlock()
		if lockbox := cephconf.Keys(found.Keyring)[cephconf.Lockbox(o.UUID)]; cephx.TypeOf(ceph.NewSecret(lockbox)) != "" {
			keys[cephconf.Lockbox(o.UUID)] = lockbox
		}
		keys[name] = key
		if found.Epoch > r.Epoch {
			r.Epoch = found.Epoch
			newest = pods[d.Name]
		}
		done++
		r.Progress("  %s is at epoch %d (%d of %d)", name, found.Epoch, done, len(sources))
		return nil
	})
	if err == nil && newest == nil {
		err = fmt.Errorf("none of the %d OSDs has a map", len(sources))
	}
	return newest, err
}

// checkNewestMap compares the OSDs that take part with the map that the cluster is to continue from.
func (r *monRepair) checkNewestMap(ctx context.Context, newest *corev1.Pod) error {
	var m osd.Map
	if err := r.call(ctx, newest, "osdmap", r.request(), &m); err != nil {
		return err
	}
	uuids := sets.New[string]()
	sites := sets.New[string]()
	layout := zones.Of(&r.object.Spec)
	for _, d := range r.sources() {
		uuids.Insert(recordOf(d).UUID)
		if layout != nil {
			sites.Insert(d.Labels["topology-location-"+layout.Type])
		}
	}
	var missing []string
	for _, o := range m.OSDs {
		if bool(o.Up) && !uuids.Has(o.UUID) && !slices.Contains(r.Skip, o.ID) {
			missing = append(missing, ceph.OSDName(o.ID))
		}
	}
	switch {
	case len(missing) > 0:
		return fmt.Errorf("these OSDs were running and may have newer maps, but their disks were not read: %s; "+
			"bring them back, or list those that are lost for good with --skip-osd", kit.Few(missing))
	case layout != nil && m.StretchMode.Enabled && m.StretchMode.Degraded == 0 && sites.Len() < len(layout.Data):
		return errors.New("the OSDs of only one data zone take part, and the other may have gone on alone; " +
			"Ceph would serve no data without it, so bring its OSDs back")
	}
	return nil
}

// secretKeys returns the cephx keys in the operator's Secrets by entity, and the keyrings by Secret. Other
// Secrets may hold the keys of a peer cluster.
func (r *monRepair) secretKeys(ctx context.Context) (keys, keyrings map[string]string, _ error) {
	var secrets corev1.SecretList
	if err := r.Client.List(ctx, &secrets, client.InNamespace(r.namespace)); err != nil {
		return nil, nil, err
	}
	keys = map[string]string{}
	keyrings = map[string]string{}
	for _, s := range secrets.Items {
		keyrings[s.Name] = string(s.Data["keyring"])
		if s.Type == identity.SecretType && len(s.OwnerReferences) > 0 {
			maps.Copy(keys, cephconf.Keys(string(s.Data["keyring"])))
			keys["client."+string(s.Data["userID"])] = string(s.Data["userKey"])
		}
	}
	// One bad entry would make ceph-monstore-tool skip all keys without failing.
	maps.DeleteFunc(keys, func(name, key string) bool {
		kind, id, _ := strings.Cut(name, ".")
		return id == "" || !slices.Contains([]string{"client", "mgr", "mds", "osd"}, kind) || cephx.TypeOf(ceph.NewSecret(key)) == ""
	})
	keys["mon."] = r.identity.Mon.Reveal()
	keys[r.identity.User] = r.identity.Key.Reveal()
	return keys, keyrings, nil
}

// noAccess is a client's mon cap until the operator sets the real ones. Ceph requires some cap.
const noAccess = "allow command fsid"

func (r *monRepair) caps(entity string) auth.Caps {
	switch kind, _, _ := strings.Cut(entity, "."); {
	case entity == r.identity.User:
		return auth.Caps{"mon": "allow *", "mgr": "allow *", "osd": "allow *", "mds": "allow *"}
	case kind == "mon":
		return auth.Caps{"mon": "allow *"}
	case kind == "mgr":
		return auth.Caps{"mon": "allow profile mgr", "osd": "allow *", "mds": "allow *"}
	case kind == "osd":
		return auth.Caps{"mon": "allow profile osd", "mgr": "allow profile osd", "osd": "allow *"}
	case kind == "mds":
		return auth.Caps{"mon": "allow profile mds", "mgr": "allow profile mds", "osd": "allow *", "mds": "allow"}
	}
	return auth.Caps{"mon": noAccess}
}

func (r *monRepair) rebuildRequest(keys map[string]string) wire.MonStore {
	req := r.request()
	allowed := sets.New[string]()
	service := cephv1.CephxKeyTypeAES256K
	var keyring strings.Builder
	for _, name := range slices.Sorted(maps.Keys(keys)) {
		e := auth.Entity{Name: name, Key: ceph.NewSecret(keys[name]), Caps: r.caps(name)}
		keyring.WriteString(e.Keyring().Reveal())
		if name == "mon." {
			req.MonKeyring = e.Keyring().Reveal()
		}
		cipher := cephx.TypeOf(e.Key)
		allowed.Insert(string(cipher))
		if cipher == cephv1.CephxKeyTypeAES && !strings.HasPrefix(name, "client.") {
			service = cipher // that daemon's Ceph may know no other
		}
	}
	for name, saved := range r.backupUsers() {
		if cipher := cephx.TypeOf(ceph.NewSecret(cephconf.Keys(saved)[name])); cipher != "" && keys[name] == "" {
			allowed.Insert(string(cipher))
		}
	}
	req.Keyring = keyring.String()
	req.Ciphers = []string{
		"--auth-allowed-ciphers=" + strings.Join(sets.List(allowed), ","),
		"--auth-service-cipher=" + string(service),
		"--auth-preferred-cipher=" + string(service),
	}
	return req
}

// restart deletes the daemons' pods whose app label matches. A process that knew the old store would
// ignore the new maps, whose epochs are lower.
func (r *monRepair) restart(ctx context.Context, match func(app string) bool) error {
	pods, err := r.Pods(ctx, r.namespace, client.MatchingLabels{names.ClusterLabel: r.namespace}, client.HasLabels{"pod-template-hash"})
	if err != nil {
		return err
	}
	return cli.Each(pods, func(pod corev1.Pod) error {
		if !match(pod.Labels["app"]) {
			return nil
		}
		// It cannot reach the OSDs, so it has nothing to finish.
		return client.IgnoreNotFound(r.Client.Delete(ctx, &pod, client.GracePeriodSeconds(1)))
	})
}

func mgrOrMDS(app string) bool { return app == names.Mgr.App() || app == names.MDS.App() }

func (r *monRepair) startOSDs(ctx context.Context) error {
	if r.Backup != nil {
		if err := r.restoreBackup(ctx); err != nil {
			return err
		}
	}
	// Daemons read these only when they start, which is before the operator restores the settings.
	if n := network.Effective(r.object); n.IsHost() {
		public, private := network.Links(n, r.namespace)
		for name, ranges := range map[string][]string{"public_network": public.Ranges, "cluster_network": private.Ranges} {
			if len(ranges) == 0 {
				continue
			}
			if err := config.Set("global", name, strings.Join(ranges, ","), false).Do(ctx, r.ceph); err != nil {
				return err
			}
		}
	}
	if err := r.restart(ctx, mgrOrMDS); err != nil {
		return err
	}
	if err := r.release(ctx, r.used, r.osds...); err != nil {
		return err
	}
	return r.Await(ctx, func(ctx context.Context) (string, error) {
		m, err := osd.New(r.ceph).Dump(ctx)
		if err != nil {
			return "the OSD map: " + err.Error(), nil
		}
		var down, missing []string
		started := sets.New(deploymentNames(r.sources())...)
		for _, o := range m.OSDs {
			switch {
			case o.Destroyed():
			case !started.Has(osdspec.Name(o.ID)):
				missing = append(missing, ceph.OSDName(o.ID))
			case !bool(o.Up) || o.UpFrom <= r.Epoch: // the map dates from before the outage
				down = append(down, ceph.OSDName(o.ID))
			}
		}
		if len(missing) > 0 {
			r.note("Replace or remove the OSDs that took no part: %s.", kit.Few(missing))
		}
		return pending("OSDs to boot", down), nil
	})
}

// capsTimeout is how long the operator gets to restore the clients' caps. A Secret may belong to a user
// that it no longer manages.
const capsTimeout = 2 * time.Minute

// restartClients restarts gateways and the like once they have their caps, which Ceph reads at login.
func (r *monRepair) restartClients(ctx context.Context) error {
	deadline := r.Now().Add(min(capsTimeout, cmp.Or(r.Timeout/2, capsTimeout)))
	if err := r.Await(ctx, func(ctx context.Context) (string, error) {
		users, err := auth.New(r.ceph).List(ctx)
		if err != nil {
			return "Ceph's users: " + err.Error(), nil
		}
		var left []string
		for _, u := range users {
			if u.Caps["mon"] == noAccess {
				left = append(left, u.Name)
			}
		}
		if len(left) > 0 && r.Now().After(deadline) {
			r.note("These users have no caps yet; check their resources, and then restart their pods: %s.", kit.Few(left))
			return "", nil
		}
		return pending("the operator to restore caps", left), nil
	}); err != nil {
		return err
	}
	return r.restart(ctx, func(app string) bool { return !mgrOrMDS(app) && app != monspec.App && app != osdspec.App })
}

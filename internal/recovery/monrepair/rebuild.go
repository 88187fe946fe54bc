package monrepair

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
	"github.com/castellan-storage/castellan/internal/recovery"
	"github.com/castellan-storage/castellan/internal/recovery/maintenance"
)

// takesPart reports whether the rebuild reads an OSD's disk and starts the OSD afterwards. It does neither for an OSD that the
// user has skipped, or that the operator has stopped to replace it: that disk is empty or dead.
func (r *Repair) takesPart(d *appsv1.Deployment) bool {
	stoppedByReplacement := osdspec.Replacing(d.Annotations) && recovery.Stopped(d) && !maintenance.RanUntilPaused(d)
	skipped := slices.Contains(r.Skip, recovery.OSDID(d))
	return !stoppedByReplacement && !skipped
}

// sourceOSDs returns the OSDs that take part in the rebuild.
func (r *Repair) sourceOSDs() []*appsv1.Deployment {
	return slices.DeleteFunc(slices.Clone(r.osds), func(d *appsv1.Deployment) bool { return !r.takesPart(d) })
}

// stageRebuilt builds a mon store from the keys of all OSDs and the maps of the most recent one. Ceph's documented procedure
// instead carries the store to each OSD in turn. The result is the same, because each OSD adds only its key and any newer maps.
func (r *Repair) stageRebuilt(ctx context.Context) error {
	const skipHint = "list OSDs that are lost for good with --skip osd.ID"

	// An OSD's store can be opened only while the OSD is stopped.
	all := append(slices.Concat(r.otherMons, r.osds), r.keptMon)
	if err := maintenance.Pause(ctx, r.Cluster, all...); err != nil {
		return err
	}

	if err := r.recreatePVC(ctx); err != nil {
		return err
	}

	keys, keyrings, err := r.secretKeys(ctx)
	if err != nil {
		return err
	}

	pods, err := maintenance.StartPods(ctx, r.Cluster, r.addTools, append(r.sourceOSDs(), r.keptMon)...)
	if err != nil {
		return fmt.Errorf("%w; %s", err, skipHint)
	}

	found, err := r.inspectOSDs(ctx, pods, keyrings)
	if err != nil {
		return fmt.Errorf("%w; %s", err, skipHint)
	}

	// The keys on the disks take precedence over those in the Secrets.
	maps.Copy(keys, found.cephxKeys)
	r.Epoch = found.newestEpoch

	// The rebuilt mon continues from the newest map that was found, so no OSD that may have a newer one must be missing.
	if err := r.checkNewestMap(ctx, found.newestPod); err != nil {
		return err
	}

	r.Progress("  copying the maps of osd.%s, up to epoch %d, and %d keys", found.newestPod.Labels["ceph_daemon_id"], r.Epoch, len(keys))
	return r.buildStore(ctx, found.newestPod, pods[r.keptMon.Name], keys)
}

// buildStore pipes the maps from an OSD's maintenance pod to the mon's, which builds a store of them and the cephx keys.
func (r *Repair) buildStore(ctx context.Context, osdPod, monPod *corev1.Pod, keys map[string]string) error {
	reader, writer := io.Pipe()
	group, ctx := errgroup.WithContext(ctx)
	context.AfterFunc(ctx, func() { _ = writer.Close() })
	group.Go(func() error { return r.stream(ctx, osdPod, "export", r.storeRequest(), &bytes.Buffer{}, writer) })
	group.Go(func() error { return r.stream(ctx, monPod, "rebuild", r.rebuildRequest(keys), reader, nil) })
	return group.Wait()
}

// recreatePVC gives the mon an empty volume if its own was deleted.
func (r *Repair) recreatePVC(ctx context.Context) error {
	zone := ptr.Deref(r.monList.Mons[r.Mon].Place, endpoints.Place{}).Zone
	keptMon := monspec.Mon{ID: r.Mon, Claim: r.Object.Spec.Mon.ClaimFor(zone)}
	keptMon.Preserve(r.keptMon)
	if keptMon.Claim == nil {
		return nil
	}
	return client.IgnoreAlreadyExists(r.Client.Create(ctx, monspec.Claim(podspec.Cluster{Namespace: r.Namespace, Name: r.Object.Name}, keptMon)))
}

// osdFindings is what a rebuild has read from the OSDs' disks.
type osdFindings struct {
	// cephxKeys has the keys of the OSDs and their lockboxes, by entity.
	cephxKeys map[string]string
	// newestEpoch is that of the newest OSD map, and newestPod the maintenance pod of an OSD that has it.
	newestEpoch int
	newestPod   *corev1.Pod
}

// inspectOSDs reads the OSDs that take part. pods are keyed by Deployment, and keyrings by Secret.
func (r *Repair) inspectOSDs(ctx context.Context, pods map[string]*corev1.Pod, keyrings map[string]string) (osdFindings, error) {
	var mu sync.Mutex
	sources := r.sourceOSDs()
	found := osdFindings{cephxKeys: map[string]string{}}
	done := 0
	err := cli.Each(sources, func(daemon *appsv1.Deployment) error {
		cephxKeys, epoch, err := r.inspectOSD(ctx, daemon, pods[daemon.Name], keyrings[daemon.Annotations[names.KeyringAnnotation]])
		if err != nil {
			return err
		}

		mu.Lock()
		defer mu.Unlock()
		maps.Copy(found.cephxKeys, cephxKeys)
		if epoch > found.newestEpoch {
			found.newestEpoch = epoch
			found.newestPod = pods[daemon.Name]
		}

		done++
		r.Progress("  %s is at epoch %d (%d of %d)", ceph.OSDName(recovery.OSDID(daemon)), epoch, done, len(sources))
		return nil
	})

	if err != nil {
		return osdFindings{}, err
	}

	if found.newestPod == nil {
		return osdFindings{}, fmt.Errorf("none of the %d OSDs has a map", len(sources))
	}
	return found, nil
}

// inspectOSD returns the cephx keys on one OSD's disk, by entity, and the epoch of its newest map.
func (r *Repair) inspectOSD(ctx context.Context, daemon *appsv1.Deployment, pod *corev1.Pod, keyring string) (map[string]string, int, error) {
	req := r.storeRequest()
	record := recordOf(daemon)

	// No mon can hand out the dm-crypt key, so the maintenance pod unlocks the disk with the key from the backup.
	if luksKey := r.luksKey(daemon); luksKey != "" {
		req.Unlock = &wire.Unlock{
			ID: record.ID, UUID: record.UUID, FSID: r.identity.FSID, Mode: record.Mode,
			Key:     luksKey,
			Keyring: keyring,
		}
	}

	var disk wire.StoppedOSD
	if err := r.call(ctx, pod, "inspect", req, &disk); err != nil {
		return nil, 0, err
	}

	// A disk of another cluster must contribute neither a key nor a map.
	onDisk := cephconf.Keys(disk.Keyring)
	name := ceph.OSDName(recovery.OSDID(daemon))
	if disk.FSID != r.identity.FSID || !isCephxKey(onDisk[name]) {
		return nil, 0, fmt.Errorf("%s has no key, or its cluster %s is not %s", name, disk.FSID, r.identity.FSID)
	}

	cephxKeys := map[string]string{name: onDisk[name]}
	if lockbox := cephconf.Lockbox(record.UUID); isCephxKey(onDisk[lockbox]) {
		cephxKeys[lockbox] = onDisk[lockbox]
	}
	return cephxKeys, disk.Epoch, nil
}

func isCephxKey(key string) bool { return cephx.TypeOf(ceph.NewSecret(key)) != "" }

// checkNewestMap compares the OSDs that take part with the map that the cluster is to continue from.
func (r *Repair) checkNewestMap(ctx context.Context, newest *corev1.Pod) error {
	var osdMap osd.Map
	if err := r.call(ctx, newest, "osdmap", r.storeRequest(), &osdMap); err != nil {
		return err
	}

	uuids := sets.New[string]()
	sites := sets.New[string]()
	layout := zones.Of(&r.Object.Spec)
	for _, daemon := range r.sourceOSDs() {
		uuids.Insert(recordOf(daemon).UUID)
		if layout != nil {
			sites.Insert(daemon.Labels["topology-location-"+layout.Type])
		}
	}

	// An OSD that was up in this map may have received later ones. The rebuilt mon would issue their epochs again with other content.
	var missing []string
	for _, o := range osdMap.OSDs {
		if bool(o.Up) && !uuids.Has(o.UUID) && !slices.Contains(r.Skip, o.ID) {
			missing = append(missing, ceph.OSDName(o.ID))
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("these OSDs were running and may have newer maps, but their disks were not read: %s; "+
			"bring them back, or list those that are lost for good with --skip osd.ID", kit.Few(missing))
	}

	// In stretch mode, either zone can go on without the other, and the maps of the zone that was left behind do not show that.
	needsBothZones := layout != nil && osdMap.StretchMode.Enabled && osdMap.StretchMode.Degraded == 0
	if needsBothZones && sites.Len() < len(layout.Data) {
		return errors.New("the OSDs of only one data zone take part, and the other may have gone on alone; " +
			"Ceph would serve no data without it, so bring its OSDs back")
	}
	return nil
}

// secretKeys returns the cephx keys in the operator's Secrets by entity, and the keyrings of all Secrets by their name. The keys
// of other Secrets are left out, because they may be those of a peer cluster.
func (r *Repair) secretKeys(ctx context.Context) (keys, keyrings map[string]string, _ error) {
	var secrets corev1.SecretList
	if err := r.Client.List(ctx, &secrets, client.InNamespace(r.Namespace)); err != nil {
		return nil, nil, err
	}

	keys = map[string]string{}
	keyrings = map[string]string{}
	for _, secret := range secrets.Items {
		keyrings[secret.Name] = string(secret.Data["keyring"])
		if secret.Type == identity.SecretType && len(secret.OwnerReferences) > 0 {
			maps.Copy(keys, cephconf.Keys(string(secret.Data["keyring"])))
			keys["client."+string(secret.Data["userID"])] = string(secret.Data["userKey"])
		}
	}

	// One bad entry would make ceph-monstore-tool skip all keys without failing.
	maps.DeleteFunc(keys, func(name, key string) bool {
		kind, id, _ := strings.Cut(name, ".")
		validName := id != "" && slices.Contains([]string{"client", "mgr", "mds", "osd"}, kind)
		return !validName || !isCephxKey(key)
	})

	// The identity has the last word, because the operator and the mon log in with its keys.
	keys["mon."] = r.identity.Mon.Reveal()
	keys[r.identity.User] = r.identity.Key.Reveal()
	return keys, keyrings, nil
}

// noAccess is a client's mon cap until the operator sets the real ones. Ceph requires some cap.
const noAccess = "allow command fsid"

// caps returns the caps of an entity in the rebuilt store.
func (r *Repair) caps(entity string) auth.Caps {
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

// rebuildRequest returns the request for a store with these cephx keys, by entity, and the ciphers that they need.
func (r *Repair) rebuildRequest(keys map[string]string) wire.MonStore {
	req := r.storeRequest()
	allowedCiphers := sets.New[string]()
	serviceCipher := cephv1.CephxKeyTypeAES256K

	var keyring strings.Builder
	for _, name := range slices.Sorted(maps.Keys(keys)) {
		entity := auth.Entity{Name: name, Key: ceph.NewSecret(keys[name]), Caps: r.caps(name)}
		keyring.WriteString(entity.Keyring().Reveal())
		if name == "mon." {
			req.MonKeyring = entity.Keyring().Reveal()
		}

		// The mon must allow the cipher of every key. Service tickets fall back to AES if any daemon has such a key.
		cipher := cephx.TypeOf(entity.Key)
		allowedCiphers.Insert(string(cipher))
		if cipher == cephv1.CephxKeyTypeAES && !strings.HasPrefix(name, "client.") {
			serviceCipher = cipher // that daemon's Ceph may know no other
		}
	}

	// restoreUsers later imports the users that only the backup has, so the mon must allow their ciphers too.
	for name, saved := range r.backupUsers() {
		cipher := cephx.TypeOf(ceph.NewSecret(cephconf.Keys(saved)[name]))
		onlyInBackup := keys[name] == ""
		if onlyInBackup && cipher != "" {
			allowedCiphers.Insert(string(cipher))
		}
	}

	req.Keyring = keyring.String()
	req.Ciphers = []string{
		"--auth-allowed-ciphers=" + strings.Join(sets.List(allowedCiphers), ","),
		"--auth-service-cipher=" + string(serviceCipher),
		"--auth-preferred-cipher=" + string(serviceCipher),
	}

	return req
}

// restartPods deletes the daemons' pods whose app label matches. A process that knew the old store would
// ignore the new maps, whose epochs are lower.
func (r *Repair) restartPods(ctx context.Context, match func(app string) bool) error {
	pods, err := r.Pods(ctx, r.Namespace, client.MatchingLabels{names.ClusterLabel: r.Namespace}, client.HasLabels{"pod-template-hash"})
	if err != nil {
		return err
	}
	return cli.Each(pods, func(pod corev1.Pod) error {
		if !match(pod.Labels["app"]) {
			return nil
		}
		// The daemon cannot reach the OSDs, so a longer grace period would let it finish nothing.
		return client.IgnoreNotFound(r.Client.Delete(ctx, &pod, client.GracePeriodSeconds(1)))
	})
}

func mgrOrMDS(app string) bool { return app == names.Mgr.App() || app == names.MDS.App() }

// restoreSettingsAndStartOSDs follows the first start of the rebuilt mon. It also restarts the mgrs and MDSs.
func (r *Repair) restoreSettingsAndStartOSDs(ctx context.Context) error {
	// The users and settings come first, because the daemons read them when they start. An encrypted OSD also needs its dm-crypt key.
	if r.Backup != nil {
		if err := r.restoreBackup(ctx); err != nil {
			return err
		}
	}

	if err := r.restoreNetworkSettings(ctx); err != nil {
		return err
	}

	if err := r.restartPods(ctx, mgrOrMDS); err != nil {
		return err
	}

	if err := maintenance.Resume(ctx, r.Cluster, r.takesPart, r.osds...); err != nil {
		return err
	}
	if err := r.awaitOSDsUp(ctx); err != nil {
		return err
	}
	return r.unsetNoOut(ctx)
}

// unsetNoOut clears the cluster's noout flag, as `cluster stop` leaves it. The flag has survived in the OSDs' maps, but the
// operator's record of having set it was in the lost store, so nobody would ever clear it.
func (r *Repair) unsetNoOut(ctx context.Context) error {
	osdMap, err := osd.New(r.ceph).Dump(ctx)
	if err != nil || !slices.Contains(osdMap.FlagsSet, "noout") {
		return err
	}
	r.Notes.Add("The flag noout was set, and has been cleared. Set it again if you had set it by hand.")
	return osd.UnsetFlag("noout").Do(ctx, r.ceph)
}

// restoreNetworkSettings sets public_network and cluster_network for a cluster on the host network. The operator would restore
// them too late, because the daemons read them only when they start.
func (r *Repair) restoreNetworkSettings(ctx context.Context) error {
	networkSpec := network.Effective(r.Object)
	if !networkSpec.IsHost() {
		return nil
	}

	public, private := network.Links(networkSpec, r.Namespace)
	for name, ranges := range map[string][]string{"public_network": public.Ranges, "cluster_network": private.Ranges} {
		if len(ranges) == 0 {
			continue
		}
		if err := config.Set("global", name, strings.Join(ranges, ","), false).Do(ctx, r.ceph); err != nil {
			return err
		}
	}
	return nil
}

// awaitOSDsUp waits until the OSDs that take part have booted, and tells the user about the others.
func (r *Repair) awaitOSDsUp(ctx context.Context) error {
	return r.Await(ctx, func(ctx context.Context) (string, error) {
		osdMap, err := osd.New(r.ceph).Dump(ctx)
		if err != nil {
			return "the OSD map: " + err.Error(), nil
		}

		var down, missing []string
		started := sets.New(recovery.DeploymentNames(r.sourceOSDs())...)
		for _, entry := range osdMap.OSDs {
			if entry.Destroyed() {
				continue
			}

			// The map of r.Epoch dates from before the outage, so an OSD that was up in it may not run now.
			booted := bool(entry.Up) && entry.UpFrom > r.Epoch
			switch {
			case !started.Has(osdspec.Name(entry.ID)):
				missing = append(missing, ceph.OSDName(entry.ID))
			case !booted:
				down = append(down, ceph.OSDName(entry.ID))
			}
		}

		if len(missing) > 0 {
			r.Notes.Add("Replace or remove the OSDs that took no part: %s.", kit.Few(missing))
		}
		return recovery.Pending("OSDs to boot", down), nil
	})
}

// capsTimeout is how long the operator gets to restore the clients' caps. A Secret may belong to a user
// that it no longer manages.
const capsTimeout = 2 * time.Minute

// restartClients restarts gateways and the like once they have their caps, which Ceph reads at login.
func (r *Repair) restartClients(ctx context.Context) error {
	if err := r.awaitCaps(ctx); err != nil {
		return err
	}
	return r.restartPods(ctx, func(app string) bool { return !mgrOrMDS(app) && app != monspec.App && app != osdspec.App })
}

// awaitCaps waits until the operator has replaced noAccess for every user, but at most for capsTimeout.
func (r *Repair) awaitCaps(ctx context.Context) error {
	deadline := r.Now().Add(min(capsTimeout, cmp.Or(r.Timeout/2, capsTimeout)))
	return r.Await(ctx, func(ctx context.Context) (string, error) {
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
			r.Notes.Add("These users have no caps yet; check their resources, and then restart their pods: %s.", kit.Few(left))
			return "", nil
		}
		return recovery.Pending("the operator to restore caps", left), nil
	})
}

package backup

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube/fieldpath"
	"github.com/castellan-storage/castellan/internal/node/cephconf"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
)

// facets are the parts of a backup that Outdated compares, because a restore depends on them. what names a part for the user, and
// of returns its items as values by name. Only the names may be shown, because a value may be a secret key.
var facets = []struct {
	what string
	of   func(*Archive) map[string]string
}{
	{"cephx keys", cephxKeys},
	{"encryption keys of OSDs", encryptionKeys},
	{"mons", monAddresses},
	{"OSDs", osdUUIDs},
	{"pools and filesystems", poolIDs},
	{"volumes", func(a *Archive) map[string]string { return a.volumesOfKind("PersistentVolume") }},
	{"buckets", func(a *Archive) map[string]string { return a.volumesOfKind("ObjectBucket") }},
	{"resources", resourceSpecs},
}

// Outdated describes what is new or different in now, a later backup of the same cluster. It ignores what was removed,
// since a restore would not lose that. The descriptions contain no secret key.
func (a *Archive) Outdated(now *Archive) (problems []string) {
	for _, facet := range facets {
		saved := facet.of(a)
		current := facet.of(now)
		changed := slices.DeleteFunc(slices.Sorted(maps.Keys(current)), func(name string) bool {
			value, ok := saved[name]
			return ok && value == current[name]
		})
		if len(changed) > 0 {
			problems = append(problems, fmt.Sprintf("%s that are new or changed: %s", facet.what, kit.Few(changed)))
		}
	}
	return problems
}

func cephxKeys(a *Archive) map[string]string {
	keys := cephconf.Keys(a.Auth)
	for entity, next := range a.PendingKeys {
		keys[entity] += next
	}
	if secret := a.Find("Secret", a.Namespace, identity.Secret); secret != nil {
		keys["mon."] = secretValue(secret, "mon-secret")
	}
	return keys
}

func encryptionKeys(archive *Archive) map[string]string {
	keys := map[string]string{}
	for name, key := range archive.ConfigKeys {
		if strings.HasPrefix(name, "dm-crypt/") {
			keys[name] = string(key)
		}
	}
	for _, secret := range archive.OfKind("Secret") {
		if strings.HasPrefix(secret.GetName(), osdkey.SecretName("")) {
			for _, field := range []string{osdkey.KeyField, osdkey.NextField, osdkey.RecordField} {
				keys[idOf(secret).String()] += fieldpath.String(secret, "data", field)
			}
		}
	}
	return keys
}

func monAddresses(a *Archive) map[string]string {
	addresses := map[string]string{}
	for _, m := range a.MonMap.Mons {
		addresses["mon."+m.Name] = m.PublicAddrs.String()
	}
	return addresses
}

func osdUUIDs(a *Archive) map[string]string {
	uuids := map[string]string{}
	for _, o := range a.OSDMap.OSDs {
		if !o.Destroyed() {
			uuids[ceph.OSDName(o.ID)] = o.UUID
		}
	}
	return uuids
}

func poolIDs(a *Archive) map[string]string {
	ids := map[string]string{}
	for _, p := range a.OSDMap.Pools {
		ids[p.Name] = strconv.Itoa(p.ID)
	}
	for _, f := range a.FSMap.Filesystems {
		ids["filesystem "+f.MDSMap.FSName] = fmt.Sprint(f.ID, f.MDSMap.MaxMDS, f.MDSMap.DataPools)
	}
	return ids
}

// volumesOfKind maps the name of each PersistentVolume or ObjectBucket to its volume handle and reclaim policy.
func (a *Archive) volumesOfKind(kind string) map[string]string {
	values := map[string]string{}
	for _, obj := range a.OfKind(kind) {
		name := obj.GetName()
		if claim := referenceAt(obj, "", "claimRef"); claim.name != "" {
			name += " (" + claim.namespace + "/" + claim.name + ")"
		}
		values[name] = fieldpath.String(obj, "spec", "csi", "volumeHandle") + " " + fieldpath.String(obj, "spec", "persistentVolumeReclaimPolicy")
	}
	return values
}

// resourceSpecs returns the specs of the ceph.rook.io resources in the cluster's namespace.
func resourceSpecs(a *Archive) map[string]string {
	specs := map[string]string{}
	for _, u := range a.Objects {
		if u.GroupVersionKind().Group == cephv1.SchemeGroupVersion.Group && u.GetNamespace() == a.Namespace {
			specs[u.GetKind()+" "+u.GetName()] = fmt.Sprint(u.Object["spec"]) // which sorts the keys of maps
		}
	}
	return specs
}

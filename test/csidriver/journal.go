package main

import (
	"errors"
	"syscall"

	"github.com/ceph/go-ceph/rados"
)

// Keys of a journal entry.
const (
	keyImageName       = "csi.imagename"
	keyImageID         = "csi.imageid"
	keyOwner           = "csi.volume.owner"
	keySource          = "csi.source"
	keyBackingSnapshot = "csi.volume.backingsnapshotid"
)

// The parameters that the sidecars add with --extra-create-metadata. ceph-csi copies them to the metadata of what it creates.
var (
	volumeKeys   = []string{keyNamespace, "csi.storage.k8s.io/pvc/name", "csi.storage.k8s.io/pv/name"}
	snapshotKeys = []string{
		"csi.storage.k8s.io/volumesnapshot/namespace", "csi.storage.k8s.io/volumesnapshot/name", "csi.storage.k8s.io/volumesnapshotcontent/name",
	}
)

const keyNamespace = "csi.storage.k8s.io/pvc/namespace"

// journal is ceph-csi's record of its volumes and snapshots. Each has an entry, which is an object, and a key
// in a directory object that is never removed.
type journal struct{ *rados.IOContext }

// journalNames returns the directory, the prefix of its keys and of the entries, and the key of the request's name.
func (h handle) journalNames() (directory, prefix, requestKey string) {
	if h.prefix == snapshotPrefix {
		return "csi.snaps.default", "csi.snap.", "csi.snapname"
	}
	return "csi.volumes.default", "csi.volume.", "csi.volname"
}

// add records h under the name of its request, with more keys. It omits the empty ones.
func (j journal) add(h handle, request string, more map[string]string) error {
	directory, prefix, requestKey := h.journalNames()
	entry := map[string][]byte{requestKey: []byte(request), keyImageName: []byte(h.name())}
	for key, value := range more {
		if value != "" {
			entry[key] = []byte(value)
		}
	}
	if err := j.SetOmap(prefix+h.uuid, entry); err != nil {
		return err
	}
	return j.SetOmap(directory, map[string][]byte{prefix + request: []byte(h.uuid)})
}

// keys returns an object's omap, which is empty if the object does not exist.
func (j journal) keys(object string) (map[string][]byte, error) {
	const pageSize = 100
	keys, err := j.GetAllOmapValues(object, "", "", pageSize)
	return keys, ignore(err, rados.ErrNotFound)
}

// value returns a key of h's entry, or "".
func (j journal) value(h handle, key string) (string, error) {
	_, prefix, _ := h.journalNames()
	entry, err := j.keys(prefix + h.uuid)
	return string(entry[key]), err
}

func (j journal) remove(h handle) error {
	directory, prefix, requestKey := h.journalNames()
	request, err := j.value(h, requestKey)
	if err == nil {
		err = ignore(j.RmOmapKeys(directory, []string{prefix + request}), rados.ErrNotFound)
	}
	if err != nil {
		return err
	}
	return ignoreErrno(j.Delete(prefix+h.uuid), syscall.ENOENT)
}

// tracker names the object that lists what keeps a CephFS snapshot: the volumes that it backs, and its own
// VolumeSnapshot. It exists only once the snapshot has backed a volume. The names are ceph-csi's, the content is not.
func tracker(snapshot handle) string { return "rt-backingsnapshot-" + snapshot.String() }

// hold records that a volume is served from a snapshot.
func (j journal) hold(snapshot, volume handle) error {
	users, err := j.keys(tracker(snapshot))
	if err != nil {
		return err
	}
	if len(users) == 0 {
		users[snapshot.String()] = []byte{1}
	}
	users[volume.String()] = []byte{1}
	return j.SetOmap(tracker(snapshot), users)
}

// release drops one user of a snapshot, and calls remove if that is the last.
func (j journal) release(snapshot, user handle, remove func() error) error {
	users, err := j.keys(tracker(snapshot))
	_, holds := users[user.String()]
	switch delete(users, user.String()); {
	case err != nil:
		return err
	case len(users) > 0:
		return j.RmOmapKeys(tracker(snapshot), []string{user.String()})
	case !holds && user != snapshot: // a retry, or a creation that failed early
		return nil
	}
	if err := remove(); err != nil {
		return err
	}
	return errors.Join(j.remove(snapshot), ignoreErrno(j.Delete(tracker(snapshot)), syscall.ENOENT))
}

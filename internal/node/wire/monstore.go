package wire

// MonStore asks castellan-node mon-store to replace a mon's store. It travels on standard input.
type MonStore struct {
	ID, FSID string
	// Stamp is the start of the repair in Unix milliseconds, and names its directories.
	Stamp int64
	// Addrs is the address vector that the mon is to have.
	Addrs string

	// The remaining fields are for a rebuild of the store from the OSDs.

	// Keyring holds the keys of all Ceph users, and MonKeyring only the key of "mon.". Both are secret.
	Keyring, MonKeyring string
	// Ciphers are the monmaptool flags that set the cephx ciphers. They are ignored if monmaptool has no such flags.
	Ciphers []string
	// Ranks are the MDS ranks of the recovered filesystems, by fscid.
	Ranks map[int64]Ranks
	// Unlock is set if the OSD to inspect must first be activated without the mons.
	Unlock *Unlock
}

// Ranks counts a filesystem's MDS ranks. The active ranks are numbered from 0. The stopped ranks have the following
// numbers, and keep their tables.
type Ranks struct {
	Active  int `json:"active"`
	Stopped int `json:"stopped,omitempty"`
}

// Unlock names an encrypted host OSD. Its dm-crypt Key and the Keyring with any rotated keys are secret.
type Unlock struct {
	Activate
	Key, Keyring string
}

// StoppedOSD is what a rebuild needs from each OSD. The names are those of the OSD's superblock.
type StoppedOSD struct {
	FSID string `json:"cluster_fsid"`
	// Epoch is the epoch of the OSD's newest OSD map.
	Epoch int `json:"current_epoch"`
	// Keyring is a secret. After an Unlock, it also has the key of the lockbox.
	Keyring string `json:"keyring"`
}

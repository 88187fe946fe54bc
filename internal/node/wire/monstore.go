package wire

// MonStore asks castellan-node mon-store to replace a mon's store. It travels on standard input.
type MonStore struct {
	ID, FSID string
	// Stamp is the start of the repair in Unix milliseconds, and names its directories.
	Stamp int64
	// Addrs is the address vector that the mon is to have.
	Addrs string
	// The remaining fields are for a rebuild. Keyring holds all users and MonKeyring only "mon."; both are
	// secret. Ciphers are flags for a monmaptool that has them.
	Keyring, MonKeyring string
	Ciphers             []string
	// Ranks are those of the recovered filesystems, by fscid.
	Ranks map[int64]Ranks
	// Unlock is set if the OSD to inspect must first be activated without the mons.
	Unlock *Unlock
}

// Ranks counts a filesystem's MDS ranks. Stopped ones follow the active ones, and keep their tables.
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
	// Epoch is that of its newest OSD map.
	Epoch int `json:"current_epoch"`
	// Keyring is a secret. After an Unlock, it also has the key of the lockbox.
	Keyring string `json:"keyring"`
}

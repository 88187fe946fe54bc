package diagnose

import (
	"strings"
	"testing"
)

func TestOSDCrash(t *testing.T) {
	const (
		prefix = "debug 2027-01-02T10:00:00.000+0000 7f2a1c0 "
		start  = prefix + " 1 bluefs add_block_device bdev 1 path /var/lib/ceph/osd/ceph-0/block size 10 GiB\n"
		abort  = "*** Caught signal (Aborted) **\n in thread 7f2a1c0 thread_name:ceph-osd\n"
	)
	dump := "--- begin dump of recent events ---\n" + strings.Repeat("  -12> "+prefix+" 5 asok(0x55) register_command abort hook 0x56\n", 100)

	for name, c := range map[string]struct {
		log, wantReason string
		wantDamaged     bool
	}{
		"a superblock that cannot be decoded": {
			log: "terminate called after throwing an instance of 'ceph::buffer::v15_2_0::malformed_input'\n" +
				"  what():  Decoder at 'void bluefs_super_t::decode(const_iterator&)' v=3 cannot decode v=87 minimal_decoder=201: Malformed input\n" + abort,
			wantReason:  "Decoder at 'void bluefs_super_t::decode(const_iterator&)' v=3 cannot decode v=87 minimal_decoder=201: Malformed input",
			wantDamaged: true,
		},
		"an exception that only its backtrace explains": {
			log:         "  what():  End of buffer\n" + abort + " 9: (BlueFS::_open_super()+0x4d1) [0x55]\n",
			wantReason:  "End of buffer",
			wantDamaged: true,
		},
		"a bad checksum, which BlueStore reports as EIO": {
			log:         prefix + "-1 bluefs _open_super bad crc on superblock, expected 0x1 != actual 0x2\n" + prefix + "-1 ** ERROR: osd init failed: (5) Input/output error\n",
			wantReason:  "bluefs _open_super bad crc on superblock, expected 0x1 != actual 0x2",
			wantDamaged: true,
		},
		"a corrupt database": {
			log:         prefix + "-1 rocksdb: Corruption: Bad table magic number in db/000042.sst\n",
			wantReason:  "rocksdb: Corruption: Bad table magic number in db/000042.sst",
			wantDamaged: true,
		},
		"a disk that fails": {
			log: prefix + "-1 bdev(0x55 /var/lib/ceph/osd/ceph-0/block) _aio_thread got r=-5 ((5) Input/output error)\n" +
				"BlueFS.cc: 2100: FAILED ceph_assert(r == 0)\n" + abort,
			wantReason: "bdev(0x55 /var/lib/ceph/osd/ceph-0/block) _aio_thread got r=-5 ((5) Input/output error)",
		},
		"a full store": {
			log:         `BlueFS.cc: 3380: ceph_abort_msg("bluefs enospc")` + "\n" + abort,
			wantReason:  `BlueFS.cc: 3380: ceph_abort_msg("bluefs enospc")`,
			wantDamaged: false,
		},
		"a bug elsewhere": {
			log:         abort + "PeeringState.cc: 10: FAILED ceph_assert(ok)\n",
			wantReason:  "PeeringState.cc: 10: FAILED ceph_assert(ok)",
			wantDamaged: false,
		},
		"a damaged network message": {log: prefix + " 0 bad crc in data 1 != exp 2 from v2:10.0.0.1:6800\n"},
		"no reason is given":        {log: abort},
	} {
		t.Run(name, func(t *testing.T) {
			if reason, damaged := OSDCrash(start + c.log + dump); reason != c.wantReason || damaged != c.wantDamaged {
				t.Errorf("OSDCrash = %q, %t, want %q, %t", reason, damaged, c.wantReason, c.wantDamaged)
			}
		})
	}
}

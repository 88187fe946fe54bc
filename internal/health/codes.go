package health

import "strings"

// Kind is a set of types of subjects. Every check also concerns the cluster. Volumes and object stores are
// concerned through their pools and filesystems, and nodes and pods through their daemons.
type Kind uint

// The types of subjects.
const (
	Mon Kind = 1 << iota
	Mgr
	OSD
	MDS
	Pool
	Filesystem
	// Client is a daemon that logs in as a client: an object or NFS gateway, or a mirror daemon.
	Client
	NVMeoF

	clusterOnly Kind = 0
	daemons          = Mon | Mgr | OSD | MDS | Client | NVMeoF
)

// rule is the meaning of a health code.
type rule struct {
	concerns Kind
	// stops means that what the check concerns does not work, even if it is muted or only HEALTH_WARN.
	stops bool
	// everywhere means that the check concerns all subjects of these kinds, whichever ones its text names.
	everywhere bool
	// down is the value of Check.Down.
	down string
	// remedy is empty for a code that is rare in small clusters.
	remedy remedy
}

// rules has the codes of Ceph's pages "Health checks" and "CephFS health messages", and those in the binaries of Ceph 20.
var rules = map[string]rule{
	// Mons
	"MON_DOWN":              {concerns: Mon, down: "mon", remedy: monDown},
	"MON_CLOCK_SKEW":        {concerns: Mon, remedy: clockSkew},
	"MON_DISK_BIG":          {concerns: Mon, remedy: monStoreBig},
	"MON_DISK_CRIT":         {concerns: Mon, remedy: monDiskLow},
	"MON_DISK_LOW":          {concerns: Mon, remedy: monDiskLow},
	"MON_LOCATION_NOT_SET":  {concerns: Mon},
	"MON_MSGR2_NOT_ENABLED": {concerns: Mon},
	"MON_NETSPLIT":          {concerns: Mon, everywhere: true, remedy: monNetwork},

	// Mgrs. CephFS volumes need the module "volumes".
	"MGR_DOWN":                {concerns: Mgr, stops: true, everywhere: true, down: "mgr", remedy: mgrDown},
	"MGR_MODULE_DEPENDENCY":   {concerns: Mgr | Filesystem, remedy: moduleCannotRun},
	"MGR_MODULE_ERROR":        {concerns: Mgr | Filesystem, remedy: moduleFailed},
	"RECENT_MGR_MODULE_CRASH": {concerns: Mgr, remedy: moduleCrashed},

	// OSDs. Those that hold up clients also concern the pools on them. A pool's PGs show what a down OSD means for it.
	"OSD_DOWN":                 {concerns: OSD, down: "osd", remedy: osdDown},
	"OSD_UNREACHABLE":          {concerns: OSD | Pool, remedy: wrongSubnet},
	"OSD_FULL":                 {concerns: OSD | Pool, stops: true, remedy: full},
	"OSD_BACKFILLFULL":         {concerns: OSD | Pool, remedy: nearlyFull},
	"OSD_NEARFULL":             {concerns: OSD | Pool, remedy: nearlyFull},
	"OSD_SLOW_PING_TIME_BACK":  {concerns: OSD | Pool, remedy: slowNetwork},
	"OSD_SLOW_PING_TIME_FRONT": {concerns: OSD | Pool, remedy: slowNetwork},
	"OSDMAP_FLAGS":             {concerns: OSD | Pool, everywhere: true, remedy: clusterFlags},
	"OSD_FLAGS":                {concerns: OSD, remedy: groupFlags},
	"OSD_FILESTORE":            {concerns: OSD},
	"OSD_ORPHAN":               {concerns: OSD},
	"OSD_TOO_MANY_REPAIRS":     {concerns: OSD, remedy: failingDisk},
	"PENDING_CREATING_PGS":     {concerns: OSD | Pool},

	// The disks of OSDs
	"BLOCK_DEVICE_STALLED_READ_ALERT": {concerns: OSD, remedy: failingDisk},
	"DB_DEVICE_STALLED_READ_ALERT":    {concerns: OSD, remedy: failingDisk},
	"WAL_DEVICE_STALLED_READ_ALERT":   {concerns: OSD, remedy: failingDisk},
	"BLUEFS_AVAILABLE_SPACE":          {concerns: OSD},
	"BLUEFS_LOW_SPACE":                {concerns: OSD},
	"BLUEFS_SPILLOVER":                {concerns: OSD, remedy: spillover},
	"BLUESTORE_DISK_SIZE_MISMATCH":    {concerns: OSD, remedy: wrongSize},
	"BLUESTORE_FRAGMENTATION":         {concerns: OSD},
	"BLUESTORE_FREE_FRAGMENTATION":    {concerns: OSD},
	"BLUESTORE_LEGACY_STATFS":         {concerns: OSD},
	"BLUESTORE_NO_COMPRESSION":        {concerns: OSD},
	"BLUESTORE_NO_PER_PG_OMAP":        {concerns: OSD},
	"BLUESTORE_NO_PER_POOL_OMAP":      {concerns: OSD},
	"BLUESTORE_SLOW_OP_ALERT":         {concerns: OSD, remedy: slowDisk},
	"BLUESTORE_SPURIOUS_READ_ERRORS":  {concerns: OSD, remedy: failingDisk},
	"DEVICE_HEALTH":                   {concerns: OSD | Mon, remedy: failingDisk},
	"DEVICE_HEALTH_IN_USE":            {concerns: OSD, remedy: failingDisk},
	"DEVICE_HEALTH_TOOMANY":           {concerns: OSD},

	// PGs and objects
	"PG_AVAILABILITY":       {concerns: Pool, stops: true, down: "osd", remedy: notPeering},
	"PG_DEGRADED":           {concerns: Pool, down: "osd", remedy: recovering},
	"PG_DAMAGED":            {concerns: Pool, remedy: damaged},
	"PG_BACKFILL_FULL":      {concerns: Pool, remedy: nearlyFull},
	"PG_RECOVERY_FULL":      {concerns: Pool, remedy: nearlyFull},
	"PG_NOT_DEEP_SCRUBBED":  {concerns: Pool, remedy: notScrubbed},
	"PG_NOT_SCRUBBED":       {concerns: Pool, remedy: notScrubbed},
	"PG_SLOW_SNAP_TRIMMING": {concerns: Pool},
	"OBJECT_MISPLACED":      {concerns: Pool},
	"OBJECT_UNFOUND":        {concerns: Pool, stops: true, remedy: unfound}, // no down OSD may hide its warning
	"LARGE_OMAP_OBJECTS":    {concerns: Pool, remedy: largeOmap},
	"OSD_SCRUB_ERRORS":      {concerns: clusterOnly, remedy: scrubErrors}, // PG_DAMAGED names the PGs

	// Pools
	"POOL_FULL":                            {concerns: Pool, stops: true, remedy: poolFull},
	"POOL_BACKFILLFULL":                    {concerns: Pool, remedy: nearlyFull},
	"POOL_NEARFULL":                        {concerns: Pool, remedy: nearlyFull},
	"POOL_NEAR_FULL":                       {concerns: Pool, remedy: nearQuota},
	"POOL_APP_NOT_ENABLED":                 {concerns: Pool, remedy: noApplication},
	"POOL_HAS_TARGET_SIZE_BYTES_AND_RATIO": {concerns: Pool},
	"POOL_PG_NUM_NOT_POWER_OF_TWO":         {concerns: Pool, remedy: oddPGCount},
	"POOL_SCRUB_FLAGS":                     {concerns: Pool},
	"POOL_TARGET_SIZE_BYTES_OVERCOMMITTED": {concerns: Pool, remedy: targetTooLarge},
	"POOL_TOO_FEW_PGS":                     {concerns: Pool, remedy: autoscale},
	"POOL_TOO_MANY_PGS":                    {concerns: Pool, remedy: autoscale},
	"CACHE_POOL_NEAR_FULL":                 {concerns: Pool},
	"CACHE_POOL_NO_HIT_SET":                {concerns: Pool},
	"MANY_OBJECTS_PER_PG":                  {concerns: Pool, remedy: autoscale},
	"SMALLER_PGP_NUM":                      {concerns: Pool},
	"POOL_NO_REDUNDANCY":                   {concerns: Pool, remedy: noRedundancy},

	// Filesystems. Ceph's documentation and its mons have different names for some codes; see ruleOf.
	"FS_DEGRADED":                   {concerns: Filesystem, stops: true, down: "mds", remedy: rankMissing},
	"FS_WITH_FAILED_MDS":            {concerns: Filesystem, stops: true, down: "mds", remedy: tooFewMDSs},
	"FS_INLINE_DATA_DEPRECATED":     {concerns: Filesystem},
	"MDS_ALL_DOWN":                  {concerns: Filesystem, stops: true, down: "mds", remedy: notJoinable},
	"MDS_INSUFFICIENT_STANDBY":      {concerns: Filesystem, down: "mds", remedy: noStandby},
	"MDS_UP_LESS_THAN_MAX":          {concerns: Filesystem, down: "mds", remedy: tooFewMDSs},
	"MDS_DAMAGE":                    {concerns: Filesystem | MDS, stops: true, remedy: damagedMetadata},
	"MDS_READ_ONLY":                 {concerns: Filesystem | MDS, stops: true, remedy: readOnlyMDS},
	"MDS_CACHE_OVERSIZED":           {concerns: Filesystem | MDS, remedy: mdsMemory},
	"MDS_CLIENTS_BROKEN_ROOTSQUASH": {concerns: Filesystem | MDS},
	"MDS_CLIENTS_LAGGY":             {concerns: Filesystem | MDS},
	"MDS_CLIENT_LATE_RELEASE":       {concerns: Filesystem | MDS, remedy: stuckClient},
	"MDS_CLIENT_OLDEST_TID":         {concerns: Filesystem | MDS, remedy: stuckClient},
	"MDS_CLIENT_RECALL":             {concerns: Filesystem | MDS, remedy: stuckClient},
	"MDS_ESTIMATED_REPLAY_TIME":     {concerns: Filesystem | MDS, remedy: longReplay},
	"MDS_SLOW_METADATA_IO":          {concerns: Filesystem | MDS, remedy: slowMDS},
	"MDS_SLOW_REQUEST":              {concerns: Filesystem | MDS, remedy: slowMDS},
	"MDS_TRIM":                      {concerns: Filesystem | MDS, remedy: slowMDS},

	// NVMe-oF
	"NVMEOF_GATEWAY_DELETING": {concerns: NVMeoF},
	"NVMEOF_GATEWAY_DOWN":     {concerns: NVMeoF},
	"NVMEOF_SINGLE_GATEWAY":   {concerns: NVMeoF},

	// Stretch mode
	"DEGRADED_STRETCH_MODE":                  {concerns: Pool, everywhere: true, down: "osd"},
	"RECOVERING_STRETCH_MODE":                {concerns: Pool, everywhere: true},
	"NONEXISTENT_MON_CRUSH_LOC_STRETCH_MODE": {concerns: Mon},
	"INCORRECT_NUM_BUCKETS_STRETCH_MODE":     {concerns: clusterOnly},
	"STRETCH_MODE_BUCKET_WEIGHT_IMBALANCE":   {concerns: clusterOnly},
	"UNEVEN_WEIGHTS_STRETCH_MODE":            {concerns: clusterOnly},

	// Several types of daemons
	"DAEMON_OLD_VERSION": {concerns: Mon | Mgr | OSD | MDS, remedy: oldVersion},
	"RECENT_CRASH":       {concerns: daemons | Filesystem, remedy: crashed},
	"SLOW_OPS":           {concerns: Mon | OSD | Pool, remedy: slowRequests},

	// Settings of the whole cluster
	"AUTH_BAD_CAPS":                           {concerns: clusterOnly},
	"AUTH_EMERGENCY_CIPHERS_SET":              {concerns: clusterOnly},
	"AUTH_INSECURE_CLIENT_KEY_TYPE":           {concerns: clusterOnly},
	"AUTH_INSECURE_GLOBAL_ID_RECLAIM":         {concerns: clusterOnly, remedy: oldClients},
	"AUTH_INSECURE_GLOBAL_ID_RECLAIM_ALLOWED": {concerns: clusterOnly, remedy: oldClients},
	"AUTH_INSECURE_KEYS_ALLOWED":              {concerns: clusterOnly},
	"AUTH_INSECURE_KEYS_CREATABLE":            {concerns: clusterOnly},
	"AUTH_INSECURE_ROTATING_SERVICE_KEY_TYPE": {concerns: clusterOnly, remedy: oldKeys},
	"AUTH_INSECURE_SERVICE_KEY_TYPE":          {concerns: clusterOnly, remedy: oldKeys},
	"AUTH_INSECURE_SERVICE_TICKETS":           {concerns: clusterOnly, remedy: oldKeys},
	"DASHBOARD_DEBUG":                         {concerns: clusterOnly},
	"OLD_CRUSH_STRAW_CALC_VERSION":            {concerns: clusterOnly},
	"OLD_CRUSH_TUNABLES":                      {concerns: clusterOnly},
	"OSD_NO_DOWN_OUT_INTERVAL":                {concerns: clusterOnly},
	"OSD_NO_SORTBITWISE":                      {concerns: clusterOnly},
	"OSD_OUT_OF_ORDER_FULL":                   {concerns: clusterOnly, remedy: ratiosOutOfOrder},
	"OSD_UPGRADE_FINISHED":                    {concerns: clusterOnly, remedy: oldVersion},
	"TELEMETRY_CHANGED":                       {concerns: clusterOnly},
	"TOO_FEW_OSDS":                            {concerns: clusterOnly, remedy: tooFewOSDs},
	"TOO_FEW_PGS":                             {concerns: clusterOnly},
	"TOO_MANY_PGS":                            {concerns: clusterOnly, remedy: tooManyPGs},
}

// ruleOf returns the meaning of a check. An unknown code may concern anything.
func ruleOf(code, message string) rule {
	// MDS codes also appear as MDS_HEALTH_X and as MDS_X_MANY. The table has them as MDS_X.
	if strings.HasPrefix(code, "MDS_") {
		code = strings.Replace(code, "MDS_HEALTH_", "MDS_", 1)
		code = strings.TrimSuffix(code, "_MANY")
	}

	meaning, known := rules[code]
	switch {
	case code == "OSDMAP_FLAGS" && strings.Contains(message, "pause"):
		// Unlike the other flags, pauserd and pausewr block client I/O.
		meaning.stops = true
		return meaning
	case known:
		return meaning
	case strings.HasPrefix(code, "OSD_") && strings.HasSuffix(code, "_DOWN"):
		return rule{concerns: clusterOnly, down: "osd", remedy: osdDown} // a whole bucket, as in OSD_HOST_DOWN; OSD_DOWN names its OSDs
	}
	return rule{concerns: daemons | Pool | Filesystem}
}

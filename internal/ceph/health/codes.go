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
	// everywhere means that it concerns all subjects of these kinds.
	everywhere bool
	// down and remedy are those of Check.
	down, remedy string
}

// FullRemedy is the remedy for OSDs that are full or nearly so.
const FullRemedy = "add disks or delete data; kubectl castellan ceph osd df shows the full OSDs"

// rules has the codes of Ceph's pages "Health checks" and "CephFS health messages", and those in the binaries of Ceph 20.
var rules = map[string]rule{
	// Mons
	"MON_DOWN":              {concerns: Mon, down: "mon"},
	"MON_CLOCK_SKEW":        {concerns: Mon, remedy: "synchronize the clocks of the mons' nodes"},
	"MON_DISK_BIG":          {concerns: Mon},
	"MON_DISK_CRIT":         {concerns: Mon},
	"MON_DISK_LOW":          {concerns: Mon},
	"MON_LOCATION_NOT_SET":  {concerns: Mon},
	"MON_MSGR2_NOT_ENABLED": {concerns: Mon},
	"MON_NETSPLIT":          {concerns: Mon, everywhere: true},

	// Mgrs. CephFS volumes need the module "volumes".
	"MGR_DOWN":                {concerns: Mgr, stops: true, everywhere: true, down: "mgr"},
	"MGR_MODULE_DEPENDENCY":   {concerns: Mgr | Filesystem},
	"MGR_MODULE_ERROR":        {concerns: Mgr | Filesystem},
	"RECENT_MGR_MODULE_CRASH": {concerns: Mgr},

	// OSDs. Those that hold up clients also concern the pools on them. A pool's PGs show what a down OSD means for it.
	"OSD_DOWN":                 {concerns: OSD, down: "osd"},
	"OSD_UNREACHABLE":          {concerns: OSD | Pool},
	"OSD_FULL":                 {concerns: OSD | Pool, stops: true, remedy: FullRemedy},
	"OSD_BACKFILLFULL":         {concerns: OSD | Pool, remedy: FullRemedy},
	"OSD_NEARFULL":             {concerns: OSD | Pool, remedy: FullRemedy},
	"OSD_SLOW_PING_TIME_BACK":  {concerns: OSD | Pool},
	"OSD_SLOW_PING_TIME_FRONT": {concerns: OSD | Pool},
	"OSDMAP_FLAGS":             {concerns: OSD | Pool, everywhere: true},
	"OSD_FLAGS":                {concerns: OSD},
	"OSD_FILESTORE":            {concerns: OSD},
	"OSD_ORPHAN":               {concerns: OSD},
	"OSD_TOO_MANY_REPAIRS":     {concerns: OSD},
	"PENDING_CREATING_PGS":     {concerns: OSD | Pool},

	// The disks of OSDs
	"BLOCK_DEVICE_STALLED_READ_ALERT": {concerns: OSD},
	"DB_DEVICE_STALLED_READ_ALERT":    {concerns: OSD},
	"WAL_DEVICE_STALLED_READ_ALERT":   {concerns: OSD},
	"BLUEFS_AVAILABLE_SPACE":          {concerns: OSD},
	"BLUEFS_LOW_SPACE":                {concerns: OSD},
	"BLUEFS_SPILLOVER":                {concerns: OSD},
	"BLUESTORE_DISK_SIZE_MISMATCH":    {concerns: OSD},
	"BLUESTORE_FRAGMENTATION":         {concerns: OSD},
	"BLUESTORE_FREE_FRAGMENTATION":    {concerns: OSD},
	"BLUESTORE_LEGACY_STATFS":         {concerns: OSD},
	"BLUESTORE_NO_COMPRESSION":        {concerns: OSD},
	"BLUESTORE_NO_PER_PG_OMAP":        {concerns: OSD},
	"BLUESTORE_NO_PER_POOL_OMAP":      {concerns: OSD},
	"BLUESTORE_SLOW_OP_ALERT":         {concerns: OSD},
	"BLUESTORE_SPURIOUS_READ_ERRORS":  {concerns: OSD},
	"DEVICE_HEALTH":                   {concerns: OSD | Mon},
	"DEVICE_HEALTH_IN_USE":            {concerns: OSD},
	"DEVICE_HEALTH_TOOMANY":           {concerns: OSD},

	// PGs and objects
	"PG_AVAILABILITY":       {concerns: Pool, stops: true, down: "osd"},
	"PG_DEGRADED":           {concerns: Pool, down: "osd"},
	"PG_DAMAGED":            {concerns: Pool},
	"PG_BACKFILL_FULL":      {concerns: Pool, remedy: FullRemedy},
	"PG_RECOVERY_FULL":      {concerns: Pool, remedy: FullRemedy},
	"PG_NOT_DEEP_SCRUBBED":  {concerns: Pool},
	"PG_NOT_SCRUBBED":       {concerns: Pool},
	"PG_SLOW_SNAP_TRIMMING": {concerns: Pool},
	"OBJECT_MISPLACED":      {concerns: Pool},
	"OBJECT_UNFOUND":        {concerns: Pool, stops: true, down: "osd"},
	"LARGE_OMAP_OBJECTS":    {concerns: Pool},
	"OSD_SCRUB_ERRORS":      {concerns: clusterOnly}, // PG_DAMAGED names the PGs

	// Pools
	"POOL_FULL":                            {concerns: Pool, stops: true},
	"POOL_BACKFILLFULL":                    {concerns: Pool, remedy: FullRemedy},
	"POOL_NEARFULL":                        {concerns: Pool, remedy: FullRemedy},
	"POOL_NEAR_FULL":                       {concerns: Pool},
	"POOL_APP_NOT_ENABLED":                 {concerns: Pool},
	"POOL_HAS_TARGET_SIZE_BYTES_AND_RATIO": {concerns: Pool},
	"POOL_PG_NUM_NOT_POWER_OF_TWO":         {concerns: Pool},
	"POOL_SCRUB_FLAGS":                     {concerns: Pool},
	"POOL_TARGET_SIZE_BYTES_OVERCOMMITTED": {concerns: Pool},
	"POOL_TOO_FEW_PGS":                     {concerns: Pool},
	"POOL_TOO_MANY_PGS":                    {concerns: Pool},
	"CACHE_POOL_NEAR_FULL":                 {concerns: Pool},
	"CACHE_POOL_NO_HIT_SET":                {concerns: Pool},
	"MANY_OBJECTS_PER_PG":                  {concerns: Pool},
	"SMALLER_PGP_NUM":                      {concerns: Pool},
	"POOL_NO_REDUNDANCY": {
		concerns: Pool, remedy: "raise replicated.size of the pools, or mute the check in spec.healthCheck.muteHealthWarning",
	},

	// Filesystems. Ceph's documentation and its mons have different names for some codes; see ruleOf.
	"FS_DEGRADED":                   {concerns: Filesystem, stops: true, down: "mds"},
	"FS_WITH_FAILED_MDS":            {concerns: Filesystem, stops: true, down: "mds"},
	"FS_INLINE_DATA_DEPRECATED":     {concerns: Filesystem},
	"MDS_ALL_DOWN":                  {concerns: Filesystem, stops: true, down: "mds"},
	"MDS_INSUFFICIENT_STANDBY":      {concerns: Filesystem, down: "mds"},
	"MDS_UP_LESS_THAN_MAX":          {concerns: Filesystem, down: "mds"},
	"MDS_DAMAGE":                    {concerns: Filesystem | MDS, stops: true},
	"MDS_READ_ONLY":                 {concerns: Filesystem | MDS, stops: true},
	"MDS_CACHE_OVERSIZED":           {concerns: Filesystem | MDS},
	"MDS_CLIENTS_BROKEN_ROOTSQUASH": {concerns: Filesystem | MDS},
	"MDS_CLIENTS_LAGGY":             {concerns: Filesystem | MDS},
	"MDS_CLIENT_LATE_RELEASE":       {concerns: Filesystem | MDS},
	"MDS_CLIENT_OLDEST_TID":         {concerns: Filesystem | MDS},
	"MDS_CLIENT_RECALL":             {concerns: Filesystem | MDS},
	"MDS_ESTIMATED_REPLAY_TIME":     {concerns: Filesystem | MDS},
	"MDS_SLOW_METADATA_IO":          {concerns: Filesystem | MDS},
	"MDS_SLOW_REQUEST":              {concerns: Filesystem | MDS},
	"MDS_TRIM":                      {concerns: Filesystem | MDS},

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
	"DAEMON_OLD_VERSION": {concerns: Mon | Mgr | OSD | MDS},
	"RECENT_CRASH":       {concerns: daemons | Filesystem, remedy: "see kubectl castellan ceph crash ls-new, and then archive the reports"},
	"SLOW_OPS":           {concerns: Mon | OSD | Pool},

	// Settings of the whole cluster
	"AUTH_BAD_CAPS":                           {concerns: clusterOnly},
	"AUTH_EMERGENCY_CIPHERS_SET":              {concerns: clusterOnly},
	"AUTH_INSECURE_CLIENT_KEY_TYPE":           {concerns: clusterOnly},
	"AUTH_INSECURE_GLOBAL_ID_RECLAIM":         {concerns: clusterOnly},
	"AUTH_INSECURE_GLOBAL_ID_RECLAIM_ALLOWED": {concerns: clusterOnly},
	"AUTH_INSECURE_KEYS_ALLOWED":              {concerns: clusterOnly},
	"AUTH_INSECURE_KEYS_CREATABLE":            {concerns: clusterOnly},
	"AUTH_INSECURE_ROTATING_SERVICE_KEY_TYPE": {concerns: clusterOnly},
	"AUTH_INSECURE_SERVICE_KEY_TYPE":          {concerns: clusterOnly},
	"AUTH_INSECURE_SERVICE_TICKETS":           {concerns: clusterOnly},
	"DASHBOARD_DEBUG":                         {concerns: clusterOnly},
	"OLD_CRUSH_STRAW_CALC_VERSION":            {concerns: clusterOnly},
	"OLD_CRUSH_TUNABLES":                      {concerns: clusterOnly},
	"OSD_NO_DOWN_OUT_INTERVAL":                {concerns: clusterOnly},
	"OSD_NO_SORTBITWISE":                      {concerns: clusterOnly},
	"OSD_OUT_OF_ORDER_FULL":                   {concerns: clusterOnly},
	"OSD_UPGRADE_FINISHED":                    {concerns: clusterOnly},
	"TELEMETRY_CHANGED":                       {concerns: clusterOnly},
	"TOO_FEW_OSDS":                            {concerns: clusterOnly},
	"TOO_FEW_PGS":                             {concerns: clusterOnly},
	"TOO_MANY_PGS":                            {concerns: clusterOnly},
}

// ruleOf returns the meaning of a check. An unknown code may concern anything.
func ruleOf(code, message string) rule {
	if strings.HasPrefix(code, "MDS_") {
		code = strings.Replace(code, "MDS_HEALTH_", "MDS_", 1)
		code = strings.TrimSuffix(code, "_MANY")
	}
	r, known := rules[code]
	switch {
	case code == "OSDMAP_FLAGS" && strings.Contains(message, "pause"):
		r.stops = true
		r.remedy = "all I/O is paused: kubectl castellan ceph osd unpause"
		return r
	case known:
		return r
	case strings.HasPrefix(code, "OSD_") && strings.HasSuffix(code, "_DOWN"):
		return rule{concerns: clusterOnly, down: "osd"} // a CRUSH bucket; OSD_DOWN names its OSDs
	}
	return rule{concerns: daemons | Pool | Filesystem}
}

package health

import (
	"regexp"
	"slices"
	"strings"
)

// remedy tells the user how to clear a health check.
type remedy struct {
	advice string
	// command, unless it is "", is a ceph command. It is repeated for each match of pattern in the check's text,
	// and ${1} and ${2} stand for the match's groups. The groups must not match what a shell would interpret.
	command string
	pattern *regexp.Regexp
}

// maxCommands keeps a remedy readable. Once the user has run these, the check names the remaining subjects.
const maxCommands = 6

// text returns the remedy for a check's summary and details. It is "" if they do not name what the command needs.
func (r remedy) text(lines []string) string {
	if r.command == "" {
		return r.advice
	}

	var commands []string
	for _, line := range lines {
		for _, match := range r.pattern.FindAllStringSubmatchIndex(line, -1) {
			command := "kubectl castellan ceph " + string(r.pattern.ExpandString(nil, r.command, line, match))
			if len(commands) < maxCommands && !slices.Contains(commands, command) {
				commands = append(commands, command)
			}
		}
	}
	if len(commands) == 0 {
		return ""
	}
	return r.advice + ": " + strings.Join(commands, " && ")
}

// The remedies that also fit a pool for which Ceph has raised no check yet.
const (
	// FullRemedy is for OSDs that are full. Deleting is a write too, so Ceph blocks it like any other.
	FullRemedy = "stop the applications that write, and raise spec.storage.fullRatio by 0.01 but not above 0.96, so that deletions work; " +
		"then free space as in docs/guides/reclaim-space.md or add disks, and lower the ratio again; to find the largest volumes: kubectl castellan volume ls"
	// NearlyFullRemedy is for OSDs that still take writes.
	NearlyFullRemedy = "free space as in docs/guides/reclaim-space.md, or add a disk to each host, before spec.storage.fullRatio blocks all writes; " +
		"to find the largest volumes: kubectl castellan volume ls"
	// MissingCopyRemedy is for data of which no running OSD has a current copy.
	MissingCopyRemedy = "start every OSD that was stopped or removed lately, and wipe no disk, because one may hold the only current copy; " +
		"see docs/operations/alerts.md#cephobjectmissing"
	// PeeringRemedy is for PGs that serve no I/O although all their OSDs are up.
	PeeringRemedy = "PGs peer within a minute after a change; if these do not, open " + OSDPorts + " between all nodes, and give the nodes one MTU"
	// RecoveryRemedy is for PGs that are not clean although all their OSDs are up.
	RecoveryRemedy = "unless a flag such as norecover holds it up, wait while Ceph copies the data, and stop no node meanwhile; " +
		"to see the progress: kubectl castellan ceph status"
)

// The ports on which Ceph's daemons listen. Mgrs and MDSs use the range of the OSDs.
const (
	MonPorts = "TCP ports 3300 and 6789"
	OSDPorts = "TCP ports 6800 to 7568"
)

// Mons and mgrs
var (
	monDown    = remedy{advice: "bring the mon back as in docs/operations/troubleshooting.md#mons-are-down-or-unreachable"}
	monNetwork = remedy{advice: "open " + MonPorts + " between the nodes of the mons"}
	clockSkew  = remedy{advice: "synchronize the clocks of all mons' nodes with the same NTP servers; Ceph allows a difference of 0.05 s"}
	monDiskLow = remedy{advice: "free space on the node's filesystem of spec.dataDirHostPath, such as old images and logs, " +
		"or expand the mon's PVC if it has one; never delete files in store.db"}
	monStoreBig = remedy{
		advice:  "once all PGs are clean, compact the store",
		pattern: regexp.MustCompile(`^(mon\.[\w-]+) is `), command: "tell ${1} compact",
	}

	mgrDown         = remedy{advice: "bring a mgr back as in docs/operations/troubleshooting.md#a-mgr-or-mds-hangs"}
	moduleCannotRun = remedy{advice: "disable the module in spec.mgr.modules, or use a Ceph image that has what the module needs"}
	moduleFailed    = remedy{advice: "correct the setting that the module names, if any, and restart the modules: kubectl castellan ceph mgr fail"}
)

// OSDs and their disks
var (
	osdDown    = remedy{advice: "bring the OSD back, or replace its disk, as in docs/operations/troubleshooting.md#an-osd-is-down"}
	tooFewOSDs = remedy{advice: "add nodes with blank disks as in docs/guides/osd-provisioning.md; " +
		"for a smaller test cluster, lower osd_pool_default_size in spec.cephConfig.global"}

	full             = remedy{advice: FullRemedy}
	nearlyFull       = remedy{advice: NearlyFullRemedy}
	ratiosOutOfOrder = remedy{advice: "set nearFullRatio, backfillFullRatio and fullRatio in spec.storage, in ascending order"}

	wrongSubnet = remedy{advice: "add the subnet of the OSD's address to spec.network.addressRanges.public"}
	slowNetwork = remedy{advice: "check the node that these OSDs have in common for packet loss, a saturated link, or another MTU than its peers"}

	clusterFlags = remedy{
		advice:  "unless someone still needs them for maintenance, remove the flags",
		pattern: regexp.MustCompile(`\b(no[a-z-]+|pause)`), command: "osd unset ${1}",
	}
	groupFlags = remedy{
		advice:  "the operator removes its own noout after a drain, maintenance or disk replacement; if none is going on, remove the flags",
		pattern: regexp.MustCompile(`([\w.-]+)'? has flags ([\w,]+)`), command: "osd unset-group ${2} ${1}",
	}

	failingDisk = remedy{advice: "check the node's kernel log and the disk's cable; if the disk is at fault, replace it as in docs/operations/osd-replacement.md"}
	slowDisk    = remedy{advice: "Ceph keeps this warning for a day after one slow write; if it returns, check the disk with kubectl castellan osd ls, " +
		"and if the disk is healthy but slow, raise bluestore_slow_ops_warn_threshold in spec.cephConfig.osd"}
	slowRequests = remedy{advice: "check the disks of these daemons for errors and overload, and that " +
		MonPorts + " and " + OSDPorts + " are open between all nodes"}
	spillover = remedy{
		advice:  "the metadata device is too small if this returns after a compaction",
		pattern: regexp.MustCompile(`^(osd\.\d+) spilled`), command: "tell ${1} compact",
	}
)

// PGs and pools
var (
	notPeering = remedy{advice: PeeringRemedy}
	recovering = remedy{advice: RecoveryRemedy}
	unfound    = remedy{advice: MissingCopyRemedy}

	damaged = remedy{
		advice:  "look for a failing disk in kubectl castellan osd ls, and repair the bad copies from the good ones",
		pattern: regexp.MustCompile(`^pg (\d+\.[0-9a-f]+) is \S*inconsistent`), command: "pg repair ${1}",
	}
	scrubErrors = remedy{advice: "repair the PGs that PG_DAMAGED names"}
	notScrubbed = remedy{
		advice:  "if this returns, raise osd_deep_scrub_interval in spec.cephConfig.global; to catch up now",
		pattern: regexp.MustCompile(`^pg (\d+\.[0-9a-f]+) not `), command: "pg deep-scrub ${1}",
	}
	largeOmap = remedy{advice: "reshard the bucket, or split the CephFS directory, that has too many entries; the next deep scrub then ends the warning; " +
		"to find a bucket: kubectl castellan radosgw-admin bucket limit check --warnings-only"}

	nearQuota     = remedy{advice: "raise quotas in the pool's spec, or free space as in docs/guides/reclaim-space.md"}
	noRedundancy  = remedy{advice: "raise replicated.size of the pools, or mute the check in spec.healthCheck.muteHealthWarning"}
	noApplication = remedy{
		advice:  "name the pool's application, which is rbd for block volumes, and otherwise cephfs, rgw or a word of your own",
		pattern: regexp.MustCompile(`on pool '([\w.-]+)'`), command: "osd pool application enable ${1} rbd",
	}

	autoscale = remedy{
		advice:  "remove pg_num and pg_autoscale_mode from the parameters in the pool's spec, if it has them, and let Ceph choose, which moves data",
		pattern: regexp.MustCompile(`^[Pp]ool ([\w.-]+) (?:has|objects) `), command: "osd pool set ${1} pg_autoscale_mode on",
	}
	oddPGCount     = remedy{advice: "set parameters.pg_num in the pool's spec to a power of two"}
	targetTooLarge = remedy{advice: "lower or remove parameters.target_size_bytes in the pools' specs"}
	tooManyPGs     = remedy{advice: "add OSDs or, if each OSD has 4 GiB of memory, raise mon_max_pg_per_osd to 500 in spec.cephConfig.global; " +
		"deleting a pool that holds no data helps too"}
)

// Filesystems
var (
	rankMissing = remedy{advice: "unless MDS_ALL_DOWN is raised too, wait while an MDS takes over and replays its journal, and do not restart it; " +
		"to see the progress: kubectl castellan ceph fs status"}
	notJoinable = remedy{
		advice:  "if the filesystem was taken down by hand, let the MDSs join it when that work is done",
		pattern: regexp.MustCompile(`^fs ([\w.-]+) is offline`), command: "fs set ${1} joinable true",
	}
	noStandby   = remedy{advice: "check that spec.metadataServer.placement of the CephFilesystem leaves a node for each of its pods, two per activeCount"}
	mdsMemory   = remedy{advice: "raise the memory in spec.metadataServer.resources of the CephFilesystem"}
	stuckClient = remedy{advice: "restart the pods that mount this filesystem on the client's node; if they hang, reboot that node"}
	slowMDS     = remedy{advice: "repair slow or missing OSDs first; if there are none, raise the CPU in spec.metadataServer.resources of the CephFilesystem"}
)

// All daemons
var (
	crashed = remedy{advice: "read the reports that kubectl castellan ceph crash ls-new lists with crash info, and then archive them: " +
		"kubectl castellan ceph crash archive-all"}
	oldVersion = remedy{advice: "let the upgrade finish; if it has stopped, see docs/operations/upgrading.md#if-the-rollout-stops"}
	oldClients = remedy{advice: "update the Ceph clients that AUTH_INSECURE_GLOBAL_ID_RECLAIM names, if any, " +
		"and then set auth_allow_insecure_global_id_reclaim to false in spec.cephConfig.mon"}
	oldKeys = remedy{advice: "rotate the daemons' keys as in docs/operations/cephx-keys.md"}
)

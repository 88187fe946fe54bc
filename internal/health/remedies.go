package health

import (
	"regexp"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/advice"
)

// remedy tells the user how to clear a health check. The alerts and their runbook are generated from the same steps.
type remedy struct {
	steps advice.Remedy
	// command, unless it is "", is a ceph command that ends the steps. It is repeated for each match of pattern in the check's
	// text, and ${1} and ${2} stand for the match's groups. The groups must not match what a shell would interpret.
	command string
	pattern *regexp.Regexp
}

// ceph begins a ceph command in the steps of a table. inNamespace fills in the namespace.
const ceph = "kubectl castellan -n {cluster} ceph "

func inNamespace(steps advice.Remedy, namespace string) advice.Remedy {
	return steps.Fill(strings.NewReplacer("{cluster}", string(advice.Name(namespace))).Replace)
}

// maxCommands keeps a remedy readable. Once the user has run these, the check names the remaining subjects.
const maxCommands = 6

// stepsFor returns the steps for a check's summary and details. If those do not name what the command needs, the last step
// has no command.
func (r remedy) stepsFor(lines []string) advice.Remedy {
	if r.command == "" {
		return r.steps
	}

	var commands []string
	for _, line := range lines {
		for _, match := range r.pattern.FindAllStringSubmatchIndex(line, -1) {
			command := ceph + string(r.pattern.ExpandString(nil, r.command, line, match))
			if len(commands) < maxCommands && !slices.Contains(commands, command) {
				commands = append(commands, command)
			}
		}
	}

	steps := r.steps
	for _, command := range commands {
		steps = steps.Command(advice.Text(command))
	}
	return steps
}

// The remedies that also fit a pool for which Ceph has raised no check yet.

// FullRemedy is for OSDs that are full.
func FullRemedy(namespace string) advice.Remedy { return inNamespace(full.steps, namespace) }

// NearlyFullRemedy is for OSDs that still take writes.
func NearlyFullRemedy(namespace string) advice.Remedy {
	return inNamespace(nearlyFull.steps, namespace)
}

// MissingCopyRemedy is for data of which no running OSD has a current copy.
func MissingCopyRemedy(namespace string) advice.Remedy { return inNamespace(unfound.steps, namespace) }

// PeeringRemedy is for PGs that serve no I/O although all their OSDs are up.
func PeeringRemedy(namespace string) advice.Remedy { return inNamespace(notPeering.steps, namespace) }

// RecoveryRemedy is for PGs that are not clean although all their OSDs are up.
func RecoveryRemedy(namespace string) advice.Remedy { return inNamespace(recovering.steps, namespace) }

// The ports on which Ceph's daemons listen. Mgrs and MDSs use the range of the OSDs.
const (
	MonPorts = "TCP ports 3300 and 6789"
	OSDPorts = "TCP ports 6800 to 7568"
)

const (
	reclaimSpace = "guides/reclaim-space.md"
	listDisks    = "kubectl castellan -n {cluster} osd ls"
	// listVolumes has no -n, which would limit it to the PVCs of that namespace.
	listVolumes = "kubectl castellan volume ls"
)

// Mons and mgrs
var (
	monDown    = remedy{steps: advice.Do("bring the mon back").Guide("operations/troubleshooting.md#mons-are-down-or-unreachable")}
	monNetwork = remedy{steps: advice.Do("open " + MonPorts + " between the nodes of the mons")}
	clockSkew  = remedy{steps: advice.Do("synchronize the clocks of all mons' nodes with the same NTP servers; Ceph allows a difference of 0.05 s")}
	monDiskLow = remedy{steps: advice.Do("free space on the node's filesystem of spec.dataDirHostPath, such as old images and logs, " +
		"or expand the mon's PVC if it has one; never delete files in store.db")}
	monStoreBig = remedy{
		steps:   advice.Do("once all PGs are clean, compact the store"),
		pattern: regexp.MustCompile(`^(mon\.[\w-]+) is `), command: "tell ${1} compact",
	}

	mgrDown         = remedy{steps: advice.Do("bring a mgr back").Guide("operations/troubleshooting.md#a-mgr-or-mds-hangs")}
	moduleCannotRun = remedy{steps: advice.Do("disable the module in spec.mgr.modules, or use a Ceph image that has what the module needs")}
	moduleCrashed   = remedy{steps: crashed.steps.Then("restart the modules").Command(ceph + "mgr fail")}
	moduleFailed    = remedy{steps: advice.Do("look for a wrong setting of that module, such as an old address, and remove it").Command(ceph + "config dump").
			Guide("operations/troubleshooting.md#a-mgr-module-has-failed").Then("then restart the modules").Command(ceph + "mgr fail")}
)

// OSDs and their disks
var (
	osdDown    = remedy{steps: advice.Do("bring the OSD back, or replace its disk").Guide("operations/troubleshooting.md#an-osd-is-down")}
	tooFewOSDs = remedy{steps: advice.Do("add nodes with blank disks").Guide("guides/osd-provisioning.md").
			Then("for a smaller test cluster, lower osd_pool_default_size in spec.cephConfig.global")}

	// Deleting is a write too, so Ceph blocks it like any other.
	full = remedy{steps: advice.Do("stop the applications that write, and raise spec.storage.fullRatio by 0.01 but not above 0.96, so that deletions work").
		Then("then free space or add disks, and lower the ratio again").Guide(reclaimSpace).
		Then("to find the largest volumes").Command(listVolumes)}
	nearlyFull = remedy{steps: advice.Do("free space, or add a disk to each host, before spec.storage.fullRatio blocks all writes").Guide(reclaimSpace).
			Then("to find the largest volumes").Command(listVolumes)}
	ratiosOutOfOrder = remedy{steps: advice.Do("set nearFullRatio, backfillFullRatio and fullRatio in spec.storage, in ascending order")}

	wrongSubnet = remedy{steps: advice.Do("add the subnet of the OSD's address to spec.network.addressRanges.public")}
	slowNetwork = remedy{steps: advice.Do("check the node that these OSDs have in common for packet loss, a saturated link, or another MTU than its peers")}

	clusterFlags = remedy{
		steps:   advice.Do("unless someone still needs them for maintenance, remove the flags"),
		pattern: regexp.MustCompile(`\b(no[a-z-]+|pause)`), command: "osd unset ${1}",
	}
	groupFlags = remedy{
		steps:   advice.Do("the operator removes its own noout after a drain, maintenance or disk replacement; if none is going on, remove the flags"),
		pattern: regexp.MustCompile(`([\w.-]+)'? has flags ([\w,]+)`), command: "osd unset-group ${2} ${1}",
	}

	failingDisk = remedy{steps: advice.Do("check the node's kernel log and the disk's cable").
			Then("if the disk is at fault, replace it").Guide("operations/osd-replacement.md")}
	wrongSize = remedy{steps: advice.Do("replace the OSDs that the check names, one at a time").Guide("operations/osd-replacement.md")}
	slowDisk  = remedy{steps: advice.Do("Ceph keeps this warning for a day after one slow write; if it returns, check the disk").Command(listDisks).
			Then("if the disk is healthy but slow, raise bluestore_slow_ops_warn_threshold in spec.cephConfig.osd")}
	slowRequests = remedy{steps: advice.Do("check the disks of these daemons for errors and overload, and that " +
		MonPorts + " and " + OSDPorts + " are open between all nodes")}
	spillover = remedy{
		steps:   advice.Do("the metadata device is too small if this returns after a compaction"),
		pattern: regexp.MustCompile(`^(osd\.\d+) spilled`), command: "tell ${1} compact",
	}
)

// PGs and pools
var (
	notPeering = remedy{steps: advice.Do("PGs peer within a minute after a change; if these do not, open " + OSDPorts +
		" between all nodes, and give the nodes one MTU")}
	recovering = remedy{steps: advice.Do("unless a flag such as norecover holds it up, wait while Ceph copies the data, and stop no node meanwhile").
			Then("to see the progress").Command(ceph + "status")}
	unfound = remedy{steps: advice.Do("start every OSD that was stopped or removed lately, and wipe no disk, because one may hold the only current copy").
		Guide("operations/alerts.md#cephobjectmissing")}

	damaged = remedy{
		steps:   advice.Do("look for a failing disk").Command(listDisks).Then("repair the bad copies from the good ones"),
		pattern: regexp.MustCompile(`^pg (\d+\.[0-9a-f]+) is \S*inconsistent`), command: "pg repair ${1}",
	}
	scrubErrors = remedy{steps: advice.Do("repair the PGs that PG_DAMAGED names")}
	notScrubbed = remedy{
		steps:   advice.Do("if this returns, raise osd_deep_scrub_interval in spec.cephConfig.global").Then("scrub these PGs now"),
		pattern: regexp.MustCompile(`^pg (\d+\.[0-9a-f]+) not `), command: "pg deep-scrub ${1}",
	}
	largeOmap = remedy{steps: advice.Do("reshard the bucket, or split the CephFS directory, that has too many entries; the next deep scrub then ends the warning").
			Then("to find a bucket").Command("kubectl castellan -n {cluster} radosgw-admin bucket limit check --warnings-only")}

	nearQuota     = remedy{steps: advice.Do("if the pool is near its quota, raise quotas in its spec; otherwise add a disk, or free space").Guide(reclaimSpace)}
	poolFull      = remedy{steps: advice.Do("if the pool has reached its quota, raise quotas in its spec").Otherwise(full.steps)}
	noRedundancy  = remedy{steps: advice.Do("raise replicated.size of the pools, or mute the check in spec.healthCheck.muteHealthWarning")}
	noApplication = remedy{
		steps:   advice.Do("name the pool's application, which is rbd for block volumes, and otherwise cephfs, rgw or a word of your own"),
		pattern: regexp.MustCompile(`on pool '([\w.-]+)'`), command: "osd pool application enable ${1} rbd",
	}

	autoscale = remedy{
		steps:   advice.Do("remove pg_num and pg_autoscale_mode from the parameters in the pool's spec, if it has them, and let Ceph choose, which moves data"),
		pattern: regexp.MustCompile(`^[Pp]ool ([\w.-]+) (?:has|objects) `), command: "osd pool set ${1} pg_autoscale_mode on",
	}
	oddPGCount     = remedy{steps: advice.Do("set parameters.pg_num in the pool's spec to a power of two")}
	targetTooLarge = remedy{steps: advice.Do("lower or remove parameters.target_size_bytes in the pools' specs")}
	tooManyPGs     = remedy{steps: advice.Do("add OSDs or, if each OSD has 4 GiB of memory, raise mon_max_pg_per_osd to 500 in spec.cephConfig.global").
			Then("lowering the PG count of pools with little data helps too").Guide("reference/pools.md#placement-groups")}
)

// reportingMDS matches the name of the MDS that a detail is from.
var reportingMDS = regexp.MustCompile(`^mds\.([\w.-]+)\(mds\.\d+\): `)

// Filesystems
var (
	rankMissing = remedy{steps: advice.Do("wait while an MDS takes over and replays its journal, and do not restart it").
			Then("to see the progress").Command(ceph + "fs status")}
	tooFewMDSs  = remedy{steps: advice.Do("start the MDS pods that do not run, or lower spec.metadataServer.activeCount of the CephFilesystem")}
	notJoinable = remedy{
		steps:   advice.Do("if the filesystem was taken down by hand, let the MDSs join it when that work is done"),
		pattern: regexp.MustCompile(`^fs ([\w.-]+) is offline`), command: "fs set ${1} joinable true",
	}
	damagedMetadata = remedy{
		steps: advice.Do("reset no journal, and read in the MDS's log what it could not read").
			Guide("https://docs.ceph.com/en/latest/cephfs/disaster-recovery/").
			Then("once that object is back or its OSDs are up again, let an MDS try a damaged rank again"),
		pattern: regexp.MustCompile(`^fs ([\w.-]+) mds\.(\d+) is damaged`), command: "mds repaired ${1}:${2}",
	}
	readOnlyMDS = remedy{
		steps:   advice.Do("repair the metadata pool, to which a write has failed; then let another MDS take over"),
		pattern: reportingMDS, command: "mds fail ${1}",
	}
	// A new leader of the mons does not notice that an MDS has withdrawn its last warning, so that stays until the MDS leaves.
	longReplay = remedy{
		steps: advice.Do("wait while the MDS is in the state replay").Command(ceph + "fs status").
			Then("only if it is active and the warning stays, the mons have kept an old report: let another MDS take over"),
		pattern: reportingMDS, command: "mds fail ${1}",
	}
	noStandby = remedy{steps: advice.Do("check that spec.metadataServer.placement of the CephFilesystem " +
		"leaves a node for each of its pods, two per activeCount")}
	mdsMemory   = remedy{steps: advice.Do("raise the memory in spec.metadataServer.resources of the CephFilesystem")}
	stuckClient = remedy{steps: advice.Do("restart the pods that mount this filesystem on the client's node; if they hang, reboot that node")}
	slowMDS     = remedy{steps: advice.Do("repair slow or missing OSDs first").
			Then("if there are none, raise the CPU in spec.metadataServer.resources of the CephFilesystem")}
)

// All daemons
var (
	crashed = remedy{steps: advice.Do("list the reports, and read them with crash info").Command(ceph + "crash ls-new").
		Then("then archive them").Command(ceph + "crash archive-all")}
	oldVersion = remedy{steps: advice.Do("let the upgrade finish, unless it has stopped").Guide("operations/upgrading.md#if-the-rollout-stops")}
	oldClients = remedy{steps: advice.Do("update the Ceph clients that AUTH_INSECURE_GLOBAL_ID_RECLAIM names, if any, " +
		"and then set auth_allow_insecure_global_id_reclaim to false in spec.cephConfig.mon")}
	oldKeys = remedy{steps: advice.Do("rotate the daemons' keys").Guide("operations/key-rotation.md#key-types")}
)

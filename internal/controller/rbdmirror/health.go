package rbdmirror

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/ceph/rbd"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/copies"
)

// This file judges whether each mirrored image has a recent copy at the other site. The evidence is the reports
// that the rbd-mirror daemons of both sites store in the pool. An image's Reports are keyed by the peer's mirror
// UUID, or by "" for the report of the site's own daemon.

// Reasons of names.ConditionMirroringHealthy, besides those of package copies.
const (
	ReasonSplitBrain = "SplitBrain"
	ReasonDaemons    = "DaemonsUnhealthy"
	ReasonImages     = "ImagesUnhealthy"
)

// health has the values of `rbd mirror pool status`, from best to worst.
type health int

const (
	healthOK health = iota
	healthUnknown
	healthWarning
	healthError
)

func (h health) String() string { return [...]string{"OK", "UNKNOWN", "WARNING", "ERROR"}[h] }

const (
	// reportLifetime is the age at which a report means that its daemon is down. Daemons renew their
	// reports every 30 seconds.
	reportLifetime = 2 * time.Minute
	// primaryReport is the description with which a daemon reports a primary image of its own cluster.
	primaryReport = "local image is primary"
)

// How messages name the two sites. Ceph's own names for them are usually their FSIDs.
const (
	thisSite = "this site"
	thePeer  = "the peer"
)

// progress is the JSON that ends the description in a daemon's report on a copy.
type progress struct {
	// Copied is the time of the last snapshot that was copied completely, or 0, and Newest that of the primary's newest
	// snapshot. Both are in Unix seconds.
	Copied int64 `json:"local_snapshot_timestamp"`
	Newest int64 `json:"remote_snapshot_timestamp"`
	// Activity is "syncing" while a snapshot is being copied.
	Activity       string  `json:"replay_state"`
	Percent        int     `json:"syncing_percent"`
	BytesPerSecond float64 `json:"bytes_per_second"`

	// A journal-mirrored copy has only these figures.
	EntriesBehind    int64   `json:"entries_behind_primary"`
	EntriesPerSecond float64 `json:"entries_per_second"`
}

// replica is what the two sites know of one mirrored image.
type replica struct {
	name string
	// bySnapshots is false for journal-based mirroring.
	bySnapshots bool
	// primaryHere means that this site has the primary image, and the peer has the copy.
	primaryHere bool
	// missing means that the site that should have the copy has no such image.
	missing    bool
	splitBrain bool
	// state is the worst that a daemon reports. It is Unknown if one of them has not reported for reportLifetime.
	state images.ReplayState
	// interval is that of the shortest snapshot schedule at the primary site, or 0.
	interval time.Duration
	// receiverBusy means that the site of the copy is transferring the first copy of this or another image.
	receiverBusy bool
	// progress is the most advanced one that a daemon reports.
	progress
}

// sites returns how messages name the site of the primary image and the site of its copy.
func (r replica) sites() (primary, secondary advice.Text) {
	if r.primaryHere {
		return thisSite, thePeer
	}
	return thePeer, thisSite
}

// replicas returns the mirrored images of both sites.
func (s state) replicas() []replica {
	// The peer's images count only if the two locations are paired. Otherwise MirroringReady says what is wrong.
	atPeer := map[string]images.MirroredImage{}
	if s.mirroredBack() {
		for _, image := range s.Remote.Mirroring.Images {
			atPeer[image.GlobalID] = image
		}
	}

	var all []replica
	for _, image := range s.Local.Mirroring.Images {
		entry := s.readReports(image)
		counterpart, exists := atPeer[image.GlobalID]
		entry.missing = entry.primaryHere && s.mirroredBack() && !exists
		if entry.missing {
			entry.progress = progress{} // the report is left from a copy that is gone
		}

		// Only the primary site takes snapshots, so its schedule counts. This site's stands in while the peer cannot be read.
		entry.interval = rbd.ShortestInterval(s.Schedules, s.At.Namespace, image.ID)
		if !entry.primaryHere && exists {
			entry.interval = rbd.ShortestInterval(s.Remote.Schedules, s.RemoteNamespace, counterpart.ID)
		}
		all = append(all, entry)
	}

	// A daemon copies five images at a time. Those that wait for their turn report "syncing" too, but no speed. They count as
	// advancing only if their site is transferring some first copy.
	receiverBusy := map[bool]bool{} // keyed by primaryHere: true is the peer, and false is this site
	for _, entry := range all {
		if entry.Activity == "syncing" && entry.Copied == 0 && entry.BytesPerSecond > 0 && entry.state == images.Replaying {
			receiverBusy[entry.primaryHere] = true
		}
	}
	for i := range all {
		all[i].receiverBusy = receiverBusy[all[i].primaryHere]
	}

	// The peer may have images without a copy here: a resync deletes the copy before it creates a new one, and a broken daemon
	// creates none.
	for _, image := range s.onlyAtPeer() {
		all = append(all, replica{
			name:        clip(cmp.Or(s.Remote.ImageNames[image.ID], image.ID)),
			bySnapshots: image.BySnapshots,
			missing:     true,
		})
	}
	return all
}

// onlyAtPeer returns the peer's primary images of which this site should have a copy, and has none.
func (s state) onlyAtPeer() []images.MirroredImage {
	receives := s.Local.PoolMirroring.Source() != nil && s.Local.Mirroring.MirrorsImages()
	if !receives || !s.mirroredBack() {
		return nil
	}

	here := map[string]bool{}
	for _, image := range s.Local.Mirroring.Images {
		here[image.GlobalID] = true
	}
	return slices.DeleteFunc(slices.Clone(s.Remote.Mirroring.Images), func(image images.MirroredImage) bool {
		// A copy is no primary image. The peer keeps the copy of an image that was deleted here for a moment.
		isCopy := image.Reports[""].State == images.Replaying
		return here[image.GlobalID] || isCopy || !image.Enabled
	})
}

// readReports combines the reports of the sites that may receive an image.
func (s state) readReports(image images.MirroredImage) replica {
	// This site's daemon reports on what it receives, and a peer's daemon on what this site sends.
	var reports []images.Report
	for _, peer := range s.Local.PoolMirroring.Peers {
		if peer.Direction != images.SendOnly {
			reports = append(reports, image.Reports[""])
		}
		if peer.Direction != images.ReceiveOnly && peer.MirrorUUID != "" {
			reports = append(reports, image.Reports[peer.MirrorUUID])
		}
	}

	combined := replica{name: s.imageName(image.ID), bySnapshots: image.BySnapshots, state: images.Stopped}
	for _, report := range reports {
		combined.state = min(combined.state, report.State) // a lower state is worse
		if s.Now.Sub(report.Time) > reportLifetime {
			combined.state = images.Unknown
		}

		// A description looks like `replaying, {"local_snapshot_timestamp":...}`.
		var reported progress
		_, details, _ := strings.Cut(report.Description, ", ")
		hasProgress := json.Unmarshal(ceph.StandardJSON([]byte(details)), &reported) == nil
		if hasProgress && reported.Copied >= combined.Copied {
			combined.progress = reported
		}
		combined.splitBrain = combined.splitBrain || strings.Contains(report.Description, "split-brain")
	}

	// Ceph reports no error for two primaries until one of them is demoted.
	bothPrimary := len(reports) > 1 && combined.state == images.Stopped &&
		!slices.ContainsFunc(reports, func(report images.Report) bool { return report.Description != primaryReport })
	combined.splitBrain = combined.splitBrain || bothPrimary

	// This site's daemon says whether the image is primary. A site that only sends has no daemon, so its images count as
	// primary, unless the peer's daemon says that its own image is.
	primaryAtPeer := slices.ContainsFunc(reports, func(report images.Report) bool { return report.Description == primaryReport })
	onlySends := s.Local.PoolMirroring.Source() == nil && !primaryAtPeer
	combined.primaryHere = image.Reports[""].Description == primaryReport || onlySends
	return combined
}

// copy returns the age and the schedule of the image's copy, which package copies judges.
func (r replica) copy(now time.Time) copies.Copy {
	// Ceph has the state Syncing only while it creates a copy, which for a journal-mirrored image includes the data.
	described := copies.Copy{Advancing: r.state == images.Syncing}

	if r.bySnapshots {
		described.Interval = r.interval
		described.Advancing = described.Advancing || (r.Activity == "syncing" && r.receiverBusy)
		if r.Copied > 0 {
			described.AsOf = time.Unix(r.Copied, 0)
		}
		return described
	}

	// A journal has no times. Its age is estimated as the time that the remaining entries will take.
	described.Continuous = true
	if r.state == images.Replaying && !r.missing {
		const slowest = 1e-3           // entries per second
		const longest = 24 * time.Hour // prevents an overflow
		seconds := float64(r.EntriesBehind) / max(r.EntriesPerSecond, slowest)
		described.AsOf = now.Add(-time.Duration(min(seconds, longest.Seconds())) * time.Second)
	}
	return described
}

// isBeingCopied reports whether a daemon says that it replays the image or makes its first copy.
func (r replica) isBeingCopied() bool {
	return r.state == images.Replaying || r.state == images.Syncing
}

// problem returns why an image is not protected, or nil.
func (s state) problem(image replica) *copies.Problem {
	primary, secondary := image.sites()
	checkDaemon := advice.Do("check the link, and the log of Deployment "+app+"-a at %s", secondary)
	takeSnapshot := advice.Do("at %s, take a snapshot of each, beginning with", primary).
		Plugin(s.Pool.Namespace, "rbd mirror image snapshot %s/%s", s.locationAt(primary), image.name)
	problem := &copies.Problem{Name: image.name, Reason: image.copy(s.Now).Judge(s.Now)}

	// Each message is followed by the names of the images that have the problem, so some end in "for" or "of". The first three
	// cases ignore the judgement of the copy's age, because they make the reported times meaningless.
	switch {
	case image.missing:
		problem.Reason = copies.ReasonNeverCopied
		problem.Message = string(secondary) + " has no copy of"
		problem.Remedy = advice.Do("a new image or a resync gets one within a minute").Otherwise(checkDaemon)

	case !image.primaryHere && s.Local.PoolMirroring.Source() == nil:
		problem.Reason = ReasonImages
		problem.Message = "this site has no peer to copy from, so nothing updates its copy of"
		problem.Remedy = advice.Do("list the peer's Secret in " + peersField + " of the pool").Otherwise(pairRemedy)

	case !image.isBeingCopied():
		problem.Reason = ReasonImages
		problem.Message = "not being copied"
		problem.Remedy = advice.Do("check the peer, which needs a Ready CephRBDMirror, with dr health there").
			Then("ask for Ceph's own reason").Plugin(s.Pool.Namespace, "rbd mirror pool status --verbose %s", s.At)

	case problem.Reason == copies.ReasonCurrent:
		return nil

	case problem.Reason == copies.ReasonNoSchedule && !image.primaryHere && !s.mirroredBack():
		problem.Reason = copies.ReasonNotChecked
		problem.Message = "cannot read the peer's snapshot schedule of"
		problem.Remedy = advice.Do("fix what the condition " + names.ConditionMirroringReady + " reports")

	case problem.Reason == copies.ReasonNoSchedule:
		problem.Message = "later writes are never copied, because " + string(primary) + " has no snapshot schedule for"
		problem.Remedy = advice.Do("set spec.mirroring.snapshotSchedules at both sites")

	case problem.Reason == copies.ReasonInitialSync:
		problem.Message = "not protected until the first copy at " + string(secondary) + " is complete"
		problem.Name += fmt.Sprintf(" (%d%%)", image.Percent)

	case problem.Reason == copies.ReasonNeverCopied && image.Activity == "syncing":
		problem.Message = "the first copy at " + string(secondary) + " is not advancing"
		problem.Remedy = checkDaemon

	case problem.Reason == copies.ReasonNeverCopied:
		// A peer copies only the snapshots that were taken after it was paired.
		problem.Message = string(secondary) + " has never had a complete copy of"
		problem.Remedy = takeSnapshot

		// In the remaining cases the copy is behind.
	case !image.bySnapshots:
		problem.Message = "the copy at " + string(secondary) + " does not keep up with the journal of"
		problem.Remedy = checkDaemon

	default:
		problem.Message = "the copy at " + string(secondary) + " is older than its schedule promises"
		problem.Name += " (of " + time.Unix(image.Copied, 0).UTC().Format(time.RFC3339) + ")"
		problem.Remedy = checkDaemon
		if image.Newest == image.Copied { // everything is copied, so the schedule takes no snapshots
			problem.Message += ", and has the newest known snapshot of"
			problem.Remedy = takeSnapshot.Then("if that arrives, restart the schedules there").Plugin(s.Pool.Namespace, "ceph mgr fail").Otherwise(checkDaemon)
		}
	}
	return problem
}

// locationAt returns the pool and RADOS namespace as one of the two sites names them.
func (s state) locationAt(site advice.Text) images.Location {
	if site == thisSite {
		return s.At
	}
	return images.Location{Pool: s.At.Pool, Namespace: s.RemoteNamespace}
}

// summarize returns the status of the images, without the health of the daemons.
func summarize(replicas []replica) (status cephv1.MirroringStatusSpec, worst health) {
	counts := map[images.ReplayState]int{}
	oldest := int64(0)
	for _, image := range replicas {
		counts[image.state]++
		if image.state == images.Failed || image.splitBrain {
			worst = healthError
		} else if image.state != images.Replaying && image.state != images.Stopped {
			worst = max(worst, healthWarning)
		}
		if image.splitBrain {
			status.SplitBrain = append(status.SplitBrain, image.name)
		}

		// The recovery point is that of the oldest copy. Only snapshot-based mirroring has the times for it.
		switch {
		case !image.bySnapshots:
			continue
		case image.Copied == 0:
			status.UnsyncedImages++
			continue
		case oldest == 0 || image.Copied < oldest:
			oldest = image.Copied
			status.OldestImage = image.name
			status.LastSyncedSnapshot = time.Unix(image.Copied, 0).UTC().Format(time.RFC3339)
		}
		status.LagSeconds = max(status.LagSeconds, image.Newest-image.Copied)
	}

	slices.Sort(status.SplitBrain)
	status.SplitBrain = status.SplitBrain[:min(len(status.SplitBrain), maxListed)]
	status.Summary = &cephv1.PoolMirroringStatusSummary{ImageHealth: worst.String(), States: &cephv1.MirroringStates{
		StartingReplay: counts[images.StartingReplay],
		Replaying:      counts[images.Replaying],
		Syncing:        counts[images.Syncing],
		StoppingReplay: counts[images.StoppingReplay],
		Stopped:        counts[images.Stopped],
		Unknown:        counts[images.Unknown],
		Error:          counts[images.Failed],
	}}
	return status, worst
}

// daemonHealth returns the health of this site's daemons, and the problem unless that is healthOK.
func (s state) daemonHealth() (worst health, problem cephv1.Problem) {
	report := func(severity cephv1.Severity, message string, remedy advice.Remedy) cephv1.Problem {
		return cephv1.Problem{Reason: ReasonDaemons, Severity: severity, Message: message, Remedy: remedy}
	}

	onlySends := s.Local.PoolMirroring.Source() == nil && len(s.Local.PoolMirroring.Peers) > 0
	if onlySends {
		return healthOK, problem // such a site needs no daemon
	}
	if s.Services == nil {
		restartMgr := advice.Do("restart the mgr").Plugin(s.Pool.Namespace, "ceph mgr fail")
		return healthUnknown, report(cephv1.Waiting, "the mgr does not report on the rbd-mirror daemons", restartMgr)
	}
	service, served := s.Services[s.Local.PoolID]
	if !served {
		create := advice.Do("create a CephRBDMirror, or wait a minute for a new one")
		return healthError, report(cephv1.Blocked, "no rbd-mirror daemon serves pool "+s.At.Pool, create)
	}

	readLog := advice.Do("read the log of Deployment " + app + "-a")
	healthOfLevel := map[string]health{"warning": healthWarning, "error": healthError}
	for _, callout := range service.Callouts {
		if reported := healthOfLevel[callout.Level]; reported > worst {
			worst = reported
			pairAgain := advice.Do("if the peer has a new key or new mons, " + pairPool).Guide(pairGuide)
			problem = report(cephv1.Blocked, "rbd-mirror reports: "+clip(callout.Text), pairAgain.Otherwise(readLog))
		}
	}
	if worst == healthOK && !service.Leader {
		return healthWarning, report(cephv1.Waiting, "the rbd-mirror daemons have not elected a leader for pool "+s.At.Pool, readLog)
	}
	return worst, problem
}

// splitBrainRemedy is the same at both sites, because only the user knows which of them has the data to keep.
var splitBrainRemedy = advice.Do("first export the copy that is to be erased").Guide("guides/disaster-recovery.md#fail-back").
	Then("a resync here erases this site's copy and keeps the peer's, so if the application has last run here, change nothing here and resync at the peer")

// health returns status.mirroringStatus and the condition MirroringHealthy. last is the status that the object has now.
func (s state) health(last cephv1.MirroringStatusSpec) (cephv1.MirroringStatusSpec, kit.Condition) {
	replicas := s.replicas()
	status, ofImages := summarize(replicas)
	ofDaemons, daemonProblem := s.daemonHealth()
	status.Summary.DaemonHealth = ofDaemons.String()
	status.Summary.Health = max(ofImages, ofDaemons).String()

	if len(s.Local.PoolMirroring.Peers) == 0 {
		return status, kit.Condition{Type: names.ConditionMirroringHealthy} // a condition whose Status is empty is removed
	}

	// A daemon that loses its peer may drop the time of the last copy from its reports, just when the user needs it to decide
	// on a failover, so the last known time stays in the status. It does not stay for a copy that is missing or is being made
	// again, because the data of that time is gone.
	unreported := func(image replica) bool {
		return image.bySnapshots && !image.missing && !image.isBeingCopied()
	}
	if status.LastSyncedSnapshot == "" && slices.ContainsFunc(replicas, unreported) {
		status.LastSyncedSnapshot = last.LastSyncedSnapshot
		status.OldestImage = last.OldestImage
	}

	switch {
	case len(status.SplitBrain) > 0:
		return status, kit.Reporting(names.ConditionMirroringHealthy, cephv1.Problem{
			Reason: ReasonSplitBrain, Severity: cephv1.Blocked, Remedy: splitBrainRemedy,
			Message: "this site and the peer have different data in " + kit.Few(status.SplitBrain),
		})
	case ofDaemons != healthOK:
		return status, kit.Reporting(names.ConditionMirroringHealthy, daemonProblem)
	}

	// A remedy may name its image. Images with the same fault share that of the first, so that they form one problem.
	var problems []copies.Problem
	remedies := map[string]advice.Remedy{}
	for _, image := range replicas {
		problem := s.problem(image)
		if problem == nil {
			continue
		}
		if first, isRepeated := remedies[problem.Message]; isRepeated {
			problem.Remedy = first
		}
		remedies[problem.Message] = problem.Remedy
		problems = append(problems, *problem)
	}
	return status, copies.Condition(problems, fmt.Sprintf("%d images are mirrored", len(replicas)))
}

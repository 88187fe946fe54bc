// Package diskhealth reports in status.diskHealth what Ceph knows about the OSDs' disks: SMART's verdict, wear, and
// crashes from I/O errors. It adds the node, serial number and slot from the inventory. It only reports: it
// never touches a disk or changes Ceph, and no other controller acts on its result.
//
// A steady-state reconcile sends the same few commands however many OSDs there are. SMART samples are large, so a
// reconcile reads those of one disk at most.
package diskhealth

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/log"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/osd/inventory"
)

const (
	pollPeriod = time.Minute
	// smartPeriod is how long a disk's verdict is reused. Ceph takes a new sample once a day.
	smartPeriod = 6 * time.Hour
)

// Controller maintains status.diskHealth.
type Controller struct{ access.Reader }

// Options returns the controller's options for kit.Register.
func Options() kit.Options {
	return kit.Options{Name: "disk-health", Gate: access.IfBootstrapped, When: access.When(), Report: kit.Report{None: true}}
}

// Observed is the input to Plan.
type Observed struct {
	// Read is false if a read has failed. The other fields are then empty.
	Read bool
	OSDs inventory.Rows
	// Devices are the disks that OSDs use.
	Devices []osd.Device
	// Verdicts holds the SMART verdicts by Ceph's device ID. It lacks the disks whose samples have not been read in this period.
	Verdicts map[string]verdict
	// IOErrors holds the crashes from I/O errors by OSD ID, without those of an earlier OSD with the same ID.
	IOErrors map[int][]status.Crash
}

// New implements kit.Controller.
func (*Controller) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller. Other controllers report a Ceph that does not answer.
func (c *Controller) Observe(ctx context.Context, cl *cephv1.CephCluster) (Observed, error) {
	observed, err := c.read(ctx, cl)
	if err != nil && !ceph.Unreachable(err) {
		log.FromContext(ctx).Error(err, "reading the health of disks")
	}
	return observed, nil
}

func (c *Controller) read(ctx context.Context, cl *cephv1.CephCluster) (Observed, error) {
	cluster, err := c.Open(ctx, cl)
	if err != nil {
		return Observed{}, err
	}
	osdMap, err := osd.Recent(ctx, cluster.Recent())
	if err != nil {
		return Observed{}, err
	}
	if len(osdMap.OSDs) == 0 {
		return Observed{Read: true}, nil // a new cluster may not have a mgr yet
	}

	// Ceph still lists the old disk of an OSD that is destroyed, or whose successor has not booted yet.
	uuids := map[int]string{}
	for _, o := range osdMap.OSDs {
		if !o.Destroyed() && !o.New() {
			uuids[o.ID] = o.UUID
		}
	}

	observed := Observed{Read: true}
	observed.Devices, err = readDevices(ctx, cluster.Ceph, uuids)
	if err != nil {
		return Observed{}, err
	}
	observed.IOErrors, err = readIOErrors(ctx, cluster.Ceph, uuids)
	if err != nil {
		return Observed{}, err
	}

	objects, err := inventory.Read(ctx, c.Cache, cl.Namespace)
	if err != nil {
		return Observed{}, err
	}
	// Without its node's report, an OSD still has the record on its Deployment.
	observed.OSDs, _ = c.Inventory.Join(objects, osdMap.FSID)

	observed.Verdicts = readVerdicts(ctx, cluster.Ceph, observed.Devices, !hasInactivePGs(cl))
	return observed, nil
}

// readDevices returns the disks that the OSDs in uuids use. Other daemons, such as mons, are removed from each disk's Daemons.
func readDevices(ctx context.Context, commander ceph.Commander, uuids map[int]string) ([]osd.Device, error) {
	all, err := osd.New(commander).Devices(ctx)
	if err != nil {
		return nil, err
	}

	var used []osd.Device
	for _, disk := range all {
		disk.Daemons = slices.DeleteFunc(disk.Daemons, func(daemon string) bool {
			id, isOSD := osd.IDOf(daemon)
			return !isOSD || uuids[id] == ""
		})
		if len(disk.Daemons) > 0 {
			used = append(used, disk)
		}
	}
	return used, nil
}

// readIOErrors returns the crashes from I/O errors of the OSDs in uuids.
func readIOErrors(ctx context.Context, commander ceph.Commander, uuids map[int]string) (map[int][]status.Crash, error) {
	crashes, err := status.New(commander).NewCrashes(ctx)
	if err != nil {
		return nil, err
	}

	byOSD := map[int][]status.Crash{}
	for _, crash := range crashes {
		if id, isOSD := osd.IDOf(crash.Daemon); isOSD && uuids[id] != "" && crash.FromIOError() {
			byOSD[id] = append(byOSD[id], crash)
		}
	}

	// A replacement keeps the OSD's ID. A crash of the old disk can be posted late, and must not count against the new disk.
	for id, own := range byOSD {
		created, err := kit.Memo(ctx, ceph.OSDName(id), uuids[id], func() (time.Time, error) {
			metadata, err := osd.New(commander).MetadataOf(ctx, id)
			return metadata.Created(), err
		})
		if err != nil && !ceph.NotFound(err) {
			return nil, fmt.Errorf("reading when osd.%d was created: %w", id, err)
		}
		byOSD[id] = slices.DeleteFunc(own, func(crash status.Crash) bool { return crash.Time().Before(created) })
	}
	return byOSD, nil
}

// hasInactivePGs reports whether a read of SMART samples, which are stored in a pool, could hang in the mgr.
func hasInactivePGs(cl *cephv1.CephCluster) bool {
	if cl.Status.CephStatus == nil {
		return false
	}
	_, raised := cl.Status.CephStatus.Details["PG_AVAILABILITY"]
	return raised
}

// errNotRead keeps kit.Memo from remembering anything about a disk that was not read.
var errNotRead = errors.New("the disk's samples have not been read in this period")

// readVerdicts returns the verdicts that have been read in the current smartPeriod, which kit.Memo keeps between reconciles.
// If mayRead is true, it reads the samples of one more disk.
func readVerdicts(ctx context.Context, commander ceph.Commander, devices []osd.Device, mayRead bool) map[string]verdict {
	now := kit.Now(ctx)
	period := now.Truncate(smartPeriod).Unix()

	// A large cluster has more disks than a period has reconciles. The starting point therefore advances by the number of
	// reconciles in a period, so that every disk is read eventually.
	first := int(period / int64(pollPeriod/time.Second))

	verdicts := map[string]verdict{}
	for i := range devices {
		id := devices[(first+i)%len(devices)].ID
		result, err := kit.Memo(ctx, id, period, func() (verdict, error) {
			if !mayRead {
				return noVerdict, errNotRead
			}
			mayRead = false
			return readVerdict(ctx, commander, id, now), nil
		})
		if err != nil {
			break // neither this disk nor the later ones have had their turn
		}
		verdicts[id] = result

		// A few hung commands block every other command to the mgr (package conn). After one, no further disk is read in this
		// period: the remembered verdict clears mayRead again in each reconcile.
		if result == unanswered {
			mayRead = false
		}
	}
	return verdicts
}

func readVerdict(ctx context.Context, commander ceph.Commander, deviceID string, now time.Time) verdict {
	samples, err := osd.New(commander).SMARTSamples(ctx, deviceID)
	if err == nil {
		return verdictOf(samples, now)
	}
	if ceph.Again(err) {
		return unreadable // a new cluster lacks the mgr's pool
	}

	log.FromContext(ctx).Error(err, "reading SMART data", "device", deviceID)
	if ceph.Unreachable(err) {
		return unanswered
	}
	return unreadable
}

// Plan implements kit.Controller. After a failed read, the status stays as it is.
func (*Controller) Plan(cl *cephv1.CephCluster, observed Observed) kit.Plan {
	if !observed.Read {
		return kit.Plan{Next: pollPeriod}
	}
	next := cl.DeepCopy()
	next.Status.DiskHealth = report(observed, cl.Status.DiskHealth)
	return kit.Plan{Status: next, Next: pollPeriod}
}

// Teardown implements kit.Controller.
func (*Controller) Teardown(*cephv1.CephCluster, Observed) kit.Plan { return kit.Plan{} }

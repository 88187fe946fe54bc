// Package shutdown carries out planned downtime. Controller stops and starts a whole cluster. Maintenance keeps Ceph from
// marking the OSDs of nodes in maintenance out.
//
// A stop is the one exception to the disruption budget. It has these steps:
//
//  1. Wait until no volume is attached or mounted, and no encrypted OSD might fail to get its key again.
//  2. Pause all other controllers with names.StopStateAnnotation.
//  3. Let the restarts and the Jobs that are in flight end.
//  4. Scale the daemons to zero in stages.
//
// Each step follows from the Deployments, so either direction can be interrupted or reversed at any point.
// Once the other controllers are paused, every wait for Ceph has a time limit.
package shutdown

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/cluster/downtime"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kit/record"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/consumers"
)

// stopRecord is where Controller records what it has changed in Ceph.
const stopRecord = record.InCeph[cephChanges]("castellan/stop")

// Controller stops and starts CephClusters.
type Controller struct{ access.Reader }

// Options returns the controller's options for kit.Register.
func Options() kit.Options {
	return kit.Options{
		Name:   "shutdown",
		Gate:   whileRunning(names.ConditionStopped),
		Report: kit.SharedReport(names.ConditionStopped),
		When:   access.When(),
		// A reconcile that began before the pause may still start a daemon.
		Watches: []kit.Watch{{Object: &appsv1.Deployment{}, When: kube.SpecChanged(), Map: toPausedClusters}},
	}
}

func toPausedClusters(ctx context.Context, cache client.Reader, obj client.Object) (keys []kit.Key) {
	var list cephv1.CephClusterList
	_ = cache.List(ctx, &list, client.InNamespace(obj.GetNamespace()), client.UnsafeDisableDeepCopy) // it fails in a namespace with only CSI drivers
	for i := range list.Items {
		if downtime.Paused(&list.Items[i]) != nil {
			keys = append(keys, client.ObjectKeyFromObject(&list.Items[i]))
		}
	}
	return keys
}

// Observed is the input to Plan. Only what the next step needs is read.
type Observed struct {
	Now time.Time
	// Forced means that the stop was requested with force.
	Forced bool
	// Attached describes the attached volumes.
	Attached []string
	// InFlight describes the work that a stop lets finish: holders of the disruption budget, and Jobs that write to disks.
	InFlight []string
	// KeyRefusal keeps an unforced stop from beginning while an encrypted OSD might not start again. It is otherwise nil.
	KeyRefusal *kit.Wait
	// Daemons has all Deployments of daemons, without their templates. Copies names the maintenance Deployments,
	// each of which uses a daemon's store.
	Daemons []*appsv1.Deployment
	Copies  []string
	// Terminating has the metadata of the daemons' pods that are being deleted.
	Terminating []metav1.ObjectMeta
	// NoEvictions makes the PDBs refuse all evictions while the other controllers are paused. Once the pods are gone, the PDBs
	// block no drain.
	NoEvictions kit.Plan
	// Ceph is nil if it was not read, or if the read has failed with CephErr.
	Ceph        *cephState
	CephErr     error
	Filesystems fs.Map
	// Mounted describes the clients of the filesystems. It omits NFS servers, which the stop ends itself. NFSMounted
	// says whether one of those has a session.
	Mounted    []string
	NFSMounted bool
}

// New implements kit.Controller.
func (*Controller) New() *cephv1.CephCluster { return &cephv1.CephCluster{} }

// Observe implements kit.Controller.
func (c *Controller) Observe(ctx context.Context, cl *cephv1.CephCluster) (Observed, error) {
	observed := Observed{Now: kit.Now(ctx), Forced: cl.Annotations[names.StopAnnotation] == downtime.Force}
	phase := downtime.StateOf(cl).Phase

	// A repair starts and stops daemons itself, so a stop or a start waits for it.
	repair := access.UnderRepair(cl)
	if repair != nil && (phase != downtime.Running || downtime.Requested(cl)) {
		return observed, kit.Waiting(*repair)
	}

	if err := c.readDaemons(ctx, cl, &observed); err != nil {
		return observed, fmt.Errorf("reading the daemons: %w", err)
	}

	// Before an unforced stop begins, read what would keep it from beginning. Once it has begun, and until the first daemon is
	// scaled down, read what it has to wait for.
	var err error
	unforced := cl.Annotations[names.StopAnnotation] == downtime.Stop
	switch {
	case phase != downtime.Stopping && unforced:
		observed.Attached, err = c.readAttachedVolumes(ctx, cl)
		if err == nil {
			observed.KeyRefusal, err = c.checkKeys(ctx, cl)
		}
	case phase == downtime.Stopping && !observed.anyScaledDown():
		observed.InFlight, err = c.readWorkInFlight(ctx, cl)
	}
	if err != nil {
		return observed, err
	}

	paused := phase != downtime.Running
	if paused {
		observed.NoEvictions, err = c.noEvictions(ctx, cl)
		if err != nil {
			return observed, err
		}
	}

	if observed.needsCeph(phase) {
		// Asking the MDSs for their clients is pointless if the stop is forced, or if attached volumes already block it.
		withClients := unforced && len(observed.Attached) == 0
		observed.CephErr = c.readCeph(ctx, cl, paused, withClients, &observed)
	}

	if phase == downtime.Stopping && unforced && observed.flushIsNext() {
		observed.Attached, err = c.readAttachedVolumes(ctx, cl) // a pod may have started since the stop began
	}
	return observed, err
}

// readDaemons reads the daemons' Deployments and, during a stop, their terminating pods. It reads live, because each
// stage relies on the previous one. In a running cluster it reads them only if the cache shows a daemon that is still
// scaled down, as after the CephCluster was replaced with a manifest.
func (c *Controller) readDaemons(ctx context.Context, cl *cephv1.CephCluster, observed *Observed) error {
	if downtime.StateOf(cl).Phase == downtime.Running {
		cached, err := kube.List(ctx, c.Cache, &appsv1.DeploymentList{}, client.InNamespace(cl.Namespace))
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(cached.Items, func(deployment appsv1.Deployment) bool { return scaledDownByStop(&deployment) }) {
			return nil
		}
	}

	err := kube.Each(ctx, c.Live, &appsv1.DeploymentList{}, func(deployment *appsv1.Deployment) {
		switch {
		case typeOf(deployment) == "":
			return // not a Ceph daemon
		case strings.HasSuffix(deployment.Name, copySuffix) && typeOf(deployment).Row().Core:
			observed.Copies = append(observed.Copies, deployment.Name)
		default:
			observed.Daemons = append(observed.Daemons,
				&appsv1.Deployment{ObjectMeta: deployment.ObjectMeta, Spec: appsv1.DeploymentSpec{Replicas: deployment.Spec.Replicas}, Status: deployment.Status})
		}
	}, client.InNamespace(cl.Namespace))
	if err != nil {
		return err
	}

	if downtime.StateOf(cl).Phase != downtime.Stopping {
		return nil
	}
	return kube.Each(ctx, c.Live, &corev1.PodList{}, func(pod *corev1.Pod) {
		if typeOf(pod) != "" && pod.DeletionTimestamp != nil {
			observed.Terminating = append(observed.Terminating, pod.ObjectMeta)
		}
	}, client.InNamespace(cl.Namespace))
}

// readAttachedVolumes names volumes by their PVCs, because the operator may not read the pods of other namespaces.
func (c *Controller) readAttachedVolumes(ctx context.Context, cl *cephv1.CephCluster) ([]string, error) {
	return consumers.Resolver{Live: c.Live, Namespace: cl.Namespace, OperatorNamespace: c.Operator.Namespace}.Attached(ctx)
}

// noEvictions returns Observed.NoEvictions.
func (c *Controller) noEvictions(ctx context.Context, cl *cephv1.CephCluster) (kit.Plan, error) {
	cluster, err := c.IgnoringPause().Open(ctx, cl)
	if err != nil {
		return kit.Plan{}, err
	}
	return c.Budget(ctx, cluster).NoEvictions(ctx)
}

// checkKeys returns Observed.KeyRefusal.
func (c *Controller) checkKeys(ctx context.Context, cl *cephv1.CephCluster) (*kit.Wait, error) {
	cluster, err := c.IgnoringPause().Open(ctx, cl)
	if err != nil {
		return nil, err
	}
	return c.Budget(ctx, cluster).KeyRefusal(ctx), nil
}

// readWorkInFlight returns Observed.InFlight.
func (c *Controller) readWorkInFlight(ctx context.Context, cl *cephv1.CephCluster) ([]string, error) {
	// The grants are in Kubernetes, so the cluster need not be opened.
	grants, err := c.Budget(ctx, access.Cluster{Object: cl}).Grants(ctx)
	if err != nil {
		return nil, err
	}
	jobs, err := kube.List(ctx, c.Cache, &batchv1.JobList{}, client.InNamespace(cl.Namespace))
	if err != nil {
		return nil, err
	}
	return append(grants.Holders(), slices.Sorted(maps.Values(kube.DiskWriters(jobs.Items, nil)))...), nil
}

// readCeph sets observed.Ceph and Filesystems. With withClients, it also sets Mounted and NFSMounted if they still matter.
// paused says whether the other controllers are paused.
func (c *Controller) readCeph(ctx context.Context, cl *cephv1.CephCluster, paused, withClients bool, observed *Observed) error {
	reader := c.Reader
	if paused {
		reader = reader.IgnoringPause()
	}
	cluster, err := reader.Open(ctx, cl)
	if err != nil {
		return err
	}

	state, err := readCephState(ctx, cluster, stopRecord, paused)
	if err != nil {
		return err
	}
	if paused || withClients || len(state.Changes.Filesystems) > 0 {
		observed.Filesystems, err = fs.New(cluster.Ceph).Dump(ctx)
		if err != nil {
			return err
		}
	}
	observed.Ceph = &state

	// The clients matter until the first daemon is scaled down, and again just before the filesystems are taken down.
	underWay := downtime.StateOf(cl).Phase == downtime.Stopping && observed.anyScaledDown()
	clientsMatter := !underWay || observed.flushIsNext()
	if withClients && clientsMatter {
		observed.Mounted, observed.NFSMounted, err = readClients(ctx, cluster, observed.Filesystems)
	}
	return err
}

// readClients returns Observed.Mounted and NFSMounted. With an error, it returns what it has found so far. It skips
// the filesystems that do not serve: they cannot be asked, and a stop does not take them down.
func readClients(ctx context.Context, cluster access.Cluster, filesystems fs.Map) (mounted []string, byNFS bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()

	for _, filesystem := range filesystems.Filesystems {
		if !isOnline(filesystem) {
			continue
		}

		sessions, err := fs.Clients(ctx, ceph.FilesystemsOf(cluster.Ceph), filesystem.MDSMap.FSName)
		if err != nil {
			return mounted, byNFS, fmt.Errorf("listing the clients of filesystem %s: %w", filesystem.MDSMap.FSName, err)
		}
		for _, session := range sessions {
			if strings.HasPrefix(session.User, "nfs.") || strings.HasPrefix(session.User, "nfs-ganesha.") {
				byNFS = true
			} else {
				mounted = append(mounted, filesystem.MDSMap.FSName+" by "+kit.Clip(session.Name, 100))
			}
		}
	}
	return mounted, byNFS, nil
}

// Teardown implements kit.Controller. It undoes nothing: if the cluster's data is retained, the next CephCluster finds the record in Ceph.
func (*Controller) Teardown(*cephv1.CephCluster, Observed) kit.Plan { return kit.Plan{} }

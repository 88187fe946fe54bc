package lifecycle

import (
	"context"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/identity"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/cephcluster/cleanup"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/settings"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/decisiontest"
)

// deletedCluster is a CephCluster that is being deleted, and the objects that exist beside it.
type deletedCluster struct {
	decisiontest.Fault
	// Ask selects the decision: "Start" (the teardown has not started), "Recreate" (the identity is being recreated) or
	// "Dependents". By default, the deletion is observed and its next step is planned.
	Ask                          string
	Cluster                      cephv1.CephCluster
	Older                        *cephv1.CephCluster
	Identity, Key                *corev1.Secret
	Endpoints, Report, ConfigMap *corev1.ConfigMap
	PDB                          *policyv1.PodDisruptionBudget
	Deployment                   *appsv1.Deployment
	Job                          *batchv1.Job
	Pod                          *corev1.Pod
	Service                      *corev1.Service
	PVC                          *corev1.PersistentVolumeClaim
	Node                         *corev1.Node
	// Hosts is the stored list, and HostsFSID the fsid stored with it.
	Hosts     cleanup.Hosts
	HostsFSID string
	// Cleaning has the status of the cleanup Jobs that were created for the hosts.
	Cleaning map[string]batchv1.JobStatus
}

// decide runs the controller against the objects, and describes its decision in the notation of the table.
func (f *deletedCluster) decide(t *testing.T) string {
	var hostList *corev1.ConfigMap
	if f.Hosts != nil {
		hostList = &corev1.ConfigMap{Data: f.Hosts.Data(nil, f.HostsFSID)}
		hostList.Name = identity.CleanupConfigMap
	}

	live := f.Reader(&f.Cluster, f.Older, f.Identity, f.Key, f.Endpoints, f.Report, f.ConfigMap, hostList, f.PDB, f.Deployment, f.Job, f.Pod, f.Service, f.PVC, f.Node)
	c := &Controller{Reader: childtest.Reader(live, nil, pods.Operator{})}
	c.Settings = func(context.Context) (settings.Settings, error) { return settings.Default(), f.Check("Settings") }
	ctx := kit.WithRequest(t.Context(), kit.Request{Now: decisiontest.Now})

	switch f.Ask {
	case "Start":
		return decisiontest.Plan(c.Teardown(&f.Cluster, Observed{}))
	case "Recreate":
		return decisiontest.Plan(c.Teardown(&f.Cluster, Observed{Recreate: kit.Apply{Object: f.Identity}}))
	case "Dependents":
		_, err := c.FindDependents(ctx, &f.Cluster)
		return decisiontest.Wait(nil, err)
	}

	observed, err := c.observeDeletion(ctx, &f.Cluster)
	if err != nil {
		return decisiontest.Wait(nil, err)
	}

	for name, status := range f.Cleaning {
		host := f.Hosts[name]
		job := cleanup.Job(observed.Cluster, host, cleanup.Request(observed.Cluster, host, f.Cluster.Spec.CleanupPolicy.SanitizeDisks), &f.Cluster.Spec)
		job.Status, observed.Deletion.Jobs[job.Name] = status, job
	}

	return decisiontest.Plan(c.Teardown(&f.Cluster, observed)) + "; image " + observed.Cluster.CephImage
}

// The cases are in testdata/teardown.txt. Each sets fields of a deletedCluster and gives the expected plan.
func TestTeardownDecisions(t *testing.T) {
	decisiontest.Run(t, "testdata/teardown.txt", decisiontest.Table[deletedCluster]{
		Names: map[string]any{
			"confirmation": string(cephv1.DeleteDataDirOnHostsConfirmation), "identitySecret": identity.Secret,
			"finalizer": names.DisasterProtectionFinalizer, "keyField": osdkey.KeyField, "idLabel": names.DeviceSetPVCIDLabel,
		},
		Decide: func(f *deletedCluster) string { return f.decide(t) },
	})
}

// Command renderpod prints the pod in which the operator runs a castellan-node command. The storage guest's
// tests, which are in another module, take their command lines, requests and mounts from it.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/controller/cephcluster/cleanup"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/jobs"
	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// input is read as JSON from the standard input.
type input struct {
	Command, FSID, MonHost string
	// OSD is the subject of the command and Others are the node's OSDs, as the node has reported them.
	OSD    wire.OSD
	Others []wire.OSD
	// Device and Serial name the new disk of a replacement.
	Device, Serial string
	// Encrypt makes the replacement a migration to encryption.
	Encrypt bool
	// Fingerprint identifies the key that a luks command installs or checks.
	Fingerprint string
}

func main() {
	var in input
	if err := json.NewDecoder(os.Stdin).Decode(&in); err != nil {
		log.Fatal(err)
	}
	pod, err := render(in)
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(pod)
	}
	if err != nil {
		log.Fatal(err)
	}
}

func render(in input) (corev1.PodSpec, error) {
	const node = "n"
	c, cl := podspec.Cluster{Namespace: "ns", FSID: in.FSID, DataDir: "/var/lib/rook"}, &cephv1.CephCluster{}
	inputs := jobs.Inputs{Cluster: c, MonHost: in.MonHost, Others: in.Others}
	state := plan.State{ID: in.OSD.ID, Saved: &plan.SavedState{
		UUID: in.OSD.UUID, Record: in.OSD, Node: node, Attempt: &plan.Attempt{Device: in.Device, Serial: in.Serial},
	}}
	if in.Encrypt {
		state.Saved.Operation, state.Saved.Encrypt = spec.Migrate, true
	}
	state.SameDisk = state.Saved.OnSameDisk(nil)

	osd := spec.Deployment(c, spec.OSD{Record: in.OSD}, podspec.User{})
	switch in.Command {
	case "activate", "luks hold":
		return osd.Spec.Template.Spec, nil
	case "luks rotate":
		return podOf(spec.RotationJob(c, osd, in.Fingerprint, podspec.User{}), nil)
	case "luks check":
		return podOf(spec.KeyCheckJob(c, osd, "check", in.Fingerprint, podspec.User{}), nil)
	case "provision":
		req := wire.Provision{Namespace: c.Namespace, Node: node, ConfigMap: spec.StatusMap(node), FSID: c.FSID, MonHost: in.MonHost}
		return podOf(spec.Job(c, spec.Prepare{Node: node, Request: req}), nil)
	case "prepare-pvc":
		req := wire.PreparePVC{PVCs: in.OSD.Volumes.PVCs, FSID: c.FSID, UUID: in.OSD.UUID, ID: -1, Encrypted: in.OSD.Encrypted}
		return podOf(spec.PVCJob(c, &cl.Spec, &cephv1.StorageClassDeviceSet{}, in.OSD.Volumes, req), nil)
	case "close":
		return podOf(jobs.Close(cl, inputs, state))
	case "replace":
		return podOf(jobs.Prepare(cl, inputs, state))
	case "zap":
		return podOf(jobs.Zap(cl, inputs, state))
	case "cleanup":
		host := cleanup.Host{Name: node, Volumes: in.OSD.Volumes}
		return podOf(cleanup.Job(c, host, cleanup.Request(c, host, cephv1.SanitizeDisksSpec{}), &cl.Spec), nil)
	}
	return corev1.PodSpec{}, fmt.Errorf("unknown command %q", in.Command)
}

func podOf(job *batchv1.Job, err error) (corev1.PodSpec, error) {
	if err != nil {
		return corev1.PodSpec{}, err
	}
	return job.Spec.Template.Spec, nil
}

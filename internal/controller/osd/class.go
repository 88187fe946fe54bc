package osd

import (
	"cmp"
	"context"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/castellan-storage/castellan/internal/ceph"
	cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/controller/osd/plan"
	"github.com/castellan-storage/castellan/internal/controller/osd/selection"
	"github.com/castellan-storage/castellan/internal/controller/osd/spec"
)

// classes asks Ceph for the device classes of OSDs that have run and of which nothing here
// says the class: a disk without volumes does not carry it. The answer is kept as a label of the
// Deployment, so a steady cluster is not asked.
func (s *DaemonSeen) classes(ctx context.Context, commander ceph.Commander) error {
	if !slices.ContainsFunc(s.Decisions, func(d plan.Decision) bool {
		return (d.What == plan.Create || d.What == plan.Keep || d.What == plan.Rebuild) && d.Record.UUID != "" && s.State.Known[d.ID].Booted && s.noted(d) == ""
	}) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	tree, err := cephosd.New(commander).Tree(ctx)
	if err != nil {
		return err
	}
	s.Classes = map[int]string{}
	for _, n := range tree.Nodes {
		if n.Type == "osd" {
			s.Classes[n.ID] = n.DeviceClass
		}
	}
	return nil
}

// noted is the class that stands on an OSD's volume or Deployment. With another disk it may have
// another one.
func (s *DaemonSeen) noted(d plan.Decision) string {
	label := ""
	if live := s.Live[d.ID]; live != nil && d.What != plan.Rebuild {
		label = live.Labels[spec.ClassLabel]
	}
	return cmp.Or(d.Record.DeviceClass, label)
}

// class is an OSD's device class. For one that has never run it is the one that Ceph will give
// it: the spec's, or what BlueStore makes of the disk.
func (s *DaemonSeen) class(d plan.Decision, conf selection.Settings) string {
	if c := cmp.Or(s.noted(d), s.Classes[d.ID]); c != "" || s.State.Known[d.ID].Booted {
		return c
	}
	byDisk := "ssd"
	if d.Record.Data.Rotational {
		byDisk = "hdd"
	}
	return cmp.Or(conf.Device.DeviceClass, byDisk)
}

// calm lets the pods of a Deployment that is as wanted but for the label of its class keep the
// one that they have: a label alone restarts no OSD.
func calm(want, live *appsv1.Deployment, nodeImage string) {
	if pods.UpToDate(live, want) {
		return
	}
	for _, label := range []string{live.Spec.Template.Labels[spec.ClassLabel], ""} {
		same := want.DeepCopy()
		if same.Spec.Template.Labels[spec.ClassLabel] = label; label == "" {
			delete(same.Spec.Template.Labels, spec.ClassLabel)
		}
		if pods.UpToDate(live, pods.Stamp(same, nodeImage)) {
			*want = *same
			return
		}
	}
}

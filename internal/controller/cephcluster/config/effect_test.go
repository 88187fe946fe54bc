package config

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/endpoints"
	"github.com/castellan-storage/castellan/internal/kit"
)

var backfills = options.Option{Who: "osd", Name: "osd_max_backfills"}

// tunedCluster reconciles a cluster with some options for its OSDs, and counts the writes.
type tunedCluster struct {
	t        *testing.T
	cl       *cephv1.CephCluster
	db       database
	record   options.Record
	override *corev1.ConfigMap
	now      time.Time

	cephWrites, recordWrites int
}

func newTunedCluster(t *testing.T, osdOptions map[string]string) *tunedCluster {
	cl := &cephv1.CephCluster{Namespace: "ns", Name: "c"}
	cl.Spec.CephConfig = map[string]map[string]string{"osd": osdOptions}
	return &tunedCluster{t: t, cl: cl, db: database{}, now: time.Unix(1790000000, 0)}
}

// reconcile returns the condition CephSettingsApplied, and lets a second pass.
func (c *tunedCluster) reconcile() kit.Condition {
	plan := (&Controller{}).Plan(c.cl, Observed{
		Ready: true, Now: c.now, Bootstrapping: cleaned, Override: c.override,
		Desired: desiredOptions(c.cl, endpoints.List{}, nil), Current: c.db.dump(), Record: c.record,
	})
	if plan.Wait != nil {
		c.t.Fatalf("wait = %s, want the cluster to stay ready", plan.Wait)
	}

	var changes int
	c.record, changes = carryOut(c.t, plan, c.db, c.record)
	c.cephWrites += changes
	c.recordWrites += len(plan.Apply)
	c.now = c.now.Add(time.Second)
	return plan.Conditions[0]
}

// The OSDs remove the option either before the operator has read it back, or after that.
func TestOptionThatMClockRemovesIsReportedAndLeftAlone(t *testing.T) {
	for _, readBacks := range []int{0, 1} {
		c := newTunedCluster(t, map[string]string{})
		c.reconcile()
		c.reconcile()
		c.cl.Spec.CephConfig["osd"][backfills.Name] = "8"
		c.cephWrites, c.recordWrites = 0, 0

		reportedAt := 0
		for round := 1; c.now.Unix() < 1790000000+12*60; round++ {
			condition := c.reconcile()
			for range readBacks {
				condition = c.reconcile()
			}
			delete(c.db, backfills)

			if reportedAt == 0 && condition.Reason == reasonUndone {
				reportedAt = round
			}
			named := strings.Contains(condition.Message, "spec.cephConfig[osd][osd_max_backfills]") && strings.Contains(condition.Message, overrideRecovery)
			if reportedAt > 0 && (!named || len(condition.Problems) != 1) {
				t.Fatalf("round %d: condition = %+v, want one lasting problem with the field and the cure", round, condition)
			}
		}
		if reportedAt != 3 || c.cephWrites != 4 || c.recordWrites > 10 {
			t.Errorf("reported in round %d, with %d writes in Ceph and %d of the record in 12 minutes; want round 3, 4 and at most 10",
				reportedAt, c.cephWrites, c.recordWrites)
		}

		// The cure takes effect at once. The OSDs may see the limit before the cure, and remove it one last time.
		c.cl.Spec.CephConfig["osd"][overrideRecovery] = "true"
		c.reconcile()
		delete(c.db, backfills)
		c.reconcile()
		if condition := c.reconcile(); condition.Status != "" || c.db[backfills] != "8" {
			t.Errorf("after the cure, the option is %q and the condition %+v; want 8 and none", c.db[backfills], condition)
		}
	}
}

func TestUndoneOptionRecoversWithoutAnEdit(t *testing.T) {
	scrubs := options.Option{Who: "osd", Name: "osd_max_scrubs"}
	c := newTunedCluster(t, map[string]string{scrubs.Name: "2"})
	c.reconcile()
	c.reconcile()

	// Two changes by hand are both reverted without a report, if they are far apart.
	for range 2 {
		c.db[scrubs] = "9"
		if condition := c.reconcile(); condition.Status != "" || c.db[scrubs] != "2" {
			t.Fatalf("the option is %q and the condition %+v, want 2 and none", c.db[scrubs], condition)
		}
		c.now = c.now.Add(options.RetryUndone)
		c.reconcile()
	}

	for range 2 {
		c.db[scrubs] = "9"
		c.reconcile()
		c.reconcile()
	}
	if condition := c.reconcile(); !strings.Contains(condition.Message, "kubectl castellan -n ns ceph config log") {
		t.Fatalf("condition = %+v, want it to lead to Ceph's history", condition)
	}

	for range 2 {
		c.now = c.now.Add(options.RetryUndone)
		c.reconcile()
	}
	if condition := c.reconcile(); condition.Status != "" || c.db[scrubs] != "2" {
		t.Errorf("once nothing undoes it, the option is %q and the condition %+v; want 2 and none", c.db[scrubs], condition)
	}
}

func TestIgnoredOptionsAreReported(t *testing.T) {
	for name, test := range map[string]struct {
		osdOptions map[string]string
		conf, want string
	}{
		"a sleep":                       {osdOptions: map[string]string{"osd_recovery_sleep_hdd": "0.1"}, want: "mClock"},
		"no sleep":                      {osdOptions: map[string]string{"osd_recovery_sleep_hdd": "0"}},
		"a sleep with wpq":              {osdOptions: map[string]string{"osd_scrub_sleep": "1", "osd_op_queue": "wpq"}},
		"a sleep with wpq in ceph.conf": {osdOptions: map[string]string{"osd_scrub_sleep": "1"}, conf: "[osd]\nosd op queue = wpq\n"},
		"another value in ceph.conf":    {osdOptions: map[string]string{"osd_max_scrubs": "2"}, conf: "[global]\nosd max scrubs = 1\n", want: "precedence"},
		"the same value in ceph.conf":   {osdOptions: map[string]string{"osd_max_scrubs": "2"}, conf: "[osd]\nosd max scrubs = 2\n"},
		"an exception for one OSD":      {osdOptions: map[string]string{"osd_max_scrubs": "2"}, conf: "[osd.1]\nosd max scrubs = 1\n"},
	} {
		c := newTunedCluster(t, test.osdOptions)
		if test.conf != "" {
			c.override = &corev1.ConfigMap{Data: map[string]string{pods.OverrideKey: test.conf}}
		}
		c.reconcile()

		got := c.reconcile()
		if (got.Reason == reasonIgnored) != (test.want != "") || !strings.Contains(got.Message, test.want) {
			t.Errorf("%s: condition = %+v, want %q", name, got, test.want)
		}
	}
}

package crash

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// A search judges a history by its harm. Every broken rule is a defect, except for a wait: a stall that needs two faults,
// names its cause, and ends with those faults. Waits are counted, and get neither a special case nor an excuse.

// subjectReplacements is the subject of a stall that the status of the OSDs' replacements must explain.
const subjectReplacements = "replacements"

// judgeStall returns the stall if it is a defect. Otherwise it records a wait, and the history goes on. The rule end-state
// later shows whether that wait ends with its faults. subject says whose status must name the cause: see statusOf.
func (s *simulation) judgeStall(subject string, stall error) error {
	faults := s.lastingFaults()
	status := s.statusOf(subject)
	namesCause := slices.ContainsFunc(faults, func(fault *regexp.Regexp) bool { return fault.MatchString(status) })

	// A stall during an outage may be what prolongs the outage.
	outage := s.hadNoQuorum || s.inactivePGs > 0
	if !s.countsWaits || len(faults) < 2 || !namesCause || outage {
		return stall
	}

	s.logf("  a wait: %s", symptomOf(stall))
	s.waits = append(s.waits, stall)
	return nil
}

// lastingFaults returns a pattern for each node that is dead, cordoned or in maintenance, each lost disk and each crashed mon.
// The pattern matches a message that names the fault, or an OSD that is down because of it.
func (s *simulation) lastingFaults() []*regexp.Regexp {
	var faults []*regexp.Regexp
	add := func(words ...string) {
		faults = append(faults, regexp.MustCompile(`\b(`+strings.Join(words, "|")+`)\b`))
	}

	cl, err := s.getCluster(s.ctx)
	if err != nil {
		s.t.Fatal(err)
	}

	for _, node := range s.nodes() {
		maintained := cl.Annotations[names.NodeMaintenanceAnnotation] == node
		if !s.deadNodes[node] && !s.unschedulable[node] && !maintained {
			continue
		}
		words := []string{node}
		if maintained {
			words = append(words, "node maintenance")
		}
		for _, o := range s.osds() {
			if spec.HostOf(o.Deployment) == node && !slices.Contains(s.ceph.RunningOSDs(), o.id) {
				words = append(words, ceph.OSDName(o.id))
			}
		}
		add(words...)
	}

	for _, o := range s.osds() {
		if s.lostDisk(o) {
			add(ceph.OSDName(o.id))
		}
	}

	for _, id := range s.ceph.Mons() {
		if s.crashedMons[id] {
			add("mon." + id) // the dot also matches a space
		}
	}
	return faults
}

// statusOf returns what the status says about a component of the CephCluster, a type of daemon, or subjectReplacements.
func (s *simulation) statusOf(subject string) string {
	cl, err := s.getCluster(s.ctx)
	if err != nil {
		s.t.Fatal(err)
	}

	var text strings.Builder
	switch subject {
	case subjectReplacements:
		for _, o := range s.osds() {
			fmt.Fprintln(&text, o.Annotations[names.ReplaceRefusedAnnotation])
		}
		if storage := cl.Status.CephStorage; storage != nil {
			for _, r := range storage.Replacements {
				fmt.Fprintln(&text, r.WaitingFor)
			}
		}
	case string(names.MDS), string(names.RGW):
		for line := range strings.Lines(s.conditions()) {
			if strings.HasPrefix(line, "CephFilesystem ") || strings.HasPrefix(line, "CephObjectStore ") {
				text.WriteString(line)
			}
		}
	default:
		text.WriteString(reportOf(cl, subject))
	}
	return text.String()
}

// judgeStall accepts a stall only with two lasting faults, a status that names one of them, and no outage.
func TestOnlyAnExplainedStallOfTwoFaultsIsAWait(t *testing.T) {
	s := storyOf(t, shape{Nodes: 4, OSDs: "raw", Pool: "size 3"})
	s.countsWaits = true
	stall := errors.New("rule update-ends: a stall")
	isWait := func(subject string) bool { return s.judgeStall(subject, stall) == nil }

	s.must(s.cordonOnly(0), s.changeSpec("edit the OSDs", func(c *cephv1.ClusterSpec) {
		c.Annotations = cephv1.AnnotationsSpec{"osd": {editAnnotation: "1"}}
	}), s.idle())
	s.expectMessage(names.ComponentOSD, "cordoned")
	s.expect("a stall with one fault is a wait", isWait(names.ComponentOSD), false)

	s.must(s.cordonOnly(1), s.idle())
	s.expect("a stall with two faults is a wait", isWait(names.ComponentOSD), true)
	s.expect("a stall whose status names no fault is a wait", isWait(names.ComponentMgr), false)

	s.inactivePGs = 1
	s.expect("a stall during an outage is a wait", isWait(names.ComponentOSD), false)
}

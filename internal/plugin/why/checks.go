package why

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/health"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
)

// This file turns Ceph's health checks into findings, and connects them to the pools, filesystems and daemons that they
// concern.

// checkFinding states one of Ceph's health checks, without its causes.
func (q *inquiry) checkFinding(namespace string, check health.Check) *Finding {
	f := q.newCephFinding(namespace, check.Code)
	f.healthCheck = true

	// Such a flag is harmless until PGs need the recovery in order to serve I/O.
	inactive, _ := q.ceph(namespace).status.PGMap.Except(func(state string) bool { return !pg.AwaitsRecovery(state) })
	if check.StopsRecovery() && inactive != "" {
		check.Problem = true
		check.Muted = false
		check.Message += ", so I/O stays blocked on the PGs that need a recovery"
	}

	if check.Muted {
		return f.is(OK, "muted: %s", check.Message)
	}

	f.Message = q.describe(namespace, check)
	f.State = Warning
	if check.Problem {
		f.State = Problem
	}
	f.effect = q.effectOfCheck(namespace, check)
	f.InProgress = check.Code == "PG_DEGRADED" // unless a cause is found below it, Ceph is copying the data

	remedy := check.Remedy(namespace)
	if check.Cleared {
		return f.suggest(ifItReturns(remedy))
	}

	page := advice.Format("rados/operations/health-checks/#%s", strings.ReplaceAll(strings.ToLower(check.Code), "_", "-"))
	if strings.HasPrefix(check.Code, "MDS_") || strings.HasPrefix(check.Code, "FS_") {
		page = "cephfs/health-messages/"
	}
	f.suggest(remedy).suggest(advice.See("https://docs.ceph.com/en/latest/" + page))

	if slices.Contains(curedByADisk, check.Code) {
		q.addSpareDisksTip(f, namespace, anyNode)
	}
	return f
}

// curedByADisk lists the health checks that go away if an OSD is added.
var curedByADisk = []string{
	"TOO_FEW_OSDS", "OSD_NEARFULL", "OSD_BACKFILLFULL", "POOL_NEARFULL", "POOL_BACKFILLFULL", "PG_BACKFILL_FULL", "PG_RECOVERY_FULL",
}

// followsFrom maps a health check to the checks that have the same cause and say more about it, the worst first. If one of
// those is raised too, it is shown as the cause.
var followsFrom = map[string][]string{
	"OSD_NEARFULL":      {"OSD_FULL", "OSD_BACKFILLFULL"},
	"OSD_BACKFILLFULL":  {"OSD_FULL"},
	"POOL_NEARFULL":     {"OSD_NEARFULL"},
	"POOL_BACKFILLFULL": {"OSD_BACKFILLFULL"},
	"PG_BACKFILL_FULL":  {"OSD_FULL", "OSD_BACKFILLFULL", "OSD_NEARFULL"},
	"PG_RECOVERY_FULL":  {"OSD_FULL"},
	"OSD_SCRUB_ERRORS":  {"PG_DAMAGED"},
}

// effectsOnPools says what a health check means for the pools that it names.
var effectsOnPools = map[string]string{
	"PG_AVAILABILITY":   "some data is unavailable, so I/O blocks",
	"PG_DEGRADED":       "some data has fewer copies than it should",
	"POOL_NEARFULL":     "nearly full",
	"POOL_BACKFILLFULL": "too full to recover",
	"POOL_FULL":         "full, so writes block",
}

// effectOfCheck says how a health check appears among the effects of its cause.
func (q *inquiry) effectOfCheck(namespace string, check health.Check) effect {
	// The daemons that are down are listed themselves. An MDS is the exception, because the check names its filesystem.
	repeatsDaemons := strings.HasSuffix(check.Code, "_DOWN") && check.Down != "" && check.Down != "mds"
	if repeatsDaemons || check.Code == "OSD_FLAGS" {
		return effect{hidden: true}
	}

	e := effect{message: effectsOnPools[check.Code]}
	if pools := q.ceph(namespace).poolsNamedBy(check); e.message != "" && len(pools) > 0 {
		e.subject = "pool " + kit.Few(pools)
	}
	return e
}

// poolsNamedBy returns the pools that a check names, or whose PGs it names. Ceph's own pools count only if there is no other.
func (s *cephState) poolsNamedBy(c health.Check) (pools []string) {
	named := sets.New(c.Names()...)
	for _, p := range s.usersPoolsFirst() {
		if IsCephsOwnPool(p.Name) && len(pools) > 0 {
			break
		}
		if named.HasAny(fmt.Sprint("pg ", p.ID), "pool "+p.Name) {
			pools = append(pools, p.Name)
		}
	}
	return pools
}

// precedingCheck returns the finding of the check that a check follows from, or nil if that is not raised.
func (q *inquiry) precedingCheck(namespace string, c health.Check) *Finding {
	checks := q.ceph(namespace).checks
	for _, code := range followsFrom[c.Code] {
		if i := slices.IndexFunc(checks, func(other health.Check) bool { return other.Code == code && !other.Muted }); i >= 0 {
			return q.checkFinding(namespace, checks[i]).needs(q.precedingCheck(namespace, checks[i]))
		}
	}
	return nil
}

var daemonName = regexp.MustCompile(`\b(mon|mgr|osd|mds)\.([\w-]+)`)

// describe returns a check's message and its first details in the user's terms: pools instead of PGs, and daemons with their nodes.
func (q *inquiry) describe(namespace string, check health.Check) string {
	namesPGs := slices.ContainsFunc(check.Names(), func(name string) bool { return strings.HasPrefix(name, "pg ") })
	if pools := q.ceph(namespace).poolsNamedBy(check); namesPGs && len(pools) > 0 {
		return check.Message + "; in pool " + kit.Few(pools)
	}

	// Some details only repeat the summary, or explain one of Ceph's commands.
	details := slices.DeleteFunc(slices.Clone(check.Details), func(d string) bool { return d == check.Message || strings.HasPrefix(d, "use 'ceph ") })
	if more := len(details) - maxExamples; more > 0 {
		details = append(details[:maxExamples], fmt.Sprint("and ", more, " more"))
	}
	text := strings.TrimSuffix(check.Message+": "+strings.Join(details, "; "), ": ")

	var located []string
	for _, match := range daemonName.FindAllStringSubmatch(text, maxFollowed) {
		if pod := q.daemonPod(namespace, match[1], match[2]); pod != nil && nodeOf(pod) != "" {
			located = append(located, podTitle(pod))
		}
	}
	if len(located) > 0 {
		text += " [" + strings.Join(distinct(located, itself), ", ") + "]"
	}
	return text
}

// health explains the health of a cluster's Ceph. If Ceph cannot be asked, it has the checks that the operator last reported.
func (q *inquiry) health(cl *cephv1.CephCluster) *Finding {
	inCeph := q.ceph(cl.Namespace)

	if inCeph.failure != nil {
		f := *inCeph.failure
		f.DependsOn = slices.Concat(f.DependsOn, q.allChecks(cl, lastReported(cl.Status.CephStatus)))
		return &f
	}

	f := newFinding("Ceph").is(OK, "%s", inCeph.status.Health.Status).needs(q.allChecks(cl, inCeph.checks)...)
	return f.needs(q.troublesWithoutCheck(cl.Namespace)...).needs(q.clusterIncidents(cl.Namespace), inCeph.outdatedMap()).problemsFirst()
}

// lastReported returns the health checks in the status of a CephCluster.
func lastReported(s *cephv1.CephStatus) (checks []health.Check) {
	for _, code := range slices.Sorted(maps.Keys(s.Details)) {
		d := s.Details[code]
		checks = append(checks, health.Reported(code, d.Severity, d.Message+" (as last reported by the operator)"))
	}
	return checks
}

// allChecks explains each check. The warnings about keys of the default type aes are merged into one finding.
func (q *inquiry) allChecks(cl *cephv1.CephCluster, checks []health.Check) (findings []*Finding) {
	aesKeys := false
	for _, check := range checks {
		f := q.checkFinding(cl.Namespace, check)
		switch {
		case diagnose.AESKeyCheck(check.Code) && f.State == Warning && !cl.Spec.IsExternal():
			aesKeys = true
			continue
		case !check.Muted:
			f.needs(q.clusterCauses(cl.Namespace, check)...)
		}
		findings = append(findings, f)
	}

	if aesKeys {
		f := newFinding(diagnose.AESKeysCode).is(Warning, diagnose.AESKeys).suggest(diagnose.AESKeysRemedy)
		f.healthCheck = true
		findings = append(findings, f)
	}
	return findings
}

// clusterCauses explains what causes a check anywhere in the cluster.
func (q *inquiry) clusterCauses(namespace string, check health.Check) []*Finding {
	if preceding := q.precedingCheck(namespace, check); preceding != nil {
		return []*Finding{preceding}
	}

	var causes []*Finding
	if check.Down != "" {
		causes = q.downDaemons(namespace, check.Down)
	}
	if len(causes) > 0 {
		return causes
	}

	switch check.Code {
	case "PG_AVAILABILITY", "PG_DEGRADED":
		return q.uncleanPools(namespace)
	case "OSD_FLAGS":
		// The operator sets noout for OSDs that are down during a drain, a maintenance or a replacement.
		return q.daemons(namespace, "osd", q.downOSDsNamedBy(namespace, check))
	case "TOO_FEW_OSDS":
		return q.unusedSelectedDisks(namespace)
	case "POOL_FULL":
		for _, p := range q.ceph(namespace).osdMap.Pools {
			causes = append(causes, q.fullPool(namespace, p))
		}
	}
	return causes
}

// downOSDsNamedBy returns the IDs of the OSDs that are down, and that a check concerns.
func (q *inquiry) downOSDsNamedBy(namespace string, c health.Check) []string {
	return slices.DeleteFunc(slices.Clone(q.outage(namespace, "osd").ids), func(id string) bool {
		return len(health.About([]health.Check{c}, q.ceph(namespace).daemonSubject("osd", id))) == 0
	})
}

// troublesWithoutCheck explains the OSDs and PGs that Ceph's status shows to be in trouble, and for which Ceph raises a health check late
// or never.
func (q *inquiry) troublesWithoutCheck(namespace string) (findings []*Finding) {
	s := q.ceph(namespace).status
	if m := s.OSDMap; min(m.NumUp, m.NumIn) < m.NumOSDs && !hasCheck(s, "OSD_DOWN") {
		f := newFinding("OSDs").is(Warning, "%d up, %d in, of %d", m.NumUp, m.NumIn, m.NumOSDs)
		f.effect.hidden = true // the OSDs are listed themselves
		findings = append(findings, f.needs(q.downDaemons(namespace, "osd")...).needs(q.daemons(namespace, "osd", q.ceph(namespace).outOSDs())...))
	}
	findings = append(findings, q.daemons(namespace, "osd", q.ceph(namespace).weightlessOSDs())...)

	if mgr := q.mgrProblem(namespace); mgr != nil {
		return append(findings, newFinding("PGs").is(Unknown, "only a mgr knows their state").needs(mgr))
	}
	if f := troubledPGs(s); f != nil {
		findings = append(findings, f.needs(q.uncleanPools(namespace)...))
	}
	return findings
}

func hasCheck(s status.Status, code string) bool {
	_, ok := s.Health.Checks[code]
	return ok
}

// troubledPGs returns a finding about the PGs that are not clean, or nil if a health check says that already. PGs that serve
// no I/O are a problem only while OSDs are down, because otherwise they are usually peering for a moment.
func troubledPGs(s status.Status) *Finding {
	inactive, _ := s.PGMap.Except(func(state string) bool { return pg.HasState(state, "active") && !pg.HasState(state, "stale") })
	unclean, clean := s.PGMap.Except(pg.Clean)
	switch {
	case clean || hasCheck(s, "PG_AVAILABILITY"):
		return nil
	case inactive != "" && s.OSDMap.NumUp < s.OSDMap.NumIn:
		return newFinding("PGs").is(Problem, "some serve no I/O: %s", inactive)
	case hasCheck(s, "PG_DEGRADED"):
		return nil
	}
	f := newFinding("PGs").is(Warning, "not all are active and clean: %s", cmp.Or(unclean, "some are not reported yet"))
	f.InProgress = true
	return f
}

// withChecks adds the health checks that concern the subject of f, and raises a warning of f to a problem if a check is one.
// It omits a check about daemons that are down if f is as severe as that check already.
func (q *inquiry) withChecks(f *Finding, namespace string, subject health.Subject) *Finding {
	for _, check := range health.About(q.ceph(namespace).checks, subject) {
		// A check that has cleared is not the cause of a present trouble, and must not hide it.
		alreadyAsSevere := f.State == Problem || (f.State == Warning && !check.Problem)
		if (check.Down != "" || check.Cleared) && alreadyAsSevere {
			continue
		}

		f.needs(q.checkFinding(namespace, check).needs(q.causesOf(namespace, check, subject)...))
		if check.Problem && f.State == Warning {
			f.State = Problem
		}
	}
	return f
}

// causesOf explains why a check concerns a pool or filesystem: by the check that it follows from, or else by the subject's
// daemons that are down.
func (q *inquiry) causesOf(namespace string, check health.Check, subject health.Subject) []*Finding {
	if subject.Kind&(health.Pool|health.Filesystem) == 0 {
		return nil // a daemon would depend on itself
	}
	if preceding := q.precedingCheck(namespace, check); preceding != nil {
		return []*Finding{preceding}
	}
	if check.Down == "" {
		return nil
	}

	own := slices.DeleteFunc(slices.Clone(q.outage(namespace, check.Down).ids), func(id string) bool { return !subject.Has(check.Down + "." + id) })
	return q.daemons(namespace, check.Down, own)
}

// daemonSubject returns the names by which a health check can refer to a daemon. For an OSD, those include its device class
// and its CRUSH buckets.
func (s *cephState) daemonSubject(kind, id string) health.Subject {
	name := kind + "." + id
	subject := health.Subject{Names: map[string]bool{name: true}}
	switch kind {
	case "mon":
		subject.Kind = health.Mon
	case "mgr":
		subject.Kind = health.Mgr
		subject.Prefix = "module "
	case "mds":
		subject.Kind = health.MDS
	case "osd":
		subject.Kind = health.OSD
		subject.Names["class '"+s.nodeByName[name].DeviceClass+"'"] = true
		if node, ok := s.nodeByName[name]; ok {
			for bucketType, bucket := range s.locations()[node.ID] {
				subject.Names[bucketType+" "+bucket] = true
			}
		}
	}
	return subject
}

// poolSubject returns the names by which a health check can refer to a pool: its own, and those of its PGs and OSDs.
func (s *cephState) poolSubject(p osd.Pool) health.Subject {
	names := map[string]bool{"pool " + p.Name: true, fmt.Sprint("pg ", p.ID): true}
	for id := range s.osdsOf(p) {
		names["osd."+id] = true
	}
	return health.Subject{Kind: health.Pool, Names: names}
}

// withFilesystemChecks adds the health checks of a filesystem, its MDSs and the mgr module that manages its volumes.
func (q *inquiry) withFilesystemChecks(f *Finding, namespace, name string) *Finding {
	inCeph := q.ceph(namespace)
	if inCeph.failure != nil || len(inCeph.checks) == 0 {
		return f
	}

	fsmap, err := inCeph.fsmap()
	if err != nil {
		return f.needs(failedRead("MDSs", err))
	}

	names := map[string]bool{"fs " + name: true, "module volumes": true}

	// An MDS that is down is not in the map, so every name that the operator may have given it counts.
	for letter := 'a'; letter <= 'z'; letter++ {
		names[fmt.Sprintf("mds.%s-%c", name, letter)] = true
	}
	for id, d := range fsmap.Daemons() {
		if d.FS == name {
			names["mds."+id] = true
		}
	}
	return q.withChecks(f, namespace, health.Subject{Kind: health.Filesystem, Names: names})
}

// clientSubject returns the daemons of a resource that log in to Ceph as clients, if it has any.
func clientSubject(kind, name string) (health.Subject, bool) {
	prefix, ok := map[string]string{
		"CephObjectStore":      "client.rgw." + strings.ReplaceAll(name, "-", ".") + ".",
		"CephNFS":              "client.nfs-ganesha." + name + ".",
		"CephRBDMirror":        "client.rbd-mirror.",
		"CephFilesystemMirror": "client.fs-mirror",
	}[kind]
	if kind == "CephNVMeOFGateway" {
		return health.Subject{Kind: health.NVMeoF, Prefix: "client.nvmeof."}, true
	}
	return health.Subject{Kind: health.Client, Prefix: prefix}, ok
}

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
	"github.com/castellan-storage/castellan/internal/ceph/health"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
)

// checkFinding states one of Ceph's health checks, without its causes.
func (q *inquiry) checkFinding(namespace string, check health.Check) *Finding {
	f := q.aboutCeph(namespace, check.Code)
	f.healthCheck = true
	f.cleared = check.Cleared
	if check.Muted {
		return f.is(OK, "muted: %s", check.Message)
	}

	f.Message = q.describe(namespace, check)
	f.State = Warning
	if check.Problem {
		f.State = Problem
	}
	f.effect = q.effectOfCheck(namespace, check)

	remedy := forUser(builtRemedy(check.Remedy), namespace)
	if check.Cleared {
		return f.do(ifItReturns(remedy))
	}

	page := advice.Format("rados/operations/health-checks/#%s", strings.ReplaceAll(strings.ToLower(check.Code), "_", "-"))
	if strings.HasPrefix(check.Code, "MDS_") || strings.HasPrefix(check.Code, "FS_") {
		page = "cephfs/health-messages/"
	}
	f.do(cmp.Or(remedy, "see https://docs.ceph.com/en/latest/"+page))

	if slices.Contains(curedByADisk, check.Code) {
		q.namingSpares(f, namespace, anyNode)
	}
	return f
}

// curedByADisk are the health checks that another OSD ends.
var curedByADisk = []string{
	"TOO_FEW_OSDS", "OSD_NEARFULL", "OSD_BACKFILLFULL", "POOL_NEARFULL", "POOL_BACKFILLFULL", "PG_BACKFILL_FULL", "PG_RECOVERY_FULL",
}

// followsFrom has, for some health checks, the checks that have the same cause and say more about it, the worst first.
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
	if more := len(details) - examples; more > 0 {
		details = append(details[:examples], fmt.Sprint("and ", more, " more"))
	}
	text := strings.TrimSuffix(check.Message+": "+strings.Join(details, "; "), ": ")

	var located []string
	for _, match := range daemonName.FindAllStringSubmatch(text, maxFollowed) {
		if pod := q.daemonPod(namespace, match[1], match[2]); pod != nil && nodeOf(pod) != "" && !slices.Contains(located, podTitle(pod)) {
			located = append(located, podTitle(pod))
		}
	}
	if len(located) > 0 {
		text += " [" + strings.Join(located, ", ") + "]"
	}
	return text
}

// health explains the health of a cluster's Ceph. If Ceph cannot be asked, it has the checks that the operator last reported.
func (q *inquiry) health(cl *cephv1.CephCluster) *Finding {
	inCeph := q.ceph(cl.Namespace)
	if inCeph.noQuorum {
		return inCeph.failure
	}

	if inCeph.failure != nil {
		f := *inCeph.failure
		f.DependsOn = slices.Concat(f.DependsOn, q.allChecks(cl, lastReported(cl.Status.CephStatus)))
		return &f
	}

	f := about("Ceph").is(OK, "%s", inCeph.status.Health.Status).needs(q.allChecks(cl, inCeph.checks)...)
	return f.needs(q.unraised(cl.Namespace)...).needs(q.clusterLastHour(cl.Namespace), inCeph.outdatedMap()).problemsFirst()
}

func lastReported(s *cephv1.CephStatus) (checks []health.Check) {
	for _, code := range slices.Sorted(maps.Keys(s.Details)) {
		d := s.Details[code]
		checks = append(checks, health.Reported(code, d.Severity, d.Message+" (as last reported by the operator)"))
	}
	return checks
}

// allChecks explains each check, and those for the default key type as one.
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
		f := about(diagnose.AESKeysCode).is(Warning, diagnose.AESKeys).do(diagnose.AESKeysRemedy)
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
		causes = q.down(namespace, check.Down)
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
		return q.wastedDisks(namespace)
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

// unraised explains what Ceph's status shows to be wrong, and for which it raises a check late or never.
func (q *inquiry) unraised(namespace string) (findings []*Finding) {
	s := q.ceph(namespace).status
	if m := s.OSDMap; min(m.NumUp, m.NumIn) < m.NumOSDs && !raised(s, "OSD_DOWN") {
		f := about("OSDs").is(Warning, "%d up, %d in, of %d", m.NumUp, m.NumIn, m.NumOSDs)
		f.effect.hidden = true // the OSDs are listed themselves
		findings = append(findings, f.needs(q.down(namespace, "osd")...).needs(q.daemons(namespace, "osd", q.ceph(namespace).outOSDs())...))
	}
	findings = append(findings, q.daemons(namespace, "osd", q.ceph(namespace).weightlessOSDs())...)

	if mgr := q.mgr(namespace); mgr != nil {
		return append(findings, about("PGs").is(Unknown, "only a mgr knows their state").needs(mgr))
	}
	if f := troubledPGs(s); f != nil {
		findings = append(findings, f.needs(q.uncleanPools(namespace)...))
	}
	return findings
}

func raised(s status.Status, code string) bool {
	_, ok := s.Health.Checks[code]
	return ok
}

// troubledPGs states the PGs that are not clean, unless a check does. Peering takes a moment, unless OSDs are missing.
func troubledPGs(s status.Status) *Finding {
	inactive, _ := s.PGMap.Except(func(state string) bool { return pg.HasState(state, "active") && !pg.HasState(state, "stale") })
	unclean, clean := s.PGMap.Except(pg.Clean)
	switch {
	case clean || raised(s, "PG_AVAILABILITY"):
		return nil
	case inactive != "" && s.OSDMap.NumUp < s.OSDMap.NumIn:
		return about("PGs").is(Problem, "some serve no I/O: %s", inactive)
	case raised(s, "PG_DEGRADED"):
		return nil
	}
	return about("PGs").is(Warning, "not all are active and clean: %s", cmp.Or(unclean, "some are not reported yet"))
}

// withChecks adds the health checks that concern the subject of f. It omits those that only repeat that daemons are down.
func (q *inquiry) withChecks(f *Finding, namespace string, subject health.Subject) *Finding {
	for _, check := range health.About(q.ceph(namespace).checks, subject) {
		explained := f.State == Problem || (f.State == Warning && !check.Problem)
		if check.Down != "" && explained {
			continue
		}

		f.needs(q.checkFinding(namespace, check).needs(q.causesOf(namespace, check, subject)...))
		if check.Problem && f.State == Warning {
			f.State = Problem
		}
	}
	return f
}

// causesOf explains the check that another follows from, or the daemons that a pool or filesystem misses.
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
		subject.Names["class '"+s.tree[name].DeviceClass+"'"] = true
		if node, ok := s.tree[name]; ok {
			for bucketType, bucket := range s.locations()[node.ID] {
				subject.Names[bucketType+" "+bucket] = true
			}
		}
	}
	return subject
}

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
		return f.needs(about("MDSs").is(Unknown, "%v", err))
	}

	names := map[string]bool{"fs " + name: true, "module volumes": true}
	for letter := 'a'; letter <= 'z'; letter++ {
		names[fmt.Sprintf("mds.%s-%c", name, letter)] = true // those that are down are not in the map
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

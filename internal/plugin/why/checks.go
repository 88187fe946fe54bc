package why

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/health"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
	"github.com/castellan-storage/castellan/internal/ceph/pg"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/kube/diagnose"
)

// inNamespace adds -n to the plugin's commands in a remedy.
func inNamespace(remedy, namespace string) string {
	return strings.ReplaceAll(remedy, "kubectl castellan ", "kubectl castellan -n "+namespace+" ")
}

// checkFinding states one of Ceph's health checks, without its causes.
func checkFinding(namespace string, c health.Check) *Finding {
	f := &Finding{Subject: c.Code, State: Warning, Message: c.Message, Remedy: inNamespace(c.Remedy, namespace), healthCheck: true}
	if c.Muted {
		return f.is(OK, "muted: %s", c.Message)
	}
	if c.Problem {
		f.State = Problem
	}
	anchor := strings.ReplaceAll(strings.ToLower(c.Code), "_", "-")
	return f.do("kubectl castellan -n %s ceph health detail; see https://docs.ceph.com/en/latest/rados/operations/health-checks/#%s", namespace, anchor)
}

// health explains the health of a cluster's Ceph. If Ceph cannot be asked, it has the checks that the operator last reported.
func (q *inquiry) health(cl *cephv1.CephCluster) *Finding {
	c := q.ceph(cl.Namespace)
	if c.noQuorum {
		return c.failure
	}
	if c.failure != nil {
		f := *c.failure
		f.DependsOn = slices.Concat(f.DependsOn, q.allChecks(cl, lastReported(cl.Status.CephStatus)))
		return &f
	}
	f := about("Ceph").is(OK, "%s", c.status.Health.Status).needs(q.allChecks(cl, c.checks)...)
	return f.needs(q.unraised(cl.Namespace)...).problemsFirst()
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
	for _, c := range checks {
		f := checkFinding(cl.Namespace, c)
		switch {
		case diagnose.AESKeyCheck(c.Code) && f.State == Warning && !cl.Spec.IsExternal():
			aesKeys = true
			continue
		case c.Down != "" && !c.Muted:
			f.needs(q.down(cl.Namespace, c.Down)...)
		case c.Code == "POOL_FULL":
			f.needs(q.pools(cl.Namespace, func(string, tags) bool { return true })...)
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

// unraised explains what Ceph's status shows to be wrong, and for which it raises a check late or never.
func (q *inquiry) unraised(namespace string) (findings []*Finding) {
	s := q.ceph(namespace).status
	if m := s.OSDMap; min(m.NumUp, m.NumIn) < m.NumOSDs && !raised(s, "OSD_DOWN") {
		f := about("OSDs").is(Warning, "%d up, %d in, of %d", m.NumUp, m.NumIn, m.NumOSDs).do("kubectl castellan -n %s ceph osd tree", namespace)
		findings = append(findings, f.needs(q.down(namespace, "osd")...))
	}
	if mgr := q.mgr(namespace); mgr != nil {
		return append(findings, about("PGs").is(Unknown, "only a mgr knows their state").needs(mgr))
	}
	if f := troubledPGs(s); f != nil {
		if f.State == Problem {
			f.needs(q.down(namespace, "osd")...)
		}
		findings = append(findings, f.do("if this lasts, run kubectl castellan -n %s ceph pg dump_stuck", namespace))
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
func (q *inquiry) withChecks(f *Finding, namespace string, s health.Subject) *Finding {
	for _, c := range health.About(q.ceph(namespace).checks, s) {
		explained := f.State == Problem || (f.State == Warning && !c.Problem)
		if c.Down != "" && explained {
			continue
		}
		f.needs(checkFinding(namespace, c).needs(q.causesOf(namespace, c, s)...))
		if c.Problem && f.State == Warning {
			f.State = Problem
		}
	}
	return f
}

// causesOf explains the daemons that a pool or filesystem misses.
func (q *inquiry) causesOf(namespace string, c health.Check, s health.Subject) []*Finding {
	if c.Down == "" || s.Kind&(health.Pool|health.Filesystem) == 0 {
		return nil // a daemon would depend on itself
	}
	own := slices.DeleteFunc(slices.Clone(q.outage(namespace, c.Down).ids), func(id string) bool { return !s.Has(c.Down + "." + id) })
	return follow(own, func(id string) *Finding { return q.daemon(namespace, c.Down, id) })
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
	c := q.ceph(namespace)
	if c.failure != nil || len(c.checks) == 0 {
		return f
	}
	fsmap, err := c.fsmap()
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

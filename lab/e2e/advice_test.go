//go:build lab

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// envHealthDir names a directory in which TestAdviceWorks saves `ceph health detail` of each fault,
// for internal/health/testdata.
const envHealthDir = "CASTELLAN_E2E_HEALTH_DIR"

// diagnosisLimit is the time from causing a fault to the answer that names it.
const diagnosisLimit = 90 * time.Second

// commonFault is one row of TestAdviceWorks.
type commonFault struct {
	name string
	// prepare sets up what the fault needs. It may be nil, and its time does not count.
	prepare func(t *testing.T)
	cause   func(t *testing.T)
	// subject is the argument of why. named is a pattern for a line "Cause:" of its answer, and advice for that cause's line "Do:".
	subject, named, advice string
	// repair does what the advice says in words. The commands of the advice are run afterwards, unless the
	// advice makes them depend on a condition that does not hold.
	repair      func(t *testing.T, advice string)
	skipCommand bool
	// ended, if set, proves from the user's side that the fault is over. Ceph must be healthy in any case.
	ended func(t *testing.T)
}

// adviceLab is a cluster on the host network with three nodes and one disk each.
type adviceLab struct {
	diagnosis
	shell terminal
	// node is the one that most faults hit. It runs neither the operator nor the mon whose disk fills up.
	node string
	// osd and mon are the IDs of that node's daemons.
	osd, mon string
}

// TestAdviceWorks causes common faults on real Ceph, requires why to name each, follows its advice, and requires the fault to end.
// The faults come from the troubleshooting pages of Rook and Ceph. Run single rows in a lab that CASTELLAN_LAB_NAME keeps.
func TestAdviceWorks(t *testing.T) {
	c := start(t, "e2eadvice", 3)
	c.ceph.Patch = `{"spec":{"network":{"provider":"host"},"crashCollector":{"disable":false}}}`
	a := &adviceLab{diagnosis: diagnosis{c}, shell: c.terminal(t)}
	if !c.preexisting && !t.Run("the disks were used before", func(t *testing.T) { a.follow(t, a.usedDisks()) }) {
		return
	}
	c.up(t)
	a.install(t)

	for _, fault := range a.commonFaults() {
		passed := t.Run(fault.name, func(t *testing.T) { a.follow(t, fault) })
		if !passed && c.healthy(t.Context(), c.ceph.OSDs) != nil {
			t.Fatal("the other faults need a healthy cluster")
		}
	}
	c.readBack(t)
}

// install adds block, file and object storage, and chooses the node for the faults.
func (a *adviceLab) install(t *testing.T) {
	a.applyCertificate(t, 24*time.Hour)
	a.lab.Apply(t, cephManifest("CephFilesystem", "myfs",
		"{metadataPool: {replicated: {size: 3}}, dataPools: [{replicated: {size: 3}}], metadataServer: {activeCount: 1}}")+
		cephManifest("CephObjectStore", "my-store", "{metadataPool: {replicated: {size: 3}}, dataPool: {replicated: {size: 3}}, "+
			"gateway: {securePort: 7443, sslCertificateRef: gateway-tls, instances: 1}}")+
		"---\n"+readExample(t, "storageclass-bucket.yaml")+"---\n"+readExample(t, "object-bucket-claim.yaml"))
	a.blockStorage(t)
	noError(t, a.ceph.WaitReady(stepContext(t), "cephfilesystems.ceph.rook.io", "myfs"))
	a.lab.MustKubectl(t, "wait", "obc/app-bucket", "--for=jsonpath={.status.phase}=Bound", "--timeout=4m")
	a.untilHealthy(t, stepTimeout, a.ceph.OSDs)

	a.node = "node2"
	if a.nodeOf(t, "app=rook-ceph-operator") == a.node {
		a.node = "node3"
	}
	a.osd = a.daemonOn(t, "osd", a.node)
	a.mon = a.daemonOn(t, "mon", a.node)
}

func (a *adviceLab) daemonOn(t *testing.T, kind, node string) string {
	return a.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "pod", "-l", "app=rook-ceph-"+kind, "--field-selector=spec.nodeName="+node,
		"-o", "jsonpath={.items[0].metadata.labels.ceph_daemon_id}")
}

// follow runs one row.
func (a *adviceLab) follow(t *testing.T, fault commonFault) {
	a.ceph.Out = lineWriter{t}
	if fault.prepare != nil {
		fault.prepare(t)
	}
	fault.cause(t)

	begun := time.Now()
	advice := a.awaitAdvice(t, fault)
	measured(t, "advice/"+strings.ReplaceAll(fault.name, " ", "-")+"/until-named", time.Since(begun))
	a.saveHealth(t, fault.name)
	commands := a.advisedCommands(t, fault)

	if fault.repair != nil {
		fault.repair(t, advice)
	}
	for _, command := range commands {
		t.Logf("$ %s\n%s", command, a.shell.run(t, command))
	}

	if fault.ended != nil {
		fault.ended(t)
	}
	a.untilHealthy(t, stepTimeout, a.ceph.OSDs)
	stillNamed := regexp.MustCompile("(?m)^Cause: " + fault.named)
	testlab.Until(t, stepTimeout, "why no longer names it", func(ctx context.Context) error {
		// The subject itself may be gone.
		answer, _ := a.shell.command(ctx, "kubectl castellan why "+fault.subject).CombinedOutput()
		if stillNamed.Match(unwrap("why", answer)) {
			return errors.New(string(answer))
		}
		return nil
	})
}

// awaitAdvice asks until the answer names the fault and has the expected advice, which it returns.
func (a *adviceLab) awaitAdvice(t *testing.T, fault commonFault) (advice string) {
	// Causes with the same remedy share one line "Do:".
	pattern := "(?m)^Cause: " + fault.named + ".*\n(?:Cause: .*\n)*Do: +(?P<advice>.*" + fault.advice + ".*)$"
	var answer string
	testlab.Until(t, diagnosisLimit, "why "+fault.subject+" names it", func(ctx context.Context) (err error) {
		answer, err = a.try(ctx, "", "why "+fault.subject, 0, pattern)
		return err
	})
	t.Logf("$ kubectl castellan why %s\n%s", fault.subject, answer)

	expression := regexp.MustCompile(pattern)
	return expression.FindStringSubmatch(answer)[expression.SubexpIndex("advice")]
}

// advisedCommands returns the commands of kubectl in the remedy for a fault, unless the row skips them.
func (a *adviceLab) advisedCommands(t *testing.T, fault commonFault) (commands []string) {
	if fault.skipCommand {
		return nil
	}

	type cause struct {
		Subject, Message string
		Steps            []struct{ Command string }
	}
	var answer struct{ RootCauses, OtherWarnings []cause }
	output, err := a.shell.command(t.Context(), "kubectl castellan why -o json "+fault.subject).Output()
	noError(t, errors.Join(err, json.Unmarshal(output, &answer)))

	named := regexp.MustCompile("^" + fault.named)
	for _, cause := range slices.Concat(answer.RootCauses, answer.OtherWarnings) {
		if !named.MatchString(cause.Subject + ": " + cause.Message) {
			continue
		}
		for _, step := range cause.Steps {
			if strings.HasPrefix(step.Command, "kubectl ") && !slices.Contains(commands, step.Command) {
				commands = append(commands, step.Command)
			}
		}
	}
	return commands
}

// saveHealth keeps Ceph's health details if envHealthDir asks for them. Without a quorum there are none.
func (a *adviceLab) saveHealth(t *testing.T, name string) {
	dir := os.Getenv(envHealthDir)
	if dir == "" {
		return
	}

	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	details, err := a.try(ctx, "", "ceph health detail --format json-pretty", 0, `"status": "HEALTH_(WARN|ERR)"`)
	if err == nil {
		file := filepath.Join(dir, regexp.MustCompile(`\W+`).ReplaceAllString(strings.ToLower(name), "-")+".json")
		noError(t, os.WriteFile(file, fmt.Appendln(nil, strings.TrimSpace(details)), 0o644))
	}
}

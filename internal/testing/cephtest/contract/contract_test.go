package contract

import (
	"context"
	"fmt"
	"go/ast"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph/tool"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
)

// recorder is the fake Ceph with a list of the programs that were run.
type recorder struct {
	rgwtest.Cluster
	runs []string
}

func (r *recorder) Run(ctx context.Context, call tool.Call) (tool.Output, error) {
	r.runs = append(r.runs, call.String())
	return r.Cluster.Run(ctx, call)
}

// sent reports whether a command had the prefix, or a run began with these words.
func (r *recorder) sent(name string) bool {
	return slices.ContainsFunc(r.Commands(), func(s cephtest.Sent) bool { return s.Prefix == name }) ||
		slices.ContainsFunc(r.runs, func(run string) bool { return strings.HasPrefix(run, name+" ") })
}

// runOnFake runs the suite on a fake of one release.
func runOnFake(t *testing.T, version string) *recorder {
	c := &recorder{Cluster: rgwtest.Cluster{Cluster: cephtest.New(t, cephtest.Release(version)), T: t}}
	for i, m := range []string{"a", "b", "c"} {
		c.BootMon(m, cephtest.MonAddrs(fmt.Sprintf("10.0.0.%d", i+1), false), cephtest.OnHost("n0"))
	}
	c.BootMgr("x", cephtest.OnHost("n0"))
	for _, h := range []string{"n0", "n1", "n2", "n3"} {
		c.AddOSD(cephtest.OSDSpec{Host: h, Devices: "sdb"})
	}
	c.Tick(3)
	c.Connect("client.admin", "mon.a")

	Run(t, c, Options{Step: func() { c.Tick(1) }, Steps: 200, StartMDS: func(t *testing.T, name, filesystem string) {
		c.BootMDS(name, filesystem)
		t.Cleanup(func() { c.StopMDS(name) })
	}})
	return c
}

func TestCephtestAsReef(t *testing.T) { runOnFake(t, "18.2.7") }

func TestCephtestAsSquid(t *testing.T) { runOnFake(t, "19.2.3") }

func TestCephtest(t *testing.T) {
	c := runOnFake(t, "20.2.4")
	t.Run("every command has a case", func(t *testing.T) {
		uses := FindUses(t, repository, func(file string, n ast.Node) []string {
			return slices.Concat(cephCommands(n), radosgwAdminCommands(n), rbdCommands(file, n))
		})
		// The search misses commands whose names the product computes. The fakes fail a test on any command that they do not
		// implement, so their lists cover those.
		for _, name := range cephtest.Prefixes() {
			uses[name] = "package cephtest"
		}
		for _, name := range []string{"realm get", "period get", "zonegroup get", "zone get", "zonegroup set", "zone set", "zonegroup add"} {
			uses["radosgw-admin "+name] = "package rgwtest"
		}

		mustBeFound := []string{
			"radosgw-admin realm pull", "radosgw-admin zone modify", "rbd snap purge", "rbd trash remove", "rbd mirror pool peer bootstrap import",
		}
		uses.RequireCases(t, c.sent, nil, mustBeFound...)
	})
}

// callee returns the name of the function or method that a node calls, and the arguments.
func callee(n ast.Node) (string, []ast.Expr) {
	if call, ok := n.(*ast.CallExpr); ok {
		switch f := call.Fun.(type) {
		case *ast.Ident:
			return f.Name, call.Args
		case *ast.SelectorExpr:
			return f.Sel.Name, call.Args
		}
	}
	return "", nil
}

// cephCommands finds the prefix in ceph.Cmd, ceph.Query and its alias q.
func cephCommands(n ast.Node) []string {
	if name, args := callee(n); slices.Contains([]string{"Cmd", "Query", "q"}, name) && len(args) > 0 && Literal(args[0]) != "" {
		return []string{Literal(args[0])}
	}
	return nil
}

// radosgwAdminCommands finds the verb in Site.Command and in a literal rgw.Command.
func radosgwAdminCommands(n ast.Node) []string {
	var verb string
	if name, args := callee(n); name == "Command" && len(args) > 0 {
		verb = Literal(args[0])
	} else if field, ok := n.(*ast.KeyValueExpr); ok && fmt.Sprint(field.Key) == "Verb" {
		verb = Literal(field.Value)
	}

	// Remedies and the plugin's pages have a method Command too, which shows the user a command line of another program.
	program, _, hasWords := strings.Cut(verb, " ")
	if !hasWords || slices.Contains([]string{"kubectl", "dmsetup", "mount", "wipefs"}, program) {
		return nil
	}
	return []string{"radosgw-admin " + verb}
}

var word = regexp.MustCompile(`^[a-z]+$`)

// rbdCommands finds the leading words of the argument lists in package rbd.
func rbdCommands(file string, n ast.Node) []string {
	if !strings.HasPrefix(file, "internal/ceph/rbd/") {
		return nil
	}

	// The words follow the fixed parameters in a call of run or peerChange, or begin a slice literal.
	var words []string
	name, args := callee(n)
	switch list, isList := n.(*ast.CompositeLit); {
	case name == "run":
		args = args[3:]
	case name == "peerChange":
		words, args = []string{"mirror", "pool", "peer"}, args[2:]
	case isList:
		args = list.Elts
	default:
		return nil
	}

	for _, arg := range args {
		if !word.MatchString(Literal(arg)) {
			break
		}
		words = append(words, Literal(arg))
	}
	if len(words) == 0 {
		return nil
	}
	return []string{"rbd " + strings.Join(words, " ")}
}

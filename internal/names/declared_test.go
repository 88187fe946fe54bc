package names

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Most tests here scan the repository, to check that keys, metrics and condition types are declared only in this package.

var (
	repository = os.DirFS("../..")
	ownKey     = regexp.MustCompile(`([a-z]+\.)?` + regexp.QuoteMeta(Prefix) + `[a-z-]*[a-z]`)
	// rookOSDKey matches the keys under Rook's prefix for OSDs, where some of ours once were.
	rookOSDKey = regexp.MustCompile(`osd\.rook\.io/[a-z-]*[a-z]`)
	ownMetric  = regexp.MustCompile(`^"castellan_[a-z_]+"$`)
	// conditionName matches identifiers such as ConditionReady, conditionOwned and RemovalCondition.
	conditionName = regexp.MustCompile(`^[cC]ondition([A-Z]|$)|Condition$`)
)

// eachFile calls visit with each regular file below dirs.
func eachFile(t *testing.T, visit func(name string, content []byte), dirs ...string) {
	t.Helper()
	for _, dir := range dirs {
		err := fs.WalkDir(repository, dir, func(name string, entry fs.DirEntry, err error) error {
			if err != nil || !entry.Type().IsRegular() {
				return err
			}
			content, err := fs.ReadFile(repository, name)
			visit(name, content)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// isString reports whether e is a string literal that is not empty.
func isString(e ast.Expr) bool {
	literal, ok := e.(*ast.BasicLit)
	return ok && literal.Kind == token.STRING && literal.Value != `""`
}

// lastName returns "Condition" for Condition, kit.Condition and []kit.Condition.
func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	case *ast.ArrayType:
		return lastName(e.Elt)
	}
	return ""
}

// conditionTypes returns the expressions that a node uses as the type of a condition.
func conditionTypes(node ast.Node) (types []ast.Expr) {
	switch n := node.(type) {
	case *ast.ValueSpec:
		for i, value := range n.Values {
			if conditionName.MatchString(n.Names[i].Name) {
				types = append(types, value)
			}
		}
	case *ast.CallExpr:
		// The last argument of these functions is a condition type.
		takesType := []string{"FindCondition", "IsConditionTrue", "FindStatusCondition", "IsStatusConditionTrue", "SharedReport"}
		if slices.Contains(takesType, lastName(n.Fun)) {
			types = append(types, n.Args[len(n.Args)-1])
		}
	case *ast.CompositeLit:
		if name := lastName(n.Type); name != "Condition" && name != "Report" {
			break
		}
		ast.Inspect(n, func(inner ast.Node) bool {
			if field, ok := inner.(*ast.KeyValueExpr); ok && slices.Contains([]string{"Type", "Ready", "Progressing"}, lastName(field.Key)) {
				types = append(types, field.Value)
			}
			return true
		})
	}
	return types
}

// spellsName reports whether a literal has a metric, or the prefix of a key. A prefix alone could be used to build a key.
func spellsName(literal string) bool {
	return strings.Contains(literal, Domain) || strings.Contains(literal, "osd.rook.io") || ownMetric.MatchString(literal)
}

// strayNames describes the keys, metrics and condition types that a Go file spells out.
func strayNames(t *testing.T, name string, source []byte) (found []string) {
	t.Helper()
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	report := func(e ast.Expr) {
		found = append(found, fmt.Sprint(files.Position(e.Pos()), ": ", e.(*ast.BasicLit).Value))
	}
	ast.Inspect(file, func(node ast.Node) bool {
		if literal, ok := node.(*ast.BasicLit); ok && spellsName(literal.Value) {
			report(literal)
		}
		for _, e := range conditionTypes(node) {
			if isString(e) {
				report(e)
			}
		}
		return true
	})
	return found
}

func TestNamesAreDeclaredOnlyHere(t *testing.T) {
	eachFile(t, func(name string, content []byte) {
		// Tests spell names out, so that they notice a change. Ceph's commands use no names of Kubernetes.
		exempt := strings.HasSuffix(name, "_test.go") || path.Dir(name) == "internal/names" || strings.HasPrefix(name, "internal/ceph/")
		if exempt || path.Ext(name) != ".go" {
			return
		}
		for _, stray := range strayNames(t, name, content) {
			t.Errorf("%s: declare it in package names, and use the constant", stray)
		}
	}, "cmd", "internal")
}

// This checks the scanner itself, so that TestNamesAreDeclaredOnlyHere cannot pass by finding nothing.
func TestStrayNamesAreFound(t *testing.T) {
	for _, declaration := range []string{
		`const key = "castellan.ceph.io/new"`,
		`var hint = "set the annotation castellan.ceph.io/new"`,
		`var key = "castellan.ceph.io/" + verb`,
		`var key = "osd.rook.io/" + verb`,
		`var opts = prometheus.CounterOpts{Name: "castellan_new_total"}`,
		`const conditionNew = "New"`,
		`var c = kit.Condition{Type: "New"}`,
		`var c = []kit.Condition{{Type: "New"}}`,
		`var r = kit.Report{Ready: "New"}`,
		`var r = kit.SharedReport("NewReady")`,
	} {
		if found := strayNames(t, "p.go", []byte("package p\n"+declaration)); len(found) != 1 {
			t.Errorf("%s: strayNames = %q, want one finding", declaration, found)
		}
	}
}

func TestDomainIsDeclaredOnce(t *testing.T) {
	eachFile(t, func(name string, content []byte) {
		isProduct := path.Ext(name) == ".go" && !strings.HasSuffix(name, "_test.go")
		if isProduct && name != "internal/names/prefix.go" && strings.Contains(string(content), Domain) {
			t.Errorf("%s spells out %s, want names.Prefix or the key's constant", name, Domain)
		}
	}, "api", "cmd", "internal")
}

// declaredKeys returns the keys of this package that match a pattern.
func declaredKeys(t *testing.T, pattern *regexp.Regexp) (declared []string) {
	t.Helper()
	eachFile(t, func(name string, content []byte) {
		if !strings.HasSuffix(name, "_test.go") {
			source := strings.ReplaceAll(string(content), `Prefix + "`, Prefix)
			declared = append(declared, pattern.FindAllString(source, -1)...)
		}
	}, "internal/names")
	return declared
}

func TestOnlyRooksOSDKeysHaveItsPrefix(t *testing.T) {
	declared := declaredKeys(t, rookOSDKey)
	eachFile(t, func(name string, content []byte) {
		for _, key := range rookOSDKey.FindAllString(string(content), -1) {
			if !slices.Contains(declared, key) {
				t.Errorf("%s has the key %s, which Rook does not define; want a key under %s", name, key, Prefix)
			}
		}
	}, "api", "cmd", "deploy", "docs", "hack", "internal", "lab", "test")
}

func TestDocsAndChartsUseDeclaredKeys(t *testing.T) {
	declared := declaredKeys(t, ownKey)
	eachFile(t, func(name string, content []byte) {
		for _, key := range ownKey.FindAllString(string(content), -1) {
			if !slices.Contains(declared, key) && !strings.HasPrefix(key, "lab.") {
				t.Errorf("%s has the key %s, which package names does not declare", name, key)
			}
		}
	}, "docs", "deploy")
}

func TestIsProblem(t *testing.T) {
	for conditionType, problemStatus := range map[string]metav1.ConditionStatus{
		ConditionReady:           metav1.ConditionFalse,
		ConditionSettingsIgnored: metav1.ConditionTrue,
		ConditionProgressing:     "",                    // never a problem
		"Foreign":                metav1.ConditionFalse, // not declared in this package
	} {
		for _, status := range []metav1.ConditionStatus{metav1.ConditionTrue, metav1.ConditionFalse, metav1.ConditionUnknown} {
			want := status == problemStatus
			if got := IsProblem(conditionType, status); got != want {
				t.Errorf("IsProblem(%s, %s) = %v, want %v", conditionType, status, got, want)
			}
		}
	}
}

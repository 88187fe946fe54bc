package replace

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/controller/osd/replace/plan"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

// reasonConstants are the reasons that the code gives by a constant, by the name of that constant.
var reasonConstants = map[string]string{
	"AwaitingRoom":         spec.AwaitingRoom,
	"AwaitingSwap":         spec.AwaitingSwap,
	"InsufficientCapacity": spec.InsufficientCapacity,
	"DoNotReconcileReason": plan.DoNotReconcileReason,
}

// The tables in docs/reference/osd-replacement.md list exactly the reasons of refusals and waits that occur in the source code.
func TestReferenceListsAllReasons(t *testing.T) {
	inCode := reasonsInCode(t)
	documented := documentedReasons(t)

	if missing := inCode.Difference(documented); missing.Len() > 0 {
		t.Errorf("docs/reference/osd-replacement.md lacks the reasons %v", sets.List(missing))
	}

	// These two are the node's reasons, which appear in the message of PrepareFailed.
	inCode.Insert(string(wire.VolumeExposed), string(wire.DiskInUse))
	if stale := documented.Difference(inCode); stale.Len() > 0 {
		t.Errorf("docs/reference/osd-replacement.md lists the reasons %v, which the code does not give", sets.List(stale))
	}
}

// documentedReasons returns the reasons in the first columns of the tables of refusals and waits.
func documentedReasons(t *testing.T) sets.Set[string] {
	doc, err := os.ReadFile("../../../../docs/reference/osd-replacement.md")
	if err != nil {
		t.Fatal(err)
	}
	_, tables, _ := strings.Cut(string(doc), "## Refused requests")
	tables, _, _ = strings.Cut(tables, "## Events of a replacement")

	reasons := sets.New[string]()
	quoted := regexp.MustCompile("`([A-Za-z]+)`")
	for _, cell := range regexp.MustCompile(`(?m)^\|[^|]*`).FindAllString(tables, -1) {
		for _, match := range quoted.FindAllStringSubmatch(cell, -1) {
			reasons.Insert(match[1])
		}
	}
	return reasons
}

// reasonsInCode returns the reasons of all refusals and waits.
func reasonsInCode(t *testing.T) sets.Set[string] {
	reasons := sets.New[string]()
	for _, pkg := range []string{"check", "observe", "plan"} {
		paths, _ := filepath.Glob(pkg + "/*.go")
		for _, path := range paths {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
			if err != nil {
				t.Fatal(err)
			}

			for node := range ast.Preorder(file) {
				if reason := valueOf(t, reasonArgument(node)); reason != "" {
					reasons.Insert(reason)
				}
			}
		}
	}
	return reasons
}

// reasonArgument returns the expression that a syntax node uses as a reason, or nil. That is the value of a field Reason, or an
// argument of one of the functions that build refusals and waits.
func reasonArgument(node ast.Node) ast.Expr {
	switch n := node.(type) {
	case *ast.KeyValueExpr:
		if nameOf(n.Key) == "Reason" {
			return n.Value
		}
	case *ast.CallExpr:
		switch nameOf(n.Fun) {
		case "refuse":
			return n.Args[0]
		case "block", "wait", "awaitJob":
			return n.Args[1]
		}
	}
	return nil
}

// valueOf returns the value of a literal or a constant, or "" if the expression only passes a reason on.
func valueOf(t *testing.T, expr ast.Expr) string {
	if literal, ok := expr.(*ast.BasicLit); ok {
		value, _ := strconv.Unquote(literal.Value)
		return value
	}

	name := nameOf(expr)
	passedOn := name == "" || strings.EqualFold(name, "reason")
	if !passedOn && reasonConstants[name] == "" {
		t.Errorf("the reason %s is not in reasonConstants", name)
	}
	return reasonConstants[name]
}

// nameOf returns the last identifier of a name such as s.block, or "".
func nameOf(expr ast.Expr) string {
	switch e := expr.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

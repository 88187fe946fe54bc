package contract

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	repository = "../../../.."
	// typedAPI is the directory of the packages that wrap Ceph's commands in functions.
	typedAPI = "internal/ceph/"
)

func TestCommandsAreSpelledOutOnlyInPackageCeph(t *testing.T) {
	spelled := FindUses(t, repository, func(file string, n ast.Node) []string {
		if spellsCommand(n) {
			return []string{file}
		}
		return nil
	})
	if spelled[typedAPI+"osd/osd.go"] == "" {
		t.Error("the commands of package osd were not found")
	}
	const relay = "internal/plugin/remote/remote.go" // decodes the commands that the plugin sends
	for file := range spelled {
		if !strings.HasPrefix(file, typedAPI) && file != relay {
			t.Errorf("%s builds a Ceph command; add a function under %s instead", file, typedAPI)
		}
	}
}

// spellsCommand reports whether a node builds a command or sets one of its arguments.
func spellsCommand(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.SelectorExpr:
		return slices.Contains([]string{"ceph.Cmd", "ceph.Query"}, types.ExprString(n))
	case *ast.CompositeLit:
		return n.Type != nil && types.ExprString(n.Type) == "ceph.Command"
	case *ast.AssignStmt:
		return slices.ContainsFunc(n.Lhs, func(e ast.Expr) bool { return strings.Contains(types.ExprString(e), ".Command.") })
	}
	return false
}

// Each exported function of the typed API that returns a ceph.Change must be used by the product, and by a case of the
// contract. Names are compared without types: "osd.Out" for a function, and ".Enable" for a method.
func TestEveryChangeIsSentByTheProductAndByACase(t *testing.T) {
	changes := FindUses(t, repository, func(file string, n ast.Node) []string {
		f, ok := n.(*ast.FuncDecl)
		if !ok || !strings.HasPrefix(file, typedAPI) || !f.Name.IsExported() || !returnsChange(f) {
			return nil
		}
		if f.Recv != nil {
			return []string{"." + f.Name.Name}
		}
		return []string{path.Base(path.Dir(file)) + "." + f.Name.Name}
	})

	inProduct := FindUses(t, repository, func(_ string, n ast.Node) []string { return selected(n) })
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		if inProduct[name] == "" {
			t.Errorf("%s has %s, which the product never sends", changes[name], name)
		}
	}

	inCases := selectedByCases(t)
	exceptions := map[string]string{"fs.Recover": "it needs a lost mon store"}
	mustBeFound := []string{"osd.Out", ".Enable"}
	changes.RequireCases(t, func(name string) bool { return inCases[name] }, exceptions, mustBeFound...)
}

func returnsChange(f *ast.FuncDecl) bool {
	return f.Type.Results.NumFields() == 1 && types.ExprString(f.Type.Results.List[0].Type) == "ceph.Change"
}

// selected returns the two names that a selector x.F can stand for: the function "x.F" and the method ".F". The prefix "ceph"
// is dropped, because package osd may be imported as cephosd.
func selected(n ast.Node) []string {
	s, ok := n.(*ast.SelectorExpr)
	if !ok {
		return nil
	}
	return []string{strings.TrimPrefix(types.ExprString(s), "ceph"), "." + s.Sel.Name}
}

// selectedByCases returns the names of all selectors in this package, which holds the contract's cases.
func selectedByCases(t *testing.T) map[string]bool {
	files, err := filepath.Glob("*.go")
	succeeds(t, err)
	names := map[string]bool{}
	for _, file := range files {
		tree, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		succeeds(t, err)
		for n := range ast.Preorder(tree) {
			for _, name := range selected(n) {
				names[name] = true
			}
		}
	}
	return names
}

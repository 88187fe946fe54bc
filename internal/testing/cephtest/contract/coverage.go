package contract

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Uses maps the commands of the product to a file that has them.
type Uses map[string]string

// FindUses passes each syntax node of the product's source to commands, which returns the commands
// that the node names. root is the repository, to which file is relative. Tests and internal/testing
// are left out.
func FindUses(t *testing.T, root string, commands func(file string, n ast.Node) []string) Uses {
	t.Helper()
	uses := Uses{}
	visit := func(path string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case e.IsDir() && (e.Name() == "testing" || e.Name() == "testdata"):
			return fs.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		tree, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		file := strings.TrimPrefix(path, root+"/")
		ast.Inspect(tree, func(n ast.Node) bool {
			for _, name := range commands(file, n) {
				uses[name] = file
			}
			return true
		})
		return nil
	}
	for _, dir := range []string{"cmd", "internal"} {
		succeeds(t, filepath.WalkDir(filepath.Join(root, dir), visit))
	}
	return uses
}

// Literal returns the value of a string literal, and "" for any other node.
func Literal(n ast.Node) string {
	if l, ok := n.(*ast.BasicLit); ok && l.Kind == token.STRING {
		text, _ := strconv.Unquote(l.Value) // the parser has accepted it
		return text
	}
	return ""
}

// RequireCases fails for each command that has neither a case nor a reason in exceptions, and for
// each exception that is no longer needed. examples are commands that FindUses must have found,
// so that a change of style in the product cannot empty the check.
func (u Uses) RequireCases(t *testing.T, hasCase func(command string) bool, exceptions map[string]string, examples ...string) {
	t.Helper()
	for _, name := range slices.Sorted(maps.Keys(u)) {
		if !hasCase(name) && exceptions[name] == "" {
			t.Errorf("%s has %q, which no contract case sends", u[name], name)
		}
	}
	for name := range exceptions {
		if u[name] == "" || hasCase(name) {
			t.Errorf("%q needs no exception", name)
		}
	}
	for _, name := range examples {
		if u[name] == "" {
			t.Errorf("%q was not found in the product's source", name)
		}
	}
}

package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// guard is a condition that can be disabled.
type guard struct {
	from, to token.Position
	text     string
	// disabled is the value that the mutant gives the condition.
	disabled bool
}

func (g guard) String() string {
	return fmt.Sprintf("%s: %s is always %t", g.from, g.text, g.disabled)
}

// findGuards returns the guards in the functions whose "file.go:name" matches scope.
// docs/development/testing.md defines a guard.
func findGuards(path string, src []byte, scope *regexp.Regexp) ([]guard, error) {
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, path, src, 0)
	if err != nil {
		return nil, err
	}
	f := finder{fset: fset}
	for _, decl := range file.Decls {
		if fn, ok := decl.(*ast.FuncDecl); ok && scope.MatchString(filepath.Base(path)+":"+fn.Name.Name) {
			ast.Inspect(fn, f.visit)
		}
	}
	return f.guards, nil
}

type finder struct {
	fset   *token.FileSet
	guards []guard
	// local means that err was last set by a call without a context.
	local bool
}

func (f *finder) visit(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.AssignStmt:
		f.assignment(n)
	case *ast.IfStmt:
		f.assignment(n.Init)
		f.add(n.Cond, false)
		if !leaves(n.Body) {
			f.add(n.Cond, true)
		}
	case *ast.SwitchStmt:
		f.assignment(n.Init)
		for _, clause := range n.Body.List {
			for _, cond := range clause.(*ast.CaseClause).List {
				if n.Tag == nil {
					f.add(cond, false)
				}
			}
		}
	case *ast.BinaryExpr:
		if n.Op == token.LAND || n.Op == token.LOR {
			f.add(n.X, n.Op == token.LAND)
			f.add(n.Y, n.Op == token.LAND)
		}
	}
	return true
}

func (f *finder) assignment(s ast.Stmt) {
	if a, ok := s.(*ast.AssignStmt); ok && types.ExprString(a.Lhs[len(a.Lhs)-1]) == "err" {
		f.local = !strings.Contains(types.ExprString(a.Rhs[len(a.Rhs)-1]), "(ctx")
	}
}

// add records a guard. It leaves a chain of && or || to its operands, each of which is a smaller change.
func (f *finder) add(e ast.Expr, disabled bool) {
	if b, ok := ast.Unparen(e).(*ast.BinaryExpr); ok && (b.Op == token.LAND && disabled || b.Op == token.LOR && !disabled) {
		return
	}
	if text := types.ExprString(e); !f.local || text != "err != nil" && text != "err == nil" {
		f.guards = append(f.guards, guard{f.fset.Position(e.Pos()), f.fset.Position(e.End()), text, disabled})
	}
}

// leaves reports whether a block ends in return, continue or break.
func leaves(b *ast.BlockStmt) bool {
	if len(b.List) == 0 {
		return false
	}
	switch b.List[len(b.List)-1].(type) {
	case *ast.ReturnStmt, *ast.BranchStmt:
		return true
	}
	return false
}

// instrument makes each guard of a file depend on mutantID, which is called only if disabling the
// guard would change its value. The guards are numbered from first. Line numbers do not change.
func instrument(src []byte, guards []guard, first int) []byte {
	type insertion struct {
		at, start int
		text      string
	}
	var list []insertion
	for i, g := range guards {
		// A comparison is untyped, so it also combines with a named boolean type.
		format := ") && mutantID(%[1]d) != %[1]d)"
		if g.disabled {
			format = ") || mutantID(%[1]d) == %[1]d)"
		}
		list = append(list, insertion{g.from.Offset, 0, "(("}, insertion{g.to.Offset, g.from.Offset, fmt.Sprintf(format, first+i)})
	}
	// From the end, so that offsets stay valid. Of two guards that end together, the outer one closes last.
	slices.SortFunc(list, func(a, b insertion) int { return cmp.Or(b.at-a.at, a.start-b.start) })
	out := slices.Clone(src)
	for _, in := range list {
		out = slices.Insert(out, in.at, []byte(in.text)...)
	}
	return out
}

// maxHits is how often a baseline run prints that a guard takes effect.
const maxHits = 300

// support is added to the package, given its name, its number of guards and maxHits. MUTANT is the
// number of the disabled guard, and is unset in a baseline run.
const support = `package %s

import (
	"fmt"
	"os"
	"strconv"
	"sync/atomic"
)

var mutantHits [%d]atomic.Int64
var mutantActive, mutantUnset = strconv.Atoi(os.Getenv("MUTANT"))

func mutantID(guard int) int {
	if mutantUnset == nil {
		return mutantActive
	}
	if mutantHits[guard].Add(1) <= %d {
		fmt.Println("=== GUARD", guard)
	}
	return -1
}
`

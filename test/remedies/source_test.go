package remedies

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// This file reads the product's source, for the tests that must cover every reason and every remedy. It goes by names instead of
// types, because checking the types would take a minute.

// source is the product without its tests and their helpers.
type source struct {
	positions *token.FileSet
	// files is keyed by folder.
	files map[string][]*ast.File
	// values has the declared constants and variables, also local ones, by folder and name. It has nil for a name that is ambiguous.
	values map[[2]string]ast.Expr
}

var parseProduct = sync.OnceValues(func() (source, error) {
	s := source{positions: token.NewFileSet(), files: map[string][]*ast.File{}, values: map[[2]string]ast.Expr{}}
	return s, filepath.WalkDir("../../internal", func(path string, _ fs.DirEntry, err error) error {
		isProduct := strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") && !strings.Contains(path, "internal/testing/")
		if err != nil || !isProduct {
			return err
		}
		file, err := parser.ParseFile(s.positions, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}

		folder := filepath.Dir(path)
		s.files[folder] = append(s.files[folder], file)
		for node := range ast.Preorder(file) {
			if spec, ok := node.(*ast.ValueSpec); ok {
				s.declare(folder, spec)
			}
		}
		return nil
	})
})

func (s source) declare(folder string, spec *ast.ValueSpec) {
	for i, value := range spec.Values {
		key := [2]string{folder, spec.Names[i].Name}
		if _, taken := s.values[key]; taken {
			value = nil
		}
		s.values[key] = value
	}
}

func readProduct(t *testing.T) source {
	s, err := parseProduct()
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// each visits all nodes.
func (s source) each(visit func(folder string, node ast.Node)) {
	for folder, files := range s.files {
		for _, file := range files {
			for node := range ast.Preorder(file) {
				visit(folder, node)
			}
		}
	}
}

// where returns the file and the line of a node.
func (s source) where(node ast.Node) string {
	return strings.TrimPrefix(s.positions.Position(node.Pos()).String(), "../../")
}

// unknown stands for a part of a text that is known only at run time. It is valid both as a name and as the ID of an OSD.
const unknown = "7777"

// text evaluates a string expression, as far as it consists of constants and of calls of advice.Format.
func (s source) text(folder string, expr ast.Expr) string {
	switch e := expr.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(e.Value); err == nil {
			return text
		}
	case *ast.BinaryExpr:
		return s.text(folder, e.X) + s.text(folder, e.Y)
	case *ast.Ident:
		if value := s.values[[2]string{folder, e.Name}]; value != nil {
			return s.text(folder, value)
		}
	case *ast.SelectorExpr:
		for other := range s.files {
			if filepath.Base(other) == nameOf(e.X) && s.values[[2]string{other, e.Sel.Name}] != nil {
				return s.text(other, e.Sel)
			}
		}
	case *ast.CallExpr:
		if nameOf(e.Fun) == "Format" {
			return s.format(folder, e.Args)
		}
	}
	return unknown
}

var formatVerb = regexp.MustCompile(`%(\[\d\])?[\d.]*[sdvf]`)

// format evaluates a format and its arguments.
func (s source) format(folder string, args []ast.Expr) string {
	format := s.text(folder, args[0])
	if len(args) == 1 {
		return format
	}

	var values []any
	for _, arg := range args[1:] {
		values = append(values, s.text(folder, arg))
	}
	return fmt.Sprintf(formatVerb.ReplaceAllString(format, "%${1}s"), values...)
}

// nameOf returns the last part of a name such as kit.Wait, or "" for any other expression.
func nameOf(expr ast.Expr) string {
	switch e := expr.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

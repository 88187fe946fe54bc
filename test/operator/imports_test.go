package operator

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
)

// Controllers communicate through the API server, so only the list imports them, and neither shared
// code nor the plugin imports anything from internal/controller.
// A controller is a package with a Teardown method.
func TestImportsPointDownwards(t *testing.T) {
	const prefix = "github.com/castellan-storage/castellan/internal/"
	root := filepath.Join("..", "..")
	controllers, imports := map[string]bool{}, map[[2]string]bool{}
	read := func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		pkg := strings.TrimPrefix(path.Dir(name), "internal/")
		for _, i := range file.Imports {
			imports[[2]string{pkg, strings.TrimPrefix(strings.Trim(i.Path.Value, `"`), prefix)}] = true
		}
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Recv != nil && f.Name.Name == "Teardown" {
				controllers[pkg] = true
			}
		}
		return nil
	}
	err := errors.Join(fs.WalkDir(os.DirFS(root), "internal", read), fs.WalkDir(os.DirFS(root), "cmd/kubectl-castellan", read))
	if err != nil || !controllers["controller/mon"] {
		t.Fatalf("found the controllers %v: %v", controllers, err)
	}
	// The plugin is also built for Windows, which has no process groups.
	var portable func(pkg, via string)
	seen := map[string]bool{}
	portable = func(pkg, via string) {
		if seen[pkg] = true; pkg == "ceph/tool" {
			t.Errorf("the plugin does not compile on Windows: %s", via)
		}
		for edge := range imports {
			if edge[0] == pkg && !seen[edge[1]] {
				portable(edge[1], via+" imports "+edge[1])
			}
		}
	}
	for edge := range imports {
		from, to := edge[0], edge[1]
		if isPlugin(from) && !seen[from] {
			portable(from, from)
		}
		switch {
		case isPlugin(to) && !isPlugin(from) && to != "plugin/remote":
			t.Errorf("%s imports %s; the operator's end of the plugin is plugin/remote", from, to)
		case from == "controller" || !within(to, "controller"):
		case !within(from, "controller"):
			t.Errorf("%s imports %s; move what it needs to a shared package", from, to)
		case controllers[to]:
			t.Errorf("%s imports the controller %s", from, to)
		}
	}
}

func within(pkg, folder string) bool { return strings.HasPrefix(pkg+"/", folder+"/") }

func isPlugin(pkg string) bool { return within(pkg, "plugin") || pkg == "cmd/kubectl-castellan" }

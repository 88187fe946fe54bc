package operator

import (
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

// Controllers communicate through the API server, so only the list imports them, and shared code
// imports nothing from internal/controller. A controller is a package with a Teardown method.
func TestImportsPointDownwards(t *testing.T) {
	const prefix = "github.com/castellan-storage/castellan/internal/"
	root := filepath.Join("..", "..", "internal")
	controllers, imports := map[string]bool{}, map[[2]string]bool{}
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, i := range file.Imports {
			imports[[2]string{path.Dir(name), strings.TrimPrefix(strings.Trim(i.Path.Value, `"`), prefix)}] = true
		}
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Recv != nil && f.Name.Name == "Teardown" {
				controllers[path.Dir(name)] = true
			}
		}
		return nil
	})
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
		if from := edge[0]; strings.HasPrefix(from, "plugin") && from != "plugin/preview/dryrun" && !seen[from] {
			portable(from, from)
		}
		switch from, to := edge[0], edge[1]; {
		case from == "controller" || !strings.HasPrefix(to, "controller/"):
		case controllers[to]:
			t.Errorf("%s imports the controller %s", from, to)
		case !strings.HasPrefix(from, "controller/") && !strings.HasPrefix(from, "plugin"):
			t.Errorf("the shared package %s imports %s", from, to)
		}
	}
}

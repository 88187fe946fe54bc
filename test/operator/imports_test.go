package operator_test

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// importGraph holds the imports between the packages of internal/, without those of tests. The plugin's
// main package is named "plugin/main".
type importGraph struct {
	// imports is keyed by the path below internal/.
	imports map[string][]string
	// controllers are the packages with a Teardown method.
	controllers map[string]bool
}

func readImports(t *testing.T) importGraph {
	t.Helper()
	root := os.DirFS("../..")
	g := importGraph{imports: map[string][]string{}, controllers: map[string]bool{}}
	read := func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, must(fs.ReadFile(root, name)), parser.SkipObjectResolution)
		if err != nil {
			return err
		}

		pkg, internal := strings.CutPrefix(path.Dir(name), "internal/")
		if !internal {
			pkg = "plugin/main"
		}
		list := g.imports[pkg]
		for _, i := range file.Imports {
			if to, own := strings.CutPrefix(strings.Trim(i.Path.Value, `"`), module+"internal/"); own && !slices.Contains(list, to) {
				list = append(list, to)
			}
		}
		g.imports[pkg] = list

		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Recv != nil && f.Name.Name == "Teardown" {
				g.controllers[pkg] = within(pkg, "controller")
			}
		}
		return nil
	}

	err := errors.Join(fs.WalkDir(root, "internal", read), fs.WalkDir(root, "cmd/kubectl-castellan", read))
	if err != nil || !g.controllers["controller/mon"] {
		t.Fatalf("found the controllers %v: %v", g.controllers, err)
	}
	return g
}

// within reports whether a package is the folder, or below it.
func within(pkg, folder string) bool { return strings.HasPrefix(pkg+"/", folder+"/") }

// route returns a chain of imports from one node to another, or nil.
func route(edges map[string][]string, from, to string, seen map[string]bool) []string {
	for _, next := range edges[from] {
		if next == to {
			return []string{from, to}
		}
		if !seen[next] {
			seen[next] = true
			if rest := route(edges, next, to, seen); rest != nil {
				return append([]string{from}, rest...)
			}
		}
	}
	return nil
}

// The code map lists the folders of internal/ from the top down. Controllers communicate through the
// API server, so only their list and the process that runs them import them.
func TestImportsPointDownwards(t *testing.T) {
	_, codeMap, _ := strings.Cut(string(must(os.ReadFile("../../ARCHITECTURE.md"))), "\ninternal/\n")
	var order []string
	for _, m := range regexp.MustCompile(`(?m)^  (\w+)/`).FindAllStringSubmatch(codeMap, -1) {
		order = append(order, m[1])
	}

	// level is the position of a package's folder in the code map, from the top, or -1.
	level := func(pkg string) int {
		return slices.IndexFunc(order, func(folder string) bool { return within(pkg, folder) })
	}

	g := readImports(t)
	for from, list := range g.imports {
		if level(from) < 0 {
			t.Errorf("the code map in ARCHITECTURE.md lacks the folder of %s", from)
		}
		for _, to := range list {
			switch {
			case level(to) < level(from):
				t.Errorf("%s imports %s, which is above it in ARCHITECTURE.md; move what it needs further down", from, to)
			case within(to, "plugin") && !within(from, "plugin") && to != "plugin/remote":
				t.Errorf("%s imports %s; the operator's end of the plugin is plugin/remote", from, to)
			case g.controllers[to] && from != "controller" && from != "operator":
				t.Errorf("%s imports the controller %s", from, to)
			}
		}
	}
}

func TestNoCyclesBetweenFolders(t *testing.T) {
	// An import links the two sibling folders in which the paths first differ.
	edges := map[string][]string{}
	for from, list := range readImports(t).imports {
		for _, to := range list {
			a := strings.Split(from, "/")
			b := strings.Split(to, "/")
			for i := range min(len(a), len(b)) {
				if a[i] != b[i] {
					folder := path.Join(a[:i+1]...)
					edges[folder] = append(edges[folder], path.Join(b[:i+1]...))
					break
				}
			}
		}
	}

	for _, folder := range slices.Sorted(maps.Keys(edges)) {
		if cycle := route(edges, folder, folder, map[string]bool{}); cycle != nil {
			t.Errorf("these folders import each other: %s", strings.Join(cycle, ", "))
		}
	}
}

// The plugin is also built for Windows. Compiling it would take minutes, so this checks that its files take
// only error numbers and signals that Windows has from the system's packages.
func TestPluginIsPortable(t *testing.T) {
	list := exec.CommandContext(t.Context(), "go", "list", "-e", "-deps", "-f",
		`{{if and .Module .Module.Main}}{{range .GoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}{{end}}`, "../../cmd/kubectl-castellan")
	list.Env = append(os.Environ(), "GOOS=windows", "CGO_ENABLED=0")
	files, err := list.Output()
	if err != nil || len(files) == 0 {
		t.Fatalf("listing the plugin's files: %v", err)
	}

	system := regexp.MustCompile(`\b(syscall|unix)\.[A-Z]\w*`)
	portable := regexp.MustCompile(`^syscall\.(E[A-Z]+|Errno|SIG(TERM|HUP|PIPE))$`)
	for file := range strings.Lines(string(files)) {
		source, err := os.ReadFile(strings.TrimSpace(file))
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range system.FindAllString(string(source), -1) {
			if !portable.MatchString(name) {
				t.Errorf("%s uses %s, which Windows may lack", strings.TrimSpace(file), name)
			}
		}
	}
}

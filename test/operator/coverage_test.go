package operator_test

import (
	"go/ast"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/internal/controller"
	"github.com/castellan-storage/castellan/internal/controller/csi"
	"github.com/castellan-storage/castellan/internal/controller/csi/store"
	"github.com/castellan-storage/castellan/internal/kit"
)

const module = "github.com/castellan-storage/castellan/"

// crdKinds returns the kinds in deploy/crds that users write. The bucket claim controller writes
// ObjectBuckets.
func crdKinds(t *testing.T) sets.Set[string] {
	t.Helper()
	kinds := sets.New[string]()
	for _, file := range must(filepath.Glob("../../deploy/crds/*.yaml")) {
		var crd struct {
			Spec struct{ Names struct{ Kind string } }
		}
		if err := yaml.Unmarshal(must(os.ReadFile(file)), &crd); err != nil {
			t.Fatal(err)
		}
		kinds.Insert(crd.Spec.Names.Kind)
	}

	if !kinds.Has("CephCluster") {
		t.Fatalf("found the CRDs %v", kinds)
	}
	return kinds.Delete("ObjectBucket")
}

func TestEveryCRDHasAController(t *testing.T) {
	kinds := crdKinds(t)
	for _, d := range slices.Concat(controller.Ceph(controller.Deps{}), controller.CSI(controller.Deps{}, store.Direct(nil, nil), csi.Options{})) {
		kinds.Delete(kit.KindOf(d.Primary))
	}

	if len(kinds) > 0 {
		t.Errorf("no controller in internal/controller/controllers.go reconciles %v", sets.List(kinds))
	}
}

// exempt holds patterns for the fields that no code needs to read.
var exempt = []string{
	// Deprecated, and without effect in Rook and ceph-csi-operator too.
	"*.enableMetadata",
	// The operator writes it.
	"ObjectBucketClaim.spec.objectBucketName",
	// It has no fields.
	"ClientProfile.spec.nfs",
	// Details of a feature that is reported as unsupported. Remove the line when implementing it.
	"CephCluster.spec.mon.floatingMon.*",
	"*.spec.*Pool*.mirroring.*",
	"*.spec.*Pool*.statusCheck.*",
}

// Code that uses a field or reports it as unsupported has to read it. The read must be reachable from
// a controller, and from one of that kind if several kinds share the field's type.
func TestEverySpecFieldIsUsedOrReported(t *testing.T) {
	code := loadCode(t)

	fields := map[string]*types.Var{} // by path, such as "CephCluster.spec.mon.count"
	kindsWithField := map[*types.Var]sets.Set[string]{}
	readAnywhere := sets.New[types.Object]()          // what any controller reads
	readByKind := map[string]sets.Set[types.Object]{} // what the controllers of one kind read
	for kind := range crdKinds(t) {
		readByKind[kind] = code.reachable(code.controllers[kind])
		maps.Copy(readAnywhere, readByKind[kind])
		spec, _, _ := types.LookupFieldOrMethod(code.api[kind], false, nil, "Spec")
		walkFields(spec.Type(), kind+".spec", func(path string, f *types.Var) {
			fields[path] = f
			kindsWithField[f] = kindsWithField[f].Union(sets.New(kind))
		})
	}

	unusedExemptions := sets.New(exempt...)

	// The paths are sorted, so the fields inside an unread field follow it. They are not reported again.
	lastUnread := "none"
	for _, path := range slices.Sorted(maps.Keys(fields)) {
		kind, _, _ := strings.Cut(path, ".")
		field := fields[path]
		onlyInThisKind := len(kindsWithField[field]) == 1
		isRead := readByKind[kind].Has(field) || onlyInThisKind && readAnywhere.Has(field)
		if isRead || strings.HasPrefix(path, lastUnread+".") {
			continue
		}

		lastUnread = path
		patterns := slices.DeleteFunc(slices.Clone(exempt), func(pattern string) bool { return !must(filepath.Match(pattern, path)) })
		unusedExemptions.Delete(patterns...)
		if len(patterns) == 0 {
			t.Errorf("%s is neither used nor reported as unsupported", path)
		}
	}

	if len(unusedExemptions) > 0 {
		t.Errorf("these exemptions are no longer needed: %v", sets.List(unusedExemptions))
	}
	t.Logf("%d fields", len(fields))
}

func inAPI(pkg *types.Package) bool {
	return pkg != nil && strings.HasPrefix(pkg.Path(), module+"api/")
}

// walkFields visits the fields of an API type. Types of Kubernetes are passed on whole, and are leaves.
func walkFields(typ types.Type, path string, visit func(string, *types.Var)) {
	switch typ := typ.Underlying().(type) {
	case interface{ Elem() types.Type }: // a pointer, slice or map
		walkFields(typ.Elem(), path, visit)
	case *types.Struct:
		for i := range typ.NumFields() {
			name, _, _ := strings.Cut(reflect.StructTag(typ.Tag(i)).Get("json"), ",")
			switch f := typ.Field(i); {
			case !inAPI(f.Pkg()) || name == "-": // not a field of our API
			case name == "": // an inlined struct
				walkFields(f.Type(), path, visit)
			default:
				visit(path+"."+name, f)
				walkFields(f.Type(), path+"."+name, visit)
			}
		}
	}
}

// code is the reference graph of the operator's source, without tests.
type code struct {
	// uses holds the functions, variables, types and fields that each declaration reads.
	uses map[types.Object][]types.Object
	// controllers holds, by kind, the declarations of the packages with a method "New() *Kind".
	controllers map[string][]types.Object
	// api holds the types that are declared under api/, by name.
	api map[string]types.Type
}

func loadCode(t *testing.T) code {
	t.Helper()
	list, err := packages.Load(&packages.Config{Mode: packages.LoadSyntax, Context: t.Context()}, module+"api/...", module+"internal/...")
	if err != nil || packages.PrintErrors(list) > 0 {
		t.Fatalf("loading the source: %v", err)
	}
	c := code{uses: map[types.Object][]types.Object{}, controllers: map[string][]types.Object{}, api: map[string]types.Type{}}
	for _, pkg := range list {
		var declared []types.Object
		for _, name := range pkg.Types.Scope().Names() {
			obj := pkg.Types.Scope().Lookup(name)
			declared = append(declared, obj)
			if inAPI(pkg.Types) {
				c.api[name] = obj.Type()
			} else if named, ok := obj.Type().(*types.Named); ok {
				for method := range named.Methods() { // they may be called through an interface
					c.uses[obj] = append(c.uses[obj], method)
				}
			}
		}
		for kind := range reconciledKinds(pkg, declared) {
			c.controllers[kind] = append(c.controllers[kind], declared...)
		}
		for _, file := range pkg.Syntax {
			// Copying a field, as deepcopy and the merge of Driver defaults do, is not a use.
			if !ast.IsGenerated(file) && !strings.HasSuffix(pkg.Fset.Position(file.Pos()).Filename, "layout/merge.go") {
				c.addFile(pkg.TypesInfo, file)
			}
		}
	}
	return c
}

// reconciledKinds returns the kinds that a package has a controller for. A controller is a declared or instantiated type with a
// method "New() *Kind".
func reconciledKinds(pkg *packages.Package, declared []types.Object) sets.Set[string] {
	kinds := sets.New[string]()
	add := func(typ types.Type) {
		obj, _, _ := types.LookupFieldOrMethod(typ, true, nil, "New")
		if method, ok := obj.(*types.Func); ok && method.Signature().Results().Len() == 1 {
			if pointer, ok := types.Unalias(method.Signature().Results().At(0).Type()).(*types.Pointer); ok {
				kinds.Insert(types.TypeString(types.Unalias(pointer.Elem()), func(*types.Package) string { return "" }))
			}
		}
	}

	for _, obj := range declared {
		add(obj.Type())
	}

	for _, instance := range pkg.TypesInfo.Instances {
		add(instance.Type)
	}
	return kinds
}

// addFile records the uses of each function, variable and constant in a file.
func (c code) addFile(info *types.Info, file *ast.File) {
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.ValueSpec:
			c.addUses(info, info.Defs[n.Names[0]], n)
		case *ast.FuncDecl:
			c.addUses(info, info.Defs[n.Name], n)
		default:
			return true
		}
		return false
	})
}

// addUses records what the body of the declaration from reads. Assigning to a field, or setting it in a literal, is not a read.
func (c code) addUses(info *types.Info, from types.Object, body ast.Node) {
	written := map[ast.Node]bool{}
	ast.Inspect(body, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			// Converting a struct to another type reads all of its fields.
			if !info.Types[n.Fun].IsType() {
				break
			}
			if converted, ok := info.TypeOf(n.Args[0]).Underlying().(*types.Struct); ok {
				for f := range converted.Fields() {
					c.uses[from] = append(c.uses[from], f)
				}
			}
		case *ast.KeyValueExpr:
			written[n.Key] = true
		case *ast.AssignStmt:
			for _, left := range n.Lhs {
				if selector, ok := left.(*ast.SelectorExpr); ok {
					written[selector.Sel] = true
				}
			}
		case *ast.Ident:
			obj := info.Uses[n]
			if f, ok := obj.(*types.Func); ok {
				obj = f.Origin()
			}
			if obj != nil && !written[n] {
				c.uses[from] = append(c.uses[from], obj)
			}
		}
		return true
	})
}

// reachable returns the roots, and all that they use directly or indirectly.
func (c code) reachable(roots []types.Object) sets.Set[types.Object] {
	seen := sets.New[types.Object]()
	for queue := slices.Clone(roots); len(queue) > 0; queue = queue[1:] {
		if !seen.Has(queue[0]) {
			seen.Insert(queue[0])
			queue = append(queue, c.uses[queue[0]]...)
		}
	}
	return seen
}

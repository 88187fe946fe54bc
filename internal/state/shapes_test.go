package state_test

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/testing/cephtest/contract"
	"github.com/castellan-storage/castellan/test/lib/operator"
)

// This file derives the shapes of all stored state from the source. A shape is a set of lines in three forms:
//
//	PLACE PATH TYPE    a field of stored JSON, such as "Ceph castellan/pools/<pool> .poolID integer"
//	key NAME [on KIND] an annotation, label or finalizer
//	name WHAT VALUE    any other stored name, such as a step of a restore

const (
	repository = "../.."
	module     = "github.com/castellan-storage/castellan/"
)

// documents lists the stored JSON that is no record of package kit/record, with its Go type. Records are found in the source.
var documents = []struct{ place, pkg, goType, under string }{
	{place: "annotation castellan.ceph.io/osd-replacement", pkg: "controller/osd/replace/plan", goType: "SavedState"},
	{place: "annotation castellan.ceph.io/osd-replaced", pkg: "controller/osd/replace/plan", goType: "SavedState"},
	{place: "annotation castellan.ceph.io/osd-record", pkg: "node/wire", goType: "OSD"},
	{place: "annotation castellan.ceph.io/pvc-record", pkg: "osd/deviceset", goType: "Record"},
	{place: "annotation castellan.ceph.io/mon-repair-progress", pkg: "recovery/monrepair", goType: "progress"},
	{place: "annotation castellan.ceph.io/mon-repair-progress(restore)", pkg: "recovery/restore", goType: "progress"},
	{place: "ConfigMap castellan-restoring-<uid>:restoration", pkg: "plugin/restoredeleted", goType: "restoration"},
	{place: "ConfigMap castellan-state:stamp", pkg: "state", goType: "Stamp"},
	{place: "ConfigMap rook-ceph-disruption-budget:grants", pkg: "budget", goType: "grant", under: "{}"},
	{place: "ConfigMap rook-ceph-image-facts:facts", pkg: "node/wire", goType: "ImageFacts"},
	{place: "ConfigMap rook-ceph-mon-endpoints:formerMons", pkg: "endpoints", goType: "Place", under: "{}"},
	{place: "ConfigMap rook-ceph-mon-endpoints:mapping", pkg: "endpoints", goType: "Place", under: "{}{}"},
	{place: "ConfigMap rook-ceph-network-check:results", pkg: "cluster/network", goType: "Results"},
	{place: "ConfigMap rook-ceph-osd-<node>-status:begun", pkg: "node/osd/rawosd", goType: "Attempt", under: "[]"},
	{place: "ConfigMap rook-ceph-osd-<node>-status:devices", pkg: "node/wire", goType: "Device", under: "[]"},
	{place: "ConfigMap rook-ceph-osd-<node>-status:osds", pkg: "node/wire", goType: "OSD", under: "[]"},
	{place: "ConfigMap rook-ceph-osd-<node>-status:replace-<osd>", pkg: "node/wire", goType: "Replaced"},
	{place: "ConfigMap rook-ceph-osd-<node>-status:swaps", pkg: "node/wire", goType: "Outcome"},
	{place: "Secret rook-ceph-osd-encryption-key-<pvc>:castellan-record", pkg: "osd/osdkey", goType: "Record"},
	{place: "backup archive", pkg: "recovery/backup", goType: "Archive"},
}

// storedNames lists the string constants whose values are stored, or name the place of a document.
var storedNames = []struct{ what, pkg, constants string }{
	{"step", "recovery/monrepair", "Step.*"},
	{"step", "recovery/restore", "step.*|fromDisks"},
	{"command", "cluster/downtime", ".*Command"},
	{"zone-state", "controller/object/store", "zone(Joining|Reloading|Leaving)|realmChanging"},
	{"bucket-state", "controller/object/claim", "state[A-Z].*"},
	{"bucket-state", "storage/bucketnames", "State.*|Access.*"},
	{"bucket-state", "storage/keptbuckets", "[sS]tate.*"},
	{"status-info", "storage/loss", "InfoInstance"},
	{"object", "budget", "ledgerKey|Ledger.*"},
	{"object", "cluster/identity", "Secret"},
	{"object", "cluster/network", "resultsKey"},
	{"object", "controller/disruption", "StateMap|key[A-Z].*"},
	{"object", "endpoints", "ConfigMap|.*Key"},
	{"object", "kit/record", "DataKey|packedPrefix"},
	{"object", "node/osd/statusmap", "journalKey"},
	{"object", "node/wire", "ReplacedKey"},
	{"object", "osd/osdkey", ".*Field"},
	{"object", "osd/reports", "OSDsKey|SwapsKey"},
	{"object", "plugin/restoredeleted", "savedKey"},
	{"object", "state", "ConfigMap|stampKey"},
	{"on-disk", "node/disk/crypt", "retiredToken"},
	{"on-disk", "node/disk/volume", "RemadeTag"},
	{"on-disk", "node/osd/activate", "disksFile|growingTag"},
}

// placeOfStore has the format of a record's place for each store of package kit/record.
var placeOfStore = map[string]string{"InCeph": "Ceph %s", "InOmap": "RADOS %s", "InSecret": "Secret %s:record", "InConfigMap": "ConfigMap %s:record"}

var (
	// markedKinds matches the kinds in the marker +on of a key. The other words of a marker may be reworded freely.
	markedKinds = regexp.MustCompile(`\b(Ceph[A-Z]\w+|Secret|ConfigMap|Deployment|Job|Node|Driver|StorageClass|PodDisruptionBudget|` +
		`PersistentVolume(Claim)?|ObjectBucket(Claim)?)\b`)
	onMarker = regexp.MustCompile(`\+on=([^+]*)`)
)

// sourceEdit changes a file of the product before its types are read, as a later release might.
type sourceEdit struct{ file, pattern, replacement string }

// readShapes returns the shapes that the source below root stores.
func readShapes(t *testing.T, root string, edits ...sourceEdit) sets.Set[string] {
	t.Helper()
	loaded := loadPackages(t, root, edits)
	lines := sets.New[string]()

	for _, pkg := range loaded {
		for _, name := range pkg.Types.Scope().Names() {
			declared, isConstant := pkg.Types.Scope().Lookup(name).(*types.Const)
			if !isConstant {
				continue
			}
			store, isNamed := declared.Type().(*types.Named)
			if isNamed && store.Obj().Pkg().Path() == module+"internal/kit/record" {
				place := fmt.Sprintf(placeOfStore[store.Obj().Name()], constant.StringVal(declared.Val()))
				addFields(lines, place+" ", store.TypeArgs().At(0), nil)
			}
		}
	}

	for _, d := range documents {
		declared := loaded[d.pkg].Types.Scope().Lookup(d.goType)
		if declared == nil {
			t.Fatalf("package %s has no type %s: update the list of documents", d.pkg, d.goType)
		}
		for i := 0; i < len(d.under); i += 2 {
			addLine(lines, d.place+" "+d.under[:i], map[string]string{"[]": "list", "{}": "map"}[d.under[i:i+2]])
		}
		addFields(lines, d.place+" "+d.under, declared.Type(), nil)
	}

	for _, n := range storedNames {
		scope := loaded[n.pkg].Types.Scope()
		for _, name := range scope.Names() {
			declared, isConstant := scope.Lookup(name).(*types.Const)
			if isConstant && declared.Val().Kind() == constant.String && regexp.MustCompile("^("+n.constants+")$").MatchString(name) {
				lines.Insert("name " + n.what + " " + declared.Val().ExactString())
			}
		}
	}

	addKeys(t, lines, loaded["names"])
	for _, controller := range (operator.Parts{}).Controllers(kit.Env{}) {
		if finalizer := controller.Options.Finalizer; finalizer != "" {
			lines.Insert("key " + finalizer)
		}
	}
	return lines
}

// loadPackages type-checks the packages that store something, and returns them by their path below internal/.
func loadPackages(t *testing.T, root string, edits []sourceEdit) map[string]*packages.Package {
	t.Helper()
	dirs := sets.KeySet(contract.FindUses(t, root, func(file string, n ast.Node) []string {
		if call, ok := n.(*ast.CallExpr); ok && strings.HasPrefix(types.ExprString(call.Fun), "record.In") {
			return []string{"./" + path.Dir(file)}
		}
		return nil
	})).Insert("./internal/names")
	for _, d := range documents {
		dirs.Insert("./internal/" + d.pkg)
	}
	for _, n := range storedNames {
		dirs.Insert("./internal/" + n.pkg)
	}

	parse := func(files *token.FileSet, name string, source []byte) (*ast.File, error) {
		for _, edit := range edits {
			if strings.HasSuffix(name, "/internal/"+edit.file) {
				source = regexp.MustCompile(edit.pattern).ReplaceAll(source, []byte(edit.replacement))
			}
		}
		return parser.ParseFile(files, name, source, parser.ParseComments)
	}
	mode := packages.NeedName | packages.NeedImports | packages.NeedSyntax | packages.NeedTypes
	list, err := packages.Load(&packages.Config{Context: t.Context(), Dir: root, Mode: mode, ParseFile: parse}, sets.List(dirs)...)
	if err != nil {
		t.Fatal(err)
	}

	loaded := map[string]*packages.Package{}
	for _, pkg := range list {
		if len(pkg.Errors) > 0 {
			t.Errorf("loading %s: %v", pkg.PkgPath, pkg.Errors)
		}
		loaded[strings.TrimPrefix(pkg.PkgPath, module+"internal/")] = pkg
	}
	return loaded
}

// addKeys adds the annotations, labels and finalizers that package names declares.
func addKeys(t *testing.T, lines sets.Set[string], names *packages.Package) {
	t.Helper()
	for _, file := range names.Syntax {
		ast.Inspect(file, func(node ast.Node) bool {
			var doc string
			var spec *ast.ValueSpec
			switch n := node.(type) {
			case *ast.ValueSpec:
				doc, spec = n.Doc.Text(), n
			case *ast.GenDecl:
				if n.Tok == token.CONST && !n.Lparen.IsValid() {
					doc, spec = n.Doc.Text(), n.Specs[0].(*ast.ValueSpec)
				}
			}
			marker := onMarker.FindStringSubmatch(doc)
			if marker == nil || strings.HasPrefix(spec.Names[0].Name, "Condition") {
				return true
			}

			key := constant.StringVal(names.Types.Scope().Lookup(spec.Names[0].Name).(*types.Const).Val())
			lines.Insert("key " + key)
			for _, kind := range markedKinds.FindAllString(marker[1], -1) {
				lines.Insert("key " + key + " on " + kind)
			}

			isList := strings.HasSuffix(key, "/client-profiles") // of names, so it has no fields
			if strings.Contains(doc, "as JSON") && !isList && !lines.Has("annotation "+key+" . object") {
				t.Errorf("the annotation %s holds JSON: add its type to the list of documents", key)
			}
			return true
		})
	}
}

// addLine adds a field. The whole document has the path ".".
func addLine(lines sets.Set[string], placeAndPath, what string) {
	if strings.HasSuffix(placeAndPath, " ") {
		placeAndPath += "."
	}
	lines.Insert(placeAndPath + " " + what)
}

// addFields adds what encoding/json makes of a type. parents are the types that it is a part of.
func addFields(lines sets.Set[string], at string, goType types.Type, parents []types.Type) {
	goType = types.Unalias(goType)
	if named, ok := goType.(*types.Named); ok {
		methods := types.NewMethodSet(types.NewPointer(named))
		encodesItself := slices.ContainsFunc([]string{"MarshalJSON", "MarshalText"}, func(name string) bool { return methods.Lookup(nil, name) != nil })
		_, isStruct := named.Underlying().(*types.Struct)
		ours := named.Obj().Pkg() != nil && strings.HasPrefix(named.Obj().Pkg().Path(), module)

		// The types of Kubernetes and of the standard library keep their own formats.
		if encodesItself || (isStruct && !ours) || slices.Contains(parents, goType) {
			addLine(lines, at, "opaque "+named.Obj().Name())
			return
		}
		if ours {
			addValues(lines, at, named)
		}
	}
	parents = append(slices.Clone(parents), goType)

	switch u := goType.Underlying().(type) {
	case *types.Pointer:
		addFields(lines, at, u.Elem(), parents)
	case *types.Map:
		addLine(lines, at, "map")
		addFields(lines, at+"{}", u.Elem(), parents)
	case interface{ Elem() types.Type }: // a slice or an array
		if types.Identical(u.Elem(), types.Typ[types.Byte]) {
			addLine(lines, at, "string")
			return
		}
		addLine(lines, at, "list")
		addFields(lines, at+"[]", u.Elem(), parents)
	case *types.Struct:
		addLine(lines, at, "object")
		for i := range u.NumFields() {
			field := u.Field(i)
			name, _, _ := strings.Cut(reflect.StructTag(u.Tag(i)).Get("json"), ",")
			if field.Embedded() && name == "" {
				addFields(lines, at, field.Type(), parents)
			} else if field.Exported() && name != "-" {
				addFields(lines, at+"."+cmp.Or(name, field.Name()), field.Type(), parents)
			}
		}
	case *types.Basic:
		kinds := map[types.BasicInfo]string{types.IsBoolean: "boolean", types.IsInteger: "integer", types.IsFloat: "number", types.IsString: "string"}
		for _, info := range slices.Sorted(maps.Keys(kinds)) {
			if u.Info()&info != 0 {
				addLine(lines, at, kinds[info])
			}
		}
	default:
		addLine(lines, at, "opaque")
	}
}

// addValues adds the constants of an enumeration. A number means nothing without its name, so that is pinned too.
func addValues(lines sets.Set[string], at string, enum *types.Named) {
	scope := enum.Obj().Pkg().Scope()
	for _, name := range scope.Names() {
		declared, ok := scope.Lookup(name).(*types.Const)
		switch {
		case !ok || !types.Identical(declared.Type(), enum):
		case declared.Val().Kind() == constant.String:
			addLine(lines, at, "= "+declared.Val().ExactString())
		default:
			addLine(lines, at, "= "+declared.Val().ExactString()+" "+name)
		}
	}
}

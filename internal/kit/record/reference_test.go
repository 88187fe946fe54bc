package record

import (
	"go/ast"
	"go/types"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/testing/cephtest/contract"
)

const repository = "../../.."

// declaration matches the conversion that declares a record, and captures its store: record.InCeph[T](...).
var declaration = regexp.MustCompile(`^record\.(In[A-Za-z]+)\[`)

// declared returns the file of each record of the product, by its store and name: "InCeph castellan/pools/<pool>".
func declared(t *testing.T) contract.Uses {
	// A record's name may be another package's constant, so constants are collected first.
	constants := map[string]string{}
	contract.FindUses(t, repository, func(file string, n ast.Node) []string {
		if spec, ok := n.(*ast.ValueSpec); ok && len(spec.Values) == 1 {
			constants[path.Base(path.Dir(file))+"."+spec.Names[0].Name] = contract.Literal(spec.Values[0])
		}
		return nil
	})
	return contract.FindUses(t, repository, func(file string, n ast.Node) []string {
		call, ok := n.(*ast.CallExpr)
		if !ok || len(call.Args) != 1 {
			return nil
		}
		match := declaration.FindStringSubmatch(types.ExprString(call.Fun))
		if match == nil {
			return nil
		}

		// At most one of the two is not empty.
		name := contract.Literal(call.Args[0]) + constants[types.ExprString(call.Args[0])]
		if name == "" {
			t.Errorf("%s: the name in %s must be a literal or another package's constant", file, types.ExprString(call))
		}
		return []string{match[1] + " " + name}
	})
}

func TestEveryRecordIsDocumented(t *testing.T) {
	page, err := os.ReadFile(repository + "/docs/development/records.md")
	must(t, err)
	records := declared(t)
	stores := map[string]bool{}
	for record, file := range records {
		store, name, _ := strings.Cut(record, " ")
		stores[store] = true
		if !strings.Contains(string(page), "`"+name+"`") {
			t.Errorf("%s declares the record %s, which docs/development/records.md does not list", file, name)
		}
		if store == "InCeph" && !strings.HasPrefix(name, Prefix) {
			t.Errorf("%s: ReadKeys does not read %s", file, name)
		}
	}
	if len(stores) != 4 {
		t.Errorf("found records only in %v, want some in each of the four stores", stores)
	}

	// The page must not list a config key that no longer exists either.
	for _, match := range regexp.MustCompile("`("+Prefix+"[^`]+)`").FindAllStringSubmatch(string(page), -1) {
		if records["InCeph "+match[1]] == "" {
			t.Errorf("docs/development/records.md lists %s, which is not declared", match[1])
		}
	}
}

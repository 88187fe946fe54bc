package compat

import (
	"cmp"
	"go/ast"
	"go/constant"
	"go/types"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/tools/go/packages"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/commands"
	"github.com/castellan-storage/castellan/internal/plugin/why"
)

// addPlugin adds the commands of the plugin with their flags, exit codes and JSON fields.
func addPlugin(t *testing.T, all inventory) {
	bySummary, byPath := findResults(t)

	var walk func(cmd *cobra.Command, path string)
	walk = func(cmd *cobra.Command, path string) {
		cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) {
			all.add("flag", "%s--%s", path, flag.Name)
			if flag.Shorthand != "" {
				all.add("flag", "%s-%s", path, flag.Shorthand)
			}
		})

		if result := cmp.Or(bySummary[cmd.Short], byPath[strings.TrimSpace(path)]); result != nil {
			addResult(all, path, result)
		} else if flag := cmd.Flag("output"); flag != nil && flag.Value.Type() == "format" {
			t.Errorf("findResults does not know what %q prints", cmd.CommandPath())
		}

		for _, sub := range cmd.Commands() {
			for _, name := range append(sub.Aliases, sub.Name()) {
				all.add("command", "%s%s", path, name)
			}
			walk(sub, path+sub.Name()+" ")
		}
	}
	walk(commands.Root("", commands.Connect), "")

	for command, result := range byPath {
		addResult(all, command+" ", result)
	}
	for _, state := range []why.State{why.OK, why.Warning, why.Unknown, why.Problem} {
		var health why.Health
		health.State = state
		code, _ := health.Err().(plugin.ExitCode) //nolint:errorlint // the plugin exits with a code only if it is not wrapped
		all.add("exit", "health exits with %d for %s", code, state)
	}
}

// addResult adds the JSON fields of a command's result, and the exit code of a result that can fail a check.
func addResult(all inventory, command string, result types.Type) {
	// An Outcome is the result of a change, and its error is no failed check.
	isCheck := hasMethod(result, "Err") && !strings.HasSuffix(result.String(), ".Outcome")
	if isCheck {
		all.add("exit", "%sexits with %d", command, plugin.CheckFailed)
	}
	addFields(all, command, result, nil)
}

// addFields adds the JSON fields of a type, as in "health .rootCauses[].subject". enclosing ends the recursion.
func addFields(all inventory, path string, of types.Type, enclosing []types.Type) {
	of = types.Unalias(of)
	if named, ok := of.(*types.Named); ok {
		// The other types are those of Kubernetes, or of a CRD.
		isOurs := named.Obj().Pkg() != nil && strings.Contains(named.Obj().Pkg().Path(), "/castellan/internal/")
		if !isOurs || hasMethod(named, "MarshalJSON") || slices.Contains(enclosing, of) {
			return
		}
		enclosing = append(slices.Clip(enclosing), of)
	}

	switch shape := of.Underlying().(type) {
	case *types.Pointer:
		addFields(all, path, shape.Elem(), enclosing)
	case interface{ Elem() types.Type }:
		addFields(all, path+"[]", shape.Elem(), enclosing)
	case *types.Struct:
		for i := range shape.NumFields() {
			field := shape.Field(i)
			name, _, _ := strings.Cut(reflect.StructTag(shape.Tag(i)).Get("json"), ",")
			if field.Embedded() && name == "" {
				addFields(all, path, field.Type(), enclosing)
			} else if field.Exported() && name != "-" {
				fieldPath := path + "." + cmp.Or(name, field.Name())
				all.add("json", "%s", fieldPath)
				addFields(all, fieldPath, field.Type(), enclosing)
			}
		}
	}
}

func hasMethod(of types.Type, name string) bool {
	found, _, _ := types.LookupFieldOrMethod(of, true, nil, name)
	_, isMethod := found.(*types.Func)
	return isMethod
}

// commandsOfResult names the commands that findResults cannot find by their field Short, by the type that they print.
var commandsOfResult = map[string][]string{
	"operator.Versions":    {"version", "rook version"},
	"volume.Images":        {"rbd ls"},
	"volume.Listing":       {"volume ls", "volume top"},
	"migrate.ValuesReport": {"migrate check --values"},
}

// findResults reads from the source which type each command prints, because a cobra.Command does not show that. Most commands
// are passed to a function together with the function that returns their result. Those are indexed by their field Short, and the
// others by their command line.
func findResults(t *testing.T) (bySummary, byPath map[string]types.Type) {
	config := &packages.Config{Dir: repository, Mode: packages.NeedSyntax | packages.NeedTypes | packages.NeedTypesInfo}
	loaded, err := packages.Load(config, "./internal/plugin/commands")
	if err != nil || packages.PrintErrors(loaded) > 0 {
		t.Fatalf("loading the plugin's commands: %v", err)
	}
	info := loaded[0].TypesInfo

	bySummary = map[string]types.Type{}
	byPath = map[string]types.Type{}
	summaryOfVariable := map[types.Object]string{}
	for _, file := range loaded[0].Syntax {
		for node := range ast.Preorder(file) {
			if assign, ok := node.(*ast.AssignStmt); ok {
				variable, _ := assign.Lhs[0].(*ast.Ident)
				summaryOfVariable[info.Defs[variable]] = summaryIn(info, assign.Rhs[0])
			}
			call, ok := node.(*ast.CallExpr)
			if !ok || len(call.Args) < 2 {
				continue
			}

			// The last argument is a result, or the function that returns one.
			command, result := call.Args[len(call.Args)-2], info.TypeOf(call.Args[len(call.Args)-1])
			producer, isProducer := result.Underlying().(*types.Signature)
			if isProducer && producer.Results().Len() > 0 {
				result = producer.Results().At(0).Type()
			}
			if !hasMethod(result, "Render") {
				continue
			}

			for _, path := range commandsOfResult[types.TypeString(result, (*types.Package).Name)] {
				byPath[path] = result
			}
			summary := summaryIn(info, command)
			if variable, ok := command.(*ast.Ident); ok {
				summary = summaryOfVariable[info.Uses[variable]]
			}
			if summary != "" {
				bySummary[summary] = result
			}
		}
	}
	return bySummary, byPath
}

// summaryIn returns the first constant that an expression gives a field Short, or "".
func summaryIn(info *types.Info, expr ast.Expr) string {
	for node := range ast.Preorder(expr) {
		if field, ok := node.(*ast.KeyValueExpr); ok && types.ExprString(field.Key) == "Short" && info.Types[field.Value].Value != nil {
			return constant.StringVal(info.Types[field.Value].Value)
		}
	}
	return ""
}

package remedies

import (
	"go/ast"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const marksFile = "testdata/reasons.txt"

// withoutCommand has the marks of marksFile, which explains them, and whether each claims that the remedy has no command.
var withoutCommand = map[string]bool{"no problem": true, "progress": true, "no command": true, "shows": false, "judgement": false}

// mark is a line of marksFile. Only a reason with a command has a note, which justifies the mark.
type mark struct{ name, note string }

// A new reason needs a situation in TestEveryRemedyWorks, or a mark that says why it has none.
func TestEveryReasonIsFollowedOrMarked(t *testing.T) {
	s := readProduct(t)
	reasons := s.reasons()
	marks := readMarks(t)

	followed := map[string]bool{}
	for _, situation := range situations {
		for _, reason := range situation.reasons {
			followed[reason] = true
		}
	}

	for _, reason := range slices.Sorted(maps.Keys(reasons)) {
		uses := reasons[reason]
		switch mark := marks[reason].name; {
		case mark == "" && !followed[reason]:
			t.Errorf("%s: the reason %s needs a situation in TestEveryRemedyWorks, or a mark in %s", s.where(uses[0]), reason, marksFile)
		case mark != "" && followed[reason]:
			t.Errorf("the reason %s is followed, so take it out of %s", reason, marksFile)
		case withoutCommand[mark] && slices.ContainsFunc(uses, hasCommand):
			t.Errorf("%s: the reason %s has a command, but is marked %q", s.where(uses[slices.IndexFunc(uses, hasCommand)]), reason, mark)
		}
	}
	for reason := range marks {
		if reasons[reason] == nil {
			t.Errorf("%s has the reason %s, which the product does not have", marksFile, reason)
		}
	}
}

// readers are the commands that only read, apart from those of ceph, which describes its own.
var readers = []string{
	"kubectl describe volumeattachments", "events --for job/", "status --devices", "bucket ls",
	"rbd mirror pool status", "sync error list", "sync status",
}

func TestCommandsThatOnlyShowChangeNothing(t *testing.T) {
	s := readProduct(t)
	var texts []string
	s.each(func(folder string, node ast.Node) {
		if literal, ok := node.(*ast.BasicLit); ok {
			texts = append(texts, s.text(folder, literal))
		}
	})

	permissions := readCephCommands(t)
	for reason, mark := range readMarks(t) {
		if mark.name != "shows" {
			continue
		}
		for command := range strings.SplitSeq(mark.note, ", ") {
			ofCeph, isCeph := strings.CutPrefix(command, "ceph ")
			reads := isCeph && permissions[ofCeph] == "r"
			if !reads && !slices.Contains(readers, command) {
				t.Errorf("%s: %q is not known to only read", reason, command)
			}
			if !slices.ContainsFunc(texts, func(text string) bool { return strings.HasPrefix(text, command) }) {
				t.Errorf("%s: the product does not have the command %q", reason, command)
			}
		}
	}
}

// readMarks returns the mark of each reason.
func readMarks(t *testing.T) map[string]mark {
	text, err := os.ReadFile(marksFile)
	if err != nil {
		t.Fatal(err)
	}

	marks := map[string]mark{}
	section := ""
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		line = strings.TrimSpace(line)
		reason, note, _ := strings.Cut(line, ": ")
		needsNoNote, known := withoutCommand[section]
		switch {
		case line == "":
		case strings.HasPrefix(line, "["):
			section = strings.Trim(line, "[]")
		case !known || marks[reason].name != "":
			t.Errorf("%s: %s has the marks %q and %q, want one of %q", marksFile, reason, marks[reason].name, section, slices.Sorted(maps.Keys(withoutCommand)))
		case note == "" && !needsNoNote:
			t.Errorf("%s: %s is marked %q, so its line must go on after a colon", marksFile, reason, section)
		default:
			marks[reason] = mark{section, note}
		}
	}
	return marks
}

var (
	camelCase   = regexp.MustCompile(`^[A-Z]+[a-z][A-Za-z0-9]*$`)
	namesReason = regexp.MustCompile(`^[Rr]eason|Reason$`)
)

// reasons returns each reason with the literals, calls and statements that give it. A reason is a CamelCase text that becomes
// the value of a field, constant, variable, parameter or result whose name says so.
func (s source) reasons() map[string][]ast.Node {
	signatures := s.signatures()
	found := map[string][]ast.Node{}

	s.each(func(folder string, node ast.Node) {
		// The reasons in these folders are those of single devices, and of Kubernetes' events.
		if strings.Contains(folder, "internal/node/") || strings.Contains(folder, "internal/plugin") {
			return
		}

		add := func(name string, value ast.Expr, use ast.Node) {
			if !namesReason.MatchString(name) {
				return
			}
			alternatives := []ast.Expr{value}
			if call, ok := value.(*ast.CallExpr); ok && nameOf(call.Fun) == "Or" {
				alternatives = call.Args
			}
			for _, alternative := range alternatives {
				if reason := s.text(folder, alternative); camelCase.MatchString(reason) && !strings.Contains(reason, unknown) {
					found[reason] = append(found[reason], use)
				}
			}
		}
		addByPosition := func(names []string, values []ast.Expr, use ast.Node) {
			for i := range min(len(names), len(values)) {
				add(names[i], values[i], use)
			}
		}
		namesOf := func(callee ast.Expr) []string {
			if names, local := signatures[folder+"."+nameOf(callee)]; local {
				return names
			}
			return signatures[nameOf(callee)]
		}

		switch n := node.(type) {
		case *ast.ValueSpec:
			for i, value := range n.Values {
				add(n.Names[i].Name, value, n)
			}
		case *ast.AssignStmt:
			for i, value := range n.Rhs {
				add(nameOf(n.Lhs[i]), value, n)
			}
		case *ast.CallExpr:
			addByPosition(namesOf(n.Fun), n.Args, n)
		case *ast.CompositeLit:
			addByPosition(namesOf(n.Type), n.Elts, n)
			for _, element := range n.Elts {
				if field, ok := element.(*ast.KeyValueExpr); ok {
					add(nameOf(field.Key), field.Value, n)
				}
			}
		case *ast.FuncDecl:
			results := fieldNames(n.Type.Results)
			for inner := range ast.Preorder(n) {
				if statement, ok := inner.(*ast.ReturnStmt); ok {
					addByPosition(slices.Concat(results, []string{n.Name.Name}), statement.Results, statement)
				}
			}
		}
	})
	return found
}

// signatures returns the names of the parameters of functions and of the fields of structs, if one of them is a reason. Each is
// keyed by FOLDER.NAME, and an exported one also by its name alone.
func (s source) signatures() map[string][]string {
	signatures := map[string][]string{}
	s.each(func(folder string, node ast.Node) {
		var name string
		var fields *ast.FieldList
		switch n := node.(type) {
		case *ast.FuncDecl:
			name, fields = n.Name.Name, n.Type.Params
		case *ast.TypeSpec:
			if structure, ok := n.Type.(*ast.StructType); ok {
				name, fields = n.Name.Name, structure.Fields
			}
		case *ast.AssignStmt:
			if closure, ok := n.Rhs[0].(*ast.FuncLit); ok {
				name, fields = nameOf(n.Lhs[0]), closure.Type.Params
			}
		}

		names := fieldNames(fields)
		if !slices.ContainsFunc(names, namesReason.MatchString) {
			return
		}
		signatures[folder+"."+name] = names
		if ast.IsExported(name) {
			signatures[name] = names
		}
	})
	return signatures
}

func fieldNames(fields *ast.FieldList) (names []string) {
	if fields == nil {
		return nil
	}
	for _, field := range fields.List {
		for _, name := range field.Names {
			names = append(names, name.Name)
		}
	}
	return names
}

// hasCommand reports whether a command is built within a node. It does not look into the functions that the node calls.
func hasCommand(node ast.Node) bool {
	for inner := range ast.Preorder(node) {
		if call, ok := inner.(*ast.CallExpr); ok && slices.Contains([]string{"Plugin", "Kubectl", "Command"}, nameOf(call.Fun)) {
			return true
		}
	}
	return false
}

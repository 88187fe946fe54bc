package main

import (
	"bytes"
	"errors"
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/castellan-storage/castellan/internal/names"
)

// generatedMark separates the written part of a page from the generated rest.
const generatedMark = "<!-- The rest is generated from internal/names by \"make generate\". -->\n"

// declaration is a constant of package names.
type declaration struct {
	// section is the first sentence of the comment on the constant's block.
	section     string
	name        string
	value       string
	description string
	markers     map[string]string
}

// writeNames generates everything that derives from package names.
func writeNames(root string) error {
	files, err := namesFiles(root)
	if err != nil {
		return err
	}
	for path, content := range files {
		if err := os.WriteFile(path, content, 0o644); err != nil {
			return fmt.Errorf("writing a generated file: %w", err)
		}
	}
	return nil
}

// namesFiles returns the desired content of those files, by path.
func namesFiles(root string) (map[string][]byte, error) {
	dir := filepath.Join(root, "internal", "names")
	conditions, err := declarations(dir, "conditions.go")
	if err != nil {
		return nil, err
	}
	keys, err := declarations(dir, "annotations.go", "labels.go", "rook.go")
	if err != nil {
		return nil, err
	}
	if err := checkMarkers(conditions, keys); err != nil {
		return nil, err
	}

	var set, read []declaration
	for _, key := range keys {
		_, public := key.markers["public"]
		switch {
		case strings.Contains(key.markers["setBy"], "user"):
			key.section = "Keys that you set"
			set = append(set, key)
		case public:
			key.section = "Keys that you read or remove"
			read = append(read, key)
		}
	}

	files := map[string][]byte{filepath.Join(dir, "zz_generated.go"): slices.Concat(conditionTable(conditions), keyTables(keys))}
	for page, generated := range map[string]string{
		"reference/conditions.md":  sections(conditions, conditionCells),
		"reference/annotations.md": sections(slices.Concat(set, read), keyCells),
		"reference/metrics.md":     metricsTable(),
	} {
		path := filepath.Join(root, "docs", page)
		old, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("reading a reference page: %w", err)
		}
		written, _, found := strings.Cut(string(old), generatedMark)
		if !found {
			return nil, fmt.Errorf("%s lacks the line %s", path, generatedMark)
		}
		files[path] = []byte(written + generatedMark + generated)
	}
	return files, nil
}

// declarations returns the constants in some files of dir, in their order.
func declarations(dir string, files ...string) ([]declaration, error) {
	var all []declaration
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(dir, name), nil, parser.ParseComments)
		if err != nil {
			return nil, fmt.Errorf("parsing package names: %w", err)
		}
		for _, decl := range file.Decls {
			block, ok := decl.(*ast.GenDecl)
			if !ok || block.Tok != token.CONST {
				continue
			}
			section, _, _ := strings.Cut(oneLine(block.Doc.Text())+" ", ". ")
			for _, spec := range block.Specs {
				d, err := parseDeclaration(spec.(*ast.ValueSpec))
				if err != nil {
					return nil, fmt.Errorf("%s: %w", name, err)
				}
				d.section = section
				all = append(all, d)
			}
		}
	}
	return all, nil
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// parseDeclaration reads a constant with a comment of the form "Name does this.\n+on=Kind +key=value".
func parseDeclaration(spec *ast.ValueSpec) (declaration, error) {
	name := spec.Names[0].Name
	text, markers, hasMarkers := strings.Cut(spec.Doc.Text(), "\n+")
	text, hasName := strings.CutPrefix(oneLine(text), name+" ")
	if !hasMarkers || !hasName || len(spec.Values) != 1 {
		return declaration{}, fmt.Errorf("%s needs one value, and a comment that starts with its name and ends with markers", name)
	}
	constant, ok := stringValue(spec.Values[0])
	if !ok {
		return declaration{}, fmt.Errorf("%s must be a string literal, or Prefix plus one", name)
	}
	text = strings.TrimPrefix(text, "is ")
	d := declaration{name: name, value: constant, description: strings.ToUpper(text[:1]) + text[1:], markers: map[string]string{}}
	for marker := range strings.SplitSeq(oneLine(markers), " +") {
		key, value, _ := strings.Cut(marker, "=")
		if !slices.Contains([]string{"on", "setBy", "public", "polarity", "cluster", "see"}, key) {
			return declaration{}, fmt.Errorf("%s has the unknown marker +%s", name, key)
		}
		d.markers[key] = value
	}
	if d.markers["on"] == "" {
		return declaration{}, fmt.Errorf("%s lacks the marker +on", name)
	}
	return d, nil
}

// stringValue evaluates an expression of the form "name" or Prefix + "name".
func stringValue(expr ast.Expr) (string, bool) {
	prefix := ""
	if sum, ok := expr.(*ast.BinaryExpr); ok && types.ExprString(sum.X) == "Prefix" {
		prefix = names.Prefix
		expr = sum.Y
	}

	literal, ok := expr.(*ast.BasicLit)
	if !ok || literal.Kind != token.STRING {
		return "", false
	}
	text, err := strconv.Unquote(literal.Value)
	return prefix + text, err == nil
}

// problemIf maps each polarity to the status that is a problem.
var problemIf = map[string]string{"healthy": "`False`", "problem": "`True`", "info": "Never"}

func checkMarkers(conditions, keys []declaration) error {
	var errs []error
	for i, c := range conditions {
		// The comment on a block is a heading of the reference, and says whether all its conditions degrade a cluster.
		if i > 0 && c.section == conditions[i-1].section && c.markers["cluster"] != conditions[i-1].markers["cluster"] {
			errs = append(errs, fmt.Errorf("condition %s: +cluster must be the same in its whole block", c.value))
		}
		if problemIf[c.markers["polarity"]] == "" {
			errs = append(errs, fmt.Errorf("condition %s: +polarity must be healthy, problem or info", c.value))
		}
		if role := c.markers["cluster"]; role != "" && role != "degrades" {
			errs = append(errs, fmt.Errorf("condition %s: +cluster must be degrades", c.value))
		}
	}
	for _, k := range keys {
		if strings.Contains(k.markers["setBy"], "user") && keyType(k) == "" {
			errs = append(errs, fmt.Errorf("key %s: the name of its constant must end with Annotation or Label", k.value))
		}
		for writer := range strings.SplitSeq(k.markers["setBy"], ", ") {
			if !slices.Contains([]string{"user", "operator", "plugin", "chart"}, writer) {
				errs = append(errs, fmt.Errorf("key %s: +setBy must list user, operator, plugin or chart", k.value))
			}
		}
	}
	return errors.Join(errs...)
}

// conditionTable returns the beginning of zz_generated.go. It refers to no constant, because this program imports the package.
func conditionTable(conditions []declaration) []byte {
	var b bytes.Buffer
	b.WriteString("// Code generated by hack/generate. DO NOT EDIT.\n\npackage names\n\nvar conditions = []condition{\n")
	for _, c := range conditions {
		fmt.Fprintf(&b, "\t{%q, %q, %t},\n", c.value, c.markers["polarity"], c.markers["cluster"] == "degrades")
	}
	b.WriteString("}\n")
	return b.Bytes()
}

// keyType returns Annotation or Label, and "" for a finalizer or a readiness gate.
func keyType(key declaration) string {
	return regexp.MustCompile(`(Annotation|Label)$`).FindString(key.name)
}

// keyTables returns the rest of zz_generated.go: the tables of names.UnknownKeys.
func keyTables(keys []declaration) []byte {
	var known, ofUsers []string
	for _, key := range keys {
		if keyType(key) == "" {
			continue
		}
		entry := fmt.Sprintf("\t{%s, %q}", keyType(key), key.value)
		entry = strings.Replace(entry, `"`+names.Prefix, `Prefix + "`, 1)
		known = append(known, entry+": true,\n")
		if strings.Contains(key.markers["setBy"], "user") {
			ofUsers = append(ofUsers, entry+",\n")
		}
	}

	const tables = "\nvar knownKeys = map[Key]bool{\n%s}\n\nvar userKeys = []Key{\n%s}\n"
	formatted, err := format.Source(fmt.Appendf(nil, tables, strings.Join(known, ""), strings.Join(ofUsers, "")))
	if err != nil {
		panic(err) // every value is quoted
	}
	return formatted
}

// cell is a cell of a table, with the heading of its column.
type cell struct{ heading, text string }

// sections returns a heading and a table for each block of constants.
func sections(all []declaration, cells func(declaration) []cell) string {
	var b strings.Builder
	for i, d := range all {
		var headings, texts []string
		for _, c := range cells(d) {
			headings = append(headings, c.heading)
			texts = append(texts, c.text)
		}

		if i == 0 || d.section != all[i-1].section {
			fmt.Fprintf(&b, "\n## %s\n\n| %s |\n|%s\n", d.section, strings.Join(headings, " | "), strings.Repeat("---|", len(headings)))
		}
		fmt.Fprintf(&b, "| %s |\n", strings.Join(texts, " | "))
	}
	return b.String()
}

func conditionCells(d declaration) []cell {
	cells := []cell{{"Condition", "`" + d.value + "`"}}
	if !strings.HasPrefix(d.section, "Conditions of a "+d.markers["on"]+" ") { // otherwise the heading names the kind
		cells = append(cells, cell{"On", d.markers["on"]})
	}
	return append(cells, cell{"Problem if", problemIf[d.markers["polarity"]]}, meaning(d))
}

func keyCells(d declaration) []cell {
	return []cell{{"Key", "`" + d.value + "`"}, {"On", d.markers["on"]}, meaning(d)}
}

func meaning(d declaration) cell {
	text := strings.NewReplacer("|", `\|`, "*", `\*`, "<", "&lt;").Replace(d.description)
	if page := d.markers["see"]; page != "" {
		text += " [Details](../" + page + ")."
	}
	return cell{"Meaning", text}
}

func metricsTable() string {
	var b strings.Builder
	b.WriteString("\n| Metric | Type | Labels | Meaning |\n|---|---|---|---|\n")
	for _, m := range names.Metrics() {
		fmt.Fprintf(&b, "| `%s` | %s | `%s` | %s |\n", m.Name, m.Type, strings.Join(m.Labels, "`, `"), m.Help)
	}
	return b.String()
}

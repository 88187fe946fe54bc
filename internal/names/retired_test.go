package names

import (
	"path"
	"regexp"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// What is declared but never reported would stay in a status for good.
func TestEveryConditionAndComponentHasAController(t *testing.T) {
	constant := regexp.MustCompile(`\bnames\.((?:Condition|Component)\w+)`)
	used := map[string]bool{"ConditionDeleting": true} // only Rook writes it
	eachFile(t, func(name string, content []byte) {
		onlyReads := strings.HasPrefix(name, "internal/plugin/") || strings.HasSuffix(name, "_test.go")
		if path.Ext(name) != ".go" || onlyReads {
			return
		}
		for _, match := range constant.FindAllSubmatch(content, -1) {
			used[string(match[1])] = true
		}
	}, "internal")

	declaration := regexp.MustCompile(`(?m)^\t((?:Condition|Component)\w+) += "(\w+)"`)
	eachFile(t, func(_ string, content []byte) {
		for _, match := range declaration.FindAllStringSubmatch(string(content), -1) {
			if !used[match[1]] || IsRetired(match[2]) {
				t.Errorf("%s is unused or retired; want its constant deleted, and the type of a condition listed in IsRetired", match[1])
			}
		}
	}, "internal/names/conditions.go", "internal/names/components.go")
}

func TestRetiredConditionIsNoProblem(t *testing.T) {
	if IsProblem("Warning", metav1.ConditionFalse) {
		t.Error("Warning=False is a problem, want a retired condition to be none")
	}
}

package remedies

import (
	"go/ast"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/test/lib/follow"
	"github.com/castellan-storage/castellan/test/lib/guide"
)

var (
	// placeholder matches what advice.Remedy.Fill replaces.
	placeholder = regexp.MustCompile(`\{[a-z ]+\}`)
	// unknownName matches a command of the plugin whose name is not a constant.
	unknownName = regexp.MustCompile(`^kubectl castellan -n \S+ (osd |bucket )?` + unknown)
	// cephArguments matches a command for the program ceph, unless its name is not a constant.
	cephArguments = regexp.MustCompile(`^kubectl castellan -n \S+ ceph ([a-z].*)`)
)

// readCephCommands returns the permission that each command of real Ceph needs, such as "r" or "rw".
func readCephCommands(t *testing.T) map[string]string {
	text, err := os.ReadFile("../../internal/testing/cephtest/testdata/commands-20.2.4.tsv")
	if err != nil {
		t.Fatal(err)
	}

	permissions := map[string]string{}
	for line := range strings.Lines(string(text)) {
		columns := strings.Split(line, "\t")
		permissions[columns[0]] = columns[2]
	}
	return permissions
}

func beginsWithCommand(args string, commands map[string]string) bool {
	for command := range commands {
		if strings.HasPrefix(args+" ", command+" ") {
			return true
		}
	}
	return false
}

// A command whose name is known only at run time is left to follow.User.Status, which checks each command that it meets.
func TestPluginAcceptsEveryCommandOfARemedy(t *testing.T) {
	s := readProduct(t)
	inCeph := readCephCommands(t)
	checked := 0
	s.each(func(folder string, node ast.Node) {
		call, ok := node.(*ast.CallExpr)
		if !ok {
			return
		}

		var command string
		switch name := nameOf(call.Fun); {
		case name == "Plugin" && len(call.Args) > 1:
			command = "kubectl castellan -n rook-ceph " + s.format(folder, call.Args[1:])
		case name == "Command" && len(call.Args) > 0:
			command = s.format(folder, call.Args)
		}
		command = placeholder.ReplaceAllString(command, unknown)
		if !strings.HasPrefix(command, "kubectl castellan ") || unknownName.MatchString(command) {
			return
		}

		checked++
		if err := follow.Parse(command); err != nil {
			t.Errorf("%s: %v", s.where(call), err)
		}
		if args := cephArguments.FindStringSubmatch(command); args != nil && !beginsWithCommand(args[1], inCeph) {
			t.Errorf("%s: Ceph has no command %q", s.where(call), args[1])
		}
	})

	if checked < 100 {
		t.Errorf("checked %d commands, want at least 100", checked)
	}
}

func TestEveryGuideOfARemedyExists(t *testing.T) {
	s := readProduct(t)
	checked := map[string]bool{}
	s.each(func(folder string, node ast.Node) {
		call, ok := node.(*ast.CallExpr)
		if !ok || nameOf(call.Fun) != "Guide" && nameOf(call.Fun) != "See" {
			return
		}

		link := strings.TrimPrefix(s.text(folder, call.Args[0]), names.DocsURL)
		if strings.Contains(link, unknown) || strings.HasPrefix(link, "https://") || checked[link] {
			return
		}
		checked[link] = true

		t.Run(s.where(call), func(t *testing.T) {
			if strings.Contains(link, "#") {
				guide.ReadRecipe(t, link) // it fails without that heading
			} else if _, err := os.Stat("../../docs/" + link); err != nil {
				t.Error(err)
			}
		})
	})

	if len(checked) < 30 {
		t.Errorf("checked %d links, want at least 30", len(checked))
	}
}

func TestArgumentsAreCheckedWithoutACluster(t *testing.T) {
	for command, accepted := range map[string]bool{
		"volume purge --all":                          true,
		"-n rook-ceph volume purge --all":             false,
		"volume purge":                                false,
		"-n rook-ceph bucket purge --all":             true,
		"--ceph-cluster a bucket purge --all":         false,
		"osd replace 3 --one-copy-fewer":              true,
		"osd replace 3 --same-disk --accept-loss":     false,
		"osd replace cancel ID":                       false,
		"mons rebuild --backup ceph.age":              false,
		"ceph osd purge 3 --yes-i-really-mean-it":     true,
		"ceph osd purge $(cat id) | grep -v anything": false,
	} {
		if err := follow.Parse("kubectl castellan " + command); (err == nil) != accepted {
			t.Errorf("%s: got the error %v, want it accepted: %t", command, err, accepted)
		}
	}
}

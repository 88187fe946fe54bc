package main

import (
	"io"
	"os"
	"strings"
	"testing"
)

func TestBadInputIsOneLine(t *testing.T) {
	for line, want := range map[string]string{
		"stauts":                                 "did you mean status?",
		"osd repalce 1":                          "did you mean replace?",
		"osd replace stauts":                     "did you mean status?",
		"osd replace 5 x":                        "invalid OSD id",
		"frobnicate":                             "unknown command",
		"osd list -o wide":                       "in namespace",
		"volume list -A":                         "in namespace",
		"volume top -A":                          "in namespace",
		"why":                                    "arg(s)",
		"why service/x":                          "cannot explain",
		"health -o xml":                          "expected text, wide, json or yaml",
		"status --watch":                         "in namespace",
		"status --watch -o json":                 "[output watch] were all set",
		"plan":                                   "filename",
		"plan -f absent.yaml":                    "absent.yaml",
		"plan -f -":                              "document 1 needs",
		"plan -f " + os.DevNull:                  "no object",
		"support-bundle --tail=-1":               "negative",
		"mons restore-quorum":                    "arg(s)",
		"mons rebuidl":                           "did you mean rebuild?",
		"mons rebuild --skip x":                  "--skip: invalid OSD id",
		"mons rebuild --skip osd.3,osd.4":        "in namespace",
		"mons cancel":                            "in namespace",
		"mons move cancel mon.b":                 "in namespace",
		"restore cancel -i key":                  "name the backup file",
		"restore cancel absent.age":              "--identity KEYFILE",
		"osd remove cancel osd.5":                "in namespace",
		"restore-deleted pods":                   "not a resource",
		"operator set ROOK_LOG_LEVEL LOUD":       "was not set",
		"operator set TYPO 1":                    "not known",
		"rook purge-osd 1,x":                     "invalid OSD id",
		"rook status --json pods":                "not a resource",
		"subvolume ls --consumer-context absent": "--consumer-context absent",
		"destroy-cluster":                        "in namespace default: ",
		"node fence":                             "arg(s)",
		"node fence n1 --confirm n1":             "in namespace",
		"node unfence n1 --confirm n1":           "in namespace",
		"dr health -o json":                      "in namespace",
		"rook purge-osd 1 -o json":               "in namespace",
		"multus validation run -o json":          "in namespace",
		"multus validation config -o json":       "in namespace",
		"multus validation cleanup -o json":      "in namespace",
		"-n mine ceph -n client.admin -s":        "in namespace mine: ", // the flags after ceph are not the plugin's
	} {
		cmd := root()
		cmd.SetIn(strings.NewReader("a: b"))
		cmd.SetOut(io.Discard)
		cmd.SetArgs(strings.Fields("--server http://127.0.0.1:1 --kubeconfig " + os.DevNull + " " + line))
		if err := cmd.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: %v", line, err)
		}
	}
}

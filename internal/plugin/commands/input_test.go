package commands

import (
	"io"
	"os"
	"strings"
	"testing"
)

// Every failure is reported in one line. The table maps a command line to a part of its error.
func TestBadInputIsOneLine(t *testing.T) {
	// A valid command line gets as far as looking for the CephCluster, which fails because the API server is unreachable.
	const accepted = "in namespace"

	for line, want := range map[string]string{
		"stauts":                                 "did you mean status?",
		"volume delete data":                     "did you mean purge?",
		"volume restore data":                    "did you mean undelete?",
		"osd repalce 1":                          "did you mean replace?",
		"osd replace stauts":                     "did you mean status?",
		"osd replace 5 x":                        "invalid OSD id",
		"frobnicate":                             "unknown command",
		"osd list -o wide":                       accepted,
		"volume list -A":                         accepted,
		"volume top -A":                          accepted,
		"why":                                    "arg(s)",
		"why service/x":                          "cannot explain",
		"health -o xml":                          "expected text, wide, json or yaml",
		"status --watch":                         accepted,
		"status --watch -o json":                 "[output watch] were all set",
		"plan":                                   "filename",
		"plan -f absent.yaml":                    "absent.yaml",
		"plan -f -":                              "document 1 needs",
		"plan -f " + os.DevNull:                  "no object",
		"support-bundle --tail=-1":               "negative",
		"mons restore-quorum":                    "arg(s)",
		"mons rebuidl":                           "did you mean rebuild?",
		"mons rebuild --skip x":                  "--skip: invalid OSD id",
		"mons rebuild --skip osd.3,osd.4":        accepted,
		"mons cancel":                            accepted,
		"mons move cancel mon.b":                 accepted,
		"restore cancel -i key":                  "name the backup file",
		"restore cancel absent.age":              "--identity KEYFILE",
		"osd remove cancel osd.5":                accepted,
		"restore-deleted pods":                   "not a resource",
		"operator set ROOK_LOG_LEVEL LOUD":       "was not set",
		"operator set TYPO 1":                    "not known",
		"rook purge-osd 1,x":                     "invalid OSD id",
		"rook status --json pods":                "not a resource",
		"subvolume ls --consumer-context absent": "--consumer-context absent",
		"destroy-cluster":                        "in namespace default: ",
		"node fence":                             "arg(s)",
		"node fence n1 --confirm n1":             accepted,
		"node unfence n1 --confirm n1":           accepted,
		"dr health -o json":                      accepted,
		"rook purge-osd 1 -o json":               accepted,
		"multus validation run -o json":          accepted,
		"multus validation config -o json":       accepted,
		"multus validation cleanup -o json":      accepted,
		"-n mine ceph -n client.admin -s":        "in namespace mine: ", // the flags after ceph are not the plugin's
	} {
		cmd := Root(testVersion, Connect)
		cmd.SetIn(strings.NewReader("a: b")) // for "plan -f -": YAML, but no Kubernetes object
		cmd.SetOut(io.Discard)
		cmd.SetArgs(strings.Fields("--server http://127.0.0.1:1 --kubeconfig " + os.DevNull + " " + line))

		if err := cmd.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: got %v, want one line with %q", line, err, want)
		}
	}
}

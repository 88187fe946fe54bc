package display

import (
	"strings"
	"testing"
)

// Each value is a remedy as the operator stores it. Its key is the expected result, with the commands in square brackets.
func TestSplitRemedyFindsWholeCommands(t *testing.T) {
	for want, remedy := range map[string]string{
		"add another host":      "add another host",
		"[kubectl uncordon n2]": "kubectl uncordon n2",

		"mark it in: [kubectl castellan ceph osd in 0]":                     "mark it in: kubectl castellan ceph osd in 0",
		"a name is no word: [kubectl -n to delete pod if --force]":          "a name is no word: kubectl -n to delete pod if --force",
		"run [kubectl castellan osd replace 5] to swap it":                  "run kubectl castellan osd replace 5 to swap it",
		"run [kubectl castellan osd replace 5 --with /dev/disk/by-id/...]":  "run kubectl castellan osd replace 5 --with /dev/disk/by-id/...",
		"undo it with [kubectl castellan restore-deleted] otherwise delete": "undo it with kubectl castellan restore-deleted; otherwise delete",
		"run [kubectl castellan restore] Only if it is not needed":          "run kubectl castellan restore. Only if it is not needed",
		"run [wipefs --all /dev/sde] on node n2":                            "run `wipefs --all /dev/sde` on node n2",
		"set `rgw_sigv4_insecure` and `x`":                                  "set `rgw_sigv4_insecure` and `x`",

		"run [kubectl castellan -n shows why pvc/db] if this lasts":    "run kubectl castellan -n shows why pvc/db if this lasts",
		"stop the pods that [kubectl castellan cluster stop] names":    "stop the pods that kubectl castellan cluster stop names",
		"if [kubectl castellan multisite failover] was interrupted":    "if kubectl castellan multisite failover was interrupted",
		"run [kubectl osd cancel 1] and then [kubectl osd remove 1]":   "run kubectl osd cancel 1 and then kubectl osd remove 1",
		"remove them: [kubectl unset noout && kubectl unset noup]":     "remove them: kubectl unset noout && kubectl unset noup",
		"run: [kubectl annotate cephcluster c rescan=$(date +%s)]":     "run: kubectl annotate cephcluster c rescan=$(date +%s)",
		`keep it with [kubectl patch pv v -p '{"a": 1, "b": 2}'] and`:  `keep it with kubectl patch pv v -p '{"a": 1, "b": 2}', and`,
		"wait (or run [kubectl castellan volume purge NAME] meanwhile": "wait (or run kubectl castellan volume purge NAME) meanwhile",
	} {
		var got []string
		for _, part := range splitRemedy(remedy) {
			if part.isCommand {
				part.text = "[" + part.text + "]"
			}
			got = append(got, part.text)
		}

		if strings.Join(got, " ") != want {
			t.Errorf("splitRemedy(%q) = %q, want %q", remedy, got, want)
		}
	}
}

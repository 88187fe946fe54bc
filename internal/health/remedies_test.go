package health

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/castellan-storage/castellan/internal/ceph/status"
)

// The text is a check's summary and details, separated by "|". want has the remedy's commands without "kubectl castellan ceph".
func TestCommandsNameWhatCephNames(t *testing.T) {
	for _, c := range []struct{ name, code, text, want string }{
		{
			name: "each flag is removed",
			code: "OSDMAP_FLAGS", text: "noout,nodeep-scrub flag(s) set",
			want: "osd unset noout && osd unset nodeep-scrub",
		},
		{
			name: "one command ends a pause",
			code: "OSDMAP_FLAGS", text: "pauserd,pausewr flag(s) set",
			want: "osd unset pause",
		},
		{
			name: "flags of OSDs, hosts and classes",
			code: "OSD_FLAGS", text: "3 have flags set|osd.7 has flags noout,noin|host n-1 has flags noout|device class 'ssd' has flags noup",
			want: "osd unset-group noout,noin osd.7 && osd unset-group noout n-1 && osd unset-group noup ssd",
		},
		{
			name: "only inconsistent PGs are repaired",
			code: "PG_DAMAGED", text: "x|pg 2.1f is active+clean+inconsistent, acting [1]|pg 2.3 is active+recovery_unfound",
			want: "pg repair 2.1f",
		},
		{
			name: "a damaged rank is tried again",
			code: "MDS_DAMAGE", text: "1 mds daemon damaged|fs my-fs mds.0 is damaged",
			want: "mds repaired my-fs:0",
		},
		{
			name: "the report of a finished replay leaves with its MDS",
			code: "MDS_ESTIMATED_REPLAY_TIME", text: "x|mds.myfs-b(mds.0): replay: 100% complete - elapsed time: 248s, estimated time remaining: 0s",
			want: "fs status && mds fail myfs-b",
		},
		{
			name: "a restart alone would not cure a module's wrong setting",
			code: "MGR_MODULE_ERROR", text: "Module 'dashboard' has failed: No socket could be created",
			want: "config dump && mgr fail",
		},
		{
			name: "a name that a shell would interpret gets no command",
			code: "POOL_APP_NOT_ENABLED", text: "x|application not enabled on pool 'a;reboot'",
			want: "",
		},
		{
			name: "a summary alone gets no command",
			code: "POOL_TOO_FEW_PGS", text: "1 pools have too few placement groups",
			want: "",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			var commands []string
			for _, step := range raise(t, c.code, status.HealthWarn, false, strings.Split(c.text, "|"))[0].Remedy("ns") {
				if command, isCeph := strings.CutPrefix(step.Command, "kubectl castellan -n ns ceph "); isCeph {
					commands = append(commands, command)
				}
			}
			if got := strings.Join(commands, " && "); got != c.want {
				t.Errorf("the commands are %q, want %q", got, c.want)
			}
		})
	}
}

func TestWhateverStopsIOHasAWayOut(t *testing.T) {
	for code, r := range rules {
		if r.stops && (len(r.remedy.steps) == 0 || r.remedy.steps[0].Text == "") {
			t.Errorf("%s stops I/O, and has no remedy or only a link", code)
		}
	}
}

func TestRemediesLeadToExistingGuides(t *testing.T) {
	link := regexp.MustCompile(`(docs/[\w/-]+\.md)(?:#([\w-]+))?`)
	for code, r := range rules {
		for _, match := range link.FindAllStringSubmatch(r.remedy.steps.String(), -1) {
			page, err := os.ReadFile("../../" + match[1])
			if err != nil {
				t.Errorf("%s: %v", code, err)
				continue
			}

			heading := regexp.MustCompile(`(?im)^#+ ` + strings.ReplaceAll(match[2], "-", "[ -]") + `$`)
			if match[2] != "" && !heading.Match(page) {
				t.Errorf("the remedy of %s links to %s, which has no such heading", code, match[0])
			}
		}
	}
}

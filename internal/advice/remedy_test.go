package advice

import "testing"

func TestRemedy(t *testing.T) {
	const docs = "https://github.com/castellan-storage/castellan/blob/main/docs/"
	start := Do("start it")

	for want, got := range map[string]Remedy{
		"start it: kubectl -n a scale deployment b":             start.Kubectl("a", "scale deployment %s", "b"),
		"start it: kubectl castellan -n a osd replace 3":        start.Plugin("a", "osd replace %d", 3),
		"start it: sync; run: reboot":                           start.Command("sync").Command("reboot"),
		"start it: kubectl -n NAME delete pod NAME":             start.Kubectl("a b", "delete pod %s", "x; rm -rf /"),
		"start it; see " + docs + "a.md; see https://ceph.io/b": start.Guide("a.md").Guide("https://ceph.io/b"),
		"start it; otherwise remove it":                         start.Otherwise(Do("remove it")),
		"remove it":                                             Remedy{}.Otherwise(Do("remove it")),
		"see " + docs + "a.md":                                  See("a.md"),
		"start it":                                              start, // no call has changed its receiver
	} {
		if got.String() != want {
			t.Errorf("the remedy is %q, want %q", got, want)
		}
	}
}

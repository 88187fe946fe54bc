package migrate

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
)

// serveCeph stands in for the ceph tool in a mon's pod, because the API server has no kubelet. It returns the environment
// variable that makes bash send "kubectl -n NAMESPACE exec" to the fake Ceph.
func (f *fixture) serveCeph() string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		line, _ := io.ReadAll(r.Body) // a partial line is an unknown command
		_, command, _ := strings.Cut(string(line), " -- ceph ")
		words := slices.DeleteFunc(strings.Fields(command), func(word string) bool { return strings.HasPrefix(word, "--") })

		out, err := f.runCeph(words)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		_, _ = io.WriteString(w, out)
	}))
	f.T.Cleanup(server.Close)

	return `BASH_FUNC_kubectl%%=() { if [[ ${3:-} == exec ]]; then curl -sS --noproxy '*' --fail-with-body --data-raw "$*" ` + server.URL +
		`; else command kubectl "$@"; fi; }`
}

// runCeph returns the output of one of the commands that hack/prepare-rollback uses.
func (f *fixture) runCeph(words []string) (string, error) {
	ctx := f.T.Context()
	var command ceph.Command
	switch prefix := strings.Join(words[:2], " "); prefix {
	case "osd lspools":
		pools, err := pool.New(f.ceph).List(ctx)
		var out strings.Builder
		for _, p := range pools {
			fmt.Fprintln(&out, p.ID, p.Name)
		}
		return out.String(), err
	case "osd pool":
		command = ceph.Cmd("osd pool "+words[2], "pool", words[3], "var", words[4], "val", words[5])
	default:
		command = ceph.Cmd(prefix, "key", words[2])
	}

	reply, err := f.ceph.Mon(ctx, command)
	return string(reply.Out), err
}

// undeletablePools returns the names of the pools that have the nodelete flag.
func (f *fixture) undeletablePools() (names []string) {
	for _, p := range must(pool.New(f.ceph).List(f.T.Context())) {
		if p.HasFlag("nodelete") {
			names = append(names, p.Name)
		}
	}
	return names
}

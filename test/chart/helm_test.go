package chart

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/util/jsonpath"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/internal/testing/needs"
)

const (
	deploy = "../../deploy"

	// The directories of the three charts.
	operator = deploy + "/charts/rook-ceph"
	cluster  = deploy + "/charts/rook-ceph-cluster"
	drivers  = deploy + "/charts/ceph-csi-drivers"

	// Flags for Helm. The first two make it assume that the cluster serves an API.
	snapshots = "--api-versions=snapshot.storage.k8s.io/v1"
	openShift = "--api-versions=security.openshift.io/v1"
	noCRDs    = "--set=crds.enabled=false,crds.csi=false"
	// ownImage overrides the image of any values, as the commands of the migration do.
	ownImage = "--set-string=image.repository=registry.example/castellan,image.tag=v1"
	// ownDisks leaves out testdata/disks.yaml. It has no effect on Helm.
	ownDisks = "--debug=false"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	must(t, err)
	return string(b)
}

// trackInputs makes go test's cache depend on the files that only Helm opens.
var trackInputs = sync.OnceValue(func() (err error) {
	_ = os.Getenv("HELM_VERSION")
	for _, root := range []string{deploy, "testdata", "../../hack/helm"} {
		err = errors.Join(err, filepath.WalkDir(root, func(_ string, _ fs.DirEntry, err error) error { return err }))
	}
	return err
})

// helm runs hack/helm and returns its standard output. The error includes its standard error. The operator chart has no default
// image, so it gets that of testdata/image.yaml, which the caller's values override. The cluster chart selects no disk by
// default, so it gets testdata/disks.yaml.
func helm(t *testing.T, stdin string, args ...string) (string, error) {
	t.Helper()
	must(t, trackInputs())
	needs.Download(t, "Helm", "../../hack/helm", "version")

	var stderr bytes.Buffer
	if slices.Contains(args, operator) {
		args = slices.Insert(slices.Clone(args), 1, "--values=testdata/image.yaml")
	}
	if slices.Contains(args, cluster) && args[0] != "package" && !slices.Contains(args, ownDisks) {
		args = slices.Insert(slices.Clone(args), 1, "--values=testdata/disks.yaml")
	}
	cmd := exec.CommandContext(t.Context(), "../../hack/helm", args...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(stdin), &stderr
	cmd.Env = append(os.Environ(), "KUBECACHEDIR="+t.TempDir())
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("helm %s: %w\n%s", args[0], err, &stderr)
	}
	return string(out), err
}

// template runs `helm template` for the release "test" in the namespace rook-ceph. values is YAML.
func template(t *testing.T, chart, values string, flags ...string) (string, error) {
	t.Helper()
	return helm(t, values, append([]string{"template", "test", chart, "--namespace=rook-ceph", "--kube-version=1.32.0", "--values=-"}, flags...)...)
}

// render is like template, but returns the parsed objects, and fails the test if Helm fails.
func render(t *testing.T, chart, values string, flags ...string) []*unstructured.Unstructured {
	t.Helper()
	out, err := template(t, chart, values, flags...)
	must(t, err)
	return objects(t, out)
}

// objects parses a manifest. Like Flux and kustomize, it rejects duplicate keys.
func objects(t *testing.T, manifest string) (list []*unstructured.Unstructured) {
	t.Helper()
	documents := utilyaml.NewYAMLReader(bufio.NewReader(strings.NewReader(manifest)))
	for {
		doc, err := documents.Read()
		if errors.Is(err, io.EOF) {
			return list
		}
		must(t, err)

		doc, err = yaml.YAMLToJSONStrict(doc)
		must(t, err)
		if string(doc) != "null" {
			u := &unstructured.Unstructured{}
			must(t, u.UnmarshalJSON(doc))
			list = append(list, u)
		}
	}
}

// id returns "Kind/name".
func id(u *unstructured.Unstructured) string { return u.GetKind() + "/" + u.GetName() }

// field evaluates a JSONPath as kubectl does. A missing field gives "".
func field(t *testing.T, u *unstructured.Unstructured, path string) string {
	t.Helper()
	var out strings.Builder
	p := jsonpath.New("").AllowMissingKeys(true)
	must(t, p.Parse("{"+path+"}"))
	must(t, p.Execute(&out, u.Object))
	return out.String()
}

// expect checks the objects against one expectation per line. A line has one of these forms:
//
//	Kind/name JSONPath value   the field has this value; several results are separated by spaces, and \n is a line break
//	Kind/name JSONPath         the object exists, and the field is missing or empty
//	Kind/name absent           the object does not exist
func expect(t *testing.T, list []*unstructured.Unstructured, lines string) {
	t.Helper()
	byID := map[string]*unstructured.Unstructured{}
	for _, u := range list {
		byID[id(u)] = u
	}

	for line := range strings.Lines(strings.TrimSpace(lines)) {
		name, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		path, want, _ := strings.Cut(rest, " ")

		u := byID[name]
		exists, wantExists := u != nil, path != "absent"
		if exists != wantExists {
			t.Errorf("%s exists: %t, want %t", name, exists, wantExists)
		} else if exists {
			if got := strings.ReplaceAll(field(t, u, path), "\n", `\n`); got != want {
				t.Errorf("%s %s = %s, want %s", name, path, got, want)
			}
		}
	}
}

// wantError checks that err contains each of the words.
func wantError(t *testing.T, err error, words ...string) {
	t.Helper()
	for _, word := range words {
		if err == nil || !strings.Contains(err.Error(), word) {
			t.Errorf("got %v, want an error with %q", err, word)
		}
	}
}

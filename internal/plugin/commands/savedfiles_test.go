package commands

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/castellan-storage/castellan/internal/plugin"
	pluginbackup "github.com/castellan-storage/castellan/internal/plugin/backup"
	"github.com/castellan-storage/castellan/internal/plugin/migrate"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
	"github.com/castellan-storage/castellan/internal/testing/saved"
	"github.com/castellan-storage/castellan/internal/usertext"
)

func saveFile(t *testing.T, content []byte) string {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// checkValues returns the report of "migrate check --values" without a cluster, and whether it has a blocker.
func checkValues(t *testing.T, args ...string) (text string, blocked bool, _ error) {
	values, err := migrate.ReadValues(args)
	if err != nil {
		return "", false, err
	}
	report, err := values.Check(t.Context(), "rook-ceph")
	if err != nil {
		return "", false, err
	}
	var out strings.Builder
	err = report.Render(&out)
	return out.String(), report.Err() != nil, err
}

// backupWithKey returns the file of a small backup, and its private key as age-keygen writes it.
func backupWithKey(t *testing.T) (file, key string) {
	identity, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	cluster := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "ceph.rook.io/v1", "kind": "CephCluster", "metadata": map[string]any{"namespace": "n", "name": "c"},
	}}
	var encrypted bytes.Buffer
	archive := &backup.Archive{Format: backup.Format, FSID: "f", Namespace: "n", Cluster: "c", Objects: []*unstructured.Unstructured{cluster}}
	if err := backup.Write(&encrypted, archive, identity.Recipient()); err != nil {
		t.Fatal(err)
	}
	return saveFile(t, encrypted.Bytes()), "# public key: " + identity.Recipient().String() + "\n" + identity.String() + "\n"
}

func TestSavedKeyOpensTheBackup(t *testing.T) {
	file, key := backupWithKey(t)
	forms := saved.Forms(key)
	forms["pasted with a space at its end"] = []byte(strings.TrimSpace(key) + " \n")
	forms["indented, with a no-break space"] = []byte("  " + strings.ReplaceAll(key, "\n", "\u00a0\r\n\t"))
	for name, content := range forms {
		if _, err := pluginbackup.Open(file, saveFile(t, content)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// kubectl apply reads all of these forms.
func TestSavedManifestsAreRead(t *testing.T) {
	const pool = "apiVersion: ceph.rook.io/v1\nkind: CephBlockPool\nmetadata:\n  name: "
	for name, content := range saved.Forms(pool + "a\n---\n" + pool + "b\n") {
		objects, err := readManifests(saveFile(t, content), nil)
		if err != nil || len(objects) != 2 {
			t.Errorf("%s: got %d objects and the error %v, want 2", name, len(objects), err)
		}
	}
}

const helmRelease = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: NAME}\nspec:\n  chart: {spec: {chart: NAME}}\n  values: "

func releaseOf(chart, values string) string {
	return strings.ReplaceAll(helmRelease, "NAME", chart) + values + "\n"
}

func TestSavedValuesAreRead(t *testing.T) {
	for name, content := range saved.Forms("toolbox: {enabled: true}\ncephBlockPools: pool\n") {
		_, blocked, err := checkValues(t, saveFile(t, content))
		if err != nil || !blocked {
			t.Errorf("%s: got blocked=%t and the error %v, want the blocker about cephBlockPools", name, blocked, err)
		}
	}
}

// The output of "kubectl kustomize" has the releases of other charts too. They must not change the report.
func TestReleasesOfOtherChartsAreNotOurs(t *testing.T) {
	ours := releaseOf("rook-ceph", "{crds: {enabled: true}}")
	other := releaseOf("cert-manager", "{crds: {enabled: false, keep: true}, replicaCount: 2, tolerations: [{operator: Exists}]}")

	alone, _, err := checkValues(t, saveFile(t, []byte(ours)))
	if err != nil {
		t.Fatal(err)
	}
	together, _, err := checkValues(t, saveFile(t, []byte(ours+"---\n"+other)))
	if err != nil || together != alone {
		t.Errorf("with cert-manager's release in the file, got the error %v and\n%s\nwant\n%s", err, together, alone)
	}
}

// This is what "kubectl get helmreleases -o yaml" prints.
func TestListOfReleasesIsRead(t *testing.T) {
	item := "- " + strings.ReplaceAll(strings.TrimSpace(releaseOf("rook-ceph-cluster", "{cephBlockPools: pool}")), "\n", "\n  ")
	file := saveFile(t, []byte("apiVersion: v1\nkind: List\nitems:\n"+item+"\n"))
	for _, arg := range []string{file, "rook-ceph-cluster=" + file} {
		if _, blocked, err := checkValues(t, arg); !blocked {
			t.Errorf("--values %s: got %v, want the blocker about cephBlockPools", arg, err)
		}
	}
}

// Each case has a release with a blocker in its values. It counts only if it is for one of the charts, and is named otherwise.
func TestWhichReleasesAreChecked(t *testing.T) {
	const values = "{cephBlockPools: pool}"
	ours := releaseOf("rook-ceph", "{}") + "---\n"
	byRef := func(name string) string {
		return "{apiVersion: v, kind: HelmRelease, metadata: {name: r}, spec: {chartRef: {kind: OCIRepository, name: " + name + "}, values: " + values + "}}\n"
	}
	repository := func(name, chart string) string {
		return "---\n{apiVersion: v, kind: OCIRepository, metadata: {name: " + name + "}, spec: {url: 'oci://example.com/" + chart + "'}}\n"
	}

	for name, c := range map[string]struct {
		named, text, wantSkipped string
		wantBlocked              bool
	}{
		"another chart":             {text: ours + releaseOf("other", values), wantSkipped: "HelmRelease other"},
		"another chart, with CHART": {named: "rook-ceph-cluster=", text: ours + releaseOf("other", values), wantSkipped: "HelmRelease other"},
		"a renamed copy":            {named: "rook-ceph-cluster=", text: releaseOf("copy", values), wantBlocked: true},
		"a path in Git":             {text: ours + releaseOf("./charts/rook-ceph-cluster", values), wantBlocked: true},
		"an umbrella chart":         {text: ours + releaseOf("other", "{rook-ceph-cluster: "+values+"}"), wantBlocked: true},
		"a chartRef to ours":        {text: ours + byRef("a") + repository("a", "rook-ceph-cluster"), wantBlocked: true, wantSkipped: "OCIRepository a"},
		"a chartRef to another":     {text: ours + byRef("ceph") + repository("ceph", "ceph-csi-rbd"), wantSkipped: "OCIRepository ceph, HelmRelease r"},
		"a chartRef named for Rook": {text: ours + byRef("rook"), wantBlocked: true},
		"an unknown chartRef":       {text: ours + byRef("a"), wantSkipped: "HelmRelease r"},
		"an unknown chartRef alone": {text: byRef("a"), wantBlocked: true},
		"a release without values":  {named: "rook-ceph=", text: "null\n"},
	} {
		var stderr strings.Builder
		cmd := Root(testVersion, Connect)
		cmd.SetOut(io.Discard)
		cmd.SetErr(&stderr)
		cmd.SetArgs([]string{"--kubeconfig", os.DevNull, "migrate", "check", "--values", c.named + saveFile(t, []byte(c.text))})

		err := cmd.ExecuteContext(t.Context())
		if blocked := errors.Is(err, plugin.CheckFailed); blocked != c.wantBlocked || (err != nil && !blocked) {
			t.Errorf("%s: got %v, want blocked=%t", name, err, c.wantBlocked)
		}
		if _, skipped, _ := strings.Cut(strings.TrimSpace(stderr.String()), ": "); skipped != c.wantSkipped {
			t.Errorf("%s: skipped %q, want %q", name, skipped, c.wantSkipped)
		}
	}
}

func TestOversizedFilesAreRefused(t *testing.T) {
	large := saveFile(t, nil)
	if err := os.Truncate(large, 1<<32); err != nil {
		t.Fatal(err)
	}

	_, manifestErr := readManifests(large, nil)
	_, valuesErr := migrate.ReadValues([]string{large})
	_, keyErr := pluginbackup.Open(large, large)
	for reader, err := range map[string]error{"plan": manifestErr, "--values": valuesErr, "--identity": keyErr} {
		if !errors.Is(err, usertext.ErrTooLarge) {
			t.Errorf("%s: got %v, want %v", reader, err, usertext.ErrTooLarge)
		}
	}
}

package backup

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"filippo.io/age"
	"github.com/google/go-cmp/cmp"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/mon"
	"github.com/castellan-storage/castellan/internal/ceph/osd"
)

func newObject(apiVersion, kind string) *object {
	return &object{Object: map[string]any{"apiVersion": apiVersion, "kind": kind, "metadata": map[string]any{"namespace": "ns", "name": "c"}}}
}

// sample returns a small, valid archive. Its admin key is the word "canary", which no output may contain.
func sample() *Archive {
	return &Archive{
		Format: Format, FSID: "f", Namespace: "ns", Cluster: "c", Objects: []*object{newObject("ceph.rook.io/v1", "CephCluster")},
		Auth: "[client.admin]\n\tkey = canary\n", ConfigKeys: map[string][]byte{"binary": {0, 255}},
		MonMap: mon.Map{StretchMode: true, Mons: []mon.Mon{{Name: "a", CrushLocation: mon.Location{"zone": "a"}}}},
		OSDMap: osd.Map{OSDs: []osd.OSD{{ID: 1, UUID: "u", Up: true}}, Pools: []osd.Pool{{ID: 1, Name: "p"}}},
		FSMap:  fs.Map{Filesystems: []fs.Filesystem{{ID: 1, MDSMap: fs.MDSMap{FSName: "myfs", MaxMDS: 2}}}},
	}
}

func newKey(t *testing.T) *age.HybridIdentity {
	t.Helper()
	key, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// encrypted returns the file that Write makes of an archive.
func encrypted(t *testing.T, a *Archive, recipients ...age.Recipient) []byte {
	t.Helper()
	var file bytes.Buffer
	if err := Write(&file, a, recipients...); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func TestEachRecipientReadsTheWholeArchive(t *testing.T) {
	first, second := newKey(t), newKey(t)
	file := encrypted(t, sample(), first.Recipient(), second.Recipient())
	for _, key := range []age.Identity{first, second} {
		got, err := Read(bytes.NewReader(file), key)
		if d := cmp.Diff(sample(), got); err != nil || d != "" {
			t.Errorf("%v (-want +got):\n%s", err, d)
		}
	}

	if _, err := Read(bytes.NewReader(file), newKey(t)); !errors.Is(err, ErrWrongKey) {
		t.Errorf("with another key: got %v, want %v", err, ErrWrongKey)
	}

	if text := fmt.Sprintf("%v %+v", sample(), *sample()); strings.Contains(text, "canary") {
		t.Errorf("a key is printed: %s", text)
	}
}

// The file is cut off at each byte in turn, and has a bit of that byte flipped. Read must refuse every such file.
func TestEveryDamageIsFound(t *testing.T) {
	key := newKey(t)
	file := encrypted(t, sample(), key.Recipient())
	for i := range file {
		flipped := bytes.Clone(file)
		flipped[i] ^= 1
		for _, damaged := range [][]byte{file[:i], flipped} {
			if _, err := Read(bytes.NewReader(damaged), key); !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrWrongKey) {
				t.Fatalf("at byte %d: got %v, want ErrDamaged or ErrWrongKey", i, err)
			}
		}
	}
}

func TestOversizedFileIsRefusedInLittleMemory(t *testing.T) {
	const limit = 16 << 20
	key := newKey(t)
	large := sample()
	large.Auth = strings.Repeat("a", limit)
	file := encrypted(t, large, key.Recipient())

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := decrypt(bytes.NewReader(file), limit, []age.Identity{key})
	runtime.ReadMemStats(&after)
	if used := after.TotalAlloc - before.TotalAlloc; !errors.Is(err, ErrOversized) || used > limit/8 {
		t.Errorf("got %v with %d bytes of memory, want %v with at most %d", err, used, ErrOversized, limit/8)
	}
}

// Empty gzip streams unpack to nothing, so only the limit on the file itself ends them.
func TestLargeFileIsRefusedWhateverItUnpacksTo(t *testing.T) {
	key := newKey(t)
	var file bytes.Buffer
	w := must(age.Encrypt(&file, key.Recipient()))
	for range 100 {
		if err := gzip.NewWriter(w).Close(); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}

	if _, err := decrypt(&file, 1000, []age.Identity{key}); !errors.Is(err, ErrOversized) {
		t.Errorf("got %v, want %v", err, ErrOversized)
	}
}

func TestFolderIsNotCalledDamaged(t *testing.T) {
	folder := must(os.Open(t.TempDir()))
	defer func() { _ = folder.Close() }()
	if _, err := Read(folder, newKey(t)); !errors.Is(err, syscall.EISDIR) {
		t.Errorf("got %v, want %v", err, syscall.EISDIR)
	}
}

// Anyone with the public key can write a file, so Read must refuse content that Collect never produces.
func TestForgedFiles(t *testing.T) {
	key := newKey(t)
	token := newObject("v1", "Secret")
	token.Object["type"] = "kubernetes.io/service-account-token"
	with := func(u *object) func(*Archive) { return func(a *Archive) { a.Objects = append(a.Objects, u) } }
	for i, c := range []struct {
		change func(*Archive)
		want   string
	}{
		{change: func(a *Archive) { a.Format++ }, want: "update the plugin"},
		{change: func(a *Archive) { a.Format = 0 }, want: "damaged"},
		{change: func(a *Archive) { a.FSID = "" }, want: "damaged"},
		{change: func(a *Archive) { a.Objects = nil }, want: "damaged"},
		{change: with(nil), want: "damaged"},
		{change: with(token), want: `it holds "Secret"`},
		{change: with(newObject("v1", "Pod")), want: `it holds "Pod"`},
		{change: with(newObject("rbac.authorization.k8s.io/v1", "ClusterRoleBinding")), want: `it holds "ClusterRoleBinding"`},
		{change: with(newObject("example.com/v1", "StorageClass")), want: `it holds "StorageClass"`},
	} {
		a := sample()
		c.change(a)
		if _, err := Read(bytes.NewReader(encrypted(t, a, key.Recipient())), key); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("case %d: got %v, want %q", i, err, c.want)
		}
	}
}

// Each case changes the cluster after the backup. Its key is what Outdated must report, which for a removal is nothing.
func TestOutdated(t *testing.T) {
	for want, change := range map[string]func(*Archive){
		"":                  func(a *Archive) { a.OSDMap.OSDs, a.Auth = nil, "" },
		"cephx keys: osd.1": func(a *Archive) { a.Auth += "[osd.1]\n\tkey = canary\n" },
		"mons: mon.a":       func(a *Archive) { a.MonMap.Mons[0].PublicAddrs.Vec = []ceph.Addr{{Type: "v2", Addr: "10.0.0.1:3300"}} },
		"OSDs: osd.1":       func(a *Archive) { a.OSDMap.OSDs[0].UUID = "replaced" },
		"buckets: c":        func(a *Archive) { a.Objects = append(a.Objects, newObject(bucketAPI, "ObjectBucket")) },
		"pools and filesystems: filesystem myfs, p": func(a *Archive) {
			a.OSDMap.Pools[0].ID, a.FSMap.Filesystems[0].MDSMap.MaxMDS = 2, 3
		},
	} {
		now := sample()
		change(now)
		if got := strings.ReplaceAll(strings.Join(sample().Outdated(now), "\n"), " that are new or changed", ""); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestNoBackupIsTooLargeToRead(t *testing.T) {
	key, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	if err := encrypt(&bytes.Buffer{}, sample(), 100, []age.Recipient{key.Recipient()}); !errors.Is(err, errTooLarge) {
		t.Errorf("got %v, want %v", err, errTooLarge)
	}
}

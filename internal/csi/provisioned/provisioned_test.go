package provisioned

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/types"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// uuidPrefix lacks the last digit of a UUID. The tests number their volumes by that digit.
const uuidPrefix = "b0285c97-a0ce-11eb-8c66-0242ac11000"

type fixture struct {
	*cephtest.Cluster
	t *testing.T
}

func (f fixture) must(_ ceph.Reply, err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// addJournalEntry records volume number n in the journal, with the PersistentVolume "pv<n>" and the namespace "shop".
func (f fixture) addJournalEntry(pool, namespace, n string) {
	keys := map[string][]byte{"csi.imagename": []byte("csi-vol-" + uuidPrefix + n), "csi.volname": []byte("pv" + n), "csi.volume.owner": []byte("shop")}
	f.must(ceph.Reply{}, f.SetOmap(f.t.Context(), ceph.Object{Pool: pool, Namespace: namespace, Name: "csi.volume." + uuidPrefix + n}, keys))
}

// metadata returns what the driver writes on the image or subvolume of a PersistentVolume.
func metadata(pv string) map[string]string {
	return map[string]string{keyPV: pv, keyNamespace: "shop", keyPVC: "claim-of-" + pv}
}

// addImage adds volume number n as an image that begins with content. Its metadata names pv; if that is "", it has none.
func (f fixture) addImage(n, pv, content string) {
	image := cephtest.Image{Pool: "rbd", Name: "csi-vol-" + uuidPrefix + n, Size: 1024}
	first := ceph.Object{Pool: "rbd", Name: "rbd_data." + f.PutImage(image) + ".0000000000000000"}
	f.must(ceph.Reply{}, f.WriteObject(f.t.Context(), first, []byte(content)))
	f.addJournalEntry("rbd", "", n)
	for key, value := range metadata(pv) {
		if pv != "" {
			f.SetImageMetadata(image, key, value)
		}
	}
}

// newFixture has the volumes 1 to 4 in the pool "rbd", the volume 5 in the filesystem "fs", and two images that are no
// volumes.
func newFixture(t *testing.T) fixture {
	f := fixture{Cluster: cephtest.Healthy(t, 3, 1), t: t}
	ctx := t.Context()
	for _, pool := range []string{"rbd", "meta", "data"} {
		f.must(f.Mon(ctx, ceph.Cmd("osd pool create", "pool", pool, "pool_type", "replicated")))
	}
	f.must(f.Mon(ctx, ceph.Cmd("osd pool application enable", "pool", "rbd", "app", "rbd")))
	f.must(f.Mon(ctx, ceph.Cmd("fs new", "fs_name", "fs", "metadata", "meta", "data", "data")))
	f.BootMDS("a", "fs")
	f.Tick(10)

	// The contents are the magic numbers of ext4 and XFS, no known format, and the magic number of LUKS.
	f.addImage("1", "pv1", strings.Repeat("\x00", 0x438)+"\x53\xef")
	f.addImage("2", "", "XFSB")
	f.addImage("3", "pv1", "a partition table") // a clone by a driver that writes no metadata
	f.addImage("4", "pv4", "LUKS\xba\xbe")

	// The journal has no entry with the name of either image.
	f.PutImage(cephtest.Image{Pool: "rbd", Name: "by-hand"})
	f.PutImage(cephtest.Image{Pool: "rbd", Name: "copy-of-" + uuidPrefix + "1"})

	f.must(f.Mgr(ctx, ceph.Cmd("fs subvolumegroup create", "vol_name", "fs", "group_name", "csi")))
	subvolume := []any{"vol_name", "fs", "group_name", "csi", "sub_name", "csi-vol-" + uuidPrefix + "5"}
	f.must(f.Mgr(ctx, ceph.Cmd("fs subvolume create", subvolume...)))
	for key, value := range metadata("pv5") {
		f.must(f.Mgr(ctx, ceph.Cmd("fs subvolume metadata set", append(subvolume, "key_name", key, "value", value)...)))
	}
	f.addJournalEntry("meta", "csi", "5")
	return f
}

func TestList(t *testing.T) {
	found, err := List(t.Context(), newFixture(t).Cluster, Query{})
	var got []string
	for _, v := range found {
		line := fmt.Sprintf("%s %s %s/%s %d %s%s", v, v.Request, v.Namespace, v.PVC, v.Size, v.Content, v.Path)
		got = append(got, strings.ReplaceAll(line, "csi-vol-"+uuidPrefix, ""))
	}

	// Each line has the place and number, the PersistentVolume, the PVC, the size, and the content or path.
	want := []string{
		"fs:csi/5 pv5 shop/claim-of-pv5 0 /volumes/csi/5/data",
		"rbd/1 pv1 shop/claim-of-pv1 1024 ext4",
		"rbd/2 pv2 shop/ 1024 xfs",
		"rbd/3 pv3 shop/ 1024 raw",
		"rbd/4 pv4 shop/claim-of-pv4 1024 ",
	}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("List has the error %v, want none; its volumes (-want +got):\n%s", err, diff)
	}
}

func TestFilesystemWithoutAnMDSIsNotEmpty(t *testing.T) {
	f := newFixture(t)
	f.StopMDS("a")
	f.Tick(10)
	if _, err := List(t.Context(), f.Cluster, Query{}); err == nil || !strings.Contains(err.Error(), "no active MDS") {
		t.Errorf("got %v, want an error about the MDS", err)
	}
	if found, err := List(t.Context(), f.Cluster, Query{Skip: []string{"fs"}}); err != nil || len(found) != 4 {
		t.Errorf("without the filesystem: got %v, %v; want the images", found, err)
	}
}

// One volume with an unreadable object must not keep the others from being listed.
func TestSkippedVolumesNeedNotBeReadable(t *testing.T) {
	f := newFixture(t)
	skip := Query{Skip: []string{"csi-vol-" + uuidPrefix + "5"}}
	if found, err := List(t.Context(), f.Cluster, skip); err != nil || len(found) != 5 {
		t.Errorf("got %v, %v; want the skipped volume too, because it may have had the PVC of another", found, err)
	}

	// The subvolume becomes unreadable for the next two listings.
	f.Inject(cephtest.Fault{Prefix: "fs subvolume info", Errno: syscall.EIO, Times: 2})
	if found, err := List(t.Context(), f.Cluster, skip); err != nil || len(found) != 4 {
		t.Errorf("got %v, %v; want the four images", found, err)
	}
	if found, err := List(t.Context(), f.Cluster, Query{}); err == nil {
		t.Errorf("got %v without --skip, want an error", found)
	}
}

func TestExceptedVolumesAreNotRead(t *testing.T) {
	if found, err := List(t.Context(), newFixture(t).Cluster, Query{Except: []string{uuidPrefix + "1", uuidPrefix + "5"}}); err != nil || len(found) != 3 {
		t.Errorf("got %v, %v; want the other three images", found, err)
	}
}

// Used and Written come from the image's data objects, because the kernel's client leaves no trace of its writes in the
// image's header.
func TestUseAndTimesComeFromTheObjects(t *testing.T) {
	const objectSize = 4 << 20
	for name, tc := range map[string]struct {
		size uint64
		// objects are the numbers of the image's objects that are written.
		objects  []int
		wantUsed uint64
	}{
		"a small image is read in full": {size: 1 << 30, objects: []int{0, 7, 255}, wantUsed: 3 * objectSize},
		"a large image is sampled":      {size: 4 << 30, objects: []int{0, 1, 2, 3, 4, 5, 6, 7}, wantUsed: 8 * objectSize},
	} {
		f := newFixture(t)
		created := f.Now()
		id := f.PutImage(cephtest.Image{Pool: "rbd", Name: "csi-vol-" + uuidPrefix + "9", Size: tc.size})
		f.addJournalEntry("rbd", "", "9")
		f.Tick(100)
		for _, n := range tc.objects {
			f.must(ceph.Reply{}, f.WriteObject(t.Context(), ceph.Object{Pool: "rbd", Name: fmt.Sprintf("rbd_data.%s.%016x", id, n)}, []byte("x")))
		}

		found, err := List(t.Context(), f.Cluster, Query{})
		f.must(ceph.Reply{}, err)
		if got := found[len(found)-1]; got.Used != tc.wantUsed || got.Created.Unix() != created.Unix() || !got.Written.Equal(f.Now()) {
			t.Errorf("%s: got %d bytes, created %v, written %v; want %d, %v, %v", name, got.Used, got.Created, got.Written, tc.wantUsed, created, f.Now())
		}
	}
}

func TestFilesystemWithOnlyItsPoolsIsNotEmpty(t *testing.T) {
	f := newFixture(t)
	f.must(f.Mon(t.Context(), ceph.Cmd("fs fail", "fs_name", "fs", "yes_i_really_mean_it", true)))
	f.must(f.Mon(t.Context(), ceph.Cmd("fs rm", "fs_name", "fs", "yes_i_really_mean_it", true)))

	if _, err := List(t.Context(), f.Cluster, Query{}); err == nil || !strings.Contains(err.Error(), "has not been recovered") {
		t.Errorf("got %v, want an error about the filesystem", err)
	}
	if found, err := List(t.Context(), f.Cluster, Query{Skip: []string{"fs"}}); err != nil || len(found) != 4 {
		t.Errorf("without that filesystem: got %v, %v; want the images", found, err)
	}
}

func TestQuerySelects(t *testing.T) {
	f := newFixture(t)
	for want, query := range map[string]Query{
		"2":     {UUIDs: []string{uuidPrefix + "2"}},
		"5":     {Claim: types.NamespacedName{Namespace: "shop", Name: "claim-of-pv5"}},
		"24":    {UUIDs: []string{uuidPrefix + "2"}, Claim: types.NamespacedName{Namespace: "shop", Name: "claim-of-pv4"}},
		"51234": {Claim: types.NamespacedName{Namespace: "shop"}},
		"":      {Claim: types.NamespacedName{Namespace: "web"}},
		"1234":  {Except: []string{"fs:csi/csi-vol-" + uuidPrefix + "5"}},
	} {
		found, err := List(t.Context(), f.Cluster, query)
		got := ""
		for _, v := range found {
			got += v.Name[len(v.Name)-1:]
		}
		if got != want || err != nil {
			t.Errorf("%+v selects the volumes %q, with the error %v; want %q", query, got, err, want)
		}
	}
}

// addClaimed adds an image of 10 GiB for each of the names of PVCs.
func (f fixture) addClaimed(pvcs []string) {
	for i, pvc := range pvcs {
		uuid := fmt.Sprintf("00000000-0000-0000-0000-%012d", i)
		image := cephtest.Image{Pool: "rbd", Name: "csi-vol-" + uuid, Size: 10 << 30}
		f.PutImage(image)
		for key, value := range map[string]string{keyPV: "pv", keyNamespace: "many", keyPVC: pvc} {
			f.SetImageMetadata(image, key, value)
		}
		f.must(ceph.Reply{}, f.SetOmap(f.t.Context(), ceph.Object{Pool: "rbd", Name: "csi.volume." + uuid}, map[string][]byte{"csi.volname": []byte("pv")}))
	}
}

// counted counts the reads of objects, and the bytes that they ask for.
type counted struct {
	*cephtest.Cluster
	stats, bytes atomic.Int64
}

func (c *counted) Modified(ctx context.Context, at ceph.Object) (time.Time, error) {
	c.stats.Add(1)
	return c.Cluster.Modified(ctx, at)
}

func (c *counted) ReadObject(ctx context.Context, at ceph.Object, limit int) ([]byte, error) {
	c.bytes.Add(int64(limit))
	return c.Cluster.ReadObject(ctx, at, limit)
}

func (c *counted) ReadStart(ctx context.Context, at ceph.Object, length int) ([]byte, error) {
	c.bytes.Add(int64(length))
	return c.Cluster.ReadStart(ctx, at, length)
}

// A restore lists all volumes. It samples only those between which the user must choose, and at most maxSampled.
func TestLongListSamplesOnlyTheVolumesOfOnePVC(t *testing.T) {
	const count = 300
	for sharing, wantSampled := range map[int]int64{0: 0, 2: 2, count: maxSampled} {
		pvcs := slices.Repeat([]string{"shared"}, count)
		for i := sharing; i < count; i++ {
			pvcs[i] = fmt.Sprint("data-", i)
		}
		f := newFixture(t)
		f.addClaimed(pvcs)
		c := &counted{Cluster: f.Cluster}

		found, err := List(t.Context(), c, Query{Claim: types.NamespacedName{Namespace: "many"}})
		f.must(ceph.Reply{}, err)
		sampled := slices.DeleteFunc(slices.Clone(found), func(v Volume) bool { return v.UseUnknown })
		if len(found) != count || int64(len(sampled)) != wantSampled {
			t.Errorf("%d volumes share a PVC: %d of %d have a use, want %d of %d", sharing, len(sampled), len(found), wantSampled, count)
		}
		if stats, bytes := c.stats.Load(), c.bytes.Load(); stats != count+256*wantSampled || bytes > count*65<<10 {
			t.Errorf("%d volumes share a PVC: got %d stats and %d bytes, want one stat and 65 KiB for each volume, and the samples", sharing, stats, bytes)
		}
	}
}

func TestFailedListReturnsItsSubvolumes(t *testing.T) {
	f := newFixture(t)
	f.Inject(cephtest.Fault{Prefix: "rados read", Errno: syscall.EIO})
	if found, err := List(t.Context(), f.Cluster, Query{}); err == nil || len(found) != 1 || found[0].Filesystem != "fs" {
		t.Errorf("got %v, %v; want the subvolume and an error", found, err)
	}
}

// The signature of Btrfs is the farthest from the start.
func TestBtrfsIsRecognized(t *testing.T) {
	f := newFixture(t)
	f.addImage("6", "pv6", strings.Repeat("\x00", 0x10040)+"_BHRfS_M and more")
	if found, err := List(t.Context(), f.Cluster, Query{UUIDs: []string{uuidPrefix + "6"}}); err != nil || found[0].Content != "btrfs" {
		t.Errorf("got %+v, %v; want btrfs", found, err)
	}
}

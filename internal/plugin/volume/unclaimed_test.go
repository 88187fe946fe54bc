package volume

import (
	"cmp"
	"context"
	"errors"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/pool"
	"github.com/castellan-storage/castellan/internal/ceph/tool"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

// site is a cluster with an operator, the pool p, the filesystem fs, and a StorageClass for each.
type site struct {
	t     *testing.T
	p     *plugin.Plugin
	store *kittest.Store
	ceph  *cephtest.Cluster
}

func (s *site) cluster() *cephv1.CephCluster { return plugintest.ClusterIn(s.t, s.p, "rook-ceph") }

func newSite(t *testing.T, objects ...client.Object) *site {
	ctx := t.Context()
	s := &site{t: t, ceph: cephtest.Healthy(t, 3, 1)}
	for _, name := range []string{"p", "meta", "data"} {
		must(t, pool.Create(pool.Spec{Name: name, Type: "replicated", PGNum: 1}).Do(ctx, s.ceph))
	}
	must(t, errors.Join(pool.EnableApplication("p", "rbd", true).Do(ctx, s.ceph), fs.Create("fs", "meta", "data").Do(ctx, s.ceph)))
	s.ceph.BootMDS("a", "fs")
	s.ceph.Tick(10)

	operator := &corev1.Pod{Namespace: "rook-ceph", Name: "o", Labels: map[string]string{"app": plugin.OperatorName}}
	operator.Status.Phase = corev1.PodRunning
	class := func(name, driver, key, value string) client.Object {
		return &storagev1.StorageClass{Name: name, Provisioner: driver, Parameters: map[string]string{"clusterID": "rook-ceph", key: value}}
	}
	s.p, s.store = newPlugin(t, append(objects, operator, &cephv1.CephCluster{Namespace: "rook-ceph", Name: "c"},
		class("block", "x.rbd.csi.ceph.com", "pool", "p"), class("files", "x.cephfs.csi.ceph.com", "fsName", "fs"))...)

	s.p.Exec = func(ctx context.Context, _ *corev1.Pod, _ string, _ []string, streams plugin.Streams) error {
		remote.Server{Ceph: func(context.Context, string) (ceph.Commander, error) { return s.ceph, nil }}.Serve(ctx, streams.In, streams.Out)
		return nil
	}
	return s
}

// export adds the user that shows that the cluster is exported to other Kubernetes clusters.
func (s *site) export() {
	_, err := s.ceph.Mon(s.t.Context(), ceph.Cmd("auth get-or-create", "entity", "client.healthchecker", "caps", []string{"mon", "allow r"}))
	must(s.t, err)
}

// mirror replaces the image of addOrphan with a mirrored one.
func (s *site) mirror() {
	_, err := s.ceph.Run(s.t.Context(), tool.Call{Program: "rbd", Args: []string{"remove", "--pool=p", "--image=" + orphanName}})
	must(s.t, err)
	s.ceph.PutImage(cephtest.Image{Pool: "p", Name: orphanName, Mirrored: true})
}

const orphanName = "csi-vol-" + uuid + "1"

// orphanStoredAs has the whole names of the two kinds of addOrphan.
var orphanStoredAs = map[string]string{"image": "p/" + orphanName, "subvolume": "fs:csi/" + orphanName}

// addOrphan adds an image or subvolume named orphanName, as the driver would have created it for the PVC shop/NAME. kind is
// "image" or "subvolume". name is "" if the PVC's name was not recorded.
func (s *site) addOrphan(kind, name string) {
	ctx := s.t.Context()
	journal := ceph.Object{Pool: "p", Name: "csi.volume." + uuid + "1"}
	metadata := map[string]string{"csi.storage.k8s.io/pv/name": "pvc-old", "csi.storage.k8s.io/pvc/namespace": "shop", "csi.storage.k8s.io/pvc/name": name}
	mgr := func(prefix string, args ...any) {
		_, err := s.ceph.Mgr(ctx, ceph.Cmd(prefix, append([]any{"vol_name", "fs", "group_name", "csi"}, args...)...))
		must(s.t, err)
	}

	if kind == "image" {
		image := cephtest.Image{Pool: "p", Name: orphanName, Size: 1 << 30}
		id := s.ceph.PutImage(image)
		s.ceph.Tick(3600)
		must(s.t, s.ceph.WriteObject(ctx, ceph.Object{Pool: "p", Name: "rbd_data." + id + ".0000000000000000"}, []byte("XFSB")))
		for key, value := range metadata {
			s.ceph.SetImageMetadata(image, key, value)
		}
	} else {
		journal.Pool = "meta"
		journal.Namespace = "csi"
		mgr("fs subvolumegroup create")
		mgr("fs subvolume create", "sub_name", orphanName)
		for key, value := range metadata {
			mgr("fs subvolume metadata set", "sub_name", orphanName, "key_name", key, "value", value)
		}
	}
	must(s.t, s.ceph.SetOmap(ctx, journal, map[string][]byte{"csi.imagename": []byte(orphanName), "csi.volname": []byte("pvc-old")}))
}

// undelete runs the command. Nothing binds a PVC here, so the timeout of that last wait counts as success.
func (s *site) undelete(namespace, name, to string) error {
	s.p.Timeout = 10 * time.Millisecond
	_, err := Undelete(s.t.Context(), s.p, Deletion{PVC: kit.Key{Namespace: namespace, Name: name}}, to)
	if err != nil && strings.Contains(err.Error(), "Kubernetes to bind") {
		return nil
	}
	return err
}

// checkBound fails unless a PersistentVolume and a PVC name each other.
func (s *site) checkBound(pvName string, key kit.Key) *corev1.PersistentVolume {
	s.t.Helper()
	var pvc corev1.PersistentVolumeClaim
	must(s.t, s.p.Client.Get(s.t.Context(), key, &pvc))
	pv := readVolume(s.t, s.store, pvName)
	if pvc.Spec.VolumeName != pvName || pv.Spec.ClaimRef.UID != pvc.UID || pv.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain {
		s.t.Errorf("PVC %s names the volume %q, and %s has %+v; want them to name each other, with the policy Retain", key, pvc.Spec.VolumeName, pvName, pv.Spec)
	}
	return pv
}

func pendingPVC(name string, mode corev1.PersistentVolumeMode) *corev1.PersistentVolumeClaim {
	return &corev1.PersistentVolumeClaim{
		Namespace: "shop", Name: name,
		Spec: corev1.PersistentVolumeClaimSpec{VolumeMode: &mode},
	}
}

func TestOrphanIsListedWithItsFormerPVC(t *testing.T) {
	for _, kind := range []string{"image", "subvolume"} {
		s := newSite(t)
		s.addOrphan(kind, "data")
		listing, err := List(t.Context(), s.p, Query{Namespace: "shop", Explicit: true, OnlyDeleted: true})
		var text strings.Builder
		must(t, errors.Join(err, listing.Render(&text)))

		const at = `\d{4}-\d\d-\d\d \d\d:\d\d`
		want := `\nshop +data +orphaned .* \d+ \w*B\n +stored as \S+` + orphanName + `\n +created ` + at + `, written ` + at
		if !regexp.MustCompile(want).MatchString(text.String()) {
			t.Errorf("the %s is listed as\n%s\nwant %s", kind, &text, want)
		}
	}
}

// An orphan is undeleted by its former PVC or its name in Ceph. The cluster also has the pending PVC shop/pending, and a
// PersistentVolume of the deleted PVC shop/kept.
func TestOrphanIsAttached(t *testing.T) {
	for _, kind := range []string{"image", "subvolume"} {
		for name, tc := range map[string]struct {
			// recorded is the name of the PVC in namespace shop that Ceph has recorded for the orphan.
			recorded string
			// The command is: volume undelete -n NAMESPACE ARG --to TO
			namespace, arg, to string
			// want is the PVC that gets the volume.
			want string
			// refusal is a part of the error, if the command must fail.
			refusal string
		}{
			"by its former PVC":                     {recorded: "data", namespace: "shop", arg: "data", want: "shop/data"},
			"by its name in Ceph":                   {recorded: "data", namespace: "shop", arg: "p/" + orphanName, want: "shop/data"},
			"without a recorded name":               {namespace: "rook-ceph", arg: orphanName, to: "web/peek", want: "web/peek"},
			"to a pending PVC":                      {namespace: "shop", arg: orphanName, to: "pending", want: "shop/pending"},
			"not without a recorded name or --to":   {namespace: "shop", arg: orphanName, refusal: "--to NAMESPACE/NAME"},
			"not across namespaces":                 {recorded: "data", namespace: "web", arg: orphanName, to: "data", refusal: "--to NAMESPACE/NAME"},
			"not to a pending PVC without --to":     {recorded: "pending", namespace: "shop", arg: "pending", refusal: "there is a PVC shop/pending again"},
			"not if a PersistentVolume matches too": {recorded: "kept", namespace: "shop", arg: "kept", refusal: "choose one with --volume: pv (created"},
		} {
			t.Run(kind+" "+name, func(t *testing.T) {
				ofKept := func(pv *corev1.PersistentVolume) { pv.Spec.ClaimRef.Name = "kept" }
				s := newSite(t, pendingPVC("pending", corev1.PersistentVolumeFilesystem), keptVolume("pv", ofKept))
				s.addOrphan(kind, tc.recorded)
				before := s.store.Revision()

				err := s.undelete(tc.namespace, tc.arg, tc.to)
				if tc.refusal != "" {
					if err == nil || !strings.Contains(err.Error(), tc.refusal) || s.store.Revision() != before {
						t.Errorf("got %v after %d writes, want %q and none", err, s.store.Revision()-before, tc.refusal)
					}
					return
				}

				must(t, err)
				namespace, name, _ := strings.Cut(tc.want, "/")
				if handle := s.checkBound("pvc-old", kit.Key{Namespace: namespace, Name: name}).Spec.CSI.VolumeHandle; !strings.HasSuffix(handle, uuid+"1") {
					t.Errorf("the volume has the handle %s, want that of the orphan", handle)
				}
			})
		}
	}
}

func TestDeletedVolumeIsAttachedToAPendingPVC(t *testing.T) {
	s := newSite(t, keptVolume("pv"), pendingPVC("wiki", corev1.PersistentVolumeBlock))
	must(t, s.undelete("shop", "data", "wiki"))
	if _, expires := volumes.Expiry(s.checkBound("pv", kit.Key{Namespace: "shop", Name: "wiki"})); expires {
		t.Error("the volume still expires, want its expiry stopped")
	}
}

// Each case ends with a PersistentVolume that the driver will remove. A case without a PersistentVolume is an orphan of that
// kind.
func TestEveryUnclaimedVolumeCanBePurged(t *testing.T) {
	reserved := func(pv *corev1.PersistentVolume) {
		pv.Spec.ClaimRef.UID = ""
		pv.Status.Phase = corev1.VolumeAvailable
	}
	for name, pv := range map[string]client.Object{
		"image":             nil,
		"subvolume":         nil,
		"retained for good": keptVolume("pvc-old", volumes.Disown),
		"reserved":          keptVolume("pvc-old", volumes.Disown, reserved),
	} {
		var s *site
		if pv != nil {
			s = newSite(t, pv)
		} else {
			s = newSite(t)
			s.addOrphan(name, "data")
		}

		_, err := Purge(t.Context(), s.p, storedAs(cmp.Or(orphanStoredAs[name], wholeName("pvc-old").PVC.Name)), plugin.ConfirmDelete)
		must(t, err)
		if spec := readVolume(t, s.store, "pvc-old").Spec; spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimDelete || spec.ClaimRef.UID == "" {
			t.Errorf("%s: the PersistentVolume has %+v, want the policy Delete and the UID of no PVC", name, spec)
		}
	}
}

// In each case something uses the orphan, either from the start or from the moment at which the user is asked to confirm. The
// purge must refuse, and create no PersistentVolume.
func TestOrphanThatIsUsedIsNotPurged(t *testing.T) {
	addStatic := func(attributes map[string]string) func(*site) {
		return func(s *site) {
			must(t, s.p.Client.Create(t.Context(), keptVolume("static", func(pv *corev1.PersistentVolume) {
				pv.Spec.ClaimRef = nil
				pv.Spec.CSI.Driver = "x.cephfs.csi.ceph.com"
				pv.Spec.CSI.VolumeAttributes = attributes
			})))
		}
	}
	export := (*site).export
	mirror := (*site).mirror

	for _, tc := range []struct {
		kind, want string
		use        func(*site)
	}{
		{kind: "image", want: "is open on 10.0.0.1", use: func(s *site) { s.ceph.Watch(cephtest.Image{Pool: "p", Name: orphanName}, "10.0.0.1:0/1") }},
		{kind: "image", want: "is mirrored", use: mirror},
		{kind: "image", want: "deletes the other site's copy", use: mirror},
		{kind: "image", want: "--consumer-context", use: export},
		{kind: "subvolume", want: "used by PersistentVolume static", use: addStatic(map[string]string{"staticVolume": "true", "rootPath": "/volumes/csi"})},
		{kind: "subvolume", want: "is mounted on far", use: func(s *site) {
			s.ceph.SetMounts(cephtest.Mount{FS: "fs", Root: "/volumes/csi/" + orphanName + "/x", Hostname: "far", IP: "10.0.0.1"})
		}},
	} {
		for _, duringThePrompt := range []bool{false, true} {
			s := newSite(t)
			s.addOrphan(tc.kind, "data")
			confirm := plugin.ConfirmDelete
			if duringThePrompt {
				confirm = ""
				s.p.Interactive = true
				s.p.Out = io.Discard
				s.p.In = confirmAfter(func() { tc.use(s) })
			} else {
				tc.use(s)
			}

			_, err := Purge(t.Context(), s.p, storedAs(orphanStoredAs[tc.kind]), confirm)
			created := s.p.Client.Get(t.Context(), kit.Key{Name: "pvc-old"}, &corev1.PersistentVolume{}) == nil
			if err == nil || !strings.Contains(err.Error(), tc.want) || created {
				t.Errorf("%s (during the prompt: %t): got %v, want %q and no PersistentVolume", tc.kind, duringThePrompt, err, tc.want)
			}
		}
	}

	// An undelete in an exported cluster is refused too, because two Kubernetes clusters could mount the image at once.
	s := newSite(t)
	s.addOrphan("image", "data")
	export(s)
	if err := s.undelete("shop", "data", ""); err == nil || !strings.Contains(err.Error(), "--consumer-context") {
		t.Errorf("got %v, want an undelete to ask for the other Kubernetes clusters too", err)
	}
}

// confirmAfter is the standard input of a user who first calls the function, and then types the confirmation.
type confirmAfter func()

func (first confirmAfter) Read(p []byte) (int, error) {
	first()
	return copy(p, plugin.ConfirmDelete+"\n"), io.EOF
}

// A PersistentVolume with the policy Retain was deleted under its PVC, which is now Lost.
func TestVolumeOfALostPVCCanBeUndeleted(t *testing.T) {
	pvc := pendingPVC("data", corev1.PersistentVolumeFilesystem)
	pvc.Status.Phase = corev1.ClaimLost
	s := newSite(t, pvc)
	must(t, s.p.Client.Get(t.Context(), shopData.PVC, pvc))
	s.addOrphan("image", "data")
	journal := ceph.Object{Pool: "p", Name: "csi.volume." + uuid + "1"}
	must(t, s.ceph.SetOmap(t.Context(), journal, map[string][]byte{"csi.volname": []byte("pvc-" + pvc.UID)}))

	listing, err := List(t.Context(), s.p, Query{Namespace: "rook-ceph", OnlyDeleted: true})
	if err != nil || len(listing.Volumes) != 1 || listing.Volumes[0].State != Orphaned {
		t.Fatalf("control: volume ls --deleted has %+v, %v", listing.Volumes, err)
	}
	if err := s.undelete("shop", listing.Volumes[0].StoredAs, "shop/rescued"); err != nil && !strings.Contains(err.Error(), "shop/data") {
		t.Errorf("the listed orphan cannot be undeleted, and the error does not name the PVC in the way: %v", err)
	}
}

// Kubernetes binds a Lost PVC again once a PersistentVolume of the old name has its UID. Until then, the data is not unused.
func TestLostPVCGetsItsVolumeBack(t *testing.T) {
	pvc := pendingPVC("data", corev1.PersistentVolumeFilesystem)
	pvc.Spec.VolumeName = "pvc-old"
	pvc.Status.Phase = corev1.ClaimLost
	s := newSite(t, pvc)
	s.addOrphan("image", "data")

	_, err := Purge(t.Context(), s.p, storedAs("p/"+orphanName), plugin.ConfirmDelete)
	if want := "is used by PVC shop/data"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("a purge returned %v, want %q", err, want)
	}

	must(t, s.undelete("shop", "data", ""))
	s.checkBound("pvc-old", shopData.PVC)
}

package operator_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
)

// answerWith replaces the output of Ceph's commands and tools, by a command's prefix or the beginning of a tool's arguments.
func (w *world) answerWith(outputs map[string]string) {
	commander := ceph.Func(func(ctx context.Context, to ceph.Target, cmd ceph.Command) (ceph.Reply, error) {
		if out, ok := outputs[cmd.Prefix]; ok {
			return ceph.Reply{Out: []byte(out)}, nil
		}
		return ceph.Do(ctx, w.ceph, to, cmd)
	})
	server := remote.Server{Ceph: func(context.Context, string) (ceph.Commander, error) { return commander, nil }}

	w.plugin.Exec = func(ctx context.Context, _ *corev1.Pod, _ string, command []string, s plugin.Streams) error {
		_, args, isTool := strings.Cut(strings.Join(command, " "), " radosgw-admin ")
		if !isTool {
			server.Serve(ctx, s.In, s.Out)
			return nil
		}
		args, inStore := strings.CutSuffix(args, " --rgw-realm=s3 --rgw-zonegroup=s3 --rgw-zone=s3")
		if !inStore || outputs[args] == "" {
			return fmt.Errorf("unexpected arguments: %s", args)
		}
		_, err := io.WriteString(s.Out, outputs[args])
		return err
	}
}

// The CephFS volume of shop/data has a size of 300 MiB. The static PersistentVolume "static" of another namespace mounts the same
// directory.
func TestWhyChecksTheDirectoryOfASharedVolume(t *testing.T) {
	w := newWorld(t)
	w.create(`{apiVersion: v1, kind: ConfigMap, metadata: {name: ceph-csi-config, namespace: csi}, data: {config.json: '[{"clusterID":"rook-ceph"}]'}}
---
{apiVersion: ceph.rook.io/v1, kind: CephFilesystem, metadata: {name: myfs, namespace: rook-ceph},
  spec: {metadataPool: {replicated: {size: 3}}, dataPools: [{replicated: {size: 3}}], metadataServer: {activeCount: 1}}}`)
	w.settle()

	const (
		mib    = 1 << 20
		retain = "pv {spec: {persistentVolumeReclaimPolicy: Retain}}"
		full   = `problem|size of PVC shop/data: is used up*300 MiB of 300 MiB => *kubectl -n shop patch pvc data *"storage":"600Mi"*`
	)
	for _, c := range []struct {
		// change is a line for scene.change, and subject is what why is asked about.
		name, change, subject string
		used, groupQuota      int
		want                  string
	}{
		{name: "room left", subject: "pvc/data", used: 100 * mib, want: "ok"},
		{name: "nearly full", subject: "pvc/data", used: 290 * mib, want: "warning|size of PVC shop/data: is nearly used up*"},
		{name: "full", subject: "pvc/data", used: 300 * mib, want: full},
		{
			name: "group full", subject: "pvc/data", used: 100 * mib, groupQuota: 100 * mib,
			want: "problem|quota of subvolume group team: is used up* => *raise spec.quota*",
		},
		{name: "static", subject: "pv/static", want: "warning|PVC shop/data: owns the files of blog/data* => *kubectl patch pv pvc-1 *Retain*"},
		{name: "static and retained", change: retain, subject: "pv/static", want: "ok"},
		{name: "static and full", change: retain, subject: "pv/static", used: 300 * mib, want: full},
	} {
		w.answerWith(map[string]string{
			"fs subvolume info":      fmt.Sprintf(`{"bytes_quota":%d,"bytes_used":%d}`, 300*mib, c.used),
			"fs subvolumegroup info": fmt.Sprintf(`{"bytes_quota":%d,"bytes_used":%d}`, c.groupQuota, c.used),
		})

		s := &scene{world: w, objects: map[string][]byte{}}
		for _, name := range []string{"driver", "controller", "plugin", "csinode", "pv", "pvc"} {
			s.change(name + " " + strings.ReplaceAll(soundObjects[name], "rbd", "cephfs"))
		}
		s.change("pv {spec: {csi: {volumeAttributes: {pool: null, fsName: myfs}}}}")
		s.change("copy pv static")
		s.change("pv {spec: {csi: {volumeAttributes: {subvolumePath: /volumes/team/csi-vol-1/a}}}}")
		s.change("static {metadata: {name: static}, spec: {persistentVolumeReclaimPolicy: Retain, claimRef: {namespace: blog}, " +
			"csi: {volumeHandle: static, volumeAttributes: {staticVolume: 'true', rootPath: /volumes/team/csi-vol-1/a}}}}")
		if c.change != "" {
			s.change(c.change)
		}

		t.Log(c.name)
		s.play(func() { w.why(c.subject, c.want) })
	}
}

// Bucket b holds 1 MiB in 10 objects. The claim "photos" owns it, and the claim "guest" is granted access to it.
func TestWhyChecksTheQuotasOfABucket(t *testing.T) {
	w := newWorld(t)
	w.create(`{apiVersion: ceph.rook.io/v1, kind: CephObjectStore, metadata: {name: s3, namespace: rook-ceph},
  spec: {metadataPool: {replicated: {size: 3}}, dataPool: {replicated: {size: 3}}, gateway: {port: 80}}}
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: buckets}, provisioner: rook-ceph.ceph.rook.io/bucket,
  parameters: {objectStoreName: s3, objectStoreNamespace: rook-ceph}}`)
	w.settle()

	// The simulated gateways have no admin API, so the claims exist only while the operator does not run.
	for name, access := range map[string]string{"photos": "owner", "guest": "grant"} {
		class := map[string]string{"owner": "buckets", "grant": "deleted"}[access] // a bound claim works without its class
		w.createWithStatus(`{apiVersion: objectbucket.io/v1alpha1, kind: ObjectBucketClaim, metadata: {name: `+name+`, namespace: shop},
  spec: {storageClassName: `+class+`}}`, `{"conditions":[{"type":"Ready","status":"True","observedGeneration":1}]}`)
		w.create(fmt.Sprintf(`{apiVersion: objectbucket.io/v1alpha1, kind: ObjectBucket, metadata: {name: obc-shop-%s},
  spec: {storageClassName: buckets, claimRef: {namespace: shop, name: %[1]s}, endpoint: {bucketName: b},
    additionalState: {objectStoreName: s3, objectStoreNamespace: rook-ceph, cephUser: obc-%[1]s, access: %s}}}`, name, access))
	}

	const (
		none = `{"enabled":false,"max_size":0,"max_objects":0}`
		full = `problem|size quota of bucket claim shop/photos: is used up* => *kubectl -n shop patch obc photos *"maxSize":"2Mi"*`
	)
	for _, c := range []struct{ claim, owner, userQuota, bucketQuota, want string }{
		{claim: "photos", owner: "obc-photos", userQuota: none, bucketQuota: none, want: "ok"},
		{claim: "photos", owner: "obc-photos", userQuota: `{"enabled":true,"max_size":2097152,"max_objects":-1}`, bucketQuota: none, want: "ok"},
		{claim: "photos", owner: "obc-photos", userQuota: `{"enabled":true,"max_size":1048576,"max_objects":-1}`, bucketQuota: none, want: full},
		{claim: "guest", owner: "obc-photos", userQuota: `{"enabled":true,"max_size":1048576,"max_objects":-1}`, bucketQuota: none, want: full},
		{
			claim:       "photos",
			owner:       "alice",
			userQuota:   `{"enabled":true,"max_size":-1,"max_objects":10}`,
			bucketQuota: none,
			want:        "problem|object quota of S3 user alice: *10 of 10 => *spec.quotas.maxObjects of CephObjectStoreUser alice",
		},
		{
			claim:       "photos",
			owner:       "obc-photos",
			userQuota:   none,
			bucketQuota: `{"enabled":true,"max_size":1100000,"max_objects":-1}`,
			want:        "warning|size quota of bucket b: is nearly* => *bucketMaxSize*",
		},
		{claim: "photos", owner: "obc-photos", userQuota: "unreadable", bucketQuota: none, want: "unknown"},
	} {
		stats := fmt.Sprintf(`{"owner":%q,"bucket_quota":%s,"usage":{"rgw.main":{"size_actual":1048576,"num_objects":10}}}`, c.owner, c.bucketQuota)
		w.answerWith(map[string]string{
			"bucket stats --bucket=b":       stats,
			"bucket stats --uid=" + c.owner: "[" + stats + "]",
			"user info --uid=" + c.owner:    `{"user_quota":` + c.userQuota + `}`,
		})
		w.why("obc/"+c.claim, c.want)
	}
}

// The image of shop/data has two objects of 4 MiB, which the application writes one after the other.
func TestFullBlockVolumeIsNamed(t *testing.T) {
	w := newWorld(t)
	w.create(`{apiVersion: v1, kind: ConfigMap, metadata: {name: ceph-csi-config, namespace: csi}, data: {config.json: '[{"clusterID":"rook-ceph"}]'}}`)
	id := w.ceph.PutImage(cephtest.Image{Pool: "vms", Name: "csi-vol-1", Size: 8 << 20})
	write := func(object int) {
		w.must(w.ceph.WriteObject(t.Context(), ceph.Object{Pool: "vms", Name: fmt.Sprintf("rbd_data.%s.%016x", id, object)}, []byte("data")))
	}

	s := &scene{world: w, objects: map[string][]byte{}}
	for name, manifest := range soundObjects {
		s.change(name + " " + manifest)
	}
	s.change("pv {spec: {csi: {volumeAttributes: {imageName: csi-vol-1}}}}")

	s.play(func() {
		write(0)
		w.why("pvc/data", "ok")

		write(1)
		for _, subject := range []string{"pvc/data", "pod/web-1-a"} {
			w.why(subject, `warning|size of PVC shop/data: is probably full: 8 MiB of 8 MiB* => if df *kubectl -n shop patch pvc data *"16Mi"*trim*`)
		}
	})
}

//go:build lab

package e2e

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/ceph"
)

// defaultData is block, file and S3 data in the classes of the cluster chart.
type defaultData struct {
	defaults
	namespace string
	writers   map[ceph.PVC]*writer
	// checksum is that of the object that was written last.
	checksum string
}

const writeObject = "head -c 8M /dev/urandom >/tmp/object; s3 -T /tmp/object; sha256sum </tmp/object"

// startWriting stores an object, and keeps writing to two volumes.
func (d defaults) startWriting(t *testing.T, node string) *defaultData {
	t.Helper()
	block := d.createPVC(t, "pvc-rbd.yaml", "rook-ceph-block", "ceph-block")
	file := d.createPVCIn(t, block.Namespace, "pvc-cephfs.yaml", "rook-cephfs", "ceph-filesystem")
	d.lab.Apply(t, fmt.Sprintf(defaultClassClaim, block.Namespace))

	data := &defaultData{defaults: d, namespace: block.Namespace, writers: map[ceph.PVC]*writer{}}
	for _, pvc := range []ceph.PVC{block, file} {
		data.writers[pvc] = d.startWriter(t, pvc, node, "1s")
	}
	data.checksum = d.runOnBucket(t, data.namespace, node, writeObject)
	return data
}

// expectService requires that both volumes take writes, and that the object can be read and replaced.
func (d *defaultData) expectService(t *testing.T, node string) {
	t.Helper()
	for _, w := range d.writers {
		w.progress(t)
	}
	d.readObject(t, node)
	d.checksum = d.runOnBucket(t, d.namespace, node, writeObject)
}

func (d *defaultData) readObject(t *testing.T, node string) {
	t.Helper()
	if read := d.runOnBucket(t, d.namespace, node, "s3 -o /tmp/object; sha256sum </tmp/object"); read != d.checksum {
		t.Errorf("the object has the checksum %q, want %q", read, d.checksum)
	}
}

// verify stops the writers, and reads back everything that was acknowledged.
func (d *defaultData) verify(t *testing.T, figure, node string) {
	t.Helper()
	for pvc, w := range d.writers {
		r := w.stop(t)
		d.cluster.verify(t, pvc, node, r)
		measured(t, figure+"/"+pvc.Name+"/longest-pause", r.LongestPause)
	}
	d.readObject(t, node)
}

const defaultClassClaim = `apiVersion: objectbucket.io/v1alpha1
kind: ObjectBucketClaim
metadata: {name: bucket, namespace: %s}
spec: {generateBucketName: defaults, storageClassName: ceph-bucket}
`

// runOnBucket runs a script in which the command s3 requests one object of defaultClassClaim.
// s3 prints its errors only if the last attempt fails, because callers compare the pod's log, which includes stderr.
func (d defaults) runOnBucket(t *testing.T, namespace, node, script string) string {
	t.Helper()
	const s3 = `s3() { curl -sSf --connect-timeout 5 --retry 8 --retry-connrefused --aws-sigv4 aws:amz:default:s3 -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
  -H x-amz-content-sha256:UNSIGNED-PAYLOAD "$BUCKET_HOST:$BUCKET_PORT/$BUCKET_NAME/object" "$@" 2>/tmp/errors || { cat /tmp/errors >&2; false; }; }; `
	bucket := corev1.LocalObjectReference{Name: "bucket"}
	out, err := d.ceph.RunPod(stepContext(t), &corev1.Pod{
		Namespace: namespace, Name: uniqueName("s3"),
		Spec: corev1.PodSpec{NodeName: node, RestartPolicy: corev1.RestartPolicyNever, Containers: []corev1.Container{{
			Name: "main", Image: build.ImageCeph, Command: []string{"bash", "-eo", "pipefail", "-c", s3 + script},
			EnvFrom: []corev1.EnvFromSource{
				{ConfigMapRef: &corev1.ConfigMapEnvSource{LocalObjectReference: bucket}},
				{SecretRef: &corev1.SecretEnvSource{LocalObjectReference: bucket}},
			},
		}}},
	})
	noError(t, err)
	return out
}

package ceph

import (
	"bytes"
	"context"
	"regexp"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/castellan-storage/castellan/lab/build"
)

// classDir matches the line of ceph.conf that repairs Debian's build, and its comment.
var classDir = regexp.MustCompile(`(?m)(^ *#.*\n)*^ *osd_class_dir = .*\n`)

// ForCephImage removes from a ceph.conf what only Debian's build needs, if the lab has another Ceph image. With it,
// an OSD of the upstream image would find no object classes.
func ForCephImage(conf []byte) []byte {
	if !build.OtherCeph() {
		return conf
	}
	return classDir.ReplaceAll(conf, nil)
}

// forCSIImage makes ImageSet name the other CSI image, if there is one.
func forCSIImage(manifests []byte) []byte {
	if !build.OtherCSI() {
		return manifests
	}
	return bytes.ReplaceAll(manifests, []byte("plugin: "+DriverImage), []byte("plugin: "+build.ImageCSI))
}

// otherCSIValues are the values of OperatorChart for the other CSI image.
func otherCSIValues() string {
	repository, tag, _ := strings.Cut(build.ImageCSI, ":")
	return "csi: {cephcsi: {repository: " + repository + ", tag: " + tag + "}}"
}

// FirstClaim sets up BlockStorage and provisions the example PVC, without mounting it. ceph-csi maps volumes with krbd,
// which only a kernel node has. bin holds csi-standin, which still replaces the sidecar of csi-addons.
func (l *Lab) FirstClaim(ctx context.Context, bin string) error {
	if err := LoadDriver(ctx, bin); err != nil {
		return err
	}
	if err := l.BlockStorage(ctx); err != nil {
		return err
	}
	if err := l.ApplyExamples(ctx, "pvc-rbd.yaml"); err != nil {
		return err
	}
	if _, err := l.WaitBound(ctx, PVC{metav1.NamespaceDefault, "rbd-pvc"}); err != nil {
		return err
	}
	l.logf("the volume was not mounted: ceph-csi needs a kernel node for that")
	return nil
}

package ceph

import (
	"bytes"
	"regexp"
	"strings"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/kernelnode"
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

// forCSIImage makes ImageSet name the other CSI images, if there are any.
func forCSIImage(manifests []byte) []byte {
	if build.OtherCSI() {
		manifests = bytes.ReplaceAll(manifests, []byte("plugin: "+DriverImage), []byte("plugin: "+build.ImageCSI))
	}
	if build.OtherAddons() {
		manifests = bytes.ReplaceAll(manifests, []byte("addons: "+DriverImage), []byte("addons: "+build.ImageAddons))
	}
	return manifests
}

// CSIImageValues returns the values of OperatorChart that make the drivers run an image.
func CSIImageValues(name string) string {
	repository, tag, _ := strings.Cut(name, ":")
	return "csi: {cephcsi: {repository: " + repository + ", tag: " + tag + "}}"
}

// NodePluginsOn returns a Driver's spec.nodePlugin, as JSON, that keeps the node plugins on some nodes.
func NodePluginsOn(nodes ...string) string {
	return `{"tolerations":[{"operator":"Exists"}],"affinity":{"nodeAffinity":{"requiredDuringSchedulingIgnoredDuringExecution":{"nodeSelectorTerms":[` +
		`{"matchExpressions":[{"key":"kubernetes.io/hostname","operator":"In","values":["` + strings.Join(nodes, `","`) + `"]}]}]}}}}`
}

// onKernelNodes returns the member driverSpecDefaults of an OperatorConfig's spec for the other CSI image, as JSON.
// ceph-csi's RBD plugin exits on a node without the kernel module rbd, which only the kernel nodes are sure to have.
func onKernelNodes() string {
	return `{"driverSpecDefaults":{"nodePlugin":` + NodePluginsOn(kernelnode.Names()...) + `}}`
}

// driverSettings returns the manifest of the OperatorConfig.
func driverSettings() ([]byte, error) {
	settings, err := files.ReadFile("files/csi.yaml")
	if err != nil || !build.OtherCSI() {
		return settings, err
	}
	return patched(settings, `{"spec":`+onKernelNodes()+`}`)
}

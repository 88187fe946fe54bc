package ceph

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/image"
	"github.com/castellan-storage/castellan/lab/load"
)

// DriverImage is the Ceph image plus csi-standin, which replaces ceph-csi in a lab.
const DriverImage = "localhost/csi-standin:dev"

// ImageSet is the manifest of the ConfigMap that gives Drivers the lab's images.
const ImageSet = `apiVersion: v1
kind: ConfigMap
metadata: {name: standin, namespace: ` + Namespace + `}
data:
  plugin: ` + DriverImage + `
  addons: ` + DriverImage + `
  attacher: localhost/csi-attacher:lab
  provisioner: localhost/csi-provisioner:lab
  registrar: localhost/csi-node-driver-registrar:lab
  resizer: localhost/csi-resizer:lab
  snapshotter: localhost/csi-snapshotter:lab
`

// LoadDriver builds DriverImage from bin/csi-standin and loads it into all
// nodes. Running pods keep their image.
func LoadDriver(ctx context.Context, bin string) error {
	add := image.Add{Source: filepath.Join(bin, "csi-standin"), Destination: "/usr/local/bin/csi-standin"}
	if _, err := os.Stat(add.Source); err != nil {
		return fmt.Errorf("%w (run make csi-standin)", err)
	}

	// The image of ceph-csi has no logrotate since v3.18. An empty file with this name removes it from the layers below.
	empty, err := os.CreateTemp("", "whiteout")
	if err != nil {
		return err
	}
	defer func() { _ = errors.Join(empty.Close(), os.Remove(empty.Name())) }()
	adds := []image.Add{add, {Source: empty.Name(), Destination: "/usr/sbin/.wh.logrotate"}}

	_, _, err = load.Image(ctx, DriverImage, "ceph", image.Config{Entrypoint: []string{add.Destination, "plugin"}}, adds, build.Options{})
	return err
}

// BlockStorage installs the RBD driver with the example pool, StorageClass and
// snapshot class, and waits until they are ready. Call Up and LoadDriver first.
func (l *Lab) BlockStorage(ctx context.Context) error {
	if err := l.installDriver(ctx, "rbd", "pool.yaml"); err != nil {
		return err
	}
	return l.WaitReady(ctx, "cephblockpools.ceph.rook.io", "replicapool")
}

// FileStorage is like BlockStorage for CephFS and the example filesystem.
func (l *Lab) FileStorage(ctx context.Context) error {
	if err := l.installDriver(ctx, "cephfs", "filesystem.yaml"); err != nil {
		return err
	}
	return l.WaitReady(ctx, "cephfilesystems.ceph.rook.io", "myfs")
}

func (l *Lab) installDriver(ctx context.Context, driver, storageExample string) error {
	if err := l.ApplyStorage(ctx, driver, storageExample); err != nil {
		return err
	}
	return l.WaitReady(ctx, "drivers.csi.ceph.io", Namespace+"."+driver+".csi.ceph.com")
}

// ApplyStorage applies a driver, its example classes and an example such as pool.yaml. It does not wait for them.
func (l *Lab) ApplyStorage(ctx context.Context, driver, storageExample string) error {
	if err := l.ApplyExamples(ctx, storageExample); err != nil {
		return err
	}
	if err := l.applyDriver(ctx, driver); err != nil {
		return err
	}
	return l.ApplyExamples(ctx, "storageclass-"+driver+".yaml", "snapshotclass-"+driver+".yaml")
}

// InstallSnapshotController installs Kubernetes' snapshot controller with its CRDs.
func (l *Lab) InstallSnapshotController(ctx context.Context) error {
	p, err := build.Lookup(build.PartsCSI()...)
	if err != nil {
		return err
	}
	if err := l.applyCRDs(ctx, filepath.Join(p.SnapshotManifests, "crds")); err != nil {
		return err
	}
	if err := l.applyFiles(ctx, p.SnapshotManifests, "controller/rbac-snapshot-controller.yaml"); err != nil {
		return err
	}
	controller, err := files.ReadFile("files/snapshot-controller.yaml")
	if err != nil {
		return err
	}
	return l.apply(ctx, controller)
}

// PrepareDriver installs what a driver needs and no backup has: the snapshot controller, RBAC and the images' names.
func (l *Lab) PrepareDriver(ctx context.Context, driver string) error {
	if err := l.InstallSnapshotController(ctx); err != nil || l.Helm {
		return err
	}
	if err := l.applyFiles(ctx, l.Deploy, "csi/rbac/"+driver+".yaml"); err != nil {
		return err
	}
	return l.apply(ctx, []byte(ImageSet))
}

// applyDriver installs a driver with its settings.
func (l *Lab) applyDriver(ctx context.Context, driver string) error {
	if err := l.PrepareDriver(ctx, driver); err != nil {
		return err
	}
	if l.Helm {
		return l.InstallChart(ctx, DriversChart, "drivers: {"+driver+": {enabled: true}}")
	}
	settings, err := driverSettings()
	if err != nil {
		return err
	}
	if err := l.apply(ctx, settings); err != nil {
		return err
	}
	return l.ApplyExamples(ctx, "csi-driver-"+driver+".yaml")
}

// ApplyExamples applies files of deploy/examples unchanged.
func (l *Lab) ApplyExamples(ctx context.Context, names ...string) error {
	return l.applyFiles(ctx, filepath.Join(l.Deploy, "examples"), names...)
}

func (l *Lab) applyFiles(ctx context.Context, dir string, names ...string) error {
	for _, name := range names {
		b, err := os.ReadFile(filepath.Join(dir, name))
		if err == nil {
			err = l.apply(ctx, b)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// WaitReady waits until an object of the cluster has the phase Ready. resource
// has the form "cephblockpools.ceph.rook.io".
func (l *Lab) WaitReady(ctx context.Context, resource, name string) error {
	api, err := l.client()
	if err != nil {
		return err
	}
	objects := api.dynamic.Resource(schema.ParseGroupResource(resource).WithVersion("v1")).Namespace(l.ClusterNamespace())
	return retry(ctx, resource+" "+name, func() error {
		o, err := objects.Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		if phase, _, _ := unstructured.NestedString(o.Object, "status", "phase"); phase != "Ready" {
			return fmt.Errorf("status %v", o.Object["status"])
		}
		l.logf("%s %s is Ready", o.GetKind(), name)
		return nil
	})
}

// WaitRegistered waits until the kubelet of a node has registered a driver, such as "rbd". On a kernel node, that can
// be many seconds after the driver's pod is ready.
func (l *Lab) WaitRegistered(ctx context.Context, driver, node string) error {
	api, err := l.client()
	if err != nil {
		return err
	}

	name := Namespace + "." + driver + ".csi.ceph.com"
	return retry(ctx, name+" on "+node, func() error {
		n, err := api.StorageV1().CSINodes().Get(ctx, node, metav1.GetOptions{})
		if err == nil && !slices.ContainsFunc(n.Spec.Drivers, func(d storagev1.CSINodeDriver) bool { return d.Name == name }) {
			err = errors.New("it is not registered")
		}
		return err
	})
}

// Verify runs "kubectl castellan verify" with the plugin in the directory bin, and writes its output to l.Out.
func (l *Lab) Verify(ctx context.Context, bin string) error {
	plugin := exec.CommandContext(ctx, filepath.Join(bin, "kubectl-castellan"), "--kubeconfig", l.Kubeconfig, "verify")
	plugin.Stdout = l.Out
	plugin.Stderr = l.Out
	plugin.Cancel = func() error { return plugin.Process.Signal(os.Interrupt) }
	if err := plugin.Run(); err != nil {
		return fmt.Errorf("kubectl castellan verify: %w", err)
	}
	return nil
}

// PVC names a PersistentVolumeClaim.
type PVC struct{ Namespace, Name string }

// Pod returns a pod that runs command once in DriverImage, with the volume as
// its working directory.
func (p PVC) Pod(name, node string, command ...string) *corev1.Pod {
	return &corev1.Pod{
		Namespace: p.Namespace, Name: name, Labels: map[string]string{"app": "volume-test"},
		Spec: corev1.PodSpec{
			NodeName: node, RestartPolicy: corev1.RestartPolicyNever,
			Containers: []corev1.Container{{
				Name: "main", Image: DriverImage, Command: command, WorkingDir: "/data",
				VolumeMounts: []corev1.VolumeMount{{Name: "data", MountPath: "/data"}},
			}},
			Volumes: []corev1.Volume{{Name: "data",
				PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: p.Name}}},
		},
	}
}

// WaitBound waits until a PVC is bound and returns its volume.
func (l *Lab) WaitBound(ctx context.Context, p PVC) (pv *corev1.PersistentVolume, err error) {
	api, err := l.client()
	if err != nil {
		return nil, err
	}
	err = retry(ctx, "PVC "+p.Name, func() error {
		pvc, err := api.CoreV1().PersistentVolumeClaims(p.Namespace).Get(ctx, p.Name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		if pvc.Status.Phase != corev1.ClaimBound {
			return errors.New(string(pvc.Status.Phase))
		}
		if pv, err = api.CoreV1().PersistentVolumes().Get(ctx, pvc.Spec.VolumeName, metav1.GetOptions{}); err == nil {
			l.logf("PVC %s of StorageClass %s is Bound", p.Name, pv.Spec.StorageClassName)
		}
		return err
	})
	return pv, api.withWarnings(ctx, err, p.Namespace, p.Name)
}

// RunPod creates a pod, replacing one of the same name, waits until it exits
// and returns its log. A non-zero exit code is an error.
func (l *Lab) RunPod(ctx context.Context, pod *corev1.Pod) (string, error) {
	if err := l.CreatePod(ctx, pod); err != nil {
		return "", err
	}
	return l.WaitPod(ctx, pod, corev1.PodSucceeded)
}

// CreatePod creates a pod, replacing one of the same name.
func (l *Lab) CreatePod(ctx context.Context, pod *corev1.Pod) error {
	api, err := l.client()
	if err != nil {
		return err
	}
	pods := api.CoreV1().Pods(pod.Namespace)
	return retry(ctx, "pod "+pod.Name+" to be created", func() error {
		_, err := pods.Create(ctx, pod, metav1.CreateOptions{})
		if apierrors.IsAlreadyExists(err) {
			err = errors.Join(err, pods.Delete(ctx, pod.Name, metav1.DeleteOptions{}))
		}
		return err
	})
}

// WaitPod waits until a pod reaches a phase and returns its log. It returns an
// error as soon as the pod ends in another phase.
func (l *Lab) WaitPod(ctx context.Context, pod *corev1.Pod, want corev1.PodPhase) (string, error) {
	api, err := l.client()
	if err != nil {
		return "", err
	}
	pods := api.CoreV1().Pods(pod.Namespace)
	var phase corev1.PodPhase
	var log []byte
	err = retry(ctx, "pod "+pod.Name, func() error {
		p, err := pods.Get(ctx, pod.Name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		if phase = p.Status.Phase; !slices.Contains([]corev1.PodPhase{want, corev1.PodSucceeded, corev1.PodFailed}, phase) {
			return errors.New(string(phase))
		}
		log, err = pods.GetLogs(pod.Name, &corev1.PodLogOptions{}).DoRaw(ctx)
		return err
	})
	if err == nil && phase != want {
		err = fmt.Errorf("pod %s is %s: %s", pod.Name, phase, log)
	}
	return strings.TrimSpace(string(log)), api.withWarnings(ctx, err, pod.Namespace, pod.Name)
}

// withWarnings adds an object's warning events to a non-nil error. Failures to
// provision or mount a volume are reported only there.
func (c *clients) withWarnings(ctx context.Context, err error, namespace, name string) error {
	if err == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), commandTimeout)
	defer cancel()
	events, listErr := c.CoreV1().Events(namespace).List(ctx, metav1.ListOptions{FieldSelector: "type=Warning,involvedObject.name=" + name})
	if listErr != nil {
		return errors.Join(err, listErr)
	}
	for _, e := range events.Items {
		err = fmt.Errorf("%w\n  %s: %s", err, e.Reason, e.Message)
	}
	return err
}

// Package ceph deploys Ceph in a running lab. It installs the operator from deploy/, creates a
// CephCluster on all disks, waits for HEALTH_OK and active+clean PGs, then writes and reads back
// an object. It also installs the CSI drivers and verifies that volumes work.
//
// Like a user, it relies only on the manifests, the Kubernetes API and the toolbox.
package ceph

import (
	"bytes"
	"context"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/lab/build"
	"github.com/castellan-storage/castellan/lab/load"
)

//go:embed files/*.yaml
var files embed.FS

// Namespace holds the operator and the CephCluster.
const Namespace = "rook-ceph"

// OperatorImage is the name of the operator image on lab nodes.
const OperatorImage = "localhost/castellan:dev"

// ReefImage is the image of Ceph 18.2 on lab nodes. See Lab.Reef.
const ReefImage = build.ImageReef

// Lab deploys Ceph into one Kubernetes cluster.
type Lab struct {
	// Kubeconfig is the path of an admin kubeconfig.
	Kubeconfig string
	// Deploy is the repository's deploy directory.
	Deploy string
	// Site is the CephCluster's namespace for Tool, Exec and WaitReady, if it is not Namespace.
	Site string
	// Helm installs the charts in Deploy instead of the manifests rendered from them.
	Helm bool
	// OSDs is the expected number of OSDs, one per disk.
	OSDs int
	// Cluster is the CephCluster manifest; nil for the lab's own.
	Cluster []byte
	// Reef makes Up load ReefImage into the nodes and create the CephCluster with it.
	Reef bool
	// Patch is a JSON merge patch for the CephCluster; empty for none.
	Patch string
	// Config holds more lines for the [global] section of the ceph.conf override.
	Config []string
	// Dashboard lets the mgrs load the dashboard module, which slows their startup.
	Dashboard bool
	// ShortSoak shortens the soak of rollouts from 30 to 10 seconds, unless Helm is set.
	ShortSoak bool
	// Out receives progress output.
	Out io.Writer
	// Load imports the operator image into the nodes. It is nil if they already have it.
	Load func(ctx context.Context) error
	// Image is the operator image's digest. If set, Install skips an identical installation.
	Image string
	// Begun is the start time for progress timestamps.
	Begun time.Time

	// Summary is the output of `ceph status` and `ceph osd tree`, set by Up.
	Summary string
	// CriticalPath is set by Up.
	CriticalPath []Segment

	mu   sync.Mutex
	api  *clients // created on first use
	tool *shell   // used only by Up, so not guarded by mu
}

func (l *Lab) logf(format string, args ...any) {
	_, _ = fmt.Fprintf(l.Out, "%6.1fs  %s\n", time.Since(l.Begun).Seconds(), fmt.Sprintf(format, args...))
}

// Create installs the operator and creates the CephCluster. It does not wait for Ceph.
func (l *Lab) Create(ctx context.Context) error {
	// Building the image can take minutes. If the toolbox waited that long for its Secret, the kubelet would retry too rarely.
	if l.Reef {
		if err := load.Reef(ctx); err != nil {
			return err
		}
		l.logf("%s is on all nodes", ReefImage)
	}
	if err := l.Install(ctx); err != nil {
		return err
	}
	if err := l.waitForRollout(ctx, "rook-ceph-operator"); err != nil {
		return err
	}
	l.logf("operator is installed")
	return l.createCluster(ctx)
}

// Up runs Create and waits until the cluster serves I/O. It returns the stages reached, also when the wait fails.
func (l *Lab) Up(ctx context.Context) ([]Stage, error) {
	if err := l.Create(ctx); err != nil {
		return nil, err
	}
	applied := time.Now()
	l.logf("CephCluster is applied")
	t := newTimeline(applied)
	defer l.closeShell()
	if err := l.follow(ctx, t); err != nil {
		return t.Stages(), err
	}
	if err := l.verifyIO(ctx, t); err != nil {
		return t.Stages(), err
	}
	output, err := l.outputAndClose(ctx, "status", "osd tree", clusterLogCommand)
	l.Summary = t.clusterLog(output)
	l.CriticalPath = t.criticalPath()
	return t.Stages(), err
}

func (l *Lab) clusterManifest() ([]byte, error) {
	cluster, err := files.ReadFile("files/cluster.yaml")
	if err != nil {
		return nil, err
	}
	if l.Cluster != nil {
		cluster = l.Cluster
	}
	if l.Reef {
		cluster = bytes.ReplaceAll(cluster, []byte(build.ImageCeph), []byte(ReefImage))
	}
	if l.Patch != "" {
		if cluster, err = patched(cluster, l.Patch); err != nil {
			return nil, fmt.Errorf("changing the CephCluster: %w", err)
		}
	}
	return cluster, nil
}

func (l *Lab) createCluster(ctx context.Context) error {
	if l.Helm {
		return l.InstallChart(ctx, ClusterChart)
	}
	cluster, err := l.clusterManifest()
	if err != nil {
		return err
	}
	return l.apply(ctx, cluster)
}

// verifyIO creates a pool, then writes and reads an object. It waits for active+clean PGs before
// and after, because Ceph reports HEALTH_OK while PGs are still being created.
func (l *Lab) verifyIO(ctx context.Context, t *timeline) error {
	if err := l.waitForRollout(ctx, "rook-ceph-tools"); err != nil {
		return err
	}
	if err := l.waitForCleanPGs(ctx, t); err != nil {
		return err
	}
	if err := l.runWithRetry(ctx, "a pool", "osd pool create "+poolName+" 8"); err != nil {
		return err
	}
	var trip error
	var all sync.WaitGroup
	all.Go(func() { trip = l.roundTrip(ctx) })
	err := l.runWithRetry(ctx, "the pool's application", "osd pool application enable "+poolName+" rados")
	if err == nil {
		err = l.waitForCleanPGs(ctx, nil)
	}
	all.Wait()
	return errors.Join(trip, err)
}

const rolloutTimeout = time.Minute

// waitForRollout waits until the named Deployment is complete.
func (l *Lab) waitForRollout(ctx context.Context, name string) error {
	api, err := l.client()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, rolloutTimeout)
	defer cancel()
	last := appsv1.Deployment{}
	err = api.watchUntil(ctx, appsv1.SchemeGroupVersion.WithResource("deployments"), func(d appsv1.Deployment) bool {
		if d.Name == name {
			last = d
		}
		return complete(last)
	})
	if err != nil {
		return fmt.Errorf("waiting for the pods of %s, of which %d of %d are available: %w", name, last.Status.AvailableReplicas, last.Status.Replicas, err)
	}
	return nil
}

// complete reports whether all replicas of d are updated and available.
func complete(d appsv1.Deployment) bool {
	want := int32(1) // the default
	if d.Spec.Replicas != nil {
		want = *d.Spec.Replicas
	}
	s := d.Status
	return s.ObservedGeneration >= d.Generation && s.UpdatedReplicas == want && s.Replicas == want && s.AvailableReplicas == want
}

// patched applies a JSON merge patch, which must be an object, to a YAML document.
func patched(manifest []byte, patch string) ([]byte, error) {
	if !strings.HasPrefix(strings.TrimSpace(patch), "{") {
		return nil, errors.New("the patch is not a JSON object")
	}
	object, err := yaml.YAMLToJSON(manifest)
	if err != nil {
		return nil, fmt.Errorf("parsing the manifest: %w", err)
	}
	if object, err = jsonpatch.MergePatch(object, []byte(patch)); err != nil {
		return nil, fmt.Errorf("applying the patch: %w", err)
	}
	return yaml.JSONToYAML(object)
}

// installedAnnotation on the namespace holds the checksum of the last installation.
const installedAnnotation = "lab.castellan.ceph.io/installed"

// Install installs the operator with the lab's image and settings, unless they are unchanged. It
// needs no nodes and does not wait for the operator.
func (l *Lab) Install(ctx context.Context) error {
	sum, err := l.sum()
	if err != nil {
		return err
	}
	api, err := l.client()
	if err != nil {
		return err
	}
	if l.Image != "" {
		ns, err := api.CoreV1().Namespaces().Get(ctx, Namespace, metav1.GetOptions{})
		if err == nil && ns.Annotations[installedAnnotation] == sum {
			return nil
		}
		if err != nil && !apierrors.IsNotFound(err) {
			return err
		}
	}
	if err := l.install(ctx); err != nil {
		return err
	}
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"annotations": map[string]string{installedAnnotation: sum}}})
	if err == nil {
		_, err = api.CoreV1().Namespaces().Patch(ctx, Namespace, types.MergePatchType, patch, metav1.PatchOptions{})
	}
	if err != nil {
		return fmt.Errorf("recording the installation checksum: %w", err)
	}
	return nil
}

// sum returns a checksum of the manifests, settings and image digest.
func (l *Lab) sum() (string, error) {
	h := sha256.New()
	crds, err := filepath.Glob(filepath.Join(l.Deploy, "crds", "*.yaml"))
	if err != nil {
		return "", fmt.Errorf("listing the CRDs: %w", err)
	}
	for _, path := range append(crds, filepath.Join(l.Deploy, "common.yaml"), filepath.Join(l.Deploy, "toolbox.yaml"), filepath.Join(l.Deploy, "operator.yaml")) {
		b, err := os.ReadFile(path)
		if err != nil {
			return "", fmt.Errorf("reading the manifests: %w", err)
		}
		_, _ = fmt.Fprintf(h, "%s %d\n%s", filepath.Base(path), len(b), b)
	}
	settings, err := l.settings()
	if err != nil {
		return "", err
	}
	_, _ = fmt.Fprintf(h, "%s\n%s", settings, l.Image)
	return hex.EncodeToString(h.Sum(nil)[:16]), nil
}

func (l *Lab) install(ctx context.Context) error {
	if l.Helm {
		if l.Load != nil {
			if err := l.Load(ctx); err != nil {
				return err
			}
		}
		return l.InstallChart(ctx, OperatorChart)
	}
	// The steps are independent and run concurrently.
	steps := []struct {
		done string
		do   func(context.Context) error
	}{
		{"CRDs are installed", func(ctx context.Context) error { return l.applyCRDs(ctx, filepath.Join(l.Deploy, "crds")) }},
		{"namespace, RBAC, settings and toolbox are applied", l.applyCommon},
		{"the operator's image is on all nodes", l.Load},
	}
	errs := make([]error, len(steps))
	var all sync.WaitGroup
	for i, step := range steps {
		if step.do == nil {
			continue
		}
		all.Go(func() {
			if errs[i] = step.do(ctx); errs[i] == nil {
				l.logf("%s", step.done)
			}
		})
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	operator, err := os.ReadFile(filepath.Join(l.Deploy, "operator.yaml"))
	if err != nil {
		return fmt.Errorf("reading deploy/operator.yaml: %w", err)
	}
	if err := l.apply(ctx, useImages(withoutSettings(operator))); err != nil {
		return fmt.Errorf("applying deploy/operator.yaml: %w", err)
	}
	return nil
}

// applyCRDs applies the CRDs in dir and waits until they are served.
func (l *Lab) applyCRDs(ctx context.Context, dir string) error {
	api, err := l.client()
	if err != nil {
		return err
	}
	paths, err := filepath.Glob(filepath.Join(dir, "*.yaml"))
	if err != nil {
		return fmt.Errorf("listing the CRDs: %w", err)
	}
	var all []*unstructured.Unstructured
	for _, path := range paths {
		b, err := os.ReadFile(path)
		if err != nil {
			return fmt.Errorf("reading the CRDs: %w", err)
		}
		objects, err := decode(b)
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		all = append(all, objects...)
	}
	if err := api.apply(ctx, all); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, crdTimeout)
	defer cancel()
	return retry(ctx, "the CRDs to be served", func() error {
		mapper, err := api.mapper()
		if err != nil {
			return err
		}
		for _, crd := range all {
			if _, err := mapper.KindsFor(schema.ParseGroupResource(crd.GetName()).WithVersion("")); err != nil {
				return err
			}
		}
		return nil
	})
}

// crdTimeout limits the wait for applied CRDs to be served.
const crdTimeout = 30 * time.Second

func (l *Lab) settings() ([]byte, error) {
	settings, err := files.ReadFile("files/settings.yaml")
	if l.Dashboard {
		settings = bytes.Replace(settings, []byte(" dashboard "), []byte(" "), 1)
	}
	if l.ShortSoak { // the operator's ConfigMap comes first
		settings = bytes.Replace(settings, []byte("\ndata:\n"), []byte("\ndata:\n  CASTELLAN_ROLLOUT_SOAK_SECONDS: \"10\"\n"), 1)
	}
	for _, line := range l.Config { // the file ends with that section
		settings = append(settings, "    "+line+"\n"...)
	}
	return ForCephImage(settings), err
}

// applyCommon applies the namespace, RBAC, lab settings and toolbox.
func (l *Lab) applyCommon(ctx context.Context) error {
	settings, err := l.settings()
	if err != nil {
		return err
	}
	all := []byte{}
	for _, name := range []string{"common.yaml", "bucket-claims.yaml", "toolbox.yaml"} {
		b, err := os.ReadFile(filepath.Join(l.Deploy, name))
		if err != nil {
			return fmt.Errorf("reading deploy/%s: %w", name, err)
		}
		all = append(append(all, "\n---\n"...), useImages(b)...)
	}
	all = append(append(all, "\n---\n"...), settings...)
	if err := l.apply(ctx, all); err != nil {
		return fmt.Errorf("applying deploy/common.yaml, deploy/toolbox.yaml and the lab's settings: %w", err)
	}
	return nil
}

// apply applies manifests as a user would.
func (l *Lab) apply(ctx context.Context, manifests []byte) error {
	api, err := l.client()
	if err != nil {
		return err
	}
	objects, err := decode(forCSIImage(manifests))
	if err != nil {
		return err
	}
	return api.apply(ctx, objects)
}

// withoutSettings removes the operator's ConfigMap, which the lab replaces.
func withoutSettings(manifest []byte) []byte {
	docs := strings.Split(string(manifest), "\n---")
	docs = slices.DeleteFunc(docs, func(doc string) bool { return strings.Contains(doc, "\nkind: ConfigMap\n") })
	return []byte(strings.Join(docs, "\n---"))
}

// useImages replaces the images in a manifest with the lab's.
func useImages(manifest []byte) []byte {
	lines := strings.Split(string(manifest), "\n")
	for i, line := range lines {
		before, _, ok := strings.Cut(line, "image:")
		if !ok || strings.Contains(before, "#") {
			continue
		}
		image := OperatorImage
		if strings.Contains(line, "quay.io/ceph/ceph") {
			image = build.ImageCeph
		}
		lines[i] = before + "image: " + image
	}
	return []byte(strings.Join(lines, "\n"))
}

// Tool runs a Ceph tool in the toolbox pod.
func (l *Lab) Tool(ctx context.Context, stdin []byte, args ...string) ([]byte, error) {
	var out, errOut bytes.Buffer
	if err := l.Exec(ctx, bytes.NewReader(stdin), &out, &errOut, args...); err != nil {
		return out.Bytes(), fmt.Errorf("%s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(errOut.String()))
	}
	return out.Bytes(), nil
}

// poolName is the pool of the test object.
const poolName = "lab"

// runWithRetry runs a ceph command, retrying if the shell breaks. A rejected command surfaces
// later, in roundTrip.
func (l *Lab) runWithRetry(ctx context.Context, what, command string) error {
	return retry(ctx, what, func() error { return l.run(ctx, command) })
}

// roundTrip writes an object into the pool and reads it back.
func (l *Lab) roundTrip(ctx context.Context) error {
	data := bytes.Repeat([]byte("castellan keeps what it is given\n"), 4096)
	if _, err := l.Tool(ctx, data, "rados", "-p", poolName, "put", "hello", "-"); err != nil {
		return err
	}
	back, err := l.Tool(ctx, nil, "rados", "-p", poolName, "get", "hello", "-")
	if err != nil {
		return err
	}
	if !bytes.Equal(back, data) {
		return errors.New("the object that was read back is not the one that was written")
	}
	l.logf("an object of %d bytes was written and read back", len(data))
	return nil
}

// commandTimeout limits one ceph command. A toolbox older than the cluster may have stale mon
// endpoints, which the CLI would try for five minutes.
const commandTimeout = 20 * time.Second

const pollInterval = 200 * time.Millisecond

// retry calls try until it succeeds or ctx is done.
func retry(ctx context.Context, what string, try func() error) error {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	var last error
	for {
		err := try()
		if err == nil {
			return nil
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("waiting for %s: %w; last seen: %w", what, ctx.Err(), last)
		case <-tick.C:
		}
	}
}

// waitForCleanPGs waits until all PGs are active+clean and records that in t, if not nil.
func (l *Lab) waitForCleanPGs(ctx context.Context, t *timeline) error {
	return retry(ctx, "clean PGs", func() error {
		pgs, err := l.checkPGs(ctx)
		if err == nil {
			if t != nil {
				t.reach(stageClean, time.Now())
			}
			l.logf("all %d PGs are active+clean", pgs)
		}
		return err
	})
}

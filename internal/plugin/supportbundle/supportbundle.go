// Package supportbundle implements "kubectl castellan support-bundle": an archive of a cluster's objects, logs and
// Ceph state. It never collects the data of Secrets, Ceph's keys or its key-value store, and it redacts
// everything else, because users and daemons put secrets in other places too.
package supportbundle

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/status"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/kube/fieldpath"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/remote"
	"github.com/castellan-storage/castellan/internal/plugin/why"
)

const (
	logWorkers = 8
	// logTimeout ends the wait for a node that does not answer.
	logTimeout = 20 * time.Second
)

// Options limits the logs.
type Options struct {
	// Tail is the number of lines per container.
	Tail int64
	// Pods is the number of healthy pods per value of the label app. As many troubled pods are included besides.
	Pods int
}

// Summary is the output of the command, and the file summary.json.
type Summary struct {
	File  string `json:"file,omitempty"`
	Files int    `json:"files"`
	// Missing lists what could not be collected, and why.
	Missing []string `json:"missing"`
}

// Render writes one line.
func (s Summary) Render(out io.Writer) error {
	_, err := fmt.Fprintf(out, "Wrote %d files to %s. Secrets are removed; names and addresses are not.\n", s.Files, s.File)
	return err
}

// collector gathers the files of one bundle.
type collector struct {
	*plugin.Plugin
	redactor
	// documents holds the JSON files by name. They are written only after all secrets have been learned.
	documents map[string][]byte

	// mu guards archive, written and missing, because logs are collected in parallel.
	mu sync.Mutex
	// replacer removes the learned secrets. It is set before the first file is written.
	replacer *strings.Replacer
	archive  *tar.Writer
	// written counts the files in archive, and missing becomes Summary.Missing.
	written int
	missing []string
}

// Write writes the bundle as a gzipped tar. It goes on after failed reads, except those of the Secrets,
// whose values it must know to remove them.
func Write(ctx context.Context, p *plugin.Plugin, cl *cephv1.CephCluster, out io.Writer, opt Options) (Summary, error) {
	operatorNamespace, err := p.OperatorNamespaceOf(ctx, cl.Namespace)
	if err != nil {
		return Summary{}, err
	}

	compressed := gzip.NewWriter(out)
	namespaces := slices.Compact([]string{cl.Namespace, operatorNamespace})
	c := &collector{
		Plugin: p, redactor: redactor{sets.New[string]()}, documents: map[string][]byte{},
		archive: tar.NewWriter(compressed), missing: []string{},
	}

	// The Secrets come first, because the bundle must not be written without knowing their values.
	for _, namespace := range namespaces {
		if err := c.learnSecrets(ctx, namespace); err != nil {
			return Summary{}, plugin.Explain(err, "reading the Secrets of namespace "+namespace+", to keep their values out of the bundle")
		}
	}

	p.Progress("Collecting Kubernetes objects")
	c.collectObjects(ctx, namespaces)
	p.Progress("Collecting Ceph's state")
	c.collectCeph(ctx, cl.Namespace)
	answer, err := why.Ask(ctx, p, plugin.Target{Namespace: cl.Namespace, Explicit: true, Name: cl.Name}, "cluster")
	c.addDocument("why.json", answer, err)

	// All secrets have been learned by now, so the logs and the documents can go into the archive.
	c.replacer = c.literals()
	for _, namespace := range namespaces {
		if err := c.collectLogs(ctx, namespace, opt); err != nil {
			return Summary{}, err
		}
	}

	// summary.json must have the final number of files: the logs, which are written, the documents, and summary.json itself.
	summary := Summary{Files: c.written + len(c.documents) + 1, Missing: c.missing}
	c.addDocument("summary.json", summary, nil)

	for _, name := range slices.Sorted(maps.Keys(c.documents)) {
		if err := c.write(name, string(c.documents[name])); err != nil {
			return Summary{}, err
		}
	}
	return summary, errors.Join(ctx.Err(), c.archive.Close(), compressed.Close())
}

// write adds a file to the archive, without the secrets that were learned. No other function writes to the archive.
func (c *collector) write(name, content string) error {
	content = c.replacer.Replace(content)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.written++
	header := &tar.Header{Name: "support-bundle/" + name, Mode: 0o600, Size: int64(len(content)), ModTime: c.Now().Truncate(time.Second)}
	if err := c.archive.WriteHeader(header); err != nil {
		return err
	}
	_, err := io.WriteString(c.archive, content)
	return err
}

// recordMissing records in the summary that a file could not be collected.
func (c *collector) recordMissing(name string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.missing = append(c.missing, name+": "+err.Error())
}

// addDocument adds v as redacted JSON, or records err.
func (c *collector) addDocument(name string, v any, err error) {
	var data []byte
	var decoded any
	if err == nil {
		data, err = json.Marshal(v)
	}
	if err == nil {
		d := json.NewDecoder(bytes.NewReader(data))
		d.UseNumber()
		err = d.Decode(&decoded)
	}
	if err == nil {
		c.documents[name], err = json.MarshalIndent(c.redact("", decoded), "", "  ")
	}
	if err != nil {
		c.recordMissing(name, err)
	}
}

// learnSecrets learns the values of a namespace's Secrets, and adds a document with only their names and keys.
func (c *collector) learnSecrets(ctx context.Context, namespace string) error {
	var list corev1.SecretList
	if err := c.Client.List(ctx, &list, client.InNamespace(namespace)); err != nil {
		return err
	}

	keys := map[string][]string{}
	for i := range list.Items {
		c.learnSecret(&list.Items[i])
		keys[list.Items[i].Name] = slices.Sorted(maps.Keys(list.Items[i].Data))
	}
	c.addDocument(path.Join("objects", namespace, "secret-names.json"), keys, nil)
	return nil
}

func kinds(apiVersion string, names ...string) (all []schema.GroupVersionKind) {
	for _, name := range names {
		all = append(all, schema.FromAPIVersionAndKind(apiVersion, name))
	}
	return all
}

// collectObjects adds the cluster-scoped objects that concern storage, the objects in namespaces, and the buckets and bucket claims
// of all namespaces.
func (c *collector) collectObjects(ctx context.Context, namespaces []string) {
	for _, gvk := range slices.Concat(kinds("v1", "Node", "PersistentVolume"), kinds("storage.k8s.io/v1", "StorageClass", "CSIDriver", "VolumeAttachment")) {
		c.collectKind(ctx, gvk, "")
	}

	for _, gvk := range slices.Concat(plugin.OwnKinds(c.Client.Scheme()), kinds("v1", "Pod", "Service", "ConfigMap", "PersistentVolumeClaim", "Event"),
		kinds("apps/v1", "Deployment", "DaemonSet"), kinds("batch/v1", "Job", "CronJob"), kinds("policy/v1", "PodDisruptionBudget"),
		kinds("discovery.k8s.io/v1", "EndpointSlice"), kinds("networking.k8s.io/v1", "NetworkPolicy")) {
		if gvk.Group == "objectbucket.io" {
			c.collectKind(ctx, gvk, "")
			continue
		}
		for _, namespace := range namespaces {
			c.collectKind(ctx, gvk, namespace)
		}
	}
}

// collectKind adds a document for each relevant object of a kind. A namespace of "" stands for all.
func (c *collector) collectKind(ctx context.Context, gvk schema.GroupVersionKind, namespace string) {
	list := &unstructured.UnstructuredList{}
	list.SetGroupVersionKind(gvk.GroupVersion().WithKind(gvk.Kind + "List"))
	err := kube.Each(ctx, c.Client, list, func(obj *unstructured.Unstructured) {
		if relevant(gvk.Kind, *obj) {
			c.addDocument(path.Join("objects", obj.GetNamespace(), gvk.Kind, obj.GetName()+".json"), obj.Object, nil)
		}
	}, client.InNamespace(namespace))
	if kube.IgnoreUninstalled(err) != nil {
		c.recordMissing(path.Join("objects", namespace, gvk.Kind), err)
	}
}

// ownerFields has the kinds that other software uses too. For each, it names the field that shows whose object it is.
var ownerFields = map[string][]string{
	"PersistentVolume": {"spec", "csi", "driver"},
	"VolumeAttachment": {"spec", "attacher"},
	"StorageClass":     {"provisioner"},
	"ConfigMap":        {"metadata", "name"},
}

// relevant reports whether an object belongs in the bundle. It leaves out other software's volumes and configuration, whose
// secrets may have any form.
func relevant(kind string, obj unstructured.Unstructured) bool {
	field, shared := ownerFields[kind]
	if !shared {
		return true
	}

	owner := fieldpath.String(&obj, field...)
	ourWords := []string{"ceph", "rook", "castellan", "local-device-"}
	return slices.ContainsFunc(ourWords, func(word string) bool { return strings.Contains(owner, word) })
}

// collectCeph adds the output of Ceph's diagnostic commands. It stops when a daemon does not answer.
func (c *collector) collectCeph(ctx context.Context, namespace string) {
	operator, err := c.Connect(ctx, namespace)
	if err != nil {
		c.recordMissing("ceph", err)
		return
	}
	defer operator.Close()

	query := func(to ceph.Target, cmd ceph.Command) (reachable bool) {
		name := "ceph/" + strings.ReplaceAll(cmd.Prefix, " ", "-") + ".json"
		reply, err := ceph.Do(ctx, operator.Ceph(namespace), to, cmd)
		c.addDocument(name, json.RawMessage(ceph.StandardJSON(reply.Out)), err)
		if ceph.Unreachable(err) {
			c.recordMissing("ceph", fmt.Errorf("the remaining commands were skipped because no %s answers", to))
			return false
		}
		return true
	}

	toMon, toMgr := status.Diagnostics(remote.QuorumTimeout)
	for _, cmd := range toMon {
		if !query(ceph.ToMon, cmd) {
			return
		}
	}
	for _, cmd := range toMgr {
		if !query(ceph.ToMgr, cmd) {
			return
		}
	}
}

// collectLogs adds the logs of the Ceph pods in a namespace. It fails only if the archive cannot be written.
func (c *collector) collectLogs(ctx context.Context, namespace string, opt Options) error {
	var pods corev1.PodList
	if err := c.Client.List(ctx, &pods, client.InNamespace(namespace)); err != nil {
		c.recordMissing("logs/"+namespace, err)
	}

	c.Progress("Collecting logs in namespace %s", namespace)
	var group errgroup.Group
	group.SetLimit(logWorkers)
	seen := map[string]int{}
	for i := range pods.Items {
		pod := &pods.Items[i]
		containers := slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses)
		app := pod.Labels["app"]
		if !strings.Contains(app, "ceph") && !strings.HasPrefix(app, "rook-") {
			continue
		}

		health := "healthy"
		if plugin.PodTroubled(pod) {
			health = "troubled"
		}

		seen[app+health]++
		if seen[app+health] > opt.Pods {
			if seen[app+health] == opt.Pods+1 {
				c.recordMissing("logs/"+namespace, fmt.Errorf("only %d %s pods of %s are included; see --pods", opt.Pods, health, app))
			}
			continue
		}

		for _, s := range containers {
			const currentRun, previousRun = false, true
			if s.State.Waiting == nil {
				group.Go(func() error { return c.collectLog(ctx, pod, s.Name, currentRun, opt.Tail) })
			}
			if s.LastTerminationState.Terminated != nil {
				group.Go(func() error { return c.collectLog(ctx, pod, s.Name, previousRun, opt.Tail) })
			}
		}
	}
	return group.Wait()
}

// collectLog adds the log of a container's current or previous run. It fails only if the archive cannot be written.
func (c *collector) collectLog(ctx context.Context, pod *corev1.Pod, container string, previous bool, tail int64) error {
	ctx, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()

	suffix := ".log"
	if previous {
		suffix = ".previous.log"
	}
	name := path.Join("logs", pod.Namespace, pod.Name, container+suffix)

	var text []byte
	stream, err := c.Logs(ctx, pod, &corev1.PodLogOptions{Container: container, Previous: previous, TailLines: &tail})
	if err == nil {
		text, err = io.ReadAll(stream)
		_ = stream.Close()
	}
	if err != nil {
		c.recordMissing(name, err) // a partial log could end within a secret
		return nil
	}

	// write removes the known secrets too, but that alone would be too late: redactText may cut out a part of one, and the
	// rest would no longer be recognized.
	withoutKnownSecrets := c.replacer.Replace(string(text))
	return c.write(name, redactText(withoutKnownSecrets))
}

// Package multus implements "kubectl castellan multus validation".
package multus

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/network"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/display"
)

// Run has the operator repeat its network checks, and returns the results. It is an error if
// there is nothing to check, or if ctx ends first.
func Run(ctx context.Context, p *plugin.Plugin, cluster *cephv1.CephCluster) (report NetworkReport, _ error) {
	if cluster.Spec.External.Enable {
		return nil, errors.New("the network of an external cluster is not checked")
	}

	// The request is a timestamp in an annotation. The operator repeats it in the results once they are complete.
	patch := client.MergeFrom(cluster.DeepCopy())
	request := p.Now().UTC().Format(time.RFC3339Nano)
	metav1.SetMetaDataAnnotation(&cluster.ObjectMeta, names.CheckNetworkAnnotation, request)
	if err := p.Client.Patch(ctx, cluster, patch); err != nil {
		return nil, plugin.Explain(err, "requesting the network check")
	}

	var results network.Results
	err := wait.PollUntilContextCancel(ctx, cmp.Or(p.PollInterval, time.Second), false, func(ctx context.Context) (bool, error) {
		cm, err := kube.Lookup[corev1.ConfigMap](ctx, p.Client, client.ObjectKey{Namespace: cluster.Namespace, Name: network.CheckApp})
		results = network.ResultsOf(cm)
		return results.Completed == request, cmp.Or(err, p.Client.Get(ctx, client.ObjectKeyFromObject(cluster), cluster))
	})

	// If there are no results, the operator's own message is the best explanation. The polls have kept cluster current for it.
	if err != nil || len(results.Checks) == 0 {
		switch reported := plugin.DescribeProblems(cluster, names.ComponentNetwork); {
		case reported != "":
			return nil, errors.New(reported)
		case err != nil:
			return nil, plugin.Explain(err, "waiting for the results, which need a running operator and an OSD that is up")
		default:
			return nil, errors.New("nothing to check: spec.network selects no public network")
		}
	}

	for _, name := range slices.Sorted(maps.Keys(results.Checks)) {
		problem := results.Checks[name].Problem
		report = append(report, networkCheck{Name: name, OK: problem == "", Problem: problem})
	}
	return report, nil
}

type networkCheck struct {
	Name    string `json:"name"`
	OK      bool   `json:"ok"`
	Problem string `json:"problem,omitempty"`
}

// NetworkReport is the result of Run.
type NetworkReport []networkCheck

// Err returns plugin.CheckFailed if a check has failed.
func (r NetworkReport) Err() error {
	if slices.ContainsFunc(r, func(c networkCheck) bool { return !c.OK }) {
		return plugin.CheckFailed
	}
	return nil
}

// Render writes one line per check, with the problem below it.
func (r NetworkReport) Render(out io.Writer) error {
	const resultColumns = len("FAILED  ")
	page := display.NewPage(out)

	for _, check := range r {
		if check.OK {
			page.Labeled(display.Good, "ok", resultColumns).Text(check.Name)
			continue
		}

		failure := page.Labeled(display.Problem, "FAILED", resultColumns)
		failure.Text(check.Name)
		failure.Indented().Text(check.Problem)
	}

	if r.Err() != nil {
		page.Paragraph()
		page.Text("The network check failed. See " + names.DocsURL + "guides/networking.md")
	}
	return page.Err()
}

// NetworkConfig is the input of Run: spec.network of the CephCluster.
type NetworkConfig struct {
	Network cephv1.NetworkSpec `json:"network"`
}

// Render writes the configuration as YAML.
func (c NetworkConfig) Render(out io.Writer) error { return plugin.PrintYAML(out, c) }

// Config returns what Run would check.
func Config(_ context.Context, _ *plugin.Plugin, cl *cephv1.CephCluster) (NetworkConfig, error) {
	return NetworkConfig{cl.Spec.Network}, nil
}

// Cleanup deletes the check pods. A running operator recreates those that it still needs.
func Cleanup(ctx context.Context, p *plugin.Plugin, cl *cephv1.CephCluster) (plugin.Outcome, error) {
	pods, err := p.Pods(ctx, cl.Namespace, client.MatchingLabels{"app": network.CheckApp}, kube.WithEndedPods{})
	if err != nil {
		return plugin.Outcome{}, err
	}

	for i := range pods {
		if err := p.Client.Delete(ctx, &pods[i]); client.IgnoreNotFound(err) != nil {
			return plugin.Outcome{}, plugin.Explain(err, "deleting pod "+pods[i].Name)
		}
	}
	return plugin.Done("network check pods deleted: %d", len(pods)), nil
}

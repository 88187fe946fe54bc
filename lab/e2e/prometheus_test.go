//go:build lab

package e2e

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/lab/ceph"
	"github.com/castellan-storage/castellan/lab/testlab"
)

// endpoint is a pod behind a port of a Service.
type endpoint struct{ service, pod, address string }

// endpoints returns the pods behind the named port of the selected Services.
func (c *cluster) endpoints(ctx context.Context, selector, port string) (found []endpoint, err error) {
	list, err := c.lab.Kube().DiscoveryV1().EndpointSlices(ceph.Namespace).List(ctx, metav1.ListOptions{LabelSelector: selector})
	if err != nil {
		return nil, err
	}
	for _, slice := range list.Items {
		for _, p := range slice.Ports {
			for _, e := range slice.Endpoints {
				if *p.Name == port {
					found = append(found, endpoint{slice.Labels["kubernetes.io/service-name"], e.TargetRef.Name, net.JoinHostPort(e.Addresses[0], strconv.Itoa(int(*p.Port)))})
				}
			}
		}
	}
	return found, nil
}

// expose returns a loopback address that forwards to a web server in the lab.
func (c *cluster) expose(t *testing.T, scheme, address string) string {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: scheme, Host: address})
	proxy.Transport = &http.Transport{DialContext: c.lab.Control.Dial, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}} // self-signed
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, err error) {
		http.Error(w, err.Error(), http.StatusBadGateway)
	}
	server := httptest.NewUnstartedServer(proxy)
	if scheme == "https" {
		server.StartTLS()
	} else {
		server.Start()
	}
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// scrapeConfig stands in for the Prometheus operator, and for the Kubernetes discovery that Debian's
// Prometheus lacks. It translates a ServiceMonitor and serves its current targets.
func (c *cluster) scrapeConfig(t *testing.T, monitor string) map[string]any {
	var spec struct {
		Selector  metav1.LabelSelector
		Endpoints [1]struct {
			Port, Scheme  string
			HonorLabels   bool
			TLSConfig     struct{ InsecureSkipVerify bool }
			Authorization struct{ Credentials struct{ Name, Key string } }
			Relabelings   []struct{ TargetLabel, Replacement string }
		}
	}
	c.lab.MustKubectl(t, "-n", ceph.Namespace, "wait", "--for=create", "--timeout=3m", "servicemonitor/"+monitor)
	noError(t, json.Unmarshal([]byte(c.lab.MustKubectl(t, "-n", ceph.Namespace, "get", "servicemonitor", monitor, "-o=jsonpath={.spec}")), &spec))
	e := spec.Endpoints[0]
	e.Scheme = cmp.Or(e.Scheme, "http")

	var mu sync.Mutex
	exposed := map[string]string{}
	discovery := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		found, err := c.endpoints(r.Context(), metav1.FormatLabelSelector(&spec.Selector), e.Port)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		groups := []any{}
		for _, f := range found {
			if exposed[f.address] == "" {
				exposed[f.address] = c.expose(t, e.Scheme, f.address)
			}
			labels := map[string]string{"namespace": ceph.Namespace, "job": f.service, "service": f.service, "endpoint": e.Port, "pod": f.pod, "instance": f.address}
			for _, l := range e.Relabelings {
				labels[l.TargetLabel] = l.Replacement
			}
			groups = append(groups, map[string]any{"targets": []string{exposed[f.address]}, "labels": labels})
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(groups) // Prometheus asks again
	}))
	t.Cleanup(discovery.Close)

	config := map[string]any{
		"job_name": monitor, "scheme": e.Scheme, "honor_labels": e.HonorLabels,
		"tls_config":      map[string]bool{"insecure_skip_verify": e.TLSConfig.InsecureSkipVerify},
		"http_sd_configs": []any{map[string]string{"url": discovery.URL, "refresh_interval": "2s"}},
	}
	if ref := e.Authorization.Credentials; ref.Name != "" {
		c.lab.MustKubectl(t, "-n", ceph.Namespace, "wait", "--for=jsonpath={.data."+ref.Key+"}", "secret/"+ref.Name)
		secret, err := c.lab.Kube().CoreV1().Secrets(ceph.Namespace).Get(t.Context(), ref.Name, metav1.GetOptions{})
		noError(t, err)
		config["authorization"] = map[string]string{"credentials": string(secret.Data[ref.Key])}
	}
	return config
}

// prometheus is the address of a Prometheus server on the host.
type prometheus string

// startPrometheus scrapes the ServiceMonitors and evaluates the rules of the cluster chart with the given values.
func (c *cluster) startPrometheus(t *testing.T, values string, monitors ...string) prometheus {
	log := &output{}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(log)
		}
	})
	helm := exec.CommandContext(t.Context(), repository+"/hack/helm", "template", repository+"/deploy/charts/rook-ceph-cluster",
		"--namespace", ceph.Namespace, "--kube-version=1.32.0", "--values=-", "--show-only=templates/prometheusrules.yaml",
		"--set=cephClusterSpec.storage.useAllDevices=false")
	helm.Stdin, helm.Stderr = strings.NewReader(values), log
	rendered, err := helm.Output()
	noError(t, err)
	var rules struct{ Spec any }
	noError(t, yaml.Unmarshal(rendered, &rules))

	var jobs []any
	for _, m := range monitors {
		jobs = append(jobs, c.scrapeConfig(t, m))
	}
	dir := t.TempDir()
	for name, content := range map[string]any{"rules.yaml": rules.Spec, "config.yaml": map[string]any{
		"global": map[string]string{"scrape_interval": "5s", "evaluation_interval": "3s"}, "rule_files": []string{"rules.yaml"}, "scrape_configs": jobs,
	}} {
		text, err := yaml.Marshal(content)
		noError(t, err)
		noError(t, os.WriteFile(filepath.Join(dir, name), text, 0o600))
	}
	server := exec.CommandContext(t.Context(), repository+"/hack/prometheus",
		"--config.file="+dir+"/config.yaml", "--storage.tsdb.path="+dir+"/data", "--web.listen-address=127.0.0.1:0")
	server.Stderr = log
	noError(t, server.Start())
	t.Cleanup(func() { _ = server.Wait() }) // killed by the context
	var match []string
	listening := regexp.MustCompile(`"Listening on".* address=(\S+)`)
	testlab.Until(t, stepTimeout, "Prometheus listens", func(context.Context) error {
		match = listening.FindStringSubmatch(log.String())
		return unless(match != nil, "its log has no address")
	})
	t.Log("Prometheus: http://" + match[1])
	return prometheus(match[1])
}

// get decodes the data of a reply of the HTTP API.
func (p prometheus) get(ctx context.Context, path string, data any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+string(p)+"/api/v1/"+path, nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	reply := struct {
		Error string
		Data  any
	}{Data: data}
	if err := json.NewDecoder(resp.Body).Decode(&reply); err != nil {
		return fmt.Errorf("%s: %w", resp.Status, err)
	}
	return unless(reply.Error == "", "%s", reply.Error)
}

type promSample struct {
	Metric map[string]string
	// Value is a time and a string.
	Value [2]any
}

func (p prometheus) query(ctx context.Context, expr string) ([]promSample, error) {
	var data struct{ Result []promSample }
	err := p.get(ctx, "query?query="+url.QueryEscape(expr), &data)
	return data.Result, err
}

// await waits until the expression returns exactly one series.
func (p prometheus) await(t *testing.T, expr string) promSample {
	t.Helper()
	var found []promSample
	testlab.Until(t, stepTimeout, expr, func(ctx context.Context) (err error) {
		found, err = p.query(ctx, expr)
		return cmp.Or(err, unless(len(found) == 1, "it returns %v", found))
	})
	return found[0]
}

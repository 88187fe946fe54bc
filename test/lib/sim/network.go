package sim

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"syscall"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/cluster/network"
	monspec "github.com/castellan-storage/castellan/internal/mon/spec"
	"github.com/castellan-storage/castellan/internal/node/pod/netcheck"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// networkCheck runs a check pod with the real address selection. Pods are dual-stack, and their
// first Multus network is 10.20.0.0/16 and the second 10.21.0.0/16. These can be broken with Break:
// "multus <node>", "host routes <node>", "pod routes <node>" and "operator routes".
func (w *World) networkCheck(ctx context.Context, p *corev1.Pod) error {
	node := p.Spec.NodeName
	if p.Labels["app"] != network.CheckApp || !w.up(p) || len(p.Status.InitContainerStatuses)+len(p.Status.ContainerStatuses) > 0 {
		return nil
	}
	var req netcheck.Request
	check := slices.Concat(p.Spec.InitContainers, p.Spec.Containers)[0]
	if err := json.Unmarshal([]byte(check.Command[3]), &req); err != nil {
		return err
	}
	ip, routes := netip.MustParseAddr(w.nodeIP(node)), "host routes "
	n := ip.As4()[3]
	if !p.Spec.HostNetwork {
		ip, routes = netip.AddrFrom4([4]byte{10, 244, n, 1}), "pod routes "
	}
	locals := []netcheck.Local{{Interface: "eth0", Addr: ip}}
	if list := p.Annotations[podspec.NetworksAnnotation]; list != "" {
		var attached []netcheck.Local
		if err := json.Unmarshal([]byte(list), &attached); err != nil || w.isBroken("multus "+node) {
			return err // the sandbox is never created
		}
		for i, l := range attached {
			l.Addr = netip.AddrFrom4([4]byte{10, 20 + byte(i), n, 1})
			locals, routes = append(locals, l), ""
		}
	}
	var result netcheck.Result
	var err error
	if len(req.Targets) > 0 {
		result.Problem = w.reach(routes+node, req.Targets)
	} else if result.Addresses, err = req.Select(fmt.Sprintf("%s,fd00:1::%d", ip, n), locals); err != nil {
		result.Problem = err.Error()
	}
	message, err := json.Marshal(result)
	status := []corev1.ContainerStatus{{Name: check.Name, State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Message: string(message)}}}}
	if len(p.Spec.InitContainers) > 0 {
		p.Status.Phase, p.Status.InitContainerStatuses = corev1.PodRunning, status
	} else {
		p.Status.Phase, p.Status.ContainerStatuses = corev1.PodSucceeded, status
	}
	return errors.Join(err, w.c.Status().Update(ctx, p))
}

func (w *World) isBroken(what string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.broken[what]
}

func (w *World) reach(routes string, targets []netcheck.Target) string {
	if w.isBroken(routes) {
		return "cannot reach " + targets[0].Name
	}
	return ""
}

// Reach tests the operator's routes.
func (w *World) Reach(_ context.Context, targets []netcheck.Target) string {
	return w.reach("operator routes", targets)
}

// LookupNetIP is the DNS of a cluster set in which this cluster is "east". A Service has an address
// in 242.0.0.0/24 while it has a running pod.
func (w *World) LookupNetIP(ctx context.Context, _, host string) ([]netip.Addr, error) {
	name, svc, pods := strings.TrimSuffix(host, "."+w.ns+".svc.clusterset.local."), &corev1.Service{}, &corev1.PodList{}
	if err := w.c.Get(ctx, client.ObjectKey{Namespace: w.ns, Name: strings.TrimPrefix(name, "east.")}, svc); err != nil {
		return nil, err
	}
	err := w.c.List(ctx, pods, client.InNamespace(w.ns), client.MatchingLabels(svc.Spec.Selector))
	for i := range pods.Items {
		if p := &pods.Items[i]; w.up(p) && !slices.ContainsFunc(p.Spec.Volumes, func(v corev1.Volume) bool {
			return v.ConfigMap != nil && v.ConfigMap.Name == monspec.NonexistentConfigMap
		}) {
			return []netip.Addr{netip.AddrFrom4([4]byte{242, 0, 0, name[len(name)-1]})}, nil
		}
	}
	return nil, errors.Join(err, errors.New("no such host"))
}

// RoundTrip stands in for the Service of an object store, which answers while a gateway is ready.
func (w *World) RoundTrip(req *http.Request) (*http.Response, error) {
	var pods corev1.PodList
	if err := w.c.List(req.Context(), &pods, client.InNamespace(w.ns), client.MatchingLabels{"app": "rook-ceph-rgw"}, client.UnsafeDisableDeepCopy); err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(pods.Items, func(p corev1.Pod) bool { return healthy(&p) }) {
		return nil, syscall.ECONNREFUSED
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader("<ListAllMyBucketsResult/>"))}, nil
}

package cluster

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/castellan-storage/castellan/lab/cluster/control"
	"github.com/castellan-storage/castellan/lab/manifest"
	"github.com/castellan-storage/castellan/lab/poll"
)

// upTimeout limits startup, which takes about ten seconds on two idle cores.
const upTimeout = 4 * time.Minute

// pollEvery is how often the start of a lab checks what it waits for.
const pollEvery = 100 * time.Millisecond

// bringUp starts the control plane and nodes, applies CoreDNS, and waits until all nodes are
// Ready.
func (s *supervisor) bringUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, upTimeout)
	// No node is started after this has returned.
	var starting sync.WaitGroup
	defer starting.Wait()
	defer cancel()
	if err := os.MkdirAll(logDir(s.dir), 0o755); err != nil {
		return fmt.Errorf("creating the log directory: %w", err)
	}
	s.step("starting etcd and the API server")
	server := apiServer(s.dir, s.Port, s.serviceCIDR(), s.Options.DualStack)
	if s.Options.MutatingPolicies {
		server.args = append(server.args, "--feature-gates=MutatingAdmissionPolicy=true", "--runtime-config=admissionregistration.k8s.io/v1beta1=true")
	}
	if s.Options.Hardened {
		file := filepath.Join(s.dir, "admission.yaml")
		if err := os.WriteFile(file, []byte(podSecurity), 0o644); err != nil {
			return fmt.Errorf("configuring Pod Security: %w", err)
		}
		server.args = append(server.args, "--admission-control-config-file="+file)
	}
	for _, c := range []component{etcd(s.dir), server} {
		if err := s.startComponent(c); err != nil {
			return err
		}
	}
	s.step("starting %d nodes", len(s.nodes))
	nodes := make(chan error, 1)
	starting.Go(func() { nodes <- s.startNodes(ctx) })
	if err := poll.Until(ctx, pollEvery, "the API server", func() error { return s.api.RESTClient().Get().AbsPath("/readyz").Do(ctx).Error() }); err != nil {
		return err
	}
	s.step("the API server is ready")
	s.report(control.Message{Serving: true})
	for _, c := range []component{controllerManager(s.dir), scheduler(s.dir)} {
		if err := s.startComponent(c); err != nil {
			return err
		}
	}
	if err := s.applyObjects(ctx); err != nil {
		return err
	}
	if err := <-nodes; err != nil {
		return err
	}
	s.step("waiting for nodes to be Ready")
	if err := poll.Until(ctx, pollEvery, "nodes to be Ready", func() error { return s.nodesReady(ctx) }); err != nil {
		return err
	}
	// Pods are rejected until the default ServiceAccount exists.
	return poll.Until(ctx, pollEvery, "the default service account", func() error {
		_, err := s.api.ServiceAccounts("default").Get(ctx, "default", metav1.GetOptions{})
		return err
	})
}

func (s *supervisor) step(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	log.Print(text)
	s.report(control.Message{Step: text})
}

// startNodes provisions and starts the nodes sequentially, since the host's disk is the
// bottleneck.
func (s *supervisor) startNodes(ctx context.Context) error {
	for _, n := range s.nodes {
		if err := ctx.Err(); err != nil {
			return err
		}
		if s.resets == 0 {
			if err := s.provision(n); err != nil {
				return err
			}
		}
		if err := s.startNode(n); err != nil {
			return err
		}
	}
	for _, n := range s.nodes {
		if err := n.waitStarted(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (s *supervisor) applyObjects(ctx context.Context) error {
	objects, err := manifest.Objects()
	if err != nil {
		return err
	}
	for _, o := range objects {
		apply := func() error {
			return s.api.RESTClient().Patch(types.ApplyPatchType).AbsPath(o.Path).
				Param("fieldManager", "castellan-lab").Param("force", "true").Body(o.YAML).Do(ctx).Error()
		}
		// kube-system appears shortly after the API server is ready.
		if err := poll.Until(ctx, pollEvery, "the cluster's DNS", apply); err != nil {
			return err
		}
	}
	return nil
}

func (s *supervisor) nodesReady(ctx context.Context) error {
	got, err := s.api.Nodes().List(ctx, metav1.ListOptions{ResourceVersion: "0"})
	if err != nil {
		return err
	}
	ready := 0
	why := "not registered"
	for _, n := range got.Items {
		for _, c := range n.Status.Conditions {
			if c.Type != corev1.NodeReady {
				continue
			}
			if c.Status == corev1.ConditionTrue {
				ready++
			} else {
				why = n.Name + ": " + c.Message
			}
		}
	}
	if ready < len(s.nodes) {
		return fmt.Errorf("%d of %d are Ready: %s", ready, len(s.nodes), why)
	}
	return nil
}

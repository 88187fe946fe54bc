package cluster

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/castellan-storage/castellan/lab/cluster/pki"
	"github.com/castellan-storage/castellan/lab/cluster/state"
	"github.com/castellan-storage/castellan/lab/network"
	"github.com/castellan-storage/castellan/lab/node"
)

// identities holds a lab's certificates, except those of nodes.
type identities struct {
	ca        *pki.CA
	accounts  pki.Pair // signs service account tokens
	server    pki.Pair
	toKubelet pki.Pair // the API server, as a client of kubelets
	admin     pki.Pair
	manager   pki.Pair
	scheduler pki.Pair
	proxy     pki.Pair
}

const masters = "system:masters"

func newIdentities(now time.Time) (identities, error) {
	var ids identities
	var err error
	if ids.ca, err = pki.NewCA("castellan-lab", now); err != nil {
		return ids, err
	}
	if ids.accounts, err = pki.SigningKey(); err != nil {
		return ids, err
	}
	for _, c := range []struct {
		pair    *pki.Pair
		subject pki.Subject
	}{
		{&ids.server, pki.Subject{CommonName: "kube-apiserver", Hosts: []string{
			"localhost", "kubernetes", "kubernetes.default", "kubernetes.default.svc", "kubernetes.default.svc.cluster.local",
			"127.0.0.1", network.ControlIP, network.KubernetesIP,
		}}},
		{&ids.toKubelet, pki.Subject{CommonName: "kube-apiserver-kubelet-client", Groups: []string{masters}}},
		{&ids.admin, pki.Subject{CommonName: "lab-admin", Groups: []string{masters}}},
		{&ids.manager, pki.Subject{CommonName: "system:kube-controller-manager", Hosts: []string{"localhost", "127.0.0.1"}}},
		{&ids.scheduler, pki.Subject{CommonName: "system:kube-scheduler", Hosts: []string{"localhost", "127.0.0.1"}}},
		{&ids.proxy, pki.Subject{CommonName: "system:kube-proxy"}},
	} {
		if *c.pair, err = ids.ca.Issue(c.subject); err != nil {
			return ids, err
		}
	}
	return ids, nil
}

// node issues a kubelet's client and serving certificate.
func (ids identities) node(n network.Node) (pki.Pair, error) {
	return ids.ca.Issue(pki.Kubelet(n.Name, n.Addr.Addr().String()))
}

// NodeCredentials returns a Spec with what a node needs to join a running lab: the server, the CA and
// the kubelet's certificate.
func NodeCredentials(l state.Lab, name string, addr netip.Prefix) (node.Spec, error) {
	dir, err := l.Dir()
	if err != nil {
		return node.Spec{}, err
	}
	cert, certErr := os.ReadFile(filepath.Join(pkiDir(dir), "ca.crt"))
	key, keyErr := os.ReadFile(filepath.Join(pkiDir(dir), "ca.key"))
	server, serverErr := netip.ParseAddrPort(strings.TrimPrefix(l.Server, "https://"))
	if err := errors.Join(certErr, keyErr, serverErr); err != nil {
		return node.Spec{}, fmt.Errorf("reading the credentials of the lab %s: %w", l.Name, err)
	}
	ca, err := pki.LoadCA(pki.Pair{Cert: cert, Key: key}, time.Now())
	if err != nil {
		return node.Spec{}, err
	}
	pair, err := ca.Issue(pki.Kubelet(name, addr.Addr().String()))
	return node.Spec{Name: name, Addr: addr, Server: nodeServerURL(int(server.Port())), CA: cert, Kubelet: pair}, err
}

// write saves the control plane's certificates and kubeconfigs in the lab's directory. server is
// the API server URL.
func (ids identities) write(dir, name, server string) error {
	p := pkiDir(dir)
	if err := os.MkdirAll(p, 0o700); err != nil {
		return fmt.Errorf("writing certificates: %w", err)
	}
	for file, data := range map[string][]byte{
		"ca.crt":               ids.ca.Cert,
		"ca.key":               ids.ca.Key,
		"sa.pub":               ids.accounts.Cert,
		"sa.key":               ids.accounts.Key,
		"apiserver.crt":        ids.server.Cert,
		"apiserver.key":        ids.server.Key,
		"kubelet-client.crt":   ids.toKubelet.Cert,
		"kubelet-client.key":   ids.toKubelet.Key,
		"manager.kubeconfig":   pki.Kubeconfig(name, server, ids.ca.Cert, ids.manager),
		"scheduler.kubeconfig": pki.Kubeconfig(name, server, ids.ca.Cert, ids.scheduler),
	} {
		if err := os.WriteFile(filepath.Join(p, file), data, 0o600); err != nil {
			return fmt.Errorf("writing certificates: %w", err)
		}
	}
	if err := os.WriteFile(Kubeconfig(dir), pki.Kubeconfig(name, server, ids.ca.Cert, ids.admin), 0o600); err != nil {
		return fmt.Errorf("writing the kubeconfig: %w", err)
	}
	return nil
}

func pkiDir(dir string) string { return filepath.Join(dir, "pki") }

package cluster

import (
	"fmt"
	"path/filepath"
	"strconv"

	"github.com/castellan-storage/castellan/lab/network"
)

// component is a control plane process.
type component struct {
	name string
	args []string
}

// Control plane component names.
const (
	etcdName      = "etcd"
	serverName    = "kube-apiserver"
	managerName   = "kube-controller-manager"
	schedulerName = "kube-scheduler"
)

// ComponentNames returns the control plane components in start order.
func ComponentNames() []string { return []string{etcdName, serverName, managerName, schedulerName} }

// etcd runs without fsync because a lab does not survive a host crash anyway.
func etcd(dir string) component {
	const client, peer = "http://127.0.0.1:2379", "http://127.0.0.1:2380"
	return component{etcdName, []string{
		"--name=lab", "--data-dir=" + filepath.Join(dir, "etcd"),
		"--listen-client-urls=" + client, "--advertise-client-urls=" + client,
		"--listen-peer-urls=" + peer, "--initial-advertise-peer-urls=" + peer, "--initial-cluster=lab=" + peer,
		"--unsafe-no-fsync", "--log-level=warn",
	}}
}

func apiServer(dir string, port int, services string, dualStack bool) component {
	p := func(file string) string { return filepath.Join(pkiDir(dir), file) }
	return component{serverName, []string{
		"--etcd-servers=http://127.0.0.1:2379",
		"--secure-port=" + strconv.Itoa(port), "--bind-address=0.0.0.0", "--advertise-address=" + network.ControlIP,
		"--tls-cert-file=" + p("apiserver.crt"), "--tls-private-key-file=" + p("apiserver.key"), "--client-ca-file=" + p("ca.crt"),
		"--kubelet-client-certificate=" + p("kubelet-client.crt"), "--kubelet-client-key=" + p("kubelet-client.key"),
		"--kubelet-certificate-authority=" + p("ca.crt"), "--kubelet-preferred-address-types=InternalIP",
		"--service-account-key-file=" + p("sa.pub"), "--service-account-signing-key-file=" + p("sa.key"),
		"--service-account-issuer=https://kubernetes.default.svc.cluster.local",
		"--service-cluster-ip-range=" + network.Families(services, dualStack),
		"--authorization-mode=Node,RBAC", "--enable-admission-plugins=NodeRestriction,OwnerReferencesPermissionEnforcement", // as on OpenShift
		// Ceph pods are privileged. Webhooks are called by pod IP because the control plane has no
		// kube-proxy.
		"--allow-privileged=true", "--enable-aggregator-routing=true", "--profiling=false",
	}}
}

// podSecurity has the defaults of Talos Linux, from the page "Pod Security" of its documentation.
const podSecurity = `apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
  - name: PodSecurity
    configuration:
      apiVersion: pod-security.admission.config.k8s.io/v1
      kind: PodSecurityConfiguration
      defaults: {enforce: baseline, audit: restricted, warn: restricted}
      exemptions: {namespaces: [kube-system]}
`

// controllerManager must start after the API server is ready; it exits if RBAC is not
// bootstrapped.
func controllerManager(dir string) component {
	p := func(file string) string { return filepath.Join(pkiDir(dir), file) }
	return component{managerName, []string{
		"--kubeconfig=" + p("manager.kubeconfig"),
		"--authentication-kubeconfig=" + p("manager.kubeconfig"), "--authorization-kubeconfig=" + p("manager.kubeconfig"),
		"--authentication-skip-lookup=true", "--bind-address=127.0.0.1", "--leader-elect=false", "--profiling=false",
		"--service-account-private-key-file=" + p("sa.key"), "--root-ca-file=" + p("ca.crt"),
		"--cluster-signing-cert-file=" + p("ca.crt"), "--cluster-signing-key-file=" + p("ca.key"),
		"--use-service-account-credentials", "--kube-api-qps=500", "--kube-api-burst=1000",
		"--cluster-cidr=" + network.PodCIDR, "--allocate-node-cidrs=false",
	}}
}

func scheduler(dir string) component {
	k := filepath.Join(pkiDir(dir), "scheduler.kubeconfig")
	return component{schedulerName, []string{
		"--kubeconfig=" + k, "--authentication-kubeconfig=" + k, "--authorization-kubeconfig=" + k,
		"--authentication-skip-lookup=true", "--bind-address=127.0.0.1", "--leader-elect=false", "--profiling=false",
	}}
}

// serverURL returns the API server URL for the host and the control plane. Nodes use
// nodeServerURL.
func serverURL(port int) string     { return fmt.Sprintf("https://127.0.0.1:%d", port) }
func nodeServerURL(port int) string { return fmt.Sprintf("https://%s:%d", network.ControlIP, port) }

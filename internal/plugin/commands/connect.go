package commands

import (
	"fmt"
	"os"
	"time"

	"golang.org/x/term"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
)

// Connector returns a Plugin with its clients and its clock, and the namespace that applies without -n. config has kubectl's flags.
// Tests have a Connector that leads to a simulated cluster.
type Connector func(config clientcmd.ClientConfig, userAgent string) (_ *plugin.Plugin, namespace string, _ error)

// Connect is the Connector for the Kubernetes cluster of the kubeconfig. It does not contact the API server.
func Connect(config clientcmd.ClientConfig, userAgent string) (*plugin.Plugin, string, error) {
	cfg, err := config.ClientConfig()
	if err != nil {
		return nil, "", fmt.Errorf("loading the kubeconfig: %w", err)
	}
	cfg.UserAgent = userAgent
	cfg.QPS = -1 // the default of 5 requests per second would dominate the run time

	namespace, _, err := config.Namespace()
	if err != nil {
		return nil, "", fmt.Errorf("finding the namespace: %w", err)
	}

	scheme := runtime.NewScheme()
	kinds := runtime.NewSchemeBuilder(clientgoscheme.AddToScheme, cephv1.AddToScheme, csiv1.AddToScheme, bucketv1alpha1.AddToScheme)
	if err := kinds.AddToScheme(scheme); err != nil {
		return nil, "", fmt.Errorf("registering kinds: %w", err)
	}

	clientConfig := rest.CopyConfig(cfg)
	clientConfig.Wrap(backup.Decoder().WrapAsStored)
	kubeClient, err := client.New(clientConfig, client.Options{Scheme: scheme, FieldOwner: names.PluginFieldManager})
	if err != nil {
		return nil, "", fmt.Errorf("connecting to %s: %w", cfg.Host, err)
	}
	core, err := corev1client.NewForConfig(cfg)
	if err != nil {
		return nil, "", fmt.Errorf("connecting to %s: %w", cfg.Host, err)
	}

	pods := podClient{cfg: cfg, core: core}
	interactive := term.IsTerminal(int(os.Stdin.Fd()))
	return &plugin.Plugin{Client: kubeClient, Exec: pods.exec, Logs: pods.logs, Interactive: interactive, Now: time.Now}, namespace, nil
}

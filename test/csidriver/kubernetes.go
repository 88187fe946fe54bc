package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
)

const serviceAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount"

// getObject reads an object of the core API group as the pod's ServiceAccount. path follows /api/v1/.
func getObject(ctx context.Context, path string, into any) error {
	token, err := os.ReadFile(serviceAccountDir + "/token")
	if err != nil {
		return err
	}
	ca, err := os.ReadFile(serviceAccountDir + "/ca.crt")
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
	server := net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT"))
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+server+"/api/v1/"+path, nil)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+string(token))
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("reading %s: %s", path, response.Status)
	}
	return json.NewDecoder(response.Body).Decode(into)
}

// outOfService reports whether a Node has the taint of that name. A missing Node is an error.
func outOfService(ctx context.Context, name string) (bool, error) {
	type taint struct{ Key string }
	var node struct{ Spec struct{ Taints []taint } }
	err := getObject(ctx, "nodes/"+name, &node)
	return slices.Contains(node.Spec.Taints, taint{"node.kubernetes.io/out-of-service"}), err
}

// secretRef names a Secret in config.json.
type secretRef struct{ Name, Namespace string }

func (r secretRef) read(ctx context.Context) (map[string]string, error) {
	var secret struct{ Data map[string][]byte }
	err := getObject(ctx, "namespaces/"+r.Namespace+"/secrets/"+r.Name, &secret)
	values := map[string]string{}
	for key, value := range secret.Data {
		values[key] = string(value)
	}
	return values, err
}

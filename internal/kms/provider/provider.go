// Package provider connects to Vault, KMIP servers, Azure Key Vault and IBM Key Protect.
//
// Credentials belong to one session: they are never put in the environment or in a file. The client
// libraries are large, so other packages take a kms.Dial instead of importing this one.
package provider

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/castellan-storage/castellan/internal/kms"
)

// timeout limits one request. Callers retry, so the libraries do not.
const timeout = 10 * time.Second

// Dial implements kms.Dial.
func Dial(ctx context.Context, c kms.Config) (kms.Store, error) {
	switch c.Provider() {
	case kms.Vault:
		return dialVault(ctx, c, "/var/run/secrets/kubernetes.io/serviceaccount/token")
	case kms.KMIP:
		return dialKMIP(ctx, c)
	case kms.Azure:
		return dialAzure(c, httpClient(nil))
	case kms.IBM:
		return dialIBM(ctx, c, httpClient(nil))
	}
	return nil, fmt.Errorf("unknown KMS_PROVIDER %q", c.Provider())
}

func httpClient(config *tls.Config) *http.Client {
	return &http.Client{
		Timeout:   timeout,
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, IdleConnTimeout: timeout},
		// Redirects are not followed here. Vault's client follows a standby's redirect itself, and refuses a downgrade to HTTP.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// tlsConfig builds a TLS configuration from the CA and the client certificate in settings, which are both optional. It also
// returns the validity of the client certificate.
func tlsConfig(settings kms.Config, serverName string) (*tls.Config, kms.Validity, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: serverName}
	if settings.CA != nil {
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(settings.CA) {
			return nil, kms.Validity{}, errors.New("the CA certificate is not valid PEM")
		}
	}

	if settings.Cert == nil && settings.Key == nil {
		return config, kms.Validity{}, nil
	}
	pair, err := tls.X509KeyPair(settings.Cert, settings.Key)
	if err != nil {
		return nil, kms.Validity{}, fmt.Errorf("loading the client certificate and key: %w", err)
	}
	config.Certificates = []tls.Certificate{pair}
	return config, kms.Validity{From: pair.Leaf.NotBefore, Until: pair.Leaf.NotAfter}, nil
}

// passphrase converts binary key material to a key. Material that already is the base64 text of
// 128 bytes, the form of Rook's passphrases, is not encoded again.
func passphrase(material []byte) string {
	if raw, err := base64.StdEncoding.DecodeString(string(material)); err == nil && len(raw) == 128 {
		return string(material)
	}
	return base64.StdEncoding.EncodeToString(material)
}

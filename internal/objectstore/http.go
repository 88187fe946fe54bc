package objectstore

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ceph/go-ceph/rgw/admin"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
)

// This file has the HTTP client of a store. It verifies the gateway's certificate, and limits the concurrent requests, so that
// one gateway that hangs cannot occupy all workers of a controller.

const (
	// MaxRequests limits the concurrent requests to one store, and with that the workers that a
	// hung gateway can occupy. Give controllers several times as many.
	MaxRequests = 8
	// RequestTimeout limits one request.
	RequestTimeout = 15 * time.Second
	// stallAfter is how long all slots may be busy before further requests fail without waiting.
	stallAfter = 2 * time.Second
	// idleTimeout is shorter than the time for which a terminating gateway keeps serving.
	idleTimeout = 3 * time.Second
	// maxResponse limits a response, in bytes.
	maxResponse = 32 << 20
)

// httpClient is the HTTP client of one store.
type httpClient struct {
	// store is the store's key. For a Peer, its name is the URL.
	store  kit.Key
	policy policy
	client *http.Client
	// slots is a semaphore with one element for each request in flight.
	slots chan struct{}
	// lastProgress is when a request last got a slot.
	lastProgress atomic.Pointer[time.Time]
	// failing means that the last request got no response. While it is set, lastProgress is not updated: a slot that was freed
	// by a failure does not count as progress.
	failing atomic.Bool
}

// policy is the TLS and proxy settings of a client. When they change, the client is replaced.
type policy struct {
	// trust and insecure are Connection.Trust and Connection.InsecureSkipVerify.
	trust    string
	insecure bool
	// serverName is the name that the gateway's certificate must have, unless trust has that very certificate.
	serverName string
	// external means that the gateway is outside the cluster, so the operator's HTTP proxy applies.
	external bool
	// peer means that the gateway belongs to another zone, and has no CephObjectStore here.
	peer bool
}

func (o *Opener) client(store *cephv1.CephObjectStore, c Connection) *httpClient {
	key := client.ObjectKeyFromObject(store)
	p := policy{trust: c.Trust, serverName: Advertised(store).Host, insecure: c.InsecureSkipVerify, external: store.Spec.IsExternal()}
	return o.clientFor(key, p)
}

// Peer returns a gateway of another zone at peer.URL. It needs no CephObjectStore. Errors are those of
// Store.Request, except that a missing response is not a wait.
func (o *Opener) Peer(peer Connection) rgw.Gateway {
	store := o.peer(peer)
	return store.As(store.AdminKey())
}

// peer returns a Store without an Object for a gateway of another zone.
func (o *Opener) peer(peer Connection) *Store {
	peerPolicy := policy{trust: peer.Trust, insecure: peer.InsecureSkipVerify, external: true, peer: true}
	if u, err := url.Parse(peer.URL); err == nil { // otherwise every request fails
		peerPolicy.serverName = u.Hostname()
	}

	store := &Store{URL: strings.TrimRight(peer.URL, "/"), HTTP: o.clientFor(kit.Key{Name: peer.URL}, peerPolicy)}
	store.Admin = &admin.API{Endpoint: store.URL, AccessKey: peer.AccessKey.Reveal(), SecretKey: peer.SecretKey.Reveal(), HTTPClient: checked{store.HTTP}}
	return store
}

// As binds Request to a key.
func (s *Store) As(key rgw.Key) rgw.Gateway {
	return func(ctx context.Context, method, target string, body []byte) ([]byte, error) {
		return s.Request(ctx, key, method, target, body)
	}
}

// clientFor returns the HTTP client of a store. It creates a new one if there is none, or if the policy has changed.
func (o *Opener) clientFor(key kit.Key, transportPolicy policy) *httpClient {
	o.mu.Lock()
	defer o.mu.Unlock()

	if shared := o.clients[key]; shared != nil && shared.policy == transportPolicy {
		return shared
	}

	shared := &httpClient{store: key, policy: transportPolicy, slots: make(chan struct{}, MaxRequests), client: &http.Client{
		Transport:     o.Transport,
		Timeout:       RequestTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	shared.lastProgress.Store(new(time.Now()))
	if o.Transport == nil {
		shared.client.Transport = transportPolicy.transport()
	}
	if o.Wrap != nil {
		shared.client.Transport = o.Wrap(shared.client.Transport)
	}

	if o.clients == nil {
		o.clients = map[kit.Key]*httpClient{}
	}
	o.clients[key] = shared
	return shared
}

func (p policy) transport() *http.Transport {
	transport := &http.Transport{
		DialContext:         (&net.Dialer{Timeout: RequestTimeout}).DialContext,
		TLSHandshakeTimeout: RequestTimeout,
		MaxIdleConnsPerHost: MaxRequests,
		IdleConnTimeout:     idleTimeout,
		TLSClientConfig: &tls.Config{
			MinVersion:         tls.VersionTLS12,
			InsecureSkipVerify: true, //nolint:gosec // VerifyConnection verifies
			VerifyConnection:   p.verify,
		},
	}
	if p.external {
		transport.Proxy = http.ProxyFromEnvironment
	}
	return transport
}

// verify accepts a certificate that is itself in p.trust, or one for p.serverName that is signed by p.trust or a system CA. The
// first way is needed because a certificate from a public CA cannot name the Service.
func (p policy) verify(state tls.ConnectionState) error {
	if p.insecure {
		return nil
	}

	leaf := state.PeerCertificates[0]
	for block, rest := pem.Decode([]byte(p.trust)); block != nil; block, rest = pem.Decode(rest) {
		if bytes.Equal(block.Bytes, leaf.Raw) {
			return nil
		}
	}

	roots, err := x509.SystemCertPool()
	if err != nil {
		return fmt.Errorf("loading the system CAs: %w", err)
	}
	roots.AppendCertsFromPEM([]byte(p.trust))
	intermediates := x509.NewCertPool()
	for _, certificate := range state.PeerCertificates[1:] {
		intermediates.AddCert(certificate)
	}

	_, err = leaf.Verify(x509.VerifyOptions{DNSName: p.serverName, Roots: roots, Intermediates: intermediates})
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return errors.New("its certificate has expired or is not yet valid") // x509's message has the current time
	}
	return err
}

// Do sends a request.
func (h *httpClient) Do(req *http.Request) (*http.Response, error) {
	if err := h.acquire(req.Context()); err != nil {
		return nil, h.unreachable(req, err)
	}
	if !h.failing.Load() {
		h.lastProgress.Store(new(time.Now()))
	}
	defer func() { <-h.slots }()

	resp, err := h.client.Do(req)
	if err == nil {
		err = buffer(resp)
	}
	h.failing.Store(err != nil)
	if err != nil {
		return nil, h.unreachable(req, err)
	}
	return resp, nil
}

// buffer reads a response to its end. A gateway sends the header of a bulk deletion before it does
// the work, which must count against the slot. Also, the AWS SDK closes the request's body as soon
// as Do returns, which can make the transport drop the connection.
func buffer(resp *http.Response) error {
	stream := http.MaxBytesReader(nil, resp.Body, maxResponse)
	defer func() { _ = stream.Close() }()
	body, err := io.ReadAll(stream)
	resp.Body = io.NopCloser(bytes.NewReader(body))
	return err
}

// acquire waits for a free slot. It gives up once no request has made progress for stallAfter.
func (h *httpClient) acquire(ctx context.Context) error {
	for {
		select {
		case h.slots <- struct{}{}:
			return nil
		default:
		}

		left := stallAfter - time.Since(*h.lastProgress.Load())
		if left <= 0 {
			return context.DeadlineExceeded
		}
		select {
		case h.slots <- struct{}{}:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(left):
		}
	}
}

// unreachable returns the error for a request without a response. It drops the URL, whose query may hold an access key, and the local port,
// which would change the condition with every attempt.
func (h *httpClient) unreachable(req *http.Request, err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err
	}
	if e, ok := errors.AsType[*net.OpError](err); ok {
		err = e.Err
	}

	cause := err.Error()
	if e, ok := errors.AsType[net.Error](err); ok && e.Timeout() {
		cause = "timeout"
	}

	if h.policy.peer {
		return errors.New(cause)
	}
	return waiting(h.store, ReasonUnreachable, fmt.Sprintf("does not answer at %s: %s", req.URL.Host, cause), cephv1.Waiting, nil)
}

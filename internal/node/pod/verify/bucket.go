package verify

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

const (
	handshakeTimeout = 5 * time.Second
	requestTimeout   = time.Minute
	// region is accepted by every zone group.
	region = "us-east-1"
)

// Bucket is the bucket of an ObjectBucketClaim.
type Bucket struct {
	url         string
	client      *http.Client
	credentials aws.Credentials
}

// OpenBucket reads the keys of a claim's ConfigMap and Secret from files in dir. The bucket claim does not say
// whether its port has TLS, so OpenBucket tries a handshake.
func OpenBucket(ctx context.Context, dir string) (*Bucket, error) {
	values := map[string]string{}
	for _, key := range []string{"BUCKET_HOST", "BUCKET_PORT", "BUCKET_NAME", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"} {
		value, err := os.ReadFile(filepath.Join(dir, key)) //nolint:gosec // the pod's own volume
		if err != nil {
			return nil, err
		}
		values[key] = string(value)
	}
	address := net.JoinHostPort(strings.Trim(values["BUCKET_HOST"], "[]"), values["BUCKET_PORT"])

	// The pod has no CA certificates. The data is worthless, and a request does not contain the secret key.
	config := &tls.Config{InsecureSkipVerify: true} //nolint:gosec // see above
	dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: handshakeTimeout}, Config: config}
	scheme := "http"
	if conn, err := dialer.DialContext(ctx, "tcp", address); err == nil {
		_ = conn.Close()
		scheme = "https"
	}

	return &Bucket{
		url:         scheme + "://" + address + "/" + values["BUCKET_NAME"] + "/" + dataName,
		client:      &http.Client{Timeout: requestTimeout, Transport: &http.Transport{TLSClientConfig: config}},
		credentials: aws.Credentials{AccessKeyID: values["AWS_ACCESS_KEY_ID"], SecretAccessKey: values["AWS_SECRET_ACCESS_KEY"]},
	}, nil
}

// Put implements Store. It uploads twice, because S3 clients differ in whether they sign the header Content-Type.
func (b *Bucket) Put(ctx context.Context, data []byte) error {
	if _, err := b.request(ctx, http.MethodPut, data, nil); err != nil {
		return err
	}

	_, err := b.request(ctx, http.MethodPut, data, http.Header{"Content-Type": {"application/octet-stream"}})
	if errors.Is(err, errForbidden) {
		return fmt.Errorf("the gateway accepts an upload, but not with an unsigned Content-Type, as restic and many other clients send it; "+
			"that is a defect of Ceph 19.2.6 and 20.2.4: %w", err)
	}
	return err
}

var errForbidden = errors.New("403 Forbidden")

// Get implements Store.
func (b *Bucket) Get(ctx context.Context) ([]byte, error) {
	return b.request(ctx, http.MethodGet, nil, nil)
}

// request sends a signed request for the test object and returns the reply. The headers in unsigned are added after
// signing.
//
// It uses only the SDK's signer, because the SDK's S3 client would double the size of castellan-node, which every pod
// copies.
func (b *Bucket) request(ctx context.Context, method string, body []byte, unsigned http.Header) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, b.url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}

	hash := fmt.Sprintf("%x", sha256.Sum256(body))
	req.Header.Set("X-Amz-Content-Sha256", hash)
	if err := v4.NewSigner().SignHTTP(ctx, b.credentials, req, hash, "s3", region, time.Now()); err != nil {
		return nil, err
	}
	maps.Copy(req.Header, unsigned)

	resp, err := b.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()

	reply, err := io.ReadAll(io.LimitReader(resp.Body, 2*dataSize))
	if resp.StatusCode == http.StatusForbidden {
		return nil, fmt.Errorf("%s %s: %w %s", method, b.url, errForbidden, errorCode(reply))
	}
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s %s: %s", method, b.url, strings.TrimSpace(resp.Status+" "+errorCode(reply)))
	}
	return reply, err
}

// errorCode returns the code in an S3 error, or "". The rest of the reply can contain the access key.
func errorCode(reply []byte) string {
	_, rest, _ := strings.Cut(string(reply), "<Code>")
	code, _, _ := strings.Cut(rest, "<")
	return code
}

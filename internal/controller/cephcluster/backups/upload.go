package backups

import (
	"bytes"
	"context"
	"crypto/md5" // S3 defines Content-MD5
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
)

// timeout bounds one backup. It occupies only a worker of this controller.
const timeout = 5 * time.Minute

// upload is the action that collects a backup and stores it as the S3 object Key. Previous is the time of the latest
// backup, or zero.
type upload struct {
	Target   target
	Key      string
	Previous time.Time
}

// String implements kit.Action.
func (u upload) String() string { return "writing a backup to bucket " + u.Target.Bucket }

// Do implements kit.Doer.
func (c *Controller) Do(ctx context.Context, cl *cephv1.CephCluster, action kit.Action) error {
	pending := action.(upload)

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	file, err := c.collect(ctx, cl, pending.Target)
	if err != nil {
		return pending.failed("cannot collect a backup", err, nil)
	}

	if err := c.put(ctx, pending, file); err != nil {
		return pending.failed("cannot write to bucket "+pending.Target.Bucket+" at "+pending.Target.Host, stableCause(err),
			advice.Do("check the endpoint and the keys in Secret %s", cl.Spec.Backup.SecretName))
	}
	return nil
}

// failed reports a failure as a wait, which is retried after poll. A plain error would be retried within milliseconds,
// and each attempt reads every volume again.
func (u upload) failed(what string, err error, remedy advice.Remedy) error {
	previous := "there is no backup yet"
	if !u.Previous.IsZero() {
		previous = "the latest backup is from " + u.Previous.Format(time.RFC3339)
	}
	return kit.Waiting(kit.Wait{Reason: ReasonFailed, Message: fmt.Sprintf("%s: %s; %s", what, kit.Clip(err.Error(), 300), previous),
		Remedy: remedy, Severity: cephv1.Blocked, For: poll})
}

// stableCause returns err without the object's name and the local port, which would change the condition with every attempt.
func stableCause(err error) error {
	if e, ok := errors.AsType[*objectstore.Error](err); ok {
		return e
	}
	if e, ok := errors.AsType[*net.OpError](err); ok {
		return e.Err
	}
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	return err
}

// collect gathers a backup from Kubernetes and Ceph, and returns it as an encrypted file.
func (c *Controller) collect(ctx context.Context, cl *cephv1.CephCluster, t target) ([]byte, error) {
	recipients, err := backup.ParseRecipients(t.Recipients)
	if err != nil {
		return nil, err
	}
	cluster, err := c.Read(ctx, cl.Namespace)
	if err != nil {
		return nil, err
	}

	source := backup.Source{Live: c.Live, Ceph: cluster.Ceph, Cluster: cl, OperatorNamespace: c.Operator.Namespace, Scheduled: true}
	archive, err := backup.Collect(ctx, source, kit.Now(ctx))
	if err != nil {
		return nil, err
	}

	var file bytes.Buffer
	err = backup.Write(&file, archive, recipients...)
	return file.Bytes(), err
}

// put stores the file in the bucket. It follows no redirect.
func (c *Controller) put(ctx context.Context, pending upload, file []byte) error {
	transport := c.Transport
	if transport == nil {
		config := &tls.Config{MinVersion: tls.VersionTLS12}
		if pending.Target.CA != "" {
			config.RootCAs = x509.NewCertPool()
			config.RootCAs.AppendCertsFromPEM([]byte(pending.Target.CA))
		}
		transport = &http.Transport{
			Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, DisableKeepAlives: true,
			DialContext:         (&net.Dialer{Timeout: objectstore.RequestTimeout}).DialContext,
			TLSHandshakeTimeout: objectstore.RequestTimeout, ResponseHeaderTimeout: time.Minute,
		}
	}

	store := &objectstore.Store{URL: pending.Target.Endpoint, HTTP: &http.Client{
		Transport:     withoutWebPages{transport},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}

	sum := md5.Sum(file) // a bucket with Object Lock requires it
	_, err := store.S3(pending.Target.Key).PutObject(ctx, &s3.PutObjectInput{
		Bucket: &pending.Target.Bucket, Key: &pending.Key, Body: bytes.NewReader(file), ContentMD5: new(base64.StdEncoding.EncodeToString(sum[:])),
	}, func(o *s3.Options) { o.Region = pending.Target.Region })
	return err
}

// withoutWebPages fails a request that "succeeds" with a web page. The console of an S3 service, or the login page of a
// proxy in front of it, may answer every request with 200 and store nothing.
type withoutWebPages struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (w withoutWebPages) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := w.next.RoundTrip(request)
	if err != nil {
		return nil, err
	}

	// Some S3 services label their reply as HTML, but that reply is empty.
	isPage := strings.HasPrefix(response.Header.Get("Content-Type"), "text/html") && response.ContentLength != 0
	if isPage && response.StatusCode < http.StatusMultipleChoices {
		_ = response.Body.Close()
		return nil, errors.New("the endpoint answers with a web page, so it is not an S3 service")
	}
	return response, nil
}

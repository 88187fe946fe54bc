package objectstore

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// ErrKeysRejected indicates that the gateway does not accept the operator's keys.
var ErrKeysRejected = errors.New("the gateway rejects the keys of " + AdminUser)

const pingTimeout = 5 * time.Second

// HealthPath returns a path that a healthy gateway serves without credentials, or "" if it has none.
func HealthPath(store *cephv1.CephObjectStore) string {
	switch {
	case Serves(store, "s3"):
		return "/"
	case Serves(store, "swift"):
		return path.Join("/", swiftPrefix(store), "info")
	}
	return ""
}

// Ping checks that a gateway answers a signed S3 ListBuckets, which reads from the OSDs. Without S3
// it requests HealthPath, and without that any HTTP response will do.
func (s *Store) Ping(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.URL+HealthPath(s.Object), nil)
	if err != nil {
		return err
	}
	s3 := Serves(s.Object, "s3")
	if s3 {
		const payload = "UNSIGNED-PAYLOAD"
		req.Header.Set("X-Amz-Content-Sha256", payload)
		keys := aws.Credentials{AccessKeyID: s.Admin.AccessKey, SecretAccessKey: s.Admin.SecretKey}
		if err := v4.NewSigner().SignHTTP(ctx, keys, req, payload, "s3", "default", time.Now()); err != nil {
			return err
		}
	}

	resp, err := s.HTTP.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()

	var reply struct {
		XMLName xml.Name
		Code    string
	}
	_ = xml.NewDecoder(io.LimitReader(resp.Body, 1<<20)).Decode(&reply) // what is not XML fails below

	anyResponseWillDo := HealthPath(s.Object) == ""
	expectedBody := !s3 || reply.XMLName.Local == "ListAllMyBucketsResult"
	healthy := resp.StatusCode == http.StatusOK && expectedBody
	switch {
	case anyResponseWillDo || healthy:
		return nil
	case reply.Code == "InvalidAccessKeyId" || reply.Code == "SignatureDoesNotMatch":
		return fmt.Errorf("%w (%s)", ErrKeysRejected, reply.Code)
	}
	return fmt.Errorf("%s answers with HTTP %d (%s)", s.URL, resp.StatusCode, cmp.Or(reply.Code, "not an S3 reply"))
}

package objectstore

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ceph/go-ceph/rgw/admin"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/kit"
)

// connect opens a store with the connection c and dummy keys, after a round trip through the format of its Secret.
func connect(t *testing.T, opener *Opener, name string, c Connection) *Store {
	t.Helper()
	store := &cephv1.CephObjectStore{}
	store.Name = name
	c.AccessKey = ceph.NewSecret("a")
	c.SecretKey = ceph.NewSecret("s")
	s, err := opener.Connect(store, ParseConnection(c.Data()))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// A self-signed certificate is accepted if the connection lists it or skips verification. Otherwise the error must not quote
// the request's URL, which has a secret key.
func TestTrust(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("{}")) }))
	defer server.Close()
	opener := &Opener{}
	create := func(c Connection) error {
		c.URL = server.URL
		_, err := connect(t, opener, "s", c).Admin.CreateUser(t.Context(), admin.User{ID: "u", DisplayName: "u", Keys: []admin.UserKeySpec{{SecretKey: "canary"}}})
		return err
	}
	pinned := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	if err := errors.Join(create(Connection{Trust: pinned}), create(Connection{InsecureSkipVerify: true})); err != nil {
		t.Error(err)
	}
	err := create(Connection{})
	if w, ok := errors.AsType[*kit.WaitError](err); !ok || !strings.Contains(w.Wait.Message, "x509") || strings.Contains(err.Error(), "canary") {
		t.Errorf("with an unknown certificate: got %v, want a wait that names x509 and not the secret key", err)
	}
}

// hanging never answers requests to the host "hung".
type hanging struct{}

func (hanging) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host == "hung" {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	_, _ = w.WriteString("[]")
	return w.Result(), nil
}

func TestHungGatewayOccupiesFewWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opener := &Opener{Transport: hanging{}}
		hung := connect(t, opener, "hung", Connection{URL: "http://hung"})

		// Of 100 requests, only MaxRequests wait for the gateway. The others fail after stallAfter.
		done := make(chan error, 100)
		for range cap(done) {
			go func() {
				_, err := hung.Admin.ListBuckets(t.Context())
				done <- err
			}()
		}
		time.Sleep(stallAfter + time.Second)
		if stuck := cap(done) - len(done); stuck != MaxRequests {
			t.Errorf("%d requests are stuck, want %d", stuck, MaxRequests)
		}

		// Another store is not affected.
		if _, err := connect(t, opener, "other", Connection{URL: "http://other"}).Admin.ListBuckets(t.Context()); err != nil {
			t.Error(err)
		}
		for range cap(done) {
			if err := <-done; err == nil || !strings.HasSuffix(err.Error(), "does not answer at hung: timeout") {
				t.Fatalf("a request to the hung gateway returned %v, want a timeout", err)
			}
		}
		// Once requests have timed out, no worker waits for a slot.
		for range cap(done) {
			go func() { done <- hung.Ping(t.Context()) }()
		}
		synctest.Wait()
		if stuck := cap(done) - len(done); stuck != MaxRequests {
			t.Errorf("%d retries are stuck, want %d", stuck, MaxRequests)
		}
		time.Sleep(RequestTimeout)
	})
}

func TestTruncatedResponseIsNoResponse(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Length", "9") }))
	defer server.Close()
	_, err := connect(t, &Opener{}, "s", Connection{URL: server.URL}).User(t.Context(), "u")
	if w, ok := errors.AsType[*kit.WaitError](err); !ok || w.Wait.Reason != ReasonUnreachable {
		t.Errorf("got %v, want a wait with the reason %s", err, ReasonUnreachable)
	}
}

// signatureOf computes Signature Version 4 as a gateway does, for a request without a query or body.
func signatureOf(r *http.Request, secret string) string {
	date := r.Header.Get("X-Amz-Date")
	payload := r.Header.Get("X-Amz-Content-Sha256")
	canonical := strings.Join([]string{
		r.Method, r.RequestURI, "", "host:" + r.Host, "x-amz-content-sha256:" + payload, "x-amz-date:" + date, "",
		"host;x-amz-content-sha256;x-amz-date", payload,
	}, "\n")
	scope := []string{date[:8], region, "s3", "aws4_request"}
	text := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", date, strings.Join(scope, "/"), sha256.Sum256([]byte(canonical)))
	key := []byte("AWS4" + secret)
	for _, part := range append(scope, text) {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(part))
		key = mac.Sum(nil)
	}
	return fmt.Sprintf("Signature=%x", key)
}

func TestRequestSignsThePathAsItIsSent(t *testing.T) {
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.Header.Get("Authorization"), signatureOf(r, "s")) {
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	defer gateway.Close()
	store := &Store{URL: gateway.URL, HTTP: gateway.Client()}
	key := rgw.Key{Access: ceph.NewSecret("a"), Secret: ceph.NewSecret("s")}
	for _, path := range []string{"/photos/plain", "/photos/two%20words"} {
		if _, err := store.Request(t.Context(), key, http.MethodGet, path, nil); err != nil {
			t.Errorf("GET %s: %v, want the signature to be accepted", path, err)
		}
	}
}

// Only the Admin Ops API's own answer means that a bucket does not exist.
func TestOnlyTheGatewaysOwnAnswerMeansThatABucketIsGone(t *testing.T) {
	for name, c := range map[string]struct {
		body string
		gone bool
	}{
		"control: no such bucket":            {body: `{"Code":"NoSuchBucket"}`, gone: true},
		"the path is taken for a bucket":     {body: `<Error><Code>NoSuchBucket</Code><BucketName>admin</BucketName></Error>`},
		"the hostname is taken for a bucket": {body: `{"Code":"NoSuchBucket","BucketName":"s3.example.com"}`},
		"a proxy has no route":               {body: "404 page not found"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusNotFound)
			_, _ = w.Write([]byte(c.body))
		}))
		_, err := connect(t, &Opener{}, "s", Connection{URL: server.URL}).Bucket(t.Context(), "photos")
		server.Close()
		if (err == nil) != c.gone {
			t.Errorf("%s: the error is %v, want the bucket to count as gone: %t", name, err, c.gone)
		}
	}
}

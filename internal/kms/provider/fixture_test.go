package provider

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/castellan-storage/castellan/internal/kms"
)

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func newKey(size int) string {
	b := make([]byte, size)
	_, _ = rand.Read(b)
	return base64.StdEncoding.EncodeToString(b)
}

// wantError expects an error of one line that contains part. It must not be ErrNotFound, which would claim that the key is gone.
func wantError(t *testing.T, err error, part string) {
	t.Helper()
	if err == nil || errors.Is(err, kms.ErrNotFound) || !strings.Contains(err.Error(), part) || strings.Contains(err.Error(), "\n") {
		t.Errorf("got %v, want one line with %q", err, part)
	}
}

// checkStoreContract checks what kms.Store promises. It leaves two keys in the store, and returns the one named "kept".
func checkStoreContract(t *testing.T, s kms.Store) string {
	t.Helper()
	ctx := t.Context()
	ref := kms.Ref{Name: "set1-data-0abcde"}

	// expect gets a key and returns its ID. An empty want means ErrNotFound.
	expect := func(ref kms.Ref, want string) string {
		t.Helper()
		got, id, err := s.Get(ctx, ref)
		if got != want || (want == "") != errors.Is(err, kms.ErrNotFound) {
			t.Fatalf("%+v is %q, %v; want %q", ref, got, err, want)
		}
		return id
	}

	key := newKey(32)
	kept := newKey(32)
	check(s.Put(ctx, "kept", kept))
	expect(ref, "")
	check(s.Put(ctx, ref.Name, key))
	ref.ID = expect(ref, key)
	expect(ref, key)
	expect(kms.Ref{Name: "kept"}, kept)
	return kept
}

// certificate returns a self-signed certificate for clients and servers, and a directory that holds
// it as cert and key.
func certificate(t *testing.T) (c kms.Config, dir string) {
	return certificateFor(t, must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))) // with RSA, PyKMIP offers only weak ciphers
}

func certificateFor(t *testing.T, key crypto.Signer) (c kms.Config, dir string) {
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "kms"}, DNSNames: []string{"kms"}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(48 * time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
	}

	c.Cert = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))})
	c.CA = c.Cert
	c.Key = pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(key))})
	dir = t.TempDir()
	writeFile(dir, "cert", string(c.Cert))
	writeFile(dir, "key", string(c.Key))
	return c, dir
}

func writeFile(dir, name, content string) string {
	check(os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	return filepath.Join(dir, name)
}

func freeAddress() string {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer func() { _ = l.Close() }()
	return l.Addr().String()
}

// serve runs a server until the test ends.
func serve(t *testing.T, argv ...string) {
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	var log strings.Builder
	cmd.Stdout = &log
	cmd.Stderr = &log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	check(cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Wait()
		if t.Failed() {
			t.Log(log.String())
		}
	})
}

func eventually(t *testing.T, f func() error) {
	t.Helper()

	for end := time.Now().Add(90 * time.Second); ; time.Sleep(200 * time.Millisecond) {
		if err := f(); err == nil {
			return
		} else if time.Now().After(end) {
			t.Fatal(err)
		}
	}
}

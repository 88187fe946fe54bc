package crash

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"syscall"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph"
	cephfs "github.com/castellan-storage/castellan/internal/ceph/fs"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
)

// This file has the data that applications write to the holders of sim_git_test.go.

// data is something in the fake Ceph or in a fake gateway. resource is the name of the resource through which an application uses it.
type data interface {
	// write reports whether the application has succeeded.
	write(s *simulation, resource string) bool
	readable(s *simulation, resource string) bool
	// destroyed is false while an outage hides the data.
	destroyed(s *simulation) bool
	// remove is the owner's deletion of the data.
	remove(s *simulation) error
}

// image is an RBD image.
type image struct{ pool, namespace string }

const imageName = "disk"

func (i image) write(s *simulation, _ string) bool {
	if !slices.Contains(s.ceph.Pools(), i.pool) {
		return false
	}
	s.ceph.PutImage(cephtest.Image{Pool: i.pool, Namespace: i.namespace, Name: imageName})
	return true
}

func (i image) read(s *simulation) error {
	_, err := s.ceph.ReadObject(s.ctx, ceph.Object{Pool: i.pool, Namespace: i.namespace, Name: "rbd_id." + imageName}, math.MaxInt)
	return err
}

func (i image) readable(s *simulation, _ string) bool { return i.read(s) == nil }

func (i image) destroyed(s *simulation) bool { return ceph.NotFound(i.read(s)) }

func (i image) remove(s *simulation) error {
	objects, err := s.ceph.ListObjects(s.ctx, i.pool, math.MaxInt, func(string) bool { return false })
	for _, o := range objects {
		ofImage := o.Name == "rbd_id."+imageName || o.Name == "rbd_directory" || strings.HasPrefix(o.Name, "rbd_header.")
		if ofImage && o.Namespace == i.namespace {
			err = errors.Join(err, s.ceph.RemoveObject(s.ctx, o))
		}
	}
	return err
}

// directory is a path in gitFilesystem that has a file.
type directory string

func (d directory) write(s *simulation, _ string) bool {
	s.ceph.WriteFile(gitFilesystem, string(d)+"/file", 1)
	return true
}

func (d directory) read(s *simulation) error {
	return s.ceph.Mount(s.ctx, gitFilesystem, func(tree ceph.Tree) error {
		_, err := tree.ReadDir(string(d), 1)
		return err
	})
}

func (d directory) readable(s *simulation, _ string) bool { return d.read(s) == nil }

func (d directory) destroyed(s *simulation) bool {
	// A mount cannot tell a removed filesystem from an outage.
	all, err := cephfs.New(s.ceph).Dump(s.ctx)
	exists := slices.ContainsFunc(all.Filesystems, func(f cephfs.Filesystem) bool { return f.MDSMap.FSName == gitFilesystem })
	return err == nil && (!exists || errors.Is(d.read(s), fs.ErrNotExist))
}

func (d directory) remove(s *simulation) error {
	s.ceph.RemoveFiles(gitFilesystem, string(d))
	return nil
}

// storeContent stands for all objects of gitStore, because a fake gateway keeps none in Ceph. The store's buckets block its deletion.
type storeContent struct{}

var storeObject = ceph.Object{Pool: gitStore + ".rgw.buckets.data", Name: "objects"}

func (storeContent) write(s *simulation, _ string) bool {
	return s.ceph.WriteObject(s.ctx, storeObject, nil) == nil
}

func (storeContent) readable(s *simulation, _ string) bool {
	_, err := s.ceph.ReadObject(s.ctx, storeObject, math.MaxInt)
	return err == nil
}

func (storeContent) destroyed(s *simulation) bool {
	_, err := s.ceph.ReadObject(s.ctx, storeObject, math.MaxInt)
	return ceph.NotFound(err)
}

func (storeContent) remove(s *simulation) error { return s.ceph.RemoveObject(s.ctx, storeObject) }

// s3Object is an object in a bucket of gitStore.
type s3Object struct {
	// open returns the bucket and the access key that an application gets from a resource.
	open func(s *simulation, resource string) (bucket, key string)
	// bucket is where the object was written.
	bucket string
}

const objectName = "object"

func openAsUser(s *simulation, user string) (bucket, key string) {
	var secret corev1.Secret
	s.readIfExists("rook-ceph-object-user-"+gitStore+"-"+user, &secret)
	return "notes", string(secret.Data["AccessKey"])
}

func openAsClaim(s *simulation, claim string) (bucket, key string) {
	var config corev1.ConfigMap
	var secret corev1.Secret
	s.readIfExists(claim, &config)
	s.readIfExists(claim, &secret)
	return config.Data["BUCKET_NAME"], string(secret.Data["AWS_ACCESS_KEY_ID"])
}

// readIfExists reads an object of the cluster's namespace, and leaves into as it is if there is none.
func (s *simulation) readIfExists(name string, into client.Object) {
	if err := s.client.Get(s.ctx, client.ObjectKey{Namespace: s.ns, Name: name}, into); client.IgnoreNotFound(err) != nil {
		s.t.Fatal(err)
	}
}

func (o *s3Object) write(s *simulation, resource string) bool {
	bucket, key := o.open(s, resource)
	o.bucket = bucket
	s.git.gateways.request(key, http.MethodPut, bucket) // only a user has to create its bucket
	return bucket != "" && s.git.gateways.request(key, http.MethodPut, bucket+"/"+objectName)
}

func (o *s3Object) readable(s *simulation, resource string) bool {
	bucket, key := o.open(s, resource)
	return bucket == o.bucket && s.git.gateways.request(key, http.MethodGet, bucket+"/"+objectName)
}

func (o *s3Object) destroyed(s *simulation) bool {
	bucket := s.git.gateways.of(gitStore).Buckets[o.bucket]
	return bucket == nil || len(bucket.Objects) == 0 || !slices.Contains(s.ceph.Pools(), storeObject.Pool)
}

func (o *s3Object) remove(s *simulation) error {
	delete(s.git.gateways.of(gitStore).Buckets, o.bucket)
	return nil
}

// gateways has a fake gateway for each object store.
type gateways struct {
	s             *simulation
	byStore       map[string]*rgwtest.Gateway
	generatedKeys int
	// listed holds the buckets that listBucketsInCeph has written.
	listed map[string]bool
}

func newGateways(s *simulation) *gateways {
	return &gateways{s: s, byStore: map[string]*rgwtest.Gateway{}, listed: map[string]bool{}}
}

// of returns the gateway of a store. Its admin user has the key that the fake radosgw-admin gives out.
func (g *gateways) of(store string) *rgwtest.Gateway {
	if g.byStore[store] == nil {
		g.byStore[store] = rgwtest.NewGateway(objectstore.AdminUser, store+"-"+objectstore.AdminUser, "secret")
		g.byStore[store].Extensions = []func(rgwtest.Request) *rgwtest.Response{g.chooseNewKey}
	}
	return g.byStore[store]
}

// chooseNewKey gives a user's new key an ID that was never used, as a real gateway does. The fake would repeat that of a revoked key.
func (g *gateways) chooseNewKey(r rgwtest.Request) *rgwtest.Response {
	addsKey := r.Method == http.MethodPut && r.Bucket == "admin" && r.Query.Has("key")
	if addsKey && r.Query.Get("access-key") == "" {
		g.generatedKeys++
		r.Query.Set("access-key", fmt.Sprint("generated-", g.generatedKeys))
	}
	return nil
}

// RoundTrip carries the operator's requests to the Service of a store. It fails while no gateway has a ready pod.
func (g *gateways) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := g.s.sim.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	_ = resp.Body.Close() // it is in memory

	defer g.s.asSimulation()()
	var services corev1.ServiceList
	if err := g.s.client.List(g.s.ctx, &services, client.UnsafeDisableDeepCopy); err != nil {
		return nil, err
	}

	host := req.URL.Hostname()
	for _, service := range services.Items {
		if host == service.Spec.ClusterIP || strings.HasPrefix(host, service.Name+".") {
			return g.of(strings.TrimPrefix(service.Name, "rook-ceph-rgw-")).RoundTrip(req)
		}
	}
	return nil, syscall.ECONNREFUSED
}

// listBucketsInCeph keeps a RADOS object for each bucket of gitStore, as a real gateway does. The deletion of a store looks there.
// A write that fails for lack of a quorum is repeated in the next round.
func (g *gateways) listBucketsInCeph() {
	root := rgw.Location(gitStore + ".rgw.meta:root")
	buckets := g.of(gitStore).Buckets
	for name := range buckets {
		if !g.listed[name] && g.s.ceph.WriteObject(g.s.ctx, root.Object(name), nil) == nil {
			g.listed[name] = true
		}
	}
	for name := range g.listed {
		if buckets[name] == nil && g.s.ceph.RemoveObject(g.s.ctx, root.Object(name)) == nil {
			delete(g.listed, name)
		}
	}
}

// request reports whether gitStore grants an application's request.
func (g *gateways) request(key, method, path string) bool {
	req := httptest.NewRequest(method, "/"+path, http.NoBody)
	req.Header.Set("Authorization", "Credential="+key+"/")
	resp, err := g.of(gitStore).RoundTrip(req)
	return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
}

// accepts reports whether an access key works in gitStore.
func (g *gateways) accepts(key string) bool { return g.request(key, http.MethodGet, "") }

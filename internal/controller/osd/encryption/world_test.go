package encryption

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/podspec"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
	"github.com/castellan-storage/castellan/internal/testing/statustest"
	"github.com/castellan-storage/castellan/test/lib/sim"
)

// This file is the test fixture. A test is a list of acts, which are functions that check or change the world. After each act,
// the controller and the simulated pods run until nothing happens any more. PVCs are named after their OSD's ID, such as "0".

const (
	ns          = "rook-ceph"
	clusterName = "c"
)

// storedKey is a key in a fake KMS. service identifies the KMS, and id is set only for KMIP.
type storedKey struct{ service, name, id, value string }

// world has the KMS and the volumes, and stands in for the pods and the OSD controllers.
type world struct {
	t      testing.TB
	store  *kittest.Store
	client client.Client
	now    func() time.Time

	// kmsKeys holds the keys of all KMSs, oldest first. puts and gets count the requests for them.
	kmsKeys    []storedKey
	puts, gets int
	// token is the credential that the KMS accepts, and validity its lifetime.
	token    string
	validity kms.Validity
	kmsDown  bool

	// newestKey holds the newest key of each formatted PVC, and firstKey the one it was formatted with.
	newestKey, firstKey map[string]string
	// slots holds all keys that open a PVC, and whether they are retired.
	slots map[string]sim.KeySlots
	// checks counts the check Jobs that have ended.
	checks int
	// jobsFail makes Jobs fail after they have changed the volume. With jobsHang, they never start.
	jobsFail, jobsHang bool
	// operatorOnly is a KMS that pods cannot use.
	operatorOnly string
	// sabotaged is set while the test itself has taken a key away. It turns off the invariant that a stored key opens each volume.
	sabotaged bool
}

// fakeStore is a connection to one of the world's KMSs.
type fakeStore struct {
	*world
	config kms.Config
}

func (w *world) dial(_ context.Context, c kms.Config) (kms.Store, error) {
	if w.kmsDown {
		return nil, &net.OpError{Op: "read", Source: &net.TCPAddr{IP: net.IPv6loopback, Port: int(w.now().Unix())}, Addr: &net.TCPAddr{}, Err: errors.New("connection reset")}
	} else if c.Token+string(c.Key) != w.token {
		return nil, errors.New("the token has expired")
	}
	return fakeStore{w, c}, nil
}

func (s fakeStore) is(ref kms.Ref) func(storedKey) bool {
	return func(k storedKey) bool {
		return k.service == s.config.String() && (ref.ID == "" && k.name == ref.Name || ref.ID != "" && k.id == ref.ID)
	}
}

func (s fakeStore) Get(_ context.Context, ref kms.Ref) (key, id string, err error) {
	s.gets++
	if i := slices.IndexFunc(s.kmsKeys, s.is(ref)); i >= 0 {
		return s.kmsKeys[i].value, s.kmsKeys[i].id, nil
	}
	return "", "", kms.ErrNotFound
}

// Put fails the test if the name is taken.
func (s fakeStore) Put(_ context.Context, name, key string) error {
	s.want(!slices.ContainsFunc(s.kmsKeys, s.is(kms.Ref{Name: name})), "the key %s is overwritten, want only new names", name)
	k := storedKey{service: s.config.String(), name: name, value: key}
	if s.puts++; s.config.Provider() == kms.KMIP {
		k.id = strconv.Itoa(s.puts)
	}
	s.kmsKeys = append(s.kmsKeys, k)
	return nil
}

func (s fakeStore) Validity(context.Context) kms.Validity { return s.validity }

func (fakeStore) Close(context.Context) {}

func meta(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: ns, Name: name} }

func settingsOf(provider string) cephv1.KeyManagementServiceSpec {
	if provider == kms.Secrets {
		return cephv1.KeyManagementServiceSpec{}
	}
	return cephv1.KeyManagementServiceSpec{TokenSecretName: "credential", ConnectionDetails: map[string]string{
		"KMS_PROVIDER": provider, "VAULT_ADDR": "https://vault", "KMIP_ENDPOINT": "kmip:5696",
	}}
}

func serviceOf(provider string) string {
	return kms.Config{Details: settingsOf(provider).ConnectionDetails}.String()
}

func credential(token string) map[string][]byte {
	return map[string][]byte{"token": []byte(token), "CLIENT_KEY": []byte(token), "CLIENT_CERT": {1}, "CA_CERT": {1}}
}

// scenario returns a scenario whose cluster has an encrypted device set and stores its keys with the given provider.
func scenario(provider string, acts ...func(*world)) kittest.Scenario {
	s := kittest.Scenario{Extra: 30, World: func(t testing.TB) *kittest.World {
		w := &world{t: t, token: "canary", newestKey: map[string]string{}, firstKey: map[string]string{}, slots: map[string]sim.KeySlots{}}
		scheme, cl := runtime.NewScheme(), &cephv1.CephCluster{ObjectMeta: meta(clusterName)}
		w.must(errors.Join(clientgoscheme.AddToScheme(scheme), cephv1.AddToScheme(scheme)))
		cl.Finalizers, cl.Spec.Security.KeyManagementService = []string{"example.com/hold"}, settingsOf(provider)
		cl.Spec.Storage.StorageClassDeviceSets = []cephv1.StorageClassDeviceSet{{Name: "set1", Encrypted: true}}
		cl.Annotations = map[string]string{names.OwnKeyBackupsAnnotation: "true"}
		cl.Status.CephVersion = &cephv1.ClusterVersion{Version: "20.2.4-0"}
		var err error
		w.store, err = kittest.NewStore(scheme, cl, &corev1.Secret{ObjectMeta: meta("credential"), Data: credential(w.token)})
		w.must(err)
		w.client = w.store.Client()

		controller := func(env kit.Env) kit.Controller[*cephv1.CephCluster, Observed] {
			r := childtest.Reader(w.client, nil, pods.Operator{Image: "castellan"})
			r.Cache = env.Client
			return &Controller{Reader: r, KMS: w.dial}
		}
		return &kittest.World{
			Env: kit.Env{Client: w.client, Live: w.client}, Data: w, Step: w.step, Check: w.invariants, Time: func(now func() time.Time) { w.now = now },
			Drivers: []kittest.Driver{kittest.Drive(controller, Options(), kittest.KeysOf(&cephv1.CephClusterList{}, ns))},
			Digest:  func(context.Context) (string, error) { return fmt.Sprint(len(w.kmsKeys), len(w.store.All())), nil },
		}
	}}

	for i, act := range acts {
		s.Acts = append(s.Acts, kittest.Act{Name: strconv.Itoa(i), Do: func(_ context.Context, w *kittest.World) error { act(w.Data.(*world)); return nil }})
	}
	return s
}

// play runs the acts once, without crashing the operator. kittest.Run also crashes it at every effect.
func play(t *testing.T, provider string, acts ...func(*world)) {
	t.Helper()
	if res, err := kittest.Play(t, scenario(provider, acts...), 0, kittest.Before); err != nil {
		t.Fatal(err, res.Trace())
	}
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) want(ok bool, format string, args ...any) {
	w.t.Helper()
	if !ok {
		w.t.Fatalf(format, args...)
	}
}

// edit changes an object.
func (w *world) edit[T any, P interface {
	*T
	client.Object
}](name string, f func(P)) {
	obj := P(new(T))
	w.must(w.client.Get(w.t.Context(), kit.Key{Namespace: ns, Name: name}, obj))
	f(obj)
	w.must(w.client.Update(w.t.Context(), obj))
}

func (w *world) useKMS(provider string) {
	w.edit(clusterName, func(cl *cephv1.CephCluster) { cl.Spec.Security.KeyManagementService = settingsOf(provider) })
}

func (w *world) schedule(schedule string) {
	w.edit(clusterName, func(cl *cephv1.CephCluster) {
		cl.Spec.Security.KeyRotation = cephv1.KeyRotationSpec{Enabled: true, Schedule: schedule}
	})
}

// rotateSoon schedules a daily rotation for the next minute.
func (w *world) rotateSoon() { w.schedule(w.now().UTC().Add(time.Minute).Format("4 15 * * *")) }

func (w *world) secret(pvc string) *corev1.Secret {
	s, err := kube.Lookup[corev1.Secret](w.t.Context(), w.client, kit.Key{Namespace: ns, Name: osdkey.SecretName(pvc)})
	w.must(err)
	return s
}

// blocked reports whether other controllers are forbidden to format the PVC or to restart its OSD.
func (w *world) blocked(pvc string) bool {
	available, err := osdkey.Available(w.t.Context(), w.client, ns)
	w.must(err)
	return !available.Has(pvc)
}

func (w *world) cluster() *cephv1.CephCluster {
	var cl cephv1.CephCluster
	w.must(w.client.Get(w.t.Context(), kit.Key{Namespace: ns, Name: clusterName}, &cl))
	return &cl
}

// expectStatus checks the reason of the encryption component's status, and a part of its message.
func (w *world) expectStatus(reason, part string) {
	w.t.Helper()
	c := statustest.Find(w.cluster(), "encryption")
	w.want(c != nil && string(c.Reason) == reason && strings.Contains(c.Message, part), "condition %+v, want %s with %q", c, reason, part)
}

// addPVC adds the PVC of an OSD. It is named after the OSD's id.
func (w *world) addPVC(pvc string) {
	claim := &corev1.PersistentVolumeClaim{ObjectMeta: meta(pvc)}
	claim.Labels = map[string]string{names.DeviceSetPVCIDLabel: "set1", "encrypted": "true"}
	claim.Annotations = map[string]string{names.PVCRecordAnnotation: `{"encrypted":true,"volumes":{"data":"` + pvc + `"}}`}
	w.must(w.client.Create(w.t.Context(), claim))
}

// noticeRookObjects changes the spec, so that the controller reads Rook's objects again. It does not watch them.
func (w *world) noticeRookObjects() {
	w.edit(clusterName, func(cl *cephv1.CephCluster) { cl.Spec.Mon.Count = 1 })
}

func (w *world) addRookOSD(pvc, key string) { w.addOSD(pvc, key, true) }

func (w *world) addOwnOSD(pvc, key string) { w.addOSD(pvc, key, false) }

// addOSD formats a PVC with a key, and adds a ready Deployment for it, with Rook's pod template or the operator's.
func (w *world) addOSD(pvc, key string, byRook bool) {
	w.newestKey[pvc], w.firstKey[pvc], w.slots[pvc] = key, key, sim.KeySlots{key: false}
	d := &appsv1.Deployment{ObjectMeta: meta(spec.App + "-" + pvc)}
	d.Labels = map[string]string{"app": spec.App, names.OSDIDLabel: pvc, names.PVCLabel: pvc, "encrypted": "true"}
	d.Spec.Template.Spec = corev1.PodSpec{InitContainers: []corev1.Container{{Name: "activate"}}, Containers: []corev1.Container{{Name: "osd"}}}
	d.OwnerReferences = []metav1.OwnerReference{{APIVersion: "ceph.rook.io/v1", Kind: "CephCluster", Name: clusterName, UID: w.cluster().UID}}
	if !byRook {
		d.Labels[names.OwnedLabel] = "true"
		spec.Encrypt(podspec.Cluster{}, &d.Spec.Template.Spec, wire.PVCs{Data: pvc})
	}
	w.must(w.client.Create(w.t.Context(), d))
	d.Status = appsv1.DeploymentStatus{ObservedGeneration: d.Generation, UpdatedReplicas: 1, ReadyReplicas: 1}
	w.must(w.client.Status().Update(w.t.Context(), d))
}

func (w *world) remove(objs ...client.Object) {
	for _, obj := range objs {
		w.must(w.client.Delete(w.t.Context(), obj))
	}
}

// discard marks a PVC's key as discarded and deletes the PVC, as the OSD controllers do.
func (w *world) discard(pvc string) { w.tryDiscard(pvc, false) }

// discardWhilePVCChanges is a discard that loses a race with an update of the PVC: the key is marked, but the PVC stays.
func (w *world) discardWhilePVCChanges(pvc string) { w.tryDiscard(pvc, true) }

func (w *world) tryDiscard(pvc string, stale bool) {
	var claim corev1.PersistentVolumeClaim
	w.must(w.client.Get(w.t.Context(), kit.Key{Namespace: ns, Name: pvc}, &claim))
	if stale {
		w.edit(pvc, func(c *corev1.PersistentVolumeClaim) { c.Spec.VolumeName = "bound-meanwhile" })
	}
	metav1.SetMetaDataLabel(&claim.ObjectMeta, "encrypted", "true")
	err := kittest.Execute(w.t.Context(), w.client, osdkey.DeletePVC(&claim), nil)
	w.want((err != nil) == stale, "discarding: %v", err)
}

// fetch does what a pod's init container does, and returns the key that it has written to file. If fields is given, the pod
// mounts only that field of the Secret.
func (w *world) fetch(pvc, file string, fields ...corev1.KeyToPath) (string, error) {
	dir := w.t.TempDir()
	data := w.secret(pvc).Data
	if len(fields) > 0 {
		data = map[string][]byte{fields[0].Path: data[fields[0].Key]}
	}
	if r, _ := osdkey.Parse(data); r.KMS.String() == w.operatorOnly {
		return "", errors.New("permission denied")
	}
	for name, value := range data {
		w.must(os.WriteFile(filepath.Join(dir, name), value, 0o600))
	}
	fetchErr := osdkey.Fetch(w.t.Context(), w.dial, dir, dir)
	key, err := os.ReadFile(filepath.Join(dir, file))
	return string(key), errors.Join(fetchErr, err)
}

// step formats one PVC or finishes one Job.
func (w *world) step(ctx context.Context) (bool, error) {
	var claims corev1.PersistentVolumeClaimList
	var jobs batchv1.JobList
	w.must(errors.Join(w.client.List(ctx, &claims), w.client.List(ctx, &jobs)))

	for _, claim := range claims.Items {
		if w.newestKey[claim.Name] == "" && !w.blocked(claim.Name) {
			key, err := w.fetch(claim.Name, wire.CurrentKey)
			w.addOwnOSD(claim.Name, key)
			return true, err
		}
	}

	for _, job := range jobs.Items {
		if len(job.Status.Conditions) > 0 || w.jobsHang {
			continue
		}

		pod := job.Spec.Template.Spec
		secret := pod.Volumes[slices.IndexFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Secret != nil })].Secret
		args, pvc, result := pod.Containers[0].Args, strings.TrimPrefix(secret.SecretName, kms.Prefix), batchv1.JobFailed
		w.want(pod.ServiceAccountName == spec.ServiceAccount && (len(args) == 0 || args[1] == wire.MappingName(pvc, "block")), "%v", pod)

		reason := ""
		if len(args) == 0 { // the Job tests KMS settings
			if _, err := w.fetch(pvc, wire.CurrentKey, secret.Items...); err == nil {
				result = batchv1.JobComplete
			}
		} else if code := w.luks(pvc, pod.Containers[0].Command[2], args[0]); code == 0 {
			result = batchv1.JobComplete
		} else if policy := job.Spec.PodFailurePolicy; policy != nil && slices.Contains(policy.Rules[0].OnExitCodes.Values, code) {
			reason = batchv1.JobReasonPodFailurePolicy
		}

		job.Status.Conditions = []batchv1.JobCondition{{Type: result, Reason: reason, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(w.now())}}
		return true, errors.Join(w.client.Status().Update(ctx, &job), w.invariants(ctx, kit.Effect{}))
	}
	return false, nil
}

func (w *world) opens(pvc, key string) bool { return w.slots[pvc].Opens(key) }

// luks returns the exit code of castellan-node luks. Package crypt tests the same rules with cryptsetup.
func (w *world) luks(pvc, command, fingerprint string) int32 {
	current, err := w.fetch(pvc, wire.CurrentKey)
	if command == "check" {
		if w.checks++; err != nil || w.jobsFail || wire.Fingerprint(current) != fingerprint {
			return 1
		} else if !w.opens(pvc, current) {
			return wire.WrongKeyExitCode
		}
		return 0
	}

	next, nextErr := w.fetch(pvc, wire.NextKey)
	if err != nil || nextErr != nil || wire.Fingerprint(next) != fingerprint || !w.slots[pvc].Rotate(current, next) {
		return 1
	}
	w.newestKey[pvc] = next
	if w.jobsFail {
		return 1
	}
	return 0
}

// invariants checks that a pod would get a key that opens each volume, given a working KMS, and
// that no key or credential is anywhere else.
func (w *world) invariants(ctx context.Context, e kit.Effect) error {
	public := e.What
	for _, obj := range w.store.All() {
		delete(obj.Object, "data")
		public += fmt.Sprint(obj)
	}

	for pvc, key := range w.newestKey {
		if strings.Contains(public, key) || strings.Contains(public, w.token) {
			return errors.New("a key or credential has leaked")
		}

		// While a Secret is being recreated, its content is in a saved copy.
		s := w.secret(pvc)
		for _, obj := range w.store.All() {
			if s == nil && obj.GetLabels()[names.RecreatingLabel] != "" {
				var saved corev1.Secret
				w.must(w.client.Get(ctx, client.ObjectKeyFromObject(obj), &saved))
				w.must(json.Unmarshal(saved.Data["object.json"], &s))
			}
		}

		if w.sabotaged {
			continue
		} else if s == nil || s.Data[osdkey.RecordField] == nil { // still Rook's
			w.want(s != nil || slices.ContainsFunc(w.kmsKeys, func(k storedKey) bool { return k.value == key }), "the key of PVC %s is gone after %s", pvc, e)
			continue
		}
		keys, err := osdkey.Keys(ctx, func(_ context.Context, c kms.Config) (kms.Store, error) { return fakeStore{w, c}, nil }, s.Data)
		if !slices.Contains(slices.Collect(maps.Values(keys)), key) {
			return errors.Join(fmt.Errorf("no stored key opens PVC %s", pvc), err)
		}
	}
	return nil
}

package multisite

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/rgw"
	"github.com/castellan-storage/castellan/internal/ceph/tool"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/testing/cephtest"
	"github.com/castellan-storage/castellan/internal/testing/rgwtest"
	"github.com/castellan-storage/castellan/test/lib/plugintest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// zoneSite is a Kubernetes cluster and a Ceph cluster with one zone of the realm "world".
type zoneSite struct {
	client.Client
	t      *testing.T
	plugin *plugin.Plugin
	ceph   rgwtest.Cluster
	site   rgw.Site
	// failingCommand makes each radosgw-admin command that contains this text fail, unless it is "".
	failingCommand string
}

var (
	inRookCeph = plugin.Target{Namespace: "rook-ceph", Explicit: true}
	// firstKey is the realm's key at the start. exec looks for "canary" to detect a key on a command line.
	firstKey = rgw.Key{Access: ceph.NewSecret("canary-access"), Secret: ceph.NewSecret("canary-secret")}
)

// labelled returns the metadata of an object in rook-ceph with the label app.
func labelled(name, app string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: "rook-ceph", Name: name, Labels: map[string]string{"app": app}}
}

// newZoneSite returns a site with the Kubernetes objects and the pools of a zone, but no realm in Ceph yet. Its gateways are
// the Deployment "gateways" and the pod "gateway". The objects named "unrelated" belong to another zone.
func newZoneSite(t *testing.T, name string) *zoneSite {
	s := &zoneSite{t: t, site: rgw.Site{Realm: "world", Group: "eu", Zone: name}, ceph: rgwtest.Cluster{Cluster: cephtest.Healthy(t, 3, 1), T: t, Salt: "-" + name}}
	pools, data := cephv1.PoolNames(name)
	for _, pool := range append(pools, data, rgw.RootPool) {
		must(s.ceph.Mon(t.Context(), ceph.Cmd("osd pool create", "pool", pool, "pg_num", 1, "yes_i_really_mean_it", true)))
	}

	gateway := func(zone string) corev1.PodSpec {
		return corev1.PodSpec{Containers: []corev1.Container{{Args: []string{"--rgw-zone=" + zone}}}}
	}
	store := func(name, zone string) *cephv1.CephObjectStore {
		s := &cephv1.CephObjectStore{ObjectMeta: labelled(name, "")}
		s.Finalizers = []string{"example.com/blocked"} // a deleted store stays, as it does while the operator delays its deletion
		s.Spec.Zone.Name = zone
		return s
	}

	scheme := runtime.NewScheme()
	must(0, errors.Join(clientgoscheme.AddToScheme(scheme), cephv1.AddToScheme(scheme)))
	secret := &corev1.Secret{ObjectMeta: labelled("world-keys", ""), Data: rgw.RealmKeys{Key: firstKey}.Data()}
	secret.Data["ca.crt"] = []byte(name) // a rotation must leave other keys of the Secret alone

	s.Client = fake.NewClientBuilder().WithScheme(scheme).WithObjects(secret, &cephv1.CephCluster{ObjectMeta: labelled("c", "")},
		&cephv1.CephObjectZoneGroup{ObjectMeta: labelled("eu", ""), Spec: cephv1.ObjectZoneGroupSpec{Realm: "world"}},
		&cephv1.CephObjectZone{ObjectMeta: labelled(name, ""), Spec: cephv1.ObjectZoneSpec{ZoneGroup: "eu"}},
		store(name, name), store("unrelated", "other"),
		&corev1.Pod{ObjectMeta: labelled("operator", plugin.OperatorName), Status: corev1.PodStatus{Phase: corev1.PodRunning}},
		&corev1.Pod{ObjectMeta: labelled("gateway", "rook-ceph-rgw"), Spec: gateway(name)},
		&corev1.Pod{ObjectMeta: labelled("unrelated", "rook-ceph-rgw"), Spec: gateway("other")},
		&appsv1.Deployment{ObjectMeta: labelled("gateways", "rook-ceph-rgw"), Spec: appsv1.DeploymentSpec{Template: corev1.PodTemplateSpec{Spec: gateway(name)}}},
	).Build()
	s.plugin = &plugin.Plugin{Client: s, Exec: s.exec, Out: io.Discard, Now: time.Now, PollInterval: time.Millisecond}
	return s
}

// exec plays the operator's pod: it runs "castellan plugin tool NAMESPACE PROGRAM ARGS..." against the fake Ceph.
func (s *zoneSite) exec(ctx context.Context, _ *corev1.Pod, _ string, command []string, streams plugin.Streams) error {
	call := tool.Call{Program: command[4], Args: command[5:]}
	if strings.Contains(call.String(), "canary") || strings.Contains(call.String(), tool.InputPath) {
		s.t.Errorf("the command is %s, want neither a key nor the path of an input file in it", call)
	}

	fails := s.failingCommand != "" && strings.Contains(call.String(), s.failingCommand)
	if ctx.Err() != nil || fails {
		return errors.New("connection lost")
	}

	call.Input = ceph.NewSecret(string(must(io.ReadAll(streams.In))))
	out, err := s.ceph.Run(ctx, call)
	must(streams.Out.Write(out.Stdout))
	if err != nil {
		must(fmt.Fprint(streams.Err, err))
		if exit, ok := errors.AsType[*tool.ExitError](err); ok {
			return plugin.ExitCode(exit.Code)
		}
		return plugin.ExitCode(-1)
	}
	return nil
}

func (s *zoneSite) run(commands ...rgw.Command) {
	for _, c := range commands {
		must(0, c.Do(s.t.Context(), s.ceph))
	}
}

func (s *zoneSite) state() rgw.State { return must(s.site.Read(s.t.Context(), rgw.Tool(s.ceph))) }

// pull gives the site the current period of another one.
func (s *zoneSite) pull(from *zoneSite) {
	s.run(s.site.Pull(func(context.Context, string, string, []byte) ([]byte, error) {
		return []byte(from.state().Period.JSON()), nil
	}))
}

func (s *zoneSite) zone() *cephv1.CephObjectZone {
	z := &cephv1.CephObjectZone{}
	return must(z, s.Get(s.t.Context(), client.ObjectKey{Namespace: "rook-ceph", Name: s.site.Zone}, z))
}

// report replaces the conditions of the CephObjectZone with this one.
func (s *zoneSite) report(kind cephv1.ConditionType, status corev1.ConditionStatus, reason cephv1.ConditionReason, message string) {
	z := s.zone()
	z.Status = &cephv1.Status{Conditions: []cephv1.Condition{{Type: kind, Status: status, Reason: reason, Message: message}}}
	must(0, s.Update(s.t.Context(), z))
}

func (s *zoneSite) secret() map[string][]byte {
	var secret corev1.Secret
	must(0, s.Get(s.t.Context(), client.ObjectKey{Namespace: "rook-ceph", Name: "world-keys"}, &secret))
	return secret.Data
}

func (s *zoneSite) stopGateways() {
	must(0, client.IgnoreNotFound(s.Delete(s.t.Context(), &appsv1.Deployment{ObjectMeta: labelled("gateways", "")})))
	must(0, client.IgnoreNotFound(s.Delete(s.t.Context(), &corev1.Pod{ObjectMeta: labelled("gateway", "")})))
}

// These are the values of rgwtest.MetadataSync.State.
const (
	fullSync        = 0
	incrementalSync = 1
)

// realm is the master zone west and the secondary east, which has caught up.
type realm struct{ west, east *zoneSite }

func newRealm(t *testing.T) realm {
	west, east := newZoneSite(t, "west"), newZoneSite(t, "east")
	west.run(
		west.site.Command("realm create"),
		west.site.Command("zonegroup create", "--master"),
		west.site.Command("zone create", "--master", "--endpoints=http://west"),
		west.site.Command("period update", "--commit"),
		west.site.PutSystemUser(firstKey),
	)

	// east joins the realm, whose current period is then "period-2".
	east.pull(west)
	east.run(east.site.Command("zone create", "--endpoints=http://east"))
	zone := west.state().Zone
	zone["system_key"] = firstKey.Document()
	west.run(west.site.Set("zone", zone), west.site.Set("zonegroup", east.state().Group), west.site.Command("period update", "--commit"))
	east.pull(west)

	// The master's metadata log ends at the marker 5, and east has applied all of it.
	west.ceph.SetMetadataLog(west.site, "5")
	east.ceph.SetMetadataSync(east.site, rgwtest.MetadataSync{Period: "period-2", RealmEpoch: 2, State: incrementalSync, Marker: "5", MarkerEpoch: 2})
	east.report(names.ConditionSynced, corev1.ConditionTrue, "", "lag under 1m")
	return realm{west, east}
}

// failover fails over to east, and returns the outcome and the error as text. It plays the operator of west: it calls stop when
// the plugin waits for the gateways to stop, and pulls the new period when the plugin waits for that. Any other wait is interrupted.
func (r realm) failover(t *testing.T, stop func()) string {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	r.east.plugin.Err = plugintest.OnWrite(func(line string) {
		switch {
		case strings.Contains(line, "operator to stop Deployment gateways, pod gateway\n") && r.west.zone().Annotations[names.StepDownAnnotation] == "period-2":
			stop()
		case strings.Contains(line, "west to get the new period from http://east"):
			r.west.pull(r.east)
		case strings.Contains(line, "waiting for"):
			cancel()
		}
	})
	return fmt.Sprint(Failover(ctx, r.east.plugin, inRookCeph, "east", r.west.plugin, inRookCeph))
}

// expectMaster checks that both zones agree on the master, and that no annotation of a failover is left.
func (r realm) expectMaster(t *testing.T, want string) {
	t.Helper()
	for _, s := range []*zoneSite{r.west, r.east} {
		if got := s.state().Master().Text("name"); got != want || len(s.zone().Annotations) > 0 {
			t.Errorf("%s has the master %s and annotations %v, want %s and none", s.site.Zone, got, s.zone().Annotations, want)
		}
	}
}

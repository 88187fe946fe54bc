package rollout

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"sync/atomic"
	"testing"
	"time"

	admissionv1 "k8s.io/api/admission/v1"
	registration "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/testing/envtestx"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

var server envtestx.Server

func TestMain(m *testing.M) { os.Exit(envtestx.Main(m, &server)) }

// mirrorWebhook moves the image of every Deployment to a registry mirror. If erratic, it picks
// another mirror on every call.
type mirrorWebhook struct {
	calls   atomic.Int64
	erratic atomic.Bool
}

func (h *mirrorWebhook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var review admissionv1.AdmissionReview
	var deployment appsv1.Deployment
	if json.NewDecoder(r.Body).Decode(&review) != nil || json.Unmarshal(review.Request.Object.Raw, &deployment) != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	mirror := h.calls.Add(1)
	if !h.erratic.Load() {
		mirror = 0
	}
	review.Response = &admissionv1.AdmissionResponse{
		UID: review.Request.UID, Allowed: true, PatchType: new(admissionv1.PatchTypeJSONPatch),
		Patch: fmt.Appendf(nil, `[{"op":"replace","path":"/spec/template/spec/containers/0/image","value":"mirror%d/%s"}]`, mirror, path.Base(daemonContainer(&deployment).Image)),
	}
	_ = json.NewEncoder(w).Encode(review)
}

// installWebhook registers a mirrorWebhook for the world's namespace, and waits until the API server calls it.
func installWebhook(w *world) *mirrorWebhook {
	hook := &mirrorWebhook{}
	srv := httptest.NewTLSServer(hook)
	w.t.Cleanup(srv.Close)
	must(w.t, w.api.Create(w.t.Context(), &registration.MutatingWebhookConfiguration{
		Name: w.Cluster.Namespace,
		Webhooks: []registration.MutatingWebhook{{
			Name: "mirror.example.com", SideEffects: new(registration.SideEffectClassNone), AdmissionReviewVersions: []string{"v1"},
			NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"kubernetes.io/metadata.name": w.Cluster.Namespace}},
			ClientConfig:      registration.WebhookClientConfig{URL: &srv.URL, CABundle: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: srv.Certificate().Raw})},
			Rules: []registration.RuleWithOperations{{
				Operations: []registration.OperationType{registration.Create, registration.Update},
				APIGroups:  []string{"apps"}, APIVersions: []string{"v1"}, Resources: []string{"deployments"},
			}},
		}},
	}))
	must(w.t, wait.PollUntilContextTimeout(w.t.Context(), 50*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		err := w.api.Create(ctx, w.desired("probe"), client.DryRunAll)
		return hook.calls.Load() > 0, err
	}))
	return hook
}

// A mutating webhook changes every template that is written. The restarts that this causes must go batch by batch, and end.
func TestAdmissionWebhook(t *testing.T) {
	testlevel.Integration(t)
	w := worldOn(t, server.Client(t, scheme.Scheme), server.Namespace(t), names.OSD, sixOSDs)
	setVersionLabel := func(version string) { w.customize = func(d *appsv1.Deployment) { d.Labels["rook-version"] = version } }
	setVersionLabel("one")
	w.expect("", "")

	// The webhook is newer than the Deployments, so even a label change restarts them.
	hook := installWebhook(w)
	w.expect("", "")
	setVersionLabel("two")
	w.expect(byDomain, "")

	calls := hook.calls.Load()
	w.expect("", "")
	if hook.calls.Load() != calls {
		t.Error("the webhook is called in steady state")
	}

	// Now that all templates have passed the webhook, a label change restarts nothing, and a new image rolls out as usual.
	setVersionLabel("three")
	w.expect("", "")
	w.setImage("v2")
	w.expect(byDomain, "")

	// Even a webhook that never gives the same answer causes only one restart per daemon.
	hook.erratic.Store(true)
	w.setImage("v3")
	w.expect(byDomain, "")
}

package osd

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/osd/spec"
)

var now = time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)

func ago(d time.Duration) metav1.Time { return metav1.NewTime(now.Add(-d)) }

// deployment returns osd.5's Deployment with the given annotation key-value pairs.
func deployment(pairs ...string) *appsv1.Deployment {
	d := &appsv1.Deployment{
		Name: spec.Name(5), Namespace: "rook-ceph", Labels: map[string]string{"app": spec.App, names.OSDIDLabel: "5"}, Annotations: map[string]string{}}
	for i := 0; i < len(pairs); i += 2 {
		d.Annotations[pairs[i]] = pairs[i+1]
	}
	d.Status.AvailableReplicas = 1
	return d
}

func replacement(phase cephv1.OSDReplacementPhase) *cephv1.OSDReplacement {
	return &cephv1.OSDReplacement{ID: 5, Phase: phase}
}

const byID = "/dev/disk/by-id/wwn-0x5000c500a1b2c3d4"

// These are the annotations of a replacement as it advances, as key-value pairs for deployment.
var (
	requested  = []string{names.ReplaceAnnotation, "yes-really-replace-osd-5"}
	inProgress = append(append([]string{}, requested...), names.ReplaceInProgressAnnotation, "true")
	destroyed  = append(append([]string{}, inProgress...), names.ReadyForSwapAnnotation, "true")
)

// rebuilt returns the Deployment of an OSD that was released to run on its new disk, and is not up yet.
func rebuilt(pairs ...string) *appsv1.Deployment {
	return deployment(append([]string{names.ReplacedAnnotation, "{}"}, pairs...)...)
}

// attempted returns the Deployment of a destroyed OSD for which a disk was tried. failure is "" while that attempt runs.
func attempted(failure string) *appsv1.Deployment {
	saved := `{"attempt":{"number":1,"failed":"` + failure + `"}}`
	return deployment(append([]string{names.ReplacementStateAnnotation, saved}, destroyed...)...)
}

// requestCase builds one request for osd.5, and says what is expected of it.
type requestCase struct {
	name  string
	build func(OSD) (Request, error)
	// deployment is that of the OSD, and phase that of its entry in the status, or "" if it has none.
	deployment *appsv1.Deployment
	phase      cephv1.OSDReplacementPhase

	wantSet    map[string]string
	wantRemove []string
	// wantErr is a part of the error, or "" if the request is valid.
	wantErr string
}

func (c requestCase) run(t *testing.T) {
	o := OSD{ID: 5, Deployment: c.deployment}
	if c.phase != "" {
		o.Replacement = replacement(c.phase)
	}

	r, err := c.build(o)
	if c.wantErr != "" {
		if err == nil || !strings.Contains(err.Error(), c.wantErr) {
			t.Fatalf("the error is %v, want one with %q", err, c.wantErr)
		}
		return
	}
	if err != nil {
		t.Fatal(err)
	}

	if !maps.Equal(c.wantSet, r.Set) {
		t.Errorf("the request sets %v, want %v", r.Set, c.wantSet)
	}
	if diff := cmp.Diff(c.wantRemove, r.Remove); diff != "" {
		t.Errorf("removed (-want +got):\n%s", diff)
	}
	if r.Message == "" {
		t.Error("no message for the user")
	}
}

// Each state of an OSD allows only some of the requests to replace, cancel and abandon.
func TestRequests(t *testing.T) {
	const (
		refused      = cephv1.OSDReplacementRefused
		draining     = cephv1.OSDReplacementDraining
		readyForSwap = cephv1.OSDReplacementReadyForSwap
		provisioning = cephv1.OSDReplacementProvisioning
		cancelling   = cephv1.OSDReplacementCancelling
		abandoning   = cephv1.OSDReplacementAbandoning
	)
	replaceRequest := map[string]string{names.ReplaceAnnotation: "yes-really-replace-osd-5"}
	abandonRequest := map[string]string{names.ReplaceAbandonAnnotation: "yes-really-purge-osd-5"}

	pausedByUser := deployment()
	pausedByUser.Labels[names.DoNotReconcileLabel] = "true"
	pausedByOperator := deployment(inProgress...)
	pausedByOperator.Labels[names.DoNotReconcileLabel] = "true"
	maintenanceCopy := deployment()
	maintenanceCopy.Name += "-maintenance"
	withdrawn := deployment(names.ReplaceInProgressAnnotation, "true")
	wronglyConfirmed := deployment(names.ReplaceAnnotation, "yes")

	for _, c := range []requestCase{
		{name: "replace", build: replace(""), deployment: deployment(), wantSet: replaceRequest},
		{
			name: "replace by a disk", build: replace(byID), deployment: deployment(),
			wantSet: map[string]string{names.ReplaceAnnotation: "yes-really-replace-osd-5", names.ReplaceWithAnnotation: byID},
		},
		{name: "replace again", build: replace(""), deployment: pausedByOperator, phase: draining},
		{
			name: "name the disk later", build: replace(byID), deployment: deployment(destroyed...), phase: readyForSwap,
			wantSet: map[string]string{names.ReplaceWithAnnotation: byID},
		},
		{name: "a wrong confirmation is put right", build: replace(""), deployment: wronglyConfirmed, wantSet: replaceRequest},
		{name: "a name that can change", build: replace("/dev/sdb"), deployment: deployment(), wantErr: "by-id"},
		{name: "a path elsewhere", build: replace("/dev/disk/../../etc/passwd"), deployment: deployment(), wantErr: "below /dev"},
		{name: "a relative path", build: replace("sdb"), deployment: deployment(), wantErr: "below /dev"},
		{name: "paused by the user", build: replace(""), deployment: pausedByUser, wantErr: "label deployment rook-ceph-osd-5 ceph.rook.io/do-not-reconcile-"},
		{name: "being cancelled", build: replace(""), deployment: withdrawn, phase: cancelling, wantErr: "cancelled"},
		{name: "being abandoned", build: replace(""), deployment: deployment(destroyed...), phase: abandoning, wantErr: "being abandoned"},
		{name: "another Deployment", build: replace(""), deployment: maintenanceCopy, wantErr: "not an OSD Deployment"},

		{name: "cancel", build: RequestCancel, deployment: deployment(inProgress...), phase: draining, wantRemove: []string{names.ReplaceAnnotation}},
		{
			name: "cancel with a disk", build: RequestCancel, deployment: deployment(append(requested, names.ReplaceWithAnnotation, byID)...),
			wantRemove: []string{names.ReplaceAnnotation, names.ReplaceWithAnnotation},
		},
		{name: "cancel what was refused", build: RequestCancel, deployment: wronglyConfirmed, phase: refused, wantRemove: []string{names.ReplaceAnnotation}},
		{name: "cancel twice", build: RequestCancel, deployment: withdrawn, phase: cancelling},
		{name: "cancel nothing", build: RequestCancel, deployment: deployment(), wantErr: "nothing to cancel"},
		{name: "cancel too late, by the annotation", build: RequestCancel, deployment: deployment(destroyed...), wantErr: "replace abandon 5"},
		{name: "cancel too late, by the status", build: RequestCancel, deployment: deployment(inProgress...), phase: provisioning, wantErr: "replace abandon 5"},

		{name: "abandon", build: RequestAbandon, deployment: deployment(destroyed...), phase: readyForSwap, wantSet: abandonRequest},
		{name: "abandon twice", build: RequestAbandon, deployment: deployment(append(destroyed, names.ReplaceAbandonAnnotation, "yes-really-purge-osd-5")...)},
		{name: "abandon a running OSD", build: RequestAbandon, deployment: deployment(), wantErr: "not being replaced"},
		{name: "abandon before it is destroyed", build: RequestAbandon, deployment: deployment(inProgress...), phase: draining, wantErr: "replace cancel 5"},
		{name: "abandon after a disk has failed", build: RequestAbandon, deployment: attempted("mkfs failed"), phase: provisioning, wantSet: abandonRequest},
		{name: "abandon while another disk is prepared", build: RequestAbandon, deployment: attempted(""), phase: provisioning, wantErr: "being prepared"},
		{name: "abandon while a disk is prepared", build: RequestAbandon, deployment: deployment(destroyed...), phase: provisioning, wantErr: "being prepared"},

		// The OSD is rebuilt on its new disk, but has not come up.
		{name: "replace a rebuilt OSD", build: replace(""), deployment: rebuilt(), phase: provisioning, wantSet: replaceRequest},
		{
			name: "replace the metadata device of a rebuilt OSD", build: replaceMetadata(spec.NoConsent), deployment: rebuilt(), phase: provisioning,
			wantSet: map[string]string{names.ReplaceMetadataDeviceAnnotation: spec.MetadataConfirmation(5)},
		},
		{
			name: "cancel the new request of a rebuilt OSD", build: RequestCancel, deployment: rebuilt(requested...), phase: provisioning,
			wantRemove: []string{names.ReplaceAnnotation},
		},
		{name: "cancel for a rebuilt OSD", build: RequestCancel, deployment: rebuilt(), phase: provisioning, wantErr: "nothing to cancel"},
		{name: "abandon a rebuilt OSD", build: RequestAbandon, deployment: rebuilt(), phase: provisioning, wantErr: "request its replacement again"},
		{
			name: "abandon a rebuilt OSD that has a new request", build: RequestAbandon, deployment: rebuilt(requested...), phase: provisioning,
			wantErr: "request its replacement again",
		},
	} {
		t.Run(c.name, c.run)
	}
}

// replaceMetadata returns the builder of a request to replace a metadata device.
func replaceMetadata(consent spec.Consent) func(OSD) (Request, error) {
	return func(o OSD) (Request, error) { return RequestMetadata(o, "", consent) }
}

// A request to replace the metadata device can be repeated with a consent, and excludes one to replace the data disk.
func TestMetadataDevice(t *testing.T) {
	// The operator has accepted the replacement of the metadata device of osd.4 and osd.5.
	const saved = `{"uuid":"u5","node":"n","record":{"id":5,"uuid":"u5"},"set":{"kind":"metadata","members":[{"id":4,"uuid":"u4"},{"id":5,"uuid":"u5"}]}}`
	withdrawn := []string{names.ReplacementStateAnnotation, saved, names.ReplaceInProgressAnnotation, "true"}
	underway := append(slices.Clone(withdrawn), names.ReplaceMetadataDeviceAnnotation, spec.MetadataConfirmation(5))

	for _, c := range []requestCase{
		{
			name: "new", build: replaceMetadata(spec.NoConsent), deployment: deployment(),
			wantSet: map[string]string{names.ReplaceMetadataDeviceAnnotation: "yes-really-replace-metadata-of-osd-5"},
		},
		{
			name: "new, with loss", build: replaceMetadata(spec.AcceptLoss), deployment: deployment(),
			wantSet: map[string]string{names.ReplaceMetadataDeviceAnnotation: "yes-really-replace-metadata-of-osd-5-accept-data-on-it-is-lost"},
		},
		{
			name: "loss afterwards", build: replaceMetadata(spec.AcceptLoss), deployment: deployment(underway...),
			wantSet: map[string]string{names.ReplaceMetadataDeviceAnnotation: spec.AcceptLoss.Added(spec.MetadataConfirmation(5))},
		},
		{name: "again", build: replaceMetadata(spec.NoConsent), deployment: deployment(underway...)},
		{
			name: "while its disk is replaced", build: replaceMetadata(spec.NoConsent), deployment: deployment(names.ReplaceAnnotation, spec.Confirmation(5)),
			wantErr: "on its own",
		},
		{
			name: "its disk, while its metadata device is replaced", build: replace(""), deployment: deployment(underway...),
			wantErr: "metadata device of osd.5 is being replaced",
		},
		{
			name: "its disk, while that is being cancelled", build: replace(""), deployment: deployment(withdrawn...),
			wantErr: "metadata device of osd.5 is being replaced",
		},
		{name: "cancel", build: RequestCancel, deployment: deployment(underway...), wantRemove: []string{names.ReplaceMetadataDeviceAnnotation}},
	} {
		t.Run(c.name, c.run)
	}
}

// Once a replacement is accepted, an OSD that was rebuilt on a device of the same serial is not requested again.
func TestAcceptedMembersDecide(t *testing.T) {
	onSharedDevice := func(id int, uuid string, pairs ...string) *appsv1.Deployment {
		record := fmt.Sprintf(`{"id":%d,"uuid":%q,"data":{"serial":"HDD%[1]d"},"db":{"serial":"FAST"}}`, id, uuid)
		return deployment(append(pairs, names.OSDRecordAnnotation, record)...)
	}
	const saved = `{"set":{"kind":"metadata","members":[{"id":5,"uuid":"u5"},{"id":6,"uuid":"u6"}]}}`
	notAccepted := OSD{Deployment: onSharedDevice(5, "u5")}
	accepted := OSD{Deployment: onSharedDevice(5, "u5", names.ReplacementStateAnnotation, saved)}
	oldOSD6 := onSharedDevice(6, "u6")
	rebuiltOSD6 := onSharedDevice(6, "new")

	if !notAccepted.sharesMetadataDevice(rebuiltOSD6) {
		t.Error("before the acceptance, an OSD on the device is left out, want the serial to decide")
	}
	if !accepted.sharesMetadataDevice(oldOSD6) {
		t.Error("after the acceptance, a member is left out")
	}
	if accepted.sharesMetadataDevice(rebuiltOSD6) {
		t.Error("after the acceptance, a rebuilt OSD is included, want only the members")
	}
}

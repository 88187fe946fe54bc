package osd

import (
	"fmt"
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
	d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{
		Name: spec.Name(5), Namespace: "rook-ceph", Labels: map[string]string{"app": spec.App, names.OSDIDLabel: "5"}, Annotations: map[string]string{},
	}}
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

var (
	asked      = []string{names.ReplaceAnnotation, "yes-really-replace-osd-5"}
	inProgress = append(append([]string{}, asked...), names.ReplaceInProgressAnnotation, "true")
	ready      = append(append([]string{}, inProgress...), names.ReadyForSwapAnnotation, "true")
)

// rebuilt returns an OSD's Deployment after handover.
func rebuilt(pairs ...string) *appsv1.Deployment {
	return deployment(append([]string{names.ReplacedAnnotation, "{}"}, pairs...)...)
}

// attempted is the Deployment of a destroyed OSD for which a disk was tried.
func attempted(failed string) *appsv1.Deployment {
	saved := `{"attempt":{"number":1,"failed":"` + failed + `"}}`
	return deployment(append([]string{names.ReplacementStateAnnotation, saved}, ready...)...)
}

func TestRequests(t *testing.T) {
	replace := func(with string) func(OSD) (Request, error) {
		return func(o OSD) (Request, error) { return RequestReplace(o, with, spec.NoConsent) }
	}
	fenced := deployment()
	fenced.Labels[names.DoNotReconcileLabel] = "true"
	clone := deployment()
	clone.Name += "-maintenance"
	fencedByUs := deployment(inProgress...)
	fencedByUs.Labels[names.DoNotReconcileLabel] = "true"
	for _, c := range []struct {
		name  string
		ask   func(OSD) (Request, error)
		osd   OSD
		set   map[string]string
		gone  []string
		error string
	}{
		{"replace", replace(""), OSD{Deployment: deployment()}, map[string]string{names.ReplaceAnnotation: "yes-really-replace-osd-5"}, nil, ""},
		{"replace by a disk", replace(byID), OSD{Deployment: deployment()},
			map[string]string{names.ReplaceAnnotation: "yes-really-replace-osd-5", names.ReplaceWithAnnotation: byID}, nil, ""},
		{"replace again", replace(""), OSD{Deployment: fencedByUs, Replacement: replacement(cephv1.OSDReplacementDraining)}, map[string]string{}, nil, ""},
		{"name the disk later", replace(byID), OSD{Deployment: deployment(ready...), Replacement: replacement(cephv1.OSDReplacementReadyForSwap)},
			map[string]string{names.ReplaceWithAnnotation: byID}, nil, ""},
		{"a wrong confirmation is put right", replace(""), OSD{Deployment: deployment(names.ReplaceAnnotation, "yes")},
			map[string]string{names.ReplaceAnnotation: "yes-really-replace-osd-5"}, nil, ""},
		{"a name that can change", replace("/dev/sdb"), OSD{Deployment: deployment()}, nil, nil, "by-id"},
		{"a path elsewhere", replace("/dev/disk/../../etc/passwd"), OSD{Deployment: deployment()}, nil, nil, "below /dev"},
		{"a relative path", replace("sdb"), OSD{Deployment: deployment()}, nil, nil, "below /dev"},
		{"fenced by an administrator", replace(""), OSD{Deployment: fenced}, nil, nil, "label deployment rook-ceph-osd-5 ceph.rook.io/do-not-reconcile-"},
		{"being cancelled", replace(""),
			OSD{Deployment: deployment(names.ReplaceInProgressAnnotation, "true"), Replacement: replacement(cephv1.OSDReplacementCancelling)}, nil, nil,
			"cancelled"},
		{"being abandoned", replace(""), OSD{Deployment: deployment(ready...), Replacement: replacement(cephv1.OSDReplacementAbandoning)},
			nil, nil, "being abandoned"},
		{"another Deployment", replace(""), OSD{Deployment: clone}, nil, nil, "not an OSD Deployment"},

		{"cancel", RequestCancel, OSD{Deployment: deployment(inProgress...), Replacement: replacement(cephv1.OSDReplacementDraining)},
			nil, []string{names.ReplaceAnnotation}, ""},
		{"cancel with a disk", RequestCancel, OSD{Deployment: deployment(append(asked, names.ReplaceWithAnnotation, byID)...)},
			nil, []string{names.ReplaceAnnotation, names.ReplaceWithAnnotation}, ""},
		{"cancel what was refused", RequestCancel,
			OSD{Deployment: deployment(names.ReplaceAnnotation, "yes"), Replacement: replacement(cephv1.OSDReplacementRefused)}, nil,
			[]string{names.ReplaceAnnotation}, ""},
		{"cancel twice", RequestCancel,
			OSD{Deployment: deployment(names.ReplaceInProgressAnnotation, "true"), Replacement: replacement(cephv1.OSDReplacementCancelling)}, nil, nil, ""},
		{"cancel nothing", RequestCancel, OSD{Deployment: deployment()}, nil, nil, "nothing to cancel"},
		{"cancel too late, by the mark", RequestCancel, OSD{Deployment: deployment(ready...)}, nil, nil, "replace abandon 5"},
		{"cancel too late, by the status", RequestCancel,
			OSD{Deployment: deployment(inProgress...), Replacement: replacement(cephv1.OSDReplacementProvisioning)}, nil, nil, "replace abandon 5"},

		{"abandon", RequestAbandon, OSD{Deployment: deployment(ready...), Replacement: replacement(cephv1.OSDReplacementReadyForSwap)},
			map[string]string{names.ReplaceAbandonAnnotation: "yes-really-purge-osd-5"}, nil, ""},
		{"abandon twice", RequestAbandon, OSD{Deployment: deployment(append(ready, names.ReplaceAbandonAnnotation, "yes-really-purge-osd-5")...)},
			nil, nil, ""},
		{"abandon what runs", RequestAbandon, OSD{Deployment: deployment()}, nil, nil, "not being replaced"},
		{"abandon before the end", RequestAbandon, OSD{Deployment: deployment(inProgress...), Replacement: replacement(cephv1.OSDReplacementDraining)},
			nil, nil, "replace cancel 5"},
		{"replace an OSD that does not come up on its new disk", replace(""),
			OSD{Deployment: rebuilt(), Replacement: replacement(cephv1.OSDReplacementProvisioning)},
			map[string]string{names.ReplaceAnnotation: "yes-really-replace-osd-5"}, nil, ""},
		{"the same by its metadata device", func(o OSD) (Request, error) { return RequestMetadata(o, "", spec.NoConsent) },
			OSD{Deployment: rebuilt(), Replacement: replacement(cephv1.OSDReplacementProvisioning)},
			map[string]string{names.ReplaceMetadataDeviceAnnotation: spec.MetadataConfirmation(5)}, nil, ""},
		{"take that request back at once", RequestCancel, OSD{Deployment: rebuilt(asked...), Replacement: replacement(cephv1.OSDReplacementProvisioning)},
			nil, []string{names.ReplaceAnnotation}, ""},
		{"cancel what starts", RequestCancel, OSD{Deployment: rebuilt(), Replacement: replacement(cephv1.OSDReplacementProvisioning)},
			nil, nil, "nothing to cancel"},
		{"abandon what starts", RequestAbandon, OSD{Deployment: rebuilt(), Replacement: replacement(cephv1.OSDReplacementProvisioning)},
			nil, nil, "request its replacement again"},
		{"abandon what starts and was asked for again", RequestAbandon,
			OSD{Deployment: rebuilt(asked...), Replacement: replacement(cephv1.OSDReplacementProvisioning)}, nil, nil, "request its replacement again"},
		{"abandon after a disk has failed", RequestAbandon,
			OSD{Deployment: attempted("mkfs failed"), Replacement: replacement(cephv1.OSDReplacementProvisioning)},
			map[string]string{names.ReplaceAbandonAnnotation: "yes-really-purge-osd-5"}, nil, ""},
		{"abandon while another disk is prepared", RequestAbandon, OSD{Deployment: attempted(""), Replacement: replacement(cephv1.OSDReplacementProvisioning)},
			nil, nil, "being prepared"},
		{"abandon while a disk is prepared", RequestAbandon, OSD{Deployment: deployment(ready...), Replacement: replacement(cephv1.OSDReplacementProvisioning)},
			nil, nil, "being prepared"},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.osd.ID = 5
			r, err := c.ask(c.osd)
			if c.error != "" {
				if err == nil || !strings.Contains(err.Error(), c.error) {
					t.Fatalf("the error %v is without %q", err, c.error)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(c.set, r.Set); diff != "" && len(c.set)+len(r.Set) > 0 {
				t.Errorf("set (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(c.gone, r.Remove); diff != "" {
				t.Errorf("removed (-want +got):\n%s", diff)
			}
			if r.Message == "" {
				t.Error("no message for the user")
			}
		})
	}
}

func TestMetadataDevice(t *testing.T) {
	saved := `{"uuid":"u5","node":"n","record":{"id":5,"uuid":"u5"},"set":{"kind":"metadata","members":[{"id":4,"uuid":"u4"},{"id":5,"uuid":"u5"}]}}`
	withdrawn := []string{names.ReplacementStateAnnotation, saved, names.ReplaceInProgressAnnotation, "true"}
	member := append(slices.Clone(withdrawn), names.ReplaceMetadataDeviceAnnotation, spec.MetadataConfirmation(5))
	ask := func(loss bool) func(OSD) (Request, error) {
		return func(o OSD) (Request, error) {
			return RequestMetadata(o, "", map[bool]spec.Consent{true: spec.AcceptLoss}[loss])
		}
	}
	plain := func(o OSD) (Request, error) { return RequestReplace(o, "", spec.NoConsent) }
	for _, c := range []struct {
		name  string
		pairs []string
		ask   func(OSD) (Request, error)
		set   map[string]string
		gone  []string
		fails string
	}{
		{"new", nil, ask(false), map[string]string{names.ReplaceMetadataDeviceAnnotation: "yes-really-replace-metadata-of-osd-5"}, nil, ""},
		{"new, with loss", nil, ask(true),
			map[string]string{names.ReplaceMetadataDeviceAnnotation: "yes-really-replace-metadata-of-osd-5-accept-data-on-it-is-lost"}, nil, ""},
		{"loss afterwards", member, ask(true), map[string]string{names.ReplaceMetadataDeviceAnnotation: spec.AcceptLoss.Added(spec.MetadataConfirmation(5))}, nil, ""},
		{"again", member, ask(false), nil, nil, ""},
		{"while its disk is replaced", []string{names.ReplaceAnnotation, spec.Confirmation(5)}, ask(false), nil, nil, "on its own"},
		{"its disk, while its metadata device is replaced", member, plain, nil, nil, "metadata device of osd.5 is being replaced"},
		{"its disk, while that is being cancelled", withdrawn, plain, nil, nil, "metadata device of osd.5 is being replaced"},
		{"cancel", member, RequestCancel, nil, []string{names.ReplaceMetadataDeviceAnnotation}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			r, err := c.ask(OSD{ID: 5, Deployment: deployment(c.pairs...)})
			if c.fails != "" {
				if err == nil || !strings.Contains(err.Error(), c.fails) {
					t.Fatalf("%+v, %v", r, err)
				}
				return
			}
			if len(r.Set) == 0 {
				r.Set = nil
			}
			if diff := cmp.Diff(c.set, r.Set); err != nil || diff != "" || !slices.Equal(r.Remove, c.gone) || r.Message == "" {
				t.Errorf("%v, remove %v, %q\n%s", err, r.Remove, r.Message, diff)
			}
		})
	}
}

// Once a replacement is accepted, an OSD that was rebuilt on a device of the same serial is not requested again.
func TestAcceptedMembersDecide(t *testing.T) {
	on := func(id int, uuid string, pairs ...string) *appsv1.Deployment {
		record := fmt.Sprintf(`{"id":%d,"uuid":%q,"data":{"serial":"HDD%[1]d"},"db":{"serial":"FAST"}}`, id, uuid)
		return deployment(append(pairs, names.OSDRecordAnnotation, record)...)
	}
	const saved = `{"set":{"kind":"metadata","members":[{"id":5,"uuid":"u5"},{"id":6,"uuid":"u6"}]}}`
	fresh, accepted := OSD{Deployment: on(5, "u5")}, OSD{Deployment: on(5, "u5", names.ReplacementStateAnnotation, saved)}
	if !fresh.sharesMetadataDevice(on(6, "new")) || !accepted.sharesMetadataDevice(on(6, "u6")) {
		t.Error("an OSD on the device is left out")
	}
	if accepted.sharesMetadataDevice(on(6, "new")) {
		t.Error("a rebuilt OSD is included")
	}
}

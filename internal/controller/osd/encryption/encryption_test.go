package encryption

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kms"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/osdkey"
	"github.com/castellan-storage/castellan/internal/osd/spec"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

var providers = []string{kms.Secrets, kms.Vault, kms.KMIP}

func create(w *world) { w.addPVC("0") }

// idle lets two minutes pass.
func idle(*world) {}

func osd0() *appsv1.Deployment { return &appsv1.Deployment{ObjectMeta: meta(spec.Name(0))} }

func pvc0() *corev1.PersistentVolumeClaim {
	return &corev1.PersistentVolumeClaim{ObjectMeta: meta("0")}
}

// settled checks that pods get the newest key. A KMS also still has the first one, where Rook would look for it.
func settled(w *world) {
	w.t.Helper()
	w.expect(kit.ReasonSucceeded, "")
	s := w.secret("0")
	w.want(s.Labels[names.KeyStateLabel] == osdkey.Ready && s.Labels[names.OSDIDLabel] == "0" && len(s.Finalizers) == 1 && len(s.OwnerReferences) == 0, "%+v", s.ObjectMeta)
	held := string(s.Data[osdkey.KeyField])
	if s.Labels[names.KMSLabel] == kms.Secrets {
		w.want(held == w.volumes["0"] && len(s.Data) == 2, "the Secret holds %s", s.Data)
		return
	}
	first := w.keys[0]
	w.want(first.value == w.first["0"] && (held != "" || first.name == "0"), "the KMS holds %v, want the first key in its place", w.keys)
	newest := w.keys[len(w.keys)-1]
	w.want(newest.value == w.volumes["0"] && newest.id == held, "the KMS holds %v and the Secret %q, want the newest key", w.keys, held)
	key, err := w.fetch("0", wire.CurrentKey)
	w.want(key == newest.value, "a pod does not get the newest key: %v", err)
}

func rotated(w *world) {
	w.t.Helper()
	settled(w)
	w.want(w.volumes["0"] != w.first["0"], "the key was not rotated")
}

func lifecycle(provider string) kittest.Scenario {
	return scenario(provider, create, func(w *world) {
		settled(w)
		w.rotateSoon()
	}, func(w *world) {
		rotated(w)
		w.discard("0", false) // the Deployment alone keeps the key
	}, func(w *world) {
		delete(w.volumes, "0")
		w.remove(osd0())
	}, func(w *world) {
		w.want(len(w.store.All()) == 2, "left: %v, want only the cluster and its credential", w.store.All())
		w.want(provider == kms.Secrets || len(w.keys) == 2, "the KMS holds %v, want both keys", w.keys)
	})
}

func TestLifecycle(t *testing.T) {
	for _, provider := range providers {
		t.Run(provider, func(t *testing.T) { t.Log(kittest.Run(t, lifecycle(provider)).Runs, "crashes") })
	}
}

func TestStaleCache(t *testing.T) {
	for _, seed := range kittest.Seeds(t, 6) {
		s := lifecycle(providers[seed%3])
		fresh := s.World
		s.World = func(t testing.TB) *kittest.World {
			w := fresh(t)
			w.Cache = w.Data.(*world).store.Cache(uint64(seed), 4)
			w.Env.Client, w.KeyReader = w.Cache.Client(), w.Env.Live
			return w
		}
		if res, err := kittest.Play(t, s, 0, kittest.Before); err != nil {
			t.Fatal(seed, err, res.Trace())
		}
	}
}

func TestKeysOutliveEverythingUnlessDiscarded(t *testing.T) {
	play(t, kms.Vault, create, func(w *world) { w.discard("0", true) }, func(w *world) {
		w.remove(osd0(), pvc0(), &cephv1.CephCluster{ObjectMeta: meta("c")}, &corev1.Secret{ObjectMeta: meta("credential")})
	}, func(w *world) {
		edit(w, osdkey.SecretName("0"), func(s *corev1.Secret) { s.Annotations[names.DiscardKeyAnnotation] = "yes" })
	}, func(w *world) {
		w.want(len(w.keys) == 1 && w.secret("0").Labels[names.KeyStateLabel] == osdkey.Orphaned, "%v", w.secret("0"))
		w.ok(w.c.Create(w.t.Context(), pvc0())) // without labels, as when it was preserved
		w.discard("0", true)
	}, func(w *world) {
		w.want(w.secret("0") != nil, "the key of an existing PVC was deleted")
		delete(w.volumes, "0")
		w.discard("0", false)
	}, func(w *world) {
		w.want(len(w.keys) == 1 && w.secret("0") == nil, "the KMS holds %v, want the key there and no Secret", w.keys)
	})
}

func TestKMSProblems(t *testing.T) {
	play(t, kms.Vault, func(w *world) {
		w.useKMS("aws")
		create(w)
	}, func(w *world) {
		w.expect(kit.ReasonInvalidSpec, "spec.security.kms.connectionDetails.KMS_PROVIDER")
		w.useKMS(kms.KMIP)
		w.down = true
	}, func(w *world) {
		w.expect(reasonUnavailable, "kmip:5696")
		w.want(len(w.volumes) == 0, "a volume was formatted")
		w.useKMS(kms.Vault)
		w.down = false
	}, func(w *world) {
		settled(w)
		w.validity = kms.Validity{From: w.now().Add(-24 * time.Hour), Until: w.now().Add(time.Hour)}
	}, func(w *world) {
		w.expect(reasonExpiring, "expires at")
		w.want(!w.blocked("0"), "a warning blocks restarts")
		w.token, w.validity = "second canary", kms.Validity{}
		w.rotateSoon()
	}, func(w *world) {
		w.expect(reasonUnavailable, "PVC 0: vault https://vault: the token has expired")
		w.want(w.blocked("0"), "the OSD may be restarted")
		edit(w, "credential", func(s *corev1.Secret) { s.Data = credential(w.token) })
	}, func(w *world) {
		rotated(w)
		edit(w, "credential", func(s *corev1.Secret) { s.Data = credential("typo") })
	}, func(w *world) {
		w.expect(reasonRefused, "expired")
		w.want(!w.blocked("0"), "the working token was replaced")
		w.schedule("TZ=")
	}, func(w *world) {
		w.expect(kit.ReasonInvalidSpec, "spec.security.keyRotation.schedule")
	})
}

func TestLostKeyIsNotRegenerated(t *testing.T) {
	var saved storedKey
	play(t, kms.Vault, create, func(w *world) {
		saved, w.keys, w.sabotaged = w.keys[0], nil, true
	}, func(w *world) {
		w.expect(reasonNotFound, "PVC 0")
		w.keys = append(w.keys, storedKey{saved.service, "0", "", "another key"})
	}, func(w *world) {
		w.expect(reasonRejected, "PVC 0")
		w.want(w.blocked("0"), "the OSD may be restarted")
		w.keys = []storedKey{saved}
		w.removeAndHold("0")
	}, func(w *world) {
		w.expect(reasonSecret, "finalizer")
		w.keys = nil
		edit(w, osdkey.SecretName("0"), func(s *corev1.Secret) { s.Finalizers = nil })
	}, func(w *world) {
		w.expect(reasonNotFound, "PVC 0")
		w.keys = append(w.keys, saved)
	}, settled)
}

func TestProviderChangeNeedsACopy(t *testing.T) {
	for provider, id := range map[string]string{kms.Vault: "", kms.KMIP: "17"} {
		play(t, kms.Secrets, create, func(w *world) { w.useKMS(provider) }, func(w *world) {
			w.expect(reasonRefused, "does not exist")
			w.keys = append(w.keys, storedKey{serviceOf(provider), "0", id, w.volumes["0"] + "\n"})
		}, func(w *world) {
			w.expect(reasonRefused, "not the one")
			w.keys[0].value = w.volumes["0"]
		}, func(w *world) {
			settled(w)
			w.useKMS(kms.Secrets)
		}, func(w *world) {
			w.expect(reasonRefused, "Kubernetes Secrets")
			w.want(!w.blocked("0") && w.secret("0").Labels[names.KMSLabel] == provider, "%v", w.secret("0").Labels)
		})
	}
}

func TestFailedRotationIsRetried(t *testing.T) {
	play(t, kms.Vault, create, func(w *world) {
		w.jobsFail = true
		w.rotateSoon()
	}, func(w *world) {
		w.expect(reasonRotation, "Job rook-ceph-osd-key-rotation-0-")
		w.jobsFail = false
		edit(w, "c", func(cl *cephv1.CephCluster) { cl.Spec.Security.KeyRotation.Enabled = false })
	}, idle, idle, rotated)
}

func TestManyKeys(t *testing.T) {
	const n = 8
	play(t, kms.Vault, func(w *world) {
		for i := range n {
			w.addPVC(strconv.Itoa(i))
		}
	}, (*world).rotateSoon, func(w *world) {
		all := slices.AppendSeq(slices.Collect(maps.Values(w.first)), maps.Values(w.volumes))
		slices.Sort(all)
		w.want(len(slices.Compact(all)) == 2*n && len(w.keys) == 2*n, "not every OSD has had two keys of its own")
		w.gets = 0
	}, func(w *world) {
		w.want(w.gets >= 4 && w.gets < 2*n, "%d reads in two idle minutes", w.gets)
		w.down = true
	}, func(w *world) {
		w.expect(reasonUnavailable, "PVC 0, 1, 2, 3, 4, 5, 6, 7: ")
	})
}

func TestAdoptFromRook(t *testing.T) {
	key := strings.Repeat("R", encodedKeySize)
	for provider, held := range map[string]string{kms.Secrets: key, kms.Vault: "", kms.KMIP: "17"} {
		t.Run(provider, func(t *testing.T) {
			kittest.Run(t, scenario(provider, func(w *world) {
				ctx := w.t.Context()
				w.addOSD("0", key, true)
				w.ok(w.c.Create(ctx, pvc0()))
				w.ok(w.c.Create(ctx, &batchv1.CronJob{ObjectMeta: meta("rook-ceph-osd-key-rotation-0")}))
				w.ok(w.c.Create(ctx, &batchv1.CronJob{ObjectMeta: meta("backup")}))
				if w.keys = []storedKey{{serviceOf(provider), "0", held, key}}; held != "" {
					s := &corev1.Secret{ObjectMeta: meta(osdkey.SecretName("0")), Data: map[string][]byte{"dmcrypt-key": []byte(held)}}
					s.Labels, w.keys[0].name = map[string]string{"pvc_name": "0"}, ""
					edit(w, "c", func(cl *cephv1.CephCluster) {
						s.OwnerReferences = []metav1.OwnerReference{{APIVersion: "ceph.rook.io/v1", Kind: "CephCluster", Name: "c", UID: cl.UID}}
					})
					w.ok(w.c.Create(ctx, s))
				}
				edit(w, "c", func(cl *cephv1.CephCluster) { cl.Spec.Mon.Count = 1 }) // Rook's objects are not watched
			}, settled, (*world).rotateSoon, func(w *world) {
				w.expect(reasonRotation, "Rook's pod")
				var crons batchv1.CronJobList
				w.ok(w.c.List(w.t.Context(), &crons))
				w.want(len(crons.Items) == 1 && crons.Items[0].Name == "backup", "CronJobs %v", crons.Items)
				w.want(w.volumes["0"] == key, "the key of an OSD with Rook's pod template was rotated")
				w.remove(osd0())
				w.addOSD("0", key, false)
			}, rotated))
		})
	}
}

func TestKeyStaysInTheSecretThatRookPodMounts(t *testing.T) {
	play(t, kms.Secrets, create, func(w *world) {
		w.remove(osd0())
		w.addOSD("0", w.volumes["0"], true)
		w.keys = []storedKey{{serviceOf(kms.Vault), "0", "", w.volumes["0"]}}
		w.useKMS(kms.Vault)
	}, func(w *world) {
		w.expect(reasonRefused, "Rook's pod")
		w.want(string(w.secret("0").Data[osdkey.KeyField]) == w.volumes["0"], "the key has left the Secret")
	})
}

func TestAdoptionUsesTheKeyThatRookPodUses(t *testing.T) {
	play(t, kms.Vault, func(w *world) {
		w.addOSD("0", "rotated in Vault", true)
		edit(w, spec.Name(0), func(d *appsv1.Deployment) { d.Spec.Template.Spec.InitContainers[0].Name = "encryption-kms-get-kek" })
		w.keys = []storedKey{{serviceOf(kms.Vault), "0", "", w.volumes["0"]}}
		w.restoreSecret("from before Vault")
		create(w)
		edit(w, "c", func(cl *cephv1.CephCluster) { cl.Spec.Mon.Count = 1 }) // Rook's objects are not watched
	}, func(w *world) {
		w.expect(kit.ReasonSucceeded, "")
		w.want(w.secret("0").Labels[names.KMSLabel] == kms.Vault, "%v", w.secret("0").Labels)
	})
}

func (w *world) restoreSecret(key string) {
	w.ok(w.c.Create(w.t.Context(), &corev1.Secret{ObjectMeta: meta(osdkey.SecretName("0")), Data: map[string][]byte{osdkey.KeyField: []byte(key)}}))
}

func TestVolumeRestoredBeforeItsKey(t *testing.T) {
	play(t, kms.Secrets, func(w *world) {
		create(w)
		edit(w, "0", func(c *corev1.PersistentVolumeClaim) { c.Spec.VolumeName = "restored" })
	}, func(w *world) {
		w.expect(reasonNotFound, "PVC 0")
		w.restoreSecret("from the backup")
	}, settled)
}

func TestStuckCronJobDelaysOnlyItsOwnKey(t *testing.T) {
	play(t, kms.Vault, func(w *world) {
		cron := &batchv1.CronJob{ObjectMeta: meta(spec.RotationApp + "-1")}
		cron.Finalizers = []string{"example.com/hold"}
		w.ok(w.c.Create(w.t.Context(), cron))
		w.addOSD("1", "stored by Rook", true)
		w.keys = []storedKey{{serviceOf(kms.Vault), "1", "", w.volumes["1"]}}
		w.addPVC("1")
		create(w)
		edit(w, "c", func(cl *cephv1.CephCluster) { cl.Spec.Mon.Count = 1 }) // Rook's objects are not watched
	}, func(w *world) {
		w.expect(kit.ReasonTerminating, spec.RotationApp+"-1")
		w.want(!w.blocked("0") && w.blocked("1"), "blocked: %t, %t", w.blocked("0"), w.blocked("1"))
	})
}

// removeAndHold deletes a key's Secret, which another finalizer keeps from being recreated.
func (w *world) removeAndHold(pvc string) {
	edit(w, osdkey.SecretName(pvc), func(s *corev1.Secret) { s.Finalizers = append(s.Finalizers, "example.com/hold") })
	w.remove(w.secret(pvc))
}

func TestDeletedSecretReturns(t *testing.T) {
	for _, provider := range []string{kms.Secrets, kms.KMIP} {
		kittest.Run(t, scenario(provider, create, func(w *world) { w.remove(w.secret("0")) }, func(w *world) {
			s := w.secret("0")
			w.want(s.DeletionTimestamp == nil && len(s.Finalizers) == 1 && s.Annotations[names.KeyOwnerAnnotation] == string(s.UID), "got %+v", s.ObjectMeta)
			w.expect(kit.ReasonSucceeded, "")
		}))
	}
}

func TestDeletedSecretIsNotRotated(t *testing.T) {
	play(t, kms.Secrets, create, func(w *world) {
		w.removeAndHold("0")
		w.rotateSoon()
	}, func(w *world) {
		w.want(w.volumes["0"] == w.first["0"], "the user's copy of the Secret no longer opens the volume")
	})
}

func TestKMSIsCheckedBeforeTheFirstKey(t *testing.T) {
	play(t, kms.Vault, func(w *world) { w.down = true }, func(w *world) {
		w.expect(reasonUnavailable, "https://vault")
		w.down = false
	}, func(w *world) { w.expect(kit.ReasonSucceeded, "") })
}

func TestSettingsThatOnlyTheOperatorCanUse(t *testing.T) {
	kittest.Run(t, scenario(kms.Secrets, create, func(w *world) {
		w.keys, w.operatorOnly = []storedKey{{serviceOf(kms.Vault), "0", "", w.volumes["0"]}}, serviceOf(kms.Vault)
		w.useKMS(kms.Vault)
	}, func(w *world) {
		key, err := w.fetch("0", wire.CurrentKey)
		w.want(key == w.volumes["0"] && !w.blocked("0"), "the OSD cannot restart: %v", err)
		w.expect(reasonRefused, "Job rook-ceph-osd-key-rotation-0-test-")
		w.operatorOnly = ""
	}, idle, idle, func(w *world) {
		settled(w)
		var jobs batchv1.JobList
		w.ok(w.c.List(w.t.Context(), &jobs))
		w.want(len(w.secret("0").Data) == 1 && len(jobs.Items) == 0, "left: %s, %v", w.secret("0").Data, jobs.Items)
	}))
}

func TestCloneLeavesTheKMSAlone(t *testing.T) {
	clone := func(w *world) {
		s := w.secret("0")
		edit(w, s.Name, func(s *corev1.Secret) { s.Finalizers = nil })
		w.remove(w.secret("0"))
		s.UID, s.ResourceVersion, s.ManagedFields = "", "", nil
		w.ok(w.c.Create(w.t.Context(), s))
		w.rotateSoon()
	}
	play(t, kms.Vault, create, clone, func(w *world) {
		w.expect(reasonRotation, names.KeyOwnerAnnotation)
		w.want(!w.blocked("0"), "the OSD cannot start")
		delete(w.volumes, "0")
		w.discard("0", false)
		w.remove(osd0())
	}, func(w *world) {
		w.want(len(w.keys) == 1 && w.keys[0].value == w.first["0"] && w.secret("0") == nil, "the KMS holds %v; Secret %v", w.keys, w.secret("0"))
	})
	play(t, kms.Vault, create, clone, func(w *world) {
		edit(w, osdkey.SecretName("0"), func(s *corev1.Secret) { delete(s.Annotations, names.KeyOwnerAnnotation) })
	}, rotated)
	play(t, kms.Secrets, create, clone, rotated)
}

// A backup without the keys' Secrets, or of a cluster that Rook runs, has no owner annotation.
func TestCloneWithoutAnOwnerLeavesTheKMSAlone(t *testing.T) {
	const key = "the original's key"
	owned := func(w *world) *cephv1.Condition {
		return cephv1.FindCondition(w.cluster().Status.Conditions, names.ConditionEncryptionKeysOwned)
	}
	for name, byRook := range map[string]bool{"without Secrets": false, "from Rook": true} {
		restore := []func(*world){func(w *world) {
			w.addOSD("0", key, byRook)
			if byRook { // the restored CephCluster has another UID, so backup tools drop the reference
				edit(w, spec.Name(0), func(d *appsv1.Deployment) { d.OwnerReferences = nil })
			}
			w.keys = []storedKey{{serviceOf(kms.Vault), "0", "", key}}
			create(w)
			edit(w, "c", func(cl *cephv1.CephCluster) { cl.Spec.Mon.Count = 1 }) // Rook's objects are not watched
		}, func(w *world) {
			recovered(w)
			c := owned(w)
			w.want(c != nil && c.Status == corev1.ConditionFalse && strings.Contains(c.Message, names.KeyOwnerAnnotation+"-"), "condition %+v", c)
			w.remove(osd0())
			w.addOSD("0", key, false)
			w.schedule("* * * * *")
		}, func(w *world) { w.age("0", rotationInterval) }, func(w *world) {
			w.expect(reasonRotation, names.KeyOwnerAnnotation)
		}}
		t.Run(name, func(t *testing.T) {
			play(t, kms.Vault, append(restore, func(w *world) {
				delete(w.volumes, "0")
				w.discard("0", false)
				w.remove(osd0())
			}, func(w *world) {
				w.want(len(w.keys) == 1 && w.keys[0].value == key && w.secret("0") == nil, "the KMS holds %v", w.keys)
			})...)
			play(t, kms.Vault, append(restore, func(w *world) {
				edit(w, osdkey.SecretName("0"), func(s *corev1.Secret) { delete(s.Annotations, names.KeyOwnerAnnotation) })
			}, func(w *world) {
				rotated(w)
				w.want(owned(w) == nil, "condition %+v", owned(w))
			})...)
		})
	}
}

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

func createPVC0(w *world) { w.addPVC("0") }

// idle lets two minutes pass.
func idle(*world) {}

func osd0() *appsv1.Deployment { return &appsv1.Deployment{ObjectMeta: meta(spec.Name(0))} }

func pvc0() *corev1.PersistentVolumeClaim {
	return &corev1.PersistentVolumeClaim{ObjectMeta: meta("0")}
}

// expectSettled checks that pods get the newest key. A KMS also still has the first one, where Rook would look for it.
func expectSettled(w *world) {
	w.t.Helper()
	w.expectStatus(kit.ReasonSucceeded, "")
	secret := w.secret("0")
	w.want(secret.Labels[names.KeyStateLabel] == osdkey.Ready && secret.Labels[names.OSDIDLabel] == "0" && len(secret.Finalizers) == 1 && len(secret.OwnerReferences) == 0,
		"Secret = %+v, want the state Ready, the OSD's ID, one finalizer and no owner", secret.ObjectMeta)
	inSecret := string(secret.Data[osdkey.KeyField])
	if secret.Labels[names.KMSLabel] == kms.Secrets {
		w.want(inSecret == w.newestKey["0"] && len(secret.Data) == 2, "the Secret holds %s", secret.Data)
		return
	}
	first := w.kmsKeys[0]
	w.want(first.value == w.firstKey["0"] && (inSecret != "" || first.name == "0"), "the KMS holds %v, want the first key in its place", w.kmsKeys)
	newest := w.kmsKeys[len(w.kmsKeys)-1]
	w.want(newest.value == w.newestKey["0"] && newest.id == inSecret, "the KMS holds %v and the Secret %q, want the newest key", w.kmsKeys, inSecret)
	key, err := w.fetch("0", wire.CurrentKey)
	w.want(key == newest.value, "a pod does not get the newest key: %v", err)
}

// expectRotated checks that a rotation of the key of PVC 0 has finished.
func expectRotated(w *world) {
	w.t.Helper()
	expectSettled(w)
	w.want(w.newestKey["0"] != w.firstKey["0"], "the key was not rotated")
}

// lifecycle creates an OSD, rotates its key and removes the OSD.
func lifecycle(provider string) kittest.Scenario {
	return scenario(provider, createPVC0, func(w *world) {
		expectSettled(w)
		w.rotateSoon()
	}, func(w *world) {
		expectRotated(w)
		w.discard("0") // the Deployment alone keeps the key
	}, func(w *world) {
		delete(w.newestKey, "0")
		w.remove(osd0())
	}, func(w *world) {
		w.want(len(w.store.All()) == 2, "left: %v, want only the cluster and its credential", w.store.All())
		w.want(provider == kms.Secrets || len(w.kmsKeys) == 2, "the KMS holds %v, want both keys", w.kmsKeys)
	})
}

func TestLifecycle(t *testing.T) {
	for _, provider := range providers {
		t.Run(provider, func(t *testing.T) { t.Log(kittest.Run(t, lifecycle(provider)).Runs, "crashes") })
	}
}

// The lifecycle also works if the cache lags up to four writes behind.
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

// A key survives an interrupted discard, the deletion of its PVC, OSD and cluster, and a made-up discard annotation.
// Only a complete discard deletes the Secret, and even then the key stays in the KMS.
func TestKeysOutliveEverythingUnlessDiscarded(t *testing.T) {
	play(t, kms.Vault, createPVC0, func(w *world) { w.discardWhilePVCChanges("0") }, func(w *world) {
		w.remove(osd0(), pvc0(), &cephv1.CephCluster{ObjectMeta: meta(clusterName)}, &corev1.Secret{ObjectMeta: meta("credential")})
	}, func(w *world) {
		w.edit(osdkey.SecretName("0"), func(s *corev1.Secret) { s.Annotations[names.DiscardKeyAnnotation] = "yes" })
	}, func(w *world) {
		w.want(len(w.kmsKeys) == 1 && w.secret("0").Labels[names.KeyStateLabel] == osdkey.Orphaned, "Secret = %v, want it Orphaned, and its key in the KMS", w.secret("0"))
		w.must(w.client.Create(w.t.Context(), pvc0())) // without labels, as when it was preserved
		w.discardWhilePVCChanges("0")
	}, func(w *world) {
		w.want(w.secret("0") != nil, "the key of an existing PVC was deleted")
		delete(w.newestKey, "0")
		w.discard("0")
	}, func(w *world) {
		w.want(len(w.kmsKeys) == 1 && w.secret("0") == nil, "the KMS holds %v, want the key there and no Secret", w.kmsKeys)
	})
}

// Each act checks how the previous problem is reported, and causes the next: an unknown provider, a KMS that is down, a token that
// expires soon and then has expired, a mistyped token, and an invalid schedule.
func TestKMSProblems(t *testing.T) {
	play(t, kms.Vault, func(w *world) {
		w.useKMS("aws")
		createPVC0(w)
	}, func(w *world) {
		w.expectStatus(kit.ReasonInvalidSpec, "spec.security.kms.connectionDetails.KMS_PROVIDER")
		w.useKMS(kms.KMIP)
		w.kmsDown = true
	}, func(w *world) {
		w.expectStatus(reasonUnavailable, "kmip:5696")
		w.want(len(w.newestKey) == 0, "a volume was formatted")
		w.useKMS(kms.Vault)
		w.kmsDown = false
	}, func(w *world) {
		expectSettled(w)
		w.validity = kms.Validity{From: w.now().Add(-24 * time.Hour), Until: w.now().Add(time.Hour)}
	}, func(w *world) {
		w.expectStatus(reasonExpiring, "expires at")
		w.want(!w.blocked("0"), "a warning blocks restarts")
		w.token, w.validity = "second canary", kms.Validity{}
		w.rotateSoon()
	}, func(w *world) {
		w.expectStatus(reasonUnavailable, "PVC 0: vault https://vault: the token has expired")
		w.want(w.blocked("0"), "the OSD may be restarted")
		w.edit("credential", func(s *corev1.Secret) { s.Data = credential(w.token) })
	}, func(w *world) {
		expectRotated(w)
		w.edit("credential", func(s *corev1.Secret) { s.Data = credential("typo") })
	}, func(w *world) {
		w.expectStatus(reasonRefused, "expired")
		w.want(!w.blocked("0"), "the working token was replaced")
		w.schedule("TZ=")
	}, func(w *world) {
		w.expectStatus(kit.ReasonInvalidSpec, "spec.security.keyRotation.schedule")
	})
}

// The KMS loses the key, then returns a wrong one, and then the Secret is lost too. No new key is generated at any point,
// so the OSD recovers when the original key is put back.
func TestLostKeyIsNotRegenerated(t *testing.T) {
	var saved storedKey
	play(t, kms.Vault, createPVC0, func(w *world) {
		saved, w.kmsKeys, w.sabotaged = w.kmsKeys[0], nil, true
	}, func(w *world) {
		w.expectStatus(reasonNotFound, "PVC 0")
		w.kmsKeys = append(w.kmsKeys, storedKey{service: saved.service, name: "0", value: "another key"})
	}, func(w *world) {
		w.expectStatus(reasonRejected, "PVC 0")
		w.want(w.blocked("0"), "the OSD may be restarted")
		w.kmsKeys = []storedKey{saved}
		w.removeAndHold("0")
	}, func(w *world) {
		w.expectStatus(reasonSecret, "finalizer")
		w.kmsKeys = nil
		w.edit(osdkey.SecretName("0"), func(s *corev1.Secret) { s.Finalizers = nil })
	}, func(w *world) {
		w.expectStatus(reasonNotFound, "PVC 0")
		w.kmsKeys = append(w.kmsKeys, saved)
	}, expectSettled)
}

// The spec's new provider is refused until the user has stored an exact copy of the key there.
func TestProviderChangeNeedsACopy(t *testing.T) {
	for provider, id := range map[string]string{kms.Vault: "", kms.KMIP: "17"} {
		play(t, kms.Secrets, createPVC0, func(w *world) { w.useKMS(provider) }, func(w *world) {
			w.expectStatus(reasonRefused, "does not exist")
			w.kmsKeys = append(w.kmsKeys, storedKey{service: serviceOf(provider), name: "0", id: id, value: w.newestKey["0"] + "\n"})
		}, func(w *world) {
			w.expectStatus(reasonRefused, "not the one")
			w.kmsKeys[0].value = w.newestKey["0"]
		}, func(w *world) {
			expectSettled(w)
			w.useKMS(kms.Secrets)
		}, func(w *world) {
			w.expectStatus(reasonRefused, "Kubernetes Secrets")
			w.want(!w.blocked("0") && w.secret("0").Labels[names.KMSLabel] == provider, "labels = %v, want a usable key that is still in the KMS", w.secret("0").Labels)
		})
	}
}

// A failed rotation is finished even if rotation has been turned off since.
func TestFailedRotationIsRetried(t *testing.T) {
	play(t, kms.Vault, createPVC0, func(w *world) {
		w.jobsFail = true
		w.rotateSoon()
	}, func(w *world) {
		w.expectStatus(reasonRotation, "Job rook-ceph-osd-key-rotation-0-")
		w.jobsFail = false
		w.edit(clusterName, func(cl *cephv1.CephCluster) { cl.Spec.Security.KeyRotation.Enabled = false })
	}, idle, idle, expectRotated)
}

// Each OSD gets keys of its own, an idle controller reads few of them, and an outage is reported once for all.
func TestManyKeys(t *testing.T) {
	const n = 8
	play(t, kms.Vault, func(w *world) {
		for i := range n {
			w.addPVC(strconv.Itoa(i))
		}
	}, (*world).rotateSoon, func(w *world) {
		all := slices.AppendSeq(slices.Collect(maps.Values(w.firstKey)), maps.Values(w.newestKey))
		slices.Sort(all)
		w.want(len(slices.Compact(all)) == 2*n && len(w.kmsKeys) == 2*n, "not every OSD has had two keys of its own")
		w.gets = 0
	}, func(w *world) {
		w.want(w.gets >= 4 && w.gets < 2*n, "%d reads in two idle minutes", w.gets)
		w.kmsDown = true
	}, func(w *world) {
		w.expectStatus(reasonUnavailable, "PVC 0, 1, 2, 3, 4, 5, 6, 7: ")
	})
}

// Rook's key is adopted from each provider, and Rook's CronJob is deleted. The key is rotated only after Rook's pod has been replaced.
// inSecret is what Rook keeps in the Secret: the key, nothing, or the key's KMIP ID.
func TestAdoptFromRook(t *testing.T) {
	key := strings.Repeat("R", encodedKeySize)
	for provider, inSecret := range map[string]string{kms.Secrets: key, kms.Vault: "", kms.KMIP: "17"} {
		t.Run(provider, func(t *testing.T) {
			kittest.Run(t, scenario(provider, func(w *world) {
				ctx := w.t.Context()
				w.addRookOSD("0", key)
				w.must(w.client.Create(ctx, pvc0()))
				w.must(w.client.Create(ctx, &batchv1.CronJob{ObjectMeta: meta("rook-ceph-osd-key-rotation-0")}))
				w.must(w.client.Create(ctx, &batchv1.CronJob{ObjectMeta: meta("backup")}))
				if w.kmsKeys = []storedKey{{service: serviceOf(provider), name: "0", id: inSecret, value: key}}; inSecret != "" {
					s := &corev1.Secret{ObjectMeta: meta(osdkey.SecretName("0")), Data: map[string][]byte{"dmcrypt-key": []byte(inSecret)}}
					s.Labels, w.kmsKeys[0].name = map[string]string{"pvc_name": "0"}, ""
					w.edit(clusterName, func(cl *cephv1.CephCluster) {
						s.OwnerReferences = []metav1.OwnerReference{{APIVersion: "ceph.rook.io/v1", Kind: "CephCluster", Name: clusterName, UID: cl.UID}}
					})
					w.must(w.client.Create(ctx, s))
				}
				w.noticeRookObjects()
			}, expectSettled, (*world).rotateSoon, func(w *world) {
				w.expectStatus(reasonRotation, "Rook's pod")
				var crons batchv1.CronJobList
				w.must(w.client.List(w.t.Context(), &crons))
				w.want(len(crons.Items) == 1 && crons.Items[0].Name == "backup", "CronJobs = %v, want only backup", crons.Items)
				w.want(w.newestKey["0"] == key, "the key of an OSD with Rook's pod template was rotated")
				w.remove(osd0())
				w.addOwnOSD("0", key)
			}, expectRotated))
		})
	}
}

// The spec moves to Vault while the OSD runs Rook's pod, which reads its key only from the Secret.
func TestKeyStaysInTheSecretThatRookPodMounts(t *testing.T) {
	play(t, kms.Secrets, createPVC0, func(w *world) {
		w.remove(osd0())
		w.addRookOSD("0", w.newestKey["0"])
		w.kmsKeys = []storedKey{{service: serviceOf(kms.Vault), name: "0", value: w.newestKey["0"]}}
		w.useKMS(kms.Vault)
	}, func(w *world) {
		w.expectStatus(reasonRefused, "Rook's pod")
		w.want(string(w.secret("0").Data[osdkey.KeyField]) == w.newestKey["0"], "the key has left the Secret")
	})
}

// Rook's pod gets its key from Vault, while the Secret still has an older key. The one in Vault counts.
func TestAdoptionUsesTheKeyThatRookPodUses(t *testing.T) {
	play(t, kms.Vault, func(w *world) {
		w.addRookOSD("0", "rotated in Vault")
		w.edit(spec.Name(0), func(d *appsv1.Deployment) { d.Spec.Template.Spec.InitContainers[0].Name = "encryption-kms-get-kek" })
		w.kmsKeys = []storedKey{{service: serviceOf(kms.Vault), name: "0", value: w.newestKey["0"]}}
		w.restoreSecret("from before Vault")
		createPVC0(w)
		w.noticeRookObjects()
	}, func(w *world) {
		w.expectStatus(kit.ReasonSucceeded, "")
		w.want(w.secret("0").Labels[names.KMSLabel] == kms.Vault, "labels = %v, want the key to be in Vault", w.secret("0").Labels)
	})
}

func (w *world) restoreSecret(key string) {
	w.must(w.client.Create(w.t.Context(), &corev1.Secret{ObjectMeta: meta(osdkey.SecretName("0")), Data: map[string][]byte{osdkey.KeyField: []byte(key)}}))
}

// A restored PVC is bound before its Secret is restored. It must not get a new key in the meantime.
func TestVolumeRestoredBeforeItsKey(t *testing.T) {
	play(t, kms.Secrets, func(w *world) {
		createPVC0(w)
		w.edit("0", func(c *corev1.PersistentVolumeClaim) { c.Spec.VolumeName = "restored" })
	}, func(w *world) {
		w.expectStatus(reasonNotFound, "PVC 0")
		w.restoreSecret("from the backup")
	}, expectSettled)
}

// Rook's CronJob for osd.1 cannot be deleted. That holds up the key of PVC 1, but not that of PVC 0.
func TestStuckCronJobDelaysOnlyItsOwnKey(t *testing.T) {
	play(t, kms.Vault, func(w *world) {
		cron := &batchv1.CronJob{ObjectMeta: meta(spec.RotationApp + "-1")}
		cron.Finalizers = []string{"example.com/hold"}
		w.must(w.client.Create(w.t.Context(), cron))
		w.addRookOSD("1", "stored by Rook")
		w.kmsKeys = []storedKey{{service: serviceOf(kms.Vault), name: "1", value: w.newestKey["1"]}}
		w.addPVC("1")
		createPVC0(w)
		w.noticeRookObjects()
	}, func(w *world) {
		w.expectStatus(kit.ReasonTerminating, spec.RotationApp+"-1")
		w.want(!w.blocked("0") && w.blocked("1"), "PVC 0 blocked = %t, PVC 1 blocked = %t; want only PVC 1", w.blocked("0"), w.blocked("1"))
	})
}

// removeAndHold deletes a key's Secret, which another finalizer keeps from being recreated.
func (w *world) removeAndHold(pvc string) {
	w.edit(osdkey.SecretName(pvc), func(s *corev1.Secret) { s.Finalizers = append(s.Finalizers, "example.com/hold") })
	w.remove(w.secret(pvc))
}

func TestDeletedSecretReturns(t *testing.T) {
	for _, provider := range []string{kms.Secrets, kms.KMIP} {
		kittest.Run(t, scenario(provider, createPVC0, func(w *world) { w.remove(w.secret("0")) }, func(w *world) {
			s := w.secret("0")
			w.want(s.DeletionTimestamp == nil && len(s.Finalizers) == 1 && s.Annotations[names.KeyOwnerAnnotation] == string(s.UID), "Secret = %+v, want a recreated one that owns its key", s.ObjectMeta)
			w.expectStatus(kit.ReasonSucceeded, "")
		}))
	}
}

func TestDeletedSecretIsNotRotated(t *testing.T) {
	play(t, kms.Secrets, createPVC0, func(w *world) {
		w.removeAndHold("0")
		w.rotateSoon()
	}, func(w *world) {
		w.want(w.newestKey["0"] == w.firstKey["0"], "the user's copy of the Secret no longer opens the volume")
	})
}

func TestKMSIsCheckedBeforeTheFirstKey(t *testing.T) {
	play(t, kms.Vault, func(w *world) { w.kmsDown = true }, func(w *world) {
		w.expectStatus(reasonUnavailable, "https://vault")
		w.kmsDown = false
	}, func(w *world) { w.expectStatus(kit.ReasonSucceeded, "") })
}

// The operator can read Vault, but pods cannot. The test Job fails, so the OSD keeps its old settings until that is repaired.
func TestSettingsThatOnlyTheOperatorCanUse(t *testing.T) {
	kittest.Run(t, scenario(kms.Secrets, createPVC0, func(w *world) {
		w.kmsKeys, w.operatorOnly = []storedKey{{service: serviceOf(kms.Vault), name: "0", value: w.newestKey["0"]}}, serviceOf(kms.Vault)
		w.useKMS(kms.Vault)
	}, func(w *world) {
		key, err := w.fetch("0", wire.CurrentKey)
		w.want(key == w.newestKey["0"] && !w.blocked("0"), "the OSD cannot restart: %v", err)
		w.expectStatus(reasonRefused, "Job rook-ceph-osd-key-rotation-0-test-")
		w.operatorOnly = ""
	}, idle, idle, func(w *world) {
		expectSettled(w)
		var jobs batchv1.JobList
		w.must(w.client.List(w.t.Context(), &jobs))
		w.want(len(w.secret("0").Data) == 1 && len(jobs.Items) == 0, "Secret data = %s, Jobs = %v; want only the record, and no Job", w.secret("0").Data, jobs.Items)
	}))
}

// A Secret with a new UID is a restored copy. Its key in a KMS is not rotated until the user removes the owner annotation.
// A key that is stored in the Secret itself is not shared, and is rotated.
func TestCloneLeavesTheKMSAlone(t *testing.T) {
	clone := func(w *world) {
		s := w.secret("0")
		w.edit(s.Name, func(s *corev1.Secret) { s.Finalizers = nil })
		w.remove(w.secret("0"))
		s.UID, s.ResourceVersion, s.ManagedFields = "", "", nil
		w.must(w.client.Create(w.t.Context(), s))
		w.rotateSoon()
	}
	play(t, kms.Vault, createPVC0, clone, func(w *world) {
		w.expectStatus(reasonRotation, names.KeyOwnerAnnotation)
		w.want(!w.blocked("0"), "the OSD cannot start")
		delete(w.newestKey, "0")
		w.discard("0")
		w.remove(osd0())
	}, func(w *world) {
		w.want(len(w.kmsKeys) == 1 && w.kmsKeys[0].value == w.firstKey["0"] && w.secret("0") == nil, "the KMS holds %v; Secret %v", w.kmsKeys, w.secret("0"))
	})
	play(t, kms.Vault, createPVC0, clone, func(w *world) {
		w.edit(osdkey.SecretName("0"), func(s *corev1.Secret) { delete(s.Annotations, names.KeyOwnerAnnotation) })
	}, expectRotated)
	play(t, kms.Secrets, createPVC0, clone, expectRotated)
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
				w.edit(spec.Name(0), func(d *appsv1.Deployment) { d.OwnerReferences = nil })
			}
			w.kmsKeys = []storedKey{{service: serviceOf(kms.Vault), name: "0", value: key}}
			createPVC0(w)
			w.noticeRookObjects()
		}, func(w *world) {
			expectRecovered(w)
			c := owned(w)
			w.want(c != nil && c.Status == corev1.ConditionFalse && strings.Contains(c.Message, names.KeyOwnerAnnotation+"-"), "condition %+v", c)
			w.remove(osd0())
			w.addOwnOSD("0", key)
			w.schedule("* * * * *")
		}, func(w *world) { w.age("0", rotationInterval) }, func(w *world) {
			w.expectStatus(reasonRotation, names.KeyOwnerAnnotation)
		}}
		t.Run(name, func(t *testing.T) {
			play(t, kms.Vault, append(restore, func(w *world) {
				delete(w.newestKey, "0")
				w.discard("0")
				w.remove(osd0())
			}, func(w *world) {
				w.want(len(w.kmsKeys) == 1 && w.kmsKeys[0].value == key && w.secret("0") == nil, "the KMS holds %v", w.kmsKeys)
			})...)
			play(t, kms.Vault, append(restore, func(w *world) {
				w.edit(osdkey.SecretName("0"), func(s *corev1.Secret) { delete(s.Annotations, names.KeyOwnerAnnotation) })
			}, func(w *world) {
				expectRotated(w)
				w.want(owned(w) == nil, "condition %+v", owned(w))
			})...)
		})
	}
}

func TestUnknownKeyHoldsADiscardedKey(t *testing.T) {
	const unknown = "castellan.ceph.io/keep"
	play(t, kms.Vault, createPVC0, func(w *world) {
		w.edit(osdkey.SecretName("0"), func(s *corev1.Secret) { s.Annotations[unknown] = "true" })
		w.remove(osd0())
		delete(w.newestKey, "0")
		w.discard("0")
	}, func(w *world) {
		w.want(w.secret("0") != nil, "the Secret was deleted, want it held")
		w.edit(osdkey.SecretName("0"), func(s *corev1.Secret) { delete(s.Annotations, unknown) })
	}, func(w *world) {
		w.want(w.secret("0") == nil, "the Secret is left, want it deleted")
	})
}

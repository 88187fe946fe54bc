package crash

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"filippo.io/age"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/recovery/backup"
	"github.com/castellan-storage/castellan/internal/testing/testlevel"
)

const outsideHost = "s3.example.com"

// backupKey returns the key pair with which all backups are encrypted.
var backupKey = sync.OnceValues(age.GenerateHybridIdentity)

// outsideS3 holds the objects of an S3 service outside the cluster by their URL, and passes other requests on.
type outsideS3 struct {
	files map[string][]byte
	next  http.RoundTripper
}

func (o *outsideS3) RoundTrip(req *http.Request) (_ *http.Response, err error) {
	if req.URL.Host != outsideHost {
		return o.next.RoundTrip(req)
	}
	o.files["s3:/"+req.URL.Path], err = io.ReadAll(req.Body)
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, err
}

// backupSettings returns the Secret that configures backups, without its data.
func (s *simulation) backupSettings() *corev1.Secret {
	return &corev1.Secret{Namespace: s.ns, Name: "backup"}
}

// scheduleBackups turns on backups to outsideS3.
func (s *simulation) scheduleBackups(int) error {
	key, err := backupKey()
	if err != nil {
		return err
	}

	settings := s.backupSettings()
	settings.Data = map[string][]byte{
		"endpoint": []byte("https://" + outsideHost), "bucket": []byte("vault"), "recipients": []byte(key.Recipient().String()),
		"AWS_ACCESS_KEY_ID": []byte("id"), "AWS_SECRET_ACCESS_KEY": []byte("s3-secret"),
		"interval": []byte("10000h"), // so that only changes cause backups
	}

	s.logf("schedule backups")
	if s.outside.files == nil {
		s.outside.files = map[string][]byte{}
	}
	return errors.Join(client.IgnoreAlreadyExists(s.client.Create(s.ctx, settings)), s.editCluster(s.ctx, func(cl *cephv1.CephCluster) {
		cl.Spec.Backup = &cephv1.BackupSpec{SecretName: settings.Name}
	}))
}

// mustCauseBackup matches the changes that must cause a backup.
var mustCauseBackup = regexp.MustCompile(`^(cephx keys|encryption keys|mons|OSDs|resources) `)

// backupIsCurrent checks the latest backup of a healthy cluster, and then turns backups off.
func (s *simulation) backupIsCurrent() error {
	cl, err := s.getCluster(s.ctx)
	if err != nil || s.outside.files == nil {
		return err
	}

	if cl.Spec.Backup != nil {
		// A key rotation may still be under way, and backups are 30 s apart. So wait for a minute without effects.
		for attempt, effects := 0, -1; attempt < 10 && effects != len(s.operator.Effects()); attempt++ {
			effects = len(s.operator.Effects())
			if err := errors.Join(s.wait(settle), s.idle()); err != nil {
				return fmt.Errorf("rule current-backup: %w", err)
			}
		}
		if err := s.compareBackup(); err != nil {
			return fmt.Errorf("rule current-backup: %w", err)
		}
	}
	return errors.Join(
		s.editCluster(s.ctx, func(cl *cephv1.CephCluster) { cl.Spec.Backup = nil }),
		client.IgnoreNotFound(s.client.Delete(s.ctx, s.backupSettings())),
		client.IgnoreNotFound(s.client.Delete(s.ctx, &corev1.ConfigMap{Namespace: s.ns, Name: backup.RecordName})))
}

// latestBackup decrypts the backup whose URL the condition BackupCurrent gives.
func (s *simulation) latestBackup() (*backup.Archive, error) {
	cl, err := s.getCluster(s.ctx)
	if err != nil {
		return nil, err
	}
	message := cmp.Or(cephv1.FindCondition(cl.Status.Conditions, names.ConditionBackupCurrent), &cephv1.Condition{}).Message
	key, _ := backupKey()
	_, url, _ := strings.Cut(message, "the latest backup is ")
	saved, err := backup.Read(bytes.NewReader(s.outside.files[url]), key)
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, message)
	}
	return saved, nil
}

// compareBackup returns an error if the latest backup lacks a change that must cause a backup.
func (s *simulation) compareBackup() error {
	saved, err := s.latestBackup()
	if err != nil {
		return err
	}

	cl, err := s.getCluster(s.ctx)
	if err != nil {
		return err
	}
	now, err := backup.Collect(s.ctx, backup.Source{Live: s.client, Ceph: s.ceph, Cluster: cl, OperatorNamespace: s.operatorPod.Namespace}, s.operator.Now())
	if err != nil {
		return err
	}

	if lacks := slices.DeleteFunc(saved.Outdated(now), func(p string) bool { return !mustCauseBackup.MatchString(p) }); len(lacks) > 0 {
		return fmt.Errorf("the latest backup is outdated: %s", strings.Join(lacks, "; "))
	}
	return nil
}

// Each history ends with a change that the backup must follow.
func TestBackupsFollowChanges(t *testing.T) {
	testlevel.Slow(t)
	for name, c := range map[string]struct {
		layout string
		events []event
	}{
		"cephx keys": {
			layout: "encrypted",
			events: []event{
				{Kind: "Ceph errors", Pick: 9},
				{Kind: "crash", Pick: 1},
				{Kind: "rotate cephx keys", Rounds: 8},
			},
		},
		"LUKS keys": {
			layout: "encrypted PVCs",
			events: []event{{Kind: "rotate LUKS keys", Rounds: 1}, {Kind: "wait", Pick: 5}},
		},
		"deletion": {
			layout: "raw",
			events: []event{
				{Kind: "delete", Pick: 43, Rounds: 4},
				{Kind: "API errors", Pick: 9, Rounds: 2},
				{Kind: "mon count", Pick: 1, Rounds: 4},
				{Kind: "rotate cephx keys", Rounds: 8},
			},
		},
		"etcd restore": {
			layout: "raw",
			events: []event{
				{Kind: "edit", Rounds: 4},
				{Kind: "restore etcd", Rounds: 4},
				{Kind: "second operator"},
				{Kind: "remove", Rounds: 8},
			},
		},
		"replacement": {
			layout: "encrypted",
			events: []event{{Kind: "replace", Rounds: 8}},
		},
		"mon failover": {
			layout: "raw",
			events: []event{{Kind: "dead mon", Rounds: 1}, {Kind: "wait", Pick: 1}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := history{
				Nodes: 4, OSDs: c.layout, Pool: "size 3",
				Order:  1,
				Events: append([]event{{Kind: "schedule backups", Rounds: 8}}, c.events...),
			}
			if log, err := h.play(t); err != nil {
				t.Errorf("%v\n%s", err, log)
			}
		})
	}
}

package plan_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/controller/csi/plan"
	"github.com/castellan-storage/castellan/internal/csi/clusterconfig"
)

// profile returns a profile that has its finalizer and uses the connection "c". createdAt is in seconds.
func profile(name string, createdAt int64, mods ...func(*csiv1.ClientProfile)) csiv1.ClientProfile {
	p := csiv1.ClientProfile{
		Name: name, CreationTimestamp: metav1.Unix(createdAt, 0), Finalizers: []string{csiv1.ClientProfileFinalizer},
	}
	p.Spec.CephConnectionRef.Name = "c"
	for _, m := range mods {
		m(&p)
	}
	return p
}

func deleting(p *csiv1.ClientProfile) {
	t := metav1.Unix(100, 0)
	p.DeletionTimestamp = &t
}

func withoutFinalizer(p *csiv1.ClientProfile) { p.Finalizers = nil }

func withConnection(connection string) func(*csiv1.ClientProfile) {
	return func(p *csiv1.ClientProfile) { p.Spec.CephConnectionRef.Name = connection }
}

func replication(name, local, remote string, createdAt int64) csiv1.ClientProfileReplication {
	return csiv1.ClientProfileReplication{
		Name: name, CreationTimestamp: metav1.Unix(createdAt, 0),
		Spec: csiv1.ClientProfileReplicationSpec{LocalClientProfile: local, RemoteClientProfile: remote},
	}
}

// summary returns the records of a config.json, each as "clusterID@firstMonitor>remoteClusterID". A part that a record
// lacks is left out.
func summary(t *testing.T, text string) string {
	t.Helper()
	f, err := clusterconfig.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	var parts []string
	for _, id := range f.IDs() {
		r, _, err := f.Get(id)
		if err != nil {
			t.Fatal(err)
		}
		part := id
		if len(r.Monitors) > 0 {
			part += "@" + r.Monitors[0]
		}
		if r.ReplicationDestination != nil {
			part += ">" + r.ReplicationDestination.RemoteClusterID
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, " ")
}

// The namespace has one connection, "c", with the monitor "m". The record "hand" was written by the user.
func TestDecide(t *testing.T) {
	conn := []csiv1.CephConnection{{Name: "c", Spec: csiv1.CephConnectionSpec{Monitors: []string{"m"}}}}

	for _, tt := range []struct {
		name         string
		profiles     []csiv1.ClientProfile
		replications []csiv1.ClientProfileReplication
		// text and ours are the current config.json and the records in it that belong to profiles.
		text string
		ours []string
		// want is the summary of the new file.
		want        string
		wantOurs    []string
		wantOrphans []string
	}{
		{name: "nothing"},
		{name: "records are added oldest first", profiles: []csiv1.ClientProfile{profile("a", 2), profile("b", 1)}, want: "b@m a@m", wantOurs: []string{"a", "b"}},
		{name: "no record before the finalizer is there", profiles: []csiv1.ClientProfile{profile("a", 1, withoutFinalizer)}},
		{
			name:         "the oldest replication gives the destination",
			profiles:     []csiv1.ClientProfile{profile("a", 1)},
			replications: []csiv1.ClientProfileReplication{replication("x", "a", "late", 9), replication("y", "a", "early", 3)},
			want:         "a@m>early",
			wantOurs:     []string{"a"},
		},
		{
			name:         "deletion is blocked: the record stays, with its destination",
			profiles:     []csiv1.ClientProfile{profile("a", 1, deleting)},
			replications: []csiv1.ClientProfileReplication{replication("x", "a", "r", 3)},
			want:         "a@m>r",
			wantOurs:     []string{"a"},
		},
		{
			name:     "deletion",
			profiles: []csiv1.ClientProfile{profile("a", 1, deleting), profile("b", 2)},
			text:     `[{"clusterID":"a"},{"clusterID":"hand"}]`,
			ours:     []string{"a"},
			want:     "hand b@m",
			wantOurs: []string{"b"},
		},
		{
			name:     "deletion without a connection",
			profiles: []csiv1.ClientProfile{profile("a", 1, deleting, withConnection("gone"))},
			text:     `[{"clusterID":"a"}]`,
			ours:     []string{"a"},
		},
		{
			name:     "connection is missing: the record stays",
			profiles: []csiv1.ClientProfile{profile("a", 1, withConnection("gone"))},
			text:     `[{"clusterID":"a","monitors":["old"]}]`,
			ours:     []string{"a"},
			want:     "a@old",
			wantOurs: []string{"a"},
		},
		{
			name:         "connection is missing: the destination changes",
			profiles:     []csiv1.ClientProfile{profile("a", 1, withConnection("gone"))},
			replications: []csiv1.ClientProfileReplication{replication("x", "a", "new", 3)},
			text:         `[{"clusterID":"a","monitors":["old"],"replicationDestination":{"remoteClusterID":"r"}}]`,
			want:         "a@old>new",
			wantOurs:     []string{"a"},
		},
		{
			name:     "connection is missing: the destination is removed",
			profiles: []csiv1.ClientProfile{profile("a", 1, withConnection("gone"))},
			text:     `[{"clusterID":"a","monitors":["old"],"replicationDestination":{"remoteClusterID":"r"}}]`,
			want:     "a@old",
			wantOurs: []string{"a"},
		},
		{name: "connection is missing from the start", profiles: []csiv1.ClientProfile{profile("a", 1, withConnection("gone"))}},
		{
			name:        "our record is removed once its profile is gone",
			text:        `[{"clusterID":"a"},{"clusterID":"hand"}]`,
			ours:        []string{"a", "never"},
			want:        "hand",
			wantOrphans: []string{"a"},
		},
		{
			name:     "takes over a record that was there",
			profiles: []csiv1.ClientProfile{profile("a", 1)},
			text:     `[{"clusterID":"a","monitors":["old"]},{"clusterID":"z"}]`,
			want:     "a@m z",
			wantOurs: []string{"a"},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := plan.Decide(plan.Namespace{Profiles: tt.profiles, Connections: conn, Replications: tt.replications}, tt.text, tt.ours)
			if err != nil {
				t.Fatal(err)
			}
			if d := cmp.Diff(tt.want, summary(t, got.Text)); d != "" {
				t.Errorf("file (-want +got):\n%s", d)
			}
			if d := cmp.Diff(tt.wantOurs, got.Ours); d != "" {
				t.Errorf("ours (-want +got):\n%s", d)
			}
			if d := cmp.Diff(tt.wantOrphans, got.Orphans); d != "" {
				t.Errorf("orphans (-want +got):\n%s", d)
			}

			again, err := plan.Decide(plan.Namespace{Profiles: tt.profiles, Connections: conn, Replications: tt.replications}, got.Text, got.Ours)
			if err != nil || again.Text != got.Text {
				t.Errorf("deciding again changes the file: %v\n%s", err, cmp.Diff(got.Text, again.Text))
			}
		})
	}

	if _, err := plan.Decide(plan.Namespace{}, "{", nil); !errors.Is(err, clusterconfig.ErrBroken) {
		t.Errorf("Decide of a broken file = %v, want ErrBroken", err)
	}
}

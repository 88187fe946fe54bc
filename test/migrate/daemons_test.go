package migrate

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/access/child"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
)

// The table of daemon types must describe the Deployments that the operator renders for a cluster of every kind.
func TestEveryDaemonHasARow(t *testing.T) {
	f := withEveryKind(t)
	f.reconcile()

	// A new label replaces Rook's pods with those that the operator renders. A row's Spec says where its owner takes labels.
	f.patch(cluster(), `spec: {labels: {all: {rendered: "true"}}}`)
	for _, kind := range child.Kinds() {
		row := names.DaemonOfOwner(kit.KindOf(kind))
		if row.Type == "" {
			continue
		}
		fields := `labels: {rendered: "true"}`
		for _, parent := range slices.Backward(strings.Split(row.Spec, ".")) {
			fields = parent + ": {" + fields + "}"
		}
		for _, owner := range f.list(kind) {
			f.patch(owner, fields)
		}
	}

	f.reconcile()

	// Each rendered Deployment must match its row, and each row must have a Deployment.
	unused := names.Daemons()
	for _, d := range f.list(&appsv1.Deployment{}) {
		pod := d.Spec.Template
		if pod.Labels["ceph_daemon_type"] == "" || pod.Labels["rendered"] == "" {
			continue
		}
		row := names.DaemonOfApp(pod.Labels["app"])
		if row.Type.Label() != pod.Labels["ceph_daemon_type"] {
			t.Errorf("%s has no row in internal/names/daemons.go", d.Name)
			continue
		}
		unused = slices.DeleteFunc(unused, func(other names.Daemon) bool { return other == row })
		f.equal("container of "+d.Name, pod.Spec.Containers[0].Name, row.Container)
		if owner := metav1.GetControllerOf(d); owner.Kind != "CephCluster" {
			f.equal("owner of "+d.Name, owner.Kind, row.OwnerKind)
			if row.OwnerLabel != "" {
				f.equal("owner label of "+d.Name, owner.Name, pod.Labels[row.OwnerLabel])
			}
		}
	}

	f.equal("rows without a Deployment", []names.Daemon{}, unused)
	f.expectReservedUsers()

	// Each row's Spec must have the field "resources".
	for _, kind := range child.Kinds() {
		if row := names.DaemonOfOwner(kit.KindOf(kind)); row.Type != "" {
			owner := map[string]any{}
			f.check(unstructured.SetNestedMap(owner, map[string]any{}, strings.Split(row.Spec+".resources", ".")...))
			f.check(runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(owner, kind, true)) // fails for an unknown field
		}
	}
}

// expectReservedUsers checks that no CephClient can take over or delete the user of a daemon.
func (f *fixture) expectReservedUsers() {
	section := regexp.MustCompile(`\[client\.(.+)\]`)
	found := false
	for _, secret := range f.list(&corev1.Secret{}) {
		if user := section.FindStringSubmatch(string(secret.Data["keyring"])); user != nil && strings.HasSuffix(secret.Name, "-keyring") {
			found = true
			f.equal("client."+user[1]+" is reserved in api/ceph/v1/cephclient_types.go", true, cephv1.ReservedClientName(user[1]))
		}
	}

	f.equal("a daemon's user was found", true, found)
}

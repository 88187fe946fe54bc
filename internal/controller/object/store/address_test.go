package store

import (
	"context"
	"regexp"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/objectstore"
	"github.com/castellan-storage/castellan/internal/testing/childtest"
)

func TestAdoptedStoreKeepsTheAddressThatRookUsed(t *testing.T) {
	f, s := running(t, `, hosting: {advertiseEndpoint: {dnsName: s3.example.net, port: 443, useTls: true}}`)
	connection := newSecret(objectstore.SecretName(s.Name))
	url := func(ctx context.Context, f *fixture) any {
		return objectstore.ParseConnection(stored(connection)(ctx, f).(*corev1.Secret).Data).URL
	}
	advertised := shows(url, "https://s3.example.net:443")
	service := shows(url, "http://", "!example.net")
	answers := shows(stored(s), "!"+objectstore.ReasonUnreachable)
	f.play(service)

	asRookLeftIt := childtest.Edit(gateways(), func(d *appsv1.Deployment) { delete(d.Spec.Template.Annotations, names.ConfigVersionAnnotation) })
	if err := asRookLeftIt.Do(t.Context(), f.World); err != nil {
		t.Fatal(err)
	}
	if err := f.Client.Delete(t.Context(), connection.DeepCopy()); err != nil {
		t.Fatal(err)
	}
	f.unreachable = regexp.MustCompile(`:80$`)
	f.play(change(), advertised, answers)

	f.unreachable = regexp.MustCompile(`.`)
	f.play(change(), advertised, shows(stored(s), objectstore.ReasonUnreachable))

	f.unreachable = regexp.MustCompile(`example`)
	f.play(change(), service, answers)

	f.unreachable = regexp.MustCompile(`:80$`)
	f.play(change(), service)
}

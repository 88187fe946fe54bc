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

// A store has an advertised address besides its Service. The test checks which of the two the operator's connection uses.
func TestAdoptedStoreKeepsTheAddressThatRookUsed(t *testing.T) {
	f, store := running(t, `, hosting: {advertiseEndpoint: {dnsName: s3.example.net, port: 443, useTls: true}}`)
	connection := newSecret(objectstore.SecretName(store.Name))
	url := func(ctx context.Context, f *fixture) any {
		return objectstore.ParseConnection(stored(connection)(ctx, f).(*corev1.Secret).Data).URL
	}
	advertised := shows(url, "https://s3.example.net:443")
	service := shows(url, "http://", "!example.net")
	answers := shows(stored(store), "!"+objectstore.ReasonUnreachable)

	// A new store uses the Service.
	f.play(service)

	// An adopted store uses the advertised address, here because the Service's port 80 is blocked.
	asRookLeftIt := childtest.Edit(gateways(), func(d *appsv1.Deployment) { delete(d.Spec.Template.Annotations, names.ConfigVersionAnnotation) })
	if err := asRookLeftIt.Do(t.Context(), f.World); err != nil {
		t.Fatal(err)
	}
	if err := f.Client.Delete(t.Context(), connection.DeepCopy()); err != nil {
		t.Fatal(err)
	}
	f.unreachable = regexp.MustCompile(`:80$`)
	f.play(
		reconcileAgain(),
		advertised,
		answers,
	)

	// It keeps that address while neither answers.
	f.unreachable = regexp.MustCompile(`.`)
	f.play(
		reconcileAgain(),
		advertised,
		shows(stored(store), objectstore.ReasonUnreachable),
	)

	// It moves to the Service once only the Service answers.
	f.unreachable = regexp.MustCompile(`example`)
	f.play(
		reconcileAgain(),
		service,
		answers,
	)

	// It never moves back.
	f.unreachable = regexp.MustCompile(`:80$`)
	f.play(reconcileAgain(), service)
}

package v1

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestObjectStoreNames(t *testing.T) {
	s := CephObjectStore{ObjectMeta: named("rook-ceph", "my-store")}
	if got := s.ServiceDomainName(); got != "rook-ceph-rgw-my-store.rook-ceph.svc" {
		t.Errorf("ServiceDomainName = %s, want rook-ceph-rgw-my-store.rook-ceph.svc", got)
	}

	metadata, data := PoolNames(s.Name)
	want := []string{
		"my-store.rgw.control", "my-store.rgw.meta", "my-store.rgw.log", "my-store.rgw.buckets.index",
		"my-store.rgw.buckets.non-ec", "my-store.rgw.otp",
	}
	if diff := cmp.Diff(want, metadata); diff != "" {
		t.Errorf("metadata pools (-want +got):\n%s", diff)
	}
	if data != "my-store.rgw.buckets.data" {
		t.Errorf("data pool = %s, want my-store.rgw.buckets.data", data)
	}

	s.Spec.Zone.Name = "zone-west"
	if !s.Spec.IsMultisite() {
		t.Error("IsMultisite = false for a store that names a zone")
	}
}

func TestGateway(t *testing.T) {
	for _, tc := range []struct {
		title         string
		gateway       GatewaySpec
		wantPort      int32 // 0 means that HTTP is off
		wantTLS       bool
		wantInstances int32
	}{
		{title: "an empty spec", wantPort: 80, wantInstances: 1},
		{title: "0 instances means 1", gateway: GatewaySpec{Instances: new(int32(0)), Port: 8080}, wantPort: 8080, wantInstances: 1},
		{title: "HTTPS alone", gateway: GatewaySpec{SecurePort: 443, SSLCertificateRef: "cert"}, wantTLS: true, wantInstances: 1},
		{title: "HTTPS without a certificate", gateway: GatewaySpec{SecurePort: 443}, wantInstances: 1},
		{
			title:    "HTTPS with OpenShift's certificate for the Service",
			gateway:  GatewaySpec{Port: 80, SecurePort: 443, Service: &RGWServiceSpec{Annotations: Annotations{servingCertAnnotation: "cert"}}},
			wantPort: 80, wantTLS: true, wantInstances: 1,
		},
	} {
		if got := tc.gateway.EffectivePort(); got != tc.wantPort {
			t.Errorf("%s: EffectivePort = %d, want %d", tc.title, got, tc.wantPort)
		}
		if got := tc.gateway.HasTLS(); got != tc.wantTLS {
			t.Errorf("%s: HasTLS = %v, want %v", tc.title, got, tc.wantTLS)
		}
		if got := tc.gateway.EffectiveInstances(); got != tc.wantInstances {
			t.Errorf("%s: EffectiveInstances = %d, want %d", tc.title, got, tc.wantInstances)
		}
	}
}

func TestDefaultPlacement(t *testing.T) {
	ordinary := PoolPlacementSpec{Name: "a", MetadataPoolName: "m", DataPoolName: "d"}
	namedDefault := PoolPlacementSpec{Name: "default", MetadataPoolName: "m", DataPoolName: "d"}
	markedDefault := PoolPlacementSpec{Name: "b", Default: true, MetadataPoolName: "m", DataPoolName: "d"}

	for _, tc := range []struct {
		title     string
		pools     ObjectSharedPoolsSpec
		wantName  string
		wantFound bool
	}{
		{title: "an empty spec"},
		{title: "no placement is marked", pools: ObjectSharedPoolsSpec{PoolPlacements: []PoolPlacementSpec{ordinary}}},
		{title: "the name default is not special", pools: ObjectSharedPoolsSpec{PoolPlacements: []PoolPlacementSpec{ordinary, namedDefault}}},
		{
			title:    "the marked placement is the default",
			pools:    ObjectSharedPoolsSpec{PoolPlacements: []PoolPlacementSpec{namedDefault, markedDefault}},
			wantName: "b", wantFound: true,
		},
		{
			title:     "metadataPoolName and dataPoolName form an unnamed default",
			pools:     ObjectSharedPoolsSpec{MetadataPoolName: "m", DataPoolName: "d", PoolPlacements: []PoolPlacementSpec{ordinary}},
			wantFound: true,
		},
		{title: "metadataPoolName alone is not enough", pools: ObjectSharedPoolsSpec{MetadataPoolName: "m"}},
	} {
		if got, found := tc.pools.DefaultPlacement(); got.Name != tc.wantName || found != tc.wantFound {
			t.Errorf("%s: DefaultPlacement = %q, %v, want %q, %v", tc.title, got.Name, found, tc.wantName, tc.wantFound)
		}
	}
}

func TestS3Enabled(t *testing.T) {
	s3Off := &S3Spec{Enabled: new(false)}
	for _, tc := range []struct {
		title     string
		protocols ProtocolSpec
		want      bool
	}{
		{title: "an empty spec", want: true},
		{title: "s3.enabled is unset", protocols: ProtocolSpec{S3: &S3Spec{}}, want: true},
		{title: "s3.enabled is false", protocols: ProtocolSpec{S3: s3Off}, want: false},
		{title: "enableAPIs overrides s3.enabled", protocols: ProtocolSpec{EnableAPIs: []ObjectStoreAPI{"swift", "s3"}, S3: s3Off}, want: true},
		{title: "enableAPIs lacks s3", protocols: ProtocolSpec{EnableAPIs: []ObjectStoreAPI{"swift"}}, want: false},
	} {
		if got := tc.protocols.IsS3Enabled(); got != tc.want {
			t.Errorf("%s: IsS3Enabled = %v, want %v", tc.title, got, tc.want)
		}
	}
}

func TestPoolSpec(t *testing.T) {
	replicated := PoolSpec{Replicated: ReplicatedSpec{Size: 3}}
	coded := PoolSpec{ErasureCoded: ErasureCodedSpec{DataChunks: 2, CodingChunks: 1}, FailureDomain: "rack"}
	if !replicated.IsReplicated() || replicated.IsErasureCoded() || replicated.IsEmpty() || replicated.EffectiveFailureDomain() != "host" {
		t.Errorf("want %+v to be only replicated, with the failure domain host", replicated)
	}
	if coded.IsReplicated() || !coded.IsErasureCoded() || coded.IsEmpty() || coded.EffectiveFailureDomain() != "rack" {
		t.Errorf("want %+v to be only erasure coded, with the failure domain rack", coded)
	}
	if !(&PoolSpec{}).IsEmpty() {
		t.Error("IsEmpty = false for an empty spec, want true")
	}

	for given, want := range map[string]string{"": "host", "rack": "rack"} {
		if got := (&ReplicatedSpec{SubFailureDomain: given}).EffectiveSubFailureDomain(); got != want {
			t.Errorf("EffectiveSubFailureDomain of %q = %q, want %q", given, got, want)
		}
	}
}

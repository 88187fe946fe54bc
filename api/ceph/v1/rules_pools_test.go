package v1_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	structuralschema "k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/validation"
	"k8s.io/apimachinery/pkg/runtime"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/validation/field"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	celconfig "k8s.io/apiserver/pkg/apis/cel"
	"sigs.k8s.io/yaml"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

const crdDir = "../../../deploy/crds"

// crdChecker validates objects of one kind as an API server does: the OpenAPI
// schema first, then the CEL rules.
type crdChecker struct {
	schema   *structuralschema.Structural
	validate func(obj map[string]any) field.ErrorList
	rules    *cel.Validator // nil when the kind has no rule
}

func newChecker(t *testing.T, plural string) *crdChecker {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(crdDir, "ceph.rook.io_"+plural+".yaml"))
	if err != nil {
		t.Fatalf("reading the CRD: %v", err)
	}
	var external apiextensionsv1.CustomResourceDefinition
	if err := yaml.Unmarshal(raw, &external); err != nil {
		t.Fatalf("decoding the CRD: %v", err)
	}
	var schema apiextensions.CustomResourceValidation
	if err := apiextensionsv1.Convert_v1_CustomResourceValidation_To_apiextensions_CustomResourceValidation(
		external.Spec.Versions[0].Schema, &schema, nil); err != nil {
		t.Fatalf("converting the schema: %v", err)
	}
	structural, err := structuralschema.NewStructural(schema.OpenAPIV3Schema)
	if err != nil {
		t.Fatalf("the schema is not structural: %v", err)
	}
	openAPI, _, err := validation.NewSchemaValidator(schema.OpenAPIV3Schema)
	if err != nil {
		t.Fatalf("making a validator: %v", err)
	}
	return &crdChecker{
		schema:   structural,
		validate: func(obj map[string]any) field.ErrorList { return validation.ValidateCustomResource(nil, obj, openAPI) },
		rules:    cel.NewValidator(structural, true, celconfig.PerCallLimit),
	}
}

// check returns the errors with which the API server would refuse obj. old is the stored object in an update, and
// nil in a creation.
func (c *crdChecker) check(obj, old map[string]any) []string {
	errs := c.validate(obj)
	if len(errs) == 0 && c.rules != nil {
		var before any
		if old != nil {
			before = old
		}
		errs, _ = c.rules.Validate(context.Background(), nil, c.schema, obj, before, celconfig.RuntimeCELCostBudget)
	}
	out := make([]string, 0, len(errs))
	for _, e := range errs {
		out = append(out, e.Error())
	}
	return out
}

// object returns an object with a spec that is given in YAML, or nil if spec is empty.
func object(t *testing.T, spec string) map[string]any {
	t.Helper()
	if spec == "" {
		return nil
	}
	return decode(t, []byte("{metadata: {name: a, namespace: b}, spec: "+spec+"}"))
}

// decode reads YAML as the API server does, whole numbers as int64.
func decode(t *testing.T, doc []byte) map[string]any {
	t.Helper()
	asJSON, err := yaml.YAMLToJSON(doc)
	if err != nil {
		t.Fatalf("converting %s: %v", doc, err)
	}
	var obj map[string]any
	if err := utiljson.Unmarshal(asJSON, &obj); err != nil {
		t.Fatalf("decoding %s: %v", doc, err)
	}
	return obj
}

// TestRules checks which specs the generated CRDs accept. Many nonsensical specs are accepted on purpose, because
// Rook's CRDs accept them too. The operator may still refuse them.
func TestRules(t *testing.T) {
	type testCase struct {
		title string
		// old is the spec before an update. It is empty for a new object.
		old, spec string
		// wantError is a part of the only error. It is empty if the API server accepts the spec.
		wantError string
	}

	oneMDS := `metadataServer: {activeCount: 1}, `
	for plural, cases := range map[string][]testCase{
		"cephblockpools": {
			{title: "replicated", spec: `{replicated: {size: 3}}`},
			{title: "an empty spec", spec: `{}`},
			{title: "size 0 beside erasure coding, as charts write it", spec: `{replicated: {size: 0}, erasureCoded: {dataChunks: 2, codingChunks: 1}}`},
			{title: "both replicated and erasure coded", spec: `{replicated: {size: 3}, erasureCoded: {dataChunks: 2, codingChunks: 1}}`},
			{title: "a spec.name that is no built-in pool", spec: `{name: mine, replicated: {size: 3}}`, wantError: "spec.name"},
			{title: "a device class that looks like a flag", spec: `{deviceClass: --yes-i-really-mean-it}`},
		},
		"cephblockpoolradosnamespaces": {
			{title: "plain", spec: `{blockPoolName: replicapool}`},
			{title: "builtin pool", spec: `{blockPoolName: .nfs}`},
			{title: "implicit", spec: `{blockPoolName: p, name: <implicit>}`},
			{title: "a name that looks like a flag", spec: `{blockPoolName: p, name: --force}`},
			{title: "a newline in the name", spec: `{blockPoolName: p, name: "a\nb"}`},
			{title: "a pool that looks like a shell command", spec: `{blockPoolName: "p;$(id)"}`},
			{title: "a remote namespace with a space", spec: `{blockPoolName: p, mirroring: {mode: image, remoteNamespace: "a b"}}`},
			{title: "changing the pool", old: `{blockPoolName: p}`, spec: `{blockPoolName: q}`, wantError: "blockPoolName cannot change"},
			{title: "changing the name", old: `{blockPoolName: p, name: a}`, spec: `{blockPoolName: p, name: b}`, wantError: "name cannot change"},
			{title: "changing the clusterID", old: `{blockPoolName: p, clusterID: a}`, spec: `{blockPoolName: p, clusterID: b}`, wantError: "clusterID cannot change"},
			{title: "adding mirroring", old: `{blockPoolName: p}`, spec: `{blockPoolName: p, mirroring: {mode: ""}}`},
		},
		"cephfilesystems": {
			{title: "plain", spec: `{` + oneMDS + `metadataPool: {replicated: {size: 3}}, dataPools: [{replicated: {size: 3}}]}`},
			{title: "no pools, for an existing filesystem", spec: `{` + oneMDS + `metadataPool: null, dataPools: null}`},
			{title: "pools without names", spec: `{` + oneMDS + `metadataPool: {replicated: {size: 3}}, dataPools: [{}, {}, {name: ""}]}`},
			{title: "erasure coded metadata", spec: `{` + oneMDS + `metadataPool: {erasureCoded: {dataChunks: 2, codingChunks: 1}}, dataPools: []}`},
			{title: "two pools of one name", spec: `{` + oneMDS + `metadataPool: {}, dataPools: [{name: a}, {name: b}, {name: a}]}`},
			{title: "a pool that looks like a flag", spec: `{` + oneMDS + `metadataPool: {}, dataPools: [{name: "-a"}]}`},
			{title: "no rank", spec: `{metadataServer: {activeCount: 0}, metadataPool: {}, dataPools: []}`, wantError: "activeCount"},
			{title: "more cache than memory", spec: `{metadataServer: {activeCount: 1, cacheMemoryLimitFactor: 1.5}, metadataPool: {}, dataPools: []}`, wantError: "cacheMemoryLimitFactor"},
		},
		"cephfilesystemsubvolumegroups": {
			{title: "plain", spec: `{filesystemName: myfs, quota: 10Gi}`},
			{title: "quota in bytes", spec: `{filesystemName: myfs, quota: 10737418240}`},
			{title: "negative quota", spec: `{filesystemName: myfs, quota: -10Gi}`},
			{title: "negative quota in bytes", spec: `{filesystemName: myfs, quota: -1}`},
			{title: "two pins", spec: `{filesystemName: myfs, pinning: {export: 1, random: 0.1}}`, wantError: "at most one of export"},
			{title: "the name ..", spec: `{filesystemName: myfs, name: ..}`},
			{title: "a name that looks like a path", spec: `{filesystemName: myfs, name: a/b}`},
			{title: "a filesystem that looks like a flag", spec: `{filesystemName: --fs}`},
			{title: "a bad pool", spec: `{filesystemName: myfs, dataPoolName: "a b"}`},
			{title: "a bad journal namespace", spec: `{filesystemName: myfs, csiMetadataRadosNamespace: -x}`},
			{title: "changing the filesystem", old: `{filesystemName: a}`, spec: `{filesystemName: b}`, wantError: "filesystemName cannot change"},
			{title: "changing the quota", old: `{filesystemName: a, quota: 1Gi}`, spec: `{filesystemName: a, quota: 2Gi}`},
		},
		"cephrbdmirrors": {
			{title: "plain", spec: `{count: 1}`},
			{title: "no daemon", spec: `{count: 0}`, wantError: "count"},
			{title: "too many", spec: `{count: 101}`},
		},
		"cephfilesystemmirrors": {
			{title: "empty", spec: `{}`},
			{title: "nulls, as charts write them", spec: `{placement: null, resources: null, annotations: null, labels: null}`},
		},
		"cephnfses": {
			{title: "plain", spec: `{server: {active: 1}}`},
			{title: "the deprecated spec.rados and empty values", spec: `{rados: {pool: nfs-ganesha, namespace: nfs-ns}, server: {active: 1, logLevel: "", hostNetwork: null}}`},
			{title: "no server", spec: `{server: {active: 0}}`},
			{title: "a log level with an option behind it", spec: `{server: {active: 1, logLevel: "NIV_INFO -x"}}`},
			{title: "Kerberos", spec: `{server: {active: 1}, security: {kerberos: {principalName: nfs, domainName: EXAMPLE.com}}}`},
			{title: "a config line in the domain", spec: `{server: {active: 1}, security: {kerberos: {domainName: "a;\nb"}}}`},
			{title: "a config line in the principal", spec: `{server: {active: 1}, security: {kerberos: {principalName: "a;}"}}}`},
		},
		"cephnvmeofgateways": {
			{title: "plain", spec: `{group: g, instances: 1}`},
			{title: "distinct ports", spec: `{group: g, instances: 1, ports: {ioPort: 4421}}`},
			{title: "no port given", spec: `{group: g, instances: 1, ports: {}}`},
			{title: "one port twice", spec: `{group: g, instances: 1, ports: {ioPort: 9000, gatewayPort: 9000}}`},
			{title: "a port on another's default", spec: `{group: g, instances: 1, ports: {ioPort: 8009}}`},
			{title: "too many", spec: `{group: g, instances: 33}`},
			{title: "a group that looks like a flag", spec: `{group: --g, instances: 1}`},
			{title: "a ConfigMap that looks like a path", spec: `{group: g, instances: 1, configMapRef: ../x}`},
		},
		"cephclients": {
			{title: "plain", spec: `{caps: {mon: allow r}}`},
			{title: "a name with the prefix client.", spec: `{name: client.a, caps: {}}`},
			{title: "a name that looks like a flag", spec: `{name: --a, caps: {}}`},
			{title: "a bad Secret", spec: `{secretName: A_b, caps: {}}`},
			{title: "changing the Secret", old: `{secretName: a, caps: {}}`, spec: `{secretName: b, caps: {}}`, wantError: "secretName cannot change"},
			{title: "lowering keyGeneration", old: `{caps: {}, security: {cephx: {keyGeneration: 2}}}`, spec: `{caps: {}, security: {cephx: {keyGeneration: 1}}}`, wantError: "keyGeneration cannot decrease"},
		},
	} {
		t.Run(plural, func(t *testing.T) {
			c := newChecker(t, plural)
			for _, tc := range cases {
				t.Run(tc.title, func(t *testing.T) {
					got := c.check(object(t, tc.spec), object(t, tc.old))
					switch {
					case tc.wantError == "" && len(got) > 0:
						t.Errorf("got the errors %q, want the spec to be accepted", got)
					case tc.wantError != "" && len(got) != 1:
						t.Errorf("want one error with %q, got %q", tc.wantError, got)
					case tc.wantError != "" && !strings.Contains(got[0], tc.wantError):
						t.Errorf("want an error with %q, got %q", tc.wantError, got[0])
					}
				})
			}
		})
	}
}

// Every example of these kinds decodes without an unknown field and breaks no
// rule.
func TestExamplesOfPoolsAndGateways(t *testing.T) {
	plurals := map[string]string{
		"CephBlockPool": "cephblockpools", "CephBlockPoolRadosNamespace": "cephblockpoolradosnamespaces",
		"CephFilesystem": "cephfilesystems", "CephFilesystemSubVolumeGroup": "cephfilesystemsubvolumegroups",
		"CephFilesystemMirror": "cephfilesystemmirrors", "CephRBDMirror": "cephrbdmirrors",
		"CephNFS": "cephnfses", "CephNVMeOFGateway": "cephnvmeofgateways", "CephClient": "cephclients",
	}
	scheme := runtime.NewScheme()
	if err := cephv1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob("../../../deploy/examples/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("no examples found (%v)", err)
	}
	checkers, seen := map[string]*crdChecker{}, map[string]int{}
	for _, file := range files {
		for _, doc := range documents(t, file) {
			obj := decode(t, doc)
			kind, _ := obj["kind"].(string)
			plural, ours := plurals[kind]
			if !ours || obj["apiVersion"] != cephv1.SchemeGroupVersion.String() {
				continue
			}
			seen[kind]++
			typed, err := scheme.New(cephv1.SchemeGroupVersion.WithKind(kind))
			if err != nil {
				t.Fatal(err)
			}
			if err := yaml.UnmarshalStrict(doc, typed); err != nil {
				t.Errorf("%s: %s: %v", filepath.Base(file), kind, err)
			}
			if checkers[plural] == nil {
				checkers[plural] = newChecker(t, plural)
			}
			for _, e := range checkers[plural].check(obj, nil) {
				t.Errorf("%s: %s: %s", filepath.Base(file), kind, e)
			}
		}
	}
	for kind := range plurals {
		if seen[kind] == 0 {
			t.Errorf("no example of %s", kind)
		}
	}
}

// documents splits a YAML file into its documents.
func documents(t *testing.T, file string) [][]byte {
	t.Helper()
	raw, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	reader := utilyaml.NewYAMLReader(bufio.NewReader(bytes.NewReader(raw)))
	var out [][]byte
	for {
		doc, err := reader.Read()
		if errors.Is(err, io.EOF) {
			return out
		}
		if err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		out = append(out, doc)
	}
}

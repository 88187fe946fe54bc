// Package api_test checks that the generated CRDs fit the API server's limits, stay compatible,
// accept every example in deploy/examples under strict field validation, reject invalid specs with
// a helpful message, and allow updates to objects that predate a rule.
//
// TestOnServer replaces CRDs, so it has an API server of its own. make test-integration runs it.
package api_test

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"sort"
	"strings"
	"testing"

	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	crdvalidation "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/validation"
	structuralschema "k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel"
	apiservervalidation "k8s.io/apiextensions-apiserver/pkg/apiserver/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	celconfig "k8s.io/apiserver/pkg/apis/cel"
	"sigs.k8s.io/yaml"
)

const (
	crdDir     = "../../deploy/crds"
	exampleDir = "../../deploy/examples"

	// kindCount is 19 kinds of ceph.rook.io, 6 of csi.ceph.io and 2 of objectbucket.io.
	kindCount = 27

	// annotationLimit is the most bytes that an object's annotations may have in total. `kubectl apply` without
	// --server-side stores the whole object in an annotation.
	annotationLimit = 256 << 10
)

// loadCRDs reads every CRD, by the plural of its kind.
func loadCRDs(t testing.TB) map[string]*apiextensionsv1.CustomResourceDefinition {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(crdDir, "*.yaml"))
	if err != nil {
		t.Fatalf("listing the CRDs: %v", err)
	}
	crds := map[string]*apiextensionsv1.CustomResourceDefinition{}
	for _, file := range files {
		raw, err := os.ReadFile(file)
		if err != nil {
			t.Fatalf("reading a CRD: %v", err)
		}
		crd := &apiextensionsv1.CustomResourceDefinition{}
		if err := yaml.UnmarshalStrict(raw, crd); err != nil {
			t.Fatalf("decoding %s: %v", file, err)
		}
		crds[crd.Spec.Names.Plural] = crd
	}
	if len(crds) < kindCount {
		t.Fatalf("deploy/crds holds %d kinds, want at least %d", len(crds), kindCount)
	}
	return crds
}

// TestCRDsAreValid runs the checks that an API server runs before it takes a CRD, the cost budget
// of CEL rules included.
func TestCRDsAreValid(t *testing.T) {
	for plural, external := range loadCRDs(t) {
		t.Run(plural, func(t *testing.T) {
			apiextensionsv1.SetObjectDefaults_CustomResourceDefinition(external)
			external.Status.StoredVersions = []string{external.Spec.Versions[0].Name}

			var crd apiextensions.CustomResourceDefinition
			if err := apiextensionsv1.Convert_v1_CustomResourceDefinition_To_apiextensions_CustomResourceDefinition(external, &crd, nil); err != nil {
				t.Fatal(err)
			}
			for _, e := range crdvalidation.ValidateCustomResourceDefinition(context.Background(), &crd) {
				t.Error(e)
			}
		})
	}
}

// TestCRDSizes keeps every CRD small enough for either way of `kubectl apply`.
func TestCRDSizes(t *testing.T) {
	for plural, crd := range loadCRDs(t) {
		raw, err := json.Marshal(crd)
		if err != nil {
			t.Fatal(err)
		}
		t.Logf("%-32s %7d bytes", plural, len(raw))
		if len(raw) >= annotationLimit {
			t.Errorf("%s has %d bytes: kubectl apply would have to keep it in an annotation of at most %d", plural, len(raw), annotationLimit)
		}
	}
}

// TestCELRuleCount fails when a CEL rule is added. A rule that Rook and ceph-csi-operator lack would reject manifests that they
// accept, so such a check belongs in internal/validate/refusal.
func TestCELRuleCount(t *testing.T) {
	var lines []string
	total := 0
	for plural, crd := range loadCRDs(t) {
		raw, err := json.Marshal(crd)
		if err != nil {
			t.Fatal(err)
		}
		n := strings.Count(string(raw), `"rule":`)
		total += n
		if n > 0 {
			lines = append(lines, plural+" "+strings.Repeat("*", n))
		}
	}
	sort.Strings(lines)
	t.Logf("%d CEL rules\n%s", total, strings.Join(lines, "\n"))

	if total != 51 {
		t.Errorf("%d CEL rules, want the 51 of Rook and ceph-csi-operator", total)
	}
}

// TestPrinterColumns checks that every kind shows its age, and its phase when it has one.
func TestPrinterColumns(t *testing.T) {
	for plural, crd := range loadCRDs(t) {
		for _, v := range crd.Spec.Versions {
			paths := map[string]bool{}
			for _, c := range v.AdditionalPrinterColumns {
				paths[c.JSONPath] = true
			}
			if !paths[".metadata.creationTimestamp"] {
				t.Errorf("%s shows no age", plural)
			}
			status, ok := v.Schema.OpenAPIV3Schema.Properties["status"]
			if _, hasPhase := status.Properties["phase"]; ok && hasPhase && !paths[".status.phase"] {
				t.Errorf("%s has a phase and does not show it", plural)
			}
		}
	}
}

// checker validates objects of one kind as an API server does, in this process.
type checker struct {
	structural *structuralschema.Structural
	schema     apiservervalidation.SchemaValidator
	rules      *cel.Validator // nil when the kind has no rule
}

func newChecker(t testing.TB, crd *apiextensionsv1.CustomResourceDefinition) *checker {
	t.Helper()
	var internal apiextensions.CustomResourceValidation
	if err := apiextensionsv1.Convert_v1_CustomResourceValidation_To_apiextensions_CustomResourceValidation(
		crd.Spec.Versions[0].Schema, &internal, nil); err != nil {
		t.Fatalf("converting the schema of %s: %v", crd.Name, err)
	}
	structural, err := structuralschema.NewStructural(internal.OpenAPIV3Schema)
	if err != nil {
		t.Fatalf("the schema of %s is not structural: %v", crd.Name, err)
	}
	schema, _, err := apiservervalidation.NewSchemaValidator(internal.OpenAPIV3Schema)
	if err != nil {
		t.Fatalf("making a validator of %s: %v", crd.Name, err)
	}
	return &checker{
		structural: structural,
		schema:     schema,
		rules:      cel.NewValidator(structural, true, celconfig.PerCallLimit),
	}
}

// check returns the validation errors for obj, given the stored object old. old is nil for a new object.
func (c *checker) check(obj, old map[string]any) field.ErrorList {
	errs := apiservervalidation.ValidateCustomResource(nil, obj, c.schema)
	if len(errs) > 0 || c.rules == nil {
		return errs
	}

	// A nil map in an interface is not nil, so it would count as a stored object.
	var before any
	if old != nil {
		before = old
	}
	errs, _ = c.rules.Validate(context.Background(), nil, c.structural, obj, before, celconfig.RuntimeCELCostBudget)
	return errs
}

package api_test

import (
	"context"
	"strings"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel/model"
	apiservervalidation "k8s.io/apiextensions-apiserver/pkg/apiserver/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	celconfig "k8s.io/apiserver/pkg/apis/cel"
	"k8s.io/apiserver/pkg/cel/common"
)

// update is a test case for ratcheting: an object that was stored before one of our validation rules existed, and two edits
// of it. old, elsewhere and worse are specs in YAML.
type update struct {
	title  string
	plural string
	// old breaks one of our rules.
	old string
	// elsewhere is old with a change of another field, which must be accepted.
	elsewhere string
	// worse is old with a different invalid value, which must be rejected.
	worse string
}

// updates returns the cases. They break the size limits of the kinds that tenants create, because those limits are the only
// rules that Rook's CRDs lack.
func updates() []update {
	long := strings.Repeat("x", 9000)
	return []update{
		{
			title:     "a long string",
			plural:    "cephobjectstoreusers",
			old:       `{store: s, displayName: ` + long + `}`,
			elsewhere: `{store: s, displayName: ` + long + `, quotas: {maxBuckets: 1}}`,
			worse:     `{store: s, displayName: y` + long + `}`,
		},
	}
}

// checkUpdate returns the validation errors for an update, ratcheting unchanged fields as the API
// server does.
func (c *checker) checkUpdate(obj, old map[string]any) field.ErrorList {
	correlated := common.NewCorrelatedObject(obj, old, &model.Structural{Structural: c.structural})
	errs := apiservervalidation.ValidateCustomResourceUpdate(nil, obj, old, c.schema, apiservervalidation.WithRatcheting(correlated))
	if c.rules == nil {
		return errs
	}
	more, _ := c.rules.Validate(context.Background(), nil, c.structural, obj, old, celconfig.RuntimeCELCostBudget, cel.WithRatcheting(correlated))
	return append(errs, more...)
}

func objectWithSpec(t testing.TB, spec string) map[string]any {
	t.Helper()
	return decode(t, []byte("{metadata: {name: a, namespace: default}, spec: "+spec+"}"))
}

// TestValidationRatcheting checks that an object that predates a rule accepts unrelated updates
// but no new violation.
func TestValidationRatcheting(t *testing.T) {
	crds := loadCRDs(t)
	for _, u := range updates() {
		t.Run(u.title, func(t *testing.T) {
			c := newChecker(t, crds[u.plural])
			if errs := c.check(objectWithSpec(t, u.old), nil); len(errs) == 0 {
				t.Fatal("the old object breaks no rule: the test shows nothing")
			}
			if errs := c.checkUpdate(objectWithSpec(t, u.elsewhere), objectWithSpec(t, u.old)); len(errs) > 0 {
				t.Errorf("a change elsewhere was refused: %v", errs.ToAggregate())
			}
			if errs := c.checkUpdate(objectWithSpec(t, u.worse), objectWithSpec(t, u.old)); len(errs) == 0 {
				t.Error("another breach of the rule was accepted")
			}
		})
	}
}

// loosen returns a copy of a CRD without its CEL rules, patterns and size limits. The copy stands for the CRD of an
// older release.
func loosen(crd *apiextensionsv1.CustomResourceDefinition) *apiextensionsv1.CustomResourceDefinition {
	out := crd.DeepCopy()
	for i := range out.Spec.Versions {
		loosenSchema(out.Spec.Versions[i].Schema.OpenAPIV3Schema)
	}
	return out
}

func loosenSchema(s *apiextensionsv1.JSONSchemaProps) {
	if s == nil {
		return
	}
	s.XValidations, s.Pattern, s.MaxLength, s.MaxItems = nil, "", nil, nil
	for name, p := range s.Properties {
		loosenSchema(&p)
		s.Properties[name] = p
	}
	if s.Items != nil {
		loosenSchema(s.Items.Schema)
	}
	if s.AdditionalProperties != nil {
		loosenSchema(s.AdditionalProperties.Schema)
	}
}

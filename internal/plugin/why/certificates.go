package why

import (
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/cluster/certificate"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
)

// expiringCertificate returns a warning for an object's certificate that expires soon, a problem for one that has
// expired, and otherwise nil.
func expiringCertificate(obj client.Object) *Finding {
	c := meta.FindStatusCondition(kube.Conditions(obj), names.ConditionCertificateExpiring)
	if c == nil || c.Status != metav1.ConditionTrue {
		return nil
	}

	state := Warning
	if c.Reason == certificate.ReasonExpired {
		state = Problem
	}
	return newFinding("certificate of "+kit.Name(obj)).setFromOperator(state, obj.GetNamespace(), c.Message)
}

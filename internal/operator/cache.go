package operator

import (
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	bucketv1alpha1 "github.com/castellan-storage/castellan/api/objectbucket/v1alpha1"
	"github.com/castellan-storage/castellan/internal/kube/lenient"
)

// scheme returns a scheme with the built-in kinds and the operator's CRDs.
func scheme() *runtime.Scheme {
	kinds := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{
		clientgoscheme.AddToScheme, cephv1.AddToScheme, csiv1.AddToScheme, bucketv1alpha1.AddToScheme,
	} {
		if err := add(kinds); err != nil {
			// The kinds are fixed at build time, so any test would catch this.
			panic("registering kinds: " + err.Error())
		}
	}
	return kinds
}

// decoder keeps an invalid or oversized custom resource from failing the reads of all others. It limits the size of the
// kinds that tenants can create.
func decoder() *lenient.Decoder {
	var limited []runtime.Object
	for _, kind := range tenantKinds() {
		limited = append(limited, kind)
	}
	return lenient.New(scheme(), customGroups(), limited...)
}

// customGroups returns the API groups of the operator's CRDs.
func customGroups() []string {
	return []string{cephv1.SchemeGroupVersion.Group, csiv1.SchemeGroupVersion.Group, bucketv1alpha1.SchemeGroupVersion.Group}
}

package cleanup

import (
	"fmt"
	"reflect"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/castellan-storage/castellan/internal/node/sanitize/task"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/testing/kittest"
)

// The host list of 10,000 OSDs, on 1,000 nodes or on PVCs, fits into one ConfigMap and is read back unchanged.
func TestTenThousandOSDsFitTheRecord(t *testing.T) {
	for _, onPVCs := range []bool{false, true} {
		hosts := Hosts{}
		for id := range 10000 {
			node := fmt.Sprintf("ip-10-0-%d-%d.eu-central-1.compute.internal", id%1000/250, id%250)
			h := Host{Name: node, Node: node, OSDs: []task.OSD{{ID: id, UUID: string(uuid.NewUUID())}}}
			pvc := func(role string) string { return fmt.Sprintf("set1-%s-%d%s", role, id, rand.String(5)) }
			if onPVCs {
				h.Volumes = &wire.Volumes{
					Data: pvc("data"), DB: pvc("metadata"), Set: "set1", Index: id, Host: node,
					Topology: "topology.kubernetes.io/zone=a", Location: "root=default zone=a host=" + node,
				}
				h.Name, h.Node = h.Volumes.Data, ""
			}
			hosts.add(h)
		}

		cm := &corev1.ConfigMap{Namespace: "ns", Name: hostsRecord.Name(), Data: hosts.Data(nil, "fsid")}
		for _, value := range cm.Data {
			t.Log(len(value))
			if len(value) > corev1.MaxSecretSize {
				t.Fatalf("on PVCs %t: the record has %d bytes, want at most %d", onPVCs, len(value), corev1.MaxSecretSize)
			}
		}

		store, err := kittest.NewStore(scheme.Scheme, cm)
		if err != nil {
			t.Fatal(err)
		}
		if got, _, _, err := Read(t.Context(), store.Client(), "ns"); err != nil || !reflect.DeepEqual(got, hosts) {
			t.Errorf("on PVCs %t: read %d of %d hosts: %v", onPVCs, len(got), len(hosts), err)
		}
	}
}

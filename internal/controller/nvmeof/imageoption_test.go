package nvmeof

import (
	"context"
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph/nvmegw"
	ct "github.com/castellan-storage/castellan/internal/testing/childtest"
)

const imageOption = "mgr/cephadm/container_image_nvmeof"

// Every key with `mon allow rw`, such as that of an S3 gateway, may run `config set`. So may the owner
// of an external cluster. Neither may choose the image of a privileged container.
func TestCephOptionCannotChooseThePrivilegedImage(t *testing.T) {
	const other = "example.com/other:1"
	harmless := func(name string) func(*appsv1.Deployment) error {
		return func(d *appsv1.Deployment) error {
			if c := d.Spec.Template.Spec.Containers[0]; c.Image == other && *c.SecurityContext.Privileged {
				return fmt.Errorf("%s runs %s as a privileged container", name, other)
			}
			return nil
		}
	}
	newFixture(t).Play(t,
		ct.Create(newGateway()),
		ready(),

		ct.Step("config set", func(_ context.Context, f *ct.Fixture) error {
			f.Ceph.SetOption("mgr", imageOption, other)
			return nil
		}),
		ct.Verify(&appsv1.Deployment{ObjectMeta: named(gatewayA)}, harmless(gatewayA)),
		ct.Verify(&appsv1.Deployment{ObjectMeta: named(gatewayB)}, harmless(gatewayB)),
	)
}

// Without spec.image, the image of a former operator's gateway is used for new gateways too, and survives an update.
func TestAdoptedGatewaysKeepTheirImage(t *testing.T) {
	former := ct.FormerDeployment(gatewayA, container, map[string]string{"app": app, ownerLabel: "gw", "ceph_daemon_id": "gw-a"})
	former.Spec.Template.Spec.Containers[0].Image = "mirror/nvmeof:1"
	newFixture(t).Play(t,
		ct.Create(former),
		ct.Create(newGateway()),
		ct.Runs(gatewayB, "mirror/nvmeof:1"),

		become(nvmegw.Available, gatewayA, gatewayB),
		edit(func(s *cephv1.NVMeOFGatewaySpec) { s.PriorityClassName = "high" }),
		ct.Runs(gatewayA, "high", "mirror/nvmeof:1"),
	)
}

func TestRefusedImageLeavesGatewaysRunning(t *testing.T) {
	newFixture(t).Play(t,
		ct.Restrict(""),
		ct.Create(newGateway()),
		ready(),

		setImage("other:1"),
		expect("InvalidSpec", "spec.image"),
		ct.Runs(gatewayA, "nvmeof:1.7"),
		ct.Runs(gatewayB, "nvmeof:1.7"),

		ct.Delete(newGateway()),
		only(),
	)
}

// Package act converts replacement steps into effects and executes them. Each step is one row in
// steps.go, with its preconditions, its change to Kubernetes or Ceph, and its event.
//
// The package uses only its arguments. Package plan chooses the step, and package confirm checks
// preconditions.
package act

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"syscall"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/cluster/access"
	"github.com/castellan-storage/castellan/internal/cluster/osdkey"
	"github.com/castellan-storage/castellan/internal/controller/osd/deviceset"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
)

// Patch updates one Deployment, and fails if it has changed since it was read. It ignores the
// do-not-reconcile label, which this controller set itself.
type Patch struct {
	What      string
	ID        int
	Namespace string
	Name      string
	UID       types.UID
	Version   string
	// Annotations and Labels to set; nil removes.
	Annotations, Labels map[string]*string
	Replicas            *int32
}

// NewPatch returns an empty patch of d, the Deployment of OSD id.
func NewPatch(d *appsv1.Deployment, id int, what string) Patch {
	return Patch{What: what, ID: id, Namespace: d.Namespace, Name: d.Name, UID: d.UID, Version: d.ResourceVersion, Annotations: map[string]*string{}, Labels: map[string]*string{}}
}

// String implements kit.Action.
func (p Patch) String() string { return fmt.Sprintf("patching osd.%d: %s", p.ID, p.What) }

// Kind is the metric label.
func (Patch) Kind() string { return "patch" }

// Command is one mutation of Ceph.
type Command struct {
	What string
	// NoData is true if Ceph's safety check is skipped because the OSD cannot hold data.
	NoData bool
	send   func(context.Context, ceph.Commander) error
}

// String implements kit.Action.
func (c Command) String() string { return c.What }

// Kind is the metric label.
func (c Command) Kind() string { return "ceph" }

// RemoveDeployment deletes the Deployment of an OSD that Ceph does not have.
type RemoveDeployment struct {
	Namespace, Name string
	UID             types.UID
	Version         string
}

// String implements kit.Action.
func (r RemoveDeployment) String() string { return "deleting Deployment " + r.Name }

// Kind is the metric label.
func (RemoveDeployment) Kind() string { return "delete" }

// Doer executes the actions of this package.
type Doer struct {
	Access access.Reader
	Write  client.Client
}

// Do implements kit.Doer. If Ceph refuses a step as unsafe, the result is a wait.
func (d Doer) Do(ctx context.Context, cl *cephv1.CephCluster, action kit.Action) error {
	switch a := action.(type) {
	case Patch:
		return d.patch(ctx, a)
	case deviceset.Patch:
		return a.Send(ctx, d.Write)
	case osdkey.Discard:
		return a.Send(ctx, d.Write)
	case Command:
		return d.command(ctx, cl, a)
	case RemoveDeployment:
		dep := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: a.Namespace, Name: a.Name}}
		err := d.Write.Delete(ctx, dep, client.Preconditions{UID: &a.UID, ResourceVersion: &a.Version}, client.PropagationPolicy(metav1.DeletePropagationBackground))
		return client.IgnoreNotFound(err)
	}
	return fmt.Errorf("%s: no such action or check", action)
}

func (d Doer) patch(ctx context.Context, p Patch) error {
	meta := map[string]any{"uid": string(p.UID), "resourceVersion": p.Version}
	if len(p.Annotations) > 0 {
		meta["annotations"] = p.Annotations
	}
	if len(p.Labels) > 0 {
		meta["labels"] = p.Labels
	}
	body := map[string]any{"metadata": meta}
	if p.Replicas != nil {
		body["spec"] = map[string]any{"replicas": *p.Replicas}
	}
	b, err := json.Marshal(body)
	if err != nil {
		return fmt.Errorf("encoding the patch: %w", err)
	}
	dep := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: p.Namespace, Name: p.Name}}
	return d.Write.Patch(ctx, dep, client.RawPatch(types.MergePatchType, b), client.FieldOwner(kube.FieldOwner))
}

func (d Doer) command(ctx context.Context, cl *cephv1.CephCluster, a Command) error {
	stored, err := d.Access.Read(ctx, cl.Namespace)
	if err != nil {
		return err
	}
	if !stored.HasMons() {
		return errors.New("the cluster's mons are not known")
	}
	return refused(a.send(ctx, stored.Ceph))
}

// refused converts Ceph's EBUSY and EAGAIN into a wait.
func refused(err error) error {
	var e *ceph.Error
	if errors.As(err, &e) && (e.Errno == syscall.EBUSY || e.Errno == syscall.EAGAIN) {
		return kit.Waiting(kit.Wait{Reason: "NotSafeToDestroy", Message: "Ceph refuses: " + e.Status, For: time.Second})
	}
	return err
}

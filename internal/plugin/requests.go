package plugin

import (
	"cmp"
	"context"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/names"
)

// Annotate sets an annotation of the CephCluster to the result of value, or removes it if that is "".
// It reads the latest CephCluster into c before each call of value, so value can build on c. After a conflict it starts again.
func (p *Plugin) Annotate(ctx context.Context, c *cephv1.CephCluster, key string, value func() string) error {
	err := cli.Edit(ctx, p.Client, c, func(c *cephv1.CephCluster) error {
		v := value()
		metav1.SetMetaDataAnnotation(&c.ObjectMeta, key, v)
		if v == "" {
			delete(c.Annotations, key)
		}
		return nil
	})
	return Explain(err, "changing the annotation "+key+" of CephCluster "+c.Name)
}

// refresh replaces c with the latest CephCluster. It decodes into a new object, because decoding into c would keep
// the annotations that have been removed.
func (p *Plugin) refresh(ctx context.Context, c *cephv1.CephCluster) error {
	var latest cephv1.CephCluster
	if err := p.Client.Get(ctx, client.ObjectKeyFromObject(c), &latest); err != nil {
		return err
	}

	*c = latest
	return nil
}

// ConditionOf returns a condition of the cluster, or the zero value.
func ConditionOf(c *cephv1.CephCluster, condition cephv1.ConditionType) cephv1.Condition {
	return *cmp.Or(cephv1.FindCondition(c.Status.Conditions, condition), &cephv1.Condition{})
}

// ProgressFunc returns what the operator says about unfinished work, or "".
type ProgressFunc func(*cephv1.CephCluster) string

// ConditionProgress reports the message of a condition while that is False.
func ConditionProgress(condition cephv1.ConditionType) ProgressFunc {
	return func(c *cephv1.CephCluster) string {
		if state := ConditionOf(c, condition); state.Status == corev1.ConditionFalse {
			return state.Message
		}
		return ""
	}
}

// ComponentProgress reports the message of a component.
func ComponentProgress(name string) ProgressFunc {
	return func(c *cephv1.CephCluster) string { return DescribeProblems(c, name) }
}

// AwaitOperator prints the operator's progress until done returns true or an error. It reads the latest CephCluster
// into c before each call of done, and keeps waiting during an outage of the API server.
func (p *Plugin) AwaitOperator(ctx context.Context, c *cephv1.CephCluster, progress ProgressFunc, done func() (bool, error)) error {
	return p.AwaitCluster(ctx, c, func(context.Context) (string, error) {
		if ok, err := done(); ok || err != nil {
			return "", err
		}

		if message := progress(c); message != "" {
			return "the operator: " + message, nil
		}
		return "the operator to notice the request", nil
	})
}

// WarnOfKeys prints a warning if the operator reports a problem with the encryption keys. Call it before a step that
// stops OSDs or leads to a reboot, because an encrypted OSD needs its key to start again.
func (p *Plugin) WarnOfKeys(c *cephv1.CephCluster) {
	if c.Status.Components[names.ComponentEncryption].State == cephv1.ComponentBlocked {
		p.Progress("Warning: an encrypted OSD cannot start again without its key, and the operator reports: %s",
			DescribeProblems(c, names.ComponentEncryption))
	}
}

// AwaitCluster is like Await, but reads the latest CephCluster into c before each call of pending. It keeps waiting
// during an outage of the API server, and fails if the CephCluster is gone.
func (p *Plugin) AwaitCluster(ctx context.Context, c *cephv1.CephCluster, pending func(context.Context) (string, error)) error {
	return p.Await(ctx, func(ctx context.Context) (string, error) {
		err := p.refresh(ctx, c)
		if apierrors.IsNotFound(err) {
			return "", err
		}
		if err != nil {
			return "the API server: " + err.Error(), nil //nolint:nilerr // it is shown as progress
		}
		return pending(ctx)
	})
}

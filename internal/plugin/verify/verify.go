// Package verify implements "kubectl castellan verify", which uses each StorageClass as an application would.
//
// It works with temporary copies of the classes that have the policy Delete. A PVC of the original class could be bound to
// a PersistentVolume that holds a user's data, and its volume could be retained. The copies belong to the temporary
// namespace, so deleting that removes everything.
package verify

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/plugin"
	"github.com/castellan-storage/castellan/internal/plugin/why"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// parallel limits both the classes that are checked at once, and the nodes of each.
const parallel = 5

// Options select what Run checks.
type Options struct {
	// Classes are names of StorageClasses. Without any, all of the cluster's are checked.
	Classes []string
	// AllNodes adds a check of each class on each node.
	AllNodes bool
}

// run is one run of the command.
type run struct {
	*plugin.Plugin
	Options
	target plugin.Target
	// clusterNamespace is the namespace of the CephCluster.
	clusterNamespace string

	// namespace is the temporary namespace. It holds the run's PVCs and pods, and owns the copies of classes.
	namespace *corev1.Namespace
	image     image
	nodes     []node

	// explaining lets one diagnosis run at a time, since each fetches the OSD map.
	explaining sync.Mutex
}

// Run checks the classes. It returns an error only if it could not begin: failed checks, an interruption and
// objects that could not be deleted are in the report. The cleanup continues after ctx has ended.
func Run(ctx context.Context, p *plugin.Plugin, target plugin.Target, opt Options) (Report, error) {
	begun := p.Now()
	r := &run{Plugin: p, Options: opt, target: target}
	classes, err := r.prepare(ctx)
	if err != nil {
		return Report{}, err
	}

	r.namespace = newNamespace(strings.ToLower(rand.Text()[:5]))
	p.Progress("Checking %d StorageClass(es) in the temporary namespace %s", len(classes), r.namespace.Name)

	// Ctrl-C must not cancel this request, because the API server might still create the namespace, and nothing would delete
	// it.
	if err := p.Client.Create(context.WithoutCancel(ctx), r.namespace); err != nil {
		return Report{}, plugin.Explain(err, "creating namespace "+r.namespace.Name)
	}

	var report Report
	if err := r.fillNamespace(ctx); err != nil {
		report.Checks = []Check{{Name: "set up", Result: Failed, Message: err.Error()}}
	} else {
		report.Checks = checkInParallel(classes, func(i int) []Check { return r.newClassRun(i, &classes[i]).check(ctx) })
	}

	report.Interrupted = ctx.Err() != nil
	report.Checks = append(report.Checks, r.cleanUp(context.WithoutCancel(ctx), report.Interrupted))
	report.Seconds = seconds(p.Now().Sub(begun))
	return report, nil
}

// prepare reads what the run needs, and changes nothing.
func (r *run) prepare(ctx context.Context) ([]storagev1.StorageClass, error) {
	err := r.Require(ctx, "", "create,list,delete namespaces", "create,list,delete storageclasses.storage.k8s.io",
		"create,get,delete pods", "create,get,list,patch,delete persistentvolumeclaims", "get,list persistentvolumes")
	if err != nil {
		return nil, err
	}

	var all storagev1.StorageClassList
	if err := r.Client.List(ctx, &all); err != nil {
		return nil, plugin.Explain(err, "listing StorageClasses")
	}
	classes, err := selectClasses(all.Items, r.Classes)
	if err != nil {
		return nil, err
	}

	r.clusterNamespace, err = r.Namespace(ctx, r.target)
	if err != nil {
		return nil, err
	}
	r.image, err = readImage(ctx, r.Plugin, r.target)
	if err != nil {
		return nil, err
	}
	r.nodes, err = readNodes(ctx, r.Client)
	if err != nil {
		return nil, err
	}
	return classes, r.mentionOtherRuns(ctx)
}

// selectClasses returns the classes with a provisioner of Ceph that are in names, or all of them if names is empty. It leaves
// out the copies that a run has made.
func selectClasses(all []storagev1.StorageClass, names []string) ([]storagev1.StorageClass, error) {
	var selected []storagev1.StorageClass
	missing := slices.Clone(names)
	for _, class := range all {
		ofCeph := volumes.DriverOf(class.Provisioner) != "" || isBucketClass(&class)
		temporary := class.Labels[appLabel] == app
		asked := len(names) == 0 || slices.Contains(names, class.Name)
		if ofCeph && !temporary && asked {
			selected = append(selected, class)
			missing = slices.DeleteFunc(missing, func(name string) bool { return name == class.Name })
		}
	}

	if len(missing) > 0 {
		return nil, fmt.Errorf("there is no StorageClass %s with a provisioner of Ceph: see `kubectl get storageclass`", missing[0])
	}
	if len(selected) == 0 {
		return nil, errors.New("there is no StorageClass with a provisioner of Ceph: create one, as the cluster chart does")
	}
	return selected, nil
}

// mentionOtherRuns names the namespaces of runs that were killed, or are still in progress.
func (r *run) mentionOtherRuns(ctx context.Context) error {
	var list corev1.NamespaceList
	if err := r.Client.List(ctx, &list, client.MatchingLabels{appLabel: app}); err != nil {
		return plugin.Explain(err, "listing namespaces")
	}
	for _, other := range list.Items {
		if other.DeletionTimestamp == nil {
			r.Progress("Namespace %[1]s is from another run. If that was killed: `kubectl delete namespace %[1]s`", other.Name)
		}
	}
	return nil
}

// checkInParallel runs the checks of several items in parallel, and returns them in the order of the items.
func checkInParallel[T any](items []T, check func(i int) []Check) []Check {
	checks := make([][]Check, len(items))
	var group errgroup.Group
	group.SetLimit(parallel)
	for i := range items {
		group.Go(func() error {
			checks[i] = check(i)
			return nil
		})
	}
	_ = group.Wait() // failures are in the checks
	return slices.Concat(checks...)
}

// failure is an error with the subject that "why" can explain, such as "pvc/data".
type failure struct {
	error
	subject string
}

// skip is the reason why a check does not apply.
type skip string

// Error implements error.
func (s skip) Error() string { return string(s) }

// measure runs do, and returns check with the result and the duration. If do fails, it asks "why" for the causes. do may set
// the Node of the check and, if it passes, a Message.
func (r *run) measure(ctx context.Context, check Check, do func(*Check) error) Check {
	if ctx.Err() != nil {
		check.Result = Skipped
		check.Message = "interrupted"
		return check
	}

	begun := r.Now()
	err := do(&check)
	check.Seconds = seconds(r.Now().Sub(begun))

	_, skipped := errors.AsType[skip](err)
	switch {
	case err == nil:
		check.Result = Passed
	case skipped:
		check.Result = Skipped
		check.Message = err.Error()
	case ctx.Err() != nil:
		check.Result = Skipped
		check.Message = "interrupted: " + err.Error()
	default:
		check.Result = Failed
		check.Message = err.Error()
		if f, ok := errors.AsType[failure](err); ok {
			check.Causes, check.Notes = r.explain(ctx, f.subject)
		}
	}
	return check
}

// explain asks "why" about a subject, and returns the root causes and the notes. It leaves out the causes about the run's own
// objects, because the check's message says what is wrong with those.
func (r *run) explain(ctx context.Context, subject string) (causes []why.Finding, notes []string) {
	r.explaining.Lock()
	defer r.explaining.Unlock()

	answer, err := why.Ask(ctx, r.Plugin, plugin.Target{Namespace: r.namespace.Name, Explicit: true, Name: r.target.Name}, subject)
	if err != nil {
		return []why.Finding{{Subject: subject, State: why.Unknown, Message: err.Error()}}, nil
	}

	for _, cause := range answer.RootCauses {
		if strings.Contains(cause.Subject, r.namespace.Name+"/") {
			continue
		}
		// A cause names the original of a class, because its copy is about to be deleted.
		cause.Subject = strings.TrimSuffix(strings.Replace(cause.Subject, r.copyName(""), "", 1), perNodeSuffix)
		causes = append(causes, cause)
	}
	return causes, answer.Notes
}

func seconds(d time.Duration) float64 { return d.Round(100 * time.Millisecond).Seconds() }

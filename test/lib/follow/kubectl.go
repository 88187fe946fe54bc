package follow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// kubectlCall is a command line of kubectl.
type kubectlCall struct {
	*User
	namespace, selector, patch, patchType string
	replicas                              int
	overwrite, force                      bool
	// changes are the words that end the command line, such as KEY=VALUE or KEY-.
	changes []string
}

// kubectl runs those commands of kubectl that change something, through the API. It fails for any other command or flag.
func (u *User) kubectl(ctx context.Context, args []string) error {
	call := kubectlCall{User: u}
	flags := pflag.NewFlagSet("kubectl", pflag.ContinueOnError)
	flags.StringVarP(&call.namespace, "namespace", "n", "default", "")
	flags.StringVarP(&call.selector, "selector", "l", "", "")
	flags.StringVarP(&call.patch, "patch", "p", "", "")
	flags.StringVar(&call.patchType, "type", "merge", "")
	flags.IntVar(&call.replicas, "replicas", -1, "")
	flags.BoolVar(&call.overwrite, "overwrite", false, "")
	flags.BoolVar(&call.force, "force", false, "")
	flags.String("field-manager", "", "")
	if err := flags.Parse(args); err != nil {
		return err
	}

	verb, operands := flags.Arg(0), flags.Args()[1:]
	switch verb {
	case "rollout":
		verb, operands = "rollout "+operands[0], operands[1:]
	case "cordon", "uncordon":
		operands = slices.Insert(operands, 0, "node")
	}
	change := call.verbs(ctx)[verb]
	if change == nil {
		return fmt.Errorf("kubectl %s is not simulated", verb)
	}

	// No name has an equals sign, or ends with a dash.
	if i := slices.IndexFunc(operands, func(w string) bool { return strings.Contains(w, "=") || strings.HasSuffix(w, "-") }); i >= 0 {
		operands, call.changes = operands[:i], operands[i:]
	}

	objects, err := call.objects(ctx, operands)
	for _, obj := range objects {
		err = errors.Join(err, change(obj))
	}
	return err
}

// verbs returns what each command does to one object.
func (c *kubectlCall) verbs(ctx context.Context) map[string]func(*unstructured.Unstructured) error {
	merge := func(patch string) func(*unstructured.Unstructured) error {
		return func(obj *unstructured.Unstructured) error {
			return c.Client.Patch(ctx, obj, client.RawPatch(types.MergePatchType, []byte(patch)))
		}
	}
	const restart = `{"spec":{"template":{"metadata":{"annotations":{"kubectl.kubernetes.io/restartedAt":%q}}}}}`

	return map[string]func(*unstructured.Unstructured) error{
		"scale":           merge(fmt.Sprintf(`{"spec":{"replicas":%d}}`, c.replicas)),
		"cordon":          merge(`{"spec":{"unschedulable":true}}`),
		"uncordon":        merge(`{"spec":{"unschedulable":null}}`),
		"rollout resume":  merge(`{"spec":{"paused":null}}`),
		"rollout restart": merge(fmt.Sprintf(restart, c.Now().Format(time.RFC3339))),
		"annotate":        func(obj *unstructured.Unstructured) error { return c.setMetadata(ctx, obj, "annotations") },
		"label":           func(obj *unstructured.Unstructured) error { return c.setMetadata(ctx, obj, "labels") },
		"taint":           func(obj *unstructured.Unstructured) error { return c.taint(ctx, obj.GetName()) },
		"delete":          func(obj *unstructured.Unstructured) error { return c.delete(ctx, obj) },
		"patch": func(obj *unstructured.Unstructured) error {
			return c.Client.Patch(ctx, obj, client.RawPatch(types.PatchType("application/"+c.patchType+"-patch+json"), []byte(c.patch)))
		},
	}
}

// objects reads what the operands name, which are KIND NAME..., KIND/NAME, or KIND with a selector. Each name must exist.
func (c *kubectlCall) objects(ctx context.Context, operands []string) (objects []*unstructured.Unstructured, _ error) {
	operands = strings.FieldsFunc(strings.Join(operands, " "), func(r rune) bool { return r == ' ' || r == '/' })
	if len(operands) == 0 || len(operands) == 1 && c.selector == "" {
		return nil, errors.New("it names no object")
	}
	kind, err := c.kindOf(operands[0])
	if err != nil {
		return nil, err
	}
	selector, err := labels.Parse(c.selector)
	if err != nil {
		return nil, err
	}

	var list unstructured.UnstructuredList
	list.SetGroupVersionKind(kind.GroupVersion().WithKind(kind.Kind + "List"))
	if err := c.Client.List(ctx, &list, client.MatchingLabelsSelector{Selector: selector}); err != nil {
		return nil, err
	}

	names := operands[1:]
	for i := range list.Items {
		obj := &list.Items[i]
		inNamespace := obj.GetNamespace() == "" || obj.GetNamespace() == c.namespace
		selected := len(names) == 0 || slices.Contains(names, obj.GetName())
		if inNamespace && selected {
			objects = append(objects, obj)
		}
	}
	if len(objects) < max(len(names), 1) {
		return nil, fmt.Errorf("namespace %s has only %d such objects", c.namespace, len(objects))
	}
	return objects, nil
}

// kindOf resolves a kind, its plural or its short name.
func (c *kubectlCall) kindOf(word string) (schema.GroupVersionKind, error) {
	word, _, _ = strings.Cut(strings.ToLower(word), ".")
	word = cmp.Or(map[string]string{"pv": "persistentvolume", "pvc": "persistentvolumeclaim", "obc": "objectbucketclaim"}[word], word)

	for kind := range c.Client.Scheme().AllKnownTypes() {
		plural, singular := meta.UnsafeGuessKindToResource(kind)
		served := kind.Version == "v1" || kind.Group == "objectbucket.io"
		if served && slices.Contains([]string{plural.Resource, singular.Resource}, word) {
			return kind, nil
		}
	}
	return schema.GroupVersionKind{}, fmt.Errorf("there is no resource %q", word)
}

// setMetadata changes labels or annotations. Like kubectl, it replaces a value only with --overwrite.
func (c *kubectlCall) setMetadata(ctx context.Context, obj *unstructured.Unstructured, field string) error {
	if len(c.changes) == 0 {
		return errors.New("it names no change")
	}

	for _, change := range c.changes {
		key, value, sets := strings.Cut(change, "=")
		if !sets {
			unstructured.RemoveNestedField(obj.Object, "metadata", field, strings.TrimSuffix(key, "-"))
			continue
		}

		old, found, _ := unstructured.NestedString(obj.Object, "metadata", field, key)
		if found && old != value && !c.overwrite {
			return fmt.Errorf("%s already has a value, and --overwrite is not set", key)
		}
		if err := unstructured.SetNestedField(obj.Object, value, "metadata", field, key); err != nil {
			return err
		}
	}
	return c.Client.Update(ctx, obj)
}

// taint adds each KEY=VALUE:EFFECT to a node, and removes each that ends with a dash.
func (c *kubectlCall) taint(ctx context.Context, name string) error {
	var node corev1.Node
	if err := c.Client.Get(ctx, client.ObjectKey{Name: name}, &node); err != nil {
		return err
	}

	for _, change := range c.changes {
		change, removes := strings.CutSuffix(change, "-")
		pair, effect, _ := strings.Cut(change, ":")
		key, value, _ := strings.Cut(pair, "=")

		node.Spec.Taints = slices.DeleteFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.Key == key })
		if !removes {
			node.Spec.Taints = append(node.Spec.Taints, corev1.Taint{Key: key, Value: value, Effect: corev1.TaintEffect(effect)})
		}
	}
	return c.Client.Update(ctx, &node)
}

func (c *kubectlCall) delete(ctx context.Context, obj client.Object) error {
	options := []client.DeleteOption{client.PropagationPolicy(metav1.DeletePropagationBackground)}
	if c.force {
		options = append(options, client.GracePeriodSeconds(0))
	}
	return c.Client.Delete(ctx, obj, options...)
}

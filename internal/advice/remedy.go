package advice

import (
	"slices"
	"strings"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/names"
)

// Remedy is a list of steps. It is built with chained calls, each of which returns a new Remedy:
//
//	advice.Do("keep its disk").Then("start it").Kubectl(namespace, "scale deployment %s --replicas=1", name)
//
// Every format and its arguments go through Format. A command belongs in Kubectl, Plugin or Command, never in a text.
type Remedy []cephv1.Step

// Do returns a remedy with one step.
func Do(format Text, args ...any) Remedy { return Remedy{}.Then(format, args...) }

// See returns a remedy that only links to a page; see Remedy.Guide.
func See(page Text) Remedy { return Remedy{}.Guide(page) }

// Then adds a step.
func (r Remedy) Then(format Text, args ...any) Remedy {
	return r.And(Remedy{{Text: string(Format(format, args...))}})
}

// And adds the steps of another remedy.
func (r Remedy) And(other Remedy) Remedy { return slices.Concat(r, other) }

// Otherwise adds the steps of another remedy as the alternative.
func (r Remedy) Otherwise(other Remedy) Remedy {
	joined := r.And(other)
	if len(r) > 0 && len(other) > 0 {
		first := &joined[len(r)]
		first.Text = strings.TrimSpace("otherwise " + first.Text)
	}
	return joined
}

// Command gives the last step a command, or adds a step if that one has a command already. The command must run as it is
// printed. Use it for a command without a namespace, such as one for a node's shell.
func (r Remedy) Command(format Text, args ...any) Remedy {
	result, last := r.withOpenStep(func(s cephv1.Step) bool { return s.Command == "" })
	last.Command = string(Format(format, args...))
	return result
}

// Kubectl is Command for kubectl in a namespace.
func (r Remedy) Kubectl(namespace string, format Text, args ...any) Remedy {
	return r.Command("kubectl -n %s %s", namespace, Format(format, args...))
}

// Plugin is Command for the kubectl plugin. namespace is that of the cluster, or of the object that the command names.
func (r Remedy) Plugin(namespace string, format Text, args ...any) Remedy {
	return r.Command("kubectl castellan -n %s %s", namespace, Format(format, args...))
}

// Guide gives the last step a link, or adds a step if that one has a link already. page is a path in docs/, such as
// "operations/mons.md#move-a-mon", or a URL.
func (r Remedy) Guide(page Text) Remedy {
	result, last := r.withOpenStep(func(s cephv1.Step) bool { return s.Guide == "" })
	last.Guide = string(page)
	if !strings.HasPrefix(last.Guide, "https://") {
		last.Guide = names.DocsURL + last.Guide
	}
	return result
}

// Fill returns the remedy with its placeholders replaced. It is for the remedies of a table. fill must insert only our own
// words and valid names.
func (r Remedy) Fill(fill func(template string) string) Remedy {
	filled := slices.Clone(r)
	for i := range filled {
		filled[i].Text = fill(filled[i].Text)
		filled[i].Command = fill(filled[i].Command)
	}
	return filled
}

// String returns the remedy in one line.
func (r Remedy) String() string { return cephv1.Problem{Remedy: r}.Hint() }

// withOpenStep returns a copy of the remedy and its last step. That is a new one, unless isOpen accepts the present one.
func (r Remedy) withOpenStep(isOpen func(cephv1.Step) bool) (Remedy, *cephv1.Step) {
	result := slices.Clone(r)
	if len(result) == 0 || !isOpen(result[len(result)-1]) {
		result = append(result, cephv1.Step{})
	}
	return result, &result[len(result)-1]
}

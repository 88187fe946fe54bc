package layout

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/util/sets"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
)

// Difference returns why the pods of a former operator cannot be kept, or "" if they can. It compares
// what users configure, and ignores what operators and their versions merely render differently.
// That includes the defaults for leaving a lost node, which are not worth a restart.
func Difference(want, live corev1.PodTemplateSpec) string {
	w := want.Spec
	l := live.Spec
	same := equality.Semantic.DeepEqual
	sameTolerations := same(w.Tolerations, l.Tolerations) || same(w.Tolerations, withUnreachable(l.Tolerations))
	sameNodeAffinity := same(orEmpty(orEmpty(w.Affinity).NodeAffinity), orEmpty(orEmpty(l.Affinity).NodeAffinity))
	switch {
	case w.ServiceAccountName != l.ServiceAccountName:
		return "the ServiceAccount changes to " + w.ServiceAccountName
	case w.PriorityClassName != l.PriorityClassName:
		return "the priority class changes"
	case !sameTolerations || !sameNodeAffinity:
		return "the placement changes"
	}
	for _, c := range w.Containers {
		i := slices.IndexFunc(l.Containers, func(have corev1.Container) bool { return have.Name == c.Name })
		switch {
		case i < 0:
			return "container " + c.Name + " is added"
		case c.Image != l.Containers[i].Image:
			return "the image of container " + c.Name + " changes to " + c.Image
		case !same(c.Resources, l.Containers[i].Resources):
			return "the resources of container " + c.Name + " change"
		}
		observed := explicitArgs(l.Containers[i])
		if hasElection(c.Args, defaultElection) && hasElection(observed, formerElection) {
			observed = slices.Concat(observed, electionFlags(defaultElection))
		}
		if flag := changedFlag(explicitArgs(c), observed); flag != "" {
			return "flag " + flag + " of container " + c.Name + " changes"
		}
	}
	return ""
}

// explicitArgs returns a container's arguments with the default that addonsVerbosity omits. A later flag overrides it.
func explicitArgs(c corev1.Container) []string {
	if c.Name == "csi-addons" {
		return append([]string{"--v=0"}, c.Args...)
	}
	return c.Args
}

func hasElection(args []string, e csiv1.LeaderElectionSpec) bool {
	return sets.New(args...).HasAll(electionFlags(e)...)
}

// changedFlag returns the first flag that both lists have, with different values.
func changedFlag(want, live []string) string {
	desired := flagValues(want)
	observed := flagValues(live)
	for _, arg := range want {
		name, _, _ := strings.Cut(arg, "=")
		if name == "--csi-address" || name == "--feature-gates" {
			continue
		}
		if have, ok := observed[name]; ok && !slices.Equal(have, desired[name]) {
			return name
		}
	}
	return ""
}

// flagValues returns the sorted comma-separated values of each flag. A mount option may be written as
// "noatime" or "noatime=".
func flagValues(args []string) map[string][]string {
	values := map[string][]string{}
	for _, arg := range args {
		name, value, _ := strings.Cut(arg, "=")
		values[name] = slices.Sorted(strings.SplitSeq(strings.ReplaceAll(value+",", "=,", ","), ","))
	}
	return values
}

package rollout

import (
	"maps"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"
)

// selectors finds the daemons that a pod belongs to. Trying each daemon's label selector on each pod would be too slow with
// thousands of OSDs.
type selectors struct {
	// common holds the labels that all the selectors have, such as app.
	common map[string]string
	// byLabel indexes each daemon by the key and the value of one label that is not in common, such as its ID. A daemon without
	// such a label is under the key "" and the value "".
	byLabel map[string]map[string][]*member
}

func (m *member) selector() map[string]string {
	return ptr.Deref(m.Live.Spec.Selector, metav1.LabelSelector{}).MatchLabels
}

// selectorsOf returns the index of the given daemons, of which there must be at least one.
func selectorsOf(list []*member) selectors {
	index := selectors{common: maps.Clone(list[0].selector()), byLabel: map[string]map[string][]*member{}}
	for _, daemon := range list {
		maps.DeleteFunc(index.common, func(k, v string) bool { return daemon.selector()[k] != v })
	}

	// Any label that is not common will do, because selecting checks the whole selector of each daemon that it finds.
	for _, daemon := range list {
		key := ""
		for k := range daemon.selector() {
			if _, shared := index.common[k]; !shared {
				key = max(key, k) // max makes the choice independent of the order of the map
			}
		}

		if index.byLabel[key] == nil {
			index.byLabel[key] = map[string][]*member{}
		}
		value := daemon.selector()[key]
		index.byLabel[key][value] = append(index.byLabel[key][value], daemon)
	}
	return index
}

// selecting returns the daemons whose Deployment selects pod.
func (s selectors) selecting(pod *corev1.Pod) []*member {
	var found []*member
	for key, byValue := range s.byLabel {
		for _, daemon := range byValue[pod.Labels[key]] {
			if labels.ValidatedSetSelector(daemon.selector()).Matches(labels.Set(pod.Labels)) {
				found = append(found, daemon)
			}
		}
	}
	return found
}

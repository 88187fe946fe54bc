package rollout

import (
	"maps"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"
)

// selectors finds the daemons of a pod without trying every daemon's selector.
type selectors struct {
	// common holds the labels that all the selectors have.
	common map[string]string
	// byLabel has each daemon under the key and value of one of its other labels, or under "" and "".
	byLabel map[string]map[string][]*member
}

func (m *member) selector() map[string]string {
	return ptr.Deref(m.Live.Spec.Selector, metav1.LabelSelector{}).MatchLabels
}

// selectorsOf indexes at least one daemon.
func selectorsOf(list []*member) selectors {
	s := selectors{common: maps.Clone(list[0].selector()), byLabel: map[string]map[string][]*member{}}
	for _, m := range list {
		maps.DeleteFunc(s.common, func(k, v string) bool { return m.selector()[k] != v })
	}
	for _, m := range list {
		key := ""
		for k := range m.selector() {
			if _, shared := s.common[k]; !shared {
				key = max(key, k)
			}
		}
		if s.byLabel[key] == nil {
			s.byLabel[key] = map[string][]*member{}
		}
		s.byLabel[key][m.selector()[key]] = append(s.byLabel[key][m.selector()[key]], m)
	}
	return s
}

// selecting returns the daemons whose Deployment selects p.
func (s selectors) selecting(p *corev1.Pod) []*member {
	var found []*member
	for key, byValue := range s.byLabel {
		for _, m := range byValue[p.Labels[key]] {
			if labels.ValidatedSetSelector(m.selector()).Matches(labels.Set(p.Labels)) {
				found = append(found, m)
			}
		}
	}
	return found
}

package config

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/cluster/options"
	"github.com/castellan-storage/castellan/internal/cluster/pods"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/kube"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/cephconf"
	"github.com/castellan-storage/castellan/internal/osd/reports"
	"github.com/castellan-storage/castellan/internal/podspec"
)

// nodePrefix precedes the node name in the name of a per-node ConfigMap.
const nodePrefix = podspec.ConfigOverride + "-"

// Override is a per-node or cluster-wide ceph.conf ConfigMap.
type Override struct{ Name, Conf string }

// readOverride returns the cluster-wide ConfigMap, or nil. The cache has it only if the operator created it.
func (c *Controller) readOverride(ctx context.Context, namespace string) (*corev1.ConfigMap, error) {
	key := kit.Key{Namespace: namespace, Name: podspec.ConfigOverride}
	cached, err := kube.Lookup[corev1.ConfigMap](ctx, c.Cache, key)
	if err != nil {
		return cached, err
	}
	if cached != nil {
		return cached, nil
	}
	return kit.Unwatched(ctx, "override", func() (*corev1.ConfigMap, error) { return kube.Lookup[corev1.ConfigMap](ctx, c.Live, key) })
}

// needsNewline reports whether the override may be edited, and lacks only a final newline. cm may be nil.
func needsNewline(cm *corev1.ConfigMap) bool {
	if cm == nil || kube.Skipped(cm) || ptr.Deref(cm.Immutable, false) {
		return false
	}
	return errors.Is(cephconf.Check(cm.Data[pods.OverrideKey]), cephconf.ErrNoFinalNewline)
}

// withNewline adds an edit of the user's ConfigMap to p, because pods, also adopted ones, mount it directly.
// The edit may be denied or reverted, so the other settings do not depend on it.
func withNewline(p kit.Plan, cm *corev1.ConfigMap) kit.Plan {
	what := "adding the final newline that Ceph needs to ConfigMap " + cm.Name
	each := kit.Each{kit.WithEvent{
		Then:  kit.Edit(what, cm, func(cm *corev1.ConfigMap) { cm.Data[pods.OverrideKey] += "\n" }),
		Event: kit.Event{Reason: "ConfigOverrideCompleted", Message: what + "; add it to your manifest too"},
	}}
	if len(p.Do) > 0 {
		each = append(each, kit.Sequence{What: kit.Each(p.Do).String(), Steps: p.Do})
	}
	p.Do = []kit.Action{each}
	p.Await(&kit.Wait{Reason: kit.ReasonInProgress, Message: what, For: time.Second})
	return p
}

// setting is one line of a ceph.conf.
type setting struct{ section, name, value string }

// parseConf parses a ceph.conf: sections, "key = value", # and ; comments, and backslash
// continuations. bad holds the numbers of invalid lines.
func parseConf(conf string) (out []setting, bad []int) {
	section := "global"
	conf = strings.ReplaceAll(conf, "\\\n", " ")
	for i, line := range strings.Split(conf, "\n") {
		line = strings.TrimSpace(line)
		if at := strings.IndexAny(line, "#;"); at >= 0 && (at == 0 || line[at-1] == ' ' || line[at-1] == '\t') {
			line = strings.TrimSpace(line[:at])
		}
		if line == "" {
			continue
		}
		if s, ok := strings.CutPrefix(line, "["); ok {
			s, ok = strings.CutSuffix(s, "]")
			if !ok || strings.TrimSpace(s) == "" {
				bad = append(bad, i+1)
				continue
			}
			section = strings.TrimSpace(s)
			continue
		}
		k, v, ok := strings.Cut(line, "=")
		k = options.Normalize(k)
		if !ok || k == "" {
			bad = append(bad, i+1)
			continue
		}
		v = strings.TrimSpace(v)
		if n := len(v); n >= 2 && (v[0] == '"' || v[0] == '\'') && v[n-1] == v[0] {
			v = v[1 : n-1]
		}
		out = append(out, setting{section, k, v})
	}
	return out, bad
}

// nodeSettings converts per-node ConfigMaps to config database options scoped to each host's OSDs.
// common is the cluster-wide ceph.conf, which takes precedence over the database. Each problem
// names the ConfigMap and key.
func nodeSettings(nodes []Override, common Override) (opts map[options.Option]options.Value, problems []string) {
	opts = map[options.Option]options.Value{}
	inFile := map[string]bool{}
	all, _ := parseConf(common.Conf) // pods.CheckOverride reports its errors
	for _, s := range all {
		if s.section == "global" || s.section == "osd" {
			inFile[s.name] = true
		}
	}
	for _, cm := range nodes {
		if reports.WrittenByNode(cm.Name) {
			continue // a node must not be able to raise a problem for the whole cluster
		}
		node, ok := strings.CutPrefix(cm.Name, nodePrefix)
		if !ok || node == "" {
			problems = append(problems, fmt.Sprintf("ConfigMap %s: it has the label %s, but its name is not %s<node>", cm.Name, names.NodeConfigLabel, nodePrefix))
			continue
		}
		list, bad := parseConf(cm.Conf)
		for _, line := range bad {
			problems = append(problems, fmt.Sprintf("ConfigMap %s: line %d is neither a section nor key = value", cm.Name, line))
		}
		for _, s := range list {
			who := s.section
			switch {
			case who == "global" || who == "osd":
				who = "osd/host:" + podspec.HostLabel(node)
			case !strings.HasPrefix(who, "osd."):
				problems = append(problems, fmt.Sprintf("ConfigMap %s: section [%s] does not apply to OSDs; use [global], [osd] or [osd.<id>]", cm.Name, s.section))
				continue
			}
			if inFile[s.name] {
				problems = append(problems, fmt.Sprintf("ConfigMap %s: %s is also in ConfigMap %s, which takes precedence", cm.Name, s.name, common.Name))
				continue
			}
			opts[options.Option{Who: who, Name: s.name}] = options.Value{Text: ceph.NewSecret(s.value), From: "ConfigMap " + cm.Name}
		}
	}
	slices.Sort(problems)
	return opts, slices.Compact(problems)
}

// merge returns the union of both maps; into, the spec's options, wins.
func merge(into, more map[options.Option]options.Value) map[options.Option]options.Value {
	out := map[options.Option]options.Value{}
	maps.Copy(out, more)
	maps.Copy(out, into)
	return out
}
